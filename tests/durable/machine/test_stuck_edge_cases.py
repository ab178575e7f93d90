"""What needs no second engine: corners of the rule, the key under `retry`, and the log."""

import asyncio
import time
import traceback
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from typing import Any, ClassVar, override

import pytest
from durable.generated.random_workflows import Node, Outside, raising_workflows
from effort import scaled
from hypothesis import given, settings
from lives import (
    DAY,
    Book,
    BusyError,
    Knock,
    Note,
    as_main,
    engine_of,
    events_of,
    let_fail,
    life,
    outsider,
    process,
    simulated,
)

from effactor import (
    ActorSystem,
    Do,
    Program,
    Timeout,
    fail,
    free_ask,
    free_call,
    free_now,
    free_sleep,
    free_wait_for_signal,
    gather,
    program,
    pure,
    virtual,
)
from effactor.agents import AgentActor
from effactor.coordination import Limit
from effactor.errors import CleanupFailed, Failed, HandlerFailed, RunCancelled, RunStuck
from effactor.flow import Flow, agent, broadcast
from effactor.flow import pure as pure_flow
from effactor.interpreters import Simulation, simulate
from effactor.programs import Again, step_attempt, step_key
from effactor_interpreters.durable.machine.state_machine import Machine
from effactor_interpreters.durable.sql import journal, run_ownership
from effactor_interpreters.storage.transactions import execute


class Provider:
    """Each call of "flaky" raises after its effect, as often as *failures* says."""

    def __init__(self, failures: int = 1_000) -> None:
        self.failures = failures
        self.calls: list[str] = []
        self.keys: list[str] = []

    async def act(self, what: str, seconds: float = 0) -> str:
        self.calls.append(what)
        self.keys.append(step_key())
        if what == "flaky" and self.failures:
            self.failures -= 1
            await asyncio.sleep(seconds)
            raise ConnectionError(what)
        return what

    def step(self, what: str, seconds: float = 0) -> Program[str]:
        return free_call(self.act, what, seconds)

    def flaky(self) -> Program[str, ConnectionError]:
        return self.step("flaky").refine(ConnectionError)

    def keys_of(self, what: str) -> int:
        return len({key for call, key in zip(self.calls, self.keys, strict=True) if call == what})


# ------------------------------------------------------------ like `run_free`


@pytest.mark.search
@settings(max_examples=scaled(60), deadline=None)
@given(raising_workflows())
def test_a_run_whose_operator_answers_fail_ends_like_run_free(workflow: Node) -> None:
    async def end_of(running: Any) -> str:
        try:
            return repr(await running)
        except (KeyError, ConnectionError, Timeout, CleanupFailed, ExceptionGroup) as error:
            return repr(error)

    async def scenario(sim: Simulation) -> None:
        sim.allow(CleanupFailed)  # it is a finding under `run_free`; the ends are compared below
        live = Outside()
        async with ActorSystem() as system:
            expected = await end_of(system.run_free(live.unguarded(workflow)))
        stored = Outside()
        main = as_main(stored.unguarded(workflow))
        async with process(main) as durable:
            end = await end_of(let_fail(durable, main()))
            state = (await durable.status("r")).state
        assert stored.has_failed_cleanup == live.has_failed_cleanup
        if live.has_failed_cleanup:
            assert state == "failed"  # only `run_free` lets a program catch that, and continue
        else:
            assert end == expected
            assert stored.effects == live.effects

    ended = simulate(scenario, jitter=0, max_delay=0)
    if ended.error is not None:
        raise ended.error


