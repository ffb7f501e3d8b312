"""Each failure of a handler, a webhook or a worker, with a real node."""

import hashlib
import hmac
import http.server
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys
import threading
import time
import unittest
from typing import Any

from node import ROOT, ask, eventually, free_ports, has_ended
from workers import Json, OneNode, Worker, events_in, ids_of, runtime

SECRET = "the secret of this webhook"
SHIFTED_CLOCK = os.environ.get("FASTPATH_SHIFTED_CLOCK", "")


def stored_in(place: pathlib.Path) -> list[list[str]]:
    return [event for file in sorted(place.glob("*.json")) for event in ids_of(events_in(file))]


class Handlers(OneNode):
    def hanging(self) -> list[int]:
        """Waits for a handler that hangs, and returns its id and its child's."""
        file = self.here / "hanging"
        return [int(pid) for pid in eventually("a handler hangs", lambda: file.exists() and file.read_text().split())[:2]]

    def all_end(self, pids: list[int]) -> None:
        eventually("the handler and its child have ended", lambda: all(map(has_ended, pids)))

    def test_a_process_that_exits_or_gives_no_response_is_replaced(self) -> None:
        for way, words in (("exit", "the handler exited with 7"), ("stray", "gave no response")):
            self.put(way, do=way)
            worker = self.start()
            worker.says(words)
            self.mend()
            eventually("it is handled", lambda: [way] in self.events())
            self.assertEqual(worker.end(), 0)
            (self.here / "mended").unlink()

    def test_a_process_that_takes_too_long_is_killed_with_its_children(self) -> None:
        self.put("a", do="hang")
        worker = self.start("--timeout", "1")
        self.all_end(self.hanging())
        worker.says("longer than --timeout")
        self.mend()
        self.handles("a")

    def test_a_worker_that_inherits_orphans_leaves_no_zombies(self) -> None:
        as_in_a_container = "import ctypes, os, sys; ctypes.CDLL(None).prctl(36, 1, 0, 0, 0); os.execv(sys.argv[1], sys.argv[1:])"
        self.put("a", do="hang")
        worker = Worker(self.here, [sys.executable, "-c", as_in_a_container, *self.command("--concurrency", "1", *runtime(self.here))])
        self.addCleanup(worker.end, signal.SIGKILL)
        pids = self.hanging()
        os.kill(pids[0], signal.SIGKILL)
        worker.says("shard 1: the handler")
        self.assertEqual([pid for pid in pids if os.path.exists(f"/proc/{pid}")], [])

    def test_a_killed_worker_leaves_no_process_and_its_successor_repeats_the_batch(self) -> None:
        self.put("a", do="hang")
        worker = self.start()
        pids = self.hanging()
        worker.end(signal.SIGKILL)
        self.all_end(pids)
        self.mend()
        self.start()
        self.handles("a")

    def test_a_worker_that_loses_its_lease_kills_the_invocation_and_spends_no_retry(self) -> None:
        self.put("a", do="hang")
        worker = self.start("--retries", "0", "--on-failure", "discard")
        pids = self.hanging()
        self.node.process.send_signal(signal.SIGSTOP)
        try:
            self.all_end(pids)
            worker.shows("503")
        finally:
            self.mend()
            self.node.process.send_signal(signal.SIGCONT)
        self.handles("a")
        worker.shows("200 ok")

    def test_sigterm_lets_the_invocation_end_and_saves_its_position(self) -> None:
        self.put("a", do="wait")
        worker = self.start()
        eventually("the handler has the event", lambda: self.events("seen"))
        worker.process.terminate()
        worker.shows("stopping")
        self.mend()
        self.assertEqual(worker.process.wait(60), 0)
        self.assertEqual((self.events(), self.behind()), ([["a"]], 0))

    def test_a_handler_that_cannot_start_spends_no_retries(self) -> None:
        (self.here / "broken").touch()
        self.put("a")
        worker = self.start("--retries", "0", "--on-failure", "discard")
        worker.says("no such module")
        worker.shows("503 the handler has not started")
        self.assertNotIn("delivering", worker.log())
        (self.here / "broken").unlink()
        worker.says("delivering")
        self.handles("a")
        worker.shows("200 ok")

    def test_a_command_that_asks_for_no_event_is_not_delivering(self) -> None:
        for command in (["false"], ["true"], ["sleep", "600"]):
            with self.subTest(command):
                worker = self.launch("--concurrency=1", "--", *command)
                worker.shows("503 the handler has not started")
                self.assertEqual(worker.end(), 0)
                self.assertNotIn("delivering", worker.log())

    def test_a_record_that_always_fails_is_found_and_stored_before_the_position_moves(self) -> None:
        failures = self.here / "failures"
        (self.here / "broken").touch()
        self.put("a", "b")
        self.put("bad", do="throw")
        self.put("c", "d")
        worker = self.start("--bisect", "--retries", "1", "--on-failure", failures)
        failures.rmdir()
        (self.here / "broken").unlink()
        eventually("the record is spent", lambda: self.events("seen").count(["bad"]) == 2)
        worker.says("--on-failure: cannot")
        self.assertEqual((self.events(), self.behind()), ([["a", "b"]], 5))
        failures.mkdir()
        self.handles("a", "b", "c", "d")
        self.assertEqual(stored_in(failures), [["bad"]])
        self.assertEqual(worker.metric("records_total", "stored"), 1)
        worker.shows("503 records were given up")

    def test_old_records_go_to_s3(self) -> None:
        port = free_ports(1)
        server = subprocess.Popen(["setpriv", "--pdeathsig=KILL", sys.executable, "-B",
                                   ROOT / "bench/backup_parts/far_s3.py", str(port), "0"])
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        eventually("S3 listens", lambda: self.enterContext(socket.socket()).connect_ex(("127.0.0.1", port)) == 0)
        self.put("bad", do="throw")
        worker = self.start("--max-age", "1", "--on-failure", "s3://bucket/failed", "--s3-endpoint", f"http://127.0.0.1:{port}")
        worker.says("older than --max-age")
        name = re.findall(r"s3:/(/bucket/failed/\S+)", worker.log())[0]
        self.assertEqual(ids_of([json.loads(ask(port, name)[1])["Records"]]), [["bad"]])
        eventually("the position has moved", lambda: self.behind() == 0)

    @unittest.skipUnless(SHIFTED_CLOCK, "FASTPATH_SHIFTED_CLOCK is not set")
    def test_a_wrong_date_of_the_worker_makes_no_record_too_old(self) -> None:
        self.put("a")
        self.start("--max-age", "1h", "--on-failure", "discard", LD_PRELOAD=SHIFTED_CLOCK, RELEASE_CLOCK_SHIFT_S="40000000")
        self.handles("a")

    def test_trimmed_records_end_the_command_unless_it_accepts_gaps(self) -> None:
        self.assertEqual(self.start().end(), 0)
        self.put("lost")
        self.node.fastpath("table", "update", self.table, "--stream-keep", "1s")
        eventually("the record is trimmed", lambda: "GAP" in self.node.fastpath("stream", "groups", self.table), interval_s=0.3)
        self.node.fastpath("table", "update", self.table, "--stream-keep", "1h")
        self.put("kept")
        worker = self.launch(*runtime(self.here))
        self.assertEqual(worker.process.wait(60), 1)
        self.assertIn("--accept-gaps", worker.log())
        self.assertEqual(self.events("seen"), [])
        worker = self.start("--accept-gaps")
        self.handles("kept")
        self.assertEqual((worker.metric("gaps_total"), worker.metric("skipping")), (1, 1))

    def change_view(self, view: str) -> None:
        for each in ("off", view):
            self.node.fastpath("table", "update", self.table, "--stream", each)

    def test_a_filter_on_an_image_that_the_stream_lacks_skips_no_record(self) -> None:
        options = ["--accept-gaps", "--filter", '{"$or":[{"dynamodb":{"OldImage":{"id":{"S":["a"]}}}},{"eventName":["REMOVE"]}]}']
        worker = self.start(*options)
        self.assertNotIn("warning", worker.log())
        self.change_view("new")
        self.put("a")
        worker.says("INVALID: --filter looks at OldImage")
        self.assertEqual(worker.process.wait(), 1)
        self.assertEqual(self.launch(*options, *runtime(self.here)).process.wait(), 1)
        self.start("--accept-gaps")
        self.handles("a")

    def test_only_a_new_reader_is_told_that_it_leaves_out_earlier_streams(self) -> None:
        self.put("a")
        self.change_view("new")
        self.assertIn("--earlier 1", self.start().log())
        self.assertNotIn("--earlier 1", self.start().log())
        self.assertIn("--earlier 1", self.node.run("stream", "tail", self.table, "--no-follow").stderr)


