"""Runs the application's load during an event, and divides its figures among the event's phases."""

import contextlib
import math
import time
from collections.abc import Iterator, Sequence

from application_parts.application_callers import Caller, Callers
from application_parts.application_runs import check_answers
from application_parts.application_tallies import Run

from .alerts import Alert
from .phases import QUIET, Aim, Phase, each_second
from .tools import eventually, tell

PROCESSES = 2
LONGEST_EVENT_S = 3600
SIDE_RATE = 30
# An action begins so long after its phase, so that the calls that it catches in flight belong to the phase.
MARGIN_S = 0.1


class Stage:
    """An event's first phase starts the load, so its preparations are not measured. `end_event` stops the load."""

    def __init__(self, callers: Callers, rate: int, fault_s: int, side: Caller | None = None, alerts: Sequence[Alert] = ()) -> None:
        self.callers, self.fault_s, self.alerts, self._side = callers, fault_s, alerts, side
        self.phases: list[Phase] = []
        self._current: list[Phase] = []  # The phases of this event.
        self.rate = rate
        if not rate:
            self.peak()  # This compiles the callers' code.
            self.rate = round(self.peak() / 3)
        self._begin_load(fault_s / 2)
        self._finish_load()

    def peak(self) -> float:
        self.callers.begin("mix", self.fault_s / 2)
        run = self.callers.finish()
        check_answers(run, strong=False)
        return run.rate()

    @contextlib.contextmanager
    def phase(self, name: str, aim: Aim, pause: bool = True) -> Iterator[Phase]:
        """The phase lasts for the block, and for a pause after it."""
        if not self._current:
            self._begin_load(LONGEST_EVENT_S)
            self._current.append(Phase(f"before: {name}", QUIET, time.monotonic()))
            self._end_phase(pause=True)
        tell(f"{time.strftime('%T')} {name}")
        self._current.append(Phase(name, aim, self._current[-1].ended))
        yield self._current[-1]
        self._end_phase(pause)

    @contextlib.contextmanager
    def fault(self, name: str, aim: Aim, cause: contextlib.AbstractContextManager[None], repair: Aim) -> Iterator[None]:
        """The cause lasts for one phase, until an alert names it. Its end and the block are the next phase."""
        with contextlib.ExitStack() as lasting:
            with self.phase(name, aim, pause=False) as phase:
                lasting.enter_context(cause)
                time.sleep(self.fault_s - 0.5)
                with contextlib.suppress(AssertionError):
                    eventually("an alert names the fault", lambda: phase.is_named(self.alerts))
            with self.phase(f"{name}: recovery", repair):
                lasting.close()
                yield

    def end_event(self) -> None:
        if not self._current:
            return
        self.callers.stop()
        if self._side:
            self._side.send("stop")
        mix, side = self._finish_load()
        start = self._current[0].began
        for phase in self._current:
            seconds = slice(round(phase.began - start), round(phase.ended - start))
            phase.mix, phase.side = Run(seconds=mix.seconds[seconds]), Run(seconds=side.seconds[seconds])
            self._log(phase)
        self.phases += self._current
        self._current = []

    def _end_phase(self, pause: bool) -> None:
        phase = self._current[-1]
        ended = phase.began + math.ceil(time.monotonic() - phase.began + pause * self.fault_s / 5)
        time.sleep(max(0, ended + MARGIN_S - time.monotonic()))
        phase.ended = ended

    def _begin_load(self, seconds: float) -> None:
        self.callers.begin("mix", seconds, self.rate)
        if self._side:
            self._side.send("run", {"seconds": seconds, "rate": SIDE_RATE})

    def _finish_load(self) -> tuple[Run, Run]:
        mix, side = self.callers.finish(), Run.of([self._side.receive()], 0, 0) if self._side else Run()
        for name, message in (mix + side).messages.items():
            tell(f"  {name}: {message}")
        check_answers(mix, strong=False)
        check_answers(side, strong=True)
        return mix, side

    def _log(self, phase: Phase) -> None:
        both = phase.mix + phase.side
        with open("seconds.log", "a", encoding="utf-8") as log:
            print(time.strftime("%T", time.localtime(time.time() - time.monotonic() + phase.began)), phase.name, file=log)
            for percent in (50, 99):
                print(f"  p{percent} ms:", *(f"{tally.percentile_ms(percent):.0f}" for tally in each_second(phase.mix)), file=log)
            for name in sorted(both.operations()):
                if failures := both.tally(name).failures:
                    print(f"  {name} failed: {dict(failures)}", file=log)
            if pending := {alert.name for alert in self.alerts if phase.began <= alert.began < phase.ended}:
                print("  pending:", *sorted(pending), file=log)
