"""A region on older or cloned disks, with real processes, keys and the runbook. FASTPATH_BIN names the folder of the programs."""

import json
import shutil
import unittest

import operating_test
from operating_test import BIN, blocks_of, eventually, put
from regions import Region


def like(region, count):
    region.fastpath("item", "update", "posts", "--key", '"liked"', "--add", f"likes={count}")


def await_diverged(region):
    eventually("the copy has diverged", lambda: "DIVERGED" in region.run("region", "status").stdout, interval_s=0.1)


class OlderDisksTest(unittest.TestCase):
    start, follow = operating_test.RegionsTest.start, operating_test.RegionsTest.follow

    def test_the_runbook_makes_the_region_whole_and_saves_its_writes(self):
        regions = east, west = self.start(secure=True, groups=1)
        like(east, 10)
        put(east, "posts", id="kept")
        east.fastpath("table", "tag", "posts", "team=feed")
        regions.converged("posts")
        east.kill()
        shutil.copytree(east.data / "node1", self.data / "snapshot")
        east.start()
        like(east, 1000)
        sound = regions.converged("posts")
        east.kill()
        shutil.rmtree(east.data / "node1")
        shutil.move(self.data / "snapshot", east.data / "node1")
        regions.cut()
        key = east.data / "west.key"
        valid = key.read_text()
        key.write_text(east.key)  # West refuses it, so only west's own calls can tell east.
        east.start()
        like(east, 1)
        east.fastpath("item", "delete", "posts", "--key", '"kept"')
        regions.heal()
        await_diverged(east)
        key.write_text(valid)
        for region in regions:
            await_diverged(region)
            self.assertIn("region rejoin posts east", region.run("region", "status").stderr)
            eventually("status warns", lambda region=region: "diverged" in region.run("--json", "cluster", "status").stdout)

        self.assertEqual(west.run("region", "rejoin", "posts", "east", "--out", east.config_file).returncode, 1)
        self.assertEqual(east.items("posts"), [{"id": "liked", "likes": 11}])
        (block,) = blocks_of("RUNBOOK.md", "A region has diverged")
        for _ in range(2):
            self.follow(block, west, TABLE="posts", REGION="east")
        self.assertEqual(east.items("posts"), sound)
        self.assertEqual(json.loads(east.fastpath("table", "describe", "posts"))["tags"], {"team": "feed"})
        (saved,) = self.data.glob("saved/*")
        self.assertEqual(json.loads((saved / "written.json").read_text()), {"id": {"S": "liked"}, "likes": {"N": "11"}})
        self.assertEqual(json.loads((saved / "deleted.json").read_text()), {"id": {"S": "kept"}})
        eventually("east takes traffic", lambda: east.ask("/healthz/region")[0] == 200)

    def test_a_clone_diverges_alone(self):
        regions = east, west = self.start(groups=1)
        east.kill()
        shutil.copytree(east.data, self.data / "clone")
        clone = Region(BIN, self.data / "clone", nodes=1, groups=1, secure=False)
        self.addCleanup(clone.kill)
        clone.start()  # If it reached the original, it would withdraw as a duplicate.
        east.start()
        like(east, 1)
        await_diverged(clone)
        like(west, 1)
        like(east, 1)
        self.assertEqual(regions.converged("posts"), [{"id": "liked", "likes": 3}])


if __name__ == "__main__":
    unittest.main()
