"""A node for the tests of the command line, and a pseudo-terminal to run it in."""

import contextlib
import json
import os
import pathlib
import pty
import re
import select
import shlex
import signal
import subprocess
import unittest

from node import TIMEOUT_S, Node, folder

BIN = pathlib.Path(os.environ["FASTPATH_BIN"]).resolve()
ALL_TYPES = {"s": {"S": "a\n\u00e4"}, "big": {"N": "12345678901234567890.5"}, "b": {"B": "AAH/"}, "t": {"BOOL": True}, "z": {"NULL": True},
             "m": {"M": {"k": {"SS": ["x"]}}}, "l": {"L": [{"B": ""}]}, "ss": {"SS": ["a", "b"]}, "ns": {"NS": ["1", "2"]},
             "bs": {"BS": ["AA=="]}, "a.b[0]": {"S": ""}}


class Terminal:
    """Runs a program whose input, output and controlling terminal are one pseudo-terminal."""

    def __init__(self, command, variables, cwd):
        self._screen, theirs = pty.openpty()
        self._bytes, self._seen = b"", 0
        self.process = subprocess.Popen(["setsid", "--ctty", "setpriv", "--pdeathsig=KILL", *command], stdin=theirs, stdout=theirs,
                                        stderr=theirs, env={**variables, "NO_COLOR": "1"}, cwd=cwd,
                                        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
        os.close(theirs)

    @property
    def shown(self):
        return self._bytes.decode(errors="replace").replace("\r\n", "\n")

    def _read(self):
        if not select.select([self._screen], [], [], TIMEOUT_S)[0]:
            raise AssertionError(f"the terminal is silent after {self.shown!r}")
        with contextlib.suppress(OSError):  # That is how a terminal ends.
            self._bytes += (piece := os.read(self._screen, 65536))
            return piece
        return b""

    def wait_for(self, text):
        """Returns the new output up to this text."""
        while (found := self._bytes.find(text.encode(), self._seen)) < 0:
            if not self._read():
                raise AssertionError(f"{text!r} is not in {self.shown!r}")
        new, self._seen = self._bytes[self._seen:found], found + len(text.encode())
        return new.decode(errors="replace")

    def type(self, keys):
        os.write(self._screen, keys.encode())

    def end(self):
        """Waits for the end, and returns the exit code."""
        while self._read():
            pass
        return self.process.wait()

    def close(self):
        self.process.kill()
        self.process.wait()
        os.close(self._screen)


class Shop(unittest.TestCase):
    """The tests of a class share a node. Each has its own folder, and the table `self.table`, which its lines call T."""

    settings = "groups = 2\n"

    @classmethod
    def setUpClass(cls):
        cls.top = cls.enterClassContext(folder())
        (cls.top / "node.toml").write_text(cls.settings)
        cls.node = cls.start("node", cls.addClassCleanup)

    @classmethod
    def start(cls, name, cleanup):
        node = Node(BIN, cls.top / name, "--config", cls.top / "node.toml")
        cleanup(node.end, signal.SIGKILL)
        return node

    def setUp(self):
        self.table = self._testMethodName[5:40]
        self.here = self.top / self.table
        self.here.mkdir()
        self.variables = {name: value for name, value in os.environ.items() if not name.startswith(("FASTPATH_", "XDG_"))}
        self.variables.update(FASTPATH_ENDPOINTS=self.node.endpoint, HOME=str(self.here), TMPDIR=str(self.here))

    def words(self, line):
        program = [] if line.startswith("fastpath") else ["fastpath"]
        program, *arguments = program + [self.table if word == "T" else word for word in shlex.split(line)]
        return [BIN / program, *arguments]

    def run_line(self, line, text="", before=(), **variables):
        merged = {name: value for name, value in {**self.variables, **variables}.items() if value is not None}
        return subprocess.run([*before, *self.words(line)], input=text, env=merged, cwd=self.here, capture_output=True, text=True,
                              check=False)

    def do(self, line, *said, code=0, **options):
        """The command must end with `code`, and have all of `said` on stderr. Returns its output."""
        done = self.run_line(line, **options)
        self.assertEqual(done.returncode, code, f"{line}: {done.stdout}{done.stderr}")
        for words in said:
            self.assertIn(words, done.stderr, line)
        return done.stdout

    def quiet(self, line, **options):
        done = self.run_line(line, **options)
        self.assertEqual((done.returncode, done.stderr), (0, ""), line)
        return done.stdout

    def terminal(self, line):
        terminal = Terminal(self.words(line), self.variables, self.here)
        self.addCleanup(terminal.close)
        return terminal

    def shown(self, line):
        terminal = self.terminal(line)
        self.assertEqual(terminal.end(), 0, terminal.shown)
        return terminal.shown

    def finds_nothing(self, line, hint):
        """Only a terminal gets the hint."""
        self.assertEqual(self.quiet(line), "", line)
        self.assertRegex(self.shown(line), "hint: .*" + re.escape(hint))

    def fill(self, items, keys="--partition-key id:N"):
        self.do(f"table create T {keys}")
        self.load(items)

    def load(self, items):
        self.do("import T", text="".join(json.dumps(item) + "\n" for item in items))

    def found(self, line):
        return [json.loads(row) for row in self.do(line).splitlines()]

    def ids(self, options=""):
        return sorted(item["id"] for item in self.found(f"item scan T {options}"))

    def contents(self):
        return self.node.items(self.table)
