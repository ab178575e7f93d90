"""The five rules for cleanup, on each engine. `tests/fibers/test_cleanups.py` has no `Durable`."""

import asyncio
import logging
import re
from collections.abc import AsyncGenerator, Callable, Iterable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final

import pytest
from durable.engines.keyed_provider import (
    act,
    also_under_run_free,
    named,
    on,
    on_each_engine,
    provider,
    reset,
    runner_of,
    step,
    stuck,
)
from lives import DAY, Book, BusyError, Engine, Note, Read, as_main, ticking
from waiting import eventually, until

from effactor import (
    Do,
    Effect,
    Program,
    Timeout,
    bracket,
    catch,
    fail,
    free_ask,
    free_call,
    free_log,
    free_run_child,
    free_sleep,
    free_wait_for_signal,
    gather,
    perform,
    program,
    pure,
    race,
    virtual,
)
from effactor.coordination import Limit, Queue
from effactor.durable import Durable
from effactor.errors import BranchesFailed, Failed, RunCancelled, RunStuck
from effactor.programs import (
    Again,
    acquire_release,
    at_least,
    checkpoint,
    first_success,
    scoped,
    step_attempt,
    step_key,
)

type Bodies = dict[str, Program[Any, Any, Any]]
type Wrapper = Callable[[Program[Any, Any]], Program[Any, Any]]

ALWAYS: Final = 10_000  # calls that an outage lasts
SKIPS: Final = "fail would skip the rest of that cleanup"
CHARGE: Final = step("charge")
REFUND: Any = step("refund")
NEVER: Final = free_wait_for_signal("never")


def calls_of(run: str) -> list[str]:
    """List the calls of a run and of its descendants, whose keys begin with its id."""
    pairs = zip(provider.calls, provider.keys, strict=True)
    return [call for call, key in pairs if key.startswith(f"{run}/")]


def keys_of(run: str, what: str) -> set[str]:
    pairs = zip(provider.calls, provider.keys, strict=True)
    return {key for call, key in pairs if call == what and key.startswith(f"{run}/")}


@asynccontextmanager
async def started(engine: Engine, bodies: Bodies, *others: Any) -> AsyncGenerator[Durable]:
    """Start a run for each body, whose id is its name."""
    main = named(bodies)
    async with engine.process(main, *others) as durable:
        for run in bodies:
            await durable.start(main(run), id=run)
        yield durable


async def end_of(durable: Durable, run: str) -> object:
    """Return the result of a run, or else the class of its error."""
    try:
        return await ticking(durable.result(run))
    except Exception as error:
        return type(error)


async def ends_of(durable: Durable, runs: Iterable[str]) -> dict[str, object]:
    names = list(runs)
    ends = await asyncio.gather(*(end_of(durable, run) for run in names))
    return dict(zip(names, ends, strict=True))


async def stuck_descendant(durable: Durable, run: str) -> str:
    with pytest.raises(RunStuck) as raised:
        await ticking(durable.result(run))
    found = re.match(r"it waits for the run '(.*?)', which is stuck", raised.value.reason)
    assert found is not None, raised.value.reason
    return found[1]


def bug(_: object = None) -> None:
    if not provider.is_fixed:
        raise KeyError("a typo")


# ------------------------------------------------------------ 1. a cleanup succeeds, or is stuck


@program
def order(sell: Callable[[], Program[Any, Any]]) -> Do[str, Any]:
    try:
        yield from sell()
    except ConnectionError, Timeout, Failed:
        return "not sold"
    return "sold"


def catching(sell: Program[Any, Any]) -> Program[str, Any]:
    return order(lambda: sell)


@program
def refund_or_fail() -> Do[None, Any]:
    try:
        yield from REFUND
    except ConnectionError:
        yield from free_log("info", "no refund")
        yield from fail(BusyError())


CLEANUPS: Final[Bodies] = {
    "on_error": CHARGE.on_error(REFUND),
    "ensure": CHARGE.ensure(REFUND),
    "bracket": bracket(pure(1), lambda _: CHARGE, lambda _: REFUND),
    "acquire_release": scoped(acquire_release(pure(1), lambda _: REFUND).then(CHARGE)),
    "on_interrupt": NEVER.on_interrupt(REFUND).timeout(0.1),
    "lost race": race(NEVER.on_error(REFUND), CHARGE.delayed(0.1)),
    "exit": CHARGE.on_error(REFUND).exit().then(CHARGE),
    "collect": gather([CHARGE.on_error(REFUND)], mode="collect").then(CHARGE),
    "refine outside": CHARGE.on_error(REFUND).refine(ConnectionError),
    "declared": CHARGE.on_error(REFUND.refine(ConnectionError)),
    "declared in ensure": CHARGE.ensure(REFUND.refine(ConnectionError)),
    "declared in a release": bracket(
        pure(1), lambda _: CHARGE, lambda _: REFUND.refine(ConnectionError)
    ),
    "no exception": CHARGE.on_error(REFUND.refine(ConnectionError).alt(str)),
    "turned into a failure": CHARGE.on_error(refund_or_fail()),
    "retried": CHARGE.on_error(REFUND.retry(1, on=ConnectionError)),
    "declared and retried": CHARGE.on_error(REFUND.refine(ConnectionError).retry(1)),
    "retried or_defect": CHARGE.on_error(REFUND.refine(ConnectionError).retry(1).or_defect()),
    "with a permit": CHARGE.on_error(Limit("refunds", 100).with_permit(REFUND)),
    "nested": CHARGE.on_error(pure(None).ensure(REFUND).exit()),
    "in a fork": CHARGE.on_error(REFUND.refine(ConnectionError).fork()),
    "last alternative": CHARGE.on_error(first_success(REFUND.refine(ConnectionError))),
}


@pytest.mark.thorough
@on_each_engine
async def test_nothing_outside_of_a_cleanup_catches_its_error(engine: Engine) -> None:
    reset(charge=ALWAYS, refund=ALWAYS)
    bodies = {name: catching(sell) for name, sell in CLEANUPS.items()}
    async with started(engine, bodies) as durable:
        for run in bodies:
            status = await stuck(durable, run)
            assert status.reason.startswith("in a cleanup, "), run
            assert SKIPS in status.reason
        failed_refunds = {run: calls_of(run).count("refund") for run in bodies}
        provider.outages["refund"] = 0
        for run in bodies:
            await durable.resume(run)
        assert await ends_of(durable, bodies) == dict.fromkeys(bodies, "not sold")
    for run in bodies:
        assert calls_of(run).count("refund") == failed_refunds[run] + 1, run
        assert len(keys_of(run, "refund")) == 1, run


@program
def close_quietly() -> Do[None, Any]:
    with suppress(ConnectionError, Timeout):
        yield from gather([REFUND.refine(ConnectionError)])
    with suppress(Timeout):
        yield from NEVER.timeout(0.1)


@pytest.mark.thorough
@on_each_engine
async def test_code_inside_of_a_cleanup_catches_its_errors(engine: Engine) -> None:
    reset(refund=ALWAYS)
    tolerant: dict[str, Any] = {
        "exit": REFUND.ensure(pure(None)).exit(),
        "attempt": REFUND.ensure(pure(None)).refine(ConnectionError).attempt(),
        "except": close_quietly(),
        "timeout": NEVER.timeout(0.1).exit(),
        "alternative": first_success(REFUND.refine(ConnectionError), step("credit").delayed(0.1)),
        "in a fork": REFUND.exit().fork(),
    }
    bodies = {name: CHARGE.ensure(cleanup) for name, cleanup in tolerant.items()}
    async with started(engine, bodies) as durable:
        assert await ends_of(durable, bodies) == dict.fromkeys(bodies, "charge")


