"""Signals, `Again` and `step_key` in the interpreters that are not durable."""

import asyncio
import gc
import weakref
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Effect,
    FailedWith,
    Message,
    Program,
    SendOptions,
    Succeeded,
    Timeout,
    VirtualActorRegistry,
    fail,
    free_ask,
    free_call,
    free_sleep,
    free_spawn,
    free_wait_for_signal,
    gather,
    handle,
    handler,
    perform,
    program,
    pure,
    run_free,
)
from effactor._steps.scopes import PROGRAM_BODY, KeyScope, current_scope
from effactor._steps.work import KeyedWork
from effactor.errors import ActorStopped, Deadlock, Livelock, MissingAnswer
from effactor.interpreters import Simulation, dry_run, explore, simulate, step
from effactor.programs import Again, Patched, Signal, acquire_release, free_patched, never, step_key

DAY = 86_400.0
APPROVAL = free_wait_for_signal("approved").timeout(7 * DAY)


# ------------------------------------------------------------ signals


async def test_signals_wait_and_are_received_once_in_order(system: ActorSystem) -> None:
    for name, value in [("a", 1), ("b", 2), ("a", 3)]:
        await system.signal(name, value)
    assert [await system.run_free(free_wait_for_signal(name)) for name in "aab"] == [1, 3, 2]
    with pytest.raises(Timeout):
        await system.run_free(free_wait_for_signal("a").timeout(1))


async def test_a_signal_is_kept_if_its_receiver_is_interrupted_at_that_moment(
    system: ActorSystem,
) -> None:
    @program
    def both() -> Do[list[Any]]:
        waiting = yield from free_wait_for_signal("a").fork()
        yield from free_sleep(1)
        yield from free_call(send_without_waiting)
        yield from waiting.interrupt()
        return [(yield from free_wait_for_signal("a")), (yield from free_wait_for_signal("a"))]

    def send_without_waiting() -> None:
        for value in (1, 2):
            with pytest.raises(StopIteration):
                system.signal("a", value).send(None)

    assert await system.run_free(both().timeout(5)) == [1, 2]


async def test_a_signal_wakes_its_receiver_and_is_refused_after_the_shutdown(
    system: ActorSystem,
) -> None:
    waiting = asyncio.ensure_future(system.run_free(APPROVAL))
    await asyncio.sleep(1)
    await system.signal("approved")
    assert await waiting is None
    await system.shutdown()
    with pytest.raises(ActorStopped):
        await system.signal("approved")


def test_a_scenario_sends_signals_now_or_later() -> None:
    def scenario(sim: Simulation) -> None:
        sim.signal("approved", "late", after=9 * DAY)
        sim.signal("approved", "soon", after=DAY)
        sim.signal("approved", "now")
        assert sim.run(APPROVAL) == "now"
        assert sim.run(APPROVAL) == "soon"
        with pytest.raises(Timeout):
            sim.run(APPROVAL)
        assert sim.run(APPROVAL) == "late"

    run = simulate(scenario)
    assert run.error is None
    assert "put 'soon' into signal 'approved'" in run.trace._to_text()
    assert "signal 'approved'" in run.trace.to_mermaid()


@pytest.mark.search
def test_exploring_finds_both_orders_of_two_senders() -> None:
    seen: set[int] = set()

    async def scenario(sim: Simulation) -> None:
        senders = [sim.system.run_free(free_call(sim.system.signal, "a", n)) for n in (1, 2)]
        await asyncio.gather(*senders)
        seen.add(await sim.system.run_free(free_wait_for_signal("a")))

    explore(scenario, strategy="deviations")
    assert seen == {1, 2}


def test_a_deadlock_names_the_signal_and_how_to_send_it() -> None:
    alone = simulate(free_wait_for_signal("approved")).error
    assert isinstance(alone, Deadlock)
    assert "waits for the signal 'approved'" in str(alone)
    in_a_branch = simulate(gather([free_wait_for_signal("approved"), never()])).error
    assert "sim.signal('approved', value)" in str(in_a_branch)


@pytest.mark.parametrize("key", ["approved", free_wait_for_signal("approved"), Signal])
def test_a_dry_run_takes_a_signal_as_an_answer(key: object) -> None:
    trace = dry_run(APPROVAL, answers={key: 5, str: "for messages"})
    assert trace.outcome == Succeeded(5)
    assert "signal 'approved'" in trace._to_text()
    assert "signal 'approved'" in trace.to_mermaid()


