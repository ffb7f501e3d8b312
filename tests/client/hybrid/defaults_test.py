"""A mapping that names only its table and key is safe, and a default never switches a running one."""

import concurrent.futures
import json
import re
import subprocess

import botocore.exceptions

import drafts
import fresh_reads
import pair
import seeded

DRAFTS = 'write_behind = { views = "views" }\nwrite_every_ms = 20\n'
KEY = 'key = { id = "{id}" }'


def lines_in(text):
    """The settings that a refusal prints, as a user would paste them."""
    return re.findall(r"^\s+(\w+ = \w+  # .*)$", text, re.M)


def names_in(text):
    return [line.split()[0] for line in lines_in(text)]


class Case(seeded.Case):
    def add(self, *lines):
        with self.daemon.config.open("a", encoding="utf-8") as file:
            print("", *lines, sep="\n", file=file)

    def read(self, key):
        return fresh_reads.answer(lambda: self.item(key))

    def stored(self):
        return " ".join(self.world.fastpath.items(self.name))

    def described(self):
        return json.loads(self.world.fastpath.fastpath("--json", "table", "describe", self.name))

    def assert_protected(self):
        with self.assertRaisesRegex(botocore.exceptions.ClientError, "ValidationException"):
            self.update(1, "SET title = :t, #v = :v", t="mine", v=1)

    def refusal(self):
        """`check` and `run` refuse with the same lines. Returns the output of `check`."""
        checked = self.daemon.run("check")
        self.assertEqual(checked.returncode, 1, checked.stdout + checked.stderr)
        self.daemon.log.write_text("", encoding="utf-8")
        self.daemon.start()
        self.assertEqual(self.daemon.process.wait(pair.PATIENCE_S), 1)
        self.assertEqual(lines_in(self.daemon.log.read_text(encoding="utf-8")), lines_in(checked.stdout))
        return checked.stdout

    def assert_nothing_made(self):
        self.assertEqual(self.sql("SELECT count(*) FROM pg_replication_slots"), "0")
        self.assertNotEqual(self.world.fastpath.run("table", "describe", self.name).returncode, 0)


