"""`fastpath backup` and `fastpath export --format dynamodb`."""

import base64
import contextlib
import functools
import gzip
import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess

from botocore.exceptions import ClientError

from harness import Cluster, GatewayTest, cluster, unique, wait_for
from saved import do, filled, items_of, new_folder, numbered, read_export, run, said

EVERY_TYPE = {"p": {"S": "\ufeffevery\n\0\"type\u2028\U0001f600"}, "Item": {"M": {"S": {"S": ""}}}, "b": {"B": "AP8K"},
              "wide": {"N": "-1234567890123456789012345678901234567.8"}, "tiny": {"N": "1E-130"},
              "l": {"L": [{"NULL": True}, {"BOOL": False}, {"L": []}, {"B": ""}]}, "ss": {"SS": ["", "a"]},
              "ns": {"NS": ["1", "9E+125"]}, "bs": {"BS": ["AA=="]}}


def noise(key):
    return {"p": {"S": key}, "v": {"B": base64.b64encode(os.urandom(20_000)).decode()}}


@functools.cache
def large_table():
    """The tests share it, so none may change it."""
    return filled(numbered(2000, 1000))


def back_up(table, folder=None, *options):
    return pathlib.Path(said("backup", "create", folder or new_folder(), "--table", table, *options)["path"])


def rewrite_manifest(backup, pattern, replacement):
    manifest = backup / "backup.json"
    contents = re.sub(pattern, replacement, json.dumps(json.loads(manifest.read_text())["contents"]))
    manifest.write_text(f'{{"md5":"{hashlib.md5(contents.encode()).hexdigest()}","contents":{contents}}}\n')


def paths_in(folder):
    return [pathlib.Path(each["path"]) for each in said("backup", "list", folder)]