def test_in_a_dry_run_a_signal_without_an_answer_never_comes() -> None:
    outcome = dry_run(APPROVAL).outcome
    assert isinstance(outcome, FailedWith)
    assert isinstance(outcome.error, Timeout)
    with pytest.raises(MissingAnswer, match=r"answers=\{'second': \.\.\.\}"):
        dry_run(APPROVAL.exit().then(gather([free_wait_for_signal("second"), never()])))


async def test_handlers_answer_signals(system: ActorSystem) -> None:
    def name(signal: Signal[Any]) -> str:
        return signal.name

    assert await system.run_free(handle(Signal)(name)(APPROVAL)) == "approved"
    assert run_free(APPROVAL, {Signal: name}) == "approved"


# ------------------------------------------------------------ again


class Held:
    """What a round refers to."""


@program
def countdown(left: int, held: weakref.WeakSet[Held], _keeps_alive: Held | None = None) -> Do[Any]:
    yield from pure(None)
    if left == 0:
        gc.collect()
        return len(held)
    new_value = Held()
    held.add(new_value)
    return Again(countdown(left - 1, held, new_value))


def in_a_system(given: Program[Any]) -> Any:
    async def main() -> Any:
        async with ActorSystem() as system:
            return await system.run_free(given)

    return asyncio.run(main())


def in_a_simulation(given: Program[Any]) -> Any:
    run = simulate(given)
    assert run.error is None
    return run.value


def in_a_dry_run(given: Program[Any]) -> Any:
    outcome = dry_run(given).outcome
    assert isinstance(outcome, Succeeded)
    return outcome.value


INTERPRETERS: list[Callable[[Any], Any]] = [run_free, in_a_system, in_a_simulation, in_a_dry_run]


@pytest.mark.parametrize("run", INTERPRETERS)
def test_a_run_continues_in_constant_stack_and_memory(run: Callable[[Any], Any]) -> None:
    assert run(countdown(3000, weakref.WeakSet())) <= 3


@pytest.mark.parametrize("run", INTERPRETERS)
def test_the_resources_of_a_round_end_before_the_next(run: Callable[[Any], Any]) -> None:
    seen: list[int] = []

    @program
    def numbered(number: int) -> Do[Any]:
        seen.append(number)
        yield from acquire_release(pure(-number), lambda n: pure(n).map(seen.append))
        return Again(numbered(number + 1)) if number < 3 else "done"

    assert run(numbered(1)) == "done"
    assert seen == [1, -1, 2, -2, 3, -3]


async def test_actors_and_unread_signals_outlast_a_round(system: ActorSystem) -> None:
    @program
    def first() -> Do[Any]:
        ref = yield from free_spawn(Keys)
        return Again(free_ask(ref, InPlain()).then(free_wait_for_signal("a")))

    await system.signal("a", 7)
    result: object = await system.run_free(pure(Again(first())))
    assert result == 7


def test_handlers_serve_every_round() -> None:
    class Number(Effect[int]):
        pass

    second = pure(Again(perform(Number())))
    result: object = run_free(second, {Number: lambda _: 4})
    assert result == 4
    assert dry_run(second, answers={Number: 4}).outcome == Succeeded(4)


def forever(one_round: Program[Any]) -> Program[Any]:
    return one_round.map(lambda _: Again(forever(one_round)))


def test_an_endless_chain_meets_the_limits() -> None:
    with pytest.raises(Livelock):
        dry_run(forever(free_sleep(DAY)), limit=20)
    assert isinstance(simulate(forever(pure(None)), max_steps=20).error, Livelock)


def test_an_endless_chain_lets_others_run_and_can_be_cancelled() -> None:
    async def main() -> None:
        async with ActorSystem() as system, asyncio.timeout(0.01):
            await system.run_free(forever(pure(None)))

    with pytest.raises(TimeoutError):
        asyncio.run(main())


def test_step_leaves_signals_and_again_to_its_caller() -> None:
    stepping = step(free_wait_for_signal("a").map(lambda value: Again(pure(value))))
    stepping.requests[0].answer(1)
    assert stepping.outcome == Succeeded(Again(pure(1)))


