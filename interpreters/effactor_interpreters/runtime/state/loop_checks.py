"""Errors for code that uses a system outside of its event loop."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System


def wrong_thread_or_loop_error(who: str, what: str = "") -> RuntimeError:
    """Build the error for a call from the wrong thread or event loop.

    *who* names the actor or the system; *what* names the function that was called, or is "".
    """
    where = f"{what}: " if what else ""
    return RuntimeError(
        f"{where}{who} runs on another event loop; in this thread, call "
        "ref.tell_threadsafe(message) or ref.ask_threadsafe(message), and "
        "system.block_on(coroutine) or asyncio.run_coroutine_threadsafe(coroutine, loop) for "
        "everything else; a handler or hook in a thread can also return a program or become an "
        "`async def`, and either runs on the event loop"
    )


def check_on_loop(system: System, what: str) -> None:
    """Raise RuntimeError unless the caller is on the system's event loop.

    A handler that runs in a dispatcher's thread does not count as being on the loop. If the system
    has not started, it has no loop yet and the check passes.
    """
    if system.loop is not None and not system.world.is_on_loop():
        raise wrong_thread_or_loop_error(f"the actor system {system.name!r}", what)


def check_not_forked(system: System, what: str) -> None:
    """Raise RuntimeError in a forked process, where a call to the event loop would never run."""
    if system.is_forked:
        raise RuntimeError(
            f"{what}: the actor system {system.name!r} had started before this process was forked, "
            "and a fork copies none of its threads; start a system in each process, for example by "
            "running gunicorn without --preload"
        )


def no_loop_message(system: System) -> str:
    """Return the error message for using *system* in a thread without a running event loop."""
    if system.loop is None:
        return (
            f"the actor system {system.name!r} needs a running event loop; use it in a "
            "coroutine, such as the one that asyncio.run runs, or call system.block_on(...)"
        )
    if system.loop.is_closed():
        return wrong_loop_message(system)
    return (
        f"the actor system {system.name!r} runs on the thread of its event loop, and this is "
        "another thread; call ref.tell_threadsafe or ref.ask_threadsafe"
    )


def wrong_loop_message(system: System) -> str:
    """Return the error message for using *system* on the wrong event loop."""
    if system.loop.is_closed():
        return (
            f"the event loop of the actor system {system.name!r} is closed, and the system "
            "stopped with it; create a new ActorSystem in each event loop"
        )
    return (
        f"the actor system {system.name!r} belongs to another event loop; call "
        "ref.tell_threadsafe or ref.ask_threadsafe, or create a system for each loop"
    )
