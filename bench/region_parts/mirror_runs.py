"""mirror_runs.py BIN DATA PORT ROUND_TRIP_MS ITEMS LARGE_ITEMS RATE SECONDS

The runs and the table of bench/mirror. The source's cluster runs at PORT, and the target's at PORT + 100.
"""

import base64
import concurrent.futures
import contextlib
import os
import pathlib
import queue
import re
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import boto3  # type: ignore

from reports.index_tables import header, row

PROXY = pathlib.Path(__file__).resolve().parents[2] / "cluster/proxy.py"
GATEWAY, DELAYED, METRICS = 3, 5, 6  # Ports above the source's first.
BATCH = 25
LAG_LIMIT_S = 120


@dataclass
class Cluster:
    programs: str
    data: pathlib.Path
    port: int

    def __post_init__(self) -> None:
        self.key_file = self.data / f"{self.port}.key"
        self.call("key", "create", "bench", "--cluster", "admin", "--out", self.key_file)
        key_id, secret = self.key_file.read_text(encoding="utf-8").split()
        self.db = boto3.client("dynamodb", endpoint_url=f"http://127.0.0.1:{self.port + GATEWAY}", region_name="us-east-1",
                               aws_access_key_id=key_id, aws_secret_access_key=secret)

    def call(self, *words: object) -> None:
        subprocess.run([f"{self.programs}/fastpath", "--endpoints", f"127.0.0.1:{self.port}", "--timeout", "120", *map(str, words)],
                       check=True, stdout=subprocess.DEVNULL)

    def load(self, table: str, file: pathlib.Path) -> float:
        """Returns the seconds of the import."""
        self.call("table", "create", table, "--partition-key", "k:S")
        began = time.monotonic()
        self.call("import", "--quiet", table, file)
        return time.monotonic() - began

    def check_count(self, table: str, wanted: int) -> None:
        pages = self.db.get_paginator("scan").paginate(TableName=table, Select="COUNT", ConsistentRead=True)
        if (found := sum(page["Count"] for page in pages)) != wanted:
            sys.exit(f"the target has {found} items of {table}, not {wanted}")