@program
def declaring_its_outage() -> Do[None, Any]:
    try:
        yield from REFUND.ensure(step("close"))
    except ConnectionError:
        yield from fail(BusyError())


@on("simulated")
async def test_an_error_that_changes_inside_of_a_cleanup_is_caught_as_what_it_becomes(
    engine: Engine,
) -> None:
    reset(refund=ALWAYS)
    declared = REFUND.ensure(step("close")).refine(ConnectionError)
    changes: dict[str, tuple[Any, type[Exception]]] = {
        "except": (declaring_its_outage(), BusyError),
        "alt": (declared.alt(lambda _: BusyError()), BusyError),
        "quorum": (at_least(1, declared), BranchesFailed),
    }
    bodies: Bodies = {}
    for name, (cleanup, new_class) in changes.items():
        bodies[f"caught {name}"] = CHARGE.ensure(catch(new_class)(pure)(cleanup))
        bodies[f"missed {name}"] = CHARGE.ensure(catch(ConnectionError)(pure)(cleanup))
    async with started(engine, bodies) as durable:
        for name in changes:
            assert await end_of(durable, f"caught {name}") == "charge"
            assert "its step `act` has raised" in (await stuck(durable, f"missed {name}")).reason
            assert calls_of(f"missed {name}") == ["charge", "refund"]


async def hang_until_fixed(what: str) -> None:
    act(what)
    await until(lambda: provider.is_fixed)
    act(f"{what} done")


HANGING_REFUND: Any = free_call(hang_until_fixed, "refund")


@program
def refund_in_time() -> Do[None, Any]:
    try:
        yield from HANGING_REFUND.timeout(2)
    except Timeout:
        yield from fail("too slow")


@pytest.mark.thorough
@on_each_engine
async def test_a_cleanup_that_times_out_is_resumed_with_its_key(engine: Engine) -> None:
    refunds: dict[str, Any] = {
        "timeout": HANGING_REFUND.timeout(2),
        "or_defect": HANGING_REFUND.timeout(2).or_defect(),
        "retried": HANGING_REFUND.timeout(2).retry(1),
        "around a retry": HANGING_REFUND.retry(1).timeout(2),
        "around two steps": step("note").then(HANGING_REFUND).timeout(2),
        "turned into a failure": refund_in_time(),
    }
    bodies = {name: catching(NEVER.timeout(0).on_error(each)) for name, each in refunds.items()}
    async with started(engine, bodies) as durable:
        for run in bodies:
            assert (await stuck(durable, run)).reason.startswith("in a cleanup, "), run
        provider.is_fixed = True
        for run in bodies:
            await durable.resume(run)
        assert await ends_of(durable, bodies) == dict.fromkeys(bodies, "not sold")
    for run in bodies:
        assert calls_of(run)[-1] == "refund done", run
        assert len(keys_of(run, "refund")) == 1, run
    assert calls_of("around two steps").count("note") == 1


@pytest.mark.thorough
@on("simulated")
async def test_resume_after_a_timeout_counts_as_an_attempt_each_time(engine: Engine) -> None:
    async with started(engine, {"r": CHARGE.ensure(HANGING_REFUND.timeout(2))}) as durable:
        for _ in range(2):
            assert "its time is over" in (await stuck(durable, "r")).reason
            await durable.resume("r")
        await stuck(durable, "r")
    assert provider.attempts == [1, 1, 2, 3]


@on_each_engine
async def test_a_run_is_stuck_before_a_sibling_of_the_failed_refund_is_cancelled(
    engine: Engine,
) -> None:
    reset(refund=ALWAYS)
    slow = step("release").delayed(1).on_error(step("gave up"))
    refunds: Any = [slow, REFUND.refine(ConnectionError)]
    groups: dict[str, Any] = {"gather": gather(refunds), "quorum": at_least(2, *refunds)}
    bodies: Bodies = {name: fail("declined").on_error(group) for name, group in groups.items()}
    async with started(engine, bodies) as durable:
        for run in bodies:
            await stuck(durable, run)
        provider.outages.clear()
        for run in bodies:
            await durable.resume(run)
            assert await end_of(durable, run) is Failed
            assert sorted(calls_of(run)) == ["refund", "refund", "release"]


@pytest.mark.thorough
@on_each_engine
async def test_a_cleanup_is_stuck_during_a_cancellation_too(engine: Engine) -> None:
    reset(refund=ALWAYS)
    bodies = {
        "declared": NEVER.on_error(REFUND.refine(ConnectionError)),
        "timeout": NEVER.on_error(HANGING_REFUND.timeout(2)),
        "except": swallowing_the_interrupt(),
        "bug in finally": logging_with_a_typo(),
    }
    async with started(engine, bodies) as durable:
        for run in bodies:
            await eventually(lambda run=run: waits_of(durable, run), ("signal 'never'",))
            assert await durable.cancel(run)
        for run in bodies:
            assert (await stuck(durable, run)).reason.startswith("in a cleanup, "), run
        provider.outages.clear()
        provider.is_fixed = True
        for run in "declared", "timeout", "except":
            await durable.resume(run)
    async with started(engine, bodies) as durable:
        assert await ends_of(durable, bodies) == dict.fromkeys(bodies, RunCancelled)


async def waits_of(durable: Durable, run: str) -> tuple[str, ...]:
    return (await durable.status(run)).waits


@program
def swallowing_the_interrupt() -> Do[None, Any]:
    try:
        yield from NEVER
    except BaseException:
        yield from REFUND


@program
def logging_with_a_typo() -> Do[None, Any]:
    try:
        yield from NEVER
    finally:
        yield from free_log("info", "ended", details=bug())


@pytest.mark.thorough
@on_each_engine
async def test_fail_gives_up_one_cleanup_and_interrupts_the_whole_run(engine: Engine) -> None:
    reset(charge=ALWAYS, refund=ALWAYS)
    skipped = step("skipped")
    undo: Any = REFUND.then(skipped)
    fails_twice: Any = REFUND.refine(ConnectionError).alt(str).or_defect().then(skipped)
    inner: Bodies = {
        "after an error": CHARGE.on_error(undo),
        "after a success": pure(1).ensure(undo),
        "or_defect": CHARGE.on_error(fails_twice),
        "in a branch": gather([CHARGE.on_error(undo), NEVER]),
        "in a fork": CHARGE.on_error(undo).exit().then(skipped).fork().then(NEVER),
        "in a cleanup": CHARGE.on_error(pure(1).ensure(undo).then(step("other"))),
        "timeout": CHARGE.on_error(NEVER.timeout(0.1).or_defect().then(skipped)),
    }
    bodies = {
        name: catching(body).exit().then(skipped).on_error(step("outer"))
        for name, body in inner.items()
    }
    async with started(engine, bodies) as durable:
        for run in bodies:
            await stuck(durable, run)
            await durable.fail(run)
        ends = await ends_of(durable, bodies)
        states = {(await durable.status(run)).state for run in bodies}
    others = {"or_defect": Failed, "timeout": Failed}
    assert ends == dict.fromkeys(bodies, ConnectionError) | others
    assert states == {"failed"}
    assert "skipped" not in provider.calls
    assert [calls_of(run)[-1] for run in bodies] == ["outer"] * len(bodies)
    assert "other" in calls_of("in a cleanup")


