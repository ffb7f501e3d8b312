"""Proxies on loopback, in front of a test's own node. `Aws` makes the node behave as DynamoDB's documents say."""

import base64
import collections
import contextlib
import http.server
import json
import math
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

import node
from sides import Side

Json = dict[str, Any]
Answer = tuple[int, Json]
Forward = Callable[[], Answer]


def refusal(name: str, message: str) -> Answer:
    return 400, {"__type": f"com.amazonaws.dynamodb.v20120810#{name}", "message": message}


THROTTLED = refusal("ProvisionedThroughputExceededException", "the provisioned throughput was exceeded")


def size_of_value(value: Json) -> int:
    [(kind, content)] = value.items()
    if kind in ("SS", "NS", "BS"):
        return sum(size_of_value({kind[0]: each}) for each in content)
    if kind in ("L", "M"):
        return 3 + len(content) + (size_of(content) if kind == "M" else sum(map(size_of_value, content)))
    if kind in ("S", "B"):
        return len(content.encode() if kind == "S" else base64.b64decode(content))
    return (len(content.replace(".", "").strip("-0")) + 1) // 2 + 1 if kind == "N" else 1


def size_of(item: Json) -> int:
    return sum(len(name.encode()) + size_of_value(value) for name, value in item.items())


def read_units(*items: Json) -> int:
    """One consistent read costs a unit for each 4 KB that it begins, and a unit if it finds nothing."""
    return max(1, math.ceil(sum(map(size_of, items)) / 4096))


def key_in(schema: Json, item: Json) -> Json:
    """`schema` describes a table or an index."""
    return {part["AttributeName"]: item.get(part["AttributeName"]) for part in schema["KeySchema"]}


def entry_in(index: Json, table: Json, item: Json) -> Json:
    if not all(key_in(index, item).values()):
        return {}
    names = [*key_in(table, item), *key_in(index, item), *index["Projection"].get("NonKeyAttributes", [])]
    return {name: value for name, value in item.items() if name in names or index["Projection"]["ProjectionType"] == "ALL"}


def write_units(table: Json, old: Json, new: Json) -> collections.Counter[str]:
    """A write costs a unit for each KB of the larger item, and likewise for each index entry that it adds, changes or removes.

    A global index pays under its own name, and a local one under the table's, which is empty."""
    def larger(*items: Json) -> int:
        return math.ceil(max(map(size_of, items)) / 1024)
    units = collections.Counter({"": max(1, larger(old, new))})
    for kind in ("Local", "Global"):
        for index in table.get(f"{kind}SecondaryIndexes", []):
            before, after = entry_in(index, table, old), entry_in(index, table, new)
            if before != after:
                moves = key_in(index, before) != key_in(index, after)
                units[index["IndexName"] if kind == "Global" else ""] += larger(before) + larger(after) if moves else larger(before, after)
    return units


class Proxy(http.server.ThreadingHTTPServer):
    """Passes calls on to `port`. `after` gets each successful call, before its caller gets the answer."""

    request_queue_size = 128

    def __init__(self, port: int, ends: contextlib.ExitStack) -> None:
        super().__init__(("127.0.0.1", node.free_ports(1)), Call)
        self.port, self.url = port, f"http://127.0.0.1:{self.server_port}"
        self.after: Callable[[str, Json], object] = lambda operation, request: None
        ends.enter_context(self)
        threading.Thread(target=self.serve_forever, daemon=True).start()
        ends.callback(self.shutdown)

    def serve(self, operation: str, request: Json, forward: Forward) -> Answer:
        return forward()

    def handle_error(self, request: Any, client_address: Any) -> None:
        if not isinstance(sys.exception(), ConnectionError):  # A mirror that ends abandons its calls.
            super().handle_error(request, client_address)


class Call(http.server.BaseHTTPRequestHandler):
    server: Proxy
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        operation, request = self.headers["X-Amz-Target"].split(".")[1], json.loads(body)
        del self.headers["Accept-Encoding"]

        def forward() -> Answer:
            status, text = node.ask(self.server.port, "/", "POST", body, dict(self.headers))
            return status, json.loads(text)
        status, answer = self.server.serve(operation, request, forward)
        if status == 200:
            self.server.after(operation, request)
        text = json.dumps(answer, separators=(",", ":")).encode()
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)


