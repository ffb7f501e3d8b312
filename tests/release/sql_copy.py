"""A killed node, and a dump of the PostgreSQL that has SQL copies of its tables. The journals have writes that the copies lack.

Today's daemon must go on at the recorded positions, without copying a table again. A reader's view, index and rights must last.
The database must get today's routines, also while a report is open. Each copy must go on leaving out the same attributes.
"""

import contextlib
import json
import pathlib
import re
import subprocess
from collections.abc import Iterator

from daemon import harness
from node import TIMEOUT_S, Node, free_ports
from unsigned import Json, call, put_numbers, start_node

TABLES = ("sales", "Odd-name")
SECTIONS = '[sql.table.sales]\nkeys = [{ pk = "*" }]\nleave = ["address.street"]\nkeep = ["token_type"]\n'
READER = """
CREATE VIEW totals AS SELECT pk, fastpath_sql.number(item->'n') AS n FROM fastpath_sql.sales;
CREATE INDEX by_time ON fastpath_rows.sales (fastpath_sql.time(item->'at'));
GRANT USAGE ON SCHEMA fastpath_sql TO analyst;
GRANT SELECT ON totals, fastpath_sql.status TO analyst;
"""
# A dump gives the tables new oids, for which the daemon would copy them again.
AS_IF_UNMOVED = """
SET fastpath.writes_rows = on;
UPDATE fastpath_rows."$copies" SET rows_oid = to_regclass('fastpath_rows.' || quote_ident(relation));
"""


@contextlib.contextmanager
def start_postgres(data: pathlib.Path) -> Iterator[harness.Postgres]:
    postgres = harness.Postgres(data.with_name("postgres"), free_ports(1))
    try:
        postgres.run("CREATE ROLE analyst")
        yield postgres
    finally:
        postgres.stop()


@contextlib.contextmanager
def copying(node: Node, postgres: harness.Postgres, sections: str) -> Iterator[harness.Daemon]:
    """The copies are current when the block begins."""
    below = node.data.parents[1]
    daemon = harness.Daemon(below / "pair.toml", below / "pair.log", node.programs)
    daemon.config.write_text(f'[postgres]\nurl = "host=127.0.0.1 port={postgres.port} dbname=postgres user=pair"\n[http]\nlisten = ""\n'
                             f'[fastpath]\nendpoints = ["{node.endpoint}"]\n[sql]\ntables = {json.dumps(TABLES)}\n{sections}',
                             encoding="utf-8")
    daemon.start()
    try:
        daemon.do("wait", "--timeout", str(TIMEOUT_S))
        yield daemon
    finally:
        daemon.kill()


def record(programs: pathlib.Path, data: pathlib.Path) -> Json:
    data.mkdir()
    node = start_node(programs, data / "node")
    port = node.ports["gateway"]
    node.fastpath("table", "create", TABLES[0], "--partition-key", "id:S")
    node.fastpath("table", "create", TABLES[1], "--partition-key", "id:N", "--sort-key", "part:B")
    put_numbers(port, TABLES[0], {"scanned": 1, "changed": 1, "deleted": 1})
    call(port, "PutItem", TableName=TABLES[1], Item={"id": {"N": "-1.5"}, "part": {"B": "AP8="}, "tags": {"SS": ["nul\0"]}})
    with start_postgres(data) as postgres:
        with copying(node, postgres, SECTIONS) as daemon:
            put_numbers(port, TABLES[0], {"replayed": 2})
            daemon.do("wait", "--timeout", str(TIMEOUT_S))
        postgres.run(READER)
        dump = subprocess.check_output([harness.PG_BIN / "pg_dump", "--no-owner", "-h", "127.0.0.1", "-p", str(postgres.port), "-U", "pair",
                                        "postgres"], text=True)
        (data / "postgres.sql").write_text(re.sub(r"(?m)^\\(un)?restrict .*\n", "", dump), encoding="utf-8")
    put_numbers(port, TABLES[0], {"changed": 3})
    node.fastpath("cluster", "split", "1", "--force")
    call(port, "TransactWriteItems", TransactItems=[{"Delete": {"TableName": TABLES[0], "Key": {"id": {"S": "deleted"}}}},
                                                    {"Put": {"TableName": TABLES[0], "Item": {"id": {"S": "added"}, "n": {"N": "4"}}}}])
    node.kill()
    for file in (node.log_file, data / "node.toml"):
        file.unlink()
    return {"totals": ["added|4", "changed|3", "replayed|2", "scanned|1"], "sections": SECTIONS}


def named_item(postgres: harness.Postgres) -> Json:
    return json.loads(postgres.run("CALL fastpath_sql.wait(); SELECT item FROM fastpath_sql.sales WHERE pk = 'named'"))


def check_copy_without_section(postgres: harness.Postgres, daemon: harness.Daemon) -> None:
    """A copy of 0.5 has all attributes, until its table gets a section."""
    assert named_item(postgres)["token"] == "secret"
    assert "is from 0.5" in daemon.run("status").stdout
    with daemon.config.open("a", encoding="utf-8") as file:
        file.write(f"[sql.table.{TABLES[0]}]\nleave_secrets = true\n")
    daemon.do("wait", "--timeout", str(TIMEOUT_S))
    assert "token" not in named_item(postgres)


def check(programs: pathlib.Path, data: pathlib.Path, expected: Json, clock: dict[str, str]) -> None:
    node = start_node(programs, data / "node", **clock)
    with start_postgres(data) as postgres:
        postgres.run((data / "postgres.sql").read_text(encoding="utf-8") + AS_IF_UNMOVED)
        postgres.run("SET fastpath.max_lag = '100 years'; "
                     "BEGIN; SELECT FROM totals, fastpath_sql.status; PREPARE TRANSACTION 'a report'")  # It keeps its locks.
        with copying(node, postgres, expected.get("sections", "")) as daemon:
            assert postgres.run("""SET standard_conforming_strings = off; SELECT fastpath_sql.time('"2026-01-02T03:04:05 6Z"')""") == ""
            put_numbers(node.ports["gateway"], TABLES[0], {"today": 5})
            totals = postgres.run(f"SET ROLE analyst; CALL fastpath_sql.wait('{TIMEOUT_S} s'); SELECT * FROM totals ORDER BY pk")
            assert totals.split() == [*expected["totals"], "today|5"], totals
            call(node.ports["gateway"], "PutItem", TableName=TABLES[0], Item={
                "id": {"S": "named"}, "token": {"S": "secret"}, "token_type": {"S": "kept"}, "address": {"M": {"street": {"S": "left"}}}})
            daemon.do("verify")
            assert postgres.run("SELECT to_regclass('fastpath_rows.by_time') IS NOT NULL") == "t"
            assert not daemon.said("sql_copy_begins"), "a table was copied again"
            if "sections" in expected:
                assert named_item(postgres) == {"id": "named", "token_type": "kept", "address": {}}, named_item(postgres)
            else:
                check_copy_without_section(postgres, daemon)
    node.kill()
