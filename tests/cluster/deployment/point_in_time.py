"""Point-in-time recovery with real processes: the runbook's steps, failures of the archive, and a bank under faults.

FASTPATH_BANK_SECONDS sets how long the bank works. A long run restores it to each of these seconds, the usual one to a sample.
"""

import collections
import concurrent.futures
import dataclasses
import http.client
import itertools
import json
import math
import os
import random
import signal
import threading
import time

from place import BIN, SMALL_LOG, Node, blocks_of, effort, eventually

ACCOUNTS = [(table, number) for table in ("savings", "checking") for number in range(30)]
BANK = ("savings", "checking", "receipts")
OPENING = 1000
# The fourth node joins later. A node does not lead if its clock is half a second off.
SKEWS_S = (-0.2, 0, 0.2, 0.1)
# A change's time is by some node's clock, and the tellers have the machine's.
MARGIN_S = max(map(abs, SKEWS_S)) + 0.1


def start(place, name, *arguments, folder="archive", **variables):
    configuration = place.folder / "node.toml"
    configuration.write_text(SMALL_LOG + "[backup]\narchive_interval_ms = 300\n")
    node = Node(BIN, place.folder / name, "--memory-share=1/16", "--config", configuration, "--insecure-no-auth",
                *(["--backup-folder", place.folder / folder] if folder else []), *arguments, **variables)
    place.callback(node.end, signal.SIGKILL)
    return node


def use(place, *nodes):
    place.environment["FASTPATH_ENDPOINTS"] = ",".join(node.endpoint for node in nodes)


def call(node, operation, request):
    status, body = node.ask("/", 3, "POST", json.dumps(request), {"X-Amz-Target": f"DynamoDB_20120810.{operation}",
                                                                  "Content-Type": "application/x-amz-json-1.0"})
    return status, json.loads(body)


def await_archives(place, tables, second=0):
    """Waits until each table can be restored to this second or a later one, without a gap since its first backup."""
    def reached():
        spans = {each["table"]: each["spans"] for each in json.loads(place.fastpath("--json backup windows archive"))}
        assert all(len(each) <= 1 for each in spans.values()), spans
        return all(spans.get(table) and spans[table][0]["until"] >= time.strftime("%FT%TZ", time.gmtime(second)) for table in tables)
    eventually(f"the archives reach {second}", reached, timeout_s=180)


def items_of(place, table):
    return {each["id"]: each for each in map(json.loads, place.fastpath(f"export --quiet {table} -").splitlines())}


def put_all(place, table, items):
    (place.folder / "items.jsonl").write_text("".join(json.dumps(each) + "\n" for each in items))
    place.fastpath(f"import {table} items.jsonl")


def somebody_overwrote_good_data(place):
    use(place, start(place, "node", "--groups=2", "--replication-factor=1"))
    place.fastpath("table create orders --partition-key id:N --recovery 7d")
    await_archives(place, ["orders"])
    good = {number: dict(id=number, total=10 * number, note=f"Ünï {number}") for number in range(20)}
    put_all(place, "orders", good.values())
    time.sleep(1.1)
    put_all(place, "orders", [dict(id=number, total=0) for number in (3, 4, 5)])
    place.fastpath("item delete orders --key 6")
    good[7]["note"], good[20] = "a right change", dict(id=20, total=1)
    put_all(place, "orders", [good[7], good[20]])

    find_the_time, compare, copy_back = blocks_of("RUNBOOK.md", "Somebody overwrote good data")
    variables = dict(ARCHIVE="archive", TABLE="orders", KEY="3")
    place.sh(find_the_time + compare, **variables)

    def lines(name):
        return {int(json.loads(line)["id"]["N"]): line for line in (place.folder / name).read_text().splitlines(keepends=True)}
    old = lines("old.json")
    assert (set(old), set(lines("new.json"))) == ({3, 4, 5, 6, 7}, {3, 4, 5, 7, 20})
    (place.folder / "old.json").write_text("".join(line for number, line in old.items() if number != 7))
    place.sh(copy_back, **variables)
    assert items_of(place, "orders") == good
    assert [table["name"] for table in json.loads(place.fastpath("--json table list"))] == ["orders"]