def shape(provider: Provider, name: str) -> Program[Any, Any]:
    flaky = provider.step("flaky")
    tidy = provider.step("tidy")

    @program
    def block() -> Do[Any, Any]:
        try:
            yield from flaky.ensure(pure(None))
        except ConnectionError as error:
            if name == "translated":
                raise KeyError("translated") from error
            if name in {"compensated", "bug after a compensation"}:
                yield from tidy
            if name == "compensated":
                raise KeyError("compensated") from error
            if name == "bug after a compensation":
                raise KeyError("bug")  # noqa: B904 - by accident
            raise

    others: dict[str, Program[Any, Any]] = {
        "declared": flaky.refine(ConnectionError).ensure(tidy),
        "other class": flaky.ensure(tidy).refine(KeyError),
        "lash": flaky.ensure(tidy).or_else(pure(None)),
        "or_defect": fail("no").or_defect().ensure(tidy),
    }
    return others.get(name, block())


@pytest.mark.parametrize(
    ("name", "error", "calls"),
    [
        ("declared", ConnectionError, ["flaky", "tidy"]),
        ("compensated", RunStuck, ["flaky", "tidy"]),
        ("bug after a compensation", RunStuck, ["flaky", "tidy"]),
        ("raised again at once", RunStuck, ["flaky"]),
        ("translated", RunStuck, ["flaky"]),
        ("other class", RunStuck, ["flaky"]),
        ("lash", RunStuck, ["flaky"]),
        ("or_defect", RunStuck, []),
    ],
)
@simulated
async def test_only_a_declared_failure_fails_a_run(
    name: str, error: type[Exception], calls: list[str]
) -> None:
    provider = Provider()
    with pytest.raises(error):
        await life(shape(provider, name))
    assert provider.calls == calls


@simulated
async def test_a_group_with_one_uncaught_exception_makes_the_run_stuck() -> None:
    provider = Provider()

    @program
    def block() -> Do[None]:
        try:
            yield from provider.step("flaky")
        except ConnectionError as error:
            yield from provider.step("tidy")
            raise ExceptionGroup("a caught one and a bug", [error, KeyError("bug")]) from None

    with pytest.raises(RunStuck, match="a caught one and a bug"):
        await life(block())


@simulated
async def test_an_exception_object_that_one_run_has_caught_makes_another_run_stuck() -> None:
    provider = Provider()
    shared = ConnectionError("one object for all runs")

    @program
    def raises() -> Do[None]:
        yield from provider.step("first")
        raise shared

    @program
    def catches() -> Do[str]:
        with suppress(ConnectionError):
            yield from raises().ensure(provider.step("tidy"))
        return "caught"

    async with process(catches, raises) as durable:
        assert await durable.run(catches(), id="a") == "caught"
        with pytest.raises(RunStuck, match="one object for all runs"):
            await durable.run(raises(), id="b")


async def test_or_defect_makes_a_defect_of_a_failure(system: ActorSystem) -> None:
    with pytest.raises(Failed):
        await system.run_free(fail("no").or_defect().or_else(pure(1)))
    assert (
        await system.run_free(fail(KeyError()).or_defect().refine(KeyError).or_else(pure(1))) == 1
    )
    assert await system.run_free(pure(2).or_defect()) == 2


def test_the_usual_try_and_refine_cost_no_replay(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Machine, "is_caught_in_replay", None)
    provider = Provider()

    @program
    def block() -> Do[str, Any]:
        with suppress(ConnectionError):
            yield from provider.step("flaky").timeout(5)
        yield from provider.step("flaky").ensure(pure(None)).refine(OSError).attempt()
        return "done"

    @simulated
    async def run() -> None:
        assert await life(block()) == "done"

    run()


@pytest.mark.thorough
@simulated
async def test_a_copy_knows_all_events_of_a_long_run_also_after_a_replay() -> None:
    provider = Provider()

    @program
    def block() -> Do[str]:
        for _ in range(30):
            yield from free_call(abs, 1)
            yield from free_sleep(1)
        with suppress(ConnectionError):
            yield from provider.step("flaky").ensure(provider.step("tidy"))
        return "caught"

    await life(block(), 10)
    assert await life(block()) == "caught"


