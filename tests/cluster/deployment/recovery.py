"""`fastpathd recover` on replicas that ended at different times, and on wrong folders.

Each group has one replica here. So an early copy of one node and a late copy of the other put some groups behind.
"""

import json
import os
import shutil
import signal

from place import BIN, SMALL_LOG, Node, eventually, suspend

ITEMS = 60


def start(place, name, *arguments, groups=3, **variables):
    node = Node(BIN, place.folder / name, f"--groups={groups}", "--replication-factor=1", "--memory-share=1/16",
                "--config", place.folder / "node.toml", *arguments, **variables)
    place.callback(node.end, signal.SIGKILL)
    place.environment["FASTPATH_ENDPOINTS"] = node.endpoint
    return node


def create(place, table):
    place.fastpath(f"table create {table} --partition-key id:N")
    place.fastpath(f"import {table} items.jsonl")


def copy_as_after_a_crash(place, nodes, suffix):
    for name, node in nodes.items():
        suspend(node.process.pid)
        shutil.copytree(node.data, place.folder / f"{name}_{suffix}")
        node.process.send_signal(signal.SIGCONT)


def make_copies(place):
    (place.folder / "node.toml").write_text(SMALL_LOG)
    (place.folder / "items.jsonl").write_text("".join(f'{{"id":{number},"kind":"x"}}\n' for number in range(ITEMS)))
    first = start(place, "first")
    second = start(place, "second", f"--seed=127.0.0.1:{first.port + 1}")
    place.fastpath(f"cluster add {second.endpoint}")
    on_first = place.status()["groups"][0]["leader_node"] == 1
    nodes = dict(zip(("meta", "other") if on_first else ("other", "meta"), (first, second)))
    for table in ("indexed", "deleted", "renewed"):
        create(place, table)
    assert "in use" in place.sh("fastpathd recover --from first --data none", code=2)
    copy_as_after_a_crash(place, nodes, "early")
    place.fastpath("table add-index indexed by_kind --partition-key kind:S")
    for table in ("deleted", "renewed"):
        place.fastpath(f"table delete {table}")
    place.fastpath("table create renewed --partition-key id:N")
    create(place, "later")
    copy_as_after_a_crash(place, nodes, "late")
    for node in nodes.values():
        node.end(signal.SIGKILL)


def recovered(place, name, sources):
    """The numbers of items in the tables `indexed` and `later`. Every table must work in every group."""
    place.sh(f"fastpathd recover --data {name} --from {sources}")
    node = start(place, name)
    tables = sorted(table["name"] for table in json.loads(place.fastpath("--json table list")))
    assert tables == ["indexed", "later", "renewed"], (name, tables)
    for table in tables:
        place.fastpath(f"table wait {table}")
    assert node.items("renewed") == [], name
    counts = len(node.items("indexed")), len(node.items("later"))
    assert len(place.fastpath("item scan indexed --index by_kind").splitlines()) == counts[0], name
    place.fastpath("import later items.jsonl")
    create(place, "deleted")
    node.end(signal.SIGKILL)
    return counts


def the_newest_replicas_and_tables_win(place):
    make_copies(place)
    checksums = "find ./*_early ./*_late -type f | sort | xargs cksum"
    before = place.sh(checksums)
    assert recovered(place, "whole", "meta_early other_late meta_late other_early") == (ITEMS, ITEMS)
    meta_behind = recovered(place, "meta_behind", "meta_early other_late")
    groups_behind = recovered(place, "groups_behind", "meta_late other_early")
    kept = groups_behind[1]
    assert 0 < kept < ITEMS and (meta_behind, groups_behind) == ((ITEMS, ITEMS - kept), (ITEMS, kept))
    assert recovered(place, "half", "meta_late --empty-lost-groups") == (kept, kept)
    for code, message, arguments in (
            (1, "--empty-lost-groups", "meta_late --data none"), (1, "meta group", "other_late --data none"),
            (2, "belongs to cluster", "meta_late whole --data none"), (2, "holds no store", "nowhere --data none"),
            (2, "exists", "meta_late other_late --data meta_late"), (2, "--data", "meta_late other_late"),
            (0, "other_late", "meta_late other_late --data none --dry-run")):
        assert message in place.sh(f"fastpathd recover --from {arguments}", code=code), arguments
    assert not (place.folder / "none").exists() and place.sh(checksums) == before
    shutil.rmtree(place.folder / "half/engine")
    ports = " ".join(f"--{name}-listen 127.0.0.1:0" for name in ("client", "peer", "http", "gateway"))
    assert "the engine is empty" in place.sh(f"fastpathd --data half {ports}", code=1)
    assert "put its engine back" in place.sh("fastpathd recover --from half --data none", code=2)


