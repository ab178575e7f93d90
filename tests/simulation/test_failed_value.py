"""A failed simulation has no value, and its error explains itself."""

from dataclasses import dataclass, make_dataclass
from traceback import extract_tb
from unittest import mock

import pytest

from effactor import Actor, free_ask, free_tell, handler
from effactor.interpreters import explore, simulate


def divide() -> float:
    return 1 / 0


def test_the_value_of_a_failed_run_raises_its_error() -> None:
    run = simulate(divide)
    depths = []
    for _ in range(2):
        with pytest.raises(ZeroDivisionError) as raised:
            _ = run.value
        assert raised.value is run.error
        assert extract_tb(raised.tb)[-1].name == "divide"
        depths.append(len(extract_tb(raised.tb)))
    assert depths[0] == depths[1]


def test_a_failed_run_can_be_printed() -> None:
    run = simulate(divide)
    assert not run.ok
    assert run.digest
    for text in str(run), *run._repr_mimebundle_().values():
        assert "ZeroDivisionError" in text


@dataclass(frozen=True)
class Add:
    amount: int


class Counter(Actor[Add]):
    @handler(when=lambda _, message: message.amount > 0)
    def add(self, message: Add) -> None: ...

    def on_stopped(self) -> None: ...


@pytest.mark.parametrize("send", [free_ask, free_tell])
def test_the_error_says_that_a_message_class_was_defined_again(send) -> None:
    def error_for(message: object) -> BaseException:
        return simulate(lambda sim: sim.run(send(sim.spawn(Counter), message))).error

    again = make_dataclass("Add", ["amount"], frozen=True)
    assert "if Add was defined again" in str(error_for(again(1)))
    assert "defined again" not in str(error_for(Add(0))), "only the guard has refused it"


def test_a_hook_that_fails_in_the_final_stop_is_told_that_patches_have_ended() -> None:
    class Session(Counter):
        def on_stopped(self) -> None:
            divide()

    patched = mock.patch.dict(globals(), divide=int)
    report = str(explore(patched(lambda sim: sim.spawn(Session)), 1))
    assert "with blocks and patches" in " ".join(report.split())
    assert "fixture" in report
    with patched:
        assert explore(lambda sim: sim.spawn(Session), 1).ok
