"""Indexes in CreateTable, UpdateTable and DescribeTable: Developer Guide "Managing global secondary indexes"."""

import re

from harness import NODES, GatewayTest, call, cases, client, item, plain, wait_for
from indexes import defined, definition, index, indexed_table, settled, units

BY_KIND = index("by_kind", "kind")
BY_SCORE = index("by_score", "p score")


def saying(words):
    return re.compile(re.escape(words))


def many(count, keys, *projection):
    return [index(f"{keys[0]}_{n}", keys, *projection) for n in range(count)]


def create(new):
    return dict(Create=new)


def delete(name):
    return dict(Delete=dict(IndexName=name))


def update(name, read, write):
    return dict(Update=dict(IndexName=name, **units(read, write)))


class CreateWithIndexes(GatewayTest):
    def test_every_answer_describes_what_was_asked(self):
        wide = index("wide", "kind tag", "INCLUDE", "z", "a", **units(3, 4))
        asked = definition(wide, local=[BY_SCORE], **units(1, 2))
        created = self.db.create_table(**asked)["TableDescription"]
        described = settled(asked["TableName"])
        deleted = self.db.delete_table(TableName=asked["TableName"])["TableDescription"]
        wide["ProvisionedThroughput"]["NumberOfDecreasesToday"] = 0
        for told, status in ((created, "ACTIVE"), (described, "ACTIVE"), (deleted, "DELETING")):
            arn = told["TableArn"] + "/index/"
            self.assertEqual(told["AttributeDefinitions"], asked["AttributeDefinitions"])
            self.assertEqual(told["LocalSecondaryIndexes"],
                             [dict(BY_SCORE, IndexArn=arn + "by_score", ItemCount=0, IndexSizeBytes=0)])
            told["GlobalSecondaryIndexes"][0].pop("WarmThroughput", None)  # Only a recent boto3 shows it.
            self.assertEqual(told["GlobalSecondaryIndexes"],
                             [dict(wide, IndexArn=arn + "wide", ItemCount=0, IndexSizeBytes=0, IndexStatus=status)])

    def test_each_index_has_its_own_size(self):
        name = indexed_table(index("keys", "kind", "KEYS_ONLY"), BY_KIND, keys="p")
        self.put(name, p="a", kind="x", v="123456789")
        self.put(name, p="b")
        # The counts are estimates, which may lag behind an acknowledged write.
        wait_for(lambda: all(each["ItemCount"] for each in settled(name)["GlobalSecondaryIndexes"]), tries=600)
        told = settled(name)
        self.assertEqual(told["ItemCount"], 2)
        self.assertEqual([(each["ItemCount"], each["IndexSizeBytes"]) for each in told["GlobalSecondaryIndexes"]],
                         [(1, 7), (1, 17)])

    def test_the_most_indexes(self):
        name = indexed_table(*many(20, "kind"), local=many(5, "p score"))
        told = settled(name)
        self.assertEqual((len(told["GlobalSecondaryIndexes"]), len(told["LocalSecondaryIndexes"])), (20, 5))
        with self.refused("LimitExceededException", saying("limit of 20")):
            self.db.update_table(TableName=name, AttributeDefinitions=defined("kind"),
                                 GlobalSecondaryIndexUpdates=[create(BY_KIND)])

    @cases(
        global_21=(definition(*many(21, "kind")), "GlobalSecondaryIndex count exceeds the per-table limit of 20"),
        local_6=(definition(local=many(6, "p score")), "LocalSecondaryIndexes exceeds per-table limit of 5"),
        empty=(definition(GlobalSecondaryIndexes=[]), "List of GlobalSecondaryIndexes is empty"),
        same_name=(definition(BY_SCORE, local=[BY_SCORE]), "Duplicate index name: by_score"),
        short_name=(definition(index("i", "kind")), "globalSecondaryIndexes.1.member.indexName"),
        undefined=(definition(BY_KIND, AttributeDefinitions=defined("p s")), "Keys: [kind]"),
        unused=(definition(BY_KIND, AttributeDefinitions=defined("p s kind tag")), "keys used: [p, s, kind]"),
        key_twice=(definition(index("twice", "kind kind")), "have the same name"),
        local_of_unsorted=(definition(local=[BY_SCORE], keys="p"), "Table KeySchema does not have a range key"),
        local_unsorted=(definition(local=[index("one", "p")]), "does not have a range key for index: one"),
        local_elsewhere=(definition(local=[index("one", "kind s")]), "same leading hash key"),
        no_projection=(definition(dict(BY_KIND, Projection={})), "Unknown ProjectionType: null"),
        none_included=(definition(index("one", "kind", "INCLUDE")), "NonKeyAttributes is not specified"),
        all_and_more=(definition(index("one", "kind", "ALL", "v")), "NonKeyAttributes is specified"),
        included_21=(definition(index("one", "kind", "INCLUDE", *map(str, range(21)))), "less than or equal to 20"),
        included_102=(definition(*many(6, "kind", "INCLUDE", *map(str, range(17)))), "exceeds limit of 100"),
        no_units=(definition(BY_KIND, **units(1, 1)), "must be specified for index: by_kind"),
        units_on_demand=(definition(dict(BY_KIND, **units(1, 1))), "should not be specified for index: by_kind"),
        unknown=(definition(local=[dict(BY_SCORE, WarmThroughput={})]), "Indexes.WarmThroughput is not supported"))
    def test_refused(self, asked, words):
        self.check_refused(call("CreateTable", asked), "ValidationException", saying(words))


