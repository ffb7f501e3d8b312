"""A cluster with its only caller, which keeps a ledger, and checks every response against it."""

import base64
import gzip
import http.client
import json
import re
import shutil
import subprocess
import tempfile
import time

from ledger import Broken, Ledger
from node import ask, eventually
from servers import Server

TABLE, INDEX = "things", "by_value"
PATIENCE_S = 180  # An archive that is behind warns after two minutes.
EXCUSE_AFTER_S = 2  # Looking for an excuse is costly, so a short wait does not.
VALUE_BYTES = 500
BATCH_ITEMS = 25


class Failed(Exception):
    """A request got an error or no response, which breaks no law yet."""


class Excused(Exception):
    """The work cannot go on, and the cluster admits that."""


def pairs_of(items):
    return [(item["k"]["S"], item["v"]["S"]) for item in items]


class World:
    """One thread. Requests go to the first server that runs."""

    def __init__(self, folder, nodes):
        self.folder = folder
        first = Server(folder / "node1")
        self.servers = [first, *(Server(folder / f"node{number + 1}", first) for number in range(1, nodes))]
        self.ledger, self.dice = Ledger(), None
        self.excuse = None  # If set, it says whether a wait may end without success.
        self.on_begin = None  # A phase calls `begin` when its preparations are over.

    def begin(self):
        if self.on_begin:
            self.on_begin()

    def clear(self):
        self.ledger, self.excuse, self.on_begin = Ledger(), None, None
        for server in self.servers:
            server.clear()

    def entrance(self):
        for server in self.servers:
            if server.runs():
                return server
        raise Failed("no node runs")

    def until(self, what, attempt):
        """Repeats `attempt` until it returns a true value."""
        began, problem = time.monotonic(), ""

        def holds():
            nonlocal problem
            ended = [server for server in self.servers if server.has_given_up()]
            if ended and not self.excuse:
                raise Broken(f"{ended[0].root.name} does not run: {ended[0].last_words()}")
            try:
                if ended or (self.excuse and time.monotonic() - began > EXCUSE_AFTER_S and self.excuse()):
                    raise Excused
                return attempt()
            except Failed as error:
                problem = f"; last: {error}"
                return None
        return eventually(lambda: what + problem, holds, PATIENCE_S)

    def start(self, servers=None):
        """Starts those that do not run, and waits until they serve."""
        servers = servers or self.servers
        for server in servers:
            if not server.runs():
                server.start()
        for server in servers:
            self.until(f"{server.root.name} serves", lambda: self.http(server, "http", "/health"))

    @staticmethod
    def http(server, port, *request):
        try:
            status, body = ask(server.ports[port], *request)
        except (OSError, http.client.HTTPException) as error:
            raise Failed(error) from error
        if status != 200:
            raise Failed(body)
        return body

    def metric(self, server, name):
        return float(re.search(rf"^fastpath_{name} (.*)", self.http(server, "http", "/metrics"), re.M)[1])

    def call(self, operation, **request):
        headers = {"X-Amz-Target": f"DynamoDB_20120810.{operation}"}
        return json.loads(self.http(self.entrance(), "gateway", "/", "POST", json.dumps(request), headers))

    def command(self, *arguments):
        done = self.entrance().run(*arguments)
        if done.returncode != 0:
            raise Failed(done.stdout + done.stderr)
        return done.stdout or True

    def command_beside_writes(self, *arguments):
        """Stops waiting for the command if the writes fail, or if the cluster has an excuse."""
        with tempfile.TemporaryFile("w+") as said:
            with subprocess.Popen(self.entrance().command(*arguments), stdout=said, stderr=said) as command:
                try:
                    self.write_until(f"{arguments} ends", lambda: command.poll() is not None)
                finally:
                    command.kill()
            if command.returncode != 0:
                said.seek(0)
                raise Failed(said.read())
        return True

    def warnings(self):
        """A node that does not answer does not look healthy either."""
        status = self.entrance().status()
        return status["warnings"] if status else ["no status"]

    def new_value(self):
        return base64.b32encode(self.dice.randbytes(VALUE_BYTES * 5 // 8)).decode().rstrip("=")

    def try_to_write(self, values):
        """{key: value}, where None deletes the item."""
        requests = [{"PutRequest": {"Item": {"k": {"S": key}, "v": {"S": value}}}} if value else
                    {"DeleteRequest": {"Key": {"k": {"S": key}}}} for key, value in values.items()]
        with self.ledger.attempt(values):
            if self.call("BatchWriteItem", RequestItems={TABLE: requests}).get("UnprocessedItems"):
                raise Failed("unprocessed items")
        return True

    def write(self, values):
        self.until("a write is acknowledged", lambda: self.try_to_write(values))

    def put(self, keys):
        for at in range(0, len(keys), BATCH_ITEMS):
            self.write({key: self.new_value() for key in keys[at:at + BATCH_ITEMS]})

    def write_until(self, what, holds):
        def after_a_write():
            self.put([f"new{self.dice.getrandbits(32)}"])
            return holds()
        self.until(what, after_a_write)

    def scan(self, **request):
        """Returns the pairs of key and value in the table's order."""
        items = []
        while True:
            page = self.call("Scan", TableName=TABLE, ConsistentRead=True, **request)
            items += pairs_of(page["Items"])
            if "LastEvaluatedKey" not in page:
                self.ledger.check(f"a scan of {request.get('IndexName', TABLE)}", items)
                return items or True
            request["ExclusiveStartKey"] = page["LastEvaluatedKey"]

    def get(self, key):
        item = self.call("GetItem", TableName=TABLE, Key={"k": {"S": key}}, ConsistentRead=True).get("Item")
        self.ledger.check("a get", pairs_of([item] if item else []), [key])
        return True

    def back_up(self):
        shutil.rmtree(self.folder / "backups", ignore_errors=True)
        self.command("backup", "create", self.folder / "backups")
        files = self.folder.glob(f"backups/*/tables/{TABLE}/data/*.json.gz")
        lines = [line for file in files for line in gzip.decompress(file.read_bytes()).splitlines()]
        self.ledger.check("a backup", pairs_of(json.loads(line)["Item"] for line in lines))
        return True
