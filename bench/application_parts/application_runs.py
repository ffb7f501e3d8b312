"""The runs of bench/application on the stores that it has started. Prints a line of JSON for each workload and way."""

import argparse
import contextlib
import json
import pathlib
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import asdict, replace
from functools import partial
from itertools import islice

from application_parts.application_callers import IN_FLIGHT, PYTHON_WORKLOADS, Callers, Way, processor_s
from application_parts.application_tables import P99_LIMIT_MS, Result
from application_parts.application_tallies import Run

POOLS = (8, 16, 32, IN_FLIGHT)  # Connections, over all processes.
PIPELINED_POOLS = (2, 4, *POOLS)


def ways_of(store: str, urls: list[str], clients: list[str], sql: list[str]) -> dict[str, Way]:
    if store.startswith("fastpath"):
        return {f"{store}, {name}": Way("dynamodb", urls, name.endswith("-strong"), name.removesuffix("-strong")) for name in clients}
    if store == "postgres":
        return {f"{store}, {name}": Way(store, urls, strong=True, client=name, pool=POOLS[0]) for name in sql}
    if store == "mongodb":
        return {store: Way(store, urls, strong=False), f"{store}, linearizable": Way(store, urls, strong=True)}
    return {store: Way(store, urls, strong=True, pool=POOLS[0])}


def highest_rate(peak: float, steps: int, run_at: Callable[[float], Run]) -> float:
    """Bisects below the peak. Returns the highest offered rate whose p99 was within the limit, or 0."""
    passed, failed = 0.0, peak
    for _ in range(steps if peak else 0):
        rate = (passed + failed) / 2
        if run_at(rate).tally().percentile_ms(99) < P99_LIMIT_MS:
            passed = rate
        else:
            failed = rate
    return passed


def check_answers(run: Run, strong: bool) -> None:
    if "WrongAnswer" in run.messages:
        raise SystemExit(f"a wrong answer: {run.messages['WrongAnswer']}")
    if strong and run.tally().stale:
        raise SystemExit(f"{run.tally().stale} strong reads were stale")


def variables_for(folder: pathlib.Path) -> dict[str, str]:
    """The key and the authority of the cluster in this folder. Other stores have neither."""
    keys, authority = folder / "gateway.keys", folder / "tls/ca.crt"
    variables = dict(zip(("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"), keys.read_text().split())) if keys.exists() else {}
    return variables | {name: str(authority) for name in ("AWS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS") if authority.exists()}


class Store:
    def __init__(self, name: str, urls: str, pids: str, options: argparse.Namespace) -> None:
        self.name, self.options = name, options
        self.servers = [int(pid) for pid in pids.split()]
        self.callers = Callers(options.items, options.processes, self.servers, variables_for(options.data / name))
        self.ways = ways_of(name, urls.split(), options.clients, options.sql)
        self.connected = self.for_upkeep = next(iter(ways_of(name, urls.split(), ["sdk"], ["pg"]).values()))

    def close(self) -> None:
        self.callers.close()

    def tell(self, text: str) -> None:
        print(f"{self.name}: {text}", file=sys.stderr)

    def load(self) -> None:
        self.tell("loading")
        self.callers.connect(self.for_upkeep)
        self.callers.fill(self.options.workloads)

    def ways_for(self, workload: str) -> dict[str, Way]:
        return {name: way for name, way in self.ways.items() if workload in PYTHON_WORKLOADS or not way.in_python}

    def run(self, way: Way, workload: str, seconds: float, rate: float = 0, in_flight: int = IN_FLIGHT) -> Run:
        if way != self.connected:
            self.callers.connect(way)
            self.connected = way
            self.run(way, workload, self.options.seconds / 5)  # This opens the connections and prepares the statements.
        self.callers.begin(workload, seconds, rate, in_flight)
        run = self.callers.finish()
        for name, message in run.messages.items():
            self.tell(f"{workload}: {name}: {message}")
        check_answers(run, way.strong)
        return run

    def warm_up(self) -> None:
        """Runs everything at full speed, so that the callers' code is compiled too."""
        seconds = self.options.warmup / (1 if self.connected.driver == "dynamodb" else 4)
        self.tell(f"warming up for {seconds:g} s")
        turns = [(way, workload) for workload in self.options.workloads for way in self.ways_for(workload).values()]
        for way, workload in turns:
            self.run(way, workload, seconds / len(turns))

    def with_best_pool(self, way: Way, workload: str) -> Way:
        if not way.pool:
            return way
        sizes = sorted({max(1, pool // self.options.processes) for pool in (PIPELINED_POOLS if way.client == "postgresjs" else POOLS)})
        return max((replace(way, pool=size) for size in sizes), key=lambda each: self.run(each, workload, self.options.seconds / 2).rate())

    def take_turn(self, way: Way, result: Result, others: Sequence[int]) -> None:
        """`others` are the processes of the resting stores."""
        workload, seconds = result.workload, self.options.seconds
        if self.options.rate:
            result.lone += self.run(way, workload, seconds / 4, in_flight=1)
        if self.options.rate and not way.in_python:
            result.equal += self.run(way, workload, seconds, self.options.rate)
        began, used_s = time.monotonic(), processor_s(others)
        peak = self.run(way, workload, seconds)
        result.others.append((processor_s(others) - used_s) / (time.monotonic() - began))
        result.rates.append(peak.rate())
        result.servers_us.append(peak.micros_each()[1])
        result.peak += peak

    def check(self) -> None:
        self.tell("checking the ledgers")
        self.callers.connect(self.for_upkeep)
        if mismatches := list(islice(self.callers.mismatches(), 10)):
            raise SystemExit("\n".join([f"the ledgers of {self.name} do not add up:", *mismatches]))


def measure(stores: Sequence[Store], workload: str, options: argparse.Namespace) -> list[Result]:
    """In each round, every way of every store has a turn. So a change of the machine's speed meets them all."""
    print(f"workload {workload}", file=sys.stderr)
    ways = [(store, name, store.with_best_pool(way, workload)) for store in stores for name, way in store.ways_for(workload).items()]
    turns = [(store, way, Result(workload, name, Run(), Run(), pool=way.pool * options.processes)) for store, name, way in ways]
    for store, way, result in turns * options.rounds:
        store.take_turn(way, result, [pid for other in stores if other is not store for pid in other.servers])
    for store, way, result in turns:
        if options.steps and not way.in_python:
            result.highest = highest_rate(result.median_peak(), options.steps, partial(store.run, way, workload, options.seconds))
    return [result for _, _, result in turns]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--store", nargs=3, metavar=("NAME", "URLS", "PIDS"), action="append", required=True)
    parser.add_argument("--data", type=pathlib.Path, required=True)
    parser.add_argument("--seconds", type=float, required=True)
    for name in ("workloads", "clients", "sql"):
        parser.add_argument(f"--{name}", type=str.split, required=True)
    for name in ("items", "processes", "rate", "rounds", "steps", "warmup"):
        parser.add_argument(f"--{name}", type=int, required=True)
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    with contextlib.ExitStack() as stack:
        stores = [stack.enter_context(contextlib.closing(Store(name, urls, pids, options))) for name, urls, pids in options.store]
        for store in stores:
            store.load()
        for store in sorted(reversed(stores), key=lambda each: each.name.startswith("fastpath")):  # A rest undoes Fastpath's warm-up.
            store.warm_up()
        for workload in options.workloads:
            for result in measure(stores, workload, options):
                print(json.dumps(asdict(result)))
        for store in stores:
            store.check()


if __name__ == "__main__":
    main()
