"""`fastpath-pair verify` and `fastpath-pair wait` on a real pair: planted differences are found and
repaired, changes under way are none, and a program reads its own writes."""

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
import unittest
import urllib.error
import urllib.parse
import urllib.request

import pair

_world = None
CYCLES = int(os.environ.get("FASTPATH_OWN_WRITES", pair.effort.amount(300, 2000)))  # At least: of commit, wait, read.
KILLS = int(os.environ.get("FASTPATH_KILLS", pair.effort.amount(2, 5)))


def mapping(name):
    return f'[[mapping]]\nname = "{name}"\nfrom = "public.{name}"\nkey = {{ id = "{{id}}" }}\nprotect = false\n'


@contextlib.contextmanager
def session():
    """An open connection. A call runs SQL on it."""
    with subprocess.Popen([pair.PG_BIN / "psql", "-qAtX", "-h", "127.0.0.1", "-p", str(_world.postgres.port),
                           "-U", "pair", "-d", "postgres"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1) as psql:
        def run(sql):
            psql.stdin.write(sql + ";\n\\echo done\n")
            while psql.stdout.readline() != "done\n":
                pass
        try:
            yield run
        finally:
            psql.stdin.close()


class VerifyTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.sql = _world.postgres.run
        self.name = self._testMethodName.removeprefix("test_")[:40]
        self.port = pair.free_ports(1)
        self.daemon = self.add_daemon(self.name, self.port)

    def tearDown(self):
        _world.end_daemons()

    def add_daemon(self, name, port):
        daemon = _world.daemon(name, mapping(self.name), slot=self.name)
        text = daemon.config.read_text(encoding="utf-8")
        daemon.config.write_text(text.replace('listen = ""', f'listen = "127.0.0.1:{port}"'), encoding="utf-8")
        return daemon

    def begin(self, rows):
        """Makes a table with rows, and waits until Fastpath has them."""
        self.sql(f"CREATE TABLE {self.name} (id int PRIMARY KEY, n int, note text);"
                 f"INSERT INTO {self.name} SELECT i, i, 'row ' || i FROM generate_series(1, {rows}) i")
        self.daemon.start()
        pair.eventually("the mapping is live", lambda: self.daemon.said("mapping_live"))

    def pair(self, command, *arguments):
        return subprocess.run([pair.BIN / "fastpath-pair", command, "--config", self.daemon.config, *arguments],
                              capture_output=True, text=True, check=False)

    def item(self, command, *arguments):
        done = _world.fastpath.run("item", command, self.name, *arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def verify(self, code, *arguments):
        """The differences as (key, kind, attribute), and the summary."""
        done = self.pair("verify", "--json", *arguments)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        lines = [json.loads(line) for line in done.stdout.splitlines()]
        found = {(int(line["key"]["id"]["N"]), line["kind"], line.get("attribute")) for line in lines[:-1]}
        return found, lines[-1]

    def changes(self):
        return int(self.sql(f"SELECT pg_stat_get_tuples_inserted(t) + pg_stat_get_tuples_updated(t) + "
                            f"pg_stat_get_tuples_deleted(t) FROM CAST('{self.name}' AS regclass) t"))

    def position(self):
        return self.sql("SELECT pg_current_wal_insert_lsn()")

    def ask(self, target, port=None):
        """The answer's status and JSON."""
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{port or self.port}{target}") as answer:
                return answer.status, json.load(answer)
        except urllib.error.HTTPError as error:
            with error:
                return error.code, json.load(error)

    @staticmethod
    def follows(port):
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/healthz") as answer:
                return answer.read() == b"follows\n"
        except OSError:
            return False

    def wait(self, position):
        status, answer = self.ask("/wait?timeout_ms=60000&position=" + urllib.parse.quote(position, safe=""))
        self.assertEqual(status, 200, answer)

    # ---------------------------------------------------------------- verify

    def test_planted_differences_are_found_and_repaired(self):
        self.begin(rows=1000)
        self.sql(f"UPDATE {self.name} SET note = NULL WHERE id = 5; DELETE FROM {self.name} WHERE id = 6")
        self.wait(self.position())
        self.assertEqual(self.verify(0)[0], set())
        self.item("delete", "--key", "1")
        self.item("update", "--key", "2", "--set", "n=99")
        self.item("update", "--key", "3", "--set", 'n="3"')
        self.item("update", "--key", "4", "--remove", "note", "--set", "own=1")
        self.item("update", "--key", "5", "--set", 'note="x"')
        self.item("put", '{"id": 6, "n": 6}')
        self.item("put", '{"id": -5, "own": 1}')  # Written by a program, without and with
        self.item("put", '{"id": -6, "n": 1}')    # an attribute that the mapping writes.
        planted = {(1, "missing", None), (2, "stale", "n"), (3, "type", "n"), (4, "lost_attribute", "note"),
                   (5, "extra_attribute", "note"), (6, "extra", None)}
        found, summary = self.verify(1)
        self.assertEqual(found, planted)
        self.assertEqual((summary["rows"], summary["differences"], summary["repaired"]), (999, 6, 0))
        text = self.pair("verify", self.name)
        self.assertEqual(text.returncode, 1, text.stderr)
        self.assertIn(f"{self.name} id=2 n: PostgreSQL has 2, Fastpath has 99\n", text.stdout)
        self.assertRegex(text.stdout, r"verified through position [0-9A-F]+/[0-9A-F]+: 999 rows, 6 differences\n$")
        found, summary = self.verify(0, "--repair")
        self.assertEqual((found, summary["repaired"]), (planted, 6))
        self.assertEqual(self.verify(0)[0], set())
        items = _world.fastpath.items(self.name)
        self.assertEqual([item for item in items if "own" in item],
                         pair.normal([{"id": -5, "own": 1}, {"id": 4, "n": 4, "note": "row 4", "own": 1}]))

    def test_rows_that_change_are_no_differences(self):
        self.begin(rows=5000)
        done = threading.Event()

        def change():
            """More than 1,000 rows a second, if the machine is free. A slow pair holds it back, or verify would wait ever longer."""
            positions = []
            for _ in pair.effort.turns(done.is_set, 0.1):
                positions.append(self.position())
                if len(positions) > 3:
                    self.wait(positions.pop(0))
                self.sql(f"""DO $$ DECLARE k int; BEGIN FOR i IN 1..100 LOOP
                    k := 1 + floor(random() * 5000);
                    UPDATE {self.name} SET n = n + 1 WHERE id BETWEEN k AND k + 1;
                    COMMIT;
                    DELETE FROM {self.name} WHERE id = 5001 - k;
                    COMMIT;
                    INSERT INTO {self.name} VALUES (k, 0, 'new') ON CONFLICT DO NOTHING;
                    COMMIT;
                    PERFORM pg_sleep(0.001); END LOOP; END $$""")
        writers = [threading.Thread(target=change) for _ in range(3)]
        for writer in writers:
            writer.start()
        try:
            before, begun = self.changes(), time.monotonic()
            for _ in range(pair.effort.amount(2, 10)):
                self.assertEqual(self.verify(0)[0], set())
            rate = (self.changes() - before) / (time.monotonic() - begun)
            print(f"{rate:.0f} row changes a second during the verifications", file=sys.stderr)
            self.item("put", '{"id": 9999, "own": 1}')
            self.sql(f"INSERT INTO {self.name} VALUES (9999, 1, 'x')")
            self.wait(self.position())
            self.item("update", "--key", "9999", "--set", "n=2")
            self.assertEqual(self.verify(1)[0], {(9999, "stale", "n")})
        finally:
            done.set()
            for writer in writers:
                writer.join()

    def test_a_long_verification_shows_its_progress(self):
        self.begin(rows=200)
        slow = self.pair("verify", "--rows-per-second", "100")
        self.assertEqual(slow.returncode, 0, slow.stderr)
        self.assertRegex(slow.stderr, rf"{self.name}: (\d+ rows|all rows and \d+ items) are read\n")
        self.daemon.process.send_signal(signal.SIGSTOP)
        self.sql(f"UPDATE {self.name} SET n = 0 WHERE id = 1")
        with subprocess.Popen([pair.BIN / "fastpath-pair", "verify", "--config", self.daemon.config],
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as late:
            told = any("waiting for the pair to reach" in line for line in late.stderr)
            self.daemon.process.send_signal(signal.SIGCONT)
            output, errors = late.communicate()
        self.assertEqual((told, late.returncode), (True, 0), errors)
        self.assertRegex(output, r"^verified through position \S+: 200 rows, 0 differences\n$")

    def test_a_verification_tells_that_it_waits_for_postgresql_and_outlives_its_reader(self):
        self.begin(rows=200)  # They take so long that more lines follow the first.
        for blocker, stop in ((f"LOCK TABLE {self.name}", False), ("SELECT txid_current()", True)):
            with session() as other:
                other("BEGIN; " + blocker)
                verify = self.enterContext(subprocess.Popen(
                    [pair.BIN / "fastpath-pair", "verify", "--config", self.daemon.config, "--rows-per-second", "50"],
                    stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
                self.assertTrue(any("waiting for PostgreSQL to" in line for line in verify.stderr), blocker)
                if stop:
                    verify.send_signal(signal.SIGINT)
                    self.assertIn("was interrupted", verify.stderr.read())
                verify.stderr.close()
            self.assertEqual(verify.wait(), int(stop))
            self.item("update", "--key", "1", "--set", "n=0")  # A difference makes the next one wait for open transactions.

    def test_a_sample_has_a_part_of_the_rows(self):
        self.begin(rows=5000)
        _, summary = self.verify(0, "--sample", "10%")
        self.assertTrue(0 < summary["rows"] < 2500, summary)

    def test_wrong_usage_is_named(self):
        self.begin(rows=1)
        for arguments, words in [(["nothing"], 'no mapping "nothing"'), (["--sample", "0%"], "such as 1%")]:
            done = self.pair("verify", *arguments)
            self.assertEqual(done.returncode, 2, done.stderr)
            self.assertIn(words, done.stderr)

    # ------------------------------------------------------------------ wait

    def own_writes(self, *ports):
        """Starts programs that commit, wait and read."""
        return subprocess.Popen(
            [pair.BIN / "hybrid_own_writes", f"host=127.0.0.1 port={_world.postgres.port} dbname=postgres user=pair",
             f"127.0.0.1:{_world.fastpath.port}", self.name, str(CYCLES), *(f"127.0.0.1:{port}" for port in ports)],
            stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def test_what_was_committed_is_read(self):
        self.begin(rows=10)
        with self.own_writes(self.port) as programs:
            _, errors = programs.communicate()
        self.assertEqual(programs.returncode, 0, errors)
        done = self.pair("wait", "--timeout", "60")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, r"^[0-9A-F]+/[0-9A-F]+\n$")

    def test_what_was_committed_is_read_while_daemons_are_killed(self):
        self.begin(rows=10)
        port = pair.free_ports(1)
        daemons = {self.port: self.daemon, port: self.add_daemon(self.name + "_2", port)}
        daemons[port].start()
        with self.own_writes(*daemons) as programs:
            for turn in range(KILLS):
                pair.eventually("a daemon follows", lambda: any(map(self.follows, daemons)))
                time.sleep(turn / 10)  # Some die at once, and some after many cycles.
                active = next(filter(self.follows, daemons), port)
                daemons[active].kill()
                daemons[active].start()
            _, errors = programs.communicate()
        self.assertEqual(programs.returncode, 0, errors)

    def test_a_position_that_the_server_has_in_memory_only(self):
        """An open transaction has written to the log after the commit, and this part is not on disk yet."""
        self.begin(rows=1)
        self.sql("CREATE TABLE unmapped (id int)")
        flushing = self.sql("SELECT pid FROM pg_stat_activity WHERE backend_type IN "
                            "('walwriter', 'background writer', 'checkpointer')").split()
        with session() as other:
            other("BEGIN; INSERT INTO unmapped VALUES (1)")
            with pair.support.suspended(*flushing):
                self.sql(f"UPDATE {self.name} SET n = 2")
                other("INSERT INTO unmapped VALUES (2)")
                position = self.position()
                self.assertEqual(self.sql(f"SELECT pg_current_wal_flush_lsn() < '{position}'"), "t")
                self.wait(position)

    def test_a_truncated_table_is_empty_once_that_is_served(self):
        self.begin(rows=2000)
        self.sql(f"TRUNCATE {self.name}")
        self.wait(self.position())
        self.assertEqual(_world.fastpath.items(self.name), [])

    def test_a_request_that_comes_slowly_holds_up_nobody(self):
        self.begin(rows=1)
        with socket.create_connection(("127.0.0.1", self.port)) as slow:
            slow.sendall(b"GET /wait?position=0/1 HTTP/1.1\r\n")
            self.wait(self.position())
            slow.sendall(b"\r\n")
            self.assertIn(b"200 OK", slow.recv(1000))

    def status_for(self, target, host, more=b"User-Agent: Mozilla/5.0\r\nAccept-Encoding: gzip, deflate\r\n"):
        with socket.create_connection(("127.0.0.1", self.port)) as asking:
            asking.sendall(b"GET %s HTTP/1.1\r\nhOST: %s\r\n%s\r\n" % (target, host, more))
            return int(asking.recv(12)[9:])

    def test_the_page_answers_probes_and_no_foreign_site(self):
        self.begin(rows=1)
        self.wait(self.position())
        with contextlib.ExitStack() as held:
            for sent in [b"", b"GET /livez HT"] * 150:
                held.enter_context(socket.create_connection(("127.0.0.1", self.port))).sendall(sent)
            self.assertEqual([self.status_for(path, b"site.example") for path in (b"/healthz", b"/livez")], [200, 200])
            self.assertEqual(self.status_for(b"/metrics", b"localhost"), 200)
        for target in (b"/metrics", b"/changes", b"/wait?position=0/1"):
            self.assertNotEqual(self.status_for(target, b"localhost:1"), 403)
            self.assertEqual(self.status_for(target, b"site.example:7490"), 403)
        self.assertEqual(self.status_for(b"/metrics?" + b"x" * 9000, b"site.example"), 403)
        self.assertEqual(self.status_for(b"/metrics", b"site.example", b"Accept-Encoding: gzip\r\n"), 200)  # Prometheus.
        self.assertEqual(self.status_for(b"/wait?position=0/1", b"site.example", b""), 200)  # Our library.

    def test_requests_that_wait_hold_up_nobody(self):
        self.begin(rows=1)
        with contextlib.ExitStack() as waiting:
            for _ in range(20):
                one = waiting.enter_context(socket.create_connection(("127.0.0.1", self.port)))
                one.sendall(b"GET /wait?position=FFFFFFFF/0&timeout_ms=60000 HTTP/1.1\r\n\r\n")
            with urllib.request.urlopen(f"http://127.0.0.1:{self.port}/metrics") as answer:
                self.assertIn(b"fastpath_pair_streaming 1", answer.read())
            status, answer = self.ask("/wait?position=FFFFFFFF/0&timeout_ms=0")
            self.assertEqual(status, 504, answer)
            self.assertIn("served", answer)
            self.assertEqual(self.ask("/wait?position=x")[0], 400)

    def test_of_several_daemons_the_active_one_answers(self):
        self.begin(rows=1)
        port = pair.free_ports(1)
        second = self.add_daemon(self.name + "_2", port)
        second.start()
        pair.eventually("the second one stands by", lambda: second.said("stands_by"))
        self.assertEqual(self.ask("/wait?position=0/1", port)[0], 503)
        both = ["--ask", f"127.0.0.1:{port}", "--ask", f"127.0.0.1:{self.port}"]
        self.assertEqual(self.pair("wait", "--position", self.position(), "--timeout", "60", *both).returncode, 0)
        self.daemon.kill()  # The second one takes over meanwhile.
        self.assertEqual(self.pair("wait", "--position", self.position(), "--timeout", "60", *both).returncode, 0)


def main():
    global _world
    _world = pair.World(nodes=int(os.environ.get("FASTPATH_PAIR_NODES", "1")))
    program = unittest.main(module=__name__, argv=["verify", *sys.argv[1:]], exit=False, warnings="ignore")
    passed = program.result.wasSuccessful()
    _world.stop(keep_data=not passed)
    sys.exit(0 if passed else 1)


if __name__ == "__main__":
    # The tests import this file by its name, and share that module's world.
    import verify_test
    verify_test.main()
