"""Law 2: each mapping equals its rows, or is stopped for a true cause. Law 3: harmless steps start no copy.

The judge reads rows and items itself. It never uses `fastpath-pair verify`.
"""

import decimal
import json
import re

import causes
import pair
from catalogue import Catalogue, stored
from schema import MAPPINGS


class Judge:
    def __init__(self, session, daemon, journal):
        self._session, self._daemon, self._journal = session, daemon, journal
        self._copies = {}  # For the mappings that were live at the last judgement: (id of the copy, copies in the log).

    def wait(self):
        """Returns the names of the mappings that are not stopped, once the daemon has caught up."""
        return self._daemon.wait(self._session.value("SELECT pg_current_wal_insert_lsn()"))

    def judge(self, spared=()):
        """`spared`: mappings for which all steps since the last judgement were harmless."""
        status = self._settled_status()
        before, self._copies = self._copies, {}
        for name, mapping in status.items():
            if mapping["state"] == "stopped":
                self._journal.event("judgements", f"{name} is stopped: {mapping['cause']}", mapping["reason"])
                continue
            self._journal.event("judgements", f"{name} equals its rows" + (", with rows set aside" if mapping["set_aside"] else ""))
            self._copies[name] = (mapping["copy"], self._daemon.copies_in_log(name))
            if name in spared and name in before:
                if self._copies[name] != before[name]:
                    raise AssertionError(f"law 3: harmless steps started a copy of {name}: {before[name]} became {self._copies[name]}")
                self._journal.event("judgements", f"{name} was not copied after harmless steps")

    def _settled_status(self):
        """A mapping that is served must be right at once. A stopped one may take time to go on, or to name another cause."""
        status, doubts = {}, []

        def settled():
            nonlocal status, doubts
            served = self.wait()
            catalogue = Catalogue(self._session)
            for mapping in MAPPINGS:
                if mapping.name in served:
                    self._compare(catalogue, mapping)
            status = self._daemon.status()
            doubts = [doubt for each in MAPPINGS if (doubt := self._doubt(catalogue, each, each.name in served, status[each.name]))]
            return not doubts
        pair.eventually(lambda: "law 2: " + "\n".join(doubts), settled, interval_s=0.3)
        return status

    def _doubt(self, catalogue, mapping, served, status):
        if status["state"] != ("live" if served else "stopped"):
            return f"/wait answers {200 if served else 409} for {mapping.name}, but its status is {status}"
        if served:
            return None
        select_works = not mapping.select or self._session.refusal(f"EXPLAIN {mapping.select}") is None
        true = causes.true_causes(catalogue, mapping, select_works)
        if status["cause"] not in true:
            return f"{mapping.name} is stopped for a cause that is not true: {status}; true causes: {sorted(true)}"
        return None

    def _compare(self, catalogue, mapping):
        rows, items = self._rows(catalogue, mapping), self._daemon.items(mapping.name)
        if rows != items:
            raise AssertionError(f"law 2: /wait answers 200 for {mapping.name}, but its {len(items)} items are not its {len(rows)} rows\n"
                                 f"only in PostgreSQL:\n{_sample(rows, items)}\nonly in Fastpath:\n{_sample(items, rows)}")

    def _rows(self, catalogue, mapping):
        name = mapping.sources[0].table
        columns = ", ".join(column.name for column in stored(catalogue.tables[name])) if name in catalogue.tables else "*"
        sql = f"SELECT coalesce(json_agg(t), '[]')::text FROM ({mapping.select or f'SELECT {columns} FROM {name}'}) t"
        try:
            rows = json.loads(self._session.value(sql), parse_float=decimal.Decimal)
        except self._session.Error as error:
            raise AssertionError(f"law 2: /wait answers 200 for {mapping.name}, but its rows cannot be read: {error}") from None
        return pair.normal({name: value for name, value in row.items() if value is not None} for row in rows)


def _sample(these, others):
    return "\n".join("  " + re.sub(r"(\w{20})\w{50,}", r"\1...", each) for each in sorted(set(these) - set(others))[:5])
