"""Ages that are never too small: the monotonic clock stops in a frozen machine, and the wall clock can be set back."""

from time import monotonic, time

Moment = tuple[float, float]


def now() -> Moment:
    return monotonic(), time()


def seconds_since(moment: Moment) -> float:
    """The monotonic clock goes back only if a test has faked it."""
    return max(abs(monotonic() - moment[0]), time() - moment[1])
