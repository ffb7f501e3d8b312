"""with_servers.py PROGRAM [ARGUMENT...]: runs a program beside PostgreSQL, Fastpath and the pair.

FASTPATH_PAIR_CONFIG names the mapping file. The program causes faults by sending a method's name of Servers and its
arguments to the socket FASTPATH_TEST_SOCKET. The first table and mapping are those of the manual.
"""

import json
import os
import pathlib
import re
import signal
import shutil
import socket
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
import pair  # noqa: E402

MANUAL = (pair.ROOT / "client/hybrid/REPOSITORY.md").read_text(encoding="utf-8")
PLAIN = ("notes", "unfollowed", "shaped")
ENDING = {"reused": "false", "reused_fresh": "true", "stayed": "true", "unread": "true"}
TABLES = "".join(f"CREATE TABLE {name} (id bigint PRIMARY KEY, title text, version bigint NOT NULL DEFAULT 1);"
                 for name in (*PLAIN, "sketch")) + """
CREATE TABLE moving (LIKE proposals INCLUDING ALL);
CREATE TABLE missed (LIKE proposals INCLUDING ALL);
CREATE TABLE reused (LIKE proposals INCLUDING ALL);
CREATE TABLE reused_fresh (LIKE proposals INCLUDING ALL);
CREATE TABLE stayed (LIKE proposals INCLUDING ALL);
CREATE TABLE unread (LIKE proposals INCLUDING ALL);
CREATE TABLE profiles (LIKE proposals INCLUDING ALL);
CREATE TABLE owned (LIKE proposals INCLUDING ALL);
CREATE TABLE lines (owner uuid, n int, "odd"".name" jsonb, colour text, PRIMARY KEY (owner, n));
CREATE TABLE audit (what text UNIQUE DEFERRABLE INITIALLY DEFERRED);
"""
MAPPINGS = "".join(f"""
[[mapping]]
name = "{name}"
from = "public.{name}"
key = {{ id = "{{id}}" }}
row_version = "version"
exists = "has_row"
protect = false
seed_drafts = false
""" + ("" if name in PLAIN else 'write_behind = { draft = "draft" }') for name in (*PLAIN, "moving", "missed")) + """
[[mapping]]
name = "shaped_v2"
from = "public.shaped"
key = { name = "NOTE#{id}" }
attributes = { heading = "title", edition = "version" }
protect = false
row_version = "version"
[[mapping]]
name = "lines"
from = "public.lines"
key = { owner = "{owner}", line = "LINE#{n}" }
protect = false
[[mapping]]
name = "profiles"
from = "public.profiles"
key = { PK = "USER#{id}", SK = "PROFILE" }
protect = false
seed_drafts = false
row_version = "version"
write_behind = { draft = "draft" }
[[mapping]]
name = "owned"
from = "public.owned"
key = { id = "{id}" }
write_behind = { draft = "draft" }
seed_drafts = true
delete_ends_drafts = true
protect = true
fresh = true
[[mapping]]
name = "cards"
key = { id = "{id}" }
time_zone = "America/New_York"  # In UTC a card would have no title.
query = "SELECT n.id, CASE WHEN to_timestamp(n.id * 0)::date = '1969-12-31' THEN upper(n.title) END AS title FROM notes n"
""" + "".join(f"""
[[mapping]]
name = "{name}"
from = "public.{name}"
key = {{ id = "{{id}}" }}
row_version = "version"
exists = "has_row"
write_behind = {{ draft = "draft" }}
seed_drafts = true
delete_ends_drafts = true
protect = true
fresh = {fresh}
""" for name, fresh in ENDING.items())


def of_manual(language):
    return re.search(f"```{language}\n(.*?)```", MANUAL, re.S)[1]


def url(*ports):
    return f"host={','.join('127.0.0.1' for _ in ports)} port={','.join(map(str, ports))} dbname=postgres user=pair"


