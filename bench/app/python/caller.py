"""caller.py ITEMS PROCESS: like ../caller.js, with a thread for each operation in flight. It knows connect, run and ledger."""

import collections
import concurrent.futures
import json
import os
import random
import sys
import threading
import time
from typing import Any

from application import WORKLOADS, Application, Tally
from monitors import MONITORS, OPERATIONS_PER_TRACE
from stores import DynamoDb, Postgres

application = Application(*map(int, sys.argv[1:]))
trace = MONITORS[os.environ.get("FASTPATH_MONITOR", "")]()


def connect(way: dict[str, Any]) -> None:
    if isinstance(earlier := getattr(application, "store", None), Postgres):
        if earlier.way == way:  # Its connections keep their prepared statements and plans.
            return
        earlier.close()
    application.store = Postgres(way) if way["driver"] == "postgres" else DynamoDb(way)


def operate(name: str, tally: Tally, end: float, messages: dict[str, str]) -> bool:
    """Returns whether it has succeeded before the end."""
    begun = time.monotonic()
    tally.begun += 1
    try:
        application.operations[name](tally)
    except Exception as error:
        tally.failures[type(error).__name__] += 1
        messages.setdefault(type(error).__name__, str(error))
        return False
    now = time.monotonic()
    tally.micros[round(float(f"{1e6 * (now - begun):.3g}"))] += 1
    return now < end


def loop(names: list[str], end: float, messages: dict[str, str]) -> tuple[int, dict[str, Tally]]:
    """Returns the successes before the end, and the tallies by operation."""
    done = 0
    tallies: dict[str, Tally] = collections.defaultdict(Tally)
    while time.monotonic() < end:
        with trace():
            done += sum(operate(name, tallies[name], end, messages)
                        for name in random.choices(names, k=OPERATIONS_PER_TRACE) if time.monotonic() < end)
    return done, tallies


def run(order: dict[str, Any]) -> dict[str, Any]:
    """A closed loop. Its tallies are by thread, where those of Node.js are by second."""
    def call(_: int) -> tuple[int, dict[str, Tally]]:
        ready.wait()
        return loop(names, ends[0], messages)

    names = [name for name, share in WORKLOADS[order["workload"]].items() for _ in range(share)]
    messages: dict[str, str] = {}
    ends: list[float] = []
    ready = threading.Barrier(order["callers"] or 1, lambda: ends.append(time.monotonic() + order["seconds"]))
    with concurrent.futures.ThreadPoolExecutor(ready.parties) as threads:
        results = list(threads.map(call, range(order["callers"])))
    return {"duration_s": order["seconds"], "done": sum(done for done, _ in results), "seconds": [tallies for _, tallies in results],
            "messages": messages}


def ledger(table: str) -> list[tuple[str, int, int]]:
    return [(k, entry.acknowledged, entry.unknown) for (name, k), entry in application.ledger.items() if name == table]


COMMANDS: dict[str, Any] = {"connect": connect, "run": run, "ledger": ledger}

for line in sys.stdin:
    command, argument = json.loads(line)
    print(json.dumps(COMMANDS[command](argument), default=vars), flush=True)
