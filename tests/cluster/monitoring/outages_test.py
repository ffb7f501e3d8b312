"""The dashboards and all alerts in a real Prometheus, during outages of three nodes, PostgreSQL and two daemons.

One daemon has a mapping with drafts, and an SQL copy. The other has only an SQL copy, and runs in one test. The application
uses DynamoDB's API. Each node has a tmpfs, in a mount namespace that ends with this process.
"""

import contextlib
import json
import math
import os
import pathlib
import subprocess
import sys
import threading
import time
import unittest

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2] / "client/hybrid"))
from pair import BIN, Daemon, Postgres, eventually  # noqa: E402
from node import Node, folder, free_ports  # noqa: E402
from prometheus import Prometheus, expanded, panels  # noqa: E402

UNSHARE = ["unshare", "--user", "--map-root-user", "--mount"]
VARIABLES = {"cluster": "fastpath-node", "pair": "fastpath-pair", "app": ""}
KEY = {"id": {"N": "1"}}
CALLS = [("GetItem", {"TableName": "notes", "Key": KEY, "ConsistentRead": True}),
         ("UpdateItem", {"TableName": "notes", "Key": KEY, "UpdateExpression": "SET draft = :text"}),
         ("UpdateItem", {"TableName": "sales", "Key": KEY, "UpdateExpression": "SET note = :text"})]
MAPPING = ('[[mapping]]\nname = "notes"\nfrom = "public.notes"\nkey = { id = "{id}" }\n'
           'write_behind = { draft = "draft" }\nkeys_reused = false\n')
FOLLOWS, SLOT = "Does Fastpath follow PostgreSQL?", "Part of the log that the slot may keep"


