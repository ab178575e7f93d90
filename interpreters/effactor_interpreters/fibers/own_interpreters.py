"""`step`: run a program step by step, to write your own interpreter.

The engine evaluates blocks, recoveries, branches, forks, scopes, timeouts and interrupts. The
caller performs only the operations. It needs no timers of its own: each timeout is a `Sleep`.
"""

import math
from collections.abc import Callable, Mapping
from contextvars import copy_context
from functools import partial
from types import SimpleNamespace
from typing import Any, Generic, NamedTuple, cast, override

from returns.maybe import Some

from effactor._internal.quoting import outlined
from effactor._internal.typevars import A, E
from effactor.actors._ask_tell_stop import Ask, AskEphemeral
from effactor.actors._errors import AskTimeout
from effactor.actors._streamed_replies import AskStream, CloseReplies, NextReply
from effactor.programs._effects import Perform
from effactor.programs._errors import UnhandledEffect
from effactor.programs._exits import Died, Exit, FailedWith, Interrupted, Succeeded
from effactor.programs._operation import Operation
from effactor.programs._program import Program
from effactor.programs._structure import factory_name, require_program
from effactor.programs._time_random_log import Sleep
from effactor_interpreters.fibers.coordination import Contents
from effactor_interpreters.fibers.diagnosis.exception_notes import LOG
from effactor_interpreters.fibers.durable_branches import DurableBranch
from effactor_interpreters.fibers.effects import perform_effect
from effactor_interpreters.fibers.fiber import Fiber, describe_operation
from effactor_interpreters.fibers.outcomes import OperationFailed
from effactor_interpreters.fibers.synchronous import ENGINE, VirtualOwner
from effactor_interpreters.fibers.timer_labels import TimeoutLabel


class Request:
    """An operation for which a program waits. Complete it once, with one of four methods.

    The program then continues until all its branches wait again. If the result is no longer needed,
    these methods raise `RuntimeError`.

    Attributes:
        operation: The operation: `Ask`, `Tell`, `Sleep`, `Call` and so on, your own operation, or
            `Perform` for an effect that the program does not handle. A timeout is a `Sleep`:
            completing it means that the time is over. So is the `timeout=` of an ask, which comes
            right after the ask. The timeout of a streamed reply comes after each `NextReply`.
        is_open: Whether the result is still needed. It is False after the request was completed, or
            if the program was interrupted, for example because it lost a race.
        on_cancel: A function that is called when the result is no longer needed, or None. It can
            cancel the work for the result. Its exceptions are logged.
    """

    _began: tuple[str, float] | None = None
    _fiber: Fiber | None = None
    _delays_interrupt: Callable[[], bool] | None = None
    _timer: Request | None = None
    _on_outcome: Callable[[Exit[Any, Any]], None] | None = None

    def __init__(
        self, stepper: _Stepper, operation: Any, settle: Callable[[Exit[Any, Any]], object]
    ) -> None:
        self.operation: Any = operation
        self.is_open: bool = True
        self.on_cancel: Callable[[], None] | None = None
        self._stepper = stepper
        self._settle = settle
        stepper.open_requests[self] = None

    def answer(self, value: object = None) -> None:
        """Complete the operation with a result."""
        self._end(Succeeded(value))

    def fail(self, error: object) -> None:
        """Let the operation fail with *error*, a failure that its type declares."""
        self._end(FailedWith(error))

    def die(self, defect: BaseException) -> None:
        """Let the operation raise *defect*, an exception that its type does not declare."""
        self._end(Died(defect))

    def settle(self, outcome: Exit[Any, Any]) -> None:
        """Complete the operation with an exit, such as the exit of another interpreter.

        An interrupt becomes a defect of the program.
        """
        if not isinstance(outcome, Succeeded | FailedWith | Died | Interrupted):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(
                f"outcome: must be an exit such as Succeeded(value), got {outlined(outcome)}; for "
                "a plain value, call answer(value)"
            )
        if isinstance(outcome, Interrupted):
            outcome = Died(RuntimeError(f"{outlined(self)} was interrupted"))
        self._end(outcome)

    def _end(self, outcome: Exit[Any, Any]) -> None:
        self._close()
        if self._on_outcome is not None:
            self._on_outcome(outcome)
        self._settle(outcome)
        self._stepper.run_until_waiting()

    def _close(self) -> None:
        if not self.is_open:
            raise RuntimeError(
                f"{outlined(self)} needs no result: it already has one, or the program continued "
                "without it"
            )
        self.is_open = False
        del self._stepper.open_requests[self]
        if self._timer is not None:
            self._timer.cancel()

    def _cancel_wait(self) -> bool:
        """Cancel the request, because its program was interrupted. The engine calls it."""
        if self._delays_interrupt is not None and self._delays_interrupt():
            return False  # the interrupt takes effect once the request has been answered
        if self.is_open:
            self._close()
            if self.on_cancel is not None:
                try:
                    self.on_cancel()
                except Exception:
                    # Only log the error, because raising it would abort the interrupt that is in
                    # progress.
                    LOG.exception("step(program): on_cancel of %s raised", outlined(self))
        return True

    def cancel(self) -> None:
        """Cancel the request of a timer. The engine calls it."""
        self._cancel_wait()

    def describe(self) -> str:
        """Describe the operation, for example as `ask /inventory Look('tea')`."""
        return describe_operation(self.operation)

    @override
    def __repr__(self) -> str:
        return f"<Request {self.describe()}>"


