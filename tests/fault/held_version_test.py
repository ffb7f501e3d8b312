"""An upgrade can be tried and undone while HOLD_VERSION exists (cluster/manual/operate/UPGRADING.md)."""

import contextlib
import itertools
import json
import os
import pathlib
import re
import shutil
import subprocess
import threading
import time
import unittest

import effort
from buggy import BIN, SMALL_LOG, TABLE, WithNodes
from node import eventually

RELEASE, RELEASED_VERSION = os.environ.get("FASTPATH_LAST_RELEASE"), 29
NEWEST = int(re.search(r"command version (\d+)", subprocess.check_output([BIN / "fastpathd", "--version"], text=True))[1])
HELD = min(RELEASED_VERSION, NEWEST - 1)  # Only an older version can be held.


class HeldVersion(WithNodes):
    def setUp(self):
        super().setUp()
        self.programs = self.here / "bin"
        self.programs.mkdir()
        (self.programs / "fastpath").symlink_to(BIN / "fastpath")

    def install(self, folder):
        (self.programs / "fastpathd").unlink(missing_ok=True)
        (self.programs / "fastpathd").symlink_to(pathlib.Path(folder) / "fastpathd")

    def versions(self):
        return {replica["command_version"] for node in self.nodes for replica in node.status()["replicas"]}

    def restart_into(self, folder):
        self.install(folder)
        self.nodes[0].fastpath("--timeout", "60", "cluster", "rolling-restart", "--pause", "1.3")
        for node in self.nodes:
            self.assertTrue(os.path.samefile(f"/proc/{node.process.pid}/exe", self.programs / "fastpathd"))

    def expect_no_way_back(self, folder):
        eventually("the version rises", lambda: min(self.versions()) > HELD)
        self.install(folder)
        self.assertRegex(self.nodes[0].run("cluster", "rolling-restart").stderr, "(?s)is too old.*no node was restarted")
        self.install(BIN)

    def test_the_file_holds_the_version_until_it_is_removed(self):
        self.install(BIN)
        node = self.add("--groups=1", programs=self.programs, settings=f"command_version = {HELD}\n")
        hold = node.data / "HOLD_VERSION"
        node.config.write_text(SMALL_LOG)
        node.end()
        for wrong in ("", "0", "0.2.0"):
            hold.write_text(wrong)
            self.assertEqual(subprocess.run([node.program, "check", *node.flags()], capture_output=True, check=False).returncode, 2)
        node.relaunch()
        self.assertEqual(node.exit_code(), 2)
        hold.write_text(f"{HELD}\n")
        node.start()
        node.fill(1)
        node.expect_warnings()
        self.assertIn(f"HOLD_VERSION is {HELD} on node 1", node.fastpath("cluster", "status"))
        other = self.add()
        self.add()
        node.wait_for_cluster(3)
        for joined in self.nodes[1:]:
            (joined.data / "HOLD_VERSION").unlink()
            joined.end()
            joined.start()
        node.expect_warnings("nodes 2, 3 did not start with the same HOLD_VERSION")
        eventually("the moves say why they wait", lambda: "but node 2 has command version" in node.run("cluster", "status").stdout)
        self.assertEqual(self.versions(), {HELD})

        hold.unlink()
        node.end()
        node.start()
        node.wait_for_cluster(3)
        (self.here / "fastpathd").write_text(f"#!/bin/sh\necho 'fastpathd 0.2.0 (command version {HELD})'\n")
        (self.here / "fastpathd").chmod(0o755)
        self.expect_no_way_back(self.here)

        hold.write_text(f"{HELD}\n")
        node.end()
        node.start()
        other.expect_warnings("node 1 cannot hold a command version that the cluster has passed")

    def test_a_node_with_a_lost_volume_inherits_the_hold(self):
        for number in (1, 2, 3):
            (self.here / f"private_node{number}").mkdir()
            (self.here / f"private_node{number}/HOLD_VERSION").write_text(f"{HELD}\n")
        first, lost = self.start_three(groups=1), self.nodes[2]
        lost.kill()
        shutil.rmtree(lost.data)
        lost.start()
        first.fastpath("--timeout", "60", "cluster", "remove", "3")
        first.expect_warnings()
        self.assertEqual((lost.data / "HOLD_VERSION").read_text(), f"{HELD}\n")
        self.assertEqual([replica["command_version"] for replica in lost.status()["replicas"]], [HELD] * 2)

    def test_a_drained_node_that_is_off_blocks_no_split_after_a_restart(self):
        first, drained = (self.add("--groups=1", settings="replication_factor = 1\n") for _ in range(2))
        first.fastpath("--timeout", "60", "cluster", "drain", "2")
        drained.end()
        first.end()
        first.start()
        first.fastpath("--timeout", "60", "cluster", "split", "1")

    @contextlib.contextmanager
    def writing(self):
        """Gives the names of the acknowledged items."""
        acknowledged, ended = set(), threading.Event()

        def write():
            for name in itertools.takewhile(lambda _: not ended.wait(0.02), itertools.count()):
                if self.nodes[name % len(self.nodes)].put(name)[0] == 200:
                    acknowledged.add(str(name))
        writer = threading.Thread(target=write)
        writer.start()
        try:
            yield acknowledged
        finally:
            ended.set()
            writer.join()

    @effort.only_long
    def test_back_to_an_older_release_under_load_and_with_an_archive(self):
        if not RELEASE:
            self.skipTest("FASTPATH_LAST_RELEASE is not set")
        archive = self.here / "archive"
        archive.mkdir()
        options = dict(programs=self.programs, settings=f'[backup]\nfolder = "{archive}"\narchive_interval_ms = 1000\n')
        holds = [self.here / f"private_node{number}/HOLD_VERSION" for number in range(1, 5)]
        for hold in holds:
            hold.parent.mkdir(exist_ok=True)
            hold.write_text(f"{HELD}\n")
        self.install(RELEASE)
        first = self.start_three(groups=2, **options)
        first.fill(0, "--recovery", "1d", "--stream", "both", "--ttl", "until", "--global-index", "by_note=note:S")

        def expect_archived(names, copy):
            second = int(time.time()) + 1
            eventually("that second has passed", lambda: time.time() > second + 1)
            subprocess.run([f"{RELEASE}/fastpath", "--endpoints", first.endpoint, "--timeout", "60", "backup", "restore", archive,
                            "--at", f"@{second}", "--table", f"{TABLE}={copy}"], check=True)
            for table in (TABLE, copy):
                self.assertLessEqual(names, {json.loads(line)["id"]["S"] for line in first.items(table)})
        with self.writing() as acknowledged:
            self.restart_into(BIN)
            self.add(**options)  # It gets its replicas as snapshots from the new program.
            first.fastpath("--timeout", "60", "cluster", "split", "1", "--force")
            first.fastpath("--timeout", "60", "cluster", "balance")
            self.assertEqual(self.versions(), {HELD})
            expect_archived(set(acknowledged), "held")
            self.assertIn("on nodes 1, 2, 3, 4", first.fastpath("cluster", "status"))
            self.install(RELEASE)
            first.kill()  # The released program also replays the new one's log.
            first.start()
            first.wait_for_cluster(4)
            self.restart_into(RELEASE)
        expect_archived(acknowledged, "back")
        print(f"{len(acknowledged)} acknowledged writes are in the table and the archive")
        first.fastpath("--timeout", "60", "cluster", "digest")
        first.expect_warnings()
        for hold in holds:
            hold.unlink()
        self.restart_into(BIN)
        eventually("the version rises", lambda: self.versions() == {NEWEST})
        if NEWEST > RELEASED_VERSION:
            self.expect_no_way_back(RELEASE)


if __name__ == "__main__":
    unittest.main()
