"""A test fails if a fallback hides the crash of an actor, or if a handler forgets its reply."""

import asyncio
from collections.abc import AsyncIterator, Callable, Hashable
from dataclasses import dataclass
from typing import Annotated, Any, Literal, NewType, Optional, Protocol, TypeAliasType, TypeVar
from unittest.mock import AsyncMock, Mock

import pytest

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    HandlerFailed,
    Message,
    Program,
    at_least,
    catch,
    fail,
    free_ask,
    free_call,
    free_tell,
    gather,
    handler,
    program,
    pure,
    recurs,
)
from effactor.actors import Directive, Middleware, OneForOneStrategy, pool, virtual
from effactor.agents import AgentActor, Task
from effactor.durable import Durable
from effactor.errors import BranchesFailed, CleanupFailed
from effactor.interpreters import Simulation, simulate
from effactor.redis import RedisMailbox


class SoldOut(Exception):
    pass


@dataclass(frozen=True)
class Sell(Message[int, SoldOut]):
    error: type[Exception] = KeyError


class Till(Actor[Sell]):
    @handler
    def sell(self, message: Sell) -> int:
        raise message.error("tea")


def error_of(scenario: Callable[[Simulation], object]) -> BaseException | None:
    return simulate(scenario).error


def notes_of(error: BaseException | None) -> str:
    return "\n".join(getattr(error, "__notes__", ()))


@program
def with_except(ask: Program[Any, Any]) -> Any:
    try:
        return (yield from ask)
    except HandlerFailed:
        return 0


FALLBACKS: dict[str, Callable[[Program[Any, Any]], Program[Any, Any]]] = {
    "attempt": lambda ask: ask.attempt(),
    "exit": lambda ask: ask.exit(),
    "or_else": lambda ask: ask.or_else(pure(0)),
    "catch": catch(HandlerFailed)(lambda _: pure(0)),
    "except": with_except,
}


@pytest.mark.parametrize("fallback", FALLBACKS.values(), ids=FALLBACKS)
@pytest.mark.parametrize("kind", ["plain", "pool", "virtual", "placed"])
def test_a_fallback_does_not_hide_a_crash(fallback: Any, kind: str) -> None:
    def scenario(sim: Simulation) -> None:
        spawn = {
            "plain": lambda: sim.spawn(Till, "till"),
            "pool": lambda: sim.spawn(pool(Till, 2), "till"),
            "virtual": lambda: virtual(Till, "till"),
            "placed": lambda: sim.spawn(Till, "till", dispatcher="process"),
        }[kind]
        sim.run(fallback(free_ask(spawn(), Sell())))

    error = error_of(scenario)
    assert type(error) is KeyError
    assert "a program has caught the HandlerFailed" in notes_of(error)
    assert "sim.allow(KeyError)" in notes_of(error)


def test_a_fallback_does_not_hide_that_a_virtual_actor_cannot_be_created() -> None:
    class Broken(Till):
        def __init__(self) -> None:
            raise LookupError

    run = simulate(free_ask(virtual(Broken, "a"), Sell()).attempt())
    assert type(run.error) is LookupError


def test_a_fallback_in_a_handler_does_not_hide_a_crash() -> None:
    class Front(Actor[str]):
        def on_receive(self, message: str) -> Program[Any, Any]:
            return free_ask(ActorRef.at("/till"), Sell()).or_else(pure(0))

    def scenario(sim: Simulation) -> None:
        sim.spawn(Till, "till")
        sim.run(free_ask(sim.spawn(Front), "buy"))

    assert type(error_of(scenario)) is KeyError


def test_an_error_of_the_user_does_not_excuse_the_crash_that_caused_it() -> None:
    @program
    def buy(till: ActorRef[Sell]) -> Any:
        try:
            yield from free_ask(till, Sell())
        except HandlerFailed as error:
            raise SoldOut from error

    def scenario(sim: Simulation) -> None:
        with pytest.raises(SoldOut):
            sim.run(buy(sim.spawn(Till)))

    assert type(error_of(scenario)) is KeyError