def an_archive_that_fails_is_told_and_refuses_no_write(place):
    def warns(words):
        return lambda: words in str(place.status()["warnings"])

    node = start(place, "node", "--groups=2", "--replication-factor=1", folder=None)
    use(place, node)
    place.create_ledger(nodes=1)
    status, answer = call(node, "UpdateContinuousBackups",
                          dict(TableName="ledger", PointInTimeRecoverySpecification=dict(PointInTimeRecoveryEnabled=True)))
    assert status == 400 and "set `folder` in [backup]" in answer["message"], answer
    place.fastpath("table update ledger --recovery on")
    eventually("status misses the folder", warns("backup.folder"))

    node.end()
    (place.folder / "archive").mkdir()
    (place.folder / "archive/archives").write_text("a file is in the way")
    node = start(place, "node", "--groups=2", "--replication-factor=1")
    use(place, node)
    eventually("status tells the failure", warns("has no restorable time in the archive of table ledger"))
    metrics = node.ask("/metrics")[1]
    assert 'fastpath_archive_window_seconds{table="ledger"}' in metrics and "fastpath_archive_age_seconds{" not in metrics
    assert "\nfastpath_archive_failures_total 0\n" not in metrics
    place.write(3)

    (place.folder / "archive/archives").unlink()
    eventually("the warning ends", lambda: not warns("archive")())
    # The archiver has no key of its own. It must not hold this up, and must go on afterwards.
    place.environment["FASTPATH_KEY"] = place.fastpath("key create admin --cluster admin").strip()
    eventually("keys are required", lambda: "required" in place.sh("fastpath key require 2>&1 && echo required || true").split(),
               interval_s=1)
    place.write(3)
    await_archives(place, ["ledger"], math.ceil(time.time()))
    place.fastpath("backup restore archive --at latest --table ledger=copy")
    assert set(items_of(place, "copy")) == place.acknowledged


def a_recovered_cluster_begins_new_archives(place):
    node = start(place, "node", "--groups=2", "--replication-factor=1", folder="lost")
    use(place, node)
    tables = {"plain": "", "streamed": "--stream keys"}
    for table, options in tables.items():
        place.fastpath(f"table create {table} --partition-key id:N --recovery 1d {options}")
        put_all(place, table, [dict(id=number) for number in range(20)])
    node.end(signal.SIGKILL)
    place.sh("fastpathd recover --data new --from node")
    use(place, start(place, "new", "--replication-factor=1"))
    eventually("the archives exist", (place.folder / "archive/archives").exists)
    await_archives(place, tables)
    for table in tables:
        put_all(place, table, [dict(id=number, later=True) for number in range(10, 30)])
    await_archives(place, tables, math.ceil(time.time()))
    for table in tables:
        place.fastpath(f"backup restore archive --at latest --table {table}={table}_copy")
        items = items_of(place, f"{table}_copy")
        assert len(items) == 30 and items == items_of(place, table), table


@dataclasses.dataclass
class Transfer:
    """A line of the tellers' own journal. Without an answer it may take effect at any time after it was sent, or never."""
    amounts: dict
    sent: float
    acknowledged: float = math.inf
    refused: bool = False


class Tellers:
    """Each transaction moves money between four accounts, and adds its number to the table of receipts."""

    def __init__(self, nodes):
        self.nodes, self.journal, self._numbers, self.closed = nodes, {}, itertools.count(), threading.Event()

    def work(self):
        while not self.closed.wait(effort.amount(0.12, 0.01)):
            amounts = [random.randint(1, 50) for _ in range(3)]
            number = next(self._numbers)
            transfer = self.journal[number] = Transfer(dict(zip(random.sample(ACCOUNTS, 4), [*amounts, -sum(amounts)])), time.time())
            items = [dict(Update=dict(TableName=table, Key=dict(id=dict(N=str(account))), UpdateExpression="ADD balance :n",
                                      ExpressionAttributeValues={":n": dict(N=str(amount))}))
                     for (table, account), amount in transfer.amounts.items()]
            items.append(dict(Put=dict(TableName="receipts", Item=dict(id=dict(N=str(number))))))
            try:
                status, _ = call(random.choice(self.nodes), "TransactWriteItems", dict(TransactItems=items))
            except (OSError, http.client.HTTPException):
                continue
            transfer.refused = status == 400
            if status == 200:
                transfer.acknowledged = time.time()

    def check(self, second, receipts, balances):
        expected = collections.Counter(dict.fromkeys(ACCOUNTS, OPENING))
        for number in receipts:
            expected.update(self.journal[number].amounts)
        assert sum(balances.values()) == OPENING * len(ACCOUNTS), f"the sum at {second}"
        assert balances == dict(expected), f"the balances at {second} are not those of the receipts"
        for number, transfer in self.journal.items():
            if transfer.refused or transfer.sent > second + MARGIN_S:
                assert number not in receipts, f"{second} has {transfer}"
            elif transfer.acknowledged < second - MARGIN_S:
                assert number in receipts, f"{second} lacks {transfer}"


def start_skewed(place, index, *arguments):
    return start(place, f"node{index}", *arguments, LD_PRELOAD=os.environ["FASTPATH_SHIFTED_CLOCK"],
                 RELEASE_CLOCK_SHIFT_S=str(SKEWS_S[index]))


