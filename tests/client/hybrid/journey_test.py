"""Runs the commands of cluster/manual/postgresql/TWO_REGIONS.md, while a program keeps writing a ledger."""

import itertools
import json
import os
import re
import subprocess
import threading
import unittest

import boto3
import botocore.config

import both_stores
import pair
from node import folder, free_ports
from regions import Regions

PAGE = (pair.ROOT / "cluster/manual/postgresql/TWO_REGIONS.md").read_text(encoding="utf-8")
MOVE, LEAVE_WEST, LEAVE_EAST, END = re.findall("```sh\n(.*?)```", PAGE, re.S)
RETRIED = ("25006", "55000", "ThrottlingException")


class Writer(threading.Thread):
    """Creates cards of its own in the store that takes them. `written` has the acknowledged ones."""

    def __init__(self, first, region, postgres=None):
        super().__init__(daemon=True)
        self.ids, self.written, self.errors, self.ended = itertools.count(first), [], [], threading.Event()
        key_file = region.data / "writer.key"
        region.fastpath("key", "create", "writer", "--read", "*", "--write", "*", "--out", key_file)
        key, secret = key_file.read_text(encoding="utf-8").split()
        self.cards = boto3.resource("dynamodb", endpoint_url=region.url(), region_name=region.name, aws_access_key_id=key,
                                    aws_secret_access_key=secret,
                                    config=botocore.config.Config(retries={"total_max_attempts": 1}, proxies={})).Table("cards")
        self.psql = postgres and both_stores.Psql(postgres)
        self.start()

    def run(self):
        for card in self.ids:
            while (refusal := self.write(card)) in RETRIED and not self.ended.wait(0.01):
                pass
            if refusal is None:
                self.written.append(card)
            elif refusal not in RETRIED:
                self.errors.append(refusal)
            if self.ended.wait(0.01):
                return

    def write(self, card):
        if not self.psql:
            return both_stores.refusal(self.cards.put_item, Item={"id": card, "state": "active"})
        refusal = self.psql.refusal(f"INSERT INTO cards VALUES ({card}, 'active')")
        if refusal == "55000":
            self.psql.close()
            self.psql = None
        return refusal

    def await_writes(self):
        before = len(self.written)
        pair.eventually(lambda: f"cards are written: {set(self.errors)}", lambda: len(self.written) > before + 3)

    def end(self):
        self.ended.set()
        self.join()


