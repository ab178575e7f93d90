"""`Turns`: handle messages one by one, in an engine that was not started."""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from functools import partial
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Callable
    from logging import Logger

    from effactor.compat.autogen._cancellation import CancellationToken

_PATIENCE: Final = 5.0
"""Seconds until a message that waits is worth a warning."""


def settle(future: Any) -> None:
    """Resume the code that awaits a future, unless it was cancelled."""
    if not future.done():
        future.set_result(None)


class Turns:
    """Messages that wait for `start` or `process_next`, in their order."""

    def __init__(self) -> None:
        # Ordered, because taking the first of a dict is slow where many have been taken.
        self._waiting: OrderedDict[object, Callable[[], object]] = OrderedDict()
        self._came = asyncio.Event()
        self.closed: bool = False  # whether nothing waits, and no agent takes messages
        self._has_warned = False

    def __len__(self) -> int:
        """Count them."""
        return len(self._waiting)

    def put(self, action: Callable[[], object]) -> object:
        """Let an action wait; return its key."""
        key = object()
        if self.closed:
            action()
        else:
            self._waiting[key] = action
            self._came.set()
        return key

    async def wait(self, token: CancellationToken, log: Logger) -> None:
        """Wait for a turn. Who is cancelled, or whose token is, waits no more.

        If that takes long, *log* gets a warning, once.
        """
        loop = asyncio.get_running_loop()
        turn = token.link_future(loop.create_future())
        key = self.put(partial(settle, turn))
        warning = loop.call_later(_PATIENCE, self._warn, log)
        try:
            await turn
        finally:
            warning.cancel()
            self._waiting.pop(key, None)

    def _warn(self, log: Logger) -> None:
        if not self._has_warned:
            self._has_warned = True
            log.warning(
                "a message has waited for %g s; check that engine.start() was called", _PATIENCE
            )

    def take(self) -> bool:
        """Do what comes first; return whether there was something."""
        if not self._waiting:
            return False
        _, action = self._waiting.popitem(last=False)
        action()
        return True

    def end(self, *, closed: bool) -> None:
        """Do all that waits, and let a `process_next` go that waits for something."""
        self.closed = closed
        self._came.set()
        while self.take():
            pass

    async def come(self) -> None:
        """Wait until something has come."""
        if not self._waiting:
            self._came.clear()
            await self._came.wait()
