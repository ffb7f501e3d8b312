"""The first day with an existing PostgreSQL server: `check`, `init` and `load`."""

import json
import subprocess
import sys
import tomllib
import unittest

import pair

_world = None


def run(*arguments):
    return subprocess.run([pair.BIN / "fastpath-pair", *arguments], capture_output=True, text=True, check=False)


def url(user="pair"):
    return f"host=127.0.0.1 port={_world.postgres.port} dbname=postgres user={user}"


class FirstDayTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.sql = _world.postgres.run
        self.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public")

    def test_what_check_lacks_its_script_mends(self):
        self.sql("""
            CREATE ROLE shopkeeper; CREATE ROLE app LOGIN;
            CREATE TABLE orders (id int PRIMARY KEY, note text); ALTER TABLE orders OWNER TO shopkeeper;
            CREATE TABLE "a ""b" (id int PRIMARY KEY);
            CREATE TABLE "line\nDROP TABLE orders; --" (id int PRIMARY KEY);
            CREATE TABLE loose (id int)""")
        found = run("check", url("app"))
        self.assertEqual(found.returncode, 1, found.stderr)
        for lacking in ("the role app may not replicate", "the role app may not read public.orders",
                        "public.loose has no primary key", "the role app does not own all of the tables"):
            self.assertIn(lacking, found.stdout)
        script = run("check", url("app"), "--script").stdout
        self.assertIn('-- ALTER TABLE "public"."loose" ADD PRIMARY KEY', script)
        self.sql(f"{script} ALTER TABLE loose ADD PRIMARY KEY (id)")
        self.assertEqual(self.sql("SELECT count(*) FROM orders"), "0")  # No name became a statement.
        again = run("check", url("app"))
        # The table that got its key is still to be published.
        self.sql(run("check", url("app"), "--script").stdout)
        again = run("check", url("app"))
        self.assertEqual(again.returncode, 0, again.stdout + again.stderr)
        self.assertIn("4 tables can be followed", again.stdout)

    def test_compose_and_the_launcher_have_the_same_mappings(self):
        compose, launcher = ((pair.ROOT / f"cluster/{folder}/pair.toml").read_text(encoding="utf-8").partition("[[mapping]]")[2]
                             for folder in ("container", "example"))
        self.assertEqual(compose, launcher)

    def test_check_changes_nothing(self):
        self.sql("CREATE TABLE orders (id int PRIMARY KEY)")
        everything = """SELECT (SELECT count(*) FROM pg_class), (SELECT count(*) FROM pg_publication),
                        (SELECT count(*) FROM pg_replication_slots), (SELECT count(*) FROM pg_roles)"""
        before = self.sql(everything)
        self.assertEqual(run("check", url()).returncode, 0)
        self.assertEqual(self.sql(everything), before)

    def test_init_writes_a_file_that_serves_the_tables(self):
        self.sql("""
            CREATE TABLE orders (region text, id int, total numeric, paid money, PRIMARY KEY (region, id));
            INSERT INTO orders VALUES ('eu', 1, 12.50, '3'), ('eu', 2, NULL, NULL);
            CREATE TABLE loose (id int)""")
        made = run("init", url(), "--tables", "public.*")
        self.assertEqual(made.returncode, 0, made.stderr)
        self.assertIn('"public.loose": it has no primary key', made.stdout)
        self.assertIn('as = { "paid" = "string" }', made.stdout)
        text = made.stdout.replace('"127.0.0.1:7400"', f'"127.0.0.1:{_world.fastpath.port}"')
        file = _world.folder / "init.toml"
        file.write_text(text, encoding="utf-8")
        loaded = run("load", "--config", file)
        self.assertEqual((loaded.returncode, loaded.stdout), (0, "orders: 2 rows\n"), loaded.stderr)
        _world.wait_until_equal("orders")

    def test_init_leaves_out_unsafe_tables_and_secrets(self):
        self.sql("""
            CREATE TABLE deferred (id int PRIMARY KEY DEFERRABLE);
            CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (PRIMARY KEY (id)) INHERITS (parent);
            CREATE UNLOGGED TABLE unlogged (id int PRIMARY KEY);
            CREATE TABLE nameless (id int PRIMARY KEY); ALTER TABLE nameless REPLICA IDENTITY NOTHING;
            CREATE TABLE half (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE UNLOGGED TABLE half1 PARTITION OF half DEFAULT;
            CREATE TABLE mute (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE mute1 PARTITION OF mute DEFAULT;
            ALTER TABLE mute REPLICA IDENTITY FULL; ALTER TABLE mute1 REPLICA IDENTITY NOTHING;
            CREATE TABLE parted (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE parted1 PARTITION OF parted DEFAULT;
            CREATE TABLE derived (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (2 * id) STORED);
            ALTER TABLE derived REPLICA IDENTITY FULL;
            CREATE TABLE indexed (id int PRIMARY KEY, code text NOT NULL UNIQUE);
            ALTER TABLE indexed REPLICA IDENTITY USING INDEX indexed_code_key;
            CREATE TABLE users (id int, name text, password_hash text, "apiKey" bytea, reset_tokens text[], secretary text,
                                token_count int, password_changed_at timestamptz, PRIMARY KEY (id) INCLUDE (name))""")
        endpoints = [f"127.0.0.1:{_world.fastpath.port}", f"localhost:{_world.fastpath.port}"]
        made = run("init", url(), "--endpoints", ",".join(endpoints))
        self.assertEqual(made.returncode, 0, made.stderr)
        config = tomllib.loads(made.stdout)
        self.assertEqual(config["fastpath"]["endpoints"], endpoints)
        mappings = {each["name"]: each for each in config["mapping"]}
        reasons = {"deferred": "is DEFERRABLE", "parent": "child inherits from", "unlogged": "is unlogged",
                   "nameless": "has no replica identity", "half": "half1 is unlogged", "mute": "mute1 has no replica identity"}
        if int(self.sql("SHOW server_version_num")) >= 180000:
            reasons["derived"] = "has the generated column"
        for table, reason in reasons.items():
            self.assertRegex(made.stdout, f'#   "public.{table}": .*{reason}')
        self.assertEqual(set(mappings), {"child", "parted", "derived", "indexed", "users"} - set(reasons))
        self.assertEqual(mappings["users"]["leave"], ["password_hash", "apiKey", "reset_tokens"])
        self.assertIn("password_hash", made.stderr)
        (_world.folder / "safe.toml").write_text(made.stdout, encoding="utf-8")
        loaded = run("load", "--config", _world.folder / "safe.toml")
        self.assertEqual(loaded.returncode, 0, loaded.stderr)
        self.assertEqual(run("init", url(), "--endpoints", "no-port").returncode, 2)

    def test_the_pair_follows_its_key_file_and_loses_no_row_while_refused(self):
        self.sql("CREATE TABLE keyed (id int PRIMARY KEY); INSERT INTO keyed VALUES (1)")
        fastpath, key_file = _world.fastpath, _world.folder / "pair.key"
        rights = [f"--{right}=keyed,fastpath_pair" for right in ("read", "write", "manage", "project")]
        fastpath.do("key", "create", "pair", *rights, "--out", key_file)
        daemon = _world.daemon("keyed", '[[mapping]]\nname = "keyed"\nfrom = "public.keyed"\nkey = { id = "{id}" }')
        text = daemon.config.read_text(encoding="utf-8")
        daemon.config.write_text(text.replace("[fastpath]", f'[fastpath]\nkey_file = "{key_file}"'), encoding="utf-8")
        self.addCleanup(_world.end_daemons)
        daemon.start()
        _world.wait_until_equal("keyed")
        self.assertTrue(json.loads(fastpath.fastpath("--json", "table", "describe", "keyed"))["needs_project_right"])
        fastpath.do("key", "limit", "pair", "--read=*", "--write=fastpath_pair")
        self.sql("INSERT INTO keyed VALUES (2)")
        pair.eventually("the daemon names the missing right", lambda: daemon.said("may not write the table"))
        fastpath.do("key", "replace", "pair", "--keep-old=0", "--out", key_file)
        fastpath.do("key", "limit", "pair", *rights)
        _world.wait_until_equal("keyed")

    def test_load_needs_no_logical_decoding_and_yields_to_the_pair(self):
        postgres = _world.postgres
        self.sql("CREATE TABLE stock (id int PRIMARY KEY, n int); INSERT INTO stock SELECT i, 0 FROM generate_series(1, 3000) i")
        mapping = '[[mapping]]\nname = "stock"\nfrom = "public.stock"\nkey = { id = "{id}" }\n'
        postgres.set(wal_level="replica")
        postgres.stop()
        postgres.start()
        lacking = run("check", url())
        self.assertIn("LACKS  logical decoding is off (wal_level = replica)\n"
                      "         ALTER SYSTEM SET wal_level = 'logical';  (the server must restart)", lacking.stdout)
        daemon = _world.daemon("stock", mapping)
        self.assertEqual(run("load", "--config", daemon.config).returncode, 0)
        _world.wait_until_equal("stock")
        self.sql("DELETE FROM stock WHERE id % 3 = 0; UPDATE stock SET n = 1 WHERE id % 3 = 1")
        self.assertEqual(run("load", "--config", daemon.config, "stock").returncode, 0)
        _world.wait_until_equal("stock")

        postgres.set(wal_level="logical")
        postgres.stop()
        postgres.start()
        self.sql("DELETE FROM stock WHERE id % 3 = 2")
        daemon.start()
        _world.wait_until_equal("stock")
        late = run("load", "--config", daemon.config)
        self.assertEqual(late.returncode, 1)
        self.assertIn("`fastpath-pair run` follows the mapping stock", late.stderr)
        _world.end_daemons()

    def test_a_password_on_the_command_line_is_refused_and_not_repeated(self):
        for address in (url() + " password=geheim", "postgresql://pair:geheim@127.0.0.1/postgres"):
            refused = run("check", address)
            self.assertEqual(refused.returncode, 2)
            self.assertIn("--password-file", refused.stdout + refused.stderr)
            self.assertNotIn("geheim", refused.stdout + refused.stderr)


def main():
    global _world
    _world = pair.World()
    program = unittest.main(module=__name__, argv=["first_day", *sys.argv[1:]], exit=False, warnings="ignore")
    passed = program.result.wasSuccessful()
    _world.stop(keep_data=not passed)
    sys.exit(0 if passed else 1)


if __name__ == "__main__":
    # The tests import this file by its name, and share that module's world.
    import first_day_test
    first_day_test.main()
