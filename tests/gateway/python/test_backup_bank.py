"""Backups under transfers and kills; each is restored and must have the bank's sum.

FASTPATH_BANK_BACKUPS sets their number. With FASTPATH_BANK_LOAD=N, fastpath-bench also keeps N
transactions in flight, on another table of the same groups.
"""

import contextlib
import os
import random
import subprocess
import threading
import time

from botocore.exceptions import BotoCoreError, ClientError

from harness import NODES, GatewayTest, client, cluster, effort, item, wait_for
from saved import do, filled, items_of, new_folder, said

ACCOUNTS = 200  # In each of two tables.
OPENING = 1000


class Bank(GatewayTest):
    def transfer(self, node):
        db = client(node, retries={"max_attempts": 0})
        for _ in effort.turns(self.closed.is_set, 0.02):
            amounts = [random.randint(-50, 50) for _ in range(5)]
            updates = [{"Update": dict(TableName=random.choice(self.tables), Key=item(p=str(account)),
                                       UpdateExpression="ADD n :n, moves :one",
                                       ExpressionAttributeValues=item({":n": amount, ":one": 1}))}
                       for account, amount in zip(random.sample(range(ACCOUNTS), 6), [*amounts, -sum(amounts)])]
            try:
                db.transact_write_items(TransactItems=updates)
                self.acknowledged[node] += len(updates)
            except (BotoCoreError, ClientError):
                time.sleep(0.02)

    @contextlib.contextmanager
    def tellers(self):
        self.closed, self.acknowledged = threading.Event(), [0] * NODES
        threads = [threading.Thread(target=self.transfer, args=(node,)) for node in range(NODES)]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            self.closed.set()
            for thread in threads:
                thread.join()

    @contextlib.contextmanager
    def full_load(self, in_flight):
        command = [cluster().programs / "fastpath-bench", "--endpoints", cluster().endpoint,
                   "--work", "transact", "--in-flight", in_flight, "--keys", "10000", "--seconds", "86400"]
        subprocess.run([*command, "--prepare", "only"], check=True)
        with subprocess.Popen([*command, "--prepare", "no"]) as load:
            try:
                yield
                self.assertIsNone(load.poll(), "the load ended early")
            finally:
                load.kill()

    def back_up(self, folder, turn):
        """In turn, kills nothing, the backup or a node."""
        create = ["backup", "create", folder, "--keep", "2", "--quiet", *(f"--table={name}" for name in self.tables)]
        # The command's one endpoint may be the node that is killed, and it takes its time to start.
        with subprocess.Popen(cluster().command("--timeout", "120", *create, "--rate", "0.03")) as backup:
            time.sleep(random.random() ** 2 * 0.4)
            if turn == 1:
                backup.kill()
            if turn == 2:
                cluster().kill_node(random.randrange(NODES))
                cluster().start()
        if turn == 1:
            do(*create)
        else:
            self.assertEqual(backup.returncode, 0)

    def test_every_backup_has_the_sum(self):
        accounts = [item(p=str(account), n=OPENING, moves=0) for account in range(ACCOUNTS)]
        self.tables, folder = [filled(accounts), filled(accounts)], new_folder()
        backups, moves, unresolved = int(os.environ.get("FASTPATH_BANK_BACKUPS", "3")), 0, 0
        in_flight = os.environ.get("FASTPATH_BANK_LOAD")
        with self.full_load(in_flight) if in_flight else contextlib.nullcontext(), self.tellers():
            for number in range(backups):
                before = sum(self.acknowledged)
                wait_for(lambda: sum(self.acknowledged) > before)
                self.back_up(folder, number % 3)
                made = said("backup", "restore", folder, *(f"--table={name}={name}.copy" for name in self.tables))
                unresolved += '"committed"' in (folder / made["id"] / "backup.json").read_text()
                restored = [account for name in made["tables"] for account in items_of(name)]
                total, moves = (sum(int(account[name]["N"]) for account in restored) for name in ("n", "moves"))
                self.assertEqual((len(restored), total, moves % 6), (2 * ACCOUNTS, 2 * ACCOUNTS * OPENING, 0))
                self.assertGreater(moves, before, "an acknowledged transfer is missing")
                for name in made["tables"]:
                    do("table", "delete", name)
        print(f"{backups} backups restored, each with the sum; {moves // 6} transfers; "
              f"{unresolved} backups completed a transaction")
