"""A transaction that has committed is never reported as cancelled, whatever would refuse a new one."""

import json
import uuid
from collections.abc import Callable

from harness import NODES, Answer, GatewayTest, call, cases, item, send, sign, unique, wait_for
from indexes import indexed_table, units
from saved import do

ROUNDS = 8  # A token's group is left to chance.


class RepeatedTokens(GatewayTest):
    def setUp(self) -> None:
        super().setUp()
        self.name = indexed_table(keys="p", **units(10_000, 1))

    def payment(self, accounts: int, **more: str) -> dict:
        update = dict(TableName=self.name, UpdateExpression="ADD kind :v", ExpressionAttributeValues=item({":v": 1}), **more)
        return dict(TransactItems=[dict(Update=dict(update, Key=item(p=str(n)))) for n in range(accounts)], ClientRequestToken=unique())

    def exhaust(self) -> None:
        """Leaves each node with a debt of minutes."""
        do("table", "update", self.name, "--enforce", "on")
        large = [dict(TableName=self.name, Item=item(p=f"large{n}", text="x" * 390_000)) for n in range(40)]
        wait_for(lambda: all([call("PutItem", put).status == 400 for put in large]))

    def check_paid(self, payments: list[dict]) -> None:
        for turn, payment in enumerate(payments):
            answer = call("TransactWriteItems", payment, turn % NODES)
            self.assertEqual(answer.status, 200, answer.body)
        self.assertEqual(self.get(self.name, p="0")["kind"], len(payments))

    def check_cancelled(self, payment: dict, reason: str) -> None:
        answer = call("TransactWriteItems", payment)
        self.check_refused(answer, "TransactionCanceledException")
        self.assertEqual(answer.json["CancellationReasons"][0]["Code"], reason)

    def test_a_budget_refuses_only_tokens_that_have_not_committed(self) -> None:
        paid = [self.payment(accounts) for accounts in (1, 6) * ROUNDS]
        failed = [self.payment(accounts, ConditionExpression="attribute_exists(p)") for accounts in (1, 6) * ROUNDS]
        for payment in failed:
            self.check_cancelled(payment, "ConditionalCheckFailed")
        self.check_paid(paid)
        self.exhaust()
        self.check_paid(paid)
        self.check_refused(call("TransactWriteItems", dict(paid[0], TransactItems=paid[1]["TransactItems"])),
                           "IdempotentParameterMismatchException")
        failed.append(self.payment(1))
        for payment in failed:
            self.check_cancelled(payment, "ProvisionedThroughputExceeded")
        do("table", "update", self.name, "--enforce", "off")
        for payment in failed:
            wait_for(lambda: call("TransactWriteItems", payment).status == 200)
        self.check_paid(paid + failed)

    @cases(one_group=1, several_groups=6)
    def test_a_budget_lets_a_resend_without_a_token_find_its_answer(self, accounts: int) -> None:
        body = json.dumps(dict(TransactItems=self.payment(accounts)["TransactItems"])).encode()
        headers = sign("TransactWriteItems", body, headers={"amz-sdk-invocation-id": str(uuid.uuid4())})

        def pay() -> Answer:
            return send(0, "POST", "/", headers, body)
        self.assertEqual(pay().status, 200)
        self.exhaust()
        self.assertEqual(pay().status, 200)
        self.assertEqual(self.get(self.name, p="0")["kind"], 1)

    def first_attempt(self, operation: str, request: dict, invocation: str) -> Callable[[], Answer]:
        """Each call of the result sends the same bytes, as a proxy would."""
        body = json.dumps(request).encode()
        headers = sign(operation, body, headers={"amz-sdk-invocation-id": invocation, "amz-sdk-request": "attempt=1"})
        return lambda: send(0, "POST", "/", headers, body)

    def test_after_its_budget_a_throttled_try_runs_only_if_it_is_signed_anew(self) -> None:
        self.exhaust()
        payment, invocation = self.payment(1), unique()
        copies = [self.first_attempt("UpdateItem", payment["TransactItems"][0]["Update"], unique()),
                  self.first_attempt("TransactWriteItems", payment, invocation)]
        self.assertEqual([copy().status for copy in copies], [400, 400])
        do("table", "update", self.name, "--enforce", "off")
        wait_for(lambda: call("PutItem", dict(TableName=self.name, Item=item(p="0", kind=0))).status == 200)
        self.assertEqual([copy().status for copy in copies], [400, 400])
        wait_for(lambda: self.first_attempt("TransactWriteItems", payment, invocation)().status == 200)
        self.assertEqual(self.get(self.name, p="0")["kind"], 1)

    def test_a_table_that_has_become_read_only(self) -> None:
        paid = [self.payment(accounts) for accounts in (1, 6) * ROUNDS]
        self.check_paid(paid)
        do("table", "update", self.name, "--read-only", "on")
        self.check_paid(paid)
