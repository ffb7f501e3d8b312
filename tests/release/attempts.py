"""A node with the stored answer of an SDK's first attempt.

Today's node must answer a retry from it. By the answer's nonce it must tell another call with the same invocation id.
"""

import json
import pathlib
import uuid

from node import Node
from unsigned import Json, start_node

ADD = json.dumps({"TableName": "sums", "Key": {"id": {"S": "a"}}, "UpdateExpression": "ADD n :one",
                  "ExpressionAttributeValues": {":one": {"N": "1"}}, "ReturnValues": "ALL_NEW"})


def add_one(node: Node, invocation: str, attempt: int) -> int:
    status, text = node.ask("/", 3, "POST", ADD, {"X-Amz-Target": "DynamoDB_20120810.UpdateItem", "amz-sdk-invocation-id": invocation,
                                                  "amz-sdk-request": f"attempt={attempt}"})
    assert status == 200, text
    return int(json.loads(text)["Attributes"]["n"]["N"])


def record(programs: pathlib.Path, data: pathlib.Path) -> Json:
    node, invocation = start_node(programs, data), str(uuid.uuid4())
    node.fastpath("table", "create", "sums", "--partition-key", "id:S")
    add_one(node, invocation, attempt=1)
    node.end()
    return {"invocation": invocation}


def check(programs: pathlib.Path, data: pathlib.Path, expected: Json, clock: dict[str, str]) -> None:
    node = start_node(programs, data, "--repeated-ids=run", **clock)
    assert add_one(node, expected["invocation"], attempt=2) == 1, "the retry has counted again"
    assert add_one(node, expected["invocation"], attempt=1) == 2, "another call got the stored answer"
    node.kill()
