"""Every operation and member of DynamoDB's API is served or refused by name. api_model.txt says which.

FASTPATH_BOTOCORE_DATA may name the folder `data` of another botocore, whose model is then checked too.
"""

import os
import re
import unittest

import botocore.loaders

import api_model
import member_calls
import member_table_calls
from api_model import ENUMS, IDLE, MISSING, REFUSED, SERVICES, STRUCTURES, element_of
from harness import GatewayTest
from member_ledger import Ledger, raw


def request_members(*marks):
    """Yields (operation, path, member) for the members of all requests that have one of these marks."""
    for operation in SERVICES:
        for path, _, member in api_model.members_below(f"request {operation}"):
            if member.mark in marks:
                yield operation, path, member


def wrapped(inner, type_name):
    """`inner` inside the lists and maps of that type."""
    if type_name[0] == "[":
        return [wrapped(inner, type_name[1:-1])]
    return {"key": wrapped(inner, type_name[1:-1])} if type_name[0] == "{" else inner


def add_member(owner, structure, path, inner):
    """Sets the member at `path`, and makes the structures above it that `owner` lacks."""
    type_name = STRUCTURES[structure][path[0]].type
    if len(path) == 1:
        owner[path[0]] = wrapped(inner, type_name)
    else:
        below = api_model.structures_in(owner.setdefault(path[0], wrapped({}, type_name)), type_name)[0]
        add_member(below, element_of(type_name), path[1:], inner)
    return owner


class Table(unittest.TestCase):
    def test_it_has_all_of_botocores_model(self):
        folders = [botocore.loaders.Loader.BUILTIN_DATA_PATH, os.environ.get("FASTPATH_BOTOCORE_DATA")]
        for folder in filter(None, folders):
            loader = botocore.loaders.Loader([folder], include_default_search_paths=False)
            for service in ("dynamodb", "dynamodbstreams"):
                with self.subTest(folder=folder, service=service):
                    self.assertEqual(api_model.Comparison(loader.load_service_model(service, "service-2")).gaps, [])


class Served(GatewayTest):
    @classmethod
    def setUpClass(cls):
        cls.ledger = Ledger()
        for calls in member_calls.CALLS + member_table_calls.CALLS:
            calls(cls.ledger)

    def test_each_operation_answers(self):
        self.assertEqual(set(SERVICES) - self.ledger.answered, set())

    def test_each_member_of_a_request_makes_a_difference(self):
        unshown = [".".join((operation, *path)) for operation, path, _ in request_members("", IDLE)
                   if (operation, path) not in self.ledger.shown]
        self.assertEqual(unshown, [])

    def test_answers_have_the_models_members_and_types(self):
        self.assertEqual(sorted(self.ledger.misfits), [])

    def test_each_member_of_an_answer_is_sent(self):
        # Answers repeat the structures of requests as they were sent, for example as UnprocessedKeys.
        repeated = {element_of(member.type) for _, _, member in request_members("", IDLE)} - {"AttributeValue"}
        roots = [name for name in STRUCTURES if name.startswith(("answer ", "error "))]
        wanted = {(structure, path[-1]) for root in roots for path, structure, member in api_model.members_below(root)
                  if not member.mark and structure not in repeated}
        wanted |= {("AttributeValue", name) for name in STRUCTURES["AttributeValue"]}
        self.assertEqual(sorted(wanted - self.ledger.seen), [])


class Refused(GatewayTest):
    def check_names(self, operation, path, inner):
        request = add_member(member_table_calls.valid_request(operation), f"request {operation}", path, inner)
        with self.subTest(operation=operation, path=path):
            self.check_refused(raw(operation, request), "ValidationException", re.compile(path[-1], re.IGNORECASE))

    def test_an_operation_names_its_missing_feature(self):
        for operation, feature in MISSING.items():
            with self.subTest(operation):
                self.check_refused(raw(operation, {}), "UnknownOperationException", re.compile(f"^{operation}: {feature}"))

    def test_a_member_is_named(self):
        values = dict(string="arn:aws:dynamodb:us-east-1:000000000000:table/other", boolean=True,
                      S3SseAlgorithm="AES256", SSEType="KMS", TableClass="STANDARD")
        for operation, path, member in request_members(REFUSED):
            self.check_names(operation, path, values.get(member.type, {}))

    def test_a_member_is_named_that_stands_in_for_required_ones(self):
        replica = dict(TableName="replica", GlobalTableSourceArn=member_table_calls.arn_of("other"))
        self.check_refused(raw("CreateTable", replica), "ValidationException", re.compile("GlobalTableSourceArn"))

    def test_a_value_of_an_enum_is_known_or_its_member_is_named(self):
        for operation, path, member in request_members("", IDLE):
            for choice, mark in ENUMS.get(member.type, {}).items():
                if mark == REFUSED:
                    self.check_names(operation, path, choice)
                    continue
                # Without its required members, the request only gets a list of the constraints that it violates.
                answer = raw(operation, add_member({}, f"request {operation}", path, choice))
                with self.subTest(operation=operation, path=path, choice=choice):
                    self.assertNotRegex(answer.message, "enum value set|not supported")


if __name__ == "__main__":
    unittest.main()
