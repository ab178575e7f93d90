"""Flows drawn at random, and the agents and functions that they are made of.

All functions and agents are of this module, take any value, and return one that says where it
came from: so flows that differ have other results. How a drawn flow ends does not depend on how
an interpreter lets its parts take turns: who wins a race is certain, and no answer tells one
failure from another. A flow takes a day at most, of its interpreter's time.

One draw of bytes makes a whole flow, as a recipe: each byte chooses a node, or a part of it. Zeros
make the simplest flows, so Hypothesis shrinks them well.
"""

import asyncio
from collections.abc import Callable
from typing import Any, Final
from zlib import crc32

from hypothesis import strategies as st

from effactor import Program, free_sleep
from effactor import pure as answering
from effactor.agents import AgentActor
from effactor.flow import (
    Continue,
    Done,
    Flow,
    QuorumResult,
    agent,
    at_least,
    broadcast,
    first_success,
    loop,
    loop_with_state,
    pure,
    race,
    zip_all,
)

AnyFlow = Flow[Any, Any]
_QUORUM: Any = QuorumResult  # to a checker its answers would have no known type
DAY: Final = 86400.0


class Refused(Exception):
    """What everything fails with that fails here."""


# ------------------------------------------------------------ functions


def mark(name: str, value: Any) -> int:
    """Return a number that says which function got which value."""
    return crc32(f"{name}({told(value)})".encode())


def told(value: Any) -> str:
    """Write a value down, and any failure in the same way."""
    if isinstance(value, BaseException):
        return "failure"
    if isinstance(value, _QUORUM):
        return f"quorum{told(value.succeeded)}{told(value.failed)}"
    if type(value) in {list, tuple}:
        return f"({', '.join(map(told, value))})"
    return repr(value)


def same(value: Any) -> Any:
    return value


def f(value: Any) -> int:
    return mark("f", value)


def g(value: Any) -> int:
    return mark("g", value)


async def slow(value: Any) -> int:
    """Do as `f`, later."""
    await asyncio.sleep(1)
    return mark("slow", value)


def programmed(value: Any) -> Program[int]:
    """Do as `f`, with a program."""
    return free_sleep(1).then(answering(mark("programmed", value)))


def refuse(value: Any) -> Any:
    raise Refused


def is_even(value: Any) -> bool:
    return mark("is_even", value) % 2 == 0


async def hangs(_value: Any) -> Any:
    await asyncio.Event().wait()


async def is_odd(value: Any) -> bool:
    return not is_even(value)


def both(value: Any) -> tuple[Any, int]:
    return value, f(value)


def step(value: Any) -> Continue[int] | Done[int]:
    """End one round in four."""
    next_value = mark("step", value)
    return Done(next_value) if next_value % 4 == 0 else Continue(next_value)


def counting(given: Any) -> tuple[Continue[int] | Done[int], int]:
    """End the third round."""
    _, count = given
    next_value = mark("counting", given)
    if count == 2:
        return Done(next_value), count + 1
    return Continue(next_value), count + 1


def onward(value: Any) -> AnyFlow:
    """Choose a flow by the value."""
    return agent(F) if is_even(value) else pure(g)


FUNCTIONS: Final[tuple[Callable[[Any], Any], ...]] = (same, f, g, slow, programmed, refuse)
PREDICATES: Final[tuple[Callable[[Any], Any], ...]] = (is_even, is_odd)

# ------------------------------------------------------------ agents


class F(AgentActor[Any, int]):
    """Does as `f`."""

    async def execute(self, input: Any) -> int:
        return mark("F", input)


class G(AgentActor[Any, int]):
    """Does as `g`, with a program."""

    def execute(self, input: Any) -> Program[int]:
        return answering(mark("G", input))


class Slow(AgentActor[Any, int]):
    """Takes a second."""

    async def execute(self, input: Any) -> int:
        await asyncio.sleep(1)
        return mark("Slow", input)


class Refuses(AgentActor[Any, int]):
    """Fails."""

    async def execute(self, input: Any) -> int:
        raise Refused


class Chunks(AgentActor[Any, "list[int]"]):
    """Answers two chunks."""

    async def execute(self, input: Any) -> Any:
        yield mark("first", input)
        yield mark("second", input)


