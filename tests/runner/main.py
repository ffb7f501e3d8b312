#!/usr/bin/python3
"""Chooses suites of a configured build, and runs them. tests/run calls it. Other options are ctest's, such as -R and -L.

  main.py list BUILD   prints their names
  main.py needs BUILD  prints three lines: the suites, their packages and their targets
  main.py run BUILD    runs them, and ends with 1 if one has failed, or has skipped a test that it may not
"""

import argparse
import re
import signal
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "support"))
import ctest  # noqa: E402
import skips  # noqa: E402
import summary  # noqa: E402
import turns  # noqa: E402
from results import FAILED, PASSED, Results  # noqa: E402
from stage import staged  # noqa: E402
from suites import REST, SHORT, SHORT_LIST, WHOLE, ShortList, Suite, listed  # noqa: E402
from timing import Timing  # noqa: E402

TESTS = Path(__file__).resolve().parents[1]
EXPECTED_SKIPS = TESTS / "expected_skips.txt"


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter, allow_abbrev=False)
    parser.add_argument("step", choices=("list", "needs", "run"))
    parser.add_argument("build", type=lambda text: Path(text).absolute())
    parser.add_argument("--tests", choices=(WHOLE, SHORT, REST), default=WHOLE, help="those of the short run, or the others")
    parser.add_argument("--short-list", type=Path, default=SHORT_LIST)
    parser.add_argument("--part", default="1/1", help="K/N: every Nth suite, from the Kth on")
    parser.add_argument("--turn", type=int, metavar="COMMITS", help="no suites of turns.txt whose turn it is not at this number")
    parser.add_argument("--turn-list", type=Path, default=turns.TURN_LIST)
    parser.add_argument("--failed", action="store_true", help="only suites whose last run failed")
    parser.add_argument("--resume", action="store_true", help="no suites whose last run passed")
    parser.add_argument("--strict", action="store_true", help="allow only the skips of expected_skips.txt")
    parser.add_argument("--sanitized", action="store_true", help="a report of a sanitizer fails its suite, which gets five times the time")
    parser.add_argument("--results", default="results", help="the folder for the results, below BUILD")
    parser.add_argument("--jobs", default="1")
    parser.add_argument("--command", default="tests/run", help="the beginning of the command that repeats a suite")
    options, selection = parser.parse_known_args()
    options.selection = selection
    return options


def choose(options: argparse.Namespace, short: ShortList, results: Results) -> list[Suite]:
    every = sorted(listed(options.build, options.selection), key=lambda suite: suite.name)
    if options.tests == SHORT and not options.selection and (unknown := set(short.tests) - {suite.name for suite in every}):
        sys.exit(f"{options.short_list} names suites that do not exist: {', '.join(sorted(unknown))}")
    chosen = [part for suite in every if (part := short.part_of(suite, options.tests))]
    if every and not chosen:
        sys.exit(f"--{options.tests} has no test of {', '.join(suite.name for suite in every)}")
    if not chosen:
        sys.exit(f"no suite of this run matches {' '.join(options.selection)}; tests/run --all --list prints all names")
    number, parts = map(int, options.part.split("/"))
    chosen = chosen[number - 1::parts]
    if options.turn is not None:
        waiting = turns.waiting(options.turn_list, options.turn, listed(options.build, []))
        if options.step == "run":
            turns.say(options.turn, [suite.name for suite in chosen if suite.name in waiting])
        chosen = [suite for suite in chosen if suite.name not in waiting]
    for suite in chosen:
        suite.strict = options.strict
    if options.failed:
        return [results.as_it_failed(short.part_of(suite, part) or suite) for suite in chosen if (part := results.failed_part(suite.name))]
    if options.resume:
        left = [suite for suite in chosen if not results.has_passed(suite)]
        if options.step == "needs":
            print(f"{len(chosen) - len(left)} suites passed earlier, maybe with other sources, and do not run again", file=sys.stderr)
        return left
    return chosen


def allowed_skips(suite: Suite) -> list[str]:
    """Returns patterns of reasons."""
    if suite.part == SHORT:
        return []
    return re.findall(r"^[^#\n].*", EXPECTED_SKIPS.read_text(encoding="utf-8"), re.M) if suite.strict else [""]


def run(options: argparse.Namespace, chosen: list[Suite], short: ShortList, results: Results) -> int:
    suites, skipped, passed = {suite.name: suite for suite in chosen}, skips.Skips(), set()
    for suite in chosen if options.sanitized else []:
        suite.command[:0] = [str(TESTS / "sanitizers/watch"), str(options.build / "reports" / suite.name)]
        if "TIMEOUT" in suite.properties:
            suite.properties["TIMEOUT"] *= 5
    timing = Timing(results.folder)
    for suite in chosen:
        timing.watch(suite)
    with staged(options.build, chosen) as folder:
        for name, end, elapsed_s, output in ctest.endings(folder, options.jobs):
            suite = suites[name]
            timing.add(name, elapsed_s)
            if skipped.add(name, output, end == ctest.SKIPPED, allowed_skips(suite)) and end in (ctest.PASSED, ctest.SKIPPED):
                passed.add(name)
                if "tells" in suite.properties.get("LABELS", []):
                    print(*output.splitlines()[-1:], f"The whole list is in {results.log(suite)}", sep="\n")
            suite.replay = summary.replay_of(output)
            results.save(suite, PASSED if name in passed else FAILED, output)
    if options.tests != SHORT:
        timing.say_longest()
    skips.say(skipped)
    if options.tests == SHORT and set(suites) == set(short.tests):
        summary.say_features(short, passed, len(listed(options.build, [])) - len(suites))
    summary.say_filters()
    if failed := [suite for suite in chosen if suite.name not in passed]:
        summary.say_failures(options.command, failed, results.folder)
    return int(bool(failed))


def main() -> int:
    options = parse()
    short, results = ShortList.read(options.short_list), Results(options.build / options.results)
    chosen = choose(options, short, results)
    for suite in chosen if options.step != "list" else []:  # Also before the build, which may fail or be interrupted.
        results.forget(suite, PASSED)
    if options.step == "run":
        return run(options, chosen, short, results) if chosen else 0
    if options.step == "list":
        print(*(suite.name for suite in chosen), sep="\n")
        return 0
    print(*(suite.name for suite in chosen))
    print(*sorted({kind for suite in chosen for kind in suite.packages(options.build)}))
    print(*sorted({target for suite in chosen for target in suite.targets(options.build)}))
    return 0


if __name__ == "__main__":
    for ending in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(ending, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        print("\ninterrupted; the same command with --resume runs the remaining suites", file=sys.stderr)
        sys.exit(130)
