"""Each way out of a table, and back in, keeps every value or refuses."""

import base64
import csv
import gzip
import io
import json
import os
import random
import shlex
import subprocess
import unittest

from shop import ALL_TYPES, Shop

TEXTS = ["", " ", " 5 ", "007", "true", "NULL", "null", "5", "1,234", "1e+5", "=1+1", "+49", "-x", "'a", '{"a": 1}', "[1]", '"q"', "<<1>>",
         'b64"AP8="', "a,b;c\r\nd", "n/a", "\x00\u00a0", '{"S":"x"}', "[]", "mixed", "mixed:S", "(1 row)", ":--"]
OTHERS = [{"N": "5"}, {"N": "1.234"}, {"N": "-" + "9" * 38}, {"N": "1E+125"}, {"N": "1E-130"}, {"BOOL": False}, {"B": ""}, {"B": "+/8="},
          {"SS": [">>", 'b64"']}, {"L": []}, {"M": {"a": {"M": {"N": {"S": "7"}}}}}, *ALL_TYPES.values()]
VALUES = [{"S": text} for text in TEXTS] + OTHERS
# Each value is alone in one column, and among all others in another.
AWKWARD = [{"id": {"S": f"-{n}"}, f"own{n}": value, "mixed": value, " =odd, name:N": {"S": "x"}} for n, value in enumerate(VALUES)]
NAMES = ["a", "S", "N", "B", "M", "L", "SS", "NULL", "fastpath:B", "fastpath:NS", "fastpath:M", "fastpath:other", "Item", "\u00e4 \""]
SEED = int(os.environ.get("FASTPATH_SEED", "1"))


def random_value(chance, depth=3):
    def some(make, least=0):
        return [make() for _ in range(chance.randint(least, 2))]

    scalars = {"S": lambda: chance.choice(TEXTS), "N": lambda: str(chance.randint(-10**6, 10**6) / chance.choice([1, 1000])),
               "B": lambda: base64.b64encode(chance.randbytes(chance.randrange(5))).decode()}
    kind = chance.choice(["S", "N", "B", "SS", "NS", "BS", "BOOL", "NULL"] + ["M", "M", "L"] * depth)
    if kind in scalars:
        return {kind: scalars[kind]()}
    if kind == "M":
        return {kind: dict(some(lambda: (chance.choice(NAMES), random_value(chance, depth - 1))))}
    if kind == "L":
        return {kind: some(lambda: random_value(chance, depth - 1))}
    return {kind: sorted(set(some(scalars[kind[0]], 1))) if kind.endswith("S") else kind == "NULL" or chance.random() < 0.5}


def random_items(count):
    """`id`, `uid` and `n` are unique, so each can be a key."""
    print(f"FASTPATH_SEED={SEED}")
    chance = random.Random(SEED)
    return [{"id": {"B": base64.b64encode(bytes([n]) + chance.randbytes(2)).decode()}, "uid": {"S": str(1000 + n)}, "n": {"N": str(n)},
             **{name: random_value(chance) for name in chance.sample(NAMES, 4)}} for n in range(count)]


def reformatted(text, **options):
    """As a program that knows only JSON would pass it on."""
    return json.dumps(json.loads(text), **options)


