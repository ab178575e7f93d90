"""What `order` and `max_delay` let vary, and what verdicts and findings say about it."""

import asyncio
import math
import random
import selectors
from collections.abc import Callable, Coroutine
from contextlib import suppress
from functools import partial, wraps
from typing import Any, override

import anyio
import anyio.lowlevel
import pytest
from common import Slow
from effort import seeds

from effactor import ActorSystem
from effactor.errors import AskTimeout, Livelock
from effactor.interpreters import explore, replay, simulate
from effactor_interpreters.simulation.choices.token import decode

type Test = Callable[[], Coroutine[Any, Any, None]]

ORDERS = pytest.mark.parametrize("order", ["any", "asyncio"])


class SleeplessLoop(asyncio.SelectorEventLoop):
    """asyncio's own loop, on a clock that skips all waiting, for whole seconds."""

    def __init__(self) -> None:
        self.now = 0.0
        loop = self

        class Selector(selectors.SelectSelector):
            @override
            def select(self, timeout: float | None = None) -> Any:
                loop.now += round(timeout or 0)
                return []

        super().__init__(Selector())
        self._clock_resolution = 1e-3

    @override
    def time(self) -> float:
        self.now += 1e-9  # as on a real clock, a timer that is set later ends later
        return self.now


async def mixed(seed: int) -> list[str]:
    """Let random tasks use much of asyncio, and list the order in which they resumed."""
    log: list[str] = []
    loop, lock = asyncio.get_running_loop(), asyncio.Lock()

    async def work(name: str, depth: int) -> None:
        draw = random.Random(f"{seed}{name}")
        for step in range(4):
            me = f"{name}.{step}"
            log.append(me)
            match draw.randrange(9 if depth else 5):
                case 0:
                    loop.call_soon(log.append, f"soon {me}")
                case 1:
                    loop.call_later(draw.randrange(3), log.append, f"later {me}")
                case 2:
                    for _ in range(draw.randrange(5)):
                        await asyncio.sleep(0)
                case 3:
                    over = loop.create_future()
                    loop.call_later(
                        draw.randrange(3), lambda f: None if f.done() else f.set_result(0), over
                    )
                    await over
                case 4:
                    async with lock:
                        await asyncio.sleep(0)
                case 5:
                    await asyncio.gather(work(f"{me}a", depth - 1), work(f"{me}b", depth - 1))
                case 6:
                    async with asyncio.TaskGroup() as group:
                        group.create_task(work(me, depth - 1))
                case 7:
                    await asyncio.wait([asyncio.ensure_future(asyncio.shield(work(me, depth - 1)))])
                case _:
                    with suppress(TimeoutError):
                        await asyncio.wait_for(work(me, 0), draw.randrange(1, 3))

    await asyncio.gather(work("a", 2), work("b", 2), work("c", 1))
    return log[:]


@pytest.mark.search
def test_the_order_of_asyncio_is_exactly_that_of_its_own_loop() -> None:
    for seed in (*seeds(60), 13_426_181, 10_143_442):  # these two set many timers for at once
        with asyncio.Runner(loop_factory=SleeplessLoop) as runner:
            expected = runner.run(mixed(seed))
        run = simulate(partial(mixed, seed), seed, order="asyncio", max_delay=1)
        assert (run.error, run.value, run.recorded.widths) == (None, expected, []), seed


async def first_in_first_out() -> None:
    queue = asyncio.Queue[str]()
    await asyncio.gather(queue.put("first"), queue.put("second"))
    assert queue.get_nowait() == "first"


@pytest.mark.search
def test_a_finding_that_needs_another_order_than_asyncios_says_so() -> None:
    assert explore(first_in_first_out, order="asyncio").exhausted
    report = str(explore(first_in_first_out)).partition("\n\n")[2]
    assert report.splitlines()[0] == (
        "  weak:    asyncio does not produce this order of ready tasks; "
        'with order="asyncio", no failure was found in 1 run'
    )


