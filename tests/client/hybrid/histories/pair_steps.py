"""Faults of the daemon and the servers, edits of the file, and an operator's commands."""

import json
import time

import ending
import pair
from ledger import Save
from row_steps import delete
from schema import KEYS
from steps import COMMON, step

EVENTS = ("all_rows_are_copied_again",) * 4 + (
    "follows_stream", "backfill_needed", "backfill", "mapping_live", "removes_old_items")
EVENT_PATIENCE_S = 10  # An event may never come. Missing one makes a history milder, and never fails it.


@step(COMMON, 2)
def kill(stage):
    stage.daemon.kill()


@step(COMMON, 2)
def stop(stage):
    stage.daemon.stop()


@step(COMMON, 4)
def start(stage):
    stage.daemon.start()


@step(COMMON, 3)
def wait(stage):
    stage.catch_up()


@step(COMMON, 4)
def read_all(stage):
    """Judges all keys, before later writes hide a wrong value."""
    stage.catch_up()
    for key in KEYS:
        stage.read(key)


@step(COMMON, 2)
def drain(stage):
    if stage.file.mapped:
        ending.drain(stage)


@step(COMMON, 2, (50, 600, 1500))
def pause(_stage, duration_ms):
    """Lets the daemon's own timers run."""
    time.sleep(duration_ms / 1000)


@step(COMMON, 1, EVENTS, (0, 2, 5))
def kill_at(stage, event, delay_ms=0):
    """Starts a new daemon, and kills it when it logs the event, or else when it has caught up."""
    stage.daemon.kill()
    stage.daemon.start(event, delay_ms / 1000)
    until = time.monotonic() + EVENT_PATIENCE_S
    while stage.daemon.runs and time.monotonic() < until and stage.daemon.run("wait", "--timeout", "0.5").returncode != 0:
        time.sleep(0.3)
    stage.daemon.kill()


@step("backfills", 1, ("wait", "no_wait"))
def backfill(stage, how="wait"):
    """With `wait`, it returns when the copy has ended, and the daemon's verifier is about to begin."""
    since = len(stage.daemon.lines())
    if stage.daemon.run("backfill", stage.file.name, "--no-wait").returncode == 0 and how == "wait":
        stage.catch_up()
        stage.daemon.await_event("mapping_live", since, EVENT_PATIENCE_S)


@step("lost_slots", 1)
def lose_slot(stage):
    stage.servers.drop_slot(stage.name)


@step("failovers", 1)
def fail_over(stage):
    stage.disconnect()
    stage.servers.fail_over()


@step("node_kills", 1)
def restart_node(stage):
    stage.servers.fastpath.kill_node(0)
    stage.servers.fastpath.start()
    pair.eventually("the node serves", lambda: stage.get(KEYS[0], consistent=False) is not None)


@step("absences", 1)
def toggle_mapping(stage):
    """Takes the mapping out of the file, or puts it back."""
    stage.let_postgres_lead()
    stage.edit(mapped=not stage.file.mapped)


@step("edits", 3)
def rename_mapping(stage):
    if stage.mode is None:  # A mode belongs to the mapping's name.
        stage.edit(name=f"notes_{stage.ledger.serial()}")


@step("edits", 1)
def toggle_atomic(stage):
    stage.let_postgres_lead()
    stage.edit(atomic=not stage.file.atomic)


@step(COMMON, 3)
def give_drafts(stage):
    """Saves may begin once `wait` has succeeded with the new file."""
    if not stage.file.drafts:
        stage.let_postgres_lead()
        stage.edit(drafts=True, mapped=True)
        stage.catch_up()


@step("sql_copies", 1)
def toggle_sql_copy(stage):
    stage.edit(sql_copy=not stage.file.sql_copy)


@step("modes", 1, ("postgres", "fastpath-reads", "fastpath", "fastpath"))
def mode(stage, wanted):
    """The pair may refuse to let Fastpath lead, for example while the stores differ."""
    if not stage.file.mapped or stage.schema.ttl or wanted == stage.mode:
        return
    stage.let_postgres_lead()
    stage.catch_up()
    stage.mode = "postgres" if wanted == "postgres" else "fastpath-reads"
    stage.succeed("mode", stage.file.name, stage.mode, "--compared-reads", "0")
    if wanted == "fastpath":
        if stage.daemon.run("mode", stage.file.name, wanted, "--compared-reads", "0").returncode == 0:
            stage.mode = wanted
        else:
            stage.succeed("mode", stage.file.name, stage.mode, "--compared-reads", "0")


@step("erasures", 1, KEYS)
def erase(stage, key):
    """Deletes the row, and gives up its key's listed saves. It does not wait until the node has rewritten its files."""
    delete(stage, key)
    stage.catch_up()
    parts = list(stage.schema.item_key(key).values())
    done = stage.daemon.run("erase", "--wait", "1", f"{stage.file.name}={json.dumps(parts) if len(parts) > 1 else parts[0]}")
    if "removed" in done.stdout:
        stage.judge.given_up |= {(draft, write.value) for row in stage.ledger.former_rows[key]
                                 for draft, writes in row.writes.items() for write in writes if isinstance(write, Save)}
