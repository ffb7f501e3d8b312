"""Clients, a real node and a scripted server for the tests of the Python driver. Import it before boto3."""

import atexit
import concurrent.futures
import contextlib
import functools
import http.client
import itertools
import json
import os
import pathlib
import random
import socket
import socketserver
import sys
import threading
import time
import unittest
import zlib
from unittest import mock

ROOT = pathlib.Path(__file__).resolve().parents[4]
PACKAGE = ROOT / "client/drivers/python"
sys.path[1:1] = [str(ROOT / "tests/support"), str(PACKAGE)]
for variable in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
    del os.environ[variable]
os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull,
                  AWS_DEFAULT_REGION="us-east-1", AWS_ACCESS_KEY_ID="unset", AWS_SECRET_ACCESS_KEY="unset")

import boto3  # noqa: E402
import botocore.config  # noqa: E402
import effort  # noqa: E402, F401
import node as nodes  # noqa: E402
from fastpath_driver import _bundles, _clock, accelerate  # noqa: E402

SEED = int(os.environ.get("FASTPATH_SEED", random.randrange(1 << 32)))
PATIENCE_S = nodes.TIMEOUT_S
KEY = {"p": {"S": "a"}}
eventually = functools.partial(nodes.eventually, interval_s=0.002)
HOOKED = "--hooked" in sys.argv
session = boto3.session.Session()
if HOOKED:
    session.events.register("after-call.dynamodb", lambda **_: None)
_names = itertools.count()


def sdk(server, kind="client", attempts=1, mode="standard", verify=None, key=None, **config):
    """`key` has an access key's id and secret, and perhaps a token."""
    credentials = dict(zip(("aws_access_key_id", "aws_secret_access_key", "aws_session_token"), key or server.key))
    return getattr(session, kind)("dynamodb", endpoint_url=server.url, verify=verify, **credentials,
                                  config=botocore.config.Config(retries={"total_max_attempts": attempts, "mode": mode}, **config))


def fast(server, *arguments, **settings):
    return accelerate(sdk(server, *arguments, **settings), required=True)


def get(db, p="a", table="things", **more):
    return db.get_item(TableName=table, Key={"p": {"S": p}}, **more)


def add(db, p="a", table="things"):
    return db.update_item(TableName=table, Key={"p": {"S": p}}, UpdateExpression="ADD n :one", ReturnValues="ALL_NEW",
                          ExpressionAttributeValues={":one": {"N": "1"}})


def outcome(call, *arguments, **parameters):
    """The result, or all that a program can learn from the error."""
    try:
        return call(*arguments, **parameters)
    except Exception as error:
        return type(error), str(error), getattr(error, "response", None)


class Node:
    """A real node that checks signatures. It lasts as long as the process."""

    def __init__(self, *options, count=1):
        stack = contextlib.ExitStack()
        atexit.register(stack.close)
        self.data = stack.enter_context(nodes.folder())
        cluster = self.cluster = nodes.Cluster(os.environ["FASTPATH_BIN"], self.data, count, "--groups", "2", *options)
        stack.callback(cluster.close)
        cluster.start()
        self.port = cluster.gateway_port(0)
        self.url = f"{'https' if '--tls' in options else 'http'}://127.0.0.1:{self.port}"
        self.key = (self.data / "gateway.keys").read_text().split()[:2]

    def table(self, name=None, **keys):
        name, keys = name or f"table{next(_names)}", keys or {"p": "S"}
        sdk(self, attempts=10).create_table(
            TableName=name, BillingMode="PAY_PER_REQUEST",
            KeySchema=[{"AttributeName": key, "KeyType": kind} for key, kind in zip(keys, ("HASH", "RANGE"))],
            AttributeDefinitions=[{"AttributeName": key, "AttributeType": kind} for key, kind in keys.items()])
        return name

    def answer(self, request):
        """Passes on a request of a Server, and returns the bytes of the answer."""
        with socket.create_connection(("127.0.0.1", self.port), PATIENCE_S) as upstream, upstream.makefile("rb") as stream:
            upstream.sendall(request.raw.replace(b"\r\n", b"\r\nConnection: close\r\n", 1))
            return stream.read().replace(b"Connection: close\r\n", b"", 1)


