"""All that differs between programs with row ids and release 0.6, which has none. Without 0.6, ENABLED is always true."""

import subprocess

import pair

ENABLED = "row-ids" in subprocess.check_output([pair.BIN / "fastpath-pair", "--help"], text=True)

# The options of `owed` that list saves which will not arrive.
LISTS = ("--ended",) if ENABLED else ("--ended", "--held")
# Release 0.6 takes a save for a key without a row, and keeps it in an item.
SAVES_NEED_A_ROW = ENABLED
# The manual adds this to an ALTER TABLE that changes a draft's values.
RENEWAL = ", ALTER row_id TYPE uuid USING gen_random_uuid()" if ENABLED else ""


def add_columns(stage):
    """Runs the migration that a table with drafts needs, unless the table has had it."""
    if ENABLED and "row_id" not in stage.columns():
        done = stage.daemon.whole.run("row-ids")
        assert done.returncode == 0, f"row-ids: {done.stderr}"
        stage.servers.postgres.run(f"\\connect {stage.name}\n{done.stdout}")


def id_of(stage, key):
    """The id that a save's condition can name, or None."""
    return str(stage.stored_rows()[key]["row_id"]) if ENABLED else None