def test_a_failed_assertion_names_the_hidden_crash_and_its_line() -> None:
    def scenario(sim: Simulation) -> None:
        assert sim.run(free_ask(sim.spawn(Till, "till"), Sell()).or_else(pure(0))) == 1

    error = error_of(scenario)
    assert type(error) is AssertionError
    assert "/sim/till raised KeyError" in notes_of(error)
    assert "test_hidden_crashes.py" in notes_of(error)


def test_a_declared_failure_is_no_crash() -> None:
    assert not error_of(lambda sim: sim.run(free_ask(sim.spawn(Till), Sell(SoldOut)).attempt()))


RAISING: dict[str, Callable[[Program[Any, Any]], Program[Any, Any]]] = {
    "alone": lambda ask: ask,
    "after retries": lambda ask: ask.retry(recurs(2)),
    "as a defect": lambda ask: ask.or_defect(),
    "in two branches": lambda ask: gather([ask, ask]),
}


@pytest.mark.parametrize("build", RAISING.values(), ids=RAISING)
@pytest.mark.parametrize("way", ["sim.run", "run_free"])
def test_a_crash_that_is_raised_in_the_test_is_excused(build: Any, way: str) -> None:
    def with_run(sim: Simulation) -> None:
        with pytest.raises((KeyError, HandlerFailed)):
            sim.run(build(free_ask(sim.spawn(Till), Sell())))

    async def with_run_free(sim: Simulation) -> None:
        till = await sim.system.spawn(Till)
        with pytest.raises((KeyError, HandlerFailed)):
            await sim.system.run_free(build(free_ask(till, Sell())))

    assert error_of(with_run if way == "sim.run" else with_run_free) is None


WRAPPED: dict[str, Callable[[Program[Any, Any]], Program[Any, Any]]] = {
    "cleanup": lambda ask: fail(SoldOut()).ensure(ask),
    "before a cleanup": lambda ask: ask.ensure(fail(SoldOut())),
    "at_least": lambda ask: at_least(1, ask, fail(SoldOut())),
}


@pytest.mark.parametrize("build", WRAPPED.values(), ids=WRAPPED)
def test_a_crash_within_an_error_of_effactor_is_excused(build: Any) -> None:
    def scenario(sim: Simulation) -> None:
        sim.allow(CleanupFailed)
        with pytest.raises((CleanupFailed, BranchesFailed)):
            sim.run(build(free_ask(sim.spawn(Till), Sell())))

    assert error_of(scenario) is None


def test_run_all_hides_no_crash_although_it_raises_only_the_first() -> None:
    def scenario(sim: Simulation) -> None:
        with pytest.raises(KeyError):
            sim.run_all([free_ask(sim.spawn(Till), Sell()) for _ in range(2)])

    assert error_of(scenario) is None


def test_a_crash_that_passes_through_a_second_actor_into_the_test_is_excused() -> None:
    class Front(Actor[str]):
        def on_receive(self, message: str) -> Program[Any, Any]:
            return free_ask(ActorRef.at("/till"), Sell())

    async def scenario(sim: Simulation) -> None:
        await sim.system.spawn(Till, "till")
        front = await sim.system.spawn(Front)
        with pytest.raises(KeyError):
            await front.ask("buy")
        with pytest.raises(KeyError):
            await sim.system.run_free(free_ask(front, "buy"))

    assert error_of(scenario) is None


@pytest.mark.parametrize(
    ("actor", "error"), [("other", KeyError), ("till", ValueError)], ids=["actor", "class"]
)
def test_a_raised_crash_excuses_no_other_actor_or_class(actor: str, error: type[Exception]) -> None:
    def scenario(sim: Simulation) -> None:
        refs = {name: sim.spawn(Till, name) for name in ("till", "other")}
        sim.run(free_ask(refs[actor], Sell(error)).attempt())
        with pytest.raises(KeyError):
            sim.run(free_ask(refs["till"], Sell()))

    assert f"/sim/{actor} has crashed" in notes_of(error_of(scenario))


@pytest.mark.parametrize("allowed", [KeyError, LookupError, HandlerFailed])
def test_allow_excuses_a_hidden_crash(allowed: type[Exception]) -> None:
    def scenario(sim: Simulation) -> None:
        sim.allow(allowed)
        sim.run(free_ask(sim.spawn(Till), Sell()).attempt())

    assert simulate(scenario).allowed == {"KeyError": 1}


