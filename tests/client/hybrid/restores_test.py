"""No way to restore or import a mapping's table brings a deleted row back."""

import subprocess

import drafts
import pair
import seeded

PROTECTED = seeded.BEHIND + "protect = true\n"
NEIGHBOUR = '[[mapping]]\nname = "neighbour"\nfrom = "recovered"\nkey = { id = "{id}" }\natomic = true\n'
MINE = {"id": 99, "mine": "a program's item"}
LIKE_A_ROW = {"id": 98, "title": "a program's item"}


class Restores(seeded.Case):
    off = seeded.DEFAULTS

    def fastpath(self, *arguments):
        self.world.fastpath.do(*(str(each).replace("@", self.name) for each in arguments))

    def lose(self, key):
        """Deletes a row, and then the table while no daemon runs."""
        self.sql(f"DELETE FROM @ WHERE id = {key}")
        self.wait()
        self.daemon.end()
        self.fastpath("table", "delete", "@")

    def await_stop(self, words):
        pair.eventually("the mapping stops", lambda: words in self.daemon.run("wait", "--timeout", "1").stderr)

    def import_again(self, *changes):
        """Makes the table again from its export, after these statements."""
        file = self.world.folder / f"{self.name}.json"
        file.unlink(missing_ok=True)
        self.fastpath("export", "--quiet", "@", file)
        self.daemon.end()
        self.sql(";".join(changes))
        self.fastpath("table", "delete", "@")
        self.fastpath("table", "create", "@", "--partition-key", "id:N")
        self.fastpath("import", "@", file)
        self.daemon.start()

    def assert_rows_and(self, *others):
        self.assertEqual(self.world.fastpath.items(self.name), sorted(self.world.postgres.rows(self.name) + pair.normal(others)))

    def test_the_daemon_waits_for_a_table_with_recovery(self):
        self.begin("recovered", PROTECTED + "atomic = true\n" + NEIGHBOUR)
        self.table.put_item(Item=MINE)
        self.fastpath("table", "update", "@", "--recovery", "1d")
        self.wait()
        api = drafts.sdk(self.world)
        pair.eventually("it can be restored", lambda: "LatestRestorable" in str(api.describe_continuous_backups(TableName=self.name)))
        self.fastpath("--timeout", pair.PATIENCE_S, "table", "delete", "@")
        self.sql("DELETE FROM @ WHERE id = 2")
        self.assertIn("had point-in-time recovery", self.daemon.run("wait").stderr)
        self.daemon.do("wait", "--mapping", "neighbour", "--timeout", "60")
        self.assertEqual(self.world.fastpath.items("neighbour"), self.world.postgres.rows(self.name))
        self.daemon.end()
        self.daemon.start()
        pair.eventually("the next daemon waits too", lambda: self.daemon.count("mapping_stopped") == 2)
        self.fastpath("backup", "restore", self.world.fastpath.data / "backup", "--at", "latest", "--table", "@")
        self.daemon.do("wait", "--timeout", "60")
        self.assert_rows_and(MINE)

    def test_a_backup_from_before_a_migration_beside_a_running_daemon(self):
        self.begin("awaited", "protect = true\n")
        folder = self.world.fastpath.data / "awaited"
        self.table.put_item(Item=MINE)
        self.fastpath("backup", "create", folder, "--table", "@")
        self.fastpath("table", "delete", "@")
        pair.eventually("the daemon tells of the loss", lambda: self.daemon.said("from the rows alone"))
        self.wait()
        self.sql("ALTER TABLE @ DROP title; DELETE FROM @ WHERE id = 2")
        self.edit_config("protect", "await_restore = true\nprotect")
        self.wait()
        for options in ((), ("--plain",)):
            self.fastpath("table", "delete", "@")
            pair.eventually("the mapping stops", lambda: "await_restore" in self.daemon.run("wait").stderr)
            self.fastpath("backup", "restore", folder, *options)
            self.wait()
            if options:
                self.assertTrue(self.daemon.said("no longer mapped (title)"))
                self.assertIn("no former attribute", self.daemon.run("backfill", self.name, "--remove", "mine").stderr)
                self.daemon.do("backfill", self.name, "--adopt", "--remove", "title")
            self.assert_rows_and(MINE)

    def test_backups_with_and_without_fences(self):
        self.begin("saved", "protect = false\n", rows=5)
        folder, api = self.world.fastpath.data / "saved", drafts.sdk(self.world)
        for item in (MINE, LIKE_A_ROW):
            self.table.put_item(Item=item)
        self.fastpath("backup", "create", folder, "--table", "@")
        arn = api.create_backup(TableName=self.name, BackupName="saved")["BackupDetails"]["BackupArn"]
        pair.eventually("the backup is made", lambda: "AVAILABLE" in str(api.describe_backup(BackupArn=arn)))
        self.assertIn("stop its daemons", self.world.fastpath.run("backup", "restore", folder).stderr)
        self.lose(1)
        self.fastpath("backup", "restore", folder)
        self.start()
        self.assert_rows_and(MINE, LIKE_A_ROW)

        self.lose(2)  # The pair's state is lost too, as with a whole cluster.
        self.fastpath("table", "delete", "fastpath_pair")
        self.fastpath("backup", "restore", folder, "--plain")
        self.assertIn("3 such items: 3 without a row", self.daemon.run("run").stderr)
        self.daemon.do("backfill", self.name, "--adopt")
        self.start()
        self.assert_rows_and(MINE)
        self.table.put_item(Item=LIKE_A_ROW)  # Only one sweep adopts.
        self.daemon.do("backfill", self.name)
        self.assert_rows_and(MINE, LIKE_A_ROW)

        api.restore_table_from_backup(TargetTableName="beside", BackupArn=arn)
        self.daemon.end()
        self.edit_config('from = "', 'into = "beside"\nfrom = "')
        self.daemon.start()
        self.await_stop("3 such items: 3 without a row")
        self.daemon.do("backfill", self.name, "--adopt")
        self.assertEqual(self.world.fastpath.items("beside"), sorted(self.world.postgres.rows(self.name) + pair.normal([MINE])))

    def test_the_daemon_leaves_an_unfinished_restore_alone(self):
        self.make("slow", "protect = true\n", rows=20)
        self.sql("UPDATE @ SET note = repeat('x', 100000)")
        self.start()
        fastpath = self.world.fastpath
        restore = ("backup", "restore", fastpath.data / "slow", "--plain")
        self.fastpath("backup", "create", fastpath.data / "slow", "--table", "@")
        self.lose(1)
        with subprocess.Popen([pair.BIN / "fastpath", "--endpoints", f"127.0.0.1:{fastpath.port}", *restore, "--rate", "0.01"]) as slow:
            try:
                pair.eventually("the restore has begun", lambda: fastpath.run("table", "describe", self.name).returncode == 0)
            finally:
                slow.kill()
        self.daemon.start()
        pair.eventually("the mapping stops", lambda: self.daemon.said("is being restored"))
        self.fastpath(*restore)
        self.wait()
        self.assert_rows_and()

    def test_imports(self):
        self.begin("imported", "")
        file = self.world.folder / "items.json"
        self.fastpath("export", "--quiet", "@", file)
        self.lose(1)
        self.sql("ALTER TABLE @ ADD later int")
        self.fastpath("table", "create", "@", "--partition-key", "id:N")
        self.fastpath("import", "@", file)
        self.daemon.start()
        self.await_stop("1 such item: 1 without a row, for example id=1")
        self.daemon.do("backfill", self.name, "--adopt")
        self.assert_rows_and()
        self.fastpath("import", "@", file)
        self.assertIn("has 1 item with mapped attributes and no row", self.daemon.run("verify").stderr)
        self.daemon.do("backfill", self.name, "--adopt")
        self.assert_rows_and()

    def test_an_import_erases_no_item_of_a_program(self):
        self.begin("exported", "protect = false\n", rows=700)
        self.table.put_item(Item=MINE | {"id": 999})
        self.import_again()
        self.wait()  # Nothing can be lost.
        programs = [MINE | {"id": 999}, LIKE_A_ROW | {"id": 998}, {"id": 997}]
        for item in programs:
            self.table.put_item(Item=item)
        self.import_again("UPDATE @ SET title = 'second' WHERE id = 1")
        self.await_stop("3 such items: 2 without a row")
        told = self.daemon.run("wait").stderr
        for words in ("1 with values that the row lacks, for example id=1", "backfill exported --adopt", "allow-overwrite exported"):
            self.assertIn(words, told)
        self.daemon.do("allow-overwrite", self.name)
        self.wait()
        self.assert_rows_and(*programs)

    def test_a_restore_erases_no_item_of_a_program(self):
        for name, rules, item in (("open", "protect = false\n", LIKE_A_ROW), ("guarded", "protect = true\n", {"id": 97})):
            self.begin(name, rules)
            self.table.put_item(Item=item)
            self.fastpath("backup", "create", self.world.fastpath.data / name, "--table", "@")
            self.daemon.end()
            self.fastpath("table", "delete", "@")
            self.fastpath("backup", "restore", self.world.fastpath.data / name, "--plain")
            self.daemon.start()
            self.await_stop(f"1 such item: 1 without a row, for example id={item['id']}")
            self.assert_rows_and(item)

    def test_only_an_operator_removes_protected_items_of_unknown_origin(self):
        self.make("unknown", PROTECTED)
        self.fastpath("table", "create", "@", "--partition-key", "id:N")
        self.table.put_item(Item=LIKE_A_ROW | {"note": "a draft"})
        self.daemon.add_row_ids(self.sql)
        self.daemon.do("allow-overwrite", self.name)
        self.start()
        pair.eventually("the daemon reports it", lambda: self.daemon.said("rows_differ"))
        self.assertEqual(self.daemon.run("verify", "--repair").returncode, 1)
        self.assertEqual(self.item(98), LIKE_A_ROW | {"note": "a draft"})
        self.daemon.do("verify", "--repair", "--remove-unknown", "--strict")
        self.assert_rows_and()

    def test_the_rows_of_another_pair_are_spared(self):
        self.begin("shared", "protect = true\n")
        self.sql("CREATE TABLE shard (LIKE @ INCLUDING ALL); INSERT INTO shard VALUES (7, 'other')")
        self.world.daemon("shard", '[[mapping]]\nname = "shard"\nfrom = "shard"\ninto = "shared"\nkey = { id = "{id}" }\n'
                                   "protect = true\nshared_table = true\n").start()
        pair.eventually("the other pair's row arrives", lambda: self.item(7))
        self.daemon.do("verify", "--repair")
        self.assert_rows_and({"id": 7, "title": "other"})

    def test_a_renamed_mapping_removes_the_items_of_its_old_name(self):
        self.begin("renamed", "")
        self.table.put_item(Item=LIKE_A_ROW)
        self.daemon.end()
        self.sql("DELETE FROM @ WHERE id = 2")
        self.edit_config('name = "renamed"', 'name = "anew"\ninto = "renamed"')
        self.start()
        self.assert_rows_and(LIKE_A_ROW)


if __name__ == "__main__":
    drafts.main()