class Lanes(OneNode):
    def start_lanes(self, *options: Any) -> Worker:
        worker = self.launch("--concurrency=3", "--parallelization-factor=3", "--lease=3", "--timeout=5m", *options, *runtime(self.here))
        worker.says("delivering")
        return worker

    def test_batches_of_one_shard_run_at_once_and_sigterm_lets_all_end(self) -> None:
        for version in "12":  # A put that changes nothing leaves no record.
            self.put(*"abc", do="wait", version=version)
        worker = self.start_lanes("--batch-size=2")
        expected = {("a", "a"), ("b", "b"), ("c", "c")}
        eventually("three handlers have an event", lambda: set(map(tuple, self.events("seen"))) == expected)
        worker.process.terminate()
        worker.shows("stopping")
        self.mend()
        self.assertEqual(worker.process.wait(60), 0)
        self.assertEqual((set(map(tuple, self.events())), self.behind()), (expected, 0))

    def test_a_failing_lane_keeps_the_position_and_its_items_later_records(self) -> None:
        self.put("bad", do="throw")
        self.put("bad", "a")
        for how in (signal.SIGTERM, signal.SIGKILL):
            worker = self.start_lanes("--batch-size=1")
            self.handles("a")
            worker.shows("503 the delivery of shard")
            worker.end(how)
            self.assertEqual((set(sum(self.events(), [])), self.behind()), ({"a"}, 3))
            (self.here / "handled").unlink()
        self.mend()
        self.start_lanes("--batch-size=1")
        eventually("the position has moved", lambda: self.behind() == 0)
        self.handles("a", "bad")

    def test_filters_and_bisecting_leave_out_only_their_records(self) -> None:
        self.put("bad", do="throw")
        self.put("skip", *"abcdefgh")
        self.start_lanes("--bisect", "--retries=1", "--on-failure", self.here / "failures",
                         "--filter", '{"dynamodb":{"Keys":{"id":{"S":[{"anything-but":["skip"]}]}}}}')
        eventually("the position has moved", lambda: self.behind() == 0)
        self.handles(*"abcdefgh")
        self.assertEqual(set(sum(stored_in(self.here / "failures"), [])), {"bad"})

    def test_a_factor_above_the_concurrency_is_refused(self) -> None:
        worker = self.launch("--parallelization-factor=5", *runtime(self.here))
        self.assertEqual(worker.process.wait(60), 2)
        self.assertIn("needs at least that --concurrency, which is 4", worker.log())


