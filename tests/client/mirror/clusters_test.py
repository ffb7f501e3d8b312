"""`fastpath mirror` between two real clusters, judged by the test's own record of acknowledged writes."""

import concurrent.futures
import contextlib
import os
import random
import re
import signal
import subprocess
import threading
import time
import unittest
from collections.abc import Iterator

import effort
import node
from sides import PROGRAMS, SCHEMA, STREAM, Fastpath, Ledger, Mirror, MirrorTest, item_of, key_of

SEED = int(os.environ.get("FASTPATH_SEED", random.getrandbits(32)))
ITEMS = effort.amount(400, 20_000)
CLOCKS_DIFFER_S = 2  # The mirror may take a write for its own if it is this close to one.


@contextlib.contextmanager
def writing(ledger: Ledger, side: Fastpath) -> Iterator[None]:
    ended, chance = threading.Event(), random.Random(SEED + ledger.version)

    def write() -> None:
        for _ in effort.turns(ended.is_set, 0.2):
            ledger.put(side, *chance.sample(range(ITEMS + 50), 4))
            ledger.delete(side, chance.randrange(ITEMS))

    with concurrent.futures.ThreadPoolExecutor() as threads:
        writer = threads.submit(write)
        try:
            yield
        finally:
            ended.set()
        writer.result()


class Clusters(MirrorTest):
    nodes: int
    old: Fastpath
    new: Fastpath

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        print(f"FASTPATH_SEED={SEED}", flush=True)
        cls.old, cls.new = (Fastpath(cls.folder / name, cls.nodes, cls.ends) for name in ("old", "new"))

    def begin(self, table: str, items: int) -> tuple[Ledger, Mirror]:
        self.old.db.create_table(TableName=table, StreamSpecification=STREAM, Tags=[dict(Key="team", Value="pay")], **SCHEMA)
        self.old.db.update_time_to_live(TableName=table, TimeToLiveSpecification=dict(Enabled=True, AttributeName="until"))
        self.old.allow(read=table)
        self.new.allow_as_first_target(table)
        ledger = Ledger(table)
        ledger.put(self.old, *range(items))
        return ledger, Mirror(table, self.old, self.new, self.folder)


class Faults(Clusters):
    nodes = 3

    def disturb(self, source: Fastpath, target: Fastpath) -> None:
        """The mirror talks to the first node of each cluster."""
        for turn in range(effort.amount(1, 3)):
            source.split()
            for side, victim in ((target, turn), (source, turn + 1)):
                side.cluster.kill_node(victim % 3)
                side.cluster.start()

    def test_there_and_back_under_writes_splits_and_kills(self) -> None:
        ledger, mirror = self.begin("shop", ITEMS)
        with contextlib.ExitStack() as mirroring:
            with writing(ledger, self.old):
                with mirror.running("--write-units", "60"):
                    node.eventually("the copy has begun", lambda: mirror.status().get("scanned_items"), interval_s=0.3)
                # The last write of the killed process may still land, and is a sign of life.
                node.eventually("it counts as stopped", lambda: mirror.status()["state"] == "stopped")
                self.assertIn("its process is silent", mirror.do("status", code=1))
                self.old.split()
                run = mirroring.enter_context(mirror.running())
                mirror.await_following()
                self.disturb(self.old, self.new)
                mirror.await_following()
                self.assertIn("no difference", mirror.do("verify"))
            self.assertIn("the cluster that has the source",
                          mirror.do("finish", "--read-only", "--endpoints", self.new.cluster.endpoint, code=1))
            mirror.do("finish", "--read-only", "--endpoints", self.old.cluster.endpoint)
            self.assertEqual(run.wait(), 0)
        self.check_items(ledger, self.old, self.new)
        self.assertIn("READ_ONLY", self.old.cluster.run("--typed", "item", "put", "shop", '{"p":{"B":"AA=="},"s":{"N":"1"}}').stderr)
        self.assertEqual(self.new.schema("shop"), self.old.schema("shop"))
        self.assertEqual(self.new.db.describe_time_to_live(TableName="shop")["TimeToLiveDescription"]["AttributeName"], "until")
        told = self.new.db.describe_table(TableName="shop")["Table"]
        self.assertEqual(told["StreamSpecification"], STREAM)
        self.assertEqual(self.new.db.list_tags_of_resource(ResourceArn=told["TableArn"])["Tags"], [dict(Key="team", Value="pay")])

        self.old.allow(read="shop", write="shop")
        with contextlib.ExitStack() as mirroring:
            with writing(ledger, self.new):
                self.new.split()
                mirror.do("reverse", "--endpoints", self.old.cluster.endpoint)
                with mirror.running():
                    mirror.await_following(("ok", "not known"))  # On a slow machine it can lag, and stop counting.
                run = mirroring.enter_context(mirror.running())
                self.disturb(self.new, self.old)
            mirror.do("finish", "--close-stream")
            self.assertEqual(run.wait(), 0)
        self.check_items(ledger, self.old, self.new)
        self.assertEqual(mirror.status()["gaps"], 0)
        self.assertNotIn("fastpath_mirrors", self.old.db.list_tables()["TableNames"])
        mirror.do("drop")
        self.assertIn("there is no mirror", mirror.do("status", code=1))


