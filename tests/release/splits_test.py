#!/usr/bin/env python3
"""Programs that know nothing of splits get a whole answer or a refusal, and splits wait for them.

usage: splits_test.py BIN

It runs split_program.cc as built with today's library. If FASTPATH_RELEASED names a folder with the programs of c603aa2,
it also runs those: the same application, the command line, a consumer and the pair. `tests/run --long` builds them.
"""

import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import time

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import effort  # noqa: E402
from daemon import Daemon, start_postgres  # noqa: E402
from node import CommandLine, Node, eventually, folder  # noqa: E402
from recorded import HERE, json_lines  # noqa: E402

# A released client sends no request to an id that its map lacks. No server can then tell it the remedy.
REFUSAL = re.compile("[Uu]pgrade|there is no group")
KEYS = sorted(f"key{number}" for number in range(100))


def status(node):
    return json.loads(node.run("--json", "cluster", "status").stdout)


def data_groups(node):
    return [group["group"] for group in status(node)["groups"] if group["group"] != 0]


def split_one(node, *options):
    """The lowest id is among those that have split least often."""
    node.fastpath("cluster", "split", str(min(data_groups(node))), *options)


def postponements(node):
    return {each["call"]: each for each in status(node)["splits"]["postponed"]}


def expect_splits_wait(node, *calls):
    eventually(lambda: f"just {calls} postpone splits: {postponements(node)}", lambda: set(postponements(node)) == set(calls))
    refused = node.run("cluster", "split", "--all")
    assert refused.returncode == 1 and "Upgrade that program" in refused.stderr, refused.stderr


def resume_splits(node):
    """A node may report the last call once more."""
    def stays_resumed():
        node.fastpath("cluster", "split", "--resume")
        time.sleep(1)
        return not postponements(node)
    eventually("nothing postpones splits", stays_resumed)


def write_all(node, version):
    items = "".join(json.dumps({"k": key, "g": "all", "version": version}) + "\n" for key in KEYS)
    done = node.run("import", "--quiet", "things", "-", text=items)
    assert done.returncode == 0, done.stderr


@contextlib.contextmanager
def cluster_with_things(programs, nodes=1):
    with folder() as below:
        first = Node(programs, below / "node1", "--groups=2")
        others = [Node(programs, below / f"node{number}", f"--seed={first.address('peer')}") for number in range(2, nodes + 1)]
        first.wait_for_cluster(nodes)
        first.fastpath("table", "create", "things", "--partition-key", "k:S", "--global-index", "by_g=g", "--stream", "new")
        write_all(first, 1)
        yield first
        for node in (first, *others):
            node.kill()


class Application:
    """Talks to split_program.cc, and knows the keys that it must find."""

    def __init__(self, process):
        self.process, self.keys = process, list(KEYS)

    def ask(self, command):
        print(command, file=self.process.stdin, flush=True)
        return self.process.stdout.readline().strip().partition(" ")[::2]

    def found(self, command):
        outcome, text = self.ask(command)
        assert outcome == "ok", f"{command}: {text}"
        return sorted(text.split())

    def expect_whole(self, *commands):
        for command in commands:
            found = self.found(command)
            if command == "write":
                assert len(found) == 16, f"it does not read its own writes: {found}"
                self.keys = sorted(self.keys + found)
            else:
                assert found == ([str(len(self.keys))] if command == "count" else self.keys), f"{command}: {found}"

    def expect_refusal(self, command, words):
        outcome, text = self.ask(command)
        assert outcome == "refused" and re.search(words, text), f"{command}: {outcome} {text}"


