"""`transaction`: a step that commits together with the record that it has run.

It is a `free_thread` or a `free_call` of a `_TransactionStep`, which has the name of the user's
function, and its parameters without the session. No interpreter knows more than that.

Invariants:

* An attempt whose step is cancelled does not begin to commit.
* Inside of another step, equal calls have one key, so they commit at most once. One that may be
  meant as a second commit is refused.

Rejected:

* Running the function first, and inserting the record last, to save a statement. A repetition would
  run the function again, and could fail on its own earlier changes.
* Counting the equal calls inside of a step. A result that a timeout had dropped was committed
  again, and a repetition of the step could count differently.
* Recording exceptions. They have rolled back, so the journal suffices, and `retry` must run again.
"""

from __future__ import annotations

import asyncio
import functools
import inspect
import pkgutil
import threading
import time
from collections.abc import Awaitable, Callable, Generator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, Concatenate, ParamSpec, Protocol, TypeVar, final, overload

from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import Session, sessionmaker
from typing_extensions import override

from effactor._quoting import quoted
from effactor.programs._call import Call, free_thread
from effactor.programs._program import Program
from effactor.programs._step_keys import (
    KeyScope,
    RunningCall,
    current_call,
    current_scope,
    step_cancelled,
)
from effactor.sqlalchemy._attempts import Attempt, DurableCall, Retries, current_attempt
from effactor.sqlalchemy._records import RecordKey
from effactor_interpreters.durable.checkpoints import StepCheckpoints
from effactor_interpreters.durable.steps import origin_of
from effactor_interpreters.storage.transactions import as_key

A = TypeVar("A")
P = ParamSpec("P")
S = TypeVar("S", bound=Session)
T = TypeVar("T", bound=AsyncSession)
S_co = TypeVar("S_co", covariant=True)


class _Decorator(Protocol[S_co]):
    def __call__(
        self, function: Callable[Concatenate[S_co, P], A], /
    ) -> Callable[P, Program[A]]: ...


class _AsyncDecorator(Protocol[S_co]):
    def __call__(
        self, function: Callable[Concatenate[S_co, P], Awaitable[A]], /
    ) -> Callable[P, Program[A]]: ...


