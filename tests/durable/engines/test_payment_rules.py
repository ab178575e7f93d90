"""The five rules for money, on each engine, and under `run_free` where they hold there."""

import asyncio
import sys
import threading
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final, override

import pytest
from durable.engines.keyed_provider import (
    act,
    act_async,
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
from lives import SERVICE, Book, BusyError, Engine, Knock, Note, Read, as_main, ticking, waits
from waiting import TIMEOUT, eventually, until

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Program,
    Timeout,
    bracket,
    fail,
    free_ask,
    free_call,
    free_log,
    free_now,
    free_run_child,
    free_sleep,
    free_start,
    free_tell,
    free_thread,
    free_uuid,
    free_wait_for_signal,
    gather,
    program,
    pure,
    race,
    spaced,
    virtual,
)
from effactor.agents import AgentActor
from effactor.coordination import Deferred, Limit, Semaphore
from effactor.durable import Durable
from effactor.errors import Failed, HandlerFailed, RunCancelled, RunStuck
from effactor.flow import agent
from effactor.programs import acquire_release, step_cancelled, step_key

if TYPE_CHECKING:
    pass

DOOR: Final = Limit("door", 1)


def charge_slowly() -> None:
    """Block until the step is cancelled and the test lets it end, and only then charge."""
    provider.calls.append("begin")
    pause = threading.Event()
    for _ in range(int(TIMEOUT / 0.02)):
        if step_cancelled() and "cancelled" not in provider.calls:
            provider.calls.append("cancelled")
        if provider.may_end and "cancelled" in provider.calls:
            break
        pause.wait(0.02)
    provider.calls.append("charge")


async def charge_stubbornly() -> None:
    provider.calls.append("begin")
    with suppress(asyncio.CancelledError):
        await asyncio.Event().wait()
    assert step_cancelled()
    provider.calls.append("cancelled")
    await until(lambda: provider.may_end)
    provider.calls.append("charge")


# ------------------------------------------------------------ 1. a retry repeats one step


@program
def logged_charge() -> Do[str]:
    yield from free_log("info", "charging")
    return (yield from free_call(act, "charge", (yield from free_uuid())))


ONE_STEP: Final[dict[str, Program[Any, Any]]] = {
    "def": step("charge"),
    "async def": free_call(act_async, "charge"),
    "thread": free_thread(act, "charge"),
    "refine and map": step("charge").refine(ConnectionError).map(str),
    "timeout and permit": DOOR.with_permit(step("charge").timeout(60)).timeout(60),
    "semaphore": pure(1).bind(lambda size: Semaphore(size).with_permit(step("charge"))),
    "other arguments": logged_charge(),
    "nested": step("charge").retry(1, on=ConnectionError),
}


@also_under_run_free
async def test_all_attempts_of_one_step_have_one_key(engine: Engine) -> None:
    retried = {name: body.retry(3, on=ConnectionError) for name, body in ONE_STEP.items()}
    async with runner_of(engine, retried) as runner:
        for name in retried:
            reset(charge=3)
            assert await runner.run(name) == "charge"
            assert provider.count_keys() == 1, name
            assert provider.attempts == [1, 2, 3, 4], name


@also_under_run_free
async def test_a_call_keeps_its_key_after_a_result_that_is_rejected(engine: Engine) -> None:
    polling = step("poll").bind(lambda _: pure(1) if len(provider.calls) == 4 else fail("not yet"))
    async with runner_of(engine, {"poll": polling.refine(ConnectionError).retry(3)}) as runner:
        reset(poll=1)
        await runner.run("poll")
    assert provider.attempts == [1, 2, 3, 4]
    assert provider.count_keys() == 1


@also_under_run_free
async def test_a_timeout_rejects_no_result(engine: Engine) -> None:
    def linger(_: object) -> Program[None]:
        return free_sleep(60 if len(provider.calls) == 1 else 0)

    charges = {"plain": step("charge"), "retried": step("charge").retry(1)}
    bodies = {name: charge.bind(linger).timeout(2).retry(3) for name, charge in charges.items()}
    async with runner_of(engine, bodies) as runner:
        for name in bodies:
            reset()
            await runner.run(name)
            assert len(provider.calls) >= 2
            assert provider.count_keys() == 1, name


