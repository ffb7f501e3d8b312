"""region_runs.py BIN DATA PORT NODES GROUPS ROUND_TRIP_MS RATE BACKLOG_S APART_S ROUNDS SECONDS MEGABYTES PART...

The runs and the table of bench/regions. Each part gets fresh regions in the folder DATA.
"""

import base64
import contextlib
import importlib
import json
import os
import pathlib
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from region_parts.balancer import Balancer, Caller, sdk
from reports.index_tables import header, row

SCRIPTS = pathlib.Path(__file__).resolve().parents[2] / "cluster"
REGIONS = ("east", "west")
KEYS = 20_000
CATCH_UP_LIMIT_S = 1200
SLOW_MBITS = (50, 10)
SLOW_ITEM_BYTES = 2000


@dataclass
class Setting:
    programs: str
    data: pathlib.Path
    base_port: int
    nodes: int
    groups: int
    round_trip_ms: int
    rate: int
    backlog_s: int
    apart_s: int
    rounds: int
    seconds: int
    megabytes: int

    def port(self, region: str, node: int = 0) -> int:
        return self.base_port + 100 * (REGIONS.index(region) + 1) + 10 * node

    def script(self, name: str, *words: object) -> None:
        subprocess.run([SCRIPTS / name, "--data", self.data, *map(str, words)], check=True, stdout=subprocess.DEVNULL)

    def start(self) -> None:
        self.script("up", "--regions", ",".join(REGIONS), "--bin", self.programs, "--base-port", self.base_port, "--nodes", self.nodes,
                    "--groups", self.groups, "--round-trip", self.round_trip_ms, "--manual-splits")

    def signal(self, region: str, number: int) -> None:
        for file in (self.data / "regions" / region).glob("run/node*.pid"):
            os.kill(int(file.read_text(encoding="utf-8").split()[0]), number)

    def call(self, region: str, *words: str, check: bool = True) -> str:
        command = [f"{self.programs}/fastpath", "--endpoints", f"127.0.0.1:{self.port(region)}", "--timeout", "120", "--json", *words]
        return subprocess.run(command, check=check, stdout=subprocess.PIPE, stderr=None if check else subprocess.DEVNULL, text=True).stdout

    def create(self, table: str) -> None:
        self.call("east", "table", "create", table, "--partition-key", "k:S")
        self.call("east", "region", "add", table, "west")

    def load(self, *words: object) -> str:
        command = [f"{self.programs}/fastpath-bench", "--endpoints", f"127.0.0.1:{self.port('east')}", *map(str, words)]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout

    def writes(self, seed: int, *words: object) -> Any:
        return json.loads(self.load("--prepare", "no", "--keys", KEYS, "--seconds", self.seconds, "--warmup", 1, "--seed", seed,
                                    "--output", "json", *words))["writes"]

    def await_merges(self, count: int) -> None:
        """Waits until west has merged so many states of the table `bench`."""
        deadline = time.monotonic() + CATCH_UP_LIMIT_S
        while time.monotonic() < deadline:
            status = json.loads(self.call("west", "region", "status", "bench", check=False) or "{}")
            if any(copy.get("link", {}).get("merged", 0) >= count for table in status.get("tables", []) for copy in table["regions"]):
                return
            time.sleep(0.25)
        sys.exit(f"west has not caught up within {CATCH_UP_LIMIT_S} s")


def median(runs: list[Any], figure: str) -> float:
    return statistics.median(float(run[figure]) for run in runs)


def lag(setting: Setting) -> Iterator[str]:
    setting.create("bench")
    setting.call("west", "table", "update", "bench", "--stream", "new")
    runs = [setting.writes(seed, "--work", "deliver", "--deliver-in", f"127.0.0.1:{setting.port('west')}", "--rate", setting.rate,
                           "--in-flight", 2 * setting.rate) for seed in range(1, setting.rounds + 1)]
    yield row(f"lag at {median(runs, 'per_second'):,.0f} writes a second, p50/p99",
              f"{median(runs, 'p50_ms'):.0f}/{median(runs, 'p99_ms'):.0f} ms", "from a write's start to the other region's stream")


