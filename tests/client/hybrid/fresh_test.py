"""A consistent read of a fresh table sees every commit that PostgreSQL has acknowledged, or fails and says why.

The tests pause a process or hold a lock, so that a read which did not wait would certainly be stale.
With --long the cluster has three nodes.
"""

import concurrent.futures
import functools
import re
import signal
import subprocess
import sys
import threading
import unittest
from typing import Any

import both_stores
import drafts
import fresh_reads
import pair
import served
from fresh_reads import FRESH, NotFresh, answer, attempt, attempt_together, key_of, mapping
from pair import effort

PLAIN = "protect = true\nfresh = false\n"
DRAFTS = 'write_behind = { name = "name" }\n'
JOIN = 'query = "SELECT g.id, p.price FROM public.$t g JOIN public.$t_prices p ON p.id = g.id"'
HUGE = "repeat('x', 500000)"
ASYNC = "SET synchronous_commit = off;"


class Reads(fresh_reads.Case):
    def test_every_read_sees_rows_joins_and_deletions(self) -> None:
        self.make_indexed()
        self.goods(table="$t_prices")
        self.begin(mapping(), mapping("$t_join", source=JOIN))
        self.assertEqual((self.wait("$t_join"), self.setting(), self.setting("$t_join")), (200, self.name, self.name))
        rows, joins = self.reads(indexes=True), self.reads(table="$t_join")
        reads = rows | {f"{name} of a join": read for name, read in joins.items()}
        self.assert_all_get(1, reads)
        with self.paused_stream():
            self.sql("UPDATE $t SET price = 2; UPDATE $t_prices SET price = 2")
            self.assert_all_fail(reads)
            self.assert_all_get(1, self.reads(consistent=False, indexes=True))
        self.assert_all_get(2, reads)
        for sql, price in (("DELETE FROM $t WHERE id = 1", None), ("INSERT INTO $t VALUES (1, 'back', 2)", 2)):
            with concurrent.futures.ThreadPoolExecutor(len(reads)) as threads, self.paused_stream():
                self.sql(sql)
                rounds = self.metric("fresh_rounds_total")
                waiting = {name: threads.submit(answer, read) for name, read in reads.items()}
                pair.eventually("the reads wait", lambda: self.metric("fresh_rounds_total") > rounds)
            self.assertEqual({name: each.result() for name, each in waiting.items()}, dict.fromkeys(reads, price))
        self.sql("CREATE TABLE $t_saved AS TABLE $t_prices; DELETE FROM $t_prices")
        self.assert_price(None, table="$t_join")
        self.sql("INSERT INTO $t_prices TABLE $t_saved")
        self.assert_price(2, table="$t_join")
        pair.eventually("the waits are measured", lambda: self.node_metric('request_seconds_bucket{op="barrier",le="+Inf"}') > 0)

    def test_drafts(self) -> None:
        self.begin(mapping(more=FRESH + DRAFTS))
        with self.paused_stream():
            self.sql("INSERT INTO $t VALUES (6, 'seed', 6)")
            self.assertIsInstance(attempt(lambda: self.item(6)), NotFresh)
        self.assertEqual(answer(lambda: self.item(6))["name"], "seed")
        self.sdk.update_item(TableName=self.name, Key=key_of(6), AttributeUpdates={"name": {"Value": {"S": "saved"}}})
        self.sql("UPDATE $t SET price = 7 WHERE id = 6")
        self.assertEqual(pair.without_ids(answer(lambda: self.item(6))), {"id": "6", "part": "row6", "name": "saved", "price": "7"})
        pair.eventually("the draft is written", lambda: self.sql("SELECT name FROM $t WHERE id = 6") == "saved")
        self.sql("DELETE FROM $t WHERE id = 6")
        self.assertEqual(answer(lambda: self.item(6)), {})

    def test_conditions_on_projected_attributes(self) -> None:
        self.begin(mapping(more=FRESH + DRAFTS + 'exists = "has_row"\n'))
        item = {"TableName": self.name, "Key": key_of(1)}

        def costs(price: int) -> dict[str, Any]:
            return {"ConditionExpression": "price = :p", "ExpressionAttributeValues": {":p": {"N": str(price)}}}

        def update(price: int) -> str | None:
            change = self.sdk.update_item
            return both_stores.refusal(change, **item, **costs(price), UpdateExpression="SET sold = :p")

        def check(price: int, **token: str) -> str | None:
            return both_stores.refusal(self.sdk.transact_write_items, TransactItems=[{"ConditionCheck": item | costs(price)}], **token)

        def settled(write: Any) -> Any:
            tries: list[Any] = []
            pair.eventually("the pair answers", lambda: tries.append(write()) or tries[-1] != "NotFreshException")
            return tries[-1]

        self.assertEqual([settled(lambda: update(1)), settled(lambda: check(1, ClientRequestToken="once"))], [None, None])
        with self.paused_stream():
            self.sql("UPDATE $t SET price = 2")
            self.assertEqual([update(1), check(1), check(1, ClientRequestToken="once")], ["NotFreshException"] * 2 + [None])
            self.sdk.update_item(**item, UpdateExpression="SET #n = :n", ExpressionAttributeNames={"#n": "name"},
                                 ConditionExpression="attribute_exists(has_row) AND attribute_exists(fastpath_row) AND sold > :none",
                                 ExpressionAttributeValues={":n": {"S": "saved"}, ":none": {"N": "0"}})
            counts = f"UPDATE \"{self.name}\" SET sold = 5 WHERE id = {{0}} AND part = 'row{{0}}'"
            batch = self.sdk.batch_execute_statement(Statements=[{"Statement": counts.format(2)},
                                                                 {"Statement": counts.format(1) + " AND price = 1"}])
            self.assertEqual(["not fresh" in each.get("Error", {}).get("Message", "") for each in batch["Responses"]], [False, True])
            self.fastpath("item", "update", "$t", "--no-fresh", "--key", '[1, "row1"]', "--set", "sold=7", "--where", "price = 1")
        self.assertEqual([settled(lambda: update(1)), settled(lambda: check(1)), settled(lambda: update(2))],
                         ["ConditionalCheckFailedException", "TransactionCanceledException", None])

    def test_an_index_that_no_row_can_enter_is_named(self) -> None:
        self.begin()
        self.fastpath("table", "add-index", "$t", "by_price", "--partition-key", "price:N")
        self.daemon.do("check")
        self.sql("ALTER TABLE $t ALTER price TYPE text")
        words = "is in the index by_price of " + self.name
        pair.eventually("status names the index", lambda: words in self.daemon.run("status").stdout)
        checked = self.daemon.run("check")
        self.assertEqual((checked.returncode, words in checked.stdout), (1, True), checked.stdout)

    def commands(self, table: str, *options: str) -> dict[str, subprocess.CompletedProcess[str]]:
        run, table = functools.partial(self.world.fastpath.run, "--json"), self.named(table)
        together = {"transact": lambda: run("transact", "get", *options, text=f'{{"Get": {{"table": "{table}", "key": [1, "row1"]}}}}')}
        return attempt_together(({} if "--eventual" in options else together) | {
            "get": lambda: run("item", "get", table, "--key", '[1, "row1"]', *options),
            "query": lambda: run("item", "query", table, "1", *options),
            "scan": lambda: run("item", "scan", table, *options),
            "batch-get": lambda: run("item", "batch-get", *options, text=f'{table} [1, "row1"]\n')})

    def assert_commands_refused(self, words: str, table: str, *options: str) -> None:
        for name, done in self.commands(table, *options).items():
            self.assertEqual((name, done.returncode, words in done.stderr, "price" in done.stdout), (name, 1, True, False), done)

    def test_the_command_line(self) -> None:
        self.goods(table="$t_plain")
        self.begin(mapping(), mapping("$t_plain", PLAIN), rows=1)
        self.assertEqual(self.wait("$t_plain"), 200)
        with self.paused_stream():
            self.sql("UPDATE $t SET price = 77")
            self.assert_commands_refused("is not fresh", "$t", "--fresh")
            self.assert_commands_refused("is not fresh", "$t")
            for done in self.commands("$t", "--no-fresh").values():
                self.assertIn('"price":1', done.stdout)

        def all_answer() -> bool:
            ended = [*self.commands("$t", "--fresh").values(), *self.commands("$t").values()]
            self.assertEqual([done for done in ended if '"price":77' not in done.stdout and "is not fresh" not in done.stderr], [])
            return all(done.returncode == 0 for done in ended)
        pair.eventually("the commands read the commit", all_answer)
        self.assert_commands_refused("both fresh and eventual", "$t", "--fresh", "--eventual")
        self.assert_commands_refused("set `fresh = true`", "$t_plain", "--fresh")
        for done in self.commands("$t_plain").values():
            self.assertIn('"price":1', done.stdout)

    def test_commands_without_the_daemon(self) -> None:
        self.make_indexed()
        self.begin(rows=1)
        self.daemon.end()
        self.sql("UPDATE $t SET price = 77")
        self.assert_commands_refused("--no-fresh", "$t")
        undo = self.world.folder / "undo.jsonl"
        change = ("item", "update", self.name, "--where", "price = 1", "--set", "mine=1", "--yes", "--save", str(undo))
        self.assertIn("is not fresh", self.world.fastpath.run(*change).stderr)
        self.fastpath(*change, "--no-fresh")
        self.assertIn('"mine":1', self.fastpath("export", "--quiet", "$t"))
        self.fastpath("item", "undo", "$t", undo)
        self.assertNotIn("mine", self.fastpath("export", "--quiet", "$t"))
        self.fastpath("cluster", "verify-index", "$t")
        self.fastpath("backup", "create", self.world.fastpath.data / self.name, "--table", "$t")
        self.daemon.do("check")

    @effort.only_long  # Only that run has three nodes.
    def test_the_cluster_has_no_quorum(self) -> None:
        self.begin()
        self.assert_price(1)
        try:
            for node in (1, 2):
                self.world.fastpath.kill_node(node)
            self.sql("UPDATE $t SET price = 77")
            self.assert_all_fail({"get": self.price})
            self.assert_commands_refused("is not fresh", "$t", "--fresh")
        finally:
            self.world.fastpath.start()
        self.assert_price(77)

    def test_access_keys(self) -> None:
        def sdk_of(name: str, *rights: str) -> Any:
            return drafts.sdk(self.world, variables=self.fastpath("key", "create", name, *rights, "--env"))
        self.begin()
        owner, stranger = sdk_of("owner", "--read-partition", "$t:N=1"), sdk_of("stranger", "--read", "elsewhere")
        denied = [lambda: self.price(sdk=stranger), lambda: self.price(2, sdk=owner)]
        ended = threading.Event()

        def intrude() -> set[str]:
            return {both_stores.refusal(read) for _ in effort.turns(ended.is_set, 0.002) for read in denied}
        with concurrent.futures.ThreadPoolExecutor(1) as threads:
            refusals = threads.submit(intrude)
            try:
                for price in range(effort.amount(10, 200)):
                    self.sql(f"UPDATE $t SET price = {price}")
                    self.assertEqual(answer(lambda: self.price(sdk=owner)), price)
            finally:
                ended.set()
        self.assertEqual(refusals.result(), {"AccessDeniedException"})
        self.assertEqual(self.daemon.end(), 0)
        self.assertIsInstance(attempt(lambda: self.price(sdk=owner)), NotFresh)
        self.assertEqual([both_stores.refusal(read) for read in denied], ["AccessDeniedException"] * 2)


