"""The drivers for Python and Node.js behind the methods of boto3's client. Neither repeats a request."""

import concurrent.futures
import functools
import itertools
import json
import os
import pathlib
import re
import subprocess
import sys
import threading
from typing import Any, Callable

import botocore.exceptions

import drafts
import pair
import npm

sys.path.insert(1, str(pair.ROOT / "client/drivers/python"))
import fastpath_driver  # noqa: E402


class Python:
    """`variables` are as for drafts.sdk."""

    def __init__(self, world: Any, node: int = 0, variables: str = "") -> None:
        self._client = fastpath_driver.accelerate(drafts.sdk(world, node, variables=variables), required=True)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._client, name)

    def bundled(self) -> int:
        return int(fastpath_driver.status(self._client).calls.bundled)


class NodeJs:
    """Any thread may call. Binary values are not supported."""

    def __init__(self, world: Any, node: int = 0, variables: str = "") -> None:
        packages = pair.support.BUILD / "tests/gateway/javascript"
        npm.install(pair.ROOT / "tests/gateway/javascript", packages)
        keys = dict(re.findall(r"(AWS_\w+)='?([^'\s]+)", variables or (world.fastpath.data / "aws.env").read_text(encoding="utf-8")))
        settings = {"NODE_PATH": str(packages / "node_modules"), "AWS_EC2_METADATA_DISABLED": "true", "AWS_REGION": "local",
                    "AWS_ENDPOINT_URL": f"http://127.0.0.1:{world.fastpath.gateway_port(node)}"}
        self._process = subprocess.Popen(["node", "--no-opt", pathlib.Path(__file__).with_name("driver_calls.js")], text=True,
                                         env={**os.environ, **keys, **settings}, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._answers: dict[int, concurrent.futures.Future[dict[str, Any]]] = {}
        self._ids, self._lock = itertools.count(), threading.Lock()
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def __getattr__(self, name: str) -> Callable[..., Any]:
        return functools.partial(self._call, re.sub("_(.)", lambda letter: letter[1].upper(), name))

    def bundled(self) -> int:
        return int(self._call("status")["calls"]["bundled"])

    def close(self) -> None:
        assert self._process.stdin
        self._process.stdin.close()
        self._process.wait()
        self._reader.join()

    def _call(self, method: str, **parameters: Any) -> Any:
        with self._lock:
            number = next(self._ids)
            future = self._answers[number] = concurrent.futures.Future()
            print(json.dumps({"id": number, "method": method, "input": parameters}), file=self._process.stdin, flush=True)
        answer = future.result(pair.PATIENCE_S)
        if "error" in answer:
            raise botocore.exceptions.ClientError(answer["error"], method)
        return answer["output"]

    def _read(self) -> None:
        for answer in map(json.loads, self._process.stdout or ()):
            self._answers.pop(answer["id"]).set_result(answer)
