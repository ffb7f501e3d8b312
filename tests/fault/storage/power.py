"""Computes from a trace which files a power cut leaves. It promises no more than POSIX does."""

import copy
import os

SECTOR_BYTES = 512
CHANGES = ("create", "mkdir", "write", "resize", "sync", "link", "rename", "remove")

# What survives besides the synced bytes, and the names in synced folders:
NOTHING, NAMES, SECTORS, ALL = "nothing", "names", "sectors", "all"  # SECTORS includes NAMES.


class File:
    def __init__(self, content=b""):
        self.now, self.synced = bytearray(content), content
        self._dirty = []  # Slices of `now`.

    def resize(self, size):
        self._dirty.append(slice(size, len(self.now)))
        self.now = self.now[:size].ljust(size, b"\0")

    def write(self, offset, data):
        if offset > len(self.now):
            self.resize(offset)
        self._dirty.append(slice(offset, offset + len(data)))
        self.now[self._dirty[-1]] = data

    def sync(self):
        synced = bytearray(self.synced[:len(self.now)].ljust(len(self.now), b"\0"))
        for part in self._dirty:
            synced[part] = self.now[part]
        self.synced, self._dirty = bytes(synced), []

    def fail_to_sync(self):
        """As in Linux, the bytes stay readable, and no later sync writes them."""
        self._dirty = []

    def save(self, path, kept, dice):
        path.write_bytes(self._torn(dice) if kept == SECTORS else self.now if kept == ALL else self.synced)

    def _torn(self, dice):
        size = len(dice.choice((self.synced, self.now)))
        versions = self.synced.ljust(size, b"\0"), self.now + self.synced[len(self.now):]
        return b"".join(dice.choice(versions)[at:at + SECTOR_BYTES] for at in range(0, size, SECTOR_BYTES))[:size]


class Folder:
    def __init__(self):
        self.now, self.synced = {}, {}

    def sync(self):
        self.synced = dict(self.now)

    def fail_to_sync(self):
        """A later sync still writes the names."""

    def save(self, path, kept, dice):
        path.mkdir()
        for name, entry in (self.synced if kept == NOTHING else self.now).items():
            entry.save(path / name, kept, dice)


class Disk:
    """A model of the folder `root`. All that the folder has at first counts as synced."""

    def __init__(self, root):
        self._inodes = {}
        self._root = self._load(root)

    def _load(self, path):
        entry = self._inodes[path.stat().st_ino] = Folder() if path.is_dir() else File(path.read_bytes())
        if path.is_dir():
            entry.now = {child.name: self._load(child) for child in sorted(path.iterdir())}
            entry.sync()
        return entry

    def after(self, calls):
        disk = copy.deepcopy(self)
        for call in calls:
            if call.name in CHANGES and not call.failed:
                disk._apply(call)
            elif call.name == "sync":
                disk._inodes[call.inode].fail_to_sync()
        return disk

    def save(self, root, kept, dice=None):
        self._root.save(root, kept, dice)

    def _place(self, path):
        """The entries of the path's folder, and its name among them."""
        *folders, name = path.split(os.sep)
        names = self._root.now
        for folder in folders:
            names = names[folder].now
        return names, name

    def _apply(self, call):
        if call.name == "write":
            self._inodes[call.inode].write(call.offset, call.written)
        elif call.name == "resize":
            self._inodes[call.inode].resize(call.size)
        elif call.name == "sync":
            self._inodes[call.inode].sync()
        else:
            self._change_name(call, *self._place(call.path))

    def _change_name(self, call, names, name):
        if call.name in ("create", "mkdir") and name not in names:
            names[name] = self._inodes[call.inode] = File() if call.name == "create" else Folder()
        if call.name == "create" and call.size == 0:
            names[name].resize(0)
        if call.name in ("link", "rename"):
            new_names, new_name = self._place(call.new_path)
            new_names[new_name] = names[name]
        if call.name in ("remove", "rename"):
            del names[name]
