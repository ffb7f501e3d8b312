"""The elapsed time and the CPU time of each suite of a run."""

import re
from pathlib import Path

from suites import Suite

TIMED = Path(__file__).resolve().parent / "timed"
SHOWN_SUITES = 20


class Timing:
    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._elapsed_s: dict[str, float] = {}
        self._cpu_s: dict[str, float] = {}  # It lacks a suite that was killed, as at its time limit.

    def _file(self, name: str) -> Path:
        return self._folder / f"{name}.cpu"

    def watch(self, suite: Suite) -> None:
        self._file(suite.name).unlink(missing_ok=True)
        suite.command[:0] = [str(TIMED), str(self._file(suite.name))]

    def add(self, name: str, elapsed_s: float) -> None:
        self._elapsed_s[name] = elapsed_s
        if (file := self._file(name)).exists():
            times = re.findall(r"(\d+)m(\d+)[.,](\d+)s", file.read_text(encoding="utf-8"))
            self._cpu_s[name] = sum(60 * int(minutes) + float(f"{seconds}.{fraction}") for minutes, seconds, fraction in times)
            file.unlink()

    def _table(self, names: list[str]) -> str:
        rows = [("seconds", "CPU", "suite")]
        rows += [(f"{self._elapsed_s[name]:.0f}", f"{self._cpu_s[name]:.0f}" if name in self._cpu_s else "?", name) for name in names]
        return "".join(f"{elapsed:>9} {cpu:>5}  {name}\n" for elapsed, cpu, name in rows)

    def say_longest(self) -> None:
        """Also saves a table of all suites. A run of few suites needs neither."""
        if len(self._elapsed_s) <= SHOWN_SUITES:
            return
        longest = sorted(self._elapsed_s, key=lambda name: -self._elapsed_s[name])
        file = self._folder / "times.txt"
        file.write_text(self._table(sorted(longest, key=lambda name: -self._cpu_s.get(name, 0))), encoding="utf-8")
        print(f"\nThe {SHOWN_SUITES} longest suites:\n{self._table(longest[:SHOWN_SUITES])}"
              f"All suites took {sum(self._cpu_s.values()) / 60:.1f} CPU minutes, without detached servers.\n"
              f"{file} lists them by CPU time.")
