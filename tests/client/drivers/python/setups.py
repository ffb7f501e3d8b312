"""setups.py NAME URL TABLE: a program in one of the set-ups in which applications run. test_setups.py starts it.

Each set-up changes its whole process, and imports its own libraries. Monitors export only to this process.
"""

import contextlib
import os
import re
import sys
import tempfile
import warnings

NAME, URL, TABLE = sys.argv[1:4]
OPERATIONS = ["PutItem", "UpdateItem", "PutItem", "GetItem"]  # Those of `story`.
CALLERS = 20


def table(**options):
    import boto3
    from fastpath_driver import accelerate
    return accelerate(boto3.resource("dynamodb", endpoint_url=URL), **{"required": True, **options}).Table(TABLE)


def status(db):
    import fastpath_driver
    return fastpath_driver.status(db)


def check(got, expected):
    """It also works without assertions."""
    if got != expected:
        raise SystemExit(f"{got!r} is not {expected!r}")


def story(db):
    from boto3.dynamodb.conditions import Attr
    key, refused = {"p": os.urandom(8).hex()}, False
    db.put_item(Item=key | {"data": b"\0\xff"})
    db.update_item(Key=key, UpdateExpression="ADD n :one", ExpressionAttributeValues={":one": 1})
    try:
        db.put_item(Item=key, ConditionExpression=Attr("p").not_exists())
    except db.meta.client.exceptions.ConditionalCheckFailedException:
        refused = True
    check((refused, db.get_item(Key=key, ConsistentRead=True)["Item"]), (True, key | {"data": b"\0\xff", "n": 1}))


def accelerated_story(db):
    before = status(db).calls
    story(db)
    check((status(db).reason, status(db).calls.accelerated - before.accelerated, status(db).calls.sdk), (None, len(OPERATIONS), before.sdk))


def concurrent_stories(db, map_in_parallel, bundles=True):
    story(db)
    for _ in range(200):  # Only calls that happen to overlap share a bundle.
        list(map_in_parallel(lambda _: story(db), range(CALLERS)))
        if status(db).calls.bundled or not bundles:
            break
    check((status(db).reason, status(db).calls.sdk, status(db).bundles, status(db).calls.bundled > 0), (None, 0, bundles, bundles))


def plain():
    import concurrent.futures
    with concurrent.futures.ThreadPoolExecutor(CALLERS) as threads:
        concurrent_stories(table(), threads.map)


def hooked(db):
    db.meta.client.meta.events.register("after-call", lambda **_: None)
    return db


def frozen():
    plain()
    accelerated_story(hooked(table()))


def sentry():
    import sentry_sdk

    class Memory(sentry_sdk.transport.Transport):
        def capture_envelope(self, envelope):
            spans.extend((envelope.get_transaction_event() or {}).get("spans", []))

    spans = []
    sentry_sdk.init(URL.replace("//", "//key@") + "/1", transport=Memory, traces_sample_rate=1, auto_session_tracking=False,
                    send_client_reports=False, release="test")
    db = table()
    with sentry_sdk.start_transaction(name="page"):
        accelerated_story(db)
    check([span["description"] for span in spans], [f"aws.dynamodb.{name}" for name in OPERATIONS])
    plain()


@contextlib.contextmanager
def xray_segment():
    from aws_xray_sdk.core import xray_recorder

    class Memory:
        def send_entity(self, _):
            pass

    xray_recorder.configure(sampling=False, plugins=(), emitter=Memory())
    with xray_recorder.in_segment("page") as segment:
        yield
    check([(each.aws["operation"], each.http["response"]["status"], len(each.aws["request_id"])) for each in segment.subsegments],
          [(name, code, 52) for name, code in zip(OPERATIONS, (200, 200, 400, 200))])


def xray():
    """This is also what the Tracer of Powertools does. The client is older than the patches."""
    from aws_xray_sdk.core import patch_all
    sys.modules["pynamodb"] = None
    db = table()
    patch_all()
    with xray_segment():
        accelerated_story(db)


def xray_beside_pynamodb():
    from aws_xray_sdk.core import patch, patch_all
    patch(["botocore", "httplib"])
    with xray_segment():
        accelerated_story(table())
    patch_all()
    db = table(skip_hooks=["_make_api_call", "prepare_request", "send"])
    with xray_segment():
        story(db)
    check(("'send'" in status(db).reason, status(db).calls.sdk), (True, len(OPERATIONS)))


