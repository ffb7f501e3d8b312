"""Records and checks three killed nodes whose logs end at different entries.

Node 1 leads all groups. Node 3 is killed first, and lacks acknowledged writes. Node 2 is killed next. Node 1 then appends
writes that no other node has, and that were never acknowledged. Whether those survive depends on the nodes that start first.
"""

import concurrent.futures
import contextlib
import json
import pathlib
import shutil
from collections.abc import Iterator

import effort
from node import PORTS, TIMEOUT_S, CommandLine, Node, NodeProcess, eventually, free_ports
from recorded import check_answer, json_lines
from transactions import log_of
from unsigned import SMALL_FILES, Json, call, numbers_of, put_numbers

# The nodes start again on other ports, and also call the recorded ones. No test listens there.
RECORDED_PORTS = range(31000, 32000)
PATIENT_LEADER = "[raft]\nelection_min_ms = 5000\nelection_max_ms = 10000\n"  # It goes on appending without a quorum.
STAGES = ("on-three-nodes", "on-two-nodes", "on-one-node")
UNSURE = "unsure"  # The table of the writes that were never acknowledged.
UNSURE_KEYS = [f"{STAGES[2]}-{number}" for number in range(8)]
QUESTIONS = ("item query sales --index by_stage \"open\"", "item query sales --index by_stage \"done\"",
             "item query sales --index by_cost \"ann\" --sort-gt 2", "item scan sales --index by_stage --count",
             "item query later --index by_stage \"open\"", "stream tail sales --from-start --no-follow")


class Member(Node):
    """A node that does not start when it is constructed."""

    def __init__(self, programs: pathlib.Path, data: pathlib.Path, variables: dict[str, str], first_port: int = 0) -> None:
        NodeProcess.__init__(self, programs, pathlib.Path(f"{data}.log"))
        if first_port:
            self.ports = {name: first_port + place for place, name in enumerate(PORTS)}
        CommandLine.__init__(self, programs, self.ports["client"], variables)
        self.data = data

    def configure(self, seeds: list["Member"], *flags: str, settings: str = "") -> None:
        config = self.data.with_suffix(".toml")
        config.write_text(SMALL_FILES + settings, encoding="utf-8")
        self.arguments = ("--insecure-no-auth", f"--host={self.data.name}", "--config", config, *flags,
                          *(f"--seed={seed.address('peer')}" for seed in seeds if seed is not self))

    def replicas(self) -> list[Json]:
        return json.loads(self.ask("/status")[1])["replicas"]


def start_together(nodes: list[Member]) -> None:
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        eventually(f"{node.data.name} serves", node._serves)


def write_sales(node: Node, stage: str, first: int) -> None:
    """Puts, a batch, an update, a deletion and a transaction. All of them change the indexes."""
    def item(who: str, number: int) -> Json:
        return {"who": {"S": who}, "id": {"N": str(first + number)}, "stage": {"S": "open"}, "cost": {"N": str(first + 2 * number)},
                "note": {"S": stage}}

    people = ("ann", "bob", "c", "dan")
    for number, who in enumerate(people * 2):
        call(node.ports["gateway"], "PutItem", TableName="sales", Item=item(who, number))
    call(node.ports["gateway"], "BatchWriteItem",
         RequestItems={"sales": [{"PutRequest": {"Item": item(who, 20 + number)}} for number, who in enumerate(people)]})
    node.fastpath("item", "update", "sales", "--key", f'["ann",{first}]', "--set", 'stage="done"')
    node.fastpath("item", "delete", "sales", "--key", f'["bob",{first + 1}]')
    call(node.ports["gateway"], "TransactWriteItems",
         TransactItems=[{"Put": {"TableName": "sales", "Item": item(who, 10 + number)}} for number, who in enumerate(people)])


def lead_all_groups(node: Member) -> None:
    def leads_all() -> bool:
        groups = json.loads(node.run("--json", "cluster", "status").stdout)["groups"]
        others = [group["group"] for group in groups if group["leader_node"] != 1]
        for group in others:
            node.run("cluster", "transfer", str(group), "1")
        return not others

    eventually("node 1 leads all groups", leads_all)


def kill_amid_lone_writes(first: Member, second: Member) -> None:
    second.kill()
    with concurrent.futures.ThreadPoolExecutor(len(UNSURE_KEYS) + 1) as pool:
        pool.submit(first.run, "table", "update", UNSURE, "--tag", f"written={STAGES[2]}")  # For the meta group.
        for key in UNSURE_KEYS:
            pool.submit(put_numbers, first.ports["gateway"], UNSURE, {key: 1})
        try:
            eventually("record again: node 1 has appended the writes", lambda: all(key.encode() in log_of(first) for key in UNSURE_KEYS))
        finally:
            first.kill()