node = functools.cache(Node)


def answer(body=b"{}", status=200, **more):
    """A header with the value None is left out."""
    body = body if isinstance(body, bytes) else json.dumps(body).encode()
    headers = {"Content_Length": len(body), "x_amzn_RequestId": "ID", "x_amz_crc32": zlib.crc32(body), **more}
    lines = "".join(f"{name.replace('_', '-')}: {value}\r\n" for name, value in headers.items() if value is not None)
    return f"HTTP/1.1 {status} Text\r\n{lines}\r\n".encode() + body


def refusal(code, status=400, **headers):
    return answer({"__type": f"com.amazonaws.dynamodb.v20120810#{code}", "message": "no"}, status, **headers)


def chunk(data):
    return b"%x\r\n%b\r\n" % (len(data), data)


def line(number, body=b"{}", status=200):
    return b"%d %d ID%d %d %b\n" % (number, status, number, zlib.crc32(body), body)


CHUNKED = b"HTTP/1.1 200 OK\r\nFastpath-Bundles: 1\r\nTransfer-Encoding: chunked\r\n\r\n"
CLOSE = None


class Request:
    def __init__(self, first, stream, connection):
        self.connection = connection
        self.headers = http.client.parse_headers(stream)
        self.body = stream.read(int(self.headers["content-length"]))
        self.raw = first + "".join(f"{name}: {value}\r\n" for name, value in self.headers.items()).encode() + b"\r\n" + self.body
        self.operation = self.headers["x-amz-target"].partition(".")[2]
        self.lines = [each.split(b" ", 4) for each in self.body.splitlines()] if self.operation == "FastpathBundle" else []


class Server(socketserver.ThreadingTCPServer):
    """`serve(request)` returns an answer's bytes, or its parts. The part CLOSE ends the connection."""

    daemon_threads = True
    request_queue_size = 512
    key = ("id", "secret")

    def __init__(self, serve):
        super().__init__(("127.0.0.1", 0), None)
        self.serve, self.requests = serve, []
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def finish_request(self, connection, _):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(ConnectionError), connection.makefile("rb") as stream:
            while first := stream.readline():
                self.requests.append(request := Request(first, stream, connection))
                parts = self.serve(request)
                for part in [parts] if isinstance(parts, bytes) else parts:
                    if part is CLOSE:
                        return
                    connection.sendall(part)

    def script(self, *answers):
        """Forgets the requests so far, and gives these answers in turn. The last one repeats."""
        turns = itertools.chain(answers, itertools.repeat(answers[-1]))
        self.serve, self.requests = lambda _: next(turns), []

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class DriverTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.server = self.enterContext(Server(lambda _: answer()))
        self.threads = self.enterContext(concurrent.futures.ThreadPoolExecutor(200))

    def before_node(self):
        """Makes the server a proxy of the real node."""
        self.server.key, self.server.serve = node().key, node().answer

    def event(self):
        """It is set at the latest when the test ends."""
        event = threading.Event()
        self.addCleanup(event.set)
        return event

    def without_delays(self):
        for module in ("botocore.endpoint", "fastpath_driver._calls"):
            self.enterContext(mock.patch(f"{module}.time"))

    def pass_time(self, seconds, clock="time"):
        """Moves one of the driver's two clocks."""
        before = getattr(_clock, clock)
        self.enterContext(mock.patch.object(_clock, clock, lambda: before() + seconds))

    def stop_time(self):
        for clock in ("time", "monotonic"):
            self.enterContext(mock.patch.object(_clock, clock, lambda now=getattr(time, clock)(): now))

    def bundle_lone_calls(self):
        self.enterContext(mock.patch.object(_bundles, "FEWEST_CALLS", 1))
