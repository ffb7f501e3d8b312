"""The load. Each workload makes one write after another on its own thread, and records every state that its items had."""

import bisect
import random
import threading
import time

from effort import amount
from pair import eventually

PAUSE_S, PAUSE_LIMIT_S = 0.05, 3
CALM_PAUSE_S = amount(1, 0)  # It is added before a write that is not hurried.
KEYS = 12


def numbers(values):
    return {name: {"N": str(value)} for name, value in values.items()}


class Workload:
    """A subclass has `table`, `choose(state, step)`, which returns {id: item, or None to delete}, and `write(state, changes)`."""

    local = True  # Its writes are in the region's table once they are acknowledged.

    def __init__(self, world, region, seed):
        self.world, self.region, self.sdk = world, region, world.sdks[region]
        self.name = f"{type(self).__name__}-{region.name}"
        self.keys, self.dice = [f"{self.name}-{number}" for number in range(KEYS)], random.Random(f"{seed} {self.name}")
        self.states, self._begun, self._acknowledged = [{}], [], []  # Write n leads to states[n].
        self._stop, self._failure, self._thread = threading.Event(), None, threading.Thread(target=self._run, daemon=True)
        self._hurried = threading.Semaphore(0)

    def set_up(self):
        """It runs before the pair starts."""

    def start(self):
        self._thread.start()

    def stop(self):
        self._stop.set()
        self._thread.join()

    def hurry(self, writes):
        """So many more writes come at full speed."""
        self._hurried.release(writes)

    def _run(self):
        pause_s = PAUSE_S
        try:
            while not self._stop.wait(pause_s):
                self._hurried.acquire(timeout=CALM_PAUSE_S)
                state = self.states[-1]
                changes = self.choose(state, len(self.states))
                self.states.append({key: item for key, item in {**state, **changes}.items() if item is not None})
                self._begun.append(time.time())
                self.write(state, changes)
                self._acknowledged.append(time.time())
                # The pause follows the speed of the machine, but not a single wait for an election.
                pause_s = max(PAUSE_S, min(2 * pause_s, 4 * (self._acknowledged[-1] - self._begun[-1]), PAUSE_LIMIT_S))
        except Exception as failure:
            self._failure = failure

    def acknowledged(self, by=float("inf")):
        """The number of writes. It raises the thread's failure."""
        if self._failure:
            raise self._failure
        return bisect.bisect(self._acknowledged, by)

    def begun(self, by=float("inf")):
        return bisect.bisect(self._begun, by)

    def wrong(self, items, first, last):
        """Describes the items that are in none of the states `first` to `last`."""
        states = self.states[first:last + 1]
        return [f"{key} is {items.get(key)}; write {first} left {states[0].get(key)}, and write {last} {states[-1].get(key)}"
                for key in self.keys if all(items.get(key) != state.get(key) for state in states)]

    def copies(self):
        """{place: items}, for each place that the writes must reach."""
        return {self.region.name: self.sdk.items(self.table)}

    def choose(self, state, step):
        key = self.dice.choice(self.keys)
        return {key: None if key in state and self.dice.random() < 0.2 else {"step": step}}

    def request(self, state, key, item):
        """An update or a deletion, on the condition that the item is as in the record."""
        request = dict(TableName=self.table, Key={"id": {"S": key}}, ConditionExpression="attribute_not_exists(step)")
        values = {f":{name}": value for name, value in (item or {}).items()}
        if state.get(key):
            request["ConditionExpression"], values[":before"] = "step = :before", state[key]["step"]
        if item:
            request["UpdateExpression"] = "SET " + ", ".join(f"{name} = :{name}" for name in item)
        return dict(request, ExpressionAttributeValues=numbers(values))

    def write(self, state, changes):
        for key, item in changes.items():
            self.sdk.write("update_item" if item else "delete_item", **self.request(state, key, item))


class Bank(Workload):
    """Transactions over a regional table with a global index."""

    table = "bank"

    def set_up(self):
        self.region.fastpath("table", "create", self.table, "--partition-key=id:S", "--global-index=by_step=step:N")

    def choose(self, state, step):
        amount = self.dice.randint(1, 1000)
        return {key: {"step": step, "balance": state.get(key, {}).get("balance", 0) + change}
                for key, change in zip(self.dice.sample(self.keys, 2), (amount, -amount))}

    def write(self, state, changes):
        self.sdk.write("transact_write_items", TransactItems=[{"Update": self.request(state, *each)} for each in changes.items()])

    def copies(self):
        if self._thread.is_alive():  # Rows move in the index, so a scan may miss them or meet them twice.
            return super().copies()
        return {**super().copies(), "the index": self.sdk.items(self.table, IndexName="by_step")}


