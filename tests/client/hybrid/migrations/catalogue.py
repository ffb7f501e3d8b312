"""The tables of a database, as its catalogue describes them now."""

import types

PREPARE = """
PREPARE catalogue AS SELECT json_build_object(
  'labels', ARRAY(SELECT enumlabel FROM pg_enum ORDER BY enumsortorder),
  'publishes_generated', EXISTS (SELECT FROM pg_publication p WHERE to_jsonb(p)->>'pubgencols' <> 'n'),
  'tables', ARRAY(SELECT json_build_object(
    'name', c.oid::regclass, 'kind', c.relkind, 'logged', c.relpersistence = 'p', 'identity', c.relreplident,
    'parent', (SELECT inhparent::regclass FROM pg_inherits WHERE inhrelid = c.oid),
    'bound', pg_get_expr(c.relpartbound, c.oid),
    'columns', ARRAY(SELECT json_build_object(
        'name', attname, 'number', attnum, 'type', format_type(atttypid, atttypmod), 'required', attnotnull,
        'generated', attgenerated <> '', 'has_default', atthasdef)
      FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum),
    'indexes', ARRAY(SELECT json_build_object(
        'name', indexrelid::regclass, 'numbers', (indkey::int2[])[0:indnkeyatts - 1], 'primary', indisprimary,
        'identity', indisreplident, 'unique', indisunique,
        'identifies', indisunique AND indimmediate AND indisvalid AND indpred IS NULL AND indexprs IS NULL)
      FROM pg_index WHERE indrelid = c.oid ORDER BY indexrelid),
    'published', (SELECT json_build_object('filtered', prqual IS NOT NULL, 'numbers', prattrs::int2[])
      FROM pg_publication_rel WHERE prrelid = c.oid))
    FROM pg_class c WHERE c.oid >= 16384 AND c.relkind IN ('r', 'p', 'f', 'v') ORDER BY c.oid))"""


def _object(value):
    if isinstance(value, dict):
        return types.SimpleNamespace(**{name: _object(each) for name, each in value.items()})
    return [_object(each) for each in value] if isinstance(value, list) else value


class Catalogue:
    """`tables` maps names to objects with the fields of PREPARE. Only names outside the schema public have a schema."""

    def __init__(self, session):
        found = _object(session.value("EXECUTE catalogue"))
        self.version = session.version
        self.labels = found.labels
        self.publishes_generated = found.publishes_generated
        self.tables = {table.name: table for table in found.tables}

    def children(self, table):
        """Its partitions, or the tables that inherit from it."""
        return [each for each in self.tables.values() if each.parent == table.name]

    def family(self, table):
        """The table, and all tables below it."""
        return [table] + [each for child in self.children(table) for each in self.family(child)]

    def ancestors(self, table):
        return [] if table.parent is None else [self.tables[table.parent], *self.ancestors(self.tables[table.parent])]


def names(table, numbers):
    return {column.name for column in table.columns if column.number in numbers}


def stored(table):
    """The columns that are not generated."""
    return [column for column in table.columns if not column.generated]


def primary_key(table):
    return next((index for index in table.indexes if index.primary), None)
