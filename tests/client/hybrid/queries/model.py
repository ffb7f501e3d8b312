"""A seed's random tables, queries and writes. The tables form a tree, and each has a column that equals one of its parent."""

import dataclasses

import kinds


def literal(text):
    return "'" + text.replace("'", "''") + "'"


@dataclasses.dataclass
class Query:
    sql: str
    safe: bool  # `check` must accept it.
    unsteady: bool  # `check` must refuse it.


class Table:
    def __init__(self, chance, name, parent):
        self.chance, self.name, self.parent = chance, name, parent
        self.kinds = {f"c{i}": chance.choice(kinds.KINDS) for i in range(4)}
        self.columns = {"id": chance.choice(kinds.KEYS), "shop": ("int", "1; 2"), "spare": ("int", "1; 2; 3"), "base": ("int", "1; 2; 3"),
                        **{column: (kind.type, kind.values) for column, kind in self.kinds.items()}}
        self.single, self.alike, self.key = True, True, ["shop", "id"]
        if parent:
            types, values = chance.choice(kinds.LINKS)
            own, theirs = chance.choices(types.split("; "), k=2)
            self.columns["up"], parent.columns[f"to_{name}"] = (own, values), (theirs, values)
            self.key = chance.choice([["shop", "up"], ["shop", "up", "id"], ["shop", "id"]])
            self.single, self.alike = parent.single and "id" not in self.key, own == theirs

    def definition(self):
        full = (self.parent and "up" not in self.key) or self.chance.random() < 0.2
        columns = ", ".join(f"{name} {type_}" for name, (type_, _) in self.columns.items())
        derived = "" if full else "GENERATED ALWAYS AS (base + 1) STORED"
        parts = [1, 2] if self.chance.random() < 0.25 else []
        yield (f"CREATE TABLE {self.name} ({columns}, large text, derived int {derived}, PRIMARY KEY ({', '.join(self.key)}))"
               + (" PARTITION BY LIST (shop)" if parts else ""))
        yield f"ALTER TABLE {self.name} ALTER large SET STORAGE EXTERNAL"
        if full:
            yield f"ALTER TABLE {self.name} REPLICA IDENTITY FULL"
        for part in parts:
            yield f"CREATE TABLE {self.name}_{part} PARTITION OF {self.name} FOR VALUES IN ({part})"
            if full and self.parent and "up" not in self.key:  # Otherwise it sends fewer old values than its table claims.
                yield f"ALTER TABLE {self.name}_{part} REPLICA IDENTITY FULL"

    def value(self, column):
        if column == "large":
            return f"repeat('{self.chance.randrange(3)}', {self.chance.choice([1, 3000])})"
        if column not in self.key and self.chance.random() < 0.15:
            return "NULL"
        return literal(self.chance.choice(self.columns[column][1].split("; ")))

    def insert(self):
        names = [*self.columns, "large"]
        return f"INSERT INTO {self.name} ({', '.join(names)}) VALUES ({', '.join(map(self.value, names))}) ON CONFLICT DO NOTHING"

    def write(self):
        where, dice = f"WHERE id = {self.value('id')}", self.chance.random()
        if dice < 0.3:
            return self.insert() if dice < 0.22 else f"DELETE FROM {self.name} {where}"
        column = self.chance.choice([*self.columns, "large"])
        return f"UPDATE {self.name} SET {column} = {self.value(column)} {where if dice < 0.75 or column in self.key else ''}"

    def join(self):
        sides = self.chance.sample([f"{self.name}.up", f"{self.parent.name}.to_{self.name}"], 2)
        shop = self.chance.choice([f"{self.parent.name}.shop", "1"])
        return f"{self.chance.choice(['LEFT', 'LEFT', 'INNER'])} JOIN {self.name} ON {' = '.join(sides)} AND {self.name}.shop = {shop}"

    def expression(self, level):
        choices = [(f"{self.name}.{column}", kind) for column, kind in self.kinds.items()] + [(self.name, kinds.WHOLE_ROW)]
        name, kind = self.chance.choice([each for each in choices if level != "unsteady" or each[1].unsteady])
        texts = getattr(kind, level)
        if level == "subtle" and kind.type and (not texts or self.chance.random() < 0.4):
            texts = kinds.PRINTED
        return "(" + self.chance.choice(texts.split("; ")).replace("<@", "\0").replace("@", name).replace("\0", "<@") + ")"


def make_tables(chance):
    tables = [Table(chance, "t0", None)]
    for i in range(1, 4):
        tables.append(Table(chance, f"t{i}", chance.choice(tables)))
    return tables


def make_query(chance, tables):
    """At most one expression is not safe, so that one refusal hides no other."""
    used = tables[:chance.randint(1, len(tables))]
    grouped = not all(table.single for table in used) or chance.random() < 0.2
    level = chance.choices(["safe", "subtle", "unsteady"], [3, 6, 1])[0]
    outputs = [chance.choice(used).expression(each) for each in (level, "safe", "safe")]
    where = f" WHERE {chance.choice(used).expression('safe')} IS NOT NULL" if chance.random() < 0.2 else ""
    if grouped:
        order = ", ".join(f"{table.name}.{column}" for table in used for column in table.key)
        outputs = [f"jsonb_agg({outputs[0]} ORDER BY {order})", f"count({outputs[1]})", f"sum({used[-1].name}.base)"]
        if level == "unsteady" and chance.random() < 0.2:
            outputs[0] = "rated_sum(t0.base)"
        where += " GROUP BY t0.shop, t0.id" + chance.choice(["", "", " HAVING count(*) < 3"])
    named = ", ".join(f"{each} AS v{i}" for i, each in enumerate(outputs))
    return Query(f"SELECT t0.shop, t0.id, {named} FROM t0 {' '.join(table.join() for table in used[1:])}{where}",
                 safe=level == "safe" and not grouped and all(table.alike for table in used), unsteady=level == "unsteady")
