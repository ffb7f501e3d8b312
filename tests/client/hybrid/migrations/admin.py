"""The administrator for whom steps act: chooses tables and columns, and runs statements.

A step is a function of an Admin. A step that is undone later is a generator: it yields the name of its table between
doing and undoing, and the seed writes, stops the daemon or judges there.
"""

import itertools

import schema
from catalogue import primary_key, stored
from twin import Outcome
from writes import Writes


class NothingToChoose(Exception):
    """The step does not fit the tables as they are now."""


class Steps:
    """A decorator that collects steps with their weights."""

    def __init__(self):
        self.weights = {}

    def __call__(self, weight):
        def collect(step):
            self.weights[step] = weight
            return step
        return collect


def swapping(rename, first, second):
    """Statements that swap two names at once. `rename` has places for the old and the new name."""
    return "; ".join(rename.format(old, new) for old, new in ((first, "spare"), (second, first), ("spare", second)))


class Admin:
    def __init__(self, random, twin, settle):
        """`settle()` waits for the daemon."""
        self.random, self.twin, self._settle = random, twin, settle
        self._numbers = itertools.count(10)
        self.touched = "goods"  # The name of the table that was chosen last.

    @property
    def catalogue(self):
        return self.twin.catalogue

    def chance(self, probability):
        return self.random.random() < probability

    def choose(self, choices):
        choices = list(choices)
        if not choices:
            raise NothingToChoose()
        return self.random.choice(choices)

    def new_name(self, prefix):
        return f"{prefix}_{next(self._numbers)}"

    def table(self, among=schema.TABLES):
        tables = self.catalogue.tables
        table = self.choose(tables[name] for name in among if name in tables and tables[name].kind in "rp")
        self.touched = table.name
        return table

    def column(self, table, but=()):
        """A column that is no key, joins no tables and is not generated."""
        return self.choose(column for column in stored(table) if column.name not in (*schema.LINKS, *but))

    def run(self, *statements):
        """Runs the statements until one fails. Returns whether all were done."""
        return all(self.twin.run(sql) is Outcome.DONE for sql in statements)

    def insist(self, sql):
        """Waits for the daemon and tries again if the statement meets the exception for replica identities."""
        outcome = self.twin.run(sql)
        if outcome is Outcome.NO_IDENTITY and not self.twin.in_transaction:
            self._settle()
            outcome = self.twin.run(sql)
        return outcome is Outcome.DONE

    def write(self, name, count):
        """Random writes to the table or to tables below it."""
        for _ in range(count):
            if table := self.catalogue.tables.get(name):
                table = self.choose(self.catalogue.family(table)) if self.chance(0.3) else table
                self.run(Writes(self.random, self.catalogue, table).any())

    def fill(self, name, part=None):
        if table := self.catalogue.tables.get(name):
            self.run(Writes(self.random, self.catalogue, table).insert(rows=6, part=part))

    def set_identity(self, name, identity):
        """Sets it for the table and all its partitions."""
        for member in self.catalogue.family(self.catalogue.tables[name]) if name in self.catalogue.tables else []:
            self.run(f"ALTER TABLE {member.name} REPLICA IDENTITY {identity}")

    def drop_key(self, name):
        key = primary_key(self.catalogue.tables[name])
        return key is None or self.run(f"ALTER TABLE {name} DROP CONSTRAINT {key.name}")

    def restore_key(self, name):
        """Gives one of schema.TABLES its first primary key and identity again. Of rows with the same key, one stays."""
        key = ", ".join(schema.key_of(name))
        self.insist(f"DELETE FROM {name} WHERE (tableoid, ctid) IN (SELECT tableoid, ctid FROM (SELECT tableoid, ctid, "
                    f"row_number() OVER (PARTITION BY {key} ORDER BY t::text) AS n FROM {name} t) ranked WHERE n > 1)")
        if self.drop_key(name):
            self.run(f"ALTER TABLE {name} ADD PRIMARY KEY ({key})")
        self.set_identity(name, schema.identity_of(name))
