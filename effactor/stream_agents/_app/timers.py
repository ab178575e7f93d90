"""Timers and crontabs of an app, and the leader election that limits them to one worker.

The leader is the worker that holds the one partition of the topic `<app>-leader`. When a call is
due, each worker publishes a claim there. Only the leader receives claims, and it makes the call
when it receives its own. So the broker's consumer group does the election and the takeover, and the
workers' clocks need not agree.

- Only the leader makes a call with `on_leader`.
- The calls of one timer never overlap in a worker.

Rejected: asking the local consumer whether it holds the partition. A process that wakes from a
pause still believes that it does, whereas a claim must come back from the server.
"""

import asyncio
from collections.abc import Awaitable, Callable
from datetime import tzinfo
from functools import partial
from typing import TYPE_CHECKING, Final, TypeAlias, final
from uuid import uuid4

from effactor.programs._cron_times import CronTimes, check_cron
from effactor.stream_agents._loop.agent_loop import AgentLoop, Units
from effactor.stream_agents._loop.attempts import Attempts
from effactor.stream_agents._loop.consumer import EventConsumer

if TYPE_CHECKING:
    from effactor.stream_agents._app.app import App

Call: TypeAlias = Callable[[], Awaitable[object]]  # noqa: UP040

_LONGEST_SLEEP: Final = 60.0
"""A crontab sleeps at most this many seconds at a time, in case the system clock is adjusted."""


async def every(interval: float, call: Call) -> None:
    """Await `call()` every *interval* seconds. A call that overruns delays the next call."""
    clock = asyncio.get_running_loop().time
    due = clock() + interval
    while True:
        await asyncio.sleep(max(0, due - clock()))
        due = max(due, clock()) + interval
        await call()


def cron(app: App, expression: str, timezone: tzinfo | str) -> Callable[[Call], Awaitable[None]]:
    """Validate a cron expression, and return a function that runs a callback on that schedule."""
    check_cron("app.crontab", expression, timezone)
    times = CronTimes("app.crontab", expression, timezone)

    async def repeat(call: Call) -> None:
        now = app._connected().system.now
        while True:
            due = times.next(now())
            while (seconds := (due - now()).total_seconds()) > 0:  # noqa: ASYNC110 - polls the wall clock
                await asyncio.sleep(min(seconds, _LONGEST_SLEEP))
            await call()

    return repeat


@final
class Leader:
    """Takes part in the leader election for this worker, so only one worker runs a timer."""

    def __init__(self, app: App) -> None:
        self._app_system = app._connected()
        self._topic = app.topic(f"{app.id}-leader", value_type=str, partitions=1)
        # When a timer is due, each worker publishes a unique id (a "claim") to a topic that only
        # the leader reads. This maps each of our ids to an `asyncio.Event`, which is set when we
        # receive that id, and so know that we are the leader.
        self._claims: dict[str, asyncio.Event] = {}
        self._consumer = EventConsumer(self._topic, self._topic.name)
        self._app_system.run(self._topic.name, self._run_consumer)

    def leader_only(self, name: str, call: Call) -> Call:
        """Return a function that triggers *call* in the background if this worker is the leader.

        The trigger is ignored while the previous call is still running.
        """
        claim = uuid4().hex
        granted = asyncio.Event()
        self._claims[claim] = granted

        async def call_when_granted() -> None:
            while True:
                await granted.wait()
                await self._app_system.call_and_report(name, call)
                # Clear the flag only after the call. If the timer fired again during the call, that
                # firing is skipped.
                granted.clear()

        self._app_system.run(name, call_when_granted)
        return partial(self._topic.send, value=claim)

    async def _run_consumer(self) -> None:
        try:
            await Attempts(self._topic.name, lambda: self._consumer, self._read_claims).run()
        finally:
            self._consumer.leave()

    async def _read_claims(self, loop: AgentLoop) -> None:
        async for claim in loop.begin(Units(self._consumer)):
            if claim in self._claims:
                self._claims[claim].set()
