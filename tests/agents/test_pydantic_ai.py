"""Agents of pydantic-ai are ours: with its test model, and with its client for OpenAI."""

import asyncio
import re
import sys
from collections.abc import AsyncGenerator, AsyncIterable, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, assert_type, override

import pytest
from effort import SEED, scaled
from endpoints import END, Endpoint, event, served

import effactor.agents
from effactor import ActorSystem, Do, HandlerFailed, program
from effactor.agents import AgentActor, AgentSystem, PydanticAgent
from effactor.durable import Durable
from effactor.errors import ModelFailed, RunStuck
from effactor.flow import QuorumResult, agent, check
from effactor.interpreters import explore, simulate
from effactor.moa import moa_layer, moa_tree

if TYPE_CHECKING:
    from pydantic_ai import Agent

# `make test` does not install pydantic-ai, so each test imports it.
pytestmark = pytest.mark.process


@dataclass
class Ticket:
    title: str
    urgent: bool


def saying(text: str) -> Agent[None, str]:
    from pydantic_ai import Agent
    from pydantic_ai.models.test import TestModel

    return Agent(TestModel(custom_output_text=text))


def with_tools(*tools: Callable[[Any], Awaitable[object]]) -> Agent[Any, Ticket]:
    from pydantic_ai import Agent, Tool
    from pydantic_ai.models.test import TestModel

    model = TestModel(custom_output_args={"title": "fire", "urgent": True})
    no_arguments: dict[str, Any] = {"type": "object", "properties": {}}
    made = [
        Tool[Any].from_schema(each, each.__name__, None, no_arguments, takes_ctx=True)
        for each in tools
    ]
    return Agent(model, deps_type=Any, output_type=Ticket, tools=made)


async def events_of(made: Callable[[], AgentActor[str, Any]]) -> list[tuple[str, Any]]:
    async with AgentSystem() as system:
        return [(each.type, each.data) async for each in system.run(made, "Hello")]


async def test_tools_get_their_deps_and_the_output_has_its_type() -> None:
    seen: list[object] = []

    async def look_up(ctx: Any) -> None:
        seen.append((ctx.deps, ctx.prompt))

    class Triage(PydanticAgent[str, Ticket]):
        agent = with_tools(look_up)
        deps = "of the class"

    async with AgentSystem() as system:
        output = assert_type((await system.run(Triage, "Help")).output, Ticket)
    assert output == Ticket("fire", urgent=True)
    assert await events_of(partial(Triage, deps=[])) == [
        ("task_started", "Hello"),
        ("task_progress", {"tool": "look_up", "args": {}}),
        ("task_completed", output),
    ]
    assert seen == [("of the class", "Help"), ([], "Hello")]
    untyped: Any = agent(Triage)
    assert "takes str, but the step before returns Ticket" in str(*check(untyped.flat_map(untyped)))


async def test_tokens_are_chunks_and_the_agents_own_handler_gets_them_too() -> None:
    from pydantic_ai import Agent
    from pydantic_ai.capabilities import ProcessEventStream

    own: list[str] = []

    async def handler(_: object, events: AsyncIterable[Any]) -> None:
        own.extend([each.event_kind async for each in events])

    theirs = Agent(saying("green tea leaves").model, capabilities=[ProcessEventStream(handler)])
    events = await events_of(lambda: PydanticAgent(theirs))
    assert [data for kind, data in events if kind == "task_chunk"] == ["green ", "tea ", "leaves"]
    assert own.count("part_delta") == 3


async def test_the_arguments_of_a_tool_are_a_dict_also_if_the_provider_sends_json() -> None:
    from pydantic_ai import Agent
    from pydantic_ai.models.function import DeltaToolCall, FunctionModel

    async def stream(messages: list[Any], _: object) -> AsyncGenerator[Any]:
        yield {0: DeltaToolCall("look_up", '{"number": 7}')} if len(messages) == 1 else "Found"

    async def look_up(number: int) -> int:
        return number

    theirs = Agent(FunctionModel(stream_function=stream), tools=[look_up])
    events = await events_of(lambda: PydanticAgent(theirs))
    assert events[1] == ("task_progress", {"tool": "look_up", "args": {"number": 7}})


async def test_run_takes_options_such_as_the_history() -> None:
    class Chat(PydanticAgent[str, str]):
        @override
        async def execute(self, input: str, /) -> str:
            first = await self.run(input, capabilities=None)
            second = await self.run(input, message_history=first.all_messages())
            return f"{len(second.all_messages())} messages"

    assert (await events_of(partial(Chat, saying("Hi"))))[-1] == ("task_completed", "4 messages")


