"""What the suites of the verifier and of giving way share."""

import contextlib
import json
import subprocess
import unittest

import pair


class Case(unittest.TestCase):
    """Each test has a table, a mapping and a pair of its own name."""

    maxDiff = None
    world = None

    def setUp(self):
        self.sql = self.world.postgres.run
        self.name = self._testMethodName.removeprefix("test_")[:40]
        self.daemon = None

    def tearDown(self):
        self.world.end_daemons()

    def make_table(self, rows, name=None, key="PRIMARY KEY"):
        name = name or self.name
        self.sql(f"CREATE TABLE {name} (id int {key}, n int, note text) WITH (autovacuum_enabled = off);"
                 f"INSERT INTO {name} SELECT i, i, repeat('x', 100) FROM generate_series(1, {rows}) i")
        if not key:  # Rows cannot be read in the order of an index that allows NULL.
            self.sql(f"ALTER TABLE {name} REPLICA IDENTITY FULL; CREATE UNIQUE INDEX {name}_ids ON {name} (id)")

    def mapping(self, name=None):
        name = name or self.name
        return f'[[mapping]]\nname = "{name}"\nfrom = "public.{name}"\nkey = {{ id = "{{id}}" }}\nprotect = false\n'

    def configure(self, mappings=None, verify="rows_per_second = 0"):
        """Ends the daemon, and writes its file anew."""
        if self.daemon and self.daemon.process and self.daemon.process.poll() is None:
            self.daemon.end()
        self.daemon = self.world.daemon(self.name, f"[verify]\n{verify}\n{mappings or self.mapping()}")

    def follow(self, mappings=None):
        """Starts a daemon that does not verify, and waits for its copies."""
        self.configure(mappings)
        self.daemon.start()
        count = (mappings or self.mapping()).count("[[mapping]]")
        pair.eventually("the mappings are live", lambda: self.daemon.count("mapping_live") >= count)

    def damage(self, key, table=None):
        self.world.fastpath.do("item", "update", table or self.name, "--key", str(key), "--set", "n=-1")

    def state(self, name):
        """An item of the pair's own table; empty if there is none."""
        done = self.world.fastpath.run("--json", "item", "get", "fastpath_pair", "--key", json.dumps(f"{self.name}/{name}"))
        self.assertIn(done.returncode, (0, 1), done.stderr)
        return json.loads(done.stdout)["item"] if done.returncode == 0 else {}

    def command(self, *arguments):
        """Starts a command of the pair."""
        process = subprocess.Popen([pair.BIN / "fastpath-pair", *arguments, "--config", self.daemon.config],
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(process.kill)
        return process

    def output(self, process, code):
        printed, errors = process.communicate(timeout=pair.PATIENCE_S)
        self.assertEqual(process.returncode, code, printed + errors)
        return printed

    def report(self, process, code):
        """The differences of `verify --json` as sorted (kind, row), and its summary."""
        lines = [json.loads(line) for line in self.output(process, code).splitlines()]
        return sorted((line["kind"], line.get("row") or line["key"]["id"]["N"]) for line in lines[:-1]), lines[-1]

    def verify(self, code, *arguments):
        return self.report(self.command("verify", "--json", *arguments), code)

    @contextlib.contextmanager
    def holding(self, sql):
        """Runs the SQL in a transaction, and commits it at the end of the block."""
        with subprocess.Popen([pair.PG_BIN / "psql", "-qAtX", "-v", "ON_ERROR_STOP=1", "-h", "127.0.0.1", "-p",
                               str(self.world.postgres.port), "-U", "pair", "-d", "postgres"],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1) as psql:
            psql.stdin.write(f"BEGIN; {sql};\n\\echo done\n")
            self.assertIn("done\n", iter(psql.stdout.readline, ""))
            yield
            psql.communicate("COMMIT;\n")


def main():
    pair.run_suite(Case)
