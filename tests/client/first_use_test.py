"""The command line as a newcomer uses it: wrong words, bare keys, a spreadsheet's totals, and groups after a split."""

import contextlib
import gzip
import json
import os
import pathlib
import re
import shlex
import signal
import subprocess
import unittest

from node import Node, eventually, folder, free_ports

BIN = pathlib.Path(os.environ["FASTPATH_BIN"])


def run(line: str) -> subprocess.CompletedProcess[str]:
    """Runs one of the programs, with an endpoint at which nothing listens."""
    program, *arguments = shlex.split(line)
    return subprocess.run([str(BIN / program), *arguments], capture_output=True, text=True, check=False,
                          env={**os.environ, "FASTPATH_ENDPOINTS": f"127.0.0.1:{free_ports(1)}"})


class Words(unittest.TestCase):
    def wrong(self, cases: dict[str, list[str]]) -> None:
        for line, words in cases.items():
            with self.subTest(line):
                done = run(line)
                self.assertEqual((done.returncode, done.stdout), (2, ""), done.stderr)
                for word in words:
                    self.assertIn(word, done.stderr)

    def test_a_wrong_command_is_named_with_the_nearest(self) -> None:
        self.wrong({
            "fastpath tabel list": ['"tabel"', "`fastpath table list`?"],
            "fastpath --timeout 5 --json --endpoints=a:1 tabel ls": ['"tabel"', "`fastpath table list`?"],
            "fastpath table --timeout 5 ls": ['"ls"', "`fastpath table list`?", "`fastpath table --help`"],
            "fastpath TABLE LIST": ["`fastpath table list`?"],
            "fastpath table rm shop": ["`fastpath table delete`?"],
            "fastpath table show shop": ["`fastpath table describe`?"],
            "fastpath item del shop --key a": ["`fastpath item delete`?"],
            "fastpath item ls shop": ["`fastpath item scan`?"],
            "fastpath key rm old": ["`fastpath key revoke`?"],
            "fastpath cluster stauts": ["`fastpath cluster status`?"],
            "fastpath query shop a": ["`fastpath item query`?"],
            "fastpath status": ["`fastpath cluster status` or `fastpath region status`?"],
            "fastpath list tables": ["`fastpath table list`?"],
            "fastpath put-item": ["`fastpath item put`?"],
            "fastpath table import shop": ["`fastpath import`?"],
            "fastpath version": ["`fastpath --version`?"],
            "fastpath help tabel": ['"tabel"', "`fastpath table`?"],
            "fastpath cluster xyzzy": ['"xyzzy". It has status, '],
            "fastpath '\x1b[2J'": ['"\\u001b[2J"'],
            "fastpath debug lgo": ['"lgo"', "debug log`?"],
            "fastpath-pair stauts": ['"stauts"', "`fastpath-pair status`?"],
            "fastpath-pair --config pair.toml start": ['"start"', "`fastpath-pair run`?"],
            "fastpath-pair stop": ['"stop". It has check, '],
        })

    def test_a_missing_command_lists_the_choices(self) -> None:
        self.wrong({"fastpath": ["needs a command: table, item"], "fastpath --json table": ["`fastpath table` needs", "describe"],
                    "fastpath-pair": ["needs a command: check, init"]})

    def test_a_wrong_option_or_value_is_named_with_the_nearest(self) -> None:
        self.wrong({
            "fastpath item get shop --kye a": ["no option --kye", "`--key`?"],
            "fastpath --endpoint a:1 table list": ["no option --endpoint", "`--endpoints`?"],
            "fastpath table list -json": ["`--json`?"],
            "fastpath table create t --partition_key=id": ["`--partition-key`?"],
            "fastpath item scan --table shop": ["give the table without it"],
            "fastpath item update shop --key -5 --return nwe": ['--return: "nwe" is not one of none, old', "`new`?"],
            "fastpath table update shop --read-only yes": ["`on`?"],
            "fastpath --s3-sse aes256 table list": ["`AES256`?"],
            "fastpath item query shop --sort-between -a -b --limit": ["--limit"],
            "fastpath-pair --config pair.toml status": ["--config: put it after the command"],
            "fastpath-pair status --confg pair.toml": ["`--config`?"],
            "fastpath-pair mode --config pair.toml orders postgress": ["`postgres`?"],
        })

    def test_help_is_a_word_at_every_level(self) -> None:
        for line in ("fastpath help", "fastpath help table", "fastpath table help", "fastpath help table list", "fastpath table help list",
                     "fastpath help debug log", "fastpath debug help", "fastpath-pair help", "fastpath-pair help run"):
            with self.subTest(line):
                done = run(line)
                self.assertEqual((done.returncode, done.stdout, done.stderr), (0, run(line.replace(" help", "") + " --help").stdout, ""))
                self.assertIn("Usage", done.stdout)
        self.assertEqual(run("fastpath --json help item delete shop --key").stdout, run("fastpath item delete --help").stdout)
        mistyped = run("fastpath tabel --help")
        self.assertEqual(mistyped.returncode, 0)
        self.assertIn("`fastpath table`?", mistyped.stderr)


