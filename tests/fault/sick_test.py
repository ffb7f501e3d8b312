"""Real nodes with a slow disk, a starved processor, a slow link, a wrong clock or a blocked client port."""

import contextlib
import json
import math
import os
import pathlib
import re
import signal
import socket
import threading
import time
import unittest

import effort
from node import Node, eventually, folder, free_ports

BIN = pathlib.Path(os.environ["FASTPATH_BIN"])
SHIM = os.environ.get("FASTPATH_SHIM")  # Sanitizers allow no preloaded library.
SHIFTED_CLOCK = os.environ.get("FASTPATH_SHIFTED_CLOCK")


class Port:
    """A proxy in front of a node's port. It can delay all bytes, limit their rate on each connection, or hold them."""

    def __init__(self):
        self.target, self.delay_s, self.open = 0, 0.0, threading.Event()
        self.bytes_per_s = math.inf
        self.packet_bytes = math.inf  # More bytes at once are lost, and block their connection.
        self.open.set()
        self.listener = socket.create_server(("127.0.0.1", free_ports(1)))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            caller = self.listener.accept()[0]
            try:
                node = socket.create_connection(("127.0.0.1", self.target))
            except OSError:
                caller.close()
                continue
            for ends in ((caller, node), (node, caller)):
                threading.Thread(target=self.carry, args=ends, daemon=True).start()

    def carry(self, source, sink):
        with contextlib.suppress(OSError), source:
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            blocked = False
            while data := source.recv(int(min(1 << 20, self.bytes_per_s / 20))):
                if blocked := blocked or len(data) > self.packet_bytes:
                    continue
                time.sleep(self.delay_s + len(data) / self.bytes_per_s)
                self.open.wait()
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)


class SickNode(Node):
    def __init__(self, data, *arguments):
        self.proxies, self.disk = dict(client=Port(), peer=Port()), data.with_suffix(".disk")
        advertised = [f"--{name}-advertise={proxy.address}" for name, proxy in self.proxies.items()]
        super().__init__(BIN, data, "--groups=3", "--insecure-no-auth", *advertised, *arguments,
                         FASTPATH_DISK_SHIM=str(self.disk), LD_PRELOAD=SHIM or "")

    def start(self):
        for name, proxy in self.proxies.items():
            proxy.target = self.ports[name]
        super().start()

    def leads(self):
        return any(replica["role"] == "leader" for replica in json.loads(self.ask("/status")[1])["replicas"])

    def put(self, size=0):
        body = json.dumps(dict(TableName="things", Item=dict(k=dict(S=os.urandom(4).hex()), v=dict(S="x" * size))))
        return self.ask("/", 3, "POST", body, {"X-Amz-Target": "DynamoDB_20120810.PutItem"})[0]


