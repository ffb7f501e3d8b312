"""Runs the Python of client/hybrid/RECIPES.md. example_test.py extracts it to recipes.py, names a step in STEP, and
stops or starts the daemon between the steps."""

import importlib
import os
import time
import unittest
from collections.abc import Callable
from typing import Any
from unittest import mock

import psycopg2
from botocore.exceptions import ClientError, EndpointConnectionError

recipes = importlib.import_module("recipes")
check = unittest.TestCase()
db = psycopg2.connect("")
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
        return once_fresh(lambda: recipes.read(db, key))


def create(key: dict, editor: str) -> Any:
    return once_fresh(lambda: recipes.create(db, key, "Title", editor))


def row(key: dict) -> dict:
    """Reads by another connection, so it sees only commits."""
    other = psycopg2.connect("")
    try:
        return recipes.query(other, "SELECT * FROM proposals WHERE team = %s AND id = %s", key["team"], key["id"])
    finally:
        other.close()


def with_daemon() -> None:
    first = create(EDITED, "ada")
    check.assertIsNone(create(EDITED, "grace"))
    for number in range(SAVES):
        seen = read_fresh(EDITED)["version"]
        check.assertEqual(seen, first + number)
        check.assertEqual(recipes.save(db, EDITED, f"Title {number}", seen), seen + 1)
    check.assertEqual(read_fresh(EDITED)["title"], f"Title {SAVES - 1}")
    check.assertIsNone(recipes.save(db, EDITED, "from an old tab", first))
    check.assertFalse(recipes.autosave(EDITED, "from an old tab", first))
    check.assertTrue(recipes.autosave(EDITED, "it's '); -- ü", first + SAVES))
    check.assertEqual(read_fresh(EDITED)["draft"], "it's '); -- ü")
    eventually(lambda: row(EDITED)["draft"] == "it's '); -- ü")
    for unfit in ("a\0b", "ü" * 32001):
        check.assertRaises(ValueError, recipes.autosave, EDITED, unfit, first + SAVES)
    check.assertRaisesRegex(ClientError, "ValidationException", recipes.read, db, {"team": "demo", "id": ""})
    starting = ClientError({"Error": {"Code": "ServiceUnavailableException"}, "ResponseMetadata": {"HTTPStatusCode": 503}}, "")
    for outage in (EndpointConnectionError(endpoint_url=""), starting):
        with mock.patch.object(recipes.table, "get_item", side_effect=outage):
            check.assertTrue(recipes.read(db, EDITED)["read_only"])

    version = create(DELETED, "ada")
    check.assertIsNone(recipes.remove(db, DELETED, 7))
    check.assertTrue(recipes.remove(db, DELETED, version))
    check.assertIsNone(read_fresh(DELETED))
    check.assertFalse(recipes.autosave(DELETED, "more", version))
    check.assertEqual(create(DELETED, "ada"), read_fresh(DELETED)["version"])


def without_daemon() -> None:
    seen = recipes.read(db, EDITED)["version"]
    check.assertTrue(recipes.autosave(EDITED, "final", seen))
    check.assertEqual([recipes.publish(db, EDITED, "final", seen) for _ in range(2)], [seen + 1, None])
    check.assertTrue(recipes.autosave(EDITED, "newer", seen + 1))
    check.assertEqual(recipes.read(db, EDITED), {**row(EDITED), "published": "final", "state": "published", "read_only": True})

    seen = row(DELETED)["version"]
    check.assertTrue(recipes.remove(db, DELETED, seen))
    check.assertTrue(recipes.autosave(DELETED, "late secret", seen))
    check.assertRaisesRegex(ClientError, r"NotFreshException.*\(no_daemon\)", recipes.create, db, DELETED, "Mine", "grace")
    check.assertIsNone(recipes.read(db, DELETED))


def with_daemon_again() -> None:
    found = read_fresh(EDITED)
    check.assertEqual((found["published"], found["draft"]), ("final", "newer"))
    eventually(lambda: row(EDITED)["draft"] == "newer")
    create(DELETED, "grace")
    check.assertEqual((read_fresh(DELETED)["draft"], row(DELETED)["draft"]), ("", ""))


if __name__ == "__main__":
    globals()[os.environ["STEP"]]()
