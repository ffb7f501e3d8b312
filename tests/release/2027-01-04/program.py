"""A program written against the driver for Python of 2027-01-04. It uses what was added since 2027-01-02.

Do not adapt it: if it fails, users' programs fail too.

usage: program.py URL. The gateway has the empty table `users`, and the environment a key for it.
"""

import sys
from unittest import mock

import boto3
from fastpath_driver import accelerate, status

ANN = {"id": {"S": "ann"}}


def client():
    return boto3.client("dynamodb", endpoint_url=sys.argv[1])


def use_hooks():
    """A hook runs, and the call stays accelerated."""
    db, seen = client(), []
    db.meta.events.register("after-call.dynamodb", lambda model, **_: seen.append(model.name))
    assert accelerate(required=True)(db) is db
    db.put_item(TableName="users", Item=ANN)
    assert db.get_item(TableName="users", Key=ANN, ConsistentRead=True)["Item"] == ANN
    assert seen == ["PutItem", "GetItem"] and status(db).calls.accelerated == 2, (seen, status(db))


def use_mock():
    stand_in = mock.MagicMock()
    assert accelerate(stand_in, required=True) is stand_in


use_hooks()
use_mock()
