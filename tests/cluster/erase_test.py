"""`fastpath cluster erase` on three nodes. The tests search the nodes' decoded files for a marker."""

import concurrent.futures
import contextlib
import datetime
import json
import os
import pathlib
import re
import secrets
import threading
import unittest

import effort
from node import Node, eventually, folder
from node_files import files_with
from regions import Regions

BIN = pathlib.Path(os.environ["FASTPATH_BIN"])
RELEASE = os.environ.get("FASTPATH_LAST_RELEASE")
UNREACHABLE = 4


class Case(unittest.TestCase):
    def setUp(self):
        self.data, self.nodes, self.marker = self.enterContext(folder()), [], "ERASED-" + secrets.token_hex(8)
        (self.data / "node.toml").write_text(f"[log]\nsegment_bytes = {1 << 20}\n")

    def start(self, *programs):
        for each in programs:
            role = f"--seed={self.nodes[0].address('peer')}" if self.nodes else "--groups=3"
            node = Node(each, self.data / f"node{len(self.nodes)}", "--config", self.data / "node.toml", "--memory-share=1/8", role)
            self.addCleanup(node.kill)
            self.nodes.append(node)
        self.nodes[0].wait_for_cluster(len(programs))
        self.fastpath("table", "create", "people", "--partition-key", "id:N")

    def fastpath(self, *arguments):
        return self.nodes[0].fastpath("--timeout", "60", *arguments)

    def put(self, table="people", **item):
        self.fastpath("item", "put", table, json.dumps(item))

    def holders(self, text=None):
        """For each node, the folders in which a file has the text."""
        return [{name.split("/")[0] for name in files_with(node.data, text or self.marker)} for node in self.nodes]

    def erase(self):
        return json.loads(self.fastpath("--json", "cluster", "erase"))


class Files(Case):
    @contextlib.contextmanager
    def callers(self):
        """Each call must succeed and count once."""
        stopped, count = threading.Event(), 0

        def call():
            nonlocal count
            for _ in effort.turns(stopped.is_set, 0.05):
                self.fastpath("item", "update", "people", "--key", "0", "--update", "ADD n :one", "--values", '{":one":1}')
                count += 1
        with concurrent.futures.ThreadPoolExecutor() as pool:
            calls = pool.submit(call)
            try:
                eventually("a call has ended", lambda: count or calls.done())
                yield
            finally:
                stopped.set()
            calls.result()
        self.assertEqual(json.loads(self.fastpath("item", "get", "people", "--key", "0"))["n"], count)

    def fill_segments(self):
        lines = "".join(json.dumps({"id": 100 + i, "text": self.marker * 500}) + "\n" for i in range(500))
        done = self.nodes[0].run("--timeout", "60", "import", "gone", "-", text=lines)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_deleted_and_overwritten_values_leave_all_files_while_callers_go_on(self):
        self.start(BIN, BIN, BIN)
        self.fastpath("table", "add-index", "people", "by_mail", "--partition-key", "mail:S")
        self.fastpath("table", "create", "gone", "--partition-key", "id:N")
        self.put(id=1, mail=self.marker + "@example.com", text=self.marker * 20)
        self.put(id=2, text=self.marker * 20)
        self.put(id=3, text="KEPT-T|" + "KEPT-TEXT" * 200)  # Only a search that decodes can find it in a compressed file.
        self.erase()  # The live items are now in compressed files of the last level.
        self.assertEqual(self.holders(), [{"engine"}] * 3)
        self.fill_segments()
        self.fastpath("item", "delete", "people", "--key", "1")
        self.put(id=2, text="nobody")
        self.fastpath("table", "delete", "gone", "--yes")
        self.assertEqual(self.holders(), [{"engine", "log"}] * 3)
        with self.callers():
            report = self.erase()
        self.assertEqual((report["erased"], report["missed"]), ([1, 2, 3], []))
        self.assertEqual(self.holders(), [set()] * 3)
        self.assertEqual(set(re.findall(r"erase deleted values on node (.*)", self.fastpath("key", "audit"))), {"1", "2", "3"})
        self.assertEqual(self.holders("KEPT-TEXT"), [{"engine"}] * 3)
        items = self.nodes[0].items("people")
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            node.start(wait=False)
        self.nodes[0].wait_for_cluster(3)
        self.assertEqual(self.nodes[0].items("people"), items)
        self.assertEqual(len(items), 3)
        self.fastpath("cluster", "digest")

    def test_it_waits_for_the_recorded_answer_of_a_delete_that_returned_the_item(self):
        self.start(BIN, BIN, BIN)
        self.put(id=1, text=self.marker)
        self.assertIn(self.marker, self.nodes[0].fastpath("item", "delete", "people", "--key", "1", "--return", "old"))
        hasty = self.nodes[0].run("cluster", "erase", "--wait", "1")
        self.assertEqual((hasty.returncode, hasty.stdout), (UNREACHABLE, ""))
        self.assertIn("recorded answer", hasty.stderr)
        self.erase()
        self.assertEqual(self.holders(), [set()] * 3)

    def test_a_node_that_is_down_is_named_and_erased_later(self):
        self.start(BIN, BIN, BIN)
        self.put(id=1, text=self.marker)
        eventually("all logs have it", lambda: all(self.holders()))
        self.nodes[2].end()
        self.fastpath("item", "delete", "people", "--key", "1")
        done = self.nodes[0].run("cluster", "erase")
        self.assertEqual(done.returncode, UNREACHABLE, done.stderr)
        self.assertRegex(done.stdout, "^erased on nodes 1, 2\nNOT erased on node 3: ")
        self.assertEqual(self.holders(), [set(), set(), {"engine", "log"}])
        self.nodes[2].start()
        self.assertEqual(self.erase()["erased"], [1, 2, 3])
        self.assertEqual(self.holders(), [set()] * 3)