@on_each_engine
async def test_each_cleanup_needs_a_fail_of_its_own(engine: Engine) -> None:
    reset(refund=ALWAYS, release=ALWAYS)
    async with started(engine, {"r": CHARGE.ensure(REFUND).ensure(step("release"))}) as durable:
        for what in "refund", "release":
            await eventually(lambda: failed_step_of(durable, "r"), f"call act({what!r})")
            await durable.fail("r")
        with pytest.raises(ExceptionGroup) as raised:
            await ticking(durable.result("r"))
    assert [str(error) for error in raised.value.exceptions] == ["refund", "release"]


async def failed_step_of(durable: Durable, run: str) -> str:
    return (await durable.status(run)).step


@program
def refund_in_rounds(rounds: int) -> Do[Any, Any]:
    if rounds:
        return Again(refund_in_rounds(rounds - 1))
    return (yield from REFUND.refine(ConnectionError))


@program
def through_a_child() -> Do[Any, Any]:
    return (yield from free_run_child(refund_in_rounds(1)))


@pytest.mark.thorough
@on_each_engine
async def test_a_child_run_that_a_cleanup_starts_is_a_cleanup(engine: Engine) -> None:
    reset(charge=ALWAYS, refund=ALWAYS)
    undo: Any = free_run_child(through_a_child()).then(step("rest"))
    bodies = dict.fromkeys(["resume", "fail"], catching(CHARGE.on_error(undo)))
    async with started(engine, bodies, through_a_child, refund_in_rounds) as durable:
        children = {run: await stuck_descendant(durable, run) for run in bodies}
        for child in children.values():
            assert (await durable.status(child)).reason.startswith("in a cleanup, ")
            with pytest.raises(RunStuck, match="a cleanup has started it"):
                await durable.cancel(child)
            with pytest.raises(ValueError, match="a cleanup has started it"):
                await durable.cancel(child.rsplit("/", 2)[0])
        provider.outages["refund"] = 0
        for verb, child in children.items():
            await getattr(durable, verb)(child)
        assert await ends_of(durable, bodies) == {"resume": "not sold", "fail": ConnectionError}
    assert calls_of("resume") == ["charge", "refund", "refund", "rest"]
    assert calls_of("fail") == ["charge", "refund"]


@on_each_engine
async def test_to_terminate_the_child_of_a_cleanup_gives_up_no_cleanup_of_its_parent(
    engine: Engine,
) -> None:
    reset(refund=ALWAYS)
    undo: Any = free_run_child(refund_in_rounds(0), id="child").then(step("rest"))
    async with started(engine, {"r": CHARGE.ensure(undo)}, refund_in_rounds) as durable:
        await stuck_descendant(durable, "r")
        for verb in durable.resume, durable.fail:
            with pytest.raises(ValueError, match=r"is not stuck itself.*for the run 'child'"):
                await verb("r")
        await durable.terminate("child")
        assert (await stuck(durable, "r")).reason.startswith("in a cleanup, ")
        await durable.fail("r")
        assert await end_of(durable, "r") is RunCancelled


@on("simulated")
async def test_fail_in_a_fork_of_a_cleanup_interrupts_no_other_part_of_that_fork(
    engine: Engine,
) -> None:
    reset(refund=ALWAYS)
    in_fork: Any = CHARGE.ensure(REFUND).then(step("rest of the fork").delayed(1))
    async with started(engine, {"r": pure(1).ensure(in_fork.fork())}) as durable:
        await stuck(durable, "r")
        await durable.fail("r")
        assert await end_of(durable, "r") is ConnectionError
    assert provider.calls == ["charge", "refund", "rest of the fork"]


@program
def waiting_child() -> Do[Any]:
    return (yield from NEVER)


@on_each_engine
async def test_the_cleanup_itself_can_cancel_its_child(engine: Engine) -> None:
    bodies = {"r": CHARGE.ensure(free_run_child(waiting_child()).timeout(0.5).exit())}
    async with started(engine, bodies, waiting_child) as durable:
        assert await end_of(durable, "r") == "charge"


@on("simulated")
async def test_the_error_of_an_earlier_child_is_held_back_in_a_cleanup(engine: Engine) -> None:
    reset(refund=ALWAYS)
    forked = free_run_child(refund_in_rounds(0)).fork()
    body = forked.bind(lambda fork: fork.wait().ensure(fork.join().then(step("rest"))))
    async with started(engine, {"r": body}, refund_in_rounds) as durable:
        assert (await stuck(durable, "r")).reason.startswith("in a cleanup, ")


@also_under_run_free
async def test_a_cleanup_waits_for_its_own_forks(engine: Engine) -> None:
    undo = REFUND.delayed(0.3).fork().then(step("release").delayed(0.1).fork().timeout(60))
    async with runner_of(engine, {"r": CHARGE.ensure(undo).then(step("next"))}) as runner:
        await runner.run("r")
    assert provider.calls[0] == "charge"
    assert sorted(provider.calls[1:3]) == ["refund", "release"]
    assert provider.calls[3:] == ["next"]


@on("simulated")
async def test_code_whose_cleanup_newly_fails_does_not_fit_a_run_that_has_passed_it(
    engine: Engine,
) -> None:
    def undone_by(cleanup: Any) -> Any:
        return as_main(fail("declined").on_error(cleanup).on_error(free_wait_for_signal("go")))

    await engine.suspend(undone_by(pure(None)))
    async with engine.outsider(undone_by(fail("new"))) as other:
        assert "its journal has no failed cleanup" in (await other.check())[engine.id].reason


# ------------------------------------------------------------ 2. a call keeps its key


def until_fixed(answer: object) -> Program[object, BusyError]:
    """Reject an answer, as a workflow does with the status 504."""
    return pure(answer) if provider.is_fixed else fail(BusyError())


def until_third(answer: object) -> Program[object, BusyError]:
    return pure(answer) if answer == 3 else fail(BusyError())


def count_polls() -> int:
    act("poll")
    return provider.calls.count("poll")


async def poll_in_checkpoint() -> int:
    polls = await checkpoint("status", count_polls)
    if step_attempt() == 2:
        raise ConnectionError  # the next attempt must find the checkpoint of this one
    return polls


@on_each_engine
async def test_after_a_rejected_result_checkpoints_run_again_with_their_keys(
    engine: Engine,
) -> None:
    polling = free_call(poll_in_checkpoint).bind(until_third)
    retried = polling.retry(5, on=(BusyError, ConnectionError))
    async with started(engine, {"r": retried}) as durable:
        assert await end_of(durable, "r") == 3
        assert (await durable.status("r")).state == "succeeded"
    assert provider.attempts == [1, 2, 4]
    assert provider.count_keys() == 1


@also_under_run_free
async def test_an_ask_gets_a_new_key_after_a_rejected_result(engine: Engine) -> None:
    book = virtual(Book, "b")
    polling = free_ask(book, Note("poll")).bind(until_third).retry(5)
    async with runner_of(engine, {"r": polling.then(free_ask(book, Read()))}) as runner:
        assert await runner.run("r") == ["poll"] * 3


@dataclass(frozen=True)
class Poll(Effect[int]):
    pass