class _RequestingTable(dict[type[Any], Any]):
    """Maps operation classes to implementations. Any unlisted operation becomes a `Request`."""

    @override
    def get(self, key: type[Any], default: Any = None) -> Any:
        # We override `get` because the engine uses it, and `dict.get` ignores `__missing__`.
        if key in self:
            return self[key]
        if issubclass(key, Operation):
            return _request
        return default


def _request(operation: Any, fiber: Fiber[_Stepper]) -> Any:
    # Receives the outcome if the `on_request` callback completes the request synchronously.
    at_once: list[Exit[Any, Any]] = []

    def settle(outcome: Exit[Any, Any]) -> None:
        # The request was completed synchronously, before the fiber was suspended. We cannot resume
        # the fiber yet, so just save the outcome.
        if fiber.pending is not request:
            at_once.append(outcome)
        elif isinstance(outcome, Died):
            # `resume_died` adds a note with the operation's name to the exception.
            fiber.resume_died(outcome.defect)
        else:
            fiber.resume_as(outcome)

    request = Request(fiber.owner, operation, settle)
    request._fiber = fiber
    fiber.owner.announce(request)
    match at_once:  # if the request is already complete, continue without suspending the fiber
        case [Succeeded(value)]:
            return value
        case [FailedWith(error)]:
            raise OperationFailed(error)
        case [Died(defect)]:
            raise defect
        case _:
            return fiber.wait(request)


def _perform(operation: Perform[Any, Any], fiber: Fiber[_Stepper]) -> Any:
    try:
        return perform_effect(operation, fiber)
    except UnhandledEffect as error:
        if error.effect is not operation.effect:
            # The error is about a different effect, which this effect's handler has performed.
            raise
    # Do this outside of the `except` clause, so that `UnhandledEffect` does not become the
    # `__context__` of the request's errors.
    return _request(operation, fiber)


def requesting_table(
    own: Mapping[type[Any], Callable[[Any, Fiber[_Stepper]], Any] | None],
) -> dict[type[Any], Any]:
    """Build a dispatch table that turns operations into `Request` objects for the caller.

    *own* maps operation types to custom implementations. Map a type to None to turn it into a
    `Request` even if it has a built-in implementation.
    """
    functions = {**ENGINE, Perform: _perform, **own}
    return _RequestingTable({cls: function or _request for cls, function in functions.items()})


class _OpenStream(NamedTuple):
    """A streamed reply with a timeout for each item."""

    # The stream of replies. We hold on to it so that no other object can get the same `id()`.
    replies: object
    seconds: float