class Shards(OneNode):
    groups = 2

    def test_a_failing_shard_waits_and_says_so_while_the_other_goes_on(self) -> None:
        self.put("bad", do="throw")
        worker = self.start()
        worker.says("as asked")
        ids = [f"k{n}" for n in range(20)]
        self.put(*ids)
        eventually("the other shard goes on", self.events)
        worker.shows("503 the delivery of shard")
        self.assertEqual((worker.metric("healthy"), worker.metric("failing_shards")), (0, 1))
        self.assertLess(len(sum(self.events(), [])), len(ids))
        self.mend()
        self.handles("bad", *ids)
        worker.shows("200 ok")
        eventually("the backlog is gone", lambda: worker.metric("backlog_records") == 0)
        rules = (ROOT / "cluster/monitoring/trigger_alerts.yml").read_text(encoding="utf-8")
        for name in re.findall(r"fastpath_trigger_(\w+)", rules):
            worker.metric(name)


class Receiver(http.server.BaseHTTPRequestHandler):
    """Checks signatures as the manual says, and gives the statuses of `server.script`, and then 200. 0 is no answer."""

    protocol_version = "HTTP/1.1"
    server: Any

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        stamp = self.headers["Fastpath-Timestamp"]
        expected = hmac.new(SECRET.encode(), stamp.encode() + b"." + body, hashlib.sha256).hexdigest()
        signed = hmac.compare_digest(expected, self.headers["Fastpath-Signature"]) and abs(time.time() - int(stamp)) < 300
        self.server.posts.append((self.path, signed, ids_of([json.loads(body)["Records"]])[0]))
        status = self.server.script.pop(0) if self.server.script else 200
        if status != 0:
            self.send_response(status)
            self.send_header("Location", "/elsewhere")
            self.send_header("Content-Length", "0")
            self.end_headers()

    def log_message(self, *_: Any) -> None:
        pass


