"""No log line, error or span shows text from an argument, a message, a reply or a state.

Each function of `FAILURES` sends a marked value into one kind of failure. To cover a new kind, add
a function there. Unlike in `test_marked_secrets.py`, nothing declares the value as hidden. The
workers have their tests of this rule in `cli/test_worker.py` and `in_django/without_text.py`.
"""

import asyncio
import enum
import threading
import traceback
from collections.abc import Awaitable, Callable, Generator
from contextlib import contextmanager
from dataclasses import dataclass, make_dataclass
from datetime import date
from decimal import Decimal
from functools import partial
from pathlib import Path
from typing import Any, Literal, cast, override

import pydantic
import pydantic_ai
import pytest
from durable.every_engine import on_engines
from durable.marked_secrets import MARK, Shown, watching
from durable.monitoring.failing_vault import Vault, crash
from lives import Engine
from redis_servers import RedisServer
from temporal_servers import connected
from traced import Traced
from waiting import until
from worlds import World

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Effect,
    Program,
    actormethod,
    at_least,
    fail,
    flow,
    free_ask,
    free_call,
    free_sleep,
    free_thread,
    free_wait_for_signal,
    perform,
    program,
    pure,
    recurs,
    scoped,
    virtual,
)
from effactor._internal.quoting import outlined
from effactor.actors import AfterMessage, MemoryMailbox
from effactor.agents import AgentActor, AgentSystem, ChatMessage, PydanticAgent
from effactor.compat.messaging import EventBus
from effactor.durable import Durable
from effactor.errors import ActorStopped, EffactorError, RunStuck
from effactor.hosts import ProcessHosts
from effactor.interpreters import dry_run, explore, simulate, trace_messages
from effactor.middleware import RetryMiddleware
from effactor.programs import free_progress, free_run_child, from_io_result, from_maybe
from effactor.redis import RedisMailbox
from effactor.stream_agents import App, StreamT
from effactor.streams import Channel, stream_of
from effactor.topics import Codec, Encoded, topic

pytestmark = pytest.mark.process  # it needs the group `libraries`


@dataclass(frozen=True)
class Box:
    content: Any


class HandWritten:
    @override
    def __repr__(self) -> str:
        return f"HandWritten {MARK}"


class WithExtras(pydantic.BaseModel, extra="allow"): ...


class Color(enum.Enum):
    RED = "red"


VALUES: dict[str, object] = {
    "text": MARK,
    "nested": Box([MARK.encode(), {MARK: (MARK,)}]),
}


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        (Box([1, 2.5, None, True, Decimal(3)]), "Box(content=[1, 2.5, None, True, Decimal('3')])"),
        ({MARK: {MARK.encode()}}, "{<str>: {<bytes>}}"),
        (HandWritten(), "<HandWritten>"),
        (WithExtras.model_validate({MARK: 1}), "WithExtras()"),
        ([Path(MARK).parts, date(1815, 12, 10)], "[(<str>,), <date>]"),
        ([Color.RED, ActorRef.at("/till")], "[Color.RED, ActorRef.at('/till')]"),
        (Box(KeyError("sku")), "Box(content=KeyError('sku'))"),
        (ActorStopped("/till", MARK, "left"), "ActorStopped('/till', <str>, 'left')"),
    ],
)
def test_an_outline_has_names_numbers_and_exceptions(value: object, expected: str) -> None:
    assert outlined(value) == expected


# ---------------------------------------------------------------- what fails


async def crash_later(_value: object) -> None:
    await asyncio.sleep(0)
    crash()


def keep(_value: object) -> None: ...


def unstorable(value: object) -> object:
    return [value, threading.Lock()]


class Ledger(Actor, persistent="ledger"):
    state: object = None

    @override
    def save_state(self) -> object:
        return self.state

    @override
    def load_state(self, state: object) -> None:
        self.state = state

    @actormethod
    def spoil(self, value: object) -> None:
        self.state = unstorable(value)


class Once(Actor[object]):
    def on_receive(self, message: object) -> None: ...


class Crashing(AgentActor[object, None]):
    @override
    async def execute(self, input: object) -> None:
        crash(input)


@dataclass(frozen=True)
class Mail(Effect[None]):
    to: object


