#!/usr/bin/env python3
"""Runs clang-tidy on the C++ sources that have no clean result in the cache, and on the headers that they include.

A result holds while the source, its headers, its flags, .clang-tidy and the tool's version stay the same. The cache is
fastpath/lint below XDG_CACHE_HOME or ~/.cache.

A run ends after FASTPATH_TIDY_SECONDS (300), or soon after a finding. It takes the newest changes first: uncommitted
files, then by git's history. Sources that only include a changed header come last. It lists the sources that it left,
and the next run continues with them. With FASTPATH_LONG=1 it checks every source, without a time limit, and trusts no
cached result.

Ends with 0 if nothing was found, and with 1 if something was. The findings of a clang-tidy that is not version 16 are
only advice: they end it with 77.
"""

import argparse
import concurrent.futures
import functools
import math
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path

import cache
import history
import names
import style
import units

TIDY = style.ClangTool("clang-tidy", 16)
CONFIG = ".clang-tidy"
COMPILER_OPTIONS = ("-w",)  # The build reports the compiler's warnings.
# Most of a source's time goes into the libraries' headers, so a batch of one target's sources is parsed as one unit.
BATCH_SOURCES = 64
BATCH_MEMORY = 2 << 30
# The newest sources get batches of their own, so that no older source delays them.
NEWEST_SOURCES = 100


@dataclass(eq=False)
class Source:
    path: str
    unit: units.Unit
    files: set[str]  # The source, and the checkout's and the build's headers that it includes, also indirectly.
    key: str


@dataclass
class Result:
    checked: list[Source] = field(default_factory=list)
    clean: list[Source] = field(default_factory=list)
    findings: str = ""


class Project:
    """The sources that a build compiles, and their entries in the cache."""

    def __init__(self, tree: style.Tree, build: Path) -> None:
        self.tree = tree
        self.cache = cache.Cache()
        self._build = build
        self._contents = cache.Contents(tree.root)
        self._settings = cache.key_of(cache.version_of([TIDY.program]), COMPILER_OPTIONS, self._contents.of(CONFIG))
        self._included = functools.cache(self._read_includes)
        own = set(tree.sources(".cc"))
        sources = [self._source(path, unit) for unit in units.read(tree.root, build) for path in unit.sources if path in own]
        self.sources = list({source.key: source for source in sources}.values())

    def _read_includes(self, path: str, folders: tuple[str, ...]) -> set[str]:
        """Ignores #if and the order of the search, so it may return more files than the compiler reads."""
        file = self.tree.root / path
        candidates = (os.path.join(folder, name) for name in names.includes_of(file.read_text(encoding="utf-8"))
                      for folder in (file.parent, *folders))
        return {os.path.relpath(each, self.tree.root) for each in candidates if os.path.isfile(each)}

    def _source(self, path: str, unit: units.Unit) -> Source:
        root, build = str(self.tree.root), str(self._build)
        searched = (os.path.realpath(found[2]) for flag in unit.flags if (found := re.match("(-I|-isystem)(.+)", flag)))
        folders = tuple(folder for folder in searched if folder.startswith((root, build)))
        files, waiting = {path}, [path]
        while waiting:
            new = self._included(waiting.pop(), folders) - files
            files |= new
            waiting += new
        flags = [flag.replace(build, "BUILD").replace(root, "ROOT") for flag in unit.flags]
        generated = os.path.relpath(build, root)
        contents = sorted((file.removeprefix(generated), self._contents.of(file)) for file in files)
        return Source(path, unit, files, cache.key_of(self._settings, path, flags, contents))

    def text_key(self, path: str) -> str:
        """This entry says that a file's own text was clean with some headers. It only affects the order."""
        return cache.key_of(self._settings, path, self._contents.of(path))

    def store(self, clean: list[Source]) -> None:
        edited = self._contents.edited({CONFIG, *files_of(clean)})
        kept = [source for source in clean if edited.isdisjoint({CONFIG, *source.files})]
        self.cache.add([*(source.key for source in kept), *map(self.text_key, files_of(kept))])


def files_of(sources: Iterable[Source]) -> set[str]:
    return {file for source in sources for file in source.files}


def in_rounds(project: Project, sources: list[Source]) -> list[list[Source]]:
    """Sorts the sources by urgency: the newest changes, the older changes, and the other users of changed headers."""
    ages = history.ages(project.tree.root, project.tree.sources())
    sources = sorted(sources, key=lambda source: (ages[source.path], source.path))
    users: dict[str, list[Source]] = {}
    for source in sources:
        for file in source.files & ages.keys():
            users.setdefault(file, []).append(source)
    chosen: dict[Source, int] = {}
    for file in sorted(users, key=lambda file: (ages[file], file.endswith(".h"), file)):
        if not project.cache.has(project.text_key(file)):
            partner = re.sub(r"\.h$", ".cc", file)
            cheapest = min(users[file], key=lambda user: (user not in chosen, user.path != partner, len(user.files)))
            chosen.setdefault(cheapest, ages[file])
    changed = list(chosen)
    others = sorted((source for source in sources if source not in chosen),
                    key=lambda source: min(ages[file] for file in source.files if file in ages))
    # The last change stays in one round, however large it is.
    newest = max(NEWEST_SOURCES, sum(age == chosen[changed[0]] for age in chosen.values()))
    return [changed[:newest], changed[newest:], others]


