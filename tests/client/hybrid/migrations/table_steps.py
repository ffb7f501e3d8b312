"""Steps that change whole tables: partitions, inheritance, renames, swaps and truncation."""

import schema
from admin import Steps, swapping
from catalogue import stored
from writes import part_of

step = Steps()


def free_part(admin, table):
    return admin.choose(part for part in schema.PARTS if part not in map(part_of, admin.catalogue.children(table)))


def partition_of(admin, table):
    return admin.choose(admin.catalogue.family(table)[1:])


def finish_partition(admin, table, name, part):
    """Gives a new partition rows, and the identity that its table needs."""
    if schema.identity_of(table.name) != "DEFAULT":
        if admin.chance(0.4):
            admin.fill(table.name, part)
            yield table.name
        admin.set_identity(name, schema.identity_of(table.name))
    admin.fill(table.name, part)


@step(3)
def create_partition(admin):
    table = admin.table(schema.PARTITIONED)
    name, part = admin.new_name(table.name), free_part(admin, table)
    if admin.run(f"CREATE TABLE {name} PARTITION OF {table.name} {'DEFAULT' if admin.chance(0.2) else f'FOR VALUES IN ({part})'}"):
        yield from finish_partition(admin, table, name, part)


@step(2)
def create_sub_partitions(admin):
    table = admin.table(schema.PARTITIONED)
    name, part = admin.new_name(table.name), free_part(admin, table)
    if admin.run(f"CREATE TABLE {name} PARTITION OF {table.name} FOR VALUES IN ({part}) PARTITION BY HASH (id)",
                 *(f"CREATE TABLE {name}_{i} PARTITION OF {name} FOR VALUES WITH (MODULUS 2, REMAINDER {i})" for i in (0, 1))):
        yield from finish_partition(admin, table, name, part)


@step(3)
def attach_with_rows(admin):
    table = admin.table(schema.PARTITIONED)
    name, part = admin.new_name(table.name), free_part(admin, table)
    columns = ", ".join(f"{column.name} {column.type}{' NOT NULL' * column.required}"
                        for column in admin.random.sample(table.columns, len(table.columns)))
    admin.run(f"CREATE TABLE {name} ({columns})")
    admin.run(f"CREATE UNIQUE INDEX {name}_rows ON {name} (id)")
    admin.fill(name, part)
    admin.run(f"DROP INDEX {name}_rows")
    admin.set_identity(name, schema.identity_of(table.name))
    admin.run(f"ALTER TABLE {table.name} ATTACH PARTITION {name} FOR VALUES IN ({part})")


@step(4)
def detach_partition(admin):
    table = admin.table(schema.PARTITIONED)
    partition = partition_of(admin, table)
    detach = f"ALTER TABLE {partition.parent} DETACH PARTITION {partition.name}"
    if (admin.chance(0.3) and admin.run(f"{detach} CONCURRENTLY")) or admin.run(detach):
        if admin.chance(0.7):
            admin.run(f"DELETE FROM {partition.name} WHERE hashtext(id::text) & 1 = 0")
            yield table.name
            admin.run(f"ALTER TABLE {partition.parent} ATTACH PARTITION {partition.name} {partition.bound}")


@step(2)
def drop_partition(admin):
    admin.run(f"DROP TABLE {partition_of(admin, admin.table(schema.PARTITIONED)).name}")


@step(2)
def short_lived_partition(admin):
    table = admin.table(schema.PARTITIONED)
    name, part = admin.new_name(table.name), free_part(admin, table)
    if admin.run(f"CREATE TABLE {name} PARTITION OF {table.name} FOR VALUES IN ({part})"):
        admin.set_identity(name, schema.identity_of(table.name))
        admin.fill(table.name, part)
        yield table.name
        admin.run(admin.choose([f"DROP TABLE {name}", f"ALTER TABLE {table.name} DETACH PARTITION {name}", f"TRUNCATE {name}"]))


