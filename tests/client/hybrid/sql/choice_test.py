"""A SQL copy takes only the items and attributes that its file chooses."""

import json
import re
import subprocess
import unittest

import stores
from node import ROOT
from stores import eventually, pair

TWO_KEYS = ("--partition-key=PK:S", "--sort-key=SK:S")


class Choices(stores.Case):
    def dump(self):
        return subprocess.check_output([pair.PG_BIN / "pg_dump", "-h", "127.0.0.1", "-p", str(self.server.port), "-U", "pair",
                                        self.database], text=True)

    def assert_rows(self, daemon, table, items):
        daemon.do("wait", "--timeout", "60")
        self.assertEqual(self.rows(table), pair.normal(items))

    def test_secrets_stay_out_by_default(self):
        def item(key):
            return {"id": key, "token_count": 2, "has_password": True, "passwordHash": "HIDDEN", "recovery_codes": ["HIDDEN"],
                    "credentials": {"user": "HIDDEN"}, "logins": [{"at": 1, "session_token": "HIDDEN"}],
                    "OTPCode": "HIDDEN", "OTPs": ["HIDDEN"], "SSHPrivateKey": "HIDDEN"}

        def row(key):
            return {"id": key, "token_count": 2, "has_password": True, "logins": [{"at": 1}]}
        self.create("people", items=[item("scanned")])
        daemon = self.daemon("people")
        self.assert_rows(daemon, "people", [row("scanned")])
        self.put("people", [item("replayed")])
        stores.sdk(self.node.ports["gateway"]).put_item(TableName="people", Item={
            "id": {"S": "typed"}, "salt": {"B": b"1"}, "api_keys": {"SS": ["HIDDEN"]}})
        self.assert_rows(daemon, "people", [row("scanned"), row("replayed"), {"id": "typed"}])
        self.assertNotIn("HIDDEN", self.dump())
        names = ["OTPCode", "OTPs", "SSHPrivateKey", "api_keys", "credentials", "passwordHash", "recovery_codes", "salt", "session_token"]
        self.assertEqual(json.loads(daemon.run("status", "--json").stdout)["sql"]["tables"][0]["secrets"], names)
        for command in ("status", "check"):
            self.assertIn(", ".join(names), daemon.run(command).stdout)
        daemon.do("verify")
        self.sql("DROP SCHEMA fastpath_sql CASCADE")
        daemon.do("backfill", "--sql", "people")
        self.assertNotIn("HIDDEN", self.dump())
        self.configure(daemon, ["people"], more="[sql.table.people]\nleave_secrets = false\n")
        daemon.do("wait", "--timeout", "60")
        self.assertIn("HIDDEN", self.dump())

    def test_numbers_beside_secrets_stay(self):
        usage = {"total": 200, "model": "HIDDEN", "parts": ["HIDDEN", {"n": 3, "id": "HIDDEN"}], "HIDDEN": {"a": "b"}}
        self.create("usage", items=[{"id": "a", "token_usage": usage}])
        daemon = self.daemon("usage")
        rows = [{"id": "a", "token_usage": {"total": 200, "parts": [None, {"n": 3}]}}]
        self.assert_rows(daemon, "usage", rows)
        self.assertEqual(daemon.end(), 0)
        self.sql(stores.AS_DAEMON, """UPDATE fastpath_rows.usage SET item = item - 'token_usage';
                 UPDATE fastpath_rows."$choices" SET secrets = 'token_usage'""")  # As 0.6 has left them.
        daemon.start()
        self.assert_rows(daemon, "usage", rows)

    def test_the_manuals_section(self):
        def items(user):
            return [{"PK": user, "SK": "PROFILE", "notes": "HIDDEN", "token_type": "bearer", "street": "stays",
                     "address": [{"street": "HIDDEN", "city": "Bonn", "notes": "HIDDEN"}]},
                    {"PK": user, "SK": "ORDER#1"}, {"PK": user, "SK": "PROFILE#HIDDEN"}, {"PK": f"SESSION#HIDDEN#{user}", "SK": "PROFILE"}]

        def rows(user):
            return [{"PK": user, "SK": "PROFILE", "token_type": "bearer", "street": "stays", "address": [{"city": "Bonn"}]},
                    {"PK": user, "SK": "ORDER#1"}]
        page = (ROOT / "cluster/manual/postgresql/SQL.md").read_text(encoding="utf-8")
        section = re.search(r"```toml\n(\[sql\.table.*?)```", page, re.S)[1]
        self.create("app", *TWO_KEYS, items=items("USER#1"))
        daemon = self.daemon("app")
        self.wait("app")
        self.assertIn("HIDDEN", self.dump())
        self.configure(daemon, ["app"], more=section)
        self.assert_rows(daemon, "app", rows("USER#1"))
        self.put("app", items("USER#2"))
        self.assert_rows(daemon, "app", rows("USER#1") + rows("USER#2"))
        self.assertNotIn("HIDDEN", self.dump())
        daemon.do("verify")
        self.sql(stores.AS_DAEMON, """UPDATE fastpath_rows.app SET item = item || '{"notes": "HIDDEN"}' WHERE sk = 'PROFILE'""")
        self.assertIn("2 differences", daemon.run("verify").stdout)

    def test_daemons_with_other_files_apply_the_stored_choice(self):
        self.create("shared", items=[{"id": "a", "notes": "HIDDEN"}])
        self.create("beside")
        earlier, stranger = self.daemon("shared", name="earlier"), self.daemon("beside", name="stranger")
        self.wait("shared", "beside")
        later = self.daemon("shared", name="later", more='[sql.table.shared]\nleave = ["notes"]\n')
        self.assert_rows(later, "shared", [{"id": "a"}])
        eventually("the earlier one is unhealthy", lambda: "another daemon's file" in self.page(earlier, "/healthz")[1])
        self.assertIn("does not take what this file chooses", earlier.run("status").stdout)
        later.kill()
        self.put("shared", [{"id": "b", "notes": "HIDDEN"}])
        self.assert_rows(later, "shared", [{"id": "a"}, {"id": "b"}])
        self.assertEqual([daemon.count("sql_copy_chosen") for daemon in (earlier, stranger, later)], [0, 0, 1])
        self.sql(stores.AS_DAEMON, """UPDATE fastpath_rows."$named" SET at = at - interval '1 minute'""")
        self.assert_rows(earlier, "shared", [{"id": key, "notes": "HIDDEN"} for key in "ab"])

    def test_a_choice_that_cannot_work_is_refused(self):
        self.create("sessions", "--partition-key=token:S", "--ttl=ends", items=[{"token": "HIDDEN"}])
        daemon = self.daemon("sessions")
        self.await_state("sessions", "failed")
        self.assertIn('add keep = ["token"] to [sql.table.sessions]', daemon.run("status").stdout)
        self.assertNotIn("HIDDEN", self.dump())
        checked = self.daemon(name="checked", start=False)
        kept = '[sql.table.sessions]\nkeep = ["token"]\n'
        for section, code, words in (
                ("", 1, "named like a secret"), (kept + 'leave = ["token"]', 1, "names the key"), (kept + 'leave = ["ends"]', 1, "TTL"),
                (kept + 'keys = [{ sk = "A" }]', 1, "no sort key"), (kept + "keys = []", 2, "a list is expected"),
                (kept + 'keys = [{ pk = "*#a" }]', 2, "a final *"), (kept + 'keys = [{ token = "a" }]', 2, "unknown key"),
                (kept + 'keys = [{ pk = "USER#%" }]', 2, "a final *"), (kept + 'keys = [{ pk = "USER#{id}" }]', 2, "a final *"),
                (kept + 'leave = ["card_*"]', 2, "without *"), ("[sql.table.session]", 2, 'does not name "session"')):
            self.configure(checked, ["sessions"], more=section)
            done = checked.run("check")
            self.assertEqual((done.returncode, words in done.stdout + done.stderr), (code, True), done)
        self.configure(daemon, ["sessions"], more=kept)
        self.assert_rows(daemon, "sessions", [{"token": "HIDDEN"}])

    def test_a_report_by_key_uses_an_index(self):
        self.create("keyed", *TWO_KEYS, items=({"PK": f"USER#{number // 3}", "SK": f"ORDER#{number}"} for number in range(6000)))
        self.daemon("keyed")
        self.wait("keyed")
        for condition, count in (("pk = 'USER#7' AND sk LIKE 'ORDER#%'", 3), ("pk LIKE 'USER#199%'", 33)):
            report = f"SELECT item FROM fastpath_sql.keyed WHERE {condition}"
            self.assertEqual(len(self.sql(report)), count)
            self.assertNotIn("Seq Scan on keyed", str(self.sql(f"EXPLAIN {report}")))


if __name__ == "__main__":
    unittest.main(warnings="ignore")
