"""application_tables.py RESULTS: the tables of bench/application, from its lines of JSON."""

import json
import math
import statistics
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field

from application_parts.application_tallies import Run, Tally
from reports.index_tables import header, row

P99_LIMIT_MS = 20


@dataclass
class Result:
    workload: str
    way: str
    equal: Run  # All rounds at the equal load. Python's callers have none.
    peak: Run  # All rounds of the closed loop.
    highest: float | None = None  # The highest rate within the limit of p99, if it was searched.
    pool: int = 0
    lone: Run = field(default_factory=Run)  # All rounds with one operation in flight.
    rates: list[float] = field(default_factory=list)  # Each round's peak.
    others: list[float] = field(default_factory=list)  # The processors that the resting stores used during each peak.
    servers_us: list[float] = field(default_factory=list)  # The servers' processor time for an operation of each peak.

    def median_peak(self) -> float:
        return statistics.median(self.rates or [self.peak.rate()])

    @staticmethod
    def parse(line: str) -> "Result":
        fields = json.loads(line)
        return Result(**fields | {name: Run(**fields[name]) for name in ("equal", "peak", "lone")})


def figure(value: float, digits: int = 0) -> str:
    return "" if math.isnan(value) else "failed" if math.isinf(value) else f"{value:,.{digits}f}"


def with_ratio(value: float, base: float, digits: int = 0) -> str:
    return figure(value, digits) + (f" ({value / base:.2f})" if math.isfinite(value) and 0 < base < math.inf else "")


def costs(run: Run, base: Run) -> list[str]:
    tally = run.tally()
    return [*map(with_ratio, run.micros_each(), base.micros_each()),
            ", ".join(f"{count:,} {name}" for name, count in tally.failures.most_common()) or "none",
            f"{tally.stale:,} of {tally.gets:,}" if tally.gets else ""]


COSTS = ("callers' µs", "servers' µs", "failed", "stale gets")


def latencies(title: str, runs: dict[str, Run]) -> Iterator[str]:
    if made := {way: run for way, run in runs.items() if run.duration_s}:
        base = next(iter(made.values()))
        yield header(title, "p50 ms", "p99 ms", *COSTS)
        for way, run in made.items():
            times = (with_ratio(run.tally().percentile_ms(p), base.tally().percentile_ms(p), 2) for p in (50, 99))
            yield row(way, *times, *costs(run, base))


def equal_load(results: list[Result]) -> Iterator[str]:
    return latencies(f"{results[0].workload}, equal load", {result.way: result.equal for result in results})


def lone_caller(results: list[Result]) -> Iterator[str]:
    return latencies(f"{results[0].workload}, a lone caller", {result.way: result.lone for result in results})


def latency(tally: Tally) -> str:
    return "/".join(figure(tally.percentile_ms(percent), 2) for percent in (50, 99)) if tally.count() else ""


def operations(results: list[Result]) -> Iterator[str]:
    names = sorted({name for result in results for name in result.equal.operations()})
    if len(names) > 1:
        yield header(f"{results[0].workload}, equal load: p50/p99 ms", *names)
        yield from (row(result.way, *(latency(result.equal.tally(name)) for name in names)) for result in results if result.equal.seconds)


def full_load(results: list[Result]) -> Iterator[str]:
    base = results[0]
    yield header(f"{base.workload}, full load", f"per second, p99 under {P99_LIMIT_MS} ms", "peak per second", *COSTS)
    for result in results:
        highest = "" if result.highest is None else with_ratio(result.highest, base.highest or 0) if result.highest else "none found"
        yield row(result.way + (f", pool of {result.pool}" if result.pool else ""), highest,
                  with_ratio(result.median_peak(), base.median_peak()), *costs(result.peak, base.peak))


def spread(values: list[float], bases: list[float]) -> str:
    """The median of the rounds' ratios, and their quartiles."""
    ratios = [value / base for value, base in zip(values, bases) if base > 0 and math.isfinite(value)]
    if len(ratios) < 2:
        return ""
    low, median, high = statistics.quantiles(ratios, method="inclusive")
    return f"{median:.2f} ({low:.2f} to {high:.2f})"


def rounds(results: list[Result]) -> Iterator[str]:
    base = results[0]
    if base.rates:
        yield header(f"{base.workload}, rounds", "each round's peak", "resting stores, % of a processor",
                     "peaks' ratio (quartiles)", "ratio of servers' µs (quartiles)")
        for result in results:
            yield row(result.way, "; ".join(map(with_ratio, result.rates, base.rates)), figure(100 * statistics.mean(result.others)),
                      spread(result.rates, base.rates), spread(result.servers_us, base.servers_us))


def tables(results: list[Result]) -> str:
    workloads: dict[str, list[Result]] = {}
    for result in results:
        workloads.setdefault(result.workload, []).append(result)
    texts = ("\n".join(table(each)) for each in workloads.values() for table in (equal_load, operations, lone_caller, full_load, rounds))
    return "\n\n".join(["Brackets hold the ratio to the first row. The µs are processor time for each operation.", *filter(None, texts)])


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1] == "--help":
        sys.exit(__doc__)
    with open(sys.argv[1], encoding="utf-8") as file:
        print(tables([Result.parse(line) for line in file]))
