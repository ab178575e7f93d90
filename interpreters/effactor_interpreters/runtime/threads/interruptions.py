"""`InterruptionCheck`: ends a wait for an event loop that the waiting thread itself holds up.

Python calls a signal handler or a `__del__` in the middle of other code, which may hold a lock. If
that handler waits for the event loop, and the loop or an actor needs the lock, both wait for ever.

We cannot know who needs which lock. So we let the call try, and give it a time limit. The time in
which a shutdown runs towards its own deadline does not count. We raise earlier if the interrupted
code holds the lock of a future or of `logging`, or if the loop does not respond. A call that
returns quickly pays nothing.

Those locks have no public names. If they change, the time limit still ends the wait.
https://github.com/python/cpython/blob/v3.14.8/Lib/concurrent/futures/_base.py
https://github.com/python/cpython/blob/v3.14.8/Lib/logging/__init__.py

Rejected: refusing each call in a signal handler. `block_on(system.shutdown())` is a natural one.
"""

import inspect
import logging
import signal
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from types import FrameType
from typing import TYPE_CHECKING, Final, cast, final

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

_MAX_UNANSWERED_CHECKS: Final = 5

_MAX_CHECKS: Final = 15
"""More than for the event loop, because the work may be slow without needing a lock."""


@final
class InterruptionCheck:
    """A check for the thread that waits for *loop*. That thread calls it about once a second.

    Args:
        has_deadline: Returns whether the work has a time limit of its own, which has not passed.
    """

    def __init__(self, loop: AbstractEventLoop, has_deadline: Callable[[], bool] | None) -> None:
        self._loop = loop
        self._has_deadline = has_deadline
        self._unanswered = 0
        self._checks = 0

    def __call__(self) -> None:
        """Raise `RuntimeError` if we are in a signal handler or a `__del__` that would hang."""
        interruption = next(filter(_is_interruption, _frames_from(inspect.currentframe())), None)
        if interruption is None:
            return
        holds_lock = any(map(_holds_lock, _frames_from(interruption.f_back)))
        if self._has_deadline is None or not self._has_deadline():
            self._checks += 1
        if holds_lock or self._unanswered >= _MAX_UNANSWERED_CHECKS or self._checks >= _MAX_CHECKS:
            raise RuntimeError(
                f"{interruption.f_code.co_qualname} has interrupted code that may hold a lock "
                "which the event loop or an actor needs, so its call is cancelled; in a signal "
                "handler or a __del__, only set a flag or call sys.exit(), and make the call "
                "elsewhere; a shutdown may stay there if it has a timeout"
            )
        self._unanswered += 1
        self._loop.call_soon_threadsafe(self._on_answer)

    def _on_answer(self) -> None:
        self._unanswered = 0


def _frames_from(frame: FrameType | None) -> Iterator[FrameType]:
    while frame is not None:
        yield frame
        frame = frame.f_back


def _is_interruption(frame: FrameType) -> bool:
    """Return whether *frame* is that of a `__del__` or of a signal handler."""
    code = frame.f_code
    if code.co_name == "__del__":
        return True
    if threading.current_thread() is not threading.main_thread():
        return False
    handlers = map(signal.getsignal, signal.valid_signals())
    if any(getattr(handler, "__code__", None) is code for handler in handlers):
        return True
    # A `partial`, or a handler that has unregistered itself, still gets the interrupted frame.
    arguments = inspect.getargvalues(frame)
    given = [arguments.locals.get(name) for name in arguments.args]
    further = arguments.locals.get(arguments.varargs or "")
    if isinstance(further, tuple):
        given += cast("tuple[object, ...]", further)
    return frame.f_back is not None and any(each is frame.f_back for each in given)


def _holds_lock(frame: FrameType) -> bool:
    """Return whether *frame* is in a method of a future or a log handler, and has its lock."""
    owner: object = frame.f_locals.get("self")
    lock: object = None
    if issubclass(type(owner), Future):
        lock = getattr(owner, "_condition", None)
    elif issubclass(type(owner), logging.Handler):
        lock = getattr(owner, "lock", None)
    is_owned = getattr(lock, "_is_owned", None)
    return is_owned is not None and bool(is_owned())
