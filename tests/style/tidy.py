#!/usr/bin/env python3
"""Runs clang-tidy on the C++ files that changed since the last recorded pass.

It also shows that a changed header compiles alone. A header with a source is that source's first include; any other
one is parsed by itself.

A pass over all files takes too long for every test run, so the script starts at the newest commit whose message has the
trailer "Checked-by: clang-tidy". After a clean pass on a committed tree, --record makes an empty commit with that
trailer. A file that was only moved, or in which only includes changed, has no new code and is not checked.
If nothing at all is uncommitted, --record also runs clang-format and shellcheck, and records their pass for style.py.

Ends with 0 if nothing was found, 1 if something was, and 77 if git has no such commit. The findings of a
clang-tidy that is not version 16 are only advice: they end it with 77, and its passes are not recorded.
"""

import argparse
import concurrent.futures
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path

import names
import passes
import style

TIDY = style.ClangTool("clang-tidy", 16)


@dataclass
class Job:
    """Sources that share their flags and can be parsed as one unit."""
    flags: list[str]
    sources: list[str] = field(default_factory=list)


def without_includes(lines: list[str]) -> str:
    return "\n".join(line for line in lines if line.strip() and not names.INCLUDE.match(line))


def with_new_code(tree: style.Tree, commit: str) -> set[str]:
    """Returns the files to check: all of them if the checks changed, otherwise the C++ files with new code."""
    changed = passes.changed_since(tree.root, commit)
    if ".clang-tidy" in changed:
        return set(tree.paths)
    old = {path: without_includes(passes.git(tree.root, "show", f"{commit}:{path}"))
           for path in changed.intersection(passes.git(tree.root, "ls-tree", "-r", "--name-only", commit))
           if path.endswith((".h", ".cc"))}
    moved = {old[path] for path in old.keys() - tree.paths}
    new = {path: without_includes(tree.text(path).splitlines()) for path in changed.intersection(tree.sources())}
    return {path for path, code in new.items() if code != old.get(path) and code not in moved}


def record(tree: style.Tree) -> bool:
    """Returns False if clang-format or shellcheck has a finding."""
    if not TIDY.decides:
        print(f"tidy: not recorded, because {TIDY.wanted} decides and is not installed")
        return True
    uncommitted = passes.changed_since(tree.root, "HEAD")
    if any(re.search(r"\.(h|cc|clang-tidy)$", path) for path in uncommitted):
        print("tidy: not recorded, because some of the checked code is not committed")
        return True
    trailers = [passes.TIDY]
    if style.FORMAT.decides and not uncommitted:
        if findings := [*style.check_format(tree), *style.check_shell(tree)]:
            print(*findings, "tidy: not recorded, because of these findings", sep="\n")
            return False
        trailers.append(passes.LINTERS)
    # --only keeps staged changes out of the commit.
    passes.git(tree.root, "commit", "--allow-empty", "--only", "-m", "tests: record a clean pass of clang-tidy", "-m", "\n".join(trailers))
    print("tidy: recorded in a new commit" + ("" if passes.LINTERS in trailers else ", without clang-format and shellcheck"))
    return True


def flags_of(command: str) -> list[str]:
    """The flags that decide what the code means. clang cannot use GCC's precompiled headers."""
    words = shlex.split(command.replace(" -isystem ", " -isystem"))
    return [word for word in words if word.startswith(("-D", "-I", "-isystem", "-std"))]


def all_jobs(tree: style.Tree, build: Path) -> list[Job]:
    jobs: dict[str, Job] = {}
    own = set(tree.sources(".cc"))
    for entry in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
        file = os.path.realpath(os.path.join(entry["directory"], entry["file"]))
        job = jobs.setdefault(names.target_of_unit(file), Job(flags_of(entry["command"])))
        paths = [os.path.relpath(path, tree.root) for path in (names.members(file) if "/Unity/" in file else [file])]
        job.sources += [path for path in paths if path in own]
    return list(jobs.values())


def jobs_for(tree: style.Tree, changed: set[str], built: list[Job]) -> list[Job]:
    """The changed sources and those of changed headers; each other changed header alone, with the flags of a user."""
    chosen = {re.sub(r"\.h$", ".cc", path) for path in changed}
    jobs = [Job(job.flags, sources) for job in built if (sources := [path for path in job.sources if path in chosen])]
    includes = {path: names.includes_of(tree.text(path)) for path in tree.sources()}
    reached = [(job, {name for path in job.sources for name in names.reach(path, includes)}) for job in built]
    for header in sorted(changed.intersection(tree.sources(".h"))):
        if header[:-len(".h")] + ".cc" not in includes:
            jobs += [Job(job.flags, [header]) for job, headers in reached if header in headers][:1]
    return jobs


def run(tree: style.Tree, job: Job) -> str:
    """The findings, or an empty text."""
    with tempfile.NamedTemporaryFile("w", suffix=".cc") as unit:
        unit.write("".join(f'#include "{tree.root / path}"\n' for path in job.sources))
        unit.flush()
        done = subprocess.run([TIDY.program, "--quiet", f"--config-file={tree.root}/.clang-tidy", unit.name, "--",
                               *job.flags], capture_output=True, text=True, check=False)
    return "" if done.returncode == 0 else done.stdout or f"clang-tidy ended with {done.returncode}: {done.stderr}"


def check(tree: style.Tree, build: Path, changed: set[str]) -> bool:
    jobs = jobs_for(tree, changed, all_jobs(tree, build))
    failed = 0
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for number, (job, findings) in enumerate(zip(jobs, pool.map(lambda job: run(tree, job), jobs)), 1):
            print(f"[{number}/{len(jobs)}] {os.path.commonpath(job.sources)}\n{findings}", end="", flush=True)
            failed += bool(findings)
    print(f"tidy: {sum(len(job.sources) for job in jobs)} files in {len(jobs)} units, {failed} units with findings")
    return failed == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--root", default=Path(__file__).resolve().parents[2], help="the checkout")
    parser.add_argument("--build", type=Path, help="a finished build of it (default: .build/release)")
    parser.add_argument("--all", action="store_true", help="check every file that the build compiles")
    parser.add_argument("--record", action="store_true", help="after a clean pass, make an empty commit that records it")
    arguments = parser.parse_args()
    tree = style.Tree(arguments.root)
    build = arguments.build or tree.root / ".build/release"
    if arguments.all:
        changed = set(tree.paths)
    elif commit := passes.last(tree.root, passes.TIDY):
        changed = with_new_code(tree, commit)
    else:
        print(f'skipped: no commit has the trailer "{passes.TIDY}"; is this a full git clone?')
        return style.SKIPPED
    if not check(tree, build, changed):
        return TIDY.code_for_findings()
    return int(arguments.record and not record(tree))


if __name__ == "__main__":
    sys.exit(main())
