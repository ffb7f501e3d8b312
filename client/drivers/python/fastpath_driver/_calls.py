"""An accelerated call, from its parameters through its tries to its result or error."""

import json
import os
import time
import zlib
from typing import Any

from . import _clock
from ._bundles import Bundler
from ._decoding import decoder
from ._encoding import UNUSUAL, Encoder
from ._hooks import OPERATIONS, READS, Hooks
from ._sdk import UNSENT_ERRORS, Json, Sdk, checksum_error
from ._signing import Credentials, fit_in_headers
from ._transport import Answer, Outcome, Request, TooLate

_to_json = json.JSONEncoder(separators=(",", ":"), check_circular=False).encode
_from_json = json.JSONDecoder().decode

_THROTTLED = (b'#ThrottlingException"', b'#ProvisionedThroughputExceededException"', b'#RequestLimitExceeded"')
_KEY_REFUSED = (b'#UnrecognizedClientException"', b'#ExpiredTokenException"')


def _is_refusal(outcome: Outcome, kinds: tuple[bytes, ...]) -> bool:
    return isinstance(outcome, Answer) and outcome.status == 400 and any(kind in outcome.body for kind in kinds)


class Shortcut:
    """The way around the SDK's layers. It is valid while the client's hooks stay as they are. Thread-safe."""

    def __init__(self, sdk: Sdk, hooks: Hooks) -> None:
        self.sdk, self._hooks = sdk, hooks
        self._encoders = {name: Encoder(sdk.model(name), hooks.serializer) for name in OPERATIONS}
        self._decoders = {name: decoder(sdk.model(name).output_shape, hooks.deserializer) for name in OPERATIONS}

    def encode(self, operation: str, parameters: Json) -> Json | None:
        """None: the SDK must make this call."""
        try:
            return self._encoders[operation].encode(parameters)
        except UNUSUAL:
            return None

    def request(self, operation: str, encoded: Json, credentials: Credentials, trace_id: str | None) -> Request:
        invocation = "" if operation in READS else os.urandom(16).hex()
        return Request(operation, _to_json(encoded).encode(), invocation, self.sdk.trace_header(trace_id), credentials, _clock.now())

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

    def run(self, request: Request, bundler: Bundler) -> tuple[Json, Answer | None]:
        """Returns the result, with its answer if that is an ordinary success. Raises the SDK's errors."""
        hooks, operation = self._hooks, request.operation
        context: Json = {}
        if hooks.limit_rate:
            hooks.limit_rate(request=None)
        outcome = bundler.send(request)
        while True:
            response, error = None, None
            if not isinstance(outcome, Answer):
                error = outcome
            elif result := self.decode(operation, outcome):
                result["ResponseMetadata"] |= hooks.notes_on_success(request.attempt)
                hooks.succeeded(context)
                return result, outcome
            else:
                response = self.sdk.parse(operation, *outcome)
            if request.invocation and not (isinstance(outcome, UNSENT_ERRORS) or _is_refusal(outcome, _THROTTLED)):
                request.in_doubt = True
            delay_s = hooks.retry_delay_s(operation, request.attempt, context, response, error)
            later = None if delay_s is None else self._retry(request, bundler, delay_s)
            if later is None:
                if delay_s is not None and isinstance(outcome, Answer):  # The SDK would have retried, and not used a damaged answer.
                    error = checksum_error(outcome.headers, outcome.body)
                if error:
                    raise error
                return self._conclude(request, context, response), None
            outcome = later

    def _retry(self, request: Request, bundler: Bundler, delay_s: float) -> Outcome | None:
        """None if it is too late: the write is too old, or the credentials that it must keep have ended.

        The cluster recognises a retry only under the same key, holder and rights. Another token may change the last two.
        """
        if request.too_late(delay_s):
            return None
        time.sleep(delay_s)
        if self._hooks.limit_rate:
            self._hooks.limit_rate(request=None)
        old, new = request.credentials, self.sdk.credentials()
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

    def _conclude(self, request: Request, context: Json, response: Any) -> Json:
        """Ends a call whose last answer the SDK has parsed."""
        parsed: Json = response[1]
        parsed["ResponseMetadata"]["RetryAttempts"] = request.attempt - 1
        self._hooks.convert_output(request.operation, parsed)
        if response[0].status_code >= 300:
            raise self.sdk.service_error(request.operation, parsed)
        self._hooks.succeeded(context)
        return parsed
