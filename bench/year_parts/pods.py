"""Lets the machines act as pods: a node advertises a name, whose address changes at each restart.

The balancer and Prometheus keep the machine's first address, as Kubernetes tells them a pod's new one at once.
"""

import contextlib
import pathlib
import ssl
import threading
import time
import urllib.request
from collections.abc import Iterator

from . import network
from .machines import CONFIG, Machines
from .tools import eventually, from_tests

OLD, NEW = 10, 11  # The last part of a pod's address.
MIN_READY_S = 5  # As in kubernetes.yaml.


def _name(host: str) -> str:
    return f"pod{host.split('.')[2]}.year.test"


class Pods:
    def __init__(self, machines: Machines, names: dict[str, str], lag_s: float) -> None:
        self._machines, self._names, self._lag_s = machines, names, lag_s
        self._tls = ssl.create_default_context(cafile=machines.ca_file)

    def replace(self, host: str) -> None:
        """The steps of a StatefulSet, with the manifest's stop hook. The next pod follows when this one is ready."""
        self._machines.fastpath("cluster rolling-restart --dry-run")
        self._machines.systemctl(host, "stop")
        network.change_alias(host, "del", OLD)
        learn = threading.Timer(self._lag_s, self._names.update, [{_name(host): network.change_alias(host, "add", NEW)}])
        learn.start()
        self._machines.systemctl(host, "start")
        eventually(f"{host} is ready", lambda: self._is_ready(host))
        time.sleep(MIN_READY_S)

    def _is_ready(self, host: str) -> bool:
        with contextlib.suppress(OSError), urllib.request.urlopen(f"https://{host}:7402/readyz", timeout=3, context=self._tls):
            return True
        return False


def _restart_with(machines: Machines, configurations: dict[str, str]) -> None:
    for host, text in configurations.items():
        (machines.folder / host / CONFIG).write_text(text, encoding="utf-8")
    machines.fastpath("cluster rolling-restart")
    machines.await_health()


def _with_name(host: str, configuration: str) -> str:
    for port in (7400, 7401):
        configuration = configuration.replace(f'= "{host}:{port}"', f'= "0.0.0.0:{port}"')
    return f'{configuration}\n[advertise]\nclient = "{_name(host)}:7400"\npeer = "{_name(host)}:7401"\n'


@contextlib.contextmanager
def as_pods(machines: Machines, lag_s: float) -> Iterator[Pods]:
    """The other events know nodes by their addresses, so they get them back."""
    before = {host: (machines.folder / host / CONFIG).read_text(encoding="utf-8") for host in machines.hosts}
    with from_tests("support/name_server").NameServer(pathlib.Path.cwd(), network.ROUTER) as server:
        for host in machines.hosts:
            server.names[_name(host)] = network.change_alias(host, "add", OLD)
            machines.certs(f"node {host} {host} {_name(host)}")
            machines.copy_tls_file(f"{host}.crt", host, "node.crt")
        _restart_with(machines, {host: _with_name(host, text) for host, text in before.items()})
        yield Pods(machines, server.names, lag_s)
        _restart_with(machines, before)
