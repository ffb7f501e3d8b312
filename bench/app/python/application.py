"""The workloads A, B, C and mix of ../application.js, with the ledger of ../ledger.js. Thread-safe."""

import base64
import bisect
import collections
import itertools
import random
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field

from stores import DynamoDb, Postgres

WORKLOADS = {
    "A": {"read": 50, "update": 50},
    "B": {"read": 95, "update": 5},
    "C": {"read": 100},
    "mix": {"fetch": 70, "list": 10, "autosave": 9, "limit": 5, "idempotency": 3, "sale": 2, "publish": 1},
}
PRODUCTS, PROPOSALS_PER_AUTHOR, LISTED = 1000, 20, 10
SKEW, SCATTER = 0.99, 15_485_863
TEXTS = [f"field{i}" for i in range(10)]


class WrongAnswer(Exception):
    """An answer that no delay or fault excuses."""


@dataclass
class Tally:
    """As in ../load.js. It belongs to one thread."""

    begun: int = 0
    gets: int = 0
    stale: int = 0
    micros: collections.Counter[int] = field(default_factory=collections.Counter)
    failures: collections.Counter[str] = field(default_factory=collections.Counter)


@dataclass(slots=True)
class Entry:
    acknowledged: int = 0
    unknown: int = 0
    newest: int = 1


def text() -> str:
    return base64.b64encode(random.randbytes(75)).decode()


class Application:
    store: DynamoDb | Postgres

    def __init__(self, items: int, process: int) -> None:
        self.ledger: dict[tuple[str, str], Entry] = {}  # By table and key.
        self._writing = threading.Lock()
        self._sums = list(itertools.accumulate((rank + 1) ** -SKEW for rank in range(items)))
        self._new_keys = map(f"p{process}-{{:07}}".format, itertools.count())
        self._last_request = ""
        self.operations: dict[str, Callable[[Tally], object]] = {
            "read": lambda tally: self._get("items", self._popular(), tally),
            "update": lambda _: self._update("items", self._popular(), random.choice(TEXTS), text()),
            "fetch": lambda tally: self._get("proposals", self._popular(), tally),
            "list": self._list,
            "autosave": self._autosave,
            "limit": lambda _: self._hit(f"{self._popular(PROPOSALS_PER_AUTHOR)}/{int(time.time() / 60)}"),
            "idempotency": lambda _: self._record_request(),
            "sale": lambda _: self._sell(f"{random.randrange(PRODUCTS):010}"),
            "publish": lambda _: self._update("proposals", self._popular(), "published", str(int(1000 * time.time()))),
        }

    def _popular(self, rows_per_key: int = 1) -> str:
        return f"{bisect.bisect(self._sums, random.random() * self._sums[-1]) * SCATTER % len(self._sums) // rows_per_key:010}"

    def _write(self, table: str, k: str, write: Callable[[], int]) -> int:
        with self._writing:
            entry = self.ledger.setdefault((table, k), Entry())
            entry.unknown += 1
        n = write()
        with self._writing:
            entry.unknown -= 1
            entry.acknowledged += n > 0
            entry.newest = max(entry.newest, n)
        return n

    def _get(self, table: str, k: str, tally: Tally) -> None:
        newest = entry.newest if (entry := self.ledger.get((table, k))) else 1
        row = self.store.get(table, k)
        if row and (row["k"] != k or not all(map(row.get, TEXTS))):
            raise WrongAnswer(f"{table} {k} is not whole")
        tally.gets += 1
        tally.stale += not row or row["n"] < newest

    def _list(self, tally: Tally) -> None:
        count = len(self.store.titles(self._popular(PROPOSALS_PER_AUTHOR), LISTED))
        if count > LISTED:
            raise WrongAnswer(f"{count} proposals, for a limit of {LISTED}")
        tally.stale += count == 0

    def _update(self, table: str, k: str, name: str, value: str) -> None:
        if (n := self._write(table, k, lambda: self.store.update(table, k, name, value))) < 2:
            raise WrongAnswer(f"an update of {k} returned {n}")

    def _autosave(self, tally: Tally) -> None:
        k = self._popular()
        self._update("proposals", k, random.choice(TEXTS), text())
        self._get("proposals", k, tally)

    def _hit(self, k: str) -> None:
        self._write("limits", k, lambda: self.store.hit(k))

    def _record_request(self) -> None:
        """One request in ten repeats the last."""
        repeats = bool(self._last_request) and random.randrange(10) == 0
        k = self._last_request if repeats else next(self._new_keys)
        if self._write("requests", k, lambda: self.store.record(k, text())) == repeats:
            raise WrongAnswer(f"the request {k} was {'accepted twice' if repeats else 'refused'}")
        self._last_request = k

    def _sell(self, product: str) -> None:
        order = f"{product}/{next(self._new_keys)}"
        if not self._write("products", product, lambda: self._write("orders", order, lambda: self.store.sell(product, order, text()))):
            raise WrongAnswer(f"{product} is sold out")
