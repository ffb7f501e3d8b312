"""Every hook runs once, a mock is never bypassed, and the program can ask whether it is accelerated."""

import asyncio
import collections
import contextlib
import functools
import os
import types
import warnings
from unittest import mock

from support import CLOSE, KEY, DriverTest, add, answer, boto3, fast, get, node, outcome, refusal, sdk, session
import botocore.client
import botocore.endpoint
import botocore.exceptions
import botocore.history
import botocore.stub
from boto3.dynamodb.conditions import Attr, ConditionExpressionBuilder, Key
from boto3.dynamodb.types import TypeDeserializer
from fastpath_driver import Cache, Call, Calls, NotAcceleratedError, NotAcceleratedWarning, accelerate, bust, status

TRACE = "4bf92f3577b34da6a3ce929d0e0e4736"


def encrypt(params, **_):
    params["Key"] = {"p": {"S": "encrypted"}}


def set_header(name, value="a"):
    def hook(request, **_):
        del request.headers[name]
        request.headers[name] = value
    return hook


def answer_itself(request, **_):
    return botocore.awsrequest.AWSResponse(request.url, 200, {}, mock.Mock(**{"stream.return_value": [b'{"Item":{}}']}))


def hooked(db, event, hook):
    db.meta.events.register(event, hook)
    return db


