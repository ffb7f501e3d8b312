"""PostgreSQL with a standby and a failover slot, and two daemons of the pair. app/side_caller.js uses their tables."""

import contextlib
import json
import pathlib
import urllib.request
from collections.abc import Iterator
from typing import Any

from . import alerts
from .machines import Machines
from .tools import await_port, eventually, from_tests, programs

POSTGRES_PORTS = (5432, 5433)
DAEMON_PORTS = (7490, 7491)
CONFIG = """
[postgres]
url = "host=127.0.0.1,127.0.0.1 port={ports[0]},{ports[1]} dbname=postgres user=pair"
[fastpath]
endpoints = {endpoints}
key_file = "{key_file}"
[http]
listen = "127.0.0.1:{port}"
[[mapping]]
name = "customers"
from = "public.customers"
key = {{ id = "{{id}}" }}
protect = true
fresh = true
[[mapping]]
name = "notes"
from = "public.notes"
key = {{ id = "{{id}}" }}
write_behind = {{ saves = "saves" }}
protect = false
"""
TABLES = """
CREATE TABLE customers (id integer PRIMARY KEY, n integer NOT NULL, name text);
INSERT INTO customers SELECT id, 1, md5(id::text) FROM generate_series(0, {rows} - 1) id;
CREATE TABLE notes (id integer PRIMARY KEY, title text, saves integer,
  row_id uuid NOT NULL DEFAULT gen_random_uuid(), draft_version bigint NOT NULL DEFAULT 0);
INSERT INTO notes SELECT id, 'a note' FROM generate_series(0, 99) id;
SELECT pg_create_physical_replication_slot('standby');
"""
PAGES_MAPPING = """
[[mapping]]
name = "pages"
query = "SELECT g.id, g.n, p.name FROM pages g JOIN products p ON p.id = g.product_id"
key = { id = "{id}" }
protect = true
fresh = true
"""
PAGES_TABLES = """
CREATE TABLE products (id integer PRIMARY KEY, name text);
INSERT INTO products VALUES (0, 'quiet'), (1, 'flooding');
CREATE TABLE pages (id integer PRIMARY KEY, n integer NOT NULL, product_id integer);
INSERT INTO pages SELECT id, 1, (id >= {quiet})::integer FROM generate_series(0, {quiet} + {flooded} - 1) id;
CREATE INDEX ON pages (product_id);
ANALYZE products, pages;
"""


class Pairing:
    def __init__(self, stack: contextlib.ExitStack, machines: Machines, installed: pathlib.Path, rows: int) -> None:
        pair = from_tests("client/hybrid/pair")
        self.primary = pair.Postgres(pathlib.Path("postgres1"), POSTGRES_PORTS[0])
        self.primary.run(TABLES.format(rows=rows))
        self._standby = pair.Postgres(pathlib.Path("postgres2"), POSTGRES_PORTS[1], self.primary)
        stack.callback(self._standby.stop)
        stack.callback(self.primary.stop)
        self._standby.run(f"""ALTER SYSTEM SET primary_conninfo = 'host=127.0.0.1 port={self.primary.port} user=pair dbname=postgres';
            ALTER SYSTEM SET primary_slot_name = standby; ALTER SYSTEM SET hot_standby_feedback = on;
            ALTER SYSTEM SET sync_replication_slots = on; SELECT pg_reload_conf()""")
        self.primary.run("ALTER SYSTEM SET synchronized_standby_slots = standby; SELECT pg_reload_conf()")
        machines.fastpath("key create pair --read '*' --write '*' --manage '*' --project '*' --out pair.key")
        self.daemons: dict[int, Any] = {}  # By their ports.
        for port in DAEMON_PORTS:
            file = pathlib.Path(f"pair{port}.toml").resolve()
            file.write_text(CONFIG.format(ports=POSTGRES_PORTS, endpoints=json.dumps(machines.endpoints()), port=port,
                                          key_file=machines.folder / "pair.key"), encoding="utf-8")
            self.daemons[port] = pair.Daemon(file, file.with_suffix(".log"), installed)
            stack.callback(self.daemons[port].kill)
            self.start(port)
        alerts.watch("pair", (f"127.0.0.1:{port}" for port in DAEMON_PORTS))
        self.wait()

    def start(self, port: int) -> None:
        self.daemons[port].start()
        await_port(port)

    def wait(self) -> None:
        self.daemons[DAEMON_PORTS[0]].do("wait", "--timeout=60", *(f"--ask=127.0.0.1:{port}" for port in DAEMON_PORTS))

    @staticmethod
    def active_last() -> list[int]:
        def active(port: int) -> bool:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as page:
                return b"\nfastpath_pair_active 1" in page.read()
        return sorted(DAEMON_PORTS, key=active)

    def deploy(self) -> None:
        for port in self.active_last():
            self.daemons[port].end()
            self.daemons[port].programs = programs()
            self.start(port)
        self.wait()

    def add_pages(self, quiet: int, flooded: int) -> None:
        """The first pages show product 0, and the others product 1."""
        self.primary.run(PAGES_TABLES.format(quiet=quiet, flooded=flooded))
        for daemon in self.daemons.values():
            daemon.config.write_text(daemon.config.read_text(encoding="utf-8") + PAGES_MAPPING, encoding="utf-8")
        eventually("the pages are copied", lambda: any(daemon.said("mapping_live mapping=pages") for daemon in self.daemons.values()))
        self.wait()

    def await_failover_slot(self) -> None:
        def synchronised() -> bool:
            self.primary.run("UPDATE customers SET n = n + 1 WHERE id = 0; SELECT pg_log_standby_snapshot()")
            return bool(self._standby.run("SELECT slot_name FROM pg_replication_slots WHERE synced AND NOT temporary"))
        eventually("the standby has the pair's slot", synchronised)

    def switch_over(self) -> None:
        self.primary.stop()
        self._standby.run("SELECT pg_promote()")
        self.primary = self._standby
        self.wait()

    def mismatches(self, acknowledged: int, begun: int) -> Iterator[str]:
        """The arguments count the saves of drafts."""
        def saves() -> int:
            return int(self.primary.run("SELECT coalesce(sum(saves), 0) FROM notes"))
        with contextlib.suppress(AssertionError):
            eventually("PostgreSQL has all drafts", lambda: saves() >= acknowledged)
        if not acknowledged <= saves() <= begun:
            yield f"PostgreSQL has {saves()} saves of drafts; {begun} were made, and {acknowledged} acknowledged"
        self.wait()
        verified = self.daemons[DAEMON_PORTS[0]].run("verify", "--strict")
        if verified.returncode:
            yield f"fastpath-pair verify: {verified.stdout}{verified.stderr}"
