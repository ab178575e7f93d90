"""`Instance`: runs the function of an agent, and sends its replies to the senders."""

from __future__ import annotations

from contextlib import aclosing
from inspect import isawaitable
from typing import TYPE_CHECKING, Any, final

from effactor._quoting import quoted
from effactor.stream_agents._attempts import Attempts
from effactor.stream_agents._intake import Intake
from effactor.stream_agents._streams import StreamT
from effactor.streams._stream import HANDLED

if TYPE_CHECKING:
    from effactor.stream_agents._agents import StreamAgent


@final
class Instance:
    """One of the calls of an agent's function that run at the same time."""

    def __init__(self, agent: StreamAgent[Any, Any]) -> None:
        """Join the agent's consumer group."""
        self.agent = agent
        self._first = Intake(agent.topic, agent.group, concurrency=agent.concurrency, is_kept=True)

    @property
    def handled(self) -> int:
        """How many events it has handled."""
        return self._read().handled

    async def run(self) -> None:
        """Call the function until it returns, and after each failure again."""
        agent, first = self.agent, self._first
        agent.running += 1
        why = "its function has returned"
        try:
            await Attempts(agent.name, self._read, self._call).run()
            if not first.is_over:
                first.system.log.warning(
                    (
                        "the function of the agent %s has returned, so the agent handles no more "
                        "events in this process"
                    ),
                    agent.name,
                )
        except Exception as error:
            why = f"its function failed: {quoted(error)}"
            raise
        finally:
            agent.running -= 1
            is_over = first.is_over
            first.leave()
            if not is_over:
                agent.has_ended(why)

    async def _call(self) -> None:
        """Call the function once."""
        agent = self.agent
        made = agent.function(StreamT(agent.topic, self._first))
        if isawaitable(made):
            await made
            return
        async with aclosing(made):
            async for value in made:
                await self._yielded(value)

    def _read(self) -> Intake:
        """Return where the function takes its events: it may have sent them on to another topic."""
        intake = self._first
        while intake.next is not None:
            intake = intake.next
        return intake

    async def _yielded(self, value: Any) -> None:
        intake, event = self._read(), HANDLED.get()() or 0
        intake.check()
        for sink in self.agent.sinks:
            made = sink(intake, event, value)
            if isawaitable(made):
                await made
        if event:
            await intake.asks.reply(event, value)
        else:
            intake.asks.hint = "; to reply to one of several events, write await event.reply(value)"
