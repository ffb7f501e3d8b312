"""The linters' clean results, by content, in the user's cache folder. All checkouts share them.

An entry is an empty file whose name is a hash of everything that decided the result. So two runs need no lock, and a
damaged or unwritable cache only costs time.
"""

import contextlib
import hashlib
import json
import os
import subprocess
from collections.abc import Iterable, Sequence
from pathlib import Path

MAX_ENTRIES = 50_000  # One state of the tree has about 6,500.


def is_long_run() -> bool:
    return bool(os.environ.get("FASTPATH_LONG"))


def key_of(*parts: object) -> str:
    return hashlib.sha256(json.dumps(parts).encode()).hexdigest()


def version_of(program: Sequence[str]) -> list[str]:
    """LLVM's tools also print the processor's model, which must not separate two machines' results."""
    output = subprocess.run([*program, "--version"], capture_output=True, text=True, check=False).stdout
    return [line for line in output.splitlines() if "Host CPU" not in line]


class Contents:
    """Hashes of files, as they were when first read."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._hashes: dict[str, str] = {}

    def _read(self, path: str) -> str:
        try:
            return hashlib.sha256((self._root / path).read_bytes()).hexdigest()
        except OSError:
            return "unreadable"

    def of(self, path: str) -> str:
        if path not in self._hashes:
            self._hashes[path] = self._read(path)
        return self._hashes[path]

    def edited(self, paths: Iterable[str]) -> set[str]:
        """A linter may have seen another text of these files, so its result must not be stored."""
        return {path for path in paths if self.of(path) != self._read(path)}


class Cache:
    def __init__(self) -> None:
        base = os.environ.get("XDG_CACHE_HOME", "")
        self._folder = Path(base if os.path.isabs(base) else os.path.expanduser("~/.cache"), "fastpath", "lint")

    def has(self, key: str) -> bool:
        """A long run trusts no entry."""
        if is_long_run() or not os.path.isfile(self._folder / key):
            return False
        with contextlib.suppress(OSError):
            os.utime(self._folder / key)
        return True

    def add(self, keys: Iterable[str]) -> None:
        for key in keys:
            with contextlib.suppress(OSError):
                self._folder.mkdir(parents=True, exist_ok=True)
                (self._folder / key).touch()

    def trim(self) -> None:
        """Removes the least recently used entries above the limit."""
        with contextlib.suppress(OSError):  # Another run may be trimming, too.
            entries = list(os.scandir(self._folder))
            if len(entries) > MAX_ENTRIES:
                for entry in sorted(entries, key=lambda each: each.stat(follow_symlinks=False).st_mtime_ns)[:-MAX_ENTRIES]:
                    with contextlib.suppress(OSError):
                        os.remove(entry)
