"""`transaction`: turns a function that takes a session into a step that commits exactly once."""

import asyncio
import inspect
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Concatenate, Final, Protocol, final, overload

from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import Session, sessionmaker

from effactor._internal.lazy_annotations import signature
from effactor.programs._program import Program
from effactor.sqlalchemy._attempt import SessionAttempt
from effactor.sqlalchemy._tables import engine_of, record_table
from effactor_interpreters.durable.records.steps import JournalName
from effactor_interpreters.durable.transactions.attempts import (
    DurableCall,
    Retries,
    current_attempt,
)
from effactor_interpreters.durable.transactions.records import RecordKey, StoredRecord
from effactor_interpreters.durable.transactions.step import (
    BlockingStep,
    TransactionStep,
    check_function,
)

_NAME: Final = "@transaction"


class _Decorator[S](Protocol):
    def __call__[**P, A](
        self, function: Callable[Concatenate[S, P], A], /
    ) -> Callable[P, Program[A]]: ...


class _AsyncDecorator[S](Protocol):
    def __call__[**P, A](
        self, function: Callable[Concatenate[S, P], Awaitable[A]], /
    ) -> Callable[P, Program[A]]: ...


@overload
def transaction[S: Session](sessions: sessionmaker[S]) -> _Decorator[S]: ...
@overload
def transaction[T: AsyncSession](sessions: async_sessionmaker[T]) -> _AsyncDecorator[T]: ...
def transaction(sessions: sessionmaker[Any] | async_sessionmaker[Any]) -> Callable[..., Any]:
    """Decorate a function of a session, so that it returns a program: one step, one transaction.

    `def book(session, order)` becomes `yield from book(order)`. The transaction commits when the
    function returns, and rolls back when it raises. After a serialization failure or a deadlock the
    function runs again, for up to 60 seconds; so it should do nothing but use the session.

    In a durable run, the key and the result of the step are written in the same transaction, to the
    table `effactor_transactions`. A repeated step finds them, and returns that result. So the
    changes are committed exactly once, after any crash, `retry`, `resume` or paused process. A lost
    connection is then tried again, too, as is a timeout of the engine's pool. The database must be
    Postgres or SQLite.

    After a timeout or an interrupt, the transaction does not begin to commit. But it may have
    committed just before. The outcome is also unknown if the database stays unreachable. A `retry`
    finds out whether it has committed.

    If a worker freezes during the transaction, its row locks stay until another worker ends its
    connection. If the runs are in the same Postgres database, the takeover of the runs does that
    when the worker's lease ends, also behind PgBouncer. If the steps use another role than the
    runs, grant the role of the runs ``pg_signal_backend``, which covers all roles but superusers.
    Without the permission, the log names the connection that you have to end. The repeated step
    waits up to a minute for that, and then its run is stuck until you resume it.

    If the runs are on Temporal or in another database, the repeated step ends the lost transaction,
    provided that both workers use the same role. It does so after five seconds, or at once in a
    `retry` or after `resume`. It needs a thread and a connection for that, and all of those may be
    waiting for the locked row. So set Postgres's ``idle_in_transaction_session_timeout``, to more
    than the longest pause between two statements. If several lost transactions wait for one row,
    each of them holds it for that time in turn.

    In SQLite, nothing ends the lock of a frozen worker. All writes wait until you end that process.

    A handler or another step of a durable run may run transactions, too. There, a transaction is
    identified by its function, whatever its arguments are. So a second call is a `RuntimeError`,
    unless a `retry` around the first repeats it, or it equals a first call that has raised or timed
    out.

    Args:
        sessions: A `sessionmaker` for a `def`, which runs in a thread as with `free_thread`; or an
            `async_sessionmaker` for an `async def`. Its engine sets the isolation level.

    Returns:
        The decorator. The step has the name of the function, and `sim.answer` takes the decorated
        function. In these cases the step has a defect, and commits nothing: `RuntimeError` if the
        function commits, rolls back, uses a second engine, calls another `@transaction`, or
        continues after an error that has aborted the transaction; `TypeError` if its result has an
        ORM object, or a durable run cannot store it; `ValueError` if the engine is in AUTOCOMMIT.

    Raises:
        TypeError: If the function does not fit *sessions*, or has no parameter for the session.
    """
    check_sessions("transaction", sessions, "; write @transaction(sessions)")

    def decorate(function: Callable[..., Any]) -> Callable[..., Program[Any]]:
        _check_function(function, is_async=isinstance(sessions, async_sessionmaker))
        if isinstance(sessions, async_sessionmaker):
            return _OnLoop(sessions, function).decorated()

        def new_attempt(name: str, call: DurableCall | None) -> SessionAttempt:
            return SessionAttempt(name, call, sessions())

        return BlockingStep(
            _NAME, function, 1, new_attempt, partial(_read_record, sessions)
        ).decorated()

    return decorate


