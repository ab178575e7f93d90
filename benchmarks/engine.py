"""`LocalAgentEngine` against the runtime of autogen-core, which has the same agents.

autogen-core is in the dependency group `bench`. Handlers that await run as actors whose handlers
may overlap, and cost more.
"""

from __future__ import annotations

import asyncio
import sys
from dataclasses import dataclass
from functools import partial
from importlib import import_module
from importlib.util import find_spec
from typing import Any, Final

from typing_extensions import override

from benchmarks.measuring import Case, Effort, Row, compare, speedup
from effactor.compat import autogen as engine

TOPIC = "engine"

SUBSCRIBERS: Final = 10


@dataclass
class Note:
    text: str = ""


async def rows(effort: Effort) -> list[Row]:
    if find_spec("autogen_core") is None:
        hint = "`make bench` brings it"
        print(f"autogen-core is not installed: its rows are left out; {hint}", file=sys.stderr)
        return []
    made: list[Row] = []
    for awaits in (False, True):
        ours = Ours(awaits=awaits)
        theirs = Theirs(awaits=awaits)
        for side in (ours, theirs):
            await side.begin()
        made += await _against(effort, ours, theirs, ", to handlers that await" * awaits)
        for side in (ours, theirs):
            await side.runtime.stop()
    return made


async def _against(effort: Effort, ours: Side, theirs: Side, how: str) -> list[Row]:
    made: list[Row] = []
    for what, method, times, messages in (
        ("send_message", "send", effort.times(2_000), 1),
        (f"publish_message to {SUBSCRIBERS}", "publish", effort.times(200), SUBSCRIBERS),
    ):
        cases = [
            Case(name, times * messages, partial(getattr(side, method), times), side.count)
            for name, side in (("ours", ours), ("theirs", theirs))
        ]
        comparison = await compare(effort, *cases)
        target = None if how else 30
        made.append(speedup(TOPIC, f"{what}{how}", comparison, "ours", "theirs", target))
    return made


class Side:
    """One of the two libraries, with its agents."""

    library: Any
    runtime: Any

    def __init__(self, *, awaits: bool) -> None:
        self.handled = 0
        side = self
        base = self.library.RoutedAgent
        marks = self.library.message_handler

        async def count(_self: Any, message: Note, ctx: Any) -> None:  # noqa: ARG001
            side.handled += 1

        async def count_later(_self: Any, message: Note, ctx: Any) -> None:  # noqa: ARG001
            await side.add()

        method = marks(count_later if awaits else count)
        self.agent: Any = type("Counting", (base,), {"count": method})

    async def subscribe(self, topic: str, agent: str) -> None:
        raise NotImplementedError

    async def add(self) -> None:
        self.handled += 1

    async def begin(self) -> None:
        for number in range(SUBSCRIBERS):
            name = f"agent{number}"
            await self.agent.register(self.runtime, name, lambda: self.agent("counts"))
            await self.subscribe("news", name)
        self.runtime.start()

    async def count(self) -> int:
        return self.handled

    async def send(self, times: int) -> None:
        message = Note()
        recipient = self.library.AgentId("agent0", "default")
        for _ in range(times):
            await self.runtime.send_message(message, recipient)

    async def publish(self, times: int) -> None:
        message = Note()
        channel = self.library.TopicId("news", "default")
        expected = self.handled + times * SUBSCRIBERS
        for _ in range(times):
            await self.runtime.publish_message(message, channel)
        while self.handled < expected:  # noqa: ASYNC110 - theirs has no event
            await asyncio.sleep(0)


class Ours(Side):
    library = engine

    def __init__(self, *, awaits: bool) -> None:
        super().__init__(awaits=awaits)
        self.runtime = engine.LocalAgentEngine()

    @override
    async def subscribe(self, topic: str, agent: str) -> None:
        await self.runtime.subscribe(engine.TopicSubscription(topic, agent))


class Theirs(Side):
    def __init__(self, *, awaits: bool) -> None:
        self.library = import_module("autogen_core")
        super().__init__(awaits=awaits)
        self.runtime = self.library.SingleThreadedAgentRuntime()

    @override
    async def subscribe(self, topic: str, agent: str) -> None:
        await self.runtime.add_subscription(self.library.TypeSubscription(topic, agent))
