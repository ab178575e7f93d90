"""The fast path with which an interpreter runs an `AskEphemeral` without creating a fiber."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, final

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber


class AtOnce:
    """The key for the `AskEphemeral` fast path in an interpreter's table of operations.

    A `gather` often has many short branches that each ask an ephemeral actor. Creating a fiber for
    each branch would cost more than the ask itself.

    The fast path is called as `function(node, owner, waiting_fiber, parent_fiber)`, with the same
    fiber for the last two arguments. It returns the reply, or a `NoReplyYet` if there is none yet.
    The reply is not wrapped, so that the usual case allocates nothing.
    """


@final
@dataclass(eq=False, slots=True)
class NoReplyYet:
    """The result of the fast path when the actor has not replied immediately.

    Attributes:
        fiber: The fiber that has taken over the ask; it may have ended already. None if the ask has
            not begun, as in the constants `LATER` and `NEEDS_FIBER`.
    """

    fiber: Fiber | None


LATER: Final = NoReplyYet(None)
"""The fast path's result if it has not started the ask, because other fibers or actors must run
first.
"""

NEEDS_FIBER: Final = NoReplyYet(None)
"""The fast path's result if it has not started the ask, because the ask needs a fiber."""
