"""`cluster enable-splits` and the option `async`, as operators and applications meet them."""

import json
import signal

from place import SMALL_LOG, eventually
from recovery import ITEMS, copy_as_after_a_crash, start

INDEX = "--global-index by_kind=kind:S"


def prepare(place):
    (place.folder / "node.toml").write_text(SMALL_LOG)
    (place.folder / "items.jsonl").write_text("".join(f'{{"id":{number},"kind":"k{number % 9}"}}\n' for number in range(ITEMS)))


def create(place, table, options=""):
    place.fastpath(f"table create {table} --partition-key id:N {INDEX} {options}")
    place.fastpath(f"import {table} items.jsonl")


def index_of(node, table):
    return node.tables()[table]["indexes"][0]


def call(node, operation, **parameters):
    headers = {"X-Amz-Target": f"DynamoDB_20120810.{operation}", "Content-Type": "application/x-amz-json-1.0"}
    return json.loads(node.ask("/", 3, "POST", json.dumps(parameters), headers)[1])


def scan_page(node, **start):
    return call(node, "Scan", TableName="orders", IndexName="by_kind", Limit=7, **start)


def select_page(node, **start):
    return call(node, "ExecuteStatement", Statement='SELECT * FROM "orders"."by_kind"', Limit=7, **start)


def all_ids(read_page, node, returned, passed):
    page = read_page(node)
    items = page["Items"]
    while returned in page:
        page = read_page(node, **{passed: page[returned]})
        items += page["Items"]
    return sorted(int(item["id"]["N"]) for item in items)


def the_migration_asks_waits_and_breaks_no_scan_silently(place):
    prepare(place)
    node = start(place, "old", "--old-index-layout", "--insecure-no-auth")
    create(place, "orders")
    assert "enable-splits" in place.sh("fastpath table add-index orders late --partition-key kind:S --async", code=1)
    assert "cannot be undone" in place.sh("fastpath cluster enable-splits --dry-run 2>&1")
    assert "--yes" in place.sh("fastpath cluster enable-splits", code=1)
    assert place.status()["splits"]["state"] == "off" and "partitioned" not in index_of(node, "orders")

    key, token = scan_page(node)["LastEvaluatedKey"], select_page(node)["NextToken"]
    assert "splits: migrating" in place.fastpath("cluster enable-splits --yes --no-wait")
    eventually("the switch waits for the scan", lambda: "was scanned lately" in place.fastpath("cluster status"))
    assert len(call(node, "DescribeTable", TableName="orders")["Table"]["GlobalSecondaryIndexes"]) == 1
    assert "splits: on" in place.fastpath("cluster enable-splits --force")
    assert "splits: on" in place.fastpath("cluster enable-splits")
    assert place.fastpath("key audit").count("enable splits") == 2

    assert "Start the scan again" in str(scan_page(node, ExclusiveStartKey=key))
    assert "Invalid NextToken" in str(select_page(node, NextToken=token))
    assert all_ids(scan_page, node, "LastEvaluatedKey", "ExclusiveStartKey") == list(range(ITEMS))
    assert all_ids(select_page, node, "NextToken", "NextToken") == list(range(ITEMS))
    more = node.run("item", "scan", "orders", "--index", "by_kind", "--limit", "7").stderr.split("'")[1]
    assert len(node.fastpath("item", "scan", "orders", "--index", "by_kind", "--start-after", more).splitlines()) == ITEMS - 7
    place.fastpath("cluster verify-index orders")


def a_backup_with_an_async_index_restores_into_both_layouts(place):
    prepare(place)
    node = start(place, "new", "--insecure-no-auth", "--async-indexes")
    assert place.status()["splits"]["state"] == "on"
    create(place, "orders", "--async by_kind")
    call(node, "CreateTable", TableName="by_sdk", BillingMode="PAY_PER_REQUEST", KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
         AttributeDefinitions=[{"AttributeName": name, "AttributeType": "S"} for name in ("id", "kind")],
         GlobalSecondaryIndexes=[{"IndexName": "by_kind", "KeySchema": [{"AttributeName": "kind", "KeyType": "HASH"}],
                                  "Projection": {"ProjectionType": "ALL"}}])
    assert index_of(node, "by_sdk")["async"]
    place.fastpath("backup create backups")
    for name, arguments, layout in (("same", (), True), ("old", ("--old-index-layout",), None)):
        node = start(place, name, *arguments)
        place.fastpath("backup restore backups")
        index = index_of(node, "orders")
        assert (index.get("partitioned"), index.get("async"), index["items"]) == (layout, layout, ITEMS), index


def a_recovery_fills_partitioned_indexes_again_also_in_a_migration(place):
    """Each group has one replica, so copies from different times put some groups behind."""
    prepare(place)
    first = start(place, "first", "--old-index-layout")
    second = start(place, "second", f"--seed=127.0.0.1:{first.port + 1}")
    place.fastpath(f"cluster add {second.endpoint}")
    on_first = place.status()["groups"][0]["leader_node"] == 1
    nodes = dict(zip(("meta", "other") if on_first else ("other", "meta"), (first, second)))
    create(place, "orders")
    copy_as_after_a_crash(place, nodes, "off")
    place.fastpath("item scan orders --index by_kind")
    place.fastpath("cluster enable-splits --yes --no-wait")
    eventually("the twin is filled", lambda: "was scanned lately" in place.fastpath("cluster status"))
    copy_as_after_a_crash(place, nodes, "filled")
    place.fastpath("cluster enable-splits --force")
    (place.folder / "items.jsonl").write_text("".join(f'{{"id":{number},"kind":"moved{number}"}}\n' for number in range(ITEMS)))
    place.fastpath("import orders items.jsonl")
    copy_as_after_a_crash(place, nodes, "on")
    for node in nodes.values():
        node.end(signal.SIGKILL)

    for meta, other in (("off", "filled"), ("filled", "off"), ("filled", "on"), ("on", "filled")):
        place.sh(f"fastpathd recover --data {meta}_{other} --from meta_{meta} other_{other}")
        node = start(place, f"{meta}_{other}")
        eventually("the migration ends by itself", lambda: place.status()["splits"]["state"] == "on")
        place.fastpath("table wait orders")
        assert index_of(node, "orders")["partitioned"]
        rows = place.fastpath("item scan orders --index by_kind").splitlines()
        assert sorted(rows) == sorted(place.fastpath("item scan orders").splitlines()) and len(rows) == ITEMS, (meta, other)
        place.fastpath("cluster verify-index orders")
        node.end(signal.SIGKILL)


SCENARIOS = [the_migration_asks_waits_and_breaks_no_scan_silently, a_backup_with_an_async_index_restores_into_both_layouts,
             a_recovery_fills_partitioned_indexes_again_also_in_a_migration]