@pytest.mark.search
def test_a_failure_in_the_order_of_asyncio_is_reported_in_place_of_a_weak_one() -> None:
    async def test() -> None:
        await first_in_first_out()
        sleeps = [asyncio.create_task(slow(0.01)) for _ in range(2)]
        done, _ = await asyncio.wait(sleeps, return_when=asyncio.FIRST_COMPLETED)
        if sleeps[0] not in done:
            raise LookupError("the second sleep ended first")

    failure = explore(test, strategy="deviations").failure
    assert failure is not None
    assert isinstance(failure.error, LookupError)
    assert len(failure.deviations) == 1
    assert "weak" not in failure.explain().partition("found by")[0]
    assert decode(failure.token, None).conditions.order == "asyncio"
    assert isinstance(replay(test, failure.token).error, LookupError)


@pytest.mark.search
def test_a_run_that_is_too_long_in_the_order_of_asyncio_does_not_replace_a_finding() -> None:
    async def test() -> None:
        await first_in_first_out()
        for _ in range(40):  # in asyncio's order, the callback of each timer is a step too
            await asyncio.sleep(1)

    failure = explore(test, strategy="deviations", max_steps=100).failure
    assert failure is not None
    assert isinstance(failure.error, AssertionError)


@pytest.mark.search
def test_a_finding_that_asyncio_can_produce_does_not_say_so() -> None:
    async def race() -> None:
        queue = asyncio.Queue[str]()

        async def put(item: str) -> None:
            await asyncio.sleep(0.001)
            await asyncio.sleep(0)
            queue.put_nowait(item)

        await asyncio.gather(put("first"), put("second"))
        assert queue.get_nowait() == "first"

    for seed in range(5):
        failure = explore(race, seed=seed, strategy="random").failure
        assert failure is not None
        assert failure._details.runs_in_asyncio_order == 0
    assert "jitter=0" in str(explore(race, order="asyncio", max_delay=0))
    assert explore(race, order="asyncio", max_delay=0, jitter=0).exhausted


def stale_cache(seconds: float, queries: int) -> Test:
    async def query(times: int = 1) -> None:
        for _ in range(times):
            await asyncio.sleep(seconds)

    async def test() -> None:
        row, cache = ["old"], list[str]()

        async def read() -> None:
            value = row[0]
            await query()
            cache.append(value)

        async def rename() -> None:
            await query(queries)
            row[0] = "new"
            cache.clear()

        await asyncio.gather(read(), rename())
        assert "old" not in cache

    return test


@pytest.mark.search
@ORDERS
def test_one_slow_call_is_one_deviation_that_says_how_late_it_was(order: Any) -> None:
    test = stale_cache(0.05, 4)
    failure = explore(test, order=order).failure
    assert failure is not None
    (deviation,) = failure.deviations
    assert deviation.endswith("the sleep of 0.05 s in read#1 ended, which was 0.15 s late")
    assert "max_delay" in failure.explain()
    assert replay(test, failure.token).deviations == failure.deviations


@pytest.mark.search
@pytest.mark.parametrize("seed", range(4))
def test_a_finding_that_needs_no_delay_is_told_without_one(seed: int) -> None:
    async def test() -> None:
        ended: list[str] = []

        async def twice(name: str) -> None:
            for _ in range(2):
                await slow(0.05)
                ended.append(name)

        await asyncio.gather(twice("a"), twice("b"))
        assert ended[0] == "a"

    failure = explore(test, seed=seed, strategy="random", order="asyncio").failure
    assert failure is not None
    assert "late" not in failure.explain()


@pytest.mark.search
@ORDERS
def test_the_bound_is_for_all_delays_of_a_run_and_is_included(order: Any) -> None:
    test = stale_cache(0.25, 4)
    assert not explore(test, order=order, max_delay=0.75).ok
    assert explore(test, order=order, max_delay=0.749, jitter=0).ok


def timeouts(work: float, limit: float, times: int = 1) -> Test:
    async def test() -> None:
        expired = 0
        for _ in range(times):
            try:
                async with asyncio.timeout(limit):
                    await anyio.lowlevel.checkpoint()
                    await slow(work)
            except TimeoutError:
                expired += 1
        assert expired < times

    return test


async def slow(seconds: float) -> None:
    await asyncio.sleep(seconds)


