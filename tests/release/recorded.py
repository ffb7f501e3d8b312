"""Reads the files of the recorded releases, and compares the answers of today's programs with them."""

import json
import pathlib
import re
import subprocess
import tarfile
import time

HERE = pathlib.Path(__file__).resolve().parent


def releases():
    """The folders of the releases, each named after its day."""
    return sorted(path for path in HERE.glob("20*") if path.is_dir())


LAST = releases()[-1]  # Only this folder has programs, a schema and lists of names.


def lines_of(path):
    """The entries of a list. Skips comments and empty lines; an indented line continues the one before."""
    lines = re.sub(r"\n +", " ", path.read_text(encoding="utf-8")).splitlines()
    return [line for line in lines if line and not line.startswith("#")]


def json_lines(text):
    return [json.loads(line) for line in text.splitlines()]


def contains(got, expected):
    """Whether two JSON values are equal, apart from additional members of objects in `got`. {} stands for any value."""
    if isinstance(expected, dict):
        return all(isinstance(got, dict) and name in got and contains(got[name], value) for name, value in expected.items())
    if isinstance(expected, list):
        return isinstance(got, list) and len(got) == len(expected) and all(map(contains, got, expected))
    return got == expected


def with_sorted_items(page):
    return {**page, "items": sorted(page["items"], key=lambda item: json.dumps(item, sort_keys=True))}


def check_answer(answer, done, more=False, partitioned=False):
    """Compares an ended command with a line of answers.jsonl. The order of its lines is free. `more` allows further ones.

    A scan of a `partitioned` index has another order than at the release.
    """
    what = f"{' '.join(answer['run'])} ended with {done.returncode}:\n{done.stdout}{done.stderr}"
    assert done.returncode == answer["exit"], what
    if "prints" in answer:
        printed, expected = json_lines(done.stdout), answer["prints"]
        if partitioned and {"scan", "--index"} <= set(answer["run"]):
            printed, expected = [*map(with_sorted_items, printed)], [*map(with_sorted_items, expected)]
        for line in expected:
            assert any(contains(each, line) for each in printed), f"{what}\nlacks {line}"
        assert more or len(printed) == len(answer["prints"]), what


def check_metric(text, line):
    """Looks for a line of metrics.txt in the text of /metrics."""
    name, kind, *labels = line.split()
    assert f"# TYPE {name} {kind}\n" in text, f"there is no {kind} {name}"
    for label in labels:
        assert re.search(rf"^{name}(_count)?{{(.*,)?{label}", text, re.M), f"{name} lacks the label {label}"


def split_groups(release):
    """The ids of the groups that were split during the recording."""
    file = release / "recording.json"
    return json.loads(file.read_text(encoding="utf-8")).get("split", []) if file.exists() else []


def master_key_flags(below):
    """The flags for a backup.tar.xz that was unpacked here. An encrypted one comes with its keys."""
    return ["--master-keys", below / "master.keys"] if (below / "master.keys").exists() else []


def stored_digests(programs: pathlib.Path, data: pathlib.Path) -> str:
    """The digests of a stopped node's groups, as lines of JSON."""
    return subprocess.check_output([programs / "fastpathd", "debug", "digest", "--json", "--data", data], text=True)


def clock_at(second: int, shifted_clock: str) -> dict[str, str]:
    """The variables that set a program's clock back, so that it shows this second now."""
    return {"LD_PRELOAD": shifted_clock, "RELEASE_CLOCK_SHIFT_S": str(second - int(time.time()))}


def pack(archive: pathlib.Path, *paths: pathlib.Path) -> None:
    with tarfile.open(archive, "w:xz") as packed:
        for path in paths:
            packed.add(path, path.name)


def unpack(archive, below):
    with tarfile.open(archive) as packed:
        packed.extractall(below)
