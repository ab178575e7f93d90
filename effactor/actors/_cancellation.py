"""`CancellationToken`: cancels a message, its handler, and the asks of that handler."""

from __future__ import annotations

from collections import OrderedDict
from inspect import iscoroutinefunction
from typing import TYPE_CHECKING, Never, Self

from typing_extensions import override

from effactor._arguments import check_type
from effactor._quoting import quoted

if TYPE_CHECKING:
    from collections.abc import Callable


class CancellationToken:
    """Cancels the messages that were sent with it, their handlers and asks, and calls callbacks.

    Send a message with a token: `ref.ask(Get(), options=SendOptions(cancellation=token))`. After
    `token.cancel()`, a waiting message is never handled, and a running handler is cancelled at
    once. The ask fails with `AskCancelled`. Asks of the handler use the same token by default.

    A token cannot be reset. Tokens are compared by identity. Use a token only on the thread of the
    event loop; other threads call `loop.call_soon_threadsafe(token.cancel)`.

    Args:
        parent: A token whose cancellation also cancels this token, or None.
    """

    __slots__ = ("_callbacks", "_cancelled", "_parent", "_reason", "_unlink")

    def __init__(self, parent: CancellationToken | None = None) -> None:
        """Create a token. If the parent is cancelled, the new token is cancelled, too."""
        check_type(
            "CancellationToken", "parent", parent, CancellationToken | None, "a CancellationToken"
        )
        # Ordered, because taking the first of a dict is slow where many have been taken.
        self._callbacks: OrderedDict[object, Callable[[], object]] = OrderedDict()
        self._cancelled: bool = False
        self._reason: str = ""
        self._parent: CancellationToken | None = parent
        # Linked only while there are callbacks: a parent that lives long must not keep
        # all the children that it ever had.
        self._unlink: Callable[[], None] | None = None

    def _source(self) -> CancellationToken | None:
        """Find the token that was cancelled: this one, or the nearest above it."""
        token: CancellationToken | None = self
        while token is not None and not token._cancelled:  # noqa: SLF001 - of its own class
            token = token._parent  # noqa: SLF001 - the same
        return token

    @property
    def cancelled(self) -> bool:
        """Whether this token or one of its parents was cancelled."""
        return self._source() is not None

    @property
    def reason(self) -> str:
        """The reason given to `cancel`; may be empty."""
        source = self._source()
        return "" if source is None else source._reason  # noqa: SLF001 - of its own class

    def cancel(self, reason: str = "") -> bool:
        """Cancel the linked messages and call the callbacks, in the order they were added.

        Callbacks may add and remove callbacks, and call `cancel` again. If a callback raises, the
        others are still called.

        Args:
            reason: The reason, for errors.

        Returns:
            Whether this call was the first one.

        Raises:
            ExceptionGroup: The exceptions of the callbacks.
        """
        check_type("cancel", "reason", reason, str, "a string")
        if self.cancelled:
            return False
        self._cancelled, self._reason = True, reason
        self._call()
        return True

    def _call(self) -> None:
        """Call the callbacks, each once, with those that they add."""
        self._unlink_if_idle(ended=True)
        errors: list[Exception] = []
        while self._callbacks:
            _, callback = self._callbacks.popitem(last=False)
            try:
                callback()
            except Exception as error:
                errors.append(error)
        if errors:
            raise ExceptionGroup("callbacks of a CancellationToken raised", errors)

    def on_cancel(self, callback: Callable[[], object]) -> Callable[[], None]:
        """Call *callback* when the token is cancelled, or at once if it already is.

        Args:
            callback: A function without arguments.

        Returns:
            A function that removes the callback.
        """
        if not callable(callback):
            raise TypeError(f"on_cancel: callback must be a function, got {quoted(callback)}")
        if iscoroutinefunction(callback):
            raise TypeError(
                "on_cancel: callback must be a plain function, got the coroutine function "
                f"{quoted(callback)}; write a `def`, which may start a task"
            )
        key = object()
        if self.cancelled:
            callback()
            return _nothing
        self._callbacks[key] = callback
        if self._parent is not None and self._unlink is None:
            self._unlink = self._parent.on_cancel(self._call)

        def take_out() -> None:
            self._callbacks.pop(key, None)
            self._unlink_if_idle()

        return take_out

    def _unlink_if_idle(self, *, ended: bool = False) -> None:
        if self._unlink is not None and (ended or not self._callbacks):
            unlink, self._unlink = self._unlink, None
            unlink()

    def child(self) -> Self:
        """Create a child token. It is cancelled with this token, and can be cancelled alone."""
        return type(self)(self)

    @override
    def __repr__(self) -> str:
        if not self.cancelled:
            return "<CancellationToken not cancelled>"
        why = f" {quoted(self.reason)}" if self.reason else ""
        return f"<CancellationToken cancelled{why}>"

    @override
    def __reduce__(self) -> Never:
        raise TypeError(
            f"{self!r} cannot be pickled: it belongs to this process; send a message to cancel"
        )


def _nothing() -> None:
    """Do nothing: the callback was called already."""
