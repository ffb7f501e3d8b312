"""trigger_runs.py BIN DATA PORT ROUNDS SECONDS WARMUP RATE LOAD: the runs and the table of bench/triggers."""

import contextlib
import http.client
import json
import os
import pathlib
import re
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

from reports.index_tables import header, row

HANDLER = pathlib.Path(__file__).resolve().parent / "trigger_handler.py"
PATIENCE_S = 120


class Round(NamedTuple):
    rate: float
    p50_ms: float
    p99_ms: float
    load: float
    late_ms: float  # From the end of the load until the handler has had all its records.
    load_us: float  # The worker's processor time for each record.
    drained: float
    drain_us: float


def wait_for(what: str, holds: Callable[[], object]) -> float:
    """Returns the time at which it held."""
    limit = time.monotonic() + PATIENCE_S
    while not holds():
        if time.monotonic() > limit:
            sys.exit(f"after {PATIENCE_S} s still not: {what}")
        time.sleep(0.005)
    return time.monotonic()


def processor_us(pid: int) -> float:
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").rsplit(")", 1)[1].split()
    return 1e6 * (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class Runs:
    def __init__(self, programs: str, data: str, port: str, seconds: str, warmup: str) -> None:
        self.data, self.metrics_port, self.warmup_s = pathlib.Path(data), int(port) + 5, float(warmup)
        self.fastpath = [f"{programs}/fastpath", "--endpoints", f"127.0.0.1:{port}"]
        self.generator = [f"{programs}/fastpath-bench", "--endpoints", f"127.0.0.1:{port}", "--keys", "20000", "--prepare", "no",
                          "--seconds", seconds, "--warmup", warmup, "--in-flight", "512", "--output", "json"]

    def page(self, path: str) -> str:
        with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.metrics_port)) as page:
            page.request("GET", path)
            return page.getresponse().read().decode()
        return ""

    def handled(self) -> int:
        return sum(int(float(count)) for count in re.findall(r'outcome="handled"} (\S+)', self.page("/metrics")))

    def behind(self, group: str) -> int:
        groups = json.loads(subprocess.check_output([*self.fastpath, "--json", "stream", "groups", "bench", "--group", group]))
        return int(groups[0]["behind"])

    def write(self, *options: str) -> float:
        """Returns the rate that it reached."""
        result = json.loads(subprocess.check_output([*self.generator, *options]))
        return float(result["writes"]["per_second"])

    @contextlib.contextmanager
    def worker(self, group: str, *arguments: str, ready: bool = True) -> Iterator[int]:
        with open(self.data / "trigger.log", "ab") as log, subprocess.Popen(
                [*self.fastpath, "stream", "trigger", "bench", "--group", group, "--from-newest", "--metrics",
                 f"127.0.0.1:{self.metrics_port}", "--", sys.executable, "-BIS", HANDLER, *arguments], stderr=log) as process:
            try:
                wait_for("the worker is healthy", lambda: not ready or self.page("/healthz") == "ok\n")
                yield process.pid
            finally:
                process.terminate()
        if process.returncode != 0:
            sys.exit((self.data / "trigger.log").read_text(encoding="utf-8"))

    def latency(self, group: str, rate: str) -> tuple[float, float, float]:
        """The items of `--work deliver` have the time of their write. Its own subscription adds to the load."""
        file = self.data / group
        with self.worker(group, str(file)):
            reached = self.write("--work", "deliver", "--rate", rate)
            wait_for("the handler has all records", lambda: self.behind(group) == 0)
        times = [tuple(map(int, line.split())) for line in file.read_text(encoding="utf-8").splitlines()]
        begin_ns = min(times)[0] + 1e9 * self.warmup_s
        cuts = statistics.quantiles([(had - sent) / 1e6 for sent, had in times if sent >= begin_ns], n=100)
        return reached, cuts[49], cuts[98]

    def rates(self, group: str, load: str) -> tuple[float, float, float, float, float]:
        """A second group begins at the same position, and has no worker during the load."""
        idle = f"{group}-idle"
        with self.worker(idle):
            pass
        with self.worker(group) as pid:
            reached = self.write("--rate", load)
            ended = time.monotonic()
            records = self.behind(idle)
            late_s = wait_for("the handler has all records", lambda: self.handled() >= records) - ended
            load_us = processor_us(pid) / records
        with self.worker(idle, ready=False) as pid:
            begun = wait_for("the handler has a record", self.handled)
            drain_s = wait_for("the handler has all records", lambda: self.handled() >= records) - begun
            return reached, 1e3 * late_s, load_us, records / drain_s, processor_us(pid) / records


def table(rounds: list[Round]) -> Iterator[str]:
    usual = Round._make(statistics.median(figures) for figures in zip(*rounds))
    yield header("figure", "per second (p50 / p99 ms)", "ms behind at the end, at most", "the worker's µs a record")
    yield row("from a write to the handler", f"{usual.rate:,.0f} ({usual.p50_ms:.2f} / {usual.p99_ms:.2f})", "", "")
    yield row("beside a steady load", f"{usual.load:,.0f}", f"{usual.late_ms:.0f}", f"{usual.load_us:.1f}")
    yield row("a backlog", f"{usual.drained:,.0f}", "", f"{usual.drain_us:.1f}")


def main(programs: str, data: str, port: str, rounds: str, seconds: str, warmup: str, rate: str, load: str) -> None:
    runs = Runs(programs, data, port, seconds, warmup)
    print("\n".join(table([Round(*runs.latency(f"timed{number}", rate), *runs.rates(f"empty{number}", load))
                           for number in range(int(rounds))])))


if __name__ == "__main__":
    main(*sys.argv[1:])
