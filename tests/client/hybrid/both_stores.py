"""Programs that know nothing of modes: psql, boto3, and a writer that tries every write on either store."""

import collections
import os
import random
import re
import subprocess
import threading

import boto3
import botocore.config
import botocore.exceptions

import pair


def dynamodb(fastpath):
    """A boto3 resource that never retries."""
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    keys = dict(re.findall(r"(AWS_\w+)=['\"]?([^\s'\"]+)", (fastpath.data / "aws.env").read_text(encoding="utf-8")))
    return boto3.resource("dynamodb", endpoint_url=f"http://127.0.0.1:{fastpath.port + 3}", region_name="us-east-1",
                          aws_access_key_id=keys["AWS_ACCESS_KEY_ID"], aws_secret_access_key=keys["AWS_SECRET_ACCESS_KEY"],
                          config=botocore.config.Config(retries={"total_max_attempts": 1}, proxies={}))


def refusal(call, **arguments):
    """The code of the call's error, or None."""
    try:
        call(**arguments)
    except botocore.exceptions.ClientError as error:
        return error.response["Error"]["Code"]
    return None


class Psql:
    """An open connection."""

    def __init__(self, postgres):
        self._process = subprocess.Popen(
            [pair.PG_BIN / "psql", "-qAtX", "-h", "127.0.0.1", "-p", str(postgres.port), "-U", "pair", "-d", "postgres"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, bufsize=1)

    def refusal(self, sql):
        """The SQLSTATE of the last statement's error, or None."""
        self._process.stdin.write(sql + ";\n\\echo state :SQLSTATE\n")
        state = next(line for line in self._process.stdout if line.startswith("state ")).split()[1]
        return None if state == "00000" else state

    def close(self):
        self._process.communicate()


class Writer(threading.Thread):
    """Inserts, increments and deletes rows (id, n), each time in a store chosen at random. `journal` has the result of
    all acknowledged writes."""

    REFUSALS = {"25006", "55000", "ValidationException", "ThrottlingException", "ConditionalCheckFailedException"}

    def __init__(self, postgres, table, ids):
        super().__init__(daemon=True)
        self.journal, self.taken, self.refused = {}, collections.Counter(), collections.Counter()
        self._psql, self._table, self._ids, self._end, self._ended = Psql(postgres), table, ids, threading.Event(), False
        self.start()

    def run(self):
        while not self._end.wait(pair.effort.amount(0.05, 0.003)):
            key, store = random.choice(self._ids), random.choice(["postgres", "fastpath"])
            # Most rows are never deleted, so a lost increment stays visible.
            delete = key in self.journal and key % 4 == 0
            code = (self._in_postgres if store == "postgres" else self._in_fastpath)(key, delete)
            if code:
                self.refused[code] += 1
                continue
            if delete:
                del self.journal[key]
            else:
                self.journal[key] = self.journal.get(key, 0) + 1
            self.taken[store] += 1
        self._ended = True

    def _in_postgres(self, key, delete):
        # The INSERT makes the triggers fire also if the row has not arrived yet.
        upsert = f"INSERT INTO {self._table.name} AS t (id, n) VALUES ({key}, 1) ON CONFLICT (id) DO UPDATE SET n = t.n + 1"
        return self._psql.refusal(f"{upsert} \\; DELETE FROM {self._table.name} WHERE id = {key}" if delete else upsert)

    def _in_fastpath(self, key, delete):
        if delete:
            return refusal(self._table.delete_item, Key={"id": key}, ConditionExpression="attribute_exists(id)")
        return refusal(self._table.update_item, Key={"id": key}, UpdateExpression="ADD n :one",
                       ExpressionAttributeValues={":one": 1})

    def wait_for_writes(self, store):
        wanted = self.taken[store] + 10
        pair.eventually(f"{store} takes writes", lambda: self.taken[store] >= wanted)

    def end(self):
        """Returns the journal as items."""
        if not self._end.is_set():
            self._end.set()
            self.join()
            self._psql.close()
        assert self._ended and set(self.refused) <= self.REFUSALS, self.refused
        return [{"id": key, "n": n} for key, n in self.journal.items()]
