"""The home's end: `ActorProxy`, the actor at home, and `Placement`, the hosts of one dispatcher.

A proxy forwards each hook and message to the object on a host, and waits. So restarts, pools,
middleware, and virtual and persistent actors need almost no code for hosts.

Invariants:

* The object is made at the first hook of its proxy, and removed when the proxy ends. It is
  made again only if its host is lost before it has started.
* A handler has ended on its host before its proxy takes the next message, also if it was
  cancelled. A shutdown that is out of time leaves the proxy behind, and kills the host.
* The loss of a host is one failure of each of its actors. The messages that were being handled are
  refused with `AskLost`, so that they are not supervised a second time.
"""

from __future__ import annotations

import asyncio
from contextvars import Context
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, Final, final

from typing_extensions import override

from effactor.actors._actor import Actor
from effactor.actors._supervision import StopMode
from effactor.errors import AskCancelled, AskFailed, AskLost, HandlerFailed, Unhandled
from effactor_interpreters.fibers.context_propagation import using
from effactor_interpreters.hosts.calls import keep
from effactor_interpreters.hosts.messages import CellProxy, MessageLink, follow
from effactor_interpreters.hosts.persistent_sends import SendsFromHost
from effactor_interpreters.runtime.actors.finding import receiver
from effactor_interpreters.runtime.handling.dispatchers import dispatchers_of
from effactor_interpreters.runtime.lifecycle.join import call_when_stopped
from effactor_interpreters.runtime.lifecycle.stop_policy import policy_of
from effactor_interpreters.runtime.state.cell_extras import instance_of
from effactor_interpreters.runtime.state.system_messages import FailureNotice
from effactor_interpreters.runtime.topics.part import Topics, topics_of

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.actors._ref import ActorRef, HowToStop
    from effactor.actors._supervision import StopPolicy
    from effactor_interpreters.hosts.calls import Answer, Outcome
    from effactor_interpreters.hosts.engine_interface import Hosts
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.system import System

_APART: Final = 1_000_000
"""The distance between the first incarnations, and the first task ids, of two hosts."""

_KEPT: Final = ("__effactor_props__", "__effactor_persistent__", "__effactor_runs_tasks__")


class Placement:
    """The hosts of one dispatcher in one system. An actor goes to the one that has the fewest."""

    def __init__(self, system: System, hosts: Hosts) -> None:
        self._system, self._hosts = system, hosts
        self.size: int = hosts.size or system.world.cores()
        self.links: list[ToHost] = []
        self._classes: dict[Any, type[ActorProxy]] = {}

    def proxy_class(self, kind: Any) -> type[ActorProxy]:
        """Return the class of the proxies for a class, or for a function that makes actors."""
        is_class = hasattr(kind, "__effactor_behavior__")
        title: str = getattr(kind, "__name__", "Actor").strip("<>")
        key = kind if is_class else title
        if key not in self._classes:
            kept = {name: getattr(kind, name) for name in _KEPT if hasattr(kind, name)}
            made: Any = type(title, (ActorProxy,), kept)
            made.__effactor_placed__ = kind if is_class else Actor
            if hasattr(kind, "message_of"):
                made.message_of = staticmethod(kind.message_of)
            if is_class:
                made.__effactor_behavior__.priority_of = kind.__effactor_behavior__.priority_of
            self._classes[key] = made
        return self._classes[key]

    def choose(self) -> ToHost:
        """Return the link to the host that has the fewest actors, which may have yet to start."""
        self.links = [link for link in self.links if not link.is_lost]
        if len(self.links) < self.size and all(link.residents for link in self.links):
            self.links.append(ToHost(self._system, self._hosts))
        return min(self.links, key=lambda link: len(link.residents))

    def end(self) -> None:
        """Kill all hosts."""
        for link in self.links:
            link.kill()


