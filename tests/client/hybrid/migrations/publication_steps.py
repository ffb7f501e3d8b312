"""Steps that change the pair's publication."""

import schema
from admin import NothingToChoose, Steps
from daemon import PUBLICATION

step = Steps()
ALTER = f"ALTER PUBLICATION {PUBLICATION}"


def publish_as(admin, table, how):
    """Replaces the table's entry. `how`: a column list, a row filter, or nothing."""
    admin.twin.change_publication(f"{ALTER} DROP TABLE ONLY {table.name}; {ALTER} ADD TABLE ONLY {table.name} {how}",
                                  names_columns=bool(how))


@step(4)
def unpublish_table(admin):
    table = admin.table()
    admin.twin.change_publication(f"{ALTER} DROP TABLE ONLY {table.name}")
    yield table.name
    if admin.chance(0.6):
        admin.twin.change_publication(f"{ALTER} ADD TABLE ONLY {table.name}")


@step(1)
def publish_one_table_only(admin):
    admin.twin.change_publication(f"{ALTER} SET TABLE ONLY {admin.table().name}")


@step(3)
def publish_fewer_operations(admin):
    table = admin.table()
    options = ["publish = 'insert'", "publish = 'update, delete'", "publish = 'insert, update, delete'",
               "publish_via_partition_root = false"]
    admin.twin.change_publication(f"{ALTER} SET ({admin.choose(options)})")
    if admin.chance(0.3):
        admin.run(f"TRUNCATE {table.name}")
        admin.fill(table.name)
    yield table.name
    if admin.chance(0.6):
        admin.twin.change_publication(f"{ALTER} SET (publish = 'insert, update, delete, truncate', publish_via_partition_root = true)")


@step(2)
def drop_publication(admin):
    table = admin.table()
    admin.twin.change_publication(f"DROP PUBLICATION {PUBLICATION}")
    yield table.name
    if admin.chance(0.5):
        tables = ", ".join(f"ONLY {name}" for name in schema.TABLES)
        admin.twin.change_publication(f"CREATE PUBLICATION {PUBLICATION} FOR TABLE {tables} WITH (publish_via_partition_root = true)")


@step(1)
def rename_publication_and_back(admin):
    """Only within a transaction. Otherwise the daemon makes a new publication, and the renamed one is not the pair's."""
    table = admin.table()
    with admin.twin.transaction(savepoints=True, end="COMMIT"):
        admin.twin.change_publication(f"{ALTER} RENAME TO away")
        admin.write(table.name, 3)
        admin.twin.change_publication(f"ALTER PUBLICATION away RENAME TO {PUBLICATION}")


@step(2)
def row_filter(admin):
    table = admin.table()
    publish_as(admin, table, admin.choose(["WHERE (id > 12)", f"WHERE ({admin.column(table).name} IS NULL)"]))
    yield table.name
    publish_as(admin, table, "")


@step(3)
def column_list(admin):
    table = admin.table()
    withheld = admin.choose([None, *(column.name for column in table.columns)])
    publish_as(admin, table, f"({', '.join(column.name for column in table.columns if column.name != withheld)})")
    if admin.chance(0.3):
        column = admin.column(table)
        admin.run(admin.choose([f"ALTER TABLE {table.name} ADD COLUMN {admin.new_name('c')} int",
                                f"ALTER TABLE {table.name} DROP COLUMN {column.name}, ADD COLUMN {column.name} text",
                                f"ALTER TABLE {table.name} ALTER {column.name} TYPE {column.type}"]))
    yield table.name
    publish_as(admin, table, "")


@step(2)
def become_partition(admin):
    table, name = admin.table(), admin.new_name("above")
    if admin.run(f"CREATE TABLE {name} (LIKE {table.name} INCLUDING GENERATED) PARTITION BY RANGE (id)",
                 f"ALTER TABLE {name} ATTACH PARTITION {table.name} DEFAULT"):
        if admin.chance(0.7):
            admin.twin.change_publication(f"{ALTER} ADD TABLE {name}")
        yield name
        admin.run(f"ALTER TABLE {name} DETACH PARTITION {table.name}", f"DROP TABLE {name}")


@step(2)
def unlogged_table(admin):
    table = admin.table(schema.PLAIN)
    if admin.chance(0.7):
        admin.twin.change_publication(f"{ALTER} DROP TABLE ONLY {table.name}")
    if admin.run(f"ALTER TABLE {table.name} SET UNLOGGED"):
        yield table.name
        admin.run(f"ALTER TABLE {table.name} SET LOGGED")


@step(1)
def publish_generated_columns(admin):
    table, name = admin.table(), admin.new_name("g")
    if admin.catalogue.version < 18:
        raise NothingToChoose()
    if admin.run(f"ALTER TABLE {table.name} ADD COLUMN {name} bigint GENERATED ALWAYS AS (id * 2) STORED"):
        admin.twin.change_publication(f"{ALTER} SET (publish_generated_columns = stored)")
        yield table.name
        admin.twin.change_publication(f"{ALTER} SET (publish_generated_columns = none)")
        admin.run(f"ALTER TABLE {table.name} DROP COLUMN {name}")
