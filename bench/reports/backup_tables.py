"""backup_tables.py RESULTS TABLES GROUPS: the tables of bench/backup, from its lines of JSON."""

import statistics
import sys
from collections.abc import Iterator

from reports.index_tables import Runs, cell, header, median, read_shapes, row

SPEEDS = {"export": "`fastpath export`, into no file", "backup": "backup", "unlimited": "backup with `--rate 0`",
          "loaded": "backup under full load", "restore": "restore, with its verification"}


def table(runs: Runs) -> Iterator[str]:
    yield header("figure", "per second (p50 / p99 ms)", "ratio")
    for name, label in SPEEDS.items():
        speed = statistics.median(runs[name])
        yield row(label, f"{speed:,.0f}", f"{speed / statistics.median(runs['export']):.2f}")
    for name in ("writes", "reads"):
        factor = median(runs, f"{name}-backup", "p99_ms") / median(runs, name, "p99_ms")
        yield row(name, cell(runs, name), "")
        yield row(f"{name} during backups", cell(runs, f"{name}-backup"), f"p99 {factor:.2f}")


def tiny(runs: Runs, tables: int, groups: int) -> Iterator[str]:
    yield header(f"{tables:,} tables of ten items, {groups} groups", "seconds")
    for command in ("create", "verify", "restore"):
        seconds = statistics.median(runs[f"tiny-{command}"]) / 1000
        yield row(f"`backup {command}`", f"{seconds:.1f}")


if __name__ == "__main__":
    results = {name: found for shape in read_shapes(sys.argv[1]).values() for name, found in shape.items()}
    print("\n".join([*table(results), "", *tiny(results, *map(int, sys.argv[2:]))]))
