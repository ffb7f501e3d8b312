"""MongoDB's replica set under the same application, and its events. A fault hits the primary."""

import argparse
import contextlib
import pathlib
import subprocess

from application_parts.application_callers import Callers, Way

from . import faults
from .phases import Aim
from .stage import PROCESSES, Stage
from .tools import ROOT, await_port, launch, programs

PORTS = (27017, 27018, 27019)
MEMBERS = [f"127.0.0.1:{port}" for port in PORTS]
QUIESCE_MS = 2000  # A stopping member sends its clients away for so long. The default of 15 s would only add quiet seconds.


class ReplicaSet:
    def __init__(self, stack: contextlib.ExitStack, options: argparse.Namespace) -> None:
        self._stack = stack
        self.servers: dict[int, subprocess.Popen[bytes]] = {}
        for port in PORTS:
            pathlib.Path(f"mongodb{port}").mkdir()
            self.start(port)
        self.control("form")
        callers = stack.enter_context(contextlib.closing(Callers(options.items, PROCESSES)))
        callers.connect(Way("mongodb", [f"mongodb://{','.join(MEMBERS)}/bench?replicaSet=bench"], strong=False))
        callers.fill(["mix"])
        self.stage = Stage(callers, options.rate, options.seconds)

    def start(self, port: int) -> None:
        self.servers[port] = launch(
            self._stack, f"mongodb{port}", ROOT / ".build/mongodb/bin/mongod", "--replSet=bench", f"--dbpath=mongodb{port}",
            "--bind_ip=127.0.0.1", f"--port={port}", "--nounixsocket", "--quiet", "--slowms=10000", "--wiredTigerCacheSizeGB=1",
            "--setParameter", f"shutdownTimeoutMillisForSignaledShutdown={QUIESCE_MS}",
            LD_PRELOAD=str(programs() / "libfastpath_disk_shim.so"), FASTPATH_DISK_SHIM=f"mongodb{port}.disk")
        await_port(port)

    @staticmethod
    def control(verb: str) -> int:
        """Returns the primary's port, once all members serve."""
        return int(subprocess.check_output(["node", str(ROOT / "bench/app/replica_set.js"), verb, *MEMBERS]).partition(b":")[2])

    def suffer(self, name: str, cause: contextlib.AbstractContextManager[None]) -> None:
        with self.stage.fault(name, Aim(), cause, Aim()):
            self.control("wait")


def restart(members: ReplicaSet) -> None:
    primary = members.control("wait")
    with members.stage.phase("rolling restart", Aim()):
        for port in sorted(PORTS, key=lambda each: each == primary):
            if port == primary:
                members.control("step-down")
            members.servers[port].terminate()
            members.servers[port].wait()
            members.start(port)
            members.control("wait")


def kill(members: ReplicaSet) -> None:
    primary = members.control("wait")
    members.suffer("node killed", faults.between(members.servers[primary].kill, lambda: members.start(primary)))


def freeze(members: ReplicaSet) -> None:
    members.suffer("node frozen", faults.frozen(members.servers[members.control("wait")].send_signal))


def slow_disk(members: ReplicaSet) -> None:
    members.suffer("slow disk", faults.slow_disk(pathlib.Path(f"mongodb{members.control('wait')}.disk")))


EVENTS = (restart, kill, freeze, slow_disk)
