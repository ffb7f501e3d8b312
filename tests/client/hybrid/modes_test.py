"""`fastpath-pair mode`, `shape` and `read-only` on a real pair, while programs write to both stores.

FASTPATH_MOVES sets the number of moves with kills of the command and the daemon at random times."""

import decimal
import json
import os
import random
import re
import signal
import subprocess
import sys
import time
import unittest

import both_stores
import pair
from both_stores import refusal

MOVES = int(os.environ.get("FASTPATH_MOVES", pair.effort.amount(1, 20)))
AT_ONCE = ("--compared-reads", "0")
PAUSED = "ThrottlingException"
STEPS = ["pausing writes to Fastpath", "draining write-behind", "pausing writes to PostgreSQL", "draining the projector",
         "verifying", "turning", "resuming"]


def from_manual(function):
    names = {}
    exec(re.search(r"```python\n(.*?)```", (pair.ROOT / "cluster/manual/postgresql/MOVING.md").read_text(encoding="utf-8"), re.S)[1], names)
    return names[function]


class ModesTest(unittest.TestCase):
    maxDiff = None
    world = None

    def begin(self, name, sql="CREATE TABLE @ (id serial PRIMARY KEY, n int)", more=""):
        """Follows a table. @ stands for its name."""
        self.name, self.writers = name, []
        self.sql(sql)
        self.mappings = ('[[mapping]]\nname = "@"\nfrom = "public.@"\nkey = { id = "{id}" }\nprotect = false\n' + more).replace("@", name)
        self.daemon = self.world.daemon(name, self.mappings)
        self.addCleanup(self.world.end_daemons)
        self.daemon.add_row_ids(self.sql)
        self.daemon.start()
        self.db = both_stores.dynamodb(self.world.fastpath)
        self.table, self.state = self.db.Table(name), self.db.Table("fastpath_pair")
        self.psql = self.connect()
        pair.eventually("the rows are copied", lambda: self.daemon.count("mapping_live") == self.mappings.count("[[mapping]]"))

    def sql(self, text):
        return self.world.postgres.run(text.replace("@", self.name))

    def connect(self):
        psql = both_stores.Psql(self.world.postgres)
        self.addCleanup(psql.close)
        return lambda text: psql.refusal(text.replace("@", self.name))

    def set(self, key, attribute, value, table=None):
        return refusal((table or self.table).update_item, Key={"id": key}, UpdateExpression="SET #a = :v",
                       ExpressionAttributeNames={"#a": attribute}, ExpressionAttributeValues={":v": value})

    def item(self, key):
        return self.table.get_item(Key={"id": key}, ConsistentRead=True).get("Item", {})

    def mode(self, *arguments):
        self.daemon.do("mode", self.name, *arguments, "--timeout", str(pair.PATIENCE_S))

    def shown(self):
        return json.loads(self.daemon.run("mode", self.name, "--json").stdout)

    def refuses(self, words, *arguments, code=1):
        done = self.daemon.run(*(each.replace("@", self.name) for each in arguments))
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertIn(words, done.stdout + done.stderr)

    def run_until(self, step, *arguments):
        """Starts a command, and returns it once it has begun the step."""
        command = subprocess.Popen([pair.BIN / "fastpath-pair", *arguments, "--config", self.daemon.config],
                                   stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        self.addCleanup(command.communicate)
        self.addCleanup(command.kill)
        said = []
        while step and not any(step in line for line in said):
            said.append(command.stderr.readline())
            self.assertTrue(said[-1], said)
        return command

    def load(self):
        self.writers = [both_stores.Writer(self.world.postgres, self.table, range(first, first + 40)) for first in (100, 200)]
        for writer in self.writers:
            self.addCleanup(writer.end)
        self.leads("postgres")

    def leads(self, store):
        for writer in self.writers:
            writer.wait_for_writes(store)

    def check_journal(self):
        journal = pair.normal(item for writer in self.writers for item in writer.end())
        self.world.wait_until_equal(self.name)
        self.assertEqual(self.world.postgres.rows(self.name), journal)

    def test_a_move_names_what_it_gives_up(self):
        self.begin("strict", "CREATE TABLE @_owners (id int PRIMARY KEY); CREATE TABLE @ (id int PRIMARY KEY, n int UNIQUE CHECK (n > 0), "
                   "owner int REFERENCES @_owners, pan_token text NOT NULL, UNIQUE (id, owner))", 'leave = ["pan_token"]\n')
        self.mode("fastpath-reads")
        refused = self.daemon.run("mode", "strict", "fastpath", *AT_ONCE)
        options = refused.stderr.split("add:")[1].split()
        self.assertEqual((refused.returncode, options[1::2]), (1, ["pan_token", "strict_n_check", "strict_n_key", "strict_owner_fkey"]))
        self.refuses("strict_owner_fkey: FOREIGN KEY", "mode", "@", "fastpath", *AT_ONCE, *options[:-2])
        self.mode("fastpath", *AT_ONCE, *options)
        self.refuses("add: --without pan_token", "mode", "@", "fastpath-only", "--confirm", "@")
        self.mode("fastpath-only", "--confirm", self.name, "--without", "pan_token")

    def test_a_dump_that_is_restored_while_fastpath_leads_is_noticed_and_overwritten(self):
        self.begin("dumped", "CREATE TABLE @ (id int PRIMARY KEY, n int); INSERT INTO @ VALUES (1, 1), (2, 2), (3, 3)")
        self.mode("fastpath-reads")
        self.mode("fastpath", *AT_ONCE)
        url = f"host=127.0.0.1 port={self.world.postgres.port} dbname=postgres user=pair"
        dump = subprocess.check_output([pair.PG_BIN / "pg_dump", "--clean", "--table", "dumped", url])
        self.set(1, "n", 7)
        self.set(4, "n", 4)
        self.table.delete_item(Key={"id": 2})
        self.world.wait_until_equal(self.name)
        subprocess.run([pair.PG_BIN / "psql", "--quiet", url], input=dump, check=True, capture_output=True)
        pair.eventually("status says so", lambda: "was restored" in self.daemon.run("status").stdout)
        self.refuses("--take-over", "mode", "@", "fastpath-reads", *AT_ONCE)
        self.mode("fastpath", "--take-over")
        self.assertEqual(self.sql("SELECT string_agg(id || '=' || n, ' ' ORDER BY id) FROM @"), "1=7 3=3 4=4")
        self.assertIsNone(self.set(1, "n", 8))
        pair.eventually("the pair is healthy", lambda: self.daemon.run("status").returncode == 0)
        self.mode("fastpath-reads", *AT_ONCE)

    def test_a_guard_with_a_hole_is_noticed_and_mended(self):
        self.begin("holed", "CREATE TABLE @ (id int PRIMARY KEY, n int) PARTITION BY RANGE (id); "
                            "CREATE TABLE @_all PARTITION OF @ DEFAULT; INSERT INTO @ VALUES (1, 1), (2, 2)")
        self.mode("fastpath-reads")
        self.mode("fastpath", *AT_ONCE)
        prefix = self.sql("SELECT left(tgname, -5) FROM pg_trigger WHERE tgrelid = '@'::regclass AND tgname LIKE '%rows%write'")
        for damage in ("ALTER TABLE @_all DISABLE TRIGGER USER; DELETE FROM @",
                       f"DROP TRIGGER {prefix}update ON @; UPDATE @ SET n = 9",
                       f"DROP TRIGGER {prefix}truncate ON @; DROP TRIGGER {prefix}truncate ON @_all; TRUNCATE @"):
            self.sql(damage)
            pair.eventually("status says so", lambda: "takes other writes" in self.daemon.run("status").stdout)
            self.mode("fastpath", "--take-over")
            self.assertEqual(self.sql("SELECT string_agg(id || '=' || n, ' ' ORDER BY id) FROM @"), "1=1 2=2")
            pair.eventually("the pair is healthy", lambda: self.daemon.run("status").returncode == 0)

    def test_a_move_demands_compared_reads_and_finds_planted_mismatches(self):
        self.begin("whole", "CREATE TABLE @ (id int PRIMARY KEY, n int); INSERT INTO @ SELECT i, 0 FROM generate_series(1, 50) i")
        self.set(1, "n", 7)
        self.table.delete_item(Key={"id": 2})
        self.table.put_item(Item={"id": 99, "n": 0})
        self.mode("postgres")
        self.assertEqual(from_manual("mode_of")(self.state, "whole", "whole"), ("postgres", "whole"))
        compare = from_manual("compare")

        def read(keys):
            pair.eventually("there is room", lambda: not refusal(compare, state=self.state, entity="whole", keys=keys, slot="whole"))
        read([{"id": 3}, {"id": 98}, {"id": True}, {"id": "x"}, {"other": 1}, 5])
        pair.eventually("two reads count", lambda: self.shown()["clean_reads"] == 2)
        read([{"id": key} for key in (1, 2, 3, 99)])
        pair.eventually("all three are found", lambda: self.shown()["mismatches"] == 3)
        self.refuses("the next one is fastpath-reads", "mode", "@", "fastpath")
        self.mode("fastpath-reads")
        self.refuses("has 0 compared reads without a mismatch, and needs 100000", "mode", "@", "fastpath")
        self.refuses("id=1 n: PostgreSQL has 0, Fastpath has 7", "mode", "@", "fastpath", *AT_ONCE)
        self.sql("INSERT INTO @ VALUES (99, 0); DELETE FROM @")
        self.load()
        while self.shown()["clean_reads"] < pair.effort.amount(5000, 100_000):  # The rows keep changing.
            read([{"id": 100 + i % 140} for i in range(pair.effort.amount(5600, 15_000))])
            self.assertEqual(self.shown()["mismatches"], 3)
        self.mode("fastpath", *pair.effort.amount(("--compared-reads", "5000"), ()))
        self.leads("fastpath")
        self.refuses("and needs 100000. If the way back", "mode", "@", "fastpath-reads")
        while self.shown()["clean_reads"] < 500:  # A change that is still owed is no mismatch.
            read([{"id": key} for key in range(100, 240)])
            self.assertEqual(self.shown()["mismatches"], 0)
        self.check_journal()
        for key in (5, 6):
            self.set(key, "n", 1)
        self.daemon.do("owed", "--wait")
        self.sql("""BEGIN; ALTER TABLE @ DISABLE TRIGGER USER; UPDATE @ SET n = 2 WHERE id = 5; DELETE FROM @ WHERE id = 6;
                    INSERT INTO @ VALUES (7, 1); ALTER TABLE @ ENABLE TRIGGER USER; COMMIT""")
        read([{"id": key} for key in (5, 6, 7)])
        pair.eventually("all three are found", lambda: self.shown()["mismatches"] == 3)
        self.refuses("The latest mismatch", "mode", "@", "fastpath-reads", "--compared-reads", "1")
        for key in (5, 6, 7):
            self.set(key, "n", 3)

        self.refuses("--confirm whole", "mode", "@", "fastpath-only", "--confirm", "yes")
        self.mode("fastpath-only", "--confirm", "whole")
        self.refuses("no way back", "mode", "@", "fastpath")
        self.assertIsNone(self.set(1, "n", 1))
        self.daemon.do("owed", "--wait")
        self.assertEqual(self.sql("SELECT count(*) FROM @_left WHERE id = 1"), "0")
        self.assertEqual(self.psql("SELECT FROM @"), "42P01")
        self.assertEqual(self.daemon.end(), 0)
        self.daemon.do("drop", "--forget")
        self.assertEqual(self.shown()["mode"], "fastpath-only")
        self.refuses("whole", "load")
        for options in (["--project"], ["--write-behind", "n"]):
            with self.assertRaisesRegex(AssertionError, "has left its pair"):
                self.world.fastpath.do("table", "update", "whole", *options)

    def test_a_table_from_before_the_last_move_leaves_its_pair_again(self):
        self.begin("again")
        self.mode("fastpath", *AT_ONCE)
        backup = self.world.fastpath.data / "again"
        self.world.fastpath.do("backup", "create", backup, "--table", "again")
        self.mode("fastpath-only", "--confirm", "again")
        self.world.fastpath.do("table", "delete", "again")
        self.world.fastpath.do("backup", "restore", backup)
        self.refuses("run `fastpath-pair mode again fastpath-only`", "status")
        self.mode("fastpath-only")
        self.assertIsNone(self.set(1, "n", 1))
        self.daemon.do("status")

    def test_only_one_pair_leads_a_table_and_its_readers_keep_it_fed(self):
        self.begin("cards")
        self.mode("fastpath", *AT_ONCE)
        west = self.world.daemon("west", self.mappings.replace('name = "cards"', 'name = "west_cards"'))
        west.start()
        pair.eventually("the rows are copied", lambda: west.count("mapping_live") == 1)
        refused = west.run("mode", "west_cards", "fastpath", *AT_ONCE)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("another pair writes", refused.stderr)
        self.sql("CREATE VIEW active_@ AS TABLE @; CREATE TABLE charges (card int REFERENCES @)")
        self.refuses("the foreign key charges_card_fkey of charges, the publication west, the view active_cards",
                     "mode", "@", "fastpath-only", "--confirm", "@")
        self.assertIsNone(self.set(1, "n", 1))
        pair.eventually("PostgreSQL is still fed", lambda: self.sql("SELECT n FROM @") == "1")

        self.assertEqual(self.daemon.end(), 0)  # The leading cluster is lost.
        self.sql(refused.stderr.split("run: ")[1])
        west.do("mode", "west_cards", "fastpath", *AT_ONCE)
        self.assertIsNone(self.set(1, "n", 2, self.db.Table("west_cards")))
        pair.eventually("west leads", lambda: self.sql("SELECT n FROM @") == "2")

    def test_a_column_added_while_fastpath_leads_is_reported_until_it_is_written(self):
        self.begin("grown", "CREATE TABLE @ (id int PRIMARY KEY, n int); INSERT INTO @ VALUES (1, 0), (2, 0), (3, 0)")
        self.mode("fastpath", *AT_ONCE)
        self.sql("ALTER TABLE @ ADD colour text")
        self.assertIsNone(self.set(1, "colour", "red"))
        pair.eventually("it is reported", lambda: self.daemon.said("new columns are not written behind (colour)"))
        self.mode("fastpath")
        self.assertIsNone(self.set(2, "colour", "blue"))
        self.daemon.do("owed", "--wait")
        self.assertEqual(self.sql("SELECT id, colour FROM @ ORDER BY id").split(), ["1|red", "2|blue", "3|"])
        self.assertEqual(self.psql("UPDATE @ SET colour = 'green'"), "55000")
        self.sql("ALTER TABLE @ ADD size int")
        self.assertIsNone(self.set(3, "size", 7))
        self.mode("fastpath-reads", *AT_ONCE)
        self.assertEqual(self.sql("SELECT size FROM @ WHERE id = 3"), "7")

    def test_a_move_does_not_trust_the_position_that_its_mark_returns(self):
        self.begin("marked")
        self.sql("""DO $$ DECLARE f regprocedure; BEGIN
                      FOR f IN SELECT oid FROM pg_proc WHERE proname = 'pg_logical_emit_message' LOOP
                        EXECUTE format('ALTER FUNCTION %s RENAME TO real_emit', f); END LOOP; END $$;
                    CREATE FUNCTION pg_catalog.pg_logical_emit_message(bool, text, text) RETURNS pg_lsn LANGUAGE sql
                      AS $$ SELECT real_emit($1, $2, $3) + 1e12 $$""")
        self.addCleanup(self.sql, "CREATE OR REPLACE FUNCTION pg_catalog.pg_logical_emit_message(bool, text, text) RETURNS pg_lsn "
                                  "LANGUAGE sql AS 'SELECT real_emit($1, $2, $3)'")
        self.mode("fastpath", *AT_ONCE)

    def test_a_move_that_is_killed_at_each_step_loses_nothing(self):
        self.begin("killed")
        self.mode("fastpath-reads")
        self.load()
        for mode, store in (("fastpath", "fastpath"), ("fastpath-reads", "postgres")):
            for step in STEPS:
                # A kill may come too late to stop the next steps.
                shown = self.shown()
                if shown["mode"] != mode or ("next" in shown and step in STEPS[-2:]):
                    command = self.run_until(step, "mode", self.name, mode, *AT_ONCE)
                    command.kill()
                    command.wait()
            self.mode(mode)
            self.leads(store)
        self.check_journal()
        self.assertEqual(self.sql("SELECT nextval('@_id_seq') > 200"), "t")
        self.assertEqual(self.sql("SELECT count(*) FROM pg_trigger WHERE tgrelid = '@'::regclass AND tgenabled <> 'D'"), "0")

    def test_moves_lose_nothing_while_groups_split(self):
        self.begin("divided")
        self.mode("fastpath-reads")
        self.load()
        for mode, store in (("fastpath", "fastpath"), ("fastpath-reads", "postgres")):
            command = self.run_until(STEPS[0], "mode", self.name, mode, *AT_ONCE)
            self.world.fastpath.split_all()
            self.assertEqual(command.wait(pair.PATIENCE_S), 0, command.stderr.read())
            self.leads(store)
        self.check_journal()
        self.world.fastpath.check_no_postponement()

    def test_random_kills_lose_nothing(self):
        self.begin("random")
        self.mode("fastpath-reads")
        self.load()
        for _ in range(MOVES):
            other = "fastpath-reads" if self.shown()["mode"] == "fastpath" else "fastpath"
            command = self.run_until(random.choice(STEPS), "mode", self.name, other, *AT_ONCE)
            time.sleep(random.expovariate(10))
            command.kill()
            if random.random() < 0.3:
                self.daemon.kill()
                self.daemon.start()
            time.sleep(0.2)
            mode = random.choice([other, self.shown()["mode"]])
            self.mode(mode, *AT_ONCE)
            self.leads("fastpath" if mode == "fastpath" else "postgres")
        self.check_journal()
        print([(writer.taken, writer.refused) for writer in self.writers])

    def test_a_suspended_daemon_and_a_suspended_command_undo_nothing(self):
        self.begin("suspended")
        self.mode("fastpath-reads")
        self.load()
        self.psql("BEGIN; LOCK @ IN ROW EXCLUSIVE MODE")
        command = self.run_until("pausing writes to PostgreSQL", "mode", self.name, "fastpath", *AT_ONCE)
        pair.support.suspend(command.pid)
        self.refuses("still runs", "read-only", "on", "--timeout", "1")
        self.sql("SELECT pg_terminate_backend(pid) FROM pg_locks WHERE locktype = 'advisory'")
        self.psql("COMMIT")
        self.refuses("`fastpath-pair mode suspended fastpath-reads` cancels it", "read-only", "on")
        self.mode("fastpath-reads")
        pair.support.suspend(self.daemon.process.pid)
        # The old daemon will find a new shape in its stream, and want to prepare the table again.
        self.sql("ALTER TABLE @ ADD COLUMN note text")
        self.leads("postgres")
        successor = self.world.daemon("successor", self.mappings, slot=self.name)
        successor.start()
        self.mode("fastpath", *AT_ONCE)
        self.leads("fastpath")
        self.daemon.signal(signal.SIGCONT)
        command.send_signal(signal.SIGCONT)
        self.assertEqual(command.wait(), 1)
        pair.eventually("the old daemon stands by", lambda: self.daemon.said("stands_by pair"))
        self.leads("fastpath")
        self.assertEqual((self.shown()["mode"], self.shown().get("next")), ("fastpath", None))

        pair.support.suspend(successor.process.pid)  # This one sleeps through the way back.
        stood_by = successor.count("stands_by pair")
        self.mode("fastpath-reads", *AT_ONCE)
        self.leads("postgres")
        successor.signal(signal.SIGCONT)
        pair.eventually("the successor stands by", lambda: successor.count("stands_by pair") > stood_by)
        self.leads("postgres")
        self.check_journal()

    def test_each_store_refuses_what_it_does_not_lead(self):
        self.begin("guarded", """
            CREATE TABLE @ (id int PRIMARY KEY, n numeric(9, 1), "it's $1" json, draft text, own text) PARTITION BY RANGE (id);
            CREATE TABLE @_part PARTITION OF @ DEFAULT; INSERT INTO @ VALUES (1, 1, '{}', 'old', ''), (2, 2, NULL, 'old', '')""",
                   'leave = ["own"]\nexists = "row"\nwrite_behind = { draft = "draft" }\n')
        self.mode("fastpath-reads")
        self.assertEqual(self.set(1, "n", 5), "ValidationException")
        self.assertEqual(self.psql("UPDATE @ SET draft = 'by hand'"), "55000")
        self.assertIsNone(self.psql("UPDATE @ SET n = 3, draft = draft"))
        self.assertIsNone(self.set(2, "draft", "new"))

        self.daemon.do("owed", "--wait")  # The short timeout below also limits the wait for write-behind.
        self.psql("BEGIN; UPDATE @ SET n = 4 WHERE id = 1")
        self.refuses("are still open: process", "mode", "@", "fastpath", "--timeout", "3", *AT_ONCE)
        self.assertIsNone(self.set(2, "draft", "new"))  # The pause has ended, though the transaction is still open.
        self.assertIsNone(self.psql("COMMIT"))
        self.mode("fastpath", *AT_ONCE)
        self.assertEqual([(self.item(key)["n"], self.item(key)["draft"]) for key in (1, 2)], [(4, "old"), (3, "new")])
        self.psql("SET session_replication_role = replica")
        for table in ("@", "@_part"):
            for write in ("INSERT INTO % VALUES (3)", "DELETE FROM %", "TRUNCATE %", "UPDATE % SET id = -id", "UPDATE % SET n = NULL",
                          """UPDATE % SET "it's $1" = '[]'"""):
                self.assertEqual(self.psql(write.replace("%", table)), "55000", write)
        self.assertIsNone(self.psql("UPDATE @ SET own = 'unmapped'"))

        self.set(3, "n", "no number")
        self.refuses("PostgreSQL has refused changes", "mode", "@", "postgres", "--accept-differences")
        self.assertIsNone(self.set(3, "n", decimal.Decimal("1.26")))
        self.refuses("id=3 n: PostgreSQL has 1.3, Fastpath has 1.26", "mode", "@", "postgres", *AT_ONCE)
        self.mode("postgres", "--accept-differences")
        self.assertEqual(pair.without_ids(self.item(3)), {"id": 3, "n": decimal.Decimal("1.3"), "row": True})
        self.assertEqual(self.set(3, "n", 5), "ValidationException")
        self.assertEqual(self.daemon.end(), 0)
        self.daemon.do("drop")
        self.assertIsNone(self.psql("UPDATE @ SET draft = 'by hand', n = 0"))

    def test_a_new_shape_is_verified_switched_and_switched_back(self):
        new = '[[mapping]]\nname = "shaped_v2"\nfrom = "public.shaped"\nkey = { id = "N#{id}" }\nattributes = { total = "n" }\n'
        new += "protect = false\n"
        self.begin("shaped", "CREATE TABLE @ (id int PRIMARY KEY, n int); INSERT INTO @ VALUES (1, 1)", new)
        self.mode("fastpath-reads")
        self.load()
        mode_of, items = from_manual("mode_of"), self.db.Table("shaped_v2")
        self.set("N#1", "total", 9, items)
        self.refuses("total: PostgreSQL has 1, Fastpath has 9", "shape", "@", "@_v2")
        self.assertEqual(mode_of(self.state, "shaped", "shaped")[1], "shaped")
        self.sql("DELETE FROM @ WHERE id = 1")
        self.daemon.do("shape", "shaped", "shaped_v2")
        self.assertEqual(mode_of(self.state, "shaped", "shaped")[1], "shaped_v2")
        self.assertEqual(self.set("N#1", "total", 9, items), "ValidationException")
        self.refuses("two shapes of one entity", "mode", "@", "fastpath", *AT_ONCE)
        self.refuses("there is no mapping", "shape", "@", "other", code=2)
        self.daemon.do("shape", "shaped", "shaped")
        self.assertEqual(mode_of(self.state, "shaped", "shaped")[1], "shaped")
        self.check_journal()

    def test_read_only_mode_drains_both_ways(self):
        self.begin("frozen", """CREATE TABLE @ (id int PRIMARY KEY, n int);
                   CREATE TABLE @_drafts (id int PRIMARY KEY, draft text); INSERT INTO @_drafts VALUES (1)""",
                   '[[mapping]]\nname = "@_drafts"\nfrom = "public.@_drafts"\nkey = { id = "{id}" }\nwrite_behind = { draft = "draft" }\n')
        drafts = self.db.Table("frozen_drafts")
        keyed = {"KeySchema": [{"AttributeName": "id", "KeyType": "HASH"}], "BillingMode": "PAY_PER_REQUEST",
                 "AttributeDefinitions": [{"AttributeName": "id", "AttributeType": "N"}]}
        unmapped, leases = (self.db.create_table(TableName=name, **keyed) for name in ("unmapped", "leases"))
        self.mode("fastpath-reads")
        self.load()
        self.refuses("--except frozen", "read-only", "on", "--except", "@")
        old_snapshot = self.connect()
        old_snapshot("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        self.psql("BEGIN; INSERT INTO @ VALUES (1, 1)")
        self.assertEqual(self.daemon.end(), 0)
        self.set(1, "draft", "owed", drafts)
        self.run_until("draining write-behind", "read-only", "on", "--except", "leases").kill()
        self.refuses("is starting", "read-only", code=0)
        self.refuses("read-only off", "drop")
        self.daemon.start()  # It has to get its lease in read-only mode.
        command = self.run_until("stopping writes to PostgreSQL", "read-only", "on", "--except", "leases")
        self.assertIsNone(self.psql("UPDATE @ SET n = 2 WHERE id = 1 \\; COMMIT"))
        self.assertEqual(command.wait(), 0)

        self.assertEqual(self.world.fastpath.items("frozen"), self.world.postgres.rows("frozen"))
        self.assertEqual((self.item(1)["n"], self.sql("SELECT draft FROM @_drafts")), (2, "owed"))
        self.assertEqual([self.set(1, "draft", "x", table) for table in (drafts, unmapped, leases)], [PAUSED, PAUSED, None])
        self.assertEqual((refusal(self.db.create_table, TableName="later", **keyed), refusal(unmapped.delete)), (PAUSED, PAUSED))
        self.assertEqual((old_snapshot("INSERT INTO @ VALUES (2)"), self.psql("TRUNCATE @_drafts")), ("25006", "25006"))
        self.refuses("read-only mode", "mode", "@", "fastpath", *AT_ONCE)
        self.sql("SET fastpath.migration = on; DELETE FROM @ WHERE id = 1")
        pair.eventually("the migration is projected", lambda: not self.item(1))
        self.psql("BEGIN; SELECT FROM @")  # A long reader must not hold up the end.
        self.daemon.do("read-only", "off")
        self.leads("postgres")
        self.assertIsNone(self.set(1, "draft", "x", unmapped))
        self.db.create_table(TableName="later", **keyed)
        self.check_journal()


if __name__ == "__main__":
    ModesTest.world = pair.World(nodes=int(os.environ.get("FASTPATH_PAIR_NODES", "1")))
    passed = unittest.main(exit=False, warnings="ignore").result.wasSuccessful()
    ModesTest.world.stop(keep_data=not passed)
    sys.exit(0 if passed else 1)
