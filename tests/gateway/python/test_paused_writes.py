"""A table that is read-only, or owes too much to another store, refuses writes so that SDKs try again."""

import re

from harness import GatewayTest, cases, client, cluster, item, table
from proxy import DroppingProxy


def increment(name):
    return dict(TableName=name, Key=item(p="a"), UpdateExpression="ADD n :n", ExpressionAttributeValues=item({":n": 1}))


def statement(name):
    return dict(Statement=f"UPDATE \"{name}\" SET n = n + 1 WHERE p = 'a'")


# Each raises n from 0 to 1.
WRITES = dict(
    update=lambda db, name: db.update_item(**increment(name)),
    batch=lambda db, name: db.batch_write_item(RequestItems={name: [{"PutRequest": {"Item": item(p="a", n=1)}}]}),
    transaction=lambda db, name: db.transact_write_items(TransactItems=[{"Update": increment(name)}]),
    wide_transaction=lambda db, name: db.transact_write_items(TransactItems=[
        {"Update": increment(name)}, *({"Put": dict(TableName=name, Item=item(p=p))} for p in "bcde")]),
    statement=lambda db, name: db.execute_statement(**statement(name)),
    statement_transaction=lambda db, name: db.execute_transaction(TransactStatements=[statement(name)]),
    statement_batch=lambda db, name: db.batch_execute_statement(Statements=[statement(name)]))


class PausedWrites(GatewayTest):
    def setUp(self):
        super().setUp()
        self.name = table()
        self.put(self.name, p="a", n=0)

    def change(self, *settings):
        cluster().fastpath("table", "update", self.name, *settings)

    @cases(**WRITES)
    def test_a_retry_succeeds_once_after_the_pause(self, write):
        self.change("--read-only", "on")
        db = client(retries={"max_attempts": 6})

        def after_try(attempts, response, **_):
            if attempts <= 2:
                self.assertIn("read-only", response[1]["Error"]["Message"])
                self.assertEqual(self.get(self.name, p="a")["n"], 0)
            if attempts == 2:
                self.change("--read-only", "off")
            return 0 if attempts == 3 else None  # As if the good answer were lost.

        db.meta.events.register_first("needs-retry.dynamodb", after_try)
        self.assertGreaterEqual(write(db, self.name)["ResponseMetadata"]["RetryAttempts"], 3)
        self.assertEqual(self.get(self.name, p="a")["n"], 1)

    @cases(update=WRITES["update"], transaction=WRITES["wide_transaction"])
    def test_a_write_before_the_pause_is_not_reported_as_refused(self, write):
        with DroppingProxy([cluster().gateway_port(0)], meanwhile=lambda: self.change("--read-only", "on")) as proxy:
            write(client(endpoint=proxy.endpoint), self.name)
        self.assertEqual((len(proxy.requests), self.get(self.name, p="a")["n"]), (2, 1))

    def test_a_batch_returns_the_paused_part(self):
        self.change("--read-only", "on")
        puts = [{"PutRequest": {"Item": item(p=self.p)}}]
        answer = self.db.batch_write_item(RequestItems={self.name: puts, self.hash_table: puts})
        self.assertEqual(answer["UnprocessedItems"], {self.name: puts})

    def test_a_full_backlog(self):
        self.change("--write-behind", "n", "--write-behind-limit", "1KiB")
        with self.refused("ThrottlingException", re.compile("written behind")):
            for n in range(100):
                draft = item(p=f"k{n}", n="x" * 1000)
                self.db.put_item(TableName=self.name, Item=draft)
        with self.refused("ThrottlingException", re.compile("written behind")):
            self.db.transact_write_items(TransactItems=[{"Put": dict(TableName=self.name, Item=draft)}])
        refused = {"PutRequest": {"Item": draft}}
        answer = self.db.batch_write_item(RequestItems={self.name: [refused, {"PutRequest": {"Item": item(p="plain")}}]})
        self.assertEqual(answer["UnprocessedItems"], {self.name: [refused]})
