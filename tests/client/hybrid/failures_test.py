"""Failures of PostgreSQL, Fastpath, the daemon and the network. After each of them every row equals its item: no
change is lost, no item is old, and no deleted row has an item. A writer changes rows all the time."""

import contextlib
import random
import signal
import sys
import threading
import time
import unittest

import pair

_world = None
SEED = int(pair.os.environ.get("FASTPATH_SEED", "1"))


class Writer:
    """Makes every kind of change until it is stopped. If a failure interrupts a statement, its outcome is unknown."""

    def __init__(self, server, table):
        self.server, self.table, self.turns = server, table, 0
        self._random = random.Random(SEED)
        self._done = threading.Event()
        self._thread = threading.Thread(target=self._run)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._done.set()
        self._thread.join()

    def wait_for(self, turns):
        until = self.turns + turns
        pair.eventually("the writer goes on", lambda: self.turns >= until)

    def _run(self):
        for _ in pair.effort.turns(self._done.is_set, 0.1):
            low, part, turn = self._random.randrange(3000), self._random.randrange(97), self.turns
            try:
                self.server().run(f"""BEGIN;
                    UPDATE {self.table} SET n = n + 1, note = 'turn {turn}' WHERE id % 97 = {part};
                    DELETE FROM {self.table} WHERE id BETWEEN {low} AND {low} + 10;
                    INSERT INTO {self.table} SELECT i, {turn}, repeat('large {turn} ', 400)
                        FROM generate_series({low}, {low} + 5) i;
                    UPDATE {self.table} SET n = -1 WHERE id = {low};
                    UPDATE {self.table} SET id = {low} + 5000 + {turn} * 10000 WHERE id = {low} + 5;
                    COMMIT""")
                self.turns += 1
            except AssertionError:
                time.sleep(0.1)


