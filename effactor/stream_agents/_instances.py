"""Inspect and run the function of a stream agent, also in a test."""

from __future__ import annotations

import ast
import asyncio
import inspect
from collections.abc import AsyncGenerator, AsyncIterable, AsyncIterator
from contextlib import aclosing
from functools import partial
from textwrap import dedent
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, Final, Generic, final, get_args, get_origin, get_type_hints

from effactor._quoting import quoted
from effactor.errors import MessageDropped
from effactor.programs._typevars import R, V
from effactor.stream_agents._attempts import Attempts
from effactor.stream_agents._handling import agents_event
from effactor.stream_agents._intake import Intake
from effactor.stream_agents._streams import StreamT
from effactor.stream_agents._tables import Table, WindowedTable

if TYPE_CHECKING:
    from effactor.stream_agents._agents import StreamAgent


_STREAMS: Final[dict[str, Any]] = {
    each.__name__: each for each in (AsyncIterable, AsyncIterator, AsyncGenerator, StreamT)
}


def check_parameter(where: str, function: Any) -> None:
    """Refuse a function that cannot be called with a stream."""
    try:
        inspect.signature(function).bind(None)
    except TypeError as error:
        what = "the function must have one parameter, the stream"
        raise TypeError(f"{where}: {what} ({error})") from None


def yields(where: str, function: Any) -> bool:
    """Tell whether an async function is a generator."""
    called: Any = function
    if not inspect.isroutine(function) and not isinstance(function, partial):
        called = type(function).__call__
    called = inspect.unwrap(called)
    if not inspect.isasyncgenfunction(called) and not inspect.iscoroutinefunction(called):
        raise TypeError(f"{where}: the function must be `async def`, got {quoted(function)}")
    return inspect.isasyncgenfunction(called)


def types_of(function: Any) -> dict[str, Any]:
    """Return the types of a function's "events" and of its "replies", if it says them."""
    found: dict[str, Any] = {}
    for name, annotation in getattr(function, "__annotations__", {}).items():
        # Each alone: others may have names that only type checkers import.
        alone: Any = SimpleNamespace(__annotations__={"it": annotation})
        try:
            hint = get_type_hints(alone, function.__globals__, _STREAMS)["it"]
        except (AttributeError, NameError, TypeError):
            continue
        if get_origin(hint) in _STREAMS.values():
            found["replies" if name == "return" else "events"] = get_args(hint)[0]
    return found


def needs_order(function: Any) -> str | None:
    """Return what the code of a function does for which events must come in order, if it shows."""
    try:
        definition = ast.parse(dedent(inspect.getsource(function)))
        known = inspect.getclosurevars(function)
        stream = next(iter(inspect.signature(function).parameters))
    except (OSError, SyntaxError, TypeError, ValueError):
        return None
    for node in ast.walk(definition):
        if isinstance(node, ast.Attribute) and node.attr in {"group_by", "through"}:
            if _root(node) == stream:
                return node.attr
        elif isinstance(node, ast.Subscript) and not isinstance(node.ctx, ast.Load):
            name = _root(node)
            changed = known.nonlocals.get(name, known.globals.get(name))
            if isinstance(changed, Table | WindowedTable):
                return f"a change of {changed!r}"
    return None


def _root(node: Any) -> str:
    """Return the name with which an expression such as `stream.map(f).through` begins."""
    while not isinstance(node, ast.Name):
        node = getattr(node, "value", None) or getattr(node, "func", None)
        if node is None:
            return ""
    return node.id


@final
class Instance:
    """One of the calls of an agent's function that run at the same time."""

    def __init__(self, agent: StreamAgent[Any, Any]) -> None:
        """Join the agent's consumer group."""
        self.agent = agent
        self._first = Intake(
            agent.topic, agent.group, agent.concurrency, kept=True, rules=agent.rules
        )

    @property
    def handled(self) -> int:
        """How many events it has handled."""
        return self.read().handled

    async def run(self) -> None:
        """Call the function until it returns, and after each failure again."""
        attempts = Attempts(self.agent.name, self.read, self._call)
        try:
            await attempts.run()
        finally:
            self._first.leave()
            if attempts.why and self.agent.runs_nowhere():
                self.agent.topic.app.connected().replies.end(self.agent.name, attempts.why)

    async def _call(self) -> None:
        """Call the function once."""
        made = self.agent.function(StreamT(self.agent.topic, self._first))
        if inspect.isawaitable(made):
            await made
            return
        async with aclosing(made):
            async for value in made:
                await self._yielded(value)

    def read(self) -> Intake:
        """Return where the function takes its events: it may have sent them on to another topic."""
        intake = self._first
        while intake.next is not None:
            intake = intake.next
        return intake

    async def _yielded(self, value: Any) -> None:
        event = agents_event()
        intake = self.read() if event is None else event.intake
        if event is not None and event.number in intake.asks.waiting:
            event.check()  # a reply cannot be taken back
        for sink in self.agent.sinks:
            made = sink(value)
            if inspect.isawaitable(made):
                await made
        if event is not None:
            await intake.asks.reply(event.number, value)
        else:
            intake.asks.hint = "; to reply to one of several events, write await event.reply(value)"


@final
class TestedAgent(Generic[V, R]):
    """An agent that runs for a test."""

    __test__ = False  # it is none itself

    def __init__(self, agent: StreamAgent[V, R]) -> None:
        self._agent = agent

    async def put(self, value: V, *, key: object = None) -> R | None:
        """Send an event, and wait until it is handled.

        Returns:
            What the agent yields first for it, after the sinks; None if it yields nothing, or
            filters the event out.

        Raises:
            AskTimeout: If the agent takes longer than the app's `ask_timeout`.
            TimeoutError: If it takes so long after its `yield`.
            Exception: What the agent raises before it yields.
        """
        try:
            reply = await self._agent.ask(value, key=key)
        except MessageDropped:
            return None
        except RuntimeError as error:
            cause = error if error.__cause__ is None else error.__cause__
            raise cause from cause.__cause__
        app = self._agent.topic.app
        events = [it.read().event for it in app.connected().instances if it.agent is self._agent]
        async with asyncio.timeout(app.ask_timeout):
            while any(it and not it.is_over for it in events):  # noqa: ASYNC110 - only in tests
                await asyncio.sleep(0.001)
        return reply
