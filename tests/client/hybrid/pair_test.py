"""PostgreSQL and Fastpath as a pair: whatever happens in between, afterwards every row equals its
item. Each test has tables, a slot and a daemon of its own."""

import os
import signal
import sys
import threading
import time
import unittest

import pair

_world = None


def mapping(name, key=("id",), **more):
    keys = ", ".join(f'{column} = "{{{column}}}"' for column in key)
    lines = "".join(f"{option} = {value}\n" for option, value in more.items())
    return f'[[mapping]]\nname = "{name}"\nfrom = "public.{name}"\nkey = {{ {keys} }}\n{lines}'


# Column type, a value in SQL, and the attribute that it is to be.
TYPES = [
    ("smallint", "-32768", {"N": "-32768"}),
    ("integer", "7", {"N": "7"}),
    ("bigint", "9223372036854775807", {"N": "9223372036854775807"}),
    ("numeric", "12345678901234567890.1230", {"N": "12345678901234567890.123"}),
    ("real", "0.1", {"N": "0.1"}),
    ("double precision", "0.30000000000000004", {"N": "0.30000000000000004"}),
    ("boolean", "true", {"BOOL": True}),
    ("text", "E'Gr\\u00fc\\u00dfe \\n'", {"S": "Gr\u00fc\u00dfe \n"}),
    ("varchar(9)", "'a b '", {"S": "a b "}),
    ("char(5)", "'ab'", {"S": "ab   "}),
    ("uuid", "'A0EEBC99-9c0b-4ef8-bb6d-6bb9bd380a11'", {"S": "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"}),
    ("date", "'2024-02-29'", {"S": "2024-02-29"}),
    ("timestamp", "'2024-01-02 03:04:05.6'", {"S": "2024-01-02T03:04:05.600000"}),
    ("timestamptz(0)", "'2024-01-02 03:04:05+02'", {"S": "2024-01-02T01:04:05Z"}),
    ("time", "'03:04:05'", {"S": "03:04:05"}),
    ("interval", "'1 day 2 hours'", {"S": "P1DT2H"}),
    ("bytea", "'\\x00ff'", {"B": "AP8="}),
    ("jsonb", """'{"a": [1, null, true, "x"]}'""",
     {"M": {"a": {"L": [{"N": "1"}, {"NULL": True}, {"BOOL": True}, {"S": "x"}]}}}),
    ("int[]", "'{1,NULL,3}'", {"L": [{"N": "1"}, {"NULL": True}, {"N": "3"}]}),
    ("text[]", """'{"a,b",NULL,"NULL"}'""", {"L": [{"S": "a,b"}, {"NULL": True}, {"S": "NULL"}]}),
    ("inet", "'10.0.0.1/8'", {"S": "10.0.0.1/8"}),
    ("int4range", "'[1,4]'", {"S": "[1,5)"}),
    ("bit(3)", "B'101'", {"S": "101"}),
    ("mood", "'happy'", {"S": "happy"}),
    ("positive", "5", {"N": "5"}),
    ("text", "NULL", None),
]


class PairTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.sql = _world.postgres.run
        self.name = self._testMethodName.removeprefix("test_")[:40]
        self.daemon = None

    def tearDown(self):
        _world.end_daemons()

    def table(self, columns="id int PRIMARY KEY, n int, note text", rows=0):
        self.sql(f"CREATE TABLE {self.name} ({columns})")
        if rows:
            self.sql(f"INSERT INTO {self.name} SELECT i, i, 'row ' || i FROM generate_series(1, {rows}) i")

    def run_pair(self, **more):
        self.daemon = _world.daemon(self.name, mapping(self.name, **more))
        self.daemon.start()

    def equal(self):
        _world.wait_until_equal(self.name)

    def wait_until_live(self):
        pair.eventually("the mapping is live", lambda: self.daemon.said("mapping_live"))

    def test_every_type_is_the_same_by_copy_and_by_stream(self):
        self.sql("CREATE TYPE mood AS ENUM ('happy'); CREATE DOMAIN positive AS int CHECK (VALUE > 0)")
        self.sql("ALTER ROLE pair SET datestyle = 'German'; ALTER ROLE pair SET timezone = 'Asia/Tokyo';"
                 "ALTER ROLE pair SET intervalstyle = 'sql_standard'; ALTER ROLE pair SET bytea_output = 'escape'")
        self.addCleanup(self.sql, "ALTER ROLE pair RESET ALL")
        columns = ", ".join(f"c{i} {kind}" for i, (kind, _, _) in enumerate(TYPES))
        values = ", ".join(value for _, value, _ in TYPES)
        self.table(f"id int PRIMARY KEY, {columns}")
        self.sql(f"INSERT INTO {self.name} VALUES (1, {values})")
        self.run_pair()
        self.wait_until_live()
        self.sql(f"INSERT INTO {self.name} VALUES (2, {values})")

        def item(number):
            got = _world.fastpath.run("--typed", "item", "get", self.name, "--key", f'{{"id":{{"N":"{number}"}}}}')
            return pair.json.loads(got.stdout) if got.returncode == 0 else None
        pair.eventually("the streamed row is there", lambda: item(2))
        for number in (1, 2):
            wanted = {f"c{i}": value for i, (_, _, value) in enumerate(TYPES) if value is not None}
            self.assertEqual(item(number), wanted | {"id": {"N": str(number)}})

    def test_a_copy_is_verified(self):
        self.table(rows=3000)
        self.run_pair()
        pair.eventually("the copy is verified", lambda: self.daemon.said(f"verified mapping={self.name} rows=3000"))
        self.assertFalse(self.daemon.said("rows_differ"))

    def test_rows_of_before_and_changes_arrive(self):
        self.table(rows=pair.effort.amount(2500, 5000))
        self.run_pair()
        self.sql(f"INSERT INTO {self.name} VALUES (-1, 1, NULL)")
        self.equal()
        self.wait_until_live()
        self.sql(f"""
            INSERT INTO {self.name} VALUES (-2, 2, 'new');
            UPDATE {self.name} SET n = n + 1 WHERE id % 2 = 0;
            UPDATE {self.name} SET note = NULL WHERE id = 7;
            DELETE FROM {self.name} WHERE id % 10 = 3;
            UPDATE {self.name} SET id = id + 100000 WHERE id % 10 = 4""")
        self.equal()
        self.assertEqual(self.daemon.end(), 0)

    def test_one_row_often_changed_in_one_transaction(self):
        self.table(rows=1)
        self.run_pair()
        self.equal()
        self.sql(f"""BEGIN;
            UPDATE {self.name} SET n = 2; DELETE FROM {self.name}; INSERT INTO {self.name} VALUES (1, 3, 'again');
            UPDATE {self.name} SET id = 2; UPDATE {self.name} SET id = 1; UPDATE {self.name} SET n = 4;
            COMMIT""")
        self.equal()

    def test_only_what_is_committed_arrives(self):
        self.table(rows=3)
        self.run_pair()
        self.equal()
        self.sql(f"""BEGIN; INSERT INTO {self.name} VALUES (10, 1, 'kept'); SAVEPOINT s;
            INSERT INTO {self.name} VALUES (11, 1, 'rolled back'); UPDATE {self.name} SET n = 0;
            ROLLBACK TO s; INSERT INTO {self.name} VALUES (12, 1, 'kept'); COMMIT;
            BEGIN; DELETE FROM {self.name}; ROLLBACK;
            INSERT INTO {self.name} VALUES (13, 1, 'last')""")
        pair.eventually("the last row is there", lambda: len(_world.fastpath.items(self.name)) == 6)
        self.equal()

    def test_large_values_that_changes_leave_out(self):
        """PostgreSQL does not send them again; the item has them, or they are read."""
        self.table()
        self.sql(f"""ALTER TABLE {self.name} ALTER note SET STORAGE EXTERNAL;
            INSERT INTO {self.name} SELECT i, 0, repeat(chr(64 + i), 5000) FROM generate_series(1, 20) i""")
        self.run_pair(protect="false")
        for _ in range(5):  # Also while the rows are copied.
            self.sql(f"UPDATE {self.name} SET n = n + 1")
        self.equal()
        self.wait_until_live()
        _world.fastpath.do("item", "delete", self.name, "--key", "3")
        self.sql(f"UPDATE {self.name} SET n = n + 1 WHERE id = 3")
        self.equal()
        self.sql(f"UPDATE {self.name} SET id = id + 100 WHERE id < 5")
        self.equal()

    def test_attributes_of_fastpath_stay(self):
        self.table(rows=2)
        self.run_pair()
        self.wait_until_live()
        self.equal()
        _world.fastpath.do("item", "update", self.name, "--key", "1", "--set", 'seen="yes"')
        self.sql(f"UPDATE {self.name} SET n = 9")
        pair.eventually("both are there", lambda: _world.fastpath.items(self.name) == pair.normal([
            {"id": 1, "n": 9, "note": "row 1", "seen": "yes"}, {"id": 2, "n": 9, "note": "row 2"}]))

    def test_truncate_removes_the_items(self):
        self.table(rows=300)
        self.run_pair()
        self.wait_until_live()
        self.equal()
        _world.fastpath.do("item", "put", self.name, '{"id": -5, "own": 1}')
        self.sql(f"TRUNCATE {self.name}; INSERT INTO {self.name} VALUES (7, 1, 'after')")
        pair.eventually("only the new row and Fastpath's own item are left", lambda: (
            _world.fastpath.items(self.name) == pair.normal([{"id": -5, "own": 1}, {"id": 7, "n": 1, "note": "after"}])))

    def test_kill_anything_under_load(self):
        self.table(rows=2000)
        self.run_pair()
        done = threading.Event()
        writer = threading.Thread(target=self._write, args=(done,))
        writer.start()
        try:
            for _ in range(pair.effort.amount(2, 3)):
                time.sleep(1)
                _world.fastpath.begin_one_split()
                self.daemon.kill()
                self.daemon.start()
                time.sleep(1)
                _world.postgres.kill()
                _world.postgres.start()
        finally:
            done.set()
            writer.join()
        _world.fastpath.await_splits()
        self.equal()

    def _write(self, done):
        """Every kind of change, by a generator whose seed is fixed; a killed server costs some."""
        turn = 0
        for _ in pair.effort.turns(done.is_set, 0.1):
            turn += 1
            try:
                self.sql(f"""BEGIN; SELECT setseed({turn % 1000 / 1000});
                    UPDATE {self.name} SET n = n + 1, note = 'turn {turn}' WHERE id % 97 = {turn % 97};
                    DELETE FROM {self.name} WHERE id % 89 = {turn % 89};
                    INSERT INTO {self.name} SELECT i, {turn}, NULL FROM generate_series({turn}, {turn} + 20) i
                        ON CONFLICT (id) DO UPDATE SET n = -1;
                    UPDATE {self.name} SET id = id + 10000 WHERE id = {turn + 5}; COMMIT""")
            except AssertionError:
                pass

    def test_a_slot_that_is_gone_means_copying_again(self):
        self.table(rows=100)
        self.run_pair()
        self.wait_until_live()
        self.equal()
        self.assertEqual(self.daemon.end(), 0)
        self.sql(f"""SELECT pg_drop_replication_slot('{self.name}');
            DELETE FROM {self.name} WHERE id <= 50; INSERT INTO {self.name} VALUES (1000, 1, 'unseen')""")
        self.daemon.start()
        self.equal()
        self.assertTrue(self.daemon.said("the replication slot is gone"))

    def test_a_slot_that_somebody_moved_means_copying_again(self):
        self.table(rows=10)
        self.run_pair()
        self.equal()
        self.assertEqual(self.daemon.end(), 0)
        self.sql(f"""DELETE FROM {self.name} WHERE id = 5; INSERT INTO {self.name} VALUES (11, 1, 'skipped')""")
        self.sql(f"SELECT pg_replication_slot_advance('{self.name}', pg_current_wal_lsn())")
        self.daemon.start()
        self.equal()

    def test_another_daemon_takes_over(self):
        self.table(rows=10)
        self.run_pair()
        self.equal()
        second = _world.daemon(self.name + "_2", mapping(self.name), slot=self.name)
        second.start()
        pair.eventually("the second one stands by", lambda: second.said("stands_by"))
        pair.support.suspend(self.daemon.process.pid)
        self.sql(f"UPDATE {self.name} SET n = 100")
        self.equal()
        self.daemon.signal(signal.SIGCONT)
        self.sql(f"UPDATE {self.name} SET n = 200")
        self.equal()
        pair.eventually("the first one stands by", lambda: self.daemon.said("stands_by"))

    def test_a_row_that_does_not_fit_stops_only_itself(self):
        self.table(rows=3)
        self.run_pair()
        self.equal()
        self.sql(f"UPDATE {self.name} SET note = repeat('x', 500000) WHERE id = 2")
        self.sql(f"INSERT INTO {self.name} VALUES (4, 4, 'goes on')")
        pair.eventually("the next row is there", lambda: len(_world.fastpath.items(self.name)) == 4)
        self.assertTrue(self.daemon.said("row_set_aside"))
        self.daemon.kill()  # It is remembered.
        self.daemon.start()
        self.sql(f"UPDATE {self.name} SET note = 'short' WHERE id = 2")
        self.equal()
        pair.eventually("it is settled", lambda: self.daemon.said("row_taken_again"))

    def test_a_new_column_with_a_default_reaches_old_rows(self):
        self.table(rows=50)
        self.run_pair(protect="false")
        self.wait_until_live()
        self.equal()
        self.sql(f"ALTER TABLE {self.name} ADD colour text DEFAULT 'red'")
        self.sql(f"UPDATE {self.name} SET n = 0 WHERE id = 1")
        self.equal()

    def test_partitions(self):
        """Changes of partitions that the stream does not report are copied."""
        self.sql(f"""CREATE TABLE {self.name} (id int, part int, note text, PRIMARY KEY (id, part)) PARTITION BY LIST (part);
            CREATE TABLE {self.name}_1 PARTITION OF {self.name} FOR VALUES IN (1);
            CREATE TABLE {self.name}_2 (note text, part int NOT NULL, id int NOT NULL, PRIMARY KEY (id, part));
            ALTER TABLE {self.name} ATTACH PARTITION {self.name}_2 FOR VALUES IN (2);
            INSERT INTO {self.name} SELECT i, 1 + i % 2, 'before' FROM generate_series(1, 20) i""")
        self.run_pair(key=("id", "part"))
        self.equal()
        self.wait_until_live()
        self.sql(f"UPDATE {self.name} SET part = 3 - part WHERE id < 6; INSERT INTO {self.name} VALUES (21, 2, 'new')")
        self.equal()
        self.sql(f"""CREATE TABLE {self.name}_3 PARTITION OF {self.name} FOR VALUES IN (3);
            INSERT INTO {self.name} VALUES (22, 3, 'of a new partition')""")
        self.equal()
        self.sql(f"TRUNCATE {self.name}_1")
        self.equal()
        self.sql(f"""CREATE TABLE {self.name}_4 (id int NOT NULL, part int NOT NULL, note text);
            INSERT INTO {self.name}_4 VALUES (23, 4, 'was there before');
            ALTER TABLE {self.name} ATTACH PARTITION {self.name}_4 FOR VALUES IN (4)""")
        self.equal()
        self.sql(f"ALTER TABLE {self.name} DETACH PARTITION {self.name}_2")
        self.equal()

    def test_a_mapping_that_was_away_is_copied_again(self):
        self.table(rows=5)
        self.run_pair()
        self.wait_until_live()
        self.equal()
        self.assertEqual(self.daemon.end(), 0)
        self.sql(f"CREATE TABLE {self.name}_other (id int PRIMARY KEY)")
        other = _world.daemon(self.name + "_other", mapping(self.name + "_other"), slot=self.name)
        other.start()
        pair.eventually("the other mapping is live", lambda: other.said("mapping_live"))
        self.sql(f"DELETE FROM {self.name} WHERE id = 1; UPDATE {self.name} SET n = 7 WHERE id = 2")
        position = self.sql("SELECT pg_current_wal_lsn()")
        pair.eventually("the change was passed over", lambda: self.sql(
            f"SELECT confirmed_flush_lsn >= '{position}' FROM pg_replication_slots "
            f"WHERE slot_name = '{self.name}'") == "t")
        self.assertEqual(other.end(), 0)
        self.daemon.start()
        self.equal()

    def test_a_transaction_appears_whole(self):
        """100 items, and nearly 4 MB: each commit changes all rows, so no reader may see two of them differ.
        Meanwhile a group splits."""
        for rows, size in ((100, 10), (40, 95_000)):
            with self.subTest(rows=rows, size=size):
                self.name = f"whole_{rows}"
                self.table("id int PRIMARY KEY, n int, note text")
                self.sql(f"INSERT INTO {self.name} SELECT i, 0, '' FROM generate_series(1, {rows}) i")
                self.run_pair(atomic="true")
                self.equal()
                self.wait_until_live()
                self._read_while_all_change(rows, size)
                self.equal()
                self.assertEqual(self.daemon.end(), 0)

    def _read_while_all_change(self, rows, size):
        done = threading.Event()

        def change():
            for _ in pair.effort.turns(done.is_set, 0.1):
                self.sql(f"UPDATE {self.name} SET n = n + 1, note = repeat(chr(65 + n % 26), {size})")
        writer = threading.Thread(target=change)
        writer.start()
        keys = "".join(f'{{"Get": {{"table": "{self.name}", "key": {{"id": {i}}}, "projection": "n"}}}}\n'
                       for i in range(1, rows + 1))
        seen = set()
        try:
            _world.fastpath.begin_one_split()
            while len(seen) < pair.effort.amount(6, 20):
                # The writer can outrun the pair, and a fresh read is then refused. Old items must be whole too.
                got = _world.fastpath.run("transact", "get", "--no-fresh", text=keys)
                self.assertEqual(got.returncode, 0, got.stderr)
                values = {pair.json.loads(line)["item"]["n"] for line in got.stdout.splitlines()}
                self.assertEqual(len(values), 1, "half of a transaction was seen")
                seen |= values
        finally:
            done.set()
            writer.join()

    def test_a_column_that_is_dropped_leaves_the_items(self):
        self.table(rows=20)
        self.run_pair()
        self.wait_until_live()
        self.equal()
        self.sql(f"ALTER TABLE {self.name} DROP note; UPDATE {self.name} SET n = 0 WHERE id = 1")
        self.equal()

    def test_a_mapping_that_lost_its_column_stops_until_it_is_back(self):
        self.table(rows=20)
        self.run_pair(attributes='{ note = "note" }')
        pair.eventually("all are there", lambda: len(_world.fastpath.items(self.name)) == 20)
        self.wait_until_live()
        self.sql(f"ALTER TABLE {self.name} RENAME note TO words; UPDATE {self.name} SET words = 'unseen'")
        pair.eventually("the mapping is stopped", lambda: self.daemon.said("mapping_stopped"))
        self.sql(f"ALTER TABLE {self.name} RENAME words TO note; UPDATE {self.name} SET note = 'seen' WHERE id = 1")
        notes = [{"id": i, "note": "seen" if i == 1 else "unseen"} for i in range(1, 21)]
        pair.eventually("it goes on", lambda: _world.fastpath.items(self.name) == pair.normal(notes))

    def test_a_renamed_label_of_an_enum_reaches_old_rows(self):
        self.sql(f"CREATE TYPE {self.name[:30]}_state AS ENUM ('open', 'paid')")
        self.table(f"id int PRIMARY KEY, state {self.name[:30]}_state")
        self.sql(f"INSERT INTO {self.name} VALUES (1, 'open'), (2, 'paid')")
        self.run_pair()
        self.wait_until_live()
        self.equal()
        self.sql(f"ALTER TYPE {self.name[:30]}_state RENAME VALUE 'paid' TO 'settled'")
        self.equal()

    def test_a_table_that_is_made_anew(self):
        self.table(rows=20)
        self.run_pair()
        self.wait_until_live()
        self.equal()
        self.sql(f"DROP TABLE {self.name}")
        self.table(rows=10)
        self.equal()
        self.sql(f"UPDATE {self.name} SET n = -1")
        self.equal()

    def test_a_table_of_fastpath_that_was_deleted_is_filled_again(self):
        self.table(rows=20)
        self.run_pair()
        self.wait_until_live()
        self.equal()
        self.assertEqual(self.daemon.end(), 0)
        _world.fastpath.do("table", "delete", self.name)
        self.daemon.start()
        self.equal()

    def test_a_forgotten_transaction_is_named(self):
        """PostgreSQL makes no slot while it is open."""
        self.table(rows=5)
        self.sql(f"BEGIN; UPDATE {self.name} SET n = 0; PREPARE TRANSACTION 'forgotten'")
        try:
            self.run_pair()
            pair.eventually("it is named", lambda: self.daemon.said("prepared transaction 'forgotten' of pair"))
        finally:
            self.sql("ROLLBACK PREPARED 'forgotten'")
        self.equal()

    def test_a_slot_without_a_limit_is_refused(self):
        self.table(rows=5)
        _world.postgres.set(max_slot_wal_keep_size=-1)
        self.sql("SELECT pg_reload_conf()")
        try:
            self.run_pair()
            self.assertEqual(self.daemon.process.wait(pair.PATIENCE_S), 1)
            self.assertTrue(self.daemon.said("ALTER SYSTEM SET max_slot_wal_keep_size"))
            config = self.daemon.config.read_text(encoding="utf-8")
            self.daemon.config.write_text(config.replace("[postgres]", "[postgres]\nunlimited_wal = true"), encoding="utf-8")
            self.daemon.start()
            self.equal()
        finally:
            _world.postgres.set(max_slot_wal_keep_size="1GB")
            self.sql("SELECT pg_reload_conf()")

    def test_commands_that_copy_again_and_leave(self):
        self.table(rows=50)
        self.run_pair(protect="false")
        self.wait_until_live()
        self.equal()
        _world.fastpath.do("item", "update", self.name, "--key", "1", "--set", "n=99")  # Behind the pair's back.
        self.daemon.do("backfill", self.name)
        self.equal()
        self.assertIn("still follows", self.daemon.run("drop").stderr)
        self.assertEqual(self.daemon.end(), 0)
        self.daemon.do("drop", "--forget")
        self.assertEqual(self.sql("SELECT count(*) FROM pg_replication_slots"), "0")
        self.assertEqual(self.sql(f"SELECT count(*) FROM pg_publication WHERE pubname = '{self.name}'"), "0")
        remembered = [item for item in _world.fastpath.items("fastpath_pair") if f'"{self.name}' in item]
        self.assertEqual(remembered, [])
        self.sql(f"DELETE FROM {self.name} WHERE id < 10")
        self.daemon.start()
        self.equal()


def main():
    global _world
    _world = pair.World(nodes=int(os.environ.get("FASTPATH_PAIR_NODES", "1")))
    program = unittest.main(module=__name__, argv=["pair", *sys.argv[1:]], exit=False, warnings="ignore")
    passed = program.result.wasSuccessful()
    _world.stop(keep_data=not passed)
    sys.exit(0 if passed else 1)


if __name__ == "__main__":
    # The tests import this file by its name, and share that module's world.
    import pair_test
    pair_test.main()
