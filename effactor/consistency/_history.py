"""`History`: records the operations of clients, with their start, end and outcome.

The four kinds of records are Jepsen's: invoke, ok, fail and info. A wrong `fail` would cause false
violations, so an uncertain outcome is recorded as `info`.

The order of the records is the real-time order: an operation that ended before another began
precedes it. Times are only for reports, because virtual time may stand still.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass, replace
from typing import Any, Literal, overload

from returns.result import Success
from typing_extensions import override

from effactor._arguments import Duration, check_callable
from effactor._quoting import class_of, quoted
from effactor.actors._message import Query, declared
from effactor.actors._ref import ActorRef
from effactor.errors import (
    ActorStopped,
    AskFailed,
    MailboxFull,
    MessageDropped,
    Unhandled,
    is_one_of,
)
from effactor.programs._conversions import from_result
from effactor.programs._do import Do, program
from effactor.programs._program import Program
from effactor.programs._sending import free_ask
from effactor.programs._spawn_stop_join import free_self
from effactor.programs._structure import a_program
from effactor.programs._time_random_log import free_now
from effactor.programs._typevars import A, E, F, M, R

Outcome = Literal["ok", "fail", "info"]


Classes = tuple[type[object], ...]


@program
def _recorded(
    history: History,
    operation: object,
    source: Program[Any, Any, Any],
    client: str | None,
    outcome_of: Callable[[object], Outcome],
) -> Do[Any, Any, Any]:
    if client is None:
        client = (yield from free_self()).path
    begin = yield from free_now()
    # A defect or an interrupt leaves the operation pending, which means that its effect is unknown.
    number = history.invoke(operation, client=client, at=begin.timestamp())
    result = yield from source.attempt()
    end = (yield from free_now()).timestamp()
    if isinstance(result, Success):
        history.ok(number, result.unwrap(), at=end)
    else:
        error = result.failure()
        history.end(outcome_of(error), number, error, at=end)
    return (yield from from_result(result))


# This is a dataclass and not a closure, so that programs that record equal operations are equal.
@dataclass(frozen=True, slots=True)
class _OutcomeOf:
    """What an error says about an operation.

    `"ok"` for a failure that the message declares, which is a reply; `"fail"` if the operation
    certainly had no effect; else `"info"`.
    """

    no_effect: Classes
    ref: ActorRef[Any] | None = None  # if the operation is an ask
    message: object = None

    def __call__(self, error: object) -> Outcome:
        if is_one_of(error, self.no_effect):
            return "fail"
        if self.ref is None:
            return "info"
        match error:
            case Unhandled() | MailboxFull() | MessageDropped() | ActorStopped(delivered=False):
                # The error may be that of an ask which the handler made, half-way through.
                is_same_message = error.message is self.message or error.message == self.message
                if is_same_message and error.target.endswith(self.ref.path):
                    return "fail"
                return "info"
            case AskFailed():
                return "info"
            case _:
                # An actor that crashed raises its own exception to those who `await ref.ask(...)`.
                failures = declared(class_of(self.message)).failures
                return "ok" if is_one_of(error, failures) else "info"


@dataclass(frozen=True, slots=True)
class RecordedOperation:
    """One operation of a history.

    Attributes:
        number: The number of the operation, in order of start, from 0.
        client: The name of the client, for reports.
        value: The operation, such as `Write(3)` or a message.
        begin: Number of the record of the start.
        end: Number of the record of the end; None for a pending operation.
        outcome: `"ok"` if there was a reply; `"fail"` if the operation certainly had no effect;
            `"info"` if this is unknown, also for a pending operation.
        result: The reply if the outcome is `"ok"`, else the error.
        began_at: The start time in seconds on the history's clock, or None.
        ended_at: The end time in seconds on the same clock, or None.
    """

    number: int
    client: str
    value: Any
    begin: int
    end: int | None = None
    outcome: Outcome = "info"
    result: Any = None
    began_at: float | None = None
    ended_at: float | None = None

    @override
    def __str__(self) -> str:
        match self.outcome:
            case "ok":
                return f"{quoted(self.value)} -> {quoted(self.result)}"
            case "fail":
                return f"{quoted(self.value)} failed"
            case "info":
                return f"{quoted(self.value)} -> ?"


class History:
    """A recorder of operations. Create a new one for each run."""

    __slots__ = ("_clock", "_operations", "_record_count")

    def __init__(self, clock: Callable[[], float] | None = None) -> None:
        """Begin empty.

        Args:
            clock: A function that returns the time in seconds, such as `time.time`, or None. It is
                for reports only. Programs use `free_now`.
        """
        check_callable("History", "clock", clock, "a function that returns seconds", optional=True)
        self._clock: Callable[[], float] | None = clock
        self._operations: list[RecordedOperation] = []
        self._record_count: int = 0

    @property
    def operations(self) -> tuple[RecordedOperation, ...]:
        """The operations so far, in order of start."""
        return tuple(self._operations)

    def __len__(self) -> int:
        return len(self._operations)

    def __iter__(self) -> Iterator[RecordedOperation]:
        return iter(self.operations)

    # ------------------------------------------------------------ by hand

    def invoke(self, operation: object, *, client: str = "", at: float | None = None) -> int:
        """Record the start of an operation.

        Args:
            operation: The operation.
            client: The name of the client, for reports.
            at: The time in seconds; None uses the clock, if there is one.

        Returns:
            The number of the operation, for `ok`, `fail` or `info`.
        """
        number = len(self._operations)
        began_at = self._now(at)
        self._operations.append(
            RecordedOperation(number, client, operation, self._record_count, began_at=began_at)
        )
        self._record_count += 1
        return number

    def ok(self, number: int, result: object = None, *, at: float | None = None) -> None:
        """Record that an operation succeeded with a reply.

        Args:
            number: The number from `invoke`.
            result: The reply.
            at: The time in seconds; None uses the clock, if there is one.

        Raises:
            ValueError: If the operation does not exist or has already ended.
        """
        self.end("ok", number, result, at=at)

    def fail(self, number: int, error: object = None, *, at: float | None = None) -> None:
        """Record that an operation failed and certainly has no effect.

        Args:
            number: The number from `invoke`.
            error: The error.
            at: The time in seconds; None uses the clock, if there is one.

        Raises:
            ValueError: If the operation does not exist or has already ended.
        """
        self.end("fail", number, error, at=at)

    def info(self, number: int, error: object = None, *, at: float | None = None) -> None:
        """Record that the effect of an operation is unknown, for example after a timeout.

        Args:
            number: The number from `invoke`.
            error: The error, such as a timeout.
            at: The time in seconds; None uses the clock, if there is one.

        Raises:
            ValueError: If the operation does not exist or has already ended.
        """
        self.end("info", number, error, at=at)

    def end(
        self, outcome: Outcome, number: int, result: object, *, at: float | None = None
    ) -> None:
        """Record the end of an operation; `ok`, `fail` and `info` do.

        Args:
            outcome: Which of the three.
            number: The number from `invoke`.
            result: The reply or the error.
            at: The time in seconds; None uses the clock, if there is one.

        Raises:
            ValueError: If the operation does not exist or has already ended.
        """
        if not 0 <= number < len(self._operations):
            raise ValueError(
                f"history.{outcome}: no operation {quoted(number)}; use the number from invoke"
            )
        operation = self._operations[number]
        if operation.end is not None:
            raise ValueError(
                f"history.{outcome}: operation {number} has ended already: {operation}"
            )
        self._operations[number] = replace(
            operation,
            end=self._record_count,
            outcome=outcome,
            result=result,
            ended_at=self._now(at),
        )
        self._record_count += 1

    def _now(self, at: float | None) -> float | None:
        if at is None and self._clock is not None:
            return self._clock()
        return at

    # ------------------------------------------------------------ as programs

    # A message may declare a reply or not: the overloads overlap, and the first wins.
    @overload
    def free_ask(  # type: ignore[overload-overlap]
        self,
        ref: ActorRef[M],
        message: Query[M, R, E],
        *,
        operation: object = None,
        client: str | None = None,
        timeout: Duration | None = None,
        no_effect: Classes = (),
    ) -> Program[R, AskFailed | E]: ...
    @overload
    def free_ask(
        self,
        ref: ActorRef[M],
        message: M,
        *,
        operation: object = None,
        client: str | None = None,
        timeout: Duration | None = None,
        no_effect: Classes = (),
    ) -> Program[Any, AskFailed]: ...
    def free_ask(
        self,
        ref: ActorRef[Any],
        message: object,
        *,
        operation: object = None,
        client: str | None = None,
        timeout: Duration | None = None,
        no_effect: Classes = (),
    ) -> Program[Any, Any]:
        """Ask an actor, and record the ask as an operation.

        The outcome is `ok` for a reply or a declared failure, `fail` if the message was certainly
        not handled, and `info` otherwise.

        Args:
            ref: The actor to ask.
            message: The message.
            operation: What to record, such as `Read()`; None records the message.
            client: The name of the client, for reports; None for the path of the actor or run.
            timeout: Seconds to wait for the reply, as for `free_ask`.
            no_effect: Classes of failures after which the message certainly had no effect.

        Returns:
            A program with the same result as `free_ask`.
        """
        ask = free_ask(ref, message, timeout=timeout)
        recorded = message if operation is None else operation
        return _recorded(self, recorded, ask, client, _OutcomeOf(no_effect, ref, message))

    def free_record(
        self,
        operation: object,
        program: Program[A, E, F],
        *,
        client: str | None = None,
        no_effect: Classes = (),
    ) -> Program[A, E, F]:
        """Run a program, and record it as one operation.

        After a failure, a defect or an interrupt, the outcome is `info`.

        Args:
            operation: The operation to record.
            program: The program.
            client: The name of the client, for reports; None for the path of the actor or run.
            no_effect: Classes of failures after which the operation certainly had no effect.

        Returns:
            A program that ends as *program* does.
        """
        source = a_program("history.free_record", "program", program)
        return _recorded(self, operation, source, client, _OutcomeOf(no_effect))

    # ------------------------------------------------------------ in async code

    @overload
    async def ask(
        self,
        ref: ActorRef[M],
        message: Query[M, R, Any],
        *,
        operation: object = None,
        client: str = "",
        timeout: Duration | None = None,
        no_effect: tuple[type[BaseException], ...] = (),
    ) -> R: ...
    @overload
    async def ask(
        self,
        ref: ActorRef[M],
        message: M,
        *,
        operation: object = None,
        client: str = "",
        timeout: Duration | None = None,
        no_effect: tuple[type[BaseException], ...] = (),
    ) -> Any: ...
    async def ask(
        self,
        ref: ActorRef[Any],
        message: object,
        *,
        operation: object = None,
        client: str = "",
        timeout: Duration | None = None,
        no_effect: tuple[type[BaseException], ...] = (),
    ) -> Any:
        """Ask, and record the ask as an operation: `await history.ask(ref, message)`.

        Args:
            ref: The actor to ask.
            message: The message.
            operation: The operation to record; None records the message.
            client: The name of the client, for reports.
            timeout: Seconds to wait for the reply.
            no_effect: Exceptions after which the message certainly had no effect.

        Returns:
            The reply. It raises the errors of `ref.ask`.
        """
        number = self.invoke(message if operation is None else operation, client=client)
        try:
            reply: object = await ref.ask(message, timeout=timeout)
        except BaseException as error:
            outcome_of = _OutcomeOf(no_effect, ref, message)
            self.end(outcome_of(error), number, error)
            raise
        self.ok(number, reply)
        return reply

    async def record(
        self,
        operation: object,
        awaitable: Awaitable[A],
        *,
        client: str = "",
        no_effect: tuple[type[BaseException], ...] = (),
    ) -> A:
        """Await an awaitable, and record it as one operation.

        Args:
            operation: The operation to record.
            awaitable: The awaitable.
            client: The name of the client, for reports.
            no_effect: Exceptions after which the operation certainly had no effect.

        Returns:
            The result of *awaitable*. It raises the exceptions of *awaitable*.
        """
        number = self.invoke(operation, client=client)
        try:
            answer = await awaitable
        except BaseException as error:
            outcome_of = _OutcomeOf(no_effect)
            self.end(outcome_of(error), number, error)
            raise
        self.ok(number, answer)
        return answer

    @override
    def __repr__(self) -> str:
        pending = sum(1 for operation in self._operations if operation.end is None)
        return f"<history of {len(self)} operations, {pending} pending>"
