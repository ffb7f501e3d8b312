"""table.py FOLDER: prints the tables of bench/hybrid. Each file of the folder has a line of JSON for each round."""

import json
import pathlib
import statistics
import sys

MIXES = {"postgres": "PostgreSQL alone", "standbys": "PostgreSQL, synchronous standby",
         "redis": "PostgreSQL and Redis, cache-aside",
         "repository": "repository", "tokens": "repository, reads with tokens", "uncached": "repository, caches off"}


def values(work: str, field: str) -> list[int]:
    lines = pathlib.Path(sys.argv[1], work).read_text(encoding="utf-8").splitlines()
    return [json.loads(line)[field] for line in lines]


def middle(work: str, field: str) -> float:
    return statistics.median(values(work, field))


def stale(work: str, loop: str = "") -> str:
    return f"{sum(values(work, loop + 'stale')):,} of {sum(values(work, loop + 'reads')):,}"


def main() -> None:
    print("| one call at a time | measured |\n|---|---|")
    print(f"| cache hit, µs | p50 {middle('hit', 'p50') / 1e3:.2f}, p99 {middle('hit', 'p99') / 1e3:.2f} |")
    miss, bare = middle("path", "p50") / 1e3, middle("path", "bare_p50") / 1e3
    print(f"| read from Fastpath / bare client's get, p50 µs | {miss:.0f} / {bare:.0f} = {miss / bare:.2f} |\n")
    print("| the mix on | calls/s | of PostgreSQL alone | read p50, p95 µs | write p50 ms | stale reads, all rounds "
          "| at the offered load: read p50, p95 µs | write p50 ms | stale reads |")
    print("|---" * 9 + "|")
    for work, name in MIXES.items():
        print(f"| {name} | {middle(work, 'rate'):,.0f} | {middle(work, 'rate') / middle('postgres', 'rate'):.2f} "
              f"| {middle(work, 'p50') / 1e3:,.0f}, {middle(work, 'p95') / 1e3:,.0f} "
              f"| {middle(work, 'write_p50') / 1e6:.1f} "
              f"| {stale(work)} "
              f"| {middle(work, 'offered_p50') / 1e3:,.0f}, {middle(work, 'offered_p95') / 1e3:,.0f} "
              f"| {middle(work, 'offered_write_p50') / 1e6:.1f} | {stale(work, 'offered_')} |")
    print(f"\nThe repository has {middle('repository', 'rate') / middle('standbys', 'rate'):.2f} of the rate with a synchronous standby.")
    if any(values("tokens", "stale") + values("tokens", "offered_stale")):
        sys.exit("a read with a token was stale")


if __name__ == "__main__":
    main()
