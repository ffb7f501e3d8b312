"""Each kind of skip reaches the list, through the real frameworks and ctest: skips_test.py SAMPLE_PROGRAM"""

import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

HERE = pathlib.Path(__file__).resolve().parent


def google(test):
    return sys.argv[1], f"--gtest_filter=Sample.{test}"


def python(imports, body):
    return sys.executable, "-Bc", f"import {imports}\nclass A(unittest.TestCase):\n  {body}\nunittest.main()"


def javascript(skip):
    return "node", "-e", f"require('node:test')('a page', {{skip: {skip}}}, () => {{}})"


def shell(text):
    return "sh", "-c", text


def run(**suites):
    """Returns the exit code, and the output from ctest's summary to the list of failures."""
    with tempfile.TemporaryDirectory() as build:
        pathlib.Path(build, "CTestTestfile.cmake").write_text("".join(
            f"add_test({name} {' '.join(f'[=[{word}]=]' for word in command)})\n"
            f"set_tests_properties({name} PROPERTIES SKIP_RETURN_CODE 77)\n" for name, command in suites.items()))
        done = subprocess.run([HERE / "main.py", "run", build], env={"PATH": os.environ["PATH"], "PYTHONPATH": HERE.parent / "support"},
                              capture_output=True, errors="replace", check=False)
    return done.returncode, done.stdout[done.stdout.index("% tests passed"):].partition("\nFAILED: ")[0]


class Skips(unittest.TestCase):
    def test_each_kind_is_listed_with_its_reason(self):
        code, said = run(
            cc=google("Told"), js=javascript("'no browser'"),
            py=python("node, unittest", "def test_a(self): self.skipTest('no server')"),
            fixture=python("node, unittest", "def test_a(self): pass\n  def setUpClass(): raise unittest.SkipTest('no server')"),
            whole=shell("echo skipped: no root; exit 77"), part=shell("seq 99999; echo Skipped the mounts: no root; seq 99999"),
            varied=python("effort, node, unittest", "@effort.only_long\n  def test_a(self): pass"))
        self.assertEqual(said[said.index("Variations"):].splitlines(), [
            "Variations that run only with --long: varied (1).", "", "Skipped:",
            "  no browser", "    js a page",
            "  no disk", "    cc Sample.Told",
            "  no root", "    part the mounts", "    whole",
            "  no server", "    fixture setUpClass(A)", "    py A.test_a"])
        self.assertEqual(code, 0)

    def test_a_skip_without_a_reason_fails_the_run(self):
        suites = dict(cc=google("Untold"), disabled=google("*Off"), js=javascript("true"),
                      py=python("unittest", "def test_a(self): self.skipTest('never printed')"), whole=shell("exit 77"),
                      without_cc=google("Absent"), without_py=python("unittest", "pass"))
        code, said = run(**suites)
        self.assertEqual([line.split()[0] for line in said.partition("NO REASON")[2].splitlines()[1:]], list(suites))
        self.assertEqual(code, 1)

    def test_a_failed_run_stays_failed_and_has_its_list(self):
        code, said = run(bad=shell(r"printf '\377\033<\n'; echo skipped: no root; exit 1"))
        self.assertTrue(code != 0 and said.endswith("  no root\n    bad\n"), said)

    def test_other_talk_of_skipping_is_no_skip(self):
        code, said = run(good=shell("echo west was skipped: it is away; echo '# skipped 0'"))
        self.assertEqual((code, said.splitlines()[-1]), (0, "No test was skipped."))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
