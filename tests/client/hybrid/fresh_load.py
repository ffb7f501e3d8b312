"""The writers of fresh_proof_test.py. Each commits in PostgreSQL, and at once tells fresh_reader.js what it must find.

Only one writer changes an owner's rows, and no version is used twice. So the writer knows every state that a read may see.
"""

import collections
import concurrent.futures
import dataclasses
import itertools
import json
import os
import pathlib
import random
import socket
import subprocess
import threading
import time
from typing import Any, Iterable

import psycopg2

import pair
import npm

FULL = "FASTPATH_FRESH_READS" in os.environ
READS_OF_A_COMMIT = 16 if FULL else 4
NODES = 3
WRITERS = 6
OWNERS = 6 * WRITERS
SLOTS = 4
BALLAST = 6000 if FULL or pair.effort.LONG else 0  # No one reads these rows. They come first, so that reads overtake a copy.

SCHEMA = f"""
    CREATE TABLE authors (id int PRIMARY KEY, version bigint NOT NULL);
    CREATE TABLE notes (owner int, slot int, version bigint NOT NULL, PRIMARY KEY (owner, slot));
    INSERT INTO authors SELECT generate_series(0, {OWNERS - 1}), 0;
    INSERT INTO notes SELECT id, generate_series(0, {SLOTS - 1}), 0 FROM authors;
    INSERT INTO authors VALUES (-1, 0);
    INSERT INTO notes SELECT -1, generate_series(1, {BALLAST}), 0"""

# `control` equals `notes`, but lacks the setting.
MAPPINGS = "".join(f"""
[[mapping]]
name = "{name}"
key = {{ owner = "{{owner}}", slot = "{{slot}}" }}
protect = true
{more}
""" for name, more in {
    "notes": 'from = "public.notes"\nfresh = true',
    "control": 'from = "public.notes"\nfresh = false',
    "pages": 'query = "SELECT n.owner, n.slot, n.version, a.version AS author FROM notes n JOIN authors a ON a.id = n.owner"\n'
             'fresh = true'}.items())

_versions = itertools.count(1)


@dataclasses.dataclass(frozen=True)
class Rows:
    """The versions of an owner's rows."""

    author: int
    notes: dict[int, int]  # By slot.

    def items(self) -> dict[str, list[str | None]]:
        def texts(author: object) -> list[str | None]:
            return [f"{self.notes[slot]}/{author}" if slot in self.notes else None for slot in range(SLOTS)]
        return {"notes": texts(""), "control": texts(""), "pages": texts(self.author)}


@dataclasses.dataclass(frozen=True)
class Change:
    owner: int
    sql: str
    after: Rows
    tables: list[str]  # These two name the items that it changes.
    slots: list[int]


class Tally:
    """The outcomes of reads. Any thread may use it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._outcomes: collections.Counter[str] = collections.Counter()
        self.commits = 0
        self.control = {"fresh": 0, "stale": 0}  # The answers from the table without the setting.
        self.first_stale = ""
        self.failures: collections.deque[str] = collections.deque(maxlen=20)  # The latest messages, one for a commit.

    def add(self, answer: dict[str, Any]) -> None:
        with self._lock:
            self._outcomes.update(answer["outcomes"])
            self.commits += 1
            self.failures.extend(answer["failed"][:1])
            if answer["control"] in self.control:
                self.control[answer["control"]] += 1
            self.first_stale = self.first_stale or "".join(answer["stale"][:1])

    def outcomes(self) -> collections.Counter[str]:
        with self._lock:
            return self._outcomes.copy()


class Writer:
    """One thread at a time may use it."""

    def __init__(self, number: int, seed: int, readers_port: int) -> None:
        self.gateway = number % NODES
        self.served_at = 0.0  # The start of its last turn without a failed read.
        self._owners = range(number, OWNERS, WRITERS)
        self._random = random.Random(seed * WRITERS + number)
        self._rows: dict[int, Rows] = {}
        self._cursor: Any = None
        self._unanswered = 0
        self._channel = socket.create_connection(("127.0.0.1", readers_port), timeout=pair.PATIENCE_S)
        self._channel.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._answers = self._channel.makefile("rb")

    def connect(self, port: int) -> None:
        """From now on only the commits that this server has count."""
        connection = psycopg2.connect(host="127.0.0.1", port=port, user="pair", dbname="postgres")
        connection.autocommit = True
        self._cursor = connection.cursor()
        for owner in self._owners:
            self._cursor.execute(f"SELECT slot, version FROM notes WHERE owner = {owner}")
            notes = dict(self._cursor.fetchall())
            self._cursor.execute(f"SELECT version FROM authors WHERE id = {owner}")
            self._rows[owner] = Rows(self._cursor.fetchone()[0], notes)

    def plan(self, *kinds: str) -> list[Change]:
        """Successive changes of one owner's rows: "put", "delete" or "author". All of them must be committed."""
        owner = self._random.choice(self._owners)
        changes = []
        for kind in kinds:
            changes.append(self._change(owner, self._rows[owner], kind))
            self._rows[owner] = changes[-1].after
        return changes

    def _change(self, owner: int, rows: Rows, kind: str) -> Change:
        """An owner without notes gets one, whatever the kind."""
        version = next(_versions)
        if kind == "author" and rows.notes:
            return Change(owner, f"UPDATE authors SET version = {version} WHERE id = {owner}",
                          Rows(version, rows.notes), ["pages"], list(rows.notes))
        if kind == "delete" and rows.notes:
            slot = self._random.choice(list(rows.notes))
            sql = f"DELETE FROM notes WHERE owner = {owner} AND slot = {slot}"
            notes = {other: kept for other, kept in rows.notes.items() if other != slot}
        else:
            slot = self._random.randrange(SLOTS)
            sql = f"INSERT INTO notes VALUES ({owner}, {slot}, {version}) ON CONFLICT (owner, slot) DO UPDATE SET version = {version}"
            notes = {**rows.notes, slot: version}
        return Change(owner, sql, Rows(rows.author, notes), ["notes", "pages"], [slot])

    def commit(self, change: Change, synchronous: bool) -> None:
        self._cursor.execute(f"SET synchronous_commit = {'on' if synchronous else 'off'}; {change.sql}")

    def tell(self, changes: list[Change], reads: int, control: bool = False) -> None:
        """Starts reads. The first change is committed, and the others may follow before `collect`."""
        first = changes[0]
        told = {"gateway": self.gateway, "reads": reads, "owner": first.owner, "slots": first.slots,
                "tables": first.tables, "control": control, "states": [each.after.items() for each in changes]}
        self._channel.sendall(json.dumps(told).encode() + b"\n")
        self._unanswered += 1

    def collect(self, tally: Tally) -> bool:
        """Waits for all its reads. True: all were fresh."""
        answers = [json.loads(self._answers.readline()) for _ in range(self._unanswered)]
        self._unanswered = 0
        for answer in answers:
            tally.add(answer)
        return all(list(answer["outcomes"]) == ["fresh"] for answer in answers)

    def turn(self, tally: Tally) -> bool:
        """Commits once or more. A later commit races with the reads of the earlier ones."""
        began = time.monotonic()
        changes = self.plan(*self._random.choices(("put", "delete", "author"), (3, 1, 1), k=self._random.choice((1, 1, 1, 2, 3))))
        try:
            for done, change in enumerate(changes):
                self.commit(change, synchronous=self._random.random() < 0.5)
                self.tell(changes[done:], READS_OF_A_COMMIT, control="notes" in change.tables and self._random.random() < 0.25)
        finally:
            served = self.collect(tally)
        if served:
            self.served_at = began
        return served

    def rest(self, about_s: float) -> None:
        time.sleep(self._random.uniform(0, 2 * about_s))


