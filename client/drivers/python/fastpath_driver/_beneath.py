"""A call of a client that has hooks. botocore makes it, with all its events and wrappers, and the driver lies beneath them.

The driver stands in for botocore's transformer, rules of endpoints, serializer, user agent, signer, sender and parser. Each leaves
a result that botocore's next layer accepts. So the SDK can take a request over at any layer, and no hook runs twice.
"""

import functools
import re
from collections.abc import Callable
from dataclasses import dataclass
from types import SimpleNamespace
from typing import Any

from . import _clock
from ._bundles import Bundler
from ._cache import Caches, describe_hit
from ._calls import Codec, is_not_fresh, note_outcome, note_payment, send_again, send_first, to_body
from ._hooks import READS, Hook, Survey, is_the_sdks, only_reads
from ._sdk import Json, Preparer, Sdk, checksum_error, features_in_use, raw_headers
from ._seams import LAYERS
from ._signing import JSON, TARGET, Credentials, fit_in_headers
from ._transforming import Transformer
from ._transport import Answer, Outcome, Request
from ._types import Call

Layer = Callable[..., Any]  # One of botocore's.

USER_AGENTS_LIMIT = 64

_WRITTEN_ANEW = frozenset({"content-length", "amz-sdk-request", "amz-sdk-invocation-id", "user-agent", "x-amzn-trace-id"})
_OF_TRACERS = re.compile(r"traceparent|tracestate|baggage|sentry-trace|uber-trace-id|b3|x-(b3|datadog)-[a-z-]+")
_INVOCATION = re.compile(r"[!-~]{1,64}")


class Beneath:
    """What the calls of a client share while its hooks stay as they are. Thread-safe."""

    def __init__(self, client: Any, sdk: Sdk, survey: Survey) -> None:
        self.client, self.sdk, self.codec = client, sdk, Codec(sdk)
        hooks = survey.hooks
        self.transformer = Transformer(survey.converters()[1]) if survey.transformer else None
        self.keeps_rules = any(hook.event in ("*", "before-endpoint-resolution") for hook in hooks)
        self.keeps_parser = any(hook.event in ("*", "before-parse") or hook == Hook("parse") for hook in hooks)
        self.user_agents: dict[frozenset[str], str] = {}
        self.endpoint: object = None  # The usual result of the rules.
        self.refusals: dict[str, str] = {}  # By operation: why the SDK had to send its last request.


@dataclass(slots=True)
class _Exchange:
    """One run of botocore's layers, with all its tries. A wrapper may make several in one call."""

    operation: str
    encoded: Json
    body: bytes
    headers: dict[str, str]  # The request must have these, by names in lower case.
    credentials: Credentials | None = None  # Set if the driver has signed the current try.
    refusal: str | None = None  # Once it is set, the SDK sends all further tries.
    request: Request | None = None
    outcome: Outcome | None = None  # Of the last try that was sent.
    ended: bool = False  # It is too late for another try.
    hit: bool = False
    uncached: bool = False  # Its get is sent as it is, since a consistent read has failed.


