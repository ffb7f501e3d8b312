"""Fresh reads by key through the drivers' bundles, and through each gateway of a cluster. fresh_shops.py judges every answer.

Under tests/release/mixed.py, some gateways and relays are a release's. Such a gateway has that release's client.
"""

import concurrent.futures
import contextlib
import json
import os
import sys
import unittest
from typing import Any, Iterator

import drafts
import driver_callers
import fresh_reads
import fresh_shops
import pair
import served
from fresh_keys_test import KINDS, Statements

NODES = int(os.environ.get("FASTPATH_PAIR_NODES", "1"))


class Case(fresh_reads.Case):
    def setUp(self) -> None:
        super().setUp()
        self.sql(fresh_shops.schema(flood=1))
        self.statements = Statements(next(self.world.ports), self.server.port)
        self.follow(fresh_shops.MAPPINGS, ports=[self.statements.port])
        self.own, self.other = [fresh_shops.Shop(number, self.name, self.url(), seed=0) for number in range(2)]
        for shop in (self.own, self.other):
            self.addCleanup(shop.connection.close)
        self.tally = fresh_shops.Tally()

    @contextlib.contextmanager
    def own_pages_open(self) -> Iterator[None]:
        """Changes a joined row. Its pages are written only after the block."""
        with self.statements.queries_held():
            self.own.rename(0, "products", "on")
            yield
        self.assertEqual(self.tally.stale, [])

    def answered(self, caller: Any) -> set[tuple[int, str]]:
        """Makes each kind of read for both shops at once. Returns the shops and kinds that got an answer."""
        reads = [(shop, kind) for kind in set(KINDS) for shop in (self.own, self.other)]
        with concurrent.futures.ThreadPoolExecutor(len(reads)) as threads:
            ends = list(threads.map(lambda read: read[0].read(caller, self.tally, 0, kind=read[1]), reads))
        self.assertEqual(self.tally.stale, [])
        return {(shop.number, kind) for (shop, kind), end in zip(reads, ends) if end}

    def await_answers(self, caller: Any, *shops: fresh_shops.Shop) -> None:
        missing = {(shop.number, kind) for shop in shops for kind in KINDS}
        pair.eventually(lambda: f"{missing} are answered: {self.tally}",
                        lambda: missing.difference_update(self.answered(caller)) or not missing)


class Drivers(Case):
    def check(self, driver: driver_callers.Python | driver_callers.NodeJs) -> None:
        self.await_answers(driver, self.own, self.other)  # The driver now knows that the gateway takes bundles.
        with self.own_pages_open():
            before = driver.bundled()
            pair.eventually("the reads share bundles", lambda: self.answered(driver) and driver.bundled() > before)
            self.await_answers(driver, self.other)
        self.await_answers(driver, self.own)

    def test_python(self) -> None:
        self.check(driver_callers.Python(self.world))

    def test_node_js(self) -> None:
        driver = driver_callers.NodeJs(self.world)
        self.addCleanup(driver.close)
        self.check(driver)


class Gateways(Case):
    def move_relay(self, node: int) -> None:
        """The balancer may soon move it away again, so no check depends on its place."""
        cluster = self.world.fastpath
        status = json.loads(pair.eventually("the cluster tells its status", lambda: cluster.run("--json", "cluster", "status").stdout))
        address = f"127.0.0.1:{cluster.port + pair.support.PORTS_PER_NODE * node}"
        leader = next(each["id"] for each in status["nodes"] if each["client_address"] == address)
        cluster.hand_all_groups_to(leader, status["groups"])

    def test_each_gateway_with_each_relay(self) -> None:
        callers = [drafts.sdk(self.world, node) for node in range(NODES)]
        for relay in range(NODES):
            self.move_relay(relay)
            with self.own_pages_open():
                for caller in callers:
                    self.answered(caller)
            for caller in callers:
                self.await_answers(caller, self.own, self.other)


if __name__ == "__main__":
    served.Case.world = world = pair.World(NODES)
    passed = unittest.main(exit=False, warnings="ignore").result.wasSuccessful()
    world.stop(keep_data=not passed)
    sys.exit(0 if passed else 1)
