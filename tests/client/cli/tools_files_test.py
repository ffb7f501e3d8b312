"""`import` takes files as common tools write them, stores none of their structure, and gives remedies that work."""

import json
import re
import subprocess
import unittest

from shop import Shop

A, B = {"id": "a", "n": 1}, {"id": "b", "n": 2}
TYPED_A, TYPED_B = {"id": {"S": "a"}, "n": {"N": "1"}}, {"id": {"S": "b"}, "n": {"N": "2"}}


def quoted(value):
    return '"' + json.dumps(value).replace('"', '""') + '"'


class Files(Shop):
    def setUp(self):
        super().setUp()
        self.fill([], "--partition-key id:S")

    def check(self, text, items, options=""):
        """Imports the text, and empties the table again."""
        with self.subTest(text):
            try:
                self.do(f"import T {options}", text=text)
                self.assertEqual(sorted(self.found("item scan T"), key=lambda item: item["id"]), items)
            finally:
                self.do("item delete T --where TRUE --yes")

    def remedy(self, text, pattern, code=1):
        """The part of import's message that matches."""
        done = self.run_line("import T", text=text)
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertRegex(done.stderr, pattern)
        return re.search(pattern, done.stderr)[0]

    def test_the_console_of_aws(self):
        address = {"city": {"S": "Bonn"}, "floor": {"N": "2"}}
        text = f'"id","v","w"\n"a",{quoted(address)},{quoted([{"SS": ["x"]}])}\n"b","{{}}","[]"\n"c","5",\n'
        items = [{"id": "a", "v": {"city": "Bonn", "floor": 2}, "w": [{"fastpath:SS": ["x"]}]}, {"id": "b", "v": {}, "w": []}]
        self.check(text, [*items, {"id": "c", "v": 5}], "--types v:JSON")
        self.check(text.replace('"5"', "plain"), [*items, {"id": "c", "v": "plain"}])
        self.check(f"id,n\n{quoted(TYPED_A['id'])},{quoted(TYPED_A['n'])}\n", [A])
        text = f"id,v\na,{quoted(address)}\n"
        self.check(text, [{"id": "a", "v": json.dumps(address)}], self.remedy(text, "--types v:S", code=0))

    def test_a_cell_that_is_partly_typed(self):
        rows = f"\na,{quoted({'k': {'N': '7'}, 'plain': 1})}\n"
        self.do("import T --types v:JSON", 'heading to "v:JSON"', code=1, text="id,v" + rows)
        self.check("id,v:JSON" + rows, [{"id": "a", "v": {"k": {"fastpath:M": {"N": "7"}}, "plain": 1}}])

    def test_models_of_nosql_workbench(self):
        other = {"TableName": "other", "TableData": [{"PK": {"S": "x"}}]}
        own = {"TableName": self.table, "TableFacets": [{"TableData": [TYPED_B]}, {"TableData": []}], "TableData": [TYPED_A]}
        self.check(json.dumps({"ModelName": "Shop", "DataModel": [other, own]}, indent=2), [A, B])
        self.check(json.dumps({"ModelName": "Shop", "DataModel": [dict(own, TableName="Shop")]}), [A, B], "--typed")
        self.remedy(json.dumps({"ModelName": "Shop", "DataModel": [other, other]}), "several tables")
        self.remedy('{"ModelName":"S","DataModel":[{"TableData":[\n{"id":{"S":"a"}},\n {"id":{"S":1}}]}]}', "line 3")
        self.remedy('{"ModelName":"S","DataModel":[{"TableData":[{"id":{"S":"a"}} {"id":{"S":"b"}}]}]}', "comma")

    def test_data_frames(self):
        for text in (",id,n\n0,a,1.0\n1,b,2.0\n", '"","id","n"\n"1","a",1\n"2","b",2\n', json.dumps([A, B])):
            self.check(text, [A, B])
        self.remedy(",id\nfirst,a\n", "give it one")
        for frame in ({"id": {"0": "a"}, "n": {"0": 1}}, {"columns": ["id", "n"], "index": [0], "data": [["a", 1]]}):
            self.remedy(json.dumps(frame), 'orient="records"')
        self.assertNotIn("--types", self.run_line("import T", text="id,v\na,\"['x', 'y']\"\n").stderr)

    def test_habits_of_the_shell(self):
        for text in ("id,n\na,1\nid,n\nb,2\n", '\ufeff"id","n"\r\na,1\r\n\ufeff"id","n"\r\nb,2\r\n', "id:S,n\na,1\nid:S,n\nb,2\n",
                     " id | n \n----+---\n a  | 1\n b  | 2\n(2 rows)\n", "| id | n |\n|:---|--:|\n| a | 1 |\n| b | 2 |\n"):
            self.check(text, [A, B])
        self.check("id\na\nid\nb\n(2 rows)\n", [{"id": "a"}, {"id": "b"}])
        self.remedy("id,v\na,x\nv,id\ny,b\n", "line 3: this row looks like another header")
        text = "id,v\na,x\nid,w\n"
        self.check(text, [{"id": "a", "v": "x"}, {"id": "id", "v": "w"}], self.remedy(text, "--types id:S"))

    def test_lines_that_may_be_items_or_headers_are_refused(self):
        text = "made,today\nid,v\na,x\n"
        self.check(subprocess.check_output(self.remedy(text, r"tail -n \+\d+"), shell=True, input=text, text=True), [{"id": "a", "v": "x"}])
        for text in ("id,v\na,x\nID,V\nb,y\n", "sep=,\nid,v\na,x\nsep=,\nid,v\nb,y\n"):
            self.remedy(text, "this row looks like another header")

    def test_short_rules_and_renamed_row_numbers_are_no_data(self):
        for text in ("| id | v |\n|-|:-|\n| a | x |\n", "Unnamed: 0,id,v\n0,a,x\n", ",Unnamed: 0,id,v\n0,0,a,x\n"):
            self.check(text, [{"id": "a", "v": "x"}])

    def test_footers_are_refused(self):
        for footer, gap in (("Generated on 2027-01-09", ""), ("Confidential", "\n"), ("Page 1", ",\n")):
            text = f"id,n\na,1\n{gap}{footer},\n"
            self.check(text, [{"id": footer}, A], self.remedy(text, "--types id:S"))
        self.check("id,n\n\na,1\nc,\n", [A, {"id": "c"}])
        self.remedy("id,v\na,x\n,\nMade by:,Ann\n", "looks like a footer")

    def test_an_export_has_no_footers_and_no_totals(self):
        for item in ({"id": "Report 2026"}, {"id": "sep="}, {"id": "TOTAL", "n": 1}, {"id": "id (S)"}):
            self.do("import T", text=json.dumps([A, item]))
            text = self.do("item scan T --format csv")
            self.do("item delete T --where TRUE --yes")
            self.check(text, sorted([A, item], key=lambda each: each["id"]))

    def test_cells_and_headings_of_other_tools(self):
        self.check('id,zip\n="007",="01"\n"=""8""",5\n', [{"id": "007", "zip": "01"}, {"id": "8", "zip": "5"}])
        self.check('id,v:S\na,="01"\n', [{"id": "a", "v": '="01"'}])
        header = "id (S),n (N),v (S),m (M)\n"
        self.check(f"{header}a,1,'90s,{quoted({'k': {'N': '7'}})}\n{header}", [A | {"v": "'90s", "m": {"k": 7}}])
        self.check("id,force (N)\na,1\n", [{"id": "a", "force (N)": 1}])
        self.check("+----+---+\n| id | n |\n+----+---+\n| a  | 1 |\n| b  | 2 |\n+----+---+\n2 rows in set (0.00 sec)\n", [A, B])
        text = "id,v\na,{'S': 'x'}\n"
        self.check(text, [{"id": "a", "v": "{'S': 'x'}"}], self.remedy(text, "--types v:S"))

    def test_reads_of_nothing_succeed(self):
        self.assertEqual(self.do("item batch-get", text=""), "")
        self.do("cluster verify-index T")

    def test_items_inside_other_objects(self):
        for outer in ({"schema": {"fields": []}, "data": [A, B]}, {"it's": {"rows": [{"doc": TYPED_A}, {"doc": TYPED_B}]}},
                      {"0": A, "1": B}):
            text = json.dumps(outer)
            self.check(subprocess.check_output(self.remedy(text, "jq -c .*"), shell=True, input=text, text=True), [A, B])

    def test_the_options_that_messages_name(self):
        mixed = '{"id":"a","n":{"N":"1"}}'
        for text, pattern, code, item in (
                (f"id,n\na,{quoted([1])}\n", "--types n:JSON", 0, {"id": "a", "n": [1]}),
                ("id;n\na;1.000\n", "--decimal point", 1, A), ("id;n\na;1.000\n", "--decimal comma", 1, {"id": "a", "n": 1000}),
                ("id;n\na;1.000\n", "--types n:S", 1, {"id": "a", "n": "1.000"}), ("id:N,n\n7,1\n", "--types id:S", 1, {"id": "7", "n": 1}),
                (mixed, "--format json", 1, {"id": "a", "n": {"fastpath:M": {"N": "1"}}})):
            self.check(text, [item], self.remedy(text, pattern, code))
        self.check(json.dumps(TYPED_A), [A], self.remedy(mixed, "--typed"))
        self.remedy(f'{{"Items":[{mixed}]}}', 'write {"fastpath:M"')
        self.check('{"Items":[{"id":"a","n":{"fastpath:M":{"N":"1"}}}]}', [{"id": "a", "n": {"fastpath:M": {"N": "1"}}}])
        (self.here / "old.csv").write_bytes("id\n\u00e4\n".encode("cp1252"))
        self.do("import T old.csv", "--encoding windows-1252", code=1)
        self.check("", [{"id": "\u00e4"}], "old.csv --encoding windows-1252")


if __name__ == "__main__":
    unittest.main()
