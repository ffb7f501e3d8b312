"""Looks an endpoint's host up for new connections, and gives its last addresses while the name server is slow or down.

Thread-safe without a lock, which a forked child could inherit. At worst, two look-ups run at once.
"""

import contextlib
import ipaddress
import socket
import sys
import threading
from time import monotonic

PATIENCE_S = 1.0  # For a new answer, before the last addresses are used.
STAYS_SLOW_S = 30  # For so long after a slow look-up, nobody waits for the next one.

_INTERNET_CLASS, _ADDRESS_TYPE, _ANSWER_BYTES = 1, 1, 1024
_TRY_AGAIN = 2  # A value of h_errno.


def _glibc_finds_denial(host: str) -> bool:
    """Asks only the name servers. Without glibc, the verdict of getaddrinfo stands."""
    try:
        import ctypes  # Some builds of Python lack it.
        glibc = ctypes.CDLL("libresolv.so.2")
        search, h_errno = getattr(glibc, "res_search", None) or glibc["__res_search"], glibc["__h_errno_location"]
    except (ImportError, OSError, AttributeError):
        return True
    h_errno.restype = ctypes.POINTER(ctypes.c_int)
    length = search(host.encode("idna"), _INTERNET_CLASS, _ADDRESS_TYPE, ctypes.create_string_buffer(_ANSWER_BYTES), _ANSWER_BYTES)
    return bool(length < 0 and h_errno()[0] != _TRY_AGAIN)


def _name_server_denies(host: str) -> bool:
    """getaddrinfo gives the verdict of the last source in nsswitch.conf. With "dns myhostname", it thus denies a name whose server
    has only failed.

    A wait in glibc would stop all green threads. So gevent's real threads ask; eventlet has asked the name servers itself.
    """
    library = socket.getaddrinfo.__module__.partition(".")[0]
    if library == "gevent":
        return bool(sys.modules["gevent"].get_hub().threadpool.apply(_glibc_finds_denial, (host,)))
    return library == "eventlet" or _glibc_finds_denial(host)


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
            if error.errno in (socket.EAI_NONAME, getattr(socket, "EAI_NODATA", None)) and self._addresses and _name_server_denies(host):
                self._addresses = []
            raise
        finally:
            self._slow_until_s = monotonic() + STAYS_SLOW_S if monotonic() - began_s > PATIENCE_S else 0
