#!/usr/bin/env python3
"""A running pair of the last release is upgraded by the steps of UPGRADING.md, while saves go on.

usage: running_test.py BIN

FASTPATH_LAST_RELEASE names the folder of the release's programs.
"""

import concurrent.futures
import contextlib
import os
import pathlib
import re
import sys
import threading
import unittest

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
from daemon import SLOT, harness, state_of  # noqa: E402
from effort import only_long  # noqa: E402
from node import TIMEOUT_S, ask, eventually, folder, free_ports  # noqa: E402
from recorded import json_lines  # noqa: E402
from unsigned import call, start_node  # noqa: E402

RELEASE = os.environ.get("FASTPATH_LAST_RELEASE")
RELEASED_VERSION = 29
SCHEMA = """CREATE TABLE letters (id int PRIMARY KEY, body text, views bigint);
    INSERT INTO letters SELECT n, 'old', 5000 FROM generate_series(1, 5) n"""
PAIR_FILE = """[postgres]
url = "host=127.0.0.1 port={postgres} dbname=postgres user=pair"
slot = "{slot}"
[fastpath]
endpoints = ["{endpoint}"]
[http]
listen = "127.0.0.1:{port}"
[[mapping]]
name = "letters"
from = "public.letters"
key = {{ id = "{{id}}" }}
write_behind = {{ body = "body", views = "views" }}
"""


@only_long
@unittest.skipUnless(RELEASE, "FASTPATH_LAST_RELEASE is not set")
class Upgrade(unittest.TestCase):
    programs: pathlib.Path

    def setUp(self):
        self.below = self.enterContext(folder())
        self.node = start_node(pathlib.Path(RELEASE), self.below / "node")
        self.addCleanup(self.node.kill)
        self.postgres = harness.Postgres(self.below / "postgres", free_ports(1))
        self.addCleanup(self.postgres.stop)
        self.postgres.run(SCHEMA)
        self.old, self.new = self.daemon("old", pathlib.Path(RELEASE)), self.daemon("new", self.programs)
        self.additions = 0
        self.node_stays = threading.Lock()  # The only node cannot take saves while it restarts.
        self.old.start()
        self.catch_up(self.old)

    def daemon(self, name, programs):
        daemon = harness.Daemon(self.below / f"{name}.toml", self.below / f"{name}.log", programs)
        daemon.port = free_ports(1)
        daemon.config.write_text(PAIR_FILE.format(postgres=self.postgres.port, slot=SLOT, endpoint=self.node.endpoint, port=daemon.port),
                                 encoding="utf-8")
        self.addCleanup(daemon.kill)
        return daemon

    def catch_up(self, daemon):
        eventually(lambda: f"it has all commits: {daemon.log.read_text(encoding='utf-8')}", lambda: daemon.run("wait").returncode == 0)

    def update(self, key, expression, value):
        call(self.node.ports["gateway"], "UpdateItem", TableName="letters", Key={"id": {"N": str(key)}}, UpdateExpression=expression,
             ExpressionAttributeNames={"#a": "views" if "N" in value else "body"}, ExpressionAttributeValues={":v": value})

    def save(self, key, body):
        self.update(key, "SET #a = :v", {"S": body})

    @contextlib.contextmanager
    def adding_views(self):
        """Adds 1 to the views of letter 1 again and again. No addition may fail."""
        ended = threading.Event()

        def add():
            while not ended.wait(0.02):
                with self.node_stays:
                    self.update(1, "ADD #a :v", {"N": "1"})
                self.additions += 1
        with concurrent.futures.ThreadPoolExecutor() as threads:
            adding = threads.submit(add)
            try:
                yield
            finally:
                ended.set()
                adding.result()

    def add_columns(self):
        self.postgres.run(self.new.run("row-ids").stdout)
        self.catch_up(self.old)

    def upgrade_node(self):
        def version():
            return int(re.search(r"^fastpath_command_version\S* (\d+)", self.node.ask("/metrics")[1], re.M)[1])
        with self.node_stays:
            self.node.end()
            self.node.program, self.node.programs = self.programs / "fastpathd", self.programs
            self.node.start()
            eventually("the node uses its new command version", lambda: version() > RELEASED_VERSION)
        self.catch_up(self.old)

    def assert_new_daemon_changes_nothing(self, words):
        def state():
            items = state_of(self.node)
            return (items[f"{SLOT}/definition"]["mappings"], items[f"{SLOT}/mapping/letters"]["run"], self.node.tables()["letters"],
                    self.postgres.run("SELECT tgname FROM pg_trigger ORDER BY 1"))
        before = state()
        self.new.start()
        self.assertEqual(self.new.process.wait(TIMEOUT_S), 1)
        self.assertTrue(self.new.said(words), self.new.log.read_text(encoding="utf-8"))
        self.assertEqual(state(), before)
        self.save(2, "still written")
        eventually("the old daemon goes on", lambda: self.postgres.run("SELECT body FROM letters WHERE id = 2") == "still written")

    def await_outdated(self, daemon):
        def is_outdated():
            with contextlib.suppress(OSError):
                status, text = ask(daemon.port, "/healthz")
                return status == 503 and "is outdated" in text
            return False
        eventually("it stays out", is_outdated)

    def test_a_new_daemon_refuses_old_nodes(self):
        self.add_columns()
        self.assert_new_daemon_changes_nothing("need newer nodes")

    def test_a_new_daemon_refuses_a_table_without_the_columns(self):
        self.upgrade_node()
        self.assert_new_daemon_changes_nothing("row-ids")

    def test_no_save_is_refused_or_lost_and_none_reaches_another_row(self):
        with self.adding_views():
            self.add_columns()
            self.upgrade_node()
            self.save(5, "written")
            eventually("it is written", lambda: self.postgres.run("SELECT body FROM letters WHERE id = 5") == "written")
            self.old.kill()
            self.save(2, "pending")
            self.save(3, "private")
            self.postgres.run("DELETE FROM letters WHERE id IN (3, 4); INSERT INTO letters VALUES (3, 'new', 0)")
            self.new.start()
            self.catch_up(self.new)
        self.new.do("owed", "--wait")
        self.catch_up(self.new)
        rows = self.postgres.run("SELECT id, body, views FROM letters ORDER BY id").split()
        self.assertEqual(rows, [f"1|old|{5000 + self.additions}", "2|pending|5000", "3|new|0", "5|written|5000"])
        items = json_lines(self.node.fastpath("export", "--quiet", "letters", "-"))
        self.assertCountEqual([f"{item['id']}|{item['body']}|{item['views']}" for item in items], rows)
        self.assertEqual({frozenset(item) for item in items}, {frozenset(("id", "body", "views", "fastpath_row", "fastpath_saved"))})
        ended = json_lines(self.new.run("owed", "--ended").stdout)
        self.assertEqual([(each["key"]["id"]["N"], each["values"]["body"]["S"]) for each in ended], [("3", "private")])

    def test_an_old_daemon_never_takes_over_again(self):
        self.add_columns()
        self.upgrade_node()
        self.old.end()
        self.new.start()
        self.catch_up(self.new)
        self.new.end()
        self.save(2, "pending")
        self.old.start()
        self.await_outdated(self.old)
        self.assertEqual(self.postgres.run("SELECT body FROM letters WHERE id = 2"), "old")
        self.new.start()
        eventually("the new daemon writes it", lambda: self.postgres.run("SELECT body FROM letters WHERE id = 2") == "pending")
        self.await_outdated(self.old)


if __name__ == "__main__":
    Upgrade.programs = pathlib.Path(sys.argv.pop(1))
    unittest.main(warnings="ignore")
