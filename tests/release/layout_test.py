#!/usr/bin/env python3
"""A cluster of the old index layout migrates by itself, and refuses to start with a hold.

usage: layout_test.py BIN SHIFTED_CLOCK [TEST...]

`Recorded` starts folders whose migration has not begun. `Interrupted` starts those of migrations.tar.xz, in which release 0.5 ran its
command `cluster enable-splits`. No later program can write them.
"""

import json
import pathlib
import sys
import unittest

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import effort  # noqa: E402
import old_layout_cluster  # noqa: E402
from node import TIMEOUT_S, eventually, folder  # noqa: E402
from old_layout_cluster import await_migration  # noqa: E402
from recorded import HERE, clock_at, unpack  # noqa: E402
from three_nodes import Member, start_together  # noqa: E402
from unsigned import call, try_call  # noqa: E402

TODAY, SHIFTED_CLOCK = pathlib.Path(sys.argv.pop(1)), sys.argv.pop(1)
RECORDED = HERE / "2027-01-04"
LOGS_STEPS = "--log-level=info"


def files_in(data):
    return {path: (path.stat().st_mtime_ns, path.stat().st_mode, path.is_file() and path.read_bytes()) for path in (data, *data.rglob("*"))}


def kill_once_logged(nodes, text):
    """Kills all nodes soon after one has logged the text."""
    eventually(f"a node logs {text}", lambda: any(text in node.log() for node in nodes), interval_s=0.001)
    for node in nodes:
        node.process.kill()
    for node in nodes:
        node.process.wait()


class LayoutTest(unittest.TestCase):
    def setUp(self):
        self.below, self.clock = self.enterContext(folder()), {}

    def member(self, name, seeds=()):
        node = Member(TODAY, self.below / name, dict(self.clock))
        self.addCleanup(node.kill)
        node.configure(list(seeds), LOGS_STEPS)
        return node

    def assert_refuses_hold(self, node, version):
        (node.data / "HOLD_VERSION").write_text(f"{version}\n", encoding="utf-8")
        before = files_in(node.data)
        node.start(wait=False)
        self.assertEqual(node.process.wait(TIMEOUT_S), 2)
        self.assertRegex(node.log().splitlines()[-1], "release 0.5.*fastpath cluster enable-splits")
        self.assertTrue(files_in(node.data) == before, "the folder has changed")
        (node.data / "HOLD_VERSION").unlink()

    def rows_of_whole_index(self, node, table, index):
        node.fastpath("--timeout", str(TIMEOUT_S), "table", "wait", table)
        self.assertTrue(node.tables()[table]["indexes"][0]["partitioned"])
        node.fastpath("--timeout", str(TIMEOUT_S), "cluster", "verify-index", table)
        rows = sorted(node.fastpath("item", "scan", table, "--index", index).splitlines())
        self.assertEqual(rows, sorted(node.fastpath("item", "scan", table).splitlines()))
        return rows


class Recorded(LayoutTest):
    def test_a_hold_is_refused_and_changes_nothing(self):
        for archive, nodes in (("2026-12-22/killed", "node1"), ("2026-12-26/stopped", "node1"), ("2026-12-26/killed", "node1"),
                               ("2027-01-04/old_layout_cluster", "*/node?")):
            unpack(HERE / f"{archive}.tar.xz", self.below / archive)
            folders = sorted((self.below / archive).glob(nodes))
            self.assertTrue(folders)
            for data in folders:
                for version in (12, 28):
                    with self.subTest(data=data, version=version):
                        self.assert_refuses_hold(self.member(data), version)

    def three_nodes(self):
        """None runs yet. The migration begins only when all three do."""
        self.expected = json.loads((RECORDED / "old_layout_cluster.json").read_text(encoding="utf-8"))
        self.clock = clock_at(self.expected["ended_s"], SHIFTED_CLOCK)
        unpack(RECORDED / "old_layout_cluster.tar.xz", self.below)
        nodes = [self.member(f"old_layout_cluster/node{number}") for number in (1, 2, 3)]
        for node in nodes:
            node.configure(nodes, LOGS_STEPS)
        return nodes

    def test_all_nodes_are_killed_at_each_step(self):
        nodes = self.three_nodes()
        for step in ("enable", "begin", "switch_to", "finish"):
            for node in nodes:
                node.start(wait=False)
            kill_once_logged(nodes, f'index_migration step="{step}')
        start_together(nodes)
        old_layout_cluster.check_migrated(nodes, self.expected)

    @effort.only_long
    def test_all_nodes_are_killed_during_the_fill(self):
        first, second, third = nodes = self.three_nodes()
        start_together([first, second])
        items = 40_000
        (self.below / "items.jsonl").write_text("".join(f'{{"id":"{n}","stage":"s{n % 9}"}}\n' for n in range(items)), encoding="utf-8")
        first.fastpath("import", "later", self.below / "items.jsonl")
        third.start(wait=False)
        eventually("the fill has begun", lambda: first.tables()["later"]["indexes"][0].get("filled_percent", 100))
        for node in nodes:
            node.kill()
        start_together(nodes)
        await_migration(first)
        self.assertEqual(len(self.rows_of_whole_index(first, "later", "by_stage")), items + 1)

    def test_a_node_with_a_hold_does_not_join(self):
        running = self.three_nodes()[:2]
        start_together(running)
        node = self.member("new", seeds=running)
        node.data.mkdir()
        (node.data / "HOLD_VERSION").write_text("28\n", encoding="utf-8")
        node.start(wait=False)
        self.assertNotEqual(node.process.wait(TIMEOUT_S), 0)
        self.assertIn("enable-splits", node.log())


