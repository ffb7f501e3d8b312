"""Nodes on loopback with configuration files and certificates of their own. FASTPATH_BIN names the programs."""

import contextlib
import functools
import http.client
import json
import os
import pathlib
import socket
import ssl
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import effort  # noqa: E402, F401
import node as support  # noqa: E402
from node import PORTS, ROOT, TIMEOUT_S  # noqa: E402

BIN = pathlib.Path(os.environ["FASTPATH_BIN"]).resolve()
for variable in [name for name in os.environ if name.startswith(("FASTPATH_TLS_", "FASTPATH_KEY"))]:
    del os.environ[variable]

eventually = functools.partial(support.eventually, interval_s=0.05)


def run(*words, **more):
    return subprocess.run(words, capture_output=True, text=True, check=False, timeout=3 * TIMEOUT_S, **more)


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


class Node(support.NodeProcess):
    def __init__(self, folder, settings):
        super().__init__(BIN, folder / "log")
        self.folder = folder
        self.settings = {"data": folder / "data", "groups": 2, "memory_share": "1/16", "log.segment_bytes": 1 << 20,
                         "gateway.insecure_no_auth": True, "gateway.threads": 2,
                         **{f"listen.{name}": self.address(name) for name in PORTS}}
        self.configure(settings)

    def configure(self, settings):
        self.settings.update(settings)
        lines = [f"{name} = {json.dumps(value, default=str)}\n" for name, value in self.settings.items()]
        (self.folder / "node.toml").write_text("".join(lines))

    def start(self):
        """Starts the node with an empty log, and does not wait for it."""
        self.log_file.write_bytes(b"")
        self.launch("--config", self.folder / "node.toml")
        return self

    def logs(self, text, times=1):
        eventually(text, lambda: self.process.poll() is not None or self.log().count(text) >= times)
        assert text in self.log(), self.log()
        return self

    def ready(self):
        return self.logs("fastpathd ready")

    def fastpath(self, *words, ca=None, timeout=TIMEOUT_S, **more):
        return run(BIN / "fastpath", "--endpoints", self.address("client"), "--timeout", str(timeout),
                   *(["--tls-ca", ca] if ca else []), *words, **more)

    def refuses(self, text, *words, **more):
        """The command fails with the text. On a busy machine a try may end before it has learned the reason."""
        def tried():
            result = self.fastpath(*words, timeout=0.15, **more)
            assert result.returncode != 0, result
            return text in result.stderr
        eventually(text, tried)

    def status(self, ca=None):
        return json.loads(output(self.fastpath("--json", "cluster", "status", ca=ca)))

    def connect(self, port, context=None):
        plain = socket.create_connection(("127.0.0.1", self.ports[port]), TIMEOUT_S)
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