@also_under_run_free
async def test_an_ask_keeps_its_id_until_it_has_a_reply(engine: Engine) -> None:
    book = virtual(Book, "b")

    def note(_: object) -> Program[Any, Any]:
        provider.calls.append("attempt")
        seconds = 0.3 if provider.calls == ["attempt"] else 60
        return free_ask(book, Note("a", 0.6), timeout=seconds)

    bodies = {
        "lost": pure(None).bind(note).retry(1),
        "read": free_ask(book, Read()),
        "declared": gather(
            [
                free_ask(book, Knock()).retry(spaced(0.1).while_(lambda error: error.args < (2,))),
                free_ask(book, Note("b")).delayed(0.3),
            ]
        ),
    }
    async with runner_of(engine, bodies) as runner:
        await runner.run("lost")
        assert await runner.run("read") == ["a"]
        with pytest.raises(BusyError, match="2"):  # with its old id, it would get 1 for ever
            await runner.run("declared")


@program
def child() -> Do[str]:
    return (yield from step("charge"))


_OUTSIDE: Final = r"a finalizer; put the finalizer outside, as in step\.retry\(\.\.\.\)\.on_error"
_EACH: Final = "; give each step its own retry, as in free_call"
MORE_THAN_A_STEP: Final[dict[str, tuple[Program[Any, Any], str]]] = {
    "on_error": (step("charge").on_error(step("refund")), _OUTSIDE),
    "on_interrupt": (step("charge").on_interrupt(step("refund")).timeout(60), _OUTSIDE),
    "ensure": (step("charge").ensure(step("refund")), _OUTSIDE),
    "bracket": (bracket(step("charge"), pure, step), _OUTSIDE),
    "acquire_release": (acquire_release(step("charge"), step), _OUTSIDE),
    "gather": (gather([step("charge")]), f"concurrent branches{_EACH}"),
    "race": (race(step("charge"), pure("other")), f"concurrent branches{_EACH}"),
    "fork": (step("charge").fork().bind(lambda fiber: fiber.join()), f"a fork{_EACH}"),
    "free_run_child": (free_run_child(child()), "a run of its own; retry the steps inside"),
    "free_start": (free_start(child()), "a run of its own; retry the steps inside"),
}
SECOND_STEPS: Final[dict[str, Program[Any, Any]]] = {
    "call": step("charge").then(step("ship")),
    "wait": step("charge").then(free_wait_for_signal("shipped")),
    "tell": step("charge").then(free_tell(ActorRef.at("/mail"), Note("shipped"))),
    "inner retries": step("charge").retry(1).then(step("ship").retry(1)),
}


@pytest.mark.thorough
@on_each_engine
async def test_a_retry_with_more_than_a_step_is_refused_before_that_begins(engine: Engine) -> None:
    bodies = {name: body for name, (body, _) in MORE_THAN_A_STEP.items()} | SECOND_STEPS
    main = named({name: body.retry(1) for name, body in bodies.items()})
    async with engine.process(main, child) as durable:
        for name in bodies:
            await durable.start(main(name), id=name)
        for name, (_, words) in MORE_THAN_A_STEP.items():
            with pytest.raises(RunStuck, match=f"{words}.* or write a loop"):
                await durable.result(name)
        for name in SECOND_STEPS:
            with pytest.raises(RunStuck, match=f"a second step, `.*`{_EACH}.* or write a loop"):
                await durable.result(name)
    assert provider.calls == ["charge"] * len(SECOND_STEPS)


@on_each_engine
async def test_check_names_a_run_that_a_new_retry_would_refuse(engine: Engine) -> None:
    body = step("charge").then(free_wait_for_signal("go"))
    await engine.suspend(as_main(body))
    async with engine.outsider(as_main(body.retry(1))) as other:

        async def reasons() -> list[bool]:
            return ["a second step" in error.reason for error in (await other.check()).values()]

        await eventually(reasons, [True])


