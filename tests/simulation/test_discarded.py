"""A program that a statement builds and discards is reported in simulations."""

# The statements below are wrong on purpose.
# mypy: disable-error-code="unused-awaitable"
# pyright: reportUnusedCallResult=false

import linecache
import warnings
from collections.abc import Callable
from typing import Any

from provoked import forgets_yield_from

from effactor import Actor, ActorRef, Do, Program, free_ask, free_sleep, free_tell, program, pure
from effactor.interpreters import Simulation, dry_run, explore
from effactor.programs._structure import on_build

with forgets_yield_from():

    class Bank(Actor[str]):
        def on_receive(self, message: str) -> None:
            if message == "forget":
                free_sleep(1)


@program
def pay(bank: ActorRef[str]) -> Do[None, Any]:
    yield from free_ask(bank, "pay")


def warned_lines(block: Callable[[ActorRef[str]], Program[Any, Any]]) -> list[str]:
    def scenario(sim: Simulation) -> None:
        bank = sim.spawn(Bank)
        sim.run_all([block(bank), block(bank)])
        sim.run(pure(0).map(pure).bind(lambda inner: inner))

    with warnings.catch_warnings(record=True) as seen:
        warnings.simplefilter("always")
        assert explore(scenario, 5).ok
    for each in seen:
        assert each.category is RuntimeWarning
        assert f'test_discarded.py:{each.lineno} that is never run: write "y' in str(each.message)
    return [linecache.getline(each.filename, each.lineno).strip() for each in seen]


def test_each_line_that_discards_a_program_is_reported_once() -> None:
    with forgets_yield_from():

        @program
        def forgets(bank: ActorRef[str]) -> Do[None, Any]:
            free_tell(bank, "refund")
            for _ in range(2):
                pay(bank)
            try:
                raise ValueError
            except ValueError:
                bank.free_tell("refund")
            pay(bank).timeout(1)
            yield from free_ask(bank, "forget")

    assert warned_lines(forgets) == [
        'free_tell(bank, "refund")',
        "pay(bank)",
        'bank.free_tell("refund")',
        "pay(bank).timeout(1)",
        "free_sleep(1)",
    ]
    assert on_build.get() is None, "a live system would pay for it"


def test_a_program_that_is_stored_passed_on_or_not_chosen_is_not_reported() -> None:
    @program
    def keeps(bank: ActorRef[str]) -> Do[None, Any]:
        stored = [pay(bank), pay(bank)]
        stored.append(pay(bank))
        stored.pop()
        stored.clear()
        id(pay(bank))
        dry_run(free_sleep(1))
        chosen, _other = pay(bank), pay(bank)
        yield from chosen.lash(lambda _: pay(bank))
        yield from (yield from pure(0).map(pure))
        for each in [pay(bank), pay(bank)]:
            yield from each
            break
        untyped: Any = pay(bank)
        assert (yield untyped) is None  # it runs, as with `yield from`

    assert warned_lines(keeps) == []


def test_a_program_that_c_code_has_stored_is_not_reported_after_it_has_run() -> None:
    @program
    def collects(bank: ActorRef[str]) -> Do[None, Any]:
        steps: list[Program[Any, Any]] = []
        steps.extend(map(bank.free_ask, ["pay"]))
        yield from steps[0]

    def scenario(sim: Simulation) -> None:
        sim.run(collects(sim.spawn(Bank)))

    with warnings.catch_warnings():
        warnings.simplefilter("error")
        assert explore(scenario, 1).ok
