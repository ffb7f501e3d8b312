"""size_table.py RESULTS: the table of bench/size, from its lines of JSON."""

import json
import statistics
import sys


def median(results, operation, figure, **where):
    """The median over an operation's results that have these values."""
    chosen = [each for each in results if each["operation"] == operation
              and all(each[name] == value for name, value in where.items())]
    return statistics.median(each["result"][operation][figure] for each in chosen)


def ratio(results, operation, items):
    """The rate with `items` items divided by the rate with the fewest, in the same rounds."""
    fewest = min(each["items"] for each in results)
    return (median(results, operation, "per_second", at=items, items=items) /
            median(results, operation, "per_second", at=items, items=fewest))


def table(results):
    fewest = min(each["items"] for each in results)
    yield "| items | writes/s (p50 / p99 ms) | ratio | strong reads/s (p50 / p99 ms) | ratio | memory of a node | its engine on disk |"
    yield "|---|---|---|---|---|---|---|"
    for items in sorted({each["items"] for each in results}):
        cells = [f"{items:,}"]
        for operation in ("writes", "reads"):
            rate, p50, p99 = (median(results, operation, figure, items=items)
                              for figure in ("per_second", "p50_ms", "p99_ms"))
            cells.append(f"{rate:,.0f} ({p50:.2f} / {p99:.2f})")
            cells.append("" if items == fewest else f"{ratio(results, operation, items):.2f}")
        for size in ("resident_mib", "stored_mib"):
            cells.append(f"{max(each[size] for each in results if each['items'] == items):,} MiB")
        yield "| " + " | ".join(cells) + " |"


def main():
    with open(sys.argv[1], encoding="utf-8") as file:
        results = [json.loads(line) for line in file]
    print("\n".join(table(results)))


if __name__ == "__main__":
    main()
