"""`StreamObserver`: what stream agents tell the simulator, and what they ask it."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from asyncio import Future

    from effactor.topics._codecs import TopicEnvelope


class StreamObserver(Protocol):
    """Follows the events of all apps in a simulation. Each method is called by the acting task."""

    def prepare_send(self, topic: str, value: object) -> Callable[[], None]:
        """Return a function that records the send of *value*, as that value is now."""
        ...

    def on_ask(self, reply_to: str, correlation_id: str, reply: Future[TopicEnvelope]) -> None:
        """Record that an ask waits on the topic *reply_to* until *reply* is done."""

    def is_awaited(self, request: TopicEnvelope) -> bool:
        """Return whether an ask of any app still waits for the reply to *request*."""
        ...

    def on_received(self, topic: str, value: object) -> None:
        """Record that an agent has taken an event from a topic."""

    def on_error(self, agent: str, error: BaseException, *, is_dead_letter: bool) -> None:
        """Record an exception of an agent that no sender receives."""

    def loses_commit(self, agent: str) -> bool:
        """Return whether a fault undoes the event that *agent* is about to commit."""
        ...
