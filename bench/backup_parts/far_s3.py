"""far_s3.py PORT DELAY_MS [HOST]: an S3 server in memory, on loopback, that answers late and counts its requests.

It takes little of the processor, as a distant server would. It checks no signatures, and every bucket exists. Unsigned
requests are the benchmark's own: they are neither delayed nor counted. `GET /` gives the counts, and `DELETE /` removes
all objects.
"""

import asyncio
import collections
import contextlib
import email.utils
import hashlib
import json
import sys
import time
from typing import NamedTuple
from urllib.parse import parse_qsl, unquote
from xml.sax.saxutils import escape

PAGE_KEYS = 1000
Headers = dict[str, str]
Answer = tuple[int, Headers, bytes]


class Stored(NamedTuple):
    contents: bytes
    etag: str
    modified: str


def refusal(status: int, code: str) -> Answer:
    return status, {}, f"<Error><Code>{code}</Code></Error>".encode()


class Server:
    def __init__(self, delay_s: float) -> None:
        self.delay_s = delay_s
        self.objects: dict[str, Stored] = {}  # By "/BUCKET/KEY".
        self.counts: collections.Counter[str] = collections.Counter()

    def listing(self, bucket: str, query: Headers) -> Answer:
        prefix, after = bucket + query.get("prefix", ""), query.get("continuation-token", "")
        found = {name for name in self.objects if name.startswith(prefix)}
        if "delimiter" in query:
            found = {name[:name.find("/", len(prefix)) + 1 or None] for name in found}
        names = sorted(name for name in found if name > after)
        page = names[:int(query.get("max-keys", PAGE_KEYS))]
        parts = [f"<IsTruncated>{json.dumps(page != names)}</IsTruncated>"]
        if page != names:
            parts.append(f"<NextContinuationToken>{escape(page[-1])}</NextContinuationToken>")
        for name in page:
            key = escape(name.removeprefix(bucket))
            if stored := self.objects.get(name):
                parts.append(f"<Contents><Key>{key}</Key><Size>{len(stored.contents)}</Size>"
                             f"<LastModified>{stored.modified}</LastModified></Contents>")
            else:
                parts.append(f"<CommonPrefixes><Prefix>{key}</Prefix></CommonPrefixes>")
        return 200, {}, f"<ListBucketResult>{''.join(parts)}</ListBucketResult>".encode()

    def put(self, name: str, headers: Headers, body: bytes) -> Answer:
        old = self.objects[name].etag if name in self.objects else ""
        if (old and "if-none-match" in headers) or headers.get("if-match", old) != old:
            return refusal(412, "PreconditionFailed")
        etag = f'"{hashlib.md5(body).hexdigest()}"'
        self.objects[name] = Stored(body, etag, time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime()))
        return 200, {"etag": etag}, b""

    def get(self, name: str, headers: Headers) -> Answer:
        if name not in self.objects:
            return refusal(404, "NoSuchKey")
        contents, etag, _ = self.objects[name]
        if "range" not in headers or not contents:
            return 200, {"etag": etag}, contents
        first, last = map(int, headers["range"].removeprefix("bytes=").split("-"))
        piece = contents[first:last + 1]
        return 206, {"etag": etag, "content-range": f"bytes {first}-{first + len(piece) - 1}/{len(contents)}"}, piece

    def answer(self, kind: str, target: str, headers: Headers, body: bytes) -> Answer:
        path, _, query = target.partition("?")
        name = unquote(path)
        if name == "/":
            if kind == "DELETE":
                self.objects.clear()
            return 200, {}, json.dumps(self.counts).encode()
        if kind == "LIST":
            return self.listing(name + "/", dict(parse_qsl(query)))
        if kind == "PUT":
            return self.put(name, headers, body)
        if kind == "DELETE":
            self.objects.pop(name, None)
            return 204, {}, b""
        return self.get(name, headers) if kind in ("GET", "HEAD") else refusal(501, "NotImplemented")

    async def exchange(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        first, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().strip().split("\r\n")
        method, target, _ = first.split()
        headers = {name.lower(): value.strip() for name, value in (line.split(":", 1) for line in lines)}
        if "expect" in headers:
            writer.write(b"HTTP/1.1 100 Continue\r\n\r\n")
        body = await reader.readexactly(int(headers.get("content-length", 0)))
        kind = "LIST" if "list-type=" in target else method
        status, fields, contents = self.answer(kind, target, headers, body)
        fields |= {"content-length": str(len(contents)), "date": email.utils.formatdate(usegmt=True)}
        sent = b"" if kind == "HEAD" else contents
        if "authorization" in headers:
            self.counts.update({kind: 1, f"{kind} bytes": len(body) + len(sent)})
            await asyncio.sleep(self.delay_s)
        head = "".join(f"{name}: {value}\r\n" for name, value in fields.items())
        writer.write(f"HTTP/1.1 {status} -\r\n{head}\r\n".encode() + sent)
        await writer.drain()

    async def converse(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(asyncio.IncompleteReadError, ConnectionError):
            while True:
                await self.exchange(reader, writer)


async def main(port: str, delay_ms: str, host: str = "127.0.0.1") -> None:
    listener = await asyncio.start_server(Server(int(delay_ms) / 1000).converse, host, int(port), backlog=1024)
    await listener.serve_forever()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
