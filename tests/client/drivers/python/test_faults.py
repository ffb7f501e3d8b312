"""Under faults and many concurrent calls, the driver fails no more of them than the SDK, and each write counts once."""

import collections
import contextlib
import socket
import threading

from support import CLOSE, PATIENCE_S, DriverTest, Node, add, answer, effort, fast, get, node, outcome, sdk
from fastpath_driver import status

CALLERS = 90  # The SDK's quota has a retry for each.
ROUNDS = effort.amount(2, 20)


class Faults(DriverTest):
    def failures(self, db, table, prefix):
        """Each caller counts its own item up."""
        def work(key):
            together.wait(PATIENCE_S)
            return [outcome(add, db, key, table) for _ in range(ROUNDS)]

        keys, together, failed = [f"{prefix}{number}" for number in range(CALLERS)], threading.Barrier(CALLERS), collections.Counter()
        for results in self.threads.map(work, keys):
            failed.update(each[1] for each in results if not isinstance(each, dict))
            for tries, each in enumerate(results, 1):
                if isinstance(each, dict):
                    self.assertIn(int(each["Attributes"]["n"]["N"]), range(sum(isinstance(x, dict) for x in results[:tries]), tries + 1))
        return failed

    def compare(self, server, table, prepare, **config):
        failed = {}
        for make in (sdk, fast):
            db = make(server, attempts=10, max_pool_connections=CALLERS, **config)
            get(db, table=table)
            with prepare():
                failed[make] = self.failures(db, table, make.__name__)
        self.assertLessEqual(failed[fast].total(), failed[sdk].total(), failed)
        self.assertEqual(status(db).calls.sdk, 0)

    def fault_of_proxy(self, fault):
        """The second request reaches the node, and then meets the fault."""
        def serve(request):
            whole = node().answer(request)
            return fault() if request in self.server.requests[1:2] else whole

        self.server.requests, self.server.serve = [], serve
        return contextlib.nullcontext()

    def test_a_proxy_fails_one_request_or_reloads(self):
        def reload():
            for request in self.server.requests[:]:
                with contextlib.suppress(OSError):
                    request.connection.shutdown(socket.SHUT_RDWR)
            return [CLOSE]

        self.bundle_lone_calls()
        for fault in effort.amount([reload], [reload, lambda: [CLOSE], lambda: answer(b"<html>", 502)]):
            self.before_node()
            self.compare(self.server, node().table(), lambda: self.fault_of_proxy(fault))

    @effort.only_long
    def test_a_node_is_killed(self):
        def killing():
            three.cluster.start()
            kill = self.threads.submit(three.cluster.kill_node, 1)
            yield
            kill.result()

        three = Node(count=3)
        self.compare(three, three.table(), contextlib.contextmanager(killing))

    @effort.only_long
    def test_large_pages(self):
        def read(db):
            page = outcome(db.query, TableName=table, KeyConditionExpression="p = :p", ExpressionAttributeValues={":p": {"S": "a"}},
                           ConsistentRead=True)
            return page["Count"] if isinstance(page, dict) else page[1]

        table = node().table(p="S", s="N")
        for number in range(3):
            sdk(node(), attempts=10).put_item(TableName=table, Item={"p": {"S": "a"}, "s": {"N": str(number)}, "v": {"S": "x" * 330_000}})
        for make in (sdk, fast):
            db = make(node(), attempts=10, max_pool_connections=200)
            self.assertEqual(collections.Counter(self.threads.map(read, [db] * 400)), {3: 400})