def kill_an_archiver(nodes):
    def archiving():
        return [node for node in nodes if "fastpath_archive_age_seconds{" in node.ask("/metrics")[1]]
    node = random.choice(eventually("a node archives", archiving))
    node.kill()
    time.sleep(2)
    node.start()


def disturb(place, nodes, until):
    """Each kind of fault happens once, however long that takes. Then kills and splits go on."""
    place.fastpath("cluster split --all")
    kill_an_archiver(nodes)
    nodes.append(start_skewed(place, 3, f"--seed={nodes[0].address('peer')}"))
    place.fastpath(f"cluster add {nodes[3].endpoint}")
    for turn in itertools.count():
        kill_an_archiver(nodes)
        if time.time() >= until:
            return
        if turn % 5 == 4:
            place.fastpath(f"cluster split {random.choice([each['group'] for each in place.status()['groups'] if each['group']])}")


def a_bank_is_restored_to_every_second(place):
    nodes = [start_skewed(place, 0, "--groups=2")]
    nodes += [start_skewed(place, index, f"--seed={nodes[0].address('peer')}") for index in (1, 2)]
    use(place, *nodes)
    place.fastpath("cluster wait --nodes 3")
    for table in BANK:
        place.fastpath(f"table create {table} --partition-key id:N --recovery 1d")
    for table in BANK[:2]:
        put_all(place, table, [dict(id=number, balance=OPENING) for name, number in ACCOUNTS if name == table])
    await_archives(place, BANK)
    first, tellers = math.ceil(time.time() + MARGIN_S), Tellers(nodes)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        working = [pool.submit(tellers.work) for _ in range(4)]
        try:
            disturb(place, nodes, first + int(os.environ.get("FASTPATH_BANK_SECONDS", effort.amount(10, 60))))
        finally:
            tellers.closed.set()
    for teller in working:
        teller.result()
    last = math.ceil(time.time() + MARGIN_S)
    await_archives(place, BANK, last)
    for node in nodes:
        node.kill()

    use(place, start(place, "new", "--groups=3", "--replication-factor=1", folder=None))
    earlier, different = set(), 0
    seconds = sorted(range(last, first - 1, -effort.amount(1 + (last - first) // 6, 1)))
    for second in seconds:
        place.fastpath(f"backup restore archive --at @{second}")
        receipts = set(items_of(place, "receipts"))
        tellers.check(second, receipts, {(table, number): account["balance"] for table in BANK[:2]
                                         for number, account in items_of(place, table).items()})
        assert earlier <= receipts, f"{second} lacks transfers of the second before"
        earlier, different = receipts, different + (receipts != earlier)
        place.sh("; ".join(f"fastpath --timeout 60 table delete {table}" for table in BANK))
    assert different >= 3, "the bank has hardly worked"
    print(f"the bank was restored to {len(seconds)} seconds, {different} of them different; {len(earlier)} transfers", flush=True)


def seconds_are_refused_while_two_clocks_disagree(place):
    """Only the node with the earlier clock leads, so log time and the archiver's clock are wrong alike."""
    nodes = [start_skewed(place, 0, "--groups=1")]
    nodes += [start_skewed(place, index, f"--seed={nodes[0].address('peer')}") for index in (1, 2)]
    use(place, *nodes)
    place.fastpath("cluster wait --nodes 3")
    place.fastpath("table create orders --partition-key id:N --recovery 1d")
    await_archives(place, ["orders"])
    nodes[1].kill()
    place.fastpath("table create later --partition-key id:N")  # So the first node has the longer logs, and can be elected.
    for node in nodes:
        node.kill()
    time.sleep(10)
    nodes[0].variables["RELEASE_CLOCK_SHIFT_S"] = "-10"
    nodes[0].start(wait=False)
    nodes[1].start()
    before = int(time.time()) - 1
    put_all(place, "orders", [dict(id=1)])
    export = "fastpath export orders - --archive archive --at"
    eventually("the write is archived", lambda: place.sh(f"{export} latest"))
    assert "the clocks differed then" in place.sh(f"{export} @{before}", code=1)
    assert "may lack some writes" in place.sh(f"{export} latest 2>&1")
    assert "Use --at latest" in place.sh("fastpath backup windows archive 2>&1")
    eventually("status warns", lambda: "can restore no recent second" in str(place.status()))


SCENARIOS = [somebody_overwrote_good_data, an_archive_that_fails_is_told_and_refuses_no_write,
             a_recovered_cluster_begins_new_archives, a_bank_is_restored_to_every_second, seconds_are_refused_while_two_clocks_disagree]