def in_batches(sources: list[Source]) -> list[list[Source]]:
    """Batches are in the order of their first sources."""
    batches: list[list[Source]] = []
    last: dict[object, list[Source]] = {}
    for source in sources:
        kind = (source.unit.target, source.unit.flags)
        if kind not in last or len(last[kind]) == BATCH_SOURCES:
            last[kind] = []
            batches.append(last[kind])
        last[kind].append(source)
    return batches


@dataclass
class Runner:
    root: Path
    deadline: float
    stop_at_finding: bool
    stopped: bool = False

    def check(self, batch: list[Source]) -> Result:
        if self.stopped:
            return Result()
        result = self._run(batch, sorted(source.path for source in batch))
        if "[clang-diagnostic-" in result.findings:
            result = self._run_as_built(batch)
        if result.findings and self.stop_at_finding:
            self.stopped = True
        return result

    def _run_as_built(self, batch: list[Source]) -> Result:
        """A batch may fail to compile only because of its mix of sources. The build's own units decide then."""
        total = Result()
        for unit in dict.fromkeys(source.unit for source in batch):
            paths = [path for path in (*unit.preamble, *unit.sources) if (self.root / path).exists()]
            result = self._run([source for source in batch if source.unit == unit], paths)
            total = Result(total.checked + result.checked, total.clean + result.clean, total.findings + result.findings)
        return total

    def _run(self, batch: list[Source], paths: list[str]) -> Result:
        seconds = self.deadline - time.monotonic()
        if seconds <= 0:
            return Result()
        with tempfile.NamedTemporaryFile("w", suffix=".cc", encoding="utf-8") as unit:
            unit.write("".join(f'#include "{self.root / path}"\n' for path in paths))
            unit.flush()
            command = [TIDY.program, "--quiet", f"--config-file={self.root / CONFIG}", unit.name, "--",
                       *COMPILER_OPTIONS, *batch[0].unit.flags]
            try:
                done = subprocess.run(command, capture_output=True, text=True, errors="replace", check=False,
                                      timeout=None if math.isinf(seconds) else seconds)
            except subprocess.TimeoutExpired:
                return Result()
        if done.returncode == 0 and not done.stdout:
            return Result(batch, batch)
        if done.returncode not in (0, 1) or not done.stdout:
            return Result(batch, [], f"{done.stdout}clang-tidy ended with {done.returncode}: {done.stderr}\n")
        return Result(batch, self._unaffected(batch, done.stdout), done.stdout)

    def _unaffected(self, batch: list[Source], findings: str) -> list[Source]:
        places = re.findall(r"^(.+?):\d+:\d+: (?:error|warning): ", findings, re.M)
        faulty = {os.path.relpath(place, self.root) for place in places}
        if "[clang-diagnostic-" in findings or not faulty or not faulty <= files_of(batch):
            return []
        return [source for source in batch if faulty.isdisjoint(source.files)]


def jobs() -> int:
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    return max(1, min(style.PROCESSORS, memory // BATCH_MEMORY))


def check(project: Project, batches: list[list[Source]], runner: Runner) -> tuple[set[Source], int]:
    """Returns the checked sources, and the number of batches with findings."""
    checked: set[Source] = set()
    failed = 0
    with concurrent.futures.ThreadPoolExecutor(jobs()) as pool:
        try:
            for future in concurrent.futures.as_completed([pool.submit(runner.check, batch) for batch in batches]):
                result = future.result()
                if result.checked:
                    project.store(result.clean)
                    checked.update(result.checked)
                    failed += bool(result.findings)
                    print(f"checked {len(result.checked)} of {result.checked[0].unit.target}\n{result.findings}", end="", flush=True)
        finally:
            runner.stopped = True  # After Ctrl-C, no further batch starts.
    project.cache.trim()
    return checked, failed


def main() -> int:
    start = time.monotonic()
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--root", default=Path(__file__).resolve().parents[2], help="the checkout")
    parser.add_argument("--build", type=Path, help="a build of it with the generated headers (default: .build/release)")
    parser.add_argument("--all", action="store_true", help="leave no source, but use the cache")
    arguments = parser.parse_args()
    tree = style.Tree(arguments.root)
    build = (arguments.build or tree.root / ".build/release").resolve()
    seconds = os.environ.get("FASTPATH_TIDY_SECONDS") or "300"
    if not re.fullmatch(r"\d{1,6}(\.\d+)?", seconds):
        parser.error(f"FASTPATH_TIDY_SECONDS must be a number of seconds below a million, not {seconds}")
    if not shutil.which(TIDY.program) or not (build / "compile_commands.json").exists():
        parser.error(f"this needs {TIDY.wanted} and a configured build in {build}; tests/run --lint provides both")
    project = Project(tree, build)
    if not project.sources:
        parser.error(f"{build} compiles no source of {tree.root}")

    everything = arguments.all or cache.is_long_run()
    due = [source for source in project.sources if not project.cache.has(source.key)]
    rounds = [due] if everything else in_rounds(project, due)
    runner = Runner(tree.root, math.inf if everything else start + float(seconds), stop_at_finding=not everything)
    checked, failed = check(project, [batch for sources in rounds for batch in in_batches(sources)], runner)

    left = [f"left: {source.path}\n" for sources in rounds for source in sources if source not in checked]
    report = "".join(left) + (f"tidy: {len(project.sources)} sources: {len(project.sources) - len(due)} cached, "
                              f"{len(checked)} checked, {len(left)} left; {failed} batches with findings\n")
    print(report.splitlines()[-1] if failed else report.rstrip())  # A long list would hide the findings.
    return TIDY.code_for_findings() if failed else 0


if __name__ == "__main__":
    sys.exit(main())
