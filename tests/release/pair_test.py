#!/usr/bin/env python3
"""Today's fastpath-pair takes over from the pair of a release.

usage: pair_test.py BIN

After an upgrade, on the data of killed.tar.xz, the daemon must go on where it was, and copy only the mappings whose drafts get row ids.
That also holds if all groups split before it starts. After a restore of backup.tar.xz beside another server, it must copy all rows in a new
generation. pair.json says what else must hold, and barriers.txt how the last release's clients ask for fresh reads.
"""

import json
import pathlib
import signal
import sys
from typing import Any

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
from daemon import SLOT, Daemon, adopt, start_postgres, state_of  # noqa: E402
from frames import Connection  # noqa: E402
from node import TIMEOUT_S, Node, ask, eventually, folder  # noqa: E402
from old_layout_cluster import await_migration  # noqa: E402
from recorded import LAST, check_answer, check_metric, lines_of, master_key_flags, releases, split_groups, unpack  # noqa: E402

WITH_DRAFTS = ("/proposals", "/letters")


def expected_of(release):
    """The recording's pair.json, with what row ids have changed.

    Proposals had no `delete_ends_drafts`, so their pending draft ends.
    """
    text = (release / "pair.json").read_text(encoding="utf-8")
    for old, new in (("{arrived,owed,", "{arrived,NULL,"), (', "draft": "owed"', ""), ('"held_at"', '"ended_at"')):
        text = text.replace(old, new)
    expected = json.loads(text)
    expected["true_at_the_end"] = [sql for sql in expected["true_at_the_end"] if "claim" not in sql]
    expected["commands"].insert(0, {"run": ["owed", "--ended", "--discard", "proposals"], "exit": 0,
                                    "prints": [{"key": {"id": {"N": "2"}}, "values": {"draft": {"S": "owed"}}}]})
    return expected


def copies_of(state):
    """The generation of the pair, and the id of each mapping's latest copy."""
    return state[SLOT]["generation"], {key: item.get("run") for key, item in state.items()
                                       if "/mapping/" in key and not key.endswith(WITH_DRAFTS)}


def check_both_stores(node, postgres, daemon, expected):
    for sql in expected["owed_rows_arrived"]:
        eventually(sql, lambda: postgres.run(sql) == "t")
    assert "fastpath_held_" not in node.run("export", "--quiet", "letters", "-").stdout, "a parked draft is still in its item"
    for answer in expected["items"]:
        # Strong reads of fresh tables may fail on a busy machine.
        check_answer(answer, eventually("an answer", lambda: "is not fresh" not in (done := node.run(*answer["run"])).stderr and done))
    for name, value in expected["metrics"].items():
        eventually(f"fastpath_pair_{name} is {value}", lambda: daemon.metric(name) == value)
    for answer in expected.get("fresh_reads", []):
        postgres.run(answer["after"])
        check_fresh_read(node, answer)


def check_fresh_read(node: Node, answer: dict[str, Any]) -> None:
    """A fresh read may fail on a busy machine, but the first one that succeeds must see the last commit."""
    check_answer(answer, eventually(lambda: f"a fresh read succeeds: {node.run(*answer['run'])}",
                                    lambda: (done := node.run(*answer["run"])).returncode == 0 and done))


def check_command(daemon: Daemon, answer: dict[str, Any]) -> None:
    """With "until", the command is repeated until it prints so many lines."""
    def has_all_lines() -> bool:
        return len(daemon.run(*answer["run"]).stdout.splitlines()) >= len(answer["prints"])

    if answer.get("until"):
        eventually(lambda: f"it prints {answer['prints']}: {daemon.run(*answer['run'])}", has_all_lines)
    check_answer(answer, daemon.run(*answer["run"]))


def check_names(daemon):
    for line in lines_of(LAST / "pair_routes.txt"):
        code, path, *words = line.split()
        # On a busy machine the daemon can lag, and then it refuses some requests for a moment.
        text = eventually(line, lambda: (answer := ask(daemon.port, path))[0] == int(code) and answer)[1]
        assert all(word in text for word in words), f"{line}: {text}"
    text = ask(daemon.port, "/metrics")[1]
    for line in lines_of(LAST / "pair_metrics.txt"):
        if "drafts_replaced" not in line:  # They went with blind repairs.
            check_metric(text, line)


def check_upgrade(programs, release, expected, postgres, below, split=False):
    keys = json.loads((release / "recording.json").read_text(encoding="utf-8"))["keys"]
    unpack(release / "killed.tar.xz", below)
    node = Node(programs, below / "node1", FASTPATH_KEY=keys["admin"])
    await_migration(node)
    before = copies_of(state_of(node))
    postgres.run((release / "postgres.sql").read_text(encoding="utf-8"))
    adopt(node, postgres)
    postgres.run(expected["while_stopped"])
    if split:
        node.fastpath("--timeout", str(TIMEOUT_S), "cluster", "split", "--all")
    with Daemon(release, node, postgres, keys["pair"]) as daemon:
        daemon.catch_up()
        assert copies_of(state_of(node)) == before, "rows were copied again"
        check_both_stores(node, postgres, daemon, expected)
        if release == LAST:
            check_names(daemon)
            connection = Connection(node)
            for frames in ("sign_in.txt", "barriers.txt"):
                connection.check_file(release / frames)
        for answer in expected["commands"]:
            check_command(daemon, answer)
        for sql in expected["true_at_the_end"]:
            assert postgres.run(sql) == "t", sql
    node.end(signal.SIGKILL)


def check_restore(programs, release, expected, postgres, below):
    # Cheaper than a second server. The restored state has the id of the recorded server, so this one counts as another.
    postgres.run(f"SELECT pg_terminate_backend(active_pid, {TIMEOUT_S * 1000}) FROM pg_replication_slots WHERE active;"
                 f"SELECT pg_drop_replication_slot('{SLOT}'); \\c template1 \n"
                 "DROP DATABASE postgres WITH (FORCE); CREATE DATABASE postgres TEMPLATE template0")
    for script in ("schema.sql", "postgres.sql"):
        postgres.run((release / script).read_text(encoding="utf-8"))
    postgres.run(expected["while_stopped"])
    unpack(release / "backup.tar.xz", below)
    node = Node(programs, below / "restored", "--groups=3")
    node.fastpath("backup", "restore", below / "backups", *master_key_flags(below))
    generation = int(state_of(node)[SLOT]["generation"]["N"])
    daemon = Daemon(release, node, postgres)
    if daemon.take_upgrade_step():  # With another file and another database, it would be another pair.
        daemon.do("use")
    with daemon:
        daemon.catch_up()
        assert daemon.metric("generation") > generation and daemon.metric("rows_copied_total") > 0, "no rows were copied"
        check_both_stores(node, postgres, daemon, expected)
    node.end(signal.SIGKILL)


def main():
    programs = pathlib.Path(sys.argv[1])
    for release in releases():
        if not (release / "pair.json").exists():
            continue
        expected = expected_of(release)
        with folder() as below, start_postgres(release, below) as postgres:
            for check in (check_upgrade, check_restore):
                check(programs, release, expected, postgres, below)
                print(f"{release.name}: {check.__name__}")
        if split_groups(release):
            continue
        with folder() as below, start_postgres(release, below) as postgres:
            check_upgrade(programs, release, expected, postgres, below, split=True)
            print(f"{release.name}: check_upgrade after a split")


if __name__ == "__main__":
    main()
