"""The callers of bench/instructions. Each sends a burst of requests in one write to its socket, and checks the answers."""

import io
import random
import re
import socket
import struct
import uuid
from collections import defaultdict
from collections.abc import Callable
from typing import Any, TypeVar

from gateway_parts import gateway_requests
from gateway_parts.gateway_requests import TABLE, VALUE_BYTES
from instruction_parts.stepped_cluster import GATEWAY_KEY, GROUPS, TICK_US, CannotMeasure, Cluster

T = TypeVar("T")
Fields = dict[int, Any]  # A protobuf message, by the field numbers of partition/api.proto.

PREFACE = b"FPCLI\0\0\1"
KEYS = 256
SESSION_US = 60_000_000
# A request may wait for a short timer. Small steps keep the node's periodic work out of the count.
WAIT_STEP_US = 250
# Fields of Request and Reply.
ID, DEADLINE_MS, GROUP, EPOCH, WRITE, GET, CREATE_TABLE, MAP = 1, 2, 3, 4, 10, 11, 13, 15
CODE, MESSAGE, LOG_TIME, MAP_RESULT = 2, 3, 6, 14
WRONG_GROUP = 7


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def take_varint(stream: io.BytesIO) -> int:
    byte = stream.read(1)[0]
    return byte if byte < 128 else byte & 127 | take_varint(stream) << 7


def delimited(body: bytes) -> bytes:
    return varint(len(body)) + body


def encode(fields: Fields) -> bytes:
    return b"".join(varint(number << 3) + varint(value) if isinstance(value, int) else
                    varint(number << 3 | 2) + delimited(encode(value) if isinstance(value, dict) else value)
                    for number, value in fields.items())


def decode(message: bytes) -> dict[int, list[Any]]:
    """Returns the values of each field; an absent field has none."""
    stream, fields = io.BytesIO(message), defaultdict(list)
    while stream.tell() < len(message):
        tag, value = take_varint(stream), take_varint(stream)
        fields[tag >> 3].append(stream.read(value) if tag & 7 == 2 else value)
    return fields


def string_value(text: str) -> bytes:
    """partition/model/codec.cc has the format of values and items."""
    return b"\1" + delimited(text.encode())


class Connection:
    def __init__(self, cluster: Cluster, port: str) -> None:
        self.cluster, self.address = cluster, str(cluster.nodes[0].address(port))
        host, _, number = self.address.partition(":")
        self.socket = socket.create_connection((host, int(number)))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def exchange(self, requests: bytes, parse: Callable[[bytes], T | None], writes: bool, step_us: int = WAIT_STEP_US) -> T:
        """`parse` gets all bytes received so far, and returns None if it needs more."""
        received = bytearray()

        def answers() -> T | None:
            try:
                received.extend(self.socket.recv(1 << 20, socket.MSG_DONTWAIT))
            except BlockingIOError:
                return None
            return parse(bytes(received))

        if writes:
            with self.cluster.followers_in_turn():
                self.socket.sendall(requests)
        else:
            self.socket.sendall(requests)
        return self.cluster.step_until("the node has answered", answers, step_us)


