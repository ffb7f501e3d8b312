"""A killed node that has founded a cluster with the default layout.

Today's node must keep its two groups, and remember that they are automatic: once it has a peer region, they split into 16.
"""

import json
import pathlib

from node import Node, eventually, free_ports
from unsigned import SMALL_FILES, Json, numbers_of, put_numbers


def start_node(programs: pathlib.Path, data: pathlib.Path, settings: str = "", **variables: str) -> Node:
    config = data.with_suffix(".toml")
    config.write_text(SMALL_FILES + settings, encoding="utf-8")
    return Node(programs, data, "--insecure-no-auth", "--host=recorded", "--config", config, **variables)


def data_groups_of(node: Node) -> int:
    return len(json.loads(node.ask("/status")[1])["replicas"]) - 1


def record(programs: pathlib.Path, data: pathlib.Path) -> Json:
    node, items = start_node(programs, data), {f"key{number}": number for number in range(32)}
    node.fastpath("table", "create", "books", "--partition-key", "id:S")
    put_numbers(node.ports["gateway"], "books", items)
    expected = {"groups": data_groups_of(node), "items": items}
    node.kill()
    return expected


def check(programs: pathlib.Path, data: pathlib.Path, expected: Json, clock: dict[str, str]) -> None:
    node = start_node(programs, data, **clock)
    assert numbers_of(node.ports["gateway"], "books") == expected["items"] and data_groups_of(node) == expected["groups"]
    node.kill()
    node = start_node(programs, data, f'[region]\nname = "east"\n[region.peers.west]\nendpoints = ["127.0.0.1:{free_ports(1)}"]\n', **clock)
    eventually(lambda: f"there are 16 groups, not {data_groups_of(node)}", lambda: data_groups_of(node) == 16)
    assert numbers_of(node.ports["gateway"], "books") == expected["items"]
    node.kill()
