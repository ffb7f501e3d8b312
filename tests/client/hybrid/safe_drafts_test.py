"""Drafts under the safe settings: no secret in a reason, no draft in another row, none lost to a dump or to SQL."""

import contextlib
import decimal
import json
import subprocess

import both_stores
import drafts
import pair
import seeded

SAFE = seeded.BEHIND
SECRET = "s3cr3t"
REFUSED = "55000"


class Case(seeded.Case):
    def save(self, key, **values):
        self.table.update_item(Key={"id": key}, AttributeUpdates={name: {"Value": value} for name, value in values.items()})

    def listed(self, *options):
        rows = map(json.loads, self.daemon.run("owed", "--json", *options).stdout.splitlines())
        return {int(row["key"]["id"]["N"]): row for row in rows if "key" in row}

    def kept(self, option):
        return {key: row["values"].get("note", {}).get("S") for key, row in self.listed(option).items()}

    def notes(self):
        self.wait()
        return {int(item["id"]): item.get("note") for item in self.table.scan(ConsistentRead=True)["Items"]}

    def columns(self):
        self.wait()
        self.drain()
        return self.sql("SELECT coalesce(note, '-') FROM @ ORDER BY id").split()


class Reasons(Case):
    def assert_no_secret(self):
        places = {"log": self.daemon.log.read_text(encoding="utf-8"), "state": str(self.world.fastpath.items("fastpath_pair")),
                  **{command: self.daemon.run(command, "--json").stdout for command in ("owed", "status", "set-aside")}}
        self.assertEqual([place for place, text in places.items() if SECRET in text], [])

    def test_a_refused_draft_tells_no_value_of_its_row(self):
        self.make("refused", SAFE, rows=6)
        self.sql(f"""ALTER TABLE @ ADD password_hash text DEFAULT '{SECRET}', ADD CONSTRAINT positive CHECK (views > 0),
              ALTER views SET NOT NULL, ADD UNIQUE (password_hash, note);
            CREATE FUNCTION inspect() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
              RAISE INFO 'sees %', NEW;
              IF NEW.note = 'raise' THEN RAISE 'refuses %', NEW USING ERRCODE = '55000', HINT = NEW::text; END IF;
              IF NEW.note = 'cast' THEN PERFORM NEW.password_hash::int; END IF;
              IF NEW.note = 'name' THEN EXECUTE 'SELECT ' || NEW.password_hash; END IF;
              RETURN NEW; END $$;
            UPDATE @ SET note = 'taken' WHERE id = 1; CREATE TRIGGER inspect BEFORE UPDATE ON @ FOR EACH ROW EXECUTE FUNCTION inspect()""")
        self.start()
        self.save(1, views=-1)
        for key, note in enumerate(("taken", "raise", "cast", "name"), 2):
            self.save(key, note=note)
        self.update(6, "REMOVE #v")
        reasons = {key: row["refusal"] for key, row in self.listed("--wait").items()}
        self.assert_no_secret()
        self.assertEqual({key: reason.removeprefix("PostgreSQL refuses it with SQLSTATE ") for key, reason in reasons.items()}, {
            1: '23514 (check violation), constraint "positive"',
            2: '23505 (unique violation), constraint "refused_password_hash_note_key"',
            3: "55000 (raised by a trigger or function)", 4: "22P02 (invalid input syntax)", 5: "42703",
            6: '23502 (not-null violation), column "views"'})

    def test_a_failing_query_tells_no_value_and_old_reasons_are_rewritten(self):
        self.make("queried", 'query = "SELECT id, title::int AS number FROM public.queried"\n', rows=1)
        self.edit_config('from = "queried"\n', "")
        self.sql(f"UPDATE @ SET title = '{SECRET}'")
        self.start()
        self.assert_no_secret()
        self.assertIn("22P02", self.daemon.run("set-aside").stdout)
        self.daemon.end()
        both_stores.dynamodb(self.world.fastpath).Table("fastpath_pair").update_item(
            Key={"key": "queried/aside/queried/id=1"}, ConditionExpression="attribute_exists(reason)", UpdateExpression="SET reason = :old",
            ExpressionAttributeValues={":old": f'cannot run it (PostgreSQL at there): invalid input syntax for type integer: "{SECRET}"'})
        self.start()
        self.assert_no_secret()


