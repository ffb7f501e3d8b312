"""The cache shows the client's own writes at once, and other writes after its greatest age."""

import gc
import json
import tracemalloc
from decimal import Decimal
from unittest import mock

from support import CLOSE, HOOKED, KEY, PATIENCE_S, DriverTest, add, answer, effort, eventually, get, node, outcome, refusal, sdk
from botocore.credentials import Credentials
from fastpath_driver import Cache, _cache, accelerate, bust, status


class Scripted(DriverTest):
    def setUp(self):
        super().setUp()
        self.stop_time()
        self.db = accelerate(sdk(self.server), cache={"things": Cache(10, max_bytes=7000)})

    def misses(self, keys, **more):
        def missed(key):
            before = len(self.server.requests)
            get(self.db, key, **more)
            return len(self.server.requests) > before
        return "".join(filter(missed, keys))

    def begin(self, call, reply=answer()):
        """The server holds this one call. Returns a function that lets it end."""
        def serve(_):
            self.server.serve = lambda _: answer()
            arrived.set()
            released.wait()
            return reply

        arrived, released, self.server.serve = self.event(), self.event(), serve
        future = self.threads.submit(outcome, call, self.db)
        self.assertTrue(arrived.wait(PATIENCE_S))
        return lambda: released.set() or future.result(PATIENCE_S)

    def test_only_plain_eventual_gets_use_it(self):
        self.assertEqual(self.misses("aba") + self.misses("a", ConsistentRead=False), "ab")
        self.assertIs(json.loads(self.server.requests[0].body)["ConsistentRead"], True)
        for more in ({"ConsistentRead": True}, {"ProjectionExpression": "p"}, {"ReturnConsumedCapacity": "INDEXES"}, {"table": "others"}):
            self.assertEqual(self.misses("aa", **more), "aa")
        self.assertEqual(status(self.db).calls.cached, 2)

    def test_a_get_goes_on_uncached_without_the_pair(self):
        self.server.serve = lambda request: refusal("NotFreshException") if b"ConsistentRead" in request.body else answer({"Item": KEY})
        self.assertEqual([get(self.db)["Item"] for _ in range(2)], [KEY] * 2)
        self.assertEqual((len(self.server.requests), status(self.db).calls.cached), (4, 0))

    def test_a_hit_consumes_no_capacity(self):
        def consumed(key, *kinds):
            return [get(self.db, key, ReturnConsumedCapacity=kind).get("ConsumedCapacity") for kind in kinds]

        zero, one = ({"TableName": "things", "CapacityUnits": units} for units in (0.0, 1.0))
        self.server.script(answer({"ConsumedCapacity": one}), answer())
        self.assertEqual(consumed("a", "TOTAL", "TOTAL", "NONE") + consumed("b", "NONE", "TOTAL"), [one, zero, None, None, zero])
        self.assertEqual(len(self.server.requests), 2)
        self.assertEqual(self.misses("aa", ReturnConsumedCapacity="TOTAL", ConsistentRead=True), "aa")

    def test_each_caller_gets_its_own_copy(self):
        self.server.script(answer({"Item": KEY}))
        self.assertEqual([get(self.db)["Item"]["p"].pop("S") for _ in range(3)], ["a"] * 3)

    def test_the_age_counts_from_the_start_of_the_read(self):
        end = self.begin(get)
        self.pass_time(9)
        end()
        self.assertEqual(self.misses("a"), "")
        self.pass_time(2)
        self.assertEqual(self.misses("aa"), "a")

    def test_the_least_recently_used_item_goes(self):
        self.assertEqual(self.misses("abcadacb"), "abcdb")
        self.server.script(answer({"Item": {"p": {"S": "x" * 7000}}}))
        self.assertEqual(self.misses("eeacb"), "ee")

    def test_writes_evict_whatever_their_outcome(self):
        db, keyed, put = self.db, {"TableName": "things", "Key": KEY}, {"Item": {"n": {"N": "1"}, **KEY}}
        for change, evicted in (
                (lambda: add(db), "a"), (lambda: add(db, table="arn:aws:dynamodb:us-east-1:000000000000:table/things"), "a"),
                (lambda: db.put_item(TableName="things", **put), "a"), (lambda: db.delete_item(**keyed), "a"),
                (lambda: db.batch_write_item(RequestItems={"things": [{"PutRequest": put}]}), "a"),
                (lambda: db.transact_write_items(TransactItems=[{"Delete": keyed}]), "a"),
                (lambda: db.transact_write_items(TransactItems=({"Delete": keyed},)), "ab"),
                (lambda: db.execute_statement(Statement="DELETE"), "ab"), (lambda: db.delete_table(TableName="things"), "ab"),
                (lambda: db.execute_statement(Statement="SELECT * FROM things"), ""),
                (lambda: bust(db, "things", KEY), "ab" if HOOKED else "a"),
                (lambda: bust(db, "things"), "ab"), (lambda: bust(db, "things", {"p": 1}), "ab"),
                (lambda: add(db, table="others"), ""), (lambda: db.describe_table(TableName="things"), "")):
            for reply in (answer(), [CLOSE]):
                self.misses("ab")
                self.server.script(reply)
                outcome(change)
                self.server.script(answer())
                self.assertEqual(self.misses("ab"), evicted, change.__code__)

    def test_new_credentials_evict(self):
        get(self.db)
        self.db._request_signer._credentials = Credentials("other", "secret")
        self.assertEqual(self.misses("aa"), "a")

    def test_a_get_during_a_write_is_not_kept(self):
        get(self.db)
        end = self.begin(add)
        self.assertEqual(self.misses("a"), "a")
        end()
        self.assertEqual(self.misses("a"), "a")

    def test_an_outdated_read_is_neither_joined_nor_kept(self):
        for outdate in (lambda: add(self.db), lambda: bust(self.db, "things"), lambda: self.pass_time(11)):
            bust(self.db, "things")
            end = self.begin(get, answer({"Item": KEY}))
            outdate()
            self.assertNotIn("Item", self.threads.submit(get, self.db).result(PATIENCE_S))
            self.assertIn("Item", end())
            self.assertNotIn("Item", get(self.db))

    def test_an_answer_from_a_faked_future_is_not_kept(self):
        get(self.db)
        for clock in ("time", "monotonic"):
            self.pass_time(-3600, clock)
        self.assertEqual(self.misses("aa"), "a")

    def test_a_read_that_hangs_does_not_hold_the_other_gets_of_its_item(self):
        self.db = accelerate(sdk(self.server, read_timeout=None), cache={"things": Cache(10)})
        end = self.begin(get, answer({"Item": KEY}))
        self.assertNotIn("Item", self.threads.submit(get, self.db).result(PATIENCE_S))
        self.assertIn("Item", end())

    def test_equal_gets_share_a_read_but_not_its_error(self):
        self.enterContext(mock.patch.object(_cache, "SHARE_LIMIT_S", 3600))
        for reply, requests in ((answer(), 1), (refusal("InternalServerError", 500), 4)):
            bust(self.db, "things")
            self.server.requests = []
            end = self.begin(get, reply)
            with mock.patch.object(_cache.TableCache, "_is_fresh", return_value=True) as joined:
                others = [self.threads.submit(get, self.db) for _ in range(3)]
                eventually("all have found the read", lambda: joined.call_count == 3)
            end()
            self.assertTrue(all(each.result(PATIENCE_S) for each in others))
            self.assertEqual(len(self.server.requests), requests)


