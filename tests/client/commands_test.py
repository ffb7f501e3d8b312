"""The command line against real nodes: input as people type it, and an operator's mistakes."""

import contextlib
import json
import os
import pathlib
import pty
import shutil
import signal
import subprocess
import unittest

from node import Node, eventually, folder

BIN = pathlib.Path(os.environ["FASTPATH_BIN"])
CONTROLS = "\x1b[2J\r\x9b\u202e"


def open_to_others(top):
    return [path for path in [top, *top.rglob("*")] if path.stat().st_mode & 0o077]


class Unready(Node):
    """A node that counts as started once it answers at all."""

    def _serves(self):
        with contextlib.suppress(OSError):
            return self.ask("/health")
        return False


class Case(unittest.TestCase):
    def setUp(self):
        self.addCleanup(os.umask, os.umask(0o022))
        self.here = self.enterContext(folder())
        self.config = self.here / "node.toml"
        self.config.write_text("groups = 1\n")

    def start(self, name, *arguments, programs=BIN):
        node = Node(programs, self.here / name, "--config", self.config, *arguments)
        self.addCleanup(node.end, signal.SIGKILL)
        return node

    def shop(self, name="node"):
        node = self.start(name)
        node.fastpath("table", "create", "shop", "--partition-key", "id:S", "--ttl", "expires")
        return node

    def refused(self, done, *words):
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        for word in words:
            self.assertIn(word, done.stderr)


class TypedInput(Case):
    def test_lines_headers_and_options(self):
        node = self.shop()
        lines = '\ufeff# Fruit\r\n  PUT   shop\t{"id":"a  b"} \r\n\r\n\tput\u00a0shop {"id":"c"}\r\nDelete  shop  "d"\r\n'
        node.fastpath("item", "batch-write", lines)
        self.assertEqual(len(node.fastpath("item", "batch-get", ' shop \t "a  b"\rshop   "c"\r').splitlines()), 2)
        self.refused(node.run("item", "batch-write", 'put shop {"id":"e"}\n\nput shop {"id"}'), "line 3")

        saved = self.here / "saved"
        saved.write_text('// One\n {"PUT": {"Table":"shop", "Item":{"id":"f"}}}\n')
        node.fastpath("transact", "write", "--file", saved)
        saved.write_text('{"Put": {"table":"shop", "Table":"other", "item":{"id":"g"}}}')
        self.refused(node.run("transact", "write", "--file", saved), '"table" twice')

        saved.write_text("ID,Price\nh,$7.25\n")
        told = node.run("import", "shop", saved, "--format", "CSV").stderr
        self.assertIn('"ID" is taken for "id"', told)
        self.assertIn('texts: Price ("$7.25")', told)
        node.fastpath("item", "update", "shop", "--key", '"h"', "--set", "stock = 2")
        self.assertEqual(json.loads(node.fastpath("item", "get", "shop", "--key", '"h"')), {"id": "h", "Price": "$7.25", "stock": 2})
        node.fastpath("table", "create", "typed", "--partition-key", "n : n", "--stream", "BOTH")
        self.assertEqual(node.tables()["typed"]["partition_key"], "n:N")
        node.fastpath("key", "create", "reader", "--read", "shop, typed")
        self.assertIn('"read":["shop","typed"]', node.fastpath("--json", "key", "list"))


class Output(Case):
    def on_terminal(self, node, *arguments):
        ours, theirs = pty.openpty()
        shown = b""
        with subprocess.Popen([BIN / "fastpath", "--endpoints", node.endpoint, *arguments], stdout=theirs, stderr=theirs,
                              env={**os.environ, "NO_COLOR": "1"}), open(ours, "rb", buffering=0) as screen:
            os.close(theirs)
            with contextlib.suppress(OSError):  # That is how a terminal ends.
                while piece := screen.read(4096):
                    shown += piece
        return shown.decode().replace("\r\n", "\n")

    def test_control_characters_are_escaped(self):
        node = self.start("node")
        node.fastpath("table", "create", "odd", "--partition-key", "id", "--ttl", CONTROLS.replace("[", "") + "\nforged")
        item = {"id": "a", "text": CONTROLS}
        node.fastpath("item", "put", "odd", json.dumps(item))
        for command in ("table list", "table describe odd", "item scan odd", "export odd --quiet",
                        'item put odd {"id":"a"} --if-not-exists', "import odd \x1b\u202e"):
            shown = self.on_terminal(node, *command.split(" "))
            self.assertRegex(shown, r"\\u001b.*\\u202e", command)
            self.assertNotRegex(shown, "[\x1b\r\x9b\u202e]|\nforged", command)
        self.assertEqual(json.loads(self.on_terminal(node, "item", "scan", "odd", "--format", "json")), item)
        self.assertIn("\x9b", node.fastpath("item", "scan", "odd"))
        self.assertNotIn("\x1b", node.fastpath("table", "list"))

    def test_recover_says_what_to_do_without_an_engine(self):
        node = self.shop()
        node.end()
        (node.data / "engine").rename(self.here / "elsewhere")
        recover = [BIN / "fastpathd", "recover", "--from", node.data, "--data", self.here / "recovered"]
        self.assertIn("Put it beside `log`", subprocess.run(recover, check=False, capture_output=True, text=True).stderr)
        (self.here / "elsewhere").rename(node.data / "engine")
        subprocess.run(recover, check=True, capture_output=True)

    def test_files_are_private(self):
        (self.here / "node").mkdir()
        node = self.shop()
        backups, recovered = self.here / "backups", self.here / "recovered"
        node.fastpath("backup", "create", backups)
        node.end(signal.SIGKILL)
        subprocess.run([BIN / "fastpathd", "recover", "--from", node.data, "--data", recovered], check=True, capture_output=True)
        for made in (backups, recovered, node.data / "engine", node.data / "log"):
            self.assertEqual(open_to_others(made), [])
        (recovered / "engine").chmod(0o755)
        self.start("recovered")
        self.assertEqual((recovered / "engine").stat().st_mode & 0o777, 0o750)


