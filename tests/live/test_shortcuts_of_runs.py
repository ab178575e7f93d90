"""A run needs the event loop only if it waits, and that changes none of its outcomes."""

import asyncio
import gc
import sys
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import suppress
from contextvars import ContextVar
from itertools import count
from typing import Any
from unittest import mock

import pytest
from flow.counted_calls import calls_in

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Program,
    Timeout,
    fail,
    free_ask,
    free_call,
    free_sleep,
    free_tell,
    gather,
    program,
    pure,
    race,
    run_free,
    scoped,
)
from effactor_interpreters.fibers.outcomes import FUEL
from effactor_interpreters.live.world import LiveWorld
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.simulation.exploration.trials import without_gc

AnyProgram = Program[Any, Any]


class Echo(Actor[int]):
    async def on_receive(self, message: int) -> int:
        if message < 0:
            await asyncio.sleep(0)
        return message


async def echo(value: int) -> int:
    return value


@program
def saga(ref: ActorRef[int], number: int) -> Do[int, Any]:
    first: int = yield from free_ask(ref, number, timeout=5)
    second: int = yield from free_ask(ref, number).timeout(5).retry(2)
    rest: list[int] = yield from gather([free_ask(ref, number), free_call(echo, number)])
    return first + second + sum(rest)


def system_with_clock(clock: Callable[[], float]) -> ActorSystem:
    world = LiveWorld()
    world.clock = clock
    return ActorSystem(_world=world)


@pytest.fixture
async def unhurried() -> AsyncIterator[ActorSystem]:
    """A system whose time slice never ends."""
    async with system_with_clock(float) as made:
        yield made


def without_waiting(work: Coroutine[Any, Any, Any]) -> object:
    with pytest.raises(StopIteration) as end:
        work.send(None)
    return end.value.value


async def test_a_run_that_never_waits_sets_no_timer_and_keeps_its_caller_running(
    unhurried: ActorSystem,
) -> None:
    ref = await unhurried.spawn(Echo)
    with mock.patch.object(asyncio.get_running_loop(), "call_at") as call_at:
        assert without_waiting(unhurried.run_free(saga(ref, 1))) == 4
    call_at.assert_not_called()


async def test_nor_does_an_ask_after_a_tell_wait(unhurried: ActorSystem) -> None:
    ref = await unhurried.spawn(Echo)
    assert without_waiting(unhurried.run_free(free_tell(ref, 1).then(free_ask(ref, 2)))) == 2


async def test_a_small_run_takes_few_calls(unhurried: ActorSystem) -> None:
    ref = await unhurried.spawn(Echo)
    await unhurried.run_free(saga(ref, 1))
    assert calls_in(lambda: without_waiting(unhurried.run_free(saga(ref, 1)))) < 900


def test_so_does_one_without_a_system() -> None:
    assert calls_in(lambda: run_free(pure(1))) < 60


@pytest.mark.parametrize("number", [1, -1], ids=["at once", "with waits"])
async def test_a_run_leaves_no_cycle(unhurried: ActorSystem, number: int) -> None:
    ref = await unhurried.spawn(Echo)
    both = race(saga(ref, number), free_sleep(5))
    await unhurried.run_free(both)
    with without_gc():
        gc.collect(0)
        await unhurried.run_free(both)
        await unhurried.run_free(saga(ref, number))
        assert gc.collect(0) == 0


async def refuse() -> None:
    raise ConnectionError


@program
def sleeping() -> Do[None]:
    yield from free_sleep(5)


ENDINGS: dict[str, AnyProgram] = {
    "a call raises": free_call(refuse),
    "a timeout expires": free_sleep(5).timeout(0.001),
    "a sleep ends": free_sleep(0.001),
    "a do-block is interrupted": race(sleeping(), pure(1)),
}


@pytest.mark.parametrize("name", ENDINGS)
async def test_nor_does_one_with_another_ending(unhurried: ActorSystem, name: str) -> None:
    with without_gc():
        for _ in range(2):  # the first run fills caches
            gc.collect(0)
            with suppress(ConnectionError, Timeout):
                await unhurried.run_free(ENDINGS[name])
            await asyncio.sleep(0)  # the task's wake-up still has the outcome
        assert gc.collect(0) == 0


