"""client/drivers/build makes both packages, and the wheel works outside the checkout."""

import os
import pathlib
import shutil
import subprocess
import sys
import tarfile
import tempfile

from support import PACKAGE, ROOT, DriverTest

PROGRAM = """
import sys, boto3, fastpath_driver
db = fastpath_driver.accelerate(boto3.client("dynamodb", endpoint_url=sys.argv[1]), required=True)
list(db.get_paginator("scan").paginate(TableName="things"))
print(fastpath_driver.__file__, fastpath_driver.status(db).calls.accelerated)
"""
TYPED = """
from fastpath_driver import Cache, accelerate, status
class Client: ...
client: Client = accelerate(Client(), cache={"things": Cache(1)})
count: int = status(client).calls.cached
accelerate(client, cache={"things": 1})  # type: ignore[dict-item]
"""


class Package(DriverTest):
    def setUp(self):
        super().setUp()
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.site = self.folder / "site"

    def command(self, *words):
        environment = os.environ | {"PYTHONPATH": str(self.site), "GIT_CONFIG_GLOBAL": os.devnull}
        done = subprocess.run(words, cwd=self.folder, env=environment, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def install_and_call(self, source):
        """The program ends by itself, although its connection is open."""
        self.command(sys.executable, "-m", "pip", "install", "--no-index", "--no-deps", "--no-build-isolation", "--no-cache-dir",
                     "--target", self.site, source)
        self.assertEqual(self.command(sys.executable, "-c", PROGRAM, self.server.url), f"{self.site}/fastpath_driver/__init__.py 1\n")
        self.assertTrue((self.site / "fastpath_driver/py.typed").exists())

    def test_the_built_packages(self):
        npm, wheel = self.command(ROOT / "client/drivers/build", "--out", "new folder").splitlines()
        with tarfile.open(self.folder / npm) as archive:
            self.assertIn("package/package.json", archive.getnames())
        self.install_and_call(wheel)
        self.command(sys.executable, "-m", "mypy", "--strict", "--python-version", "3.10", "-c", TYPED)

    def test_a_git_url(self):
        shutil.copytree(PACKAGE, self.folder / "repository" / PACKAGE.relative_to(ROOT))
        for words in ("init", "add .", "-c user.name=test -c user.email=test@example.com commit -m test"):
            self.command("git", "-C", "repository", *words.split())
        self.install_and_call(f"git+file://{self.folder}/repository#subdirectory=client/drivers/python")