class Hangs(AgentActor[Any, int]):
    """Never answers."""

    async def execute(self, input: Any) -> int:
        await asyncio.Event().wait()
        raise AssertionError


AGENTS: Final[list[type[AgentActor[Any, Any]]]] = [F, G, Slow, Refuses, Chunks]

# ------------------------------------------------------------ flows

_DEPTH: Final = 5
_MOST: Final = 48


class Recipe:
    """Reads choices from bytes, and zeros when they are used up."""

    def __init__(self, choices: bytes) -> None:
        self._choices = iter(choices)
        self._depth = 0
        self._limited = False

    def below(self, n: int) -> int:
        """Choose a number below *n*."""
        return next(self._choices, 0) % n

    def function(self) -> Callable[[Any], Any]:
        return FUNCTIONS[self.below(len(FUNCTIONS))]

    def predicate(self) -> Callable[[Any], Any]:
        return PREDICATES[self.below(len(PREDICATES))]

    def flow(self) -> AnyFlow:
        """Make a flow."""
        if self._depth >= _DEPTH or self.below(3) == 0:
            return self.leaf()
        self._depth += 1
        make_node = NODES[self.below(len(NODES))]
        flow = make_node(self)
        self._depth -= 1
        return flow

    def leaf(self) -> AnyFlow:
        """Make a flow without parts."""
        if self.below(2):
            return agent(AGENTS[self.below(len(AGENTS))])
        return pure(self.function())

    def flows(self) -> list[AnyFlow]:
        """Make two or three flows."""
        return [self.flow() for _ in range(2 + self.below(2))]

    def loser(self) -> AnyFlow:
        """Make a flow that never ends, and keeps no other agent from working."""
        return pure(hangs) if self._limited else agent(Hangs)

    def limited(self) -> AnyFlow:
        """Make a flow in which few agents may work at once."""
        was_limited = self._limited
        self._limited = True
        flow = self.flow()
        self._limited = was_limited
        return flow.concurrency(1 + self.below(3))


NODES: Final[tuple[Callable[[Recipe], AnyFlow], ...]] = (
    lambda r: r.flow().map(r.function()),
    lambda r: r.flow().flat_map(r.flow()),
    lambda r: r.flow().flat_map(onward),
    lambda r: r.flow().zip(r.flow()),
    lambda r: r.flow().map(both).flat_map(zip_all(r.flow(), r.flow())),
    lambda r: zip_all(*r.flows()),  # which fails, unless it gets as many
    lambda r: broadcast(*r.flows()),
    lambda r: race(r.flow(), r.loser()),
    lambda r: first_success(agent(Refuses), r.loser(), r.flow().recover(f)),
    lambda r: at_least(1 + r.below(2), *r.flows()),
    lambda r: r.flow().branch({int: r.flow(), tuple: r.flow()}),
    lambda r: r.flow().branch_on(r.predicate(), r.flow(), r.flow()),
    lambda r: r.flow().recover(r.function()),
    lambda r: r.flow().recover_with(r.flow()),
    lambda r: r.flow().fallback_to(r.flow()),
    lambda r: r.flow().divert_to(r.flow(), r.predicate()),
    lambda r: r.flow().notify(r.flow()),
    lambda r: r.flow().tap(r.flow()),
    lambda r: r.flow().guard(r.flow().map(is_even)),
    lambda r: r.flow().filter(r.predicate()),
    lambda r: r.flow().and_then(r.function()),
    lambda r: loop(r.flow().map(step), max_iter=1 + r.below(8)),
    lambda r: loop_with_state(pure(counting), init_state=r.below(3), max_iter=1 + r.below(4)),
    lambda r: r.flow().timeout(DAY),
    lambda r: agent(Hangs, timeout=1 + r.below(2)),
    lambda r: r.flow().retry(r.below(3)),
    lambda r: r.limited(),
)
"""One way, at least, to make each node."""


def flows() -> st.SearchStrategy[AnyFlow]:
    """Draw a flow of any nodes."""
    return st.binary(max_size=_MOST).map(lambda choices: Recipe(choices).flow())
