"""Steps that change columns, their types and defaults, and the labels of an enum."""

import schema
from admin import Steps, swapping
from writes import TYPES, conversion, literal

step = Steps()


@step(4)
def add_column(admin):
    table, kind = admin.table(), admin.choose(TYPES)
    name, value = admin.new_name("c"), literal(admin.random, admin.catalogue, kind)
    # A volatile default rewrites the table. A constant one is only noted in the catalogue.
    default = admin.choose(["", f"DEFAULT {value}", f"NOT NULL DEFAULT {value}",
                            f"DEFAULT CASE WHEN random() < 2 THEN {value}::{kind} END"])
    if admin.run(f"ALTER TABLE {table.name} ADD COLUMN {name} {kind} {default}") and admin.chance(0.4):
        admin.run(f"ALTER TABLE {table.name} ALTER {name} DROP DEFAULT")


@step(2)
def add_and_fill_column(admin):
    table, name = admin.table(), admin.new_name("c")
    admin.run(f"ALTER TABLE {table.name} ADD COLUMN {name} int",
              admin.choose([f"UPDATE {table.name} SET {name} = id::int", f"ALTER TABLE {table.name} ALTER {name} TYPE int USING id::int"]))


@step(2)
def drop_column(admin):
    table = admin.table()
    admin.run(f"ALTER TABLE {table.name} DROP COLUMN {admin.column(table, but=schema.named_columns(table.name)).name}")


@step(3)
def drop_and_add_column(admin):
    table = admin.table()
    column = admin.column(table)
    drop, add = f"DROP COLUMN {column.name}", f"ADD COLUMN {column.name} {column.type}"
    if admin.chance(0.5):
        admin.run(f"ALTER TABLE {table.name} {drop}, {add}")
    elif admin.run(f"ALTER TABLE {table.name} {drop}"):
        yield table.name
        admin.run(f"ALTER TABLE {table.name} {add}")


@step(2)
def rename_column(admin):
    table = admin.table()
    column = admin.column(table, but=schema.named_columns(table.name))
    admin.run(f"ALTER TABLE {table.name} RENAME {column.name} TO {admin.new_name('c')}")


@step(3)
def rename_column_and_back(admin):
    table = admin.table()
    name = admin.choose(column.name for column in table.columns if column.name != "part")
    other = admin.new_name("id" if name in schema.LINKS else "c")
    if admin.run(f"ALTER TABLE {table.name} RENAME {name} TO {other}"):
        yield table.name
        admin.run(f"ALTER TABLE {table.name} RENAME {other} TO {name}")


@step(3)
def swap_columns(admin):
    table = admin.table()
    first = admin.column(table).name
    second = admin.column(table, but=[first]).name
    swap = swapping(f"ALTER TABLE {table.name} RENAME {{}} TO {{}}", first, second)
    if admin.run(swap) and admin.chance(0.5):
        yield table.name
        admin.run(swap)


@step(4)
def change_values_by_using(admin):
    table = admin.table()
    column = admin.column(table)
    admin.run(f"ALTER TABLE {table.name} ALTER {column.name} TYPE {column.type} USING {conversion(column, column.type)}")


@step(4)
def change_type(admin):
    table = admin.table()
    column, kind = admin.column(table), admin.choose(TYPES)
    alter = f"ALTER TABLE {table.name} ALTER {column.name} DROP DEFAULT, ALTER {column.name} TYPE"
    if admin.run(f"{alter} {kind} USING {conversion(column, kind)}") and admin.chance(0.4):
        yield table.name
        admin.run(f"{alter} {column.type} USING {conversion(column, column.type)}")


@step(1)
def widen_type(admin):
    table = admin.table()
    wider = {"integer": "bigint", "text": "character varying", "character varying(9000)": "text", "mood": "feeling", "feeling": "mood"}
    column = admin.choose(column for column in table.columns if column.type in wider and column.name != "part")
    admin.run(f"ALTER TABLE {table.name} ALTER {column.name} TYPE {wider[column.type]}")


@step(2)
def change_default_or_null(admin):
    table = admin.table()
    column = admin.column(table)
    change = admin.choose([f"SET DEFAULT {literal(admin.random, admin.catalogue, column.type)}", "DROP DEFAULT", "SET NOT NULL",
                           "DROP NOT NULL", "SET STATISTICS 50", "SET STORAGE EXTERNAL"])
    admin.run(f"ALTER TABLE {table.name} ALTER {column.name} {change}")


@step(3)
def generated_column(admin):
    table, name = admin.table(), admin.new_name("g")
    kind = "VIRTUAL" if admin.chance(0.3) and admin.catalogue.version >= 18 else "STORED"
    if admin.run(f"ALTER TABLE {table.name} ADD COLUMN {name} bigint GENERATED ALWAYS AS (id * 2) {kind}"):
        yield table.name
        if not (admin.chance(0.5) and admin.run(f"ALTER TABLE {table.name} ALTER {name} DROP EXPRESSION")):
            admin.run(f"ALTER TABLE {table.name} DROP COLUMN {name}")


@step(3)
def rename_label(admin):
    table = admin.table(["goods", "people", "events", "lines"])
    old, new = admin.choose(admin.catalogue.labels), admin.new_name("label")
    if admin.run(f"ALTER TYPE mood RENAME VALUE '{old}' TO '{new}'") and admin.chance(0.5):
        yield table.name
        admin.run(f"ALTER TYPE mood RENAME VALUE '{new}' TO '{old}'")


@step(1)
def swap_labels(admin):
    admin.run(swapping("ALTER TYPE mood RENAME VALUE '{}' TO '{}'", *admin.random.sample(admin.catalogue.labels, 2)))


@step(1)
def add_label(admin):
    admin.run(f"ALTER TYPE mood ADD VALUE '{admin.new_name('label')}' BEFORE '{admin.choose(admin.catalogue.labels)}'")
