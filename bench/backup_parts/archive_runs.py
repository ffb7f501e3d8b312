"""archive_runs.py BIN ADDRESS FOLDER KEYS ROUNDS SECONDS: the runs and the table of the part `archive` of bench/backup.

The cluster at ADDRESS has the table `bench` with KEYS items, and keeps its archives in FOLDER.
"""

import json
import math
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from reports.index_tables import header, row

PATIENCE_S = 300
PEAK_IN_FLIGHT = 512
Figures = dict[str, float]


@dataclass
class Cluster:
    programs: str
    address: str
    folder: str
    keys: int
    seconds: int

    def command(self, *words: str) -> list[str]:
        return [f"{self.programs}/fastpath", "--endpoints", self.address, "--timeout", "60", "--json", *words]

    def call(self, *words: str) -> str:
        done = subprocess.run(self.command(*words), check=False, capture_output=True, text=True)
        if done.returncode != 0:
            sys.exit(done.stderr)
        return done.stdout

    def write(self, in_flight: int) -> Any:
        command = [f"{self.programs}/fastpath-bench", "--endpoints", self.address, "--keys", str(self.keys), "--prepare", "no",
                   "--work", "put-if", "--in-flight", str(in_flight), "--seconds", str(self.seconds), "--warmup", "1",
                   "--output", "json"]
        return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)["writes"]

    def latest_s(self) -> float:
        """The latest restorable time, or 0."""
        spans = [span for archive in json.loads(self.call("backup", "windows", self.folder)) for span in archive["spans"]]
        return max((datetime.fromisoformat(span["until"]).timestamp() for span in spans), default=0)

    def await_archive(self) -> float:
        """Returns the latest restorable time, once it has reached the present."""
        now_s = math.ceil(time.time())
        while (latest_s := self.latest_s()) < now_s:
            if time.time() > now_s + PATIENCE_S:
                sys.exit(f"the archive does not reach the present within {PATIENCE_S} s")
            time.sleep(0.5)
        return latest_s

    def write_at_peak(self) -> tuple[Any, float]:
        """Also returns the greatest age of the latest restorable time, until the archive has all the writes."""
        oldest_s, ended_s = 0.0, math.inf
        with ThreadPoolExecutor(1) as pool:
            writing = pool.submit(self.write, PEAK_IN_FLIGHT)
            while (latest_s := self.latest_s()) < ended_s and oldest_s < PATIENCE_S:
                oldest_s = max(oldest_s, time.time() - latest_s)
                if writing.done():
                    ended_s = min(ended_s, time.time())
                time.sleep(1)
        return writing.result(), oldest_s

    def restore(self, at_s: float) -> tuple[float, float]:
        """Returns the seconds and the command's peak memory in MiB."""
        began = time.monotonic()
        with subprocess.Popen(self.command("backup", "restore", self.folder, "--at", f"@{at_s:.0f}", "--table", "bench=copy", "--quiet"),
                              stdout=subprocess.DEVNULL) as process:
            _, status, usage = os.wait4(process.pid, 0)
        seconds = time.monotonic() - began
        if status != 0:
            sys.exit("the restore failed")
        self.call("table", "delete", "copy")
        return seconds, usage.ru_maxrss / 1024


def one_round(cluster: Cluster) -> Figures:
    """The runs without the archive come before and after, so that a drift of the machine's speed cancels out."""
    before = cluster.write(64)
    cluster.call("table", "update", "bench", "--recovery", "1d")
    begin_s = cluster.await_archive()
    archived = cluster.write(64)
    peak, oldest_s = cluster.write_at_peak()
    end_s = cluster.latest_s()
    cluster.call("table", "update", "bench", "--recovery", "off")
    after = cluster.write(64)
    items_s, _ = cluster.restore(begin_s)
    changes_s, memory = cluster.restore(end_s)
    plain = (before["per_second"] + after["per_second"]) / 2
    rows = cluster.keys + archived["count"] + peak["count"]
    return {"plain": plain, "archived": archived["per_second"], "ratio": archived["per_second"] / plain, "peak": peak["per_second"],
            "oldest_s": oldest_s, "items": cluster.keys / items_s, "rows": rows, "changes": rows / changes_s, "memory": memory}


def table(rounds: list[Figures]) -> Iterator[str]:
    figures = {name: statistics.median(each[name] for each in rounds) for name in rounds[0]}
    yield header("with an encrypted archive", "per second", "remark")
    yield row("conditional writes, archive off", f"{figures['plain']:,.0f}", "")
    yield row("conditional writes, archive on", f"{figures['archived']:,.0f}", f"ratio {figures['ratio']:.2f}")
    yield row(f"the same, {PEAK_IN_FLIGHT} in flight", f"{figures['peak']:,.0f}",
              f"the latest restorable time was at most {max(each['oldest_s'] for each in rounds):.0f} s old")
    yield row("restore of items alone", f"{figures['items']:,.0f}", "")
    yield row(f"restore of {figures['rows']:,.0f} items and writes", f"{figures['changes']:,.0f}",
              f"at most {max(each['memory'] for each in rounds):.0f} MiB of memory")


def main(programs: str, address: str, folder: str, keys: str, rounds: str, seconds: str) -> None:
    cluster = Cluster(programs, address, folder, int(keys), int(seconds))
    results = []
    for number in range(1, int(rounds) + 1):
        print(f"archive, round {number} of {rounds}", file=sys.stderr)
        results.append(one_round(cluster))
    print("\n".join(table(results)))


if __name__ == "__main__":
    main(*sys.argv[1:])
