"""Steps that change keys, indexes and replica identities."""

import schema
from admin import Steps
from catalogue import primary_key
from writes import TEXTS

step = Steps()


def indexable(admin, table):
    """Not a text: a large value in a dead row can fail a new index, and dead rows differ in the twin."""
    return admin.choose(column.name for column in table.columns if column.type not in TEXTS)


def unique_index(admin, table, columns):
    """Makes a unique index, and returns its name, or None."""
    name = admin.new_name("index")
    return name if admin.run(f"CREATE UNIQUE INDEX {name} ON {table.name} ({', '.join(columns)})") else None


@step(2)
def create_index(admin):
    table = admin.table()
    key, column = ", ".join(schema.key_of(table.name)), indexable(admin, table)
    unique, columns = admin.choose([("", f"({column})"), ("UNIQUE", f"({key}) INCLUDE ({column})"),
                                    ("UNIQUE", f"({key}) WHERE {column} IS NULL")])
    admin.run(f"CREATE {unique} INDEX {admin.new_name('index')} ON {table.name} {columns}")


@step(1)
def drop_index(admin):
    name = admin.choose(index.name for table in admin.catalogue.tables.values() for index in table.indexes
                        if index.name.startswith("index") and not index.primary and not index.identity)
    admin.run(f"DROP INDEX {name}")


@step(2)
def rebuild(admin):
    table = admin.choose(admin.catalogue.family(admin.table()))
    admin.run(admin.choose(["REINDEX TABLE {}", "REINDEX TABLE CONCURRENTLY {}", "VACUUM FULL {}"]).format(table.name))


@step(2)
def replace_key_by_index(admin):
    table = admin.table(schema.PLAIN)
    if primary_key(table) and (index := unique_index(admin, table, ["id"])):
        admin.run(f"ALTER TABLE {table.name} DROP CONSTRAINT {primary_key(table).name}, ADD PRIMARY KEY USING INDEX {index}")


@step(4)
def drop_key(admin):
    table = admin.table()
    if admin.chance(0.6):
        admin.set_identity(table.name, "FULL")
    if admin.drop_key(table.name):
        admin.fill(table.name)
        if table.kind == "r" and admin.chance(0.3):  # It stays invalid if two rows have the same key.
            admin.run(f"CREATE UNIQUE INDEX CONCURRENTLY {admin.new_name('index')} ON {table.name} (id)")
        yield table.name
    admin.restore_key(table.name)


@step(2)
def deferrable_key(admin):
    table = admin.table()
    if admin.chance(0.4):
        admin.set_identity(table.name, "FULL")
    key = ", ".join(schema.key_of(table.name))
    if admin.drop_key(table.name) and admin.run(f"ALTER TABLE {table.name} ADD PRIMARY KEY ({key}) DEFERRABLE"):
        admin.run(f"UPDATE {table.name} SET id = {schema.ID_LIMIT + 1} - id")
        yield table.name
    admin.restore_key(table.name)


@step(3)
def other_key_or_identity(admin):
    """A new column joins `id` or replaces it, in the primary key or in the identity."""
    table, code = admin.table(), admin.new_name("c")
    columns = schema.key_of(table.name)[:None if admin.chance(0.5) else -1] + [code]
    if not admin.run(f"ALTER TABLE {table.name} ADD COLUMN {code} int NOT NULL DEFAULT 0",
                     f"ALTER TABLE {table.name} ALTER {code} TYPE int USING id::int"):
        return
    if admin.chance(0.5):
        if admin.drop_key(table.name):
            admin.run(f"ALTER TABLE {table.name} ADD PRIMARY KEY ({', '.join(columns)})")
    else:
        member = admin.choose(admin.catalogue.family(table))
        if index := unique_index(admin, member, columns):
            admin.run(f"ALTER TABLE {member.name} REPLICA IDENTITY USING INDEX {index}")
    yield table.name
    admin.run(f"ALTER TABLE {table.name} DROP COLUMN {code}")
    admin.restore_key(table.name)


@step(2)
def change_key_values(admin):
    table = admin.table()
    column = admin.choose(column.name for column in table.columns if column.name in schema.LINKS and column.name != "part")
    admin.run(f"ALTER TABLE {table.name} ALTER {column} TYPE {admin.choose(['int', 'bigint'])} USING {schema.ID_LIMIT + 1} - {column}")


@step(1)
def key_becomes_text(admin):
    table = admin.table()
    if admin.run(f"ALTER TABLE {table.name} ALTER id TYPE text"):
        yield table.name
        admin.run(f"ALTER TABLE {table.name} ALTER id TYPE int USING id::int")


@step(2)
def replace_key_column(admin):
    """The usual way from int to bigint."""
    table, new = admin.table(), admin.new_name("id")
    alter = f"ALTER TABLE {table.name}"
    if not admin.run(f"{alter} ADD COLUMN {new} bigint"):
        return
    if admin.insist(f"UPDATE {table.name} SET {new} = {admin.choose(['id', f'{schema.ID_LIMIT + 1} - id'])}") and admin.run(
            f"{alter} ALTER {new} SET NOT NULL", f"{alter} DROP COLUMN id", f"{alter} RENAME {new} TO id"):
        admin.restore_key(table.name)


@step(2)
def identity_full(admin):
    table = admin.table(["goods", "people", "orders", "events"])
    if admin.chance(0.5):
        admin.set_identity(table.name, "DEFAULT" if table.identity == "f" else "FULL")
    else:
        admin.run(f"ALTER TABLE {admin.choose(admin.catalogue.family(table)).name} REPLICA IDENTITY FULL")


@step(4)
def lose_identity(admin):
    table = admin.table()
    identity = admin.choose(["NOTHING", "DEFAULT"]) if table.name == "lines" else "NOTHING"
    admin.run(f"ALTER TABLE {admin.choose(admin.catalogue.family(table)).name} REPLICA IDENTITY {identity}")
    yield table.name
    admin.set_identity(table.name, schema.identity_of(table.name))


@step(2)
def identity_by_index(admin):
    table = admin.table()
    member = admin.choose(admin.catalogue.family(table))
    index = unique_index(admin, member, schema.key_of(table.name))
    if index and admin.run(f"ALTER TABLE {member.name} REPLICA IDENTITY USING INDEX {index}"):
        yield table.name
        if admin.chance(0.6) and admin.run(f"DROP INDEX {index}"):
            yield table.name
        admin.set_identity(table.name, schema.identity_of(table.name))
