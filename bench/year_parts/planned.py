"""The planned events, by the manual's commands."""

import json
import time

from .alerts import by_host
from .phases import PLANNED, PLANNED_FOR_PAIR
from .pods import as_pods
from .tools import eventually, programs
from .world import World

FILES_ARE_READ_S = 3  # The manual promises two seconds.
OLD_SECRET_S = 10
SPLIT_GROUPS = 4
NAMES_LAG_S = 25  # CoreDNS keeps an answer for up to 30 s.


def upgrade(world: World) -> None:
    machines = world.machines
    with world.stage.phase("upgrade of the nodes", PLANNED):
        machines.follow("UPGRADING.md", "Hold the version")
        for host in machines.hosts:
            machines.install(host, programs())
        machines.follow("UPGRADING.md", "Install")
    with world.stage.phase("upgrade made final", PLANNED):
        machines.follow("UPGRADING.md", "Make it final")
    with world.stage.phase("upgrade of pair and trigger", PLANNED_FOR_PAIR):
        world.pairing.deploy()
        world.trigger.deploy()


def restart(world: World) -> None:
    with world.stage.phase("rolling restart", PLANNED):
        world.machines.fastpath("cluster rolling-restart")


def rollout(world: World) -> None:
    with as_pods(world.machines, NAMES_LAG_S) as pods:
        with world.stage.phase("rollout with late names", PLANNED):
            for host in reversed(world.machines.hosts):
                pods.replace(host)
            world.machines.await_health()
        world.stage.end_event()


def secrets(world: World) -> None:
    machines = world.machines
    with world.stage.phase("new certificates", PLANNED):
        for host in machines.hosts:
            machines.certs(f"node {host} --new-key")
            for kind in ("key", "crt"):
                machines.copy_tls_file(f"{host}.{kind}", host, f"node.{kind}")
        time.sleep(FILES_ARE_READ_S)
        for host in machines.hosts:
            machines.certs(f"revoke-old {host}")
        for host in machines.hosts:
            machines.copy_tls_file("ca.crl", host, "ca.crl")
        time.sleep(FILES_ARE_READ_S)
    with world.stage.phase("new access keys", PLANNED):
        for name in ("pair", "mailer", "shop"):
            machines.fastpath(f"key replace {name} --keep-old {OLD_SECRET_S}s --out new.key && mv new.key {name}.key")
        world.pass_key()
        time.sleep(OLD_SECRET_S)


def nodes(world: World) -> None:
    machines = world.machines
    new, old = machines.new_host(), machines.busiest()
    machines.prepare(new, programs())
    with world.stage.phase("node added", PLANNED):
        machines.follow("RUNBOOK.md", "Grow", NEW=new)
        machines.announce(new)
    with world.stage.phase("old node drained and removed", PLANNED):
        machines.fastpath(f"cluster drain {old}:7400")
        machines.follow("RUNBOOK.md", "Shrink", NODE=old)
        machines.forget(old)


def splits(world: World) -> None:
    with world.stage.phase(f"{SPLIT_GROUPS} splits", PLANNED):
        for _ in range(SPLIT_GROUPS):
            groups = [each for each in json.loads(world.machines.fastpath("--json cluster status"))["groups"] if each["group"]]
            widest = max(groups, key=lambda each: int(each["last_bucket"] - each["first_bucket"]))
            world.machines.fastpath(f"cluster split {widest['group']}")


def index(world: World) -> None:
    with world.stage.phase("new index", PLANNED):
        world.machines.fastpath("table add-index proposals by_title --partition-key title:S --include author")


def backup(world: World) -> None:
    with world.stage.phase("backup and restore", PLANNED):
        world.machines.fastpath("backup create backups")
        world.machines.fastpath("backup restore backups --table proposals=proposals_before")


def expiry(world: World) -> None:
    def purged() -> float:
        return sum(by_host("fastpath_purged_items_total").values())

    machines, count = world.machines, 2 * world.items
    sessions = (json.dumps({"id": number, "expires": int(time.time())}) for number in range(count))
    (machines.folder / "sessions.json").write_text("\n".join(sessions), encoding="utf-8")
    machines.fastpath("table create sessions --partition-key id:N")
    machines.fastpath("import sessions sessions.json")
    before = purged()
    with world.stage.phase(f"expiry of {count:,} items", PLANNED):
        machines.fastpath("table update sessions --ttl expires --yes")
        eventually("the items are purged", lambda: purged() >= before + 0.99 * count)  # A change of leader may lose some counts.


def deploy(world: World) -> None:
    with world.stage.phase("deploy of the pair", PLANNED_FOR_PAIR):
        world.pairing.deploy()


def migration(world: World) -> None:
    with world.stage.phase("migration", PLANNED_FOR_PAIR):
        world.pairing.primary.run("ALTER TABLE customers ALTER n TYPE bigint, ADD plan text DEFAULT 'free'")
        world.pairing.wait()


def switchover(world: World) -> None:
    world.pairing.await_failover_slot()
    with world.stage.phase("PostgreSQL's switchover", PLANNED_FOR_PAIR):
        world.pairing.switch_over()


def flood(world: World) -> None:
    pairing, count = world.pairing, world.items * 5 // 2
    pairing.add_pages(world.items, count)
    world.read_fresh("pages")  # Only the quiet ones.
    for name, sql in ((f"one row reaches {count:,} pages", "UPDATE products SET name = 'renamed' WHERE id = 1"),
                      (f"UPDATE of {count:,} joined rows", "UPDATE pages SET n = n + 1 WHERE product_id = 1")):
        with world.stage.phase(name, PLANNED):
            pairing.primary.run(sql)
            pairing.wait()
    world.stage.end_event()
    world.read_fresh("customers")


EVENTS = (upgrade, restart, rollout, secrets, nodes, splits, index, backup, expiry, deploy, migration, switchover, flood)
