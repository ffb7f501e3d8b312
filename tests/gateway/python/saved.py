"""Helpers for the tests of backups and exports."""

import base64
import gzip
import hashlib
import json
import pathlib
import subprocess
import tempfile

from harness import call, cluster, unique, wait_for


def run(*arguments, text="", on=None):
    return subprocess.run((on or cluster()).command(*arguments), input=text, capture_output=True, text=True,
                          check=False)


def do(*arguments, **more):
    done = run(*arguments, **more)
    assert done.returncode == 0, f"{arguments}: {done.stderr}"
    return done.stdout


def said(*arguments, **more):
    return json.loads(do("--json", *arguments, **more))


def new_folder():
    return pathlib.Path(tempfile.mkdtemp(dir=cluster().data))


def filled(items, *options):
    """A new table with the key p, and these items in DynamoDB's JSON."""
    name = unique("table")
    do("table", "create", name, "--partition-key", "p:S", *options)
    if items:
        do("--typed", "import", name, text="\n".join(map(json.dumps, items)))
    return name


def in_order(items):
    return sorted(items, key=lambda item: item["p"]["S"])


def numbered(count, size=1):
    return [{"p": {"S": f"{i:06}"}, "n": {"N": str(i % 7)}, "v": {"S": "x" * size}} for i in range(count)]


def items_of(table, on=None):
    return in_order(map(json.loads, do("--typed", "item", "scan", table, on=on).split("\n")[:-1]))


def _recovery_of(answer):
    assert answer.status == 200, answer.body
    return answer.json["ContinuousBackupsDescription"]["PointInTimeRecoveryDescription"]


def switch_recovery(table, on, **more):
    return _recovery_of(call("UpdateContinuousBackups", dict(
        TableName=table, PointInTimeRecoverySpecification=dict(PointInTimeRecoveryEnabled=on, **more))))


def window_of(table, reaching=1):
    """The earliest and the latest restorable second, once the latest is at least `reaching`."""
    def reached():
        told = _recovery_of(call("DescribeContinuousBackups", dict(TableName=table)))
        latest = told.get("LatestRestorableDateTime", 0)
        return latest >= reaching and (told["EarliestRestorableDateTime"], latest)
    return wait_for(reached)


def read_export(bucket, summary_key):
    """Follows the manifests as a reader of AWS's exports does, and returns the items."""
    summary = json.loads((bucket / summary_key).read_text())
    assert (summary["version"], summary["outputFormat"]) == ("2020-06-30", "DYNAMODB_JSON")
    items = []
    for entry in map(json.loads, (bucket / summary["manifestFilesS3Key"]).read_text().splitlines()):
        packed = (bucket / entry["dataFileS3Key"]).read_bytes()
        assert base64.b64decode(entry["md5Checksum"]) == hashlib.md5(packed).digest()
        lines = gzip.decompress(packed).splitlines()
        assert len(lines) == entry["itemCount"]
        items += [json.loads(line)["Item"] for line in lines]
    assert len(items) == summary["itemCount"]
    return in_order(items)
