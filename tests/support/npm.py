"""Packages of npm for tests and benchmarks in JavaScript. As a script: npm.py SOURCE FOLDER"""

import fcntl
import filecmp
import os
import pathlib
import shutil
import subprocess
import sys
import unittest

DRIVER = pathlib.Path(__file__).resolve().parents[2] / "client/drivers/node"

# Ubuntu's apt has no Chromium, only a script that installs a snap.
needs_chromium = unittest.skipUnless(shutil.which("chromium"), "chromium is not on PATH")


def install(source, folder):
    """Installs the packages of `source`/package-lock.json into `folder`; the source tree stays as it is.

    It also links the checkout's driver there, as the package fastpath-driver.
    """
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / "lock", "wb") as lock:  # Suites that run side by side may share the folder.
        fcntl.flock(lock, fcntl.LOCK_EX)
        _install(source, folder)
        link = folder / "node_modules/fastpath-driver"
        if link.resolve() != DRIVER:
            link.unlink(missing_ok=True)
            link.symlink_to(DRIVER)


def install_for_browser(source, folder):
    """Also provides person.js. It is replaced in one step, because another suite may be reading it."""
    install(source, folder)
    pathlib.Path(shutil.copy(pathlib.Path(__file__).with_name("person.js"), folder / f"person.{os.getpid()}")).replace(folder / "person.js")


def _install(source, folder):
    installed = folder / "node_modules" / "package-lock.json"
    wanted = source / "package-lock.json"
    if installed.exists() and filecmp.cmp(installed, wanted, shallow=False):
        return
    for name in ("package.json", "package-lock.json"):
        shutil.copy(source / name, folder)
    subprocess.run(["npm", "ci", "--cache", folder / "npm_cache", "--prefer-offline", "--no-audit", "--no-fund",
                    "--ignore-scripts"], cwd=folder, check=True)
    shutil.copy(wanted, installed)


if __name__ == "__main__":
    install(*map(pathlib.Path, sys.argv[1:]))
