"""The search lets a timeout of any length expire if a `retry` will handle it, and no other."""

import asyncio
import time
from collections.abc import Callable
from typing import Any, Final, override

import pytest

from effactor import (
    Actor,
    ActorRef,
    AskTimeout,
    Do,
    Program,
    catch,
    exponential,
    free_ask,
    free_call,
    free_sleep,
    gather,
    program,
    pure,
    race,
    recurs,
    spaced,
)
from effactor.errors import Timeout
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, replay

pytestmark = pytest.mark.search

AnyProgram = Program[Any, Any]
CardRef = ActorRef[str]


class Card(Actor[str]):
    def __init__(self) -> None:
        self.paid: list[str] = []

    @override
    def on_receive(self, message: str) -> None:
        self.paid.append(message)


class Slow(Actor[float]):
    @override
    async def on_receive(self, message: float) -> None:
        await asyncio.sleep(message)


def charge(card: CardRef, timeout: float | None = 5) -> AnyProgram:
    return free_ask(card, "order", timeout=timeout)


@program
def charge_in_block(card: CardRef) -> Do[None, Any]:
    yield from charge(card)


@program
def charge_or_forget(card: CardRef) -> Do[None, Any]:
    try:
        yield from charge(card)
    except AskTimeout:
        yield from free_ask(card, "order")


def charges_of(make: Callable[[CardRef], AnyProgram], **options: Any) -> set[int]:
    """Return how often the card is charged in the runs of a search, which must all succeed."""
    counts: set[int] = set()

    def scenario(sim: Simulation) -> None:
        card = sim.spawn(Card)
        sim.run(make(card))
        counts.add(len(sim.actor(card).paid))

    verdict = explore(scenario, 60, **options)
    assert verdict.ok, verdict
    return counts


def is_timeout(error: object) -> bool:
    return isinstance(error, TimeoutError)


RETRIED: Final[dict[str, tuple[Callable[[CardRef], AnyProgram], int]]] = {
    "the timeout of an ask": (lambda card: charge(card).retry(1), 2),
    "the timeout of a program": (lambda card: charge(card, None).timeout(5).retry(1), 2),
    "a timeout of a year": (lambda card: charge(card, 3e7).retry(1), 2),
    "two further attempts": (lambda card: charge(card).retry(2), 3),
    "a schedule without an end": (lambda card: charge(card).retry(spaced(2)), 4),
    "a backoff": (lambda card: charge(card).retry(exponential(3, jitter=0.5) & recurs(1)), 2),
    "a class": (lambda card: charge(card).retry(1, on=AskTimeout), 2),
    "a condition": (lambda card: charge(card).retry(recurs(1).while_(is_timeout)), 2),
    "a limit of time": (lambda card: charge(card).retry(spaced(1).up_to(7)), 2),
    "a limit of time beside another timer": (
        lambda card: race(charge(card).retry(spaced(1).up_to(7)), free_sleep(99)),
        2,
    ),
    "a do-block": (lambda card: charge_in_block(card).retry(1), 2),
    "a converted error": (lambda card: charge(card).alt(str).retry(1), 2),
    "a catch of something else": (lambda card: catch(KeyError)(pure)(charge(card)).retry(1), 2),
    "a branch": (lambda card: gather([charge(card), pure(1)]).retry(1), 2),
    "nested retries": (lambda card: charge(card).retry(1).retry(1), 4),
    "only the outer retry": (lambda card: charge(card).retry(5, on=KeyError).retry(1), 2),
    "the shorter of two timeouts": (lambda card: charge(card, 9).timeout(5).retry(1), 2),
    "two equal timeouts": (lambda card: charge(card).timeout(5).retry(1), 2),
    "a timeout with room for one retry": (lambda card: charge(card).retry(3).timeout(8), 2),
}

