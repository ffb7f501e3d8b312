"""A killed node and a dump of PostgreSQL, from a pair with default settings that was killed during a repair.

`letters` is live. It has a pending, a held and an ended draft. `memos` has left the publication for a moment, in which Bob's row took
the key of Ann's. Its repair has begun, but has copied no row. Its drafts are written, pending, or differ from their columns.

Today's daemon must finish the repair. No row or item may get another row's draft, and no pending
draft may be lost.
"""

import json
import pathlib
import shutil

from daemon import SLOT, Daemon, adopt, dump_postgres, harness, start_postgres, state_of
from node import Node, eventually
from recorded import json_lines
from unsigned import Json, start_node

TABLES = ("letters", "memos")
SCHEMA = "".join(f"CREATE TABLE {table} (id bigint PRIMARY KEY, author text, body text, {harness.ID_COLUMNS});\n" for table in TABLES)
PAIR_FILE = """[postgres]
url = "host=127.0.0.1 port=$postgres_port dbname=postgres user=pair"
slot = "shop"
publication = "shop_tables"
[fastpath]
endpoints = ["$endpoint"]
[http]
listen = "$listen"
""" + "".join(f"""[[mapping]]
name = "{table}"
from = "public.{table}"
key = {{ id = "{{id}}" }}
write_behind = {{ body = "body" }}
""" for table in TABLES)
REUSE = "DELETE FROM {0} WHERE id = {1}; INSERT INTO {0} VALUES ({1}, 'bob', 'new');"


def outcome(node: Node, postgres: harness.Postgres, daemon: Daemon) -> Json:
    """Lets the daemon finish its work. Returns the rows, which must equal the items, and the drafts that no row has got."""
    with daemon:
        daemon.catch_up()
        daemon.do("owed", "--wait")
        for table in TABLES:
            items = sorted(json_lines(node.fastpath("export", "--quiet", table, "-")), key=lambda item: item["id"])
            rows = f"SELECT id, author, body, row_id AS fastpath_row, draft_version AS fastpath_saved FROM {table}"
            assert items == json.loads(postgres.run(f"SELECT json_agg(t ORDER BY id) FROM ({rows}) t")), items
        return {**{table: postgres.run(f"SELECT id, author, body FROM {table} ORDER BY id").splitlines() for table in TABLES},
                "ended": sorted(f"{each['table']} {each['key']['id']['N']}: {each['values']['body']['S']}"
                                for each in json_lines(daemon.do("owed", "--ended")))}


def kill_amid_repair(node: Node, postgres: harness.Postgres, daemon: Daemon) -> None:
    def save(table: str, key: int, body: str) -> None:
        node.fastpath("item", "update", table, "--key", str(key), "--set", f'body="{body}"')

    postgres.run("".join(f"INSERT INTO {table} SELECT n, 'ann', 'old' FROM generate_series(1, 5) n;" for table in TABLES))
    with daemon:
        daemon.catch_up()
        for table, key in (("letters", 1), ("memos", 1), ("memos", 3), ("memos", 5)):
            save(table, key, "written")
        daemon.do("owed", "--wait")
    save("letters", 3, "held")
    save("letters", 4, "ended")
    save("memos", 4, "private")
    postgres.run(REUSE.format("letters", 3) + "DELETE FROM letters WHERE id = 4")
    postgres.run(f"BEGIN; ALTER PUBLICATION shop_tables DROP TABLE memos; {REUSE.format('memos', 3)} {REUSE.format('memos', 4)}"
                 "DELETE FROM memos WHERE id = 5; ALTER PUBLICATION shop_tables ADD TABLE memos; COMMIT")
    postgres.run("BEGIN; SELECT pg_current_xact_id(); PREPARE TRANSACTION 'delays copies'")
    daemon.start()
    eventually("the repair begins", lambda: daemon.metric("mappings_repairing") == 1)
    eventually("the letters' drafts are listed", lambda: len(daemon.do("owed", "--ended", "letters").splitlines()) == 2)
    daemon.do("wait", "--mapping", "letters")
    assert daemon.metric("rows_copied_total") == 0, "record again: the repair has copied rows"
    daemon.process.kill()
    daemon.process.wait()
    postgres.run("ROLLBACK PREPARED 'delays copies'")
    for table in TABLES:
        save(table, 2, "pending")


def record(programs: pathlib.Path, data: pathlib.Path) -> Json:
    """The expected outcome is that of the release's daemon, on the original server."""
    data.mkdir()
    (data / "schema.sql").write_text(SCHEMA, encoding="utf-8")
    (data / "pair.toml").write_text(PAIR_FILE, encoding="utf-8")
    node = start_node(programs, data.with_name("node"))
    with start_postgres(data, data.parent) as postgres:
        daemon = Daemon(data, node, postgres)
        kill_amid_repair(node, postgres, daemon)
        node.kill()
        shutil.copytree(node.data, data / "node")
        dump_postgres(postgres, data / "postgres.sql")
        node.start()
        expected = outcome(node, postgres, daemon)
    node.kill()
    return {"outcome": expected}


def mappings_digest(node: Node) -> str:
    return state_of(node)[f"{SLOT}/definition"]["mappings"]["M"]["text"]["S"].split()[-1]


def with_row_ids(recorded: Json) -> Json:
    """0.6 had two lists. Its repair also proved that memo 2 was an old row, which a copy of the row's id cannot."""
    if "held" not in recorded:
        return recorded
    return {"letters": recorded["letters"], "memos": [row.replace("pending", "old") for row in recorded["memos"]],
            "ended": sorted([*recorded["held"], *recorded["ended"], "memos 2: pending"])}


def check(programs: pathlib.Path, data: pathlib.Path, expected: Json, clock: dict[str, str]) -> None:
    """The daemon's times come from PostgreSQL, so the clock stays as it is."""
    node = start_node(programs, shutil.move(data / "node", data.with_name("node")))
    with start_postgres(data, data.parent) as postgres:
        postgres.run(f"BEGIN; {(data / 'postgres.sql').read_text(encoding='utf-8')} COMMIT")
        postgres.run("UPDATE fastpath_pair.ended SET ended_at = now()")  # An ended draft is listed for seven days.
        adopt(node, postgres)
        digest = mappings_digest(node)
        found = outcome(node, postgres, Daemon(data, node, postgres))
        assert found == with_row_ids(expected["outcome"]), found
        assert mappings_digest(node) == digest, "the same file counts as an edit"
    node.kill()
