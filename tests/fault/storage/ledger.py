"""The test's own record of what it has asked for, and when the cluster acknowledged that."""

import contextlib
import dataclasses
import math
import time


class Broken(AssertionError):
    """The product has broken a law."""


@dataclasses.dataclass(frozen=True)
class Attempt:
    values: dict  # By key; None deletes the item.
    sent_ns: int
    acknowledged_ns: float = math.inf


class Ledger:
    """One thread makes all attempts, one after another."""

    def __init__(self, attempts=(), facts=()):
        self._attempts = list(attempts)
        self._facts = dict(facts)  # Other acknowledged work, such as "index": (time, detail).

    @contextlib.contextmanager
    def attempt(self, values):
        """The block sends the write. If it raises, the outcome stays unknown."""
        self._attempts.append(Attempt(values, time.monotonic_ns()))
        yield
        self._attempts[-1] = dataclasses.replace(self._attempts[-1], acknowledged_ns=time.monotonic_ns())

    def note(self, fact, detail=True):
        self._facts[fact] = time.monotonic_ns(), detail

    def fact(self, name):
        return self._facts.get(name, (0, None))[1]

    def at(self, time_ns=math.inf):
        """A copy of the ledger as it was at that time."""
        attempts = [each if each.acknowledged_ns < time_ns else Attempt(each.values, each.sent_ns)
                    for each in self._attempts if each.sent_ns < time_ns]
        return Ledger(attempts, {name: fact for name, fact in self._facts.items() if fact[0] < time_ns})

    def allowed(self):
        """{key: the values that it may have}. An attempt without a response may take effect at any later time."""
        acknowledged, unknown = {}, {}
        for attempt in self._attempts:
            for key, value in attempt.values.items():
                if attempt.acknowledged_ns < math.inf:
                    acknowledged[key] = value
                else:
                    unknown.setdefault(key, set()).add(value)
        return {key: {acknowledged.get(key), *unknown.get(key, ())} for key in acknowledged | unknown}

    def check(self, what, items, keys=None):
        """`items` are pairs of key and value. They claim to be all items, or all that have one of the `keys`."""
        allowed, found = self.allowed(), dict(items)
        wrong = [key for key in keys or allowed | found if found.get(key) not in allowed.get(key, {None})]
        if wrong or len(found) != len(items):
            lost = sum(key not in found for key in wrong)
            raise Broken(f"{what} has {len(items)} items: {lost} are lost, {len(wrong) - lost} have a wrong value, "
                         f"and {len(items) - len(found)} come twice; see the keys {wrong[:3]}")
