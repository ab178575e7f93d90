"""A durable `PydanticAgent`: its usage, its tokens, and pydantic-ai's hooks for durable engines."""

import asyncio
import re
from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from inspect import getdoc
from pathlib import Path
from typing import Any, ClassVar, override

import pytest
from lives import as_main, life, process, simulated
from pydantic_ai import (
    Agent,
    ModelMessage,
    ModelResponse,
    PartStartEvent,
    RunContext,
    TextPart,
    ToolCallPart,
    UsageLimits,
    durable_exec,
)
from pydantic_ai.capabilities import AbstractCapability
from pydantic_ai.models.function import DeltaToolCall, FunctionModel
from pydantic_ai.usage import RequestUsage, RunUsage

from effactor.agents import PydanticAgent, Task
from effactor.agents._pydantic_durability import CheckpointDurability
from effactor.errors import RunStuck
from effactor.flow import agent
from effactor.programs import step_key
from effactor.testing import crash_sweep

pytestmark = pytest.mark.process


@dataclass
class Outside:
    """What survives a process. *outages* has the names of models whose last request fails once."""

    responses: int = 0
    outages: list[str] = field(default_factory=list[str])
    paid: set[str] = field(default_factory=set[str])
    ids: set[str | None] = field(default_factory=set[str | None])

    def reset(self) -> None:
        vars(self).update(vars(Outside()))


OUTSIDE = Outside()


def calling(name: str, tool: Callable[..., Any], calls: int = 2) -> Agent[Any, str]:
    """Return an agent that calls a tool concurrently, and then answers. A response takes 10 s."""

    async def respond(messages: list[ModelMessage], _: object) -> ModelResponse:
        await asyncio.sleep(10)
        is_last = len(messages) > 1
        if is_last and name in OUTSIDE.outages:
            OUTSIDE.outages.remove(name)
            raise ConnectionError("the model is down")
        OUTSIDE.responses += 1
        usage = RequestUsage(input_tokens=100)
        if is_last:
            return ModelResponse([TextPart("done")], usage=usage)
        parts = [ToolCallPart(tool.__name__, {}, f"call_{number}") for number in range(calls)]
        return ModelResponse(parts, usage=usage)

    return Agent[Any, str](FunctionModel(respond), tools=[tool])


async def pay(ctx: RunContext[Any]) -> str:
    OUTSIDE.paid.add(step_key())
    OUTSIDE.ids |= {ctx.run_id, ctx.conversation_id}
    return "paid"


class Inner(PydanticAgent[str, str]):
    agent = calling("inner", pay, calls=1)

    @override
    async def execute(self, input: str, /) -> str:
        return (await self.run(input, usage=self.deps)).output


async def plain_agent(ctx: RunContext[Any]) -> str:
    return (await Inner.agent.run("go", usage=ctx.usage)).output


async def subtask(ctx: RunContext[Any]) -> str:
    await ctx.deps.context.ask(partial(Inner, deps=ctx.usage), Task("go"))
    return "done"


class Outer(PydanticAgent[str, Any]):
    theirs: ClassVar[Agent[Any, str]]
    body: ClassVar[Callable[[Outer], Awaitable[object]]]
    retries = 3

    def __init__(self) -> None:
        super().__init__(self.theirs, deps=self)

    @override
    async def execute(self, input: str, /) -> object:
        return await Outer.body(self)


TASK = agent(Outer).to_program("go")
main = as_main(TASK)


@pytest.fixture(autouse=True)
def _reset(monkeypatch: pytest.MonkeyPatch) -> None:
    OUTSIDE.reset()
    monkeypatch.setattr(Outer, "streams", None)
    monkeypatch.setattr(Outer, "retries", 3)


def deploy(theirs: Agent[Any, str], **options: Any) -> None:
    async def body(ours: Outer) -> object:
        usage = (await ours.run("go", **options)).usage
        return usage.requests, usage.input_tokens, usage.tool_calls

    Outer.theirs = theirs
    Outer.body = body


# ---------------------------------------------------------------- usage


@pytest.mark.parametrize("is_kept", [True, False], ids=["one counter", "new counters"])
@pytest.mark.parametrize("how", ["retries", "restart"])
@pytest.mark.parametrize("tool", [pay, plain_agent, subtask])
@simulated
async def test_each_response_is_counted_once(
    tool: Callable[..., Any], how: str, is_kept: bool
) -> None:
    OUTSIDE.reset()
    responses = 2 if tool is pay else 6
    limits = UsageLimits(request_limit=responses, input_tokens_limit=100 * responses)
    deploy(calling("outer", tool), usage=RunUsage() if is_kept else None, usage_limits=limits)
    if how == "retries":
        OUTSIDE.outages = ["outer", "outer"]
    else:
        await life(TASK, 15 if tool is pay else 35)
        await life(TASK, 5)
    assert await life(TASK) == (responses, 100 * responses, 2 if tool is pay else 4)
    assert OUTSIDE.responses == responses
    assert len(OUTSIDE.paid) == 2


