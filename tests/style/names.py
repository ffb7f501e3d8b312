"""What a file includes, which names it uses, and which it declares for itself alone.

Two mistakes pass the compiler, because it reads precompiled headers and several sources as one
unit (fastpath_units in CMakeLists.txt):
- A file names something without including its header: something before it did.
- Two sources of a unit mean different functions by one name, which one of them declares in an
  anonymous namespace. The functions become overloads, and a call may reach the wrong one.
"""

import os
import re

import rules

INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]', re.M)
NOT_CODE = re.compile(r'//[^\n]*|/\*.*?\*/|\bR"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])+\'', re.S)

# Types and constants of the project. Only names of several words are checked: one word is too
# often the name of something else, too.
DECLARATION = re.compile(
    r"^ *(?:class|struct|enum class|enum|union|message) (\w+)(?: final)? *(?=[:{]|$)"
    r"|^ *using (\w+) ="
    r"|^(?:[\w:<>,&*]+ )+(\w+)\("
    r"|^ *(?:inline |static )*(?:constexpr|const) [\w:<>, ]+? (k[A-Z]\w*)\b", re.M)
USE = re.compile(r"(?<![\w.>])([A-Z][a-z0-9]+[A-Z]\w+)\b(?! *\()|(?<![\w.>:])(k[A-Z][a-z0-9]+[A-Z]\w*)\b")

# A declaration at the beginning of a line. Aliases may repeat, as the compiler refuses two that differ.
# GoogleTest's PrintTo is meant to be overloaded.
LOCAL = re.compile(r"(?:struct|class|enum class|enum|union) (\w+)"
                   r"|(?!TEST|INSTANTIATE|BENCHMARK|RC_|template|static_assert|using|return|namespace|void PrintTo)"
                   r"(?=\w)[\w:<>,&* \[\]]*?[ *&](\w+)(?:\(| = |\{|\[|;)")
NAMESPACE = re.compile(r"^namespace ([\w:]+) \{", re.M)
UNQUALIFIED = re.compile(r"(?<![\w.>:])\w+")


def code_of(text):
    """The text without comments and strings; line numbers stay."""
    return NOT_CODE.sub(lambda m: re.sub(r"[^\n]", " ", m.group()), text)


def includes_of(text):
    return [name for _, name in INCLUDE.findall(text)]


def reach(path, includes):
    """What `path` includes, by itself and by the project's own headers: `includes` lists those of each."""
    reached, waiting = set(), [path]
    while waiting:
        new = set(includes.get(waiting.pop(), ())) - reached
        reached |= new
        waiting += new
    return reached


def headers_of_names(codes):
    """The project's names that exactly one file declares, which is a header: name to header."""
    declared = {}
    for path, code in codes.items():
        for found in DECLARATION.findall(code):
            declared.setdefault("".join(found), set()).add(path)
    return {name: min(paths) for name, paths in declared.items()
            if len(paths) == 1 and min(paths).endswith(".h")}


def missing_includes(tree):
    """Findings: a file names something without including, by itself or by others, its header."""
    includes = {path: includes_of(tree.text(path)) for path in tree.sources()}
    includes.update(rules.GENERATED)
    codes = {path: code_of(tree.text(path)) for path in tree.sources(".h", ".cc", ".proto")}
    headers = headers_of_names(codes)
    for path in tree.sources():
        reached, code = reach(path, includes), codes[path]
        for names, declared_in in rules.DECLARED:
            found = names.search(code) if reached.isdisjoint(declared_in) else None
            if found is not None:
                yield f"{path}: {found.group()} needs an include of {declared_in[0]}"
        for name in sorted({"".join(found) for found in USE.findall(code)}):
            header = headers.get(name, path)
            if header != path and header not in reached and not re.search(rf"\b(class|struct) {name};", code):
                yield f"{path}: {name} needs an include of {header}"


def local_names(text):
    """Names in anonymous namespaces, and static ones: one per name, with its line."""
    names, inside = {}, False
    for number, (line, full) in enumerate(zip(code_of(text).split("\n"), text.split("\n")), 1):
        if line.startswith("namespace {"):
            inside = True
        elif full.startswith("}  // namespace") and full.rstrip() == "}  // namespace":
            inside = False
        elif inside or line.startswith("static "):
            found = LOCAL.match(line)
            if found is not None:
                names.setdefault("".join(filter(None, found.groups())), number)
    return names


def members(unit):
    """The sources that CMake has compiled as one, from the file that it wrote for that."""
    with open(unit, encoding="utf-8") as file:
        return [os.path.realpath(path) for path in includes_of(file.read())]


def public_names(code: str) -> set[tuple[str, str]]:
    """The functions, types and constants that a header declares outside classes, each with its namespace."""
    found = filter(None, map(LOCAL.match, code.split("\n")))
    return {(namespace, "".join(filter(None, each.groups()))) for each in found for namespace in NAMESPACE.findall(code)}


def shared_names(tree, targets):
    """Findings: a source's local name also means something else to a source of its target.

    The two need not be in one unit of the build: tidy.py parses any sources of a target together.
    """
    includes = {path: includes_of(tree.text(path)) for path in tree.sources()}
    codes = {path: code_of(tree.text(path)) for path in tree.sources()}
    public = {path: public_names(codes[path]) for path in tree.sources(".h")}
    for sources in targets.values():
        paths = [path for path in sources if path in codes]  # A unit may also have generated sources.
        users = {}  # Of names from headers.
        for path in paths:
            own = "".join(NAMESPACE.findall(codes[path])[:1])
            visible = {name for header in reach(path, includes) for namespace, name in public.get(header, ())
                       if own.startswith(namespace)}
            for name in visible.intersection(UNQUALIFIED.findall(codes[path])):
                users.setdefault(name, set()).add(path)
        for path in paths:
            for name, line in local_names(tree.text(path)).items():
                others = users.setdefault(name, set()) - {path}
                if others:
                    yield f"{path}:{line}: {min(others)} is compiled with it and has another {name}: rename one"
                users[name].add(path)
