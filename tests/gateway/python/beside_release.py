"""Runs the API's tests through the old and new gateways of a cluster of tests/release/mixed.py.

usage: beside_release.py COMMAND_VERSION [TEST...]

A release has faults that today's tests find. So a failure counts only if the same test passes on the release alone.
"""

import os
import pathlib
import re
import signal
import subprocess
import sys
import unittest

import harness
from upgrading import chosen_tests

TEST_LIMIT_S = 120  # A test may wait for ever for something that the release lacks.
EXCUSED_LIMIT = 200
PASSED = "passed: "


class Result(unittest.TextTestResult):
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


def is_stated_limit(version: int, test: unittest.TestCase, why: str) -> bool:
    """d9b23a2 and cda7e1d7 plan a double negation differently, so no program can share its NextToken with both."""
    return version < 20 and test.id().endswith("test_random_conditions_agree_with_python") and "Invalid NextToken" in why


def start_cluster(version: int) -> None:
    """A failure here must end the run. Within the tests it would be excused, since the release alone has it too."""
    if version < 20:  # That release has one thread for its gateway.
        older = pathlib.Path(os.environ["FASTPATH_BIN"], "node.toml")
        older.write_text(re.sub(r"(?m)^threads = .*", "", harness.Cluster.config.read_text(encoding="utf-8")), encoding="utf-8")
        harness.Cluster.config = older
    harness.cluster()


def main() -> int:
    version, *names = sys.argv[1:]
    start_cluster(int(version))
    signal.signal(signal.SIGALRM, give_up)
    chosen = harness.support.parts.cases_of(chosen_tests(int(version), names, long=True))
    tests = unittest.TestSuite(test for test in chosen if not test.id().startswith("upgrading."))  # Those need proxies.
    result = unittest.TextTestRunner(warnings="ignore", resultclass=Result).run(tests)
    harness.cluster().finish(keep_data=False)
    failed = {name_of(test) for test, why in result.failures + result.errors if not is_stated_limit(int(version), test, why)}
    if os.environ["FASTPATH_UPGRADED"] == "0":
        print(PASSED, *(name for name in names if not any(name.startswith(each) for each in failed)))
        return 0
    if len(failed) > EXCUSED_LIMIT:
        sys.exit(f"{len(failed)} tests have failed, which no release explains")
    broken = []
    if failed:
        alone = subprocess.run([sys.executable, "-B", __file__, version, *sorted(failed)], env=dict(os.environ, FASTPATH_UPGRADED="0"),
                               stdout=subprocess.PIPE, text=True, check=True)
        broken = alone.stdout.rpartition(PASSED)[2].split()
    print(f"{result.testsRun} tests; {len(failed) - len(broken)} also fail on the release; broken by the upgrade: {broken}")
    return 1 if broken else 0


if __name__ == "__main__":
    sys.exit(main())
