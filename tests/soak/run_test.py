"""The bookkeeping of run.py, with scripts in place of the suites."""

import concurrent.futures
import pathlib
import subprocess
import sys
import tempfile
import unittest


class Soak(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir="."))).resolve()

    def suite(self, name, script):
        (self.folder / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.folder / name).chmod(0o755)

    def expect(self, code, text, *arguments):
        done = subprocess.run([sys.executable, pathlib.Path(__file__).with_name("run.py"), "--bin", self.folder,
                               "--folder", self.folder, "--ledger", self.folder / "ledger",
                               "--simulated-hours=2", "--fault-hours=0", *arguments],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.assertIn(text, done.stdout)
        self.assertEqual(done.returncode, code)

    def test_hours_add_up_over_an_interruption(self):
        self.suite("sim_random", "echo 9 runs, 3600 simulated seconds")
        self.expect(3, "in all: 1.00 of 2", "--minutes=0")
        self.suite("sim_random", "echo 9 runs, 3600 simulated seconds; kill $PPID; sleep 5")
        self.expect(3, "in all: 1.00 of 2")
        self.suite("sim_random", "echo 9 runs, 1800 simulated seconds")
        self.expect(0, "in all: 2.00 of 2")
        self.assertEqual(len((self.folder / "ledger").read_text().splitlines()), 1)

    def test_hours_of_runs_at_the_same_time_add_up(self):
        self.suite("sim_random", "touch began-$$; until [ $(ls began-* | wc -l) = 2 ]; do sleep 0.01; done; echo 1800 simulated seconds")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda _: self.expect(3, "passed", "--minutes=0"), range(2)))
        self.expect(3, "in all: 1.00 of 2", "--status")

    def test_a_failing_seed_stays_open_until_it_is_mended(self):
        self.suite("sim_random", "echo FASTPATH_SEED=4711 shows it again, 3600 simulated seconds; exit 1")
        self.expect(1, "in all: 0.00 of 2", "--minutes=0")
        self.suite("sim_random", "echo 7200 simulated seconds")
        self.expect(1, "FASTPATH_SEED=4711")
        self.assertEqual([log.name for log in self.folder.glob("*.log")], ["round-0.log"])
        self.expect(2, "open failure", "--mended", "1", "that one passed")
        self.expect(0, "mended: a lost vote", "--mended", "0", "a lost vote")

    def test_only_fault_tests_that_ran_count(self):
        self.suite("fault_kill", "echo '[       OK ] A.B (1800000 ms)'; echo '[  SKIPPED ] A.C (900000 ms)'")
        self.suite("fault_transactions", "echo '[  PASSED  ] 0 tests.'")
        for code in (3, 1):
            self.expect(code, "0.500 of 1", "--simulated-hours=0", "--fault-hours=1", "--minutes=0")

    def test_skipped_tests_are_told(self):
        self.suite("fault_kill", "echo '[       OK ] A.B (3600000 ms)'; echo 'skipped A.C: no root'")
        for more in ("--minutes=0", "--status"):
            self.expect(0, "skipped fault_kill A.C: no root", "--simulated-hours=0", "--fault-hours=1", more)

    def test_a_suite_that_is_not_built_is_named(self):
        self.expect(2, "sim_random")


if __name__ == "__main__":
    unittest.main()
