"""stream_tables.py RESULTS: the table of bench/streams, from its lines of JSON."""

import sys
from collections.abc import Iterator

from reports.index_tables import Runs, cell, header, median, read_shapes, row

VIEWS = {"keys": "keys only", "both": "both images"}


def table(runs: Runs) -> Iterator[str]:
    yield header("figure", "per second (p50 / p99 ms)", "ratio")
    yield row("conditional writes, no stream", cell(runs, "none"), "")
    for name, label in VIEWS.items():
        ratio = median(runs, name) / median(runs, "none")
        yield row(f"with {label}", cell(runs, name), f"{ratio:.2f}")
    yield row("open loop: until the write's answer", cell(runs, "answered"), "")
    p99_ms = median(runs, "delivered", "p99_ms")
    yield row("until a subscription has its record", cell(runs, "delivered"),
              f"p99 {p99_ms / median(runs, 'answered', 'p99_ms'):.2f}")


if __name__ == "__main__":
    print("\n".join(table(*read_shapes(sys.argv[1]).values())))
