"""Runs real nodes on disks that lose power, fail calls, and damage files. README.md explains the cases.

usage: storage_test.py [--list]

FASTPATH_PARTS has patterns for the names of the cases, between commas. Without it, a long run takes all cases, and any
other run takes those of ALWAYS, and some that FASTPATH_SEED chooses.
"""

import collections
import concurrent.futures
import fnmatch
import os
import random
import shutil
import sys
import time
import traceback

import cuts
import damage
import effort
import failures
import stories
from node import folder
from phases import PHASES
from stage import Stage

SEED = int(os.environ.get("FASTPATH_SEED") or random.randrange(10**9))
PARTS = [part for part in os.environ.get("FASTPATH_PARTS", "").split(",") if part]
FAMILIES = (stories, cuts, failures, damage)
SEEDED_CASES = 1  # Of each family, in each phase.
PHASES_AT_ONCE = 4  # They mostly wait.

# Each pattern must have a case that meets its fault.
ALWAYS = (
    "*:story:*",
    "writes:cut:without_syncs",
    "first_start:cut:end:nothing",
    "reads:fail:read_first_block:*:first",
    "send:fail:read_first_block:*:EIO:first",
    "fill:fail:read_first_block:data/engine/install/*:EIO:always",
    "writes:fail:sync:data/log/segment-N:*:EIO:second:cut",
    "writes:fail:sync:data/engine/MANIFEST-N:*:second",
    "erasure:fail:remove:*.sst:*:EIO:always",
    "writes:damage:data/log/segment-N:*:missing",
    "writes:damage:data/log/segment-N:*:cut_at_middle",
    "writes:damage:data/engine/MANIFEST-N:*:flipped_at_middle",
    "replicas:damage:data/engine/MANIFEST-N:*:flipped_at_middle",
)


def matches(name, patterns):
    return any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)


def chosen_cases(phase, stage):
    for family in FAMILIES:
        cases = {f"{phase}:{name}": run for name, run in family.cases(stage)}
        seeded = [] if PARTS else stage.dice(phase).sample(sorted(cases), min(len(cases), effort.amount(SEEDED_CASES, len(cases))))
        yield from ((name, run) for name, run in cases.items() if name in seeded or matches(name, PARTS or ALWAYS))


def outcome_of(name, run, stage, kept):
    try:
        return "met" if run(name) else "unmet"
    except AssertionError as error:
        for server in stage.world.servers:
            if server.runs():
                server.kill()
        shutil.copytree(stage.world.folder, kept, ignore=shutil.ignore_patterns("saved", "*.ballast"))
        print(f"FAILED: FASTPATH_SEED={SEED} FASTPATH_PARTS={name}\n  {error}\n  its files are in {kept}", flush=True)
        return "failed"


def run_phase(here, phase):
    """Returns {case: outcome}."""
    (here / phase).mkdir()
    stage, outcomes = Stage(here / phase, PHASES[phase], SEED), {}
    try:
        for name, run in list(chosen_cases(phase, stage)):
            listed, began = "--list" in sys.argv, time.monotonic()
            outcomes[name] = "listed" if listed else outcome_of(name, run, stage, here / f"{phase}.{len(outcomes)}")
            print(f"{outcomes[name]:6} {time.monotonic() - began:3.0f} s  {name}", flush=True)
    except Exception:
        print(f"FAILED: FASTPATH_SEED={SEED} FASTPATH_PARTS={phase}:*\n{traceback.format_exc()}", flush=True)
        return outcomes | {f"{phase}:recording": "failed"}
    stage.world.clear()
    shutil.rmtree(here / phase)
    return outcomes


def main():
    print(f"FASTPATH_SEED={SEED}", flush=True)
    phases = [phase for phase in PHASES if matches(phase, [part.split(":")[0] for part in PARTS or ["*"]])]
    with folder() as here, concurrent.futures.ThreadPoolExecutor(PHASES_AT_ONCE) as pool:
        outcomes = dict(collections.ChainMap(*pool.map(lambda phase: run_phase(here, phase), phases)))
        counts = collections.Counter(outcomes.values())
        print(", ".join(f"{count} {outcome}" for outcome, count in sorted(counts.items())))
        reached = [name for name, outcome in outcomes.items() if outcome != "unmet"]
        missed = [pattern for pattern in PARTS or ALWAYS if not fnmatch.filter(reached, pattern)]
        assert not counts["failed"], "cases have failed"
        assert not missed, f"no case of {missed} has met its fault"
        assert PARTS or counts["unmet"] < len(outcomes) / 2, "most cases have not met their fault"


if __name__ == "__main__":
    main()
