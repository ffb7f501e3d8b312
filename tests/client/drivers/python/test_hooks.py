"""A hook never vanishes silently, and the program can ask whether it is accelerated."""

import contextlib
import functools
import os
import types
import warnings
from unittest import mock

from support import DriverTest, add, answer, fast, get, refusal, sdk, session
import botocore.client
import botocore.endpoint
import botocore.history
import botocore.stub
from boto3.dynamodb.types import TypeDeserializer
from fastpath_driver import Cache, Call, Calls, NotAcceleratedError, NotAcceleratedWarning, accelerate, status


def encrypt(params, **_):
    params["Key"] = {"p": {"S": "encrypted"}}


class Hooks(DriverTest):
    def test_a_later_hook_runs_with_one_warning_until_it_goes(self):
        db = accelerate(sdk(self.server))
        get(db)
        db.meta.events.register("before-parameter-build.dynamodb.GetItem", encrypt)
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always", NotAcceleratedWarning)
            get(db)
            get(db)
        (warning,) = caught
        self.assertIn("'test_hooks.encrypt' of the event before-parameter-build", str(warning.message))
        self.assertEqual(warning.filename, get.__code__.co_filename)
        db.meta.events.unregister("before-parameter-build.dynamodb.GetItem", encrypt)
        get(db)
        self.assertEqual([b"encrypted" in each.body for each in self.server.requests], [False, True, True, False])
        self.assertEqual(status(db).calls, Calls(accelerated=2, sdk=2))

    def test_every_event_of_a_call_is_noticed(self):
        events, plain, db = {"*", "before-send.*.*", "after-call-error"}, sdk(self.server), fast(self.server)
        plain.meta.events.register("*", lambda event_name, **_: events.add(event_name))
        add(plain)
        self.assertGreater(len(events), 10)
        for event in events:
            db.meta.events.register(event, encrypt)
            self.assertRaises(NotAcceleratedError, add, db)
            db.meta.events.unregister(event, encrypt)
        self.assertEqual(len(self.server.requests), 1)

    def test_skipped_and_unrelated_hooks_do_not_count(self):
        db = accelerate(sdk(self.server), required=True, skip_hooks=["test_hooks.encrypt"])
        db.meta.events.register("before-parameter-build", encrypt)
        for event in ("before-call.s3", "before-call.dynamodb.CreateTable"):
            db.meta.events.register(event, lambda **_: None)
        get(db)
        self.assertNotIn(b"encrypted", self.server.requests[0].body)

    def test_replaced_methods_run(self):
        db = accelerate(sdk(self.server))
        for owner, name in ((botocore.client.BaseClient, "_make_api_call"), (botocore.endpoint.Endpoint, "make_request"),
                            (db._endpoint.http_session, "send")):
            inner, calls = getattr(owner, name), []
            with mock.patch.object(owner, name, functools.wraps(inner)(lambda *arguments: calls.append(1) or inner(*arguments))):
                get(db)
                self.assertIn(f"'{name}'", status(db).reason)
            self.assertEqual((calls, status(db).reason), ([1], None))

    def test_replaced_methods_of_the_lower_layers_run(self):
        db, pool = accelerate(sdk(self.server)), botocore.awsrequest.AWSHTTPConnectionPool
        for owner, name in ((botocore.client.BaseClient, "_emit_api_params"), (botocore.client.BaseClient, "_convert_to_request_dict"),
                            (botocore.endpoint.Endpoint, "_send"), (botocore.auth.SigV4Auth, "add_auth"),
                            (botocore.parsers.ResponseParser, "parse"), (pool.__base__, "urlopen")):
            with mock.patch.object(owner, name, autospec=True, side_effect=getattr(owner, name)) as hook:
                self.assertIn(f"'{name}'", str(status(db).reason))
                hook.reset_mock()
                get(db)
            self.assertEqual((hook.call_count, status(db).reason), (1, None))
        with mock.patch.object(pool, "ConnectionCls", type("Recording", (pool.ConnectionCls,), {})):  # As VCR.py does.
            self.assertIn("'ConnectionCls'", status(db).reason)

    def test_mocks_answer(self):
        db, wrapped = accelerate(sdk(self.server)), sdk(self.server)
        with botocore.stub.Stubber(db) as stubber:
            stubber.add_response("get_item", {"Item": {}})
            self.assertEqual(get(db), {"Item": {}})
        with mock.patch("botocore.client.BaseClient._make_api_call", return_value="mocked"):
            self.assertEqual(get(db), "mocked")
        wrapped._make_api_call = lambda *_: "wrapped"
        self.assertEqual((get(accelerate(wrapped)), self.server.requests), ("wrapped", []))

    def test_changed_converters_run(self):
        self.server.script(answer({"Item": {"a": {"S": "text"}}}))
        table = accelerate(sdk(self.server, "resource").Table("things"))
        with mock.patch.object(TypeDeserializer, "_deserialize_s", lambda _, text: text.upper()):
            self.assertEqual(table.get_item(Key={})["Item"], {"a": "TEXT"})
        self.assertTrue(status(table).accelerated)

    def test_settings_that_only_the_sdk_knows(self):
        clients = {"a proxy": sdk(self.server, proxies={"http": self.server.url}),
                   "no credentials|another signature": sdk(self.server, signature_version=botocore.UNSIGNED),
                   "more than a host": sdk(types.SimpleNamespace(url=f"{self.server.url}/path", key=self.server.key)),
                   "no endpoint_url": sdk(self.server)}
        clients["no endpoint_url"]._ruleset_resolver._builtins["SDK::Endpoint"] = None  # No client of a test points at AWS.
        for reason, client in clients.items():
            self.assertRaisesRegex(NotAcceleratedError, reason, accelerate, client, required=True)
            self.assertIn("was not called", status(client).reason)
            self.assertWarnsRegex(NotAcceleratedWarning, reason, accelerate, client)
        db = fast(self.server)
        with mock.patch.object(botocore.history.get_global_history_recorder(), "_enabled", True):
            self.assertIn("history", status(db).reason)

    def test_an_sdk_with_other_insides_makes_the_calls(self):
        with mock.patch.object(botocore.endpoint.Endpoint, "_add_modeled_error_fields", lambda self, changed: None):
            db = accelerate(sdk(self.server))
            get(db)
        self.assertIn(f"insides of this client of botocore {botocore.__version__}", status(db).reason)
        self.assertEqual(status(db).calls, Calls(sdk=1))

    def test_wrong_arguments(self):
        db = fast(self.server, "resource")
        for target in (None, dict, session.client("dynamodbstreams", endpoint_url=self.server.url)):
            self.assertRaisesRegex(TypeError, "expected boto3's", accelerate, target)
        for name, value in (("skip_hooks", "name"), ("trace", 1), ("cache", {"things": 5})):
            self.assertRaisesRegex(TypeError, name, accelerate, db, **{name: value})
        for age in (0, float("nan"), float("inf"), "1"):
            self.assertRaisesRegex(ValueError, "max_age_s", Cache, age)
        accelerate(db.Table("things"), required=True)
        self.assertRaisesRegex(ValueError, "other options", accelerate, db.Table("things"), bundles=False)