@pytest.mark.parametrize(("tool", "responses"), [(plain_agent, 6), (subtask, 4)])
@simulated
async def test_the_responses_in_a_failed_tool_are_counted_once(
    tool: Callable[..., Any], responses: int
) -> None:
    OUTSIDE.reset()
    spent = RunUsage()
    deploy(calling("outer", tool, calls=1), usage=spent)
    OUTSIDE.outages = ["inner", "inner", "outer"]
    await life(TASK)
    assert OUTSIDE.responses == responses
    assert spent.input_tokens == 100 * responses


class Middle(Inner):
    agent = calling("middle", plain_agent, calls=1)


@simulated
async def test_a_skipped_tool_counts_the_agents_in_the_tools_of_its_subtask() -> None:
    OUTSIDE.reset()

    async def ask_middle(ctx: RunContext[Any]) -> str:
        await ctx.deps.context.ask(partial(Middle, deps=ctx.usage), Task("go"))
        return "done"

    deploy(calling("outer", ask_middle, calls=1))
    OUTSIDE.outages = ["middle", "outer"]
    assert await life(TASK) == (6, 600, 3)


@simulated
async def test_the_responses_of_a_rejected_result_stay_counted() -> None:
    OUTSIDE.reset()
    spent = RunUsage()
    deploy(calling("outer", pay), usage=spent)
    await life(agent(Outer).filter(lambda _: OUTSIDE.responses == 6).retry(2).to_program("go"))
    assert spent.input_tokens == 600


def test_no_crash_lets_an_agent_in_a_tool_pay_or_count_twice() -> None:
    spent = RunUsage()
    deploy(calling("outer", subtask, calls=1), usage=spent)

    def setup() -> None:
        OUTSIDE.reset()
        vars(spent).clear()
        vars(spent).update(vars(RunUsage()))

    def check() -> None:
        assert len(OUTSIDE.paid) == 1
        assert len(OUTSIDE.ids) == 2  # of the run and of the conversation
        assert spent.input_tokens == 400

    assert crash_sweep(main(), check, setup=setup, max_downtime=0, cancel=False).ok


# ---------------------------------------------------------------- tokens


async def write_slowly(messages: list[ModelMessage], _: object) -> AsyncIterator[Any]:
    if OUTSIDE.outages:
        yield OUTSIDE.outages.pop()
        await asyncio.sleep(1)
        raise ConnectionError("the stream was cut off")
    if len(messages) == 1:
        yield {0: DeltaToolCall("pay", "{}", tool_call_id="call_0")}
        return
    for word in ("one", "two"):
        yield word
        await asyncio.sleep(30)


WRITER = Agent[Any, str](FunctionModel(stream_function=write_slowly), tools=[pay])


@simulated
async def test_the_log_has_the_tokens_and_tool_calls_of_the_last_attempt() -> None:
    OUTSIDE.reset()

    async def leave_at_once(_context: object, _events: object) -> None:
        pass

    deploy(WRITER, event_stream_handler=leave_at_once)
    Outer.streams = True
    OUTSIDE.outages = ["cut", "off"]
    shown: dict[str, list[object]] = {}
    async with process(main) as durable:
        await durable.start(main(), id="r")
        async for entry in durable.read_progress("r"):
            if entry.is_first:
                shown[entry.key] = []
            shown[entry.key].append(entry.value["data"])
    assert list(shown.values()) == [[""], [{"tool": "pay", "args": {}}], ["one", "two"]]


@simulated
async def test_the_text_of_a_broken_stream_is_cleared_if_another_request_follows() -> None:
    OUTSIDE.reset()

    async def with_fallbacks(ours: Outer) -> None:
        for _ in range(3):
            with suppress(ConnectionError):
                await ours.run("go")

    Outer.theirs = WRITER
    Outer.body = with_fallbacks
    Outer.streams = True
    OUTSIDE.outages = ["cut", "off"]
    shown: dict[str, str] = {}
    async with process(main) as durable:
        await durable.start(main(), id="r")
        async for entry in durable.read_progress("r"):
            if entry.is_first:
                shown[entry.key] = ""
            if entry.value["type"] == "task_chunk":
                shown[entry.key] += entry.value["data"]
    assert "".join(shown.values()) == "onetwo"


