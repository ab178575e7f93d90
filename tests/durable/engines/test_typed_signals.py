"""A signal with a declared type means the same in every interpreter, and across deployments."""

import asyncio
import socket
from dataclasses import dataclass, field
from datetime import date
from decimal import Decimal
from enum import Enum
from pathlib import Path
from typing import Any, Literal, TypedDict
from uuid import UUID, uuid4

import pydantic
import pytest
from lives import DAY, SUSPENDED, as_main, life, outsider, process, simulated

from effactor import (
    ActorSystem,
    Do,
    Program,
    Succeeded,
    free_call,
    free_now,
    free_sleep,
    free_wait_for_signal,
    gather,
    program,
    race,
)
from effactor.durable import Durable
from effactor.errors import MissingAnswer, RunStuck
from effactor.interpreters import dry_run
from effactor.programs import Signal
from effactor.testing import crash_sweep
from effactor_interpreters.fibers.signal_types import convert_signal_value


class Verdict(Enum):
    PAID = "paid"
    DECLINED = "declined"


@dataclass(frozen=True)
class Payment:
    amount: Decimal
    day: date = date(2030, 1, 1)
    extra: Any = None


@dataclass(frozen=True)
class Refund:
    reason: str


@dataclass(frozen=True)
class Receipt:
    id: UUID = field(default_factory=uuid4)


@dataclass(frozen=True)
class Connected:
    peer: socket.socket


class Login(pydantic.BaseModel):
    user: str
    password: str


class Due(TypedDict):
    day: date


ONE = Decimal(1)
FITTING: list[tuple[Any, object, object]] = [
    (int, 5, 5),
    (float, 5, 5.0),
    (None, None, None),
    (Verdict, "paid", Verdict.PAID),
    (Verdict, Verdict.PAID, Verdict.PAID),
    (Literal["yes", "no"], "no", "no"),
    (list[Verdict], ["paid"], [Verdict.PAID]),
    (list[Verdict], [Verdict.PAID], [Verdict.PAID]),
    (Payment, {"amount": 0.1, "unknown": 1}, Payment(Decimal("0.1"))),
    (Payment | None, Payment(ONE, extra=range(2)), Payment(ONE, extra=range(2))),
    (Payment | Refund, {"reason": "late"}, Refund("late")),
    (Due, {"day": "2030-01-02"}, {"day": date(2030, 1, 2)}),
    (Login, {"user": "ada", "password": "x"}, Login(user="ada", password="x")),  # noqa: S106
]
NOT_FITTING: list[tuple[Any, object]] = [
    (int, "5"),
    (int, True),
    (int, 5.5),
    (bool, "false"),
    (Verdict, "payed"),
    (Verdict, None),
    (Literal["yes", "no"], "maybe"),
    (list[int], [1, "2"]),
    (list[Verdict], [Refund("late")]),
    (Payment, {}),
    (Payment, Refund("late")),
    (Payment | Refund, 5),
    (Due, {"other": date(2030, 1, 2)}),
]


@pytest.mark.parametrize(("declared", "sent", "received"), FITTING)
def test_json_is_converted_and_an_instance_stays(
    declared: Any, sent: object, received: Any
) -> None:
    value = dry_run(free_wait_for_signal("go", declared), answers={"go": sent}).outcome
    assert repr(value) == repr(Succeeded(received))


@pytest.mark.parametrize(("declared", "sent"), NOT_FITTING)
def test_a_value_of_another_type_does_not_fit(declared: Any, sent: object) -> None:
    with pytest.raises(ValueError, match="it does not fit"):
        convert_signal_value(Signal("go", declared), sent)


def test_the_reason_does_not_quote_the_input_of_a_model() -> None:
    with pytest.raises(ValueError, match="user Field required") as raised:
        convert_signal_value(Signal("go", Login), {"password": "hunter2"})
    assert "hunter2" not in str(raised.value)


def test_a_type_in_quotes_is_shown_with_them() -> None:
    declared: Any = "str"
    with pytest.raises(TypeError, match="got 'str'"):
        convert_signal_value(Signal("go", declared), "sent")


@pytest.mark.parametrize("declared", [socket.socket, list[Connected], "Verdict", 5, Verdict.PAID])
async def test_a_type_that_json_cannot_become_is_refused_before_any_wait(
    system: ActorSystem, declared: Any
) -> None:
    with pytest.raises(TypeError, match="free_wait_for_signal: type must consist of"):
        await system.run_free(free_wait_for_signal("go", declared))


