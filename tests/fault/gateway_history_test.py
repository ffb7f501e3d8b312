"""Calls through every node's gateway stay linearizable while leaders are frozen and killed."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import signal
import subprocess
import threading
import time
import unittest

from node import Node, eventually, folder, suspend
from stretched import TABLE, Program

KEY = "count"


def leads(node):
    return any(replica["role"] == "leader" and replica.get("group") for replica in json.loads(node.ask("/status")[1])["replicas"])


def count_in(answer):
    return answer.get("Item", {}).get("n", {}).get("N")


class GatewayHistory(unittest.TestCase):
    def setUp(self):
        self.history, self.processes, self.stopped = [], itertools.count(1), threading.Event()
        self.data, self.nodes = self.enterContext(folder()), []
        for number in range(3):
            joins = f"--seed={self.nodes[0].address('peer')}" if self.nodes else "--groups=1"
            self.nodes.append(Node(os.environ["FASTPATH_BIN"], self.data / f"node{number + 1}", "--insecure-no-auth", joins))
            self.addCleanup(self.nodes[-1].kill)
        self.nodes[0].wait_for_cluster(3)
        self.nodes[0].fastpath("table", "create", TABLE, "--partition-key", "id:S")
        self.added = dict.fromkeys(self.nodes, 0)

    @contextlib.contextmanager
    def recorded(self, op, **args):
        """The outcome is unknown unless the block fills the result."""
        line, result = {"process": next(self.processes), "key": KEY, "op": op, "args": args, "call_ns": time.monotonic_ns()}, {}
        try:
            yield result
        finally:
            line["return_ns"] = time.monotonic_ns()
            if result:
                self.history.append({**line, "outcome": "ok", "result": result})
            elif op != "get":
                self.history.append({**line, "outcome": "info"})

    def read(self, program):
        with self.recorded("get") as result:
            if (answer := program.read(KEY)) is not None:
                result["value"] = count_in(answer)
        return bool(result)

    def add(self, node, program):
        with self.recorded("incr", delta=1) as result:
            if (count := program.add(KEY)) is None:
                return
            result["value"] = count
        self.added[node] += 1
        time.sleep(0.02)  # Until then, eventual reads go to the leader.
        if (answer := program.call("GetItem", Key={"id": {"S": KEY}})) is not None:
            self.assertGreaterEqual(int(count_in(answer)), count, "an eventual read sees its gateway's writes")

    def load(self, node):
        while not self.stopped.wait(0.1):
            with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(Program(node)) as program:
                while not self.stopped.is_set() and self.read(program):
                    self.add(node, program)

    def await_writes(self, nodes):
        before = dict(self.added)

        def written():
            for load in self.loads:
                if load.done():
                    load.result()
            return all(self.added[node] >= before[node] + 10 for node in nodes)
        eventually("the gateways write", written)

    def leader_and_others(self):
        self.await_writes(self.nodes)
        leader = eventually("a leader", lambda: next(filter(leads, self.nodes), None))
        return leader, [node for node in self.nodes if node is not leader]

    def freeze_leader(self, pool):
        """A read waits at the frozen leader's gateway, after its successor has taken writes."""
        leader, others = self.leader_and_others()
        with contextlib.closing(Program(leader)) as program:
            self.read(program)
            try:
                suspend(leader.process.pid)
                self.await_writes(others)
                late = pool.submit(self.read, program)
                self.await_writes(others)
            finally:
                leader.process.send_signal(signal.SIGCONT)
            late.result()

    def kill_leader(self):
        leader, others = self.leader_and_others()
        leader.kill()
        self.await_writes(others)
        leader.start()

    def test_frozen_and_killed_leaders(self):
        with concurrent.futures.ThreadPoolExecutor(len(self.nodes) + 1) as pool:
            self.loads = [pool.submit(self.load, node) for node in self.nodes]
            try:
                self.freeze_leader(pool)
                self.kill_leader()
                self.freeze_leader(pool)
                self.await_writes(self.nodes)
            finally:
                self.stopped.set()
        for load in self.loads:
            load.result()
        (self.data / "history.jsonl").write_text("".join(json.dumps(line) + "\n" for line in self.history), encoding="utf-8")
        subprocess.run([os.environ["FASTPATH_CHECK_HISTORY"], self.data / "history.jsonl"], check=True)


if __name__ == "__main__":
    unittest.main()
