"""Prometheus with the unchanged rules of cluster/monitoring, and the history of its alerts."""

import contextlib
import json
import math
import pathlib
import threading
import time
import urllib.parse
import urllib.request
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from .tools import ROOT, eventually, launch

ADDRESS = "127.0.0.1:9090"
INTERVAL_S = 2
JOBS = ("node", "pair", "trigger")


@dataclass
class Alert:
    """One period in which a rule's condition held. Times are monotonic."""

    name: str
    wait_s: float  # The rule's `for`.
    began: float
    ended: float = math.inf
    fired: bool = False


def _ask(path: str, **parameters: str) -> Any:
    with urllib.request.urlopen(f"http://{ADDRESS}/api/v1/{path}?{urllib.parse.urlencode(parameters)}") as answer:
        return json.load(answer)["data"]


def by_host(query: str) -> dict[str, float]:
    return {each["metric"]["instance"].partition(":")[0]: float(each["value"][1]) for each in _ask("query", query=query)["result"]}


def watch(job: str, targets: Iterable[str]) -> None:
    """Sets a job's targets, also while Prometheus runs."""
    new = pathlib.Path("prometheus/new")
    new.parent.mkdir(exist_ok=True)
    new.write_text(json.dumps([{"targets": list(targets)}]), encoding="utf-8")
    new.rename(f"prometheus/{job}.json")


class Prometheus:
    """A thread keeps `alerts` current until the stack ends."""

    def __init__(self, stack: contextlib.ExitStack, ca_file: str) -> None:
        self.alerts: list[Alert] = []
        jobs = [{"job_name": f"fastpath-{job}", "scheme": "https" if job == "node" else "http", "tls_config": {"ca_file": ca_file},
                 "file_sd_configs": [{"files": [f"{job}.json"]}]} for job in JOBS]
        pathlib.Path("prometheus/config.yml").write_text(json.dumps({
            "global": {"scrape_interval": f"{INTERVAL_S}s", "evaluation_interval": f"{INTERVAL_S}s"},
            "rule_files": [str(ROOT / "cluster/monitoring/*_alerts.yml")], "scrape_configs": jobs}), encoding="utf-8")
        launch(stack, "prometheus", "nice", "prometheus", "--config.file=prometheus/config.yml", "--storage.tsdb.path=prometheus/data",
               f"--web.listen-address={ADDRESS}", GOMAXPROCS="1")
        eventually("Prometheus has metrics", self._has_metrics)
        self._ending = threading.Event()
        thread = threading.Thread(target=self._follow)
        thread.start()
        stack.callback(thread.join)
        stack.callback(self._ending.set)

    @staticmethod
    def _has_metrics() -> bool:
        with contextlib.suppress(OSError):
            return bool(by_host("fastpath_replicas"))
        return False

    def _follow(self) -> None:
        waits = {rule["name"]: rule["duration"] for group in _ask("rules", type="alert")["groups"] for rule in group["rules"]}
        standing: dict[str, Alert] = {}
        while not self._ending.wait(INTERVAL_S / 2):
            seen = {f"{each['labels']} {each['activeAt']}": each for each in _ask("alerts")["alerts"]}
            for key in standing.keys() - seen.keys():
                standing.pop(key).ended = time.monotonic()
            for key, each in seen.items():
                if key not in standing:
                    name = each["labels"]["alertname"]
                    standing[key] = Alert(name.removeprefix("Fastpath"), waits[name], time.monotonic())
                    self.alerts.append(standing[key])
                standing[key].fired |= each["state"] == "firing"
