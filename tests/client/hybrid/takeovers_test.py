"""A takeover applies a newer edit of the mapping file, but never an older one or another service's file."""

import contextlib
import json
import signal
import subprocess

import fresh_reads
import pair
import served

GOODS = f"{served.GOODS}, {pair.ID_COLUMNS}"  # So any file can get drafts.
PLAIN = fresh_reads.mapping(more="protect = false\n")
FRESH = fresh_reads.mapping(more=fresh_reads.FRESH + 'write_behind = { name = "name" }')


class Case(fresh_reads.Case):
    def goods(self, columns=GOODS, **more):
        super().goods(columns, **more)

    def place(self, name, mappings, database="postgres", ports=None):
        """Writes the file of one more daemon of the test's pair."""
        daemon = self.world.daemon(f"{self.name}_{name}", self.named(mappings), slot=self.name, ports=ports)
        daemon.port = pair.free_ports(1)
        self.change(daemon, 'listen = ""', f'listen = "127.0.0.1:{daemon.port}"')
        self.change(daemon, "dbname=postgres", f"dbname={database}")
        self.daemon = self.daemon or daemon
        return daemon

    def change(self, daemon, old, new):
        draft = daemon.config.with_suffix(".new")
        draft.write_text(daemon.config.read_text(encoding="utf-8").replace(self.named(old), self.named(new)), encoding="utf-8")
        draft.rename(daemon.config)

    def await_health(self, daemon, code, words):
        def has_it():
            self.assertIsNone(daemon.process.poll(), daemon.log.read_text(encoding="utf-8"))
            with contextlib.suppress(OSError):
                answer = pair.support.ask(daemon.port, "/healthz")
                return answer[0] == code and words in answer[1]
            return False
        pair.eventually(f"{daemon.config.name} {words}", has_it)

    def serves(self, daemon):
        self.await_health(daemon, 200, "follows")
        pair.eventually("it has all commits", lambda: daemon.run("wait").returncode == 0)

    def lead(self, daemon):
        daemon.start()
        self.serves(daemon)
        return daemon

    def stand_by(self, daemon):
        before = daemon.count("stands_by") if daemon.log.exists() else 0
        daemon.start()
        pair.eventually("it stands by", lambda: daemon.count("stands_by") > before)
        return daemon

    def stays_out(self, daemon):
        self.await_health(daemon, 503, "is outdated")
        self.assertIn(f"{daemon.config} is outdated", " ".join(self.status()["warnings"]))

    def assert_commands_refuse(self, daemon: pair.Daemon, words: str) -> None:
        for command in ("check", "status"):
            done = daemon.run(command)
            self.assertEqual((done.returncode, words in done.stdout), (1, True), done)

    def as_of_an_earlier_release(self):
        self.fastpath("item", "delete", "fastpath_pair", "--key", '"$t/definition"')

    def another_server(self, primary=None):
        server = pair.Postgres(self.world.folder / self.name, next(self.world.ports), primary)
        self.addCleanup(server.kill)
        return server


