"""The SQL copy as its users see it: the views, the functions, the commands, and its meetings with other features."""

import base64
import datetime
import decimal
import json
import re
import subprocess
import time
import unittest

import stores
from node import ROOT
from regions import Regions
from stores import eventually, pair

UTC = datetime.timezone.utc


class Views(stores.Case):
    def test_the_first_day(self):
        self.create("first", items=[{"id": "a", "n": 1}, {"id": "b", "n": 2}])
        self.sql(f"REVOKE CREATE ON DATABASE {self.database} FROM copier")
        daemon = self.daemon(start=False)
        daemon.config.write_text(subprocess.check_output(
            [pair.BIN / "fastpath-pair", "init", f"host=127.0.0.1 port={self.server.port} dbname={self.database} user=copier",
             "--sql", "first", "--endpoints", self.node.endpoint, "--listen", f"127.0.0.1:{daemon.port}"], text=True), encoding="utf-8")
        lacking = daemon.run("check", "--script")
        self.assertEqual(lacking.returncode, 1)
        self.sql(lacking.stdout)
        daemon.do("check")
        self.assertRegex(daemon.run("status").stdout, r"first +new +no daemon")
        daemon.start()
        daemon.do("wait", "--timeout", "60")
        self.assertEqual(self.sql("SELECT pk, sk, item FROM fastpath_sql.first ORDER BY 1"),
                         [("a", None, {"id": "a", "n": 1}), ("b", None, {"id": "b", "n": 2})])
        self.node.fastpath("item", "delete", "first", "--key", "a")
        self.put("first", [{"id": "b", "n": 3}, {"id": "c"}])
        self.assert_equal("first")
        self.assertEqual(self.sql("SELECT count(*) FROM pg_replication_slots UNION SELECT count(*) FROM pg_publication"), [(0,)])
        self.assertNotIn("fastpath_pair", self.node.fastpath("table", "list"))
        self.assertEqual(json.loads(daemon.run("status", "--json").stdout)["sql"]["tables"][0]["state"], "live")
        daemon.do("status")
        daemon.do("verify")
        eventually("it is healthy", lambda: self.page(daemon, "/healthz")[0] == 200)
        self.assertIn('fastpath_pair_sql_current{table="first"} 1', self.page(daemon, "/metrics")[1])
        self.assertEqual(daemon.end(), 0)

    def test_no_item_stops_the_copy(self):
        long_name = "Stack-" + "long.name" * 10
        texts = ["nul\0", "nul\ufffd", "nul\\u0000", "it's'); DROP TABLE x; --", "back\\slash\\", '"{,}"', "\U0001f600\n\t", "$$ %s",
                 "k" * 2047 + "1", "k" * 2047 + "2", "\0" * 2048]
        self.create("status", "--partition-key=p:S", "--sort-key=s:B")
        self.create(long_name, "--partition-key=n:N")
        self.create("status_pkey")
        daemon = self.daemon("status", long_name, "status_pkey")
        client = stores.sdk(self.node.ports["gateway"])
        deep = {"S": "bottom"}
        for _ in range(30):
            deep = {"L": [deep]}
        for number, text in enumerate(texts * 2):  # The first half is scanned or replayed, and the second one replayed.
            if number == len(texts):
                self.wait("status")
            client.put_item(TableName="status", Item={
                "p": {"S": text}, "s": {"B": bytes([number]) * 1024}, text[:200]: {"SS": [text]}, "deep": deep,
                "big": {"S": "\x01" * 300_000}, "numbers": {"NS": ["1E-130", "-9.9999999999999999999999999999999999999E+125"]}})
        self.put(long_name, [{"n": 10**37 + 1}, {"n": -0.5}])
        client.delete_item(TableName="status", Key={"p": {"S": texts[-2]}, "s": {"B": bytes([len(texts) - 2]) * 1024}})
        self.wait()
        views = dict(self.sql("SELECT name, view FROM fastpath_sql.status"))
        rows = self.sql(f"""SELECT pk, sk, item->>'p', (item->'numbers')::text FROM fastpath_sql."{views['status']}\"""")
        wanted = [(text.replace("\0", "\ufffd"), base64.b64encode(bytes([number]) * 1024).decode())
                  for number, text in enumerate(texts * 2) if number != len(texts) - 2]
        self.assertEqual(sorted(row[:2] for row in rows), sorted(wanted))
        self.assertTrue(all(pk == attribute for pk, _, attribute, _ in rows))
        self.assertIn(decimal.Decimal("1E-130"), stores.exact(rows[0][3]))
        self.assertEqual(self.sql(f'SELECT pk FROM fastpath_sql."{views[long_name]}" ORDER BY 1'), [("-0.5",), (str(10**37 + 1),)])
        daemon.do("verify")
        for table in ("status", long_name):  # A scan must give the same rows as the records.
            daemon.do("backfill", "--sql", table)
        daemon.do("verify")

    def test_expired_items_leave(self):
        self.create("passing", "--partition-key=id:S", "--ttl=ends", items=[{"id": "stays"}, {"id": "goes"}])
        self.daemon("passing")
        self.assert_equal("passing")
        self.put("passing", [{"id": "goes", "ends": int(time.time()) + 1}])
        eventually("it has left", lambda: self.rows("passing") == pair.normal([{"id": "stays"}]))

    def test_an_old_copy_gives_an_error_and_nobody_writes_through_a_view(self):
        self.create("aging", items=[{"id": "a"}])
        daemon = self.daemon("aging")
        self.wait("aging")
        self.assertIn("cannot delete", str(self.refusal("DELETE FROM fastpath_sql.aging")))
        for edit in ("TRUNCATE fastpath_rows.aging", "DELETE FROM fastpath_rows.aging", 'TRUNCATE fastpath_rows."$moment"'):
            self.assertIn("only fastpath-pair may change", str(self.refusal(edit)))
        self.assertIn("needs READ COMMITTED", str(self.refusal("BEGIN ISOLATION LEVEL REPEATABLE READ", "CALL fastpath_sql.wait()")))
        self.sql("CREATE ROLE reader LOGIN; GRANT USAGE ON SCHEMA fastpath_sql TO reader; GRANT SELECT ON fastpath_sql.aging TO reader")
        self.assertEqual(self.sql("SELECT pk FROM fastpath_sql.aging", user="reader"), [("a",)])
        daemon.kill()
        self.sql(stores.AS_DAEMON, """UPDATE fastpath_rows."$moment" SET current_at = current_at - interval '6 minutes'""")
        parallel = "SET parallel_setup_cost = 0; SET parallel_tuple_cost = 0; SET min_parallel_table_scan_size = 0"
        for report in ("SELECT count(*) FROM fastpath_sql.aging", "SELECT FROM fastpath_sql.aging WHERE pk = 'none'",
                       "SELECT 1 WHERE NOT EXISTS (SELECT FROM fastpath_sql.aging)"):
            self.assertIn("is too old", str(self.refusal(parallel, report, user="reader")))
        self.assertEqual(self.sql("SET fastpath.max_lag = '1 hour'", "SELECT count(*) FROM fastpath_sql.aging"), [(1,)])
        status = daemon.run("status")
        self.assertEqual((status.returncode, "no daemon has renewed them" in status.stdout), (1, True))
        self.assertEqual(daemon.run("wait", "--timeout", "0.2").returncode, 1)

    def test_the_functions_never_fail(self):
        self.daemon("absent")
        self.await_state("absent", "missing")

        def converted(function, values):
            foreign = "SET timezone = 'Asia/Tokyo'; SET datestyle = 'ISO, DMY'; SET standard_conforming_strings = off"
            return [self.sql(foreign, f"SELECT fastpath_sql.{function}($j${json.dumps(value)}$j$)")[0][0] for value in values]
        self.assertEqual(converted("number", [1.5, "-2.50", "1e3"]), [1.5, -2.5, 1000])
        self.assertEqual(set(converted("number", ["", "NaN", "1,5", "1\n", "1e9999", "\u0661", None, True, [1], {"N": "1"}])), {None})
        noon = datetime.datetime(2024, 2, 29, 12, tzinfo=UTC)
        self.assertEqual(set(converted("time", [noon.timestamp(), noon.timestamp() * 1000, "2024-02-29T12:00:00Z", "2024-02-29 12:00",
                                                "2024-02-29T13:30:00.000000000+01:30", "2024-02-29T07:00-05"])), {noon})
        self.assertEqual(converted("time", ["2024-03-01", "2023-12-31"]), [datetime.datetime(2024, 3, 1, tzinfo=UTC),
                                                                         datetime.datetime(2023, 12, 31, tzinfo=UTC)])
        self.assertEqual(set(converted("time", ["2023-02-29", "2024-04-31", "2024-13-01", "0000-01-01", "now", "", "2024-02-29T25:00",
                                                "2024-02-29T12:00+99", "2024-02-29T12:00:00 678Z", 1e20, None, [], {}])), {None})
        self.assertEqual(converted("boolean", [True, "false", "yes", 1, None, []]), [True, False, None, None, None, None])
        name = "123e4567-e89b-12d3-a456-426614174000"
        self.assertEqual(converted("uuid", [name.upper(), name + "\n", name[1:], "guest", 1, None]), [name] + [None] * 5)
        self.sql("CREATE INDEX ON fastpath_rows.absent (fastpath_sql.time(item->'at'), fastpath_sql.number(item->'n'))")

    def test_a_users_constraint_that_refuses_an_item_stops_only_its_table(self):
        for table in ("indexed", "spared"):
            self.create(table, items=[{"id": "a", "n": "a secret"}])
        daemon = self.daemon("indexed", "spared")
        self.wait("indexed", "spared")
        self.sql("ALTER TABLE fastpath_rows.indexed ADD CONSTRAINT by_n EXCLUDE ((item->>'n') WITH =) DEFERRABLE INITIALLY DEFERRED")
        for table in ("indexed", "spared"):
            self.put(table, [{"id": "b", "n": "a secret"}])
        self.await_state("indexed", "failed")
        eventually("the other table goes on", lambda: len(self.rows("spared")) == 2)
        self.assertNotIn("secret", str(self.refusal("TABLE fastpath_sql.indexed")) + str(self.sql("TABLE fastpath_sql.status")))
        self.assertIn("may refuse an item: by_n", daemon.run("status").stdout)
        self.assertEqual((daemon.said("a secret"), daemon.said("by_n")), (False, True))
        self.assertEqual(daemon.run("status").returncode, 1)
        eventually("it is unhealthy", lambda: self.page(daemon, "/healthz")[0] == 503)
        self.assertEqual(self.page(daemon, "/livez")[0], 200)
        self.sql("ALTER TABLE fastpath_rows.indexed DROP CONSTRAINT by_n")
        self.assert_equal("indexed", "spared")

    def test_the_manual(self):
        page = (ROOT / "cluster/manual/postgresql/SQL.md").read_text(encoding="utf-8")
        self.sql("CREATE ROLE analyst LOGIN; CREATE TABLE products (sku text, title text)",
                 "INSERT INTO products VALUES ('lamp-1', 'Desk lamp')")
        self.create("sales", items=[{"id": "s1", "sku": "lamp-1", "total": "79.00", "at": "2027-01-02T10:00:00Z"},
                                    {"id": "s2", "sku": "lamp-1", "total": 39.5, "at": 1799000000}])
        self.create("app", "--partition-key=PK:S", "--sort-key=SK:S", items=[
            {"PK": "USER#7", "SK": "PROFILE", "name": "Ada"}, {"PK": "USER#7", "SK": "ORDER#1", "total": 5}])
        self.daemon("sales", "app")
        self.wait("sales", "app")
        results = [self.sql(statement) for block in re.findall(r"```sql\n(.*?)```", page, re.S) for statement in block.split(";")[:-1]]
        self.assertIn([(datetime.date(2027, 1, 1), "Desk lamp", decimal.Decimal("118.5"))], results)
        self.assertEqual(self.sql("SELECT name, order_id, total FROM users JOIN user_orders USING (user_id)"), [("Ada", "1", 5)])
        self.assertEqual(len(self.sql("CALL fastpath_sql.wait()", "TABLE sales", user="analyst")), 2)


