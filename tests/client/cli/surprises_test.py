"""Input that means something else, and output that loses something, get a warning. Results and exit codes stay."""

import os
import signal
import time
import unittest

from shop import Shop


class Warnings(Shop):
    def test_operators_in_paths(self):
        self.fill([{"id": 1, "stock": 7, "zip": "53111"}])
        for test in ("stock>=5", "stock <= 9", "stock!=5"):
            self.assertEqual(self.do(f"item scan T --filter '{test}'", f'--where "{test}"'), "")
            self.do(f"item delete T --key 1 --if '{test}'", f'--where "{test}"', code=1)
        self.do("item scan T --filter stock=7 --filter stock=8", "stock IN (")
        self.do("item scan T --filter 'stock>5'", "--where", code=2)
        self.do("item update T --key 1 --set stock+=1", "--add stock=1")
        self.do("item update T --key 1 --set 'stock -= 2'", "--add stock=-2")
        self.assertEqual(self.found("item scan T"), [{"id": 1, "stock": 7, "stock+": 1, "stock -": 2, "zip": "53111"}])
        for options, advice in {"--set 'stock*=2'": "--update", "--set 'SET a=2'": "--update", "--set '#n=2'": "--names",
                                "--set '\"a\"=2'": "quotes", "--remove a,b": "by itself", "--remove a=1": "plain path",
                                "--add stock+=1": "--add stock=1"}.items():
            self.do(f"item update T --key 1 {options}", advice)
        self.do("item increment T --key 1 5", "attribute comes first")
        self.do("item get T --key 1 --fields '*'", "all attributes")
        self.do("item scan T --fields id,stokc", 'none of these items has the attribute "stokc"')
        self.do("item scan T --filter zip=53111", "zip has the type S")
        self.do("table add-index T by_stock --partition-key stock", "stock has the type N")
        for line in ("item scan T --filter stock=8", "item update T --key 2 --set 'first name=1' --set e-mail=2",
                     "item scan T --fields id,stock"):
            self.quiet(line)

    def test_plain_words_are_strings_unless_they_look_like_more(self):
        self.fill([{"id": 1, "stock": 7}])
        for word in ("Bonn", "New York", "2024-01-31", "ana+x@example.org", "A-1", "K\u00f6ln"):
            self.quiet(f"item update T --key 1 --set 'city={word}'")
            self.assertEqual(self.found(f"item scan T --filter 'city={word}' --fields city"), [{"city": word}])
        for word in ("", "=5", "stock-1", "price * 2", "other+1", "007", "1,5", "True", "NULL", ":v", "@file", "1,b=2", '"open', "[1,",
                     "1e999", "list_append(a, b)", "$UNSET"):
            self.do(f"item update T --key 1 --set 'stock={word}'", code=2)
        self.assertEqual(self.ids("--filter stock=7"), [1])

    def test_empty_and_misread_values(self):
        self.fill([{"id": "a", "n": n} for n in range(12)], "--partition-key id --sort-key n:N")
        self.assertEqual(self.do("item query T a --count --sort-lt ''", "--sort-lt is empty"), "12\n")
        self.do("item delete T --key '[\"a\",11]' --condition ''", "--condition is empty")
        for option in ("--index", "--filter-expression", "--projection", "--fields", "--start-after", "--key-file", "--tls-ca", "--values"):
            self.do(f"item scan T {option} ''", f"{option} is empty")
        self.do("item scan T --index= --count", "--index= is empty", "takes --count for its value", code=1)
        self.do("item scan T --eventual=", "switched on")
        self.assertEqual(self.do("item query T a --count --limit 010", "octal", "Write 10"), "8\n")
        self.do("table list --endpoints " + self.node.endpoint, FASTPATH_ENDPOINTS="")
        self.do("completion bash", "FASTPATH_ENDPOINTS is empty", FASTPATH_ENDPOINTS="")
        self.do("fastpath-pair status --config ''", "--config is empty", code=2)
        self.assertIn("--raw-key is empty", self.run_line("fastpathd debug --data absent state --raw-key ''").stderr)
        for key, advice in {"id=a": 'Leave out "id="', "a\r": "blanks", "*": "wildcards"}.items():
            self.do(f"item query T '{key}'", advice)

    def test_typed_json_without_the_flag(self):
        self.fill([{"id": 1}])
        typed = '{"id":1,"n":{"N":"5"}}'
        for line in ("item update T --key 1 --update 'SET n = :n' --values '{\":n\":{\"N\":\"5\"}}'", f"item put T '{typed}'",
                     "item update T --key 1 --set 'n={\"SS\":[\"a\"]}'", f"item batch-write 'put {self.table} {typed}'"):
            self.do(line, "add --typed")
        self.do("transact write", "add --typed", text=f'{{"Put":{{"table":"{self.table}","item":{typed}}}}}')
        key = '{"id":{"N":"1"}}'
        for line in (f"item get T --key '{key}'", f"item put T '{key}'", "item query T '{\"N\":\"1\"}'"):
            self.do(line, "add --typed", code=1)
        self.quiet('item put T \'{"id":1,"n":{"N":"north"}}\'')

    def test_an_index_with_some_attributes(self):
        self.fill([{"id": 1, "s": "a"}], "--partition-key id:N --global-index by_s=s:S --keys-only by_s")
        self.do("item scan T --index by_s", "--whole-items")

    def test_names_of_a_table(self):
        for place, (options, advice) in enumerate({
                "--ttl expires:N": "Leave the type out", "--ttl 30d": "time of expiry", "--ttl meta.until": "cannot be a path",
                "--counter likes:N": "Leave the type out", "--tag a=1,b=2": "one tag", "--tag team:red": "KEY=VALUE",
                "--sort-key a,b": "NAME:S"}.items()):
            self.assertIn(advice, self.run_line(f"table create names{place} --partition-key id {options}").stderr)
        self.do("table update names0 --ttl off", "--no-ttl")
        self.do("table untag names0 a=1", "without its value")

    def test_times_of_expiry(self):
        self.fill([], "--partition-key id:N --ttl until")
        now = int(time.time())
        for value, words in ((now * 1000, "never"), (3600, "never"), ('"2030-01-01"', "never"), (now - 60, "at once")):
            self.do(f"item put T '{{\"id\":1,\"until\":{value}}}'", words)
            self.do(f"item update T --key 2 --set 'until={value}'", words)
        self.do(f"item put T '{{\"id\":1}}' --ttl {now}", "seconds from now")
        self.quiet(f"item put T '{{\"id\":1,\"until\":{now + 3600}}}'")

    def test_an_import_with_repeated_keys(self):
        self.fill([])
        self.do("import T", "line 4", "the same key", text="id,n\n1,1\n2,1\n1,2\n")

    def test_a_key_that_replaces_another_file(self):
        (self.here / "the.key").write_text("another secret")
        self.do("key create first --read T --out the.key", "held something else")
        self.assertNotIn("held something else", self.run_line("key replace first --out the.key").stderr)

    def test_exported_files(self):
        self.fill([{"id": 1}])
        (self.here / "other").write_text("kept")
        (self.here / "a.json").touch(0o600)
        (self.here / "a.json.fastpath-new").symlink_to("other")
        self.quiet("export T a.json --quiet")
        self.assertEqual(((self.here / "other").read_text(), (self.here / "a.json").read_text()), ("kept", '{"id":1}\n'))
        self.assertEqual(os.lstat(self.here / "a.json").st_mode & 0o777, 0o600)


