"""`AppSystem`: the actor system of an app in this process, and the tasks that run in it.

- A task that fails is reported to the event loop's exception handler, and ends nothing else.
- When the app stops, timers and tasks are cancelled immediately, but an agent may finish its event.
  If the broker ends with the app, the agents first handle the waiting events.
- An agent that outlasts the stop loses its partitions, so nothing that it does later takes effect.
"""

import asyncio
from collections.abc import Callable, Coroutine, Iterable
from functools import cached_property
from math import inf
from typing import TYPE_CHECKING, Any, Final, final

from effactor._internal.arguments import import_optional
from effactor.actors._errors import ActorStopped
from effactor.stream_agents._app.agents import Instance
from effactor.stream_agents._app.owners import find_owners
from effactor.stream_agents._app.timers import Call, Leader
from effactor.stream_agents._loop.attempts import stray_cancellation_as_error
from effactor.stream_agents._loop.consumer import EventConsumer
from effactor.stream_agents._records.replies import ReplyTopics
from effactor.topics._broker import Broker, StartingAgent
from effactor.topics._consumer_group import backlog_fits
from effactor.topics._topic import Subscription
from effactor_interpreters.runtime.interface.services import Services
from effactor_interpreters.runtime.system.actor_system import ActorSystem

if TYPE_CHECKING:
    from effactor.stream_agents._app.app import App

_GRACE_PERIOD: Final = 1.0
"""Seconds that a cancelled task gets to clean up. `stop` can exceed its timeout by this much."""

_LONGEST_WAIT_FOR_RETRY: Final = 10.0
"""Seconds. Even a `stop` without a timeout does not wait for a retry in an hour."""

_DRAIN_INTERVAL: Final = 0.5
"""Seconds after which `stop` looks at the waiting events again, if no agent has become idle."""


