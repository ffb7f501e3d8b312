"""The cases of bench/layouts. Each yields the name of its work, and the items a second."""

import contextlib
import json
import os
import pathlib
import shutil
import time
from collections.abc import Callable, Iterator
from concurrent import futures
from typing import Any

from layout_parts.layout import BACKUPS, NO_SPLITS, NODES, PATIENCE_S, Layout, timed
from year_parts.tools import from_tests

Figures = Iterator[tuple[str, float]]
LEAST_CACHE_BYTES = 1 << 20
DEFAULT_GROUPS = 2


def rate_of(what: str, count: Callable[[], float], total: int) -> float:
    """Waits until `count` reaches `total`. The time runs from the last look that found nothing done."""
    began = time.monotonic()
    deadline = began + PATIENCE_S
    while (done := count()) < total:
        if time.monotonic() > deadline:
            raise SystemExit(f"only {done:.0f} of {total} items were {what} within {PATIENCE_S} s")
        if not done:
            began = time.monotonic()
        time.sleep(0.1)
    return total / (time.monotonic() - began)


def imports(layout: Layout) -> Figures:
    _, seconds = layout.loaded
    yield "import", layout.setting.items / seconds


def backup(layout: Layout) -> Figures:
    _, seconds = layout.backed_up
    yield "backup", layout.setting.items / seconds


def restore(layout: Layout) -> Figures:
    cluster, _ = layout.backed_up
    yield "restore", layout.setting.items / timed(cluster, "backup", "restore", BACKUPS, "--table", "items=copy", "--quiet")


def fill(layout: Layout) -> Figures:
    cluster, _ = layout.loaded
    yield "fill of an index", layout.setting.items / timed(cluster, "table", "add-index", "items", "by_twin", "--partition-key", "twin:S")


def purged(cluster: Any) -> float:
    lines = (line for place in range(NODES) for line in cluster.ask("/metrics", place=place)[1].splitlines())
    return sum(float(line.split()[1]) for line in lines if line.startswith("fastpath_purged_items_total "))


def purge(layout: Layout) -> Figures:
    cluster, import_s = layout.loaded
    cluster.fastpath("table", "create", "expiring", "--partition-key", "id:S", "--ttl", "expires")
    expires_s = int(time.time() + 1.5 * import_s + 2)
    layout.import_items(cluster, "expiring", expires_s)
    time.sleep(max(0, expires_s - time.time()))
    early = int(purged(cluster))
    if early > layout.setting.items / 2:
        raise SystemExit("most items were purged before their import ended; keep the machine idle")
    yield "purge", rate_of("purged", lambda: purged(cluster) - early, layout.setting.items - early)


def applied(cluster: Any) -> dict[int, list[int]]:
    """The last entry that each replica has applied, by the group."""
    groups = json.loads(cluster.fastpath("--json", "cluster", "status"))["groups"]
    return {group["group"]: [replica.get("applied", 0) for replica in group["replicas"]] for group in groups}


def return_s(cluster: Any) -> float:
    """Starts the missing node, and returns the seconds until it has applied all that the others had."""
    goals, began = applied(cluster), time.monotonic()

    def caught_up() -> bool:
        return all(len(now) == NODES and min(now) >= max(goals[group]) for group, now in applied(cluster).items())

    cluster.launch()
    from_tests("support/node").eventually("the node has caught up", caught_up, timeout_s=PATIENCE_S)
    seconds = time.monotonic() - began
    cluster.start()  # The next case needs a settled cluster.
    return seconds


def rebuild(layout: Layout) -> Figures:
    cluster, _ = layout.loaded
    cluster.nodes[-1].end()
    shutil.rmtree(cluster.data / f"node{NODES}")
    yield "a node catches up from nothing", layout.setting.items / return_s(cluster)


def catch_up(layout: Layout) -> Figures:
    cluster, _ = layout.loaded
    cluster.fastpath("table", "create", "missed", "--partition-key", "id:S")
    cluster.nodes[-1].end()
    layout.import_items(cluster, "missed")
    yield "a node catches up after an absence", layout.setting.items / return_s(cluster)


def drop_cached_pages(folder: pathlib.Path) -> None:
    for path in folder.glob("node*/engine/*.sst"):
        with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def memory(layout: Layout) -> Figures:
    setting = layout.setting
    eighth = max(LEAST_CACHE_BYTES, setting.items * setting.value_bytes // 8)
    cluster = layout.start("small", f"[engine]\nmemtable_bytes = {eighth}\nblock_cache_bytes = {eighth}\n")
    layout.generate(cluster, "--prepare", "only", "--prepare-lanes", 1024)
    with futures.ThreadPoolExecutor(1) as pool:
        for kind, share in (("reads", 1), ("writes", 0)):
            run = pool.submit(layout.generate, cluster, "--prepare", "no", "--read-share", share, "--seconds", setting.seconds,
                              "--warmup", 1, "--output", "json")
            while futures.wait([run], timeout=0.1).not_done:
                drop_cached_pages(cluster.data)
            yield f"{kind} beyond memory", json.loads(run.result())[kind]["per_second"]
    cluster.kill()


def merged(region: Any, name: str) -> int:
    status = json.loads(region.run("--json", "region", "status", name).stdout or "{}")
    return sum(copy.get("link", {}).get("merged", 0) for table in status.get("tables", []) for copy in table["regions"])


def link(layout: Layout) -> Figures:
    """The first region has its items before the second joins. Automatic groups split once it knows of that peer."""
    setting = layout.setting
    groups, config = (None, "") if layout.groups == DEFAULT_GROUPS else (layout.groups, NO_SPLITS)
    with from_tests("support/regions").Regions(setting.programs, layout.folder, round_trip_ms=setting.round_trip_ms, nodes=NODES,
                                               groups=groups, settings=config, late=True) as regions:
        east, west = regions
        east.fastpath("table", "create", "items", "--partition-key", "id:S")
        layout.import_items(east, "items")
        yield "a late region's first join", setting.items / timed(east, "region", "add", "--quiet", "items", west.name)
        regions.create("missed", "--partition-key", "id:S")
        regions.cut()
        layout.import_items(east, "missed")
        regions.heal()
        yield "a region catches up", rate_of("merged", lambda: merged(west, "missed"), setting.items)


# The backup and the rebuild copy all data, so they come before the cases that add some.
CASES = {"import": imports, "backup": backup, "rebuild": rebuild, "restore": restore, "fill": fill, "purge": purge,
         "catch-up": catch_up, "memory": memory, "link": link}
