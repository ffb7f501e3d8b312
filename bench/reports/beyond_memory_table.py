"""beyond_memory_table.py RESULTS: prints the table of bench/beyond-memory, from its lines of JSON."""

import json
import statistics
import sys
from collections.abc import Iterator
from typing import Any


def medians(results: list[Any], system: str, operation: str) -> list[float]:
    """Returns the rate, p50 and p99, each as the median over the rounds."""
    rounds = [each["result"][operation] for each in results if (each["system"], each["operation"]) == (system, operation)]
    return [statistics.median(each[figure] for each in rounds) for figure in ("per_second", "p50_ms", "p99_ms")]


def table(results: list[Any]) -> Iterator[str]:
    yield "| operation | Fastpath, per second (p50 / p99 ms) | PostgreSQL | ratio |"
    yield "|---|---|---|---|"
    for label, operation in (("strong reads", "reads"), ("writes", "writes")):
        ours, theirs = (medians(results, system, operation) for system in ("fastpath", "postgres"))
        cells = " | ".join(f"{rate:,.0f} ({p50:.2f} / {p99:.2f})" for rate, p50, p99 in (ours, theirs))
        yield f"| {label} | {cells} | {ours[0] / theirs[0]:.2f} |"


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with open(sys.argv[1], encoding="utf-8") as file:
        print("\n".join(table([json.loads(line) for line in file])))


if __name__ == "__main__":
    main()
