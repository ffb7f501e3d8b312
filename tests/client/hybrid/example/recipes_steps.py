"""Runs the Python of cluster/manual/postgresql/RECIPES.md. example_test.py extracts it to recipes.py, names a step in STEP, and
stops or starts the daemon and PostgreSQL between the steps."""

import importlib
import os
import time
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import psycopg2
from botocore.exceptions import ClientError, EndpointConnectionError

recipes = importlib.import_module("recipes")
check = unittest.TestCase()
EDITED, DELETED = ({"team": "o'brien, %s", "id": name} for name in ("edited", "deleted"))
PATIENCE_S = 120
SAVES = int(os.environ["SAVES"])


def eventually(holds: Callable[[], object]) -> None:
    until = time.monotonic() + PATIENCE_S
    while not holds():
        check.assertLess(time.monotonic(), until)
        time.sleep(0.05)


def once_fresh(call: Callable[[], Any]) -> Any:
    """Returns the call's first result. A busy machine can make a fresh read fail."""
    results = []

    def answered() -> bool:
        try:
            results.append(call())
        except ClientError as error:
            check.assertEqual(error.response["Error"]["Code"], "NotFreshException")
        return bool(results)
    eventually(answered)
    return results[0]


def read_fresh(key: dict) -> Any:
    """Returns the first answer that comes from Fastpath."""
    refusal = ClientError({"Error": {"Code": "NotFreshException"}}, "fallback")
    with mock.patch.object(recipes, "query", side_effect=refusal):
        return once_fresh(lambda: recipes.read(key))


def create(key: dict, editor: str) -> Any:
    return recipes.create(key, "Title", editor)


def row(key: dict) -> dict:
    return recipes.query("SELECT * FROM proposals WHERE team = %s AND id = %s", key["team"], key["id"])


def theirs(*arguments: Any) -> Any:
    with check.assertRaises(recipes.DraftConflict) as raised:
        recipes.autosave(*arguments)
    return raised.exception.theirs


def with_daemon() -> None:
    first = create(EDITED, "ada")
    check.assertIsNone(create(EDITED, "grace"))
    for number in range(SAVES):
        seen = read_fresh(EDITED)["version"]
        check.assertEqual(seen, first + number)
        check.assertEqual(recipes.save(EDITED, f"Title {number}", seen), seen + 1)
    check.assertEqual(read_fresh(EDITED)["title"], f"Title {SAVES - 1}")
    check.assertIsNone(recipes.save(EDITED, "from an old tab", first))
    seed = read_fresh(EDITED)["draft"]
    draft = recipes.autosave(EDITED, "it's '); -- ü", seed)
    check.assertEqual(recipes.autosave(EDITED, "it's '); -- ü", seed), draft)
    check.assertEqual(theirs(EDITED, "from another tab", seed), draft)
    check.assertEqual(read_fresh(EDITED)["draft"], draft)
    eventually(lambda: row(EDITED)["draft"] == "it's '); -- ü")
    for unfit in ("a\0b", "ü" * 32001):
        check.assertRaises(ValueError, recipes.autosave, EDITED, unfit, draft)
    check.assertRaisesRegex(ClientError, "ValidationException", recipes.read, {"team": "demo", "id": ""})
    starting = ClientError({"Error": {"Code": "ServiceUnavailableException"}, "ResponseMetadata": {"HTTPStatusCode": 503}}, "")
    for outage in (EndpointConnectionError(endpoint_url=""), starting):
        with mock.patch.object(recipes.fastpath, "get_item", side_effect=outage):
            check.assertTrue(recipes.read(EDITED)["may_be_old"])

    version = create(DELETED, "ada")
    old = read_fresh(DELETED)["draft"]
    check.assertIsNone(recipes.remove(DELETED, 7))
    check.assertTrue(recipes.remove(DELETED, version))
    check.assertIsNone(read_fresh(DELETED))
    check.assertIsNone(theirs(DELETED, "more", old))
    check.assertEqual(create(DELETED, "ada"), read_fresh(DELETED)["version"])
    check.assertIsNone(theirs(DELETED, "more", old))


def guards() -> None:
    def expires() -> int:
        key = {"id": f"once#{recipes.digest('py')}#a"}
        return recipes.fastpath.get_item(TableName="guards", Key=key, ConsistentRead=True).get("Item", {}).get("expires", 0)

    def long_work() -> dict:
        first = expires()
        eventually(lambda: expires() > first)
        check.assertRaisesRegex(RuntimeError, "under way", recipes.once, "py", "a", "request", check.fail)
        return {"run": 1}

    check.assertEqual(recipes.once("py", "a", "request", long_work, 6), {"run": 1})
    check.assertEqual(recipes.once("py", "a", "request", check.fail), {"run": 1})
    check.assertRaisesRegex(ValueError, "another request", recipes.once, "py", "a", "other", check.fail)
    check.assertRaisesRegex(ValueError, "no idempotency key", recipes.once, "py", "", "request", check.fail)
    check.assertEqual(recipes.once("another user", "a", "request", lambda: 2), 2)
    with ThreadPoolExecutor(8) as threads:
        check.assertEqual(sum(threads.map(lambda _: recipes.allow("py", 10, 2**32)["allowed"], range(30))), 10)
    token = recipes.sign_in("ada")
    check.assertEqual(recipes.user_of(token), "ada")
    recipes.sign_out(token)
    check.assertEqual([recipes.user_of(token), recipes.user_of(recipes.sign_in("ada", -60))], [None, None])


def without_postgres() -> None:
    key = {"team": "demo", "id": "bikes"}
    found = recipes.read(key)
    check.assertEqual((found["title"], found["may_be_old"]), ("A roof for the bicycle stand", True))
    check.assertEqual(recipes.autosave(key, "also offline", found["draft"]), recipes.read(key)["draft"])
    check.assertRaises(psycopg2.OperationalError, recipes.read, {"team": "demo", "id": "none"})


def without_daemon() -> None:
    found = recipes.read(EDITED)
    seen, final = found["version"], recipes.autosave(EDITED, "final", found["draft"])
    check.assertEqual([recipes.publish(EDITED, "final", seen) for _ in range(2)], [seen + 1, None])
    recipes.autosave(EDITED, "newer", final)
    check.assertEqual(recipes.read(EDITED), {**found, "published": "final", "state": "published", "version": seen + 1, "may_be_old": True})

    found = recipes.read(DELETED)
    check.assertTrue(recipes.remove(DELETED, found["version"]))
    recipes.autosave(DELETED, "late secret", found["draft"])
    check.assertIsNone(recipes.read(DELETED))
    check.assertTrue(create(DELETED, "grace"))
    check.assertIsNone(theirs(DELETED, "too early", recipes.read(DELETED)["draft"]))


def with_daemon_again() -> None:
    found = read_fresh(EDITED)
    check.assertEqual((found["published"], found["draft"]["text"]), ("final", "newer"))
    eventually(lambda: row(EDITED)["draft"] == "newer")
    check.assertEqual((read_fresh(DELETED)["draft"]["text"], row(DELETED)["draft"]), ("", ""))


if __name__ == "__main__":
    globals()[os.environ["STEP"]]()
