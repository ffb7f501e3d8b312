"""PartiQL's INSERT, UPDATE and DELETE; batches and transactions of statements; retries."""

import json
import re
import unittest
from decimal import Decimal

from harness import (CONDITION_FAILED, NO_SUCH_TABLE, GatewayTest, call, cases, client, cluster, item, plain, send, sign, table, unique,
                     wait_for)
from proxy import DroppingProxy
from test_partiql_select import statement

INCREMENT = "UPDATE @ SET n = n + 1 WHERE p = ? AND s = 1"
WITH_ITEM = dict(ReturnValuesOnConditionCheckFailure="ALL_OLD")


class WriteTest(GatewayTest):
    def setUp(self):
        super().setUp()
        self.old = dict(p=self.p, s=1, n=10, l=[1, 2], m={"a": 1}, tags={"a", "b"})
        self.put(self.range_table, self.old)

    def own(self, text, *parameters, **more):
        """A statement whose first parameter is the test's partition key."""
        return statement(self.range_table, text, self.p, *parameters, **more)

    def execute(self, text, *parameters):
        return [plain(row) for row in self.db.execute_statement(**self.own(text, *parameters))["Items"]]

    def stored(self, s=1):
        return self.get(self.range_table, p=self.p, s=s)


class Single(WriteTest):
    def test_insert_of_all_types(self):
        self.assertEqual(self.execute(
            """INSERT INTO @ VALUE {'p': ?, 's': 2, 'l': [-1.5e-2, +.5, '', 'é''"', true, FALSE, Null, [], {}, ?],
               'm': {'ss': <<'b', 'a'>>, 'ns': <<1>>, 'bs': <<?>>}}""", b"\0", b"\xff"), [])
        self.assertEqual(self.stored(2), dict(
            p=self.p, s=2, l=[Decimal("-0.015"), 0.5, "", "é'\"", True, False, None, [], {}, b"\0"],
            m=dict(ss={"a", "b"}, ns={1}, bs={b"\xff"})))

    def test_duplicate(self):
        with self.refused("DuplicateItemException", "Duplicate primary key exists in table"):
            self.execute("INSERT INTO @ VALUE {'p': ?, 's': 1}")
        self.assertEqual(self.stored(), self.old)

    @cases(several=("SET x = 1, y = n SET m.b = [] REMOVE l[0], m.a SET n = 0", dict(x=1, y=10, m={"b": []}, l=[2], n=0)),
           arithmetic=("SET n = n-1 - 2 - (m.a + -5)", dict(n=11)), minus=("SET n = 3 - n", dict(n=-7)),
           append=("SET l = LIST_APPEND([0], l)", dict(l=[0, 1, 2])),
           default=("SET x = if_not_exists(x, 5) + 1", dict(x=6)),
           set_add=("SET tags = set_add(tags, <<'c'>>)", dict(tags={"a", "b", "c"})),
           set_delete=("SET tags = set_delete(tags, <<'a'>>)", dict(tags={"b"})))
    def test_update(self, actions, changed):
        self.assertEqual(self.execute(f"UPDATE @ {actions} WHERE (s = 1 AND n = 10) AND p = ?"), [])
        self.assertEqual(self.stored(), {**self.old, **changed})
        self.put(self.range_table, self.old)
        self.assertEqual(self.execute(f"from @ where p = ? and s = 1 and p is string {actions} returning all new *;"),
                         [{**self.old, **changed}])

    def test_parameters_of_an_update_that_begins_with_from(self) -> None:
        text = "FROM @ WHERE p = ? AND s = ? AND attribute_exists(n) = ? REMOVE l SET n = ? RETURNING MODIFIED OLD *"
        self.assertEqual(self.execute(text, 1, True, 5), [dict(n=10, l=[1, 2])])
        for s, exists in ((1, False), (2, False)):
            with self.refused("ConditionalCheckFailedException"):
                self.execute(text, s, exists, 6)
        self.assertEqual((self.stored()["n"], self.stored(2)), (5, None))

    @cases(batch=("batch_execute_statement", "Statements"), transaction=("execute_transaction", "TransactStatements"))
    def test_from_begins_a_write(self, operation: str, member: str) -> None:
        update = self.own("FROM @ WHERE (p = ? AND s = 1) = TRUE SET n = n + 1")
        getattr(self.db, operation)(**{member: [update, self.own("INSERT INTO @ VALUE ({'p': ?, 's': 2})")]})
        with self.invalid(re.compile("mixed")):
            getattr(self.db, operation)(**{member: [update, self.own("(SELECT * FROM @ WHERE p = ? AND s = 2)")]})
        self.assertEqual((self.stored()["n"], self.stored(2)), (11, dict(p=self.p, s=2)))

    def test_rights_follow_the_meaning_of_a_statement(self) -> None:
        file = cluster().data / "statements.key"
        cluster().fastpath("key", "create", "statements", "--read", self.range_table, "--out", file)
        keys = json.loads(cluster().fastpath("--json", "--key-file", file, "key", "temporary", "--read-partition",
                                             f"{self.range_table}={self.p}"))

        def outcome(text: str) -> str:
            body = json.dumps(self.own(text)).encode()
            answer = send(0, "POST", "/", sign("ExecuteStatement", body, 0, keys["AccessKeyId"], keys["SecretAccessKey"],
                                               headers={"X-Amz-Security-Token": keys["SessionToken"]}), body)
            return "served" if answer.status == 200 else answer.code
        wait_for(lambda: outcome("SELECT * FROM @ WHERE p = ?") == "served")
        self.assertEqual([outcome(text) for text in ("(SELECT * FROM @ WHERE (p = ?) = TRUE)", "SELECT * FROM @ WHERE (p = ?) = FALSE",
                                                     "FROM @ WHERE p = ? AND s = 1 SET n = 0")],
                         ["served", "AccessDeniedException", "AccessDeniedException"])

    def test_returning(self):
        for which, wanted in [("ALL OLD", self.old), ("ALL NEW", dict(self.old, n=12)), ("MODIFIED OLD", dict(n=12)),
                              ("MODIFIED NEW", dict(n=14))]:
            self.assertEqual(self.execute(f"{INCREMENT} RETURNING {which} *"), [wanted])

    def test_update_creates_no_item(self):
        with self.refused("ConditionalCheckFailedException", CONDITION_FAILED):
            self.execute("UPDATE @ SET n = 1 WHERE p = ? AND s = 2")
        self.assertIsNone(self.stored(2))

    @cases(plain="", conditional="AND n = 10")
    def test_delete_twice(self, condition):
        for wanted in ([self.old], []):
            self.assertEqual(self.execute(f"DELETE FROM @ WHERE p = ? AND s = 1 {condition} RETURNING ALL OLD *"), wanted)

    @cases(update=INCREMENT + " AND n > 10", second_key=INCREMENT + " AND s = 2",
           delete="DELETE FROM @ WHERE p = ? AND s = 1 AND n IS MISSING")
    def test_failed_condition(self, text):
        self.assertNotIn("Item", call("ExecuteStatement", self.own(text)).json)
        answer = call("ExecuteStatement", self.own(text, **WITH_ITEM))
        self.check_refused(answer, "ConditionalCheckFailedException")
        self.assertEqual((plain(answer.json["Item"]), self.stored()), (self.old, self.old))

    def test_capacity(self):
        answer = self.db.execute_statement(**self.own(INCREMENT, ReturnConsumedCapacity="TOTAL"))
        self.assertEqual(answer["ConsumedCapacity"], dict(TableName=self.range_table, CapacityUnits=1))

    @cases(half_key=("DELETE FROM @ WHERE p = ?", "mandatory equality"), either=(INCREMENT + " OR s = 2", "mandatory"),
           two_keys=("DELETE FROM @ WHERE p = ? AND s IN [1, 2]", "mandatory"), no_where=("UPDATE @ SET n = ?", "mandatory"),
           from_no_where=("FROM @ SET n = ?", "mandatory"), from_no_action=("FROM @ WHERE p = ? AND s = 1", "Expected SET or REMOVE"),
           other_keys=("DELETE FROM @ WHERE p = ? AND (s = 1) = FALSE", "mandatory"),
           key_type=("DELETE FROM @ WHERE p = ? AND s = '1'", "data type"),
           sets_key=("UPDATE @ SET s = 2 WHERE p = ? AND s = 1", "part of the key"),
           overlap=("UPDATE @ SET m.a = 2 REMOVE m WHERE p = ? AND s = 1", "overlap"),
           other_set=("UPDATE @ SET x = set_add(tags, <<?>>)", "assigned path"),
           no_set=("UPDATE @ SET n = set_add(n, 1)", "Expected a set"), sum=("UPDATE @ SET n = 1" + "+1" * 4000, "Nested"),
           returning=("DELETE FROM @ WHERE p = ? AND s = 1 RETURNING ALL NEW *", "Only RETURNING ALL OLD"),
           no_key=("INSERT INTO @ VALUE {'p': ?}", "Missing the key s"), no_map=("INSERT INTO @ VALUE ?", "as a map"),
           name_twice=("INSERT INTO @ VALUE {'p': ?, 'p': 1}", "Duplicate name"),
           empty_set=("UPDATE @ SET n = <<>>", "A set needs"), mixed_set=("UPDATE @ SET n = <<1, ?>>", "A set needs"),
           member_twice=("UPDATE @ SET n = <<1, 1.0>>", "duplicates"),
           deep=("INSERT INTO @ VALUE {'p': ?, 's': 2, 'l': " + "[" * 40 + "]" * 40 + "}", "(?i)nest"),
           exists=("EXISTS(SELECT * FROM @ WHERE p = ? AND s = 1)", "only be used in ExecuteTransaction"))
    def test_refused(self, text, message):
        with self.invalid(re.compile(message)):
            self.execute(text)
        self.assertEqual(self.stored(), self.old)

    @cases(parameter=("ExecuteStatement", dict(Statement="INSERT INTO t VALUE ?", Parameters=[None])),
           batch=("BatchExecuteStatement", dict(Statements=[None])),
           transaction=("ExecuteTransaction", dict(TransactStatements=[None])))
    def test_null(self, operation, body):
        self.check_refused(call(operation, body), "ValidationException", re.compile("null"))


