"""Agents that respond to messages: messages, responses, and handling with limits."""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, Protocol, override, runtime_checkable
from uuid import uuid4

from effactor._internal.arguments import Duration, check_data, check_type, seconds, to_seconds
from effactor._internal.errors import exported_by
from effactor.actors._message import Message, Priority
from effactor.programs._call import free_call
from effactor.programs._parallel import traverse
from effactor_interpreters.runtime.system.actor_system import ActorSystem


@dataclass(frozen=True, slots=True)
class AgentResponse:
    """The response of an agent, with data or an error. Create it with `ok` or `error`.

    Attributes:
        data: The data; None if there is an error.
        error_code: The error code, such as `NOT_FOUND`, or None.
        error_message: The error message; empty if there is no error.
        correlation_id: The correlation id of the message. It is set on delivery.
        cause: The exception of the handler if the code is `HANDLER_FAILED`; else None.
    """

    data: Any = None
    error_code: str | None = None
    error_message: str = ""
    correlation_id: str | None = None
    cause: BaseException | None = None

    @staticmethod
    def ok(data: Any = None, correlation_id: str | None = None) -> AgentResponse:
        """Create a successful response."""
        return AgentResponse(data, correlation_id=correlation_id)

    @staticmethod
    def error(code: str, message: str, correlation_id: str | None = None) -> AgentResponse:
        """Create a response with an error."""
        return AgentResponse(None, code, message, correlation_id)


@exported_by("effactor.compat.messaging")
@dataclass(eq=False)
class AgentError(Exception):
    """An agent raises it to respond with an error.

    Attributes:
        code: The error code.
        message: The error message.
    """

    code: str
    message: str

    @override
    def __str__(self) -> str:
        return f"{self.code}: {self.message}"

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        # Unpickling must not call `__init__`, because subclasses have other parameters.
        return Exception.__new__, (type(self), *self.args), self.__dict__

    def to_response(self, correlation_id: str | None = None) -> AgentResponse:
        """Convert the error to a response."""
        return AgentResponse.error(self.code, self.message, correlation_id)


@exported_by("effactor.compat.messaging")
class NotFoundError(AgentError):
    """No object has this id. The code is `NOT_FOUND`.

    Args:
        kind: The kind of object, such as `Task`.
        id: Its id.
    """

    def __init__(self, kind: str, id: object) -> None:  # noqa: A002 - as in a message
        super().__init__("NOT_FOUND", f"there is no {kind} with the id {id!r}")


@dataclass(frozen=True, slots=True)
class AgentMessage(Message[AgentResponse, AgentError]):
    """A message that asks an agent to do something.

    Attributes:
        action: The action. Agents recognize messages by it.
        payload: The data for the action.
        id: Id of the message; a random UUID by default.
        correlation_id: Id that the response has too; the message's id by default.
        priority: The priority where messages wait; the highest is first.
    """

    action: str
    payload: dict[str, Any] = field(default_factory=dict[str, Any])
    id: str = field(default_factory=lambda: str(uuid4()))
    correlation_id: str = ""
    priority: Priority = Priority(0)  # noqa: RUF009 - frozen

    def __post_init__(self) -> None:
        """Check the priority's type, and default the correlation id to the message id."""
        expected = "a Priority such as Priority(1)"
        check_type("AgentMessage", "priority", self.priority, Priority, expected)
        if not self.correlation_id:
            object.__setattr__(self, "correlation_id", self.id)


def check(where: str, message: object, timeout: object = None) -> None:
    """Validate the *message* and *timeout* arguments of the public function named *where*."""
    seconds(where, "timeout", timeout)
    check_data(where, "message", message, AgentMessage, "an AgentMessage")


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


EventHandler = Callable[[AgentMessage], Awaitable[object]]


async def respond(
    handler: EventHandler, message: AgentMessage, timeout: Duration | None = None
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
    if timeout is not None:
        timeout = to_seconds(timeout)
    limit = asyncio.timeout(timeout)
    try:
        async with limit:
            result = await handler(message)
    except AgentError as error:
        result = error.to_response()
    except TimeoutError:
        if not limit.expired():
            raise  # the handler raised this itself; our time limit has not expired
        text = f"{message.action!r} did not end within {timeout} s"
        result = AgentResponse.error("TIMEOUT", text)
    response = result if isinstance(result, AgentResponse) else AgentResponse.ok(result)
    return replace(response, correlation_id=message.correlation_id)


async def handle_with_timeout(
    agent: AsyncAgentProtocol, message: AgentMessage, timeout_seconds: Duration | None = 5.0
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
    return await process_with_limit(orchestrator, messages, max(len(messages), 1))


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
