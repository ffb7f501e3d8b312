"""The day of a cut-over, from a source that bills, throttles and refuses like DynamoDB."""

import contextlib
import json
import math
import re
import signal
import subprocess
import threading
import time
import unittest
from collections.abc import Callable
from typing import Any

import aws_cli
import effort
import node
from proxies import Aws, Json, Proxy
from sides import PROGRAMS, SCHEMA, STREAM, Fastpath, Ledger, Mirror, MirrorTest, canonical, item_of, key_of

Step = Callable[[str, Json], object]


def saves(holds: Callable[[Json], object]) -> Step:
    return lambda operation, request: operation == "PutItem" and holds(json.loads(request["Item"]["state"]["S"]))


def switches_stream(on: bool) -> Step:
    return lambda operation, request: operation == "UpdateTable" and request["StreamSpecification"]["StreamEnabled"] == on


STEPS_THERE = dict(asked=saves(lambda state: state["wanted_by"]), holding=saves(lambda state: state["idle"]),
                   closing=saves(lambda state: state["closed_view"]), closed=switches_stream(False),
                   finished=saves(lambda state: state["phase"] == 5), opened=switches_stream(True),
                   watching=saves(lambda state: state["own_stream"]))
STEPS_BACK = dict(read_only=saves(lambda state: state["made_read_only"]),
                  **{name: STEPS_THERE[name] for name in ("closed", "opened", "finished")})


class Day(MirrorTest):
    old: Fastpath
    new: Fastpath

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.old, cls.new = (Fastpath(cls.folder / name, 1, cls.ends) for name in ("old", "new"))
        for side in (cls.old, cls.new):
            side.allow(read="*", write="*", manage="*")

    def begin(self, table: str, small_items: int = 0) -> Mirror:
        """Creates the old table. Each small item has about 200 bytes."""
        self.own = self.enterContext(contextlib.ExitStack())
        self.aws, self.target = Aws(self.old, self.own), Proxy(self.new.cluster.gateway_port(0), self.own)
        self.old.db.create_table(TableName=table, StreamSpecification=STREAM, **SCHEMA)
        self.ledger = Ledger(table)
        self.ledger.put(self.old, 0, 1, 2)
        self.add({number: dict(text=dict(S="x" * 185)) for number in range(1000, 1000 + small_items)})
        self.mirror = Mirror(table, self.old, self.new, self.folder, settle_s=20)
        self.mirror.variables |= dict(FASTPATH_MIRROR_FROM_ENDPOINT=self.aws.url, FASTPATH_MIRROR_TO_ENDPOINT=self.target.url)
        return self.mirror

    def add(self, attributes: dict[int, Json]) -> None:
        self.ledger.put_items(self.old, {number: key_of(number) | each for number, each in attributes.items()})

    def follow(self, *options: str) -> subprocess.Popen[bytes]:
        run = self.own.enter_context(self.mirror.running(*options))
        self.mirror.await_following()
        return run

    def await_equal(self, side: Fastpath) -> None:
        node.eventually(self.mirror.said, lambda: side.items(self.ledger.table) == self.ledger.items, interval_s=0.3)

    def forecast(self, *options: str, code: int = 0) -> Any:
        return json.loads(self.mirror.do("finish", "--dry-run", "--json", *options, code=code))

    def kill_after(self, step: Step, *command: str) -> None:
        """The step takes effect, but the command does not learn that."""
        started = threading.Event()
        self.aws.after = self.target.after = lambda operation, request: step(operation, request) and started.wait() and process.kill()
        with subprocess.Popen(self.mirror.words(*command), env=self.mirror.variables, stderr=subprocess.PIPE, text=True) as process:
            started.set()
            said = process.communicate()[1]
        self.aws.after = self.target.after = lambda operation, request: None
        self.assertEqual(process.returncode, -signal.SIGKILL, said)

    def bill(self, what: str) -> int:
        """Returns the read units at the old table since the last bill."""
        units = self.aws.billed.total()
        self.aws.billed.clear()
        print(f"{what}: {units} read units", flush=True)
        return units

    def turn(self) -> subprocess.Popen[bytes]:
        """Moves the table, and runs the reversed mirror."""
        run = self.follow("--enable-stream")
        self.mirror.do("finish")
        self.assertEqual(run.wait(), 0)
        self.mirror.do("reverse")
        return self.follow()

    def going_back(self) -> tuple[str, ...]:
        return "--read-only", "--trust-target", "--endpoints", self.new.cluster.endpoint


