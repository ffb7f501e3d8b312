"""Real nodes on small file systems: the ways out of a full disk (case 18 of tests/DESIGN.md).

Each node has a tmpfs in a mount namespace that ends with this process. The scenarios run side by side, since they
mostly wait. An argument selects those whose name contains it.
"""

import base64
import concurrent.futures
import contextlib
import errno
import json
import os
import pathlib
import signal
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster/deployment"))
from place import BIN, Node, commands_of, effort, eventually, folder, suspend  # noqa: E402

UNSHARE = ["unshare", "--user", "--map-root-user", "--mount"]
SKIPPED = 77
SMALL_MIB = 100
BALLAST = "fastpathd.ballast"
BATCH_ITEMS, ITEM_BYTES = 10, 100_000


class Cluster(contextlib.ExitStack):
    def __init__(self):
        super().__init__()
        self.folder = self.enter_context(folder())
        self.nodes, self.batches = [], 0

    def start(self, *sizes_mib):
        for number, size in enumerate(sizes_mib):
            disk = self.folder / f"disk{number}"
            disk.mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}m", "tmpfs", disk], check=True)
            self.callback(subprocess.run, ["umount", disk], check=True)
            role = f"--seed=127.0.0.1:{self.nodes[0].port + 1}" if self.nodes else "--groups=4"
            node = Node(BIN, disk, role, "--insecure-no-auth", FASTPATH_MEMORY_SHARE="1/16")
            self.callback(node.end, signal.SIGKILL)
            self.nodes.append(node)
        self.fastpath = self.nodes[0].fastpath
        self.nodes[0].wait_for_cluster(len(sizes_mib))
        for table in ("hoard", "ledger"):
            self.fastpath("--timeout", "60", "table", "create", table, "--partition-key", "id:N")
        self.fastpath("--timeout", "60", "item", "put", "ledger", '{"id":1}')

    def _batch(self, number, request):
        """Returns the gateway's error, or "" if it took some of the writes, or None if it took all."""
        writes = [request({"N": str(number * BATCH_ITEMS + i)}) for i in range(BATCH_ITEMS)]
        status, body = self.nodes[-1].ask("/", 3, "POST", json.dumps({"RequestItems": {"hoard": writes}}), {
            "X-Amz-Target": "DynamoDB_20120810.BatchWriteItem", "Content-Type": "application/x-amz-json-1.0"})
        return body if status != 200 else "" if json.loads(body)["UnprocessedItems"] else None

    def put_batch(self):
        self.batches += 1
        return self._batch(self.batches, lambda key: {
            "PutRequest": {"Item": {"id": key, "v": {"B": base64.b64encode(os.urandom(ITEM_BYTES)).decode()}}}})

    def put_batches(self, count):
        for _ in range(count):
            eventually("a batch is written", lambda: self.put_batch() is None)

    def delete_items(self):
        for number in range(1, self.batches + 1):
            eventually("a batch is deleted", lambda: self._batch(number, lambda key: {
                "DeleteRequest": {"Key": {"id": key}}}) is None)

    def full(self):
        return [json.loads(node.ask("/status")[1])["disk_full"] for node in self.nodes]

    def follow_runbook(self):
        subprocess.run(["sh", "-euc", commands_of("RUNBOOK.md", "Full disk")], check=True, timeout=120,
                       stdout=subprocess.DEVNULL, env={
                           "PATH": f"{BIN}:/usr/bin:/bin", "FASTPATH_ENDPOINTS": self.nodes[0].endpoint, "TABLE": "hoard"})

    def caught_up(self):
        groups = json.loads(self.fastpath("--json", "cluster", "status"))["groups"]
        return all([replica.get("lag_entries") for replica in group["replicas"]].count(0) == 2 for group in groups)

    def expect_room(self):
        eventually("no disk is full", lambda: not any(self.full()))
        self.fastpath("--timeout", "60", "item", "put", "ledger", '{"id":2}')
        assert len(self.nodes[0].items("ledger")) == 2
        eventually("all replicas have caught up", self.caught_up)  # A snapshot would skip the point of a digest.
        self.fastpath("--timeout", "60", "cluster", "digest")


def take_all_space(disk):
    with open(disk / "other", "ab", buffering=0) as other:
        try:
            while True:
                other.write(bytes(1 << 20))
        except OSError as error:
            assert error.errno == errno.ENOSPC, error


