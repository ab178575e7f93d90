"""`HeldMessages`: the messages of an engine that wait for `start` or `process_next`."""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from functools import partial
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable
    from logging import Logger

    from effactor.compat.autogen._contexts import CancellationToken

_WARN_AFTER: Final = 5.0
"""Seconds until a message that waits is worth a warning."""


def settle(future: asyncio.Future[None]) -> None:
    """Resume the code that awaits a future, unless it was cancelled."""
    if not future.done():
        future.set_result(None)


class HeldMessages:
    """For each message, in order, the action that lets it continue.

    Attributes:
        closed: Whether the engine is closed. Then nothing is held, and no agent takes messages.
        woken: The futures of the senders that were released, and have not resumed yet.
    """

    def __init__(self) -> None:
        self.closed: bool = False
        self.woken: set[asyncio.Future[None]] = set()
        # Not a dict, which finds its first key slowly after many were removed.
        self._actions: OrderedDict[object, Callable[[], object]] = OrderedDict()
        self._arrived = asyncio.Event()
        self._has_warned = False

    def __len__(self) -> int:
        """Count the messages."""
        return len(self._actions)

    def put(self, action: Callable[[], object]) -> object:
        """Hold an action until its turn; return its key."""
        key = object()
        if self.closed:
            action()
        else:
            self._actions[key] = action
            self._arrived.set()
        return key

    async def wait_for_turn(self, token: CancellationToken, log: Logger) -> None:
        """Wait until the caller is released, or it or its token is cancelled.

        If that takes long, *log* gets a warning, once.
        """
        loop = asyncio.get_running_loop()
        turn: asyncio.Future[None] = token.link_future(loop.create_future())
        key = self.put(partial(self._wake, turn))
        warning = loop.call_later(_WARN_AFTER, self._warn, log)
        try:
            await turn
        finally:
            warning.cancel()
            self._actions.pop(key, None)
            self.woken.discard(turn)

    def _wake(self, turn: asyncio.Future[None]) -> None:
        self.woken.add(turn)
        settle(turn)

    def _warn(self, log: Logger) -> None:
        if not self._has_warned:
            self._has_warned = True
            log.warning(
                "a message has waited for %g s; check that engine.start() was called", _WARN_AFTER
            )

    def release_next(self) -> None:
        """Let the oldest message continue, if there is one."""
        if self._actions:
            _, action = self._actions.popitem(last=False)
            action()

    def release_all(self, *, closed: bool) -> None:
        """Let all messages continue, and end a `wait_for_message`."""
        self.closed = closed
        self._arrived.set()
        while self._actions:
            self.release_next()

    async def wait_for_message(self) -> None:
        """Wait until a message is held, or `release_all` is called."""
        if not self._actions:
            self._arrived.clear()
            await self._arrived.wait()