NOT_RETRIED: Final[dict[str, Callable[[CardRef], AnyProgram]]] = {
    "no retry": charge,
    "no further attempt": lambda card: charge(card).retry(0),
    "another class": lambda card: charge(card).retry(1, on=Timeout),
    "a false condition": lambda card: charge(card).retry(recurs(1).while_(lambda _: False)),
    "a schedule that ends earlier": lambda card: charge(card).retry(spaced(1).up_to(4)),
    "a timeout around the retry": lambda card: charge(card, None).retry(1).timeout(5),
    "a shorter timeout around the retry": lambda card: charge(card).retry(1).timeout(3),
    "no time for the backoff": lambda card: charge(card).retry(spaced(4)).timeout(8),
    "a fallback": lambda card: charge(card).lash(lambda _: charge(card)).retry(1),
    "a fallback in a do-block": lambda card: charge_or_forget(card).retry(1),
    "a defect": lambda card: charge(card).or_defect().retry(1),
    "an earlier timeout within": lambda card: charge(card).timeout(9).retry(1, on=Timeout),
}


@pytest.mark.parametrize("name", RETRIED)
def test_each_attempt_but_the_last_may_time_out(name: str) -> None:
    make, most = RETRIED[name]
    assert charges_of(make) == set(range(1, most + 1))


@pytest.mark.parametrize("name", NOT_RETRIED)
def test_a_timeout_that_no_retry_handles_does_not_expire(name: str) -> None:
    assert charges_of(NOT_RETRIED[name]) == {1}


def test_no_run_is_spent_on_a_retry_that_an_enclosing_timeout_would_cut_off() -> None:
    runs: list[str] = []

    def scenario(sim: Simulation) -> None:
        runs.append("begins")
        sim.run(NOT_RETRIED["no time for the backoff"](sim.spawn(Card)))
        runs.append("ends")

    assert explore(scenario, 60).ok
    assert runs.count("ends") == runs.count("begins")


def test_no_timeout_is_forced_with_a_max_delay_of_zero() -> None:
    assert charges_of(lambda card: charge(card).retry(1), max_delay=0) == {1}


@pytest.mark.parametrize("strategy", ["random", "pos", "deviations", "exhaustive"])
@pytest.mark.parametrize("order", ["any", "asyncio"])
def test_each_strategy_forces_timeouts(strategy: str, order: str) -> None:
    assert charges_of(lambda card: charge(card).retry(1), strategy=strategy, order=order) == {1, 2}


@pytest.mark.parametrize("timeout", [0.6, 1, 1.5])
def test_max_delay_and_a_forced_timeout_do_not_use_up_the_attempts(timeout: float) -> None:
    assert charges_of(lambda card: charge(card, timeout).retry(1)) == {1, 2}


def test_a_fault_and_a_forced_timeout_do_not_use_up_the_attempts() -> None:
    assert charges_of(lambda card: charge(card).retry(1), faults=Faults(drop=True)) == {1, 2}


def pays_once(sim: Simulation) -> None:
    card = sim.spawn(Card)
    sim.run(charge(card).retry(1))
    assert len(sim.actor(card).paid) == 1


def test_the_token_of_a_double_charge_replays() -> None:
    failure = explore(pays_once).failure
    assert failure is not None
    assert isinstance(replay(pays_once, failure.token).error, AssertionError)


def test_the_report_names_its_assumption() -> None:
    assert "max_delay=0 turns that off" in str(explore(pays_once))


def test_a_call_may_time_out_after_it_has_had_its_effect() -> None:
    def scenario(sim: Simulation) -> None:
        paid: list[str] = []

        async def pay() -> None:
            paid.append("order")
            await asyncio.sleep(0.1)

        sim.run(free_call(pay).timeout(30).retry(1))
        assert len(paid) == 1

    assert not explore(scenario, 30).ok


def test_a_handler_may_retry() -> None:
    class Shop(Actor[CardRef]):
        @override
        def on_receive(self, message: CardRef) -> AnyProgram:
            return charge(message, None).timeout(5).retry(1)

    def scenario(sim: Simulation) -> None:
        card = sim.spawn(Card)
        sim.run(free_ask(sim.spawn(Shop), card, timeout=2))
        assert len(sim.actor(card).paid) == 1

    failure = explore(scenario, 60).failure
    assert failure is not None
    assert isinstance(failure.error, AssertionError)


