"""far_runs.py PART BIN ADDRESS FOLDER SECONDS: the parts `week`, `idle` and `tables` of bench/backup.

The empty cluster at ADDRESS archives into FOLDER, on the far_s3.py at $AWS_ENDPOINT_URL_S3. SECONDS is the idle time.
"""

import base64
import collections
import gzip
import hashlib
import http.client
import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from backup_parts.archive_runs import PATIENCE_S, Cluster
from reports.index_tables import header, row

DAY_S = 86_400
FILES_PER_DAY = 2880
FILES_PER_FOLDER = 256
IDLE_ITEMS, IDLE_ITEM_BYTES = 230, 100_000
TINY_TABLES = 100


class Store:
    """Names begin with s3://."""

    def __init__(self) -> None:
        self.connection = http.client.HTTPConnection(os.environ["AWS_ENDPOINT_URL_S3"].removeprefix("http://"))

    def ask(self, method: str, name: str, body: bytes | None = None) -> bytes:
        self.connection.request(method, name.removeprefix("s3:/"), body)
        return self.connection.getresponse().read()

    def sizes(self, folder: str) -> dict[str, int]:
        bucket, prefix = folder.removeprefix("s3://").split("/", 1)
        page = self.ask("GET", f"s3://{bucket}?list-type=2&max-keys=1000000&prefix={prefix}").decode()
        return {f"s3://{bucket}/{key}": int(size) for key, size in re.findall(r"<Key>(.*?)</Key><Size>(\d+)", page)}

    def counts(self) -> collections.Counter[str]:
        return collections.Counter(json.loads(self.ask("GET", "s3://")))


def wait_until(what: str, holds: Callable[[], object]) -> None:
    give_up = time.monotonic() + PATIENCE_S
    while not holds():
        if time.monotonic() > give_up:
            sys.exit(f"not within {PATIENCE_S} s: {what}")
        time.sleep(1)


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def lengthen(store: Store, archive: str, files: int) -> None:
    """Gives an ended archive so many copies of its last file of changes, all of which a restore needs."""
    last = max(store.sizes(f"{archive}/changes/"))
    changes, fence = gzip.decompress(store.ask("GET", last)), last.removesuffix(".gz").rsplit("-", 1)[1]
    for number in range(files):
        # In protobuf a later field replaces an earlier one. These are ChangesFile's `number` and `until_s`.
        store.ask("PUT", f"{archive}/changes/{number // FILES_PER_FOLDER:08}/{number:010}-{fence}.gz",
                  gzip.compress(changes + b"\x10" + varint(number) + b"\x20\x00"))
    newest = max(name for name in store.sizes(f"{archive}/state/") if name.endswith(".json"))
    state = json.loads(store.ask("GET", newest))["contents"]
    state.update(next_file=files, runs=[{"fence": int(fence)}])
    state["stretches"][-1]["end_file"] = files
    text = json.dumps(state)
    store.ask("PUT", newest, f'{{"md5":"{hashlib.md5(text.encode()).hexdigest()}","contents":{text}}}\n'.encode())


def create_archived(cluster: Cluster) -> None:
    cluster.call("table", "create", "bench", "--partition-key", "p:S", "--recovery", "7d")
    wait_until("the table can be restored", cluster.latest_s)


def week(cluster: Cluster, store: Store) -> Iterator[str]:
    create_archived(cluster)
    cluster.call("item", "put", "bench", '{"p":"only"}')
    cluster.call("table", "delete", "bench")
    [archive] = json.loads(cluster.call("backup", "windows", cluster.folder))
    yield header("restore of one item", "seconds", "GET requests")
    for name, files in (("day", FILES_PER_DAY), ("week", 7 * FILES_PER_DAY)):
        lengthen(store, archive["path"], files)
        before, began = store.counts(), time.monotonic()
        cluster.call("backup", "restore", cluster.folder, "--at", "latest", "--table", f"bench={name}", "--quiet")
        seconds = time.monotonic() - began
        if "only" not in cluster.call("item", "scan", name):
            sys.exit("the restored table lacks its item")
        yield row(f"a {name}: {files:,} files of changes", f"{seconds:.1f}", f"{(store.counts() - before)['GET']:,}")


def idle(cluster: Cluster, store: Store) -> Iterator[str]:
    create_archived(cluster)
    items = ({"p": {"S": str(i)}, "v": {"B": base64.b64encode(os.urandom(IDLE_ITEM_BYTES)).decode()}} for i in range(IDLE_ITEMS))
    subprocess.run(cluster.command("--typed", "import", "bench", "--quiet"), input="\n".join(map(json.dumps, items)), text=True,
                   check=True, stdout=subprocess.DEVNULL)

    def stored_bytes() -> int:
        return sum(store.sizes(cluster.folder).values())
    wait_until("the archive has the items", lambda: stored_bytes() >= IDLE_ITEMS * IDLE_ITEM_BYTES)
    time.sleep(10)  # So the measured time begins and ends between two saves.
    before = store.counts()
    time.sleep(cluster.seconds)
    used, factor = store.counts() - before, DAY_S / cluster.seconds
    yield header(f"idle archive of {stored_bytes() / 1e6:.0f} MB, from {cluster.seconds} s", "requests a day", "MB a day")
    for kind in ("GET", "HEAD", "LIST", "PUT", "DELETE"):
        yield row(kind, f"{used[kind] * factor:,.0f}", f"{used[f'{kind} bytes'] * factor / 1e6:,.1f}")


def tables(cluster: Cluster, _: Store) -> Iterator[str]:
    names = [f"tiny{i}" for i in range(TINY_TABLES)]
    for name in names:
        cluster.call("table", "create", name, "--partition-key", "p:S")
        cluster.call("item", "put", name, '{"p":"only"}')
    yield header(f"{TINY_TABLES} tables of one item", "seconds")
    began = time.monotonic()
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda name: cluster.call("table", "update", name, "--recovery", "1d"), names))
    yield row("switching recovery on, eight at once", f"{time.monotonic() - began:.1f}")

    def restorable() -> set[str]:
        return {each["table"] for each in json.loads(cluster.call("backup", "windows", cluster.folder)) if each["spans"]}
    wait_until("all tables can be restored", lambda: restorable() == set(names))
    yield row("from the first switch until all can be restored", f"{time.monotonic() - began:.1f}")
    verify = ("backup", "verify", cluster.folder, "--at", f"@{cluster.latest_s():.0f}")
    cluster.call(*verify)  # It waits until all archives have that time.
    began = time.monotonic()
    cluster.call(*verify)
    yield row("`backup verify --at` of all", f"{time.monotonic() - began:.1f}")


def main(part: str, programs: str, address: str, folder: str, seconds: str) -> None:
    parts: dict[str, Callable[[Cluster, Store], Iterator[str]]] = {"week": week, "idle": idle, "tables": tables}
    print("\n".join(parts[part](Cluster(programs, address, folder, 0, int(seconds)), Store())))


if __name__ == "__main__":
    main(*sys.argv[1:])
