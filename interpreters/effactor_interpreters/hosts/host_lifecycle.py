"""`ToHost`: starts a host process for actors, communicates with it, and stops it.

Invariants:

* When a host is lost, each of its actors fails once, with an error that says how the host ended.
* Once its pipe has closed, a host gets `grace_period` to run its exit hooks, and is then killed.
  A host that is still busy when its system ends is killed immediately, because the shutdown has
  already run out of time.
* When `task` has finished, the host has ended.
"""

import asyncio
from contextlib import suppress
from contextvars import Context
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, final, override

from effactor.actors._ref import ActorRef
from effactor.actors._supervision import SupervisorStrategy
from effactor.topics._metadata import MessageMetadata
from effactor.topics._topic import Key, Topic
from effactor_interpreters.fibers.context.variables import using_values
from effactor_interpreters.hosts.calls import Answer, CallResult, PendingCall
from effactor_interpreters.hosts.checkpoints import packed_encoding
from effactor_interpreters.hosts.messages import CellProxy, MessageConnection, settle_from_future
from effactor_interpreters.hosts.watchdog import Watchdog
from effactor_interpreters.runtime.actors.finding import receiver
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.hosts import HostPacket, Hosts, RunningHost, connection_of
from effactor_interpreters.runtime.state.replies import settle
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.threads.dispatchers import dispatchers_of
from effactor_interpreters.runtime.topics.system_topics import topics_of

if TYPE_CHECKING:
    from effactor_interpreters.hosts.placed_actors import ActorProxy

_NUMBERS_PER_HOST: Final = 1_000_000
"""The size of the range of numbers reserved for each host. A host numbers its actor instances and
tasks from its own range, so that ids from different hosts do not collide.
"""


class HomeSettings(NamedTuple):
    """The settings that a host's actor system copies from the system that started it."""

    name: str
    is_nameless: bool
    strategy: SupervisorStrategy
    ask_timeout: float | None
    dispatchers_of_hosts: list[str]
    first_number: int  # where the host's incarnation numbers and task ids start
    encoding: HostPacket | str  # the pickled codec settings, or an error message


class HostPublication(NamedTuple):
    """A request from an actor on a host to publish a message to a topic."""

    topic: Topic[Any]
    message: object
    key: Key | None
    sender: ActorRef[Any] | None
    partition: int | None
    metadata: MessageMetadata
    trace_headers: dict[str, str]


