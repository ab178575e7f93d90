"""`Attempt` is one transaction of a step, and `Retries` decides whether another follows.

All code here blocks. For an `AsyncSession` it runs in `run_sync`.

Invariants:

* Only the step commits, and only the transaction in which the record was claimed.
* A result is committed only if the journal can store it, too.
* Each attempt of a step returns the result as it is stored.
"""

from __future__ import annotations

import random
import re
import sqlite3
import time
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, ClassVar, Final, NamedTuple, NoReturn, cast, final

from effactor._internal.fields import fields
from effactor.programs._exits import Succeeded
from effactor.topics._errors import Undecodable, Unencodable
from effactor_interpreters.storage.postgres import sqlstate_of
from effactor_interpreters.storage.values.writing import is_mapped, why_not_mapped

if TYPE_CHECKING:
    from collections.abc import Generator, Iterable

    from effactor.programs._step_keys import KeyScope
    from effactor_interpreters.durable.checkpoints import StepCheckpoints
    from effactor_interpreters.durable.steps import JournalName
    from effactor_interpreters.durable.transactions.records import RecordKey, Records

RETRY_TIME: Final = 60.0
"""Seconds after the first failure of a step in which it is tried again."""
TAKEOVER_TIME: Final = 5.0
"""Seconds that another attempt of the same step gets to end its transaction."""
_FIRST_PAUSE: Final = 0.005  # seconds
_LONGEST_PAUSE: Final = 0.5

_CONFLICTS: Final = frozenset({"40001", "40P01"})  # a serialization failure, a deadlock
# The second is what the threads of a database in memory get, such as that of Django's tests.
_CONFLICTS_OF_SQLITE: Final = frozenset({sqlite3.SQLITE_BUSY, sqlite3.SQLITE_LOCKED})
_COMMIT: Final = re.compile(r"(?i)^\s*(?:commit|end)\b|;\s*commit[\s;]*$")
_ROLLBACK: Final = re.compile(r"(?is)^\s*(?:rollback|abort)\b(?!.*\bto\b)")
_ABORTED: Final = "25P02"  # an earlier statement of the transaction has failed
_ATOMS: Final = frozenset({str, bytes, int, float, bool, type(None)})

current_attempt: Final[ContextVar[Attempt | None]] = ContextVar("effactor_attempt", default=None)
"""The latest attempt of this task or thread, which may have ended.

The step sets it. A decorated function reads it, to notice that another one calls it.
"""


class DurableCall(NamedTuple):
    """A call in a durable run: its record, and the step that it is, or is a part of."""

    key: RecordKey
    step: StepCheckpoints
    scope: KeyScope


class Misuses(NamedTuple):
    """What a function must not do, with the way out in its library. Each follows "because it".

    Attributes:
        has_committed: It has tried to commit.
        has_ended: It has rolled back, or closed the connection.
        has_caught: It has continued after an error that has aborted the transaction.
        has_called: It has called another such function, whose name fills the braces.
    """

    has_committed: str
    has_ended: str
    has_caught: str
    has_called: str


class ClaimedElsewhere(TimeoutError):
    """Another attempt of the same step has an open transaction."""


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
        if isinstance(error, ClaimedElsewhere) or _is_conflict(attempt.error_of_driver(error)):
            return True
        if self._call is None:
            return False  # without a record, nobody knows whether a lost commit has happened
        if attempt.has_lost_connection(error):
            self._has_lost_connection = True
            return True
        if attempt.has_connected:
            return False
        # The server may be restarting. Only it knows whether a lost attempt has committed.
        return self._has_lost_connection or attempt.may_connect_later(error)


def _is_conflict(error: BaseException | None) -> bool:
    if isinstance(error, sqlite3.OperationalError):
        # The other bits have details, such as that the snapshot is old.
        return getattr(error, "sqlite_errorcode", 0) & 0xFF in _CONFLICTS_OF_SQLITE
    return sqlstate_of(error) in _CONFLICTS


