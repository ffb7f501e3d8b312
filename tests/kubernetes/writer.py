"""An application in a pod. It writes the numbers from its argument on, and prints each one that is acknowledged, until SIGTERM.

It has no settings but its environment. It ends with an error if a write takes longer than any failover should.
"""

import itertools
import os
import signal
import sys
import time

import boto3
import botocore.config
import botocore.exceptions

PATIENCE_S = 60
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
db = boto3.client("dynamodb", endpoint_url=os.environ["AWS_ENDPOINT_URL_DYNAMODB"],  # Debian's boto3 is too old to read it.
                  config=botocore.config.Config(connect_timeout=3, read_timeout=10, retries={"total_max_attempts": 1}))


def put(number):
    deadline = time.monotonic() + PATIENCE_S
    while True:
        try:
            return db.put_item(TableName="ledger", Item={"id": {"N": str(number)}})
        except (botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError) as error:
            if time.monotonic() > deadline:
                sys.exit(f"failed: {number}: {error}")
            time.sleep(0.5)


signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
for number in itertools.count(int(sys.argv[1])):
    put(number)
    print(number, flush=True)
    if signal.sigtimedwait([signal.SIGTERM], 0.5):
        break
