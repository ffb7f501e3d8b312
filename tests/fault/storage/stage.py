"""Sets up the cases of one phase: it keeps the phase's first files, and a recording of the phase without faults."""

import dataclasses
import random
import shutil
import signal
import time

import power
from calls import Call
from ledger import Ledger
from world import World


@dataclasses.dataclass
class Recording:
    disks: list[power.Disk]  # For each node, as it was before the calls.
    calls: list[list[Call]]
    ledger: Ledger
    began_ns: int
    ended_ns: int


def contents_of(root):
    """The trace leaves out LAST_RUN, and the ballast, which has only a size."""
    return {file.relative_to(root): file.is_file() and file.read_bytes() for file in root.rglob("*")
            if file.suffix != ".ballast" and file.stem != "LAST_RUN"}


class Stage:
    def __init__(self, folder, phase, seed):
        self.phase, self.world, self._seed = phase, World(folder, phase.nodes), seed
        self.victims = [self.world.servers[number] for number in phase.victims]
        self._saved, self._ledger, self._recording = folder / "saved", None, None

    def _save(self):
        self._empty("saved")
        self.phase.saved(self.world)
        for server in self.world.servers:
            server.stop(signal.SIGTERM)
        self._saved.mkdir()
        for server in self.world.servers:
            server.root.rename(self._saved / server.root.name)
        self._ledger = self.world.ledger

    def dice(self, name):
        return random.Random(f"{self._seed} {name}")

    def _empty(self, name):
        self.world.clear()
        self.world.dice = self.dice(name)

    def reset(self, name):
        """Returns the world as it is before the phase, with the dice of the case `name`."""
        if self._ledger is None:
            self._save()
        self._empty(name)
        for server in self.world.servers:
            shutil.copytree(self._saved / server.root.name, server.root, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*.ballast"))
        self.world.ledger = self._ledger.at()
        return self.world

    def reset_to(self, name, time_ns, kept, heeds=lambda call: True):
        """Returns the world after a power cut of all nodes at that time of the recording."""
        recording = self.recording
        self._empty(name)
        for server, disk, calls in zip(self.world.servers, recording.disks, recording.calls):
            server.restore(disk.after(call for call in calls if call.time_ns < time_ns and heeds(call)), kept, self.world.dice)
        self.world.ledger = recording.ledger.at(time_ns)
        return self.world

    @property
    def recording(self):
        self._recording = self._recording or self._record()
        return self._recording

    def _record(self):
        world, began = self.reset("recording"), []
        disks = [power.Disk(server.root) for server in world.servers]
        world.on_begin = lambda: began.append(time.monotonic_ns())
        self.phase.work(world)
        for server in world.servers:
            server.stop()
        calls = [server.calls() for server in world.servers]
        for server, disk, own in zip(world.servers, disks, calls):
            self._check_model(server.root, disk.after(own))
        return Recording(disks, calls, world.ledger, began[0], time.monotonic_ns())

    def _check_model(self, root, disk):
        """This finds a call that the library misses. The kill may have come between one call and its record."""
        disk.save(model := root.with_suffix(".model"), power.ALL)
        real, modelled = contents_of(root), contents_of(model)
        differing = [path for path in real | modelled if real.get(path) != modelled.get(path)]
        assert len(differing) <= 2, f"the trace does not explain {differing}"
        shutil.rmtree(model)

    def places(self, place_of):
        """Groups the victims' recorded calls by `place_of(call)`. It leaves out those from before the phase."""
        places = {}
        for number in self.phase.victims:
            for call in self.recording.calls[number]:
                if call.time_ns > self.recording.began_ns and self.phase.has(call):
                    places.setdefault(place_of(call), []).append(call)
        return places