class Interrupted(LayoutTest):
    """Each folder has 90 items in the table `orders`, and its index `by_kind`."""

    def setUp(self):
        super().setUp()
        unpack(RECORDED / "migrations.tar.xz", self.below)
        self.expected = json.loads((RECORDED / "migrations.json").read_text(encoding="utf-8"))
        self.clock = clock_at(self.expected["ended_s"], SHIFTED_CLOCK)

    def assert_migrates(self, node):
        node.start()
        await_migration(node)
        self.assertEqual(len(self.rows_of_whole_index(node, "orders", "by_kind")), 90)

    def test_the_release_was_killed_at_each_step_of_its_command(self):
        for step in ("begin", "switch_to", "finish"):
            with self.subTest(step=step):
                node = self.member(f"migrations/{step}")
                self.assert_migrates(node)
                node.kill()

    def test_a_switch_that_waited_for_a_scan_refuses_the_rest_of_that_scan(self):
        node = self.member("migrations/waiting")
        self.assert_refuses_hold(node, 28)
        self.assert_migrates(node)
        scan = {"TableName": "orders", "IndexName": "by_kind", "Limit": 7}
        select = {"Statement": 'SELECT * FROM "orders"."by_kind"', "Limit": 7}
        for operation, parameters, returned, passed, refusal in (
                ("Scan", scan, "LastEvaluatedKey", "ExclusiveStartKey", "Start the scan again"),
                ("ExecuteStatement", select, "NextToken", "NextToken", "Invalid NextToken")):
            self.assertIn(refusal, str(try_call(node.ports["gateway"], operation, **parameters, **{passed: self.expected[returned]})))
            pages = [call(node.ports["gateway"], operation, **parameters)]
            while returned in pages[-1]:
                pages.append(call(node.ports["gateway"], operation, **parameters, **{passed: pages[-1][returned]}))
            self.assertEqual(sorted(int(item["id"]["N"]) for page in pages for item in page["Items"]), list(range(90)))

    def test_a_hold_is_kept_after_the_released_command_also_after_a_kill(self):
        node = self.member("migrations/done")
        (node.data / "HOLD_VERSION").write_text("28\n", encoding="utf-8")
        self.assert_migrates(node)
        self.assertEqual({replica["command_version"] for replica in node.replicas()}, {28})

    def test_a_recovery_from_copies_of_different_steps(self):
        """Each group had one replica, on one of two nodes. So copies from different times put some groups behind."""
        steps = (("off", "filled"), ("on", "filled"), ("off", "off"), ("filled", "off"), ("filled", "on"))
        for meta, other in effort.amount(steps[:2], steps):
            with self.subTest(meta=meta, other=other):
                node = self.member(f"{meta}_{other}")
                copies = (self.below / f"migrations/{name}" for name in (f"meta_{meta}", f"other_{other}"))
                node.launch("recover", "--data", node.data, "--from", *copies, **self.clock)
                self.assertEqual(node.process.wait(), 0, node.log())
                self.assert_migrates(node)
                node.kill()


if __name__ == "__main__":
    unittest.main()
