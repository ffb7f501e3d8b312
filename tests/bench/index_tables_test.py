"""The arithmetic of bench/indexes, on made-up results."""

import pathlib
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "bench"))
from reports import index_tables  # noqa: E402
from reports import page  # noqa: E402


def runs(*rates, refused=0, p50_ms=1):
    return [{"reads": {"count": 0}, "writes": {"per_second": rate, "p50_ms": p50_ms, "p99_ms": 2},
             "refused": refused, "unknown": 0, "unsent": 0} for rate in rates]


WRITES = {"plain": runs(1, 1000, 9000), "untouched": runs(900), "rewritten": runs(600), "moved": runs(500),
          "async": runs(550), "three-moved": runs(300), "lone-plain": runs(1, p50_ms=2),
          "lone-moved": runs(1, p50_ms=4), "lone-async": runs(1, p50_ms=2.2)}


class IndexTablesTest(unittest.TestCase):
    def test_writes_are_compared_with_the_median_without_an_index(self):
        rows = list(index_tables.writes({"3x16": WRITES}))[1:]
        self.assertEqual([row.split(") | ")[1] for row in rows],
                         ["1.00 | 2.00 | 1.00 |", "0.90 |  |  |", "0.60 |  |  |", "0.50 | 4.00 | 2.00 |",
                          "0.55 | 2.20 | 1.10 |", "0.30 |  |  |"])

    def test_the_page_shows_the_ratios_of_each_cluster_and_kind_of_write(self):
        shapes = {"3x16": {"index-64": runs(900), "table-64": runs(1000)},
                  "3x1000": {"index-64": runs(1600), "table-64": runs(2000)}}
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "indexes.txt").write_text("\n".join([*index_tables.writes({"3x2": WRITES}), *index_tables.scale(shapes)]))
        (folder / "indexes-16.txt").write_text("\n".join(index_tables.writes({"3x16": WRITES | {"async": runs(400)}})))
        self.assertEqual(list(page.index_queries(folder))[1:],
                         ["| 16 | 900 | 1,000 | 0.90 |", "| 1,000 | 1,600 | 2,000 | 0.80 |"])
        self.assertEqual(list(page.index_writes(folder))[-2], "| the index key changes, async | 550 | 0.55 | 2.20 | 400 | 0.40 | 2.20 |")

    def test_a_fill_reports_its_speed_and_the_failed_writes(self):
        results = {"before": runs(2000), "during": runs(2000, 1000, refused=1), "fill": [{"items": 10**7, "ms": 2_000_000}]}
        *_, during, speed = index_tables.fill({"3x16": results})
        self.assertEqual(during, "| during the fill | 2 | 1,500 (1.00 / 2.00) | 2.00 | 2 | 0 |")
        self.assertIn("2,000.0 s: 5,000 items a second", speed)


if __name__ == "__main__":
    unittest.main()
