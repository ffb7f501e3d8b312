"""Runs the C++ caller (caller.cc), and reads its record of calls."""

import contextlib
import json
import pathlib
from collections.abc import Iterator

from application_parts.application_ledger import wrong_rows
from application_parts.application_tallies import Tally

from .machines import Machines
from .tools import launch, programs


class NativeCaller:
    def __init__(self, stack: contextlib.ExitStack, machines: Machines, rate: int) -> None:
        self._machines = machines
        self._calls: list[list[str]] = []
        machines.fastpath("table create counters --partition-key k:N")
        self._process = launch(stack, "native", programs() / "fastpath-year-caller", ",".join(machines.endpoints()), rate, "native.calls",
                               FASTPATH_KEY_FILE=str(machines.folder / "shop.key"))

    def finish(self) -> None:
        """The other methods need this first."""
        self._process.terminate()
        if self._process.wait():
            raise SystemExit(f"the C++ caller ended with {self._process.returncode}")
        self._calls = [line.split() for line in pathlib.Path("native.calls").read_text(encoding="utf-8").splitlines()]

    def tally(self, began: float, ended: float) -> Tally:
        tally = Tally()
        for due_us, took_us, outcome, *_ in self._calls:
            if began <= int(due_us) / 1e6 < ended:
                if outcome == "OK":
                    tally.micros[int(took_us)] += 1
                else:
                    tally.failures[outcome] += 1
        return tally

    def mismatches(self) -> Iterator[str]:
        if stale := sum(call[2] == "STALE" for call in self._calls):
            yield f"{stale} reads of the C++ caller were stale"
        items = map(json.loads, self._machines.fastpath("export --quiet counters -").splitlines())
        entries = ((key, outcome == "OK", outcome == "UNKNOWN") for _, _, outcome, *keys in self._calls for key in keys)
        yield from wrong_rows("counters", entries, {str(item["k"]): item["n"] for item in items})