class Attempt(ABC):
    """One transaction: `begin`, the user's function, `finish` and `commit`; and then `close`.

    Attributes:
        has_connected: Whether it has reached the database. `_open` sets it.
    """

    _MISUSES: ClassVar[Misuses]

    def __init__(self, name: str, call: DurableCall | None) -> None:
        self.has_connected: bool = False
        self._name = name
        self._call = call
        self._records: Records | None = None  # from `begin` on, in a durable run
        self._is_guarding = False
        self._misuse = ""  # kept, because the function may catch the error

    # ------------------------------------------------------------ what a library provides

    @property
    @abstractmethod
    def arguments(self) -> tuple[object, ...]:
        """What the function gets before the arguments of its call."""

    @abstractmethod
    def _open(self, journal: JournalName | None) -> Records | None:
        """Connect and begin. Return the records of the *journal*, if there is one."""

    @abstractmethod
    def _guard(self) -> None:
        """Begin to watch for misuses, as long as `_is_guarding`."""

    @abstractmethod
    def _flush(self) -> None:
        """Refuse a transaction that the function has spoiled, and write what it has left."""

    @abstractmethod
    def _commit(self) -> None: ...

    @abstractmethod
    def close(self) -> None:
        """Roll back what is not committed, and stop guarding."""

    @abstractmethod
    def error_of_driver(self, error: Exception) -> BaseException | None:
        """Return the exception that an error of the library wraps; None for any other error."""

    @abstractmethod
    def may_connect_later(self, error: Exception) -> bool:
        """Tell whether waiting may help after this error, which came in place of a connection."""

    @abstractmethod
    def has_lost_connection(self, error: Exception) -> bool:
        """Tell whether the connection has broken with this error."""

    @abstractmethod
    def _misuse_behind(self, error: Exception) -> str:
        """Say what the function has done wrong, if an error of the library means that; else ""."""

    # ------------------------------------------------------------ the transaction

    def begin(self, *, takes_over: bool) -> Succeeded[object] | None:
        """Open the transaction. Return the result if the step has committed before, else None."""
        call = self._call
        self._records = self._open(None if call is None else call.step.journal)
        if call is not None and self._records is not None and not self._records.claim(call.key):
            return self._earlier_result(call, self._records, takes_over=takes_over)
        if call is not None:
            call.scope.restart_progress()
        self._guard()
        self._is_guarding = True
        return None

    def _earlier_result(
        self, call: DurableCall, records: Records, *, takes_over: bool
    ) -> Succeeded[object]:
        record = records.read(call.key)
        if record is None:
            if takes_over:
                records.end_other_attempt(call.key)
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

    def finish(self, result: object) -> object:
        """Write all that is left, which may wait for locks. Return the result as it is stored."""
        if self._misuse:
            self._refuse(self._misuse)
        try:
            return self._write_rest(result)
        except Exception as error:
            if sqlstate_of(self.error_of_driver(error)) != _ABORTED:
                raise
        # Out here, so that the error does not show our statement.
        return self._refuse(self._MISUSES.has_caught)

    def _write_rest(self, result: object) -> object:
        self._flush()
        mapped = _mapped_class_in(result)
        if mapped is not None:
            raise self._unstorable(why_not_mapped(mapped))
        if self._call is None or self._records is None:
            return result
        values = self._call.step.values
        try:
            body = values.dumps_exit(Succeeded(result))
        except Unencodable as refusal:
            raise self._unstorable(refusal.reason) from None
        if not self._records.complete(self._call.key, body):
            self._refuse(self._MISUSES.has_ended)
        return cast("Succeeded[object]", values.loads_exit(body)).value

    def commit(self) -> None:
        """Commit the user's changes and the record."""
        self._is_guarding = False
        self._commit()

    def _unstorable(self, reason: str) -> TypeError:
        return TypeError(
            f"{self._name}: its result cannot be stored, so nothing was committed: {reason}"
        )

    # ------------------------------------------------------------ what the function must not do

    @contextmanager
    def explaining_misuse(self) -> Generator[None]:
        """Enclose the function, and raise a clearer error in place of one of the library."""
        try:
            yield
        except Exception as error:
            misuse = self._misuse_behind(error)
            if misuse:
                self._refuse(misuse)
            raise

    def refuse_inner_step(self, name: str) -> None:
        """Raise if the function is running. A step that it builds would never be a part of it."""
        if self._is_guarding:
            self._refuse(self._MISUSES.has_called.format(name))

    def _check_statement(self, sql: str) -> None:
        if self._is_guarding and _COMMIT.search(sql):
            self._refuse(self._MISUSES.has_committed)
        if self._is_guarding and _ROLLBACK.search(sql):  # SQLite would commit each later statement
            self._refuse(self._MISUSES.has_ended)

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
        elif isinstance(part, list | tuple | set | frozenset | deque) or _is_row(part):
            pending += cast("Iterable[object]", part)
        else:
            pending += [value for _, value in fields(part) or ()]
    return None


def _is_row(value: object) -> bool:
    return type(value).__module__ == "sqlalchemy.engine.row"
