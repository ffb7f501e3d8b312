"""Fastpath with all its neighbours and callers. Everything serves once it is constructed, and ends with the stack."""

import argparse
import contextlib
from collections.abc import Iterator

from application_parts.application_callers import Caller, Callers, Way

from .alerts import Prometheus, by_host
from .machines import BALANCER, Machines
from .native import NativeCaller
from .pairing import POSTGRES_PORTS, Pairing
from .stage import PROCESSES, Stage
from .tools import eventually
from .trigger import Trigger

NATIVE_RATE = 50
RPO_S = 45  # The manual's recovery point objective.
ARCHIVED = ("proposals", "orders")


class World:
    def __init__(self, stack: contextlib.ExitStack, options: argparse.Namespace) -> None:
        self.items: int = options.items
        self._way = Way("dynamodb", [BALANCER], strong=False, client=options.client)
        self.machines = Machines(stack, options.release)
        self.machines.fastpath("key create shop --read '*' --write '*' --manage '*' --out shop.key")
        self.machines.fastpath("table create carts --partition-key cart:S --sort-key line:N")
        self._callers = stack.enter_context(contextlib.closing(Callers(self.items, PROCESSES)))
        self._side = stack.enter_context(contextlib.closing(Caller(self.items, *POSTGRES_PORTS, script="side_caller.js")))
        self.pass_key()
        self._callers.connect(self._way)
        self._side.ask("connect", {"client": options.client, "endpoint": BALANCER})
        self._callers.fill(["mix"])
        for table in ARCHIVED:
            self.machines.fastpath(f"table update {table} --recovery 7d")
        self.pairing = Pairing(stack, self.machines, options.release, self.items)
        self.trigger = Trigger(stack, self.machines, options.release)
        self._native = NativeCaller(stack, self.machines, NATIVE_RATE)
        self.stage = Stage(self._callers, options.rate, options.seconds, self._side, Prometheus(stack, self.machines.ca_file).alerts)

    def pass_key(self) -> None:
        """Gives the callers in Node.js the present key."""
        key = (self.machines.folder / "shop.key").read_text(encoding="utf-8").strip()
        self._callers.use_key(key)
        self._side.ask("key", key)

    def read_fresh(self, table: str) -> None:
        """Chooses the table of the fresh reads. No load may be running."""
        self._side.ask("freshTable", table)

    @staticmethod
    def await_archives() -> None:
        for table in ARCHIVED:
            eventually(f"{table} can be restored", lambda: by_host(f'fastpath_archive_age_seconds{{table="{table}"}} < {RPO_S}'))

    def finish(self) -> Iterator[str]:
        """Completes the phases with the C++ caller's figures, and yields the mismatches of all ledgers."""
        self._native.finish()
        for phase in self.stage.phases:
            phase.native = self._native.tally(phase.began, phase.ended)
        self._callers.connect(self._way)
        yield from self._callers.mismatches()
        yield from self._native.mismatches()
        yield from self.trigger.mismatches()
        yield from self.pairing.mismatches(**self._side.ask("saves"))
        self.machines.fastpath("cluster verify-index proposals")
        self.await_archives()
