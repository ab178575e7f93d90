"""`Attempt`: one try of a `@transaction` step. `Retries` decides whether to try again.

All code here blocks. For an `AsyncSession` it runs in `run_sync`.

Invariants:

* Only the step commits, and only the transaction in which the record was claimed.
* A result is committed only if the journal can store it, too.
* Each attempt of a step returns the result as it is stored.
"""

import random
import re
import sqlite3
import time
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Generator, Iterable, Mapping
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, ClassVar, Final, NamedTuple, NoReturn, cast, final

from effactor._internal.context_managers import contextmanager
from effactor._internal.fields import fields
from effactor._steps.scopes import KeyScope
from effactor.programs._exits import Succeeded
from effactor.topics._errors import Undecodable, Unencodable
from effactor_interpreters.storage.postgres.sqlstates import sqlstate_of
from effactor_interpreters.storage.values.writing import is_mapped, orm_object_message

if TYPE_CHECKING:
    from effactor_interpreters.durable.performing.checkpoints import StepCheckpoints
    from effactor_interpreters.durable.records.steps import JournalName
    from effactor_interpreters.durable.transactions.records import RecordKey, Records

RETRY_TIME: Final = 60.0
"""For how many seconds after its first failure we keep retrying a transaction."""
TAKEOVER_TIME: Final = 5.0
"""How many seconds we wait for another open transaction of the same step, before we kill it."""
_FIRST_PAUSE: Final = 0.005  # the initial delay before a retry, in seconds
_LONGEST_PAUSE: Final = 0.5

# The SQLSTATE codes for a serialization failure and a deadlock.
_CONFLICTS: Final = frozenset({"40001", "40P01"})
# The SQLite error codes for a conflict with another transaction. `SQLITE_LOCKED` occurs if threads
# share an in-memory database, as in Django's tests.
_CONFLICTS_OF_SQLITE: Final = frozenset({sqlite3.SQLITE_BUSY, sqlite3.SQLITE_LOCKED})
_COMMIT: Final = re.compile(r"(?i)^\s*(?:commit|end)\b|;\s*commit[\s;]*$")
_ROLLBACK: Final = re.compile(r"(?is)^\s*(?:rollback|abort)\b(?!.*\bto\b)")
_ABORTED: Final = "25P02"  # the SQLSTATE after an earlier statement of the transaction has failed
_ATOMS: Final = frozenset({str, bytes, int, float, bool, type(None)})

current_attempt: Final[ContextVar[Attempt | None]] = ContextVar("effactor_attempt", default=None)
"""The latest `Attempt` in this task or thread, even if that attempt has ended. This variable lets
us detect that one `@transaction` function calls another.
"""


class DurableCall(NamedTuple):
    """What a transaction needs to know when it is part of a durable run.

    *key* identifies the row that records the transaction's commit. *step* is the durable step in
    which the transaction runs.
    """

    key: RecordKey
    step: StepCheckpoints
    scope: KeyScope


class Misuses(NamedTuple):
    """Library-specific error texts for the mistakes that a transaction function can make.

    Each text completes the sentence "nothing was committed, because it ...".

    Attributes:
        has_committed: The function has tried to commit.
        has_ended: It has rolled back, or closed the connection.
        has_caught: It has continued after an error that has aborted the transaction.
        has_called: It has called another transaction function. `{}` stands for the callee's name.
    """

    has_committed: str
    has_ended: str
    has_caught: str
    has_called: str


class ClaimedElsewhere(TimeoutError):
    """Another attempt of the same step has an open transaction."""


