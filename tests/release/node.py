"""A node of our own, for the tests of this folder. It ends with the process that started it."""

import contextlib
import http.client
import json
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import subprocess
import tarfile
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
PATIENCE_S = 60


def releases():
    """The folders of the releases, each named after its day."""
    return sorted(path for path in HERE.glob("20*") if path.is_dir())


def lines_of(path):
    """The entries of a list. Skips comments and empty lines; an indented line continues the one before."""
    lines = re.sub(r"\n +", " ", path.read_text(encoding="utf-8")).splitlines()
    return [line for line in lines if line and not line.startswith("#")]


def json_lines(text):
    return [json.loads(line) for line in text.splitlines()]


def contains(got, expected):
    """Whether two JSON values are equal, apart from additional members of objects in `got`. {} stands for any value."""
    if isinstance(expected, dict):
        return all(isinstance(got, dict) and name in got and contains(got[name], value) for name, value in expected.items())
    if isinstance(expected, list):
        return isinstance(got, list) and len(got) == len(expected) and all(map(contains, got, expected))
    return got == expected


def check_answer(answer, done, more=False):
    """Compares an ended command with a line of answers.jsonl. The order of its lines is free. `more` allows further ones."""
    what = f"{' '.join(answer['run'])} ended with {done.returncode}:\n{done.stdout}{done.stderr}"
    assert done.returncode == answer["exit"], what
    if "prints" in answer:
        printed = json_lines(done.stdout)
        for line in answer["prints"]:
            assert any(contains(each, line) for each in printed), f"{what}\nlacks {line}"
        assert more or len(printed) == len(answer["prints"]), what


def check_metric(text, line):
    """Looks for a line of metrics.txt in the text of /metrics."""
    name, kind, *labels = line.split()
    assert f"# TYPE {name} {kind}\n" in text, f"there is no {kind} {name}"
    for label in labels:
        assert re.search(rf"^{name}(_count)?{{(.*,)?{label}", text, re.M), f"{name} lacks the label {label}"


def unpack(archive, below):
    with tarfile.open(archive) as packed:
        packed.extractall(below)


def ask(port, path, method="GET", body=None, headers=None):
    """Sends an HTTP request and returns status and body."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S + 10)
    try:
        connection.request(method, path, body, headers or {})
        answer = connection.getresponse()
        return answer.status, answer.read().decode()
    finally:
        connection.close()


def free_ports(count):
    """Finds `count` consecutive free ports and returns the first."""
    chosen = random.Random(os.getpid() ^ time.time_ns())
    while True:
        base = chosen.randrange(11000, 31000, 10)
        with contextlib.ExitStack() as held:
            try:
                for port in range(base, base + count):
                    held.enter_context(socket.socket()).bind(("127.0.0.1", port))
            except OSError:
                continue
            return base


@contextlib.contextmanager
def folder():
    """A new folder below the working directory, kept if the test fails."""
    path = pathlib.Path(tempfile.mkdtemp(prefix="release_", dir=os.getcwd()))
    try:
        yield path
    except BaseException:
        print(f"kept for inspection: {path}", flush=True)
        raise
    shutil.rmtree(path)


def eventually(what, holds):
    """Waits until `holds()` gives something true, and returns that."""
    until = time.monotonic() + PATIENCE_S
    while not (found := holds()):
        if time.monotonic() > until:
            raise AssertionError(f"after {PATIENCE_S} s still not: {what}")
        time.sleep(0.02)
    return found


class Node:
    """`data` is its folder. `port` is for clients; peers, HTTP and the gateway have the next three.

    `variables` are added to the environment of the node and of its commands.
    """

    def __init__(self, programs, data, *arguments, **variables):
        self.variables = variables
        self.programs, self.data, self.arguments = pathlib.Path(programs), pathlib.Path(data), arguments
        self.port = free_ports(4)
        self.endpoint = f"127.0.0.1:{self.port}"
        self.start()

    def start(self):
        listens = [f"--{name}-listen=127.0.0.1:{self.port + place}"
                   for place, name in enumerate(("client", "peer", "http", "gateway"))]
        with open(f"{self.data}.log", "ab") as log:
            self.process = subprocess.Popen(
                ["setpriv", "--pdeathsig=KILL", self.programs / "fastpathd", "--data", self.data, *listens,
                 *self.arguments],
                env={**os.environ, **self.variables}, stdout=log, stderr=log, stdin=subprocess.DEVNULL)
        eventually("the node serves", self._serves)

    def _serves(self):
        if self.process.poll() is not None:
            log = pathlib.Path(f"{self.data}.log").read_text(encoding="utf-8")
            raise AssertionError(f"the node ended with {self.process.returncode}:\n{log}")
        with contextlib.suppress(OSError):
            return self.ask("/health")[0] == 200
        return False

    def ask(self, path, place=2, method="GET", body=None, headers=None):
        """Sends an HTTP request and returns status and body. With `place` 3 it goes to the gateway."""
        return ask(self.port + place, path, method, body, headers)

    def end(self, how=signal.SIGTERM):
        self.process.send_signal(how)
        self.process.wait()

    def run(self, *arguments, **variables):
        """Runs `fastpath` against this node and returns the ended process."""
        return subprocess.run([self.programs / "fastpath", "--endpoints", self.endpoint, *arguments],
                              env={**os.environ, **self.variables, **variables}, capture_output=True, text=True, check=False)

    def fastpath(self, *arguments):
        """Like `run`, for a command that must succeed. Returns its output."""
        done = self.run(*arguments)
        if done.returncode != 0:
            raise AssertionError(f"fastpath {' '.join(map(str, arguments))}: {done.stderr}")
        return done.stdout

    def wait_for_cluster(self, nodes):
        """Waits until each group has a voter on each node, and they follow its leader."""
        self.fastpath("--timeout", str(PATIENCE_S), "cluster", "wait", "--nodes", str(nodes))

    def tables(self):
        """{name: what `table describe` says of it}."""
        told = json.loads(self.fastpath("--json", "table", "list"))
        return {table["name"]: json.loads(self.fastpath("--json", "table", "describe", table["name"])) for table in told}

    def items(self, table):
        """A table's items, as lines of DynamoDB's JSON, sorted."""
        return sorted(self.fastpath("--typed", "export", "--quiet", table, "-").splitlines())
