"""The pair overrides the settings of a role or a database that would harm it, or `check` names them."""

import json
import re
import signal

import fresh_reads
import pair
import served

# Each setting's value for the role, and the value that the pair's statements must see.
OVERRIDDEN = {
    "statement_timeout": ("1h", "0"), "idle_session_timeout": ("1h", "0"), "gin_fuzzy_search_limit": ("1", "0"),
    "default_transaction_isolation": ("serializable", "read committed"), "default_transaction_deferrable": ("on", "off"),
    "exit_on_error": ("on", "off"), "array_nulls": ("off", "on"), "default_table_access_method": ("other", "heap"),
    **({"transaction_timeout": ("1h", "0")} if served.MAJOR >= 17 else {}),
}
ODD = {
    "client_min_messages": "debug5", "client_encoding": "SJIS", "search_path": "nowhere", "backslash_quote": "off", "work_mem": "64kB",
    "logical_decoding_work_mem": "64kB", "plan_cache_mode": "force_generic_plan", "track_activities": "off", "track_counts": "off",
    "synchronous_commit": "off", "application_name": "other", "timezone_abbreviations": "India", "extra_float_digits": "-15",
    "plpgsql.variable_conflict": "use_variable", "plpgsql.extra_errors": "all",
}


class RoleSettings(fresh_reads.Case):
    def prepare(self, rows=5, more="", **settings):
        """The login role only replicates. It has all other rights through its setting `role`."""
        self.goods(served.GOODS + ", tags text[]", rows)
        self.sql("""CREATE ROLE $t_owner; ALTER TABLE $t OWNER TO $t_owner; GRANT CREATE ON DATABASE postgres TO $t_owner;
            DROP SCHEMA IF EXISTS fastpath_pair CASCADE;
            CREATE ROLE $t LOGIN REPLICATION NOINHERIT IN ROLE $t_owner; ALTER ROLE $t SET role = $t_owner;""" +
                 "".join(f"ALTER ROLE $t SET {name} = '{value}';" for name, value in settings.items()))
        self.configure()
        self.init(self.daemon, self.http_port, more)

    def init(self, daemon, port=None, more=""):
        daemon.init(self.url(self.name), self.name, self.name, f"127.0.0.1:{self.world.fastpath.port}", port, self.named(more))
        daemon.add_row_ids(self.server.run)

    def test_a_copy_gives_way_under_another_role(self):
        self.prepare(rows=2500)
        self.daemon.start("--backfill-rows-per-second", "1")
        pair.eventually("the copy holds its lock", lambda: self.daemon.said("backfill mapping=") and self.sql(
            "SELECT count(*) FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE relation = '$t'::regclass "
            "AND usename = '$t' AND xact_start < now() - interval '1 s'") != "0")
        self.sql(f"SET lock_timeout = '{pair.PATIENCE_S}s'; ALTER TABLE $t ADD note text")

    def test_slots_under_another_role(self):
        self.prepare()
        self.assertIn(self.named("the role $t acts as $t_owner"), self.daemon.run("check").stdout)
        self.daemon.do("check")
        self.daemon.start()
        self.assert_equal()
        self.daemon.signal(signal.SIGSTOP)
        second = self.world.daemon("second", "")
        self.init(second)
        second.start()
        pair.eventually("it takes the slot over", lambda: second.said("follows_stream"))
        self.daemon.kill()
        second.end()
        pair.eventually("the slot is dropped", lambda: second.run("drop").returncode == 0)

    def test_owed_write_under_another_role(self):
        self.prepare(more='write_behind = { name = "name" }')
        self.daemon.start()
        self.assert_equal()
        self.daemon.end()
        self.sql("UPDATE $t SET price = 7")
        self.sdk.update_item(TableName=self.name, Key={"id": {"N": "1"}}, AttributeUpdates={"name": {"Value": {"S": "saved"}}})
        self.daemon.do("owed", "--write")
        self.assertEqual(self.sql("SELECT name FROM $t WHERE id = 1"), "saved")

    def test_a_new_slot_outwaits_lock_timeout(self):
        self.prepare(lock_timeout="1ms")
        writer = self.hold_copies()
        self.daemon.start()
        pair.eventually("it names the open transaction", lambda: self.daemon.said("PostgreSQL waits for transactions"))
        writer.communicate()
        self.assert_equal()

    @served.since_postgres(14)
    def test_every_switch_turned_over(self):
        switches = json.loads(self.sql("SELECT json_object_agg(name, NOT boot_val::bool) FROM pg_settings WHERE context = 'user' "
                                       "AND vartype = 'bool' AND name !~ '^transaction_|read_only'"))
        seen = ", ".join(f"current_setting('{name}')" for name in OVERRIDDEN)
        self.sql(f"""CREATE ACCESS METHOD other TYPE TABLE HANDLER heap_tableam_handler;
            CREATE FUNCTION seen(int) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN concat_ws(',', {seen}); END $$""")
        query = fresh_reads.mapping("$t_seen", source='query = "SELECT t.id, t.price, public.seen(t.id) AS seen FROM public.$t t"')
        self.prepare(more=f'write_behind = {{ tags = "tags" }}\n{query}',
                     **{**switches, **ODD, **{name: values[0] for name, values in OVERRIDDEN.items()}})
        self.daemon.do("check")
        self.daemon.start()
        self.assert_equal()
        self.sql(r"ALTER TABLE $t ADD ratio float8 DEFAULT 1.25; DELETE FROM $t WHERE id = 2; UPDATE $t SET name = 'é\''', price = 7")
        self.assert_equal()
        self.assert_price(7, table="$t_seen")
        self.assertEqual(self.item(1, "$t_seen", consistent=False)["seen"].split(","), [values[1] for values in OVERRIDDEN.values()])
        self.sdk.update_item(TableName=self.name, Key={"id": {"N": "1"}},
                             AttributeUpdates={"tags": {"Value": {"L": [{"S": "é\\'"}, {"NULL": True}]}}})
        saved = pair.eventually("the save arrives", lambda: self.sql("SELECT to_json(tags) FROM $t WHERE id = 1"))
        self.assertEqual(json.loads(saved), ["é\\'", None])
        self.daemon.do("verify", "--strict")
        for state in ("on", "off"):
            self.daemon.do("read-only", state)
        self.assertEqual(self.daemon.count("DEBUG:"), 0)

    @served.since_postgres(14)
    def test_check_names_the_others(self):
        named = {"session_replication_role": "replica", "synchronous_commit": "off", "deadlock_timeout": "50ms", "enable_indexscan": "off",
                 "temp_file_limit": "1MB", "restrict_nonsystem_relation_kind": "view", "tcp_user_timeout": "60000",
                 "zero_damaged_pages": "on", "lc_monetary": "C", "xmloption": "document", "default_tablespace": "pg_default"}
        self.prepare(**named)
        self.assertEqual(dict(re.findall(r"note +(\w+) is '(\w+)' \(source: user\)", self.daemon.run("check").stdout)), named)
        self.sql("ALTER ROLE $t RESET ALL")
        self.assertNotIn("(source: ", self.daemon.run("check").stdout)


if __name__ == "__main__":
    served.main()
