"""After the loss of a region, a trigger goes on in another one, and its handler can recognise the repeats."""

import signal
import unittest

from node import eventually, folder
from regions import Regions
from workers import BIN, Worker, events_in, runtime


class Failover(unittest.TestCase):
    def setUp(self):
        self.here = self.enterContext(folder())
        self.regions = self.enterContext(Regions(BIN, self.here))
        self.regions.create("charges", "--partition-key", "id:S", "--stream", "new")

    def deliver(self, region, count):
        """Runs a worker until its handler has so many writes, and returns their ids by key and amount."""
        place = self.here / f"handler-{region.name}"
        place.mkdir()
        worker = Worker(place, [BIN / "fastpath", "--endpoints", region.endpoint, "stream", "trigger", "charges", "--group", "bill",
                                "--timeout", "60", *runtime(place)])
        self.addCleanup(worker.end, signal.SIGKILL)

        def writes():
            records = [record for event in events_in(place / "handled") for record in event]
            return {(image["id"]["S"], image["amount"]["N"]): int(record["fastpathWriteId"])
                    for record in records for image in [record["dynamodb"]["NewImage"]]}
        eventually(worker.log, lambda: len(writes()) == count)
        worker.end(signal.SIGTERM)
        return writes()

    def charge(self, key, amount):
        self.regions[0].fastpath("item", "update", "charges", "--key", key, "--set", f"amount={amount}")
        self.regions.converged("charges")

    def test_no_replicated_change_is_lost(self):
        east, west = self.regions
        self.charge("a", 1)
        self.charge("a", 2)
        delivered = self.deliver(east, 2)
        self.assertLess(delivered["a", "1"], delivered["a", "2"])
        self.charge("b", 3)
        east.kill()
        repeated = self.deliver(west, 3)
        self.assertEqual([write for write, number in repeated.items() if delivered.get(write) != number], [("b", "3")])


if __name__ == "__main__":
    unittest.main()
