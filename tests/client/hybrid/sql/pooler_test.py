"""Behind a real PgBouncer in transaction mode, no program of the pair changes the session that an application gets."""

import contextlib
import json
import os
import shutil
import subprocess
import unittest

import psycopg2
import stores
from node import free_ports
from stores import eventually, pair

PGBOUNCER = shutil.which("pgbouncer", path=f"{os.environ['PATH']}:/usr/sbin")
MAPPING = '[[mapping]]\nname = "goods"\nfrom = "public.goods"\nkey = { id = "{id}" }\nwrite_behind = { draft = "draft" }\n'
REFUSAL = "give `url` the address of PostgreSQL itself"
SESSION = """SELECT pg_backend_pid(), current_setting('fastpath.writes_rows', true),
  ARRAY(SELECT name FROM pg_settings WHERE source = 'session' AND name <> 'application_name' ORDER BY 1),
  ARRAY(SELECT name FROM pg_prepared_statements),
  ARRAY(SELECT objid FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid())"""


class Pooler:
    """It has one session for each role and database, so the application gets the one that any other client had."""

    def __init__(self, folder, server):
        as_other = pair.not_root(folder)
        folder, self.port = folder.resolve(), free_ports(1)
        (folder / "users").write_text('"pair" ""\n', encoding="utf-8")
        (folder / "ini").write_text(
            f"[databases]\n* = host=127.0.0.1 port={server.port}\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {self.port}\n"
            f"unix_socket_dir =\nauth_type = trust\nauth_file = {folder}/users\npool_mode = transaction\ndefault_pool_size = 1\n"
            "ignore_startup_parameters = options\n", encoding="utf-8")
        with open(folder / "log", "ab") as log:
            self.process = subprocess.Popen([*as_other, "setpriv", "--pdeathsig=KILL", PGBOUNCER, folder / "ini"],
                                            stdout=log, stderr=log, stdin=subprocess.DEVNULL)

    def kill(self):
        self.process.kill()
        self.process.wait()


class BehindAPooler(stores.Case):
    def setUp(self):
        super().setUp()
        self.pooler = Pooler(self.data / f"{self.database}_pooler", self.postgres)
        self.addCleanup(self.pooler.kill)
        self.sql(f"CREATE TABLE goods (id int PRIMARY KEY, draft text, {pair.ID_COLUMNS})")
        self.url = f"host=127.0.0.1 port={self.pooler.port} dbname={self.database} user=pair"
        self.session = eventually("the pooler serves", self.first_session)

    def first_session(self):
        with contextlib.suppress(psycopg2.OperationalError):
            return self.as_application(SESSION)
        return None

    def as_application(self, *statements):
        return self.sql(*statements, server=self.pooler)

    def assert_refused(self, said, what):
        self.assertEqual(self.as_application(SESSION), self.session, what)
        self.assertIn(REFUSAL, said, what)

    def assert_commands_refuse(self, daemon, *commands):
        for command in commands:
            done = daemon.run(*command.split())
            self.assert_refused(done.stdout + done.stderr, command)
            self.assertEqual(done.returncode, 1, command)
        daemon.start()
        eventually("the daemon refuses", lambda: daemon.said(REFUSAL))
        self.assert_refused(REFUSAL, "run")
        self.assertNotEqual(self.page(daemon, "/healthz")[0], 200)

    def test_the_sql_copy(self):
        self.create("sales", items=[{"id": "a"}])
        daemon = self.daemon("sales", start=False, ports=[self.pooler.port], user="pair")
        self.assert_commands_refuse(daemon, "check", "status", "wait", "verify", "backfill --sql sales", "drop --sql other")

    def test_mappings(self):
        daemon = self.daemon(start=False, ports=[self.pooler.port], user="pair", more=MAPPING)
        for command in ("check", "init"):
            done = subprocess.run([pair.BIN / "fastpath-pair", command, self.url], capture_output=True, text=True, check=False)
            self.assert_refused(done.stderr, command)
        self.assert_commands_refuse(daemon, "check", "load", "wait", "verify", "drop", "allow-overwrite goods", "owed --held",
                                    "mode goods postgres", "read-only on")

    def test_the_repository_and_reports(self):
        daemon = self.daemon(start=False, ports=[self.pooler.port], user="pair", more=MAPPING)
        self.create("goods", "--partition-key=id:N")
        report = {"sql": "SELECT 1", "parameters": [], "threads": 1, "deadline_ms": 1000 * pair.PATIENCE_S}
        done = subprocess.run([pair.BIN / "hybrid_report_runner", daemon.config], input=json.dumps(report) + "\n",
                              capture_output=True, text=True, check=False)
        self.assert_refused(done.stdout + done.stderr, "a report")

    def test_readers_may_use_it(self):
        self.create("read", items=[{"id": "a"}])
        self.daemon("read")
        self.wait("read")
        self.put("read", [{"id": "b"}])
        self.assertEqual(self.as_application(f"CALL fastpath_sql.wait('{pair.PATIENCE_S} s')", "SELECT count(*) FROM fastpath_sql.read"),
                         [(2,)])
        self.assertEqual(self.as_application(SESSION), self.session)


if __name__ == "__main__":
    unittest.main(warnings="ignore")
