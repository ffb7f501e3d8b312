"""The tables with which every seed begins, and their mappings."""

import dataclasses

SQL = """
CREATE SCHEMA attic;
CREATE EXTENSION file_fdw;
CREATE SERVER files FOREIGN DATA WRAPPER file_fdw;
CREATE TYPE mood AS ENUM ('calm', 'glad', 'sad');
CREATE DOMAIN feeling AS mood;
-- A text that PostgreSQL stores outside its row (TOAST).
CREATE FUNCTION large(n int) RETURNS text IMMUTABLE
  RETURN (SELECT string_agg(md5(n || '/' || g), '' ORDER BY g) FROM generate_series(1, 90) g);

CREATE TABLE goods (id int PRIMARY KEY, name text, price int, mood mood, story text);
CREATE TABLE people (id int PRIMARY KEY, name text, mood feeling, story text, unread int);
CREATE TABLE orders (id int PRIMARY KEY, person int, total numeric(10, 2), unread text);

CREATE TABLE events (part int, id int, amount int, moods mood[], story text, PRIMARY KEY (part, id)) PARTITION BY LIST (part);
CREATE TABLE events_0 PARTITION OF events FOR VALUES IN (0);
CREATE TABLE events_1 (story text, moods mood[], amount int, id int NOT NULL, part int NOT NULL);
ALTER TABLE events ATTACH PARTITION events_1 FOR VALUES IN (1);

CREATE TABLE lines (part int, id int, order_id int, sku text, mood mood, PRIMARY KEY (part, id)) PARTITION BY LIST (part);
CREATE TABLE lines_0 PARTITION OF lines FOR VALUES IN (0);
CREATE TABLE lines_1 PARTITION OF lines FOR VALUES IN (1);
ALTER TABLE lines REPLICA IDENTITY FULL;
ALTER TABLE lines_0 REPLICA IDENTITY FULL;
ALTER TABLE lines_1 REPLICA IDENTITY FULL;

INSERT INTO goods SELECT g, 'good ' || g, g * 3, 'calm', CASE WHEN g % 4 = 0 THEN large(g) END FROM generate_series(1, 15) g;
INSERT INTO people SELECT g, 'person ' || g, 'glad', CASE WHEN g % 4 = 0 THEN large(g) END, g FROM generate_series(1, 15) g;
INSERT INTO orders SELECT g, g % 7 + 1, g * 1.25, 'note' FROM generate_series(1, 15) g;
INSERT INTO events SELECT g % 2, g, g * 5, '{sad,calm}', CASE WHEN g % 5 = 0 THEN large(g) END FROM generate_series(1, 15) g;
INSERT INTO lines SELECT g % 2, g, g % 9 + 1, 'sku ' || g, 'sad' FROM generate_series(1, 15) g;

-- Only saves.py changes this table.
CREATE TABLE notes (id int PRIMARY KEY, life int, note text, title text, mood mood,
  row_id uuid NOT NULL DEFAULT gen_random_uuid(), draft_version bigint NOT NULL DEFAULT 0);
INSERT INTO notes SELECT g, g, 'new', 'title', 'calm' FROM generate_series(1, 8) g;
"""

ID_LIMIT = 24  # Ids are 1 to this number, so that random writes often meet a row.
PARTS = range(5)  # The values of the partition key.
PLAIN = ("goods", "people", "orders")
PARTITIONED = ("events", "lines")
TABLES = PLAIN + PARTITIONED
LINKS = ("id", "part", "person", "order_id")  # Columns that are keys or join tables.

# The query works with every type of the columns that are not in LINKS.
CARDS = """
  SELECT o.id, o.total, p.name AS person, count(l.id) AS lines,
         json_agg(l.sku ORDER BY l.id, l.sku) AS skus, json_agg(l.mood ORDER BY l.id, l.mood) AS moods
  FROM orders o
  JOIN people p ON p.id = o.person
  LEFT JOIN lines l ON l.order_id = o.id
  GROUP BY o.id, o.total, p.name"""


@dataclasses.dataclass(frozen=True)
class Source:
    """A table that a mapping reads."""
    table: str
    needs: frozenset  # Columns that a DELETE has to send.
    reads: frozenset  # Columns that the mapping names.
    unique: bool = True  # `needs` has to identify a row.


@dataclasses.dataclass(frozen=True)
class Mapping:
    name: str
    rules: str  # Its lines in the mapping file.
    sources: tuple  # The first one gives the key.
    select: str = ""  # Gives the items. Empty: an item has all columns that are not generated.
    number_key: bool = True
    joins: bool = False


def _source(table, needs, reads="", unique=True):
    return Source(table, frozenset(needs.split()), frozenset(needs.split() + reads.split()), unique)


MAPPINGS = (
    Mapping("goods", 'from = "public.goods"\nkey = { id = "{id}" }', (_source("goods", "id"),)),
    Mapping("people", 'from = "public.people"\nkey = { pk = "PERSON#{id}" }\n'
                      'attributes = { name = "name", feels = "mood", story = "story" }',
            (_source("people", "id", "name mood story"),),
            select="SELECT 'PERSON#' || id AS pk, name, mood AS feels, story FROM people", number_key=False),
    Mapping("events", 'from = "public.events"\nkey = { part = "{part}", id = "{id}" }', (_source("events", "part id"),)),
    Mapping("cards", f'key = {{ id = "{{id}}" }}\nquery = """{CARDS}"""',
            (_source("orders", "id", "person total"), _source("people", "id", "name"),
             _source("lines", "order_id", "id sku mood", unique=False)),
            select=CARDS, joins=True),
)
NOTES = Mapping("notes", 'from = "public.notes"\nkey = { id = "{id}" }\nwrite_behind = { note = "note" }\nwrite_every_ms = 50', ())


def key_of(table):
    """The columns of the primary key with which one of TABLES begins."""
    return ["part", "id"] if table in PARTITIONED else ["id"]


def identity_of(table):
    """The replica identity with which one of TABLES begins."""
    return "FULL" if table == "lines" else "DEFAULT"


def named_columns(table):
    """The columns without which a mapping of the table stops."""
    return set(LINKS).union(*(source.reads for mapping in MAPPINGS for source in mapping.sources if source.table == table))
