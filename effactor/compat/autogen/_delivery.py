"""`Delivery`: a message on its way to an agent, as the engine's middlewares see it."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from effactor.actors._envelope import SendOptions
    from effactor.compat.autogen._contexts import MessageContext


@dataclass(slots=True)
class Delivery:
    """A message with its context. A middleware passes on `replace(delivery, message=...)`.

    Attributes:
        message: The message.
        context: The context of the message.
        options: How the runtime sends it.
        is_observed: Whether there was an event listener when it was sent.
        trace: The span in which it was sent, for the engine.
    """

    message: Any
    context: MessageContext = field(repr=False)
    options: SendOptions | None = field(default=None, repr=False)
    is_observed: bool = field(default=False, repr=False)
    trace: Any = field(default=None, repr=False)
