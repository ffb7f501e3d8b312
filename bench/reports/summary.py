"""summary.py RESULTS FACTS [--json FILE]: the tables of bench/compare.

RESULTS has a JSON object a line, as bench/compare writes them; FACTS are lines about
the machine and the systems, printed first.
"""

import argparse
import json
import statistics

# The printed ratios of Fastpath's figure to a peer's: (operation, in flight, figure, peer).
RATIOS = [
    ("writes", 64, "per_second", "redis-replicated"),
    ("writes", 512, "per_second", "redis-replicated"),
    ("writes", 1, "per_second", "redis-replicated"),
    ("reads", 64, "per_second", "redis-replicated"),
    ("writes", 64, "per_second", "postgres"),
    ("writes", 1, "p50_ms", "postgres"),
    ("reads", 1, "p50_ms", "postgres"),
    ("writes", 64, "per_second", "etcd"),
    ("writes", 64, "per_second", "redis"),
    ("writes", 512, "per_second", "redis"),
    ("reads", 64, "per_second", "redis"),
    ("writes", 1, "p50_ms", "floor"),
    ("writes", 64, "per_second", "fastpath-sdk"),
    ("reads", 64, "per_second", "fastpath-sdk"),
]
FIGURES = ("per_second", "p50_ms", "p99_ms")
NAMES = {"writes": "durable writes", "reads": "strong reads", "per_second": "rate", "p50_ms": "p50"}


def medians(results):
    """{(operation, in flight, system): {figure: median}}, in the order of appearance."""
    gathered = {}
    for line in results:
        key = (line["operation"], line["in_flight"], line["system"])
        figures = gathered.setdefault(key, {name: [] for name in FIGURES})
        for name in FIGURES:
            figures[name].append(line["result"][line["operation"]][name])
    return {key: {name: statistics.median(values) for name, values in figures.items()}
            for key, figures in gathered.items()}


def figure_table(middle):
    yield "| operation | in flight | system | per second | p50 ms | p99 ms |"
    yield "|---|---|---|---|---|---|"
    for (operation, in_flight, system), figures in sorted(
            middle.items(), key=lambda item: (item[0][0] != "writes", item[0][1])):
        yield (f"| {NAMES[operation]} | {in_flight} | {system} | {figures['per_second']:,.0f} | "
               f"{figures['p50_ms']:.3f} | {figures['p99_ms']:.3f} |")


def ratios(middle):
    """Every ratio that was measured."""
    for operation, in_flight, figure, peer in RATIOS:
        ours = middle.get((operation, in_flight, "fastpath"))
        theirs = middle.get((operation, in_flight, peer))
        if ours is None or theirs is None:
            continue
        yield dict(operation=operation, in_flight=in_flight, figure=figure, peer=peer,
                   ratio=ours[figure] / theirs[figure])


def ratio_table(found):
    yield "| Fastpath's | in flight | over | ratio |"
    yield "|---|---|---|---|"
    for each in found:
        yield (f"| {NAMES[each['operation']]}, {NAMES[each['figure']]} | {each['in_flight']} | "
               f"{each['peer']} | {each['ratio']:.2f} |")


def floor_shares(middle):
    """Fastpath's part of each floor's throughput."""
    for (operation, in_flight, system), figures in middle.items():
        ours = middle.get((operation, in_flight, "fastpath"))
        if system.startswith("floor") and ours is not None:
            yield dict(operation=operation, in_flight=in_flight, floor=system,
                       share=ours["per_second"] / figures["per_second"])


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("results")
    parser.add_argument("facts")
    parser.add_argument("--json")
    arguments = parser.parse_args()
    with open(arguments.results, encoding="utf-8") as file:
        results = [json.loads(line) for line in file]
    with open(arguments.facts, encoding="utf-8") as file:
        facts = file.read()
    middle = medians(results)
    found, shares = list(ratios(middle)), list(floor_shares(middle))
    print(facts)
    print("\n".join(figure_table(middle)))
    if found:
        print("\n" + "\n".join(ratio_table(found)))
    if shares:
        print("\nShare of the floor's throughput: " + "; ".join(
            f"{NAMES[each['operation']]} at {each['in_flight']} in flight {each['share']:.0%}"
            f" ({each['floor']})" for each in shares) + ".")
    if arguments.json:
        with open(arguments.json, "w", encoding="utf-8") as file:
            json.dump(dict(facts=facts.splitlines(), ratios=found, floor_shares=shares,
                           medians=[dict(operation=o, in_flight=n, system=s, **figures)
                                    for (o, n, s), figures in middle.items()],
                           results=results), file, indent=1)


if __name__ == "__main__":
    main()
