"""A fresh read waits only for its own keys, and is never stale. fresh_shops.py judges every answer.

A busy machine may fail any read, so no test counts failures. FASTPATH_FLOOD sets the number of rows in a flood, and the
tests print how the reads beside it ended.
"""

import concurrent.futures
import contextlib
import os
import random
import socket
import subprocess
import threading
import time
import weakref
from typing import Any, Callable, Iterator

import both_stores
import drafts
import fresh_reads
import fresh_shops
import pair
import served
from fresh_shops import FLOODED, SHOPS, Shop, Tally

SEED = int(os.environ.get("FASTPATH_SEED", random.randrange(1 << 30)))
FLOOD = int(os.environ.get("FASTPATH_FLOOD", pair.effort.amount(1500, 50_000)))
ANSWERS = pair.effort.amount(60, 3000)  # In each phase.
KINDS = ["get"] * 4 + ["query", "query of one", "query of a range", "batch", "transaction"]
TABLES = ["orders", "customers", "regions", "products"]


class Statements(pair.Link):
    """The daemon's address of PostgreSQL. It can delay the statements that update joined items, or hold back the query itself."""

    def __init__(self, port: int, to: int) -> None:
        self.delay_s = 0.0
        self.queries_run = threading.Event()
        self.queries_run.set()
        self.before_searches: list[Callable[[], object]] = []  # Each runs once, before one of the next searches.
        # The texts of prepared statements, by their calls.
        self._joins: weakref.WeakKeyDictionary[socket.socket, dict[bytes, bytes]] = weakref.WeakKeyDictionary()
        super().__init__(port, to)

    def _hold(self, daemon: socket.socket, piece: bytes) -> None:
        if piece.endswith(b"SELECT pg_catalog.pg_current_snapshot()\0") or b") result WHERE" in piece:
            self._joins.setdefault(daemon, {})
        if (prepared := self._joins.get(daemon)) is None:
            return
        time.sleep(self.delay_s)
        if b"PREPARE " in piece:
            prepared[b"EXECUTE " + piece.split(b"PREPARE ")[1].split()[0] + b"("] = piece
            return
        text = next((text for call, text in prepared.items() if call in piece), piece)
        if b") result WHERE" in text:
            self.queries_run.wait()
        elif b"SELECT DISTINCT" in text and self.before_searches:
            self.before_searches.pop(0)()

    def _pass(self, source: socket.socket, target: socket.socket, counted: bool) -> None:
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while piece := source.recv(1 << 20):
                if not counted:
                    self._hold(source, piece)
                target.sendall(piece)
        for end in (source, target):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    @contextlib.contextmanager
    def queries_held(self) -> Iterator[None]:
        self.queries_run.clear()
        try:
            yield
        finally:
            self.queries_run.set()


