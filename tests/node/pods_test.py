"""Nodes with the variables of a pod: they are ready only with their data, and a copied volume calls nobody.

FASTPATH_LAST_RELEASE may name the programs of the last release.
"""

import contextlib
import hashlib
import http.server
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import threading
import unittest

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import effort  # noqa: E402
from node import TIMEOUT_S, CommandLine, NodeProcess, ask, eventually, folder, free_ports  # noqa: E402

BIN = pathlib.Path(os.environ["FASTPATH_BIN"])
RELEASE = os.environ.get("FASTPATH_LAST_RELEASE", "")
SWITCHES = {"FASTPATH_READY_WITH_DATA": "1", "FASTPATH_PIN_ADDRESS": "1"}
GROUPS = 4


class Pod(NodeProcess, CommandLine):
    """The node `ordinal` of a StatefulSet. Its peer address is 127.0.SITE.ORDINAL+1, so a site stands for a namespace."""

    def __init__(self, here, site, ordinal, peer_port, seeds):
        self.data = here / f"site{site}-pod{ordinal}"
        NodeProcess.__init__(self, BIN, self.data.with_suffix(".log"))
        CommandLine.__init__(self, BIN, self.ports["client"], {})
        self.peer = f"127.0.{site}.{ordinal + 1}:{peer_port}"
        self.flags = ["--seed", ",".join(f"127.0.{site}.{each + 1}:{peer_port}" for each in range(seeds)),
                      *(["--bootstrap", f"--groups={GROUPS}"] if ordinal == 0 else [])]

    def start(self, *flags, **variables):
        config = self.data.with_suffix(".toml")
        config.write_text("[log]\nsegment_bytes = 1048576\n")
        self.launch("--data", self.data, "--config", config, f"--peer-listen={self.peer}", *self.flags, *flags,
                    *(f"--{name}-listen={self.address(name)}" for name in ("client", "http", "gateway")),
                    **{"FASTPATH_MEMORY_SHARE": "1/16", **SWITCHES, **variables})
        return self

    def lose_volume(self):
        self.kill()
        shutil.rmtree(self.data)

    def readiness(self):
        assert self.process.poll() is None, self.log()
        with contextlib.suppress(OSError):
            return "{} {}".format(*ask(self.ports["http"], "/readyz")).strip()
        return ""

    def says(self, words):
        eventually(lambda: f"{words!r}, but {self.readiness()!r}\n{self.log()[-2000:]}", lambda: words in self.readiness())

    def gets_ready(self):
        self.says("200 ok")

    def status(self):
        return json.loads(ask(self.ports["http"], "/status")[1])

    def indexes(self, name):
        """{group: its "applied" or "commit" index}, of the sound voters here."""
        return {each["group"]: int(each[name]) for each in self.status()["replicas"]
                if each["role"] != "learner" and not each["failure"] and not each["forgotten"]}

    def refusal(self, *flags, **variables):
        self.log_file.write_text("")
        code = self.start(*flags, **variables).process.wait(TIMEOUT_S)
        assert code == 2, self.log()
        return self.log()

    def files(self):
        return {file: hashlib.sha256(file.read_bytes()).digest() for file in self.data.rglob("*") if file.is_file()}


