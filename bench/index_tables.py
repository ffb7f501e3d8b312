"""index_tables.py PART RESULTS: the table of a part of bench/indexes, from its lines of JSON."""

import collections
import json
import math
import statistics
import sys
from collections.abc import Iterator
from typing import Any

Runs = dict[str, list[Any]]  # The results of one cluster, by the name of the run.
Shapes = dict[str, Runs]  # By "NODESxGROUPS".


def median(runs: Runs, name: str, figure: str = "per_second") -> float:
    return statistics.median(float(run["reads" if run["reads"]["count"] else "writes"][figure]) for run in runs[name])


def cell(runs: Runs, name: str) -> str:
    return f"{median(runs, name):,.0f} ({median(runs, name, 'p50_ms'):.2f} / {median(runs, name, 'p99_ms'):.2f})"


def row(*cells: object) -> str:
    return "| " + " | ".join(map(str, cells)) + " |"


def header(*cells: str) -> str:
    return row(*cells) + "\n" + "|---" * len(cells) + "|"


def writes(shapes: Shapes) -> Iterator[str]:
    (runs,) = shapes.values()

    def compared(label: str, name: str, base: str) -> str:
        ratio = median(runs, name) / median(runs, base)
        return row(label, cell(runs, name), f"{ratio:.2f}")

    yield header("16 groups, 64 in flight", "per second (p50 / p99 ms)", "ratio")
    yield row("conditional writes, no index", cell(runs, "0-indexes"), "")
    for count in (1, 3):
        for keys in ("kept", "changed"):
            yield compared(f"with {count}, index keys {keys}", f"{count}-{keys}", "0-indexes")
    for name in ("writes", "reads"):
        if name in runs:
            yield row(f"plain {name}, older server", cell(runs, f"older-{name}"), "")
            yield compared(f"plain {name}, this server", name, f"older-{name}")


def queries(shapes: Shapes) -> Iterator[str]:
    (runs,) = shapes.values()
    yield header("in flight, 16 groups", "index queries/s (p50 / p99 ms)", "table queries/s", "ratio")
    for in_flight in (64, 1):
        index, table = f"index-{in_flight}", f"table-{in_flight}"
        ratio = median(runs, index) / median(runs, table)
        yield row(in_flight, cell(runs, index), cell(runs, table), f"{ratio:.2f}")


def break_even(runs: Runs) -> float:
    """The queries per write above which a partitioned index takes less time; infinite if its queries save none."""
    saved = 1 / median(runs, "index-64") - 1 / median(runs, "table-64")
    added = 1 / median(runs, "two-groups") - 1 / median(runs, "indexed-write")
    return max(added, 0) / saved if saved > 0 else math.inf


def placement(status: dict[str, Any]) -> tuple[str, str]:
    """The numbers of replicas and of leaders of data groups on each node."""
    groups = [group for group in status["groups"] if group["group"] != 0]
    held = collections.Counter(replica["node"] for group in groups for replica in group["replicas"])
    led = collections.Counter(group["leader_node"] for group in groups)
    nodes = [node["id"] for node in status["nodes"]]
    return " ".join(str(held[node]) for node in nodes), " ".join(str(led[node]) for node in nodes)


def scale(shapes: Shapes) -> Iterator[str]:
    yield header("nodes", "groups", "replicas by node", "leaders by node", "index queries/s (p50 / p99 ms)",
                 "p50 ms, 1 in flight", "table queries/s", "indexed writes/s", "writes to two groups/s",
                 "break-even, queries per write")
    evens: dict[int, dict[int, float]] = {}
    for shape, runs in shapes.items():
        nodes, groups = map(int, shape.split("x"))
        even = break_even(runs) if groups > 1 else math.inf  # One group cannot be partitioned.
        evens.setdefault(nodes, {})[groups] = even
        yield row(nodes, groups, *placement(runs["status"][0]), cell(runs, "index-64"),
                  f"{median(runs, 'index-1', 'p50_ms'):.2f}",
                  *(f"{median(runs, name):,.0f}" for name in ("table-64", "indexed-write", "two-groups")),
                  "none" if math.isinf(even) else f"{even:.2f}")
    yield "\nThe fewest groups measured at which an index partitioned by its own key would be faster:\n"
    yield header("nodes", "only queries", "10 queries per write", "1 per write", "1 per 10 writes")
    for nodes, by_groups in evens.items():
        yield row(nodes, *(min((groups for groups, even in by_groups.items() if mix > even), default="none")
                           for mix in (math.inf, 10, 1, 0.1)))


def failed(runs: Runs, name: str) -> int:
    return sum(run["refused"] + run["unknown"] for run in runs[name])


def fill(shapes: Shapes) -> Iterator[str]:
    (runs,) = shapes.values()
    yield header("writes", "runs", "per second (p50 / p99 ms)", "worst run's p99 ms", "failed", "not begun in time")
    for name in ("before", "during"):
        worst = max(run["writes"]["p99_ms"] for run in runs[name])
        yield row(f"{name} the fill", len(runs[name]), cell(runs, name), f"{worst:.2f}", failed(runs, name),
                  sum(run["unsent"] for run in runs[name]))
    items, seconds = runs["fill"][0]["items"], runs["fill"][0]["ms"] / 1000
    yield f"\nThe index of {items:,} items was ACTIVE after {seconds:,.1f} s: {items / seconds:,.0f} items a second."


def read_shapes(path: str) -> Shapes:
    shapes: Shapes = {}
    with open(path, encoding="utf-8") as file:
        for line in map(json.loads, file):
            shapes.setdefault(line["shape"], {}).setdefault(line["name"], []).append(line["result"])
    return shapes


def main() -> None:
    parts = {"writes": writes, "queries": queries, "scale": scale, "fill": fill}
    print("\n".join(parts[sys.argv[1]](read_shapes(sys.argv[2]))))


if __name__ == "__main__":
    main()
