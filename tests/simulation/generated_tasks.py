"""Small `async def` scenarios, made at random: their tasks wait, time out and are cancelled."""

from __future__ import annotations

import asyncio
import random
from typing import TYPE_CHECKING, Any, TypeAlias

from simulation.generated import Add, Double, Nap, Node

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor import ActorRef
    from effactor.interpreters import Simulation

    Operation: TypeAlias = Callable[[list[ActorRef[Any]]], Awaitable[object]]


def operation(draw: random.Random) -> Operation:
    """Draw what a task does next."""
    n, which = draw.randrange(1, 3), draw.randrange(2)
    message = draw.choice([Add(n), Double(), Nap(float(n))])
    makes: list[Operation] = [
        lambda refs: refs[which].ask(message),
        lambda refs: refs[which].ask(message, timeout=2.0),
        lambda refs: asyncio.wait_for(refs[which].ask(message), 1.0),
        lambda refs: refs[which].tell(message),
        lambda _: asyncio.sleep(n),
    ]
    return draw.choice(makes)


async def one_by_one(operations: list[Operation], refs: list[ActorRef[Any]]) -> list[object]:
    """Do them, whatever becomes of each; tell how they ended."""
    came: list[object] = []
    for each in operations:
        try:
            came.append(await each(refs))
        except Exception as error:
            came.append(type(error).__name__)
    return came


def tasks(seed: int, outcomes: set[str]) -> Callable[[Simulation], Awaitable[None]]:
    """Make a scenario.

    Args:
        seed: Which one.
        outcomes: What its runs come to is added here.

    Returns:
        The scenario: two tasks at once, of which the second may be cancelled when the first ends,
        and then something more.
    """
    draw = random.Random(seed)
    scripts = [[operation(draw) for _ in range(draw.randrange(1, 3))] for _ in range(2)]
    more = [operation(draw) for _ in range(draw.randrange(2))]
    is_cancelled = draw.random() < 0.5

    async def scenario(sim: Simulation) -> None:
        refs: list[ActorRef[Any]] = [sim.spawn(Node, name) for name in "ab"]
        first, second = [asyncio.create_task(one_by_one(script, refs)) for script in scripts]
        await asyncio.wait([first])
        was_done = second.done()
        if is_cancelled:
            second.cancel()
        then = await one_by_one(more, refs)
        came = await asyncio.gather(first, second, return_exceptions=True)
        ended = [each if isinstance(each, list) else type(each).__name__ for each in came]
        outcomes.add(repr((was_done, then, ended, [sim.actor(ref).value for ref in refs])))

    return scenario
