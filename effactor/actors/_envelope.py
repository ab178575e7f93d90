"""`Envelope`, the metadata of a message, and `SendOptions`, the part that the sender sets."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Literal, Protocol, final

from typing_extensions import override

from effactor._arguments import seconds
from effactor._quoting import quoted
from effactor.actors._priority import check_priority

if TYPE_CHECKING:
    from datetime import datetime

    from effactor.actors._cancellation import CancellationToken
    from effactor.actors._ref import ActorRef

MessageKind = Literal["ask", "tell", "publish"]


class Envelope(Protocol):
    """The metadata of the message that is being handled: `self.context.message`."""

    @property
    def id(self) -> str:
        """Id of the message; by default a random UUID in hex."""
        ...

    @property
    def correlation_id(self) -> str:
        """Id of the conversation to which the message belongs.

        By default it is the correlation id of the message that the sender was handling. Without
        such a message, it is the message's own id.
        """
        ...

    @property
    def sender(self) -> ActorRef[Any] | None:
        """The sender, an actor or a run; None for other code."""
        ...

    @property
    def kind(self) -> MessageKind:
        """Whether the message was asked, told or published."""
        ...

    @property
    def sent_at(self) -> datetime:
        """The time when the message was sent, in UTC."""
        ...

    @property
    def deadline(self) -> datetime | None:
        """The time when the ask times out, in UTC; None without a timeout."""
        ...

    @property
    def headers(self) -> Mapping[str, Any]:
        """The sender's headers, by name."""
        ...

    @property
    def cancellation(self) -> CancellationToken | None:
        """The cancellation token of the message, or None."""
        ...

    @property
    def actor_ref(self) -> ActorRef[Any]:
        """The receiver."""
        ...

    @property
    def span(self) -> int:
        """Number of the message in events, unique in its system; 0 without a listener."""
        ...

    @property
    def parent_span(self) -> int | None:
        """The span of the message that the sender was handling, or None."""
        ...

    @property
    def priority(self) -> int:
        """The priority, for mailboxes ordered by priority. A higher number is handled earlier."""
        ...


@final
@dataclass(frozen=True, slots=True, kw_only=True)
class SendOptions:
    """Options of one message: `await ref.ask(Get(), options=SendOptions(priority=5))`.

    Attributes:
        id: The id of the message; None for a random UUID.
        correlation_id: The id of the conversation; None for that of the message that the sender is
            handling.
        headers: Data for handlers, middleware or brokers, by name.
        priority: The priority, for mailboxes ordered by priority. None for the priority that the
            receiver's handler declares, or 0.
        time_to_live: The message is dropped if its handler has not started after this number of
            seconds; None for no limit.
        cancellation: A token that cancels the message or its handler.
    """

    id: str | None = None
    correlation_id: str | None = None
    headers: Mapping[str, Any] = field(default_factory=dict[str, Any])
    priority: int | None = None
    time_to_live: float | None = None
    cancellation: CancellationToken | None = None

    def __post_init__(self) -> None:
        """Check the fields."""
        for name in ("id", "correlation_id"):
            value = getattr(self, name)
            if value is not None and not isinstance(value, str):
                raise TypeError(f"SendOptions: {name} must be a string, got {quoted(value)}")
            if value == "":
                raise ValueError(f"SendOptions: {name} must not be empty; use None to generate one")
        # A copy: what the sender changes later does not change the message.
        object.__setattr__(self, "headers", _named(self.headers))
        if self.priority is not None:
            check_priority("SendOptions", "priority", self.priority)
        token: Any = self.cancellation
        if token is not None and (isinstance(token, type) or not hasattr(token, "on_cancel")):
            hint = f"; write {token.__name__}()" if isinstance(token, type) else ""
            raise TypeError(
                f"SendOptions: cancellation must be a CancellationToken, got {quoted(token)}{hint}"
            )
        seconds("SendOptions", "time_to_live", self.time_to_live)

    @override
    def __hash__(self) -> int:
        # Without the headers, whose values may be of any kind.
        return hash((self.id, self.correlation_id, self.priority, self.time_to_live))


def _named(headers: Any) -> dict[str, Any]:
    """Check and copy headers."""
    if isinstance(headers, Mapping):
        copied: dict[Any, Any] = {**headers}
        if all(isinstance(name, str) for name in copied):
            return copied
    raise TypeError(
        f"SendOptions: headers must be a mapping from names to values, got {quoted(headers)}"
    )