class InDatabase(Case):
    """Each test has a database of its own."""

    def sql(self, text):
        return super().sql(f"\\connect @\n{text}")

    def tool(self, program, *arguments):
        subprocess.run([pair.PG_BIN / program, "-h", "127.0.0.1", "-p", str(self.world.postgres.port), "-U", "pair", *arguments],
                       check=True, stdout=subprocess.DEVNULL)

    def dump_and_save(self, name, *options):
        self.tool("createdb", name)
        self.make(name, SAFE, rows=2)
        self.edit_config("dbname=postgres", f"dbname={name}")
        self.sql("UPDATE @ SET note = 'seed'")
        self.start()
        self.dump = self.world.folder / f"{name}.dump"
        self.tool("pg_dump", "-Fc", "-f", self.dump, *options, name)
        self.sql("UPDATE @ SET title = 'second' WHERE id = 2; INSERT INTO @ (id) VALUES (3), (4)")
        self.wait()
        for key in range(1, 5):
            self.save(key, note=f"today {key}")
        self.drain()

    def recreate_database(self):
        self.daemon.end()
        pair.eventually("the slot is free", lambda: self.sql("SELECT active FROM pg_replication_slots") == "f")
        self.tool("dropdb", "--force", self.name)
        self.tool("createdb", self.name)


class Dumps(InDatabase):
    def test_restored_columns_get_todays_drafts(self):
        self.dump_and_save("restored", "--table", "restored")
        self.daemon.end()
        self.tool("pg_restore", "--clean", "--if-exists", "-d", self.name, self.dump)
        self.sql("INSERT INTO @ (id, note) VALUES (3, 'next')")
        self.start()
        self.assertEqual(self.columns(), ["today", "1", "today", "2", "next"])
        self.assertEqual(self.kept("--ended"), {3: "today 3", 4: "today 4"})

    def test_a_dump_of_the_table_alone_restores_anywhere(self):
        self.dump_and_save("single", "--table", "single")
        self.tool("createdb", "empty")
        with contextlib.suppress(subprocess.CalledProcessError):  # The trigger's function is not in the dump.
            self.tool("pg_restore", "-d", "empty", self.dump)
        self.assertEqual(self.sql("\\connect empty\nINSERT INTO @ (id) VALUES (9); SELECT count(DISTINCT row_id) FROM @"), "3")

    def test_the_triggers_of_modes_let_a_table_restore_too(self):
        self.dump_and_save("moved")
        for target, command in (("paused", ("read-only", "on")), ("led", ("mode", "moved", "fastpath", "--compared-reads", "0"))):
            self.daemon.do(*command)
            with self.assertRaises(subprocess.CalledProcessError):
                self.tool("psql", "-c", "DELETE FROM moved", self.name)
            self.tool("pg_dump", "-Fc", "-f", self.dump, "--table", self.name, self.name)
            parts = subprocess.check_output([pair.PG_BIN / "pg_restore", "--list", self.dump], text=True).splitlines()
            wanted = self.dump.with_suffix(".list")
            wanted.write_text("\n".join(part for part in parts if "zz_fastpath_drafts_" not in part), encoding="utf-8")
            self.tool("createdb", target)
            self.tool("pg_restore", "--single-transaction", "--use-list", wanted, "-d", target, self.dump)
            self.daemon.do("read-only", "off")


