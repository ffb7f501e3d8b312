"""Runs the JavaScript tests against a cluster of their own: run.py FOLDER

FOLDER keeps the installed packages and npm's cache, so that a second run needs no network.
FASTPATH_BIN names the folder of the built fastpathd and fastpath.
"""

import os
import pathlib
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "python"))
sys.path.insert(0, str(HERE.parents[1] / "support"))
import harness  # noqa: E402
import npm  # noqa: E402

THROUGH_DRIVER = ("document", "libraries", "operations", "retry_once", "kill_leader")  # These run a second time.


def main():
    folder = pathlib.Path(sys.argv[1]).resolve()
    npm.install(HERE, folder)
    cluster = harness.cluster()
    environment = {
        **os.environ, **cluster.settings, "NODE_PATH": str(folder / "node_modules"),
        "FASTPATH_GATEWAYS": ",".join(str(cluster.gateway_port(node)) for node in range(harness.NODES)),
        "FASTPATH_TEST_DATA": str(cluster.data), "FASTPATH_UP": str(harness.ROOT / "cluster/up")}
    # Those that kill nodes disturb what follows. Those that judge one transaction's answer come late: a
    # young cluster still moves leaders, and a transaction whose leader goes may be cancelled.
    order = ("document", "libraries", "lingering", "operations", "retry_once", "streams", "sts", "kill_leader", "kill_burst")
    tests = [HERE / f"{name}.test.js" for name in order]
    if set(tests) != set(HERE.glob("*.test.js")):
        raise SystemExit("a file of tests is in no order")
    failed = False
    for test in tests:
        for driver in ("", "1") if test.name.startswith(THROUGH_DRIVER) else ("",):
            print(f"{test.name} through {'the driver' if driver else 'the SDK'}", flush=True)
            environment["FASTPATH_THROUGH_DRIVER"] = driver
            failed |= subprocess.run(["node", "--test", test], env=environment, check=False).returncode != 0
    cluster.finish(keep_data=failed)
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
