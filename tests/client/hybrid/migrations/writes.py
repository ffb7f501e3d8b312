"""Random values and writes. Their results never depend on the order of rows on disk, which differs in the twin."""

import re

from catalogue import stored
from schema import ID_LIMIT, LINKS, PARTS

TEXTS = ("text", "character varying", "character varying(9000)")
TYPES = ("integer", "bigint", "numeric(10,2)", *TEXTS, "boolean", "date", "jsonb", "integer[]", "mood", "mood[]", "feeling")


def literal(random, catalogue, kind):
    """A constant of one of TYPES."""
    number, label = random.randrange(10000), random.choice(catalogue.labels)
    if kind in TEXTS:
        return f"large({number})" if random.random() < 0.25 else f"'text {number}'"
    return {"integer": f"{number}", "bigint": f"{number * 10 ** 9}", "numeric(10,2)": f"{number / 100}",
            "boolean": f"{number % 2 == 0}", "date": f"'{2000 + number % 30}-03-1{number % 10}'",
            "jsonb": f"""'{{"n": [{number}, "x"]}}'""", "integer[]": f"'{{{number},7}}'",
            "mood": f"'{label}'", "mood[]": f"'{{{label}}}'", "feeling": f"'{label}'"}[kind]


def conversion(column, kind):
    """An expression for USING that changes the values of the column, and gives one of TYPES."""
    number = f"(abs(hashtext({column.name}::text) % 1000))"
    label = f"(enum_range(NULL::mood))[{number} % 3 + 1]"
    if kind in TEXTS:
        return f"'was ' || left({column.name}::text, 4000)"
    return {"boolean": f"{number} % 2 = 0", "date": f"date '2020-01-01' + {number}", "jsonb": f"jsonb_build_object('n', {number})",
            "integer[]": f"ARRAY[{number}]", "mood": label, "mood[]": f"ARRAY[{label}]", "feeling": label}.get(kind, number)


def part_of(table):
    """The value of the partition key that this partition holds, or None."""
    found = re.search(r"IN \((\d+)\)", table.bound or "")
    return int(found[1]) if found else None


class Writes:
    """Makes statements for one table."""

    def __init__(self, random, catalogue, table):
        self._random, self._catalogue, self._table = random, catalogue, table

    def any(self):
        return self._random.choices([self.insert, self.update, self.change_link, self.delete], [4, 5, 2, 2])[0]()

    def insert(self, rows=2, part=None):
        columns = [column for column in stored(self._table)
                   if column.name in LINKS or not column.has_default or self._random.random() < 0.5]
        values = ", ".join("(" + ", ".join(self._value(column, part) for column in columns) + ")" for _ in range(rows))
        # ON CONFLICT refuses a deferrable key.
        deferred = any(index.primary and not index.identifies for index in self._table.indexes)
        return (f"INSERT INTO {self._table.name} ({', '.join(column.name for column in columns)}) VALUES {values}"
                + ("" if deferred else " ON CONFLICT DO NOTHING"))

    def update(self):
        """Changes one column, so that large values of the others are not sent."""
        columns = [column for column in stored(self._table) if column.name not in LINKS]
        return self._set(self._random.choice(columns), self._some_rows()) if columns else self.insert()

    def change_link(self):
        """Gives a row another key, another partition, or another row to join."""
        columns = [column for column in stored(self._table) if column.name in LINKS]
        return self._set(self._random.choice(columns), self._one_row()) if columns else self.insert()

    def delete(self):
        return f"DELETE FROM {self._table.name} WHERE {self._some_rows() if self._random.random() < 0.3 else self._one_row()}"

    def _set(self, column, rows):
        return f"UPDATE {self._table.name} SET {column.name} = {self._value(column)} WHERE {rows}"

    def _id(self):
        """The column `id`, or the first one while `id` has another name."""
        return "id" if any(column.name == "id" for column in self._table.columns) else self._table.columns[0].name

    def _one_row(self):
        return f"{self._id()}::text = '{self._random.randint(1, ID_LIMIT)}'"

    def _some_rows(self):
        return f"hashtext({self._id()}::text) & 3 = {self._random.randrange(4)}"

    def _value(self, column, part=None):
        if column.name == "part":
            return str(self._random.choice(self._parts()) if part is None else part)
        if column.name in LINKS or column.name.startswith("id_"):
            return str(self._random.randint(1, ID_LIMIT))
        if not column.required and self._random.random() < 0.15:
            return "NULL"
        return literal(self._random, self._catalogue, column.type)

    def _parts(self):
        related = self._catalogue.ancestors(self._table) + self._catalogue.family(self._table)
        if any(table.bound == "DEFAULT" for table in related):
            return PARTS
        return [part_of(table) for table in related if part_of(table) is not None] or PARTS