@pytest.mark.parametrize("streams", [None, True])
@simulated
async def test_the_handler_of_a_run_gets_each_event_once_and_at_once(streams: bool | None) -> None:
    OUTSIDE.reset()
    now = asyncio.get_running_loop().time
    began = now()
    starts: list[int] = []
    kinds: list[str] = []

    async def on_events(_context: object, events: AsyncIterable[Any]) -> None:
        async for event in events:
            kinds.append(event.event_kind)
            if isinstance(event, PartStartEvent):
                starts.append(round(now() - began))

    deploy(WRITER, event_stream_handler=on_events)
    Outer.streams = streams
    await life(TASK)
    assert starts == [0, 0]
    assert kinds.count("function_tool_call") == 1


# ---------------------------------------------------------------- hooks


@simulated
async def test_the_deadline_of_a_run_outlasts_a_restart_but_not_a_resume() -> None:
    OUTSIDE.reset()

    class SlowStart(AbstractCapability[Any]):
        @override
        async def before_run(self, ctx: RunContext[Any]) -> None:
            await asyncio.sleep(20)

    deploy(calling("outer", pay), timeout=60, capabilities=[SlowStart()])
    Outer.retries = None
    await life(TASK, 35)
    await asyncio.sleep(15)  # the deadline comes before the repetition has reached its tool calls
    async with process(main) as durable:
        with pytest.raises(RunStuck) as stuck:
            await durable.result("r")
        assert "has raised RunTimedOut" in str(stuck.value)
        await durable.resume("r")
        assert await durable.result("r") == (2, 200, 2)


@simulated
async def test_a_repetition_skips_a_wait_and_has_the_same_workspace_token() -> None:
    OUTSIDE.reset()
    tokens: set[str] = set()

    class Waiting(AbstractCapability[Any]):
        @override
        async def before_run(self, ctx: RunContext[Any]) -> None:
            durability: Any = CheckpointDurability.from_run_context(ctx)
            await durability.durable_sleep(1000)
            tokens.add(await durability._replay_stable_token(ctx))
            tokens.add(await durability._replay_stable_token(ctx))

    deploy(calling("outer", pay), capabilities=[Waiting()])
    OUTSIDE.outages = ["outer", "outer"]
    assert await life(TASK, 1100) == (2, 200, 2)
    assert len(tokens) == 2


LEFT_TO_THE_BASE_CLASS = {
    "only the workflow waits for signals; the default refuses the wait": "external_event_waiter",
    "a step reads the real clock, and only the start of a run is stored": "get_run_clock",
    "a run inside a checkpoint of the user stores its own calls too": "in_durable_unit",
    "checkpoints are known by name and arguments, and not by the order of their starts": """
        before_node_run can_scope_concurrent_units dispatch_concurrent_unit isolates_tool_calls
        next_concurrent_unit_key prepare_output_tools prepare_tools wrap_tool_execute
    """,
    "the base class implements it for all engines": """
        agent before_model_request before_run default_model_id durable_container_noun
        durable_unit_noun durable_unit_plural engine_name for_agent from_agent from_run_context
        get_ordering get_serialization_name has_wrap_run_event_stream prepare_model_request
        register_model resolve_model_id wrap_model_request wrap_run_event_stream
    """,
    "it is a hook of ordinary capabilities, which an engine does not need": """
        after_run before_tool_validate compact_history durable_traits durable_unsupported_reason
        for_run get_state get_wrapper_model on_activate on_deactivate on_model_request_error
        on_run_error process_history resolve_model_settings
    """,
}


def hooks_for_engines() -> set[str]:
    """List what pydantic-ai's own engines override, and what its docstrings offer to engines."""
    overridden = {
        name
        for module in Path(durable_exec.__file__).parent.glob("*/_durability.py")
        for name in re.findall(r"(?m)^    (?:async )?def (\w+)", module.read_text("utf-8"))
    }
    base = durable_exec.BaseDurabilityCapability
    hooks: set[str] = set()
    for name in dir(base):
        member = getattr(base, name, None)
        is_offered = re.search(r"(?i)durable|replay|engine", getdoc(member) or "")
        is_public = not name.startswith("_")
        if is_public and (name in overridden or is_offered or name in vars(base)):
            hooks.add(name)
    return hooks


def test_each_hook_for_engines_is_implemented_or_has_a_reason() -> None:
    ours = [cls for cls in CheckpointDurability.__mro__ if cls.__module__.startswith("effactor")]
    implemented = {name for cls in ours for name in vars(cls)}
    explained = {name for names in LEFT_TO_THE_BASE_CLASS.values() for name in names.split()}
    assert hooks_for_engines() - implemented - explained == set()


def test_the_backend_has_no_hook_that_we_do_not_know() -> None:
    public = {name for name in dir(durable_exec.CallableOperationBackend) if name[0] != "_"}
    assert public == {
        "bind",
        "config_for_tool",
        "execute",
        "execution_attempt",
        "parameter_transports",
        "registrations",
    }
