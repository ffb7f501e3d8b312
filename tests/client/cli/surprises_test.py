"""A change refuses input that seems to mean something else, and a read gives a hint. No command destroys more than it was asked to."""

import os
import subprocess
import time
import unittest

from node import ROOT
from shop import BIN, Shop


class Refusals(Shop):
    def test_comparisons(self):
        self.fill([{"id": n, "stock": n, "day": f"2024-01-0{n}"} for n in range(3, 8)])
        for test, ids in {"stock>=5": [5, 6, 7], "stock <= 4": [3, 4], "stock!=5": [3, 4, 6, 7], "stock<>5": [3, 4, 6, 7],
                          "stock>6": [7], "stock<4": [3], "stock==5": [5], "day>=2024-01-07": [7]}.items():
            self.assertEqual(self.ids(f"--filter '{test}'"), ids, test)
        self.assertEqual(self.ids("--filter 'stock>=4' --filter 'stock<=5'"), [4, 5])
        self.do("item delete T --key 4 --if 'stock>=5'", "CONDITION_FAILED", code=1)
        self.quiet("item delete T --key 5 --if 'stock>=5'")
        self.finds_nothing("item scan T --filter stock=7 --filter stock=8", "'stock IN (")
        for test in ("stock=>5", "stock~=5", "NOT stock=5", "stock>=5 AND more"):
            self.finds_nothing(f"item scan T --filter '{test}'", "--where")
            self.do(f"item delete T --key 4 --if '{test}'", "--where", code=2)
        self.do("item scan T --filter stock", "--where", code=2)

    def test_comparisons_with_a_wrong_name_or_type(self):
        self.fill([{"id": 1, "stock": 7, "zip": "53111"}])
        self.finds_nothing("item scan T --filter zip=53111", "zip has the type S")
        self.finds_nothing("item query T 1 --filter stokc=7", "Did you mean `stock`")
        self.assertEqual(self.ids("--filter 'stokc!=7'"), [1])
        self.do("item delete T --key 1 --if 'stokc!=7'", "Did you mean `stock`", code=1)
        self.assertEqual(self.quiet("item scan T --filter stock=8"), "")
        self.assertEqual(self.ids("""--filter 'zip="53111"'"""), [1])

    def test_slips_with_lists_and_sets(self):
        self.fill([], "--partition-key id:S")
        self.do("import T", text='{"id":"a","zip":53111,"g":["5","7"],"tags":<<"keep">>,"l":[{"k":1}],"none":[],"s":"a5"}')
        for where in ("NOT contains(g, 5)", "NOT contains(zip, '531')", "NOT contains(s, 5)", "tags <> 'keep'", "g <> '5'", "l[0].kk <> 1",
                      "NOT contains(tags, 5)", "l[0].k <> '1'", "g[0] <> 5", "tags[0] <> 'keep'"):
            with self.subTest(where):
                self.do(f'item update T --where "{where}" --set hit=1 --yes', "--where: ", code=1)
        for where, ids in {"NOT contains(g, '6')": ["a"], "NOT contains(tags, 'keep')": [], "contains(none, 5)": [], "l[0].k = 1": ["a"],
                           "l[3].k = 1": [], "l[0].kk IS MISSING OR l[0].kk <> 1": ["a"], "zip = 'unknown'": []}.items():
            self.assertEqual(sorted(item["id"] for item in self.found(f'item scan T --fields id --where "{where}"')), ids, where)

    def test_slips_in_expressions(self):
        self.fill([{"id": 1, "city": "Bonn", "home": "Ulm", "zip": "53111"}])
        number = """--values '{":c":53111}'"""
        self.finds_nothing("item query T 1 --filter-expression 'city = Ulm'", "'Ulm'")
        self.finds_nothing(f"item scan T --filter-expression 'zip = :c' {number}", "zip has the type S")
        for line in (f"item update T --key 1 --set a=1 --condition 'zip <> :c' {number}",
                     "item delete T --key 1 --condition 'city <> Bonn'"):
            with self.subTest(line):
                self.do(line, "takes each value from --values", code=1)
        self.do("transact write", "Bonn", code=1, text=f'{{"Delete":{{"table":"{self.table}","key":1,"condition":"city <> Bonn"}}}}')
        self.assertEqual(self.ids("--filter-expression 'city <> home'"), [1])
        self.quiet(f"item delete T --key 1 --condition 'locked <> :c' {number}")

    def test_additions(self):
        self.fill([{"id": 1, "stock": 7}])
        for options, stock in {"--set stock+=1": 8, "--set 'stock -= 2.5'": 5.5, "--add stock+=1.5": 7, "--set stock-=-1": 8}.items():
            self.quiet(f"item update T --key 1 {options}")
            self.assertEqual(self.found("item scan T"), [{"id": 1, "stock": stock}])
        for change in ("stock+=a", 'stock+="1"', "stock++=1"):
            self.do(f"item update T --key 1 --set '{change}'", code=2)

    def test_odd_names_need_an_expression(self):
        self.fill([{"id": 1, "stock": 7}])
        for options, advice in {"--set 'stock*=2'": "--update", "--set 'SET a=2'": "--update", "--set '#n=2'": "--names",
                                "--set '\"a\"=2'": "quotes", "--remove a,b": "by itself", "--remove a=1": "plain path"}.items():
            self.do(f"item update T --key 1 {options}", advice, code=2)
        self.do("item increment T --key 1 5", "attribute comes first", code=2)
        self.assertIn("all attributes", self.shown("item get T --key 1 --fields '*'"))
        self.do("item scan T --fields id,stokc", 'none of these items has the attribute "stokc"')
        self.quiet("item update T --key 1 --set 'first name=1' --set e-mail=2")
        self.quiet("""item update T --key 1 --update 'SET #n = :v' --names '{"#n":"stock+"}' --values '{":v":3}'""")
        self.assertEqual(self.found("item scan T"), [{"id": 1, "stock": 7, "first name": 1, "e-mail": 2, "stock+": 3}])

    def test_an_index_that_would_stay_empty(self):
        self.fill([{"id": 1, "stock": 7}])
        self.do("table add-index T by_stock --partition-key stock", "stock has the type N", code=1)
        self.do("table add-index T by_city --partition-key address.city:S", "top-level", code=2)
        self.quiet("table add-index T by_stock --partition-key stock:N")

    def test_plain_words_are_strings_unless_they_look_like_more(self):
        self.fill([{"id": 1, "stock": 7}])
        for word in ("Bonn", "New York", "2024-01-31", "ana+x@example.org", "A-1", "K\u00f6ln"):
            self.quiet(f"item update T --key 1 --set 'city={word}'")
            self.assertEqual(self.found(f"item scan T --filter 'city={word}' --fields city"), [{"city": word}])
        for word in ("", "=5", "stock-1", "price * 2", "other+1", "007", "1,5", "True", "NULL", ":v", "@file", "1,b=2", '"open', "[1,",
                     "1e999", "list_append(a, b)", "$UNSET"):
            self.do(f"item update T --key 1 --set 'stock={word}'", code=2)
        self.assertEqual(self.ids("--filter stock=7"), [1])

    def test_reads_take_odd_words_as_strings(self):
        words = ["*", "id=a", "007", "True", "a*b", "$5"]
        self.fill([{"id": word, "word": word} for word in words], "--partition-key id:S")
        for word in words:
            self.assertEqual(self.ids(f"--filter 'word={word}'"), [word])
            self.assertIn(word, self.quiet(f"item get T --key '{word}'"))
        self.do("item get T --key id=b", "no such item", code=1)

    def test_a_number_that_loses_its_spelling_replaces_no_string(self):
        self.fill([{"id": 1, "version": "1.9", "price": 1}])
        for items in ("--key 1", "--where TRUE --yes"):
            for number in ("1.10", "12e4"):
                self.do(f"item update T {items} --set version={number}", "loses its spelling", code=1)
        self.do("""item update T --where TRUE --yes --set price=9.90 --set 'version="1.10"'""")
        self.assertEqual(self.found("item scan T"), [{"id": 1, "version": "1.10", "price": 9.9}])
        self.quiet("item update T --key 1 --set version=1.1")

    def test_empty_and_misread_values(self):
        self.fill([{"id": "a", "n": n} for n in range(12)], "--partition-key id --sort-key n:N")
        self.do("item delete T --key '[\"a\",11]' --condition ''", "--condition is empty", code=2)
        self.do("item delete T --key '[\"a\",11]' --where ''", "is empty", code=2)
        self.do("item query T a --sort-lt ''", "--sort-lt is empty", code=2)
        for option in ("--index", "--filter-expression", "--projection", "--fields", "--start-after", "--key-file", "--tls-ca", "--values"):
            self.do(f"item scan T {option} ''", f"{option} is empty", code=2)
        self.do("item scan T --index= --count", "--index= is empty", code=2)
        self.do("item scan T --index --count", "would take --count for its value", code=2)
        self.do("item delete T --where TRUE --yes=", "--yes= is empty", code=2)
        self.do("item query T a --limit 010", "octal", "Write 10", code=2)
        self.do("table update T --project --protect ,", "--protect is empty", code=2)
        for key, advice in {"id=a": 'Leave out "id="', "a\r": "blanks", "*": "wildcards"}.items():
            self.finds_nothing(f"item query T '{key}'", advice)
            self.do(f"item delete T --key '{key}'", advice, code=1)
        self.quiet("""item query T '"*"'""")
        self.assertEqual(len(self.ids()), 12)

    def test_empty_variables(self):
        self.fill([{"id": 1}])
        for name in ("MASTER_KEYS", "ENDPOINTS", "TLS_CA", "TLS_CERT", "TLS_KEY", "TLS_CRL", "KEY", "KEY_FILE", "CLUSTER_ID", "ADDRESSES"):
            # Without endpoints, a backup that went on would call the default port.
            command = "completion bash" if name == "ENDPOINTS" else "backup create backups"
            self.do(command, f"FASTPATH_{name} is empty", code=2, **{f"FASTPATH_{name}": ""})
        self.assertFalse(list(self.here.glob("backups/*")))
        self.quiet("table list --endpoints " + self.node.endpoint, FASTPATH_ENDPOINTS="")
        self.do("mirror status T", "FASTPATH_MIRROR_TO_KEY_FILE is empty", code=2, FASTPATH_MIRROR_TO_KEY_FILE="")
        self.quiet("table list", FASTPATH_MIRROR_TO_KEY_FILE="")

    def test_empty_values_in_the_other_programs(self):
        for option in ("--master-keys", "--config", "--seed", "--admin-key-file", "--zone"):
            self.do(f"fastpathd check --data new {option} ''", f"{option} is empty", code=2)
        self.do("fastpathd check --data new --seed ,", "--seed is empty", code=2)
        self.do("fastpathd check --data new", "FASTPATH_MEMORY_SHARE is empty", code=2, FASTPATH_MEMORY_SHARE="")
        self.do("fastpathd check --data new --gateway-listen ''")
        self.do("fastpathd recover --from absent --data '' --dry-run", "--data is empty", code=2)
        self.do("fastpathd debug --data absent state --raw-key ''", "--raw-key is empty", code=2)
        self.do("fastpath-pair status --config ''", "--config is empty", code=2)

    def test_typed_json_without_the_flag(self):
        self.fill([{"id": 1}])
        typed = '{"id":1,"n":{"N":"5"}}'
        update = "item update T --key 1 --update 'SET n = :n' --values"
        self.do(update + """ '{":n":{"N":"7"}}'""", "add --typed", code=2)
        self.do("item update T --key 1 --set 'n={\"SS\":[\"a\"]}'", "add --typed", code=2)
        self.do(update + """ '{":n":[{"N":"7"}]}'""", "add --typed", code=2)
        self.do("""item update T --key 1 --set 'm={"a":{"N":"7"}}'""", "add --typed", code=2)
        self.do("import T", "--format json", code=1, text='{"id":1,"m":[{"N":"7"}]}')
        key = '{"id":{"N":"1"}}'
        for line in (f"item put T '{typed}'", f"item batch-write 'put {self.table} {typed}'", f"item get T --key '{key}'",
                     "item query T '{\"N\":\"1\"}'"):
            self.do(line, "add --typed", code=1)
        self.do("transact write", "add --typed", code=1, text=f'{{"Put":{{"table":"{self.table}","item":{typed}}}}}')
        self.assertEqual(self.found("item scan T"), [{"id": 1}])
        self.quiet(update + """ '{":n":{"M":{"N":{"S":"7"}}}}' --typed""")
        self.assertEqual(self.found("--typed item scan T"), [{"id": {"N": "1"}, "n": {"M": {"N": {"S": "7"}}}}])
        self.quiet('item put T \'{"id":1,"n":{"N":"north"}}\'')

    def test_an_index_with_some_attributes(self):
        items = [{"id": 1, "s": "a", "other": "kept"}]
        self.fill(items, "--partition-key id:N --global-index by_s=s:S --keys-only by_s")
        for read in ("scan T", "query T a", "scan T --format csv", "query T --where \"s = 'a' AND s <> 'b'\""):
            self.do("import T", text=self.quiet(f"item {read} --index by_s"))
            self.assertEqual(self.found("item scan T"), items)
        self.assertNotIn("kept", self.do("item scan T --index by_s --format columns", "--whole-items"))

    def test_names_of_a_table(self):
        for options, advice in {
                "--ttl expires:N": "Leave the type out", "--ttl 30d": "time of expiry", "--ttl meta.until": "cannot be a path",
                "--counter likes:N": "Leave the type out", "--tag a=1,b=2": "one tag", "--tag team:red": "KEY=VALUE",
                "--sort-key a,b": "NAME:S", "--global-index by_city=address.city:S": "top-level"}.items():
            self.do(f"table create T --partition-key id {options}", advice, code=2)
        self.assertIn('"a.b:S"', self.do("""--json table create T --partition-key '"a.b":S' --tag team:red= --counter n"""))
        self.do("table update T --ttl off", "--no-ttl", code=2)
        self.do("table untag T a=1", "without its value", code=2)
        self.do("table untag T fastpath:counters", "keeps its counters", code=1)

    def test_times_of_expiry(self):
        self.fill([], "--partition-key id:N --ttl until")
        now = int(time.time())
        for value, words, code in ((now * 1000, "never", 1), (3600, "never", 1), ('"2030-01-01"', "never", 1), (now - 60, "at once", 0)):
            self.do(f"item put T '{{\"id\":1,\"until\":{value}}}'", words, code=code)
            self.do(f"item update T --key 2 --set 'until={value}'", words, code=code)
        self.do(f"item put T '{{\"id\":1}}' --ttl {now}", "seconds from now", code=2)
        self.assertEqual(self.ids(), [])
        for value in (now + 3600, 0, "null"):
            self.quiet(f"item put T '{{\"id\":1,\"until\":{value}}}'")

    def test_advice_can_be_pasted(self):
        name = "it's $my keys"
        self.do(f'master-key add "{name}"')
        advice = [self.do(f'master-key add "{name}" --name next').split("run: ")[1]]
        (self.here / name).chmod(0o644)
        advice.insert(0, self.run_line(f'master-key list "{name}"').stderr.split("users: ")[1])
        subprocess.run(["bash", "-ec", "".join(advice)], cwd=self.here, env={"PATH": f"{BIN}:{os.environ['PATH']}"}, check=True)
        self.assertRegex(self.do(f'master-key list "{name}"'), "next +encrypts")

    def test_an_import_with_repeated_keys(self):
        self.fill([])
        self.do("import T", "line 4", "the same key", text="id,n\n1,1\n2,1\n1,2\n")

    def test_exported_files(self):
        self.fill([{"id": 1}])
        (self.here / "other").write_text("kept")
        (self.here / "a.json").touch(0o600)
        (self.here / "a.json.fastpath-new").symlink_to("other")
        self.quiet("export T a.json --quiet")
        self.assertEqual(((self.here / "other").read_text(), (self.here / "a.json").read_text()), ("kept", '{"id":1}\n'))
        self.assertEqual(os.lstat(self.here / "a.json").st_mode & 0o777, 0o600)


