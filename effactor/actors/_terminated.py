"""Death watch: `Terminated`, the message about the end of a watched actor.

After the death watch of Akka and Pekko, and the monitors of Erlang.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, final

from effactor.actors._message import Message

if TYPE_CHECKING:
    from effactor.actors._ref import ActorRef


@final
@dataclass(frozen=True, slots=True)
class Terminated(Message[None]):
    """The message that a watching actor receives when the watched actor has stopped.

    After `context.watch(ref)` or `free_watch(ref)` it arrives once, however the actor stopped. The
    watching actor needs a handler for it; `Actor[...]` need not list it.

    Attributes:
        ref: The ref of the stopped actor, as it was given to `watch`.
        reason: Why the actor stopped, such as `asked to stop by /shop`. It is text for logs; do not
            base decisions on it.
    """

    ref: ActorRef[Any]
    reason: str = ""
