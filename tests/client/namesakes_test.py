"""Aims the commands that write or remove in bulk at a filled table, or a file, that merely has the same name.

The mirror's cases are in mirror/clusters_test.py.
"""

import json
import os
import pathlib
import subprocess
import unittest

import boto3
from botocore.exceptions import ClientError

import node
from regions import Regions

PROGRAMS = pathlib.Path(os.environ["FASTPATH_BIN"]).resolve()
BENCH = PROGRAMS / "fastpath-bench"
for _name in [name for name in os.environ if name.startswith(("AWS_", "FASTPATH_KEY"))]:
    del os.environ[_name]
os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)


class Namesakes(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = cls.enterClassContext(node.folder())
        settings = '[backup]\nfolder = "{data}/backup"\narchive_interval_ms = 1000'
        cls.regions = cls.enterClassContext(Regions(PROGRAMS, cls.folder, settings=settings))
        cls.east, cls.west = cls.regions
        key_file = cls.folder / "test.key"
        cls.east.fastpath("key", "create", "test", "--cluster", "admin", "--out", key_file)
        key_id, secret = key_file.read_text(encoding="utf-8").split()
        cls.db = boto3.client("dynamodb", endpoint_url=cls.east.url(), region_name="east", aws_access_key_id=key_id,
                              aws_secret_access_key=secret)
        cls.addClassCleanup(cls.db.close)

    def fill(self, region, table, owner, numbers=range(5), prefix="key-"):
        """Creates the table, and returns its items. Tables of different owners share keys, also with fastpath-bench."""
        region.fastpath("table", "create", table, "--partition-key", "k:S")
        items = [{"k": f"{prefix}{number:010}", "owner": owner} for number in numbers]
        done = region.run("import", table, text="\n".join(map(json.dumps, items)))
        self.assertEqual(done.returncode, 0, done.stderr)
        return items

    def refusal(self, region, *words):
        done = region.run(*words)
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        return done.stderr

    def test_no_restore_or_import_of_a_table_writes_into_a_later_one(self):
        self.fill(self.east, "sales", "first")
        self.east.fastpath("table", "update", "sales", "--recovery", "1d")
        archive, backups = self.east.data / "backup", self.folder / "sales"
        self.east.fastpath("backup", "create", backups, "--table", "sales")
        self.east.fastpath("export", "sales", archive / "buckets/out", "--format", "dynamodb")
        arn = self.db.create_backup(TableName="sales", BackupName="nightly")["BackupDetails"]["BackupArn"]
        node.eventually("the backup is complete", lambda: "'AVAILABLE'" in str(self.db.describe_backup(BackupArn=arn)))
        node.eventually("the table can be restored",
                        lambda: "LatestRestorableDateTime" in str(self.db.describe_continuous_backups(TableName="sales")))
        elsewhere, beside = self.fill(self.west, "sales", "west", range(3, 8)), self.fill(self.east, "beside", "east", range(3, 8))

        def refuse_restores(region):
            for source in ((backups,), (archive, "--at", "latest", "--table", "sales")):
                self.assertRegex(self.refusal(region, "backup", "restore", *source), "exists already.*loses all its present items")

        refuse_restores(self.west)
        with self.assertRaisesRegex(ClientError, "TableAlreadyExistsException"):
            self.db.restore_table_to_point_in_time(SourceTableName="sales", TargetTableName="beside", UseLatestRestorableTime=True)
        self.east.fastpath("--timeout", "60", "table", "delete", "sales")
        later = self.fill(self.east, "sales", "second", range(3, 8))
        refuse_restores(self.east)
        with self.assertRaisesRegex(ClientError, "TableAlreadyExistsException"):
            self.db.restore_table_from_backup(TargetTableName="sales", BackupArn=arn)
        with self.assertRaisesRegex(ClientError, "ResourceInUseException"):
            self.db.import_table(S3BucketSource=dict(S3Bucket="out"), InputFormat="DYNAMODB_JSON", InputCompressionType="GZIP",
                                 TableCreationParameters=dict(
                                     TableName="sales", BillingMode="PAY_PER_REQUEST", KeySchema=[dict(AttributeName="k", KeyType="HASH")],
                                     AttributeDefinitions=[dict(AttributeName="k", AttributeType="S")]))
        self.assertEqual([self.east.items("sales"), self.east.items("beside"), self.west.items("sales")], [later, beside, elsewhere])

    def test_pruning_spares_another_clusters_backups_of_a_namesake(self):
        backups, theirs = self.folder / "shared", self.fill(self.west, "stock", "west")
        self.fill(self.east, "stock", "east")
        self.west.fastpath("backup", "create", backups, "--table", "stock")
        [kept] = backups.iterdir()
        for _ in range(2):
            self.east.fastpath("backup", "create", backups, "--table", "stock", "--keep", "1")
        self.assertEqual(len(list(backups.iterdir())), 2)
        self.east.fastpath("backup", "restore", kept, "--table", "stock=stock_of_west")
        self.assertEqual(self.east.items("stock_of_west"), theirs)

    def test_an_import_replaces_only_the_items_that_it_names(self):
        items = self.fill(self.east, "books", "first")
        items[0] = {"k": items[0]["k"], "title": "new"}
        self.east.run("import", "books", text=json.dumps(items[0]))
        self.assertEqual(self.east.items("books"), items)

    def test_a_file_that_is_replaced_costs_no_neighbour(self):
        self.fill(self.east, "notes", "east")
        for command in (("export", "notes"), ("master-key", "add")):
            with self.subTest(command):
                file, neighbour = self.folder / command[0], self.folder / f"{command[0]}.new"
                self.east.fastpath(*command, neighbour)
                before = neighbour.read_bytes()
                self.east.fastpath(*command, file)
                self.assertEqual(set(self.folder.glob(f"{command[0]}*")), {file, neighbour})
                self.assertEqual(neighbour.read_bytes(), before)

    def check_regions_spare(self, table, ours, theirs):
        self.assertIn("loses all its items", self.refusal(self.east, "region", "add", table, "west"))
        with self.assertRaisesRegex(ClientError, "joins empty"):
            self.db.update_table(TableName=table, ReplicaUpdates=[dict(Create=dict(RegionName="west"))])
        rejoin = ("region", "rejoin", table, "west", "--force", "--out", self.folder)
        self.assertIn("survive only in the export", self.refusal(self.east, *rejoin))
        self.assertIn("the only copy", self.refusal(self.east, "region", "remove", table, "west", "--force", "--delete"))
        self.db.tag_resource(ResourceArn=self.db.describe_table(TableName=table)["Table"]["TableArn"],
                             Tags=[dict(Key="fastpath:delete-replicas", Value="true")])
        with self.assertRaisesRegex(ClientError, "ValidationException"):
            self.db.update_table(TableName=table, ReplicaUpdates=[dict(Delete=dict(RegionName="west"))])
        self.assertEqual([self.east.items(table), self.west.items(table)], [ours, theirs])
        self.east.fastpath("table", "delete", table)
        self.assertEqual(self.west.items(table), theirs)

    def test_regions_spare_a_table_that_was_never_global(self):
        self.check_regions_spare("posts", self.fill(self.east, "posts", "east"), self.fill(self.west, "posts", "west", range(3, 8)))

    def test_regions_spare_a_table_that_was_made_again(self):
        ours = self.fill(self.east, "likes", "east")
        self.east.fastpath("region", "add", "likes", "west")
        self.west.fastpath("table", "delete", "likes")
        self.check_regions_spare("likes", ours, self.fill(self.west, "likes", "west", range(3, 8)))

    def test_recover_spares_another_clusters_folder_and_the_folders_that_it_reads(self):
        nodes = [node.Node(PROGRAMS, self.folder / name) for name in ("lost", "other")]
        for each in nodes:
            self.addCleanup(each.kill)
            self.fill(each, "stock", each.data.name)
        before = [each.items("stock") for each in nodes]
        for each in nodes:
            each.end()
        lost, other = (each.data for each in nodes)
        old = lost / "recovering"
        old.mkdir()
        for part in ("engine", "log"):
            (lost / part).rename(old / part)

        def recover(*words):
            return subprocess.run([PROGRAMS / "fastpathd", "recover", *words], capture_output=True, text=True, check=False).stderr
        self.assertIn("without a node's files", recover("--from", old, "--data", other))
        self.assertIn("belongs to cluster", recover("--from", old, other, "--data", lost))
        said = recover("--from", old, "--data", lost)
        self.assertTrue((old / "engine").exists(), said)
        for each in nodes:
            each.start()
        self.assertEqual([each.items("stock") for each in nodes], before)

    def bench(self, table, *options):
        return subprocess.run([BENCH, "--endpoints", self.east.endpoint, "--table", table, "--keys", "3", "--in-flight", "1",
                               "--seconds", "1", "--warmup", "0", "--prepare", "only", *options],
                              capture_output=True, text=True, check=False)

    def test_the_load_generator_overwrites_another_programs_items_only_with_consent(self):
        theirs = self.fill(self.east, "load2", "shop")
        for table, *options in (("load2",), ("load2", "--prepare", "no"), ("load", "--work", "transact-group")):
            done = self.bench(table, *options)
            self.assertEqual(self.east.items("load2"), theirs)
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stderr, r'load2 has items .* \(5, such as the key "key-0+\d"\).*--overwrite yes')
        self.assertEqual(self.bench("load2", "--overwrite", "yes").returncode, 0)
        self.assertNotIn("shop", self.east.fastpath("--typed", "item", "get", "load2", "--key", "key-0000000000"))

    def test_the_load_generator_shares_a_table_but_leaves_its_protection(self):
        self.fill(self.east, "guarded", "shop", prefix="order-")
        self.east.fastpath("table", "update", "guarded", "--project", "--protect", "owner")
        done = self.bench("guarded", "--work", "project")
        self.refusal(self.east, "item", "update", "guarded", "--key", "order-0000000000", "--set", "owner=1")
        self.assertIn("end their protection", done.stderr)
        for _ in range(2):
            self.assertEqual(self.bench("guarded").returncode, 0)


if __name__ == "__main__":
    unittest.main()