class HookedCall:
    """The methods that take a layer are called by the seams, instead of that layer."""

    def __init__(self, beneath: Beneath, call: Call, bundler: Bundler, caches: Caches, complain: Callable[[str], None]) -> None:
        self.client = beneath.client
        self._beneath, self._call, self._bundler, self._caches, self._complain = beneath, call, bundler, caches, complain
        self._skipped_rules: Callable[[], object] | None = None
        self._exchange: _Exchange | None = None
        self._answer: Answer | None = None  # On its way to the parser.
        self._unusual = False  # The SDK sends this call for a reason that says nothing about the next ones.
        self.request: Request | None = None  # The latest.

    def run(self, make_api_call: Layer, parameters: Json) -> Json:
        token, response = LAYERS.set(self), None
        try:
            result: Json = make_api_call(self._call.operation, parameters)
            response = result
            return result
        except Exception as error:
            response = getattr(error, "response", None)
            raise
        finally:
            LAYERS.reset(token)
            if self.request:
                self._call.attempts = self.request.attempt
                if self._exchange and self._exchange.ended and isinstance(response, dict) and "ResponseMetadata" in response:
                    response["ResponseMetadata"]["RetryAttempts"] = self.request.attempt - 1  # botocore has counted an unsent try.
            if not self._call.accelerated and self._call.operation not in READS:
                self._caches.evict(self._caches.everything)

    def transform(self, transform: Layer, *arguments: Any) -> None:
        if self._beneath.transformer:
            self._beneath.transformer.transform(*arguments)
        else:
            transform(*arguments)

    def resolve_endpoint(self, rules: Layer, *arguments: Any, **named: Any) -> object:
        """The client has its own endpoint, so the rules give the same for all valid parameters."""
        beneath = self._beneath
        if beneath.keeps_rules or not is_the_sdks(rules):
            return rules(*arguments, **named)
        if beneath.endpoint is None:
            beneath.endpoint = rules(*arguments, **named)
        else:
            self._skipped_rules = functools.partial(rules, *arguments, **named)
        return beneath.endpoint

    def serialize(self, serializer: Layer, parameters: Json, model: Any) -> Any:
        encoded = self._beneath.codec.encode(model.name, parameters)
        self._exchange, self._unusual = None, not encoded
        if not encoded:
            if self._skipped_rules:
                self._skipped_rules()  # They have their own errors for invalid parameters.
            return serializer(parameters, model)
        body, target = to_body(encoded), TARGET + model.name
        self._exchange = _Exchange(model.name, encoded, body, {"x-amz-target": target, "content-type": JSON})
        return {"url_path": "/", "query_string": "", "method": "POST", "body": body,
                "headers": {"X-Amz-Target": target, "Content-Type": JSON}}

    def user_agent(self, build: Callable[[], str]) -> str:
        known, features = self._beneath.user_agents, features_in_use()
        if (text := known.get(features)) is None:
            if len(known) >= USER_AGENTS_LIMIT:
                known.clear()
            text = known[features] = build()
        return text

    def find_signer(self, find: Layer, *arguments: Any, **how: Any) -> Any:
        signer, exchange = find(*arguments, **how), self._exchange
        usual = {"signing_name": "dynamodb", "region_name": self._beneath.sdk.region, "signature_version": "v4"}
        if not (exchange and how == usual and is_the_sdks(type(signer).add_auth) and signer.credentials):
            return signer
        if not fit_in_headers(signer.credentials):
            self._unusual = True
            return signer
        return SimpleNamespace(add_auth=functools.partial(self._sign, exchange, signer), credentials=signer.credentials)

    def _sign(self, exchange: _Exchange, signer: Any, request: Any) -> None:
        """Later hooks see a valid signature, with which the SDK can still send the request."""
        exchange.headers = {"x-amz-target": TARGET + exchange.operation, "content-type": JSON}
        exchange.refusal = exchange.refusal or self._refusal(exchange, request, request.data, _lower(request.headers.raw_items()))
        if exchange.refusal or request.params:
            signer.add_auth(request)
            return
        exchange.credentials = signer.credentials
        for name, value in self._bundler.transport.signer.headers(signer.credentials, exchange.operation, exchange.body).items():
            request.headers.set_raw(name, value)
            exchange.headers[name.lower()] = value
        if is_the_sdks(request._request_preparer._prepare_headers):
            request._request_preparer = Preparer()
        request.context["timestamp"] = exchange.headers["x-amz-date"]

    def encode_headers(self, encode: Layer, headers: Any) -> None:
        """botocore appends an encoded copy of each header, which doubles the work of its next layer."""
        if is_the_sdks(encode):
            headers._headers = [(name, value.encode() if isinstance(value, str) else value) for name, value in headers.raw_items()]
        else:
            encode(headers)

    def _refusal(self, exchange: _Exchange, request: Any, body: object, headers: dict[str, Any]) -> str | None:
        """Tells why the driver cannot send this request, if so."""
        if body is not exchange.body:
            return f"a hook has changed the body of {exchange.operation}"
        if request.url != self._beneath.sdk.url or request.method != "POST":
            return f"a hook has changed the address of {exchange.operation}"
        for name, value in (dict.fromkeys(exchange.headers) | headers).items():
            if not (value == exchange.headers[name] if name in exchange.headers else _is_harmless(name, value)):
                return f"a hook has set the header '{name}' of {exchange.operation}"
        return None

    def send(self, sender: Layer, prepared: Any) -> Any:
        exchange, headers = self._exchange, _lower(raw_headers(prepared))
        if exchange and exchange.request and exchange.request.too_late():
            return self._respond(self._end(exchange))
        if exchange is None:
            return self._hand_over(sender, prepared, f"a hook has changed the body of {self._call.operation}")
        credentials, exchange.credentials = exchange.credentials, None
        if credentials and not exchange.refusal:
            exchange.refusal = self._refusal(exchange, prepared, prepared.body, headers)
        if exchange.refusal or not credentials or "amz-sdk-invocation-id" not in headers:
            exchange.refusal = exchange.refusal or f"a hook has changed how {exchange.operation} is signed or retried"
            return self._hand_over(sender, prepared, exchange.refusal)
        self._beneath.refusals.pop(self._call.operation, None)
        self._call.accelerated = True
        return self._respond(self._through_caches(exchange, credentials, headers))

    def _hand_over(self, sender: Layer, prepared: Any, refusal: str) -> Any:
        if not self._unusual:
            self._beneath.refusals[self._call.operation] = refusal
            if not self.request:  # The error of `required` promises that nothing was sent.
                self._complain(refusal)
        self._call.accelerated = False
        return sender(prepared)

    def _through_caches(self, exchange: _Exchange, credentials: Credentials, headers: dict[str, str]) -> Outcome:
        def read() -> tuple[Json, Answer | None]:
            outcome = self._try(exchange, to_body(exchange.encoded | {"ConsistentRead": True}), credentials, headers)
            if is_not_fresh(outcome):
                exchange.request, exchange.uncached = None, True
                return {"outcome": self._try(exchange, exchange.body, credentials, headers)}, None
            return {"outcome": outcome}, outcome if isinstance(outcome, Answer) and self._beneath.codec.decode("GetItem", outcome) else None

        if self._caches.tables and not exchange.uncached:
            if exchange.operation == "GetItem" and (cache := self._caches.for_get(exchange.encoded)):
                found = cache.get(exchange.encoded["Key"], credentials, read)
                exchange.hit = self._call.cached = isinstance(found, Answer)
                return found if isinstance(found, Answer) else found["outcome"]
            if not only_reads(exchange.operation, exchange.encoded):
                with self._caches.writing(self._caches.written_by(exchange.operation, exchange.encoded)):
                    return self._try(exchange, exchange.body, credentials, headers)
        return self._try(exchange, exchange.body, credentials, headers)

    def _try(self, exchange: _Exchange, body: bytes, credentials: Credentials, headers: dict[str, str]) -> Outcome:
        """A write has botocore's invocation id, so it also counts once if the SDK sends a later try."""
        invocation = "" if only_reads(exchange.operation, exchange.encoded) else headers["amz-sdk-invocation-id"]
        request = self.request = exchange.request or Request(exchange.operation, body, invocation, "", credentials, _clock.now())
        request.trace = headers.get("x-amzn-trace-id") or self._beneath.sdk.trace_header(self._call.trace_id)
        request.headers = "".join([f"{name}:{value}\r\n" for name, value in headers.items()
                                   if name not in exchange.headers and name not in _WRITTEN_ANEW])
        request.user_agent = f"{headers.get('user-agent', '')} fastpath-driver"
        is_retry, exchange.request = exchange.request is not None, request
        outcome = send_again(request, self._bundler, credentials) if is_retry else send_first(request, self._bundler)
        if outcome is None:
            return self._end(exchange)
        exchange.outcome = outcome
        note_outcome(request, outcome)
        return outcome

    def _end(self, exchange: _Exchange) -> Outcome:
        """Repeats the last outcome, in place of a try that could count twice. A damaged answer is not used."""
        last, exchange.ended = exchange.outcome, True
        assert last
        return isinstance(last, Answer) and checksum_error(last.headers, last.body) or last

    def _respond(self, outcome: Outcome) -> Any:
        if not isinstance(outcome, Answer):
            raise outcome
        self._answer = outcome
        return self._beneath.sdk.response(*outcome)

    def find_parser(self, find: Layer, protocol: str) -> Any:
        def parse(response: Json, shape: Any) -> Any:
            assert answer
            return self._beneath.codec.decode(response["context"]["operation_name"], answer) or find(protocol).parse(response, shape)

        answer, self._answer = self._answer, None
        return SimpleNamespace(parse=parse) if answer and not self._beneath.keeps_parser else find(protocol)

    def needs_retry(self, policy: Layer, attempts: int, model: Any, made: Json, response: Any = None, error: Any = None) -> Any:
        if (exchange := self._exchange) and made["body"] is exchange.body:
            if exchange.ended:
                return False
            if exchange.hit:
                describe_hit(response[1], exchange.encoded)
            elif exchange.request and exchange.outcome:
                note_payment(exchange.request, made["context"])
            elif not exchange.refusal:
                self._exchange, self._unusual = None, True  # A hook has answered the first try, and may have sent it.
        return policy(attempts, model, made, response, error)


def _lower(headers: Any) -> dict[str, Any]:
    return {name.lower(): value.decode(errors="surrogateescape") if type(value) is bytes else value for name, value in headers}


def _is_harmless(name: str, value: object) -> bool:
    if not (isinstance(value, str) and value.isprintable()):
        return False
    return bool(_INVOCATION.fullmatch(value) if name == "amz-sdk-invocation-id" else name in _WRITTEN_ANEW or _OF_TRACERS.fullmatch(name))
