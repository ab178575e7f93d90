"""Who has whose context variables, and that an error is chained only within its own request."""

import asyncio
import traceback
from collections.abc import Awaitable, Callable
from contextvars import ContextVar, Token
from functools import partial
from typing import Any, override

import pytest
from worlds import World

from effactor import Actor, ActorRef, ActorSystem, actormethod, flow, free_ask, virtual
from effactor.agents import AgentActor, AgentSystem, Task

JOB: ContextVar[str] = ContextVar("job")  # without a default, so only a token can unset it
USER: ContextVar[str] = ContextVar("user")

# ---------------------------------------------------------------- chained errors


class Stock(Actor):
    @actormethod(raises=LookupError)
    def take(self) -> None:
        raise LookupError("sold out")

    @actormethod
    def release(self) -> None: ...

    @actormethod
    async def release_at(self, other: Any) -> None:
        await other.ask(Stock.release())


async def ask_directly(_system: ActorSystem, stock: ActorRef[Any], _other: ActorRef[Any]) -> None:
    await stock.ask(Stock.release())


async def ask_in_a_program(system: ActorSystem, stock: ActorRef[Any], _: ActorRef[Any]) -> None:
    await system.run_free(free_ask(stock, Stock.release()))


async def ask_through_an_actor(_: ActorSystem, stock: ActorRef[Any], other: ActorRef[Any]) -> None:
    await other.ask(Stock.release_at(stock))


@pytest.mark.parametrize("ask", [ask_directly, ask_in_a_program, ask_through_an_actor])
async def test_an_error_is_not_chained_to_the_exception_of_another_sender(
    system: ActorSystem, ask: Callable[..., Awaitable[None]]
) -> None:
    stock = await system.spawn(Stock)
    other = await system.spawn(Stock)
    await other.ask(Stock.release_at(stock))  # so that later asks can take the fast path
    await asyncio.sleep(0)
    waiting = stock.ask_nowait(Stock.take())
    try:
        int("a card")
    except ValueError:
        await ask(system, stock, other)
    with pytest.raises(LookupError) as caught:
        await waiting
    assert caught.value.__context__ is None


class Down(OSError):
    def __init__(self, *, port: int) -> None:
        super().__init__(111, "refused")
        self.port = port


def connect() -> None:
    try:
        raise TimeoutError("its own context")
    except TimeoutError:
        raise Down(port=5432)  # noqa: B904 - the test needs an implicit context


class NeverStarts(Stock):
    @override
    async def on_started(self) -> None:
        connect()


class StartsOnce(Stock):
    def __init__(self, starts: list[None]) -> None:
        starts.append(None)
        if len(starts) > 1:
            connect()

    @actormethod
    def crash(self) -> None:
        raise ValueError("a card")


@pytest.mark.parametrize("start", ["first", "restart"])
async def test_each_sender_gets_its_own_error_of_a_failed_start(
    system: ActorSystem, start: str
) -> None:
    ref: ActorRef[Any] = virtual(NeverStarts, "one")
    requests: list[Awaitable[object]] = []
    if start == "restart":
        ref = await system.spawn(partial(StartsOnce, []))
        requests.append(ref.ask_nowait(StartsOnce.crash()))

    async def ask() -> None:
        await system.ask(ref, Stock.release())

    async def ask_in_except() -> None:
        try:
            int("a card")
        except ValueError:
            await ask()

    *_, error = await asyncio.gather(*requests, ask_in_except(), ask(), return_exceptions=True)
    assert isinstance(error, Down)
    assert (error.errno, error.port) == (111, 5432)
    text = "".join(traceback.format_exception(error))
    assert "its own context" in text
    assert "in connect" in text
    assert "ValueError" not in text


# ---------------------------------------------------------------- blocking actors


class Worker(Actor):
    token: Token[str]

    @actormethod
    def begin(self, name: str) -> None:
        self.token = JOB.set(name)

    @actormethod(raises=LookupError)
    def begin_and_fail(self, name: str) -> None:
        JOB.set(name)
        raise LookupError(name)

    @actormethod
    def end(self) -> None:
        JOB.reset(self.token)

    @actormethod
    def seen(self) -> tuple[str, str]:
        return JOB.get("none"), USER.get("nobody")

    @actormethod
    async def job_on_the_loop(self) -> str:
        return JOB.get("none")

    @actormethod
    async def begin_on_the_loop(self, name: str) -> None:
        JOB.set(name)


class BlockingWorker(Worker, dispatcher="thread"): ...


each_worker = pytest.mark.parametrize("kind", [Worker, BlockingWorker])


@each_worker
async def test_a_variable_stays_set_until_its_token_resets_it(
    system: ActorSystem, kind: type[Worker]
) -> None:
    worker = await system.spawn(kind)
    for job in "import", "export":
        await worker.ask(Worker.begin(job))
        assert await worker.ask(Worker.seen()) == (job, "nobody")
        assert await worker.ask(Worker.job_on_the_loop()) == job
        await worker.ask(Worker.end())
        assert await worker.ask(Worker.seen()) == ("none", "nobody")
        assert await worker.ask(Worker.job_on_the_loop()) == "none"


@each_worker
async def test_failed_and_async_handlers_set_variables_too(
    system: ActorSystem, kind: type[Worker]
) -> None:
    worker = await system.spawn(kind)
    with pytest.raises(LookupError):
        await worker.ask(Worker.begin_and_fail("import"))
    assert await worker.ask(Worker.seen()) == ("import", "nobody")
    await worker.ask(Worker.begin_on_the_loop("export"))
    assert await worker.ask(Worker.seen()) == ("export", "nobody")


@each_worker
@pytest.mark.parametrize(("propagate", "job"), [([USER], "import"), (True, "none")])
def test_a_senders_variable_ends_with_its_message(
    world: World, kind: type[Worker], propagate: Any, job: str
) -> None:
    async def body(_: ActorSystem) -> tuple[str, str]:
        async with ActorSystem("other", propagate=propagate) as system:
            worker = await system.spawn(kind)
            token = USER.set("ada")
            await worker.ask(Worker.begin("import"))
            USER.reset(token)
            return await worker.ask(Worker.seen())

    assert world.run(body) == (job, "nobody")


# ---------------------------------------------------------------- the agents of a run


class Witness(AgentActor[None, str]):
    @override
    async def execute(self, input: None) -> str:
        return f"{USER.get('nobody')} {JOB.get('none')}"


class Delegating(AgentActor[None, str]):
    @override
    async def execute(self, input: None) -> str:
        reply = await self.context.ask(Witness, Task(input))
        return str(reply.output)


@pytest.mark.parametrize("agent", [Witness, Delegating])
def test_the_agents_of_a_run_have_the_variables_of_its_caller(
    world: World, agent: type[AgentActor[None, str]]
) -> None:
    async def body(_: ActorSystem) -> list[str]:
        job = JOB.set("start")
        async with AgentSystem(ActorSystem("agents")) as system:
            JOB.reset(job)
            user = USER.set("ada")
            first = await system.run(agent, None)
            USER.reset(user)
            second = await system.run(agent, None)
        return [first.output, second.output]

    assert world.run(body) == ["ada start", "nobody start"]


def test_the_agent_of_a_flow_has_the_variables_of_its_program(world: World) -> None:
    async def body(_: ActorSystem) -> str:
        async with ActorSystem("other") as system:
            token = USER.set("ada")
            seen: str = await system.run_free(flow.agent(Witness).to_program(None))
            USER.reset(token)
        return seen

    assert world.run(body) == "ada none"
