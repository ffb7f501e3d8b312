"""Three nodes with TLS: the identity of peers, the replacement of a key, and redirects."""

import concurrent.futures
import pathlib
import shutil
import threading

import wire
from nodes import Authority, Case, eventually, main, output

REFUSED = {1: b"not admitted; that node's log says why", 3: 1}  # Node 1's HelloReply.
NO_ANSWER = 4  # The exit code; the write had no effect.


class Peers(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.files = [cls.ours("node", f"n{i}") for i in (1, 2, 3)]
        cls.nodes = cls.cluster(map(cls.ours.settings, cls.files), cls.ours.ca)
        cls.spare = cls.ours("node", "spare")

    def last_node(self):
        """The Hello of node 3, and its row. Every client can read all that it needs in the map."""
        with self.nodes[0].connect("client", self.ours.context()) as connection:
            cluster = wire.decode(wire.decode(wire.ask(connection, wire.CLIENT_PREFACE + wire.MAP_REQUEST))[14])
        row = wire.decode(cluster[3])
        return {1: cluster[1], 2: row[1], 3: row[5]}, row

    def greet(self, context, hello):
        with self.nodes[0].connect("peer", context) as connection:
            return wire.greet(connection, hello)

    def test_false_claims_get_one_answer(self):
        hello, _ = self.last_node()
        own = self.ours.context(self.files[2])
        for _ in range(5):  # Also after the node has looked at the real one's address.
            self.assertEqual(self.greet(self.ours.context(self.files[1]), hello), REFUSED)
        self.nodes[0].logs("node 3 was registered with another key")
        self.assertEqual(self.greet(own, {**hello, 1: b"another cluster!"}), REFUSED)
        self.assertEqual(self.greet(own, {**hello, 3: b"another store..."}), REFUSED)
        self.assertNotIn(1, self.greet(own, hello))

    def test_a_join_cannot_take_over_a_row(self):
        _, row = self.last_node()

        def join(node):
            with node.connect("peer", self.ours.context(self.spare)) as connection:
                wire.greet(connection, {})
                call = wire.CALL + wire.encode({1: 1, 10: {1: row}})
                return wire.decode(wire.ask(connection, wire.frame(call))[1:])[3]
        eventually("the answer of meta's leader", lambda: b"not admitted" in map(join, self.nodes))

    def test_strangers_neither_join_nor_found_a_cluster(self):
        foreign = self.theirs.settings(self.theirs("node", "n1"))
        both = self.folder / "both.crt"
        both.write_text(self.ours.ca.read_text() + self.theirs.ca.read_text())
        for why, settings in {"unknown authority": foreign, "refused our certificate": {**foreign, "tls.ca_file": both},
                              "closed by peer": {}}.items():
            stranger = self.node({**settings, "bootstrap": True, "seeds": [self.nodes[0].address("peer")]})
            stranger.start().logs("join_waits").logs(why).kill()
        self.assertEqual(len(self.nodes[0].status(self.ours.ca)["nodes"]), 3)

    def test_a_client_checks_the_node_that_it_is_sent_to(self):
        private = Authority(shutil.copytree(self.ours.folder, self.folder / "private"))
        private("revoke", "n2")
        private("revoke", "n3")

        def is_refused(key):
            """A put that is under way while its leader moves is unknown instead, and may take effect."""
            result = self.nodes[0].fastpath("--tls-crl", private.crl, "item", "put", "items", f'{{"id":"{key}"}}',
                                            ca=self.ours.ca, timeout=0.3)
            return "certificate revoked" in result.stderr and result.returncode == NO_ANSWER
        keys = map(str, range(100_000))
        refused = eventually("a key led elsewhere", lambda: is_refused(key := next(keys)) and key)
        self.assertEqual(self.nodes[0].fastpath("item", "get", "items", "--key", f'"{refused}"', ca=self.ours.ca).returncode, 1)

    def test_a_stopped_node_replaces_its_key_without_a_quorum(self):
        hello, before = self.last_node()
        old = self.ours.context(self.files[2])
        self.nodes[1].kill()
        self.nodes[2].kill()
        self.ours("node", "n3", "--new-key")
        self.nodes[2].start().ready()
        eventually("the new key in the row", lambda: self.last_node()[1][6] != before[6])
        self.assertEqual(self.greet(old, hello), REFUSED)
        self.nodes[1].start().ready()  # Its map has the old key.
        output(self.nodes[1].fastpath("cluster", "wait", ca=self.ours.ca))


class Renewal(Case):
    def connections(self, nodes):
        """The open connections to the client and peer ports, by the inodes of their sockets."""
        ports = {f"0100007F:{node.ports[port]:04X}" for node in nodes for port in ("client", "peer")}
        rows = map(str.split, pathlib.Path("/proc/net/tcp").read_text().splitlines())
        return {row[9] for row in rows if row[2] in ports and row[3] == "01"}

    def count(self, nodes, ended):
        """Increments a counter through all gateways, without retries. Returns how often."""
        context, calls = self.ours.context(), 0
        while not ended.wait(0.05):
            answer = nodes[calls % len(nodes)].dynamodb(
                context, "UpdateItem", TableName="items", Key={"id": {"S": "counter"}}, UpdateExpression="ADD n :one",
                ExpressionAttributeValues={":one": {"N": "1"}}, ReturnValues="ALL_NEW")
            calls += 1
            self.assertEqual(answer["Attributes"]["n"], {"N": str(calls)})
        return calls

    def test_connections_move_to_new_certificates_so_that_revoking_the_old_ones_cuts_none(self):
        names = ("n1", "n2")
        nodes = self.cluster([{**self.ours.settings(self.ours("node", name)), "log_level": "info"} for name in names], self.ours.ca)
        ended, pool = threading.Event(), self.enterContext(concurrent.futures.ThreadPoolExecutor())
        self.addCleanup(ended.set)
        counted = pool.submit(self.count, nodes, ended)
        for turn, options in enumerate((["--new-key"], [])):
            node, other = nodes[turn], nodes[1 - turn]
            old, renewed = self.connections([node]), node.log().count("peer_renewed")
            self.assertGreaterEqual(len(old), 2)
            self.ours("node", names[turn], *options)
            eventually(lambda: f"all {len(old)} are replaced; {len(old & self.connections([node]))} are left",
                       lambda: not old & self.connections([node]))
            node.logs("peer_renewed", renewed + 1)
            reloads = other.log().count("tls_files_reloaded")
            self.ours("revoke-old", names[turn])
            other.logs("tls_files_reloaded", reloads + 1)
        output(nodes[0].fastpath("cluster", "wait", ca=self.ours.ca))
        ended.set()
        self.assertGreater(counted.result(), 0)
        for node in nodes:
            self.assertNotRegex(node.log(), "peer_lost.*revoked")


if __name__ == "__main__":
    main()
