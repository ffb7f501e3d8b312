"""Bad days of an archive, with real processes: its folder is absent, its files are unreadable, its cluster is cloned."""

import json
import math
import os
import shutil
import time

from place import eventually
from point_in_time import items_of, start, use

ALONE = ("--groups=1", "--replication-factor=1")


def warnings(place):
    return "\n".join(place.status()["warnings"])


def await_warning(place, *words):
    eventually(lambda: f"status has {words}: {warnings(place)}", lambda: all(word in warnings(place) for word in words))


def await_calm(place):
    eventually(lambda: f"status is clean: {warnings(place)}", lambda: "archive" not in warnings(place))


def put(place, *ids):
    """Returns a second that has these items."""
    for each in ids:
        place.fastpath(f"""item put shop '{{"id":{each}}}'""")
    second = math.ceil(time.time() + 0.1)
    time.sleep(second + 0.1 - time.time())
    return second


def archived(place, second):
    """Waits until the cluster's present archive has this second, and returns that archive."""
    def reached():
        owner = json.loads(place.fastpath("--json backup place"))["cluster"]
        return [each for each in json.loads(place.fastpath("--json backup windows archive")) if each["cluster"] == owner
                and each["spans"] and each["spans"][-1]["until"] >= time.strftime("%FT%TZ", time.gmtime(second))]
    return eventually(f"the archive reaches {second}", reached, timeout_s=120)[-1]


def restored(place, arguments):
    name = f"copy{time.monotonic_ns()}"
    place.fastpath(f"backup restore archive --table shop={name} {arguments}")
    return sorted(items_of(place, name))


def open_shop(place, node):
    use(place, node)
    place.fastpath("table create shop --partition-key id:N --recovery 1d")
    archived(place, 0)
    second = put(place, 1)
    archived(place, second)
    return second


def a_late_mount_and_a_wrong_date_delete_nothing(place):
    node = start(place, "node", *ALONE)
    first = open_shop(place, node)
    node.end()
    mount, share = place.folder / "archive", place.folder / "share"
    mount.rename(share)
    mount.mkdir()
    node.start()
    second = put(place, 2)
    await_warning(place, "archive of table shop", "is not mounted")
    assert "\nfastpath_archive_warnings 0\n" not in node.ask("/metrics")[1]
    time.sleep(2)  # The archiver's news reach the node's next report.
    assert "--recovery off" in place.sh("fastpath table delete shop", code=1)
    share.rename(mount)  # This fails if the node has written there.
    archived(place, second)
    await_calm(place)
    place.fastpath("backup base shop")
    assert not [line for line in node.log().splitlines() if "new backup" in line and "info" not in line.lower()]

    node.end()
    node = start(place, "node", *ALONE, LD_PRELOAD=os.environ["FASTPATH_SHIFTED_CLOCK"], RELEASE_CLOCK_SHIFT_S=str(30 * 86400))
    use(place, node)
    wrong = put(place, 3)
    archived(place, wrong + 30 * 86400)
    assert (restored(place, f"--at @{first}"), restored(place, f"--at @{second}")) == ([1], [1, 2])
    assert "cannot be restored" in place.sh(f"fastpath backup verify archive --at @{wrong}", code=1)
    assert restored(place, "--at latest") == [1, 2, 3]


def a_clone_leaves_the_archive_to_its_original(place):
    original = start(place, "node", *ALONE)
    open_shop(place, original)
    original.end()
    shutil.copytree(original.data, place.folder / "clone")
    original = start(place, "node", *ALONE)  # At another address, since a clone that reaches its original does not serve.
    use(place, original)
    ours = archived(place, put(place, 2))["cluster"]
    backup = json.loads(place.fastpath("--json backup create backups"))["path"]
    use(place, start(place, "clone", *ALONE))
    assert "another history" in place.fastpath("backup create backups --keep 1 2>&1")
    place.fastpath(f"backup verify {backup}")
    assert "two histories" in place.sh("fastpath backup restore backups --table shop=guessed", code=1)
    await_warning(place, "table shop is from another history")
    theirs = archived(place, put(place, 3))["cluster"]
    place.fastpath("backup acknowledge")
    await_calm(place)

    use(place, original)
    assert archived(place, put(place, 4))["cluster"] == ours != theirs
    assert "archive" not in warnings(place)
    assert "--cluster" in place.sh("fastpath backup verify archive --at latest", code=1)
    assert [restored(place, f"--at latest --cluster {each}") for each in (ours, theirs)] == [[1, 2, 4], [1, 3]]


def a_node_with_its_own_folder_is_named_and_a_lost_place_is_replaced(place):
    first = start(place, "first", *ALONE)
    open_shop(place, first)
    second = start(place, "second", "--replication-factor=1", f"--seed=127.0.0.1:{first.port + 1}", folder="own")
    await_warning(place, "node 2 does not find the archives' place")
    second.end()
    assert not (place.folder / "own").exists()
    second.arguments = [place.folder / "archive" if each == place.folder / "own" else each for each in second.arguments]
    second.start()
    await_calm(place)

    (place.folder / "archive/archives").rename(place.folder / "lost")
    await_warning(place, "cannot continue the archive of table shop")
    place.fastpath("backup place --new")
    archived(place, put(place, 2))
    await_calm(place)
    assert restored(place, "--at latest") == [1, 2]


def a_base_under_a_dropped_key_is_replaced(place):
    keys = place.folder / "keys"
    place.fastpath("master-key add keys --name dropped")
    place.environment["FASTPATH_MASTER_KEYS"] = str(keys)
    node = start(place, "node", *ALONE, "--master-keys", keys)
    open_shop(place, node)
    place.fastpath("master-key add keys --name kept")
    place.fastpath("master-key use keys kept")
    node.end()
    node.start()
    archived(place, put(place, 2))
    node.end()
    keys.write_text("".join(line for line in keys.read_text().splitlines(True) if "dropped" not in line))
    node.start()
    await_warning(place, "archive of table shop", "key dropped")
    assert archived(place, put(place, 3))["state"] == "damaged"
    assert restored(place, "--at latest") == [1, 2, 3]
    place.fastpath("backup acknowledge")
    await_calm(place)


SCENARIOS = [a_late_mount_and_a_wrong_date_delete_nothing, a_clone_leaves_the_archive_to_its_original,
             a_node_with_its_own_folder_is_named_and_a_lost_place_is_replaced, a_base_under_a_dropped_key_is_replaced]
