"""Cleanups without `Durable`: what becomes of their errors, and of the forks around them."""

import asyncio
import logging
import pickle
from collections.abc import Callable
from typing import Any, Never

import pytest
from common import Broken, Lost, cleanup_errors, log
from worlds import in_one_world

from effactor import (
    Actor,
    ActorSystem,
    Died,
    Do,
    FailedWith,
    Interrupted,
    Program,
    Succeeded,
    Timeout,
    bracket,
    catch,
    fail,
    free_ask,
    free_call,
    free_sleep,
    gather,
    program,
    pure,
    race,
    recurs,
    scoped,
)
from effactor.errors import CleanupFailed, Failed
from effactor.interpreters import Simulation, dry_run, simulate
from effactor.middleware import RetryMiddleware
from effactor.programs import acquire_release, first_success, never
from effactor.streams import stream_of

type AnyProgram = Program[Any, Any]
type Ending = Callable[[Exception], AnyProgram]
"""Makes a program that ends with an error."""
type Guard = Callable[[AnyProgram, AnyProgram], AnyProgram]
"""Gives a program a cleanup."""


def say(word: object) -> Program[None]:
    return free_call(log.append, word)


def after(seconds: float, word: object) -> Program[None]:
    return free_sleep(seconds).then(say(word))


def die(error: Exception) -> AnyProgram:
    def raises(_: None) -> Never:
        raise error

    return pure(None).map(raises)


def slow_to_end(name: str) -> AnyProgram:
    """Make a program that runs until it is interrupted, and then takes a second to end."""
    return never().on_interrupt(after(1, f"{name} ended"))


def logged(caplog: pytest.LogCaptureFixture) -> list[BaseException | None]:
    return [record.exc_info[1] if record.exc_info else None for record in caplog.records]


async def defect_of(system: ActorSystem, value: AnyProgram) -> BaseException:
    outcome = await system.run_free(value.exit())
    assert isinstance(outcome, Died)
    return outcome.defect


# ------------------------------------------------------------ the kinds of cleanups


def with_ensure(body: AnyProgram, cleanup: AnyProgram) -> AnyProgram:
    return body.ensure(cleanup)


def with_on_error(body: AnyProgram, cleanup: AnyProgram) -> AnyProgram:
    return body.on_error(cleanup)


def with_on_interrupt(body: AnyProgram, cleanup: AnyProgram) -> AnyProgram:
    return body.on_interrupt(cleanup)


def in_bracket(body: AnyProgram, cleanup: AnyProgram) -> AnyProgram:
    return bracket(pure(None), lambda _: body, lambda _: cleanup)


def in_scope(body: AnyProgram, cleanup: AnyProgram) -> AnyProgram:
    return scoped(acquire_release(pure(None), lambda _: cleanup).then(body))


def in_scope_with_fork(body: AnyProgram, cleanup: AnyProgram) -> AnyProgram:
    return in_scope(never().fork().then(body), cleanup)


@program
def with_finally(body: AnyProgram, cleanup: AnyProgram) -> Do[Any, Any]:
    try:
        return (yield from body)
    finally:
        yield from cleanup


def in_stream(body: AnyProgram, cleanup: AnyProgram) -> AnyProgram:
    return stream_of([1]).ensure(cleanup).for_each(lambda _: body)


AFTER_SUCCESS: list[Guard] = [with_ensure, in_bracket, in_scope, in_scope_with_fork]
AFTER_ERROR: list[Guard] = [*AFTER_SUCCESS, with_on_error]
AFTER_INTERRUPT: list[Guard] = [*AFTER_ERROR, with_on_interrupt]

# ------------------------------------------------------------ the kinds of interrupts


def by_timeout(value: AnyProgram) -> AnyProgram:
    return value.timeout(2)


def by_failed_gather(value: AnyProgram) -> AnyProgram:
    return gather([value, free_sleep(2).then(fail("beside"))])


def by_failed_race(value: AnyProgram) -> AnyProgram:
    return race(value, free_sleep(2).then(fail("beside")))


def by_interrupt_of_fork(value: AnyProgram) -> AnyProgram:
    return value.fork().bind(lambda fork: free_sleep(2).then(fork.interrupt()).then(fork.join()))