@contextlib.contextmanager
def background(*words: object) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen(["setpriv", "--pdeathsig=KILL", *map(str, words)], stdout=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def follows(port: int) -> bool:
    with contextlib.suppress(OSError), urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as answer:
        return re.search(rb"^fastpath_mirror_following\S* 1$", answer.read(), re.MULTILINE) is not None
    return False


@contextlib.contextmanager
def mirrored(table: str, source: Cluster, target: Cluster) -> Iterator[pathlib.Path]:
    """Waits for the end of the copy, and yields the mirror's folder in /proc."""
    with background(f"{source.programs}/fastpath", "mirror", "run", table, "--enable-stream", "--quiet",
                    "--from-endpoint", f"http://127.0.0.1:{source.port + DELAYED}", "--from-key-file", source.key_file,
                    "--to-endpoint", f"http://127.0.0.1:{target.port + GATEWAY}", "--to-key-file", target.key_file,
                    "--metrics", f"127.0.0.1:{source.port + METRICS}") as mirror:
        while not follows(source.port + METRICS):
            if mirror.poll() is not None:
                sys.exit("the mirror has ended")
            time.sleep(0.1)
        yield pathlib.Path(f"/proc/{mirror.pid}")


def value(size: int) -> str:
    return base64.b64encode(os.urandom(size * 3 // 4)).decode()


def copy(source: Cluster, target: Cluster, items: int, size: int) -> str:
    table, file = f"copy-{items}-{size}", source.data / "items.jsonl"
    with open(file, "w", encoding="utf-8") as lines:
        lines.writelines(f'{{"k":"key{number}","v":"{value(size)}"}}\n' for number in range(items))
    source.load(table, file)
    import_s = target.load(f"{table}-imported", file)
    began = time.monotonic()
    with mirrored(table, source, target) as process:
        copy_s = time.monotonic() - began
        peak_kib = int((process / "status").read_text(encoding="utf-8").split("VmHWM:")[1].split()[0])
        ticks = sum(map(int, (process / "stat").read_text(encoding="utf-8").split()[13:15]))
    target.check_count(table, items)
    return row(f"{items:,} items of {size:,} B", f"{items / copy_s:,.0f}", f"{import_s / copy_s:.2f}", f"{peak_kib / 1024:.0f}",
               f"{1e6 * ticks / os.sysconf('SC_CLK_TCK') / items:,.0f}")


def write(source: Cluster, rate: int, batches: int, sent: queue.Queue[tuple[str, float]]) -> float:
    """Writes new items on a schedule, names one of each batch, and returns the rate."""
    began = time.monotonic()
    for batch in range(batches):
        due = began + batch * BATCH / rate
        time.sleep(max(0, due - time.monotonic()))
        items = [dict(k=dict(S=f"{batch}-{place}"), v=dict(S=value(256))) for place in range(BATCH)]
        left: Any = dict(lag=[dict(PutRequest=dict(Item=item)) for item in items])
        while left:
            left = source.db.batch_write_item(RequestItems=left)["UnprocessedItems"]
        sent.put((f"{batch}-{batch % BATCH}", due))
    return batches * BATCH / (time.monotonic() - began)


def lag(source: Cluster, target: Cluster, rate: int, seconds: int) -> str:
    source.call("table", "create", "lag", "--partition-key", "k:S")
    batches = max(1, rate * seconds // BATCH)
    sent: queue.Queue[tuple[str, float]] = queue.Queue()
    awaited: dict[str, float] = {}
    lags: list[float] = []
    with mirrored("lag", source, target), concurrent.futures.ThreadPoolExecutor() as threads:
        writer = threads.submit(write, source, rate, batches, sent)
        deadline = time.monotonic() + seconds + LAG_LIMIT_S
        while len(lags) < batches:
            if time.monotonic() > deadline:
                sys.exit(f"some of {writer.result():.0f} writes a second have not arrived")
            time.sleep(0.05)
            while not sent.empty():
                awaited.update([sent.get()])
            if keys := [dict(k=dict(S=key)) for key in list(awaited)[:100]]:
                found = target.db.batch_get_item(RequestItems=dict(lag=dict(Keys=keys, ConsistentRead=True, ProjectionExpression="k")))
                lags += [time.monotonic() - awaited.pop(item["k"]["S"]) for item in found["Responses"]["lag"]]
        time.sleep(2)
    target.check_count("lag", batches * BATCH)
    lags.sort()
    return (f"At {writer.result():,.0f} changes a second, the target lags {lags[len(lags) // 2]:.2f} s at p50, "
            f"and {lags[-1]:.2f} s at most.")


def main() -> None:
    if len(sys.argv) != 9:
        sys.exit(__doc__)
    for name in [name for name in os.environ if name.startswith(("AWS_", "FASTPATH_MIRROR_"))]:
        del os.environ[name]
    os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)
    port, round_trip_ms, items, large_items, rate, seconds = map(int, sys.argv[3:])
    source, target = (Cluster(sys.argv[1], pathlib.Path(sys.argv[2]), first) for first in (port, port + 100))
    with background(sys.executable, "-B", PROXY, round_trip_ms, f"{port + DELAYED}:{port + GATEWAY}") as proxy:
        if proxy.stdout is None or proxy.stdout.readline() != b"ready\n":
            sys.exit("the proxy did not start")
        lagged = lag(source, target, rate, seconds)  # First, since compactions follow the copies.
        print(header("copy", "items/s", "relative to import", "peak MiB", "the mirror's µs an item"))
        for count, size in ((max(1, items // 10), 256), (items, 256), (large_items, 400_000)):
            print(copy(source, target, count, size), flush=True)
        print(f"\n{lagged}")


if __name__ == "__main__":
    main()
