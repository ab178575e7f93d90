"""An error mentions durable runs only in a process that has created a `Durable`."""

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from effactor import Actor, ActorSystem, Do, actormethod, free_call, program, pure, recurs
from effactor._internal import durable_advice
from effactor._internal.predicates import holds
from effactor.durable import Durable
from effactor.flow import pure as flow_of
from effactor.interpreters import simulate
from effactor.streams import stream_of


class Seat(Actor):
    @actormethod
    def take(self) -> bool:
        return True


async def is_allowed(_: object) -> bool:
    return True


def forgotten_step() -> None:
    @program
    def buy() -> Do[None]:
        free_call(print)
        yield from pure(None)


def forgotten_message() -> None:
    @program
    def buy() -> Do[None]:
        Seat.take()
        yield from pure(None)


def message_as_condition() -> None:
    bool(Seat.take())


def run(workflow: Any) -> None:
    error = simulate(workflow).error
    assert error is not None
    raise error


def used_iterator() -> None:
    @program
    def send(rows: Iterator[int]) -> Do[None]:
        yield from free_call(str, next(rows))

    run(send(iter([1, 2])).repeat(recurs(1)))


def async_filter() -> None:
    run(stream_of([1]).filter(lambda item: is_allowed(item)).for_each(pure))  # noqa: PLW0108


def async_take_while() -> None:
    run(stream_of([1]).take_while(lambda item: is_allowed(item)).for_each(pure))  # noqa: PLW0108


def async_schedule() -> None:
    run(pure(1).repeat(recurs(1).while_(lambda item: is_allowed(item))))  # noqa: PLW0108


def zip_of_a_triple() -> None:
    run(flow_of(str).zip(flow_of(str)).to_program((1, 2, 3)))


@pytest.mark.parametrize(
    "mistake",
    [
        forgotten_step,
        forgotten_message,
        message_as_condition,
        used_iterator,
        async_filter,
        async_take_while,
        async_schedule,
        zip_of_a_triple,
    ],
)
def test_only_a_process_with_a_durable_is_told_of_unfinished_runs(
    mistake: Callable[[], None], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(durable_advice, "_has_durable", False)
    with pytest.raises((TypeError, RuntimeError)) as beginners:
        mistake()
    assert "durable run" not in str(beginners.value)
    assert "free_patched" not in str(beginners.value)

    Durable(ActorSystem(), tmp_path / "runs.db", [])
    with pytest.raises(beginners.type, match="unfinished durable run"):
        mistake()


def test_an_error_without_advice_for_durable_runs_keeps_its_end(tmp_path: Path) -> None:
    Durable(ActorSystem(), tmp_path / "runs.db", [])
    with pytest.raises(TypeError, match=r"; await it in the handler$"):
        holds("match", is_allowed(1), "await it in the handler")
