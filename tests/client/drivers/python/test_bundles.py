"""The calls of threads share requests, but neither delays nor outcomes."""

import contextlib
import json
import random
import signal
import threading
import time
from unittest import mock

from support import (CHUNKED, CLOSE, PATIENCE_S, SEED, DriverTest, add, answer, chunk, effort, eventually, fast, get, line, node, outcome,
                     refusal, sdk)
from botocore import exceptions
from botocore.credentials import Credentials
from fastpath_driver import _bundles, accelerate, status

QUOTA_OF_RETRIES = 100  # In the SDK's standard mode.


def echo(body):
    """An answer that shows whose it is."""
    return json.dumps(dict.fromkeys(("Item", "Attributes"), json.loads(body)["Key"])).encode()


def lines_for(request):
    return [line(number, echo(fields[4])) for number, fields in enumerate(request.lines)]


def whole(request):
    return CHUNKED + chunk(b"".join(reversed(lines_for(request)))) + chunk(b"")


def keys_of(futures):
    results = [future.result(PATIENCE_S) for future in futures]
    return [(result.get("Item") or result["Attributes"])["p"]["S"] for result in results]


class Abandoned(BaseException):
    pass


class Scripted(DriverTest):
    def setUp(self):
        super().setUp()
        self.without_delays()
        self.server.serve, self.serve_bundle = self.serve, whole
        self.connect(attempts=2)

    def connect(self, **settings):
        self.db = fast(self.server, **settings)
        get(self.db)

    def serve(self, request):
        if request.lines:
            return self.serve_bundle(request)
        if b"held" in request.body:
            self.arrived.set()
            self.released.wait()
        return answer(echo(request.body), Fastpath_Bundles="1, 2")

    def hold(self, call):
        self.arrived, self.released = self.event(), self.event()
        self.threads.submit(call, self.db, "held")
        self.assertTrue(self.arrived.wait(PATIENCE_S))
        self.server.requests = []

    @contextlib.contextmanager
    def gathering(self, call=get):
        """Calls gather behind a request that the server holds. Each releases `joined` once it has its place."""
        def join(lane, caller, inner=_bundles._Lane._join):
            bundle = inner(lane, caller)
            self.joined.release()
            return bundle

        self.hold(call)
        self.joined = threading.Semaphore(0)
        with mock.patch.object(_bundles, "GATHER_LIMIT_S", 3600), mock.patch.object(_bundles._Lane, "_join", join):
            yield
        self.released.set()

    def begin(self, key, call=get):
        future = self.threads.submit(call, self.db, key)
        self.assertTrue(self.joined.acquire(timeout=PATIENCE_S))
        return future

    def together(self, keys, call=get):
        with self.gathering(call):
            return [self.begin(key, call) for key in keys]

    def sizes(self):
        """Of the requests, with 0 for a single call."""
        return sorted((len(request.lines) for request in self.server.requests), reverse=True)

    def test_bundles_need_an_announcement_and_the_option(self):
        self.bundle_lone_calls()
        for announced, wanted in ((None, True), ("11", True), ("1", False)):
            self.server.script(answer(Fastpath_Bundles=announced))
            db = accelerate(sdk(self.server), bundles=wanted)
            get(db)
            get(db)
            self.assertEqual((self.sizes(), status(db).bundles), ([0, 0], False))

    def test_bundles_end_with_their_announcement(self):
        for reply, expected in ((answer(b"<html>", 503), True), (answer(), False)):
            self.server.script(reply)
            outcome(get, self.db)
            self.assertEqual(status(self.db).bundles, expected)

    def test_a_slow_request_does_not_hold_later_calls(self):
        self.hold(get)
        self.assertEqual(keys_of([self.threads.submit(get, self.db, "a")]), ["a"])

    def test_a_slow_call_does_not_hold_its_neighbours(self):
        def serve(request):
            yield CHUNKED
            for number in order:
                yield chunk(lines_for(request)[number])
                returned.acquire(timeout=2 * PATIENCE_S)

        self.serve_bundle = serve
        for order in ((0, 1, 2), (2, 1, 0), (0, 2, 1)):
            returned = threading.Semaphore(0)
            futures = self.together("012")
            for number in order:
                self.assertEqual(keys_of([futures[number]]), [str(number)])
                returned.release()
            self.assertEqual(self.sizes(), [3])

    def test_the_limits_of_a_bundle(self):
        for keys, most in (([str(number) for number in range(130)], 128), ([str(number) * 30_000 for number in range(10)], 8)):
            self.assertEqual(keys_of(self.together(keys)), keys)
            self.assertEqual(self.sizes()[0], most)

    def test_other_credentials_get_another_bundle(self):
        with self.gathering():
            futures = [self.begin("a"), self.begin("b")]
            self.db._request_signer._credentials = Credentials("other", "secret")
            futures.append(self.begin("c"))
        self.assertEqual((keys_of(futures), self.sizes()), (list("abc"), [2, 0]))

    def test_only_calls_without_a_whole_line_are_retried(self):
        def serve(request):
            received[:] = b"".join(lines_for(request))[:cut]
            return [CHUNKED + b"fff\r\n" + received, CLOSE]

        self.serve_bundle, received = serve, bytearray()
        for cut in range(0, 260, effort.amount(11, 1)):
            self.assertEqual(keys_of(self.together("abc", add)), list("abc"))
            bundle, *retries = self.server.requests
            self.assertCountEqual([(each.headers["amz-sdk-invocation-id"], each.headers["amz-sdk-request"], each.body) for each in retries],
                                  [(fields[1].decode(), "attempt=2", fields[4]) for fields in bundle.lines[received.count(b"\n"):]])

    def test_a_failed_bundle_costs_the_quota_one_retry(self):
        def serve(request):
            if request.headers["amz-sdk-request"] == "attempt=2":
                decided.wait()  # A success would refill the quota.
            return self.serve(request)

        keys, self.server.serve = [str(number) for number in range(_bundles.CALLS_LIMIT)], serve
        for mode, fault in (("standard", [CLOSE]), ("standard", answer(b"<html>", 502)), ("adaptive", [CHUNKED + chunk(b"0 2"), CLOSE])):
            self.connect(attempts=2, mode=mode)
            decided, self.serve_bundle = self.event(), lambda _: fault
            futures = self.together(keys, add)
            eventually("all have retried or failed", lambda: len(self.server.requests) + sum(each.done() for each in futures) > len(keys))
            decided.set()
            self.assertEqual((keys_of(futures), self.sizes()[0]), (keys, len(keys)))

    def test_later_retries_of_a_bundles_calls_pay(self):
        self.connect(attempts=1000)
        with self.gathering():
            futures = [self.begin(key) for key in "abc"]
            self.server.script(answer(b"<html>", 503))
        self.assertTrue(all(each.exception(PATIENCE_S).response["ResponseMetadata"]["RetryQuotaReached"] for each in futures))
        self.assertEqual(self.sizes(), [3] + [0] * (QUOTA_OF_RETRIES + 2))

    def test_a_long_line_does_not_use_up_the_timeout_of_its_neighbours(self):
        def feed(lines, data, inner=_bundles.Lines.feed):
            yield from inner(lines, data)
            if data:
                fed.release()

        def serve(request):
            first, second = lines_for(request)
            yield CHUNKED + chunk(first[:-5])
            fed.acquire(timeout=PATIENCE_S)
            clock.monotonic.return_value += 100
            yield chunk(first[-5:])
            fed.acquire(timeout=PATIENCE_S)
            time.sleep(0.1)
            yield chunk(second) + chunk(b"")

        self.connect(attempts=1, read_timeout=60)
        clock = self.enterContext(mock.patch.object(_bundles, "time", **{"monotonic.return_value": 0}))
        self.enterContext(mock.patch.object(_bundles.Lines, "feed", feed))
        self.serve_bundle, fed = serve, threading.Semaphore(0)
        self.assertEqual(keys_of(self.together("ab")), list("ab"))

    def test_a_bad_line_is_retried(self):
        for bad in (b"", b"nonsense\n", line(0), line(2), line(1).replace(b"{}", b"{ }"), line(1, status=503)):
            self.serve_bundle = lambda request: answer(lines_for(request)[0] + bad, Fastpath_Bundles=1)
            self.assertEqual((keys_of(self.together("ab")), self.sizes()), (list("ab"), [2, 0]), bad)

    def test_a_refused_bundle_costs_no_attempt_and_pauses_bundles(self):
        for refused in (refusal("SerializationException"), refusal("InvalidBundleException", Fastpath_Bundles=1), answer(b"<html>", 413)):
            self.connect(attempts=1)
            self.serve_bundle = lambda _: refused
            self.assertEqual((keys_of(self.together("ab", add)), self.sizes(), status(self.db).bundles), (list("ab"), [2, 0, 0], False))
        with mock.patch.object(_bundles, "time", **{"monotonic.return_value": _bundles.time.monotonic() + 61}):
            get(self.db)
        self.assertTrue(status(self.db).bundles)

    def test_calls_that_a_firewall_bars_as_a_bundle_pass_singly_as_retries(self):
        self.connect(attempts=1)
        self.serve_bundle = lambda _: answer(b"<html>", 403)
        self.assertEqual((keys_of(self.together("ab", add)), self.sizes(), status(self.db).bundles), (list("ab"), [2, 0, 0], False))
        bundle, *singles = self.server.requests
        self.assertCountEqual([(each.headers["amz-sdk-invocation-id"], each.headers["amz-sdk-request"]) for each in singles],
                              [(fields[1].decode(), "attempt=2") for fields in bundle.lines])

    def test_another_error_of_the_bundle_is_each_calls(self):
        self.serve_bundle = lambda _: refusal("UnrecognizedClientException", Fastpath_Bundles=1)
        for future in self.together("ab"):
            self.assertRegex(str(future.exception(PATIENCE_S)), "UnrecognizedClientException.* GetItem operation")
        self.assertEqual(self.sizes(), [2])

    def test_a_missing_line_times_out(self):
        self.connect(attempts=1)
        self.serve_bundle = lambda _: CHUNKED
        with self.gathering():
            futures = [self.begin("a"), self.begin("b")]
            self.db._fastpath_driver._process().bundler.transport.sdk.read_timeout_s = 0.05
        for future in futures:
            self.assertIsInstance(future.exception(PATIENCE_S), exceptions.ReadTimeoutError)

    def abandon(self, meanwhile):
        """Makes a write in the main thread, which a signal interrupts after `meanwhile`. Returns the result of that."""
        def handle(*_):
            if not handled.is_set():
                handled.set()
                raise Abandoned

        def interrupt():
            self.joined.acquire()
            result = meanwhile()
            # A signal just before a system call does not interrupt it.
            eventually("it is handled", lambda: signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1) or handled.wait(0.1))
            return result

        handled = threading.Event()
        self.addCleanup(signal.signal, signal.SIGUSR1, signal.SIG_IGN)
        signal.signal(signal.SIGUSR1, handle)
        future = self.threads.submit(interrupt)
        self.assertRaises(Abandoned, add, self.db, "abandoned")
        return future.result()

    def test_a_call_that_is_abandoned_in_the_queue_is_never_sent(self):
        for before, after in (("", "ab"), ("a", "b")):
            with self.gathering(add):
                futures = [self.begin(key, add) for key in before] + self.abandon(lambda: [self.begin(key, add) for key in after])
            self.assertEqual((keys_of(futures), self.sizes()), (list("ab"), [2]))

    def test_the_neighbours_of_an_interrupted_reader_go_on(self):
        def meanwhile():
            future = self.begin("a", add)
            self.released.set()
            eventually("the bundle has arrived", self.sizes)
            return future

        self.serve_bundle = lambda _: CHUNKED
        with self.gathering(add):
            future = self.abandon(meanwhile)
        self.assertEqual((keys_of([future]), self.sizes()), (["a"], [2, 0]))


class Real(DriverTest):
    def test_writes_of_many_threads_count_once_although_answers_are_cut(self):
        def serve(request):
            data = node().answer(request)
            return [data[:chance.randrange(len(data))], CLOSE] if chance.random() < 0.3 else data

        self.before_node()
        self.without_delays()
        self.bundle_lone_calls()
        chance, table, self.server.serve = random.Random(SEED), node().table(), serve
        db, count = fast(self.server, attempts=50, mode="legacy"), effort.amount(15, 500)
        for counts in self.threads.map(lambda key: [add(db, key, table)["Attributes"] for _ in range(count)] + [key], "abcdefghijklmnop"):
            self.assertEqual(counts[:-1], [{"p": {"S": counts[-1]}, "n": {"N": str(n + 1)}} for n in range(count)])
        self.assertGreaterEqual(status(db).calls.bundled, 16 * (count - 1))
