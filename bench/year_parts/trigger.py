"""A trigger on the table of orders, and its webhook, which must hear of every order."""

import contextlib
import http.server
import json
import pathlib
import subprocess
import threading
from collections.abc import Iterator

from . import alerts
from .machines import Machines
from .tools import eventually, launch, programs

METRICS = "127.0.0.1:7495"


class Trigger:
    def __init__(self, stack: contextlib.ExitStack, machines: Machines, installed: pathlib.Path) -> None:
        heard: set[str] = set()

        class Hook(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self) -> None:
                event = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                heard.update(record["dynamodb"]["Keys"]["k"]["S"] for record in event["Records"])
                self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")

        self._stack, self._machines, self._heard = stack, machines, heard
        self._hook = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Hook)
        threading.Thread(target=self._hook.serve_forever, daemon=True).start()
        machines.fastpath("table update orders --stream keys")
        machines.fastpath("key create mailer --consume orders=mail --out mailer.key")
        machines.sh("umask 077; openssl rand -base64 32 >hook.secret")
        self._worker = self._start(installed)
        alerts.watch("trigger", [METRICS])

    def _start(self, installed: pathlib.Path) -> subprocess.Popen[bytes]:
        folder = self._machines.folder
        return launch(self._stack, "trigger", installed / "fastpath", "--endpoints", ",".join(self._machines.endpoints()),
                      "--key-file", folder / "mailer.key", "stream", "trigger", "orders", "--group", "mail", "--metrics", METRICS,
                      "--url", f"http://127.0.0.1:{self._hook.server_port}/", "--secret-file", folder / "hook.secret")

    def deploy(self) -> None:
        self._worker.terminate()
        self._worker.wait()
        self._worker = self._start(programs())

    def mismatches(self) -> Iterator[str]:
        orders = {json.loads(line)["k"] for line in self._machines.fastpath("export --quiet orders -").splitlines()}
        with contextlib.suppress(AssertionError):
            eventually("the trigger has all orders", lambda: orders <= self._heard)
        if orders != self._heard:
            yield f"the trigger missed {len(orders - self._heard)} orders, and invented {len(self._heard - orders)}"
