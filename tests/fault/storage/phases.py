"""The work during which faults strike. A phase starts from saved files, and calls `world.begin()` where its subject begins."""

import dataclasses
import fnmatch
import signal
from collections.abc import Callable

import laws
from node_files import files_with
from servers import GROUPS
from world import INDEX, TABLE, Excused, Failed

KEYS = [f"item{number}" for number in range(1000)]
ERASE_ATTEMPTS = 3


def create(world, operation, **request):
    def attempt():
        try:
            return world.call(operation, TableName=TABLE, **request)
        except Failed as error:
            if "already" not in str(error):  # Otherwise an earlier attempt has succeeded.
                raise
            return True
    world.until(f"{operation} succeeds", attempt)


def key_of(attribute):
    return {"KeySchema": [{"AttributeName": attribute, "KeyType": "HASH"}]}


def definition_of(attribute):
    return {"AttributeDefinitions": [{"AttributeName": attribute, "AttributeType": "S"}]}


def create_table(world):
    create(world, "CreateTable", BillingMode="PAY_PER_REQUEST", **key_of("k"), **definition_of("k"))
    world.ledger.note("table")


def nothing(world):
    """No node has files."""


def compacted_table(world):
    """An erasure leaves all items in one level of several files."""
    for number, server in enumerate(world.servers, 1):  # One by one, so that these are their ids.
        world.start([server])
        world.until("the node has its replicas", lambda: world.command("cluster", "wait", "--nodes", str(number)))
    create_table(world)
    world.put(KEYS)
    world.until("the erasure succeeds", lambda: world.command("cluster", "erase"))


def third_node_behind(world):
    """The erasure also truncates the logs, so the third node needs a snapshot of each group."""
    compacted_table(world)
    world.servers[2].stop(signal.SIGTERM)
    world.put(KEYS[:100])
    world.write(dict.fromkeys(KEYS[100:125]))
    world.until("two nodes are erased", lambda: "erased on nodes 1, 2" in world.entrance().run("cluster", "erase").stdout)


def first_start(world):
    world.begin()
    world.start()
    create_table(world)
    world.put(KEYS[:50])


def restart(world):
    """An orderly stop writes the generation out."""
    world.begin()
    world.start()
    world.put(KEYS[:50])
    world.servers[0].stop(signal.SIGTERM)


def table_files(world):
    return set(world.servers[0].data.glob("engine/*.sst"))


def writes(world):
    """They go on until a second generation is being written out."""
    world.start()
    old = table_files(world)
    world.begin()

    def has_written_out():
        world.put(world.dice.sample(KEYS, 50))
        world.write(dict.fromkeys(world.dice.sample(KEYS, 5)))
        return len(table_files(world) - old) >= 2
    world.until("two generations are written out", has_written_out)


def compaction(world):
    """The writes also fill segments of the log, whose files are then reused."""
    old = table_files(world)
    world.start()
    world.put(KEYS)
    world.begin()

    def has_merged():
        world.put(world.dice.sample(KEYS, 100))
        return len(old & table_files(world)) < len(old) / 2
    world.until("a compaction has replaced the old files", has_merged)


def reads(world):
    world.start()
    world.begin()
    world.until("a scan succeeds", world.scan)
    laws.gets_are_right(world)


def reads_and_writes(world):
    reads(world)
    world.put(KEYS[:400])


def backup(world):
    world.start()
    world.begin()
    world.until("a backup succeeds", world.back_up)


def split(world):
    def has_split():
        status = world.entrance().status()
        return status and len(status["groups"]) > 1 + GROUPS
    world.start()
    world.begin()
    world.until("the group splits", lambda: has_split() or world.command_beside_writes("cluster", "split", "1"))
    world.ledger.note("groups", 2 + GROUPS)
    world.put(KEYS[:300])


def fill(world):
    world.start()
    world.begin()
    index = {"IndexName": INDEX, "Projection": {"ProjectionType": "KEYS_ONLY"}, **key_of("v")}
    create(world, "UpdateTable", GlobalSecondaryIndexUpdates=[{"Create": index}], **definition_of("v"))
    world.ledger.note("index")
    world.write_until("the index is active", lambda: laws.index_is_active(world))


def erasure(world):
    """The value is in the log, and in a generation that is written out."""
    world.start()
    world.begin()
    secret = world.new_value()
    world.write({"secret": secret})
    world.until("the value is written out", lambda: world.put(KEYS[:100]) or files_with(world.servers[0].data / "engine", secret))
    world.write({"secret": None})
    errors = []

    def erase():
        if world.excuse and len(errors) == ERASE_ATTEMPTS:
            raise Excused  # The command itself tells of a lasting fault.
        try:
            return world.command_beside_writes("cluster", "erase")
        except Failed as error:
            errors.append(error)
            raise
    world.until("the erasure succeeds", erase)
    world.ledger.note("erased", secret)
    laws.erased_value_is_gone(world)


def archive(world):
    world.start()
    world.begin()
    world.until("recovery is on", lambda: world.command("table", "update", TABLE, "--recovery", "1d"))
    world.ledger.note("archive")
    laws.archive_is_right(world)
    world.put(KEYS[:50])
    laws.archive_is_right(world)


def install(world):
    world.start(world.servers[:2])
    world.begin()
    world.start()
    world.write_until("the snapshots are installed", lambda: world.metric(world.servers[2], "snapshots_installed_total") >= GROUPS)


@dataclasses.dataclass(frozen=True)
class Phase:
    work: Callable
    saved: Callable = compacted_table  # It makes the files from which the work starts.
    nodes: int = 1
    victims: tuple = (0,)  # The nodes whose calls fail.
    calls: tuple = ("*",)  # Only those whose CALL:THREAD matches one of these patterns.
    damaged: bool = False  # Whether the files that the work leaves get damage at rest.

    def has(self, call):
        return any(fnmatch.fnmatchcase(f"{call.name}:{call.thread}", pattern) for pattern in self.calls)


PHASES = {  # The longest come first.
    "replicas": Phase(reads_and_writes, nodes=3, victims=(2,), calls=("read:*", "sync:*"), damaged=True),
    "install": Phase(install, third_node_behind, nodes=3, victims=(2,), calls=("*:engine-*", "*:disk")),
    "send": Phase(install, third_node_behind, nodes=3, victims=(0, 1), calls=("read:*",)),
    "archive": Phase(archive),
    "erasure": Phase(erasure),
    "compaction": Phase(compaction),
    "fill": Phase(fill),
    "split": Phase(split),
    "restart": Phase(restart, damaged=True),
    "writes": Phase(writes, damaged=True),
    "first_start": Phase(first_start, nothing),
    "reads": Phase(reads, calls=("read:*",)),
    "backup": Phase(backup, calls=("read:*",)),
}
