"""What time limits mean, in every world: exactness, nesting, finalizers, asks."""

# Tests look at ends of any type: what isinstance leaves of a generic class has no type
# arguments, and neither have the parameters of lambdas given to programs of type Any.
# pyright: reportUnknownArgumentType=false
# pyright: reportUnknownLambdaType=false
# pyright: reportUnknownMemberType=false
# pyright: reportUnknownVariableType=false

import asyncio
import logging
from collections.abc import Callable
from typing import Any

import pytest
from common import Lost, Work, Worker, cleanup_errors, log, timed
from worlds import World, in_one_of_each

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Died,
    Directive,
    Do,
    FailedWith,
    Message,
    OneForOneStrategy,
    Program,
    Succeeded,
    bracket,
    catch,
    fail,
    free_ask,
    free_call,
    free_sleep,
    gather,
    handler,
    program,
    pure,
    race,
    recurs,
    zip_,
)
from effactor.errors import AskFailed, AskTimeout, HandlerFailed, Timeout
from effactor.middleware import RetryMiddleware
from effactor.programs import Exit, never
from effactor_interpreters.runtime.system.actor_system import system_of


def say(text: str) -> Program[None]:
    return free_call(log.append, text)


def die(error: BaseException) -> Program[Any]:
    def raise_it() -> Any:
        raise error

    return free_call(raise_it)


def run(world: World, value: Any) -> Exit[Any, Any]:
    outcome, _ = timed(world, value)
    return outcome


def about(seconds: float) -> Any:
    return pytest.approx(seconds, abs=0.5)


def with_worker(world: World, make: Callable[[ActorRef[Any]], Any]) -> Any:
    async def body(system: ActorSystem) -> Any:
        worker: ActorRef[Any] = await system.spawn(Worker, "worker")
        outcome = await system.run_free(make(worker).exit())
        await worker.ask(Work("last"))
        return outcome

    return world.run(body)


def timed_out_after(outcome: Exit[Any, Any], seconds: float) -> bool:
    return (
        isinstance(outcome, FailedWith)
        and isinstance(outcome.error, Timeout)
        and outcome.error.seconds == seconds
    )


# ------------------------------------------------------------ timeouts


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        (free_sleep(1).then(pure(1)), Succeeded(1)),
        (free_sleep(1).then(fail("no")), FailedWith("no")),
        (pure(1), Succeeded(1)),
    ],
)
def test_a_program_that_ends_in_time_ends_as_it_does(
    world: World, source: Any, expected: Any
) -> None:
    assert run(world, source.timeout(2)) == expected


def test_a_defect_in_time_is_the_wholes(world: World) -> None:
    error = Lost("bug")
    assert run(world, die(error).timeout(2)) == Died(error)


def test_a_program_is_interrupted_when_its_time_is_over(world: World) -> None:
    slow = free_sleep(99).then(say("never")).ensure(say("cleaned"))
    outcome, took = timed(world, slow.named("slow").timeout(2.5))
    assert timed_out_after(outcome, 2.5)
    assert took == about(2.5)
    assert log == ["cleaned"]
    assert isinstance(outcome, FailedWith)
    assert str(outcome.error) == "slow did not end within 2.5 s"


def test_its_finalizers_run_before_it_fails(world: World) -> None:
    slow = bracket(
        say("acquire"),
        lambda _: free_sleep(99),
        lambda _: free_sleep(3).then(say("release")),
    )
    outcome, took = timed(world, slow.timeout(1).lash(lambda _: say("failed")))
    assert outcome == Succeeded(None)
    assert log == ["acquire", "release", "failed"]
    assert took == about(4)


def test_zero_seconds_let_it_run_until_it_first_waits(world: World) -> None:
    assert run(world, say("a").then(say("b")).then(pure(1)).timeout(0)) == Succeeded(1)
    assert log == ["a", "b"]
    outcome = run(world, say("c").then(free_sleep(0)).then(say("never")).timeout(0))
    assert timed_out_after(outcome, 0)
    assert log == ["a", "b", "c"]