@program
def yields_no_program(value: Any) -> Do[None]:
    yield value


type Raised = Callable[[], Any]
type Failure = Callable[[ActorSystem, Any, Raised], Awaitable[None]]
FAILURES: list[Failure] = []

PROGRAMS: dict[str, Callable[[Any], Program[Any, Any, Any]]] = {
    "call": lambda value: free_call(crash, value, option=value),
    "async call": lambda value: free_call(crash_later, value),
    "thread": lambda value: free_thread(crash, value),
    "failure": fail,
    "failure as defect": lambda value: fail(value).or_defect(),
    "branches": lambda value: at_least(1, fail(value), fail(value)),
    "cleanup": lambda value: fail(value).ensure(fail(value)),
    "lost fork": lambda value: scoped(fail(value).fork().then(free_sleep(0.01))).then(fail(1)),
    "effect": lambda value: perform(Mail(value)),
    "no program": lambda value: pure(value).bind(lambda same: same),
    "yield": yields_no_program,
    "no actor": lambda value: free_ask(ActorRef.at("/nobody"), value),
    "state": lambda value: free_ask(virtual(Ledger, "one"), Ledger.spoil(value)),
}


@FAILURES.append
async def programs(system: ActorSystem, value: Any, raised: Raised) -> None:
    for make in PROGRAMS.values():
        with raised():
            await system.run_free(make(value))


@FAILURES.append
async def handlers(system: ActorSystem, value: Any, raised: Raised) -> None:
    for make in Vault.crash, Vault.refuse, Vault.fail_with, Vault.decode, Box:
        vault = await system.spawn(Vault)
        await vault.tell(make(value))
        with raised():
            await vault.ask(make(value))
        with raised():
            await system.run_free(free_ask(vault, make(value)).alt(lambda error: Box(repr(error))))


@FAILURES.append
async def mailboxes(system: ActorSystem, value: Any, raised: Raised) -> None:
    for overflow in "reject", "drop_oldest":
        vault = await system.spawn(Vault, mailbox=MemoryMailbox(1, overflow=overflow))
        with raised():
            await vault.ask(Vault.hang(value), timeout=0.01)
        asks = [vault.ask_nowait(Vault.hang(value)) for _ in range(3)]
        await vault.stop("now")
        await vault.join()
        await vault.tell(value)
        for ask in *asks, vault.ask(value):
            with raised():
                await ask


@FAILURES.append
async def stop_policies(system: ActorSystem, value: Any, raised: Raised) -> None:
    class Last(Once):
        @override
        def stop_policy(self) -> AfterMessage:
            return AfterMessage(value)

    last = await system.spawn(Last)
    await last.tell(value)
    await last.join()
    with raised():
        await last.ask(1)


@FAILURES.append
async def middleware(system: ActorSystem, value: Any, raised: Raised) -> None:
    retries = RetryMiddleware(recurs(1), key=lambda _context, _message: [value])
    vault = await system.spawn(Vault, middlewares=[retries])
    with raised():
        await vault.ask(Vault.crash(value))


@FAILURES.append
async def channels(_system: ActorSystem, value: Any, raised: Raised) -> None:
    channel = Channel[object](1)
    channel.close()
    with raised():
        await channel.put(value)


@FAILURES.append
async def topics(system: ActorSystem, value: Any, raised: Raised) -> None:
    with raised():
        await system.publish(topic("numbers", int), value)
    with raised():
        Codec(Box).encode(Box(unstorable(value)))
    strict = pydantic.create_model("Strict", amount=(int, ...))
    choice = make_dataclass("Choice", [("amount", Literal["a"])])
    for kind in strict, choice:
        name = f"{kind.__module__}:{kind.__qualname__}"
        with raised():
            Codec(kind).decode(Encoded(name, f'{{"amount": "{MARK}"}}'.encode()))


@FAILURES.append
async def flows(system: ActorSystem, value: Any, raised: Raised) -> None:
    same = flow.pure(lambda given: given)
    endless = flow.loop(same.map(flow.Continue), max_iter=1)
    for each in same.filter(lambda _: False), endless, flow.agent(Crashing):
        with raised():
            await system.run_free(each.to_program(value))


