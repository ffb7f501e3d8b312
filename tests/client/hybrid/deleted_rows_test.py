"""A deleted row's drafts go with it, and never reach the next row of its key."""

import contextlib
import json
import time
import urllib.request

import both_stores
import drafts
import pair
import seeded

# Write-behind makes one pass when the daemon starts, and then leaves the drafts owed.
LATE = seeded.SEEDS.replace("= 20", "= 3600000")
ENDS = LATE + "delete_ends_drafts = true\n"


class DeletedRows(seeded.Case):
    off = seeded.DEFAULTS

    def begin_late(self, name, rules=ENDS, rows=3):
        self.make(name, rules, rows)
        self.start()
        address = self.daemon.config.read_text(encoding="utf-8").split('listen = "')[1].split('"')[0]
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        pair.eventually("write-behind has made its pass",
                        lambda: f'owed_rows{{table="{name}"}}' in direct.open(f"http://{address}/metrics").read().decode())

    def save(self, *keys, note="secret"):
        for key in keys:
            self.table.update_item(Key={"id": key}, AttributeUpdates={"note": {"Value": note}})

    def expire(self, key):
        self.table.update_item(Key={"id": key}, AttributeUpdates={"until": {"Value": int(time.time()) - 60}})

    def claim(self, key):
        item = self.table.get_item(Key={"id": key}, ConsistentRead=True, ProjectionExpression="#v",
                                   ExpressionAttributeNames={"#v": "fastpath:version"})["Item"]
        return f"SELECT fastpath_pair.claim('@', ARRAY['{key}'], {item['fastpath:version']});"

    def listed(self, *options):
        rows = map(json.loads, self.daemon.run("owed", "--json", *options).stdout.splitlines())
        return sorted((int(row["key"]["id"]["N"]), row["values"]["note"]["S"]) for row in rows if "key" in row)

    def notes_after_inserting(self, *keys):
        """The notes of all rows, once new rows have these keys and nothing is owed."""
        self.sql("".join(f"INSERT INTO @ VALUES ({key}, 'second', 0, 'new');" for key in keys))
        self.wait()
        self.daemon.do("owed", "--write")
        self.wait()
        self.assert_equal_stores()
        return self.sql("SELECT coalesce(note, '-') FROM @ ORDER BY id").split()

    @contextlib.contextmanager
    def held(self, sql):
        self.sql(f"BEGIN; {sql}; PREPARE TRANSACTION 'held'")
        try:
            yield
        finally:
            self.sql("ROLLBACK PREPARED 'held'")

    def test_every_way_to_delete_ends_the_drafts(self):
        self.begin_late("ways", ENDS + 'atomic = true\nttl = { attribute = "until" }\n', rows=5)
        self.assertNotIn("delete_ends_drafts", self.daemon.run("check").stdout)
        odd = "it's \0 \\ \u00fc \u20ac \U0001f600"
        self.save(1, note=odd)
        self.save(2, 3, 4, 5)
        self.expire(3)
        self.expire(5)
        self.sql("DELETE FROM @ WHERE id IN (1, 3); UPDATE @ SET id = 20 WHERE id = 2")
        self.wait()
        self.assertEqual(self.listed("--ended"), [(1, odd), (2, "secret"), (3, "secret")])
        self.save(3, note="after")  # After its cut.
        self.save(6, note="early")  # It never had a row.
        self.sql("TRUNCATE @")
        self.wait()
        self.assertEqual([key for key, _ in self.listed("--ended")], [1, 2, 3, 4, 5])
        self.assertEqual(sorted(item["id"] for item in self.table.scan()["Items"]), [3, 6])
        self.daemon.do("verify")
        self.assertEqual(self.notes_after_inserting(*range(1, 7)), ["new"] * 5 + ["early"])
        self.assertEqual(self.listed("--held"), [(3, "after")])

    def test_keys_reused_changes_nothing_for_the_daemon(self):
        self.begin_late("choice", ENDS + "# choice\n")

        def state():
            items = both_stores.dynamodb(self.world.fastpath).Table("fastpath_pair")
            record, definition = (items.get_item(Key={"key": f"choice/{name}"}, ConsistentRead=True)["Item"]
                                  for name in ("mapping/choice", "definition"))
            return record["run"], definition["mappings"]["text"]
        before = state()
        for key, (old, new) in enumerate([("# choice", "keys_reused = true"), ("reused = true", "reused = false")], 1):
            self.daemon.end()
            self.edit_config(old, new)
            self.save(key)
            self.sql(f"DELETE FROM @ WHERE id = {key}; INSERT INTO @ VALUES ({key}, 'second', 0, 'new')")
            self.start()
            self.assertEqual(state(), before)
        self.assertEqual(self.listed("--held"), [(1, "secret"), (2, "secret")])

    def test_without_the_setting_only_written_drafts_go(self):
        self.begin_late("unset", LATE)
        self.save(1, 2, 3)
        self.sql(f"BEGIN; {self.claim(1)} UPDATE @ SET note = 'secret' WHERE id = 1; COMMIT; DELETE FROM @ WHERE id < 3;"
                 f"BEGIN; {self.claim(3)} DELETE FROM @ WHERE id = 3; INSERT INTO @ VALUES (3, 'second', 0, 'new'); COMMIT")
        self.wait()
        self.assertIsNone(self.item(1))
        self.assertEqual(self.notes_after_inserting(1, 2), ["new", "secret", "new"])
        self.save(9)
        self.daemon.run("owed", "--write")
        self.daemon.do("owed", "--discard", self.name)
        self.assertIn("id=9: the item's row is gone", self.daemon.run("verify").stdout)
        self.daemon.do("verify", "--repair", "--remove-unknown")
        self.assert_equal_stores()

    def test_switching_the_setting_on_ends_the_drafts_of_earlier_deletions(self):
        self.begin_late("switched", LATE)
        self.save(1, 2, 3)
        self.sql("DELETE FROM @ WHERE id < 3")
        self.wait()
        self.save(2, 4, note="after")
        self.edit_config(LATE, ENDS)
        pair.eventually("the item is gone", lambda: self.item(1) is None)
        self.assertEqual(self.listed("--ended"), [(1, "secret")])
        self.assertEqual(self.notes_after_inserting(1, 2, 4), ["new", "new", "secret", "after"])
        self.assertEqual(self.listed("--held"), [(2, "after")])

    def test_a_daemon_that_is_stopped_across_the_delete_and_the_insert(self):
        self.begin_late("stopped", rows=4)
        self.daemon.end()
        self.save(1, 2, 3)
        self.sql(f"BEGIN; {self.claim(1)} DELETE FROM @; COMMIT; INSERT INTO @ VALUES (1, '', 0, 'new'), (2, '', 0, 'new');"
                 "INSERT INTO fastpath_pair.ended (target, key, version, drafts, ended_at)"
                 " VALUES ('@', '{}', 1, '{}', now() - interval '8 days')")
        self.save(4, note="for the next row")
        self.start()
        pair.eventually("old drafts are deleted", lambda: not self.sql("SELECT id FROM fastpath_pair.ended WHERE version = 1"))
        self.assertEqual(self.listed("--ended"), [(3, "secret"), (4, "for the next row")])
        self.assertEqual(self.notes_after_inserting(3, 4), ["new"] * 4)
        self.assertEqual(self.listed("--held"), [(2, "secret")])  # Row 2 was back, without a claim.

    def test_no_state_of_an_item_has_a_new_row_and_an_old_draft(self):
        self.begin_late("ordered")
        self.world.fastpath.do("table", "update", self.name, "--stream", "new")
        hidden = "ALTER PUBLICATION @ DROP TABLE @; DELETE FROM @"  # It leads to a blind repair.
        for number, (before_save, removal) in enumerate((("", "TRUNCATE @"), ("", hidden), ("DELETE FROM @", ""))):
            self.sql(before_save)
            self.wait()
            self.save(1)
            if removal:
                self.daemon.do("owed", "--write")
                self.wait()
            self.daemon.end()
            self.sql(f"{removal}; INSERT INTO @ VALUES (1, 'row {number}', 0, 'new')")
            self.start()
            self.assertEqual(self.item(1)["note"], "new")
            states = self.world.fastpath.run("stream", "tail", self.name, "--from-start", "--no-follow").stdout.splitlines()
            of_row = [state for state in states if f"row {number}" in state]
            self.assertTrue(of_row)
            self.assertEqual([state for state in of_row if "secret" in state], [])

    def test_a_crash_repeats_a_deletion_with_its_first_cut(self):
        self.begin_late("crashed", rows=4)
        self.save(1, 2, 3, 4)
        self.daemon.do("owed", "--write")
        for statement, ended, later in (("DELETE FROM @ WHERE id < 3", 1, 2), ("TRUNCATE @", 3, 4)):
            with self.held("SELECT FROM fastpath_pair.versions WHERE target = '@' FOR UPDATE"):
                self.save(ended, later, note="before")
                self.sql(statement)
                pair.eventually("the deletions arrive", lambda: all("title" not in self.item(key) for key in (ended, later)))
                self.save(later, note="after")
                self.daemon.kill()
                self.world.fastpath.do("item", "delete", "fastpath_pair", "--key", f'"{self.name}/lease"')
            self.start()
            self.assertIsNone(self.item(ended))
        self.assertEqual(self.listed("--ended"), [(1, "before"), (3, "before")])
        # A deposed daemon's write of an ended draft would be stale.
        self.assertEqual(self.sql("SELECT fastpath_pair.claim('@', ARRAY[key #>> '{id,N}'], version)"
                                  " FROM fastpath_pair.ended WHERE target = '@'").split(), ["f", "f"])
        self.assertEqual(self.notes_after_inserting(1, 2, 3, 4), ["new"] * 4)
        self.assertEqual(self.listed("--held"), [(2, "after"), (4, "after")])

    def test_a_copy_ends_the_drafts_of_a_delete_that_a_row_filter_has_hidden(self):
        self.begin_late("filtered")
        self.save(1, 2)
        self.sql("BEGIN; ALTER PUBLICATION @ SET TABLE @ WHERE (id > 2); COMMIT; DELETE FROM @ WHERE id = 1;"
                 "ALTER PUBLICATION @ SET TABLE @")
        self.wait()
        self.assertEqual(self.listed("--ended"), [(1, "secret")])
        self.assertEqual(self.notes_after_inserting(1), ["new", "secret", "-"])

    def test_a_changed_file_hides_no_reuse_of_a_key(self):
        self.begin_late("edited")
        for key, old, new in ((1, 'name = "edited"', 'name = "anew"\ninto = "edited"'), (2, '"note" }', '"note", more = "more" }')):
            self.save(key)
            self.daemon.do("owed", "--write")
            self.daemon.end()
            self.sql(f"DELETE FROM @ WHERE id = {key}; INSERT INTO @ VALUES ({key}, 'second', 0, 'new')")
            if "more" in new:
                self.sql("ALTER TABLE @ ADD more text")
                self.table.update_item(Key={"id": 3}, AttributeUpdates={"more": {"Value": "the only copy"}})
            self.edit_config(old, new)
            self.start()
            self.assertEqual(self.item(key)["note"], "new")
        self.assertEqual(self.item(3)["more"], "the only copy")

    def test_the_record_of_an_earlier_release_hides_no_reuse_of_a_key(self):
        self.begin_late("earlier")
        for key, change in enumerate(("slot", "stop", "rename"), 1):
            self.save(key)
            self.daemon.do("owed", "--write")
            self.daemon.end()
            self.world.fastpath.do("item", "update", "fastpath_pair", "--key", '"earlier/mapping/earlier"', "--if-exists",
                                   "--update", "REMOVE seeded")
            self.sql(f"DELETE FROM @ WHERE id = {key}; INSERT INTO @ VALUES ({key}, 'second', 0, 'new')")
            if change == "slot":
                pair.eventually("the slot is gone", lambda: self.sql(
                    "SELECT 'dropped', pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active"))
            elif change == "stop":
                self.sql("ALTER TABLE @ RENAME TO away")
                self.daemon.start()
                pair.eventually("the mapping stops", lambda: self.daemon.said("mapping_stopped"))
                self.daemon.end()
                self.sql("ALTER TABLE away RENAME TO @")
            else:
                self.edit_config('name = "earlier"', 'name = "later"\ninto = "earlier"')
            self.start()
            self.assertEqual(self.item(key)["note"], "new", change)

    def test_a_mapping_that_is_stopped_at_a_failover_keeps_the_lost_drafts(self):
        self.begin_late("lost", ENDS + '[[mapping]]\nname = "lost_near"\nfrom = "lost"\nkey = { id = "{id}" }\n')
        standby = pair.Postgres(self.world.folder / "standby", next(self.world.ports), self.world.postgres)
        self.addCleanup(standby.stop)
        self.addCleanup(self.daemon.kill)
        standby.run("SELECT pg_promote(); ALTER TABLE lost RENAME note TO away")
        self.save(1)
        self.daemon.do("owed", "--write")
        self.daemon.end()
        self.edit_config(f"port={self.world.postgres.port}", f"port={standby.port}")
        self.daemon.start()
        pair.eventually("the mapping stops", lambda: self.daemon.said("mapping_stopped"))
        standby.run("ALTER TABLE lost RENAME away TO note")
        self.wait()
        self.assertEqual(self.item(1).get("note"), "secret")

    def test_a_restored_backup_ends_only_the_drafts_of_rows_that_it_had(self):
        self.begin_late("restored")
        self.sql("DELETE FROM @ WHERE id = 1")
        self.wait()
        self.daemon.end()
        self.save(1, 2)
        fastpath = self.world.fastpath
        fastpath.do("backup", "create", fastpath.data / "saved", "--table", self.name)
        fastpath.do("table", "delete", self.name)
        self.sql("DELETE FROM @ WHERE id = 2")
        fastpath.do("backup", "restore", fastpath.data / "saved")
        self.start()
        self.assertEqual(self.notes_after_inserting(1, 2), ["new", "new", "-"])
        self.assertEqual((self.listed("--held"), self.listed("--ended")), ([(1, "secret")], [(2, "secret")]))

    def test_check_prints_the_sql_for_ended_drafts(self):
        self.make("rights", ENDS)
        self.sql("DROP SCHEMA IF EXISTS fastpath_pair CASCADE; CREATE ROLE modest LOGIN REPLICATION")
        self.edit_config("user=pair", "user=modest")
        self.assertIn("may not make the table fastpath_pair.ended", self.daemon.run("check").stdout)
        self.sql(self.daemon.run("check", "--script").stdout)
        self.daemon.do("check")
        self.start()
        with self.held("SELECT FROM @ FOR UPDATE"):
            self.save(1)
            self.daemon.end()
        self.sql("DELETE FROM @")
        self.start()
        self.assertEqual(self.listed("--ended"), [(1, "secret")])


if __name__ == "__main__":
    drafts.main()
