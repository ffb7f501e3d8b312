"""Real programs with slow, failing and outdated name servers. The test makes a network of its own, which has only loopback."""

import contextlib
import itertools
import json
import os
import pathlib
import socket
import subprocess
import sys
import unittest

from name_server import NameServer
from node import ROOT, TIMEOUT_S, CommandLine, NodeProcess, ask, eventually, folder

BIN = pathlib.Path(os.environ["FASTPATH_BIN"]).resolve()
UNSHARE = ["unshare", "--user", "--map-root-user", "--net", "--mount"]
ADDRESSES = (f"127.2.0.{number}" for number in itertools.count(1))


class Pod(NodeProcess, CommandLine):
    """It advertises its name, and listens on `ip`."""

    def __init__(self, here, name, seeds):
        NodeProcess.__init__(self, BIN, here / f"{name}.log")
        CommandLine.__init__(self, BIN, self.ports["client"], {})
        self.name, self.ip, self.endpoint = name, next(ADDRESSES), f"{name}:{self.port}"
        (here / "node.toml").write_text('groups = 2\nmemory_share = "1/16"\nlog.segment_bytes = 1048576\n')
        self.arguments = ["--config", here / "node.toml", "--data", here / name, "--insecure-no-auth",
                          *(f"--seed={seed.name}:{seed.ports['peer']}" for seed in seeds),
                          *(f"--{port}-advertise={name}:{self.ports[port]}" for port in ("client", "peer")),
                          *(f"--{port}-listen={self.address(port)}" for port in ("http", "gateway"))]

    def restart(self):
        self.end()
        self.log_file.write_bytes(b"")
        self.launch(*self.arguments, *(f"--{port}-listen={self.ip}:{self.ports[port]}" for port in ("client", "peer")))

    def page(self, path="/readyz"):
        assert self.process.poll() is None, self.log()
        with contextlib.suppress(OSError):
            return ask(self.ports["http"], path)[1]
        return ""

    def call(self, operation, **body):
        status, answer = ask(self.ports["gateway"], "/", "POST", json.dumps(body), {"X-Amz-Target": f"DynamoDB_20120810.{operation}"})
        assert status == 200, answer

    def await_ready(self):
        eventually(lambda: f"{self.name} is ready: {self.page()}", lambda: self.page() == "ok\n", interval_s=0.1)

    def serves_once_ready(self):
        self.await_ready()
        for key in "abcdef":
            self.call("PutItem", TableName="things", Item={"k": {"S": key}})


class Case(unittest.TestCase):
    def setUp(self):
        self.here = self.enterContext(folder())
        self.server = self.enterContext(NameServer(self.here, next(ADDRESSES)))

    def pod(self, seeds=()):
        pod = Pod(self.here, f"pod{len(seeds)}.test", seeds)
        self.addCleanup(pod.kill)
        pod.restart()
        return pod

    def cluster(self):
        pods = []
        for _ in range(3):
            pods.append(self.pod(pods))
            self.server.names[pods[-1].name] = pods[-1].ip
            pods[-1].await_ready()
        self.settle(pods)
        pods[0].fastpath("--timeout=60", "table", "create", "things", "--partition-key", "k:S")
        return pods

    def settle(self, pods):
        pods[0].fastpath("--timeout=60", "cluster", "wait", "--nodes=3")


class Nodes(Case):
    def test_a_gateway_reaches_its_own_node_without_its_name(self):
        pod = self.pod()
        pod.await_ready()
        pod.call("ListTables")
        eventually("the cause", lambda: "cannot look up pod0.test: no such host" in pod.run("--timeout=0.5", "table", "list").stderr)

    def test_nodes_rejoin_while_the_first_name_server_is_dead_and_keep_the_last_addresses(self):
        pods = self.cluster()
        self.server.set_first_dead(True)
        pods[2].restart()
        pods[2].serves_once_ready()
        self.assertIn("cannot look up pod0.test: the name server has not answered yet", pods[2].log())
        self.assertNotIn("cannot look up", pods[0].run("cluster", "status").stderr)
        self.server.set_first_dead(False)
        self.server.failing = True
        pods[1].kill()
        cause = "Connection refused (at the last known address of pod1.test, because the name server is down or has failed)"
        eventually(cause, lambda: cause in pods[0].log())
        self.server.names.clear()
        self.server.failing = False
        eventually("the address is forgotten", lambda: "cannot look up pod1.test: no such host" in pods[0].log())

    def test_no_other_node_restarts_while_one_follows_but_cannot_answer(self):
        pods = self.cluster()
        self.server.failing = True
        pods[2].restart()
        pods[0].endpoint = f"{pods[0].ip}:{pods[0].port}"
        pods[0].variables["FASTPATH_ADDRESSES"] = ",".join(f"{pod.name}:{pod.port}={pod.ip}:{pod.port}" for pod in pods)
        self.settle(pods)
        check = ("cluster", "rolling-restart", "--dry-run")
        self.assertNotEqual(pods[0].run("--timeout=2", *check).returncode, 0)
        self.server.failing = False
        pods[0].fastpath("--timeout=60", *check)


