#!/usr/bin/env python3
"""Checks that the things which the manual mentions exist.

    mentions_test.py ROOT BIN BUILD

It reads the code spans and code blocks of every page. Commands and flags are held against the programs' --help,
configuration keys against the tables that read them, and files, metrics and other names against the sources.
"""

import fnmatch
import functools
import os
import re
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "style"))
import style  # noqa: E402

ROOT, BIN = (Path(path).resolve() for path in sys.argv[1:3])
TREE = style.Tree(ROOT)

BLOCK = re.compile(r"^ *```(\w*)\n(.*?)^ *```", re.M | re.S)
SPAN = re.compile(r"`([^`\n]+)`")
FLAG = re.compile(r"(?<![\w-])--[a-z][a-z0-9-]*")
PROGRAMS = ("fastpath", "fastpathd", "fastpath-pair", "fastpath-bench")
SOURCE_ENDINGS = (".cc", ".h", ".proto", ".py", ".sh", ".md", ".cmake")

# These belong to other programs or to examples, or only look like a key or a command.
FOREIGN = {"--force-new-cluster", "LeadingKeys", "NullMetricsFactory", "PodTopologyLabelsAdmission",
           "aws_appautoscaling_target", "endpointOverride", "synchronized_standby_slots",
           "ignore_slots", "synchronous_mode", "synchronous_mode_strict", "max_standby_streaming_delay",
           "orders_v2", "seed_N", "failed_seed_N", "shrunk_seed_N",
           "gateway.keys", "fastpathd ready", "DeleteObject", "GetObject", "ListBucket",
           "PutObject", "KMSMasterKeyArn", "kms_key_arn", "ReplicationLatency", "global_table_witness",
           "BatchSize", "BisectBatchOnFunctionError", "FilterCriteria", "MaximumBatchingWindowInSeconds",
           "MaximumRecordAgeInSeconds", "MaximumRetryAttempts", "ReportBatchItemFailures", "SCHED_BATCH", "schemaFilter",
           "CRYPTO_set_mem_functions", "--with-path", "ParallelizationFactor", "MANUAL.md", "share/doc/fastpath", "backup.args",
           "log/END"}
# cluster/manual/operate/UPGRADING.md names these of the last release.
FOREIGN |= {"SetHazardHandler", "primitives/hazards.h", "fastpath_repeated_ids_undecided", "fastpath cluster enable-splits",
            "EnableSplits", "old_index_layout", "--old-index-layout", "indexes_left", "FastpathPairReplacedDrafts"}


@functools.cache
def sources(*folders):
    """The text of all files but pages and test data, in these folders or anywhere."""
    paths = [path for path in TREE.paths if path.startswith(folders or "") and not path.endswith((".md", ".png", ".gz"))
             and "/corpus/" not in path and ROOT / path != Path(__file__).resolve()]
    return "\n".join((ROOT / path).read_text(encoding="utf-8", errors="replace") for path in paths)


@functools.cache
def words(*folders):
    return set(re.findall(r"\w+", sources(*folders) + " ".join(TREE.paths)))


@functools.cache
def suites():
    listed = subprocess.run(["ctest", "--show-only", "--test-dir", sys.argv[3]], capture_output=True, text=True, check=True)
    return set(re.findall(r"#\d+: (\w+)", listed.stdout))


@functools.cache
def help_of(*command):
    """The help of a program's command. For a script it is the script's text, which is not run."""
    if command[0] not in PROGRAMS:
        return TREE.text(command[0])
    done = subprocess.run([BIN / command[0], *command[1:], "--help"], capture_output=True, text=True, timeout=60)
    return done.stdout + done.stderr


def subcommands(*command):
    if command == ("fastpathd",):
        return ["check", "debug", "dev", "recover"]
    listed = re.search(r"^subcommands:\n(.*?)(?:\n\n|\Z)", help_of(*command), re.M | re.S | re.I)
    return re.findall(r"^  ([a-z][\w-]*)", listed[1], re.M) if listed else []


