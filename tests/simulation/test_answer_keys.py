"""`sim.answer` and `dry_run(answers=)` use a key, or refuse it with the way out."""

from dataclasses import dataclass
from typing import Any

import pytest
from every_interpreter import dry, simulation

from effactor import (
    Actor,
    ActorRef,
    Do,
    Effect,
    Message,
    free_ask,
    free_call,
    free_now,
    handler,
    perform,
    program,
    pure,
)
from effactor.actors import Ask, AskStream, free_ask_stream
from effactor.interpreters import Simulation
from effactor.programs import Operation, free_patched, free_wait_for_signal
from effactor.topics import topic


@dataclass(frozen=True)
class Price(Message[int]):
    pass


@dataclass(frozen=True)
class Rate(Effect[int]):
    pass


@dataclass(frozen=True)
class Plain:
    """May be a message, or a function of `free_call`."""


class Shop(Actor[Price | Plain]):
    @handler
    def price(self, message: Price | Plain) -> int:
        return 1


@program
def buy() -> Do[int]:
    return (yield from pure(1))


SHOP: ActorRef[Any] = ActorRef.at("/shop")

IN_NEITHER: list[tuple[Any, str]] = [
    (buy, "buy is a program, .* give answers for the steps in it"),
    (Shop.price, "Shop.price is a handler"),
    (free_now, "free_now only builds an operation"),
    (Price | Plain, "is a union"),
    (Message[int], "has type arguments"),
    (Shop, "Shop is an actor"),
    (SHOP, "is an actor"),
    (buy(), "operation"),
    (free_ask(SHOP, Price()).timeout(1), "operation"),
    (Operation, "operation"),
    (free_patched("new"), "operation"),
]

ONLY_IN_A_DRY_RUN: list[tuple[Any, str]] = [
    (Price, "Price is a message; spawn a fake actor"),
    (Price(), "is a message; spawn a fake actor"),
    (Rate, "Rate is an effect; wrap the program in handle"),
    (Rate(), "is an effect"),
    (perform(Rate()), "is an effect"),
    (Ask, "Ask is an operation or a program; wrap the program in handle"),
    (free_ask(SHOP, Price()), "is an operation"),
    (free_call(len, "tea"), "is a call; give its function"),
    (free_wait_for_signal("approved"), "sim.signal"),
    ("approved", "sim.signal"),
    (topic("prices", int), "is a topic; publish"),
]


@pytest.mark.parametrize(("key", "text"), IN_NEITHER + ONLY_IN_A_DRY_RUN)
def test_the_simulator_refuses_what_is_no_function_of_a_call(key: Any, text: str) -> None:
    def scenario(sim: Simulation) -> None:
        sim.answer(key, 90)

    with pytest.raises(TypeError, match=f"^sim.answer: .*{text}"):
        simulation(scenario)


@pytest.mark.parametrize(("key", "text"), IN_NEITHER)
def test_a_dry_run_refuses_what_matches_no_operation(key: Any, text: str) -> None:
    with pytest.raises(TypeError) as caught:
        dry(pure(1), {key: 90})
    assert str(caught.value).startswith("dry_run: the key ")
    assert text.split(",", maxsplit=1)[0] in str(caught.value).replace(" in answers", "")


def test_a_dry_run_takes_the_other_keys() -> None:
    assert dry(pure(1), {key: 90 for key, _ in ONLY_IN_A_DRY_RUN}) == 1


@pytest.mark.parametrize(
    "key", [free_ask_stream(SHOP, Price()), AskStream, free_ask(SHOP, Price()), Ask]
)
def test_a_streamed_ask_takes_its_own_keys_and_those_of_an_ask(key: Any) -> None:
    flow = free_ask_stream(SHOP, Price()).bind(lambda prices: prices.to_list())
    assert dry(flow, {key: [90]}) == [90]


def test_a_plain_class_is_refused_when_it_turns_out_to_be_a_message() -> None:
    def scenario(sim: Simulation) -> None:
        shop = sim.spawn(Shop)
        sim.answer(Plain, 90)
        assert sim.run(free_ask(shop, Plain())) == 90

    with pytest.raises(TypeError, match=r"Plain is the class of Plain\(\), a message; spawn a"):
        simulation(scenario)


def test_a_plain_class_that_is_called_is_answered_and_may_be_sent() -> None:
    def scenario(sim: Simulation) -> object:
        shop = sim.spawn(Shop)
        fake = Plain()
        sim.answer(Plain, fake)
        assert sim.run(free_call(Plain)) is fake
        return sim.run(free_ask(shop, fake))

    assert simulation(scenario) == 1