class Migrations(Case):
    def assert_stays(self, views):
        self.wait()
        self.save(1, note=f"beside {views}")
        self.drain()
        self.assertEqual((self.item(1)["views"], self.sql("SELECT views FROM @ WHERE id = 1")), (views, str(views)))

    def test_a_rewritten_column_replaces_its_draft(self):
        self.begin("rewritten", SAFE, rows=2)
        self.sql("ALTER TABLE @ ALTER views TYPE bigint USING views * 100")
        self.assert_stays(500000)
        self.daemon.end()
        self.save(1, views=1)
        self.sql("ALTER TABLE @ ALTER views TYPE numeric USING 7, ALTER row_id TYPE uuid USING gen_random_uuid()")
        self.start()
        self.assert_stays(7)
        self.assertEqual(self.listed("--ended")[1]["values"]["views"], {"N": "1"})

    def test_the_action_of_a_foreign_key_reaches_the_draft(self):
        self.make("cascaded", SAFE, rows=2)
        self.sql("CREATE TABLE @_to (n numeric PRIMARY KEY); INSERT INTO @_to VALUES (5000);"
                 "ALTER TABLE @ ADD FOREIGN KEY (views) REFERENCES @_to ON UPDATE CASCADE")
        self.start()
        self.sql("RESET fastpath.migration; UPDATE @_to SET n = 6")
        self.assert_stays(6)

    def test_the_trigger_takes_partitions_and_any_json(self):
        self.make("parts", SAFE)
        self.sql(r"""DROP TABLE @; CREATE TABLE @ (id int PRIMARY KEY, title text, views numeric, note text, api_token json)
              PARTITION BY LIST (id);
            CREATE TABLE @1 (api_token json, note text, views numeric, title text, id int NOT NULL);
            ALTER TABLE @ ATTACH PARTITION @1 DEFAULT;
            INSERT INTO @ VALUES (1, 'first', 5, '\u', '"\u0000 \ud800 \\u"')""")
        self.start()
        self.sql("RESET fastpath.migration; UPDATE @ SET title = 'second'")
        self.sql("UPDATE @ SET views = 6")
        self.wait()
        self.assertEqual(self.item(1)["views"], 6)

    def test_batches_give_each_row_its_own_id(self):
        self.make("batched", SAFE, rows=300)
        self.daemon.start()
        self.assertEqual(self.daemon.process.wait(pair.PATIENCE_S), 1)
        self.assertTrue(self.daemon.said("row-ids"))
        self.assertEqual(self.sql("SELECT count(*) FROM pg_replication_slots"), "0")
        self.sql(self.daemon.run("row-ids", "--batches").stdout)
        self.start()
        self.assertEqual(self.sql("SELECT count(DISTINCT row_id) FROM @"), "300")
        self.daemon.end()
        self.sql("ALTER TABLE @ DROP row_id, DROP draft_version")  # As an ORM's push does. The trigger stays.
        self.sql(self.daemon.run("row-ids", "--batches").stdout)
        self.start()
        self.assertEqual(self.sql("SELECT count(DISTINCT row_id) FROM @"), "300")

    def expect_renaming(self, name):
        self.begin(name, SAFE, rows=2)
        self.edit_config('views = "views"', 'views = { column = "seen", was = "views" }')
        pair.eventually("the file is taken", lambda: self.daemon.count("mapping_live") == 2)
        self.wait()

    def column_seen(self):
        self.drain()
        return self.sql("SELECT seen FROM @ ORDER BY id").split()

    def test_one_file_fits_a_drafts_column_before_and_after_its_renaming(self):
        self.expect_renaming("two_names")
        self.assert_stays(5000)
        self.daemon.do("check")
        self.save(1, views=1)
        self.sql("BEGIN; UPDATE @ SET views = 2, title = 'old' WHERE id = 2; ALTER TABLE @ RENAME views TO seen;"
                 "INSERT INTO @ (id, seen) VALUES (3, 3); COMMIT")
        self.wait()
        self.assertEqual([(item["views"], "seen" in item) for item in map(self.item, (1, 2, 3))], [(1, False), (2, False), (3, False)])
        self.save(3, views=4)
        self.assertEqual(self.column_seen(), ["1", "2", "4"])
        psql = both_stores.Psql(self.world.postgres)
        self.addCleanup(psql.close)
        self.assertEqual(psql.refusal("UPDATE two_names SET seen = 0"), REFUSED)
        self.daemon.do("check")
        self.daemon.do("verify")
        self.daemon.end()
        self.edit_config(', was = "views"', "")
        self.start()
        self.assertEqual((self.daemon.count("mapping_live"), self.daemon.count("mapping_stopped"), self.kept("--ended")), (3, 0, {}))

    def test_another_column_is_not_taken_for_the_renamed_one(self):
        self.expect_renaming("replaced")
        self.sql("ALTER TABLE @ ADD seen numeric DEFAULT 7")
        pair.eventually("the mapping stops", lambda: "so this is no renaming" in self.daemon.run("status").stdout)
        self.sql("ALTER TABLE @ DROP views")
        self.wait()
        self.assertEqual((self.item(1)["views"], self.column_seen()), (7, ["7", "7"]))

    def test_saves_are_not_stranded_when_their_mapping_leaves_the_file(self):
        other = '[[mapping]]\nname = "stranded_too"\nfrom = "stranded"\nkey = { id = "{id}" }\n'
        self.begin("stranded", SAFE + other, rows=1)
        whole = self.daemon.config.read_text(encoding="utf-8")
        head, _, second = whole.split("[[mapping]]\n")
        without = f"{head}[[mapping]]\n{second}"
        self.daemon.end()
        self.daemon.config.write_text(without, encoding="utf-8")
        self.start()
        self.daemon.do("owed")
        self.save(1, note="late")
        self.assertIn("has left the file", self.daemon.run("status").stdout)
        self.daemon.end()
        self.assertEqual([self.daemon.run(command).returncode for command in ("owed", "drop")], [1, 1])
        self.daemon.config.write_text(whole, encoding="utf-8")
        self.start()
        self.assertEqual(self.columns(), ["late"])
        self.daemon.end()
        self.daemon.config.write_text(without, encoding="utf-8")
        self.assertIn("ended write-behind of stranded\n", self.daemon.run("drop").stdout)

    def test_a_new_column_that_is_named_like_a_secret_is_told_while_fastpath_leads(self):
        self.begin("led", "", rows=1)
        self.daemon.do("mode", self.name, "fastpath-reads")
        self.daemon.do("mode", self.name, "fastpath", "--compared-reads", "0")
        self.sql("ALTER TABLE @ ADD share_token text")
        self.save(1, share_token="shared")
        self.assertIn("share_token", self.daemon.run("mode", self.name, "fastpath").stderr)
        pair.eventually("status tells it", lambda: "share_token" in self.daemon.run("status").stdout)
        self.daemon.end()
        self.edit_config('from = "led"\n', 'from = "led"\nleave_secrets = false\n')
        self.daemon.start()
        self.daemon.do("mode", self.name, "fastpath")
        self.assertEqual(self.sql("SELECT share_token FROM @"), "shared")


