"""Replaces a client's _make_api_call, and gives each call to the cache, the shortcut or the SDK. Thread-safe."""

import dataclasses
import os
import threading
import warnings
from collections.abc import Mapping
from typing import Any, NamedTuple

from ._bundles import Bundler
from ._cache import Caches, TableCache, written_by
from ._calls import Shortcut
from ._encoding import UNUSUAL
from ._hooks import OPERATIONS, READS, Hooks, Watch, call_of_class
from ._sdk import VERSION, Json, Sdk, Unsupported
from ._signing import Credentials, fit_in_headers
from ._transport import Answer, Transport
from ._types import Cache, Call, Calls, NotAcceleratedError, NotAcceleratedWarning, Status, Trace


class Options(NamedTuple):
    required: bool
    bundles: bool
    skip_hooks: frozenset[str]
    trace: Trace | None
    cache: Mapping[str, Cache]


class _Verdict(NamedTuple):
    watch: Watch | None
    shortcut: Shortcut | None
    reason: str | None  # Why there is no shortcut.


class _Process:
    """All that a forked child must not inherit: connections, locks, and calls under way."""

    def __init__(self, options: Options) -> None:
        self.caches = Caches(options.cache)
        self.bundler: Bundler | None = None
        self.counts = dataclasses.asdict(Calls())
        self._counting = threading.Lock()

    def count(self, kind: str) -> None:
        with self._counting:
            self.counts[kind] += 1


class Driver:
    def __init__(self, client: Any, options: Options) -> None:
        self.options = options
        self._client = client
        self._own_call, self._close_sdk = vars(client).get("_make_api_call"), client.close
        self._processes: dict[int, _Process] = {}
        self._warned: str | None = None
        self._verdict = self._judge()

    @staticmethod
    def of(client: Any) -> "Driver | None":
        return getattr(client, "_fastpath_driver", None)

    def install(self, quietly: bool) -> None:
        """`quietly` leaves the warning or error to the first call."""
        if self._verdict.reason and not quietly:
            self._complain(self._verdict.reason, stacklevel=5)
        self._client._make_api_call = self._make_api_call
        self._client.close = self._close
        self._client._fastpath_driver = self

    def status(self) -> Status:
        reason, process = self._current_verdict().reason, self._process()
        return Status(not reason, reason, bool(not reason and process.bundler and process.bundler.active), Calls(**process.counts))

    def bust(self, table: str, key: Mapping[str, Any] | None) -> None:
        shortcut = self._current_verdict().shortcut
        encoded = shortcut.encode("GetItem", {"TableName": table, "Key": dict(key)}) if shortcut and key else None
        self._process().caches.evict([(table, encoded["Key"] if encoded else None)])

    def _close(self) -> Any:
        if bundler := self._process().bundler:
            bundler.transport.close_idle()
        return self._close_sdk()

    def _judge(self) -> _Verdict:
        watch = None
        try:
            watch = Watch(self._client)
            sdk = Sdk(self._client)
            return _Verdict(watch, Shortcut(sdk, Hooks(self._client, sdk, self.options.skip_hooks, self._own_call)), None)
        except Unsupported as obstacle:
            return _Verdict(watch, None, str(obstacle))
        except UNUSUAL as error:
            return _Verdict(watch, None, f"the driver does not know the insides of this client of botocore {VERSION}: {error!r}")

    def _current_verdict(self) -> _Verdict:
        verdict = self._verdict
        if verdict.watch and verdict.watch.changed():
            verdict = self._verdict = self._judge()
        return verdict

    def _complain(self, reason: str, stacklevel: int) -> None:
        text = f"this client is not accelerated: {reason}"
        if self.options.required:
            raise NotAcceleratedError(text)
        if self._warned != reason:
            self._warned = reason
            warnings.warn(text, NotAcceleratedWarning, stacklevel)

    def _process(self) -> _Process:
        """Some servers fork without running Python's handlers, so this asks for the process's id."""
        pid = os.getpid()
        process = self._processes.get(pid)
        if process is None:
            process = self._processes.setdefault(pid, _Process(self.options))
            self._processes = {pid: process}
        return process

    def _make_api_call(self, operation_name: str, api_params: Json) -> Json:
        call = Call(operation_name, api_params.get("TableName"))
        if self.options.trace is None:
            return self._route(call, api_params)
        with self.options.trace(call):
            try:
                result = self._route(call, api_params)
                _describe(call, result)
                return result
            except BaseException as error:
                _describe(call, getattr(error, "response", None))
                failure = error
                raise
        raise failure  # A trace cannot swallow the call's error.

    def _route(self, call: Call, parameters: Json) -> Json:
        operation, process = call.operation, self._process()
        if operation not in OPERATIONS:
            return self._by_sdk(process, operation, parameters)
        _, shortcut, reason = self._current_verdict()
        if reason:
            self._complain(reason, stacklevel=5)
        if not (shortcut and (encoded := shortcut.encode(operation, parameters))
                and fit_in_headers(credentials := shortcut.sdk.credentials())):
            return self._by_sdk(process, operation, parameters)
        call.accelerated = True
        process.count("accelerated")
        if process.caches.tables:
            if operation == "GetItem" and (cache := process.caches.for_get(encoded)):
                return self._by_cache(cache, shortcut, call, encoded, credentials)
            if operation not in READS:
                with process.caches.writing(written_by(encoded)):
                    return self._send(process, shortcut, call, encoded, credentials)[0]
        return self._send(process, shortcut, call, encoded, credentials)[0]

    def _by_sdk(self, process: _Process, operation: str, parameters: Json) -> Json:
        process.count("sdk")
        reads = operation in READS or operation.startswith(("Describe", "List", "Get"))
        with process.caches.writing([] if reads else process.caches.everything):
            result: Json = (self._own_call or call_of_class(self._client))(operation, parameters)
            return result

    def _by_cache(self, cache: TableCache, shortcut: Shortcut, call: Call, encoded: Json, credentials: Credentials) -> Json:
        def read() -> tuple[Json, Answer | None]:
            return self._send(self._process(), shortcut, call, encoded | {"ConsistentRead": True}, credentials)

        found = cache.get(encoded["Key"], credentials, read)
        if not isinstance(found, Answer):
            return found
        if not (result := shortcut.decode("GetItem", found)):
            return read()[0]
        result["ResponseMetadata"]["RetryAttempts"] = 0
        if encoded.get("ReturnConsumedCapacity") == "TOTAL":
            result["ConsumedCapacity"] = {"TableName": encoded["TableName"], "CapacityUnits": 0.0}
        elif "ConsumedCapacity" in result:  # The get that filled the entry asked for it.
            del result["ConsumedCapacity"]
        call.cached = True
        self._process().count("cached")
        return result

    def _send(self, process: _Process, shortcut: Shortcut, call: Call, encoded: Json,
              credentials: Credentials) -> tuple[Json, Answer | None]:
        if process.bundler is None:
            process.bundler = Bundler(Transport(shortcut.sdk), self.options.bundles)
        request = shortcut.request(call.operation, encoded, credentials, call.trace_id)
        try:
            return shortcut.run(request, process.bundler)
        finally:
            call.attempts = request.attempt
            if request.bundled:
                process.count("bundled")


def _describe(call: Call, response: object) -> None:
    if isinstance(response, dict) and (metadata := response.get("ResponseMetadata")):
        call.request_id = metadata.get("RequestId")
        if not call.accelerated:
            call.attempts = metadata.get("RetryAttempts", 0) + 1