@pytest.mark.parametrize("name", ["on_error", "bracket", "gather", "fork", "call", "tell"])
async def test_run_free_gives_new_keys_to_an_attempt_with_more_than_a_step(name: str) -> None:
    body = SECOND_STEPS[name] if name in SECOND_STEPS else MORE_THAN_A_STEP[name][0]
    reset()

    def lose_the_next_answers(_: object) -> Program[None, OSError]:
        provider.outages["charge"] = 2
        return fail(OSError())

    async with ActorSystem() as system:
        await system.run_free(body.bind(lose_the_next_answers).retry(2, on=OSError).exit())
    assert provider.calls.count("charge") >= 3
    assert provider.count_keys() == len(provider.keys)


async def test_so_it_does_to_the_attempts_of_a_retry_around_that_one() -> None:
    reset(ship=1)
    async with ActorSystem() as system:
        await system.run_free(SECOND_STEPS["call"].retry(0).retry(1, on=ConnectionError))
    assert provider.count_keys() == len(provider.keys) == 4


async def test_under_run_free_a_retry_of_one_step_keeps_its_key_inside_of_any_other() -> None:
    reset(ship=2)
    async with ActorSystem() as system:
        inner = step("ship").retry(2, on=ConnectionError)
        await system.run_free(gather([step("charge").then(inner)]).retry(1))
    assert provider.attempts == [1, 1, 2, 3]
    assert provider.count_keys() == 2


async def key_in_an_executor() -> str:
    return await asyncio.get_running_loop().run_in_executor(None, step_key)


async def keys_in_a_step() -> set[str]:
    return {step_key(), step_key(), await asyncio.to_thread(step_key)}


@on("run_free", "sqlite", "postgres", "temporal")
async def test_step_key_raises_where_it_has_no_key(engine: Engine) -> None:
    bodies: dict[str, Program[Any, Any]] = {
        "executor": free_call(key_in_an_executor).refine(RuntimeError),
        "to_thread": free_call(keys_in_a_step),
    }
    async with runner_of(engine, bodies) as runner:
        with pytest.raises(RuntimeError, match=r"asyncio\.to_thread.* simulate\(free_call"):
            await runner.run("executor")
        assert len(await runner.run("to_thread")) == 1
        with pytest.raises(RuntimeError, match="is not in a step or a handler"):
            step_key()


# ------------------------------------------------------------ 2. a step ends before its cleanup


async def let_the_charge_end() -> None:
    await until(lambda: "cancelled" in provider.calls)
    await asyncio.sleep(0.3)  # in which a cleanup that does not wait would begin
    provider.may_end = True


def has_begun() -> bool:
    return "begin" in provider.calls


async def wait_for_the_charge() -> None:
    await until(has_begun)


@also_under_run_free
async def test_the_cleanup_and_the_next_step_wait_for_a_cancelled_step(engine: Engine) -> None:
    refund = step("refund").timeout(60).or_defect()
    bodies: dict[str, Program[Any, Any]] = {}
    for kind, charge in {
        "thread": free_thread(charge_slowly),
        "async def": free_call(charge_stubbornly),
    }.items():
        bodies[f"{kind}, timeout"] = charge.timeout(1.5).or_else(refund)
        bodies[f"{kind}, race"] = race(charge.on_error(refund), free_call(wait_for_the_charge))
    async with runner_of(engine, bodies) as runner:
        for name in bodies:
            reset()
            await asyncio.gather(runner.run(name), let_the_charge_end())
            assert provider.calls == ["begin", "cancelled", "charge", "refund"], name


