"""Runs actors in host processes: `HostPlacement` picks a host, `ActorProxy` forwards to it.

A proxy forwards each hook and message to the actor's object on a host, and waits for the result. As
a consequence, restarts, pools, middleware, and virtual and persistent actors need almost no special
code for hosts.

Invariants:

* The object is created when its proxy's first hook runs, and removed when the proxy ends. It is
  created again only if its host is lost before the object has started.
* A handler has finished on its host before the proxy takes the next message, even if the handler
  was cancelled. If it never finishes, the watchdog or the shutdown timeout kills the host.
* When a host is lost, each of its actors fails once. The messages that were being handled are
  refused with `AskLost`, so that they do not trigger supervision a second time.
* If a lost host cannot be replaced, actors share the hosts that still run. They do not wait for
  further attempts to replace it, and they are not moved when one succeeds.
"""

import asyncio
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, Final, NamedTuple, cast, final, override

from effactor._steps.scopes import current_scope
from effactor.actors._actor import Actor
from effactor.actors._errors import AskCancelled, AskFailed, AskLost, HandlerFailed, Unhandled
from effactor.actors._ref import HowToStop
from effactor.actors._spawn_options import Props
from effactor.actors._supervision import StopMode, StopPolicy
from effactor_interpreters.hosts.calls import CallResult
from effactor_interpreters.hosts.checkpoints import ScopeOfProxy
from effactor_interpreters.hosts.host_lifecycle import ToHost
from effactor_interpreters.hosts.persistent_sends import SendsFromHost
from effactor_interpreters.runtime.lifecycle.idle_and_self_stop import policy_of
from effactor_interpreters.runtime.lifecycle.join import call_when_stopped
from effactor_interpreters.runtime.persistence.persistent_classes import (
    check_state_is_not_forgotten,
)
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.cell_extras import instance_of
from effactor_interpreters.runtime.state.envelope import MessageEnvelope
from effactor_interpreters.runtime.state.hosts import Hosts
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.state.system_messages import FailureNotice
from effactor_interpreters.runtime.topics.system_topics import Topics

if TYPE_CHECKING:
    from effactor_interpreters.hosts.host import CreatedObject
    from effactor_interpreters.runtime.state.configuration import Configuration

_COPIED_CLASS_ATTRIBUTES: Final = (
    "__effactor_props__",
    "__effactor_persistent__",
    "__effactor_runs_tasks__",
)
"""The attributes that a proxy class copies from the actor class that it represents."""


class HostPlacement:
    """Manages one dispatcher's hosts. A new actor goes to the host with the fewest actors."""

    def __init__(self, system: System, hosts: Hosts) -> None:
        self._system = system
        self._hosts = hosts
        self.size: int = hosts.size or system.world.cores()
        self.connections: list[ToHost] = []  # includes hosts that are still shutting down
        self._classes: dict[object, type[ActorProxy]] = {}
        self._has_lost_host = False
        # How many hosts were running when a lost host could not be replaced. None once more run.
        self._room: int | None = None

    def proxy_factory(
        self, factory: Callable[[], Any], check: Callable[[Any], None] | None
    ) -> Callable[[], ActorProxy]:
        """Return a factory for proxies, each of which calls *factory* on a host."""
        kind = factory.func if isinstance(factory, partial) else factory
        return partial(self.proxy_class(kind), self, factory, check)

    def proxy_class(self, kind: Any) -> type[ActorProxy]:
        """Return the `ActorProxy` subclass for an actor class or an actor factory function."""
        is_class = hasattr(kind, "__effactor_behavior__")
        title: str = getattr(kind, "__name__", "Actor").strip("<>")
        key = kind if is_class else title
        if key not in self._classes:
            kept = {
                name: getattr(kind, name)
                for name in _COPIED_CLASS_ATTRIBUTES
                if hasattr(kind, name)
            }
            made: Any = type(title, (ActorProxy,), kept)
            made.__effactor_placed__ = kind if is_class else Actor
            if hasattr(kind, "__effactor_message_of__"):
                made.__effactor_message_of__ = staticmethod(kind.__effactor_message_of__)
            if is_class:
                made.__effactor_behavior__.priority_of = kind.__effactor_behavior__.priority_of
            self._classes[key] = made
        return self._classes[key]

    def choose(self) -> ToHost:
        """Choose the host for a new actor, and start a new host if needed.

        The returned host might still be starting.
        """
        if any(each.host is not None and not each.is_usable for each in self.connections):
            self._has_lost_host = True
        self.connections = [
            connection for connection in self.connections if not connection.task.done()
        ]
        usable = [connection for connection in self.connections if connection.is_usable]
        running = self._running()
        if self._room is not None and len(running) > self._room:
            self._room = None
        has_free_host = any(
            not connection.proxies and not _may_hang(connection) for connection in usable
        )
        needs_host = len(usable) < self.size and not has_free_host
        if needs_host:
            # Also if there was no room: a later actor gets this host, should it start.
            self.connections.append(ToHost(self._system, self._hosts))
        if len(running) == self._room:
            return min(running, key=_load_of)
        return self.connections[-1] if needs_host else min(usable, key=_load_of)

    def _running(self) -> list[ToHost]:
        return [each for each in self.connections if each.host is not None and each.is_usable]

    def share_running_hosts(self) -> bool:
        """A host has failed to start. Return whether `choose` will return a running host instead.

        It does so only after the loss of a host. Before that, the user must learn that the
        dispatcher asks for more than there is.
        """
        running = self._running()
        if not self._has_lost_host or not running:
            return False
        self._room = len(running)
        return True

    def end(self) -> None:
        """Tell all hosts to exit, without waiting for them."""
        for connection in self.connections:
            connection.close()

    async def wait(self) -> None:
        """Wait until all hosts have run their exit hooks and exited."""
        if self.connections:
            await asyncio.wait([connection.task for connection in self.connections])