class Real(DriverTest):
    def test_all_spellings_of_a_key_are_one_item(self):
        name = node().table(p="B", s="N")
        table = accelerate(sdk(node(), "resource"), cache={name: Cache(3600)}).Table(name)
        for count, number in enumerate((10, Decimal("10.0"), Decimal("1E+1"))):
            table.put_item(Item={"p": bytearray(b"a"), "s": number, "n": count})
            self.assertEqual([table.get_item(Key={"s": 10, "p": b"a"})["Item"]["n"] for _ in range(2)], [count] * 2)
        self.assertEqual(status(table).calls.cached, 3)

    def test_threads_read_their_own_writes(self):
        def work(_):
            for _ in range(effort.amount(25, 2000)):
                written = int(add(db, table=table)["Attributes"]["n"]["N"])
                self.assertGreaterEqual(int(get(db, table=table)["Item"]["n"]["N"]), written)

        table = node().table()
        db = accelerate(sdk(node(), attempts=10), cache={table: Cache(3600)})
        list(self.threads.map(work, range(8)))

    def test_its_memory_stays_within_the_limit(self):
        table = node().table()
        db = accelerate(sdk(node()), cache={table: Cache(3600, max_bytes=200_000)})
        tracemalloc.start()
        self.addCleanup(tracemalloc.stop)
        for number in range(300):
            get(db, str(number), table)
        gc.collect()
        self.assertLess(tracemalloc.get_traced_memory()[0], 220_000)