class Pods(unittest.TestCase):
    def setUp(self):
        self.here, self.peer_port, self.written = self.enterContext(folder()), free_ports(1), 0

    def site(self, number, count=3, seeds=3):
        pods = [Pod(self.here, number, ordinal, self.peer_port, seeds) for ordinal in range(count)]
        for pod in pods:
            self.addCleanup(pod.kill)
        return pods

    def begin(self, pods, *flags):
        for ordinal, pod in enumerate(pods):
            pod.start(*(flag.format(ordinal) for flag in flags))
        for pod in reversed(pods):
            pod.gets_ready()
        pods[0].fastpath("--timeout", "60", "table", "create", "orders", "--partition-key", "id:N")
        self.write(pods[0])
        return pods

    def write(self, pod, count=500):
        lines = "".join(json.dumps({"id": self.written + each, "text": os.urandom(2000).hex()}) + "\n" for each in range(count))
        done = pod.run("--timeout", "60", "import", "--quiet", "orders", "-", text=lines)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.written += count

    def assert_has_items(self, pod):
        self.assertEqual(len(pod.fastpath("--timeout", "60", "export", "--quiet", "orders", "-").splitlines()), self.written)

    def returns_with_data(self, pod, witness, *flags):
        """Starts the pod. When it is first ready, it must have all that the witness knew to be committed."""
        committed = witness.indexes("commit")
        pod.start(*flags).gets_ready()
        applied = pod.indexes("applied")
        self.assertEqual({group: applied.get(group) for group, index in committed.items() if applied.get(group, 0) < index}, {})

    def copy(self, pods, to):
        for pod, clone in zip(pods, to):
            shutil.copytree(pod.data, clone.data, ignore=shutil.ignore_patterns("*.ballast"))


class Readiness(Pods):
    def test_machines_are_replaced_as_fast_as_they_get_ready(self):
        pods = self.begin(self.site(1))
        self.assertEqual([len(pod.indexes("applied")) for pod in pods], [GROUPS + 1] * 3)
        cluster = pods[0].status()["cluster_id"]
        pods[0].fastpath("cluster", "balance", "--pause")
        for ordinal, pod in enumerate(pods):
            pod.lose_volume()
            self.returns_with_data(pod, pods[ordinal - 1])
        self.assert_has_items(pods[0])
        self.assertEqual(pods[0].status()["cluster_id"], cluster)

    @effort.only_long
    def test_a_pod_that_cannot_take_the_lost_replicas_stays_unready_but_no_survivor(self):
        pods = self.begin(self.site(1), "--strict-zones", "--zone=z{}")
        pods[2].lose_volume()
        for _ in range(2):
            pods[2].start("--strict-zones", "--zone=z0").says("has not replaced the lost replica")
            self.assertEqual(ask(pods[2].ports["gateway"], "/readyz")[0], 503)
            pods[2].kill()
        pods[1].kill()
        self.returns_with_data(pods[1], pods[0], "--strict-zones", "--zone=z1")
        pods[2].lose_volume()
        self.returns_with_data(pods[2], pods[0], "--strict-zones", "--zone=z2")

    def test_a_pod_that_is_behind_or_rolled_back_catches_up_first(self):
        pods = self.begin(self.site(1))
        snapshot = self.site(2, 1)
        pods[2].kill()
        self.copy(pods[2:], snapshot)
        self.write(pods[0], 3000)
        self.returns_with_data(pods[2], pods[0])
        self.write(pods[0])
        pods[2].lose_volume()
        self.copy(snapshot, pods[2:])
        self.returns_with_data(pods[2], pods[0])
        self.assertIn("older_disk", pods[2].log())

    def test_pod_0_with_an_empty_volume_waits_for_the_others(self):
        pods = self.site(1)
        pods[0].start().says("waits to join a cluster")
        self.assertEqual(pods[0].status()["node"], 0)


