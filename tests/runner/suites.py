"""The suites of a configured build, what they need, and their parts in the short run (../short.txt)."""

import dataclasses
import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

SHORT_LIST = Path(__file__).resolve().parents[1] / "short.txt"
WHOLE, SHORT, REST = "whole", "short", "rest"  # The parts of a suite.


@dataclasses.dataclass
class Suite:
    name: str
    command: list[str]  # Empty until its program is built.
    properties: dict[str, Any]
    part: str = WHOLE
    short_tests: list[str] = dataclasses.field(default_factory=list)  # Patterns. Empty: the short run has all or none.
    strict: bool = False  # Only expected skips may pass.
    replay: list[str] = dataclasses.field(default_factory=list)  # The variables that repeat its random choices.

    def labelled(self, prefix: str) -> set[str]:
        return {label.removeprefix(prefix) for label in self.properties.get("LABELS", []) if label.startswith(prefix)}

    def named_files(self, build: Path) -> set[str]:
        """The files of bin/ in its command and variables. The empty name stands for the folder itself."""
        words = self.command + self.properties.get("ENVIRONMENT", [])
        return {found[1] or "" for word in words if (found := in_bin(build).search(word))}

    def files(self, build: Path) -> set[str]:
        """The files of bin/ that it may use."""
        files = self.named_files(build) | self.labelled("program:")
        return files - {""} | {"fastpathd", "fastpath"} if "" in files else files

    def targets(self, build: Path) -> set[str]:
        return {re.sub(r"^lib(.*)\.so$", r"\1", file) for file in self.files(build)} | self.labelled("target:")

    def packages(self, build: Path) -> set[str]:
        """Kinds of cluster/packages.txt without their "test-", and installations from conda-forge."""
        kinds = self.labelled("packages:") | ({"sdk"} if "" in self.named_files(build) else set())
        return kinds & {"sdk", "postgres"} if self.part == SHORT else kinds


def in_bin(build: Path) -> re.Pattern[str]:
    return re.compile(re.escape(f"{build}/bin") + r"(?:/([^/]+))?$")


def listed(build: Path, selection: list[str]) -> list[Suite]:
    """`selection` has options of ctest."""
    shown = subprocess.run(["ctest", "--test-dir", build, "--show-only=json-v1", *selection], capture_output=True, text=True, check=False)
    if shown.returncode != 0 or not shown.stdout.startswith("{"):
        sys.exit(f"ctest cannot list the suites with {' '.join(selection)}:\n{shown.stdout.partition('{')[0]}{shown.stderr}")
    return [Suite(test["name"], test.get("command", []), {each["name"]: each["value"] for each in test["properties"]})
            for test in json.loads(shown.stdout)["tests"]]


@dataclasses.dataclass
class ShortList:
    features: dict[str, list[str]]  # The suites of each feature.
    tests: dict[str, list[str]]  # The patterns of each suite.

    @staticmethod
    def read(path: Path = SHORT_LIST) -> "ShortList":
        found, names = ShortList({}, {}), []
        for line in map(str.rstrip, path.read_text(encoding="utf-8").splitlines()):
            if line[:1].isspace():
                name, *patterns = line.split()
                if bool(found.tests.get(name, patterns)) != bool(patterns):
                    sys.exit(f"{path} names {name} both with and without patterns")
                names.append(name)
                found.tests.setdefault(name, []).extend(patterns)
            elif line and not line.startswith("#"):
                names = found.features[line] = []
        if empty := [feature for feature, suites in found.features.items() if not suites]:
            sys.exit(f"{path} names no suite for: {empty[0]}")
        return found

    def part_of(self, suite: Suite, part: str) -> Suite | None:
        """None if that part has no tests."""
        patterns = self.tests.get(suite.name)
        if part == WHOLE or (part == REST and patterns is None):
            return suite
        if patterns is None or (part == REST and not patterns):
            return None
        return dataclasses.replace(suite, part=part, short_tests=patterns)
