"""One side of a round of bench/layouts. Its cluster, its table and its backup are made when a case first needs them."""

import base64
import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import time
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from year_parts.tools import ROOT, await_port, from_tests, launch

NODES = 3
NO_SPLITS = "[split]\nmanual = true\n"
BACKUPS = "s3://bench/backups"
PATIENCE_S = 540  # The longest timeout of the command line.


@dataclass
class Setting:
    programs: pathlib.Path
    items: int
    value_bytes: int
    seconds: int
    round_trip_ms: int


def timed(cluster: Any, *words: object) -> float:
    """Returns the seconds that a command of `fastpath` takes."""
    began = time.monotonic()
    cluster.fastpath("--timeout", str(PATIENCE_S), *words)
    return time.monotonic() - began


class Layout:
    """Its processes and its folder last until `stack` closes."""

    def __init__(self, setting: Setting, groups: int, folder: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self.setting, self.groups, self.folder, self._stack = setting, groups, folder, stack
        folder.mkdir()
        stack.callback(shutil.rmtree, folder)

    def start(self, name: str, config: str = "") -> Any:
        cluster = from_tests("support/regions").Region(self.setting.programs, self.folder / name, NODES, self.groups, secure=False)
        self._stack.callback(cluster.kill)
        cluster.config_file.write_text(NO_SPLITS + config, encoding="utf-8")
        cluster.start()
        return cluster

    def import_items(self, cluster: Any, table: str, expires_s: int = 0) -> float:
        """Returns the seconds of the import."""
        file = self.folder / "items.json"
        with file.open("w", encoding="utf-8") as lines:
            for number in range(self.setting.items):
                value = base64.b64encode(os.urandom(self.setting.value_bytes * 3 // 4)).decode()
                print(f'{{"id":"{number}","twin":"t{number}","expires":{expires_s},"v":"{value}"}}', file=lines)
        return timed(cluster, "import", "--quiet", table, file)

    def generate(self, cluster: Any, *words: object) -> bytes:
        """Runs the load generator, and returns its output."""
        options = ("--endpoints", cluster.endpoint, "--keys", self.setting.items, "--value-bytes", self.setting.value_bytes, *words)
        return subprocess.check_output([self.setting.programs / "fastpath-bench", *map(str, options)])

    @cached_property
    def loaded(self) -> tuple[Any, float]:
        """A cluster with the table `items`, and the seconds of its import."""
        cluster = self.start("cluster")
        cluster.fastpath("table", "create", "items", "--partition-key", "id:S")
        return cluster, self.import_items(cluster, "items")

    @cached_property
    def backed_up(self) -> tuple[Any, float]:
        """That cluster, and the seconds of its backup to BACKUPS."""
        cluster, _ = self.loaded
        port = from_tests("support/node").free_ports(1)
        launch(self._stack, str(self.folder / "s3"), "setpriv", "--pdeathsig=KILL", sys.executable, "-B",
               ROOT / "bench/backup_parts/far_s3.py", port, self.setting.round_trip_ms)
        await_port(port)
        cluster.variables["AWS_ENDPOINT_URL_S3"] = f"http://127.0.0.1:{port}"
        return cluster, timed(cluster, "backup", "create", BACKUPS, "--rate", "0", "--quiet")
