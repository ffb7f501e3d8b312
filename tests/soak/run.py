#!/usr/bin/env python3
"""Runs the simulation and real faults for hours, in short rounds that add up over any number of starts.

You can interrupt it at any time: only the current round is lost. Several may run at once. Build first, with tests/run --all.
The ledger of the rounds stays in --folder, beside their logs.
Exit codes: 0 the goals are reached; 1 a failure is open; 2 it cannot run; 3 hours are still missing.
"""

import argparse
import contextlib
import dataclasses
import fcntl
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import time
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
SIMULATION = "sim_random"
# Suites, and their tests that kill nodes or break disks under load.
FAULTS = {"fault_kill": "*", "fault_transactions": "*Killed*", "fault_disk": "*",
          "fault_operations": "*UnderLoad*", "fault_subscription": "*", "fault_many_groups": "*",
          "fault_growth": "*WithKills"}
HANGS_AFTER_S = 1200
OPEN_FAILURES_LIMIT = 10


@dataclasses.dataclass
class Round:
    suite: str
    commit: str
    passed: bool
    seconds: float  # Simulated, or real for faults. 0 unless it passed.
    seed: str = ""
    mended: str = ""
    skipped: list[str] = dataclasses.field(default_factory=list)  # "TEST: WHY"


class Ledger:
    """All rounds so far, numbered from 0. The passed ones of a suite and commit count as one."""

    def __init__(self, file: pathlib.Path) -> None:
        self.file = file
        lines = file.read_text(encoding="utf-8").splitlines() if file.exists() else []
        self.rounds = [Round(**json.loads(line)) for line in lines]

    def add(self, done: Round) -> None:
        for known in self.rounds:
            if done.passed and known.passed and (known.suite, known.commit) == (done.suite, done.commit):
                known.seconds = round(known.seconds + done.seconds, 3)
                known.skipped = sorted({*known.skipped, *done.skipped})
                return
        self.rounds.append(done)

    def save(self) -> None:
        with open(self.file.with_suffix(".new"), "w", encoding="utf-8") as new:
            new.writelines(json.dumps(dataclasses.asdict(done)) + "\n" for done in self.rounds)
            new.flush()
            os.fsync(new)
        os.replace(new.name, self.file)

    def hours(self, simulated: bool) -> float:
        return sum(done.seconds for done in self.rounds if (done.suite == SIMULATION) == simulated) / 3600

    def open_failures(self) -> list[int]:
        return [number for number, done in enumerate(self.rounds) if not done.passed and not done.mended]