@on("simulated")
async def test_an_effect_keeps_its_key_like_a_call(engine: Engine) -> None:
    main = as_main(perform(Poll()).bind(until_third).retry(5))
    async with engine.process(main, handlers={Poll: lambda _: count_polls()}) as durable:
        assert await durable.run(main(), id="r") == 3
    assert provider.count_keys() == 1


@program
def pay(wait: Program[Any, Any]) -> Do[str, Any]:
    yield from wait
    bug()
    return "paid"


@on_each_engine
async def test_a_bug_after_the_step_passes_a_retry_of_each_exception(engine: Engine) -> None:
    attempts: Bodies = {
        "call": pay(CHARGE),
        "permit and timeout": Limit("pay", 100).with_permit(pay(CHARGE)).timeout(600),
        "inner retry": pay(CHARGE.retry(1, on=ConnectionError)),
        "signal": pay(free_wait_for_signal("go")),
    }
    bodies = {name: each.retry(3, on=(OSError, Exception)) for name, each in attempts.items()}
    async with started(engine, bodies) as durable:
        await durable.signal("signal", "go")
        for run in bodies:
            reason = (await stuck(durable, run)).reason
            assert re.search(r"line \d+ of .*test_cleanup.py has raised it after the step", reason)
            assert ".retry(..., on=KeyError)" in reason
    provider.is_fixed = True
    async with started(engine, bodies) as durable:
        assert await ends_of(durable, bodies) == dict.fromkeys(bodies, "paid")
    assert provider.calls == ["charge"] * 3


@on_each_engine
async def test_an_exception_that_is_named_or_declared_is_no_such_bug(engine: Engine) -> None:
    bodies = {
        "named": pay(CHARGE).retry(2, on=LookupError).exit(),
        "refined inside": pay(CHARGE).refine(KeyError).retry(2, on=Exception),
        "refined outside": pay(CHARGE).retry(2, on=Exception).refine(KeyError),
        "of the step": pay(step("flaky")).retry(5, on=Exception).exit(),
    }
    reset(flaky=2)
    async with started(engine, bodies) as durable:
        await ends_of(durable, bodies)
    calls = {run: len(calls_of(run)) for run in bodies}
    assert calls == {"named": 3, "refined inside": 3, "refined outside": 1, "of the step": 3}
    assert provider.count_keys() == len(bodies)


@on_each_engine
async def test_resume_repeats_a_call_whose_answer_a_cleanup_has_rejected(engine: Engine) -> None:
    polling = free_call(poll_and_count).bind(lambda polls: until_third(polls + 1))
    asking = free_ask(virtual(Book, "b"), Note("refund")).bind(until_fixed)
    bodies: Bodies = {"call": CHARGE.ensure(polling), "ask": CHARGE.ensure(asking)}
    async with started(engine, bodies) as durable:
        assert "has ended, and its code has then failed" in (await stuck(durable, "call")).reason
        await durable.resume("call")
        assert await end_of(durable, "call") == "charge"
        await stuck(durable, "ask")
        with pytest.raises(ValueError, match="deploy code that retries that failure"):
            await durable.resume("ask")  # with a new key, the actor could refund twice
    assert len(keys_of("call", "poll")) == 1


@on_each_engine
async def test_resume_also_repeats_a_rejected_call_behind_or_defect(engine: Engine) -> None:
    async with started(engine, {"r": CHARGE.ensure(REFUND.bind(until_fixed).or_defect())}) as runs:
        assert "which repeats only that step" in (await stuck(runs, "r")).reason
        provider.is_fixed = True
        await runs.resume("r")
        assert await end_of(runs, "r") == "charge"
    assert provider.calls == ["charge", "refund", "refund"]


@program
def refund_or_alert() -> Do[None, Any]:
    try:
        yield from REFUND
    except ConnectionError as error:
        yield from step("alert")
        if provider.is_fixed:
            yield from REFUND
        else:
            yield from fail(error)


@pytest.mark.thorough
@on_each_engine
async def test_resume_does_not_repeat_the_alert_in_place_of_the_refund(engine: Engine) -> None:
    reset(refund=1)
    bodies: Bodies = {"r": CHARGE.ensure(refund_or_alert().or_defect())}
    async with started(engine, bodies) as durable:
        await stuck(durable, "r")
        with pytest.raises(ValueError, match="takes the failed step again at the end of the"):
            await durable.resume("r")
    provider.is_fixed = True
    async with started(engine, bodies) as durable:
        await until(lambda: provider.calls == ["charge", "refund", "alert", "refund"])
        assert await end_of(durable, "r") == "charge"


@on("simulated")
async def test_an_exception_is_no_bug_after_the_step_unless_a_step_has_succeeded(
    engine: Engine,
) -> None:
    def raise_once(seen: list[int], _: object) -> None:
        seen.append(1)
        if len(seen) == 1:
            raise KeyError

    reset(flaky=1)
    bodies: Bodies = {
        "before any step": pure(1).map(partial(raise_once, [])).then(CHARGE),
        "of the step": step("flaky").timeout(60),
    }
    bodies = {name: each.retry(1, on=Exception) for name, each in bodies.items()}
    async with started(engine, bodies) as durable:
        assert await ends_of(durable, bodies) == {
            "before any step": "charge",
            "of the step": "flaky",
        }


@on("simulated")
async def test_a_bug_before_the_step_of_a_later_attempt_is_retried(engine: Engine) -> None:
    def raise_in_the_second_attempt(_: object) -> None:
        attempts.append(1)
        if len(attempts) == 2:
            raise KeyError

    attempts: list[int] = []
    attempt = pure(1).map(raise_in_the_second_attempt).then(CHARGE)
    polling = attempt.bind(lambda _: pure(1) if len(attempts) > 2 else fail(BusyError()))
    async with started(engine, {"r": polling.retry(3, on=Exception)}) as durable:
        assert await end_of(durable, "r") == 1


async def poll_and_count() -> int:
    return await checkpoint("status", count_polls)


# ------------------------------------------------------------ 3. forks end before the cleanup


async def charge_stubbornly() -> None:
    act("begin")
    with suppress(asyncio.CancelledError):
        await asyncio.Event().wait()
    await asyncio.sleep(0.3)
    act("charge")


async def wait_for_the_charge() -> None:
    run = step_key().partition("/")[0] if "/" in step_key() else ""
    await until(lambda: "begin" in (calls_of(run) if run else provider.calls))


@also_under_run_free
async def test_the_forks_of_a_failed_program_end_before_its_cleanup(engine: Engine) -> None:
    forked = free_call(charge_stubbornly).fork()
    sell = forked.then(free_call(wait_for_the_charge)).then(fail(ConnectionError()))
    bodies = {
        "on_error": sell.on_error(REFUND),
        "ensure": sell.timeout(600).ensure(REFUND),
        "bracket": bracket(pure(1), lambda _: sell, lambda _: REFUND),
    }
    async with runner_of(engine, {name: catching(each) for name, each in bodies.items()}) as runner:
        for name in bodies:
            reset()
            assert await runner.run(name) == "not sold"
            assert provider.calls == ["begin", "charge", "refund"], name


