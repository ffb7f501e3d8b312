"""Starts and controls the processes of the application (app/caller.js, app/python/caller.py). `node` must find its drivers."""

import contextlib
import json
import os
import pathlib
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from typing import Any

from application_parts.application_ledger import TABLES, torn_sales, wrong_rows
from application_parts.application_tallies import Run

APP = pathlib.Path(__file__).resolve().parents[1] / "app"
PYTHON = APP.parents[1] / ".build/application-python/bin/python"
PYTHON_WORKLOADS = ("A", "B", "C", "mix")
IN_FLIGHT = 64  # In a closed loop, over all processes.
KEYS_PER_MONITOR = 100_000_000  # A process's new keys start from its number.


@dataclass(frozen=True)
class Way:
    """app/store.d.ts explains the fields."""

    driver: str
    urls: Sequence[str]
    strong: bool
    client: str = ""
    pool: int = 0

    @property
    def in_python(self) -> bool:
        return self.client.startswith(("boto3", "pydriver", "psycopg"))

    def of_process(self, index: int) -> "Way":
        """An accelerated client bundles the calls to one endpoint, so each of its processes has one gateway. So has Python's."""
        return replace(self, urls=[self.urls[index % len(self.urls)]]) if self.client.startswith("driver") or self.in_python else self


def processor_s(pids: Sequence[int]) -> float:
    """The processor time of these processes and their descendants, including those that have ended."""
    total = 0.0
    for pid in pids:
        folder = pathlib.Path(f"/proc/{pid}")
        with contextlib.suppress(OSError):  # The process has ended.
            fields = (folder / "stat").read_text().rpartition(")")[2].split()
            # The clock of clock_getcpuclockid(3), since the ticks of `stat` are too coarse for a short round.
            total += time.clock_gettime(~pid << 3 | 2) + sum(map(int, fields[13:15])) / os.sysconf("SC_CLK_TCK")
            total += processor_s([int(child) for child in (folder / f"task/{pid}/children").read_text().split()])
    return total


class Caller:
    def __init__(self, *arguments: int, script: str = "caller.js", variables: Mapping[str, str] = {}) -> None:
        program = [str(PYTHON), "-B", "-s"] if script.endswith(".py") else ["node"]
        self.process = subprocess.Popen([*program, str(APP / script), *map(str, arguments)], env={**os.environ, **variables},
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()

    def send(self, command: str, argument: object = None) -> None:
        print(json.dumps([command, argument]), file=self.process.stdin, flush=True)

    def receive(self) -> Any:
        assert self.process.stdout
        line = self.process.stdout.readline()
        if not line:
            raise SystemExit(f"a process of the application ended with {self.process.wait()}")
        return json.loads(line)

    def ask(self, command: str, argument: object = None) -> Any:
        self.send(command, argument)
        return self.receive()


class Callers:
    """The application on one store. Call `connect` first, and then `fill`. The ledgers last until `close`.

    The processes in Python start with their first way. They only make runs: `fill` and `mismatches` need a way in Node.js.
    """

    def __init__(self, items: int, processes: int, servers: Sequence[int] = (), variables: Mapping[str, str] = {}) -> None:
        self._items, self._variables = items, variables
        self._in_node = [Caller(items, index, processes, variables=variables) for index in range(processes)]
        self._in_python: list[Caller] = []
        self._python_by_monitor: dict[str, list[Caller]] = {}
        self._callers = self._in_node  # Those of the current way.
        self._servers = servers
        self._used_s = (0.0, 0.0)
        self._monitored_in_node: list[Caller] = []
        self._node_by_monitor = {"": self._in_node}

    def close(self) -> None:
        for caller in self._in_node + self._monitored_in_node + self._in_python:
            caller.close()

    def connect(self, way: Way) -> None:
        monitor = way.client.partition("-")[2]
        self._callers = self._python_for(monitor) if way.in_python else self._node_for(monitor)
        for index, caller in enumerate(self._callers):
            caller.send("connect", asdict(way.of_process(index)))
        for caller in self._callers:
            caller.receive()

    def use_key(self, key: str) -> None:
        """`key` is a line "ID SECRET" for DynamoDB's API. A run may be going on, but `mismatches` then needs a new `connect`."""
        self._ask_all("key", key)

    def fill(self, workloads: Sequence[str]) -> None:
        """Creates the tables, with the rows that these workloads need."""
        self._callers[0].ask("create")
        for table in sorted({table for name in workloads for table in (("proposals", "products") if name == "mix" else ("items",))}):
            self._ask_all("fill", table)
        self._callers[0].ask("settle")

    def begin(self, workload: str, seconds: float, rate: float = 0, in_flight: int = IN_FLIGHT) -> None:
        """Begins a run, and returns at once. Without a rate, the loop is closed."""
        self._used_s = self._processor_s()
        count = len(self._callers)
        for index, caller in enumerate(self._callers):
            caller.send("run", {"workload": workload, "seconds": seconds, "rate": rate / count, "callers": (in_flight + index) // count})

    def set_rate(self, rate: float) -> int:
        """Changes the rate of a run that only `stop` will end. Returns its successes so far."""
        return sum(self._ask_all("rate", rate / len(self._callers)))

    def stop(self) -> None:
        """Ends the run early. `finish` must follow."""
        for caller in self._callers:
            caller.send("stop")

    def finish(self) -> Run:
        answers = [caller.receive() for caller in self._callers]
        return Run.of(answers, *(now - before for now, before in zip(self._processor_s(), self._used_s)))

    def mismatches(self) -> Iterator[str]:
        """Compares the store with all writes so far. No run may be going on."""
        held = {table: dict(self._callers[0].ask("holdings", table)) for table in TABLES}
        for table in TABLES:
            callers = self._in_node + self._monitored_in_node + self._in_python
            entries = (entry for caller in callers for entry in caller.ask("ledger", table))
            yield from wrong_rows(table, entries, held[table])
        yield from torn_sales(held["products"], held["orders"])

    def _python_for(self, monitor: str) -> list[Caller]:
        """A monitor changes its whole process, so each has its own."""
        if monitor not in self._python_by_monitor:
            variables = {**self._variables, "PYTHONPATH": str(APP.parents[1] / "client/drivers/python"), "FASTPATH_MONITOR": monitor}
            callers = [Caller(self._items, len(self._in_python) + i, script="python/caller.py", variables=variables)
                       for i in range(len(self._in_node))]
            self._python_by_monitor[monitor] = callers
            self._in_python += callers
        return self._python_by_monitor[monitor]

    def _ask_all(self, command: str, argument: object) -> list[Any]:
        for caller in self._callers:
            caller.send(command, argument)
        return [caller.receive() for caller in self._callers]

    def _node_for(self, monitor: str) -> list[Caller]:
        """A monitor changes its whole process, so each has its own."""
        if monitor not in self._node_by_monitor:
            first, count = KEYS_PER_MONITOR * len(self._node_by_monitor), len(self._in_node)
            variables = {**self._variables, "FASTPATH_MONITOR": monitor}
            self._node_by_monitor[monitor] = [Caller(self._items, first + i, count, variables=variables) for i in range(count)]
            self._monitored_in_node += self._node_by_monitor[monitor]
        return self._node_by_monitor[monitor]

    def _processor_s(self) -> tuple[float, float]:
        return processor_s([caller.process.pid for caller in self._callers]), processor_s(self._servers)