class Servers:
    def __init__(self, world):
        self.world, self.standby = world, None
        world.postgres.run(of_manual("sql") + TABLES)
        mappings = of_manual("toml") + "protect = false\nseed_drafts = false\n" + MAPPINGS
        self.daemon = world.daemon("repository", mappings)
        self.daemon.start()
        pair.eventually("all mappings are copied",
                        lambda: self.daemon.count(" verified mapping=") >= mappings.count("[[mapping]]"))
        self.link = pair.Link(next(world.ports), world.postgres.port)

    def command(self, *arguments):
        self.daemon.do(*arguments)

    def compared_reads(self, entity):
        return re.search(r"without a mismatch: (\d+)", self.daemon.run("mode", entity).stdout)[1]

    def pause_pair(self):
        pair.support.suspend(self.daemon.process.pid)

    def resume_pair(self):
        self.daemon.signal(signal.SIGCONT)

    def end_pair(self):
        self.daemon.end()

    def start_pair(self):
        self.daemon.start()

    def split_twice_around(self, pid, *statement):
        """Runs an UPDATE of `notes` between two splits. The calling program is suspended, so its caches see none of it."""
        os.kill(int(pid), signal.SIGSTOP)
        try:
            self.world.fastpath.split_all()
            changed = self.world.postgres.run(" ".join(statement) + " RETURNING id || ' ' || title").splitlines()
            pair.eventually("Fastpath has the changes", lambda: set(changed) <= self._titles_of_notes())
            self.world.fastpath.split_all()
        finally:
            os.kill(int(pid), signal.SIGCONT)

    def _titles_of_notes(self):
        items = map(json.loads, self.world.fastpath.fastpath("export", "--quiet", "notes").splitlines())
        return {f"{item['id']} {item.get('title')}" for item in items}

    def kill_fastpath(self):
        self.world.fastpath.kill()
        self.world.fastpath.stop()  # Waits until the node is gone.

    def start_fastpath(self):
        self.world.fastpath.start()

    def node_logged(self, words):
        return any(words in log.read_text(errors="replace") for log in self.world.fastpath.data.rglob("node*.log"))

    def link_url(self):
        return url(self.link.port)

    def lose_answer(self):
        self.link.cut_after(0)

    def stop_postgres(self):
        self.world.postgres.stop()

    def start_postgres(self):
        self.world.postgres.start()

    def add_standby(self):
        self.standby = pair.Postgres(self.world.folder / "standby", next(self.world.ports), self.world.postgres)
        return url(self.standby.port, self.world.postgres.port)

    def promote(self):
        self.standby.run("SELECT pg_promote()")

    def check_metrics(self, *words):
        if not shutil.which("promtool"):
            print("\nskipped check_metrics: promtool is not on PATH", flush=True)
            return 0
        done = subprocess.run(["promtool", "check", "metrics"], input=" ".join(words), capture_output=True, text=True,
                              check=False)
        return done.stderr or done.returncode


def serve(servers):
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    environment = {"FASTPATH_PAIR_CONFIG": str(servers.daemon.config), "FASTPATH_TEST_SOCKET": str(theirs.fileno())}
    with subprocess.Popen(sys.argv[1:], pass_fds=[theirs.fileno()], env=os.environ | environment) as program, ours:
        theirs.close()
        while request := ours.recv(1 << 20):
            name, *arguments = request.decode().split(" ")
            ours.send(str(getattr(servers, name)(*arguments)).encode())
    if servers.standby:
        servers.standby.stop()
    return program.returncode


def with_verbose_node(folder):
    """Fills the folder with the programs, of which the node logs at the level info."""
    for link, name in (("fastpath", "fastpath"), ("fastpath-pair", "fastpath-pair"), ("fastpathd.real", "fastpathd")):
        (folder / link).symlink_to((pair.BIN / name).resolve())
    (folder / "fastpathd").write_text('#!/bin/sh\nexec "$0.real" "$@" --log-level info\n', encoding="utf-8")
    (folder / "fastpathd").chmod(0o755)
    return folder


def main():
    world, code = pair.World(), 1
    try:
        code = serve(Servers(world))
    finally:
        world.stop(keep_data=code != 0)
    return code


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(dir=os.getcwd()) as programs:
        pair.BIN = with_verbose_node(pathlib.Path(programs))
        sys.exit(main())