def _load_of(connection: ToHost) -> tuple[bool, int]:
    return _may_hang(connection), len(connection.proxies)


def _may_hang(connection: ToHost) -> bool:
    return connection.is_blocked or connection.watchdog.in_grace_period > 0


@final
class _RemoteHandler(asyncio.Future[CallResult]):
    """A future for a handler that runs on a host.

    `cancel()` cancels the remote handler, but the future stays pending until that handler has
    actually ended.
    """

    def __init__(
        self, connection: ToHost, path: str, message: object, envelope: MessageEnvelope
    ) -> None:
        super().__init__(loop=connection.system.loop)
        self.is_cancelled = False
        self.from_host = SendsFromHost()
        self._connection = connection
        self._cell = envelope.handled_by
        self._work = connection.watchdog.watch(path, "a handler", is_taken=True)
        self._number = connection.forward(
            self._end,
            envelope,
            "handle",
            path,
            message,
            sends=self.from_host,
            work=self._work,
            scope=ScopeOfProxy.of(envelope),
        )

    def _end(self, result: CallResult) -> None:
        self._work.end()
        self.set_result(result)

    @override
    def cancel(self, msg: object = None) -> bool:
        if self.done():
            return False
        self.is_cancelled = True
        self._connection.cancel(self._number, interrupts_handler=True)
        if self._cell.killed is not None:
            self._work.stop_now()
        return True


class _HookCall(NamedTuple):
    name: str
    arguments: tuple[object, ...]


