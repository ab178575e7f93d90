"""`TestedAgent`: the result of `agent.test_context()` in a test."""

from __future__ import annotations

from typing import TYPE_CHECKING, Generic, final

from typing_extensions import TypeVar

from effactor.errors import MessageDropped

if TYPE_CHECKING:
    from effactor.stream_agents._agents import StreamAgent
    from effactor.topics._topic import Key

V = TypeVar("V")
R = TypeVar("R")


@final
class TestedAgent(Generic[V, R]):
    """An agent that runs for a test."""

    __test__ = False  # it is none itself

    def __init__(self, agent: StreamAgent[V, R]) -> None:
        self._agent = agent

    async def put(self, value: V, *, key: Key | None = None) -> R | None:
        """Send an event, and wait until it is handled.

        Returns:
            What the agent yields first for it, after the sinks; None if it yields nothing, or
            filters the event out.

        Raises:
            AskTimeout: If the agent takes longer than the app's `ask_timeout`.
            Exception: What the agent raises.
        """
        try:
            return await self._agent.ask(value, key=key)
        except MessageDropped:
            return None
