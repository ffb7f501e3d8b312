"""Retries, credentials, connections, TLS and forks."""

import datetime
import gc
import json
import os
import socket
import ssl
import subprocess
import threading
import types
from unittest import mock

from support import (CHUNKED, CLOSE, KEY, DriverTest, add, answer, chunk, effort, eventually, fast, get, line, node, nodes, outcome,
                     refusal, sdk)
from botocore import exceptions
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials, RefreshableCredentials
from fastpath_driver import Cache, Calls, _sdk, accelerate, status


def away():
    return types.SimpleNamespace(url=f"http://127.0.0.1:{nodes.free_ports(1)}", key=("id", "secret"))


class Retries(DriverTest):
    def setUp(self):
        super().setUp()
        self.without_delays()

    def test_each_mode_retries_as_in_the_sdk(self):
        tokens = self.enterContext(mock.patch("botocore.retries.bucket.TokenBucket.acquire"))
        faults = [[CLOSE], [b"nonsense\r\n\r\n", CLOSE], refusal("InternalServerError", 500), answer(b"<html>", 503), answer(x_amz_crc32=1),
                  *map(refusal, ("ThrottlingException", "TransactionInProgressException", "TransactionConflictException"))]

        def run(db, script):
            self.server.script(*script)
            tokens.reset_mock()
            return outcome(add, db), len(self.server.requests), tokens.call_count

        for mode in ("legacy", "standard", "adaptive"):
            clients = [make(self.server, attempts=3, mode=mode) for make in (fast, sdk)]
            for script in [[fault, last] for fault in faults for last in (fault, answer())]:
                self.assertEqual(*(run(db, script) for db in clients), (mode, script))
            self.assertEqual(status(clients[0]).calls.sdk, 0)

    def test_a_cut_body_gives_the_sdks_error(self):
        def run(db, *script):
            self.server.script(*script)
            return outcome(add, db), len(self.server.requests)

        ours, theirs = (make(self.server, attempts=2, mode="legacy") for make in (fast, sdk))
        for part in (answer()[:-1], answer()[:-2], refusal("ValidationException")[:-1], CHUNKED + chunk(b"{")):
            for last in ([part, CLOSE], answer()):
                self.assertEqual(*(run(db, [part, CLOSE], last) for db in (ours, theirs)), part)
        self.bundle_lone_calls()
        ours, theirs = (make(self.server, mode="legacy") for make in (fast, sdk))
        run(ours, answer(Fastpath_Bundles=1))
        self.assertEqual(run(ours, [CHUNKED + chunk(line(0)[:-2]), CLOSE]), run(theirs, [answer()[:-1], CLOSE]))
        self.assertEqual(status(ours).calls.bundled, 1)

    def test_a_cut_item_never_looks_absent(self):
        for mode, headers in (("standard", {}), ("legacy", {"x_amz_crc32": None})):
            self.server.script([answer({"Item": KEY}, **headers)[:-1], CLOSE])
            self.assertRaises(exceptions.ConnectionClosedError, get, fast(self.server, mode=mode))

    def test_a_damaged_answer_is_no_success_when_a_retry_is_too_late(self):
        self.server.serve = lambda _: self.pass_time(61) or answer(x_amz_crc32=1)
        for mode in ("legacy", "standard"):
            self.assertRaises(exceptions.ChecksumError, add, fast(self.server, attempts=2, mode=mode))

    def test_successes_refill_the_quota_of_retries(self):
        db = fast(self.server, attempts=1000)
        for _ in range(2):
            self.server.script(refusal("InternalServerError", 500))
            metadata = outcome(get, db)[2]["ResponseMetadata"]
            self.assertTrue(metadata["RetryQuotaReached"] and metadata["RetryAttempts"], metadata)
            self.server.script(answer())
            for _ in range(20):
                get(db)

    def test_a_write_counts_once_wherever_its_answer_is_cut(self):
        def serve(request):
            whole = node().answer(request)
            return [whole[:cut], CLOSE] if request.headers["amz-sdk-request"] == "attempt=1" else whole

        self.before_node()
        db, table, self.server.serve = fast(self.server, attempts=10), node().table(), serve
        for count, cut in enumerate(range(-1, -400, -effort.amount(13, 1)), 1):
            result = add(db, table=table)
            self.assertEqual(result["Attributes"]["n"], {"N": str(count)})
            self.assertTrue(result["ResponseMetadata"]["RetryAttempts"])

    def test_only_a_read_is_retried_after_a_minute(self):
        db = fast(self.server, attempts=2)
        for call, clock, tries in ((add, "time", 1), (add, "monotonic", 1), (get, "time", 2)):
            self.server.requests, self.server.serve = [], lambda _: [self.pass_time(61, clock) or CLOSE]
            self.assertRaises(exceptions.ConnectionClosedError, call, db)
            self.assertEqual(len(self.server.requests), tries)

    def test_slow_connecting_counts_for_that_minute(self):
        connect = _sdk.Sdk.connect
        self.server.script(refusal("InternalServerError", 500, Connection="close"))
        with mock.patch.object(_sdk.Sdk, "connect", lambda own: self.pass_time(31) or connect(own)):
            response = outcome(add, fast(self.server, attempts=3))[2]
        self.assertEqual((len(self.server.requests), response["ResponseMetadata"]["RetryAttempts"]), (1, 0))

    def test_credentials_are_refreshed_but_a_write_keeps_its_key(self):
        def refresh():
            soon = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(minutes=5)
            return {"access_key": f"key{len(self.server.requests)}", "secret_key": "s", "token": "t", "expiry_time": soon.isoformat()}

        db = fast(self.server, attempts=2)
        db._request_signer._credentials = RefreshableCredentials.create_from_metadata(refresh(), refresh, "test")
        self.server.script([CLOSE], answer(), [CLOSE], answer())
        get(db)
        add(db)
        keys = [each.headers["authorization"].partition("=")[2][:4] for each in self.server.requests]
        self.assertEqual(keys, ["key0", "key1", "key2", "key2"])

    def renewed_after(self, first, second, old, new):
        """The credentials change during a write's first try. Returns its outcome, and the token of its retry."""
        def serve(_):
            db._request_signer._credentials = Credentials(*new)
            return first if len(self.server.requests) == 1 else second

        db, self.server.serve = fast(self.server, attempts=5, key=old), serve
        return outcome(add, db), self.server.requests[1].headers["x-amz-security-token"]

    def test_a_throttled_write_takes_new_credentials(self):
        self.assertEqual(self.renewed_after(refusal("ThrottlingException"), answer(), ("a", "s", "old"), ("b", "s", "new"))[1], "new")

    def test_a_write_stays_unknown_if_its_kept_credentials_expire(self):
        result, token = self.renewed_after([CLOSE], refusal("UnrecognizedClientException"), ("a", "s", "old"), ("b", "s", "new"))
        self.assertEqual((result[0], token), (exceptions.ConnectionClosedError, "old"))

    def test_a_write_counts_once_if_renewed_credentials_have_another_holder(self):
        def temporary(holder):
            made = json.loads(command.fastpath("--key-file", file, "--json", "key", "temporary", "--holder", holder, *rights))
            return made["AccessKeyId"], made["SecretAccessKey"], made["SessionToken"]

        def serve(request):
            whole, db._request_signer._credentials = node().answer(request), Credentials(*temporary("second"))
            return [CLOSE] if len(self.server.requests) == 1 else whole

        table, file, command = node().table(), node().data / "app.key", node().cluster
        rights = ("--read", table, "--write", table)
        command.fastpath("key", "create", "app", *rights, "--out", file)
        db, self.server.serve = fast(self.server, attempts=10, key=temporary("first")), serve
        self.assertEqual(add(db, table=table)["Attributes"]["n"], {"N": "1"})

    def test_a_write_that_found_no_connection_is_retried_after_a_minute(self):
        connect = _sdk.Sdk.connect
        with mock.patch.object(_sdk.Sdk, "connect", autospec=True, side_effect=lambda own: self.pass_time(61) or connect(own)) as tries:
            self.assertRaises(exceptions.EndpointConnectionError, add, fast(away(), attempts=3))
        self.assertEqual(tries.call_count, 3)


