"""The last result of each suite, for --failed and --resume. It is saved when the suite ends, so a killed run keeps it."""

import json
from pathlib import Path

from suites import REST, SHORT, WHOLE, Suite

PASSED, FAILED = "passed", "failed"


class Results:
    """A result is a file SUITE.PART.passed or SUITE.PART.failed. SUITE.log has the suite's last output."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        folder.mkdir(parents=True, exist_ok=True)

    def _file(self, name: str, part: str, result: str) -> Path:
        return self.folder / f"{name}.{part}.{result}"

    def _read(self, suite: Suite, result: str) -> tuple[bool, list[str]] | None:
        """Returns that run's `strict` and `replay`."""
        try:
            strict, replay = json.loads(self._file(suite.name, suite.part, result).read_text(encoding="utf-8"))
        except (OSError, ValueError):
            return None
        return strict, replay

    def has_passed(self, suite: Suite) -> bool:
        saved = self._read(suite, PASSED)
        return saved is not None and (saved[0] or not suite.strict)

    def as_it_failed(self, suite: Suite) -> Suite:
        strict, suite.replay = self._read(suite, FAILED) or (False, [])
        suite.strict |= strict
        return suite

    def failed_part(self, name: str) -> str | None:
        parts = [part for part in (WHOLE, SHORT, REST) if self._file(name, part, FAILED).exists()]
        return WHOLE if len(parts) > 1 else next(iter(parts), None)

    def forget(self, suite: Suite, result: str) -> None:
        for part in [suite.part] if suite.short_tests else [WHOLE, SHORT, REST]:
            self._file(suite.name, part, result).unlink(missing_ok=True)

    def save(self, suite: Suite, result: str, output: str) -> None:
        self.forget(suite, PASSED)
        self.forget(suite, FAILED)
        self._file(suite.name, suite.part, result).write_text(json.dumps([suite.strict, suite.replay]), encoding="utf-8")
        self.log(suite).write_text(output, encoding="utf-8")

    def log(self, suite: Suite) -> Path:
        return self.folder / f"{suite.name}.log"
