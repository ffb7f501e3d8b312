"""Cached reports, with a real PostgreSQL, a standby and a daemon. The cache's clock moves only by `later_ms`, so a
result that changes was dropped because of a table, not because of its age."""

import json
import subprocess
import sys
import threading
import unittest

from pair import BIN, PATIENCE_S, Postgres, World, eventually

SCHEMA = """
CREATE TABLE orders (id int PRIMARY KEY, total int, hidden int, version bigint DEFAULT 1);
INSERT INTO orders VALUES (1, 1, 1);
CREATE VIEW inner_view AS SELECT total FROM orders;
CREATE VIEW outer_view AS SELECT total FROM inner_view;
CREATE MATERIALIZED VIEW frozen AS SELECT total FROM orders;
CREATE FUNCTION dynamic() RETURNS int LANGUAGE plpgsql AS
  $$ DECLARE n int; BEGIN EXECUTE 'SELECT total FROM ord' || 'ers' INTO n; RETURN n; END $$;
CREATE FUNCTION writes() RETURNS int LANGUAGE sql AS 'DELETE FROM orders RETURNING 1';
CREATE TABLE events (id int PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE events_low PARTITION OF events FOR VALUES FROM (0) TO (100) PARTITION BY RANGE (id);
CREATE TABLE events_lowest PARTITION OF events_low DEFAULT;
CREATE TABLE notes (id serial PRIMARY KEY);
CREATE TABLE unpublished (n int);
CREATE TABLE unwatched (n int);
CREATE ROLE ann; CREATE ROLE "b'ob";
CREATE TABLE secrets AS SELECT unnest(ARRAY['ann', 'b''ob']) AS owner;
ALTER TABLE secrets ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON secrets USING (owner = current_user);
GRANT SELECT ON secrets TO PUBLIC;
CREATE SCHEMA east; CREATE TABLE east.place AS SELECT 'east';
CREATE SCHEMA west; CREATE TABLE west.place AS SELECT 'west';
CREATE PUBLICATION reports FOR TABLE orders, events, notes WITH (publish_via_partition_root = true);
"""
MAPPING = """
[[mapping]]
name = "orders"
from = "public.orders"
key = { id = "{id}" }
leave = ["hidden"]
row_version = "version"
exists = "has_row"
"""
TOTAL = "SELECT total FROM orders"
RAISE = "UPDATE orders SET total = total + 1"


def start_daemon():
    daemon.start()
    daemon.do("wait", "--timeout", "60")