class Log(fresh_reads.Case):
    """These depend on the version of PostgreSQL."""

    def test_asynchronous_commits(self) -> None:
        self.set_server("wal_writer_delay", "10s")  # The log stays unflushed, unless the daemon flushes it.
        self.begin()
        transactions = []
        for price in range(10, 20):
            transactions.append(int(self.sql(f"{ASYNC} UPDATE $t SET price = {price} WHERE id = 1 RETURNING pg_current_xact_id()")))
            self.assert_price(price)
        self.assertGreater(self.metric("flushes_total"), 0)
        if served.MAJOR >= 17:  # Autovacuum may take a few.
            self.assertLess(transactions[-1] - transactions[0], 15, "flushes take no transaction ids")
        self.sql(f"{ASYNC} UPDATE $t SET price = 20; SELECT pg_switch_wal()")  # The log now ends behind a page's header.
        self.assert_price(20)

    def test_the_server_ends_idle_connections(self) -> None:
        self.set_server("wal_writer_delay", "10s")
        self.begin()
        for price in range(10, 14):
            self.sql("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE query LIKE 'SELECT pg_catalog.pg_logical_emit%';"
                     f"{ASYNC} UPDATE $t SET price = {price}")
            self.assert_price(price)
        self.assertGreater(self.metric("flushes_total"), 1)
        self.assertFalse(self.daemon.said("log_not_written"), "no flush is put off for a second")

    @effort.only_long
    def test_another_database_leaves_the_log_unflushed(self) -> None:
        self.set_server("wal_writer_delay", "10s")
        self.begin()
        self.sql("CREATE DATABASE $t")
        self.addCleanup(self.sql, "DROP DATABASE $t WITH (FORCE)")
        self.sql("UPDATE $t SET price = 77")
        other = self.session("COMMIT;\n\\c $t\nBEGIN; CREATE TABLE busy AS SELECT generate_series(1, 5000)")
        self.assert_price(77)
        other.communicate()

    def test_check_knows_the_functions(self) -> None:
        functions = ("pg_current_wal_insert_lsn", "pg_current_wal_flush_lsn", "pg_logical_emit_message")
        listed = self.sql(f"SELECT string_agg(oid::regprocedure::text, ', ') FROM pg_proc WHERE proname IN {functions}")
        self.goods()
        self.sql("CREATE ROLE $t LOGIN REPLICATION; GRANT SELECT ON $t TO $t;"
                 f"CREATE PUBLICATION $t FOR TABLE $t WITH (publish_via_partition_root); REVOKE EXECUTE ON FUNCTION {listed} FROM PUBLIC")
        self.addCleanup(self.sql, f"GRANT EXECUTE ON FUNCTION {listed} TO PUBLIC")
        self.configure(mapping())
        self.edit("user=pair", f"user={self.name}")
        checked = self.daemon.run("check")
        self.assertEqual(checked.returncode, 1, checked)
        for function in functions:
            self.assertIn(f"fresh reads need the right to call {function}(", checked.stdout)
        self.sql(self.daemon.run("check", "--script").stdout)
        self.assertIn("the role may serve fresh reads", self.daemon.run("check").stdout)
        self.set_server("wal_writer_delay", "10s")
        self.daemon.start()
        self.assertEqual(self.wait(), 200)
        self.sql(f"{ASYNC} UPDATE $t SET price = 77")
        self.assert_price(77)
        self.sql("UPDATE $t SET price = 78; REVOKE EXECUTE ON FUNCTION pg_current_wal_insert_lsn FROM $t")
        self.assert_fails("postgres", "permission denied")
        self.sql("GRANT EXECUTE ON FUNCTION pg_current_wal_insert_lsn TO $t")
        self.assert_price(78)

    @served.since_postgres(17)
    def test_a_standby_slot_holds_the_stream(self) -> None:
        self.begin()
        self.sql("SELECT pg_create_physical_replication_slot('standby', true)")
        self.set_server("synchronized_standby_slots", "standby")

        def holds() -> bool:  # The sender takes the setting a little later than new sessions.
            price = int(self.sql("UPDATE $t SET price = price + 1 WHERE id = 1 RETURNING price"))
            got = attempt(self.price)
            self.assertTrue(isinstance(got, NotFresh) or got == price, got)
            return self.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'WaitForStandbyConfirmation'") == "1"
        pair.eventually("the stream waits for the standby", holds)
        self.sql("UPDATE $t SET price = 77")
        self.assert_fails("lag")
        for command in ("status", "check"):
            pair.eventually(f"{command} names the slot", lambda c=command: "no standby reads the slot standby" in "".join(
                (done := self.daemon.run(c)).stdout + done.stderr))
        self.set_server("synchronized_standby_slots", "")
        self.assert_price(77)


