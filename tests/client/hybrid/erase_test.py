"""`fastpath-pair erase` removes what the pair keeps of the given keys, and nothing of others."""

import json
import subprocess

import both_stores
import drafts
import pair
import seeded
from node_files import files_with


class Erase(seeded.Case):
    def save(self, key, note):
        self.table.update_item(Key={"id": key}, AttributeUpdates={"note": {"Value": note}})

    def kept(self):
        return [json.loads(line)["values"]["note"]["S"] for line in self.daemon.run("owed", "--ended").stdout.splitlines()]

    def holders(self, text):
        """Counts the nodes that have the text in a file."""
        return sum(bool(files_with(node, text)) for node in self.world.fastpath.data.glob("node?"))

    def snapshots(self):
        table = both_stores.dynamodb(self.world.fastpath).Table(f"{self.name}.snapshots")
        return sorted(item["note"] for item in table.scan(ConsistentRead=True)["Items"] if "note" in item)

    def keep_both_kinds(self):
        """Keys 1 and 2 get snapshots, a held draft and an ended one, and lose their rows."""
        self.daemon.end()
        for key, name in ((1, "ANN"), (2, "BOB")):
            self.save(key, f"{name}-HELD")
        self.sql("DELETE FROM @ WHERE id < 3; INSERT INTO @ (id) VALUES (1), (2)")
        self.start()
        self.drain()
        subprocess.run([pair.BIN / "hybrid_take_snapshots", self.daemon.config, self.name, "1", "ANN-FIRST", "1", "ANN-SECOND",
                        "2", "BOB-FIRST"], check=True)
        self.daemon.end()
        for key, name in ((1, "ANN"), (2, "BOB")):
            self.save(key, f"{name}-ENDED")
        self.sql("DELETE FROM @ WHERE id < 3")
        self.start()
        self.drain()

    def test_only_the_given_key_leaves_both_stores(self):
        self.begin("erased", seeded.BEHIND)
        self.keep_both_kinds()
        self.assertEqual(sorted(self.kept()), ["ANN-ENDED", "ANN-HELD", "BOB-ENDED", "BOB-HELD"])
        self.assertEqual(self.holders("ANN-"), 3)
        done = self.daemon.run("erase", "erased=1")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, "^removed ended drafts: 2, snapshots: 2\nerased on nodes 1, 2, 3\n")
        self.assertIn("remains: PostgreSQL", done.stdout)
        self.assertEqual((self.kept(), self.snapshots()), (["BOB-HELD", "BOB-ENDED"], ["BOB-FIRST"]))
        self.assertEqual((self.holders("ANN-"), self.holders("BOB-FIRST")), (0, 3))

    def test_a_sql_copy_that_has_left_the_file_is_named(self):
        self.make("copied", "")
        self.edit_config("[[mapping]]", '[sql]\ntables = ["copied"]\n[[mapping]]')
        self.start()
        pair.eventually("the copy is live", lambda: self.daemon.said("sql_copy_live"))
        self.edit_config('[sql]\ntables = ["copied"]\n', "")
        self.daemon.end()
        self.start()
        self.sql("DELETE FROM @ WHERE id = 1")
        self.wait()
        refused = self.daemon.run("erase", "copied=1")
        self.assertEqual((refused.returncode, "drop --sql copied" in refused.stderr), (1, True), refused.stderr)
        self.daemon.do("drop", "--sql", "copied")
        self.daemon.do("erase", "copied=1")

    def test_a_wrong_key_or_one_with_an_item_removes_nothing(self):
        self.begin("refused", seeded.BEHIND)
        self.daemon.end()
        self.save(1, "held")
        self.save(2, "ended")
        self.sql("DELETE FROM @ WHERE id < 3; INSERT INTO @ (id) VALUES (1)")
        self.start()
        self.drain()
        key_file = self.world.folder / "writer.key"
        self.world.fastpath.do("key", "create", "writer", "--read", "*", "--write", "*", "--out", key_file)
        for arguments, exit_code, words in ((["refused=1"], 1, "still has an item"), (["refused=one"], 2, "is a number"),
                                            (["other=1"], 2, "MAPPING=KEY"), (["--key-file", key_file], 1, "admin")):
            done = self.daemon.run("erase", "refused=2", *arguments)
            self.assertEqual((done.returncode, done.stdout), (exit_code, ""), done.stderr)
            self.assertIn(words, done.stderr)
        self.assertEqual(sorted(self.kept()), ["ended", "held"])
        self.daemon.do("erase", "--force", "refused=1")
        self.assertEqual(self.kept(), ["ended"])
        self.assertIsNotNone(self.item(1))

    def test_a_key_that_no_row_gives_is_refused(self):
        self.make("prefixed", seeded.BEHIND + "protect = true\nfresh = true\n")
        self.edit_config('key = { id = "{id}" }', 'key = { id = "USER#{id}" }')
        self.start()
        self.daemon.end()
        self.save("USER#1", "ended")
        self.sql("DELETE FROM @ WHERE id = 1")
        self.start()
        self.drain()
        for key, words in (("1", "no row's item"), ("USER#01", "no row's item"), ('"USER#1"', "plain text")):
            done = self.daemon.run("erase", f"prefixed={key}")
            self.assertEqual((done.returncode, done.stdout, words in done.stderr), (1, "", True), done.stderr)
        self.assertIn("ended drafts: 1", self.daemon.run("erase", "prefixed=USER#1").stdout)

    def test_a_key_with_a_sort_key_is_a_list(self):
        self.make("sorted", seeded.BEHIND + "protect = true\nfresh = true\n")
        self.edit_config('key = { id = "{id}" }', 'key = { owner = "ÄNN#1", id = "{id}" }')
        self.start()
        self.daemon.end()
        for key in (1, 2):
            self.table.update_item(Key={"owner": "ÄNN#1", "id": key}, AttributeUpdates={"note": {"Value": f"note {key}"}})
        self.sql("DELETE FROM @ WHERE id < 3")
        self.start()
        self.drain()
        self.assertIn("JSON list of its owner and its id", self.daemon.run("erase", "sorted=ÄNN#1").stderr)
        self.daemon.do("erase", 'sorted=["ÄNN#1",2]')
        self.assertEqual(self.kept(), ["note 1"])

    def test_a_binary_key_is_written_in_hex(self):
        self.make("binary_keyed", seeded.BEHIND + "protect = true\nfresh = true\n", rows=2)
        self.sql(r"ALTER TABLE @ ALTER id TYPE bytea USING '\x00ff'::bytea || chr(id)::bytea")
        self.start()
        self.daemon.end()
        for key in (1, 2):
            self.save(bytes([0, 255, key]), f"note {key}")
        self.sql("DELETE FROM @")
        self.start()
        self.drain()
        for wrong in ("00ff01", r"\x00ff0", r"\x"):
            done = self.daemon.run("erase", f"binary_keyed={wrong}")
            self.assertEqual((done.returncode, r"write it as \x00ff" in done.stderr), (2, True), done.stderr)
        self.assertIn("ended drafts: 1,", self.daemon.run("erase", r"binary_keyed=\x00FF01").stdout)
        self.assertEqual(self.kept(), ["note 2"])


if __name__ == "__main__":
    drafts.main(nodes=3)