class Costs(Day):
    def test_a_comparison_costs_about_one_copy_in_both_directions(self) -> None:
        mirror = self.begin("costs", effort.amount(2000, 10_000))
        run = self.follow()
        copy = self.bill("the copy")
        mirror.do("verify")
        self.assertLess(self.bill("verify"), 1.5 * copy)
        forecast = self.forecast()
        self.bill(f"the dry run, which predicts {forecast['source_read_units']} units and {forecast['pause_seconds']} s")
        began = time.monotonic()
        mirror.do("finish")
        self.assertAlmostEqual(self.bill(f"finish in {time.monotonic() - began:.1f} s"), forecast["source_read_units"], delta=copy / 2)
        self.assertEqual(run.wait(), 0)

        mirror.do("reverse")
        self.old.db.delete_item(TableName="costs", Key=key_of(1))
        self.old.db.put_item(TableName="costs", Item=item_of(7, 1))
        limits = []
        self.aws.after = lambda operation, request: limits.append(request.get("Limit", 0))
        self.assertIn("2 differ", mirror.do("verify", "--from-read-units", "100", code=1))
        self.assertLess(self.bill("verify after reverse"), 1.5 * copy)
        self.assertLess(max(limits), 200, "a budget makes the pages small")
        self.assertEqual(list(self.folder.glob("fastpath-mirror-*")), [])

    def test_a_killed_verification_resumes_and_keeps_its_findings(self) -> None:
        mirror = self.begin("resumed", 1000)
        self.follow()
        copy = self.bill("the copy")
        self.new.db.put_item(TableName="resumed", Item=item_of(1, 99))
        self.new.db.put_item(TableName="resumed", Item=item_of(7, 1))

        def is_in_second_pass(operation: str, request: Json) -> object:
            time.sleep(1.1 if operation == "Scan" else 0)  # Progress is saved at most once a second.
            return saves(lambda state: state.get("verifying_pass"))(operation, request)
        self.kill_after(is_in_second_pass, "verify")
        self.bill("the killed verify")
        said = mirror.do("verify", code=1)
        self.assertIn("resuming", said)
        self.assertIn("1,003 items compared: 2 differ", said)
        self.assertLess(self.bill("the resumed verify"), copy / 4)

    def test_a_budget_above_the_capacity_is_told_and_throttling_loses_nothing(self) -> None:
        mirror = self.begin("throttled", 500)
        self.aws.capacity = 25
        self.follow("--read-units", "1000")
        self.assertIn("a capacity of 25 read units a second, but the budget is 1000", mirror.said())
        self.ledger.put(self.old, *range(effort.amount(75, 400)))
        self.await_equal(self.new)
        self.bill(f"with {self.aws.throttled} throttled reads")
        self.assertNotIn("a capacity of", mirror.do("verify", "--from-read-units", "20", notes=True))

    def test_throttled_writes_on_the_way_back_are_told_and_lose_nothing(self) -> None:
        mirror, count = self.begin("writes"), effort.amount(60, 400)
        self.aws.write_capacity.update({"": 100, "by_g": 20})
        self.turn()
        self.aws.paid_until["by_g"] = math.inf
        self.ledger.put(self.new, *range(1, count))
        self.ledger.delete(self.new, 0)
        node.eventually("a write is throttled", lambda: self.aws.throttled)
        self.aws.paid_until.clear()
        self.await_equal(self.old)
        print(f"{self.aws.written} write units, with {self.aws.throttled} throttled writes", flush=True)
        self.assertEqual(self.aws.written["by_g"], count + 2, "two entries have moved")
        mirror.do("verify")
        mirror.await_following()
        options = *self.going_back(), "--write-units", "50"
        for said in (mirror.said(), str(self.forecast(*options)["warnings"]), mirror.do("finish", *options, notes=True)):
            self.assertIn("a capacity of 20 write units", said)
        self.check_items(self.ledger, self.old, self.new)