class Hooks(DriverTest):
    def test_a_later_hook_runs_until_it_goes(self):
        db = accelerate(sdk(self.server), required=True, skip_hooks=["test_hooks.encrypt"])
        get(db)
        get(hooked(db, "before-parameter-build.dynamodb.GetItem", encrypt))
        db.meta.events.unregister("before-parameter-build.dynamodb.GetItem", encrypt)
        get(db)
        self.assertEqual([b"encrypted" in each.body for each in self.server.requests], [False, True, False])
        self.assertEqual(status(db).calls, Calls(accelerated=3))

    def test_hooks_see_the_events_of_the_sdk(self):
        def events(db):
            seen = []
            hooked(db, "*", lambda event_name, **named: seen.append((event_name, sorted(named))))
            self.server.script([CLOSE], refusal("ThrottlingException"), answer(), answer(), refusal("ValidationException"), [CLOSE])
            return [outcome(add, db) for _ in range(4)], seen

        self.without_delays()
        db = fast(self.server, attempts=3)
        self.assertEqual(events(db), events(sdk(self.server, attempts=3)))
        self.assertEqual(status(db).calls, Calls(accelerated=4))

    def test_replaced_methods_run(self):
        db, client, endpoint = accelerate(sdk(self.server)), botocore.client.BaseClient, botocore.endpoint.Endpoint
        pool = botocore.awsrequest.AWSHTTPConnectionPool
        above = [(client, "_make_api_call"), (client, "_emit_api_params"), (client, "_convert_to_request_dict"), (db, "_make_request"),
                 (client, "_resolve_endpoint_ruleset"), (endpoint, "make_request"), (endpoint, "prepare_request"),
                 (endpoint, "create_request"), (endpoint, "_get_response"), (botocore.signers.RequestSigner, "sign"),
                 (botocore.parsers.ResponseParser, "parse"), (endpoint, "_needs_retry"), (db._endpoint, "_needs_retry"),
                 (botocore.awsrequest.AWSRequest, "prepare"), (botocore.awsrequest.AWSRequestPreparer, "_prepare_headers"),
                 (db, "_emit_api_params"), (db, "_resolve_endpoint_ruleset"),
                 (db._endpoint, "_get_response"), (db._request_signer, "sign")]
        below = [(db._endpoint.http_session, "send"), (endpoint, "_send"), (db._endpoint, "_send"), (botocore.auth.SigV4Auth, "add_auth"),
                 (botocore.serialize.JSONSerializer, "serialize_to_request"), (db._serializer, "serialize_to_request"),
                 (pool.__base__, "urlopen")]
        for owner, name in above + below:
            inner, calls, is_above = getattr(owner, name), [], (owner, name) in above
            with mock.patch.object(owner, name, functools.wraps(inner)(lambda *given, **named: calls.append(1) or inner(*given, **named))):
                before = status(db)
                calls.clear()
                get(db)
                get(db)
            self.assertEqual((calls, status(db).calls.accelerated - before.calls.accelerated), ([1, 1], 2 * is_above), name)
            self.assertEqual((f"'{name}'" in str(before.reason), status(db).reason), (not is_above, None))
        with mock.patch.object(pool, "ConnectionCls", type("Recording", (pool.ConnectionCls,), {})):  # As VCR.py does.
            self.assertIn("'ConnectionCls'", status(db).reason)

    def test_headers_of_tracers_travel(self):
        headers = {"traceparent": f"00-{TRACE}-00f067aa0ba902b7-01", "baggage": "a=b", "x-datadog-trace-id": "1"}
        db = hooked(fast(self.server), "request-created", set_header("User-Agent", "Boto3/1 PT/no-op"))  # As Powertools does.
        for name, value in headers.items():
            hooked(db, "before-sign", set_header(name, value))
        self.before_node()
        self.bundle_lone_calls()
        db._request_signer._credentials, table = botocore.credentials.Credentials(*node().key), node().table()
        self.assertEqual([add(db, table=table)["Attributes"]["n"]["N"] for _ in range(2)], ["1", "2"])
        single, bundle = self.server.requests
        self.assertEqual(({name: single.headers[name] for name in headers}, bundle.lines[0][3]), (headers, TRACE.encode()))
        self.assertEqual([each.headers["user-agent"] for each in (single, bundle)], ["Boto3/1 PT/no-op fastpath-driver"] * 2)

    def test_the_sdk_sends_a_changed_request(self):
        def run(db):
            self.server.requests, calls = [], []
            result = outcome(get, hooked(db, f"{event}.dynamodb.GetItem", lambda **named: calls.append(1) or hook(**named)), table=table)
            (sent,) = self.server.requests
            return isinstance(result, dict) or result[0], calls, sent.raw.split()[1], sent.body.count(b"other"), sent.headers["tenant"]

        self.before_node()
        table = node().table()
        for event, hook, reason in (
                ("before-sign", set_header("tenant"), "header 'tenant'"), ("request-created", set_header("tenant"), "header 'tenant'"),
                ("request-created", set_header("Authorization"), "header 'authorization'"),
                ("before-sign", set_header("X-Amz-Target"), "header 'x-amz-target'"),
                ("before-call", lambda params, **_: params.update(body=params["body"].replace(b'"a"', b'"other"')), "body"),
                ("before-sign", lambda request, **_: setattr(request, "url", f"{request.url}?a=b"), "address"),
                ("choose-signer", lambda **_: botocore.UNSIGNED, "signed")):
            db = accelerate(sdk(self.server))
            with self.assertWarnsRegex(NotAcceleratedWarning, reason):
                self.assertEqual(run(db), run(sdk(self.server)), reason)
            add(db, table=table)
            self.assertIn(reason, status(db).reason)
            self.assertEqual((status(db).accelerated, status(db).calls), (False, Calls(accelerated=1, sdk=1)))
            self.server.requests = []
            self.assertRaisesRegex(NotAcceleratedError, reason, get, hooked(fast(self.server), f"{event}.dynamodb.GetItem", hook))
            self.assertEqual(self.server.requests, [])

    def test_other_spellings_of_the_endpoint_are_no_change(self):
        for url in (f"{self.server.url}/", f"{self.server.url}#a", self.server.url.replace("127.0.0.1", "LocalHost")):
            db = hooked(fast(types.SimpleNamespace(url=url, key=self.server.key), user_agent_extra="é"), "after-call", lambda **_: None)
            self.assertEqual(([get(db) for _ in range(2)][1].keys(), status(db).calls), ({"ResponseMetadata"}, Calls(accelerated=2)))

    def test_a_hook_may_choose_the_endpoint(self):
        paths = iter(("", "/other"))
        db = hooked(accelerate(sdk(self.server)), "before-endpoint-resolution",
                    lambda builtins, **_: builtins.update({"SDK::Endpoint": self.server.url + next(paths)}))
        get(db)
        get(db)
        self.assertEqual([each.raw.split()[1] for each in self.server.requests], [b"/", b"/other"])

    def test_a_write_counts_once_if_the_sdk_sends_its_retry(self):
        self.without_delays()
        self.before_node()
        self.server.serve = lambda request: [node().answer(request)][len(self.server.requests) == 1:] + [CLOSE]
        db = hooked(fast(self.server, attempts=10), "before-sign",
                    lambda **named: set_header("tenant")(**named) if self.server.requests else None)
        self.assertEqual(add(db, table=node().table())["Attributes"]["n"], {"N": "1"})
        self.assertEqual([each.headers["tenant"] for each in self.server.requests[:2]], [None, "a"])

    def test_a_named_hook_keeps_a_required_client_working(self):
        hook = set_header("tenant")
        db = accelerate(hooked(sdk(self.server), "before-sign", hook), required=True, skip_hooks=[f"test_hooks.{hook.__qualname__}"])
        self.assertWarnsRegex(NotAcceleratedWarning, "tenant", get, db)
        self.assertEqual(self.server.requests[0].headers["tenant"], "a")

    def test_a_hook_that_may_send_gives_one_warning(self):
        db = hooked(accelerate(sdk(self.server)), "before-send.dynamodb.GetItem", answer_itself)
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always", NotAcceleratedWarning)
            self.assertEqual([get(db)["Item"] for _ in range(2)], [{}, {}])
        (warning,) = caught
        self.assertIn("'test_hooks.answer_itself' of the event before-send", str(warning.message))
        self.assertEqual(warning.filename, get.__code__.co_filename)

    def test_hooks_and_wrappers_may_make_calls(self):
        def twice(client, operation, parameters, inner=botocore.client.BaseClient._make_api_call):
            inner(client, operation, parameters)
            return inner(client, operation, parameters)

        self.before_node()
        table = node().table()
        db = hooked(fast(self.server, attempts=10), "before-sign.dynamodb.UpdateItem",
                    lambda **_: (get(db, table=table), db.describe_table(TableName=table)) and None)
        self.assertEqual((add(db, table=table)["Attributes"]["n"], status(db).calls), ({"N": "1"}, Calls(accelerated=2, sdk=1)))
        with mock.patch.object(botocore.client.BaseClient, "_make_api_call", twice):
            self.assertEqual(add(db, table=table)["Attributes"]["n"], {"N": "3"})

    def test_the_cache_lies_beneath_the_hooks(self):
        db = hooked(accelerate(sdk(self.server), cache={"things": Cache(3600)}), "before-parameter-build.dynamodb.GetItem", encrypt)
        hooked(db, "after-call", lambda parsed, **_: parsed.update(Seen=parsed.get("Seen", 0) + 1))
        hooked(db, "before-sign.dynamodb.UpdateItem", set_header("tenant"))
        for evict in (lambda: None, lambda: bust(db, "things", KEY), lambda: add(db)):
            evict()
            self.server.requests = []
            self.assertEqual(([get(db, key)["Seen"] for key in "ab"], len(self.server.requests)), ([1, 1], 1))

    def test_threads_do_not_share_placeholders(self):
        def build(builder, *arguments, inner=ConditionExpressionBuilder.build_expression, **named):
            built = inner(builder, *arguments, **named)
            if "outer" in built.attribute_name_placeholders.values():
                self.threads.submit(db.scan, TableName="things").result()
            return built

        db = hooked(fast(self.server, "resource").meta.client, "after-call", lambda **_: None)
        with mock.patch.object(ConditionExpressionBuilder, "build_expression", build):
            db.query(TableName="things", FilterExpression=Attr("outer").exists(), KeyConditionExpression=Key("p").eq("a"))
        self.assertIn(b'{"#n0":"outer","#n1":"p"}', self.server.requests[-1].body)

    def test_no_option_bypasses_a_mock(self):
        names = ["_make_api_call", "make_request", "send", "test_hooks.answer_itself", "botocore.stub.Stubber._get_response_handler",
                 "botocore.stub.Stubber._assert_expected_params"]
        db, wrapped = accelerate(sdk(self.server), required=True, skip_hooks=names), sdk(self.server)
        with botocore.stub.Stubber(db) as stubber:
            stubber.add_response("get_item", {"Item": {}})
            self.assertEqual(get(db), {"Item": {}})
        response = answer_itself(self.server)
        for method, result in (("client.BaseClient._make_api_call", {"Item": {}}), ("httpsession.URLLib3Session.send", response),
                               ("endpoint.Endpoint.make_request", (response, {"Item": {}}))):
            with mock.patch(f"botocore.{method}", return_value=result):
                self.assertEqual(get(db)["Item"], {})
        self.assertEqual(get(hooked(db, "before-send", answer_itself))["Item"], {})
        wrapped._make_api_call = lambda *_: "wrapped"
        self.assertEqual((get(accelerate(wrapped, skip_hooks=names)), self.server.requests), ("wrapped", []))

    def test_mocks_of_the_layers_of_http_run(self):
        db = fast(self.server)
        for method in ("urllib3.HTTPConnectionPool._make_request", "urllib3.HTTPConnectionPool._get_conn",
                       "urllib3.connection.HTTPConnection.request", "botocore.awsrequest.AWSHTTPConnection.request",
                       "urllib3.connection.HTTPConnection.getresponse", "http.client.HTTPConnection.getresponse",
                       "http.client.HTTPConnection.send", "http.client.HTTPConnection.putrequest", "http.client.HTTPConnection.endheaders"):
            for autospec in (None, True):
                with self.subTest(method, autospec=autospec), mock.patch(method, autospec=autospec, side_effect=ConnectionResetError):
                    self.assertRaises(botocore.exceptions.ConnectionClosedError, get, db)
                    self.assertRegex(status(db).reason, f"mocked .*{method.rpartition('.')[2]}")
                self.assertTrue(status(db).accelerated)

    def test_the_driver_returns_after_a_mock_of_a_whole_part(self):
        db = accelerate(sdk(self.server))
        for owner, name, method in ((db._endpoint, "http_session", "send"), (db, "_endpoint", "make_request"), (db.meta, "events", "emit")):
            with self.subTest(name):
                with mock.patch.object(owner, name, mock.MagicMock(**{f"{method}.side_effect": ZeroDivisionError})):
                    self.assertRaises(ZeroDivisionError, get, db)
                    if owner is not db.meta:
                        self.assertIn("has replaced", status(db).reason)
                self.assertIsNone(status(db).reason)
        with mock.patch.object(db, "_serializer", None):
            self.assertFalse(status(db).accelerated)
        self.assertEqual((status(db).reason, self.server.requests), (None, []))

    def test_a_mock_of_close_runs(self):
        db = fast(self.server)
        with mock.patch("botocore.client.BaseClient.close", return_value="mocked"):
            self.assertEqual(db.close(), "mocked")

    def test_a_mock_that_forbids_connections_gives_the_sdks_error(self):
        self.without_delays()
        with mock.patch("urllib3.util.connection.create_connection", side_effect=RuntimeError("forbidden")) as connect:
            self.assertEqual(outcome(add, fast(self.server, attempts=2)), outcome(add, sdk(self.server, attempts=2)))
        self.assertEqual(connect.call_count, 4)

    def test_a_replaced_policy_of_retries_cannot_repeat_an_old_write(self):
        def again(attempts, *_):
            self.pass_time(61)
            return attempts < 3

        self.server.script([CLOSE])
        db = hooked(sdk(self.server), "after-call", lambda **_: None)
        db._endpoint._needs_retry = again
        self.assertRaises(botocore.exceptions.ConnectionClosedError, add, accelerate(db, required=True))
        self.assertEqual(len(self.server.requests), 1)

    def test_hooks_see_the_context_of_the_sdk(self):
        seen = []
        for db in (sdk(self.server), fast(self.server)):
            get(hooked(db, "after-call", lambda context, **_: seen.append((sorted(context), len(context["timestamp"])))))
        self.assertEqual(*seen)

    def test_the_sdk_follows_a_changed_endpoint(self):
        get(db := accelerate(sdk(self.server)))
        with mock.patch.dict(db._ruleset_resolver._builtins, {"SDK::Endpoint": f"{self.server.url}/other"}):
            get(db)
            self.assertIn("changed the client's endpoint", status(db).reason)
        self.assertEqual((self.server.requests[1].raw.split()[1], status(db).reason), (b"/other", None))

    def test_status_tells_that_the_end_of_a_patch_has_removed_the_driver(self):
        patched, assigned = sdk(self.server), sdk(self.server)
        with mock.patch.object(patched, "_make_api_call"):
            accelerate(patched)
        original = assigned._make_api_call
        accelerate(assigned)._make_api_call = original
        for db in (patched, assigned):
            self.assertRegex(status(db).reason or "", "removed the driver")

    def test_a_mocked_client_stays_as_it_is(self):
        real = sdk(self.server, "resource")
        real.meta.client = mock.Mock()
        with mock.patch("boto3.resource"), mock.patch("boto3.client", return_value=mock.create_autospec(sdk(self.server))):
            for db in (boto3.resource("dynamodb"), boto3.resource("dynamodb").Table("things"), boto3.client("dynamodb"), real):
                self.assertIs(accelerate(db, required=True, cache={"things": Cache(1)}), db)
                bust(db, "things")
                self.assertEqual(status(db).reason, "it is a mock")
        self.assertEqual(real.meta.client.mock_calls, [])
        fake = types.SimpleNamespace(get_item=None)
        with self.assertWarnsRegex(NotAcceleratedWarning, "SimpleNamespace") as caught:
            self.assertIs(accelerate(fake), fake)
        self.assertEqual(caught.filename, __file__)
        self.assertRaises(NotAcceleratedError, accelerate, fake, required=True)

    def test_the_client_behind_a_proxy_is_accelerated(self):
        class Proxy:
            def __getattr__(self, name):
                return getattr(real, name)

        real = sdk(self.server)
        get(db := accelerate(Proxy(), required=True))
        self.assertEqual((status(db).calls, status(real).calls), (Calls(accelerated=1),) * 2)

    def test_changed_converters_and_the_history_run(self):
        self.server.script(answer({"Item": {"a": {"S": "text"}}}))
        table, history = fast(self.server, "resource").Table("things"), botocore.history.get_global_history_recorder()
        with mock.patch.object(TypeDeserializer, "_deserialize_s", lambda _, text: text.upper()):
            self.assertEqual(table.get_item(Key={})["Item"], {"a": "TEXT"})
        with mock.patch.multiple(history, _enabled=True, _handlers=[handler := mock.Mock()]):
            table.get_item(Key={})
        self.assertEqual((handler.emit.call_count, status(table).calls), (4, Calls(accelerated=2)))

    def test_a_changed_transformer_runs(self):
        for db in (fast(self.server, "resource").meta.client, hooked(fast(self.server, "resource").meta.client, "after-call", mock.Mock())):
            for name in ("transform", "_transform_map"):
                with mock.patch(f"boto3.dynamodb.transform.ParameterTransformer.{name}", side_effect=ZeroDivisionError):
                    self.assertRaises(ZeroDivisionError, get, db)

    def test_hooks_see_the_values_that_a_resource_has_converted(self):
        def run(db):
            seen = []
            hooked(db, "before-parameter-build", lambda params, **_: seen.append(params))
            hooked(db, "after-call", lambda parsed, **_: seen.append(parsed))
            put = {"Put": {"TableName": "things", "Item": collections.OrderedDict(p="a", n=[1])}}
            return seen, [outcome(db.transact_write_items, TransactItems=items, ClientRequestToken="a")
                          for items in ([put, None], (put,), collections.deque([put]), [{"Put": {"Item": 1}, "Other": put}])], [
                outcome(db.batch_get_item, RequestItems={"things": {"Keys": [{"p": "a"}]}}),
                outcome(db.query, TableName="things", KeyConditionExpression=Key("p").eq("a"), FilterExpression=Attr("n").eq(1))]

        item = {"a": {"S": ""}, "b": {"L": [{"S": "b"}, {"N": "1"}]}}
        self.server.script(answer({"Responses": {"things": [item]}, "UnprocessedKeys": {"things": {"Keys": [item]}}}))
        self.assertEqual(run(fast(self.server, "resource").meta.client), run(sdk(self.server, "resource").meta.client))

    def test_a_client_for_asyncio_is_left_to_its_sdk(self):
        db = sdk(self.server)
        with mock.patch.object(type(db), "close", asyncio.sleep):
            self.assertRaisesRegex(NotAcceleratedError, "asyncio", accelerate, db, required=True)

    def test_settings_that_only_the_sdk_knows(self):
        clients = {"a proxy": sdk(self.server, proxies={"http": self.server.url}),
                   "no credentials|another signature": sdk(self.server, signature_version=botocore.UNSIGNED),
                   "more than a host": sdk(types.SimpleNamespace(url=f"{self.server.url}/path", key=self.server.key)),
                   "no endpoint_url": sdk(self.server)}
        clients["no endpoint_url"]._ruleset_resolver._builtins["SDK::Endpoint"] = None  # No client of a test points at AWS.
        for reason, client in clients.items():
            self.assertRaisesRegex(NotAcceleratedError, reason, accelerate, client, required=True)
            self.assertIn("was not called", status(client).reason)
            with self.assertWarnsRegex(NotAcceleratedWarning, reason) as caught:
                accelerate(client)
            self.assertEqual(caught.filename, __file__)

    def test_an_sdk_with_other_insides_makes_the_calls(self):
        with mock.patch.object(botocore.endpoint.Endpoint, "_add_modeled_error_fields", lambda self, changed: None):
            db = accelerate(sdk(self.server))
            get(db)
        self.assertIn(f"insides of this client of botocore {botocore.__version__}", status(db).reason)
        self.assertEqual(status(db).calls, Calls(sdk=1))
        with mock.patch.object(botocore.endpoint.Endpoint, "_needs_retry", lambda self, a, b, c, d, e, new=None: False):
            db = hooked(sdk(self.server), "after-call", lambda **_: None)
            self.assertRaisesRegex(NotAcceleratedError, "_needs_retry has other parameters", accelerate, db, required=True)

    def test_wrong_arguments(self):
        db = fast(self.server, "resource")
        for target in (None, dict, session.client("dynamodbstreams", endpoint_url=self.server.url)):
            self.assertRaisesRegex(TypeError, "expected boto3's", accelerate, target)
        for name, value in (("skip_hooks", "name"), ("skip_hooks", None), ("trace", 1), ("cache", {"things": 5}), ("cache", ["things"])):
            self.assertRaisesRegex(TypeError, name, accelerate, db, **{name: value})
        self.assertRaisesRegex(TypeError, "name of a table", bust, db, db.Table("things"))
        bust(db, "things", "no key")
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

    def test_a_trace_that_fails_at_its_end_changes_no_outcome(self):
        @contextlib.contextmanager
        def faulty(_):
            try:
                yield
            finally:
                raise OSError("the exporter is down")

        for reply in (answer(), refusal("ConditionalCheckFailedException")):
            self.server.script(reply)
            with self.assertWarnsRegex(RuntimeWarning, "exporter is down"):
                self.assertEqual(outcome(add, accelerate(sdk(self.server), trace=faulty)), outcome(add, sdk(self.server)))

    def test_lambdas_trace_is_passed_on(self):
        with mock.patch.dict(os.environ, AWS_LAMBDA_FUNCTION_NAME="f", _X_AMZN_TRACE_ID="Root=1-ab;Odd=\n"):
            get(fast(self.server))
            get(sdk(self.server))
        self.assertEqual([each.headers["x-amzn-trace-id"] for each in self.server.requests], ["Root=1-ab;Odd=%0A"] * 2)
