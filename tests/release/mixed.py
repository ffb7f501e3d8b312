"""Runs a suite against clusters of three nodes in which some run a release's real fastpathd.

usage: mixed.py COMMIT UPGRADED COMMAND...

The last UPGRADED nodes, and all other programs, are today's, from FASTPATH_BIN. The command may name one of those programs.
"""

import os
import pathlib
import shlex
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]


def write_server(folder: pathlib.Path, new: pathlib.Path, old: pathlib.Path) -> None:
    """The first node creates the cluster, so it has the older program."""
    script = folder / "fastpathd"
    script.write_text(f"""#!/bin/sh
case "$FASTPATH_UPGRADED $* " in
  [12]*"/node3 "* | 2*"/node2 "*) exec {shlex.quote(str(new))} "$@" ;;
esac
exec {shlex.quote(str(old))} "$@"
""", encoding="utf-8")
    script.chmod(0o755)


def main() -> int:
    commit, upgraded, *command = sys.argv[1:]
    old = ROOT / f".build/released-{commit}/.build/release/bin/fastpathd"
    if not os.environ.get("FASTPATH_LONG"):
        print("skipped: only with --long")
        return 77
    if not old.exists():
        print(f"skipped: this checkout lacks the commit {commit}")
        return 77
    today = pathlib.Path(os.environ["FASTPATH_BIN"])
    with tempfile.TemporaryDirectory(dir=os.getcwd()) as folder:
        shutil.copytree(today, folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("fastpathd"))
        write_server(pathlib.Path(folder), today / "fastpathd", old)
        variables = dict(os.environ, FASTPATH_BIN=folder, FASTPATH_UPGRADED=upgraded, FASTPATH_PAIR_NODES="3",
                         FASTPATH_BESIDE=commit, PATH=f"{folder}:{os.environ['PATH']}")
        del variables["FASTPATH_LONG"]  # The usual sizes meet every message.
        return subprocess.run(command, env=variables, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
