"""The traces and the orders of ../disk_shim.cc."""

import dataclasses
import errno
import re

ALWAYS = 1 << 62
WRONG_BIT = "bit"


@dataclasses.dataclass(frozen=True)
class Call:
    time_ns: int
    thread: str
    name: str
    path: str
    new_path: str
    inode: int
    offset: int
    size: int
    failed: bool
    written: bytes

    def reads(self, path, offset):
        return (self.name, self.path) == ("read", path) and self.offset <= offset < self.offset + self.size


def read_trace(file):
    """The node may still run, or may have been killed within the last record."""
    calls = []
    with open(file, "rb") as trace:
        while (line := trace.readline()).endswith(b"\n"):
            time_ns, thread, name, path, new_path, *numbers = line.decode().split("\t")
            inode, offset, size, failed = map(int, numbers)
            written = trace.read(size) if name == "write" and not failed else b""
            calls.append(Call(int(time_ns), thread, name, path, new_path, inode, offset, size, bool(failed), written))
    return calls


def kind_of(path):
    """The path with N for each word that has a digit, such as data/engine/MANIFEST-N."""
    return re.sub(r"[a-zA-Z]*\d[a-zA-Z\d]*", "N", path)


@dataclasses.dataclass(frozen=True)
class Fault:
    """The calls that match fail, from the `first` to the `last`. `error` is the name of an errno, or WRONG_BIT."""
    call: str
    path: str
    error: str = "EIO"
    thread: str = "*"
    offset: int = -1
    first: int = 1
    last: int = ALWAYS

    def order(self):
        error = 0 if self.error == WRONG_BIT else getattr(errno, self.error)
        path = re.sub(r"\bN\b", "*[0-9]*", self.path)
        return f"fail {self.call} {path} {self.thread} {self.offset} {self.first} {self.last} {error}"
