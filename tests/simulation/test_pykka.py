"""An application of Pykka runs in the simulator as it is."""

from collections.abc import Callable
from importlib import import_module
from typing import Any

import pytest

from effactor.interpreters import explore, replay

pytestmark = pytest.mark.process  # for the group `libraries`


def two_buyers(*, is_fixed: bool) -> Callable[[], None]:
    """Return a scenario in which two buyers want the last item."""
    pykka: Any = import_module("pykka")

    class Stock(pykka.ThreadingActor):  # type: ignore[misc]  # imported by its name
        left = 1

        def take(self) -> None:
            self.left -= 1

        def take_if_left(self) -> None:
            if self.left:
                self.take()

    class Buyer(pykka.ThreadingActor):  # type: ignore[misc]  # imported by its name
        def buy(self, stock: Any) -> None:
            if is_fixed:
                stock.take_if_left().get()
            elif stock.left.get():
                stock.take().get()

    def scenario() -> None:
        try:
            stock = Stock.start().proxy()
            buyers = [Buyer.start().proxy() for _ in range(2)]
            pykka.get_all([buyer.buy(stock) for buyer in buyers])
            left = stock.left.get()
        finally:
            pykka.ActorRegistry.stop_all()
        assert left == 0

    return scenario


def test_a_race_of_pykka_actors_is_found_and_replays() -> None:
    scenario = two_buyers(is_fixed=False)
    failure = explore(scenario, 50).failure
    assert failure is not None
    assert isinstance(failure.error, AssertionError)
    run = replay(scenario, failure.token)
    assert isinstance(run.error, AssertionError)
    assert replay(scenario, failure.token).digest == run.digest


def test_the_report_names_the_actors_without_the_counter_of_pykka() -> None:
    scenario = two_buyers(is_fixed=False)
    failure = explore(scenario, 50).failure
    assert failure is not None
    report = failure.explain()
    assert "the thread Buyer#1" in report
    assert "the thread Buyer#2" in report
    assert "_actor_loop" not in report


def test_the_fix_of_that_race_passes() -> None:
    verdict = explore(two_buyers(is_fixed=True), 50)
    assert verdict.ok
    assert verdict.runs > 1
