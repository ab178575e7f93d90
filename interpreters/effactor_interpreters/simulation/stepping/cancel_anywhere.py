"""`cancel_anywhere`: the simulator chooses the `await` at which a task is cancelled.

Cancelling the task becomes one more option at each step, until the task has ended. This option is
only offered together with other options, and is listed after them. So it is never the default,
never keeps a run alive, and never resolves a deadlock. Systematic strategies treat it like any
other option.

A random strategy would take it within the first few steps, so we hide it from those strategies.
Instead, each opportunity gets the probability 1/n, where n is the number of opportunities in the
first run. That spreads the cancellations over a task of any length, and leaves about a third of the
runs without a cancellation.
"""

import asyncio
from collections.abc import Sequence
from functools import partial
from typing import Any, Final

from effactor._internal.quoting import quoted
from effactor_interpreters.fibers.diagnosis.phrases import phrase
from effactor_interpreters.simulation.events.events import (
    CANCEL,
    SCENARIO,
    Arrival,
    SimulatedEvent,
    mention,
)
from effactor_interpreters.simulation.stepping.simulated_world import SimulatedWorld, current_world

_RARITY: Final = 3
"""The factor by which cancellations become rarer once a run is longer than the first run.

From then on, the n-th opportunity to cancel is taken with a probability of about
`1 / (n * _RARITY)`.
"""


def cancel_anywhere(task: asyncio.Task[Any]) -> None:
    """Let the simulator choose the `await` at which a task is cancelled, or none.

    The call returns immediately. From then on, the simulator may call `task.cancel()` between any
    two steps: even before the task has begun, and when the result that it waits for is already
    there. In the default order the task is not cancelled, so the test must accept both outcomes.

    Args:
        task: The task. Each call cancels it at most once. Call the function twice to test a second
            cancellation during the cleanup.

    Raises:
        TypeError: If *task* is not an `asyncio.Task`.
        RuntimeError: If the task does not run in a simulation.

    Example:
        >>> import asyncio
        >>> from effactor.interpreters import explore
        >>> from effactor.testing import cancel_anywhere
        >>> async def releases_the_lock() -> None:
        ...     lock = asyncio.Lock()
        ...
        ...     async def work() -> None:
        ...         await lock.acquire()
        ...         await asyncio.sleep(1)
        ...         lock.release()  # not in a `finally`
        ...
        ...     task = asyncio.create_task(work())
        ...     cancel_anywhere(task)
        ...     await asyncio.wait([task])
        ...     assert not lock.locked()
        >>> explore(releases_the_lock).ok
        False
    """
    if not isinstance(task, asyncio.Task):  # pyright: ignore[reportUnnecessaryIsInstance]
        raise TypeError(f"cancel_anywhere: task must come from create_task, got {quoted(task)}")
    world = current_world.get()
    if world is None or task.get_loop() is not world.loop():
        raise RuntimeError(
            "cancel_anywhere: the task does not run in a simulation; use explore or its marker"
        )
    path = world.loop().path_of(task)
    owner = getattr(task, "effactor_owner", SCENARIO)
    key = world.counters.numbered((path, CANCEL))
    order = (-world.counters.origin, world.counters.number())
    words = phrase(mention(path), " was cancelled")
    event = Arrival(order, key, path, owner, words, task.cancel, is_prompt=False, ways=[])
    event.ways.append(event)
    # For the first cancellable task, wrap the chooser in `_draw` if it is a random chooser. We
    # recognize random choosers by their `uniform` attribute.
    if not world.options.cancellable and hasattr(world.choice_log.chooser, "uniform"):
        world.choice_log.chooser = partial(_draw, world, world.choice_log.chooser)
    world.options.cancellable[event] = task


def _draw(
    world: SimulatedWorld, chooser: Any, position: int, options: Sequence[SimulatedEvent]
) -> int:
    """Return the index of the next event in *options*.

    Each cancellation among the options has a random chance of being picked. If none is picked,
    *chooser* chooses among the other options.
    """
    cancellable = world.options.cancellable
    cancel_points = world.options.cancel_points
    # Cancel with probability 1 / odds. Normally, `odds` is the number of cancellation points that
    # the first run had. If this run has passed more points than that, or is the first run, `odds`
    # grows with each point. That gives even a very late `await` a chance to be chosen.
    odds = (
        world.options.first_run_cancel_points
        if cancel_points <= world.options.first_run_cancel_points
        else _RARITY * (cancel_points + 1)
    )
    for index, event in enumerate(options):
        if event in cancellable and chooser.uniform() * odds < 1:
            return index
    others = [event for event in options if event not in cancellable]
    return options.index(others[chooser(position, others)])
