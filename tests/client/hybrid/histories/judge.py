"""The five laws. README.md states them. The judge compares what the stores show with the ledger."""

from typing import NamedTuple

import row_ids
from ledger import Save, birth_of, possible
from schema import DRAFTS


class Broken(Exception):
    def __init__(self, law, words):
        super().__init__(f"law {law}: {words}")
        self.law = law


class Debt(NamedTuple):
    """A row was seen without one of its saves. That is right only if the save gets listed."""
    key: int
    draft: str
    writes: tuple
    value: object


class Judge:
    def __init__(self, ledger):
        self._ledger = ledger
        self._debts = []
        self.listed = set()  # Each (draft, value) that a list has ever shown.
        self.given_up = set()  # Those that the operator has discarded or erased.

    def check_owner(self, place, key, values):
        """Law 2, for a row or a consistent read."""
        row = self._ledger.rows.get(key)
        for draft in DRAFTS:
            value = values.get(draft)
            stray = row and value in self._ledger.strays and Save(value, False) not in row.writes[draft]
            if row and (stray or birth_of(value) not in (0, row.birth)):
                raise Broken(2, f"{place} {key} belongs to row {row.birth}, but its {draft} is {value!r}")

    def check_unmixed(self, place, item):
        """Law 2, for an item that may be old."""
        births = {birth_of(item.get(draft)) for draft in DRAFTS} - {0}
        if len(births) > 1 or ("title" in item and not births <= self._ledger.births_by_title[item["title"]]):
            raise Broken(2, f"{place} mixes the values of several rows: {item}")

    def check_read(self, key, item):
        """Laws 1 and 2, for a consistent read. An absent item is empty."""
        row = self._ledger.rows.get(key)
        if row is None:
            shown = {item.get(name) for name in ("title", *DRAFTS)} - {None}
            if shown - (set() if row_ids.SAVES_NEED_A_ROW else self._ledger.strays):
                raise Broken(1, f"key {key} has no row, but a consistent read gives {item}")
            return
        self.check_owner("item", key, item)
        expired = key in self._ledger.expired
        if item.get("title") != row.title and not (expired and "title" not in item):
            raise Broken(1, f"row {key} has the title {row.title!r}, but a consistent read gives {item}")
        self.check_drafts("a consistent read of", key, {draft: item.get(draft) for draft in DRAFTS if draft in item or not expired})

    def check_drafts(self, place, key, values):
        """Law 1 is judged at once. Law 3 is judged at the end, since a list may be late."""
        for draft, value in values.items():
            writes = tuple(self._ledger.rows[key].writes[draft])
            if value not in (allowed := possible(writes, lambda _: True)):
                raise Broken(1, f"{place} {key} gives {draft} = {value!r}, and not one of {sorted(allowed)}")
            if value not in possible(writes, lambda _: False):
                self._debts.append(Debt(key, draft, writes, value))

    def unlisted_save(self):
        """Law 3: describes a save that has neither arrived nor been listed, if there is one."""
        excused = self.listed | self.given_up
        return next((self._words(debt) for debt in self._debts if not self._explains(excused, debt)), None)

    def missing_save(self, stored_rows):
        """Describes a save that a living row lacks, if there is one. The operator must be told about it.

        Nothing connects a listed save with a row that has got both another key and other values, so such a row does not count.
        """
        debts = (Debt(key, draft, tuple(row.writes[draft]), stored_rows[key][draft])
                 for key, row in self._ledger.rows.items() if not (row.moved and row.migrated) for draft in DRAFTS)
        return next((self._words(debt) for debt in debts if not self._explains(self.given_up, debt)), None)

    def difference(self, stored_rows, items):
        """Law 4: describes a difference between the stores, if there is one."""
        for key, item in items.items():
            row = stored_rows.get(key, {})
            for name in ("title", *DRAFTS):
                excused = key in self._ledger.expired and name not in item or not row and item.get(name) in self._ledger.strays
                if item.get(name) != row.get(name) and not excused:
                    return f"row {key} has {name} = {row.get(name)!r}, and its item has {item.get(name)!r}"
        return None

    @staticmethod
    def _explains(excused, debt):
        return debt.value in possible(debt.writes, lambda value: (debt.draft, value) in excused)

    @staticmethod
    def _words(debt):
        saved = [write.value for write in debt.writes if isinstance(write, Save) and write.acknowledged]
        return f"key {debt.key} has {debt.draft} = {debt.value!r} after the saves {saved}"
