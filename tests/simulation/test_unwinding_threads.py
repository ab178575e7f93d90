"""A run may end while its threads wait. They then unwind without an error or a warning."""

import asyncio
import gc
import inspect
import threading
from typing import Any

from effactor import ActorSystem
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.sandbox.threads.lock_holders import LockHolders
from effactor_interpreters.simulation.scenario.run import MAX_STEPS, Setup


class Ended(Exception):
    """Ends a run before its next step."""


def test_block_on_closes_a_coroutine_that_the_run_has_not_begun() -> None:
    works: list[Any] = []

    def caller(system: ActorSystem) -> None:
        system.block_on(asyncio.sleep(0))
        works.append(asyncio.sleep(0))
        system.block_on(works[0])

    async def scenario(_sim: object) -> None:
        await asyncio.to_thread(caller, ActorSystem())

    class EndAtTheCall:
        sees_all = True

        def __call__(self, _position: int, _options: object) -> int:
            if works:
                raise Ended
            return 0

    with guarded():
        run = Setup(scenario, 0, MAX_STEPS, Conditions()).run(EndAtTheCall())
    assert isinstance(run.error, Ended)
    assert inspect.getcoroutinestate(works[0]) == inspect.CORO_CLOSED


def test_a_finalizer_may_take_a_lock_while_the_locks_of_a_thread_are_released() -> None:
    holders = LockHolders()
    call: Any = object()
    locks = [threading.Lock() for _ in range(10_000)]  # more pairs than Python keeps for reuse
    for lock in locks:
        holders.record(lock, call)
    locks[-1].acquire()

    def take_a_lock(_phase: str, _info: object) -> None:
        holders.record(threading.Lock(), "/finalizer")

    thresholds = gc.get_threshold()
    gc.callbacks.append(take_a_lock)
    gc.set_threshold(100)
    try:
        holders.release_all(call)
    finally:
        gc.set_threshold(*thresholds)
        gc.callbacks.remove(take_a_lock)
    assert not locks[-1].locked()