class Keys(fresh_reads.Case):
    def open_shops(self, flood: int, direct: bool = False) -> None:
        self.sql(fresh_shops.schema(flood))
        self.statements = Statements(next(self.world.ports), self.server.port)
        self.follow(fresh_shops.MAPPINGS, ports=None if direct else [self.statements.port])
        self.assertEqual(self.wait("$t_orders"), 200)
        *self.shops, self.flooded = [Shop(number, self.name, self.url(), SEED) for number in (*range(SHOPS), FLOODED)]
        for shop in (*self.shops, self.flooded):
            self.addCleanup(shop.connection.close)
        self.tally, self.modes, self.callers = Tally(), ["on", "off"], [[self.sdk] for _ in self.shops]

    def key_for(self, shop: int) -> str:
        """Returns the variables of a key that may read only this shop."""
        rights = [word for table in ("$t", "$t_orders") for word in ("--read-partition", f"{table}:N={shop}")]
        return self.fastpath("key", "create", f"{self.name[:20]}_{shop}", *rights, "--env")

    def answered(self, shop: Shop, order: int, **how: Any) -> None:
        pair.eventually(lambda: f"a read is answered: {self.tally}", lambda: shop.read(self.sdk, self.tally, order, **how))
        self.assertEqual(self.tally.stale, [])

    def turn(self, shop: Shop, readers: concurrent.futures.Executor) -> None:
        """Changes a row, and reads a page that shows it. Meanwhile the page may leave that row, and then the next one."""
        dice, tally = shop.dice, self.tally
        order, table = dice.choice(list(shop.states[-1].orders)), dice.choice(TABLES)
        shop.rename(order, table, dice.choice(self.modes))
        reads = [readers.submit(shop.read, dice.choice(self.callers[shop.number]), tally, order, joined, dice.choice(KINDS))
                 for joined in (True, table != "orders")]
        for left in [table, "customers"][:dice.randrange(3 if table == "regions" else 2)]:
            time.sleep(dice.uniform(0, 0.005 + 3 * self.statements.delay_s))
            shop.unlink(order, left, dice.choice(self.modes))
        if not all([each.result() for each in reads]):
            time.sleep(0.05)

    @contextlib.contextmanager
    def running(self, *steps: Callable[[], object]) -> Iterator[None]:
        """Repeats each step on a thread of its own."""
        ended = threading.Event()

        def repeat(step: Callable[[], object]) -> None:
            for _ in pair.effort.turns(ended.is_set, 0.01):
                step()
        with concurrent.futures.ThreadPoolExecutor(len(steps)) as threads:
            self.loops = [threads.submit(repeat, step) for step in steps]
            try:
                yield
            finally:
                ended.set()
        for loop in self.loops:
            loop.result()

    @contextlib.contextmanager
    def phase(self, name: str, *more: Callable[[], object]) -> Iterator[None]:
        """All shops commit and read."""
        self.tally = Tally()
        with concurrent.futures.ThreadPoolExecutor(2 * SHOPS) as readers:
            with self.running(*(lambda shop=shop: self.turn(shop, readers) for shop in self.shops), *more):
                yield
                self.await_answers(ANSWERS - self.tally.outcomes["fresh"])
        print(f"{name}: {self.tally}", flush=True)
        self.assertEqual(self.tally.stale[:3], [])

    def await_answers(self, more: int) -> None:
        wanted = self.tally.outcomes["fresh"] + more
        while (had := self.tally.outcomes["fresh"]) < wanted and not self.tally.stale and not any(each.done() for each in self.loops):
            pair.eventually(lambda: f"reads are answered: {self.tally}",
                            lambda: self.tally.outcomes["fresh"] > had or any(each.done() for each in self.loops))

    def floods(self) -> dict[str, Callable[[], None]]:
        return {"one row reaches all pages": lambda: self.flooded.rename(0, "products", "on"),
                "an UPDATE of all orders": self.flooded.update_all_orders}

    def read_flooded(self, tally: Tally) -> None:
        self.flooded.read(self.sdk, tally, random.randrange(FLOOD), joined=random.random() < 0.7)

    def test_open_keys_fail_no_other_read(self) -> None:
        self.open_shops(flood=600)  # More than one search returns at once.
        own, other = self.shops[:2]
        key_file = self.world.folder / "shop.key"
        self.fastpath("key", "create", "native", "--read-partition", f"$t:N={other.number}", "--out", key_file)
        confined = drafts.sdk(self.world, variables=self.key_for(other.number))

        def native(shop: int, *more: object) -> "subprocess.CompletedProcess[str]":
            return self.world.fastpath.run(*map(str, more), "item", "get", self.name, "--key", f"[{shop}, 0]", "--fresh")
        for flood in self.floods().values():
            with self.statements.queries_held():
                flood()
                own.rename(0, "orders", "on")
                for kind in set(KINDS):
                    self.answered(other, 0, kind=kind)
                for kind in ("get", "query of one"):
                    self.answered(own, 1, kind=kind)
                self.answered(self.flooded, 599, joined=False)
                pair.eventually("a confined key reads", lambda: other.read(confined, self.tally, 0))
                for more in ((), ("--key-file", key_file)):
                    pair.eventually("the command reads", lambda: native(other.number, *more).returncode == 0)
                self.assertIn("ACCESS_DENIED", native(FLOODED, "--key-file", key_file).stderr)
                self.assert_all_fail({kind: lambda kind=kind: own.fetch(self.sdk, kind, self.name, 0) for kind in set(KINDS)} | {
                    "a flooded page": lambda: self.flooded.fetch(self.sdk, "get", self.name, 599),
                    "a scan": lambda: self.sdk.scan(TableName=self.name, ConsistentRead=True, Limit=1)})
            self.answered(self.flooded, 599)
            self.answered(own, 0)
            self.assertEqual(self.wait(), 200)

    def test_a_page_leaves_before_each_search(self) -> None:
        """A region changes. Its search misses the page, whose customer has moved, and the customer's search misses it too."""
        self.open_shops(flood=4)
        for shop in self.shops:
            self.read_while_the_page_leaves(shop)
            self.assertEqual(self.wait(), 200)
            self.answered(shop, 0)

    def read_while_the_page_leaves(self, shop: Shop) -> None:
        searching, asked = threading.Event(), threading.Event()
        self.statements.before_searches = [lambda: (searching.set(), asked.wait(), shop.unlink(0, "regions", "on")),
                                           lambda: shop.unlink(0, "customers", "on")]
        with self.statements.queries_held(), concurrent.futures.ThreadPoolExecutor(1) as reader:
            shop.rename(0, "regions", "on")
            self.assertTrue(searching.wait(pair.PATIENCE_S))
            read = reader.submit(shop.read, self.sdk, self.tally, 0)
            time.sleep(0.15)  # If its round comes later, this try only shows less.
            asked.set()
            pair.eventually("both moves are committed", lambda: shop.acknowledged == 3)
            read.result()

    def test_no_answer_is_stale(self) -> None:
        self.open_shops(FLOOD)
        for shop, callers in zip(self.shops, self.callers):
            callers.append(drafts.sdk(self.world, variables=self.key_for(shop.number)))

        def intrude() -> None:
            refusal = both_stores.refusal(lambda: self.shops[0].fetch(self.callers[1][1], random.choice(KINDS), self.name, 0))
            self.assertEqual(refusal, "AccessDeniedException")
        with self.phase("callers with different rights", intrude):
            pass
        self.statements.delay_s = 0.015
        with self.phase("delayed searches"):
            self.await_answers(2 * ANSWERS)
        self.statements.delay_s = 0
        for name, flood in self.floods().items():
            with self.phase(name, lambda: self.read_flooded(self.tally)):
                flood()
                self.assertEqual(self.wait(), 200)
            with self.phase(f"{name}, and the daemon is killed", lambda: self.read_flooded(self.tally)):
                with self.statements.queries_held():
                    flood()
                    self.daemon.kill()
                self.daemon.start()
                self.assertEqual(self.wait(), 200)
                self.await_answers(ANSWERS // 2)
        with self.slow_standby(), self.phase("a slow synchronous standby"):
            pass
        self.assert_equal("$t_orders")

    @contextlib.contextmanager
    def slow_standby(self) -> Iterator[None]:
        """The stream brings some commits long before queries see them, and later ones pass them."""
        standby = pair.Postgres(self.world.folder / "standby", next(self.world.ports), primary=self.server)
        self.addCleanup(standby.stop)
        standby.run("ALTER SYSTEM SET recovery_min_apply_delay = '40ms'; SELECT pg_reload_conf()")
        self.set_server("synchronous_standby_names", "walreceiver")
        pair.eventually("the standby is synchronous", lambda: self.sql("SELECT 1 FROM pg_stat_replication WHERE sync_state = 'sync'"))
        self.modes = ["remote_apply", "local", "off"]
        yield

    @pair.effort.only_long
    def test_reads_beside_floods(self) -> None:
        """It measures without the proxy, and with readers that commit nothing."""
        self.open_shops(FLOOD, direct=True)
        for name, flood in self.floods().items():
            others, touched, began = Tally(), Tally(), time.monotonic()

            def paced(read: Callable[[], object]) -> Callable[[], object]:
                return lambda: (read(), time.sleep(0.05))
            with self.running(*(paced(lambda shop=shop: shop.read(self.sdk, others, 0)) for shop in self.shops),
                              paced(lambda: self.flooded.read(self.sdk, touched, random.randrange(FLOOD)))):
                flood()
                self.assertEqual(self.wait(), 200)
            print(f"{name}, {FLOOD} in {time.monotonic() - began:.0f} s\n  other pages: {others}\n  these pages: {touched}", flush=True)
            self.assertEqual(others.stale + touched.stale, [])


if __name__ == "__main__":
    print(f"FASTPATH_SEED={SEED}", flush=True)
    served.main()
