"""What the id of a run in memory stands for, if parts of its call cannot be stored."""

import asyncio
import gc
import weakref
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, override

import pytest

from effactor import (
    ActorSystem,
    Do,
    free_call,
    free_run_child,
    free_sleep,
    free_start,
    program,
)
from effactor.programs import provide
from effactor_interpreters.runtime.system import runs_in_memory


class Session:
    def send(self, *_values: object) -> None:
        pass


class Order:
    def __init__(self, customer: str) -> None:
        self.customer = customer

    @override
    def __eq__(self, other: object) -> bool:
        return isinstance(other, Order) and self.customer == other.customer

    @override
    def __hash__(self) -> int:
        return hash(self.customer)


class Matrix:
    @override
    def __eq__(self, other: object) -> bool:
        raise ArithmeticError("the truth of a matrix is ambiguous")

    @override
    def __hash__(self) -> int:
        return 0


@dataclass
class Parcel:
    content: object


@program
def ship(number: int = 0, request: object = None, **options: object) -> Do[int]:
    yield from free_sleep(0)
    return number


def nested(value: object) -> object:
    for _ in range(300):
        value = [value]
    return value


PLACES: dict[str, Callable[[object], object]] = {
    "alone": lambda part: part,
    "in a dataclass": Parcel,
    "after an equal part": lambda part: [Order("cy"), part],
    "as a key": lambda part: {part: 1},
    "in a set": lambda part: {part, Order("cy")},
    "in an error": KeyError,
    "far down": nested,
}


@pytest.mark.parametrize("place", PLACES)
async def test_a_part_that_cannot_be_stored_is_compared_by_equality(
    system: ActorSystem, place: str
) -> None:
    around = PLACES[place]
    for _ in range(2):
        assert await system.runs.run(ship(1, around(Order("ann"))), id="r") == 1
    with pytest.raises(ValueError, match="the id 'r' belongs to ship with other arg") as raised:
        await system.runs.start(ship(1, around(Order("bob"))), id="r")
    assert "bob" not in str(raised.value)


async def test_the_order_of_keywords_and_of_keys_does_not_matter(system: ActorSystem) -> None:
    ann = Order("ann")
    bob = Order("bob")
    await system.runs.start(ship(1, {ann: 0, bob: 0}, to=ann, by=bob), id="r")
    await system.runs.start(ship(1, {bob: 0, ann: 0}, by=bob, to=ann), id="r")
    with pytest.raises(ValueError, match="the argument 'options'"):
        await system.runs.start(ship(1, {ann: 0, bob: 0}, by=ann, to=bob), id="r")


@pytest.mark.parametrize("make", [Session, lambda: Session().send, lambda: lambda: 0])
async def test_the_error_about_a_new_session_names_its_argument_and_provide(
    system: ActorSystem, make: Callable[[], object]
) -> None:
    session = make()
    for _ in range(2):
        await system.runs.run(ship(1, session), id="r")
    expected = r"in the argument 'request' is not equal .* with provide\(...\)"
    with pytest.raises(ValueError, match=f"^start: .*{expected}"):
        await system.runs.start(ship(1, make()), id="r")
    with pytest.raises(ValueError, match=f"^free_start: .*{expected}"):
        await system.run_free(free_start(ship(1, make()), id="r"))


async def test_a_repetition_may_provide_a_new_session_but_no_other_value(
    system: ActorSystem,
) -> None:
    for _ in range(2):
        assert await system.runs.run(provide(Session())(ship(1)), id="session") == 1
        assert await system.runs.run(provide(Session())(ship(2).timeout(9)), id="timeout") == 2
        assert await system.runs.run(provide(Order("ann"))(ship(3)), id="value") == 3
    with pytest.raises(ValueError, match="other effect handlers"):
        await system.runs.start(provide(Order("bob"))(ship(3)), id="value")


async def test_the_id_of_a_child_stands_for_its_request(system: ActorSystem) -> None:
    await system.runs.run(free_run_child(ship(1, Order("ann")), id="child"), id="parent")
    assert await system.runs.run(ship(1, Order("ann")), id="child") == 1
    with pytest.raises(ValueError, match="the argument 'request'"):
        await system.runs.start(ship(1, Order("bob")), id="child")


PROGRAMS: dict[str, Callable[[Any], Any]] = {
    "a call": lambda part: ship(1, part),
    "a call with a timeout": lambda part: ship(1, request=part).timeout(9),
    "a field": lambda part: ship(1, Parcel([part])),
    "a service": lambda part: provide(part)(ship(1)),
}


@pytest.mark.parametrize("kind", PROGRAMS)
async def test_an_equality_that_raises_means_different(system: ActorSystem, kind: str) -> None:
    matrix = Matrix()
    for _ in range(2):
        await system.runs.run(PROGRAMS[kind](matrix), id="r")
    with pytest.raises(ValueError, match="the id 'r' belongs to"):
        await system.runs.start(PROGRAMS[kind](Matrix()), id="r")


def sending(session: Session) -> object:
    return free_call(session.send, 1)


@pytest.mark.parametrize("make", [*PROGRAMS.values(), sending])
def test_an_ended_run_does_not_keep_its_session_alive(make: Callable[[Any], Any]) -> None:
    async def main() -> None:
        async with ActorSystem() as system:
            session = Session()
            reference = weakref.ref(session)
            await system.runs.run(make(session), id="r")
            await system.runs.run(make(session), id="r")
            del session
            await asyncio.sleep(0)
            gc.collect()
            assert reference() is None

    asyncio.run(main())


async def test_a_session_that_is_gone_equals_no_other(system: ActorSystem) -> None:
    await system.runs.run(ship(1, Session()), id="r")
    gc.collect(0)
    with pytest.raises(ValueError, match="the Session in the argument 'request'"):
        await system.runs.start(ship(1, Session()), id="r")


def test_an_ended_run_with_a_generated_id_does_not_keep_its_request_alive() -> None:
    async def main() -> None:
        async with ActorSystem() as system:
            order = Order("ann")
            reference = weakref.ref(order)
            await system.runs.result(await system.run_free(free_start(ship(1, order))))
            del order
            await asyncio.sleep(0)
            gc.collect()
            assert reference() is None

    asyncio.run(main())


async def test_runs_with_generated_ids_push_out_only_each_other(
    system: ActorSystem, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(runs_in_memory, "REMEMBERED_RUNS", 3)
    await system.runs.run(free_run_child(ship(1), id="child"), id="parent")
    await system.runs.result(await system.run_free(free_start(ship(1), id="started")))
    generated: list[str] = []
    for number in range(4):
        generated.append(await system.run_free(free_start(ship(number))))
        await system.runs.result(generated[-1])
    for run in "parent", "child", "started", generated[1]:
        assert await system.runs.result(run) == 1
    with pytest.raises(LookupError):
        await system.runs.result(generated[0])


async def test_the_error_names_a_new_session_also_under_a_timeout(system: ActorSystem) -> None:
    session = Session()
    for _ in range(2):
        await system.runs.run(ship(1, session, by=session).timeout(9), id="r")
    for place, call in (
        ("the argument 'request'", ship(1, Session(), by=session)),
        ("its arguments", ship(1, session, by=Session())),
    ):
        with pytest.raises(ValueError, match=rf"the Session in {place} .* provide\("):
            await system.runs.start(call.timeout(9), id="r")
