"""Three killed nodes with unequal log tails (three_nodes.py), which are held at an older command version: 19 by 0.5, and 28 by 0.6.

Without their files HOLD_VERSION, today's nodes must give the recorded answers and end with equal digests, also if one node starts
late. versions_test.py starts them with those files.
"""

import pathlib

import three_nodes
from crashed import versions_of
from node import eventually
from unsigned import Json

HELD = 28


def record(programs: pathlib.Path, data: pathlib.Path) -> Json:
    expected = three_nodes.record(programs, data, hold=HELD)
    assert expected["version"] == HELD, expected["version"]
    return expected


def check(programs: pathlib.Path, data: pathlib.Path, expected: Json, clock: dict[str, str]) -> None:
    for hold in data.glob("*/HOLD_VERSION"):
        hold.unlink()
    for late in three_nodes.late_nodes():
        with three_nodes.opened(programs, data, expected, clock, late) as nodes:
            eventually("the version rises", lambda: all(min(versions_of(node)) > expected["version"] for node in nodes))
            three_nodes.check_all_agree(nodes, expected)
