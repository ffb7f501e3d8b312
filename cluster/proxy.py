"""A TCP proxy on loopback that delays all bytes. It is the network between regions that run on one machine.

usage: proxy.py ROUND_TRIP_MS PORT:TARGET...

It passes each connection to PORT on to the port TARGET, and prints "ready" once it listens. It needs no commands:
SIGSTOP makes the network silent, SIGCONT heals it, and after the proxy's end all connections are refused.
"""

import collections
import contextlib
import select
import socket
import sys
import time

HELD_BYTES = 8 << 20  # A direction holds at most this much, like a TCP window. Then its sender must wait.
PIECE_BYTES = 256 << 10
CONNECTIONS = 400  # select() takes only descriptors below 1,024. Unlike poll(), it waits for fractions of a millisecond.


class Direction:
    """The bytes on their way from `source` to `target`. An empty piece is the end of the stream."""

    def __init__(self, source: socket.socket, target: socket.socket) -> None:
        self.source, self.target = source, target
        self.pieces: collections.deque[tuple[float, bytes]] = collections.deque()  # Each with the time when it is due.
        self.held_bytes = 0
        self.reading, self.writing = True, True

    def read(self, due: float) -> None:
        try:
            piece = self.source.recv(PIECE_BYTES)
        except BlockingIOError:
            return
        except OSError:
            piece = b""
        self.pieces.append((due, piece))
        self.held_bytes += len(piece)
        self.reading = bool(piece)

    def write(self, now: float) -> None:
        """Sends the pieces that are due, as far as the target takes them."""
        try:
            while self.pieces and self.pieces[0][0] <= now:
                due, piece = self.pieces[0]
                if not piece:
                    self._end()
                    return
                sent = self.target.send(piece)
                self.held_bytes -= sent
                if sent < len(piece):
                    self.pieces[0] = (due, piece[sent:])
                    return
                self.pieces.popleft()
        except BlockingIOError:
            pass
        except OSError:
            self._end()

    def _end(self) -> None:
        self.reading, self.writing = False, False
        self.pieces.clear()
        with contextlib.suppress(OSError):
            self.target.shutdown(socket.SHUT_WR)


class Proxy:
    """One thread serves all connections. `routes` has the target of each port."""

    def __init__(self, round_trip_ms: float, routes: dict[int, int]) -> None:
        self._delay_s = round_trip_ms / 2000
        self._targets = {socket.create_server(("127.0.0.1", port)): target for port, target in routes.items()}
        self._connections: list[tuple[Direction, Direction]] = []

    def turn(self) -> None:
        """Waits until bytes arrive or are due, and handles them."""
        directions = [direction for connection in self._connections for direction in connection]
        readers = {each.source: each for each in directions if each.reading and each.held_bytes < HELD_BYTES}
        listeners = list(self._targets) if len(self._connections) < CONNECTIONS else []
        now = time.monotonic()
        writers = [each.target for each in directions if each.pieces and each.pieces[0][0] <= now]
        wait_s = min((each.pieces[0][0] - now for each in directions if each.pieces and each.pieces[0][0] > now), default=None)
        readable = select.select([*readers, *listeners], writers, [], wait_s)[0]
        now = time.monotonic()
        for end in readable:
            if end in readers:
                readers[end].read(now + self._delay_s)
            else:
                self._accept(end)
        for direction in directions:
            direction.write(now)
        for there, back in [each for each in self._connections if not each[0].writing and not each[1].writing]:
            self._connections.remove((there, back))
            there.source.close()
            there.target.close()

    def _accept(self, listener: socket.socket) -> None:
        client = listener.accept()[0]
        server = socket.socket()
        for end in (client, server):
            end.setblocking(False)
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        server.connect_ex(("127.0.0.1", self._targets[listener]))  # A refusal shows as the end of the stream.
        self._connections.append((Direction(client, server), Direction(server, client)))


def main() -> None:
    try:
        routes = {int(port): int(target) for port, target in (route.split(":") for route in sys.argv[2:])}
        proxy = Proxy(float(sys.argv[1]), routes)
    except (IndexError, ValueError):
        sys.exit(__doc__)
    except OSError as error:
        sys.exit(f"proxy.py: {error}")
    print("ready", flush=True)
    while True:
        proxy.turn()


if __name__ == "__main__":
    main()
