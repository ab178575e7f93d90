"""`EventBus`: publish messages to the subscribers of their type."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from effactor._quoting import error_text, quoted
from effactor.compat.messaging._handling import EventHandler, respond
from effactor.compat.messaging._messages import check
from effactor.compat.messaging._responses import AgentError, AgentResponse

if TYPE_CHECKING:
    from effactor.compat.messaging._messages import AgentMessage


class EventBus:
    """Delivers each message to all subscribers of its type, which run concurrently.

    If one subscriber fails, the others still handle the message.
    """

    def __init__(self) -> None:
        self._subscribers: dict[str, list[EventHandler]] = {}

    def subscribe(self, event_type: str, handler: EventHandler) -> None:
        """Subscribe a handler to the messages of a type.

        Args:
            event_type: The type.
            handler: An `async` function of the message. It is called once for each subscription.
        """
        if not callable(handler):
            raise TypeError(f"subscribe: handler must be a function, got {quoted(handler)}")
        self._subscribers.setdefault(event_type, []).append(handler)

    def unsubscribe(self, event_type: str, handler: EventHandler) -> None:
        """Remove one subscription. This does nothing if there is none."""
        if handler in (handlers := self._subscribers.get(event_type, [])):
            handlers.remove(handler)
        if not handlers:
            self._subscribers.pop(event_type, None)

    async def publish(self, event_type: str, message: AgentMessage) -> None:
        """Deliver a message to all subscribers, and wait until they have handled it.

        Exceptions of subscribers, and errors that they return, go to the event loop's exception
        handler, which logs them.

        Args:
            event_type: The type of the message.
            message: The message.
        """
        handlers = [*self._subscribers.get(event_type, ())]
        responses = await self.publish_and_wait(event_type, message, None)
        for handler, response in zip(handlers, responses, strict=True):
            if response.error_code is not None:
                name = f"{quoted(handler)}, a subscriber of {event_type!r}"
                error = response.cause or AgentError(response.error_code, response.error_message)
                # In a task, because the simulator looks for tasks that fail unheard.
                await asyncio.create_task(_report(name, error), name=name)

    async def publish_and_wait(
        self, event_type: str, message: AgentMessage, timeout: float | None = 30.0
    ) -> list[AgentResponse]:
        """Deliver a message to all subscribers, and return their responses.

        Args:
            event_type: The type of the message.
            message: The message.
            timeout: Time limit for each subscriber, in seconds; None for no limit.

        Returns:
            One response for each subscriber, in the order of the subscriptions. After a timeout,
            the code of the response is `TIMEOUT`. After an exception, it is `HANDLER_FAILED`, or
            the code of the `AgentError`.
        """
        check("publish", message, timeout)
        handlers = self._subscribers.get(event_type, ())
        responses = (respond(handler, message, timeout) for handler in handlers)
        return [
            AgentResponse(None, "HANDLER_FAILED", error_text(each), message.correlation_id, each)
            if isinstance(each, BaseException)
            else each
            for each in await asyncio.gather(*responses, return_exceptions=True)
        ]


async def _report(name: str, error: BaseException) -> None:
    context = {"message": f"{name}, failed", "exception": error, "future": asyncio.current_task()}
    asyncio.get_running_loop().call_exception_handler(context)
