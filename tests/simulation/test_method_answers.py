"""An answer for a method of a class applies to every instance, in both interpreters."""

from collections.abc import Callable
from functools import partial
from typing import Any

import pytest

from effactor import Succeeded, free_call
from effactor.interpreters import Simulation, dry_run, simulate


class Payments:
    async def charge(self, amount: int) -> str:
        return "real"

    @classmethod
    def connect(cls, port: int) -> str:
        return "real"


class Inherits(Payments):
    pass


class Overrides(Payments):
    async def charge(self, amount: int) -> str:
        return "real"


SPECIAL = Payments()
ANSWERS: dict[Any, Any] = {
    Payments.charge: "charged {}".format,
    SPECIAL.charge: "special",
    Payments.connect: "connected",
    str.zfill: "built in",
}


@pytest.mark.parametrize(
    ("method", "expected"),
    [
        (Payments().charge, "charged 5"),
        (Inherits().charge, "charged 5"),
        (Overrides().charge, "charged 5"),
        (SPECIAL.charge, "special"),
        (Inherits.connect, "connected"),
        (Inherits().connect, "connected"),
        ("1".zfill, "built in"),
    ],
    ids=["instance", "inherited", "overridden", "one", "class", "class by instance", "built in"],
)
def test_the_nearest_answer_is_used(method: Callable[[int], Any], expected: str) -> None:
    def scenario(sim: Simulation) -> Any:
        for function, answer in ANSWERS.items():
            sim.answer(function, answer)
        return sim.run(free_call(method, 5))

    assert simulate(scenario).value == expected
    assert dry_run(free_call(method, 5), answers=ANSWERS).outcome == Succeeded(expected)


def test_an_answer_for_a_method_applies_to_a_partial_and_to_a_callable_object() -> None:
    class Bank:
        def charge(self, cents: int) -> str:
            return f"really charged {cents}"

        def __call__(self) -> str:
            return "really called"

    def scenario(sim: Simulation) -> list[str]:
        sim.answer(Bank.charge, "charged")
        sim.answer(Bank.__call__, "called")
        return sim.run_all([free_call(partial(Bank().charge, 5)), free_call(Bank())])

    assert simulate(scenario).value == ["charged", "called"]