def lost_groups_get_the_shift_of_log_time(place):
    (place.folder / "node.toml").write_text(SMALL_LOG)
    start(place, "first", LD_PRELOAD=os.environ["FASTPATH_SHIFTED_CLOCK"], RELEASE_CLOCK_SHIFT_S="28800").end()
    first = start(place, "first")
    assert "repaired" in place.fastpath("cluster repair-time")
    place.fastpath("table create offers --partition-key id:N --ttl until --stream keys")
    second = start(place, "second", f"--seed=127.0.0.1:{first.port + 1}")
    place.fastpath(f"cluster add {second.endpoint}")
    survivor = "first" if place.status()["groups"][0]["leader_node"] == 1 else "second"
    for node in (first, second):
        node.end(signal.SIGKILL)
    printed = place.sh(f"fastpathd recover --data new --from {survivor} --empty-lost-groups 2>&1")
    assert "LOST" in printed, printed
    node = start(place, "new")
    place.fastpath("table wait offers")
    for number in range(12):
        place.fastpath(f"""item put offers '{{"id":{number}}}' --ttl 3600""")
    assert len(node.items("offers")) == 12


def a_split_that_one_group_knows_is_completed(place):
    (place.folder / "node.toml").write_text(SMALL_LOG)
    (place.folder / "items.jsonl").write_text("".join(f'{{"id":{number}}}\n' for number in range(ITEMS)))
    (place.folder / "more.jsonl").write_text("".join(f'{{"id":{ITEMS + number}}}\n' for number in range(ITEMS)))
    nodes = [start(place, "node1", groups=1)]
    place.fastpath("table create shop --partition-key id:N --stream keys")
    place.fastpath("import shop items.jsonl")
    copy_as_after_a_crash(place, {"whole": nodes[0]}, "early")
    place.fastpath("cluster split 1 --force")
    eventually("the group has split", lambda: len(place.status()["groups"]) == 3)
    place.fastpath("import shop more.jsonl")
    for name in ("node2", "node3"):
        nodes.append(start(place, name, f"--seed=127.0.0.1:{nodes[0].port + 1}"))
        place.fastpath(f"cluster add {nodes[-1].endpoint}")
    meta, upper, lower = (f"node{group['leader_node']}" for group in place.status()["groups"])  # By id.
    assert len({meta, upper, lower}) == 3
    for node in nodes:
        node.end(signal.SIGKILL)

    def items_from(name, sources):
        assert "100001" in place.sh(f"fastpathd recover --data {name} --from {sources}"), name
        node = start(place, name)
        place.fastpath("table wait shop")
        items = len(node.items("shop"))
        for file in ("items", "more"):
            place.fastpath(f"import shop {file}.jsonl")
        assert len(node.items("shop")) == 2 * ITEMS, name
        node.end(signal.SIGKILL)
        return items

    assert items_from("only_meta", f"whole_early {meta}") == ITEMS
    assert items_from("only_parent", f"whole_early {lower}") > ITEMS
    with_child = items_from("only_child", f"whole_early {upper}")
    with_both = items_from("both_halves", f"whole_early {lower} {upper}")
    assert ITEMS < with_child < with_both == 2 * ITEMS
    assert 0 < items_from("lost_parent", f"{meta} {upper} --empty-lost-groups") < with_child


SCENARIOS = [the_newest_replicas_and_tables_win, lost_groups_get_the_shift_of_log_time,
             a_split_that_one_group_knows_is_completed]
