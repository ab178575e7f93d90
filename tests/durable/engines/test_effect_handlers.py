"""`Durable(handlers=handle(...))`: the handlers wrap each run, and are workflow code."""

import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from durable.engines.keyed_provider import act, on_each_engine, provider, reset, stuck
from durable.engines.keyed_provider import on as on_engines
from lives import Engine, simulated, ticking
from waiting import until

from effactor import (
    ActorSystem,
    Do,
    Effect,
    Program,
    free_call,
    free_sleep,
    free_wait_for_signal,
    handle,
    on,
    perform,
    program,
    pure,
)
from effactor.durable import Durable, DurableClient
from effactor.errors import RunStuck
from effactor.programs import Again, Sleep, free_run_child, free_start, provide, service
from effactor.testing import crash_sweep
from effactor_interpreters.durable.records.programs import Programs
from effactor_interpreters.durable.step_codec import StepCodec
from effactor_interpreters.storage.values import Values


@dataclass(frozen=True)
class Notify(Effect[str]):
    rider: str


@dataclass(frozen=True)
class Price(Effect[int]):
    pass


def send(rider: str) -> str:
    """Only the handler mentions this function, so Temporal's catalog must search the handler."""
    return act(f"sent to {rider}")


def send_by_post(rider: str) -> str:
    return act(f"posted to {rider}")


notifying = on(Notify)(lambda effect: free_call(send, effect.rider))
production: Any = handle(notifying, on(Price)(lambda _: pure(7)))


@program
def ride(rider: str) -> Do[Any, Any, Any]:
    return (yield from perform(Notify(rider))), (yield from perform(Price()))


@program
def waiting_ride(rider: str) -> Do[Any, Any, Any]:
    sent = yield from perform(Notify(rider))
    yield from free_wait_for_signal("go")
    return sent


@on_each_engine
async def test_a_wrapped_call_and_a_bare_call_are_the_same_run(engine: Engine) -> None:
    async with engine.process(ride, handlers=production) as durable:
        await durable.start(production(ride("ada")), id=engine.id)
        assert await ticking(durable.run(ride("ada"), id=engine.id)) == ("sent to ada", 7)
        assert await durable.run(production(ride("ada")), id=engine.id) == ("sent to ada", 7)
        with pytest.raises(ValueError, match="belongs to ride with other arguments"):
            await durable.start(production(ride("bob")), id=engine.id)
    assert provider.calls == ["sent to ada"]


@program
def family(rounds: int) -> Do[Any, Any, Any]:
    yield from perform(Notify(f"round {rounds}"))
    if rounds:
        return Again(family(rounds - 1))
    yield from free_start(ride("independent"), id="independent")
    return (yield from free_run_child(parent()))


@program
def parent() -> Do[Any, Any, Any]:
    return (yield from free_run_child(ride("grandchild")))


@on_each_engine
async def test_the_handlers_wrap_children_started_runs_and_each_again(engine: Engine) -> None:
    async with engine.process(family, parent, ride, handlers=production) as durable:
        assert await ticking(durable.run(family(2), id=engine.id)) == ("sent to grandchild", 7)
        assert await ticking(durable.result("independent")) == ("sent to independent", 7)
    assert provider.calls[:3] == ["sent to round 2", "sent to round 1", "sent to round 0"]


@on_each_engine
async def test_a_replay_does_not_repeat_the_step_of_a_handler(engine: Engine) -> None:
    async with engine.process(waiting_ride, handlers=production) as durable:
        await durable.start(waiting_ride("ada"), id=engine.id)
        await engine.waits(durable, "signal 'go'")
    async with engine.process(waiting_ride, handlers=production) as durable:
        await durable.signal(engine.id, "go")
        assert await ticking(durable.result(engine.id)) == "sent to ada"
    assert provider.calls == ["sent to ada"]


async def problems_of(engine: Engine, handlers: Any) -> dict[str, str]:
    async with ActorSystem("ci") as system:
        durable = Durable(system, engine.where, [waiting_ride], handlers=handlers, **engine.options)
        return {run: error.reason for run, error in (await durable.check()).items()}


@on_each_engine
async def test_the_check_before_a_deploy_replays_with_the_handlers(engine: Engine) -> None:
    async with engine.process(waiting_ride, handlers=production) as durable:
        await durable.start(waiting_ride("ada"), id=engine.id)
        await engine.waits(durable, "signal 'go'")
    by_post = handle(Notify)(lambda effect: free_call(send_by_post, effect.rider))
    assert await problems_of(engine, production) == {}
    assert "send_by_post" in (await problems_of(engine, by_post))[engine.id]
    assert "pass those handlers here too" in (await problems_of(engine, None))[engine.id]


@on_each_engine
async def test_a_run_that_lacks_a_handler_continues_when_a_deploy_adds_it(engine: Engine) -> None:
    async with engine.process(ride, handlers=notifying) as durable:
        await durable.start(ride("ada"), id=engine.id)
        assert "add on(Price)(function) to handlers=" in (await stuck(durable, engine.id)).reason
    async with engine.process(ride, handlers=production) as durable:
        assert await result_after_repair(durable, engine.id) == ("sent to ada", 7)
    assert provider.calls == ["sent to ada"]


