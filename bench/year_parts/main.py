"""Takes each store through its events. bench/year explains the options, and provides the namespaces."""

import argparse
import contextlib
import pathlib
from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from typing import Any

from . import mongodb, network, planned, unplanned
from .tables import Year, events_table, peer_table
from .tools import tell
from .world import World

Event = Callable[[Any], None]
EVENTS: dict[str, Sequence[Event]] = {"fastpath": (*planned.EVENTS, *unplanned.EVENTS), "mongodb": mongodb.EVENTS}


def name_of(event: Event) -> str:
    return event.__name__.replace("_", "-")


def chosen(store: str, options: argparse.Namespace) -> list[Event]:
    return [event for event in EVENTS[store] if store in options.stores and (not options.events or name_of(event) in options.events)]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="year", usage="see bench/year --help")
    least = {"rate": 0, "items": 100, "seconds": 1}
    for name in least:
        parser.add_argument(f"--{name}", type=int, required=True)
    for name in ("stores", "events"):
        parser.add_argument(f"--{name}", type=str.split, required=True)
    parser.add_argument("--client", choices=("sdk", "driver"), required=True)
    parser.add_argument("--release", type=pathlib.Path)
    parser.add_argument("--check", action="store_true", help="only check the options")
    options = parser.parse_args()
    for name, value in least.items():
        if getattr(options, name) < value:
            parser.error(f"--{name} must be at least {value}")
    if unknown := set(options.stores) - EVENTS.keys() | set(options.events) - set(map(name_of, EVENTS["fastpath"])):
        parser.error(f"unknown: {' '.join(sorted(unknown))}")
    if not any(chosen(store, options) for store in EVENTS):
        parser.error("these stores have none of these events")
    return options


def run(options: argparse.Namespace) -> Iterator[str]:
    """Prints the tables, and yields the reasons for which the year fails."""
    years = []
    if events := chosen("fastpath", options):
        tell("starting Fastpath")
        with contextlib.ExitStack() as stack:
            world = World(stack, options)
            options.rate = world.stage.rate
            for event in events:
                event(world)
                world.stage.end_event()
            yield from islice(world.finish(), 10)
        years.append(Year("Fastpath", world.stage.phases))
        print(*events_table(years[0], world.stage.alerts), sep="\n", flush=True)
        yield from (f"{phase.name}: {rule}" for phase in world.stage.phases for rule in phase.broken_rules(world.stage.alerts))
    if events := chosen("mongodb", options):
        tell("starting MongoDB")
        with contextlib.ExitStack() as stack:
            members = mongodb.ReplicaSet(stack, options)
            options.rate = members.stage.rate
            for event in events:
                event(members)
                members.stage.end_event()
            yield from (f"MongoDB: {mismatch}" for mismatch in islice(members.stage.callers.mismatches(), 10))
        print(*peer_table([*years, Year("MongoDB", members.stage.phases)]), sep="\n")
    print(f"\nThe application made {options.rate:,} operations a second on {options.items:,} proposals.")


def main() -> None:
    options = parse_options()
    if options.check:
        return
    network.start_router()
    if problems := list(run(options)):
        raise SystemExit("\n".join(problems))
    print("All ledgers added up.")


if __name__ == "__main__":
    main()