@also_under_run_free
async def test_other_forks_live_on(engine: Engine) -> None:
    @program
    def body() -> Do[list[str], Any]:
        earlier = yield from step("earlier").delayed(0.5).fork()
        yield from fail("declined").on_error(REFUND).exit()
        succeeded = yield from step("succeeded").delayed(0.2).fork().ensure(step("close"))
        return [(yield from earlier.join()), (yield from succeeded.join())]

    async with runner_of(engine, {"r": CHARGE.then(body())}) as runner:
        assert await runner.run("r") == ["earlier", "succeeded"]


# ------------------------------------------------------------ 4. Python's own cleanup is refused


@program
def with_finally() -> Do[None, Any]:
    try:
        yield from CHARGE
    finally:
        yield from step("release")


@program
def with_except() -> Do[None, Any]:
    try:
        yield from CHARGE
    except Exception:
        yield from step("release")
        raise


class Shop:
    """Nothing names its plain generator, so only a run can come across it."""

    def sell(self) -> Do[None, Any]:
        try:
            yield from CHARGE
        finally:
            yield from step("release")


@program
def with_plain_generator() -> Do[None, Any]:
    yield from Shop().sell()


REFUSED: Final[Bodies] = {
    "finally": with_finally(),
    "except": with_except(),
    "plain generator": with_plain_generator(),
    "finalizer in a retry": CHARGE.ensure(step("release")).retry(1),
    "second step": step("first").then(CHARGE).retry(1, on=Exception),
}


def after_a_booking(refused: Program[Any, Any]) -> Program[Any, Any]:
    return step("book").then(refused).exit().then(step("skipped")).on_error(REFUND)


@on_each_engine
async def test_a_refusal_names_its_line_and_comes_before_the_step(engine: Engine) -> None:
    async with started(engine, {name: catching(each) for name, each in REFUSED.items()}) as durable:
        reasons = {run: (await stuck(durable, run)).reason for run in REFUSED}
    for run, reason in reasons.items():
        assert re.search(r"line \d+ of .*test_cleanup.py", reason), run
    assert "write `yield from work().ensure(step('release'))`" in reasons["finally"]
    assert "write `yield from work().on_error(step('release'))`" in reasons["except"]
    assert provider.calls == ["first"]


@pytest.mark.thorough
@on_each_engine
async def test_cancel_and_fail_refund_a_run_that_is_refused(engine: Engine) -> None:
    bodies = {
        f"{verb} {name}": after_a_booking(refused)
        for verb in ("cancel", "fail")
        for name, refused in REFUSED.items()
    }
    async with started(engine, bodies) as durable:
        for run in bodies:
            await stuck(durable, run)
            with pytest.raises(ValueError, match="has no step to repeat"):
                await durable.resume(run)
            await getattr(durable, run.split()[0])(run)
        await ends_of(durable, bodies)
        states = [(await durable.status(run)).state for run in bodies]
    assert states == ["cancelled" if run.startswith("cancel") else "failed" for run in bodies]
    assert set(provider.calls) == {"book", "first", "refund"}
    assert provider.calls.count("refund") == len(bodies)


@pytest.mark.thorough
@on_each_engine
async def test_the_advised_code_continues_a_refused_run_or_finishes_its_cleanup(
    engine: Engine,
) -> None:
    def version(first: Program[Any, Any], second: Program[Any, Any]) -> Bodies:
        parts = {"block": first, "retry": second}
        return {
            f"{verb} {name}": step("book").then(part).on_error(HANGING_REFUND)
            for verb in ("wait", "cancel", "fail")
            for name, part in parts.items()
        }

    refused = version(with_finally(), REFUSED["second step"])
    async with started(engine, refused) as durable:
        for run in refused:
            await stuck(durable, run)
            if not run.startswith("wait"):
                await getattr(durable, run.split()[0])(run)
        await until(lambda: provider.calls.count("refund") == 4)
    provider.is_fixed = True
    fixed = version(CHARGE.ensure(step("release")), step("first").retry(1).then(CHARGE.retry(1)))
    async with started(engine, fixed) as durable:
        await ends_of(durable, fixed)
        states = [(await durable.status(run)).state for run in fixed]
    assert states == ["succeeded"] * 2 + ["cancelled"] * 2 + ["failed"] * 2
    assert provider.calls.count("refund done") == 4
    assert provider.calls.count("charge") == 2


@program
def naming_a_refused_block() -> Do[None, Any]:
    yield from free_wait_for_signal("go")
    yield from with_finally()


@on_each_engine
async def test_check_fails_for_a_refused_block_before_any_run(engine: Engine) -> None:
    async with engine.outsider(naming_a_refused_block) as other:
        [(place, error)] = (await other.check()).items()
    assert re.fullmatch(r".*test_cleanup.py:\d+", place)
    assert str(error).startswith("each run that comes to with_finally is going to be stuck: line ")


@on("sqlite")
async def test_a_worker_logs_a_refused_block_and_performs_the_other_runs(engine: Engine) -> None:
    records: list[logging.LogRecord] = []
    handler = logging.Handler(logging.ERROR)
    handler.emit = records.append  # type: ignore[assignment,method-assign]
    logging.getLogger("effactor.durable").addHandler(handler)
    try:
        async with started(engine, {"r": CHARGE}, naming_a_refused_block) as durable:
            assert await end_of(durable, "r") == "charge"
    finally:
        logging.getLogger("effactor.durable").removeHandler(handler)
    assert ["has a step in `finally`" in record.getMessage() for record in records] == [True]


# ------------------------------------------------------------ 5. each verb acts, or says why not


@program
def declaring_its_bug() -> Do[None, Any]:
    try:
        yield from free_sleep(0.1).map(bug)
    except KeyError:
        yield from fail("no format")
    yield from step("skipped")


BUGGY: Final = CHARGE.map(bug).then(step("skipped"))


@program
def two_rounds() -> Do[None, Any]:
    for _ in range(2):
        yield from pure(1).map(bug).then(step("skipped")).ensure(pure(None)).exit()
    yield from HANGING_REFUND


CAUGHT_BUGS: Final[Bodies] = {
    "job": BUGGY.on_error(HANGING_REFUND).refine(Exception),
    "job with a permit": Limit("ocr", 1)
    .with_permit(BUGGY)
    .on_error(HANGING_REFUND)
    .refine(Exception),
    "refined inside": BUGGY.refine(KeyError).on_error(HANGING_REFUND),
    "at the end": CHARGE.map(bug).refine(KeyError).on_error(HANGING_REFUND),
    "declared by except": declaring_its_bug().on_error(HANGING_REFUND),
    "exit": BUGGY.on_error(HANGING_REFUND).exit().map(lambda end: type(end).__name__),
    "branches": gather(
        [pure(1).map(bug).then(step("skipped")).on_error(HANGING_REFUND).exit()] * 2
    ).map(len),
    "twice": two_rounds(),
    "after a retry": pay(CHARGE).retry(3, on=Exception).on_error(HANGING_REFUND).refine(Exception),
}


@pytest.mark.thorough
@on_each_engine
async def test_a_cleanup_that_a_caught_bug_has_started_finishes_after_the_fix(
    engine: Engine,
) -> None:
    async with started(engine, CAUGHT_BUGS):
        await until(lambda: provider.calls.count("refund") == len(CAUGHT_BUGS) + 1)
    provider.is_fixed = True
    async with started(engine, CAUGHT_BUGS) as durable:
        ends = await ends_of(durable, CAUGHT_BUGS)
    others = {"declared by except": Failed, "exit": "Died", "branches": 2, "twice": None}
    assert ends == dict.fromkeys(CAUGHT_BUGS, KeyError) | others
    assert provider.calls.count("refund done") == len(CAUGHT_BUGS) + 1
    assert "skipped" not in provider.calls


