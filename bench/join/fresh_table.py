"""fresh_table.py FOLDER: prints the tables of bench/hybrid's fresh reads. A file SIDE-CALLERS has a line of JSON a round."""

import pathlib
import sys
from collections.abc import Iterator

from table import Rounds

SAVES = {"wait": "position, /wait and GetItem", "first": "the same, with a look at the catalogue", "fresh": "a fresh GetItem", "sql": "SQL"}
READERS = {"no": "ordinary readers", "yes": "fresh readers"}
STATES = ("quiet", "changing")
CALLERS = (1, 64, 512)


def faults(run: Rounds) -> str:
    return " | ".join(f"{sum(each[field] for each in run.rounds):,.0f}" for field in ("failed", "stale"))


def saves(folder: pathlib.Path) -> Iterator[str]:
    yield "| a commit, and then | p50 / p99 ms | p50, of the first row's | of the second's | failed | stale |\n" + "|---" * 6 + "|"
    busy, occasional = (Rounds(folder, side, 1).middle("p50_ns") for side in ("save-wait", "save-first"))
    for side, name in SAVES.items():
        run = Rounds(folder, f"save-{side}", 1)
        p50_ns = run.middle("p50_ns")
        yield f"| {name} | {run.latency()} | {p50_ns / busy:.2f} | {p50_ns / occasional:.2f} | {faults(run)} |"


def commits(folder: pathlib.Path) -> Iterator[str]:
    yield "| commits beside | commits/s | of the first row's | reads/s | p50 / p99 ms | failed | stale |\n" + "|---" * 7 + "|"
    for side, name in READERS.items():
        run = Rounds(folder, f"commits-{side}", 0)
        rate = run.middle("changes")
        yield (f"| {name} | {rate:,.0f} | {rate / Rounds(folder, 'commits-no', 0).middle('changes'):.2f} "
               f"| {run.middle('pages'):,.0f} | {run.latency()} | {faults(run)} |")


def pages(folder: pathlib.Path) -> Iterator[str]:
    """Callbacks are compared with 64 callers of SQL, because more connections only slow PostgreSQL."""
    yield ("| database | callers | changes/s | fresh pages/s | by SQL | of SQL | p50 / p99 ms | PostgreSQL's cores | with SQL "
           "| statements/s | failed | stale |\n" + "|---" * 12 + "|")
    for state in STATES:
        for callers in CALLERS:
            run, sql = Rounds(folder, f"fresh-{state}", callers), Rounds(folder, f"sql-{state}", min(callers, 64))
            yield (f"| {state} | {callers} | {run.middle('changes'):,.0f} | {run.middle('pages'):,.0f} | {sql.middle('pages'):,.0f} "
                   f"| {run.middle('pages') / sql.middle('pages'):.2f} | {run.latency()} | {run.middle('cores'):.2f} "
                   f"| {sql.middle('cores'):.2f} | {run.middle('statements'):,.0f} | {faults(run)} |")


def totals(folder: pathlib.Path) -> Iterator[str]:
    """The limits hold at any load, so these are the worst rounds. A read is checked if it follows a commit of its caller."""
    saved = Rounds(folder, "save-fresh", 1).rounds
    fresh = saved + Rounds(folder, "commits-yes", 0).rounds
    fresh += [each for state in STATES for callers in CALLERS for each in Rounds(folder, f"fresh-{state}", callers).rounds]
    yield "| all rounds | |\n|---|---|"
    for name, rounds in (("with", fresh), ("without", Rounds(folder, "unread", 0).rounds)):
        yield f"| most statements/s {name} fresh readers | {max(each['statements'] for each in rounds):,.0f} |"
    for name in ("failed", "stale", "checked"):
        yield f"| {name} fresh reads | {sum(each[name] for each in fresh):,.0f} |"


def tables(folder: pathlib.Path) -> str:
    return "\n\n".join("\n".join(table(folder)) for table in (saves, commits, pages, totals))


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1] == "--help":
        sys.exit(__doc__)
    print(tables(pathlib.Path(sys.argv[1])))
