"""cluster/up --regions, cluster/link and cluster/down. FASTPATH_BIN names the folder of the programs."""

import json
import os
import pathlib
import re
import socket
import subprocess
import sys
import unittest

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2] / "support"))
from node import ROOT, CommandLine, eventually, folder, free_ports, keeper  # noqa: E402

BIN = pathlib.Path(os.environ["FASTPATH_BIN"]).resolve()


class Launcher(unittest.TestCase):
    def setUp(self):
        self.data = self.enterContext(folder()) / "the data"  # The space finds missing quotes.
        self.enterContext(keeper(self.data))

    def script(self, name, *arguments):
        return subprocess.run([ROOT / "cluster" / name, "--data", self.data, *arguments], cwd=ROOT, capture_output=True, text=True,
                              check=False)

    def succeeds(self, name, *arguments):
        done = self.script(name, *arguments)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def refuses(self, words, name, *arguments):
        done = self.script(name, *arguments)
        self.assertEqual(done.returncode, 1, arguments)
        self.assertIn(words, done.stderr)

    def test_mistakes_are_named_and_leave_nothing(self):
        for names in ("east", "east,", "east,West", "east,../west", "a,b,c,d,e,f"):
            self.refuses("two to five names", "up", "--bin", BIN, "--regions", names)
        self.refuses("a region twice", "up", "--bin", BIN, "--regions", "east,west,east")
        self.refuses("from 1 to 9", "up", "--bin", BIN, "--regions", "east,west", "--nodes", "10")
        self.refuses("needs --regions", "up", "--bin", BIN, "--round-trip", "5")
        self.refuses("has no regions", "link", "cut")
        self.assertFalse(self.data.exists())

    def test_a_port_that_is_taken_is_found_before_anything_is_saved_or_started(self):
        port = free_ports(220)
        for offset in (106, 213):  # The proxy's for east, and the last of west.
            with socket.create_server(("127.0.0.1", port + offset)):
                self.refuses(f"port {port + offset} is taken", "up", "--bin", BIN, "--regions", "east,west", "--nodes", "2",
                             "--base-port", str(port))
            self.assertEqual(list(self.data.iterdir()), [])

    def test_a_foreign_folder_is_neither_used_nor_wiped(self):
        (self.data / "regions").mkdir(parents=True)
        self.refuses("holds other things", "up", "--bin", BIN, "--regions", "east,west")
        self.refuses("was not made by cluster/up", "down", "--wipe")
        self.assertTrue((self.data / "regions").exists())

    def follow(self, printed):
        """Runs the lines that `up` has printed, of which the last stops the regions. Returns their output."""
        lines = [line for line in printed.partition("\nTry ")[2].splitlines() if line.startswith("  ")]
        done = subprocess.run(["sh", "-euc", "\n".join(lines)], cwd=ROOT, capture_output=True, text=True, check=False, timeout=180)
        self.assertEqual(done.returncode, 0, printed + done.stdout + done.stderr)
        said = done.stdout.splitlines()
        self.assertEqual([line for line in said if line.isdigit()], ["11", "12"], said)  # Neither region saw the other's increment.
        self.assertEqual(re.findall(r'"likes": ?(\d+)', done.stdout), ["10", "13", "13"], said)
        self.assertNotIn("warning", done.stderr)
        return done.stdout

    def test_regions_gain_tls_and_have_a_pair_each(self):
        port = free_ports(220)
        up = ("up", "--bin", BIN, "--regions", "east,us-west", "--base-port", str(port), "--nodes", "1", "--groups", "1")
        self.succeeds(*up, "--with-postgres")
        self.refuses("stop them first", *up, "--tls")
        self.succeeds("down")
        self.succeeds(*up, "--tls")
        printed = self.succeeds(*up)  # It remembers both.
        self.assertIn(f"https://127.0.0.1:{port + 203}", printed)
        self.succeeds("down", "--data", self.data / "regions/east")
        self.succeeds("up", "--bin", BIN, "--data", self.data / "regions/east")
        west = CommandLine(BIN, port + 200, {"FASTPATH_TLS_CA": str(self.data / "regions/east/tls/ca.crt")})
        stock = json.loads(west.fastpath("item", "get", "products", "--key", '"lamp-1"'))["stock"]
        self.assertEqual(re.findall(r'"stock": ?(\d+)', self.follow(printed)), [str(stock - 1)] * 2)
        self.succeeds("down", "--wipe")
        self.assertFalse(self.data.exists())
        for offset in (104, 105, 205):
            self.assertRaises(ConnectionRefusedError, socket.create_connection, ("127.0.0.1", port + offset))

    def test_the_printed_lines_work_and_down_removes_everything(self):
        port = free_ports(220)
        config = self.data.parent / "small_log.toml"
        config.write_text("[log]\nsegment_bytes = 1048576\n", encoding="utf-8")
        up = ("up", "--bin", BIN, "--regions", "east,west", "--base-port", str(port), "--config", config)
        self.follow(self.succeeds(*up, "--nodes", "2", "--groups", "2"))

        self.refuses("holds the regions east west", "up", "--bin", BIN, "--regions", "east,north")
        self.succeeds(*up)
        self.succeeds("up", "--bin", BIN, "--nodes", "1", "--groups", "1", "--base-port", str(port))  # A single cluster fits beside them.
        east, west = (CommandLine(BIN, port + offset, {}) for offset in (100, 200))
        west.fastpath("item", "increment", "posts", "likes", "--key", '"hello"')
        eventually("the link works after a restart", lambda: "14" in east.fastpath("item", "get", "posts", "--key", '"hello"'))

        self.succeeds("down", "--wipe")
        self.assertFalse(self.data.exists())
        for offset in (0, 100, 106, 110, 200, 210):
            self.assertRaises(ConnectionRefusedError, socket.create_connection, ("127.0.0.1", port + offset))


if __name__ == "__main__":
    unittest.main()
