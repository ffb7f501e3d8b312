#!/usr/bin/env python3
"""A client that was compiled at a release can talk to today's node.

usage: protocol_test.py BIN

Every message, field and enumerator of the release's schema.txt must be in today's partition/api.proto, unchanged.
The frames of frames.txt go to a new node, and the release's schema decodes the replies.
The bundles of bundles.txt go to its gateway.
"""

import pathlib
import signal
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
from bundles import check_bundles  # noqa: E402
from frames import Connection, parse, protoc  # noqa: E402
from node import ROOT, Node, folder  # noqa: E402
from recorded import releases  # noqa: E402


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


def main():
    for release in releases():
        with folder() as below:
            declared = declared_in(release / "schema.txt", below)
            lost = declared - declared_in(ROOT / "partition/api.proto", below)
            assert not lost, f"changed in api.proto, or removed: {sorted(lost)}"
            node = Node(pathlib.Path(sys.argv[1]), below / "node", "--groups=2", "--insecure-no-auth")
            node.wait_for_cluster(1)
            frames = Connection(node, release / "schema.txt").check_file(release / "frames.txt")
            bundles = check_bundles(node, release / "bundles.txt") if (release / "bundles.txt").exists() else 0
            node.end(signal.SIGKILL)
        print(f"{release.name}: {len(declared)} declarations, {frames} frames, {bundles} bundles")


if __name__ == "__main__":
    main()