def least_batches(size_mib):
    """So many fit on a small disk, whenever flushes and compactions run. The sizes are those of node/config/resources.cc."""
    segment_mib, table_mib, other_files_mib = 4, size_mib / 200, 1
    compaction_mib = 16 * table_mib
    reserve_mib = 2 * (2 * segment_mib + compaction_mib + 4 * table_mib)
    # The log's last segment and its next one may be empty. Each item may be in both the log and the engine.
    items_mib = (size_mib - reserve_mib - 2 * segment_mib - compaction_mib - other_files_mib) / 2
    return int(items_mib * 2**20 / (BATCH_ITEMS * ITEM_BYTES))


def all_disks_fill_and_a_table_is_deleted(cluster):
    size_mib = effort.amount(70, SMALL_MIB)
    cluster.start(size_mib, size_mib, size_mib)
    while "disk is full" not in (cluster.put_batch() or ""):
        assert cluster.batches < 2 * size_mib, "writes are never refused"
    assert cluster.batches > least_batches(size_mib), cluster.batches
    for words in ("disk_low", "its disk is full"):  # A node logs its state at the next tick.
        eventually(f"a log says {words!r}", lambda: any(words in node.log() for node in cluster.nodes))
    cluster.fastpath("--timeout", "60", "backup", "create", cluster.folder / "backups")
    cluster.follow_runbook()
    cluster.expect_room()


def fill_all_but_the_ballast(cluster):
    cluster.start(SMALL_MIB, SMALL_MIB, SMALL_MIB)
    cluster.put_batches(SMALL_MIB // 3)
    for node in cluster.nodes:
        eventually("the node has its ballast", (node.data / BALLAST).exists)

    def all_are_full():
        for node in cluster.nodes:
            suspend(node.process.pid)  # A node whose flush fails frees its ballast at once.
            ballast = node.data / BALLAST
            if ballast.exists() and ballast.stat().st_blocks:
                take_all_space(node.data)
            node.process.send_signal(signal.SIGCONT)
        return all(cluster.full())
    eventually("all disks are full", all_are_full, interval_s=0.1)


def another_program_fills_all_disks_and_items_are_deleted(cluster):
    fill_all_but_the_ballast(cluster)
    cluster.delete_items()
    cluster.expect_room()


def another_program_takes_the_reserves_too_and_its_files_are_removed(cluster):
    fill_all_but_the_ballast(cluster)

    def all_are_exhausted():
        for node in cluster.nodes:
            (node.data / BALLAST).unlink(missing_ok=True)
            take_all_space(node.data)
        return cluster.fastpath("cluster", "status").count("Tables can still be deleted") == len(cluster.nodes)
    eventually("no node offers to delete items", all_are_exhausted, interval_s=0.1)
    for node in cluster.nodes:
        (node.data / "other").unlink()
    assert len(cluster.nodes[0].items("hoard")) >= SMALL_MIB // 3 * BATCH_ITEMS
    cluster.delete_items()
    cluster.expect_room()


def one_disk_fills_while_the_others_go_on(cluster):
    cluster.start(4 * SMALL_MIB, SMALL_MIB // 2, 4 * SMALL_MIB)
    cluster.put_batches(SMALL_MIB * 2 // 3)
    small = cluster.nodes[1]
    eventually("health tells", lambda: small.ask("/health") == (200, "ok; the disk is full\n"))
    eventually("the metric tells", lambda: "\nfastpath_disk_full 1\n" in small.ask("/metrics")[1])
    eventually("status tells", lambda: "free of 50.0 MiB, full\n" in cluster.fastpath("cluster", "status"))
    eventually("hot tells", lambda: "its disk is full" in cluster.fastpath("cluster", "hot"))
    cluster.follow_runbook()
    cluster.expect_room()


def run(scenario):
    with Cluster() as cluster:
        scenario(cluster)
    print(f"passed {scenario.__name__}", flush=True)


def main():
    if "FASTPATH_OWN_MOUNTS" not in os.environ:
        probe = subprocess.run([*UNSHARE, "mount", "-t", "tmpfs", "tmpfs", "."], capture_output=True, text=True)
        if probe.returncode != 0:
            print(f"skipped: no tmpfs in a mount namespace: {probe.stderr}")
            sys.exit(SKIPPED)
        os.execvpe("unshare", [*UNSHARE, sys.executable, "-B", *sys.argv], {**os.environ, "FASTPATH_OWN_MOUNTS": "1"})
    scenarios = (all_disks_fill_and_a_table_is_deleted, another_program_fills_all_disks_and_items_are_deleted,
                 another_program_takes_the_reserves_too_and_its_files_are_removed, one_disk_fills_while_the_others_go_on)
    with concurrent.futures.ThreadPoolExecutor(len(scenarios)) as pool:
        list(pool.map(run, [scenario for scenario in scenarios if "".join(sys.argv[1:]) in scenario.__name__]))


main()
