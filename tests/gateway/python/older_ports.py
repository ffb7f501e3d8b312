"""Proxies that make today's nodes understand no more of a request than the nodes of a release do.

A field or enum value that the release lacks gets a number that today's programs lack too. The node then refuses or ignores
it, by the same checks as the release. Answers pass unchanged, as from a node that is upgraded already.
"""

import contextlib
import pathlib
import re
import socket
import struct
import threading
from typing import Callable

UNKNOWN = 100_000  # Added to a number, it gives one that no schema has.
SCAN_MARK = 1000  # No schema has this field: partition/model/scan_mark.h.
VARINT, BYTES = 0, 2
FIXED_BYTES = {1: 8, 5: 4}  # By wire type.
PREFACE_BYTES = 8
PEER_CALL = b"\x04"
OFFER_ID = b"\x08\xff\x01"  # A gateway's offer of a shortcut begins with this field: node/io/shortcut.cc.


def take_varint(data: bytes, at: int) -> tuple[int, int]:
    """Returns the number, and the position after it."""
    number = shift = 0
    while True:
        number |= (data[at] & 0x7f) << shift
        at, shift = at + 1, shift + 7
        if data[at - 1] < 0x80:
            return number, at


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7f | 0x80]) + varint(number >> 7)


class Release:
    """The messages of one folder in tests/release. Commands pass unchanged, since their versions guard them."""

    def __init__(self, folder: pathlib.Path) -> None:
        peers = (folder / "peers.txt").read_text(encoding="utf-8")
        self.command_version = int(re.findall(r"Command version: (\d+)", peers)[0])
        self.hidden: set[str] = set()  # The paths of the hidden fields, such as "Request.scan.16".
        self._enums: dict[str, set[int]] = {}
        self._messages: dict[str, dict[int, tuple[str, str]]] = {}  # Each field's name and type, by its number.
        self._read("api", (folder / "schema.txt").read_text(encoding="utf-8"))
        self._read("peer", peers)
        for message, fields in self._messages.items():
            fields.update({number: (name, self._resolve(message, kind)) for number, (name, kind) in fields.items()})

    def _read(self, package: str, text: str) -> None:
        scopes = [package]
        parts = re.findall(r"(message|enum|oneof) (\w+) \{|(?:([\w.]+) )?(\w+) = (\d+)|\}", re.sub("//.*", "", text))
        for block, title, kind, name, number in parts:
            if block:
                scopes.append(scopes[-1] if block == "oneof" else f"{scopes[-1]}.{title}")
                if block == "message":
                    self._messages[scopes[-1]] = {}
            elif kind:
                self._messages[scopes[-1]][int(number)] = (name, kind)
            elif name:
                self._enums.setdefault(scopes[-1], set()).add(int(number))
            else:
                scopes.pop()

    def _resolve(self, scope: str, kind: str) -> str:
        while scope:
            if (name := f"{scope}.{kind}") in self._messages or name in self._enums:
                return name
            scope = scope.rpartition(".")[0]
        return kind

    def _hide(self, message: str, path: str, data: bytes) -> bytes:
        out, at = [], 0
        while at < len(data):
            tag, start = take_varint(data, at)
            name, kind = self._messages[message].get(tag >> 3, ("", ""))
            if tag & 7 == VARINT:
                number, at = take_varint(data, start)
                value = varint(number + UNKNOWN) if number not in self._enums.get(kind, {number}) else data[start:at]
            elif tag & 7 == BYTES:
                size, start = take_varint(data, start)
                at = start + size
                value = self._hide(kind, f"{path}.{name}", data[start:at]) if kind in self._messages else data[start:at]
                value = varint(len(value)) + value
            else:
                at = start + FIXED_BYTES[tag & 7]
                value = data[start:at]
            if not name and tag >> 3 != SCAN_MARK:
                self.hidden.add(f"{path}.{tag >> 3}")
                tag += UNKNOWN << 3
            out += [varint(tag), value]
        return b"".join(out)

    def client_frame(self, frame: bytes) -> bytes:
        return self._hide("api.Request", "Request", frame)

    def peer_frame(self, frame: bytes) -> bytes:
        return PEER_CALL + self._hide("peer.Call", "Call", frame[1:]) if frame.startswith(PEER_CALL) else frame


class Port:
    """Passes the connections to `port` on to `target`, and their frames through `change`. It ends with the process."""

    def __init__(self, port: int, target: int, change: Callable[[bytes], bytes]) -> None:
        self.change, self._target = change, target
        self._listener = socket.create_server(("127.0.0.1", port))
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        while True:
            threading.Thread(target=self._pass_frames, args=(self._listener.accept()[0],), daemon=True).start()

    def _pass_frames(self, caller: socket.socket) -> None:
        with contextlib.suppress(OSError), caller, socket.create_connection(("127.0.0.1", self._target)) as node:
            for each in (caller, node):
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self._pass_answers, args=(node, caller), daemon=True).start()
            with contextlib.suppress(OSError), caller.makefile("rb") as frames:
                node.sendall(frames.read(PREFACE_BYTES))
                while len(head := frames.read(4)) == 4:
                    size, = struct.unpack("<I", head)
                    if len(frame := frames.read(size)) < size:
                        break
                    frame = self.change(frame)
                    if frame.startswith(OFFER_ID):
                        frame += OFFER_ID  # The node then knows no such offer, so no request bypasses the proxy.
                    node.sendall(struct.pack("<I", len(frame)) + frame)
            node.shutdown(socket.SHUT_RDWR)

    @staticmethod
    def _pass_answers(node: socket.socket, caller: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := node.recv(1 << 16):
                caller.sendall(data)
        with contextlib.suppress(OSError):
            caller.shutdown(socket.SHUT_RDWR)
