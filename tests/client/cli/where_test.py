"""--where in scans and queries, and their output as columns and CSV."""

import csv
import io
import json
import shlex
import unittest

from shop import Shop

ORDERS = [{"customer": f"c{n % 3}", "n": n, "total": n * 10, "status": "open" if n % 2 else "it's paid", "odd name": [n, -n],
           "address": {"city": "Bonn" if n % 4 == 0 else "Ulm"}} for n in range(30)]
KEYS = "--partition-key customer --sort-key n:N --global-index by_status=status:S,total:N --keys-only by_status"


class Where(Shop):
    def numbers(self, command, where):
        return [item["n"] for item in self.found(f"item {command} --where {shlex.quote(where)}")]

    def test_scans(self):
        self.fill(ORDERS, KEYS)
        for where, wanted in {"total >= 200 AND address.city = 'Bonn'": [20, 24, 28], "status = 'it''s paid' and n < 3": [0, 2],
                              '"odd name"[1] = -7': [7], "n IN (1, 2) OR total BETWEEN 40 AND 50": [1, 2, 4, 5],
                              "absent IS MISSING AND NOT n > 0": [0], "begins_with(customer, 'c1') AND n < 5": [1, 4]}.items():
            self.assertEqual(sorted(self.numbers("scan T", where)), wanted, where)
        self.assertEqual(self.quiet("item scan T --where 'total >= 100' --filter status=open --count --segments 3"), "10\n")
        for where in ("", " ", "-- nothing", "total", "total == 5", "n = 1 n = 2", "n = ?", "n = 'a", "n = 1; n = 2", "(" * 200):
            self.do(f"item scan T --where {shlex.quote(where)}", "--where", code=2)
        for where in ('status = "open"', "status = open", 'status IN ["open"]'):
            self.finds_nothing(f"item scan T --where {shlex.quote(where)}", "single quotes: 'open'")
        self.quiet("item scan T --where 'total > n'")

    def test_a_wrong_type_or_name_gets_its_true_answer(self):
        self.fill(ORDERS, KEYS)
        for where, said in {"total = '10'": "total has the type N", "address.citty = 'Bonn'": "Did you mean `city`",
                            "Total >= 100": "Did you mean `total`", "address.city = Bonn": "'Bonn'", "size(nmae) > 0": "nmae",
                            "'status' IN ('open')": "names no attribute"}.items():
            for command in ("scan T", "query T c1", "scan T --index by_status"):
                self.finds_nothing(f"item {command} --where {shlex.quote(where)}", said)
        for where, count in {"refunded = TRUE": 0, "refunded <> TRUE": 30, "total <> '10'": 30, "'a' = 'a'": 30}.items():
            self.assertEqual(self.quiet(f"item scan T --count --where {shlex.quote(where)}"), f"{count}\n")
        self.assertNotIn("hint", self.shown("item scan T --where 'total = 5'"))

    def test_one_item_confirms_a_name_or_type_for_a_change(self):
        self.fill([{"id": n, "zip": "1", "paid": 1, "status": "paid"} for n in range(3000)])
        for rare in (0, 1, 2):  # Not all of them are on the first page.
            self.load([{"id": rare, f"rare{rare}": 1, "zip": rare}])
            self.do(f"item delete T --yes --where 'rare{rare} = 1 AND zip = {rare}'")
        self.do("item delete T --yes --where 'status <> paid'", "single quotes: 'paid'", code=1)
        self.assertEqual(self.quiet("item scan T --count"), "2997\n")

    def test_queries(self):
        self.fill(ORDERS, KEYS)
        self.assertEqual(self.numbers("query T", "customer = 'c1' AND n > 10 AND status = 'open'"), [13, 19, 25])
        self.assertEqual(self.numbers("query T --reverse", "customer IN ('c1', 'c2') AND (n < 3 OR n = 28)"), [2, 28, 1])
        self.assertEqual(self.numbers("query T c1 --limit 2", "n > 10"), [13, 16])
        self.assertEqual(self.numbers("query T c1 --sort-lt 11", "n <> 4 OR total = 0"), [1, 7, 10])
        self.assertEqual(self.numbers("query T c1", "customer = 'c2'"), [])
        self.assertEqual(self.quiet("item query T c1 --where 'n <> 4' --count"), "9\n")
        self.assertEqual(self.found("item query T c1 --where 'n = 4' --fields address.city"), [{"address": {"city": "Bonn"}}])
        self.assertEqual(self.found("item query T --index by_status --where \"status = 'open' AND (total = 30 OR address.city = 'Bonn')\""),
                         self.found("item query T c0 --sort-eq 3"))
        self.do("item query T --where 'total > 5'", "item scan", code=2)
        self.do("item query T --where 'customer = 5'", "data type", code=2)
        self.do("item query T --limit 1 --where \"customer IN ('c1', 'c2')\"", "one range", code=2)

    def test_a_condition_on_one_item(self):
        self.fill([{"id": 1, "stock": 7}, {"id": 2, "stock": 7}])
        self.do("item delete T --key 1 --where 'stock < 5'", "CONDITION_FAILED", code=1)
        self.do("item delete T --key '' --where 'stock = 7'", code=2)
        for command in ("delete T --key 1", "update T --key 1 --set stock=1", "put T '{\"id\": 1}'"):
            self.do(f"item {command} --where 'stokc <> 7'", "Did you mean `stock`", code=1)
        self.do("item update T --key 1 --where 'stock >= 5' --set stock=0")
        self.assertEqual(self.ids("--where 'stock = 7'"), [2])

    def test_columns(self):
        self.fill([{"id": "k", "n": 1, "a": 14, "b": "\u4e2d\u00e4", "c": "x"},
                   {"id": "k", "n": 2, "a": "14", "b": "\x1b[2J", "c": {"d": [1, 2]}}, {"id": "k", "n": 3, "c": "y" * 500}],
                  "--partition-key id --sort-key n:N")
        self.assertEqual(self.shown("item query T k --sort-lt 3").splitlines(),
                         ["id  n  a     b          c", "k   1  14    \u4e2d\u00e4        x", 'k   2  "14"  \\u001b[2J  {"d":[1,2]}'])
        self.assertEqual(self.shown("item scan T --where 'n = 2' --fields c.d[1],n").split(), ["c.d[1]", "n", "2", "2"])
        self.assertIn("--format json shows them whole", self.shown("item scan T"))
        self.assertEqual(self.shown("item query T k --format json"), self.quiet("item query T k"))
        self.assertEqual(json.loads(self.quiet("item query T k").splitlines()[1])["a"], "14")
        self.assertNotIn("\x1b", self.shown("item scan T --format csv"))

    def test_columns_align_wide_and_combining_characters_in_any_locale(self):
        self.variables["LC_ALL"] = "C"
        self.fill([{"id": "k", "n": 1, "a": "\u2705", "b": 1}, {"id": "k", "n": 2, "a": "\u0e19\u0e49", "b": 2}],
                  "--partition-key id --sort-key n:N")
        self.assertEqual(self.shown("item query T k").splitlines(), ["id  n  a   b", "k   1  \u2705  1", "k   2  \u0e19\u0e49   2"])

    def test_csv_keeps_formulas_as_text(self):
        formulas = ["=1+1", "+49 228", "-x", "@SUM(A1)", "\t=1", " =1", "\uff1d1", '=A1,"b"\nc']
        self.fill([{"id": n, "text": text, "=name": -5} for n, text in enumerate(formulas)])
        for line in ("item scan T --format csv", "export T --format csv"):
            rows = list(csv.reader(io.StringIO(self.do(line))))
            self.assertEqual(rows[0], ["id", "'=name:N", "text:S"])
            self.assertEqual(sorted(rows[1:]), [[str(n), "-5", "'" + text] for n, text in enumerate(formulas)])
        self.do("item scan T --format csv --json", code=2)

    def test_csv_has_late_columns_and_can_be_imported(self):
        items = [{"id": n, "zip": "53111", "text": 'a,"b";' + "x" * 500, f"only{n % 700 // 699}": {"k": [n]}} for n in range(1400)]
        self.fill(items)
        before = self.contents()
        self.do("export T all.csv --format csv")
        self.assertEqual(self.quiet("item scan T --where 'id = 699' --fields only1.k[0],id --format csv"), "only1.k[0],id\n699,699\n")
        self.do("table delete T")
        self.do("import T all.csv", "table create", code=1)
        self.fill([])
        self.do("import T all.csv")
        self.assertEqual(self.contents(), before)


if __name__ == "__main__":
    unittest.main()
