"""`fastpathd dev` as a real process: its lines, its guards and its folder. Also a normal node's start without a key."""

import contextlib
import fcntl
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import time
import unittest
import urllib.parse
from typing import Any

import boto3
import botocore.config
import botocore.exceptions

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
from node import TIMEOUT_S, Node, NodeProcess, ask, eventually, folder, free_ports, has_ended  # noqa: E402

BIN = pathlib.Path(os.environ["FASTPATH_BIN"])
for inherited in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
    del os.environ[inherited]
os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)

SDK = boto3.Session()
ONE_TRY = botocore.config.Config(retries={"total_max_attempts": 1})
DEV = ["setpriv", "--pdeathsig=KILL", str(BIN / "fastpathd"), "dev"]
MARKER = "FASTPATHD_DEV"
LIST_TABLES = {"X-Amz-Target": "DynamoDB_20120810.ListTables"}
SIGNED = {"Authorization": "AWS4-HMAC-SHA256 Credential=dev/20260101/local/dynamodb/aws4_request, SignedHeaders=host, Signature=00"}
KEY = {"id": {"S": "a"}}
TABLE = {"KeySchema": [{"AttributeName": "id", "KeyType": "HASH"}], "BillingMode": "PAY_PER_REQUEST",
         "AttributeDefinitions": [{"AttributeName": "id", "AttributeType": "S"}]}
NO_KEY = "gateway_has_no_key"
IPV6_LOOPBACK = "00000000000000000000000001000000"


def contents(path: pathlib.Path) -> dict[pathlib.Path, bytes]:
    return {file: file.read_bytes() if file.is_file() else b"" for file in path.rglob("*")}


def listening(pid: int) -> set[tuple[str, int]]:
    """The addresses on which a process accepts TCP connections. Those of IPv6 stay in hexadecimal."""
    own = set()
    for link in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            own.add(os.readlink(link))
    rows = [line.split() for table in pathlib.Path(f"/proc/{pid}/net").glob("tcp*") for line in table.read_text().splitlines()[1:]]
    found = [row[1].split(":") for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in own]
    return {(socket.inet_ntoa(struct.pack("=I", int(host, 16))) if len(host) == 8 else host, int(port, 16)) for host, port in found}


def has_ipv6() -> bool:
    with contextlib.suppress(OSError), socket.create_server(("::1", 0), family=socket.AF_INET6):
        return True
    return False


def answer_of(host: str, port: int, method: str, headers: dict[str, str], path: str = "/") -> http.client.HTTPResponse | None:
    """None: the port is closed."""
    with contextlib.suppress(ConnectionRefusedError), contextlib.closing(http.client.HTTPConnection(host, port, TIMEOUT_S)) as connection:
        connection.request(method, path, "{}", {**LIST_TABLES, **headers})
        return connection.getresponse()
    return None