@FAILURES.append
async def agents(_system: ActorSystem, value: Any, raised: Raised) -> None:
    async with AgentSystem() as system:
        with raised():
            await system.run(Crashing, value)


@FAILURES.append
async def wrong_types(_system: ActorSystem, value: Any, raised: Raised) -> None:
    wrong: Any = Box(value)
    makers: list[Any] = [partial(ChatMessage, "user"), stream_of, from_maybe, from_io_result]
    for make in makers:
        with raised():
            make(wrong)
    with raised():
        await EventBus().publish("paid", wrong)

    class Bot(PydanticAgent):
        agent = pydantic_ai.Agent("test")

    async with AgentSystem() as system:
        with raised():
            await system.run(Bot, wrong)


@FAILURES.append
async def stream_agents(_system: ActorSystem, _value: Any, raised: Raised) -> None:
    app = App("shop")
    totals = app.Table("totals", default=int)

    @app.agent(name="failing")
    async def failing(stream: StreamT[str]) -> None:
        async for text in stream:
            totals[text] += 1  # not the key of the event

    async with app:
        with raised():
            await failing.ask(value=MARK, key=MARK[::-1])
        with raised():
            await failing.kvjoin(cast("Any", [MARK]))


def catching(shown: Shown) -> Raised:
    """Return a context manager that expects an exception, and adds its text and its traceback."""

    @contextmanager
    def raised() -> Generator[None]:
        with pytest.raises(Exception) as caught:  # noqa: PT011 - any error
            yield
        shown.add("error", "".join(traceback.format_exception(caught.value)))
        if type(caught.value).__module__.startswith("effactor"):
            shown.add("error", caught.value)

    return raised


@pytest.mark.parametrize("value", VALUES.values(), ids=VALUES)
@pytest.mark.parametrize("failure", FAILURES, ids=lambda failure: failure.__name__)
async def test_no_failure_of_a_live_system_shows_text(
    failure: Failure, value: object, tmp_path: Path
) -> None:
    traced = Traced()
    with watching() as shown:
        async with ActorSystem(store=tmp_path / "shop.db") as system:
            trace_messages(system, traced.provider)
            await failure(system, value, catching(shown))
    shown.add("span", *(span.to_json() for span in traced.spans))
    assert shown.leaks() == {}


async def test_no_failure_on_a_host_shows_text() -> None:
    with watching() as shown:
        async with ActorSystem(dispatchers={"process": ProcessHosts(1)}) as system:
            vault = await system.spawn(Vault, dispatcher="process")
            await vault.tell(Vault.crash(MARK))
            for message in Vault.crash(MARK), Vault.fail_with(MARK), Vault.crash(unstorable(MARK)):
                with catching(shown)():
                    await vault.ask(message)
    assert shown.leaks() == {}


async def test_no_failure_on_redis_shows_text(redis_server: RedisServer) -> None:
    mailbox = RedisMailbox(redis_server.url, "vault", max_attempts=1)
    with watching() as shown:
        async with ActorSystem() as system:
            vault = await system.spawn(Vault, mailbox=mailbox)
            await vault.tell(Vault.crash(MARK))
            for message in Vault.crash(MARK), Vault.refuse(MARK), Vault.crash(unstorable(MARK)):
                with catching(shown)():
                    await vault.ask(message)
    assert shown.leaks() == {}


# ---------------------------------------------------------------- durable runs


@program
def child(value: object) -> Do[None]:
    yield from free_call(crash, value)


DURABLE_PROGRAMS: dict[str, Callable[[Any], Program[Any, Any, Any]]] = {
    **{name: PROGRAMS[name] for name in ("call", "failure", "branches", "cleanup", "state")},
    "child": lambda value: free_run_child(child(value)),
    "argument": lambda value: free_call(keep, unstorable(value)),
    "result": lambda value: free_call(unstorable, value),
    "progress": lambda value: free_progress(unstorable(value)),
    "returned": lambda value: pure(unstorable(value)),
}


@program
def failing(kind: str, value: object) -> Do[Any, Any, Any]:
    return (yield from DURABLE_PROGRAMS[kind](value))


