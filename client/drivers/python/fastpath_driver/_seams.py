"""The driver's changes to the parts of a client. A seam stands in a part for one method, and calls it unless a hooked call is under way."""

import contextvars
import copy
import inspect
import threading
from typing import Any

from boto3.dynamodb.conditions import ConditionExpressionBuilder  # type: ignore

# The innermost call of this thread or greenlet, if it is a HookedCall.
LAYERS: contextvars.ContextVar[Any] = contextvars.ContextVar("fastpath_layers", default=None)
PREPAID = "fastpath_prepaid"  # In a call's context: another call has paid for the retry of their failed request.


def method_of_class(owner: Any, name: str) -> Any:
    """Returns the method that `owner` would have now, without an attribute of its own."""
    for kind in type(owner).__mro__:
        if name in vars(kind):
            method = vars(kind)[name]
            return method.__get__(owner, type(owner)) if hasattr(method, "__get__") else method
    raise AttributeError(f"{type(owner).__name__} has no {name}")


class Seam:
    def __init__(self, client: Any, owner: Any, name: str, layer: str, parameters: int | None = None) -> None:
        """`layer` names the method of HookedCall, which takes so many `parameters` after the SDK's method, or any."""
        self._client, self.owner, self.name, self._layer = client, owner, name, layer
        found = inspect.signature(self.beneath()).parameters.values()
        if parameters not in (None, len(found)) and all(each.kind != each.VAR_POSITIONAL for each in found):
            raise TypeError(f"{name} has other parameters")

    def beneath(self) -> Any:
        return method_of_class(self.owner, self.name)

    def __call__(self, *arguments: Any, **named: Any) -> Any:
        layers, method = LAYERS.get(), method_of_class(self.owner, self.name)
        if layers is None or layers.client is not self._client:
            return method(*arguments, **named)
        return getattr(layers, self._layer)(method, *arguments, **named)


def insert_seams(client: Any, transformer: Any) -> bool:
    """Returns whether one was missing. A method that other code has put into a part stays there."""
    endpoint = client._endpoint
    parsers = endpoint._response_parser_factory
    if "create_parser" not in vars(parsers):
        parsers = copy.copy(parsers)  # A session's clients share it.
    seams = [Seam(client, client, "_resolve_endpoint_ruleset", "resolve_endpoint"),
             Seam(client, client._serializer, "serialize_to_request", "serialize", 2),
             Seam(client, client._request_signer, "get_auth_instance", "find_signer"),
             Seam(client, endpoint, "_encode_headers", "encode_headers", 1),
             Seam(client, endpoint, "_send", "send", 1),
             Seam(client, parsers, "create_parser", "find_parser", 1),
             Seam(client, endpoint, "_needs_retry", "needs_retry", 5)]
    if "_user_agent_creator" in vars(client):  # The oldest SDKs have a fixed text.
        seams.append(Seam(client, client._user_agent_creator, "to_string", "user_agent", 0))
    if transformer:
        seams.append(Seam(client, transformer, "transform", "transform", 4))
    inserted = [seam for seam in seams if vars(seam.owner).setdefault(seam.name, seam) is seam]
    endpoint._response_parser_factory = parsers
    return bool(inserted)


def honour_prepaid_retries(retry_handler: Any) -> None:
    """A failed bundle is one request, so it costs the quota of the modes "standard" and "adaptive" one retry."""
    def acquire(context: Any) -> Any:
        return context.request_context.pop(PREPAID, False) or method_of_class(quota, "acquire_retry_quota")(context)

    quota = retry_handler._retry_quota
    vars(quota).setdefault("acquire_retry_quota", acquire)


class _BuilderOfThread(ConditionExpressionBuilder, threading.local):  # type: ignore
    """Threads that share a builder of boto3 mix up their placeholders."""


def separate_builders(injector: Any) -> None:
    if type(injector._condition_builder) is ConditionExpressionBuilder:
        injector._condition_builder = _BuilderOfThread()
