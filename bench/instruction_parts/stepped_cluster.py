"""Three nodes whose clocks move only in `step_until`, for bench/instructions. The first runs under callgrind."""

import contextlib
import os
import re
import signal
import struct
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TypeVar

T = TypeVar("T")

GROUPS = 4
GATEWAY_KEY = {"AWS_ACCESS_KEY_ID": "FPINSTRUCTIONS", "AWS_SECRET_ACCESS_KEY": "only-for-this-measurement"}
TICK_US = 20_000
WAIT_LIMIT_S = 120
# By default the machine's memory decides these sizes.
CONFIG = f"groups = {GROUPS}\n[engine]\nmemtable_bytes = {64 << 20}\nblock_cache_bytes = {64 << 20}\n"


class CannotMeasure(Exception):
    pass


class Node:
    """One fastpathd with stepped_clock.cc. It ends when its standard input closes, so also with this process."""

    def __init__(self, command: list[str], data: Path, variables: dict[str, str]) -> None:
        self.log = data.with_suffix(".log")
        listens = [f"--{port}-listen=127.0.0.1:0" for port in ("client", "peer", "http", "gateway")]
        with self.log.open("wb") as log:
            self.process = subprocess.Popen([*command, f"--data={data}", *listens], env=variables, bufsize=0,
                                            stdin=subprocess.PIPE, stdout=log, stderr=log)

    def command(self, number: int) -> None:
        assert self.process.stdin
        self.process.stdin.write(struct.pack("q", number))

    def address(self, port: str) -> str | None:
        """Returns None until the node is ready."""
        ready = re.search(rf"^fastpathd ready .* {port}=(\S+) ", self.log.read_text(), re.M)
        return ready[1] if ready else None

    def sleeping_threads(self) -> list[bytes] | None:
        """Returns each thread's count of context switches, or None if a thread runs or waits for the disk."""
        if self.process.poll() is not None:
            raise CannotMeasure(f"a node ended with {self.process.returncode}:\n{self.log.read_text()[-2000:]}")
        tasks, switches = f"/proc/{self.process.pid}/task", []
        for thread in os.listdir(tasks):
            try:
                with open(f"{tasks}/{thread}/status", "rb", buffering=0) as file:
                    status = file.read(1 << 16)
            except (FileNotFoundError, ProcessLookupError):
                return None
            if b"State:\tS" not in status and b"State:\tT" not in status:
                return None
            switches.append(status.partition(b"voluntary_ctxt_switches")[2])
        return switches


class Cluster:
    def __init__(self, program: Path, clock_library: Path, folder: Path) -> None:
        self.folder, self.dumps, self.elapsed_us = folder, 0, 0
        self.nodes: list[Node] = []
        config, keys = folder / "fastpathd.toml", folder / "gateway.keys"
        config.write_text(CONFIG)
        keys.touch(0o600)
        keys.write_text(" ".join(GATEWAY_KEY.values()) + "\n")
        self.fastpathd = [str(program), f"--config={config}", f"--gateway-keys={keys}"]
        self.variables = {"PATH": os.environ["PATH"], "LD_PRELOAD": str(clock_library),
                          "STEPPED_CLOCK_WALL_S": str(int(time.time()))}

    def start(self) -> None:
        self._add("valgrind", "--tool=callgrind", "--instr-atstart=no", "--collect-systime=yes", "--vgdb=no",
                  f"--callgrind-out-file={self.folder}/callgrind.out", *self.fastpathd)
        for _ in range(2):
            self._add(*self.fastpathd, f"--seed={self.nodes[0].address('peer')}")

    def _add(self, *command: str) -> None:
        node = Node(list(command), self.folder / f"node{len(self.nodes) + 1}", self.variables)
        self.nodes.append(node)
        if self.elapsed_us:
            node.command(1000 * self.elapsed_us)
        self.step_until("a node is ready", lambda: node.address("client"))

    def close(self) -> None:
        for node in self.nodes:
            node.process.kill()
            node.process.wait()

    def settle(self) -> None:
        """Waits until no node has work. That is so if all threads sleep, and none woke between two looks."""
        deadline = time.monotonic() + WAIT_LIMIT_S
        while (before := self._sleeping_threads()) is None or before != self._sleeping_threads():
            if time.monotonic() > deadline:
                raise CannotMeasure(f"the nodes were still busy after {WAIT_LIMIT_S} s, although their clocks stood still")
            time.sleep(0.0005)

    def _sleeping_threads(self) -> list[bytes] | None:
        threads = []
        for node in self.nodes:
            if (own := node.sleeping_threads()) is None:
                return None
            threads += own
        return threads

    def step_until(self, event: str, result: Callable[[], T | None], step_us: int = TICK_US) -> T:
        """Lets the nodes work until `result` returns a value. Their clocks advance only while they are idle without it."""
        deadline = time.monotonic() + WAIT_LIMIT_S
        while time.monotonic() < deadline:
            self.settle()
            if (found := result()) is not None:
                return found
            self.elapsed_us += step_us
            for node in self.nodes:
                node.command(1000 * step_us)
        raise CannotMeasure(f"after {WAIT_LIMIT_S} s still not: {event}")

    @contextlib.contextmanager
    def followers_in_turn(self) -> Iterator[None]:
        """Pauses the followers, and then lets one work after the other. So their answers never arrive together."""
        for node in self.nodes[1:]:
            node.process.send_signal(signal.SIGSTOP)
        yield
        for node in self.nodes[1:]:
            self.settle()
            node.process.send_signal(signal.SIGCONT)

    def dump(self) -> Path:
        """Returns callgrind's file with the first node's counts since the last call. The first call starts the counting."""
        self.settle()
        self.nodes[0].command(0)
        self.settle()
        self.dumps += 1
        return self.folder / f"callgrind.out.{self.dumps}"