def by_end_of_scope(value: AnyProgram) -> AnyProgram:
    return scoped(value.fork().then(free_sleep(2)))


def by_lost_race(value: AnyProgram) -> AnyProgram:
    return race(value, free_sleep(2).then(pure("won")))


type Interrupt = Callable[[AnyProgram], AnyProgram]
WITHOUT_A_WINNER: list[Interrupt] = [
    by_timeout,
    by_failed_gather,
    by_failed_race,
    by_interrupt_of_fork,
    by_end_of_scope,
]

# ------------------------------------------------------------ a cleanup that fails


@pytest.mark.parametrize("cleanup_ends", [fail, die])
@pytest.mark.parametrize("program_ends", [fail, die])
@pytest.mark.parametrize("guard", AFTER_ERROR)
async def test_a_cleanup_that_fails_after_an_error_is_a_logged_defect_with_both_errors(
    system: ActorSystem,
    guard: Guard,
    program_ends: Ending,
    cleanup_ends: Ending,
    caplog: pytest.LogCaptureFixture,
) -> None:
    charge_error = ConnectionError("charge")
    refund_error = ConnectionError("refund")
    defect = await defect_of(system, guard(program_ends(charge_error), cleanup_ends(refund_error)))
    assert cleanup_errors(defect) == (charge_error, refund_error)
    assert defect.__cause__ is refund_error
    assert refund_error.__context__ is charge_error
    assert logged(caplog) == [defect]


@pytest.mark.parametrize("guard", AFTER_ERROR)
async def test_failures_that_are_no_exceptions_are_kept_as_they_are(
    system: ActorSystem, guard: Guard
) -> None:
    defect = await defect_of(system, guard(fail("declined"), fail("down")))
    assert cleanup_errors(defect) == ("declined", "down")
    assert isinstance(defect.__cause__, Failed)
    assert defect.__cause__.args == ("down",)
    assert isinstance(defect.__cause__.__context__, Failed)
    assert defect.__cause__.__context__.args == ("declined",)


@pytest.mark.parametrize("ends", [fail, die])
@pytest.mark.parametrize("guard", AFTER_ERROR)
async def test_one_exception_of_both_the_program_and_its_cleanup_is_wrapped_too(
    system: ActorSystem, guard: Guard, ends: Ending
) -> None:
    outage = ConnectionError("down")
    defect = await defect_of(system, guard(ends(outage), ends(outage)))
    assert cleanup_errors(defect) == (outage, outage)
    assert outage.__context__ is None


@pytest.mark.parametrize("cleanup_ends", [fail, die])
@pytest.mark.parametrize("interrupt", WITHOUT_A_WINNER)
async def test_a_cleanup_that_fails_after_an_interrupt_is_a_logged_defect(
    system: ActorSystem,
    interrupt: Interrupt,
    cleanup_ends: Ending,
    caplog: pytest.LogCaptureFixture,
) -> None:
    for guard in [*AFTER_INTERRUPT, with_finally]:
        caplog.clear()
        error = Lost(guard)
        defect = await defect_of(system, interrupt(guard(never(), cleanup_ends(error))))
        assert cleanup_errors(defect) == (None, error)
        assert defect.__cause__ is error
        assert logged(caplog) == [defect]


@pytest.mark.parametrize("guard", AFTER_SUCCESS)
async def test_an_interrupt_during_a_cleanup_continues_after_the_cleanup_has_failed(
    system: ActorSystem, guard: Guard
) -> None:
    error = Lost("refund")
    original = Broken("charge")
    cleanup = free_sleep(5).then(fail(error))
    for body, expected in [(pure(1), None), (fail(original), original), (die(original), original)]:
        value = guard(body, cleanup).exit().then(say("never"))
        assert cleanup_errors(await defect_of(system, by_timeout(value))) == (expected, error)
    assert log == []