class Runner:
    def __init__(self, test, *arguments):
        self._process = subprocess.Popen([BIN / "hybrid_report_runner", daemon.config, *arguments], text=True,
                                         stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        test.addCleanup(self._process.communicate)

    def many(self, threads, sql, *parameters, **options):
        request = {"sql": sql, "parameters": parameters, "threads": threads, "max_age_ms": 10**9, "deadline_ms": PATIENCE_S * 1000}
        print(json.dumps(request | options), file=self._process.stdin, flush=True)
        return [json.loads(self._process.stdout.readline()) for _ in range(threads)]

    def run(self, *query, **options):
        return self.many(1, *query, **options)[0]

    def rows(self, *query, **options):
        answer = self.run(*query, **options)
        if "error" in answer:
            raise AssertionError(answer)
        return answer["rows"]

    def keep(self, sql):
        """Waits until the result is cached for longer than an unwatched one could be."""
        self.rows(sql)
        eventually(f"{sql} is cached", lambda: self.run(sql, later_ms=2000).get("store") == "cache")
        return self.rows(sql)

    def follows(self, sql, change):
        before = self.keep(sql)
        postgres.run(change)
        after = postgres.run(sql).split()
        assert before != after
        eventually(f"{sql} shows {change}", lambda: self.rows(sql) == after)


class ReportsTest(unittest.TestCase):
    def setUp(self):
        self.reports = Runner(self)

    def test_a_change_of_any_table_that_was_read_drops_the_result(self):
        for sql, change in [
                (TOTAL, RAISE),
                ("SELECT hidden FROM orders", "UPDATE orders SET hidden = 2"),
                ("SELECT * FROM outer_view", RAISE),
                ("SELECT dynamic()", RAISE),
                ("SELECT count(*) FROM events", "INSERT INTO events_lowest VALUES (1)"),
                ("SELECT count(*) FROM events_lowest", "INSERT INTO events VALUES (2)"),
                ("SELECT count(*) FROM events WHERE id = 500",
                 "CREATE TABLE events_high PARTITION OF events DEFAULT; INSERT INTO events VALUES (500)"),
                ("SELECT count(*) FROM orders, notes", "INSERT INTO notes DEFAULT VALUES"),
                ("SELECT count(*) FROM notes", "TRUNCATE notes")]:
            with self.subTest(sql):
                self.assertEqual(self.reports.run(sql).get("unwatched"), [], self.reports.run(sql))
                self.reports.follows(sql, change)

    def test_a_change_of_another_table_keeps_the_result(self):
        def kept():
            self.reports.keep(TOTAL)
            self.reports.follows("SELECT count(*) FROM notes", "INSERT INTO notes DEFAULT VALUES")
            return self.reports.run(TOTAL)["store"] == "cache"
        eventually("the result is kept", kept)  # A daemon that answers late rightly ends it.

    def test_unpublished_tables_end_by_age(self):
        sql = "SELECT count(*) FROM unpublished, frozen"
        self.assertEqual(self.reports.run(sql)["unwatched"], ["public.frozen", "public.unpublished"])
        postgres.run("INSERT INTO unpublished VALUES (1)")
        old = self.reports.run(sql, max_age_ms=5000, later_ms=4999)
        self.assertEqual((old["rows"], old["age_ms"]), (["0"], 4999))
        self.assertEqual(self.reports.rows(sql, max_age_ms=5000, later_ms=1), ["1"])
        self.assertEqual(self.reports.run(sql, max_age_ms=0)["store"], "postgres")

    def test_parameters_role_and_search_path_tell_results_apart(self):
        both = "SELECT format('%L %L', $1::text, $2::text)"
        cases = [(["'a' 'b'"], (both, "a", "b"), {}), (["'ab' ''"], (both, "ab", ""), {}), (["'ab' NULL"], (both, "ab", None), {}),
                 (["ann"], ("TABLE secrets",), {"role": "ann"}), (["b'ob"], ("TABLE secrets",), {"role": "b'ob"}),
                 (["ann", "b'ob"], ("TABLE secrets",), {}),
                 (["east"], ("TABLE place",), {"search_path": "east"}), (["west"], ("TABLE place",), {"search_path": "west"})]
        for store in ("postgres", "cache"):
            for rows, query, options in cases:
                answer = self.reports.run(*query, **options)
                self.assertEqual((answer.get("rows"), answer.get("store")), (rows, store), answer)

    def test_a_report_leaves_no_setting_on_the_connection(self):
        self.reports.rows("SELECT set_config('role', 'ann', false)")
        self.assertEqual(self.reports.rows("SELECT current_user; "), ["pair"])

    def test_concurrent_calls_share_one_run(self):
        answers = self.reports.many(100, "SELECT random(), pg_sleep(0.2) -- slow")
        self.assertEqual(len({answer["rows"][0] for answer in answers}), 1)

    def test_mistakes_and_limits(self):
        for words, sql, options in [
                ("syntax", "", {}), ("syntax", "DELETE FROM orders", {}), ("syntax", "SELECT 1; COMMIT", {}),
                ("read-only", "SELECT writes()", {}), ("nowhere", "TABLE nowhere", {}), ("parameters", "SELECT $1", {}),
                ("permission", TOTAL, {"role": "ann"}), ("nobody", TOTAL, {"role": "nobody"}),
                ("more than 100 rows", "SELECT generate_series(1, 1000000000)", {})]:
            with self.subTest(sql):
                answer = self.reports.run(sql, **options)
                self.assertEqual(answer.get("error"), "invalid", answer)
                self.assertIn(words, answer["message"])
        self.assertEqual(self.reports.run("SELECT pg_sleep(600)", deadline_ms=100)["error"], "deadline")
        self.assertEqual(self.reports.rows("SELECT generate_series(1, 100) ORDER BY 1 DESC"), [str(100 - i) for i in range(100)])
        for _ in range(2):
            self.assertEqual(self.reports.run("SELECT 1, repeat('x', 2000000)")["store"], "postgres")

    def test_without_a_daemon_tokens_work_and_results_last_a_second(self):
        self.reports.keep(TOTAL)
        daemon.end()
        self.addCleanup(start_daemon)
        eventually("the result is too old", lambda: self.reports.run(TOTAL)["store"] == "postgres")
        total, position = postgres.run(f"{RAISE} RETURNING total; SELECT pg_current_wal_insert_lsn()").split()
        self.assertNotEqual(self.reports.rows(TOTAL, later_ms=999), [total])
        self.assertEqual(self.reports.rows(TOTAL, after=position), [total])
        self.assertEqual(self.reports.run(TOTAL, after=position)["store"], "cache")
        self.assertEqual(self.reports.run(TOTAL, later_ms=1000)["store"], "postgres")

    def test_a_change_that_only_the_former_daemon_saw_drops_the_result(self):
        before = self.reports.keep(TOTAL)
        postgres.run(RAISE)
        daemon.do("wait")
        daemon.end()
        start_daemon()
        eventually("the change shows", lambda: self.reports.rows(TOTAL) != before)

    def test_a_commit_that_is_streamed_before_it_is_visible_is_not_missed(self):
        def standbys(names):
            postgres.run(f"ALTER SYSTEM SET synchronous_standby_names = '{names}'; SELECT pg_reload_conf(); "
                         "SELECT pg_sleep(0.1); CHECKPOINT")  # The checkpointer is the process that applies this setting.
        count = "SELECT count(*) FROM unwatched"
        before, counted = self.reports.keep(TOTAL), self.reports.rows(count)
        with_token = Runner(self)
        writer = threading.Thread(target=postgres.run, args=[f"BEGIN; {RAISE}; INSERT INTO unwatched VALUES (1); COMMIT"])
        standbys("absent")
        try:
            writer.start()
            eventually("the commit waits", lambda: postgres.run("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep'"))
            position = postgres.run("SELECT pg_current_wal_insert_lsn()")
            self.assertEqual(self.reports.rows(TOTAL, max_age_ms=0), before)
            self.assertEqual([with_token.rows(TOTAL), with_token.rows(count)], [before, counted])
            quiet = position == postgres.run("SELECT pg_current_wal_insert_lsn()")
        finally:
            standbys("")
            writer.join()
        token = position if quiet else postgres.run("SELECT pg_current_wal_insert_lsn()")
        self.assertNotEqual(with_token.rows(count, after=token), counted)
        self.assertNotEqual(with_token.rows(TOTAL, after=token), before)
        self.assertNotEqual(self.reports.rows(TOTAL, later_ms=1000), before)

    def test_a_replica_serves_unless_it_lags_or_is_down(self):
        replica = Postgres(world.folder / "replica", next(world.ports), primary=postgres)
        self.addCleanup(replica.stop)
        # A standby refuses every statement at this level.
        url = f"host=127.0.0.1 port={replica.port} user=pair options=-cdefault_transaction_isolation=serializable dbname="
        either, only = Runner(self, url + "postgres"), Runner(self, url + "postgres", "replica-only")
        eventually("the replica serves", lambda: either.run(TOTAL, max_age_ms=0)["replica"])
        either.follows(TOTAL, RAISE)
        self.assertIn("the replica is database template1", Runner(self, url + "template1", "replica-only").run(TOTAL)["message"])

        replica.run("SELECT pg_wal_replay_pause()")
        eventually("replay is paused", lambda: replica.run("SELECT pg_get_wal_replay_pause_state()") == "paused")
        either.follows(TOTAL, RAISE)
        self.assertFalse(either.run(TOTAL)["replica"])
        self.assertIn("the replica lags", only.run(TOTAL)["message"])
        replica.run("SELECT pg_wal_replay_resume()")
        eventually("the replica serves again", lambda: only.run(TOTAL).get("rows") == either.rows(TOTAL))

        replica.stop()
        self.assertFalse(either.run(TOTAL, max_age_ms=0)["replica"])
        self.assertEqual(only.run(TOTAL, max_age_ms=0)["error"], "unavailable")


if __name__ == "__main__":
    world, passed = World(), False
    try:
        postgres = world.postgres
        postgres.run(SCHEMA)
        daemon = world.daemon("reports", MAPPING)
        text = daemon.config.read_text(encoding="utf-8")
        daemon.config.write_text(text.replace('listen = ""', f'listen = "127.0.0.1:{next(world.ports)}"'), encoding="utf-8")
        start_daemon()
        passed = unittest.main(exit=False, verbosity=2).result.wasSuccessful()
    finally:
        world.stop(keep_data=not passed)
    sys.exit(not passed)