@simulated
async def test_a_cancellation_that_has_come_before_the_exception_takes_its_place() -> None:
    provider = Provider()
    main = as_main(free_sleep(1).then(fail("bug")).or_defect().ensure(provider.step("tidy")))
    async with process(main) as durable:
        await durable.start(main(), id="r")
    await asyncio.sleep(5)
    async with outsider() as other:
        await other.cancel("r")
    async with process(main) as durable:
        with pytest.raises(RunCancelled):
            await durable.result("r")
    assert provider.calls == ["tidy"]


@simulated
async def test_a_cancellation_does_not_skip_a_finalizer_that_is_stuck() -> None:
    provider = Provider()
    work = provider.step("work").ensure(provider.step("flaky"))
    main = as_main(work.ensure(provider.step("outer")))
    async with process(main) as durable:
        with pytest.raises(RunStuck):
            await durable.run(main(), id="r")
        with pytest.raises(RunStuck, match="its cancellation is stored"):
            await durable.cancel("r")
        await asyncio.sleep(60)
        assert (await durable.status("r")).state == "stuck"
    assert provider.calls == ["work", "flaky"]


@simulated
async def test_a_run_is_replayed_after_each_verb_and_no_settled_event_changes() -> None:
    provider = Provider()
    body = provider.step("first").then(provider.step("flaky").ensure(free_sleep(DAY)))
    with pytest.raises(RunStuck):
        await life(body)
    async with outsider() as other:
        settled = [event for event in await events_of(other) if event.is_settled]
        await other.resume("r")
        with pytest.raises(RunStuck):
            await life(body)
        await other.cancel("r")
        await life(body, 60)
        with pytest.raises(RunCancelled):
            await life(body)
        assert (await events_of(other))[: len(settled)] == settled
    assert provider.calls == ["first", "flaky", "flaky"]


@simulated
async def test_the_store_refuses_to_change_a_settled_event() -> None:
    await life(free_call(abs, 1))
    async with outsider() as other:
        before = await events_of(other)
        change = partial(journal.change_unsettled, "r", before[1]._replace(kind="set aside"))
        await engine_of(other).database.write(change)
        assert await events_of(other) == before


@simulated
async def test_a_replica_that_replays_a_stuck_run_loses_it_to_a_repair() -> None:
    with pytest.raises(RunStuck):
        await life(Provider().step("flaky"))
    async with outsider() as other:
        database = engine_of(other).database
        await other.signal("r", "wake up")
        [claim] = await database.write(partial(run_ownership.claim, "slow", time.time() + 1, 1))
        await other.resume("r")
        with pytest.raises(run_ownership.LostRun):
            await database.write(partial(run_ownership.fence, claim.ownership))


@pytest.mark.parametrize("column", ["generation", "inbox_count"])
@simulated
async def test_a_stuck_run_whose_row_is_then_damaged_says_so_and_can_be_terminated(
    column: str,
) -> None:
    main = as_main(Provider().step("flaky"))
    async with process(main) as durable:
        with pytest.raises(RunStuck):
            await durable.run(main(), id="r")
        damage = partial(execute, f"UPDATE effactor_runs SET {column} = 'x'")  # noqa: S608
        await engine_of(durable).database.write(damage)
    async with process(main) as durable:
        with pytest.raises(RunStuck, match=f"its row is damaged, in {column}"):
            await durable.result("r")
        assert await durable.terminate("r")


@simulated
async def test_two_exceptions_of_one_reaction_are_decided_separately() -> None:
    @program
    def block() -> Do[None]:
        with suppress(ValueError):
            yield from pure("no number").map(int).ensure(pure(None))
        yield from pure("no number").map(float).ensure(pure(None))

    with pytest.raises(RunStuck, match="to float"):
        await life(block())


@simulated
async def test_no_outer_timeout_fires_before_that_of_the_resumed_step() -> None:
    provider = Provider(failures=1)
    main = as_main(provider.step("flaky").timeout(5).timeout(60))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(DAY)
        await durable.resume("r")
        assert await durable.result("r") == "flaky"