BUG: Final = pure(1).map(bug)
BUGGY_AT_ONCE: Final = BUG.then(step("skipped"))


@program
def bug_before_a_try() -> Do[None, Any]:
    bug()
    try:
        yield from step("skipped")
    except:  # noqa: E722 - not even this may take the stored bug
        yield from step("skipped")


@program
def bug_between(wait: Callable[[Any], Program[Any, Any]]) -> Do[None, Any]:
    fork = yield from step("skipped").fork()
    bug()
    yield from wait(fork)


PLACES_OF_BUGS: Final[Bodies] = {
    "before a try": bug_before_a_try().on_error(HANGING_REFUND),
    "before a retry": BUG.then(step("skipped").retry(3, on=Exception)).on_error(HANGING_REFUND),
    "before exit": BUG.then(step("skipped").timeout(5).exit()).on_error(HANGING_REFUND),
    "before refine": BUG.then(step("skipped").refine(KeyError).attempt()).on_error(HANGING_REFUND),
    "before a join": bug_between(lambda fork: fork.join()).on_error(HANGING_REFUND),
    "before a queue": bug_between(lambda _: Queue[int]().get()).on_error(HANGING_REFUND),
    "at the end of a scope": scoped(acquire_release(CHARGE, lambda _: HANGING_REFUND).map(bug)),
    "at the end of the run": acquire_release(CHARGE, lambda _: HANGING_REFUND).map(bug),
    "in an acquisition": bracket(CHARGE.map(bug), pure, lambda _: step("skipped")).on_error(
        HANGING_REFUND
    ),
    "before a release is added": scoped(
        acquire_release(CHARGE.map(bug), lambda _: step("skipped"))
    ).on_error(HANGING_REFUND),
}


@pytest.mark.thorough
@on_each_engine
async def test_fixed_code_finishes_the_cleanup_wherever_the_bug_was(engine: Engine) -> None:
    bodies: Bodies = {}
    for place, body in PLACES_OF_BUGS.items():
        bodies[f"cancel {place}"] = body
        bodies[f"fail {place}"] = body
    async with started(engine, bodies) as durable:
        for run in bodies:
            await stuck(durable, run)
            await getattr(durable, run.split()[0])(run)
        await until(lambda: provider.calls.count("refund") == len(bodies))
    provider.is_fixed = True
    async with started(engine, bodies) as durable:
        ends = await ends_of(durable, bodies)
    assert ends == {run: KeyError if run.startswith("fail") else RunCancelled for run in bodies}
    assert provider.calls.count("refund done") == len(bodies)
    assert "skipped" not in provider.calls


async def fix_two_branches(
    engine: Engine, caught: Program[Any, Any], uncaught: Program[Any, Any]
) -> str:
    """Fix two branches' bugs during the first one's cleanup. Return the run's last reason."""
    bodies: Bodies = {"r": gather([caught.on_error(HANGING_REFUND).exit(), uncaught])}
    async with started(engine, bodies) as durable:
        await stuck(durable, "r")
        await durable.fail("r")
        await until(lambda: "refund" in provider.calls)
    provider.is_fixed = True
    async with started(engine, bodies) as durable:
        await end_of(durable, "r")
        assert provider.calls == ["refund", "refund", "refund done"]
        return (await durable.status("r")).reason


@on("simulated")
async def test_a_stored_bug_before_a_timeout_is_not_overtaken_by_another_branch(
    engine: Engine,
) -> None:
    reason = await fix_two_branches(engine, BUG.then(step("skipped").timeout(5)), BUGGY_AT_ONCE)
    # After the cleanup, the run is stuck again, because nothing has caught that bug.
    assert "its code has raised" in reason


@on("simulated")
async def test_a_stored_bug_in_a_timeout_is_not_overtaken_by_another_branch(engine: Engine) -> None:
    caught = BUG.timeout(5).then(step("skipped"))
    assert "its code has raised" in await fix_two_branches(engine, caught, BUGGY_AT_ONCE.timeout(5))


@pytest.mark.thorough
@on("simulated")
async def test_a_stored_bug_before_a_failure_in_a_timeout_is_not_overtaken(engine: Engine) -> None:
    reason = await fix_two_branches(engine, BUG.then(fail("no").timeout(5)), BUGGY_AT_ONCE)
    assert reason == "KeyError: 'a typo'"


@on("simulated")
async def test_a_bug_that_leaves_a_timeout_is_not_overtaken_by_the_bug_of_a_fork(
    engine: Engine,
) -> None:
    work = BUG.fork().then(BUG).then(step("skipped")).timeout(DAY)
    bodies: Bodies = {
        "one timeout": work.on_error(HANGING_REFUND),
        "two timeouts": work.timeout(DAY).on_error(HANGING_REFUND),
        "one more outside": work.on_error(HANGING_REFUND).timeout(DAY),
    }
    async with started(engine, bodies) as durable:
        for run in bodies:
            await stuck(durable, run)
            await durable.cancel(run)
        await until(lambda: provider.calls.count("refund") == len(bodies))
    provider.is_fixed = True
    async with started(engine, bodies) as durable:
        assert await ends_of(durable, bodies) == dict.fromkeys(bodies, RunCancelled)
    assert provider.calls.count("refund done") == len(bodies)
    assert "skipped" not in provider.calls


WAITING_REFUND: Final = REFUND.then(free_wait_for_signal("go")).then(step("refund done"))

PLACES_OF_TIMEOUTS: Final[dict[str, Callable[[Wrapper], Program[Any, Any]]]] = {
    "around the ensure": lambda timed: timed(BUGGY_AT_ONCE.ensure(WAITING_REFUND)),
    "twice around it": lambda timed: timed(timed(BUGGY_AT_ONCE.ensure(WAITING_REFUND))),
    "around the bug": lambda timed: timed(BUGGY_AT_ONCE).ensure(WAITING_REFUND),
    "ending at the bug": lambda timed: timed(BUG).then(step("skipped")).ensure(WAITING_REFUND),
    "before the ensure": lambda timed: timed(pure(1)).then(BUGGY_AT_ONCE.ensure(WAITING_REFUND)),
    "around the step before": lambda timed: timed(CHARGE).then(
        BUGGY_AT_ONCE.ensure(WAITING_REFUND)
    ),
    "around another timeout": lambda timed: timed(
        BUGGY_AT_ONCE.timeout(DAY).ensure(WAITING_REFUND)
    ),
}


async def deploy_timeouts(engine: Engine, *, is_added: bool, is_fixed: bool) -> None:
    """Add or remove the timeouts while the cleanups of caught bugs run. Each must finish once."""

    def bodies(*, has_timeouts: bool) -> Bodies:
        def timed(body: Program[Any, Any]) -> Program[Any, Any]:
            return body.timeout(DAY) if has_timeouts else body

        return {place: make(timed).refine(KeyError) for place, make in PLACES_OF_TIMEOUTS.items()}

    old = bodies(has_timeouts=not is_added)
    new = bodies(has_timeouts=is_added)
    async with started(engine, old):
        await until(lambda: provider.calls.count("refund") == len(old))
    provider.is_fixed = is_fixed
    async with started(engine, new) as durable:
        for run in new:
            await durable.signal(run, "go")
        assert await ends_of(durable, new) == dict.fromkeys(new, KeyError)
    assert provider.calls.count("refund done") == len(new)
    assert provider.calls.count("charge") == 1
    assert "skipped" not in provider.calls


