"""A function of `Durable(handlers=handle(...))` that returns no program makes its run stuck."""

import asyncio
import traceback
from dataclasses import dataclass
from typing import Any, Final
from unittest.mock import patch

import pytest
from durable.engines.keyed_provider import act, on_each_engine, provider, reset, step, stuck
from durable.engines.keyed_provider import on as on_engines
from lives import Engine, ticking

from effactor import (
    ActorSystem,
    Do,
    Effect,
    free_call,
    free_sleep,
    free_wait_for_signal,
    gather,
    handle,
    on,
    perform,
    program,
    pure,
    race,
)
from effactor.durable import Durable
from effactor.errors import RunCancelled, RunStuck
from effactor.programs import Sleep, free_run_child
from effactor.testing import crash_sweep

RECEIPT: Final = "receipt 4711"


@dataclass(frozen=True)
class Charge(Effect[str]):
    rider: str


def charge_directly(effect: Charge) -> Any:
    provider.calls.append(f"plain {effect.rider}")
    return pure("free") if effect.rider == "guest" else RECEIPT


plain: Any = handle(Charge)(charge_directly)
fixed: Any = handle(Charge)(lambda effect: free_call(act, effect.rider))
constant: Any = handle(Charge)(lambda _: pure(RECEIPT))


@program
def ride(rider: str) -> Do[Any, Any, Any]:
    yield from perform(Charge(rider))
    yield from free_wait_for_signal("go")
    return (yield from step("arrive"))


async def problems_of(engine: Engine, workflow: Any, handlers: Any) -> Any:
    async with ActorSystem("ci") as system:
        durable = Durable(system, engine.where, [workflow], handlers=handlers, **engine.options)
        return await durable.check()


async def error_of(durable: Durable, run: str) -> RunStuck:
    with pytest.raises(RunStuck) as raised:
        await ticking(durable.result(run))
    return raised.value


@on_each_engine
async def test_only_resume_calls_the_handler_again(engine: Engine) -> None:
    async with engine.process(ride, handlers=plain) as durable:
        await durable.start(ride("ada"), id=engine.id)
        reason = (await stuck(durable, engine.id)).reason
    assert "its handler of Charge has returned no program" in reason
    assert "free_call(function, ...) to act, or pure(value) for a constant" in reason

    problems = await problems_of(engine, ride, plain)
    assert problems == {}  # the code of this check may be the fix
    assert list(problems.raised) == [engine.id]
    async with engine.process(ride, handlers=plain) as durable:
        await durable.signal(engine.id, "go")
        await durable.start(ride("ada"), id=engine.id)
        assert (await error_of(durable, engine.id)).reason == reason
        assert provider.calls == ["plain ada"]
        await durable.resume(engine.id)
        assert (await error_of(durable, engine.id)).reason == reason
        assert provider.calls == ["plain ada"] * 2

    async with engine.process(ride, handlers=fixed) as durable:
        assert (await error_of(durable, engine.id)).reason == reason
        await durable.resume(engine.id)
        assert await ticking(durable.result(engine.id)) == "arrive"
    assert provider.calls == ["plain ada", "plain ada", "ada", "arrive"]


@on_engines("temporal")
async def test_a_caller_that_waits_for_a_resumed_run_calls_no_handler(engine: Engine) -> None:
    from effactor_interpreters.durable.temporal import engine as temporal

    async with engine.process(ride, handlers=plain) as durable:
        await durable.start(ride("ada"), id=engine.id)
        await stuck(durable, engine.id)
    async with engine.outsider(ride) as outsider:
        await outsider.resume(engine.id)
        assert isinstance(outsider._engine, temporal.TemporalEngine)
        resumed = await temporal._checked_state(await outsider._engine._checked_reader(engine.id))
    async with engine.process(ride, handlers=plain) as durable:
        await error_of(durable, engine.id)
        assert isinstance(durable._engine, temporal.TemporalEngine)
        reader = await durable._engine._checked_reader(engine.id)
        # This is what `result` reads if it is quicker than the worker.
        with patch.object(temporal, "_checked_state", return_value=resumed):
            assert not await durable._engine._stays_stuck(reader)
    assert provider.calls == ["plain ada"] * 2


