"""The requests that PynamoDB 6.0 sends for a model with a global and a local index.

It numbers placeholders, puts key conditions in parentheses, always asks for capacity, and reads eventually.
"""

from harness import GatewayTest, client, item, plain
from indexes import definition, index, units


class PynamoDbForms(GatewayTest):
    def send(self, operation, names=(), values=(), **more):
        if names:
            more["ExpressionAttributeNames"] = {f"#{n}": name for n, name in enumerate(names)}
        if values:
            more["ExpressionAttributeValues"] = item({f":{n}": value for n, value in enumerate(values)})
        answer = operation(TableName=self.name, ReturnConsumedCapacity="TOTAL", **more)
        self.assertGreater(answer["ConsumedCapacity"]["CapacityUnits"], 0)
        return answer

    def check_page(self, page, sort_keys):
        self.assertEqual([plain(each)["s"] for each in page["Items"]], sort_keys)

    def test_a_model_with_indexes(self):
        db = client(strong=False)
        asked = definition(index("by_kind", "kind score", "INCLUDE", "note", **units(2, 1)),
                           local=[index("by_score", "p score")], **units(1, 1))
        del asked["BillingMode"]
        self.name = db.create_table(**asked)["TableDescription"]["TableName"]
        db.batch_write_item(ReturnConsumedCapacity="TOTAL", RequestItems={self.name: [
            dict(PutRequest=dict(Item=item(p="a", s=n, kind="x", score=9 - n, note="n"))) for n in range(4)]})

        above = dict(names=["kind", "score"], values=["x", 6], IndexName="by_kind",
                     KeyConditionExpression="(#0 = :0 AND #1 > :1)")
        page = self.send(db.query, **above, Limit=3)
        self.check_page(page, [2, 1, 0])
        # An iterator that stops inside a page makes its own key from the last item that it gave.
        start = {name: page["Items"][0][name] for name in page["LastEvaluatedKey"]}
        self.check_page(self.send(db.query, **above, ExclusiveStartKey=start), [1, 0])

        self.send(db.update_item, ["kind"], Key=item(p="a", s=0), UpdateExpression="REMOVE #0", ReturnValues="ALL_NEW")
        counted = self.send(db.query, ["kind", "note"], ["x"], IndexName="by_kind", Select="COUNT",
                            KeyConditionExpression="#0 = :0", FilterExpression="attribute_exists (#1)")
        self.assertEqual(counted["Count"], 3)
        self.assertEqual(self.send(db.scan, IndexName="by_kind")["Count"], 3)
        self.check_page(self.send(db.query, ["p"], ["a"], IndexName="by_score", KeyConditionExpression="#0 = :0",
                                  ConsistentRead=True, ScanIndexForward=False), [0, 1, 2, 3])
