"""Starts nodes that need no keys, and calls DynamoDB's API on them."""

import json
import pathlib
from typing import Any

from node import Node, ask

Json = Any
SMALL_FILES = "[log]\nsegment_bytes = 1048576\n[engine]\nmemtable_bytes = 1048576\n"


def start_node(programs: pathlib.Path, data: pathlib.Path, *flags: str, **variables: str) -> Node:
    config = data.with_suffix(".toml")
    config.write_text(SMALL_FILES, encoding="utf-8")
    return Node(programs, data, "--groups=2", "--insecure-no-auth", "--host=recorded", "--config", config, *flags, **variables)


def try_call(port: int, operation: str, **request: Json) -> tuple[int, Json]:
    headers = {"X-Amz-Target": f"DynamoDB_20120810.{operation}", "Content-Type": "application/x-amz-json-1.0"}
    status, text = ask(port, "/", "POST", json.dumps(request), headers)
    return status, json.loads(text)


def call(port: int, operation: str, **request: Json) -> Json:
    status, answer = try_call(port, operation, **request)
    assert status == 200, f"{operation}: {status} {answer}"
    return answer


def put_numbers(port: int, table: str, numbers: dict[str, int]) -> None:
    """Puts an item {"id": key, "n": number} for each entry."""
    for key, number in numbers.items():
        call(port, "PutItem", TableName=table, Item={"id": {"S": key}, "n": {"N": str(number)}})


def numbers_of(port: int, table: str) -> dict[str, int]:
    """Reads a small table that put_numbers has filled."""
    page = call(port, "Scan", TableName=table, ConsistentRead=True)
    assert "LastEvaluatedKey" not in page
    return {item["id"]["S"]: int(item["n"]["N"]) for item in page["Items"]}
