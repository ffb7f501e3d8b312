"""Migrations of the whole table, dumps and restores."""

from typing import NamedTuple

import row_ids
from ledger import Commit
from row_steps import new_row
from steps import step

PAIRS_SCHEMAS = "fastpath_pair, fastpath_sql, fastpath_rows"


class Dump(NamedTuple):
    scope: str
    rows: dict


@step("columns", 3, ("nullable", "default"))
def add_column(stage, how="nullable"):
    stage.let_postgres_lead()
    stage.sql(f"ALTER TABLE notes ADD extra_{stage.ledger.serial()} boolean {'DEFAULT false' if how == 'default' else ''}")


@step("columns", 1)
def widen_key(stage):
    if stage.schema.key in ("int", "sorted") and not stage.schema.partitions:
        stage.let_postgres_lead()
        stage.sql("ALTER TABLE notes ALTER id TYPE bigint")


@step("columns", 1)
def rewrite_summaries(stage):
    """Changes a draft's values without firing a trigger."""
    stage.let_postgres_lead()
    values = {key: stage.ledger.new_value(row, "summary") for key, row in stage.ledger.rows.items()}
    cases = "".join(f"WHEN id = {stage.id_of(key)} THEN '{value}' " for key, value in values.items())
    renewal = row_ids.RENEWAL if stage.file.drafts else ""
    stage.sql(f"ALTER TABLE notes ALTER summary TYPE text USING CASE WHEN false THEN '' {cases}END{renewal}")
    for key, value in values.items():
        stage.ledger.rows[key].writes["summary"].append(Commit(value))
        stage.ledger.rows[key].migrated = True


@step("columns", 1)
def rename_body(stage):
    """Renames a draft's column, after the file has got both names."""
    if stage.file.drafts and stage.column("body") == "body":
        stage.let_postgres_lead()
        stage.edit(renames_body=True)
        stage.sql("ALTER TABLE notes RENAME body TO content")


@step("rebuilds", 1)
def vacuum_full(stage):
    stage.sql("VACUUM FULL notes")


@step("rebuilds", 1)
def truncate(stage):
    stage.let_postgres_lead()
    stage.sql("TRUNCATE notes")
    stage.ledger.remove(*stage.ledger.rows)


@step("rebuilds", 6, ("same_rows", "same_rows", "other_rows", "same_titles"), ("key_first", "key_last"))
def rebuild(stage, rows="same_rows", order="key_last"):
    """A new table takes the old one's place, in one transaction."""
    stage.let_postgres_lead()
    new = {} if rows == "same_rows" else {key: new_row(stage, key, "same" if rows == "same_titles" else "new") for key in stage.ledger.rows}
    fill = "".join(stage.insertion(key, row, "rebuilt") for key, row in new.items()) or "INSERT INTO rebuilt SELECT * FROM notes;"
    swap = f"{fill} DROP TABLE notes; ALTER TABLE rebuilt RENAME TO notes;"
    add_key = "ALTER TABLE {} ADD PRIMARY KEY (id);".format
    stage.sql(f"""LOCK TABLE notes;
        {stage.schema.create_table("rebuilt", "LIKE notes INCLUDING DEFAULTS INCLUDING STORAGE", stage.ledger.serial())}
        {add_key("rebuilt") + swap if order == "key_first" else swap + add_key("notes")}""")
    stage.ledger.remove(*new)
    stage.ledger.rows.update(new)


@step("dumps", 1, ("database", "table"))
def dump(stage, scope="database"):
    stage.let_postgres_lead()
    stage.tool("pg_dump", "--format=custom", "--compress=0", "--file", stage.servers.folder / "dump",
               *(["--table", "public.notes*"] if scope == "table" else []))
    stage.dump, stage.dump_has_reused_ids = Dump(scope, stage.ledger.snapshot()), False


@step("dumps", 1)
def restore(stage):
    """Restores the last dump, or a new one. As the manual demands, the daemon is stopped for a whole database, and to renew the ids."""
    if not stage.dump:
        dump(stage)
    stage.let_postgres_lead()
    if stage.dump_has_reused_ids:
        stage.daemon.stop()
    if stage.dump.scope == "table":
        stage.sql("DROP TABLE notes")
        stage.tool("pg_restore", stage.servers.folder / "dump", check=False)  # A trigger may lack its function.
    else:
        stage.daemon.stop()
        stage.read_lists()  # They are in the database too.
        for each in stage.sql("SELECT pubname FROM pg_publication"):
            stage.sql(f"DROP PUBLICATION {each['pubname']}")
        stage.sql(f"DROP SCHEMA IF EXISTS public, {PAIRS_SCHEMAS} CASCADE; CREATE SCHEMA public")
        stage.tool("pg_restore", "--single-transaction", stage.servers.folder / "dump")
    if stage.dump_has_reused_ids and "row_id" in stage.columns():
        stage.sql(f"ALTER TABLE notes {row_ids.RENEWAL.removeprefix(',')}")
    stage.ledger.restore(stage.dump.rows)
    stage.edit()  # The dump may be older than the mapping's first draft.
