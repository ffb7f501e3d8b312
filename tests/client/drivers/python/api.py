"""api.py [--bundled] [--hooked] MODULE...: runs modules of the gateway's boto3 suites with accelerated clients.

A fallback would pass every test, so this also counts. Of the successful calls on items,
the SDK may make only those of a few tests with hooks.
With --bundled, even a lone call travels in a bundle. With --hooked, the driver lies beneath the harness's hook.
"""

import collections
import sys
import types

from support import HOOKED, ROOT, boto3
from fastpath_driver import _bundles, _hooks, accelerate, status
from fastpath_driver._hooks import OPERATIONS

sys.path.insert(0, str(ROOT / "tests/gateway/python"))  # It comes first, since both folders have a test_bundles.py.
import harness  # noqa: E402

SDK_SHARE_LIMIT = 0.05

clients, successes = [], []


class NoteSuccess:
    def __init__(self, call):
        self.call = call

    def __enter__(self):
        pass

    def __exit__(self, error, *_):
        if not error and self.call.operation in OPERATIONS:
            successes.append(self.call.accelerated)


def read_strongly_outside(client):
    """The harness registers a hook for strong reads, which `main` hides from the driver."""
    inner, handlers = client._make_api_call, client.meta.events._emitter._handlers

    def call(operation, parameters):
        if harness._read_strongly in handlers.prefix_search("provide-client-params.dynamodb"):
            harness._read_strongly(parameters, types.SimpleNamespace(name=operation))
        return inner(operation, parameters)
    client._make_api_call = call


class Session(boto3.session.Session):
    def client(self, service, **settings):
        made = super().client(service, **settings)
        if service == "dynamodb":
            clients.append(accelerate(made, trace=NoteSuccess))
            if not HOOKED:
                read_strongly_outside(made)
        return made


def main():
    options = {word for word in sys.argv if word in ("--bundled", "--hooked")}
    sys.argv = [word for word in sys.argv if word not in options]
    if "--bundled" in options:
        _bundles.FEWEST_CALLS = 1
    if not HOOKED:
        _hooks._handlers = lambda *given, inner=_hooks._handlers: (each for each in inner(*given) if each[1] is not harness._read_strongly)
    harness._session = Session()
    try:
        harness.main()
    except SystemExit as end:
        if end.code:
            raise
    calls = sum((collections.Counter(vars(status(client).calls)) for client in clients), collections.Counter())
    print(f"calls: {dict(calls)}; the SDK made {successes.count(False)} of {len(successes)} successful calls on items")
    if successes.count(False) >= SDK_SHARE_LIMIT * len(successes):
        sys.exit("too few calls were accelerated")
    if "--bundled" in options and calls["bundled"] < calls["accelerated"] / 2:
        sys.exit("too few calls were bundled")


main()
