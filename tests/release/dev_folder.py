"""The folder of a killed `fastpathd dev`, with a table and a backup.

Today's `fastpathd dev` must serve both, print the same variables, and keep the folder. A normal node must refuse it.
"""

import pathlib
import re

from node import PORTS, TIMEOUT_S, CommandLine, NodeProcess, eventually
from unsigned import Json, call, numbers_of, put_numbers


def start_dev(programs: pathlib.Path, data: pathlib.Path, **variables: str) -> NodeProcess:
    node = NodeProcess(programs, data.with_suffix(".log"))
    node.launch("dev", "--data", data, f"--port={node.ports['gateway']}", f"--client-port={node.ports['client']}", **variables)
    eventually("it serves or ends", lambda: exported(node) or (node.process and node.process.poll() is not None))
    assert exported(node), node.log()
    return node


def exported(node: NodeProcess) -> list[str]:
    return re.findall(r"^export (\w+)=", node.log(), re.M)


def record(programs: pathlib.Path, data: pathlib.Path) -> Json:
    node = start_dev(programs, data)
    port = node.ports["gateway"]
    CommandLine(programs, node.ports["client"], {}).fastpath("table", "create", "books", "--partition-key", "id:S")
    in_backup, later = {"a": 1, "b": 1}, {"b": 2, "c": 2}
    put_numbers(port, "books", in_backup)
    backup = call(port, "CreateBackup", TableName="books", BackupName="first")["BackupDetails"]["BackupArn"]
    eventually("the backup is complete", lambda: "AVAILABLE" in str(call(port, "DescribeBackup", BackupArn=backup)))
    put_numbers(port, "books", later)
    node.kill()
    return {"items": {**in_backup, **later}, "backup": backup, "in_backup": in_backup, "exported": exported(node)}


def check(programs: pathlib.Path, data: pathlib.Path, expected: Json, clock: dict[str, str]) -> None:
    normal = NodeProcess(programs, data.with_name("normal.log"))
    normal.launch("--data", data, *(f"--{name}-listen={normal.address(name)}" for name in PORTS), **clock)
    assert normal.process and normal.process.wait(TIMEOUT_S) != 0 and "fastpathd dev" in normal.log(), normal.log()
    node = start_dev(programs, data, **clock)
    port = node.ports["gateway"]
    put_numbers(port, "books", {"today": 3})
    assert numbers_of(port, "books") == {**expected["items"], "today": 3}, numbers_of(port, "books")
    call(port, "RestoreTableFromBackup", TargetTableName="restored", BackupArn=expected["backup"])
    eventually("the restore ends", lambda: call(port, "DescribeTable", TableName="restored")["Table"]["TableStatus"] == "ACTIVE")
    assert numbers_of(port, "restored") == expected["in_backup"], numbers_of(port, "restored")
    node.end()
    assert set(exported(node)) >= set(expected["exported"]), node.log()
    assert node.process and node.process.returncode == 0 and data.exists(), node.log()
