"""The measured parts of events, and the aims that judge them. bench/YEAR.md defines the figures."""

import math
import statistics
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from application_parts.application_tallies import Run, Tally

from .alerts import Alert

SLOW_FACTOR = 3  # Times the usual p99.
SLOW_SHARE = 0.02
RUSH_SHARE = 0.8
NOT_FRESH = "NotFreshException"


@dataclass(frozen=True)
class Aim:
    planned: bool = False
    may_fail: bool = True
    over_s: float = math.inf
    by_sql_s: float = math.inf
    alerts: tuple[str, ...] = ()  # Each of these names the fault.


QUIET = Aim(may_fail=False)
PLANNED = Aim(planned=True, may_fail=False, by_sql_s=0)
PLANNED_FOR_PAIR = Aim(planned=True, may_fail=False, by_sql_s=3)
REPAIR = Aim(over_s=15)


@dataclass
class Phase:
    """It lasts whole seconds. Times are monotonic."""

    name: str
    aim: Aim
    began: float
    ended: float = math.inf
    mix: Run = field(default_factory=Run)
    side: Run = field(default_factory=Run)
    native: Tally = field(default_factory=Tally)
    share_of_peak: float | None = None

    def failures(self) -> Counter[str]:
        """The application answers a read that is not fresh by SQL, so that is no failure."""
        failures = (self.mix + self.side).tally().failures + Counter({f"{name} in C++": n for name, n in self.native.failures.items()})
        del failures[NOT_FRESH]
        return failures

    def by_sql_s(self) -> int:
        return sum(NOT_FRESH in tally.failures for tally in each_second(self.side))

    def bad_seconds(self, usual_ms: float) -> list[int]:
        """Counts from 1."""
        def bad(tally: Tally) -> bool:
            slow = sum(count for micros, count in tally.micros.items() if micros > 1000 * SLOW_FACTOR * usual_ms)
            return bool(tally.failures) or slow > SLOW_SHARE * tally.count()
        return [second for second, tally in enumerate(each_second(self.mix), 1) if bad(tally)]

    def usual_after_s(self, usual_ms: float) -> float:
        """Endless if its last second was bad."""
        last = max(self.bad_seconds(usual_ms), default=0)
        return math.inf if last == len(self.mix.seconds) else last

    def raised(self, alerts: Sequence[Alert]) -> list[Alert]:
        """The alerts that began in it and fired, or that name its fault and stood at its end. The first to fire is the first."""
        return sorted((alert for alert in alerts if self.began <= alert.began < self.ended
                       and (alert.fired or alert.name in self.aim.alerts and alert.ended >= self.ended)),
                      key=lambda alert: alert.began + alert.wait_s)

    def is_named(self, alerts: Sequence[Alert]) -> bool:
        return not self.aim.alerts or any(alert.name in self.aim.alerts for alert in self.raised(alerts))

    def broken_rules(self, alerts: Sequence[Alert]) -> Iterator[str]:
        """These fail the year, however slow the machine is."""
        if self.aim.planned and self.failures():
            yield "failed calls"
        if self.aim.planned and self.raised(alerts):
            yield "a page"
        if not self.is_named(alerts):
            yield "no alert"

    def missed_aims(self, usual_ms: float) -> Iterator[str]:
        if not self.aim.planned and not self.aim.may_fail and self.failures():
            yield "failed calls"
        if self.aim.planned and self.mix.tally().percentile_ms(99) > SLOW_FACTOR * usual_ms:
            yield "p99"
        if self.usual_after_s(usual_ms) > self.aim.over_s:
            yield f"over in {self.aim.over_s} s"
        if self.by_sql_s() > self.aim.by_sql_s:
            yield "fresh reads"
        if self.share_of_peak is not None and self.share_of_peak < RUSH_SHARE:
            yield "useful work"


def each_second(run: Run) -> list[Tally]:
    return [run.tally(seconds=slice(second, second + 1)) for second in range(len(run.seconds))]


def usual_p99_ms(quiet: Sequence[Tally]) -> float:
    return statistics.median(tally.percentile_ms(99) for tally in quiet)
