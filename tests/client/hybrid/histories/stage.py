"""All that the steps of one history act on: a database, a table in Fastpath, a daemon, and the ledger."""

import contextlib
import dataclasses
import decimal
import subprocess

import botocore.exceptions
import pair
import psycopg2.errors
import row_ids
from daemon import Daemon
from judge import Broken, Judge
from ledger import Ledger
from schema import DRAFTS, KEYS, File

WAIT_S = "5"  # For one command. It is repeated.
SDK_ERRORS = (botocore.exceptions.ClientError, botocore.exceptions.ConnectionError, botocore.exceptions.HTTPClientError)


def plain(values):
    """A row or an item, without padding."""
    def convert(value):
        return int(value) if isinstance(value, decimal.Decimal) else value.rstrip() if isinstance(value, str) else value
    return {"body" if name == "content" else name: convert(value) for name, value in values.items() if name != "attachment"}


def demand(law, complaint):
    """Waits until `complaint` returns nothing. Otherwise its last words describe how the law is broken."""
    said = []
    try:
        pair.eventually("", lambda: said.append(complaint()) or not said[-1])
    except AssertionError as error:
        if not str(error).endswith("still not: "):
            raise
        raise Broken(law, said[-1]) from None


class Stage:
    def __init__(self, servers, schema):
        self.servers, self.schema = servers, schema
        self.name = servers.new_database()  # Also of the slot, and of the table in Fastpath.
        self.table = servers.dynamodb.Table(self.name)
        self.daemon = Daemon(servers, self.name)
        self.ledger = Ledger()
        self.judge = Judge(self.ledger)
        self.file = File(drafts=bool(schema.drafts))
        self.promises_fresh_reads = False  # From the first `wait` with the mapping in the file.
        self.mode = None
        self.dump = None
        self.dump_has_reused_ids = False  # Since the dump, a new row may have got the id of one of its rows.
        self.replica = None
        self.seen_absent = set()  # Keys without a row for which a consistent read has found no item.
        self.cleanup = contextlib.ExitStack()
        self._connection = None

    def begin(self):
        self.sql(self.schema.create_tables())
        for key in KEYS[:self.schema.rows]:
            self.ledger.rows[key] = self.ledger.new_row()
            self.sql(self.insertion(key, self.ledger.rows[key]))
        self.edit()
        self.catch_up()

    def close(self):
        with contextlib.suppress(AssertionError):  # The history has its verdict already.
            self.daemon.kill()
        self.cleanup.close()
        self.disconnect()
        self.servers.clear(self.name)

    # PostgreSQL

    def sql(self, text):
        """Runs the statements as one transaction, and returns the rows of the last. The pair may refuse none of them."""
        self._connection = self._connection or self.servers.connect(self.name)
        while True:
            with contextlib.suppress(psycopg2.errors.DeadlockDetected), self._connection.cursor() as cursor:
                cursor.execute(text)
                return cursor.fetchall() if cursor.description else []

    def disconnect(self):
        if self._connection:
            self._connection.close()
        self._connection = None

    def tool(self, program, *arguments, check=True):
        """Runs pg_dump or pg_restore on the database."""
        done = subprocess.run([pair.PG_BIN / program, "--dbname", self.servers.url(self.name), *arguments],
                              capture_output=True, text=True, check=False)
        assert done.returncode == 0 or not check, f"{program}: {done.stderr}"
        return done

    def columns(self):
        return [each["attname"] for each in self.sql(
            "SELECT attname FROM pg_attribute WHERE attrelid = 'notes'::regclass AND attnum > 0 AND NOT attisdropped ORDER BY attnum")]

    def may_lack_trigger(self):
        """Then SQL itself has to keep the ids true. The daemon removes the trigger of a mapping that has left the file."""
        guards = "SELECT 1 FROM pg_trigger WHERE tgrelid = 'notes'::regclass AND tgname LIKE 'zz%' AND tgenabled <> 'D'"
        return "row_id" in self.columns() and not (self.promises_fresh_reads and self.sql(guards))

    def column(self, draft):
        return "content" if draft == "body" and "content" in self.columns() else draft

    def id_of(self, key):
        """As a literal of SQL."""
        return repr(self.schema.id_of(key))

    def first_values(self, row):
        return {"title": row.title} | {draft: self.schema.padded(draft, row.writes[draft][0].value) for draft in DRAFTS}

    def insertion(self, key, row, table="notes"):
        values = self.first_values(row)
        return (f"INSERT INTO {table} (id, {', '.join(map(self.column, values))}) "
                f"VALUES ({self.id_of(key)}, {', '.join(map(repr, values.values()))});")

    def stored_rows(self):
        keys = {self.schema.id_of(key): key for key in KEYS}
        return {keys[row["id"]]: plain(row) for row in self.sql("SELECT * FROM notes")}

    # Fastpath

    @property
    def fastpath_leads(self):
        return self.mode == "fastpath"

    def get(self, key, consistent):
        """The item, which is empty if it is absent, or None if the read fails."""
        try:
            return plain(self.table.get_item(Key=self.schema.item_key(key), ConsistentRead=consistent).get("Item", {}))
        except SDK_ERRORS as error:
            self.daemon.note(f"> {error}")
            return None

    def read(self, key):
        """A consistent read, which is judged."""
        item = self.get(key, consistent=True) if self.promises_fresh_reads else None
        if item is not None:
            self.daemon.note(f"> item {key}: {item}")
            self.judge.check_read(key, item)
            if not item and key not in self.ledger.rows:
                self.seen_absent.add(key)
        return item

    # The pair

    def edit(self, **changes):
        """Changes the mapping file, and waits until a running daemon has taken it."""
        before, self.file = self.file, dataclasses.replace(self.file, **changes)
        self.daemon.write(self.daemon.whole.config, dataclasses.replace(self.file, mapped=True).mappings(self.schema, self.name))
        if self.file.drafts:
            row_ids.add_columns(self)
        mappings = self.file.mappings(self.schema, self.name)
        taken = self.daemon.runs and mappings != before.mappings(self.schema, self.name)
        if taken:
            self.catch_up()  # A daemon that is still starting may read either file.
        since = len(self.daemon.lines())
        self.daemon.write(self.daemon.config, mappings)
        self.promises_fresh_reads &= self.file.mapped and before.mapped
        if taken:
            self.daemon.await_event("file_taken", since, pair.PATIENCE_S)

    def succeed(self, *command):
        """Law 4: with a running daemon, and with the printed advice followed, the command succeeds in the end."""
        def complaint():
            self.daemon.start()
            done = self.daemon.run(*command)
            if done.returncode == 0:
                return None
            self.daemon.follow_advice()
            return f"`{' '.join(command)}` keeps failing: {done.stdout}{done.stderr}".strip()
        demand(4, complaint)

    def catch_up(self):
        self.succeed("wait", "--timeout", WAIT_S)
        self.promises_fresh_reads = self.file.mapped

    def let_postgres_lead(self):
        if self.fastpath_leads:
            self.succeed("mode", self.file.name, "fastpath-reads", "--compared-reads", "0")
            self.mode = "fastpath-reads"

    def read_lists(self):
        for option in row_ids.LISTS:
            self.judge.listed |= self.daemon.listed(option)

    def check_rows(self):
        """Law 2 in PostgreSQL. While Fastpath leads, a row may be older than the ledger's."""
        for key, row in self.stored_rows().items():
            if self.fastpath_leads:
                self.judge.check_unmixed(f"row {key}", row)
            else:
                self.judge.check_owner("row", key, row)
