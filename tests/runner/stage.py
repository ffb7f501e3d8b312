"""Prepares a folder in which ctest runs suites on a copy of the programs, so that a build cannot disturb them.

Each suite gets only the programs that it has declared. So a whole run finds a declaration that `tests/run NAME` would lack.
"""

import contextlib
import fcntl
import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import effort
from suites import SHORT, Suite, in_bin


@contextlib.contextmanager
def locked(folder: Path, how: int) -> Iterator[None]:
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, how)
        yield
    finally:
        os.close(descriptor)


@contextlib.contextmanager
def new_folder(parent: Path) -> Iterator[Path]:
    """Also removes the folders that killed runs have left. A living run holds the lock of its folder."""
    parent.mkdir(exist_ok=True)
    with contextlib.ExitStack() as stack:
        with locked(parent, fcntl.LOCK_EX):
            for old in parent.iterdir():
                with contextlib.suppress(OSError), locked(old, fcntl.LOCK_EX | fcntl.LOCK_NB):
                    shutil.rmtree(old)
            folder = Path(tempfile.mkdtemp(prefix="", dir=parent))
            folder.chmod(0o755)
            stack.enter_context(locked(folder, fcntl.LOCK_EX))
        stack.callback(shutil.rmtree, folder)
        yield folder


def copy_programs(build: Path, suites: list[Suite], folder: Path) -> None:
    copies: dict[str, Path] = {}
    with locked(build, fcntl.LOCK_SH):  # A build holds this lock: cluster/lib.sh.
        for suite in suites:
            (folder / suite.name).mkdir()
            for file in suite.files(build):
                if file in copies:
                    os.link(copies[file], folder / suite.name / file)
                else:
                    copies[file] = shutil.copy2(build / "bin" / file, folder / suite.name / file)


def definition(build: Path, suite: Suite, programs: Path) -> str:
    def quoted(value: object) -> str:
        words = map(str, value if isinstance(value, list) else [value])
        return "[==[" + ";".join(in_bin(build).sub(lambda found: str(programs / (found[1] or "")), word) for word in words) + "]==]"

    variables = [*suite.properties.get("ENVIRONMENT", []), f"FASTPATH_BUILD={build}", *suite.replay]
    if suite.short_tests:
        variables.append(f"FASTPATH_{'ONLY' if suite.part == SHORT else 'EXCEPT'}={' '.join(suite.short_tests)}")
    values = {**suite.properties, "ENVIRONMENT": variables}
    if "TIMEOUT" in values:
        values["TIMEOUT"] *= effort.amount(1, 4)
    properties = " ".join(f"{name} {quoted(value)}" for name, value in values.items())
    return f"add_test({suite.name} {' '.join(map(quoted, suite.command))})\nset_tests_properties({suite.name} PROPERTIES {properties})\n"


@contextlib.contextmanager
def staged(build: Path, suites: list[Suite]) -> Iterator[Path]:
    with new_folder(build / "runs") as folder:
        copy_programs(build, suites, folder)
        definitions = "".join(definition(build, suite, folder / suite.name) for suite in suites)
        (folder / "CTestTestfile.cmake").write_text(definitions, encoding="utf-8")
        yield folder