@simulated
async def test_a_raised_limit_moves_a_line_whose_first_run_is_stuck() -> None:
    provider = Provider()

    def version(size: int) -> Any:
        @program
        def job(role: str) -> Do[None]:
            work = free_wait_for_signal("never") if role == "holder" else provider.step(role)
            guarded = Limit("door", size).with_permit(work)
            bug = free_sleep(1).then(provider.step("flaky"))
            yield from gather([guarded, bug] if role == "stuck" else [guarded])

        return job

    old = version(1)
    async with process(old) as durable:
        for role in ("holder", "stuck", "last"):
            await durable.start(old(role), id=role)
            await asyncio.sleep(60)
    async with process(version(3)):
        await asyncio.sleep(60)
    assert provider.calls == ["flaky", "last"]


@simulated
async def test_a_timeout_begins_anew_and_a_sleep_keeps_its_date() -> None:
    provider = Provider(failures=1)
    waiting = free_wait_for_signal("never").timeout(60).or_else(free_now())
    main = as_main(gather([provider.step("flaky"), waiting, free_sleep(90).then(free_now())]))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(DAY)
        resumed_at = datetime.now(UTC)
        await durable.resume("r")
        _, *times = await durable.result("r")
    assert [round((each - resumed_at).total_seconds()) for each in times] == [60, 0]


@simulated
async def test_a_timeout_begins_anew_only_once_after_a_run_was_stuck() -> None:
    provider = Provider(failures=1)

    @program
    def chat() -> Do[None]:
        yield from provider.step("flaky")
        for _ in range(3):
            yield from free_wait_for_signal("ping")

    main = as_main(chat().timeout(60).or_else(free_now()))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(DAY)
        resumed_at = datetime.now(UTC)
        await durable.resume("r")
        for _ in range(2):
            await asyncio.sleep(25)
            await durable.signal("r", "ping")
        timed_out_at = await durable.result("r")
    assert round((timed_out_at - resumed_at).total_seconds()) == 60


@simulated
async def test_after_a_fix_the_time_is_that_of_the_fix_also_in_a_replay() -> None:
    def version(read: Callable[[str], int]) -> Program[Any, Any]:
        waiting = free_wait_for_signal("never").timeout(3 * DAY).or_else(free_now())
        return pure("no number").map(read).then(gather([free_now(), waiting]))

    with pytest.raises(RunStuck):
        await life(version(int))
    await asyncio.sleep(DAY)
    fixed_at = datetime.now(UTC)
    await life(version(len), DAY)
    began, ended = await life(version(len))
    assert abs((began - fixed_at).total_seconds()) < 1
    assert round((ended - began).total_seconds()) == 3 * DAY


@simulated
async def test_a_timeout_counts_from_the_fix_of_a_forgotten_yield_from_too() -> None:
    provider = Provider()

    @program
    def block(*, is_fixed: bool) -> Do[str, Timeout]:
        yield from provider.step("charge")
        if not is_fixed:
            provider.step("ship")  # type: ignore[unused-awaitable]
        return (yield from provider.step("ship").timeout(30))

    with pytest.raises(RunStuck, match="does not run it"):
        await life(block(is_fixed=False))
    await asyncio.sleep(DAY)
    assert await life(block(is_fixed=True)) == "ship"


@program
def rounds(number: int) -> Do[Any, Timeout]:
    if number == 1 and BUGS:
        raise KeyError(number)
    yield from free_wait_for_signal("next")
    yield from free_sleep(1).timeout(30)
    return Again(rounds(1)) if number == 0 else "done"


BUGS: list[str] = []