class Rollout(Case):
    def test_a_pod_is_not_ready_before_the_others_know_its_new_address(self):
        pods = self.cluster()
        for pod in reversed(pods):
            self.settle(pods)
            pod.ip = next(ADDRESSES)
            pod.restart()
            eventually("it has learned of all leaders", lambda: "fastpathd ready" in pod.log())
            for path in ("/readyz", "/health", "/healthz/region"):
                self.assertNotEqual(pod.page(path), "ok\n")
            eventually("the cause", lambda: "this node follows no group yet" in pod.page())
            pods[pods.index(pod) - 1].serves_once_ready()
            self.server.names[pod.name] = pod.ip
            pod.serves_once_ready()

    def test_a_dial_to_a_silent_address_goes_on_to_the_new_one(self):
        pods = self.cluster()
        pods[1].kill()
        pods[2].kill()
        # A listener whose queue is full drops packets, as the address of a deleted pod does.
        silent = (next(ADDRESSES), pods[0].ports["peer"])
        self.enterContext(socket.create_server(silent, backlog=0))
        self.enterContext(socket.create_connection(silent))

        def needs_one_dial():
            self.server.names[pods[0].name] = silent[0]
            pods[2].restart()
            eventually("it dials", lambda: subprocess.check_output(["ss", "-Htn", "state", "syn-sent", "dst", silent[0]]))
            self.server.names[pods[0].name] = pods[0].ip
            pods[2].await_ready()
            return "peer_lost node=1" not in pods[2].log()
        eventually("no dial times out", needs_one_dial)  # On a busy machine, one may.


class OtherServers(Case):
    def expect_calls(self, command, **variables):
        """The command calls server.test:9000 in spite of a dead first name server, and again while the second one fails."""
        self.server.names["server.test"] = next(ADDRESSES)
        listener = self.enterContext(socket.create_server((self.server.names["server.test"], 9000)))
        listener.settimeout(TIMEOUT_S)
        self.server.set_first_dead(True)
        process = self.enterContext(subprocess.Popen(["setpriv", "--pdeathsig=KILL", *command], env={**os.environ, **variables}))
        self.addCleanup(process.kill)
        for _ in range(3):
            with listener.accept()[0]:
                self.server.set_first_dead(False)
                self.server.failing = True

    def list_backups(self, **variables):
        self.expect_calls([BIN / "fastpath", "backup", "list", "s3://bucket/backups"], AWS_EC2_METADATA_DISABLED="true",
                          AWS_ACCESS_KEY_ID="id", AWS_SECRET_ACCESS_KEY="secret", AWS_REGION="here", **variables)

    def test_s3(self):
        self.list_backups(AWS_ENDPOINT_URL_S3="http://server.test:9000")

    def test_a_later_source_of_names_does_not_hide_that_the_server_fails(self):
        (self.here / "nsswitch.conf").write_text("passwd: files\nhosts: dns files\n")
        self.test_s3()

    def test_a_proxy(self):
        self.list_backups(AWS_ENDPOINT_URL_S3="https://only-the-proxy-knows.test", https_proxy="http://server.test:9000")

    def test_postgresql(self):
        pod = self.pod()
        pod.await_ready()
        (self.here / "pair.toml").write_text(f'''
            postgres.url = "host=127.0.0.1,server.test port=9001,9000 dbname=shop user=pair sslmode=disable gssencmode=disable"
            fastpath.endpoints = ["{pod.ip}:{pod.port}"]
            [[mapping]]
            name = "things"
            from = "public.things"
            key.id = "{{id}}"''')
        self.expect_calls([BIN / "fastpath-pair", "run", "--config", self.here / "pair.toml"])


class Drivers(Case):
    def expect_last_address(self, *command):
        """For each line of its input, the command prints the address of server.test, or "none"."""
        def address():
            print(file=process.stdin, flush=True)
            return process.stdout.readline().strip()

        (self.here / "nsswitch.conf").write_text("passwd: files\nhosts: dns files\n")
        ip = self.server.names["server.test"] = next(ADDRESSES)
        process = self.enterContext(subprocess.Popen(command, cwd=ROOT / "client/drivers", text=True,
                                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        for self.server.failing in (False, True, True, False):
            self.assertEqual(address(), ip)
        self.server.names.clear()
        eventually("a name that is gone has no last address", lambda: address() == "none")

    def test_node(self):
        self.expect_last_address("node", "-e", """
            const name = new (require('./node/wire/names').Name)([]);
            process.stdin.on('data', () => name.lookup('server.test', {}, (error, ip) => console.log(ip || 'none')));""")

    def test_python(self):
        self.expect_last_address(sys.executable, "-Buc", """if True:
            import sys
            sys.path.append("python/fastpath_driver")
            import _names
            name = _names.Name()
            for _ in sys.stdin:
                try:
                    print(*name.addresses("server.test", 0))
                except OSError:
                    print("none")""")


def main():
    if "FASTPATH_OWN_NETWORK" not in os.environ:
        if subprocess.run([*UNSHARE, "mount", "--bind", ".", "."], check=False).returncode:
            print("skipped: it needs user namespaces")
            sys.exit(77)
        variables = {name: value for name, value in os.environ.items() if not name.startswith("AWS_") and "proxy" not in name.lower()}
        variables.update(FASTPATH_OWN_NETWORK="1", PATH=f"{os.environ['PATH']}:/usr/sbin:/sbin")
        os.execvpe("unshare", [*UNSHARE, sys.executable, "-B", *sys.argv], variables)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    unittest.main(warnings="ignore")


if __name__ == "__main__":
    main()