class Pauses(Shop):
    def cancel(self, line, text):
        terminal = self.terminal(line)
        terminal.wait_for(f"{text}. Ctrl-C within 5 s cancels.")
        terminal.type("\x03")
        self.assertEqual(terminal.end(), -signal.SIGINT)

    def test_ctrl_c_saves_the_items(self):
        now = int(time.time())
        self.fill([{"id": n, "created": now - 600 if n < 1000 else 7, "until": now + 3600} for n in range(1002)])
        lost = f"1,000 of 1,002 items on {self.node.endpoint} would expire now"
        self.cancel("table update T --ttl created --deletion-protection on", lost)
        self.cancel("table delete T", f"1,002 items of {self.table} on {self.node.endpoint} would be deleted")
        self.assertNotIn("Ctrl-C", self.shown("table update T --ttl until") + self.shown("table update T --ttl created --ttl-grace 1d"))
        self.cancel("table update T --ttl-grace 1m", lost)
        self.assertEqual(len(self.ids()), 1002)
        self.assertIn(lost, self.shown("table update T --ttl-grace 0"))
        self.assertEqual(self.ids(), [1000, 1001])
        self.assertNotIn("Ctrl-C", self.shown("table delete T --yes"))

    def test_no_pause_without_a_terminal_or_a_loss(self):
        self.fill([{"id": 1, "created": int(time.time()) - 60}])
        self.quiet("table update T --ttl created")
        self.assertNotIn("Ctrl-C", self.shown("table delete T"))


if __name__ == "__main__":
    unittest.main()
