"""`AgentMessage`, with a random id."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any
from uuid import uuid4

from effactor._arguments import seconds
from effactor._quoting import quoted
from effactor.actors._message import Message
from effactor.actors._priority import Priority
from effactor.compat.messaging._responses import AgentError, AgentResponse


@dataclass(frozen=True, slots=True)
class AgentMessage(Message[AgentResponse, AgentError]):
    """A message that asks an agent to do something.

    Attributes:
        action: The action. Agents recognise messages by it.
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
        """Complete the correlation id, and refuse a bare number as priority."""
        if not isinstance(self.priority, Priority):  # pyright: ignore[reportUnnecessaryIsInstance]
            given = quoted(self.priority)
            raise TypeError(
                f"AgentMessage: priority must be a Priority such as Priority(1), got {given}"
            )
        object.__setattr__(self, "correlation_id", self.correlation_id or self.id)


def check(where: str, message: object, timeout: object = None) -> None:
    """Refuse what is no `AgentMessage` or no time limit; *where* is the function that got them."""
    seconds(where, "timeout", timeout)
    if not isinstance(message, AgentMessage):
        raise TypeError(f"{where}: message must be an AgentMessage, got {quoted(message)}")