class Files(Shop):
    def keeps(self, name, *lines):
        before = (self.here / name).read_bytes()
        for line in lines:
            self.do(line, "nothing was done", name, code=1)
            self.assertEqual((self.here / name).read_bytes(), before, line)

    def test_a_key_replaces_no_other(self):
        self.do("key create admin --cluster admin --out admin.key")
        self.do("key create adm --read T")
        self.keeps("admin.key", "key create shop --read T --out admin.key", "key generate admin --out admin.key",
                   "key replace adm --out admin.key", "--key-file admin.key key temporary --read T --out admin.key")
        self.assertNotIn("shop", self.do("key list"))
        self.do("master-key add backup.keys")
        self.keeps("backup.keys", "key replace admin --out backup.keys")
        (self.here / "profile").write_text("FASTPATH_ENDPOINTS=db:7400\n" + self.do("key replace adm --env"))
        self.keeps("profile", "key replace adm --env --out profile")
        self.do("key generate admin --out of_another_cluster")
        self.keeps("of_another_cluster", "key replace admin --out of_another_cluster")

    def test_a_key_replaces_its_own_earlier_secret(self):
        for name, form in {"line": "", "env": "--env", "json": "--json"}.items():
            (self.here / name).touch()
            self.do(f"key create {name} --read T --out {name} {form}")
            before = (self.here / name).read_text()
            self.do(f"key replace {name} --out {name} {form}")
            self.assertNotEqual((self.here / name).read_text(), before)
            for _ in range(2):
                self.do(f"--key-file line key temporary --read T --out {name}.temporary {form}")

    def test_a_certificate_replaces_only_one_of_its_authority(self):
        def make(*words):
            return subprocess.run([ROOT / "cluster/make-certs", self.here, "client", *words], capture_output=True, check=False).returncode

        for name in ("admin.key", "web.crt"):
            (self.here / name).write_text("the only copy")
            self.assertEqual((make(name.split(".")[0], "--new-key"), (self.here / name).read_text()), (1, "the only copy"))
        self.assertEqual([make("app"), make("app"), make("app", "--new-key")], [0, 0, 0])

    def test_an_export_replaces_a_file_only_if_it_is_told_to(self):
        self.fill([{"id": 1}, {"id": 2}])
        self.do("key generate --out root.key")
        self.do("export T own.json")
        self.do("export T own.csv")
        self.do("item delete T --key 2")
        (self.here / "link.json").symlink_to("own.json")
        for name in ("root.key", "own.json", "own.csv", "link.json"):
            self.keeps(name, f"export T {name}")
        self.do("export absent own.json --overwrite", code=1)
        self.assertEqual(len((self.here / "own.json").read_text().splitlines()), 2)
        self.do("export T link.json --overwrite")
        self.assertEqual((self.here / "own.json").read_text(), '{"id":1}\n')


