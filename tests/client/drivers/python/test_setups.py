"""Runs the programs of setups.py against a real node. The README lists them."""

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

from support import PACKAGE, PATIENCE_S, ROOT, DriverTest, effort, node

PROGRAM = pathlib.Path(__file__).with_name("setups.py")
SETUPS = ROOT / ".build/python-setups"


class SetupTest(DriverTest):
    python = sys.executable

    def expect_success(self, *words, **variables):
        keys = dict(zip(("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"), node().key))
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("DD_", "SENTRY_", "OTEL_"))}
        done = subprocess.run(words, env=inherited | keys | {"PYTHONPATH": str(PACKAGE)} | variables, capture_output=True, text=True,
                              timeout=20 * PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def check(self, *names, flags=(), **variables):
        for name in names:
            with self.subTest(name):
                self.expect_success(self.python, "-B", "-s", *flags, PROGRAM, name, node().url, node().table(), **variables)


class Newest(SetupTest):
    def test_sentry(self):
        self.check("sentry")

    def test_xray(self):
        self.check("xray", "xray_beside_pynamodb")

    def test_vcr(self):
        self.check("vcr")

    @effort.only_long
    def test_the_sdks_new_retries(self):
        self.check("frozen", AWS_NEW_RETRIES_2026="true")


@effort.only_long
@unittest.skipUnless((SETUPS / "installed").exists() or not effort.LONG, "there is no Python 3.10; tests/run installs it with micromamba")
class Long(SetupTest):
    python = SETUPS / "bin/python"

    def test_datadog(self):
        self.check("datadog")

    def test_moto(self):
        self.check("moto")

    def test_green_threads(self):
        self.check("gevent", "gevent_without_threads", "gevent_after_a_fork", "eventlet", "eventlet_without_threads")

    def test_a_zipped_and_optimised_package(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.check("frozen", flags=["-OO"], PYTHONPATH=shutil.make_archive(f"{folder}/driver", "zip", PACKAGE))

    def test_pyinstaller(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        unused = [f"--exclude-module={name}" for name in ("moto", "ddtrace", "aws_xray_sdk", "gevent", "eventlet", "cryptography")]
        self.expect_success(self.python, "-B", "-s", "-m", "PyInstaller", *unused, "--paths", PACKAGE, "--distpath", folder,
                            "--workpath", f"{folder}/work", "--specpath", folder, PROGRAM, PYINSTALLER_CONFIG_DIR=folder)
        self.expect_success(f"{folder}/setups/setups", "frozen", node().url, node().table(), PYTHONPATH="")