@program
def shared_ride() -> Do[Any, Any, Any]:
    yield from step("book")
    try:
        yield from gather([perform(Charge(rider)) for rider in ("guest", "ada", "bob")])
    except Exception:
        yield from step("caught")


@on_each_engine
async def test_no_further_handler_is_called_and_nothing_catches_the_refusal(engine: Engine) -> None:
    for _ in range(2):
        async with engine.process(shared_ride, handlers=plain) as durable:
            await durable.start(shared_ride(), id=engine.id)
            await error_of(durable, engine.id)
    assert [call for call in provider.calls if "guest" not in call] == ["book", "plain ada"]


@program
def careful_ride() -> Do[Any, Any, Any]:
    yield from gather([catching(), perform(Charge("ada"))])


@program
def catching() -> Do[Any, Any, Any]:
    try:
        yield from pure("x").map(int).ensure(step("tidy"))
    except ValueError:
        return


@on_engines("simulated")
async def test_the_copy_that_looks_for_an_except_calls_no_new_handler(engine: Engine) -> None:
    async with engine.process(careful_ride, handlers=plain) as durable:
        await durable.start(careful_ride(), id=engine.id)
        await error_of(durable, engine.id)
    assert provider.calls == ["plain ada"]


@program
def insured_ride() -> Do[Any, Any, Any]:
    refund = free_wait_for_signal("go").then(step("refund"))
    charges = gather([perform(Charge("ada")), perform(Charge("bob"))])
    yield from step("book").then(charges).on_error(refund)


async def end_with(verb: str, engine: Engine) -> None:
    """End a stuck run, and restart its worker during the cleanup."""
    async with engine.process(insured_ride, handlers=plain) as durable:
        await durable.start(insured_ride(), id=engine.id)
        await stuck(durable, engine.id)
        await getattr(durable, verb)(engine.id)
        await engine.waits(durable, "signal 'go'")
    assert await problems_of(engine, insured_ride, plain) == {}
    assert await problems_of(engine, insured_ride, fixed) == {}
    async with engine.process(insured_ride, handlers=plain) as durable:
        await durable.signal(engine.id, "go")
        await ticking(durable.result(engine.id))


@on_each_engine
async def test_cancel_runs_the_cleanup_without_calling_the_handler(engine: Engine) -> None:
    with pytest.raises(RunCancelled):
        await end_with("cancel", engine)
    assert provider.calls == ["book", "plain ada", "refund"]


@on_each_engine
async def test_fail_runs_the_cleanup_without_calling_the_handler(engine: Engine) -> None:
    with pytest.raises(Exception, match=r"^its handler of Charge has returned no program"):
        await end_with("fail", engine)
    assert provider.calls == ["book", "plain ada", "refund"]


@program
def ride_with_plain_refund() -> Do[Any, Any, Any]:
    yield from perform(Charge("ada")).on_error(perform(Charge("refund")))


@on_each_engine
async def test_resume_in_a_cleanup_repeats_only_the_call_of_that_cleanup(engine: Engine) -> None:
    async with engine.process(ride_with_plain_refund, handlers=plain) as durable:
        await durable.start(ride_with_plain_refund(), id=engine.id)
        await stuck(durable, engine.id)
        await durable.fail(engine.id)
        assert (await error_of(durable, engine.id)).reason.startswith("in a cleanup, its handler")
    async with engine.process(ride_with_plain_refund, handlers=fixed) as durable:
        await durable.resume(engine.id)
        with pytest.raises(Exception, match=r"^its handler of Charge has returned no program"):
            await ticking(durable.result(engine.id))
    assert provider.calls == ["plain ada", "plain refund", "refund"]