class Connections(DriverTest):
    def test_the_sdk_agrees_with_the_signature(self):
        key = ("id", "secret", "token")
        add(fast(self.server, key=key))
        (sent,) = self.server.requests
        signed = {name: sent.headers[name] for name in ("content-type", "x-amz-date", "x-amz-security-token", "x-amz-target")}
        request, signer = AWSRequest("POST", self.server.url, signed, sent.body), SigV4Auth(Credentials(*key), "dynamodb", "us-east-1")
        request.context["timestamp"] = signed["x-amz-date"]
        signer._inject_signature_to_request(
            request, signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request))
        self.assertEqual(sent.headers["authorization"], request.headers["Authorization"])

    def test_the_signature_has_the_sdks_clock(self):
        db, table = fast(node(), attempts=10), node().table()
        with mock.patch("time.time", return_value=1e9):
            self.assertNotIn("Item", get(db, table=table))

    def test_a_key_with_a_line_feed_gets_the_sdks_error(self):
        self.assertRaisesRegex(exceptions.HTTPClientError, "Invalid header", get, fast(self.server, key=("id\n", "secret")))

    def test_silent_full_and_absent_servers_give_the_sdks_errors(self):
        self.server.script([])
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=0))
        self.enterContext(socket.create_connection(listener.getsockname()))
        full = types.SimpleNamespace(url=f"http://127.0.0.1:{listener.getsockname()[1]}", key=self.server.key)
        for server, config, error in ((self.server, {"read_timeout": 0.05}, exceptions.ReadTimeoutError),
                                      (full, {"connect_timeout": 0.05}, exceptions.ConnectTimeoutError),
                                      (away(), {}, exceptions.EndpointConnectionError)):
            ours, theirs = (outcome(get, make(server, **config)) for make in (fast, sdk))
            self.assertEqual((ours[0], ours), (error, theirs))

    def test_the_last_address_serves_while_the_name_server_fails_or_is_silent(self):
        def look_up(host, *rest):
            if host == "gateway.test":
                answers.wait()
                if failure:
                    raise socket.gaierror(failure, "no address")
            return real("127.0.0.1", *rest)

        def call():
            self.server.script(answer(Connection="close"))
            return get(db)

        def is_refused():
            return isinstance(ended := outcome(call), tuple) and ended[0] is exceptions.EndpointConnectionError

        real, answers = socket.getaddrinfo, threading.Event()
        self.enterContext(mock.patch("socket.getaddrinfo", look_up))
        self.enterContext(mock.patch("fastpath_driver._names._name_server_denies", return_value=True))  # No query leaves the process.
        db = fast(types.SimpleNamespace(url=self.server.url.replace("127.0.0.1", "gateway.test"), key=self.server.key))
        answers.set()
        for failure in (None, socket.EAI_AGAIN):
            call()
        answers.clear()
        call()
        failure = socket.EAI_NONAME
        answers.set()
        eventually("a name that is gone has no last address", is_refused)

    def test_only_a_sound_and_young_connection_is_used_again(self):
        def reuses():
            get(db)
            return self.server.requests[-1].connection is self.server.requests[-2].connection

        self.stop_time()
        db = fast(self.server)
        for first, expected in ((answer(Connection="close"), False), (answer() + answer(), False), (answer(), True)):
            self.server.script(first, answer())
            get(db)
            self.assertEqual(reuses(), expected)
        self.pass_time(31)
        self.assertFalse(reuses())
        self.server.requests[-1].connection.shutdown(socket.SHUT_RDWR)
        eventually("the server has closed", lambda: self.server.requests[-1].connection.fileno() < 0)
        self.assertFalse(reuses())
        db.close()
        eventually("the client has closed", lambda: self.server.requests[-1].connection.fileno() < 0)

    def test_nothing_grows_while_the_cluster_is_away(self):
        def held_after(calls):
            for number in range(calls):
                self.assertRaises(exceptions.EndpointConnectionError, (get, add)[number % 2], db, str(number))
            gc.collect()
            return len(gc.get_objects()), len(os.listdir("/proc/self/fd")), threading.active_count()

        db = accelerate(sdk(away()), cache={"things": Cache(1)})
        held_after(1)
        db._fastpath_driver._process().bundler.active = True
        self.bundle_lone_calls()
        for before, after, slack in zip(held_after(20), held_after(600), (100, 0, 0)):
            self.assertLessEqual(after, before + slack)

    def test_a_child_shares_no_connection_invocation_or_cache(self):
        self.stop_time()
        db = accelerate(sdk(self.server), cache={"things": Cache(3600)})
        get(db)
        if (child := os.fork()) == 0:
            try:
                get(db)
                add(db)
                os._exit(status(db).calls != Calls(accelerated=2))
            finally:
                os._exit(2)
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        add(db)
        first, _, childs, parents = self.server.requests
        self.assertEqual((childs.connection is first.connection, parents.connection is first.connection), (False, True))
        self.assertNotEqual(*(each.headers["amz-sdk-invocation-id"] for each in (childs, parents)))


