"""Backups, exports and imports in a real S3 server, from the command line and from nodes."""

import base64
import concurrent.futures
import itertools
import json
import os
import re
import subprocess
import time

import boto3
from botocore.config import Config

from harness import NODES, Cluster, GatewayTest, cases, cluster, effort, support, unique, wait_for
from s3_server import KEY_ID, OLD_KEY_ID, SECRET, FaultyProxy, s3_section, s3_server, s3_variables
from saved import filled, items_of, new_folder, numbered, read_export

NEEDED_NODES = effort.amount(1, NODES)
ODD = "a b+c%41&d=é?#~(x)"


def noise(count, size):
    return [{"p": {"S": f"{i:06}"}, "v": {"B": base64.b64encode(os.urandom(size)).decode()}} for i in range(count)]


def self_signed(address):
    """The files of a certificate, which is its own authority, and of its key."""
    folder = new_folder()
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=store",
                    "-addext", f"subjectAltName=IP:{address}", "-out", "crt", "-keyout", "key"],
                   cwd=folder, check=True, capture_output=True)
    return str(folder / "crt"), str(folder / "key")


class S3Test(GatewayTest):
    def setUp(self):
        super().setUp()
        self.server = s3_server()
        self.bucket = self.server.new_bucket()
        self.folder = f"s3://{self.bucket}/{ODD}"
        self.proxy = self.new_proxy()
        self.variables = s3_variables(self.proxy.url)

    def new_proxy(self, certificate=None):
        proxy = FaultyProxy(self.server, certificate)
        self.addCleanup(proxy.close)
        return proxy

    def expiring_key(self, kind):
        """Settings for a key that expires at the first file of data. Its source has a new one by then."""
        file = new_folder() / "key"
        self.proxy.web_tokens = {f"a+{key}&": key for key in (OLD_KEY_ID, KEY_ID)}

        def offer(key):
            file.write_text(dict(file=f"[default]\naws_access_key_id = {key}\naws_secret_access_key = {SECRET}\n", web=f"a+{key}&\n",
                                 process=json.dumps(dict(Version=1, AccessKeyId=key, SecretAccessKey=SECRET)))[kind])

        def expire(_, path):
            if path.endswith(".gz") and not self.proxy.old_key_expired:
                self.proxy.old_key_expired = True
                offer(KEY_ID)

        offer(OLD_KEY_ID)
        file.chmod(0o600)
        self.proxy.fault = expire
        return dict(file=dict(credentials_file=file), process=dict(credential_process=f"cat '{file}'"),
                    web=dict(web_identity_token_file=file, role_arn="arn:aws:iam::1:role/a", sts_endpoint=self.proxy.url))[kind]

    def fail_first_attempts(self):
        """Every third request fails, in each of the passing ways in turn."""
        faults = itertools.cycle(each for fault in FaultyProxy.PASSING for each in (fault, None, None))
        self.proxy.fault = lambda *_: next(faults)


