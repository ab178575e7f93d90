"""`check_laws` runs the definitions of `returns`, and notices a broken law."""

from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import strategies as st

from effactor import Actor, Program, fail, free_ask, free_call, pure
from effactor.testing import check_laws

AnyProgram = Program[Any, Any, Any]


class Till(Actor[str]):
    def on_receive(self, message: str) -> int:
        return int(message)


@pytest.mark.search
def test_all_17_laws_of_returns_hold() -> None:
    names = check_laws(max_examples=5)
    assert len(set(names)) == 17
    assert "ContainerN.left_identity_law" in names


@pytest.mark.search
def test_they_hold_for_programs_that_ask_actors_and_fail_with_exceptions() -> None:
    asks = st.sampled_from(["1", "one"]).map(lambda amount: free_ask(Till, amount))
    assert len(check_laws(asks, max_examples=3)) == 17


def map_that_runs_twice(self: AnyProgram, function: Callable[[Any], Any]) -> AnyProgram:
    return self.then(self).bind(lambda value: pure(function(value)))


def lash_that_also_gets_results(self: AnyProgram, function: Callable[[Any], Any]) -> AnyProgram:
    return self.bind(fail).recover_with(function)


def swap_that_loses_the_result(self: AnyProgram) -> AnyProgram:
    return self.bind(lambda _: fail(None))


@pytest.mark.campaign
@pytest.mark.parametrize(
    ("method", "broken", "law"),
    [
        ("map", map_that_runs_twice, "MappableN.identity_law"),
        ("lash", lash_that_also_gets_results, "FailableN.lash_short_circuit_law"),
        ("swap", swap_that_loses_the_result, "SwappableN.double_swap_law"),
    ],
)
def test_a_broken_method_breaks_its_law(
    method: str, broken: object, law: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Program, method, broken)
    with pytest.raises(AssertionError, match=r"performs .* and ends with") as raised:
        check_laws(st.just(free_call(abs, -100)), max_examples=3)
    assert f"the law {law} does not hold" in raised.value.__notes__


def test_wrong_arguments_are_refused() -> None:
    untyped: Any = check_laws
    with pytest.raises(TypeError, match="programs must be a Hypothesis strategy"):
        untyped([pure(1)])
    with pytest.raises(TypeError, match="programs must be a Program"):
        untyped(st.just(1))
    with pytest.raises(ValueError, match="max_examples"):
        untyped(max_examples=0)
