"""Nodes on loopback with configuration files and certificates of their own. FASTPATH_BIN names the programs."""

import contextlib
import http.client
import json
import os
import pathlib
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
BIN = pathlib.Path(os.environ["FASTPATH_BIN"]).resolve()
PORTS = ("client", "peer", "http", "gateway")
PATIENCE_S = 60
for variable in [name for name in os.environ if name.startswith(("FASTPATH_TLS_", "FASTPATH_KEY"))]:
    del os.environ[variable]


def until(condition, what):
    deadline = time.monotonic() + PATIENCE_S
    while not (result := condition()):
        assert time.monotonic() < deadline, f"waited in vain for: {what}"
        time.sleep(0.05)
    return result


def run(*words, **more):
    return subprocess.run(words, capture_output=True, text=True, check=False, timeout=3 * PATIENCE_S, **more)


def output(result):
    assert result.returncode == 0, result
    return result.stdout


class Authority:
    def __init__(self, folder):
        self.folder, self.ca, self.crl = folder, folder / "ca.crt", folder / "ca.crl"

    def __call__(self, action, name, *more):
        """Runs make-certs; returns the files of the certificate and its key."""
        output(run(ROOT / "cluster/make-certs", self.folder, action, name, *more))
        return self.folder / f"{name}.crt", self.folder / f"{name}.key"

    def settings(self, files):
        return {"tls.ca_file": self.ca, "tls.crl_file": self.crl, "tls.cert_file": files[0], "tls.key_file": files[1]}

    def context(self, files=None):
        context = ssl.create_default_context(cafile=self.ca)
        context.verify_flags |= ssl.VERIFY_X509_STRICT  # As newer versions of Python do.
        if files:
            context.load_cert_chain(*files)
        return context


class Node:
    def __init__(self, folder, settings):
        self.folder, self.process = folder, None
        # A bound socket that does not listen keeps the port for this node, also while it is down.
        self.held = [socket.socket() for _ in PORTS]
        for held in self.held:
            held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            held.bind(("127.0.0.1", 0))
        self.ports = {name: held.getsockname()[1] for name, held in zip(PORTS, self.held)}
        self.settings = {"data": folder / "data", "groups": 2, "memory_share": "1/16", "log.segment_bytes": 1 << 20,
                         "gateway.insecure_no_auth": True, **{f"listen.{name}": self.address(name) for name in PORTS}}
        self.configure(settings)

    def address(self, port):
        return f"127.0.0.1:{self.ports[port]}"

    def configure(self, settings):
        self.settings.update(settings)
        lines = [f"{name} = {json.dumps(value, default=str)}\n" for name, value in self.settings.items()]
        (self.folder / "node.toml").write_text("".join(lines))

    def start(self):
        with open(self.folder / "log", "w", encoding="utf-8") as log:
            self.process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", BIN / "fastpathd", "--config", self.folder / "node.toml"], stderr=log)
        return self

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def log(self):
        return (self.folder / "log").read_text()

    def logs(self, text, times=1):
        until(lambda: self.process.poll() is not None or self.log().count(text) >= times, text)
        assert text in self.log(), self.log()
        return self

    def ready(self):
        return self.logs("fastpathd ready")

    def fastpath(self, *words, ca=None, timeout=PATIENCE_S, **more):
        return run(BIN / "fastpath", "--endpoints", self.address("client"), "--timeout", str(timeout),
                   *(["--tls-ca", ca] if ca else []), *words, **more)

    def refuses(self, text, *words, **more):
        """The command fails with the text. On a busy machine a try may end before it has learned the reason."""
        def tried():
            result = self.fastpath(*words, timeout=0.15, **more)
            assert result.returncode != 0, result
            return text in result.stderr
        until(tried, text)

    def status(self, ca=None):
        return json.loads(output(self.fastpath("--json", "cluster", "status", ca=ca)))

    def connect(self, port, context=None):
        plain = socket.create_connection(("127.0.0.1", self.ports[port]), PATIENCE_S)
        return context.wrap_socket(plain, server_hostname="127.0.0.1") if context else plain

    def http(self, port, context, *request):
        with contextlib.closing(http.client.HTTPConnection(self.address(port))) as connection:
            connection.sock = self.connect(port, context)
            connection.request(*request)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()

    def dynamodb(self, context, operation, **body):
        status, answer = self.http("gateway", context, "POST", "/", json.dumps(body), {
            "X-Amz-Target": f"DynamoDB_20120810.{operation}", "Content-Type": "application/x-amz-json-1.0"})
        assert status == 200, answer
        return json.loads(answer)


class Case(unittest.TestCase):
    """A class of tests has a folder and two authorities. Its nodes end with it."""

    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="tls ")))
        cls.ours, cls.theirs, cls.made = Authority(cls.folder / "ours"), Authority(cls.folder / "theirs"), []

    @classmethod
    def node(cls, settings):
        cls.made.append(Node(pathlib.Path(tempfile.mkdtemp(dir=cls.folder)), settings))
        cls.addClassCleanup(cls.made[-1].kill)
        return cls.made[-1]

    @classmethod
    def cluster(cls, all_settings, ca=None):
        """Node i of the result has the id i + 1. There is a table `items`."""
        nodes = []
        for settings in all_settings:
            nodes.append(cls.node({"seeds": [node.address("peer") for node in nodes], **settings}).start().ready())
        output(nodes[0].fastpath("cluster", "wait", "--nodes", str(len(nodes)), ca=ca))
        output(nodes[0].fastpath("table", "create", "items", "--partition-key", "id:S", ca=ca))
        return nodes

    def run(self, result=None):
        before = len(result.failures + result.errors)
        super().run(result)
        if len(result.failures + result.errors) > before:
            print(*(node.log()[-3000:] for node in self.made if node.process), sep="\n", file=sys.stderr)


def main():
    unittest.main(warnings="ignore")
