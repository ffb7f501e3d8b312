"""The calls of ../store.d.ts that the workloads in Python need, with the same requests as in ../stores/. Thread-safe."""

import functools
import importlib
import queue
from typing import Any

import boto3  # type: ignore
import botocore.config  # type: ignore
import fastpath_driver  # type: ignore

psycopg = importlib.import_module("psycopg")  # mypy's verdict must not depend on whether it is installed.

STOCK = 10**9
THREADS_LIMIT = 64

Row = dict[str, Any]


def _key(table: str, k: str) -> Row:
    return {"p": k[:-3], "k": k} if table == "items" else {"k": k}


@functools.cache
def _client(name: str, url: str) -> Any:
    """A resource's client takes Python's values, and threads may share it. It lasts as long as the process."""
    db = boto3.resource("dynamodb", "us-east-1", endpoint_url=url,
                        config=botocore.config.Config(max_pool_connections=THREADS_LIMIT, proxies={}))
    return (fastpath_driver.accelerate(db, required=True) if name.startswith("pydriver") else db).meta.client


class DynamoDb:
    def __init__(self, way: Row) -> None:
        self._db, self._strong = _client(way["client"], way["urls"][0]), way["strong"]

    def get(self, table: str, k: str) -> Any:
        return self._db.get_item(TableName=table, Key=_key(table, k), ConsistentRead=self._strong).get("Item")

    def titles(self, author: str, limit: int) -> Any:
        return self._db.query(TableName="proposals", IndexName="by_author", KeyConditionExpression="author = :author",
                              ExpressionAttributeValues={":author": author}, ProjectionExpression="k, title", ScanIndexForward=False,
                              Limit=limit, ConsistentRead=self._strong)["Items"]

    def record(self, k: str, answer: str) -> int:
        try:
            self._db.put_item(TableName="requests", Item={"k": k, "n": 1, "answer": answer}, ConditionExpression="attribute_not_exists(k)")
        except self._db.exceptions.ConditionalCheckFailedException:
            return 0
        return 1

    def _change(self, table: str, k: str, expression: str, values: Row) -> int:
        return int(self._db.update_item(TableName=table, Key=_key(table, k), UpdateExpression=expression, ReturnValues="UPDATED_NEW",
                                        ExpressionAttributeValues=values)["Attributes"]["n"])

    def update(self, table: str, k: str, field: str, value: str) -> int:
        return self._change(table, k, f"SET {field} = :value ADD n :one", {":value": value, ":one": 1})

    def hit(self, k: str) -> int:
        return self._change("limits", k, "ADD n :one", {":one": 1})

    def sell(self, product: str, order: str, address: str) -> int:
        self._db.transact_write_items(TransactItems=[
            {"Update": {"TableName": "products", "Key": {"k": product}, "UpdateExpression": "ADD n :one",
                        "ConditionExpression": "n < :stock", "ExpressionAttributeValues": {":one": 1, ":stock": STOCK}}},
            {"Put": {"TableName": "orders", "Item": {"k": order, "n": 1, "address": address}}}])
        return 1


class Postgres:
    """Its pool is a bare queue of cursors."""

    def __init__(self, way: Row) -> None:
        self.way = way
        self._idle: queue.SimpleQueue[Any] = queue.SimpleQueue()
        for _ in range(way["pool"]):
            connection = psycopg.connect(way["urls"][0], autocommit=True, prepare_threshold=0)
            self._idle.put(connection.cursor(row_factory=psycopg.rows.dict_row))

    def close(self) -> None:
        while not self._idle.empty():
            self._idle.get().connection.close()

    def _rows(self, text: str, *values: str) -> Any:
        cursor = self._idle.get()
        try:
            return cursor.execute(text, values).fetchall()
        finally:
            self._idle.put(cursor)

    def _write(self, text: str, *values: str) -> int:
        rows = self._rows(f"{text} RETURNING n", *values)
        return int(rows[0]["n"]) if rows else 0

    def get(self, table: str, k: str) -> Any:
        return next(iter(self._rows(f"SELECT * FROM {table} WHERE k = %s", k)), None)

    def titles(self, author: str, limit: int) -> Any:
        return self._rows(f"SELECT k, title FROM proposals WHERE author = %s ORDER BY published DESC LIMIT {limit}", author)

    def record(self, k: str, answer: str) -> int:
        return self._write("INSERT INTO requests VALUES (%s, 1, %s) ON CONFLICT DO NOTHING", k, answer)

    def update(self, table: str, k: str, field: str, value: str) -> int:
        return self._write(f"UPDATE {table} SET {field} = %s, n = n + 1 WHERE k = %s", value, k)

    def hit(self, k: str) -> int:
        return self._write("INSERT INTO limits VALUES (%s, 1) ON CONFLICT (k) DO UPDATE SET n = limits.n + 1", k)

    def sell(self, product: str, order: str, address: str) -> int:
        return self._write(f"WITH sold AS (UPDATE products SET n = n + 1 WHERE k = %s AND n < {STOCK} RETURNING k) "
                           "INSERT INTO orders SELECT %s::text, 1, %s::text FROM sold", product, order, address)
