"""A node with the positions of a trigger that was killed while its webhook failed. A shard has split since.

Today's trigger must deliver all later records and no earlier one, in each item's order, signed and worded as at the release.
"""

import hmac
import http.server
import json
import pathlib
import threading

from node import Node, free_ports
from recorded import contains
from unsigned import Json, call, put_numbers, start_node
from worker import Worker

TABLE = "orders"
SECRET = "only for this recorded data"


class Webhook:
    """Answers events with `status`, and keeps their records. It serves until the process ends."""

    def __init__(self) -> None:
        self.status, self.port = 200, free_ports(1)
        self.records: list[Json] = []
        webhook = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["Content-Length"]))
                signed = f"{self.headers['Fastpath-Timestamp']}.".encode() + body
                assert self.headers["Fastpath-Signature"] == hmac.new(SECRET.encode(), signed, "sha256").hexdigest()
                # A record may arrive more than once.
                webhook.records += [each for each in json.loads(body)["Records"] if each not in webhook.records]
                self.send_response_only(webhook.status)
                self.end_headers()

        threading.Thread(target=http.server.HTTPServer(("127.0.0.1", self.port), Handler).serve_forever, daemon=True).start()

    def start_trigger(self, node: Node, group: str, *flags: str) -> Worker:
        node.variables["FASTPATH_WEBHOOK_SECRET"] = SECRET
        return Worker(node, "stream", "trigger", TABLE, f"--group={group}", "--region=eu-west-1", f"--url=http://127.0.0.1:{self.port}/",
                      *flags)

    def by_item(self) -> list[Json]:
        """The records of each item stay in the order of their arrival."""
        return sorted(self.records, key=lambda each: str(each["dynamodb"]["Keys"]))


def catch_up(node: Node, worker: Worker, group: str) -> None:
    def groups() -> Json:
        return json.loads(node.fastpath("--json", "stream", "groups", TABLE, "--group", group))

    worker.wait_until(f"the group {group} has no unread record", lambda: contains(groups(), [{"behind": 0, "gap": False, "workers": 1}]))


def record(programs: pathlib.Path, data: pathlib.Path) -> Json:
    node, webhook, whole = start_node(programs, data), Webhook(), Webhook()
    port = node.ports["gateway"]
    node.fastpath("table", "create", TABLE, "--partition-key", "id:S", "--stream", "both")
    put_numbers(port, TABLE, {"a": 1, "b": 1})  # One is in each group.
    worker = webhook.start_trigger(node, "mail", "--lease=2")
    worker.wait_until("both records arrive", lambda: len(webhook.records) == 2)
    catch_up(node, worker, "mail")
    delivered, metrics = webhook.by_item(), worker.metrics()
    webhook.status = 500
    put_numbers(port, TABLE, {"a": 2, "b": 2})
    worker.wait_until("two more records fail", lambda: len(webhook.records) == 4)
    worker.kill()
    node.fastpath("cluster", "split", "1", "--force")
    put_numbers(port, TABLE, {"a": 3, "c": 3})
    call(port, "DeleteItem", TableName=TABLE, Key={"id": {"S": "b"}})
    worker = whole.start_trigger(node, "whole")
    worker.wait_until("another group gets all records", lambda: len(whole.records) == 7)
    worker.stop()
    node.kill()
    return {"records": [each for each in whole.by_item() if each not in delivered], "metrics": metrics}


def check(programs: pathlib.Path, data: pathlib.Path, expected: Json, clock: dict[str, str]) -> None:
    node, webhook = start_node(programs, data, **clock), Webhook()
    put_numbers(node.ports["gateway"], TABLE, {"today": 4})
    worker = webhook.start_trigger(node, "mail")
    worker.wait_until("a record arrives", lambda: webhook.records)
    catch_up(node, worker, "mail")
    assert contains(webhook.by_item(), [*expected["records"], {"dynamodb": {"Keys": {"id": {"S": "today"}}}}]), webhook.by_item()
    worker.check_metrics(expected["metrics"])
    worker.stop()
    node.kill()
