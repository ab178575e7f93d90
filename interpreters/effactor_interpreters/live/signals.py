"""Handle the OS signals that end `ActorSystem.serve`, and the signal that prints a dump.

A process has only one handler for each signal. So this module installs one while any system
listens, and that handler calls all listeners.
"""

import os
import signal
import threading
from collections.abc import Callable, Generator
from contextlib import suppress
from types import FrameType
from typing import TYPE_CHECKING, Any, Final

from effactor._internal.context_managers import contextmanager

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System

_DUMP_SIGNAL: Final = getattr(signal, "SIGUSR1", None)  # Windows has no SIGUSR1
_SIGNALS: Final = tuple(filter(None, (signal.SIGTERM, signal.SIGINT, _DUMP_SIGNAL)))

_listeners: Final[list[Callable[[int, FrameType | None], object]]] = []
# The handlers to restore later. Each is a function, a constant such as `SIG_DFL`, or None.
_previous_handlers: Final[dict[signal.Signals, Any]] = {}


@contextmanager
def listen_to_signals(system: System, callback: Callable[[str], object]) -> Generator[None]:
    """Call *callback* on SIGTERM and SIGINT, and print a dump of the system on SIGUSR1.

    The previous handlers for SIGTERM and SIGINT are not called.
    """
    from effactor_interpreters.runtime.system.dump import dump

    if threading.current_thread() is not threading.main_thread():
        raise RuntimeError(
            "serve: only the main thread receives signals, but this event loop runs in another "
            "thread; wait for the signal in the main thread, and then call "
            "system.block_on(system.shutdown()) there"
        )

    def listener(number: int, frame: FrameType | None) -> None:
        if number != _DUMP_SIGNAL:
            system.loop.call_soon_threadsafe(callback, signal.Signals(number).name)
            return
        # Write directly to the file descriptor, because the loop may be blocked and `sys.stderr`
        # may be in use. Suppress errors, which would be raised in whatever code the signal
        # interrupted.
        with suppress(Exception):
            text = f"{dump(system, frame)}\n"
            os.write(2, text.encode(errors="replace"))

    if not _listeners:
        _install_handlers()
    _listeners.append(listener)
    try:
        yield
    finally:
        _listeners.remove(listener)
        if not _listeners:
            _restore_handlers()


def _install_handlers() -> None:
    # We can't use `loop.add_signal_handler` because it is currently missing on Windows and does not
    # restore the previous handler:
    # https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/unix_events.py
    for number in _SIGNALS:
        _previous_handlers[number] = signal.signal(number, _on_signal)


def _restore_handlers() -> None:
    for number, handler in _previous_handlers.items():
        signal.signal(number, signal.SIG_DFL if handler is None else handler)


def _on_signal(number: int, frame: FrameType | None) -> None:
    for listener in _listeners:
        listener(number, frame)
    if number == _DUMP_SIGNAL:
        previous = _previous_handlers[signal.Signals(number)]
        if callable(previous):  # also call the application's own handler for this signal
            previous(number, frame)
