"""Without a crash, a program does under `Durable` what it does under `run_free`; or it is stuck."""

import asyncio
import time
from collections.abc import Callable, Iterator
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from durable.generated.random_workflows import Node, Outside, racing_workflows
from effort import scaled
from hypothesis import given, settings
from lives import Book, Note, Read, as_main, life, process, simulated

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Program,
    Timeout,
    free_ask,
    free_call,
    free_sleep,
    free_tell,
    free_wait_for_signal,
    gather,
    program,
    pure,
    race,
    virtual,
)
from effactor.errors import RunStuck
from effactor.interpreters import simulate

BOOK = virtual(Book, "b")


@pytest.mark.search
@settings(max_examples=scaled(50), deadline=None)
@given(racing_workflows())
def test_a_random_program_has_the_same_result_and_effects(workflow: Node) -> None:
    async def scenario() -> None:
        live = Outside()
        async with ActorSystem() as system:
            expected = await system.run_free(live.program(workflow))
        durable = Outside()
        assert await life(durable.program(workflow)) == expected
        assert durable.effects == live.effects

    ended = simulate(scenario, jitter=0, max_delay=0)
    if ended.error is not None:
        raise ended.error


# ------------------------------------------------------------ steps that never wait, in real time


async def on_a_file(body: Program[Any, Any], folder: Path) -> Any:
    return await life(body, path=folder / "shop.db")


@pytest.mark.parametrize("seconds", [0, 0.001])
async def test_steps_that_never_wait_win_against_their_timeout(
    tmp_path: Path, seconds: float
) -> None:
    calls: list[str] = []

    def block(name: str) -> str:
        calls.append(name)
        time.sleep(0.005)
        return name

    both = free_call(block, "charge").then(free_call(block, "book"))
    assert await on_a_file(both.timeout(seconds), tmp_path) == "book"
    assert calls == ["charge", "book"]


@pytest.mark.search
async def test_an_endless_loop_of_steps_that_never_wait_still_times_out(tmp_path: Path) -> None:
    @program
    def poll() -> Do[None]:
        for _ in range(10_000):
            yield from free_call(abs, 1)

    with pytest.raises(Timeout):
        await on_a_file(poll().timeout(0), tmp_path)


async def test_the_loser_of_a_race_does_not_start_after_the_winner(tmp_path: Path) -> None:
    calls: list[str] = []
    await on_a_file(race(free_call(calls.append, "a"), free_call(calls.append, "b")), tmp_path)
    assert calls == ["a"]


@simulated
async def test_a_timeout_of_zero_fires_for_a_step_that_waits() -> None:
    with pytest.raises(Timeout):
        await life(free_call(asyncio.sleep, 1).timeout(0))


async def raise_at_cancellation() -> None:
    try:
        await asyncio.sleep(5)
    finally:
        raise KeyError("cleanup")


def test_the_exception_of_a_cancelled_step_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    @simulated
    async def run() -> None:
        with pytest.raises(Timeout):
            await life(free_call(raise_at_cancellation).timeout(1))

    run()
    assert "cleanup" in caplog.text


async def test_a_step_that_raises_generator_exit_makes_its_run_stuck(tmp_path: Path) -> None:
    def leave() -> None:
        raise GeneratorExit

    with pytest.raises(RunStuck, match="has raised GeneratorExit"):
        await on_a_file(free_call(leave), tmp_path)


# ------------------------------------------------------------ tells


@pytest.mark.search
@pytest.mark.parametrize(
    "tell",
    [
        free_tell(BOOK, Note("a", 5)).fork().then(pure(None)),
        free_tell(BOOK, Note("a", 5)).then(pure(1)).fork().then(free_sleep(1)),
        race(free_tell(BOOK, Note("a", 5)), free_sleep(1)),
    ],
    ids=["forked last", "interrupted fork", "loser"],
)
@pytest.mark.parametrize("crash_after", [None, 2])
@simulated
async def test_a_run_ends_only_after_its_tell_is_handled(
    tell: Program[Any], crash_after: float | None
) -> None:
    await life(tell, crash_after)
    await life(tell)
    async with ActorSystem(store="shop.db") as system:
        assert await system.run_free(free_ask(BOOK, Read())) == ["a"]


