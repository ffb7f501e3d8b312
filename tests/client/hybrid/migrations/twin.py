"""Law 1: a statement that works without the pair works with it, unless the manual lists the exception.

Each statement runs first in a twin database that has no pair and no publication. The twin commits it only if the paired
database takes it too, so both always have the same tables and rows.
"""

import contextlib
import enum
import re

import psycopg2

import catalogue
from pair import PATIENCE_S

NO_TRANSACTION = re.compile(r"^VACUUM|CONCURRENTLY")
WRITE = re.compile(r"INSERT|UPDATE|DELETE")


class Outcome(enum.Enum):
    DONE = "done"
    INVALID = "fails without the pair, too"
    NO_IDENTITY = "listed exception: no usable replica identity"
    UNLOGGED = "listed exception: SET UNLOGGED"
    NAMED_COLUMN = "listed exception: the publication names the column"


class _Aborted(Exception):
    """A listed exception has ended a transaction without savepoints."""


class Session:
    Error = psycopg2.Error

    def __init__(self, postgres, database):
        self._connection = psycopg2.connect(host="127.0.0.1", port=postgres.port, user="pair", dbname=database,
                                            options=f"-c statement_timeout={PATIENCE_S}s -c fastpath.migration=on")
        self._connection.autocommit = True
        self._cursor = self._connection.cursor()
        self.version = self._connection.server_version // 10000
        self.run(catalogue.PREPARE)

    def run(self, sql):
        self._cursor.execute(sql)

    def value(self, sql):
        self.run(sql)
        return self._cursor.fetchone()[0]

    def refusal(self, sql):
        """Runs the statement. Returns PostgreSQL's error, or None."""
        try:
            self.run(sql)
        except psycopg2.Error as error:
            if error.pgcode in (None, "42601"):  # A lost connection or wrong syntax is a fault of the test.
                raise
            return error
        return None

    def close(self):
        self._connection.close()


def listed_exception(sql, error):
    """The exception of the manual that explains the error, or None."""
    words = error.pgerror.lower()
    if error.pgcode in ("55000", "42P10") and re.search("cannot (update|delete from) table", words) and "replica identity" in words:
        return Outcome.NO_IDENTITY
    if "SET UNLOGGED" in sql and "part of a publication" in words:
        return Outcome.UNLOGGED
    if re.search("DROP COLUMN| TYPE ", sql) and re.search("publication of table|used by a publication", words):
        return Outcome.NAMED_COLUMN
    return None


class Twin:
    def __init__(self, paired, plain, journal):
        self._paired, self._plain, self._journal = paired, plain, journal
        self._catalogue = None
        self._savepoints = False
        self._migrated = False  # Since the daemon last had to make all tables writable.
        self._publication_names_columns = False  # The test has made a row filter or a column list.
        self.in_transaction = False
        self.changed_publication = False

    @property
    def catalogue(self):
        """The twin's catalogue, with the changes of an open transaction."""
        self._catalogue = self._catalogue or catalogue.Catalogue(self._plain)
        return self._catalogue

    def run(self, sql):
        """Runs the statement in both databases or in none."""
        if not WRITE.match(sql):
            self._catalogue, self._migrated = None, True
        if NO_TRANSACTION.search(sql) and not self.in_transaction:
            return self._run_alone(sql)
        begin, keep, undo = ("SAVEPOINT s", "RELEASE s", "ROLLBACK TO s") if self.in_transaction else ("BEGIN", "COMMIT", "ROLLBACK")
        if invalid := self._plain.refusal(f"{begin}; {sql}"):
            self._plain.run(undo)
            return self._note(sql, Outcome.INVALID, invalid)
        error = self._in_paired(sql, self._savepoints)
        self._plain.run(undo if error else keep)
        if not error:
            return self._note(sql, Outcome.DONE)
        outcome = self._note(sql, self._excuse(sql, error), error)
        if self.in_transaction and not self._savepoints:
            raise _Aborted()
        return outcome

    def change_publication(self, sql, names_columns=False):
        """The twin has no publication, and the daemon may change it at the same time. So the statement may fail."""
        self._migrated = self.changed_publication = True
        self._publication_names_columns |= names_columns
        error = self._in_paired(sql, savepoint=self.in_transaction)
        self._journal.statement(sql, "publication: refused" if error else "publication: done", error)

    @contextlib.contextmanager
    def transaction(self, savepoints, end):
        """`savepoints`: each statement is a subtransaction. `end`: COMMIT or ROLLBACK. Within a transaction it does nothing."""
        if self.in_transaction:
            yield
            return
        self._in_both("BEGIN")
        self.in_transaction, self._savepoints = True, savepoints
        try:
            yield
        except _Aborted:
            end = "ROLLBACK"
        self.in_transaction, self._savepoints, self._catalogue = False, False, None
        self._in_both(end)

    def check_writable(self):
        """After a wait, the publication must not keep any table from being changed."""
        tables = [table.name for table in self.catalogue.tables.values() if table.kind == "r"]
        # PostgreSQL checks the replica identity before it looks for rows, and in the same way for UPDATE.
        if error := self._paired.refusal("; ".join(f"DELETE FROM ONLY {table} WHERE false" for table in tables)):
            raise AssertionError(f"law 1: after a wait, a DELETE still fails\n{error.pgerror}")
        self._migrated = False

    def _run_alone(self, sql):
        """Such a statement cannot be rolled back, and may leave an invalid index if it fails."""
        invalid, error = self._plain.refusal(sql), self._paired.refusal(sql)
        if error and not invalid:
            raise AssertionError(f"law 1: this fails only with the pair: {sql}\n{error.pgerror}")
        if invalid and not error:
            raise AssertionError(f"the twin differs: this fails only there: {sql}\n{invalid.pgerror}")
        return self._note(sql, Outcome.INVALID if invalid else Outcome.DONE, invalid)

    def _in_paired(self, sql, savepoint):
        error = self._paired.refusal(f"SAVEPOINT s; {sql}; RELEASE s" if savepoint else sql)
        if error and savepoint:
            self._paired.run("ROLLBACK TO s")
        return error

    def _in_both(self, sql):
        self._journal.note(f"{sql};")
        self._plain.run(sql)
        if error := self._paired.refusal(sql):
            raise AssertionError(f"law 1: this fails only with the pair: {sql}\n{error.pgerror}")

    def _excuse(self, sql, error):
        outcome = listed_exception(sql, error)
        if (outcome is None or (outcome is Outcome.NO_IDENTITY and not self._migrated)
                or (outcome is Outcome.NAMED_COLUMN and not self._publication_names_columns)):
            raise AssertionError(f"law 1: this fails only with the pair: {sql}\n{error.pgerror}")
        return outcome

    def _note(self, sql, outcome, error=None):
        self._journal.statement(sql, outcome.value, error)
        return outcome