class Settings(fresh_reads.Case):
    def test_the_rules_of_the_file(self) -> None:
        other = mapping("$t_other", PLAIN + 'into = "$t"').replace('"row{', '"other{')
        for blocks, words in ((mapping(more="fresh = true\nprotect = false"), "fresh needs protect = true"),
                              (mapping() + other, "another value of fresh")):
            self.configure(blocks)
            for command in ("check", "run"):
                done = self.daemon.run(command)
                self.assertEqual((done.returncode, words in done.stderr), (2, True), done)

    def test_switching_while_the_daemon_runs(self) -> None:
        self.begin(mapping(more=PLAIN))
        self.assertEqual((self.price(), self.setting()), (1, ""))  # The gateway has now seen the table without the setting.
        self.edit(PLAIN, FRESH)
        self.deploy()
        with self.paused_stream():
            self.sql("UPDATE $t SET price = 2")
            self.assert_fails("lag")
        self.assert_price(2)
        self.assertIn("takes no new TTL", self.world.fastpath.run("table", "update", self.name, "--ttl", "ends").stderr)
        unprotect = self.world.fastpath.run("table", "update", self.name, "--project", "--no-fresh")
        self.assertIn("must stay protected", unprotect.stderr)
        overwrite = self.world.fastpath.run("item", "update", self.name, "--key", '[1, "row1"]', "--set", "price=7")
        self.assertIn("is protected", overwrite.stderr)
        self.fastpath("table", "update", "$t", "--no-fresh")
        pair.eventually("the daemon sets it again", lambda: self.setting() == self.name)
        self.deploy()
        self.assert_commit_is_read()
        self.edit(FRESH, PLAIN)
        self.deploy()
        with self.paused_stream():
            self.sql("UPDATE $t SET price = 3")
            self.assertEqual((self.price(), self.setting()), (102, ""))
        self.assertEqual(self.daemon.count("backfill_needed"), 1)

    @effort.only_long
    def test_a_table_that_expires(self) -> None:
        self.fastpath("table", "create", "$t", "--partition-key", "id:N", "--sort-key", "part:S", "--ttl", "ends")
        self.begin()
        self.assert_commit_is_read()
        self.edit(FRESH, PLAIN + 'ttl = { attribute = "ends" }\n')
        self.deploy()
        self.assertEqual(self.setting(), "")

    @effort.only_long
    def test_a_table_with_a_grace(self) -> None:
        self.goods(table="$t_near")
        self.fastpath("table", "create", "$t", "--partition-key", "id:N", "--sort-key", "part:S", "--ttl", "ends", "--ttl-grace", "1m")
        self.goods()
        self.configure(mapping().replace(FRESH, PLAIN) + mapping("$t_near"))
        self.daemon.start()
        self.assert_stopped("target", "--ttl-grace 0")

    def test_one_pair_only(self) -> None:
        self.goods()
        self.sql("CREATE TABLE $t_shard (LIKE $t INCLUDING ALL); INSERT INTO $t_shard VALUES (7, 'other', 7)")
        shard = self.world.daemon(f"{self.name}_shard", self.named(mapping("$t_shard", PLAIN + 'into = "$t"\nshared_table = true')))
        shard.start()
        pair.eventually("the other pair runs", lambda: shard.said("mapping_live"))
        self.configure(mapping(more=FRESH + "shared_table = true"))
        self.daemon.start()
        self.assertEqual(self.daemon.process.wait(pair.PATIENCE_S), 1)
        self.assertTrue(self.daemon.said(f"belongs to the pair {self.name}_shard"))
        self.assertTrue(self.daemon.said("`fastpath-pair drop --forget`"))
        self.assertEqual(shard.end(), 0)
        shard.do("drop", "--forget")
        self.daemon.start()
        self.assertEqual(self.wait(), 200)
        shard.start()
        self.assertEqual(shard.process.wait(pair.PATIENCE_S), 1)
        self.assertTrue(shard.said(f"belongs to the pair {self.name},"))
        self.assertEqual(self.setting(), self.name)
        self.assert_commit_is_read()

    @effort.only_long
    def test_fastpath_leads_and_the_way_back(self) -> None:
        self.begin()
        self.assert_commit_is_read()
        self.daemon.do("mode", self.name, "fastpath-reads")
        self.sql("UPDATE $t SET price = 2")
        self.daemon.do("mode", self.name, "fastpath", "--compared-reads", "0")
        rounds = self.metric("fresh_rounds_total")
        with pair.support.suspended(self.daemon.process.pid):
            self.sdk.update_item(TableName=self.name, Key=key_of(1), AttributeUpdates={"price": {"Value": {"N": "3"}}})
            self.assertEqual(set(attempt_together(self.reads()).values()), {3})
            self.assertIn('"price":3', self.fastpath("--json", "item", "get", "$t", "--key", '[1, "row1"]', "--fresh"))
        self.assertEqual(self.metric("fresh_rounds_total"), rounds)
        self.daemon.do("mode", self.name, "fastpath-reads", "--compared-reads", "0")
        with self.paused_stream():
            self.sql("UPDATE $t SET price = price + 1")
            self.assert_fails("lag")
        self.assert_price(4)


