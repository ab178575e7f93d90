"""Agents that respond to messages, for plain asyncio code.

The guide "Message passing patterns" shows each pattern beside its shorter form with actors.
"""

from effactor.compat.messaging._agents import AsyncAgentProtocol, BaseAsyncAgent
from effactor.compat.messaging._event_bus import EventBus
from effactor.compat.messaging._handling import (
    handle_with_timeout,
    process_batch,
    process_with_limit,
)
from effactor.compat.messaging._message_queue import AsyncMessageQueue, QueueMessage
from effactor.compat.messaging._messages import AgentMessage
from effactor.compat.messaging._orchestrators import AsyncOrchestrator, QueuedOrchestrator
from effactor.compat.messaging._responses import AgentError, AgentResponse, NotFoundError

__all__ = [
    "AgentError",
    "AgentMessage",
    "AgentResponse",
    "AsyncAgentProtocol",
    "AsyncMessageQueue",
    "AsyncOrchestrator",
    "BaseAsyncAgent",
    "EventBus",
    "NotFoundError",
    "QueueMessage",
    "QueuedOrchestrator",
    "handle_with_timeout",
    "process_batch",
    "process_with_limit",
]
