"""Makes boto3's calls to Fastpath faster, with the same results and errors.

    db = accelerate(boto3.resource("dynamodb"))

Threads may share an accelerated client, and a forked child may go on using it.
"""

import threading
from collections.abc import Iterable, Mapping
from typing import Any, TypeVar

from ._driver import Driver, Options
from ._types import Cache, Call, Calls, NotAcceleratedError, NotAcceleratedWarning, Status, Trace

__all__ = ["Cache", "Call", "Calls", "NotAcceleratedError", "NotAcceleratedWarning", "Status", "Trace", "accelerate", "bust", "status"]

_Target = TypeVar("_Target")
_installing = threading.Lock()


def accelerate(target: _Target, *, required: bool = False, bundles: bool = True, skip_hooks: Iterable[str] = (),
               trace: Trace | None = None, cache: Mapping[str, Cache] | None = None) -> _Target:
    """Changes the client of `target` in place, and returns `target`. It sends nothing.

    target: a client, resource or table of boto3 for DynamoDB, or a model class or Connection of PynamoDB.
    required: raise NotAcceleratedError, here and in later calls, instead of warning and leaving the client's calls to the SDK.
    bundles: let concurrent calls share a request, once the server has announced that it takes them.
    skip_hooks: the hooks that accelerated calls may leave out, by the names in `status(target).reason`.
    trace: makes a context manager that surrounds each call.
    cache: the tables whose eventually consistent gets are cached, by name.

    A second call for the same client does nothing, and raises ValueError if its options differ.
    """
    if isinstance(skip_hooks, str):
        raise TypeError("skip_hooks must be a list of names, not one name")
    if trace is not None and not callable(trace):
        raise TypeError(f"trace must be a function, not {trace!r}")
    for table, limits in (cache or {}).items():
        if not isinstance(table, str) or ":" in table or not isinstance(limits, Cache):
            raise TypeError(f"cache must map names of tables to Cache objects, but has {table!r}: {limits!r}")
    options = Options(required, bundles, frozenset(skip_hooks), trace, dict(cache or {}))
    if isinstance(target, type) and hasattr(target, "_get_connection"):
        _follow_model(target, options)
    else:
        _install(_client_of(target), options)
    return target


def status(target: object) -> Status:
    """Tells whether the next call can be accelerated, or why not, and counts this process's calls so far."""
    driver = Driver.of(_client_of(target))
    return driver.status() if driver else Status(False, "accelerate() was not called for this client", False, Calls())


def bust(target: object, table: str, key: Mapping[str, Any] | None = None) -> None:
    """Drops an item from this process's cache, or all items of the table. `key` has the same form as in `get_item`."""
    if driver := Driver.of(_client_of(target)):
        driver.bust(table, key)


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
        _install(table.connection.client, cls._fastpath_options, quietly=True)
        return table

    if vars(model).get("_fastpath_options", options) != options:
        raise ValueError(f"the model {model.__name__} is already accelerated, with other options")
    if "_fastpath_options" not in vars(model):
        inner = model._get_connection.__func__
        model._fastpath_options, model._get_connection = options, classmethod(get_connection)


def _client_of(target: Any) -> Any:
    try:
        owner = target._get_connection().connection if hasattr(target, "_get_connection") else getattr(target, "meta", target)
        client = getattr(owner, "client", target)
        if client.meta.service_model.service_name == "dynamodb":
            return client
    except AttributeError:
        pass
    raise TypeError(f"expected boto3's client, resource or table for DynamoDB, or PynamoDB's model or Connection, but got {target!r}")
