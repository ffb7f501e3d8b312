"""run.py [--newest] [--hooked] MODULE...: runs these tests with Debian's boto3, or with the newest of conda-forge.

With --hooked, every client has a hook, so the driver lies beneath botocore.
"""

import os
import pathlib
import sys
import unittest

NEWEST = pathlib.Path(__file__).resolve().parents[4] / ".build/python-newest"

if sys.argv[1] == "--newest":
    if not (NEWEST / "installed").exists():
        print("skipped: there is no newest boto3; tests/run installs it if micromamba is on PATH")
        sys.exit(77)
    os.execv(NEWEST / "bin/python", [NEWEST / "bin/python", "-B", "-s", __file__, *sys.argv[2:]])

import support  # noqa: E402

print(f"boto3 {support.boto3.__version__}, FASTPATH_SEED={support.SEED}", flush=True)
unittest.main(module=None, argv=[word for word in sys.argv if word != "--hooked"], warnings="ignore")
