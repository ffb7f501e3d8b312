"""The cases and the verdict of bench/instructions, which passes its options on."""

import argparse
import contextlib
import json
import platform
import re
import shutil
import subprocess
import sys
import traceback
from collections.abc import Callable
from pathlib import Path

from instruction_parts.instruction_budget import TOLERANCE, Profile, costliest_functions, over_budget, read_profile, table
from instruction_parts.stepped_callers import GatewayCaller, NativeCaller
from instruction_parts.stepped_cluster import CannotMeasure, Cluster

BUDGETS = Path(__file__).with_name("instructions.json")
BATCH = 64
WARM_UP_BURSTS = 8  # They bind symbols and grow buffers.
FUNCTIONS_OF_FAILURE = 15
OVER_BUDGET, NOT_MEASURED = 1, 2


def count(cluster: Cluster, burst: Callable[[], None], bursts: int, requests_per_burst: int) -> Profile:
    """Returns the cheaper of two rounds. Rare work, such as growing the log's file, would distort a round of lone requests."""
    def dump_after(times: int) -> Path:
        for _ in range(times):
            burst()
        return cluster.dump()

    dump_after(WARM_UP_BURSTS)
    rounds = [read_profile(dump_after(bursts), bursts * requests_per_burst) for _ in range(2)]
    return min(rounds, key=lambda profile: profile.instructions)


def measure(program: Path, data: Path) -> dict[str, Profile]:
    with contextlib.closing(Cluster(program, data / "stepped_clock.so", data)) as cluster:
        cluster.start()
        native = NativeCaller(cluster)
        native.prepare()
        gateway = GatewayCaller(cluster, native)
        cluster.dump()
        return {
            "read, alone": count(cluster, lambda: native.read(1), 128, 1),
            f"read, {BATCH} at once": count(cluster, lambda: native.read(BATCH), 16, BATCH),
            "write, alone": count(cluster, lambda: native.write(1), 64, 1),
            f"write, {BATCH} at once": count(cluster, lambda: native.write(BATCH), 48, BATCH),
            "GetItem, alone": count(cluster, gateway.get_item, 48, 1),
            "Query, alone": count(cluster, gateway.query, 48, 1),
            "Query, repeated": count(cluster, lambda: gateway.query(native.keys[0][0]), 48, 1),
            "PutItem, alone": count(cluster, gateway.put_item, 48, 1),
        }


def toolchain(program: Path) -> str:
    """Names the things besides the sources that decide a count. Valgrind hides the processor's features beyond AVX2."""
    def output(*command: str | Path) -> str:
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout

    processor = platform.machine() + (" with AVX2" if " avx2" in Path("/proc/cpuinfo").read_text() else "")
    compilers = re.findall(r"(GCC|clang)\D.*?(\d+\.\d+)", output("readelf", "--string-dump=.comment", program))
    libraries = re.findall(r"\[lib((?:jemalloc|protobuf|rocksdb)\.so[.\d]*)\]", output("readelf", "--dynamic", program))
    return ", ".join([processor, *sorted({" ".join(compiler) for compiler in compilers}), " ".join(platform.libc_ver()),
                      *sorted(library.replace(".so.", " ") for library in libraries)])


def report(profiles: dict[str, Profile], budget: dict[str, int], functions: int) -> int:
    print("\n".join(table(profiles, budget)))
    over = over_budget(profiles, budget)
    for case in profiles if functions else over:
        print(f"\n{case}: the instructions of each function, without those that it calls")
        print("\n".join(costliest_functions(profiles[case], functions or FUNCTIONS_OF_FAILURE)))
    if not budget:
        print("\nskipped comparison: this toolchain has no budget. --record adds one.")
    elif over:
        print(f"\nMore than {100 * TOLERANCE:.0f} % over budget: {'; '.join(over)}. If that is intended, run with --record.")
    elif any(profile.instructions < budget[case] * (1 - TOLERANCE) for case, profile in profiles.items()):
        print("\nWithin the budget, and partly well below it. Run with --record to keep the gain.")
    else:
        print("\nWithin the budget.")
    return OVER_BUDGET if over else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("data", type=Path)
    parser.add_argument("--record", action="store_true")
    parser.add_argument("--functions", type=int, default=0)
    parser.add_argument("--keep", type=Path)
    options = parser.parse_args()
    budgets, tools = json.loads(BUDGETS.read_text()), toolchain(options.program)
    print(f"Instructions of the leader for one request, on {tools}.\n", flush=True)
    profiles = measure(options.program, options.data)
    if options.keep:
        options.keep.mkdir(parents=True, exist_ok=True)
        for case, profile in profiles.items():
            shutil.copy(profile.file, options.keep / re.sub(r"\W+", "-", case))
    if options.record:
        budgets[tools] = {case: profile.instructions for case, profile in profiles.items()}
        BUDGETS.write_text(json.dumps(budgets, indent=2) + "\n")
    return report(profiles, budgets.get(tools, {}), options.functions)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except CannotMeasure as why:
        print(f"instructions: could not measure: {why}", file=sys.stderr)
    except Exception:  # Python's own exit code would say "over budget".
        traceback.print_exc()
    sys.exit(NOT_MEASURED)
