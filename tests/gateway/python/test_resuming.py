"""Restores and imports of DynamoDB's API whose node dies. A proxy before S3 holds them at a known step."""

import collections
import json
import os
import time

import boto3
from botocore.config import Config

from harness import Cluster, GatewayTest, support, wait_for
from s3_server import FaultyProxy, s3_section, s3_server
from saved import items_of, new_folder, numbered

ANSWER_AFTER_S = 2  # A restore that verifies for longer is answered before the end.


def connect(url, key="any", secret="any"):
    return boto3.client("dynamodb", endpoint_url=url, region_name="us-east-1", aws_access_key_id=key, aws_secret_access_key=secret,
                        config=Config(retries={"max_attempts": 0}))


class Resuming(GatewayTest):
    def setUp(self):
        self.server, self.home = s3_server(), new_folder()
        self.bucket, self.proxy = self.server.new_bucket(), FaultyProxy(self.server)
        self.addCleanup(self.proxy.close)

    def configure(self, folder, *lines):
        config = self.home / "node.toml"
        config.write_text(f'[backup]\nfolder = "{folder}"\narchive_interval_ms = 500\n' + s3_section(self.proxy.url, self.home, *lines))
        return config

    def await_archive(self, db):
        now = time.time()

        def reached():
            told = db.describe_continuous_backups(TableName="things")["ContinuousBackupsDescription"]
            latest = told["PointInTimeRecoveryDescription"].get("LatestRestorableDateTime")
            return latest and latest.timestamp() > now
        wait_for(reached)

    def hold_restores_after_their_answers(self):
        reads = collections.Counter()

        def fault(method, path):
            if method != "GET" or not path.endswith(".gz"):
                return None
            reads[path] += 1
            if "/archives/" not in path:
                return "hang" if reads[path] > 1 else None
            if "/changes/" in path:
                return "hang"
            return time.sleep(ANSWER_AFTER_S)
        self.proxy.fault = fault

    def test_other_nodes_finish_restores_and_recognise_their_repeats(self):
        nodes = Cluster(3, "--groups", "2", "--config", self.configure(f"s3://{self.bucket}/f"))
        self.addCleanup(nodes.finish, keep_data=False)
        db, doomed = (connect(nodes.gateway_url(node), nodes.access_key, nodes.secret_key) for node in (0, 2))
        nodes.fastpath("table", "create", "things", "--partition-key", "p:S", "--recovery", "1d")
        for each in numbered(2):
            db.put_item(TableName="things", Item=each)
            self.await_archive(db)
        arn = db.create_backup(TableName="things", BackupName="daily")["BackupDetails"]["BackupArn"]
        wait_for(lambda: db.describe_backup(BackupArn=arn)["BackupDescription"]["BackupDetails"]["BackupStatus"] == "AVAILABLE")

        def restore(at):
            answers = (at.restore_table_from_backup(TargetTableName="saved", BackupArn=arn),
                       at.restore_table_to_point_in_time(TargetTableName="past", SourceTableName="things", UseLatestRestorableTime=True))
            return [answer["TableDescription"]["RestoreSummary"] for answer in answers]

        def warned():
            status = nodes.run("cluster", "status")
            return sum(f"the restore of table {name} has failed" in status.stdout + status.stderr for name in ("saved", "past"))

        self.hold_restores_after_their_answers()
        begun = restore(doomed)
        nodes.kill_node(2)
        self.proxy.fault = lambda method, path: "deny" if method == "GET" and "/f/backups/" in path else None
        db.put_item(TableName="things", Item={"p": {"S": "too late"}})
        self.assertEqual(restore(db), begun)
        with self.refused("TableAlreadyExistsException"):
            db.restore_table_to_point_in_time(TargetTableName="things", SourceTableName="things", UseLatestRestorableTime=True)
        wait_for(warned)
        self.proxy.fault = lambda *_: None
        for name in ("saved", "past"):
            nodes.fastpath("--timeout", "120", "table", "wait", name)
            self.assertEqual(items_of(name, on=nodes), numbered(2))
        wait_for(lambda: not warned())

    def test_an_import_goes_on_after_a_restart(self):
        node = support.Node(os.environ["FASTPATH_BIN"], self.home / "data", "--groups=2", "--insecure-no-auth",
                            "--config", self.configure(self.home / "backup", f'buckets = ["{self.bucket}"]'))
        self.addCleanup(node.kill)
        db = connect(f"http://{node.address('gateway')}")
        self.server.client.put_object(Bucket=self.bucket, Key="items.json",
                                      Body="\n".join(json.dumps({"Item": each}) for each in numbered(9)))
        self.proxy.fault = lambda method, path: "hang" if method == "GET" and path.endswith("/items.json") else None
        arn = db.import_table(
            S3BucketSource=dict(S3Bucket=self.bucket), InputFormat="DYNAMODB_JSON",
            TableCreationParameters=dict(TableName="things", KeySchema=[dict(AttributeName="p", KeyType="HASH")],
                                         AttributeDefinitions=[dict(AttributeName="p", AttributeType="S")],
                                         BillingMode="PAY_PER_REQUEST"))["ImportTableDescription"]["ImportArn"]
        node.end()
        self.proxy.fault = lambda *_: None
        node.start()

        def ended():
            job = db.describe_import(ImportArn=arn)["ImportTableDescription"]
            return job["ImportStatus"] != "IN_PROGRESS" and (job["ImportStatus"], job["ImportedItemCount"])
        self.assertEqual(wait_for(ended), ("COMPLETED", 9))
        self.assertEqual(items_of("things", on=node), numbered(9))
