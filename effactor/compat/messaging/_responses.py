"""`AgentResponse`, and the errors that an agent may raise instead."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from typing_extensions import override


@dataclass(frozen=True, slots=True)
class AgentResponse:
    """The response of an agent, with data or an error. Create it with `ok` or `error`.

    Attributes:
        data: The data; None if there is an error.
        error_code: The error code, such as `NOT_FOUND`, or None.
        error_message: The error message, or None.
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
        # Without a call: subclasses have parameters of their own.
        return Exception.__new__, (type(self), *self.args), self.__dict__

    def to_response(self, correlation_id: str | None = None) -> AgentResponse:
        """Convert the error to a response."""
        return AgentResponse.error(self.code, self.message, correlation_id)


class NotFoundError(AgentError):
    """No object has this id. The code is `NOT_FOUND`.

    Args:
        kind: The kind of object, such as `Task`.
        id: Its id.
    """

    def __init__(self, kind: str, id: object) -> None:  # noqa: A002 - as in a message
        super().__init__("NOT_FOUND", f"there is no {kind} with the id {id!r}")