@pytest.mark.parametrize(("named", "is_excused"), [(KeyError, True), (OSError, False)])
def test_a_strategy_excuses_the_error_it_names(named: type[Exception], is_excused: bool) -> None:
    def scenario(sim: Simulation) -> None:
        sim.system = ActorSystem(strategy=OneForOneStrategy(decider={named: Directive.RESTART}))
        sim.run(free_ask(sim.spawn(Till), Sell()).attempt())

    assert (error_of(scenario) is None) == is_excused


def test_a_shutdown_excuses_a_hidden_crash() -> None:
    async def scenario() -> None:
        async with ActorSystem() as system:
            till = await system.spawn(Till)
            cleanup = free_ask(till, Sell()).attempt()
            task = asyncio.create_task(system.run_free(free_call(asyncio.sleep, 9).ensure(cleanup)))
            await asyncio.sleep(1)
        await asyncio.wait([task])

    assert simulate(scenario).allowed == {"KeyError (in a shutdown)": 1}


async def fetch() -> int:
    return 1


class Fetcher(Actor[str]):
    def on_receive(self, message: str) -> Program[Any, Any]:
        return free_call(fetch)


@pytest.mark.parametrize(
    ("answer", "is_excused"),
    [
        (ConnectionError(), True),
        (TypeError(), True),
        (Mock(side_effect=ConnectionError()), True),
        (AsyncMock(side_effect=ConnectionError()), True),
        (lambda argument: 1, False),
    ],
    ids=["exception", "TypeError", "mock", "async mock", "stub with a mistake"],
)
def test_an_exception_from_an_answer_is_excused(answer: object, is_excused: bool) -> None:
    def scenario(sim: Simulation) -> None:
        sim.answer(fetch, answer)
        sim.run(free_ask(sim.spawn(Fetcher), "rates").attempt())

    assert (error_of(scenario) is None) == is_excused


class Failing(AgentActor[str, str]):
    async def execute(self, input: str) -> str:
        raise KeyError(input)


@pytest.mark.parametrize("factory", [Failing, pool(Failing, 2)], ids=["agent", "pool"])
def test_the_failed_task_of_an_agent_is_excused(factory: Any) -> None:
    assert error_of(lambda sim: sim.run(free_ask(sim.spawn(factory), Task("a")).attempt())) is None


def test_the_crash_of_an_ephemeral_actor_is_excused() -> None:
    assert simulate(free_ask(Till, Sell()).attempt()).ok


@program
def sell_durably() -> Any:
    yield from free_ask(ActorRef.at("/till"), Sell()).retry(recurs(1))


def test_a_durable_step_is_excused() -> None:
    async def scenario(sim: Simulation) -> str:
        await sim.system.spawn(Till, "till")
        async with Durable(sim.system, "runs.db", [sell_durably]) as durable:
            await durable.start(sell_durably(), id="sale")
            await asyncio.sleep(60)
            return (await durable.status("sale")).state

    run = simulate(scenario)
    assert run.error is None
    assert run.value == "stuck"


@pytest.mark.parametrize("send", [free_ask, free_tell])
@pytest.mark.parametrize(
    ("error", "is_excused"),
    [(KeyError, True), (NameError, False), (AttributeError, False), (TypeError, False)],
)
def test_a_fault_excuses_all_but_typos(send: Any, error: type[Exception], is_excused: bool) -> None:
    def scenario(sim: Simulation) -> None:
        till = sim.spawn(Till)
        sim.restart(till)
        sim.run(send(till, Sell(error)).attempt())

    assert (error_of(scenario) is None) == is_excused


def test_a_later_fault_excuses_nothing() -> None:
    def scenario(sim: Simulation) -> None:
        till = sim.spawn(Till)
        sim.run(free_ask(till, Sell()).attempt())
        sim.restart(till)

    assert type(error_of(scenario)) is KeyError


# ------------------------------------------------------------ a reply of None


class Sized(Protocol):
    def size(self) -> int: ...


class Silent(Actor[Any]):
    def on_receive(self, message: object) -> None:
        pass


