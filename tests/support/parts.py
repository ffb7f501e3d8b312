"""Runs a part of a Python suite: its tests in the short run (../short.txt), or the others.

FASTPATH_ONLY or FASTPATH_EXCEPT has patterns such as `Reads.test_drafts` and `Log.*`, between spaces. Child processes do not
inherit them.
"""

import fnmatch
import os
import sys
import unittest
from collections.abc import Iterator

ONLY, EXCEPT = (os.environ.pop(name, "").split() for name in ("FASTPATH_ONLY", "FASTPATH_EXCEPT"))

Tests = unittest.TestSuite | unittest.TestCase


def cases_of(tests: Tests) -> Iterator[unittest.TestCase]:
    if isinstance(tests, unittest.TestCase):
        yield tests
    else:
        for each in tests:
            yield from cases_of(each)


def matches(case: unittest.TestCase, pattern: str) -> bool:
    return fnmatch.fnmatchcase(f".{case.id()}", f"*.{pattern}")


def chosen(tests: Tests) -> Tests:
    cases, patterns = list(cases_of(tests)), ONLY or EXCEPT
    for pattern in patterns:
        if not any(matches(case, pattern) for case in cases):
            sys.exit(f"tests/short.txt names {pattern}, but this suite has no such test")
    return unittest.TestSuite(case for case in cases if any(matches(case, pattern) for pattern in patterns) == bool(ONLY))


class Runner(unittest.TextTestRunner):
    def run(self, test: Tests) -> unittest.TestResult:
        return super().run(chosen(test))
