"""Point-in-time recovery, through DynamoDB's API and the command line."""

import datetime
import json
import math
import pathlib
import re
import shutil
import time

from harness import NODES, GatewayTest, call, cluster, item, send, sign, unique, wait_for
from indexes import settled
from saved import do, filled, in_order, items_of, new_folder, numbered, read_export, run, said, switch_recovery, window_of


def archives():
    return cluster().data / "backup"


def utc(second):
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(second))


def next_second():
    """A second after all earlier writes, and before all later ones."""
    second = math.ceil(time.time() + 0.1)
    time.sleep(second + 0.1 - time.time())
    return second


def listed(table):
    return [each for each in said("backup", "windows", archives()) if each["table"] == table]


class Recovery(GatewayTest):
    @classmethod
    def setUpClass(cls):
        """Three tables that have `good` at the second `before`, and `bad` at `after`."""
        cls.good = numbered(30)
        cls.bad = [item(p=each["p"]["S"], n=-1) for each in cls.good[1:]]
        cls.tables = [filled(cls.good, "--recovery", "7d", "--global-index", "by_n=n:N", "--ttl", "until") for _ in range(3)]
        cls.table, cls.other, cls.deleted = cls.tables
        for table in cls.tables:
            window_of(table)
        cls.before = next_second()
        for table in cls.tables:
            writes = [{"PutRequest": {"Item": each}} for each in cls.bad] + [{"DeleteRequest": {"Key": item(p="000000")}}]
            for some in (writes[:20], writes[20:]):
                assert call("BatchWriteItem", {"RequestItems": {table: some}}).json["UnprocessedItems"] == {}
        cls.after = next_second()
        for table in cls.tables:
            window_of(table, cls.after)
        do("table", "delete", cls.deleted)

    def restored(self, **request):
        begun = self.db.restore_table_to_point_in_time(TargetTableName=unique("table"), **request)["TableDescription"]
        self.assertEqual(begun["TableStatus"], "CREATING")
        settled(begun["TableName"])
        return begun

    def exported(self, table, second):
        bucket = unique("bucket")
        arn = f"arn:aws:dynamodb:{cluster().region}:000000000000:table/{table}"
        job = self.db.export_table_to_point_in_time(TableArn=arn, S3Bucket=bucket, ExportTime=second)["ExportDescription"]

        def ended():
            now = self.db.describe_export(ExportArn=job["ExportArn"])["ExportDescription"]
            return now["ExportStatus"] != "IN_PROGRESS" and now
        job = wait_for(ended)
        self.assertEqual((job["ExportStatus"], job["ExportTime"].timestamp()), ("COMPLETED", second), job)
        items = read_export(archives() / "buckets" / bucket, job["ExportManifest"])
        self.assertEqual(job["ItemCount"], len(items))
        return items

    def check_fails(self, code, words, *arguments):
        done = run(*arguments)
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertIn(words, done.stderr)

    def test_a_table_is_restored_with_its_index_and_without_its_settings(self):
        begun = self.restored(SourceTableName=self.table, RestoreDateTime=self.before + 0.9)
        name = begun["TableName"]
        self.assertEqual(begun["RestoreSummary"]["RestoreDateTime"].timestamp(), self.before)
        self.assertEqual(items_of(name), self.good)
        self.assertEqual(self.db.scan(TableName=name, IndexName="by_n")["Count"], len(self.good))
        self.assertFalse({"ttl_attribute", "recovery_days"} & set(said("table", "describe", name)))
        self.assertEqual(items_of(self.restored(SourceTableName=self.table, UseLatestRestorableTime=True)["TableName"]), self.bad)

    def test_only_the_retry_of_a_finished_restore_succeeds(self):
        name = unique("table")
        body = json.dumps(dict(SourceTableName=self.table, TargetTableName=name, UseLatestRestorableTime=True)).encode()

        def attempt(node, invocation):
            headers = sign("RestoreTableToPointInTime", body, node, headers={"amz-sdk-invocation-id": invocation})
            return send(node, "POST", "/", headers, body)
        first = attempt(0, "one").json["TableDescription"]
        settled(name)
        self.assertEqual(attempt(1, "one").json["TableDescription"]["RestoreSummary"], first["RestoreSummary"])
        self.check_refused(attempt(1, "another"), "TableAlreadyExistsException")

    def test_restores_name_the_settings_that_they_switch_off(self):
        folder, lost = new_folder(), "is restored without point-in-time recovery (--recovery 7d)"
        do("backup", "create", folder, "--table", self.table)
        for words, source in ((f"{lost}\n", [folder]), (f"{lost}, expiry (--ttl until)", [archives(), "--at", "latest"])):
            self.check_fails(0, words, "backup", "restore", *source, "--quiet", "--table", f"{self.table}={unique('table')}")

    def test_a_deleted_table_is_restored(self):
        self.assertEqual(items_of(self.restored(SourceTableName=self.deleted, RestoreDateTime=self.before)["TableName"]), self.good)
        self.assertEqual(items_of(self.restored(SourceTableName=self.deleted, UseLatestRestorableTime=True)["TableName"]), self.bad)
        wait_for(lambda: listed(self.deleted)[0]["state"] == "ended")
        name = unique("table")
        do("backup", "restore", archives(), "--at", "Latest", "--table", f"{self.deleted}={name}")
        self.assertEqual(items_of(name), self.bad)

    def test_a_deleted_table_keeps_its_last_write_also_as_a_system_backup(self):
        table = filled(self.good, "--recovery", "1")
        self.put(table, p="last")
        self.db.delete_table(TableName=table)
        wait_for(lambda: table not in self.db.list_tables()["TableNames"])
        last = self.good + [item(p="last")]
        self.assertEqual(items_of(self.restored(SourceTableName=table, UseLatestRestorableTime=True)["TableName"]), last)
        self.assertEqual(self.db.list_backups(TableName=table)["BackupSummaries"], [])
        [kept] = self.db.list_backups(TableName=table, BackupType="SYSTEM")["BackupSummaries"]
        self.assertEqual(kept["BackupName"], table + "$DeletedTableBackup")
        details = self.db.describe_backup(BackupArn=kept["BackupArn"])["BackupDescription"]["BackupDetails"]
        self.assertEqual((details["BackupType"], details["BackupStatus"]), ("SYSTEM", "AVAILABLE"))
        self.check_refused(call("DeleteBackup", {"BackupArn": kept["BackupArn"]}), "ValidationException")
        self.db.restore_table_from_backup(BackupArn=kept["BackupArn"], TargetTableName=table)
        settled(table)
        self.assertEqual(items_of(table), last)
        # The name has another table now.
        again = self.restored(SourceTableName=table, RestoreDateTime=kept["BackupCreationDateTime"])
        self.assertEqual(items_of(again["TableName"]), last)

    def test_the_latest_time_of_a_deleted_table_is_refused_beside_an_unreadable_archive(self):
        states = archives() / "archives/09999999999999-00000000/state"
        states.mkdir(parents=True)
        self.addCleanup(shutil.rmtree, states.parent)
        (states / f"{1:020}-{1:010}.json").write_text("it may be of a later table with that name")
        request = dict(SourceTableName=self.deleted, UseLatestRestorableTime=True, TargetTableName="guessed")
        self.assertIn(states.parent.name, str(call("RestoreTableToPointInTime", request).json))
        self.assertNotIn("guessed", self.db.list_tables()["TableNames"])

    def test_the_command_line_exports_a_past_time(self):
        past = ("--at", utc(self.before), "--archive", archives())
        self.assertEqual(in_order(map(json.loads, do("--typed", "export", self.deleted, *past).splitlines())), self.good)
        folder = new_folder()
        made = said("export", self.table, folder, "--format", "dynamodb", *past)
        self.assertEqual(read_export(folder, f"AWSDynamoDB/{made['id']}/manifest-summary.json"), self.good)
        self.check_fails(2, "--archive", "export", self.table, "--at", "latest")

    def test_wrong_restores_are_refused(self):
        earliest, _ = window_of(self.table)
        source, latest = dict(SourceTableName=self.table), dict(UseLatestRestorableTime=True)
        for code, request in (("InvalidRestoreTimeException", dict(source, RestoreDateTime=earliest - 1)),
                              ("InvalidRestoreTimeException", dict(source, RestoreDateTime=time.time() + 600)),
                              ("InvalidRestoreTimeException", dict(source, RestoreDateTime=1e300)),
                              ("InvalidRestoreTimeException", dict(SourceTableName=self.deleted, RestoreDateTime=-5)),
                              ("PointInTimeRecoveryUnavailableException", dict(latest, SourceTableName=self.hash_table)),
                              ("TableNotFoundException", dict(latest, SourceTableName="absent")),
                              ("TableAlreadyExistsException", dict(source, **latest, TargetTableName=self.other)),
                              ("ValidationException", source), ("ValidationException", latest),
                              ("ValidationException", dict(source, **latest, RestoreDateTime=self.before))):
            with self.subTest(request):
                self.check_refused(call("RestoreTableToPointInTime", {"TargetTableName": "refused", **request}), code)
        self.assertNotIn("refused", self.db.list_tables()["TableNames"])

    def test_a_past_time_is_exported(self):
        self.assertEqual(self.exported(self.table, self.before), self.good)
        self.assertEqual(self.exported(self.deleted, self.after), self.bad)
        with self.refused("InvalidExportTimeException", re.compile("EarliestRestorableDateTime")):
            self.exported(self.table, self.before - 3600)

    def test_an_export_waits_for_a_time_that_is_not_archived_yet(self):
        self.assertEqual(self.exported(self.table, math.ceil(time.time()) + 1), self.bad)

    def test_switching_off_and_on_begins_a_new_window(self):
        table = filled(self.good)
        self.assertEqual(switch_recovery(table, True)["RecoveryPeriodInDays"], 35)
        earliest, latest = window_of(table)
        self.assertEqual(switch_recovery(table, True, RecoveryPeriodInDays=2)["RecoveryPeriodInDays"], 2)
        self.assertEqual(window_of(table, latest + 1)[0], earliest, "another length keeps the window")
        self.assertEqual(switch_recovery(table, False), {"PointInTimeRecoveryStatus": "DISABLED"})
        do("table", "update", table, "--recovery", "3 Days")
        self.assertGreater(window_of(table)[0], latest)
        self.assertEqual(said("table", "describe", table)["recovery_days"], 3)
        self.assertEqual(len(listed(table)), 2)
        for wrong in ("0", "36d", "24h", ""):
            self.check_fails(2, "1d to 35d", "table", "update", table, "--recovery", wrong)

    def test_the_command_line_tells_the_time_back_and_restores_several_tables(self):
        local = datetime.datetime.fromtimestamp(self.before, datetime.timezone(datetime.timedelta(hours=9)))
        names = [unique("table"), unique("table")]
        done = cluster().run("backup", "restore", archives(), "--quiet", "--at", local.strftime("%Y-%m-%d %I:%M:%S %p"),
                             "--table", f"{self.table}={names[0]}", "--table", f"{self.other}={names[1]}", TZ="Asia/Tokyo")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn(f"the time is {utc(self.before)} (UTC)", done.stderr)
        self.assertEqual([items_of(name) for name in names], [self.good, self.good])

    def test_the_command_line_waits_for_the_archive(self):
        name = unique("table")
        do("backup", "restore", archives(), "--at", "0 seconds ago", "--table", f"{self.table}={name}")
        self.assertEqual(items_of(name), self.bad)

    def test_the_command_line_says_what_is_wrong(self):
        restore = ("backup", "restore", archives(), "--table", self.table, "--at")
        self.check_fails(2, "is no time", *restore, "teatime")
        self.check_fails(2, "is empty", *restore, "")
        self.check_fails(1, "add --at TIME", *restore[:-1])
        self.check_fails(0, "there is no archive in", "backup", "windows", archives() / "mistyped")
        self.check_fails(1, f"its archive reaches from {utc(window_of(self.table)[0])}", *restore, "2 days ago")
        self.check_fails(1, "--table NAME=NEW", *restore, "latest")
        self.check_fails(1, "has no archive from cluster xyz", *restore, "latest", "--cluster", "xyz")

    def test_a_damaged_file_is_found_before_a_table_is_made(self):
        table = filled(self.good, "--recovery", "1")
        window_of(table)
        self.put(table, p="late")
        second = next_second()
        window_of(table, second)
        arguments = (archives(), "--at", utc(second))
        self.assertEqual(said("backup", "verify", *arguments, "--table", table), dict(moment=utc(second), tables=[table]))
        changes = max(pathlib.Path(listed(table)[0]["path"]).glob("changes/*/*.gz"))
        changes.write_bytes(changes.read_bytes()[:-1])
        self.check_fails(1, changes.name, "backup", "verify", *arguments, "--table", table)
        self.check_fails(1, changes.name, "backup", "restore", *arguments, "--table", f"{table}=damaged")
        self.assertNotIn("damaged", self.db.list_tables()["TableNames"])
        wait_for(lambda: listed(table)[0]["state"] == "damaged")

    def test_every_node_tells_the_window_and_one_tells_the_age(self):
        def nodes_with(line):
            return sum(line in cluster().metrics(node) for node in range(NODES))
        self.assertEqual(nodes_with(f'fastpath_archive_window_seconds{{table="{self.table}"}} {7 * 86400}\n'), NODES)
        wait_for(lambda: nodes_with(f'fastpath_archive_age_seconds{{table="{self.table}"}}') == 1)
        wait_for(lambda: nodes_with(f'_seconds{{table="{self.deleted}"}}') == 0)
