"""Cases PHASE:story:NAME. Each aims at certain rows, and demands more than the laws do."""

import contextlib
import functools
import re
import time

import laws
import phases
import power
from calls import Fault
from damage import batches_in, flipped
from world import TABLE, Failed

MIDDLES = (1 / 6, 3 / 6, 5 / 6)  # Of the three data groups.
ALONE_S = 5  # Enough for an election, and far less than a node waits before it votes with a log that it has cut.


def item_at(world, server, part):
    """Returns key, path and offset of the item after this part of the table, whose files have the groups in order."""
    values = {value: key for key, (value,) in world.ledger.allowed().items()}
    found = []
    for file in sorted(server.data.glob("engine/*.sst")):
        for match in re.finditer(rb"[A-Z2-7]{400,}", file.read_bytes()):
            if key := values.get(match[0].decode()):
                found.append((key, str(file.relative_to(server.root)), match.start()))
    return found[int(len(found) * part)]


def flip(server, path, offset):
    (server.root / path).write_bytes(flipped((server.root / path).read_bytes(), offset))


def has_read(server, path, offset):
    return any(call.reads(path, offset) for call in server.calls())


def leaders(world):
    """The node that leads each group, counted from 1."""
    return [group["leader_node"] for group in world.until("there is a status", world.entrance().status)["groups"]]


def a_bad_block_fails_only_its_calls(stage, name):
    world = stage.reset(name)
    server = world.servers[0]
    key, path, offset = item_at(world, server, 0.5)
    others = [item_at(world, server, part)[0] for part in (0.1, 0.45, 0.55, 0.9)]
    flip(server, path, offset)
    world.start()
    world.until("a put needs the old item", lambda: world.command("table", "update", TABLE, "--stream", "both"))
    for needs_the_block in (lambda: world.try_to_write({key: world.new_value()}), lambda: world.get(key), world.scan):
        with contextlib.suppress(Failed):
            needs_the_block()
    world.until("there is a warning", world.warnings)
    for other in others:
        world.until("a get of another block succeeds", lambda: world.get(other))
    world.put(others)
    backups = world.folder / "refused_backups"
    assert "cannot read rows" in server.run("backup", "create", backups).stderr
    assert "interrupted" not in server.run("backup", "list", backups).stdout, "the next backup would resume it, and fail too"
    return has_read(server, path, offset)


def wrong_bits_heal(stage, name, nodes):
    """Each of these nodes has its wrong bit in another group."""
    world = stage.reset(name)
    places = [(server, *item_at(world, server, part)[1:]) for server, part in zip(world.servers[:nodes], MIDDLES)]
    for place in places:
        flip(*place)
    laws.all_is_well(world)
    return all(has_read(*place) for place in places)


def a_bit_in_one_replica_heals(stage, name):
    return wrong_bits_heal(stage, name, 1)


def a_bit_on_each_node_heals(stage, name):
    return wrong_bits_heal(stage, name, 3)


def a_bad_sector_on_the_leader_fails_no_read_for_long(stage, name):
    world = stage.reset(name)
    world.start()
    leader = world.servers[world.until("the middle group has a leader", lambda: leaders(world)[2]) - 1]
    key, path, offset = item_at(world, leader, MIDDLES[1])
    leader.suffer(Fault("read", path, offset=offset))
    world.until("a scan succeeds", world.scan)
    world.until("a get succeeds", lambda: world.get(key))
    laws.all_is_well(world)
    return leader.has_met_its_fault()


def a_failing_disk_is_named_and_leads_nothing(stage, name):
    world = stage.reset(name)
    world.start()
    victim = world.servers[2]
    world.until("the node leads", lambda: world.command("cluster", "transfer", "2", "3"))
    victim.suffer(Fault("read", "data/engine/N.sst", thread="engine-[rs]*"))  # A node that cannot write out would end.
    world.until("a scan succeeds", world.scan)
    world.entrance().run("cluster", "digest")
    world.write_until("a warning names the node, which leads nothing",
                      lambda: any("node 3" in warning for warning in world.warnings()) and 3 not in leaders(world))
    laws.table_is_right(world)
    victim.stop()
    met = victim.has_met_its_fault()
    victim.suffer(None)
    laws.all_is_well(world)
    return met


def a_node_that_cut_its_log_does_not_outvote_the_write(stage, name):
    """Nodes 1 and 2 acknowledge a write, which is then damaged in node 2's last batch. Nodes 2 and 3 start first."""
    world = stage.reset(name)
    first, second, third = world.servers
    disk = power.Disk(second.root)
    world.start([first, second])
    world.write({"last": (value := world.new_value())})
    first.stop()
    second.stop()
    calls = second.calls()
    batch = next(call for call in batches_in(calls) if value.encode() in call.written)
    second.restore(disk.after(calls[:calls.index(batch) + 1]), power.ALL)
    flip(second, batch.path, batch.offset + batch.written.index(value.encode()))
    second.start()
    third.start()
    time.sleep(ALONE_S)
    laws.all_is_well(world)
    return has_read(second, batch.path, batch.offset)


STORIES = {
    1: [a_bad_block_fails_only_its_calls],
    3: [a_bit_in_one_replica_heals, a_bit_on_each_node_heals, a_bad_sector_on_the_leader_fails_no_read_for_long,
        a_failing_disk_is_named_and_leads_nothing, a_node_that_cut_its_log_does_not_outvote_the_write],
}


def cases(stage):
    if stage.phase.work in (phases.reads, phases.reads_and_writes):
        for story in STORIES[stage.phase.nodes]:
            yield f"story:{story.__name__}", functools.partial(story, stage)
