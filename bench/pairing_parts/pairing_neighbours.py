"""The part of bench/pairing that times /wait of one mapping beside the trouble of other mappings."""

import argparse
import http.client
import subprocess
import time
from collections.abc import Callable

SCHEMA = """
CREATE TABLE near (id int PRIMARY KEY, n int); INSERT INTO near VALUES (1, 0);
CREATE TABLE owners (id int PRIMARY KEY, n int); INSERT INTO owners VALUES (1, 0);
CREATE TABLE owned (id int PRIMARY KEY, owner int, n int); CREATE INDEX ON owned (owner);
INSERT INTO owned SELECT i, 1, 0 FROM generate_series(1, {rows}) i;
CREATE TABLE drafted (id int PRIMARY KEY, n int, draft text,
  row_id uuid NOT NULL DEFAULT gen_random_uuid(), draft_version bigint NOT NULL DEFAULT 0);
INSERT INTO drafted SELECT i, 0, 'text' FROM generate_series(1, 500) i;
CREATE TABLE unmapped (n int); ANALYZE near, owners, owned, drafted"""
MAPPINGS = {
    "near": 'query = "SELECT a.id, a.n FROM public.near a"',
    "wide": 'query = "SELECT a.id, a.n, b.n AS m FROM public.owned a JOIN public.owners b ON b.id = a.owner"',
    "drafted": 'from = "public.drafted"\nwrite_behind = { draft = "draft" }',
}
WAIT_LIMIT_MS = 5000


class Session:
    def __init__(self, options: argparse.Namespace) -> None:
        self._port: int = options.port
        self._psql = subprocess.Popen([options.psql, "-qAtX", "-v", "ON_ERROR_STOP=1", options.postgres],
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def run(self, sql: str) -> str:
        """Returns the position of the log afterwards."""
        assert self._psql.stdout
        print(f"{sql}; SELECT pg_current_wal_insert_lsn();", file=self._psql.stdin, flush=True)
        position: str = self._psql.stdout.readline().strip()
        if not position:
            raise SystemExit(f"PostgreSQL refused: {sql}")
        return position

    def served(self, mapping: str, position: str, limit_ms: int = WAIT_LIMIT_MS) -> bool:
        connection = http.client.HTTPConnection("127.0.0.1", self._port)
        connection.request("GET", f"/wait?position={position}&mapping={mapping}&timeout_ms={limit_ms}")
        with connection.getresponse() as answer:
            return answer.status == http.HTTPStatus.OK

    def settle(self) -> None:
        position, until = self.run(""), time.monotonic() + 300
        while not all(self.served(name, position) for name in MAPPINGS):
            if time.monotonic() > until:
                raise SystemExit("the pair does not catch up")
            time.sleep(0.1)

    def repeating(self, mapping: str, sql: str) -> Callable[[], None]:
        """Returns a step that runs the statement again once the mapping has its last run."""
        position = self.run(sql)

        def step() -> None:
            nonlocal position
            if self.served(mapping, position, 0):
                position = self.run(sql)
        return step


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("psql", "postgres", "config", "fastpath", "endpoints"):
        parser.add_argument(f"--{name}", required=True)
    for name in ("port", "rows", "seconds"):
        parser.add_argument(f"--{name}", required=True, type=int)
    options = parser.parse_args()
    own, other = Session(options), Session(options)

    def measure(beside: str, before: Callable[[], object] = lambda: None, after: str = "") -> None:
        times_ms, failed, until = [], 0, time.monotonic() + options.seconds
        while time.monotonic() < until:
            before()
            position = own.run("UPDATE near SET n = n + 1")
            position = other.run(after) if after else position
            begun = time.monotonic()
            failed += not own.served("near", position)
            times_ms.append((time.monotonic() - begun) * 1000)
            time.sleep(0.01)
        times_ms.sort()
        count = len(times_ms)
        print(f"| {beside} | {times_ms[count // 2]:.1f} | {times_ms[count * 99 // 100]:.1f} | {failed} of {count} |", flush=True)

    own.run(SCHEMA.format(rows=options.rows))
    with open(options.config, "a", encoding="utf-8") as config:
        config.write("".join(f'\n[[mapping]]\nname = "{name}"\nkey = {{ id = "{{id}}" }}\n{rules}\n' for name, rules in MAPPINGS.items()))
    own.settle()
    print("\n| /wait after a commit, beside | p50, ms | p99, ms | timed out |\n|---|---|---|---|")
    measure("nothing, just after the start")
    measure("nothing")
    other.run("BEGIN")
    measure("an open transaction", after="INSERT INTO unmapped VALUES (1)")
    other.run("LOCK owners")
    own.run("UPDATE owned SET n = n + 1 WHERE id = 1")
    measure("a locked table of another query")
    other.run("COMMIT")
    own.settle()
    measure(f"changes of {options.rows} items each", other.repeating("wide", "UPDATE owners SET n = n + 1"))
    own.settle()
    subprocess.run([options.fastpath, "--endpoints", options.endpoints, "table", "update", "drafted", "--read-units", "50",
                    "--write-units", "50", "--enforce", "on"], check=True, stdout=subprocess.DEVNULL)
    measure("changes of 500 rows with drafts, with 50 write units", other.repeating("drafted", "UPDATE drafted SET n = n + 1"))


if __name__ == "__main__":
    main()
