"""index_tables.py PART RESULTS: the table of a part of bench/indexes, from its lines of JSON."""

import json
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


def ratio(runs: Runs, name: str, base: str, figure: str = "per_second") -> str:
    return f"{median(runs, name, figure) / median(runs, base, figure):.2f}"


def groups_of(shapes: Shapes) -> str:
    (shape,) = shapes
    return shape.partition("x")[2]


WRITES = {"untouched": "the index's row stays as it is", "rewritten": "the row changes, its key stays",
          "moved": "the index key changes", "async": "the index key changes, async",
          "three-moved": "the keys of 3 indexes change"}


def writes(shapes: Shapes) -> Iterator[str]:
    (runs,) = shapes.values()

    def alone(name: str) -> tuple[str, str]:
        if f"lone-{name}" not in runs:
            return "", ""
        return f"{median(runs, f'lone-{name}', 'p50_ms'):.2f}", ratio(runs, f"lone-{name}", "lone-plain", "p50_ms")

    yield header(f"conditional writes, {groups_of(shapes)} groups", "per second, 64 in flight (p50 / p99 ms)", "ratio",
                 "p50 ms, 1 in flight", "ratio")
    for name, label in {"plain": "no index", **WRITES}.items():
        yield row(label, cell(runs, name), ratio(runs, name, "plain"), *alone(name))
    for name in ("writes", "reads"):
        if name in runs:
            yield row(f"plain {name}, older server", cell(runs, f"older-{name}"), "", "", "")
            yield row(f"plain {name}, this server", cell(runs, name), ratio(runs, name, f"older-{name}"), "", "")


def compared_queries(runs: Runs, in_flight: int) -> tuple[str, str, str]:
    index, table = f"index-{in_flight}", f"table-{in_flight}"
    return cell(runs, index), cell(runs, table), ratio(runs, index, table)


QUERY_COLUMNS = ("index queries/s (p50 / p99 ms)", "table queries/s", "ratio")


def queries(shapes: Shapes) -> Iterator[str]:
    (runs,) = shapes.values()
    yield header(f"in flight, {groups_of(shapes)} groups", *QUERY_COLUMNS)
    for in_flight in (64, 1):
        yield row(in_flight, *compared_queries(runs, in_flight))


def scale(shapes: Shapes) -> Iterator[str]:
    yield header("nodes", "groups", *QUERY_COLUMNS)
    for shape, runs in shapes.items():
        yield row(*shape.split("x"), *compared_queries(runs, 64))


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