class Outages(fresh_reads.Case):
    def test_the_daemon_is_down(self) -> None:
        self.goods(table="$t_plain")
        self.begin(mapping(more=FRESH + DRAFTS), mapping("$t_plain", PLAIN))
        self.assertEqual(self.wait("$t_plain"), 200)
        others = self.reads(table="$t_plain") | {f"eventual {name}": read for name, read in self.reads(consistent=False).items()}
        self.assertEqual((set(attempt_together(others).values()), self.metric("fresh_rounds_total")), ({1}, 0))
        self.assert_price(1)
        self.assertGreater(self.metric("fresh_rounds_total"), 0)

        failed = 'barriers_failed_total{reason="no_daemon"}'
        before = self.node_metric(failed)
        self.daemon.kill()
        self.sql("UPDATE $t SET price = 77")
        self.assert_fails("no_daemon", "`fastpath-pair run`")
        pair.eventually("the relay counts it", lambda: self.node_metric(failed) > before)
        self.assert_all_fail(self.reads())
        self.assertEqual(set(attempt_together(others).values()), {1})
        both = [{"Get": {"TableName": self.named(table), "Key": key_of(1)}} for table in ("$t_plain", "$t")]
        self.assertIn(f"table {self.name} is", attempt(lambda: self.sdk.transact_get_items(TransactItems=both)).message)
        self.sdk.update_item(TableName=self.name, Key=key_of(1), AttributeUpdates={"name": {"Value": {"S": "saved"}}})
        self.daemon.start()
        self.assertEqual(pair.without_ids(answer(self.item)), {"id": "1", "part": "row1", "name": "saved", "price": "77"})

        self.daemon.do("owed", "--wait", "--timeout", str(pair.PATIENCE_S))
        self.assertEqual(self.daemon.end(), 0)
        dropped = self.daemon.run("drop")
        self.assertIn(f"ended fresh reads of {self.name}:", dropped.stdout)
        self.assertNotIn(f"fresh reads of {self.name}_plain", dropped.stdout)
        self.assertEqual(set(attempt_together(self.reads()).values()), {77})

    def test_a_mirror_outlasts_the_daemon(self) -> None:
        self.begin()
        key, log = self.world.folder / "mirror.key", self.world.folder / "mirror.log"
        self.fastpath("key", "create", "mirror", "--cluster", "admin", "--out", key)
        url = f"http://127.0.0.1:{self.world.fastpath.gateway_port(0)}"
        sides = [word for side in ("from", "to") for word in (f"--{side}-endpoint", url, f"--{side}-key-file", key)]
        self.daemon.kill()
        self.sql("UPDATE $t SET price = 77")
        failed = 'gateway_not_fresh_total{reason="no_daemon"}'
        self.assert_fails("no_daemon")
        before = self.node_metric(failed)
        with open(log, "wb") as said:
            mirror = subprocess.Popen([pair.BIN / "fastpath", "mirror", "run", self.name, "--once", "--to-table", "mirrored", *sides],
                                      stdout=said, stderr=said)
        self.addCleanup(mirror.kill)
        pair.eventually("the mirror's read fails", lambda: self.node_metric(failed) > before)
        self.daemon.start()
        self.assertEqual(mirror.wait(pair.PATIENCE_S), 0, log.read_text(encoding="utf-8"))
        self.assertEqual(self.price(table="mirrored"), 77)

    def test_postgres_is_down(self) -> None:
        self.begin()
        self.assert_price(1)
        with pair.support.suspended(self.daemon.process.pid):
            self.sql("UPDATE $t SET price = 77")
            self.server.kill()
        try:
            pair.eventually("the stream breaks", lambda: self.daemon.said("stream_broken"))
            self.assert_fails("postgres")
            self.assertIn(self.price(consistent=False), (1, 77))
        finally:
            self.server.start()
        self.assert_price(77)
        self.assert_commit_is_read()

    @effort.only_long
    def test_the_relay_changes(self) -> None:
        self.begin()
        fastpath = self.world.fastpath
        changes = [fastpath.split_all, lambda: (fastpath.kill_node(0), fastpath.start()),
                   lambda: self.lead_all_groups_at(2), lambda: self.lead_all_groups_at(3)]
        for price, change in enumerate(changes, 10):
            self.assert_commit_is_read()  # The old relay has passed a barrier, whose answer must not count again.
            with self.paused_stream():
                self.sql(f"UPDATE $t SET price = {price}")
                change()
                self.sdk.close()  # Its connections may have broken.
                self.assert_all_fail({"get": self.price})  # After a slow change, the daemon has given up the stream.
            self.assert_price(price)

    def lead_all_groups_at(self, node: int) -> None:
        self.world.fastpath.hand_all_groups_to(node, self.world.fastpath._status()["groups"])

    def test_a_deposed_daemon(self) -> None:
        self.begin()
        self.assert_price(1)
        successor = self.world.daemon(f"{self.name}_next", self.named(mapping()), slot=self.name)
        successor.start()
        pair.support.suspend(self.daemon.process.pid)
        self.sql("UPDATE $t SET price = 2")
        self.assert_price(2)
        self.assertTrue(successor.said("follows_stream"))
        with self.paused_stream():
            self.sql("UPDATE $t SET price = 3")
            self.daemon.signal(signal.SIGCONT)
            self.assert_fails("lag")
        self.assert_price(3)
        pair.eventually("the first daemon stands by", lambda: self.metric("active") == 0)
        self.assert_commit_is_read()

    @effort.only_long
    def test_postgres_fails_over(self) -> None:
        self.goods()
        link = pair.Link(next(self.world.ports), self.server.port)
        standby = pair.Postgres(self.world.folder / self.name, next(self.world.ports), primary=link)
        self.addCleanup(standby.kill)
        self.follow(mapping(), ports=[self.server.port, standby.port])
        link.close()
        self.assert_commit_is_read()  # The standby lacks this commit.
        self.server.kill()
        self.addCleanup(self.server.start)
        self.assert_fails("postgres")
        standby.run("SELECT pg_promote()")
        self.server = standby
        self.sql("DELETE FROM $t WHERE id = 2")
        self.assert_price(None, row=2)
        self.assert_price(1)
        self.assert_commit_is_read()


