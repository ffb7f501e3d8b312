#!/usr/bin/env python3
"""Data of a release opens, and its backup restores.

usage: data_test.py BIN SHIFTED_CLOCK [all|sample|others]

The sample is for the short run: the newest release's backup and scenes. The default is all.

Each release has two archives of one node's folder: stopped.tar.xz after a clean stop, killed.tar.xz after
kill -9. A node of today starts on each and finds exactly the recorded state, takes writes, and finds all of it again
after another kill. Then it gets two more nodes, which copy what it has, and leaves.
Indexes of the old layout first migrate by themselves. After the clean stop every group splits twice, and the answers are still the same.
The stopped folder must also have the digests that its release has computed.

A new cluster restores backup.tar.xz, and finds the same state, without stream records and access keys.

Then come the release's scenes (scenes.py), such as transactions that were killed half-way.

Every run opens each release's folders, and restores its backup. Without FASTPATH_LONG, only the first two releases and the
last one go on to further nodes and splits. A scene then runs for the release that introduced it, and for the last one.
"""

import json
import pathlib
import signal
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import effort  # noqa: E402
from frames import Connection  # noqa: E402
from node import Node, folder  # noqa: E402
from old_layout_cluster import await_migration  # noqa: E402
from recorded import check_answer, clock_at, contains, json_lines, master_key_flags, releases, split_groups  # noqa: E402
from recorded import stored_digests, unpack  # noqa: E402
from scenes import SCENES, check_scene  # noqa: E402


class Expected:
    """The recorded state. The first release has only tables and items."""

    def __init__(self, release, restored=False):
        self.release, self.written, self.partitioned = release, False, restored or not split_groups(release)
        self.tables = json.loads((release / "tables.json").read_text(encoding="utf-8"))
        self.items = {path.stem: path.read_text(encoding="utf-8").splitlines()
                      for path in (release / "items").iterdir()}
        self.keys, self.answers, self.frames, self.variables = {}, [], [], {}
        if (release / "recording.json").exists():
            recording = json.loads((release / "recording.json").read_text(encoding="utf-8"))
            for table in self.tables.values():
                if restored and table.get("stream", {}).get("closed"):  # A restore leaves a closed stream out.
                    del table["stream"]
                if restored:
                    table.pop("earlier_streams", None)
            self.keys = recording["keys"]
            self.answers = [answer for answer in json_lines((release / "answers.jsonl").read_text(encoding="utf-8"))
                            if answer.get("in_backup") or not restored]
            self.frames = [release / "stored.txt"] if restored else [release / "sign_in.txt", release / "stored.txt"]
            if not restored and (release / "history.txt").exists():
                self.frames.append(release / "history.txt")
            self.variables = {**clock_at(recording["ended_s"], sys.argv[2]), **({} if restored else {"FASTPATH_KEY": self.keys["admin"]})}

    def check(self, node):
        """Compares all of the state. Commands may print more fields than at the release."""
        tables = node.tables()
        assert set(tables) == set(self.tables), f"tables: {sorted(tables)}"
        for name, table in self.tables.items():
            assert contains(tables[name], table), f"table {name}: {tables[name]}"
        for table, items in self.items.items():
            assert node.items(table) == sorted(items), f"items of {table}: {node.items(table)}"
        for answer in self.answers:
            key = {"FASTPATH_KEY": self.keys[answer["key"]] or None} if "key" in answer else {}
            check_answer(answer, node.run(*answer["run"], **key), more=self.written and answer.get("grows", False),
                         partitioned=self.partitioned)
        connection = Connection(node)
        for frames in self.frames:
            connection.check_file(frames)

    def write(self, node):
        """Changes one item of each table that takes writes."""
        self.written = True
        for table, items in self.items.items():
            if items and not self.tables[table].get("read_only"):
                item = {**json.loads(items[0]), "written": {"S": "today"}}
                items[0] = json.dumps(item, sort_keys=True, separators=(",", ":"), ensure_ascii=False)
                node.fastpath("--typed", "item", "put", table, items[0], "--if-exists")


