"""The register of steps. A step is valid in every state, and does nothing where it makes no sense, so shrinking can drop any."""

from typing import Callable, NamedTuple

COMMON = "common"  # Every seed has these steps.
WRITTEN = "written"  # No seed has these.


class Step(NamedTuple):
    run: Callable
    kind: str
    weight: int
    choices: tuple  # For each argument, the values from which a seed chooses.


STEPS = {}


def step(kind, weight, *choices):
    """Registers a function, which takes the stage and one value of each of `choices`."""
    def register(function):
        STEPS[function.__name__] = Step(function, kind, weight, choices)
        return function
    return register
