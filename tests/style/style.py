#!/usr/bin/env python3
"""Checks of the source tree that a compiler does not make.

usage: style.py CHECK [--root DIR] [--build DIR]

CHECK is one of:
  edges     a room includes only the rooms and libraries that rules.py allows it
  banned    no clocks, randomness, threads or files in the rooms of pure logic
  guards    no CMakeLists.txt asks whether a target or a folder exists
  orphans   every header is included and every source is compiled (needs --build)
  headers   a source includes its own header first; a file includes all that it names
  together  sources that are compiled as one unit share no local names (needs --build)
  format    clang-format agrees
  tree      the top level holds the rooms and nothing else; each room has a README
  links     documents link to files and headings that exist, and comments name such
  shell     shellcheck agrees
  python    flake8 agrees
  types     mypy --strict agrees with the Python outside tests/
  cases     the tests that tests/DESIGN.md names exist; every failure case is listed
Prints one line per finding and ends with 1 if there was any. The findings of a
clang-format that is not version 14 are only advice, and end it with 77.

format, shell and python leave out a file if the cache has a clean result for its
content (cache.py). With FASTPATH_LONG=1 they check all files.
"""

import argparse
import concurrent.futures
import fnmatch
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence

import cache
import links
import names
import rules
import units

NEED_BUILD = ("orphans", "together")
FLAKE8 = ("/usr/bin/python3", "-m", "flake8")  # Debian's, whatever Python runs this.
MYPY = ("/usr/bin/python3", "-m", "mypy", "--strict", "--scripts-are-modules", "--no-error-summary")
SKIPPED = 77
PROCESSORS = len(os.sched_getaffinity(0))


class ClangTool:
    """A tool whose findings differ between versions. Only one version decides; another one gives advice."""

    def __init__(self, name, major):
        self.wanted = f"{name}-{major}"
        self.decides = shutil.which(self.wanted) is not None
        self.program = self.wanted if self.decides else name

    def code_for_findings(self):
        if self.decides:
            return 1
        print(f"skipped: these findings are only advice, because {self.wanted} decides and is not installed")
        return SKIPPED


FORMAT = ClangTool("clang-format", 14)


class Tree:
    """The files of a checkout, by path from its root."""

    def __init__(self, root):
        self.root = pathlib.Path(root).resolve()
        self.paths = sorted(self._list())

    def _list(self):
        return self._list_by_git() or self._list_by_walking()

    def _list_by_git(self):
        """Empty where there is no git, or no repository."""
        if shutil.which("git") is None:
            return []
        git = subprocess.run(["git", "-C", self.root, "ls-files", "-coz", "--exclude-standard"],
                             capture_output=True, text=True, check=False)
        return [p for p in git.stdout.split("\0") if (self.root / p).is_file()]

    def _list_by_walking(self):
        found = []
        for folder, folders, files in os.walk(self.root):
            folders[:] = [f for f in folders if f not in (".git", ".build", ".data", "__pycache__")]
            found += [os.path.relpath(os.path.join(folder, f), self.root) for f in files]
        return found

    def sources(self, *endings):
        return [p for p in self.paths if p.endswith(endings or (".h", ".cc"))]

    def text(self, path):
        return (self.root / path).read_text(encoding="utf-8")

    def room(self, path):
        if path.startswith(rules.PURE_FOLDERS) or path in rules.PURE_HEADERS:
            return "pure"
        for room, folders in rules.ANNEXES.items():
            if path.startswith(folders):
                return room
        for room in sorted(rules.ROOMS, key=len, reverse=True):
            if path.startswith(room + "/"):
                return room
        return None


def library_of(include):
    for library, beginnings in rules.LIBRARIES.items():
        if include.startswith(beginnings):
            return library
    return None


def place_in_order(room, path):
    """How many folders of an ordered room come before the folder of `path`."""
    order, folder = rules.ORDERS[room], path.removeprefix(room + "/").partition("/")[0]
    return order.index(folder) if folder in order else len(order)


def runs_back(path, include):
    """Whether `path` includes a file of a later folder of the same room. One ordered room may lie in another."""
    return include not in rules.PURE_HEADERS and any(
        place_in_order(room, include) > place_in_order(room, path)
        for room in rules.ORDERS if path.startswith(room + "/") and include.startswith(room + "/"))


def check_edges(tree):
    for path in tree.sources():
        room = tree.room(path)
        if room is None:
            yield f"{path}: this folder belongs to no room; rules.py lists them"
            continue
        rule = rules.ROOMS[room]
        for include in names.includes_of(tree.text(path)):
            target, library = tree.room(include), library_of(include)
            if runs_back(path, include):
                yield f"{path}: includes {include}, whose folder comes later (ORDERS in tests/style/rules.py)"
            if target is not None:
                if rule["rooms"] != "any" and target != room and target not in rule["rooms"]:
                    yield f"{path}: {room} must not include {target} ({include})"
            elif library is not None:
                if rule["libraries"] != "any" and library not in rule["libraries"]:
                    yield f"{path}: {room} must not use {library} ({include})"
            elif "/" in include or "." in include:
                standard = include.startswith("ext/") or include in (
                    "assert.h", "errno.h", "stdint.h", "stdlib.h", "string.h")
                if rule["libraries"] != "any" and not standard:
                    yield f"{path}: {include}: unknown library, or a path that does not start at the root"


