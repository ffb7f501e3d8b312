"""A SQL copy stops only if no daemon's file names it, whatever keeps a daemon from its rounds."""

import contextlib
import time
import types
import unittest

import stores
from node import free_ports
from stores import eventually

LOCK = "(x'667073716c'::bigint)"
RAISING_INDEX = """
CREATE FUNCTION picky(item jsonb) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$
  BEGIN IF item ? 'bad' THEN RAISE SQLSTATE '{}'; END IF; RETURN 1; END $$;
CREATE INDEX ON fastpath_rows.{} (public.picky(item))"""


class Names(stores.Case):
    def age_names(self):
        self.sql(stores.AS_DAEMON, """UPDATE fastpath_rows."$named" SET at = at - interval '1 minute'""")

    def is_named(self, table):
        return self.sql(f"""SELECT 1 FROM fastpath_rows."$named" WHERE '{table}' = ANY (names) AND at > now() - interval '1 minute'""")

    def test_a_daemon_that_cannot_reach_fastpath_names_its_tables(self):
        self.create("cut_off")
        daemon = self.daemon("cut_off")
        self.wait("cut_off")
        daemon.kill()
        self.age_names()
        self.configure(daemon, ["cut_off"], node=types.SimpleNamespace(endpoint=f"127.0.0.1:{free_ports(1)}"))
        daemon.start()
        eventually("the table is named again", lambda: self.is_named("cut_off"))

    def test_a_daemon_whose_round_was_blocked_gets_time_to_name_its_tables(self):
        for table in ("blocked", "watching"):
            self.create(table)
        blocked, watching = self.daemon("blocked", name="blocked"), self.daemon("watching")
        self.wait("blocked", "watching")
        blocked.kill()
        with contextlib.closing(self.connect()) as connection, connection.cursor() as in_its_place:
            in_its_place.execute(f"SELECT pg_advisory_lock{LOCK}")
            self.age_names()
            time.sleep(17)  # Longer than a daemon waits for a name.
        self.wait()
        self.assertEqual(watching.count("sql_copy_unnamed"), 0)

    def poison(self, table, sql_state):
        for name in (table, f"beside_{table}"):
            self.create(name)
        daemon = self.daemon(table, f"beside_{table}")
        self.wait(table, f"beside_{table}")
        self.sql(RAISING_INDEX.format(sql_state, table))
        self.put(table, [{"id": "a", "bad": 1}])
        self.put(f"beside_{table}", [{"id": "a"}])
        return daemon

    def test_a_table_that_fails_every_round_stops_once_it_leaves_the_file(self):
        daemon = self.poison("fails_all", "58000")
        eventually("the rounds fail", lambda: daemon.said("sql_copies_wait"))
        self.configure(daemon, ["beside_fails_all"])
        eventually("it stops", lambda: self.age_names() or self.states()["fails_all"] == "unnamed")
        self.assert_equal("beside_fails_all")

    def test_a_function_that_fails_in_an_index_stops_only_its_table(self):
        self.poison("unsupported", "0A000")
        self.await_state("unsupported", "failed")
        eventually("the other table goes on", lambda: self.rows("beside_unsupported"))


if __name__ == "__main__":
    unittest.main(warnings="ignore")
