"""The laws that judge every case. Two more hold at all times, in world.py and servers.py:

- Each response agrees with the ledger.
- A node ends only with an error code and a reason, never by a signal.
"""

import json
import signal

from ledger import Broken
from node_files import files_with
from world import INDEX, TABLE, Failed, pairs_of

GETS = 10


def gets_are_right(world):
    keys = sorted(world.ledger.allowed())
    for key in world.dice.sample(keys, min(GETS, len(keys))):
        world.until("a get succeeds", lambda: world.get(key))


def index_is_active(world):
    indexes = world.call("DescribeTable", TableName=TABLE)["Table"].get("GlobalSecondaryIndexes")
    if not indexes:
        raise Broken("the index is lost")
    return indexes[0]["IndexStatus"] == "ACTIVE"


def archive_is_right(world):
    """An archive that has the newest write must have all earlier ones."""
    value = world.new_value()
    world.write({"newest": value})

    def archived():
        lines = world.command("--typed", "export", "--quiet", TABLE, "-", "--at", "latest", "--archive", world.servers[0].archive)
        items = pairs_of(map(json.loads, lines.splitlines()))
        return ("newest", value) in items and items
    world.ledger.check("the archive", world.until("the archive has the newest write", archived))


def erased_value_is_gone(world):
    for server in world.servers:
        if files := files_with(server.data, world.ledger.fact("erased")):
            raise Broken(f"the erased value is still in {files}")


def table_is_right(world):
    if TABLE not in world.until("the tables are listed", lambda: world.call("ListTables"))["TableNames"]:
        raise Broken("the table is lost")
    world.until("a scan succeeds", world.scan)
    gets_are_right(world)
    world.put(["afterwards"])
    world.until("a backup succeeds", world.back_up)


def acknowledged_work_is_kept(world):
    fact = world.ledger.fact
    if fact("table"):
        table_is_right(world)
    if fact("index"):
        world.until("the index is active", lambda: index_is_active(world))
        world.until("a scan of the index succeeds", lambda: world.scan(IndexName=INDEX))
    if fact("groups") and len(world.until("there is a status", world.entrance().status)["groups"]) != fact("groups"):
        raise Broken("the split is lost")
    if fact("erased"):
        erased_value_is_gone(world)
    if fact("archive"):
        archive_is_right(world)


def the_others_serve(world):
    """A minority of the nodes is stopped."""
    world.excuse = None
    table_is_right(world)


def digests_agree(world):
    """The command reads every block."""
    world.until("the digests agree", lambda: world.command("cluster", "digest"))


def warnings_end(world):
    def have_ended():
        if warnings := world.warnings():
            raise Failed(warnings)
        return True
    world.until("there is no warning", have_ended)


def nothing_is_lost(world):
    world.excuse = None
    world.start()
    acknowledged_work_is_kept(world)
    digests_agree(world)


def all_is_well(world):
    nothing_is_lost(world)
    warnings_end(world)


def all_is_well_after_a_crash(world):
    """A node that has cut a torn batch may warn of that until its next start."""
    nothing_is_lost(world)
    if world.warnings():
        for server in world.servers:
            server.stop(signal.SIGTERM)
        nothing_is_lost(world)
        warnings_end(world)