@pytest.mark.search
@ORDERS
def test_a_timeout_fires_only_if_the_work_and_the_delay_reach_it(order: Any) -> None:
    assert not explore(timeouts(0.5, 1.5), order=order).ok
    assert explore(timeouts(0.5, 1.6), order=order).ok
    assert explore(timeouts(0.5, 1.5, times=2), order=order).ok
    assert not explore(timeouts(0.5, 1.5, times=2), order=order, max_delay=2).ok
    assert not explore(timeouts(0.001, 3600, times=3), order=order, max_delay=math.inf).ok


async def happy_path() -> None:
    async with asyncio.timeout(60), ActorSystem("shop", ask_timeout=5) as system:
        await (await system.spawn(partial(Slow, 0.5), "slow")).ask("work")


@pytest.mark.parametrize("max_delay", [0, 1])
def test_a_green_verdict_names_the_timers_out_of_reach(max_delay: float) -> None:
    verdict = explore(happy_path, 50, max_delay=max_delay)
    assert verdict.ok
    assert next(iter(verdict.out_of_reach.items())) == ("timeout of str to /slow (5 s)", 4.5)
    assert verdict.out_of_reach["a timer of asyncio in the test (60 s)"] == 59.5
    assert "max_delay=4.5 reaches the first" in str(verdict)


@pytest.mark.search
def test_the_delay_that_a_verdict_names_reaches_the_timer() -> None:
    failure = explore(happy_path, max_delay=4.5).failure
    assert failure is not None
    assert isinstance(failure.error, AskTimeout)
    assert explore(happy_path, 200, max_delay=4.49).ok


@pytest.mark.search
def test_a_bare_timeout_error_is_a_finding_once_the_delay_was_raised() -> None:
    async def test() -> None:
        await asyncio.wait_for(slow(0.5), 5)

    (delay,) = explore(test).out_of_reach.values()
    assert "TimeoutError" in str(explore(test, max_delay=delay).failure)


def test_a_timer_that_fires_in_the_end_hides_no_earlier_one_of_its_name() -> None:
    async def test() -> None:
        for work in (1, 100):
            with suppress(TimeoutError):
                await asyncio.wait_for(slow(work), 10)

    assert list(explore(test).out_of_reach.values()) == [9]


def test_a_timer_that_fired_or_that_no_delay_reaches_is_not_named() -> None:
    async def test() -> None:
        with suppress(TimeoutError):
            await asyncio.wait_for(slow(100), 50)
        async with asyncio.timeout(60):
            task = asyncio.create_task(slow(1))
            await asyncio.sleep(2)
            await task

    assert explore(test, 20).out_of_reach == {}


@pytest.mark.search
@ORDERS
@pytest.mark.parametrize("sleep", [asyncio.sleep, anyio.sleep], ids=["asyncio", "anyio"])
def test_a_sleep_of_the_test_function_overtakes_nothing_and_is_on_time(
    order: Any, sleep: Any
) -> None:
    async def scenario() -> None:
        short, long = asyncio.create_task(slow(0.001)), asyncio.create_task(slow(0.1))
        await sleep(0.002 if order == "asyncio" else 0.012)  # else it has the jitter of any sleep
        assert short.done()
        assert not long.done()
        await long

    assert explore(scenario, order=order, max_delay=math.inf).exhausted


def with_wraps(test: Test) -> Test:
    @wraps(test)
    async def decorated() -> None:
        await test()

    return decorated


def without_wraps(test: Test) -> Test:
    async def decorated(*args: Any, **kwargs: Any) -> None:
        await test(*args, **kwargs)

    return decorated


def with_several(test: Test) -> Test:
    return partial(without_wraps(with_wraps(test)))


@pytest.mark.parametrize("decorate", [with_wraps, without_wraps, with_several])
def test_a_decorator_does_not_turn_a_sleep_of_the_test_function_into_work(
    decorate: Callable[[Test], Test],
) -> None:
    async def scenario() -> None:
        task = asyncio.create_task(slow(0.01))
        await asyncio.sleep(0.05)
        assert task.done()

    assert explore(decorate(scenario)).ok


