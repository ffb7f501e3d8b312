"""A daemon whose settings cannot work never gets ready, so that a rollout keeps the working one."""

import contextlib

import pair
import served

MAPPING = served.mapping("$t")


class Rollouts(served.Case):
    def new_pod(self, name, *changes):
        """Starts one more daemon of the test's pair. `changes` are pairs of an old and a new text in its file."""
        daemon = self.world.daemon(f"{self.name}_{name}", MAPPING, slot=self.name)
        daemon.port = pair.free_ports(1)
        text = daemon.config.read_text(encoding="utf-8").replace('listen = ""', f'listen = "127.0.0.1:{daemon.port}"')
        for old, new in changes:
            self.assertIn(old, text)
            text = text.replace(old, new)
        daemon.config.write_text(text.replace("$t", self.name), encoding="utf-8")
        daemon.start()
        return daemon

    def page(self, daemon, path):
        self.assertIsNone(daemon.process.poll(), daemon.log.read_text(encoding="utf-8"))
        with contextlib.suppress(OSError):
            return "{} {}".format(*pair.support.ask(daemon.port, path)).strip()
        return ""

    def gets_ready(self, daemon):
        pair.eventually(lambda: f"it is ready: {self.page(daemon, '/readyz')}", lambda: self.page(daemon, "/readyz") == "200 ok")
        return daemon

    def stalls(self, daemon, words):
        def says_why():
            answers = [self.page(daemon, path) for path in ("/readyz", "/healthz")]
            self.assertEqual([each for each in answers if each.startswith("200")], [])
            return words in answers[0] or ("look at the log" in answers[0] and daemon.said(words))
        pair.eventually(lambda: f"{words!r}, but {self.page(daemon, '/readyz')!r}", says_why)
        self.assertEqual([self.page(daemon, path)[:3] for path in ("/livez", "/metrics")], ["200", "200"])

    def test_wrong_logins_rights_and_tables(self):
        self.goods()
        self.sql("CREATE ROLE $t_plain LOGIN; CREATE ROLE $t_blind LOGIN REPLICATION")
        self.world.fastpath.do("table", "create", "other_key", "--partition-key", "name:S")
        active = self.gets_ready(self.new_pod("active"))
        wrong = {'role "nobody" does not exist': ("user=pair", "user=nobody"),
                 "Connection refused": (f"port={self.server.port}", f"port={pair.free_ports(1)}"),
                 "may not replicate": ("user=pair", "user=$t_plain"),
                 "may not read": ("user=pair", "user=$t_blind"),
                 "public.missing": ("public.$t", "public.missing"),
                 "no_column": ("{id}", "{no_column}"),
                 "other_key": ("key = ", 'into = "other_key"\nkey = '),
                 "nor seen another daemon": (f":{self.world.fastpath.port}", f":{pair.free_ports(1)}")}
        daemons = {words: self.new_pod(f"wrong{number}", change) for number, (words, change) in enumerate(wrong.items())}
        for words, daemon in daemons.items():
            with self.subTest(words):
                self.stalls(daemon, words)
        self.sql("GRANT SELECT ON $t TO $t_blind")
        self.assertEqual(self.page(self.gets_ready(daemons["may not read"]), "/healthz"), "200 stands by")
        self.assertEqual(self.page(active, "/healthz"), "200 follows")
        self.world.wait_until_equal(self.name)

    def test_a_key_that_lacks_a_right(self):
        self.goods()
        self.gets_ready(self.new_pod("active"))
        self.world.fastpath.do("table", "update", self.name, "--needs-project-right", "on")
        rights = {"read": "cannot read the table", "write": "cannot write the table", "project": "cannot write the table",
                  "manage": "cannot make the table", "": ""}
        daemons = {}
        for lacking in rights:
            file = self.world.folder / f"lacks_{lacking}.key"
            granted = [f"--{right}={'fastpath_pair' if right == lacking else '*'}" for right in rights if right]
            self.world.fastpath.do("key", "create", f"lacks_{lacking}_right", *granted, "--out", file)
            into = [("key = ", 'into = "not_yet"\nkey = ')] if lacking == "manage" else []
            daemons[lacking] = self.new_pod(f"key_{lacking}", *into, ("[fastpath]", f'[fastpath]\nkey_file = "{file}"'))
        self.gets_ready(daemons.pop(""))
        self.gets_ready(self.new_pod("new_table", ("key = ", 'into = "not_yet"\nkey = ')))
        for lacking, daemon in daemons.items():
            with self.subTest(lacking):
                self.stalls(daemon, rights[lacking])
        self.assertNotIn("not_yet", self.world.fastpath.fastpath("table", "list"))
        self.world.fastpath.check_no_postponement()

    def test_sql_copies(self):
        self.goods()
        self.world.fastpath.do("table", "create", "copied", "--partition-key", "id:S")
        self.gets_ready(self.new_pod("active", ("[http]", '[sql]\ntables = ["copied"]\n[http]')))
        self.gets_ready(self.new_pod("standby", ("[http]", '[sql]\ntables = ["copied"]\n[http]')))
        alone = self.new_pod("alone", (MAPPING, '[sql]\ntables = ["copied"]\n'), ("user=pair", "user=nobody"))
        self.stalls(alone, "cannot renew the SQL copies")
        self.stalls(self.new_pod("missing", ("[http]", '[sql]\ntables = ["missing"]\n[http]')), "has not begun all SQL copies")

    def test_ready_daemons_stay_so_while_postgres_is_away(self):
        self.goods()
        daemons = [self.gets_ready(self.new_pod(name)) for name in ("active", "standby")]
        self.server.stop()
        try:
            pair.eventually("the active one notices", lambda: self.page(daemons[0], "/healthz").startswith("503"))
            self.assertEqual([self.page(daemon, path)[:3] for daemon in daemons for path in ("/readyz", "/metrics")], ["200"] * 4)
            late = self.new_pod("late")
            self.stalls(late, "Connection refused")
        finally:
            self.server.start()
        self.gets_ready(late)


if __name__ == "__main__":
    served.main()