TELLS_AND_CALLS: dict[str, Callable[[AnyProgram, AnyProgram], AnyProgram]] = {
    "in a row": lambda tell, call: tell.then(call),
    "a tell with a timeout": lambda tell, call: tell.timeout(5).then(call),
    "a call with a timeout": lambda tell, call: tell.then(call.timeout(5)),
    "a gather of tells": lambda tell, call: gather([tell, tell]).then(call),
    "a forked tell": lambda tell, call: tell.fork().then(call),
}


@pytest.mark.parametrize("name", TELLS_AND_CALLS)
async def test_a_call_overtakes_no_tell(unhurried: ActorSystem, name: str) -> None:
    handled: list[int] = []

    class Keeper(Actor[int]):
        def on_receive(self, message: int) -> None:
            handled.append(message)

    async def has_handled() -> bool:
        return bool(handled)

    tell = free_tell(await unhurried.spawn(Keeper), 1)
    assert await unhurried.run_free(TELLS_AND_CALLS[name](tell, free_call(has_handled)))


async def test_a_run_ends_after_the_tells_of_its_branches_are_handled(
    unhurried: ActorSystem,
) -> None:
    ref = await unhurried.spawn(Echo)
    await unhurried.run_free(gather([free_tell(ref, 1), free_tell(ref, 2)]))
    assert not system_of(unhurried).ready


async def test_branches_keep_their_order_when_the_time_slice_ends() -> None:
    steps: list[str] = []
    async with system_with_clock(count(step=1.0).__next__) as system:
        ref = await system.spawn(Echo)
        first = free_tell(ref, 1).then(free_call(steps.append, "nested").timeout(5))
        await system.run_free(gather([first, free_call(steps.append, "second")]))
    assert steps == ["second", "nested"]


CALLS_THAT_LOSE: dict[str, Callable[[AnyProgram], AnyProgram]] = {
    "a race": lambda call: race(call, pure(1)),
    "a race, inside a timeout": lambda call: race(call.timeout(5), gather([pure(1)]).timeout(5)),
    "a race whose winner is ready": lambda call: race(pure(1).timeout(5), gather([call])),
    "a failed gather": lambda call: gather([call, fail("no")]),
    "a timeout of zero": lambda call: call.timeout(0),
    "a timeout of zero, after a step": lambda call: pure(1).then(call).timeout(0),
    "a fork that is left": lambda call: scoped(call.fork()),
}


@pytest.mark.parametrize("name", CALLS_THAT_LOSE)
async def test_a_call_that_has_lost_never_begins(unhurried: ActorSystem, name: str) -> None:
    function = mock.AsyncMock()
    await unhurried.run_free(CALLS_THAT_LOSE[name](free_call(function)).exit())
    function.assert_not_awaited()


async def test_no_call_begins_in_the_last_turns_of_a_timeout(unhurried: ActorSystem) -> None:
    function = mock.AsyncMock()
    loop = asyncio.get_running_loop()
    steps = free_sleep(0.5).then(free_call(function)).timeout(1)
    task = asyncio.create_task(unhurried.run_free(steps), eager_start=True)
    with mock.patch.object(loop, "time", return_value=loop.time() + 2), pytest.raises(Timeout):
        await task
    function.assert_not_awaited()


async def test_calls_begin_in_the_order_of_their_branches(unhurried: ActorSystem) -> None:
    begun: list[int] = []

    async def begin(number: int) -> None:
        begun.append(number)

    await unhurried.run_free(gather([free_call(begin, 1), free_call(begin, 2)]))
    fork_and_call = free_call(begun.append, 3).fork().then(free_call(begin, 4))
    await unhurried.run_free(fork_and_call)
    system_of(unhurried).time_slice.disable()
    await unhurried.run_free(fork_and_call)
    assert begun == [1, 2, 3, 4, 3, 4]