def record(programs: pathlib.Path, data: pathlib.Path, *flags: str, hold: int = 0) -> Json:
    """`flags` are for the node that founds the cluster."""
    nodes = first, second, third = [Member(programs, data / f"node{number}", {}, free_ports(len(PORTS), RECORDED_PORTS))
                                    for number in (1, 2, 3)]
    for node in nodes:
        node.data.mkdir(parents=True)
        if hold:
            (node.data / "HOLD_VERSION").write_text(f"{hold}\n", encoding="utf-8")
        node.configure([first], *(("--groups=2", *flags) if node is first else ()), settings=PATIENT_LEADER)
        node.start()
    first.wait_for_cluster(3)
    first.fastpath(*"table create sales --partition-key who:S --sort-key id:N --stream both --global-index by_stage=stage:S,id:N"
                    " --local-index by_cost=cost:N".split())
    first.fastpath(*f"table create {UNSURE} --partition-key id:S --global-index by_n=n:N".split())
    write_sales(first, STAGES[0], 0)
    lead_all_groups(first)
    eventually("node 3 has writes", lambda: STAGES[0].encode() in log_of(third))
    third.kill()
    write_sales(first, STAGES[1], 100)
    first.fastpath(*"table create later --partition-key id:S --global-index by_stage=stage:S".split())
    first.fastpath("item", "put", "later", '{"id":"a","stage":"open"}')
    answers = [{"run": command, "exit": 0, "prints": json_lines(first.fastpath(*command))}
               for command in (["--json", *question.split()] for question in QUESTIONS)]
    expected = {"version": first.replicas()[0]["command_version"], "partitioned": is_partitioned(first), "answers": answers,
                "items": [[table, item] for table in ("later", "sales") for item in first.items(table)]}
    lead_all_groups(first)
    kill_amid_lone_writes(first, second)
    tails = [[stage for stage in STAGES if stage.encode() in log_of(node)] for node in nodes]
    assert tails == [[*STAGES], [*STAGES[:2]], [*STAGES[:1]]], f"record again: the logs have {tails}"
    for file in (*data.glob("*.log"), *data.glob("*.toml")):
        file.unlink()
    return expected


def is_partitioned(node: Node) -> bool:
    [index] = (each for each in node.tables()["sales"]["indexes"] if each["name"] == "by_stage")
    return index.get("partitioned", False)


def check_answers(node: Node, expected: Json) -> None:
    items = [[table, item] for table in ("later", "sales") for item in node.items(table)]
    assert items == expected["items"], items
    for answer in expected["answers"]:
        check_answer(answer, node.run(*answer["run"]))


def check_all_agree(nodes: list[Member], expected: Json) -> None:
    nodes[0].wait_for_cluster(3)
    check_answers(nodes[-1], expected)
    put_numbers(nodes[0].ports["gateway"], UNSURE, {"today": 1})
    assert {"today"} <= set(numbers_of(nodes[1].ports["gateway"], UNSURE)) <= {"today", *UNSURE_KEYS}
    for table in ("sales", "later", UNSURE):
        nodes[0].fastpath("--timeout", str(TIMEOUT_S), "cluster", "verify-index", table)
    digests = json_lines(nodes[0].fastpath("--json", "--timeout", str(TIMEOUT_S), "cluster", "digest"))
    assert len(digests) >= 3 and all(each["equal"] and len(each["digests"]) == 3 for each in digests), digests


def late_nodes() -> tuple[int, ...]:
    """Without node 1 its lone writes are replaced. Without node 2, node 3 gets them from node 1."""
    return effort.amount((1,), (1, 2, 3))


@contextlib.contextmanager
def opened(programs: pathlib.Path, data: pathlib.Path, expected: Json, clock: dict[str, str], late: int = 0) -> Iterator[list[Member]]:
    """Starts a copy of the nodes, and checks them. The node `late` starts only after the others have answered."""
    copy = shutil.copytree(data, data.with_name(f"late{late}"))
    nodes = [Member(programs, copy / f"node{number}", dict(clock)) for number in (1, 2, 3)]
    for node in nodes:
        node.configure(nodes)
    early = [node for number, node in enumerate(nodes, 1) if number != late]
    start_together(early)
    if late:
        check_answers(early[0], expected)
        nodes[late - 1].start()
    check_all_agree(nodes, expected)
    yield nodes
    for node in nodes:
        node.kill()
