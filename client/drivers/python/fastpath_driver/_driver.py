"""Replaces a client's _make_api_call, and gives each call to the cache, the shortcut, its hooks or the SDK. Thread-safe."""

import contextlib
import dataclasses
import inspect
import os
import threading
import warnings
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from ._beneath import Beneath, HookedCall
from ._bundles import Bundler
from ._cache import Caches, TableCache, describe_hit
from ._calls import Codec, Shortcut
from ._encoding import UNUSUAL
from ._hooks import OPERATIONS, READS, Handlers, Survey, Watch, is_the_sdks, mocked_method_of_http, only_reads
from ._sdk import VERSION, Json, Sdk, Unsupported, given_endpoint
from ._seams import LAYERS, insert_seams, method_of_class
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
    way: Shortcut | Beneath | str  # A text tells why the SDK makes all calls.
    tolerated: bool = False  # The hook is named in skip_hooks, or is likely a test's, so `required` only warns of it.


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
        self._own_call, self._own_close = vars(client).get("_make_api_call"), vars(client).get("close")
        self._endpoint: str | None = None  # The first one, to which all connections go.
        self._processes: dict[int, _Process] = {}
        self._warned: str | None = None
        self._verdict = self._judge()

    @staticmethod
    def of(client: Any) -> "Driver | None":
        return getattr(client, "_fastpath_driver", None)

    def install(self, quietly: bool) -> None:
        """`quietly` leaves the warning or error to the first call."""
        if isinstance(self._verdict.way, str) and not quietly:
            self._complain(self._verdict, self._verdict.way, stacklevel=6)
        self._client._make_api_call = self._make_api_call
        self._client.close = self._close
        self._client._fastpath_driver = self

    def status(self) -> Status:
        way, process = self._current_verdict().way, self._process()
        reason = min(way.refusals.copy().values(), default=None) if isinstance(way, Beneath) else way if isinstance(way, str) else None
        if (outermost := vars(self._client).get("_make_api_call")) is None or is_the_sdks(outermost):
            reason = "other code has removed the driver from the client, as the end of a patch of '_make_api_call' does"
        return Status(not reason, reason, bool(not reason and process.bundler and process.bundler.active), Calls(**process.counts))

    def bust(self, table: str, key: Mapping[str, Any] | None) -> None:
        """A hook may change keys, so then all items go."""
        way = self._current_verdict().way
        encoded = None
        if isinstance(way, Shortcut) and isinstance(key, Mapping):
            encoded = way.codec.encode("GetItem", {"TableName": table, "Key": dict(key)})
        self._process().caches.evict([(table, encoded["Key"] if encoded else None)])

    def _close(self) -> Any:
        if bundler := self._process().bundler:
            bundler.transport.close_idle()
        return (self._own_close or method_of_class(self._client, "close"))()

    def _judge(self) -> _Verdict:
        client, named, watch = self._client, self.options.skip_hooks, None
        if inspect.iscoroutinefunction(type(client).close):
            return _Verdict(None, "the client uses asyncio, for which there is no driver")
        try:
            watch = Watch(client)
            survey = Survey(client, self._own_call)
            survey.prepare_for_threads()
            for hook in sorted(survey.hooks, key=lambda each: each.name in named):
                if obstacle := hook.obstacle(named):
                    return _Verdict(watch, obstacle, hook.name in named)
            if mocked := mocked_method_of_http():
                return _Verdict(watch, f"a test has mocked the method '{mocked}' of the SDK's HTTP client", tolerated=True)
            sdk, self._endpoint = Sdk(client), self._endpoint or given_endpoint(client)
            if given_endpoint(client) != self._endpoint:
                return _Verdict(watch, "other code has changed the client's endpoint", tolerated=True)
            if survey.allows_shortcut:
                return _Verdict(watch, Shortcut(sdk, Handlers(client, sdk, survey.used), Codec(sdk, *survey.converters())))
            if insert_seams(client, survey.transformer):
                return self._judge()
            return _Verdict(watch, Beneath(client, sdk, survey), any(hook.name in named for hook in survey.hooks))
        except Unsupported as error:
            return _Verdict(watch, str(error))
        except UNUSUAL as error:
            return _Verdict(watch, f"the driver does not know the insides of this client of botocore {VERSION}: {error!r}")

    def _current_verdict(self) -> _Verdict:
        verdict = self._verdict
        if verdict.watch and verdict.watch.changed():
            verdict = self._verdict = self._judge()
        return verdict

    def _complain(self, verdict: _Verdict, reason: str, stacklevel: int) -> None:
        text = f"this client is not accelerated: {reason}"
        if self.options.required and not verdict.tolerated:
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
        with _harmless(self.options.trace(call)):
            try:
                result = self._route(call, api_params)
            except BaseException as error:
                _describe(call, getattr(error, "response", None))
                raise
            _describe(call, result)
            return result

    def _route(self, call: Call, parameters: Json) -> Json:
        operation, process = call.operation, self._process()
        if operation not in OPERATIONS:
            return self._by_sdk(process, operation, parameters)
        verdict = self._current_verdict()
        if isinstance(verdict.way, Beneath):
            return self._by_hooks(process, verdict, verdict.way, call, parameters)
        if isinstance(verdict.way, str):
            self._complain(verdict, verdict.way, stacklevel=5)
            return self._by_sdk(process, operation, parameters)
        shortcut = verdict.way
        if not ((encoded := shortcut.codec.encode(operation, parameters)) and fit_in_headers(credentials := shortcut.sdk.credentials())):
            return self._by_sdk(process, operation, parameters)
        call.accelerated = True
        process.count("accelerated")
        if process.caches.tables:
            if operation == "GetItem" and (cache := process.caches.for_get(encoded)):
                return self._by_cache(cache, shortcut, call, encoded, credentials)
            if not only_reads(operation, encoded):
                with process.caches.writing(process.caches.written_by(operation, encoded)):
                    return self._send(process, shortcut, call, encoded, credentials)[0]
        return self._send(process, shortcut, call, encoded, credentials)[0]

    def _by_sdk(self, process: _Process, operation: str, parameters: Json) -> Json:
        process.count("sdk")
        reads = operation in READS or operation.startswith(("Describe", "List", "Get", "Search"))
        token = LAYERS.set(None)  # A hook may be making this call.
        try:
            with process.caches.writing([] if reads else process.caches.everything):
                result: Json = self._call_of_sdk()(operation, parameters)
                return result
        finally:
            LAYERS.reset(token)

    def _call_of_sdk(self) -> Any:
        return self._own_call or method_of_class(self._client, "_make_api_call")

    def _by_hooks(self, process: _Process, verdict: _Verdict, beneath: Beneath, call: Call, parameters: Json) -> Json:
        hooked = HookedCall(beneath, call, self._bundler(process, beneath.sdk), process.caches,
                            lambda reason: self._complain(verdict, reason, stacklevel=1))
        try:
            return hooked.run(self._call_of_sdk(), parameters)
        finally:
            process.count("accelerated" if call.accelerated else "sdk")
            if call.accelerated and call.cached:
                process.count("cached")
            if call.accelerated and hooked.request and hooked.request.bundled:
                process.count("bundled")

    def _by_cache(self, cache: TableCache, shortcut: Shortcut, call: Call, encoded: Json, credentials: Credentials) -> Json:
        def read() -> tuple[Json, Answer | None]:
            try:
                # The client may have hooks by the time of a hit, and they expect typed items.
                return self._send(self._process(), shortcut, call, encoded | {"ConsistentRead": True}, credentials, typed=True)
            except self._client.exceptions.ClientError as error:
                if error.response.get("Error", {}).get("Code") != "NotFreshException":
                    raise
            return self._send(self._process(), shortcut, call, encoded, credentials)[0], None

        found = cache.get(encoded["Key"], credentials, read)
        if not isinstance(found, Answer):
            return found
        if not (result := shortcut.codec.decode("GetItem", found)):
            return read()[0]
        result["ResponseMetadata"]["RetryAttempts"] = 0
        describe_hit(result, encoded)
        call.cached = True
        self._process().count("cached")
        return result

    def _bundler(self, process: _Process, sdk: Sdk) -> Bundler:
        if process.bundler is None:
            process.bundler = Bundler(Transport(sdk), self.options.bundles)
        return process.bundler

    def _send(self, process: _Process, shortcut: Shortcut, call: Call, encoded: Json,
              credentials: Credentials, typed: bool = False) -> tuple[Json, Answer | None]:
        request = shortcut.request(call.operation, encoded, credentials, call.trace_id)
        request.plain_items = not typed and shortcut.codec.takes_plain_items()
        try:
            return shortcut.run(request, self._bundler(process, shortcut.sdk))
        finally:
            call.attempts = request.attempt
            if request.bundled:
                process.count("bundled")


@contextlib.contextmanager
def _harmless(trace: contextlib.AbstractContextManager[object]) -> Iterator[None]:
    """The end of a trace can neither swallow a call's error, nor make a write look failed."""
    trace.__enter__()
    failure: tuple[Any, Any, Any] = (None, None, None)
    try:
        yield
    except BaseException as error:
        failure = (type(error), error, error.__traceback__)
        raise
    finally:
        try:
            trace.__exit__(*failure)
        except Exception as fault:
            if fault is not failure[1]:
                warnings.warn(f"the trace has raised {fault!r}", RuntimeWarning)
        del failure  # It would keep this frame in a cycle.


def _describe(call: Call, response: object) -> None:
    if isinstance(response, dict) and (metadata := response.get("ResponseMetadata")):
        call.request_id = metadata.get("RequestId")
        if not call.accelerated:
            call.attempts = metadata.get("RetryAttempts", 0) + 1
