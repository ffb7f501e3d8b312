"""The example under load, with a real Prometheus that has the shipped alerts. Only their times are shortened."""

import concurrent.futures
import contextlib
import json
import re
import subprocess
import threading
import urllib.parse

from stack import ENDS_WITH_US, ROOT, eventually, request

RULES = (ROOT / "cluster/monitoring/hybrid_alerts.yml").read_text(encoding="utf-8")
WINDOW = "4s"
JOBS = {"pair": "fastpath-pair", "app": "proposals"}  # By the dashboard's variables.


class Prometheus:
    def __init__(self, stack):
        self.port, folder = stack.port + 8, stack.data / "prometheus"
        folder.mkdir()
        rules = re.sub(r"\[\d+[mh]\]", f"[{WINDOW}]", re.sub(r"for: \d+m", "for: 1s", RULES))
        (folder / "rules.yml").write_text(rules, encoding="utf-8")
        (folder / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "500ms", "evaluation_interval": "500ms"}, "rule_files": ["rules.yml"],
            "scrape_configs": [{"job_name": JOBS[job], "static_configs": [{"targets": [f"127.0.0.1:{stack.port + port}"]}]}
                               for job, port in (("pair", 5), ("app", 6))]}), encoding="utf-8")
        with open(folder / "log", "wb") as log:
            self._process = subprocess.Popen([*ENDS_WITH_US, "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
                                              f"--web.listen-address=127.0.0.1:{self.port}"], cwd=folder, stderr=log)
        eventually("Prometheus is ready", lambda: request(self.port, "GET", "/-/ready").status == 200)
        eventually("Prometheus has both jobs", lambda: len(self.ask("query", query="up == 1")["result"]) == 2)

    def ask(self, path, **parameters):
        return request(self.port, "GET", f"/api/v1/{path}?{urllib.parse.urlencode(parameters)}").body["data"]

    def firing(self):
        """The summary of each alert that fires, by its name."""
        return {alert["labels"]["alertname"]: alert["annotations"]["summary"]
                for alert in self.ask("alerts")["alerts"] if alert["state"] == "firing"}

    def stop(self):
        self._process.kill()
        self._process.wait()


@contextlib.contextmanager
def repeating(work, threads=1, pause_s=0.02):
    stop = threading.Event()

    def repeat():
        while not stop.wait(pause_s):
            work()
    with concurrent.futures.ThreadPoolExecutor(threads) as pool:
        running = [pool.submit(repeat) for _ in range(threads)]
        try:
            yield
        finally:
            stop.set()
    for each in running:
        each.result()
