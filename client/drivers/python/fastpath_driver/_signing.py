"""Makes the bytes of requests, with AWS's Signature Version 4. Thread-safe."""

import hmac
from collections.abc import Callable
from datetime import datetime
from hashlib import sha256
from typing import NamedTuple, Protocol

JSON = "application/x-amz-json-1.0"


class Credentials(Protocol):
    access_key: str
    secret_key: str
    token: str | None


def fit_in_headers(credentials: Credentials) -> bool:
    """A key that was read from a file may end with a line feed, for example."""
    return f"{credentials.access_key}{credentials.token}".isprintable()


class _Prepared(NamedTuple):
    """The parts that all requests of one second share."""

    second: datetime
    credentials: Credentials
    key: bytes
    headers: str  # The signed ones between Content-Type and X-Amz-Target, in canonical form.
    names: str
    preamble: str  # Of the string to sign.
    head: str  # Of the request, up to the signature.


class Signer:
    def __init__(self, host: str, region: str, user_agent: str, utc_now: Callable[[], datetime]) -> None:
        self._host, self._region, self._user_agent, self._utc_now = host, region, user_agent, utc_now
        self._prepared: _Prepared | None = None

    def request(self, credentials: Credentials, operation: str, body: bytes, unsigned: str = "", content_type: str = JSON) -> bytes:
        """`unsigned` has further headers, each with its CRLF."""
        second, prepared = self._utc_now().replace(microsecond=0), self._prepared
        if prepared is None or prepared.second != second or prepared.credentials != credentials:
            prepared = self._prepared = self._prepare(second, credentials)
        kind, target = f"content-type:{content_type}", f"x-amz-target:DynamoDB_20120810.{operation}"
        canonical = f"POST\n/\n\n{kind}\n{prepared.headers}{target}\n\n{prepared.names}\n{sha256(body).hexdigest()}"
        # Unlike hmac.digest, this keeps the interpreter's lock.
        signature = hmac.new(prepared.key, (prepared.preamble + sha256(canonical.encode()).hexdigest()).encode(), sha256).hexdigest()
        return f"{prepared.head}{signature}\r\n{kind}\r\n{target}\r\n{unsigned}content-length:{len(body)}\r\n\r\n".encode() + body

    def _prepare(self, second: datetime, credentials: Credentials) -> _Prepared:
        stamp = second.strftime("%Y%m%dT%H%M%SZ")
        scope = f"{stamp[:8]}/{self._region}/dynamodb/aws4_request"
        key = f"AWS4{credentials.secret_key}".encode()
        for part in scope.split("/"):
            key = hmac.digest(key, part.encode(), "sha256")
        signed = {"host": self._host, "x-amz-date": stamp}
        if credentials.token:
            signed["x-amz-security-token"] = " ".join(credentials.token.split())
        lines, names = [f"{name}:{value}" for name, value in signed.items()], ";".join(["content-type", *signed, "x-amz-target"])
        head = ["POST / HTTP/1.1", *lines, f"user-agent:{self._user_agent}", "accept-encoding:identity",
                f"authorization:AWS4-HMAC-SHA256 Credential={credentials.access_key}/{scope}, SignedHeaders={names}, Signature="]
        return _Prepared(second, credentials, key, "\n".join([*lines, ""]), names, f"AWS4-HMAC-SHA256\n{stamp}\n{scope}\n",
                         "\r\n".join(head))