@simulated
async def test_a_run_that_is_stuck_right_after_again_keeps_its_signals_and_its_time() -> None:
    BUGS.append("a bug")
    async with process(rounds) as durable:
        await durable.start(rounds(0), id="r")
        for _ in range(2):
            await durable.signal("r", "next")
        await asyncio.sleep(DAY)
    BUGS.clear()
    fixed_at = datetime.now(UTC)
    async with process(rounds) as durable:
        assert await durable.result("r") == "done"
    assert round((datetime.now(UTC) - fixed_at).total_seconds()) == 1


@simulated
async def test_an_attempt_that_resume_grants_gets_its_timeouts_anew() -> None:
    provider = Provider(failures=2)
    main = as_main(provider.step("flaky", 9).timeout(1).retry(1).or_defect().timeout(100))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(DAY)
        await durable.resume("r")
        assert await durable.result("r") == "flaky"
    assert provider.keys_of("flaky") == 1


@simulated
async def test_a_replica_whose_code_does_not_fit_does_not_hide_the_exception() -> None:
    provider = Provider(failures=1)
    new = as_main(provider.step("flaky"))
    old = as_main(provider.step("other"))
    url = "postgresql://db/shop"
    async with process(new, path=url) as durable, process(old, path=url):
        await durable.start(new(), id="r")
        await asyncio.sleep(60)
        assert "has raised ConnectionError" in (await durable.status("r")).reason
        await durable.resume("r")
        assert await durable.result("r") == "flaky"


@simulated
async def test_a_fix_that_does_not_fit_is_named_by_the_only_replica() -> None:
    provider = Provider()
    with pytest.raises(RunStuck):
        await life(provider.step("flaky"))
    async with process(as_main(provider.step("other"))) as durable:
        await asyncio.sleep(60)
        assert "but this code begins" in (await durable.status("r")).reason


class Clerk(AgentActor[str, str]):
    provider: ClassVar[Provider]

    @override
    async def execute(self, input: str, /) -> str:
        return await self.provider.act(input)


FLOWS: dict[str, Flow[Any, Any]] = {
    "one": agent(Clerk),
    "chain": agent(Clerk).flat_map(agent(Clerk)),
    "limited": agent(Clerk).concurrency(1),
    "zip": agent(Clerk).zip(agent(Clerk)),
}


@pytest.mark.parametrize("name", FLOWS)
@simulated
async def test_the_exception_of_an_agent_in_a_flow_is_held_back(name: str) -> None:
    provider = Provider(failures=1)
    Clerk.provider = provider
    flow = FLOWS[name].to_program(("flaky", "other") if name == "zip" else "flaky")
    main = as_main(flow.ensure(provider.step("tidy")))
    async with process(main) as durable:
        with pytest.raises(RunStuck, match="has raised ConnectionError") as raised:
            await durable.run(main(), id="r")
        assert type(raised.value.__cause__) is (HandlerFailed if name == "zip" else ConnectionError)
        assert "tidy" not in provider.calls
        await durable.resume("r")
        await durable.result("r")
    assert provider.keys_of("flaky") == provider.calls.count("flaky") - 1


@pytest.mark.parametrize("has_passed", [False, True])
@simulated
async def test_a_run_whose_zip_refuses_a_tuple_continues_with_broadcast(has_passed: bool) -> None:
    provider = Provider()
    Clerk.provider = provider
    clerk = pure_flow(str).flat_map(agent(Clerk))

    def workflow(both: Flow[Any, Any]) -> Any:
        return both.to_program((1, 2, 3)).then(free_sleep(100)).then(provider.step("last"))

    if has_passed:  # under an earlier release, in which this `zip` was a `broadcast`
        await life(workflow(broadcast(clerk, clerk)), 10)
    with pytest.raises(RunStuck, match="zip: a tuple must be a pair"):
        await life(workflow(clerk.zip(clerk)))
    main = as_main(workflow(broadcast(clerk, clerk)))
    async with process(main) as durable:
        await asyncio.sleep(200)
        assert await durable.result("r") == "last"
    assert provider.calls.count("(1, 2, 3)") == 2