class Files(Case):
    def test_a_forgotten_standby_stays_out(self):
        self.goods()
        first, second = self.lead(self.place("a", PLAIN)), self.stand_by(self.place("b", PLAIN))
        self.change(first, PLAIN, FRESH)
        self.serves(first)
        self.stays_out(second)
        first.end()
        second.end()
        self.change(second, "[http]", "# A comment is no edit.\n[http]")
        second.start()
        self.stays_out(second)
        self.assertIn("\nfastpath_pair_outdated 1\n", pair.support.ask(second.port, "/metrics")[1])
        self.assertEqual(pair.support.ask(second.port, "/livez")[0], 200)
        self.sdk.update_item(TableName=self.name, Key=fresh_reads.key_of(1), AttributeUpdates={"name": {"Value": {"S": "saved"}}})
        self.assert_fails("no_daemon")
        self.change(second, PLAIN, FRESH)
        self.serves(second)
        self.assert_commit_is_read()
        pair.eventually("the save arrives", lambda: self.sql("SELECT name FROM $t WHERE id = 1") == "saved")
        pair.eventually("no warning is left", lambda: not self.status()["warnings"])

    def test_an_edit_does_not_mend_a_forgotten_file(self):
        self.goods()
        first, second = self.lead(self.place("a", PLAIN)), self.stand_by(self.place("b", PLAIN))
        self.change(first, PLAIN, FRESH)
        self.serves(first)
        self.stays_out(second)
        self.assertIn("this file is outdated", second.run("verify", "--repair").stderr)
        self.change(second, "key = ", "atomic = true\nkey = ")
        pair.eventually("it stays out", lambda: second.said("would switch off"))
        self.stays_out(second)

    def test_a_second_service_of_the_database(self):
        self.goods()
        self.goods(table="$t_bills")
        self.lead(self.place("shop", fresh_reads.mapping(more='protect = false\nwrite_behind = { name = "name" }')))
        billing = self.place("billing", fresh_reads.mapping("$t_bills"))
        billing.start()
        self.stays_out(billing)
        rules = 'into = "$t"\nshared_table = true\nprotect = false\nattributes = { total = "price" }'
        sharing = self.world.daemon("sharing", self.named(fresh_reads.mapping("$t_bills", rules)))
        sharing.start()
        self.assertEqual(sharing.process.wait(pair.PATIENCE_S), 1)
        self.assertTrue(sharing.said("has drafts of the pair"))

    def test_commands_refuse_a_file_that_stays_out(self) -> None:
        self.goods()
        self.goods(table="$t_bills")
        first, second = self.lead(self.place("a", PLAIN)), self.stand_by(self.place("b", PLAIN))
        second.end()
        self.change(first, PLAIN, FRESH)
        first.do("check")
        self.serves(first)
        self.assert_commands_refuse(second, "the pair has newer mappings")
        self.assert_commands_refuse(self.place("billing", fresh_reads.mapping("$t_bills")), "needs another `slot`")
        self.change(second, PLAIN, FRESH)
        second.do("check")
        pair.eventually("status passes", lambda: second.run("status").returncode == 0)

    def test_status_shows_no_former_daemon(self) -> None:
        self.goods()
        first = self.lead(self.place("a", PLAIN))
        pair.eventually("it reports", lambda: self.status()["healthy"])
        first.kill()
        self.fastpath("item", "put", "fastpath_pair", json.dumps({"key": "$t/lease", "holder": "the next"}))
        status = self.status()
        self.assertEqual((status["active"], status["healthy"], status["health"]), ("the next", False, "has not reported its state"))

    def test_a_second_pair_of_a_plain_table(self) -> None:
        self.goods()
        self.sql("CREATE TABLE $t_bills (LIKE $t INCLUDING ALL); INSERT INTO $t_bills VALUES (7, 'bill', 7)")
        shop = self.lead(self.place("shop", PLAIN))
        into, words = 'into = "$t"', f"can overwrite the items of the pair {self.name} "
        same_name = fresh_reads.mapping("$t", "protect = false\nshared_table = true", 'from = "$t_bills"')
        for mappings in (same_name, fresh_reads.mapping("$t_bills", f"protect = false\n{into}")):
            billing = self.world.daemon("billing", self.named(mappings))
            self.assertIn(words, billing.run("check").stdout)
            billing.start()
            self.assertEqual(billing.process.wait(pair.PATIENCE_S), 1)
        self.assertEqual(billing.count(words), 2)
        self.assertEqual(self.sql("SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'billing'"), "0")

        self.change(billing, into, 'into = "$t_own"')
        billing.start()
        pair.eventually("it fills its own table", lambda: billing.said("mapping_live"))
        self.change(billing, 'into = "$t_own"', into)
        pair.eventually("its mapping stops", lambda: billing.said("cause=target"))
        self.assertEqual(len(self.world.fastpath.items(self.name)), 5)
        self.change(billing, into, into + "\nshared_table = true")
        pair.eventually("the shard's row arrives", lambda: len(self.world.fastpath.items(self.name)) == 6)

        shop.end()
        self.lead(shop)  # A pair that shares its table already keeps starting.
        pair.eventually("status warns", lambda: "items of the pair billing" in " ".join(self.status()["warnings"]))
        self.change(shop, "key = ", "shared_table = true\nkey = ")
        self.assertEqual(self.status()["warnings"], [])

    def test_a_running_pair_does_not_grow_into_the_keys_of_another(self) -> None:
        self.goods()
        self.sql("CREATE TABLE $t_bills (LIKE $t INCLUDING ALL); INSERT INTO $t_bills VALUES (1, 'bill', 7)")
        into, words = 'into = "$t"', f"can overwrite the items of the pair {self.name} "
        bills, late = (fresh_reads.mapping(name, f"protect = false\n{into}") for name in ("$t_bills", "$t_late"))
        apart = bills.replace("row{", "bill{")
        billing = self.world.daemon("growing", self.named(apart + late))
        billing.start()
        pair.eventually("it writes keys of its own", lambda: billing.said("mapping_live"))
        self.lead(self.place("shop", PLAIN))
        self.sql("CREATE TABLE $t_late (LIKE $t INCLUDING ALL)")
        pair.eventually("the late mapping is refused", lambda: billing.said(words))
        billing.end()
        self.change(billing, apart + late, bills)
        self.assertIn(words, billing.run("check").stdout)
        self.change(billing, "protect = false", f"shared_table = true\n{fresh_reads.FRESH}")
        self.assertIn("fresh reads can have only one", billing.run("check").stdout)

    def test_rollouts_and_rollbacks(self):
        self.goods()
        old, new = self.lead(self.place("1", PLAIN)), self.stand_by(self.place("2", FRESH))
        self.assertIn("a takeover would apply them", " ".join(self.status()["warnings"]))
        old.end()
        self.serves(new)
        self.assertEqual(self.setting(), self.name)
        new.end()
        self.lead(old)  # The folder of the deploy before.
        self.assertEqual(self.setting(), "")
        old.end()
        self.change(old, PLAIN, FRESH)
        self.lead(old)
        self.change(old, FRESH, PLAIN)
        self.serves(old)
        self.assertEqual(self.setting(), "")

    def test_an_old_pod_does_not_undo_a_rollout(self) -> None:
        self.goods()
        self.lead(self.place("1", PLAIN)).end()
        new, old = self.lead(self.place("2", FRESH)), self.place("3", PLAIN)
        old.start("--rollback-after=3600")
        pair.eventually("status warns", lambda: "has replaced mappings" in " ".join(self.status()["warnings"]))
        self.await_health(old, 200, "stands by")
        self.assertIn("this file is outdated", old.run("verify", "--repair").stderr)
        new.kill()
        self.await_health(old, 503, "is outdated")
        self.assertEqual(self.setting(), self.name)
        self.lead(new).end()
        old.end()
        old.start("--rollback-after=1")
        self.serves(old)
        self.assertEqual(self.setting(), "")

    def test_a_harmless_rollback_does_not_wait_and_its_successor_may_return(self) -> None:
        self.goods()
        self.goods(table="$t_bills")
        wider = FRESH + fresh_reads.mapping("$t_bills", more="protect = false")
        self.lead(self.place("1", FRESH)).end()
        new, old = self.lead(self.place("2", wider)), self.place("3", FRESH)
        old.start("--rollback-after=3600")
        pair.eventually("it stands by", lambda: old.said("stands_by"))
        before = new.count("a takeover would apply them")
        new.signal(signal.SIGSTOP)
        self.serves(old)
        self.assert_commit_is_read()
        new.signal(signal.SIGCONT)
        pair.eventually("it is not outdated", lambda: new.count("a takeover would apply them") > before)
        old.end()
        self.serves(new)

    def test_the_first_upgrade_and_use(self):
        self.goods()
        current = self.lead(self.place("a", FRESH))
        current.end()
        self.as_of_an_earlier_release()
        forgotten = self.place("b", PLAIN)
        forgotten.start()
        self.stays_out(forgotten)
        self.lead(current)
        self.assertIn("end it first", forgotten.run("use").stderr)
        current.end()
        self.stays_out(forgotten)
        self.assertEqual(self.setting(), self.name)
        forgotten.do("use")
        self.serves(forgotten)
        self.assertEqual(self.setting(), "")


