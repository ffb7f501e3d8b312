"""Gives each machine a network namespace, as tests/fault/network.cc does. The year's own namespace routes between them."""

import contextlib
import subprocess
from collections.abc import Iterable, Iterator

ROUTER = "127.1.0.1"

# With a filter of reverse paths, a rule for one direction would drop the other one too.
_EVERY_NAMESPACE = """
for devices in all default; do
  echo 1 >/proc/sys/net/ipv4/conf/$devices/route_localnet
  echo 0 >/proc/sys/net/ipv4/conf/$devices/rp_filter
done
ip link set lo up
ip address del 127.0.0.1/8 dev lo
ip address add 127.0.0.1/32 dev lo
"""


def _run(script: str, *prefix: str) -> None:
    subprocess.run([*prefix, "sh", "-ec", script], check=True)


def start_router() -> None:
    if subprocess.check_output(["ip", "link", "show", "up"]):
        raise SystemExit("this network is in use; bench/year makes a new one")
    _run(f"{_EVERY_NAMESPACE} ip address add {ROUTER}/32 dev lo; echo 1 >/proc/sys/net/ipv4/ip_forward")


def add_host(number: int) -> str:
    """Returns its address. The file ADDRESS.network is its namespace."""
    host, gateway = f"127.1.{number}.2", f"127.1.{number}.1"
    _run(f"touch {host}.network")
    _run(_EVERY_NAMESPACE, "unshare", f"--net={host}.network")
    _run(f"""ip link add name to{number} type veth peer name eth0 netns ./{host}.network
             ip address add {gateway}/24 dev to{number} scope global
             ip link set to{number} up""")
    _run(f"""ip address add {host}/24 dev eth0 scope global
             ip link set eth0 up
             ip route add 127.1.0.0/16 via {gateway}""", "nsenter", f"--net={host}.network")
    return host


def change_alias(host: str, verb: str, last_part: int) -> str:
    """Adds or deletes a further address of the machine, and returns it."""
    alias = f"{host.rpartition('.')[0]}.{last_part}"
    _run(f"ip address {verb} {alias}/24 dev eth0 scope global", "nsenter", f"--net={host}.network")
    return alias


@contextlib.contextmanager
def dropped(senders: Iterable[str], receiver: str) -> Iterator[None]:
    for sender in senders:
        _run(f"ip rule add priority 100 from {sender} to {receiver} blackhole")
    yield
    _run("ip rule flush priority 100")
