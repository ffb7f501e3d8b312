"""Makes the bytes of requests, with AWS's Signature Version 4. Thread-safe."""

import hmac
from collections.abc import Callable
from datetime import datetime
from hashlib import sha256
from typing import NamedTuple, Protocol

JSON = "application/x-amz-json-1.0"
TARGET = "DynamoDB_20120810."  # The start of X-Amz-Target.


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
    mac: hmac.HMAC  # It has the key, and the start of the string to sign.
    headers: str  # The signed ones between Content-Type and X-Amz-Target, in canonical form.
    names: str
    authorization: str  # Up to the signature.
    head: str  # Of the request, up to the signature.
    added: dict[str, str]  # The other headers that the SDK's signer adds.


class Signer:
    def __init__(self, host: str, region: str, user_agent: str, utc_now: Callable[[], datetime]) -> None:
        self._host, self._region, self._user_agent, self._utc_now = host, region, user_agent, utc_now
        self._prepared: _Prepared | None = None

    def request(self, credentials: Credentials, operation: str, body: bytes, user_agent: str, unsigned: str = "",
                content_type: str = JSON) -> bytes:
        """`user_agent` is empty for the client's. `unsigned` has further headers, each with its CRLF."""
        prepared, signature = self._sign(credentials, operation, body, content_type)
        return (f"{prepared.head}{signature}\r\ncontent-type:{content_type}\r\nx-amz-target:{TARGET}{operation}\r\n"
                f"user-agent:{user_agent or self._user_agent}\r\n{unsigned}content-length:{len(body)}\r\n\r\n").encode() + body

    def headers(self, credentials: Credentials, operation: str, body: bytes) -> dict[str, str]:
        """Returns the headers that sign a request of the SDK."""
        prepared, signature = self._sign(credentials, operation, body, JSON)
        return prepared.added | {"Authorization": prepared.authorization + signature}

    def _sign(self, credentials: Credentials, operation: str, body: bytes, content_type: str) -> tuple[_Prepared, str]:
        second, prepared = self._utc_now().replace(microsecond=0), self._prepared
        if prepared is None or prepared.second != second or prepared.credentials != credentials:
            prepared = self._prepared = self._prepare(second, credentials)
        canonical = (f"POST\n/\n\ncontent-type:{content_type}\n{prepared.headers}x-amz-target:{TARGET}{operation}\n\n"
                     f"{prepared.names}\n{sha256(body).hexdigest()}")
        mac = prepared.mac.copy()  # Unlike hmac.digest, this keeps the interpreter's lock.
        mac.update(sha256(canonical.encode()).hexdigest().encode())
        return prepared, mac.hexdigest()

    def _prepare(self, second: datetime, credentials: Credentials) -> _Prepared:
        stamp = second.strftime("%Y%m%dT%H%M%SZ")
        scope = f"{stamp[:8]}/{self._region}/dynamodb/aws4_request"
        key = f"AWS4{credentials.secret_key}".encode()
        for part in scope.split("/"):
            key = hmac.digest(key, part.encode(), "sha256")
        added = {"X-Amz-Date": stamp}
        if credentials.token:
            added["X-Amz-Security-Token"] = " ".join(credentials.token.split())
        signed = {"host": self._host} | {name.lower(): value for name, value in added.items()}
        lines, names = [f"{name}:{value}" for name, value in signed.items()], ";".join(["content-type", *signed, "x-amz-target"])
        authorization = f"AWS4-HMAC-SHA256 Credential={credentials.access_key}/{scope}, SignedHeaders={names}, Signature="
        head = ["POST / HTTP/1.1", *lines, "accept-encoding:identity", f"authorization:{authorization}"]
        mac = hmac.new(key, f"AWS4-HMAC-SHA256\n{stamp}\n{scope}\n".encode(), sha256)
        return _Prepared(second, credentials, mac, "\n".join([*lines, ""]), names, authorization, "\r\n".join(head), added)