class FailuresTest(unittest.TestCase):
    def setUp(self):
        self.name = self._testMethodName.removeprefix("test_")[:40]
        self.server = _world.postgres
        self.daemon = None

    def tearDown(self):
        _world.end_daemons()

    def sql(self, text):
        return self.server.run(text)

    def begin(self, **more):
        self.sql(f"CREATE TABLE {self.name} (id bigint PRIMARY KEY, n int, note text);"
                 f"ALTER TABLE {self.name} ALTER note SET STORAGE EXTERNAL;"
                 f"INSERT INTO {self.name} SELECT i, i, 'row ' || i FROM generate_series(1, 2000) i")
        self.daemon = _world.daemon(self.name, f"""
            [[mapping]]
            name = "{self.name}"
            from = "{self.name}"
            key = {{ id = "{{id}}" }}
            protect = false""", **more)
        self.daemon.start()

    def live(self, times=1):
        pair.eventually("the mapping is live", lambda: self.daemon.count("mapping_live") >= times)

    def writer(self):
        return Writer(lambda: self.server, self.name)

    def equal(self):
        _world.wait_until_equal(self.name, postgres=self.server)

    def test_case40_the_daemon_is_killed(self):
        """Also while it copies rows. After the restart old rows arrive again, beside newer changes."""
        self.begin()
        with self.writer() as writer:
            for _ in range(pair.effort.amount(3, 6)):
                writer.wait_for(random.randrange(20))
                self.daemon.kill()
                self.daemon.start()
        self.equal()

    def test_case39_either_store_is_killed(self):
        """No program between PostgreSQL and Fastpath can forget a commit."""
        self.begin()
        with self.writer() as writer:
            for _ in range(pair.effort.amount(1, 2)):
                writer.wait_for(10)
                self.server.kill()
                self.server.start()
                writer.wait_for(10)
                _world.fastpath.kill()
                writer.wait_for(10)
                _world.fastpath.start()
        self.equal()

    def test_case40_the_link_breaks_inside_transactions(self):
        link = pair.Link(next(_world.ports), self.server.port)
        self.begin(ports=[link.port])
        with self.writer():
            for _ in range(pair.effort.amount(4, 15)):
                link.cut_after(random.randrange(1, 200_000))
                pair.eventually("the link is cut", lambda: not link.waits_to_cut())
        self.equal()

    def test_fastpath_is_down_for_a_while(self):
        """Meanwhile PostgreSQL keeps working, and can be restarted."""
        self.begin()
        self.live()
        with self.writer() as writer:
            _world.fastpath.stop()
            writer.wait_for(20)
            self.server.stop()
            self.server.start()
            writer.wait_for(20)
            _world.fastpath.start()
        self.equal()

    def test_the_slot_falls_behind_its_limit(self):
        self.begin()
        self.live()
        self.daemon.kill()
        self.server.set(max_slot_wal_keep_size="32MB", max_wal_size="32MB", min_wal_size="32MB")
        self.sql("SELECT pg_reload_conf()")
        try:
            self.sql(f"DELETE FROM {self.name} WHERE id % 2 = 0")

            def lost():
                self.sql("SELECT pg_logical_emit_message(false, '', repeat('x', 16000000)), pg_switch_wal()")
                self.sql("CHECKPOINT")
                return self.sql(f"SELECT wal_status FROM pg_replication_slots WHERE slot_name = '{self.name}'") == "lost"
            pair.eventually("the slot is lost", lost)
            self.daemon.start()
            self.live(times=2)
            self.equal()
            self.assertTrue(self.daemon.said("the replication slot was lost"))
        finally:
            self.server.set(max_slot_wal_keep_size="1GB", max_wal_size="1GB")
            self.sql("SELECT pg_reload_conf()")

    def test_the_publication_is_made_anew(self):
        self.begin()
        self.live()
        with self.writer() as writer:
            self.sql(f"DROP PUBLICATION {self.name}")
            writer.wait_for(10)
            pair.eventually("the rows were copied again", lambda: self.daemon.count("mapping_live") >= 2)
        self.equal()

    def test_a_standby_takes_over(self):
        """The new primary lacks the slot, and commits that Fastpath has."""
        with self.standby() as (link, standby):
            with self.writer() as writer:
                writer.wait_for(10)
                link.close()  # So the standby lacks the last commits.
                writer.wait_for(10)
                self.fail_over(standby)
                writer.wait_for(10)
            self.equal()
            self.assertTrue(self.daemon.said("history branched"))

    def test_a_large_value_of_a_lost_commit_is_not_waited_for(self):
        """Fastpath lacks a value that the stream left out, and the new primary will never see that transaction."""
        with self.standby() as (link, standby):
            self.sql(f"INSERT INTO {self.name} VALUES (9999, 0, repeat('large ', 1000))")
            self.equal()
            link.close()
            self.sql("DO $$BEGIN FOR i IN 1..500 LOOP PERFORM txid_current(); COMMIT; END LOOP; END$$")
            _world.fastpath.do("item", "delete", self.name, "--key", "9999")
            _world.fastpath.signal(signal.SIGSTOP)
            self.sql(f"UPDATE {self.name} SET n = 1 WHERE id = 9999")
            received = "SELECT sent_lsn >= pg_current_wal_lsn() FROM pg_stat_replication WHERE application_name = 'fastpath-pair'"
            pair.eventually("the daemon has it", lambda: "t" in self.sql(received))
            self.fail_over(standby)
            _world.fastpath.signal(signal.SIGCONT)
            self.equal()
            self.sql(f"UPDATE {self.name} SET n = -7 WHERE id < 100")
            self.equal()

    @contextlib.contextmanager
    def standby(self):
        link = pair.Link(next(_world.ports), self.server.port)
        standby = pair.Postgres(_world.folder / f"standby_{link.port}", next(_world.ports), primary=link)
        try:
            self.begin(ports=[self.server.port, standby.port])
            self.live()
            yield link, standby
        finally:
            self.daemon.kill()
            standby.kill()
            _world.postgres.start()

    def fail_over(self, standby):
        self.server.kill()
        standby.run("SELECT pg_promote()")
        self.server = standby


def main():
    global _world
    _world = pair.World(nodes=int(pair.os.environ.get("FASTPATH_PAIR_NODES", "1")))
    random.seed(SEED)
    print(f"FASTPATH_SEED={SEED}")
    program = unittest.main(module=__name__, argv=["failures", *sys.argv[1:]], exit=False, warnings="ignore")
    passed = program.result.wasSuccessful()
    _world.stop(keep_data=not passed)
    sys.exit(0 if passed else 1)


if __name__ == "__main__":
    # The tests import this file by its name, and share that module's world.
    import failures_test
    failures_test.main()