@on_each_engine
async def test_a_cancelled_run_keeps_its_permit_and_names_its_step_until_that_ends(
    engine: Engine,
) -> None:
    main = named(
        {
            engine.id: DOOR.with_permit(free_thread(charge_slowly)).on_error(step("refund")),
            "next": DOOR.with_permit(step("next")),
        }
    )
    async with engine.process(main) as durable:
        await durable.start(main(engine.id), id=engine.id)
        await until(has_begun)
        await durable.start(main("next"), id="next")
        await durable.cancel(engine.id)
        await engine.waits(durable, "end of the cancelled call charge_slowly()")
        await let_the_charge_end()
        with pytest.raises(RunCancelled):
            await durable.result(engine.id)
        await ticking(durable.result("next"))
    assert provider.calls[:3] == ["begin", "cancelled", "charge"]
    assert sorted(provider.calls[3:]) == ["next", "refund"]


@also_under_run_free
async def test_an_expected_exception_that_an_interrupt_replaces_is_no_defect(
    engine: Engine,
) -> None:
    def lose_answer_and_decline(decline: Deferred[None, Any]) -> Program[Any, Any]:
        # The interrupt comes while the exception waits for the end of this finalizer.
        finalizer = decline.succeed(None).then(free_sleep(0.05))
        charge = step("charge").ensure(finalizer).refine(ConnectionError)
        return gather([charge, decline.get().then(fail("declined"))])

    reset(charge=1)
    body = pure(None).bind(lambda _: lose_answer_and_decline(Deferred())).attempt()
    async with runner_of(engine, {"order": body}) as runner:
        assert (await runner.run("order")).failure() == "declined"


@on_each_engine
async def test_terminate_does_not_wait_for_a_thread(engine: Engine) -> None:
    main = as_main(free_thread(charge_slowly).on_error(step("refund")))
    async with engine.process(main) as durable:
        await durable.start(main(), id=engine.id)
        await until(has_begun)
        await durable.terminate(engine.id)
        with pytest.raises(RunCancelled):
            await durable.result(engine.id)
        assert "charge" not in provider.calls
        await let_the_charge_end()
        await until(lambda: "charge" in provider.calls)
    assert "refund" not in provider.calls


async def hand_over(engine: Engine, *, has_deadline: bool) -> None:
    """An order is cancelled while its worker leaves in the middle of a blocking charge."""
    main = as_main(free_thread(charge_slowly).on_error(step("refund")))
    must_leave = asyncio.Event()
    has_shut_down = asyncio.Event()
    options = {"grace_period": 0, "lease": 2, "service": SERVICE, **engine.options}

    async def old_worker() -> None:
        async with ActorSystem() as system, Durable(system, engine.where, [main], **options) as old:
            await old.start(main(), id=engine.id)
            await must_leave.wait()
            if has_deadline:
                await system.shutdown(timeout=0.1)
            has_shut_down.set()

    leaving = asyncio.create_task(old_worker())
    await until(has_begun)
    async with engine.process(main, lease=2) as durable:
        must_leave.set()
        await has_shut_down.wait()
        await durable.cancel(engine.id)
        await until(lambda: "cancelled" in provider.calls)
        await asyncio.sleep(3)  # longer than the lease
        provider.may_end = True
        await ticking(leaving)
        with pytest.raises(RunCancelled):
            await ticking(durable.result(engine.id))
    assert provider.calls == ["begin", "cancelled", "charge", "refund"]


@on_each_engine
async def test_a_worker_that_leaves_keeps_its_run_until_the_thread_has_ended(
    engine: Engine,
) -> None:
    await hand_over(engine, has_deadline=False)


@on_each_engine
async def test_so_does_one_whose_shutdown_has_kept_its_deadline(engine: Engine) -> None:
    await hand_over(engine, has_deadline=True)


def leave_python() -> None:
    sys.exit(2)


@on_each_engine
async def test_sys_exit_in_a_thread_makes_only_its_run_stuck(engine: Engine) -> None:
    main = as_main(free_thread(leave_python))
    async with engine.process(main) as durable:
        with pytest.raises(RunStuck, match=r"has called sys\.exit\(2\)"):
            await durable.run(main(), id=engine.id)


async def test_so_does_one_in_a_thread_that_may_be_abandoned() -> None:
    async with ActorSystem() as system:
        with pytest.raises(RuntimeError, match=r"leave_python has called sys\.exit\(2\)"):
            await system.run_free(free_call(asyncio.to_thread, leave_python))


