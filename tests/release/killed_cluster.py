"""Three killed nodes with unequal log tails (three_nodes.py), at the release's own command version. Some entries have several writes.

Today's nodes must give the recorded answers and end with equal digests, also if one node starts late.
"""

import pathlib
import subprocess

import three_nodes
from recorded import json_lines
from unsigned import Json


def record(programs: pathlib.Path, data: pathlib.Path) -> Json:
    expected = three_nodes.record(programs, data)
    logs = [subprocess.check_output([programs / "fastpathd", "debug", "log", "--json", "--data", data / "node2", f"--group={group}"],
                                    text=True) for group in (1, 2)]
    assert any(line.get("kind") == "writes" for line in json_lines("".join(logs))), "record again: no writes have shared an entry"
    return expected


def check(programs: pathlib.Path, data: pathlib.Path, expected: Json, clock: dict[str, str]) -> None:
    for late in three_nodes.late_nodes():
        with three_nodes.opened(programs, data, expected, clock, late):
            pass
