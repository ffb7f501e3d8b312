"""A TCP proxy on loopback that delays all bytes. It is the network between regions that run on one machine.

usage: proxy.py ROUND_TRIP_MS[/MBIT] PORT:TARGET...

It passes each connection to PORT on to the port TARGET, and prints "ready" once it listens. It needs no commands:
SIGSTOP makes the network silent, SIGCONT heals it, and after the proxy's end all connections are refused.

With MBIT, the bytes to all targets share so many megabits a second, and so do the bytes from them. SIGUSR1 prints how
many bytes have entered in these two directions.
"""

import collections
import contextlib
import select
import signal
import socket
import sys
import time

HELD_BYTES = 8 << 20  # A direction holds at most this much, like a TCP window. Then its sender must wait.
PIECE_BYTES = 256 << 10
CONNECTIONS = 400  # select() takes only descriptors below 1,024. Unlike poll(), it waits for fractions of a millisecond.
PACKET_S = 0.004  # A limited line takes so much of one connection's bytes, and then turns to the next.
QUEUE_S = 0.02  # It takes bytes so far ahead, so that it stays busy while this process waits for a processor.


class Line:
    """One direction of the network, which all connections share. A rate of 0 is no limit."""

    def __init__(self, delay_s: float, bytes_per_s: float) -> None:
        self._delay_s, self._bytes_per_s = delay_s, bytes_per_s
        self._free_at = 0.0
        self.piece_bytes = min(PIECE_BYTES, max(1500, int(bytes_per_s * PACKET_S))) if bytes_per_s else PIECE_BYTES
        self.carried_bytes = 0

    def room_at(self) -> float:
        return self._free_at - QUEUE_S

    def carry(self, size: int, now: float) -> float:
        """Returns the time when the bytes arrive."""
        self.carried_bytes += size
        self._free_at = max(self._free_at, now) + (size / self._bytes_per_s if self._bytes_per_s else 0)
        return self._free_at + self._delay_s


class Direction:
    """The bytes on their way from `source` to `target`. An empty piece is the end of the stream."""

    def __init__(self, source: socket.socket, target: socket.socket, line: Line) -> None:
        self.source, self.target, self.line = source, target, line
        self.pieces: collections.deque[tuple[float, bytes]] = collections.deque()  # Each with the time when it is due.
        self.held_bytes = 0
        self.reading, self.writing = True, True

    def read(self, now: float) -> None:
        try:
            piece = self.source.recv(self.line.piece_bytes)
        except BlockingIOError:
            return
        except OSError:
            piece = b""
        self.pieces.append((self.line.carry(len(piece), now), piece))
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

    def __init__(self, round_trip_ms: float, mbit: float, routes: dict[int, int]) -> None:
        self.lines = [Line(round_trip_ms / 2000, mbit * 1e6 / 8) for _ in range(2)]
        self._targets = {socket.create_server(("127.0.0.1", port)): target for port, target in routes.items()}
        self._connections: list[tuple[Direction, Direction]] = []

    def turn(self) -> None:
        """Waits until bytes arrive or are due, and handles them."""
        directions = [direction for connection in self._connections for direction in connection]
        now = time.monotonic()
        readers = {each.source: each for each in directions if each.reading and each.held_bytes < HELD_BYTES and each.line.room_at() <= now}
        listeners = list(self._targets) if len(self._connections) < CONNECTIONS else []
        writers = [each.target for each in directions if each.pieces and each.pieces[0][0] <= now]
        times = [each.pieces[0][0] for each in directions if each.pieces] + [line.room_at() for line in self.lines]
        wait_s = min((at - now for at in times if at > now), default=None)
        readable = select.select([*readers, *listeners], writers, [], wait_s)[0]
        now = time.monotonic()
        for end in readable:
            if end in readers:
                readers[end].read(now)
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
        self._connections.append((Direction(client, server, self.lines[0]), Direction(server, client, self.lines[1])))


def main() -> None:
    try:
        routes = {int(port): int(target) for port, target in (route.split(":") for route in sys.argv[2:])}
        round_trip_ms, _, mbit = sys.argv[1].partition("/")
        proxy = Proxy(float(round_trip_ms), float(mbit or 0), routes)
    except (IndexError, ValueError):
        sys.exit(__doc__)
    except OSError as error:
        sys.exit(f"proxy.py: {error}")
    signal.signal(signal.SIGUSR1, lambda *_: print(*(line.carried_bytes for line in proxy.lines), flush=True))
    print("ready", flush=True)
    while True:
        proxy.turn()


if __name__ == "__main__":
    main()
