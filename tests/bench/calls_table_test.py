"""Tests the table of bench/calls, on made-up results."""

import pathlib
import sys
import unittest
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "bench"))
from reports import calls_table  # noqa: E402


def line(build: str, rate: int, nodes_us: int, gateway_us: int) -> dict[str, Any]:
    load = {"writes": {"count": 0, "per_second": 0}, "reads": {"count": 1000, "per_second": rate}}
    return {"call": "GetItem", "build": build,
            "run": {"before_ns": [7, 5], "after_ns": [7 + nodes_us * 10**6, 5 + gateway_us * 10**6], "load": load}}


class CallsTableTest(unittest.TestCase):
    def test_a_gain_is_the_median_of_the_rounds_and_above_one_if_this_build_is_better(self) -> None:
        lines = [line("this", 3000, 40, 20), line("other", 1000, 60, 40), line("other", 2000, 60, 40),
                 line("this", 2000, 30, 10), line("this", 9000, 50, 20), line("other", 3000, 50, 50)]
        self.assertEqual(list(calls_table.table(lines))[1],
                         "| GetItem | 2,000; 3,000 | 3.00 | 60.0; 40.0 | 1.50 | 40.0; 20.0 | 2.50 |")


if __name__ == "__main__":
    unittest.main()
