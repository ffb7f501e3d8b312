"""The runs of bench/gateway-threads, on its cluster.

usage: gateway_thread_runs.py pages|flood|threads DATA BASE_PORT SECONDS ROUNDS
"""

import http.client
import json
import pathlib
import random
import socket
import statistics
import subprocess
import sys
import time

from gateway_parts import gateway_requests as requests

KEYS = 100
FLOOD_KEYS = 5000  # With so many, none is hot.
PAGE_ITEMS = 1100  # Each has about 1 KiB, so a page ends at its limit.
# Only one node reads the pages, so most GetItems meet them only in the gateway.
QUERY = {"TableName": "pages", "ConsistentRead": True,
         "KeyConditionExpression": "p = :p", "ExpressionAttributeValues": {":p": {"S": "p"}}}


class Runs:
    """Nodes are counted from 0."""

    def __init__(self, data: pathlib.Path, base_port: int, seconds: int) -> None:
        self.data, self.seconds = data, seconds
        self.ports = [base_port + 10 * node + 3 for node in range(3)]
        keys = requests.read_env(str(data / "cluster/aws.env"))
        self.signers = [requests.Signer(keys, f"127.0.0.1:{port}") for port in self.ports]

    def fill(self) -> None:
        signer, dice = self.signers[0], random.Random(1)
        requests.create(signer)
        for number in range(KEYS):
            requests.call(signer, "PutItem", requests.body_of("put", f"key{number:09}", dice))
        requests.call(signer, "CreateTable", {
            "TableName": "pages", "BillingMode": "PAY_PER_REQUEST",
            "AttributeDefinitions": [{"AttributeName": "p", "AttributeType": "S"}, {"AttributeName": "s", "AttributeType": "N"}],
            "KeySchema": [{"AttributeName": "p", "KeyType": "HASH"}, {"AttributeName": "s", "KeyType": "RANGE"}]})
        for first in range(0, PAGE_ITEMS, 25):
            items = [{"p": {"S": "p"}, "s": {"N": str(number)}, **{f"a{i}": {"S": dice.randbytes(24).hex()} for i in range(20)}}
                     for number in range(first, first + 25)]
            requests.call(signer, "BatchWriteItem", {"RequestItems": {"pages": [{"PutRequest": {"Item": item}} for item in items]}})
        if "LastEvaluatedKey" not in requests.call(signer, "Query", QUERY):
            sys.exit("the page is not full")

    def load(self, node: int, connections: int, file: pathlib.Path) -> subprocess.Popen[str]:
        return subprocess.Popen(
            ["wrk", "-t1", f"-c{connections}", f"-d{self.seconds}s", "--timeout", "15s",
             "-s", pathlib.Path(__file__).with_name("gateway.lua"),
             f"http://127.0.0.1:{self.ports[node]}/", "--", file, "none", "0"], stdout=subprocess.PIPE, text=True)

    def lone_calls_ms(self, case: str) -> list[float]:
        """Each call follows a random pause, so it meets a page's work at any point."""
        dice, times = random.Random(), []
        with socket.create_connection(("127.0.0.1", self.ports[0])) as connection:
            end = time.monotonic() + self.seconds
            while time.monotonic() < end:
                request = requests.http_request(self.signers[0], case, f"key{dice.randrange(KEYS):09}", dice)
                time.sleep(dice.uniform(0, 0.004))
                begun = time.monotonic()
                connection.sendall(request)
                connection.recv(1, socket.MSG_PEEK)
                times.append(1000 * (time.monotonic() - begun))
                answer = http.client.HTTPResponse(connection)
                answer.begin()
                body = answer.read()
                if answer.status != 200 or (case == "get" and b'"Item"' not in body):
                    sys.exit(f"{case}: {body!r}")
        return times

    def beside_pages(self, node: int, coding: str) -> tuple[float, float, float]:
        """Returns the p50 and p99 of GetItem on node 0, and the pages a second on `node`."""
        body = json.dumps(QUERY).encode()
        request = requests.request_bytes(self.signers[node], "Query", body, {"accept-encoding": coding})
        (self.data / "query").write_bytes(f"{len(request):08}".encode() + request)
        pages = self.load(node, 2, self.data / "query")
        percentiles = statistics.quantiles(self.lone_calls_ms("get"), n=100)
        return percentiles[49], percentiles[98], answered(pages) / self.seconds

    def beside_flood(self, connections: int) -> tuple[float, float, float]:
        """Returns the p50 and p99 of PutItem on node 0, and its eventual GetItems a second."""
        with open(self.data / "flood", "wb") as file:
            for number in range(FLOOD_KEYS):
                body = json.dumps({"TableName": requests.TABLE, "Key": {"id": {"S": f"key{number:09}"}}}).encode()
                request = requests.request_bytes(self.signers[0], "GetItem", body, {})
                file.write(f"{len(request):08}".encode() + request)
        flood = self.load(0, connections, self.data / "flood")
        percentiles = statistics.quantiles(self.lone_calls_ms("put"), n=100)
        return percentiles[49], percentiles[98], answered(flood) / self.seconds

    def threads_us(self, node: int) -> list[float]:
        """The processor time of each serving thread so far."""
        pid = (self.data / f"cluster/run/node{node + 1}.pid").read_text().split()[0]
        tasks = sorted(pathlib.Path(f"/proc/{pid}/task").iterdir())
        return [int((task / "schedstat").read_text().split()[0]) / 1000 for task in tasks if (task / "comm").read_text() == "gateway\n"]

    def gets(self, node: int) -> tuple[float, float, float]:
        """Returns the calls a second, the gateway's microseconds for each, and the busiest thread's share."""
        requests.write(self.signers[node], "get", KEYS, str(self.data / "get"))
        before = self.threads_us(node)
        calls = answered(self.load(node, 64, self.data / "get"))
        spent = [now - then for now, then in zip(self.threads_us(node), before)]
        return calls / self.seconds, sum(spent) / calls, max(spent) / sum(spent)