class NativeCaller:
    """Sends the requests that the client library would send, with a session in each write."""

    def __init__(self, cluster: Cluster) -> None:
        self.connection = Connection(cluster, "client")
        self.connection.socket.sendall(PREFACE)
        self.random = random.Random(1)
        self.last_id = self.sequence = 1 << 14  # Their varints keep one length.
        self.log_time_us = self.turn = 0
        self.epochs: dict[int, int] = {}
        self.keys: list[tuple[str, int]] = []  # Each has its group, and the groups take turns.

    def prepare(self) -> None:
        """Waits for all replicas, creates the table, and fills it."""
        self.epochs = self.connection.cluster.step_until("the first node leads all groups of three voters", self._epochs)
        self._must([{CREATE_TABLE: {1: {1: TABLE.encode(), 3: {1: b"id", 2: 1}}}}], step_us=TICK_US)
        self.keys = [pair for pairs in zip(*map(self._keys_of, self.epochs)) for pair in pairs]
        for _ in range(KEYS // 64):
            self.write(64)

    def _epochs(self) -> dict[int, int] | None:
        reply, = self._must([{MAP: {}}])
        groups = [decode(group) for group in decode(reply[MAP_RESULT][0])[4]]
        if all(len(group[5]) == 3 and group[7] == [1] for group in groups):
            return {group[1][0]: group[2][0] for group in groups if group[1]}
        return None

    def _keys_of(self, group: int) -> list[tuple[str, int]]:
        """Finds keys of the group by asking it, which saves a copy of the hash function."""
        tried = [(f"key{number:09}", group) for number in range(2 * KEYS)]
        replies = self._ask([self._get(*pair) for pair in tried])
        return [pair for pair, reply in zip(tried, replies) if reply[CODE] != [WRONG_GROUP]][:KEYS // GROUPS]

    def next_keys(self, count: int) -> list[tuple[str, int]]:
        self.turn += count
        return [self.keys[turn % KEYS] for turn in range(self.turn - count, self.turn)]

    def read(self, count: int) -> None:
        for reply in self._must([self._get(*pair) for pair in self.next_keys(count)]):
            if not decode(reply[GET][0])[1]:
                raise CannotMeasure("a read found no item")

    def write(self, count: int) -> None:
        done_below = self.sequence + 1
        self._must([self._put(*pair, done_below) for pair in self.next_keys(count)])

    def _get(self, key: str, group: int) -> Fields:
        return {GROUP: group, EPOCH: self.epochs[group], GET: {1: TABLE.encode(), 2: {1: string_value(key)}}}

    def _put(self, key: str, group: int, done_below: int) -> Fields:
        self.sequence += 1
        session = {1: b"sixteen bytes id", 2: self.sequence, 3: done_below, 4: self.log_time_us + SESSION_US}
        item = delimited(b"id") + string_value(key) + delimited(b"v") + b"\3" + delimited(self.random.randbytes(VALUE_BYTES))
        return {GROUP: group, EPOCH: self.epochs[group], WRITE: {1: TABLE.encode(), 2: session, 3: {1: item}}}

    def _must(self, requests: list[Fields], step_us: int = WAIT_STEP_US) -> list[dict[int, list[Any]]]:
        replies = self._ask(requests, step_us)
        for reply in replies:
            if reply[CODE]:
                raise CannotMeasure(f"a request ended with code {reply[CODE][0]}: {b''.join(reply[MESSAGE]).decode()}")
        return replies

    def _ask(self, requests: list[Fields], step_us: int = WAIT_STEP_US) -> list[dict[int, list[Any]]]:
        """Returns the replies in the order of the requests."""
        def parse(received: bytes) -> list[dict[int, list[Any]]] | None:
            frames, begin = [], 0
            while begin + 4 <= len(received):
                end = begin + 4 + struct.unpack_from("<I", received, begin)[0]
                frames.append(received[begin + 4:end])
                begin = end
            return list(map(decode, frames)) if len(frames) == len(requests) and begin == len(received) else None

        frames = [encode({ID: self.last_id + i, DEADLINE_MS: 10_000, **request}) for i, request in enumerate(requests, 1)]
        self.last_id += len(requests)
        burst = b"".join(struct.pack("<I", len(frame)) + frame for frame in frames)
        replies = self.connection.exchange(burst, parse, WRITE in requests[0], step_us)
        self.log_time_us = max([self.log_time_us, *replies[0][LOG_TIME]])
        return sorted(replies, key=lambda reply: reply[ID])


class GatewayCaller:
    """Sends the signed calls of bench/gateway, with invocation ids, for the items of the native caller."""

    def __init__(self, cluster: Cluster, native: NativeCaller) -> None:
        self.connection, self.native = Connection(cluster, "gateway"), native
        self.signer = gateway_requests.Signer(GATEWAY_KEY, self.connection.address)

    def get_item(self) -> None:
        if b'"Item"' not in self._call("get"):
            raise CannotMeasure("a GetItem found no item")

    def query(self, key: str = "") -> None:
        if b'"Count":1' not in self._call("query", key):
            raise CannotMeasure("a Query found no item")

    def put_item(self) -> None:
        self._call("put")

    def _call(self, case: str, key: str = "") -> bytes:
        """Without a key, the items take turns."""
        def parse(received: bytes) -> bytes | None:
            head, ended, body = received.partition(b"\r\n\r\n")
            length = re.search(rb"content-length: *(\d+)", head, re.I)
            return received if ended and length and len(body) == int(length[1]) else None

        key = key or self.native.next_keys(1)[0][0]
        invocation = str(uuid.UUID(bytes=self.native.random.randbytes(16)))
        request = gateway_requests.http_request(self.signer, case, key, self.native.random, invocation)
        answer = self.connection.exchange(request, parse, writes=case == "put")
        if not answer.startswith(b"HTTP/1.1 200 "):
            raise CannotMeasure(f"the gateway answered: {answer.decode()}")
        return answer
