"""The runner chooses, isolates and reports suites. Each test makes up a build, and runs the real ctest."""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

HERE = pathlib.Path(__file__).resolve().parent
THREE_TESTS = """import node, unittest
class A(unittest.TestCase):
    def note(self): print(self._testMethodName, file=open("ran", "a"))
    test_one = test_two = test_three = note
unittest.main(warnings="ignore")"""
MAY_KILL_CTEST = "if rm deadly; then kill -9 $(cut -d' ' -f4 /proc/$PPID/stat); fi"  # A suite's parent is the script `timed`.


class Runner(unittest.TestCase):
    def setUp(self):
        self.build = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(suffix=" a+b")))
        (self.build / "bin").mkdir()
        self.short("")

    def short(self, text):
        (self.build / "short.txt").write_text(text)

    def add(self, name, *command, labels=""):
        with open(self.build / "CTestTestfile.cmake", "a") as file:
            print(f"add_test({name}", *(f"[=[{word}]=]" for word in command), ")", file=file)
            print(f'set_tests_properties({name} PROPERTIES SKIP_RETURN_CODE 77 LABELS "{labels}")', file=file)

    def shell(self, name, script="", *arguments, labels=""):
        self.add(name, "sh", "-ec", f"echo {name} >>ran; {script}", *arguments, labels=labels)

    def runs(self, *options, code=0, step="run"):
        """Returns the names of the suites and tests that ran. The output is in self.said."""
        (self.build / "ran").write_text("")
        done = subprocess.run([HERE / "main.py", step, self.build, "--short-list", self.build / "short.txt", *options],
                              env={"PATH": os.environ["PATH"], "PYTHONPATH": HERE.parent / "support"},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        self.said = done.stdout
        self.assertEqual(done.returncode, code, self.said)
        return sorted((self.build / "ran").read_text().split())

    def test_the_short_run_and_the_rest_have_each_test_once(self):
        self.shell("a")
        self.shell("b")
        self.add("py", sys.executable, "-Bc", THREE_TESTS)
        self.short("apples\n  a\n  py A.test_one\npears\n  py A.test_th*\n")
        self.assertEqual(self.runs("--tests=short"), ["a", "test_one", "test_three"])
        self.assertIn("  passed  apples\n  passed  pears\n\n./tests/run --all adds 1 suites", self.said)
        self.assertEqual(self.runs("--tests=rest"), ["b", "test_two"])
        self.assertEqual(self.runs(), ["a", "b", "test_one", "test_three", "test_two"])

    def test_a_renamed_test_or_suite_does_not_drop_out_of_the_short_run(self):
        self.add("py", sys.executable, "-Bc", THREE_TESTS)
        for line in ("py A.test_one A.test_gone", "gone", "py\ngone"):
            self.short(f"apples\n  {line}\n")
            self.runs("--tests=short", code=1)
            self.assertRegex(self.said, r"short\.txt names .*gone")

    def test_a_failure_names_its_feature_and_is_repeated_until_it_passes(self):
        self.shell("good")
        self.shell("bad", "echo $FASTPATH_PARTS >>ran; echo FASTPATH_SEED=12 FASTPATH_PARTS=x,y; test -e mended")
        self.short("apples\n  good\npears\n  good\n  bad\n")
        self.runs("--tests=short", code=1)
        self.assertIn("  passed  apples\n  FAILED  pears (bad)\n", self.said)
        self.assertIn("  FASTPATH_SEED=12 FASTPATH_PARTS=x,y FASTPATH_ALL_PAIRS=0 tests/run --short '^bad$'\n", self.said)
        self.runs("-R", "good")
        self.assertEqual(self.runs("--failed", code=1), ["bad", "x,y"])
        (self.build / "mended").touch()
        self.assertEqual(self.runs("--failed"), ["bad", "x,y"])
        self.assertEqual(self.runs("--failed"), [])

    def test_a_skip_fails_the_short_run_and_an_unexpected_one_fails_a_strict_run(self):
        self.shell("rights", "echo skipped: mounting needs root; exit 77")
        self.shell("program", "echo skipped a part: there is no moto")
        self.short("apples\n  rights\n")
        self.runs()
        self.runs("--strict", code=1)
        self.assertIn("FAILED: program\n", self.said)
        self.assertEqual(self.runs("--failed", code=1), ["program"])
        self.runs("--tests=short", code=1)
        self.assertIn("  FAILED  apples", self.said)

    def test_the_parts_have_each_suite_once(self):
        for name in "abcde":
            self.shell(name)
        self.assertEqual([self.runs(f"--part={number}/3") for number in (1, 2, 3)], [["a", "d"], ["b", "e"], ["c"]])

    def turns(self, text):
        (self.build / "turns.txt").write_text(text)
        return "--turn-list", self.build / "turns.txt"

    def test_four_commits_in_a_row_run_each_listed_suite_once_and_the_others_every_time(self):
        for name in "abcdez":
            self.shell(name)
        listed = self.turns("# z stays\ne\nd\n\nc\nb\na\n")
        self.assertEqual(["".join(self.runs(*listed, f"--turn={commits}")) for commits in (7, 8, 9, 10)], ["bz", "aez", "dz", "cz"])
        self.assertIn("turn 3 of 4. Left for other turns, and for --all: a, b, d, e.\n", self.said)
        self.runs(*listed, "--turn=0", step="needs")
        self.assertEqual(self.said, "a e z\n\n\n")
        self.assertEqual("".join(self.runs(*listed)), "abcdez")

    def test_only_existing_slow_suites_take_turns(self):
        self.shell("a")
        self.shell("unit", labels="quick")
        self.shell("release_data")
        for name in ("gone", "unit", "release_data", "a"):
            self.assertEqual(self.runs(*self.turns(f"a\n{name}\n"), "--turn=0", code=1), [])
            self.assertIn(f"turns.txt names {name}", self.said)

    def test_the_turn_changes_with_the_commit_also_in_a_shallow_clone(self):
        script = """source "$0"
            root=full; git init -q full
            for count in 1 2; do
              git -C full -c user.name=a -c user.email=a@example.com commit -q --allow-empty -m "$count"
              git clone -q --depth 1 "file://$PWD/full" "shallow$count"
              echo "$(commit_number) $(root=shallow$count commit_number)"
            done
            root=bin commit_number || echo none"""
        said = subprocess.check_output(["bash", "-euc", script, HERE / "needs.sh"], cwd=self.build, env={"PATH": os.environ["PATH"]})
        first, first_shallow, second, second_shallow, without_git = said.decode().split()
        self.assertEqual((first, second, without_git), ("1", "2", "none"))
        self.assertNotEqual(int(first_shallow), int(second_shallow))

    def test_a_large_run_names_its_longest_suites_and_their_cpu_time(self):
        for number in range(20):
            self.shell(f"idle{number}")
        self.shell("waits", "sleep 2")
        self.shell("computes", '"$0" -c "while __import__(\'time\').process_time() < 1: pass"; exit 1', sys.executable)
        self.runs("--jobs=2", code=1)
        self.assertRegex(self.said, r"suite\n(.* computes\n)? +[1-9]\d* +0  waits\n")
        self.assertEqual(len(re.findall(r"^ +\d+ +\d+  \w+$", self.said, re.M)), 20)
        table = (self.build / "results/times.txt").read_text().splitlines()
        self.assertEqual((len(table), table[1].split()[1:]), (23, ["1", "computes"]))

    def test_a_suite_fails_if_its_program_is_missing_or_killed(self):
        self.add("missing", self.build / "none")
        self.shell("killed", "kill -9 $$")
        self.runs(code=1)
        self.assertIn("FAILED: killed, missing\n", self.said)

    def test_a_killed_run_resumes_and_takes_no_result_from_the_run_before(self):
        self.shell("a")
        self.shell("b", MAY_KILL_CTEST)
        self.shell("c")
        self.runs()
        (self.build / "deadly").touch()
        self.assertEqual(self.runs(code=1), ["a", "b"])
        (self.build / "runs/left").mkdir()
        self.assertEqual(self.runs("--resume"), ["b", "c"])
        self.assertEqual(list((self.build / "runs").iterdir()), [])

    def test_neither_a_failed_build_nor_an_interruption_leaves_a_false_pass(self):
        self.shell("a", "if rm skip; then echo skipped:; fi")
        self.shell("b", MAY_KILL_CTEST)
        self.runs()
        self.runs(step="needs")
        (self.build / "skip").touch()
        (self.build / "deadly").touch()
        self.assertEqual(self.runs("--resume", code=1), ["a", "b"])
        self.assertEqual(self.runs("--resume"), ["a", "b"])

    def test_only_a_failed_test_keeps_its_data(self):
        keeping = 'self.enterContext(node.folder()); assert "one" not in self.id(); print('
        self.add("py", sys.executable, "-Bc", THREE_TESTS.replace("print(", keeping))
        self.runs(code=1)
        [kept] = self.build.glob("nodes_*")
        self.assertIn(f"kept for inspection: {kept}", self.said)

    def test_the_report_of_a_sanitizer_fails_its_suite(self):
        self.shell("a", "echo leak >reports/a/report.1")
        self.shell("b")
        self.runs("--sanitized", code=1)
        self.assertIn("FAILED: a\n", self.said)

    def test_a_suite_has_more_time_under_a_sanitizer(self):
        self.shell("a", "cat runs/*/CTestTestfile.cmake >seen")
        with open(self.build / "CTestTestfile.cmake", "a") as file:
            print("set_tests_properties(a PROPERTIES TIMEOUT 100)", file=file)
        self.runs("--sanitized")
        self.assertIn("TIMEOUT [==[500", (self.build / "seen").read_text())

    def test_a_suite_has_a_copy_of_the_programs_that_it_needs(self):
        for name in ("fastpathd", "fastpath", "libclock.so", "other"):
            (self.build / "bin" / name).write_text("old\n")
        self.shell("a", 'echo new >bin/fastpathd; cat "$0/fastpathd" >>ran; ls "$0" >>ran', self.build / "bin",
                   labels="program:libclock.so;packages:browser")
        self.shell("b", "", self.build / "bin/other")
        self.assertEqual(self.runs(), ["a", "b", "fastpath", "fastpathd", "libclock.so", "old"])
        self.runs("-R", "a", step="needs")
        self.assertEqual(self.said, "a\nbrowser sdk\nclock fastpath fastpathd\n")

    def test_a_name_that_matches_nothing_is_an_error(self):
        self.shell("a")
        for name in ("b", "("):
            self.assertEqual(self.runs("-R", name, code=1), [])
            self.assertNotIn("Traceback", self.said)


if __name__ == "__main__":
    unittest.main()