@final
class ToHost(MessageLink):
    """The link to one host, from before its start to its end."""

    def __init__(self, system: System, hosts: Hosts) -> None:
        super().__init__(system)
        self.residents: dict[str, ActorProxy] = {}  # by their paths
        self._subscribers: dict[ActorRef[Any], Any] = {}  # the proxies of children on the host
        self._failure: BaseException | None = None
        self._first, self._is_greeted = _APART * next(dispatchers_of(system).numbers), False
        self.started: asyncio.Event = asyncio.Event()
        self.task: asyncio.Task[None] = system.loop.create_task(
            self._run(hosts), name="host", context=Context()
        )

    async def _run(self, hosts: Hosts) -> None:
        system = self.system
        try:
            pipe = await system.world.start_host(hosts)
            self.started.set()
            await self.read(pipe)
        except Exception as error:
            self._failure = error
        except BaseException:  # the event loop ends: no actor is to be restarted
            self.residents.clear()
            raise
        finally:
            self.kill()

    async def ready(self) -> None:
        """Wait until the host has started, or raise why it has not."""
        await self.started.wait()
        if self.pipe is None:
            raise self._failure or self.loss()
        if not self._is_greeted:
            system = self.system
            settings = system.name, system.is_nameless, system.strategy, system.ask_timeout
            await self.ask("greet", self._first, list(dispatchers_of(system).hosts), settings)
            self._is_greeted = True

    def kill(self) -> None:
        """End the host, and let its actors fail."""
        if self.is_lost:
            return
        self.end()
        self.started.set()
        if self.pipe is None:
            self.task.cancel()
        else:
            self.pipe.kill()
        for proxy in list(self.residents.values()):
            proxy.fail(self._failure or self.loss(), is_lost=True)

    @override
    def bind(self, ref: ActorRef[Any]) -> ActorRef[Any]:
        if (cell := self.system.find(ref)) is not None:
            return cell.ref
        path, link = ref.path, None
        while path and link is None:  # a child is on the host of its parent
            path = path.rpartition("/")[0]
            actor = getattr(self.system.cells.get(path), "actor", None)
            link = actor.link if isinstance(actor, ActorProxy) else None
        return CellProxy(link or self, ref).ref

    @override
    def owner(self, ref: ActorRef[Any]) -> Cell | None:
        return receiver(self.system, ref)

    def do_fail(self, _answer: Answer, path: str, error: BaseException) -> None:
        """Let the supervisor of a placed actor decide."""
        if path in self.residents:
            self.residents[path].fail(error)

    def do_dead_letter(self, _answer: Answer, *dead_letter: Any) -> None:
        """Keep a dead letter of the host."""
        self.system.dead_letter(*dead_letter)

    def do_publish(
        self, answer: Answer, trace: Any, by: Any, topic: Any, message: Any, key: Any, *more: Any
    ) -> Any:
        """Publish a message of the actor *by*."""
        sender = by and self.system.find(by)
        topic = topics_of(self.system).with_system_codec(topic)
        with using(self.system.carrier.continued(trace)):
            waits = topics_of(self.system).broker.publish(topic, message, key, sender, *more)
        return waits and follow(answer, asyncio.ensure_future(waits))

    def do_subscription(self, _answer: Answer, how: str, subscription: Any, ref: Any) -> None:
        """Subscribe or unsubscribe an actor."""
        cell = self.owner(ref)
        if type(cell) is CellProxy:
            cell = self._subscribers.setdefault(ref, cell)
        getattr(topics_of(self.system), how)(subscription, cell)


@final
class _RemoteHandler(asyncio.Future[tuple[Any, Any]]):
    """Waits for a handler on a host. To cancel it cancels that handler, and waits on."""

    interrupt: Callable[..., None]
    is_cancelled = False

    @override
    def cancel(self, msg: Any = None) -> bool:
        self.is_cancelled = not self.done()
        self.interrupt(interrupts=True)
        return self.is_cancelled


