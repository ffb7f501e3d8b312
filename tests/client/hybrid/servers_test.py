"""The pair beside other users of a server, and on servers that were set back or have failed over."""

import shutil
import subprocess

import pair
import served


class NeighboursTest(served.Case):
    def set_standbys(self, names):
        self.server.set(synchronous_standby_names=f"'{names}'")
        self.sql("SELECT pg_reload_conf()")
        pair.eventually("the server has it", lambda: self.sql("SHOW synchronous_standby_names") == names)

    def test_a_new_pair_is_no_synchronous_standby(self):
        self.goods()
        self.configure()
        self.addCleanup(self.set_standbys, "")
        for names in ("*", 'ANY 1 (east, "Fastpath-Pair")'):
            self.set_standbys(names)
            self.assert_refused("synchronous standby")

    def test_a_running_pair_acknowledges_no_commit(self):
        self.goods()
        self.follow()
        self.addCleanup(self.set_standbys, "")
        self.set_standbys("*")
        pair.eventually("the daemon warns", lambda: self.metric("warnings") == 1)
        self.assertEqual(self.daemon.end(), 0)
        self.daemon.start()
        writer = subprocess.Popen([pair.PG_BIN / "psql", "-qX", self.url(), "-c", f"UPDATE {self.name} SET price = 77"])
        pair.eventually("the row arrives", lambda: "77" in self.world.fastpath.items(self.name)[0])
        self.assertEqual(self.wait(), 200)
        position = self.sql("SELECT pg_current_wal_flush_lsn()")
        pair.eventually("the daemon has reported it", lambda: self.sql(
            f"SELECT write_lsn >= '{position}' FROM pg_stat_replication") == "t")
        self.assertEqual(self.sql("SELECT sync_state FROM pg_stat_replication"), "async")
        self.assertEqual(self.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"), "1")
        self.sql("SELECT pg_logical_emit_message(false, '', repeat('x', 70000000)), pg_switch_wal()")
        pair.eventually("the slot moves all the same", lambda: self.sql(
            f"SELECT confirmed_flush_lsn > '{position}' FROM pg_replication_slots") == "t")
        self.set_standbys("")
        self.assertEqual(writer.wait(pair.PATIENCE_S), 0)
        self.assert_equal()
        self.assertEqual(self.daemon.count("backfill_needed"), 1)

    def test_the_reader_of_another_slot_is_left_alone(self):
        self.goods()
        self.configure()
        self.sql("CREATE PUBLICATION $t_theirs")
        for plugin, options in (("test_decoding", []),
                                ("pgoutput", ["-o", "proto_version=1", "-o", f"publication_names={self.name}_theirs"])):
            self.sql(f"SELECT pg_create_logical_replication_slot('$t', '{plugin}')")
            other = subprocess.Popen([pair.PG_BIN / "pg_recvlogical", "-d", self.url(), "-S", self.name, "--start", "-n",
                                      "-f", "/dev/null", *options], stderr=subprocess.DEVNULL)
            self.addCleanup(other.kill)
            reader = "SELECT active_pid FROM pg_replication_slots"
            pair.eventually("the other program reads", lambda: self.sql(reader))
            process = self.sql(reader)
            self.daemon.start()
            self.assertEqual(self.daemon.process.wait(pair.PATIENCE_S), 1)
            self.assertEqual(self.daemon.run("drop").returncode, 1)
            self.assertEqual(self.sql(reader), process)
            other.kill()
            other.wait()
            self.world.end_daemons()
        self.assertEqual(self.daemon.count("is another program's"), 2)

    def test_a_copy_gives_way_and_goes_on(self):
        self.goods(rows=4500)
        self.configure()
        self.daemon.start("--backfill-rows-per-second", "1")  # The copy would hold its lock for ten minutes.
        pair.eventually("a page is copied", lambda: self.state()["rows_copied"] > 0)
        copy = self.state()["copy"]
        self.sql(f"SET lock_timeout = '{pair.PATIENCE_S}s'; ALTER TABLE $t ADD note text")
        self.assertEqual(self.daemon.end(), 0)
        self.daemon.start()
        self.assert_equal()
        self.assertEqual(self.state()["copy"], copy)

    def test_a_query_of_the_stream_gives_way(self):
        self.goods()
        self.sql("CREATE FUNCTION $t_slow(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS"
                 "'BEGIN PERFORM pg_sleep(n / 100); RETURN n; END'")
        self.follow('[[mapping]]\nname = "$t"\nkey = { id = "{id}" }\nquery = "SELECT id, $t_slow(price) AS price FROM $t"')
        self.sql("UPDATE $t SET price = 50000 WHERE id = 1")
        pair.eventually("the query runs", lambda: self.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"))
        self.sql(f"SET lock_timeout = '{pair.PATIENCE_S}s'; BEGIN; LOCK $t; UPDATE $t SET price = 7; COMMIT")
        self.assert_equal(rows="(SELECT id, price FROM $t)")

    def test_an_encoding_that_could_end_the_stream(self):
        self.sql("CREATE DATABASE $t ENCODING WIN1252 TEMPLATE template0")
        subprocess.run([pair.PG_BIN / "psql", "-qX", self.url(database=self.name), "-c",
                        f"CREATE TABLE {self.name} ({served.GOODS})"], check=True)
        self.configure()
        self.edit("dbname=postgres", f"dbname={self.name}")
        self.assert_refused("WIN1252")


class HistoryTest(served.Case):
    def write_much(self):
        self.sql("SELECT pg_logical_emit_message(true, '', repeat('x', 3000000))")

    def set_back(self, before, after):
        """The daemon sees `before`. Then the disk is put back, and the server commits `after` without the daemon."""
        self.goods()
        self.follow()
        data, saved = self.server.folder / "data", self.server.folder / "saved"
        self.server.stop()
        subprocess.run(["cp", "-a", data, saved], check=True)
        self.server.start()
        self.sql(before)
        self.assert_equal()
        self.assertEqual(self.daemon.end(), 0)
        self.server.stop()
        shutil.rmtree(data)
        saved.rename(data)
        self.server.start()
        self.sql(after)
        self.write_much()
        self.daemon.start()
        self.assert_equal()
        self.assertTrue(self.daemon.said("it was set back"))

    def test_a_disk_snapshot_lacks_commits(self):
        self.set_back("UPDATE $t SET price = 100; INSERT INTO $t VALUES (9)", "SELECT")

    def test_a_disk_snapshot_gets_other_commits(self):
        self.set_back("SELECT pg_logical_emit_message(true, '', repeat('x', 100000))", "UPDATE $t SET price = 200")

    def test_a_crash_repeats_the_log_without_a_copy(self):
        self.goods()
        self.follow()
        for _ in range(2):
            self.sql("UPDATE $t SET price = price + 1")
            self.write_much()
            self.assert_equal()
            self.server.kill()
            self.server.start()
        self.assert_equal()
        self.assertEqual(self.daemon.count("backfill_needed"), 1)

    def test_a_crash_loses_the_log_up_to_which_a_copy_was_decided(self):
        """The stream leaves earlier commits to the copy, so it must not trust a position that the log has not reached."""
        self.goods()
        self.follow()
        self.assertEqual(self.daemon.end(), 0)
        self.world.fastpath.do("item", "update", "fastpath_pair", "--key", f'"{self.name}/mapping/{self.name}"',
                               "--set", f"shape_at={2 ** 40}")
        self.daemon.start()
        self.assertEqual(self.wait(), 200)
        self.sql("UPDATE $t SET price = 0")
        self.assert_equal()

    def fail_over(self, lose_commits):
        self.goods()
        link = pair.Link(next(self.world.ports), self.server.port)
        standby = pair.Postgres(self.world.folder / self.name, next(self.world.ports), primary=link)
        self.addCleanup(self.world.postgres.start)
        self.addCleanup(standby.kill)
        self.sql("SELECT pg_create_physical_replication_slot('standby')")
        standby.run(f"""ALTER SYSTEM SET primary_conninfo = 'host=127.0.0.1 port={link.port} user=pair dbname=postgres';
            ALTER SYSTEM SET primary_slot_name = standby; ALTER SYSTEM SET hot_standby_feedback = on;
            ALTER SYSTEM SET sync_replication_slots = on""")
        standby.stop()
        standby.start()
        self.follow(ports=[self.server.port, standby.port])

        def synchronised():
            self.sql("UPDATE $t SET price = price + 1; SELECT pg_log_standby_snapshot()")
            return standby.run("SELECT count(*) FROM pg_replication_slots WHERE synced AND NOT temporary") == "1"
        pair.eventually("the standby has the slot", synchronised)
        if lose_commits:
            link.close()
            self.sql("UPDATE $t SET price = -1")
            self.assert_equal()
            self.server.kill()
        else:
            self.server.stop()  # It sends all its log first.
        standby.run("SELECT pg_promote()")
        self.server = standby
        self.sql("DELETE FROM $t WHERE id = 1")
        self.assert_equal()
        return self.daemon.count("backfill_needed") - 1

    @served.since_postgres(17)
    def test_a_failover_slot_needs_no_copy(self):
        self.assertEqual(self.fail_over(lose_commits=False), 0)

    @served.since_postgres(17)
    def test_a_failover_that_loses_commits_needs_one(self):
        self.assertEqual(self.fail_over(lose_commits=True), 1)

    @served.since_postgres(18)
    def test_an_idle_slot_is_made_again(self):
        self.goods()
        self.follow()
        self.assertEqual(self.daemon.end(), 0)
        self.addCleanup(self.sql, "ALTER SYSTEM RESET idle_replication_slot_timeout; SELECT pg_reload_conf()")
        self.sql("DELETE FROM $t WHERE id = 1; ALTER SYSTEM SET idle_replication_slot_timeout = 1; SELECT pg_reload_conf()")
        pair.eventually("the slot is lost", lambda: self.sql(
            "CHECKPOINT; SELECT invalidation_reason FROM pg_replication_slots") == "idle_timeout")
        self.assertIn("idle_replication_slot_timeout is 1s", self.daemon.run("check").stdout)
        self.daemon.start()
        self.assert_equal()
        self.assertTrue(self.daemon.said("idle_replication_slot_timeout"))


if __name__ == "__main__":
    served.main()
