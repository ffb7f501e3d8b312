"""`fastpathd recover` and `fastpathd debug` on a member of a global table, and the health of the region that survives."""

import json
import os
import pathlib
import subprocess
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
from node import eventually, folder  # noqa: E402
from regions import Regions  # noqa: E402

BIN = pathlib.Path(os.environ["FASTPATH_BIN"])


def fastpathd(*arguments):
    return subprocess.run([BIN / "fastpathd", *arguments], capture_output=True, text=True, check=True)


def tables_of_groups(data):
    groups = [json.loads(line) for line in fastpathd("debug", "state", "--json", "--data", data).stdout.splitlines()]
    return [table for group in groups if group["group"] != 0 for table in group["tables"]]


class RecoverRegionTest(unittest.TestCase):
    def test_a_recovered_member_is_regional_and_refused_until_it_joins_anew(self):
        with folder() as data, Regions(BIN, data) as regions:
            east, west = regions
            regions.create("orders", "--partition-key", "id:S")
            for key in "abcd":
                west.fastpath("item", "put", "orders", json.dumps({"id": key}))
            west.fastpath("item", "delete", "orders", "--key", '{"id": "d"}')
            items = regions.converged("orders")
            self.assertEqual(len(items), 3)
            eventually("east is healthy", lambda: east.ask("/healthz/region")[0] == 200, interval_s=0.1)
            for port in ("http", "gateway"):
                self.assertEqual(east.ask("/healthz/region", port), (200, "ok\n"))

            west.nodes[0].end()
            store, old = west.data / "node1", west.data / "old"
            store.rename(old)
            self.assertEqual([[link["region"] for link in table["links"]] for table in tables_of_groups(old)], [[1], [1]])
            self.assertIn("table orders is no longer global", fastpathd("recover", "--from", old, "--data", store).stderr)
            self.assertEqual(["links" in table for table in tables_of_groups(store)], [False, False])

            regions.cut()
            west.start()
            self.assertIn("fastpath region dismiss orders", west.run("region", "status").stderr)
            regions.heal()
            self.assertEqual(west.items("orders"), items)
            west.fastpath("item", "put", "orders", '{"id": "only here"}')
            eventually("east warns", lambda: "region west refuses this region" in east.fastpath("cluster", "status"), interval_s=0.2)
            self.assertEqual(east.items("orders"), items)
            eventually("west yields", lambda: "removed or replaced" in west.ask("/healthz/region")[1], interval_s=0.1)
            self.assertEqual([region.ask("/healthz/region")[0] for region in regions], [200, 503])
            self.assertIn("\nfastpath_region_rank 5\n", west.ask("/metrics")[1])
            self.assertEqual(west.run("cluster", "status", "--strict").returncode, 1)
            east.kill()
            east.start()
            eventually("the survivor is healthy again", lambda: east.ask("/healthz/region")[0] == 200, interval_s=0.1)

            east.fastpath("region", "remove", "orders", "west", "--force")
            west.fastpath("table", "delete", "orders")
            self.assertEqual(west.run("region", "dismiss", "other").returncode, 1)
            west.fastpath("region", "dismiss", "orders")
            west.fastpath("region", "status")
            east.fastpath("region", "add", "orders", "west")
            self.assertEqual(west.items("orders"), items)
            eventually("east compares", lambda: "orders was last found equal" in east.run("region", "status").stdout, interval_s=0.2)
            self.assertRegex(east.ask("/metrics")[1], r'\nfastpath_region_equal_timestamp_seconds{table="orders"} [1-9]')


if __name__ == "__main__":
    unittest.main()
