"""Shared by the tests of write-behind: an AWS SDK for the world's cluster, and autosaves."""

import os
import re
import sys
import unittest

import boto3
import botocore.config

import pair

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


def sdk(world, node=0, service="dynamodb", variables=""):
    """A client that never repeats a request. `variables` is the output of `fastpath key create --env`, for another key."""
    keys = dict(re.findall(r"(AWS_\w+)='?([^'\s]+)", variables or (world.fastpath.data / "aws.env").read_text(encoding="utf-8")))
    return boto3.client(service, endpoint_url=f"http://127.0.0.1:{world.fastpath.gateway_port(node)}",
                        region_name="local", aws_access_key_id=keys["AWS_ACCESS_KEY_ID"],
                        aws_secret_access_key=keys["AWS_SECRET_ACCESS_KEY"],
                        config=botocore.config.Config(retries={"max_attempts": 0}, proxies={}))


def typed(value):
    if isinstance(value, dict):
        return value
    return {"S": value} if isinstance(value, str) else {"N": str(value)}


def autosave(client, table, key, **attributes):
    """Sets the attributes of the item with this `id`. None removes one."""
    client.update_item(TableName=table, Key={"id": typed(key)}, AttributeUpdates={
        name: {"Action": "DELETE"} if value is None else {"Value": typed(value)} for name, value in attributes.items()})


class Case(unittest.TestCase):
    world = None

    def sql(self, text):
        return self.world.postgres.run(text)

    def tearDown(self):
        self.world.end_daemons()


def main(nodes=1):
    Case.world = pair.World(nodes)
    passed = unittest.main(exit=False, warnings="ignore").result.wasSuccessful()
    Case.world.stop(keep_data=not passed)
    sys.exit(0 if passed else 1)