class WithNode(unittest.TestCase):
    here: pathlib.Path
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        ends = contextlib.ExitStack()
        cls.addClassCleanup(ends.close)
        cls.here = ends.enter_context(folder())
        cls.node = Node(BIN, cls.here / "node", "--groups", "1", "--log-level", "info")
        ends.callback(cls.node.end, signal.SIGKILL)

    def do(self, line: str) -> str:
        return str(self.node.fastpath(*shlex.split(line)))

    def refused(self, line: str, words: str) -> None:
        done = self.node.run(*shlex.split(line))
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        self.assertIn(words, done.stderr)

    def put(self, table: str, *items: dict[str, object]) -> None:
        self.node.fastpath("item", "batch-write", "\n".join(f"put {table} {json.dumps(item)}" for item in items))


class BareKeys(WithNode):
    def found(self, query: str) -> list[int]:
        return [json.loads(line)["n"] for line in self.do("item query " + query).splitlines()]

    def test_queries(self) -> None:
        self.do("table create orders --partition-key who:S --sort-key day:S --global-index by_n=n:N "
                "--global-index by_shop=city:S+n:N,stage:S+n2:N+day:S --global-index by_stage=stage:S,n:N")
        rows = [("u1", "2024-05"), ("u1", "2025"), ("u1", "true"), ("42", "a"), ("null", "a"), ("1.50", "a"), ("@a b", "a"), ('"q"', "a")]
        self.put("orders", *({"who": who, "day": day, "n": n, "n2": 1, "city": "Rome", "stage": "open"}
                             for n, (who, day) in enumerate(rows)))
        for query, expected in {
                "u1": [0, 1, 2], "'\"u1\"'": [0, 1, 2], "--typed '{\"S\":\"x\"}'": [], "42": [3], "null": [4], "1.50": [5], "1.5": [],
                "'@a b'": [6], "'\"\\\"q\\\"\"'": [7], "u1 --sort-begins-with 2024": [0], "u1 --sort-eq true": [2],
                "u1 --sort-between 2024-06 s": [1], "u1 --sort-gt '\"2025\"'": [2], "--index by_n 3": [3], "--index by_n 03": [3],
                "--index by_stage open --sort-ge 6": [6, 7], "--index by_shop '[\"Rome\",1]' --sort-prefix open --sort-eq 1": [1],
                "--index by_shop '[\"Rome\",1]' --sort-prefix '[\"open\",1]' --sort-eq 2025": [1]}.items():
            with self.subTest(query):
                self.assertEqual(self.found("orders " + query), expected)
        self.assertEqual(self.do("item query orders --typed u1 --count"), "3\n")
        self.refused("item query orders --index by_n three", 'the key "n" is a number, but "three" is not')
        self.refused("item query orders --index by_stage open --sort-lt x", '--sort-lt: the key "n" is a number')
        self.refused("item query orders --index by_shop Rome", "needs a JSON list")
        self.refused("item query orders '\"u1'", "JSON")

    def test_single_items(self) -> None:
        self.do("table create shop --partition-key id:S")
        for key in ("apple", "007", "7", "true", "help"):
            self.do(f"item update shop --key {key} --set n=1")
            self.do(f"item increment shop --key {key} n")
            self.assertEqual(json.loads(self.do(f"item get shop --key '\"{key}\"'")), {"id": key, "n": 2})
        self.assertIn("group 1", self.do("cluster leader --table shop --key apple"))
        self.assertIn("group 1", self.do("cluster leader --table planned --key 5"))
        self.assertEqual(len(self.do("item batch-get 'shop apple\nshop 7'").splitlines()), 2)
        self.do("item batch-write 'delete shop 007'")
        self.do("item delete shop --key true")
        self.assertEqual(self.do("item scan shop --count"), "3\n")
        (self.here / "key").write_text('{"id": "apple"}\n')
        self.assertIn("apple", self.do(f"item get shop --key @{self.here}/key"))

    def test_a_missing_sort_key_is_named(self) -> None:
        self.do("table create visits --partition-key who:S --sort-key day:N")
        self.put("visits", {"who": "u1", "day": 0})
        form = """'{"day":0,"who":"u1"}'"""
        for command in ("get visits --key u1", "delete visits --key u1", "batch-get 'visits u1'"):
            self.refused("item " + command, f'also needs the sort key "day", as in {form}')
        self.assertIn("u1", self.do(f"item get visits --key {form}"))
        self.assertIn("group 1", self.do("cluster leader --table visits --key u1"))

    def test_mistakes_name_no_other_item(self) -> None:
        self.do("table create empty --partition-key id:S")
        for key, words in {"@missing.json": "cannot read", "\"'a'\"": "JSON", "'{id:a}'": "JSON"}.items():
            self.refused(f"item update empty --key {key} --set n=1", words)
        self.assertEqual(self.node.run("item", "update", "empty", "--key", "", "--set", "n=1").returncode, 2)
        self.refused("item batch-write 'delete empty a # old'", "needs JSON's quotes")
        in_json = '{"Update": {"table": "empty", "key": 5, "update": "REMOVE n"}}'
        self.assertIn("does not match", self.node.run("transact", "write", text=in_json).stderr)
        self.assertEqual(self.node.items("empty"), [])
        self.do("table create numbers --partition-key id:N")
        self.put("numbers", {"id": 5})
        self.assertIn("5", self.do("item get numbers --key 5.0"))
        self.refused("item get numbers --key five", 'the key "id" is a number, but "five" is not')
        self.do("table create bytes --partition-key id:B")
        self.refused("item query bytes abc", "--typed")