def check_application(programs, built_in, released):
    program, pipes = built_in / "release_split_program", {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with cluster_with_things(programs) as node, subprocess.Popen([program, node.endpoint], **pipes) as process:
        application = Application(process)
        application.found("list")
        application.expect_whole("count", "stream", "export", "shards")
        expect_splits_wait(node, "an export", "a read of a stream", *(["a count of a table's items"] if released else []))
        resume_splits(node)

        # These postpone nothing, and each begins with an outdated map.
        for command in ("write", "scan", "query-index", "scan-index", "write"):
            split_one(node)
            application.expect_whole(command)

        application.found("list")
        node.fastpath("cluster", "split", "--all")
        application.expect_refusal("export", "has split.*upgrade" if released else "split")
        application.expect_whole("write")
        application.expect_refusal("export", REFUSAL if released else "split")
        application.found("list")
        application.expect_whole("export", "count")
        application.expect_refusal("shards", "Upgrade")
        if released:
            application.expect_refusal("stream", "Upgrade")
        else:
            application.expect_whole("stream")


def keys_of(lines):
    return sorted(item["k"] for item in json_lines(lines))


def ask_for_everything(node, old, backups):
    """Runs each command of the released program once. Returns the number of its refusals."""
    backup = next(backups)

    def restores(_):
        node.fastpath("backup", "restore", backup, "--quiet", "--plain", "--table", f"things={backup.name}")
        return keys_of(node.fastpath("item", "scan", backup.name)) == KEYS

    def is_whole(lines):
        return keys_of(lines) == KEYS

    def is_verified(line):
        return {"equal": True, "complete": True, "items": len(KEYS), "rows": len(KEYS)}.items() <= json.loads(line).items()

    refusals = 0
    for arguments, is_right in ((("export", "--quiet", "things", "-"), is_whole),
                                (("item", "scan", "things", "--segments", "3"), is_whole),
                                (("item", "scan", "things", "--index", "by_g"), is_whole),
                                (("item", "query", "things", "--index", "by_g", '"all"'), is_whole),
                                (("--json", "cluster", "verify-index", "things", "--quiet"), is_verified),
                                (("backup", "create", backup, "--table", "things", "--quiet"), restores)):
        done = old.run(*arguments)
        told = f"{arguments} ended with {done.returncode}:\n{done.stdout}{done.stderr}"
        assert is_right(done.stdout) if done.returncode == 0 else REFUSAL.search(done.stdout + done.stderr), told
        refusals += done.returncode != 0
    return refusals


def check_command_line(programs, released):
    with cluster_with_things(programs, nodes=3) as node, concurrent.futures.ThreadPoolExecutor() as pool:
        old = CommandLine(released, node.port, {})
        backups = (node.data.parent / f"backup{number}" for number in itertools.count())
        assert ask_for_everything(node, old, backups) == 0
        expect_splits_wait(node, "an export", "a check of an index", "a backup", "a count of a table's items")
        splitting = pool.submit(lambda: [split_one(node, "--force") for _ in range(12)])
        while not splitting.done():
            ask_for_everything(node, old, backups)
        splitting.result()
        old.fastpath("cluster", "wait", "--nodes", "3")
        assert ask_for_everything(node, old, backups) == 0


def versions_of(lines):
    return [(record["key"]["k"], record["new"]["version"]) for record in json_lines(lines)]


def check_consumer(programs, released):
    """The consumer has ended before the split. Today's program goes on at its positions."""
    with cluster_with_things(programs) as node:
        old = CommandLine(released, node.port, {})
        tail = ("stream", "tail", "things", "--group", "mailer", "--from-start")
        seen = versions_of(old.fastpath(*tail, "--count", "30"))
        expect_splits_wait(node, "a read of a stream")
        assert postponements(node)["a read of a stream"]["until_s"] > time.time() + 23 * 3600, "a stream keeps records for a day"
        for version in (2, 3):
            node.fastpath("cluster", "split", "--all", "--force")
            write_all(node, version)
        for arguments in (tail, ("stream", "tail", "things", "--no-follow")):
            refused = old.run(*arguments)
            assert refused.returncode != 0 and not refused.stdout and "Upgrade" in refused.stderr, refused
        seen += versions_of(node.fastpath(*tail, "--count", str(3 * len(KEYS) - len(seen))))
        assert sorted(seen, key=lambda record: record[0]) == [(key, version) for key in KEYS for version in (1, 2, 3)]


def check_paused_reader(programs, released):
    with cluster_with_things(programs) as node:
        printed, told = node.data.parent / "tail.out", node.data.parent / "tail.err"
        command = CommandLine(released, node.port, {}).command("stream", "tail", "things", "--from-start")
        with open(printed, "wb") as out, open(told, "wb") as err:
            reader = subprocess.Popen(["setpriv", "--pdeathsig=KILL", *command], stdout=out, stderr=err)
        eventually("the reader has all records", lambda: printed.read_bytes().count(b"\n") == len(KEYS))
        reader.send_signal(signal.SIGSTOP)
        node.fastpath("cluster", "split", "--all", "--force")
        write_all(node, 2)
        reader.send_signal(signal.SIGCONT)
        eventually("the reader tells its refusal", lambda: REFUSAL.search(told.read_text(encoding="utf-8")))
        reader.kill()
        reader.wait()
        assert sorted(versions_of(printed.read_text(encoding="utf-8"))) == [(key, 1) for key in KEYS]


class Proposals:
    """The rows of one mapping. Their titles go from PostgreSQL to Fastpath, and their drafts the other way."""

    IDS = range(1, 41)

    def __init__(self, node, postgres):
        self.node, self.postgres, self.text = node, postgres, "new"
        postgres.run(f"INSERT INTO proposals (id, title) SELECT generate_series(1, {len(self.IDS)}), 'new'")

    def change(self, text):
        self.text = text
        self.postgres.run(f"UPDATE proposals SET title = '{text}'")
        for number in self.IDS:
            self.node.fastpath("item", "update", "proposals", "--key", str(number), "--set", f'draft="{text}"')

    def expect_in_both_stores(self, daemon):
        daemon.catch_up()
        drafts = f"SELECT count(*) FROM proposals WHERE draft_body = '{self.text}'"
        eventually(f"PostgreSQL has the drafts {self.text}", lambda: self.postgres.run(drafts) == str(len(self.IDS)))
        items = json_lines(self.node.fastpath("item", "scan", "proposals"))
        assert [(item["title"], item["draft"]) for item in items] == [(self.text, self.text)] * len(self.IDS), items


def check_takeover(node, proposals, daemon):
    """Today's daemon goes on where the released one has ended, and no split waits for it."""
    proposals.change("between")
    resume_splits(node)
    split_one(node)
    with daemon:
        proposals.expect_in_both_stores(daemon)
        daemon.do("verify")
        split_one(node)
        proposals.change("upgraded")
        proposals.expect_in_both_stores(daemon)
        assert daemon.metric("rows_copied_total") == 0 and not postponements(node)


def check_pair(programs, released):
    release = HERE / "2026-12-26"
    with folder() as below, start_postgres(release, below) as postgres:
        node = Node(programs, below / "node", "--groups=2")
        proposals = Proposals(node, postgres)
        daemon = Daemon(release, node, postgres)
        daemon.program = released / "fastpath-pair"
        with daemon:
            daemon.catch_up()
            proposals.change("before")
            proposals.expect_in_both_stores(daemon)
            eventually("the pair postpones splits", lambda: "write-behind" in postponements(node))
            assert node.run("cluster", "split", "--all").returncode == 1

            split_one(node, "--force")
            proposals.change("running")
            proposals.expect_in_both_stores(daemon)

            daemon.process.send_signal(signal.SIGSTOP)
            proposals.change("paused")
            node.fastpath("cluster", "split", "--all", "--force")
            daemon.process.send_signal(signal.SIGCONT)
            proposals.expect_in_both_stores(daemon)
        proposals.change("ended")
        node.fastpath("cluster", "split", "--all", "--force")
        assert json.loads(daemon.run("owed", "proposals", "--json").stdout)["waiting"] == len(proposals.IDS)
        with daemon:
            proposals.expect_in_both_stores(daemon)
            daemon.do("owed", "--wait")
            daemon.do("verify")
        daemon.program = programs / "fastpath-pair"
        check_takeover(node, proposals, daemon)
        node.kill()


def main():
    programs = pathlib.Path(sys.argv[1])
    check_application(programs, programs, released=False)
    print("a recompiled application")
    if not os.environ.get("FASTPATH_RELEASED"):
        print("skipped released_programs:", "FASTPATH_RELEASED is not set" if effort.LONG else effort.ONLY_LONG)
        return
    released = pathlib.Path(os.environ["FASTPATH_RELEASED"])
    for check in (check_command_line, check_consumer, check_paused_reader, check_pair):
        check(programs, released)
        print(f"released programs: {check.__name__}")
    check_application(programs, released, released=True)
    print("a released application")


if __name__ == "__main__":
    main()
