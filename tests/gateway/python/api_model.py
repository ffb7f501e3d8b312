"""DynamoDB's API as api_model.txt lists it, and its comparison with botocore's models and with answers."""

import base64
import collections
import pathlib
import re

Member = collections.namedtuple("Member", "mark required type")
REFUSED, IDLE, NEVER, RARE, REGIONAL = "!", "~", "-", "?", "+"
ONLY_A_MESSAGE = {"message": Member("", False, "string")}
_SCALARS = dict(string=(str,), blob=(str,), boolean=(bool,), integer=(int,), long=(int,), double=(int, float),
                timestamp=(int, float))

MISSING = {}  # Operation: the feature that it needs.
SERVICES = {}  # Operation that is served: its service.
STRUCTURES = {}  # By name, also "request GetItem", "answer GetItem" and "error ThrottlingException".
ENUMS = {}  # Name: the mark of each value.


def _read_table():
    text = pathlib.Path(__file__).with_suffix(".txt").read_text().replace("\n    ", " ")
    service = None
    for kind, name, entries in re.findall(r"^(\w+) ?([^:\n]*):(.*)", text, re.MULTILINE):
        parts = re.findall(r"([!~?+-]?)(\*?)(\w+)=?(\S*)", entries)
        if kind == "service":
            service = entries.strip()
        elif kind == "missing":
            MISSING.update(dict.fromkeys(entries.split(), name))
        elif kind == "enum":
            ENUMS[name] = {value: mark for mark, _, value, _ in parts}
        else:
            STRUCTURES[name if kind == "structure" else f"{kind} {name}"] = {
                member: Member(mark, bool(star), of or "string") for mark, star, member, of in parts}
        if kind == "request":
            SERVICES[name] = service


_read_table()


def element_of(type_name):
    """The type inside all lists and maps."""
    return type_name.strip("[]{}")


def members_below(structure, above=()):
    """Yields (path, structure, member) for its members and theirs. It does not enter attribute values."""
    for name, member in STRUCTURES[structure].items():
        yield above + (name,), structure, member
        inner = element_of(member.type)
        if member.mark not in (REFUSED, NEVER) and inner in STRUCTURES and inner != "AttributeValue":
            yield from members_below(inner, above + (name,))


def structures_in(value, type_name):
    """The structures in a value of that type: itself, or those in its lists and maps."""
    if type_name[0] not in "[{":
        return [value]
    elements = value if type_name[0] == "[" else value.values()
    return [found for each in elements for found in structures_in(each, type_name[1:-1])]


def owners(value, structure, path):
    """The structures in `value` that may have the last member of `path`."""
    if len(path) == 1:
        return [value]
    type_name = STRUCTURES[structure][path[0]].type
    inside = structures_in(value[path[0]], type_name) if path[0] in value else []
    return [found for each in inside for found in owners(each, element_of(type_name), path[1:])]


def misfits(value, type_name, seen, place=""):
    """Yields where a value of an answer is not of its type. Adds each (structure, member) in it to `seen`."""
    if type_name in ENUMS:
        fits = isinstance(value, str) and value in ENUMS[type_name]
    else:
        fits = type(value) in _SCALARS.get(type_name, (list,) if type_name[0] == "[" else (dict,))
    if not fits:
        yield f"{place}: {value!r} is no {type_name}"
    elif type_name == "blob":
        base64.b64decode(value, validate=True)
    elif type_name[0] in "[{":
        for each in value if type_name[0] == "[" else value.values():
            yield from misfits(each, type_name[1:-1], seen, place)
    elif isinstance(value, dict):
        members = STRUCTURES.get(type_name, ONLY_A_MESSAGE)
        yield from (f"{place} lacks {name}" for name, member in members.items() if member.required and name not in value)
        for name, each in value.items():
            if name not in members or members[name].mark in (REFUSED, NEVER):
                yield f"{place} has {name}, which the table does not allow"
                continue
            seen.add((type_name, name))
            yield from misfits(each, members[name].type, seen, f"{place}.{name}")


class Comparison:
    """Finds what one of botocore's models has and the table lacks. An older model may have less than the table."""

    def __init__(self, model):
        self._shapes, self._compared, self.gaps = model["shapes"], set(), []
        self._of_answer = False  # Older models require more of requests, which does not matter here.
        for name, operation in model["operations"].items():
            if name in SERVICES:
                self._compare_operation(name, operation)
            elif name not in MISSING:
                self.gaps.append(f"the operation {name}")

    def _compare_operation(self, name, operation):
        self._of_answer = False
        self._compare_structure(operation["input"]["shape"], f"request {name}")
        self._of_answer = True
        if "output" in operation:
            self._compare_structure(operation["output"]["shape"], f"answer {name}")
        for error in operation.get("errors", ()):
            self._compare_structure(error["shape"], f"error {error['shape']}")

    def _compare_structure(self, shape_name, structure):
        if (structure, self._of_answer) in self._compared:
            return
        self._compared.add((structure, self._of_answer))
        shape, listed = self._shapes[shape_name], STRUCTURES.get(structure, ONLY_A_MESSAGE)
        for name, reference in shape["members"].items():
            member = listed.get(name)
            type_name = self._type_of(reference["shape"], member and member.mark not in (REFUSED, NEVER))
            if member is None or member.type != type_name:
                self.gaps.append(f"{structure}: {name}={type_name}")
            elif self._of_answer and name in shape.get("required", ()) and not member.required:
                self.gaps.append(f"{structure}: *{name}")

    def _type_of(self, name, compare):
        shape = self._shapes[name]
        if shape["type"] == "list":
            return f"[{self._type_of(shape['member']['shape'], compare)}]"
        if shape["type"] == "map":
            return f"{{{self._type_of(shape['value']['shape'], compare)}}}"
        if shape["type"] != "structure" and "enum" not in shape:
            return shape["type"]
        if compare and "enum" in shape:
            self.gaps += [f"{name}: {value}" for value in shape["enum"] if value not in ENUMS.get(name, ())]
        elif compare:
            self._compare_structure(name, name)
        return name
