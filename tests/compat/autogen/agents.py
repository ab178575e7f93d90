"""Agents that several tests of the engine use, and what runs a test in a world."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from effactor.compat.autogen import (
    AgentId,
    LocalAgentEngine,
    MessageContext,
    RoutedAgent,
    message_handler,
)

if TYPE_CHECKING:
    from worlds import World


@dataclass(frozen=True)
class Note:
    text: str = ""


@dataclass(frozen=True)
class Wait:
    """Handled in as many seconds as it says."""

    seconds: float


@dataclass(frozen=True)
class Fail:
    error: type[BaseException] = ValueError


class Quick(RoutedAgent):
    """Keeps what it is told in a list of the test. No handler waits: it runs as a plain actor."""

    def __init__(self, seen: list[Any]) -> None:
        super().__init__("keeps what it is told")
        self.seen = seen

    @message_handler
    async def note(self, message: Note, ctx: MessageContext) -> str:
        self.seen.append((self.id.type, self.id.key, message.text))
        return message.text.upper()

    @message_handler
    async def fail(self, message: Fail, ctx: MessageContext) -> None:
        raise message.error(str(self.id))


class Recorder(Quick):
    """The same with a handler that waits."""

    @message_handler
    async def wait(self, message: Wait, ctx: MessageContext) -> None:
        self.seen.append(f"begin {message.seconds:g}")
        await asyncio.sleep(message.seconds)
        self.seen.append(f"end {message.seconds:g}")


ONE = AgentId("one", "default")


async def engine_with(seen: list[Any], *types: str, **options: Any) -> LocalAgentEngine:
    """Make an engine with a `Recorder` of each type."""
    engine = LocalAgentEngine(**options)
    for type_ in types:
        await Recorder.register(engine, type_, lambda: Recorder(seen))
    return engine


def run[A](world: World, body: Callable[[], Awaitable[A]]) -> A:
    """Run a test whose engine makes its own system, in a world."""
    return world.run(lambda _system: body())
