"""Cases PHASE:fail:CALL:FILE:THREAD:ERROR:WHEN. The phase runs again, while such calls fail.

WHEN is `first`, `second`, `later` for one that the seed chooses, or `always`. With `:cut` at the end, the node then loses power.
"""

import contextlib
import functools
import signal

import laws
import power
from calls import ALWAYS, WRONG_BIT, Fault, kind_of
from world import Excused

NEED_SPACE = ("create", "mkdir", "write", "allocate", "sync", "link", "rename")


def place_of(call):
    """An iterator that enters the next table file takes a path of its own, so a file's first block is a place too."""
    first_block = call.name == "read" and call.offset == 0 and call.path.endswith(".sst")
    return call.name, kind_of(call.path), call.thread, 0 if first_block else -1


def cases(stage):
    for (call, kind, thread, offset), calls in stage.places(place_of).items():
        count = len(calls) // len(stage.victims)
        turns = {"first": (1, 1)}
        if not kind.startswith("archive") or (call == "sync" and kind.endswith(".gz.new")):  # An archive's warning takes minutes.
            turns["always"] = 1, ALWAYS
        if count >= 2:
            turns["second"] = 2, 2
        if count >= 3:
            turns["later"] = (stage.dice(f"{call} {kind} {thread}").randint(3, count),) * 2
        errors = ["EIO"] + [WRONG_BIT] * (call == "read") + ["ENOSPC"] * (call in NEED_SPACE)
        for error in errors:
            for when, (first, last) in turns.items():
                name = f"fail:{call}{'_first_block' * (offset == 0)}:{kind}:{thread}:{error}:{when}"
                fault = Fault(call, kind, error, thread, offset, first, last)
                yield name, functools.partial(fail, stage, fault)
                if (call, error) == ("sync", "EIO") and when != "always":
                    yield f"{name}:cut", functools.partial(fail, stage, fault, cut=True)


def fail(stage, fault, name, cut=False):
    """The work succeeds, or a node ends, or there is a warning. After a restart without the fault, all is well."""
    world = stage.reset(name)
    disks = {victim: power.Disk(victim.root) for victim in stage.victims if cut}

    def is_met():
        return any(victim.has_met_its_fault() for victim in stage.victims)

    def begin():
        world.excuse = lambda: is_met() and world.warnings()
        for victim in stage.victims:
            victim.suffer(fault)
    world.on_begin = begin
    with contextlib.suppress(Excused):
        stage.phase.work(world)
    for victim in stage.victims:
        victim.stop(world.dice.choice((signal.SIGKILL, signal.SIGTERM)))
        victim.suffer(None)
    if not is_met():
        return False
    for victim, disk in disks.items():
        victim.restore(disk.after(victim.calls()), power.NAMES)
    if len(world.servers) > 2 * len(stage.victims):
        laws.the_others_serve(world)
    laws.all_is_well_after_a_crash(world)
    return True
