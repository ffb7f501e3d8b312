"""The slow suites that take turns in CI (../turns.txt)."""

import re
import sys
import textwrap
from pathlib import Path

from suites import Suite

TURN_LIST = Path(__file__).resolve().parents[1] / "turns.txt"
TURNS = 4


def waiting(path: Path, commits: int, every: list[Suite]) -> set[str]:
    """Returns the listed suites whose turn it is not. `every` has all suites of the build."""
    names = re.findall(r"^[^#\s]\S*", path.read_text(encoding="utf-8"), re.M)
    labels = {suite.name: suite.properties.get("LABELS", []) for suite in every}
    for name in names:
        if name not in labels:
            sys.exit(f"{path} names {name}, but there is no such suite")
        if names.count(name) > 1:
            sys.exit(f"{path} names {name} twice")
        if "quick" in labels[name] or name.startswith("release_"):
            sys.exit(f"{path} names {name}, which must run every time")
    return set(names) - set(names[commits % TURNS::TURNS])


def say(commits: int, left: list[str]) -> None:
    text = f"This is turn {commits % TURNS + 1} of {TURNS}. Left for other turns, and for --all: {', '.join(left) or 'nothing'}."
    print(textwrap.fill(text, 100), flush=True)