def check_digests(programs, release, data):
    """Nodes of two releases compare their digests during an upgrade."""
    if (release / "digests.jsonl").exists():
        found = json_lines(stored_digests(programs, data))
        assert contains(found, json_lines((release / "digests.jsonl").read_text(encoding="utf-8"))), found


def check(programs, release, archive, below):
    unpack(release / archive, below)
    if archive.startswith("stopped"):
        check_digests(programs, release, below / "node1")
    expected = Expected(release)
    node = Node(programs, below / "node1", **expected.variables)
    await_migration(node)
    expected.check(node)
    expected.write(node)
    expected.check(node)
    node.end(signal.SIGKILL)
    node.start()
    expected.check(node)
    return node, expected


def check_replacement(programs, node, expected, below):
    """Nodes that join receive all the data."""
    others = [Node(programs, below / f"node{number}", f"--seed=127.0.0.1:{node.port + 1}", **expected.variables) for number in (2, 3)]
    node.wait_for_cluster(3)
    node.end()
    expected.frames = []  # They name the groups' first epoch, and need one node that leads all groups.
    expected.check(others[0])
    expected.write(others[1])
    expected.check(others[0])
    for other in others:
        other.end(signal.SIGKILL)


def check_indexes(node, expected):
    for name, table in expected.tables.items():
        if "indexes" in table:
            node.fastpath("cluster", "verify-index", name)


def check_splits(node, expected):
    """The recorded requests name groups, so they have postponed splits. Afterwards their ids are outdated."""
    expected.frames = []
    for _ in range(2):
        node.fastpath("cluster", "split", "--all", "--force")
        expected.write(node)
    expected.check(node)
    node.end(signal.SIGKILL)
    node.start()
    expected.check(node)


def check_refused_restore(node, below):
    """Another master key alone does not restore the backup. Returns the flags that do."""
    node.fastpath("master-key", "add", below / "keys")
    own, other = master_key_flags(below), ["--master-keys", below / "keys"]
    refused = node.run("backup", "restore", below / "backups", *other)
    advice = "needs the master key" if own else "--allow-unencrypted"
    assert refused.returncode == 1 and advice in refused.stderr and not node.tables(), refused.stderr
    return own or [*other, "--allow-unencrypted"]


def check_backup(programs, release, below):
    unpack(release / "backup.tar.xz", below)
    expected = Expected(release, restored=True)
    node = Node(programs, below / "node", "--groups=2", **expected.variables)
    for group in split_groups(release):  # stored.txt names the halves.
        node.fastpath("cluster", "split", str(group))
    node.fastpath("backup", "verify", below / "backups", *master_key_flags(below))
    node.fastpath("backup", "restore", below / "backups", *check_refused_restore(node, below))
    expected.check(node)
    node.end(signal.SIGKILL)


def check_folders(programs, release):
    for archive in ("stopped.tar.xz", "killed.tar.xz"):
        with folder() as below:
            node, expected = check(programs, release, archive, below)
            if not effort.LONG and release in releases()[2:-1]:
                node.end()
            elif archive.startswith("killed"):
                check_replacement(programs, node, expected, below)
            else:
                check_indexes(node, expected)
                check_splits(node, expected)
                node.end()
        print(f"{release.name}: {archive}")


def check_backup_and_scenes(programs, release):
    if (release / "backup.tar.xz").exists():
        with folder() as below:
            check_backup(programs, release, below)
        print(f"{release.name}: backup.tar.xz")
    for name in SCENES:
        having = [each for each in releases() if (each / f"{name}.json").exists()]
        if release in effort.amount(having[:1] + having[-1:], having):
            check_scene(programs, release, name, sys.argv[2])
            print(f"{release.name}: {name}.tar.xz")


def main():
    choice = " ".join(sys.argv[3:]) or "all"
    if len(sys.argv) < 3 or choice not in ("all", "sample", "others"):
        sys.exit(__doc__)
    checks = [(each, release) for release in releases() for each in (check_folders, check_backup_and_scenes)]
    for each, release in {"all": checks, "sample": checks[-1:], "others": checks[:-1]}[choice]:
        each(pathlib.Path(sys.argv[1]), release)


if __name__ == "__main__":
    main()
