#!/usr/bin/env python3
"""Records the data of a new release with its programs: README.md, "Adding a release".

usage: record.py BIN RELEASE_FOLDER

The folder needs schema.txt, schema.sql, pair.toml and fill.py. Never run it on a release that is already recorded.
"""

import json
import pathlib
import re
import runpy
import shutil
import signal
import struct
import sys
import textwrap
import time

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
from daemon import Daemon, dump_postgres, start_postgres  # noqa: E402
from frames import Connection, protoc  # noqa: E402
from node import ROOT, Node, folder  # noqa: E402
from recorded import json_lines, pack, stored_digests  # noqa: E402
from scenes import SCENES, record_scene  # noqa: E402
from sites import start_sites  # noqa: E402

# Members of the commands' output that change with time, with the tests' writes or by a restore, or that are only for people.
CHANGING = ("bytes", "created", "space", "keyless", "action")
NOT_AFTER = str(2**56 - 1)


def encode(schema, request):
    """A request in protobuf's text format, as a frame for frames.py."""
    secret = re.search(r"PROOF\(.*\)", request)
    text = re.sub(r"PROOF\(.*\)", f'"{"P" * 32}"', request).replace("NOT_AFTER", NOT_AFTER).replace("NEW_CLIENT", f'"{"C" * 16}"')
    body = protoc(f"-I{ROOT}", "--encode=fastpath.api.Request", schema, given=text.encode())
    digits = body.hex().replace("ffffffffffffff7f", " NOT_AFTER ").replace("43" * 16, " NEW_CLIENT ").replace("50" * 32, " PROOF ")
    parts = [part for word in digits.split() for part in textwrap.wrap(word, 32)]
    return " ".join([struct.pack("<I", len(body)).hex(), *parts]).replace("PROOF", secret[0] if secret else "")


def text_of(reply, free):
    """The reverse of frames.parse, with * for the fields named in `free`."""
    return " ".join(f"{name}: *" if name in free else f"{name} {{ {text_of(value, free)} }}" if isinstance(value, dict)
                    else f"{name}: {value}" for name, values in reply.items() for value in values)


def record_frame(connection, title, request, free=("challenge", "bytes", "witness", "parted", "cut")):
    """Sends a request, and returns its entry for a file of frames."""
    def wrapped(text, first, later):
        return textwrap.fill(text, 120, initial_indent=first, subsequent_indent=later, break_long_words=False, break_on_hyphens=False)

    frame = encode(connection.schema, request)
    return "\n".join([f"\n# {title}", wrapped(request, "#   ", "#   "), wrapped(frame, "send  ", " " * 6),
                      wrapped(text_of(connection.ask(frame), free), "reply ", " " * 6), ""])


def lasting(value):
    if isinstance(value, dict):
        return {name: lasting(each) for name, each in value.items() if name not in CHANGING}
    return [lasting(each) for each in value] if isinstance(value, list) else value


def record_answers(release, node, fill, keys):
    tables = node.tables()
    lines = [f"  {json.dumps(name)}: {json.dumps(lasting(table))}" for name, table in tables.items()]
    (release / "tables.json").write_text("{\n" + ",\n".join(lines) + "\n}\n", encoding="utf-8")
    shutil.rmtree(release / "items", ignore_errors=True)
    (release / "items").mkdir()
    for table in tables:
        (release / f"items/{table}.jsonl").write_text("".join(f"{item}\n" for item in node.items(table)), encoding="utf-8")
    with open(release / "answers.jsonl", "w", encoding="utf-8") as out:
        for answer in fill["ANSWERS"]:
            command = ["--json", *answer["run"].split()]
            done = node.run(*command, FASTPATH_KEY=keys[answer.get("key", "admin")] or None)
            printed = {"prints": lasting(json_lines(done.stdout))} if done.returncode == 0 and "prints" not in answer else {}
            print(json.dumps({**answer, "run": command, "exit": done.returncode, **printed}), file=out)


def record_frames(release, node, fill, keys, history):
    connection = Connection(node, release / "schema.txt")
    name, secret = keys["admin"].split()
    sign_in = [("Ask for a challenge.", "sign_in { }"), ("Answer it.", f'sign_in {{ key: "{name}" proof: PROOF({secret}) }}')]
    for file, about, requests in (("sign_in.txt", "Signs in with a recorded key, before stored.txt", sign_in),
                                  ("stored.txt", "Shows the recorded fences, floors and owed rows", fill["STORED"]),
                                  ("history.txt", "Shows the recorded reigns and memos, which no backup has", history)):
        entries = [record_frame(connection, title, f"id: {number} deadline_ms: 60000 {request}")
                   for number, (title, request) in enumerate(requests, 1)]
        (release / file).write_text(f"# {about}. frames.py has the format.\n{''.join(entries)}", encoding="utf-8")


def record_sites(programs, release, fill, master_keys):
    sites = master_keys.parent / "sites"
    sites.mkdir()
    shutil.copy(master_keys, sites)
    with start_sites(programs, sites) as regions:
        expected = fill["fill_sites"](regions)
    for region in regions:
        region.config_file.unlink()
        region.nodes[0].log_file.unlink()
    pack(release / "sites.tar.xz", sites)
    (release / "sites.json").write_text(json.dumps({**expected, "ended_s": int(time.time()) + 1}) + "\n", encoding="utf-8")


def main():
    programs, release = (pathlib.Path(argument).resolve() for argument in sys.argv[1:])
    fill = runpy.run_path(release / "fill.py")
    with folder() as below, start_postgres(release, below) as postgres:
        (below / "small.toml").write_text("[log]\nsegment_bytes = 1048576\n", encoding="utf-8")
        node = Node(programs, below / "node1", "--groups=2", "--host=recorded", "--config", below / "small.toml")
        connection = Connection(node, release / "schema.txt")

        def send(request):
            reply = connection.ask(encode(connection.schema, request))
            assert "code" not in reply, f"{request}: {reply}"
            return reply

        fill["fill_tables"](node, send)
        history = fill["fill_history"](send)
        # After this restart the engine has the tables. The killed node has all later changes only in its log.
        node.end()
        node.start()
        connection = Connection(node, release / "schema.txt")
        history += fill["fill_history"](send)
        keys = fill["make_keys"](node)
        fill["fill_pair"](node, postgres, Daemon(release, node, postgres, keys["pair"]))
        master_keys = below / "master.keys"
        node.fastpath("master-key", "add", master_keys)
        node.fastpath("backup", "create", below / "backups", "--master-keys", master_keys)
        record_answers(release, node, fill, keys)
        record_frames(release, node, fill, keys, history)
        dump_postgres(postgres, release / "postgres.sql")
        pack(release / "backup.tar.xz", below / "backups", master_keys)
        node.end(signal.SIGKILL)
        pack(release / "killed.tar.xz", node.data)
        node.start()
        node.end()
        pack(release / "stopped.tar.xz", node.data)
        (release / "digests.jsonl").write_text(stored_digests(programs, node.data), encoding="utf-8")
        record_sites(programs, release, fill, master_keys)
    recording = {"note": "These keys are only for this recorded data.", "keys": keys, "split": fill["SPLIT"],
                 "ended_s": int(time.time()) + 1}
    (release / "recording.json").write_text(json.dumps(recording, indent=2) + "\n", encoding="utf-8")
    for name in (name for name, scene in SCENES.items() if hasattr(scene, "record")):
        record_scene(programs, release, name)


if __name__ == "__main__":
    main()
