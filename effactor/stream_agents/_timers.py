"""The timers of an app, and `Leader`, which lets only one worker make their calls.

The leader is the worker that holds the one partition of the topic `<app>-leader`. When a call is
due, each worker publishes a claim there. Only the leader receives claims, and it makes the call
when it receives its own. So the broker's consumer group does the election and the takeover, and the
workers' clocks need not agree.

Rejected: asking the member whether it holds the partition. A process that wakes from a pause still
believes so, while a claim needs the server's answer.
"""

from __future__ import annotations

import asyncio
from datetime import datetime, tzinfo
from functools import partial
from typing import TYPE_CHECKING, Any, TypeAlias, final
from uuid import uuid4
from zoneinfo import ZoneInfo

from effactor._arguments import check_type, imported
from effactor._quoting import quoted
from effactor.stream_agents._attempts import Attempts
from effactor.stream_agents._intake import Intake
from effactor.stream_agents._streams import StreamT

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor.stream_agents._app import App

Call: TypeAlias = "Callable[[], Awaitable[Any]]"


async def every(interval: float, call: Call) -> None:
    """Make a call every *interval* seconds, or when the last one has ended."""
    clock = asyncio.get_running_loop().time
    due = clock() + interval
    while True:
        await asyncio.sleep(max(0, due - clock()))
        due = max(due, clock()) + interval
        await call()


def cron(app: App, expression: str, timezone: tzinfo | str) -> Callable[[Call], Awaitable[None]]:
    """Check a cron expression, and return a function that makes a call at each of its times."""
    check_type("app.crontab", "expression", expression, str, "a string such as '30 6 * * MON'")
    cronsim = imported("app.crontab", "cronsim", "cronsim", "cron")
    try:
        zone = timezone if isinstance(timezone, tzinfo) else ZoneInfo(timezone)
        next(cronsim.CronSim(expression, datetime(2000, 1, 1, tzinfo=zone)))
    except (cronsim.CronSimError, StopIteration) as error:
        what = "expression must be a cron expression with a time to come, such as '30 6 * * MON'"
        raise ValueError(f"app.crontab: {what}, got {quoted(expression)} {error}".strip()) from None
    except (KeyError, OSError, TypeError, ValueError):
        what = "timezone must be a tzinfo or a name such as 'Europe/Paris'"
        raise ValueError(f"app.crontab: {what}, got {quoted(timezone)}") from None

    async def repeat(call: Call) -> None:
        now = app.connected().system.world.now
        while True:
            due = next(cronsim.CronSim(expression, now().astimezone(zone)))
            while (left := (due - now()).total_seconds()) > 0:  # noqa: ASYNC110 - the clock may be set
                await asyncio.sleep(min(left, 60))
            await call()

    return repeat


@final
class Leader:
    """The part of this worker in choosing the one that makes a call."""

    def __init__(self, app: App) -> None:
        self._here = app.connected()
        self._topic = app.topic(f"{app.id}-leader", value_type=str, partitions=1)
        self._claims: dict[str, asyncio.Event] = {}  # each is set when it has come back
        self._intake = Intake(self._topic, self._topic.name, kept=True)
        self._here.run(self._topic.name, self._attend)

    def claiming(self, name: str, call: Call) -> Call:
        """Return what makes a call soon, if this worker is the leader and the last one is over."""
        claim = uuid4().hex
        granted = self._claims[claim] = asyncio.Event()

        async def calls() -> None:
            while await granted.wait():
                await self._here.reported(name, call)
                granted.clear()

        self._here.run(name, calls)
        return partial(self._topic.send, value=claim)

    async def _attend(self) -> None:
        try:
            await Attempts(self._topic.name, lambda: self._intake, self._read).run()
        finally:
            self._intake.leave()

    async def _read(self) -> None:
        async for claim in StreamT[str](self._topic, self._intake):
            if claim in self._claims:
                self._claims[claim].set()
