"""Fuzzes the parsers of HTTP and of a bundle's lines. Python's own client is the reference for valid answers."""

import http.client
import io
import random
import types
import unittest
from unittest import mock

from support import CHUNKED, SEED, answer, chunk, effort, line
from fastpath_driver import _http
from fastpath_driver._bundles import Lines
from fastpath_driver._http import BadAnswer, Parser

ROUNDS = effort.amount(1000, 200_000)
TOKENS = [b"", b"\r\n", b"\n", b" ", b":", b"-1", b"0", b"\xb2", b"9" * 5000, b"\r\n\r\n", b"Content-Length: 3\r\n", b"0\r\n\r\n"]


def parse(pieces):
    parser, body = Parser(), b""
    for piece in [*pieces, b""]:
        try:
            body += parser.feed(piece)
        except BadAnswer:
            return None
        if parser.done:
            return parser.status, parser.headers, body
    raise AssertionError("the parser waits after the connection's end")


def parse_lines(pieces):
    lines, found = Lines(4, {}), []
    try:
        for piece in pieces:
            for number, each in lines.feed(piece):
                found.append((number, each.body))
    except BadAnswer:
        found.append((None, b""))
    return found


class Fuzz(unittest.TestCase):
    def setUp(self):
        self.random = random.Random(SEED)

    def split(self, data):
        cuts = sorted({0, len(data), *(self.random.randint(0, len(data)) for _ in range(self.random.choice([0, 2, 30])))})
        return [data[begin:end] for begin, end in zip(cuts, cuts[1:])]

    def spoil(self, data):
        for _ in range(self.random.randint(1, 3)):
            at = self.random.randint(0, len(data))
            data = data[:at] + self.random.choice([*TOKENS, self.random.randbytes(1)]) + data[at + self.random.randrange(3):]
        return data

    def valid(self):
        pick, body = self.random.choice, self.spoil(b"{}")
        head = pick([b"", b"HTTP/1.1 100 Continue\r\n\r\n"]) + pick([b"HTTP/1.1 200 OK", b"HTTP/1.0 503", b"HTTP/1.1 400 A b"]) + b"\r\n"
        head += b"".join(self.random.choices([b"A: b\r\n", b"a:c:d\r\n", b"Empty:\r\n", b"B:\t\xe9\r\n"], k=self.random.randrange(4)))
        chunks = b"".join(pick([b"%x", b"0%X", b"%x;a=b"]) % len(part) + b"\r\n" + part + b"\r\n" for part in self.split(body))
        return head + pick([b"\r\n" + body, b"content-LENGTH: %d\r\n\r\n%b" % (len(body), body),
                            b"Transfer-Encoding: Chunked\r\n\r\n%b0\r\n%b\r\n" % (chunks, pick([b"", b"Trailer: a\r\n"]))])

    def test_valid_answers_are_read_as_python_reads_them(self):
        for _ in range(ROUNDS):
            data = self.valid()
            with http.client.HTTPResponse(types.SimpleNamespace(makefile=lambda _: io.BytesIO(data))) as theirs:
                theirs.begin()
                headers = {name.lower(): theirs.getheader(name) for name in theirs.headers}
                self.assertEqual(parse(self.split(data)), (theirs.status, headers, theirs.read()), data)

    def test_spoiled_answers_have_one_outcome_however_they_arrive(self):
        for _ in range(ROUNDS):
            data = self.spoil(self.valid())
            self.assertEqual(parse(self.split(data)), parse([data]), data)

    def test_lines_answer_each_call_at_most_once(self):
        for _ in range(ROUNDS):
            bodies = [(number, self.spoil(b"{ }").replace(b"\n", b"")) for number in self.random.sample(range(4), 4)]
            data = b"".join(line(*each) for each in bodies)
            self.assertEqual(parse_lines(self.split(data)), bodies)
            data = self.spoil(data + line(self.random.randrange(6)))
            found = parse_lines(self.split(data))
            self.assertEqual(found, parse_lines([data]), data)
            self.assertEqual(len(found), len(dict(found).keys() & {None, *range(4)}), data)

    def test_a_cut_answer_is_never_whole(self):
        for data in (answer(), CHUNKED + chunk(b"ab") + chunk(b"")):
            self.assertEqual([end for end in range(1, len(data) + 1) if parse([data[:end]])], [len(data)])

    def test_limits(self):
        for start in (b"", CHUNKED):
            self.assertRaisesRegex(BadAnswer, "over 65536 bytes", Parser().feed, start + b"1" * _http.HEAD_LIMIT_BYTES)
        with mock.patch.object(_http, "ANSWER_LIMIT_BYTES", 500):
            self.assertRaisesRegex(BadAnswer, "over 500 bytes", Parser().feed, answer(b"1" * 500))
