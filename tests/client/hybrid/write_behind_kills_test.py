"""Kills daemons, nodes and PostgreSQL at random while drafts are saved and SQL edits the same rows.

The writers' own journal judges the result. A writer saves each item a few times and then leaves it,
so no later draft hides a lost one. Items expire within two seconds, sooner than some outages end.
All groups begin to split just before two of the kills.

FASTPATH_KILLS=500 makes a long run. FASTPATH_SEED repeats the choice of the kills.
"""

import collections
import concurrent.futures
import itertools
import json
import os
import random
import signal
import threading
import time

import botocore.exceptions

import drafts
import pair

KILLS = int(os.environ.get("FASTPATH_KILLS", "4"))
SEED = int(os.environ.get("FASTPATH_SEED", time.time_ns() % 1_000_000))
NODES = 3
ROWS_AHEAD = 300  # The editor inserts rows this far ahead of the writers.
LONG_OUTAGE_S = 2.5
SPLIT_AT = (0, 3)  # These kills hit PostgreSQL and the whole cluster.
SCHEMA = f"""
CREATE TABLE docs (id int PRIMARY KEY, edit int DEFAULT 0, a int, b int, {pair.ID_COLUMNS});
CREATE TABLE history (place serial, id int, a int, b int);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
  'BEGIN INSERT INTO history (id, a, b) VALUES (NEW.id, NEW.a, NEW.b); RETURN NULL; END';
CREATE TRIGGER note AFTER UPDATE OF a, b ON docs FOR EACH ROW EXECUTE FUNCTION note();
-- A commit that does not ask for more is lost in a crash.
ALTER SYSTEM SET synchronous_commit = off; ALTER SYSTEM SET wal_writer_delay = '2s'; SELECT pg_reload_conf()"""
MAPPING = """
[[mapping]]
name = "docs"
from = "docs"
key = { id = "{id}" }
write_behind = { a = "a", b = "b" }
write_every_ms = 100
ttl = { attribute = "expires" }
exists = "stored"
protect = false
"""


class Load:
    def __init__(self, world):
        self.world, self.ending = world, threading.Event()
        self.keys, self.newest, self.inserted = itertools.count(1), 0, 0
        self.states = {}  # For each key, the values (a, b) after each save, starting with none.
        self.unknown = set()  # Keys whose last save had no answer.
        self.edits, self.deleted = {}, set()

    def write(self, client):
        while not self.ending.wait(0.02):
            if self.newest + NODES > self.inserted:
                continue
            key = self.newest = next(self.keys)
            states = self.states[key] = [(None, None)]
            for value in range(1, random.randint(2, 6)):
                name = random.choice("ab")
                states.append((value, states[-1][1]) if name == "a" else (states[-1][0], value))
                try:
                    drafts.autosave(client, "docs", key, **{name: value, "expires": int(time.time()) + 2})
                except (botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError):
                    self.unknown.add(key)
                    self.ending.wait(0.3)
                    break
                self.ending.wait(2.1 if random.random() < 0.005 else random.uniform(0, 0.08))

    def edit(self):
        for edit in itertools.count(1):
            if self.ending.wait(0.2):
                return
            near = range(max(self.newest - 5, 1), self.newest + 3)
            doomed = random.choice(near) if edit % 10 == 0 else 0
            last = max(self.newest + ROWS_AHEAD, self.inserted)
            self.commit(f"INSERT INTO docs SELECT generate_series({self.inserted + 1}, {last}) ON CONFLICT DO NOTHING;"
                        f"UPDATE docs SET edit = {edit} WHERE id BETWEEN {near[0]} AND {near[-1]};"
                        f"DELETE FROM docs WHERE id = {doomed}; SELECT pg_sleep(0.03)")
            self.inserted = last
            self.edits.update(dict.fromkeys(near, edit))
            self.deleted.add(doomed)

    def commit(self, sql):
        """Repeats the transaction until PostgreSQL has confirmed it."""
        def committed():
            try:
                self.world.postgres.run(f"SET synchronous_commit = on; BEGIN; {sql}; COMMIT")
            except AssertionError:
                return False
            return True
        pair.eventually(sql, committed)


