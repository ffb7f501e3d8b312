"""The table `notes` and the mapping file, in the variations that a seed can choose."""

import dataclasses
import uuid

KEYS = (1, 2, 3, 4)
TEXTS = ("body", "summary")
COUNTER = "views"
DRAFTS = (*TEXTS, COUNTER)
PADDING = " " * 4000  # PostgreSQL stores such a value outside its row, and leaves it out of the stream while it is unchanged.


@dataclasses.dataclass(frozen=True)
class Schema:
    key: str = "int"  # Or text, uuid, or sorted: an int that also gives the item a sort key.
    rows: int = 2  # Before the first daemon starts.
    partitions: int = 0
    large: str = "none"  # The column with large values: body, or attachment, which is no draft.
    exists: int = 0
    ttl: int = 0
    drafts: int = 1  # With 0, the mapping projects all columns until the step `give_drafts`.

    @classmethod
    def draw(cls, dice, expires):
        return cls(key=dice.choice(("int", "int", "text", "uuid", "sorted")), rows=dice.randint(1, 3),
                   partitions=dice.choice((0, 0, 0, 2)), large=dice.choice(("none", "none", "body", "attachment")),
                   exists=dice.randint(0, 1), ttl=int(expires), drafts=int(dice.random() < 0.85))

    def choices(self):
        """The fields that differ from their defaults."""
        return {name: value for name, value in dataclasses.asdict(self).items() if value != getattr(Schema, name)}

    def id_of(self, key):
        return {"text": f"note {key}", "uuid": str(uuid.UUID(int=key))}.get(self.key, key)

    def item_key(self, key):
        return {"id": self.id_of(key)} | ({"part": f"row{key}"} if self.key == "sorted" else {})

    def padded(self, draft, value):
        return value + PADDING if draft == self.large else value

    def create_table(self, name, columns, serial):
        """Without a primary key. `serial` makes the partitions' names unique."""
        parts = (f"CREATE TABLE notes_{serial}_{part} PARTITION OF {name} FOR VALUES WITH (MODULUS {self.partitions}, REMAINDER {part});"
                 for part in range(self.partitions))
        return f"CREATE TABLE {name} ({columns}) {'PARTITION BY HASH (id)' if self.partitions else ''};" + "".join(parts)

    def create_tables(self):
        """The table `tags` keeps the pair busy while `notes` is out of the file."""
        columns = f"id {self.key.replace('sorted', 'int')} NOT NULL, title text, body text, summary text, views bigint"
        if self.large == "attachment":
            columns += ", attachment text DEFAULT repeat('x', 300000)"
        storage = "" if self.large == "none" else f"ALTER TABLE notes ALTER {self.large} SET STORAGE EXTERNAL;"
        return f"""{self.create_table("notes", columns, 0)} {storage} ALTER TABLE notes ADD PRIMARY KEY (id);
                   CREATE TABLE tags (id int PRIMARY KEY, name text); INSERT INTO tags VALUES (1, 'tag')"""


@dataclasses.dataclass(frozen=True)
class File:
    """The parts of the mapping file that steps edit. All other settings have their defaults."""

    drafts: bool
    mapped: bool = True
    name: str = "notes"
    atomic: bool = False
    renames_body: bool = False
    sql_copy: bool = False

    def mappings(self, schema, table):
        """`table` is the table in Fastpath."""
        lines = ["[[mapping]]", 'name = "tags"', f'into = "{table}_tags"', 'from = "public.tags"', 'key = { id = "{id}" }']
        if self.mapped:
            lines += self._notes(schema, table)
        if self.sql_copy:
            lines += ["[sql]", f'tables = ["{table}"]']
        return "\n".join(lines) + "\n"

    def _notes(self, schema, table):
        body = '{ column = "content", was = "body" }' if self.renames_body else '"body"'
        sort_key = ', part = "row{id}"' if schema.key == "sorted" else ""
        lines = {
            f'[[mapping]]\nname = "{self.name}"\ninto = "{table}"\nfrom = "public.notes"\nkey = {{ id = "{{id}}"{sort_key} }}': True,
            f'write_behind = {{ body = {body}, summary = "summary", views = "views" }}': self.drafts,
            'exists = "has_row"': schema.exists,
            'ttl = { attribute = "expires" }': schema.ttl,
            "atomic = true": self.atomic,
            "protect = true\nfresh = true": schema.ttl or schema.key == "sorted",  # The defaults, which such a file must name.
        }
        return [line for line, wanted in lines.items() if wanted]
