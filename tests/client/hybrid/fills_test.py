"""Fresh reads by key go on during a copy, and are never stale.

Each table begins with rows that the tests do not read. The copy stalls in them, so only fills bring the other rows.
"""

import concurrent.futures
import os
import random
import struct
import sys
import time
from typing import Any, Callable

import both_stores
import drafts
import fresh_reads
import pair
import served
from fresh_reads import FRESH, KEY, NotFresh, answer, attempt, key_of, mapping
from pair import effort

sys.path.append(str(pair.ROOT / "tests/access"))
import callers  # noqa: E402

BALLAST = 4000  # A copy reads two pages before its first pause.
SLOWLY = ("--backfill-rows-per-second", "1")
SEEDS = 'write_behind = { name = "name" }\n'
REWRITE = "ALTER TABLE $t ALTER price TYPE int USING price + 100"  # The stream brings none of these values.


def octal(data: bytes) -> str:
    """The bytes in protobuf's text format."""
    return "'" + "".join(f"\\{byte:03o}" for byte in data) + "'"


class Case(fresh_reads.Case):
    def ballast(self, columns: str = "id", values: str = "-i") -> str:
        return f"INSERT INTO $t ({columns}) SELECT {values} FROM generate_series(1, {BALLAST}) i"

    def start(self, mappings: str = "") -> None:
        self.configure(mappings or mapping())
        self.daemon.start(*SLOWLY)
        pair.eventually("the stream runs", lambda: self.daemon.said("follows_stream"))

    def first_copy(self, mappings: str = "", columns: str = served.GOODS) -> None:
        self.goods(columns)
        self.sql(self.ballast())
        self.start(mappings)

    def repair(self, sql: str) -> None:
        """Ends the daemon of `begin`. The next one skips these statements, and stalls in its repair."""
        self.assertEqual(self.daemon.end(), 0)
        self.sql(f"BEGIN; {sql}; {REWRITE}; COMMIT")
        self.daemon.start(*SLOWLY)

    def migrate(self, sql: str) -> None:
        before = self.daemon.count("backfill_needed")
        self.sql(sql)
        pair.eventually("the daemon notices it", lambda: self.daemon.count("backfill_needed") > before)

    def finish(self) -> None:
        self.assertEqual(self.daemon.end(), 0)
        self.daemon.start()
        self.assertEqual(self.wait(), 200)

    def fetched(self) -> int:
        return int(self.metric("keys_fetched_total"))

    def assert_refused_for(self, words: str, read: Callable[[], Any]) -> None:
        def has_words() -> bool:
            got = attempt(read)
            self.assertIsInstance(got, NotFresh)
            return words in got.message
        pair.eventually(f"the failure says '{words}'", has_words)

    def position(self) -> str:
        return octal(struct.pack(">IQQ", self.metric("generation"), int(self.sql("SELECT pg_current_wal_insert_lsn() - '0/0'")), 0))

    def project(self, partition: str, fields: str) -> set[str]:
        """Sends each group a row as another daemon would. Returns their answers."""
        key = octal(bytes([1, len(partition)]) + partition.encode())
        session = f"session {{ client: {octal(os.urandom(16))} sequence: 1 not_after: {int(time.time() + 60) * 10 ** 6} }}"
        write = self.named(f"write {{ table: '$t' {session} project {{ key {{ partition: {key} }} source: '$t' {fields} }} }}")
        wire = callers.Wire(self.world.fastpath)
        return {wire.code(f"{write} group: {group}") for group in range(1, 5)}

    def save(self, row: int, name: str) -> None:
        self.sdk.update_item(TableName=self.name, Key=key_of(row), AttributeUpdates={"name": {"Value": {"S": name}}})