@simulated
async def test_the_callback_of_and_then_is_no_step() -> None:
    provider = Provider(failures=1)
    Clerk.provider = provider
    with pytest.raises(RunStuck):
        await life(agent(Clerk).to_program("first").then(provider.step("flaky")))
    main = as_main(agent(Clerk).and_then(len).to_program("first").then(provider.step("flaky")))
    async with process(main) as durable:
        await durable.resume("r")
        assert await durable.result("r") == "flaky"


@simulated
async def test_refine_declares_the_exception_of_an_agent() -> None:
    Clerk.provider = Provider()
    with pytest.raises(ConnectionError):
        await life(agent(Clerk).to_program("flaky").refine(ConnectionError))


def raises_deep() -> None:
    raise KeyError("setting")


def test_an_exception_is_logged_once_with_the_frames_of_its_step(
    caplog: pytest.LogCaptureFixture,
) -> None:
    main = as_main(free_call(raises_deep).ensure(free_call(abs, 1)))

    async def scenario() -> None:
        url = "postgresql://db/shop"
        async with process(main, path=url) as durable, process(main, path=url):
            await durable.start(main(), id="r")
            await asyncio.sleep(60)
            await durable.signal("r", "go")
            await asyncio.sleep(60)
        async with process(main, path=url):
            await asyncio.sleep(60)

    assert simulate(scenario).ok
    [record] = [record for record in caplog.records if record.name == "effactor.durable"]
    assert record.levelname == "ERROR"
    assert "(step `call raises_deep()`, key 'r/" in record.getMessage()
    assert record.exc_info is not None
    assert "raises_deep" in [frame.name for frame in traceback.extract_tb(record.exc_info[2])]


def test_the_start_of_a_failed_id_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    @simulated
    async def run() -> None:
        main = as_main(fail(KeyError()))
        async with process(main) as durable:
            with pytest.raises(KeyError):
                await durable.run(main(), id="r")
            await durable.start(main(), id="r")

    run()
    assert "start: the run 'r' has failed before" in caplog.text


@simulated
async def test_result_waits_for_another_process_and_needs_no_program() -> None:
    main = as_main(free_sleep(5).then(pure(7)))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        async with outsider() as other:
            assert await other.result("r") == 7


# ------------------------------------------------------------ one key for a call


@simulated
async def test_equal_calls_of_two_retries_have_keys_of_their_own() -> None:
    provider = Provider()
    twice = gather([provider.flaky().retry(2), provider.flaky().retry(2)], mode="collect")
    await life(twice.then(twice))
    assert len(provider.calls) == 12
    assert provider.keys_of("flaky") == 4


@pytest.mark.parametrize("retries", [0, 1])
@simulated
async def test_an_ask_that_has_had_a_reply_is_resumed_as_a_new_step(
    retries: int,
) -> None:
    book = virtual(Book, "ada")
    knock = free_ask(book, Knock())
    main = as_main((knock.retry(retries) if retries else knock).or_defect())
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(60)
    async with ActorSystem(store="shop.db") as system:
        await system.run_free(free_ask(book, Note("meanwhile")))
    async with process(main) as durable:
        await durable.resume("r")
        with pytest.raises(RunStuck) as raised:
            await durable.result("r")
    assert repr(raised.value.__cause__) == repr(BusyError(1))  # the actor has counted anew


@simulated
async def test_a_step_in_flight_keeps_its_key_and_attempt_if_new_code_adds_a_retry() -> None:
    seen: list[tuple[str, int]] = []

    async def work() -> None:
        seen.append((step_key(), step_attempt()))
        if len(seen) == 1:
            raise ConnectionError
        await asyncio.sleep(10)

    attempt = free_call(work).refine(ConnectionError)
    await life(attempt.or_else(attempt), 5)
    await life(attempt.retry(1))
    assert seen[1] == seen[2]


def test_the_attempt_is_1_outside_of_a_durable_run() -> None:
    assert step_attempt() == 1