@pytest.mark.search
def test_zero_seconds_do_so_on_a_busy_loop_too(world: World) -> None:
    value = gather([pure(n).timeout(0) for n in range(5000)])
    assert run(world, value) == Succeeded(list(range(5000)))


def test_the_inner_limit_counts_if_it_is_shorter(world: World) -> None:
    inner = free_sleep(99).timeout(1)
    outcome, took = timed(world, inner.lash(lambda _: pure("inner")).timeout(2))
    assert outcome == Succeeded("inner")
    assert took == about(1)


def test_the_outer_limit_counts_if_it_is_shorter(world: World) -> None:
    inner = free_sleep(99).ensure(say("cleaned")).timeout(5).lash(lambda _: say("never"))
    outcome, took = timed(world, inner.timeout(1))
    assert timed_out_after(outcome, 1)
    assert took == about(1)
    assert log == ["cleaned"]


def test_an_uninterruptible_program_runs_to_its_end_and_then_fails(world: World) -> None:
    value = free_sleep(3).then(say("saved")).uninterruptible().timeout(1)
    outcome, took = timed(world, value)
    assert timed_out_after(outcome, 1)
    assert log == ["saved"]
    assert took == about(3)


def test_an_uninterruptible_failure_that_comes_too_late_is_a_timeout(world: World) -> None:
    value = free_sleep(3).then(fail("late")).uninterruptible().timeout(1)
    assert timed_out_after(run(world, value), 1)


def test_a_defect_goes_before_the_timeout(world: World, caplog: pytest.LogCaptureFixture) -> None:
    error = Lost("late")
    slow = free_sleep(3).then(die(error)).uninterruptible()
    assert run(world, slow.timeout(1)) == Died(error)
    assert caplog.records == []