async def result_after_repair(durable: Durable, run: str) -> Any:
    async def has_succeeded() -> bool:
        return (await durable.status(run)).state == "succeeded"

    await until(has_succeeded)
    return await durable.result(run)


class Mailer:
    def notify(self, rider: str) -> Program[str]:
        return free_call(send, rider)


@program
def sleepy_ride() -> Do[Any, Any, Any]:
    mailer = yield from service(Mailer)
    yield from free_sleep(1_000_000)
    return (yield from mailer.notify("ada"))


@on_each_engine
async def test_the_handlers_may_provide_services_and_intercept_operations(engine: Engine) -> None:
    handlers = handle(provide(Mailer()), on(Sleep)(lambda _: pure(None)))
    async with engine.process(sleepy_ride, handlers=handlers) as durable:
        assert await ticking(durable.run(sleepy_ride(), id=engine.id)) == "sent to ada"


@on_engines("simulated")
async def test_a_signal_may_start_a_wrapped_call(engine: Engine) -> None:
    async with engine.process(waiting_ride, handlers=production) as durable:
        await durable.signal(engine.id, "go", start=production(waiting_ride("ada")))
        assert await durable.result(engine.id) == "sent to ada"


@pytest.mark.parametrize(
    "wrapped",
    [notifying(ride("ada")), production(notifying(ride("ada"))), notifying(production(ride("a")))],
    ids=["other", "further inside", "further outside"],
)
@pytest.mark.parametrize("handlers", [production, None, {Notify: send}], ids=["one", "no", "dict"])
@simulated
async def test_other_handlers_around_a_call_are_refused(wrapped: Any, handlers: Any) -> None:
    async with Engine("shop.db", {}).process(ride, handlers=handlers) as durable:
        with pytest.raises(TypeError, match=r"pass only the call.*handlers=handle\(\.\.\.\)"):
            await durable.start(wrapped, id="r")
        assert await durable.runs() == []


def test_a_client_is_told_to_pass_only_the_call(tmp_path: Path) -> None:
    client = DurableClient(tmp_path / "shop.db", [ride])
    with pytest.raises(TypeError, match="pass only the call, and give all its handlers to the"):
        client.start(production(ride("ada")), id="r")
    client.close()


@pytest.mark.parametrize(
    ("function", "is_listed"), [(send, True), (send_by_post, False), (act, False)]
)
def test_the_catalog_lists_only_the_functions_that_the_handlers_pass_on(
    function: Any, *, is_listed: bool
) -> None:
    programs = Programs("Durable", [ride], Values(), handlers=production._table)
    assert (StepCodec(programs)._catalog.name_of(function) is not None) == is_listed


# ------------------------------------------------------------ handlers are checked like a body


def forgets_return(effect: Notify) -> Any:
    free_call(send, effect.rider)


def raises(_effect: Notify) -> str:
    raise KeyError("template")


def forgets_a_step(effect: Notify) -> Program[str]:
    free_call(send, effect.rider)
    return pure("sent")


@pytest.mark.parametrize(
    ("function", "reason"),
    [
        (forgets_return, "has returned no program"),
        (forgets_a_step, "does not run it"),
        (raises, "KeyError"),
    ],
)
@simulated
async def test_a_mistake_in_a_handler_makes_the_run_stuck(function: Any, reason: str) -> None:
    async with Engine("shop.db", {}).process(ride, handlers=handle(Notify)(function)) as durable:
        with pytest.raises(RunStuck, match=reason):
            await durable.run(ride("ada"), id="r")


@program
def with_step_in_finally(effect: Notify) -> Do[str]:
    try:
        return (yield from free_call(send, effect.rider))
    finally:
        yield from free_call(send, "the log")


@pytest.mark.parametrize(
    "function",
    [with_step_in_finally, lambda effect: with_step_in_finally(effect)],  # noqa: PLW0108
)
@simulated
async def test_the_check_finds_a_refused_cleanup_in_a_handler(function: Any) -> None:
    problems = await problems_of(Engine("shop.db", {}), handle(Notify)(function))
    assert ["has a step in `finally`" in reason for reason in problems.values()] == [True]


# ------------------------------------------------------------ the crash sweep


@pytest.mark.search
@pytest.mark.parametrize("call", [ride("ada"), production(ride("ada"))], ids=["bare", "wrapped"])
def test_the_sweep_crashes_at_the_steps_of_the_handlers(call: Any) -> None:
    def is_sent_once() -> bool:
        return len(provider.calls) <= 1

    def has_one_key() -> bool:
        return provider.count_keys() <= 1

    assert crash_sweep(call, has_one_key, handlers=production, setup=reset, temporal=True).ok
    assert not crash_sweep(call, is_sent_once, handlers=production, setup=reset).ok


@pytest.mark.search
def test_the_sweep_finds_a_clock_in_a_handler() -> None:
    handlers: Any = handle(notifying, on(Price)(lambda _: pure(min(7, int(time.time())))))
    verdict = crash_sweep(ride("ada"), handlers=handlers, setup=reset)
    assert not verdict.ok
    assert "clock" in str(verdict)