async def test_an_abort_cancels_a_running_tool() -> None:
    log: list[str] = []
    begun = asyncio.Event()

    async def endless(ctx: Any) -> None:
        try:
            begun.set()
            await asyncio.Event().wait()
        finally:
            log.append("tool ended")

    async with AgentSystem() as system:
        run = system.run(partial(PydanticAgent[str, Ticket], with_tools(endless)), "Hello")
        async for each in run:
            log.append(each.type)
            if each.type == "task_progress":
                await begun.wait()
                await run.abort()
    assert log == ["task_started", "task_progress", "tool ended", "task_cancelled"]


@pytest.mark.parametrize("retries", [None, 3])
async def test_a_cancellation_in_pydantic_ai_cancels_the_task_and_its_subtasks(
    retries: int | None,
) -> None:
    begun = asyncio.Event()

    class Endless(AgentActor[str, str]):
        @override
        async def execute(self, input: str, /) -> str:
            begun.set()
            await asyncio.Event().wait()
            return input

    async def delegate(ctx: Any) -> None:
        await ctx.deps.context.ask(Endless, Endless.__effactor_message_of__("work"))

    async def abort(ctx: Any) -> None:
        await begun.wait()
        ctx.cancel()

    class Boss(PydanticAgent[str, Ticket]):
        agent = with_tools(delegate, abort)

        @override
        async def execute(self, input: str, /) -> Ticket:
            return (await self.run(input, deps=self)).output

    Boss.retries = retries
    ends: list[tuple[str, str]] = []
    async with AgentSystem() as system:

        async def follow() -> None:
            async for each in system.run(Boss, "Hello", "boss"):
                if each.type not in {"task_started", "task_progress"}:
                    ends.append((each.agent_path, each.type))  # noqa: PERF401 - it raises

        with pytest.raises(HandlerFailed, match="CancelledError"):
            await follow()
        assert system.actor_system.actors() == {}
    assert ends == [("/boss/Endless#1", "task_cancelled"), ("/boss", "task_cancelled")]


@pytest.mark.campaign
def test_the_simulator_finds_a_race_between_tools_and_repeats_each_run() -> None:
    async def scenario(*, is_locked: bool) -> None:
        lock, total = asyncio.Lock(), [0]

        async def add(ctx: Any) -> None:
            async with lock if is_locked else asyncio.Lock():
                before = total[0]
                await asyncio.sleep(1)
                total[0] = before + 1

        made = partial(PydanticAgent[str, Ticket], with_tools(add))
        await asyncio.gather(events_of(made), events_of(made))
        assert total == [2]

    correct = partial(scenario, is_locked=True)
    verdict = explore(correct, scaled(10), seed=SEED)
    assert verdict, str(verdict)
    assert len({simulate(correct, seed=1).digest for _ in range(3)}) == 1
    failure = explore(partial(scenario, is_locked=False), schedules=10).failure
    assert failure is not None
    assert isinstance(failure.error, AssertionError)


def test_they_propose_and_aggregate_in_a_mixture() -> None:
    class Judge(PydanticAgent[QuorumResult[str], Ticket]):
        agent = with_tools()

        @override
        async def execute(self, input: QuorumResult[str], /) -> Ticket:
            assert input.succeeded == ("tea", "milk")
            return (await self.run(" or ".join(input.succeeded))).output

    proposers = [partial(PydanticAgent[str, str], saying(text)) for text in ("tea", "milk")]
    mixture = moa_tree([moa_layer(proposers, Judge, min_success=2)])
    assert simulate(mixture.to_program("What?")).value == Ticket("fire", urgent=True)
    error = simulate(moa_layer(proposers, proposers[0]).to_program("What?")).error
    assert "input must be a string" in str(error)


def test_what_is_no_agent_is_refused_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(TypeError, match="agent must be an Agent of pydantic-ai, got None; set it"):
        PydanticAgent()
    monkeypatch.setitem(sys.modules, "pydantic_ai.agent", None)
    with pytest.raises(ModuleNotFoundError, match=r"install effactor with its extra `pydantic-ai`"):
        PydanticAgent()