class Journey(unittest.TestCase):
    def setUp(self):
        self.data = self.enterContext(folder())
        self.data.chmod(0o755)
        self.regions = self.enterContext(Regions(pair.BIN, self.data, paired=True))
        self.east, self.west = self.regions
        port = free_ports(1)
        self.postgres = pair.Postgres(self.data / "postgres", port)
        self.addCleanup(self.postgres.stop)
        self.postgres.run("CREATE TABLE cards (id int PRIMARY KEY, state text NOT NULL DEFAULT 'new');"
                          "INSERT INTO cards VALUES (1, 'active'), (2, 'active')")
        self.pairs, self.ports = {}, {region: free_ports(1) for region in self.regions}
        for region in self.regions:
            daemon = self.pairs[region] = pair.Daemon(self.data / f"{region.name}.toml", self.data / f"{region.name}.log")
            daemon.init(f"host=127.0.0.1 port={port} dbname=postgres user=pair", "cards", f"fastpath_{region.name}", region.endpoint,
                        self.ports[region])
            daemon.start()
            self.addCleanup(daemon.kill)
            pair.eventually("the rows are copied", lambda daemon=daemon: daemon.run("wait").returncode == 0)

    def shell(self, lines, code=0):
        lines = re.sub(r"(?m)( mode cards fastpath --config \S+)$", r"\1 --compared-reads 0", lines)
        variables = dict(os.environ, PATH=f"{pair.BIN}:{os.environ['PATH']}", EAST=self.east.endpoint, WEST=self.west.endpoint)
        done = subprocess.run(["bash", "-euc", lines], cwd=self.data, env=variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False, timeout=3 * pair.PATIENCE_S)
        self.assertEqual(done.returncode, code, lines + done.stdout)
        return done.stdout

    def writer(self, *arguments):
        made = Writer(*arguments)
        self.addCleanup(made.end)
        made.await_writes()
        return made

    def forget_the_pairs_in_the_nodes(self):
        for region in self.regions:
            region.config_file.write_text(re.sub(r"(?m)^pair = .*\n", "", region.config_file.read_text(encoding="utf-8")), encoding="utf-8")
            region.kill()
            region.start()

    def test_from_postgresql_to_two_regions(self):
        self.forget_the_pairs_in_the_nodes()
        home = self.writer(1000, self.east, self.postgres)
        self.shell(MOVE)
        home.await_writes()
        self.assertIn("the publication fastpath_west", self.shell(LEAVE_EAST, code=1))
        self.assertEqual(self.pairs[self.west].end(), 0)
        self.shell(LEAVE_WEST)
        self.shell(LEAVE_EAST)
        away = self.writer(1_000_000, self.west)
        self.check_postgresql_is_left()

        self.postgres.stop()
        pair.eventually("a finished daemon is healthy", lambda: self.pairs[self.east].run("status").returncode == 0 and
                        pair.support.ask(self.ports[self.east], "/healthz") == (200, "has finished: run `fastpath-pair drop`\n"))
        self.postgres.start()
        self.assertEqual(self.pairs[self.east].end(), 0)
        self.shell(END)
        self.postgres.stop()
        for name in ("east", "west"):
            for command in ("status", "check", "mode", "mode cards fastpath-only"):
                self.assertRegex(self.shell(f"fastpath-pair {command} --config {name}.toml"), "have left PostgreSQL|cards: fastpath-only")
        self.shell("hybrid_two_regions")
        for writer in (home, away):
            writer.await_writes()
        self.regions.cut()
        for writer in (home, away):
            writer.await_writes()
            writer.end()
            self.assertEqual(writer.errors, [])
        self.west.kill()
        self.regions.heal()
        self.west.start()
        self.east.kill()
        self.east.start()
        self.assertEqual(sorted(item["id"] for item in self.regions.converged("cards")), [1, *home.written, *away.written])
        for region in self.regions:
            self.assertTrue(json.loads(region.fastpath("--json", "table", "describe", "cards"))["left_pair"])
            pair.eventually("it serves", lambda region=region: region.ask("/healthz/region")[0] == 200)
            pair.eventually(lambda region=region: region.run("cluster", "status", "--strict").stdout,
                            lambda region=region: region.run("cluster", "status", "--strict").returncode == 0)

    def check_postgresql_is_left(self):
        self.assertEqual(self.postgres.run("SELECT to_regclass('cards'), count(*) FROM pg_trigger WHERE NOT tgisinternal"), "|0")
        self.east.fastpath("item", "delete", "cards", "--key", "2")
        erase = "fastpath-pair erase --config east.toml cards=2"
        self.postgres.run(self.shell(erase, code=1).split("In PostgreSQL run: ")[1])
        self.assertEqual(self.postgres.run("SELECT id FROM cards_left WHERE id < 10"), "1")
        self.shell(erase)

    def test_another_pair_takes_over_from_a_lost_leader(self):
        self.shell(MOVE)
        east = self.pairs[self.east]
        self.assertEqual(east.end(), 0)
        self.east.fastpath("item", "update", "cards", "--key", "1", "--set", "state=unwritten")
        self.shell("fastpath-pair mode cards fastpath-reads --take-over --config west.toml")
        self.postgres.run("UPDATE cards SET state = 'frozen'")
        east.start()
        pair.eventually("east stops its table", lambda: '"read_only":true' in self.east.fastpath("--json", "table", "describe", "cards"))
        self.assertIn("has lost the triggers", self.shell("fastpath-pair status --config east.toml", code=1))
        self.assertIn("--take-over", self.shell("fastpath-pair mode cards fastpath --config east.toml", code=1))
        self.assertEqual(self.postgres.run("SELECT DISTINCT state FROM cards"), "frozen")
        self.shell("fastpath-pair mode cards fastpath --take-over --config east.toml")
        pair.eventually("east leads again", lambda: self.postgres.run("SELECT state FROM cards WHERE id = 1") == "unwritten")
        self.east.fastpath("item", "update", "cards", "--key", "2", "--set", "state=written")

    def test_a_second_pair_gets_no_drafts(self):
        self.pairs[self.east].end()
        for daemon in self.pairs.values():
            with daemon.config.open("a", encoding="utf-8") as file:
                file.write('write_behind = { state = "state" }\n')
            daemon.add_row_ids(self.postgres.run)
            if daemon is self.pairs[self.east]:
                daemon.start()
                pair.eventually("east has the drafts", lambda daemon=daemon: daemon.said("drafts_guarded"))
        west = self.pairs[self.west]
        pair.eventually("west says why it stops", lambda: "another pair writes" in west.run("status").stdout)
        checked = west.run("check")
        self.assertEqual((checked.returncode, "another pair writes" in checked.stdout), (1, True), checked.stdout)
        self.assertEqual(self.postgres.run("SELECT count(*) FROM pg_trigger WHERE NOT tgisinternal"), "1")


if __name__ == "__main__":
    unittest.main(warnings="ignore")