def message_with_reply(reply: Any) -> object:
    class Count(Message[reply]):
        pass

    return Count()


@pytest.mark.parametrize(
    "reply",
    [
        int,
        "bool",
        list[int],
        int | str,
        Literal["yes", "no"],
        Annotated[int, "cents"],
        NewType("Cents", int),
        TypeAliasType("Names", list[str]),
    ],
    ids=str,
)
def test_none_fails_if_the_declared_reply_excludes_it(reply: Any) -> None:
    error = error_of(lambda sim: sim.run(free_ask(sim.spawn(Silent), message_with_reply(reply))))
    assert type(error) is TypeError
    assert "returned None" in str(error)


@pytest.mark.parametrize(
    "reply",
    [
        None,
        Any,
        object,
        int | None,
        Optional[list[int]],  # noqa: UP045
        "Unknown",
        "int | None",
        Literal["yes", None],  # noqa: PYI061
        Hashable,
        Sized,
        TypeVar("T"),
        TypeAliasType("Maybe", int | None),
    ],
    ids=str,
)
def test_none_passes_if_the_declared_reply_may_include_it(reply: Any) -> None:
    assert not error_of(lambda sim: sim.run(free_ask(sim.spawn(Silent), message_with_reply(reply))))


@dataclass(frozen=True)
class Total(Message[int]):
    pass


class Forgetful(Actor[Total]):
    @handler
    async def total(self, message: Total):
        await asyncio.sleep(1)


@pytest.mark.parametrize("factory", [Forgetful, pool(Forgetful, 2)], ids=["actor", "pool"])
@pytest.mark.parametrize("way", ["program", "await", "timeout"])
def test_none_is_reported_before_the_asker_uses_it(factory: Any, way: str) -> None:
    replies: list[object] = []

    async def scenario(sim: Simulation) -> None:
        ref = await sim.system.spawn(factory, "sums")
        if way == "program":
            replies.append(await sim.system.run_free(free_ask(ref, Total())))
        else:
            replies.append(await ref.ask(Total(), timeout=5 if way == "timeout" else None))

    error = error_of(scenario)
    assert replies == []
    line = Forgetful.total.__code__.co_firstlineno
    assert f"total at test_hidden_crashes.py:{line}" in str(error)
    assert "Message[int | None]" in notes_of(error)


def test_a_test_that_catches_the_report_of_none_still_fails() -> None:
    def scenario(sim: Simulation) -> None:
        with pytest.raises(TypeError):
            sim.run(free_ask(sim.spawn(Forgetful), Total()))

    assert type(error_of(scenario)) is TypeError


class Skipping(Middleware):
    async def on_receive(self, ctx: Any, message: Any, next_fn: Any) -> None:
        """Reply None without calling the handler."""


@pytest.mark.parametrize(
    "mailbox", [None, RedisMailbox("redis://localhost", "sums")], ids=["memory", "redis"]
)
@pytest.mark.parametrize("is_skipped", [True, False])
@pytest.mark.parametrize("send", [free_ask, free_tell])
def test_none_counts_only_from_a_handler_to_an_asker(
    mailbox: Any, is_skipped: bool, send: Any
) -> None:
    def scenario(sim: Simulation) -> None:
        skip = [Skipping()] if is_skipped else []
        sim.run(send(sim.spawn(Forgetful, "sums", mailbox=mailbox, middlewares=skip), Total()))
        sim.settle()

    assert (error_of(scenario) is None) == (is_skipped or send is free_tell)


def test_nothing_else_about_a_reply_is_checked() -> None:
    class Loose(Actor[Total]):
        def on_receive(self, message: Total) -> object:
            return "many"

    class Streams(Actor[Total]):
        async def on_receive(self, message: Total) -> AsyncIterator[int]:
            yield 1

    async def scenario(sim: Simulation) -> None:
        assert await (await sim.system.spawn(Loose)).ask(Total()) == "many"
        await (await sim.system.spawn(Forgetful)).tell(Total())
        streams = await sim.system.spawn(Streams)
        assert [item async for item in streams.ask_stream(Total())] == [1]

    assert error_of(scenario) is None