class Mistakes(Case):
    def test_a_new_cluster_is_not_taken_for_the_old_one(self):
        old, new = self.shop("old"), self.start("new")
        self.refused(old.run("--endpoints", new.endpoint, "item", "put", "shop", '{"id":"a"}'),
                     "different clusters", old.endpoint, new.endpoint)
        self.assertEqual(old.items("shop"), [])
        old.fastpath("--endpoints", f"localhost:{old.port}", "item", "put", "shop", '{"id":"a"}')

        backups = self.here / "backups"
        full, empty = (json.loads(node.fastpath("--json", "backup", "create", backups))["path"] for node in (old, new))
        old.end(signal.SIGKILL)
        advice = new.run("--endpoints", old.endpoint, "backup", "restore", backups)
        self.refused(advice, full)
        self.assertNotIn(empty, advice.stderr)
        self.assertIn("no tables", new.run("backup", "restore", empty).stderr)

    def test_lost_disks(self):
        first = self.start("first")
        second, third = (self.start(name, f"--seed=127.0.0.1:{first.port + 1}") for name in ("second", "third"))
        first.wait_for_cluster(3)
        self.assertNotIn("warning", first.fastpath("cluster", "status", "--strict"))
        third.end(signal.SIGKILL)
        self.assertNotIn("RUNBOOK", first.fastpath("--timeout", "2", "cluster", "status"))
        for form in ((), ("--json",)):
            strict = first.run("--timeout", "2", *form, "cluster", "status", "--strict")
            self.refused(strict)
            self.assertIn("node 3 does not answer", strict.stdout)
        shutil.rmtree(third.data)
        third.start()
        eventually("node 4 is on the map", lambda: '"id":4' in first.fastpath("--json", "cluster", "status"))
        for command in ("remove", "drain", "add"):
            for address in (third.endpoint, f"127.0.0.1:{third.port + 1}"):
                self.refused(first.run("--timeout", "2", "cluster", command, "--dry-run", address), "node 3", "node 4")
        for node in (second, third):
            node.end(signal.SIGKILL)
        self.assertRegex(first.fastpath("--timeout", "2", "cluster", "status"), "no majority.*Lost majority.*RUNBOOK.md")
        self.refused(first.run("--timeout", "2", "cluster", "status", "--strict"))

    def test_processes_that_must_not_serve(self):
        first = self.shop("first")
        second, third = (self.start(name, f"--seed=127.0.0.1:{first.port + 1}") for name in ("second", "third"))
        first.wait_for_cluster(3)
        third.end()
        shutil.copytree(third.data, self.here / "copy")
        third.start()
        copy = Unready(BIN, self.here / "copy")
        self.addCleanup(copy.end, signal.SIGKILL)
        first.end(signal.SIGKILL)
        shutil.rmtree(first.data)
        first.start(wait=False)
        eventually("the wiped node stops", lambda: "stopped_serving" in first.log())

        for node, words, metric in ((copy, "another process already runs as node 3", "duplicate"),
                                    (first, "start it with --seed", "foreign_cluster")):
            eventually(words, lambda: words in node.ask("/health")[1])
            self.assertEqual(node.ask("/health")[0], 503)
            self.assertIn(f"fastpath_{metric}_stopped 1", node.ask("/metrics")[1])
            self.assertIn(words, pathlib.Path(f"{node.data}.log").read_text())
            eventually("the gateway refuses", lambda: words in node.ask("/", 3, "POST", "{}")[1])
            eventually("a client is told", lambda: words in node.run("--timeout", "0.3", "table", "list").stderr)
        eventually("status warns", lambda: f"as node 3 at 127.0.0.1:{copy.port + 1}" in second.fastpath("cluster", "status"))
        self.assertIn("fastpath_duplicate_calling 1", second.ask("/metrics")[1])
        self.assertIn("duplicate_calls", pathlib.Path(f"{second.data}.log").read_text())
        self.assertIn("shop", second.fastpath("--endpoints", first.endpoint, "table", "list"))

    def test_a_node_that_would_not_start_again_keeps_running(self):
        programs = self.here / "bin"
        programs.mkdir()
        for name in ("fastpath", "fastpathd"):
            (programs / name).symlink_to(BIN / name)
        first = self.start("first", programs=programs)
        nodes = [first, *(self.start(name, f"--seed=127.0.0.1:{first.port + 1}") for name in ("second", "third"))]
        first.wait_for_cluster(3)
        restart = ("cluster", "rolling-restart", "--wait", "5")
        self.config.write_text("grops = 1\n")
        for options in ((), ("--dry-run",), ("--command", "false")):
            self.refused(first.run(*restart, *options), "node 3 would not start again", "grops", "no node was restarted")
        self.refused(first.run(*restart, "--command", "false", "--no-check"), "the command failed")
        self.config.write_text('[tls]\nca_file = "none"\ncert_file = "none"\nkey_file = "none"\n')
        self.refused(first.run(*restart), "would not start again")
        self.config.write_text("")
        (programs / "fastpathd").unlink()
        nodes[2].data.rename(self.here / "moved")
        self.refused(first.run(*restart), "node 1 would not start again", "cannot run", "holds no store")
        self.assertEqual([node.process.poll() for node in nodes], [None] * 3)


if __name__ == "__main__":
    unittest.main()