class NewMappings(Case):
    def init(self, *options):
        url = f"host=127.0.0.1 port={self.world.postgres.port} dbname=postgres user=pair"
        self.daemon.config.write_bytes(subprocess.check_output(
            [pair.BIN / "fastpath-pair", "init", url, "--tables", self.name, "--slot", self.name, *options,
             "--endpoints", f"127.0.0.1:{self.world.fastpath.port}", "--listen", f"127.0.0.1:{pair.free_ports(1)}"]))

    def test_consistent_reads_see_each_commit_with_the_file_of_init(self):
        self.make("plain")
        self.init()
        self.start()
        for count in range(20):
            self.sql(f"UPDATE @ SET views = {count} WHERE id = 1")
            self.assertEqual(self.read(1)["views"], count)
        self.assertEqual(self.daemon.end(), 0)
        self.assertEqual(fresh_reads.attempt(lambda: self.item(1)).reason, "no_daemon")

    def test_reads_need_no_daemon_after_init_without_fresh(self):
        self.make("unfresh")
        self.init("--no-fresh")
        self.start()
        self.assertEqual(self.daemon.end(), 0)
        self.assertEqual(self.item(1)["title"], "first")
        self.assert_protected()

    def test_a_write_of_a_mapped_attribute_is_refused(self):
        self.begin("guarded", "")
        self.assert_protected()

    def test_a_draft_starts_from_its_column(self):
        self.begin("counted", DRAFTS)
        self.update(1, "ADD #v :one", one=1)
        self.drain()
        self.assertEqual(self.sql("SELECT views FROM @ WHERE id = 1"), "5001")

    def test_a_deleted_rows_draft_does_not_reach_the_next_row(self):
        self.begin("reused", DRAFTS)
        self.assertEqual(self.daemon.end(), 0)
        self.update(1, "SET #v = :v", v=77)
        self.sql("DELETE FROM @ WHERE id = 1")
        self.start()
        self.sql("INSERT INTO @ VALUES (1, 'second', 0)")
        self.wait()
        self.drain()
        self.assertEqual((self.sql("SELECT views FROM @ WHERE id = 1"), self.read(1)["views"]), ("0", 0))

    def test_secrets_stay_out_also_later_ones(self):
        self.make("logins", "")
        self.sql("ALTER TABLE @ ADD password_hash text DEFAULT 'HIDDEN', ADD token_count int DEFAULT 4")
        self.assertIn("named like secrets: password_hash\n", self.daemon.run("check").stdout)
        self.start()
        self.sql("ALTER TABLE @ ADD accessToken text; UPDATE @ SET accessToken = 'HIDDEN'")
        self.wait()
        self.assertEqual(self.read(1), {"id": 1, "title": "first", "views": 5000, "token_count": 4})
        self.add("leave_secrets = false")
        pair.eventually("the secrets are copied", lambda: self.stored().count("HIDDEN") == 6)

    def test_a_query_gets_only_the_secrets_that_it_names(self):
        self.make("joined", "")
        self.sql("ALTER TABLE @ ADD password_hash text DEFAULT 'HIDDEN', ADD salt text DEFAULT 'named'")
        self.edit_config('from = "joined"', 'query = "SELECT j.id, to_jsonb(j) AS whole FROM joined j"')
        self.assertIn("(password_hash, salt)", self.refusal())
        self.edit_config("j.id, to_jsonb(j) AS whole FROM joined j", "j.*, j.salt AS own_salt FROM joined j WHERE password_hash <> ''")
        self.start()
        self.assertEqual(self.read(1), {"id": 1, "title": "first", "views": 5000, "own_salt": "named"})
        self.add("leave_secrets = false")
        pair.eventually("the secrets are copied", lambda: self.stored().count("HIDDEN") == 3)

    def test_a_later_secret_stops_a_query_of_whole_rows(self):
        self.make("whole", "")
        self.edit_config('from = "whole"', 'query = "SELECT w.id, to_jsonb(w) AS whole FROM whole w"')
        self.start()
        self.sql("ALTER TABLE @ ADD password_hash text; UPDATE @ SET password_hash = 'HIDDEN'")
        pair.eventually("the mapping stops", lambda: self.daemon.said("mapping_stopped"))
        self.assertIn("password_hash", self.daemon.run("status").stdout)
        self.assertNotIn("HIDDEN", self.stored())

    def test_a_query_of_whole_rows_takes_no_secret_that_is_added_while_it_waits(self):
        self.make("racing", "")
        self.edit_config('from = "racing"', 'query = "SELECT r.id, to_jsonb(r) AS whole FROM racing r"')
        self.start()
        self.sql("BEGIN; UPDATE @ SET title = 'second'; PREPARE TRANSACTION 'change'")
        migration = "ALTER TABLE @ ADD password_hash text DEFAULT 'HIDDEN'; SELECT pg_sleep(0.1)"
        with concurrent.futures.ThreadPoolExecutor() as pool:
            done = pool.submit(self.sql, f"BEGIN; {migration}; COMMIT")
            pair.eventually("the migration waits", lambda: self.sql("SELECT count(*) FROM pg_locks WHERE NOT granted") != "0")
            self.sql("COMMIT PREPARED 'change'")
            done.result()
        pair.eventually("the mapping stops", lambda: self.daemon.said("mapping_stopped"))
        self.assertNotIn("HIDDEN", self.stored())

    def test_a_secret_is_not_copied_under_a_harmless_name(self):
        rename, leave = "RENAME password_hash TO digest", 'leave = ["digest"]'
        move = "ADD digest text; UPDATE @ SET digest = password_hash; ALTER TABLE @ DROP password_hash"
        for name, source, change, line, copies in (
                ("disguised", 'from = "disguised"', rename, leave, 0), ("shifted", 'from = "shifted"', move, leave, 0),
                ("starred", 'query = "SELECT s.* FROM starred s"', rename, 'as = { digest = "string" }', 3)):
            self.make(name, "")
            self.edit_config(f'from = "{name}"', source)
            self.sql("ALTER TABLE @ ADD password_hash text DEFAULT 'HIDDEN'")
            self.start()
            self.sql(f"BEGIN; ALTER TABLE @ {change}; UPDATE @ SET views = 1; COMMIT")
            self.assertNotEqual(self.daemon.run("wait").returncode, 0)
            self.daemon.run("verify", "--repair")
            self.assertNotIn("HIDDEN", self.stored())
            self.assertIn('would copy the column "digest"', self.daemon.run("check").stdout)
            self.daemon.end()
            self.add(line)
            self.start()
            self.assertEqual((self.read(1)["views"], self.stored().count("HIDDEN")), (1, copies))
            self.daemon.end()

    def test_a_mapping_goes_on_when_the_name_of_a_secret_is_swapped_back(self):
        swap = "ALTER TABLE @ RENAME title TO t; ALTER TABLE @ RENAME password_hash TO title; ALTER TABLE @ RENAME t TO password_hash"
        for name, source in (("swapped", 'from = "swapped"'), ("swapped_too", 'query = "SELECT s.* FROM swapped_too s"')):
            self.make(name, "")
            self.edit_config(f'from = "{name}"', source)
            self.sql("ALTER TABLE @ ADD password_hash text DEFAULT 'HIDDEN'")
            self.start()
            self.sql(f"BEGIN; {swap}; COMMIT")
            pair.eventually("the mapping stops", lambda: self.daemon.said("mapping_stopped"))
            self.daemon.end()
            self.assertIn('would copy the column "title"', self.daemon.run("check").stdout)
            self.sql(f"BEGIN; {swap}; UPDATE @ SET views = 1; COMMIT")
            self.daemon.do("check")
            self.start()
            self.assertEqual((self.read(1), "HIDDEN" in self.stored()), ({"id": 1, "title": "first", "views": 1}, False))
            self.daemon.end()

    def test_a_secret_that_stopped_a_query_of_whole_rows_is_not_copied_under_another_name(self):
        self.make("veiled", "")
        self.edit_config('from = "veiled"', 'query = "SELECT v.id, to_jsonb(v) AS whole FROM veiled v"')
        self.start()
        self.sql("ALTER TABLE @ ADD password_hash text DEFAULT 'HIDDEN'")
        pair.eventually("the mapping stops", lambda: self.daemon.said("mapping_stopped"))
        self.assert_stopped_by_digest("ALTER TABLE @ RENAME password_hash TO digest")
        self.sql("ALTER TABLE @ DROP digest")
        pair.eventually("the mapping goes on", lambda: self.daemon.run("wait").returncode == 0)

    def test_no_repair_copies_a_secret_that_the_daemon_has_not_noticed(self):
        self.make("unnoticed", "")
        self.edit_config('from = "unnoticed"', 'query = "SELECT u.id, to_jsonb(u) AS whole FROM unnoticed u"')
        self.start()
        self.daemon.end()
        self.sql("ALTER TABLE @ ADD password_hash text DEFAULT 'HIDDEN'")
        self.assertIn("would copy the secret column", self.daemon.run("verify", "--repair").stderr)
        self.assertNotIn("HIDDEN", self.stored())

    def test_a_renamed_secret_is_not_copied_from_a_table_that_was_made_again(self):
        again = ("CREATE TABLE twin (LIKE @ INCLUDING ALL); INSERT INTO twin SELECT * FROM @; DROP TABLE @; "
                 "ALTER TABLE twin RENAME TO @")
        self.make("remade", "")
        self.sql("ALTER TABLE @ ADD password_hash text DEFAULT 'HIDDEN'")
        self.start()
        self.daemon.end()
        self.sql(f"ALTER TABLE @ ADD harmless text DEFAULT 'plain'; {again}")
        self.start()
        self.assertEqual(self.read(1)["harmless"], "plain")
        self.assert_stopped_by_digest(f"ALTER TABLE @ RENAME password_hash TO digest; {again}")
        self.daemon.end()
        self.add('leave = ["digest"]')
        self.start()
        self.assertNotIn("HIDDEN", self.stored())

    def assert_stopped_by_digest(self, migration):
        self.daemon.end()
        self.sql(migration)
        self.daemon.start()
        stopped = 'would copy the column "digest"'
        pair.eventually("the daemon decides", lambda: "HIDDEN" in self.stored() or stopped in self.daemon.run("status").stdout)
        self.daemon.run("verify", "--repair")
        self.assertNotIn("HIDDEN", self.stored())
        self.assertIn(stopped, self.daemon.run("check").stdout)

    def test_run_removes_the_secrets_that_load_has_copied(self):
        self.make("loaded", "leave_secrets = false\n")
        self.sql("ALTER TABLE @ ADD password_hash text DEFAULT 'HIDDEN'")
        self.daemon.do("load")
        self.edit_config("leave_secrets = false", "")
        self.sql("DELETE FROM @ WHERE id = 2")
        self.start()
        self.assertEqual((self.read(2), "HIDDEN" in self.stored()), (None, False))

    def test_fastpath_cannot_be_the_only_store_of_items_without_their_secrets(self):
        self.make("moving", "")
        self.sql("ALTER TABLE @ ADD password_hash text DEFAULT 'HIDDEN'")
        self.start()
        self.daemon.do("mode", "moving", "fastpath-reads")
        self.daemon.do("mode", "moving", "fastpath", "--compared-reads", "0")
        self.daemon.do("mode", "moving", "fastpath")  # The column is not a new one.
        refused = self.daemon.run("mode", "moving", "fastpath-only", "--confirm", "moving")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("(password_hash)", refused.stderr)

    def test_load_and_drop_leave_no_table_that_awaits_a_daemon(self):
        self.make("passing", "")
        self.daemon.do("load")
        self.assertEqual(self.item(1)["title"], "first")
        self.assert_protected()
        for _ in range(2):
            self.start()
            self.assertEqual(self.described()["fresh_pair"], "passing")
            self.assertEqual(self.daemon.end(), 0)
            self.daemon.do("drop")
            self.assertEqual(self.item(1)["title"], "first")

    def test_guesses_at_secrets_are_named_and_stop_nothing_harmless(self):
        self.make("guessed", 'leave = ["reset_token"]')
        self.sql("""ALTER TABLE @ ADD reset_token text, ADD settings jsonb;
                 UPDATE @ SET settings = '{"logins": [{"access_token": "x"}], "token_count": 1}'""")
        self.assertRegex(self.daemon.run("check").stdout, r'"settings" whole, with keys that are named like secrets: access_token\.')
        self.start()
        self.sql("ALTER TABLE @ DROP reset_token, ADD verified boolean DEFAULT true")
        self.daemon.do("wait")
        self.assertEqual(self.item(1)["verified"], True)

    def test_a_mapping_with_ttl_chooses_fresh(self):
        self.make("expiring", 'ttl = { attribute = "expires", column = "views" }')
        self.sql("UPDATE @ SET views = 4000000000")
        refusal = self.refusal()
        self.assertEqual(names_in(refusal), ["fresh"])
        self.assert_nothing_made()
        self.add(*lines_in(refusal))
        self.start()
        self.assertEqual(self.described()["fresh_pair"], "expiring")
        self.sql("UPDATE @ SET title = 'next'; UPDATE @ SET views = extract(epoch FROM now())::int - 5 WHERE id = 2")
        self.assertEqual((self.read(1)["title"], self.read(2)), ("next", None))

    def test_a_running_fresh_mapping_goes_on_while_its_new_ttl_waits(self):
        self.begin("later_ttl", "")
        self.add('ttl = { attribute = "expires" }', "fresh = true")
        pair.eventually("the file is refused", lambda: self.daemon.said("which a fresh table does not take"))
        self.assertEqual(self.read(1)["title"], "first")
        self.edit_config("fresh = true", "fresh = false")
        pair.eventually("the table has its TTL", lambda: "expires" in json.dumps(self.described()))
        self.edit_config("fresh = false", "fresh = true")
        pair.eventually("the table is fresh", lambda: "fresh_pair" in self.described())

    def test_a_table_that_may_have_other_items_chooses(self):
        self.make("single", "")
        self.edit_config(KEY, 'key = { PK = "{id}#USER" }')
        self.assertEqual(names_in(self.refusal()), ["protect", "fresh"])
        self.edit_config('"{id}#USER"', '"USER#{id}", SK = "PROFILE"')
        self.assertEqual(names_in(self.refusal()), ["protect", "fresh"])
        self.assertEqual(self.daemon.run("load").returncode, 1)
        self.assert_nothing_made()
        self.add("protect = false")
        self.start()
        self.assertEqual(self.daemon.end(), 0)
        order = {"PK": "USER#1", "SK": "ORDER#1", "title": "mine"}
        self.table.put_item(Item=order)
        self.assertEqual(self.table.get_item(Key={"PK": "USER#1", "SK": "ORDER#1"}, ConsistentRead=True)["Item"], order)

    def test_a_table_that_programs_have_filled_chooses(self):
        self.make("filled", "")
        self.world.fastpath.do("table", "create", "filled", "--partition-key", "id:N")
        self.daemon.do("check")
        self.table.put_item(Item={"id": 99, "own": 1})
        self.assertEqual(names_in(self.refusal()), ["protect", "fresh"])
        self.assertNotIn("fresh_pair", self.described())

    def test_slips_in_a_key_are_refused(self):
        self.make("slips", "protect = true\nfresh = true\n")
        text = self.daemon.config.read_text(encoding="utf-8")
        for key, words in (('id = "${id}"', '"$" before'), ('id = "USER#${id}"', '"$" before'), ('id = "#{id}"', '"#" before'),
                           ('id = "%{id}"', '"%" before'), ("id = \"'{id}'\"", "its quotes"), ('"id " = "{id}"', "in its name"),
                           ('id = "{id} "', "a space"), ('id = "{id}", at = "{{title}}"', "doubled braces"),
                           ('by = "title", id = "{id}"', "as {title}"), ('by = "T#:title", id = "{id}"', "as {title}")):
            with self.subTest(key):
                self.daemon.config.write_text(text.replace(KEY, f"key = {{ {key} }}"), encoding="utf-8")
                self.assertIn(words, self.refusal())
        self.assert_nothing_made()
        self.edit_config('"T#:title"', '{ columns = "title", as = "string" }')
        self.start()
        self.assertIn('"by": "title"', self.stored())


