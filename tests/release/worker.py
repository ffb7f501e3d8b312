"""Runs a mirror or a trigger in the background."""

import contextlib
import os
import signal
import subprocess
from collections.abc import Callable

from node import TIMEOUT_S, Node, ask, eventually, free_ports
from recorded import check_metric


class Worker:
    """A command of `fastpath` that takes --metrics. It ends with the thread that started it."""

    def __init__(self, node: Node, *arguments: str) -> None:
        self.port = free_ports(1)
        self.log = node.data.with_name(f"worker{self.port}.log")
        # The user's own settings for AWS and for mirrors must not lead it to another server.
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "FASTPATH_"))}
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(["setpriv", "--pdeathsig=KILL", *node.command(*arguments), f"--metrics=127.0.0.1:{self.port}"],
                                            env={**inherited, "no_proxy": "*", **node.variables},
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def _said(self) -> str:
        return str(self.log.read_text(encoding="utf-8"))

    def wait_until(self, what: str, holds: Callable[[], object]) -> None:
        def runs_and_holds() -> object:
            assert self.process.poll() is None, f"the worker ended with {self.process.returncode}:\n{self._said()}"
            return holds()

        eventually(lambda: f"{what}\n{self._said()}", runs_and_holds, interval_s=0.1)

    def health(self) -> tuple[int, str]:
        """The status is 0 until the worker listens."""
        with contextlib.suppress(ConnectionError):
            return ask(self.port, "/healthz")
        return 0, ""

    def metrics(self) -> list[str]:
        """Waits until the worker is healthy, and returns its metrics as lines of metrics.txt."""
        self.wait_until("it is healthy", lambda: self.health()[0] == 200)
        lines = ask(self.port, "/metrics")[1].splitlines()
        return [f"{line.removeprefix('# TYPE ')} table=" for line in lines if line.startswith("# TYPE ")]

    def check_metrics(self, lines: list[str]) -> None:
        self.wait_until(f"it has the metrics {lines}", lambda: set(lines) <= set(self.metrics()))
        text = ask(self.port, "/metrics")[1]
        for line in lines:
            check_metric(text, line)

    def stop(self) -> None:
        self.process.send_signal(signal.SIGTERM)
        assert self.process.wait(TIMEOUT_S) == 0, self._said()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
