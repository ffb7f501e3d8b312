"""A real S3 server on loopback, and a proxy before it that cuts, delays and fails requests.

The server is SeaweedFS. tests/run installs it if micromamba is on PATH; FASTPATH_WEED names another `weed`.
"""

import atexit
import collections
import contextlib
import functools
import http.client
import http.server
import json
import os
import pathlib
import shutil
import socket
import ssl
import subprocess
import tempfile
import threading
import time
import unittest
import urllib.parse

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from harness import ROOT, support, unique

WEED = pathlib.Path(os.environ.get("FASTPATH_WEED") or ROOT / ".build/seaweedfs/bin/weed")
MISSING = "SeaweedFS is not installed, so nothing was tested against a real S3 server: see tests/gateway/README.md"
KEY_ID, SECRET, REGION = "BACKUPKEY", "a/secret+of=the/backups", "eu-test-1"
OLD_KEY_ID = "EXPIRINGKEY"  # It has the same secret.
DELAY_S = 0.03  # S3 is so far away.


class S3Server:
    """It checks signatures, and ends with this process."""

    def __init__(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="s3_", dir=os.getcwd()))
        identity = dict(name="backups", credentials=[dict(accessKey=key, secretKey=SECRET) for key in (KEY_ID, OLD_KEY_ID)],
                        actions=["Admin"])
        (self.folder / "keys.json").write_text(json.dumps(dict(identities=[identity])))
        names = [f"{part}.{kind}" for part in ("s3", "master", "volume", "filer") for kind in ("port", "port.grpc")]
        self.port = support.free_ports(len(names))
        with open(self.folder / "log", "wb") as log:
            self._process = subprocess.Popen(
                ["setpriv", "--pdeathsig=KILL", WEED, "server", "-s3", "-dir=.", "-s3.config=keys.json", "-ip=127.0.0.1",
                 *(f"-{name}={self.port + i}" for i, name in enumerate(names)), "-s3.port.iceberg=0", "-master.peers=none",
                 "-master.telemetry=false", "-master.volumeSizeLimitMB=1000", "-volume.max=999", "-volume.minFreeSpace=0",
                 "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"],
                cwd=self.folder, env={"PATH": os.environ["PATH"], "GOGC": "400", "GOMAXPROCS": "1"},
                stdout=log, stderr=log, stdin=subprocess.DEVNULL)
        atexit.register(self._end)
        self.url = f"http://127.0.0.1:{self.port}"
        self.client = boto3.session.Session().client(
            "s3", endpoint_url=self.url, region_name=REGION, aws_access_key_id=KEY_ID, aws_secret_access_key=SECRET,
            config=Config(s3={"addressing_style": "path"}, retries={"max_attempts": 0}, proxies={}))
        support.eventually(lambda: "SeaweedFS serves:\n" + (self.folder / "log").read_text()[-2000:], self._serves,
                           interval_s=0.1)

    def _serves(self):
        """A new server takes the first bucket's object at once, but stalls the second's for up to 15 s."""
        with contextlib.suppress(BotoCoreError, ClientError):
            return [self.client.put_object(Bucket=self.new_bucket(), Key="first", Body=b"x") for _ in range(2)]
        return False

    def _end(self):
        self._process.kill()
        self._process.wait()
        shutil.rmtree(self.folder)

    def new_bucket(self):
        name = unique("bucket").replace(".", "-")
        self.client.create_bucket(Bucket=name)
        return name

    def keys(self, bucket, prefix=""):
        pages = self.client.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=prefix)
        return [each["Key"] for page in pages for each in page.get("Contents", [])]

    def download(self, bucket, prefix, folder):
        for key in self.keys(bucket, prefix):
            (folder / key).parent.mkdir(parents=True, exist_ok=True)
            (folder / key).write_bytes(self.client.get_object(Bucket=bucket, Key=key)["Body"].read())


@functools.cache
def s3_server():
    """The process's server. Skips the test if there is none."""
    if not WEED.exists():
        raise unittest.SkipTest(MISSING)
    return S3Server()


def s3_variables(url):
    """For the command line. They hide the settings of whoever runs the tests."""
    hidden = {name: "" for name in os.environ if name.startswith("AWS_")}
    return dict(hidden, AWS_ENDPOINT_URL_S3=url, AWS_REGION=REGION, AWS_ACCESS_KEY_ID=KEY_ID, AWS_SECRET_ACCESS_KEY=SECRET,
                AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull, no_proxy="*")


def s3_section(url, folder, *lines):
    """For a node's configuration. Writes the file of credentials into `folder`."""
    keys = folder / "s3.credentials"
    keys.write_text(f"[default]\naws_access_key_id = {KEY_ID}\naws_secret_access_key = {SECRET}\n")
    keys.chmod(0o600)
    return "\n".join(["[s3]", f'endpoint = "{url}"', f'region = "{REGION}"', f'credentials_file = "{keys}"', *lines, ""])


