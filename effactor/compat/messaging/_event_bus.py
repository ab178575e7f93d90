"""`EventBus`: delivers each message to all subscribers of its type."""

import asyncio

from effactor._internal.arguments import Duration, check_callable
from effactor._internal.quoting import error_text, quoted
from effactor.compat.messaging._agents import (
    AgentError,
    AgentMessage,
    AgentResponse,
    EventHandler,
    check,
    respond,
)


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
        check_callable("subscribe", "handler", handler, "a function")
        self._subscribers.setdefault(event_type, []).append(handler)

    def unsubscribe(self, event_type: str, handler: EventHandler) -> None:
        """Remove one subscription. This does nothing if there is none."""
        handlers = self._subscribers.get(event_type, [])
        if handler in handlers:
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
                error = response.cause
                if error is None:
                    error = AgentError(response.error_code, response.error_message)
                # Report the error from a new task. The simulator finds unhandled errors by
                # inspecting tasks, so it would otherwise miss this error.
                await asyncio.create_task(_report(name, error), name=name)

    async def publish_and_wait(
        self, event_type: str, message: AgentMessage, timeout: Duration | None = 30.0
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
        calls = [respond(handler, message, timeout) for handler in handlers]
        outcomes = await asyncio.gather(*calls, return_exceptions=True)
        return [_response_of(outcome, message) for outcome in outcomes]


def _response_of(outcome: AgentResponse | BaseException, message: AgentMessage) -> AgentResponse:
    if isinstance(outcome, AgentResponse):
        return outcome
    return AgentResponse(
        error_code="HANDLER_FAILED",
        error_message=error_text(outcome),
        correlation_id=message.correlation_id,
        cause=outcome,
    )


async def _report(name: str, error: BaseException) -> None:
    # Not the key "future": asyncio would enter this task's context a second time.
    context = {"message": f"{name}, failed", "exception": error, "source": asyncio.current_task()}
    asyncio.get_running_loop().call_exception_handler(context)
