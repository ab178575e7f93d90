"""`CancellationToken` of the engine: the one of actors, with the methods that AutoGen's has."""

from __future__ import annotations

from typing import TYPE_CHECKING

from typing_extensions import TypeVar

import effactor.actors._cancellation as cancellation

if TYPE_CHECKING:
    from asyncio import Future
    from collections.abc import Callable
    from typing import Any

F = TypeVar("F", bound="Future[Any]")


class CancellationToken(cancellation.CancellationToken):
    """Cancels a message, its handler and linked futures; see `effactor.actors.CancellationToken`."""

    __slots__ = ()

    def is_cancelled(self) -> bool:
        """Return whether the token is cancelled; the same as `cancelled`."""
        return self.cancelled

    def add_callback(self, callback: Callable[[], object]) -> None:
        """Call a function when the token is cancelled; the same as `on_cancel`."""
        self.on_cancel(callback)

    def link_future(self, future: F) -> F:
        """Cancel a future or task together with this token.

        Returns:
            The future.
        """
        unlink = self.on_cancel(future.cancel)
        future.add_done_callback(lambda _: unlink())
        return future