@pytest.mark.search
@pytest.mark.parametrize("name", ["check_connection", "test_connection", "sleep", "scenario"])
def test_a_sleep_in_another_function_may_be_late_whatever_its_name_is(name: str) -> None:
    async def helper() -> None:
        await asyncio.sleep(0.01)

    helper.__code__ = helper.__code__.replace(co_name=name)

    async def scenario() -> None:
        task = asyncio.create_task(slow(0.2))
        await helper()
        assert not task.done()

    assert not explore(scenario).ok


@pytest.mark.search
def test_a_late_sleep_ends_although_a_heartbeat_continues_for_ever() -> None:
    async def beat() -> None:
        while True:
            await slow(1)

    async def test() -> None:
        task = asyncio.create_task(beat())
        await slow(0.5)
        task.cancel()

    assert explore(test, 30, strategy="deviations", max_delay=math.inf).ok


@pytest.mark.search
def test_a_counted_loop_is_work_with_all_its_orders() -> None:
    assert not explore(stale_cache(0, 6), 1000).ok


@pytest.mark.search
def test_each_turn_of_a_counted_loop_in_the_task_of_the_test_lets_others_run() -> None:
    async def turns(count: int) -> None:
        for _ in range(count):
            await asyncio.sleep(0)

    async def scenario() -> None:
        task = asyncio.create_task(turns(6))
        await turns(8)
        assert task.done()

    assert explore(scenario, 200).ok


@pytest.mark.search
def test_all_schedules_are_not_claimed_where_a_rule_of_thumb_left_some_out() -> None:
    async def test() -> None:
        task = asyncio.create_task(slow(0.01))
        while not task.done():  # noqa: ASYNC110 - the busy-waiting that is tested
            await asyncio.sleep(0)

    verdict = explore(test)
    assert verdict.ok
    assert not verdict.exhausted
    assert "all schedules" not in str(verdict)
    assert "not tried: orders within a loop around asyncio.sleep(0)" in str(verdict)


@ORDERS
@pytest.mark.parametrize("in_the_test", [True, False])
def test_a_loop_may_count_until_a_timer_fires(order: Any, *, in_the_test: bool) -> None:
    async def count() -> None:
        flag, turns = asyncio.Event(), 0
        asyncio.get_running_loop().call_later(0.05, flag.set)
        while not flag.is_set():
            turns += 1
            await asyncio.sleep(0)

    async def test() -> None:
        await (count() if in_the_test else asyncio.create_task(count()))

    assert explore(test, 5, order=order, max_steps=500).ok


@pytest.mark.search
@ORDERS
def test_a_long_counted_loop_reaches_no_timeout_and_an_endless_one_is_a_livelock(
    order: Any,
) -> None:
    async def test(turns: int = 3000) -> None:
        async with asyncio.timeout(1 if turns == 3000 else None):
            for _ in range(turns):
                await asyncio.sleep(0)

    assert simulate(test, order=order).ok
    assert isinstance(simulate(lambda: test(10**9), order=order).error, Livelock)


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ({"order": "fifo"}, 'order must be "any" or "asyncio", got \'fifo\''),
        ({"max_delay": -1}, "max_delay must be a finite number of seconds >= 0, or math.inf"),
        ({"max_delay": math.nan}, "max_delay must be"),
        ({"max_delay": "1"}, "max_delay must be a number of seconds or a timedelta, got '1'"),
    ],
)
def test_wrong_assumptions_are_refused(options: dict[str, Any], said: str) -> None:
    with pytest.raises((TypeError, ValueError), match=said):
        explore(first_in_first_out, **options)


def test_anyio_cancels_nested_scopes_in_an_order_that_no_address_decides() -> None:
    async def scenario() -> None:
        ended: list[int] = []

        async def work(number: int) -> None:
            with anyio.CancelScope():
                try:
                    await anyio.sleep_forever()
                finally:
                    ended.append(number)

        async with anyio.create_task_group() as group:
            for number in range(12):
                group.start_soon(work, number)
            await anyio.sleep(1)
            group.cancel_scope.cancel()
        assert ended == list(range(12))

    assert explore(scenario, 5, order="asyncio", max_delay=0).ok
