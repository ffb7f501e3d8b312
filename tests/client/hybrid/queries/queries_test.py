"""An item equals what the application's own connection gets from the query, or `check` refuses the query.

Each seed makes a database with random settings, tables and queries. It runs the queries that `check` accepts under random
writes. The judge is a plain connection of another role. FASTPATH_SEED sets the first seed."""

import argparse
import collections
import concurrent.futures
import contextlib
import decimal
import json
import os
import pathlib
import random
import re
import sys
import traceback

import psycopg2

import kinds
import model

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
import pair  # noqa: E402

QUERIES, ROUNDS = 8, 10


@contextlib.contextmanager
def connect(world, database, role="pair"):
    with contextlib.closing(psycopg2.connect(host="127.0.0.1", port=world.postgres.port, user=role, dbname=database,
                                             client_encoding="UTF8")) as connection:
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute("RESET DateStyle")  # The driver has changed it.
        yield cursor


class Seed:
    def __init__(self, world, number):
        self.world, self.name, self.chance = world, f"seed_{number}", random.Random(number)
        self.journal, self.counts, self.judges = [], collections.Counter(), {}
        self.zone, self.tables = self.chance.choice(kinds.ZONES), model.make_tables(self.chance)
        self.queries = {f"q{i}": model.make_query(self.chance, self.tables) for i in range(QUERIES)}
        self.zoned = {name for name in self.queries if self.chance.random() < 0.3}
        self.daemon = world.daemon(self.name, "[verify]\nrows_per_second = 0\n")
        self.head = self.daemon.config.read_text(encoding="utf-8").replace("dbname=postgres", f"dbname={self.name}")

    def do(self, cursor, sql):
        self.journal.append(sql)
        with contextlib.suppress(psycopg2.errors.UniqueViolation):
            cursor.execute(sql)

    def run(self):
        with connect(self.world, "postgres") as admin:
            self.do(admin, f"CREATE DATABASE {self.name} TEMPLATE {self.chance.choice(['utf8', 'utf8', 'latin1'])}")
            settings = {name: self.chance.choice(values) for name, values in kinds.SETTINGS.items() if self.chance.random() < 0.3}
            for name, value in {**settings, "timezone": self.zone}.items():
                self.do(admin, f"ALTER {self.chance.choice(['', 'ROLE app IN'])} DATABASE {self.name} SET {name} = '{value}'")
            try:
                with connect(self.world, self.name, "app") as app:
                    self.play(app)
            finally:
                self.daemon.kill()
                pair.eventually("the database is dropped", lambda: self.drop(admin))

    def drop(self, admin):
        with contextlib.suppress(psycopg2.errors.ObjectInUse):
            admin.execute(f"DROP DATABASE {self.name} (FORCE)")
            return True
        return False

    def play(self, app):
        for table in self.tables:
            self.do(app, "; ".join([*table.definition(), *(table.insert() for _ in range(10))]))
        self.choose(app)
        if not self.queries:
            return
        self.daemon.start()
        pair.eventually("the mappings are live", lambda: self.daemon.count("mapping_live") >= len(self.queries))
        self.compare(app)
        for _ in range(ROUNDS):  # Few writes, since a later one could hide that one was missed.
            for _ in range(self.chance.randint(1, 3)):
                self.do(app, "; ".join(self.chance.choice(self.tables).write() for _ in range(self.chance.randint(1, 3))))
            self.compare(app)
        if self.chance.random() < 0.25:
            self.daemon.do("verify")
        assert self.daemon.count("backfill_needed") == len(self.queries), "a copy may have hidden a fault"

    def write_config(self, names):
        self.daemon.config.write_text(self.head + "".join(
            f'[[mapping]]\nname = "{name}"\ninto = "{self.name}"\nkey = {{ pk = "{name}#{{shop}}", sk = "n{{id}}" }}\nprotect = false\n'
            f"query = {json.dumps(query.sql)}\n" + (f'time_zone = "{self.zone}"\n' if name in self.zoned else "")
            for name, query in self.queries.items() if name in names), encoding="utf-8")

    def check(self, names):
        """Returns the reasons for each refused mapping."""
        self.write_config(names)
        done = self.daemon.run("check")
        refused = {name: " ".join(re.findall(f'mapping "{name}".*', done.stdout))
                   for name in names if f"mapping {name} fits" not in done.stdout}
        assert all(refused.values()) and bool(refused) == bool(done.returncode), done.stdout + done.stderr
        return refused

    def choose(self, app):
        """Keeps the queries that `check` accepts, at once or with the zone for which it asks."""
        refused = self.check(self.queries)
        for name, query in self.queries.items():
            assert not (query.safe and name in refused), f"{query.sql}\n{refused[name]}"
        asked = {name for name, reasons in refused.items() if "the time zone" in reasons}
        if asked:
            self.zoned |= asked
            refused = (refused.keys() - asked) | self.check(asked).keys()
        self.queries = {name: query for name, query in self.queries.items() if name not in refused}
        self.counts.update({"accepted": len(self.queries), "refused": len(refused), "asked for a zone": len(asked)})
        self.write_config(self.queries)
        for name, query in self.queries.items():
            assert not query.unsteady, f"check accepts {query.sql}"
            app.execute(f"{query.sql} LIMIT 0")
            forms = (kinds.FORMS.get(column.type_code, "@").replace("@", column.name) for column in app.description)
            self.judges[name] = f"SELECT {', '.join(f'to_jsonb({form})::text' for form in forms)} FROM ({query.sql}) result"

    def compare(self, app):
        rows = []
        for name, sql in self.judges.items():
            app.execute(sql)
            for row in app.fetchall():
                rows.append({"pk": f"{name}#{row[0]}", **{column: json.loads(text, parse_float=decimal.Decimal) for column, text
                                                          in zip(("shop", "id", "v0", "v1", "v2"), row) if text is not None}})
        wanted, found = pair.normal(rows), []

        def equal():
            found[:] = pair.normal({name: value for name, value in json.loads(item).items() if name != "sk"}
                                   for item in self.world.fastpath.items(self.name))
            return found == wanted
        try:
            pair.eventually("the items equal the rows", equal)
        except AssertionError:
            raise AssertionError(f"only in PostgreSQL: {sorted(set(wanted) - set(found))[:3]}\n"
                                 f"only in Fastpath: {sorted(set(found) - set(wanted))[:3]}") from None
        self.counts["items compared"] += len(rows)


