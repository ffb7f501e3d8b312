"""A node that wakes runs no abandoned call, and a new call with an old invocation id runs."""

import http.client
import json
import os
import signal
import time
import uuid
from unittest import mock

import boto3

from harness import GatewayTest, client, cluster, effort, item, send, sign, support, unique, wait_for
from test_bundles import line

FROZEN_S = effort.amount(12, 180)  # A node notices pauses from 10 s on. Recorded answers last for up to 160 s.


def try_of(operation, asked, node, invocation, attempt):
    body = asked if isinstance(asked, bytes) else json.dumps(asked).encode()
    return sign(operation, body, node, headers={"amz-sdk-invocation-id": invocation, "amz-sdk-request": f"attempt={attempt}"}), body


class Frozen(GatewayTest):
    def increment(self, key):
        return dict(TableName=self.hash_table, Key=item(p=self.p + key), UpdateExpression="ADD n :1",
                    ExpressionAttributeValues={":1": {"N": "1"}})

    def test_unread_calls_do_not_run_later(self):
        funded = dict(TableName=self.hash_table, Key=item(p=self.p), ConditionExpression="attribute_exists(p)")
        payment = dict(ClientRequestToken=unique(), TransactItems=[dict(Update=self.increment("paid")), dict(ConditionCheck=funded)])
        old = dict(TableName=self.hash_table, Item=item(p=self.p, v="old"))
        calls = [("UpdateItem", self.increment("retried"), 200), ("TransactWriteItems", payment, 400),
                 ("PutItem", old, None),
                 ("FastpathBundle", line("PutItem", old, unique()) + line("UpdateItem", self.increment("paid")), None)]
        support.suspend(pid := cluster().pid("node1"))
        try:
            for operation, asked, retry_gets in calls:
                headers, body = try_of(operation, asked, 0, invocation := unique(), 1)
                connection = http.client.HTTPConnection("127.0.0.1", cluster().gateway_port(0))
                connection.request("POST", "/", body, headers)
                connection.close()
                if retry_gets:
                    wait_for(lambda: send(1, "POST", "/", *try_of(operation, asked, 1, invocation, 2)).status == retry_gets, tries=5)
            client(2).put_item(TableName=self.hash_table, Item=item(p=self.p, v="new"))
            time.sleep(FROZEN_S)
        finally:
            os.kill(pid, signal.SIGCONT)
        wait_for(lambda: send(0, "POST", "/", *try_of("UpdateItem", self.increment("later"), 0, unique(), 1)).status == 200)
        found = [self.get(self.hash_table, p=self.p + key) for key in ("", "retried", "paid")]
        self.assertEqual(found, [dict(p=self.p, v="new"), dict(p=self.p + "retried", n=1), None])


class RepeatedIds(GatewayTest):
    def on_a_node(self, *flags, pause_s=1):
        """Puts, deletes and puts under one id. Returns the node, its client, and whether the item is there."""
        node = support.Node(cluster().programs, self.enterContext(support.folder()) / "node", "--groups=1", "--insecure-no-auth", *flags)
        self.addCleanup(node.kill)
        db = boto3.client("dynamodb", endpoint_url=f"http://{node.address('gateway')}", region_name="local",
                          aws_access_key_id="clone", aws_secret_access_key="secret")
        db.create_table(TableName="things", BillingMode="PAY_PER_REQUEST", KeySchema=[dict(AttributeName="p", KeyType="HASH")],
                        AttributeDefinitions=[dict(AttributeName="p", AttributeType="S")])
        self.enterContext(mock.patch("uuid.uuid4", return_value=uuid.UUID(int=1)))
        db.put_item(TableName="things", Item=item(p="a"))
        db.delete_item(TableName="things", Key=item(p="a"))
        time.sleep(pause_s)
        db.put_item(TableName="things", Item=item(p="a"))
        wait_for(lambda: "fastpath_repeated_ids_total 1" in node.ask("/metrics")[1], tries=100)
        return node, db, "Item" in db.get_item(TableName="things", Key=item(p="a"), ConsistentRead=True)

    def test_a_call_that_is_signed_in_another_second_runs(self):
        node, _, present = self.on_a_node()
        self.assertTrue(present)
        node.fastpath("cluster", "status", "--strict")

    def test_a_proxys_copy_counts_once_on_any_node(self):
        add = dict(TableName=self.hash_table, Key=item(p=self.p), UpdateExpression="ADD n :1", ExpressionAttributeValues={":1": {"N": "1"}})
        invocation = unique()
        for expected in (1, 2, 3):
            headers, body = try_of("UpdateItem", add, 0, invocation, 1)
            headers["Host"] = f"127.0.0.1:{cluster().gateway_port(0)}"
            self.assertEqual([send(node, "POST", "/", headers, body).status for node in (0, 1, 2)], [200] * 3)
            self.assertEqual(self.get(self.hash_table, p=self.p)["n"], expected)
            time.sleep(1)

    def test_an_operator_can_have_them_answered(self):
        self.assertFalse(self.on_a_node("--repeated-ids=answer")[2])

    def test_an_operator_can_have_them_run_within_a_second(self):
        node, db, present = self.on_a_node("--repeated-ids=run", pause_s=0)
        self.assertTrue(present)
        lock = dict(TableName="things", Item=item(p="lock"), ConditionExpression="attribute_not_exists(p)")
        db.put_item(**lock)
        with self.refused("ConditionalCheckFailedException"):
            db.put_item(**lock)
        node.fastpath("cluster", "status", "--strict")
