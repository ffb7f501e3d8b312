"""Makes a failing history shorter. A candidate counts if it breaks the same law, so a rare race shrinks less."""

import dataclasses

from schema import Schema


def shrink(history, failure, play, run_limit):
    """Returns the shortest history found and its failure. `play` is called at most `run_limit` times."""
    history = history._replace(steps=history.steps[:failure.steps_done])

    def fails(candidate):
        nonlocal history, failure, run_limit
        run_limit -= 1
        found = play(candidate) if run_limit >= 0 else None
        if not found or found.law != failure.law:
            return False
        history, failure = candidate._replace(steps=candidate.steps[:found.steps_done]), found
        return True

    size = len(history.steps)
    while size > 1:
        size, first = (size + 1) // 2, 0
        while first < len(history.steps):
            if not fails(history._replace(steps=history.steps[:first] + history.steps[first + size:])):
                first += size
    for name in history.schema.choices():
        fails(history._replace(schema=dataclasses.replace(history.schema, **{name: getattr(Schema, name)})))
    return history, failure
