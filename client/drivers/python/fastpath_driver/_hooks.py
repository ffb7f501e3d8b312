"""Finds all code that the SDK would run in a call: handlers of events, and replaced methods.

The driver runs the handlers for retries, and does the work of the SDK's other ones itself. Any further hook makes the client
Unsupported, unless the program lets the driver skip it.
"""

import inspect
import operator
from collections.abc import Iterator
from types import FunctionType, MethodType, SimpleNamespace
from typing import Any

import botocore.history  # type: ignore
from boto3.dynamodb.types import TypeDeserializer, TypeSerializer  # type: ignore

from ._sdk import Json, Sdk, Unsupported

READS = frozenset({"GetItem", "Query", "Scan", "BatchGetItem", "TransactGetItems"})
OPERATIONS = READS | {"PutItem", "UpdateItem", "DeleteItem", "BatchWriteItem", "TransactWriteItems"}

_EVENTS_OUTSIDE_CALLS = {"choose-service-name", "creating-client-class", "creating-resource-class", "docs", "service-data-loaded"}
_REPLACED = {
    "botocore.handlers._handle_request_validation_mode_member",
    "botocore.handlers._set_auth_scheme_preference_signer",
    "botocore.handlers.add_query_compatibility_header",
    "botocore.handlers.add_recursion_detection_header",
    "botocore.handlers.add_retry_headers",
    "botocore.handlers.generate_idempotent_uuid",
    "botocore.handlers.inject_api_version_header_if_needed",
    "botocore.handlers.set_operation_specific_signer",
    "botocore.discovery.block_endpoint_discovery_required_operations",
    "botocore.signers.RequestSigner.handler",
    "botocore.useragent.UserAgentString.rebuild_and_replace_user_agent_handler",
}
_CONVERT_INPUT = "boto3.dynamodb.transform.TransformationInjector.inject_attribute_value_input"
_CONVERT_OUTPUT = "boto3.dynamodb.transform.TransformationInjector.inject_attribute_value_output"
_OF_RESOURCES = {_CONVERT_INPUT, _CONVERT_OUTPUT, "boto3.dynamodb.transform.copy_dynamodb_params",
                 "boto3.dynamodb.transform.TransformationInjector.inject_condition_expressions"}
_NEEDS_RETRY = ("botocore.retryhandler.RetryHandler", "botocore.retries.standard.RetryHandler.needs_retry",
                "botocore.retries.adaptive.ClientRateLimiter.on_receiving_response")
_LIMIT_RATE = "botocore.retries.adaptive.ClientRateLimiter.on_sending_request"
_RELEASE_QUOTA = "botocore.retries.standard.RetryQuotaChecker.release_retry_quota"
_USED = {*_OF_RESOURCES, *_NEEDS_RETRY, _LIMIT_RATE, _RELEASE_QUOTA}
_PYNAMODB_HEADERS = "pynamodb.connection.base.Connection._before_send"

# Tracers and mocks replace these methods, in the class or in the object.
_METHODS = (("", "_make_request"), ("_endpoint.", "make_request"), ("_endpoint.", "prepare_request"), ("_endpoint.http_session.", "send"))
# They replace these only in the class. Recorders such as VCR.py replace the class of connections.
_LOWER = ("client.BaseClient._emit_api_params", "client.BaseClient._convert_to_request_dict", "endpoint.Endpoint._send_request",
          "endpoint.Endpoint._do_get_response", "endpoint.Endpoint._send", "serialize.JSONSerializer.serialize_to_request",
          "signers.RequestSigner.sign", "auth.SigV4Auth.add_auth", "parsers.JSONParser.parse",
          *(f"awsrequest.AWS{scheme}ConnectionPool.{name}" for scheme in ("HTTP", "HTTPS") for name in ("urlopen", "ConnectionCls")))
_watched_lower = operator.attrgetter(*_LOWER)
# The emitter replaces its _lookup_cache whenever a handler comes or goes.
_watched = operator.attrgetter("meta.events._emitter._lookup_cache", "_request_signer._credentials", "__class__._make_api_call",
                               *(f"{owner}__class__.{name}" for owner, name in _METHODS))
_watched_in_objects = operator.attrgetter(*(owner + name for owner, name in _METHODS))
_CONVERTERS = [vars(TypeSerializer), vars(TypeDeserializer)]
_HISTORY = botocore.history.get_global_history_recorder()
_SUCCESS = SimpleNamespace(status_code=200, headers={})


class Watch:
    """Notices cheaply that a client's hooks may have changed."""

    def __init__(self, client: Any) -> None:
        self._client = client
        self._objects = _watched(client) + _watched_lower(botocore)
        self._methods, self._records = _watched_in_objects(client), _HISTORY._enabled
        self._converters = [dict(each) for each in _CONVERTERS]

    def changed(self) -> bool:
        try:
            objects, methods = _watched(self._client) + _watched_lower(botocore), _watched_in_objects(self._client)
        except AttributeError:
            return True
        # A wrapper of the library wrapt is made anew at each access, and claims to equal its function. Only its type shows it.
        same = all(map(operator.is_, objects, self._objects)) or (
            objects[0] is self._objects[0] and objects == self._objects and [*map(type, objects)] == [*map(type, self._objects)])
        return not same or methods != self._methods or _HISTORY._enabled != self._records or _CONVERTERS != self._converters


