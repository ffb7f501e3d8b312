"""A history is a schema and a list of steps. This file draws one from a seed, reads and writes its text, and plays it.

    history = { comment } [ "schema" { NAME "=" VALUE } ] { STEP { ARGUMENT } }

Lines or semicolons separate the parts, and a comment begins with #.
"""

import random
import re
import traceback
from typing import NamedTuple

import ending
import item_steps  # noqa: F401
import pair_steps  # noqa: F401
import row_steps  # noqa: F401
import table_steps  # noqa: F401
import written_steps  # noqa: F401
from judge import Broken
from schema import KEYS, Schema
from stage import Stage
from steps import COMMON, STEPS, WRITTEN

LENGTH = 45
RARE_KINDS = 4  # With so few in a seed, every two of them meet often.
RARE_SHARE = 0.4
SAME_KEY_SHARE = 0.6  # Of the steps that take the previous step's key.

# A step of a rare kind, here None, matters most beside a write that the daemon has not seen. Each entry is taken with its probability.
WRITES = ("replace", "migrate", "save", "add", "delete")
AROUND_RARE_STEPS = ((0.35, ("kill", "stop")), (0.6, WRITES), (0.1, ("backfill",)), (1, None), (0.15, ("kill_at",)),
                     (0.3, ("wait", "pause")), (0.75, ("replace", "migrate")), (0.4, None), (0.7, ("read_all",)))


class History(NamedTuple):
    schema: Schema
    steps: tuple  # Each is a name and its arguments.

    def text(self, separator="\n"):
        schema = ["schema", *(f"{name}={value}" for name, value in self.schema.choices().items())]
        return separator.join(" ".join(map(str, words)) for words in (schema, *self.steps))


class Failure(NamedTuple):
    law: object  # None if a program has crashed or refused a statement, or if the test itself is wrong.
    words: str
    steps_done: int
    log: list


def parse(text):
    def value(word):
        return int(word) if word.isdigit() else word
    lines = [line.split() for line in re.split(r"[;\n]", re.sub(r"#.*", "", text)) if line.strip()]
    choices = dict(word.split("=") for word in lines.pop(0)[1:]) if lines and lines[0][0] == "schema" else {}
    if unknown := {line[0] for line in lines} - STEPS.keys():
        raise ValueError(f"there are no steps {sorted(unknown)}")
    return History(Schema(**{name: value(word) for name, word in choices.items()}), tuple(tuple(map(value, line)) for line in lines))


def draw(seed):
    dice = random.Random(seed)
    kinds = dice.sample(sorted({step.kind for step in STEPS.values()} - {COMMON, WRITTEN}), RARE_KINDS)
    schema, steps, key = Schema.draw(dice, expires="expiry" in kinds), [], KEYS[0]

    def add(names):
        nonlocal key
        name = dice.choices(names, [STEPS[name].weight for name in names])[0]
        arguments = [dice.choice(choices) for choices in STEPS[name].choices]
        if STEPS[name].choices[:1] == (KEYS,):
            key = arguments[0] = key if dice.random() < SAME_KEY_SHARE else arguments[0]
        steps.append((name, *arguments))

    while len(steps) < LENGTH:
        kind = dice.choice(kinds) if dice.random() < RARE_SHARE else COMMON
        of_kind = sorted(name for name, step in STEPS.items() if step.kind == kind)
        for share, names in [(1, None)] if kind == COMMON else AROUND_RARE_STEPS:
            if dice.random() < share:
                add(names or of_kind)
    return History(schema, tuple(steps))


def play(servers, history):
    """Returns a Failure, or None."""
    stage, done = Stage(servers, history.schema), 0
    try:
        stage.begin()
        for done, (name, *arguments) in enumerate(history.steps, 1):
            stage.daemon.note(f"> STEP {done}: {name} {' '.join(map(str, arguments))}")
            STEPS[name].run(stage, *arguments)
            stage.seen_absent -= stage.ledger.rows.keys()
            stage.check_rows()
        stage.daemon.note("> THE END")
        ending.finish(stage)
        stage.daemon.kill()
        return None
    except Broken as broken:
        unnoticed = "; law 5: `status` exits with 0" if stage.daemon.healthy() else ""
        return Failure(broken.law, f"{broken}{unnoticed}", done, stage.daemon.lines())
    except Exception as error:
        return Failure(None, f"{type(error).__name__}: {error}".strip(), done, [*stage.daemon.lines(), traceback.format_exc()])
    finally:
        stage.close()
