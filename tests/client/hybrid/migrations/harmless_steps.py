"""Steps after which the pair must not copy. A step may return the names of mappings that it does not spare."""

import schema
from catalogue import primary_key
from key_steps import indexable
from table_steps import free_part
from writes import TYPES, literal


def queries_of(table):
    return {mapping.name for mapping in schema.MAPPINGS if mapping.joins and any(each.table == table.name for each in mapping.sources)}


def vacuum_or_analyze(admin):
    table = admin.choose(admin.catalogue.family(admin.table()))
    admin.run(f"{admin.choose(['VACUUM', 'ANALYZE', 'VACUUM ANALYZE', 'VACUUM FREEZE'])} {table.name}")


def ordinary_index(admin):
    table = admin.choose(admin.catalogue.family(admin.table()))
    how = "CONCURRENTLY " if table.kind == "r" and admin.chance(0.5) else ""
    admin.run(f"CREATE INDEX {how}{admin.new_name('index')} ON {table.name} ({indexable(admin, table)})")


def empty_partition(admin):
    table = admin.table(["events"])
    part = free_part(admin, table)
    if primary_key(table) and admin.run(f"CREATE TABLE {admin.new_name(table.name)} PARTITION OF {table.name} FOR VALUES IN ({part})"):
        admin.fill(table.name, part)


def vacuum_full_or_cluster(admin):
    table = admin.table(schema.PLAIN)
    key = primary_key(table)
    admin.run(f"CLUSTER {table.name} USING {key.name}" if key and admin.chance(0.5) else f"VACUUM FULL {table.name}")


def nullable_column(admin):
    table = admin.table()
    admin.run(f"ALTER TABLE {table.name} ADD COLUMN {admin.new_name('c')} {admin.choose(TYPES)}")
    return queries_of(table)


def set_default_or_not_null(admin):
    table = admin.table()
    column = admin.column(table)
    change = admin.choose(["SET NOT NULL", f"SET DEFAULT {literal(admin.random, admin.catalogue, column.type)}"])
    admin.run(f"ALTER TABLE {table.name} ALTER {column.name} {change}")
    return queries_of(table)


# A round takes its steps from one group. In the catalogue, a new file together with a changed column looks like
# ALTER TYPE ... USING, which needs a copy.
GROUPS = ((vacuum_or_analyze, ordinary_index, empty_partition, vacuum_full_or_cluster),
          (vacuum_or_analyze, ordinary_index, empty_partition, nullable_column, set_default_or_not_null))
