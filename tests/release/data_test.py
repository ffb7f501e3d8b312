#!/usr/bin/env python3
"""Data of a release opens.

usage: data_test.py BIN

Each release has two archives of one node's folder: stopped.tar.xz after a clean stop, killed.tar.xz after
kill -9. A node of today starts on each and finds exactly the tables of tables.json and the items of items/, takes
writes, and finds all of it again after another kill. Then it gets two more nodes, which copy what it has, and leaves.
"""

import json
import pathlib
import signal
import sys
import tarfile

from node import Node, folder, releases


class Expected:
    def __init__(self, release):
        self.tables = json.loads((release / "tables.json").read_text(encoding="utf-8"))
        self.items = {path.stem: path.read_text(encoding="utf-8").splitlines()
                      for path in (release / "items").iterdir()}

    def check(self, node):
        """Compares all tables and items. `table describe` may have gained fields since the release."""
        for name, table in self.tables.items():
            now = node.tables()[name]
            assert table == {key: now.get(key) for key in table}, f"table {name}: {now}"
        assert set(node.tables()) == set(self.tables)
        for table, items in self.items.items():
            assert node.items(table) == sorted(items), f"items of {table}: {node.items(table)}"

    def write(self, node):
        """Changes one item of each table."""
        for table, items in self.items.items():
            item = {**json.loads(items[0]), "written": {"S": "today"}}
            items[0] = json.dumps(item, sort_keys=True, separators=(",", ":"), ensure_ascii=False)
            node.fastpath("--typed", "item", "put", table, items[0], "--if-exists")


def check(programs, release, archive, below):
    with tarfile.open(release / archive) as packed:
        packed.extractall(below)
    node = Node(programs, below / "node1")
    expected = Expected(release)
    expected.check(node)
    expected.write(node)
    expected.check(node)
    node.end(signal.SIGKILL)
    node.start()
    expected.check(node)
    return node, expected


def check_replacement(programs, node, expected, below):
    """Nodes that join receive all the data."""
    others = [Node(programs, below / f"node{number}", f"--seed=127.0.0.1:{node.port + 1}") for number in (2, 3)]
    node.wait_for_cluster(3)
    node.end()
    expected.check(others[0])
    expected.write(others[1])
    expected.check(others[0])
    for other in others:
        other.end(signal.SIGKILL)


def main():
    programs = pathlib.Path(sys.argv[1])
    for release in releases():
        for archive in ("stopped.tar.xz", "killed.tar.xz"):
            with folder() as below:
                node, expected = check(programs, release, archive, below)
                if archive.startswith("killed"):
                    check_replacement(programs, node, expected, below)
                else:
                    node.end()
            print(f"{release.name}: {archive}")


if __name__ == "__main__":
    main()