@final
class Retries:
    """Tracks the failed attempts of one call, and decides whether and when to retry."""

    def __init__(self, call: DurableCall | None) -> None:
        self._call = call
        self._pause = _FIRST_PAUSE
        self._first_failure: float | None = None  # on the monotonic clock
        self._claimed_since: float | None = None
        self._has_lost_connection = False

    @property
    def may_take_over(self) -> bool:
        """Whether we may kill another open transaction of the same step.

        We may if it is left over from an earlier attempt, or has blocked us for `TAKEOVER_TIME`.
        """
        # If the program is retrying the step, kill the other transaction without waiting. Otherwise
        # a `timeout` shorter than `TAKEOVER_TIME` would end every attempt before our wait is over.
        # But do wait if we have lost our connection: a process that took over the run may have
        # killed our transaction, and we must not kill its transaction in return.
        if self._call is not None and self._call.step.attempt > 1 and not self._has_lost_connection:
            return True
        since = self._claimed_since
        return since is not None and time.monotonic() - since >= TAKEOVER_TIME

    def pause_after(self, error: Exception, attempt: Attempt) -> float | None:
        """Return how many seconds to wait before retrying, or None if *error* is final."""
        now = time.monotonic()
        if not isinstance(error, ClaimedElsewhere):
            self._claimed_since = None
        elif self._claimed_since is None:
            self._claimed_since = now
        if self._first_failure is None:
            self._first_failure = now
        if not self._is_transient(error, attempt) or now - self._first_failure >= RETRY_TIME:
            return None
        pause = self._pause
        self._pause = min(2 * pause, _LONGEST_PAUSE)
        return random.uniform(pause / 2, pause)  # add jitter, so that conflicts do not repeat

    def _is_transient(self, error: Exception, attempt: Attempt) -> bool:
        if isinstance(error, ClaimedElsewhere) or _is_conflict(attempt.error_of_driver(error)):
            return True
        if self._call is None:
            # Do not retry connection errors outside a durable run. Commits are not recorded there,
            # so we cannot know whether an interrupted commit succeeded.
            return False
        if attempt.has_lost_connection(error):
            self._has_lost_connection = True
            return True
        if attempt.has_connected:
            return False
        # We could not connect, so the server may be restarting. Always retry if we lost a
        # connection earlier, because only the server knows whether that attempt has committed.
        return self._has_lost_connection or attempt.may_connect_later(error)


def _is_conflict(error: BaseException | None) -> bool:
    if isinstance(error, sqlite3.OperationalError):
        # The low byte is the primary error code. The other bits only add details, such as a stale
        # snapshot.
        return getattr(error, "sqlite_errorcode", 0) & 0xFF in _CONFLICTS_OF_SQLITE
    return sqlstate_of(error) in _CONFLICTS


