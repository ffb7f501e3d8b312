"""Recorded clusters below command version 28 rise through their logs, and what cannot rise says why (node/DESIGN.md "Upgrades").

usage: versions_test.py PROGRAMS SHIFTED_CLOCK [TEST...]
"""

import json
import os
import pathlib
import subprocess
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import effort  # noqa: E402
import three_nodes  # noqa: E402
from crashed import versions_of  # noqa: E402
from node import TIMEOUT_S, eventually, folder  # noqa: E402
from recorded import HERE, clock_at, unpack  # noqa: E402

PROGRAMS, SHIFTED_CLOCK = pathlib.Path(sys.argv[1]), sys.argv[2]
HELD_AT_19, HELD_AT_28 = HERE / "2027-01-04", HERE / "2027-01-08"
LOWEST = 28


def files_in(data):
    return {path: (path.stat().st_mode, path.stat().st_mtime_ns, path.is_file() and path.read_bytes()) for path in (data, *data.rglob("*"))}


class OldVersions(unittest.TestCase):
    def setUp(self):
        self.here = self.enterContext(folder())

    def member(self, data, clock=None):
        node = three_nodes.Member(PROGRAMS, data, dict(clock or {}))
        self.addCleanup(node.kill)
        return node

    def recorded(self, release=HELD_AT_19):
        """The three nodes of the scene held_cluster, which do not run yet, and their answers."""
        expected = json.loads((release / "held_cluster.json").read_text(encoding="utf-8"))
        below = self.here / str(len(list(self.here.iterdir())))
        below.mkdir()
        unpack(release / "held_cluster.tar.xz", below)
        clock = clock_at(expected["ended_s"], SHIFTED_CLOCK)
        nodes = [self.member(below / f"held_cluster/node{number}", clock) for number in (1, 2, 3)]
        for node in nodes:
            node.configure(nodes, "--log-level=info")
        return nodes, expected

    def expect_refused(self, node):
        before = files_in(node.data)
        checked = subprocess.run([node.program, "check", "--data", node.data, *node.arguments], capture_output=True, text=True, check=False)
        self.assertEqual(checked.returncode, 2, checked.stderr)
        node.start(wait=False)
        self.assertEqual(node.process.wait(TIMEOUT_S), 2)
        for told in (checked.stderr, node.log()):
            self.assertRegex(told, "HOLD_VERSION holds command version 19.* at least 28.* final")
        self.assertTrue(files_in(node.data) == before, "the folder has changed")

    def test_an_old_hold_is_refused_and_no_byte_changes(self):
        for node in self.recorded()[0]:
            self.expect_refused(node)

    def test_no_cluster_is_founded_below_the_lowest_version(self):
        node = self.member(self.here / "new")
        node.data.mkdir()
        node.configure([])
        told = subprocess.run([node.program, "check", "--data", node.data, "--command-version=27"], capture_output=True, text=True,
                              check=False)
        self.assertRegex(told.stderr, "command_version: must be from 28")
        (node.data / "HOLD_VERSION").write_text("19\n", encoding="utf-8")
        self.expect_refused(node)

    def test_a_hold_at_the_lowest_version_stops_the_rise_there(self):
        nodes, expected = self.recorded()
        for node in nodes:
            (node.data / "HOLD_VERSION").write_text(f"{LOWEST}\n", encoding="utf-8")
        three_nodes.start_together(nodes)
        three_nodes.check_all_agree(nodes, expected)
        self.assertEqual([versions_of(node) for node in nodes], [{LOWEST}] * 3)
        nodes[0].end()
        (nodes[0].data / "HOLD_VERSION").write_text("19\n", encoding="utf-8")  # The store has passed it.
        nodes[0].start()
        self.assertEqual(versions_of(nodes[0]), {LOWEST})

    def test_a_cluster_that_release_0_6_has_held_stays_at_its_version(self):
        nodes, expected = self.recorded(HELD_AT_28)
        three_nodes.start_together(nodes)
        three_nodes.check_all_agree(nodes, expected)
        self.assertEqual([versions_of(node) for node in nodes], [{28}] * 3)

    def test_a_majority_rises_without_a_late_node_and_through_a_kill(self):
        for late in effort.amount((3,), (1, 2, 3)):
            nodes, expected = self.recorded()
            for node in nodes:
                (node.data / "HOLD_VERSION").unlink()
            early = [node for number, node in enumerate(nodes, 1) if number != late]
            for node in early:
                node.start(wait=False)
            eventually("a group rises", lambda: any("group_upgrade" in node.log() for node in early), interval_s=0.001)
            for node in early:
                node.kill()
            three_nodes.start_together(early)
            three_nodes.check_answers(early[0], expected)
            self.assertEqual([versions_of(node) for node in early], [{LOWEST}] * 2)
            nodes[late - 1].start()
            eventually("all rise further", lambda: all(min(versions_of(node)) > LOWEST for node in nodes))
            three_nodes.check_all_agree(nodes, expected)

    def test_a_cluster_that_is_recovered_from_an_old_store_rises(self):
        [old, *_], expected = self.recorded()
        node = self.member(self.here / "recovered", old.variables)
        subprocess.run([node.program, "recover", "--from", old.data, "--data", node.data], env={**os.environ, **old.variables},
                       check=True)
        node.configure([])
        node.start()
        self.assertGreaterEqual(min(versions_of(node)), LOWEST)
        self.assertEqual([[table, item] for table in ("later", "sales") for item in node.items(table)], expected["items"])


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
