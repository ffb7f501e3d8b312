"""Sends the bundles of a release to a gateway, and compares the answers. The top of each bundles.txt explains the format."""

import contextlib
import http.client
import json
import pathlib
import re
import zlib

from node import TIMEOUT_S, Node
from recorded import contains

CONTENT_TYPE = "application/x-fastpath-bundle"
ANSWER_LINE = re.compile(rb"(\d+) (\d{3}) [0-9A-Za-z]{52} (\d+) (.*)\n")


def send(node: Node, body: bytes) -> tuple[int, bytes]:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.ports["gateway"], timeout=TIMEOUT_S)) as connection:
        connection.request("POST", "/", body, {"X-Amz-Target": "DynamoDB_20120810.FastpathBundle", "Content-Type": CONTENT_TYPE})
        answer = connection.getresponse()
        assert "1" in answer.getheader("Fastpath-Bundles", "").replace(" ", "").split(","), "version 1 is not announced"
        assert answer.status != 200 or answer.getheader("Content-Type") == CONTENT_TYPE, answer.getheader("Content-Type")
        return answer.status, answer.read()


def results_of(answer: bytes) -> list[object]:
    """The number, status and result of each line, in the order of the calls."""
    results = []
    for line in answer.splitlines(keepends=True):
        fields = ANSWER_LINE.fullmatch(line)
        assert fields and int(fields[3]) == zlib.crc32(fields[4]), f"a line is malformed, or has a wrong checksum: {line!r}"
        results.append([int(fields[1]), int(fields[2]), json.loads(fields[4])])
    return sorted(results, key=lambda result: result[0])


def check_bundle(node: Node, entry: str) -> None:
    def lines(kind: str) -> list[str]:
        return re.findall(rf"^{kind} +(.*)", entry, re.M) * int(re.findall(r"^times +(.*)", entry + "\ntimes 1", re.M)[0])

    body = "".join(f"{call}\n" for call in lines("call")).encode()
    for size in lines("bytes")[:1]:
        body = body[:-1].ljust(int(size) - 1) + b"\n"
    status, answer = send(node, body)
    if refusals := lines("refused"):
        assert status == 400 and json.loads(answer)["__type"].endswith(refusals[0]), f"{entry}\ngot {status} {answer!r}"
        return
    expected = [[number, int(line[:3]), json.loads(line[4:])] for number, line in enumerate(lines("answer"))]
    assert status == 200 and contains(results_of(answer), expected), f"{entry}\ngot {status} {answer!r}"


def check_bundles(node: Node, path: pathlib.Path) -> int:
    """Checks all bundles of a file, and returns their number."""
    node.fastpath("table", "create", "bundled", "--partition-key", "id:S")
    entries = [entry for entry in path.read_text(encoding="utf-8").split("\n\n") if "\ncall " in entry]
    for entry in entries:
        check_bundle(node, entry)
    return len(entries)
