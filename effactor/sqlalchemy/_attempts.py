"""`Attempt` is one transaction of a step, and `Retries` decides whether another follows.

All code here blocks. For an `AsyncSession` it runs in `run_sync`.

Invariants:

* Only `Attempt.commit` commits, and only the transaction in which the record was claimed.
* A result is committed only if the journal can store it, too.
* Each attempt of a step returns the result as it is stored.
"""

from __future__ import annotations

import random
import re
import sqlite3
import time
from collections import deque
from collections.abc import Mapping
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, Final, NamedTuple, NoReturn, cast, final

from sqlalchemy import Connection, Row, event
from sqlalchemy.exc import DBAPIError, InvalidRequestError, UnboundExecutionError
from sqlalchemy.exc import TimeoutError as PoolTimeout

from effactor._fields import fields
from effactor.errors import Undecodable, Unencodable
from effactor.programs._exits import Succeeded
from effactor.sqlalchemy._records import begin_now, is_in_autocommit, record_table
from effactor_interpreters.storage.values.writing import is_mapped, why_not_mapped

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sqlalchemy import Engine
    from sqlalchemy.orm import Session

    from effactor.sqlalchemy._records import RecordKey, RecordTable
    from effactor_interpreters.durable.checkpoints import StepCheckpoints

RETRY_TIME: Final = 60.0
"""Seconds after the first failure of a step in which it is tried again."""
TAKEOVER_TIME: Final = 5.0
"""Seconds that another attempt of the same step gets to end its transaction."""
_FIRST_PAUSE: Final = 0.005  # seconds
_LONGEST_PAUSE: Final = 0.5

_CONFLICTS: Final = frozenset({"40001", "40P01"})  # a serialization failure, a deadlock
_COMMIT: Final = re.compile(r"(?i)^\s*(?:commit|end)\b|;\s*commit[\s;]*$")
_ABORTED: Final = "25P02"  # an earlier statement of the transaction has failed
_ATOMS: Final = frozenset({str, bytes, int, float, bool, type(None)})

_HAS_COMMITTED: Final = (
    "has tried to commit; remove that, because effactor commits when the function returns, and use "
    "session.flush() if you need a generated id"
)
_HAS_BEGUN: Final = (
    'has tried to begin a transaction; remove "with session.begin()", because effactor begins and '
    "commits for you"
)
_HAS_ENDED: Final = (
    "has ended its transaction, as by session.rollback() or session.close(); raise an exception to "
    'roll back, or undo a part with "with session.begin_nested()"'
)
_HAS_CAUGHT: Final = (
    "has caught an error of the database, such as an IntegrityError, which has aborted its "
    'transaction; put the statement that may fail into "with session.begin_nested()"'
)
_HAS_TWO_BINDS: Final = (
    "has used a second connection, which cannot commit together with the first; write one "
    "@transaction for each database, each with a sessionmaker that has one engine"
)


current_attempt: Final[ContextVar[Attempt | None]] = ContextVar("effactor_attempt", default=None)
"""The latest attempt of this task or thread. It may have ended."""


class DurableCall(NamedTuple):
    """A call in a durable run: its record, and the step that it is, or is a part of."""

    key: RecordKey
    step: StepCheckpoints


class ClaimedElsewhere(TimeoutError):
    """Another attempt of the same step has an open transaction."""


def engine_of(where: str, session: Session) -> Engine:
    """Return the engine that a session uses for plain SQL."""
    try:
        return session.get_bind().engine
    except UnboundExecutionError:
        raise ValueError(
            f"{where}: the sessionmaker has no engine of its own; write sessionmaker(engine), and "
            "use one for each database"
        ) from None


