"""`item update` and `item delete` with --where, and `item undo`."""

import json
import subprocess
import sys
import time
import unittest

from effort import amount
from node import eventually
from regions import Regions
from shop import ALL_TYPES, BIN, Shop


def is_sanitized(by):
    return f"lib{by}".encode() in (BIN / "fastpath").read_bytes()


class Bulk(Shop):
    def test_a_deletion_is_asked_saved_and_undone(self):
        self.fill([{"id": {"N": str(n)}, "status": {"S": "open" if n % 4 else "test"}, **ALL_TYPES} for n in range(1000)])
        before = self.contents()
        line = "item delete T --where \"status = 'test'\" --save 'old items.json'"
        question = f"250 of 1,000 items on {self.node.endpoint} match. Delete them?"
        self.do(line, "250 of 1,000", "--yes", code=2, text="y\n")
        for answer in ("n\n", "\n", "\x04", "\x03"):
            terminal = self.terminal(line)
            terminal.wait_for(question)
            terminal.type(answer)
            self.assertNotEqual(terminal.end(), 0)
        self.assertEqual((self.contents(), list(self.here.iterdir())), (before, []))

        terminal = self.terminal(line)
        terminal.wait_for(question)
        terminal.type("y\n")
        terminal.wait_for("deleting [#")
        terminal.wait_for("deleted 250 of 250 items")
        terminal.wait_for("Undo with: ")
        undo = terminal.wait_for("\r\n")
        self.assertEqual((terminal.end(), len(self.contents())), (0, 750))
        self.assertEqual((self.here / "old items.json").stat().st_mode & 0o777, 0o600)
        self.assertEqual(self.quiet(undo), "restored 250 items\n")
        self.assertEqual(self.quiet(undo), "restored 0 items, 250 were as before\n")
        self.assertEqual(self.contents(), before)

    def test_only_the_counted_versions_are_written(self):
        self.fill([{"id": n, "a": 1} for n in range(6)])
        terminal = self.terminal("item update T --where 'a = 1' --set b=2")
        terminal.wait_for("Update them?")
        self.do("item update T --key 0 --set other=1")
        self.do("item delete T --key 1")
        self.load([{"id": 2, "a": 1}, {"id": 9, "a": 1}])
        terminal.type("y\n")
        self.assertEqual(terminal.end(), 1)
        for text in ('{"id":0}: spared: it has changed', '{"id":1}: spared: it is gone', '{"id":2}: spared', "updated 3 of 6 items"):
            self.assertIn(text, terminal.shown)
        self.assertEqual((self.ids("--where 'b = 2'"), self.ids()), ([3, 4, 5], [0, 2, 3, 4, 5, 9]))

    def test_a_mistaken_exclusion_changes_nothing(self):
        self.fill([{"id": n, "zip": str(n), "total": n, "keep": n == 1, "address": {"city": "Bonn"}} for n in range(3)])
        before = self.contents()
        for where, said in {"zip <> 1": 'zip = "1", which is not 1', "NOT zip IN (7, 1)": 'zip = "1"', "keep <> 'true'": "keep = true",
                            "NOT (total = '1.0' OR id = 2)": "total = 1,", "address.citty <> 'Bonn'": "Did you mean `city`",
                            "NOT begins_with(Zip, '1')": "Did you mean `zip`"}.items():
            for change in ("delete T", "update T --set a=1"):
                self.do(f'item {change} --where "{where}" --yes', "nothing was changed", said, code=1)
        self.do("item delete T --where \"'zip' <> '1'\" --yes", "names no attribute", code=2)
        self.do("item delete T --where \"address.town <> 'Bonn'\"", "no examined item has the attribute address.town", code=1)
        self.assertEqual(self.contents(), before)
        for where, count in {"zip <> 1 AND zip <> '1'": 2, "zip = 1 OR zip = '1'": 1, "zip2 IS MISSING OR zip2 <> 'x'": 3}.items():
            self.assertIn(f"updated {count} of", self.do(f'item update T --where "{where}" --set a=1 --yes'))

    def test_the_undo_spares_touched_items(self):
        self.fill([{"id": n, "a": 1, "gone": [n], "m": {"k": 1}} for n in range(8)])
        self.do("item update T --where 'id < 4' --add a=1 --remove gone --set m.k=x --set new=1 --save updated --yes")
        self.do("item delete T --where 'id >= 4' --save deleted --yes")
        self.do("item update T --key 0 --set other=1")
        self.do("item update T --key 1 --set a=2")
        self.do("item delete T --key 2")
        self.load([{"id": 4}])
        self.do("item undo T updated", '{"id":0}: not restored: it has changed', '{"id":1}: not',
                '{"id":2}: not restored: it is gone', code=1)
        self.do("item undo T deleted", '{"id":4}: not restored', code=1)
        self.assertEqual((self.ids("--where 'a = 1'"), self.ids()), ([3, 5, 6, 7], [0, 1, 3, 4, 5, 6, 7]))
        self.assertEqual(self.found("item query T 3"), [{"id": 3, "a": 1, "gone": [3], "m": {"k": 1}}])

    def test_changes_are_undone_from_the_newest(self):
        self.fill([{"id": n, "a": 1} for n in range(3)])
        self.do("item update T --where TRUE --add a=1 --save first --yes")
        self.do("item update T --key 0 --set a=2")
        for change in ("update T --add a=1 --save second", "delete T --save third"):
            self.do(f"item {change} --where TRUE --yes")
        self.do("item undo T third")
        self.do("item undo T second")
        self.do("item delete T --where TRUE --save fourth --yes")
        self.do("item undo T fourth")
        self.do("item undo T first", '{"id":0}: not restored: it was written since', code=1)
        self.assertEqual((self.ids("--where 'a = 1'"), self.ids("--where 'a = 2'")), ([1, 2], [0]))

    def test_expiry(self):
        now = int(time.time())
        self.fill([{"id": 1, "until": now + 3600}, {"id": 2, "created": now - 60}], "--partition-key id:N --ttl until")
        self.do(f"item update T --where 'id = 1' --set until={now - 60} --save updated --yes", "expires at once")
        self.do("item undo T updated")
        self.do("item delete T --where TRUE --save deleted --yes")
        self.do("table update T --ttl created --yes")
        self.do("item undo T deleted", '{"id":2}: not restored: it has expired', code=1)
        self.assertEqual(self.found("item scan T"), [{"id": 1, "until": now + 3600}])

    def test_mistakes_change_nothing(self):
        self.fill([{"id": 1, "status": "test"}])
        (self.here / "file").write_text("kept")
        (self.here / "link").symlink_to("nowhere")
        for name in ("file", "link", ".", "absent/file"):
            self.do(f"item delete T --where TRUE --yes --save {name}", name, code=1)
        for options in ("", "--where '' --yes", "--where TRUE --yes --save ''", "--where TRUE --yes --save -", "--key 1 --save new",
                        "--where TRUE --yes --if status=open", "--where TRUE --yes --condition ''", "--where TRUE --yes --index ''"):
            self.do(f"item delete T {options}", code=2)
        self.do("item delete T --where 'status <> \"test\"' --yes", "single quotes", "nothing was changed", code=1)
        self.do("item delete T --where \"stauts <> 'test'\" --yes", "Did you mean `status`", code=1)
        self.do("item delete T --where \"kind <> 'test'\" --yes", "no examined item has the attribute kind", code=1)
        self.do("item update T --where TRUE --yes", "nothing to change", code=2)
        self.do("item update T --where TRUE --yes --set id=2", code=2)
        self.do("item update T --where TRUE --yes --add status=2 --save new", '{"id":1}: spared', code=1)
        self.do("item delete T --where FALSE --yes --save new", "0 of 1")
        self.do("table update T --read-only on")
        self.do("item delete T --where TRUE --yes --save new", "READ_ONLY", code=1)
        self.do("item undo T file", "not written by --save", code=1)
        self.assertEqual((self.ids(), (self.here / "file").read_text()), ([1], "kept"))
        self.assertEqual(sorted(path.name for path in self.here.iterdir()), ["file", "link"])

    def test_another_table_or_cluster(self):
        self.fill([{"id": 1}, {"id": 2}])
        self.do("item delete T --where 'id = 1' --save old --yes")
        terminal = self.terminal("item delete T --where TRUE")
        terminal.wait_for("Delete them?")
        self.do("table delete T")
        self.fill([{"id": 2}])
        terminal.type("y\n")
        self.assertEqual(terminal.end(), 1)
        self.do("item undo T old", "an earlier table of this name", "| fastpath import", code=1)
        self.do("table create other --like T")
        self.do("item undo other old", f"the table {self.table}", code=1)
        second = self.start("second", self.addCleanup)
        self.do("table create T --partition-key id:N", FASTPATH_ENDPOINTS=second.endpoint)
        self.do("item undo T old", "another cluster", code=1, FASTPATH_ENDPOINTS=second.endpoint)
        self.assertEqual(self.ids(), [2])
        self.do("import T", text=subprocess.check_output(["grep", '^{"Item"', self.here / "old"], text=True))
        self.assertEqual(self.ids(), [1, 2])

    def test_keys_and_indexes(self):
        self.fill([{"id": {"B": "AAE="}, "n": {"N": str(n)}, "g": {"N": str(n % 2)}, "x": {"N": str(n)}} for n in range(300)],
                  "--partition-key id:B --sort-key n:N --global-index by_g=g:N,x:N --keys-only by_g")
        before = self.contents()
        self.do("item update T --index by_g --where 'g = 1 AND x >= 10 AND n <> 11' --add x=1000 --save updated --yes", "144 items")
        self.assertEqual(self.quiet("item scan T --where 'x BETWEEN 1000 AND 1999' --count"), "144\n")
        self.do("item delete T --where 'n < 5' --save deleted --yes", "5 of 300")
        self.do("item undo T updated")
        self.do("item undo T deleted")
        self.assertEqual(self.contents(), before)

    def test_the_largest_items(self):
        self.fill([{"id": 1, **{f"a{n}": n for n in range(3000)}}, {"id": 2, "a": "\x01" * 409_000}, {"id": 3, "a": [None] * 190_000}])
        before = self.contents()
        for place, change in enumerate(("update T --set a=1", "update T --set b=1", "delete T")):
            self.do(f"item {change} --where TRUE --yes --save old{place}")
            self.assertEqual(self.quiet(f"item undo T old{place}"), "restored 3 items\n")
        self.assertEqual(self.contents(), before)

    def test_numbers_that_are_long_as_text(self):
        self.fill([])
        self.do("import T", text='{"id": 1, "a": [' + ",".join(["1E+125"] * 130_000) + "]}")
        # A sanitizer reserves far more.
        limited = () if is_sanitized("asan") or is_sanitized("tsan") else ("prlimit", f"--data={256 << 20}")
        for number, change in enumerate(("update T --set b=1", "delete T")):
            self.do(f"item {change} --where TRUE --yes --save {number}", before=limited)
            self.assertEqual(self.do(f"item undo T {number}", before=limited), "restored 1 items\n")

    def test_items_that_could_not_return_are_named_first_and_stay(self):
        self.fill([{"id": n, "zip": value, "go": 1} for n, value in enumerate((53111, "", None, "x" * 3000, "fits"))])
        self.do("table add-index T by_zip --partition-key zip:S")
        before = self.contents()
        terminal = self.terminal("item delete T --where 'go > 0' --save asked")
        self.assertEqual(terminal.wait_for("Delete them?").count("an undo could not restore it"), 4)
        for place, change in enumerate(("delete T", "update T --remove zip", "update T --set zip=new")):
            done = self.do(f"item {change} --where 'go > 0' --save old{place} --yes", '{"id":0}: spared', "leave out --save", code=1)
            self.assertIn("1 of 5 items, spared 4", done)
            self.do(f"item undo T old{place}")
            self.assertEqual(self.contents(), before)
        self.do("item update T --where 'go > 0' --set go=2 --save other --yes")
        self.do("item undo T other")
        self.assertEqual(self.do("item delete T --where 'go = 1' --yes"), "deleted 5 of 5 items\n")

    def test_refused_items_stop_no_others(self):
        self.fill([{"id": "a", "n": n, "old": n if n < 110 else "fits"} for n in range(120)],
                  "--partition-key id --sort-key n:N --global-index by_zip=zip:S")
        self.assertEqual(self.do("item update T --where TRUE --update 'SET zip = #o' --names '{\"#o\": \"old\"}' --yes", code=1),
                         "updated 10 of 120 items, spared 110\n")

    def test_a_budget_only_slows_it_down(self):
        self.fill([{"id": n, "a": "x" * 3000} for n in range(40)])
        self.do("table update T --max-read-units 100 --max-write-units 60 --enforce on")
        self.assertEqual(self.do("item delete T --where TRUE --yes"), "deleted 40 of 40 items\n")

    def test_protected_attributes_of_the_pair(self):
        self.fill([{"id": n, "price": 1} for n in range(150)])
        self.do("table update T --project --protect price")
        done = self.run_line("item update T --where TRUE --set price=2 --yes --save old")
        self.assertEqual((done.returncode, done.stderr.count("INVALID"), list(self.here.iterdir())), (1, 1, []), done.stderr)
        self.do("item update T --where TRUE --set note=2 --yes --save old", "PostgreSQL's rows stay")
        self.assertEqual(self.do("item undo T old"), "restored 150 items\n")

    def test_limited_keys(self):
        node = self.start("keys", self.addCleanup)
        self.variables["FASTPATH_ENDPOINTS"] = node.endpoint
        self.fill([{"id": name, "n": n} for name in ("ana", "bob") for n in range(3)], "--partition-key id --sort-key n:N")
        self.do("key create admin --cluster admin --out admin.key")
        self.do("key create reader --read T --out reader.key")
        self.do(f"key create ana --read-partition {self.table}=ana --write-partition {self.table}=ana --out ana.key")
        self.do("--key-file admin.key key require --force")
        self.do("--key-file reader.key item delete T --where TRUE --yes --save old", "DENIED", code=1)
        self.do("--key-file ana.key item delete T --where 'n = 1' --yes --save old", "DENIED", code=1)
        self.do("--key-file ana.key item delete T --where \"id = 'ana' AND n > 0\" --yes --save old",
                "fastpath --key-file ana.key item undo")
        self.assertEqual(self.do("--key-file ana.key item undo T old"), "restored 2 items\n")

    def test_a_global_table(self):
        with Regions(BIN, self.here) as regions:
            east, west = regions
            regions.create(self.table, "--partition-key", "id:N", "--counter", "likes")
            self.variables["FASTPATH_ENDPOINTS"] = east.endpoint
            self.load([{"id": n, "likes": 1} for n in range(3)])
            self.do("item update T --where TRUE --add likes=10 --yes --save old", "all regions")
            regions.converged(self.table)
            west.fastpath("item", "increment", self.table, "--key", "0", "likes")
            eventually("east has the increment", lambda: self.ids("--where 'likes = 12'"))
            self.do("item undo T old", "another cluster", code=1, FASTPATH_ENDPOINTS=west.endpoint)
            self.do("item undo T old", '{"id":0}: not restored', code=1)
            regions.converged(self.table)
            self.assertEqual(sorted(item["likes"] for item in self.found(f"--endpoints {west.endpoint} item scan T")), [1, 1, 12])

    def peak_kb(self, line, *said, printed="(deleted|updated|restored) [1-9]", **options):
        measure = ("import os, sys; _, status, used = os.wait4(os.spawnv(os.P_NOWAIT, sys.argv[1], sys.argv[1:]), 0);"
                   "print(used.ru_maxrss); sys.exit(os.waitstatus_to_exitcode(status))")
        # AddressSanitizer would keep 256 MB of freed memory.
        output = self.do(line, *said, before=(sys.executable, "-Sc", measure),
                         ASAN_OPTIONS=self.variables.get("ASAN_OPTIONS", "") + ":quarantine_size_mb=0", **options)
        self.assertRegex(output, f"^{printed}")
        return int(output.split()[-1])

    def test_memory_does_not_grow_with_long_lists(self):
        self.fill([{"id": n, "list": [7] * 100_000} for n in range(24)])
        few, many = ([self.peak_kb(f"item update T --where 'id < {limit}' --set a=1 --yes --save {limit}"),
                      self.peak_kb(f"item undo T {limit}")] for limit in (4, 24))
        for small, large in zip(few, many):
            self.assertLess(large, 2 * small)

    def test_an_undo_keeps_no_item_that_has_grown_since(self):
        self.fill([{"id": n} for n in range(40)])
        self.do("item update T --where TRUE --set a=1 --yes --save grown")
        self.load([{"id": n, "list": [7] * 100_000} for n in range(40)])
        many = self.peak_kb("item undo T grown", printed="restored 0 items, spared 40", code=1)
        self.load([{"id": n, "a": 1} for n in range(4, 40)])
        self.assertLess(many, 2 * self.peak_kb("item undo T grown", printed="restored 0 items, spared 40", code=1))

    def test_a_batch_of_large_items_from_release_0_5_is_undone_in_parts(self):
        self.fill([{"id": n, "list": [7] * 100_000} for n in range(24)])
        before = self.contents()
        self.do("item delete T --where 'id < 24' --yes --save parts")
        header, *lines = (self.here / "parts").read_text("utf-8").splitlines()
        items = [line for line in lines if line.startswith('{"Item"')]
        (self.here / "whole").write_text("\n".join([header, *items, json.dumps({"written": [0] * 24}), ""]), "utf-8")
        whole = self.peak_kb("item undo T whole")
        self.assertEqual(self.contents(), before)
        self.assertLess(whole, 2 * self.peak_kb("item undo T parts", printed="restored 0"))

    @unittest.skipIf(is_sanitized("tsan"), "ThreadSanitizer multiplies the memory")
    def test_an_oversized_item_is_refused_before_it_is_parsed(self):
        self.fill([])
        for line in ("item put T -", "import T"):
            few, many = (self.peak_kb(line, "larger than an item", printed="", code=1, text=json.dumps({"id": 1, "a": [1] * count}))
                         for count in (1_000_000, 4_000_000))
            self.assertLess(many - few, 100_000)
        self.do("item put T -", "has over 50 MiB", code=1, text=" " * (51 << 20))

    @unittest.skipIf(is_sanitized("tsan"), "ThreadSanitizer multiplies the memory")
    def test_memory_does_not_grow(self):
        count = amount(3000, 100_000)
        self.fill([{"id": f"{n:08}" + "k" * 2000, "n": n, "a": "x" * 4000} for n in range(count)], "--partition-key id")
        few, many = ([self.peak_kb(f"item delete T --where 'n < {limit}' --yes --save {limit}"), self.peak_kb(f"item undo T {limit}")]
                     for limit in (500, count))
        for small, large in zip(few, many):
            self.assertLess(large - small, (count - 500) * 6 / 3)


if __name__ == "__main__":
    unittest.main()