class Delays(fresh_reads.Case):
    @effort.only_long
    def test_a_synchronous_standby_stalls(self) -> None:
        self.goods(table="$t_prices")
        self.begin(mapping(), mapping("$t_join", source=JOIN), mapping("$t_seeded", FRESH + DRAFTS, 'from = "public.$t_prices"'))
        self.assertEqual((self.wait("$t_join"), self.wait("$t_seeded")), (200, 200))
        self.set_server("synchronous_standby_names", "absent")
        waits = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
        self.sql("CHECKPOINT")  # The checkpointer has then taken the setting, and commits wait.
        writer = subprocess.Popen([pair.PG_BIN / "psql", "-qX", self.url(), "-c", self.named(
            "UPDATE $t SET price = 77 WHERE id = 2; INSERT INTO $t VALUES (6); INSERT INTO $t_prices VALUES (6, 'seed', 6)")])
        pair.eventually("the commit waits", lambda: self.sql(waits) == "1")
        self.sql("SET synchronous_commit = local; UPDATE $t SET price = 78 WHERE id = 1; UPDATE $t_prices SET price = 79 WHERE id = 1")
        self.assert_price(78)
        self.assert_price(77, row=2)  # PostgreSQL has not acknowledged it yet.
        with concurrent.futures.ThreadPoolExecutor(1) as threads:
            seeded = threads.submit(attempt, lambda: self.item(6, "$t_seeded"))
            self.assertIsInstance(attempt(lambda: self.price(table="$t_join")), NotFresh)
        self.assertIsInstance(seeded.result(), NotFresh)
        self.set_server("synchronous_standby_names", "")
        self.assertEqual(writer.wait(pair.PATIENCE_S), 0)
        self.assert_price(79, table="$t_join")
        self.assertEqual(answer(lambda: self.item(6, "$t_seeded"))["name"], "seed")

    def test_a_blocked_query_fails_only_its_table(self) -> None:
        self.goods(table="$t_prices")
        self.goods(table="$t_near")
        near = mapping("$t_near", source='query = "SELECT n.id, n.price FROM public.$t_near n"')
        self.begin(mapping(), mapping("$t_join", source=JOIN), near)
        self.assertEqual((self.wait("$t_join"), self.wait("$t_near")), (200, 200))
        lock = self.session("LOCK $t_prices")
        self.sql("DELETE FROM $t WHERE id = 2")
        self.assert_fails("lag", "mapping $t_join is behind", row=2, table="$t_join")
        self.assert_price(None, row=2)
        self.assert_commit_is_read("$t_near")
        lock.communicate()
        self.assert_price(None, row=2, table="$t_join")

    def test_a_lock_on_a_new_table_does_not_delay_each_look(self) -> None:
        self.goods(table="$t_new")
        self.begin()
        lock = self.session("LOCK $t_new IN SHARE UPDATE EXCLUSIVE MODE")  # As CREATE INDEX CONCURRENTLY does.
        self.edit("[verify]", self.named(mapping("$t_new")) + "[verify]")
        tries = re.compile(self.named(r'lock_timeout = (\d+); ALTER PUBLICATION "$t"'))
        pair.eventually("a try hardly waits", lambda: "20" in tries.findall((self.server.folder / "log").read_text(encoding="utf-8")))
        self.assert_commit_is_read()
        lock.communicate()
        pair.eventually("the mapping runs", lambda: self.ask("$t_new") == 200)

    def test_a_wait_after_a_restart_awaits_what_earlier_searches_saw(self) -> None:
        self.goods(table="$t_prices")
        self.goods(table="$t_near")
        self.sql("CREATE FUNCTION held(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS "
                 "$$ BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN n; END $$")
        self.begin(mapping(more=PLAIN, source=JOIN.replace("p.price", "public.held(p.price) AS price")), mapping("$t_near", PLAIN))
        self.sql("UPDATE $t_prices SET price = 77")
        old = self.named(f"/wait?mapping=$t&timeout_ms=500&position={self.sql('SELECT pg_current_wal_insert_lsn()')}")
        self.assertEqual((self.wait(), self.wait("$t_near"), self.daemon.end()), (200, 200, 0))
        lock = self.session("DO $$ BEGIN PERFORM pg_advisory_xact_lock(1); END $$")
        self.sql("UPDATE $t_prices SET price = 78; DELETE FROM $t WHERE id = 1")
        self.daemon.start()  # It cannot know that the search for the first commit did not see these.
        self.assertEqual((self.wait("$t_near"), self.get(old)[0]), (200, 504))
        lock.communicate()
        self.assertEqual((self.wait(), self.get(old)[0], self.price()), (200, 200, None))

    @effort.only_long
    def test_a_giant_transaction(self) -> None:
        self.goods(table="$t_near")
        self.begin(mapping(), mapping("$t_near"))
        self.assertEqual(self.wait("$t_near"), 200)
        self.sql("INSERT INTO $t SELECT i, 'new', i FROM generate_series(6, 100000) i; UPDATE $t_near SET price = 77")
        self.assert_price(77, table="$t_near")
        self.assert_price(100_000, row=100_000)
        self.fastpath("table", "delete", "$t")

    @effort.only_long
    def test_a_backlog_overflows(self) -> None:
        self.goods(table="$t_near")
        self.begin(mapping(more=FRESH + DRAFTS), mapping("$t_near"))
        self.assertEqual(self.wait("$t_near"), 200)
        with self.paused_stream():
            self.sql("""INSERT INTO $t VALUES (6, 'new', 0);
                DO $$ BEGIN FOR i IN 1..900 LOOP
                    INSERT INTO $t SELECT 1000 * i + n, 'brief', 0 FROM generate_series(1, 30) n; COMMIT;
                    DELETE FROM $t WHERE id > 6; COMMIT;
                END LOOP; END $$; UPDATE $t SET price = 77""")
            lock = self.session("LOCK $t")
        self.assert_commit_is_read("$t_near")
        self.assert_fails("copy")
        lock.communicate()
        self.assert_price(77)