def test_a_shorter_timeout_beside_the_retry_neither_fires_nor_hides_the_bug() -> None:
    def both(card: CardRef) -> AnyProgram:
        return gather([charge(card).retry(1), free_call(asyncio.sleep, 0.5).timeout(3)])

    assert charges_of(both) == {1, 2}


def test_a_backoff_fires_no_timeout_of_an_asker() -> None:
    class Shop(Actor[CardRef]):
        @override
        def on_receive(self, message: CardRef) -> AnyProgram:
            return charge(message).retry(spaced(3) & recurs(1))

    def scenario(sim: Simulation) -> None:
        sim.run(free_ask(sim.spawn(Shop), sim.spawn(Card), timeout=2))

    assert explore(scenario, 40).ok


def test_the_last_attempt_does_not_time_out_behind_the_first() -> None:
    def scenario(sim: Simulation) -> None:
        slow = sim.spawn(Slow)
        sim.run(race(free_ask(slow, 3.0, timeout=5).retry(1), free_sleep(99)))

    assert explore(scenario, 40).ok


def test_a_test_that_sleeps_does_not_wake_during_the_backoff() -> None:
    async def scenario(sim: Simulation) -> None:
        card = await sim.system.spawn(Card)
        paying = asyncio.ensure_future(sim.system.run_free(charge(card).retry(spaced(3))))
        await asyncio.sleep(2)
        assert paying.done()

    verdict = explore(scenario, 40)
    assert verdict.ok, verdict
    assert not verdict.allowed  # no run was wasted on a timeout that it had to take back


def test_a_fake_that_fails_once_keeps_its_second_attempt() -> None:
    def scenario(sim: Simulation) -> None:
        errors = [ConnectionError()]

        async def pay() -> None:
            await asyncio.sleep(0.1)
            if errors:
                raise errors.pop()

        sim.run(free_call(pay).timeout(5).retry(1, on=(Timeout, ConnectionError)))

    assert explore(scenario, 40).ok


def test_the_clock_shows_that_the_timeout_has_passed() -> None:
    gaps: set[float] = set()

    def scenario(sim: Simulation) -> None:
        times: list[float] = []

        async def pay() -> None:
            times.append(time.monotonic())
            await asyncio.sleep(0.1)

        sim.run(free_call(pay).timeout(5).retry(1))
        gaps.add(times[-1] - times[0])

    assert explore(scenario, 20).ok
    assert gaps == {0, 5}


def test_one_careless_ask_among_many_is_found() -> None:
    def scenario(sim: Simulation) -> None:
        cards = [sim.spawn(Card) for _ in range(6)]

        @program
        def shop(card: CardRef) -> Do[None, Any]:
            for number in range(12):
                yield from free_ask(card, f"order {number}", timeout=5).retry(1)

        sim.run_all([shop(card) for card in cards])
        assert sim.actor(cards[4]).paid.count("order 9") == 1

    assert not explore(scenario, 20).ok


@pytest.mark.parametrize("max_delay", [0, 1])
@pytest.mark.parametrize("strategy", ["portfolio", "deviations(1)", "exhaustive"])
@pytest.mark.parametrize("retries", [0, 1])
def test_a_verdict_with_a_timer_out_of_reach_does_not_say_all_schedules(
    retries: int, strategy: str, max_delay: float
) -> None:
    def scenario(sim: Simulation) -> None:
        card = sim.spawn(Card)
        sim.run_all([charge(card).retry(retries), free_ask(card, "other")])

    verdict = explore(scenario, 100, strategy=strategy, max_delay=max_delay)
    assert verdict.out_of_reach
    assert not verdict.exhausted
    assert "all schedules" not in str(verdict)
