"""`zip`, `take_while`, `flat_map` with concurrency, `timeout`, `recover_with` and `ensure`."""

import asyncio
from collections.abc import Callable
from itertools import takewhile
from typing import Any

import pytest
from effort import SEED, scaled
from hypothesis import given
from hypothesis import strategies as st
from streams.watched_sources import Watched

from effactor import ActorSystem, Program, fail, free_call, free_sleep, pure
from effactor.errors import Timeout
from effactor.interpreters import Simulation, dry_run, explore, simulate
from effactor.streams import Stream, every, stream_of
from effactor.testing import cancel_anywhere

NUMBERS = st.lists(st.integers(0, 3), max_size=6)


def failing(error: Exception, after: float = 0) -> Stream[Any, Exception]:
    return stream_of([0]).traverse(lambda _: free_sleep(after).then(fail(error)))


def now() -> float:
    return asyncio.get_running_loop().time()


@pytest.mark.search
@given(NUMBERS, NUMBERS)
def test_the_steps_do_what_those_of_lists_do(left: list[int], right: list[int]) -> None:
    def items(stream: Stream[Any, Any]) -> Any:
        return simulate(stream.to_list()).value

    slow = stream_of(right).throttle(2, 1)
    assert items(stream_of(left).zip(slow)) == list(zip(left, right, strict=False))
    assert items(stream_of(left).take_while(bool)) == list(takewhile(bool, left))
    assert sorted(items(stream_of(left).flat_map(lambda _: slow, 2))) == sorted(right * len(left))
    assert items(slow.timeout(99, idle=2).refine(OSError).ensure(pure(None))) == right


def test_a_dry_run_passes_no_time_limit() -> None:
    stream = stream_of("ab").zip(stream_of([1, 2])).timeout(5, idle=1)
    assert "returns [('a', 1), ('b', 2)]" in str(dry_run(stream.to_list()))


@pytest.mark.parametrize("is_left", [False, True])
async def test_zip_ends_with_one_side_while_the_other_is_silent(
    system: ActorSystem, *, is_left: bool
) -> None:
    silent = Watched([0], 3600)
    sides: list[Stream[int]] = [stream_of(silent), stream_of(Watched([], 1))]
    left, right = reversed(sides) if is_left else sides
    closed_then = left.zip(right).to_list().map(lambda _: silent.given)
    assert await system.run_free(closed_then) == 0
    assert silent.closed == 1


async def test_flat_map_runs_no_more_streams_than_allowed(system: ActorSystem) -> None:
    inner = Watched("ab", 1)
    running: list[int] = []
    merged = stream_of(range(7)).flat_map(lambda _: stream_of(inner), 3)
    await system.run_free(merged.to(lambda _: running.append(inner.opened - inner.closed)))
    assert len(running) == 14
    assert max(running) == 3


type Numbers = Stream[int, Any]

COMBINING: dict[str, Callable[[Numbers, Numbers], Stream[Any, Any]]] = {
    "zip": lambda broken, other: broken.zip(other),
    "an inner stream": lambda broken, other: stream_of([other, broken]).flat_map(lambda s: s, 2),
    "the outer stream": lambda broken, other: (stream_of([0]) & broken).flat_map(
        lambda _: other, 2
    ),
}


@pytest.mark.parametrize("combine", COMBINING.values(), ids=COMBINING)
async def test_a_failure_of_one_stream_closes_the_others(system: ActorSystem, combine: Any) -> None:
    other = Watched(range(1000), 1)
    with pytest.raises(KeyError):
        await system.run_free(combine(failing(KeyError(), 2.5), stream_of(other)).to_list())
    assert other.given < 5
    assert other.closed == 1


@pytest.mark.parametrize(
    ("stream", "handling", "seconds", "text"),
    [
        (every(1).timeout(5.5, idle=2), 0, 5.5, "^the stream of every 1 s did not end within 5.5"),
        (every(9).timeout(60, idle=2), 0, 2, "^the wait for an item of the stream of every 9 s"),
        (every(1).filter(lambda n: n < 2).timeout(idle=4.5), 0, 5.5, "wait for an item"),
        (stream_of(range(500)).timeout(7, idle=1), 2, 8, "^the stream"),
    ],
    ids=["in all", "silence", "filtered out", "a slow consumer"],
)
async def test_a_timeout_comes_on_time(
    system: ActorSystem, stream: Stream[int, Timeout], handling: float, seconds: float, text: str
) -> None:
    began = now()
    with pytest.raises(Timeout, match=text):
        await system.run_free(stream.for_each(lambda _: free_sleep(handling)))
    assert now() - began == pytest.approx(seconds, abs=0.1)