class Traces(DriverTest):
    def test_a_trace_sees_each_call_and_swallows_no_error(self):
        self.without_delays()
        calls = []
        db = accelerate(sdk(self.server, attempts=2), cache={"things": Cache(3600)},
                        trace=lambda call: calls.append(call) or contextlib.suppress(Exception))
        self.server.script(refusal("ThrottlingException"), answer(), answer(), refusal("ResourceNotFoundException"))
        get(db)
        get(db)
        db.list_tables()
        self.assertRaises(db.exceptions.ResourceNotFoundException, add, db)
        self.assertEqual(calls, [Call("GetItem", "things", accelerated=True, attempts=2, request_id="ID"),
                                 Call("GetItem", "things", accelerated=True, cached=True, request_id="ID"),
                                 Call("ListTables", None, attempts=1, request_id="ID"),
                                 Call("UpdateItem", "things", accelerated=True, attempts=1, request_id="ID")])

    def test_lambdas_trace_is_passed_on(self):
        with mock.patch.dict(os.environ, AWS_LAMBDA_FUNCTION_NAME="f", _X_AMZN_TRACE_ID="Root=1-ab;Odd=\n"):
            get(fast(self.server))
            get(sdk(self.server))
        self.assertEqual([each.headers["x-amzn-trace-id"] for each in self.server.requests], ["Root=1-ab;Odd=%0A"] * 2)
