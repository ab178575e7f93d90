"""`CallLink`: numbered calls in both directions over one pipe.

Invariants:

* A call ends exactly once, with an `Outcome`, also if it is cancelled or the pipe ends.
* Calls begin in the order in which they were made: the methods `do_*` are no coroutines.
* Each frame is pickled apart, so a value that cannot travel fails only its call.
* What is sent in one turn of the loop is one batch.

Rejected: heartbeats, leases and reconnection. A link can only end, and the engine says when.
"""

from __future__ import annotations

import pickle
from dataclasses import dataclass
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Any, ClassVar, Final, Literal, TypeAlias, final

from typing_extensions import override

from effactor_interpreters.hosts.pickling import Copier
from effactor_interpreters.runtime.state.replies import Wait, settle

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable

    from effactor.actors._ref import ActorRef
    from effactor_interpreters.hosts.engine_interface import Pipe
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.runtime.turns.turn import Waiter

Outcome: TypeAlias = Literal["value", "raised", "refused", "lost"]
"""A reply; an error of the handler; an error that is not the actor's fault; the end of the pipe."""

_ABANDONED: Final = None, False, True
"""How a call is cancelled: the reason of its token, whether it interrupts, and leaves a stream."""


@dataclass(slots=True)
class PendingCall:
    """A call that waits for its outcome."""

    end: Callable[[Outcome, Any], object]
    outlets: tuple[Any, ...] = ()  # where the items go that come before its end
    envelope: Any = None  # of the message that it carries


def keep(future: asyncio.Future[tuple[Outcome, Any]], outcome: Outcome, value: Any) -> None:
    """End a call for which a future waits."""
    settle(future, (outcome, value))


@final
class Answer(Wait):
    """The reply object of a call of the other end."""

    __slots__ = ("interrupt", "is_optional", "number", "outcome", "via")

    def __init__(self, via: CallLink, number: int) -> None:
        super().__init__(None, "a call")
        self.cell: Waiter | None = self
        self.via: CallLink = via
        self.number: int = number
        self.outcome: Outcome = "refused"  # if there is an error
        self.is_optional: bool = False  # whether None replaces a value that cannot travel
        self.interrupt: Callable[..., object] | None = None  # what a cancellation does

    @property
    def is_on_host(self) -> bool:
        """Whether it goes from a host to its home, for the simulator."""
        return self.via.sign < 0

    def handler_failed(self, error: BaseException) -> None:
        """Settle with what a handler has raised."""
        self.outcome = "raised"
        self.set_exception(error)

    def resume(self) -> None:
        """Send the outcome."""
        via, outcome = self.via, "value" if self.error is None else self.outcome
        via.answers.pop(self.number, None)
        try:
            via.put(outcome, self.number, self.value if self.error is None else self.error)
        except TypeError as error:
            outcome, instead = ("value", None) if self.is_optional else ("refused", error)
            via.put(outcome, self.number, instead)

    @override
    def link(self) -> None:
        """Return no link of a chain of asks: deadlocks across processes are not detected."""


class CallLink:
    """One end of a pipe. The call `what` runs the method `do_<what>` of the other end."""

    sign: ClassVar[int] = 1  # keeps the numbers of the classes of the two ends apart

    def __init__(self, system: System) -> None:
        self.system: System = system
        self.pipe: Pipe | None = None  # until the host has started
        self.is_lost: bool = False
        self.calls: dict[int, PendingCall] = {}
        self.answers: dict[int, Answer] = {}
        self._copier = Copier(self)
        self._numbers = count(1)
        self._batch: list[tuple[str, int, bytes]] = []

    def bind(self, ref: ActorRef[Any]) -> ActorRef[Any]:
        """Bind a ref that has come from the other end."""
        raise NotImplementedError

    def call(self, call: PendingCall, *what: Any) -> int:
        """Make a call with a name and arguments, and return its number. It may end at once."""
        number = next(self._numbers)
        if self.is_lost:
            call.end("lost", None)
            return number
        try:
            self.put("call", number, what)
            self.calls[number] = call
        except TypeError as error:
            call.end("refused", error)
        return number

    async def ask(self, *what: Any) -> Any:
        """Make a call, and return its value or raise its error."""
        ended: asyncio.Future[tuple[Outcome, Any]] = self.system.loop.create_future()
        self.call(PendingCall(partial(keep, ended)), *what)
        outcome, value = await ended
        if outcome != "value":
            raise self.loss() if outcome == "lost" else value
        return value

    def post(self, *what: Any) -> None:
        """Make a call for which nobody waits. Its error is logged."""

        def end(outcome: Outcome, error: Any) -> None:
            if outcome in {"raised", "refused"}:
                self.system.log.error("%s failed in another process", what[0], exc_info=error)

        self.call(PendingCall(end), *what)

    @staticmethod
    def loss() -> ConnectionError:
        """Make the error of what needed the other end."""
        return ConnectionError("the host of the actor has ended")

    def put(self, kind: str, number: int, value: Any) -> None:
        """Add a frame to the batch, or raise a TypeError."""
        data = self._copier.dump(value)
        if not self._batch:
            self.system.loop.call_soon(self._flush)
        self._batch.append((kind, number, data))

    def _flush(self) -> None:
        batch, self._batch = self._batch, []
        if self.pipe is not None and not self.is_lost:
            self.pipe.send(pickle.dumps(batch))

    async def read(self, pipe: Pipe) -> None:
        """Take frames until the pipe ends."""
        self.pipe, self._copier.classes = pipe, getattr(pipe, "classes", {})
        while (data := await pipe.receive()) is not None and not self.is_lost:
            for frame in pickle.loads(data):  # noqa: S301 - a home and its hosts trust each other
                self._take(*frame)

    def end(self) -> None:
        """End all calls in both directions."""
        self.is_lost = True
        while self.calls:
            self.calls.pop(next(iter(self.calls))).end("lost", None)
        for answer in list(self.answers.values()):
            if answer.interrupt is not None:
                answer.interrupt(*_ABANDONED)
            settle(answer)

    def _take(self, kind: Any, number: int, data: bytes) -> None:
        if kind == "call":
            answer = self.answers[number] = Answer(self, number)
            self._serve(answer, data)
        elif number in self.calls:
            value: Any
            try:
                value = self._copier.load(data)
            except TypeError as error:
                self.post("cancel", number, *_ABANDONED)
                self.calls.pop(number).end("refused", error)
                return
            if kind == "item":
                outlet = self.calls[number].outlets[value[0]]
                outlet.generates = True  # so its handler's result is no further item
                outlet.push(value[1])
            else:
                self.calls.pop(number).end(kind, value)

    def _serve(self, answer: Answer, data: bytes) -> None:
        """Run a method `do_*`. It returns the value of the call, or the answer, to settle later."""
        try:
            name, *arguments = self._copier.load(data)
            value = getattr(self, f"do_{name}")(answer, *arguments)
            if value is not answer:
                settle(answer, value)
        except Exception as error:
            answer.set_exception(error)

    def do_confirm(self, _answer: Answer, numbers: list[int]) -> None:
        """Learn that the other end has classes."""
        self._copier.confirm(numbers)

    def do_cancel(self, _answer: Answer, number: int, *how: Any) -> None:
        """Cancel a message that waits, or its handler."""
        answer = self.answers.get(number)
        if answer is not None and answer.interrupt is not None:
            answer.interrupt(*how)
