"""An application saves drafts and reads items, with an AWS SDK that never repeats a request."""

import time

import botocore.exceptions
import row_ids
from judge import Broken
from ledger import Save, possible
from row_steps import delete
from schema import COUNTER, KEYS, TEXTS
from stage import SDK_ERRORS, plain
from steps import COMMON, step

REFUSED, UNKNOWN = "refused", "unknown"


def update(stage, key, expression, attribute, value, row_id=None):
    """Returns the attribute's new value, REFUSED or UNKNOWN."""
    condition = {"ConditionExpression": "fastpath_row = :id"} if row_id else {}
    try:
        answer = stage.table.update_item(
            Key=stage.schema.item_key(key), UpdateExpression=expression, ExpressionAttributeNames={"#a": attribute},
            ExpressionAttributeValues={":v": value} | ({":id": row_id} if row_id else {}), ReturnValues="UPDATED_NEW", **condition)
    except SDK_ERRORS as error:
        stage.daemon.note(f"> {error}")
        refused = isinstance(error, botocore.exceptions.ClientError) and error.response["ResponseMetadata"]["HTTPStatusCode"] < 500
        return REFUSED if refused else UNKNOWN
    result = plain(answer["Attributes"])[attribute]
    stage.daemon.note(f"> saved {result}")
    return result


def update_draft(stage, key, expression, draft, value, guard):
    """A save for a reused key could reach the previous row's item. So it names the row's id, or follows a consistent read."""
    row_id = None
    if stage.ledger.is_reused(key) and not stage.fastpath_leads:
        row_id = row_ids.id_of(stage, key) if guard == "id" else None
        if not row_id and stage.read(key) is None:
            return REFUSED
    return update(stage, key, expression, draft, value, row_id)


@step(COMMON, 14, KEYS, TEXTS, ("id", "read"))
def save(stage, key, draft="body", guard="read"):
    """Returns whether the save was acknowledged."""
    if stage.file.drafts and (row := stage.ledger.rows.get(key)):
        value = stage.ledger.new_value(row, draft)
        result = update_draft(stage, key, "SET #a = :v", draft, stage.schema.padded(draft, value), guard)
        if result != REFUSED:
            row.writes[draft].append(Save(value, acknowledged=result != UNKNOWN))
        return result == value
    return False


@step(COMMON, 7, KEYS, ("id", "read"))
def add(stage, key, guard="read"):
    """Adds 1, 2, 4 and so on, so that a sum tells which additions it has."""
    if stage.file.drafts and (row := stage.ledger.rows.get(key)):
        amount, writes = 2 ** (row.additions % 10), row.writes[COUNTER]
        row.additions += 1
        result = update_draft(stage, key, "ADD #a :v", COUNTER, amount, guard)
        if result == UNKNOWN:
            writes += [Save(base + amount, False, base) for base in sorted(possible(writes, lambda _: True))]
        elif result != REFUSED:
            writes.append(Save(result, base=result - amount))


@step("late_saves", 1, KEYS)
def save_late(stage, key):
    """The row is deleted, and its editor then saves without a condition. The text belongs to no later row of the key."""
    delete(stage, key)
    if not stage.file.drafts or stage.fastpath_leads or not stage.ledger.is_reused(key):
        return
    value = f"late.{stage.ledger.serial()}"
    stage.ledger.strays.add(value)
    for row in stage.ledger.former_rows[key]:
        row.writes["body"].append(Save(value, acknowledged=False))
    if update(stage, key, "SET #a = :v", "body", value) == value and row_ids.SAVES_NEED_A_ROW and key in stage.seen_absent:
        raise Broken(3, f"key {key} has neither a row nor an item, but a save is acknowledged")


@step(COMMON, 10, KEYS)
def read(stage, key):
    stage.read(key)


@step(COMMON, 4, KEYS)
def check_title(stage, key):
    """Law 1 for conditions: no other title than the row's passes one."""
    if not stage.promises_fresh_reads:
        return
    row = stage.ledger.rows.get(key)
    check = {"TableName": stage.name, "Key": stage.schema.item_key(key), "ConditionExpression": "attribute_exists(title) AND title <> :t",
             "ExpressionAttributeValues": {":t": row.title if row else ""}}
    try:
        stage.table.meta.client.transact_write_items(TransactItems=[{"ConditionCheck": check}])
    except SDK_ERRORS as error:
        stage.daemon.note(f"> {error}")
    else:
        raise Broken(1, f"key {key} passes a condition that only an earlier title meets")


@step("eventual_reads", 1)
def peek(stage):
    for key in KEYS:
        stage.judge.check_unmixed(f"item {key}", stage.get(key, consistent=False) or {})


@step("expiry", 1, KEYS)
def expire(stage, key):
    if stage.schema.ttl and (stage.get(key, consistent=False) or {}).get("title"):
        stage.ledger.expired.add(key)
        update(stage, key, "SET #a = :v", "expires", int(time.time()) - 1)
