"""An application inserts, changes and deletes rows. It writes to the store that leads."""

from ledger import Commit
from schema import DRAFTS, KEYS
from steps import COMMON, step

TITLES = ("new", "same")  # Whether a row gets the title of its key's previous row.


def new_row(stage, key, title):
    before = [*stage.ledger.former_rows[key], *filter(None, [stage.ledger.rows.get(key)])]
    return stage.ledger.new_row(before[-1].title if before and title == "same" else None)


def put(stage, key, row):
    stage.table.put_item(Item=stage.schema.item_key(key) | stage.first_values(row) | ({"has_row": True} if stage.schema.exists else {}))


@step(COMMON, 8, KEYS, TITLES)
def insert(stage, key, title="new"):
    if key not in stage.ledger.rows:
        replace(stage, key, title)


@step(COMMON, 6, KEYS, TITLES)
def replace(stage, key, title="new"):
    """DELETE and INSERT in one transaction."""
    row = new_row(stage, key, title)
    if stage.fastpath_leads:
        put(stage, key, row)
        stage.dump_has_reused_ids = True
    else:
        stage.sql(f"DELETE FROM notes WHERE id = {stage.id_of(key)}; {stage.insertion(key, row)}")
    stage.ledger.remove(key)
    stage.ledger.rows[key] = row


@step(COMMON, 4, KEYS)
def delete(stage, key):
    if stage.fastpath_leads:
        stage.table.delete_item(Key=stage.schema.item_key(key))
    else:
        stage.sql(f"DELETE FROM notes WHERE id = {stage.id_of(key)}")
    stage.ledger.remove(key)


@step(COMMON, 5, KEYS, ("update", "upsert", "all_columns"))
def retitle(stage, key, how="update"):
    """With `all_columns`, it also sends the unchanged values, as an ORM does."""
    if key not in stage.ledger.rows:
        return
    title = f"title {stage.ledger.serial()}"
    if stage.fastpath_leads:
        stage.table.update_item(Key=stage.schema.item_key(key), AttributeUpdates={"title": {"Value": title}})
    elif how == "upsert":
        stage.sql(f"INSERT INTO notes (id, title) VALUES ({stage.id_of(key)}, '{title}') "
                  "ON CONFLICT (id) DO UPDATE SET title = excluded.title")
    else:
        others = "".join(f", {name} = {name}" for name in stage.columns() if name != "title" and how == "all_columns")
        stage.sql(f"UPDATE notes SET title = '{title}'{others} WHERE id = {stage.id_of(key)}")
    stage.ledger.set_title(stage.ledger.rows[key], title)


@step("keys", 3, KEYS, KEYS)
def move(stage, key, to):
    """Changes a row's key, after deleting the row that has the new key."""
    if key in stage.ledger.rows and key != to:
        stage.let_postgres_lead()
        delete(stage, to)
        stage.sql(f"UPDATE notes SET id = {stage.id_of(to)} WHERE id = {stage.id_of(key)}")
        row = stage.ledger.rows[to] = stage.ledger.rows[key]
        row.moved = True
        stage.ledger.remove(key)


@step("keys", 1, KEYS, KEYS)
def clone(stage, key, to):
    """Replaces the row `to` by one with new drafts, and with all other columns of the row `key`."""
    if key not in stage.ledger.rows or key == to:
        return
    stage.let_postgres_lead()
    row = stage.ledger.new_row(stage.ledger.rows[key].title)
    given = {stage.column(name): repr(value) for name, value in stage.first_values(row).items()} | {"id": stage.id_of(to)}
    if stage.may_lack_trigger():
        given |= {"row_id": "gen_random_uuid()", "draft_version": "0"}
    stage.sql(f"""DELETE FROM notes WHERE id = {stage.id_of(to)}; INSERT INTO notes
                  SELECT {', '.join(given.get(name, name) for name in stage.columns())} FROM notes WHERE id = {stage.id_of(key)}""")
    stage.ledger.remove(to)
    stage.ledger.rows[to] = row


@step(COMMON, 6, KEYS, DRAFTS)
def migrate(stage, key, draft="body"):
    """An UPDATE of a draft's column."""
    if row := stage.ledger.rows.get(key):
        stage.let_postgres_lead()
        value = stage.ledger.new_value(row, draft)
        renewal = ", row_id = DEFAULT" if stage.may_lack_trigger() else ""
        stage.sql(f"""SET LOCAL fastpath.migration = on; UPDATE notes
                      SET {stage.column(draft)} = {stage.schema.padded(draft, value)!r}{renewal} WHERE id = {stage.id_of(key)}""")
        row.writes[draft].append(Commit(value))
        row.migrated = True
