"""background_table.py RESULTS ITEMS RATE PART...: the table of bench/background, from its lines of JSON."""

import statistics
import sys
from collections.abc import Iterator

from reports.index_tables import Runs, failed, header, read_shapes, row

KINDS = ("reads", "writes")


def p99s(runs: Runs, name: str, kind: str) -> list[float]:
    return [run[kind]["p99_ms"] for run in runs[name]]


def items_per_second(runs: Runs, part: str, items: int) -> str:
    return f"{items * 1000 / statistics.median(runs[f'{part}-ms']):,.0f}"


def under_load(runs: Runs, items: int, rate: int, parts: list[str]) -> Iterator[str]:
    def cells(name: str) -> Iterator[str]:
        usual = f"after-{name}" if f"after-{name}" in runs else "usual"
        for kind in KINDS:
            p99 = statistics.median(p99s(runs, name, kind))
            yield from (f"{p99:.2f}", f"{p99 / statistics.median(p99s(runs, usual, kind)):.2f}")
        yield f"{max(p99s(runs, name, 'writes')):.1f}"
        yield str(failed(runs, name))

    yield header(f"{rate:,} requests a second", "items a second", "runs", "reads' p99 ms", "ratio", "writes' p99 ms",
                 "ratio", "in the worst run", "failed")
    yield row("usual", "", len(runs["usual"]), *cells("usual"))
    for part in parts:
        yield row(part, items_per_second(runs, part, items), len(runs[part]), *cells(part))


def main() -> None:
    (runs,) = read_shapes(sys.argv[1]).values()
    items, rate, parts = int(sys.argv[2]), int(sys.argv[3]), sys.argv[4:]
    if rate > 0:
        print("\n".join(under_load(runs, items, rate, parts)))
        return
    print(header("without load", "items a second"))
    for part in parts:
        print(row(part, items_per_second(runs, part, items)))


if __name__ == "__main__":
    main()
