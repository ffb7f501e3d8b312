"""The monitors of the callers in Python. Each changes its whole process, traces every call, and exports nothing."""

import contextlib
import importlib
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

OPERATIONS_PER_TRACE = 5  # As in one request to a web application.

Trace = Callable[[], Any]  # It makes a context manager.


def _sentry() -> Trace:
    sentry = importlib.import_module("sentry_sdk")
    nowhere = type("Nowhere", (sentry.transport.Transport,), {"capture_envelope": lambda *_: None})
    sentry.init("http://key@127.0.0.1/1", transport=nowhere, traces_sample_rate=1, auto_session_tracking=False, send_client_reports=False,
                release="bench")
    return lambda: sentry.start_transaction(name="request")


def _xray() -> Trace:
    xray = importlib.import_module("aws_xray_sdk.core")
    xray.xray_recorder.configure(sampling=False, plugins=(), emitter=SimpleNamespace(send_entity=lambda _: None))
    xray.patch(["botocore"])
    return lambda: xray.xray_recorder.in_segment("request")


def _otel() -> Trace:
    """OpenTelemetry's own spans, but an imitation of its instrumentation of botocore, which conda-forge lacks."""
    def trace(inner: Any, _: object, arguments: Any, named: Any) -> Any:
        attributes = {"rpc.service": "DynamoDB", "rpc.method": arguments[0], "db.name": arguments[1].get("TableName", "")}
        with tracer.start_as_current_span(f"DynamoDB.{arguments[0]}", attributes=attributes) as span:
            result = inner(*arguments, **named)
            span.set_attribute("aws.request_id", result["ResponseMetadata"]["RequestId"])
            return result

    def inject(inner: Any, _: object, arguments: Any, named: Any) -> Any:
        propagate.inject(arguments[0].headers)
        return inner(*arguments, **named)

    wrapt, propagate, sdk = map(importlib.import_module, ("wrapt", "opentelemetry.propagate", "opentelemetry.sdk.trace"))
    tracer = sdk.TracerProvider().get_tracer("bench")
    wrapt.wrap_function_wrapper("botocore.client", "BaseClient._make_api_call", trace)
    wrapt.wrap_function_wrapper("botocore.endpoint", "Endpoint.prepare_request", inject)
    return lambda: tracer.start_as_current_span("request")


MONITORS: dict[str, Callable[[], Trace]] = {"": lambda: contextlib.nullcontext, "sentry": _sentry, "xray": _xray, "otel": _otel}
