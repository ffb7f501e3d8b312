"""How much a test repeats. `tests/run --long` sets FASTPATH_LONG. effort.h is the same for C++."""

import os
import time
import unittest

LONG = bool(os.environ.get("FASTPATH_LONG"))
ONLY_LONG = "only with --long"

only_long = unittest.skipUnless(LONG, ONLY_LONG)  # For a test that only varies another one.


def amount(usual, in_long_run):
    """Chooses a number of seeds or rounds, or a size."""
    return in_long_run if LONG else usual


def turns(ended, pause_s):
    """The turns of a background load, until `ended()`. The pause leaves the processors to other suites; a long run has none."""
    while not ended():
        yield
        time.sleep(amount(pause_s, 0))
