"""The daemon of one history: its file, its log, and the commands that an operator runs."""

import json
import re
import shlex
import subprocess
import threading
import time

import pair

ADVICE = re.compile(r"fastpath-pair ((?:allow-overwrite|backfill) [\w.-]+(?: --adopt)?|use)\b")


class Daemon(pair.Daemon):
    def __init__(self, servers, name):
        """`name` is that of the database and of the slot."""
        super().__init__(servers.folder / f"{name}.toml", servers.folder / f"{name}.log")
        # For commands that need all mappings, also one that the daemon's file lacks.
        self.whole = pair.Daemon(servers.folder / f"{name}.whole.toml", None)
        self._head = f"""[postgres]\nurl = "{servers.url(name)}"\nslot = "{name}"
[fastpath]\nendpoints = ["{servers.fastpath.endpoint}"]\n[http]\nlisten = "127.0.0.1:{servers.http_port}"\n"""
        self._lines, self._reader, self._killed = [], None, True
        self._news = threading.Condition()

    def write(self, path, mappings):
        new = path.with_suffix(".new")
        new.write_text(self._head + mappings, encoding="utf-8")
        new.replace(path)

    @property
    def runs(self):
        return self.process is not None and self.process.poll() is None

    def start(self, last_event=None, delay_s=0):
        """If the daemon logs `last_event`, it is killed `delay_s` later."""
        if self.runs:
            return
        self.kill()
        self._killed = False
        self.process = subprocess.Popen(["setpriv", "--pdeathsig=KILL", self.programs / "fastpath-pair", "run", "--config", self.config],
                                        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL, text=True)
        self._reader = threading.Thread(target=self._read, args=(self.process, last_event, delay_s), daemon=True)
        self._reader.start()

    def _read(self, process, last_event, delay_s):
        with process.stdout:
            for line in process.stdout:
                if last_event in line.split():
                    time.sleep(delay_s)
                    self._killed = True
                    process.kill()
                self.note(line.rstrip())

    def kill(self):
        """Fails if the daemon has crashed. It may exit with a reason, since a service manager then starts it again."""
        crashed = not self._killed and not self.runs and self.process.returncode < 0
        self._killed = True
        super().kill()
        if self._reader:
            self._reader.join()
        assert not crashed, f"the daemon has ended by signal {-self.process.returncode}"

    def stop(self):
        if self.runs:
            self._killed = True
            self.end()
        self.kill()

    def note(self, line):
        """Adds a line to the log, which also has the test's steps."""
        with self._news:
            self._lines.append(line)
            self._news.notify_all()

    def lines(self):
        with self._news:
            return list(self._lines)

    def await_event(self, event, since, timeout_s):
        """Waits until a line after the first `since` ones has the event. It may never come."""
        with self._news:
            self._news.wait_for(lambda: any(event in line.split() for line in self._lines[since:] if line[:1] != ">"), timeout_s)

    def run(self, command, *arguments):
        done = super().run(command, *arguments)
        self.note(f"> fastpath-pair {shlex.join((command, *arguments))}: exit {done.returncode} {done.stdout}{done.stderr}".rstrip())
        return done

    def healthy(self):
        return self.run("status").returncode == 0

    def follow_advice(self):
        told = self.run("status")
        if advice := ADVICE.search(told.stdout + told.stderr):
            self.run(*advice[1].split())

    def listed(self, *options):
        """The values that `owed` prints with these options."""
        done = self.whole.run("owed", *options)
        entries = [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]
        return {(name, int(value["N"]) if "N" in value else value["S"].rstrip())
                for entry in entries for name, value in entry.get("values", {}).items() if value.keys() & {"N", "S"}}
