"""A signal's name has state only while a value or a program waits under it."""

import asyncio
from typing import Any

import pytest

from effactor import ActorSystem, Succeeded, free_wait_for_signal
from effactor.errors import Timeout
from effactor.programs import Signal
from effactor_interpreters.fibers.coordination import receive_signal
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.synchronous import ENGINE, VirtualOwner
from effactor_interpreters.runtime.system.actor_system import system_of


async def test_a_name_is_forgotten_after_its_last_value_and_its_last_waiter(
    system: ActorSystem,
) -> None:
    contents = system_of(system).coordination
    await system.signal("early", 1)
    await system.signal("early", 2)
    assert await system.run_free(free_wait_for_signal("early")) == 1
    assert len(contents) == 1
    assert await system.run_free(free_wait_for_signal("early")) == 2
    assert len(contents) == 0

    with pytest.raises(Timeout):
        await system.run_free(free_wait_for_signal("never").timeout(1))
    assert len(contents) == 0

    waiting = asyncio.create_task(system.run_free(free_wait_for_signal("late", int)))
    await asyncio.sleep(1)
    await system.signal("late", "no number")
    await system.signal("late", 3)
    assert await waiting == 3
    assert len(contents) == 0


def test_values_that_interrupted_receivers_give_back_keep_their_order() -> None:
    owner = VirtualOwner()
    table = {**ENGINE, Signal: receive_signal}

    def start(program: Any) -> Fiber:
        fiber = Fiber(table, owner)
        fiber.start(program)
        return fiber

    receivers = [start(free_wait_for_signal("paid")) for _ in range(2)]
    for value in (1, 2):
        start(owner.coordination.signals("paid").put(value))
    assert len(owner.coordination) == 0
    start(owner.coordination.signals("paid").put(3))
    for receiver in receivers:
        receiver.interrupt()
    owner.run_ready()
    outcomes = [start(free_wait_for_signal("paid")).outcome for _ in range(3)]
    assert outcomes == [Succeeded(1), Succeeded(2), Succeeded(3)]