class Posts(Workload):
    """Items of a global table. Only one region writes each, so no conflict excuses a loss."""

    table = "posts"

    def set_up(self):
        if self.region is self.world.east:
            self.world.regions.create(self.table, "--partition-key=id:S", "--counter=likes")

    def copies(self):
        return {sdk.name: sdk.items(self.table) for sdk in self.world.sdks.values()}


class Likes(Workload):
    """Both regions increment one counter of the global table, each in its own digits. No increment is repeated."""

    table, copies = Posts.table, Posts.copies
    DIGITS = 10**6

    def set_up(self):
        self.keys, self._unknown, self._unit = ["liked"], [], 1 if self.region is self.world.east else self.DIGITS

    def choose(self, state, step):
        return {}

    def write(self, state, changes):
        if not self.sdk.attempt("update_item", TableName=self.table, Key={"id": {"S": "liked"}}, UpdateExpression="ADD likes :n",
                                ExpressionAttributeValues=numbers({":n": self._unit})):
            self._unknown.append(self.begun())

    def wrong(self, items, first, last):
        count = items.get("liked", {}).get("likes", 0) // self._unit % self.DIGITS
        least = first - bisect.bisect(self._unknown, first)
        return [] if least <= count <= last else [f"{self.name} counts {count}, and not {least} to {last}"]


class Orders(Workload):
    """Rows of PostgreSQL, which the pair projects. The first one needs consent to replace a program's item."""

    table, local = "orders", False

    def set_up(self):
        self.world.postgres.run(f"CREATE TABLE orders (id text PRIMARY KEY, step int); INSERT INTO orders VALUES ('{self.keys[0]}', 0)")
        self.states = [{self.keys[0]: {"step": 0}}]
        self.region.fastpath("table", "create", self.table, "--partition-key=id:S")
        self.sdk.write("put_item", TableName=self.table, Item={"id": {"S": self.keys[0]}, "step": {"N": "-1"}})

    def write(self, state, changes):
        for key, item in changes.items():
            sql = (f"INSERT INTO {self.table} VALUES ('{key}', {item['step']}) ON CONFLICT (id) DO UPDATE SET step = excluded.step"
                   if item else f"DELETE FROM {self.table} WHERE id = '{key}'")
            eventually(f"PostgreSQL takes {sql}", lambda sql=sql: self._commits(sql))

    def _commits(self, sql):
        try:
            self.world.postgres.run(sql)
        except AssertionError:
            return False
        return True

    def copies(self):
        return {**super().copies(), "PostgreSQL": self.world.rows(self.table)}


class Pages(Orders):
    """Joined rows. A fresh read follows each commit, and must show it or fail."""

    table = "pages"

    def set_up(self):
        self.world.postgres.run("CREATE TABLE heads (id text PRIMARY KEY); CREATE TABLE pages (id text PRIMARY KEY, step int);"
                                f"INSERT INTO heads SELECT unnest(ARRAY{self.keys})")

    def write(self, state, changes):
        super().write(state, changes)
        for key, item in changes.items():
            if got := self.sdk.attempt("get_item", TableName=self.table, Key={"id": {"S": key}}, ConsistentRead=True):
                assert got.get("Item") == (item and {"id": {"S": key}, **numbers(item)}), f"a fresh read after {changes} got {got}"


class Drafts(Workload):
    """Attributes that the pair writes behind."""

    table = "notes"

    def set_up(self):
        self.world.postgres.run("CREATE TABLE notes (id text PRIMARY KEY, step int, row_id uuid NOT NULL DEFAULT gen_random_uuid(),"
                                "draft_version bigint NOT NULL DEFAULT 0);"
                                f"INSERT INTO notes SELECT unnest(ARRAY{self.keys})")
        self.states = [{key: {} for key in self.keys}]

    def choose(self, state, step):
        return {self.dice.choice(self.keys): {"step": step}}

    def copies(self):
        return {**super().copies(), "PostgreSQL": self.world.rows(self.table)}