async def test_cancelling_all_tasks_does_not_end_the_wait_for_a_thread() -> None:
    reset()
    async with ActorSystem() as system:
        before = asyncio.all_tasks()
        order = asyncio.create_task(
            system.run_free(free_thread(charge_slowly).on_error(step("refund")))
        )
        await until(has_begun)
        for _ in range(2):
            for task in asyncio.all_tasks() - before - {order}:
                task.cancel()
            order.cancel()
            await asyncio.sleep(0)
        await let_the_charge_end()
        await until(lambda: "refund" in provider.calls)
    assert provider.calls[-2:] == ["charge", "refund"]


# ------------------------------------------------------------ 3. timeouts begin anew

_SECONDS: Final = 4  # of each timeout here; the runs are stuck for longer


async def pay_for_a_while() -> str:
    provider.calls.append("pay")
    await until(lambda: provider.is_fixed)
    await asyncio.sleep(0.2)
    return "paid"


async def label_after_the_payment() -> str:
    await until(lambda: "pay" in provider.calls)
    return act("label")


def carrier(_: object) -> str:
    if not provider.is_fixed:
        raise KeyError("NO")
    return "Posten"


@on_each_engine
async def test_each_timeout_begins_anew_when_a_stuck_run_continues(engine: Engine) -> None:
    paying = free_call(pay_for_a_while).timeout(_SECONDS)
    bodies: dict[str, Program[Any, Any]] = {
        "resume": gather([paying, free_call(label_after_the_payment)]).timeout(_SECONDS),
        "fix": step("charge").map(carrier).then(paying).timeout(_SECONDS),
        "rollback": free_wait_for_signal("go").then(paying).timeout(_SECONDS),
    }
    main = named(bodies)
    reset(label=1)
    async with engine.process(main) as durable:
        for name in "resume", "fix":
            await durable.start(main(name), id=name)
            await stuck(durable, name)
        await durable.start(main("rollback"), id="rollback")
        await waits(durable, "rollback", "signal 'go'")
    async with engine.process(named(bodies | {"rollback": step("other")})) as durable:
        await durable.signal("rollback", "go")
        await stuck(durable, "rollback")
        await asyncio.sleep(_SECONDS)
    provider.is_fixed = True
    async with engine.process(main) as durable:
        await durable.resume("resume")
        assert await durable.result("resume") == ["paid", "label"]
        assert await durable.result("fix") == "paid"
        assert await ticking(durable.result("rollback")) == "paid"


@on("simulated")
async def test_so_it_does_after_a_rollback_that_no_exception_has_preceded(
    engine: Engine,
) -> None:
    waiting = free_wait_for_signal("go").timeout(3600)
    old = as_main(step("charge").then(waiting))
    async with engine.process(old) as durable:
        await durable.start(old(), id=engine.id)
        await until(lambda: provider.calls)
    async with engine.process(as_main(step("other").then(waiting))) as durable:
        await durable.signal(engine.id, "wake up")
        await stuck(durable, engine.id)
        await asyncio.sleep(7200)
    async with engine.process(old) as durable:
        await asyncio.sleep(1800)
        await durable.signal(engine.id, "go", "in time")
        assert await durable.result(engine.id) == "in time"


@on("simulated")
async def test_the_timeout_of_a_parent_counts_on_while_its_child_is_stuck(engine: Engine) -> None:
    reset(charge=1)
    main = as_main(free_run_child(child()).timeout(60))
    async with engine.process(main, child) as durable:
        with pytest.raises(Timeout):
            await durable.run(main(), id=engine.id)


@program
def wait_that_gives_up() -> Do[str, Any]:
    try:
        return (yield from free_wait_for_signal("no").timeout(0).or_defect().timeout(3600))
    except Timeout:
        return "too late"


@also_under_run_free
async def test_except_timeout_does_not_catch_one_of_or_defect(engine: Engine) -> None:
    async with runner_of(engine, {"order": wait_that_gives_up()}) as runner:
        with pytest.raises((Failed, RunStuck), match="failed with Timeout"):
            await runner.run("order")