@overload
def transaction(sessions: sessionmaker[S]) -> _Decorator[S]: ...
@overload
def transaction(sessions: async_sessionmaker[T]) -> _AsyncDecorator[T]: ...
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
    committed just before, as it may if the database stays out of reach. A `retry` finds that out.

    A handler or another step of a durable run may run transactions, too. There, the function and
    its arguments tell them apart. So a second call with equal arguments is a `RuntimeError`, unless
    the first has raised, or a `retry` around it repeats it.

    Args:
        sessions: A `sessionmaker` for a `def`, which runs in a thread as with `free_thread`; or an
            `async_sessionmaker` for an `async def`. Its engine sets the isolation level.

    Returns:
        The decorator. The step has the name of the function, and `sim.answer` takes the decorated
        function. It has these defects, and commits nothing then: `RuntimeError` if the function
        commits, rolls back, uses a second engine, calls another `@transaction`, or continues after
        an error that has aborted the transaction; `TypeError` if its result has an ORM object, or
        a durable run cannot store it; `ValueError` if the engine is in AUTOCOMMIT.

    Raises:
        TypeError: If the function does not fit *sessions*, or has no parameter for the session.
    """
    check_sessions("transaction", sessions, "; write @transaction(sessions)")

    def decorate(function: Callable[..., Any]) -> Callable[..., Program[Any]]:
        is_async = isinstance(sessions, async_sessionmaker)
        _check_function(function, is_async=is_async)
        step = _OnLoop(sessions, function) if is_async else _InThread(sessions, function)

        @functools.wraps(function)
        def make_step(*args: object, **kwargs: object) -> Program[Any]:
            outer = current_attempt.get()
            if outer is not None:
                outer.refuse_inner_step(function.__name__)
            if isinstance(step, _InThread):
                return free_thread(step, *args, **kwargs)
            # `free_call` has a parameter `function`, which the user's function may have, too.
            return Call(step, args, kwargs)

        vars(make_step)["__signature__"] = step.__signature__
        # Pickle, Temporal and `sim.answer` know only the decorated function.
        vars(make_step)["__effactor_step__"] = step
        step.__effactor_decorated__ = make_step
        return make_step

    return decorate


def check_sessions(where: str, sessions: object, way_out: str = "") -> None:
    """Raise `TypeError` unless a value makes sessions."""
    if not isinstance(sessions, sessionmaker | async_sessionmaker):
        raise TypeError(
            f"{where}: sessions must be a sessionmaker or an async_sessionmaker, got "
            f"{type(sessions).__name__}{way_out}"
        )
    # The types rule this out, but code for SQLAlchemy 1.4 has it.
    if isinstance(sessions, sessionmaker) and issubclass(sessions.class_, AsyncSession):  # pyright: ignore[reportUnknownMemberType]
        raise TypeError(
            f"{where}: sessions is a sessionmaker with class_=AsyncSession; write "
            "async_sessionmaker(engine)"
        )


def _check_function(function: Callable[..., Any], *, is_async: bool) -> None:
    if not inspect.isfunction(function):
        raise TypeError(f"@transaction must decorate a function, got {quoted(function)}")
    name = function.__qualname__
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError(f"@transaction: {name} is one step, and cannot yield; use the session only")
    if inspect.iscoroutinefunction(function) and not is_async:
        raise TypeError(f"@transaction: {name} is an async def, so it needs an async_sessionmaker")
    if is_async and not inspect.iscoroutinefunction(function):
        raise TypeError(f"@transaction: {name} must be an async def, or get a plain sessionmaker")
    first = next(iter(inspect.signature(function).parameters.values()), None)
    is_positional = first and first.kind in {first.POSITIONAL_ONLY, first.POSITIONAL_OR_KEYWORD}
    if first is None or not is_positional or first.name in {"self", "cls"}:
        raise TypeError(
            f"@transaction: the first parameter of {name} must be the session, as in "
            f"def {function.__name__}(session, ...)"
        )


class _TransactionStep:
    """The function of the step. It pickles as the name of the decorated function."""

    __effactor_decorated__: object = None

    def __init__(self, sessions: Callable[[], Any], function: Callable[..., Any]) -> None:
        signature = inspect.signature(function)
        self.__signature__ = signature.replace(parameters=list(signature.parameters.values())[1:])
        self.__name__ = function.__name__
        self.__qualname__ = function.__qualname__
        self._sessions = sessions
        self._function = function
        self._counting = threading.Lock()

    @override
    def __repr__(self) -> str:
        return self.__qualname__

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        name = f"{self._function.__module__}:{self.__qualname__}"
        try:
            is_importable = _load(name) is self
        except (AttributeError, ImportError, ValueError):
            is_importable = False
        if not is_importable:
            raise TypeError(
                f"cannot pickle the transaction {self.__qualname__}: it is not importable as "
                f"{name}; define it at module level"
            )
        return _load, (name,)

    @contextmanager
    def _durable_call(self, args: object, kwargs: object) -> Generator[DurableCall | None]:
        """Enclose a call, and give it its record; None outside of a durable run."""
        scope = current_scope.get()
        if scope is None or scope.work.records is None:
            yield None
            return
        records = scope.work.records
        if not isinstance(records, StepCheckpoints):
            raise RuntimeError(  # noqa: TRY004 - no argument is wrong
                f"{self.__name__}: a handler on a host cannot run a @transaction for a durable "
                "run; call it in the durable workflow"
            )
        step = records.step
        use = _KeyUse(current_call.get() or RunningCall(), [args, kwargs])
        key = scope.key
        if getattr(step.operation, "function", None) is not self:
            # A handler, or a `run_free` inside of a step, may run several in that step.
            with self._counting:
                key = self._inner_key(scope, use)
        origin = origin_of(step.key)
        try:
            yield DurableCall(RecordKey(as_key(key), origin.run, origin.seed), records)
        except BaseException:
            use.has_raised = True
            raise

    def _inner_key(self, scope: KeyScope, use: _KeyUse) -> str:
        """Return the one key that it has in a scope. A repeated step may pass other arguments."""
        identity = scope.work.digest(["transaction", self.__name__])
        earlier = scope.calls.get(identity)
        if isinstance(earlier, _KeyUse) and not earlier.is_repeated_by(use, scope.work.digest):
            raise RuntimeError(
                f"{self.__name__}: one step of a durable run calls this @transaction twice, and "
                "after a crash nothing tells which call has committed; make each call a step of "
                f"the workflow, as in yield from {self.__name__}(...), or put the loop into it"
            )
        scope.calls[identity] = use
        return f"{scope.key}/{scope.work.digest([scope.work.id, identity])}"


@final
@dataclass
class _KeyUse:
    """The call that has a key inside of another step."""

    call: RunningCall
    arguments: object
    has_raised: bool = False

    def is_repeated_by(self, later: _KeyUse, digest: Callable[[object], str]) -> bool:
        """Tell whether a later call is its next attempt. It may have committed nevertheless."""
        if self.call.key and self.call.key == later.call.key:
            return True  # both are of one `retry`
        has_no_result = self.has_raised or self.call.is_cancelled
        return has_no_result and digest(self.arguments) == digest(later.arguments)


def _load(name: str) -> object:
    return pkgutil.resolve_name(name).__effactor_step__


@final
class _InThread(_TransactionStep):
    def __call__(self, /, *args: object, **kwargs: object) -> object:
        with self._durable_call(args, kwargs) as call:
            return self._commit(call, *args, **kwargs)

    def _commit(self, call: DurableCall | None, /, *args: object, **kwargs: object) -> object:
        retries = Retries(call)
        while True:
            attempt = Attempt(self.__name__, call)
            current_attempt.set(attempt)
            try:
                with self._sessions() as session:
                    earlier = attempt.begin(session, takes_over=retries.may_take_over)
                    if earlier is not None:
                        return earlier.value
                    result = attempt.finish(session, self._function(session, *args, **kwargs))
                    self._stop_if_cancelled()
                    attempt.commit(session)
                    return result
            except Exception as error:
                attempt.refuse_if_misuse(error)
                pause = retries.pause_after(error, attempt)
                if pause is None:
                    raise
            finally:
                attempt.stop_guarding()
            time.sleep(pause)
            self._stop_if_cancelled()

    @staticmethod
    def _stop_if_cancelled() -> None:
        if step_cancelled():
            raise asyncio.CancelledError


@final
class _OnLoop(_TransactionStep):
    async def __call__(self, /, *args: object, **kwargs: object) -> object:
        with self._durable_call(args, kwargs) as call:
            return await self._commit(call, *args, **kwargs)

    async def _commit(self, call: DurableCall | None, /, *args: object, **kwargs: object) -> object:
        retries = Retries(call)
        task = asyncio.current_task()
        assert task is not None
        cancellations = task.cancelling()
        while True:
            attempt = Attempt(self.__name__, call)
            current_attempt.set(attempt)
            try:
                async with self._sessions() as session:
                    takes_over = retries.may_take_over
                    earlier = await session.run_sync(attempt.begin, takes_over=takes_over)
                    if earlier is not None:
                        return earlier.value
                    result = await self._function(session, *args, **kwargs)
                    result = await session.run_sync(attempt.finish, result)
                    if task.cancelling() > cancellations:  # the function has caught it
                        raise asyncio.CancelledError
                    await session.run_sync(attempt.commit)
                    return result
            except Exception as error:
                attempt.refuse_if_misuse(error)
                pause = retries.pause_after(error, attempt)
                if pause is None or task.cancelling() > cancellations:
                    raise
            finally:
                attempt.stop_guarding()
            await asyncio.sleep(pause)
