"""Reads callgrind's counts, and compares them with the budget of bench/instructions."""

import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from reports.index_tables import header, row

TOLERANCE = 0.03
NAME_LIMIT = 150


@dataclass
class Profile:
    """The costs of one request, as means over the requests in callgrind's `file`."""

    file: Path
    functions: dict[str, float]  # A function's instructions exclude those of the functions that it calls.
    system_calls: float

    @property
    def instructions(self) -> int:
        return round(sum(self.functions.values()))


def read_profile(file: Path, requests: int) -> Profile:
    """Valgrind's manual has the format. A cost line is: position, instructions, system calls, their time."""
    names: dict[tuple[str, str], str] = {}  # The file spells a name only once, and then gives its number.
    costs: Counter[str] = Counter()
    library, function, system_calls, of_call = "", "", 0, False
    for line in file.read_text(errors="replace").splitlines():
        if named := re.match(r"(c?)(ob|fn)=\((\d+)\) ?(.*?)(?:'\d+)?$", line):  # The suffix is a depth of recursion.
            of_callee, kind, number, name = named.groups()
            name = names.setdefault((kind, number), name)
            if not of_callee and kind == "ob":
                library = Path(name).name
            elif not of_callee:
                function = f"functions without a symbol in {library}" if name.startswith("0x") else name
        elif line.startswith("calls="):
            of_call = True
        elif re.match(r"[\d+*-]", line):
            if not of_call:
                instructions, calls, *_ = *map(int, line.split()[1:]), 0, 0
                costs[function] += instructions
                system_calls += calls
            of_call = False
    return Profile(file, {name: cost / requests for name, cost in costs.items()}, system_calls / requests)


def over_budget(profiles: dict[str, Profile], budget: dict[str, int]) -> list[str]:
    """Returns the cases that fail. A case that a recorded budget lacks fails too."""
    return [case for case, profile in profiles.items() if budget and profile.instructions > budget.get(case, 0) * (1 + TOLERANCE)]


def table(profiles: dict[str, Profile], budget: dict[str, int]) -> Iterator[str]:
    yield header("request", "instructions", "budget", "change", "system calls")
    over = over_budget(profiles, budget)
    for case, profile in profiles.items():
        allowed = budget.get(case)
        change = f"{100 * (profile.instructions / allowed - 1):+.1f} %" if allowed else "-"
        yield row(case, f"{profile.instructions:,}", f"{allowed:,}" if allowed else "none",
                  f"{change} OVER" if case in over else change, f"{profile.system_calls:.1f}")


def costliest_functions(profile: Profile, count: int) -> Iterator[str]:
    for name, cost in sorted(profile.functions.items(), key=lambda entry: -entry[1])[:count]:
        short = re.sub(r"fastpath::|\(anonymous namespace\)::|debian\d+::|__cxx11::", "", name)
        yield f"{cost:9,.0f} {100 * cost / profile.instructions:5.1f} %  {short[:NAME_LIMIT]}"