@pytest.mark.thorough
@on("simulated")
async def test_the_cleanup_of_a_caught_bug_survives_a_new_timeout(engine: Engine) -> None:
    await deploy_timeouts(engine, is_added=True, is_fixed=False)


@pytest.mark.thorough
@on("simulated")
async def test_the_cleanup_of_a_caught_bug_survives_the_removal_of_a_timeout(
    engine: Engine,
) -> None:
    await deploy_timeouts(engine, is_added=False, is_fixed=False)


@pytest.mark.thorough
@on("simulated")
async def test_the_cleanup_of_a_caught_bug_survives_a_fix_with_a_new_timeout(
    engine: Engine,
) -> None:
    await deploy_timeouts(engine, is_added=True, is_fixed=True)


@pytest.mark.thorough
@on("simulated")
async def test_the_cleanup_of_a_caught_bug_survives_a_fix_that_removes_a_timeout(
    engine: Engine,
) -> None:
    await deploy_timeouts(engine, is_added=False, is_fixed=True)


@program
def noting_what_runs(place: str) -> Do[list[str], Any]:
    """Catch a bug after a cleanup, with a timeout at *place*. Return the names of what has run."""
    notes: list[str] = []

    def part(name: str, body: Program[Any, Any]) -> Program[Any, Any]:
        noted = body.map(lambda _: notes.append(name))
        return noted.timeout(DAY) if name == place else noted

    buggy = part("the bug", part("plain Python", pure(None)).then(BUG))
    work = part("the step", CHARGE).then(part("after the step", pure(None))).then(buggy)
    with suppress(KeyError):
        yield from work.ensure(WAITING_REFUND)
    return notes


@pytest.mark.thorough
@on_each_engine
async def test_a_new_timeout_skips_no_python_before_a_caught_bug(engine: Engine) -> None:
    places = ["the step", "after the step", "plain Python", "the bug"]
    old: Bodies = dict.fromkeys(places, noting_what_runs("nowhere"))
    new: Bodies = {place: noting_what_runs(place) for place in places}
    async with started(engine, old, noting_what_runs):
        await until(lambda: provider.calls.count("refund") == len(places))

    async with started(engine, new, noting_what_runs) as durable:
        for run in places:
            await durable.signal(run, "go")

        assert await ends_of(durable, places) == dict.fromkeys(places, places[:-1])


@on_each_engine
async def test_fixed_code_unwinds_at_each_bug_that_an_operator_has_failed(engine: Engine) -> None:
    inner = CHARGE.then(BUG).on_error(BUG.then(step("skipped")))
    bodies: Bodies = {"r": inner.on_error(HANGING_REFUND)}

    async def is_in_cleanup() -> bool:
        return (await durable.status("r")).reason.startswith("in a cleanup")

    async with started(engine, bodies) as durable:
        await stuck(durable, "r")
        await durable.fail("r")
        await eventually(is_in_cleanup, True)
        await durable.fail("r")
        await until(lambda: "refund" in provider.calls)
    provider.is_fixed = True
    async with started(engine, bodies) as durable:
        assert await end_of(durable, "r") is KeyError
    assert provider.calls == ["charge", "refund", "refund", "refund done"]


@on("simulated")
async def test_a_stored_bug_is_not_raised_again_by_code_that_still_has_it(engine: Engine) -> None:
    body = BUGGY.ensure(pure(None))
    cleanup = free_wait_for_signal("go").then(REFUND)
    await engine.suspend(as_main(pure(1).map(bug).ensure(pure(1)).on_error(cleanup).exit()))
    with_fewer_points = as_main(pure(1).map(bug).on_error(cleanup).exit().then(body.exit()))
    async with engine.outsider(with_fewer_points) as other:
        assert await other.check() == {}


@program
def catching_its_bug() -> Do[None, Any]:
    with suppress(KeyError):
        yield from BUGGY.on_error(HANGING_REFUND)


@on_each_engine
async def test_a_bug_is_held_again_if_an_interrupt_overtakes_its_catch(engine: Engine) -> None:
    body = race(catching_its_bug(), free_wait_for_signal("stop")).on_error(step("outer"))
    bodies = dict.fromkeys(["cancel", "fail"], body)
    async with started(engine, bodies, catching_its_bug) as durable:
        await until(lambda: provider.calls.count("refund") == len(bodies))
        for run in bodies:
            await durable.signal(run, "stop")
            await eventually(lambda run=run: count_waits(durable, run), 1)  # only the refund
    provider.is_fixed = True
    async with started(engine, bodies, catching_its_bug) as durable:
        for run in bodies:
            reason = (await stuck(durable, run)).reason
            assert "KeyError: 'a typo'" in reason
            assert reason.endswith("cancel or fail it")
        assert "outer" not in provider.calls
        for run in bodies:
            await getattr(durable, run)(run)
        assert await ends_of(durable, bodies) == {"cancel": RunCancelled, "fail": KeyError}
    assert provider.calls.count("outer") == len(bodies)


@on("simulated")
async def test_the_status_advises_no_cancellation_that_would_have_to_wait(engine: Engine) -> None:
    body = catching_its_bug().fork().then(free_wait_for_signal("stop")).then(fail("declined"))
    async with started(engine, {"r": body.on_error(step("outer"))}) as durable:
        await until(lambda: "refund" in provider.calls)
        await durable.signal("r", "stop")
        await eventually(lambda: count_waits(durable, "r"), 1)
        provider.is_fixed = True
        assert (await stuck(durable, "r")).reason.endswith("no fix can continue the run; fail it")


async def count_waits(durable: Durable, run: str) -> int:
    return len(await waits_of(durable, run))


@program
def releasing_after_a_bug() -> Do[None, Any]:
    try:
        yield from BUGGY
    except KeyError:
        yield from step("release")
        raise


@on_each_engine
async def test_resume_says_that_it_has_nothing_to_repeat(engine: Engine) -> None:
    bodies = {
        "bug": BUGGY,
        "bug in a cleanup": CHARGE.ensure(REFUND.map(bug)),
        "failure of a cleanup": step("flaky").on_error(fail("no refund")),
        "after a timeout": NEVER.timeout(0).on_error(pure(1).map(bug)),
        "raised again": releasing_after_a_bug(),
    }
    bodies["failure of a cleanup"] = catching(bodies["failure of a cleanup"])
    reset(flaky=ALWAYS)
    async with started(engine, bodies) as durable:
        for run in bodies:
            before = await stuck(durable, run)
            with pytest.raises(ValueError, match="has no step to repeat"):
                await durable.resume(run)
            # On Temporal a worker has tried the run, which counts as a change.
            assert replace(await durable.status(run), changed=before.changed) == before
        advice = (await durable.status("raised again")).reason
    assert "cancel or fail the run before you deploy the fix" in advice


@on("temporal")
async def test_resume_reaches_the_fix_if_an_old_worker_has_answered_its_first_try(
    engine: Engine,
) -> None:
    bodies: Bodies = {"ends": BUGGY, "waits": BUGGY.then(NEVER)}
    async with started(engine, bodies) as durable:
        for run in bodies:
            await stuck(durable, run)
        provider.is_fixed = True  # without a new worker, which would wake the runs
        for run in bodies:
            await durable.resume(run)
            assert (await durable.status(run)).state != "stuck"
        assert await end_of(durable, "ends") == "skipped"


