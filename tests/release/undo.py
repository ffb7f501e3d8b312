"""A killed node, and the files of `--save` from an update and a deletion of many items.

Today's `item undo` must restore the saved items with their types, and spare the one that was written again since.
"""

import json
import pathlib

from unsigned import Json, start_node

TABLE = "shop"
EVERY_TYPE = {"s": {"S": "é"}, "b": {"B": "AP8="}, "t": {"BOOL": True}, "null": {"NULL": True}, "m": {"M": {"l": {"L": [{"N": "-1.5"}]}}},
              "ss": {"SS": ["a"]}, "ns": {"NS": ["1"]}, "bs": {"BS": ["AQ=="]}}


def record(programs: pathlib.Path, data: pathlib.Path) -> Json:
    data.mkdir()
    node = start_node(programs, data / "node")

    def put(number: int, **more: Json) -> None:
        node.fastpath("--typed", "item", "put", TABLE, json.dumps({"id": {"S": f"key{number}"}, "n": {"N": str(number)}, **more}))

    node.fastpath("table", "create", TABLE, "--partition-key", "id:S")
    for number in range(7):
        put(number, **EVERY_TYPE)
    before = node.items(TABLE)
    node.fastpath("item", "update", TABLE, "--where", "n < 3", "--set", "sold=true", "--remove", "ss", "--yes",
                  "--save", data / "updated.json")
    node.fastpath("item", "delete", TABLE, "--where", "n > 3", "--save", data / "deleted.json", "--yes")
    put(0, again={"BOOL": True})
    items = sorted(item for item in before if "key0" not in item) + [item for item in node.items(TABLE) if "key0" in item]
    node.kill()
    for file in (node.log_file, data / "node.toml"):
        file.unlink()
    return {"exits": {"updated.json": 1, "deleted.json": 0}, "items": sorted(items)}


def check(programs: pathlib.Path, data: pathlib.Path, expected: Json, clock: dict[str, str]) -> None:
    node = start_node(programs, data / "node", **clock)
    for file, code in expected["exits"].items():
        done = node.run("item", "undo", TABLE, data / file)
        assert done.returncode == code, f"{file}: {done.stdout}{done.stderr}"
    assert node.items(TABLE) == expected["items"], node.items(TABLE)
    node.kill()