class Losses(Shop):
    def answer(self, line, text, keys):
        terminal = self.terminal(line)
        terminal.wait_for(f"{text}. Go on? [y/N]")
        terminal.type(keys)
        return terminal.end()

    def test_a_terminal_asks(self):
        now = int(time.time())
        self.fill([{"id": n, "created": now - 600 if n < 1000 else 7, "until": now + 3600} for n in range(1002)])
        lost = f"1,000 of 1,002 items on {self.node.endpoint} would expire now"
        self.assertEqual(self.answer("table update T --ttl created --deletion-protection on", lost, "\n"), 1)
        self.assertEqual(self.answer("table delete T", f"1,002 items of {self.table} on {self.node.endpoint} would be deleted", "n\n"), 1)
        self.shown("table update T --ttl until")
        self.shown("table update T --ttl created --ttl-grace 1d")
        self.assertEqual(self.answer("table update T --ttl-grace 1m", lost, "\x04"), 1)
        self.assertEqual(len(self.ids()), 1002)
        self.assertEqual(self.answer("table update T --ttl-grace 0", lost, "y\n"), 0)
        self.assertEqual(self.ids(), [1000, 1001])
        self.shown("table delete T --yes")

    def test_a_script_needs_consent_to_expire_items(self):
        self.fill([{"id": 1, "created": int(time.time()) - 60}, {"id": 2}])
        self.do("table update T --ttl created", "1 of 2 items", "--yes", code=2)
        self.quiet("table update T --ttl until")
        self.assertEqual(self.ids(), [1, 2])
        self.quiet("table update T --ttl created --yes")
        self.assertEqual(self.ids(), [2])
        self.quiet("table delete T")


if __name__ == "__main__":
    unittest.main()
