#!/usr/bin/env python3
"""The regions of a release continue their global table and their encrypted archive.

usage: sites_test.py BIN SHIFTED_CLOCK

Both regions of sites.tar.xz were killed with writes that the other lacks. sites.json has the items on which they must agree,
and those that the first region's archive had at some seconds. It may also have commands with their answers.
"""

import json
import os
import pathlib
import sys
import time

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
from node import eventually, folder  # noqa: E402
from recorded import check_answer, releases, unpack  # noqa: E402
from sites import ARCHIVE_WAIT_S, archived_items, archives_of, await_moment, start_sites  # noqa: E402


def check_global_table(regions, expected):
    table, items = expected["table"], expected["merged"]
    assert regions.converged(table) == items, regions.converged(table)
    # The amounts differ. With equal ones the regions would agree before either had the other's increment.
    for amount, region in zip((1, 2), regions):
        region.fastpath("item", "increment", table, "n", "--by", str(amount), "--key", json.dumps(items[0]["id"]))
    assert regions.converged(table) == [{**items[0], "n": items[0]["n"] + 3}, *items[1:]], regions.converged(table)
    regions[0].fastpath("region", "verify", table)
    for answer in expected.get("answers", []):
        check_answer(answer, regions[0].run(*answer["run"]))


def check_archive(region, expected, shift_s):
    """The recorded archive gets today's writes, without a gap."""
    table = expected["table"]
    today = await_moment(region, table, shift_s)
    eventually(lambda: region.fastpath("cluster", "status"), lambda: region.run("cluster", "status", "--strict").returncode == 0,
               ARCHIVE_WAIT_S, interval_s=0.5)
    assert [len(archive["spans"]) for archive in archives_of(region)] == [1], archives_of(region)
    for moment in expected["moments"]:
        assert archived_items(region, table, moment["second"]) == moment["items"], moment
    region.fastpath("backup", "restore", region.data / "backup", "--at", "latest", "--table", f"{table}=restored")
    assert region.items("restored") == today["items"], region.items("restored")


def main():
    for release in releases():
        if not (release / "sites.json").exists():
            continue
        expected = json.loads((release / "sites.json").read_text(encoding="utf-8"))
        shift_s = expected["ended_s"] - int(time.time())
        os.environ.update(LD_PRELOAD=sys.argv[2], RELEASE_CLOCK_SHIFT_S=str(shift_s))
        with folder() as below:
            unpack(release / "sites.tar.xz", below)
            with start_sites(pathlib.Path(sys.argv[1]), below / "sites") as regions:
                check_global_table(regions, expected)
                check_archive(regions[0], expected, shift_s)
        print(f"{release.name}: sites.tar.xz")


if __name__ == "__main__":
    main()