@on_engines("sqlite")
async def test_the_answer_is_in_no_file_and_in_no_error(engine: Engine) -> None:
    async with engine.process(ride, handlers=plain) as durable:
        await durable.start(ride("ada"), id=engine.id)
        error = await error_of(durable, engine.id)
    stored = b"".join(file.read_bytes() for file in engine.where.parent.iterdir())
    assert b"returned no program" in stored
    assert RECEIPT.encode() not in stored
    assert error.__cause__ is not None
    report = traceback.TracebackException.from_exception(error.__cause__, capture_locals=True)
    assert RECEIPT not in "".join(report.format())


@program
def family_ride() -> Do[Any, Any, Any]:
    yield from free_run_child(napping(), id="child")


@program
def napping() -> Do[None]:
    yield from free_sleep(1)


@on_engines("simulated")
async def test_the_handler_of_an_operation_in_a_child_must_return_a_program(engine: Engine) -> None:
    async with engine.process(family_ride, napping, handlers=on(Sleep)(lambda _: None)) as durable:
        await durable.start(family_ride(), id=engine.id)
        await error_of(durable, engine.id)
        reason = (await stuck(durable, "child")).reason
    assert reason.startswith("its handler of Sleep has returned no program")
    assert "refine" not in reason


@program
def ride_with_own_handler() -> Do[Any, Any, Any]:
    return (yield from handle(Charge)(lambda _: "own")(perform(Charge("ada"))))


@on_engines("simulated")
async def test_a_handler_inside_the_workflow_may_return_a_plain_value(engine: Engine) -> None:
    async with engine.process(ride_with_own_handler, handlers=plain) as durable:
        assert await durable.run(ride_with_own_handler(), id=engine.id) == "own"


# ------------------------------------------------------------ runs that have passed the handler


async def pass_the_handler(engine: Engine, *runs: str) -> None:
    """Write the journals that version 0.3 writes for a plain answer."""
    async with engine.process(ride, handlers=constant) as durable:
        for engine.id in runs:
            await durable.start(ride("ada"), id=engine.id)
            await engine.waits(durable, "signal 'go'")


@on_each_engine
async def test_a_run_replays_the_plain_answer_that_it_has_passed(engine: Engine) -> None:
    await pass_the_handler(engine, "r")
    async with engine.process(ride, handlers=plain) as durable:
        await durable.signal("r", "go")
        assert await ticking(durable.result("r")) == "arrive"


@on_each_engine
async def test_the_check_ends_at_the_first_plain_answer(engine: Engine) -> None:
    await pass_the_handler(engine, "a", "b")
    assert await problems_of(engine, ride, constant) == {}
    [error] = (await problems_of(engine, ride, plain)).values()
    assert type(error) is RunStuck
    assert "pure(value) for a constant; the check has replayed no further run" in error.reason
    assert provider.calls == ["plain ada"]


@on_engines("simulated")
async def test_the_check_calls_one_handler_in_the_branches_of_new_runs(engine: Engine) -> None:
    @program
    def together() -> Do[Any, Any, Any]:
        yield from gather([perform(Charge("ada")), perform(Charge("bob"))])

    async with engine.outsider(together) as outsider:
        await outsider.start(together(), id="a")
        await outsider.start(together(), id="b")
    assert len(await problems_of(engine, together, plain)) == 1
    assert provider.calls == ["plain ada"]


@on_engines("simulated")
async def test_the_check_fails_at_a_plain_answer_after_a_shortened_sleep(engine: Engine) -> None:
    def deployed(seconds: float) -> Any:
        @program
        def late_ride() -> Do[Any, Any, Any]:
            late = free_sleep(seconds).then(perform(Charge("ada")))
            yield from race(free_wait_for_signal("go"), late)

        return late_ride

    await engine.suspend(deployed(1000))
    await asyncio.sleep(10)
    [error] = (await problems_of(engine, deployed(1), plain)).values()
    assert "has returned no program" in error.reason


# ------------------------------------------------------------ the crash sweep


@pytest.mark.search
@pytest.mark.parametrize("temporal", [False, True])
def test_the_sweep_names_a_plain_answer(*, temporal: bool) -> None:
    verdict = crash_sweep(shared_ride(), handlers=plain, setup=reset, temporal=temporal)
    assert not verdict.ok
    assert "pure(value) for a constant" in str(verdict)