def check_banned(tree):
    for path in tree.sources():
        room = tree.room(path)
        if path in rules.BANNED_EXCEPT:
            continue
        code = names.code_of(tree.text(path))
        for why, pattern, rooms in rules.BANNED:
            if room not in rooms:
                continue
            for found in pattern.finditer(code):
                line = code.count("\n", 0, found.start()) + 1
                yield f"{path}:{line}: {found.group().strip()}: {why}"


def check_guards(tree):
    for path in tree.sources("CMakeLists.txt"):
        text = re.sub(r"#.*", "", tree.text(path))
        for found in re.finditer(r"if *\([^)]*\b(TARGET|EXISTS|IS_DIRECTORY)\s", text):
            line = text.count("\n", 0, found.start()) + 1
            yield f"{path}:{line}: if({found[1]} ...) can drop a suite unnoticed; let the build fail instead"


def compiled(build):
    """The files that the compiler is given."""
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as file:
        return {os.path.realpath(os.path.join(c["directory"], c["file"])) for c in json.load(file)}


def check_orphans(tree, build):
    included = set()
    for path in tree.sources():
        included.update(names.includes_of(tree.text(path)))
    for path in tree.sources(".h"):
        if path not in included:
            yield f"{path}: no file includes it"
    built = compiled(build)
    built.update(*(names.members(path) for path in built if "/Unity/" in path))

    def on_demand(path):
        lists = os.path.join(os.path.dirname(path), "CMakeLists.txt")
        return (path.startswith(rules.BUILT_ON_DEMAND) and lists in tree.paths
                and re.search(rf"[\s(]{re.escape(os.path.basename(path))}[\s)]", tree.text(lists)))

    for path in tree.sources(".cc"):
        if str(tree.root / path) not in built and not on_demand(path):
            yield f"{path}: no target compiles it"
    for path in tree.sources(".proto"):
        generated = os.path.realpath(os.path.join(build, path[:-len(".proto")] + ".pb.cc"))
        if generated not in built and not on_demand(path):
            yield f"{path}: no target compiles it"


def check_headers(tree):
    yield from names.missing_includes(tree)
    paths = set(tree.paths)
    for path in tree.sources(".cc"):
        header = path[:-len(".cc")] + ".h"
        if header not in paths:
            continue
        first = names.includes_of(tree.text(path))[:1]
        if first != [header]:
            yield f"{path}: must include {header} first"
    for path in tree.sources(".h"):
        if not re.search(r"^#pragma once$", tree.text(path), re.M):
            yield f"{path}: has no #pragma once"


def check_together(tree, build):
    yield from names.shared_names(tree, units.unity_targets(units.read(tree.root, pathlib.Path(build))))


def check_links(tree):
    yield from links.findings(tree)


def lint(tree: Tree, command: Sequence[str], configs: tuple[str, ...], inputs: dict[str, set[str]], batch_size: int) -> Iterator[str]:
    """Runs a linter on the files without a clean result in the cache. Yields the output of each batch that is not clean.

    `inputs` maps each file to the other files that the linter reads for it. `configs` are endings of files' names.
    """
    results, contents, version = cache.Cache(), cache.Contents(tree.root), cache.version_of(command)
    settings = [path for path in tree.paths if path.endswith(configs)]
    read = {path: [path, *sorted(others), *settings] for path, others in inputs.items()}
    keys = {path: cache.key_of(command, version, [(file, contents.of(file)) for file in read[path]]) for path in inputs}
    due = [path for path in inputs if not results.has(keys[path])]
    environment = {name: value for name, value in os.environ.items() if name != "SHELLCHECK_OPTS"}

    def check(batch: list[str]) -> str:
        run = subprocess.run([*command, *batch], cwd=tree.root, env=environment, capture_output=True, text=True, check=False)
        if run.returncode != 0:
            return run.stdout + run.stderr or f"{' '.join(command)} ended with {run.returncode}"
        results.add(keys[path] for path in batch if not contents.edited(read[path]))
        return ""

    with concurrent.futures.ThreadPoolExecutor(PROCESSORS) as pool:
        yield from filter(None, pool.map(check, [due[start:start + batch_size] for start in range(0, len(due), batch_size)]))
    results.trim()


def check_format(tree):
    inputs = {path: set() for path in tree.sources()}
    for output in lint(tree, [FORMAT.program, "--dry-run", "-Werror"], (".clang-format", "_clang-format"), inputs, 40):
        paths = sorted(inputs.keys() & re.findall(r"^([^\s:]+):\d+:\d+: ", output, re.M))
        yield from [f"{path}: run {FORMAT.program} -i on it" for path in paths] or [f"clang-format failed: {output.strip()}"]


