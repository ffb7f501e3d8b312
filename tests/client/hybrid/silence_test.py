"""PostgreSQL, or the way to it, goes silent: no error arrives, and no connection is closed. Each case needs about ten
seconds to be noticed. So all cases begin together, in setUpClass, and each test then waits for the end of one."""

import contextlib
import ctypes
import json
import os
import select
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
import unittest

import pair

_world = None
LONG_S = 13  # Longer than the time after which a silent connection is given up.


def drop_packets(end):
    """The kernel drops all packets for this socket: a filter with the one instruction `return 0`."""
    program = ctypes.create_string_buffer(struct.pack("HBBI", 6, 0, 0, 0))
    so_attach_filter = 26
    end.setsockopt(socket.SOL_SOCKET, so_attach_filter, struct.pack("HP", 1, ctypes.addressof(program)))


class Gate:
    """A TCP proxy in this process that can go silent."""

    def __init__(self):
        self.port, self._ends, self._frozen, self._all = next(_world.ports), [], set(), False
        self._listener = socket.create_server(("127.0.0.1", self.port))
        threading.Thread(target=self._accept, daemon=True).start()

    def freeze(self, also_new=True):
        """Passes no more bytes. The kernel still acknowledges them."""
        self._all = also_new
        self._frozen.update(self._ends)

    def drop(self):
        self.freeze()
        for end in [self._listener, *self._ends]:
            drop_packets(end)

    def _accept(self):
        while True:
            client, _ = self._listener.accept()
            self._ends.append(client)
            if self._all:
                continue
            server = socket.create_connection(("127.0.0.1", _world.postgres.port))
            self._ends.append(server)
            for ends in ((client, server), (server, client)):
                threading.Thread(target=self._pass, args=ends, daemon=True).start()

    def _pass(self, source, target):
        with contextlib.suppress(OSError):
            while (piece := source.recv(65536)) and source not in self._frozen:
                target.sendall(piece)
        with contextlib.suppress(OSError):
            if source not in self._frozen:
                target.shutdown(socket.SHUT_RDWR)


def sql(text):
    return _world.postgres.run(text)


def mapping(name):
    return f'[[mapping]]\nname = "{name}"\nfrom = "public.{name}"\nkey = {{ id = "{{id}}" }}'


def prepare(name, ports):
    sql(f"CREATE TABLE {name} (id int PRIMARY KEY); INSERT INTO {name} VALUES (1)")
    return _world.daemon(name, mapping(name), ports=ports)


def start(*command, **more):
    return subprocess.Popen(["setpriv", "--pdeathsig=KILL", *command], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE, text=True, **more)


def hold(statement, meanwhile=lambda: None):
    """Returns a psql that has run the statement in a transaction. The transaction ends with its input."""
    psql = start(pair.PG_BIN / "psql", "-qAtX", f"host=127.0.0.1 port={_world.postgres.port} user=pair dbname=postgres")
    print(f"BEGIN; {statement}; SELECT 'held';", file=psql.stdin, flush=True)
    pair.eventually(f"{statement} is done", lambda: select.select([psql.stdout], [], [], 1)[0] or meanwhile())
    assert psql.stdout.readline() == "held\n"
    return psql


def report(daemon, query):
    """Begins a report through the repository's pool."""
    runner = start(pair.BIN / "hybrid_report_runner", daemon.config)
    print(json.dumps({"sql": query, "parameters": [], "threads": 1, "deadline_ms": pair.PATIENCE_S * 1000}),
          file=runner.stdin, flush=True)
    return runner


def waiting(words):
    return sql(f"SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query LIKE '%{words}%'") != "0"


class SilenceTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        _world.postgres.set(max_wal_senders=30, max_replication_slots=30)
        _world.postgres.stop()
        _world.postgres.start()
        cls.gates = {name: Gate() for name in ("dropped", "frozen", "forgotten", "cancel", "pool")}
        standby_port = next(_world.ports)
        ports = {"dropped": [cls.gates["dropped"].port, standby_port], "frozen": [cls.gates["frozen"].port, standby_port],
                 "forgotten": [cls.gates["forgotten"].port], "suspended": None, "busy": None}
        cls.daemons = {name: prepare(name, each) for name, each in ports.items()}
        for daemon in cls.daemons.values():
            daemon.start()
        for name, daemon in cls.daemons.items():
            pair.eventually(f"{name} is copied", lambda daemon=daemon: daemon.said("verified mapping"))
        cls.standby = pair.Postgres(_world.folder / "standby", standby_port, _world.postgres)
        cls.addClassCleanup(cls.standby.stop)
        cls.begin_statements()
        cls.begin_streams()
        cls.long_until = time.monotonic() + LONG_S

    @classmethod
    def begin_statements(cls):
        cls.leaving = prepare("cancel", [cls.gates["cancel"].port])
        pool = _world.daemon("pool", mapping("busy"), slot="busy", ports=[cls.gates["pool"].port])
        writer = hold("INSERT INTO cancel VALUES (2)")  # A new slot waits for it.
        cls.leaving.start()
        pair.eventually("the slot waits", lambda: waiting("CREATE_REPLICATION_SLOT"))
        cls.gates["cancel"].freeze()
        cls.leaving.signal(signal.SIGTERM)
        writer.communicate()

        lock = hold("DO 'BEGIN PERFORM pg_advisory_xact_lock(1); END'")
        cls.lost_report = report(pool, "SELECT 7, pg_advisory_xact_lock_shared(1)")
        pair.eventually("the report waits", lambda: waiting("lock_shared"))
        cls.gates["pool"].freeze(also_new=False)
        lock.communicate()
        cls.slow_report = report(cls.daemons["busy"], f"SELECT pg_backend_pid(), pg_sleep({LONG_S})")
        pair.eventually("the report sleeps", lambda: sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == "1")

    @classmethod
    def begin_streams(cls):
        cls.gates["dropped"].drop()
        cls.gates["frozen"].freeze()
        cls.gates["forgotten"].freeze(also_new=False)
        cls.standby.run("SELECT pg_promote(); INSERT INTO dropped VALUES (2); INSERT INTO frozen VALUES (2)")
        cls.sender = int(sql("SELECT active_pid FROM pg_replication_slots WHERE slot_name = 'suspended'"))
        cls.addClassCleanup(cls.wake_sender)
        pair.eventually("the sender is suspended while it is idle", cls.suspend_idle_sender)
        # A sender reads this catalogue at the first change of a table, and answers nothing while it waits for it.
        cls.lock = hold("LOCK pg_catalog.pg_publication_rel", cls.end_frozen_readers)
        cls.addClassCleanup(cls.lock.kill)
        sql("INSERT INTO busy VALUES (2); INSERT INTO forgotten VALUES (2)")

    @staticmethod
    def end_frozen_readers():
        """A connection that was frozen in the middle of a transaction would keep the catalogue's lock for ever."""
        sql("SELECT pg_terminate_backend(pid) FROM pg_locks JOIN pg_stat_activity USING (pid) "
            "WHERE relation = 'pg_publication_rel'::regclass AND mode = 'AccessShareLock' AND granted "
            "AND wait_event = 'ClientRead' AND state_change < now() - interval '3 s'")

    @classmethod
    def suspend_idle_sender(cls):
        """One that is decoding may hold the catalogue's lock, which this test would then wait for without end."""
        idle = f"SELECT wait_event ILIKE 'WalSenderWaitForWal' FROM pg_stat_activity WHERE pid = {cls.sender}"
        if sql(idle) == "t":
            os.kill(cls.sender, signal.SIGSTOP)
            if sql(idle) == "t":
                return True
            cls.wake_sender()
        return False

    @classmethod
    def wake_sender(cls):
        with contextlib.suppress(ProcessLookupError):
            os.kill(cls.sender, signal.SIGCONT)

    def end_lock(self):
        time.sleep(max(0, self.long_until - time.monotonic()))
        self.lock.kill()

    def test_a_busy_sender_is_waited_for(self):
        pair.eventually("the sender waits", lambda: waiting('SLOT "busy"'))
        self.end_lock()
        _world.wait_until_equal("busy")
        self.assertFalse(self.daemons["busy"].said("silent"))

    def test_a_long_statement_is_waited_for(self):
        self.end_lock()
        answer = json.loads(self.slow_report.communicate(timeout=pair.PATIENCE_S)[0])
        self.assertEqual(len(answer.get("rows", [])), 1, answer)

    def test_dropped_packets_lead_to_the_promoted_standby(self):
        _world.wait_until_equal("dropped", postgres=self.standby)

    def test_a_frozen_proxy_leads_to_the_promoted_standby(self):
        _world.wait_until_equal("frozen", postgres=self.standby)

    def test_a_stream_that_a_proxy_has_forgotten_begins_again(self):
        self.end_lock()
        _world.wait_until_equal("forgotten")

    def test_a_suspended_sender_ends_the_stream(self):
        pair.eventually("the daemon notices", lambda: self.daemons["suspended"].said("the connection is silent"))

    def test_the_pool_replaces_a_connection_whose_answer_is_lost(self):
        self.end_lock()
        answer = json.loads(self.lost_report.communicate(timeout=2 * pair.PATIENCE_S)[0])
        self.assertEqual(answer.get("rows"), ["7"], answer)

    def test_the_daemon_ends_although_nothing_takes_its_cancel_request(self):
        self.assertEqual(self.leaving.process.wait(pair.PATIENCE_S), 0)


def main():
    global _world
    _world = pair.World()
    program = unittest.main(module=__name__, argv=["silence", *sys.argv[1:]], exit=False, warnings="ignore")
    passed = program.result.wasSuccessful()
    _world.stop(keep_data=not passed)
    sys.exit(0 if passed else 1)


if __name__ == "__main__":
    # The tests import this file by its name, and share that module's world.
    import silence_test
    silence_test.main()
