"""Tests how bench/instructions reads callgrind's files and judges their counts, on made-up ones."""

import contextlib
import io
import pathlib
import subprocess
import sys
import tempfile
import unittest

BENCH = pathlib.Path(__file__).resolve().parents[2] / "bench"
sys.path.insert(0, str(BENCH))
from instruction_parts import instruction_runs  # noqa: E402
from instruction_parts.instruction_budget import Profile, read_profile  # noqa: E402

CALLGRIND = """events: Ir sysCount sysTime
summary: 1000 4 9

ob=(1) /bin/fastpathd
fn=(1) Serve(int)
0 100
cob=(2) /lib/libc.so.6
cfn=(2) send
calls=2 0
0 700 4 9
+3 60
fn=(3) Serve(int)'2
* 140

ob=(2)
fn=(2)
12 300 4 9
fn=(4) 0x0000000000031430
-2 400

totals: 1000 4 9
"""


def judge(instructions, budget):
    with contextlib.redirect_stdout(io.StringIO()) as printed:
        code = instruction_runs.report({"read": Profile(pathlib.Path(), {"Serve": instructions}, 1)}, budget, 0)
    return code, printed.getvalue()


class InstructionBudgetTest(unittest.TestCase):
    def test_a_function_counts_without_its_callees(self):
        with tempfile.NamedTemporaryFile("w") as file:
            print(CALLGRIND, file=file, flush=True)
            profile = read_profile(pathlib.Path(file.name), requests=2)
        self.assertEqual(profile.functions, {"Serve(int)": 150, "send": 150, "functions without a symbol in libc.so.6": 200})
        self.assertEqual((profile.instructions, profile.system_calls), (500, 2))

    def test_five_percent_more_fail_and_name_the_functions(self):
        code, printed = judge(1050, {"read": 1000})
        self.assertEqual(code, 1)
        self.assertIn("+5.0 % OVER", printed)
        self.assertIn("Serve", printed)

    def test_noise_and_gains_pass(self):
        self.assertEqual([judge(instructions, {"read": 1000})[0] for instructions in (1020, 500)], [0, 0])

    def test_a_request_that_the_budget_lacks_fails(self):
        self.assertEqual(judge(1000, {"write": 1000})[0], 1)

    def test_a_toolchain_without_a_budget_passes_and_says_so(self):
        code, printed = judge(1000, {})
        self.assertEqual(code, 0)
        self.assertIn("this toolchain has no budget", printed)  # CMakeLists.txt looks for these words.

    def test_a_missing_program_is_not_over_budget(self):
        with tempfile.TemporaryDirectory() as empty:
            done = subprocess.run([BENCH / "instructions", "--bin", empty], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 2)
        self.assertIn("has no fastpathd", done.stderr)


if __name__ == "__main__":
    unittest.main()