class Tls(DriverTest):
    def setUp(self):
        super().setUp()
        self.node = node("--tls")
        self.authority = str(self.node.data / "tls/ca.crt")

    def test_a_private_authority(self):
        self.bundle_lone_calls()
        with mock.patch.dict(os.environ, AWS_CA_BUNDLE=self.authority):
            table, by_variable = self.node.table(), fast(self.node)
        item = {"p": {"S": "a"}, "large": {"B": os.urandom(300_000)}}
        for db in (by_variable, fast(self.node, verify=self.authority), fast(self.node, verify=False)):
            db.put_item(TableName=table, Item=item)
            self.assertTrue(get(db, table=table, ConsistentRead=True)["Item"] == item)
            self.assertEqual(status(db).calls, Calls(accelerated=2, bundled=1))

    def test_an_unknown_authority_and_a_missing_file_give_the_sdks_errors(self):
        for verify in (None, f"{self.authority}.missing"):
            ours, theirs = (outcome(get, make(self.node, verify=verify)) for make in (fast, sdk))
            self.assertEqual((ours[0], ours), (exceptions.SSLError, theirs))

    def secure_server(self, address):
        """The server shows a certificate for `address`, and asks its clients for the same. Returns its files."""
        files = tuple(str(self.node.data / f"{address}.{ending}") for ending in ("crt", "key"))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test", "-out", files[0],
                        "-keyout", files[1], "-addext", f"subjectAltName=IP:{address}"], check=True, capture_output=True)
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=files[0])
        context.load_cert_chain(*files)
        context.verify_mode = ssl.CERT_REQUIRED
        self.server.get_request = lambda: (context.wrap_socket(self.server.socket.accept()[0], server_side=True), None)
        self.server.url = self.server.url.replace("http:", "https:")
        return files

    def test_the_clients_certificate_is_shown(self):
        files = self.secure_server("127.0.0.1")
        get(fast(self.server, verify=files[0], client_cert=files))
        self.assertTrue(self.server.requests[0].connection.getpeercert())

    def test_another_hosts_certificate_is_refused(self):
        files = self.secure_server("127.0.0.2")
        ours, theirs = (outcome(get, make(self.server, verify=files[0], client_cert=files)) for make in (fast, sdk))
        self.assertEqual((ours[0], ours, self.server.requests), (exceptions.SSLError, theirs, []))
