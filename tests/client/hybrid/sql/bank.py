"""Transfers between two tables, the test's own ledger of them, and reports that must never see half of one."""

import collections
import contextlib
import random
import threading
import uuid

import psycopg2
from botocore.exceptions import BotoCoreError, ClientError

import stores
from effort import turns
from pair import eventually

WRITERS, ACCOUNTS = 2, 20
REPORT = """
SELECT (SELECT coalesce(sum(fastpath_sql.number(item->'balance')), 0) FROM fastpath_sql.{0}_accounts),
  coalesce(sum(fastpath_sql.number(item->'amount')), 0), count(*) FROM fastpath_sql.{0}_sales"""


class Bank:
    """A sale takes its amount from two accounts. So the balances and the amounts add up to zero."""

    def __init__(self, case, name):
        self.case, self.name, self.tables = case, name, (f"{name}_accounts", f"{name}_sales")
        self.sales, self.balances, self.reports = {}, collections.Counter(), 0
        self._stop, self._failures, self._threads = threading.Event(), [], []
        for table in self.tables:
            case.create(table)

    def start(self):
        self._stop.clear()
        writers = [(self._write, number, stores.sdk(self.case.node.ports["gateway"])) for number in range(WRITERS)]
        self._threads = [threading.Thread(target=self._guarded, args=work, daemon=True) for work in [*writers, (self._report,)]]
        for thread in self._threads:
            thread.start()
        self.case.addCleanup(self._stop.set)

    def stop(self):
        self._stop.set()
        for thread in self._threads:
            thread.join()
        self._raise()

    def _guarded(self, work, *arguments):
        try:
            work(*arguments)
        except Exception as failure:
            self._failures.append(failure)

    def _raise(self):
        if self._failures:
            raise self._failures[0]

    def _write(self, number, client):
        """Each writer has its own accounts. It repeats a sale under one token until that is acknowledged."""
        dice = random.Random()
        for _ in turns(self._stop.is_set, 0.005):
            sale = str(uuid.uuid4())
            parts = {f"{number}-{account}": dice.randint(1, 100) for account in dice.sample(range(ACCOUNTS), 2)}
            steps = [{"Update": dict(TableName=self.tables[0], Key={"id": {"S": account}}, UpdateExpression="ADD balance :n",
                                     ExpressionAttributeValues={":n": {"N": str(-part)}})} for account, part in parts.items()]
            steps.append({"Put": dict(TableName=self.tables[1], Item={"id": {"S": sale}, "amount": {"N": str(sum(parts.values()))}})})
            eventually("a sale is acknowledged", lambda steps=steps, sale=sale: self._sends(client, steps, sale))
            self.balances.subtract(parts)
            self.sales[sale] = sum(parts.values())

    @staticmethod
    def _sends(client, steps, token):
        with contextlib.suppress(BotoCoreError, ClientError):
            return client.transact_write_items(TransactItems=steps, ClientRequestToken=token)
        return None

    def _report(self):
        while not self._stop.wait(0.1):
            with contextlib.suppress(psycopg2.OperationalError), contextlib.closing(self.case.connect()) as connection:
                while not self._stop.wait(0.05):
                    self._report_once(connection)

    def _report_once(self, connection):
        try:
            with connection.cursor() as cursor:
                cursor.execute(REPORT.format(self.name))
                balances, amounts, _ = cursor.fetchone()
        except psycopg2.Error as error:
            if connection.closed:
                raise psycopg2.OperationalError() from error
            assert error.pgcode in (stores.INCOMPLETE, "42P01", "3F000"), error
            return
        assert balances + amounts == 0, f"a report is torn: {balances} and {amounts}"
        self.reports += 1

    def sell(self, count):
        goal = len(self.sales) + count
        eventually("sales go on", lambda: self._raise() or len(self.sales) >= goal)

    def go_on(self, rounds=2):
        """Each wait must bring the sales that were acknowledged before it."""
        for _ in range(rounds):
            self.sell(5)
            acknowledged, reports = len(self.sales), self.reports
            self.case.wait(*self.tables)
            (balances, amounts, count), = self.case.sql(REPORT.format(self.name))
            self.case.assertEqual(balances + amounts, 0)
            self.case.assertGreaterEqual(count, acknowledged)
            eventually("a report is answered", lambda reports=reports: self._raise() or self.reports > reports)

    def check(self):
        """Stops the load, and compares the rows with the ledger."""
        self.stop()
        self.case.wait(*self.tables)
        for table, attribute, ledger in zip(self.tables, ("balance", "amount"), (self.balances, self.sales)):
            rows = self.case.sql(f"SELECT pk, (item->'{attribute}')::int FROM fastpath_sql.{table}")
            self.case.assertEqual(dict(rows), dict(ledger))