@on_engines("sqlite", "postgres", "temporal")
async def test_no_failure_of_a_durable_run_shows_text(engine: Engine) -> None:
    traced = Traced()
    options: dict[str, Any] = {"actors": [Ledger], "grace_period": 0, **engine.options}
    with watching() as shown:
        raised = catching(shown)
        async with (
            ActorSystem() as system,
            Durable(system, engine.where, [failing, child], **options) as durable,
        ):
            trace_messages(system, traced.provider)
            for kind in DURABLE_PROGRAMS:
                with raised():
                    await durable.run(failing(kind, MARK), id=kind)
            with raised():
                await durable.start(failing("other", MARK), id="call")
            with raised():
                await durable.start(failing("call", unstorable(MARK)), id="new")
    shown.add("span", *(span.to_json() for span in traced.spans))
    assert shown.leaks() == {}


@on_engines("sqlite", "temporal")
async def test_the_log_of_a_failure_that_nobody_awaits_shows_no_text(engine: Engine) -> None:
    with watching() as shown:
        async with engine.process(failing) as durable:
            await durable.start(failing("failure", Box(MARK)), id=engine.id)
            await until(lambda: shown.has("log", "has failed"))
    assert shown.leaks() == {}
    assert shown.has("log", "has failed: Box(content=<str>)")


@on_engines("temporal")
async def test_the_steps_in_temporals_history_have_text_only_in_payloads(engine: Engine) -> None:
    shown = Shown()
    async with engine.process(failing, child) as durable:
        for kind in "call", "failure", "result":
            with pytest.raises(EffactorError):
                await durable.run(failing(kind, MARK), id=kind)
            handle = (await connected(engine.where)).get_workflow_handle(kind)
            for event in (await handle.fetch_history()).events:
                shown.add("summary", event.user_metadata)
                shown.add("failure", event.activity_task_failed_event_attributes.failure.message)
    assert shown.has("summary", "crash(<str>")
    assert shown.leaks() == {}


@pytest.mark.parametrize(
    "changed",
    [lambda value: free_call(keep, [value]), lambda value: free_call(repr, value), pure, fail],
    ids=["other arguments", "another step", "no step", "a failure"],
)
async def test_a_run_that_does_not_fit_has_the_values_only_as_attributes(
    changed: Callable[[Any], Program[Any, Any, Any]], tmp_path: Path
) -> None:
    def version(step: Callable[[Any], Program[Any, Any, Any]]) -> Any:
        @program
        def order(value: object) -> Do[object]:
            yield from step(value)
            if step is not pure:
                yield from free_wait_for_signal("go")
            return value

        return order

    old = version(lambda value: free_call(keep, value))
    async with ActorSystem() as system, Durable(system, tmp_path / "shop.db", [old]) as durable:
        await durable.start(old(MARK), id="one")
    new = version(changed)
    with watching() as shown:
        async with ActorSystem() as system, Durable(system, tmp_path / "shop.db", [new]) as durable:
            await durable.signal("one", "go")
            with pytest.raises(RunStuck, match="its journal has `call keep`") as caught:
                await durable.result("one")
    shown.add("error", caught.value)
    assert shown.leaks() == {}
    assert MARK in caught.value.stored


# ---------------------------------------------------------------- what still has the values


def test_an_error_keeps_the_message_and_names_its_method(world: World) -> None:
    async def body(system: ActorSystem) -> ActorStopped:
        vault = await system.spawn(Vault)
        await vault.stop()
        await vault.join()
        with pytest.raises(ActorStopped) as caught:
            await vault.ask(Vault.crash([MARK, 7]))
        return caught.value

    error = world.run(body)
    assert "Vault.crash(value=[<str>, 7])" in str(error)
    assert error.message == Vault.crash([MARK, 7])


def test_reports_and_traces_show_values() -> None:
    assert MARK in str(dry_run(free_call(keep, MARK)))
    assert MARK in str(simulate(free_call(keep, MARK)).trace)
    assert MARK in repr(simulate(fail(MARK)))

    async def scenario() -> None:
        async with ActorSystem() as system:
            await system.run_free(fail(MARK))

    failure = explore(scenario, 1).failure
    assert failure is not None
    assert f"the program failed with '{MARK}'" in failure.explain(200)
