"""Status, the console and the metrics of real nodes whose settings differ. FASTPATH_BIN names the folder of the programs."""

import base64
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import unittest

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
from node import ROOT, Node, eventually, folder  # noqa: E402

BIN = pathlib.Path(os.environ["FASTPATH_BIN"]).resolve()


def warnings_of(node):
    return json.loads(node.fastpath("--json", "cluster", "status"))["warnings"]


def await_differences(node, *expected):
    """Each expected text is a node's id and a key. Returns the warnings."""
    def found():
        warnings = warnings_of(node)
        return {re.sub(r"node (\d+) differs in ([\w.]+).*", r"\1 \2", each) for each in warnings} == set(expected) and [warnings]
    return eventually(lambda: f"{expected} in {warnings_of(node)}", found, interval_s=0.2)[0]


def await_equal_console(node):
    def shown():
        answer = node.ask("/console/api", method="POST", body="{}", headers={"X-Amz-Target": "FastpathConsole.DescribeCluster"})
        return json.loads(answer[1])["warnings"]
    eventually(lambda: f"the console has {shown()}, like status", lambda: shown() == warnings_of(node), interval_s=0.2)


class Settings(unittest.TestCase):
    def setUp(self):
        self.folder, self.nodes = self.enterContext(folder()), []

    def start(self, *arguments):
        seeds = [f"--seed={node.address('peer')}" for node in self.nodes]
        self.nodes.append(Node(BIN, self.folder / f"node{len(self.nodes)}", "--groups=1", "--memory-share=1/8", *seeds, *arguments))
        self.addCleanup(self.nodes[-1].kill)
        return self.nodes[-1]

    def keys(self, name, secret):
        """Returns the flags for a file that serves as all kinds of keys."""
        file = self.folder / name
        file.touch(0o600)
        file.write_text(f"first {secret}\n", encoding="utf-8")
        return [f"--{flag}={file}" for flag in ("master-keys", "admin-key-file", "gateway-keys")]

    def test_a_node_that_differs_joins_and_is_named_until_it_is_corrected(self):
        ours, theirs = (base64.b64encode(letter * 32).decode() for letter in (b"a", b"b"))
        usual = ["--region=east", f"--backup-folder={self.folder}/shared"]
        first = self.start(*usual, *self.keys("one", ours)[:2], "--insecure-no-auth")
        self.start("--region=east", f"--backup-folder={self.folder}/./shared/", *self.keys("two", ours))
        odd = self.start("--region=west", f"--backup-folder={self.folder}/own", "--replication-factor=5", *self.keys("three", theirs))
        keys = ("region.name", "backup.folder", "replication_factor", "backup.master_keys_file", "access.admin_key_file",
                "gateway.access_keys")
        warnings = await_differences(first, *(f"3 {key}" for key in keys))
        self.assertEqual(first.run("cluster", "status", "--strict").returncode, 1)
        await_equal_console(first)
        metrics = odd.ask("/metrics")[1]
        self.assertIn('fastpath_setting_differs{key="region.name"} 1\n', metrics)
        for secret in (ours, theirs):
            self.assertNotIn(secret, f"{warnings}{metrics}{odd.log()}{first.log()}")

        odd.end()
        self.assertIn("node 3 does not answer", str(warnings_of(first)))
        await_equal_console(first)
        odd.arguments = (*usual, *self.keys("three", ours))
        odd.start()
        await_differences(first)

    def test_wait_asks_for_no_more_replicas_than_the_factor(self):
        first, _ = [self.start("--replication-factor=1") for _ in range(2)]
        first.wait_for_cluster(2)
        await_differences(first)

    def test_wait_asks_for_a_fourth_replica_although_no_node_can_take_it(self):
        config = self.folder / "strict.toml"
        config.write_text("replication_factor = 4\nbalance.strict_zones = true\n", encoding="utf-8")
        first, *_ = [self.start(f"--config={config}", f"--zone={zone}") for zone in "abc"]
        first.wait_for_cluster(3)
        last = self.start("--replication-factor=4")
        eventually("a replica is missed", lambda: "has only 3 of its replicas" in first.run("--timeout=0.5", "cluster", "wait").stderr)
        last.end()
        last.arguments += (f"--config={config}", "--zone=d")
        last.start()
        first.wait_for_cluster(4)

    def test_revocations_are_compared_whenever_their_file_is_read(self):
        def make_certs(*arguments):
            subprocess.run([ROOT / "cluster/make-certs", tls, *arguments], check=True, stdout=subprocess.DEVNULL)

        tls, lists = self.folder / "tls", [self.folder / "one.crl", self.folder / "two.crl"]
        make_certs("node", "node")
        make_certs("node", "stolen")
        for file in lists:
            shutil.copy(tls / "ca.crl", file)
            node = self.start("--tls-mode=accept", f"--tls-ca={tls}/ca.crt", f"--tls-cert={tls}/node.crt", f"--tls-key={tls}/node.key",
                              f"--tls-crl={file}")
        make_certs("revoke", "stolen")
        shutil.copy(tls / "ca.crl", lists[0])
        await_differences(node, "2 tls.crl_file")
        shutil.copy(tls / "ca.crl", lists[1])
        await_differences(node)


if __name__ == "__main__":
    unittest.main()
