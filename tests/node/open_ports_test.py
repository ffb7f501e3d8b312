"""A node creates no cluster whose ports beyond loopback lack TLS or access keys, unless its operator allows that.

A node takes the host 127.1 for one beyond loopback, although it leads to 127.0.0.1. So no test opens a port to other machines.
"""

import os
import pathlib
import subprocess
import sys
import unittest

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
from node import PORTS, ROOT, TIMEOUT_S, NodeProcess, eventually, folder  # noqa: E402

BIN = pathlib.Path(os.environ["FASTPATH_BIN"])
REFUSAL = "would create a cluster that other machines can use"


class OpenPorts(unittest.TestCase):
    def setUp(self):
        self.here = self.enterContext(folder())

    def new_node(self, name):
        node = NodeProcess(BIN, self.here / f"{name}.log")
        self.addCleanup(node.kill)
        return node

    def arguments(self, node, exposed=PORTS):
        return ["--data", node.log_file.with_suffix(""), "--memory-share=1/16",
                *(f"--{port}-listen={'127.1' if port in exposed else '127.0.0.1'}:{node.ports[port]}" for port in PORTS)]

    def check(self, node, *flags, exposed=PORTS):
        """Returns the refusal, or an empty text."""
        done = subprocess.run([BIN / "fastpathd", "check", *self.arguments(node, exposed), *flags],
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 2 if done.stderr else 0)
        return done.stderr

    def start(self, node, *flags):
        before = node.log().count("fastpathd ready") if node.process else 0
        node.launch(*self.arguments(node), *flags)
        eventually(node.log, lambda: node.log().count("fastpathd ready") > before)

    def expect_refusal(self, node, *flags):
        node.launch(*self.arguments(node), *flags)
        self.assertEqual(node.process.wait(TIMEOUT_S), 2)
        self.assertIn(REFUSAL, node.log())

    def test_each_port_needs_tls_and_the_clients_port_a_key(self):
        node = self.new_node("one")
        for port in PORTS:
            self.assertRegex(self.check(node, exposed=[port]), f"without TLS at {port}=127.1:.*--allow-open-ports")
        subprocess.run([ROOT / "cluster/make-certs", self.here, "node", "node", "127.0.0.1", "db.example.com"],
                       stdout=subprocess.DEVNULL, check=True)
        tls = ["--tls-ca", self.here / "ca.crt", "--tls-cert", self.here / "node.crt", "--tls-key", self.here / "node.key",
               "--client-advertise=db.example.com:1", "--peer-advertise=db.example.com:2"]
        self.assertIn("without an access key at client=", self.check(node, *tls))
        self.assertIn("without TLS", self.check(node, *tls, "--require-keys", "--tls-mode=accept"))
        self.assertEqual(self.check(node, *tls, "--require-keys"), "")
        self.assertEqual(self.check(node, exposed=[]), "")

    def test_an_open_cluster_needs_the_setting_only_for_its_creation(self):
        first, second = self.new_node("first"), self.new_node("second")
        self.assertIn(REFUSAL, self.check(first))
        self.expect_refusal(first)
        self.start(first, "--allow-open-ports")
        self.assertEqual(self.check(first), "")
        first.end()
        self.assertEqual(self.check(first), "")
        self.start(first)
        seed = f"--seed=127.1:{first.ports['peer']}"
        self.assertEqual(self.check(second, seed), "")
        self.start(second, seed, "--bootstrap")  # It has lost its disk, and finds its cluster.

    def test_a_node_that_finds_no_cluster_at_its_seeds_creates_no_open_one(self):
        first, second = self.new_node("first"), self.new_node("second")
        seeds = f"--seed=127.1:{first.ports['peer']},127.1:{second.ports['peer']}"
        second.launch(*self.arguments(second), seeds)
        self.assertIn(REFUSAL, self.check(first, seeds, "--bootstrap"))
        self.expect_refusal(first, seeds, "--bootstrap")
        self.assertIn(REFUSAL, self.check(first))  # Its store is there now, but belongs to no cluster.


if __name__ == "__main__":
    unittest.main()
