#!/usr/bin/env python3
"""A client that was compiled at a release can talk to today's node.

usage: protocol_test.py BIN PROTOC

Every message, field and enumerator of the release's schema.txt must be in today's partition/api.proto, unchanged.
The frames of frames.txt go to a new node, and the release's schema decodes the replies.
"""

import pathlib
import re
import signal
import socket
import struct
import subprocess
import sys

from node import PATIENCE_S, ROOT, Node, eventually, folder, lines_of, releases

PREFACE = b"FPCLI\x00\x00\x01"
SESSION_US = 300_000_000
# Parts of a reply that differ from run to run, or are only for people.
NOT_COMPARED = ("stamp", "log_time", "message")


def protoc(*arguments, given=b""):
    return subprocess.run([sys.argv[2], *arguments], input=given, stdout=subprocess.PIPE, check=True).stdout


def parse(text):
    """Turns protobuf's text format into {field: [values]}. Drops fields that the schema does not know."""
    tokens = iter(re.findall(r'"(?:\\.|[^"\\])*"|[{}]|[^\s:{}]+', text))

    def message():
        fields = {}
        while (name := next(tokens, "}")) != "}":
            value = next(tokens)
            fields.setdefault(name, []).append(message() if value == "{" else value)
        return {name: values for name, values in fields.items() if not name.isdigit()}

    return message()


def matches(expected, got):
    """Compares results of `parse`. An expected * stands for any value."""
    if isinstance(expected, dict):
        return expected.keys() == got.keys() and all(matches(expected[name], got[name]) for name in expected)
    if isinstance(expected, list):
        return len(expected) == len(got) and all(map(matches, expected, got))
    return expected in ("*", got)


def declarations(scope, path):
    """Yields one line for each message, enum, field and enumerator in a descriptor."""
    for kind in ("message_type", "nested_type", "enum_type", "field", "value"):
        for part in scope.get(kind, []):
            name = f"{path}.{part['name'][0]}"
            facts = [part[fact][0] for fact in ("number", "label", "type", "type_name") if fact in part]
            facts += ["in " + scope["oneof_decl"][int(index)]["name"][0] for index in part.get("oneof_index", [])]
            yield " ".join([name, *facts]).replace('"', "")
            yield from declarations(part, name)


def declared_in(schema, below):
    compiled = below / "descriptors"
    protoc(f"-I{ROOT}", "-o", compiled, schema)
    text = protoc("--decode=google.protobuf.FileDescriptorSet", "google/protobuf/descriptor.proto", given=compiled.read_bytes())
    file = parse(text.decode())["file"][0]
    return set(declarations(file, file["package"][0]))


class Connection:
    def __init__(self, node, schema):
        self.schema, self.log_time = schema, 0
        self.socket = socket.create_connection(("127.0.0.1", node.port), timeout=PATIENCE_S)
        self.replies = self.socket.makefile("rb")
        self.socket.sendall(PREFACE)

    def not_after(self):
        """A session's deadline, as a varint of 8 bytes in hexadecimal."""
        time = self.log_time + SESSION_US
        return bytes(time >> 7 * i & 0x7f | (0x80 if i < 7 else 0) for i in range(8)).hex()

    def ask(self, frame):
        self.socket.sendall(bytes.fromhex(frame.replace("NOT_AFTER", self.not_after())))
        length, = struct.unpack("<I", self.replies.read(4))
        text = protoc(f"-I{ROOT}", "--decode=fastpath.api.Reply", self.schema, given=self.replies.read(length))
        reply = parse(text.decode())
        self.log_time = int(reply.get("log_time", [self.log_time])[0])
        return {name: values for name, values in reply.items() if name not in NOT_COMPARED}

    def check(self, frame, how, reply):
        expected = parse(reply)
        if how == "until":
            eventually(reply, lambda: matches(expected, self.ask(frame)))
        else:
            got = self.ask(frame)
            assert matches(expected, got), f"\nexpected {expected}\n     got {got}"


def main():
    for release in releases():
        with folder() as below:
            declared = declared_in(release / "schema.txt", below)
            lost = declared - declared_in(ROOT / "partition/api.proto", below)
            assert not lost, f"changed in api.proto, or removed: {sorted(lost)}"
            node = Node(pathlib.Path(sys.argv[1]), below / "node", "--groups=2")
            node.wait_for_cluster(1)
            connection = Connection(node, release / "schema.txt")
            lines = [line.split(maxsplit=1) for line in lines_of(release / "frames.txt")]
            for (_, frame), (how, reply) in zip(lines[::2], lines[1::2], strict=True):
                connection.check(frame, how, reply)
            node.end(signal.SIGKILL)
        print(f"{release.name}: {len(declared)} declarations, {len(lines) // 2} frames")


if __name__ == "__main__":
    main()
