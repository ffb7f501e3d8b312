"""The arithmetic of bench/indexes, on made-up results."""

import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "bench"))
import index_tables  # noqa: E402


def runs(*rates, refused=0):
    return [{"reads": {"count": 0}, "writes": {"per_second": rate, "p50_ms": 1, "p99_ms": 2},
             "refused": refused, "unknown": 0, "unsent": 0} for rate in rates]


class IndexTablesTest(unittest.TestCase):
    def test_writes_are_compared_with_the_median_without_an_index(self):
        results = {"0-indexes": runs(1, 1000, 9000), "1-kept": runs(600), "1-changed": runs(500),
                   "3-kept": runs(500), "3-changed": runs(300)}
        rows = list(index_tables.writes({"3x16": results}))[2:]
        self.assertEqual([row.split(") | ")[1] for row in rows],
                         ["0.60 |", "0.50 |", "0.50 |", "0.30 |"])

    def test_the_break_even_falls_with_more_groups(self):
        status = {"nodes": [{"id": 1}, {"id": 2}, {"id": 3}],
                  "groups": [{"group": group, "leader_node": 2, "replicas": [{"node": 1}, {"node": 2}]}
                             for group in range(5)]}
        shapes = {shape: {"index-64": runs(rate), "index-1": runs(1), "table-64": runs(1000), "status": [status],
                          "indexed-write": runs(1000), "two-groups": runs(250)}
                  for shape, rate in (("3x4", 1100), ("3x16", 500), ("3x64", 100))}
        rows = list(index_tables.scale(shapes))
        self.assertIn("| 4 4 0 | 0 4 0 |", rows[1])
        self.assertEqual([row.split()[-2] for row in rows[1:4]], ["none", "3.00", "0.33"])
        self.assertEqual(rows[-1], "| 3 | 16 | 16 | 64 | none |")

    def test_a_fill_reports_its_speed_and_the_failed_writes(self):
        results = {"before": runs(2000), "during": runs(2000, 1000, refused=1), "fill": [{"items": 10**7, "ms": 2_000_000}]}
        *_, during, speed = index_tables.fill({"3x16": results})
        self.assertEqual(during, "| during the fill | 2 | 1,500 (1.00 / 2.00) | 2.00 | 2 | 0 |")
        self.assertIn("2,000.0 s: 5,000 items a second", speed)


if __name__ == "__main__":
    unittest.main()
