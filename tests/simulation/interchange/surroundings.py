"""What surrounds a live run: the messages of other users, and the timing of threads.

Both are drawn from a seed, so that a live history can be repeated and shrunk.
"""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Executor, Future
from contextlib import suppress
from functools import partial
from random import Random
from typing import Any, Final, override

from effactor import Actor, ActorRef, ActorSystem, MemoryMailbox
from effactor.errors import ActorStopped

_BURST_SIZES: Final = (1, 126, 127, 128, 129, 253, 254, 255, 255, 256)
"""Most of them leave a count of tells just below a number at which the runtime acts."""

_BURSTS: Final = 8
"""How many turns of the loop get a burst. The load must end, or the fake clock would never jump."""


class _Sink(Actor[None]):
    def on_receive(self, message: None) -> None:
        pass


class _Relay(Actor[int]):
    def __init__(self, sink: ActorRef[None]) -> None:
        self._sink = sink

    async def on_receive(self, message: int) -> None:
        for _ in range(message):
            await self._sink.tell(None)


class Load:
    """Tasks and a handler that send bursts of messages to actors outside of the scenario."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self._bursts_left = 0
        self._tasks: list[asyncio.Task[None]] = []
        self._has_started = False

    async def start(self, system: ActorSystem) -> None:
        plain = await system.spawn(_Sink, "plain sink")
        bounded = await system.spawn(_Sink, "bounded sink", mailbox=MemoryMailbox(100_000))
        self._sinks = (plain, bounded, bounded)
        self._relay = await system.spawn(partial(_Relay, bounded), "relay")
        self._has_started = True
        self.renew()

    def renew(self) -> None:
        """Send bursts again in the next turns of the loop."""
        if self._has_started:
            self._bursts_left = _BURSTS

    def on_turn(self) -> None:
        if self._bursts_left:
            self._bursts_left -= 1
            self._tasks.append(asyncio.create_task(self._send_burst()))

    async def _send_burst(self) -> None:
        size = self._random.choice(_BURST_SIZES)
        sink = self._random.choice((*self._sinks, None))
        with suppress(ActorStopped):  # a supervisor of the scenario may stop all actors
            if sink is None:
                await self._relay.tell(size)
                return
            for _ in range(size):
                await sink.tell(None)


class PacedThread(threading.Thread):
    """A real thread for one call, which runs only while the event loop waits in `advance`."""

    def __init__(self, function: Callable[[], object]) -> None:
        super().__init__(daemon=True)
        self.future: Future[Any] = Future()
        self._function = function
        self._may_run = threading.Semaphore(0)
        self._has_paused = threading.Semaphore(0)

    @override
    def run(self) -> None:
        self._may_run.acquire()
        if self.future.set_running_or_notify_cancel():
            try:
                self.future.set_result(self._function())
            except Exception as error:
                self.future.set_exception(error)
        self._has_paused.release()

    def advance(self) -> None:
        """Let the call run until it blocks or ends."""
        self._may_run.release()
        self._has_paused.acquire()

    def block(self) -> None:
        self._has_paused.release()
        self._may_run.acquire()


class PacedThreads(Executor):
    """Its threads switch only where they block: the simulator says that it tries no more."""

    def __init__(self, random: Random) -> None:
        self.unfinished: list[PacedThread] = []
        self._random = random

    @override
    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        thread = PacedThread(partial(fn, *args, **kwargs))
        thread.start()
        self.unfinished.append(thread)
        return thread.future

    def on_turn(self) -> None:
        while self.unfinished and self._random.randrange(2):
            thread = self._random.choice(self.unfinished)
            thread.advance()
            if thread.future.done():
                thread.join()
                self.unfinished.remove(thread)