class Webhooks(OneNode):
    def setUp(self) -> None:
        super().setUp()
        self.port = free_ports(1)
        self.url = f"http://127.0.0.1:{self.port}/hook?token=hidden"
        self.posts: list[tuple[str, bool, list[str]]] = []
        (self.here / "secret").write_text(SECRET + "\n")

    def serve(self, *script: int) -> Any:
        server: Any = http.server.ThreadingHTTPServer(("127.0.0.1", self.port), Receiver)
        server.script, server.posts = list(script), self.posts
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return server

    def test_an_absent_or_throttling_server_and_a_redirect_spend_no_retries(self) -> None:
        self.put("a")
        worker = self.launch("--url", self.url, "--secret-file", self.here / "secret", "--timeout", "60", "--retries", "0",
                             "--on-failure", "discard")
        worker.says("the webhook gave no answer")
        self.serve(429, 307)
        eventually("the record is handled", lambda: worker.metric("records_total", "handled") == 1)
        self.assertEqual(self.posts, [("/hook?token=hidden", True, ["a"])] * 3)
        self.assertEqual(worker.end(), 0)
        self.assertNotRegex(worker.log(), f"{SECRET}|hidden")

    def test_a_server_must_be_reached_before_the_first_record(self) -> None:
        worker = self.launch("--url", self.url, "--timeout=60", "--retries=0", "--on-failure=discard", FASTPATH_WEBHOOK_SECRET=SECRET)
        worker.shows("503 the webhook has not been reached")
        self.assertNotIn("delivering", worker.log())
        server = self.serve()
        worker.says("delivering")
        worker.shows("200 ok")
        self.assertEqual(self.posts, [])
        server.shutdown()
        server.server_close()
        self.put("a")
        worker.shows("503 the delivery of shard")
        self.serve()
        eventually("no retry was spent", lambda: worker.metric("records_total", "handled") == 1)

    def test_an_error_and_a_timeout_spend_retries(self) -> None:
        self.serve(500, 0)
        self.put("a")
        worker = self.launch("--url", self.url, "--timeout", "2", "--retries", "1", "--on-failure", "discard",
                             FASTPATH_WEBHOOK_SECRET=SECRET)
        worker.says("They are discarded")
        self.put("b")
        eventually("the next record arrives", lambda: len(self.posts) >= 3)
        self.assertEqual([post[1:] for post in self.posts[:3]], [(True, ["a"]), (True, ["a"]), (True, ["b"])])


class Rollouts(OneNode):
    groups = 2

    def test_a_worker_with_a_wrong_target_takes_neither_shards_nor_the_filters(self) -> None:
        working = self.start()
        working.shows("200 ok", "/readyz")
        place = self.here / "new"
        place.mkdir()
        (place / "broken").touch()
        other_filter = ["--concurrency", "1", "--filter", '{"eventName":["INSERT"]}']
        handler = self.launch(*other_filter, *runtime(place), cwd=place)
        webhook = self.launch(*other_filter, "--url", f"http://127.0.0.1:{free_ports(1)}/", cwd=self.top, FASTPATH_WEBHOOK_SECRET=SECRET)
        handler.shows("503 the handler has not started", "/readyz")
        webhook.shows("503 the webhook has not been reached", "/readyz")
        self.put(*"abcdefgh")
        self.handles(*"abcdefgh")
        self.assertEqual(working.health("/readyz"), "200 ok")
        self.assertNotIn("joined the group", handler.log() + webhook.log())
        (place / "broken").unlink()
        handler.shows("200 ok", "/readyz")
        working.shows("503 the group has a newer --filter", "/readyz")

    def test_only_failures_before_the_first_success_make_a_worker_unready(self) -> None:
        self.put("a", do="throw")
        worker = self.start()
        worker.shows("503 all deliveries of this worker have failed", "/readyz")
        self.mend()
        worker.shows("200 ok", "/readyz")
        (self.here / "mended").unlink()
        self.put("b", do="throw")
        worker.shows("fails")
        self.assertEqual(worker.health("/readyz"), "200 ok")

    def test_a_key_that_may_not_read_the_stream(self) -> None:
        self.start().shows("200 ok", "/readyz")
        key = self.here / "blind.key"
        self.node.fastpath("key", "create", self.table, "--read", "fastpath_streams", "--write", "*", "--manage", "*", "--out", key)
        worker = self.launch("--concurrency", "1", *runtime(self.here), cwd=None, FASTPATH_KEY_FILE=str(key))

        def has_ended_unready() -> bool:
            self.assertNotIn("200", worker.health("/readyz")[:3])
            return worker.process.poll() is not None
        eventually("the worker ends", has_ended_unready)


