"""Looks an endpoint's host up for new connections, and gives its last addresses while the name server is slow or down.

Thread-safe without a lock, which a forked child could inherit. At worst, two look-ups run at once.
"""

import contextlib
import ipaddress
import socket
import threading
from time import monotonic

PATIENCE_S = 1.0  # For a new answer, before the last addresses are used.
STAYS_SLOW_S = 30  # For so long after a slow look-up, nobody waits for the next one.


class Name:
    def __init__(self) -> None:
        self._addresses: list[str] = []
        self._refresh: threading.Thread | None = None
        self._patient_until_s = self._slow_until_s = 0.0

    def addresses(self, host: str, family: int) -> list[str]:
        """Raises the system's error if the host has no last addresses."""
        with contextlib.suppress(ValueError):
            return [str(ipaddress.ip_address(host))]
        if self._addresses:
            with contextlib.suppress(RuntimeError):  # No thread starts while the interpreter ends.
                self._await_refresh(host, family)
        return self._addresses or self._look_up(host, family)

    def _await_refresh(self, host: str, family: int) -> None:
        def look_up() -> None:
            with contextlib.suppress(OSError):
                self._look_up(host, family)

        refresh = self._refresh
        if not refresh or not refresh.is_alive():
            self._patient_until_s = 0 if monotonic() < self._slow_until_s else monotonic() + PATIENCE_S
            refresh = threading.Thread(target=look_up, name="fastpath-names", daemon=True)
            refresh.start()
            self._refresh = refresh
        refresh.join(self._patient_until_s - monotonic())

    def _look_up(self, host: str, family: int) -> list[str]:
        began_s = monotonic()
        try:
            found = self._addresses = [str(each[4][0]) for each in socket.getaddrinfo(host, None, family, socket.SOCK_STREAM)]
            return found
        except socket.gaierror as error:
            if error.errno in (socket.EAI_NONAME, getattr(socket, "EAI_NODATA", None)):
                self._addresses = []
            raise
        finally:
            self._slow_until_s = monotonic() + STAYS_SLOW_S if monotonic() - began_s > PATIENCE_S else 0
