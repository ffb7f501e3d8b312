"""One PostgreSQL and one node, which serve many histories, one after the other."""

import contextlib
import itertools
import os
import pathlib
import shutil
import signal
import tempfile

import both_stores
import pair
import psycopg2
import psycopg2.extras

MEMORY = pathlib.Path("/dev/shm")
MEMORY_NEEDED_BYTES = 2 << 30


class Servers:
    """The files are in memory if there is room. They go at the end, since a failed history saves its own logs."""

    def __init__(self):
        roomy = os.access(MEMORY, os.W_OK) and shutil.disk_usage(MEMORY).free > MEMORY_NEEDED_BYTES
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="histories_", dir=MEMORY if roomy else os.getcwd()))
        here = os.getcwd()
        os.chdir(self.folder)
        try:
            self._world = pair.World()
        finally:
            os.chdir(here)
        self.postgres, self.fastpath = self._world.postgres, self._world.fastpath
        self.http_port = next(self._world.ports)
        self.dynamodb = both_stores.dynamodb(self.fastpath)
        self._numbers = itertools.count(1)

    def close(self):
        self._world.stop(keep_data=False)
        shutil.rmtree(self.folder)

    def url(self, database):
        return f"host=127.0.0.1 port={self.postgres.port} dbname={database} user=pair"

    def connect(self, database):
        connection = psycopg2.connect(self.url(database), cursor_factory=psycopg2.extras.RealDictCursor)
        connection.autocommit = True
        return connection

    def new_database(self):
        name = f"history_{next(self._numbers)}"
        self.postgres.run(f"CREATE DATABASE {name}")
        return name

    def drop_slot(self, name):
        """Also takes it from a running daemon."""
        def dropped():
            with contextlib.suppress(AssertionError):  # The slot is still active.
                self.postgres.run(f"""
                    SELECT pg_terminate_backend(active_pid, 1000) FROM pg_replication_slots WHERE slot_name = '{name}';
                    SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '{name}'""")
                return True
            return False
        pair.eventually("the slot is dropped", dropped)

    def fail_over(self):
        """Restarts the server's own files as a standby without slots, and promotes it. No commit is lost."""
        self.postgres.process.send_signal(signal.SIGQUIT)
        self.postgres.process.wait()
        data = self.postgres.folder / "data"
        for slot in (data / "pg_replslot").iterdir():
            shutil.rmtree(slot)
        (data / "standby.signal").touch()
        self.postgres.start()
        assert self.postgres.run(f"SELECT pg_promote(true, {pair.PATIENCE_S})") == "t"

    def clear(self, database):
        """Removes all that a history has left, so that it does not slow down the next one."""
        self.drop_slot(database)
        pair.eventually("the database is dropped", lambda: self._dropped(database))
        for table in self.dynamodb.meta.client.list_tables()["TableNames"]:
            self.fastpath.do("table", "delete", table)

    def _dropped(self, database):
        with contextlib.suppress(AssertionError):  # A killed daemon's temporary slot lasts a moment longer.
            self.postgres.run(f"DROP DATABASE {database} WITH (FORCE)")
            return True
        return False
