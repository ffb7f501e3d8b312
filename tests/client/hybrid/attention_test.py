"""The troubles of applications: `cluster status`, `cluster hot` and the console's call name the same ones, and no warning."""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
import unittest

import botocore.exceptions

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parent / "sql"))
import stores  # noqa: E402
from node import Node  # noqa: E402
from stores import eventually, pair  # noqa: E402


class Case(stores.Case):
    def described(self):
        target = {"X-Amz-Target": "FastpathConsole.DescribeAttention"}
        return json.loads(self.node.ask("/console/api", method="POST", body="{}", headers=target)[1])

    def lines(self, *command):
        return "\n".join(re.findall("^(?:needs attention|not known): .*", self.node.fastpath(*command), re.MULTILINE))

    def names(self, pattern):
        """Waits until the console's call has such a finding, and both commands print it."""
        def console():
            return "\n".join(f"{'needs attention' if each['known'] else 'not known'}: {each['subject']}: {each['text']}"
                             for each in self.described()["findings"])

        for said in (console, lambda: self.lines("cluster", "status", "--strict"), lambda: self.lines("cluster", "hot")):
            eventually(lambda said=said: f"{pattern} in: {said()}", lambda said=said: re.search(pattern, said()))
        self.assertEqual(self.node.ask("/health")[0], 200)

    def is_quiet(self):
        eventually(lambda: f"no finding: {self.described()}", lambda: not self.described()["findings"])

    def write_until_refused(self, table, in_transaction=False):
        client = stores.sdk(self.node.ports["gateway"])
        with contextlib.closing(client), self.assertRaises(botocore.exceptions.ClientError):
            for number in range(5000):
                put = {"TableName": table, "Item": {"id": {"S": f"{number}{'k' * 2000}"}, "draft": {"N": "1"}}}
                client.transact_write_items(TransactItems=[{"Put": put}]) if in_transaction else client.put_item(**put)


class Refusals(Case):
    def test_a_budget_a_read_only_table_and_a_full_backlog(self):
        for table in ("orders", "frozen", "calm"):
            self.create(table)
        self.create("drafts", "--partition-key=id:S", "--write-behind=draft", "--write-behind-limit=4KiB")
        self.put("calm", [{"id": "a"}])
        self.assertEqual(self.node.run("item", "put", "calm", '{"id": "a"}', "--condition", "attribute_not_exists(id)").returncode, 1)
        self.assertEqual(self.node.run("item", "put", "absent", '{"id": "a"}').returncode, 1)
        self.assertEqual(self.described()["findings"], [])

        self.node.fastpath("table", "update", "orders", "--max-write-units=1", "--enforce=on")
        eventually("the budget refuses enough", lambda: self.write_until_refused("orders") or self.described()["findings"])
        self.names(r"needs attention: orders: throttled by the table's budget: \d+ of \d+ writes \(\d+ %\)")
        self.node.fastpath("table", "update", "frozen", "--read-only=on")
        self.write_until_refused("frozen", in_transaction=True)
        self.names("frozen: refused, since the table is read-only")
        self.write_until_refused("frozen")
        self.names(r"frozen: refused, since the table is read-only: ([2-9]|\d\d+) of \1 writes \(100 %\)")
        self.write_until_refused("drafts")
        self.names("drafts: refused, since the backlog of write-behind is full")
        for command in ("status", "hot"):
            told = json.loads(self.node.fastpath("--json", "cluster", command))
            self.assertEqual({each["subject"] for each in told["attention"]}, {"orders", "frozen", "drafts"})
            self.assertEqual(told.get("warnings", []), [])

    def test_a_key_learns_only_what_its_rights_allow(self):
        keys = {name: self.data / f"{name}.key" for name in ("admin", "app", "viewer")}
        for file in keys.values():
            file.touch(0o600)
        keys["admin"].write_bytes(subprocess.check_output([pair.BIN / "fastpath", "key", "generate"]))
        self.node = Node(pair.BIN, self.data / "keyed", "--groups=1", "--admin-key-file", keys["admin"], "--require-keys")
        self.addCleanup(self.node.kill)
        admin = ("--key-file", keys["admin"])
        self.node.fastpath(*admin, "table", "create", "salaries", "--partition-key=id:S")
        self.node.fastpath(*admin, "table", "create", "fastpath_pair", "--partition-key=key:S")
        keys["app"].write_text(self.node.fastpath(*admin, "key", "create", "app", "--write=salaries", "--write-units=1"))
        keys["viewer"].write_text(self.node.fastpath(*admin, "key", "create", "viewer", "--cluster=view"))
        put = ("--key-file", keys["app"], "--timeout=1", "item", "put", "salaries", json.dumps({"id": "a", "text": "x" * 50000}))
        eventually("the budget refuses", lambda: "throttled" in self.node.run(*put).stderr)
        self.assertRegex(self.lines(*admin, "cluster", "hot"), "needs attention: salaries: throttled by an access key's budget")
        self.assertRegex(self.lines("--key-file", keys["viewer"], "cluster", "status", "--strict"),
                         "(?s)^(?!.*salaries).*tables that this key may not read: throttled by an access key's budget.*\n"
                         "not known: pairs with PostgreSQL: this needs the right --read fastpath_pair$")