def wrong_commands(line):
    """Finds unknown commands and flags in each call of one of the project's programs."""
    line = re.sub(r"'[^']*'|\"[^\"]*\"|\s#.*", " TEXT ", line)
    for call in re.split(r" \|\|? |;|&&|\$\(|\)", line):
        program, *arguments = re.sub(r"^\s*(sudo (-u \S+ )?|\w+=\S* |\$ |\./|\S*/bin/)*", "", call).split() or [""]
        if program not in PROGRAMS and not (program in TREE.paths and "." not in program):
            continue
        command, flags = (program,), {"--help", *FLAG.findall(help_of(program))}
        for before, word in zip(["", *arguments], arguments):
            if word == "help" and program != "fastpathd":
                continue
            if word in subcommands(*command):
                command += (word,)
                flags.update(FLAG.findall(help_of(*command)))
            elif subcommands(*command) and re.fullmatch(r"[a-z][a-z-]*", word) and not before.startswith("-"):
                yield f"the command {' '.join(command)} {word}"
                break
        if program in PROGRAMS or "usage" in help_of(program):
            yield from (f"the flag {flag} of {' '.join(command)}" for flag in FLAG.findall(call) if flag not in flags)


@functools.cache
def node_keys():
    text = TREE.text("node/config/keys.cc")
    of_peers = {f"region.peers.NAME.{key}" for key in re.findall(r'\.name = section \+ "(\w+)"', text)}
    return set(re.findall(r'\.name = "([\w.]+)"', text)) | of_peers


def is_pair_word(word):
    return re.search(rf'"(\w+\.)?{word}"', sources("client/hybrid/mapping/")) is not None


def is_key(key):
    key = re.sub(r"^region\.peers\.\w+", "region.peers.NAME", key)
    key = re.sub(r"^sql\.table\.\w+", "sql.table", key)
    return key in node_keys() or all(map(is_pair_word, key.split(".")))


def wrong_keys(toml):
    section = ""
    for line in re.sub(r'""".*?"""', "", toml, flags=re.S).split("\n"):
        if header := re.match(r" *\[\[?([\w.]+)\]", line):
            section = header[1] + "."
        elif (key := re.match(r" *([\w.]+) *=", line)) and not is_key(section + key[1]):
            yield f"the key {section}{key[1]}"


def is_file(name):
    """Whether a path ends like this. A header and its source may be named without their endings."""
    name = re.sub(r"NAME|OPERATION|DATE", "*", os.path.normpath(name).removeprefix("../"))
    return any(fnmatch.filter(["/" + path for path in TREE.paths], f"*/{name}{rest}") for rest in ("", "/*", ".*"))


def is_metric(name):
    known = words("node/", "client/", "partition/", "storage/", "raft/", "CMakeLists.txt", "tests/CMakeLists.txt")
    stems = (name, re.sub(r"_(bucket|sum|count)$", "", name))
    return any(stem.removeprefix(prefix) in known
               for stem in stems for prefix in ("", "fastpath_", "fastpath_pair_", "fastpath_trigger_", "fastpath_repository_"))


def is_row_of_calls(span):
    """Whether it names a row of bench/calls, such as node/get-40k. The sources put these names together from their words."""
    row = re.fullmatch(r"(?:api|cpp|node|python|command|pair)/([a-z0-9-]+)", span)
    return row is not None and set(row[1].split("-")) <= words("bench/call_parts/")


