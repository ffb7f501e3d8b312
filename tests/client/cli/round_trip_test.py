"""Each way out of a table, and back in, keeps every value or refuses."""

import csv
import gzip
import io
import json
import shlex
import subprocess
import unittest

from shop import ALL_TYPES, Shop

TEXTS = ["", " ", " 5 ", "007", "true", "NULL", "null", "5", "1,234", "1e+5", "=1+1", "+49", "-x", "'a", '{"a": 1}', "[1]", '"q"', "<<1>>",
         'b64"AP8="', "a,b;c\r\nd", "n/a", "\x00\u00a0"]
OTHERS = [{"N": "5"}, {"N": "1.234"}, {"N": "-" + "9" * 38}, {"N": "1E+125"}, {"N": "1E-130"}, {"BOOL": False}, {"B": ""}, {"B": "+/8="},
          {"SS": [">>", 'b64"']}, {"L": []}, {"M": {"a": {"M": {"N": {"S": "7"}}}}}, *ALL_TYPES.values()]
VALUES = [{"S": text} for text in TEXTS] + OTHERS
# Each value is alone in one column, and among all others in another.
AWKWARD = [{"id": {"S": f"-{n}"}, f"own{n}": value, "mixed": value, " =odd, name:N": {"S": "x"}} for n, value in enumerate(VALUES)]


class RoundTrips(Shop):
    def copy(self, options="", **given):
        """Imports into an empty table with T's keys, and returns its items."""
        self.do("table create copy --like T")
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
        self.do("--json export T strict.json", "use --typed", code=1)

    def test_sets_and_bytes_are_printed_and_read(self):
        self.fill([{"id": {"B": "AP8="}, **ALL_TYPES}], "--partition-key id:B --stream both")
        before, key = self.contents(), """'b64"AP8="'"""
        item = self.quiet(f"item get T --key {key}")
        self.assertIn('"ns": <<1, 2>>', item)
        self.assertIn('"id": b64"AP8="', item)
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
        for wrong in ("<<>>", '<<1, "a">>', "<<1, 1>>", "<<[1]>>", "<<1]", 'b64"!"'):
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
        self.assertEqual(header, ["id", "n", "name", "ok", "size:ANY", "zip:S"])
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
        self.assertEqual(json.loads(item)["size"], {"S": "small"})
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
