"""Cases PHASE:cut:CALL:FILE:KEPT. All nodes lose power after one such call of the recording, which the seed chooses."""

import functools

import laws
import phases
import power
from calls import kind_of
from ledger import Broken

KEPT = (power.NOTHING, power.NAMES, power.SECTORS)


def cases(stage):
    places = stage.places(lambda call: (call.name, kind_of(call.path)))
    for kept in KEPT:
        yield f"cut:end:{kept}", functools.partial(cut_at_the_end, stage, kept)
        for (name, kind), calls in places.items():
            if name in power.CHANGES:
                yield f"cut:{name}:{kind}:{kept}", functools.partial(cut_after_one_of, stage, calls, kept)
    if stage.phase.work is phases.writes:
        yield "cut:without_syncs", functools.partial(cut_without_syncs, stage)


def cut_at_the_end(stage, kept, name):
    laws.all_is_well_after_a_crash(stage.reset_to(name, stage.recording.ended_ns, kept))
    return True


def cut_after_one_of(stage, calls, kept, name):
    """The cut comes just before the next change, when the most has been acknowledged."""
    after_ns = stage.dice(name).choice(calls).time_ns
    later = [call.time_ns for own in stage.recording.calls for call in own if call.name in power.CHANGES and call.time_ns > after_ns]
    laws.all_is_well_after_a_crash(stage.reset_to(name, min(later, default=stage.recording.ended_ns), kept))
    return True


def cut_without_syncs(stage, name):
    """A test of the test: the laws must notice a log that does not sync its batches."""
    def heeds(call):
        return not (call.name == "sync" and call.path.startswith("data/log/") and call.time_ns > stage.recording.began_ns)
    try:
        laws.all_is_well_after_a_crash(stage.reset_to(name, stage.recording.ended_ns, power.NAMES, heeds))
    except Broken as noticed:
        print(f"{name} is noticed: {noticed}", flush=True)
        return True
    raise AssertionError("no law was broken")