def datadog():
    import http.server
    import threading

    class Agent(http.server.BaseHTTPRequestHandler):
        def do_PUT(self):
            self.rfile.read(int(self.headers["content-length"]))
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n{}")

    agent = http.server.HTTPServer(("127.0.0.1", 0), Agent)
    threading.Thread(target=agent.serve_forever, daemon=True).start()
    os.environ.update(DD_TRACE_AGENT_URL=f"http://127.0.0.1:{agent.server_port}", DD_DOGSTATSD_URL=f"udp://127.0.0.1:{agent.server_port}",
                      DD_INSTRUMENTATION_TELEMETRY_ENABLED="false", DD_REMOTE_CONFIGURATION_ENABLED="false")
    import ddtrace
    ddtrace.patch_all()
    db, spans = table(), []
    ddtrace.tracer.on_start_span(spans.append)
    accelerated_story(db)
    check([(span.resource, span.get_tag("http.status_code"), span.finished) for span in spans if span.name == "dynamodb.command"],
          [(f"dynamodb.{name.lower()}", code, True) for name, code in zip(OPERATIONS, ("200", "200", "400", "200"))])
    plain()


def keeps_the_real_item(db, mocked):
    db.put_item(Item={"p": NAME})
    with mocked():
        db.delete_item(Key={"p": NAME})
    check(db.get_item(Key={"p": NAME}, ConsistentRead=True).get("Item"), {"p": NAME})


def vcr():
    import vcr
    db = table(skip_hooks=["ConnectionCls", "urlopen"])
    with tempfile.TemporaryDirectory() as folder:
        with vcr.use_cassette(f"{folder}/tape.yaml") as tape:
            db.delete_item(Key={"p": NAME})
            check((len(tape), "'ConnectionCls'" in status(db).reason), (1, True))
        keeps_the_real_item(db, lambda: vcr.use_cassette(f"{folder}/tape.yaml", record_mode="none"))
    accelerated_story(db)


def moto():
    """moto answers only for AWS's addresses, unless it is told of others."""
    import moto
    from moto.backend_index import backend_url_patterns
    from moto.dynamodb.urls import url_bases
    backend_url_patterns.append(("dynamodb", re.compile(URL)))
    url_bases.append(URL)

    @contextlib.contextmanager
    def mocked():
        with moto.mock_aws(config={"core": {"mock_credentials": False}}):
            db.meta.client.create_table(TableName=TABLE, BillingMode="PAY_PER_REQUEST",
                                        KeySchema=[{"AttributeName": "p", "KeyType": "HASH"}],
                                        AttributeDefinitions=[{"AttributeName": "p", "AttributeType": "S"}])
            yield
            story(db)

    db = table(required=False)
    keeps_the_real_item(db, mocked)
    name = status(db).reason.split("'")[1]
    db = table(skip_hooks=[name])
    keeps_the_real_item(db, mocked)
    check((name.startswith("moto."), status(db).calls.accelerated), (True, 2))


def gevent(**patches):
    import gevent.monkey
    import gevent.pool
    gevent.monkey.patch_all(**patches)
    for db in (table(), hooked(table())):
        concurrent_stories(db, gevent.pool.Pool().map, bundles=not patches)


def gevent_without_threads():
    gevent(thread=False)


def gevent_after_a_fork():
    """As in a server that loads the application first."""
    db = table()
    story(db)
    if child := os.fork():
        return check(os.waitpid(child, 0)[1], 0)
    import gevent.monkey
    import gevent.pool
    gevent.monkey.patch_all(ssl=False)
    concurrent_stories(db, gevent.pool.Pool().map)


def eventlet(**patches):
    os.environ["EVENTLET_NO_GREENDNS"] = "yes"
    import eventlet
    eventlet.monkey_patch(**patches)
    for db in (table(), hooked(table())):
        concurrent_stories(db, eventlet.GreenPool().imap, bundles=not patches)


def eventlet_without_threads():
    eventlet(thread=False)


warnings.simplefilter("ignore")
globals()[NAME]()
