"""Handle SIGTERM and SIGINT, which ask the process to stop."""

from __future__ import annotations

import signal
import threading
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable, Generator

_SIGNALS: Final = (signal.SIGTERM, signal.SIGINT)

# Signals are the process's, and each has one handler: here it calls all who listen.
_listeners: Final[list[Callable[[str], object]]] = []
_before: Final[dict[signal.Signals, Any]] = {}


@contextmanager
def heard(loop: asyncio.AbstractEventLoop, callback: Callable[[str], object]) -> Generator[None]:
    """Call a function at each of these signals, in place of what they do otherwise."""
    if threading.current_thread() is not threading.main_thread():
        raise RuntimeError(
            "serve: only the main thread receives signals, but this event loop runs in another "
            "thread; wait for the signal in the main thread, and await system.shutdown() here"
        )

    def listener(name: str) -> None:
        loop.call_soon_threadsafe(callback, name)

    if not _listeners:
        # Not `loop.add_signal_handler`: Windows has none, and it forgets what was there before.
        _before.update({number: signal.signal(number, _came) for number in _SIGNALS})
    _listeners.append(listener)
    try:
        yield
    finally:
        _listeners.remove(listener)
        if not _listeners:
            for number, handler in _before.items():
                signal.signal(number, signal.SIG_DFL if handler is None else handler)


def _came(number: int, _frame: Any) -> None:
    for listener in _listeners:
        listener(signal.Signals(number).name)
