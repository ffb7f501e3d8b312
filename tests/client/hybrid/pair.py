"""A private PostgreSQL, a cluster of Fastpath and `fastpath-pair run` between them, for tests.

FASTPATH_BIN names the folder of the built programs. All data lies in one folder below the working
directory, and stays there if a test failed. Everything started here ends with the process, also by
kill -9: a keeper watches a pipe.
"""

import atexit
import contextlib
import decimal
import functools
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import unittest

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2] / "support"))
import effort  # noqa: E402, F401
import node as support  # noqa: E402
from node import ROOT, Cluster, free_ports  # noqa: E402

BIN = pathlib.Path(os.environ.get("FASTPATH_BIN", ROOT / ".build/release/bin"))
PG_BIN = pathlib.Path(subprocess.check_output(  # Set FASTPATH_PG_BIN to test another version.
    ["bash", "-c", 'source "$0" && postgres_bin', ROOT / "cluster/lib.sh"], text=True).rstrip("\n"))
ID_COLUMNS = "row_id uuid NOT NULL DEFAULT gen_random_uuid(), draft_version bigint NOT NULL DEFAULT 0"
PATIENCE_S = int(os.environ.get("FASTPATH_PATIENCE_S", "120"))  # Time limit for each expected event. Tests do not measure speed.

eventually = functools.partial(support.eventually, timeout_s=PATIENCE_S, interval_s=0.1)


def not_root(folder):
    """Makes the folder, and returns the prefix of PostgreSQL's commands, which refuse to run as root.

    Root gets another user id in a namespace. If that is forbidden, it becomes Debian's user postgres. That user may be unable
    to enter the checkout, so the folder is then a link to a temporary one, and the commands run there.
    """
    other = ["unshare", "--user", "--map-user=nobody", "--map-group=65534"] if os.getuid() == 0 else []
    if subprocess.run([*other, "true"], capture_output=True, check=False).returncode == 0:
        folder.mkdir()
        return other
    outside = tempfile.mkdtemp(prefix="fastpath-postgres-", dir="/tmp")
    shutil.chown(outside, "postgres", "postgres")
    folder.symlink_to(outside)
    atexit.register(lambda: folder.is_symlink() or shutil.rmtree(outside, ignore_errors=True))  # A failed test keeps the link.
    return ["env", "--chdir", outside, "setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "--inh-caps=-all"]


class Postgres:
    """A private server; a standby if `primary` is given."""

    def __init__(self, folder, port, primary=None):
        self._as = not_root(folder)
        folder = folder.resolve()
        self.folder, self.port, self.process = folder, port, None
        if primary is None:
            made = [PG_BIN / "initdb", "-D", folder / "data", "-U", "pair", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync"]
        else:
            made = [PG_BIN / "pg_basebackup", "-D", folder / "data", "-h", "127.0.0.1", "-p", str(primary.port),
                    "-U", "pair", "-R", "-c", "fast", "--no-sync"]
        subprocess.run([*self._as, *made], check=True, stdout=subprocess.DEVNULL)
        self.set(**{"listen_addresses": "'127.0.0.1'", "unix_socket_directories": "''", "port": port,
                    "wal_level": "logical", "max_prepared_transactions": 5, "max_slot_wal_keep_size": "1GB",
                    "fsync": "off", "shared_buffers": "64MB"})
        self.start()

    def set(self, **settings):
        """Appends settings to postgresql.conf. The last value of a setting counts."""
        text = "".join(f"{name} = {value}\n" for name, value in settings.items())
        subprocess.run([*self._as, "tee", "-a", self.folder / "data/postgresql.conf"], input=text, text=True, check=True,
                       stdout=subprocess.DEVNULL)

    def start(self):
        self._launch()
        eventually("PostgreSQL serves", self._serves)

    def _launch(self):
        # The last setpriv becomes the server, which ends with this process.
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen(
                [*self._as, "setpriv", "--pdeathsig=QUIT", PG_BIN / "postgres", "-D", self.folder / "data"],
                stdout=log, stderr=log, stdin=subprocess.DEVNULL)

    def _serves(self):
        if self.process.poll() is not None:  # It may fail to start while children of a killed one still end.
            self._launch()
        return self._psql("SELECT 1").returncode == 0

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self):
        """An orderly end that does not wait for clients."""
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGINT)
            self.process.wait()

    def _psql(self, sql):
        return subprocess.run(
            [PG_BIN / "psql", "-qAtX", "-v", "ON_ERROR_STOP=1", "-h", "127.0.0.1", "-p", str(self.port), "-U", "pair",
             "-d", "postgres"], input=sql, capture_output=True, text=True, check=False)

    def run(self, sql):
        done = self._psql(sql)
        if done.returncode != 0:
            raise AssertionError(f"{sql}\n{done.stderr}")
        return done.stdout.strip()

    def rows(self, table):
        """The rows as items, without attributes for NULL."""
        text = self.run(f"SELECT coalesce(json_agg(json_strip_nulls(row_to_json(t))), '[]') FROM {table} t")
        return normal(json.loads(text, parse_float=decimal.Decimal, parse_int=decimal.Decimal))