def start_readers(cluster: pair.Fastpath, port: int) -> "subprocess.Popen[str]":
    packages = pair.support.BUILD / "tests/gateway/javascript"
    npm.install(pair.ROOT / "tests/gateway/javascript", packages)
    key, secret = (cluster.data / "gateway.keys").read_text(encoding="utf-8").split()
    variables = {"NODE_PATH": str(packages / "node_modules"), "AWS_EC2_METADATA_DISABLED": "true", "AWS_DEFAULT_REGION": "us-east-1",
                 "AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": secret,
                 "FASTPATH_GATEWAYS": ",".join(str(cluster.gateway_port(node)) for node in range(NODES))}
    # A long run saves time with fewer garbage collections, and a short one without the optimising compiler.
    tuning = ["--min-semi-space-size=32", "--max-semi-space-size=32"] if FULL else ["--no-opt"]
    readers = subprocess.Popen(["node", *tuning, "--single-threaded-gc", pathlib.Path(__file__).with_name("fresh_reader.js"), str(port)],
                               env={**os.environ, **variables}, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                               start_new_session=True)
    assert readers.stdout is not None and readers.stdout.readline() == "ready\n"
    return readers


class Load:
    """The readers, and all writers with a thread each. Outcomes go to `tally`, which the caller may replace at any time."""

    def __init__(self, cluster: pair.Fastpath, seed: int) -> None:
        port = pair.free_ports(1)
        self._readers = start_readers(cluster, port)
        self.writers = [Writer(number, seed, port) for number in range(WRITERS)]
        self.tally = Tally()
        self.fenced = False  # The writers' server is about to end.
        self._stopping = False
        self._pool = concurrent.futures.ThreadPoolExecutor(WRITERS)
        self._running: list[concurrent.futures.Future[None]] = []

    def connect(self, port: int) -> None:
        self.fenced = False
        for writer in self.writers:
            writer.connect(port)

    def start(self, rest_s: float) -> None:
        self._stopping = False
        self._running = [self._pool.submit(self._write, writer, rest_s) for writer in self.writers]

    def _write(self, writer: Writer, rest_s: float) -> None:
        try:
            while not self._stopping:
                served = writer.turn(self.tally)
                writer.rest(rest_s if served else max(rest_s, 0.1))
        except psycopg2.DatabaseError:
            if not self.fenced:
                raise

    def check(self) -> None:
        """Raises the error of a writer that has ended."""
        for each in self._running:
            if each.done():
                each.result()

    def serves(self, since: float, gateways: Iterable[int]) -> bool:
        return all(writer.served_at > since for writer in self.writers if writer.gateway in gateways)

    def stop(self) -> None:
        """Returns once no commit and no read is under way."""
        self._stopping = True
        running, self._running = self._running, []
        concurrent.futures.wait(running)
        for each in running:
            each.result()

    def close(self) -> None:
        self._stopping = True
        self._readers.communicate()
        self._pool.shutdown()