def call_of_class(client: Any) -> Any:
    """Returns the _make_api_call that the client would have now, without the driver."""
    method = inspect.getattr_static(type(client), "_make_api_call")
    return method.__get__(client, type(client)) if hasattr(method, "__get__") else method


def _name_of(handler: Any) -> str:
    named = handler if hasattr(handler, "__qualname__") else type(handler)
    return f"{named.__module__}.{named.__qualname__}"


def _is_the_sdks(code: Any) -> bool:
    """A wrapper copies the name of its function, but not its globals."""
    if type(code) is type:
        return code.__module__.startswith("botocore.")
    function = code.__func__ if type(code) is MethodType else code
    return type(function) is FunctionType and function.__globals__.get("__name__", "").startswith(("botocore.", "boto3.", "urllib3."))


def _handlers(client: Any, operation: str) -> Iterator[tuple[str, Any]]:
    handlers = client.meta.events._emitter._handlers
    for event in sorted(handlers._root["children"].keys() - _EVENTS_OUTSIDE_CALLS):
        for handler in handlers.prefix_search(f"{event}.dynamodb.{operation}"):
            yield event, handler


def _used_handlers(client: Any, operation: str, skipped: frozenset[str]) -> dict[str, Any]:
    used = {}
    for event, handler in _handlers(client, operation):
        name = _name_of(handler)
        genuine = _is_the_sdks(handler) or _is_the_sdks(type(handler).__call__)
        if genuine and name in _USED and name not in used:
            used[name] = handler
        elif not (genuine and name in _REPLACED or name in skipped or name == _PYNAMODB_HEADERS and not handler.__self__._extra_headers):
            raise Unsupported(f"the driver would leave out the hook '{name}' of the event {event}")
    return used


def _check_methods(client: Any, skipped: frozenset[str], own_call: Any) -> None:
    methods = [("_make_api_call", own_call or type(client)._make_api_call),
               *zip((name for _, name in _METHODS), _watched_in_objects(client)),
               *zip((path.rpartition(".")[2] for path in _LOWER), _watched_lower(botocore))]
    for name, method in methods:
        if not _is_the_sdks(method) and name not in skipped:
            raise Unsupported(f"the driver would leave out the hook '{name}', a method of the SDK that other code has replaced")
    if _HISTORY._enabled:
        raise Unsupported("botocore records a history of calls")


class Hooks:
    """The SDK's handlers that accelerated calls need. `own_call` is a _make_api_call that was set on the client itself, or None."""

    def __init__(self, client: Any, sdk: Sdk, skipped: frozenset[str], own_call: Any) -> None:
        _check_methods(client, skipped, own_call)
        used, *others = (_used_handlers(client, operation, skipped) for operation in sorted(OPERATIONS))
        if any(each != used for each in others) or used.keys() & _OF_RESOURCES not in (set(), _OF_RESOURCES):
            raise Unsupported("the SDK's own hooks were rearranged")
        self._client, self._sdk = client, sdk
        self._needs_retry = [used[name] for name in _NEEDS_RETRY if name in used]
        self._release_quota, self._convert_output = used.get(_RELEASE_QUOTA), used.get(_CONVERT_OUTPUT)
        self.limit_rate: Any = used.get(_LIMIT_RATE)  # Only the adaptive mode has it, and must also see each success.
        self.serializer: Any = None  # Only a resource's client has these two.
        self.deserializer: Any = None
        if self._convert_output:
            self.serializer, self.deserializer = used[_CONVERT_INPUT].__self__._serializer, self._convert_output.__self__._deserializer
            for converter in (self.serializer, self.deserializer):
                if not all(_is_the_sdks(getattr(converter, name)) for name in dir(converter) if not name.startswith("__")):
                    raise Unsupported(f"the resource converts values with a changed {type(converter).__name__}")
        # This is also a trial: changed handlers fail now, and not after a write was sent.
        self._first_notes = self._ask_about_success(1)
        self.succeeded({})

    def retry_delay_s(self, operation: str, attempts: int, context: Json, response: object, error: Exception | None) -> float | None:
        """Asks the client's own policy. None: no retry. The legacy mode raises a call's last error here."""
        context["client_config"] = self._client.meta.config
        delays = [handler(response=response, endpoint=self._client._endpoint, operation=self._sdk.model(operation), attempts=attempts,
                          caught_exception=error, request_dict={"context": context}) for handler in self._needs_retry]
        return next((delay for delay in delays if delay is not None and delay is not False), None)

    def notes_on_success(self, attempts: int) -> Json:
        """Returns the fields that retries add to the metadata of a success."""
        return self._ask_about_success(attempts) if attempts > 1 or self.limit_rate else self._first_notes

    def _ask_about_success(self, attempts: int) -> Json:
        notes: Json = {}
        self.retry_delay_s("GetItem", attempts, {}, (_SUCCESS, {"ResponseMetadata": notes}), None)
        return notes | {"RetryAttempts": attempts - 1}

    def succeeded(self, context: Json) -> None:
        if self._release_quota:
            self._release_quota(context=context, http_response=_SUCCESS)

    def convert_output(self, operation: str, parsed: Json) -> None:
        if self._convert_output:
            self._convert_output(parsed=parsed, model=self._sdk.model(operation))
