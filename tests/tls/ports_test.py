"""One node: the callers that each port admits, and the configurations with which a node starts."""

import contextlib
import hmac
import json
import os
import re
import shutil
import socket
import ssl
import time

import wire
from nodes import PORTS, ROOT, Authority, Case, eventually, main, output, run

FIRST_WORDS = {"client": wire.CLIENT_PREFACE + wire.MAP_REQUEST, "peer": wire.PEER_PREFACE + wire.frame(wire.HELLO),
               "http": b"GET /health HTTP/1.0\r\n\r\n", "gateway": b"GET /healthz HTTP/1.0\r\n\r\n"}


class Ports(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.files, cls.client = cls.ours("node", "one"), cls.ours("client", "app")
        cls.bad = {"unknown authority": cls.theirs("node", "one"), "revoked": cls.ours("node", "stolen"),
                   "has expired": cls.ours("node", "old", "--until", "1 hour ago")}
        cls.ours("revoke", "stolen")
        cls.one = cls.node({**cls.ours.settings(cls.files), "require_tls": True,
                            "tls.require_client_certificate": True}).start().ready()
        cls.flags = ("--tls-ca", cls.ours.ca, "--tls-cert", cls.client[0], "--tls-key", cls.client[1])
        output(cls.one.fastpath(*cls.flags, "table", "create", "items", "--partition-key", "id:S"))

    def alert(self, port, context):
        """None if the port answers."""
        try:
            with self.one.connect(port, context) as connection:
                connection.sendall(FIRST_WORDS[port])
                self.assertTrue(connection.recv(1))
                return None
        except ssl.SSLError as error:
            return error.reason

    def test_bad_certificates_get_one_alert_and_the_log_has_the_reason(self):
        for port in ("client", "peer"):
            self.assertEqual(self.alert(port, self.ours.context()), "TLSV13_ALERT_CERTIFICATE_REQUIRED")
            for why, files in self.bad.items():
                self.assertEqual(self.alert(port, self.ours.context(files)), "SSLV3_ALERT_BAD_CERTIFICATE")
                eventually(why, lambda: re.search(f"tls_refused port={port} .*{why}", self.one.log()))
        self.assertIsNone(self.alert("client", self.ours.context(self.client)))
        self.assertEqual(self.alert("peer", self.ours.context(self.client)), "SSLV3_ALERT_BAD_CERTIFICATE")

    def test_every_port_refuses_a_downgrade(self):
        older = self.ours.context(self.files)
        older.maximum_version = ssl.TLSVersion.TLSv1_2
        for port in PORTS:
            self.assertIsNone(self.alert(port, self.ours.context(self.files)))
            self.assertEqual(self.alert(port, older), "TLSV1_ALERT_PROTOCOL_VERSION")
            with self.one.connect(port) as plain:
                plain.sendall(FIRST_WORDS[port])
                self.assertRegex(plain.makefile("rb").read(), b"^$" if port == "peer" else b"requires TLS")

    def recorded(self, port):
        """All bytes that a caller sent until its request was answered."""
        incoming, outgoing, sent = ssl.MemoryBIO(), ssl.MemoryBIO(), b""
        session = self.ours.context(self.files).wrap_bio(incoming, outgoing, server_hostname="127.0.0.1")
        with self.one.connect(port) as plain:
            for step in (session.do_handshake, lambda: session.write(FIRST_WORDS[port]), session.read):
                while True:
                    with contextlib.suppress(ssl.SSLWantReadError):
                        step()
                        break
                    plain.sendall(piece := outgoing.read())
                    sent += piece
                    self.assertTrue(incoming.write(plain.recv(65536)))
        self.assertFalse(session.session.has_ticket)
        return sent

    def test_every_port_refuses_a_replayed_connection(self):
        for port in PORTS:
            recording = self.recorded(port)
            with self.one.connect(port) as plain:
                plain.sendall(recording)
                self.one.logs(f"tls_refused port={port} address=127.0.0.1:{plain.getsockname()[1]} ")

    def test_the_command_line_says_what_is_wrong(self):
        self.one.refuses("this node requires TLS", "table", "list")
        self.one.refuses("a client certificate is required", "table", "list", ca=self.ours.ca)
        self.one.refuses("unknown authority", "table", "list", ca=self.theirs.ca)
        self.one.refuses("nothing: No such file", "table", "list", ca=self.folder / "nothing")
        self.one.refuses("authority's file is missing", *self.flags[2:], "table", "list")

    def test_revocation_and_expiry_end_open_connections(self):
        def served(connection, data=wire.MAP_REQUEST):
            with contextlib.suppress(OSError):
                return wire.ask(connection, data)

        def opened(files):
            connection = self.one.connect("client", self.ours.context(files))
            return served(connection, FIRST_WORDS["client"]) and connection

        lives = iter(range(2, 100))  # A busy machine may miss the first certificates.
        brief = eventually("a connection", lambda: opened(self.ours("client", "brief", "--until", f"{next(lives)} seconds")))
        good, lost = opened(self.client), opened(self.ours("client", "lost"))
        self.assertTrue(served(lost))
        self.ours("revoke", "lost")
        eventually("the revocation", lambda: not served(lost))
        eventually("the expiry", lambda: not served(brief))
        self.assertTrue(served(good))

    def test_large_items_pass_both_ways(self):
        items = {str(i): os.urandom(150_000).hex() for i in range(30)}
        lines = "\n".join(json.dumps({"id": key, "v": value}) for key, value in items.items())
        output(self.one.fastpath(*self.flags, "import", "items", input=lines))
        items["h"] = items["0"][::-1]
        self.one.dynamodb(self.ours.context(), "PutItem", TableName="items", Item={"id": {"S": "h"}, "v": {"S": items["h"]}})
        got = self.one.dynamodb(self.ours.context(), "BatchGetItem", RequestItems={
            "items": {"ConsistentRead": True, "Keys": [{"id": {"S": key}} for key in items]}})["Responses"]["items"]
        self.assertTrue({item["id"]["S"]: item["v"]["S"] for item in got} == items)

    def test_unfinished_handshakes_keep_nobody_out(self):
        for _ in range(100):  # More than the port's connections.
            self.enterContext(self.one.connect("http")).sendall(b"\x16\x03")
            time.sleep(0.001)  # The kernel drops connections past the backlog.
        self.assertEqual(self.one.http("http", self.ours.context(), "GET", "/health")[0], 200)

    def test_silent_sessions_keep_no_probe_out_and_any_name_may_ask(self):
        context = self.ours.context(self.files)
        with contextlib.ExitStack() as held:
            for _ in range(300):
                held.enter_context(self.one.connect("http", context))
            self.assertEqual(self.one.http("http", context, "GET", "/status", None, {"Host": "tunnel.example"})[0], 200)

    def test_wrong_settings_stop_the_start(self):
        open_key = shutil.copy(self.files[1], self.folder)
        os.chmod(open_key, 0o644)
        good = self.ours.settings(self.files)
        for why, settings in {
            **{why: self.ours.settings(files) for why, files in self.bad.items()},
            "not a node's": self.ours.settings(self.client),
            "does not name the host 127.0.0.2": {**good, "advertise.peer": "127.0.0.2:7401"},
            "it is not the key of": {**good, "tls.key_file": self.client[1]},
            "chmod o=": {**good, "tls.key_file": open_key},
            "does not hold certificates": {**good, "tls.ca_file": self.files[1]},
            "no authority in": {**good, "tls.crl_file": self.theirs.crl},
            "must all be given": {"tls.mode": "require"},
            "is not one of": {**good, "tls.mode": "on"},
            "require_tls: this node would": {"require_tls": True},
            "set tls.mode to require": {**good, "tls.mode": "send", "require_tls": True},
        }.items():
            self.assertEqual(self.node(settings).start().logs(why).process.wait(), 2)

    def test_an_exposed_node_warns(self):
        node = self.node({})
        # The node does not recognise this spelling as loopback, so the test exposes nothing.
        self.assertEqual(socket.gethostbyname("127.1"), "127.0.0.1")
        node.configure({"listen.client": f"127.1:{node.ports['client']}", "advertise.client": node.address("client"),
                        "allow_open_ports": True})
        self.assertRegex(node.start().ready().log(), "(?s)exposed client=127.1.*not require TLS.*no access key")
        self.assertRegex(output(node.fastpath("cluster", "status")), "warning: .*not require TLS.*\nwarning: .*no access key")
        node.refuses("may not have TLS", "table", "list", ca=self.ours.ca)
        node.kill()
        node.configure(self.ours.settings(self.ours("node", "soon", "--until", "60 hours")))
        self.assertNotIn("not require TLS", node.start().ready().log())
        self.assertEqual(node.status(self.ours.ca)["warnings"][1:], ["node 1's certificate expires within 3 day(s)"])
        self.assertNotIn("exposed", self.one.log())

    def test_a_proof_from_a_plain_connection_is_worthless_inside_tls(self):
        node = self.node({**self.ours.settings(self.files), "tls.mode": "send"}).start().ready()
        key = self.folder / "admin.key"
        output(node.fastpath("key", "create", "admin", "--cluster", "admin", "--out", key))
        output(node.fastpath("--key-file", key, "key", "require", ca=self.ours.ca))
        name, secret = key.read_bytes().split()
        for context, code in ((None, None), (self.ours.context(), wire.UNAUTHENTICATED)):
            with node.connect("client", context) as connection:
                asked = wire.ask(connection, wire.CLIENT_PREFACE + wire.frame(wire.encode({1: 1, 50: {}})))
                proof = hmac.digest(secret, b"fastpath sign-in\n" + wire.decode(asked)[50], "sha256")
                wire.ask(connection, wire.frame(wire.encode({1: 2, 50: {1: name, 3: proof}})))
                self.assertEqual(wire.decode(wire.ask(connection, wire.MAP_REQUEST)).get(2), code)

    def test_an_intermediate_authority_is_trusted_without_its_root(self):
        middle, root = Authority(self.folder / "middle"), self.theirs
        files, revoked = middle("node", "a"), middle("node", "b")
        middle("revoke", "b")
        middle.ca.write_text(output(run("openssl", "x509", "-in", middle.ca, "-CA", root.ca, "-CAkey", root.folder / "ca.key")))
        node = self.node(middle.settings(files)).start().ready()
        output(node.fastpath("table", "list", ca=middle.ca))
        self.node(middle.settings(revoked)).start().logs("certificate revoked")
        self.node(middle.settings(self.bad["unknown authority"])).start().logs("unknown authority")

    def test_make_certs_keeps_keys_and_hosts_and_refuses_bad_names(self):
        certificate, key = self.theirs("node", "db", "db.example.com")
        first = key.read_text()
        self.assertEqual(self.theirs("node", "db")[1].read_text(), first)
        self.assertIn("db.example.com", output(run("openssl", "x509", "-in", certificate, "-text")))
        self.theirs("revoke", "db")
        self.assertNotEqual(self.theirs("node", "db")[1].read_text(), first)
        program = (ROOT / "cluster/make-certs", self.theirs.folder)
        self.assertEqual(re.findall(r"db .* (\w+)", output(run(*program, "list"))), ["revoked", "revoked", "valid"])
        for words in (("node", "ca"), ("client", "a/OU=fastpath-node"), ("node", "a", "b,DNS:c"), ("revoke", "nobody"),
                      ("node", "a", "10.0.0.1:7400"), ("node", "a", "--until", "never")):
            self.assertEqual(run(*program, *words).returncode, 1, words)


if __name__ == "__main__":
    main()
