"""Items from a query that joins tables. After changes of any of these tables, every item equals the query's
row. Each test has a schema, a slot and a daemon of its own."""

import os
import random
import subprocess
import sys
import threading
import time
import unittest
import unittest.mock

import pair

_world = None

# Two levels up (accounts, regions) and two levels down (lines, returns).
TABLES = """
    CREATE TABLE {s}.regions (id int PRIMARY KEY, name text);
    CREATE TABLE {s}.accounts (id int PRIMARY KEY, name text, region_id int REFERENCES {s}.regions);
    CREATE TABLE {s}.orders (id int PRIMARY KEY, account_id int REFERENCES {s}.accounts ON DELETE CASCADE, total numeric);
    CREATE TABLE {s}.lines (id int PRIMARY KEY, order_id int REFERENCES {s}.orders ON DELETE CASCADE, sku text);
    CREATE TABLE {s}.returns (id int PRIMARY KEY, line_id int REFERENCES {s}.lines ON DELETE CASCADE, n int);
    CREATE INDEX ON {s}.accounts (region_id); CREATE INDEX ON {s}.orders (account_id);
    CREATE INDEX ON {s}.lines (order_id); CREATE INDEX ON {s}.returns (line_id);
    ALTER TABLE {s}.lines REPLICA IDENTITY FULL; ALTER TABLE {s}.returns REPLICA IDENTITY FULL;
    INSERT INTO {s}.regions SELECT i, 'region ' || i FROM generate_series(1, 3) i;
    INSERT INTO {s}.accounts SELECT i, 'account ' || i, i % 3 + 1 FROM generate_series(1, 10) i;
    INSERT INTO {s}.orders SELECT i, i % 10 + 1, i * 1.5 FROM generate_series(1, 100) i;
    INSERT INTO {s}.lines SELECT i, i % 100 + 1, 'sku ' || i FROM generate_series(1, 250) i;
    INSERT INTO {s}.returns SELECT i, i, i FROM generate_series(1, 50) i"""

CARDS = """
    SELECT o.id, o.total, a.name AS account, r.name AS region, count(DISTINCT l.id) AS lines,
           json_agg(l.sku ORDER BY l.id) AS skus, sum(b.n) AS returned
    FROM {s}.orders o
    JOIN {s}.accounts a ON a.id = o.account_id
    LEFT JOIN {s}.regions r ON r.id = a.region_id
    LEFT JOIN {s}.lines l ON (l.order_id = o.id AND l.sku <> 'hidden')
    LEFT JOIN {s}.returns b ON b.line_id = l.id
    WHERE o.total >= 0 -- Orders below are no cards.
    GROUP BY o.id, a.name, r.name"""


class JoinsTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.name = self._testMethodName.removeprefix("test_")[:40]
        self.sql(f"CREATE SCHEMA {self.name}")
        self.daemon = None

    def tearDown(self):
        _world.end_daemons()

    def sql(self, text):
        return _world.postgres.run(text.replace("{s}", self.name))

    def run_pair(self, query=CARDS, key='id = "{id}"', more=""):
        self.query = query.replace("{s}", self.name)
        self.daemon = _world.daemon(self.name, f"""[[mapping]]
name = "{self.name}"
key = {{ {key} }}
query = '''{self.query}
'''
{more}""")
        self.daemon.start()

    def equal(self):
        _world.wait_until_equal(f"({self.query}\n)", self.name)

    def wait_until_live(self):
        pair.eventually("the mapping is live", lambda: self.daemon.said("mapping_live"))

    def begin(self, more=""):
        self.sql(TABLES)
        self.run_pair(more=more)
        self.wait_until_live()
        self.equal()

    def test_every_change_of_every_table(self):
        self.begin()
        for change in (
                "UPDATE {s}.orders SET total = total + 1 WHERE id % 7 = 0",
                "UPDATE {s}.orders SET total = -1 WHERE id = 8",
                "UPDATE {s}.orders SET total = 1 WHERE id = 8",
                "INSERT INTO {s}.orders VALUES (1000, 1, 5), (1001, NULL, 5)",
                "UPDATE {s}.orders SET account_id = 2 WHERE id > 90",
                "UPDATE {s}.accounts SET name = 'other' WHERE id = 2",
                "UPDATE {s}.accounts SET region_id = 3 WHERE id < 4",
                "UPDATE {s}.accounts SET region_id = NULL WHERE id = 5",
                "UPDATE {s}.regions SET name = 'here' WHERE id = 3",
                "INSERT INTO {s}.lines VALUES (1000, 1000, 'first')",
                "UPDATE {s}.lines SET order_id = 2 WHERE order_id = 3",
                "UPDATE {s}.lines SET sku = 'hidden' WHERE id % 5 = 0",
                "INSERT INTO {s}.returns VALUES (1000, 1000, 7)",
                "UPDATE {s}.returns SET line_id = 77 WHERE id = 1000",
                "DELETE FROM {s}.returns WHERE id = 1000",
                "DELETE FROM {s}.lines WHERE order_id = 5",
                "DELETE FROM {s}.orders WHERE id = 6",
                "DELETE FROM {s}.accounts WHERE id = 7",
                "INSERT INTO {s}.orders VALUES (999, 1, 1); UPDATE {s}.orders SET id = 998 WHERE id = 999"):
            with self.subTest(change):
                self.sql(change)
                self.equal()
        # All came with the changes, and nothing with another copy.
        self.assertEqual(self.daemon.log.read_text(encoding="utf-8").count("backfill_needed"), 1)
        self.assertEqual(self.daemon.end(), 0)

    def test_moved_on_every_level_in_one_transaction(self):
        self.begin()
        self.sql("""BEGIN;
            UPDATE {s}.returns SET line_id = 12 WHERE id = 1; UPDATE {s}.lines SET order_id = 50 WHERE id = 12;
            UPDATE {s}.orders SET account_id = 9 WHERE id = 50; UPDATE {s}.accounts SET region_id = 1 WHERE id = 9;
            UPDATE {s}.regions SET name = 'moved' WHERE id = 1; DELETE FROM {s}.lines WHERE id = 1;
            COMMIT""")
        self.equal()

    def test_many_writers_and_kills(self):
        self.begin()
        done = threading.Event()
        writers = [threading.Thread(target=self._write, args=(seed, done)) for seed in range(3)]
        for writer in writers:
            writer.start()
        try:
            for _ in range(2):
                time.sleep(pair.effort.amount(1, 2))
                self.daemon.kill()
                self.daemon.start()
            time.sleep(pair.effort.amount(1, 2))
        finally:
            done.set()
            for writer in writers:
                writer.join()
        self.equal()

    def _write(self, seed, done):
        """Transactions of several random changes; those that break a foreign key or a deadlock change nothing."""
        chosen = random.Random(seed)
        new = 10_000 * (seed + 1)
        for _ in pair.effort.turns(done.is_set, 0.1):
            changes = []
            for _ in range(chosen.randint(1, 5)):
                new += 1
                order, account, line = chosen.randint(1, 100), chosen.randint(1, 10), chosen.randint(1, 250)
                changes.append(chosen.choice((
                    f"UPDATE {{s}}.orders SET total = {new}, account_id = {account} WHERE id = {order}",
                    f"UPDATE {{s}}.accounts SET region_id = {chosen.randint(1, 3)}, name = 'a{new}' WHERE id = {account}",
                    f"UPDATE {{s}}.regions SET name = 'r{new}' WHERE id = {chosen.randint(1, 3)}",
                    f"INSERT INTO {{s}}.lines VALUES ({new}, {order}, 'new')",
                    f"UPDATE {{s}}.lines SET order_id = {order} WHERE id = {line}",
                    f"DELETE FROM {{s}}.lines WHERE id = {line}",
                    f"INSERT INTO {{s}}.returns VALUES ({new}, {line}, 1)",
                    f"DELETE FROM {{s}}.orders WHERE id = {order}",
                    f"INSERT INTO {{s}}.orders VALUES ({order}, {account}, {new}) ON CONFLICT DO NOTHING")))
            try:
                self.sql(f"BEGIN; {'; '.join(changes)}; {'COMMIT' if chosen.random() < 0.9 else 'ROLLBACK'}")
            except AssertionError:
                pass

    def test_one_row_that_many_items_join(self):
        self.sql(TABLES)
        self.sql(f"INSERT INTO {{s}}.orders SELECT i, 1, 1 FROM generate_series(1000, {pair.effort.amount(3500, 20000)}) i")
        self.run_pair()
        self.equal()
        self.sql("UPDATE {s}.accounts SET name = 'new' WHERE id = 1; UPDATE {s}.orders SET total = 2 WHERE id = 1000")
        self.equal()

    def test_an_unread_column_runs_no_query(self):
        self.sql(TABLES + """; ALTER TABLE {s}.accounts ADD seen int; CREATE SEQUENCE {s}.runs;
            CREATE FUNCTION {s}.counted(name text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
                PERFORM nextval('{s}.runs') WHERE current_setting('application_name') = 'fastpath-pair' AND name = 'new';
                RETURN name;
            END $$""")
        self.run_pair("SELECT o.id, {s}.counted(a.name) FROM {s}.orders o JOIN {s}.accounts a ON a.id = o.account_id",
                      more="[verify]\nrows_per_second = 0")
        self.wait_until_live()
        for change in ("name = 'new' WHERE id = 1", "seen = 1 WHERE id = 1", "seen = 2 WHERE id = 1", "name = 'last' WHERE id = 2"):
            self.sql("UPDATE {s}.accounts SET " + change)
            self.equal()
        self.assertEqual(self.sql("SELECT last_value FROM {s}.runs"), "10")

    def test_an_unread_column_of_a_protected_root_runs_no_query(self):
        self.sql(TABLES + """; ALTER TABLE {s}.orders ADD seen int; CREATE SEQUENCE {s}.runs;
            CREATE FUNCTION {s}.counted(total numeric) RETURNS numeric IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
                PERFORM nextval('{s}.runs') WHERE current_setting('application_name') = 'fastpath-pair' AND total = 0;
                RETURN total;
            END $$""")
        self.run_pair("SELECT o.id, {s}.counted(o.total), a.name FROM {s}.orders o JOIN {s}.accounts a ON a.id = o.account_id",
                      more="protect = true\nfresh = false\n[verify]\nrows_per_second = 0")
        self.wait_until_live()

        def runs():
            return int(self.sql("SELECT last_value FROM {s}.runs"))

        for change, wanted in (("total = 0", 1), ("seen = 1", 1), ("seen = 2", 1), ("seen = 2", 2), ("seen = 3, account_id = 5", 3)):
            self.sql(f"UPDATE {{s}}.orders SET {change} WHERE id = 1")
            self.sql("UPDATE {s}.orders SET total = total + 1 WHERE id = 2")  # Its item shows that the daemon has come so far.
            self.equal()
            pair.eventually("the query has run", lambda wanted=wanted: runs() >= wanted)
            self.assertEqual(runs(), wanted, change)
        _world.fastpath.do("table", "update", self.name, "--ttl", "until")

        def update_runs_the_query():
            self.sql("UPDATE {s}.orders SET seen = seen + 1 WHERE id = 1")
            return runs() > 10  # More than new bindings could explain.

        pair.eventually("items that can expire are written again", update_runs_the_query)

    def test_an_update_of_an_unread_column_brings_back_a_row_that_is_set_aside(self):
        self.sql(TABLES + "; ALTER TABLE {s}.orders ADD seen int, ADD note text, REPLICA IDENTITY FULL")
        self.run_pair("SELECT o.id, o.note, a.name FROM {s}.orders o JOIN {s}.accounts a ON a.id = o.account_id",
                      more="protect = true\n[verify]\nrows_per_second = 0")
        self.wait_until_live()
        for name in ("own", "more"):
            _world.fastpath.do("item", "update", self.name, "--key", "1", "--set", f'{name}="{"x" * 120_000}"')
        self.sql("UPDATE {s}.orders SET note = repeat('n', 200000) WHERE id = 1")
        pair.eventually("the row is set aside", lambda: "id=1" in self.daemon.run("set-aside").stdout)
        _world.fastpath.do("item", "update", self.name, "--key", "1", "--remove", "own", "--remove", "more")
        self.sql("UPDATE {s}.orders SET seen = 1 WHERE id = 1")
        self.equal()

    def test_any_update_of_a_root_brings_an_unprotected_item_back(self):
        self.sql(TABLES + "; ALTER TABLE {s}.orders ADD seen int")
        self.run_pair(more="protect = false\n[verify]\nrows_per_second = 0")
        self.wait_until_live()
        for seen, identity in enumerate(("DEFAULT", "DEFAULT", "FULL")):
            self.sql(f"ALTER TABLE {{s}}.orders REPLICA IDENTITY {identity}")
            _world.fastpath.do("item", "delete", self.name, "--key", "1")
            self.sql(f"UPDATE {{s}}.orders SET seen = {seen} WHERE id = 1")
            self.equal()

    def test_new_doubts_only_warn_a_running_query(self):
        self.sql("""CREATE TABLE {s}.bids (id int PRIMARY KEY, at timestamptz); INSERT INTO {s}.bids VALUES (1, '2024-01-02 02:00+00');
            CREATE FUNCTION score({s}.bids) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 1'""")
        query = "SELECT b.id, b.at::date::text AS day, b.score FROM {s}.bids b"

        def expect(day, score):
            wanted = pair.normal([{"id": 1, "day": day, "score": score}])
            pair.eventually(str(wanted), lambda: _world.fastpath.items(self.name) == wanted)

        self.run_pair(query)
        self.assertNotEqual(self.daemon.process.wait(pair.PATIENCE_S), 0)
        self.assertTrue(self.daemon.said("time_zone = "))
        self.run_pair(query, more='time_zone = "America/New_York"')
        expect("2024-01-01", 1)
        self.daemon.end()
        with unittest.mock.patch.dict(os.environ, PGTZ="America/Lima"):
            self.run_pair(query, more='time_zone = "UTC"')
        expect("2024-01-02", 1)
        self.sql("CREATE ROLE german; ALTER ROLE german SET DateStyle = German")
        self.addCleanup(self.sql, "DROP ROLE german")
        pair.eventually("it warns of the setting", lambda: self.daemon.said("for the role german"))
        self.sql("CREATE OR REPLACE FUNCTION score({s}.bids) RETURNS int STABLE LANGUAGE sql AS 'SELECT 2'")
        expect("2024-01-02", 2)
        pair.eventually("it warns of the function", lambda: self.daemon.said("the function score may change"))
        self.assertFalse(self.daemon.said("mapping_stopped"))

    def test_functions_and_types_behind_the_query(self):
        self.sql("""CREATE TABLE {s}.bids (id int PRIMARY KEY, day date, at timestamptz); INSERT INTO {s}.bids VALUES (1, '2024-01-02');
            CREATE TYPE {s}.box AS (a int);
            CREATE FUNCTION {s}.rate() RETURNS int IMMUTABLE RETURN 2;
            CREATE FUNCTION {s}.tax() RETURNS int IMMUTABLE RETURN {s}.rate();
            CREATE FUNCTION {s}.price() RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT {s}.TAX ()';
            CREATE FUNCTION {s}.days(a date, b date = current_date, c int = 0) RETURNS int IMMUTABLE RETURN b - a + c;
            CREATE FUNCTION {s}.day_of(b {s}.bids) RETURNS date IMMUTABLE RETURN b.at::date""")
        for call, why in (("days(day)", "may change"), ("days(day, c => 1)", "may change"), ("day_of(b)", "time_zone = ")):
            self.run_pair("SELECT id, {s}." + call + " FROM {s}.bids b")
            self.assertIn(why, self.daemon.run("check").stdout)
            self.daemon.process.wait(pair.PATIENCE_S)
        self.run_pair("SELECT id, {s}.price(), {s}.days(day, day), to_jsonb(ROW(id)::{s}.box) FROM {s}.bids")
        self.equal()
        for change in ("CREATE OR REPLACE FUNCTION {s}.rate() RETURNS int IMMUTABLE RETURN 3",
                       "ALTER TYPE {s}.box RENAME ATTRIBUTE a TO b"):
            self.wait_until_live()
            self.sql(change)
            self.equal()

    def test_operators_casts_labels_and_dictionaries_behind_the_query(self):
        self.sql("""CREATE TYPE {s}.tier AS ENUM ('low'); CREATE TYPE {s}.mood AS ENUM ('sad');
            CREATE TYPE {s}.box AS (a {s}.tier); CREATE TYPE {s}.crate AS (box {s}.box);
            CREATE TABLE {s}.bids (id int PRIMARY KEY, mood {s}.mood); INSERT INTO {s}.bids VALUES (1, 'sad');
            CREATE FUNCTION {s}.pack(int) RETURNS {s}.crate IMMUTABLE RETURN ROW(ROW('low'))::{s}.crate;
            CREATE FUNCTION {s}.mood_json({s}.mood) RETURNS json IMMUTABLE RETURN '1'::json;
            CREATE OPERATOR public.+* (function = int4pl, leftarg = int, rightarg = int);
            CREATE TEXT SEARCH CONFIGURATION {s}.words (COPY = simple);
            CREATE TEXT SEARCH DICTIONARY {s}.stems (TEMPLATE = snowball, language = english)""")
        self.run_pair("SELECT id, id +* 1 AS sum, to_jsonb({s}.pack(id)) AS crate, to_jsonb(mood) AS mood,"
                      " to_tsvector('{s}.words', 'the cats')::text AS words FROM {s}.bids", more="[verify]\nrows_per_second = 0")
        self.wait_until_live()
        self.equal()
        self.sql("ALTER TYPE {s}.tier ADD VALUE 'high'")
        self.daemon.do("backfill", self.name)  # A copy looks at the catalogue first.
        self.assertEqual(self.daemon.count("backfill_needed"), 1)
        for change in ("ALTER TYPE {s}.tier RENAME VALUE 'low' TO 'basic'", "ALTER TYPE {s}.box RENAME ATTRIBUTE a TO b",
                       "BEGIN; DROP OPERATOR +* (int, int); CREATE OPERATOR +* (function = int4mi, leftarg = int, rightarg = int); END",
                       "CREATE CAST ({s}.mood AS json) WITH FUNCTION {s}.mood_json",
                       "ALTER TEXT SEARCH CONFIGURATION {s}.words ALTER MAPPING FOR asciiword WITH {s}.stems",
                       "ALTER TEXT SEARCH DICTIONARY {s}.stems (stopwords = english)"):
            self.sql(change)
            self.equal()

    def test_truncate(self):
        self.begin()
        self.sql("TRUNCATE {s}.returns")
        self.equal()
        self.sql("TRUNCATE {s}.orders CASCADE; INSERT INTO {s}.orders VALUES (7, 1, 1)")
        self.equal()

    def test_tables_are_altered(self):
        self.begin()
        self.sql("ALTER TABLE {s}.accounts ADD COLUMN more text DEFAULT 'x'; UPDATE {s}.accounts SET name = 'altered'")
        self.equal()
        self.sql("ALTER TABLE {s}.orders ALTER total TYPE text; UPDATE {s}.orders SET total = 'a' WHERE id = 1")
        pair.eventually("the mapping is stopped", lambda: self.daemon.said("mapping_stopped"))
        self.sql("ALTER TABLE {s}.orders ALTER total TYPE numeric USING 3; UPDATE {s}.orders SET total = 4 WHERE id = 1")
        self.equal()

    def test_plans_are_kept_until_many_rows_have_changed(self):
        # The planner calls an immutable function once for each plan. Copies and proofs have a LIMIT.
        self.sql("""CREATE TABLE {s}.parts (shop char(3), id int, n int, PRIMARY KEY (shop, id));
            INSERT INTO {s}.parts VALUES ('a''b', 1, 0); CREATE SEQUENCE {s}.plans;
            CREATE FUNCTION {s}.zero() RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
                IF current_setting('application_name') = 'fastpath-pair' AND current_query() !~ 'LIMIT' THEN
                    PERFORM nextval('{s}.plans');
                END IF;
                RETURN 0;
            END $$""")
        self.run_pair("SELECT p.shop, p.id, p.n + {s}.zero() AS n FROM {s}.parts p", 'shop = "{shop}", id = "{id}"',
                      "[verify]\nrows_per_second = 0")
        self.wait_until_live()

        def plans_after(changes):
            self.sql(f"DO $$ BEGIN FOR i IN 1..{changes} LOOP UPDATE {{s}}.parts SET n = n + 1; END LOOP; END $$")
            self.equal()
            return int(self.sql("SELECT last_value FROM {s}.plans"))

        # PostgreSQL keeps the sixth plan of a prepared statement.
        self.assertEqual([plans_after(1) for _ in range(8)], [1, 2, 3, 4, 5, 6, 6, 6])
        plans_after(2000)
        pair.eventually("the query is planned again", lambda: plans_after(0) > 6)

    def test_a_kept_plan_has_an_old_type_of_the_key(self):
        self.sql("CREATE TABLE {s}.parts (id int PRIMARY KEY, n int)")
        self.run_pair("SELECT p.id, p.n FROM {s}.parts p")
        self.wait_until_live()
        for change in ("INSERT INTO {s}.parts VALUES (1, 1)", "ALTER TABLE {s}.parts ALTER id TYPE bigint, ALTER n TYPE int USING 2",
                       "INSERT INTO {s}.parts VALUES (5000000000, 1)"):
            self.sql(change)
            self.equal()
        self.assertEqual(self.daemon.log.read_text(encoding="utf-8").count("follows_stream"), 1)

    def test_verification(self):
        self.begin("protect = false")
        self.verify(0)
        _world.fastpath.do("item", "delete", self.name, "--key", "1")
        _world.fastpath.do("item", "update", self.name, "--key", "2", "--set", 'account="x"')
        self.verify(1)
        self.verify(0, "--repair")
        self.equal()

    def verify(self, code, *arguments):
        done = subprocess.run([pair.BIN / "fastpath-pair", "verify", "--config", self.daemon.config, *arguments],
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)

    def test_a_table_has_another_name_for_a_while(self):
        self.begin()
        self.sql("""ALTER TABLE {s}.lines RENAME TO parts; UPDATE {s}.parts SET sku = 'renamed' WHERE order_id = 2;
            ALTER TABLE {s}.parts RENAME TO lines""")
        self.equal()
        self.sql("ALTER TABLE {s}.lines RENAME order_id TO belongs_to; UPDATE {s}.lines SET sku = 'other' WHERE id = 5")
        pair.eventually("the mapping is stopped", lambda: self.daemon.said("mapping_stopped"))
        self.sql("ALTER TABLE {s}.lines RENAME belongs_to TO order_id; UPDATE {s}.lines SET sku = 'back' WHERE id = 6")
        self.equal()

    def test_a_row_for_which_the_query_fails(self):
        self.sql("CREATE TABLE {s}.parts (id int PRIMARY KEY, n int); INSERT INTO {s}.parts VALUES (1, 1), (2, 2)")
        self.run_pair("SELECT p.id, 100 / p.n AS share FROM {s}.parts p")
        self.wait_until_live()
        self.equal()
        self.sql("UPDATE {s}.parts SET n = n - 1; INSERT INTO {s}.parts VALUES (3, 5)")
        expected = pair.normal([{"id": 1, "share": 100}, {"id": 2, "share": 100}, {"id": 3, "share": 20}])
        pair.eventually("the others arrive", lambda: _world.fastpath.items(self.name) == expected)
        self.sql("UPDATE {s}.parts SET n = 10 WHERE id = 1")
        self.equal()

    def test_what_cannot_be_followed_is_said(self):
        self.sql(TABLES + "; ALTER TABLE {s}.lines REPLICA IDENTITY DEFAULT")
        self.run_pair()
        self.assertNotEqual(self.daemon.process.wait(pair.PATIENCE_S), 0)
        wanted = f'ALTER TABLE "{self.name}"."lines" REPLICA IDENTITY FULL'
        self.assertTrue(self.daemon.said(wanted), self.daemon.log.read_text(encoding="utf-8"))
        self.sql(wanted)
        self.daemon.start()
        self.equal()


def main():
    global _world
    _world = pair.World()
    program = unittest.main(module=__name__, argv=["joins", *sys.argv[1:]], exit=False, warnings="ignore")
    passed = program.result.wasSuccessful()
    _world.stop(keep_data=not passed)
    sys.exit(0 if passed else 1)


if __name__ == "__main__":
    main()
