"""The reservation of ports and the limits of `eventually`, which all Python suites with nodes rely on."""

import pathlib
import socket
import subprocess
import sys
import unittest

from node import eventually, free_ports


class Ports(unittest.TestCase):
    def test_another_process_does_not_get_a_reserved_port(self):
        last = free_ports(3) + 2
        other = subprocess.run([sys.executable, "-Bc", f"import node; node.free_ports(1, range({last}, {last + 1}))"],
                               cwd=pathlib.Path(__file__).parent, capture_output=True, text=True, check=False)
        self.assertIn("there are no 1 consecutive free ports", other.stderr)
        socket.create_server(("127.0.0.1", last)).close()  # The reservation does not hinder a server.

    def test_the_port_of_a_listener_is_not_free(self):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            port = listener.getsockname()[1]
            self.assertRaisesRegex(AssertionError, "free ports", free_ports, 1, range(port, port + 1))


class Eventually(unittest.TestCase):
    def test_the_last_try_counts(self):
        self.assertEqual(eventually("a value", [7, 0, None].pop, interval_s=0, tries=3), 7)

    def test_each_limit_ends_the_wait(self):
        for limit, left in (({"tries": 2}, 1), ({"timeout_s": -1}, 2)):
            answers = [True, False, False]
            with self.assertRaisesRegex(AssertionError, f"still not: {left} left"):
                eventually(lambda: f"{len(answers)} left", answers.pop, interval_s=0, **limit)


if __name__ == "__main__":
    unittest.main()