class Finishing(Day):
    def test_a_dry_run_names_all_blockers_and_changes_nothing(self) -> None:
        mirror = self.begin("dry")
        self.follow()
        self.aws.allows = lambda operation, request: operation != "UpdateTable"
        self.old.cluster.fastpath("table", "add-index", "dry", "later", "--partition-key", "extra:S")
        blockers = str(self.forecast("--close-stream", "--read-only", code=1)["blockers"])
        for part in ("run `mirror verify`", "dynamodb:UpdateTable", "the index later", "needs a source in Fastpath"):
            self.assertIn(part, blockers)
        self.assertNotIn("LatestStreamArn", self.new.db.describe_table(TableName="dry")["Table"])

        self.aws.allows = lambda operation, request: True
        self.new.cluster.fastpath("table", "add-index", "dry", "later", "--partition-key", "extra:S")
        mirror.await_following()
        mirror.do("verify")
        holder = mirror.status()["process"]
        self.assertRegex(mirror.do("finish", "--dry-run", "--close-stream"), "(?s)only the latest writes.*pause +about.*ready +yes")
        self.assertEqual(mirror.status()["process"], holder)
        self.new.db.delete_item(TableName="dry", Key=key_of(1))
        self.assertIn("1 of the items differ", str(self.forecast("--close-stream", code=1)["blockers"]))

    def test_a_global_table_finishes_amid_other_regions_expiries(self) -> None:
        mirror = self.begin("global")
        self.aws.is_global = True
        self.old.cluster.fastpath("table", "update", "global", "--ttl", "until", "--ttl-grace", "2d")
        self.add({number: dict(until=dict(N=str(int(time.time()) - 3600))) for number in (7, 8)})
        self.follow()
        self.assertRegex(mirror.said(), "table update global --ttl-grace")
        mirror.do("verify")
        self.assertIn("global table", self.forecast("--close-stream")["reason"])
        self.assertFalse(self.forecast("--trust-stream")["compares_all"])
        # Another region's expiry looks like this deletion.
        self.aws.after = lambda operation, request: operation == "Scan" and self.ledger.delete(self.old, 7)
        mirror.do("finish", "--close-stream")
        self.ledger.delete(self.old, 8)
        self.check_items(self.ledger, self.old, self.new)
        self.assertEqual(mirror.status()["late_writes"], "none")
        self.ledger.delete(self.old, 1)
        self.assertIn("Stop that writer", mirror.do("finish", "--trust-stream", code=1))

    def test_a_later_grace_brings_the_items_that_had_expired(self) -> None:
        mirror = self.begin("grace")
        self.old.cluster.fastpath("table", "update", "grace", "--ttl", "until", "--ttl-grace", "9d")
        self.add({hours: dict(until=dict(N=str(int(time.time()) - hours * 3600))) for hours in (7, 8, 100)})
        del self.ledger.items[100]
        run = self.follow()
        mirror.do("verify")
        run.terminate()
        self.assertEqual(run.wait(), 0)
        self.new.cluster.fastpath("table", "update", "grace", "--ttl-grace", "2d")
        self.assertIn("2 differ", mirror.do("verify", code=1))
        self.assertIn("the target's grace", str(self.forecast(code=1)["blockers"]))
        run = self.follow()
        self.check_items(self.ledger, self.new)
        mirror.do("finish")
        self.assertEqual(run.wait(), 0)
        self.old.cluster.fastpath("table", "update", "grace", "--ttl-grace", "1s", "--yes")  # DynamoDB removes them when it likes.
        mirror.do("verify")
        mirror.do("reverse")
        self.follow()
        mirror.do("verify")
        self.assertEqual(mirror.status()["gaps"], 1)

    def test_items_with_invalid_keys_of_a_later_index_move(self) -> None:
        mirror = self.begin("misfits")
        values = [dict(NULL=True), dict(S=""), dict(N="1"), dict(S="valid")]
        self.add({number: dict(extra=values[number % 4], gone=dict(N="1")) for number in range(100, 260)})
        self.old.cluster.fastpath("table", "add-index", "misfits", "later", "--partition-key", "extra:S")
        self.kill_after(lambda operation, request: operation == "UpdateTable", "run", "--settle", "3")
        self.follow()
        self.check_items(self.ledger, self.new)
        self.assertEqual(self.new.schema("misfits"), self.old.schema("misfits"))
        self.assertEqual(self.new.db.scan(TableName="misfits", IndexName="later")["Count"], 40)
        changed = self.old.db.update_item(TableName="misfits", Key=key_of(100), UpdateExpression="SET added = :v REMOVE gone",
                                          ExpressionAttributeValues={":v": dict(S="new")}, ReturnValues="ALL_NEW")
        self.ledger.items[100] = canonical(changed["Attributes"])
        self.await_equal(self.new)
        mirror.do("verify")

    def test_vector_indexes_are_built_after_the_items(self) -> None:
        mirror = self.begin("vectors")
        self.add({number: dict(e=dict(L=[dict(N=str(number))] * (3 if number == 104 else 2)), shop=dict(S="a"), size=dict(N="1"))
                  for number in range(100, 110)})
        for index, *options in (["near", "--partition-key", "shop:S", "--filter", "size:N"], ["plain", "--keys-only"]):
            self.old.cluster.fastpath("table", "add-index", "vectors", index, "--vector=e", "--dimensions=2",
                                      "--distance=euclidean", *options)
        self.kill_after(lambda operation, request: "VectorIndexUpdates" in request, "run", "--settle", "3")
        self.check_items(self.ledger, self.new)
        self.follow()
        for index, *options in (["near", "--where", "shop = 'a' AND size = 1"], ["plain"]):
            old, new = (side.cluster.fastpath("item", "search", "vectors", index, "[104, 104]", *options) for side in (self.old, self.new))
            self.assertEqual((new, len(new.splitlines())), (old, 9))
        changed = self.old.db.update_item(TableName="vectors", Key=key_of(104), UpdateExpression="REMOVE #s",
                                          ExpressionAttributeNames={"#s": "size"}, ReturnValues="ALL_NEW")
        self.ledger.items[104] = canonical(changed["Attributes"])
        self.await_equal(self.new)
        mirror.do("verify")
        self.new.cluster.fastpath("table", "remove-index", "vectors", "plain")
        self.assertIn("the index plain: the source has vector, e with 2 dimensions", mirror.do("finish", "--close-stream", code=1))

    def test_a_killed_finish_is_repeated_without_a_scan(self) -> None:
        for name in effort.amount(["closed", "opened"], STEPS_THERE):
            mirror = self.begin(f"there_{name}")
            with self.subTest(name), self.own:
                run = self.follow()
                mirror.do("verify")
                self.kill_after(STEPS_THERE[name], "finish", "--close-stream")
                options = ["--close-stream"]
                if name in ("closed", "finished", "watching"):  # The source has no stream, or the command was complete.
                    self.assertIn("--trust-stream skips", self.forecast(*options)["reason"])
                    options.append("--trust-stream")
                if name in ("asked", "holding"):  # `run` takes the lease back.
                    mirror.await_following()
                self.assertFalse(self.forecast(*options)["compares_all"])
                self.bill(f"before the repetition at {name}")
                mirror.do("finish", *options)
                self.assertEqual((run.wait(), self.aws.billed["Scan"]), (0, 0))
                self.check_items(self.ledger, self.new)
                self.ledger.put(self.old, 7)
                self.assertEqual(mirror.status()["late_writes"], "found")

    def test_a_signal_does_not_end_finish_between_the_streams(self) -> None:
        mirror = self.begin("signal")
        self.follow()
        closed, signalled = threading.Event(), threading.Event()
        self.aws.after = lambda operation, request: STEPS_THERE["closed"](operation, request) and (closed.set(), signalled.wait())
        with subprocess.Popen(mirror.words("finish", "--close-stream"), env=mirror.variables, stderr=subprocess.PIPE) as process:
            node.eventually("the stream is closed", closed.is_set)
            process.terminate()
            told = any(b"going on until" in line for line in process.stderr or ())
            signalled.set()
            self.assertEqual((told, process.wait()), (True, 0))
        self.ledger.put(self.old, 7)
        self.assertEqual(mirror.status()["late_writes"], "found")

    @effort.only_long
    def test_a_killed_finish_is_told_and_leaves_a_person_time_to_repeat_it(self) -> None:
        mirror = self.begin("slowly")
        self.follow("--enable-stream")
        mirror.do("verify")
        self.bill("before the kill")
        self.kill_after(STEPS_THERE["closed"], "finish", "--close-stream")
        time.sleep(70)  # A person can take more than a minute.
        self.assertIn("An interrupted `finish`", mirror.do("status", code=1))
        mirror.do("finish", "--close-stream", "--trust-stream")
        self.assertEqual(self.aws.billed["Scan"], 0)

    @effort.only_long
    def test_a_write_after_a_killed_finish_is_copied_or_refuses_the_next(self) -> None:
        for name, step in STEPS_THERE.items():
            mirror = self.begin(f"written_{name}")
            with self.subTest(name), self.own:
                self.follow()
                mirror.do("verify")
                self.kill_after(step, "finish", "--close-stream")
                self.ledger.put(self.old, 7)
                if name in ("asked", "holding", "closing"):
                    mirror.do("finish", "--close-stream")
                    self.check_items(self.ledger, self.new)
                else:
                    self.assertIn("1 of the items differ", mirror.do("finish", "--close-stream", code=1))
                    mirror.do("finish", "--close-stream", code=1)

    @effort.only_long
    def test_a_killed_way_back_gives_the_handlers_no_write_of_the_mirror(self) -> None:
        for name, step in STEPS_BACK.items():
            mirror = self.begin(f"back_{name}")
            with self.subTest(name), self.own:
                run = self.follow()
                mirror.do("finish", "--close-stream")
                self.assertEqual(run.wait(), 0)
                mirror.do("verify")
                mirror.do("reverse")
                self.ledger.put(self.new, 7)
                self.follow()
                mirror.do("verify")
                self.kill_after(step, "finish", *self.going_back())
                self.assertNotIn("comparing all", mirror.do("finish", *self.going_back(), notes=True))
                self.check_items(self.ledger, self.old, self.new)
                self.assertEqual(self.old.cluster.fastpath("stream", "tail", mirror.table, "--from-start", "--no-follow"), "")


