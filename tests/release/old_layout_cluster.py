"""Three killed nodes with unequal log tails (three_nodes.py), whose global indexes have the layout from before splits.

Today's nodes must give the recorded answers and end with equal digests, also if one node starts late, and also after the
indexes have got today's layout.
"""

import pathlib

import three_nodes
from node import TIMEOUT_S
from unsigned import Json


def record(programs: pathlib.Path, data: pathlib.Path) -> Json:
    expected = three_nodes.record(programs, data, "--old-index-layout")
    assert not expected["partitioned"]
    return expected


def check(programs: pathlib.Path, data: pathlib.Path, expected: Json, clock: dict[str, str]) -> None:
    for late in three_nodes.late_nodes():
        with three_nodes.opened(programs, data, expected, clock, late) as nodes:
            nodes[0].fastpath("--timeout", str(TIMEOUT_S), "cluster", "enable-splits", "--yes", "--force")
            assert three_nodes.is_partitioned(nodes[0])
            three_nodes.check_all_agree(nodes, expected)
