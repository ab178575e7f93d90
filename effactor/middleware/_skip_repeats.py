"""`SkipRepeats`: skip messages that were already handled, by their ids."""

from __future__ import annotations

from inspect import isawaitable
from typing import TYPE_CHECKING, Any, final

from typing_extensions import override

from effactor.actors._middleware import Middleware
from effactor.programs._structure import a_function

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.actors._middleware import MiddlewareContext, Next


@final
class SkipRepeats(Middleware):
    """Skips messages that were already handled before a crash, and are delivered again.

    The handler stores the id, `self.context.message.id`, in the same database transaction as its
    changes. So each message changes the data only once.

    Args:
        was_handled: A function of the message id, `def` or `async def`. It returns whether the
            database contains the id. The sender of a skipped message gets the reply None.
    """

    def __init__(self, was_handled: Callable[[str], Any]) -> None:
        a_function("SkipRepeats", "was_handled", was_handled, "whether a message was handled")
        self._was_handled = was_handled

    @override
    async def on_receive(self, ctx: MiddlewareContext, message: Any, next_fn: Next) -> Any:
        """Handle the message if it is new."""
        known = self._was_handled(ctx.id)
        if isawaitable(known):
            known = await known
        return None if known else await next_fn(ctx, message)