class UpdateIndexes(GatewayTest):
    @classmethod
    def setUpClass(cls):
        cls.unchanged = indexed_table(BY_KIND, local=[BY_SCORE])

    def change(self, name, *updates, **more):
        more.setdefault("AttributeDefinitions", defined("kind score"))
        return self.db.update_table(TableName=name, GlobalSecondaryIndexUpdates=list(updates),
                                    **more)["TableDescription"]

    def test_added_removed_and_added_with_other_keys(self):
        name = indexed_table(keys="p")
        self.put(name, p="a", kind="x", score=1)
        self.put(name, p="b", kind=5, score="of other types")
        for key, value in (("kind", "x"), ("score", 1)):
            told = self.change(name, create(index("late", key)))
            new, = told["GlobalSecondaryIndexes"]
            self.assertEqual((told["TableStatus"], new["IndexStatus"], new["Backfilling"]),
                             ("UPDATING", "CREATING", True))
            self.assertEqual(settled(name)["GlobalSecondaryIndexes"][0]["ItemCount"], 1)
            for node in range(NODES):
                page = client(node, strong=False).query(
                    TableName=name, IndexName="late", Limit=1, KeyConditionExpression=f"{key} = :v",
                    ExpressionAttributeValues=item({":v": value}))
                self.assertEqual(plain(page["LastEvaluatedKey"]), {"p": "a", key: value})
            told = self.change(name, delete("late"))
            self.assertEqual(told["GlobalSecondaryIndexes"][0]["IndexStatus"], "DELETING")
            told = settled(name)
            self.assertNotIn("GlobalSecondaryIndexes", told)
            self.assertEqual(told["AttributeDefinitions"], defined("p"))
            with self.invalid("The table does not have the specified index: late"):
                self.db.scan(TableName=name, IndexName="late")

    def test_throughput_follows_the_billing_mode(self):
        name = indexed_table(BY_KIND, BY_SCORE)

        def read_units():
            told = settled(name)
            return [each["ProvisionedThroughput"]["ReadCapacityUnits"]
                    for each in (told, *told["GlobalSecondaryIndexes"])]

        self.change(name, update("by_kind", 2, 1), update("by_score", 3, 1), BillingMode="PROVISIONED", **units(1, 1))
        self.assertEqual(read_units(), [1, 2, 3])
        self.change(name, update("by_score", 4, 1))
        self.assertEqual(read_units(), [1, 2, 4])
        self.db.update_table(TableName=name, BillingMode="PAY_PER_REQUEST")
        self.assertEqual(read_units(), [0, 0, 0])

    @cases(
        exists=([create(BY_KIND)], {}, "Validation", "already exists"),
        undefined=([create(index("new", "tag"))], {}, "Validation", "Keys: [tag]"),
        other_type=([create(index("new", "kind"))],
                    dict(AttributeDefinitions=[dict(AttributeName="kind", AttributeType="N")]), "Validation", "type S"),
        two=([create(index("new", "kind")), delete("by_kind")], {}, "LimitExceeded", "Only 1 online index"),
        twice=([update("by_kind", 1, 1), delete("by_kind")], {}, "Validation", "Index: by_kind"),
        no_action=([{}], {}, "Validation", "exactly one of"),
        nothing=([], {}, "Validation", "At least one of"),
        local=([delete("by_score")], {}, "ResourceNotFound", "by_score"),
        second_missing=([update("by_kind", 1, 1), update("none", 1, 1)], units(1, 1), "ResourceNotFound", "none"),
        units_on_demand=([update("by_kind", 1, 1)], {}, "Validation", "PAY_PER_REQUEST"),
        no_units=([], dict(BillingMode="PROVISIONED", **units(1, 1)), "Validation", "specified for index: by_kind"))
    def test_refused_without_effect(self, updates, more, exception, words):
        before = settled(self.unchanged)
        with self.refused(exception + "Exception", saying(words)):
            self.change(self.unchanged, *updates, **more)
        self.assertEqual(settled(self.unchanged), before)
