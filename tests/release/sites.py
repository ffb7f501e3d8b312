"""The two regions of a release's sites.tar.xz. Each has one node, and its own folder of encrypted archives and backups."""

import json
import time

from node import eventually
from recorded import json_lines
from regions import Regions

SETTINGS = """
[log]
segment_bytes = 1048576
[gateway]
insecure_no_auth = true
[backup]
folder = "{data}/backup"
master_keys_file = "{data}/../master.keys"
archive_interval_ms = 500
"""
ARCHIVE_WAIT_S = 180


def start_sites(programs, sites):
    """The folder `sites` has the file master.keys, and may have the regions' data."""
    regions = Regions(programs, sites, settings=SETTINGS)
    for region in regions:
        region.variables["FASTPATH_MASTER_KEYS"] = str(sites / "master.keys")
    return regions


def archived_items(region, table, second):
    """Waits until the region's archive has this second, and returns the items in the order of Region.items."""
    def export():
        return region.run("export", "--quiet", table, "-", "--at", f"@{second}", "--archive", region.data / "backup")

    done = eventually(lambda: export().stderr, lambda: (done := export()).returncode == 0 and done, ARCHIVE_WAIT_S, interval_s=0.5)
    return json_lines("\n".join(sorted(done.stdout.splitlines())))


def await_moment(region, table, shift_s=0):
    """Waits until the archive has the table's present items, and returns them with their second."""
    moment = {"second": int(time.time()) + shift_s + 2, "items": region.items(table)}
    found = archived_items(region, table, moment["second"])
    assert found == moment["items"], f"the archive has {found}, not {moment}"
    return moment


def archives_of(region):
    return json.loads(region.fastpath("--json", "backup", "windows", region.data / "backup"))