async def test_the_time_of_later_steps_is_no_silence_of_a_merged_stream(
    system: ActorSystem,
) -> None:
    odd = every(1).take(4).filter(lambda n: n % 2 == 1).timeout(idle=5)
    assert await system.run_free((odd & stream_of("ab")).for_each(lambda _: free_sleep(9))) == 4


async def test_recover_with_takes_failures_and_only_refined_exceptions(system: ActorSystem) -> None:
    def name(error: Exception) -> Stream[str]:
        return stream_of([type(error).__name__])

    broken = stream_of([1, 0, 2]).map(lambda n: 1 // n)
    refined = broken.refine(ZeroDivisionError).recover_with(name)
    assert await system.run_free(refined.to_list()) == [1, "ZeroDivisionError"]
    assert await system.run_free(failing(KeyError()).recover_with(name).to_list()) == ["KeyError"]
    with pytest.raises(ZeroDivisionError):
        await system.run_free(broken.refine(KeyError).recover_with(name).to_list())
    twice = failing(KeyError()).recover_with(lambda _: failing(OSError("second")))
    with pytest.raises(OSError, match="second"):
        await system.run_free(twice.to_list())


@pytest.mark.search
def test_a_stream_can_reconnect_for_ever() -> None:
    def connect(_error: object = None) -> Stream[int]:
        once = stream_of([1, 0]).map(lambda n: 1 // n)
        return once.refine(ZeroDivisionError).recover_with(connect)

    assert simulate(connect().take(1200).fold(int.__add__, 0), max_steps=100_000).value == 1200


async def test_a_finalizer_runs_when_its_own_stream_ends(system: ActorSystem) -> None:
    source = Watched([1], 1)
    seen: list[object] = []
    finalized = stream_of(source).ensure(free_call(lambda: seen.append(f"closed {source.closed}")))
    await system.run_free((finalized & stream_of(Watched([2], 9))).to(seen.append))
    assert seen == [1, "closed 1", 2]


WRONG: list[tuple[Callable[[Any], object], str]] = [
    (lambda s: s.timeout(), "give seconds, idle or both"),
    (lambda s: s.timeout(idle=0), "timeout: idle must be"),
    (lambda s: s.flat_map(stream_of, 0), "flat_map: concurrency must be"),
    (lambda s: s.zip([1]), r"write stream_of\(...\)"),
    (lambda s: s.ensure(print), "ensure: finalizer must be"),
    (lambda s: s.refine(), "refine"),
]


@pytest.mark.parametrize(("build", "text"), WRONG)
def test_a_wrong_argument_is_refused_at_once(build: Callable[[Any], object], text: str) -> None:
    with pytest.raises((TypeError, ValueError), match=text):
        build(stream_of([1]))


async def is_cancelled_anywhere(sim: Simulation) -> None:
    # Only `take` ends them: a cancellation would cut their own `finally` short, which waits.
    sources = [Watched(range(9), 1) for _ in range(3)]
    one, two, three = (stream_of(source).take(2) for source in sources)
    finalized: list[str] = []

    def finalizer(name: str) -> Program[None]:
        return free_sleep(1).then(free_call(finalized.append, name))

    inner = two.ensure(finalizer("inner")).timeout(1.5).recover_with(lambda _: three)
    stream = one.zip(every(1)).flat_map(lambda _: inner, 2).ensure(finalizer("outer"))
    task = asyncio.create_task(sim.system.run_free(stream.to_list()))
    cancel_anywhere(task)
    await asyncio.wait([task])
    await asyncio.sleep(60)
    for source in sources:
        assert source.closed == source.opened
    assert finalized.count("inner") >= sources[1].opened
    assert finalized.count("inner") <= 2
    assert finalized.count("outer") == 1 or not sources[0].opened


@pytest.mark.search
def test_in_any_order_all_is_closed_once_after_a_cancellation() -> None:
    verdict = explore(is_cancelled_anywhere, scaled(60), seed=SEED)
    assert verdict.ok, verdict