# ------------------------------------------------------------ keys


@dataclass(frozen=True)
class InPlain(Message[str]):
    pass


@dataclass(frozen=True)
class InCoroutine(Message[str]):
    pass


@dataclass(frozen=True)
class InProgram(Message[str]):
    pass


async def key_in_a_thread() -> str:
    await asyncio.sleep(1)
    return await asyncio.to_thread(step_key)


class Keys(Actor[InPlain | InCoroutine | InProgram]):
    @handler
    def plain(self, _: InPlain) -> str:
        return step_key()

    @handler
    async def coroutine(self, _: InCoroutine) -> str:
        await asyncio.sleep(1)
        return step_key()

    @handler
    def in_program(self, _: InProgram) -> Program[str]:
        return free_sleep(1).then(free_call(step_key))


MESSAGES: tuple[Any, ...] = (InPlain(), InCoroutine(), InProgram())


def test_functions_see_the_key_of_their_step() -> None:
    async def scenario(sim: Simulation) -> None:
        current_scope.set(KeyScope(KeyedWork("k", str, None)))
        both = gather([free_sleep(1).then(free_call(step_key)), free_call(key_in_a_thread)])
        assert list(await sim.system.run_free(both)) == ["k", "k"]

    assert simulate(scenario).error is None


@pytest.mark.parametrize("options", [{}, {"concurrency": 3}, {"dispatcher": "thread"}])
async def test_the_key_in_a_handler_is_the_id_of_its_message(
    system: ActorSystem, options: dict[str, Any]
) -> None:
    current_scope.set(KeyScope(KeyedWork("of the step that spawns", str, None)))
    ref = await system.spawn(Keys, **options)
    before = [await ref.ask(message) for message in MESSAGES]
    asks = [ref.ask(m, options=SendOptions(id=f"{n}")) for n, m in enumerate(MESSAGES * 2)]
    assert await asyncio.gather(*asks) == list("012345")
    after = [await ref.ask(message) for message in MESSAGES]
    assert len({*before, *after, *"012345", step_key()}) == 13


async def test_a_virtual_actor_has_the_key_of_each_message(system: ActorSystem) -> None:
    current_scope.set(KeyScope(KeyedWork("of the step that activates", str, None)))
    registry = VirtualActorRegistry(system)
    assert await registry.ask(Keys, "ada", InPlain(), options=SendOptions(id="k")) == "k"
    assert await registry.ask(Keys, "ada", InPlain()) not in {"k", step_key()}


def test_other_keys_are_new_and_come_from_the_seed() -> None:
    keys = gather([free_call(step_key), free_call(step_key)])
    first, second = in_a_simulation(keys)
    assert first != second
    assert list(in_a_simulation(keys)) == [first, second]


def test_the_body_of_a_durable_program_has_no_key() -> None:
    token = current_scope.set(PROGRAM_BODY)
    try:
        with pytest.raises(RuntimeError, match=r"free_call\(step_key\) or free_uuid\(\)"):
            step_key()
    finally:
        current_scope.reset(token)


@pytest.mark.parametrize("seconds", [0, 1])
async def test_a_call_keeps_its_key_after_a_rejected_result_that_came_in_time(
    system: ActorSystem, seconds: float
) -> None:
    keys: list[str] = []
    poll = free_call(lambda: keys.append(step_key())).timeout(seconds)
    await system.run_free(poll.then(fail("not yet")).retry(3).attempt())
    assert keys == [keys[0]] * 4


async def test_an_ask_gets_a_new_key_after_a_rejected_result_that_came_in_time(
    system: ActorSystem,
) -> None:
    keys: list[str] = []
    ref = await system.spawn(Keys)
    poll = free_ask(ref, InPlain()).timeout(5).map(keys.append)
    await system.run_free(poll.then(fail("not yet")).retry(3).attempt())
    assert len(set(keys)) == 4


def test_an_interpreter_of_your_own_decides_whether_a_change_applies() -> None:
    stepping = step(free_patched("fraud check"))
    [request] = stepping.requests
    assert isinstance(request.operation, Patched)
    assert request.operation.name == "fraud check"
    request.answer(False)
    assert stepping.outcome == Succeeded(False)