class LateWrites(Day):
    def test_a_write_between_the_streams_is_not_known_and_one_after_reverse_is_found(self) -> None:
        mirror = self.begin("between")
        run = self.follow()

        def write_once_finished(operation: str, request: Json) -> None:
            if STEPS_THERE["finished"](operation, request) and 7 not in self.ledger.items:
                self.ledger.put(self.old, 7)
        self.target.after = write_once_finished
        mirror.do("finish", "--close-stream")
        self.assertEqual(run.wait(), 0)
        self.assertRegex(mirror.do("status"), "late +not known.*\nhealth .*not known")
        self.assertEqual([mirror.status().get(name) for name in ("healthy", "health")], [False, "not known"])
        self.assertFalse(json.loads(mirror.do("status", "--strict", "--json", code=1))["healthy"])
        self.assertIn("1 differ", mirror.do("verify", code=1))
        self.ledger.put_items(self.new, {7: item_of(7, self.ledger.version)})
        mirror.do("verify")
        self.assertRegex(mirror.do("status", "--strict"), "late +no write.*\nhealth +ok")

        mirror.do("reverse")
        self.ledger.put(self.new, 1, 8)
        self.follow()
        self.old.db.put_item(TableName="between", Item=item_of(9, 1))
        mirror.await_page("/healthz", 503, "Stop that writer")
        self.assertEqual([key["s"] for key in mirror.status()["late_keys"]], [key_of(9)["s"]])
        self.assertIn("1 of the items differ", mirror.do("finish", *self.going_back(), code=1))

    def test_reverse_names_the_items_that_dynamodb_would_refuse(self) -> None:
        mirror = self.begin("refused")
        run = self.follow()
        mirror.do("finish", "--close-stream")
        self.assertEqual(run.wait(), 0)

        def nested(levels: int) -> Json:
            return dict(M=dict(a=nested(levels - 1))) if levels > 1 else dict(N="1")
        values = {11: nested(32), 12: nested(33), 13: dict(L=[dict(N="15")] * 120_000), 14: dict(L=[dict(N="1.5")] * 120_000)}
        for number, value in values.items():
            self.new.db.put_item(TableName="refused", Item=key_of(number) | dict(value=value))
        said = mirror.do("reverse", notes=True)
        for words in ("would refuse 2 of the items", "over 32 levels", "over 400 KiB"):
            self.assertIn(words, said)

    def test_a_stream_that_fails_to_open_or_is_closed_after_reverse_is_told(self) -> None:
        mirror = self.begin("unwatched")
        run = self.follow()
        self.aws.allows = lambda operation, request: not switches_stream(True)(operation, request)
        self.assertIn("lost unseen", mirror.do("finish", "--close-stream", code=3))
        self.aws.allows = lambda operation, request: True
        mirror.do("finish", "--close-stream")
        self.assertEqual(run.wait(), 0)
        mirror.do("reverse")
        self.follow()
        self.old.db.update_table(TableName="unwatched", StreamSpecification=dict(StreamEnabled=False))
        mirror.await_page("/healthz", 503, "cannot tell")
        self.assertIn("cannot tell", mirror.do("status", code=1))
        mirror.do("verify")
        mirror.await_following(("not known",))
        self.old.db.update_table(TableName="unwatched", StreamSpecification=STREAM)
        node.eventually("the new stream is watched", lambda: "Open one" not in mirror.status()["not_known"])
        mirror.do("verify")
        mirror.await_following()

    def test_a_late_write_that_the_mirror_overwrites_is_not_ok(self) -> None:
        mirror = self.begin("overwritten")
        self.old.db.update_table(TableName="overwritten", StreamSpecification=dict(StreamEnabled=False))
        run = self.turn()
        self.ledger.put(self.new, 1, 7)
        self.ledger.delete(self.new, 2)
        self.await_equal(self.old)
        self.assertRegex(mirror.do("status", "--strict"), "late +no write.*\nhealth +ok")

        run.terminate()
        self.assertEqual(run.wait(), 0)
        self.old.db.put_item(TableName="overwritten", Item=item_of(7, 99))
        self.ledger.put(self.new, 7)
        self.own.enter_context(mirror.running())
        mirror.await_following(("not known",))
        self.assertRegex(mirror.do("status"), r'late +not known.*"7\.5".*\nhealth +not known')
        mirror.await_page("/metrics", 200, 'healthy{table="overwritten"} 0', 'health_unknown{table="overwritten"} 1')
        mirror.await_page("/healthz", 200, "not known")
        mirror.do("verify")
        mirror.do("status", "--strict")
        mirror.await_page("/metrics", 200, 'healthy{table="overwritten"} 1', 'health_unknown{table="overwritten"} 0')

    def test_going_back_announces_a_stream_with_the_mirrors_writes(self) -> None:
        mirror = self.begin("announced")
        run = self.follow()
        self.aws.after = lambda operation, request: request.get("Segment") == 0 and self.ledger.put(self.old, 1)
        self.assertIn("still takes writes", mirror.do("finish", code=1))
        self.aws.after = lambda operation, request: None
        mirror.do("finish")
        self.assertEqual(run.wait(), 0)
        self.assertIn("remove its handlers", mirror.do("reverse", notes=True))
        self.ledger.put(self.new, 7)
        self.follow()
        mirror.do("verify")
        self.assertIn("the mirror's own writes", str(self.forecast(*self.going_back())["warnings"]))
        self.ledger.put(self.new, 8)
        for _ in ("first", "repeated"):
            self.assertIn("the mirror's own writes", mirror.do("finish", *self.going_back(), notes=True))
        self.check_items(self.ledger, self.old, self.new)