class Batches(WriteTest):
    def test_each_statement_has_its_own_result(self):
        for s in (2, 3):
            self.put(self.range_table, p=self.p, s=s)
        answers = call("BatchExecuteStatement", dict(Statements=[self.own(text, **WITH_ITEM) for text in [
            INCREMENT + " RETURNING MODIFIED NEW *", "DELETE FROM @ WHERE p = ? AND s = 2 AND n = 1",
            "INSERT INTO @ VALUE {'p': ?, 's': 3}", "DELETE FROM nothing WHERE p = ?", "DELETE FROM @ WHERE p = ?",
            "nonsense", "INSERT INTO @ VALUE {'p': ?, 's': 4}"]])).json["Responses"]
        self.assertEqual([answer.get("Error", {}).get("Code") for answer in answers], [
            None, "ConditionalCheckFailed", "DuplicateItem", "ResourceNotFound", "ValidationError", "ValidationError", None])
        self.assertEqual(answers[0], dict(TableName=self.range_table, Item=item(n=11)))
        self.assertEqual([n for n, answer in enumerate(answers) if "TableName" not in answer], [3, 4, 5])
        self.assertEqual(answers[1]["Error"]["Item"], item(p=self.p, s=2))
        self.assertIsNotNone(self.stored(4))

    def test_no_valid_statement(self):
        answer, = self.db.batch_execute_statement(Statements=[self.own("SELECT * FROM @ WHERE p = ?")])["Responses"]
        self.assertEqual(answer["Error"]["Code"], "ValidationError")

    def test_reads(self):
        self.put(self.range_table, p=self.p, s=2, n=0)
        answers = self.db.batch_execute_statement(Statements=[
            self.own("SELECT m.a FROM @ WHERE p = ? AND s = ? AND n > 0", s, ConsistentRead=True) for s in (3, 1, 2)])
        self.assertEqual([answer.get("Item") for answer in answers["Responses"]], [None, item(a=1), None])

    def test_new_tables_and_their_capacity(self):
        names = sorted((table(), table()), reverse=True)
        answer = self.db.batch_execute_statement(ReturnConsumedCapacity="TOTAL", Statements=[
            statement(name, "INSERT INTO @ VALUE {'p': ?}", p) for p in "ab" for name in names])
        self.assertEqual(answer["ConsumedCapacity"], [dict(TableName=name, CapacityUnits=2) for name in names])

    @cases(mixed=(["SELECT * FROM @ WHERE p = ? AND s = 2"], "mixed"), many=([INCREMENT] * 25, "equal to 25"),
           twice=(["INSERT INTO @ VALUE {'p': ?, 's': 1.0}"], "duplicates"))
    def test_refused(self, others, message):
        with self.invalid(re.compile(message)):
            self.db.batch_execute_statement(Statements=[self.own(text) for text in [INCREMENT, *others]])
        self.assertEqual(self.stored(), self.old)