class Kills(drafts.Case):
    def kill_daemon(self):
        daemon = self.chosen.choice(self.daemons)
        daemon.kill()
        return daemon.start

    def kill_postgres(self):
        self.world.postgres.kill()
        return self.world.postgres.start

    def kill_node(self):
        os.kill(self.chosen.choice(self.world.fastpath.node_pids()), signal.SIGKILL)
        return self.world.fastpath.start

    def kill_cluster(self):
        self.world.fastpath.kill()
        return self.world.fastpath.start

    def kill_at_random(self):
        kinds = [self.kill_postgres, self.kill_daemon, self.kill_node, self.kill_cluster]
        plan = (kinds + self.chosen.choices(kinds, weights=[6, 9, 4, 1], k=KILLS))[:KILLS]
        for number, kill in enumerate(plan):
            if number % 4 == 0:  # Otherwise most kills would hit a pair that has not recovered yet.
                before = self.written()
                pair.eventually("drafts arrive", lambda: self.written() != before)
            time.sleep(self.chosen.uniform(0.1, 1))
            if number in SPLIT_AT:
                self.world.fastpath.split_all("--no-wait")
            start = kill()
            time.sleep(LONG_OUTAGE_S if number % 10 == 0 else 0.2)
            start()
            if number % 50 == 49:
                print(f"{number + 1} kills", flush=True)
        return collections.Counter(kill.__name__ for kill in plan)

    def written(self):
        return self.sql("SELECT max(place) FROM history")

    def table(self, query):
        return [[int(text) if text else None for text in line.split("|")] for line in self.sql(query).splitlines()]

    def judge(self, load):
        rows = {key: rest for key, *rest in self.table("SELECT id, edit, a, b FROM docs")}
        self.assertEqual(set(rows), set(range(1, load.inserted + 1)) - load.deleted)
        for key, (edit, *values) in rows.items():
            self.assertEqual(edit, load.edits.get(key, 0), f"the SQL edit of row {key}")
            allowed = load.states.get(key, [(None, None)])[-2 if key in load.unknown else -1:]
            self.assertIn(tuple(values), allowed, f"the last draft of row {key}")
        reached = collections.Counter()
        for key, *values in self.table("SELECT id, a, b FROM history ORDER BY place"):
            self.assertIn(tuple(values), load.states[key][reached[key] + 1:], f"row {key} went back, or was written twice")
            reached[key] = load.states[key].index(tuple(values))

    def test_postgres_ends_as_the_journal_says(self):
        print(f"FASTPATH_SEED={SEED}", flush=True)
        self.chosen = random.Random(SEED)
        self.sql(SCHEMA)
        self.daemons = [self.world.daemon(name, MAPPING, slot="docs") for name in ("one", "two")]
        for daemon in self.daemons:
            daemon.start()
        load = Load(self.world)
        with concurrent.futures.ThreadPoolExecutor(NODES + 1) as pool:
            try:
                work = [pool.submit(load.edit)]
                pair.eventually("the pair follows", lambda: self.world.fastpath.items("docs"))
                work += [pool.submit(load.write, drafts.sdk(self.world, node)) for node in range(NODES)]
                kills = self.kill_at_random()
            finally:
                load.ending.set()
        for each in work:
            each.result()
        self.world.fastpath.await_splits()

        drained = self.daemons[0].run("owed", "--wait", "--json", "--timeout", str(pair.PATIENCE_S))
        self.assertEqual(drained.stderr, "")
        *aside, _ = map(json.loads, drained.stdout.splitlines())
        self.assertEqual(aside, [])
        self.judge(load)
        self.daemons[0].do("verify")
        self.world.fastpath.check_no_postponement()
        saves = sum(len(states) - 1 for states in load.states.values()) - len(load.unknown)
        print(f"{dict(kills)}: {saves} acknowledged saves of {len(load.states)} items, {len(load.unknown)} unknown, "
              f"{len(load.edits)} rows edited and {len(load.deleted - {0})} deleted by SQL; none lost, invented or revived")


if __name__ == "__main__":
    drafts.main(NODES)
