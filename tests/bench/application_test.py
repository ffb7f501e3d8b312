"""bench/application with real stores. Only a long run installs and starts the peers. FASTPATH_BIN names the built programs."""

import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "bench")]
import effort  # noqa: E402
import npm  # noqa: E402
from application_parts.application_callers import Callers, Way  # noqa: E402
from node import ROOT, TIMEOUT_S, free_ports  # noqa: E402

BIN = pathlib.Path(os.environ["FASTPATH_BIN"]).resolve()
NODE_JS = ROOT / ".build/nodejs-24"
PACKAGES = ROOT / ".build/application"


@unittest.skipUnless((NODE_JS / "installed").exists(), "there is no Node.js 24; tests/run installs it if micromamba is on PATH")
class Application(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        for name in [name for name in os.environ if name.startswith("AWS_")]:
            del os.environ[name]
        os.environ.update(PATH=f"{NODE_JS}/bin:{os.environ['PATH']}", NODE_PATH=str(PACKAGES / "node_modules"),
                          AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)
        npm.install(ROOT / "bench/app", PACKAGES)

    def start_node(self) -> str:
        """Sets the node's variables for this test, and returns its endpoint."""
        node = self.enterContext(subprocess.Popen(["setpriv", "--pdeathsig=KILL", BIN / "fastpathd", "dev", "--port", "0"],
                                                  stdout=subprocess.PIPE))
        self.addCleanup(node.terminate)
        told = subprocess.check_output(["sh", "-c", 'eval "$(cat)"; env -0'], stdin=node.stdout, text=True, timeout=TIMEOUT_S)
        self.enterContext(mock.patch.dict(os.environ, (entry.split("=", 1) for entry in told.split("\0") if entry)))
        return os.environ["AWS_ENDPOINT_URL"]

    def test_the_parts_in_javascript(self) -> None:
        port = self.start_node().rpartition(":")[2]
        subprocess.run(["node", "--test", "--test-force-exit", HERE / "application.test.js"],
                       env=os.environ | {"FASTPATH_GATEWAYS": port}, check=True)

    def test_the_ledgers_add_up_until_a_row_is_lost(self) -> None:
        endpoint = self.start_node()
        callers = self.enterContext(contextlib.closing(Callers(items=300, processes=2)))
        callers.connect(Way("dynamodb", [endpoint], strong=True, client="undici"))
        callers.fill(["mix"])
        callers.begin("mix", seconds=1, rate=300)
        tally = callers.finish().tally()
        self.assertEqual((tally.stale, tally.failures["WrongAnswer"]), (0, 0))
        self.assertTrue(tally.gets)
        callers.begin("mix", seconds=3600)
        callers.stop()
        callers.finish()
        self.assertEqual(list(callers.mismatches()), [])

        subprocess.run([BIN / "fastpath", "--timeout", str(TIMEOUT_S), "item", "batch-write", 'delete proposals "0000000299"'], check=True)
        (mismatch,) = callers.mismatches()
        self.assertIn("proposals 0000000299 has 0 writes", mismatch)

    @effort.only_long
    def test_monitored_callers_in_node_keep_ledgers_too(self) -> None:
        endpoint = self.start_node()
        callers = self.enterContext(contextlib.closing(Callers(items=300, processes=1)))
        callers.connect(Way("dynamodb", [endpoint], strong=True, client="sdk"))
        callers.fill(["D"])
        for client in ("driver-otel", "driver-sentry", "driver"):
            callers.connect(Way("dynamodb", [endpoint], strong=True, client=client))
            callers.begin("D", seconds=2)
            tally = callers.finish().tally()
            self.assertEqual((bool(tally.gets), sum(tally.failures.values())), (True, 0), client)
        self.assertEqual(list(callers.mismatches()), [])

    @effort.only_long
    def test_the_types_agree(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir=PACKAGES)))  # tsc ignores NODE_PATH.
        shutil.copytree(ROOT / "bench/app", folder, dirs_exist_ok=True)
        subprocess.run(["node_modules/.bin/tsc", "--noEmit", "--checkJs", "--strict", "--noUnusedLocals", "--skipLibCheck",
                        "--module", "nodenext", "--target", "es2023", "--lib", "es2023", *folder.rglob("*.js")], cwd=PACKAGES, check=True)

    @effort.only_long
    def test_a_whole_run(self) -> None:
        tiny = "--items 500 --rate 100 --seconds 0.3 --rounds 1 --steps 1 --warmup 1".split()
        text = subprocess.check_output([ROOT / "bench/application", "--bin", BIN, "--workloads", "A B C D E F mix",
                                        "--clients", "sdk driver-strong boto3 pydriver-strong", *tiny],
                                       env=os.environ | {"FASTPATH_BENCH_PORT": str(free_ports(140))}, text=True)
        print(text)
        self.assertIn("The ledgers added up in every store.", text)
        peaks = [table.splitlines()[2:] for table in text.split("\n\n") if "full load" in table]
        self.assertEqual([len(rows) for rows in peaks], [18, 18, 18, 11, 11, 11, 18])
        for cells in (row.split(" | ") for rows in peaks for row in rows):
            self.assertRegex(cells[-2], r"^(none|\d+ Starved|\d+ TransactionCanceledException)$", cells)  # Conflicts may happen.


if __name__ == "__main__":
    unittest.main()