@step(3)
def unlogged_partition(admin):
    table = admin.table(schema.PARTITIONED)
    partition = admin.choose(each for each in admin.catalogue.family(table) if each.kind == "r")
    if admin.run(f"ALTER TABLE {partition.name} SET UNLOGGED"):
        admin.write(partition.name, 2)
        yield table.name
        admin.run(f"ALTER TABLE {partition.name} SET LOGGED")


@step(1)
def foreign_partition(admin):
    table = admin.table(["lines"])
    name, part = admin.new_name(table.name), free_part(admin, table)
    if admin.drop_key(table.name) and admin.run(
            f"CREATE FOREIGN TABLE {name} PARTITION OF {table.name} FOR VALUES IN ({part}) SERVER files OPTIONS (filename '/dev/null')"):
        yield table.name
        admin.run(f"DROP FOREIGN TABLE {name}")
    admin.restore_key(table.name)


@step(4)
def truncate(admin):
    table = admin.table()
    admin.run(f"TRUNCATE {admin.choose(admin.catalogue.family(table)).name}")
    admin.fill(table.name)


@step(3)
def inheriting_child(admin):
    table, name = admin.table(schema.PLAIN), admin.new_name("child")
    if admin.run(f"CREATE TABLE {name} ({admin.choose(['', 'PRIMARY KEY (id)'])}) INHERITS ({table.name})"):
        admin.fill(name)
        yield table.name
        admin.run(admin.choose([f"DROP TABLE {name}", f"ALTER TABLE {name} NO INHERIT {table.name}"]))


@step(1)
def inherit_from_parent(admin):
    table, name = admin.table(schema.PLAIN), admin.new_name("parent")
    if admin.run(f"CREATE TABLE {name} (LIKE {table.name} INCLUDING GENERATED)", f"ALTER TABLE {table.name} INHERIT {name}"):
        yield name
        admin.run(f"ALTER TABLE {table.name} NO INHERIT {name}", f"DROP TABLE {name}")


@step(3)
def rename_table_and_back(admin):
    table, name = admin.table(), admin.new_name("away")
    if admin.run(f"ALTER TABLE {table.name} RENAME TO {name}"):
        view = admin.chance(0.3) and admin.run(f"CREATE VIEW {table.name} AS SELECT * FROM {name}")
        yield name
        admin.run(f"DROP VIEW {table.name}; " * view + f"ALTER TABLE {name} RENAME TO {table.name}")


@step(1)
def move_to_schema_and_back(admin):
    table = admin.table()
    if admin.run(f"ALTER TABLE {table.name} SET SCHEMA attic"):
        yield f"attic.{table.name}"
        admin.run(f"ALTER TABLE attic.{table.name} SET SCHEMA public")


def copy_of(admin, table):
    """Makes a table like this one with other rows. Returns its name."""
    name, columns = admin.new_name("copy"), ", ".join(column.name for column in stored(table))
    admin.run(f"CREATE TABLE {name} (LIKE {table.name} INCLUDING ALL)",
              f"INSERT INTO {name} ({columns}) SELECT {columns} FROM ONLY {table.name} WHERE hashtext(id::text) & 3 > 0")
    admin.write(name, 2)
    return name


@step(4)
def swap_tables(admin):
    table = admin.table(schema.PLAIN)
    name = copy_of(admin, table)
    swap = swapping("ALTER TABLE {} RENAME TO {}", table.name, name)
    if admin.run(swap) and admin.chance(0.5):
        admin.write(name, 2)
        yield table.name
        admin.run(swap)
    # The table that is left over may still be in the publication.
    admin.run(admin.choose([f"DROP TABLE {name}", f"ALTER TABLE {name} REPLICA IDENTITY NOTHING"]))


@step(2)
def drop_and_create_table(admin):
    table = admin.table(schema.PLAIN)
    name = copy_of(admin, table)
    if admin.run(f"DROP TABLE {table.name}"):
        yield name
        admin.run(f"ALTER TABLE {name} RENAME TO {table.name}")
