"""Frames: what a fiber has still to do, and how it is interrupted with its branches.

Each frame is `(kind, payload, next frame)`. A node that surrounds another pushes one. A result is
returned to the frame; a failure, defect or interrupt unwinds it. The frequent
kinds, of `map`, `bind` and do-blocks, are left in the fiber's own loop.

A branch may itself wait for branches, thousands deep, so nothing here recurses.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Never, TypeAlias

from returns.result import Failure, Success

from effactor._quoting import quoted
from effactor.errors import Failed, NoInterpreter, is_one_of
from effactor.programs._again import Round
from effactor.programs._exits import Died, FailedWith, Succeeded
from effactor.programs._operation import Operation
from effactor.programs._program import (
    Attempt,
    Catch,
    Composite,
    ExitOf,
    FlatMap,
    Handle,
    Lash,
    Named,
    Pure,
    Refine,
)
from effactor.programs._resources import Bracket, Ensure, OnInterrupt, Scoped, Uninterruptible
from effactor.programs._retries_and_timeouts import RetryAttempt
from effactor_interpreters.fibers.effects import RewritingTable
from effactor_interpreters.fibers.exception_notes import lost, note, set_context
from effactor_interpreters.fibers.outcomes import (
    DEFECT,
    EVALUATE,
    FAILURE,
    FATAL,
    INTERRUPT,
    NAMES,
    SUCCESS,
    Interruption,
)
from effactor_interpreters.fibers.scopes import AmongHandlers, Scope
from effactor_interpreters.fibers.yield_from_errors import check_yielded, explain, not_a_program

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from types import GeneratorType

    from effactor_interpreters.fibers.fiber import Fiber, Pending


# Programs erase the types between their steps, so frames hold values of any type.
# pyright: reportUnknownArgumentType=false
# pyright: reportUnknownMemberType=false
# pyright: reportUnknownVariableType=false


# Kinds of frames.
FLATMAP: Final = 0
MAP: Final = 1
BLOCK: Final = 2
LASH: Final = 3
CATCH: Final = 4
ATTEMPT: Final = 5
EXIT: Final = 6
ENSURE: Final = 7
AFTER: Final = 8  # a finaliser runs; the payload is the outcome it holds up
NAMED: Final = 9
EFFECTS: Final = 10  # restores the effect handlers that were in force
REFINE: Final = 11
MASK: Final = 12  # the end of an uninterruptible program
SCOPE: Final = 13  # the end of a scope
ACQUIRE: Final = 14  # a resource is being acquired
ON_INTERRUPT: Final = 15
SPAN: Final = 16  # the end of a span of OpenTelemetry
RETRY: Final = 17  # one attempt of a retry

Frame = Any  # (kind, payload, next frame) or None: a recursive tuple, built millions of times


# ------------------------------------------------------------ entering


def enter(fiber: Fiber, p: Any, frames: Frame) -> tuple[Any, Frame]:
    """Enter a node that is none of the frequent ones; return what to evaluate next, and frames."""
    entering = fiber.entries.get(type(p))
    if entering is not None:
        return entering(fiber, p, frames)
    if isinstance(p, Composite):
        return p.expand(), frames
    if isinstance(p, Operation):
        raise NoInterpreter(p.describe(), fiber.owner.description)
    raise not_a_program(p)


def _named(fiber: Fiber, p: Any, frames: Frame) -> tuple[Any, Frame]:
    outer = fiber.within
    if len(outer) < NAMES:
        fiber.within = (*outer, p.name)
    return p.source, (NAMED, (p.name, outer), frames)


def _handle(fiber: Fiber, p: Any, frames: Frame) -> tuple[Any, Frame]:
    for cls, _ in p.table:
        if Operation in cls.__mro__ and type(fiber.table) is not RewritingTable:
            # Never undone: outside of the handler, it finds none and asks the interpreter.
            fiber.table = RewritingTable(fiber.table)
    outer, fiber.effects = fiber.effects, (p.table, fiber.effects)
    return p.source, (EFFECTS, outer, frames)


def _among_handlers(fiber: Fiber, p: Any, frames: Frame) -> tuple[Any, Frame]:
    if type(p.table) is RewritingTable:  # the handlers may be those of another fiber
        fiber.table = p.table
    outer, fiber.effects = fiber.effects, p.effects
    return p.source, (EFFECTS, outer, frames)


def _uninterruptible(fiber: Fiber, p: Any, frames: Frame) -> tuple[Any, Frame]:
    fiber.masked += 1
    return p.source, (MASK, None, frames)


def _bracket(fiber: Fiber, p: Any, frames: Frame) -> tuple[Any, Frame]:
    if not p.interruptible:
        fiber.masked += 1
    return p.acquire, (ACQUIRE, p, frames)


def _scoped(fiber: Fiber, p: Any, frames: Frame) -> tuple[Any, Frame]:
    scope = fiber.scope = Scope(fiber.scope, fiber.spawn_scope)
    fiber.spawn_scope = scope if type(p) is Scoped else fiber.spawn_scope
    return p.source, (SCOPE, scope, frames)


Entries: TypeAlias = "dict[type[Any], Callable[[Any, Any, Frame], tuple[Any, Frame]]]"
"""For each node that surrounds another, the function by which a fiber enters it."""

ENTRIES: Entries = {
    Lash: lambda _fiber, p, frames: (p.source, (LASH, p.function, frames)),
    RetryAttempt: lambda _fiber, p, frames: (p.source, (RETRY, p.function, frames)),
    Catch: lambda _fiber, p, frames: (p.source, (CATCH, (p.classes, p.function), frames)),
    Attempt: lambda _fiber, p, frames: (p.source, (ATTEMPT, None, frames)),
    ExitOf: lambda _fiber, p, frames: (p.source, (EXIT, None, frames)),
    Refine: lambda _fiber, p, frames: (p.source, (REFINE, p.classes, frames)),
    Ensure: lambda _fiber, p, frames: (p.source, (ENSURE, p.finalizer, frames)),
    OnInterrupt: lambda _fiber, p, frames: (p.source, (ON_INTERRUPT, p.finalizer, frames)),
    Uninterruptible: _uninterruptible,
    Bracket: _bracket,
    Scoped: _scoped,
    Round: _scoped,
    Named: _named,
    Handle: _handle,
    AmongHandlers: _among_handlers,
}


# ------------------------------------------------------------ leaving with a result


def leave(fiber: Fiber, kind: int, payload: Any, v: Any, frames: Frame) -> tuple[int, Any, Frame]:
    """Return the result *v* to a frame that is none of the frequent ones.

    Returns:
        How it goes on: an outcome and its value, usually `SUCCESS` and a result, or
        `EVALUATE` and a program; and the frames.
    """
    if kind < ATTEMPT:  # it waits for a failure
        return SUCCESS, v, frames
    if kind == ATTEMPT:
        return SUCCESS, Success(v), frames
    if kind == EXIT:
        return SUCCESS, Succeeded(v), frames
    if kind == ENSURE:
        return EVALUATE, payload, _finalising(fiber, SUCCESS, v, frames)
    if kind == AFTER:
        fiber.masked -= 1
        return *_unmasked(fiber, *payload), frames
    if kind == EFFECTS:
        fiber.effects = payload
    elif kind == NAMED:
        fiber.within = payload[1]
    elif kind == MASK:
        fiber.masked -= 1
        return *_unmasked(fiber, SUCCESS, v), frames
    elif kind == ACQUIRE:
        # From here on the release is certain, whatever comes first.
        frames = (ENSURE, FlatMap(Pure(v), payload.release), frames)
        if not payload.interruptible:
            fiber.masked -= 1
            if fiber.interrupted and not fiber.masked:
                return INTERRUPT, None, frames
        return EVALUATE, FlatMap(Pure(v), payload.use), frames
    elif kind == SCOPE:
        fiber.scope, fiber.spawn_scope = payload.outer, payload.outer_spawn_scope
        return close(fiber, payload, SUCCESS, v, frames)
    elif kind == SPAN:
        payload.end()
    return SUCCESS, v, frames


def close(
    fiber: Fiber, scope: Scope | None, kind: int, value: Any, frames: Frame
) -> tuple[int, Any, Frame]:
    """End a scope, if anything was ever left to it; return how it goes on, as `leave` does.

    The outcome with which its program ended is held up until then.
    """
    if scope is None:
        return kind, value, frames
    if not scope.members and not scope.finalizers:
        scope.is_over = True
        return kind, value, frames
    return EVALUATE, scope.closing(), _finalising(fiber, kind, value, frames)


def _finalising(fiber: Fiber, kind: int, value: Any, frames: Frame) -> Frame:
    """Begin a finaliser, which is not interrupted: a frame holds up the outcome until its end."""
    fiber.masked += 1
    return AFTER, (kind, value), frames


# ------------------------------------------------------------ unwinding


def unwind(fiber: Fiber, kind: int, error: Any) -> Any:
    """Carry a failure, defect or interrupt down to the frame that stops it.

    Returns:
        The program to evaluate next, with the fiber's frames set for it; None if the fiber ended.
    """
    frames = fiber.frames
    while True:
        while frames is not None:
            tag, payload, frames = frames
            if tag == BLOCK:
                if payload.gi_frame is None:
                    continue  # it raised this itself
                raised = as_exception(kind, error)
                try:
                    p = payload.throw(raised)
                except StopIteration as stop:
                    if kind != INTERRUPT:
                        fiber.frames = frames
                        return Pure(stop.value)
                except BaseException as other:
                    if other is raised:
                        continue  # the block let it through
                    if isinstance(other, Interruption):
                        kind, error = INTERRUPT, None
                    elif isinstance(other, FATAL):
                        fiber.frames = frames
                        fiber.die(other)
                        raise
                    elif kind != INTERRUPT:
                        kind, error = fiber.raised(explain(other))
                    else:
                        what = "a program raised an exception while it was interrupted"
                        fiber.overtake(*fiber.raised(explain(other)), what)
                else:
                    if kind == INTERRUPT:
                        # Its `finally` performs effects; it goes on, masked, and
                        # the interrupt goes on after it.
                        frames = _finalising(fiber, INTERRUPT, None, frames)
                    elif kind == FAILURE:
                        fiber.mark(raised)
                    fiber.frames = (BLOCK, payload, frames)
                    return _checked(payload, p)
            elif tag == ENSURE or (tag == ON_INTERRUPT and kind == INTERRUPT):
                fiber.frames = _finalising(fiber, kind, error, frames)
                return payload
            elif tag == AFTER:
                fiber.masked -= 1
                kind, error = _after_finaliser(fiber, payload, kind, error)
            elif tag == MASK or (tag == ACQUIRE and not payload.interruptible):
                fiber.masked -= 1
                kind, error = _unmasked(fiber, kind, error)
            elif tag == SCOPE:
                fiber.scope, fiber.spawn_scope = payload.outer, payload.outer_spawn_scope
                kind, error, frames = close(fiber, payload, kind, error, frames)
                if kind == EVALUATE:
                    fiber.frames = frames
                    return error
            elif tag == EFFECTS:
                fiber.effects = payload
            elif tag == NAMED:
                # Not on failures: they are the user's values, perhaps raised many times.
                name, fiber.within = payload
                if kind == DEFECT:
                    note(error, f"in {quoted(name)}")
            elif tag == SPAN:
                payload.end(kind, error)
            elif kind == FAILURE:
                recovery = _recover(tag, payload, error)
                if recovery is not None:
                    fiber.frames = frames
                    return recovery
            elif kind == DEFECT:
                if tag == REFINE and is_one_of(error, payload):
                    kind = FAILURE
                elif tag == RETRY:
                    _note_not_retried(error)
                elif tag == EXIT:
                    fiber.frames = frames
                    return Pure(Died(error))
        scope, fiber.scope = fiber.scope, None
        kind, error, frames = close(fiber, scope, kind, error, None)
        if kind == EVALUATE:
            fiber.frames = frames
            return error
        fiber.end_with(kind, error)
        return None


def _checked(block: GeneratorType[Any, Any, Any], yielded: object) -> object:
    """Return what a block has yielded, or a program that raises the error for a wrong value."""
    try:
        check_yielded(block, yielded)
    except TypeError as error:
        return FlatMap(Pure(error), _raise)
    return yielded


def _raise(error: BaseException) -> Never:
    raise error


def _note_not_retried(defect: BaseException) -> None:
    if isinstance(defect, Exception):
        name = type(defect).__name__
        note(
            defect,
            f"retry repeats only failures, and this {name} is a defect; to retry it, write "
            f".refine({name}) before .retry(...)",
        )


def _unmasked(fiber: Fiber, kind: int, error: Any) -> tuple[int, Any]:
    """Let an interrupt take effect that was held up, if there is one."""
    if not fiber.interrupted or fiber.masked:
        return kind, error
    if kind == DEFECT:
        fiber.overtake(kind, error, "an exception was replaced by an interrupt")
    return INTERRUPT, None


def _after_finaliser(fiber: Fiber, held: tuple[int, Any], kind: int, error: Any) -> tuple[int, Any]:
    """Say how it goes on when a finaliser itself ended badly."""
    before, value = held
    if before == DEFECT and kind == FAILURE:
        # Code that recovers from the failure would not notice the defect.
        lost(fiber, "a finaliser failed after a defect", error)
        return _unmasked(fiber, before, value)
    if before not in {SUCCESS, INTERRUPT} and value is not error:
        set_context(error, as_exception(before, value))
    if before == INTERRUPT or (fiber.interrupted and not fiber.masked):
        # The interrupt goes on, whatever the finaliser did.
        if kind != INTERRUPT:
            fiber.overtake(kind, error, "a finaliser failed after an interrupt")
        return INTERRUPT, None
    return kind, error


def _recover(tag: int, payload: Any, error: Any) -> Any:
    """Return the program that goes on after a failure met this frame, if it does."""
    if tag == ATTEMPT:
        return Pure(Failure(error))
    if tag == EXIT:
        return Pure(FailedWith(error))
    if tag in {LASH, RETRY}:
        return FlatMap(Pure(error), payload)
    if tag == CATCH and is_one_of(error, payload[0]):
        return FlatMap(Pure(error), payload[1])
    return None


def as_exception(kind: int, error: Any) -> BaseException:
    """Return what a block sees raised for an outcome."""
    if kind == INTERRUPT:
        return Interruption()
    if kind == FAILURE and not isinstance(error, BaseException):
        return Failed(error)
    exception: BaseException = error
    return exception


def branches_of(pending: Pending | None) -> Sequence[Fiber]:
    """List the branches that still run, if *pending* is a wait for branches; else none."""
    branches = getattr(pending, "branches", None)
    found: Sequence[Fiber] = () if branches is None else branches()
    return found


def interrupt(fibers: Sequence[Fiber]) -> None:
    """Interrupt fibers, in order, each together with the branches that it waits for.

    Those that have ended, or know already, are left alone.
    """
    left = list(reversed(fibers))
    while left:
        fiber = left.pop()
        if fiber.outcome is None and not fiber.interrupted:
            fiber.interrupted = True
            left.extend(reversed(fiber.let_go()))


def abandon(fiber: Fiber) -> None:
    """Close the open do-blocks of a fiber, its branches and forks: they never run again.

    Nothing that a block yields while it is closed is performed; one that insists on
    yielding is left to the garbage collector.
    """
    left = [fiber]
    cut: list[Frame] = []
    while left:
        frames, others = left.pop().cut_off()
        cut.append(frames)
        left.extend(reversed(others))
    for frames in reversed(cut):  # the last started branch is closed first
        while frames is not None:
            kind, payload, frames = frames  # noqa: PLW2901 - a linked list
            if kind == BLOCK:
                _close(payload)
            elif kind == SPAN:
                payload.end(outcome="abandoned")


def _close(block: GeneratorType[Any, Any, Any]) -> None:
    """Close a block: it may yield once in each `finally` that it is in."""
    for _ in range(_FINALLY):
        try:
            block.close()
        except (KeyboardInterrupt, SystemExit):
            raise
        except BaseException:  # noqa: S110 - a block that is closed may raise anything
            pass
        if block.gi_frame is None:
            return


_FINALLY: Final = 100
"""Times that a block is closed at most."""


def leaves(fibers: Sequence[Fiber], most: int) -> list[Pending]:
    """List what fibers wait for in the end, *most* at most: for branches what those wait for.

    Branches that are ready to go on wait for nothing.
    """
    left = list(reversed(fibers))
    found: list[Pending] = []
    while left and len(found) < most:
        pending = left.pop().pending
        inside = branches_of(pending)
        if inside:
            left.extend(reversed(inside))
        elif pending is not None:
            found.append(pending)
    return found
