"""Cases PHASE:damage:FILE:NUMBER:HOW. One file of a stopped node is damaged. NUMBER counts the files of that kind."""

import collections
import contextlib
import functools
import shutil

import laws
import power
from calls import kind_of
from world import Excused

BATCH_MAGIC = b"FPLB"


def flipped(content, at):
    return content[:at] + bytes([content[at] ^ 0x10]) + content[at + 1:]


def zeroed_sector(content, at):
    at -= at % power.SECTOR_BYTES
    return (content[:at] + bytes(power.SECTOR_BYTES) + content[at + power.SECTOR_BYTES:])[:len(content)]


def cut(content, at):
    return content[:at]


# How the bytes change, and at which part of those that are in use.
DAMAGES = {
    "missing": (None, 0),
    "zeroed": (lambda content, at: bytes(len(content)), 0),
    **{f"{change.__name__}_at_{place}": (change, part) for change in (cut, zeroed_sector, flipped)
       for place, part in (("start", 0), ("middle", 0.5), ("end", 1))},
}


def cases(stage):
    if not stage.phase.damaged:
        return
    stage.reset_to("files", stage.recording.ended_ns, power.ALL)
    victim, numbers = stage.victims[0], collections.Counter()
    for file in sorted(victim.data.rglob("*")):
        if file.is_file() and file.stat().st_size > 0 and file.suffix != ".ballast":
            path = str(file.relative_to(victim.root))
            numbers[kind := kind_of(path)] += 1
            for how, (change, part) in DAMAGES.items():
                yield f"damage:{kind}:{numbers[kind]}:{how}", functools.partial(damage, stage, path, change, part)


def batches_in(calls):
    return [call for call in calls if call.path.startswith("data/log/") and call.written.startswith(BATCH_MAGIC)]


def spoil(file, change, part):
    """Returns the offset of the damage, or None if the file is as before."""
    if change is None:
        file.unlink()
        return 0
    content = file.read_bytes()
    at = int(part * max(len(content.rstrip(b"\0")) - 1, 0))
    file.write_bytes(changed := change(content, at))
    return None if changed == content else at


def damage(stage, path, change, part, name):
    recording, victim = stage.recording, stage.victims[0]
    world = stage.reset_to(name, recording.ended_ns, power.ALL)
    if (at := spoil(victim.root / path, change, part)) is None:
        return False
    in_place = change in (zeroed_sector, flipped)
    if len(world.servers) > 1:
        calls = heals_or_is_replaced(world, victim)
    else:
        last = batches_in(recording.calls[0])[-1]
        if in_place and path == last.path and at >= last.offset:  # Nothing tells that from a torn write.
            world.ledger = recording.ledger.at(last.time_ns)
        calls = serves_all_or_says_so(world, victim) + serves_all_or_says_so(world, victim)  # A refusal must last.
    return not in_place or any(call.reads(path, at) for call in calls)


def serves_all_or_says_so(world, victim):
    world.excuse = world.warnings
    with contextlib.suppress(Excused):
        world.start()
        laws.acknowledged_work_is_kept(world)
        laws.digests_agree(world)
    victim.stop()
    return victim.calls()


def heals_or_is_replaced(world, victim):
    """A node that refuses its files joins again with an empty folder."""
    world.excuse = lambda: False  # Only the end of a node excuses.
    with contextlib.suppress(Excused):
        world.start()
        laws.digests_agree(world)
    calls = victim.calls()
    if victim.has_given_up():
        victim.stop()
        laws.the_others_serve(world)
        shutil.rmtree(victim.data)
    laws.all_is_well(world)
    return calls
