"""The last lines of a run: its features, and the commands that repeat its failures."""

import os
import re
from pathlib import Path

from suites import REST, SHORT, ShortList, Suite

FILTERS = ("GTEST_FILTER", "FASTPATH_ONLY", "FASTPATH_EXCEPT", "FASTPATH_SEED", "FASTPATH_SEEDS", "FASTPATH_PARTS", "FASTPATH_WORKLOAD")
ALL_ADDS = """./tests/run --all adds {} suites, and the other tests of these: unit tests, simulations of whole clusters, bad disks and
networks, S3, Terraform, the JavaScript SDK, the console in a browser, PostgreSQL 18, the packages and the linters."""


def say_features(short: ShortList, passed: set[str], others: int) -> None:
    print()
    for feature, names in short.features.items():
        failed = [name for name in dict.fromkeys(names) if name not in passed]
        print(f"  FAILED  {feature} ({', '.join(failed)})" if failed else f"  passed  {feature}")
    print("\n" + ALL_ADDS.format(others))


def say_filters() -> None:
    if names := [name for name in FILTERS if os.environ.get(name)]:
        print(f"\nSuites may have run only in part, because the environment has {', '.join(names)}.")


def replay_of(output: str) -> list[str]:
    """The last seed that a suite has printed."""
    replay = "".join(re.findall(r"\bFASTPATH_SEED=\d+(?: FASTPATH_PARTS=\S+)?", output)[-1:]).split()
    return [*replay, "FASTPATH_ALL_PAIRS=0"] if len(replay) > 1 else replay  # sim_random refuses both together.


def repeating_command(command: str, suite: Suite) -> str:
    part = {SHORT: ["--short"], REST: ["--rest"]}.get(suite.part, [])
    return " ".join([*suite.replay, command, *part, *["--strict"] * suite.strict, f"'^{suite.name}$'"])


def say_failures(command: str, failed: list[Suite], logs: Path) -> None:
    print(f"\nFAILED: {', '.join(suite.name for suite in failed)}\nThe output is in {logs}. To repeat:")
    for suite in failed:
        print("  " + repeating_command(command, suite))
    if len(failed) > 1:
        print(f"  {command} --failed")
