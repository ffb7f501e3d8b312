"""Three ways to call a node with an access key: the command line, boto3, and frames of the native protocol.

A key is a line "ID SECRET [TOKEN]", or None.
"""

import functools
import hmac
import json
import os
import pathlib
import re
import socket
import struct
import subprocess

import boto3
import botocore.auth
import botocore.awsrequest
import botocore.config
import botocore.credentials

from node import ROOT, TIMEOUT_S

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
BIN = pathlib.Path(os.environ["FASTPATH_BIN"])
PROTOCOL = (ROOT / "partition/api.proto").read_text(encoding="utf-8")
CODES = {int(number): name for name, number in re.findall(r"(\w+) = (\d+);", re.search(r"^enum Code \{.*?^\}", PROTOCOL, re.S | re.M)[0])}
ID, CODE, MESSAGE, CHALLENGE = 1, 2, 3, 50  # Fields of a Reply.


def write_private(path, text):
    path.touch(mode=0o600)
    path.write_text(text + "\n", encoding="utf-8")
    return path


def start(node, key, *arguments, **options):
    keyless = {name: value for name, value in os.environ.items() if not name.startswith("FASTPATH_KEY")}
    return subprocess.Popen([BIN / "fastpath", "--endpoints", node.endpoint, "--timeout", str(TIMEOUT_S), *arguments], text=True,
                            env={**keyless, "FASTPATH_KEY": key} if key else keyless, **options)


def run(node, key, *arguments):
    """Returns the exit code, output and errors of `fastpath`."""
    process = start(node, key, *arguments, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    output, errors = process.communicate()
    return process.returncode, output.strip(), errors


def do(node, key, *arguments):
    code, output, errors = run(node, key, *arguments)
    assert code == 0, f"{arguments} ended with {code}: {errors}"
    return output


def sdk(node, key, service="dynamodb", ca=None):
    name, secret, token = [*(key or "no key").split(), None][:3]
    config = botocore.config.Config(retries={"total_max_attempts": 1}, parameter_validation=False, proxies={},
                                    signature_version=None if key else botocore.UNSIGNED)
    return boto3.client(service, endpoint_url=f"{'https' if ca else 'http'}://127.0.0.1:{node.port + 3}", region_name="us-east-1",
                        aws_access_key_id=name, aws_secret_access_key=secret, aws_session_token=token, config=config, verify=ca)


def error_of(call, **parameters):
    """The exception of an SDK's call as {"Code", "Message"}; the code of success is OK."""
    try:
        call(**parameters)
    except botocore.exceptions.ClientError as error:
        return error.response["Error"]
    return {"Code": "OK"}


def post(node, key, target, parameters, **headers):
    """As `error_of`, but without an SDK, which does not know all operations."""
    request = botocore.awsrequest.AWSRequest("POST", f"http://127.0.0.1:{node.port + 3}/", {"X-Amz-Target": target, **headers},
                                             json.dumps(parameters))
    if key:
        botocore.auth.SigV4Auth(botocore.credentials.Credentials(*key.split()), "dynamodb", "us-east-1").add_auth(request)
    answer = json.loads(node.ask("/", 3, "POST", request.data, dict(request.headers))[1])
    return {"Code": answer.get("__type", "OK").split("#")[-1], "Message": answer.get("message")}


@functools.cache
def encoded(text):
    return subprocess.run([os.environ["PROTOC"], "--encode=fastpath.api.Request", "partition/api.proto"], cwd=ROOT,
                          input=f"id: 7 {text}".encode(), stdout=subprocess.PIPE, check=True).stdout


def fields_of(frame):
    """A message's fields by number."""
    rest = iter(frame)

    def varint():
        byte = next(rest, 0)
        return byte if byte < 128 else byte - 128 + (varint() << 7)

    fields = {}
    while tag := varint():
        value = int.from_bytes(bytes(next(rest) for _ in range(8)), "little") if tag & 7 == 1 else varint()
        fields[tag >> 3] = bytes(next(rest) for _ in range(value)) if tag & 7 == 2 else value
    return fields


class Wire:
    """One connection to the native port. Requests are in protobuf's text format."""

    def __init__(self, node, key=None, tls=None):
        connection = socket.create_connection(("127.0.0.1", node.port), TIMEOUT_S)
        with tls.wrap_socket(connection, server_hostname="localhost") if tls else connection as opened:
            self.stream = opened.makefile("rwb")
        self.stream.write(b"FPCLI\x00\x00\x01")
        if key:
            self.proof = self.prove(key, self.challenge())

    def challenge(self):
        return self.ask("sign_in {}")[CHALLENGE]

    def prove(self, key, challenge):
        name, secret, token = [*key.split(), ""][:3]
        proof = "".join(f"\\{byte:03o}" for byte in hmac.digest(secret.encode(), b"fastpath sign-in\n" + challenge, "sha256"))
        request = f"sign_in {{ key: '{name}' token: '{token}' proof: '{proof}' }}"
        assert self.ask(request) == {ID: 7}
        return request

    def send(self, text):
        self.stream.write(struct.pack("<I", len(encoded(text))) + encoded(text))
        self.stream.flush()

    def receive(self):
        return fields_of(self.stream.read(struct.unpack("<I", self.stream.read(4))[0]))

    def ask(self, text):
        self.send(text)
        return self.receive()

    def code(self, text):
        return CODES[self.ask(text).get(CODE, 0)]
