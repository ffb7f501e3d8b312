"""`verify` and `load` hold up no statement of the application, go on afterwards, and do not trust a
snapshot that is older than a rewrite of the table."""

import subprocess

import pair
import verifying

# The readers would hold on for at least 30 s. This limit only ends a test that fails.
IMPATIENT = "SET statement_timeout = '20s';"
GATE = "SELECT pg_advisory_xact_lock(1)"


class GiveWayTest(verifying.Case):
    def gated(self):
        """A table of 1,000 rows, and a mapping whose readers stop at row 900 while a session holds GATE."""
        self.make_table(1000)
        self.sql(f"""ANALYZE {self.name};
            CREATE OR REPLACE FUNCTION gate(id int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
            IF id = 900 THEN PERFORM pg_advisory_xact_lock_shared(1); END IF; RETURN id; END $$""")
        return (f'[[mapping]]\nname = "{self.name}"\nprotect = false\nkey = {{ id = "{{id}}" }}\n'
                f'query = "SELECT t.id, t.n, t.note, gate(t.id) AS passed FROM public.{self.name} t"\n')

    def await_waiting(self, lock):
        pair.eventually("the reader waits", lambda: self.sql(
            f"SELECT count(*) FROM pg_locks WHERE NOT granted AND locktype = '{lock}'") != "0")

    def verify_in_snapshot(self, *arguments):
        """Starts `verify`, which finds a difference. Its snapshot stays open until the daemon starts again."""
        self.make_table(10)
        self.follow()
        self.damage(3)
        self.daemon.end()
        verify = self.command("verify", "--json", *arguments)
        pair.eventually("the snapshot is made", lambda: self.sql(
            "SELECT count(*) FROM pg_stat_activity WHERE state = 'idle in transaction' "
            "AND query LIKE '%SET TRANSACTION SNAPSHOT%'") != "0")
        return verify

    def test_verify_lets_a_lock_pass_and_goes_on(self):
        self.follow(self.gated())
        self.damage(3)
        self.damage(950)
        with self.holding(GATE):
            verify = self.command("verify", "--json")
            self.await_waiting("advisory")
            self.sql(f"{IMPATIENT} BEGIN; LOCK TABLE {self.name}; COMMIT")
        found, summary = self.report(verify, 1)
        self.assertEqual((found, summary["rows"]), ([("stale", "3"), ("stale", "950")], 1000))

    def test_a_snapshot_lets_a_new_index_pass(self):
        verify = self.verify_in_snapshot()
        self.sql(f"{IMPATIENT} CREATE INDEX CONCURRENTLY ON {self.name} (n)")
        self.daemon.start()
        self.assertEqual(self.report(verify, 1)[0], [("stale", "3")])

    def test_a_rewritten_table_is_not_taken_for_empty(self):
        verify = self.verify_in_snapshot("--repair")
        self.sql(f"ALTER TABLE {self.name} ALTER n TYPE int USING n + 0")
        self.daemon.start()
        printed, _ = verify.communicate(timeout=pair.PATIENCE_S)  # It fails if the daemon copies the rows again.
        self.assertNotIn('"extra"', printed)
        self.world.wait_until_equal(self.name)

    def test_a_stop_ends_the_statement_of_a_copy(self):
        self.configure(self.gated())
        with self.holding(GATE):
            self.daemon.start()
            self.await_waiting("advisory")
            self.daemon.process.terminate()
            # The statement would wait for 60 s. This limit only ends a test that fails.
            self.assertEqual(self.daemon.process.wait(45), 0)

    def test_load_lets_a_migration_pass_and_goes_on(self):
        self.configure(self.gated())
        with self.holding(GATE):
            load = self.command("load")
            self.await_waiting("advisory")
            self.sql(f"{IMPATIENT} BEGIN; ALTER TABLE {self.name} ADD other int;"
                     f"DELETE FROM {self.name} WHERE id IN (1, 999); COMMIT")
        self.assertEqual(self.output(load, 0), f"{self.name}: 999 rows\n")  # It had read row 1 before.
        self.assertEqual(len(self.world.fastpath.items(self.name)), 999)

    def test_load_begins_again_after_a_rewrite(self):
        self.configure(self.gated())
        with self.holding(GATE):
            load = self.command("load")
            self.await_waiting("advisory")
            self.sql(f"{IMPATIENT} BEGIN; DELETE FROM {self.name} WHERE id = 1;"
                     f"ALTER TABLE {self.name} ALTER n TYPE int USING n * 100; COMMIT")
        self.assertEqual(self.output(load, 0), f"{self.name}: 999 rows\n")
        self.world.wait_until_equal(f"(SELECT *, id AS passed FROM {self.name})", self.name)

    def test_load_behind_a_rewrite_sees_the_rows(self):
        self.make_table(10)
        self.configure()
        with self.holding(f"ALTER TABLE {self.name} ALTER n TYPE int USING n * 100"):
            load = self.command("load")
            self.await_waiting("relation")
        self.assertEqual(self.output(load, 0), f"{self.name}: 10 rows\n")
        self.world.wait_until_equal(self.name)

    def test_partitions_without_a_key_are_read_once(self):
        """Both partitions have rows at the same places, and more than one page has."""
        self.sql(f"CREATE TABLE {self.name} (id int, note text) PARTITION BY LIST ((id % 2));"
                 f"ALTER TABLE {self.name} REPLICA IDENTITY FULL;" + "".join(
                     f"CREATE TABLE part_{i} PARTITION OF {self.name} FOR VALUES IN ({i}) WITH (fillfactor = {fill});"
                     f"ALTER TABLE part_{i} REPLICA IDENTITY FULL;" for i, fill in enumerate((100, 20))) +
                 f"INSERT INTO {self.name} SELECT i, 'x' FROM generate_series(1, 7000) i")
        self.configure()
        self.assertEqual(self.output(self.command("load"), 0), f"{self.name}: 7000 rows\n")
        self.assertEqual(len(self.world.fastpath.items(self.name)), 7000)

    def test_progress_without_an_estimate_names_no_total(self):
        self.make_table(4100)
        self.follow()
        self.daemon.end()
        self.daemon.process = subprocess.Popen(
            [pair.BIN / "fastpath-pair", "run", "--config", self.daemon.config, "--backfill-rows-per-second", "100"],
            stderr=subprocess.DEVNULL)
        backfill = self.command("backfill", self.name)
        self.assertRegex(next(line for line in backfill.stderr if line[0].isdigit()), r"^\d+ rows\n")


if __name__ == "__main__":
    verifying.main()
