"""Refuse calls from a thread or event loop other than the one on which a system's actors run.

The quickest ways to send check it only now and then: see the guide on threads. All others call
`check_here`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from effactor_interpreters.runtime.system.system import System


def elsewhere(who: str, what: str = "") -> RuntimeError:
    """Make the error of something that belongs to a loop, and was done in another place.

    *who* runs on the loop; *what* is the function that was called, if that says more.
    """
    where = f"{what}: " if what else ""
    return RuntimeError(
        f"{where}{who} runs on another event loop; in this thread, call "
        "ref.tell_threadsafe(message) or ref.ask_threadsafe(message), and "
        "asyncio.run_coroutine_threadsafe(coroutine, loop) for everything else; a handler in a "
        "thread can also return a program or a coroutine, which then runs on the event loop"
    )


def check_here(system: System | Any, what: str) -> None:
    """Refuse calls that are allowed only on the event loop of the system.

    A system that has not started has no event loop yet.

    Raises:
        RuntimeError: In another thread, in another event loop, and in a handler that a
            dispatcher runs.
    """
    if system.loop is not None and not system.world.is_here():
        raise elsewhere(f"the actor system {system.name!r}", what)
