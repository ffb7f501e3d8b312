"""A private PostgreSQL, and `fastpath-pair` on the mapping file of a release. Both end with the process that started them."""

import contextlib
import importlib
import os
import re
import string
import subprocess
import sys

from node import ROOT, TIMEOUT_S, ask, eventually, free_ports

sys.path.append(str(ROOT / "tests/client/hybrid"))
harness = importlib.import_module("pair")


@contextlib.contextmanager
def start_postgres(release, below):
    """A new server with the empty tables of the release's schema.sql."""
    postgres = harness.Postgres(below / "postgres", free_ports(1))
    try:
        postgres.run((release / "schema.sql").read_text(encoding="utf-8"))
        yield postgres
    finally:
        postgres.stop()


class Daemon:
    """Writes the mapping file. The daemon runs inside a `with` block; `run` works outside of one, too."""

    def __init__(self, release, node, postgres, key=""):
        below = node.data.parent
        self.program, self.config, self.log = node.programs / "fastpath-pair", below / "pair.toml", below / "pair.log"
        self.port = free_ports(1)
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("FASTPATH_")}
        for name, secret in (("pair.key", key), ("pair.password", "not needed")):
            (below / name).touch(0o600)
            (below / name).write_text(f"{secret}\n", encoding="utf-8")
        text = string.Template((release / "pair.toml").read_text(encoding="utf-8")).substitute(
            postgres_port=postgres.port, password_file=below / "pair.password", endpoint=node.endpoint,
            key_file=below / "pair.key" if key else "", listen=f"127.0.0.1:{self.port}")
        self.config.write_text(text, encoding="utf-8")

    def take_upgrade_step(self):
        """Turns off each setting that `check` asks for, as UPGRADING.md says."""
        text = self.config.read_text(encoding="utf-8")
        for names, lines in re.findall(r"mappings? ((?:\w+, )*\w+) .*:\n((?: +\w+ = \w+  #.*\n)+)", self.run("check").stdout):
            added = "".join(f"{line.split()[0]} = false\n" for line in lines.splitlines())
            for name in names.split(", "):
                text = text.replace(f'name = "{name}"\n', f'name = "{name}"\n{added}', 1)
        self.config.write_text(text, encoding="utf-8")

    def __enter__(self):
        self.take_upgrade_step()
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(["setpriv", "--pdeathsig=KILL", self.program, "run", "--config", self.config],
                                            env=self.environment, stdout=log, stderr=log, stdin=subprocess.DEVNULL)
        eventually("the daemon follows PostgreSQL", self._follows)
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
