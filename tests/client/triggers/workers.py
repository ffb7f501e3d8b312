"""The common part of the triggers' tests with real nodes: a table, workers, and the record of what their handlers got."""

import contextlib
import itertools
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import unittest
from typing import Any

from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from node import Node, ask, eventually, folder, free_ports

BIN = pathlib.Path(os.environ["FASTPATH_BIN"])
RUNTIME = pathlib.Path(__file__).resolve().parent / "handlers/runtime.py"
Json = dict[str, Any]

# No worker or handler may find the settings of a real account.
for _name in [name for name in os.environ if name.startswith("AWS_")]:
    del os.environ[_name]
os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_ACCESS_KEY_ID="test", AWS_SECRET_ACCESS_KEY="test",
                  AWS_ENDPOINT_URL="http://127.0.0.1:1", AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)


def dynamodb(port: int, keys: pathlib.Path, operation: str, service: str = "DynamoDB", **request: Any) -> Json:
    """Calls a gateway once, with the key of its file `keys`. After OSError the outcome is unknown."""
    headers = {"X-Amz-Target": f"{service}_20120810.{operation}", "Content-Type": "application/x-amz-json-1.0"}
    signed = AWSRequest("POST", f"http://127.0.0.1:{port}/", headers, json.dumps(request))
    SigV4Auth(Credentials(*keys.read_text().split()), "dynamodb", "us-east-1").add_auth(signed)
    status, body = ask(port, "/", "POST", signed.body, dict(signed.headers))
    if status != 200:
        raise OSError(f"{operation}: {status} {body}")
    return json.loads(body)


def events_in(file: pathlib.Path) -> list[list[Json]]:
    """The records of each complete line."""
    return [json.loads(line)["Records"] for line in file.read_bytes().split(b"\n")[:-1]] if file.exists() else []


def ids_of(events: list[list[Json]]) -> list[list[str]]:
    return [[record["dynamodb"]["Keys"]["id"]["S"] for record in event] for event in events]


def runtime(place: pathlib.Path) -> list[Any]:
    """The end of a command line, for handlers/runtime.py behind a shell that stays."""
    return ["--", "sh", "-c", '"$@"; exit', "[a,b]", sys.executable, "-BIS", RUNTIME, place]


class Worker:
    """One `fastpath stream trigger`. `command` begins with the program, and ends with the target."""

    numbers = itertools.count()

    def __init__(self, place: pathlib.Path, command: list[Any], cwd: pathlib.Path | None = None, **variables: str) -> None:
        self.port, self.log_file = free_ports(1), place / f"worker{next(self.numbers)}.log"
        at = command.index("trigger") + 1
        command = [*command[:at], f"--metrics=127.0.0.1:{self.port}", *command[at:]]
        with open(self.log_file, "wb") as log:
            self.process = subprocess.Popen(["setpriv", "--pdeathsig=KILL", *command], stdout=log, stderr=log, cwd=cwd,
                                            env={**os.environ, **variables})

    def log(self) -> str:
        return self.log_file.read_text(encoding="utf-8")

    def says(self, words: str) -> None:
        eventually(lambda: f"the worker says {words!r}:\n{self.log()}", lambda: words in self.log() or self.process.poll() is not None)
        assert words in self.log(), self.log()

    def health(self, path: str = "/healthz") -> str:
        with contextlib.suppress(OSError):
            return "{} {}".format(*ask(self.port, path)).strip()
        return ""

    def shows(self, words: str, path: str = "/healthz") -> None:
        eventually(lambda: f"{path} is {words!r}, but {self.health(path)!r}:\n{self.log()}", lambda: words in self.health(path))

    def metric(self, name: str, outcome: str = "") -> float:
        found = re.search(rf'^fastpath_trigger_{name}{{.*{outcome}"}} (.*)', ask(self.port, "/metrics")[1], re.M)
        assert found, name
        return float(found[1])

    def end(self, how: int = signal.SIGTERM) -> int:
        self.process.send_signal(how)
        return self.process.wait(60)


class OneNode(unittest.TestCase):
    """The tests of a class share a node. Each has its own table, with a stream of both images, and its own folder."""

    groups = 1
    node: Node
    top: pathlib.Path
    tables = itertools.count()

    @classmethod
    def setUpClass(cls) -> None:
        cls.top = cls.enterClassContext(folder())
        (cls.top / "node.toml").write_text(f"groups = {cls.groups}\n")
        (cls.top / "keys").touch(0o600)
        (cls.top / "keys").write_text("FPTRIGGERTESTS000000 " + "s" * 40)
        cls.node = Node(BIN, cls.top / "node", "--config", cls.top / "node.toml", "--gateway-keys", cls.top / "keys")
        cls.addClassCleanup(cls.node.kill)

    def setUp(self) -> None:
        self.table = f"orders{next(self.tables)}"
        self.here = self.top / self.table
        self.here.mkdir()
        self.node.fastpath("table", "create", self.table, "--partition-key", "id:S", "--ttl", "expires", "--stream", "both")

    def call(self, operation: str, service: str = "DynamoDB", **request: Any) -> Json:
        return dynamodb(self.node.ports["gateway"], self.top / "keys", operation, service, **request)

    def put(self, *ids: str, **attributes: str) -> None:
        for each in ids:
            self.call("PutItem", TableName=self.table, Item={name: {"S": text} for name, text in {"id": each, **attributes}.items()})

    def command(self, *words: Any) -> list[Any]:
        return self.node.command("stream", "trigger", self.table, "--group", "mail", *words)

    def launch(self, *words: Any, cwd: pathlib.Path | None = None, **variables: str) -> Worker:
        worker = Worker(self.here, self.command(*words), cwd, **variables)
        self.addCleanup(worker.end, signal.SIGKILL)
        return worker

    def start(self, *options: Any, **variables: str) -> Worker:
        """Starts a worker with one process of handlers/runtime.py."""
        timeout = [] if "--timeout" in options else ["--timeout", "5m"]
        worker = self.launch("--concurrency", "1", "--lease", "3", *timeout, *options, *runtime(self.here), cwd=None, **variables)
        worker.says("joined the group")
        return worker

    def events(self, name: str = "handled") -> list[list[str]]:
        return ids_of(events_in(self.here / name))

    def handles(self, *ids: str) -> None:
        """Waits for these records, and checks that the handler has succeeded with no others."""
        eventually(lambda: f"{ids} are handled, not {self.events()}", lambda: set(ids) <= set(sum(self.events(), [])))
        self.assertEqual(set(sum(self.events(), [])), set(ids))

    def behind(self) -> int:
        return json.loads(self.node.fastpath("--json", "stream", "groups", self.table))[0]["behind"]

    def mend(self) -> None:
        (self.here / "mended").touch()
