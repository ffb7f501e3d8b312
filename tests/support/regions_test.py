"""The proxy between regions, on which their tests and figures rely."""

import random
import select
import socket
import threading
import time
import unittest

from node import TIMEOUT_S, free_ports
from regions import Proxy


class ProxyTest(unittest.TestCase):
    def connect(self, round_trip_ms, mbit=0):
        """Returns a proxy, and both ends of a connection through it."""
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        target = listener.getsockname()[1]
        proxy = Proxy([target], round_trip_ms)
        self.addCleanup(proxy.close)
        if mbit:
            proxy.limit(mbit)
        client = self.enterContext(socket.create_connection(("127.0.0.1", proxy.ports[target]), TIMEOUT_S))
        server = self.enterContext(listener.accept()[0])
        server.settimeout(TIMEOUT_S)
        return proxy, client, server

    def test_each_direction_takes_at_least_half_the_round_trip(self):
        _, client, server = self.connect(60)
        for source, target in ((client, server), (server, client)):
            began = time.monotonic()
            source.sendall(b"x")
            self.assertEqual(target.recv(1), b"x")
            self.assertGreaterEqual(time.monotonic() - began, 0.03)

    def test_more_bytes_than_it_holds_arrive_in_order_before_the_end(self):
        _, client, server = self.connect(60)
        sent = random.Random(1).randbytes(20 << 20)
        threading.Thread(target=lambda: (client.sendall(sent), client.shutdown(socket.SHUT_WR))).start()
        with server.makefile("rb") as stream:
            self.assertTrue(stream.read() == sent)

    def test_a_limit_slows_and_counts_the_bytes(self):
        proxy, client, server = self.connect(0, mbit=8)
        began = time.monotonic()
        threading.Thread(target=lambda: server.sendall(bytes(200_000))).start()
        with client.makefile("rb") as stream:
            stream.read(200_000)
        self.assertGreaterEqual(time.monotonic() - began, 0.2)
        self.assertEqual(proxy.carried(), [0, 200_000])

    def test_a_cut_holds_bytes_back_until_it_heals(self):
        proxy, client, server = self.connect(0)
        proxy.cut()
        client.sendall(b"x")
        self.assertEqual(select.select([server], [], [], 0.1)[0], [])
        proxy.heal()
        self.assertEqual(server.recv(1), b"x")

    def test_a_dead_target_ends_the_connection(self):
        target = free_ports(1)
        proxy = Proxy([target])
        self.addCleanup(proxy.close)
        with socket.create_connection(("127.0.0.1", proxy.ports[target]), TIMEOUT_S) as client:
            self.assertEqual(client.recv(1), b"")


if __name__ == "__main__":
    unittest.main()