class _Relay(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def _answer(self, status, headers, body, sent_bytes=None):
        self.send_response_only(status)
        headers = {name.lower(): value for name, value in headers if name.lower() not in ("transfer-encoding", "connection")}
        for name, value in {"content-length": len(body), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body[:sent_bytes])

    def _forward(self, body):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.server.target_port)) as upstream:
            upstream.request(self.command, self.path, body or None, {
                name: value for name, value in self.headers.items() if name.lower() != "expect"})
            answer = upstream.getresponse()
            return answer.status, answer.getheaders(), answer.read()

    def _relay(self):
        with self.server.lock:
            fault = self.server.fault(self.command, self.path)
            if self.server.old_key_expired and OLD_KEY_ID in self.headers["Authorization"]:
                fault = "expired"
            self.server.done[fault] += 1
            self.server.overlaps += any(path.endswith(self.path[-5:]) for path in self.server.waiting)
            self.server.waiting.append(self.path)
        time.sleep(DELAY_S)
        with self.server.lock:
            self.server.waiting.remove(self.path)
        length = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length // 2 if fault == "cut_request" else length)
        self.close_connection = fault in ("cut_request", "lose_answer", "cut_answer", "hold", "hang")
        if fault in ("slow_down", "internal_error"):
            status, code = (503, "SlowDown") if fault == "slow_down" else (500, "InternalError")
            self._answer(status, [], f"<Error><Code>{code}</Code><Message>Try again.</Message></Error>".encode())
        elif fault in FaultyProxy.REFUSALS:
            status, code = FaultyProxy.REFUSALS[fault]
            self._answer(status, [], f"<Error><Code>{code}</Code><Message>No.</Message></Error>".encode())
        elif fault == "redirect":
            self._answer(307, [("location", self.server.redirect_to + self.path)], b"<Error><Code>TemporaryRedirect</Code></Error>")
        elif fault == "hold":
            self.server.held.append(lambda: self._forward(body)[0])
        elif fault == "hang":
            self.rfile.read(1)  # Until the client gives up.
        elif fault != "cut_request":
            time.sleep(0.2 if fault == "delay" else 0)
            status, headers, answer = self._forward(body[:-1] + bytes([body[-1] ^ 1]) if fault == "flip" and body else body)
            if fault != "lose_answer":
                self._answer(status, headers, answer, len(answer) // 2 if fault == "cut_answer" else None)

    do_GET = do_PUT = do_HEAD = do_DELETE = _relay

    def do_POST(self):
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        key = self.server.web_tokens.get(form["WebIdentityToken"])
        if not key or self.headers["Content-Type"] != "application/x-www-form-urlencoded":
            return self._answer(400, [], b"<ErrorResponse><Error><Code>InvalidIdentityToken</Code></Error></ErrorResponse>")
        action = form["Action"]
        self._answer(200, [], (f"<{action}Response><{action}Result><Credentials><AccessKeyId>{key}</AccessKeyId>"
                               f"<SecretAccessKey>{SECRET}</SecretAccessKey></Credentials></{action}Result></{action}Response>").encode())


class FaultyProxy(http.server.ThreadingHTTPServer):
    """`fault(method, path)` returns None, one of PASSING or REFUSALS, "redirect", "hang" or "hold". `done` counts the results.

    A held request loses its connection, and reaches the server only when the test calls its entry of `held`.
    `certificate` is a pair of files, with which it speaks TLS.
    Each request waits for DELAY_S. `overlaps` counts those that met another whose path has the same ending.
    It also acts as STS, and gives the key that `web_tokens` has for a token.
    """

    PASSING = ("cut_request", "lose_answer", "cut_answer", "slow_down", "internal_error", "delay", "flip")
    REFUSALS = dict(deny=(403, "AccessDenied"), cold=(403, "InvalidObjectState"), missing=(404, "NoSuchKey"),
                    expired=(400, "ExpiredToken"), revoked=(403, "InvalidAccessKeyId"))
    request_queue_size = socket.SOMAXCONN

    def __init__(self, server, certificate=None):
        super().__init__(("127.0.0.1", 0), _Relay)
        if certificate:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(*certificate)
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.target_port, self.redirect_to = server.port, None
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server_port}"
        self.fault = lambda method, path: None
        self.lock, self.done, self.held = threading.Lock(), collections.Counter(), []
        self.waiting, self.overlaps, self.old_key_expired, self.web_tokens = [], 0, False, {}
        threading.Thread(target=self.serve_forever, args=(0.1,), daemon=True).start()

    def handle_error(self, *_):
        """Clients are killed, and give up on requests."""

    def close(self):
        self.shutdown()
        self.server_close()