def wrong_span(span):
    """Judges a span by its shape."""
    if span.endswith((".crt", ".key")) or is_row_of_calls(span):  # The first two are an operator's files.
        return
    key = re.sub(r"^\[(\w+)\] (\w+)( = .*)?$", r"\1.\2", span.split(" = ")[0])
    if re.fullmatch(r"\w[\w./*-]*", span) and (span.endswith(SOURCE_ENDINGS) or (
            "/" in span and any(f"/{span.split('/')[0]}/" in "/" + path for path in TREE.paths))):
        if not is_file(span.replace(".pb.h", ".proto")):
            yield f"the file {span}"
    elif re.fullmatch(r"[a-z]+\.[a-z_]+", key) and (
            span.startswith("[") or any(known.startswith(key.split(".")[0] + ".") for known in node_keys())):
        if not is_key(key) and not is_file(key):
            yield f"the key {key}"
    elif span.startswith("--"):
        yield from (f"the flag {flag}" for flag in FLAG.findall(span) if not re.search(rf"{flag}\b", sources()))
    elif re.fullmatch(r"[\w:.]+(\(\))?", span) and not span.startswith(("fastpath_", "_")) and span not in suites():
        names = [name for name in re.findall(r"\w+", span) if re.search(r"[a-z][A-Z]|[a-zA-Z]_[a-zA-Z]", name)]
        yield from (f"the name {name}" for name in names if name not in words() and not is_metric("fastpath_" + name))


def wrong_mentions(page):
    blocks = BLOCK.findall(page)
    spans = SPAN.findall(BLOCK.sub("", page))
    for span in spans:
        yield from wrong_span(span)
        yield from wrong_commands(span.replace("\\|", "|"))
    for language, block in blocks:
        if language == "toml":
            yield from wrong_keys(block)
        elif language in ("", "sh"):
            for line in block.replace("\\\n", " ").split("\n"):
                yield from wrong_commands(line)
    code = "\n".join(spans + [block for _, block in blocks])
    yield from (f"the metric {name}" for name in re.findall(r"\bfastpath_\w*[a-z0-9]\b(?!\*)", code) if not is_metric(name))
    yield from (f"the variable {name}" for name in re.findall(r"\bFASTPATH_\w*[A-Z]\b", code) if name not in words())


class Mentions(unittest.TestCase):
    def test_pages_mention_only_what_exists(self):
        pages = [path for path in TREE.paths if path.endswith(".md")]
        self.assertIn("README.md", pages)
        found = {f"{path}: {wrong} does not exist" for path in pages for wrong in wrong_mentions(TREE.text(path))
                 if wrong.split(" ", 2)[2] not in FOREIGN}
        self.assertEqual(len(found), 0, "\n".join(["", *sorted(found), "Mend the page, or add a foreign name to FOREIGN."]))

    def test_each_kind_of_wrong_mention_is_found(self):
        for right, wrong, finding in [
            ("`stream.limit_bytes`", "`stream.bytes`", "the key stream.bytes"),
            ("`[stream] limit_bytes`", "`[stream] bytes`", "the key stream.bytes"),
            ("```toml\n[verify]\nrepair = true\n```", "```toml\n[verify]\nmend = true\n```", "the key verify.mend"),
            ("`fastpath item get t --eventual`", "`fastpath item put t --eventual`",
             "the flag --eventual of fastpath item put"),
            ("```sh\n./cluster/up --nodes 4\n```", "```sh\n./cluster/up --size 4\n```", "the flag --size of cluster/up"),
            ("`--zone`", "`--rack-name`", "the flag --rack-name"),
            ("`fastpath cluster status`", "`fastpath cluster mend`", "the command fastpath cluster mend"),
            ("`fastpath_requests_total`", "`fastpath_wishes_total`", "the metric fastpath_wishes_total"),
            ("`tests/raft/group_test.cc`", "`tests/raft/owner_test.cc`", "the file tests/raft/owner_test.cc"),
            ("`node/get-40k`", "`node/get-41k`", "the file node/get-41k"),
            ("`partition/meta/`", "`partition/backup/`", "the file partition/backup/"),
            ("`Router::FillStatus`", "`Router::FillWishes`", "the name FillWishes"),
            ("`FASTPATH_DATA`", "`FASTPATH_WISH`", "the variable FASTPATH_WISH"),
        ]:
            with self.subTest(wrong):
                self.assertEqual(list(wrong_mentions(right)), [])
                self.assertIn(finding, list(wrong_mentions(wrong)))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
