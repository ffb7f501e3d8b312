"""Steps that only written histories have. They demand more than the laws do, or need a table that no step changes."""

import ending
from judge import Broken
from row_steps import new_row
from steps import WRITTEN, step


@step(WRITTEN, 0)
def expect_all_saves(stage):
    """No list excuses a missing save."""
    if save := stage.judge.missing_save(ending.agreed_rows(stage)):
        raise Broken(3, f"{save}, although the row has stayed")


@step(WRITTEN, 0, (), ())
def expect_views(stage, key, views):
    """No refusal excuses a missing ADD."""
    if (found := ending.agreed_rows(stage)[key]["views"]) != views:
        raise Broken(3, f"row {key} has views = {found}, and not {views}")


@step(WRITTEN, 0, ())
def expect_cheap_update(stage, key):
    """An UPDATE of a small column reads no large value. PostgreSQL counts the blocks, so no time is measured."""
    blocks = "(SELECT pg_stat_get_xact_blocks_fetched(reltoastrelid) FROM pg_class WHERE oid = 'notes'::regclass)"
    title = f"title {stage.ledger.serial()}"
    stage.disconnect()  # A new session has no earlier counts.
    read = stage.sql(f"UPDATE notes SET title = '{title}' WHERE id = {stage.id_of(key)}; SELECT {blocks} AS blocks")[0]["blocks"]
    stage.ledger.set_title(stage.ledger.rows[key], title)
    assert read == 0, f"an UPDATE of the title has read {read} blocks of large values"


def replace_unseen(stage, key, table, before, after):
    """Replaces the row in one transaction, between statements that keep that from the stream."""
    row = new_row(stage, key, "same")
    stage.sql(f"{before}; DELETE FROM {table} WHERE id = {stage.id_of(key)}; {stage.insertion(key, row, table)} {after}")
    stage.ledger.remove(key)
    stage.ledger.rows[key] = row


@step(WRITTEN, 0, ())
def replace_behind_filter(stage, key):
    publish = "ALTER PUBLICATION fastpath DROP TABLE notes; ALTER PUBLICATION fastpath ADD TABLE notes"
    replace_unseen(stage, key, "notes", f"{publish} WHERE (false)", publish)


@step(WRITTEN, 0, ())
def replace_in_detached_partition(stage, key):
    [part] = stage.sql(f"""SELECT relname, pg_get_expr(relpartbound, oid) AS bound FROM pg_class
                           WHERE oid = (SELECT tableoid FROM notes WHERE id = {stage.id_of(key)})""")
    replace_unseen(stage, key, part["relname"], f"ALTER TABLE notes DETACH PARTITION {part['relname']}",
                   f"ALTER TABLE notes ATTACH PARTITION {part['relname']} {part['bound']}")


@step(WRITTEN, 0)
def add_replica(stage):
    """A logical replica of `notes`, whose schema comes from pg_dump. At the end it must have the same rows."""
    servers, name = stage.servers, stage.servers.new_database()
    schema = stage.tool("pg_dump", "--schema-only", "--no-publications").stdout
    stage.sql("CREATE PUBLICATION replica FOR TABLE notes")
    stage.sql(f"SELECT pg_create_logical_replication_slot('{name}', 'pgoutput')")
    servers.postgres.run(f"""\\connect {name}\n{schema}
        CREATE SUBSCRIPTION {name} CONNECTION '{servers.url(stage.name)}' PUBLICATION replica WITH (create_slot = false)""")
    stage.cleanup.callback(servers.postgres.run, f"\\connect {name}\nDROP SUBSCRIPTION {name};\n\\connect postgres\n"
                                                 f"DROP DATABASE {name} WITH (FORCE)")
    stage.replica = name
    ending.check_replica(stage)