class Mistakes(OneNode):
    def test_wrong_options_are_refused_before_the_group_exists(self) -> None:
        url: list[Any] = ["--url", "http://127.0.0.1:1"]
        cases: list[tuple[int, str, list[Any]]] = [
            (2, "name one target", []),
            (2, "name one target", [*url, "--", "true"]),
            (2, 'unexpected "true"', ["true"]),
            (2, "no program", ["--", "no-such-handler"]),
            (2, "at least 16 bytes", url),
            (2, "at least 16 bytes", [*url, "--secret-file", os.devnull]),
            (2, "--url", ["--url", "ftp://127.0.0.1"]),
            (2, "need --on-failure", ["--retries", "0", "--", "true"]),
            (2, "need --on-failure", ["--max-age", "1h", "--", "true"]),
            (2, "gets no record", ["--on-failure", "discard", "--", "true"]),
            (2, "longer than --window", ["--max-age", "5", "--window", "5", "--on-failure", "discard", "--", "true"]),
            (2, '"wildcard"', ["--filter", '{"eventName":[{"wildcard":"*"}]}', "--", "true"]),
            (2, "needs its type", ["--filter", '{"dynamodb":{"NewImage":{"stage":["paid"]}}}', "--", "true"]),
            (2, "no ARN", ["--retries", "0", "--on-failure", "arn:aws:sqs:us-east-1:000000000000:failed", "--", "true"]),
            (2, "--timeout", ["--timeout", "nan", "--", "true"]),
            (1, "--on-failure", ["--retries", "0", "--on-failure", f"{os.devnull}/below", "--", "true"])]
        for code, words, options in cases:
            with self.subTest(options):
                done = subprocess.run(self.command(*options), capture_output=True, text=True, check=False, timeout=60)
                self.assertEqual(done.returncode, code, done.stderr)
                self.assertIn(words, done.stderr)
        self.assertEqual(self.node.run("stream", "trigger", self.table, "--group", "a b", "--", "true").returncode, 2)
        groups: list[Json] = json.loads(self.node.fastpath("--json", "stream", "groups", self.table))
        self.assertEqual(groups, [])

    def test_a_deleted_table_ends_the_command(self) -> None:
        worker = self.start()
        self.call("DeleteTable", TableName=self.table)
        self.assertEqual(worker.process.wait(60), 1, worker.log())

    def test_a_group_does_not_take_its_position_to_a_later_table_of_the_name(self) -> None:
        worker = self.start()
        self.put("a", "b", "c")
        self.handles("a", "b", "c")
        self.assertEqual(worker.end(), 0)
        self.node.fastpath("table", "delete", self.table)
        self.node.fastpath("table", "create", self.table, "--partition-key", "id:S", "--stream", "both")
        self.put("d", "e")
        before = self.node.items(self.table)
        worker = self.start()
        self.assertEqual(worker.process.wait(60), 1, worker.log())
        self.assertIn("a new stream replaced", worker.log())
        self.start("--accept-gaps")
        self.handles(*"abcde")
        self.assertEqual(self.node.items(self.table), before)


if __name__ == "__main__":
    unittest.main()