class ActorProxy(Actor[Any]):
    """A local actor that forwards its messages and hooks to the real actor object on a host.

    Each actor class gets a subclass with the same name.
    """

    envelopes: ClassVar[bool | None] = True
    # The class of the real actor, or `Actor` until that is known. Set by `proxy_class`. The runtime
    # and the Redis mailbox read it to recognize a proxy and find the real class.
    __effactor_placed__: ClassVar[type[Any]]

    def __init__(
        self,
        placement: HostPlacement,
        factory: Callable[[], object],
        check: Callable[[Actor[Any]], None] | None,
    ) -> None:
        self._placement = placement
        self._factory = factory
        self._check = check
        self._policy: StopPolicy = StopMode.NEVER
        self._has_started = False
        # The hooks that have run so far during startup. They are repeated if the host is lost
        # before startup completes.
        self._early_hooks: list[_HookCall] = []
        self._forget_end: Callable[[], None] | None = None
        self.connection: ToHost | None = None  # set while the actor has an object on a host
        self._mode: HowToStop = "now"  # how to stop the actor's children on the host
        self._loss_reason = "the host has ended"

    @property
    def _own(self) -> Cell:
        return cast("Cell", self._cell)  # `Actor` does not expose the type of `_cell`

    async def _create(self) -> ToHost:
        """Create the actor object on a host.

        If an earlier object was lost during startup, repeat the hooks that it had already run.
        """
        cell = self._own
        front = cell
        # This actor is a worker in a pool, so use the configuration of the pool's router.
        if cell.configuration is None:
            front = cast("Cell", cast("Any", cell).router.front)
        # An actor with a dispatcher always has a configuration.
        configuration = cast("Configuration", front.configuration)
        concurrency = configuration.props.concurrency or 1
        self._forget_end = call_when_stopped(cell, lambda _: self._leave())
        connection = await self._assign_host()
        arguments = self._factory, cell.ref, self.context.parent, concurrency
        # The host has just replied, so it is not blocked and will pick up this call immediately.
        call = connection.call_watched(
            cell.ref.path, "the constructor", "create", *arguments, is_taken=True
        )
        created: CreatedObject = connection.value_of(await call)
        self._policy = created.stop_policy
        self._check_class(created.kind, configuration.props)
        cell.actor.__class__ = self._placement.proxy_class(created.kind)
        cell.adopt(self)
        if not configuration.has_host_settings:
            configuration.has_host_settings = True
            configuration.policy = policy_of(cell, self._policy) or configuration.policy
            configuration.update_flags()
            configuration.is_bare = False
            topics = [*created.kind.__effactor_behavior__.topics, *created.subscriptions]
            cell.system.parts.get(Topics).subscribe_all(front, topics)
        for hook in self._early_hooks:
            await self._call_hook(connection, hook)
        return connection

    async def _assign_host(self) -> ToHost:
        """Assign this actor to a host, and wait until the host has started.

        Choose again if other actors are blocking that host, or if it fails to replace a lost host.
        """
        path = self._own.ref.path
        while True:
            connection = self._placement.choose()
            self.connection = connection
            connection.proxies[path] = self
            try:
                await connection.ready()
            except ConnectionError:
                raise  # the host was lost, so `_early_hook` starts another one
            except Exception as error:
                if connection.host is not None or not self._placement.share_running_hosts():
                    raise
                text = "%s shares a running host, because a lost host cannot be replaced: %s"
                self._own.system.log.warning(text, self._own.full_path, error)
            else:
                if not connection.watchdog.work or await connection.responds():
                    break
            connection.proxies.pop(path, None)
        # Remove any leftover object with this path. An earlier proxy may have ended without waiting
        # for its object to stop.
        await connection.ask("remove", path, "now")
        return connection

    def _check_class(self, kind: type[Actor[Any]], props: Props) -> None:
        name = kind.__name__
        is_known = self.__effactor_placed__ is not Actor
        if kind.keep_children:
            raise TypeError(
                f"spawn: {name} has keep_children, but a restarted actor may get another host; "
                "leave out keep_children or dispatcher"
            )
        if not is_known and (
            kind.__effactor_persistent__ or props.with_defaults(kind.__effactor_props__) != props
        ):
            raise TypeError(
                f"spawn: the options of the class {name} cannot be applied, because a function "
                f"creates the actor on a host; write spawn({name}) or spawn(partial({name}, ...))"
            )
        check_state_is_not_forgotten(kind)
        if self._check is not None:
            self._check(self)

    async def _hook(self, name: str, *arguments: object) -> object:
        """Run a lifecycle hook on the remote actor object."""
        hook = _HookCall(name, arguments)
        if not self._has_started:
            return await self._early_hook(hook)
        # Without a connection, the remote actor object has been lost. Raise instead of recreating
        # it, because a `save_state` hook would then save the new object's empty state.
        if self.connection is None:
            raise ConnectionError(self._loss_reason)
        return await self._call_hook(self.connection, hook)

    async def _early_hook(self, hook: _HookCall) -> object:
        """Run a hook during the actor's startup.

        If the host process is lost, recreate the actor on another host and retry. The number of
        retries is limited to the number of hosts.
        """
        retries_left = self._placement.size
        while True:
            try:
                connection = self.connection or await self._create()
                value = await self._call_hook(connection, hook)
            except (Exception, asyncio.CancelledError) as error:
                is_lost = self.connection is not None and self.connection.is_lost
                await self._remove()
                may_retry = is_lost and isinstance(error, ConnectionError) and self._own.is_alive
                if not may_retry or retries_left == 0:
                    raise
                retries_left -= 1
            else:
                self._early_hooks.append(hook)
                return value

    async def _call_hook(self, connection: ToHost, hook: _HookCall) -> object:
        path = self._own.ref.path
        call = connection.call_watched(path, hook.name, "hook", path, hook.name, *hook.arguments)
        return connection.value_of(await call)

    async def _remove(self) -> None:
        """Stop and remove the remote actor object, if there is one, and wait until it is gone."""
        cell = self._own
        path = cell.ref.path
        connection = self.connection
        try:
            if connection is not None and connection.host is not None and not connection.is_lost:
                call = connection.call_watched(path, "on_stopped", "remove", path, self._mode)
                if self._mode == "now" and not cell.is_alive:
                    connection.watchdog.stop_now(path)
                result = await call
                if result.outcome == "lost":  # the host died, so there is nothing left to remove
                    cell.system.log.error(
                        "%s has not stopped cleanly: %s",
                        cell.full_path,
                        connection.connection_error(),
                    )
                else:
                    connection.value_of(result)
        finally:
            self._leave()

    def stop_children(self, mode: HowToStop, *, at_once: bool = False) -> None:
        """Set the stop mode for the actor's children on the host.

        With *at_once*, also send the stop request right away.
        """
        self._mode = mode
        connection = self.connection
        path = self._own.ref.path
        if connection is None or connection.host is None:
            return
        if at_once:
            connection.post("remove", path, mode)
        if mode == "now" and not self._own.is_alive:
            connection.watchdog.stop_now(path)

    def _leave(self) -> None:
        """Remove the remote actor object, if there is one, without waiting."""
        connection = self.connection
        path = self._own.ref.path
        self.connection = None
        if (
            connection is not None
            and connection.proxies.pop(path, None) is self
            and connection.host is not None
        ):
            connection.post("remove", path, "now")
        if self._forget_end is not None:
            self._forget_end()

    def fail(self, error: BaseException, *, is_lost: bool = False) -> None:
        """Report a failure to the supervisor.

        *is_lost* means that the remote object is gone, so the actor cannot simply resume.
        """
        cell = self._own
        if not self._has_started:
            return
        if is_lost:
            cell.system.log.error("%s has lost its object: %s", cell.full_path, error)
            self._loss_reason = str(error)
        if not cell.is_alive:
            return
        if is_lost:
            cell.extras.instance_over = True
            self._leave()
        cell.fail_soon(FailureNotice(error, None, instance_of(cell)))

    @override
    async def on_receive(self, message: Any) -> Any:
        envelope = cast("MessageEnvelope", self.context.message)  # always a `MessageEnvelope`
        cell = self._own
        scope = current_scope.get()
        # Save any exceptions that middleware has caught from its checkpoints. Normally they are
        # saved when the next checkpoint starts. That would not work here, because the handler runs
        # in another process, where these exceptions are unknown.
        if scope is not None:
            await scope.work.store_caught_errors()
        if self.connection is None:
            raise self._refusal(envelope, message, CallResult("lost"))
        handler = _RemoteHandler(self.connection, cell.ref.path, message, envelope)
        result = await handler
        has_left_stream = envelope.stream is not None and envelope.stream.closed
        if result.outcome == "value" and not (handler.is_cancelled and has_left_stream):
            for send in handler.from_host.sends:
                await cell.finish(send())
            return result.value
        cause = result.value.cause if type(result.value) is HandlerFailed else result.value
        if handler.is_cancelled and isinstance(cause, asyncio.CancelledError | AskCancelled | None):
            raise asyncio.CancelledError
        if result.outcome == "raised":
            raise result.value
        raise self._refusal(envelope, message, result)

    def _refusal(self, envelope: MessageEnvelope, message: object, result: CallResult) -> AskFailed:
        """Mark a message as refused, so that its error does not trigger supervision."""
        full_path = self._own.full_path
        error = result.value
        if type(error) is Unhandled:
            error.message = message
        if error is None:
            error = AskLost(full_path, message, self._loss_reason)
        elif not isinstance(error, AskFailed):
            error = HandlerFailed(full_path, message, error)
        refusal: AskFailed = error
        envelope.refused = refusal
        return refusal

    @override
    async def on_started(self) -> None:
        await self._hook("on_started")
        self._has_started = True
        self._early_hooks = []
        # If the host process died just after `on_started` returned, report that to the supervisor
        # now.
        if self.connection is not None and self.connection.is_lost:
            self.fail(self.connection.connection_error(), is_lost=True)

    @override
    async def on_stopped(self) -> None:
        self._has_started = False
        await self._remove()

    @override
    async def on_pre_restart(self, error: BaseException, message: Any) -> None:
        await self._hook("on_pre_restart", error, message)

    @override
    async def on_restart(self, error: BaseException) -> None:
        await self._hook("on_restart", error)

    @override
    async def save_state(self) -> Any:
        return await self._hook("save_state")

    @override
    async def load_state(self, state: Any) -> None:
        # Forward the call, unless we have lost the actor object on the host. In that case, the
        # object that replaces it will load the state.
        if self.connection is not None or not self._has_started:
            await self._hook("load_state", state)

    @override
    def stop_policy(self) -> StopPolicy:
        return self._policy
