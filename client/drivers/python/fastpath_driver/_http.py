"""Parses one answer of HTTP/1.1 (RFC 9112) from bytes as they arrive. It does no I/O."""

import re

HEAD_LIMIT_BYTES = 64 << 10  # Also for a chunk's first line, and for a trailer.
ANSWER_LIMIT_BYTES = 1 << 30  # A bundle of 128 full pages fits, even if JSON escapes each byte.

_STATUS = re.compile(r"HTTP/1\.([01]) ([1-9][0-9][0-9])(?: .*)?")
_LENGTH = re.compile(r"[0-9]{1,18}")
_CHUNK = re.compile(rb"([0-9a-fA-F]{1,16})[ \t]*(?:;.*)?")

_HEAD, _BODY, _UNTIL_CLOSE, _CHUNK_SIZE, _CHUNK_DATA, _CHUNK_END, _TRAILER = range(7)


class BadAnswer(ConnectionError):
    """The answer is cut or malformed, so its connection cannot be used again."""


class CutAnswer(BadAnswer):
    """The connection has ended early. `part` has the status, headers and body so far, if the body's length was announced."""

    def __init__(self, part: tuple[int, dict[str, str], bytes] | None = None) -> None:
        super().__init__("the connection ended before the answer did")
        self.part = part


class Parser:
    def __init__(self) -> None:
        self.status = 0  # 0 until the head is whole.
        self.headers: dict[str, str] = {}  # By names in lower case.
        self.done = False
        self.keeps_connection = False
        self._state = _HEAD
        self._unread = b""
        self._left_bytes = 0  # Of the body or the chunk.
        self._fed_bytes = 0

    def feed(self, data: bytes) -> bytes:
        """Returns the part of the body that `data` has. Empty data means that the connection has ended."""
        if not data:
            if self._state != _UNTIL_CLOSE:
                raise CutAnswer
            self.done = True
        self._fed_bytes += len(data)
        if self._fed_bytes > ANSWER_LIMIT_BYTES:
            raise BadAnswer(f"the answer has over {ANSWER_LIMIT_BYTES} bytes")
        data, at, parts = self._unread + data, 0, []
        while at < len(data) and not self.done:
            if self._left_bytes:
                parts.append(data[at:at + self._left_bytes])
                at += len(parts[-1])
                self._took(len(parts[-1]))
                continue
            mark = b"\r\n\r\n" if self._state == _HEAD else b"\r\n"
            end = data.find(mark, at, at + HEAD_LIMIT_BYTES)
            if end < 0:
                if len(data) - at >= HEAD_LIMIT_BYTES:
                    raise BadAnswer(f"a head in the answer has over {HEAD_LIMIT_BYTES} bytes")
                break
            self._read_framing(data[at:end])
            at = end + len(mark)
        self._unread = data[at:]
        if self.done and self._unread:
            self.keeps_connection = False
        return b"".join(parts)

    def _took(self, count: int) -> None:
        self._left_bytes -= count
        if not self._left_bytes:
            if self._state == _CHUNK_DATA:
                self._state = _CHUNK_END
            else:
                self.done = True

    def _read_framing(self, text: bytes) -> None:
        if self._state == _HEAD:
            self._read_head(text.decode("latin-1"))
        elif self._state == _TRAILER:
            self.done = not text
        elif self._state == _CHUNK_END and not text:
            self._state = _CHUNK_SIZE
        elif self._state == _CHUNK_SIZE and (size := _CHUNK.fullmatch(text)):
            self._left_bytes = int(size[1], 16)
            self._state = _CHUNK_DATA if self._left_bytes else _TRAILER
        else:
            raise BadAnswer(f"the answer has {text[:80]!r} between its chunks")

    def _read_head(self, head: str) -> None:
        first, *lines = head.split("\r\n")
        start = _STATUS.fullmatch(first)
        if not start:
            raise BadAnswer(f"the answer begins with {first[:80]!r}")
        if start[2] < "200":  # The final answer follows.
            return
        headers = self.headers
        for line in lines:
            name, colon, value = line.partition(":")
            if not colon:
                raise BadAnswer(f"the answer has the header {line[:80]!r}")
            name, value = name.lower(), value.strip(" \t")
            headers[name] = f"{headers[name]}, {value}" if name in headers else value
        self.status = int(start[2])
        self.keeps_connection = start[1] == "1" and "close" not in headers.get("connection", "").lower()
        self._begin_body(headers.get("transfer-encoding"), headers.get("content-length"))

    def _begin_body(self, coding: str | None, length: str | None) -> None:
        if self.status in (204, 304):
            self.done = True
        elif coding is not None:
            if coding.lower() != "chunked":
                raise BadAnswer(f"the answer has the Transfer-Encoding {coding[:80]!r}")
            self._state = _CHUNK_SIZE
        elif length is None:
            self._state, self._left_bytes, self.keeps_connection = _UNTIL_CLOSE, ANSWER_LIMIT_BYTES, False
        elif _LENGTH.fullmatch(length):
            self._state, self._left_bytes = _BODY, int(length)
            self.done = not self._left_bytes
        else:
            raise BadAnswer(f"the answer has the Content-Length {length[:80]!r}")
