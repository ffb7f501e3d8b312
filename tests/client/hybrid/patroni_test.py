"""Patroni switches over and fails over under fresh reads and saves. No read is stale, and no save fails or gets lost."""

import concurrent.futures
import contextlib
import subprocess
import sys
import threading

import psycopg2

import fresh_reads
import pair
import patroni
import served

DRAFTS = 'write_behind = { name = "name" }\n'
ROWS = 3000  # Each save has its own row, so that a later one cannot hide its loss.
COPIES = "all_rows_are_copied_again"


class Patroni(fresh_reads.Case):
    def setUp(self):
        super().setUp()
        if subprocess.run([*patroni.MACHINE, "true"], check=False).returncode != 0:
            self.skipTest("it needs user namespaces")
        stack = self.enterContext(contextlib.ExitStack())
        etcd = patroni.start_etcd(stack, self.world)
        self.name, self.server = "fastpath", patroni.Member(stack, self.world, "pg1", etcd)
        self.server.await_role("primary")
        self.standby = patroni.Member(stack, self.world, "pg2", etcd)
        self.committed, self.answered, self.refused, self.saved = 1, 0, 0, 0
        self.goods(rows=ROWS)
        self.follow(fresh_reads.mapping(more=fresh_reads.FRESH + DRAFTS), ports=[self.server.port, self.standby.port])

    def commit_and_read(self):
        with contextlib.suppress(psycopg2.DatabaseError):
            self.committed = int(self.sql("UPDATE $t SET price = price + 1 WHERE id = 1 RETURNING price"))
        price = fresh_reads.attempt(self.price)
        if isinstance(price, fresh_reads.NotFresh):
            self.refused += 1
        else:
            self.assertGreaterEqual(price, self.committed)
            self.answered += 1

    def save(self):
        self.sdk.update_item(TableName=self.name, Key=fresh_reads.key_of(self.saved + 1),
                             AttributeUpdates={"name": {"Value": {"S": "saved"}}})
        self.saved += 1

    @contextlib.contextmanager
    def under_load(self):
        ended = threading.Event()

        def repeat(call):
            while not ended.wait(0.3):
                call()
        with concurrent.futures.ThreadPoolExecutor() as threads:
            load = [threads.submit(repeat, call) for call in (self.commit_and_read, self.save)]
            try:
                yield
            finally:
                ended.set()
                for each in load:
                    each.result()

    @contextlib.contextmanager
    def event(self, name, may_copy):
        copies, refused = self.daemon.count(COPIES), self.refused
        yield
        self.assertEqual(self.wait(), 200)
        answered, committed, saved = self.answered, self.committed, self.saved
        pair.eventually("commits and reads go on", lambda: self.answered > answered + 3 and self.committed > committed + 3)
        lacking = f"SELECT array_agg(id) FROM $t WHERE id <= {saved} AND name <> 'saved' HAVING count(*) > 0"
        pair.eventually(lambda: f"PostgreSQL has the saves of {self.sql(lacking)}", lambda: not self.sql(lacking), interval_s=1)
        copies = self.daemon.count(COPIES) - copies
        print(f"{name}: {copies} copies, {self.refused - refused} reads refused; so far {answered} fresh reads, {saved} saves", flush=True)
        self.assertTrue(may_copy or copies == 0, self.daemon.log.read_text(encoding="utf-8"))

    def await_standby(self):
        self.standby.await_role("synchronous")
        if patroni.KEEPS_SLOT:
            pair.eventually("the standby has the slot", lambda: self.standby.run(patroni.SLOT_IS_READY), interval_s=1)
        else:
            slots = "SELECT 1 FROM pg_replication_slots WHERE slot_type = 'logical'"
            pair.eventually("the standby has no old slot", lambda: not self.standby.run(slots), interval_s=1)

    def await_promotion(self):
        self.server, self.standby = self.standby, self.server
        self.server.await_role("primary")
        pair.eventually("the promotion has ended", lambda: self.sql("SELECT pg_is_in_recovery()") == "False")

    def test_a_restart_two_switchovers_and_a_failover(self):
        with self.under_load():
            with self.event("restart of the daemon", may_copy=False):
                self.daemon.end()
                self.sql("SELECT pg_create_physical_replication_slot('unknown')")
                pair.eventually("Patroni has dropped the slots that it does not know", lambda: not self.sql(
                    "SELECT 1 FROM pg_replication_slots WHERE slot_name = 'unknown'"), interval_s=1)
                self.daemon.start()
            for name in ("switchover", "switchover back"):
                with self.event(name, may_copy=not patroni.KEEPS_SLOT):
                    self.await_standby()
                    self.server.hand_over(to=self.standby)
                    self.await_promotion()
            with self.event("failover", may_copy=True):
                self.await_standby()
                self.server.process.kill()
                self.await_promotion()
            with self.event("return of the old primary", may_copy=False):
                self.standby.start()
                self.await_standby()
        self.daemon.do("verify", "--strict")


if __name__ == "__main__":
    if not pair.effort.LONG:
        print(f"skipped: {pair.effort.ONLY_LONG}")
        sys.exit(77)
    served.main()
