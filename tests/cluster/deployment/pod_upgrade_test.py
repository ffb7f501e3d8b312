"""The manifest's pods go from release 0.2 to today's programs, back, and forward for good, by the commands of UPGRADING.md.

It changes the manifest in pods.py, so it cannot share a process with the other scenarios.
"""

import json
import os
import pathlib
import re
import unittest

import pods
from place import BIN, Place, blocks_of, effort

OLD = os.environ.get("FASTPATH_RELEASE_25", "")
HOLD, INSTALL, OLD_PROBE, FINAL = blocks_of("UPGRADING.md", "In Kubernetes")
# It runs commands in pods, and prints the changes of the StatefulSet.
KUBECTL = """kubectl() {
  case $* in
    'get pods -l app=fastpath -o name') printf 'pod/%s\\n' fastpath-? ;;
    'exec pod/'*' -- '*) (export DATA="$PWD/${2#pod/}/data" && shift 3 && "$@") ;;
    'set image statefulset/fastpath fastpathd='*) echo "image ${4#*=}" ;;
    'patch statefulset/fastpath --type json --patch '*) echo "patch $6" ;;
    'rollout restart statefulset/fastpath') echo 'restart all' ;;
    'rollout status statefulset/fastpath') ;;
    *) return 2 ;;
  esac
}
"""


def patch_manifest(changes):
    for change in changes:
        *parents, name = change["path"].split("/")[1:]
        part = pods.SET
        for parent in parents:
            part = part[int(parent) if parent.isdigit() else parent]
        assert change["op"] == "replace" and name in part, change
        part[name] = change["value"]


@effort.only_long
class Upgrade(unittest.TestCase):
    def follow(self, commands, **variables):
        for line in self.place.sh(KUBECTL + commands, **variables).splitlines():
            verb, value = line.split(" ", 1)
            if verb == "image":
                self.place.sh('ln -sf "$IMAGE/fastpathd" image', IMAGE=value)
            elif verb == "patch":
                patch_manifest(json.loads(value))
            for pod in reversed(self.pods):
                pod.stop()
                pod.start()
                pod.wait_for()

    def expect(self, image, held):
        for pod in self.pods:
            self.assertTrue(pathlib.Path(image, "fastpathd").samefile(f"/proc/{pod.process.pid}/exe"))
        if held is not None:
            pods.eventually(f"all hold {held}", lambda: {node.get("held_version", 0) for node in self.place.status()["nodes"]} == {held})
        self.place.write()
        self.place.check_ledger()

    def test_there_and_back_and_there_for_good(self):
        if not OLD:
            self.skipTest("this checkout lacks the release with command version 25")
        self.place, self.pods = self.enterContext(Place()), []
        (self.place.folder / "image").mkdir()
        self.place.environment["PATH"] = f"{self.place.folder}/image:{self.place.environment['PATH']}"
        probe = pods.CONTAINER["readinessProbe"]["httpGet"]
        todays_probe = dict(probe)
        self.follow(OLD_PROBE + INSTALL, IMAGE=OLD)
        self.pods = pods.apply_manifest(self.place, 3)
        version = re.search(r"command version (\d+)", self.place.sh("fastpathd --version"))[1]

        probe.update(todays_probe)
        self.follow(HOLD + INSTALL, VERSION=version, IMAGE=str(BIN))
        self.expect(BIN, held=int(version))
        self.follow(OLD_PROBE + INSTALL, IMAGE=OLD)
        self.expect(OLD, held=None)  # That release reports no hold.
        self.follow(INSTALL, IMAGE=str(BIN))
        self.follow(FINAL)
        self.expect(BIN, held=0)


if __name__ == "__main__":
    unittest.main()