class Outages(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.data = cls.enterClassContext(folder())
        cls.nodes = []
        for name in "abc":
            (cls.data / name).mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=200m", "tmpfs", cls.data / name], check=True)
            cls.addClassCleanup(subprocess.run, ["umount", cls.data / name], check=True)
            role = [f"--seed={cls.nodes[0].address('peer')}"] if cls.nodes else []
            cls.nodes.append(Node(BIN, cls.data / name, *role, "--insecure-no-auth", f"--host={name}", FASTPATH_MEMORY_SHARE="1/16"))
            cls.addClassCleanup(cls.nodes[-1].kill)
        cls.nodes[0].wait_for_cluster(3)
        cls.nodes[0].fastpath("table", "create", "sales", "--partition-key", "id:N")
        cls.postgres = Postgres(cls.data / "postgres", free_ports(1))
        cls.addClassCleanup(cls.postgres.stop)
        cls.postgres.run("CREATE TABLE notes (id int PRIMARY KEY, draft text, row_id uuid NOT NULL DEFAULT gen_random_uuid(),"
                         "draft_version bigint NOT NULL DEFAULT 0); INSERT INTO notes VALUES (1); CREATE DATABASE reports")
        cls.daemon = cls.start_daemon("postgres", MAPPING, cls.addClassCleanup)
        cls.prometheus = cls.watch(cls.daemon, cls.addClassCleanup)
        ended = threading.Event()
        application = threading.Thread(target=cls.keep_calling, args=[ended])
        application.start()
        cls.addClassCleanup(application.join)
        cls.addClassCleanup(ended.set)

    @classmethod
    def start_daemon(cls, database, mappings, add_cleanup):
        daemon = Daemon(cls.data / f"{database}.toml", cls.data / f"{database}.log")
        daemon.port = free_ports(1)
        daemon.config.write_text(f'[postgres]\nurl = "host=127.0.0.1 port={cls.postgres.port} dbname={database} user=pair"\n'
                                 f'[fastpath]\nendpoints = {json.dumps([node.endpoint for node in cls.nodes])}\n'
                                 f'[http]\nlisten = "127.0.0.1:{daemon.port}"\n[sql]\ntables = ["sales"]\n{mappings}', encoding="utf-8")
        daemon.start()
        add_cleanup(daemon.kill)
        return daemon

    @classmethod
    def watch(cls, daemon, add_cleanup):
        prometheus = Prometheus(daemon.config.with_suffix(".prometheus"), "*_alerts.yml",
                                {"fastpath-node": [node.ports["http"] for node in cls.nodes], "fastpath-pair": [daemon.port]})
        add_cleanup(prometheus.stop)
        return prometheus

    @classmethod
    def keep_calling(cls, ended):
        while not ended.wait(0.2):
            for operation, call in CALLS:
                values = {"ExpressionAttributeValues": {":text": {"S": str(time.time())}}} if "UpdateExpression" in call else {}
                with contextlib.suppress(OSError):
                    cls.nodes[0].ask("/", 3, "POST", json.dumps(call | values), {
                        "X-Amz-Target": f"DynamoDB_20120810.{operation}", "Content-Type": "application/x-amz-json-1.0"})

    def setUp(self):
        self.shows("pair", {FOLLOWS: "yes", SLOT: "green", "SQL copies that are incomplete or old": "green"})
        self.expect_alerts()

    def series(self, target):
        """Grafana asks for the whole range, unless the query is instant."""
        query = expanded(target["expr"], VARIABLES)
        if target.get("instant"):
            return [(each["metric"], [float(each["value"][1])]) for each in self.prometheus.now(query)]
        found = self.prometheus.ask("query_range", query=query, start=time.time() - 600, end=time.time(), step=1)["result"]
        return [(each["metric"], [float(value) for _, value in each["values"]]) for each in found]

    def tile(self, panel):
        """What a stat shows, by Grafana's rules: the name of its value, or else its colour, or the text for no value."""
        field, [target] = panel["fieldConfig"]["defaults"], panel["targets"]
        steps, found = field["thresholds"]["steps"], self.series(target)
        if not found:
            return "green" if steps[0]["color"] == "green" else field["noValue"]
        [(_, [*_, value])] = found
        self.assertFalse(math.isnan(value), panel["title"])
        names = {float(key): name["text"] for each in field.get("mappings", []) for key, name in each["options"].items()}
        return names.get(value) or [step["color"] for step in steps if step["value"] is None or value >= step["value"]][-1]

    def tiles(self, dashboard):
        return {panel["title"]: self.tile(panel) for panel in panels(dashboard) if panel["type"] == "stat"}

    def shows(self, dashboard, wanted):
        eventually(lambda: f"{wanted} in {self.tiles(dashboard)}", lambda: wanted.items() <= self.tiles(dashboard).items())

    def shows_nothing_green(self, dashboard):
        eventually(lambda: f"nothing is green: {self.tiles(dashboard)}", lambda: not {"green", "yes"} & {*self.tiles(dashboard).values()})

    def alerts(self):
        """Those that fire or wait, without the warnings that a busy machine causes."""
        return [(each["labels"]["alertname"], each["state"], each["labels"]["severity"], each["annotations"]["summary"])
                for each in self.prometheus.ask("alerts")["alerts"]
                if each["labels"]["alertname"] not in ("FastpathNodeSlow", "FastpathRequestsSlow")]

    def expect_alerts(self, *names):
        """Waits until only these exist, and are critical and fire. Returns their summaries."""
        def summaries():
            found = self.alerts()
            return [each[:3] for each in found] == [(name, "firing", "critical") for name in names] and [each[3] for each in found] + [""]
        return "".join(eventually(lambda: f"only {names}, and not {self.alerts()}", summaries))

    def await_effects(self, *queries):
        for query in queries:
            eventually(query, lambda: self.prometheus.now(query))

    @contextlib.contextmanager
    def dead(self, *nodes):
        for node in nodes:
            node.kill()
        try:
            yield
        finally:
            for node in nodes:
                node.start(wait=False)
            eventually("the nodes are back", lambda: len(self.prometheus.now("fastpath_groups_without_leader == 0")) == 3)

    def test_a_healthy_installation_fills_its_panels(self):
        def empty():
            return {panel["title"] for dashboard in ("node", "pair", "hybrid") for panel in panels(dashboard)
                    if not any(map(self.series, panel["targets"])) and "C++" not in panel["fieldConfig"]["defaults"].get("noValue", "")}
        unused = {"Throttled requests a second", "Age of the newest restorable time", "Requests that did not succeed, a second",
                  "Alerts that fire"}
        eventually(lambda: f"these have data: {empty() - unused}", lambda: empty() <= unused)
        for panel in panels("region"):
            for target in panel["targets"]:
                self.series(target)
        [latency] = [panel for panel in panels("node") if panel["title"] == "Time to an answer, 99th percentile"]
        self.await_effects('fastpath_request_seconds_count{op="relay"}')
        lines = {labels["op"] for labels, _ in self.series(latency["targets"][0])}
        self.assertEqual(lines & {"write", "relay", "read_stream", "barrier"}, {"write"})
        [memory] = [panel for panel in panels("node") if panel["title"] == "Memory"]
        self.assertEqual([1e7 < values[-1] < 2e9 for _, values in self.series(memory["targets"][0])], [True] * 3)

    def test_postgres_is_stopped(self):
        self.postgres.stop()
        self.addCleanup(self.postgres.start)
        self.await_effects("fastpath_pair_write_behind_failing == 1", "fastpath_pair_lag_milliseconds > 1000")
        self.assertIn("PostgreSQL is down", self.expect_alerts("FastpathPairNotStreaming"))
        self.shows("pair", {FOLLOWS: "NO", SLOT: "no news of the slot"})

    def test_postgres_is_stopped_beside_a_daemon_without_mappings(self):
        self.prometheus = self.watch(self.start_daemon("reports", "", self.addCleanup), self.addCleanup)
        self.shows("pair", {FOLLOWS: "no mappings", "SQL copies that are incomplete or old": "green"})
        self.expect_alerts()
        self.postgres.stop()
        self.addCleanup(self.postgres.start)
        self.assertIn("PostgreSQL is down", self.expect_alerts("FastpathPairSqlCopiesStopped"))

    def test_the_daemon_is_dead(self):
        self.daemon.kill()
        self.addCleanup(self.daemon.start)
        self.shows("pair", {FOLLOWS: "no daemon answers"})
        self.shows_nothing_green("pair")
        self.await_effects("rate(fastpath_gateway_not_fresh_total[10s]) > 0")
        self.assertIn("No daemon of fastpath-pair answers", self.expect_alerts("FastpathPairNoActiveDaemon"))

    def test_one_node_is_dead(self):
        with self.dead(self.nodes[2]):
            self.assertIn(self.nodes[2].address("http"), self.expect_alerts("FastpathNodeDown"))
            self.shows("node", {"Nodes that do not answer": "red", "Groups without a leader": "green"})

    def test_a_majority_is_dead_and_then_all(self):
        with self.dead(*self.nodes[1:]):
            self.await_effects("fastpath_pair_lag_milliseconds > 1000 or fastpath_pair_active == 0")
            summary = self.expect_alerts("FastpathGroupsWithoutLeader")
            self.assertEqual([node.address("http") in summary for node in self.nodes], [False, True, True])
            self.shows("node", {"Groups without a leader": "red"})
            self.shows("pair", {SLOT: "no news of the slot"})
            eventually("the pair does not follow", lambda: self.tiles("pair")[FOLLOWS] != "yes")
            self.shows("hybrid", {"Failed fresh reads a second": "the cluster has an outage"})
            self.nodes[0].kill()
            try:
                self.expect_alerts("FastpathClusterDown")
                self.shows_nothing_green("node")
                self.shows_nothing_green("region")
            finally:
                self.nodes[0].start(wait=False)

    def test_one_disk_is_full_and_then_all(self):
        for full in (self.nodes[2:], self.nodes):
            for node in full:
                (node.data / "other").touch()
                self.addCleanup((node.data / "other").unlink, missing_ok=True)
                space = os.statvfs(node.data)
                with open(node.data / "other", "ab") as file:
                    os.posix_fallocate(file.fileno(), file.tell(), max(space.f_bavail * space.f_frsize - (4 << 20), 1))
            self.await_effects(f"sum(fastpath_disk_full) == {len(full)}")
            eventually("the alert names the nodes", lambda: all(
                node.address("http") in self.expect_alerts("FastpathDiskFull") for node in full))
            self.shows("node", {"Nodes with a full disk": "red"})


if __name__ == "__main__":
    if "FASTPATH_OWN_MOUNTS" not in os.environ:
        probe = subprocess.run([*UNSHARE, "mount", "-t", "tmpfs", "tmpfs", "."], capture_output=True, text=True, check=False)
        if probe.returncode != 0:
            print(f"skipped: no tmpfs in a mount namespace: {probe.stderr}")
            sys.exit(77)
        os.execvpe("unshare", [*UNSHARE, sys.executable, "-B", *sys.argv], {**os.environ, "FASTPATH_OWN_MOUNTS": "1"})
    unittest.main(verbosity=2)