class Transactions(WriteTest):
    def transact(self, *texts, **more):
        return self.db.execute_transaction(TransactStatements=[self.own(text) for text in texts], **more)

    def test_writes(self):
        self.put(self.range_table, p=self.p, s=2)
        self.put(self.range_table, p=self.p, s=4)
        self.put(self.hash_table, p=self.p, open=True)
        self.transact(INCREMENT, "DELETE FROM @ WHERE p = ? AND s = 2", "INSERT INTO @ VALUE {'p': ?, 's': 3}",
                      f'EXISTS(SELECT * FROM "{self.hash_table}" WHERE p = ? AND open = TRUE)',
                      "EXISTS((SELECT * FROM @ WHERE p = ? AND s = 4 AND p IS STRING AND attribute_exists(n) = FALSE))")
        self.assertEqual([self.stored(s) for s in (1, 2, 3)], [dict(self.old, n=11), None, dict(p=self.p, s=3)])

    @cases(absent=("EXISTS(SELECT * FROM @ WHERE p = ? AND s = 3 AND n IS MISSING)", "ConditionalCheckFailed", False),
           false=("EXISTS(SELECT * FROM @ WHERE p = ? AND s = 2 AND n = 1)", "ConditionalCheckFailed", True),
           duplicate=("INSERT INTO @ VALUE {'p': ?, 's': 2}", "ValidationError", True))
    def test_cancelled(self, text, code, has_item):
        self.put(self.range_table, p=self.p, s=2)
        answer = call("ExecuteTransaction", dict(TransactStatements=[self.own(INCREMENT), self.own(text, **WITH_ITEM)]))
        self.check_refused(answer, "TransactionCanceledException")
        self.assertEqual([(reason["Code"], "Item" in reason) for reason in answer.json["CancellationReasons"]],
                         [("None", False), (code, has_item)])
        self.assertEqual(self.stored(), self.old)

    def test_reads(self):
        self.put(self.range_table, p=self.p, s=2, n=0)
        answer = self.transact(*(f"SELECT l FROM @ WHERE p = ? AND s = {s} AND n > 0" for s in (3, 1, 2)),
                               ReturnConsumedCapacity="TOTAL")
        self.assertEqual(answer["Responses"], [{}, {"Item": item(l=[1, 2])}, {}])
        self.assertEqual(answer["ConsumedCapacity"][0]["ReadCapacityUnits"], 6)

    def test_token(self):
        token = unique()
        for _ in range(2):
            self.transact(INCREMENT, ClientRequestToken=token)
        with self.refused("IdempotentParameterMismatchException"):
            self.transact(INCREMENT + " AND n > 0", ClientRequestToken=token)
        self.assertEqual(self.stored()["n"], 11)

    @cases(mixed=("SELECT * FROM @ WHERE p = ? AND s = 2", "mixed"), twice=(INCREMENT, "multiple operations"),
           returning=(INCREMENT + " RETURNING ALL OLD *", r"TransactStatements\[1\]: RETURNING"),
           index=('EXISTS(SELECT * FROM @."index" WHERE p = ? AND s = 2)', "Indexes"))
    def test_refused(self, text, message):
        with self.invalid(re.compile(message)):
            self.transact(INCREMENT, text)
        self.assertEqual(self.stored(), self.old)

    def test_no_such_table(self):
        with self.refused("ResourceNotFoundException", NO_SUCH_TABLE):
            self.transact(INCREMENT, "DELETE FROM nothing WHERE p = ?")


class Retries(WriteTest):
    @cases(single=("execute_statement", None), batch=("batch_execute_statement", "Statements"),
           transaction=("execute_transaction", "TransactStatements"))
    def test_a_lost_answer_counts_once(self, operation, member):
        proxy = DroppingProxy([cluster().gateway_port(0), cluster().gateway_port(1)])
        self.addCleanup(proxy.__exit__)
        both = [self.own("INSERT INTO @ VALUE {'p': ?, 's': 2}"), self.own(INCREMENT)]
        answer = getattr(client(endpoint=proxy.endpoint), operation)(**({member: both} if member else both[1]))
        self.assertEqual((len(proxy.requests), self.stored()["n"]), (2, 11))
        self.assertFalse([each for each in answer.get("Responses", []) if "Error" in each])


if __name__ == "__main__":
    unittest.main()
