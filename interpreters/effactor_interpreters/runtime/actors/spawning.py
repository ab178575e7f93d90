"""Spawning: make an actor and the right kind of cell for it, and start it."""

import math
from asyncio import CancelledError
from collections.abc import Callable
from contextvars import Context
from dataclasses import replace
from functools import partial
from typing import Any, cast

from effactor._internal.anyio_shield import AnyioShield
from effactor._internal.lazy_annotations import signature
from effactor._internal.quoting import quoted
from effactor.actors._actor import Actor
from effactor.actors._checks import check_spawn
from effactor.actors._class_mistakes import refuse_shared_containers
from effactor.actors._errors import ActorStopped, NameTaken
from effactor.actors._mailbox_order_and_overflow import FifoInbox
from effactor.actors._pool import Pool, PoolFront
from effactor.actors._ref import ActorRef
from effactor.actors._spawn_options import DEFAULT, Props
from effactor_interpreters.fibers.context.variables import application_values, context_with
from effactor_interpreters.runtime.actors.actor_cell import ActorCell
from effactor_interpreters.runtime.actors.configured import ConfiguredCell
from effactor_interpreters.runtime.actors.plain import PlainCell
from effactor_interpreters.runtime.actors.pool import PoolRouter
from effactor_interpreters.runtime.actors.router import Router
from effactor_interpreters.runtime.asking.subtasks import mark_start
from effactor_interpreters.runtime.lifecycle.idle_and_self_stop import policy_of
from effactor_interpreters.runtime.lifecycle.join import join
from effactor_interpreters.runtime.lifecycle.start_and_stop import close, mark_stopped, new_instance
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.closed_mailbox import why_stopped
from effactor_interpreters.runtime.state.configuration import Configuration
from effactor_interpreters.runtime.state.envelope import Question
from effactor_interpreters.runtime.state.mailbox import inbox_at_server
from effactor_interpreters.runtime.state.replies import START_OF, new_reply, outcome
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.state.system_messages import START, stop_of_interrupted_spawn
from effactor_interpreters.runtime.threads.dispatchers import dispatchers_of
from effactor_interpreters.runtime.turns.turn import STOPPED


async def spawn[M](
    system: System,
    parent: Cell | None,
    factory: Callable[[], Actor[M]],
    name: str | None,
    how: Props = DEFAULT,
    *,
    check: Callable[[Actor[Any]], None] | None = None,
) -> ActorRef[M]:
    """Create an actor as `create` does, and wait until it has started."""
    system.bind()
    # Validate the arguments, except in the common case of a plain class and no name.
    if name is not None or type(factory) is not type:
        check_spawn("spawn", factory, name)
    try:
        cell = create(system, parent, factory, name, how, check=check)
    except TypeError as error:
        if isinstance(factory, type) and _needs_arguments(factory):
            kind = factory.__name__
            error.add_note(
                f"spawn calls {kind}() without arguments, and its own second argument is the "
                f"actor's name; write spawn(lambda: {kind}(...)) or spawn(partial({kind}, ...))"
            )
        raise
    if cell.starting:
        await start_cell(cell)
    return cell.ref


def _has_ephemeral_root(cell: Cell) -> bool:
    """Return whether the whole tree of actors around *cell* ends with one request."""
    while cell.parent is not None:
        cell = cell.parent
    return cell.extras_if_made is not None and cell.extras_if_made.ephemeral


def _with_variables_of_caller(system: System, variables: Context) -> Context:
    """Add the caller's context variables to *variables*, except those that messages carry."""
    return system.carrier.without(context_with(dict(variables) | application_values()))


def _needs_arguments(factory: Callable[..., object]) -> bool:
    try:
        signature(factory).bind()
    except TypeError:
        return True
    except ValueError:
        pass  # a built-in class may have no signature
    return False


async def start_cell(cell: Cell) -> None:
    """Run an actor's `on_started` and wait for it. If the hook fails, the actor is removed."""
    try:
        reply = new_reply(cell, START_OF, None)
        cell.system.world.deliver(cell, Question((START, reply)))
        await outcome(reply)
    except CancelledError:
        if cell.state != STOPPED:
            # Stop the actor. The cancelled caller never gets its ref, so nobody else could stop it.
            cell.system.world.deliver(cell, stop_of_interrupted_spawn(), urgent=True)
            with AnyioShield():
                await join(cell)
        raise