class Aws(Proxy):
    """Bills and throttles the mirror's reads and writes, refuses what `allows` does not allow, and can play a global table's replica."""

    def __init__(self, side: Side, ends: contextlib.ExitStack) -> None:
        super().__init__(side.port, ends)
        self.signer = SigV4Auth(Credentials(*side.key.split()), "dynamodb", "us-east-1")
        self.allows: Callable[[str, Json], bool] = lambda operation, request: True
        self.is_global = False
        self.capacity = 0  # Provisioned read units a second. The burst capacity is used up.
        self.billed = collections.Counter[str]()  # Read units, by operation.
        self.throttled = 0
        self.write_capacity = collections.Counter[str]()  # These two are by payer, as in write_units.
        self.written = collections.Counter[str]()
        self.paid_until: dict[str | None, float] = collections.defaultdict(float)  # None pays for the reads.
        self.lock = threading.Lock()

    def serve(self, operation: str, request: Json, forward: Forward) -> Answer:
        if not self.allows(operation, request):
            return refusal("AccessDeniedException", f"not authorized to perform: dynamodb:{operation}")
        if self.is_global and operation == "UpdateTable" and "StreamSpecification" in request:
            return refusal("ValidationException", "the stream of a global table cannot be changed")
        if operation in ("BatchWriteItem", "UpdateItem"):
            with self.lock:
                return self.write_batch(request) if operation == "BatchWriteItem" else self.update(request, forward)
        status, answer = forward()
        if status == 200 and operation == "DescribeTable":
            self.describe(answer["Table"])
        if status == 200 and operation in ("Scan", "BatchGetItem"):
            with self.lock:
                if not (self.bill_scan(answer) if operation == "Scan" else self.bill_batch(request, answer)):
                    return THROTTLED
        return status, answer

    def describe(self, table: Json) -> None:
        table["TableId"] = table["TableId"].replace("-0000-4000-8000-", "-1111-4000-8000-")  # The mirror recognises Fastpath by it.
        table["ProvisionedThroughput"] = dict(ReadCapacityUnits=self.capacity, WriteCapacityUnits=self.write_capacity[""])
        for index in table.get("GlobalSecondaryIndexes", []):
            index["ProvisionedThroughput"] = dict(WriteCapacityUnits=self.write_capacity[index["IndexName"]])
        if self.is_global:
            table.update(GlobalTableVersion="2019.11.21", Replicas=[dict(RegionName="eu-north-1", ReplicaStatus="ACTIVE")])

    def admits(self, *payers: str | None) -> bool:
        """A request passes while any capacity is left, and can leave a debt."""
        owes = any(self.paid_until[payer] > time.monotonic() for payer in payers)
        self.throttled += owes
        return not owes

    def charge(self, payer: str | None, units: int) -> None:
        if capacity := self.capacity if payer is None else self.write_capacity[payer]:
            self.paid_until[payer] = max(self.paid_until[payer], time.monotonic() - 1) + units / capacity

    def pay(self, operation: str, units: int) -> bool:
        if not self.admits(None):
            return False
        self.charge(None, units)
        self.billed[operation] += units
        return True

    def bill_scan(self, answer: Json) -> bool:
        units = read_units(*answer.get("Items", []))  # A scan that only counts has none.
        answer["ConsumedCapacity"] = dict(CapacityUnits=units)
        return self.pay("Scan", units)

    def bill_batch(self, request: Json, answer: Json) -> bool:
        """Each key is a read of its own. The call fails only if all of them are throttled."""
        [(table, asked)] = request["RequestItems"].items()
        left, served, units = answer["UnprocessedKeys"].get(table, {}).get("Keys", []), [], 0
        for key in [key for key in asked["Keys"] if key not in left]:
            found = [item for item in answer["Responses"].get(table, []) if key.items() <= item.items()]
            if self.pay("BatchGetItem", read_units(*found)):
                served += found
                units += read_units(*found)
            else:
                left.append(key)
        answer.update(Responses={table: served}, UnprocessedKeys={table: asked | dict(Keys=left)} if left else {},
                      ConsumedCapacity=[dict(TableName=table, CapacityUnits=units)])
        return units > 0

    def ask(self, operation: str, **request: Any) -> Answer:
        """Calls the node with the test's key."""
        signed = AWSRequest("POST", f"http://127.0.0.1:{self.port}/", data=json.dumps(request),
                            headers={"X-Amz-Target": f"DynamoDB_20120810.{operation}", "Content-Type": "application/x-amz-json-1.0"})
        self.signer.add_auth(signed)
        status, text = node.ask(self.port, "/", "POST", signed.data, dict(signed.headers))
        return status, json.loads(text)

    def held(self, table: Json, item: Json) -> Json:
        return self.ask("GetItem", TableName=table["TableName"], Key=key_in(table, item), ConsistentRead=True)[1].get("Item", {})

    def bill_write(self, table: Json, old: Json, new: Json) -> None:
        for payer, units in write_units(table, old, new).items():
            self.charge(payer, units)
            self.written[payer] += units

    def update(self, request: Json, forward: Forward) -> Answer:
        if not self.admits(*self.write_capacity):
            return THROTTLED
        table = self.ask("DescribeTable", TableName=request["TableName"])[1]["Table"]
        old, answer = self.held(table, request["Key"]), forward()
        self.bill_write(table, old, self.held(table, request["Key"]))
        return answer

    def write_batch(self, request: Json) -> Answer:
        """Throttled items come back unwritten. The call fails only if all of them are throttled."""
        [(name, writes)] = request["RequestItems"].items()
        table, before, admitted = self.ask("DescribeTable", TableName=name)[1]["Table"], self.written.total(), []
        for write in writes:
            if self.admits(*self.write_capacity):
                new = write.get("PutRequest", {}).get("Item", {})
                self.bill_write(table, self.held(table, new or write["DeleteRequest"]["Key"]), new)
                admitted.append(write)
        status, answer = self.ask("BatchWriteItem", RequestItems={name: admitted}) if admitted else THROTTLED
        if status == 200 and len(admitted) < len(writes):
            answer["UnprocessedItems"].setdefault(name, []).extend(write for write in writes if write not in admitted)
        if status == 200 and "ReturnConsumedCapacity" in request:
            answer["ConsumedCapacity"] = [dict(TableName=name, CapacityUnits=self.written.total() - before)]
        return status, answer