async def test_only_a_durable_run_needs_the_private_names_of_pydantic_ai(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    from pydantic_ai import __version__, durable_exec

    if hasattr(durable_exec, "BaseDurabilityCapability"):  # the oldest releases lack all of it
        monkeypatch.delattr(durable_exec.BaseDurabilityCapability, "_bind_models")

    class Greeter(PydanticAgent[str, str]):
        agent = saying("Hi")

    assert (await events_of(Greeter))[-1] == ("task_completed", "Hi")

    @program
    def greet() -> Do[str, Exception]:
        try:
            return (yield from agent(Greeter).to_program("Hello"))
        except Exception:
            return "the program has seen a fault of the deployment"

    async with ActorSystem() as system, Durable(system, tmp_path / "runs.db", [greet]) as durable:
        with pytest.raises(RunStuck, match="a durable PydanticAgent needs") as raised:
            await durable.run(greet(), id="r")
    assert raised.match(rf"in pydantic-ai-slim {__version__}: \S+\._bind_models is missing")
    assert raised.match("pip install 'pydantic-ai-slim")


def test_each_method_that_a_durable_agent_overrides_is_checked() -> None:
    from effactor.agents._pydantic_names import DURABLE_NAMES

    source = Path(effactor.agents.__file__).with_name("_pydantic_durability.py").read_text("utf-8")
    overridden = set(re.findall(r"@override\s+(?:async )?def (\w+)", source))
    checked = {name.partition(".")[2] for name in DURABLE_NAMES}
    assert overridden
    assert overridden - checked == set()


# ---------------------------------------------------------------- over HTTP


@asynccontextmanager
async def client_of(endpoint: Endpoint) -> AsyncGenerator[Callable[[], AgentActor[str, str]]]:
    from openai import AsyncOpenAI
    from pydantic_ai import Agent
    from pydantic_ai.models.openai import OpenAIChatModel
    from pydantic_ai.providers.openai import OpenAIProvider

    async with AsyncOpenAI(base_url=endpoint.url, api_key="sk-SECRET", max_retries=0) as client:
        provider = OpenAIProvider(openai_client=client)
        theirs = Agent(OpenAIChatModel("small", provider=provider))
        yield lambda: PydanticAgent(theirs)


async def test_a_token_arrives_before_the_server_sends_the_next() -> None:
    async with (
        served(event("Hi"), None, event("!"), END) as endpoint,
        client_of(endpoint) as made,
        AgentSystem() as system,
    ):
        run, chunks = system.run(made, "Hello"), list[str]()
        async for each in run:
            if each.type == "task_chunk":
                chunks.append(each.data)
                endpoint.more.set()
    assert (chunks, run.result.output) == (["Hi", "!"], "Hi!")
    assert endpoint.requests[0][1]["messages"] == [{"role": "user", "content": "Hello"}]


async def test_leaving_in_mid_stream_closes_the_connection() -> None:
    async with (
        served(event("Hi"), None) as endpoint,
        client_of(endpoint) as made,
        AgentSystem() as system,
    ):
        async for each in system.run(made, "Hello"):
            if each.type == "task_chunk":
                break
        await endpoint.left.wait()


@pytest.mark.parametrize("status", ["401 Unauthorized", "429 Too Many Requests", "500 Error"])
async def test_an_error_of_the_provider_is_the_failure_of_the_task(status: str) -> None:
    from pydantic_ai import ModelHTTPError

    async with served("no", status=status) as endpoint, client_of(endpoint) as made:
        with pytest.raises(ModelHTTPError) as raised:
            await events_of(made)
    assert raised.value.status_code == int(status[:3])
    assert "SECRET" not in f"{raised.value} {raised.value!r}"


@pytest.mark.parametrize(
    ("end", "words"),
    [
        (event(None, finish_reason="length"), "limit of tokens"),
        (event(None, finish_reason="content_filter"), "content.filter"),
        ('data: {"error": {"message": "overloaded"}}\n\n', "overloaded"),
    ],
)
async def test_a_response_that_is_cut_off_is_a_failure(end: str, words: str) -> None:
    from pydantic_ai import AgentRunError

    async with served(event("Hi"), end) as endpoint, client_of(endpoint) as made:
        with pytest.raises((ModelFailed, AgentRunError), match=words):
            await events_of(made)


async def test_a_stream_that_ends_early_is_a_failure() -> None:
    from pydantic_ai import AgentRunError

    async with served(event("Hi"), "") as endpoint, client_of(endpoint) as made:
        with pytest.raises((ModelFailed, AgentRunError), match="finish"):
            await events_of(made)
