"""Start and stop an actor: make its instance, run its hooks, and stop its children.

All that waits runs in the driver of the actor's cell. `stop_requests.py` has the parts of a stop
that do not wait, and `restart.py` replaces the instance.
"""

from __future__ import annotations

import inspect
from asyncio import CancelledError
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from effactor._quoting import quoted
from effactor.actors._actor import Actor
from effactor.events import SpawnFailed
from effactor_interpreters.runtime.lifecycle import stop_requests
from effactor_interpreters.runtime.lifecycle.join import when_stopped
from effactor_interpreters.runtime.state import replies
from effactor_interpreters.runtime.state.handler_outcomes import as_raised, is_fatal
from effactor_interpreters.runtime.state.mailbox import inbox_at_server
from effactor_interpreters.runtime.state.system_messages import StopRequest
from effactor_interpreters.runtime.turns.turn import STOPPED

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.actors._envelope import Middleware
    from effactor.actors._ref import HowToStop
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.configuration import VirtualLife
    from effactor_interpreters.runtime.state.system_messages import EndWork
    from effactor_interpreters.runtime.turns.current_task import Steps


_OBJECT_NEW: Final[object] = object.__new__


def run_last_hook(cell: Cell, name: str, *args: object) -> Steps[None]:
    """Run a hook of an instance that ends; what it raises is logged, and changes nothing."""
    try:
        hook = getattr(cell.actor, name)
        yield from cell.finish(hook(*args))
    except BaseException as error:
        if is_fatal(cell, error):
            raise
        how = "was interrupted" if isinstance(error, CancelledError) else "failed"
        cell.system.log.exception("%s of %s %s", name, cell.full_path, how)


def middlewares_of(cell: Cell) -> tuple[Middleware, ...]:
    """Return the middlewares of an actor, the outermost first."""
    return () if cell.configuration is None else cell.configuration.middlewares


def restore(cell: Cell) -> Steps[None]:
    """Give a persistent actor its stored state."""
    configuration = cell.configuration
    if configuration is not None and configuration.persistence is not None:
        yield from cell.finish(configuration.persistence.restore())


def activation_of(cell: Cell) -> VirtualLife | None:
    """Return the activation of a virtual actor; None for other actors."""
    configuration = cell.configuration
    return None if configuration is None else configuration.activation


def start(cell: Cell, _start: object) -> Steps[None]:
    """Run `on_started`; if it raises, the actor stops and its spawner learns why."""
    cell.extras.starting = False
    activation = activation_of(cell)
    inbox = inbox_at_server(cell)
    try:
        if activation is not None:
            yield from activation.arriving()
        if inbox is not None:
            yield from cell.finish(inbox.connect())
        if cell.own_router is not None:
            yield from cell.own_router.begin()
        yield from restore(cell)
        for middleware in middlewares_of(cell):
            yield from cell.finish(middleware.on_started(cell.ref))
            cell.extras.started_middlewares += 1
        yield from cell.finish(cell.actor.on_started())
    except BaseException as error:
        if is_fatal(cell, error):
            raise
        if cell.system.observed:
            cell.system.events.emit(SpawnFailed(cell.ref.path, cell.clock(), error))
        killed = cell.killed if isinstance(error, CancelledError) else None
        reason = f"failed to start: {quoted(error)}" if killed is None else cell.ended
        if activation is not None:
            activation.failed(error)
        yield from terminate(cell, reason, "now", cleanup=False)
        cell.extras.killed = killed  # so that the spawner gets an ActorStopped
        if isinstance(error, GeneratorExit):
            raise as_raised(cell, replies.START_OF, error) from error
        raise
    cell.mark_started()
    if inbox is not None:
        inbox.started()


def end_work(cell: Cell, request: EndWork) -> Steps[None]:
    """Wait for the handlers that `EndWork` has interrupted, and let new ones run again."""
    router = cell.own_router
    if router is not None and request.mode == "now":
        yield from router.end(request.mode, request.reason)
        for routee in router.routees:
            if routee.front is cell:  # a worker of a pool gets its own `EndWork`
                routee.extras.killed = None
    cell.extras.killed = None
    if cell.driver is not None:
        cell.driver.end_grace()


