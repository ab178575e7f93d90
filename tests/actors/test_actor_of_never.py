"""`Actor[Never]` is an actor without messages."""

from typing import Any, Never, NoReturn, TypeVar

import pytest

from effactor import Actor, ActorSystem, handler
from effactor.actors import Terminated
from effactor.errors import Unhandled
from effactor.topics import topic

M = TypeVar("M")


async def test_it_runs_and_handles_no_message(system: ActorSystem) -> None:
    class Supervisor(Actor[Never]):
        @handler
        def child_ended(self, message: Terminated) -> None:
            pass

    ref: Any = await system.spawn(Supervisor)
    with pytest.raises(Unhandled):
        await ref.ask("hello")


def test_never_adds_no_message_to_those_of_a_generic_base() -> None:
    class Base(Actor[M | int]):
        @handler
        def number(self, message: int) -> None:
            pass

    class Numbers(Base[NoReturn]):
        pass

    assert issubclass(Numbers, Actor)


def test_a_handler_of_a_message_is_refused() -> None:
    with pytest.raises(TypeError, match=r"Actor\[Never\] does not declare; write Actor\[int\]"):

        class Supervisor(Actor[Never]):  # pyright: ignore[reportUnusedClass]
            @handler
            def number(self, message: int) -> None:
                pass


def test_a_topic_still_needs_messages() -> None:
    nothing: Any = Never
    with pytest.raises(TypeError, match="is not a message class"):
        topic("nothing", nothing)
