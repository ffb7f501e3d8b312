"""Calls that create and delete one table at the same time."""

from concurrent.futures import ThreadPoolExecutor

from harness import NODES, GatewayTest, call, effort
from indexes import definition


class TableRaces(GatewayTest):
    def test_a_creation_succeeds_although_a_deletion_follows_at_once(self) -> None:
        for _ in range(effort.amount(15, 200)):
            asked = definition()
            with ThreadPoolExecutor(1 + NODES) as pool:
                creation = pool.submit(call, "CreateTable", asked)

                def delete(node: int) -> None:
                    while not creation.done():
                        call("DeleteTable", dict(TableName=asked["TableName"]), node)
                list(pool.map(delete, range(NODES)))
            answer = creation.result()
            self.assertEqual(answer.status, 200, answer.body)
            self.assertEqual(answer.json["TableDescription"]["KeySchema"], asked["KeySchema"])