def terminate(cell: Cell, reason: str, mode: HowToStop, *, cleanup: bool = True) -> Steps[None]:
    """Close the mailbox, stop the children, run `on_stopped`, and leave the system.

    Without *cleanup* `on_stopped` does not run; nor does it if the instance never started, or
    has run it already when it was to be replaced.
    """
    extras = cell.extras
    cleanup = cleanup and not extras.starting and not extras.instance_over
    stop_requests.close(cell, reason)
    if cell.own_router is not None:
        yield from cell.own_router.end(mode, reason)
    yield from stop_children(cell, mode)
    extras.in_last_hooks = True
    if extras.started_middlewares:
        yield from _stop_middlewares(cell)
    if cleanup and cell.behavior.has_stopped:
        yield from run_last_hook(cell, "on_stopped")
    activation = activation_of(cell)
    if activation is not None:
        yield from activation.leaving()
    stop_requests.stopped(cell)


def _stop_middlewares(cell: Cell) -> Steps[None]:
    """Run `on_stopped` of those middlewares that have started; what they raise is logged."""
    extras = cell.extras
    started = middlewares_of(cell)[: extras.started_middlewares]
    extras.started_middlewares = 0  # so each stops only once, whatever happens meanwhile
    for middleware in started:
        try:
            yield from cell.finish(middleware.on_stopped(cell.ref))
        except BaseException as error:
            if is_fatal(cell, error):
                raise
            kind = type(middleware).__name__
            cell.system.log.exception("%s.on_stopped failed for %s", kind, cell.full_path)


def stop_children(cell: Cell, mode: HowToStop) -> Steps[None]:
    """Stop the children of a cell, and wait until they have stopped.

    They stop one after the other, the latest first, so that its `on_stopped` can use its siblings.
    The workers of a pool do not need each other, and stop at the same time. So do all children in
    the urgent modes, except during a shutdown, which has already ended their work.
    """
    path = cell.full_path
    system = cell.system
    stop_requests.stop_children_on_host(cell, mode)
    children = list(reversed(cell.children.values()))
    has_time = mode == "graceful" or system.closing
    in_turn = has_time and not system.stops_together and cell.own_router is None
    for child in children:
        if mode == "graceful":
            if child.state == STOPPED or stop_requests.stop_idle(child, path):
                continue
            stop_requests.end_back_off(child)
        system.world.deliver(child, StopRequest(mode, path), urgent=mode != "graceful")
        if in_turn:
            yield from _join_child(child)
    for child in children:
        yield from _join_child(child)


def _join_child(child: Cell) -> Steps[None]:
    while child.state != STOPPED:
        wait = replies.Wait(child, replies.END_OF)
        when_stopped(child, wait)
        # A second stop cancels this wait, but the parent must not end before its child.
        with suppress(CancelledError):
            yield from replies.wait_for(wait)


def new_instance(factory: Callable[[], object]) -> Actor[Any]:
    """Call a factory, and check that it has made a new actor."""
    actor = factory()
    if not isinstance(actor, Actor):
        if inspect.iscoroutine(actor):
            actor.close()
        raise TypeError(f"spawn: {quoted(factory)} must return an Actor, got {quoted(actor)}")
    instance: Actor[Any] = actor  # pyright: ignore[reportUnknownVariableType]
    kind = type(instance)
    # A class without its own `__new__` always makes a new object. That saves the slow `hasattr`.
    is_surely_new = kind is factory and kind.__new__ is _OBJECT_NEW
    if not is_surely_new and hasattr(instance, "_cell"):  # `adopt` sets it
        raise TypeError(
            f"spawn: {quoted(factory)} returned an actor that is already spawned; it must "
            "return a new actor"
        )
    if kind.__effactor_behavior__.incomplete:
        raise TypeError(kind.__effactor_behavior__.incomplete)
    return instance
