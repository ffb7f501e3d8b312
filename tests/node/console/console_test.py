"""The console: its page in Chromium (the files *.test.js), and its port without a browser."""

import contextlib
import http.client
import json
import os
import pathlib
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import unittest

import boto3

HERE = pathlib.Path(__file__).resolve().parent
sys.path += [str(HERE.parents[1] / "support"), str(HERE.parents[1] / "gateway/python")]
import npm  # noqa: E402
from node import ROOT, TIMEOUT_S, Node, eventually, folder  # noqa: E402
from regions import Regions  # noqa: E402
from s3_server import s3_section, s3_server  # noqa: E402

BIN = pathlib.Path(os.environ["FASTPATH_BIN"]).resolve()
PACKAGES = pathlib.Path("console_javascript").resolve()


def call(node, target="FastpathConsole.DescribeCluster", body="{}", **headers):
    return node.ask("/console/api", method="POST", body=body, headers={"X-Amz-Target": target, **headers})


def install():
    """axe.js is replaced in one step, because the other suite may be reading it."""
    npm.install_for_browser(HERE, PACKAGES)
    pathlib.Path(shutil.copy(HERE / "axe.js", PACKAGES / f"axe.{os.getpid()}")).replace(PACKAGES / "axe.js")


def back_up_a_deleted_table(node, key):
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    access_key, secret = key.read_text().split()
    db = boto3.client("dynamodb", endpoint_url=f"http://{node.address('gateway')}", region_name="us-fastpath-1",
                      aws_access_key_id=access_key, aws_secret_access_key=secret)
    node.fastpath("--key-file", key, "table", "create", "archived", "--partition-key", "id:S")
    db.create_backup(TableName="archived", BackupName="nightly")
    eventually("the backup is complete", lambda: db.list_backups()["BackupSummaries"][0]["BackupStatus"] == "AVAILABLE")
    node.fastpath("--key-file", key, "table", "delete", "archived")
    db.close()


class TlsNode(Node):
    def ask(self, path):
        trust = ssl.create_default_context(cafile=self.variables["FASTPATH_TLS_CA"])
        with contextlib.closing(http.client.HTTPSConnection(self.address("http"), timeout=TIMEOUT_S, context=trust)) as connection:
            connection.request("GET", path)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()