def create(
    system: System,
    parent: Cell | None,
    factory: Any,
    name: str | None,
    how: Props = DEFAULT,
    *,
    pool: PoolRouter | None = None,
    check: Callable[[Actor[Any]], None] | None = None,
    is_ephemeral: bool = False,
    despite_shutdown: bool = False,
) -> ActorCell:
    """Create an actor and its cell. If `cell.starting` is true, the caller must start the actor.

    Args:
        parent: None for an actor that belongs to the system.
        name: None to generate a name from the class name.
        pool: The router of its pool, if the actor is a worker.
        check: Validates the new instance. If it raises, the actor is not registered.
        is_ephemeral: Whether the actor lives for only one request, that of the calling code. If it
            has no parent, it gets that code's context variables, and passes them on to its
            descendants.
        despite_shutdown: Whether the shutdown waits for this actor, although it has no parent.
    """
    # During a shutdown, running actors may still spawn children to finish their work.
    may_spawn = (despite_shutdown or not system.closing) if parent is None else parent.is_alive
    if not may_spawn:
        raise _too_late(system, parent)
    prefix = "" if parent is None else parent.ref.path
    if name is not None and f"{prefix}/{name}" in system.cells:
        raise NameTaken(f"/{system.name}{prefix}/{name}")

    variables = system.new_context()
    if is_ephemeral if parent is None else _has_ephemeral_root(parent):
        variables = _with_variables_of_caller(system, variables)
    actor: Actor[Any]
    if how is DEFAULT and pool is None and check is None and _is_simple_class(factory):
        # Fast path for a simple class. Skipping the checks and options below saves an eighth of the
        # bytecode that a spawn and stop execute.
        actor = system.call_constructor(variables, factory)
        # A `PlainCell` is enough unless someone is tracing messages or listening to events. Check
        # that only now, because the actor's constructor may have added a listener.
        if not (system.traced or system.observed):
            if containers := factory.__effactor_behavior__.containers:
                refuse_shared_containers(actor, containers)
            name = name or _generated_name(system, parent, factory, factory)
            return _register_cell(PlainCell(system, actor, parent, f"{prefix}/{name}", variables))
    else:
        if pool is not None or how is not DEFAULT or _has_options(factory):
            wanted = how if pool is None else pool.front.settings.props
            proxy_factory = dispatchers_of(system).proxy_factory_for(system, factory, wanted, check)
            if proxy_factory is not None:
                factory = proxy_factory
                # The real actor will be created in another process. Its proxy calls `check` at that
                # point, so we must not call it here.
                check = None
        actor = system.call_constructor(variables, new_instance, factory)
    if check is not None:
        check(actor)
    kind = type(actor)
    declared = _declared_props(kind, factory)
    if declared is not DEFAULT:
        how = how.with_defaults(declared)
    if name is None:
        name = _generated_name(system, parent, kind, factory)
    path = f"{prefix}/{name}"

    behavior = kind.__effactor_behavior__
    if behavior.containers and not behavior.has_started:  # otherwise `start` checks them
        refuse_shared_containers(actor, behavior.containers)
    cell: ActorCell
    if pool is not None:
        cell = pool.new_worker(actor, path, variables)
    elif how is DEFAULT and not system.traced and not behavior.needs_configuration:
        cell = PlainCell(system, actor, parent, path, variables)
    else:
        cell = _configure_cell(ConfiguredCell(system, actor, parent, path, variables), how, factory)
    _register_cell(cell)

    if factory is not kind:
        cell.extras.factory = factory
    connects = how.mailbox is not None and inbox_at_server(cell) is not None
    if behavior.has_started or how.middlewares or type(factory) is Pool or connects:
        cell.extras.starting = True
        if behavior.has_started:
            mark_start(cell, variables)
    elif not cell.is_plain or system.observed:
        cell.mark_started()
    return cell


def _is_simple_class(factory: Any) -> bool:
    """Return whether *factory* is an actor class that needs no setup besides its constructor."""
    if type(factory) is not type:
        return False
    # Only actor classes have this attribute, and *factory* can be any class.
    behavior = getattr(factory, "__effactor_behavior__", None)
    return behavior is not None and behavior.is_simple


