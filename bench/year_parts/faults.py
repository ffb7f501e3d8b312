"""Faults of any server. Each lasts for its `with` block."""

import contextlib
import os
import pathlib
import signal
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


def full_disk(tmpfs: pathlib.Path, resize: Callable[[int], object]) -> contextlib.AbstractContextManager[None]:
    """Shrinks the file system to its contents and a megabyte. Filling it would take the callers' processor."""
    def used_bytes() -> int:
        now = os.statvfs(tmpfs)
        return (now.f_blocks - now.f_bfree) * now.f_frsize
    before = os.statvfs(tmpfs)
    return between(lambda: resize(used_bytes() + (1 << 20)), lambda: resize(before.f_blocks * before.f_frsize))
