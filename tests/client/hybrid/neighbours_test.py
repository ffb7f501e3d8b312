"""Trouble or load of one mapping delays no other. FASTPATH_TENANTS sets the number of mappings that share a table."""

import os
import signal

import both_stores
import drafts
import pair
import served

DRAFTS = 'write_behind = { name = "name" }'
# The daemon has to read such a row again, so a lock on its table holds the mapping up.
REREAD = "SET fastpath.migration = on; UPDATE {} SET name = repeat('x', 2000) WHERE id = 1;".format
CARDS = "SELECT g.id, g.price, a.name FROM public.$t g JOIN public.$t_accounts a ON a.id = g.id"
# The function and the trigger take as long as a session holds the gate, whatever their lock_timeout is.
GATE = """CREATE OR REPLACE FUNCTION public.gated(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS
    $$ BEGIN WHILE NOT pg_try_advisory_xact_lock_shared(1) LOOP PERFORM pg_sleep(0.05); END LOOP; RETURN n; END $$;
    CREATE OR REPLACE FUNCTION public.gate() RETURNS trigger LANGUAGE plpgsql AS
    $$ BEGIN NEW.id = public.gated(NEW.id); RETURN NEW; END $$;"""
BUSY_SESSIONS = """SELECT count(*) FROM pg_stat_activity
    WHERE backend_type = 'client backend' AND xact_start IS NOT NULL AND pid <> pg_backend_pid()"""
HOLD_GATE = "DO $$ BEGIN PERFORM pg_advisory_xact_lock(1); END $$"


def query(name, sql):
    return f'[[mapping]]\nname = "{name}"\nkey = {{ id = "{{id}}" }}\nquery = "{sql}"\nprotect = false\n'


def tenant(number, table=None, protect="false"):
    return (f'[[mapping]]\nname = "t{number}"\nfrom = "{table or f"t{number}.goods"}"\ninto = "$t"\n'
            f'key = {{ pk = "t{number}#{{id}}" }}\nprotect = {protect}\nfresh = false\n')


