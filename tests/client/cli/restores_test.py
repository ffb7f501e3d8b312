"""A restore or verification that leaves out a table does the rest, and ends with 1."""

import json
import shutil
import signal
import unittest

from node import Node, eventually
from shop import BIN, Shop


class Restores(Shop):
    def begin_archives(self):
        (self.here / "node.toml").write_text("groups = 1\nbackup.archive_interval_ms = 200\n")
        node = Node(BIN, self.here / "node", "--config", self.here / "node.toml", "--backup-folder", self.here / "archive")
        self.addCleanup(node.end, signal.SIGKILL)
        for table in ("kept", "lost"):
            node.fastpath("table", "create", table, "--partition-key", "id:N")
            node.fastpath("item", "put", table, '{"id":1}')
            node.fastpath("table", "update", table, "--recovery", "1d")
        eventually("both are archived", lambda: "verified kept, lost" in self.run_line("backup verify archive --at latest").stdout)
        return node

    def archive_two_tables(self):
        """Returns the archive of the table `lost`. The node that has written it has ended."""
        node = self.begin_archives()
        eventually("the list of the archived tables has both, a few seconds after their archives begin",
                   lambda: any('"lost"' in file.read_text() for file in self.here.glob("archive/archives/tables-*.json")))
        node.end()
        self.do("backup verify archive --at latest")
        return self.here / next(each["path"] for each in json.loads(self.do("--json backup windows archive")) if each["table"] == "lost")

    def check_does_the_rest(self):
        self.assertIn("verified kept as of", self.do("backup verify archive --at latest", "left out", "not all was done", code=1))
        self.do("backup verify archive --at latest --table kept")
        self.assertIn("kept", self.do("backup windows archive", code=1))
        self.do("backup restore archive --at latest", "left out", "not all was done", code=1)
        self.assertEqual(self.found("item scan kept"), [{"id": 1}])
        self.do("table delete kept")

    def test_an_archive_that_has_ended_without_the_last_writes(self):
        node = self.begin_archives()
        node.fastpath("table", "update", "lost", "--recovery", "off")
        node.fastpath("item", "put", "lost", '{"id":2}')
        node.fastpath("table", "delete", "lost")
        eventually("the archive ends", lambda: "ended" in self.run_line("backup windows archive").stdout)
        self.do("backup restore archive --at latest --table lost=rescued", "lacks any writes after", code=1)
        self.assertEqual(self.found("item scan rescued"), [{"id": 1}])

    def test_a_missing_archive(self):
        shutil.rmtree(self.archive_two_tables())
        self.check_does_the_rest()

    def test_an_archive_without_its_state(self):
        shutil.rmtree(self.archive_two_tables() / "state")
        self.check_does_the_rest()

    def test_an_unreadable_archive(self):
        for file in (self.archive_two_tables() / "state").iterdir():
            file.write_text("damaged")
        self.check_does_the_rest()

    def test_no_plain_backup_beside_encrypted_archives(self):
        self.do("master-key add keys")
        (self.here / "node.toml").write_text(f'groups = 1\nbackup.master_keys_file = "{self.here / "keys"}"\n')
        node = Node(BIN, self.here / "node", "--config", self.here / "node.toml", "--backup-folder", self.here / "archive")
        self.addCleanup(node.end, signal.SIGKILL)
        node.fastpath("table", "create", "cards", "--partition-key", "id:N")
        node.fastpath("table", "update", "cards", "--recovery", "1d")
        eventually("it is archived", lambda: "cards" in self.run_line("backup windows archive --master-keys keys").stdout)
        for folder in ("archive", "archive/backups/"):
            self.do(f"backup create {folder}", "is encrypted, and this one would not be", code=1, FASTPATH_ENDPOINTS=node.endpoint)
        self.do("backup create archive --master-keys keys", FASTPATH_ENDPOINTS=node.endpoint)

    def test_a_backup_without_tables(self):
        self.do("backup create backups")
        self.do("backup restore backups", "has no tables", code=1)


if __name__ == "__main__":
    unittest.main()
