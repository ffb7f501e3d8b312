"""Runs ctest, shows its progress, and tells how each suite has ended."""

import collections
import os
import re
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

OUTPUT = re.compile(r"(\d+): ")
ENDED = re.compile(r" *\d+/\d+ Test +#(\d+): (\S+) \.* *\**(\w+)(?:.*?([\d.]+) sec$)?")
PASSED, SKIPPED = "Passed", "Skipped"


def endings(folder: Path, jobs: str) -> Iterator[tuple[str, str, float, str]]:
    """Yields a suite's name, ctest's word for its end, its seconds, and its output. The output of a failure is also printed."""
    outputs: dict[str, list[str]] = collections.defaultdict(list)
    in_summary = False
    with subprocess.Popen(["ctest", f"-j{jobs}", "--verbose", "--no-label-summary"], cwd=folder, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL, process_group=0) as ctest:
        try:
            for line in (each.decode(errors="replace") for each in ctest.stdout or ()):
                if begins := OUTPUT.match(line):
                    outputs[begins[1]].append(line[begins.end():])
                elif ended := ENDED.match(line):
                    output = re.split(r"Test timeout computed to be: .*\n", "".join(outputs.pop(ended[1], [])), maxsplit=1)[-1]
                    print(line if ended[3] in (PASSED, SKIPPED) else line + output, end="", flush=True)
                    yield ended[2], ended[3], float(ended[4] or 0), output
                else:
                    in_summary = (in_summary or "% tests passed" in line) and not line.startswith("Errors while")
                    if in_summary or re.match(r" +Start +\d+:|CMake Error|Unable to find", line):
                        print(line, end="", flush=True)
        except BaseException:
            os.killpg(ctest.pid, signal.SIGTERM)
            raise