class _AskTimeouts:
    """Turns the `timeout=` of each ask into a separate `Sleep` request.

    Durable runs do not use this class, because there the step that sends the ask enforces the
    timeout.
    """

    def __init__(self) -> None:
        # The open reply streams, keyed by the `id` of their `Replies` object. That object cannot be
        # the key itself, because it contains user data that might be unhashable.
        self._streams: dict[int, _OpenStream] = {}

    def table(self) -> dict[type[Any], Callable[[Any, Fiber[_Stepper]], Any]]:
        """Return the implementation of each ask-related operation."""
        return {
            Ask: self._ask,
            AskEphemeral: self._ask_ephemeral,
            AskStream: self._ask_stream,
            NextReply: self._next_reply,
            CloseReplies: self._close_replies,
        }

    def _ask(self, ask: Ask[Any, Any], fiber: Fiber[_Stepper]) -> Any:
        suspended = _request(ask, fiber)
        _limit_wait(fiber, ask.ref.path, ask.message, ask.time_limit)
        return suspended

    def _ask_ephemeral(self, ask: AskEphemeral[Any, Any], fiber: Fiber[_Stepper]) -> Any:
        suspended = _request(ask, fiber)
        # No real actor exists here, so derive a path for the timeout error from the class name.
        name = ask.name or factory_name(ask.actor).rpartition(".")[2]
        _limit_wait(fiber, f"/{name}", ask.message, ask.time_limit)
        return suspended

    def _ask_stream(self, ask: AskStream[Any, Any], fiber: Fiber[_Stepper]) -> Any:
        def remember(outcome: Exit[Any, Any]) -> None:
            if isinstance(outcome, Succeeded) and ask.time_limit is not None:
                self._streams[id(outcome.value)] = _OpenStream(outcome.value, ask.time_limit)

        suspended = _request(ask, fiber)
        if isinstance(fiber.pending, Request):
            fiber.pending._on_outcome = remember
        return suspended

    def _next_reply(self, operation: NextReply[Any, Any], fiber: Fiber[_Stepper]) -> Any:
        replies = operation.replies

        def forget_at_the_end(outcome: Exit[Any, Any]) -> None:
            if not (isinstance(outcome, Succeeded) and isinstance(outcome.value, Some)):
                self._streams.pop(id(replies), None)

        suspended = _request(operation, fiber)
        stream = self._streams.get(id(replies))
        if stream is not None and isinstance(fiber.pending, Request):
            fiber.pending._on_outcome = forget_at_the_end
            _limit_wait(fiber, replies.ref.path, replies.message, stream.seconds)
        return suspended

    def _close_replies(self, operation: CloseReplies, fiber: Fiber[_Stepper]) -> Any:
        self._streams.pop(id(operation.replies), None)
        return _request(operation, fiber)


def _limit_wait(
    fiber: Fiber[_Stepper], target: str, message: object, seconds: float | None
) -> None:
    """Make the fiber's pending request fail with `AskTimeout` after *seconds*."""
    request = fiber.pending  # None if an interrupt has ended the wait already
    if seconds is None or seconds == math.inf or not isinstance(request, Request):
        return

    def expire() -> None:
        if request.is_open:  # this call is queued, so the request may have ended meanwhile
            request._cancel_wait()
            fiber.resume_failed(AskTimeout(target, message, seconds))

    request._timer = fiber.owner.call_later(
        seconds, expire, TimeoutLabel(f"timeout of {request.describe()}")
    )


class _Stepper(VirtualOwner):
    """Schedules the fibers of a program that is run with `step`."""

    description = "step(program)"

    def __init__(self, on_request: Callable[[Request], object] | None) -> None:
        super().__init__()
        self.open_requests: dict[Request, None] = {}
        self._on_request = on_request
        self._running = False

    def announce(self, request: Request) -> None:
        """Pass a new request to the `on_request` callback.

        An exception from the callback becomes a defect of the program.
        """
        try:
            if self._on_request is not None:
                self._on_request(request)
        except BaseException:
            request._cancel_wait()
            raise

    @override
    def call_later(self, seconds: float, callback: Callable[[], None], what: str) -> Request:
        """Turn a timer into a `Sleep` request, so that the caller decides when it fires."""

        def settle(outcome: Exit[Any, Any]) -> None:
            if isinstance(outcome, Succeeded):
                # Queue the callback behind the ready fibers, so that a timeout cannot fire before
                # its program has started.
                self.wake(cast("Fiber", SimpleNamespace(turn=callback, context=copy_context())))

        request = Request(self, Sleep(seconds), settle)
        self.announce(request)
        return request

    def run_until_waiting(self, begin: Callable[[], object] | None = None) -> None:
        """Call *begin* and run all ready fibers, unless the program is running already."""
        if self._running:
            return
        self._running = True
        try:
            if begin is not None:
                begin()
            self.run_ready()
        finally:
            self._running = False


