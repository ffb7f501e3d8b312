"""space_runs.py DATA BIN BASE_PORT MEGABYTES DELETED: the runs and the tables of bench/space."""

import base64
import http.client
import json
import os
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from itertools import chain
from pathlib import Path

from gateway_parts.gateway_requests import Signer, read_env
from reports.index_tables import header, row

SCRIPTS = Path(__file__).resolve().parents[2] / "cluster"
PATIENCE_S = 120
SETTLE_S = 25  # An idle node writes its memtable out within this time.
ITEM_BYTES = 4000


@dataclass
class Cluster:
    data: Path
    programs: Path
    port: int

    def call(self, *words: str, lines: Iterable[str] = ()) -> None:
        subprocess.run([self.programs / "fastpath", "--endpoints", f"127.0.0.1:{self.port}", "--timeout", "300", *words],
                       input="\n".join(lines), text=True, check=True, stdout=subprocess.DEVNULL)

    @contextmanager
    def running(self, nodes: int) -> Iterator[None]:
        try:
            subprocess.run([SCRIPTS / "up", "--data", self.data, "--bin", self.programs, "--base-port", str(self.port),
                            "--groups", "16", "--nodes", str(nodes)], check=True, stdout=subprocess.DEVNULL)
            yield
        finally:
            subprocess.run([SCRIPTS / "down", "--data", self.data], check=False, stdout=subprocess.DEVNULL)
            shutil.rmtree(self.data)

    def megabytes(self, node: int) -> float:
        """The size of the node's engine. Its log is cut separately."""
        total = 0
        for path in (self.data / f"node{node}/engine").glob("*.sst"):
            with suppress(FileNotFoundError):
                total += path.stat().st_size
        return total / 1e6

    def load(self, megabytes: int, *options: str) -> None:
        self.call("table", "create", "bench", "--partition-key", "id:S", *options)
        items = ({"id": str(i), "twin": str(i), "text": base64.b64encode(os.urandom(ITEM_BYTES * 3 // 4)).decode()}
                 for i in range(megabytes * 1_000_000 // ITEM_BYTES))
        self.call("import", "bench", "-", "--quiet", lines=map(json.dumps, items))
        time.sleep(SETTLE_S)


def seconds_until(holds: Callable[[], bool], began: float) -> str:
    while not holds():
        if time.monotonic() - began > PATIENCE_S:
            return f"over {PATIENCE_S}"
        time.sleep(0.5)
    return f"{time.monotonic() - began:.0f}"


def freed(cluster: Cluster, node: int, share: float, words: tuple[str, ...]) -> tuple[str, ...]:
    """Runs the command, and waits until nine tenths of this share of the node's data are gone."""
    before = cluster.megabytes(node)
    cluster.call(*words)
    seconds = seconds_until(lambda: cluster.megabytes(node) <= before * (1 - 0.9 * share), time.monotonic())
    return f"{before:,.0f}", f"{cluster.megabytes(node):,.0f}", seconds


def space_table(cluster: Cluster, megabytes: int) -> Iterator[str]:
    cases = (("a deleted table", 1, (), 1.0, ("table", "delete", "bench")),
             ("a removed index", 1, ("--global-index", "twin=twin:S"), 0.5, ("table", "remove-index", "bench", "twin")),
             ("a trimmed stream", 1, ("--stream", "new"), 0.5, ("table", "update", "bench", "--stream-keep", "10s")),
             ("a drained node", 4, (), 1.0, ("cluster", "drain", f"127.0.0.1:{cluster.port + 30}")))
    yield header("case", "before, MB", "after, MB", "seconds after the command")
    for name, nodes, options, share, words in cases:
        with cluster.running(nodes):
            cluster.load(megabytes, *options)
            yield row(name, *freed(cluster, nodes, share, words))


def post(cluster: Cluster, bodies: Iterable[dict], operation: str) -> list[float]:
    """Sends requests of DynamoDB's API, and returns the milliseconds of each."""
    host = f"127.0.0.1:{cluster.port + 3}"
    signer, took = Signer(read_env(cluster.data / "aws.env"), host), []
    with closing(http.client.HTTPConnection(host)) as connection:
        for body in (json.dumps(body).encode() for body in bodies):
            headers, began = signer.headers(operation, body), time.monotonic()
            connection.request("POST", "/", body, headers)
            answer = json.load(connection.getresponse())
            took.append(1000 * (time.monotonic() - began))
            if "__type" in answer or answer.get("UnprocessedItems") or answer.get("Count", 1) != 1:
                sys.exit(f"{operation} answered {answer}")
    return took


def first_item_ms(cluster: Cluster) -> float:
    query = {"TableName": "queue", "KeyConditionExpression": "id = :id", "Limit": 1, "ConsistentRead": True,
             "ExpressionAttributeValues": {":id": {"S": "jobs"}}}
    return statistics.median(post(cluster, [query] * 21, "Query"))


def queue_table(cluster: Cluster, deleted: int) -> Iterator[str]:
    keys = [{"DeleteRequest": {"Key": {"id": {"S": "jobs"}, "n": {"N": str(n)}}}} for n in range(deleted)]
    with cluster.running(1):
        cluster.call("table", "create", "queue", "--partition-key", "id:S", "--sort-key", "n:N")
        cluster.call("import", "queue", "-", "--quiet", lines=(f'{{"id":"jobs","n":{n}}}' for n in range(deleted + 100)))
        time.sleep(SETTLE_S)
        fresh = first_item_ms(cluster)
        post(cluster, ({"RequestItems": {"queue": keys[at:at + 25]}} for at in range(0, deleted, 25)), "BatchWriteItem")
        began = time.monotonic()
        first = first_item_ms(cluster)
        seconds = seconds_until(lambda: first_item_ms(cluster) < 5 * fresh, began)
        yield header("queue", "fresh, ms", "after the deletions, ms", "seconds until under 5 times fresh", "then, ms")
        yield row(f"{deleted:,} deleted", f"{fresh:.2f}", f"{first:.2f}", seconds, f"{first_item_ms(cluster):.2f}")


def main(data: str, programs: str, port: str, megabytes: str, deleted: str) -> None:
    cluster = Cluster(Path(data, "cluster"), Path(programs), int(port))
    for line in chain(space_table(cluster, int(megabytes)), [""], queue_table(cluster, int(deleted))):
        print(line, flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
