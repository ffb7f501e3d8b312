"""Runs the API's tests through the old and new gateways of a cluster of tests/release/mixed.py.

usage: beside_release.py [TEST...]

A release has faults that today's tests find. So a failure counts only if the same test passes on the release alone.
"""

import os
import signal
import subprocess
import sys
import unittest

import harness
from upgrading import chosen_tests

TEST_LIMIT_S = 120  # A test may wait for ever for something that the release lacks.
EXCUSED_LIMIT = 200
PASSED = "passed: "


class Result(harness.support.skips.Result):
    def startTest(self, test: unittest.TestCase) -> None:
        signal.alarm(TEST_LIMIT_S)
        super().startTest(test)

    def stopTest(self, test: unittest.TestCase) -> None:
        signal.alarm(0)
        super().stopTest(test)


def give_up(*_: object) -> None:
    signal.alarm(TEST_LIMIT_S)
    raise AssertionError("the test does not end")


def name_of(test: unittest.TestCase) -> str:
    """A failed subtest stands for its test, and a failed set-up for its class or module."""
    first, _, rest = test.id().partition(" (")
    return rest.rstrip(")") if first.startswith(("setUp", "tearDown")) else first.split()[0]


def main() -> int:
    names = sys.argv[1:]
    harness.cluster()  # A failure here must end the run. Within the tests it would be excused, since the release alone has it too.
    signal.signal(signal.SIGALRM, give_up)
    chosen = harness.support.parts.cases_of(chosen_tests(names, long=True))
    tests = unittest.TestSuite(test for test in chosen if not test.id().startswith("upgrading."))  # Those need proxies.
    result = unittest.TextTestRunner(warnings="ignore", resultclass=Result).run(tests)
    harness.cluster().finish(keep_data=False)
    failed = {name_of(test) for test, _ in result.failures + result.errors}
    if os.environ["FASTPATH_UPGRADED"] == "0":
        print(PASSED, *(name for name in names if not any(name.startswith(each) for each in failed)))
        return 0
    if len(failed) > EXCUSED_LIMIT:
        sys.exit(f"{len(failed)} tests have failed, which no release explains")
    broken = []
    if failed:
        alone = subprocess.run([sys.executable, "-B", __file__, *sorted(failed)], env=dict(os.environ, FASTPATH_UPGRADED="0"),
                               stdout=subprocess.PIPE, text=True, check=True)
        broken = alone.stdout.rpartition(PASSED)[2].split()
    print(f"{result.testsRun} tests; {len(failed) - len(broken)} also fail on the release; broken by the upgrade: {broken}")
    return 1 if broken else 0


if __name__ == "__main__":
    sys.exit(main())
