"""Records and checks the states that need nodes of their own.

A scene is a module. Its `record` fills a data folder, which becomes NAME.tar.xz, and returns the contents of NAME.json.
Its `check` gets both back, for every release that has them. A state that today's programs cannot write has no `record`.
"""

import json
import pathlib
import time

import attempts
import automatic_groups
import crashed
import dev_folder
import drafts
import held_cluster
import killed_cluster
import mirrors
import old_layout_cluster
import settings
import sql_copy
import transactions
import trigger
import undo
from node import folder
from recorded import clock_at, pack, unpack

SCENES = {scene.__name__: scene for scene in (transactions, mirrors, trigger, dev_folder, crashed, attempts, settings,
                                              automatic_groups, sql_copy, undo, held_cluster, old_layout_cluster, killed_cluster, drafts)}


def one_entry_a_line(value: object) -> str:
    if isinstance(value, list):
        return "[\n" + ",\n".join(f"    {json.dumps(each)}" for each in value) + "]"
    return json.dumps(value)


def record_scene(programs: pathlib.Path, release: pathlib.Path, name: str) -> None:
    with folder() as below:
        expected = {**SCENES[name].record(programs, below / name), "ended_s": int(time.time()) + 1}
        pack(release / f"{name}.tar.xz", below / name)
    members = ",\n".join(f'  "{member}": {one_entry_a_line(value)}' for member, value in expected.items())
    (release / f"{name}.json").write_text(f"{{\n{members}\n}}\n", encoding="utf-8")


def check_scene(programs: pathlib.Path, release: pathlib.Path, name: str, shifted_clock: str) -> None:
    expected = json.loads((release / f"{name}.json").read_text(encoding="utf-8"))
    with folder() as below:
        unpack(release / f"{name}.tar.xz", below)
        SCENES[name].check(programs, below / name, expected, clock_at(expected["ended_s"], shifted_clock))
