"""relief_table.py FOLDER PAGES READS: prints the tables of bench/hybrid's part `relief`.

A flood has changed so many PAGES, beside so many READS a second.
"""

import pathlib
import sys
from collections.abc import Iterator

from table import Rounds

DAEMONS = {"pair": "the pair", "before": "the earlier daemon"}


def daemons(folder: pathlib.Path) -> dict[str, str]:
    return {side: name for side, name in DAEMONS.items() if (folder / f"{side}-idle-0").exists()}


def cores(folder: pathlib.Path) -> Iterator[str]:
    """Each row shows the rates that it reached, since a slow side may fall behind its schedule."""
    yield "| pages/s | changes/s | with | PostgreSQL's cores | relative to SQL alone | the daemon's | the nodes' |\n" + "|---" * 7 + "|"
    for load, callers in (("idle", 0), ("changes", 0), ("equal", 16)):
        sql = None if load == "idle" else Rounds(folder, f"sql-{load}", callers)
        for side, name in (({"sql": "SQL alone"} if sql else {}) | daemons(folder)).items():
            run = Rounds(folder, f"{side}-{load}", callers)
            ratio = f"{run.middle('cores') / sql.middle('cores'):.2f}" if sql else ""
            others = (f"{run.middle(field):.2f}" if side != "sql" else "" for field in ("pair_cores", "node_cores"))
            yield (f"| {run.middle('pages'):,.0f} | {run.middle('changes'):,.0f} | {name} | {run.middle('cores'):.3f} | {ratio} "
                   f"| {' | '.join(others)} |")


def peaks(folder: pathlib.Path) -> Iterator[str]:
    yield "| callers, while rows change | with | fresh pages/s | relative to SQL | p50 / p99 ms |\n" + "|---" * 5 + "|"
    for callers in (1, 64):
        sql = Rounds(folder, "sql-peak", callers).middle("pages")
        for side, name in ({"sql": "SQL alone"} | daemons(folder)).items():
            run = Rounds(folder, f"{side}-peak", callers)
            yield f"| {callers} | {name} | {run.middle('pages'):,.0f} | {run.middle('pages') / sql:.2f} | {run.latency()} |"


def floods(folder: pathlib.Path, pages: int, reads: int) -> Iterator[str]:
    yield "| flood | with | seconds until all pages have it | failed fresh reads of other pages |\n" + "|---" * 4 + "|"
    for flood, words in (("product", f"one row reaches {pages:,} pages"), ("orders", f"an UPDATE of {pages:,} orders")):
        for side, name in daemons(folder).items():
            run = Rounds(folder, f"{side}-{flood}", 0)
            seconds = run.middle("seconds")
            yield f"| {words} | {name} | {seconds:.1f} | {run.middle('failed'):,.0f} of {seconds * reads:,.0f} |"


def faults(folder: pathlib.Path) -> Iterator[str]:
    """A read is checked if it follows a commit of its caller."""
    loads = (("equal", 16), ("peak", 1), ("peak", 64))
    rounds = [each for load, callers in loads for each in Rounds(folder, f"pair-{load}", callers).rounds]
    failed, stale, checked = (sum(each[name] for each in rounds) for name in ("failed", "stale", "checked"))
    yield f"Outside the floods, {failed:,.0f} fresh reads failed, and {stale:,.0f} of {checked:,.0f} checked ones were stale."


def tables(folder: pathlib.Path, pages: int, reads: int) -> str:
    return "\n\n".join("\n".join(table) for table in (cores(folder), peaks(folder), floods(folder, pages, reads), faults(folder)))


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    print(tables(pathlib.Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])))