class Dev:
    """A node that has printed its lines. `shell` has the variables that a shell gets from them."""

    def __init__(self, process: subprocess.Popen[str], variables: dict[str, str]) -> None:
        assert process.stdout
        self.process, self.printed = process, ""
        while "\n# Data: " not in self.printed:
            line = process.stdout.readline()
            assert line, process.communicate()[1]
            self.printed += line
        shown = subprocess.run(["sh", "-ec", 'eval "$1"; env -0', "sh", self.printed], env=variables,
                               capture_output=True, text=True, check=True).stdout
        self.shell = dict(pair.split("=", 1) for pair in shown.split("\0") if pair)
        self.port = urllib.parse.urlsplit(self.shell["AWS_ENDPOINT_URL"]).port
        self.client_port = int(self.shell["FASTPATH_ENDPOINTS"].rpartition(":")[2])
        self.http_port = int(re.findall(r"^# Console: http://\S+:(\d+)/$", self.printed, re.M)[0])

    def sdk(self, service: str = "dynamodb", **others: str) -> Any:
        printed = {"aws_access_key_id": self.shell["AWS_ACCESS_KEY_ID"], "aws_secret_access_key": self.shell["AWS_SECRET_ACCESS_KEY"],
                   "region_name": self.shell["AWS_DEFAULT_REGION"], "endpoint_url": self.shell["AWS_ENDPOINT_URL"]}
        return SDK.client(service, config=ONE_TRY, **{**printed, **others})

    def fastpath(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([BIN / "fastpath", *arguments], env=self.shell, capture_output=True, text=True, check=False)

    def calls(self, headers: dict[str, str]) -> list[int]:
        """The statuses of a call to DynamoDB's API, and of the same call through the console."""
        return [ask(port, path, "POST", "{}", {**LIST_TABLES, **headers})[0]
                for port, path in ((self.port, "/"), (self.http_port, "/console/api"))]

    def pages(self, headers: dict[str, str], method: str = "GET") -> set[int]:
        """The statuses of all other routes."""
        common = ["/", "/health", "/healthz", "/healthz/region"]
        routes = [(self.port, path) for path in common]
        routes += [(self.http_port, path) for path in (*common, "/status", "/metrics", "/console/settings")]
        return {ask(port, path, method, None, headers)[0] for port, path in routes}

    def end(self, how: int = signal.SIGTERM) -> tuple[int, str]:
        """Returns the exit code and the log."""
        self.process.send_signal(how)
        log = self.process.communicate(timeout=TIMEOUT_S)[1]
        return self.process.returncode, log


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.here: pathlib.Path = self.enterContext(folder())
        self.tmp = self.here / "tmp"
        self.tmp.mkdir()
        self.variables = {**os.environ, "TMPDIR": str(self.tmp)}

    def launch(self, *command: object) -> subprocess.Popen[str]:
        process = self.enterContext(subprocess.Popen(list(map(str, command)), env=self.variables, text=True,
                                                     stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process

    def dev(self, *arguments: object) -> Dev:
        return Dev(self.launch(*DEV, "--port=0", *arguments), self.variables)

    def refused(self, code: int, words: str, *command: object) -> None:
        process = self.launch(*command)
        printed, log = process.communicate(timeout=TIMEOUT_S)
        self.assertEqual((process.returncode, printed), (code, ""), log)
        self.assertIn(words, log)

    def normal(self, name: str, *arguments: object) -> Any:
        node = Node(BIN, self.here / name, "--config", self.private("small.toml", "log.segment_bytes = 1048576"), "--groups=1", *arguments)
        self.addCleanup(node.kill)
        return node

    def private(self, name: str, text: str) -> pathlib.Path:
        (self.here / name).touch(mode=0o600)
        (self.here / name).write_text(text + "\n")
        return self.here / name

    def need_namespaces(self, *flags: str) -> None:
        if subprocess.run(["unshare", *flags, "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("it needs user namespaces")


class Use(Case):
    def test_the_printed_lines_serve_at_once_and_the_log_is_empty(self) -> None:
        dev = self.dev()
        self.assertEqual(dev.calls({}), [200, 200])
        self.assertEqual(dev.pages({}), {200})
        dev.sdk().create_table(TableName="things", **TABLE)
        dev.sdk().put_item(TableName="things", Item=KEY)
        self.assertIn("things", dev.fastpath("table", "list").stdout)
        status = dev.fastpath("cluster", "status", "--strict")
        self.assertEqual((status.returncode, status.stderr), (0, ""), status.stdout)
        self.assertFalse(json.loads(ask(dev.http_port, "/console/settings")[1])["needsKey"])
        self.assertEqual(dev.end(), (0, ""))

    def test_a_script_can_start_and_stop_it(self) -> None:
        script = '''lines=$("$0"/fastpathd dev --port 0 &); eval "${lines:?}"
                    trap 'kill $FASTPATH_DEV_PID' EXIT; "$0"/fastpath table list'''
        shell = self.launch("sh", "-ec", script, BIN)
        self.assertEqual((shell.communicate(timeout=TIMEOUT_S)[1], shell.returncode), ("", 0))
        self.assertEqual(contents(self.tmp), {})

    def test_any_credentials_see_the_same_tables(self) -> None:
        dev = self.dev()
        dev.sdk().create_table(TableName="things", **TABLE)
        for others in ({"aws_access_key_id": "AKIAIOSFODNN7EXAMPLE", "aws_secret_access_key": "x", "region_name": "eu-west-1"},
                       {"aws_access_key_id": "not-a_key/!", "region_name": "localhost"}, {"aws_session_token": "any token"}):
            self.assertEqual(dev.sdk(**others).list_tables()["TableNames"], ["things"])

    def test_sts_names_any_key(self) -> None:
        dev = self.dev()
        for key in ("dev", "<b>&amp;]]>"):
            said = dev.sdk("sts", aws_access_key_id=key).get_caller_identity()
            self.assertEqual((said["UserId"], said["Arn"]), (key, f"arn:aws:iam::000000000000:user/{key}"))
        unsigned = "/?Action=GetCallerIdentity"
        presigned = unsigned + "&X-Amz-Credential=a%00%FF/20260101/local/sts/aws4_request"
        self.assertIn(":root</Arn>", ask(dev.port, unsigned)[1])
        self.assertIn("<UserId>a%00%FF</UserId>", ask(dev.port, presigned)[1])
        for headers in ({"Origin": "http://site.example"}, {"Host": "site.example"}):
            self.assertEqual(ask(dev.port, presigned, "GET", None, headers)[0], 403)

    def test_transactions_indexes_streams_expiry_and_partiql_work(self) -> None:
        dev = self.dev()
        db, streams = dev.sdk(), dev.sdk("dynamodbstreams")
        index = {"IndexName": "by_kind", "KeySchema": [{"AttributeName": "kind", "KeyType": "HASH"}],
                 "Projection": {"ProjectionType": "ALL"}}
        table = {**TABLE, "AttributeDefinitions": [{"AttributeName": name, "AttributeType": "S"} for name in ("id", "kind")]}
        made = db.create_table(TableName="things", GlobalSecondaryIndexes=[index], **table,
                               StreamSpecification={"StreamEnabled": True, "StreamViewType": "KEYS_ONLY"})["TableDescription"]
        db.update_time_to_live(TableName="things", TimeToLiveSpecification={"Enabled": True, "AttributeName": "until"})
        db.transact_write_items(TransactItems=[{"Put": {"TableName": "things", "Item": {"id": {"S": name}, "kind": {"S": "k"}}}}
                                               for name in "ab"])
        self.assertEqual(len(db.execute_statement(Statement='SELECT * FROM "things"."by_kind" WHERE kind = \'k\'')["Items"]), 2)
        shard, = streams.describe_stream(StreamArn=made["LatestStreamArn"])["StreamDescription"]["Shards"]
        start = streams.get_shard_iterator(StreamArn=made["LatestStreamArn"], ShardId=shard["ShardId"], ShardIteratorType="TRIM_HORIZON")
        self.assertEqual(len(streams.get_records(ShardIterator=start["ShardIterator"])["Records"]), 2)
        db.put_item(TableName="things", Item={**KEY, "until": {"N": str(int(time.time()) - 5)}})
        eventually("the item expires", lambda: "Item" not in db.get_item(TableName="things", Key=KEY))
        self.assertEqual(dev.end(), (0, ""))

    def test_backups_work_and_stay_in_its_folder_whatever_the_environment_says(self) -> None:
        self.variables.update(FASTPATH_MEMORY_SHARE="wrong", FASTPATH_TLS_CA="absent", FASTPATH_KEY="wrong")
        dev = self.dev("--data", self.here / "data")
        db = dev.sdk()
        arn = db.create_table(TableName="things", **TABLE)["TableDescription"]["TableArn"]
        db.put_item(TableName="things", Item=KEY)
        backup = db.create_backup(TableName="things", BackupName="first")["BackupDetails"]["BackupArn"]
        eventually("the backup is complete", lambda: db.list_backups()["BackupSummaries"][0]["BackupStatus"] == "AVAILABLE")
        db.restore_table_from_backup(TargetTableName="copy", BackupArn=backup)
        eventually("the copy is active", lambda: db.describe_table(TableName="copy")["Table"]["TableStatus"] == "ACTIVE")
        self.assertEqual(db.scan(TableName="copy")["Items"], [KEY])
        for prefix in ("../../../../out", str(self.here / "out")):
            with self.assertRaisesRegex(botocore.exceptions.ClientError, "S3 key"):
                db.export_table_to_point_in_time(TableArn=arn, S3Bucket="bucket", S3Prefix=prefix)
        db.export_table_to_point_in_time(TableArn=arn, S3Bucket="bucket")
        eventually("the export is in the folder", lambda: list(self.here.glob("data/backups/buckets/bucket/**/manifest-summary.json")))
        with self.assertRaisesRegex(botocore.exceptions.ClientError, "ValidationException"):
            db.update_table(TableName="things", ReplicaUpdates=[{"Create": {"RegionName": "eu-west-1"}}])
        self.assertEqual(dev.fastpath("table", "list").returncode, 0)
        self.assertEqual(sorted(os.listdir(self.here)) + os.listdir(self.tmp), ["data", "tmp"])

    def test_an_open_port_means_ready(self) -> None:
        for flag, path in (("--port", "/"), ("--http-port", "/console/api")):
            port = free_ports(1)
            self.launch(*DEV, *(f"{name}={number}" for name, number in {"--port": 0, flag: port}.items()))
            first = eventually("the port is open", lambda: answer_of("127.0.0.1", port, "POST", {}, path), interval_s=0.001)
            self.assertEqual(first.status, 200)

    def test_fixtures_that_a_cluster_refuses_are_accepted_with_one_warning_each(self) -> None:
        dev = self.dev()
        db = dev.sdk()
        table = {**TABLE, "AttributeDefinitions": [{"AttributeName": name, "AttributeType": "S"} for name in ("id", "unused")]}
        for name, more in (("first", {}), ("second", {"SSEType": "KMS", "KMSMasterKeyId": "alias/shop"})):
            db.create_table(TableName=name, **table, SSESpecification={"Enabled": True, **more})
            db.update_table(TableName=name, SSESpecification={"Enabled": True, **more})
            db.put_item(TableName=name, Item={**KEY, "unused": {"N": "1"}})
            self.assertEqual(db.describe_table(TableName=name)["Table"]["SSEDescription"]["Status"], "ENABLED")
        status = dev.fastpath("cluster", "status", "--strict")
        self.assertEqual((status.returncode, "encrypted" in status.stdout), (0, False), status.stdout)
        self.assertEqual(re.findall(r'reason="(\w+).*A cluster would refuse', dev.end()[1]), ["SSESpecification", "AttributeDefinitions"])

    def test_a_grace_keeps_fixtures_with_a_frozen_date(self) -> None:
        dev = self.dev("--ttl-grace", "10y")
        db, item = dev.sdk(), {**KEY, "until": {"N": str(int(time.time()) - 4 * 365 * 86400)}}
        db.create_table(TableName="things", **TABLE)
        db.update_time_to_live(TableName="things", TimeToLiveSpecification={"Enabled": True, "AttributeName": "until"})
        self.assertEqual(dev.fastpath("table", "wait", "things").returncode, 0)
        db.put_item(TableName="things", Item=item)
        self.assertEqual(db.scan(TableName="things")["Items"], [item])

    def test_a_port_in_use_is_an_error_that_leaves_nothing(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as taken:
            port = taken.getsockname()[1]
            self.refused(1, f"127.0.0.1:{port}: Address already in use; name another port with --port", *DEV, "--port", port)
        self.assertEqual(contents(self.tmp), {})


class Sleep(Case):
    @unittest.skipUnless("FASTPATH_SHIFTED_CLOCK" in os.environ, "sanitizers allow no preloaded library")
    def test_items_expire_by_a_clock_that_has_stepped_forward(self) -> None:
        shift = self.here / "shift"
        self.variables.update(LD_PRELOAD=os.environ["FASTPATH_SHIFTED_CLOCK"], RELEASE_CLOCK_SHIFT_S=str(shift))
        dev = self.dev()
        sdk = dev.sdk()
        sdk.create_table(TableName="things", **TABLE)
        sdk.update_time_to_live(TableName="things", TimeToLiveSpecification={"Enabled": True, "AttributeName": "until"})
        for hours in (1, 9):
            sdk.put_item(TableName="things", Item={"id": {"S": str(hours)}, "until": {"N": str(int(time.time()) + hours * 3600)}})

        def left() -> set[str]:
            return {item["id"]["S"] for item in sdk.scan(TableName="things")["Items"]}

        def writes() -> Any:
            with contextlib.suppress(botocore.exceptions.ClientError):  # For a second after the leap.
                return sdk.put_item(TableName="things", Item=KEY)
        shift.symlink_to(str(8 * 3600))
        eventually("the first item has expired", lambda: left() == {"9"})
        eventually("it takes writes", writes)
        shift.unlink()
        self.assertEqual(left(), {"9", "a"})


class Guards(Case):
    def test_pages_of_other_origins_are_refused(self) -> None:
        dev = self.dev()
        own = f"http://127.0.0.1:{dev.http_port}"
        for origin in ("http://site.example", "null", "", "http://localhost:3000", "http://127.0.0.1", own + ".example"):
            with self.subTest(origin):
                page = {"Origin": origin}
                for more in ({}, SIGNED, {"Content-Type": "text/plain"}):
                    self.assertEqual(dev.calls({**page, **more}), [403, 403])
                self.assertEqual(dev.pages(page), {403})
                self.assertEqual(dev.pages({**page, "Access-Control-Request-Method": "POST"}, "OPTIONS"), {403})
        self.assertEqual(dev.calls({"Origin": own}), [403, 200])
        self.assertEqual(dev.pages({"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Dest": "script"}), {403})
        self.assertEqual(dev.pages({"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Dest": "document"}), {200})

    def test_a_named_origin_may_call_the_api_but_not_the_console(self) -> None:
        dev = self.dev("--allow-origin", "http://localhost:3000/", "--allow-origin", "https://App.example:443")
        for origin in ("http://localhost:3000", "https://app.example"):
            self.assertEqual(dev.calls({"Origin": origin}), [200, 403])
            self.assertEqual(dev.calls({"Origin": origin, "Host": "app.example"}), [403, 403])
            for method in ("OPTIONS", "POST"):
                answer = answer_of("127.0.0.1", dev.port, method, {"Origin": origin, "Access-Control-Request-Method": "POST"})
                self.assertEqual(answer and (answer.status, answer.headers["Access-Control-Allow-Origin"]), (200, "*"))
        for origin in ("http://localhost:30001", "http://app.example", "null", "", f"http://127.0.0.1:{dev.port}"):
            self.assertEqual(dev.calls({"Origin": origin}), [403, 403])
        self.assertEqual(dev.calls({"Origin": f"http://127.0.0.1:{dev.http_port}"}), [403, 200])
        for wrong in ("*", "null", "localhost:3000", "http://", "http://*.example", "http://localhost/app"):
            self.refused(2, "one origin", *DEV, "--port=0", "--allow-origin", wrong)

    def test_foreign_names_are_refused_whatever_their_signature(self) -> None:
        dev = self.dev()
        for name in ("site.example:8000", "localhost.example", "127.0.0.1.example"):
            for more in ({}, SIGNED, {"X-Forwarded-For": "127.0.0.1"}, {"Accept-Encoding": "gzip"}, {"Origin": f"http://{name}"}):
                self.assertEqual((dev.calls({"Host": name, **more}), dev.pages({"Host": name, **more})), ([403, 403], {403}), more)
        for name in ("localhost:1", "[::1]:8000"):
            self.assertEqual((dev.calls({"Host": name}), dev.pages({"Host": name})), ([200, 200], {200}))

    def test_the_client_port_ends_a_request_of_a_page(self) -> None:
        dev = self.dev()
        with self.assertRaises(ConnectionError):
            ask(dev.client_port, "/", "POST", b"FPCLI\0\0\1", {"Origin": "http://site.example"})
        self.assertIn("wrong preface", dev.end()[1])

    def test_it_has_three_ports_on_loopback_and_no_node_joins_by_them(self) -> None:
        first = free_ports(3)
        dev = Dev(self.launch(*DEV, "--port", first, "--http-port", first + 1, "--client-port", first + 2), self.variables)
        self.assertEqual((dev.port, dev.http_port, dev.client_port), (first, first + 1, first + 2))
        self.assertEqual(listening(dev.process.pid) - {(IPV6_LOOPBACK, first)}, {("127.0.0.1", first + place) for place in range(3)})
        if has_ipv6():
            answers = [answer_of("::1", first, "POST", headers) for headers in ({}, {"Host": "site.example"})]
            self.assertEqual([answer and answer.status for answer in answers], [200, 403])
        other = NodeProcess(BIN, self.here / "other.log")
        self.addCleanup(other.kill)
        other.launch("--data", self.here / "other", "--config", self.private("small.toml", "log.segment_bytes = 1048576"),
                     f"--seed=127.0.0.1:{dev.client_port}", *(f"--{name}-listen={other.address(name)}" for name in other.ports))
        eventually("its call is refused", lambda: re.search(r"\nfastpath_client_malformed_total [1-9]", ask(dev.http_port, "/metrics")[1]))
        self.assertEqual(len(json.loads(dev.fastpath("--json", "cluster", "status").stdout)["nodes"]), 1)
        # A node that is not ready looks so under both names, on both ports.
        self.assertEqual({ask(other.ports[port], path)[0] for port in ("http", "gateway") for path in ("/health", "/healthz")}, {503})

    def test_flags_of_one_kind_of_node_are_errors_for_the_other(self) -> None:
        for flag in ("--config=node.toml", "--seed=127.0.0.1:1", "--peer-listen=127.0.0.1:0", "--backup-folder=elsewhere"):
            self.refused(2, "not expected", *DEV, "--port=0", flag)
        self.refused(2, "must be an IP address", *DEV, "--port=0", "--host=name.invalid")
        self.refused(2, "must differ", *DEV, "--port=8001", "--http-port=8001")
        self.refused(2, "is empty", *DEV, "--port=0", "--data", "")
        check = (BIN / "fastpathd", "check", "--data", self.here / "data")
        self.refused(2, "not expected", *check, "dev")
        self.refused(2, "unknown key", *check, "--config", self.private("node.toml", "dev = true"))

    def test_default_ports_and_beyond_loopback(self) -> None:
        self.need_namespaces("-rn")
        done = subprocess.run(["unshare", "-rn", sys.executable, "-B", __file__, "OwnNetwork.check"],
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)


class OwnNetwork(Case):
    """It runs in a network namespace, where the default port is free and nobody else reaches an open one."""

    def check(self) -> None:
        with socket.socket() as any_socket:
            fcntl.ioctl(any_socket, 0x8914, struct.pack("16sH22x", b"lo", 1))  # SIOCSIFFLAGS, IFF_UP
        self.check_default_ports()
        self.check_beyond_loopback()

    def check_default_ports(self) -> None:
        dev = Dev(self.launch(*DEV), self.variables)
        dev.sdk().create_table(TableName="things", **TABLE)
        self.assertIn("things", subprocess.check_output([BIN / "fastpath", "table", "list"], env={}, text=True))
        self.assertEqual((dev.http_port, dev.end()), (7402, (0, "")))
        with socket.create_server(("127.0.0.1", 7400)):
            dev = Dev(self.launch(*DEV), self.variables)
            self.assertIn("# Port 7400 or 7402 is in use", dev.printed)
            self.assertNotEqual(dev.http_port, 7402)
            self.assertEqual((dev.fastpath("table", "list").returncode, dev.end()), (0, (0, "")))

    def check_beyond_loopback(self) -> None:
        dev = Dev(self.launch(*DEV, "--host", "0.0.0.0"), self.variables)
        self.assertEqual(dev.shell["AWS_ENDPOINT_URL"], "http://127.0.0.1:8000")
        self.assertEqual(listening(dev.process.pid), {("0.0.0.0", port) for port in (8000, dev.http_port, dev.client_port)})
        self.assertEqual(dev.calls({}), [200, 200])
        self.assertEqual(dev.calls({"Host": "database:8000"})[0], 200)
        for page in ({"Origin": "null"}, {"Host": "site.example", "Origin": "http://site.example"}):
            self.assertEqual((dev.calls({**page, **SIGNED}), dev.pages(page)), ([403, 403], {403}))
        self.assertEqual(dev.fastpath("table", "list").returncode, 0)
        assert dev.process.stdout
        for said in (dev.process.stdout.read(), dev.end()[1]):
            self.assertIn("anyone who reaches these ports has all rights", said)


class Folders(Case):
    def test_signals_remove_temporary_data_also_if_they_are_early_and_repeated(self) -> None:
        for how in (signal.SIGINT, signal.SIGTERM):
            process = self.launch(*DEV, "--port=0")
            eventually("it has a folder", lambda: os.listdir(self.tmp), interval_s=0.001)
            eventually("it ends", lambda: process.send_signal(how) or process.poll() is not None)
            self.assertEqual((process.returncode, contents(self.tmp)), (0, {}))
        self.addCleanup(signal.signal, signal.SIGHUP, signal.signal(signal.SIGHUP, signal.SIG_DFL))
        self.assertEqual((self.dev().end(signal.SIGHUP), contents(self.tmp)), ((0, ""), {}))

    def test_it_stops_as_process_1(self) -> None:
        self.need_namespaces("-rpf")
        dev = Dev(self.launch("setpriv", "--pdeathsig=KILL", "unshare", "-rpf", *DEV, "--port=0"), self.variables)
        self.assertNotIn("FASTPATH_DEV_PID", dev.shell)
        child = int(subprocess.run(["pgrep", "-P", str(dev.process.pid)], capture_output=True, check=True).stdout)
        os.kill(child, signal.SIGTERM)
        eventually("it ends", lambda: has_ended(child))
        self.assertEqual((dev.process.wait(), contents(self.tmp)), (0, {}))

    def test_a_start_removes_the_folders_of_killed_nodes_and_nothing_else(self) -> None:
        self.dev().end(signal.SIGKILL)
        rescued, = self.tmp.iterdir()
        shutil.copytree(rescued, f"{rescued}.copy")
        linked = shutil.copytree(rescued, self.here / "linked")
        (linked / MARKER).write_text((rescued / MARKER).read_text().replace(rescued.name, "fastpathd-dev-linked"))
        (self.tmp / "fastpathd-dev-linked").symlink_to(linked)
        (self.tmp / "fastpathd-dev-others").mkdir()
        self.dev("--data", rescued).end(signal.SIGKILL)
        before = set(self.tmp.iterdir())
        running = self.dev()
        kept = set(self.tmp.iterdir())
        self.assertLess(before, kept)
        self.dev().end(signal.SIGKILL)
        self.assertEqual(len(set(self.tmp.iterdir()) - kept), 1)
        self.dev().end()
        self.assertEqual(set(self.tmp.iterdir()), kept)
        self.assertTrue((linked / "engine").exists())
        self.assertEqual(running.end(), (0, ""))

    def test_a_named_folder_keeps_its_data_and_serves_one_node(self) -> None:
        data = self.here / "new\nline" / "data"
        dev = self.dev("--data", data)
        dev.sdk().create_table(TableName="things", **TABLE)
        self.refused(1, "in use by another", *DEV, "--port=0", "--data", data)
        for count, how in enumerate((signal.SIGKILL, signal.SIGTERM), 1):
            dev.sdk().put_item(TableName="things", Item={"id": {"S": str(count)}})
            dev.end(how)
            dev = self.dev("--data", data)
            self.assertEqual(dev.sdk().scan(TableName="things")["Count"], count)
        self.assertEqual(dev.end(), (0, ""))

    def test_each_kind_of_node_refuses_the_folder_of_the_other(self) -> None:
        node = self.normal("normal")
        node.end()
        before = contents(node.data)
        self.refused(2, "did not make it", *DEV, "--port=0", "--data", node.data)
        self.assertEqual(contents(node.data), before)
        self.dev("--data", self.tmp).end()
        before = contents(self.tmp)
        listens = [f"--{name}-listen=127.0.0.1:0" for name in node.ports]
        for command in ([], ["check"]):
            self.refused(2, "belongs to fastpathd dev", BIN / "fastpathd", *command, "--data", self.tmp, *listens)
        self.assertEqual(contents(self.tmp), before)

    def test_other_files_and_links_are_refused(self) -> None:
        self.private(".hidden", "")
        self.refused(2, "did not make it", *DEV, "--port=0", "--data", self.here)
        (self.here / "link").symlink_to(self.tmp)
        for end in ("", "/", "/."):
            self.refused(2, "symbolic link", *DEV, "--port=0", "--data", f"{self.here}/link{end}")
        data = self.here / "data"
        self.dev("--data", data).end()
        for name in ("backups", "engine/more"):
            shutil.rmtree(data / name, ignore_errors=True)
            (data / name).symlink_to(self.tmp)
            self.refused(2, "symbolic link", *DEV, "--port=0", "--data", data)
            (data / name).unlink()
        self.assertEqual(contents(self.tmp), {})


class NormalNode(Case):
    def start_log(self, node: Any, starts: int = 1) -> str:
        """The log of the last start."""
        eventually("it is ready", lambda: node.log().count("fastpathd ready") == starts)
        return str(node.log().split("fastpathd ready")[-2])

    def test_it_says_that_its_gateway_has_no_key_until_the_remedy_is_followed(self) -> None:
        node = self.normal("node")
        remedy, = re.findall(NO_KEY + r".*?`fastpath (key create [^`]*)`", self.start_log(node))
        key = dict(re.findall(r"(\w+)=([^\s']+)", node.fastpath(*remedy.split())))
        node.end()
        node.start()
        self.assertNotIn(NO_KEY, self.start_log(node, 2))
        db = SDK.client("dynamodb", "local", endpoint_url=f"http://{node.address('gateway')}", config=ONE_TRY,
                        aws_access_key_id=key["AWS_ACCESS_KEY_ID"], aws_secret_access_key=key["AWS_SECRET_ACCESS_KEY"])
        db.create_table(TableName="things", **TABLE)
        db.put_item(TableName="things", Item=KEY)
        self.assertEqual({node.ask(path, place)[0] for place in (2, 3) for path in ("/health", "/healthz", "/health?x=1")}, {200})
        node.fastpath("key", "revoke", key["AWS_ACCESS_KEY_ID"])
        node.end()
        node.start()
        self.assertIn(NO_KEY, self.start_log(node, 3))

    def test_configured_keys_count_only_if_they_are_accepted(self) -> None:
        keys = self.private("keys", "root " + "s" * 40)
        cases: list[tuple[bool, list[object]]] = [
            (False, ["--gateway-keys", keys]), (False, ["--insecure-no-auth"]), (False, ["--admin-key-file", keys]),
            (True, ["--gateway-keys", keys, "--require-keys"])]
        for number, (warns, flags) in enumerate(cases):
            self.assertEqual(NO_KEY in self.start_log(self.normal(f"node{number}", *flags)), warns, flags)


if __name__ == "__main__":
    unittest.main(warnings="ignore")  # The SDK leaves its connections open.