class Copies(fresh_reads.Case):
    def test_migrations_and_a_stop(self) -> None:
        self.goods(table="$t_near")
        self.begin(mapping(), mapping("$t_near"))
        self.assertEqual(self.wait("$t_near"), 200)
        holder = self.hold_copies()
        self.sql("ALTER TABLE $t ALTER price TYPE bigint USING price + 76")  # The stream brings none of these values.
        pair.eventually("the daemon notices it", lambda: self.daemon.count("backfill_needed") > 2)
        self.assert_fails("copy", "is being copied again")
        self.assert_commit_is_read("$t_near")
        self.assertNotEqual(self.daemon.run("wait", "--timeout", "2").returncode, 0)
        holder.communicate()
        self.assert_price(77)

        self.sql("ALTER TABLE $t RENAME TO $t_away; UPDATE $t_away SET price = 78")
        self.assertEqual(self.daemon.run("wait").returncode, 1)
        self.assert_fails("stopped", "mapping $t is stopped")
        self.assert_commit_is_read("$t_near")
        self.sql("ALTER TABLE $t_away RENAME TO $t")
        self.assert_price(78)

        self.sql("ALTER TABLE $t ADD later int DEFAULT 5")
        self.deploy()
        self.assertEqual(answer(self.item)["later"], "5")

    def test_a_truncation(self) -> None:
        self.begin(mapping(more=FRESH + DRAFTS))
        with self.paused_stream():
            self.sql("TRUNCATE $t")
            self.assert_fails("lag")
        self.assert_all_get(None, self.reads())

    @effort.only_long
    def test_a_second_mapping_is_copied_into_the_table(self) -> None:
        self.begin()
        self.sql("CREATE TABLE $t_more (LIKE $t INCLUDING ALL); INSERT INTO $t_more VALUES (1, 'more', 1)")
        self.deploy()
        holder = self.hold_copies()
        self.edit("[verify]", self.named(mapping("$t_more", FRESH + 'into = "$t"\nattributes = { more = "name" }')) + "[verify]")
        pair.eventually("the file is taken", lambda: self.daemon.said("file_taken"))
        self.assert_fails("copy", "mapping $t_more is being copied")
        holder.communicate()
        self.assertEqual(answer(self.item)["more"], "more")

    @effort.only_long
    def test_a_deleted_table(self) -> None:
        self.begin()
        self.assert_price(1)
        holder = self.hold_copies()
        with pair.support.suspended(self.daemon.process.pid):
            self.fastpath("table", "delete", "$t")
            self.assertEqual({both_stores.refusal(read) for read in (self.price, self.reads()["Scan"])}, {"ResourceNotFoundException"})
        pair.eventually("the table is made again", lambda: self.daemon.count("backfill_needed") > 1)
        self.assert_fails("copy")
        holder.communicate()
        self.assert_price(1)
        self.assert_commit_is_read()

    def test_restored_tables(self) -> None:
        self.begin(mapping(more=FRESH + "await_restore = true"))
        folder = self.world.fastpath.data / self.name
        self.fastpath("backup", "create", folder, "--table", "$t")
        self.sql("UPDATE $t SET price = 77; DELETE FROM $t WHERE id = 2")
        self.assert_price(77)
        for options in effort.amount([("--plain",)], [("--plain",), ()]):  # A plain copy lacks the fences.
            holder = self.hold_copies()
            copies = self.daemon.count("backfill_needed")
            with pair.support.suspended(self.daemon.process.pid):  # It wakes up with all commits in the table that it knows.
                self.fastpath("table", "delete", "$t")
                self.fastpath("backup", "restore", folder, *options)
            self.assertEqual((self.setting(), self.price(2, consistent=False)), (self.name, 2))
            self.assert_fails("copy", row=2)
            pair.eventually("the daemon notices it", lambda: self.daemon.count("backfill_needed") > copies)
            self.assert_fails("copy", row=2)
            holder.communicate()
            self.assert_price(None, row=2)
            self.assert_price(77)
        self.fastpath("backup", "restore", folder, "--table", "$t=$t_beside")
        self.assertEqual((self.setting("$t_beside"), self.price(table="$t_beside")), ("", 1))

    @effort.only_long
    def test_restores_through_the_gateway(self) -> None:
        self.begin(mapping(more=FRESH + "await_restore = true"))
        arn = self.sdk.create_backup(TableName=self.name, BackupName="saved")["BackupDetails"]["BackupArn"]
        pair.eventually("the backup is made", lambda: "AVAILABLE" in str(self.sdk.describe_backup(BackupArn=arn)))
        self.sql("DELETE FROM $t WHERE id = 1")
        self.assert_price(None)
        self.fastpath("table", "delete", "$t")
        for table in (self.name, f"{self.name}_beside"):
            self.sdk.restore_table_from_backup(TargetTableName=table, BackupArn=arn)
            pair.eventually("it is restored", lambda: self.sdk.describe_table(TableName=table)["Table"]["TableStatus"] == "ACTIVE")
        self.assert_price(None)
        self.assertEqual((self.setting("$t_beside"), self.price(table="$t_beside")), ("", 1))