class Report(Case):
    def test_it_names_the_stream_and_the_archive_with_their_times(self):
        with open(self.data / "node.toml", "a", encoding="utf-8") as config:
            config.write(f'[backup]\nfolder = "{self.data}/backups"\n')
        (self.data / "backups").mkdir()
        self.start(BIN)
        self.assertEqual([remain["kind"] for remain in self.erase()["remains"]], ["backups", "keys"])
        self.fastpath("table", "update", "people", "--stream", "both", "--stream-keep", "16h")
        self.fastpath("table", "update", "people", "--recovery", "7d")
        self.put(id=1, text=self.marker)
        self.fastpath("item", "delete", "people", "--key", "1")
        before = datetime.datetime.now(datetime.timezone.utc)
        remains = {remain["kind"]: remain for remain in self.erase()["remains"] if remain.get("table") == "people"}
        after = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(minutes=1)
        self.assertEqual(list(remains), ["stream", "journal", "archive"])
        for kind, hours in (("stream", 17), ("journal", 25.5), ("archive", 14 * 24)):
            began = datetime.datetime.fromisoformat(remains[kind]["until"]) - datetime.timedelta(hours=hours)
            self.assertTrue(before <= began <= after, remains[kind])
        self.assertEqual(self.holders(), [{"engine"}])

    def test_it_counts_the_pending_rows_of_write_behind(self):
        self.start(BIN)
        self.fastpath("table", "update", "people", "--write-behind", "text")
        self.assertNotIn("pending rows", self.fastpath("cluster", "erase"))
        for key in range(5):
            self.put(id=key, text=self.marker)
        self.assertIn("remains: pending rows of write-behind in people (5) have values", self.fastpath("cluster", "erase"))

    def test_it_names_each_other_region(self):
        regions = self.enterContext(Regions(BIN, self.data))
        regions.create("people", "--partition-key", "id:N")
        east, west = regions
        for here, there in ((east, west), (west, east)):
            named = re.findall(r"remains: region (\w+) has the values of people until", here.fastpath("cluster", "erase"))
            self.assertEqual(named, [there.name])


class Refusals(Case):
    def test_it_needs_the_right_admin_and_is_audited(self):
        self.start(BIN)
        for level, exit_code in (("operate", 1), ("admin", 0)):
            self.fastpath("key", "create", level, "--cluster", level, "--out", self.data / f"{level}.key")
            self.assertNotIn("scrub_began", self.nodes[0].log())
            done = self.nodes[0].run("--key-file", self.data / f"{level}.key", "cluster", "erase")
            self.assertEqual(done.returncode, exit_code, done.stderr)
            self.assertEqual("ACCESS_DENIED" in done.stderr, level == "operate")
        entries = [json.loads(line) for line in self.fastpath("--json", "key", "audit").splitlines()]
        self.assertEqual([(entry["key"], entry["action"]) for entry in entries if "erase" in entry["action"]],
                         [("admin", "erase deleted values on node 1")])

    @effort.only_long
    @unittest.skipUnless(RELEASE, "FASTPATH_LAST_RELEASE is not set")
    def test_it_erases_beside_nodes_of_the_last_release(self):
        self.start(RELEASE, RELEASE, RELEASE)
        self.put(id=1, name=self.marker)
        eventually("all nodes have it", lambda: all(self.holders()))
        self.nodes[0].end()
        self.nodes[0].program, self.nodes[0].programs = BIN / "fastpathd", BIN
        self.nodes[0].start()
        self.fastpath("item", "delete", "people", "--key", "1")
        self.erase()
        self.assertEqual(self.holders(), [set()] * 3)


if __name__ == "__main__":
    unittest.main()