@contextlib.contextmanager
def killed_at_the_end(*arguments):
    with subprocess.Popen(cluster().command(*arguments), stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def interrupt(table, folder):
    """Kills a backup when it has a whole file, and returns its path."""
    with killed_at_the_end("backup", "create", folder, "--table", table, "--rate", "0.1"):
        wait_for(lambda: any(each["state"] == "running" and each.get("items") for each in said("backup", "list", folder)))
    return paths_in(folder)[-1]


class BackupCommands(GatewayTest):
    def check_fails(self, arguments, words, code=1):
        done = run(*arguments)
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertIn(words, done.stderr)

    def put_the_deepest_item(self, table):
        for kind in ("M", "L"):
            deep = {"SS": ["end"]}
            with contextlib.suppress(ClientError):
                while True:
                    deep = {kind: {"in": deep} if kind == "M" else [deep]}
                    self.db.put_item(TableName=table, Item={"p": {"S": kind}, "deep": deep})

    def test_a_table_moves_to_a_smaller_cluster_with_all_it_has(self):
        odd = [EVERY_TYPE, {"p": {"S": "large"}, "v": {"S": "\1" * 409_000}}, {"p": {"S": "old"}, "n": {"S": "text"}}]
        table = filled(numbered(3000) + odd, "--ttl", "until", "--protect", "--tag", "a=b", "--stream", "both")
        self.put_the_deepest_item(table)
        do("table", "add-index", table, "by_n", "--partition-key", "n:N")
        folder = new_folder()
        self.assertIn(table, said("backup", "create", folder)["tables"])
        other = Cluster(1, "--groups", "3")
        self.addCleanup(other.finish, keep_data=False)
        self.assertEqual(said("backup", "restore", folder, "--table", table, on=other)["items"], 3005)
        self.assertEqual(items_of(table, other), items_of(table))
        was, now = (said("table", "describe", table, on=each) for each in (cluster(), other))
        for setting in ("state", "ttl_attribute", "deletion_protection", "tags"):
            self.assertEqual(now[setting], was[setting])
        self.assertEqual(now["stream"]["view"], was["stream"]["view"])
        self.assertEqual(do("item", "scan", table, "--index", "by_n", on=other).count("\n"), 3000)

        do("backup", "create", folder, "--keep", "1", on=other)
        self.assertEqual(len(said("backup", "list", folder)), 2, "a new cluster spares the old one's backups")
        self.check_fails(["backup", "restore", folder], "different clusters or tables")

    def test_damage_is_refused_before_anything_is_written(self):
        table, copy = filled(numbered(50), "--write-behind", "v"), unique("copy")
        backup = back_up(table)
        restore = ["backup", "restore", backup, "--table", f"{table}={copy}"]
        files = [file for file in backup.rglob("*") if file.is_file() and file.name != "_started"]
        self.assertGreaterEqual(len(files), 7)
        for file in files:
            whole = file.read_bytes()
            middle = len(whole) // 2
            damaged = [whole[:middle] + bytes([whole[middle] ^ 1]) + whole[middle + 1:], whole[:-1], b"", None]
            if file.suffix == ".gz":
                damaged.append(gzip.compress(gzip.decompress(whole).replace(b'"x"', b'"y"')))
            for contents in damaged:
                file.unlink() if contents is None else file.write_bytes(contents)
                self.check_fails(["backup", "verify", backup], file.name)
                self.check_fails(restore, file.name)
            file.write_bytes(whole)
        self.assertNotIn(copy, do("table", "list"))
        do(*restore)
        self.check_fails(restore, "exists already")

    def test_a_manifest_names_no_file_outside_its_backup(self):
        backup = back_up(filled([]))
        rewrite_manifest(backup, "data/", "../../../")
        self.check_fails(["backup", "verify", backup], "wrong files")

    def test_a_killed_backup_and_a_killed_restore_go_on(self):
        items, folder = numbered(2000, 1000), new_folder()
        table = filled(items)
        interrupt(table, folder)
        (begun,) = said("backup", "list", folder)
        self.assertEqual(begun["state"], "interrupted")
        self.check_fails(["backup", "restore", begun["path"]], "unfinished")
        do("table", "delete", table)  # The pins still have it.
        self.assertRegex(run("backup", "create", folder, "--table", table).stderr, f"after {begun['items']} items")
        self.assertEqual([(each["state"], each["moment"]) for each in said("backup", "list", folder)],
                         [("complete", begun["moment"])])

        with killed_at_the_end("backup", "restore", folder, "--rate", "0.01"):
            wait_for(lambda: re.search(f"{table} .*RESTORING", do("table", "list")))
        self.assertEqual(self.db.describe_table(TableName=table)["Table"]["TableStatus"], "CREATING")
        with self.refused("ResourceNotFoundException"):
            self.put(table, p="early")
        self.check_fails(["backup", "restore", folder, "--plain"], "exists already")
        do("backup", "restore", folder)
        self.assertEqual(items_of(table), items)

    def test_a_schedule_keeps_the_newest_of_its_own_backups(self):
        table, folder = filled(numbered(3)), new_folder()
        others = back_up(filled([]), folder)
        renamed = shutil.move(back_up(table, folder), folder / "before-the-upgrade")
        first = back_up(table, folder)
        arguments = ["--json", "backup", "create", folder, "--table", table, "--keep", "2", "--every"]
        with killed_at_the_end(*arguments, "8000h") as schedule:
            self.assertNotIn(said("backup", "verify", first)["moment"][:7], schedule.stderr.readline())
        with killed_at_the_end(*arguments, "1s") as schedule:
            for _ in range(2):
                self.assertEqual(json.loads(schedule.stdout.readline())["items"], 3)
        self.assertFalse(first.exists())
        first.with_suffix(".deleted").mkdir(exist_ok=True)  # As after a crash.
        last = [back_up(table, folder, "--keep", "2") for _ in range(2)]
        self.assertEqual(paths_in(folder), [others, *last])
        self.assertFalse(first.with_suffix(".deleted").exists())
        do("backup", "verify", renamed)

    def test_a_backup_that_cannot_be_deleted_neither_hurries_the_schedule_nor_shields_older_ones(self):
        table, folder = filled([]), new_folder()
        older, stuck = back_up(table, folder), back_up(table, folder)
        for backup in (older, stuck):
            rewrite_manifest(backup, r'"moment": "\d+"', '"moment": "1000000"')
        (stuck / "_started").unlink()
        (stuck / "_started").mkdir()
        with killed_at_the_end("backup", "create", folder, "--table", table, "--keep", "1", "--every", "8000h") as schedule:
            lines = iter(schedule.stderr)
            next(lines)
            said_until_the_next = [next(lines)]
            while "the next backup begins" not in said_until_the_next[-1]:
                said_until_the_next.append(next(lines))
        made = said("backup", "list", folder)[-1]
        self.assertNotIn(made["moment"][:7], said_until_the_next[-1])
        self.assertIn(str(stuck), "".join(said_until_the_next))
        self.assertEqual(paths_in(folder), [stuck, pathlib.Path(made["path"])])
        self.check_fails(["backup", "create", folder, "--table", table, "--keep", "1"], str(stuck))

    def test_a_new_backup_does_not_take_the_id_of_a_half_deleted_one(self):
        table, folder = filled([]), new_folder()
        doomed = back_up(table, folder)
        doomed.with_suffix(".deleted").touch()
        (doomed / "backup.json").unlink()
        shutil.rmtree(doomed / "tables")
        made = back_up(table, folder, "--keep", "1")
        self.assertEqual(list(folder.iterdir()), [made])

    def test_a_backup_displaces_no_newer_one(self):
        table, folder = large_table(), new_folder()
        slow = interrupt(table, folder)
        newer = pathlib.Path(shutil.move(back_up(table), folder))
        self.assertEqual(back_up(table, folder, "--keep", "1"), slow)
        self.assertEqual(paths_in(folder), [slow, newer])

    def test_a_backup_that_does_not_read_back_is_never_among_the_kept_ones(self):
        table, folder = large_table(), new_folder()
        good = back_up(table, folder)
        (interrupt(table, folder) / "tables" / table / "data/000001.json.gz").write_bytes(b"")
        self.check_fails(["backup", "create", folder, "--table", table, "--keep", "2"], "000001.json.gz")
        last = back_up(table, folder, "--keep", "2")
        self.assertEqual(paths_in(folder), [good, last])

    def test_a_backup_that_lacks_a_file_is_neither_offered_nor_counted_nor_deleted(self):
        table, folder = filled([]), new_folder()
        _, good, bad = (back_up(table, folder) for _ in range(3))
        next(bad.rglob("*.gz")).unlink()
        last = back_up(table, folder, "--keep", "2")
        self.assertEqual(paths_in(folder), [good, bad, last])
        self.assertEqual([each["state"] for each in said("backup", "list", folder)], ["complete", "damaged", "complete"])

    def test_a_backup_with_a_date_in_the_future_displaces_no_later_one(self):
        table, folder = filled([]), new_folder()
        made = back_up(table, folder)
        ahead = made.rename(folder / ("09" + made.name[2:]))
        rewrite_manifest(ahead, made.name, ahead.name)
        rewrite_manifest(ahead, r'"(moment|saved)": "\d', r'"\1": "9')
        with killed_at_the_end("backup", "create", folder, "--table", table, "--every", "8000h"):
            wait_for(lambda: [each["state"] for each in said("backup", "list", folder)] == ["complete"] * 2)
        later = min(paths_in(folder))
        self.assertEqual(said("backup", "verify", folder)["id"], later.name)
        last = back_up(table, folder, "--keep", "2")
        self.assertEqual(paths_in(folder), [later, last])

    def test_a_clock_alone_deletes_no_interrupted_backup(self):
        table, folder = large_table(), new_folder()
        begun = interrupt(table, folder)
        rewrite_manifest(begun, r'"saved": "\d+"', '"saved": "1"')
        unpinned = shutil.copytree(begun, folder / "00000000000001-00000001")
        rewrite_manifest(unpinned, begun.name, unpinned.name)
        back_up(table, folder)
        self.assertEqual(paths_in(folder), [begun])

    def test_an_export_spares_one_of_aws_in_the_same_folder(self):
        table, folder = filled(numbered(3)), new_folder()
        theirs = pathlib.Path(said("export", table, folder, "--format", "dynamodb")["path"])
        (theirs / "backup.json").unlink()
        do("export", filled([]), folder, "--format", "dynamodb")
        self.assertEqual(read_export(folder, theirs / "manifest-summary.json"), numbered(3))

    def test_master_keys_take_no_absent_volume_for_an_empty_one(self):
        keys, folder = new_folder() / "keys", new_folder()
        do("master-key", "add", keys)
        self.check_fails(["master-key", "list", keys, "--in", folder], "is mounted", code=0)
        (folder / "link").symlink_to(keys.parent / "unmounted")
        self.check_fails(["master-key", "list", keys, "--in", folder], "link")
        self.check_fails(["master-key", "add", folder / "link"], "link")

    def test_exports_and_backups_are_in_dynamodbs_format(self):
        table, folder = filled([noise(str(i)) for i in range(40)] + [EVERY_TYPE]), new_folder()
        export = said("export", table, folder, "--format", "dynamodb")["id"]
        self.assertEqual(read_export(folder, f"AWSDynamoDB/{export}/manifest-summary.json"), items_of(table))
        backup = back_up(table)
        self.assertEqual(read_export(backup.parent, backup / "tables" / table / "manifest-summary.json"), items_of(table))
        for source in (folder, backup):
            copy = filled([])
            do("import", copy, source)
            self.assertEqual(items_of(copy), items_of(table))

    def test_misuse(self):
        table, folder = filled([]), new_folder()
        self.check_fails(["backup", "create", folder, "--table", "missing"], "no usable table missing")
        self.assertEqual(list(folder.iterdir()), [])
        self.check_fails(["backup", "restore", folder], "nor a complete backup")
        self.check_fails(["backup", "list", folder / "none"], "cannot list")
        for option, wrong in (("--every", "often"), ("--keep", "0"), ("--rate", "-1")):
            self.check_fails(["backup", "create", folder, option, wrong], option, 2)
        self.check_fails(["export", table, "--format", "dynamodb"], "name a folder", 2)
        backup = back_up(table, folder)
        self.check_fails(["backup", "create", backup / "backup.json"], "Not a directory")
        self.check_fails(["backup", "restore", folder, "--table", "missing"], "has no table missing")
        self.check_fails(["backup", "restore", folder, "--table", f"{table}=a/b"], "Invalid table")
        self.check_fails(["backup", "restore", folder, *["--table", f"{table}=twice"] * 2], "two tables")
