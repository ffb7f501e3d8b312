"""Lists the tests that a run skipped, with their reasons.

A suite tells of a skip in a line of its output: "skipped: WHY" or
"skipped TEST: WHY". main.cc prints such lines for GoogleTest, and `Result` for unittest. Node's own lines are read too.
The frameworks' totals and ctest's status reveal a skip without such a line, which fails the suite.
"""

import collections
import re
import sys
import textwrap
import unittest
from collections.abc import Iterator

from effort import ONLY_LONG

NO_TESTS = r"^(?:\[=+\] 0 tests from 0 test suites ran|Ran 0 tests in )"
NO_REASON = 'NO REASON GIVEN, which fails the run: see "Skipped tests" in tests/README.md'
TOLD = (r"^\.*[Ss]kipped(?: (.+?))??:(?: +|$)(.*)$",  # unittest's dots may come first.
        r"^[ #]*(?:not )?ok \d+ - (.*?) \\?# (?:SKIP|TODO)\b *(.*)$",  # Node up to 22
        r"^ *\ufe63 (.*?) \(\S+ms\) # (?:SKIP$)?(.*)$")  # Node from 23 on
TOTALS = (r"^\[  SKIPPED \] (\d+) test", r"YOU HAVE (\d+) DISABLED TEST", r"^(?:OK|FAILED) \(.*skipped=(\d+)",
          r"^[#\u2139] (?:skipped|todo) (\d+)$")


class Result(unittest.TextTestResult):
    """Prints each skip. unittest itself only counts them."""

    running: "Result | None" = None

    def startTestRun(self) -> None:
        super().startTestRun()
        Result.running = self

    def addSkip(self, test: unittest.TestCase, reason: str) -> None:
        super().addSkip(test, reason)
        name = re.sub(r"__main__\.|\s", "", test.id())
        print(f"\nskipped {name}: {' '.join(reason.split())}", file=sys.stderr, flush=True)


def skips_of(output: str, wholly: bool) -> Iterator[tuple[str, str]]:
    """Yields test and reason. The test is empty if the suite did not name one."""
    told = [found for pattern in TOLD for found in re.findall(pattern, output, re.M)]
    counted = sum(int(count) for pattern in TOTALS for count in re.findall(pattern, output, re.M))
    ran_nothing = wholly or re.search(NO_TESTS, output, re.M)
    yield from ((test, reason or NO_REASON) for test, reason in told)
    if counted > sum(bool(test) for test, _ in told) or (not told and ran_nothing):
        yield "", NO_REASON


class Skips:
    def __init__(self) -> None:
        self.by_reason: dict[str, dict[str, set[str]]] = collections.defaultdict(lambda: collections.defaultdict(set))

    def add(self, suite: str, output: str, wholly: bool, allowed: list[str]) -> bool:
        """Returns whether the suite may pass. `allowed` has patterns of reasons."""
        good = True
        for test, reason in skips_of(output, wholly):
            if reason == NO_REASON:
                good = False
            elif reason != ONLY_LONG and not any(re.search(pattern, reason) for pattern in allowed):
                good, reason = False, f"NOT EXPECTED, which fails the run: {reason}"
            self.by_reason[reason][suite].add(test)
        return good


def say(found: Skips) -> None:
    by_reason = dict(found.by_reason)
    variations = by_reason.pop(ONLY_LONG, {})
    if variations:
        counts = ", ".join(f"{name} ({len(tests)})" for name, tests in sorted(variations.items()))
        print("\n" + textwrap.fill(f"Variations that run {ONLY_LONG}: {counts}.", 100))
    print("\nSkipped:" if by_reason else f"\nNo {'other ' if variations else ''}test was skipped.")
    for reason, suites in sorted(by_reason.items()):
        print(f"  {reason}")
        for name, tests in sorted(suites.items()):
            shown = sorted(tests) if len(tests) <= 5 else [f"({len(tests)} tests)"]
            print("\n".join(f"    {name} {test}".rstrip() for test in shown))
