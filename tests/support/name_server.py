"""A name server for a private network. It knows only IPv4, and forwards nothing. The caller has its own network and mounts."""

import contextlib
import pathlib
import socket
import struct
import subprocess
import threading

DEAD = "127.0.0.1"  # A silent server listens here.
_FAILURE, _NO_SUCH_NAME, _HEADER_BYTES = 2, 3, 12


class NameServer(contextlib.ExitStack):
    """All programs of this mount namespace ask it. `names` has their addresses. While it is `failing`, it answers SERVFAIL."""

    def __init__(self, folder: pathlib.Path, address: str) -> None:
        super().__init__()
        self.names: dict[str, str] = {}
        self.failing = False
        self._address, self._settings = address, folder / "resolv.conf"
        self._socket, dead = (self.enter_context(socket.socket(type=socket.SOCK_DGRAM)) for _ in range(2))
        self._socket.bind((address, 53))
        dead.bind((DEAD, 53))
        self.set_first_dead(False)
        (folder / "nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files dns\n", encoding="utf-8")
        (folder / "nscd").mkdir()  # The machine's cache would ask the machine's servers.
        for path in map(pathlib.Path, ("/etc/resolv.conf", "/etc/nsswitch.conf", "/run/nscd")):
            if path.exists() or path.name == self._settings.name:
                subprocess.run(["mount", "--bind", folder / path.name, path], check=True)
                self.callback(subprocess.run, ["umount", "--lazy", path], check=True)
        threading.Thread(target=self._serve, daemon=True).start()
        self.callback(dead.sendto, b"", (address, 53))

    def set_first_dead(self, dead: bool) -> None:
        """Each look-up then takes 5 s, which is glibc's default timeout."""
        self._settings.write_text(f"nameserver {DEAD}\n" * dead + f"nameserver {self._address}\nsearch .\n", encoding="utf-8")

    def _serve(self) -> None:
        with contextlib.suppress(OSError):  # The socket was closed.
            while (received := self._socket.recvfrom(512))[0]:
                self._socket.sendto(self._answer(received[0]), received[1])

    def _answer(self, query: bytes) -> bytes:
        """RFC 1035, 4.1."""
        labels, at = [], _HEADER_BYTES
        while length := query[at]:
            labels.append(query[at + 1:at + 1 + length].decode())
            at += 1 + length
        address, record = self.names.get(".".join(labels)), b""
        code = _FAILURE if self.failing else 0 if address else _NO_SUCH_NAME
        if address and not code and query[at + 1:at + 3] == b"\0\1":
            record = struct.pack("!HHHIH", 0xC000 | _HEADER_BYTES, 1, 1, 0, 4) + socket.inet_aton(address)
        return query[:2] + struct.pack("!5H", 0x8180 | code, 1, bool(record), 0, 0) + query[_HEADER_BYTES:at + 5] + record