class Neighbours(served.Case):
    def beside(self, mappings, near=None):
        self.goods(table="$t_near")
        self.follow(mappings + (near or query("$t_near", "SELECT n.id, n.name, n.price FROM public.$t_near n")))
        self.assert_equal("$t_near")

    def assert_neighbour_goes_on(self):
        self.sql("INSERT INTO $t_near SELECT max(id) + 1, 'new', 0 FROM $t_near")
        self.assert_equal("$t_near")

    def behind_the_daemons_back(self, sql, lock):
        def suspends_without_locks():  # A suspended read would hold up TRUNCATE and LOCK for ever.
            self.daemon.signal(signal.SIGCONT)
            pair.eventually("the daemon's reads end", lambda: self.sql(BUSY_SESSIONS) == "0")
            pair.support.suspend(self.daemon.process.pid)
            return self.sql(BUSY_SESSIONS) == "0"
        pair.eventually("the daemon is suspended outside of a transaction", suspends_without_locks)
        self.sql(sql)
        session = self.session(lock)
        self.daemon.signal(signal.SIGCONT)
        return session

    def await_sql(self, sql, result):
        pair.eventually(f"{sql} gives {result}", lambda: self.sql(sql) == result)

    def await_gate(self):
        self.await_sql("SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event = 'PgSleep'", "t")

    def test_slow_write_behind_waits_alone(self):
        self.goods()
        self.sql(GATE + "CREATE TRIGGER gate BEFORE UPDATE ON $t FOR EACH ROW EXECUTE FUNCTION gate()")
        self.beside(served.mapping("$t", more=DRAFTS), served.mapping("$t_near", more=DRAFTS))
        gate, sdk = self.session(HOLD_GATE), drafts.sdk(self.world)
        drafts.autosave(sdk, self.name, 1, name="late")
        self.await_gate()
        drafts.autosave(sdk, self.name + "_near", 1, name="saved")
        self.await_sql("SELECT name FROM $t_near WHERE id = 1", "saved")
        gate.communicate()
        self.await_sql("SELECT name FROM $t WHERE id = 1", "late")

    def test_many_slow_mappings_leave_a_connection(self):
        self.sql(GATE)
        for i in range(6):
            self.goods(table=f"$t_{i}", rows=1)
            self.sql(f"CREATE TRIGGER gate BEFORE UPDATE ON $t_{i} FOR EACH ROW EXECUTE FUNCTION gate()")
        self.goods()
        stuck = "SELECT g.id, g.name, public.gated(g.price) AS price FROM public.$t g"
        self.beside("".join(query(f"$t_q{i}", stuck) + served.mapping(f"$t_{i}", more=DRAFTS) for i in range(6))
                    + served.mapping("$t", more=DRAFTS))
        self.await_all()
        gate, sdk = self.session(HOLD_GATE), drafts.sdk(self.world)
        self.sql("UPDATE $t SET price = 77")
        for i in range(6):
            drafts.autosave(sdk, f"{self.name}_{i}", 1, name="late")
        self.await_sql("SELECT count(*) >= 9 FROM pg_stat_activity WHERE wait_event = 'PgSleep'", "t")
        self.assert_neighbour_goes_on()
        drafts.autosave(sdk, self.name, 1, name="saved")
        self.await_sql("SELECT name FROM $t WHERE id = 1", "saved")
        gate.communicate()
        for i in range(6):
            self.await_sql(f"SELECT name FROM $t_{i}", "late")
            self.assert_equal(f"$t_q{i}", "$t")

    def test_a_tenants_drafts_wait_alone(self):
        names = ("slow", "locked", "well", "gone")
        for name in names:
            self.goods(table=f"$t_{name}")
        self.sql(GATE + "CREATE TRIGGER gate BEFORE UPDATE ON $t_slow FOR EACH ROW EXECUTE FUNCTION gate();"
                 "ALTER TABLE $t_slow ADD CHECK (name <> 'bad')")
        self.configure("".join(tenant(name, f"public.$t_{name}") + 'write_behind = { name = "name" }\n' for name in names))
        self.daemon.start()
        self.await_all()
        self.sql("ALTER TABLE $t_gone RENAME TO $t_away")
        trouble = self.session(HOLD_GATE + "; LOCK $t_locked")
        table = both_stores.dynamodb(self.world.fastpath).Table(self.name)
        table.update_item(Key={"pk": "tslow#2"}, AttributeUpdates={"name": {"Value": "bad"}})
        for text in ("first", "second"):
            for name in names:
                table.update_item(Key={"pk": f"t{name}#1"}, AttributeUpdates={"name": {"Value": text}})
            self.await_sql("SELECT name FROM $t_well WHERE id = 1", text)
        failing = f'write_behind_failing{{table="{self.name}"}}'
        pair.eventually("the trouble shows", lambda: self.metric(failing) == 1)
        self.assertIn(" 0 set aside", self.daemon.run("owed").stdout)
        trouble.communicate()
        self.sql("ALTER TABLE $t_away RENAME TO $t_gone")
        for name in names:
            self.await_sql(f"SELECT name FROM $t_{name} WHERE id = 1", "second")
        pair.eventually("only the bad draft is left", lambda: " 0 waiting, 1 set aside" in self.daemon.run("owed").stdout)
        pair.eventually("the trouble is over", lambda: self.metric(failing) == 0)

    def test_stuck_copies_are_overtaken(self):
        self.goods()
        self.sql(GATE)
        gate = self.session(HOLD_GATE)
        stuck = "SELECT g.id, g.name, public.gated(g.price) AS price FROM public.$t g"
        self.configure(query("$t_a", stuck) + query("$t_b", stuck) + served.mapping("$t"))
        self.daemon.start("--parallel-copies", "1")
        self.await_gate()
        self.assert_equal()
        self.daemon.do("backfill", "--no-wait", self.name)
        pair.eventually("the copy ends", lambda: self.state()["state"] == "live")
        gate.communicate()
        self.assert_equal("$t_a", "$t")
        self.assert_equal("$t_b", "$t")

    def test_a_tenants_sweep_waits_alone(self):
        for i in range(8):
            self.goods(table=f"$t_{i}")
        self.configure("".join(tenant(i, f"public.$t_{i}") + DRAFTS + "\n" for i in range(8)))
        self.daemon.start("--parallel-copies", "1")
        self.await_all()
        lock = self.behind_the_daemons_back(REREAD("$t_2") + REREAD("$t_4") + "TRUNCATE " + ", ".join(f"$t_{i}" for i in range(8)),
                                            "LOCK $t_2, $t_4")
        self.assertEqual([self.wait(f"t{i}") for i in (0, 1, 3, 5, 6, 7)], [200] * 6)
        self.assertEqual((len(self.world.fastpath.items(self.name)), self.ask("t2", 100)), (10, 504))
        lock.communicate()
        self.await_all()
        self.assertEqual(self.world.fastpath.items(self.name), [])

    def test_an_unready_table_waits_alone(self):
        def rights(managed):
            return "--read", "*", "--write", "*", "--project", "*", "--manage", managed
        fastpath, key = self.world.fastpath, self.world.folder / "pair.key"
        fastpath.do("key", "create", "pair", *rights("*"), "--out", key)
        for table in ("$t", "$t_near", "$t_new"):
            self.goods(table=table)
        self.configure(served.mapping("$t") + served.mapping("$t_near", more="protect = false"))
        self.edit("[fastpath]", f'[fastpath]\nkey_file = "{key}"')
        self.daemon.start()
        self.await_all()
        fastpath.do("key", "limit", "pair", *rights("fastpath_pair"))
        fastpath.do("table", "delete", self.name)
        self.edit("[verify]", served.mapping(self.name + "_new") + "[verify]")
        self.sql("DELETE FROM $t WHERE id = 1")
        pair.eventually("status tells why", lambda: str(self.status()["warnings"]).count("cannot make the table") == 2)
        self.assert_neighbour_goes_on()
        self.assertEqual((self.ask("$t", 100), self.ask("$t_new", 100), self.get("/healthz")[0]), (504, 504, 503))
        self.sql("UPDATE $t SET price = 77; UPDATE $t_new SET price = 77")
        moved = self.daemon.run("mode", self.name + "_near", "fastpath-reads", "--timeout", "2")
        self.assertEqual(moved.returncode, 1, "its attributes cannot be protected yet")
        self.sql("UPDATE $t_near SET price = 77")
        self.world.wait_until_equal(self.name + "_near")
        fastpath.do("key", "limit", "pair", *rights("*"))
        self.assert_equal()
        self.assert_equal("$t_new")

    def test_a_locked_query_waits_alone(self):
        self.goods()
        self.goods(table="$t_accounts")
        self.beside(query("$t", CARDS))
        copy = self.state()["copy"]
        lock = self.session("LOCK $t_accounts")
        self.sql("UPDATE $t SET price = 77")
        self.assert_neighbour_goes_on()
        self.assertEqual(self.ask(timeout_ms=100), 504)
        position = self.sql("SELECT pg_current_wal_lsn()")
        self.assertEqual(self.get(f"/wait?position={position}&timeout_ms=100")[0], 504)
        pair.eventually("status tells the two apart", lambda: (self.state("$t_near")["lag_ms"] or 0) + 500 < (self.state()["lag_ms"] or 0))
        pair.eventually("status tells why", lambda: "lock" in str(self.state()["last_error"]).replace(self.name, ""))
        self.daemon.kill()  # The waiting change must not have been acknowledged.
        self.daemon.start()
        self.assert_neighbour_goes_on()
        self.assertEqual(self.ask(timeout_ms=100), 504)
        lock.communicate()
        self.assert_equal(rows=f"({CARDS})")
        self.assertEqual(self.state()["copy"], copy)

    def test_a_locked_reread_waits_alone(self):
        self.goods()
        self.beside(served.mapping("$t", more=DRAFTS), served.mapping("$t_near", more=DRAFTS))
        lock = self.behind_the_daemons_back(REREAD("$t"), "LOCK $t")
        self.assert_neighbour_goes_on()
        self.assertEqual(self.ask(timeout_ms=100), 504)
        pair.eventually("status shows the lag", lambda: (self.state()["lag_ms"] or 0) > 500)
        lock.communicate()
        self.assert_equal()

    def test_an_overflow_is_copied_again(self):
        self.goods()
        self.beside(served.mapping("$t", more=DRAFTS + "\natomic = true"))
        self.assertTrue(self.state()["atomic"])
        lock = self.behind_the_daemons_back(REREAD("$t") + """
            INSERT INTO $t VALUES (6, 'new', 0);
            DO $$ BEGIN FOR i IN 1..900 LOOP
                INSERT INTO $t SELECT 1000 * i + n, 'brief', 0 FROM generate_series(1, 30) n;
                UPDATE $t SET price = i WHERE id = 1; COMMIT;
                DELETE FROM $t WHERE id > 6; COMMIT;
                IF i = 20 THEN DELETE FROM $t WHERE id = 2; UPDATE $t SET price = 77; COMMIT; END IF;
                IF i = 30 THEN INSERT INTO $t VALUES (2, 'of another user', 0); DELETE FROM $t WHERE id = 3; COMMIT; END IF;
            END LOOP; END $$""", "LOCK $t")
        self.assert_neighbour_goes_on()
        state = self.state()
        self.assertEqual((state["state"], state["reason"], state["atomic"]), ("repairing", "its backlog of changes has overflowed", False))
        self.assertIn("NOT ATOMIC", self.daemon.run("status").stdout)
        self.assertEqual((self.get("/healthz")[0], self.metric("mappings_not_atomic")), (503, 1))
        lock.communicate()
        self.assert_equal()
        self.assertTrue(self.state()["atomic"])
        # On a slow machine PostgreSQL ends the stream while the daemon is suspended.
        self.assertNotIn("follows_stream", self.daemon.log.read_text(encoding="utf-8").partition("has overflowed")[2])
        self.assertIn("good 2", self.daemon.run("owed", "--ended").stdout)

    def test_a_lost_slot_ends_old_drafts(self):
        self.goods()
        self.follow(served.mapping("$t", more=DRAFTS))
        self.world.end_daemons()
        self.addCleanup(self.daemon.kill)
        self.sql("DELETE FROM $t WHERE id < 3; INSERT INTO $t VALUES (1, 'of another user'), (2, NULL); ALTER TABLE $t DROP price")
        drafts.autosave(drafts.sdk(self.world), self.name, 3, name="saved")
        self.daemon.start()
        self.await_sql("SELECT name FROM $t WHERE id = 3", "saved")
        self.assert_equal()

    def test_a_failing_query_waits_alone(self):
        self.goods()
        self.sql("""CREATE FUNCTION public.picky(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS
            $$ BEGIN IF n = 77 THEN RAISE out_of_memory; END IF; RETURN n; END $$""")
        self.beside(query("$t", "SELECT g.id, g.name, public.picky(g.price) AS price FROM public.$t g"))
        self.sql("UPDATE $t SET price = 77")
        self.assert_neighbour_goes_on()
        self.assertEqual(self.ask(timeout_ms=100), 504)
        self.world.fastpath.do("item", "delete", self.name + "_near", "--key", "1")
        self.daemon.do("verify", "--repair", self.name + "_near")
        self.server.stop()  # It waits until the stream has ended.
        self.server.start()
        self.assert_neighbour_goes_on()
        self.sql("UPDATE $t SET price = 78")
        self.assert_equal()

    def test_a_copy_splits_no_transfer(self):
        self.goods(rows=2)
        self.follow(served.mapping("$t", more="atomic = true"))
        before, copied = self.world.fastpath.items(self.name), self.metric("rows_copied_total")
        sender = int(self.sql("SELECT active_pid FROM pg_replication_slots WHERE slot_name = '$t'"))
        with pair.support.suspended(sender):
            self.sql("UPDATE $t SET price = 3 - price")
            self.daemon.do("backfill", "--no-wait", self.name)
            record = ("item", "get", "fastpath_pair", "--key", f'"{self.name}/mapping/{self.name}"')
            pair.eventually("the copy has its snapshot", lambda: "begun" in self.world.fastpath.run(*record).stdout)
            self.assertEqual(self.ask(timeout_ms=300), 504)
            self.assertEqual((self.world.fastpath.items(self.name), self.metric("rows_copied_total")), (before, copied))
            self.assertTrue(self.state()["atomic"])
        pair.eventually("the copy ends", lambda: self.state()["state"] == "live")
        self.assert_equal()

    def test_the_pair_spends_no_budget(self):
        self.goods(rows=500)
        self.follow(served.mapping("$t", more=DRAFTS))
        for table in (self.name, "fastpath_pair"):
            self.world.fastpath.do("table", "update", table, "--read-units", "1", "--write-units", "1", "--enforce", "on")
            self.addCleanup(self.world.fastpath.do, "table", "update", table, "--enforce", "off")
        table = both_stores.dynamodb(self.world.fastpath).Table(self.name)
        pair.eventually("users are throttled", lambda: both_stores.refusal(table.get_item, Key={"id": 1}, ConsistentRead=True))
        self.sql("UPDATE $t SET price = 77")
        self.assertEqual(self.wait(), 200)
        self.daemon.do("backfill", self.name)
        pair.eventually("no debt is left", lambda: not both_stores.refusal(table.get_item, Key={"id": 1}))

    def test_tenants_share_a_table(self):
        count = int(os.environ.get("FASTPATH_TENANTS", "103"))
        self.sql("".join(f"CREATE SCHEMA t{i}; CREATE TABLE t{i}.goods (id int PRIMARY KEY, n int);"
                         f"INSERT INTO t{i}.goods VALUES (1, 1), (2, 2);" for i in range(count)))
        self.configure("".join(map(tenant, range(count))))
        self.daemon.do("check")
        self.daemon.start()
        self.await_all()
        units = self.read_units()
        self.sql("".join(f"TRUNCATE t{i}.goods; INSERT INTO t{i}.goods VALUES (3, 3);" for i in range(count)))
        self.await_all()
        self.assertLessEqual(self.metric("items_swept_total"), 6 * count)
        self.assertLess(self.read_units() - units, count, "a scan costs at least a unit")
        self.sql("ALTER TABLE t1.goods DROP n")
        self.await_all()
        self.edit('"t0#', '"moved#')
        pair.eventually("the file is taken", lambda: self.daemon.said("file_taken"))
        self.await_all()
        items = [{"pk": "moved#3", "id": 3, "n": 3}, {"pk": "t1#3", "id": 3}]
        items += [{"pk": f"t{i}#3", "id": 3, "n": 3} for i in range(2, count)]
        self.assertEqual(self.world.fastpath.items(self.name), pair.normal(items))

    def read_units(self):
        lines = pair.support.ask(self.world.fastpath.gateway_port(0) - 1, "/metrics")[1].splitlines()
        return next(float(line.split()[-1]) for line in lines
                    if line.startswith("fastpath_table_consumed_units_total") and self.name in line and '"read"' in line)

    def await_all(self):
        position = self.sql("SELECT pg_current_wal_insert_lsn()")
        pair.eventually("all mappings are served", lambda: self.get(f"/wait?position={position}&catalogue=1")[0] == 200)

    def test_check_knows_shared_limits(self):
        self.goods()
        self.configure("".join(tenant(i, "public.$t") for i in range(2001)))
        self.assert_refused("2001 mappings write the table")
        for side in "ab":
            self.sql(f"CREATE TABLE $t_{side} (id int PRIMARY KEY, {', '.join(f'{side}{i} int' for i in range(600))})")
        self.configure("".join(tenant(side, f"public.$t_{side}", protect="true") for side in "ab"))
        self.assertIn("cannot protect", self.daemon.run("check").stdout)


if __name__ == "__main__":
    served.main()
