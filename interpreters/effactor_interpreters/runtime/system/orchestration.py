"""Ask one or several actors from a handler: `self.context.ask`, `sequence`, `race`, `stream` ...

Each method creates a program from the usual nodes, such as `Gather`, and runs it as the actor.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, final

from typing_extensions import override

from effactor._arguments import count, waiting_time
from effactor._quoting import quoted
from effactor.actors._ref import ActorRef, Binding, HowToStop, binding_of
from effactor.errors import ActorStopped, AskTimeout, BranchesFailed
from effactor.programs._exits import FailedWith
from effactor.programs._operation import Operation, check_options, check_spawn
from effactor.programs._parallel import FirstSuccess, Gather, Zip, check_concurrency, collected
from effactor.programs._program import Always, Fail, FlatMap, Lash, Pure
from effactor.programs._resources import Ensure
from effactor.programs._sending import Ask, AskEphemeral
from effactor.programs._spawn_stop_join import Join, Lookup, Stop
from effactor.programs._streamed_replies import CREDITS
from effactor.programs._structure import function_name
from effactor.streams._iterated import Iterated
from effactor_interpreters.fibers.outcomes import LATER, AtOnce, OperationFailed
from effactor_interpreters.fibers.synchronous import answer_of, as_exception
from effactor_interpreters.runtime.actors.ephemeral_ask import make, messages_for, start
from effactor_interpreters.runtime.actors.finding import binding_for
from effactor_interpreters.runtime.asking.reply_consumers import on_its_thread
from effactor_interpreters.runtime.lifecycle.join import call_when_stopped
from effactor_interpreters.runtime.lifecycle.stopping import stop_cell
from effactor_interpreters.runtime.state.closed_mailbox import why_stopped
from effactor_interpreters.runtime.state.loop_checks import check_here
from effactor_interpreters.runtime.state.replies import ProgramWait, wait_for
from effactor_interpreters.runtime.state.runs import end_of
from effactor_interpreters.runtime.turns.turn import STOPPED

if TYPE_CHECKING:
    from collections.abc import Coroutine

    from effactor.actors._actor import Actor
    from effactor.actors._envelope import SendOptions
    from effactor.actors._ref import ReplyIterator
    from effactor.programs._program import Program
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.state.cell import Cell


# `Any`, so that comparing with it tells the checkers nothing.
_CLASS: Final[Any] = type


@dataclass(eq=False, repr=False, slots=True)
class Orchestrating:
    """The methods of `self.context` that ask other actors.

    `Orchestration` has the full documentation.
    """

    _cell: Cell

    def ask(self, target: Any, message: Any, **how: Any) -> Coroutine[Any, Any, Any]:
        """Ask one actor: a ref, a path, or the class of a new ephemeral child."""
        name, asks = how.pop("name", None), _Asks("ask", how)
        program = asks.one(target, message, name)
        if isinstance(program, AskEphemeral):
            return _ask_child(self._cell, program)
        return asks.run(self._cell, program)

    def sequence(
        self, asks: Any, *more: Any, concurrency: int | None = None, **how: Any
    ) -> Coroutine[Any, Any, list[Any]]:
        """Ask several actors concurrently. The first failure interrupts the other asks."""
        if more:
            raise _no_list("sequence", (asks, *more))
        made = _Asks("sequence", how, several=True)
        check_concurrency("sequence", concurrency)
        return made.run(self._cell, Gather(made.all(asks), concurrency, "fail_fast"))

    def traverse(
        self, inputs: Any, target: Any, *, concurrency: int | None = None, **how: Any
    ) -> Coroutine[Any, Any, list[Any]]:
        """Send several messages to one target concurrently, and return the replies."""
        asks = _Asks("traverse", how, several=True)
        check_concurrency("traverse", concurrency)
        given = collected("traverse", "inputs", inputs)
        messages = messages_for(self._cell.system, target, given)
        programs = tuple([asks.one(target, message) for message in messages])
        return asks.run(self._cell, Gather(programs, concurrency, "fail_fast"))

    def race(self, asks: Any = (), *more: Any, **how: Any) -> Coroutine[Any, Any, Any]:
        """Ask several actors concurrently, and return the first successful reply."""
        if more:
            raise _no_list("race", (asks, *more))
        made = _Asks("race", how, several=True)
        programs = made.all(asks)
        if not programs:
            raise ValueError(
                "race: asks must be at least one pair of a target and a message, got none"
            )
        return made.run(self._cell, Lash(FirstSuccess(programs), _unwrapped))

    def zip(self, a: Any, b: Any, **how: Any) -> Coroutine[Any, Any, Any]:
        """Ask two actors concurrently. A failure interrupts the other ask."""
        asks = _Asks("zip", how, several=True)
        return asks.run(self._cell, Zip(asks.all((a, b))))

    def stream(self, target: Any, message: Any, **how: Any) -> ReplyIterator[Any]:
        """Ask one actor, and iterate over its streamed replies."""
        name, ahead = how.pop("name", None), count("stream", "credits", how.pop("credits", CREDITS))
        asks = _Asks("stream", how)
        ask = asks.one(target, message, name)
        if isinstance(ask, AskEphemeral):
            return ChildStream(self._cell, ask, ahead)
        living = binding_for(self._cell.system, "stream", target)
        found: ReplyIterator[Any] = living.ask_stream(message, asks.timeout, ahead, asks.options)
        return found


def _unwrapped(failed: BranchesFailed[Any]) -> Program[Any, Any]:
    """Fail with what the handlers raised, and not with errors around it: for `except*`."""
    errors = tuple(map(as_exception, failed.failures))
    return Fail(BranchesFailed(failed.needed, failed.of, errors))


def lives(where: str, target: object) -> bool:
    """Tell refs and paths from what makes an actor."""
    if isinstance(target, str | ActorRef):
        return True
    if not callable(target) and not hasattr(type(target), "on_receive"):
        raise TypeError(
            f"{where}: target must be a class of actors or a function that makes one, "
            f"an ActorRef, or a path, got {quoted(target)}"
        )
    return False


def _no_list(where: str, given: tuple[Any, ...]) -> TypeError:
    for each in given:
        if isinstance(each, Awaitable):
            return _no_pair(where, each)
    return TypeError(
        f"{where}: asks must be one list of pairs, got {len(given)} arguments; write "
        f"{where}([(target, message), (target, message)])"
    )


def _no_pair(where: str, given: Any) -> TypeError:
    hint = ""
    if isinstance(given, Awaitable):
        hint = "; write (target, message) instead of target.ask(message)"
    elif isinstance(given, ActorRef):
        hint = "; write [(target, message)]"
    return TypeError(
        f"{where}: each ask must be a pair (target, message), got {quoted(given)}{hint}"
    )


class _Asks:
    """The asks of one call, as programs; *where* is the method that was called, for errors."""

    def __init__(self, where: str, how: dict[str, Any], *, several: bool = False) -> None:
        """Check the keywords *how*; *several* tells whether they are for more than one message."""
        self._where = where
        self.timeout: float | None = waiting_time(where, how.pop("timeout", None))
        self.options: SendOptions | None = how.pop("options", None)
        if how:
            raise TypeError(f"{where}: unknown option {next(iter(how))!r}")
        if self.options is not None:
            check_options(where, self.options)
            if several and self.options.id is not None:  # a receiver may skip repeated ids
                raise ValueError(
                    f"{where}: options: id must be unique for each message, but here are several "
                    f"messages, got {quoted(self.options.id)}; leave out id, or use correlation_id "
                    "for all of them"
                )

    def all(self, asks: Any) -> tuple[Program[Any, Any], ...]:
        """Return the programs of pairs of a target and a message."""
        programs: list[Program[Any, Any]] = []
        if isinstance(asks, Awaitable):
            raise _no_pair(self._where, asks)
        for pair in collected(self._where, "asks", asks):
            match pair:
                case (target, message):
                    programs.append(self.one(target, message))
                case _:
                    raise _no_pair(self._where, pair)
        return tuple(programs)

    def one(self, target: Any, message: Any, name: str | None = None) -> Program[Any, Any]:
        """Return the program of one ask."""
        if type(target) is _CLASS and name is None:  # the usual case: nothing can be wrong
            return AskEphemeral(target, message, self.timeout, self.options)
        where, timeout, options = self._where, self.timeout, self.options
        if not lives(where, target):
            check_spawn(where, target, name)
            return AskEphemeral(target, message, timeout, options, name)
        if name is not None:
            raise ValueError(
                f"{where}: name is only for a new ephemeral child, but {quoted(target)} is an "
                "existing actor; leave out name"
            )
        is_path: bool = isinstance(target, str)
        if is_path:
            return FlatMap(Lookup(target), lambda ref: Ask(ref, message, timeout, options))
        return Ask(target, message, timeout, options)

    def run(self, cell: Cell, program: Program[Any, Any]) -> Coroutine[Any, Any, Any]:
        """Run a program of the asks as an actor."""
        running = run_as(cell, program)
        named: Any = running  # Python's warning about a missing `await` has the name
        named.__qualname__ = f"ActorContext.{self._where}"
        return running


async def _ask_child(cell: Cell, ask: Program[Any, Any]) -> Any:
    """Do the same as `run_as` for an ephemeral child, without a fiber if it replies at once."""
    system = cell.system
    at_once: Any = system.table.get(AtOnce)
    if at_once is None or system.current_cell() is not cell or not system.world.is_here():
        return await run_as(cell, ask)
    try:
        answer = at_once(ask, cell, None, None)
    except OperationFailed as failure:
        raise as_exception(failure.error) from None
    if type(answer) is tuple:
        return answer[0]  # pyright: ignore[reportUnknownVariableType] - of any type
    if answer is None or answer is LATER:
        return await cell.run_program(ask)
    outcome = answer.outcome
    if outcome is None:
        outcome = await wait_for(ProgramWait(answer))
    return answer_of(outcome)


_ask_child.__qualname__ = "ActorContext.ask"


async def run_as(cell: Cell, program: Program[Any, Any]) -> Any:
    """Run a program as an actor: in its handler, or in a task that the handler has created.

    Cancelling this interrupts the program, and waits until it has ended.

    Raises:
        RuntimeError: In another thread or event loop.
    """
    check_here(cell.system, "self.context")
    if cell.system.current_cell() is cell:
        return await cell.run_program(program)
    if cell.state == STOPPED:
        raise ActorStopped(cell.full_path, None, why_stopped(cell))
    # The branch of a fiber: the actor itself does not wait for it, so its asks are on
    # no cycle of actors that wait for each other.
    fiber = cell.system.new_fiber(cell.system.table, cell).child(program)

    def stopped(_result: object) -> None:
        fiber.abandon()  # the actor's programs are not executed any more
        if fiber.on_end is not None:
            fiber.on_end(FailedWith(ActorStopped(cell.full_path, None, why_stopped(cell))))

    take_back = call_when_stopped(cell, stopped, lambda: fiber.outcome is not None)
    fiber.begin()
    try:
        outcome = await end_of(fiber)
    finally:
        take_back()
    return answer_of(outcome)


@final
class StartChild(Operation[None, Any]):
    """Start the ephemeral child of a stream; a start that fails is a failure."""

    __slots__ = ("actor", "ask", "ref")

    def __init__(self, ask: AskEphemeral[Any, Any]) -> None:
        self.actor: Callable[[], Actor[Any]] = ask.actor
        self.ask: AskEphemeral[Any, Any] = ask  # what follows
        self.ref: ActorRef[Any] | None = None  # from when it is made

    @override
    def describe(self) -> str:
        return f"spawn {function_name(self.actor)} for one message"


def start_child(operation: StartChild, fiber: Fiber) -> Any:
    """Start the child of a stream: what `StartChild` means."""
    ask = operation.ask
    cell = make(fiber.owner, ask.actor, ask.name, ask.message)
    operation.ref = cell.ref
    return start(fiber, cell, ask.message, ask.time_limit) if cell.starting else None


class ChildStream(Iterated[Any]):
    """The items that an ephemeral child yields for one message.

    The child starts when the first item is asked for. It has stopped when the last item was
    taken, when an error is raised, and when `aclose` or `async with` is over; leaving the
    loop by `break` stops it at once, without waiting for its end.
    """

    def __init__(self, cell: Cell, ask: AskEphemeral[Any, Any], ahead: int) -> None:
        super().__init__()
        self._cell = cell  # the parent
        self._child = StartChild(ask)
        self._ahead = ahead  # how many items its handler may be ahead
        self._items: Any = None
        self._starting = False
        self._over = False
        self._left = False

    @override
    async def __anext__(self) -> Any:
        """Wait for the next item.

        Raises:
            AskFailed: Or what the handler raised, after the items that came before.
            RuntimeError: If another task is starting the child.
        """
        if self._over:
            raise StopAsyncIteration
        try:
            items = self._items
            if items is None:
                items = await self._start()
            return await items.__anext__()
        except StopAsyncIteration:
            await self._end("graceful")
            raise
        except Exception as error:
            # After what it has raised the child may be ending by itself: its on_stopped must
            # not be cut short.
            started = self._items
            is_left = type(error) is AskTimeout if started is None else started.is_left
            await self._end("now" if is_left else "graceful")
            raise
        except BaseException:  # a cancellation
            await self._end("now")
            raise

    async def _start(self) -> Any:
        if self._starting:
            raise RuntimeError(
                "context.stream: the child is still starting; share the stream after its first item"
            )
        self._starting = True
        child = self._child
        # Interrupted, it leaves the child to `_end`.
        await run_as(self._cell, child)
        assert child.ref is not None  # or the start had raised
        bound: Binding = binding_of(child.ref)
        ask = child.ask
        self._items = bound.ask_stream(ask.message, ask.time_limit, self._ahead, ask.options)
        return self._items

    @override
    async def aclose(self) -> None:
        """Leave the stream; the child is interrupted at once, and has stopped after this."""
        await self._end("now")

    async def _end(self, mode: HowToStop) -> None:
        self._over = True
        if mode == "now" and self._items is not None:
            self._items.close()
        child = self._child.ref
        if child is not None:
            # A finaliser: a program that is cancelled meanwhile still waits for the child's end.
            ending: Program[Any] = Join(child)
            if not self._left:
                ending = FlatMap(Stop(child, mode), Always(Join(child)))
            await run_as(self._cell, Ensure(Pure(None), ending))

    @override
    def _forgotten(self) -> None:
        """Stop the child if it still runs, from any thread."""
        child = self._child.ref
        if self._over or self._left or child is None or self._cell.system.loop.is_closed():
            return
        self._left = True  # a second time it would cut short how the child ends
        on_its_thread(self._cell.system, stop_cell, binding_of(child), "now")
