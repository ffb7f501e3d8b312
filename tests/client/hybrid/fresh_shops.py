"""The load of fresh_keys_test.py: shops that commit and read, and a record of each commit by which every answer is judged.

Only one thread changes a shop's rows, and no version is used twice. So a read may see exactly the states from the last
acknowledged commit before it began, to the last commit that was sent before it ended.
"""

import collections
import copy
import dataclasses
import itertools
import random
import threading
import time
from typing import Any, Callable

import psycopg2

from fresh_reads import FRESH, NotFresh, attempt

SHOPS = 3
ORDERS = 4  # Of a shop, which also has two customers, two regions and two products.
FLOODED = 100  # The shop whose many orders all have one product.

SCHEMA = """
    CREATE TABLE $t_regions (id int PRIMARY KEY, version bigint);
    CREATE TABLE $t_products (id int PRIMARY KEY, version bigint);
    CREATE TABLE $t_customers (id int PRIMARY KEY, version bigint, region int);
    CREATE TABLE $t_orders (shop int, id int, version bigint, customer int, product int, PRIMARY KEY (shop, id));
    CREATE UNIQUE INDEX $t_link ON $t_customers (id, region);
    ALTER TABLE $t_customers ALTER region SET NOT NULL, REPLICA IDENTITY USING INDEX $t_link;
    CREATE INDEX ON $t_orders (customer);
    CREATE INDEX ON $t_orders (product);
    INSERT INTO $t_regions SELECT generate_series(0, {last}), 0;
    INSERT INTO $t_products SELECT generate_series(0, {last}), 0;
    INSERT INTO $t_customers SELECT i, 0, i FROM generate_series(0, {last}) i;
    INSERT INTO $t_orders SELECT s, i, 0, 2 * s, 2 * s FROM generate_series(0, {shops} - 1) s, generate_series(0, {orders} - 1) i;
    INSERT INTO $t_orders SELECT {flooded}, i, 0, {last}, {last} FROM generate_series(0, {flood} - 1) i;
    ANALYZE"""
MAPPINGS = "".join(f'[[mapping]]\nname = "{name}"\n{source}\nkey = {{ shop = "{{shop}}", id = "{{id}}" }}\n{FRESH}\n' for name, source in {
    "$t": 'query = """SELECT o.shop, o.id, o.version, c.version AS customer, r.version AS region, p.version AS product\n'
          'FROM $t_orders o JOIN $t_customers c ON c.id = o.customer JOIN $t_regions r ON r.id = c.region\n'
          'JOIN $t_products p ON p.id = o.product"""',
    "$t_orders": 'from = "public.$t_orders"'}.items())

Item = dict[str, int] | None
_versions = itertools.count(1)


def schema(flood: int) -> str:
    return SCHEMA.format(last=2 * SHOPS, shops=SHOPS, orders=ORDERS, flooded=FLOODED, flood=flood)


@dataclasses.dataclass
class Rows:
    """The rows of a shop by their ids, without their keys."""

    orders: dict[int, dict[str, int]]
    customers: dict[int, dict[str, int]]
    regions: dict[int, dict[str, int]]
    products: dict[int, dict[str, int]]

    def item(self, joined: bool, number: int) -> Item:
        order = self.orders.get(number)
        if order is None or not joined:
            return order
        customer = self.customers[order["customer"]]
        return {"version": order["version"], "customer": customer["version"], "region": self.regions[customer["region"]]["version"],
                "product": self.products[order["product"]]["version"]}


