"""Which files changed last. This only orders the work of clang-tidy; it never exempts a file."""

import os
import subprocess
from pathlib import Path


def git(root: Path, *arguments: str) -> str:
    return os.fsdecode(subprocess.run(["git", "-C", root, *arguments], capture_output=True, check=True).stdout)


def ages_by_git(root: Path, paths: list[str]) -> dict[str, int]:
    """Follows first parents, so dates and messages do not count. A merge changes all files that it brings."""
    listing = ("--name-only", "--no-renames", "--relative", "-z")
    untracked = set(paths).difference(git(root, "ls-files", "-z").split("\0"))
    found = dict.fromkeys([*untracked, *git(root, "diff", *listing, "HEAD", "--").split("\0")], 0)
    commits = git(root, "log", "--first-parent", "-m", "--format=%x01", *listing).split("\1")
    for age, commit in enumerate(commits):
        for path in commit.split("\0"):
            found.setdefault(path.lstrip("\n"), age)
    return {path: found.get(path, len(commits)) for path in paths}


def ages(root: Path, paths: list[str]) -> dict[str, int]:
    """A number for each file, lower for a newer change. Without a repository, modification times decide."""
    try:
        return ages_by_git(root, paths)
    except (OSError, subprocess.CalledProcessError):
        return {path: -(root / path).stat().st_mtime_ns for path in paths}
