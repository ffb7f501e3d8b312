"""contention_tables.py RESULTS: the tables of bench/contention, from its lines of JSON."""

import json
import statistics
import sys
from collections.abc import Iterable, Iterator
from typing import Any

from reports.index_tables import header, row

SIDE_CALLS = {"calls": "sale", "updates": "plain update", "gets": "transact-get"}
FIGURES = ("per second", "conflicts", "timed out", "p50 ms", "p99 ms", "slowest ms")


class Rounds:
    """The tallies of one kind of call, one for each round."""

    def __init__(self, results: list[Any], kind: str = "calls") -> None:
        self.tallies: list[dict[str, float]] = [result[kind] for result in results]

    def rate(self) -> float:
        return statistics.median(tally["per_second"] for tally in self.tallies)

    def share(self, ending: str) -> str:
        """Counts all rounds, since a median would hide a rare failure."""
        counts = {name: sum(tally[name] for tally in self.tallies) for name in ("succeeded", "conflicts", "timed_out")}
        return f"{100 * counts[ending] / sum(counts.values()):.3g} %" if counts[ending] else "none"

    def latency(self, figure: str) -> str:
        values = [tally[figure] for tally in self.tallies if tally["succeeded"]]
        return f"{statistics.median(values):,.2f}" if values else ""

    def figures(self) -> list[str]:
        return [f"{self.rate():,.0f}", self.share("conflicts"), self.share("timed_out"), self.latency("p50_ms"),
                self.latency("p99_ms"), f"{max(tally['max_ms'] for tally in self.tallies):,.1f}"]


Runs = dict[tuple[str, int, str], list[Any]]  # The results of all rounds, by case, callers and way.


def gather(lines: Iterable[Any]) -> Runs:
    """Puts the ways of one case and number of callers next to each other."""
    loads: dict[tuple[str, int], dict[str, list[Any]]] = {}
    for line in lines:
        loads.setdefault((line["case"], line["callers"]), {}).setdefault(line["way"], []).append(line["result"])
    return {(*load, way): results for load, ways in loads.items() for way, results in ways.items()}


def ratio(results: list[Any], base: list[Any] | None) -> str:
    return f"{Rounds(results).rate() / Rounds(base).rate():.3f}" if base and Rounds(base).rate() else ""


def rates(runs: Runs) -> Iterator[str]:
    yield header("case", "callers", "way", *FIGURES, "of PostgreSQL", "of puts")
    for (case, callers, way), results in runs.items():
        yield row(case, callers, way, *Rounds(results).figures(), ratio(results, runs.get((case, callers, "postgres"))),
                  ratio(results, runs.get(("put", callers, way))))


def side_calls(runs: Runs) -> Iterator[str]:
    yield header("on one product", "way", *FIGURES)
    for (_, _, way), results in runs.items():
        for kind, name in SIDE_CALLS.items():
            yield row(name, way, *Rounds(results, kind).figures())


def tables(lines: list[Any]) -> str:
    plain = gather(line for line in lines if line["case"] != "side")
    side = gather(line for line in lines if line["case"] == "side")
    return "\n\n".join("\n".join(table(runs)) for table, runs in ((rates, plain), (side_calls, side)) if runs)


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1] == "--help":
        sys.exit(__doc__)
    with open(sys.argv[1], encoding="utf-8") as file:
        print(tables([json.loads(line) for line in file]))
