"""Version 2 of AWS's CLI, which `tests/run --long` installs for the suites that need the kind `awscli`."""

import unittest

import effort
import node

FOLDER = node.ROOT / ".build/awscli/bin"

# Marks a test or a class that runs it.
needed = unittest.skipUnless(effort.LONG and (FOLDER / "aws").exists(), "AWS's CLI is not installed" if effort.LONG else effort.ONLY_LONG)