class ActorProxy(Actor[Any]):
    """The actor at home whose object is on a host. Its subclasses have the names of the actors."""

    envelopes: ClassVar[bool | None] = True
    __effactor_placed__: ClassVar[type[Any]]  # the class of the object; `Actor` until it is known

    def __init__(self, placement: Placement, factory: Any, check: Any) -> None:
        self._placement, self._factory, self._check = placement, factory, check
        self._policy: StopPolicy = StopMode.NEVER
        self._has_started = False
        self._early_hooks: list[tuple[Any, ...]] = []  # those that have run, until it has started
        self._forget_end: Callable[[], None] | None = None
        self.link: ToHost | None = None  # while it has an object
        self._mode: HowToStop = "now"  # how its children stop

    @property
    def __effactor_link__(self) -> ToHost | None:
        """The link that the simulator ends when the actor crashes."""
        return self.link

    @property
    def _own(self) -> Any:
        return self._cell

    async def _create(self) -> ToHost:
        """Make the object, and run the hooks that a lost one has had before its start."""
        cell = self._own
        front = cell.router.front if cell.configuration is None else cell
        concurrency = front.configuration.props.concurrency or 1
        self._forget_end = call_when_stopped(cell, lambda _: self._leave())
        link = self.link = self._placement.choose()
        link.residents[cell.ref.path] = self
        await link.ready()
        # An object of this path may be left, whose proxy could not wait for its end.
        await link.ask("remove", cell.ref.path, "now")
        made = await link.ask("create", self._factory, cell.ref, self.context.parent, concurrency)
        kind, self._policy, subscriptions = made
        self._check_class(kind, front.configuration.props)
        cell.actor.__class__ = self._placement.proxy_class(kind)
        cell.adopt(self)
        if not front.configuration.has_host_settings:
            front.configuration.has_host_settings = True
            front.configuration.policy = policy_of(cell, self._policy) or front.configuration.policy
            front.configuration.settle()
            front.configuration.is_bare = False
            cell.system.parts.get(Topics).subscribe_all(
                front, [*kind.__effactor_behavior__.topics, *subscriptions]
            )
        for hook in self._early_hooks:
            await link.ask("hook", cell.ref.path, *hook)
        return link

    def _check_class(self, kind: Any, props: Any) -> None:
        name, is_known = kind.__name__, self.__effactor_placed__ is not Actor
        if kind.keep_children:
            raise TypeError(
                f"spawn: {name} has keep_children, but a restarted actor may get another host; "
                "leave out keep_children or dispatcher"
            )
        if not is_known and (
            kind.__effactor_persistent__ or props.over(kind.__effactor_props__) != props
        ):
            raise TypeError(
                f"spawn: the options of the class {name} cannot be applied, because a function "
                f"creates the actor on a host; write spawn({name}) or spawn(partial({name}, ...))"
            )
        if self._check is not None:
            self._check(self)

    async def _hook(self, *hook: Any) -> Any:
        """Run a hook. A start whose host is lost begins again, at most once for each host."""
        path, attempts = self._own.ref.path, self._placement.size
        while not self._has_started:
            try:
                value = await (self.link or await self._create()).ask("hook", path, *hook)
            except (Exception, asyncio.CancelledError) as error:
                is_lost = isinstance(error, ConnectionError) and self.link and self.link.is_lost
                await self._remove()
                if not (is_lost and self._own.is_alive) or (attempts := attempts - 1) < 0:
                    raise
            else:
                self._early_hooks.append(hook)
                return value
        if self.link is None:  # a new object would save an empty state
            raise ToHost.loss()
        return await self.link.ask("hook", path, *hook)

    async def _remove(self) -> None:
        """Remove the object, if there is one, and wait for its end."""
        try:
            if self.link is not None and self.link.pipe is not None and not self.link.is_lost:
                await self.link.ask("remove", self._own.ref.path, self._mode)
        finally:
            self._leave()

    def __effactor_stop_children__(self, mode: HowToStop, *, at_once: bool = False) -> None:
        """Learn how the children on the host are to stop, or that they must not finish."""
        self._mode = mode
        if at_once and self.link is not None and self.link.pipe is not None:
            self.link.post("remove", self._own.ref.path, mode)

    def _leave(self) -> None:
        """Remove the object, if there is one, without waiting."""
        link, self.link, path = self.link, None, self._own.ref.path
        if link is not None and link.residents.pop(path, None) is self and link.pipe is not None:
            link.post("remove", path, "now")
        if self._forget_end is not None:
            self._forget_end()

    def fail(self, error: BaseException, *, is_lost: bool = False) -> None:
        """Let the supervisor decide. An actor whose object *is_lost* cannot resume."""
        cell = self._own
        if self._has_started and cell.is_alive:
            if is_lost:
                cell.system.log.error("the host of %s has ended", cell.full_path)
                cell.extras.instance_over = True
                self._leave()
            cell.fail_soon(FailureNotice(error, None, instance_of(cell)))

    @override
    async def on_receive(self, message: Any) -> Any:
        envelope: Any = self.context.message
        cell, handling = self._own, _RemoteHandler(loop=self._own.system.loop)
        outcome: Outcome = "lost"
        value: Any = None
        from_host = SendsFromHost()
        if self.link is not None:
            path = cell.ref.path
            handling.interrupt = self.link.forward(
                partial(keep, handling), envelope, "handle", path, message, sends=from_host
            )
            outcome, value = await handling
        if outcome == "value" and not (
            handling.is_cancelled and envelope.stream and envelope.stream.closed
        ):
            for send in from_host.sends:
                await cell.finish(send())
            return value
        cause = value.cause if type(value) is HandlerFailed else value
        if handling.is_cancelled and isinstance(
            cause, asyncio.CancelledError | AskCancelled | None
        ):
            raise asyncio.CancelledError
        if outcome == "raised":
            raise value
        if type(value) is Unhandled:
            value.message = message
        refused = value or AskLost(cell.full_path, message)
        is_plain = isinstance(refused, AskFailed)
        envelope.refused = refused if is_plain else HandlerFailed(cell.full_path, message, refused)
        raise envelope.refused

    @override
    async def on_started(self) -> None:
        await self._hook("on_started")
        self._has_started, self._early_hooks = True, []
        if self.link is not None and self.link.is_lost:  # since its answer
            self.fail(self.link.loss(), is_lost=True)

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
        if self.link is not None or not self._has_started:  # else the next object loads it
            await self._hook("load_state", state)

    @override
    def stop_policy(self) -> StopPolicy:
        return self._policy
