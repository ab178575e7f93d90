"""A run fails if an error reached nobody, unless something allows it."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import cached_property, partial
from typing import Any

import pytest

from effactor import (
    Actor,
    Directive,
    MemoryMailbox,
    Message,
    OneForOneStrategy,
    handler,
)
from effactor import (
    faults as planned,
)
from effactor.actors import SupervisorStrategy
from effactor.errors import MessageChanged, Unhandled
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, simulate


class NoMoney(Exception):
    pass


@dataclass(frozen=True)
class Pay(Message[int, NoMoney]):
    declares: bool = False


@dataclass
class Order(Message[int]):
    items: list[str] = field(default_factory=list[str])


@dataclass(frozen=True)
class Frozen(Message[int]):
    order: Order
    paid: asyncio.Future[None] | None = None


class Till(Actor[Pay | Order | Frozen]):
    @handler
    def pay(self, message: Pay) -> int:
        if message.declares:
            raise NoMoney
        msg = "broken"
        raise ValueError(msg)

    @handler
    def order(self, message: Order) -> int:
        message.items.append("seen")  # it is the receiver's now
        return len(message.items)

    @handler
    def frozen(self, message: Frozen) -> int:
        return len(message.order.items)


class Shop(Actor[str]):
    """Supervises a till."""

    def __init__(self, strategy: SupervisorStrategy) -> None:
        self.strategy = strategy

    def supervisor_strategy(self) -> SupervisorStrategy:
        return self.strategy

    @handler
    async def open(self, message: str) -> None:
        till = await self.context.spawn(Till, message)
        await till.tell(Pay())


async def told(sim: Simulation) -> None:
    await sim.spawn(Till, "till").tell(Pay())


def test_an_exception_of_a_told_message_is_found_and_explains_itself() -> None:
    failure = explore(told, 20).failure
    assert failure is not None
    assert isinstance(failure.error, ValueError)
    text = failure.explain()
    assert "in /sim/till: handling Pay" in text
    assert "or allow it with sim.allow(ValueError)" in text
    assert 'raise ValueError(msg)"' not in text
    assert "test_unreported_errors.py" in text


def test_what_the_scenario_allows_is_counted_in_the_verdict() -> None:
    async def allows(sim: Simulation) -> None:
        await told(sim)
        sim.allow(LookupError, ValueError)  # it may do so at any time

    verdict = explore(allows, 20)
    assert verdict.ok
    assert verdict.allowed == {"ValueError": verdict.runs}
    assert "\n  allowed: ValueError" in str(verdict)


async def declared(sim: Simulation) -> None:
    await sim.spawn(Till, "till").tell(Pay(declares=True))


async def asked(sim: Simulation) -> None:
    with pytest.raises(ValueError, match="broken"):
        await sim.spawn(Till, "till").ask(Pay())


async def awaited(_sim: Simulation) -> None:
    async def work() -> None:
        raise KeyError

    await asyncio.gather(work(), work(), return_exceptions=True)


async def cancelled(_sim: Simulation) -> None:
    task = asyncio.create_task(asyncio.sleep(1))
    await asyncio.sleep(0)
    task.cancel()


@pytest.mark.parametrize("scenario", [declared, asked, awaited, cancelled])
def test_what_somebody_heard_of_is_no_finding(scenario: Any) -> None:
    verdict = explore(scenario, 50)
    assert verdict.ok, str(verdict)
    assert not verdict.allowed


@pytest.mark.search
@pytest.mark.parametrize(
    ("strategy", "is_named"),
    [
        (OneForOneStrategy(), False),
        (OneForOneStrategy(decider={KeyError: Directive.RESUME}), False),
        (OneForOneStrategy(decider={ValueError: Directive.RESUME}), True),
        (OneForOneStrategy(decider=lambda _: Directive.STOP), True),
    ],
    ids=["default", "another", "named", "function"],
)
def test_a_supervisor_strategy_allows_what_it_names(
    strategy: SupervisorStrategy, is_named: bool
) -> None:
    async def scenario(sim: Simulation) -> None:
        await sim.spawn(lambda: Shop(strategy), "shop").ask("till")

    verdict = explore(scenario, 20)
    assert verdict.ok is is_named
    assert [*verdict.allowed] == (["ValueError (supervised)"] if is_named else [])


def test_an_error_after_a_fault_is_allowed_and_one_before_it_is_not() -> None:
    verdict = explore(told, 20, faults=Faults(0, plan=planned.duplicate("/till", before_event=1)))
    assert verdict.ok
    assert [*verdict.allowed] == ["ValueError (after a fault)"]
    assert not explore(told, 20, faults=Faults(0, plan=planned.pause("/till", after_event=1))).ok


def test_the_exception_of_a_task_that_nobody_awaits_is_found() -> None:
    async def scenario(_sim: Simulation) -> None:
        async def refresh() -> None:
            raise KeyError

        task = asyncio.create_task(refresh(), name="refresh")
        await asyncio.wait([task])

    error = simulate(scenario).error
    assert isinstance(error, KeyError)
    assert "the task refresh#1 raised this error, and was never awaited" in error.__notes__[-1]


def test_a_told_message_without_a_handler_is_found() -> None:
    async def scenario(sim: Simulation) -> None:
        till: Any = sim.spawn(Till, "till")
        await till.tell("tea")

    error = simulate(scenario).error
    assert isinstance(error, Unhandled)
    assert "it handles Pay, Order, Frozen" in str(error)
    assert "sim.allow(Unhandled)" in error.__notes__[-1]


def _changed(message: Any, change: Callable[[], object], **options: Any) -> BaseException | None:
    async def scenario(sim: Simulation) -> None:
        till = sim.spawn(Till, "till", **options)
        await till.tell(message)
        change()

    return simulate(scenario).error


@pytest.mark.parametrize("options", [{}, {"mailbox": MemoryMailbox(10)}], ids=["plain", "bounded"])
def test_a_message_that_was_changed_after_it_was_sent_is_found(options: Any) -> None:
    order = Order(["tea"])
    error = _changed(order, lambda: order.items.append("milk"), **options)
    assert isinstance(error, MessageChanged)
    assert (error.sender, error.target, error.message) == ("/scenario", "/till", order)
    inside = Order()
    assert _changed(Frozen(inside), lambda: inside.items.append("milk"), **options)
    assert _changed(Order(["tea"]), lambda: None, **options) is None


def test_a_forced_change_of_a_frozen_part_of_a_message_is_found() -> None:
    part = Pay()
    items: list[Any] = [part]
    error = _changed(Order(items), lambda: object.__setattr__(part, "declares", True))
    assert isinstance(error, MessageChanged)


def test_what_a_message_has_cached_is_no_change() -> None:
    class Sum(Message[int]):
        def __init__(self, *items: int) -> None:
            self.items = [*items]

        @cached_property
        def total(self) -> int:
            return sum(self.items)

    class Adder(Actor[Sum]):
        @handler
        def add(self, message: Sum) -> int:
            return message.total

    async def scenario(sim: Simulation, more: int = 0) -> None:
        message = Sum(1, 2)
        await sim.spawn(Adder, "adder").tell(message)
        message.items += [more] * more
        assert message.total

    assert simulate(scenario).error is None
    assert isinstance(simulate(partial(scenario, more=3)).error, MessageChanged)


def test_a_future_in_a_message_may_be_settled_meanwhile() -> None:
    async def scenario(sim: Simulation) -> None:
        paid = asyncio.get_running_loop().create_future()
        await sim.spawn(Till, "till").tell(Frozen(Order(), paid))
        paid.set_result(None)

    assert simulate(scenario).error is None


@pytest.mark.parametrize("wrong", [(), ("ValueError",), (ValueError(),), (int,)])
def test_only_classes_of_exceptions_can_be_allowed(wrong: Any) -> None:
    error = simulate(lambda sim: sim.allow(*wrong)).error
    assert isinstance(error, TypeError)
    assert "sim.allow(ValueError)" in str(error)