@effort.only_long
class MoreReadiness(Pods):
    def test_a_full_restart_and_one_without_a_dead_pod(self):
        pods = self.begin(self.site(1))
        for returning in (pods, pods[:2]):
            for pod in pods:
                pod.kill()
            for pod in returning:
                pod.start()
            for pod in returning:
                pod.gets_ready()

    def test_added_drained_and_replaced_pods_amid_splits(self):
        pods = self.site(1, 5)
        self.begin(pods[:3])
        for pod in pods[3:]:
            pod.start().gets_ready()
        pods[0].fastpath("--timeout", "120", "cluster", "drain", pods[4].endpoint)
        pods[4].end()
        pods[4].start().gets_ready()
        lost = pods[1].status()["node"]
        pods[0].fastpath("cluster", "split", "--all", "--no-wait")
        pods[1].lose_volume()
        pods[1].start().gets_ready()
        status = json.loads(eventually("the status", lambda: pods[1].run("--json", "cluster", "status").stdout))
        self.assertNotIn(lost, [replica["node"] for group in status["groups"] for replica in group["replicas"]])
        self.assert_has_items(pods[1])

    def test_a_higher_replication_factor_rolls_out(self):
        pods = self.begin(self.site(1), "--replication-factor=1")
        for pod in reversed(pods):
            pod.end()
            pod.start("--replication-factor=3").gets_ready()

    @unittest.skipUnless(RELEASE, "FASTPATH_LAST_RELEASE is not set")
    def test_beside_the_last_release_and_back(self):
        pods = self.site(1)
        for pod in pods:
            pod.program = pathlib.Path(RELEASE) / "fastpathd"
        self.begin(pods)[0].fastpath("--timeout", "60", "cluster", "wait", "--nodes", "3")
        held = pods[0].status()["replicas"][0]["command_version"]
        pods[2].end()
        clone = self.site(2)[2:]
        self.copy(pods[2:], clone)
        self.assertIn(pods[2].peer, clone[0].refusal())
        pods[2].program = BIN / "fastpathd"
        for lost in (False, True):
            if lost:
                pods[2].lose_volume()
            pods[2].data.mkdir(exist_ok=True)
            (pods[2].data / "HOLD_VERSION").write_text(f"{held}\n")
            self.write(pods[0])
            self.returns_with_data(pods[2], pods[0])
        pods[2].end()
        pods[2].program = pods[0].program
        pods[2].start().gets_ready()
        self.assert_has_items(pods[2])


class Clones(Pods):
    def test_a_clone_stays_out_and_a_move_must_name_both_places(self):
        production, staging, moved = self.begin(self.site(1)), self.site(2), self.site(3)
        cluster = production[0].status()["cluster_id"]
        production[2].end()
        self.copy(production[2:], staging[2:])
        before = staging[2].files()
        self.assertRegex(staging[2].refusal(), f"belongs to the node at {production[2].peer},.*`fastpathd recover`")
        self.assertEqual(staging[2].files(), before)
        self.assertNotIn(staging[2].peer, production[0].run("--json", "cluster", "status").stdout)

        for pod in production:
            pod.end()
        self.copy(production, moved)
        move = {"FASTPATH_MOVED_FROM": f"127.0.1.*:{self.peer_port}=127.0.3.*:{self.peer_port}"}
        for pod in moved:
            pod.start(**move)
        for pod in moved:
            pod.gets_ready()
        self.assertEqual(moved[0].status()["cluster_id"], cluster)
        self.write(moved[0])
        moved[1].end()
        self.copy(moved[1:2], staging[1:2])
        self.assertIn(moved[1].peer, staging[1].refusal(**move))
        self.assertIn(production[2].peer, staging[2].refusal(**move))
        moved[1].start().gets_ready()
        self.assert_has_items(moved[1])

    def test_a_recovered_clone_is_a_cluster_of_its_own(self):
        original, staging = self.begin(self.site(1, 1, seeds=1)), self.site(2, 2, seeds=2)
        cluster = original[0].status()["cluster_id"]
        original[0].kill()
        self.copy(original, staging)
        staging[1].start()
        self.assertIn("fastpathd recover", staging[0].refusal())
        staging[1].says("waits to join a cluster")
        old = staging[0].data / "old"
        old.mkdir()
        for part in ("engine", "log"):
            (staging[0].data / part).rename(old / part)
        staging[0].launch("recover", "--from", old, "--data", staging[0].data)
        self.assertEqual(staging[0].process.wait(TIMEOUT_S), 0, staging[0].log())
        staging[0].start()
        staging[1].gets_ready()
        self.assertNotEqual(staging[1].status()["cluster_id"], cluster)
        self.assertEqual(len(staging[1].indexes("applied")), GROUPS + 1)
        self.assert_has_items(staging[1])
        staging[0].kill()
        self.assertIn(staging[0].peer, staging[0].refusal("--peer-advertise=127.0.9.9:1"))

    def test_the_refusal_names_the_value_for_all_pods_and_wrong_values_are_refused(self):
        pod = self.site(1, 1)[0]
        pod.flags = []
        pod.start("--peer-advertise=db-12.db.old.invalid:7401").gets_ready()
        pod.end()
        for name, value in (("db-12.db.new.invalid:7401", "db-*.db.old.invalid:7401=db-*.db.new.invalid:7401"),
                            ("db-2.db.old.invalid:7401", "db-12.db.old.invalid:7401=db-2.db.old.invalid:7401")):
            told = pod.refusal(f"--peer-advertise={name}", FASTPATH_MOVED_FROM="*=*")
            self.assertEqual(re.search(r'set FASTPATH_MOVED_FROM=(.*)"', told)[1], value)
        for value in ("1", "a=", "a*=b", "**=**", "a=b=c"):
            self.assertIn("FASTPATH_MOVED_FROM must be", pod.refusal(FASTPATH_MOVED_FROM=value))
        for name in SWITCHES:
            self.assertIn(f"{name} must be 1 or 0", pod.refusal(**{name: "true"}))

    def test_without_the_pin_a_node_may_change_its_address(self):
        pod = self.site(1, 1)[0]
        pod.flags = []
        pod.start().gets_ready()
        pod.end()
        pod.peer = pod.peer.replace("127.0.1.", "127.0.2.")
        pod.start(FASTPATH_PIN_ADDRESS="0").gets_ready()