class Totals(WithNode):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node.fastpath("table", "create", "sheet", "--partition-key", "id:S")
        cls.node.fastpath("table", "create", "numbered", "--partition-key", "id:N")

    def imported(self, text: str, *options: str, table: str = "sheet") -> tuple[int, int, list[int]]:
        """Returns the exit code, the number of items, and the lines that were taken for totals."""
        done = self.node.run("--json", "import", table, *options, text=text)
        lines = re.findall(r"line (\d+): .*only (?:to total|totals) the", done.stderr)
        return done.returncode, json.loads(done.stdout)["imported"], [int(line) for line in lines]

    def test_totals_are_refused(self) -> None:
        for text, line in {
                "id,n\na,1\nb,2\nTotal,3": 4,
                "id,n\r\na,1\r\nb,2\r\nTOTAL:,3\r\n,\r\n\r\n": 4,
                "id\tn\tmean\na\t1\t4\nb\t2\t6\nSum\t3\t5\n": 4,
                "id;n\na;1.200,50\nb;2,25\nGesamt;1.202,75\n": 4,
                "id,n\na,33.33\nb,33.33\nc,33.33\nGrand Total,100.00\n": 5,
                "id,n\na,10.25\nb,20.5\nTotal (2 rows),31\n": 4,
                "id,n\na,5\nb,-5\nTotal,0\n": 4,
                'id,n\na,"$1,200.50"\nb,$7.25\nTotal,"$1,207.75"\n': 4,
                "id,n,price\na,12,3.25\nb,7,10.5\nc,4,1.1\nall,23,14.85\n": 5,
                "id,name,n\na,x,12\nb,y,7\nc,z,4\nall,,23\n": 5,
                "id,n\na,0.1\nb,0.2\ntotal,0.30000000000000004\n\n": 4}.items():
            with self.subTest(text):
                above = line - 1 - text.startswith("id")
                self.assertEqual(self.imported(text), (1, above, [line]))
                self.assertEqual(self.imported(text, "--totals", "skip"), (0, above, []))
                self.assertEqual(self.imported(text, "--totals", "keep"), (0, above + 1, []))
        self.assertEqual(self.imported('{"id":{"S":"a"},"n":{"N":"1"}}\n{"id":{"S":"Total"},"n":{"N":"1"}}\n'), (0, 2, []))

    def test_subtotals_are_refused(self) -> None:
        text = "id,n\na,1\nb,2\nSubtotal a,3\nc,4\nd,5\nWest Total,9\ne,7\nSubtotal,7\nGrand Total,19\n"
        self.assertEqual(self.imported(text), (1, 2, [4]))
        self.assertEqual(self.imported(text, "--totals", "skip"), (0, 5, []))
        self.assertEqual(self.imported(text, "--totals", "keep"), (0, 9, []))

    def test_totals_of_one_row_of_counts_and_in_first_place(self) -> None:
        for text in ("id,city,n\na,Bonn,12\nBonn Total,,12\nb,Ulm,3\n", "id,n\na,10\nb,25\nAll,35\n", "id,n\nTotal,35\na,10\nb,25\n",
                     "id,n\na,10\nb,25\nTotal,2\n"):
            with self.subTest(text):
                self.assertEqual(self.imported(text)[0], 1)
                self.assertEqual(self.imported(text, "--totals", "skip"), (0, 2, []))
        self.assertEqual(self.imported("id,n\nTotal,260\nShell,380\nBP,240\n"), (0, 3, []))

    def test_totals_that_are_no_item_stay_errors(self) -> None:
        self.assertEqual(self.imported("id,n\na,1\nb,2\n,3\n\n"), (1, 2, [4]))
        self.assertEqual(self.imported("id,n\na,1\nb,2\n,3\n", "--totals", "skip"), (0, 2, []))
        self.assertEqual(self.imported("id,n\na,1\nb,2\n,3\n", "--continue-on-error"), (1, 2, [4]))
        self.assertEqual(self.imported("id,n,note\na,1,x\nb,2,y\nTotal,3\n"), (1, 2, [4]))
        self.assertEqual(self.imported("id,n\n1,1\n2,2\nTotal,3\n", table="numbered"), (1, 2, [4]))
        self.assertEqual(self.imported("id,year,n\na,2024,1\nb,2025,2\n,Total,3\n"), (1, 0, [4]))
        self.assertEqual(self.imported("id,n\na,1\nb,2\n,3\nc,9\n"), (1, 2, []))

    def test_ordinary_rows_raise_no_alarm(self) -> None:
        for text in ("id,n\na,1\nb,2\nc,3\n", "id,n\na,5\nb,5\n", "id,n,m\na,10,1\nb,20,1\nc,30,1\nd,60,3\n", "id,n\na,0\nb,0\nc,0\nd,0\n",
                     "id,n\nShell,380\nBP,240\nTotal,260\n", "id,year\nGhost,1990\nTotal Recall,1990\n", "id,n\nTotal,3\n",
                     "id,kind,n\na,sum,1\nb,sum,2\nc,sum,3\n", "id,note,n\na,x,1\nb,y,2\nc,,3\n", "id,n\na,1\nb,2\nTotal,5\nc,4\n"):
            with self.subTest(text):
                self.assertEqual(self.imported(text), (0, text.count("\n") - 1, []))

    def test_each_file_has_its_own_sums(self) -> None:
        first, second = self.here / "first.csv", self.here / "second.csv.gz"
        first.write_text("id,n\na,1\nb,2\n")
        second.write_bytes(gzip.compress(b"Sales\nid,n\nc,3\nd,4\nAl's total,7\n"))
        (error,) = self.node.run("import", "sheet", "--quiet", first, second).stderr.splitlines()
        self.assertIn(f"error: {second}, line 5: ", error)
        self.refused("item get sheet --key \"Al's total\"", "no such item")


