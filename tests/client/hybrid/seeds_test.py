"""Drafts start from their columns."""

import both_stores
import drafts
import pair
import seeded


class Seeds(seeded.Case):
    off = seeded.DEFAULTS

    def test_a_counter_goes_on_from_its_column_and_nothing_is_written_back(self):
        self.begin("counted", rows=600)
        self.assert_equal_stores()
        self.sql("INSERT INTO @ VALUES (601, 'late', 70, repeat('long', 50000)); UPDATE @ SET note = 'by SQL' WHERE id = 2")
        self.wait()
        self.assert_equal_stores()
        self.drain()
        self.assertEqual(self.sql("SELECT count(*) FROM @ WHERE draft_version > 1"), "0")
        for key in (1, 601):
            self.update(key, "ADD #v :one", one=1)
        self.drain()
        self.assertEqual(self.sql("SELECT views FROM @ WHERE id IN (1, 601) ORDER BY id").split(), ["5001", "71"])

    def test_a_copy_seeds_every_item_while_groups_split(self):
        self.make("divided", rows=600)
        self.daemon.add_row_ids(self.sql)
        self.daemon.start()
        pair.eventually("the table exists", lambda: self.world.fastpath.run("table", "describe", self.name).returncode == 0)
        self.world.fastpath.split_all()
        self.wait()
        self.assert_equal_stores()

    def test_a_value_that_no_item_can_hold_is_reported(self):
        self.begin("unfit")
        self.sql("INSERT INTO @ VALUES (4, 'a', 'NaN', NULL), (5, 'b', 1, repeat('x', 500000)), (6, 'c', 6, NULL)")
        self.wait()
        self.assertEqual(self.item(6)["views"], 6)
        self.assertRegex(self.daemon.run("set-aside").stdout, "(?s)id=4.*id=5|id=5.*id=4")
        self.sql("UPDATE @ SET views = 4, note = NULL WHERE id IN (4, 5)")
        self.wait()
        self.assert_equal_stores()

    def test_a_value_that_no_index_key_can_take_arrives(self):
        self.make("indexed", seeded.BEHIND + "protect = true\n")
        self.world.fastpath.do("table", "create", self.name, "--partition-key", "id:N", "--global-index", "by_title=title:S",
                               "--global-index", "by_note=note:S", "--global-index", "mistyped=banned:N")
        self.sql("ALTER TABLE @ ADD banned boolean; UPDATE @ SET note = ''")
        self.start()
        self.sql("UPDATE @ SET title = repeat('x', 3000 * (id - 1)), banned = true WHERE id < 3")
        self.wait()
        self.assert_equal_stores()
        self.table.put_item(Item=self.item(1) | {"views": 1})
        self.update(2, "SET #v = :v, note = :n", v=2, n="valid")
        with self.table.batch_writer() as batch:
            batch.put_item(Item=self.item(2) | {"views": 3})
        self.assertEqual(both_stores.refusal(self.table.put_item, Item=self.item(2) | {"note": ""}), "ValidationException")
        self.drain()
        self.daemon.do("backfill", self.name)
        self.assert_equal_stores()
        for index, keys in (("by_title", [3]), ("by_note", [2]), ("mistyped", [])):
            self.assertEqual([item["id"] for item in self.table.scan(IndexName=index)["Items"]], keys)

    def test_load_seeds(self):
        self.make("loaded")
        self.daemon.add_row_ids(self.sql)
        self.daemon.do("load")
        self.assert_equal_stores()

    def test_rows_that_an_index_cannot_take(self):
        self.make("untaken")
        api = drafts.sdk(self.world)
        api.create_table(
            TableName=self.name, BillingMode="PAY_PER_REQUEST", KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
            AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "N"}, {"AttributeName": "title", "AttributeType": "S"}],
            GlobalSecondaryIndexes=[{"IndexName": "titles", "KeySchema": [{"AttributeName": "title", "KeyType": "HASH"}],
                                     "Projection": {"ProjectionType": "ALL"}}])
        self.sql("UPDATE @ SET title = '' WHERE id = 1")
        self.start()

        def put(title):
            item = {"id": {"N": "1"}, "title": {"S": title}, "views": {"N": "5000"}}
            api.transact_write_items(TransactItems=[{"Put": {"TableName": self.name, "Item": item}}])

        put("")
        self.drain()  # A put is a save, whose echo projects the row again.
        self.wait()
        self.table.update_item(Key={"id": 1}, UpdateExpression="SET title = :old", ExpressionAttributeValues={":old": "old"})
        with self.assertRaises(api.exceptions.TransactionCanceledException) as refused:
            put("")
        self.daemon.end()
        # Older nodes have left such a stale item, and this note.
        api.put_item(TableName="fastpath_pair", Item={
            "key": {"S": "untaken/aside/untaken/id=1"}, "mapping": {"S": "untaken"}, "row": {"S": "id=1"}, "position": {"B": b"\0"},
            "reason": {"S": refused.exception.response["CancellationReasons"][0]["Message"]}})
        self.start()
        pair.eventually("the note is gone", lambda: "id=1" not in self.daemon.run("set-aside").stdout)
        self.assert_equal_stores()


if __name__ == "__main__":
    drafts.main()
