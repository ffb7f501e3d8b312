"""Turns the JSON values of a successful answer into the result that the SDK would return.

The decoders are made from the SDK's own model. They raise one of UNUSUAL for an odd answer, which the SDK's parser then reads.
"""

from base64 import b64decode
from collections.abc import Callable
from typing import Any

from ._encoding import Doubt
from ._sdk import Json

Decode = Callable[[Any], Any]

_AS_THEY_ARE = frozenset({"S", "N", "BOOL", "NULL", "SS", "NS"})


def _typed(value: Json) -> Json:
    (kind,) = value
    content = value[kind]
    if kind in _AS_THEY_ARE and content is not None:
        return value
    if kind == "M":
        return {kind: {name: _typed(each) for name, each in content.items()}}
    if kind == "L":
        return {kind: list(map(_typed, content))}
    if kind == "B":
        return {kind: b64decode(content)}
    if kind == "BS":
        return {kind: list(map(b64decode, content))}
    raise Doubt


def _plain_item(deserializer: Any) -> Decode:
    def attribute(value: Json) -> Any:
        (kind,) = value
        if kind == "M":
            return item(value[kind])
        if kind == "L":
            return [each.get("S") or attribute(each) for each in value[kind]]
        return deserializer.deserialize(_typed(value))

    def item(value: Json) -> Json:
        return {name: each.get("S") or attribute(each) for name, each in value.items()}
    return item


def _unknown(_: Any) -> Any:
    raise Doubt


def decoder(shape: Any, deserializer: Any) -> Decode:
    """With the `deserializer` of a resource, items have Python's values."""
    if shape.name == "AttributeValue":
        item = _plain_item(deserializer)
        return (lambda value: item({"": value})[""]) if deserializer else _typed
    if shape.type_name == "structure" and not shape.is_tagged_union and not shape.is_document_type:
        members = [(name, each.serialization.get("name", name), decoder(each, deserializer)) for name, each in shape.members.items()]
        return lambda value: {name: decode(value[sent]) for name, sent, decode in members if value.get(sent) is not None}
    if shape.type_name == "map":
        if deserializer and shape.value.name == "AttributeValue":
            return _plain_item(deserializer)
        member = decoder(shape.value, deserializer)
        return lambda value: {name: member(each) for name, each in value.items()}
    if shape.type_name == "list":
        member = decoder(shape.member, deserializer)
        return lambda value: list(map(member, value))
    return (lambda value: value) if shape.type_name in ("string", "boolean", "integer", "long", "double") else _unknown