class RoundTrips(Shop):
    def copy(self, options="", keys="--like T", **given):
        """Imports into an empty table, and returns its items."""
        self.do(f"table create copy {keys}")
        try:
            self.do(f"import copy {options}", **given)
            return self.node.items("copy")
        finally:
            self.do("table delete copy --yes")

    def test_all_formats(self):
        self.fill(AWKWARD, "--partition-key id:S")
        for line in ("item scan T", "item scan T --format csv", "--typed item scan T", "export T --quiet", "--typed export T --quiet"):
            with self.subTest(line), open(self.here / "piped", "wb") as file:
                subprocess.run(self.words(line), env=self.variables, stdout=file, check=True)
                self.assertEqual(self.copy("piped"), self.contents())
        for name in ("all.json", "all.csv"):
            with self.subTest(name):
                self.quiet(f"export T {name} --quiet")
                (self.here / "packed.gz").write_bytes(gzip.compress((self.here / name).read_bytes()))
                self.assertEqual(self.copy("packed.gz"), self.contents())
        self.assertTrue((self.here / "all.csv").read_text().startswith("id:S,"))
        self.do("export T all.json.gz", "gzip", code=2)

    def test_random_items_are_json_in_every_command(self):
        self.fill(random_items(60), "--partition-key id:B --stream both")
        before, scanned = self.contents(), self.quiet("item scan T").splitlines()
        keys = [json.dumps(json.loads(line)["id"]) for line in scanned]
        gets = json.dumps([{"Get": {"table": self.table, "key": json.loads(key)}} for key in keys])
        for line, text, member in (("item scan T --format json", "", ""), ("export T", "", ""), ("--json export T", "", ""),
                                   ("item batch-get", "".join(f"{self.table} {key}\n" for key in keys), "item"),
                                   ("transact get", gets, "item"), ("stream tail T --from-start --no-follow", "", "new")):
            with self.subTest(line):
                printed = [json.loads(row) for row in self.do(line, text=text).splitlines()]
                items = [json.dumps(each[member] if member else each, indent=2, sort_keys=True) for each in printed]
                self.assertEqual(self.copy(text="\n".join(items)), before)
        for key, line in zip(keys[:3], scanned):
            for command in (f"get T --key '{key}'", f"query T '{key}'", f"update T --key '{key}' --add n=0 --return new",
                            f"delete T --key '{key}' --return old"):
                self.assertEqual(reformatted(self.quiet(f"item {command}")), reformatted(line), command)
            self.quiet("item put T -", text=reformatted(line, indent=2))
        self.assertEqual(self.contents(), before)
        puts = [{"Put": {"table": self.table, "item": json.loads(line)}} for line in scanned]
        lines = [f"put {self.table} {reformatted(line)}\n" for line in scanned]
        for command, texts in {"item batch-write": ["".join(lines[n::3]) for n in range(3)], "transact write": [json.dumps(puts)]}.items():
            self.do("item delete T --where TRUE --yes")
            for text in texts:
                self.do(command, text=text)
            self.assertEqual(self.contents(), before, command)

    def test_random_items_keep_their_types_in_csv_for_other_keys(self):
        self.fill(random_items(60), "--partition-key id:B --sort-key uid:S")
        for line, key in (("export T --format csv --quiet", "n:N"), ("item scan T --format csv", "uid:S")):
            (self.here / "piped").write_bytes(subprocess.check_output(self.words(line), env=self.variables))
            self.assertEqual(self.copy("piped", keys=f"--partition-key {key}"), self.contents(), line)

    def test_the_deepest_item_with_the_most_marks(self):
        value = {"BS": ["AA=="]}
        for _ in range(32):
            value = {"M": {"fastpath:M": value}}
        self.fill([{"id": {"N": "1"}, "deep": value}])
        self.assertEqual(self.copy(text=self.quiet("item scan T")), self.contents())

    def test_the_notation_of_older_files_is_read(self):
        self.fill([{"id": {"B": "AP8="}, "m": {"M": {"N": {"S": "7"}}}, "s": {"BS": ["AA=="]}, "x": {"M": {"$binary": {"S": "AA=="}}}}],
                  "--partition-key id:B")
        for text in ('{"id":b64"AP8=","m":{"\\u004e":"7"},"s":<<b64"AA==">>,"x":{"$binary":"AA=="}}',
                     'id,m:JSON,s:JSON,x:JSON\nAP8=,"{""N"":""7""}","<<b64""AA=="">>","{""$binary"":""AA==""}"\n'):
            self.assertEqual(self.copy(text=text), self.contents())

    def test_items_that_look_like_a_header(self):
        self.fill([{"id": "id", "name": "name"}, {"id": "id:S", "name": "x"}], "--partition-key id:S")
        self.assertEqual(self.copy(text=self.quiet("item scan T --format csv")), self.contents())

    def test_sets_and_bytes_are_printed_and_read(self):
        self.fill([{"id": {"B": "AP8="}, **ALL_TYPES}], "--partition-key id:B --stream both")
        before, key = self.contents(), """'b64"AP8="'"""
        item = self.quiet(f"item get T --key {key}")
        self.assertIn('"ns": {"fastpath:NS":["1","2"]}', item)
        self.assertIn('"id": {"fastpath:B":"AP8="}', item)
        line = self.quiet("item scan T").strip()
        for command, text in {"item put T -": item, "import T": item, "item batch-write": f"put {self.table} {line}",
                              "transact write": f'[{{"Put": {{"table": "{self.table}", "item": {item}}}}}]'}.items():
            self.do(f"item delete T --key {key}")
            self.do(command, text=text)
            self.assertEqual(self.contents(), before, command)
        self.assertIn(line, self.quiet(f"item batch-get '{self.table} b64\"AP8=\"'"))
        self.assertIn(line, self.do("stream tail T --from-start --no-follow"))
        self.do(f"item update T --key {key} --add 'ns=<<3>>'")
        self.assertEqual(json.loads(self.quiet(f"--json item get T --key {key}"))["item"]["ns"], [1, 2, 3])
        for wrong in ("<<>>", '<<1, "a">>', "<<1, 1>>", "<<[1]>>", "<<1]", 'b64"!"', '{"fastpath:SS":[]}', '{"fastpath:B":"AA==","b":1}'):
            self.do(f"""item put T '{{"id": b64"AA==", "a": {wrong}}}'""", "JSON", code=1)

    def test_a_map_that_looks_typed(self):
        self.fill([{"id": {"N": "1"}, "n": {"M": {"N": {"S": "7"}}}}])
        lines = '{"id":1,"n":{"N":"7"}}\n'
        self.do("import T", "line 1", "--format json", "--typed", code=1, text=lines)
        self.assertEqual(self.copy("--format json", text=lines), self.contents())
        self.assertEqual(self.copy(text=self.quiet("item scan T --format csv")), self.contents())

    def test_ordinary_csv_has_bare_headings(self):
        self.fill([{"id": "7", "name": "Ada", "n": -1.5, "ok": True, "zip": "53111", "size": 5}, {"id": "8", "size": "n/a"}],
                  "--partition-key id:S")
        header, *rows = csv.reader(io.StringIO(self.quiet("item scan T --format csv")))
        self.assertEqual(header, ["id:S", "n", "name", "ok", "size:ANY", "zip:S"])
        self.assertEqual(sorted(rows), [["7", "-1.5", "Ada", "true", "5", "53111"], ["8", "", "", "", "n/a", ""]])

    def test_a_column_that_begins_late(self):
        self.fill([])
        self.do("import T", text="id,text,n\n" + "".join(f"{n},{'x' * 300_000},\n" for n in range(15)) + "15,,1.234\n")
        self.assertEqual(self.found("item query T 15"), [{"id": 15, "n": 1.234}])

    def test_a_value_from_before_an_index_is_not_converted(self):
        self.fill([{"id": 1, "zip": 53111}])
        self.do("table add-index T by_zip --partition-key zip:S")
        self.do("import T", "a key of index by_zip", code=1, text=self.quiet("item scan T --format csv"))

    def test_columns_that_would_miss_an_index_or_the_ttl(self):
        self.fill([], "--partition-key id:N --ttl until --global-index by_zip=zip:S")
        self.do("import T", "--types Zip:ANY", code=1, text="id,Zip\n1,a\n")
        self.do("import T", "never expire", "--types until:S", code=1, text="id,until\n1,2030-01-01\n")
        self.do("import T --types zip:S", "for CSV", code=1, text='{"id": 1}')
        self.assertEqual(self.ids(), [])
        self.do("import T --types Zip:ANY,until:S", text="id,Zip,until\n1,a,2030-01-01\n")

    def test_advice_is_quoted_for_the_shell(self):
        self.fill([])
        text = "id,$(echo a) b\n1,1\n2,2\n3,n/a\n"
        self.do("import T", "--types '$(echo a) b:S'", code=1, text=text)
        self.do("import T --types " + shlex.quote("$(echo a) b:S"), text=text)

    def test_a_row_of_totals(self):
        self.fill([], "--partition-key id:S")
        text = "id,n\na,1\nb,2\nTotal,3\n"
        self.do("import T", "line 4", "--totals skip", "--totals keep", code=1, text=text)
        self.do("import T --totals skip", text=text)
        self.assertEqual(self.ids(), ["a", "b"])
        self.do("import T --totals keep", text=text)
        self.assertEqual(self.ids(), ["Total", "a", "b"])

    def test_totals_beside_other_summaries(self):
        self.fill([], "--partition-key id:S")
        self.do("import T --totals skip", "line 5", text="id,n\na,10\nmax,20\nTotal,30\nAverage,15\nCount:,2\n")
        self.assertEqual(self.ids(), ["a", "max"])
        self.do("import T", "line 4", "--totals skip", code=1, text="id,n\na,10\nb,20\nTotal,30\nAverage,15\n")
        self.do("import T", "line 5", "--totals skip", code=1, text="id,n\na,10\nb,20\nAverage,15\nTotal,30\n")

    def test_items_that_resemble_something_else(self):
        self.fill([], "--partition-key id:S")
        for line, text in {"export T --quiet": '{"id":"a","size":{"S":"small"},"l":[{"N":"7"}]}', "--json export T --quiet": "",
                           "export T --format csv --quiet": '{"id":"[deleted]"}{"id":"{3F25}"}'}.items():
            with self.subTest(line):
                self.do("import T --format json", text=text)
                self.assertEqual(self.copy(text=self.quiet(line)), self.contents())
        before, item = self.contents(), self.quiet("item get T --key a")
        self.assertEqual(json.loads(item)["size"], {"fastpath:M": {"S": "small"}})
        self.quiet("item put T -", text=item)
        self.assertEqual(self.contents(), before)

    def test_json_has_no_totals(self):
        self.fill([{"id": "a", "n": 1}, {"id": "b", "n": 2}, {"id": "total", "n": 3}], "--partition-key id:S")
        self.assertEqual(self.ids(), ["a", "b", "total"])

    def test_a_folder_is_imported_whole_or_not_at_all(self):
        self.fill([{"id": 1}])
        for name in ("deep/a.json", "deep/2027/b.json", "beside/a.json", "hidden/a.json", "hidden/.copies/a.json"):
            (self.here / name).parent.mkdir(exist_ok=True)
            (self.here / name).write_text('{"id":2}')
        self.do("export T beside --format dynamodb")
        self.do("import T deep", "deep/2027/b.json would be left out", code=1)
        self.do("import T beside", "beside/a.json would be left out", code=1)
        self.assertEqual(self.ids(), [1])
        (self.here / "beside/a.json").unlink()
        self.do("backup create backups --table T")
        self.do("import T beside/ backups hidden deep/a.json deep/2027")

    def test_a_late_column_is_not_called_texts(self):
        rows = "".join(f"{n},{'x' * 100_000},\n" for n in range(43))
        self.fill([])
        self.do("import T", 'column "late" is empty so far', text=f"id,text,late\n{rows}50,x,7\n")
        self.assertEqual(self.ids("--where 'late = 7'"), [50])


if __name__ == "__main__":
    unittest.main()