class GroupNames(WithNode):
    def test_a_split_group_is_shown_by_the_id_that_commands_take(self) -> None:
        self.do("cluster wait")
        self.do("--timeout 60 cluster split 1")
        metrics = self.node.ask("/metrics")[1]
        self.assertIn('fastpath_replica_apply_lag_entries{group="1"}', metrics)
        self.assertIn('fastpath_group_info{group="1",id="100001"} 1', metrics)
        for old in ("cluster split 1", "cluster transfer 1 1"):
            self.refused(old, "The number 1 in metrics now stands for 100001")

        second = Node(BIN, self.here / "second", "--seed", self.node.address("peer"))
        self.addCleanup(second.end, signal.SIGKILL)
        self.node.wait_for_cluster(2)
        eventually("the move is in the log", lambda: "move_begun group=100001 " in self.node.log())
        self.assertNotIn("move_begun group=1 ", self.node.log())
        self.do("cluster transfer 100001 2")
        digest = self.do("cluster digest")
        self.assertIn("group 100001 at", digest)

        self.node.end()
        for command in ("state", "digest"):
            self.assertRegex(self.do(f"debug {command} --replay --data {self.node.data} --group 100001"), "^group 100001[ :]")
        by_number = self.node.run("debug", "state", "--replay", "--json", "--data", self.node.data, "--group", "1")
        self.assertEqual([json.loads(by_number.stdout)[name] for name in ("group", "id")], [1, 100001])
        self.assertIn("has the id 100001", by_number.stderr)
        for name in (100001, 1):
            self.assertRegex(self.do(f"debug log --data {self.node.data} --group {name}"), r"^group number 1 \(as in the files\): entries")

    def test_a_refused_removal_names_a_present_group(self) -> None:
        config = self.here / "alone.toml"
        config.write_text("groups = 4\nreplication_factor = 1\n")
        first = Node(BIN, self.here / "one", "--config", config)
        self.addCleanup(first.end, signal.SIGKILL)
        first.wait_for_cluster(1)
        first.fastpath("--timeout", "60", "cluster", "split", "--all")
        second = Node(BIN, self.here / "two", "--config", config, "--seed", first.address("peer"))
        self.addCleanup(second.end, signal.SIGKILL)
        first.fastpath("--timeout", "60", "cluster", "add", second.endpoint)
        groups = json.loads(first.fastpath("--json", "cluster", "status"))["groups"]
        living, lost, number = (first, second, 2) if groups[0]["leader_node"] == 1 else (second, first, 1)
        lost.kill()
        named = eventually("a group is lost", lambda: re.search(
            r"group (\d+) has no quorum", living.run("cluster", "remove", "--dry-run", str(number)).stderr))
        self.assertIn(int(named[1]), [group["group"] for group in groups if group["leader_node"] == number])


if __name__ == "__main__":
    unittest.main()