def answered(wrk: subprocess.Popen[str]) -> int:
    calls, _, failures, *_ = map(int, wrk.communicate()[0].splitlines()[-1].split())
    if failures > 0:
        sys.exit(f"{failures} requests failed")
    return calls


def medians(rows: list[tuple[float, float, float]]) -> list[float]:
    return [statistics.median(column) for column in zip(*rows)]


def print_pages(runs: Runs, rounds: int) -> None:
    runs.fill()
    print("\n| pages | GetItem's p50 ms, same gateway | another | ratio | p99 ms, same | another | pages a second, same | another |")
    print("|---|---|---|---|---|---|---|---|")
    for coding in ("identity", "gzip"):
        pairs = [(runs.beside_pages(0, coding), runs.beside_pages(1, coding)) for _ in range(rounds)]
        same, other = medians([pair[0] for pair in pairs]), medians([pair[1] for pair in pairs])
        ratio = statistics.median(pair[0][0] / pair[1][0] for pair in pairs)
        print(f"| {coding} | {same[0]:.2f} | {other[0]:.2f} | {ratio:.2f} | "
              f"{same[1]:.1f} | {other[1]:.1f} | {same[2]:.0f} | {other[2]:.0f} |")


def print_flood(runs: Runs, rounds: int) -> None:
    print("\n| connections that read | PutItem's p50 ms | p99 ms | GetItems a second |")
    print("|---|---|---|---|")
    for connections in (64, 512):
        p50, p99, rate = medians([runs.beside_flood(connections) for _ in range(rounds)])
        print(f"| {connections} | {p50:.2f} | {p99:.1f} | {rate:.0f} |")


def print_threads(runs: Runs, rounds: int) -> None:
    print("\n| threads | GetItems a second | gateway's µs for each | of one thread's | busiest thread's share |")
    print("|---|---|---|---|---|")
    turns = [[runs.gets(node) for node in range(3)] for _ in range(rounds)]
    for node in range(3):
        rate, each_us, share = medians([turn[node] for turn in turns])
        ratio = statistics.median(turn[node][1] / turn[0][1] for turn in turns)
        print(f"| {len(runs.threads_us(node))} | {rate:.0f} | {each_us:.1f} | {ratio:.2f} | {share:.2f} |")


def main() -> None:
    part, data, base_port, seconds, rounds = sys.argv[1:]
    parts = {"pages": print_pages, "flood": print_flood, "threads": print_threads}
    parts[part](Runs(pathlib.Path(data), int(base_port), int(seconds)), int(rounds))


if __name__ == "__main__":
    main()
