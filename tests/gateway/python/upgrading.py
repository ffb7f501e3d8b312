"""Runs the API's tests as in the middle of an upgrade from the last release.

usage: upgrading.py [TEST...]

Today's nodes run at the release's command version, behind the proxies of older_ports.py. Without TEST, upgrading.txt
chooses the tests.
"""

import pathlib
import shlex
import sys
import tempfile
import unittest
from unittest import mock

import harness
from harness import GatewayTest, call, cluster, effort, support, wait_for
from indexes import definition, units
from older_ports import Port, Release

PROXY_OFFSET = 6  # From a node's port to its proxy's.


class UpgradingCluster(harness.Cluster):
    def __init__(self, release: Release) -> None:
        self.release = release
        self.client_ports: list[Port] = []
        self._scripts = tempfile.TemporaryDirectory(dir=pathlib.Path.cwd())
        super().__init__(harness.NODES, *harness.MANY_GROUPS)

    def start(self) -> None:
        if not self.client_ports:
            self.options[self.options.index("--bin") + 1] = self._proxied_programs()
        super().start()

    def _proxied_programs(self) -> pathlib.Path:
        """Starts the proxies, and returns a folder whose fastpathd advertises them."""
        folder, programs = pathlib.Path(self._scripts.name), self.programs.resolve()
        (folder / "fastpath").symlink_to(programs / "fastpath")
        script = ["#!/bin/sh", 'case "$*" in']
        for node in range(self.nodes):
            port = self.port + support.PORTS_PER_NODE * node
            proxy = port + PROXY_OFFSET
            self.client_ports.append(Port(proxy, port, self.release.client_frame))
            Port(proxy + 1, port + 1, self.release.peer_frame)
            script.append(f'*"--client-listen 127.0.0.1:{port} "*) set -- "$@" --command-version {self.release.command_version} '
                          f"--client-advertise 127.0.0.1:{proxy} --peer-advertise 127.0.0.1:{proxy + 1} ;;")
        script += ["esac", f'exec {shlex.quote(str(programs / "fastpathd"))} "$@"', ""]
        (folder / "fastpathd").write_text("\n".join(script), encoding="utf-8")
        (folder / "fastpathd").chmod(0o755)
        self.endpoint = f"127.0.0.1:{self.port + PROXY_OFFSET}"
        return folder


class ShortenedScans(GatewayTest):
    """A budget makes the gateway and the node add requests and fields of their own."""

    def setUp(self) -> None:
        super().setUp()
        asked = definition(keys="p", Tags=[dict(Key="fastpath:enforce", Value="true")], **units(20, 10_000))
        self.scan = dict(TableName=call("CreateTable", asked).json["TableDescription"]["TableName"], Limit=9)
        self.db = harness.client(0)  # The gateway that scans. Its eventual reads see its own writes, but maybe not those of others.
        for i in range(10):
            self.put(self.scan["TableName"], p=str(i), text="x" * 20_000)

    def shortened_page(self, **more: object) -> dict:
        def read() -> dict | None:
            answer = call("Scan", dict(self.scan, ProjectionExpression="p", **more))
            if answer.status != 200:
                self.check_refused(answer, "ProvisionedThroughputExceededException")
            return answer.json if answer.json.get("Count", 9) < 9 else None
        return wait_for(read)

    def test_an_older_node_serves_the_next_page(self) -> None:
        self.shortened_page(ExclusiveStartKey=self.shortened_page()["LastEvaluatedKey"])

    def test_an_upgraded_node_forwards_no_new_field(self) -> None:
        for port in cluster().client_ports:
            self.enterContext(mock.patch.object(port, "change", bytes))
        self.shortened_page(ConsistentRead=True)
        self.assertEqual([path for path in list(cluster().release.hidden) if path.startswith("Call.forward_scan")], [])


def chosen_tests(names: list[str], long: bool = effort.LONG) -> unittest.TestSuite:
    lines = pathlib.Path(__file__).with_suffix(".txt").read_text(encoding="utf-8").splitlines()
    rules = [line.split() for line in lines if line and not line.startswith("#")]
    names = names or [name for kind, *more in rules if kind == "always" or (kind == "long" and long) for name in more]
    return unittest.defaultTestLoader.loadTestsFromNames(names)


def main() -> int:
    [peers] = harness.ROOT.glob("tests/release/*/peers.txt")
    release = Release(peers.parent)
    harness.use(UpgradingCluster(release))
    passed = unittest.TextTestRunner(warnings="ignore").run(chosen_tests(sys.argv[1:])).wasSuccessful()
    if not passed:
        print("sent, and unknown to the release:", *sorted(release.hidden), file=sys.stderr)
    cluster().finish(keep_data=not passed)
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