def turned_off(rules, *settings):
    """The lines that turn these settings of a mapping off, unless its rules name them."""
    return "".join(f"{name} = false\n" for name in settings if f"{name} =" not in rules)


def without_ids(item):
    """The row or item without its id and its drafts' version, which hybrid_random compares."""
    ids = ("row_id", "draft_version", "fastpath_row", "fastpath_saved")
    return {name: value for name, value in item.items() if name not in ids} if isinstance(item, dict) else item


def normal(items):
    """A sorted text form, in which equal tables are equal. It leaves out the row ids."""
    return sorted(json.dumps(_plain(without_ids(item)), sort_keys=True) for item in items)


def _plain(value):
    if isinstance(value, dict):
        return {name: _plain(each) for name, each in value.items()}
    if isinstance(value, list):
        return [_plain(each) for each in value]
    if isinstance(value, (int, decimal.Decimal)) and not isinstance(value, bool):
        return f"number {decimal.Decimal(value).normalize()}"
    return value


class Fastpath(Cluster):
    def run(self, *arguments, text="", **variables):
        """A command's input is empty by default."""
        return super().run(*arguments, text=text, **variables)

    def do(self, *arguments):
        self.fastpath(*arguments)

    def hand_all_groups_to(self, node_id, groups):
        """The balancer may take a group back before the command has seen its new leader, so the outcome does not count."""
        for group in groups:
            self.run("--timeout", "3", "cluster", "transfer", str(group["group"]), str(node_id))

    def split_all(self, *options):
        """Splits every group. Fails if a program has postponed splits."""
        self.do("--timeout", str(PATIENCE_S), "cluster", "split", "--all", *options)

    def begin_one_split(self):
        """The lowest id is among those that have split least often."""
        self.await_splits()
        self.do("cluster", "split", "--no-wait", str(min(each["group"] for each in self._status()["groups"] if each["group"])))

    def await_splits(self):
        eventually("the groups have split", lambda: not self._status()["splits"]["pending"])

    def check_no_postponement(self):
        postponed = self._status()["splits"]["postponed"]
        assert not postponed, postponed

    def _status(self):
        return json.loads(eventually("the cluster tells its status", lambda: self.run("--json", "cluster", "status").stdout))

    def items(self, table):
        """All items, with bytes in base64. Also empty if the table does not exist yet."""
        done = self.run("export", "--quiet", table)
        lines = re.sub(r'{"fastpath:B":("[^"]*")}', r"\1", done.stdout).splitlines() if done.returncode == 0 else []
        return normal(json.loads(line, parse_float=decimal.Decimal, parse_int=decimal.Decimal) for line in lines)


class Link:
    """A TCP proxy in this process, which can cut a connection at any byte."""

    def __init__(self, port, to):
        self.port, self._to, self._left, self._closed = port, to, None, False
        self._lock = threading.Lock()
        self._listener = socket.create_server(("127.0.0.1", port))
        threading.Thread(target=self._accept, daemon=True).start()

    def cut_after(self, size):
        """Cuts the connection after `size` more bytes from the server."""
        with self._lock:
            self._left = size

    def close(self):
        """Cuts every connection before its next byte from the server, and refuses new ones."""
        self._closed = True

    def waits_to_cut(self):
        with self._lock:
            return self._left is not None

    def _accept(self):
        while True:
            client, _ = self._listener.accept()
            if self._closed:
                client.close()
                continue
            try:
                server = socket.create_connection(("127.0.0.1", self._to))
            except OSError:
                client.close()
                continue
            for source, target, counted in ((client, server, False), (server, client, True)):
                threading.Thread(target=self._pass, args=(source, target, counted), daemon=True).start()

    def _take(self, size):
        """How many bytes may pass, and whether the connection is cut then."""
        with self._lock:
            if self._closed:
                return 0, True
            if self._left is None or size < self._left:
                self._left = None if self._left is None else self._left - size
                return size, False
            left, self._left = self._left, None
            return left, True

    def _pass(self, source, target, counted):
        with contextlib.suppress(OSError):
            while piece := source.recv(4096):
                size, last = self._take(len(piece)) if counted else (len(piece), False)
                target.sendall(piece[:size])
                if last:
                    break
        for end in (source, target):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