async def test_a_late_timer_counts_from_the_start_of_its_timeout(unhurried: ActorSystem) -> None:
    loop = asyncio.get_running_loop()
    began = loop.time()
    with mock.patch.object(loop, "time", return_value=began) as clock:
        blocking = free_call(setattr, clock, "return_value", began + 3600)
        with pytest.raises(Timeout):
            await unhurried.run_free(blocking.then(free_call(asyncio.Event().wait)).timeout(600))


async def test_a_late_timer_is_set_before_those_of_its_program(unhurried: ActorSystem) -> None:
    loop = asyncio.get_running_loop()
    with mock.patch.object(loop, "call_at", wraps=loop.call_at) as call_at:
        await unhurried.run_free(free_sleep(0.001).timeout(600))
    of_timeout, of_sleep = (call.args[0] for call in call_at.call_args_list)
    assert of_timeout > of_sleep


async def test_a_run_does_not_serve_a_fiber_that_is_out_of_fuel(unhurried: ActorSystem) -> None:
    @program
    def busy() -> Do[None]:
        for _ in range(FUEL):
            yield from free_call(int)

    callback = mock.Mock()
    asyncio.get_running_loop().call_soon(callback)
    await unhurried.run_free(busy())
    callback.assert_called_once()


async def test_an_eager_call_does_not_send_as_its_run(unhurried: ActorSystem) -> None:
    async def sender() -> object:
        return system_of(unhurried).running

    assert without_waiting(unhurried.run_free(free_call(sender))) is None


async def test_an_eager_call_has_its_own_named_task_and_context(unhurried: ActorSystem) -> None:
    variable = ContextVar("variable", default="of the caller")

    async def look() -> str:
        variable.set("of the call")
        task = asyncio.current_task()
        assert task is not None
        return task.get_name()

    name = without_waiting(unhurried.run_free(free_call(look).named("run")))
    assert name == f"{look.__qualname__} in /{unhurried.name}/run#1"
    assert variable.get() == "of the caller"


async def test_a_task_factory_needs_no_keywords(unhurried: ActorSystem) -> None:
    tasks: list[asyncio.Task[Any]] = []

    def factory(loop: asyncio.AbstractEventLoop, coroutine: Any) -> asyncio.Task[Any]:
        tasks.append(asyncio.Task(coroutine, loop=loop))
        return tasks[-1]

    loop = asyncio.get_running_loop()
    loop.set_task_factory(factory)
    try:
        assert await unhurried.run_free(free_call(echo, 1)) == 1
    finally:
        loop.set_task_factory(None)
    assert len(tasks) == 1


async def test_calls_inside_calls_do_not_share_a_stack(unhurried: ActorSystem) -> None:
    async def nested(depth: int) -> int:
        return await unhurried.run_free(free_call(nested, depth - 1)) if depth else 0

    assert await nested(sys.getrecursionlimit() // 8) == 0


@pytest.mark.parametrize(
    "each",
    [free_call(echo, 1), pure(1).timeout(5), gather([pure(1)])],
    ids=["call", "timeout", "gather"],
)
async def test_a_tight_loop_of_runs_lets_the_event_loop_run(each: AnyProgram) -> None:
    async with system_with_clock(count(step=0.001).__next__) as system:
        callback = mock.Mock()
        asyncio.get_running_loop().call_soon(callback)
        for _ in range(20):
            await system.run_free(each)
        callback.assert_called_once()


async def exit_in_task() -> None:
    sys.exit(3)


@pytest.mark.parametrize("exits", [free_call(exit_in_task), gather([free_call(sys.exit, 3)])])
def test_a_program_cleans_up_after_the_exit_of_a_task_or_a_branch(exits: AnyProgram) -> None:
    cleanup = mock.Mock()

    async def main() -> None:
        async with ActorSystem() as system:
            await system.run_free(exits.ensure(free_sleep(0).then(free_call(cleanup))))

    with pytest.raises(SystemExit):
        asyncio.run(main())
    cleanup.assert_called_once()
