"""Several workers with unreliable handlers, while groups split and nodes and workers are killed.

Writers count their items up from 1. The test judges by the numbers that were acknowledged to them, and by the handlers' file.
"""

import collections
import contextlib
import http.client
import itertools
import json
import os
import random
import signal
import threading
import unittest

import effort
from node import Cluster, eventually, folder
from workers import BIN, Worker, dynamodb, events_in, runtime

SEED = int(os.environ.get("FASTPATH_SEED", random.randrange(1 << 30)))
NODES, KEYS = 3, 24


class Faults(unittest.TestCase):
    def setUp(self) -> None:
        print(f"FASTPATH_SEED={SEED}", flush=True)
        self.random = random.Random(SEED)
        self.here = self.enterContext(folder())
        self.cluster = Cluster(BIN, self.here / "cluster", NODES, "--groups", "2", "--manual-splits")
        self.addCleanup(self.cluster.close)
        self.cluster.start()
        self.cluster.fastpath("table", "create", "counts", "--partition-key", "id:S", "--stream", "new")
        self.acknowledged: list[tuple[str, int]] = []
        self.factors = itertools.cycle("221")  # Shards move between workers with and without parallel batches.
        self.ended = threading.Event()
        self.addCleanup(self.ended.set)

    def start_worker(self) -> Worker:
        endpoints = ",".join(f"127.0.0.1:{self.cluster.port + 10 * node}" for node in range(NODES))
        worker = Worker(self.here, [BIN / "fastpath", "--endpoints", endpoints, "--timeout", "60", "stream", "trigger", "counts",
                                    "--group", "mail", "--lease", "2", "--concurrency", "2", "--batch-size", "5", "--timeout", "60",
                                    "--parallelization-factor", next(self.factors), *runtime(self.here)], FAILING_SHARE="0.05")
        self.addCleanup(worker.end, signal.SIGKILL)
        worker.says("delivering")
        return worker

    def write(self, first: int) -> None:
        for turn, _ in zip(itertools.count(first), effort.turns(self.ended.is_set, 0.03)):
            key = f"k{turn % KEYS}"
            with contextlib.suppress(OSError, http.client.HTTPException):
                answer = dynamodb(self.cluster.gateway_port(turn // KEYS % NODES), self.cluster.data / "gateway.keys",
                                  "UpdateItem", TableName="counts", Key={"id": {"S": key}}, UpdateExpression="ADD n :one",
                                  ExpressionAttributeValues={":one": {"N": "1"}}, ReturnValues="UPDATED_NEW")
                self.acknowledged.append((key, int(answer["Attributes"]["n"]["N"])))

    def write_more(self) -> None:
        wanted = len(self.acknowledged) + 2 * KEYS
        eventually("more writes are acknowledged", lambda: len(self.acknowledged) >= wanted)

    def handled(self) -> list[tuple[str, int]]:
        images = (record["dynamodb"]["NewImage"] for event in events_in(self.here / "handled") for record in event)
        return [(image["id"]["S"], int(image["n"]["N"])) for image in images]

    def group(self) -> dict:
        return json.loads(self.cluster.fastpath("--timeout", "60", "--json", "stream", "groups", "counts"))[0]

    def disturb(self, workers: list[Worker], splits: bool) -> None:
        for how in (signal.SIGKILL, signal.SIGTERM):
            self.write_more()
            # The closed shards of a dead worker still have records when their successors get some.
            holders = {shard["worker"].rpartition(":")[2] for shard in self.group()["shards"]}
            victim = self.random.choice([each for each in workers if str(each.process.pid) in holders] or workers)
            workers.remove(victim)
            self.assertEqual(victim.end(how), 0 if how == signal.SIGTERM else -how, victim.log())
            self.write_more()
            if splits:
                self.cluster.fastpath("--timeout", "60", "cluster", "split", "--all")
            workers.append(self.start_worker())
            if how == signal.SIGKILL:
                self.cluster.kill_node(self.random.randrange(NODES))
                self.write_more()
                self.cluster.start()

    def test_every_acknowledged_write_is_handled_in_its_items_order(self) -> None:
        workers = [self.start_worker() for _ in range(3)]
        writers = [threading.Thread(target=self.write, args=(first,)) for first in (0, KEYS + 5)]
        for writer in writers:
            writer.start()
        for number in range(effort.amount(1, 10)):
            self.disturb(workers, splits=number < 2)
        self.write_more()
        self.ended.set()
        for writer in writers:
            writer.join()
        eventually("the group has saved its last position", lambda: self.group()["behind"] == 0, timeout_s=240, interval_s=0.3)
        for worker in workers:
            worker.shows("200 ok")
        self.assertEqual([worker.end() for worker in workers], [0, 0, 0])

        handled = self.handled()
        self.assertEqual(set(self.acknowledged) - set(handled), set())
        highest: dict[str, int] = collections.defaultdict(int)
        for key, number in handled:
            self.assertLessEqual(number, highest[key] + 1, f"a record of {key} overtook another")
            highest[key] = max(highest[key], number)
        self.assertEqual(dict(handled), highest, "a repeated record came after the newest")
        print(f"{len(self.acknowledged)} acknowledged writes, {len(handled) - len(set(handled))} repeats")


if __name__ == "__main__":
    unittest.main()