# ------------------------------------------------------------ 4. `raise` never ends a run


@program
def log_lines(error: Exception) -> Do[None]:
    now = yield from free_now()
    yield from free_log("info", "no label", error=repr(error), at=now.isoformat())


@program
def handling(style: str) -> Do[str, Any]:
    try:
        return (yield from DOOR.with_permit(step("label")))
    except ConnectionError as error:
        yield from log_lines(error)
        if style != "log":
            yield from step("alert")
        if style == "fail":
            yield from fail(error)
        if style == "other":
            raise KeyError("translated") from error
        raise


@pytest.mark.thorough
@on_each_engine
async def test_after_log_lines_alone_resume_repeats_the_step(engine: Engine) -> None:
    reset(label=1)
    async with engine.process(handling) as durable:
        with pytest.raises(RunStuck, match="fix the cause and resume the run"):
            await durable.run(handling("log"), id=engine.id)
        await durable.resume(engine.id)
        assert await ticking(durable.result(engine.id)) == "label"
    assert provider.attempts == [1, 2]


@pytest.mark.thorough
@on_each_engine
async def test_after_a_step_resume_is_refused_and_cancel_and_fail_work(engine: Engine) -> None:
    reset(label=3)
    main = named({style: handling(style).on_error(step("refund")) for style in ("same", "other")})
    way_out = r"resume cannot repeat.* `return` or `yield from fail\(error\)`"
    async with engine.process(main, handling) as durable:
        for style in "same", "other":
            with pytest.raises(RunStuck, match=way_out):
                await ticking(durable.run(main(style), id=style))
            with pytest.raises(ValueError, match=way_out):
                await durable.resume(style)
        assert "refund" not in provider.calls
        await durable.cancel("same")
        with pytest.raises(RunCancelled):
            await durable.result("same")
        await durable.fail("other")
        with pytest.raises(KeyError, match="translated"):
            await durable.result("other")
        with pytest.raises(ConnectionError):
            await ticking(durable.run(handling("fail"), id="declared"))
    assert provider.calls.count("refund") == 2


async def decline_with_the_other() -> None:
    provider.calls.append("card")
    await until(lambda: provider.calls.count("card") == 2)
    raise ConnectionError


@program
def two_cards() -> Do[None]:
    card = free_call(decline_with_the_other).ensure(pure(None)).uninterruptible()
    try:  # not `suppress`, which since Python 3.12 also catches a group
        yield from gather([card, card])
    except ConnectionError:
        return


@on_each_engine
async def test_a_group_of_exceptions_that_would_each_be_caught_is_a_new_one(engine: Engine) -> None:
    async with engine.process(two_cards) as durable:
        with pytest.raises(RunStuck):
            await durable.run(two_cards(), id=engine.id)


@program
def alert_after_the_refund() -> Do[str]:
    try:
        return (yield from step("label").on_error(step("refund")))
    except ConnectionError:
        yield from free_sleep(0)
        raise


@on_each_engine
async def test_resume_is_refused_after_a_finalizer_that_an_except_block_has_set_off(
    engine: Engine,
) -> None:
    reset(label=1)
    async with engine.process(alert_after_the_refund) as durable:
        with pytest.raises(RunStuck, match="resume cannot repeat"):
            await ticking(durable.run(alert_after_the_refund(), id=engine.id))


@program
def refund_with_a_bug() -> Do[None]:
    carrier(None)
    yield from step("refund")


@on_each_engine
async def test_fail_lets_one_exception_go_and_not_a_bug_of_the_cleanup(engine: Engine) -> None:
    reset(label=2)
    main = named(dict.fromkeys(("fixed", "failed"), step("label").on_error(refund_with_a_bug())))

    async def reason(run: str) -> bool:
        return "KeyError" in (await durable.status(run)).reason

    async with engine.process(main) as durable:
        for run in "fixed", "failed":
            await durable.start(main(run), id=run)
            await stuck(durable, run)
            await durable.fail(run)
            await eventually(partial(reason, run), expected=True)
            await stuck(durable, run)
        await durable.fail("failed")
        with pytest.raises((KeyError, ConnectionError)):
            await ticking(durable.result("failed"))
    provider.is_fixed = True
    async with engine.process(main) as durable:
        await until(lambda: "refund" in provider.calls)
        with pytest.raises(ConnectionError):
            await ticking(durable.result("fixed"))
    assert provider.calls == ["label", "label", "refund"]