@on_each_engine
async def test_cancel_says_that_a_run_is_stuck_in_a_cleanup_and_acts_later(engine: Engine) -> None:
    reset(refund=ALWAYS)
    async with started(engine, {"r": CHARGE.ensure(REFUND).then(NEVER)}) as durable:
        await stuck(durable, "r")
        for _ in range(2):
            with pytest.raises(RunStuck, match=r"its cancellation is stored.*: in a cleanup, "):
                await durable.cancel("r")
        provider.outages.clear()
        await durable.resume("r")
        assert await end_of(durable, "r") is RunCancelled
    assert provider.calls == ["charge", "refund", "refund"]


@program
def failing_to_clean_up() -> Do[str]:
    return (yield from CHARGE.ensure(REFUND))


@pytest.mark.thorough
@on_each_engine
async def test_cancel_says_so_too_if_a_child_is_stuck_in_a_cleanup(engine: Engine) -> None:
    reset(refund=ALWAYS, corrupt=ALWAYS)
    bodies: Bodies = {
        "in its body": free_run_child(failing_to_clean_up()).then(NEVER),
        "in its cleanup": CHARGE.ensure(free_run_child(parse(1))).then(NEVER),
        "at a bug": free_run_child(parse(1)),
    }
    async with started(engine, bodies, failing_to_clean_up, parse) as durable:
        children = {run: await stuck_descendant(durable, run) for run in bodies}
        assert await durable.cancel("at a bug")
        del children["at a bug"]
        for run, child in children.items():
            with pytest.raises(RunStuck, match="its cancellation is stored") as raised:
                await durable.cancel(run)
            assert raised.value.reason.endswith(f"do that for the run {child!r}, not for this one")
        provider.outages.clear()
        for child in children.values():
            await durable.resume(child)
        assert await ends_of(durable, bodies) == dict.fromkeys(bodies, RunCancelled)


@on_each_engine
async def test_each_verb_says_that_the_code_does_not_fit(engine: Engine) -> None:
    old = as_main(CHARGE.then(free_wait_for_signal("go")).on_error(REFUND))
    await engine.suspend(old)
    async with engine.process(as_main(step("other").then(NEVER))) as durable:
        with pytest.raises(RunStuck) as raised:
            await ticking(durable.result(engine.id))
        assert type(raised.value) is RunStuck
        with pytest.raises(ValueError, match="until a worker has code that fits it"):
            await durable.resume(engine.id)
        with pytest.raises(ValueError, match="not at an exception"):
            await durable.fail(engine.id)
        for _ in range(2):
            with pytest.raises(RunStuck, match=r"its cancellation is stored.*its journal has"):
                await durable.cancel(engine.id)
    async with engine.process(old) as durable:
        assert await end_of(durable, engine.id) is RunCancelled
    assert provider.calls == ["charge", "refund"]


@on("simulated", "postgres")
async def test_cancel_waits_for_the_verdict_of_a_worker_that_has_just_started(
    engine: Engine,
) -> None:
    old = as_main(CHARGE.then(free_wait_for_signal("go")))
    new = as_main(step("other").then(NEVER))
    await engine.suspend(old)
    async with engine.process(new) as durable:
        assert await end_of(durable, engine.id) is RunStuck
    async with engine.process(new) as durable:
        with pytest.raises(RunStuck, match="its cancellation is stored"):
            await durable.cancel(engine.id)
    async with engine.process(old) as durable:
        with suppress(RunStuck):  # on a slow machine
            await durable.cancel(engine.id)
        assert await end_of(durable, engine.id) is RunCancelled


@on("simulated", "postgres")
async def test_verbs_notice_that_no_worker_fits_a_run_that_is_stuck_at_an_exception(
    engine: Engine,
) -> None:
    if engine.where == "shop.db":
        engine.where = "postgresql://db/shop"  # which lets several replicas work
    reset(label=ALWAYS)
    old = as_main(CHARGE.then(step("label")))
    new = as_main(step("other").then(step("label")))

    async def answer_to_resume() -> str:
        try:
            await durable.resume("r")
        except ValueError as error:
            return "does not fit" if "code that fits it" in str(error) else "not stuck"
        return "resumed"

    async with engine.process(old) as first:
        await first.start(old(), id="r")
        await stuck(first, "r")
    async with engine.process(new) as durable, engine.process(new):
        await eventually(answer_to_resume, "does not fit")
        with pytest.raises(RunStuck, match="its cancellation is stored"):
            await durable.cancel("r")


@program
def parse(file: int) -> Do[str, Any]:
    if file >= 100:
        return (yield from free_run_child(parse(file - 100)))
    return (yield from step("corrupt" if file else "parse"))


@pytest.mark.thorough
@on_each_engine
async def test_a_caller_is_told_of_the_stuck_descendants_for_which_a_run_waits(
    engine: Engine,
) -> None:
    reset(corrupt=ALWAYS)
    files = {"good": 0, "bad": 1, "deep": 102}
    body = gather([free_run_child(parse(file), id=name) for name, file in files.items()])
    async with started(engine, {"r": body}, parse) as durable:
        with pytest.raises(RunStuck, match=r"waits for the stuck runs 'bad', 'deep/.*'") as raised:
            await ticking(durable.result("r"))
        assert raised.value.id == "r"
        assert isinstance(raised.value.__cause__, ConnectionError)
        provider.outages.clear()
        await durable.resume("bad")
        await durable.resume(await stuck_descendant(durable, "r"))
        assert await end_of(durable, "r") == ["parse", "corrupt", "corrupt"]


@pytest.mark.thorough
@on_each_engine
async def test_a_caller_waits_while_something_else_can_move_the_run(engine: Engine) -> None:
    reset(corrupt=ALWAYS)
    child = free_run_child(parse(1))
    bodies = {
        "timeout": child.timeout(4),
        "signal": race(child, free_wait_for_signal("go")),
        "step": race(child, HANGING_REFUND),
        "other child": race(child, free_run_child(waiting_child(), id="other")),
    }
    async with started(engine, bodies, parse, waiting_child) as durable:
        ends = asyncio.ensure_future(ends_of(durable, bodies))
        await eventually(lambda: state_of(durable, "timeout"), "failed")
        provider.is_fixed = True
        await durable.signal("signal", "go", "signalled")
        await durable.signal("other", "never", "other")
        expected = {"timeout": Timeout, "signal": "signalled", "step": None, "other child": "other"}
        assert await ends == expected


async def state_of(durable: Durable, run: str) -> str:
    return (await durable.status(run)).state


@pytest.mark.thorough
@on("simulated")
async def test_a_caller_is_told_of_many_stuck_children_when_the_last_other_wait_ends(
    engine: Engine,
) -> None:
    reset(corrupt=ALWAYS)
    body = gather([*(free_run_child(parse(1)) for _ in range(30)), free_sleep(DAY)])
    async with started(engine, {"r": body}, parse) as durable, engine.outsider() as other:
        began = asyncio.get_running_loop().time()
        errors = await asyncio.gather(
            durable.result("r"), other.result("r"), return_exceptions=True
        )
        assert asyncio.get_running_loop().time() - began == pytest.approx(DAY, abs=10)
    assert ["25 more; the first is stuck" in str(error) for error in errors] == [True, True]
