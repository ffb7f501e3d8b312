"""The end of every history: the faults stop, the operator follows the printed advice, and all laws are judged."""

import contextlib

from item_steps import save
from judge import Broken
from schema import DRAFTS, KEYS
from stage import WAIT_S, demand, plain

ROUNDS = 3  # A written draft comes back through the stream, and a repair can make a draft pending again.


def drain(stage):
    """Returns when both stores have all of the other's writes."""
    def complaint():
        stage.catch_up()
        done = stage.daemon.run("owed", "--wait", "--timeout", WAIT_S)
        if done.returncode == 0:
            return None
        if "is set aside" in done.stdout:
            stage.judge.given_up |= {each for each in stage.daemon.listed("--discard", stage.file.name) if each[1] in stage.ledger.strays}
        return f"drafts stay pending: {done.stdout}{done.stderr}".strip()
    demand(4, complaint)


def read_all(stage):
    items = {}

    def complaint():
        items.update({key: stage.read(key) for key in KEYS})
        return None in items.values() and "consistent reads keep failing"
    demand(4, complaint)
    return items


def agreed_rows(stage):
    for _ in range(ROUNDS):
        drain(stage)
        stage.check_rows()
        items, rows = read_all(stage), stage.stored_rows()
        if not (difference := stage.judge.difference(rows, items)):
            return rows
    raise Broken(4, difference)


def check_saves(stage, rows):
    for key, row in rows.items():
        stage.judge.check_drafts("row", key, {draft: row[draft] for draft in DRAFTS})

    def unlisted():
        if stage.judge.unlisted_save():
            stage.read_lists()
        return (lost := stage.judge.unlisted_save()) and f"{lost}, and no list has the missing save"
    demand(3, unlisted)
    if missing := stage.judge.missing_save(rows):
        demand(3, lambda: stage.daemon.healthy() and f"{missing}, and `status` does not point to the list")


def check_new_saves(stage):
    """A pair that refuses or lists all saves would keep the other laws. So each row gets a last save, which must arrive."""
    for key in stage.ledger.rows:
        guard = "read" if key in stage.ledger.expired else "id"
        demand(4, lambda: not save(stage, key, "summary", guard) and f"key {key} takes no saves")
    for key, row in agreed_rows(stage).items():
        if row["summary"] != (saved := stage.ledger.rows[key].writes["summary"][-1].value):
            raise Broken(3, f"row {key} has summary = {row['summary']!r}, although {saved!r} was saved after all faults")


def check_sql_copy(stage):
    def complaint():
        stage.catch_up()
        items = {stage.schema.id_of(key): item for key, item in read_all(stage).items() if item}
        copied = {each["item"]["id"]: plain(each["item"]) for each in stage.sql(f"SELECT item FROM fastpath_sql.{stage.name}")}
        differing = [id for id in items.keys() | copied.keys() if "expires" not in copied.get(id, {})  # It leaves when it is purged.
                     and any(items.get(id, {}).get(name) != copied.get(id, {}).get(name) for name in ("title", *DRAFTS))]
        return differing and f"the SQL copy has {copied}, and Fastpath has {items}"
    demand(4, complaint)


def check_replica(stage):
    query = "SELECT * FROM notes ORDER BY id"

    def complaint():
        with contextlib.closing(stage.servers.connect(stage.replica)) as connection, connection.cursor() as cursor:
            cursor.execute(query)
            return cursor.fetchall() != stage.sql(query) and "the logical replica does not follow"
    demand(4, complaint)


def finish(stage):
    stage.let_postgres_lead()
    stage.edit(mapped=True)
    check_saves(stage, agreed_rows(stage))
    if stage.file.drafts:
        check_new_saves(stage)
    if stage.file.sql_copy:
        check_sql_copy(stage)
    if stage.replica:
        check_replica(stage)
