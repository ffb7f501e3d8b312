"""Makes boto3's calls to Fastpath faster, with the same results and errors.

    db = accelerate(boto3.resource("dynamodb"))

Threads may share an accelerated client, and a forked child may go on using it.
"""

import functools
import threading
import warnings
from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar, overload

from botocore.client import BaseClient  # type: ignore

from ._driver import Driver, Options
from ._types import Cache, Call, Calls, NotAcceleratedError, NotAcceleratedWarning, Status, Trace

__all__ = ["Cache", "Call", "Calls", "NotAcceleratedError", "NotAcceleratedWarning", "Status", "Trace", "accelerate", "bust", "status"]

_Target = TypeVar("_Target")
_NO_TARGET: Any = object()
_METHODS_OF_FAKES = ("Table", "get_item", "put_item", "update_item", "delete_item", "query", "scan", "batch_get_item", "batch_write_item",
                     "batch_writer", "transact_get_items", "transact_write_items")
_installing = threading.Lock()


@overload
def accelerate(target: _Target, *, required: bool = ..., bundles: bool = ..., skip_hooks: Iterable[str] = ...,
               trace: Trace | None = ..., cache: Mapping[str, Cache] | None = ...) -> _Target: ...


@overload
def accelerate(*, required: bool = ..., bundles: bool = ..., skip_hooks: Iterable[str] = ...,
               trace: Trace | None = ..., cache: Mapping[str, Cache] | None = ...) -> Callable[[_Target], _Target]: ...


def accelerate(target: Any = _NO_TARGET, *, required: bool = False, bundles: bool = True, skip_hooks: Iterable[str] = (),
               trace: Trace | None = None, cache: Mapping[str, Cache] | None = None) -> Any:
    """Changes the client of `target` in place, and returns `target`. It sends nothing.

    target: a client, resource or table of boto3 for DynamoDB, or a model class or Connection of PynamoDB.
        A mock stays as it is. Without a target, the result is a decorator for a model.
    required: raise NotAcceleratedError, here and in later calls, instead of warning and leaving the client's calls to the SDK.
    bundles: let concurrent calls share a request, once the server has announced that it takes them.
    skip_hooks: hooks that the program accepts, by the names in `status(target).reason`. They still run.
    trace: makes a context manager that surrounds each call.
    cache: the tables whose eventually consistent gets are cached, by name.

    A second call for the same client does nothing, and raises ValueError if its options differ.
    """
    if isinstance(skip_hooks, str) or not isinstance(skip_hooks, Iterable):
        raise TypeError(f"skip_hooks must be a list of names, not {skip_hooks!r}")
    if cache and not isinstance(cache, Mapping):
        raise TypeError(f"cache must map names of tables to Cache objects, but is {cache!r}")
    if trace is not None and not callable(trace):
        raise TypeError(f"trace must be a function, not {trace!r}")
    for table, limits in (cache or {}).items():
        if not isinstance(table, str) or ":" in table or not isinstance(limits, Cache):
            raise TypeError(f"cache must map names of tables to Cache objects, but has {table!r}: {limits!r}")
    options = Options(required, bundles, frozenset(skip_hooks), trace, dict(cache or {}))
    return functools.partial(_accelerate, options=options) if target is _NO_TARGET else _accelerate(target, options)


def status(target: object) -> Status:
    """Tells whether the next call can be accelerated, or why not, and counts this process's calls so far."""
    client = _client_of(target)
    if not _is_real(client):
        return Status(False, _reason_for_stand_in(client), False, Calls())
    driver = Driver.of(client)
    return driver.status() if driver else Status(False, "accelerate() was not called for this client", False, Calls())


def bust(target: object, table: str, key: Mapping[str, Any] | None = None) -> None:
    """Drops an item from this process's cache, or all items of the table. `key` has the same form as in `get_item`."""
    if _is_real(client := _client_of(target)) and (driver := Driver.of(client)):
        if not isinstance(table, str):
            raise TypeError(f"bust takes the name of a table, not {table!r}")
        driver.bust(table, key)


def _accelerate(target: Any, options: Options) -> Any:
    if isinstance(target, type) and hasattr(target, "_get_connection") and not _is_mock(target._get_connection):
        _follow_model(target, options)
    elif _is_real(client := _client_of(target)):
        _install(client, options)
    elif not _is_mock(client):  # It may also be a wrapper that hides a real client.
        text = f"this client is not accelerated: {_reason_for_stand_in(client)}"
        if options.required:
            raise NotAcceleratedError(text)
        warnings.warn(text, NotAcceleratedWarning, 3)
    return target


def _install(client: Any, options: Options, quietly: bool = False) -> None:
    if Driver.of(client) is None:
        with _installing:
            if Driver.of(client) is None:
                Driver(client, options).install(quietly)
    if (driver := Driver.of(client)) and driver.options != options:
        raise ValueError("this client is already accelerated, with other options; a resource shares its client with its tables")


def _follow_model(model: Any, options: Options) -> None:
    """PynamoDB makes a client at its first use. To make it now would fix the model's settings and indexes, also for its subclasses."""
    def get_connection(cls: Any) -> Any:
        table = inner(cls)
        if _is_real(client := table.connection.client):
            _install(client, cls._fastpath_options, quietly=True)
        return table

    if vars(model).get("_fastpath_options", options) != options:
        raise ValueError(f"the model {model.__name__} is already accelerated, with other options")
    if "_fastpath_options" not in vars(model):
        inner = model._get_connection.__func__
        model._fastpath_options, model._get_connection = options, classmethod(get_connection)


def _is_mock(thing: object) -> bool:
    """Of unittest.mock or its backport. With a spec, a mock would deceive isinstance."""
    return hasattr(type(thing), "mock_add_spec")


def _is_real(client: Any) -> bool:
    return not _is_mock(client) and isinstance(client, BaseClient)


def _reason_for_stand_in(client: object) -> str:
    return "it is a mock" if _is_mock(client) else f"it is a {type(client).__qualname__}, and no client of boto3"


def _client_of(target: Any) -> Any:
    """Returns the client, or the mock or fake that stands in its place."""
    client = target
    if hasattr(client, "_get_connection") and not _is_mock(client):
        client = client._get_connection if _is_mock(client._get_connection) else client._get_connection()
    for name in ("connection", "meta", "client"):
        if not _is_mock(client):
            client = getattr(getattr(client, "can_paginate", None), "__self__", client)  # A proxy passes the methods of its client on.
            client = client if _is_real(client) else getattr(client, name, client)
    if _is_mock(client) or _is_real(client) and client.meta.service_model.service_name == "dynamodb":
        return client
    if not _is_real(client) and any(hasattr(target, name) for name in _METHODS_OF_FAKES):
        return target
    raise TypeError(f"expected boto3's client, resource or table for DynamoDB, or PynamoDB's model or Connection, but got {target!r}")
