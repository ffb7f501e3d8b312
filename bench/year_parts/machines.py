"""Fastpath's machines, which the package's scripts and the manual's commands set up, with S3 and the manual's HAProxy."""

import contextlib
import itertools
import json
import os
import pathlib
import re
import sys

from . import alerts, network
from .tools import PATIENCE_S, ROOT, await_port, eventually, from_tests, launch, programs

BALANCER = "https://localhost:443"
DATA = "var/lib/fastpath"
CONFIG = "etc/fastpath/fastpathd.toml"
S3_PORT = 9000
SETTINGS = f"""
[backup]
folder = "s3://company/fastpath"
[s3]
endpoint = "http://{network.ROUTER}:{S3_PORT}"
region = "us-east-1"
credentials_file = "../s3.credentials"
"""


class Machines:
    """Three nodes serve once it is constructed. `hosts` are the members. Commands run in `folder`, as the administrator."""

    def __init__(self, stack: contextlib.ExitStack, installed: pathlib.Path) -> None:
        self._numbers = itertools.count(1)
        self._runbook = from_tests("cluster/deployment/runbook")
        self._balancer = from_tests("cluster/balancer_manual").BalancerManual("haproxy", self._adapt_balancer)
        self._place = stack.enter_context(from_tests("cluster/deployment/place").Place())
        self.folder: pathlib.Path = self._place.folder
        self.hosts = [self.new_host() for _ in range(3)]
        self._first_hosts = list(self.hosts)
        self._etc = self.folder / self.hosts[0] / "etc/fastpath"
        self.ca_file = os.environ["FASTPATH_TLS_CA"] = os.environ["NODE_EXTRA_CA_CERTS"] = str(self._etc / "authority/ca.crt")
        stack.callback(os.environ.pop, "NODE_EXTRA_CA_CERTS")  # Node.js would warn that the file is gone.
        self._place.environment.update(
            PATH=f"{pathlib.Path(__file__).with_name('stand_ins')}:{self._place.environment['PATH']}", FASTPATH_MEMORY_SHARE="1/6",
            SHIM=str(programs() / "libfastpath_disk_shim.so"), FASTPATH_TLS_CA=self.ca_file, FASTPATH_KEY_FILE=str(self._etc / "admin.key"))
        self.s3 = launch(stack, "s3", sys.executable, "-B", ROOT / "bench/backup_parts/far_s3.py", S3_PORT, 30, network.ROUTER)
        self.sh(r"umask 077; printf '[default]\naws_access_key_id = year\naws_secret_access_key = year\n' >s3.credentials")
        for host in self.hosts:
            self.prepare(host, installed)
            self.systemctl(host, "start")
        self.certs("node balancer")
        self.sh(f"cd {self._etc}/authority; cat balancer.crt balancer.key >dynamodb.pem")
        self._list_members()
        self.await_health()
        pathlib.Path("haproxy.cfg").write_text(self._balancer.configuration(), encoding="utf-8")
        launch(stack, "haproxy", "haproxy", "-db", "-f", "haproxy.cfg")
        await_port(443)

    def sh(self, script: str) -> str:
        return str(self._place.sh(script))

    def fastpath(self, arguments: str) -> str:
        return self.sh(f"fastpath --timeout {PATIENCE_S} {arguments}")

    def follow(self, page: str, heading: str, **variables: str) -> None:
        """Runs the commands of a section of the manual, as they stand."""
        self._runbook.follow(self._place, heading, page, ALL=" ".join(self.hosts), **variables)

    def systemctl(self, host: str, verb: str) -> None:
        self.sh(f"ssh {host} systemctl {verb} fastpathd")

    def certs(self, arguments: str) -> None:
        self.sh(f"fastpath-make-certs {self._etc}/authority {arguments}")

    def copy_tls_file(self, name: str, host: str, there: str) -> None:
        self.sh(f"cd {host}/etc/fastpath/tls; cp -p {self._etc}/authority/{name} new; mv new {there}")

    def signal(self, host: str, number: int) -> None:
        os.kill(int((self.folder / host / "pid").read_text(encoding="utf-8")), number)

    def endpoints(self) -> list[str]:
        return [f"{host}:7400" for host in self.hosts]

    def await_health(self) -> None:
        self.fastpath(f"cluster wait --nodes {len(self.hosts)}")

    def busiest(self) -> str:
        """The machine with the most leaders."""
        leaders = alerts.by_host('fastpath_replicas{role="leader"}')
        return max(self.hosts, key=lambda host: leaders.get(host, 0))

    def new_host(self) -> str:
        return network.add_host(next(self._numbers))

    def prepare(self, host: str, installed: pathlib.Path) -> None:
        """The node is not started. It gets the package's configuration in place of the tests' small one."""
        self._runbook.prepare(self._place, self._first_hosts, host)
        packaged = (ROOT / "cluster/package/fastpathd.toml").read_text(encoding="utf-8")
        (self.folder / host / CONFIG).write_text(
            f"seeds = {json.dumps([f'{seed}:7401' for seed in self.hosts if seed != host])}\n"
            f"bootstrap = {json.dumps(host == self._first_hosts[0])}\n"
            + packaged.replace("127.0.0.1", host).replace(f"/{DATA}", DATA).replace('"warn"', '"info"') + SETTINGS, encoding="utf-8")
        (self.folder / host / "node.log").symlink_to(pathlib.Path(f"{host}.log").resolve())
        self.install(host, installed)

    def install(self, host: str, installed: pathlib.Path) -> None:
        self.sh(f"ln -sfn '{installed}' {host}/bin")

    def announce(self, host: str) -> None:
        """Tells the balancer and Prometheus of a new member."""
        self._balancer.add(host, host)
        eventually("the balancer finds the new node ready", lambda: self._balancer.passes_checks(host))
        self.hosts.append(host)
        self._list_members()

    def forget(self, host: str) -> None:
        self._balancer.remove(host)
        self.hosts.remove(host)
        self._list_members()

    def _list_members(self) -> None:
        self._place.environment["FASTPATH_ENDPOINTS"] = ",".join(self.endpoints())
        alerts.watch("node", (f"{host}:7402" for host in self.hosts))

    def _adapt_balancer(self, text: str) -> str:
        text = re.sub(r"\bdb(\d)\b", lambda name: self._first_hosts[int(name[1]) - 1], text)
        return text.replace("/etc/haproxy", f"{self._etc}/authority").replace("bind :", "bind 127.0.0.1:")