class Services(Day):
    def start(self, place: str, options: str, table: str = "standby") -> subprocess.Popen[bytes]:
        """Runs the unit's command in a folder of its own."""
        folder = self.folder / place
        folder.mkdir(exist_ok=True)
        (folder / "key").write_bytes(self.new.key_file.read_bytes())
        unit = (node.ROOT / "cluster/package/fastpath-mirror@.service").read_text(encoding="utf-8")
        line = re.findall("^ExecStart=/usr/bin/(.*)", unit, re.M)[0]
        program, *words = line.replace("$MIRROR", f"{table} {options}").replace("${CREDENTIALS_DIRECTORY}", ".").split()
        process = self.own.enter_context(subprocess.Popen(["setpriv", "--pdeathsig=KILL", PROGRAMS / program, *words], cwd=folder,
                                                          env=self.mirror.variables, stderr=subprocess.PIPE))
        self.own.callback(process.kill)
        return process

    def test_the_units_profile_asks_for_the_machines_role(self) -> None:
        mirror = self.begin("role")
        unit = (node.ROOT / "cluster/package/fastpath-mirror@.service").read_text(encoding="utf-8")
        (self.folder / "aws.config").write_text("\n".join(re.findall(r"^#   (\[.*|\w+ = .*)", unit, re.M)), encoding="utf-8")
        name, secret = self.old.key_file.read_text(encoding="utf-8").split()
        # This stands in for AWS's CLI, which would call itself if it read the same profile.
        (self.folder / "aws").write_text(f"""#!/bin/sh
            [ "$*" = 'configure export-credentials' ] && ! grep -q credential_process "$AWS_CONFIG_FILE" &&
            echo '{json.dumps(dict(Version=1, AccessKeyId=name, SecretAccessKey=secret))}'""", encoding="utf-8")
        (self.folder / "aws").chmod(0o755)
        mirror.variables = {name: value for name, value in mirror.variables.items() if not re.match("AWS_|.*FROM_KEY_FILE", name)}
        mirror.variables |= dict(HOME=str(self.folder), PATH=f"{self.folder}:/usr/bin:/bin", AWS_EC2_METADATA_DISABLED="true")
        self.assertIn("credential_process", mirror.do("run", code=2))
        mirror.variables["AWS_CONFIG_FILE"] = str(self.folder / "aws.config")
        with mirror.running():
            mirror.await_following()
        self.check_items(self.ledger, self.old, self.new)
        (self.folder / "aws").write_text("#!/bin/sh\nexit 253", encoding="utf-8")
        self.assertIn("exited with 253", mirror.do("run", code=1))  # After the code 2, systemd would not try again.

    @aws_cli.needed
    def test_the_real_cli_gives_its_key_to_the_documented_profiles(self) -> None:
        unit = (node.ROOT / "cluster/package/fastpath-mirror@.service").read_text(encoding="utf-8")
        page = (node.ROOT / "cluster/manual/use/TRIGGERS.md").read_text(encoding="utf-8")
        name, secret = self.old.key_file.read_text(encoding="utf-8").split()
        # These take the place of a role, so that the CLI asks no other host. Only the CLI reads ~/.boto.
        key = f"aws_access_key_id = {name}\naws_secret_access_key = {secret}\n"
        for profile, config, boto in (("default", "\n".join(re.findall(r"^#   (\[.*|\w+ = .*)", unit, re.M)), f"[Credentials]\n{key}"),
                                      ("prod", re.findall("```ini\n(.*?)```", page, re.S)[0] + f"[profile source]\n{key}", "")):
            mirror = self.begin(f"cli_{profile}")
            with self.subTest(profile), self.own:
                home = self.folder / profile
                (home / ".aws").mkdir(parents=True)
                (home / ".aws/config").write_text(config, encoding="utf-8")
                (home / ".boto").write_text(boto, encoding="utf-8")
                mirror.variables = {each: value for each, value in mirror.variables.items() if not re.match("AWS_|.*FROM_KEY_FILE", each)}
                mirror.variables |= dict(HOME=str(home), PATH=str(home), AWS_EC2_METADATA_DISABLED="true")
                if profile != "default":
                    mirror.variables["AWS_PROFILE"] = profile
                self.assertIn("exited with 127", mirror.do("run", "--once", code=1))  # There is no key without the CLI.
                mirror.variables["PATH"] = f"{aws_cli.FOLDER}:/usr/bin:/bin"
                self.follow()
                self.check_items(self.ledger, self.old, self.new)

    def await_line(self, process: subprocess.Popen[bytes], text: str) -> None:
        assert process.stderr
        self.assertTrue(any(text.encode() in line for line in process.stderr), text)

    def test_a_standby_with_older_options_keeps_the_newer_ones(self) -> None:
        mirror = self.begin("standby")
        self.aws.capacity = 50  # Each holder then tells its budget.
        forgotten = self.start("forgotten", "")
        mirror.await_following()
        edited = self.start("edited", "--read-units 70 --settle 80")
        self.await_line(edited, "waiting")
        self.assertIn("would change --read-units from unset to 70", mirror.do("status"))
        forgotten.terminate()
        self.await_line(edited, "the budget is 70")
        forgotten = self.start("forgotten", "")
        self.await_line(forgotten, "waiting")
        edited.terminate()
        self.await_line(forgotten, "the budget is 70")
        mirror.await_following()
        self.assertIn("outdated options, so it did not change --read-units from 70 to unset, --settle from 80 to 60", mirror.do("status"))
        self.assertIn("cannot stand by", mirror.do("run", "--once", code=1))

    def test_an_old_pod_does_not_undo_a_rollout(self) -> None:
        mirror = self.begin("pods")
        self.aws.capacity = 50

        def holds(place: str, options: str, *budgets: int) -> str:
            process = self.start(place, options, "pods")
            assert process.stderr
            told = (int(found[1]) for line in process.stderr if (found := re.search(rb"the budget is (\d+)", line)))
            self.assertEqual(tuple(next(told) for _ in budgets), budgets)
            mirror.await_following()
            status = mirror.do("status")
            process.terminate()
            process.wait()
            return status

        holds("pod1", "--read-units 60", 60)
        holds("pod2", "--read-units 70", 70)
        self.assertIn("pod3 has replaced options", holds("pod3", "--read-units 60 --rollback-after 3600", 70))
        self.assertIn("pod3 has changed --read-units from 70 to 60", holds("pod3", "--read-units 60 --rollback-after 1", 70, 60))
        holds("pod4", "--read-units 70 --use-options", 70)


if __name__ == "__main__":
    unittest.main()
