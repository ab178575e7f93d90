"""The records of a call in a thread, of its pool, and of what it waits for."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, TypeAlias

from typing_extensions import override

from effactor_interpreters.simulation.sandbox.call_sites import call_site

if TYPE_CHECKING:
    from collections.abc import Callable
    from concurrent.futures import Future

    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.simulation.events.events import Arrival
    from effactor_interpreters.simulation.events.timers import SimulatedTimer
    from effactor_interpreters.simulation.sandbox.threads.handover import Job, LockstepThread

Expectation: TypeAlias = "Callable[[Job], Arrival]"
"""Makes the event in which a thread gets its turn, where that is a request to a database."""

_TRANSPORT: Final = ("socket.", "Thread.join", "ThreadPoolExecutor.shutdown")
"""The functions in which a thread waits on its way to a server."""


class TransportEvent(str):
    """The subject of an event by which statements get to a server. Reports leave it out."""

    __slots__ = ()

    @override
    def __repr__(self) -> str:
        return str(self)


class ThreadWait:
    """What a thread waits for.

    Attributes:
        what: It in words, such as `a threading.Lock`.
        is_over: Tells whether the thread can continue. It changes nothing, and any thread calls it.
        timeout: Seconds after which the thread continues anyway; None for never.
        lock: The lock that it waits for, if it is one.
        is_sleep: Whether the timeout stands for work, and so may be late.
        is_optional: Whether it only lets others run, before a call that need not wait.
        is_for_network: Whether it needs the event loop to deliver packets.
        expectation: Makes the event by which the thread continues; None for the usual one.
        site: File and line of the call that waits.
        has_expired: Whether the timeout has passed.
    """

    # No dataclass: `call_site` would take the generated `__init__` for code of the user.
    def __init__(
        self,
        what: str,
        is_over: Callable[[], bool],
        timeout: float | None = None,
        *,
        lock: object = None,
        is_sleep: bool = False,
        is_optional: bool = False,
        is_for_network: bool = False,
        expectation: Expectation | None = None,
    ) -> None:
        self.what = what
        self.is_over = is_over
        self.timeout = timeout
        self.lock = lock
        self.is_sleep = is_sleep
        self.is_optional = is_optional
        self.is_for_network = is_for_network
        self.expectation: Expectation | None = expectation
        self.site: str = call_site()
        self.has_expired: bool = False

    @property
    def line(self) -> str:
        """Its site; empty if that says nothing."""
        # Without any frame of a user or a library, the site is where `threading` starts a thread.
        return "" if self.site.startswith("threading.py:") else self.site

    @property
    def is_transport(self) -> bool:
        """Whether it is for a socket, or for the end of other threads."""
        return self.what.startswith(_TRANSPORT)

    def describe(self) -> str:
        """Say it in words, with the line."""
        return f"{self.what} at {self.line}" if self.line else self.what

    def describe_end(self) -> str:
        """Say that the thread has continued, and where."""
        if self.is_optional:
            return f"reached {self.describe()}"
        if self.is_sleep:
            return f"continued after {self.describe()}"
        return f"continued after waiting for {self.describe()}"


@dataclass(slots=True, eq=False)
class SimulatedPool:
    """The threads of an executor, or the one of a `Thread` or of a worker of anyio.

    Attributes:
        name: What the names of its real threads begin with.
        size: How many calls may be under way at once.
        calls: Those that have not ended, in order. The first *size* are under way.
        threads: Its real threads.
        initialized: Those of them that have run the initializer of the executor.
        keeps_thread: Whether the calls of all replicas need the same thread, and run no code of the
            user's, as those of a connection of aiosqlite.
    """

    name: str
    size: int
    calls: list[ThreadCall] = field(default_factory=list["ThreadCall"])
    threads: list[LockstepThread] = field(default_factory=list["LockstepThread"])
    initialized: set[int] = field(default_factory=set[int])
    keeps_thread: bool = False


@dataclass(slots=True, eq=False)
class ThreadCall:
    """One call of a function in a thread, from its submission until its result is delivered.

    Attributes:
        name: Its name in sentences, such as `the thread of deposit#1`.
        caller: Path of the task or actor that has submitted it.
        path: Under which it acts: that of its caller, or its own if it runs apart from that.
        owner: Path of the actor or run whose memory it uses, or that of the scenario.
        process: The replica in which it runs; None for the test.
        future: That of the executor; None for anyio.
        thread: None until it has begun.
        wait: What it waits for, while it is suspended.
        timer: That of the timeout of this wait.
        event: The event by which it begins, continues or ends, while that may happen.
        outbox: What it has given to the loop in this turn.
        polls: How often it has let others run because it busy-waits.
        expectation: Makes the event by which it begins. With one, it ends without an event.
        is_lookup: Whether it only looks up a host name.
        is_test: Whether it is a plain test function, which begins and ends without an event.
        is_unwinding: Whether `RunEnded` has been raised in it.
    """

    name: str
    caller: str
    path: str
    owner: str
    process: System | None
    pool: SimulatedPool
    job: Job
    future: Future[object] | None
    thread: LockstepThread | None = None
    wait: ThreadWait | None = None
    timer: SimulatedTimer | None = None
    event: Arrival | None = None
    outbox: list[Job] = field(default_factory=list["Job"])
    polls: int = 0
    expectation: Expectation | None = None
    is_lookup: bool = False
    is_test: bool = False
    is_unwinding: bool = False

    def event_subject(self, words: str) -> str:
        """Make the subject of its next event: it begins, ends, or continues after its wait."""
        text = f"{self.name} {words}"
        is_apart = self.path != self.caller
        is_transport = is_apart if self.wait is None else self.wait.is_transport
        return TransportEvent(text) if self.is_lookup or is_transport else text