def test_a_dry_run_refuses_such_a_type_too() -> None:
    trace = dry_run(free_wait_for_signal("go", socket.socket))
    assert "free_wait_for_signal: type must consist of" in str(trace.outcome)


@program
def waits_for_a_socket() -> Do[object]:
    return (yield from free_wait_for_signal("go", socket.socket))


async def test_a_durable_run_refuses_such_a_type_too(tmp_path: Path) -> None:
    async with (
        ActorSystem() as system,
        Durable(system, tmp_path / "runs.db", [waits_for_a_socket]) as durable,
    ):
        with pytest.raises(RunStuck, match="free_wait_for_signal: type must consist of"):
            await durable.run(waits_for_a_socket(), id="socket")


async def test_a_wait_keeps_its_turn_when_it_sets_a_signal_aside(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.clear()
    await system.signal("go", "early")
    second = free_wait_for_signal("go").delayed(0.001)
    sends = (free_call(system.signal, "go", value) for value in ("late", "paid", "rest"))
    sending = gather(list(sends), 1).delayed(0.002)
    received = await system.run_free(gather([free_wait_for_signal("go", Verdict), second, sending]))
    assert received[:2] == [Verdict.PAID, "rest"]
    assert caplog.text.count("has set aside the signal 'go': it does not fit Verdict") == 2


def test_a_dry_run_asks_for_the_answer_of_a_signal() -> None:
    with pytest.raises(MissingAnswer, match=r"answers=\{'go': \.\.\.\}"):
        dry_run(free_wait_for_signal("go", Refund))


def test_a_dry_run_waits_if_its_answer_does_not_fit() -> None:
    waiting = free_wait_for_signal("go", Verdict).timeout(5)
    assert "Timeout" in repr(dry_run(waiting, answers={"go": None}).outcome)


@program
def collect() -> Do[Verdict]:
    return (yield from free_wait_for_signal("go", Verdict))


@pytest.mark.search
def test_the_sweep_sets_aside_and_converts() -> None:
    def check(outcome: Any) -> None:
        assert outcome.value is Verdict.PAID

    verdict = crash_sweep(collect(), check, signals=[("go", 5), ("go", "paid")], cancel=False)
    assert verdict.ok


def waiting_for(declared: Any) -> Program[Any]:
    return free_wait_for_signal("go", declared).bind(
        lambda value: free_sleep(DAY).map(lambda _: value)
    )


async def receive(body: Program[Any], *values: object) -> None:
    """Start the run "r", send it signals, and suspend it."""
    main = as_main(body)
    async with process(main) as durable:
        await durable.start(main(), id="r")
        for value in values:
            await durable.signal("r", "go", value)
        await asyncio.sleep(60)


@simulated
async def test_what_was_set_aside_stays_so_when_the_type_is_widened() -> None:
    await receive(waiting_for(int), "five", 5)
    assert await life(waiting_for(int | str)) == 5


@pytest.mark.search
@simulated
async def test_an_open_wait_does_not_get_what_was_set_aside_before_a_deployment() -> None:
    await receive(waiting_for(int), "five")
    assert await life(waiting_for(Any), 2 * DAY) == SUSPENDED


@simulated
async def test_a_run_is_stuck_if_what_it_has_received_no_longer_fits() -> None:
    await receive(waiting_for(int | str), "five", 5)
    async with outsider(as_main(waiting_for(int))) as durable:
        assert list(await durable.check()) == ["r"]
    with pytest.raises(RunStuck, match="at event 1 it has received the signal 'go', but now it"):
        await life(waiting_for(int))
    assert await life(waiting_for(int | str)) == "five"


@simulated
async def test_a_run_is_stuck_without_the_wait_that_has_set_a_signal_aside() -> None:
    # A wait that begins and is cancelled in one reaction has no entry in the journal.
    def body(loser: Program[Any]) -> Program[Any]:
        return free_sleep(10).then(race(loser, free_now())).then(free_sleep(DAY))

    await receive(body(free_wait_for_signal("go", int)), "five")
    with pytest.raises(RunStuck, match="set aside the signal of event 1"):
        await life(body(free_wait_for_signal("other")))


@pytest.mark.search
@simulated
async def test_a_replay_receives_the_value_as_it_was_first_converted() -> None:
    seen: list[Receipt] = []
    body = free_wait_for_signal("go", Receipt).map(seen.append).then(free_sleep(DAY))
    await receive(body, {})
    await life(body)
    assert len(seen) > 1
    assert len(set(seen)) == 1
