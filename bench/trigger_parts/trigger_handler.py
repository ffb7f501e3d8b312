"""trigger_handler.py [FILE]: the handler of bench/triggers, with its own client of Lambda's Runtime API.

Without FILE it ignores its events. Otherwise it appends a line for each record: the monotonic times of the write and of now.
"""

import json
import os
import socket
import sys
import time


def main() -> None:
    api = socket.create_connection(("127.0.0.1", int(os.environ["AWS_LAMBDA_RUNTIME_API"].split(":")[1]))).makefile("rwb")
    times = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_APPEND) if len(sys.argv) > 1 else None

    def call(request: bytes) -> tuple[dict[bytes, bytes], bytes]:
        api.write(request)
        api.flush()
        if not api.readline():
            sys.exit()
        headers = {name: value for name, _, value in (line.strip().partition(b": ") for line in iter(api.readline, b"\r\n"))}
        return headers, api.read(int(headers[b"Content-Length"]))

    while True:
        headers, event = call(b"GET /2018-06-01/runtime/invocation/next HTTP/1.1\r\n\r\n")
        if times is not None:
            records, now_ns = json.loads(event)["Records"], time.monotonic_ns()
            os.write(times, "".join(f"{each['dynamodb']['NewImage']['sent']['N']} {now_ns}\n" for each in records).encode())
        call(b"POST /2018-06-01/runtime/invocation/%b/response HTTP/1.1\r\nContent-Length: 4\r\n\r\nnull"
             % headers[b"Lambda-Runtime-Aws-Request-Id"])


if __name__ == "__main__":
    main()
