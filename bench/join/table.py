"""table.py FOLDER: prints the tables of bench/hybrid's page. A file WAY-SERVERS-CALLERS has a line of JSON a round."""

import json
import pathlib
import statistics
import sys
from collections.abc import Iterator

SIDES = {"sql-alone": "SQL", "item-alone": "item", "callbacks-alone": "item, by callbacks",
         "sql-standbys": "SQL, synchronous standby", "item-standbys": "item, synchronous standby"}


class Rounds:
    """The results of one side at one number of callers."""

    def __init__(self, folder: pathlib.Path, side: str, callers: int) -> None:
        lines = (folder / f"{side}-{callers}").read_text(encoding="utf-8").splitlines()
        self.rounds: list[dict[str, float]] = [json.loads(line) for line in lines]

    def middle(self, field: str) -> float:
        return statistics.median(each[field] for each in self.rounds)

    def latency(self) -> str:
        return f"{self.middle('p50_ns') / 1e6:.3f} / {self.middle('p99_ns') / 1e6:.3f}"

    def lag(self) -> str:
        longest = max(each["lag_max_ns"] for each in self.rounds)
        return f"{self.middle('lag_p50_ns') / 1e6:.1f} / {longest / 1e6:.1f}" if longest else ""


def tables(folder: pathlib.Path) -> Iterator[str]:
    yield ("| callers | read as | pages/s | of SQL | p50 / p99 ms | PostgreSQL's processor µs a page | changes/s "
           "| lag p50 / max ms |")
    yield "|---" * 8 + "|"
    for callers in (1, 64):
        for side, name in SIDES.items():
            way, servers = side.split("-")
            if (way, callers) == ("callbacks", 1):
                continue
            run, sql = Rounds(folder, side, callers), Rounds(folder, f"sql-{servers}", callers)
            pages = run.middle("pages")
            yield (f"| {callers} | {name} | {pages:,.0f} | {pages / sql.middle('pages'):.2f} | {run.latency()} "
                   f"| {1e6 * run.middle('cores') / pages:.1f} | {run.middle('changes'):,.0f} | {run.lag()} |")


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1] == "--help":
        sys.exit(__doc__)
    print("\n".join(tables(pathlib.Path(sys.argv[1]))))