def run_seed(world, number):
    seed = Seed(world, number)
    try:
        seed.run()
    except Exception:
        (world.folder / f"{seed.name}.sql").write_text(";\n".join(seed.journal), encoding="utf-8")
        print(f"FAILED with FASTPATH_SEED={number}: {traceback.format_exc(limit=-2)}", flush=True)
        seed.counts["failed"] += 1
    return seed.counts


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--first", type=int, default=os.environ.get("FASTPATH_SEED", "1"))
    parser.add_argument("--seeds", type=int, default=pair.effort.amount(2, 15))
    options, world, passed = parser.parse_args(), pair.World(), False
    try:
        world.postgres.run("CREATE ROLE app LOGIN SUPERUSER; ALTER ROLE app SET jit = off")
        for encoding in ("utf8", "latin1"):
            world.postgres.run(f"CREATE DATABASE {encoding} TEMPLATE template0 ENCODING '{encoding}'")
            with connect(world, encoding) as template:
                template.execute(kinds.PRELUDE)
                template.execute("VACUUM FREEZE")
        with concurrent.futures.ThreadPoolExecutor(3) as jobs:
            numbers = range(options.first, options.first + options.seeds)
            counts = sum(jobs.map(lambda number: run_seed(world, number), numbers), collections.Counter())
        print(f"{options.seeds - counts['failed']} of {options.seeds} seeds passed: {dict(counts)}")
        passed = not counts["failed"] and counts["items compared"] > 0
    finally:
        world.stop(keep_data=not passed)
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
