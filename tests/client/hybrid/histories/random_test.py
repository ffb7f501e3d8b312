"""Plays histories against the whole pair, and judges them by five laws. README.md describes them.

Without arguments it plays all files of cases/ and a few fresh seeds. FASTPATH_SEED plays only the seeds that it names, between commas.
"""

import argparse
import concurrent.futures
import contextlib
import functools
import itertools
import multiprocessing
import os
import pathlib
import random
import signal
import sys
import threading
import time

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))

import pair  # noqa: E402
from history import draw, parse, play  # noqa: E402
from servers import Servers  # noqa: E402
from shrink import shrink  # noqa: E402

CASES = pathlib.Path(__file__).resolve().parent / "cases"
SEEDS = pair.effort.amount(4, 30)


def report(name, history, failure):
    path = pathlib.Path(f"{name}.history").resolve()
    path.write_text("".join(f"# {line}\n" for line in failure.words.splitlines()) + history.text() + "\n", encoding="utf-8")
    path.with_suffix(".log").write_text("\n".join(failure.log) + "\n", encoding="utf-8")
    print(f"  {failure.words}\n  {history.text('; ')}\n  the history and its log: {path.with_suffix('.*')}", flush=True)


def passes(servers, source, run_limit):
    """`source` is a seed or a file."""
    seeded = isinstance(source, int)
    name, label = (f"seed_{source}", f"FASTPATH_SEED={source}") if seeded else (source.stem, source.stem)
    history = draw(source) if seeded else parse(source.read_text(encoding="utf-8"))
    began = time.monotonic()
    failure = play(servers, history)
    print(f"{'FAILED' if failure else 'ok':6} {time.monotonic() - began:3.0f} s  {label}", flush=True)
    if failure:
        report(f"failed_{name}", history._replace(steps=history.steps[:failure.steps_done]), failure)
        if run_limit and (seeded or source.parent != CASES):
            shrunk = shrink(history, failure, functools.partial(play, servers), run_limit)
            print(f"shrunk       {label}", flush=True)
            report(f"shrunk_{name}", *shrunk)
    return not failure


@contextlib.contextmanager
def ending_with_parent():
    """If the main process is killed, this job removes its servers and ends too."""
    parent = multiprocessing.parent_process()
    threading.Thread(target=lambda: parent.join() or os.kill(os.getpid(), signal.SIGINT), daemon=True).start()
    signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        yield
    finally:
        if not parent.is_alive():
            os._exit(1)


def work(options, sources, job):
    """Plays this job's share on servers of its own. Returns (source, passed) for each."""
    if options.seconds:
        until = time.monotonic() + options.seconds
        mine = itertools.takewhile(lambda _: time.monotonic() < until, itertools.count(sources[0] + job, options.jobs))
    else:
        mine = sources[job::options.jobs]
    with ending_with_parent(), contextlib.closing(Servers()) as servers:
        return [(source, passes(servers, source, options.shrink)) for source in mine]


def chosen_sources(options):
    seeds = [int(seed) for seed in os.environ.get("FASTPATH_SEED", "").split(",") if seed]
    first = random.randrange(10**9)
    if options.seconds:
        return seeds or [first]
    return [file.resolve() for file in options.files] or seeds or [*sorted(CASES.glob("*.history")), *range(first, first + SEEDS)]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", nargs="*", type=pathlib.Path, help="play only these written histories")
    parser.add_argument("--seconds", type=int, help="play consecutive seeds for so long, from a fresh one or from FASTPATH_SEED")
    parser.add_argument("--jobs", type=int, default=1, help="histories at a time, each job with its own servers")
    parser.add_argument("--shrink", type=int, default=40, metavar="RUNS", help="runs for shrinking each failure, except those of cases/")
    options = parser.parse_args()
    with concurrent.futures.ProcessPoolExecutor(options.jobs) as pool:
        results = sum(pool.map(functools.partial(work, options, chosen_sources(options)), range(options.jobs)), [])
    seeds = sum(isinstance(source, int) for source, _ in results)
    failed = [str(getattr(source, "stem", source)) for source, passed in results if not passed]
    print(f"{seeds} seeds and {len(results) - seeds} written histories; {len(failed)} failed: {' '.join(failed) or 'none'}")
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
