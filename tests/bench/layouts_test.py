"""The table of bench/layouts, and in a long run its cases at a tiny size. FASTPATH_BIN names the built programs."""

import os
import pathlib
import subprocess
import sys
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "bench")]
import effort  # noqa: E402
from layout_parts.main import table  # noqa: E402
from node import ROOT, folder  # noqa: E402


class LayoutsTest(unittest.TestCase):
    def test_a_ratio_compares_the_runs_of_one_round(self) -> None:
        _, fill = table(2, 16, {"fill": ([1000, 3000, 2000], [2000, 4000, 1000])})
        self.assertEqual(fill, "| fill | 2,000 | 2,000 | 0.75 | 0.50; 0.75; 2.00 |")

    @effort.only_long
    def test_the_cases_run(self) -> None:
        cases = "import backup rebuild restore fill catch-up memory link".split()  # The purge needs an idle machine.
        with folder() as data:
            text = subprocess.check_output([ROOT / "bench/layouts", *cases, "--bin", os.environ["FASTPATH_BIN"], "--data", data / "layouts",
                                            "--items", "500", "--seconds", "2", "--against", "3"], text=True)
        self.assertEqual(len(text.partition("|---|\n")[2].splitlines()), 10, text)


if __name__ == "__main__":
    unittest.main()