def write(setting: Setting) -> Iterator[str]:
    """A real region has processors of its own. So west is also paused, which hides its merges and east's answers to them."""
    setting.create("bench")
    for table in ("bench", "regional"):
        setting.load("--prepare", "only", "--keys", KEYS, "--table", table)
    setting.await_merges(KEYS)
    for label, paused in (("the other region shares the cores", False), ("the other region is paused", True)):
        runs: dict[str, list[Any]] = {"bench": [], "regional": []}
        with contextlib.ExitStack() as pause:
            if paused:
                pause.callback(setting.signal, "west", signal.SIGCONT)
                setting.signal("west", signal.SIGSTOP)
            for seed in range(1, setting.rounds + 1):
                for table in sorted(runs, reverse=seed % 2 == 0):
                    runs[table].append(setting.writes(seed, "--table", table, "--in-flight", 1))
        global_ms, regional_ms = (median(each, "p50_ms") for each in runs.values())
        yield row(f"one caller's write, p50; {label}", f"{global_ms:.2f} ms", f"{global_ms / regional_ms:.2f} times a regional table's")


def catch_up(setting: Setting) -> Iterator[str]:
    count = setting.rate * setting.backlog_s
    setting.create("bench")
    setting.script("link", "cut")
    cut = time.monotonic()
    setting.load("--prepare", "only", "--keys", count, "--prepare-lanes", 2048)
    time.sleep(max(0, cut + setting.apart_s - time.monotonic()))
    healed = time.monotonic()
    setting.script("link", "heal")
    setting.await_merges(count)
    rate = count / (time.monotonic() - healed)
    yield row(f"catching up with {count:,} new items, written at full speed during {healed - cut:.0f} s apart", f"{rate:,.0f} a second",
              f"{rate / setting.rate:.1f} times {setting.rate:,} a second")


def failover(setting: Setting) -> Iterator[str]:
    """A paused region is the harder case: like a lost network, it neither answers nor closes a connection."""
    setting.create("bench")
    for region in REGIONS:
        setting.call(region, "table", "create", "place", "--partition-key", "k:S")
        setting.call(region, "item", "put", "place", json.dumps({"k": "here", "name": region}))
    gateways = {region: [setting.port(region, node) + 3 for node in range(setting.nodes)] for region in REGIONS}
    with contextlib.closing(Balancer(setting.data.parent, setting.base_port, gateways)) as balancer:
        client = sdk(balancer.url, (setting.data / "regions/east/gateway.keys").read_text(encoding="utf-8"))

        def call(number: int) -> str:
            client.put_item(TableName="bench", Item={"k": {"S": str(number)}})
            return str(client.get_item(TableName="place", Key={"k": {"S": "here"}})["Item"]["name"]["S"])

        for label, number in (("killed", signal.SIGKILL), ("silent", signal.SIGSTOP)):
            with contextlib.closing(Caller(call)) as caller:
                times = [lose_east(setting, caller, number) for _ in range(setting.rounds)]
            yield row(f"failover through haproxy, a {label} region", f"{statistics.median(times):.1f} s",
                      f"at most {max(times):.1f} s; {len(caller.errors)} calls failed")


def lose_east(setting: Setting, caller: Caller, number: int) -> float:
    """Sends the signal to east, and brings it back. Returns the seconds until west answered."""
    caller.seconds_until("east", time.monotonic())
    time.sleep(1)
    lost = time.monotonic()
    setting.signal("east", number)
    try:
        return caller.seconds_until("west", lost)
    finally:
        if number == signal.SIGSTOP:
            setting.signal("east", signal.SIGCONT)
        setting.start()


def support(name: str) -> Any:
    """The tests' code has no types, so mypy must not follow it."""
    sys.path.append(str(SCRIPTS.parent / "tests/support"))
    return importlib.import_module(name)


def stretched(setting: Setting) -> Iterator[str]:
    harness = support("stretched")
    runs = []
    for number in range(setting.rounds):
        folder = setting.data.parent / f"stretched{number}"
        with contextlib.closing(harness.Stretched(setting.programs, folder, setting.round_trip_ms, setting.groups)) as cluster:
            runs.append(harness.measure(cluster, calls=10 * setting.seconds))
    for label, figure in (("write", "write_p50_ms"), ("strong read", "strong_read_p50_ms")):
        yield row(f"stretched cluster: a {label} in the leaders' region, p50", f"{median(runs, figure):.1f} ms",
                  f"{median(runs, figure) / setting.round_trip_ms:.2f} round trips")
    yield row("stretched cluster: writes resume after that region falls silent", f"{median(runs, 'resume_s'):.1f} s",
              f"at most {max(run['resume_s'] for run in runs):.1f} s")


