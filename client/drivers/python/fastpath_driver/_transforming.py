"""Stands in for the transformer with which a resource converts parameters and results beneath hooks. Thread-safe.

boto3 walks through all of a call's values four times. This visits only the members that can hold the wanted shape.
"""

from collections.abc import Callable, Mapping, MutableSequence
from typing import Any

Convert = Callable[[Any], Any]
Walk = Callable[[Any, Convert], None]  # It changes the value in place.

# These are what boto3 accepts. The first of each is quicker to test.
_MAPS: Any = (dict, Mapping)
_LISTS: Any = (list, MutableSequence)


def _walk_of(shape: Any, target: str) -> Walk | None:
    """None if the shape cannot hold the target."""
    def structure(value: Any, convert: Convert) -> None:
        if isinstance(value, _MAPS):
            for name in value:
                if name in targets:
                    value[name] = convert(value[name])
                elif walk := walks.get(name):
                    walk(value[name], convert)

    def collection(value: Any, convert: Convert) -> None:
        if isinstance(value, kinds):
            for place, each in value.items() if shape.type_name == "map" else enumerate(value):
                if inner:
                    inner(each, convert)
                else:
                    value[place] = convert(each)

    if shape.name == "AttributeValue":  # It holds only its own kind.
        return None
    if shape.type_name == "structure":
        targets = {name for name, member in shape.members.items() if member.name == target}
        walks = {name: walk for name, member in shape.members.items() if (walk := _walk_of(member, target))}
        return structure if targets or walks else None
    if shape.type_name not in ("map", "list"):
        return None
    member, kinds = (shape.value, _MAPS) if shape.type_name == "map" else (shape.member, _LISTS)
    inner = _walk_of(member, target)
    return collection if inner or member.name == target else None


class Transformer:
    def __init__(self, deserializer: Any) -> None:
        self._deserialize = deserializer.deserialize
        self._walks: dict[tuple[str, str], Walk | None] = {}  # The SDK's model limits their number.

    def transform(self, parameters: Any, shape: Any, convert: Convert, target: str) -> None:
        if (key := (shape.name, target)) not in self._walks:
            self._walks[key] = _walk_of(shape, target)
        if walk := self._walks[key]:
            walk(parameters, self._to_plain if convert == self._deserialize else convert)

    def _to_plain(self, value: Any) -> Any:
        return value["S"] if type(value) is dict and len(value) == 1 and "S" in value else self._deserialize(value)
