"""Starts programs, and borrows the tests' modules. All ports are free, and all processes end with the year's namespaces."""

import contextlib
import importlib
import os
import pathlib
import socket
import subprocess
import sys
from collections.abc import Callable
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
PATIENCE_S = 180


def from_tests(path: str) -> Any:
    """Imports a module below tests/. These have no types."""
    folder, _, name = path.rpartition("/")
    if name not in sys.modules:
        sys.path.append(str(ROOT / "tests" / folder))
    return importlib.import_module(name)


def programs() -> pathlib.Path:
    return pathlib.Path(os.environ["FASTPATH_BIN"])


def eventually(what: str, holds: Callable[[], object]) -> None:
    from_tests("support/node").eventually(what, holds, timeout_s=PATIENCE_S, interval_s=0.25)


def tell(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def launch(stack: contextlib.ExitStack, name: str, *command: object, **variables: str) -> subprocess.Popen[bytes]:
    """The program writes to NAME.log, and ends with the stack."""
    with open(f"{name}.log", "ab") as log:
        process = subprocess.Popen(list(map(str, command)), env=os.environ | variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    stack.callback(process.wait)
    stack.callback(process.kill)
    return process


def await_port(port: int, host: str = "127.0.0.1") -> None:
    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((host, port)) == 0
    eventually(f"{host}:{port} listens", listens)
