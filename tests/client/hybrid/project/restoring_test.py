"""The procedures of cluster/manual/postgresql/RESTORING.md."""

import os
import pathlib
import re
import subprocess
import sys
import unittest
import unittest.mock

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "sql"))
import stores  # noqa: E402
from stores import eventually, pair  # noqa: E402

from node import ROOT  # noqa: E402

PAGE = (ROOT / "cluster/manual/postgresql/RESTORING.md").read_text(encoding="utf-8")
BACK_UP, RESTORE, START, DISOWN = re.findall(r"```sh\n(.*?)```", PAGE, re.S)
FILE = re.search(r"```toml\n(.*?)```", PAGE, re.S)[1] + """
[http]
listen = "${PAIR_LISTEN}"
[sql]
tables = ["app"]
[[mapping]]
name = "goods"
from = "public.goods"
key = { id = "{id}" }
write_behind = { draft = "draft" }
"""
SCHEMA = """
CREATE TABLE goods (id int PRIMARY KEY, title text, draft text,
  row_id uuid NOT NULL DEFAULT gen_random_uuid(), draft_version bigint NOT NULL DEFAULT 0);
INSERT INTO goods VALUES (1, 'lamp', 'seed'), (2, 'desk', 'seed'), (3, 'deleted', 'seed');
"""


class Restoring(stores.Case):
    def enter(self, name, **variables):
        """Makes a database, a cluster and a daemon of this name. All later commands get their variables."""
        self.database = f"{self._testMethodName[5:12]}_{name}"
        self.postgres.run(f"CREATE DATABASE {self.database}")
        daemon = self.daemon(start=False, node=self.own_node())
        daemon.config.write_text(FILE, encoding="utf-8")
        os.environ.update(DATABASE_URL=f"host=127.0.0.1 port={self.server.port} user=pair dbname={self.database}",
                          FASTPATH_ENDPOINTS=self.node.endpoint, PAIR_LISTEN=f"127.0.0.1:{daemon.port}",
                          FASTPATH_PAIR_CONFIG=str(daemon.config), **variables)
        return daemon

    def shell(self, script):
        done = subprocess.run(["bash", "-ec", script], cwd=self.folder, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done)

    def save(self, key, draft):
        self.node.fastpath("item", "update", "goods", "--key", key, "--set", f"draft={draft}")

    def back_up(self, slot):
        """Between the backup and the dump, both stores change, and the SQL copy fails."""
        self.enterContext(unittest.mock.patch.dict(os.environ, PATH=f"{pair.BIN}:{pair.PG_BIN}:{os.environ['PATH']}"))
        self.folder = self.data / self._testMethodName
        self.folder.mkdir()
        daemon = self.enter("production", PAIR_SLOT=slot)
        self.create("app", items=[{"id": "a"}])
        self.sql(SCHEMA)
        daemon.start()
        daemon.do("wait", "--timeout", "60")
        self.sql("CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM fastpath_sql.app")
        self.save("1", "before")
        daemon.do("owed", "--wait")
        backup, dump = BACK_UP.splitlines()
        self.shell(backup)
        self.sql("DELETE FROM goods WHERE id = 3; UPDATE goods SET title = 'table' WHERE id = 2")
        self.save("2", "between")
        daemon.do("owed", "--wait")
        self.put("app", [{"id": "b"}])
        self.wait()
        self.sql("ALTER TABLE fastpath_rows.app ADD CONSTRAINT not_c CHECK (pk <> 'c')")
        self.put("app", [{"id": "c"}])
        self.await_state("app", "failed")
        self.shell(dump)
        self.sql("ALTER TABLE fastpath_rows.app DROP CONSTRAINT not_c")
        return daemon

    def start_with(self, commands, daemon):
        before, after = commands.split("fastpath-pair run &\n")
        self.shell(before)
        daemon.start()
        self.shell(after)

    def check(self):
        self.assertEqual(self.items("goods"), pair.normal([{"id": 1, "title": "lamp", "draft": "before"},
                                                           {"id": 2, "title": "table", "draft": "between"}]))
        self.assertEqual(self.sql("TABLE counted"), [(1,)])
        self.sql("UPDATE goods SET title = 'changed' WHERE id = 1")
        self.assertIn("changed", self.node.fastpath("item", "get", "goods", "--key", "1", "--fresh"))
        self.save("1", "after")
        eventually("the draft is written", lambda: self.sql("SELECT draft FROM goods WHERE id = 1") == [("after",)])

    def test_restore(self):
        self.back_up("restored").kill()
        self.node.kill()
        eventually("the slot is free", lambda: not self.sql("SELECT 1 FROM pg_replication_slots WHERE active"))
        self.postgres.run(f"DROP DATABASE {self.database} WITH (FORCE)")
        daemon = self.enter("new")
        self.shell(RESTORE)
        self.start_with(START, daemon)
        self.check()

    def test_staging_on_the_same_server(self):
        production = self.back_up("fastpath")
        own = dict(os.environ), self.database, self.node
        daemon = self.enter("copy", PAIR_SLOT="staging")
        self.shell(RESTORE)
        advice = daemon.run("check").stdout
        self.assertEqual(("`fastpath-pair drop --inherited fastpath`" in advice, "--forget" in advice), (True, False), advice)
        with unittest.mock.patch.dict(os.environ, FASTPATH_ENDPOINTS=own[2].endpoint):
            self.assertIn("has run in this cluster", daemon.run("drop", "--inherited", "fastpath").stderr)
        self.assertEqual([daemon.run("drop", "--inherited", name).returncode for name in ("staging", "absent", "fastpath/definition")],
                         [1, 1, 1])
        self.shell(DISOWN)
        self.start_with(START, daemon)
        self.shell("fastpath-pair check")
        self.check()
        os.environ.update(own[0])
        self.database, self.node = own[1:]
        self.assertEqual(self.sql("SELECT title, draft FROM goods WHERE id = 1"), [("lamp", "before")])
        self.sql("UPDATE goods SET title = 'goes on' WHERE id = 1")
        self.assertIn("goes on", self.node.fastpath("item", "get", "goods", "--key", "1", "--fresh"))
        production.do("verify")


if __name__ == "__main__":
    unittest.main(warnings="ignore")