@final
class Retries:
    """The failed attempts of one call."""

    def __init__(self, call: DurableCall | None) -> None:
        self._call = call
        self._pause = _FIRST_PAUSE
        self._first_failure: float | None = None  # on the monotonic clock
        self._claimed_since: float | None = None
        self._has_lost_connection = False

    @property
    def may_take_over(self) -> bool:
        """Whether another attempt has been given up, or has kept the step for too long."""
        # A `timeout` may end each attempt before that time. One that has lost its connection may
        # itself have been taken over, and must not strike back.
        if self._call is not None and self._call.step.attempt > 1 and not self._has_lost_connection:
            return True
        since = self._claimed_since
        return since is not None and time.monotonic() - since >= TAKEOVER_TIME

    def pause_after(self, error: Exception, attempt: Attempt) -> float | None:
        """Return the seconds until the next attempt; None if the error ends the call."""
        now = time.monotonic()
        if not isinstance(error, ClaimedElsewhere):
            self._claimed_since = None
        elif self._claimed_since is None:
            self._claimed_since = now
        if self._first_failure is None:
            self._first_failure = now
        if not self._is_passing(error, attempt) or now - self._first_failure >= RETRY_TIME:
            return None
        pause = self._pause
        self._pause = min(2 * pause, _LONGEST_PAUSE)
        return random.uniform(pause / 2, pause)  # so that those who have collided part

    def _is_passing(self, error: Exception, attempt: Attempt) -> bool:
        if isinstance(error, ClaimedElsewhere) or _is_conflict(error):
            return True
        if self._call is None:
            return False  # without a record, nobody knows whether a lost commit has happened
        if isinstance(error, PoolTimeout) and not attempt.has_connected:
            return True  # a thousand runs may begin a step at once, and a pool has 15 connections
        if isinstance(error, DBAPIError) and error.connection_invalidated:
            self._has_lost_connection = True
            return True
        # The server may be restarting. Only it knows whether the lost attempt has committed.
        return self._has_lost_connection and not attempt.has_connected


def _is_conflict(error: Exception) -> bool:
    if not isinstance(error, DBAPIError):
        return False
    cause = error.orig
    if isinstance(cause, sqlite3.OperationalError):
        # The other bits have details, such as that the snapshot is old.
        return getattr(cause, "sqlite_errorcode", 0) & 0xFF == sqlite3.SQLITE_BUSY
    return _sqlstate(error) in _CONFLICTS


def _sqlstate(error: DBAPIError) -> str | None:
    return getattr(error.orig, "sqlstate", None) or getattr(error.orig, "pgcode", None)