@final
class ToHost(MessageConnection):
    """The connection to one host process, which also starts and stops that process."""

    is_on_host = False
    loss_reason: str

    def __init__(self, system: System, hosts: Hosts) -> None:
        super().__init__(system)
        # The local proxies for the actors that run in this host, by actor path.
        self.proxies: dict[str, ActorProxy] = {}
        self.host: RunningHost | None = None  # None until the host has started
        self.watchdog: Watchdog = Watchdog(system, hosts, self.kill)
        self.is_usable: bool = True  # False once the pipe has closed
        self.is_blocked: bool = False  # whether a ping has gone unanswered for `grace_period`
        self._hosts = hosts
        # Proxies for the child actors on the host that have subscribed to topics.
        self._subscribers: dict[ActorRef[Any], Cell] = {}
        self._start_failure: Exception | None = None
        self._first_number = _NUMBERS_PER_HOST * next(dispatchers_of(system).numbers)
        self._is_greeted = False
        self._start_ended = asyncio.Event()
        self.task: asyncio.Task[None] = system.loop.create_task(
            self._run(), name="host", context=Context()
        )

    # ------------------------------------------------------------ starting and stopping the host

    async def _run(self) -> None:
        try:
            host = await self.system.world.start_host(self._hosts)
        except Exception as error:
            self._start_failure = error
            self._lose(f"has not started: {error}")
            return
        self.host = host
        self._start_ended.set()
        try:
            await self._read_to_the_end(host)
        finally:
            host.kill()

    async def _read_to_the_end(self, host: RunningHost) -> None:
        try:
            await self.read(host)
        except Exception as error:
            self.kill(f"was killed, because its pipe has failed: {error!r}")
        except asyncio.CancelledError:
            # The event loop is shutting down. Forget the actors, so that closing the host does not
            # restart them.
            self.proxies.clear()
            self.close()
            await self._wait_for_exit(host)
            raise
        self.is_usable = False
        self._lose(await self._wait_for_exit(host))

    async def _wait_for_exit(self, host: RunningHost) -> str:
        """Wait for the host to exit after its pipe has closed, and describe how it ended."""
        seconds = self._hosts.grace_period
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                return await host.wait()
        how = f"was killed, because it did not exit within grace_period={seconds:g} s"
        self.system.log.error("a host %s; an exit hook or a thread has not ended", how)
        host.kill()
        # Limit this wait too: a process that is stuck in a device driver cannot be killed.
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await host.wait()
        return how

    def close(self) -> None:
        """Let the host exit normally, running its exit hooks. If it is still busy, kill it."""
        if self.host is None or self.watchdog.work:
            self.kill("was killed, because its system has ended")
        else:
            self._lose("has ended with its system")
            self.host.close()

    def kill(self, how: str = "was killed") -> None:
        """Kill the host immediately, and fail its actors."""
        if self.host is None:
            self.task.cancel()
        self._lose(how)
        if self.host is not None:
            self.host.kill()

    def _lose(self, how: str) -> None:
        if self.is_lost:
            return
        self.is_usable = False
        self.loss_reason = f"the host {how}"
        self.end()
        self._start_ended.set()
        for proxy in list(self.proxies.values()):
            proxy.fail(self.connection_error(), is_lost=True)

    async def ready(self) -> None:
        """Wait until the host has started and has its settings. Raise if it failed to start."""
        await self._start_ended.wait()
        if self.host is None:
            raise self._start_failure or self.connection_error()
        if not self._is_greeted:
            system = self.system
            settings = HomeSettings(
                name=system.name,
                is_nameless=system.is_nameless,
                strategy=system.strategy,
                ask_timeout=system.ask_timeout,
                dispatchers_of_hosts=list(dispatchers_of(system).hosts),
                first_number=self._first_number,
                encoding=packed_encoding(self),
            )
            await self.ask("greet", settings)
            self._is_greeted = True

    # ------------------------------------------------------------ calls to the host

    async def responds(self) -> bool:
        """Ping the host. Return False if it neither replies nor ends within `grace_period`."""
        reply: asyncio.Future[bool] = self.system.loop.create_future()

        def on_reply(_result: CallResult) -> None:
            self.is_blocked = False
            settle(reply, value=True)

        def on_timeout() -> None:
            if not reply.done():
                self.is_blocked = True
                reply.set_result(False)

        self.call(PendingCall(on_reply), "ping")
        timer = self.system.world.call_later(self._hosts.grace_period, on_timeout, "ping of a host")
        try:
            return await reply
        finally:
            timer.cancel()

    def call_watched(
        self, path: str, what: str, name: str, *arguments: object, is_taken: bool = False
    ) -> asyncio.Future[CallResult]:
        """Run an actor's hook or constructor on the host, under the watchdog's time limits.

        Args:
            what: Describes the work in error messages, such as "the constructor".
            is_taken: Whether we already know that the host will pick up the call immediately.
        """
        ended: asyncio.Future[CallResult] = self.system.loop.create_future()
        is_taken = is_taken or not self.watchdog.has_work_of_others(path)
        work = self.watchdog.watch(path, what, is_taken=is_taken)

        def end(result: CallResult) -> None:
            work.end()
            settle(ended, result)

        if not is_taken:
            # Send a ping just before the call. Another actor may be blocking the host, and the
            # ping's answer tells the watchdog that the host has reached our call. The host answers
            # before it starts the hook, so this works even if the hook blocks.
            self.call(PendingCall(lambda _: work.on_taken()), "ping")
        self.call(PendingCall(end), name, *arguments)
        return ended

    # ------------------------------------------------------------ calls from the host

    @override
    def bind(self, ref: ActorRef[Any]) -> ActorRef[Any]:
        cell = self.system.find(ref)
        if cell is not None:
            return cell.ref
        path = ref.path
        connection: ToHost | None = None
        # Find the host by walking up the actor's ancestors, because a child lives on the same host
        # as its parent.
        while path and connection is None:
            path = path.rpartition("/")[0]
            ancestor = self.system.cells.get(path)
            if ancestor is not None:
                connection = connection_of(ancestor.actor)
        return CellProxy(connection or self, ref).ref

    @override
    def owner(self, ref: ActorRef[Any]) -> Cell | None:
        return receiver(self.system, ref)

    def do_fail(self, _answer: Answer, path: str, error: BaseException) -> None:
        """Report the failure of an actor on the host to its supervisor in this process."""
        if path in self.proxies:
            self.proxies[path].fail(error)

    def do_dead_letter(
        self, _answer: Answer, message: object, target: str, reason: str, lost: str
    ) -> None:
        """Record a dead letter that the host has reported."""
        self.system.dead_letter(message, target, reason, lost)

    def do_publish(self, answer: Answer, publication: HostPublication) -> Answer | None:
        """Publish a message for the host. The call returns once the broker has the message."""
        topics = topics_of(self.system)
        sender = None if publication.sender is None else self.system.find(publication.sender)
        with using_values(self.system.carrier.with_trace_from(publication.trace_headers)):
            published = topics.broker.publish(
                topics.with_system_codec(publication.topic),
                publication.message,
                publication.key,
                sender,
                publication.partition,
                publication.metadata,
            )
        if published is None:
            return None
        return settle_from_future(answer, asyncio.ensure_future(published))

    def do_subscription(
        self,
        _answer: Answer,
        change: Literal["subscribe", "unsubscribe"],
        subscription: object,
        ref: ActorRef[Any],
    ) -> None:
        """Subscribe or unsubscribe an actor."""
        cell = self.owner(ref)
        if type(cell) is CellProxy:
            cell = self._subscribers.setdefault(ref, cell)
        getattr(topics_of(self.system), change)(subscription, cell)