class CommandLineInS3(S3Test):
    def run_command(self, *arguments, **variables):
        return cluster().run(*arguments, **{**self.variables, **variables})

    def said(self, *arguments):
        done = self.run_command("--json", *arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(done.stderr.splitlines()[0], f"S3 endpoint: {self.proxy.url} ($AWS_ENDPOINT_URL_S3)")
        return json.loads(done.stdout or "null")

    def check_fails(self, arguments, words, code=1, **variables):
        done = self.run_command(*arguments, **variables)
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertIn(words, done.stderr)
        self.assertNotIn(SECRET, done.stderr)

    def check_restores(self, path, table):
        copy = unique("copy")
        self.said("backup", "restore", path, "--table", f"{table}={copy}")
        self.assertEqual(items_of(copy), items_of(table))

    def test_backups_are_made_kept_and_restored_under_escaped_names_on_an_unusual_port(self):
        table = filled(numbered(300), "--write-behind", "v")
        made = [self.said("backup", "create", self.folder + "/", "--table", table, "--keep", "2") for _ in range(3)]
        self.assertEqual([(each["path"], each["state"]) for each in self.said("backup", "list", self.folder)],
                         [(each["path"], "complete") for each in made[1:]])
        keys = self.server.keys(self.bucket)
        self.assertEqual({key.split("/")[1] for key in keys}, {each["id"] for each in made[1:]})
        self.assertEqual([key for key in keys if "_started" in key], [])
        self.check_restores(self.folder, table)
        local = new_folder()
        self.server.download(self.bucket, "", local)
        cluster().fastpath("backup", "verify", local / ODD)

    def test_requests_that_are_cut_delayed_and_failed_change_nothing(self):
        table = filled(noise(30, 300_000))  # Its file is read in two pieces.
        self.fail_first_attempts()
        self.said("backup", "create", self.folder, "--table", table, "--rate", "0")
        self.check_restores(self.folder, table)
        self.assertEqual(set(self.proxy.done), {None, *FaultyProxy.PASSING})

    def test_a_large_file_whose_answer_is_lost_is_written_again(self):
        """The server refuses a plain repeat before its body has arrived, and resets the connection."""
        table, first = filled(noise(30, 300_000)), iter(["lose_answer"])
        self.proxy.fault = lambda method, path: next(first, None) if method == "PUT" and path.endswith(".gz") else None
        self.said("backup", "create", self.folder, "--table", table, "--rate", "0")
        self.check_restores(self.folder, table)

    def test_a_manifest_that_arrives_late_does_not_reopen_its_backup(self):
        table, first = filled(numbered(3)), iter(["hold"])
        self.proxy.fault = lambda method, path: next(first, None) if method == "PUT" and path.endswith("backup.json") else None
        self.said("backup", "create", self.folder, "--table", table)
        self.assertEqual([arrive() for arrive in self.proxy.held], [412])
        self.assertEqual([each["state"] for each in self.said("backup", "list", self.folder)], ["complete"])

    def test_an_outage_interrupts_a_backup_and_never_counts_as_damage(self):
        table = filled(numbered(30))
        self.proxy.fault = lambda _, path: "internal_error" if path.endswith(".gz") else None
        self.check_fails(["backup", "create", self.folder, "--table", table], "InternalError", 4, AWS_MAX_ATTEMPTS="2")
        (begun,) = self.said("backup", "list", self.folder)
        self.assertEqual(begun["state"], "interrupted")
        outage, self.proxy.fault = self.proxy.fault, lambda *_: None
        self.assertEqual(self.said("backup", "create", self.folder, "--table", table)["moment"], begun["moment"])
        self.proxy.fault = outage
        self.check_fails(["backup", "verify", self.folder], "cannot read", 4, AWS_MAX_ATTEMPTS="1")

    def states(self):
        return [each["state"] for each in self.said("backup", "list", self.folder)]

    @cases(slow_down=("slow_down", 4), deny=("deny", 1), missing=("missing", 1))
    def test_keep_deletes_nothing_after_a_failed_read(self, fault, code):
        self.proxy.fault = lambda method, path: fault if method == "GET" and path.endswith(".gz") else None
        self.check_fails(["backup", "create", self.folder, "--table", filled([]), "--keep", "7"], "cannot read", code, AWS_MAX_ATTEMPTS="1")
        self.proxy.fault = lambda *_: None
        self.assertEqual(self.states(), ["complete"])

    def test_keep_does_not_count_a_backup_in_cold_storage(self):
        create = ["backup", "create", self.folder, "--table", filled(noise(1, 100_000))]
        cold = [self.said(*create) for _ in range(2)][1]["id"]
        for fault, words, code in (("slow_down", "SlowDown", 4), ("cold", "does not count", 0)):
            self.proxy.fault = lambda method, path: fault if method == "GET" and cold in path and path.endswith(".gz") else None
            self.check_fails([*create, "--keep", "3"], words, code, AWS_MAX_ATTEMPTS="1")
        self.assertEqual(self.states(), ["complete", "unreadable", "complete", "complete"])

    @cases(file=("file",), process=("process",), web=("web",))
    def test_a_key_that_expires_is_replaced(self, kind):
        settings, config = self.expiring_key(kind), new_folder() / "config"
        config.write_text("[default]\n" + "".join(f"{name} = {value}\n" for name, value in settings.items()))
        self.variables.update(AWS_ACCESS_KEY_ID="", AWS_SECRET_ACCESS_KEY="", AWS_ENDPOINT_URL_STS=self.proxy.url,
                              AWS_CONFIG_FILE=str(settings.get("credentials_file", config)))
        self.assertEqual(self.said("backup", "create", self.folder, "--table", filled(numbered(3)))["items"], 3)
        self.assertGreater(self.proxy.done["expired"], 0)

    def test_a_key_that_ends_leaves_its_backup_to_be_resumed(self):
        create, moments = ["backup", "create", self.folder, "--table", filled(numbered(3))], set()
        for fault, code in (("revoked", 1), ("expired", 4)):
            self.proxy.fault = lambda _, path: fault if path.endswith(".gz") else None
            self.check_fails(create, FaultyProxy.REFUSALS[fault][1], code, AWS_MAX_ATTEMPTS="1")
            moments |= {each["moment"] for each in self.said("backup", "list", self.folder)}
        self.proxy.fault = lambda *_: None
        self.assertEqual(moments, {self.said(*create)["moment"]})

    def test_an_exports_summary_appears_last(self):
        before = []

        def look(method, path):
            if method == "PUT" and path.endswith("manifest-summary.json"):
                before.append(written())

        def written():
            listed = self.server.client.list_objects_v2(Bucket=self.bucket)["Contents"]
            return {each["Key"]: each["ETag"] for each in listed if not re.search("_started|summary.json", each["Key"])}

        self.proxy.fault = look
        self.said("export", filled(numbered(3)), self.folder, "--format", "dynamodb")
        self.assertEqual(before, [written()])

    def test_many_objects_are_fetched_at_once(self):
        table, keys = filled([]), new_folder() / "keys"
        cluster().fastpath("master-key", "add", keys)
        for i in range(20):
            for key in (f"in/{i:02}.json", f"backups/{i:014}-00000000/backup.json"):
                self.server.client.put_object(Bucket=self.bucket, Key=f"{ODD}/{key}", Body=json.dumps({"p": "same", "v": i}))
        for command in (["import", table, self.folder + "/in"], ["backup", "list", self.folder + "/backups"],
                        ["master-key", "list", keys, "--in", self.folder + "/in"]):
            self.proxy.overlaps = 0
            self.said(*command)
            self.assertGreater(self.proxy.overlaps, 0, command)
        self.assertEqual(items_of(table)[0]["v"], {"N": "19"})

    def test_a_tiny_backup_takes_few_requests(self):
        self.said("backup", "create", self.folder, "--table", filled([]))
        self.assertLessEqual(self.proxy.done[None], 25)  # 22, and on a slow machine a further file, manifest and renewal.

    def test_damage_is_refused_before_anything_is_written(self):
        table, copy = filled(numbered(30)), unique("copy")
        self.said("backup", "create", self.folder, "--table", table)
        (key,) = [key for key in self.server.keys(self.bucket) if key.endswith(".gz")]
        restore = ["backup", "restore", self.folder, "--table", f"{table}={copy}"]
        self.server.client.put_object(Bucket=self.bucket, Key=key, Body=b"")
        self.check_fails(restore, "000001.json.gz is damaged")
        self.server.client.delete_object(Bucket=self.bucket, Key=key)
        self.check_fails(restore, "000001.json.gz")
        self.assertNotIn(copy, cluster().fastpath("table", "list"))

    def test_a_backup_is_found_on_the_second_page_of_a_listing(self):
        table = filled([])
        for i in range(1001):
            self.server.client.put_object(Bucket=self.bucket, Key=f"0-{i}", Body=b"")
        made = self.said("backup", "create", f"s3://{self.bucket}", "--table", table)
        self.assertEqual([each["id"] for each in self.said("backup", "list", f"s3://{self.bucket}")], [made["id"]])

    def test_exports_and_imports(self):
        table, local = filled(numbered(200)), new_folder()
        export = self.said("export", table, self.folder, "--format", "dynamodb")["id"]
        self.server.download(self.bucket, "", local)
        self.assertEqual(read_export(local, f"{ODD}/AWSDynamoDB/{export}/manifest-summary.json"), items_of(table))
        self.server.client.put_object(Bucket=self.bucket, Key="in/a.csv", Body="\ufeffp,v\r\nx,é\r\n".encode())
        for source, items in ((self.folder, items_of(table)), *((f"s3://{self.bucket}/{key}", [{"p": {"S": "x"}, "v": {"S": "é"}}])
                                                                for key in ("in", "in/", "in/a.csv"))):
            copy = filled([])
            self.said("import", copy, source)
            self.assertEqual(items_of(copy), items)
        self.proxy.fault = lambda method, path: "cut_answer" if method == "GET" and path.endswith(".gz") else None
        self.check_fails(["import", filled([]), self.folder], "cannot read", 4, AWS_MAX_ATTEMPTS="1")

    def test_json_lines_are_one_object_and_an_outage_in_its_middle_is_no_wrong_input(self):
        table, copy, lines = filled(noise(25, 300_000)), filled([]), self.folder + "/items.json"
        self.proxy.fault = lambda *_: "internal_error"
        self.check_fails(["--typed", "export", table, lines, "--overwrite"], "InternalError", 4, AWS_MAX_ATTEMPTS="1")
        self.proxy.fault = lambda *_: None
        self.said("--typed", "export", table, lines)
        self.assertEqual(self.server.keys(self.bucket), [f"{ODD}/items.json"])
        reads = itertools.count()
        self.proxy.fault = lambda method, _: "internal_error" if method == "GET" and next(reads) == 1 else None
        self.check_fails(["import", copy, lines, "--continue-on-error"], "InternalError", 4, AWS_MAX_ATTEMPTS="1")
        self.assertTrue(0 < len(items_of(copy)) < 25)
        self.said("import", copy, lines)
        self.assertEqual(items_of(copy), items_of(table))

    def test_an_export_replaces_an_object_only_if_it_is_told_to(self):
        table, lines = filled([{"p": {"S": "old"}}]), self.folder + "/queue.json"
        self.said("export", table, lines)
        self.check_fails(["export", table, lines], "--overwrite")
        self.said("export", table, lines, "--overwrite")

    def test_tls_needs_a_trusted_certificate_of_the_endpoint(self):
        create = ["backup", "create", self.folder, "--table", filled(numbered(3))]
        right, misnamed = self_signed("127.0.0.1"), self_signed("127.0.0.2")
        for shown, trusted in ((right, ""), (right, misnamed[0]), (misnamed, misnamed[0])):
            proxy = self.new_proxy(shown)
            self.check_fails(create, "the server's certificate is refused", AWS_ENDPOINT_URL_S3=proxy.url, AWS_CA_BUNDLE=trusted)
            self.assertEqual(proxy.done, {})
        self.proxy = self.new_proxy(right)
        self.variables.update(AWS_ENDPOINT_URL_S3=self.proxy.url, AWS_CA_BUNDLE=right[0])
        self.said(*create)
        self.check_restores(self.folder, create[-1])

    def test_no_redirect_or_variable_of_a_proxy_leads_away_from_the_endpoint(self):
        other = self.new_proxy()
        self.variables.update(dict.fromkeys(("http_proxy", "HTTP_PROXY", "all_proxy"), other.url), no_proxy="", NO_PROXY="")
        self.said("backup", "create", self.folder, "--table", filled([]))
        self.proxy.redirect_to, self.proxy.fault = other.url, lambda *_: "redirect"
        self.check_fails(["backup", "list", self.folder], "TemporaryRedirect")
        self.assertEqual(other.done, {})

    def test_a_backup_that_may_not_be_read_is_not_called_damaged(self):
        self.said("backup", "create", self.folder, "--table", filled([]))
        self.proxy.fault = lambda _, path: "deny" if path.endswith("backup.json") else None
        self.assertEqual([each["state"] for each in self.said("backup", "list", self.folder)], ["unreadable"])

    def test_misuse(self):
        table = filled([])
        self.check_fails(["backup", "verify", self.folder], "SignatureDoesNotMatch", AWS_SECRET_ACCESS_KEY="wrong")
        self.check_fails(["backup", "verify", "s3://no-such-bucket/a"], "NoSuchBucket")
        self.check_fails(["backup", "list", self.folder], "there is nothing at")
        self.check_fails(["backup", "list", self.folder], "S3 needs an access key", AWS_ACCESS_KEY_ID="", AWS_SECRET_ACCESS_KEY="")
        self.check_fails(["backup", "list", self.folder, "--s3-endpoint", "127.0.0.1"], "must be https://HOST")
        self.check_fails(["backup", "create", f"S3://{self.bucket}"], "s3://BUCKET/PREFIX")
        self.check_fails(["backup", "list", self.folder, "--s3-endpoint", ""], "is empty", 2)
        for folder in (self.folder + "/", f"s3://{self.bucket}"):
            self.check_fails(["export", table, folder], "writes one object", 2)
        self.check_fails(["import", table, self.folder], "cannot read")
        self.check_fails(["backup", "create", self.folder], "this request is for s3",
                         **cluster().settings, AWS_ENDPOINT_URL_S3="")


class NodeInS3(S3Test):
    def configure(self, *lines, of_backup=""):
        self.home = new_folder()
        config = self.home / "node.toml"
        config.write_text(f'[backup]\nfolder = "{self.folder}"\narchive_interval_ms = 300\n{of_backup}\n'
                          + s3_section(self.proxy.url, self.home, *lines))
        return config

    def start(self, *lines, of_backup="", key=None):
        """The variables name another server and key, which a node must ignore."""
        config = self.configure(*lines, of_backup=of_backup)
        if key:
            settings = "\n".join(f'{name} = "{value}"' for name, value in key.items())
            config.write_text(re.sub("credentials_file = .*", settings, config.read_text()))
        self.node = support.Node(os.environ["FASTPATH_BIN"], self.home / "data", "--config", config, "--groups=2",
                                 "--insecure-no-auth", AWS_ENDPOINT_URL_S3=cluster().gateway_url(0), AWS_ACCESS_KEY_ID="other",
                                 http_proxy=cluster().gateway_url(0), no_proxy="")
        self.addCleanup(self.node.kill)
        self.db = boto3.client("dynamodb", endpoint_url=f"http://{self.node.address('gateway')}", region_name="any",
                               aws_access_key_id="any", aws_secret_access_key="any", config=Config(retries={"max_attempts": 0}))
        self.node.fastpath("table", "create", "things", "--partition-key", "p:S")
        for i in range(20):
            self.put("things", p=str(i))

    def back_up(self):
        arn = self.db.create_backup(TableName="things", BackupName="daily")["BackupDetails"]["BackupArn"]
        wait_for(lambda: self.status_of(arn) != "CREATING")
        self.assertEqual(self.status_of(arn), "AVAILABLE")
        return arn

    def status_of(self, arn):
        return self.db.describe_backup(BackupArn=arn)["BackupDescription"]["BackupDetails"]["BackupStatus"]

    def test_backups_outlast_faults_and_the_command_line_reads_them(self):
        self.start()
        self.fail_first_attempts()
        arn = self.back_up()
        self.db.restore_table_from_backup(TargetTableName="copy", BackupArn=arn)
        wait_for(lambda: self.db.describe_table(TableName="copy")["Table"]["TableStatus"] == "ACTIVE")
        self.assertEqual(self.node.items("copy"), self.node.items("things"))
        self.proxy.fault = lambda *_: None
        self.assertIn("20 items", self.node.run("backup", "verify", self.folder + "/backups", **self.variables).stdout)
        wait_for(lambda: not any("_started" in key for key in self.server.keys(self.bucket)))
        self.db.delete_backup(BackupArn=arn)
        wait_for(lambda: all("/jobs/place-" in key for key in self.server.keys(self.bucket)))

    @cases(file=("file",), process=("process",), web=("web",))
    def test_a_key_that_expires_is_replaced(self, kind):
        self.start(key=self.expiring_key(kind))
        self.back_up()
        self.assertGreater(self.proxy.done["expired"], 0)
        self.assertNotIn(SECRET, self.node.log())

    def test_a_list_of_allowed_buckets_refuses_a_mistyped_one(self):
        self.start(of_backup='allowed_buckets = ["exports"]')
        table = self.db.describe_table(TableName="things")["Table"]["TableArn"]
        with self.invalid(re.compile("exprots is neither in backup.allowed_buckets")):
            self.db.export_table_to_point_in_time(TableArn=table, S3Bucket="exprots")
        self.assertEqual(self.server.keys(self.bucket, f"{ODD}/buckets"), [])
        self.db.export_table_to_point_in_time(TableArn=table, S3Bucket="exports")

    def test_a_node_with_s3_refuses_an_export_to_an_unlisted_bucket(self):
        self.start()
        table = self.db.describe_table(TableName="things")["Table"]["TableArn"]
        with self.invalid(re.compile("exprots is neither in backup.allowed_buckets")):
            self.db.export_table_to_point_in_time(TableArn=table, S3Bucket="exprots")
        self.assertEqual(self.server.keys(self.bucket, f"{ODD}/buckets"), [])

    def test_an_empty_list_allows_no_further_bucket(self):
        self.start(of_backup="allowed_buckets = []")
        table = self.db.describe_table(TableName="things")["Table"]["TableArn"]
        with self.invalid(re.compile("exports is neither in backup.allowed_buckets")):
            self.db.export_table_to_point_in_time(TableArn=table, S3Bucket="exports")

    def test_backups_that_begin_together_take_turns(self):
        self.start()
        self.proxy.fault = lambda _, path: "delay" if path.endswith("job.json") else None
        with concurrent.futures.ThreadPoolExecutor() as threads:
            self.assertEqual(len(set(threads.map(lambda _: self.back_up(), range(4)))), 4)

    def test_a_node_trusts_only_the_authorities_of_its_ca_file(self):
        right = self_signed("127.0.0.1")
        self.proxy = self.new_proxy(right)
        self.start(f'ca_file = "{self_signed("127.0.0.1")[0]}"')
        with self.invalid(re.compile("the server's certificate is refused")):
            self.db.list_backups()
        self.assertEqual(self.proxy.done, {})
        self.node.kill()
        self.start(f'ca_file = "{right[0]}"')
        self.back_up()

    def test_exports_and_imports_reach_only_the_listed_buckets(self):
        listed, unlisted = self.server.new_bucket(), self.server.new_bucket()
        self.start(f'buckets = ["{listed}"]', of_backup=f'allowed_buckets = ["{unlisted}"]')
        for bucket, holder, below in ((listed, listed, ""), (unlisted, self.bucket, f"{ODD}/buckets/{unlisted}")):
            arn = self.db.export_table_to_point_in_time(
                TableArn=self.db.describe_table(TableName="things")["Table"]["TableArn"], S3Bucket=bucket,
                S3Prefix="out")["ExportDescription"]["ExportArn"]
            manifest = wait_for(lambda: self.db.describe_export(ExportArn=arn)["ExportDescription"].get("ExportManifest"))
            local = new_folder()
            self.server.download(holder, below, local)
            self.assertEqual(len(read_export(local / below, manifest)), 20)
            arn = self.db.import_table(
                S3BucketSource=dict(S3Bucket=bucket, S3KeyPrefix="ou"), InputFormat="DYNAMODB_JSON",
                TableCreationParameters=dict(TableName=bucket, KeySchema=[dict(AttributeName="p", KeyType="HASH")],
                                             AttributeDefinitions=[dict(AttributeName="p", AttributeType="S")],
                                             BillingMode="PAY_PER_REQUEST"))["ImportTableDescription"]["ImportArn"]
            wait_for(lambda: self.db.describe_import(ImportArn=arn)["ImportTableDescription"]["ImportStatus"] != "IN_PROGRESS")
            self.assertEqual(self.node.items(bucket), self.node.items("things"))
        self.assertEqual(self.server.keys(unlisted), [])

    def test_an_outage_refuses_no_write_and_hides_no_backup(self):
        self.start("attempts = 1")
        arn = self.back_up()
        self.proxy.fault = lambda *_: "internal_error"
        for call in (self.db.list_backups, lambda: self.status_of(arn), self.back_up):
            with self.refused("InternalServerError", status=500):
                call()
        self.proxy.fault = lambda method, path: "hang" if method == "PUT" and path.endswith(".gz") else None
        self.db.create_backup(TableName="things", BackupName="stuck")
        wait_for(lambda: self.proxy.done["hang"])
        for i in range(50):
            self.put("things", p=f"during {i}")
        self.assertEqual(self.status_of(arn), "AVAILABLE")
        self.node.end()
        self.assertEqual(self.node.process.returncode, 0)
        self.assertIn("the program is stopping", self.node.log())
        self.assertNotIn(SECRET, self.node.log())

    def test_an_encrypted_archive_outlasts_an_outage_a_rotation_and_its_cluster(self):
        keys = new_folder() / "keys"
        direct = dict(s3_variables(self.server.url), FASTPATH_MASTER_KEYS=str(keys))
        cluster().fastpath("master-key", "add", keys, "--name", "old")
        old_keys = keys.read_text()
        lost = Cluster(1, "--groups", "2", "--config", self.configure("attempts = 2", of_backup=f'master_keys_file = "{keys}"'))
        self.addCleanup(lost.finish, keep_data=False)
        lost.fastpath("table", "create", "things", "--partition-key", "p:S", "--recovery", "1d")
        written, states = itertools.count(), {}

        def write():
            lost.fastpath("item", "put", "things", json.dumps({"p": str(next(written) % 5), "v": time.time_ns()}))

        def note_state():
            at_s = int(time.time()) + 1
            wait_for(lambda: time.time() > at_s + 0.2)
            states[at_s] = items_of("things", on=lost)

        def await_archive(at):
            wait_for(lambda: lost.run("backup", "verify", self.folder, "--at", at, **direct).returncode == 0)

        write()
        await_archive("latest")
        self.proxy.fault = lambda *_: "cut_request"
        wait_for(lambda: write() or self.proxy.done["cut_request"] >= 6)
        note_state()
        write()
        self.proxy.fault = lambda *_: None
        await_archive(f"@{max(states)}")
        self.assertIn("fastpath_archive_gaps_total 0", lost.metrics(0))

        lost.stop()
        cluster().fastpath("master-key", "add", keys, "--name", "new")
        cluster().fastpath("master-key", "use", keys, "new")
        lost.start()
        write()
        note_state()
        write()
        await_archive(f"@{max(states)}")
        lost.stop()
        counted = json.loads(cluster().run("--json", "master-key", "list", keys, "--in", self.folder, **direct).stdout)
        self.assertEqual({each["name"] for each in counted if each["files"]}, {"old", "new"})

        def restore(at_s):
            return cluster().run("backup", "restore", self.folder, "--at", f"@{at_s}", "--table", f"things={self.p}.{at_s}", **direct)

        for at_s, items in states.items():
            self.assertEqual(restore(at_s).returncode, 0)
            self.assertEqual(items_of(f"{self.p}.{at_s}"), items)
        keys.write_text(old_keys)
        self.assertIn("needs the master key new", restore(max(states) - 1).stderr)

    def test_a_wrong_configuration_stops_the_node(self):
        def check(config):
            done = subprocess.run([cluster().programs / "fastpathd", "check", "--data", self.home, "--config", config],
                                  capture_output=True, text=True, check=False)
            return done.stderr if done.returncode == 2 else done.returncode

        self.assertEqual(check(self.configure()), 0)
        self.assertIn("could read every backup", check(self.configure(f'buckets = ["{self.bucket}"]')))
        config = self.configure()
        (self.home / "s3.credentials").chmod(0o644)
        self.assertIn("everybody may read it", check(config))
        config.write_text(f'[backup]\nfolder = "{self.folder}"\n')
        self.assertIn("endpoint and credentials_file must both be given", check(config))