@contextlib.contextmanager
def changed_ledger(options: argparse.Namespace) -> Iterator[Ledger]:
    """Other runs wait until it is saved."""
    with open(options.folder / "lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        ledger = Ledger(options.ledger)
        yield ledger
        ledger.save()


def log_of(number: int, options: argparse.Namespace) -> pathlib.Path:
    return options.folder / f"round-{number}.log"


def execute(suite: str, log: pathlib.Path, options: argparse.Namespace) -> bool:
    """Runs a suite in a process group of its own, which ends with the round."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("FASTPATH_", "GTEST_"))}
    environment["FASTPATH_SIM_SECONDS"] = str(options.round_seconds)
    if suite in FAULTS:
        environment["FASTPATH_LONG"] = "1"
    with open(log, "wb") as output:
        process = subprocess.Popen([options.bin.resolve() / suite, f"--gtest_filter={FAULTS.get(suite, '*')}"],
                                   stdout=output, stderr=output, env=environment, cwd=log.parent, start_new_session=True)
    try:
        return process.wait(options.round_seconds + HANGS_AFTER_S) == 0
    except subprocess.TimeoutExpired:
        process.send_signal(signal.SIGABRT)
        process.wait()
        return False
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)


def run_round(suite: str, log: pathlib.Path, options: argparse.Namespace) -> Round:
    commit = subprocess.run(["git", "-C", ROOT, "describe", "--always"], capture_output=True, text=True, check=False).stdout.strip()
    passed = execute(suite, log, options)
    said = log.read_text(encoding="utf-8", errors="replace")
    if suite == SIMULATION:
        seconds = float(sum(map(int, re.findall(r"(\d+) simulated seconds", said))))
    else:  # Skipped tests do not count.
        seconds = sum(map(int, re.findall(r"\[ +OK \] .*\((\d+) ms\)", said))) / 1000
    if passed and seconds > 0:
        return Round(suite, commit, True, seconds, skipped=sorted(set(re.findall(r"^skipped (.+)", said, re.M))))
    seeds = re.findall(r"FASTPATH_SEED=(\d+)", said)  # Each run prints its own.
    return Round(suite, commit, False, 0, seeds[-1] if seeds else "")


def next_suite(ledger: Ledger, options: argparse.Namespace) -> str | None:
    """Serves the goal that is further behind. None: both are reached."""
    simulated = ledger.hours(True) / options.simulated_hours if options.simulated_hours > 0 else 1
    real = ledger.hours(False) / options.fault_hours if options.fault_hours > 0 else 1
    if min(simulated, real) >= 1:
        return None
    if simulated <= real:
        return SIMULATION
    return min(FAULTS, key=lambda suite: sum(done.seconds if done.passed else options.round_seconds
                                             for done in ledger.rounds if done.suite == suite))


def progress(ledger: Ledger, options: argparse.Namespace) -> str:
    return (f"{ledger.hours(True):.2f} of {options.simulated_hours:g} simulated cluster hours, "
            f"{ledger.hours(False):.3f} of {options.fault_hours:g} hours of real faults")


def soak(options: argparse.Namespace) -> None:
    ledger, log = Ledger(options.ledger), options.folder / f"running-{os.getpid()}.log"
    until = time.monotonic() + 60 * options.minutes
    while (suite := next_suite(ledger, options)) and len(ledger.open_failures()) < OPEN_FAILURES_LIMIT:
        try:
            done = run_round(suite, log, options)
            with changed_ledger(options) as ledger:
                if not done.passed:
                    log.rename(log_of(len(ledger.rounds), options))
                ledger.add(done)
        finally:
            log.unlink(missing_ok=True)
        print(f"{suite} {'passed' if done.passed else 'FAILED'}; {progress(ledger, options)}", flush=True)
        if time.monotonic() >= until:
            return


def mend(ledger: Ledger, number: str, note: str) -> None:
    if number not in map(str, ledger.open_failures()) or not note:
        raise ValueError("--mended needs the round of an open failure, and a note")
    ledger.rounds[int(number)].mended = note


def report(ledger: Ledger, options: argparse.Namespace) -> int:
    print(f"in all: {progress(ledger, options)}")
    for skip in sorted({f"{done.suite} {skip}" for done in ledger.rounds for skip in done.skipped}):
        print(f"skipped {skip}")
    for number, done in enumerate(ledger.rounds):
        if not done.passed:
            seed = f"FASTPATH_SEED={done.seed} " if done.seed else ""
            state = f"mended: {done.mended}" if done.mended else f"OPEN, see {log_of(number, options)}"
            print(f"round {number} failed at {done.commit}: {seed}{options.bin / done.suite}\n  {state}")
    return 1 if ledger.open_failures() else 3 if next_suite(ledger, options) else 0


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--simulated-hours", type=float, default=20, help="the goal, in busy hours (20)")
    parser.add_argument("--fault-hours", type=float, default=3, help="the goal (3)")
    parser.add_argument("--minutes", type=float, default=float("inf"), help="begin no further round after this time")
    parser.add_argument("--round-seconds", type=int, default=60, help="length of a round of the simulation (60)")
    parser.add_argument("--folder", type=pathlib.Path, default=ROOT / ".build/soak", help="for logs and data")
    parser.add_argument("--ledger", type=pathlib.Path, help="the rounds so far (FOLDER/ledger.jsonl)")
    parser.add_argument("--bin", type=pathlib.Path, default=ROOT / ".build/release/bin", help="the built suites")
    parser.add_argument("--status", action="store_true", help="only show the hours and failures")
    parser.add_argument("--mended", nargs=2, metavar=("ROUND", "NOTE"), help="close a failure, and say how")
    options = parser.parse_args()
    if options.round_seconds < 1 or min(options.simulated_hours, options.fault_hours, options.minutes) < 0:
        parser.error("--round-seconds must be at least 1, and no time can be negative")
    options.ledger = options.ledger or options.folder / "ledger.jsonl"
    return options


def main(options: argparse.Namespace) -> int:
    if not options.status:
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        options.folder.mkdir(parents=True, exist_ok=True)
        if options.mended:
            with changed_ledger(options) as ledger:
                mend(ledger, *options.mended)
        else:
            with contextlib.suppress(KeyboardInterrupt):
                soak(options)
    return report(Ledger(options.ledger), options)


if __name__ == "__main__":
    try:
        sys.exit(main(parse()))
    except (OSError, ValueError) as error:
        print(f"error: {error}", file=sys.stderr)
        sys.exit(2)