class Followers(Case):
    def test_a_consumer_group_and_a_mirror_that_nobody_runs(self):
        self.create("events", "--partition-key=id:S", "--stream=new", items=[{"id": "a"}])
        tail = ("stream", "tail", "events", "--group=mailer", "--from-start", "--count=1")
        self.node.fastpath(*tail)
        self.assertEqual(self.described()["findings"], [])
        self.put("events", [{"id": "b"}])

        gateway = f"http://{self.node.address('gateway')}"
        keys = {"AWS_ACCESS_KEY_ID": "any", "AWS_SECRET_ACCESS_KEY": "any", "AWS_REGION": "local"}
        self.create("source", items=[{"id": "a"}])
        with subprocess.Popen([pair.BIN / "fastpath", "mirror", "run", "source", "--from-endpoint", gateway, "--to-endpoint", gateway,
                               "--to-table=target", "--enable-stream"], env={**os.environ, **keys}) as mirror:
            try:
                eventually("it has copied", lambda: self.node.run("item", "get", "target", "--key=a").returncode == 0)
                eventually("it is healthy", lambda: "mirror" not in {each["kind"] for each in self.described()["findings"]})
            finally:
                mirror.terminate()
        self.names("target: its mirror is unhealthy: no process runs it")
        self.names(r"events: its trigger or consumer group mailer is \d+ s behind, and has no worker")
        self.node.fastpath(*tail)
        self.assertNotIn("mailer", self.lines("cluster", "status"))


class Pair(Case):
    MAPPING = ('[[mapping]]\nname = "products"\nfrom = "public.products"\nkey = { id = "{id}" }\nfresh = true\n'
               'protect = true\nwrite_behind = { draft = "body" }\n')

    def test_mappings_write_behind_tables_in_sql_and_a_dead_daemon(self):
        self.sql("CREATE TABLE products (id text PRIMARY KEY, title text, body text CHECK (body <> 'bad'),"
                 "row_id uuid NOT NULL DEFAULT gen_random_uuid(), draft_version bigint NOT NULL DEFAULT 0)",
                 "INSERT INTO products VALUES ('a', 'lamp')")
        self.create("sales", items=[{"id": "a", "n": 1}])
        daemon = self.daemon("sales", user="pair", more=self.MAPPING)
        daemon.do("wait", "--timeout", "60")
        eventually("the copy is reported", lambda: [each["state"] for each in self.described()["sql"]] == ["live"])
        self.is_quiet()
        told = self.described()
        self.assertEqual([(each["table"], each["state"]) for each in told["pairs"][0]["mappings"]], [("products", "live")])
        self.assertIn("lagMs", told["pairs"][0]["mappings"][0])
        self.assertIn("lagMs", told["sql"][0])

        self.node.fastpath("item", "update", "products", "--key=a", '--set=draft="bad"')
        self.names("products: PostgreSQL has refused rows of write-behind: 1")
        self.node.fastpath("item", "update", "products", "--key=a", '--set=draft="good"')
        self.sql("ALTER TABLE fastpath_rows.sales ADD CONSTRAINT small CHECK (item->>'n' <> '2')")
        self.put("sales", [{"id": "a", "n": 2}])
        self.names(r"sales: its copy in SQL cannot be queried \(failed\): ")
        self.sql("ALTER TABLE fastpath_rows.sales DROP CONSTRAINT small")
        self.is_quiet()

        self.postgres.stop()
        try:
            self.names(r"sales: its copy in SQL is .*What to do: is PostgreSQL running there\? Check .* url")
        finally:
            self.postgres.start()
        self.is_quiet()

        self.sql("ALTER TABLE products DROP CONSTRAINT products_pkey, DROP COLUMN id")
        self.names("products: not current: its mapping products is stopped: .*What to do: ")
        self.assertNotEqual(self.node.run("--timeout=2", "item", "get", "products", "--key=a", "--fresh").returncode, 0)
        self.names("products: fresh reads fail")
        daemon.kill()
        self.names("pair fastpath: its tables are not current: no daemon is active")
        self.names("not known: sales: its copy in SQL")


if __name__ == "__main__":
    unittest.main()
