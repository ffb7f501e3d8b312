"""A pair, a mirror and a trigger that ran on the host "forgotten", and then with edited settings on the host "current".

Today's programs must know that the first host's settings are outdated, and that the second one's are in force. Since
2027-01-02 the second host has had other settings before those. A mirror and a trigger that start with them on a new host must wait.
"""

import contextlib
import json
import os
import pathlib
import subprocess
from collections.abc import Iterable, Iterator

from daemon import harness
from mirrors import Mirror
from node import TIMEOUT_S, Node, free_ports
from trigger import TABLE, Webhook, catch_up
from unsigned import Json, start_node
from worker import Worker

HOSTS = {"forgotten": 100, "current": 200, "new": 150}  # Each host has its number in all its settings.
RECORDED_HOSTS = ("forgotten", "current")
PAIR_FILE = """
[postgres]
url = "host=127.0.0.1 dbname=postgres user=pair"
slot = "shop"
[fastpath]
endpoints = ["{endpoint}"]
[http]
listen = "127.0.0.1:{port}"
[[mapping]]
name = "notes"
from = "public.notes"
key = {{ id = "{{id}}" }}
attributes = {{ words{number} = "words" }}
protect = false
"""


def each_host(node: Node, hosts: Iterable[str] = RECORDED_HOSTS) -> Iterator[str]:
    """A place is a host's name with a path, so both must be the same in every run."""
    for host in hosts:
        node.variables.update(RELEASE_HOST=host, STATE_DIRECTORY="")
        with contextlib.chdir("/"):
            yield host


def start_pair(node: Node, host: str, postgres_port: int, *arguments: str) -> subprocess.Popen[str]:
    below = node.data.with_name(host)
    if not below.exists():
        below.mkdir()
        (below / "pair.toml").write_text(PAIR_FILE.format(endpoint=node.endpoint, port=free_ports(1), number=HOSTS[host]), encoding="utf-8")
    return subprocess.Popen(
        ["setpriv", "--pdeathsig=KILL", node.programs / "fastpath-pair", *arguments, "--config=/proc/self/cwd/pair.toml"], cwd=below,
        env={**os.environ, **node.variables, "PGPORT": str(postgres_port)}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def run_mirror(mirror: Mirror, host: str, number: int) -> str:
    """Returns its status after the takeover."""
    worker = mirror.start(f"--write-units={number}")
    worker.wait_until("it holds the lease", lambda: f"{host}/{worker.process.pid}" in str(mirror.status()))
    worker.wait_until("it follows", lambda: mirror.status()["state"] == "following")
    status = str(mirror.status())
    worker.stop()
    return status


def start_trigger(node: Node, webhook: Webhook, number: int) -> Worker:
    return webhook.start_trigger(node, "mail", "--filter", json.dumps({"dynamodb": {"Keys": {"id": {"S": [str(number)]}}}}))


def record(programs: pathlib.Path, data: pathlib.Path) -> Json:
    node = start_node(programs, data, LD_PRELOAD=str(programs / "librelease_shifted_clock.so"))
    mirror, webhook = Mirror(node, TABLE), Webhook()
    mirror.create_source({"a": 1})
    postgres = harness.Postgres(data.with_name("postgres"), free_ports(1))
    postgres.run("CREATE TABLE notes (id int PRIMARY KEY, words text)")
    for host in each_host(node):
        daemon = start_pair(node, host, postgres.port, "run")
        for number in (HOSTS["new"], HOSTS[host]) if host == "current" else (HOSTS[host],):
            run_mirror(mirror, host, number)
            worker = start_trigger(node, webhook, number)
            worker.wait_until("it is healthy", lambda: worker.health()[0] == 200)
            catch_up(node, worker, "mail")
            worker.stop()
        waited = start_pair(node, host, postgres.port, "wait", f"--timeout={TIMEOUT_S}")
        assert waited.wait() == 0, waited.communicate()
        daemon.terminate()
        daemon.communicate()
    postgres.stop()
    node.kill()
    return {"outdated": "forgotten", "waiting": ["new"]}


def check(programs: pathlib.Path, data: pathlib.Path, expected: Json, clock: dict[str, str]) -> None:
    node = start_node(programs.resolve(), data, **clock)
    mirror, webhook, no_postgres = Mirror(node, TABLE), Webhook(), free_ports(1)
    for host in each_host(node):
        outdated = host == expected["outdated"]
        for said in (start_pair(node, host, no_postgres, "status").communicate()[0], run_mirror(mirror, host, HOSTS[host])):
            assert ("outdated" in said) == outdated, f"{host}: {said}"
        worker = start_trigger(node, webhook, HOSTS[host])
        if outdated:
            worker.wait_until("it stays out", lambda: "--filter" in worker.health()[1])
        else:
            catch_up(node, worker, "mail")
        worker.stop()
    for host in each_host(node, expected.get("waiting", [])):
        assert "--rollback-after" in (said := run_mirror(mirror, host, HOSTS[host])), said
        worker = start_trigger(node, webhook, HOSTS[host])
        worker.wait_until("it waits", lambda: "waits" in worker.health()[1])
        worker.stop()
    node.kill()