class Commands(stores.Case):
    def test_verify_finds_edits_and_repairs_only_postgresql(self):
        self.create("edited", items=({"id": str(number), "n": number} for number in range(3000)))
        daemon = self.daemon("edited")
        self.assert_equal("edited")
        items = self.node.items("edited")
        self.sql(stores.AS_DAEMON, """DELETE FROM fastpath_rows.edited WHERE pk = '1';
                    UPDATE fastpath_rows.edited SET item = '{}' WHERE pk = '2';
                    INSERT INTO fastpath_rows.edited VALUES ('\\x80', 'extra', NULL, '{}')""")
        found = daemon.run("verify", "--json")
        self.assertEqual((found.returncode, sorted(json.loads(found.stdout)["differing"])), (1, [["1"], ["2"], ["extra"]]))
        daemon.do("verify", "--sql", "edited", "--repair")
        self.assertEqual(self.node.items("edited"), items)
        self.assert_equal("edited")
        for harm in ("DROP TABLE fastpath_rows.edited CASCADE", "DROP SCHEMA fastpath_sql CASCADE"):
            self.sql(harm)
            self.assert_equal("edited")
        self.sql("ALTER TABLE fastpath_rows.edited DISABLE TRIGGER guard; TRUNCATE fastpath_rows.edited")
        self.await_state("edited", "failed")
        daemon.do("backfill", "--sql", "edited")
        self.assert_equal("edited")

    def test_verify_shows_its_progress(self):
        self.create("slow", items=({"id": str(number)} for number in range(200)))
        daemon = self.daemon("slow")
        self.wait("slow")
        done = daemon.run("verify", "--json", "--rows-per-second", "50")
        self.assertEqual((done.returncode, json.loads(done.stdout)["items"]), (0, 200), done.stderr)
        self.assertRegex(done.stderr, r"slow: \d+ items are read\n")

    def test_a_lock_on_a_view_spares_the_catalogue(self):
        self.create("locked")
        daemon = self.daemon("locked")
        self.wait("locked")
        daemon.end()
        self.assertEqual(self.sql("""ALTER VIEW fastpath_sql.status OWNER TO CURRENT_USER; LOCK TABLE fastpath_sql.status;
                                     SELECT 1 FROM pg_locks WHERE relation = 'pg_class'::regclass AND mode = 'AccessExclusiveLock'"""), [])

    def test_verify_suspects_writes_that_are_on_their_way(self):
        self.create("moving")
        daemon = self.daemon("moving")
        self.wait("moving")
        verify = subprocess.Popen([pair.BIN / "fastpath-pair", "verify", "--config", daemon.config], stdout=subprocess.PIPE, text=True)
        for number in range(100_000):
            if verify.poll() is not None:
                break
            self.node.fastpath("item", "put", "moving", json.dumps({"id": str(number)}))
            self.node.fastpath("item", "delete", "moving", "--key", json.dumps(str(number - 5)))
        self.assertEqual(verify.returncode, 0, verify.stdout.read())

    def test_only_an_explicit_drop_removes_a_copy(self):
        for table in ("dropped", "added"):
            self.create(table, items=[{"id": "a"}])
        daemon = self.daemon("dropped")
        self.wait("dropped")
        self.assertIn("out of `tables`", daemon.run("drop", "--sql", "dropped").stderr)
        self.configure(daemon, ["added"])
        self.put("dropped", [{"id": "b"}])
        self.assert_equal("added")
        self.assertEqual([daemon.run("drop", *more).returncode for more in ((), ("--sql", ""))], [2, 2])
        self.sql("CREATE VIEW mine AS SELECT pk FROM fastpath_sql.dropped")
        refused = daemon.run("drop", "--sql", "dropped")
        self.assertEqual((refused.returncode, "view public.mine" in refused.stderr, "CASCADE" in refused.stderr), (1, True, False))
        self.sql("DROP VIEW mine")
        self.assertIn("sql_copy", self.node.fastpath("--json", "table", "describe", "dropped"))
        daemon.do("drop", "--sql", "dropped")
        self.wait()
        self.assertEqual((self.states(), self.sql("SELECT to_regclass('fastpath_rows.dropped')")), ({"added": "live"}, [(None,)]))
        self.assertNotIn("sql_copy", self.node.fastpath("--json", "table", "describe", "dropped"))
        self.assertEqual(len(self.node.items("dropped")), 2)

    def test_a_table_that_no_file_names_is_not_copied(self):
        for table in ("kept", "taken_out", "of_another"):
            self.create(table, items=[{"id": "a"}])
        other, daemon = self.daemon("of_another", name="other"), self.daemon("kept", "taken_out")
        self.wait("kept", "taken_out", "of_another")
        for _ in range(4):  # As after an outage, or a jump of PostgreSQL's clock.
            self.sql(stores.AS_DAEMON, """UPDATE fastpath_rows."$named" SET at = at - interval '1 hour'""")
            self.assert_equal("kept", "taken_out", "of_another")
        self.configure(daemon, ["kept"])
        self.await_state("taken_out", "unnamed")
        for table in ("kept", "taken_out", "of_another"):
            self.put(table, [{"id": "b"}])
        self.assert_equal("kept", "of_another")
        refused = self.refusal("SET fastpath.max_lag = '1 day'", "TABLE fastpath_sql.taken_out")
        self.assertEqual((refused.pgcode, "no daemon's file names it" in str(refused)), (stores.INCOMPLETE, True))
        self.assertIn("no daemon's file names it", daemon.run("verify", "--sql", "taken_out").stderr)
        self.assertEqual(self.sql("SELECT pk FROM fastpath_rows.taken_out"), [("a",)])
        eventually("all is well", lambda: daemon.run("status").returncode == 0 and self.page(daemon, "/healthz")[0] == 200)
        self.assertRegex(daemon.run("status").stdout, "taken_out +unnamed")
        self.assertEqual(self.daemon("taken_out", name="not_started", start=False).run("status").returncode, 1)
        self.configure(daemon, ["kept", "taken_out"])
        self.await_state("taken_out", "live")
        self.assert_equal("taken_out")
        self.assertEqual([daemon.count(said) + other.count(said) for said in ("sql_copy_begins", "sql_copy_unnamed")], [3, 1])

    def test_check_warns_of_exposure_and_of_a_wrong_encoding(self):
        daemon = self.daemon("exposed", start=False)
        self.assertNotRegex(daemon.run("check").stdout, "publication|privileges")
        self.sql("CREATE PUBLICATION everything FOR ALL TABLES; ALTER DEFAULT PRIVILEGES FOR ROLE copier GRANT SELECT ON TABLES TO PUBLIC")
        said = daemon.run("check").stdout
        self.assertIn('the publication "everything" would send', said)
        self.assertIn("Fastpath has no table exposed", said)
        self.sql(re.search("ALTER DEFAULT.*;", said)[0])
        self.assertNotIn("privileges", daemon.run("check").stdout)
        self.postgres.run("CREATE DATABASE latin ENCODING 'LATIN1' TEMPLATE template0")
        self.database = "latin"
        self.assertIn("items need UTF8", self.daemon("exposed", start=False).run("check").stderr)

    def test_the_setting_needs_the_rights_to_read_and_manage(self):
        node = self.own_node()
        self.create("guarded", items=[{"id": "a"}])
        daemon = self.daemon(start=False)
        node.fastpath("key", "create", "root", "--read=*", "--write=*", "--manage=*", "--cluster=admin", "--out", self.data / "root.key")
        node.variables = {"FASTPATH_KEY_FILE": str(self.data / "root.key")}
        for name, rights in (("reads", ["--read"]), ("manages", ["--manage"]), ("both", ["--read", "--manage"])):
            key = self.data / f"{name}.key"
            node.fastpath("key", "create", name, *(f"{right}=guarded" for right in rights), "--out", key)
            self.configure(daemon, ["guarded"], more=f'key_file = "{key}"\n')
            daemon.kill()
            failures = daemon.count("sql_copy_failed")
            daemon.start()
            if name != "both":
                eventually("it is refused", lambda failures=failures: daemon.count("sql_copy_failed") > failures)
                self.assertNotIn("sql_copy", node.fastpath("--json", "table", "describe", "guarded"))
        self.assert_equal("guarded")
        self.create("allowed", items=[{"id": "a"}])
        node.fastpath("key", "create", "other", "--read=allowed", "--manage=allowed", "--out", self.data / "other.key")
        daemon.kill()
        self.configure(daemon, ["guarded", "allowed"], more=f'key_file = "{self.data}/other.key"\n')
        daemon.start()
        eventually("only the table without rights fails", lambda: self.states() == {"guarded": "failed", "allowed": "live"})