class Stepping(Generic[A, E]):  # noqa: UP046
    """A program that runs step by step. All its branches wait for a request."""

    def __init__(
        self,
        program: Program[A, E, Any],
        on_request: Callable[[Request], object] | None,
        contents: Contents | None = None,
        new_fiber: Callable[[Any, Any], Fiber] = Fiber,
        branch: DurableBranch | None = None,
        table: dict[type[Any], Any] | None = None,
    ) -> None:
        """Run the program until it first waits. Use `step` to create a `Stepping`.

        A durable run passes *on_request*, which is called with each new request, and may complete
        it immediately. An exception from *on_request* becomes a defect of the program.
        """
        self._stepper = _Stepper(on_request)
        if contents is not None:
            self._stepper._coordination = contents
        if table is None:
            table = requesting_table(_AskTimeouts().table())
        self._fiber = new_fiber(table, self._stepper)
        self._fiber.branch = branch
        self._stepper.run_until_waiting(partial(self._stepper.run_first, self._fiber, program))

    @property
    def outcome(self) -> Exit[A, E] | None:
        """The exit of the program; None while it waits."""
        return self._fiber.outcome

    @property
    def requests(self) -> tuple[Request, ...]:
        """The operations for which the program waits, in order; parallel branches have several."""
        return tuple(self._stepper.open_requests)

    def _continue_after(self, action: Callable[[], object]) -> None:
        """Call *action*, then run the fibers that it has woken until they wait again."""
        self._stepper.run_until_waiting(action)

    def interrupt(self) -> None:
        """Interrupt the program. Its finalizers may make further requests."""
        self._fiber.interrupt()
        self._stepper.run_until_waiting()

    def close(self) -> None:
        """Abandon the program. It performs no more operations."""
        self._fiber.abandon()

    @override
    def __repr__(self) -> str:
        if self.outcome is not None:
            return f"<Stepping {self.outcome}>"
        return f"<Stepping {list(self.requests)}>"


def step[A, E](program: Program[A, E, Any]) -> Stepping[A, E]:
    """Run a program until it waits, and let the caller perform its operations.

    Each timeout is a `Sleep` request, including the timeout in `free_ask(..., timeout=3)`. If you
    complete this sleep first, the ask is cancelled, and fails with `AskTimeout`.

    The three lists below have all operations that can arrive, apart from your own subclasses of
    `Operation`. Branches, forks, queues, semaphores and deferred values never arrive.

    These classes are in `effactor.actors`, where each one describes its attributes:

    - `Ask`: answer with the reply.
    - `AskEphemeral`: answer with the reply of a new actor.
    - `AskStream`: answer with a `Replies` object. Its methods make requests of the last list.
    - `Tell`, `Stop`, `Watch`, `Unwatch`: answer with None.
    - `Join`: answer with None, once the actor has stopped.
    - `Spawn`: answer with the ref of the new actor.
    - `Lookup`: answer with the ref, or fail with `ActorNotFound`.
    - `Self`: answer with a ref that stands for this run.
    - `OpenInbox`: answer with the result of `OpenInbox.new_inbox`, with a new name each time.

    These classes are in `effactor.programs`:

    - `Call`: answer with the function's result, which you await if it is awaitable.
    - `Sleep`: answer with None, once the time is over. A pause of `retry` is a sleep too.
    - `Now`: answer with a `datetime` in UTC.
    - `Random`: answer with a `float` of at least 0 and below 1.
    - `Uuid`: answer with a `UUID`.
    - `Log`: answer with None. `free_progress` arrives in this form too.
    - `Signal`: answer with the value of the next signal of that name, or the inbox's next message.
    - `Patched`: answer with True, unless you replay a run of older code.

    The remaining operations have no public class, and their attributes can change with any version.
    Refuse them with `Request.die`. You see their names if you print `request.operation`:

    - `Perform`: an effect or a service that has no handler.
    - `Publish`, `Subscribe`, `Subscribers`: the operations of topics.
    - `Open`, `AwaitSource`, `Late`: the sources and the joins of streams.
    - `NextReply`, `CloseReplies`: the methods of `Replies`.
    - `ScheduleOnce`, `CancelTimer`, `CancelNamedTimer`: setting and cancelling an actor's timers.
    - `Stash`, `UnstashAll`, `Become`, `Unbecome`: an actor's stash, and changes of its behavior.
    - `StartIndependent`: the operation of `free_start`.

    Args:
        program: The program. It may perform effects that it does not handle.

    Returns:
        The program, with the `requests` to complete or its `outcome`. After each completed request,
        the program continues on the caller's stack. If there is neither an outcome nor a request,
        the program can never continue. Call `close` if you stop before its end.
    """
    return Stepping(cast("Program[A, E, Any]", require_program("step", "program", program)), None)
