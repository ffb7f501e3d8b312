"""Two regions of three nodes with TLS and keys, their encrypted archives, and PostgreSQL with the pair beside east."""

import json
import os
import threading

import boto3
import pair
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError
from node import free_ports
from pair import PATIENCE_S, eventually
from regions import Regions
from s3_server import FaultyProxy, s3_section, s3_variables

PAIR = """
[postgres]
url = "host=127.0.0.1 port={port} dbname=postgres user=pair"
[fastpath]
endpoints = {endpoints}
key_file = "{key_file}"
[http]
listen = ""
[[mapping]]
name = "orders"
from = "public.orders"
key = {{ id = "{{id}}" }}
protect = true
fresh = false
[[mapping]]
name = "pages"
query = "SELECT h.id, p.step FROM heads h JOIN pages p ON p.id = h.id"
key = {{ id = "{{id}}" }}
protect = true
fresh = true
[[mapping]]
name = "notes"
from = "public.notes"
key = {{ id = "{{id}}" }}
write_behind = {{ step = "step" }}
protect = true
fresh = true
"""


class Sdk:
    """boto3 with an application's key. It repeats nothing by itself, and takes the region's nodes in turn. Any thread."""

    def __init__(self, session, region):
        key, secret = region.fastpath("key", "create", "shop", "--read", "*", "--write", "*").split()
        config = Config(retries={"max_attempts": 0}, read_timeout=PATIENCE_S, parameter_validation=False, proxies={})
        self._clients = [session.client("dynamodb", region.name, endpoint_url=region.url(place=place), verify=str(region.ca_file),
                                        aws_access_key_id=key, aws_secret_access_key=secret, config=config)
                         for place in range(len(region.nodes))]
        self.name, self._turn = region.name, threading.local()
        self.disturbances = 0  # It is odd while a fault touches the region's nodes.

    def attempt(self, operation, **request):
        """Returns the answer, "condition" if one has failed, or None after an error that a fault excuses."""
        before = self.disturbances
        self._turn.place = (getattr(self._turn, "place", 0) + 1) % len(self._clients)
        try:
            return getattr(self._clients[self._turn.place], operation)(**request)
        except (BotoCoreError, ClientError) as error:
            if "ConditionalCheckFailed" in str(error):
                return "condition"
            # A busy machine can miss a deadline, and a transaction can meet its own earlier try.
            if not any(words in str(error) for words in ("no answer within", "NotFreshException", "TransactionConflict")):
                assert before % 2 or before != self.disturbances, f"no fault touches {self.name}, but {request} got: {error}"
                passing = isinstance(error, BotoCoreError) or error.response["ResponseMetadata"]["HTTPStatusCode"] >= 500
                assert passing, f"an SDK would not repeat {request} after: {error}"
            return None

    def write(self, operation, **request):
        """Repeats a write until it has taken effect. Its condition must hold exactly until then."""
        first = self.attempt(operation, **request)
        assert first != "condition", f"{self.name} has lost or invented a write before {request}"
        if not first:
            eventually(f"{self.name} takes {request}", lambda: self.attempt(operation, **request))

    def items(self, table, **request):
        """{id: {attribute: number}}, in small pages."""
        found = {}
        request.update(TableName=table, Limit=10, ConsistentRead="IndexName" not in request)
        while True:
            page = eventually(f"{self.name} answers {request}", lambda: self.attempt("scan", **request))
            for item in page["Items"]:
                key = item.pop("id")["S"]
                assert key not in found, f"{request} returned {key} twice"
                found[key] = {name: int(value["N"]) for name, value in pair.without_ids(item).items()}
            if "LastEvaluatedKey" not in page:
                return found
            request["ExclusiveStartKey"] = page["LastEvaluatedKey"]


