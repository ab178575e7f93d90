"""`free_run_child`, `free_start`, `Limit` and `free_progress` where nothing is stored.

`tests/durable/engines/test_children_and_limits.py` has what they do alike on all engines.
"""

import asyncio
import logging
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest
from lives import DAY, simulated

from effactor import (
    Actor,
    ActorStopped,
    ActorSystem,
    Do,
    Effect,
    Program,
    Succeeded,
    fail,
    free_ask,
    free_call,
    free_run_child,
    free_sleep,
    free_start,
    free_wait_for_signal,
    gather,
    handle,
    perform,
    program,
    pure,
    run_free,
)
from effactor.coordination import Limit
from effactor.interpreters import dry_run, simulate
from effactor.programs import Again, free_progress
from effactor_interpreters.runtime.system.actor_system import system_of


@program
def doing(body: Program[Any, Any, Any]) -> Do[Any, Any, Any]:
    return (yield from body)


@program
def count_down(number: int) -> Do[str | Again]:
    yield from pure(None)
    return Again(count_down(number - 1)) if number else "done"


def test_children_and_limits_need_no_actor_system() -> None:
    assert run_free(Limit("api", 1).with_permit(free_run_child(count_down(3)))) == "done"


class Tick(Effect[str]):
    pass


@program
def ticks(rounds: int, seen: tuple[str, ...] = ()) -> Do[Any, Any, Tick]:
    seen += ((yield from perform(Tick())),)
    return Again(ticks(rounds - 1, seen)) if rounds > 1 else seen


passing_on: Any = handle(Tick)(lambda tick: perform(tick).map(str.upper))
ticking: Any = handle(Tick)(lambda _: "tick")


async def test_the_handlers_around_a_run_stay_in_their_order_after_each_again(
    system: ActorSystem,
) -> None:
    assert await system.run_free(ticking(passing_on(ticks(3)))) == ("TICK",) * 3


def test_the_handlers_around_a_run_stay_after_again_without_a_system() -> None:
    assert run_free(ticking(ticks(3))) == ("tick",) * 3
    assert dry_run(ticking(ticks(3))).outcome == Succeeded(("tick",) * 3)


def test_a_next_program_with_handlers_gets_only_those() -> None:
    suffixing: Any = handle(Tick)(lambda tick: perform(tick).map("{}!".format))
    first = ticking(suffixing(pure(Again(passing_on(ticks(2))))))
    assert dry_run(first, answers={Tick: "dry"}).outcome == Succeeded(("DRY", "DRY"))


def test_a_dry_run_shows_a_child_in_place_and_an_independent_run_as_one_line() -> None:
    child = Limit("api", 1).with_permit(free_run_child(doing(free_sleep(3))))
    trace = dry_run(child.then(free_progress(1)).then(free_start(count_down(2))))
    assert trace.outcome == Succeeded("count_down/1")
    assert [record.kind for record in trace][:-1] == [
        *("coordinate", "sleep", "coordinate", "log", "coordinate"),
    ]
    assert "acquire 1 permit of limit 'api'" in str(trace)
    assert "start the run count_down(2)" in str(trace)


@simulated
async def test_a_started_run_outlives_the_actor_that_has_started_it() -> None:
    seen: list[str] = []

    class Starter(Actor[str]):
        def on_receive(self, message: str) -> Program[str]:
            return free_start(doing(free_sleep(5).then(free_call(seen.append, message))))

    async with ActorSystem() as system:
        await system.run_free(free_ask(Starter, "later"))
        await asyncio.sleep(6)
    assert seen == ["later"]


@simulated
async def test_the_shutdown_interrupts_a_started_run_and_starts_no_other() -> None:
    seen: list[str] = []
    too_late = free_start(doing(free_call(seen.append, "started")))
    waiting = free_wait_for_signal("never").ensure(
        too_late.refine(ActorStopped).lash(lambda _: free_call(seen.append, "refused"))
    )
    async with ActorSystem() as system:
        await system.run_free(free_start(doing(waiting)))
        await asyncio.sleep(1)
    assert seen == ["refused"]


async def test_the_failure_of_a_started_run_is_logged(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    await system.run_free(free_start(doing(fail("no stock")), id="order/1"))
    await system.run_free(free_sleep(0.001))
    assert "the run 'order/1' has failed" in caplog.text


@dataclass(frozen=True)
class Audit(Effect[None]):
    text: str


@simulated
async def test_a_started_run_keeps_the_handlers_of_its_starter() -> None:
    audited: list[Audit] = []
    start = free_start(doing(perform(Audit("sent"))))
    async with ActorSystem() as system:
        await system.run_free(handle(Audit)(audited.append)(start).then(free_sleep(1)))
    assert audited == [Audit("sent")]


async def test_progress_is_logged(system: ActorSystem, caplog: pytest.LogCaptureFixture) -> None:
    with caplog.at_level(logging.INFO, "effactor.program"):
        await system.run_free(free_progress({"sent": 2}))
    assert "progress value={'sent': 2}" in caplog.text


@simulated
async def test_limits_that_nobody_uses_are_forgotten() -> None:
    async with ActorSystem() as system:
        limits = system_of(system).coordination.limits
        users = [Limit(f"user/{n}", 1, per=n % 2).with_permit(free_sleep(0.1)) for n in range(6)]
        await system.run_free(gather(users))
        assert len(limits) == 3  # the rates still count their starts
        await asyncio.sleep(DAY)
        await system.run_free(Limit("other", 1).with_permit(pure(None)))
        assert len(limits) == 0


def test_the_simulator_names_the_limit_of_a_deadlock() -> None:
    limit = Limit("api", 1)
    run = simulate(limit.with_permit(free_run_child(doing(limit.with_permit(pure(None))))))
    assert "waits for 1 permit of limit 'api'" in str(run.error)


WRONG: list[tuple[Callable[[], object], type[Exception], str]] = [
    (
        lambda: free_run_child(count_down),
        TypeError,
        "free_run_child: call must be a Program.*call it",
    ),  # type: ignore[call-overload]  # pyright: ignore[reportArgumentType, reportCallIssue, reportUnknownLambdaType]
    (
        lambda: free_run_child(count_down(1).timeout(1)),
        TypeError,
        r"or around free_run_child\(...\)",
    ),
    (lambda: free_start(pure(1)), TypeError, "call must be a call of a function with @program"),
    (lambda: free_start(count_down(1), id=7), TypeError, "id must be a string, got 7"),  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    (
        lambda: free_run_child(count_down(1), id=""),
        ValueError,
        "id must be printable and not empty",
    ),
    (lambda: free_run_child(count_down(1), id="é" * 501), ValueError, "at most 1000 bytes"),
    (lambda: Limit("", 1), ValueError, "name must have 1 to 300 printable characters"),
    (lambda: Limit("a\tb", 1), ValueError, "printable characters"),
    (lambda: Limit("api", 0), ValueError, "size must be a whole number >= 1, got 0"),
    (lambda: Limit("api", 1, per=-1), ValueError, "per must be a finite number of seconds"),
    (lambda: Limit("api", 1).with_permit(print), TypeError, "program must be a Program"),  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType, reportUnknownLambdaType]
    (
        lambda: free_wait_for_signal("\texit\tx"),
        ValueError,
        "reserved for child runs, limits and inboxes",
    ),
]


@pytest.mark.parametrize(("call", "error", "text"), WRONG)
def test_a_wrong_argument_is_refused_at_the_call(
    call: Callable[[], object], error: type[Exception], text: str
) -> None:
    with pytest.raises(error, match=text):
        call()