@final
class Attempt:
    """One transaction: `begin`, the user's function, `finish` and `commit`.

    Attributes:
        has_connected: Whether it has reached the database.
    """

    def __init__(self, name: str, call: DurableCall | None) -> None:
        self.has_connected: bool = False
        self._name = name
        self._call = call
        self._connection: Connection  # from `begin` on
        self._table: RecordTable  # the same, in a durable run
        self._transaction: object = None  # of the session
        self._is_guarding = False
        self._misuse = ""  # kept, because the function may catch the error

    def begin(self, session: Session, *, takes_over: bool) -> Succeeded[object] | None:
        """Open the transaction. Return the result if the step has committed before, else None."""
        engine = engine_of(self._name, session)
        if self._call is not None:
            self._table = record_table(engine, self._call.step.journal)
            self._table.prepare(engine)
        self._connection = session.connection()
        self.has_connected = True
        if is_in_autocommit(self._connection):
            raise ValueError(
                f"{self._name}: the engine has the isolation level AUTOCOMMIT, so it has no "
                "transactions; give @transaction a sessionmaker with another level"
            )
        if self._call is None:
            begin_now(self._connection)
        else:
            self._table.begin(self._connection)
            if not self._table.claim(self._connection, self._call.key):
                return self._earlier_result(self._call, takes_over=takes_over)
        self._transaction = session.get_transaction()
        self._guard(self._connection)
        event.listen(session, "after_begin", self._refuse_other_connection)
        self._is_guarding = True
        return None

    def _earlier_result(self, call: DurableCall, *, takes_over: bool) -> Succeeded[object]:
        record = self._table.read(self._connection, call.key)
        if record is None:
            if takes_over:
                self._table.end_other_attempt(self._connection, call.key)
            raise ClaimedElsewhere(
                f"{self._name}: another process has an open transaction for this step; end that "
                "process, or its connection"
            )
        if record.result is None:
            call.step.refuse_step(
                "it has committed a part of its changes through its driver; undo these, and delete "
                f"the row with the key {call.key.key!r} from effactor_transactions"
            )
        try:
            return cast("Succeeded[object]", call.step.values.loads_exit(record.result))
        except Undecodable as error:
            # As an exception, the program could catch it, and believe in a rollback.
            call.step.refuse_step(f"it has committed, but its result cannot be read: {error}")

    def finish(self, session: Session, result: object) -> object:
        """Write all that is left, which may wait for locks. Return the result as it is stored."""
        if self._misuse or session.get_transaction() is not self._transaction:
            self._refuse(_HAS_ENDED)
        if not session.is_active:  # a flush has failed
            self._refuse(_HAS_CAUGHT)
        try:
            return self._write_rest(session, result)
        except DBAPIError as error:
            if _sqlstate(error) != _ABORTED:
                raise
        return self._refuse(_HAS_CAUGHT)  # out here, so that the error does not show our statement

    def _write_rest(self, session: Session, result: object) -> object:
        mapped = _mapped_class_in(result)
        if mapped is not None:
            raise self._unstorable(why_not_mapped(mapped))
        session.flush()
        if self._call is None:
            if self._connection.dialect.name == "postgresql":
                # The COMMIT of an aborted transaction would roll back, and report no error.
                self._connection.exec_driver_sql("SELECT 1")
            return result
        values = self._call.step.values
        try:
            body = values.dumps_exit(Succeeded(result))
        except Unencodable as refusal:
            raise self._unstorable(refusal.reason) from None
        if not self._table.complete(self._connection, self._call.key, body):
            self._refuse(_HAS_ENDED)
        return cast("Succeeded[object]", values.loads_exit(body)).value

    def commit(self, session: Session) -> None:
        """Commit the user's changes and the record."""
        self._is_guarding = False
        driver = self._connection.connection
        try:
            session.commit()
        except DBAPIError as error:
            # SQLite keeps a transaction whose COMMIT has failed, and so would the pool.
            if not error.connection_invalidated and driver.is_valid:
                driver.rollback()
            raise

    def stop_guarding(self) -> None:
        """Leave the connection alone: a session may be bound to one that the user keeps."""
        self._is_guarding = False

    def _unstorable(self, reason: str) -> TypeError:
        return TypeError(
            f"{self._name}: its result cannot be stored, so nothing was committed: {reason}"
        )

    # ------------------------------------------------------------ what the function must not do

    def refuse_if_misuse(self, error: Exception) -> None:
        """Raise a clearer error in place of SQLAlchemy's, if the function has called `begin`."""
        is_begun = isinstance(error, InvalidRequestError) and "is already begun" in str(error)
        if self._is_guarding and is_begun:
            self._refuse(_HAS_BEGUN)

    def refuse_inner_step(self, name: str) -> None:
        """Raise if the function is running. A step that it builds would never be a part of it."""
        if self._is_guarding:
            self._refuse(
                f"has called {name}, which is a @transaction, too; move the shared code into a "
                "plain function that takes the session, and call that from both"
            )

    def _guard(self, connection: Connection) -> None:
        event.listen(connection, "commit", self._refuse_commit)
        event.listen(connection, "before_cursor_execute", self._check_statement)

    def _refuse_commit(self, connection: Connection) -> None:
        if self._is_guarding:
            # After an error here, SQLAlchemy takes the transaction for ended, and does not do this.
            connection.connection.rollback()
            self._refuse(_HAS_COMMITTED)

    def _check_statement(self, _connection: object, _cursor: object, sql: str, *_: object) -> None:
        if self._is_guarding and _COMMIT.search(sql):
            self._refuse(_HAS_COMMITTED)

    def _refuse_other_connection(self, session: Session, _: object, connection: Connection) -> None:
        if self._is_guarding and connection is not self._connection:
            self._guard(connection)
            has_ended = session.get_transaction() is not self._transaction
            self._refuse(_HAS_ENDED if has_ended else _HAS_TWO_BINDS)

    def _refuse(self, misuse: str) -> NoReturn:
        self._misuse = self._misuse or misuse
        raise RuntimeError(f"{self._name}: nothing was committed, because it {self._misuse}")


def _mapped_class_in(result: object) -> type[Any] | None:
    """Find an ORM object anywhere in a result, also where no journal will encode that."""
    pending = [result]
    seen: dict[int, object] = {}  # it keeps the parts, so that no id is used again
    while pending:
        part = pending.pop()
        if type(part) in _ATOMS or id(part) in seen:
            continue
        seen[id(part)] = part
        if is_mapped(type(part)):
            return type(part)
        if isinstance(part, Mapping):
            pending += cast("Mapping[object, object]", part).items()
        elif isinstance(part, list | tuple | set | frozenset | deque | Row):
            pending += cast("Iterable[object]", part)
        else:
            pending += [value for _, value in fields(part) or ()]
    return None
