"""The rules for the tries of a call, and the shortcut: a call of a client without hooks, from its parameters to its result or error."""

import json
import os
import time
import zlib
from decimal import Decimal
from typing import Any

from . import _clock
from ._bundles import Bundler
from ._decoding import decoder, with_typed_items
from ._encoding import UNUSUAL, Encoder, keeps_numbers
from ._hooks import OPERATIONS, Handlers, only_reads
from ._sdk import UNSENT_ERRORS, Json, Sdk, checksum_error
from ._seams import PREPAID
from ._signing import Credentials, fit_in_headers
from ._transport import Answer, Outcome, Request, TooLate

_to_json = json.JSONEncoder(separators=(",", ":"), check_circular=False).encode
_from_json = json.JSONDecoder(parse_int=Decimal, parse_float=Decimal).decode

_THROTTLED = (b'#ThrottlingException"', b'#ProvisionedThroughputExceededException"', b'#RequestLimitExceeded"')
_KEY_REFUSED = (b'#UnrecognizedClientException"', b'#ExpiredTokenException"')


def _is_refusal(outcome: Outcome, kinds: tuple[bytes, ...]) -> bool:
    return isinstance(outcome, Answer) and outcome.status == 400 and any(kind in outcome.body for kind in kinds)


def is_not_fresh(outcome: Outcome) -> bool:
    """A consistent read has failed only because it needs the pair."""
    return _is_refusal(outcome, (b'#NotFreshException"',))


def to_body(encoded: Json) -> bytes:
    return _to_json(encoded).encode()


def note_outcome(request: Request, outcome: Outcome) -> None:
    """Must follow a try that may be repeated."""
    if request.invocation and not (isinstance(outcome, UNSENT_ERRORS) or _is_refusal(outcome, _THROTTLED)):
        request.in_doubt = True


def note_payment(request: Request, context: Json) -> None:
    """Must follow a try, before the SDK's policy is asked with this context."""
    context.pop(PREPAID, None)
    if request.prepaid:
        context[PREPAID], request.prepaid = True, False


def send_first(request: Request, bundler: Bundler) -> Outcome:
    """The SDK would not retry a barred request. So each call of a barred bundle asks alone, as a retry."""
    outcome = bundler.send(request)
    if not request.barred:
        return outcome
    note_outcome(request, outcome)
    note_payment(request, {})
    return send_again(request, bundler, request.credentials) or outcome


def send_again(request: Request, bundler: Bundler, new: Credentials) -> Outcome | None:
    """None if it is too late: the write is too old, or the credentials that it must keep have ended.

    The cluster recognises a retry only under the same key, holder and rights. Another token may change the last two.
    """
    old = request.credentials
    keeps_old = request.in_doubt and (old.access_key, old.token) != (new.access_key, new.token)
    if fit_in_headers(new) and not keeps_old:
        request.credentials = new
    if not request.in_doubt:
        request.began = _clock.now()
    request.attempt += 1
    try:
        outcome = bundler.send(request)
        return None if keeps_old and _is_refusal(outcome, _KEY_REFUSED) else outcome
    except TooLate:
        request.attempt -= 1
        return None


class Codec:
    """With the two converters of a resource, items have Python's values. Thread-safe."""

    def __init__(self, sdk: Sdk, serializer: Any = None, deserializer: Any = None) -> None:
        self._deserializer = deserializer
        self._encoders = {name: Encoder(sdk.model(name), serializer) for name in OPERATIONS}
        self._decoders = {name: decoder(sdk.model(name).output_shape, deserializer) for name in OPERATIONS}

    def takes_plain_items(self) -> bool:
        return bool(self._deserializer) and keeps_numbers(self._deserializer)

    def encode(self, operation: str, parameters: Json) -> Json | None:
        """None: the SDK must make this call."""
        try:
            return self._encoders[operation].encode(parameters)
        except UNUSUAL:
            return None

    def decode(self, operation: str, answer: Answer) -> Json | None:
        """None unless the answer is an ordinary success."""
        status, headers, body = answer
        if status != 200 or "x-amz-crc32" in headers and headers["x-amz-crc32"] != str(zlib.crc32(body)):
            return None
        try:
            result: Json = self._decoders[operation](_from_json(body.decode()))
            result["ResponseMetadata"] = {"RequestId": headers["x-amzn-requestid"], "HTTPStatusCode": status, "HTTPHeaders": headers.copy()}
            return result
        except UNUSUAL:
            return None


class Shortcut:
    """The way around all of the SDK's layers. It is valid while the client has no hooks. Thread-safe."""

    def __init__(self, sdk: Sdk, handlers: Handlers, codec: Codec) -> None:
        self.sdk, self._handlers, self.codec = sdk, handlers, codec

    def request(self, operation: str, encoded: Json, credentials: Credentials, trace_id: str | None) -> Request:
        invocation = "" if only_reads(operation, encoded) else os.urandom(16).hex()
        return Request(operation, to_body(encoded), invocation, self.sdk.trace_header(trace_id), credentials, _clock.now())

    def run(self, request: Request, bundler: Bundler) -> tuple[Json, Answer | None]:
        """Returns the result, with its answer if that is an ordinary success. Raises the SDK's errors."""
        handlers, operation = self._handlers, request.operation
        context: Json = {}
        if handlers.limit_rate:
            handlers.limit_rate(request=None)
        outcome = send_first(request, bundler)
        while True:
            response, error = None, None
            if not isinstance(outcome, Answer):
                error = outcome
            elif result := self.codec.decode(operation, outcome):
                result["ResponseMetadata"] |= handlers.notes_on_success(request.attempt)
                handlers.succeeded(context)
                return result, outcome
            else:
                response = self.sdk.parse(operation, *outcome, with_typed_items(outcome.body) if request.plain_items else b"")
            note_outcome(request, outcome)
            note_payment(request, context)
            delay_s = handlers.retry_delay_s(operation, request.attempt, context, response, error)
            later = None if delay_s is None else self._retry(request, bundler, delay_s)
            if later is None:
                if delay_s is not None and isinstance(outcome, Answer):  # The SDK would have retried, and not used a damaged answer.
                    error = checksum_error(outcome.headers, outcome.body)
                if error:
                    raise error
                return self._conclude(request, context, response), None
            outcome = later

    def _retry(self, request: Request, bundler: Bundler, delay_s: float) -> Outcome | None:
        """None if it is too late."""
        if request.too_late(delay_s):
            return None
        time.sleep(delay_s)
        if self._handlers.limit_rate:
            self._handlers.limit_rate(request=None)
        return send_again(request, bundler, self.sdk.credentials())

    def _conclude(self, request: Request, context: Json, response: Any) -> Json:
        """Ends a call whose last answer the SDK has parsed."""
        parsed: Json = response[1]
        parsed["ResponseMetadata"]["RetryAttempts"] = request.attempt - 1
        self._handlers.convert_output(request.operation, parsed)
        if response[0].status_code >= 300:
            raise self.sdk.service_error(request.operation, parsed)
        self._handlers.succeeded(context)
        return parsed
