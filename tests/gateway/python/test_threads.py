"""A pool of connections to one node. Its connections are served by different threads, which must act as one."""

import concurrent.futures
import gzip
import json
from typing import Any

import boto3

from harness import KEY_MISMATCH, GatewayTest, client, cluster, eventually, item, plain, send, settings, sign, table

CONNECTIONS = 6  # Twice the threads of node.toml.


class Threads(GatewayTest):
    def setUp(self) -> None:
        super().setUp()
        self.pool = [client(0, strong=False) for _ in range(CONNECTIONS)]
        for connection in self.pool:
            connection.describe_limits()

    def test_eventual_reads_see_the_writes_of_other_connections_beside_large_pages(self) -> None:
        name = table("p:S", "s:N", db=self.pool[0])
        large = [item(p="large", s=number, text=f"{number} " * 5000) for number in range(25)]
        self.pool[0].batch_write_item(RequestItems={name: [{"PutRequest": {"Item": each}} for each in large]})
        query = json.dumps({"TableName": name, "KeyConditionExpression": "p = :p",
                            "ExpressionAttributeValues": {":p": {"S": "large"}}}).encode()

        def write_and_read(place: int) -> None:
            for number in range(20):
                self.pool[(place + number) % CONNECTIONS].put_item(TableName=name, Item=item(p=f"k{place}", s=0, n=number))
                got = self.pool[(place + number + 1) % CONNECTIONS].get_item(TableName=name, Key=item(p=f"k{place}", s=0))
                self.assertEqual(plain(got["Item"])["n"], number)

        def read_pages() -> None:
            for _ in range(10):
                answer = send(0, "POST", "/", {**sign("Query", query), "Accept-Encoding": "gzip"}, query)
                self.assertEqual(json.loads(gzip.decompress(answer.body))["Items"], large)

        with concurrent.futures.ThreadPoolExecutor(CONNECTIONS + 1) as callers:
            for caller in [callers.submit(read_pages), *(callers.submit(write_and_read, place) for place in range(CONNECTIONS))]:
                caller.result()

    def test_every_connection_uses_the_key_of_a_table_that_was_created_again(self) -> None:
        name = table("old:S", db=self.pool[0])
        for connection in self.pool:
            connection.get_item(TableName=name, Key=item(old="x"))
        self.pool[0].delete_table(TableName=name)
        self.pool[1].create_table(TableName=name, BillingMode="PAY_PER_REQUEST",
                                  KeySchema=[{"AttributeName": "new", "KeyType": "HASH"}],
                                  AttributeDefinitions=[{"AttributeName": "new", "AttributeType": "S"}])
        for connection in self.pool:
            with self.invalid(KEY_MISMATCH):
                connection.get_item(TableName=name, Key=item(old="x"))

    def test_a_key_that_one_connection_finds_revoked_is_refused_on_all(self) -> None:
        key, secret = cluster().fastpath("key", "create", "pooled", "--read", "*").split()
        credentials = {**settings(0), "aws_access_key_id": key, "aws_secret_access_key": secret}
        pool = [boto3.client("dynamodb", **credentials) for _ in range(CONNECTIONS)]

        def accepted(connection: Any) -> bool:
            try:
                connection.describe_limits()  # The gateway answers this by itself.
            except connection.exceptions.ClientError:
                return False
            return True

        eventually("the node knows the key", lambda: accepted(pool[0]))
        self.assertEqual([accepted(connection) for connection in pool], [True] * CONNECTIONS)
        cluster().fastpath("key", "revoke", "pooled")
        eventually("the node knows of the revocation", lambda: not accepted(pool[0]))
        self.assertEqual([accepted(connection) for connection in pool], [False] * CONNECTIONS)
