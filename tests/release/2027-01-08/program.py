"""A program written against the driver for Python of 0.6. It uses all its public names and options.

Do not adapt it: if it fails, users' programs fail too.

usage: program.py URL. The gateway has the empty table `users`, and the environment a key for it.
"""

import concurrent.futures
import contextlib
import decimal
import sys
import warnings
from unittest import mock

import boto3
from boto3.dynamodb.conditions import Attr, Key
from fastpath_driver import Cache, Call, Calls, NotAcceleratedError, NotAcceleratedWarning, Status, Trace, accelerate, bust, status

ANN = {"id": "ann", "visits": decimal.Decimal("1.5"), "tags": {"é"}, "image": b"\0\xff", "more": {"list": [None, True]}}
TYPED_KEY = {"TableName": "users", "Key": {"id": {"S": "ann"}}}
ROUNDS_LIMIT = 200


def resource():
    return boto3.resource("dynamodb", endpoint_url=sys.argv[1])


def client():
    return boto3.client("dynamodb", endpoint_url=sys.argv[1])


def raised(kind, function, *arguments, **options):
    try:
        function(*arguments, **options)
    except kind as error:
        return error
    raise AssertionError(f"there was no {kind}")


def use_operations():
    db = resource()
    assert not status(db).accelerated and accelerate(db, required=True) is db
    users, calls = db.Table("users"), db.meta.client
    users.put_item(Item=ANN)
    assert users.get_item(Key={"id": "ann"}, ConsistentRead=True)["Item"] == ANN
    assert users.query(KeyConditionExpression=Key("id").eq("ann"), ConsistentRead=True)["Items"] == [ANN]
    failed = calls.exceptions.ConditionalCheckFailedException
    refusal = raised(failed, users.put_item, Item=ANN, ConditionExpression=Attr("id").not_exists())
    assert refusal.response["ResponseMetadata"]["HTTPStatusCode"] == 400
    db.batch_write_item(RequestItems={"users": [{"PutRequest": {"Item": {"id": "bob"}}}]})
    assert db.batch_get_item(RequestItems={"users": {"Keys": [{"id": "bob"}], "ConsistentRead": True}})["Responses"]["users"]
    calls.transact_write_items(TransactItems=[{"Put": {"TableName": "users", "Item": {"id": "cy"}}}])
    assert calls.transact_get_items(TransactItems=[{"Get": {"TableName": "users", "Key": {"id": "cy"}}}])["Responses"][0]["Item"]
    assert users.delete_item(Key={"id": "bob"}, ReturnValues="ALL_OLD")["Attributes"] == {"id": "bob"}
    assert users.scan(ConsistentRead=True)["Count"] == 2
    assert calls.execute_statement(Statement="SELECT id FROM users WHERE id = 'cy'", ConsistentRead=True)["Items"] == [{"id": "cy"}]
    told = status(users)
    assert isinstance(told, Status) and isinstance(told.calls, Calls)
    assert (told.accelerated, told.reason, told.bundles) == (True, None, True)
    assert (told.calls.accelerated, told.calls.sdk, told.calls.bundled, told.calls.cached) == (11, 0, 0, 0), told


def use_bundles():
    """Only calls that happen to overlap share a bundle."""
    def add_one(_):
        return int(db.update_item(TableName="users", Key={"id": {"S": "sum"}}, UpdateExpression="ADD n :one", ReturnValues="ALL_NEW",
                                  ExpressionAttributeValues={":one": {"N": "1"}})["Attributes"]["n"]["N"])

    db, sums = accelerate(client(), required=True, bundles=True), []
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        for _ in range(ROUNDS_LIMIT):
            sums += pool.map(add_one, range(64))
            if status(db).calls.bundled:
                break
    assert status(db).calls.bundled and sorted(sums) == [*range(1, len(sums) + 1)], (status(db), sums)
    single = accelerate(client(), bundles=False)
    assert single.get_item(**TYPED_KEY)["Item"] and not status(single).bundles


def use_cache_and_trace():
    calls: list[Call] = []

    @contextlib.contextmanager
    def note(call):
        call.trace_id = "4bf92f3577b34da6a3ce929d0e0e4736"
        yield
        calls.append(call)

    trace: Trace = note
    users = accelerate(resource().Table("users"), trace=trace, cache={"users": Cache(max_age_s=3600, max_bytes=1 << 20), "other": Cache(1)})
    for evict in (lambda: None, lambda: bust(users, "users", {"id": "ann"}), lambda: bust(users, table="users", key=None)):
        evict()
        assert [users.get_item(Key={"id": "ann"})["Item"] for _ in range(2)] == [ANN, ANN]
    assert [call.cached for call in calls] == [False, True] * 3 and status(users).calls.cached == 3
    miss, hit = calls[:2]
    assert (miss.operation, miss.table, miss.accelerated, hit.attempts) == ("GetItem", "users", True, 0)
    assert miss.attempts and miss.request_id


def audit(**_):
    """A hook that the driver does not know."""


def use_hooks():
    def hooked():
        db = client()
        db.meta.events.register("before-send.dynamodb", audit)
        return db

    assert isinstance(raised(NotAcceleratedError, accelerate, hooked(), required=True), RuntimeError)
    with warnings.catch_warnings(record=True) as warned:
        warnings.simplefilter("always")
        db = accelerate(hooked())
        assert db.get_item(**TYPED_KEY)["Item"]
    assert NotAcceleratedWarning in [each.category for each in warned] and "__main__.audit" in status(db).reason, status(db)
    db = accelerate(hooked(), required=True, skip_hooks=["__main__.audit"])
    assert db.get_item(**TYPED_KEY)["Item"] and status(db).calls.accelerated == 1


def use_followed_hook():
    """A hook runs, and the call stays accelerated."""
    db, seen = client(), []
    db.meta.events.register("after-call.dynamodb", lambda model, **_: seen.append(model.name))
    assert accelerate(required=True)(db) is db
    assert db.get_item(**TYPED_KEY)["Item"]
    assert seen == ["GetItem"] and status(db).calls.accelerated == 1, (seen, status(db))


def use_mock():
    stand_in = mock.MagicMock()
    assert accelerate(stand_in, required=True) is stand_in


use_operations()
use_bundles()
use_cache_and_trace()
use_hooks()
use_followed_hook()
use_mock()