class World:
    """All but the pair runs once it is constructed, and ends with the ExitStack `stack`."""
    OWN_CRASH = "crashed 1 time(s)"

    def __init__(self, stack, programs, data, s3):
        """Without the server `s3`, the archives are in a folder."""
        self._archives, self._s3_variables, s3_settings = data / "archives", {}, ""
        if s3:
            self.storage = FaultyProxy(s3)
            stack.callback(self.storage.close)
            self._archives, self._s3_variables = f"s3://{s3.new_bucket()}", s3_variables(s3.url)
            s3_settings = s3_section(self.storage.url, data)
        self._master_keys = data / "master.keys"
        self._master_keys.touch(0o600)
        self._master_keys.write_text(f"first {'QUJD' * 10}QUI=\n", encoding="utf-8")
        settings = (f'[backup]\nfolder = "{self._archives}{{data}}"\nmaster_keys_file = "{self._master_keys}"\n'
                    f"archive_interval_ms = 2000\n[log]\nsegment_bytes = {1 << 20}\n{s3_settings}")
        self.regions = stack.enter_context(Regions(programs, data, round_trip_ms=20, nodes=3, secure=True, settings=settings))
        self.east, self.west = self.regions
        self.in_sql = ()  # The tables of east that have a copy in PostgreSQL.
        self.crashed = set()  # The regions in which the test has crashed a node.
        for region in self.regions:
            region.endpoint = ",".join(node.address("client") for node in region.nodes)
        session = boto3.session.Session()
        self.sdks = {region: Sdk(session, region) for region in self.regions}
        self.postgres = pair.Postgres(data / "postgres", free_ports(1))
        stack.callback(self.postgres.stop)
        self.pair = self._make_pair(programs, data)
        stack.callback(self.pair.kill)

    def _make_pair(self, programs, data):
        self.east.fastpath("key", "create", "pair", "--read=*", "--write=*", "--manage=*", "--project=*", "--out", data / "pair.key")
        os.environ["FASTPATH_TLS_CA"] = str(self.east.ca_file)
        endpoints = json.dumps(self.east.endpoint.split(","))
        (data / "pair.toml").write_text(PAIR.format(port=self.postgres.port, endpoints=endpoints, key_file=data / "pair.key"),
                                        encoding="utf-8")
        return pair.Daemon(data / "pair.toml", data / "pair.log", programs)

    def rows(self, table):
        """In the form of Sdk.items."""
        rows = (line.split("|") for line in self.postgres.run(f"SELECT id, step FROM {table}").splitlines())
        return {key: {"step": int(step)} if step else {} for key, step in rows}

    def copy_to_sql(self, *tables):
        with open(self.pair.config, "a", encoding="utf-8") as config:
            config.write(f"[sql]\ntables = {json.dumps(tables)}\n")
        self.in_sql = tables

    def sql_copies(self, workload):
        """As Workload.copies. A view that fails has no items."""
        if workload.table not in self.in_sql or (workload.region is not self.east and workload.table != "posts"):
            return {}
        try:
            lines = self.postgres.run(f"SELECT item FROM fastpath_sql.{workload.table}").splitlines()
        except AssertionError:
            lines = []
        items = {item.pop("id"): pair.without_ids(item) for item in map(json.loads, lines)}
        assert sum(item.get("balance", 0) for item in items.values()) == 0, f"SQL shows a torn transaction: {items}"
        return {"the SQL copy": items}

    def backup(self, region, command, *arguments):
        """Runs a command in the region, on east's archives."""
        return region.run("--timeout", str(PATIENCE_S), "backup", command, f"{self._archives}{self.east.data}",
                          "--master-keys", self._master_keys, *arguments, **self._s3_variables)

    def status(self, region):
        """With --strict the command gives the replicas of a busy machine more time."""
        done = region.run("--json", "--timeout", str(PATIENCE_S), "cluster", "status", "--strict")
        assert done.stdout, done.stderr
        status = json.loads(done.stdout)
        assert done.returncode == bool(status["warnings"]), done
        return status

    def warnings(self):
        """All that the regions and the pair complain of, except the test's own kills and crashes."""
        found = [f"{region.name}: {warning}" for region in self.regions for warning in self.status(region)["warnings"]
                 if "ended without a shutdown" not in warning and not (region in self.crashed and self.OWN_CRASH in warning)]
        checks = [region.ask("/healthz/region", "gateway", place) for region in self.regions for place in range(len(region.nodes))]
        status = self.pair.run("status")
        return found + [body for code, body in checks if code != 200] + ([status.stdout + status.stderr] if status.returncode else [])