class OneBucket(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        code, body = 200, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>"
        if "Credential=right/" not in self.headers["Authorization"]:
            code, body = 403, "<Error><Code>InvalidAccessKeyId</Code></Error>"
        elif not self.path.startswith("/backups"):
            code, body = 404, "<Error><Code>NoSuchBucket</Code></Error>"
        self.send_response(code)
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_):
        pass


class Remotes(Pods):
    def key(self, name):
        file = self.here / name
        file.write_text(f"{name} {hashlib.sha1(name.encode()).hexdigest()}\n")
        file.chmod(0o600)
        return file

    def expect(self, config, fault):
        (self.here / "toml").write_text(config)
        for switch, words in (("1", fault), ("0", "")):
            done = subprocess.run([BIN / "fastpathd", "check", "--config", self.here / "toml", "--data", self.here / "data"],
                                  env={"FASTPATH_CHECK_REMOTES": switch}, capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, int(bool(words)), done.stderr)
            self.assertIn(words, done.stderr)

    def test_the_check_finds_a_wrong_bucket_or_key(self):
        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), OneBucket))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        for bucket, key, fault in (("backups", "right", ""), ("other", "right", "NoSuchBucket"), ("backups", "wrong", "InvalidAccess")):
            self.expect(f'backup.folder = "s3://{bucket}/a"\ns3.endpoint = "http://127.0.0.1:{server.server_port}"\n'
                        f's3.credentials_file = "{self.key(key)}"', fault)

    def test_the_check_finds_a_wrong_region_or_key(self):
        west = self.site(1, 1, seeds=1)[0]
        west.start("--region=west", "--require-keys", f"--admin-key-file={self.key('right')}").gets_ready()
        for name, key, fault in (("west", "right", ""), ("north", "right", "this is the region west"), ("west", "wrong", "peers.west: ")):
            self.expect(f'region.name = "east"\n[region.peers.{name}]\nendpoints = ["{west.endpoint}"]\n'
                        f'access_key_file = "{self.key(key)}"', fault)


if __name__ == "__main__":
    unittest.main()
