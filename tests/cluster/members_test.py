"""Nodes join, leave, and restart into replaced programs while a client writes. Then all are killed at once."""

import concurrent.futures
import json
import os
import pathlib
import shutil
import threading
import unittest

import effort
from node import Node, eventually, folder, free_ports

BIN = pathlib.Path(os.environ["FASTPATH_BIN"])
IMPORTED = 500


class Members(unittest.TestCase):
    def setUp(self):
        self.data, self.nodes, self.stopped, self.acknowledged = self.enterContext(folder()), [], threading.Event(), 0
        (self.data / "node.toml").write_text(f"[log]\nsegment_bytes = {1 << 20}\n")
        self.install()

    def install(self):
        for name in ("fastpathd", "fastpath"):
            shutil.copy(BIN / name, self.data / "new")
            (self.data / "new").rename(self.data / name)

    def start(self):
        role = f"--seed={self.nodes[0].address('peer')}" if self.nodes else "--groups=3"
        node = Node(self.data, self.data / f"node{len(self.nodes)}", "--config", self.data / "node.toml", "--memory-share=1/8", role)
        self.addCleanup(node.kill)
        self.nodes.append(node)
        return node

    def fastpath(self, *arguments):
        return self.nodes[1].fastpath("--timeout", "120", *arguments)

    def holders(self):
        status = json.loads(self.nodes[1].run("--timeout", "120", "--json", "cluster", "status").stdout)
        addresses = {node["id"]: node["client_address"] for node in status["nodes"]}
        return {addresses[replica["node"]] for group in status["groups"] for replica in group["replicas"]}

    def count(self):
        for _ in effort.turns(self.stopped.is_set, 0.3):
            self.fastpath("item", "update", "ledger", "--key", '{"id":0}', "--update", "ADD n :one", "--values", '{":one":1}')
            self.acknowledged += 1

    def replace_the_first_node(self):
        self.fastpath("cluster", "add", self.start().endpoint)
        self.fastpath("cluster", "remove", self.nodes[0].endpoint)
        self.nodes[0].kill()
        eventually("the others have all replicas", lambda: self.holders() == {node.endpoint for node in self.nodes[1:]})

    def upgrade(self):
        self.install()
        self.fastpath("cluster", "rolling-restart")
        for node in self.nodes[1:]:
            self.assertTrue((self.data / "fastpathd").samefile(f"/proc/{node.process.pid}/exe"))

    def test_no_write_fails_or_is_lost(self):
        for _ in range(3):
            self.start()
        self.fastpath("cluster", "wait", "--nodes", "3")
        self.fastpath("table", "create", "ledger", "--partition-key", "id:N")
        items = [{"id": number, "text": f"\u00e9 {number}"} for number in range(1, IMPORTED + 1)]
        (self.data / "items.jsonl").write_text("\n".join(map(json.dumps, items)))
        self.fastpath("import", "ledger", self.data / "items.jsonl")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(self.count)
            try:
                self.replace_the_first_node()
                self.upgrade()
            finally:
                self.stopped.set()
            writer.result()
            for node in self.nodes[1:]:
                node.kill()
            list(pool.map(Node.start, self.nodes[1:]))  # They serve only together, and end with the pool's threads.
            exported = map(json.loads, self.fastpath("export", "--quiet", "ledger", "-").splitlines())
            self.assertEqual(sorted(exported, key=lambda item: item["id"]), [{"id": 0, "n": self.acknowledged}, *items])
            self.fastpath("cluster", "digest")


class AutomaticGroups(unittest.TestCase):
    def setUp(self):
        self.data, self.nodes = self.enterContext(folder()), []
        self.first = self.start()
        self.start()
        self.start("split.writes_per_second = 10000")
        self.fastpath("cluster", "wait", "--nodes", "3")

    def start(self, toml=""):
        config = self.data / f"node{len(self.nodes)}.toml"
        config.write_text(toml)
        role = f"--seed={self.first.address('peer')}" if self.nodes else "--bootstrap"
        node = Node(BIN, config.with_suffix(""), "--config", config, "--memory-share=1/8", role)
        self.addCleanup(node.kill)
        self.nodes.append(node)
        return node

    def fastpath(self, *arguments):
        return self.first.fastpath("--timeout", "120", *arguments)

    def test_the_operator_hears_what_will_split_them(self):
        eventually("the third node differs", lambda: "per_second for large groups" in self.first.run("cluster", "status").stdout,
                   interval_s=0.5)
        self.assertIn("groups to split: 2", self.fastpath("cluster", "add", "--dry-run", f"127.0.0.1:{free_ports(1)}"))
        added = self.start().endpoint
        said = self.fastpath("cluster", "add", added)
        self.assertIn("nothing is moving; groups to split: 2", said)
        self.assertIn("`fastpath cluster split` does not wait", said)
        self.assertEqual(json.loads(self.fastpath("--json", "cluster", "drain", "--dry-run", added))["pending_splits"], 0)

    def test_they_split_in_the_rolling_restart_that_brings_a_peer(self):
        for config in self.data.glob("*.toml"):
            config.write_text(f'[region]\nname = "east"\n[region.peers.west]\nendpoints = ["127.0.0.1:{free_ports(1)}"]\n')
        self.fastpath("cluster", "rolling-restart")
        self.fastpath("cluster", "balance")
        eventually("16 data groups exist", lambda: len(json.loads(self.first.run("--json", "cluster", "status").stdout)["groups"]) == 17)


if __name__ == "__main__":
    unittest.main()
