"""`HeldMessages`: the messages of an engine that wait for `start` or `process_next`."""

import asyncio
from collections import OrderedDict
from collections.abc import Callable
from functools import partial
from logging import Logger
from typing import Final

from effactor.compat.autogen._contexts import CancellationToken

_WARN_AFTER: Final = 5.0
"""How many seconds a message may be held before we log a warning."""


class HeldMessages:
    """Queues messages while the engine is not running, each as a callback that releases it.

    Attributes:
        closed: Whether the engine is closed. If so, nothing is held, and agents accept no messages.
        woken: The futures of senders that were released, but have not resumed yet.
    """

    def __init__(self) -> None:
        self.closed: bool = False
        self.woken: set[asyncio.Future[None]] = set()
        # An `OrderedDict`, because a plain dict is slow to find its first key after many removals.
        self._actions: OrderedDict[object, Callable[[], object]] = OrderedDict()
        self._arrived = asyncio.Event()
        self._has_warned = False

    def __len__(self) -> int:
        return len(self._actions)

    def put(self, action: Callable[[], object]) -> object:
        """Queue a callback that releases a message, and return the callback's key in the queue.

        If the engine is closed, the callback is called immediately.
        """
        key = object()
        if self.closed:
            action()
        else:
            self._actions[key] = action
            self._arrived.set()
        return key

    async def wait_for_turn(self, token: CancellationToken, log: Logger) -> None:
        """Block the sender until its message is released, or *token* is cancelled.

        The first time that a sender waits longer than `_WARN_AFTER` seconds, a warning is written
        to *log*.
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
        if not turn.done():
            turn.set_result(None)

    def _warn(self, log: Logger) -> None:
        if not self._has_warned:
            self._has_warned = True
            log.warning(
                "a message has waited for %g s; check that engine.start() was called", _WARN_AFTER
            )

    def release_next(self) -> None:
        """Release the oldest held message, if there is one."""
        if self._actions:
            _, action = self._actions.popitem(last=False)
            action()

    def release_all(self, *, closed: bool) -> None:
        """Release all held messages, and wake any caller of `wait_for_message`."""
        self.closed = closed
        self._arrived.set()
        while self._actions:
            self.release_next()

    async def wait_for_message(self) -> None:
        """Wait until a message is held, or `release_all` is called."""
        if not self._actions:
            self._arrived.clear()
            await self._arrived.wait()