class OtherFeatures(stores.Case):
    def test_mappings_of_the_same_file(self):
        self.create("from_sdk", items=[{"id": "a"}])
        self.sql("CREATE TABLE goods (id int PRIMARY KEY, n int); INSERT INTO goods VALUES (1, 1)")
        daemon = self.daemon("from_sdk", "goods", user="pair")
        self.await_state("from_sdk", "live")
        mapping = '[[mapping]]\nname = "{}"\nfrom = "{}"\nkey = {{ id = "{{id}}" }}\n'
        self.configure(daemon, ["from_sdk", "goods"], user="pair", more=mapping.format("goods", "public.goods"))
        self.addCleanup(lambda: (daemon.kill(), eventually("the slot is dropped", lambda: daemon.run("drop").returncode == 0)))
        self.sql("UPDATE goods SET n = 2")
        eventually("the row has gone round",
                   lambda: self.states().get("goods") == "live" and self.rows("goods") == pair.normal([{"id": 1, "n": 2}]))
        eventually("all is well", lambda: daemon.run("status").returncode == 0 and self.page(daemon, "/healthz")[0] == 200)
        self.assertRegex(daemon.run("verify").stdout, r"goods in SQL: 1 items, 0 differences")
        self.node.fastpath("table", "delete", "from_sdk")
        eventually("the missing table shows", lambda: daemon.run("status").returncode == 1 and self.page(daemon, "/healthz")[0] == 503)
        eventually("wait names it", lambda: "from_sdk is not current" in daemon.run("wait", "--timeout", "1").stderr)
        back = self.daemon("goods", name="back", start=False, user="pair", more=mapping.format("back", "fastpath_rows.goods"))
        self.assertIn("is a copy of a table of Fastpath", back.run("check").stdout)
        url = f"host=127.0.0.1 port={self.server.port} dbname={self.database} user=pair"
        self.assertNotIn("fastpath_rows", subprocess.check_output([pair.BIN / "fastpath-pair", "init", url], text=True))

        def unnamed_after_a_minute():
            self.sql(stores.AS_DAEMON, """UPDATE fastpath_rows."$named" SET at = at - interval '1 minute'""")
            return self.states()["goods"] == "unnamed"
        daemon.config.write_text(re.sub(r"\[sql]\n.*\n", "", daemon.config.read_text(encoding="utf-8")), encoding="utf-8")
        eventually("a file without [sql] names no table", unnamed_after_a_minute)

    def test_recovery_is_switched_and_restores(self):
        folder = self.data / "archives"
        node = self.own_node(f"--backup-folder={folder}")
        self.create("recovered", items=[{"id": "a"}])
        self.daemon("recovered")
        for number, setting in enumerate(("1d", "off", "1d")):
            self.assert_equal("recovered")
            node.fastpath("--timeout", str(pair.PATIENCE_S), "table", "update", "recovered", "--recovery", setting)
            self.put("recovered", [{"id": str(number)}])
        self.assert_equal("recovered")
        eventually("it can be restored", lambda: "current" in node.run("backup", "windows", folder).stdout)
        items = node.items("recovered")
        node.fastpath("--timeout", str(pair.PATIENCE_S), "table", "delete", "recovered")
        node.fastpath("--timeout", str(pair.PATIENCE_S), "backup", "restore", folder, "--at", "latest", "--table", "recovered")
        self.assertEqual(node.items("recovered"), items)
        self.assert_equal("recovered")

    def test_a_global_table(self):
        east, west = regions = self.enterContext(Regions(pair.BIN, self.data))
        regions.create("posts", "--partition-key=id:S", "--counter=likes")
        self.put("posts", [{"id": "before"}], west)
        daemon = self.daemon("posts", node=east)
        self.wait("posts")
        for region, likes in ((east, "1"), (west, "2")):
            region.fastpath("item", "increment", "posts", "likes", likes, "--key", "liked")
        self.assertEqual(regions.converged("posts"), [{"id": "before"}, {"id": "liked", "likes": 3}])
        self.assert_equal("posts", node=east)
        east.fastpath("--timeout", str(pair.PATIENCE_S), "region", "remove", "posts", "west")
        self.put("posts", [{"id": "alone"}], east)
        self.assert_equal("posts", node=east)
        self.assertEqual(daemon.count("sql_copy_begins"), 1)

    def test_a_mirror_fills_the_table(self):
        self.create("source", items=({"id": str(number)} for number in range(50)))
        self.daemon("source", "mirrored")
        self.await_state("mirrored", "missing")
        url = f"http://{self.node.address('gateway')}"
        done = self.node.run("mirror", "run", "source", "--once", "--to-table=mirrored", f"--from-endpoint={url}", f"--to-endpoint={url}",
                             AWS_ACCESS_KEY_ID="any", AWS_SECRET_ACCESS_KEY="any", AWS_REGION="local")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assert_equal("source", "mirrored")
        self.assertEqual(len(self.rows("mirrored")), 50)


if __name__ == "__main__":
    unittest.main(warnings="ignore")
