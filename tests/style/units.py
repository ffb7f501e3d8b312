"""The translation units of a configured build, from its compile_commands.json."""

import json
import os
import re
import shlex
from dataclasses import dataclass
from pathlib import Path

import names


@dataclass(frozen=True)
class Unit:
    target: str
    sources: tuple[str, ...]  # Relative to the checkout.
    unity: bool
    flags: tuple[str, ...]  # Only those that decide what the code means.
    preamble: tuple[str, ...]  # The headers that -include names, such as the text of a precompiled header.


def read(root: Path, build: Path) -> list[Unit]:
    found = []
    for entry in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
        file = os.path.realpath(os.path.join(entry["directory"], entry["file"]))
        command = entry.get("command", "")
        words = shlex.split(re.sub(r" (-isystem|-include) ", r" \1", command))
        target = re.search(r" -o .*?CMakeFiles/([^/]+)\.dir/", command)
        unity = "/Unity/" in file
        found.append(Unit(
            target=target[1] if target else file,
            sources=tuple(os.path.relpath(path, root) for path in (names.members(file) if unity else [file])),
            unity=unity,
            flags=tuple(word for word in words if word.startswith(("-D", "-U", "-I", "-isystem", "-std", "-fsigned-char"))),
            preamble=tuple(word.removeprefix("-include") for word in words if word.startswith("-include"))))
    return found


def unity_targets(units: list[Unit]) -> dict[str, list[str]]:
    """All sources of each target that has a unity build, also those that are compiled alone for now."""
    targets: dict[str, list[str]] = {unit.target: [] for unit in units if unit.unity}
    for unit in units:
        if unit.target in targets:
            targets[unit.target] += unit.sources
    return targets
