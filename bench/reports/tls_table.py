"""tls_table.py RESULTS: the table of bench/tls, from its lines of JSON."""

import sys
from collections.abc import Iterator

from reports.index_tables import Runs, cell, header, median, read_shapes, row


def table(runs: Runs) -> Iterator[str]:
    yield header("64 in flight", "per second (p50 / p99 ms)", "ratio")
    for reads, work in enumerate(("writes", "strong reads")):
        plain, secure, before = (f"{cluster}-{reads}" for cluster in ("open", "secure", "before"))
        yield row(f"{work}, open", cell(runs, plain), "")
        ratio = median(runs, secure) / median(runs, plain)
        yield row("with TLS and rights", cell(runs, secure), f"{ratio:.2f}")
        if before in runs:
            yield row("open, older programs", cell(runs, before), f"{median(runs, before) / median(runs, plain):.2f}")


if __name__ == "__main__":
    print("\n".join(table(*read_shapes(sys.argv[1]).values())))
