"""A private PostgreSQL, and `fastpath-pair` on the mapping file of a release. Both end with the process that started them."""

import contextlib
import importlib
import json
import os
import re
import string
import subprocess
import sys

from node import ROOT, TIMEOUT_S, ask, eventually, folder, free_ports
from recorded import json_lines

sys.path.append(str(ROOT / "tests/client/hybrid"))
harness = importlib.import_module("pair")

SLOT = "shop"  # As in each pair.toml. It is also the key of the pair's item.


@contextlib.contextmanager
def start_postgres(release, below):
    """A new server with the empty tables of the release's schema.sql."""
    postgres = harness.Postgres(below / "postgres", free_ports(1))
    try:
        postgres.run((release / "schema.sql").read_text(encoding="utf-8"))
        yield postgres
    finally:
        postgres.stop()


def dump_postgres(postgres, file):
    """Dumps the rows, and all objects that the pair has made."""
    def run(program, *arguments):
        return subprocess.run([harness.PG_BIN / program, *arguments], stdout=subprocess.PIPE, text=True, check=True).stdout

    with folder() as below:
        run("pg_dump", "-h", "127.0.0.1", "-p", str(postgres.port), "-U", "pair", "-Fc", "-f", below / "dump", "postgres")
        of_schema = re.compile(r" (TABLE|TYPE|CONSTRAINT|TABLE ATTACH|INDEX ATTACH) public ")
        wanted = [line for line in run("pg_restore", "-l", below / "dump").splitlines()
                  if "PUBLICATION" in line or not of_schema.search(line)]
        (below / "list").write_text("\n".join(wanted), encoding="utf-8")
        sql = run("pg_restore", "--no-owner", "-L", below / "list", "-f", "-", below / "dump")
    sql = re.sub(r"^(--.*|\\(un)?restrict .*|)\n", "", sql, flags=re.M)
    file.write_text(f"-- The rows and the pair's objects, from pg_dump. Run it after schema.sql.\n{sql}", encoding="utf-8")


def state_of(node):
    """The items of the table fastpath_pair, by key."""
    return {item["key"]["S"]: item for item in json_lines("\n".join(node.items("fastpath_pair")))}


def adopt_facts(node, postgres):
    """Puts the ids of the new server's publication into each mapping's facts about the catalogue.

    Another version of PostgreSQL also numbers the transactions of schema.sql differently. The facts are then removed.
    """
    published = dict(line.split("=") for line in postgres.run(
        "SELECT format('published %s=%s:%s %s', prrelid, p.oid, p.xmin, r.oid) FROM pg_publication p, pg_publication_rel r").splitlines())
    versions = set(postgres.run("SELECT format('version %s %s=%s', attrelid, attnum, xmin) FROM pg_attribute").splitlines())
    for key, item in state_of(node).items():
        if "facts" not in item:
            continue
        recorded = (fact["S"].split("=", 1) for fact in item["facts"]["L"])
        facts = [f"{name}={published.get(name, value)}" for name, value in recorded]
        change = ("--set", f"facts={json.dumps(facts)}") if versions & set(facts) else ("--remove", "facts")
        node.fastpath("item", "update", "fastpath_pair", "--key", json.dumps(key), *change)


def adopt(node, postgres):
    """Makes the new server stand for the recorded one, whose files are too large to keep.

    Only the server's id, the position of its slot and the ids of its catalogue change in the state. The server's log
    is moved past the recorded one.
    """
    state = state_of(node)
    confirmed = state[SLOT]["confirmed"]["S"]
    while postgres.run(f"SELECT pg_switch_wal() > '{confirmed}'") != "t":
        postgres.run("SELECT pg_logical_emit_message(true, '', '')")
    position = postgres.run(f"SELECT lsn FROM pg_create_logical_replication_slot('{SLOT}', 'pgoutput')")
    system = postgres.run("SELECT system_identifier FROM pg_control_system()")
    node.fastpath("item", "update", "fastpath_pair", "--key", json.dumps(SLOT), "--if-exists",
                  "--set", f'system="{system}"', "--set", f'confirmed="{position}"')
    adopt_facts(node, postgres)
    if definition := state.get(f"{SLOT}/definition"):
        node.fastpath("--typed", "item", "put", "fastpath_pair", json.dumps(definition).replace(state[SLOT]["system"]["S"], system))


class Daemon:
    """Writes the mapping file. The daemon runs inside a `with` block; `run` works outside of one, too."""

    def __init__(self, release, node, postgres, key=""):
        below = node.data.parent
        self.program, self.config, self.log = node.programs / "fastpath-pair", below / "pair.toml", below / "pair.log"
        self.port, self.postgres = free_ports(1), postgres
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("FASTPATH_")}
        for name, secret in (("pair.key", key), ("pair.password", "not needed")):
            (below / name).touch(0o600)
            (below / name).write_text(f"{secret}\n", encoding="utf-8")
        text = string.Template((release / "pair.toml").read_text(encoding="utf-8")).substitute(
            postgres_port=postgres.port, password_file=below / "pair.password", endpoint=node.endpoint,
            key_file=below / "pair.key" if key else "", listen=f"127.0.0.1:{self.port}")
        self.config.write_text(text, encoding="utf-8")

    def take_upgrade_step(self):
        """Adds the row ids, and turns off each setting that `check` asks for, as UPGRADING.md says.

        Returns whether the file had settings that are gone.
        """
        text, gone = re.subn(r"(seed_drafts|delete_ends_drafts) = false\n", "", self.config.read_text(encoding="utf-8"))
        self.config.write_text(text, encoding="utf-8")
        self.postgres.run(self.run("row-ids").stdout.replace("ADD COLUMN", "ADD COLUMN IF NOT EXISTS"))
        for names, lines in re.findall(r"mappings? ((?:\w+, )*\w+) .*:\n((?: +\w+ = \w+  #.*\n)+)", self.run("check").stdout):
            added = "".join(f"{line.split()[0]} = false\n" for line in lines.splitlines())
            for name in names.split(", "):
                text = text.replace(f'name = "{name}"\n', f'name = "{name}"\n{added}', 1)
        self.config.write_text(text, encoding="utf-8")
        return gone > 0

    def start(self):
        self.take_upgrade_step()
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(["setpriv", "--pdeathsig=KILL", self.program, "run", "--config", self.config],
                                            env=self.environment, stdout=log, stderr=log, stdin=subprocess.DEVNULL)
        eventually("the daemon follows PostgreSQL", self._follows)

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, failure, *_):
        self.process.terminate()
        code = self.process.wait(TIMEOUT_S)
        assert failure or code == 0, f"the daemon ended with {code}"

    def _follows(self):
        assert self.process.poll() is None, f"the daemon ended:\n{self.log.read_text(encoding='utf-8')}"
        with contextlib.suppress(OSError):
            return self.metric("streaming") == 1
        return False

    def metric(self, name):
        lines = ask(self.port, "/metrics")[1].splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith((f"fastpath_pair_{name} ", f"fastpath_pair_{name}{{")))

    def run(self, command, *arguments):
        """Runs another command with the same mapping file, and returns the ended process."""
        return subprocess.run([self.program, command, "--config", self.config, *arguments], env=self.environment,
                              capture_output=True, text=True, check=False)

    def do(self, *arguments):
        done = self.run(*arguments)
        assert done.returncode == 0, f"fastpath-pair {' '.join(arguments)}: {done.stdout}{done.stderr}"
        return done.stdout

    def catch_up(self):
        """Waits until all rows are copied, and Fastpath has every commit."""
        self.do("wait", "--timeout", str(TIMEOUT_S))
