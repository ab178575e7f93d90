"""The chain of middleware around a handler, and the hooks of each middleware."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, final

from effactor._quoting import quoted
from effactor_interpreters.runtime.messages.envelope import MessageEnvelope
from effactor_interpreters.runtime.messages.outcomes import COROUTINE, is_fatal
from effactor_interpreters.runtime.middleware.pipeline import (
    RUNNING,
    awaited,
    call_from_middleware,
    check_call,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from effactor.actors._envelope import Middleware, Next
    from effactor_interpreters.runtime.actors.cell import Cell


_NOTHING: Final[Any] = object()


@final
class Chain:
    """Middleware around the handlers of an actor."""

    __slots__ = ("_outermost", "receive", "rest")

    def __init__(self, middlewares: tuple[Middleware, ...]) -> None:
        """Nest them, the first outermost; there is at least one."""
        rest: Any = _innermost
        for middleware in reversed(middlewares[1:]):
            rest = _around(middleware, rest)
        self._outermost = middlewares[0]
        self.receive: Callable[..., Any] = middlewares[0].on_receive
        self.rest: Next = rest  # the outermost one's `next_fn`: the others, and the handler

    def awaited(self, made: Any) -> Any:
        """Return the steps of what `receive` has returned, if that is no coroutine."""
        return awaited(self._outermost, made).__await__()


def _innermost(ctx: Any = _NOTHING, message: Any = _NOTHING, *more: Any) -> Any:
    if type(ctx) is not MessageEnvelope or message is _NOTHING or more:
        raise _wrong(ctx, more)
    if ctx.further is RUNNING:
        check_call(ctx)
    made = ctx.further = call_from_middleware(ctx.handled_by, ctx, message)
    return made


def _around(middleware: Middleware, rest: Next) -> Next:
    receive = middleware.on_receive

    def further(ctx: Any = _NOTHING, message: Any = _NOTHING, *more: Any) -> Any:
        if type(ctx) is not MessageEnvelope or message is _NOTHING or more:
            raise _wrong(ctx, more)
        if ctx.further is RUNNING:
            check_call(ctx)
        made: Any = receive(ctx, message, rest)
        if type(made) is not COROUTINE:
            made = awaited(middleware, made)
        ctx.further = made
        return made

    return further


def _wrong(ctx: Any, more: tuple[Any, ...]) -> TypeError:
    if more:
        got = f"{2 + len(more)} arguments"
    elif ctx is _NOTHING:
        got = "nothing"
    else:
        got = "no message" if type(ctx) is MessageEnvelope else quoted(ctx)
    return TypeError(
        "next_fn: the arguments must be the context that on_receive received and a message, got "
        f"{got}; write await next_fn(ctx, message)"
    )


def restore(cell: Cell) -> Generator[Any, Any, None]:
    """Give a persistent actor its stored state."""
    configuration = cell.configuration
    if configuration is not None and configuration.persistence is not None:
        yield from cell.finish(configuration.persistence.restore())


def started(cell: Cell) -> Generator[Any, Any, None]:
    """Tell that the actor starts. Where one raises, the others are not told any more."""
    configuration = cell.configuration
    if configuration is not None:
        for middleware in configuration.middlewares:
            yield from cell.finish(middleware.on_started(cell.ref))
            configuration.begun += 1


def stopped(cell: Cell) -> Generator[Any, Any, None]:
    """Tell those that have started that the actor stops; what they raise is logged."""
    configuration = cell.configuration
    if configuration is None:
        return
    # Once, whatever happens meanwhile.
    begun, configuration.begun = configuration.begun, 0
    for middleware in configuration.middlewares[:begun]:
        try:
            yield from cell.finish(middleware.on_stopped(cell.ref))
        except BaseException as error:
            if is_fatal(cell, error):
                raise
            kind = type(middleware).__name__
            cell.system.log.exception("%s.on_stopped failed for %s", kind, cell.full_path)


def restarts(cell: Cell, error: BaseException) -> Generator[Any, Any, None]:
    """Tell that a new instance takes the place of the one whose handler raised *error*."""
    configuration = cell.configuration
    if configuration is not None:
        for middleware in configuration.middlewares:
            yield from cell.finish(middleware.on_restart(cell.ref, error))