async def test_inside_of_a_mask_a_waiting_interrupt_does_not_change_the_error_of_a_cleanup(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    closing = with_ensure(free_sleep(5), fail("not closed")).exit().bind(say)
    with pytest.raises(Timeout):
        await system.run_free(by_timeout(closing.uninterruptible()))
    assert log == [FailedWith("not closed")]
    assert caplog.records == []


async def test_a_finally_that_succeeds_lets_the_interrupt_continue(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    value = with_finally(with_finally(never(), say("inner")), say("outer")).then(say("never"))
    with pytest.raises(Timeout):
        await system.run_free(by_timeout(value))
    assert log == ["inner", "outer"]
    assert caplog.records == []


async def test_a_second_cleanup_that_fails_keeps_all_three_errors(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    value = with_on_error(with_on_error(fail("charge"), fail("refund")), fail("unlock"))
    defect = await defect_of(system, value.ensure(say("outer")))
    inner, error = cleanup_errors(defect)
    assert error == "unlock"
    assert cleanup_errors(inner) == ("charge", "refund")
    assert logged(caplog) == [inner, defect]
    assert log == ["outer"]


@pytest.mark.parametrize("ends", [fail, die])
async def test_what_catches_the_error_of_a_charge_does_not_catch_that_of_its_refund(
    system: ActorSystem, ends: Ending
) -> None:
    charge = with_on_error(ends(ConnectionError("charge")), ends(ConnectionError("refund")))

    @program
    def order() -> Do[None, Any]:
        try:
            yield from charge
        except ConnectionError:
            yield from say("swallowed")

    refined = charge.refine(ConnectionError)
    for value in (order(), catch(ConnectionError)(say)(refined), refined.lash(say)):
        assert isinstance(await defect_of(system, value), CleanupFailed)
    assert log == []


async def test_a_cleanup_that_takes_its_own_error_has_not_failed(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    value = fail("declined").ensure(die(Lost("close")).exit())
    assert await system.run_free(value.exit()) == FailedWith("declined")
    assert caplog.records == []


async def test_one_failed_cleanup_does_not_end_a_batch(system: ActorSystem) -> None:
    jobs = [in_bracket(fail(1), fail("not closed")), in_bracket(after(1, "done"), pure(None))]
    first, second = await system.run_free(gather([job.exit() for job in jobs]))
    assert isinstance(first, Died)
    assert cleanup_errors(first.defect) == (1, "not closed")
    assert second == Succeeded(None)


@pytest.mark.parametrize("guard", [*AFTER_ERROR, in_stream])
async def test_a_declared_failure_of_a_cleanup_is_a_defect_after_a_failure(
    system: ActorSystem, guard: Guard
) -> None:
    value = guard(fail("declined"), fail("no refund"))
    assert cleanup_errors(await defect_of(system, value)) == ("declined", "no refund")


@pytest.mark.parametrize("guard", [*AFTER_SUCCESS, in_stream])
async def test_a_declared_failure_of_a_cleanup_is_the_outcome_after_a_success(
    system: ActorSystem, guard: Guard
) -> None:
    value = guard(pure("sold"), fail("not closed"))
    assert await system.run_free(value.exit()) == FailedWith("not closed")


@pytest.mark.parametrize("guard", [*AFTER_INTERRUPT, in_stream])
def test_a_declared_failure_of_a_cleanup_is_a_defect_in_a_dry_run(guard: Guard) -> None:
    outcome = dry_run(guard(free_sleep(5), fail("no refund")).timeout(1)).outcome
    assert isinstance(outcome, Died)
    assert cleanup_errors(outcome.defect) == (None, "no refund")


def test_a_dry_run_has_the_same_defect() -> None:
    outcome = dry_run(with_on_error(fail("declined"), fail("down"))).outcome
    assert isinstance(outcome, Died)
    assert cleanup_errors(outcome.defect) == ("declined", "down")


@pytest.mark.parametrize(
    ("original", "text"),
    [
        (KeyError(1), "the cleanup after KeyError: 1 has failed with OSError: down"),
        (None, "the cleanup after an interrupt has failed with OSError: down"),
    ],
)
def test_the_defect_names_both_errors_also_after_pickling(original: object, text: str) -> None:
    defect = CleanupFailed(OSError("down"), original)
    copy = pickle.loads(pickle.dumps(defect))
    assert str(defect) == text
    assert str(copy) == text
    assert repr(cleanup_errors(copy)) == repr(cleanup_errors(defect))


# ------------------------------------------------------------ the log


@program
def catching_everything(value: AnyProgram) -> Do[None, Any]:
    try:
        yield from value
    except Exception:
        return


@in_one_world
async def test_the_log_has_an_error_even_if_the_program_takes_the_defect(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    charge = with_on_error(fail("declined"), fail("down"))
    await system.run_free(charge.exit().then(catching_everything(charge)).named("order"))
    line = ("effactor.program", logging.ERROR, "/sim/order#1: a cleanup has failed")
    assert caplog.record_tuples == [line, line]


def test_a_failed_cleanup_is_a_finding_in_the_simulator_even_if_the_program_takes_it() -> None:
    charge = with_on_error(fail("declined"), fail("down"))
    for value in (charge.exit(), catching_everything(charge)):
        assert isinstance(simulate(value).error, CleanupFailed)


def test_a_scenario_can_allow_a_failed_cleanup() -> None:
    async def scenario(sim: Simulation) -> None:
        sim.allow(CleanupFailed)
        await sim.system.run_free(with_on_error(fail("declined"), fail("down")).exit())

    assert simulate(scenario).error is None


# ------------------------------------------------------------ where no defect reaches the caller


@pytest.mark.parametrize("cleanup_ends", [fail, die])
@pytest.mark.parametrize("guard", [*AFTER_INTERRUPT, with_finally])
async def test_a_cancelled_run_is_cancelled_although_its_cleanup_fails(
    system: ActorSystem, guard: Guard, cleanup_ends: Ending, caplog: pytest.LogCaptureFixture
) -> None:
    error = Lost("refund")
    task = asyncio.ensure_future(system.run_free(guard(never(), cleanup_ends(error)).exit()))
    await asyncio.sleep(1)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert list(map(cleanup_errors, logged(caplog))) == [(None, error)]


@pytest.mark.parametrize("guard", AFTER_SUCCESS)
async def test_a_cleanup_that_fails_after_a_success_raises_its_own_error(
    system: ActorSystem, guard: Guard, caplog: pytest.LogCaptureFixture
) -> None:
    error = Lost("close")
    assert await system.run_free(guard(pure(1), fail(error)).exit()) == FailedWith(error)
    assert await system.run_free(guard(pure(1), die(error)).exit()) == Died(error)
    assert caplog.records == []


@pytest.mark.parametrize("guard", [*AFTER_INTERRUPT, with_finally])
async def test_a_failure_in_the_cleanup_of_a_lost_branch_is_only_logged(
    system: ActorSystem, guard: Guard, caplog: pytest.LogCaptureFixture
) -> None:
    loser = guard(never(), fail("down"))
    losers = [loser, loser.timeout(99), gather([gather([loser])]), loser.fork().then(never())]
    for each in losers:
        assert await system.run_free(by_lost_race(each)) == "won"
    assert await system.run_free(first_success(loser, after(2, "won"))) is None
    assert list(map(cleanup_errors, logged(caplog))) == [(None, "down")] * 5


async def test_two_failures_in_the_cleanups_of_a_lost_branch_are_only_logged(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    loser = in_bracket(in_bracket(never(), fail("inner")), fail("outer"))
    assert await system.run_free(by_lost_race(loser)) == "won"
    assert list(map(cleanup_errors, logged(caplog))) == [(None, "inner"), (None, "outer")]


async def test_two_failed_releases_in_one_scope_of_a_lost_branch_leave_the_result_alone(
    system: ActorSystem,
) -> None:
    release: Any = fail
    resources = acquire_release(pure("one"), release).then(acquire_release(pure("two"), release))
    assert await system.run_free(by_lost_race(resources.then(never()))) == "won"


@pytest.mark.parametrize("guard", [*AFTER_INTERRUPT, with_finally])
async def test_a_defect_in_the_cleanup_of_a_lost_branch_replaces_the_result(
    system: ActorSystem, guard: Guard
) -> None:
    error = Lost("refund")
    defect = await defect_of(system, by_lost_race(guard(never(), die(error))))
    assert cleanup_errors(defect) == (None, error)


async def test_a_failure_in_the_cleanup_of_a_lost_branch_hides_no_defect_of_that_branch(
    system: ActorSystem,
) -> None:
    bug = Broken("bug")
    cleanup = free_sleep(5).then(fail("down"))
    defect = await defect_of(system, by_lost_race(with_on_error(die(bug), cleanup)))
    assert cleanup_errors(defect) == (bug, "down")
    assert await system.run_free(by_lost_race(with_on_error(fail("declined"), cleanup))) == "won"


async def test_a_fork_is_no_lost_branch_of_a_race_that_its_parent_waits_for(
    system: ActorSystem,
) -> None:
    # The race is decided after 2 seconds, and waits for its loser until 7. The fork fails at 3.
    slow_race = by_lost_race(never().ensure(free_sleep(5)))
    forked = with_ensure(never(), fail("down")).timeout(3)
    value = forked.fork().bind(lambda fork: slow_race.then(fork.join()))
    assert cleanup_errors(await defect_of(system, value)) == (None, "down")


# ------------------------------------------------------------ retries


def failed_refund() -> AnyProgram:
    charge = say("charge").then(fail(ConnectionError("charge")))
    return with_on_error(charge, fail(ConnectionError("refund")))


RETRIES: dict[str, Callable[[AnyProgram], AnyProgram]] = {
    "plain": lambda value: value.retry(3),
    "on its class": lambda value: value.retry(3, on=ConnectionError),
    "on Exception": lambda value: value.retry(3, on=Exception),
    "on CleanupFailed": lambda value: value.retry(3, on=CleanupFailed),
    "nested": lambda value: value.retry(3, on=Exception).retry(3, on=Exception),
    "refined": lambda value: value.refine(Exception).retry(3),
    "refined, on Exception": lambda value: value.refine(Exception).retry(3, on=Exception),
}


@pytest.mark.parametrize("retry", RETRIES)
async def test_no_retry_repeats_a_program_whose_cleanup_has_failed(
    system: ActorSystem, retry: str
) -> None:
    with pytest.raises(CleanupFailed) as raised:
        await system.run_free(RETRIES[retry](failed_refund()))
    assert log == ["charge"]
    assert "retr" not in "".join(getattr(raised.value, "__notes__", ()))  # no advice to write `on=`


@pytest.mark.parametrize("retry", RETRIES)
async def test_no_retry_repeats_a_group_in_which_a_cleanup_has_failed(
    system: ActorSystem, retry: str
) -> None:
    def beside_a_bug(value: AnyProgram, seconds: float) -> AnyProgram:
        return gather([value, free_sleep(seconds).then(die(Broken("bug")))])

    charge = with_on_error(say("charge").then(never()), free_sleep(5).then(fail("down")))
    group = beside_a_bug(charge, 1)
    for value in (group, beside_a_bug(group, 2)):
        log.clear()
        with pytest.raises(ExceptionGroup):
            await system.run_free(RETRIES[retry](value))
        assert log == ["charge"]


async def test_no_retry_repeats_an_ask_whose_handler_has_a_failed_cleanup(
    system: ActorSystem,
) -> None:
    class Till(Actor[int]):
        def on_receive(self, _message: int) -> AnyProgram:
            return with_on_error(say("charge").then(fail("declined")), die(Lost("refund")))

    retrying = RetryMiddleware(recurs(2), on=Exception)
    till = await system.spawn(Till, "till", middlewares=[retrying])
    with pytest.raises(CleanupFailed):
        await system.run_free(free_ask(till, 1).retry(2))
    assert log == ["charge"]


async def test_a_stream_does_not_hide_the_failed_cleanup_of_a_part_that_it_stops(
    system: ActorSystem,
) -> None:
    parts = [
        with_on_error(say("charge").then(never()), die(Lost("refund"))),
        free_sleep(1).then(fail("declined")),
    ]
    stream = stream_of([0, 1]).traverse(parts.__getitem__, concurrency=2, ordered=False)
    assert isinstance(await defect_of(system, stream.to_list().retry(1)), CleanupFailed)
    assert log == ["charge"]


@in_one_world
async def test_the_log_line_of_a_failed_release_does_not_repeat_the_earlier_ones(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    value: AnyProgram = fail("declined")
    for number in range(30):
        value = with_ensure(value, die(Lost(f"release {number}.")))
    await defect_of(system, value)
    assert caplog.text.count("Lost: release 0.") == 2  # in its own traceback and in its own text


async def test_a_retry_ends_at_a_cleanup_that_fails_in_a_later_attempt(system: ActorSystem) -> None:
    refunds = iter([pure(None), fail("down")])
    refund = pure(None).bind(lambda _: next(refunds))
    charge = with_on_error(say("charge").then(fail("declined")), refund)
    defect = await defect_of(system, charge.retry(5))
    assert cleanup_errors(defect) == ("declined", "down")
    assert log == ["charge", "charge"]


@pytest.mark.parametrize("retry", RETRIES)
async def test_refine_and_retry_do_not_drop_a_failed_cleanup_that_an_interrupt_has_replaced(
    system: ActorSystem, retry: str
) -> None:
    error = ConnectionError("refund")
    value = by_timeout(RETRIES[retry](with_on_error(never(), die(error))))
    assert cleanup_errors(await defect_of(system, value)) == (None, error)


# ------------------------------------------------------------ the forks of the program


def two_forks() -> AnyProgram:
    """Make a program that leaves two forks. It begins the second one under two timeouts."""
    second = free_sleep(9999).on_interrupt(after(2, "second ended")).fork().timeout(99).timeout(99)
    return slow_to_end("first").fork().then(second).then(free_sleep(1))


@pytest.mark.parametrize("ends", [fail, die])
@pytest.mark.parametrize("guard", AFTER_ERROR)
async def test_a_program_that_fails_ends_its_forks_before_its_cleanup(
    system: ActorSystem, guard: Guard, ends: Ending
) -> None:
    error = Broken("charge")
    with pytest.raises(Broken):
        await system.run_free(guard(two_forks().then(ends(error)), say("cleanup")))
    assert log == ["first ended", "second ended", "cleanup"]


@pytest.mark.parametrize("interrupt", [*WITHOUT_A_WINNER, by_lost_race])
async def test_a_program_that_is_interrupted_ends_its_forks_before_its_cleanup(
    system: ActorSystem, interrupt: Interrupt
) -> None:
    for guard in AFTER_INTERRUPT:
        log.clear()
        await system.run_free(interrupt(guard(two_forks().then(never()), say("cleanup"))).exit())
        assert log == ["first ended", "second ended", "cleanup"]


async def test_a_cleanup_under_two_timeouts_ends_the_forks_of_its_program(
    system: ActorSystem,
) -> None:
    value = two_forks().then(fail("no")).on_error(say("cleanup")).timeout(99).timeout(99)
    assert await system.run_free(value.exit()) == FailedWith("no")
    assert log == ["first ended", "second ended", "cleanup"]


async def test_a_cleanup_in_a_scope_under_a_timeout_ends_the_forks_of_its_program(
    system: ActorSystem,
) -> None:
    value = scoped(two_forks().then(fail("no")).on_error(say("cleanup"))).timeout(99)
    assert await system.run_free(value.exit()) == FailedWith("no")
    assert log == ["first ended", "second ended", "cleanup"]


async def test_each_of_two_cleanups_ends_the_forks_of_its_own_program(system: ActorSystem) -> None:
    inner = slow_to_end("inner").fork().then(free_sleep(1)).then(fail("no"))
    outer = slow_to_end("outer").fork().then(inner.on_error(say("inner cleanup")))
    await system.run_free(outer.on_error(say("outer cleanup")).exit())
    assert log == ["inner ended", "inner cleanup", "outer ended", "outer cleanup"]


async def test_an_interrupt_while_the_forks_end_does_not_skip_the_cleanup(
    system: ActorSystem,
) -> None:
    value = two_forks().then(fail("no")).on_error(say("cleanup"))
    with pytest.raises(Timeout):
        await system.run_free(value.timeout(1.5))
    assert log == ["first ended", "second ended", "cleanup"]


async def test_the_defect_of_a_fork_that_was_ended_before_a_cleanup_goes_to_its_scope(
    system: ActorSystem,
) -> None:
    bug = Broken("bug")
    body = free_sleep(2).then(die(bug)).uninterruptible().fork().then(free_sleep(1))
    value = body.then(fail("no")).on_error(say("cleanup")).exit().bind(say)
    assert await defect_of(system, scoped(value)) is bug
    assert log == ["cleanup", FailedWith("no")]


@pytest.mark.parametrize("guard", [with_ensure, with_on_error, in_bracket])
async def test_a_fork_that_began_before_the_program_is_not_touched(
    system: ActorSystem, guard: Guard
) -> None:
    failing = guard(two_forks().then(fail("no")), say("cleanup"))
    for value in (failing, failing.timeout(99)):
        log.clear()
        await system.run_free(slow_to_end("earlier").fork().then(value.exit()).then(say("end")))
        assert log == ["first ended", "second ended", "cleanup", "end", "earlier ended"]


async def test_the_fork_of_an_acquire_is_not_touched_before_the_release(
    system: ActorSystem,
) -> None:
    use = free_sleep(1).then(fail("no"))
    value = bracket(after(5, "served").fork(), lambda _: use, lambda fork: fork.join())
    assert await system.run_free(value.exit()) == FailedWith("no")
    assert log == ["served"]


@pytest.mark.parametrize("rest", [never(), pure(2)], ids=["its pull runs", "its pull has ended"])
async def test_a_fork_that_a_stream_begins_beside_the_program_is_not_touched(
    system: ActorSystem, rest: AnyProgram
) -> None:
    failing = free_sleep(5).then(fail("no")).on_error(say("cleanup")).exit()
    forking = free_sleep(2).then(slow_to_end("beside").fork()).then(rest)
    stream = stream_of([1]).merge(stream_of([2]).traverse(lambda _: forking))
    await system.run_free(stream.take(1).for_each(lambda _: failing).then(say("end")))
    assert log == ["cleanup", "end", "beside ended"]


async def test_a_cleanup_in_the_source_of_a_stream_does_not_touch_a_fork_of_its_consumer(
    system: ActorSystem,
) -> None:
    failing = free_sleep(5).then(fail("no")).on_error(say("cleanup")).exit()
    stream = stream_of([1]).merge(stream_of([2]).traverse(lambda _: failing))
    consumer = free_sleep(2).then(slow_to_end("beside").fork()).then(free_sleep(9))
    await system.run_free(stream.take(1).for_each(lambda _: consumer).then(say("end")))
    assert log == ["cleanup", "end", "beside ended"]


async def test_a_pull_that_joins_a_fork_is_interrupted_when_its_stream_fails(
    system: ActorSystem,
) -> None:
    pull = never().fork().bind(lambda fork: fork.join()).on_interrupt(say("told"))
    with pytest.raises(Timeout):
        await system.run_free(stream_of([1]).traverse(lambda _: pull).timeout(1).to_list())
    assert log == ["told"]


async def test_a_cleanup_leaves_the_background_parts_of_a_stream_to_that_stream(
    system: ActorSystem,
) -> None:
    # The source is still pulled in the background when the consumer fails.
    source = stream_of([2]).traverse(lambda _: slow_to_end("pull")).ensure(say("closed"))
    stream = stream_of([1]).merge(source)
    value = stream.for_each(lambda _: free_sleep(1).then(fail("no"))).on_error(say("cleanup"))
    assert await system.run_free(value.exit()) == FailedWith("no")
    assert log == ["pull ended", "closed", "cleanup"]


@pytest.mark.parametrize("guard", [with_ensure, with_on_error, with_on_interrupt, in_bracket])
async def test_the_forks_of_a_program_that_succeeds_live_on(
    system: ActorSystem, guard: Guard
) -> None:
    await system.run_free(guard(two_forks(), pure(None)).then(after(5, "end")))
    assert log == ["end", "first ended", "second ended"]


@pytest.mark.parametrize("ends", [fail, die])
async def test_on_interrupt_ends_no_fork_after_an_error(system: ActorSystem, ends: Ending) -> None:
    value = two_forks().then(ends(Broken("charge"))).on_interrupt(say("never"))
    await system.run_free(value.exit().then(after(5, "end")))
    assert log == ["end", "first ended", "second ended"]


# ------------------------------------------------------------ the forks of the cleanup


def forks_of(*programs: AnyProgram) -> AnyProgram:
    forking: AnyProgram = pure(None)
    for each in programs:
        forking = forking.then(each.fork())
    return forking


def two_refunds() -> AnyProgram:
    return after(2, "first").fork().then(after(4, "second").fork().timeout(1))


@pytest.mark.parametrize("guard", AFTER_ERROR)
async def test_a_cleanup_waits_for_its_forks_after_an_error(
    system: ActorSystem, guard: Guard
) -> None:
    value = guard(fail("no"), two_refunds())
    for each in (value, value.timeout(99)):
        log.clear()
        await system.run_free(each.exit().bind(say))
        assert log == ["first", "second", FailedWith("no")]


@pytest.mark.parametrize("guard", AFTER_SUCCESS)
async def test_a_cleanup_waits_for_its_forks_after_a_success(
    system: ActorSystem, guard: Guard
) -> None:
    await system.run_free(guard(pure("paid"), two_refunds()).bind(say))
    assert log == ["first", "second", "paid"]


@pytest.mark.parametrize("guard", [*AFTER_INTERRUPT, with_finally])
async def test_a_cleanup_waits_for_its_forks_after_an_interrupt(
    system: ActorSystem, guard: Guard
) -> None:
    await system.run_free(by_lost_race(guard(never(), two_refunds())).bind(say))
    assert log == ["first", "second", "won"]


async def test_an_interrupt_does_not_end_the_forks_that_a_cleanup_waits_for(
    system: ActorSystem,
) -> None:
    value = with_ensure(pure(None), two_refunds()).then(say("never"))
    with pytest.raises(Timeout):
        await system.run_free(value.timeout(1))
    assert log == ["first", "second"]


async def test_a_cleanup_waits_for_no_other_fork_than_its_own(system: ActorSystem) -> None:
    body = slow_to_end("of the program").fork()
    await system.run_free(with_ensure(body, two_refunds()).then(say("end")))
    assert log == ["first", "second", "end", "of the program ended"]


async def test_a_cleanup_in_a_cleanup_waits_for_its_own_forks_and_the_outer_one_for_the_rest(
    system: ActorSystem,
) -> None:
    inner = with_ensure(after(9, "of the outer").fork(), two_refunds()).then(say("inner ended"))
    await system.run_free(with_ensure(pure(None), inner).then(say("end")))
    assert log == ["first", "second", "inner ended", "of the outer", "end"]


@pytest.mark.parametrize("seconds", [0, 5], ids=["while it waits", "before it waits"])
@pytest.mark.parametrize("ends", [fail, die])
@pytest.mark.parametrize("guard", AFTER_ERROR)
async def test_the_error_of_a_fork_of_a_cleanup_is_the_error_of_the_cleanup(
    system: ActorSystem,
    guard: Guard,
    ends: Ending,
    seconds: float,
    caplog: pytest.LogCaptureFixture,
) -> None:
    error = Lost("refund")
    forks = forks_of(free_sleep(1).then(ends(error)), after(2, "other"))
    defect = await defect_of(system, guard(fail("declined"), forks.then(free_sleep(seconds))))
    assert cleanup_errors(defect) == ("declined", error)
    assert log == ["other"]
    assert logged(caplog) == [defect]


async def test_after_a_success_the_error_of_a_fork_of_a_cleanup_keeps_its_kind(
    system: ActorSystem,
) -> None:
    error = Lost("close")
    failing = with_ensure(pure(1), fail(error).fork())
    assert await system.run_free(failing.exit()) == FailedWith(error)
    assert await defect_of(system, with_ensure(pure(1), die(error).fork())) is error


async def test_the_errors_of_several_forks_of_a_cleanup_are_a_group(system: ActorSystem) -> None:
    bug = Broken("bug")
    failure = Lost("refund")
    cleanup = forks_of(die(bug), fail(failure), pure(None), fail("down"))
    original, group = cleanup_errors(await defect_of(system, with_on_error(fail("no"), cleanup)))
    assert original == "no"
    assert repr(group) == repr(
        ExceptionGroup(
            "several forks raised exceptions, and no program joined them",
            [bug, failure, Failed("down")],
        )
    )


async def test_a_fork_that_its_cleanup_has_read_or_interrupted_is_no_error(
    system: ActorSystem,
) -> None:
    read = fail("down").fork().bind(lambda fork: fork.wait()).bind(say)
    interrupted = never().fork().bind(lambda fork: fork.interrupt()).bind(say)
    value = with_on_error(fail("no"), read.then(interrupted))
    assert await system.run_free(value.exit()) == FailedWith("no")
    assert log == [FailedWith("down"), Interrupted()]
