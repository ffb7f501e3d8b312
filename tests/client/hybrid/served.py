"""The base of suites whose daemons answer HTTP. Each test has a table, a slot and a daemon with the test's name."""

import json
import subprocess
import sys
import unittest
import urllib.error
import urllib.request

import pair

MAJOR = int(subprocess.run([pair.PG_BIN / "pg_config", "--version"], capture_output=True, text=True,
                           check=True).stdout.split()[1].split(".")[0])
GOODS = "id int PRIMARY KEY, name text, price int"


def since_postgres(major):
    """Defines a test only for these versions. Its file needs a suite on PostgreSQL 18, which runs it or is listed as skipped."""
    def define(test):
        test.since_postgres = major
        return test if MAJOR >= major else None
    return define


def mapping(name, key=("id",), more=""):
    keys = ", ".join(f'{column} = "{{{column}}}"' for column in key)
    return f'[[mapping]]\nname = "{name}"\nfrom = "public.{name}"\nkey = {{ {keys} }}\n{more}\n'


class Case(unittest.TestCase):
    """In SQL and in mappings, $t stands for the test's name."""

    maxDiff = None
    world = None
    http_port = None
    second_server = False  # Another suite runs the same tests on the system's PostgreSQL.

    @classmethod
    def setUpClass(cls):
        Case.http_port = Case.http_port or next(cls.world.ports)

    def setUp(self):
        if self.second_server and not pair.effort.LONG and not hasattr(getattr(self, self._testMethodName), "since_postgres"):
            self.skipTest(pair.effort.ONLY_LONG)
        self.name = self._testMethodName.removeprefix("test_")[:40]
        self.server, self.daemon = self.world.postgres, None
        self.addCleanup(self.world.end_daemons)

    def sql(self, text):
        return self.server.run(text.replace("$t", self.name))

    def goods(self, columns=GOODS, rows=5, table="$t"):
        self.sql(f"CREATE TABLE {table} ({columns});"
                 f"INSERT INTO {table} SELECT i, 'good ' || i, i FROM generate_series(1, {rows}) i")

    def partitioned(self):
        self.sql(f"""CREATE TABLE $t ({GOODS}) PARTITION BY RANGE (id);
            CREATE TABLE $t_1 PARTITION OF $t FOR VALUES FROM (0) TO (100);
            INSERT INTO $t SELECT i, 'good ' || i, i FROM generate_series(1, 5) i""")

    def configure(self, mappings=None, **more):
        """The background verification is off, so that it cannot hide a fault."""
        blocks = (mappings or mapping("$t")).replace("$t", self.name)
        self.daemon = self.world.daemon(self.name, f"[verify]\nrows_per_second = 0\n{blocks}", **more)
        self.edit('listen = ""', f'listen = "127.0.0.1:{self.http_port}"')
        self.daemon.add_row_ids(self.server.run)

    def edit(self, old, new):
        text = self.daemon.config.read_text(encoding="utf-8")
        self.assertIn(old, text)
        self.daemon.config.write_text(text.replace(old, new), encoding="utf-8")

    def follow(self, mappings=None, **more):
        self.configure(mappings, **more)
        self.daemon.start()
        self.assertEqual(self.wait(), 200)

    def get(self, target):
        """The status and the body; 0 if the daemon does not answer."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(f"http://127.0.0.1:{self.http_port}{target}") as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
        except OSError:
            return 0, ""

    def ask(self, name="$t", timeout_ms=2000):
        position = self.sql("SELECT pg_current_wal_insert_lsn()")
        return self.get(f"/wait?position={position}&catalogue=1&timeout_ms={timeout_ms}"
                        f"&mapping={name.replace('$t', self.name)}")[0]

    def wait(self, name="$t"):
        """Asks until the mapping is served (200) or stopped (409). A request that times out may get an outdated 409."""
        answers = []
        pair.eventually("the daemon answers", lambda: answers.append(self.ask(name, timeout_ms=20_000)) or answers[-1] in (200, 409))
        return answers[-1]

    def metric(self, name):
        lines = self.get("/metrics")[1].splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith(f"fastpath_pair_{name} "))

    def status(self):
        return json.loads(self.daemon.run("status", "--json").stdout)

    def state(self, name="$t"):
        return next(each for each in self.status()["mappings"] if each["name"] == name.replace("$t", self.name))

    def assert_equal(self, name="$t", rows=None):
        """The items have to be right as soon as the daemon says so."""
        self.assertEqual(self.wait(name), 200)
        name = name.replace("$t", self.name)
        self.assertEqual(self.world.fastpath.items(name), self.server.rows((rows or name).replace("$t", self.name)))

    def assert_stopped(self, cause, words, name="$t"):
        self.assertEqual(self.wait(name), 409)
        state = self.state(name)
        self.assertEqual((state["state"], state["cause"]), ("stopped", cause), state)
        self.assertIn(words, state["reason"])
        self.assertEqual((self.get("/healthz")[0], self.get("/livez")[0]), (503, 200))

    def assert_refused(self, words):
        """Both `check` and a first `run` refuse, and leave nothing behind."""
        checked = self.daemon.run("check")
        self.assertEqual(checked.returncode, 1, checked.stdout)
        self.assertIn(words, checked.stdout)
        self.daemon.start()
        self.assertEqual(self.daemon.process.wait(pair.PATIENCE_S), 1)
        self.assertTrue(self.daemon.said(words), self.daemon.log.read_text(encoding="utf-8"))
        self.assertEqual(self.sql("SELECT count(*) FROM pg_replication_slots WHERE slot_name = '$t'"), "0")

    def session(self, statement):
        """Returns a psql that has run the statement in a transaction. The transaction ends with the test at the latest."""
        psql = subprocess.Popen([pair.PG_BIN / "psql", "-qAtX", self.url()], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                text=True)
        self.addCleanup(lambda: psql.poll() is None and psql.communicate())
        print(f"BEGIN; {statement.replace('$t', self.name)}; SELECT 'held';", file=psql.stdin, flush=True)
        self.assertEqual(psql.stdout.readline(), "held\n")
        return psql

    def url(self, user="pair", database="postgres"):
        return f"host=127.0.0.1 port={self.server.port} dbname={database} user={user}"


def main():
    """With --second-server, the usual run has only the tests that need a certain version."""
    if "--second-server" in sys.argv:
        sys.argv.remove("--second-server")
        Case.second_server = True
    pair.run_suite(Case)