class Worker(AgentActor[str, str]):
    @override
    async def execute(self, input: str) -> str:
        return act(input)


class Mailer(AgentActor[str, str]):
    @override
    async def execute(self, input: str) -> str:
        await until(lambda: provider.may_end)
        return input


@on("simulated", "sqlite")
async def test_a_flow_with_notify_is_stuck_at_the_agent_that_has_raised(engine: Engine) -> None:
    reset(label=1)
    main = as_main(
        agent(Worker)
        .map(lambda _: "label")
        .notify(agent(Mailer))
        .flat_map(agent(Worker))
        .to_program("charge")
    )
    async with engine.process(main) as durable:
        with pytest.raises(RunStuck, match="fix the cause and resume"):
            await ticking(durable.run(main(), id=engine.id))
        provider.may_end = True
        await durable.resume(engine.id)
        assert await ticking(durable.result(engine.id)) == "label"


@on("simulated", "sqlite")
async def test_a_flow_with_several_agents_in_a_retry_is_refused_before_the_first(
    engine: Engine,
) -> None:
    main = as_main(agent(Worker).flat_map(agent(Mailer)).retry(2).to_program("charge"))
    async with engine.process(main) as durable:
        with pytest.raises(RunStuck, match=r"agent\(Pay\)\.retry\(3\)"):
            await durable.run(main(), id=engine.id)
    assert not provider.calls


class Clerk(Actor[str]):
    def on_receive(self, message: str) -> str:
        return act(message)


@program
def asking(*, is_declared: bool) -> Do[str, Any]:
    try:
        return (yield from DOOR.with_permit(free_ask(Clerk, "label")).retry(1))
    except HandlerFailed as error:
        if is_declared:
            yield from step("refund")
            yield from fail(error)
        raise


@on_each_engine
async def test_the_bug_of_a_handler_fails_no_run_after_a_retry_either(engine: Engine) -> None:
    reset(label=2)
    async with engine.process(asking) as durable:
        with pytest.raises(RunStuck, match="its retry has ended with ConnectionError"):
            await ticking(durable.run(asking(is_declared=False), id=engine.id))
        await durable.resume(engine.id)
        assert await ticking(durable.result(engine.id)) == "label"
        assert provider.count_keys() == 1
        reset(label=2)
        with pytest.raises(ConnectionError):
            await ticking(durable.run(asking(is_declared=True), id="declared"))


# ------------------------------------------------------------ 5. one way to compensate


@also_under_run_free
async def test_on_error_runs_after_any_end_but_a_success_and_catches_nothing(
    engine: Engine,
) -> None:
    refund = step("refund")
    bodies: dict[str, Program[Any, Any]] = {
        "success": step("charge").on_error(refund).exit(),
        "failure": fail("no").on_error(refund).exit(),
        "defect": pure("no").map(int).on_error(refund).exit(),
        "interrupt": free_wait_for_signal("never").on_error(refund).timeout(0).exit(),
    }
    async with runner_of(engine, bodies) as runner:
        ends = [type(await runner.run(name)).__name__ for name in bodies]
    assert ends == ["Succeeded", "FailedWith", "Died", "FailedWith"]
    assert provider.calls == ["charge", "refund", "refund", "refund"]