async def test_a_forked_tell_is_sent_although_the_program_ends_at_once(system: ActorSystem) -> None:
    told: list[str] = []

    class Listener(Actor[str]):
        def on_receive(self, message: str) -> None:
            told.append(message)

    ref = await system.spawn(Listener)
    await system.run_free(free_tell(ref, "told").fork().then(pure(None)))
    await system.shutdown()  # which handles all messages
    assert told == ["told"]


def test_a_fork_that_never_starts_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    @simulated
    async def run() -> None:
        await life(free_call(abs, 1).fork().then(pure(None)))

    run()
    assert "has interrupted the fork call before it started" in caplog.text


# ------------------------------------------------------------ a forgotten `yield from`

CHARGES: list[int] = []


def charge(cents: int) -> None:
    CHARGES.append(cents)


def paying(cents: int) -> Program[None]:
    return free_call(charge, cents)


@program
def pay(cents: int) -> Do[None]:
    yield from paying(cents)


def forgets_to_return() -> Program[None]:
    paying(1)  # type: ignore[unused-awaitable]
    return pure(None)


def plain_generator() -> Iterator[Any]:
    paying(1)  # type: ignore[unused-awaitable]
    yield from pure(None)


def unused_variable() -> Program[None]:
    receipt = paying(1)  # noqa: F841  # pyright: ignore[reportUnusedVariable]
    return pure(None)


def conditional() -> Program[None]:
    paying(1) if not CHARGES else pure(None)  # type: ignore[unused-awaitable]
    return pure(None)


def buying(forgotten: Callable[[], object]) -> Program[str]:
    @program
    def buy() -> Do[str]:
        yield from free_sleep(1)
        forgotten()
        yield from paying(2)
        return "paid"

    return buy()


@pytest.mark.search
@pytest.mark.parametrize(
    "forgotten",
    [
        lambda: free_call(charge, 1),
        lambda: free_call(charge, 1).tap(pure).timeout(1).retry(3),
        lambda: pay(1),
        lambda: (pay(1),),
        lambda: gather([pay(1), pay(2)]),
        lambda: free_ask(BOOK, Note("a")),
        lambda: free_wait_for_signal("approved"),
        lambda: len(list(plain_generator())),
        forgets_to_return,
        unused_variable,
        conditional,
    ],
    ids=count(),
)
@simulated
async def test_a_discarded_program_makes_the_run_stuck(forgotten: Callable[[], object]) -> None:
    CHARGES.clear()
    with pytest.raises(RunStuck, match=r'line \d+ of .*run_free.py builds .*write "yield from"'):
        await life(buying(forgotten))
    assert CHARGES == []
    assert await life(buying(int)) == "paid"  # the mended code continues


@pytest.mark.search
@simulated
async def test_a_program_that_is_discarded_just_before_the_end_is_noticed() -> None:
    @program
    def buy() -> Do[str]:
        yield from free_sleep(1)
        build = free_call  # so that the source does not show the mistake
        build(charge, 1)  # type: ignore[unused-awaitable]
        return "paid"

    with pytest.raises(RunStuck, match=r"builds the program `call charge\(1\)`"):
        await life(buy())


@simulated
async def test_a_program_that_is_kept_or_not_needed_is_no_discard() -> None:
    @program
    def buy() -> Do[int, Any]:
        steps: list[Program[None]] = []
        steps.append(paying(1))
        steps.extend(map(paying, [2]))
        _ = steps.extend(map(paying, [3]))  # type: ignore[func-returns-value]
        steps.extend(pay(cents) for cents in [4])
        refund = paying(-1)
        by_name = {"a": paying(5)}
        by_name.setdefault("a", paying(6))  # type: ignore[unused-awaitable]
        yield from gather(steps).on_interrupt(refund)
        return len(steps)

    main = as_main(buy())
    async with process(main) as durable:
        assert await durable.run(main(), id="r") == 4
