"""`AppSystem`: the actor system of an app in this process, and what runs in it."""

from __future__ import annotations

import asyncio
from functools import cached_property
from math import inf
from typing import TYPE_CHECKING, Final, final

from effactor._arguments import imported
from effactor.stream_agents._attempts import own_cancellation
from effactor.stream_agents._instances import Instance
from effactor.stream_agents._replies import Replies
from effactor.stream_agents._timers import Call, Leader
from effactor.topics._topic import Subscription
from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of

if TYPE_CHECKING:
    from collections.abc import Iterable

    from effactor.errors import ActorStopped
    from effactor.stream_agents._app import App
    from effactor.topics._broker import Broker


@final
class AppSystem:
    """The actor system of an app, from its start, or first ask, to its end."""

    def __init__(self, app: App, broker: Broker | None) -> None:
        imported("App", "msgspec", "msgspec", "topics")
        self.system: Final = system_of(ActorSystem(app.id, broker=broker, renames=app.renames))
        self.system.bind()
        if app.on_system is not None:
            app.on_system(self.system.public)
        self.has_begun: bool = False  # if not, it only asks others
        self.is_stopping: bool = False
        self.longest_pause: float = inf  # between two tries of an event
        self.instances: list[Instance] = []  # of the agents
        self.ended: ActorStopped | None = None  # about the first agent that has ended for good
        self._app = app
        self._agents: set[asyncio.Task[None]] = set()
        self._others: set[asyncio.Task[None]] = set()  # tasks, timers and what sends events on
        for agent in app.agents.values():  # whose workers may start later than their senders
            for part in agent.topic.parts:
                self.system.topics.broker.begin(Subscription(part, agent.group))

    @cached_property
    def replies(self) -> Replies:
        """The asks of this process that wait for replies."""
        return Replies(self.system, self._app.id)

    @cached_property
    def leader(self) -> Leader:
        """What decides whether this worker makes the calls with `on_leader`."""
        return Leader(self._app)

    async def start(self, tasks: Iterable[tuple[str, Call]]) -> None:
        """Start the agents and some tasks."""
        self.has_begun = True
        self.system.enter()  # so that `async for` knows where to run streams
        await self.system.topics.broker.start()
        if self._app.tables:
            await self._app.tables.restore(self.system)
        # All join their groups before any of them sends events to another.
        for agent in self._app.agents.values():
            self.instances += [Instance(agent) for _ in range(agent.concurrency)]
        await self.system.topics.broker.start()  # then it knows the partitions, for `group_by`
        for instance in self.instances:
            self.run(instance.agent.name, instance.run, agent=True)
        for name, function in tasks:
            self.run(name, function)

    def run(self, name: str, call: Call, *, agent: bool = False) -> None:
        """Let something run until the app stops. Only an *agent* may finish its work then."""
        among = self._agents if agent else self._others
        task = asyncio.create_task(self.reported(name, call), name=name)
        among.add(task)
        task.add_done_callback(among.discard)

    async def reported(self, name: str, function: Call) -> None:
        """Call an async function, and report what it raises."""
        self.system.enter()
        try:
            with own_cancellation():
                await function()
        except Exception as error:
            message = f"{name} of {self._app!r} failed"
            context = {"message": message, "exception": error, "future": asyncio.current_task()}
            asyncio.get_running_loop().call_exception_handler(context)

    async def stop(self, timeout: float | None) -> None:
        """Stop the tasks, then the agents, then the system."""
        self.is_stopping = True
        try:
            await _end(self._others, 0)
            for loop in list(self.system.topics.loops):  # over events, also those of code elsewhere
                loop.end()
            await _end(self._agents, timeout)
            await _end(self.replies.sending, timeout)
        finally:
            self.replies.close()
            self._app.tables.close()
            await self.system.public.shutdown(timeout=timeout)


async def _end(tasks: set[asyncio.Task[None]], timeout: float | None) -> None:
    """Wait for tasks; cancel them after *timeout* seconds, or when this is cancelled."""
    waited = tasks - {asyncio.current_task()}  # which may be one of them
    if waited:
        try:
            await asyncio.wait(waited, timeout=timeout)
        finally:
            for task in waited:
                task.cancel()
        await asyncio.wait(waited, timeout=1)
