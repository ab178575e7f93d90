"""The shortcut by which an interpreter runs an `AskEphemeral` without a fiber."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, final

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber


class AtOnce:
    """The key in an interpreter's table for running an `AskEphemeral` branch without a fiber.

    Such branches are many and short, and a fiber would cost more than the ask. The function takes
    the node, the owner, the fiber that waits for the branch, and that fiber again as the branch's
    parent. It returns the reply itself, so that the usual case allocates nothing; or `NoReplyYet`.
    """


@final
@dataclass(eq=False, slots=True)
class NoReplyYet:
    """What the function for `AtOnce` returns if it has no reply.

    Attributes:
        fiber: The fiber that has taken over the ask; it may have ended already. None if the ask has
            not begun: then this is `LATER` or `NEEDS_FIBER`.
    """

    fiber: Fiber | None


LATER: Final = NoReplyYet(None)
"""The ask has not begun, because others must have their turn first."""

NEEDS_FIBER: Final = NoReplyYet(None)
"""The ask has not begun, because it needs a fiber from its start."""