@pytest.mark.thorough
@on_each_engine
async def test_on_error_waits_while_a_run_is_stuck_and_terminate_skips_it(engine: Engine) -> None:
    reset(label=4)
    main = named({verb: step("label").on_error(step(f"refund {verb}")) for verb in VERBS})
    async with engine.process(main) as durable:
        for verb in VERBS:
            await durable.start(main(verb), id=verb)
            await stuck(durable, verb)
    async with engine.process(main) as durable:
        assert provider.calls == ["label"] * 4
        for verb in VERBS:
            await getattr(durable, verb)(verb)
            with suppress(RunCancelled, ConnectionError):
                await durable.result(verb)
    assert provider.calls[4:] == ["label", "refund fail", "refund cancel"]


VERBS: Final = ("resume", "fail", "cancel", "terminate")


# ------------------------------------------------------------ operators and deployments


async def refund_after_the_fix() -> None:
    provider.calls.append("refund")
    await until(lambda: provider.is_fixed)
    provider.calls.append("refunded")


AFTER_THE_BUG: Final[dict[str, Program[Any, Any]]] = {
    "nothing": pure(None),
    "a wait": free_wait_for_signal("picked up").timeout(3600),
    "a finalizer": step("ship").on_error(step("call back")),
    "a permit": DOOR.with_permit(step("ship")),
    "branches": gather([step("ship"), step("mail")]),
    "a failure": fail("no carrier"),
}


@pytest.mark.thorough
@on_each_engine
async def test_a_fix_that_is_deployed_during_a_cleanup_lets_that_finish(engine: Engine) -> None:
    refund = free_call(refund_after_the_fix)
    bodies = {
        f"{verb} before {name}": step("charge").map(carrier).then(rest).on_error(refund)
        for verb in ("cancel", "fail")
        for name, rest in AFTER_THE_BUG.items()
    }
    in_a_branch = gather([step("charge").map(carrier), free_wait_for_signal("never")]).on_error(
        refund
    )
    bodies |= {f"{verb} in a branch": in_a_branch for verb in ("cancel", "fail")}
    main = named(bodies)
    async with engine.process(main) as durable:
        for run in bodies:
            await durable.start(main(run), id=run)
        for run in bodies:
            await stuck(durable, run)
            await getattr(durable, run.split()[0])(run)
        await until(lambda: provider.calls.count("refund") == len(bodies))
    provider.is_fixed = True
    async with engine.process(main) as durable:
        for run in bodies:
            with suppress(RunCancelled, KeyError, Failed):
                await ticking(durable.result(run))
        states = [(await durable.status(run)).state for run in bodies]
    assert states == ["cancelled" if run.startswith("cancel") else "failed" for run in bodies]
    assert set(provider.calls) == {"charge", "refund", "refunded"}
    assert provider.calls.count("refunded") == len(bodies)


@on_each_engine
async def test_a_fix_with_another_cleanup_says_what_to_do(engine: Engine) -> None:
    body = step("charge").map(carrier)
    main = as_main(body.on_error(free_call(refund_after_the_fix)))
    async with engine.process(main) as durable:
        await durable.start(main(), id=engine.id)
        await stuck(durable, engine.id)
        await durable.cancel(engine.id)
        await until(lambda: "refund" in provider.calls)
    provider.is_fixed = True
    async with engine.process(as_main(body.on_error(step("void")))) as durable:
        with pytest.raises(RunStuck, match="let a worker with that code finish the cleanup"):
            await ticking(durable.result(engine.id))


@pytest.mark.thorough
@on_each_engine
async def test_of_two_operators_the_one_whose_verb_has_not_counted_is_told(engine: Engine) -> None:
    main = named(dict.fromkeys("abc", step("label").then(free_wait_for_signal("go"))))
    reset(label=3)
    async with engine.process(main) as durable:
        for run in "abc":
            await durable.start(main(run), id=run)
            await stuck(durable, run)
        for run in "abc":
            verbs = [durable.resume(run), durable.fail(run)]
            answers = await asyncio.gather(*verbs, return_exceptions=True)
            assert {type(answer) for answer in answers} == {type(None), ValueError}
            with suppress(LookupError):
                await durable.signal(run, "go", "shipped")
            [end] = await asyncio.gather(durable.result(run), return_exceptions=True)
            assert (end == "shipped") == (answers[0] is None)
