"""The test's own record of rows and acknowledged writes. It knows nothing about the pair.

Each inserted row gets a new number, its *birth*. A text is `rBIRTH.SERIAL`, and a counter starts at BIRTH * 5000.
So every value tells which row it belongs to.
"""

import collections
import dataclasses
import itertools
import re
from typing import NamedTuple

from schema import COUNTER, DRAFTS

COUNTER_SPAN = 5000
MIGRATED_COUNTERS = 2000  # A migration sets a counter at least this far into its span.


def birth_of(value):
    """0 for a value of no row."""
    if isinstance(value, int):
        return value // COUNTER_SPAN
    found = re.match(r"r(\d+)\.", value or "")
    return int(found[1]) if found else 0


class Commit(NamedTuple):
    """SQL has written the draft's column."""
    value: object


class Save(NamedTuple):
    value: object
    acknowledged: bool = True  # Otherwise it may have happened.
    base: object = None  # The value to which an ADD has added.


class Restore(NamedTuple):
    """The row has come back from a dump. Any of its values may win."""


def possible(writes, is_listed):
    """The values that a draft may have after these writes. A listed save may be undone, with the saves that it has replaced."""
    ever, since_commit, now = set(), set(), set()
    for write in writes:
        if isinstance(write, Restore):
            since_commit, now = set(ever), set(ever)
        elif isinstance(write, Commit):
            ever.add(write.value)
            since_commit, now = {write.value}, {write.value}
        else:
            result = {write.value} if write.base is None or write.base in now else set()
            ever |= {write.value} if write.base is None or write.base in ever else set()
            since_commit |= result
            now = set(since_commit) if is_listed(write.value) else result if write.acknowledged else now | result
    return now


@dataclasses.dataclass
class Row:
    birth: int
    title: str
    writes: dict  # For each draft, oldest first.
    additions: int = 0
    moved: bool = False
    migrated: bool = False


class Ledger:
    def __init__(self):
        self.rows = {}  # By key.
        self.former_rows = collections.defaultdict(list)  # By key.
        self.births_by_title = collections.defaultdict(set)
        self.strays = set()  # The texts that were saved for a key without a row.
        self.expired = set()  # The keys whose item may be gone although they have a row.
        self._births, self._serials = itertools.count(1), itertools.count(1)

    def serial(self):
        return next(self._serials)

    def new_value(self, row, draft):
        if draft == COUNTER:
            return row.birth * COUNTER_SPAN + MIGRATED_COUNTERS + self.serial()
        return f"r{row.birth}.{self.serial()}"

    def new_row(self, title=None):
        """A row that has no key yet. It may get another row's title, so that projected values do not tell the two apart."""
        row = Row(next(self._births), "", {})
        self.set_title(row, title or f"title {self.serial()}")
        row.writes = {draft: [Commit(row.birth * COUNTER_SPAN if draft == COUNTER else self.new_value(row, draft))] for draft in DRAFTS}
        return row

    def set_title(self, row, title):
        row.title = title
        self.births_by_title[title].add(row.birth)

    def remove(self, *keys):
        for key in keys:
            if key in self.rows:
                self.former_rows[key].append(self.rows.pop(key))

    def is_reused(self, key):
        return bool(self.former_rows[key])

    def snapshot(self):
        return {key: (row, row.title) for key, row in self.rows.items()}

    def restore(self, snapshot):
        self.remove(*self.rows)
        for key, (row, title) in snapshot.items():
            self.rows[key], row.title = row, title
            for writes in row.writes.values():
                writes.append(Restore())