class Keys(Case):
    def test_a_first_copy_serves_only_reads_by_key(self) -> None:
        self.make_indexed()
        self.goods(rows=20)
        self.sql(self.ballast())
        self.start()
        wide = {name: read for name, read in self.reads(indexes=True).items() if "Scan" in name or "global index" in name}
        for row, name in enumerate(sorted(self.reads().keys() - wide.keys()), 1):
            self.assertIsNone(self.price(row, consistent=False))
            self.assertEqual(answer(self.reads(row)[name]), row, name)
        self.assertEqual(answer(self.reads(9, indexes=True)["Query of a local index"]), 9)
        self.assert_price(None, row=21)
        self.assert_price(1)
        before = self.fetched()
        self.assert_commit_is_read()
        self.assertEqual(self.fetched(), before, "the stream keeps a filled key current")
        with self.paused_stream():
            self.sql("UPDATE $t SET price = 77 WHERE id = 1")
            self.assertIsInstance(attempt(self.price), NotFresh)
        with concurrent.futures.ThreadPoolExecutor(8) as threads:  # Their passes release neither each other nor a scan.
            prices = threads.map(lambda row: answer(lambda: self.price(row)), range(8, 19))
            self.assert_all_fail(wide)
            self.assertEqual(list(prices), list(range(8, 19)))

        owner = drafts.sdk(self.world, variables=self.fastpath("key", "create", "owner", "--read-partition", "$t:N=19", "--env"))
        self.assertEqual(answer(lambda: self.price(19, sdk=owner)), 19)
        before = self.fetched()
        self.assertEqual(both_stores.refusal(lambda: self.price(20, sdk=owner)), "AccessDeniedException")
        self.assert_price(19, row=19)
        self.assertEqual((self.fetched(), self.price(20, consistent=False)), (before, None))

    def test_repairs_and_truncations_void_fills(self) -> None:
        self.begin()
        self.sdk.put_item(TableName=self.name, Item=key_of(9) | {"own": {"S": "mine"}})
        self.repair(f"DELETE FROM $t WHERE id = 2; {self.ballast()}")
        self.assert_price(101)
        self.assertEqual(self.price(2, consistent=False), 2)
        self.assert_price(None, row=2)
        self.assertEqual(answer(lambda: self.item(9))["own"], "mine")
        self.migrate(REWRITE)  # The snapshot gives way.
        self.assert_price(201)
        self.sql("TRUNCATE $t; INSERT INTO $t VALUES (3, 'back', 33)")
        self.assertEqual([answer(lambda row=row: self.price(row)) for row in (1, 3, 4)], [None, 33, None])

    def test_locked_tables_pause_no_other(self) -> None:
        others = ("$t_a", "$t_b")
        for table in others:
            self.goods(table=table)
            self.sql(self.ballast().replace("$t", table))
        self.first_copy(mapping() + "".join(map(mapping, others)))
        for table in ("$t", *others):
            self.assert_price(1, table=table)
        migrations = []
        for row, table in enumerate(others, 2):  # No new slot can begin while these are open.
            migrations.append(self.session(REWRITE.replace("$t", table)))
            self.assert_price(row, row=row)
        self.sql("DELETE FROM $t WHERE id = 4")
        self.assert_price(None, row=4)
        for migration in migrations:
            migration.communicate("COMMIT")
        self.assert_price(102, row=2, table="$t_a")
        self.sql("CREATE INDEX CONCURRENTLY ON $t (price)")  # It waits for all old snapshots.
        self.assert_price(5, row=5)

    @effort.only_long
    def test_a_lost_slot_voids_fills(self) -> None:
        self.first_copy()
        self.assert_price(1)
        self.assert_price(2, row=2)
        with pair.support.suspended(self.daemon.process.pid):
            self.sql("SELECT pg_terminate_backend(active_pid, 60000), pg_drop_replication_slot(slot_name) FROM pg_replication_slots "
                     "WHERE slot_name = '$t'; UPDATE $t SET price = 77 WHERE id = 1; DELETE FROM $t WHERE id = 2")
        self.assert_price(77)
        self.assert_price(None, row=2)

    def test_bad_keys_and_rows_fail_alone(self) -> None:
        self.goods("id int PRIMARY KEY, name text, price numeric", rows=9)
        self.sql(f"UPDATE $t SET price = 'NaN' WHERE id = 2; UPDATE $t SET price = 0 WHERE id = 3; {self.ballast()}")
        self.start(mapping(source='query = "SELECT g.id, g.price * g.price / g.price AS price FROM public.$t g"'))
        self.assert_price(1)
        keys = [key_of(4), key_of(10 ** 30), key_of(5) | {"part": {"S": "row'\0"}}, key_of(5) | {"part": {"S": "other"}}, key_of(6)]
        got = answer(lambda: self.sdk.transact_get_items(TransactItems=[{"Get": {"TableName": self.name, "Key": key}} for key in keys]))
        self.assertEqual([bool(each.get("Item")) for each in got["Responses"]], [True, False, False, False, True])
        self.assert_fails("set_aside", row=2)
        self.assert_fails("copy", "its query fails for this row", row=3)
        wrong_type = {"TableName": self.name, "Key": key_of(1) | {"part": {"N": "1"}}, "ConsistentRead": True}
        self.assertEqual(both_stores.refusal(lambda: answer(lambda: self.sdk.get_item(**wrong_type))), "ValidationException")
        self.assert_price(7, row=7)

    @effort.only_long
    def test_an_ambiguous_key(self) -> None:
        self.goods("id text PRIMARY KEY, name text, price int")
        self.sql(f"INSERT INTO $t VALUES ('007', 'padded', 7); {self.ballast()}")
        self.start(mapping().replace('id = "{id}"', 'id = { columns = "{id}", as = "number" }'))
        self.assert_price(1)
        self.assert_fails("copy", "several texts", row=7)

    def test_partitions(self) -> None:
        def query(owner: int, table: str = "$t") -> list[int]:
            got = self.sdk.query(TableName=self.named(table), KeyConditionExpression="pk = :pk", ConsistentRead=True,
                                 ExpressionAttributeValues={":pk": {"N": str(owner)}})
            return [int(item["price"]["N"]) for item in got["Items"]]
        self.sql("CREATE TABLE $t (owner int, id int, price int, PRIMARY KEY (owner, id));"
                 "INSERT INTO $t SELECT 1, i, i FROM generate_series(1, 3) i; INSERT INTO $t SELECT 2, generate_series(1, 1001)")
        turned = mapping("$t_turned", source='from = "public.$t"').replace(KEY, 'key = { pk = "{id}", sk = "{owner}" }\n')
        self.follow(mapping().replace(KEY, 'key = { pk = "{owner}", sk = "{id}" }\n') + turned)
        self.repair(f"DELETE FROM $t WHERE id = 2 OR owner = 2; INSERT INTO $t VALUES (1, 4, 4); {self.ballast('owner, id', '0, i')}")
        self.assertEqual((answer(lambda: query(1)), answer(lambda: query(3))), ([101, 103, 104], []))
        self.sql("INSERT INTO $t VALUES (1, 5, 5)")
        self.assertEqual(answer(lambda: query(1)), [101, 103, 104, 5])
        for owner in (0, 2):  # Too many rows, and too many items.
            self.assert_refused_for("over 1000 rows or items", lambda owner=owner: query(owner))
        self.assert_refused_for("no index of PostgreSQL", lambda: query(1, "$t_turned"))

    def test_absent_rows_of_a_seeded_mapping(self) -> None:
        def get(key: str) -> Any:
            return answer(lambda: self.sdk.get_item(TableName=self.name, Key={"pk": {"S": key}}, ConsistentRead=True)).get("Item")
        self.begin(mapping(more=FRESH + SEEDS).replace(KEY, 'key = { pk = "row{id}" }\n'))
        self.sql("UPDATE $t SET price = 0 WHERE id = 1")
        earlier = f"position: {self.position()} owned: ['id', 'price']"
        self.repair(f"DELETE FROM $t WHERE id = 2; {self.ballast()}")
        self.assertEqual((get("row99"), get("row2")), (None, None))
        self.assertIn("TOO_OLD", self.project("row99", earlier))

    @effort.only_long
    def test_a_snapshot_below_the_floor(self) -> None:
        self.first_copy()
        self.assert_price(1)
        position = self.position()
        wire = callers.Wire(self.world.fastpath)
        for group in range(1, 5):
            request = f"raise_floor {{ table: '$t' source: '$t' group: {group} position: {position} }}"
            self.assertEqual(wire.code(self.named(request)), "OK")
        self.assert_price(2, row=2)


