"""One cluster of three real nodes, each in a region of its own, for a test and for bench/regions.

A proxy delays all traffic between the nodes. Programs reach every node without delay, so they behave as if they ran in
the leaders' region.
"""

import contextlib
import http.client
import json
import pathlib
import shutil
import signal
import statistics
import time

from node import PORTS, TIMEOUT_S, CommandLine, NodeProcess, eventually
from regions import Proxy

ZONES = ("east", "west", "north")
TABLE = "stretched"
SETTINGS = """
[balance]
strict_zones = true
leader_zones = ["east", "west"]

[raft]
quiet_ms = 0
snapshot_window = 8
"""


class Program:
    """Calls one node's DynamoDB API over one connection, without retries. One thread uses it."""

    def __init__(self, node):
        self._connection = http.client.HTTPConnection(node.address("gateway"), timeout=TIMEOUT_S)

    def call(self, operation, **request):
        """Returns the answer, or None if the call failed."""
        self._connection.request("POST", "/", json.dumps({"TableName": TABLE, **request}).encode(),
                                 {"X-Amz-Target": f"DynamoDB_20120810.{operation}", "Content-Type": "application/x-amz-json-1.0"})
        answer = self._connection.getresponse()
        body = json.loads(answer.read())
        return body if answer.status == 200 else None

    def add(self, key):
        """Adds 1 to the item's count. Returns the new count, or None if the outcome is unknown."""
        answer = self.call("UpdateItem", Key={"id": {"S": key}}, UpdateExpression="ADD n :one",
                           ExpressionAttributeValues={":one": {"N": "1"}}, ReturnValues="ALL_NEW")
        return None if answer is None else int(answer["Attributes"]["n"]["N"])

    def read(self, key):
        """A strong read. Returns the answer, or None."""
        return self.call("GetItem", Key={"id": {"S": key}}, ConsistentRead=True)

    def close(self):
        self._connection.close()


class Stretched(CommandLine):
    """The cluster in the folder `data`. It has the table TABLE and its leaders in east once it is constructed.

    Commands go to north. Nodes and proxy end with the thread that made them, or with `close`.
    """

    def __init__(self, programs, data, round_trip_ms, groups=2):
        self._data, self._groups = pathlib.Path(data), groups
        self._data.mkdir(exist_ok=True)
        self.nodes = {zone: NodeProcess(programs, self._data / f"{zone}.log") for zone in ZONES}
        super().__init__(programs, self.nodes["north"].ports["client"], {})
        self.proxy = Proxy([node.ports["peer"] for node in self.nodes.values()], round_trip_ms)
        (self._data / "fastpathd.toml").write_text(SETTINGS, encoding="utf-8")
        self.launch("east", "--bootstrap", f"--groups={groups}")
        for zone in ZONES[1:]:
            self.launch(zone)
        self.fastpath("--timeout", str(TIMEOUT_S), "cluster", "wait", "--nodes", str(len(ZONES)))
        self.fastpath("table", "create", TABLE, "--partition-key", "id:S")
        self.await_leaders("east")

    def launch(self, zone, *arguments):
        node = self.nodes[zone]
        seeds = [f"--seed={other.address('peer')}" for other in self.nodes.values() if other is not node]
        node.launch("--config", self._data / "fastpathd.toml", "--data", self._data / zone, "--zone", zone, "--memory-share=1/8",
                    "--insecure-no-auth", f"--peer-advertise={self.proxy.address(node.ports['peer'])}",
                    *(f"--{name}-listen={node.address(name)}" for name in PORTS), *(arguments or seeds))

    def program(self, zone):
        return contextlib.closing(Program(self.nodes[zone]))

    def await_leaders(self, zone):
        """Waits until the zone leads all groups and meta."""
        def led():
            placed = self.run("--json", "--timeout", "2", "cluster", "status")
            nodes = json.loads(placed.stdout or "{}").get("placement", {}).get("shares", [])
            return sum(node["leaders"] for node in nodes if node["zone"] == zone) == self._groups + 1
        eventually(f"{zone} leads all groups", led, interval_s=0.25)

    def metric(self, zone, name):
        """0 while the node does not answer."""
        connection = http.client.HTTPConnection(self.nodes[zone].address("http"), timeout=TIMEOUT_S)
        with contextlib.suppress(OSError), contextlib.closing(connection):
            connection.request("GET", "/metrics")
            lines = connection.getresponse().read().decode().splitlines()
            return sum(float(line.split()[1]) for line in lines if line.startswith(f"fastpath_{name} "))
        return 0

    def silence(self, zone):
        """The region stops without a word, as after a power cut: no connection is closed."""
        self.nodes[zone].process.send_signal(signal.SIGSTOP)

    def destroy(self, zone):
        self.nodes[zone].kill()
        shutil.rmtree(self._data / zone)

    def close(self):
        for node in self.nodes.values():
            node.kill()
        self.proxy.close()


def median_ms(call, times):
    """`call` gets a key, and must succeed."""
    took = []
    for number in range(times):
        began = time.monotonic()
        if call(f"timed{number}") is None:
            raise AssertionError("a timed call failed")
        took.append(1000 * (time.monotonic() - began))
    return statistics.median(took)


def measure(cluster, calls=200):
    """Returns write_p50_ms and strong_read_p50_ms in east. Then east is destroyed, and resume_s is the time until west has
    written eight keys."""
    with cluster.program("east") as east, cluster.program("west") as west:
        figures = {"write_p50_ms": median_ms(east.add, calls), "strong_read_p50_ms": median_ms(east.read, calls)}
        keys = [f"resumed{number}" for number in range(8)]
        for key in keys:
            west.read(key)
        cluster.silence("east")
        began = time.monotonic()
        for key in keys:
            eventually("writes resume", lambda key=key: west.add(key))
        figures["resume_s"] = time.monotonic() - began
    cluster.destroy("east")
    return figures