class RowsSetAside(fresh_reads.Case):
    def assert_only_these_fail(self, rows: range) -> None:
        """The rows have the price 77, and the next one is well."""
        for row in rows:
            self.assert_fails("set_aside", "`fastpath-pair set-aside`", row=row)
        self.assert_all_fail(self.reads(rows[0], indexes=True))
        well = self.reads(rows.stop, indexes=True)
        wide = {name: well.pop(name) for name in list(well) if "Scan" in name}
        self.assert_all_fail(wide)
        self.assert_all_get(77, well)

    def test_a_row_fails_its_partition(self) -> None:
        self.make_indexed()
        self.goods("id int PRIMARY KEY, name text, price numeric", rows=9)
        self.follow(mapping())
        # The daemon refuses the number, and Fastpath the size.
        self.sql(f"UPDATE $t SET price = 77; UPDATE $t SET price = 'NaN' WHERE id < 5; UPDATE $t SET name = {HUGE} WHERE id IN (5, 6)")
        self.assert_only_these_fail(range(1, 7))
        self.assertEqual(self.daemon.end(), 0)
        self.daemon.start()
        self.assert_only_these_fail(range(1, 7))
        self.sql("UPDATE $t SET name = 'fits', price = 78; DELETE FROM $t WHERE id = 6")
        self.assert_all_get(78, self.reads(indexes=True))
        self.assert_price(None, row=6)

    def test_many_rows_fail_no_index_query_of_another_row(self) -> None:
        last = effort.amount(300, 5000)
        self.make_indexed()
        self.goods("id int PRIMARY KEY, name text, price numeric", rows=last + 1)
        self.sql(f"UPDATE $t SET price = 77; UPDATE $t SET price = 'NaN' WHERE id <= {last}")
        self.follow(mapping())
        self.assert_only_these_fail(range(last, last + 1))

    def test_many_or_unfit_keys_fail_no_other_row(self) -> None:
        self.goods("id numeric PRIMARY KEY, name text, price numeric", rows=102)
        self.sql("UPDATE $t SET price = 'NaN' WHERE id BETWEEN 2 AND 101")  # The copy sets these aside.
        self.follow(mapping())
        self.assert_fails("set_aside", row=101)
        self.assert_commit_is_read()
        for bad in ("UPDATE $t SET price = 'NaN' WHERE id = 102", "INSERT INTO $t VALUES ('NaN')"):
            self.sql(bad)
            self.assert_commit_is_read()
            self.assert_all_fail({"Scan": self.reads()["Scan"]})
            self.sql("DELETE FROM $t WHERE id > 1")
            self.assert_commit_is_read()

    @effort.only_long
    def test_a_row_of_a_query_and_a_note_of_an_older_daemon(self) -> None:
        self.begin(mapping(source='query = "SELECT g.id, 154 / g.price AS price FROM public.$t g"'))
        self.sql("UPDATE $t SET price = CASE id WHEN 1 THEN 0 ELSE 2 END")
        self.assert_fails("set_aside")
        self.assert_price(77, row=2)
        self.deploy()
        pair.eventually("the commit is acknowledged", lambda: self.metric("wal_behind_bytes") == 0)
        self.assertEqual(self.daemon.end(), 0)
        self.fastpath("item", "update", "fastpath_pair", "--key", '"$t/aside/$t/id=1"', "--update", "REMOVE #p",
                      "--names", '{"#p": "partition"}')
        self.daemon.start()
        self.assert_price(77, row=2)
        self.assert_fails("set_aside")
        self.sql("UPDATE $t SET price = 2")
        self.assert_price(77)


if __name__ == "__main__":
    served.Case.world = world = pair.World(effort.amount(1, 3))
    passed = unittest.main(exit=False, warnings="ignore").result.wasSuccessful()
    world.stop(keep_data=not passed)
    sys.exit(0 if passed else 1)
