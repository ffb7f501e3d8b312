"""Real nodes behind forwarded ports, beside nodes of other clusters, and behind names with several addresses."""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import unittest

import nodes
from nodes import BIN, eventually, output, run
from regions import Proxy


def put(key):
    return "item", "put", "items", f'{{"id":"{key}"}}'


def keys_in(node):
    return len(output(node.fastpath("export", "--quiet", "items", "-")).splitlines())


class Tunnels(nodes.Case):
    def tunnels(self, *targets):
        proxy = self.enterContext(contextlib.closing(Proxy([node.ports["client"] for node in targets])))
        return [proxy.address(node.ports["client"]) for node in targets]

    def through(self, endpoint, *words, timeout=nodes.TIMEOUT_S, **variables):
        return run(BIN / "fastpath", "--endpoints", endpoint, "--timeout", str(timeout), *words, env={**os.environ, **variables})

    def test_one_node_needs_no_setting_beside_a_local_node_at_its_address(self):
        laptop, = self.cluster([{}])
        output(laptop.fastpath(*put("0")))
        remote, = self.cluster([{"advertise.client": laptop.address("client")}])
        tunnel, = self.tunnels(remote)
        for key in range(5):
            output(self.through(tunnel, *put(key)))
        output(self.through(tunnel, "item", "delete", "items", "--key", '{"id":"0"}'))
        self.assertEqual((keys_in(remote), keys_in(laptop)), (4, 1))
        eventually("its gateway, which dials the advertised address, is unhealthy",
                   lambda: remote.http("gateway", None, "GET", "/healthz")[0] == 503)

    def test_several_nodes_take_a_map_of_addresses_also_with_tls(self):
        port = nodes.support.free_ports(1)
        advertised, made = [f"127.0.0.{host}:{port}" for host in (2, 3)], []
        for place, address in enumerate(advertised):
            files = self.ours("node", f"node{place}", "127.0.0.1", address.split(":")[0])
            made.append(self.node({"advertise.client": address, "seeds": [node.address("peer") for node in made],
                                   **self.ours.settings(files)}).start().ready())
        tunnels, tls = self.tunnels(*made), ("--tls-ca", self.ours.ca)
        pairs = [f"{address}={tunnel}" for address, tunnel in zip(advertised, tunnels)]
        output(self.through(tunnels[0], *tls, "--addresses", ",".join(pairs), "cluster", "wait", "--nodes", "2"))
        output(self.through(tunnels[0], *tls, "cluster", "wait", "--nodes", "2", FASTPATH_ADDRESSES=" \r\n".join(pairs)))
        output(self.through(",".join(tunnels), *tls, "cluster", "wait", "--nodes", "2"))
        advice = f"{advertised[1]}: Connection refused. Node 2 advertises this address"
        eventually(advice, lambda: advice in self.through(tunnels[0], *tls, "cluster", "status", timeout=1).stderr)

    def test_a_malformed_map_is_refused(self):
        nowhere = f"127.0.0.1:{nodes.support.free_ports(1)}"
        for text, complaint in ("db1:7400", "is not ADVERTISED="), ("db1=x:1", "is not ADVERTISED="), ("a:1=b:1,a:1=b:2", "two addresses"):
            for result in (self.through(nowhere, "--addresses", text, "table", "list"),
                           self.through(nowhere, "table", "list", FASTPATH_ADDRESSES=text)):
                self.assertEqual(result.returncode, 2)
                self.assertIn(complaint, result.stderr)

    def test_gateways_do_not_call_a_wiped_node_that_has_founded_its_own_cluster(self):
        wiped, second, third = self.cluster([{}] * 3)
        second.dynamodb(None, "PutItem", TableName="items", Item={"id": {"S": "before"}})
        wiped.kill()
        shutil.rmtree(wiped.folder / "data")
        wiped.configure({"listen.peer": f"127.0.0.1:{nodes.support.free_ports(1)}"})  # So the others' calls do not stop it.
        output(wiped.start().ready().fastpath("table", "create", "items", "--partition-key", "id:S"))
        for key in range(40):
            second.dynamodb(None, "PutItem", TableName="items", Item={"id": {"S": str(key)}})
            self.assertIn("Item", second.dynamodb(None, "GetItem", TableName="items", Key={"id": {"S": "before"}}))
        self.assertEqual((keys_in(third), keys_in(wiped)), (41, 0))
        eventually("status names it", lambda: "a node of another cluster" in third.fastpath("cluster", "status").stderr)

    def test_a_new_client_avoids_a_wiped_node_while_its_cluster_pauses(self):
        wiped, other = self.cluster([{}] * 2)
        nodes.support.suspend(other.process.pid)
        wiped.kill()
        shutil.rmtree(wiped.folder / "data")
        output(wiped.start().ready().fastpath("table", "create", "items", "--partition-key", "id:S"))
        other.process.send_signal(signal.SIGCONT)
        wiped.logs("another_cluster_calls")
        nodes.support.suspend(other.process.pid)
        both = f"{wiped.address('client')},{other.address('client')}"
        self.assertEqual(self.through(both, *put("lost"), timeout=3).returncode, 4)
        self.assertEqual(keys_in(wiped), 0)

    def test_a_silent_first_address_does_not_hide_the_others(self):
        if subprocess.run(["unshare", "-rm", "true"], check=False, capture_output=True).returncode != 0:
            self.skipTest("it needs user namespaces")
        port = nodes.support.free_ports(1)
        self.node({"listen.client": f"127.0.0.3:{port}"}).start().ready()
        hosts = self.folder / "hosts"
        hosts.write_text("127.0.0.1 twice.test\n127.0.0.3 twice.test\n")
        for drops_packets in False, True:  # The kernel drops them once the listener's queue is full.
            with socket.create_server(("127.0.0.1", port), backlog=0 if drops_packets else 64), socket.socket() as filler:
                filler.connect(("127.0.0.1", port))
                output(run("unshare", "-rm", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', hosts, BIN / "fastpath",
                           "--endpoints", f"twice.test:{port}", "--timeout", "60", "table", "list",
                           env={**os.environ, "RESOLV_MULTI": "on"}))


if __name__ == "__main__":
    unittest.main()
