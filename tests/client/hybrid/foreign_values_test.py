"""No command of the pair overwrites, protects or removes the values of programs without consent."""

import time

import both_stores
import drafts
import pair
import seeded

PROTECTED = "protect = true\n"
SALES = [{"id": key, "title": f"sale {key}", "views": key} for key in range(2, 9)]


class ForeignValues(seeded.Case):
    off = seeded.DEFAULTS

    def fastpath(self, *arguments):
        self.world.fastpath.do(*(str(each).replace("@", self.name) for each in arguments))

    def fill(self, items=SALES, key="id:N"):
        """Makes the mapping's table as an application does."""
        self.fastpath("table", "create", "@", "--partition-key", key)
        for item in items:
            self.table.put_item(Item=item)

    def assert_items(self, *items):
        self.assertEqual(self.world.fastpath.items(self.name), pair.normal(items))

    def assert_rows_and(self, *others):
        self.assertEqual(self.world.fastpath.items(self.name), sorted(self.world.postgres.rows(self.name) + pair.normal(others)))

    def assert_refused(self, words, *commands):
        for command in commands or ("check", "load", "run"):
            done = self.daemon.run(command)
            self.assertEqual(done.returncode, 1, command)
            self.assertNotIn(" fits", done.stdout)
            for each in (words, "`into`", f"fastpath-pair allow-overwrite {self.name}"):
                self.assertIn(each, done.stdout + done.stderr, command)

    def await_stop(self, words):
        pair.eventually("the mapping stops", lambda: words in self.daemon.run("wait", "--timeout", "1").stderr)

    def add_mapping(self, name, rules):
        self.sql(f"CREATE TABLE {name} (LIKE @ INCLUDING ALL); INSERT INTO {name} VALUES (1, 'neighbour', 1)")
        self.edit_config("[[mapping]]", f'[[mapping]]\nname = "{name}"\nfrom = "{name}"\ninto = "{self.name}"\n{rules}\n[[mapping]]')

    # ---------------------------------------------------------------- a new mapping

    def test_the_first_day_beside_an_applications_table(self):
        self.make("orders", "", rows=0)
        self.fill()
        self.daemon.init(f"host=127.0.0.1 port={self.world.postgres.port} dbname=postgres user=pair", "orders", "orders",
                         f"127.0.0.1:{self.world.fastpath.port}")
        self.assert_refused("has 7 such items, for example id=")
        self.assertEqual(self.sql("SELECT count(*) FROM pg_publication WHERE pubname = '@'"), "0")
        self.assertEqual(self.sql("SELECT count(*) FROM pg_replication_slots"), "0")
        self.assertEqual(self.daemon.run("verify", "--repair").returncode, 1)
        self.table.put_item(Item=SALES[0] | {"views": 0})
        self.table.put_item(Item=SALES[0])
        self.assert_items(*SALES)

        self.assertIn("7 such items", self.daemon.run("allow-overwrite", self.name).stdout)
        self.daemon.do("check")
        self.sql("INSERT INTO @ VALUES (2, 'row')")
        self.start()
        pair.eventually("the log tells what a repair does", lambda: self.daemon.said("With --repair it overwrites"))
        repair = self.daemon.run("verify", "--repair")
        self.assertEqual(repair.returncode, 1)
        self.assertIn("has 6 items without a row that mapping orders never wrote, for example id=", repair.stderr)
        self.assert_rows_and(*SALES[1:])
        self.daemon.do("verify", "--repair", "--remove-unknown")
        self.assert_rows_and()

    def test_rows_from_an_earlier_export(self):
        self.make("exported", "", rows=0)
        self.sql("INSERT INTO @ SELECT n, 'sale ' || n, least(n, 7) FROM generate_series(1, 8) n")
        self.fill()
        self.assert_refused("rows would overwrite or remove them")
        self.assert_items(*SALES)
        self.daemon.do("allow-overwrite", self.name)
        self.daemon.do("load")
        self.assert_rows_and()

    def test_protection_and_expiry_reach_other_keys(self):
        self.make("single", PROTECTED)
        self.edit_config('"{id}"', '"ROW#{id}"')
        item = {"id": "USER#1", "title": "mine", "ends": int(time.time()) - 60}
        self.fill([item], "id:S")
        self.assert_refused('1 such item, for example id="USER#1". Then programs could no longer write them')
        self.edit_config(PROTECTED, 'ttl = { attribute = "ends" }\n')
        self.assert_refused("their items would expire")
        self.edit_config('ttl = { attribute = "ends" }\n', "# rules\n")
        self.daemon.do("check")
        self.start()
        self.edit_config("# rules\n", PROTECTED)
        self.await_stop("programs could no longer write them")
        self.table.put_item(Item=item | {"title": "changed"})
        self.table.delete_item(Key={"id": "USER#1"})
        self.wait()
        self.assertEqual(both_stores.refusal(self.table.put_item, Item=item), "ValidationException")

    def test_a_mapping_that_only_adds(self):
        self.make("adding", PROTECTED, rows=1)
        self.fill([{"id": 1, "likes": 3}, {"id": 9, "likes": 4}])
        self.daemon.do("check")
        self.assertIn("needs no consent", self.daemon.run("allow-overwrite", self.name).stdout)
        self.start()
        self.daemon.do("verify", "--repair")
        self.assert_items({"id": 1, "likes": 3, "title": "first", "views": 5000}, {"id": 9, "likes": 4})

    def test_keys_outside_the_template_are_spared(self):
        self.make("templates", "", rows=1)
        self.edit_config('"{id}"', '"ROW#{id}"')
        others = [{"id": key, "title": "mine"} for key in ("USER#1", "ROW#latest", "ROW#007", "ROW#99999999999")]
        self.fill(others, "id:S")
        self.start()
        self.edit_config('"ROW#{id}" }', '"ROW#{id}" }\n' + PROTECTED)
        self.await_stop("4 such items")
        self.daemon.do("allow-overwrite", self.name)
        self.wait()
        self.daemon.do("verify", "--repair", "--remove-unknown")
        self.daemon.do("backfill", self.name, "--adopt")
        self.assert_items({"id": "ROW#1", "title": "first", "views": 5000}, *others)

    # ---------------------------------------------------------------- a running pair

    def test_a_refused_mapping_leaves_its_neighbour_alone(self):
        self.make("tenant", PROTECTED + 'attributes = { views = "views" }\n', rows=1)
        self.edit_config('"{id}"', '"A#{id}"')
        self.start()
        mine = {"id": "B#1", "title": "mine"}
        self.table.put_item(Item=mine)
        self.add_mapping("newcomer", 'key = { id = "B#{id}" }\n' + PROTECTED)
        self.await_stop('mapping newcomer would take over values that programs wrote')
        self.sql("UPDATE @ SET views = 7")
        self.daemon.do("wait", "--mapping", self.name, "--timeout", "60")
        self.table.put_item(Item=mine)
        self.assert_items({"id": "A#1", "views": 7}, mine)
        self.assertEqual(self.daemon.run("status").returncode, 1)
        self.daemon.do("allow-overwrite", "newcomer")
        self.wait()
        self.assert_items({"id": "A#1", "views": 7}, {"id": "B#1", "title": "neighbour", "views": 1})

    def test_new_attributes_keys_and_tables(self):
        self.begin("edited", 'attributes = { title = "title" }\n', rows=1)
        self.table.update_item(Key={"id": 1}, AttributeUpdates={"views": {"Value": 1}})
        self.edit_config('title = "title"', 'title = "title", views = "views"')
        self.await_stop("leave out or rename `views`")
        self.assert_refused("1 such item", "check")
        self.edit_config('views = "views"', 'seen = "views"')
        self.wait()
        self.assert_items({"id": 1, "title": "first", "views": 1, "seen": 5000})

        self.name = "edited_into"
        self.table = both_stores.dynamodb(self.world.fastpath).Table(self.name)
        self.fill()
        self.edit_config('from = "', 'into = "edited_into"\nfrom = "')
        self.await_stop("7 such items")
        self.daemon.run("backfill", "edited", "--no-wait")
        self.await_stop("7 such items")
        self.assert_items(*SALES)

    def test_a_draft_becomes_a_projected_attribute(self):
        self.begin("undrafted", seeded.BEHIND + PROTECTED)
        self.update(1, "SET #v = :v", v=1)
        self.drain()
        self.edit_config(seeded.BEHIND, "")
        self.wait()
        self.assert_rows_and()

    def test_a_draft_that_postgres_lacks_is_not_projected_over(self):
        self.make("refused", seeded.BEHIND, rows=2)
        self.sql("ALTER TABLE @ ADD CONSTRAINT many CHECK (views > 2)")
        self.start()
        self.update(2, "SET #v = :v", v=1)
        pair.eventually("it is set aside", lambda: "1 set aside" in self.daemon.run("owed").stdout)
        self.edit_config(seeded.BEHIND, "# no drafts\n")
        self.assert_refused("1 such item, for example id=2", "check")
        self.await_stop("PostgreSQL lacks these drafts")
        self.sql("ALTER TABLE @ DROP CONSTRAINT many")
        self.edit_config("# no drafts\n", seeded.BEHIND)
        self.wait()
        self.assertEqual(self.item(2), {"id": 2, "title": "first", "views": 1})
        self.update(2, "ADD #v :v", v=1)
        self.drain()
        self.edit_config(seeded.BEHIND, "")
        self.wait()
        self.assert_rows_and()
        self.assertEqual(self.item(2)["views"], 2)

    def test_a_failing_query_does_not_make_items_another_writers(self):
        self.begin("failing", 'attributes = { views = "views" }\n', rows=2)
        self.table.update_item(Key={"id": 1}, AttributeUpdates={"share": {"Value": 3}})
        self.table.update_item(Key={"id": 2}, AttributeUpdates={"share": {"Value": 3}})
        self.daemon.end()
        self.edit_config("[[mapping]]", '[[mapping]]\nname = "shares"\ninto = "failing"\nkey = { id = "{id}" }\nshared_table = true\n'
                                        'query = "SELECT f.id, 10 / (f.id - 2) AS share FROM failing f"\n[[mapping]]')
        self.assertIn("mapping shares would take over", self.daemon.run("check").stdout)

    def test_a_new_column_with_the_name_of_a_programs_attribute(self):
        self.begin("migrated", PROTECTED, rows=2)
        self.table.update_item(Key={"id": 1}, AttributeUpdates={"likes": {"Value": 3}})
        self.sql("ALTER TABLE @ ADD likes int; UPDATE @ SET likes = 0")
        self.await_stop("leave out or rename `likes`")
        self.assertEqual(self.daemon.run("verify", "--repair").returncode, 1)
        self.assertEqual(self.item(1)["likes"], 3)
        self.daemon.do("allow-overwrite", self.name)
        self.wait()
        self.assert_rows_and()
        self.table.update_item(Key={"id": 1}, AttributeUpdates={"stars": {"Value": 3}})
        self.sql("ALTER TABLE @ ADD stars int")
        self.await_stop("`stars`")  # The consent was for `likes`.

    def test_rows_flow_during_a_long_search(self):
        """The daemon's key may not read the table, so the search lasts until it may."""
        self.make("searched", PROTECTED + "[verify]\nrows_per_second = 0\n", rows=2)
        key, others = self.world.folder / "searched.key", ("--write", "*", "--manage", "*", "--project", "*")
        self.fastpath("key", "create", "@", "--read", "*", *others, "--out", key)
        self.edit_config("[fastpath]\n", f'[fastpath]\nkey_file = "{key}"\n')
        self.start()
        self.table.update_item(Key={"id": 1}, AttributeUpdates={"likes": {"Value": 3}})
        self.fastpath("key", "limit", "@", "--read", "fastpath_pair", *others)
        self.sql("ALTER TABLE @ ADD likes int; UPDATE @ SET title = 'second'")
        self.wait()
        self.assertEqual(self.item(1), {"id": 1, "title": "second", "views": 5000, "likes": 3})
        self.assertEqual(self.daemon.count("backfill_needed"), 1)

        self.sql("UPDATE @ SET likes = 5")
        pair.eventually("a copy must bring the value", lambda: self.daemon.said("a new column got values"))
        self.assertEqual(self.daemon.run("wait", "--timeout", "1").returncode, 1)
        self.assertEqual(self.item(1)["likes"], 3)
        self.table.update_item(Key={"id": 1}, AttributeUpdates={"likes": {"Action": "DELETE"}})
        self.fastpath("key", "limit", "@", "--read", "*", *others)
        self.wait()
        self.assert_rows_and()

    def test_an_applications_table_replaces_the_mappings(self):
        self.begin("replaced", "")
        self.daemon.end()
        self.fastpath("table", "delete", "@")
        self.fill()
        self.daemon.start()
        self.await_stop("7 such items")
        self.assert_items(*SALES)
        self.daemon.do("allow-overwrite", self.name)
        self.wait()
        self.assert_rows_and(*SALES[2:])

    def test_load_drop_and_rename_need_no_consent(self):
        self.make("resumed", PROTECTED)
        for _ in range(2):
            self.daemon.do("load")
        for step, options in enumerate(((), ("--forget",), ("--forget",))):
            self.daemon.do("check")
            self.start()
            self.daemon.end()
            told = self.daemon.run("drop", *options).stdout
            self.assertIn("(note, title, views). To end the protection of them all, run `fastpath table update resumed --project`",
                          told)
            self.sql(f"UPDATE @ SET views = {step}")
            if step == 1:
                self.fastpath("table", "update", "@", "--project")
                self.table.update_item(Key={"id": 1}, AttributeUpdates={"title": {"Value": "unprotected"}})
        self.edit_config('name = "resumed"', 'name = "anew"\ninto = "resumed"')
        self.sql("UPDATE @ SET views = 1")
        self.start()
        self.assert_rows_and()

    def test_seeds_would_replace_the_drafts_of_items_without_a_row(self):
        self.make("seeding", seeded.BEHIND, rows=1)
        self.daemon.add_row_ids(self.sql)
        self.fill([{"id": 1, "note": "it has a row"}])
        self.daemon.do("check")
        self.table.put_item(Item={"id": 2, "note": "it has none"})
        self.assert_refused("1 such item, for example id=2")

    def test_an_edited_key_with_the_same_prefix(self):
        self.make("suffixed", "", rows=1)
        self.edit_config('"{id}"', '"U#{id}#ROW"')
        mine = {"id": "U#1#PROFILE", "title": "mine"}
        self.fill([mine], "id:S")
        self.start()
        self.edit_config("#ROW", "#PROFILE")
        self.await_stop('id="U#1#PROFILE"')
        self.assertEqual(self.item("U#1#PROFILE"), mine)

    def test_a_forgotten_pairs_fences_vouch_only_for_its_own_values(self):
        self.make("forgotten", PROTECTED)
        self.edit_config('"{id}"', '"A#{id}"')
        self.add_mapping("forgotten_b", 'key = { id = "B#{id}" }\n' + PROTECTED)
        self.start()
        self.daemon.end()
        self.daemon.do("drop", "--forget")
        self.fastpath("table", "update", "@", "--project")
        self.daemon.do("check")
        self.table.update_item(Key={"id": "A#1"}, AttributeUpdates={"likes": {"Value": 3}})
        self.sql("ALTER TABLE @ ADD likes int DEFAULT 0")
        self.assertIn("leave out or rename `likes`", self.daemon.run("run").stderr)
        for key in ("A#2", "A#3"):
            self.table.update_item(Key={"id": key}, AttributeUpdates={"likes": {"Value": 4}})
        self.assertIn("leave out or rename `likes`", self.daemon.run("check").stdout)
        self.sql("ALTER TABLE @ DROP likes")
        self.table.put_item(Item={"id": "A#9", "title": "mine"})
        self.assertIn('1 such item, for example id="A#9"', self.daemon.run("run").stderr)

    def test_restores_keep_the_items_of_programs(self):
        self.make("kept", PROTECTED + "await_restore = true\n", rows=7)
        self.sql("UPDATE @ SET title = 'sale ' || id, views = id")
        self.fill()
        before, after = self.world.fastpath.data / "kept_before", self.world.fastpath.data / "kept_after"
        self.fastpath("backup", "create", before, "--table", "@")
        self.daemon.do("allow-overwrite", self.name)
        self.start()
        self.fastpath("backup", "create", after, "--table", "@")

        def restore(folder):
            self.daemon.end()
            self.fastpath("table", "delete", "@")
            self.fastpath("backup", "restore", folder, "--plain")
            self.daemon.start()
        restore(after)
        self.await_stop("1 such item: 1 without a row")
        self.daemon.do("allow-overwrite", self.name)
        self.wait()
        self.assert_rows_and(SALES[-1])
        restore(before)
        self.await_stop("7 such items")
        self.assert_items(*SALES)

        self.sql("TRUNCATE @")  # A new pair finds a table that once had projected rows.
        self.daemon.end()
        self.daemon.do("drop", "--forget")
        self.fastpath("table", "delete", "@")
        self.fastpath("backup", "restore", after, "--plain")
        self.assert_refused("8 such items")

    def test_another_pairs_drafts_stay(self):
        self.begin("drafted", seeded.BEHIND, rows=1)
        self.daemon.end()
        self.update(1, "SET #v = :v", v=1)
        self.sql("CREATE TABLE staging (LIKE @ INCLUDING ALL); INSERT INTO staging SELECT * FROM @;"
                 "CREATE TABLE staging_own (id int PRIMARY KEY)")
        other = self.world.daemon("staging", '[[mapping]]\nname = "staging_own"\nfrom = "staging_own"\nkey = { id = "{id}" }\n')
        other.start()
        pair.eventually("the other pair runs", lambda: other.said("mapping_live"))
        with open(other.config, "a", encoding="utf-8") as file:
            file.write('[[mapping]]\nname = "drafted"\nfrom = "staging"\nkey = { id = "{id}" }\n' + seeded.BEHIND)
        pair.eventually("its mapping stops", lambda: other.said("mapping_stopped"))
        for options in (("--write",), ("--discard", "drafted")):
            self.assertIn("has drafts of the pair drafted", other.run("owed", *options).stderr)
        other.end()
        self.assertIn("stays as it is", other.run("drop", "--forget").stdout)
        self.update(1, "ADD #v :v", v=1)
        self.start()
        self.drain()
        self.assertEqual(self.sql("SELECT (SELECT views FROM @), (SELECT views FROM staging)"), "2|5000")


if __name__ == "__main__":
    drafts.main()