class Editors(Case):
    def autosave(self, text, seen, row):
        """Returns whether it has passed."""
        return not both_stores.refusal(
            self.table.update_item, Key={"id": 1}, UpdateExpression="SET note = :text",
            ConditionExpression="note IN (:seen, :text) AND fastpath_row = :row",
            ExpressionAttributeValues={":text": text, ":seen": seen, ":row": row})

    def test_the_id_tells_rows_with_an_equal_text_apart(self):
        self.begin("editors", SAFE, rows=1)
        self.save(1, note="first")
        row = self.sql("UPDATE @ SET title = 'renamed', row_id = gen_random_uuid() RETURNING row_id")
        self.assertEqual([self.autosave(text, "first", row) for text in ("Ann's", "Ann's", "Bob's")], [True, True, False])
        clone = self.sql(f"DELETE FROM @; INSERT INTO @ (id, note, row_id) VALUES (1, 'Ann''s', '{row}') RETURNING row_id")
        self.wait()
        self.assertEqual([self.autosave("late", "Ann's", row), self.autosave("new", "Ann's", clone)], [False, True])


class EndedDrafts(Case):
    def write(self, *keys):
        ended = self.listed("--ended")
        return self.daemon.run("owed", "--ended", "--write", "--id", ",".join(str(ended[key]["id"]) for key in keys))

    def test_only_chosen_drafts_are_saved_again_and_never_over_a_newer_save(self):
        self.begin("again", SAFE, rows=5)
        self.daemon.end()
        for key in range(1, 6):
            self.save(key, note="ended")
        self.sql("DELETE FROM @")
        self.start()
        self.sql("INSERT INTO @ (id, note) SELECT n, 'new' FROM generate_series(1, 4) n")
        self.wait()
        self.save(1, note="written")
        self.drain()
        self.daemon.end()
        self.save(2, note="pending")
        self.assertEqual(self.daemon.run("owed", "--ended", "--write").returncode, 2)
        done = self.write(1, 2, 3, 5)
        self.assertEqual((done.returncode, done.stdout.count('"ended"'), done.stderr.count("newer save"),
                          done.stderr.count("does not have its row")), (1, 4, 2, 1), done.stderr)
        self.start()
        self.assertEqual(self.columns(), ["written", "pending", "ended", "new"])
        self.assertEqual(self.write(4).returncode, 0)
        self.daemon.do("owed", "--ended", "--discard", self.name, "--id", str(self.listed("--ended")[5]["id"]))
        self.assertEqual(sorted(self.listed("--ended")), [1, 2])

    def test_a_first_draft_lists_the_columns_that_it_overwrites(self):
        self.make("firsts", 'attributes = { title = "title" }\n')
        self.sql("ALTER TABLE @ ALTER views TYPE numeric(6, 1); UPDATE @ SET note = 'by SQL' WHERE id = 1")
        self.start()
        self.save(1, note="older")
        self.save(2, views=decimal.Decimal("5000.01"))
        self.daemon.end()
        self.edit_config("attributes =", SAFE + "attributes =")
        self.start()
        self.assertEqual(self.columns(), ["older", "-", "-"])
        self.assertEqual((self.kept("--ended"), self.daemon.run("status").returncode), ({1: "by SQL"}, 1))