def import_slow_items(setting: Setting, cluster: Any, table: str) -> int:
    """Returns their number."""
    count = setting.megabytes * 1_000_000 // SLOW_ITEM_BYTES
    file = setting.data.parent / "items.json"
    with file.open("w", encoding="utf-8") as lines:
        for number in range(count):
            print(json.dumps({"id": str(number), "v": base64.b64encode(os.urandom(SLOW_ITEM_BYTES * 3 // 4)).decode()}), file=lines)
    subprocess.run(cluster.command("import", "--quiet", table, file), check=True, stdout=subprocess.DEVNULL)
    return count


def slow_row(setting: Setting, label: str, mbit: int, sent: int, seconds: float, remark: str) -> str:
    return row(f"{label} {setting.megabytes} MB over {mbit} Mbit/s",
               f"{sent / setting.megabytes / 1e6:.2f} times the items' bytes, "
               f"at {8 * setting.megabytes / seconds / mbit:.2f} of the link's rate", remark)


def slow(setting: Setting) -> Iterator[str]:
    for mbit in SLOW_MBITS:
        folder = setting.data.parent / f"slow{mbit}"
        folder.mkdir()
        with support("regions").Regions(setting.programs, folder, round_trip_ms=setting.round_trip_ms, nodes=setting.nodes,
                                        groups=setting.groups) as regions:
            east, west = regions
            regions.create("bench", "--partition-key", "id:S")
            regions.cut()
            count = import_slow_items(setting, east, "bench")
            time.sleep(6)  # A shorter lag would count as caught up.
            regions.proxy.limit(mbit)
            began, merged, wrong = time.monotonic(), 0, 0
            while merged < count:
                if time.monotonic() > began + CATCH_UP_LIMIT_S:
                    sys.exit(f"west has not caught up within {CATCH_UP_LIMIT_S} s")
                time.sleep(0.2)
                healthy = west.ask("/healthz/region")[0] == 200
                link = json.loads(west.run("--json", "region", "status").stdout)["tables"][0]["regions"][0]["link"]
                merged = link["merged"]
                wrong += time.monotonic() > began + 3 and merged < count and (healthy or link["state"] == "UNREACHABLE")
            yield slow_row(setting, "catching up with", mbit, regions.proxy.carried()[1], time.monotonic() - began,
                           f"{wrong} status checks wrongly called it healthy or unreachable")


def slow_copy(setting: Setting) -> Iterator[str]:
    harness = support("stretched")
    for mbit in SLOW_MBITS:
        folder = setting.data.parent / f"copy{mbit}"
        with contextlib.closing(harness.Stretched(setting.programs, folder, setting.round_trip_ms, setting.groups)) as cluster:
            import_slow_items(setting, cluster, harness.TABLE)
            cluster.destroy("north")
            cluster.proxy.limit(mbit)
            cluster.launch("north")
            began, writes_ms = time.monotonic(), []
            with cluster.program("east") as east:
                while cluster.metric("north", "snapshots_installed_total") <= setting.groups:
                    if time.monotonic() > began + CATCH_UP_LIMIT_S:
                        sys.exit(f"north has no copies within {CATCH_UP_LIMIT_S} s")
                    if not cluster.metric("north", "snapshot_in_bytes_total"):
                        began = time.monotonic()
                    writes_ms.append(harness.median_ms(east.add, 1))
                    time.sleep(0.1)
            yield slow_row(setting, "stretched cluster: snapshots of", mbit, cluster.proxy.carried()[0], time.monotonic() - began,
                           f"a write takes {statistics.median(writes_ms):.0f} ms meanwhile")


def main(programs: str, data: str, *words: str) -> None:
    setting = Setting(programs, pathlib.Path(data), *map(int, words[:10]))
    print(header("figure", "measured", "remark"), flush=True)
    in_started_regions = {"lag": lag, "write": write, "catch-up": catch_up, "failover": failover}
    parts = {**in_started_regions, "stretched": stretched, "slow": slow, "slow-copy": slow_copy}
    for name in words[10:]:
        print(name, file=sys.stderr)
        if name in in_started_regions:
            setting.start()
        for line in parts[name](setting):
            print(line, flush=True)
        setting.script("down", "--wipe")


if __name__ == "__main__":
    main(*sys.argv[1:])