@final
class AppSystem:
    """The actor system and the tasks of a running app.

    It is created when the app starts, or when an app that was not started first sends a message.

    Attributes:
        system: The services that `actor_system` offers to libraries.
        is_worker: Whether the app was started. If not, it is only a client of other workers.
        is_draining: Whether `stop` was called. It may first let the agents handle waiting events.
        is_stopping: Whether the agents take no further events.
        longest_pause: The maximum delay, in seconds, before a failed event is retried.
        instances: The running instances of the agents.
        ended: An error that describes the first agent to end permanently, or None.
    """

    def __init__(self, app: App, broker: Broker | None, *, is_worker: bool) -> None:
        import_optional("App", "msgspec", "msgspec", "json")
        self.actor_system: Final = ActorSystem(
            app.id, broker=broker, renames=app.renames, codec=app.codec, propagate=app.propagate
        )
        self.system: Final = Services(self.actor_system)
        self.system.bind()
        inputs = [name for agent in app.agents.values() for name in agent.topic.topics]
        self.system.groups.broker.register_app(app.id, inputs, is_worker=is_worker)
        if app.on_system is not None:
            app.on_system(self.actor_system)
        self.is_worker: Final = is_worker
        self.is_draining: bool = False
        self.is_stopping: bool = False
        self.longest_pause: float = inf
        self.instances: list[Instance] = []
        self.ended: ActorStopped | None = None
        self._app = app
        self._agent_tasks: set[asyncio.Task[None]] = set()
        # All other background tasks, for example timers and the forwarding for `group_by`.
        self._other_tasks: set[asyncio.Task[None]] = set()
        # Those of `_other_tasks` that run the user's tasks and timers.
        self._tasks_of_user: set[asyncio.Task[None]] = set()
        self._has_idle_consumer: asyncio.Future[None] | None = None
        # Runs the shutdown if an agent itself calls `app.stop()`.
        self._stop_task: asyncio.Task[None] | None = None
        # Declare the consumer groups now, so that the broker keeps events that are sent before an
        # agent's worker has started.
        for agent in app.agents.values():
            for part in agent.topic.parts:
                self.system.groups.broker.begin(Subscription(part, agent.group))

    @cached_property
    def replies(self) -> ReplyTopics:
        """The object that sends replies, and matches incoming replies with our requests."""
        return ReplyTopics(self.system, self._app.id, self._app._reply_rules)

    @cached_property
    def leader(self) -> Leader:
        """The leader election, which decides whether this worker runs `on_leader` tasks."""
        return Leader(self._app)

    async def start(self, tasks: Iterable[tuple[str, Call]]) -> None:
        """Start the agents and *tasks*. Raise `ActorStopped` if the app is stopped meanwhile."""
        self.system.make_current()  # `async for` over a `Stream` runs it in the current system
        joining = asyncio.create_task(self._join_groups(), name=f"start of {self._app.id}")
        self._other_tasks.add(joining)  # `stop` cancels the tasks in this set
        joining.add_done_callback(self._other_tasks.discard)
        try:
            await joining
        except asyncio.CancelledError:
            caller = asyncio.current_task()
            if not self.is_stopping or (caller is not None and caller.cancelling()):
                raise
        if self.is_stopping:
            raise ActorStopped(self._app.id, None, "was stopped before it had started")
        for instance in self.instances:
            self.run(instance.agent.name, instance.run, agent=True)
        for name, function in tasks:
            self._tasks_of_user.add(self._begin(name, function, self._other_tasks))

    async def _join_groups(self) -> None:
        await self.system.groups.broker.start()
        tables = self._app._tables
        owners = find_owners(tables.definitions.values(), list(self._app.agents.values()))
        agents: list[StartingAgent] = []
        for agent in self._app.agents.values():
            changelogs = [table.changelog for table, owner in owners.items() if owner is agent]
            agents.append(StartingAgent(agent.name, agent.group, agent.topic.topics, changelogs))
        async with self.system.groups.broker.starting_app(self._app.id, agents):
            await tables.open(owners, self.run)
        # Agents can send events to each other, so all of them must join their consumer groups
        # before any agent runs.
        for agent in self._app.agents.values():
            self.instances += [Instance(agent) for _ in range(agent.concurrency)]
        # This second call to `start` waits until the broker knows the partition counts of the
        # agents' topics. `group_by` needs these counts.
        await self.system.groups.broker.start()

    def run(self, name: str, call: Call, *, agent: bool = False) -> None:
        """Run *call* in a background task until the app stops.

        If *agent* is true, the task gets time to finish when the app stops. Otherwise it is
        cancelled immediately.
        """
        _ = self._begin(name, call, self._agent_tasks if agent else self._other_tasks)

    def _begin(self, name: str, call: Call, tasks: set[asyncio.Task[None]]) -> asyncio.Task[None]:
        work: Any = self.call_and_report(name, call)
        work.__name__ = name  # the simulator's traces name a task after its coroutine
        task = asyncio.create_task(work, name=name, context=self.system.new_context())
        tasks.add(task)
        task.add_done_callback(tasks.discard)
        return task

    async def call_and_report(self, name: str, function: Call) -> None:
        """Await `function()`, and pass any error to the event loop's exception handler."""
        self.system.make_current()
        try:
            with stray_cancellation_as_error():
                await function()
        except Exception as error:
            message = f"{name} of {self._app!r} failed"
            # Not the key "future": asyncio would enter this task's context a second time.
            context = {"message": message, "exception": error, "source": asyncio.current_task()}
            asyncio.get_running_loop().call_exception_handler(context)

    def is_in_agent(self) -> bool:
        """Return whether the current task is running an agent's function."""
        return asyncio.current_task() in self._agent_tasks

    def stop_soon(self, stop: Callable[[], Coroutine[None, None, None]]) -> None:
        """Stop delivering events, and run *stop* in a new task.

        An agent that stops its own app needs this: it cannot wait for all agents, because it is one
        of them.
        """
        if not self.is_stopping:
            self.is_stopping = True
            self._end_loops()
            self._stop_task = asyncio.create_task(stop(), context=self.system.new_context())

    def _end_loops(self) -> None:
        """End all loops over the app's topics, including loops in tasks that the user created."""
        for reader in list(self.system.groups.readers):
            reader.end()

    async def _drain(self, deadline: float) -> None:
        """Let the agents handle the events that would be lost with the broker.

        Events that would not be finished by *deadline* anyway leave half of the time to cleanups.
        """
        groups = self.system.groups
        clock = asyncio.get_running_loop().time
        began = clock()
        half_time = (began + deadline) / 2
        groups.announce_shutdown()
        at_first = groups.messages_to_lose()
        if self.is_stopping or not self._agent_tasks or not at_first:
            return
        # The user's tasks might send events for ever.
        await _end_tasks(self._tasks_of_user, 0, deadline + _GRACE_PERIOD)
        while not self.is_stopping and (waiting := groups.messages_to_lose()):
            now = clock()
            fits = backlog_fits(
                at_first=at_first,
                now=waiting,
                seconds_gone=now - began,
                seconds_left=deadline - now,
            )
            if now >= half_time and not fits:
                return
            self._has_idle_consumer = self.system.loop.create_future()
            consumers = [each for each in groups.readers if isinstance(each, EventConsumer)]
            for consumer in consumers:
                consumer.flush_list()
            if _only_wait_for_retries(consumers, min(half_time, now + _LONGEST_WAIT_FOR_RETRY)):
                return
            seconds = min(_DRAIN_INTERVAL, (half_time if now < half_time else deadline) - now)
            await asyncio.wait([self._has_idle_consumer], timeout=seconds)

    def on_consumer_idle(self) -> None:
        """Let `stop` look again whether events are waiting."""
        if self._has_idle_consumer is not None and not self._has_idle_consumer.done():
            self._has_idle_consumer.set_result(None)

    async def stop(self, timeout: float | None) -> None:
        """Stop the tasks, then the agents, then the system, within *timeout* seconds in total."""
        self.is_draining = True
        clock = asyncio.get_running_loop().time
        began = clock()

        def time_left() -> float | None:
            return None if timeout is None else max(0, began + timeout - clock())

        latest = inf if timeout is None else began + timeout + _GRACE_PERIOD
        try:
            await self._drain(inf if timeout is None else began + timeout)
            self.is_stopping = True
            await _end_tasks(self._other_tasks, 0, latest)
            self._end_loops()
            await _end_tasks(self._agent_tasks, time_left(), latest)
            # The agents may have started new background tasks meanwhile, for example to restore a
            # table.
            await _end_tasks(self._other_tasks, 0, latest)
            await _end_tasks(self.replies.sending, time_left(), latest)
        finally:
            self.is_stopping = True
            for instance in self.instances:
                instance.leave()
            self.replies.close()
            self._app._tables.close()
            await self.actor_system.shutdown(timeout=time_left())


def _only_wait_for_retries(consumers: list[EventConsumer], latest: float) -> bool:
    """Return whether all *consumers* are idle, and the next retry comes after the time *latest*."""
    times = [time for consumer in consumers for time in consumer.retry_times]
    return bool(times) and min(times) > latest and all(each.is_waiting for each in consumers)


async def _end_tasks(tasks: set[asyncio.Task[None]], timeout: float | None, latest: float) -> None:
    """Wait for *tasks*, and cancel them after *timeout* seconds or if the caller is cancelled.

    Then wait briefly for them to clean up, but not past *latest*, a time on the event loop's clock.
    """
    # The caller may be one of these tasks, and must not wait for itself.
    others = tasks - {asyncio.current_task()}
    if not others:
        return
    try:
        await asyncio.wait(others, timeout=timeout)
    finally:
        for task in others:
            task.cancel()
    seconds_left = max(0, latest - asyncio.get_running_loop().time())
    await asyncio.wait(others, timeout=min(_GRACE_PERIOD, seconds_left))
