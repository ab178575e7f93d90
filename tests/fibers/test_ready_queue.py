"""`move_to_front` changes the order only for a fiber that was just woken behind others."""

from contextvars import Context
from typing import Any

import pytest

from effactor_interpreters.fibers.outcomes import FUEL
from effactor_interpreters.fibers.synchronous import VirtualOwner


class NamedFiber:
    def __init__(self, name: str, turns: list[str]) -> None:
        self._name = name
        self._turns = turns
        self.context = Context()

    def turn(self) -> None:
        self._turns.append(self._name)


def turns_after(script: str) -> str:
    """A small letter wakes that fiber, and a capital moves it to the front."""
    turns: list[str] = []
    fibers: dict[str, Any] = {name: NamedFiber(name, turns) for name in "abc"}
    owner = VirtualOwner()
    for letter in script:
        action = owner.wake if letter.islower() else owner.move_to_front
        action(fibers[letter.lower()])
    owner.run_ready()
    return "".join(turns)


@pytest.mark.parametrize(
    ("script", "turns"), [("abcC", "cab"), ("abcB", "abc"), ("abC", "ab"), ("A", "")]
)
def test_only_the_fiber_that_was_woken_last_moves(script: str, turns: str) -> None:
    assert turns_after(script) == turns


def test_a_fiber_that_is_alone_does_not_count_as_overtaken() -> None:
    assert turns_after("a" + "A" * FUEL + "bB") == "ba"
