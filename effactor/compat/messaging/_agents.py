"""`AsyncAgentProtocol` and `BaseAsyncAgent`: agents that respond to messages."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Protocol, runtime_checkable

if TYPE_CHECKING:
    from effactor.compat.messaging._messages import AgentMessage
    from effactor.compat.messaging._responses import AgentResponse


@runtime_checkable
class AsyncAgentProtocol(Protocol):
    """The protocol of agents. An orchestrator is an agent, too."""

    async def handle_message(self, message: AgentMessage) -> AgentResponse:
        """Respond to a message. For an unknown action, return the error code `UNKNOWN_ACTION`."""
        ...

    async def start(self) -> None:
        """Prepare the agent for messages."""
        ...

    async def shutdown(self) -> None:
        """Release the resources of `start`."""
        ...


class BaseAsyncAgent(ABC):
    """An agent with a name.

    Args:
        name: The name.

    Attributes:
        name: The name.
        is_running: Whether the agent has started and not shut down.
    """

    def __init__(self, name: str) -> None:
        self.name = name
        self.is_running: bool = False

    @abstractmethod
    async def handle_message(self, message: AgentMessage) -> AgentResponse:
        """Respond to a message."""

    async def start(self) -> None:
        """Prepare the agent for messages."""
        self.is_running = True

    async def shutdown(self) -> None:
        """Release the resources of `start`."""
        self.is_running = False
