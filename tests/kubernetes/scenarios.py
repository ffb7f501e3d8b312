"""Runs scenarios on the Kubernetes that KUBECONFIG names, each in a new namespace. with-kubernetes and with-kind make one.

    scenarios.py LOGS [NAME]

NAME is a regular expression. FASTPATH_KEEP=1 keeps the namespace of a failed scenario.
"""

import concurrent.futures
import os
import pathlib
import re
import sys
import time
import traceback

import chart_scenarios
import manifest_scenarios
import program_scenarios
import volume_scenarios
from namespace import Namespace

AT_ONCE = int(os.environ.get("CTEST_PARALLEL_LEVEL") or 4)  # They mostly wait.


def passes(scenario):
    began, file = time.monotonic(), pathlib.Path(sys.argv[1], f"{scenario.__name__}.log")
    try:
        with file.open("w") as log, Namespace(scenario.__name__, log) as space:
            scenario(space)
    except Exception:
        print(f"FAILED {scenario.__name__}: see {file}\n{traceback.format_exc()}", flush=True)
        return False
    print(f"passed {scenario.__name__} ({time.monotonic() - began:.0f} s)", flush=True)
    return True


every = [scenario for module in (manifest_scenarios, volume_scenarios, program_scenarios, chart_scenarios) for scenario in module.SCENARIOS]
if not (chosen := [scenario for scenario in every if re.search("".join(sys.argv[2:]), scenario.__name__)]):
    sys.exit("\n  ".join(["no scenario matches; there are:", *(scenario.__name__ for scenario in every)]))
with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
    sys.exit(0 if all(list(pool.map(passes, chosen))) else 1)
