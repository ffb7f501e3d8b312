"""Faults of any server. Each lasts for its `with` block."""

import contextlib
import os
import pathlib
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator

SLOW_SYNC_MS = 200
STARVED_S, RUNNING_S = 0.3, 0.05

Signal = Callable[[int], None]


@contextlib.contextmanager
def between(begin: Callable[[], object], end: Callable[[], object]) -> Iterator[None]:
    begin()
    yield
    end()


def frozen(send: Signal) -> contextlib.AbstractContextManager[None]:
    return between(lambda: send(signal.SIGSTOP), lambda: send(signal.SIGCONT))


def slow_disk(orders: pathlib.Path) -> contextlib.AbstractContextManager[None]:
    """tests/fault/disk_shim.cc reads the file."""
    return between(lambda: orders.write_text(f"slow {SLOW_SYNC_MS}", encoding="utf-8"), orders.unlink)


@contextlib.contextmanager
def _repeated(action: Callable[[], None], rest_s: float) -> Iterator[None]:
    ended = threading.Event()

    def repeat() -> None:
        while not ended.wait(rest_s):
            action()
    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    yield
    ended.set()
    thread.join()


def starved(send: Signal) -> contextlib.AbstractContextManager[None]:
    def starve() -> None:
        with frozen(send):
            time.sleep(STARVED_S)
    return _repeated(starve, RUNNING_S)


@contextlib.contextmanager
def full_disk(tmpfs: pathlib.Path) -> Iterator[None]:
    """Keeps shrinking the file system to its contents, so the node loses its reserve too. Filling it would take the callers' processor."""
    def resize(blocks: int, check: bool) -> None:
        subprocess.run(["mount", "--options-mode=ignore", "-o", f"remount,nr_blocks={blocks}", tmpfs], check=check, capture_output=True)

    def shrink() -> None:
        now = os.statvfs(tmpfs)
        if now.f_bfree:
            resize(now.f_blocks - now.f_bfree, check=False)  # It fails if a file has just grown.
    before = os.statvfs(tmpfs)
    with _repeated(shrink, 0.2):
        yield
    resize(before.f_blocks, check=True)
