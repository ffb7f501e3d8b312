"""main.py BIN DATA ITEMS VALUE_BYTES SECONDS ROUND_TRIP_MS GROUPS AGAINST ROUNDS [CASE]...: the rounds and the table of bench/layouts."""

import contextlib
import pathlib
import statistics
import sys
from collections.abc import Iterator

from reports.index_tables import header, row
from layout_parts.cases import CASES
from layout_parts.layout import Layout, Setting

Rates = dict[str, tuple[list[float], list[float]]]  # Each round's rate, by the work and then by the layout.


def table(groups: int, against: int, rates: Rates) -> Iterator[str]:
    yield header("items a second", f"{groups} groups", f"{against} groups", "ratio", "each round's ratio")
    for work, sides in rates.items():
        ratios = [first / second for first, second in zip(*sides)]
        yield row(work, *(f"{statistics.median(side):,.0f}" for side in sides), f"{statistics.median(ratios):.2f}",
                  "; ".join(f"{ratio:.2f}" for ratio in ratios))


def main(programs: str, data: str, *words: str) -> None:
    setting = Setting(pathlib.Path(programs), *map(int, words[:4]))
    groups, against, rounds = map(int, words[4:7])
    cases = [case for name, case in CASES.items() if name in (words[7:] or CASES)]
    rates: Rates = {}
    for number in range(rounds):
        with contextlib.ExitStack() as stack:
            layouts = [Layout(setting, each, pathlib.Path(data, f"layout{side}"), stack) for side, each in enumerate((groups, against))]
            for turn, case in enumerate(cases, number):
                for side in (turn % 2, 1 - turn % 2):
                    for work, rate in case(layouts[side]):
                        print(f"round {number + 1}, {work}, {layouts[side].groups} groups: {rate:,.0f} a second", file=sys.stderr)
                        rates.setdefault(work, ([], []))[side].append(rate)
    print("\n".join(table(groups, against, rates)))


if __name__ == "__main__":
    main(*sys.argv[1:])
