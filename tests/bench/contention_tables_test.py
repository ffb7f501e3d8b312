"""The arithmetic of bench/contention, on made-up results."""

import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "bench"))
from reports import contention_tables  # noqa: E402


def tally(rate: int, conflicts: int = 0, timed_out: int = 0, max_ms: int = 9) -> dict[str, int]:
    return {"per_second": rate, "succeeded": rate, "conflicts": conflicts, "timed_out": timed_out,
            "p50_ms": 1, "p99_ms": 4, "max_ms": max_ms}


def line(case: str, way: str, **tallies: dict[str, int]) -> dict[str, object]:
    return {"case": case, "callers": 16, "way": way, "result": tallies}


class ContentionTablesTest(unittest.TestCase):
    def test_rates_are_medians_but_no_failure_is_hidden(self) -> None:
        rounds = [tally(100), tally(200), tally(690, conflicts=9, timed_out=1, max_ms=2000)]
        text = contention_tables.tables([
            *(line("sale-1", "cpp", calls=each) for each in rounds),
            line("put", "cpp", calls=tally(2000)), line("sale-1", "postgres", calls=tally(400))])
        self.assertEqual(text.splitlines()[2:4], [
            "| sale-1 | 16 | cpp | 200 | 0.9 % | 0.1 % | 1.00 | 4.00 | 2,000.0 | 0.500 | 0.100 |",
            "| sale-1 | 16 | postgres | 400 | none | none | 1.00 | 4.00 | 9.0 | 1.000 |  |"])

    def test_a_starved_side_caller_has_only_its_slowest_call(self) -> None:
        text = contention_tables.tables([
            line("side", "sdk", calls=tally(300), updates=tally(50), gets=tally(0, conflicts=5, max_ms=10000))])
        self.assertEqual(text.splitlines()[-1], "| transact-get | sdk | 0 | 100 % | none |  |  | 10,000.0 |")


if __name__ == "__main__":
    unittest.main()
