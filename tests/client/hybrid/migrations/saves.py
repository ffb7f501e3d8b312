"""Law 4: an item has its last save for as long as its row lives, and a new row's item has the row's note.

Each row of `notes` has a number for its life, which no other row ever gets. The record of saves goes by that number.
"""

import contextlib
import itertools
import json
import random

import column_steps
import pair
from admin import Admin, NothingToChoose

KEYS = range(1, 9)


def replace_key(admin: Admin) -> None:
    admin.run("ALTER TABLE notes DROP CONSTRAINT notes_pkey, ADD PRIMARY KEY (id)")


MIGRATIONS = (column_steps.add_column, column_steps.add_and_fill_column, column_steps.drop_column, column_steps.drop_and_add_column,
              column_steps.rename_column, column_steps.swap_columns, column_steps.change_values_by_using, column_steps.change_type,
              replace_key)


class NotesAdmin(Admin):
    def table(self, among=("notes",)):
        return super().table(among)

    def column(self, table, but=()):
        return super().column(table, (*but, "life", "note", "row_id", "draft_version"))


class Saves:
    def __init__(self, seed, twin, session, daemon, journal):
        self._admin = NotesAdmin(random.Random(f"{seed}/saves"), twin, settle=None)
        self._session, self._daemon, self._journal = session, daemon, journal
        self._numbers = itertools.count(100)
        self._record = {}

    def disturb(self):
        """A migration of `notes` among whole-row saves and deletions."""
        self._write()
        with contextlib.suppress(NothingToChoose):
            for _ in self._admin.choose(MIGRATIONS)(self._admin) or ():
                self._write()
        self._write()

    def _write(self):
        key, other = self._admin.random.sample(KEYS, 2)
        life, delete = next(self._numbers), f"DELETE FROM notes WHERE id = {key}"
        self._admin.run(*self._admin.choose([
            ["UPDATE notes SET note = note, row_id = gen_random_uuid(), draft_version = 0"],
            [delete],
            [delete, f"INSERT INTO notes (id, life, note) VALUES ({key}, {life}, 'new')"],
            [delete, f"UPDATE notes SET id = {key}, life = {life}, note = 'new' WHERE id = {other}"]]))

    def judge_and_save(self):
        if not self._daemon.wait(self._session.value("SELECT pg_current_wal_insert_lsn()"), ["notes"]):
            assert self._admin.twin.changed_publication, "law 4: the mapping notes is stopped"
            return
        rows = self._session.value("SELECT coalesce(json_agg(json_build_array(id, life, note) ORDER BY id), '[]') FROM notes")
        items = {int(item["id"].split()[1]): item.get("note") for item in map(json.loads, self._daemon.items("notes"))}
        expected = {key: self._record.get(life, "new") for key, life, _ in rows}
        assert items == expected, f"law 4: the items have the notes {items}, and not {expected}"
        self._save(self._admin.random.sample(rows, min(len(rows), 2)))

    def _save(self, rows):
        for key, life, _ in rows:
            self._record[life] = f"saved {next(self._numbers)}"
            self._journal.event("saves", "made", f"{key}: {self._record[life]}")
            self._daemon.save(key, self._record[life])
        self._daemon.do("owed", "--wait", "--timeout", str(pair.PATIENCE_S))