def check_sessions(where: str, sessions: object, way_out: str = "") -> None:
    """Raise `TypeError` unless *sessions* is a `sessionmaker` or an `async_sessionmaker`."""
    if not isinstance(sessions, sessionmaker | async_sessionmaker):
        raise TypeError(
            f"{where}: sessions must be a sessionmaker or an async_sessionmaker, got "
            f"{type(sessions).__name__}{way_out}"
        )
    # Type checkers reject `sessionmaker(class_=AsyncSession)`, but code written for SQLAlchemy 1.4
    # uses it.
    if isinstance(sessions, sessionmaker) and issubclass(sessions.class_, AsyncSession):  # pyright: ignore[reportUnknownMemberType]
        raise TypeError(
            f"{where}: sessions is a sessionmaker with class_=AsyncSession; write "
            "async_sessionmaker(engine)"
        )


def _check_function(function: Callable[..., Any], *, is_async: bool) -> None:
    check_function(_NAME, function)
    name = function.__qualname__
    if inspect.iscoroutinefunction(function) and not is_async:
        raise TypeError(f"@transaction: {name} is an async def, so it needs an async_sessionmaker")
    if is_async and not inspect.iscoroutinefunction(function):
        raise TypeError(f"@transaction: {name} must be an async def, or get a plain sessionmaker")
    first = next(iter(signature(function).parameters.values()), None)
    is_positional = first and first.kind in {first.POSITIONAL_ONLY, first.POSITIONAL_OR_KEYWORD}
    if first is None or not is_positional or first.name in {"self", "cls"}:
        raise TypeError(
            f"@transaction: the first parameter of {name} must be the session, as in "
            f"def {function.__name__}(session, ...)"
        )


async def _read_record(
    sessions: sessionmaker[Any] | async_sessionmaker[Any], journal: JournalName, key: RecordKey
) -> StoredRecord | None:
    def read(session: Session) -> StoredRecord | None:
        with session:  # it rolls back, so SQLite keeps no new table
            table = record_table(engine_of(_NAME, session), journal)
            return table.begin(session.connection()).read(key)

    if isinstance(sessions, sessionmaker):
        return await asyncio.to_thread(read, sessions())
    record: StoredRecord | None = await sessions().run_sync(read)
    return record


@final
class _OnLoop(TransactionStep):
    """The async counterpart of `BlockingStep`: runs an `async def` in a transaction."""

    def __init__(self, sessions: async_sessionmaker[Any], function: Callable[..., Any]) -> None:
        super().__init__(_NAME, function, 1, partial(_read_record, sessions))
        self._sessions = sessions

    async def __call__(self, /, *args: object, **kwargs: object) -> object:
        with self._durable_call(args, kwargs) as call:
            return await self._commit(call, *args, **kwargs)

    async def _commit(self, call: DurableCall | None, /, *args: object, **kwargs: object) -> object:
        retries = Retries(call)
        task = asyncio.current_task()
        assert task is not None
        cancellations = task.cancelling()
        while True:
            session: AsyncSession = self._sessions()
            attempt = SessionAttempt(self.__name__, call, session.sync_session)
            current_attempt.set(attempt)
            try:
                async with session:
                    begin = partial(attempt.begin, takes_over=retries.may_take_over)
                    earlier = await _run_sync(session, begin)
                    if earlier is not None:
                        return earlier.value
                    with attempt.explaining_misuse():
                        returned = await self._function(session, *args, **kwargs)
                    result = await _run_sync(session, partial(attempt.finish, returned))
                    if call is not None:
                        await call.step.flush_progress()
                    # The task was cancelled, but the user's function swallowed the exception. Do
                    # not commit.
                    if task.cancelling() > cancellations:
                        raise asyncio.CancelledError
                    await _run_sync(session, attempt.commit)
                    return result
            except Exception as error:
                pause = retries.pause_after(error, attempt)
                if pause is None or task.cancelling() > cancellations:
                    raise
            finally:
                attempt.stop_guarding()
            await asyncio.sleep(pause)


async def _run_sync[A](session: AsyncSession, function: Callable[[], A]) -> A:
    """Call *function* through `run_sync`, so that it may use the session's synchronous API."""
    return await session.run_sync(lambda _: function())
