"""Bulk changes and their undo run beside writers, and are killed at random. The writers' own ledger judges the table."""

import collections
import contextlib
import http.client
import json
import os
import random
import subprocess
import threading
import time
import unittest

from shop import Shop

COUNT = 400
WRITERS = 4
FAR_S = 4_000_000_000
CHANGES = ("delete T", "update T --set mark=bulk --add changes=1")


class Writer(threading.Thread):
    """Writes only to existing items, and only to its own. So after an undo, each must have all that was acknowledged."""

    def __init__(self, port, table, ids, counted):
        super().__init__()
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        self.table, self.ids, self.counted = table, ids, counted
        self.ledger = {n: {"money": 0} for n in ids}
        self.late = set()  # These were written after the count, and before the bulk change reached them.
        self.unsure = set()
        self.acknowledged = collections.Counter()
        self.ends = threading.Event()

    def update(self, n, action, value):
        return {"TableName": self.table, "Key": {"id": {"N": str(n)}}, "ConditionExpression": "attribute_exists(id)",
                "UpdateExpression": action, "ExpressionAttributeValues": {":v": {"N": str(value)}}}

    def call(self, operation, body, *ids):
        self.connection.request("POST", "/", json.dumps(body), {"X-Amz-Target": f"DynamoDB_20120810.{operation}",
                                                                "Content-Type": "application/x-amz-json-1.0"})
        answer = self.connection.getresponse()
        told = json.load(answer)
        if answer.status >= 500:
            self.unsure.update(ids)
        return told if answer.status == 200 else None

    def transfer(self, giver, taker):
        moves = [{"Update": self.update(n, "ADD money :v", amount)} for n, amount in ((giver, -1), (taker, 1))]
        if self.call("TransactWriteItems", {"TransactItems": moves}, giver, taker) is not None:
            self.ledger[giver]["money"] -= 1
            self.ledger[taker]["money"] += 1
            self.acknowledged["transfer"] += 1

    def set(self, kind, n):
        name, value = {"new": (f"a{random.getrandbits(40)}", 1), "equal": ("same", 1), "expiry": ("expires", FAR_S + n),
                       "mark": ("mark", random.getrandbits(40))}[kind]
        late = self.counted.is_set()
        told = self.call("UpdateItem", {**self.update(n, f"SET {name} = :v", value), "ReturnValues": "ALL_NEW"}, n)
        if told is not None:
            self.ledger[n][name] = value
            self.acknowledged[kind] += 1
            if late and "changes" not in told["Attributes"]:
                self.late.add(n)

    def run(self):
        with contextlib.closing(self.connection):
            while not self.ends.wait(0.002):
                kind = random.choice(("new", "equal", "expiry", "mark", "transfer"))
                self.transfer(*random.sample(self.ids, 2)) if kind == "transfer" else self.set(kind, random.choice(self.ids))


class Writers(Shop):
    settings = Shop.settings + "[gateway]\ninsecure_no_auth = true\n"
    by_version = True

    def run_and_kill(self, line, counted, after_s):
        """With `after_s` None, it ends by itself."""
        with subprocess.Popen(self.words(line), env=self.variables, cwd=self.here, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              text=True) as running:
            if counted:
                self.assertIn(" match.", running.stderr.readline())
                counted.set()
            try:
                said = running.communicate(timeout=after_s)
                self.assertIn(running.returncode, (0, 1), said)
                self.assertNotIn("error", said[1])
            except subprocess.TimeoutExpired:
                running.kill()
                self.seen["kills"] += 1

    def scanned(self):
        return {item["id"]: item for item in self.found("item scan T")}

    def judge(self, writers, items, saved):
        """An update may replace a mark that is older than its count. The file must have that mark, in case the undo spares the item."""
        lines = [json.loads(line) for line in saved.splitlines(keepends=True) if line.startswith('{"Item"') and line.endswith("\n")]
        marks = {int(line["Item"]["id"]["N"]): line["Item"].get("mark", {}).get("N") for line in lines}
        for writer in writers:
            self.seen.update(writer.acknowledged)
            for n in set(writer.ids) - writer.unsure:
                if n % 10 == 0 and n not in items and "expires" not in writer.ledger[n]:
                    continue
                self.assertIn(n, items)
                if items[n].get("mark") == "bulk" and marks[n]:
                    items[n]["mark"] = int(marks[n])
                self.assertLessEqual({"same": 1, **writer.ledger[n]}.items(), items[n].items())
                self.assertIn(items[n].get("changes"), (None, 1))

    def one_round(self, change, kill_after_s):
        """Every tenth item expires meanwhile, unless a writer prolongs it."""
        soon = {n: {"expires": int(time.time()) + 1 + n // 10 % 3} for n in range(0, COUNT, 10)}
        self.load([{"id": n, "same": 1, "money": 0, **soon.get(n, {})} for n in range(COUNT)])
        counted = threading.Event()
        writers = [Writer(self.node.ports["gateway"], self.table, range(w, COUNT, WRITERS), counted) for w in range(WRITERS)]
        saved = self.here / "old"
        try:
            for writer in writers:
                writer.start()
            self.run_and_kill(f"item {change} --where 'same = 1' --yes --save old", counted, kill_after_s)
            late, changed = set().union(*(writer.late.copy() for writer in writers)), self.scanned()
            touched = {n for n in range(COUNT) if n not in soon and (n not in changed or "changes" in changed[n])}
            self.seen.update(touched=len(touched), late=len(late), late_and_touched=len(late & touched))
            if self.by_version:
                self.assertEqual(late & touched, set())
            for after_s in (kill_after_s, None) if saved.exists() and saved.stat().st_size else ():
                self.run_and_kill("item undo T old", None, after_s)
        finally:
            for writer in writers:
                writer.ends.set()
                writer.join()
        if saved.exists() and saved.stat().st_size:
            self.run_and_kill("item undo T old", None, None)  # It may have met a transaction's lock, or a write of the killed command.
        self.judge(writers, self.scanned(), saved.read_text() if saved.exists() else "")
        saved.unlink(missing_ok=True)

    def test_no_acknowledged_write_is_lost(self):
        self.seen = collections.Counter()
        self.do("table create T --partition-key id:N --ttl expires")
        for turn in range(40 if os.environ.get("FASTPATH_LONG") else 4):
            self.one_round(CHANGES[turn % 2], None if turn < 2 else random.uniform(0, 0.2))
        print(dict(self.seen))
        self.assertGreater(self.seen["touched"], 0)


if __name__ == "__main__":
    unittest.main()