class Attempt(ABC):
    """One try at running the user's function in a database transaction.

    Attributes:
        has_connected: Whether this attempt has reached the database. Set by `_open`.

    The order of calls is `begin`, the user's function, `finish`, `commit` and `close`.
    """

    _MISUSES: ClassVar[Misuses]

    def __init__(self, name: str, call: DurableCall | None) -> None:
        self.has_connected: bool = False
        self._name = name
        self._call = call
        self._records: Records | None = None  # `begin` sets this in a durable run
        self._is_guarding = False
        # Remember the function's first mistake, because the function may catch the error that we
        # raise.
        self._misuse = ""

    # ------------------------------------------------------------ implemented for each ORM

    @property
    @abstractmethod
    def arguments(self) -> tuple[object, ...]:
        """The arguments that we pass to the function before the caller's, such as a session."""

    @abstractmethod
    def _open(self, journal: JournalName | None) -> Records | None:
        """Connect, and begin a transaction. If *journal* is given, return its `Records`."""

    @abstractmethod
    def _guard(self) -> None:
        """Install hooks that reject a commit or rollback while `_is_guarding` is true."""

    @abstractmethod
    def _flush(self) -> None:
        """Flush the ORM's pending changes. Raise if the function has broken the transaction."""

    @abstractmethod
    def _commit(self) -> None: ...

    @abstractmethod
    def close(self) -> None:
        """Roll back any uncommitted changes, and remove the hooks from `_guard`."""

    @abstractmethod
    def error_of_driver(self, error: Exception) -> BaseException | None:
        """Return the database driver's exception that the ORM has wrapped in *error*, or None."""

    @abstractmethod
    def may_connect_later(self, error: Exception) -> bool:
        """Return whether *error*, raised while connecting, may be temporary."""

    @abstractmethod
    def has_lost_connection(self, error: Exception) -> bool:
        """Return whether *error* means that the connection has broken."""

    @abstractmethod
    def _misuse_behind(self, error: Exception) -> str:
        """Explain which mistake in the user's function made the ORM raise *error*.

        Return a text from `Misuses`, or an empty string if none applies.
        """

    # ------------------------------------------------------------ the transaction

    def begin(self, *, takes_over: bool) -> Succeeded[object] | None:
        """Open the transaction. Return the result if the step has committed before, else None."""
        call = self._call
        self._records = self._open(None if call is None else call.step.journal)
        if call is not None:
            if self._records is not None and not self._records.claim(call.key, call.step.worker):
                return self._earlier_result(call, self._records, takes_over=takes_over)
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
            # Make the run stuck instead of raising. The program could catch an exception, and
            # wrongly assume that the transaction was rolled back.
            call.step.refuse_step(f"it has committed, but its result cannot be read: {error}")

    def finish(self, result: object) -> object:
        """Flush pending changes, store *result*, and return its decoded copy.

        This may wait for database locks.
        """
        if self._misuse:
            self._refuse(self._misuse)
        try:
            return self._write_rest(result)
        except Exception as error:
            if sqlstate_of(self.error_of_driver(error)) != _ABORTED:
                raise
        # `_refuse` raises an error. Call it outside the `except` block, so that the traceback does
        # not show our own failed SQL statement.
        return self._refuse(self._MISUSES.has_caught)

    def _write_rest(self, result: object) -> object:
        self._flush()
        mapped = _mapped_class_in(result)
        if mapped is not None:
            raise self._unstorable(orm_object_message(mapped))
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

    # ------------------------------------------------------------ detecting misuse

    @contextmanager
    def explaining_misuse(self) -> Generator[None]:
        """Wrap the user's function, and replace ORM errors from a misuse with clearer errors."""
        try:
            yield
        except Exception as error:
            misuse = self._misuse_behind(error)
            if misuse:
                self._refuse(misuse)
            raise

    def refuse_inner_step(self, name: str) -> None:
        """Raise if the user's function calls the transaction function *name* while it runs.

        That call would only build a new step, which would not be part of this transaction.
        """
        if self._is_guarding:
            self._refuse(self._MISUSES.has_called.format(name))

    def _check_statement(self, sql: str) -> None:
        if self._is_guarding and _COMMIT.search(sql):
            self._refuse(self._MISUSES.has_committed)
        # Reject ROLLBACK too, because SQLite would then autocommit each of the function's later
        # statements.
        if self._is_guarding and _ROLLBACK.search(sql):
            self._refuse(self._MISUSES.has_ended)

    def _refuse(self, misuse: str) -> NoReturn:
        self._misuse = self._misuse or misuse
        raise RuntimeError(f"{self._name}: nothing was committed, because it {self._misuse}")


def _mapped_class_in(result: object) -> type[Any] | None:
    """Return the class of any ORM object nested in *result*, or None.

    We search the result ourselves, so that the check also works outside a durable run, where
    nothing is encoded.
    """
    pending = [result]
    seen: dict[int, object] = {}  # keeps the objects alive, so that their ids are not reused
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
    # We recognize SQLAlchemy's `Row` by its module name, because we cannot import the class while
    # SQLAlchemy is an optional dependency.
    # https://github.com/sqlalchemy/sqlalchemy/blob/rel_2_1_10/lib/sqlalchemy/engine/row.py
    return type(value).__module__ == "sqlalchemy.engine.row"
