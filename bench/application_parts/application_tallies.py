"""The results of the application's runs, which app/load.js counts. They add up over processes, seconds and rounds."""

import math
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import zip_longest
from typing import Any


@dataclass
class Tally:
    micros: Counter[int] = field(default_factory=Counter)  # The successes, by their latency.
    failures: Counter[str] = field(default_factory=Counter)  # By the error's name.
    gets: int = 0
    stale: int = 0

    @staticmethod
    def of(parts: Iterable[Any]) -> "Tally":
        """Adds tallies in the callers' JSON."""
        tally = Tally()
        for part in parts:
            tally.micros.update({int(micros): count for micros, count in part["micros"].items()})
            unanswered = part["begun"] - sum(part["micros"].values()) - sum(part["failures"].values())
            tally.failures += Counter(part["failures"], Unanswered=unanswered)
            tally.gets += part["gets"]
            tally.stale += part["stale"]
        return tally

    def count(self) -> int:
        return self.micros.total() + self.failures.total()

    def percentile_ms(self, percent: int) -> float:
        """A failed operation counts as endless, so refusing calls improves no figure. NaN without operations."""
        left = math.ceil(self.count() * percent / 100)
        for micros, count in sorted(self.micros.items()):
            left -= count
            if left <= 0:
                return micros / 1000
        return math.inf if self.failures else math.nan


@dataclass
class Run:
    """Its fields are plain JSON."""

    duration_s: float = 0
    done: int = 0  # The successes that also ended within the duration.
    callers_s: float = 0  # Processor time, like the next.
    servers_s: float = 0
    seconds: list[list[dict[str, Any]]] = field(default_factory=list)  # The tallies by second, process and operation.
    messages: dict[str, str] = field(default_factory=dict)  # An example of each error.

    @staticmethod
    def of(answers: list[Any], callers_s: float, servers_s: float) -> "Run":
        """Joins the answers of processes that ran at the same time."""
        seconds = zip_longest(*(answer["seconds"] for answer in answers))
        return Run(max(answer["duration_s"] for answer in answers), sum(answer["done"] for answer in answers), callers_s, servers_s,
                   [[process for process in second if process] for second in seconds],
                   {name: text for answer in answers for name, text in answer["messages"].items()})

    def __add__(self, later: "Run") -> "Run":
        return Run(self.duration_s + later.duration_s, self.done + later.done, self.callers_s + later.callers_s,
                   self.servers_s + later.servers_s, self.seconds + later.seconds, later.messages | self.messages)

    def operations(self) -> set[str]:
        return {name for second in self.seconds for process in second for name in process}

    def tally(self, operation: str | None = None, seconds: slice = slice(None)) -> Tally:
        return Tally.of(part for second in self.seconds[seconds] for process in second
                        for name, part in process.items() if operation in (None, name))

    def rate(self) -> float:
        return self.done / self.duration_s

    def micros_each(self) -> tuple[float, float]:
        """The callers' and the servers' processor time for each success."""
        successes = self.tally().micros.total() or math.nan
        return 1e6 * self.callers_s / successes, 1e6 * self.servers_s / successes
