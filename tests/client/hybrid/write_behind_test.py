"""Drafts that an AWS SDK writes to Fastpath arrive in PostgreSQL."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import time
import urllib.request

import botocore.exceptions

import drafts
import pair

DRAFTS = 'write_behind = { draft = "body", cursor = "place" }\n'


def mapping(table, rules=DRAFTS, key="{id}"):
    off = pair.turned_off(rules, "protect", "fresh")
    return f'[[mapping]]\nname = "{table}"\nfrom = "{table}"\nkey = {{ id = "{key}" }}\nwrite_every_ms = 50\n{off}{rules}\n'


class WriteBehind(drafts.Case):
    def begin(self, table, rules=DRAFTS, more_sql=""):
        self.sql(f"CREATE TABLE {table} (id int PRIMARY KEY, title text, body varchar(500), place int);"
                 f"INSERT INTO {table} SELECT n, 'first' FROM generate_series(1, 40) n; {more_sql}")
        self.follow(table, mapping(table, rules))

    def follow(self, table, mappings):
        self.table, self.client = table, drafts.sdk(self.world)
        self.daemon = self.world.daemon(table, mappings)
        self.port = next(self.world.ports)
        self.edit_config('listen = ""', f'listen = "127.0.0.1:{self.port}"')
        self.daemon.add_row_ids(self.sql)
        self.daemon.start()
        self.projected()

    def edit_config(self, old, new):
        self.daemon.config.write_text(self.daemon.config.read_text(encoding="utf-8").replace(old, new), encoding="utf-8")

    def projected(self):
        pair.eventually("Fastpath has all commits", lambda: self.daemon.run("wait").returncode == 0)

    def drain(self):
        self.daemon.do("owed", "--wait", "--timeout", str(pair.PATIENCE_S))

    def save(self, key, **attributes):
        drafts.autosave(self.client, self.table, key, **attributes)

    def item(self, key):
        return pair.without_ids(self.client.get_item(TableName=self.table, Key={"id": drafts.typed(key)}, ConsistentRead=True).get("Item"))

    def row(self, key, columns="title, body, place"):
        return self.sql(f"SELECT {columns} FROM {self.table} WHERE id = {key}")

    def owed(self, *options):
        """The listed rows by their key."""
        *rows, _ = map(json.loads, self.daemon.run("owed", "--json", *options).stdout.splitlines())
        return {next(iter(row["key"]["id"].values())): row for row in rows}

    def status(self):
        """What `status` says of the table's write-behind."""
        (table,) = json.loads(self.daemon.run("status", "--json").stdout)["write_behind"]
        return table

    def metric(self, name):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port}/metrics") as page:
            samples = dict(line.rsplit(" ", 1) for line in page.read().decode().splitlines())
        return float(samples.get(f'fastpath_pair_{name}{{table="{self.table}"}}', "nan"))

    @contextlib.contextmanager
    def transaction(self, sql):
        """Keeps a transaction and its locks, and commits it at the end."""
        self.sql(f"BEGIN; {sql}; PREPARE TRANSACTION 'held'")
        try:
            yield
        finally:
            self.sql("COMMIT PREPARED 'held'")

    def test_a_restored_backup_pays_its_drafts_spares_newer_ones_and_follows_again(self):
        self.begin("saved")
        self.daemon.end()
        self.save(1, draft="owed")
        self.save(2, draft="old")
        fastpath, tables = self.world.fastpath, ("saved", "fastpath_pair")
        fastpath.do("backup", "create", fastpath.data / "saved", *(f"--table={table}" for table in tables))
        self.save(2, draft="newer")
        self.sql("UPDATE saved SET title = 'second' WHERE id = 3; DELETE FROM saved WHERE id = 4")
        with self.transaction("SELECT FROM saved WHERE id = 1 FOR UPDATE"):  # Its draft stays owed.
            self.daemon.start()
            self.projected()
            pair.eventually("the newer draft is written", lambda: "newer" in self.row(2))
            self.daemon.end()
        for table in tables:
            fastpath.do("table", "delete", table)
        fastpath.do("backup", "restore", fastpath.data / "saved")
        self.assertIsNotNone(self.item(4))
        self.daemon.start()
        pair.eventually("the deleted row is gone", lambda: self.item(4) is None)
        self.drain()
        self.assertEqual([self.row(key, "body").strip() for key in (1, 2)], ["owed", "newer"])
        self.assertEqual(self.item(3)["title"], {"S": "second"})

    def test_a_restored_item_sets_no_column_back(self):
        self.begin("early")
        self.daemon.end()
        self.save(2, draft="old")
        fastpath, tables = self.world.fastpath, ("early", "fastpath_pair")
        fastpath.do("backup", "create", fastpath.data / "early", *(f"--table={table}" for table in tables))
        self.daemon.start()
        for key in (1, 2):
            self.save(key, draft="newer")
        self.drain()
        self.daemon.end()
        for table in tables:
            fastpath.do("table", "delete", table)
        fastpath.do("backup", "restore", fastpath.data / "early")

        def saves():
            with contextlib.suppress(botocore.exceptions.ClientError):
                self.save(1, cursor=7)
                return True
            return False
        self.assertFalse(saves())
        self.daemon.start()
        pair.eventually("the item takes a save", saves)
        self.projected()
        self.drain()
        (ended,) = map(json.loads, self.daemon.run("owed", "--ended").stdout.splitlines())
        self.assertIn("--force", self.daemon.run("owed", "--ended", "--write", "--id", str(ended["id"])).stderr)
        self.drain()
        self.assertEqual([self.row(key, "body, place") for key in (1, 2)], ["newer|7", "newer|"])

    def test_the_keys_of_the_manual_suffice_and_keep_the_pairs_state_apart(self):
        page = (pair.ROOT / "cluster/manual/postgresql/OPERATING.md").read_text(encoding="utf-8")
        manual = page.split("## Access keys")[1].split("\n## ")[0]
        manual = manual.replace("\\\n", "").replace("proposals", "guarded").replace("=fastpath", "=guarded")
        manual = manual.replace("--out ", f"--out {self.world.folder}/")
        state, *keys, demand = (line.split() for line in re.findall(r"^    fastpath (.*)", manual, re.M))
        fastpath = self.world.fastpath
        fastpath.run(*state)  # Another test's pair may have made it.
        for command in keys:
            fastpath.do(*command)
        self.sql("CREATE TABLE guarded (id int PRIMARY KEY, title text, body text, place int); INSERT INTO guarded VALUES (1, 'first')")
        self.table, self.client = "guarded", drafts.sdk(self.world)
        self.daemon = self.world.daemon("guarded", mapping("guarded", DRAFTS + "protect = true"))
        self.edit_config("[fastpath]", f'[fastpath]\nkey_file = "{self.world.folder}/pair.key"')
        self.edit_config('listen = ""', f'listen = "127.0.0.1:{next(self.world.ports)}"')
        self.daemon.add_row_ids(self.sql)
        self.daemon.start()
        self.projected()
        pair.eventually("the table needs the right", lambda: fastpath.run(*demand).returncode == 0)
        app, daemon = (f"--key-file={self.world.folder}/{name}.key" for name in ("app", "pair"))
        fastpath.do(app, "item", "update", "guarded", "--key", "1", "--set", 'draft="saved"')
        self.sql("UPDATE guarded SET title = 'second'")
        self.drain()
        self.projected()
        self.assertEqual((self.row(1, "body"), self.item(1)["title"]), ("saved", {"S": "second"}))
        self.daemon.do("verify")
        self.assertFalse(self.daemon.said("access key"))
        for key, record in ((app, "guarded/lease"), (daemon, "guarded2"), (daemon, "guarded2/lease")):
            self.assertIn("ACCESS_DENIED", fastpath.run(key, "item", "delete", "fastpath_pair", "--key", f'"{record}"').stderr)
        self.daemon.end()
        self.daemon.do("drop", "--forget")

    def test_a_running_daemon_copies_the_rows_that_a_recovery_has_lost(self):
        self.begin("recovered")
        fastpath, lost = self.world.fastpath, self.world.folder / "lost"
        fastpath.do("item", "update", "recovered", "--key", "7", "--update", "REMOVE title")  # As if its group had ended early.
        fastpath.stop()
        (fastpath.data / "node1").rename(lost)
        subprocess.run([pair.BIN / "fastpathd", "recover", "--from", lost, "--data", fastpath.data / "node1"],
                       check=True, capture_output=True)
        fastpath.start()
        self.world.wait_until_equal("recovered")
        self.assertTrue(self.daemon.said("was recovered or restored"))
        self.client = drafts.sdk(self.world)
        self.save(7, draft="after")
        self.drain()
        self.assertEqual(self.row(7), "first|after|")

    @contextlib.contextmanager
    def undone(self):
        """At its end, Fastpath's disk goes back to its beginning."""
        fastpath, copy = self.world.fastpath, self.world.folder / "copy"
        fastpath.stop()
        shutil.copytree(fastpath.data / "node1", copy)
        fastpath.start()
        self.client = drafts.sdk(self.world)
        yield
        fastpath.stop()
        shutil.rmtree(fastpath.data / "node1")
        copy.rename(fastpath.data / "node1")
        fastpath.start()
        self.client = drafts.sdk(self.world)

    def test_a_save_on_older_disks_keeps_the_newer_columns_of_other_drafts(self):
        self.begin("overtaken")
        self.save(3, draft="kept by the disk")
        self.drain()
        with self.undone():
            self.save(3, draft="only in PostgreSQL")
            self.drain()
            self.assertEqual(self.daemon.end(), 0)
        self.save(3, cursor=7)
        self.daemon.start()
        self.drain()
        self.projected()
        self.assertEqual(self.row(3), "first|only in PostgreSQL|7")
        self.daemon.do("verify", "--strict")

    def test_a_save_of_a_stale_value_on_older_disks_arrives(self):
        self.begin("retyped")
        for key in (2, 3, 4):
            self.save(key, draft="stale")
        self.drain()
        with self.undone():
            for key in (2, 3, 4):
                self.save(key, draft="newer")
            self.drain()
            self.assertEqual(self.daemon.end(), 0)
        self.save(2, draft="stale")
        self.save(3, draft="stale")
        self.save(3, cursor=7)
        self.daemon.start()
        self.projected()
        self.drain()
        self.assertEqual([self.row(key) for key in (2, 3, 4)], ["first|stale|", "first|stale|7", "first|newer|"])

    def test_a_removal_that_postgresql_has_lost_is_written_with_the_next_save(self):
        self.begin("revived")
        self.save(3, draft="removed")
        self.drain()
        version = self.sql("SELECT draft_version FROM revived WHERE id = 3")
        self.save(3, draft=None)
        self.drain()
        self.assertEqual(self.daemon.end(), 0)
        self.sql(f"SET session_replication_role = replica; UPDATE revived SET body = 'removed', draft_version = {version} WHERE id = 3")
        self.save(3, cursor=7)
        self.daemon.do("owed", "--write")
        self.assertEqual(self.row(3), "first||7")

    def test_a_discarded_draft_leaves_its_item_before_the_next_save(self):
        self.begin("given_up", more_sql="ALTER TABLE given_up ADD CHECK (place > 0)")
        self.save(3, cursor=-1)
        self.assertEqual(len(self.owed("--wait")), 1)
        self.assertEqual(self.daemon.end(), 0)
        self.daemon.do("owed", "--discard", "given_up")
        self.save(3, draft="next")
        self.daemon.start()
        self.drain()
        self.projected()
        self.assertEqual(self.row(3), "first|next|")
        self.daemon.do("status")
        self.daemon.do("verify", "--strict")

    def test_a_discard_beside_the_daemon_lists_no_ended_draft(self):
        self.begin("beside", more_sql="ALTER TABLE beside ADD CHECK (place > 0)")
        for key in range(3, 9):
            self.save(key, cursor=-1)
        self.assertEqual(len(self.owed("--wait")), 6)
        self.daemon.do("owed", "--discard", "beside")
        self.drain()
        self.projected()
        self.assertEqual(self.daemon.run("owed", "--ended").stdout, "")
        self.daemon.do("verify", "--strict")

    def test_a_running_daemon_and_an_iterator_notice_older_disks(self):
        self.begin("older")
        self.world.fastpath.do("table", "update", "older", "--stream", "keys")
        with self.undone():
            self.sql("UPDATE older SET title = 'second' WHERE id = 3; DELETE FROM older WHERE id = 4")
            self.projected()
            for key in range(5, 41):
                self.save(key, draft="undone")
            self.drain()
            self.assertFalse(self.daemon.said("disks"), "a restart is no alarm")
            streams = drafts.sdk(self.world, service="dynamodbstreams")
            arn = self.client.describe_table(TableName="older")["Table"]["LatestStreamArn"]
            shard = streams.describe_stream(StreamArn=arn)["StreamDescription"]["Shards"][0]["ShardId"]
            iterator = streams.get_shard_iterator(StreamArn=arn, ShardId=shard, ShardIteratorType="LATEST")["ShardIterator"]
            iterator = streams.get_records(ShardIterator=iterator)["NextShardIterator"]
        pair.eventually("the daemon warns", lambda: self.daemon.said("cluster_changed"))
        self.projected()
        self.assertEqual((self.item(3)["title"], self.item(4), self.item(5)["draft"]), ({"S": "second"}, None, {"S": "undone"}))
        with self.assertRaisesRegex(botocore.exceptions.ClientError, "ResourceNotFoundException.*older or cloned disks"):
            drafts.sdk(self.world, service="dynamodbstreams").get_records(ShardIterator=iterator)

    def test_after_older_disks_only_later_drafts_replace_those_of_the_lost_history(self):
        self.begin("forked")
        self.daemon.end()
        self.save(1, draft="early")
        with self.undone():
            for key in (1, 2):
                self.save(key, draft="lost")
            self.daemon.do("owed", "--write")
        self.save(2, draft="late")
        self.daemon.start()
        self.drain()
        self.assertEqual([self.row(key, "body").strip() for key in (1, 2)], ["lost", "late"])

    def test_a_draft_replaces_a_version_from_a_history_whose_clocks_were_ahead(self):
        self.begin("ahead")
        self.save(1, draft="before")
        self.drain()
        self.sql("SET session_replication_role = replica; UPDATE ahead SET draft_version = draft_version + 8 * 3600e6 WHERE id = 1")
        self.projected()
        self.save(1, draft="after")
        self.drain()
        self.assertEqual(self.row(1), "first|after|")

    def test_each_attribute_flows_one_way_and_triggers_make_no_loop(self):
        self.begin("notes", DRAFTS + 'exists = "stored"\nprotect = true', """
            ALTER TABLE notes ADD writes int DEFAULT 0;
            CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS
              'BEGIN NEW.writes = OLD.writes + 1; NEW.body = upper(NEW.body); RETURN NEW; END';
            CREATE TRIGGER touch BEFORE UPDATE ON notes FOR EACH ROW EXECUTE FUNCTION touch()""")
        self.save(1, draft="it's \\ $1; --", cursor=4, private="stays here")
        for _ in range(3):  # A loop would write once more in each round.
            self.drain()
            self.projected()
        self.assertEqual(self.row(1, "body, place, writes"), "IT'S \\ $1; --|4|1")
        self.assertEqual(self.item(1), {
            "id": {"N": "1"}, "title": {"S": "first"}, "writes": {"N": "1"}, "stored": {"BOOL": True},
            "draft": {"S": "it's \\ $1; --"}, "cursor": {"N": "4"}, "private": {"S": "stays here"}})
        self.assertEqual((self.metric("written_behind_rows_total"), self.metric("write_behind_delay_seconds_count")), (1, 1))
        self.save(1, draft=None)
        self.drain()
        self.assertEqual(self.row(1, "body IS NULL, place"), "t|4")
        self.daemon.do("verify")

    def test_expiry_loses_no_draft_and_deletes_nothing(self):
        self.begin("brief", DRAFTS + 'ttl = { attribute = "expires" }\nexists = "stored"')
        self.save(1, draft="written", expires=int(time.time()) + 2)
        self.drain()
        self.daemon.end()
        self.save(2, draft="owed", expires=int(time.time()) + 2)
        self.save(3, draft="only owed", expires=int(time.time()) + 2)
        pair.eventually("the items expire", lambda: not any(map(self.item, (1, 2, 3))))
        self.daemon.start()
        self.projected()
        self.save(1, cursor=1)
        self.save(2, cursor=2)
        self.drain()
        self.assertEqual([self.row(key) for key in (1, 2, 3)], ["first|written|1", "first|owed|2", "first|only owed|"])
        self.save(4, expires=1)
        self.daemon.do("verify")

    def test_past_the_limit_drafts_are_refused_and_drop_loses_none(self):
        self.begin("bounded", DRAFTS + "owed_limit_bytes = 4000")
        self.daemon.end()
        saved = []
        for key in range(1, 41):
            try:
                self.save(key, draft="x" * 400)
                saved.append(str(key))
            except botocore.exceptions.ClientError as error:
                self.assertRegex(str(error), "ThrottlingException.*holds its limit")
                self.assertNotIn("draft", self.item(key))
        self.assertTrue(0 < len(saved) < 20, saved)
        self.assertCountEqual(self.owed("--all"), saved)
        self.assertIn("did not reach PostgreSQL in time", self.daemon.run("owed", "--wait", "--timeout", "0").stderr)
        self.assertIn("still owes rows", self.daemon.run("drop").stderr)
        self.daemon.do("owed", "--write")
        self.assertCountEqual(self.sql("SELECT id FROM bounded WHERE body IS NOT NULL").split(), saved)
        self.assertIn("ended write-behind of bounded", self.daemon.run("drop", "--forget").stdout)
        self.save(40, draft="not owed")
        self.assertEqual(self.owed("--all"), {})

    def test_refused_rows_are_set_aside_until_a_newer_draft_or_a_repair(self):
        self.begin("strict", more_sql="""
            ALTER TABLE strict ADD CONSTRAINT positive CHECK (place > 0),
              ADD FOREIGN KEY (place) REFERENCES strict DEFERRABLE INITIALLY DEFERRED""")
        self.daemon.end()
        for key in range(1, 41):
            self.save(key, draft="good")
        bad = {1: ({"cursor": -1}, "positive"), 2: ({"draft": "x" * 501}, "too long"), 3: ({"draft": 5}, "has the type N"),
               4: ({"draft": "a\0b"}, "U+0000"), 5: ({"cursor": 77}, "foreign key")}
        for key, (attributes, _) in bad.items():
            self.save(key, **attributes)
        self.daemon.start()
        aside = self.owed("--wait")
        self.assertCountEqual(aside, map(str, bad))
        for key, (_, reason) in bad.items():
            self.assertIn(reason, aside[str(key)]["refusal"])
        self.assertEqual(self.sql("SELECT count(*), count(body) FROM strict"), "40|35")
        self.assertEqual(self.daemon.run("owed").returncode, 1)
        pair.eventually("the metric counts them", lambda: self.metric("owed_rows_set_aside") == len(bad))
        self.assertCountEqual(self.status()["refused_rows"], [{name: row[name] for name in ("key", "refusal")} for row in aside.values()])

        self.save(1, cursor=9)
        self.sql("INSERT INTO strict VALUES (77, 'late')")
        pair.eventually("two rows are written", lambda: len(self.owed("--all")) == len(bad) - 2)
        self.assertEqual([self.row(key) for key in (1, 5)], ["first|good|9", "first|good|77"])
        self.assertEqual(self.daemon.run("owed", "--discard").returncode, 2)
        self.assertEqual(self.owed("--discard", "strict")["3"]["values"], {"draft": {"N": "5"}})
        self.drain()
        self.projected()
        self.assertNotIn("draft", self.item(3))

    def test_status_names_some_refused_rows_and_is_unhealthy(self):
        self.begin("named", more_sql="ALTER TABLE named ADD CONSTRAINT positive CHECK (place > 0)")
        self.assertNotIn("refused", self.daemon.run("status").stdout)
        for key in range(1, 26):
            self.save(key, cursor=-1)
        self.assertEqual(len(self.owed("--wait")), 25)
        for running in (True, False):
            shown = self.daemon.run("status")
            self.assertEqual(shown.returncode, 1)
            self.assertIn("write-behind of named: 0 waiting, 25 refused by PostgreSQL", shown.stdout)
            self.assertEqual(len(set(re.findall(r'{"id":(\d+)} is refused: .*"positive"', shown.stdout))), 10)
            self.assertIn("and 15 more", shown.stdout)
            self.assertEqual((self.status()["refused"], len(self.status()["refused_rows"])), (25, 10))
            if running:
                self.daemon.end()
        self.owed("--discard", "named")
        self.assertNotIn("refused", self.daemon.run("status").stdout)

    def test_status_says_when_it_cannot_see_refused_rows(self):
        self.begin("unseen")
        key_file = self.world.folder / "unseen.key"
        self.world.fastpath.do("key", "create", "unseen", "--read=fastpath_pair", "--write=unseen", "--out", key_file)
        limited = pair.Daemon(self.world.folder / "limited.toml", self.daemon.log)
        text = self.daemon.config.read_text(encoding="utf-8")
        limited.config.write_text(text.replace("[fastpath]", f'[fastpath]\nkey_file = "{key_file}"'), encoding="utf-8")
        pair.eventually("the exit code is 0", lambda: limited.run("status").returncode == 0)
        self.assertIn("it is unknown whether PostgreSQL has refused rows", limited.run("status").stdout)
        shown = json.loads(limited.run("status", "--json").stdout)
        self.assertEqual([table["refused"] for table in shown["write_behind"]], [None])
        self.assertIn("unseen", shown["write_behind_unread"])

    def test_locked_rows_hold_up_no_others(self):
        self.begin("busy")
        self.daemon.end()
        for key in range(1, 41):
            self.save(key, draft="saved")
        with self.transaction("UPDATE busy SET title = 'edited' WHERE id <= 20"):
            self.daemon.start()
            pair.eventually("the free rows are written", lambda: self.sql("SELECT count(body) FROM busy") == "20")
            self.assertEqual(self.owed(), {})
        self.drain()
        self.assertEqual(self.row(1), "edited|saved|")

    def test_splits_lose_no_owed_row_and_count_none_twice(self):
        self.begin("divided", more_sql="INSERT INTO divided SELECT generate_series(101, 120);"
                                       "ALTER TABLE divided ADD CHECK (body <> 'early')")
        refused = range(101, 121)
        for key in refused:
            self.save(key, draft="early")
        self.assertEqual(len(self.owed("--wait")), 20)
        self.world.fastpath.split_all("--no-wait")
        for key in range(1, 41):
            self.save(key, draft="during")
        self.world.fastpath.await_splits()
        for key in range(1, 41):
            self.save(key, cursor=1)
        self.assertEqual(len(self.owed("--wait")), 20)
        self.assertEqual(self.sql("SELECT count(*) FROM divided WHERE body = 'during' AND place = 1"), "40")
        pair.eventually("only the halves count", lambda: (self.metric("owed_rows"), self.metric("owed_rows_set_aside")) == (0, 20))

        self.daemon.end()
        for key in range(1, 41):
            self.save(key, draft="stopped")
        self.world.fastpath.split_all()
        self.assertIn("divided: 40 waiting, 20 set aside", self.daemon.run("owed").stdout)
        self.assertCountEqual(self.owed("--discard", "divided"), map(str, refused))
        self.daemon.start()
        self.drain()
        self.assertEqual(self.sql("SELECT count(*) FROM divided WHERE body = 'stopped'"), "40")
        self.world.fastpath.check_no_postponement()

    def test_an_error_of_the_whole_table_sets_nothing_aside(self):
        self.begin("altered")
        self.save(1, draft="before")
        self.drain()
        self.sql("ALTER TABLE altered RENAME body TO bodi")
        self.save(1, draft="after")
        pair.eventually("the metrics tell it", lambda: self.metric("write_behind_failing") == self.metric("owed_rows") == 1)
        self.assertEqual(self.owed(), {})
        self.assertIn('sends no column "body"', self.daemon.run("check").stdout)
        self.assertIn("body", pair.eventually("status tells it", lambda: self.status()["last_error"])["text"])
        self.assertRegex(self.daemon.run("status").stdout, "write-behind of altered: 1 waiting, 0 refused.*\n  last error.*body")
        self.sql("ALTER TABLE altered RENAME bodi TO body")
        self.drain()
        self.assertEqual(self.row(1), "first|after|")
        pair.eventually("the metrics recover", lambda: self.metric("write_behind_failing") == self.metric("owed_age_seconds") == 0)

    def test_status_fails_while_no_draft_can_be_written(self):
        self.begin("denied", more_sql="""CREATE FUNCTION deny() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE SQLSTATE '53100'; END $$;
            CREATE TRIGGER deny BEFORE UPDATE ON denied EXECUTE FUNCTION deny()""")
        self.save(1, draft="waits")
        pair.eventually("status warns", lambda: "WARNING write-behind fails" in self.daemon.run("status").stdout)
        self.assertEqual(self.daemon.run("status").returncode, 1)
        self.sql("DROP TRIGGER deny ON denied")
        self.drain()
        pair.eventually("it is healthy", lambda: self.daemon.run("status").returncode == 0)

    def test_a_protected_column_becomes_a_draft_and_back(self):
        self.begin("turned", "protect = true\n#write_behind = { title = 'title' }")
        for old, new in (("#write_behind", "write_behind"), ("write_behind", "#write_behind")):
            self.daemon.end()
            self.edit_config(old, new)
            self.daemon.add_row_ids(self.sql)
            self.daemon.start()
            self.projected()
            if new == "write_behind":
                self.assertEqual(self.item(2)["title"], {"S": "first"})
                self.save(1, title="drafted")
                self.drain()
        self.assertRaises(botocore.exceptions.ClientError, self.save, 1, title="refused")
        self.assertEqual(self.row(1), "drafted||")
        self.world.wait_until_equal("turned")

    def test_mappings_share_a_table_and_an_item_writes_only_its_own_row(self):
        uuid = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
        self.sql("CREATE TABLE mails (id uuid PRIMARY KEY, body text); CREATE TABLE posts (id int PRIMARY KEY, body text);"
                 f"INSERT INTO mails VALUES ('{uuid}'); INSERT INTO posts VALUES (7)")
        rules = "into = 'shared'\nwrite_behind = { draft = 'body' }"
        self.follow("shared", mapping("mails", rules, "MAIL#{id}") + mapping("posts", rules, "POST#{id}"))
        wrong = [f"MAIL#{uuid.upper()}", "POST#07", "OTHER#7", "POST#7\0"]
        for key in wrong:
            self.assertRaises(botocore.exceptions.ClientError, self.save, key, draft="wrong")
        for key in (f"MAIL#{uuid}", "POST#7"):
            self.save(key, draft=key[:4])
        self.drain()
        self.assertEqual(self.sql("SELECT mails.body, posts.body FROM mails, posts"), "MAIL|POST")

    def test_the_script_of_check_gives_a_plain_role_all_that_it_needs(self):
        self.sql("DROP SCHEMA IF EXISTS fastpath_pair CASCADE; CREATE ROLE plain LOGIN;"
                 "CREATE TABLE granted (id int PRIMARY KEY, title text, body text, place int); INSERT INTO granted VALUES (1)")
        self.table, self.client = "granted", drafts.sdk(self.world)
        self.daemon = self.world.daemon("granted", mapping("granted"))
        self.edit_config("user=pair", "user=plain")
        self.daemon.add_row_ids(self.sql)
        self.assertIn("may not write the drafts of granted", self.daemon.run("check").stdout)
        self.sql(self.daemon.run("check", "--script").stdout)
        self.daemon.do("check")
        self.daemon.start()
        self.world.wait_until_equal("granted")
        self.save(1, draft="allowed")
        self.drain()
        self.assertEqual(self.row(1), "|allowed|")

    def test_the_statements_by_themselves(self):
        url = f"host=127.0.0.1 port={self.world.postgres.port} dbname=postgres user=pair"
        subprocess.run([pair.BIN / "hybrid_write_rows", "--gtest_brief=1"], env={**os.environ, "FASTPATH_TEST_POSTGRES": url},
                       check=True)


if __name__ == "__main__":
    drafts.main()