class Tally:
    """The outcomes of reads. Any thread may use it."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.outcomes: collections.Counter[str] = collections.Counter()
        self.stale: list[str] = []
        self.slowest_s = 0.0

    def add(self, outcome: str, took_s: float) -> None:
        with self.lock:
            self.outcomes[outcome] += 1
            self.slowest_s = max(self.slowest_s, took_s)

    def __str__(self) -> str:
        with self.lock:
            failures = ", ".join(f"{reason} {count}" for reason, count in self.outcomes.items() if reason != "fresh")
            return f"{self.outcomes['fresh']} fresh, {len(self.stale)} stale, failed: {failures or 'none'}; slowest {self.slowest_s:.2f} s"


class Shop:
    """One thread at a time may commit, and any may read."""

    def __init__(self, number: int, name: str, url: str, seed: int) -> None:
        self.number, self.name, self.dice = number, name, random.Random(seed * 1000 + number)
        self.ids = [2 * min(number, SHOPS), 2 * min(number, SHOPS) + 1]  # Of its customers, regions and products.
        first = {"version": 0, "customer": self.ids[0], "product": self.ids[0]}
        self.states = [Rows({each: dict(first) for each in range(ORDERS)}, {each: {"version": 0, "region": each} for each in self.ids},
                            {each: {"version": 0} for each in self.ids}, {each: {"version": 0} for each in self.ids})]
        self.acknowledged = 0  # An index of `states`.
        self.connection = psycopg2.connect(url)
        self.connection.autocommit = True

    def commit(self, sql: str, change: Callable[[Rows], object], mode: str = "on") -> None:
        rows = copy.deepcopy(self.states[-1])
        change(rows)
        self.states.append(rows)
        self.connection.cursor().execute(f"SET synchronous_commit = {mode}; {sql}".replace("$t", self.name))
        self.acknowledged = len(self.states) - 1

    def update(self, table: str, row: int, mode: str = "on", **values: int) -> None:
        """The row also gets a new version."""
        values["version"] = next(_versions)
        shop = f" AND shop = {self.number}" if table == "orders" else ""
        self.commit(f"UPDATE $t_{table} SET {', '.join(f'{name} = {value}' for name, value in values.items())} WHERE id = {row}{shop}",
                    lambda rows: getattr(rows, table)[row].update(values), mode)

    def update_all_orders(self) -> None:
        version = next(_versions)
        self.commit(f"UPDATE $t_orders SET version = {version} WHERE shop = {self.number}",
                    lambda rows: [order.update(version=version) for order in rows.orders.values()])

    def other(self, row: int) -> int:
        return sum(self.ids) - row

    def rename(self, order: int, table: str, mode: str) -> None:
        """Changes the row of this table that the order's page shows."""
        rows = self.states[-1]
        customer = rows.orders[order]["customer"]
        self.update(table, {"orders": order, "customers": customer, "regions": rows.customers[customer]["region"],
                            "products": rows.orders[order]["product"]}[table], mode)

    def unlink(self, order: int, table: str, mode: str) -> None:
        """The order's page no longer shows its row of this table."""
        rows = self.states[-1]
        now = rows.orders[order]
        if table == "regions":
            self.update("customers", now["customer"], mode, region=self.other(rows.customers[now["customer"]]["region"]))
        elif table != "orders":
            self.update("orders", order, mode, **{table[:-1]: self.other(now[table[:-1]])})
        else:
            free = next(each for each in range(ORDERS + 1) if each not in rows.orders)
            self.commit(f"UPDATE $t_orders SET id = {free} WHERE shop = {self.number} AND id = {order}",
                        lambda after: after.orders.update({free: after.orders.pop(order)}), mode)

    # ------------------------------------------------------------------ reads

    def fetch(self, sdk: Any, kind: str, table: str, order: int) -> dict[int, Any]:
        """Returns the items that the read covers, by their ids."""
        def key(number: int) -> dict[str, Any]:
            return {"shop": {"N": str(self.number)}, "id": {"N": str(number)}}
        if kind == "get":
            return {order: sdk.get_item(TableName=table, Key=key(order), ConsistentRead=True).get("Item")}
        covered = [order] if kind == "query of one" else range(ORDERS + 1)
        if kind == "transaction":
            got = sdk.transact_get_items(TransactItems=[{"Get": {"TableName": table, "Key": key(each)}} for each in covered])
            items = [each["Item"] for each in got["Responses"] if each.get("Item")]
        elif kind == "batch":
            got = sdk.batch_get_item(RequestItems={table: {"Keys": [key(each) for each in covered], "ConsistentRead": True}})
            items = got["Responses"].get(table, [])
            covered = [each for each in covered if key(each) not in got["UnprocessedKeys"].get(table, {}).get("Keys", [])]
        else:
            sort = {"query": "", "query of one": " AND id = :id", "query of a range": " AND id > :id"}[kind]
            values = {":shop": key(order)["shop"], ":id": key(order if kind == "query of one" else -1)["id"]}
            items = sdk.query(TableName=table, KeyConditionExpression=f"shop = :shop{sort}", ConsistentRead=True,
                              ExpressionAttributeValues=values if sort else {":shop": values[":shop"]})["Items"]
        return dict.fromkeys(covered) | {int(item["id"]["N"]): item for item in items}

    def read(self, sdk: Any, tally: Tally, order: int, joined: bool = True, kind: str = "get") -> bool:
        """True: it was answered. A read may see a part of a concurrent commit, so each item is judged alone."""
        table = self.name if joined else f"{self.name}_orders"
        due, began = self.acknowledged, time.monotonic()
        got = attempt(lambda: self.fetch(sdk, kind, table, order))
        took_s, states = time.monotonic() - began, self.states[due:]
        if isinstance(got, NotFresh):
            tally.add(got.reason, took_s)
            return False
        for number, item in got.items():
            seen = item and {name: int(value["N"]) for name, value in item.items() if name not in ("shop", "id")}
            allowed = [rows.item(joined, number % ORDERS if self.number == FLOODED else number) for rows in states]
            if seen not in allowed:
                tally.stale.append(f"a {kind} of {table} found {seen} for shop {self.number}, order {number}, instead of {allowed}")
        tally.add("fresh", took_s)
        return True