class Guard(Case):
    def refusal(self, sql):
        psql = both_stores.Psql(self.world.postgres)
        self.addCleanup(psql.close)
        return psql.refusal(sql.replace("@", self.name))

    def triggers(self):
        return int(self.sql("SELECT count(*) FROM pg_trigger WHERE tgrelid = '@'::regclass AND tgname LIKE '%fastpath%'"))

    def test_sql_cannot_change_the_column_of_a_draft(self):
        self.make("guarded", SAFE)
        self.sql("""CREATE TABLE counts (n numeric PRIMARY KEY); INSERT INTO counts VALUES (5000);
            ALTER TABLE @ ADD FOREIGN KEY (views) REFERENCES counts ON UPDATE CASCADE ON DELETE SET NULL;
            CREATE FUNCTION spread() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE @ SET note = 'x'; RETURN NULL; END $$;
            CREATE TRIGGER spread AFTER INSERT ON counts EXECUTE FUNCTION spread()""")
        self.start()
        for sql in ("UPDATE @ SET note = 'by hand'", "UPDATE @ SET views = NULL", "INSERT INTO counts VALUES (1)",
                    "INSERT INTO @ (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET note = 'upsert'"):
            self.assertEqual(self.refusal(sql), REFUSED, sql)
        self.save(1, note="saved")
        self.assertEqual(self.columns(), ["saved", "-", "-"])
        for sql in ("UPDATE @ SET title = 'whole row', note = note, views = views", "UPDATE counts SET n = 6", "DELETE FROM counts",
                    "SET fastpath.migration = on \\; UPDATE @ SET note = 'migrated' WHERE id = 3"):
            self.assertIsNone(self.refusal(sql), sql)
        self.daemon.end()
        self.sql("""UPDATE @ SET title = 'a'; ALTER TABLE @ ALTER note TYPE json USING to_json(note); UPDATE @ SET title = 'b';
                    ALTER TABLE @ DROP views; UPDATE @ SET title = 'c'""")
        self.assertEqual(self.refusal("UPDATE @ SET note = '1'"), REFUSED)
        self.sql("ALTER TABLE @ DROP row_id; INSERT INTO @ (id) VALUES (9); UPDATE @ SET title = 'd'")

    def test_the_guard_follows_the_file(self):
        self.begin("followed", SAFE)
        self.edit_config(', note = "note" }', " }\nleave = ['note']")
        pair.eventually("SQL has the column back", lambda: self.refusal("UPDATE @ SET note = md5(random()::text)") is None)
        self.assertEqual(self.refusal("UPDATE @ SET views = 1"), REFUSED)
        self.daemon.end()
        self.daemon.do("drop")
        self.assertEqual(self.triggers(), 0)
        self.start()
        self.assertEqual(self.refusal("UPDATE @ SET views = 1"), REFUSED)
        self.edit_config('write_behind = { views = "views" }\nleave = [\'note\']\nwrite_every_ms = 20', "leave = ['note', 'views']")
        pair.eventually("the triggers are gone", lambda: self.triggers() == 0)

    def test_saves_outlast_a_new_name_of_their_column(self):
        self.begin("renamed", SAFE)
        self.sql("ALTER TABLE @ RENAME note TO remark")
        pair.eventually("the mapping stops", lambda: self.daemon.said("mapping_stopped"))
        self.save(1, note="meanwhile")
        self.daemon.end()
        self.edit_config('note = "note"', 'note = "remark"')
        self.start()
        self.drain()
        self.assertEqual(self.sql("SELECT remark FROM @ WHERE id = 1"), "meanwhile")

    def test_a_role_that_does_not_own_the_table_gets_the_sql_from_check(self):
        self.make("foreigner", SAFE)
        self.sql("DROP SCHEMA IF EXISTS fastpath_pair CASCADE; CREATE ROLE modest LOGIN REPLICATION")
        self.edit_config("user=pair", "user=modest")
        self.sql(self.daemon.run("check", "--script").stdout)
        self.start()
        self.assertEqual(self.refusal("UPDATE @ SET note = 'by hand'"), REFUSED)
        self.save(1, note="saved")
        self.assertEqual(self.columns(), ["saved", "-", "-"])
        self.daemon.end()
        self.sql(self.daemon.run("drop").stdout.split("until pair runs: ")[1].splitlines()[0])
        self.assertEqual(self.triggers(), 0)


if __name__ == "__main__":
    drafts.main()
