"""Encryption at rest with real processes: backups, archives, rotation, and nodes that declare an encrypted volume."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "support"))
from node import ROOT, Node, eventually, folder  # noqa: E402

BIN = pathlib.Path(os.environ["FASTPATH_BIN"]).resolve()
ITEMS = "\n".join(json.dumps({"p": f"{i:04}", "v": os.urandom(200).hex()}) for i in range(1000))  # Several chunks.
ENABLED = {"Status": "ENABLED", "SSEType": "KMS"}


def stored_files(path):
    return [file for file in path.rglob("*") if file.is_file() and not file.name.startswith("_started")]


def definition(name, **more):
    return dict(TableName=name, BillingMode="PAY_PER_REQUEST", KeySchema=[dict(AttributeName="p", KeyType="HASH")],
                AttributeDefinitions=[dict(AttributeName="p", AttributeType="S")], **more)


class EncryptionTest(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(folder())
        self.keys, self.backups = self.folder / "backup.keys", self.folder / "backups"
        subprocess.run([BIN / "fastpath", "master-key", "add", self.keys, "--name", "first"], check=True, capture_output=True)

    def start(self, *arguments):
        self.node = Node(BIN, self.folder / "node", "--memory-share=1/8", "--groups=2", "--insecure-no-auth", *arguments)
        self.addCleanup(self.node.kill)

    def restart(self, *arguments):
        self.node.end()
        self.start(*arguments)

    def fill(self):
        self.node.fastpath("table", "create", "cards", "--partition-key", "p:S")
        self.assertEqual(self.node.run("import", "cards", text=ITEMS).returncode, 0)

    def said(self, *arguments):
        return json.loads(self.node.fastpath("--json", *arguments))

    def check_fails(self, arguments, words, code=1):
        done = self.node.run(*arguments)
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertIn(words, done.stderr)

    def check_encrypted(self, path):
        self.assertEqual({file.read_bytes()[:7] for file in stored_files(path) if file.suffix != ".new"}, {b"FPCRYPT"})

    def call(self, operation, status=200, **parameters):
        headers = {"X-Amz-Target": f"DynamoDB_20120810.{operation}", "Content-Type": "application/x-amz-json-1.0"}
        code, body = self.node.ask("/", 3, "POST", json.dumps(parameters), headers)
        self.assertEqual(code, status, body)
        return json.loads(body)

    def once_active(self, name):
        def active():
            table = self.call("DescribeTable", TableName=name)["Table"]
            return table["TableStatus"] == "ACTIVE" and table
        return eventually(f"{name} is active", active)

    def back_up_by_the_api(self):
        arn = self.call("CreateBackup", TableName="cards", BackupName="kept")["BackupDetails"]["BackupArn"]
        eventually("the backup is available", lambda: self.call("DescribeBackup", BackupArn=arn)[
            "BackupDescription"]["BackupDetails"]["BackupStatus"] == "AVAILABLE")
        return arn


class CommandLine(EncryptionTest):
    def setUp(self):
        super().setUp()
        self.start()
        self.fill()
        self.keyed = ("--master-keys", self.keys)

    def back_up(self, *options):
        return pathlib.Path(self.said("backup", "create", self.backups, "--table", "cards", *options)["path"])

    def states(self, *options):
        return [each["state"] for each in self.said("backup", "list", self.backups, *options)]

    def check_restores(self, backup, *options):
        self.node.fastpath("backup", "restore", backup, "--table", "cards=copy", *options)
        self.assertEqual(self.node.items("copy"), self.node.items("cards"))
        self.node.fastpath("table", "delete", "copy")

    def check_refused(self, backup, words, *options):
        self.check_fails(("backup", "restore", backup, "--table", "cards=copy", *options), words)
        self.assertEqual([table["name"] for table in self.said("table", "list")], ["cards"])

    def test_the_manuals_commands_make_a_backup_that_needs_its_key(self):
        self.keys.unlink()
        script = re.search(r"```sh\n(.*?)```", (ROOT / "cluster/manual/operate/ENCRYPTION.md").read_text(encoding="utf-8"), re.S)[1]
        script += 'unset FASTPATH_MASTER_KEYS; fastpath backup verify "$BACKUPS" --master-keys <(cat backup.keys)'
        subprocess.run(["bash", "-ec", script], cwd=self.folder, check=True, capture_output=True,
                       env={"PATH": f"{BIN}:{os.environ['PATH']}", "FASTPATH_ENDPOINTS": self.node.endpoint, "BACKUPS": self.backups})
        self.check_encrypted(self.backups)
        self.assertEqual((self.states(), self.states(*self.keyed)), (["locked"], ["complete"]))
        name = self.said("master-key", "list", self.keys)[0]["name"]
        self.check_refused(self.backups, f"needs the master key {name}: name its file by --master-keys")
        self.node.fastpath("master-key", "add", self.folder / "other.keys", "--name", name)
        self.check_refused(self.backups, "has another key of this name", "--master-keys", self.folder / "other.keys")
        self.check_refused(self.backups, "none.keys", "--master-keys", self.folder / "none.keys")
        self.check_fails(("backup", "create", self.backups, "--master-keys", ""), "is empty", 2)
        self.check_restores(self.backups, *self.keyed)

    def test_no_plain_backup_follows_an_encrypted_one(self):
        self.back_up()
        self.back_up(*self.keyed)
        for more in ((), ("--keep", "1"), ("--table", "cards"), ("--every", "1h")):
            self.check_fails(("backup", "create", self.backups, *more), "is encrypted, and this one would not be")
        self.assertEqual(self.states(), ["complete", "locked"])

    def test_options_for_encryption_are_not_ignored(self):
        out = self.folder / "out"
        for command in (("export", "cards", out), ("item", "delete", "cards", "--where", "TRUE", "--yes", "--save", out)):
            self.check_fails((*command, *self.keyed), "would write plain items", 2)
        self.check_fails(("backup", "create", out, "--s3-sse", "AES256"), "only in S3", 2)
        self.assertFalse(out.exists())

    def test_an_empty_folder_gets_a_warning(self):
        self.backups.mkdir()
        self.check_fails(("master-key", "list", self.keys, "--in", self.backups), "has no files", 0)

    def test_a_cut_swapped_or_plain_file_is_refused_before_any_table_exists(self):
        plain, other, backup = self.back_up(), self.back_up(*self.keyed), self.back_up(*self.keyed)
        for name in ("backup.json", "tables/cards/manifest-files.json", "tables/cards/data/000001.json.gz"):
            sound = (backup / name).read_bytes()
            for wrong, words in ((sound[:-1], "is damaged"), (sound[:-99] + bytes([sound[-99] ^ 1]) + sound[-98:], "is damaged"),
                                 ((other / name).read_bytes(), f"is damaged: it was written as {other.name}/{name}"),
                                 ((backup / "tables/cards/manifest-summary.json").read_bytes(), "is damaged: it was written as"),
                                 ((plain / name).read_bytes(), "is not encrypted")):
                (backup / name).write_bytes(wrong)
                self.check_refused(backup, f"{name} {words}", *self.keyed)
            (backup / name).write_bytes(sound)
        kept = backup.rename(self.folder / "kept for good")
        self.check_restores(kept, *self.keyed)
        self.node.fastpath("item", "put", "cards", '{"p":"0000"}')
        shutil.copy(self.back_up(*self.keyed) / name, kept / name)
        self.check_refused(kept, "its checksum is not the manifest's", *self.keyed)

    def test_rotation_keeps_old_backups_readable_and_tells_which_keys_they_need(self):
        def files_by_key():
            return {each["name"]: each["files"] for each in self.said("master-key", "list", self.keys, "--in", self.backups)}

        plain = self.back_up()
        self.check_refused(plain, "--allow-unencrypted", *self.keyed)
        self.check_restores(plain, *self.keyed, "--allow-unencrypted")
        self.check_fails(("backup", "create", self.backups, *self.keyed, "--allow-unencrypted"), "is for reading", 2)
        self.assertFalse(self.said("master-key", "add", self.keys, "--name", "second")["encrypts"])
        old = self.back_up(*self.keyed)
        self.assertTrue(self.said("master-key", "use", self.keys, "second")["encrypts"])
        new = self.back_up(*self.keyed)
        self.assertEqual(files_by_key(), {"": len(stored_files(plain)), "first": len(stored_files(old)), "second": len(stored_files(new))})
        self.check_restores(old, *self.keyed)

        self.keys.write_text(re.sub(r"(?m)^first .*\n", "", self.keys.read_text(encoding="utf-8")), encoding="utf-8")
        self.check_fails(("master-key", "list", self.keys, "--in", self.backups), "some files need a key")
        self.check_refused(old, "needs the master key first", *self.keyed)
        self.back_up(*self.keyed, "--keep", "1")
        self.assertEqual(self.states(*self.keyed), ["locked", "locked", "complete"])
        self.assertFalse(new.exists())

    def test_exports_stay_plain_and_imports_read_both_kinds(self):
        self.node.variables = {"FASTPATH_MASTER_KEYS": str(self.keys)}
        self.node.fastpath("export", "cards", self.folder / "out", "--format", "dynamodb")
        self.node.variables = {}
        self.assertNotIn(b"FPCRYPT", {file.read_bytes()[:7] for file in stored_files(self.folder / "out")})
        table = self.back_up(*self.keyed) / "tables/cards"
        for name, source in (("exported", self.folder / "out"), ("saved", table)):
            self.node.fastpath("table", "create", name, "--partition-key", "p:S")
            self.node.fastpath("import", name, source, *self.keyed)
            self.assertEqual(self.node.items(name), self.node.items("cards"))
        for source in (table, table / "data/000001.json.gz"):
            self.check_fails(("import", "saved", source), "needs the master key first")

    def test_an_import_refuses_a_cut_swapped_or_plain_file_before_any_item(self):
        plain, backup = self.back_up(), self.back_up(*self.keyed)
        self.node.fastpath("item", "put", "cards", '{"p":"0000"}')
        other, backup = self.back_up(*self.keyed), backup.rename(self.folder / "renamed")
        self.node.fastpath("table", "create", "copy", "--partition-key", "p:S")
        name = max(backup.glob("tables/cards/data/*"), key=lambda file: file.stat().st_size).relative_to(backup)
        sound = (backup / name).read_bytes()
        changed = next(file for file in other.glob("tables/cards/data/*") if file.stat().st_size != (
            backup / file.relative_to(other)).stat().st_size).relative_to(other)
        for file, wrong, words in ((name, sound[:-1], "is damaged"), (name, b"", "is damaged"),
                                   (name, (plain / name).read_bytes(), "is not encrypted"),
                                   (changed, (other / changed).read_bytes(), "its checksum is not the manifest's")):
            kept = (backup / file).read_bytes()
            (backup / file).write_bytes(wrong)
            self.check_fails(("import", "copy", backup / "tables/cards", *self.keyed), words)
            self.assertEqual(self.node.items("copy"), [])
            (backup / file).write_bytes(kept)
        piped = subprocess.run(self.node.command("import", "copy", *self.keyed), input=sound, capture_output=True, check=False)
        self.assertIn(b"this is encrypted", piped.stderr)


class Nodes(EncryptionTest):
    def configuration(self, more=""):
        file = self.folder / "node.toml"
        file.write_text(f'[backup]\nfolder = "{self.backups}"\narchive_interval_ms = 200\n{more}\n', encoding="utf-8")
        return "--config", file

    def restorable_after(self, time_s):
        return eventually("the archive has the time", lambda: self.call("DescribeContinuousBackups", TableName="cards")[
            "ContinuousBackupsDescription"]["PointInTimeRecoveryDescription"].get("LatestRestorableDateTime", 0) >= time_s)

    def test_backups_and_archives_are_encrypted_but_exports_are_not(self):
        self.start(*self.configuration('allowed_buckets = ["out"]'), "--master-keys", self.keys)
        self.call("CreateTable", **definition("cards"))
        self.call("UpdateContinuousBackups", TableName="cards", PointInTimeRecoverySpecification={"PointInTimeRecoveryEnabled": True})
        self.restorable_after(1)
        self.assertEqual(self.node.run("import", "cards", text=ITEMS).returncode, 0)
        at_s = int(time.time()) + 2
        self.call("RestoreTableFromBackup", TargetTableName="copy", BackupArn=self.back_up_by_the_api())
        arn = self.once_active("copy")["TableArn"]
        export = self.call("ExportTableToPointInTime", TableArn=arn, S3Bucket="out")["ExportDescription"]["ExportArn"]
        eventually("the export is complete",
                   lambda: self.call("DescribeExport", ExportArn=export)["ExportDescription"]["ExportStatus"] == "COMPLETED")
        self.assertEqual({file.read_bytes()[:2] for file in self.backups.glob("buckets/**/*.gz")}, {b"\x1f\x8b"})
        self.restorable_after(at_s)

        self.restart()  # No archiver changes the files from here on.
        for part in ("backups", "archives"):
            self.check_encrypted(self.backups / part)
        restore = ("backup", "restore", self.backups, "--at", f"@{at_s}", "--table", "cards=past")
        self.check_fails(restore, "needs the master key first")
        changes = max(self.backups.glob("archives/*/changes/*/*.gz"), key=lambda file: file.stat().st_size)
        sound = changes.read_bytes()
        changes.write_bytes(sound[:-1])
        self.check_fails((*restore, "--master-keys", self.keys), f"{changes.name} is damaged")
        self.assertEqual([table["name"] for table in self.said("table", "list")], ["cards", "copy"])
        changes.write_bytes(sound)
        self.node.fastpath(*restore, "--master-keys", self.keys)
        for name in ("copy", "past"):
            self.assertEqual(self.node.items(name), self.node.items("cards"))

    def refused_export(self):
        arn = self.call("DescribeTable", TableName="cards")["Table"]["TableArn"]
        refusal = str(self.call("ExportTableToPointInTime", 400, TableArn=arn, S3Bucket="exprots"))
        self.assertFalse((self.backups / "buckets").exists())
        return refusal

    def expect_nothing_plain(self, node, evidence):
        self.node = node
        self.assertRegex(str(self.call("CreateBackup", 400, TableName="cards", BackupName="plain")), f"no master keys.*{evidence}")
        self.assertIn("no master keys", self.refused_export())

    def test_a_node_with_keys_exports_only_to_listed_buckets(self):
        self.start(*self.configuration(), "--master-keys", self.keys)
        self.fill()
        self.assertIn("exprots is neither in backup.allowed_buckets nor in s3.buckets", self.refused_export())

    def test_a_node_that_loses_its_keys_adds_nothing_plain_to_encrypted_backups(self):
        self.start(*self.configuration(), "--master-keys", self.keys)
        self.fill()
        self.back_up_by_the_api()
        self.restart(*self.configuration())
        self.expect_nothing_plain(self.node, "is encrypted")
        self.node.fastpath("table", "update", "cards", "--recovery", "1d")
        eventually("the archiver is refused", lambda: re.search("archive.*no master keys", self.node.run("cluster", "status").stdout))
        self.assertEqual(stored_files(self.backups / "archives"), [])
        self.restart(*self.configuration(), "--master-keys", self.keys)
        self.restorable_after(1)

    def test_a_node_that_loses_its_keys_adds_nothing_plain_to_encrypted_archives(self):
        self.start(*self.configuration(), "--master-keys", self.keys)
        self.fill()
        self.node.fastpath("table", "update", "cards", "--recovery", "1d")
        self.restorable_after(1)
        self.restart(*self.configuration())
        self.expect_nothing_plain(self.node, "is encrypted")

    def test_a_node_without_the_keys_of_the_others_makes_no_first_backup(self):
        self.start(*self.configuration(), "--master-keys", self.keys)
        self.fill()
        other = Node(BIN, self.folder / "other", "--insecure-no-auth", "--seed", self.node.address("peer"), *self.configuration())
        self.addCleanup(other.kill)
        probe = json.dumps({"TableArn": "arn:aws:dynamodb:local:000000000000:table/none", "S3Bucket": "none", "ExportTime": 1})
        eventually("it knows of the difference", lambda: "no master keys" in other.ask(
            "/", 3, "POST", probe, {"X-Amz-Target": "DynamoDB_20120810.ExportTableToPointInTime"})[1])
        self.expect_nothing_plain(other, "other nodes have some")

    def test_a_node_that_gets_a_key_reads_earlier_backups_only_with_permission(self):
        self.start(*self.configuration())
        self.fill()
        arn = self.back_up_by_the_api()
        self.restart(*self.configuration(), "--master-keys", self.keys)
        self.assertEqual(len(self.call("ListBackups")["BackupSummaries"]), 1)
        self.assertIn("backup.allow_unencrypted", str(self.call("RestoreTableFromBackup", 400, TargetTableName="copy", BackupArn=arn)))
        self.restart(*self.configuration("allow_unencrypted = true"), "--master-keys", self.keys)
        self.call("RestoreTableFromBackup", TargetTableName="copy", BackupArn=arn)
        self.once_active("copy")
        self.assertEqual(self.node.items("copy"), self.node.items("cards"))

    def test_a_node_does_not_start_with_an_unusable_file_of_keys(self):
        self.keys.chmod(0o644)
        done = subprocess.run([BIN / "fastpathd", "check", "--data", self.folder / "node", "--master-keys", self.keys],
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 2)
        self.assertRegex(done.stderr, "backup.master_keys_file: .*chmod o=")

    def test_a_type_of_encryption_alone_asks_for_it(self):
        self.start()
        self.assertIn("`encrypted = true`", str(self.call("CreateTable", 400, **definition("cards", SSESpecification={"SSEType": "KMS"}))))
        self.restart("--storage-encrypted")
        self.call("CreateTable", **definition("cards", SSESpecification={"Enabled": True}))
        self.call("UpdateTable", TableName="cards", SSESpecification={"SSEType": "KMS"})
        self.assertEqual(self.once_active("cards").get("SSEDescription"), ENABLED)

    def test_only_a_declared_volume_joins_the_cluster_of_an_encrypted_table(self):
        self.start("--storage-encrypted")
        self.call("CreateTable", **definition("cards", SSESpecification={"Enabled": True}))
        joining = (BIN, self.folder / "other", "--memory-share=1/8", "--seed", self.node.address("peer"))
        with self.assertRaisesRegex(AssertionError, "table cards asks for encryption"):
            self.addCleanup(Node(*joining).kill)
        self.addCleanup(Node(*joining, "--storage-encrypted").kill)

    def test_tables_ask_for_encryption_only_on_a_declared_volume(self):
        def described(name):
            return self.once_active(name).get("SSEDescription")

        self.start(*self.configuration(), "--storage-encrypted")
        made = self.call("CreateTable", **definition("cards", SSESpecification={"Enabled": True}))
        self.assertEqual((made["TableDescription"]["SSEDescription"], described("cards")), (ENABLED, ENABLED))
        refused = self.call("UpdateTable", 400, TableName="cards", SSESpecification={"Enabled": True, "KMSMasterKeyId": "alias/a"})
        self.assertIn("KMSMasterKeyId", str(refused))
        for enabled in (False, True, True):
            self.call("UpdateTable", TableName="cards", SSESpecification={"Enabled": enabled})
            self.assertEqual(described("cards"), ENABLED if enabled else None)
        arn = self.back_up_by_the_api()
        self.call("RestoreTableFromBackup", TargetTableName="same", BackupArn=arn)
        self.call("RestoreTableFromBackup", TargetTableName="off", BackupArn=arn, SSESpecificationOverride={"Enabled": False})
        self.assertEqual((described("same"), described("off")), (ENABLED, None))
        self.assertIn(", declared encrypted\n", self.node.fastpath("cluster", "status"))
        self.assertNotIn("encrypted volume", self.node.fastpath("cluster", "status"))

        self.restart(*self.configuration())
        self.assertIsNone(described("cards"))
        self.assertIn("node 1 does not declare an encrypted volume, but table cards asks", self.node.fastpath("cluster", "status"))
        wanted = definition("new", SSESpecification={"Enabled": True})
        for operation, parameters in dict(CreateTable=wanted, ImportTable=dict(
                TableCreationParameters=wanted, InputFormat="CSV", S3BucketSource={"S3Bucket": "none"})).items():
            self.assertIn("`encrypted = true`", str(self.call(operation, 400, **parameters)))


if __name__ == "__main__":
    unittest.main()
