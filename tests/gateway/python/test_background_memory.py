"""Archives and jobs on a node of 512 MiB. A control group enforces that, where the machine allows one."""

import os
import pathlib
import re
import time
import unittest
import zlib

import boto3

from harness import support
from s3_server import FaultyProxy, s3_section, s3_server
from saved import new_folder

NEEDED_NODES = 1  # The test starts its own node.
LIMIT_BYTES = 512 << 20
TABLES = [f"table{i}" for i in range(int(os.environ.get("FASTPATH_ARCHIVES", "8")))]
ITEMS, ITEM_BYTES = 1000 // len(TABLES), 300_000


class SmallNode(unittest.TestCase):
    def setUp(self):
        self.proxy = FaultyProxy(s3_server())
        self.addCleanup(self.proxy.close)
        home, programs = new_folder(), os.environ["FASTPATH_BIN"]
        support.CommandLine(programs, support.free_ports(1), {}).fastpath("master-key", "add", home / "keys", "--name", "only")
        (home / "node.toml").write_text(
            f'[backup]\nfolder = "s3://{s3_server().new_bucket()}/a"\narchive_interval_ms = 1000\nmaster_keys_file = "{home}/keys"\n'
            + s3_section(self.proxy.url, home, "attempts = 2"))
        self.node = support.Node(programs, home / "data", "--config", home / "node.toml", "--groups=8", "--insecure-no-auth")
        self.node.end()
        machine_bytes = int(re.search(r"memory=(\d+)MiB", self.node.log())[1]) << 20
        self.node.arguments += (f"--memory-share={LIMIT_BYTES / machine_bytes:.8f}",)
        self.node.start()
        self.confine()
        self.addCleanup(self.node.kill)
        self.db = boto3.client("dynamodb", endpoint_url=f"http://{self.node.address('gateway')}", region_name="any",
                               aws_access_key_id="any", aws_secret_access_key="any")

    def confine(self):
        """As in tests/fault/memory_group.cc."""
        unified = os.path.exists("/sys/fs/cgroup/cgroup.controllers")
        tree, limit = ("", "memory.max") if unified else ("memory", "memory.limit_in_bytes")
        group = pathlib.Path("/sys/fs/cgroup", tree, f"fastpath-background-{os.getpid()}")
        try:
            group.mkdir()
            self.addCleanup(group.rmdir)
            (group / limit).write_text(str(LIMIT_BYTES))
            (group / "cgroup.procs").write_text(str(self.node.process.pid))
        except OSError:
            print("skipped enforced_limit: memory control groups cannot be made here", flush=True)

    def gauges(self, name):
        return [float(each) for each in re.findall(rf"^fastpath_{name}\b\S* (\S+)$", self.node.ask("/metrics")[1], re.M)]

    def watch_until(self, what, holds):
        """Returns the most that the node had reserved."""
        reserved = [0]

        def look():
            self.assertIsNone(self.node.process.poll(), "the node has ended")
            reserved.extend(self.gauges("background_memory_bytes"))
            return holds()

        support.eventually(what, look, timeout_s=400, interval_s=0.2)
        peak_bytes = int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{self.node.process.pid}/status").read_text())[1]) << 10
        print(f"{what}: at most {peak_bytes >> 20} MiB resident, {int(max(reserved)) >> 20} MiB reserved", flush=True)
        self.assertLess(peak_bytes, LIMIT_BYTES)
        self.assertLessEqual(max(reserved), LIMIT_BYTES / 4)
        return max(reserved)

    def await_archives(self, what):
        since = time.time() + 3  # The ages are whole seconds, and renewed once a second.
        return self.watch_until(what, lambda: sum(age < time.time() - since for age in self.gauges("archive_age_seconds")) == len(TABLES))

    def fill(self, table):
        """Returns the checksums of the items."""
        values = {str(i): os.urandom(ITEM_BYTES) for i in range(ITEMS)}
        for key, value in values.items():
            self.db.put_item(TableName=table, Item={"p": {"S": key}, "v": {"B": value}})
        return {key: zlib.crc32(value) for key, value in values.items()}

    def test_archives_catch_up_after_an_outage_and_four_jobs_run_at_once(self):
        for table in TABLES:
            self.node.fastpath("table", "create", table, "--partition-key", "p:S", "--recovery", "1d")
        self.watch_until("the archives have begun", lambda: len(self.gauges("archive_age_seconds")) == len(TABLES))
        self.proxy.fault = lambda *_: "slow_down"
        written = {table: self.fill(table) for table in TABLES}
        self.watch_until("S3 has refused the archives", lambda: self.proxy.done["slow_down"] > len(TABLES))
        self.proxy.fault = lambda method, path: None
        self.assertGreater(self.await_archives("the archives have caught up"), 0)
        self.assertEqual(self.gauges("archive_gaps_total"), [0])

        arn = self.db.create_backup(TableName=TABLES[3], BackupName="daily")["BackupDetails"]["BackupArn"]
        for table in TABLES[:3]:
            self.db.restore_table_to_point_in_time(SourceTableName=table, TargetTableName=f"{table}.copy", UseLatestRestorableTime=True)
        self.watch_until("the jobs have ended", lambda: (
            all(self.db.describe_table(TableName=f"{table}.copy")["Table"]["TableStatus"] == "ACTIVE" for table in TABLES[:3])
            and self.db.describe_backup(BackupArn=arn)["BackupDescription"]["BackupDetails"]["BackupStatus"] == "AVAILABLE"))
        for table in TABLES[:3]:
            pages = self.db.get_paginator("scan").paginate(TableName=f"{table}.copy")
            self.assertEqual({each["p"]["S"]: zlib.crc32(each["v"]["B"]) for page in pages for each in page["Items"]}, written[table])