def test_a_failed_cleanup_goes_before_the_timeout(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    error = Lost("late")
    outcome = run(world, free_sleep(9).ensure(die(error)).timeout(1))
    assert isinstance(outcome, Died)
    assert cleanup_errors(outcome.defect) == (None, error)
    assert [record.exc_info[1] for record in caplog.records if record.exc_info] == [outcome.defect]


def test_a_limit_inside_of_an_uninterruptible_program_interrupts(world: World) -> None:
    outcome, took = timed(world, free_sleep(99).timeout(1).uninterruptible())
    assert timed_out_after(outcome, 1)
    assert took == about(1)


def test_a_limit_inside_of_a_finalizer_interrupts(world: World) -> None:
    finalizer = free_sleep(99).timeout(1).lash(lambda _: say("gave up"))
    outcome, took = timed(world, race(free_sleep(99).ensure(finalizer), free_sleep(1)))
    assert outcome == Succeeded(None)
    assert log == ["gave up"]
    assert took == about(2)


def test_all_branches_inside_are_interrupted_together(world: World) -> None:
    def branch(n: int) -> Program[Any]:
        return free_sleep(99).ensure(free_sleep(1).then(say(f"cleaned {n}")))

    outcome, took = timed(world, gather([branch(1), branch(2)]).timeout(1))
    assert timed_out_after(outcome, 1)
    assert log == ["cleaned 1", "cleaned 2"]
    assert took == about(2)


def test_a_call_inside_is_cancelled_and_awaited(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    async def slow() -> None:
        try:
            await asyncio.sleep(99)
        finally:
            await asyncio.sleep(1)
            log.append("call ended")

    outcome, took = timed(world, free_call(slow).timeout(1))
    assert timed_out_after(outcome, 1)
    assert log == ["call ended"]
    assert took == about(2)
    assert caplog.records == []


def test_an_ask_in_the_mailbox_is_never_handled_after_the_time(world: World) -> None:
    def make(worker: ActorRef[Any]) -> Any:
        queued = free_sleep(1).then(free_ask(worker, Work("second")).timeout(1).attempt())
        return zip_(free_ask(worker, Work("first", 5)), queued.then(say("gave up")))

    with_worker(world, make)
    assert log == ["begin first", "gave up", "end first", "begin last", "end last"]


def test_an_ask_that_is_being_handled_is_handled_to_its_end(world: World) -> None:
    def make(worker: ActorRef[Any]) -> Any:
        return free_ask(worker, Work("first", 5)).timeout(1).attempt().then(say("gave up"))

    with_worker(world, make)
    assert log == ["begin first", "gave up", "end first", "begin last", "end last"]


@pytest.mark.parametrize("stop", ["cancel", "shutdown"])
def test_an_interrupt_from_outside_comes_before_the_timeout(world: World, stop: str) -> None:
    async def body(system: ActorSystem) -> float:
        clock = asyncio.get_running_loop().time
        before = clock()
        slow = free_sleep(99).ensure(free_sleep(4).then(say("cleaned")))
        value = slow.timeout(2).lash(lambda _: say("never"))
        task = asyncio.ensure_future(system.run_free(value))
        await asyncio.sleep(1)
        if stop == "cancel":
            task.cancel()
        else:
            await system.shutdown()
        with pytest.raises(asyncio.CancelledError):
            await task
        return clock() - before

    # The time is over while the finalizer runs; that interrupts nothing any more.
    assert world.run(body) == about(5)
    assert log == ["cleaned"]


async def test_stopping_an_actor_interrupts_its_limited_program(system: ActorSystem) -> None:
    class Runs(Actor[str]):
        @handler
        async def run(self, message: str) -> Any:
            slow = free_sleep(99).ensure(say("cleaned"))
            return await self.context.run_free(slow.timeout(50))

    ref = await system.spawn(Runs)
    ask = asyncio.ensure_future(ref.ask("go"))
    await asyncio.sleep(1)
    await ref.stop("now")
    await ref.join()
    assert log == ["cleaned"]
    with pytest.raises(AskFailed):
        await ask


def test_a_busy_program_is_interrupted_in_its_next_turn(world: World) -> None:
    @program
    def busy() -> Do[None]:
        while True:
            yield from pure(None)

    value = race(busy().timeout(0), never())
    assert timed_out_after(run(world, value), 0)


@pytest.mark.parametrize("end", ["success", "failure", "defect", "loss", "interrupt"])
def test_no_timer_is_left_when_it_has_ended(world: World, end: str) -> None:
    endings: dict[str, Any] = {
        "success": free_sleep(1),
        "failure": free_sleep(1).then(fail("no")),
        "defect": free_sleep(1).then(die(Lost())),
        "loss": free_sleep(50),
        "interrupt": free_sleep(50),
    }

    async def body(system: ActorSystem) -> list[Any]:
        loop: Any = asyncio.get_running_loop()
        value = race(endings[end].timeout(70), free_sleep(9))
        task = asyncio.ensure_future(system.run_free(value.exit()))
        await asyncio.sleep(2)
        if end == "interrupt":
            task.cancel()
        await asyncio.wait([task])
        timers = getattr(loop, "_scheduled", None)
        if timers is not None:
            return [timer for timer in timers if not timer.cancelled()]
        simulated: Any = system_of(system).world
        return list(simulated.timers.pending())

    assert world.run(body) == []


@pytest.mark.search
@in_one_of_each
@pytest.mark.parametrize("depth", [1_500])  # Python's recursion ends at 1,000
def test_thousands_of_limits_within_each_other_need_no_recursion(world: World, depth: int) -> None:
    # Long times, which nobody waits for: the innermost must have begun before the first is
    # over, also on a slow machine.
    deep: Any = free_sleep(2000).ensure(say("cleaned"))
    for _ in range(depth):
        deep = deep.timeout(50_000)
    assert run(world, deep) == Succeeded(None)
    assert timed_out_after(run(world, deep.timeout(1000)), 1000)
    assert run(world, race(deep, free_sleep(1000).then(pure("won")))) == Succeeded("won")
    assert log == ["cleaned"] * 3


# ------------------------------------------------------------ asks inside a timeout


def ask_ends(worker: ActorRef[Any], text: str) -> Program[None, Any]:
    """Ask for work of 50 s, and log how that ended."""

    def say_how(outcome: Exit[Any, Any]) -> Program[None]:
        ending = outcome.error if isinstance(outcome, FailedWith) else outcome
        return say(type(ending).__name__)

    return free_ask(worker, Work(text, 50)).exit().bind(say_how)


def test_a_timeout_hands_nothing_on(world: World) -> None:
    def make(worker: ActorRef[Any]) -> Any:
        return ask_ends(worker, "x").fork().timeout(5).bind(lambda fiber: fiber.join())

    with_worker(world, make)
    assert log[:3] == ["begin x", "end x", "Succeeded"]


def test_an_ask_inside_ends_by_the_interrupt_and_not_by_its_own_timeout(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        worker: ActorRef[Any] = await system.spawn(Worker)
        return await system.run_free(ask_ends(worker, "x").timeout(5).exit())

    assert timed_out_after(world.run(body), 5)
    assert log == ["begin x"]


def test_an_interrupt_that_overtakes_a_timeout_logs_what_dies(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    async def body(system: ActorSystem) -> None:
        value = free_sleep(99).ensure(die(Lost("late"))).timeout(50)
        task = asyncio.ensure_future(system.run_free(value))
        await asyncio.sleep(1)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task

    with caplog.at_level(logging.ERROR, "effactor.program"):
        world.run(body)
    # It is logged when it happens, and again when the interrupt replaces it.
    first, second = (record.exc_info[1] for record in caplog.records if record.exc_info)
    assert str(first) == "the cleanup after an interrupt has failed with Lost: late"
    assert second is first


# ------------------------------------------------------------ timeouts and OSError


def ask_in_vain() -> None:
    raise AskTimeout("/far", "m", 1)


TIMEOUTS = [free_call(ask_in_vain).refine(AskTimeout), never().timeout(1)]


@pytest.mark.parametrize("late", TIMEOUTS, ids=["ask", "program"])
async def test_who_recovers_from_an_os_error_means_no_timeout(
    system: ActorSystem, late: Any
) -> None:
    def recovered(*errors: type[Exception]) -> Any:
        return catch(*errors)(lambda _: pure("recovered"))(late).exit()

    assert isinstance(await system.run_free(recovered(OSError)), FailedWith)
    assert isinstance(await system.run_free(recovered(OSError, ValueError)), FailedWith)
    assert await system.run_free(recovered(TimeoutError)) == Succeeded("recovered")
    assert await system.run_free(recovered(OSError, AskFailed, Timeout)) == Succeeded("recovered")


async def test_refining_os_errors_leaves_a_timeout_a_defect(system: ActorSystem) -> None:
    refined = [free_call(ask_in_vain).refine(kind).exit() for kind in (OSError, TimeoutError)]
    assert [type(await system.run_free(value)) for value in refined] == [Died, FailedWith]


@pytest.mark.parametrize("error", [AskTimeout("/far", "m", 1), Timeout(1, "a program")])
def test_a_decider_for_os_errors_is_not_for_timeouts(error: Exception) -> None:
    def directive(kind: type[Exception]) -> Directive:
        return OneForOneStrategy(decider={kind: Directive.STOP}).decide(error)

    assert directive(OSError) is Directive.RESTART
    assert directive(TimeoutError) is Directive.STOP
    assert directive(Exception) is Directive.STOP


class Read(Message[None, OSError]):
    """Declares what goes wrong with files."""


class Reader(Actor[Read]):
    @handler
    def read(self, message: Read) -> None:
        log.append("read")
        ask_in_vain()


def test_a_timeout_in_a_handler_is_no_os_error_that_the_message_declares(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        ref = await system.spawn(Reader, middlewares=[RetryMiddleware(recurs(3))])
        return (await system.run_free(free_ask(ref, Read()).attempt())).failure()

    assert isinstance(world.run(body), HandlerFailed)
    assert log == ["read"]  # the middleware has not retried it as an OSError either
