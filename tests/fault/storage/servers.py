"""Real nodes under the preloaded library, whose files can be saved and put back."""

import json
import os
import pathlib
import shutil
import signal

from calls import read_trace
from ledger import Broken
from node import PORTS, CommandLine, NodeProcess

BIN = pathlib.Path(os.environ["FASTPATH_BIN"])
SHIM = os.environ["FASTPATH_SHIM"]
GROUPS = 3
# A node fits its sizes to its disk. This one gives generations of 160 KiB, and table files of 100 KiB.
DISK_BYTES = 32 << 20
SETTINGS = f"""
log_level = "info"
memory_share = "1/8"
gateway.insecure_no_auth = true
log.segment_bytes = {1 << 20}
backup.archive_interval_ms = 1000
"""


class Server(NodeProcess, CommandLine):
    """The folder `root` stands for its disk. The log and the trace are those of the latest start."""

    def __init__(self, root, first=None):
        """It joins the server `first`, or else creates the cluster."""
        NodeProcess.__init__(self, BIN, root.with_suffix(".log"))
        CommandLine.__init__(self, BIN, self.ports["client"], {})
        self.root, self.data = root, root / "data"
        self.archive = first.archive if first else root / "archive"
        self._role = f"--seed={first.address('peer')}" if first else f"--groups={GROUPS}"
        self._settings, self._orders, self._trace = (root.with_suffix(suffix) for suffix in (".toml", ".orders", ".trace"))
        self._settings.write_text(SETTINGS)

    def start(self):
        if self.log_file.exists():
            self.log_file.replace(self.root.with_suffix(".earlier.log"))
        self._trace.write_bytes(b"")
        self.launch("--data", self.data, "--config", self._settings, "--backup-folder", self.archive, self._role,
                    *(f"--{name}-listen={self.address(name)}" for name in PORTS), LD_PRELOAD=SHIM, FASTPATH_DISK_ROOT=self.root,
                    FASTPATH_DISK_SHIM=self._orders, FASTPATH_DISK_TRACE=self._trace, FASTPATH_DISK_BYTES=str(DISK_BYTES))

    def runs(self):
        return self.process is not None and self.process.poll() is None

    def has_given_up(self):
        """Whether the node has ended by itself. It may do so only with an error code and a reason."""
        if self.process is None or self.runs():
            return False
        if self.process.returncode not in (1, 2) or "reason=" not in self.log():
            raise Broken(f"{self.root.name} has ended with {self.process.returncode}: {self.last_words()}")
        return True

    def last_words(self):
        return "\n".join(line for line in self.log().splitlines() if "level=info" not in line)[-1500:]

    def stop(self, how=signal.SIGKILL):
        if self.runs():
            self.end(how)
        if self.process and self.process.returncode not in (0, -how):
            self.has_given_up()
        self.process = None

    def suffer(self, fault):
        """None ends the fault."""
        staged = self._orders.with_suffix(".staged")
        staged.write_text(fault.order() if fault else "")
        staged.replace(self._orders)

    def calls(self):
        """The trace lacks the writes of LAST_RUN, which the node can do without."""
        return [call for call in read_trace(self._trace) if "LAST_RUN" not in call.path]

    def has_met_its_fault(self):
        return any(call.failed for call in self.calls())

    def status(self):
        """What `fastpath cluster status` says, or None if this node does not answer."""
        status = json.loads(self.run("--json", "cluster", "status").stdout or "{}")
        return status if "warnings" in status else None

    def restore(self, disk, kept, dice=None):
        """Replaces the files by those that a power cut leaves of the power.Disk."""
        shutil.rmtree(self.root)
        disk.save(self.root, kept, dice)

    def clear(self):
        """Ends the process and its fault, and removes its files."""
        if self.runs():
            self.kill()
        self.process = None
        self.suffer(None)
        self._trace.write_bytes(b"")
        shutil.rmtree(self.root, ignore_errors=True)
        (self.root / "archive").mkdir(parents=True)
