"""Commits that record a clean pass of a slow check, in a trailer of their message. tidy.py --record makes them."""

import subprocess
from pathlib import Path

TIDY = "Checked-by: clang-tidy"
LINTERS = "Checked-by: clang-format, shellcheck"


def git(root: Path, *arguments: str) -> list[str]:
    return subprocess.run(["git", "-C", root, *arguments], capture_output=True, text=True, check=True).stdout.splitlines()


def changed_since(root: Path, commit: str) -> set[str]:
    return {*git(root, "diff", "--name-only", "--no-renames", commit, "--"), *git(root, "ls-files", "-o", "--exclude-standard")}


def last(root: Path, trailer: str) -> str | None:
    """Returns the commit of the newest recorded pass, or None if there is no git or no such commit."""
    try:
        return next(iter(git(root, "log", "-1", "--format=%H", f"--grep=^{trailer}$")), None)
    except (OSError, subprocess.CalledProcessError):
        return None
