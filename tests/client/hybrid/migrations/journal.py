"""What a seed did: as text for a failure, and as counts for the summary."""

import collections
import datetime


class Journal:
    def __init__(self):
        self.lines = []
        self.counts = collections.Counter()  # By (heading, kind).

    def note(self, text):
        self.lines.append(f"/* {datetime.datetime.now(datetime.timezone.utc):%H:%M:%S.%f} */ {text}")

    def event(self, heading, kind, detail=""):
        self.counts[heading, kind] += 1
        self.note(f"-- {heading}: {kind} {detail}".rstrip())

    def statement(self, sql, outcome, error):
        self.counts["statements", outcome] += 1
        self.note(f"-- {sql}; {outcome}: {error.diag.message_primary}" if error else f"{sql};")


def summary(counts):
    """A paragraph for each heading."""
    headings = collections.defaultdict(list)
    for (heading, kind), count in sorted(counts.items()):
        headings[heading].append(f"{count:8} {kind}")
    return "\n".join(f"{heading}\n" + "\n".join(lines) for heading, lines in headings.items())