class WithNodes(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(folder())

    def start(self, name, *arguments, kind=Node, **variables):
        node = kind(BIN, self.folder / name, "--memory-share=1/8", *arguments, **variables)
        self.addCleanup(node.end, signal.SIGKILL)
        return node

    def admin_key(self):
        key = self.folder / "admin.key"
        key.touch(0o600)
        key.write_bytes(subprocess.check_output([BIN / "fastpath", "key", "generate"]))
        return key

    def tls_flags(self):
        subprocess.run([ROOT / "cluster/make-certs", self.folder, "node", "node"], check=True, capture_output=True)
        return ["--tls-ca", self.folder / "ca.crt", "--tls-cert", self.folder / "node.crt", "--tls-key", self.folder / "node.key"]

    def backup_flags(self):
        (self.folder / "node.toml").write_text("[backup]\narchive_interval_ms = 200\n")
        return ["--backup-folder", self.folder / "backups", "--config", self.folder / "node.toml"]


class DailyWork(WithNodes):
    @npm.needs_chromium
    def test_tables_items_statements_and_pairs(self):
        install()
        shutil.copytree(HERE / "work", PACKAGES / "work", dirs_exist_ok=True)
        key = self.admin_key()
        node = self.start("1", "--groups=2", "--admin-key-file", key, "--require-keys", *self.backup_flags())
        subprocess.run(["node", PACKAGES / "work/work.test.js"], check=True, env={
            **os.environ, "FASTPATH_BIN": BIN, "FASTPATH_ENDPOINTS": node.endpoint, "FASTPATH_KEY_FILE": key,
            "CHROMIUM": shutil.which("chromium"), "CONSOLE": node.address("http"), "BACKUP_FOLDER": self.folder / "backups"})

    def test_few_large_bodies_are_held_at_once(self):
        node = self.start("1", "--insecure-no-auth", "--groups=1")

        def begin(held, framing=b"Content-Length: 70000\r\n\r\n"):
            connection = held.enter_context(socket.create_connection(("127.0.0.1", node.ports["http"])))
            connection.sendall(b"POST /console/api HTTP/1.1\r\nHost: localhost\r\n" + framing)
            return connection

        self.assertEqual(call(node, body=None, **{"Content-Length": str((4 << 20) + 1)})[0], 413)
        for _ in range(5):
            self.assertEqual(call(node, body=" " * (1 << 20) + "{}")[0], 200)
        with contextlib.ExitStack() as held:
            for _ in range(4):
                begin(held)
            self.assertEqual(call(node)[0], 200)
            self.assertIn(b" 503 ", begin(held).recv(100))
            self.assertIn(b" 503 ", begin(held, b"Transfer-Encoding: chunked\r\n\r\n20000\r\n" + b" " * 65537).recv(100))
            self.assertEqual(call(node)[0], 200)
        self.assertEqual(call(node)[0], 200)
        self.assertEqual(call(node, body=" " * 70000 + "{}")[0], 200)


class TlsAndS3(WithNodes):
    @npm.needs_chromium
    def test_three_nodes_with_tls_back_up_to_s3(self):
        os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
        s3 = s3_server()
        install()
        own = PACKAGES / "tls_s3"  # Another suite may be copying or reading the driver.
        shutil.copytree(HERE / "work", own / "work", dirs_exist_ok=True)
        for file in (PACKAGES / "axe.js", PACKAGES / "person.js"):
            shutil.copy(file, own)
        bucket, key, trust = s3.new_bucket(), self.admin_key(), {"FASTPATH_TLS_CA": str(self.folder / "ca.crt")}
        (self.folder / "node.toml").write_text(f'[backup]\nfolder = "s3://{bucket}/site"\n{s3_section(s3.url, self.folder)}')
        flags = ["--admin-key-file", key, "--require-keys", "--require-tls", *self.tls_flags(), "--config", self.folder / "node.toml"]
        first = self.start("1", "--groups=1", *flags, kind=TlsNode, **trust)
        others = [self.start(name, f"--seed={first.address('peer')}", *flags, kind=TlsNode, **trust) for name in "23"]
        first.fastpath("--key-file", key, "--timeout", str(TIMEOUT_S), "cluster", "wait", "--nodes", "3")
        subprocess.run(["node", own / "work" / "tls_s3.test.js"], check=True, env={
            **os.environ, **trust, "FASTPATH_BIN": BIN, "FASTPATH_ENDPOINTS": first.endpoint, "FASTPATH_KEY_FILE": key,
            "CHROMIUM": shutil.which("chromium"), "CONSOLE": first.address("http"), "OTHER_CONSOLE": others[0].address("http"),
            "OTHER_PID": str(others[0].process.pid)})
        self.assertEqual(len({name.split("/")[2] for name in s3.keys(bucket, "site/backups/") if "/tables/" in name}), 1)


class Console(WithNodes):
    @npm.needs_chromium
    def test_the_page(self):
        install()
        for file in (HERE / "page.test.js", ROOT / "node/gateway/console/page/sha256.js"):
            shutil.copy(file, PACKAGES)
        key = self.admin_key()
        flags = ["--admin-key-file", key, "--require-keys", "--tls-mode=accept", *self.tls_flags(), *self.backup_flags()]
        first = self.start("1", "--groups=16", "--zone=rack-1", *flags)
        others = [self.start(name, f"--zone=rack-{name}", f"--seed=127.0.0.1:{first.port + 1}", *flags) for name in "23"]
        self.assertIn("MissingAuthenticationToken", call(first)[1])
        back_up_a_deleted_table(first, key)
        subprocess.run(["node", PACKAGES / "page.test.js"], check=True, env={
            **os.environ, "FASTPATH_BIN": BIN, "FASTPATH_ENDPOINTS": first.endpoint, "FASTPATH_KEY_FILE": key,
            "CHROMIUM": shutil.which("chromium"), "CONSOLE": f"127.0.0.1:{first.port + 2}",
            "PIDS": json.dumps([node.process.pid for node in (first, *others)])})

    @npm.needs_chromium
    def test_the_page_of_regions(self):
        install()
        shutil.copy(HERE / "regions.test.js", PACKAGES)
        east, west = regions = self.enterContext(Regions(BIN, self.folder, groups=1, settings="[gateway]\ninsecure_no_auth = true"))
        regions.create("posts", "--partition-key", "id:S", "--counter", "likes")
        regions.cut()
        for region in regions:
            region.fastpath("item", "put", "posts", json.dumps({"id": "a", "by": region.name}))
        regions.heal()
        subprocess.run(["node", PACKAGES / "regions.test.js"], check=True, env={
            **os.environ, "CHROMIUM": shutil.which("chromium"), "CONSOLE": east.url("http"), "WEST": str(west.nodes[0].process.pid)})

    @npm.needs_chromium
    def test_the_page_behind_a_proxy(self):
        install()
        shutil.copy(HERE / "proxy.test.js", PACKAGES)
        key = self.admin_key()
        node = self.start("1", "--groups=1", "--admin-key-file", key, "--require-keys")
        subprocess.run(["node", PACKAGES / "proxy.test.js"], check=True, env={
            **os.environ, "FASTPATH_KEY_FILE": key, "CHROMIUM": shutil.which("chromium"), "CONSOLE": node.address("http")})

    def test_a_node_without_keys_takes_only_the_calls_of_the_page_and_only_from_this_machine(self):
        node = self.start("1", "--insecure-no-auth", "--groups=1")
        self.assertFalse(json.loads(node.ask("/console/settings")[1])["needsKey"])
        self.assertEqual(len(json.loads(call(node)[1])["groups"]), 2)
        self.assertEqual(call(node, body=" " * 60000 + "{}")[0], 200)
        self.assertEqual(call(node, body=iter([b"{", b"}"]))[0], 200)
        self.assertEqual(call(node, body="{")[0], 400)
        self.assertEqual(call(node, Host="localhost.example:7402")[0], 403)
        for origin, status in (("http://site.example", 403), ("null", 403), ("http://localhost:1", 400)):  # 400: it lacks its parameters.
            self.assertEqual(call(node, "DynamoDB_20120810.CreateTable", Host="localhost:1", Origin=origin)[0], status, origin)
        for write in ("CreateBackup", "DeleteBackup", "RestoreTableFromBackup", "RestoreTableToPointInTime"):
            self.assertEqual(call(node, f"DynamoDB_20120810.{write}", Origin="http://site.example")[0], 403, write)
        self.assertEqual(node.ask("/console/api", method="POST", body="{}")[0], 403)
        for other in ("BatchWriteItem", "ExportTableToPointInTime", "ImportTable"):
            self.assertEqual(call(node, f"DynamoDB_20120810.{other}")[0], 403)
        self.assertEqual(call(node, "DynamoDB_20120810.ListTagsOfResource")[0], 400)  # It lacks its parameter.
        self.assertEqual(node.ask("/console/api", method="OPTIONS")[0], 405)
        for path in ("/console/", "/console/api", "/console/../LOCK"):
            self.assertEqual(node.ask(path)[0], 404, path)


if __name__ == "__main__":
    unittest.main()
