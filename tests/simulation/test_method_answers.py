"""An answer for a method of a class applies to every instance, in both interpreters."""

from collections.abc import Callable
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
