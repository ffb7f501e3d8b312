"""A mapping with a constant in its key shares a table with other entities, and leaves them alone."""

import time

import both_stores
import drafts
import fresh_reads
import pair
import seeded

PROFILE = 'key = { PK = "USER#{id}", SK = "PROFILE" }'
RENAMED = 'attributes = { user_title = "title" }\n'


def others(**attributes):
    """Their keys come as close to a profile's as they can."""
    keys = [("USER#1", "ORDER#1"), ("USER#1", "PROFILE#2"), ("USER#1", "PROFILES"), ("USER#1", "PROFIL"), ("USER#9", "PROFILEPROFILE"),
            ("SHOP#1", "PROFILE"), ("USER#me", "PROFILE")]
    return [{"PK": partition, "SK": sort, **attributes} for partition, sort in keys]


def profile(key, **attributes):
    return {"PK": f"USER#{key}", "SK": "PROFILE", **attributes}


class Entities(seeded.Case):
    off = seeded.DEFAULTS

    def share(self, name, rules, items, key=PROFILE, rows=2, sort="SK:S"):
        """Makes an application's table, and a mapping into it whose daemon is not started yet."""
        self.make(name, rules, rows)
        self.edit_config('key = { id = "{id}" }', key)
        self.daemon.add_row_ids(self.sql)
        self.fastpath("table", "create", "@", "--partition-key", "PK:S", "--sort-key", sort)
        self.others = items
        self.write_others()

    def fastpath(self, *arguments):
        self.world.fastpath.do(*(str(each).replace("@", self.name) for each in arguments))

    def write_others(self):
        for item in self.others:
            self.table.put_item(Item=item)

    def assert_items(self, *items):
        """Also checks that the other entities are unchanged, and that programs can delete and write them."""
        self.wait()
        self.assertEqual(self.world.fastpath.items(self.name), pair.normal([*items, *self.others]))
        for item in self.others:
            self.table.delete_item(Key={"PK": item["PK"], "SK": item["SK"]})
        self.write_others()

    def assert_fails(self, words, *command):
        done = self.daemon.run(*command)
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        self.assertRegex(done.stdout + done.stderr, words)

    def test_copies_repairs_and_restores_spare_the_other_entities(self):
        self.share("spared", 'attributes = { title = "title" }\nawait_restore = true\n[verify]\nrepair = true\npause_seconds = 1\n',
                   others(title="theirs") + [{"PK": "USER#2", "SK": "BARE"}])
        self.daemon.do("check")
        self.daemon.do("load")
        self.start()
        self.assert_items(profile(1, title="first"), profile(2, title="first"))
        self.sql("TRUNCATE @; INSERT INTO @ VALUES (2, 'second'), (3, 'third'), (4, 'gone'); DELETE FROM @ WHERE id = 4")
        rows = [profile(2, title="second"), profile(3, title="third")]
        self.assert_items(*rows)
        self.table.put_item(Item=profile(2, title="wrong"))
        pair.eventually("the daemon repairs it", lambda: self.world.fastpath.items(self.name) == pair.normal(rows + self.others))
        self.daemon.do("verify", "--repair", "--remove-unknown")
        self.daemon.do("backfill", self.name, "--adopt")
        self.assert_items(*rows)

        backup = self.world.fastpath.data / "spared"
        self.fastpath("backup", "create", backup, "--table", "@")
        self.daemon.end()
        self.sql("DELETE FROM @ WHERE id = 3")
        self.fastpath("table", "delete", "@")
        self.fastpath("backup", "restore", backup, "--plain")
        self.assert_fails('1 such item: 1 without a row, for example PK="USER#3"', "check")
        self.daemon.start()
        pair.eventually("the mapping stops", lambda: self.daemon.said("mapping_stopped"))
        self.daemon.do("backfill", self.name, "--adopt")
        self.assert_items(rows[0])
        self.edit_config('"PROFILE"', '"PROFILES"')
        self.sql("INSERT INTO @ VALUES (5, 'fifth')")
        self.assert_fails('1 such item, for example PK="USER#1" SK="PROFILES"', "check")
        self.edit_config('"PROFILES"', '"META"')
        self.assert_items(rows[0] | {"SK": "META"}, profile(5, title="fifth", SK="META"))
        self.daemon.end()
        self.daemon.do("drop", "--forget")
        self.assertEqual(len(self.world.fastpath.items(self.name)), 2 + len(self.others))

    def test_check_names_each_clash_of_attributes(self):
        self.share("clashes", "# rules\n", others(title="theirs", views=1, ends=int(time.time()) - 60))
        for rules, words in (("protect = true", "could no longer write them.*\n.*rename `title`, `views`"),
                             ('write_behind = { views = "views" }', "refused as drafts.*\n.*rename `views`"),
                             ('ttl = { attribute = "ends" }', "would expire.*\n.*rename `ends`")):
            self.edit_config("# rules", rules)
            self.daemon.add_row_ids(self.sql)
            for command in ("check", "run"):
                self.assert_fails("7 such items", command)
            self.assert_fails(words, "check")
            self.edit_config(rules, "# rules")
        self.start()
        self.assert_items(*(profile(key, id=key, title="first", views=5000) for key in (1, 2)))
        self.daemon.end()
        self.edit_config("# rules", 'write_behind = { views = "views" }')
        self.assert_fails("refused as drafts", "check")

    def test_attributes_of_its_own_can_be_protected_written_behind_and_expire(self):
        rules = 'protect = true\nwrite_behind = { user_views = "views" }\n'
        self.share("own", RENAMED + rules + 'ttl = { attribute = "user_ends" }\n', others(title="theirs", views=1))
        self.assertIn("also affects items of own with other keys: programs cannot write user_title; their values of user_views are "
                      "refused as drafts; they expire by user_ends", self.daemon.run("check").stdout)
        self.start()
        self.table.update_item(Key=profile(1), AttributeUpdates={"user_views": {"Value": 7}})
        self.sql("DELETE FROM @ WHERE id = 2")
        self.assert_items(profile(1, user_title="first", user_views=7))
        self.drain()
        self.assertEqual(self.sql("SELECT views FROM @"), "7")
        self.assertEqual(both_stores.refusal(self.table.put_item, Item=profile(1)), "ValidationException")
        self.daemon.do("status")
        self.daemon.end()
        self.daemon.do("drop")
        self.daemon.do("check")

    def test_modes_ask_before_they_reach_the_other_entities(self):
        self.share("moded", "", others(title="theirs"), rows=1)
        self.start()
        self.assert_fails("7 such items.*--confirm moded", "mode", self.name, "postgres")
        self.assert_fails("has items of other entities, such as PK=", "mode", self.name, "fastpath", "--compared-reads", "0")
        self.assert_items(profile(1, id=1, title="first", views=5000))
        self.daemon.do("mode", self.name, "postgres", "--confirm", self.name)
        self.assertEqual(both_stores.refusal(self.table.delete_item, Key=others()[0]), "ValidationException")

    def test_fastpath_leads_a_table_with_one_entity(self):
        self.share("led", "", [], rows=1)
        self.start()
        self.daemon.do("mode", self.name, "fastpath", "--compared-reads", "0", "--timeout", str(pair.PATIENCE_S))
        self.table.put_item(Item=profile(2, id=2, title="new"))
        self.drain()
        self.assertEqual(self.sql("SELECT title FROM @ WHERE id = 2"), "new")

    def test_mappings_with_other_constants_share_attributes_and_drafts(self):
        rules = 'attributes = { title = "title" }\nwrite_behind = { views = "views" }\n'
        self.share("several", rules, others()[:1], rows=1)
        self.sql("CREATE TABLE pictures (LIKE @ INCLUDING ALL); INSERT INTO pictures VALUES (1, 'picture')")
        picture, card = profile(1, SK="PROFILE_PICTURE"), {"PK": "CARDS", "SK": "USER#1"}
        self.table.put_item(Item=picture | {"views": 1})
        self.edit_config("[[mapping]]", f'''[[mapping]]\nname = "pictures"\nfrom = "pictures"\ninto = "several"
            key = {{ PK = "USER#{{id}}", SK = "PROFILE_PICTURE" }}\n{rules}
            [[mapping]]\nname = "cards"\ninto = "several"\nkey = {{ PK = "CARDS", SK = "USER#{{id}}" }}
            query = "SELECT s.id, p.title FROM several s JOIN pictures p ON p.id = s.id"\n[[mapping]]''')
        self.start()
        for key, views in ((profile(1), 2), (picture, 3)):
            self.table.update_item(Key=key, AttributeUpdates={"views": {"Value": views}})
        self.drain()
        self.assertEqual(self.sql("UPDATE pictures SET title = 'new'; SELECT s.views, p.views FROM @ s, pictures p"), "2|3")
        mine = profile(1, title="first", views=2)
        self.assert_items(mine, picture | {"title": "new", "views": 3}, card | {"id": 1, "title": "new"})
        self.sql("TRUNCATE pictures")
        self.assert_items(mine)
        self.daemon.do("verify")

    def test_a_number_is_a_constant_too(self):
        self.share("numbered", RENAMED, [{"PK": "USER#1", "SK": 10}], 'key = { PK = "USER#{id}", SK = { columns = "1", as = "number" } }',
                   rows=1, sort="SK:N")
        self.start()
        self.assert_items(profile(1, SK=1, user_title="first"))
        self.sql("TRUNCATE @")
        self.assert_items()

    def test_fresh_reads_of_a_constant_partition_during_a_copy(self):
        """The copy stalls in the rows with negative ids."""
        self.share("listed", RENAMED + fresh_reads.FRESH, [{"PK": "USERS#1", "SK": "1"}], 'key = { PK = "USERS", SK = "USER#{id}" }',
                   rows=0)
        self.sql("INSERT INTO @ SELECT -n FROM generate_series(1, 4000) n; INSERT INTO @ VALUES (1, 'first')")
        self.daemon.start("--backfill-rows-per-second", "1")
        pair.eventually("the stream runs", lambda: self.daemon.said("follows_stream"))

        def get(key):
            return fresh_reads.answer(lambda: self.table.get_item(Key=key, ConsistentRead=True)).get("Item")

        def query(partition):
            return self.table.query(KeyConditionExpression="PK = :p", ExpressionAttributeValues={":p": partition}, ConsistentRead=True)
        self.assertEqual(get({"PK": "USERS", "SK": "USER#1"})["user_title"], "first")
        self.assertEqual(get(self.others[0]), self.others[0])
        self.assertEqual(fresh_reads.answer(lambda: query("USERS#1"))["Items"], self.others)

        def is_too_large():
            refused = fresh_reads.attempt(lambda: query("USERS"))
            self.assertIsInstance(refused, fresh_reads.NotFresh)
            return "over 1000 rows" in refused.message
        pair.eventually("the partition is too large to fill", is_too_large)


if __name__ == "__main__":
    drafts.main()