class Sick(unittest.TestCase):
    def start(self, others=2, settings="", skews_s=None):
        here = self.enterContext(folder())
        (here / "node1.toml").write_text(settings)
        self.sick = self.other = SickNode(here / "node1", "--config", here / "node1.toml")
        self.addCleanup(self.sick.kill)
        for number in range(others):
            clock = dict(LD_PRELOAD=SHIFTED_CLOCK, RELEASE_CLOCK_SHIFT_S=str(skews_s[number])) if skews_s else {}
            self.other = Node(BIN, here / f"node{number + 2}", "--insecure-no-auth", "--seed", self.sick.address("peer"), **clock)
            self.addCleanup(self.other.kill)
        self.other.wait_for_cluster(others + 1)
        self.other.fastpath("table", "create", "things", "--partition-key", "k:S")
        self.repeat(lambda: SickNode.put(self.other))

    def repeat(self, action):
        ended = threading.Event()

        def run():
            while not ended.wait(0.05):
                with contextlib.suppress(OSError):
                    action()
        thread = threading.Thread(target=run)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(ended.set)

    def expect_warning(self, words):
        eventually(words, lambda: f"warning: node 1 {words}" in self.other.run("cluster", "status").stdout, interval_s=1)

    def expect_left(self, cause):
        self.expect_warning(f"has a slow {cause}")
        eventually("its leaders have left", lambda: not self.sick.leads())
        eventually("the metric", lambda: f'fastpath_node_slow{{cause="{cause}"}} 1' in self.sick.ask("/metrics")[1])

    @unittest.skipUnless(SHIM, "sanitizers allow no preloaded library")
    def test_leaders_leave_a_slow_disk_even_for_barred_nodes(self):
        self.start()
        self.other.fastpath("--timeout", "60", "cluster", "leaders", "off", "2", "3")
        self.sick.disk.write_text("slow 500")
        self.expect_left("disk")

    @effort.only_long
    @unittest.skipUnless(SHIM, "sanitizers allow no preloaded library")
    def test_with_the_key_a_slow_disk_only_warns(self):
        self.start(settings="balance.slow_only_warns = true")
        self.other.fastpath("--timeout", "60", "cluster", "leaders", "off", "2", "3")
        self.sick.disk.write_text("slow 300")
        self.expect_warning("has a slow disk")
        self.assertIn("balance.slow_only_warns is set", self.sick.ask("/status")[1])
        eventually("it leads", self.sick.leads)

    @unittest.skipUnless(SHIFTED_CLOCK, "sanitizers allow no preloaded library")
    def test_two_skewed_nodes_elect_leaders(self):
        self.start(skews_s=(-1, 1))
        eventually("both clocks are named", lambda: self.other.run("cluster", "status").stdout.count("has a clock") == 2, interval_s=1)
        self.sick.kill()
        self.other.fastpath("--timeout", "60", "table", "create", "in_all_groups", "--partition-key", "k:S")
        eventually("it serves", lambda: self.other.ask("/health")[0] == 200 and SickNode.put(self.other) == 200)

    @unittest.skipUnless(SHIFTED_CLOCK, "sanitizers allow no preloaded library")
    def test_leaders_come_to_rest_if_two_nodes_each_blame_their_own_clock(self):
        def terms():
            return [replica["term"] for replica in json.loads(self.other.ask("/status")[1])["replicas"]]

        def rests():
            before = terms()
            time.sleep(5)  # A skewed leader tries to hand over every 2 s.
            return terms() == before
        self.start(skews_s=(-1, 0))
        eventually("the clock is named", lambda: "has a clock" in self.other.run("cluster", "status").stdout, interval_s=1)
        self.sick.kill()
        self.other.end()
        self.other.start()  # It has forgotten the clock of node 1.
        eventually("no group changes its leader", rests)

    def test_a_node_that_gets_no_large_packets_does_not_become_ready(self):
        def says_why():
            with contextlib.suppress(OSError):
                status, text = self.sick.ask("/readyz")
                self.assertEqual(status, 503)
                return "follows no group yet" in text
        self.start()
        self.sick.end()
        self.sick.proxies["peer"].packet_bytes = 8900  # Only full jumbo packets are lost.
        Node.start(self.sick, wait=False)
        eventually("it says why", says_why)
        eventually("its link fails", lambda: says_why() and "loses large packets" in self.other.log())
        self.sick.proxies["peer"].packet_bytes = math.inf
        eventually("it is ready", lambda: self.sick.ask("/readyz")[0] == 200)

    @effort.only_long
    def test_a_narrow_link_is_no_wrong_clock(self):
        self.start()
        self.sick.proxies["peer"].bytes_per_s = 62_500  # 1 Mbit/s from two nodes.
        self.repeat(lambda: SickNode.put(self.other, 12_000))

        def named():
            self.assertNotIn("clock_off", self.sick.log())
            return re.search(r"congested link from node \d: messages are \d\d", self.other.run("cluster", "status").stdout)
        eventually("ten seconds of delay are named", named, timeout_s=180, interval_s=1)
        self.assertNotIn("congested link", self.other.ask("/status")[1])

    def test_a_node_that_starts_behind_a_narrow_link_names_it_and_the_growing_delay(self):
        def named():
            said = self.other.run("cluster", "status").stdout
            return "does not hear" not in said and re.search(r"node 1 has a narrow .* messages are ([6-9]|\d\d)", said)
        self.start()
        self.sick.end()
        for _ in range(16):
            eventually("a large item is written", lambda: SickNode.put(self.other, 390_000) == 200)
        self.sick.proxies["peer"].bytes_per_s = 62_500
        Node.start(self.sick, wait=False)
        eventually("the link is named", named, interval_s=1)
        eventually("no other node may stop", lambda: self.other.run("--timeout=2", "cluster", "rolling-restart", "--dry-run").returncode)

    @effort.only_long
    def test_starved_processor(self):
        def starve():
            self.sick.process.send_signal(signal.SIGSTOP)
            time.sleep(0.3)
            self.sick.process.send_signal(signal.SIGCONT)
        self.start()
        self.repeat(starve)
        self.expect_left("processor")

    @effort.only_long
    def test_slow_link(self):
        self.start()
        self.sick.proxies["peer"].delay_s = 0.15
        self.expect_left("link")

    def test_leaders_leave_by_order_and_for_a_blocked_client_port(self):
        self.start()
        self.assertIn("leaders off", self.other.fastpath("--timeout", "60", "cluster", "leaders", "off", "1"))
        self.assertIn("no node would be left", self.other.run("cluster", "leaders", "off", "2", "3").stderr)
        self.other.fastpath("cluster", "leaders", "on", "1")
        eventually("leaders return", self.sick.leads)
        self.sick.proxies["client"].open.clear()
        eventually("the metric", lambda: 'fastpath_client_port_missed{node_id="1"} 1' in self.other.ask("/metrics")[1])
        eventually("its leaders have left", lambda: not self.sick.leads())
        for node in (self.sick, self.other):
            eventually("it serves", lambda: node.ask("/readyz", 3) == (200, "ok\n") and SickNode.put(node) == 200)

    @unittest.skipUnless(SHIM, "sanitizers allow no preloaded library")
    def test_a_lone_node_with_a_frozen_disk(self):
        self.start(others=0)
        self.addCleanup(self.sick.kill)  # This ends the write that waits.
        self.sick.disk.write_text("slow 600000")
        self.expect_warning("has a stalled disk")
        for place in (2, 3):
            self.assertEqual(self.sick.ask("/readyz", place), (503, "this node's disk has stalled\n"))
            self.assertEqual(self.sick.ask("/health", place)[0], 503)


if __name__ == "__main__":
    unittest.main(warnings="ignore")