@effort.only_long
class Races(Case):
    ROWS = 100

    def race(self, change: Callable[[int], str], check: Callable[[int], None]) -> None:
        """Reads each row for the first time while a writer changes it and its neighbours."""
        with concurrent.futures.ThreadPoolExecutor(1) as threads:
            for row in range(1, self.ROWS // 2):  # A writer without pauses could outrun the stream.
                changes = "SELECT pg_sleep(0.005);".join(change(row + random.randrange(2)) for _ in range(6))
                writer = threads.submit(self.sql, changes)
                self.sql("SELECT")  # The writer needs as long to connect.
                check(row)
                writer.result()

    def test_transfers_appear_whole(self) -> None:
        def check(row: int) -> None:
            if row % 2:
                answer(lambda: self.price(row))
            both = [{"Get": {"TableName": self.name, "Key": key_of(each)}} for each in (row, self.ROWS - row)]
            try:
                got = answer(lambda: self.sdk.transact_get_items(TransactItems=both))["Responses"]
            except self.sdk.exceptions.TransactionCanceledException:
                return
            self.assertEqual(sum(int(each["Item"]["price"]["N"]) for each in got), self.ROWS + 200)
        self.begin(mapping(more=FRESH + "atomic = true"), rows=self.ROWS)
        self.repair(self.ballast())
        self.race(lambda row: f"UPDATE $t SET price = price + sign(id - {self.ROWS // 2}) WHERE id IN ({row}, {self.ROWS - row});", check)

    def test_large_values_and_joined_rows(self) -> None:
        def check(row: int) -> None:
            least = int(self.sql(f"SELECT price FROM $t_prices WHERE id = {row}"))
            self.assertGreaterEqual(answer(lambda: self.price(row, "$t_join")), least)
            item = answer(lambda: self.item(row))
            self.assertEqual((item["name"], int(item["price"]) >= least + 100), ("new" * 1000, True))
        self.goods(rows=self.ROWS, table="$t_prices")
        join = 'query = "SELECT g.id, g.price AS own, p.price FROM public.$t g LEFT JOIN public.$t_prices p ON p.id = g.id"'
        self.begin(mapping(), mapping("$t_join", source=join), rows=self.ROWS)
        self.repair(f"ALTER TABLE $t ALTER name SET STORAGE EXTERNAL; UPDATE $t SET name = repeat('new', 1000); {self.ballast()}")
        self.race(lambda row: "".join(f"UPDATE {table} SET price = price + 1 WHERE id = {row};" for table in ("$t", "$t_prices")), check)


if __name__ == "__main__":
    served.main()
