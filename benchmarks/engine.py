"""`LocalAgentEngine` against the runtime of autogen-core, which has the same agents.

Handlers that await run as actors whose handlers may overlap, and cost more.
"""

from dataclasses import dataclass
from functools import partial
from importlib import import_module
from typing import Any

from benchmarks.measuring import Case, Effort, Row, compare, speedup
from effactor.compat import autogen as engine

TOPIC = "engine"


@dataclass
class Note:
    text: str = ""


async def rows(effort: Effort) -> list[Row]:
    made: list[Row] = []
    for awaits in (False, True):
        ours = Ours(awaits=awaits)
        theirs = Theirs(awaits=awaits)
        for side in (ours, theirs):
            await side.begin()
        made.append(await _against(effort, ours, theirs, ", to handlers that await" * awaits))
        for side in (ours, theirs):
            await side.runtime.stop()
    return made


async def _against(effort: Effort, ours: Side, theirs: Side, how: str) -> Row:
    times = effort.times(2_000)
    cases = [
        Case(name, times, partial(side.send, times), side.count)
        for name, side in (("ours", ours), ("theirs", theirs))
    ]
    comparison = await compare(effort, *cases)
    baseline = 26 if how else 45
    return speedup(TOPIC, f"send_message{how}", comparison, "ours", "theirs", baseline)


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

    async def add(self) -> None:
        self.handled += 1

    async def begin(self) -> None:
        await self.agent.register(self.runtime, "agent0", lambda: self.agent("counts"))
        self.runtime.start()

    async def count(self) -> int:
        return self.handled

    async def send(self, times: int) -> None:
        message = Note()
        recipient = self.library.AgentId("agent0", "default")
        for _ in range(times):
            await self.runtime.send_message(message, recipient)


class Ours(Side):
    library = engine

    def __init__(self, *, awaits: bool) -> None:
        super().__init__(awaits=awaits)
        self.runtime = engine.LocalAgentEngine()


class Theirs(Side):
    def __init__(self, *, awaits: bool) -> None:
        self.library = import_module("autogen_core")
        super().__init__(awaits=awaits)
        self.runtime = self.library.SingleThreadedAgentRuntime()
