"""A failure names the message or the signal that the test has forgotten to wait for or to send."""

import asyncio

import pytest

from effactor import Actor, Do, free_ask, free_tell, free_wait_for_signal, program
from effactor.durable import Durable
from effactor.interpreters import Simulation, simulate


class Mailer(Actor[str]):
    async def on_receive(self, message: str) -> None:
        await asyncio.sleep(1)
        assert message != "spam"


def notes_of(error: BaseException | None) -> str:
    assert error is not None
    return "\n".join(getattr(error, "__notes__", ()))


@pytest.mark.parametrize("settles", [False, True])
def test_an_assert_that_overtakes_a_told_message_names_settle(settles: bool) -> None:
    def scenario(sim: Simulation) -> None:
        sim.run(free_tell(sim.spawn(Mailer, "mailer"), "hello"))
        if settles:
            sim.settle()
        raise AssertionError

    advice = "/mailer had not yet received 'hello'; to wait for that, call sim.settle()"
    assert (advice in notes_of(simulate(scenario).error)) is not settles


def test_an_assert_that_overtakes_a_running_handler_names_settle() -> None:
    def scenario(sim: Simulation) -> None:
        sim.run(free_tell(sim.spawn(Mailer, "mailer"), "hello"))
        sim.advance(0.5)
        raise AssertionError

    assert "/mailer had not yet finished a handler; to wait" in notes_of(simulate(scenario).error)


def test_the_assert_of_a_handler_does_not_name_settle() -> None:
    def scenario(sim: Simulation) -> None:
        paused = sim.spawn(Mailer)
        sim.pause(paused)
        sim.run(free_tell(paused, "hello").then(free_ask(sim.spawn(Mailer), "spam")))

    assert "settle" not in notes_of(simulate(scenario).error)


@program
def order() -> Do[None]:
    yield from free_wait_for_signal("paid")
    yield from free_wait_for_signal("shipped")


def test_a_deadlock_names_the_signal_that_a_durable_run_waits_for() -> None:
    async def scenario(sim: Simulation) -> None:
        async with Durable(sim.system, "runs.db", [order]) as durable:
            await durable.start(order(), id="order-7")
            await durable.signal("order-7", "paid")
            await durable.signal("order-7", "shiped")
            await durable.result("order-7")

    assert "'order-7' has waited for is 'shipped'" in notes_of(simulate(scenario).error)
