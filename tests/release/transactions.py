"""A node that was killed amid transactions over two groups. Each adds 1 to two items of its own.
Since command version 26 all of them also check one item in each group, and so share its lock.

Today's node must complete the committed ones, drop the locks of the others, and still know their tokens.
"""

import collections
import concurrent.futures
import json
import pathlib
import shutil
import subprocess
import time

from node import Node, eventually
from recorded import json_lines
from unsigned import Json, call, numbers_of, put_numbers, start_node, try_call

TABLE = "sums"
KINDS = ("commits last", "claims its token", "two phases")
ROUNDS = 24
SYNC_S = 0.2  # During the recording each sync of the log takes this long, so the kill finds transactions at every step.


def send(node: Node, transaction: Json) -> tuple[int, Json]:
    add = {"TableName": TABLE, "UpdateExpression": "ADD n :one", "ExpressionAttributeValues": {":one": {"N": "1"}}}
    token = {"ClientRequestToken": transaction["token"]} if transaction["token"] else {}
    checks = [{"ConditionCheck": {"TableName": TABLE, "Key": {"id": {"S": key}}, "ConditionExpression": "attribute_exists(n)"}}
              for key in transaction.get("checks", [])]
    return try_call(node.ports["gateway"], "TransactWriteItems", **token,
                    TransactItems=[{"Update": {**add, "Key": {"id": {"S": key}}}} for key in transaction["keys"]] + checks)


def changes_of(node: Node, kind: str) -> list[Json]:
    records = json_lines(node.fastpath("--json", "stream", "tail", TABLE, "--from-start", "--no-follow"))
    return [each for each in records if each["kind"] == kind]


def plan(node: Node) -> list[Json]:
    """Creates the items, and returns ROUNDS transactions of each kind."""
    node.fastpath("table", "create", TABLE, "--partition-key", "id:S", "--stream", "keys")
    put_numbers(node.ports["gateway"], TABLE, {f"key{number:03}": 0 for number in range(3 * ROUNDS * len(KINDS))})
    keys = collections.defaultdict(list)
    for change in changes_of(node, "INSERT"):
        keys[change["shard"]].append(change["key"]["id"])
    # The last token is the encoded key of the first item. They share a bucket, which leads to two phases.
    tokens = dict(zip(KINDS, ("", "token-{}", "\x01{}\x00\x01")))
    checks = [keys[1].pop(), keys[2].pop()]
    return [{"kind": kind, "keys": [first, second], "checks": checks, "token": tokens[kind].format(first)}
            for kind, first, second in zip(KINDS * ROUNDS, keys[1], keys[2])]


def kill_amid(node: Node, transactions: list[Json]) -> None:
    """Large items make the engine write its files meanwhile, so that locks are there as well as in the log."""
    node.fastpath("table", "create", "filler", "--partition-key", "id:S")
    paths = [f"--trace-path={node.data}/log/segment-{number:08}" for number in range(1, 10)]
    slow = ["strace", "-f", "-o", "/dev/null", *paths, "--trace=fdatasync", f"--inject=fdatasync:delay_exit={SYNC_S}s"]
    assert node.process
    with subprocess.Popen([*slow, "-p", str(node.process.pid)], stderr=subprocess.PIPE, text=True) as tracer:
        assert tracer.stderr and "attached" in tracer.stderr.readline()
        with concurrent.futures.ThreadPoolExecutor(2 * len(transactions)) as pool:
            for number, transaction in enumerate(transactions):
                pool.submit(send, node, transaction)
                if 0 <= number - len(transactions) // 4 < 4:
                    pool.submit(call, node.ports["gateway"], "PutItem", TableName="filler",
                                Item={"id": {"S": str(number)}, "text": {"S": "x" * 350_000}})
                time.sleep(SYNC_S / 2 / len(KINDS))
            node.kill()


def log_of(node: Node) -> bytes:
    return b"".join(path.read_bytes() for path in (node.data / "log").glob("segment-*"))


def has_lock(node: Node, transaction: Json) -> bool:
    """Looks into the engine's files of the killed node. storage/keys.h has the format of the keys."""
    def row(*name: str) -> Json:
        return json.loads(subprocess.check_output([node.program, "debug", "--json", "--data", node.data, "state", *name]))

    items = (row("--table", TABLE, "--key", json.dumps({"id": key}))["key"] for key in transaction["keys"])
    return any(row("--raw-key", f"11{item[10:14]}{item}")["found"] for item in items)


def record(programs: pathlib.Path, data: pathlib.Path) -> Json:
    node = start_node(programs, data)
    transactions = plan(node)
    log_before = log_of(node)
    kill_amid(node, transactions)
    log = log_of(node)
    killed_us = time.time_ns() // 1000
    copy = start_node(programs, shutil.copytree(data, data.with_name("copy")))
    numbers_of(copy.ports["gateway"], TABLE)  # The read resolves the locks.
    versions = {change["key"]["id"]: change["version"] for change in changes_of(copy, "MODIFY")}
    copy.kill()
    for each in transactions:
        early = [versions[key] < killed_us for key in each["keys"] if key in versions]
        if early:
            each["state"] = "written" if all(early) else "half written"
        else:
            second = each["keys"][1].encode()  # Only a Prepare names it.
            each["state"] = "locked" if log.count(second) > log_before.count(second) else "sent"
    states = {(each["kind"], each["state"]) for each in transactions}
    assert states >= {(kind, state) for kind in KINDS for state in ("locked", "half written")}, f"record again: only {states}"
    # Of three holders, two are in one group.
    assert sum(has_lock(node, each) for each in transactions) >= 3, "record again: the engine's files have no shared lock"
    return {"transactions": transactions}


def check(programs: pathlib.Path, data: pathlib.Path, expected: Json, clock: dict[str, str]) -> None:
    node = start_node(programs, data, **clock)
    numbers = numbers_of(node.ports["gateway"], TABLE)
    for each in expected["transactions"]:
        committed = each["state"] in ("written", "half written")
        found = [numbers[key] for key in each["keys"]]
        assert found == [int(committed)] * 2, f"{each} left {found}"
        # A repeat takes effect only after an abort. It is refused until the new leader has ended the first try.
        if each["token"] or not committed:
            eventually(lambda: f"a repeat of {each} succeeds: {send(node, each)}", lambda: send(node, each)[0] == 200)
    once = {key: 1 for each in expected["transactions"] for key in each["keys"]}
    after = numbers_of(node.ports["gateway"], TABLE)
    assert after == {**numbers, **once}, f"a repeat was lost or counted twice: {after}"
    assert collections.Counter(change["key"]["id"] for change in changes_of(node, "MODIFY")) == once, "the stream differs"
    for key in expected["transactions"][0].get("checks", []):
        eventually(f"the shared lock of {key} ends", lambda: send(node, {"keys": [key], "token": ""})[0] == 200)
    node.kill()