def _register_cell(cell: ActorCell) -> ActorCell:
    """Register a new cell with its system and parent, and let features such as topics set it up."""
    system = cell.system
    system.cells[cell.ref.path] = cell
    if cell.parent is not None:
        cell.parent.extras.add_child(cell.ref.name, cell)
    try:
        for part in system.parts.configuring:
            part.configure(cell)
    except BaseException as error:
        close(cell, f"failed to start: {quoted(error)}")
        mark_stopped(cell)
        raise
    return cell


def _too_late(system: System, parent: Cell | None) -> ActorStopped:
    consequence = "it cannot start new actors"
    if parent is None:
        return ActorStopped(f"/{system.name}", None, f"{system.shutdown_phrase}; {consequence}")
    return ActorStopped(parent.full_path, None, f"{why_stopped(parent)}; {consequence}")


def _generated_name(system: System, parent: Cell | None, kind: type[Any], factory: Any) -> str:
    """Generate a name such as `Counter#1`, or `CounterPool#1` for a pool of counters."""
    name = kind.__name__
    if type(factory) is Pool:
        worker: object = factory.worker
        name = f"{getattr(worker, '__name__', 'Worker').strip('<>')}Pool"
    if parent is None:
        return system.number(name)
    parent.extras.unnamed_children += 1
    return f"{name}#{parent.extras.unnamed_children}"


def _has_options(factory: Any) -> bool:
    """Return whether the actor class declares spawn options. It may be wrapped in a `partial`."""
    kind = factory.func if type(factory) is partial else factory
    return getattr(kind, "__effactor_props__", DEFAULT) is not DEFAULT


def _declared_props(kind: type[Actor[Any]], factory: Any) -> Props:
    """Return the spawn options that the actor class declares. For a pool, use the worker class."""
    if type(factory) is not Pool:
        return kind.__effactor_props__
    worker: Any = factory.worker
    return replace(getattr(worker, "__effactor_props__", DEFAULT), concurrency=None)


def _configure_cell(cell: ConfiguredCell, how: Props, factory: object) -> ConfiguredCell:
    """Configure a new cell with the spawn options in *how*."""
    configuration = Configuration(how)
    configuration.policy = policy_of(cell, cell.actor.stop_policy())
    limit = 1 if how.concurrency is None else how.concurrency
    if how.dispatcher:
        dispatchers = dispatchers_of(cell.system)
        configuration.dispatcher = dispatchers.find(how.dispatcher, cell, overlaps=limit != 1)
    is_pool = isinstance(cell.actor, PoolFront) and isinstance(factory, Pool)
    if is_pool:
        pool = cast("Pool[Any]", factory)
        if limit != 1:
            raise ValueError(
                f"spawn: {quoted(pool)} has {pool.size} workers, and each worker handles one "
                "message at a time; leave out reentrant and concurrency"
            )
        configuration.router = PoolRouter(cell, pool, _create_worker)
    cell.configure(with_concurrent_handlers(cell, configuration, limit))
    if is_pool:
        # We do not know yet whether the pool's workers need message envelopes. Use envelopes until
        # the first worker has been created.
        configuration.is_bare = False
    if how.dispatcher and configuration.router is None:
        dispatchers_of(cell.system).give_own_thread(how.dispatcher, cell)
    return cell


def _create_worker(pool: PoolRouter, factory: object, name: str) -> Cell:
    return create(pool.front.system, pool.front, factory, name, pool=pool)


def with_concurrent_handlers(
    cell: ConfiguredCell, configuration: Configuration, limit: float
) -> Configuration:
    """Add the router and inbox that an actor needs to run *limit* handlers concurrently."""
    if limit != 1:
        configuration.router = Router(cell, None if limit == math.inf else int(limit))
    if configuration.router is not None and configuration.inbox is None:
        configuration.inbox = FifoInbox(None, "block")
    return configuration


def revive(cell: Cell) -> Cell:
    """Recreate a crashed actor, if its name is still free.

    The old ref is rebound to the new cell. The caller must still run `on_started`.
    """
    configuration = cell.configuration
    factory = cell.extras.factory or type(cell.actor)
    props = DEFAULT if configuration is None else configuration.props
    ref = cell.ref
    made = create(cell.system, cell.parent, factory, ref.name, props)
    made.ref = ref
    ref._binding = made
    return made
