"""The unplanned events. A fault of a node hits the one with the most leaders."""

import contextlib
import time
from functools import partial

from . import faults, network
from .machines import DATA
from .phases import REPAIR, Aim
from .world import World

RUSH_FACTOR = 5


def _trouble(world: World, name: str, cause: contextlib.AbstractContextManager[None], *alerts: str) -> None:
    with world.stage.fault(name, Aim(over_s=15, alerts=alerts), cause, REPAIR):
        world.machines.await_health()


def kill(world: World) -> None:
    systemctl = partial(world.machines.systemctl, world.machines.busiest())
    dead = faults.between(lambda: systemctl("kill --signal=KILL"), lambda: systemctl("start"))
    with world.stage.fault("node killed", Aim(may_fail=False, over_s=2, alerts=("NodeDown",)), dead, REPAIR):
        world.machines.await_health()


def freeze(world: World) -> None:
    _trouble(world, "node frozen", faults.frozen(partial(world.machines.signal, world.machines.busiest())), "NodeDown")


def cut(world: World) -> None:
    _trouble(world, "node cut off one way", network.dropped(world.machines.hosts, world.machines.busiest()), "NodeCutOff", "LinkBroken")


def slow_disk(world: World) -> None:
    _trouble(world, "slow disk", faults.slow_disk(world.machines.folder / world.machines.busiest() / "disk"), "NodeSlow")


def slow_processor(world: World) -> None:
    _trouble(world, "slow processor", faults.starved(partial(world.machines.signal, world.machines.busiest())), "NodeSlow")


def full_disk(world: World) -> None:
    """The node's data is in memory for this event, since only root could mount a small disk."""
    machines, host = world.machines, world.machines.busiest()
    data = f"{host}/{DATA}"

    def move_data(change: str) -> None:
        machines.systemctl(host, "stop")
        machines.sh(f"mkdir moved; mv {data}/* moved; {change} {data}; mv moved/* {data}; rmdir moved")
        machines.systemctl(host, "start")
        machines.await_health()
        machines.fastpath("cluster balance")

    move_data("mount -t tmpfs -o size=4g,mode=750 tmpfs")
    _trouble(world, "full disk", faults.full_disk(machines.folder / data), "DiskFull")
    world.stage.end_event()
    move_data("umount")


def s3(world: World) -> None:
    world.await_archives()
    aim = Aim(may_fail=False, alerts=("ArchiveTrouble", "ArchiveBehind"))
    with world.stage.fault("S3 silent", aim, faults.frozen(world.machines.s3.send_signal), REPAIR):
        world.machines.await_health()


def pair_kill(world: World) -> None:
    port = world.pairing.active_last()[-1]
    dead = faults.between(world.pairing.daemons[port].kill, lambda: world.pairing.start(port))
    with world.stage.fault("pair's daemon killed", Aim(may_fail=False, alerts=("PairDaemonDown",)), dead, REPAIR):
        world.pairing.wait()


def rush(world: World) -> None:
    stage = world.stage
    possible = min(stage.peak(), RUSH_FACTOR * stage.rate)  # A low --rate does not reach the peak.
    with stage.phase("rush", Aim(), pause=False) as phase:
        done, began = stage.callers.set_rate(RUSH_FACTOR * stage.rate), time.monotonic()
        time.sleep(stage.fault_s / 2)
    with stage.phase("rush: recovery", Aim(over_s=2)):
        phase.share_of_peak = (stage.callers.set_rate(stage.rate) - done) / (time.monotonic() - began) / possible
        time.sleep(stage.fault_s)


EVENTS = (kill, freeze, cut, slow_disk, s3, pair_kill, rush, full_disk, slow_processor)