class Databases(Case):
    def assert_foreign(self, daemon, *commands):
        daemon.start()
        self.assertEqual(daemon.process.wait(pair.PATIENCE_S), 1)
        self.assertTrue(daemon.said("name another `slot`"))
        for command in commands:
            done = daemon.run(*self.named(command).split())
            self.assertEqual(done.returncode, 1, command)
            self.assertIn("follows another database", done.stdout + done.stderr, command)

    def test_a_second_service_and_a_dump(self):
        self.goods()
        shop, other = self.lead(self.place("shop", FRESH)), self.another_server()
        other.run(f"CREATE TABLE {self.name} ({GOODS})")
        billing = self.place("billing", FRESH, ports=[other.port])
        self.assert_foreign(billing, "check", "status", "mode $t fastpath", "verify --repair", "backfill $t")
        shop.end()
        self.change(shop, f"port={self.server.port}", f"port={other.port}")  # Another container with the same name and path.
        self.assert_foreign(shop, "check")
        self.change(shop, f"port={other.port}", f"port={self.server.port}")
        self.assert_foreign(billing, "drop --forget", "owed --write")
        self.as_of_an_earlier_release()
        self.assert_foreign(billing, "drop")
        self.assertEqual(other.run("SELECT count(*), to_regnamespace('fastpath_pair') FROM pg_publication"), "0|")
        self.lead(shop)
        self.assert_price(1)
        shop.end()

        other.run(f"DROP TABLE {self.name}")
        other.run(subprocess.check_output([pair.PG_BIN / "pg_dump", "--no-acl", self.url()], text=True))
        self.server = other
        self.lead(billing)  # The dump has the publication.
        self.assert_commit_is_read()

    def test_a_standby_of_the_former_server(self):
        self.goods()
        first, second = self.lead(self.place("a", FRESH)), self.stand_by(self.place("b", FRESH))
        second.end()
        first.end()
        former, self.server = self.server, self.another_server(self.server)
        self.sql("SELECT pg_promote()")
        self.change(first, f"port={former.port}", f"port={self.server.port}")
        self.lead(first).end()
        second.start()
        self.stays_out(second)
        second.end()
        self.change(second, f"port={former.port}", f"port={self.server.port}")
        self.lead(second)
        self.assert_commit_is_read()
        second.end()
        newcomer = self.place("c", FRESH, ports=[former.port])
        newcomer.start()
        self.stays_out(newcomer)
        both = self.place("d", FRESH, ports=[former.port, self.server.port])
        both.start()
        self.await_health(both, 200, "follows")
        self.assert_commit_is_read()

    @pair.effort.only_long
    def test_a_clone_stays_out(self):
        self.goods()
        production, clone = self.lead(self.place("a", FRESH)), self.another_server(self.server)
        clone.run("SELECT pg_promote()")
        staging = self.place("staging", FRESH, ports=[clone.port])
        staging.start()
        self.stays_out(staging)
        production.end()
        self.assert_fails("no_daemon")
        self.lead(production)

    def test_a_role_hides_a_read_only_server(self):
        self.goods()
        self.sql("CREATE ROLE $t LOGIN REPLICATION; GRANT SELECT ON $t TO $t; ALTER ROLE $t SET default_transaction_read_only = on;"
                 "CREATE PUBLICATION $t FOR TABLE $t WITH (publish_via_partition_root)")
        standby = self.another_server(self.server)
        daemon = self.place("a", fresh_reads.mapping(), ports=[self.server.port, standby.port])
        self.change(daemon, "user=pair", "user=$t")
        self.lead(daemon)
        self.assert_price(1)
        self.sql(pair.eventually("it warns", lambda: self.status()["warnings"])[0].split("run: ")[1])
        pair.eventually("the warning ends", lambda: self.assert_price(1) or not self.status()["warnings"])
        self.set_server("default_transaction_read_only", "on")
        self.addCleanup(setattr, self, "server", self.server)
        self.assert_fails("postgres", "read-only")
        self.server = standby
        self.sql("SELECT pg_promote()")
        self.assert_commit_is_read()

    def test_a_primary_that_turns_read_only(self):
        self.goods()
        standby = self.another_server(self.server)
        ports = [self.server.port, standby.port]
        first, second = self.lead(self.place("a", PLAIN, ports=ports)), self.stand_by(self.place("b", PLAIN, ports=ports))
        self.change(first, PLAIN, FRESH)
        self.serves(first)
        self.assert_price(1)
        self.set_server("default_transaction_read_only", "on")
        self.addCleanup(setattr, self, "server", self.server)
        self.assert_fails("postgres")
        self.server = standby
        self.sql("SELECT pg_promote()")
        self.assert_commit_is_read()
        self.stays_out(second)

    @pair.effort.only_long
    def test_an_address_that_accepts_read_only(self):
        self.goods()
        self.lead(self.place("a", fresh_reads.mapping(), database="postgres target_session_attrs=primary"))
        self.set_server("default_transaction_read_only", "on")
        self.sql("BEGIN READ WRITE; UPDATE $t SET price = 7; COMMIT")
        self.assert_price(7)

    @pair.effort.only_long
    def test_another_system_at_the_same_address(self):
        """A major upgrade gives the server a new identifier, and a container comes back at a new place."""
        self.server = self.another_server()
        self.goods()
        before = self.lead(self.place("a", FRESH, ports=[self.server.port]))
        before.end()
        before.do("drop")
        self.server.stop()
        self.server = pair.Postgres(self.world.folder / "upgraded", self.server.port)
        self.addCleanup(self.server.kill)
        self.goods()
        self.lead(self.place("b", FRESH, ports=[self.server.port]))
        self.assert_commit_is_read()

    @pair.effort.only_long
    def test_another_database_of_the_server(self):
        self.goods()
        self.lead(self.place("shop", PLAIN)).end()
        self.sql("CREATE DATABASE billing")
        billing = self.place("billing", PLAIN, database="billing")
        self.assert_foreign(billing, "drop")
        self.as_of_an_earlier_release()
        self.assert_foreign(billing, "drop")


if __name__ == "__main__":
    served.main()
