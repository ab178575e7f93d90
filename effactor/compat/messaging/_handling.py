"""Let agents handle messages: with a time limit, and concurrently."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from effactor.compat.messaging._messages import AgentMessage, check
from effactor.compat.messaging._responses import AgentError, AgentResponse
from effactor.programs._environment import free_call
from effactor.programs._parallel import traverse
from effactor_interpreters.runtime.system.actor_system import ActorSystem

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor.compat.messaging._agents import AsyncAgentProtocol

EventHandler = Callable[[AgentMessage], Awaitable[object]]


async def respond(
    handler: EventHandler, message: AgentMessage, timeout: float | None = None
) -> AgentResponse:
    """Call a handler, and make a response from its result.

    Args:
        timeout: Time limit in seconds; None for no limit.

    Returns:
        The response, with the correlation id of the message. An `AgentError` becomes a response
        too. After a timeout, the handler is cancelled, and the code is `TIMEOUT`.

    Raises:
        Exception: Other exceptions of the handler.
    """
    limit = asyncio.timeout(timeout)
    try:
        async with limit:
            result = await handler(message)
    except AgentError as error:
        result = error.to_response()
    except TimeoutError:
        if not limit.expired():
            raise  # the handler's own
        result = AgentResponse.error(
            "TIMEOUT", f"{message.action!r} did not end within {timeout} s"
        )
    response = result if isinstance(result, AgentResponse) else AgentResponse.ok(result)
    return replace(response, correlation_id=message.correlation_id)


async def handle_with_timeout(
    agent: AsyncAgentProtocol, message: AgentMessage, timeout_seconds: float | None = 5.0
) -> AgentResponse:
    """Let an agent handle a message within a time limit.

    Args:
        agent: The agent, or an orchestrator.
        message: The message.
        timeout_seconds: Time limit in seconds; None for no limit.

    Returns:
        The response. After a timeout, the handler is cancelled, and the code is `TIMEOUT`.

    Raises:
        Exception: Exceptions of the agent, except `AgentError`.
    """
    check("handle_with_timeout", message, timeout_seconds)
    return await respond(agent.handle_message, message, timeout_seconds)


async def process_batch(
    orchestrator: AsyncAgentProtocol, messages: Sequence[AgentMessage]
) -> list[AgentResponse]:
    """Let an orchestrator handle all messages concurrently; see `process_with_limit`."""
    return await process_with_limit(orchestrator, messages, len(messages) or 1)


async def process_with_limit(
    orchestrator: AsyncAgentProtocol, messages: Sequence[AgentMessage], max_concurrent: int = 10
) -> list[AgentResponse]:
    """Let an orchestrator handle messages concurrently, up to a limit.

    Args:
        orchestrator: An orchestrator, or an agent.
        messages: The messages.
        max_concurrent: Largest number of messages at the same time.

    Returns:
        The responses, in the order of the messages.

    Raises:
        Exception: If a handler raises, the other handlers are cancelled, and its exception is
            raised; several as a group.
    """
    handling = traverse(messages, partial(free_call, orchestrator.handle_message), max_concurrent)
    async with ActorSystem() as system:
        return await system.run_free(handling)