def check_tree(tree):
    for path in tree.paths:
        top, _, rest = path.partition("/")
        if top.startswith("."):
            continue
        if top not in (rules.TOP_FOLDERS if rest else rules.TOP_FILES):
            yield f"{path}: rules.py does not allow this at the top level"
    for readme in ["README.md"] + [f"{folder}/README.md" for folder in sorted(rules.TOP_FOLDERS)]:
        if readme not in tree.paths:
            yield f"{readme}: missing"


def is_script(tree, path, ending, interpreter):
    if path.endswith(ending):
        return True
    if "." in os.path.basename(path):
        return False
    with open(tree.root / path, "rb") as file:
        return re.match(rb"#!.*\b" + interpreter, file.readline()) is not None


def sourced_by(text: str, scripts: list[str]) -> list[str]:
    """The files that shellcheck may follow from a script: by a directive, or else by the name in the command."""
    directive = re.compile(r"# *shellcheck .*\bsource=(\S+).*\n.*")
    commands = " ".join(re.findall(r"(?:^|[\s;&|(])(?:source|\.) (.*)", directive.sub("", text)))
    words = set(re.findall(r"[\w.-]+", commands))
    return directive.findall(text) + [path for path in scripts if os.path.basename(path) in words]


def check_shell(tree):
    scripts = [p for p in tree.paths if is_script(tree, p, ".sh", rb"(ba)?sh\b")]
    sourced = {path: sourced_by(tree.text(path), scripts) for path in scripts}
    inputs = {path: names.reach(path, sourced) for path in scripts}
    for output in lint(tree, ["shellcheck", "--norc", "-x", "-f", "gcc"], (), inputs, 1):
        yield from output.splitlines()


def check_python(tree):
    inputs = {p: set() for p in tree.paths if is_script(tree, p, ".py", rb"python")}
    for output in lint(tree, [*FLAKE8, "--jobs=1"], (".flake8", "setup.cfg", "tox.ini"), inputs, 40):
        yield from output.splitlines()


def mypy_errors(tree, scripts):
    with tempfile.TemporaryDirectory() as folder:
        run = subprocess.run([*MYPY, "--cache-dir", folder, *scripts], cwd=tree.root, capture_output=True, text=True,
                             check=False)
    errors = [line for line in run.stdout.splitlines() if ": error: " in line]
    if run.returncode != (1 if errors else 0):
        errors.append(f"mypy failed: {run.stderr.strip()}")
    return errors


def check_types(tree):
    folders = {}  # mypy refuses two scripts of one name in one run.
    for path in tree.paths:
        if not path.startswith("tests/") and is_script(tree, path, ".py", rb"python"):
            folder = os.path.dirname(path)
            in_package = f"{folder}/__init__.py" in tree.paths  # Neighbouring packages share a run.
            folders.setdefault(os.path.dirname(folder) if in_package else folder, []).append(path)
    errors = [line for scripts in folders.values() for line in mypy_errors(tree, scripts)]
    yield from (line for line in errors if line.partition(":")[0] not in rules.UNTYPED)
    for path in sorted(rules.UNTYPED.intersection(tree.paths) - {line.partition(":")[0] for line in errors}):
        yield f"{path}: passes mypy, so take it out of UNTYPED in tests/style/rules.py"


def check_cases(tree):
    design = tree.text("tests/DESIGN.md") if "tests/DESIGN.md" in tree.paths else ""
    numbers = []
    known = set()
    for path in tree.paths:
        if path.startswith("tests/") and path.endswith((".cc", ".txt", ".cmake", ".h")):
            text = tree.text(path)
            known.update(f"{a}.{b}" for a, b in
                         re.findall(r"^TEST(?:_F|_P)?\(\s*(\w+),\s*(\w+)\)", text, re.M))
            known.update(re.findall(r"(?:fastpath_test\(|add_test\(NAME )\s*(\w+)", text))
    for number, tests in re.findall(r"^\| *(\d+) *\|[^|]*\|([^|]*)\|", design, re.M):
        numbers.append(int(number))
        for test in re.findall(r"`([^`]+)`", tests):
            if not fnmatch.filter(known, test) and "tests/" + test not in tree.paths:
                yield f"tests/DESIGN.md: case {number}: there is no test {test}"
    if numbers != list(range(1, rules.FAILURE_CASES + 1)):
        yield f"tests/DESIGN.md: must list the cases 1 to {rules.FAILURE_CASES} in order, has {numbers}"


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("check")
    parser.add_argument("--root", default=".")
    parser.add_argument("--build")
    arguments = parser.parse_args()
    tree = Tree(arguments.root)
    check = globals()["check_" + arguments.check]
    findings = list(check(tree, arguments.build) if arguments.check in NEED_BUILD else check(tree))
    for finding in findings:
        print(finding)
    print(f"{arguments.check}: {len(tree.paths)} files, {len(findings)} findings")
    if not findings:
        return 0
    return FORMAT.code_for_findings() if check is check_format else 1


if __name__ == "__main__":
    sys.exit(main())
