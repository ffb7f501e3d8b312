"""The public classes."""

import math
from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass


class NotAcceleratedError(RuntimeError):
    """Acceleration was required, but is not possible for this client. Nothing was sent."""


class NotAcceleratedWarning(RuntimeWarning):
    """The SDK makes this client's calls, at its own speed."""


@dataclass(frozen=True)
class Cache:
    """The limits of one table's cache. An answer's age counts from the start of its read."""

    max_age_s: float
    max_bytes: int = 16 << 20

    def __post_init__(self) -> None:
        for name, value in vars(self).items():
            if not isinstance(value, (int, float)) or not 0 < value < math.inf:
                raise ValueError(f"{name} must be a positive, finite number, not {value!r}")


@dataclass(slots=True)
class Call:
    """A call, as a trace sees it. The fields after `trace_id` are set when the call ends."""

    operation: str  # Such as "GetItem".
    table: str | None  # None for batches and transactions.
    trace_id: str | None = None  # The trace may set it at the start, in hexadecimal, for the logs of the nodes.
    accelerated: bool = False
    cached: bool = False
    attempts: int = 0  # 0 if nothing was sent, or if the SDK made the call and got no answer.
    request_id: str | None = None


Trace = Callable[[Call], AbstractContextManager[object]]


@dataclass(frozen=True)
class Calls:
    """Each call counts as `accelerated` or as `sdk`. The other two are parts of `accelerated`."""

    accelerated: int = 0
    bundled: int = 0
    cached: int = 0
    sdk: int = 0


@dataclass(frozen=True)
class Status:
    accelerated: bool
    reason: str | None  # Why the client is not accelerated.
    bundles: bool  # Whether concurrent calls now travel in bundles.
    calls: Calls
