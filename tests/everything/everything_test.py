"""All features at once, with real processes and under faults. tests/DESIGN.md "Everything at once" has the laws.

FASTPATH_BIN names the folder of the programs. If FASTPATH_LAST_RELEASE names another, the run begins with those, and
upgrades them. FASTPATH_SEED repeats a run's writes and faults, but not their timing.
"""

import contextlib
import math
import os
import pathlib
import random
import re
import subprocess
import time
import unittest

import faults
from effort import LONG, ONLY_LONG
from node import folder
from pair import BIN, PATIENCE_S, eventually
from s3_server import s3_server
from workloads import Bank, Drafts, Likes, Orders, Pages, Posts
from world import World

SEED = int(os.environ.get("FASTPATH_SEED") or random.randrange(10**9))
RELEASE = os.environ.get("FASTPATH_LAST_RELEASE")
ARCHIVED = ("bank", "posts", "orders", "notes")
CLOCKS_DIFFER_S = 0.5  # Log time may be so far from the wall clock.


def until_empty(what, problems):
    eventually(lambda: f"{what}: {problems()}", lambda: not problems(), timeout_s=2 * PATIENCE_S, interval_s=0.5)


class Everything(unittest.TestCase):
    with_s3 = True

    def setUp(self):
        self.s3 = s3_server() if self.with_s3 else None
        self.outside = [fault for fault in faults.OUTSIDE if self.s3 or fault is not faults.failing_s3]
        self.began, self.dice, self.marks = time.monotonic(), random.Random(SEED), []
        self.say(f"FASTPATH_SEED={SEED} FASTPATH_LAST_RELEASE={RELEASE or ''}")
        if not RELEASE and self.s3:
            print("skipped:", "no programs of the last release to upgrade" if LONG else ONLY_LONG)

    def say(self, text):
        print(f"{time.monotonic() - self.began:5.1f} s  {text}", flush=True)

    def test_acknowledged_data_is_right_and_status_tells_the_truth(self):
        with folder() as data, contextlib.ExitStack() as stack:
            self.world = World(stack, pathlib.Path(RELEASE or BIN), data, self.s3)
            self.start_load()
            self.run_without_faults()
            if RELEASE:
                self.upgrade()
            self.world.copy_to_sql(*ARCHIVED)
            self.run_faults()
            self.judge_end()
            self.judge_restores()
            until_empty("status is clean", self.world.warnings)

    def start_load(self):
        world = self.world
        self.workloads = [kind(world, region, SEED) for kind in (Bank, Posts, Likes) for region in world.regions]
        self.workloads += [kind(world, world.east, SEED) for kind in (Orders, Pages, Drafts)]
        for workload in self.workloads:
            workload.set_up()
        if "allow-overwrite" in subprocess.check_output([world.pair.programs / "fastpath-pair", "--help"], text=True):
            self.assertIn("1 such item", world.pair.run("run").stderr)
            world.pair.do("allow-overwrite", "orders")
        world.pair.start()
        eventually("the pair has made its tables", lambda: world.pair.run("status").stdout.count(" live ") == 3, interval_s=0.3)
        for table in ARCHIVED:
            world.east.fastpath("table", "update", table, "--recovery=1d")
        self.groups = {region: len(world.status(region)["groups"]) for region in world.regions}
        for workload in self.workloads:
            workload.start()

    def run_without_faults(self):
        self.say("no faults")

        def archived():
            self.assertEqual(self.world.warnings(), [])
            return self.world.backup(self.world.east, "windows").stdout.count("current") == len(ARCHIVED)
        self.await_writes()
        eventually("all archives have begun", archived, interval_s=2)
        self.mark(self.await_copies())

    def await_writes(self, *held_up):
        goals = {each: each.acknowledged() + 5 for each in self.workloads if not any(holds(each) for holds in held_up)}
        for workload in goals:
            workload.hurry(5)
        for workload, goal in goals.items():
            eventually(f"{workload.name} is served", lambda workload=workload, goal=goal: workload.acknowledged() >= goal)

    def await_copies(self):
        """Waits until the writes that are acknowledged now are everywhere, and returns their number for each workload."""
        arrived = {each: each.acknowledged() for each in self.workloads}
        until_empty("all copies are right", lambda: [
            f"{place}: {wrong}" for each, first in arrived.items()
            for place, items in {**each.copies(), **self.world.sql_copies(each)}.items()
            for wrong in each.wrong(items, first, each.begun())])
        return arrived

    def mark(self, arrived):
        """Chooses a second to restore later. It is just ahead, so it often lies in the next fault."""
        self.marks.append((math.ceil(time.time() + CLOCKS_DIFFER_S), arrived))

    def begin_split(self, region):
        eventually("the earlier split has ended", lambda: not self.world.status(region)["splits"]["pending"], interval_s=0.3)
        group = self.dice.choice(sorted(each["group"] for each in self.world.status(region)["groups"] if each["group"]))
        for workload in self.workloads:
            workload.hurry(10)  # The split and the fault after it have to meet writes.
        region.fastpath("--timeout", str(PATIENCE_S), "cluster", "split", "--no-wait", str(group))
        self.groups[region] += 1

    def suffer(self, *chosen):
        """Each argument is a fault and its arguments. They all last until the other workloads have made progress."""
        self.say(" and ".join(" ".join([fault.__name__, *(str(getattr(each, "name", each)) for each in more)]) for fault, *more in chosen))
        with contextlib.ExitStack() as stack:
            self.await_writes(*[stack.enter_context(fault(self.world, *more)) for fault, *more in chosen])
        self.assertIsNone(self.world.pair.process.poll())

    def shuffled(self, values):
        return self.dice.sample(list(values), len(values))

    def upgrade(self):
        """One region follows the other. One gets a split and faults while it has one new node, the other while it has two."""
        regions = self.shuffled(list(self.world.regions))
        mixed = dict(zip(regions, self.shuffled((1, 2))))
        newest = int(re.search(r"command version (\d+)", subprocess.check_output([BIN / "fastpathd", "--version"], text=True))[1])
        steps = [(faults.upgraded_node, region, place) for region in regions for place in self.shuffled(range(3))]
        for region in regions:
            region.programs = BIN  # The runbook begins with the new command line.
        for step in steps:
            self.suffer(step)
            for region in regions:
                if region in step and sum(node.program.parent == BIN for node in region.nodes) == mixed[region]:
                    self.mark(self.await_copies())
                    self.begin_split(region)
                    self.suffer((faults.killed_node, region, self.dice.randrange(3)), (self.dice.choice(self.outside),))
        eventually("all nodes use today's command version", lambda: min(self.command_versions()) == newest)
        self.suffer((faults.upgraded_pair,))  # Its drafts need that version.

    def command_versions(self):
        return [int(re.search(r"^fastpath_command_version\S* (\d+)", region.ask("/metrics", place=place)[1], re.M)[1])
                for region in self.world.regions for place in range(3)]

    def run_faults(self):
        """Each kill of nodes meets a split, and a fault outside the clusters."""
        kills = [(faults.killed_node, region, self.dice.randrange(3)) for region in self.world.regions]
        kills += [(faults.killed_region, region) for region in self.world.regions]
        for outside, kill in zip(self.shuffled(self.outside), self.shuffled(kills)):
            self.begin_split(kill[1])
            self.mark(self.marks[-1][1])
            self.suffer(kill, (outside,))
        if self.s3:  # The short tests have no time for these.
            one, other = self.shuffled(list(self.world.regions))
            self.suffer((faults.blocked_logs, one), (faults.crashed_node, other, self.dice.randrange(3)))

    def judge_end(self):
        self.say("the faults have ended")
        self.await_writes()
        for workload in self.workloads:
            workload.stop()
        self.mark(self.await_copies())
        self.say(", ".join(f"{each.name} {each.acknowledged()}" for each in self.workloads))
        for each in self.workloads:
            for items in each.copies().values():
                self.assertLessEqual(set(items), {key for other in self.workloads if other.table == each.table for key in other.keys})
        self.world.regions.converged("posts")
        for region, groups in self.groups.items():
            eventually("all splits have ended", lambda region=region, groups=groups: len(self.world.status(region)["groups"]) == groups)
            region.fastpath("--timeout", str(PATIENCE_S), "cluster", "digest")

    def judge_restores(self):
        """The last mark shows that the archives have caught up."""
        first, *others, last = self.marks
        for number, (second, arrived) in enumerate([first, *(others if RELEASE else [self.dice.choice(others)]), last]):
            region = self.dice.choice(list(self.world.regions))
            self.say(f"restoring @{second} in {region.name}")
            eventually("the second is past", lambda second=second: time.time() > second)
            done = self.world.backup(region, "restore", f"--at=@{second}", *(f"--table={table}={table}_{number}" for table in ARCHIVED))
            self.assertEqual(done.returncode, 0, done.stderr)
            self.judge_past({table: self.world.sdks[region].items(f"{table}_{number}") for table in ARCHIVED}, second, arrived)

    def judge_past(self, tables, second, arrived):
        self.assertEqual(sum(item["balance"] for item in tables["bank"].values()), 0, "a transaction is torn")
        for each in self.workloads:
            in_east = each.region is self.world.east
            if each.table in tables and (in_east or each.table == "posts"):
                first = each.acknowledged(second - CLOCKS_DIFFER_S) if in_east and each.local else arrived[each]
                self.assertEqual(each.wrong(tables[each.table], first, each.begun(second + CLOCKS_DIFFER_S)), [])


class WithoutS3(Everything):
    """The archives are in a folder, so Debian's packages suffice."""
    with_s3 = False


if __name__ == "__main__":
    unittest.main(warnings="ignore")