class RunningMappings(Case):
    def run_earlier(self, name, rules, on="", secret=True):
        """Runs a mapping that had none of the defaults but those of `on`, and leaves its record as 0.5 did."""
        self.make(name, rules + on)
        self.sql(f"ALTER TABLE @ ADD {'password_hash' if secret else 'password_tries'} {'text' if secret else 'int'} DEFAULT 7")
        text = self.daemon.config.read_text(encoding="utf-8")
        self.add(pair.turned_off(on, *seeded.DEFAULTS, "leave_secrets"))
        self.start()
        self.assertEqual(self.daemon.end(), 0)
        self.daemon.config.write_text(text, encoding="utf-8")
        key = json.dumps(f"{name}/mapping/{name}")
        facts = [each for each in self.record()["facts"] if not each.startswith("off=")]
        self.world.fastpath.do("item", "update", "fastpath_pair", "--key", key, "--set", f"facts={json.dumps(facts)}")

    def record(self):
        return json.loads(self.world.fastpath.fastpath("--json", "item", "get", "fastpath_pair", "--key",
                                                       json.dumps(f"{self.name}/mapping/{self.name}")))["item"]

    def test_an_upgrade_switches_nothing(self):
        self.run_earlier("upgraded", DRAFTS)
        before = (self.stored(), self.described(), self.record())
        refusal = self.refusal()
        self.assertEqual(names_in(refusal), ["protect", "fresh", "leave_secrets"])
        for command in (["verify", "--repair"], ["verify"], ["backfill", "upgraded"], ["owed", "--write"]):
            self.assertEqual(lines_in(self.daemon.run(*command).stderr), lines_in(refusal), command)
        self.assertIn("protect = false", self.daemon.run("status").stdout)
        self.assertEqual((self.stored(), self.described(), self.record()), before)
        self.add(*lines_in(refusal))
        self.daemon.do("check")
        self.start()
        self.assertEqual((self.stored(), self.record()["run"]), (before[0], before[2]["run"]))
        self.update(1, "SET title = :t REMOVE #v", t="mine")
        self.assertNotIn("fresh_pair", self.described())

    def test_a_renamed_mapping_is_not_switched_either(self):
        self.run_earlier("renamed", "")
        self.edit_config('name = "renamed"', 'name = "other"\ninto = "renamed"')
        self.assertEqual(names_in(self.refusal()), ["protect", "fresh", "leave_secrets"])

    def test_a_copied_column_that_now_counts_as_a_secret_needs_a_choice(self):
        self.run_earlier("wider", "", on="protect = true\nfresh = true\nleave_secrets = true\n")
        self.daemon.do("check")
        self.sql("ALTER TABLE @ ADD signing_key text")
        self.world.fastpath.do("item", "update", "fastpath_pair", "--key", '"wider/mapping/wider"', "--set", 'led=["signing_key"]')
        self.assertIn("(signing_key). Name them in `leave`", self.refusal())

    def test_only_settings_that_would_change_something_are_asked_for(self):
        self.run_earlier("partly", DRAFTS, on="protect = true\n", secret=False)
        self.assertEqual(names_in(self.refusal()), ["fresh"])

    def test_a_safe_mapping_goes_on_without_a_copy_and_leaves_later_secrets(self):
        self.run_earlier("safe", "", on="protect = true\nfresh = true\n", secret=False)
        run = self.record()["run"]
        self.daemon.do("check")
        self.start()
        self.sql("ALTER TABLE @ ADD secret text; UPDATE @ SET secret = 'HIDDEN', title = 'next'")
        self.assertEqual(self.read(1), {"id": 1, "title": "next", "views": 5000, "password_tries": 7})
        self.assertEqual(self.record()["run"], run)

    def test_a_slip_in_an_edit_changes_no_key(self):
        self.make("priced", "protect = true\nfresh = true\n")
        self.start()
        self.edit_config(KEY, 'key = { id = "${id}" }')
        pair.eventually("the file is refused", lambda: self.daemon.said("is not in use"))
        self.assertEqual(self.read(1)["title"], "first")

    def test_a_removed_line_switches_nothing_and_true_does(self):
        self.begin("edited", "protect = false\n")
        self.edit_config("protect = false", "")
        pair.eventually("the file is refused", lambda: self.daemon.said("a default never switches"))
        self.update(1, "SET #v = :v", v=5000)
        self.add("protect = true", "fresh = true")
        pair.eventually("the table is fresh", lambda: "fresh_pair" in self.described())
        self.wait()
        self.assertEqual(self.daemon.end(), 0)
        self.edit_config("protect = true\nfresh = true", "")
        self.start()
        self.assert_protected()

    def test_check_fails_while_it_cannot_ask_about_a_running_pair(self):
        self.begin("unasked", "")
        self.assertEqual(self.daemon.end(), 0)
        self.edit_config(f'"127.0.0.1:{self.world.fastpath.port}"', f'"127.0.0.1:{pair.free_ports(1)}"')
        checked = self.daemon.run("check")
        self.assertEqual(checked.returncode, 1)
        self.assertIn("whether a default would switch a running mapping", checked.stdout)


if __name__ == "__main__":
    drafts.main()
