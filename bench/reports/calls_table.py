"""calls_table.py RESULTS: the table of bench/calls, from its lines of JSON."""

import json
import statistics
import sys
from collections.abc import Iterable, Iterator
from typing import Any

from reports.index_tables import header, row


def figures(run: dict[str, Any]) -> tuple[float, float, float]:
    """Returns the calls a second, and a call's microseconds in the nodes and in the gateway's threads."""
    calls = max(run["load"]["reads"], run["load"]["writes"], key=lambda kind: int(kind["count"]))
    nodes, gateway = ((after - before) / 1000 / calls["count"] for before, after in zip(run["before_ns"], run["after_ns"]))
    return calls["per_second"], nodes, gateway


def table(lines: Iterable[dict[str, Any]]) -> Iterator[str]:
    """A gain is the median of the rounds' ratios, so a slow moment affects both of its sides."""
    runs: dict[str, dict[str, list[tuple[float, float, float]]]] = {}
    for line in lines:
        runs.setdefault(line["call"], {"other": [], "this": []})[line["build"]].append(figures(line["run"]))
    yield header("call", "per second: other; this", "gain", "nodes' µs: other; this", "gain", "gateway's µs: other; this", "gain")
    for call, builds in runs.items():
        cells = []
        for figure, form in enumerate((",.0f", ".1f", ".1f")):
            if figure == 2 and call.islower():  # The C++ client's calls pass no gateway.
                cells += ["", ""]
                continue
            other, this = ([run[figure] for run in builds[build]] for build in ("other", "this"))
            gains = (ours / theirs if figure == 0 else theirs / ours for theirs, ours in zip(other, this))
            cells += [f"{statistics.median(other):{form}}; {statistics.median(this):{form}}", f"{statistics.median(gains):.2f}"]
        yield row(call, *cells)


if __name__ == "__main__":
    with open(sys.argv[1], encoding="utf-8") as file:
        print("\n".join(table(map(json.loads, file))))