class Daemon:
    """`fastpath-pair run` with a mapping file of its own."""

    def __init__(self, config, log, programs=BIN):
        self.config, self.log, self.programs, self.process = config, log, programs, None

    def init(self, url, tables, slot, endpoint, port=None, more=""):
        """Replaces the file by the one that `init --fresh` writes. `more` is added to its last mapping."""
        self.port = port or free_ports(1)
        text = subprocess.check_output([self.programs / "fastpath-pair", "init", url, "--fresh", "--tables", tables, "--slot", slot,
                                        "--endpoints", endpoint, "--listen", f"127.0.0.1:{self.port}"], text=True)
        self.config.write_text(f"{text}{more}\n", encoding="utf-8")

    def start(self, *arguments):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([self.programs / "fastpath-pair", "run", "--config", self.config, *arguments],
                                            stdout=log, stderr=log, stdin=subprocess.DEVNULL)

    def run(self, command, *arguments):
        """Runs another command with the same mapping file."""
        return subprocess.run([self.programs / "fastpath-pair", command, "--config", self.config, *arguments],
                              capture_output=True, text=True, check=False)

    def do(self, *arguments):
        done = self.run(*arguments)
        if done.returncode != 0:
            raise AssertionError(f"{arguments}\n{done.stderr}")

    def add_row_ids(self, sql):
        """Gives `sql` the migration for the tables with drafts that lack their two columns."""
        if re.search(r"(?m)^write_behind", self.config.read_text(encoding="utf-8")):
            sql(self.run("row-ids").stdout.replace("ADD COLUMN", "ADD COLUMN IF NOT EXISTS"))

    def signal(self, number):
        self.process.send_signal(number)

    def kill(self):
        if self.process is not None and self.process.poll() is None:
            self.process.kill()
            self.process.wait()

    def end(self):
        """Ends it in order, and returns its exit code."""
        self.process.send_signal(signal.SIGTERM)
        return self.process.wait(PATIENCE_S)

    def count(self, words):
        return self.log.read_text(encoding="utf-8").count(words)

    def said(self, words):
        return self.count(words) > 0


class World:
    def __init__(self, nodes=1):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="pair_", dir=os.getcwd()))
        self.daemons = []
        self.fastpath = Fastpath(BIN, self.folder / "fastpath", nodes, "--groups", "4")
        self.fastpath.start()
        first = free_ports(20)
        self.ports = itertools.chain(range(first, first + 20), iter(lambda: free_ports(1), None))
        self.postgres = Postgres(self.folder / "postgres", next(self.ports))

    def daemon(self, name, mappings, slot=None, ports=None):
        """A daemon that is not started yet. `mappings`: the [[mapping]] blocks; `ports`: of PostgreSQL, or of Links to it."""
        slot = slot or name
        ports = ports or [self.postgres.port]
        hosts = ",".join(["127.0.0.1"] * len(ports))
        config = self.folder / f"{name}.toml"
        config.write_text(f"""
[postgres]
url = "host={hosts} port={','.join(map(str, ports))} dbname=postgres user=pair"
slot = "{slot}"
publication = "{slot}"
[fastpath]
endpoints = ["127.0.0.1:{self.fastpath.port}"]
[http]
listen = ""
{mappings}""", encoding="utf-8")
        made = Daemon(config, self.folder / f"{name}.log")
        self.daemons.append(made)
        return made

    def wait_until_equal(self, table, into=None, postgres=None):
        """Waits until every row of the table is an item, and every item a row."""
        seen = {}

        def equal():
            seen["rows"], seen["items"] = (postgres or self.postgres).rows(table), self.fastpath.items(into or table)
            return seen["rows"] == seen["items"]
        try:
            eventually(f"{table} is in Fastpath as it is in PostgreSQL", equal)
        except AssertionError as error:
            rows, items = set(seen["rows"]), set(seen["items"])
            raise AssertionError(f"{error}\nonly in PostgreSQL: {sorted(rows - items)[:5]}\n"
                                 f"only in Fastpath: {sorted(items - rows)[:5]}") from None

    def as_of_an_earlier_version(self, slot, mapping):
        """Leaves the mapping's record as a daemon without fingerprints wrote it."""
        self.fastpath.do("item", "update", "fastpath_pair", "--key", f'"{slot}/mapping/{mapping}"',
                         "--update", "REMOVE facts, tolerated")

    def end_daemons(self):
        """Kills all daemons, and drops their slots."""
        for daemon in self.daemons:
            daemon.kill()
        self.daemons.clear()
        eventually("no slot is left", lambda: self.postgres.run(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active;"
            "SELECT count(*) FROM pg_replication_slots").split()[-1] == "0")

    def stop(self, keep_data):
        for daemon in self.daemons:
            daemon.kill()
        self.postgres.stop()
        self.fastpath.close()
        if keep_data:
            print(f"data and logs: {self.folder}", file=sys.stderr)
        else:
            shutil.rmtree(self.folder, ignore_errors=True)


def run_suite(case):
    """Runs the tests of the main module, with a new World in `case.world`, and exits."""
    case.world = World()
    passed = unittest.main(exit=False, warnings="ignore").result.wasSuccessful()
    case.world.stop(keep_data=not passed)
    sys.exit(0 if passed else 1)
