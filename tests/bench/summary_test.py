"""Tests the output of bench/compare and bench/size: medians, ratios, shares of the floor."""

import os
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../bench"))
from reports import size_table  # noqa: E402
from reports import summary  # noqa: E402


def line(system, operation, in_flight, rate, p50=1.0, round_number=1):
    figures = dict(per_second=rate, p50_ms=p50, p99_ms=2 * p50)
    return dict(round=round_number, system=system, operation=operation, in_flight=in_flight,
                result={operation: figures})


class SummaryTest(unittest.TestCase):
    def test_median_is_of_each_figure_over_the_rounds(self):
        middle = summary.medians([line("redis", "writes", 64, rate, p50, number) for number, (rate, p50)
                                  in enumerate([(900, 5.0), (100, 1.0), (500, 9.0)])])
        self.assertEqual(middle[("writes", 64, "redis")],
                         dict(per_second=500, p50_ms=5.0, p99_ms=10.0))

    def test_a_ratio_is_of_fastpath_to_the_peer(self):
        found = list(summary.ratios(summary.medians(
            [line("fastpath", "writes", 1, 1, 0.81), line("postgres", "writes", 1, 1, 1.0)])))
        self.assertEqual(list(summary.ratio_table(found))[2:],
                         ["| durable writes, p50 | 1 | postgres | 0.81 |"])

    def test_share_of_the_floor(self):
        shares = list(summary.floor_shares(summary.medians(
            [line("fastpath", "writes", 64, 250), line("floor", "writes", 64, 1000),
             line("redis", "writes", 64, 1000)])))
        self.assertEqual(shares, [dict(operation="writes", in_flight=64, floor="floor", share=0.25)])

    def test_tables_name_every_figure(self):
        middle = summary.medians([line("fastpath", "reads", 1, 12345, 0.5), line("fastpath", "writes", 512, 7)])
        rows = list(summary.figure_table(middle))
        self.assertEqual(rows[2:], ["| durable writes | 512 | fastpath | 7 | 1.000 | 2.000 |",
                                    "| strong reads | 1 | fastpath | 12,345 | 0.500 | 1.000 |"])


class SizeTest(unittest.TestCase):
    def test_sizes_are_compared_within_their_own_rounds(self):
        def of(at, items, operation, rate):
            return dict(at=at, items=items, operation=operation, resident_mib=items, stored_mib=2 * items,
                        result={operation: dict(per_second=rate, p50_ms=1, p99_ms=2)})

        results = [of(20, 10, "writes", 100), of(20, 20, "writes", 95), of(30, 10, "writes", 50),
                   of(30, 30, "writes", 45), of(20, 10, "reads", 1000), of(20, 20, "reads", 900),
                   of(30, 10, "reads", 1000), of(30, 30, "reads", 490)]
        self.assertEqual(list(size_table.table(results))[2:],
                         ["| 10 | 75 (1.00 / 2.00) |  | 1,000 (1.00 / 2.00) |  | 10 MiB | 20 MiB |",
                          "| 20 | 95 (1.00 / 2.00) | 0.95 | 900 (1.00 / 2.00) | 0.90 | 20 MiB | 40 MiB |",
                          "| 30 | 45 (1.00 / 2.00) | 0.90 | 490 (1.00 / 2.00) | 0.49 | 30 MiB | 60 MiB |"])


if __name__ == "__main__":
    unittest.main()