class Commands(Clusters):
    nodes = effort.amount(1, 3)

    def test_a_record_that_a_child_lost_before_it_was_listed_is_a_gap(self) -> None:
        ledger, mirror = self.begin("trimmed", 30)
        with mirror.running() as run:
            mirror.await_following()
            alerts = (node.ROOT / "cluster/monitoring/mirror_alerts.yml").read_text(encoding="utf-8")
            mirror.await_page("/metrics", 200, *(f'{name}{{table="trimmed"}} {int("unknown" not in name)}\n'
                                                 for name in re.findall(r"fastpath_mirror_\w+", alerts)))
            mirror.await_page("/healthz", 200)
            run.send_signal(signal.SIGTERM)
            self.assertEqual(run.wait(), 0)
        self.assertIn("no process runs it", mirror.do("status", code=1))
        self.old.split(every_group=True)
        ledger.put(self.old, 1000)
        self.old.cluster.fastpath("table", "update", "trimmed", "--stream-keep", "1s")

        def is_trimmed() -> bool:
            tail = self.old.cluster.run("stream", "tail", "trimmed", "--from-start", "--no-follow")
            return tail.returncode == 0 and not tail.stdout
        node.eventually("the record is trimmed", is_trimmed, interval_s=0.3)
        with mirror.running():
            mirror.await_following()
            self.check_items(ledger, self.new)
            self.assertEqual(mirror.status()["gaps"], 1)

    def test_a_standby_is_ready_only_with_all_rights(self) -> None:
        ledger, mirror = self.begin("standby", 5)
        standby = Mirror("standby", self.old, self.new, self.folder)
        for side, name in ((self.old, "FROM"), (self.new, "TO")):
            standby.variables[f"FASTPATH_MIRROR_{name}_KEY_FILE"] = str(self.folder / f"standby_{name}.key")
            side.cluster.fastpath("key", "create", "standby", "--manage=standby", "--read=fastpath_mirrors", "--write=fastpath_mirrors",
                                  "--out", self.folder / f"standby_{name}.key")
        with mirror.running():
            mirror.await_following()
            mirror.await_page("/readyz", 200)
            with standby.running():
                node.eventually("it notices", lambda: "lacks a right" in standby.said())
                standby.await_page("/readyz", 503, f"Scan of standby at {self.old.url}")
                self.old.cluster.fastpath("key", "limit", "standby", "--read=standby")
                self.new.cluster.fastpath("key", "limit", "standby", "--read=*", "--write=fastpath_mirrors")
                standby.await_page("/readyz", 503, "BatchWriteItem")
                self.new.cluster.fastpath("key", "limit", "standby", "--read=*", "--write=*")
                standby.await_page("/readyz", 200)
                standby.await_page("/healthz", 503, "waits for the lease")
        self.check_items(ledger, self.old, self.new)

    def test_a_refused_item_is_unhealthy_everywhere(self) -> None:
        ledger, mirror = self.begin("refused", 1)
        with mirror.running():
            mirror.await_following()
            self.new.cluster.fastpath("table", "add-index", "refused", "by_text", "--partition-key", "extra:N")
            self.old.db.put_item(TableName="refused", Item=item_of(5, 1) | dict(extra=dict(S="no number")))
            node.eventually("the key is saved", lambda: mirror.status()["refused"], interval_s=0.3)
            mirror.await_page("/healthz", 503)
            mirror.await_page("/metrics", 200, 'fastpath_mirror_healthy{table="refused"} 0')
            self.assertIn("the target refuses 1", mirror.do("status", code=1))
            self.assertIn("the mirror runs", mirror.do("drop", code=1))
            self.old.db.delete_item(TableName="refused", Key=key_of(5))
            mirror.await_following()
        self.check_items(ledger, self.new)

    def test_a_finished_mirror_succeeds_again_only_while_the_tables_are_equal(self) -> None:
        ledger, mirror = self.begin("again", 3)
        mirror.do("run", "--once")
        mirror.do("run", "--once")
        ledger.put(self.old, 7)
        self.assertIn("1 of the items differ", mirror.do("run", "--once", code=1))
        self.assertIn("1 of the items differ", mirror.do("finish", code=1))
        self.assertIn("copies nothing", mirror.do("run", notes=True))
        ledger.delete(self.old, 7)
        mirror.do("finish", "--read-only", "--endpoints", self.old.cluster.endpoint)
        self.assertIn("READ_ONLY", self.old.cluster.run("--typed", "item", "put", "again", '{"p":{"B":"AA=="},"s":{"N":"1"}}').stderr)

    def test_a_write_to_the_source_after_the_finish_is_reported(self) -> None:
        ledger, mirror = self.begin("late", 3)
        self.old.allow(read="late", write="late", manage="late")
        with mirror.running():
            mirror.await_following()
            self.assertIn("stays writable", mirror.do("finish", "--close-stream", notes=True))
        ledger.put(self.new, 1)
        mirror.do("status")
        self.old.split(every_group=True)
        self.old.db.put_item(TableName="late", Item=item_of(7, 1))
        self.assertRegex(mirror.do("status", code=1), r'at least 1 of the items were written .*"7\.5".*Stop that writer')

        self.assertRegex(mirror.do("reverse", code=1), r'"7\.5".*--overwrite-late-writes')
        self.assertEqual(mirror.status()["state"], "finished")
        mirror.do("reverse", "--overwrite-late-writes")
        with mirror.running():
            node.eventually("the report stays", lambda: "Stop that writer" in mirror.status().get("trouble", ""), interval_s=0.3)
            ledger.put(self.new, 7)
            mirror.do("verify")
            mirror.await_following()
            mirror.do("finish")
        self.assertEqual([mirror.status()[name] for name in ("healthy", "watches_source", "late_keys")], [True, True, []])
        self.new.db.update_table(TableName="late", StreamSpecification=dict(StreamEnabled=False))
        self.assertIn("cannot tell", mirror.do("status", code=1))
        del mirror.variables["FASTPATH_MIRROR_FROM_ENDPOINT"]
        self.assertIn("--from-endpoint", mirror.do("status", code=1))

    def test_a_write_to_the_target_after_the_verification_blocks_the_finish(self) -> None:
        ledger, mirror = self.begin("stranger", 3)
        self.old.allow(read="stranger", manage="stranger")
        with mirror.running():
            mirror.await_following()
            self.assertRegex(mirror.do("verify", notes=True), r"opened a stream \(NEW_AND_OLD_IMAGES\).*--from-newest")
            self.new.split(every_group=True)
            self.new.db.delete_item(TableName="stranger", Key=key_of(1))
            said = mirror.do("finish", "--close-stream", code=1)
            self.assertIn("1 of the items differ", said)
            mirror.do("verify", "--repair", code=1)
            mirror.await_following()
            mirror.do("verify")
            ledger.put(self.old, 2, 8)
            said += mirror.do("finish", "--close-stream", notes=True)
        self.assertNotIn("comparing all items", said)
        self.check_items(ledger, self.old, self.new)

    def fill_namesake(self, side: Fastpath, table: str, *numbers: int) -> Ledger:
        """Another program's table. Its items differ from those of the mirror's source."""
        if table not in side.db.list_tables()["TableNames"]:
            side.db.create_table(TableName=table, StreamSpecification=STREAM, **SCHEMA)
            side.db.update_time_to_live(TableName=table, TimeToLiveSpecification=dict(Enabled=True, AttributeName="until"))
        theirs = Ledger(table)
        theirs.put_items(side, {number: item_of(number, 99) for number in numbers})
        return theirs

    def test_a_new_mirror_spares_a_namesake(self) -> None:
        _, mirror = self.begin("taken", 3)
        theirs = self.fill_namesake(self.new, "taken", 2, 7)
        for options in ((), ("--once",)):
            self.assertRegex(mirror.do("run", *options, code=1), r'has items \(2, such as .*"[27]\.5".*--to-table')
        self.check_items(theirs, self.new)

    def test_a_mirror_that_has_never_copied_spares_a_target_that_was_filled_since(self) -> None:
        _, mirror = self.begin("abandoned", 3)
        self.old.cluster.fastpath("table", "update", "abandoned", "--stream", "off")
        self.assertIn("UpdateTable", mirror.do("run", "--enable-stream", code=1))
        theirs = self.fill_namesake(self.new, "abandoned", 1, 2)
        said = mirror.do("run", "--once", code=None, notes=True)
        self.check_items(theirs, self.new)
        self.assertIn("needs an empty target", said)

    def test_no_command_writes_to_a_namesake_of_a_deleted_table(self) -> None:
        for table, side, other in (("new_again", self.new, self.old), ("old_again", self.old, self.new)):
            with self.subTest(table):
                ledger, mirror = self.begin(table, 3)
                self.old.allow(read=table, write=table, manage=table)
                mirror.do("run", "--once")
                side.cluster.fastpath("table", "delete", table)
                theirs = self.fill_namesake(side, table, 2, 7)
                for _direction in range(2):
                    for command in (("run",), ("run", "--once"), ("finish",)):
                        self.assertIn("deleted or replaced", mirror.do(*command, code=1))
                    mirror.do("verify", "--repair", code=1)
                    mirror.do("reverse", code=None)
                self.assertTrue(mirror.status()["reversed"])
                mirror.do("drop")
                self.assertIn("needs an empty target", mirror.do("run", "--once", code=1))
                self.check_items(theirs, side)
                self.check_items(ledger, other)

    def test_a_repair_deletes_another_programs_items_only_with_consent(self) -> None:
        ledger, mirror = self.begin("moved", 3)
        with mirror.running():
            mirror.await_following()
            theirs = self.fill_namesake(self.new, "moved", 2, 7, 8)
            theirs.items = ledger.items | theirs.items
            said = mirror.do("verify", "--repair", code=1)
            node.eventually("no repair waits", lambda: "their repair" not in mirror.status().get("trouble", ""), interval_s=0.3)
            self.check_items(theirs, self.new)
            self.assertRegex(said, r'would delete 2 of the .* such as .*"[78]\.5".*--remove-extra')
            self.assertIn("changes to the target are lost", mirror.do("status", code=1))
            mirror.do("verify", "--repair", "--remove-extra", code=1)
            mirror.await_following()
        self.check_items(ledger, self.old, self.new)

    def follow_and_stop(self, mirror: Mirror) -> None:
        with mirror.running() as run:
            mirror.await_following(("ok", "not known"))
            run.terminate()
            self.assertEqual(run.wait(), 0)

    def replace_stream(self, side: Fastpath, table: str) -> None:
        for view in ("off", "both"):
            side.cluster.fastpath("table", "update", table, "--stream", view)

    def assert_run_refuses(self, mirror: Mirror, words: str) -> None:
        with mirror.running() as run:
            self.assertEqual(run.wait(120), 1, mirror.said())
        self.assertRegex(mirror.said(), words)

    def test_a_repair_after_a_gap_erases_another_programs_writes_only_with_consent(self) -> None:
        ledger, mirror = self.begin("resumed", 4)
        self.follow_and_stop(mirror)
        ledger.put(self.old, 1)
        ledger.delete(self.old, 0)
        self.replace_stream(self.old, "resumed")
        self.follow_and_stop(mirror)  # The source's own changes need no consent.
        self.check_items(ledger, self.new)

        time.sleep(CLOCKS_DIFFER_S)
        theirs = self.fill_namesake(self.new, "resumed", 2, 7)
        theirs.items = ledger.items | theirs.items
        ledger.delete(self.old, 3)
        self.replace_stream(self.old, "resumed")
        self.assert_run_refuses(mirror, r'overwrite or delete 2 of the items .* such as .*"[27]\.5".*--remove-extra')
        self.assertNotIn("comparing", mirror.do("run", "--once", code=1))
        self.assertIn("another program has written", mirror.do("status", code=1))
        self.assertIn("3 differ", mirror.do("verify", "--repair", code=1))
        mirror.do("run", code=1)
        self.check_items(theirs, self.new)
        mirror.do("verify", "--repair", "--remove-extra", code=1)
        self.follow_and_stop(mirror)
        self.check_items(ledger, self.old, self.new)

        time.sleep(CLOCKS_DIFFER_S)  # The consent is used up, and the mirror's own later write hides nothing.
        self.fill_namesake(self.new, "resumed", 8)
        time.sleep(CLOCKS_DIFFER_S)
        ledger.put(self.old, 1)
        self.follow_and_stop(mirror)
        self.replace_stream(self.old, "resumed")
        self.assertIn("delete 1 of the items", mirror.do("run", "--once", code=1))

    def test_a_reversed_copy_spares_an_old_table_that_is_still_in_use(self) -> None:
        ledger, mirror = self.begin("copied", 3)
        self.old.allow(read="copied", write="copied")
        mirror.do("run", "--once")
        time.sleep(CLOCKS_DIFFER_S)
        ledger.put(self.old, 1, 7)
        self.new.cluster.fastpath("table", "update", "copied", "--stream", "keys")
        mirror.do("reverse")
        self.assert_run_refuses(mirror, "overwrite or delete 2 of the items")
        self.check_items(ledger, self.old)

    def test_options_come_before_variables(self) -> None:
        _, mirror = self.begin("options", 1)
        to_old = ("--to-endpoint", self.old.url, "--to-key-file", str(self.old.key_file.with_name("test.key")))
        self.assertIn("the same table", mirror.do("run", "--once", *to_old, code=1))
        for command in ("status", "verify", "finish", "reverse", "drop"):
            self.assertIn(f"no mirror into options at {self.old.url}", mirror.do(command, *to_old, code=1))
        self.assertIn("--to-ca", mirror.do("status", "--to-endpoint", self.new.url.replace("http", "https"), "--to-ca", os.devnull, code=1))

    def test_an_arn_is_no_second_name_of_a_target(self) -> None:
        _, mirror = self.begin("named", 0)
        mirror.do("run", "--once")
        arn = self.new.db.describe_table(TableName="named")["Table"]["TableArn"]
        self.assertIn("not an ARN", mirror.do("run", "--once", "--to-table", arn, code=1))

    def test_no_side_has_a_default(self) -> None:
        """The variables that AWS's tools would follow all name this test's cluster."""
        variables = os.environ | dict(AWS_ENDPOINT_URL=self.old.url, AWS_ENDPOINT_URL_DYNAMODB=self.old.url, AWS_ACCESS_KEY_ID="A",
                                      AWS_SECRET_ACCESS_KEY="B")
        for given, missing in (("--to-endpoint", "--from-endpoint"), ("--from-endpoint", "--to-endpoint")):
            done = subprocess.run([str(PROGRAMS / "fastpath"), "mirror", "run", "shop", given, self.old.url], env=variables,
                                  capture_output=True, text=True, check=False)
            self.assertEqual((done.returncode, missing in done.stderr), (2, True), done.stderr)


if __name__ == "__main__":
    unittest.main()
