"""`serve` ends when a failure has stopped the consumer of a group for good, and only then."""

import asyncio
from typing import Any, Final, override

import pytest

from effactor import (
    Actor,
    ActorRef,
    ActorStopped,
    ActorSystem,
    Directive,
    OneForOneStrategy,
    handler,
)
from effactor.actors import AllForOneStrategy, SupervisorStrategy
from effactor.interpreters import Simulation, simulate
from effactor.topics import Subscription, topic

ORDERS: Final = topic("orders", str)
STOP: Final = OneForOneStrategy(decider=lambda _: Directive.STOP)
RESUME: Final = OneForOneStrategy(decider=lambda _: Directive.RESUME)
RESTART: Final = OneForOneStrategy(decider=lambda _: Directive.RESTART)
ESCALATE: Final = OneForOneStrategy(decider=lambda _: Directive.ESCALATE)
STOP_ALL: Final = AllForOneStrategy(decider=lambda _: Directive.STOP)


class Failing(Actor[str]):
    @handler
    def act(self, message: str) -> None:
        raise KeyError(message)


class Billing(Failing):
    @override
    def subscriptions(self) -> list[Subscription[str]]:
        return [Subscription(ORDERS, "billing")]


class Parent(Failing):
    def __init__(self, strategy: SupervisorStrategy, refs: dict[str, ActorRef[str]] | None) -> None:
        self._strategy = strategy
        self._refs = refs

    @override
    def supervisor_strategy(self) -> SupervisorStrategy:
        return self._strategy

    @override
    async def on_started(self) -> None:
        if self._refs is None:
            return
        self._refs["consumer"] = await self.context.spawn(Billing)
        self._refs["sibling"] = await self.context.spawn(Failing)


@pytest.mark.usefixtures("serve_without_signals")
@pytest.mark.parametrize(
    "second", [lambda: Parent(RESTART, None), lambda: 1 / 0], ids=["forgets it", "cannot start"]
)
def test_a_parent_that_restarts_without_its_consumer_ends_the_service(second: Any) -> None:
    async def scenario(sim: Simulation) -> None:
        sim.allow(Exception)
        makers = iter([lambda: Parent(RESTART, {}), second])
        async with ActorSystem() as system:
            parent = await system.spawn(lambda: next(makers)())  # noqa: PLW0108 - a new one each time
            parent.tell_nowait("fail")
            with pytest.raises(ActorStopped, match="no longer reads the group"):
                await asyncio.wait_for(system.serve(), 60)

    run = simulate(scenario)
    if run.error is not None:
        raise run.error


@pytest.mark.usefixtures("serve_without_signals")
@pytest.mark.parametrize("is_early", [False, True])
@pytest.mark.parametrize(
    ("who_fails", "of_parent", "of_system", "ends"),
    [
        ("consumer", STOP, RESTART, True),
        ("consumer", RESTART, STOP, False),
        ("consumer", ESCALATE, RESTART, False),
        ("consumer", ESCALATE, RESUME, True),
        ("consumer", ESCALATE, STOP, True),
        ("consumer", ESCALATE, ESCALATE, True),
        ("sibling", STOP, STOP, False),
        ("sibling", STOP_ALL, RESTART, True),
        ("sibling", ESCALATE, RESUME, False),
        ("parent", RESTART, STOP, True),
        ("parent", STOP, RESTART, False),
        ("nobody, but it is stopped", STOP, STOP, False),
    ],
)
def test_whose_failure_ends_the_service(
    who_fails: str,
    of_parent: SupervisorStrategy,
    of_system: SupervisorStrategy,
    *,
    ends: bool,
    is_early: bool,
) -> None:
    async def scenario(sim: Simulation) -> None:
        sim.allow(Exception)
        refs: dict[str, ActorRef[str]] = {}
        async with ActorSystem(strategy=of_system) as system:
            refs["parent"] = await system.spawn(lambda: Parent(of_parent, refs))
            if who_fails in refs:
                refs[who_fails].tell_nowait("fail")
            else:
                await refs["consumer"].stop()
            if is_early:
                await asyncio.sleep(1)
            with pytest.raises(ActorStopped if ends else TimeoutError) as caught:
                await asyncio.wait_for(system.serve(), 60)
        assert not ends or "no longer reads the group 'billing'" in str(caught.value)

    run = simulate(scenario)
    if run.error is not None:
        raise run.error
