"""`PydanticAgent` in a durable run that is suspended in its last request, and resumed."""

import asyncio
import json
import sqlite3
import sys
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator
from contextlib import closing, suppress
from dataclasses import dataclass, field
from importlib import import_module
from pathlib import Path
from typing import Any, ClassVar, NamedTuple, override
from uuid import UUID, uuid4

import pytest
from durable.every_engine import on_every_engine
from endpoints import served
from lives import DAY, Engine, as_main, let_fail, process, simulated
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from pydantic import BaseModel, Field
from pydantic_ai import (
    AbstractToolset,
    Agent,
    BinaryContent,
    DeferredToolRequests,
    DeferredToolResults,
    FunctionToolset,
    ModelMessage,
    ModelMessagesTypeAdapter,
    ModelResponse,
    ModelRetry,
    RunContext,
    TextPart,
    Tool,
    ToolCallPart,
    ToolOutput,
    UsageLimits,
    exceptions,
)
from pydantic_ai.capabilities import (
    AbstractCapability,
    HandleDeferredToolCalls,
    Instrumentation,
    ModelFallback,
)
from pydantic_ai.models.fallback import FallbackModel
from pydantic_ai.models.function import AgentInfo, DeltaToolCall, FunctionModel
from pydantic_ai.models.instrumented import InstrumentationSettings
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider
from waiting import until

from effactor import (
    ActorSystem,
    SendOptions,
    free_ask,
    free_call,
    free_wait_for_signal,
    pool,
    virtual,
)
from effactor.agents import AgentActor, AgentSystem, PydanticAgent, StreamEvent, Task
from effactor.durable import Durable
from effactor.errors import RunStuck
from effactor.flow import agent
from effactor.interpreters import explore
from effactor.programs import checkpoint, step_key
from effactor.testing import crash_sweep

pytestmark = pytest.mark.process


@dataclass
class Provider:
    """What survives a process.

    Attributes:
        calls: Each finished call of a model or tool.
        paid: The invoice of each key.
        chunks: What subscribers would get.
        hangs: Whether the last request of an agent never ends.
        is_hanging: Whether such a request has begun.
    """

    calls: list[str] = field(default_factory=list[str])
    paid: dict[str, int] = field(default_factory=dict[str, int])
    chunks: list[object] = field(default_factory=list[object])
    hangs: bool = False
    is_hanging: bool = False

    def reset(self) -> None:
        vars(self).update(vars(Provider()))


PROVIDER = Provider()


@pytest.fixture(autouse=True)
def _reset(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    PROVIDER.reset()
    monkeypatch.chdir(tmp_path)


def scripted(*rounds: list[object], tool: str = "pay") -> FunctionModel:
    """Return a model that calls a tool for the invoices of each round, then lists the returns."""

    async def respond(messages: list[ModelMessage], _: object) -> ModelResponse:
        number = sum(isinstance(message, ModelResponse) for message in messages)
        if number == len(rounds) and PROVIDER.hangs:
            PROVIDER.is_hanging = True
            await asyncio.sleep(DAY)
        PROVIDER.calls.append(f"model {number}")
        if number < len(rounds):
            calls = [ToolCallPart(tool, {"invoice": invoice}) for invoice in rounds[number]]
            return ModelResponse([TextPart(f"round {number}"), *calls])
        parts = [part for message in messages for part in message.parts]
        returns = [part.model_response_str() for part in parts if part.part_kind == "tool-return"]
        return ModelResponse([TextPart(f"[{', '.join(returns)}]")])

    async def stream(messages: list[ModelMessage], info: object) -> AsyncGenerator[Any]:
        response = await respond(messages, info)
        yield response.text
        for index, call in enumerate(response.tool_calls):
            yield {index: DeltaToolCall(call.tool_name, json.dumps(call.args))}

    return FunctionModel(respond, stream_function=stream)


def failing(error: Exception) -> FunctionModel:
    async def respond(_messages: object, _info: object) -> ModelResponse:
        PROVIDER.calls.append("failure")
        raise error

    async def stream(messages: object, info: object) -> AsyncGenerator[Any]:
        yield (await respond(messages, info)).text

    return FunctionModel(respond, stream_function=stream)


async def pay(invoice: int) -> str:
    await asyncio.sleep(0.002 / invoice)
    return pay_in_a_thread(invoice)


def pay_in_a_thread(invoice: int) -> str:
    PROVIDER.calls.append(f"pay {invoice}")
    PROVIDER.paid[step_key()] = invoice
    return f"paid {invoice}"


class Order(BaseModel):
    invoice: int
    id: UUID = Field(default_factory=uuid4)


async def order(order: Order) -> str:
    return await pay(order.invoice)


async def picky(invoice: int) -> str:
    if await pay(invoice) == "paid 1":
        raise ModelRetry("take the next")
    return "paid"


async def scan(invoice: int) -> list[object]:
    return [await pay(invoice), BinaryContent(b"\xff" * 2_000_000, media_type="image/png")]


class OwnToolset(AbstractToolset[Any]):
    """Of no kind that pydantic-ai knows."""

    inner = FunctionToolset[Any]([pay])

    @property
    @override
    def id(self) -> None:
        return None

    @override
    async def get_tools(self, ctx: RunContext[Any]) -> Any:
        return await self.inner.get_tools(ctx)

    @override
    async def call_tool(self, name: str, tool_args: Any, ctx: RunContext[Any], tool: Any) -> Any:
        return await self.inner.call_tool(name, tool_args, ctx, tool)


def from_function(tool: Callable[..., object]) -> Callable[[object], FunctionToolset[Any]]:
    return lambda _: FunctionToolset[Any]([tool])


class Scripted(PydanticAgent[str, object]):
    """Does what the test says."""

    theirs: ClassVar[Agent[Any, Any]]
    body: ClassVar[Callable[[Scripted], Awaitable[object]]]

    def __init__(self) -> None:
        super().__init__(self.theirs)

    @override
    async def execute(self, input: str, /) -> object:
        return await Scripted.body(self)

    @override
    async def emit_chunk(self, chunk: object) -> None:
        PROVIDER.chunks.append(chunk)


main = as_main(agent(Scripted).to_program("go"))


@pytest.fixture(autouse=True)
def _restore_settings(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Scripted, "streams", None)
    monkeypatch.setattr(Scripted, "retries", None)


def deploy(theirs: Agent[Any, Any], prompt: str = "Pay.", **options: Any) -> None:
    async def body(ours: Scripted) -> object:
        result = await ours.run(prompt, **options)
        return result.output, result.usage.requests, result.usage.tool_calls

    Scripted.theirs = theirs
    Scripted.body = body


async def suspend() -> None:
    PROVIDER.hangs = True
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await until(lambda: PROVIDER.is_hanging)
    PROVIDER.hangs = False


async def finish() -> Any:
    async with process(main) as durable:
        return await durable.run(main(), id="r")


async def finish_or_fail() -> Any:
    async with process(main) as durable:
        return await let_fail(durable, main())


def names_of_checkpoints() -> list[str]:
    with closing(sqlite3.connect("shop.db")) as database:
        rows = database.execute("SELECT name FROM checkpoints ORDER BY at, n")
        return [name for [name] in rows]


class Feature(NamedTuple):
    """The arguments of `Agent`, and those of `run`."""

    of_agent: dict[str, Any]
    of_run: dict[str, Any] = {}  # noqa: RUF012 - it is only read


TWO = scripted([1], [2])
DOWN = failing(exceptions.ModelHTTPError(503, "down"))
FEATURES = {
    "parallel calls": Feature({"model": scripted([1, 2, 3]), "tools": [pay]}),
    "equal calls in threads": Feature(
        {"model": scripted([1, 1], [1], tool="pay_in_a_thread"), "tools": [pay_in_a_thread]}
    ),
    "a random default": Feature({"model": scripted([1], [2], tool="order"), "tools": [order]}),
    "ModelRetry": Feature({"model": scripted([1], [2], tool="picky"), "tools": [picky]}),
    "invalid arguments": Feature({"model": scripted(["one"], [1]), "tools": [pay]}),
    "a result of 2 MB": Feature({"model": scripted([1], tool="scan"), "tools": [scan]}),
    "a toolset of one's own": Feature({"model": TWO, "toolsets": [OwnToolset()]}),
    "toolsets from functions": Feature(
        {"model": TWO, "toolsets": [from_function(scan), from_function(pay)]}
    ),
    "all given to run": Feature({}, {"model": TWO, "toolsets": [FunctionToolset[Any]([pay])]}),
    "FallbackModel": Feature({"model": FallbackModel(DOWN, TWO), "tools": [pay]}),
    "ModelFallback": Feature({"model": DOWN, "tools": [pay], "capabilities": [ModelFallback(TWO)]}),
}


@pytest.mark.parametrize("streams", [False, True], ids=["whole", "streamed"])
@pytest.mark.parametrize("name", FEATURES)
async def test_a_resumed_agent_has_the_result_and_the_calls_of_one_that_is_not_durable(
    name: str, streams: bool
) -> None:
    deploy(Agent(**FEATURES[name].of_agent), **FEATURES[name].of_run)
    Scripted.streams = streams
    async with ActorSystem() as system:
        expected = await system.run_free(main())
    plain = Provider(**vars(PROVIDER))
    PROVIDER.reset()

    await suspend()
    assert await finish() == expected
    # The last request has failed at the first model before it was suspended at the second.
    again = ["failure"] if name == "FallbackModel" else []
    assert sorted(PROVIDER.calls) == sorted([*plain.calls, *again])
    assert sorted(PROVIDER.paid.values()) == sorted(plain.paid.values())
    assert PROVIDER.chunks == plain.chunks
    assert bool(PROVIDER.chunks) == streams


@pytest.mark.parametrize("streamed_first", [False, True])
async def test_a_deployment_may_change_prompt_instructions_model_toolset_and_streaming(
    streamed_first: bool,
) -> None:
    deploy(Agent(FallbackModel(TWO, DOWN), tools=[pay], output_type=[str, Order]))
    Scripted.streams = streamed_first
    await suspend()
    toolset = FunctionToolset[Any]([pay], id="bank")
    deploy(Agent(scripted([8], [9]), instructions="Be brief.", toolsets=[toolset]), "Pay, please.")
    Scripted.streams = not streamed_first
    assert await finish() == ("[paid 1, paid 2]", 3, 2)
    assert PROVIDER.calls == ["model 0", "pay 1", "model 1", "pay 2", "model 2"]


def needing_approval(model: FunctionModel = TWO) -> Agent[Any, Any]:
    tool = Tool(pay, requires_approval=True)
    return Agent(model, tools=[tool], output_type=[str, DeferredToolRequests])


def deploy_with_a_reviewer_in_the_step() -> None:
    async def body(ours: Scripted) -> object:
        result: Any = await ours.run("Pay.")
        approvals = result.output.build_results(approve_all=True)
        history = result.all_messages()
        await ours.run(None, message_history=history, deferred_tool_results=approvals)
        return None

    deploy(needing_approval())
    Scripted.body = body


def deploy_with_an_approving_toolset() -> None:
    toolset = FunctionToolset[Any]([pay]).approval_required()
    deploy(Agent(TWO, toolsets=[toolset], output_type=[str, DeferredToolRequests]))


def deploy_with_another_name() -> None:
    model = scripted([1], [2], [1], tool="transfer")
    deploy(Agent(model, tools=[Tool(pay, name="transfer")], retries=5))


def deploy_with_another_parameter() -> None:
    async def pay_from(invoice: int, account: str) -> str:
        return await pay(invoice) + account

    deploy(Agent(TWO, tools=[Tool(pay_from, name="pay")], retries=5))


def deploy_without_a_run() -> None:
    Scripted.body = lambda _: asyncio.sleep(0)


PASSING_BY: dict[str, Callable[[], None]] = {
    "requires_approval": lambda: deploy(needing_approval()),
    "a reviewer in the step": deploy_with_a_reviewer_in_the_step,
    "an approving toolset": deploy_with_an_approving_toolset,
    "an exception": lambda: deploy(Agent(TWO, tools=[Tool(pay, requires_approval=True)])),
    "another name": deploy_with_another_name,
    "another parameter": deploy_with_another_parameter,
    "no run": deploy_without_a_run,
}


@pytest.mark.parametrize("change", PASSING_BY)
async def test_an_agent_that_passes_by_its_tool_calls_is_stuck_until_a_rollback(
    change: str,
) -> None:
    deploy(Agent(TWO, tools=[pay]))
    await suspend()
    PASSING_BY[change]()
    with pytest.raises(RunStuck, match=r"not reached 2 of the tool calls .*\['tool pay'\]"):
        await finish()
    deploy(Agent(TWO, tools=[pay]))
    assert await finish() == ("[paid 1, paid 2]", 3, 2)
    assert PROVIDER.calls == ["model 0", "pay 1", "model 1", "pay 2", "model 2"]


async def pay_and_hang(invoice: int) -> str:
    receipt = await pay(invoice)
    if PROVIDER.hangs:
        PROVIDER.is_hanging = True
        await asyncio.sleep(DAY)
    return receipt


@on_every_engine
async def test_a_tool_call_that_was_in_flight_must_be_reached_too(engine: Engine) -> None:
    original = Agent(scripted([1]), tools=[Tool(pay_and_hang, name="pay")])
    PROVIDER.reset()
    PROVIDER.hangs = True
    deploy(original)
    async with engine.process(main) as durable:
        await durable.start(main(), id=engine.id)
        await until(lambda: PROVIDER.is_hanging)
    PROVIDER.hangs = False

    deploy(needing_approval())
    with pytest.raises(RunStuck, match="not reached 1 of the tool calls"):
        await engine.finish(main)

    deploy(original)
    async with engine.process(main) as durable:

        async def has_succeeded() -> bool:
            return (await durable.status(engine.id)).state == "succeeded"

        await until(has_succeeded)
    assert list(PROVIDER.paid.values()) == [1]


async def test_a_retry_may_come_to_the_tool_calls_that_its_first_attempt_has_not() -> None:
    failures = [ConnectionError()]

    def instructions() -> str:
        if failures:
            raise failures.pop()
        return "Be brief."

    deploy(Agent(TWO, tools=[pay]))
    await suspend()
    deploy(Agent(TWO, tools=[pay], instructions=instructions))
    Scripted.retries = 1
    assert await finish() == ("[paid 1, paid 2]", 3, 2)


async def test_the_tool_calls_in_a_skipped_checkpoint_need_not_be_reached() -> None:
    async def pay_all(ours: Scripted) -> object:
        return (await ours.run("Pay.")).output

    async def body(ours: Scripted) -> object:
        hangs = PROVIDER.hangs
        PROVIDER.hangs = False
        output = await checkpoint("pay all", lambda: pay_all(ours))
        PROVIDER.hangs = hangs
        await ours.run("Say goodbye.", model=scripted())
        return output

    deploy(Agent(TWO, tools=[pay]))
    Scripted.body = body
    await suspend()
    assert await finish() == "[paid 1, paid 2]"


async def test_a_run_may_ask_the_model_before_another_has_come_to_its_tool_calls() -> None:
    async def body(ours: Scripted) -> object:
        if not PROVIDER.hangs:
            await asyncio.create_task(ours.run("Say hello.", model=scripted()))
        return (await asyncio.create_task(ours.run("Pay."))).output

    deploy(Agent(TWO, tools=[pay]))
    Scripted.body = body
    await suspend()
    assert await finish() == "[paid 1, paid 2]"


async def test_a_run_with_another_prompt_is_stuck_before_it_calls_a_tool_again() -> None:
    async def body(ours: Scripted) -> object:
        prompt = "Pay." if PROVIDER.hangs else "Pay now."
        return (await asyncio.create_task(ours.run(prompt))).output

    deploy(Agent(TWO, tools=[pay]))
    Scripted.body = body
    await suspend()
    async with process(main) as durable:
        with pytest.raises(RunStuck, match="has not reached an earlier run"):
            await durable.result("r")
        assert list(PROVIDER.paid.values()) == [1, 2]
        await durable.resume("r")
        assert await durable.result("r") == "[paid 1, paid 2]"


async def test_a_new_run_may_call_a_tool_while_another_has_yet_to_begin() -> None:
    async def after_the_first_response(ours: Scripted) -> object:
        await until(lambda: PROVIDER.hangs or PROVIDER.calls.count("model 0") == 2)
        return (await ours.run("Pay.")).output

    async def body(ours: Scripted) -> object:
        new_runs = [] if PROVIDER.hangs else [ours.run("Pay 3.", model=scripted([3]))]
        return (await asyncio.gather(after_the_first_response(ours), *new_runs))[0]

    deploy(Agent(TWO, tools=[pay]))
    Scripted.body = body
    await suspend()
    assert await finish() == "[paid 1, paid 2]"
    assert list(PROVIDER.paid.values()) == [1, 2, 3]


async def test_a_new_run_is_not_stopped_while_an_earlier_run_waits_for_its_semaphore() -> None:
    async def body(ours: Scripted) -> object:
        turn = asyncio.Semaphore(1)

        async def in_turn(prompt: str, **options: Any) -> object:
            async with turn:
                return (await ours.run(prompt, **options)).output

        runs = [in_turn("Pay."), in_turn("Pay 3.", model=scripted([3]))]
        order = 1 if PROVIDER.hangs else -1
        return (await asyncio.gather(*runs[::order]))[::order][0]

    deploy(Agent(TWO, tools=[pay]))
    Scripted.body = body
    await suspend()
    assert await finish() == "[paid 1, paid 2]"
    assert list(PROVIDER.paid.values()) == [1, 2, 3]


async def test_an_unsuitable_release_makes_a_run_stuck_until_it_is_replaced(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    deploy(Agent(TWO, tools=[pay]))
    Scripted.retries = 1
    with monkeypatch.context() as unsuitable:
        unsuitable.delattr("pydantic_ai.durable_exec.BaseDurabilityCapability._bind_models")
        with pytest.raises(RunStuck, match=r"differ in pydantic-ai-slim .*_bind_models is missing"):
            await finish()
    assert PROVIDER.calls == []
    assert await finish() == ("[paid 1, paid 2]", 3, 2)


async def test_names_and_keys_are_a_file_format() -> None:
    def validate(_ctx: RunContext[Any], invoice: int) -> None:
        assert invoice == 1

    validated = FunctionToolset[Any]([Tool(pay, args_validator=validate)], id="bank")
    toolsets: list[Any] = [from_function(scan), from_function(order), validated]
    deploy(Agent(scripted([1]), toolsets=toolsets))
    await finish()
    listings = ["list tools of toolset 1", "list tools of toolset 2"]
    names = [*listings, "model", "validate pay", "begin tool pay", "tool pay", *listings, "model"]
    assert sorted(names_of_checkpoints()) == sorted(names)

    deploy(Agent(scripted([1]), tools=[pay]))
    PROVIDER.reset()
    async with ActorSystem() as system:
        await system.run_free(free_ask(Scripted, Task("go"), options=SendOptions(id="one")))
    assert list(PROVIDER.paid) == ["one/a1a082299c0b89e1"]


async def test_runs_in_one_task_are_known_by_number_and_concurrent_ones_by_prompt() -> None:
    async def run_for(ours: Scripted, invoice: int) -> object:
        return (await ours.run(f"Pay {invoice}.", model=scripted([invoice]))).output

    async def body(ours: Scripted) -> object:
        hangs = PROVIDER.hangs
        PROVIDER.hangs = False
        await ours.run("Pay.")
        await ours.run("Pay.")
        invoices = (1, 2) if hangs else (2, 1)
        outputs = await asyncio.gather(*(run_for(ours, invoice) for invoice in invoices))
        PROVIDER.hangs = hangs
        await ours.run("Pay.", model=scripted())
        return outputs

    deploy(Agent(scripted([7]), tools=[pay]))
    Scripted.body = body
    await suspend()
    assert await finish() == ["[paid 2]", "[paid 1]"]
    assert sorted(PROVIDER.paid.values()) == [1, 2, 7, 7]


async def test_each_tool_call_has_a_key_also_if_nothing_is_stored() -> None:
    deploy(Agent(scripted([1, 1], [2]), tools=[pay]))
    async with ActorSystem() as system:
        for _ in range(2):
            await system.run_free(free_ask(Scripted, Task("go"), options=SendOptions(id="one")))
    assert PROVIDER.calls.count("pay 1") == 4
    assert sorted(PROVIDER.paid.values()) == [1, 1, 2]


async def test_the_hooks_around_a_tool_call_have_its_key() -> None:
    keys: set[str] = set()

    class Audit(AbstractCapability[Any]):
        @override
        async def wrap_tool_execute(self, ctx: RunContext[Any], **call: Any) -> Any:
            keys.add(step_key())
            return await call["handler"](call["args"])

    deploy(Agent(TWO, tools=[pay]), capabilities=[Audit()])
    await finish()
    assert len(keys) == 2


async def test_a_skipped_tool_call_is_not_reported_again() -> None:
    progress: list[object] = []

    async def body(ours: Scripted) -> object:
        await ours.run("Pay.")
        PROVIDER.calls.append("end")
        if PROVIDER.calls.count("end") == 1:
            raise ConnectionError
        return None

    async def follow() -> None:
        clerk = await system.spawn(Scripted, "clerk")
        items = clerk.ask_stream(Task("go"), options=SendOptions(id=step_key()))
        events = [item.event async for item in items if isinstance(item, StreamEvent)]
        progress.extend(event.data for event in events if event.type == "task_progress")

    deploy(Agent(scripted([1]), tools=[pay]))
    Scripted.body = body
    Scripted.retries = 1
    following = as_main(free_call(follow))
    async with ActorSystem() as system, Durable(system, "shop.db", [following]) as durable:
        await durable.run(following(), id="r")
    assert progress == [{"tool": "pay", "args": {"invoice": 1}}]


async def test_a_tool_that_is_not_durable_is_repeated_with_its_key() -> None:
    deploy(Agent(TWO, tools=[Tool(pay, durable=False)]))
    await suspend()
    await finish()
    assert PROVIDER.calls.count("pay 1") == 2
    assert list(PROVIDER.paid.values()) == [1, 2]


async def test_a_tool_that_is_not_durable_and_now_needs_approval_makes_the_run_stuck() -> None:
    deploy(Agent(TWO, tools=[Tool(pay, durable=False)]))
    await suspend()
    tool = Tool(pay, durable=False, requires_approval=True)
    deploy(Agent(TWO, tools=[tool], output_type=[str, DeferredToolRequests]))
    with pytest.raises(RunStuck, match="not reached 2 of the tool calls"):
        await finish()


async def test_a_call_in_flight_that_now_asks_for_approval_keeps_its_key_in_a_later_step() -> None:
    async def pay_if_approved(context: RunContext[Any], invoice: int) -> str:
        if not PROVIDER.hangs and not context.tool_call_approved:
            raise exceptions.ApprovalRequired
        return await pay_and_hang(invoice)

    results: list[Any] = []

    async def body(ours: Scripted) -> object:
        if not results:
            results.append(await ours.run("Pay."))
            return None
        history = ModelMessagesTypeAdapter.validate_json(results[0].all_messages_json())
        approvals = results[0].output.build_results(approve_all=True)
        return (
            await ours.run(None, message_history=history, deferred_tool_results=approvals)
        ).output

    tool = Tool(pay_if_approved, name="pay")
    deploy(Agent(scripted([1]), tools=[tool], output_type=[str, DeferredToolRequests]))
    Scripted.body = body
    two_tasks = as_main(agent(Scripted).to_program("go").then(agent(Scripted).to_program("on")))
    PROVIDER.hangs = True
    async with process(two_tasks) as durable:
        await durable.start(two_tasks(), id="r")
        await until(lambda: PROVIDER.is_hanging)
    PROVIDER.hangs = False
    async with process(two_tasks) as durable:
        assert await durable.result("r") == "[paid 1]"
    assert PROVIDER.calls.count("pay 1") == 2
    assert len(PROVIDER.paid) == 1


async def test_each_call_of_an_output_function_has_a_key_that_a_repetition_keeps() -> None:
    async def pay_and_continue(invoice: int) -> str:
        raise ModelRetry(await pay(invoice))

    deploy(Agent(TWO, output_type=[str, ToolOutput(pay_and_continue, name="pay")], retries=2))
    await suspend()
    await finish()
    assert list(PROVIDER.paid.values()) == [1, 2]


def cutting_off(model: FunctionModel, number: int) -> FunctionModel:
    """Return a model whose response of this number reaches the limit of tokens."""

    async def respond(messages: list[ModelMessage], info: AgentInfo) -> ModelResponse:
        response = await model.request(messages, None, info.model_request_parameters)
        if len(messages) // 2 == number:
            response.finish_reason = "length"
        return response

    return FunctionModel(respond)


async def pay_and_raise(invoice: int) -> str:
    receipt = await pay(invoice)
    if PROVIDER.calls.count("pay 2") == 1:
        raise KeyError(invoice)
    return receipt


@pytest.mark.parametrize("how", ["resume", "retry"])
async def test_a_tool_that_has_raised_after_its_payment_is_repeated_with_its_key(how: str) -> None:
    deploy(Agent(TWO, tools=[Tool(pay_and_raise, name="pay")]))
    asking = agent(Scripted).to_program("go")
    version = as_main(asking.retry(1) if how == "retry" else asking)
    async with process(version) as durable:
        await durable.start(version(), id="r")
        if how == "resume":
            with pytest.raises(RunStuck, match="KeyError"):
                await durable.result("r")
            await durable.resume("r")
        await durable.result("r")
    assert PROVIDER.calls == ["model 0", "pay 1", "model 1", "pay 2", "pay 2", "model 2"]
    assert list(PROVIDER.paid.values()) == [1, 2]


async def test_a_resume_asks_again_for_a_last_response_that_was_cut_off() -> None:
    deploy(Agent(cutting_off(TWO, 2), tools=[pay]))
    with pytest.raises(RunStuck, match="limit of tokens"):
        await finish()
    deploy(Agent(TWO, tools=[pay]))
    async with process(main) as durable:
        await durable.resume("r")
        await durable.result("r")
    assert PROVIDER.calls == ["model 0", "pay 1", "model 1", "pay 2", "model 2", "model 2"]


async def test_a_response_that_was_cut_off_is_stored_before_its_tool_is_called() -> None:
    async def pay_and_fail_once(invoice: int) -> str:
        receipt = await pay(invoice)
        if PROVIDER.calls.count("pay 1") == 1:
            raise ConnectionError
        return receipt

    tool = Tool(pay_and_fail_once, name="pay", durable=False)
    deploy(Agent(cutting_off(scripted([1]), 0), tools=[tool]))
    Scripted.retries = 1
    await finish()
    assert PROVIDER.calls == ["model 0", "pay 1", "pay 1", "model 1"]


async def test_a_handler_of_approvals_cannot_wait_inside_of_a_step() -> None:
    def hand_on(_ctx: object, _requests: object, _token: str) -> None:
        PROVIDER.calls.append("asked")

    waiting = HandleDeferredToolCalls[Any](hand_on)
    deploy(Agent(TWO, tools=[Tool(pay, requires_approval=True)], capabilities=[waiting]))
    with pytest.raises(exceptions.UserError, match="does not support waiting"):
        await finish_or_fail()
    assert PROVIDER.calls == ["model 0"]


async def test_a_decision_from_a_checkpoint_stays() -> None:
    async def decide(_ctx: object, requests: DeferredToolRequests) -> DeferredToolResults:
        is_approved = await checkpoint("decide", lambda: PROVIDER.hangs)
        return requests.build_results(approve_all=is_approved)

    deciding = HandleDeferredToolCalls[Any](decide)
    deploy(Agent(TWO, tools=[Tool(pay, requires_approval=True)], capabilities=[deciding]))
    await suspend()
    assert await finish() == ("[paid 1, paid 2]", 3, 2)


async def test_concurrent_runs_that_only_their_options_tell_apart_are_refused() -> None:
    async def body(ours: Scripted) -> object:
        async def run_for(customer: str) -> object:
            return (await ours.run("Pay.", deps=customer)).output

        await run_for("ada")
        await run_for("bob")
        await asyncio.gather(run_for("ada"), run_for("ada"))
        await asyncio.gather(*(checkpoint(name, run_for, name) for name in ("ada", "bob")))
        outcomes = await asyncio.gather(run_for("ada"), run_for("bob"), return_exceptions=True)
        return [str(outcome) for outcome in outcomes]

    deploy(Agent(scripted()))
    Scripted.body = body
    first, second = await finish()
    assert first == "[]"
    assert "two concurrent runs have the same prompt but different options" in second


async def test_a_wait_for_a_signal_inside_of_a_step_is_refused() -> None:
    deploy(Agent(TWO))
    Scripted.body = lambda ours: ours.context.run_free(free_wait_for_signal("approved"))
    with pytest.raises(RunStuck, match="a step of a durable run waits for 'approved'"):
        async with asyncio.timeout(20):
            await finish()


class Payer(PydanticAgent[str, str]):
    agent = Agent(TWO, tools=[pay])


async def test_an_agent_that_a_tool_asks_with_its_key_resumes_too() -> None:
    async def delegate(ctx: RunContext[Scripted], invoice: int) -> str:
        PROVIDER.hangs = is_first
        same_id = SendOptions(id=step_key())
        return (await ctx.deps.context.ask(Payer, Task(str(invoice)), options=same_id)).output

    async def body(ours: Scripted) -> object:
        return (await ours.run("Pay.", deps=ours)).output

    deploy(Agent(scripted([7], tool="delegate"), deps_type=Scripted, tools=[delegate]))
    Scripted.body = body
    is_first = True
    await suspend()
    is_first = False
    assert await finish() == "[[paid 1, paid 2]]"
    assert list(PROVIDER.paid.values()) == [1, 2]


@pytest.mark.parametrize("kind", ["new", "virtual", "pooled"])
async def test_a_program_that_asks_again_with_the_same_id_pays_once(kind: str) -> None:
    async def body(ours: Scripted) -> object:
        output = (await ours.run("Pay.")).output
        PROVIDER.calls.append("end")
        if PROVIDER.calls.count("end") == 1:
            raise exceptions.ModelRateLimitError("small", "too fast")
        return output

    deploy(Agent(TWO, tools=[pay]))
    Scripted.body = body
    same_id = SendOptions(id="one")
    async with ActorSystem() as system:
        receivers: dict[str, Any] = {
            "new": Scripted,
            "virtual": virtual(Scripted, "clerk"),
            "pooled": await system.spawn(pool(Scripted, 2), "clerks"),
        }
        ask = free_ask(receivers[kind], Task("go"), options=same_id)
        asking_twice = as_main(ask.refine(exceptions.ModelRateLimitError).retry(1))
        async with Durable(system, "shop.db", [asking_twice]) as durable:
            await durable.run(asking_twice(), id="r")
    assert PROVIDER.calls == ["model 0", "pay 1", "model 1", "pay 2", "model 2", "end", "end"]


async def test_retries_continue_at_the_call_that_failed() -> None:
    async def pay_at_last(invoice: int) -> str:
        receipt = await pay(invoice)
        if invoice == 2 and PROVIDER.calls.count("pay 2") < 3:
            raise ConnectionError
        return receipt

    deploy(Agent(TWO, tools=[Tool(pay_at_last, name="pay")]))
    Scripted.retries = 2
    await finish()
    assert PROVIDER.calls == ["model 0", "pay 1", "model 1", *3 * ["pay 2"], "model 2"]
    assert list(PROVIDER.paid.values()) == [1, 2]


def http_error(status: int) -> Exception:
    return exceptions.ModelHTTPError(status, "small")


@pytest.mark.parametrize(
    ("error", "attempts"),
    [
        (http_error(401), 1),
        (http_error(408), 3),
        (http_error(429), 3),
        (exceptions.UserError("wrong use"), 1),
        (http_error(500), 3),
        (exceptions.ModelAuthenticationError("small", "wrong key"), 1),
        (exceptions.ModelQuotaExceededError("small", "no credit"), 1),
        (exceptions.FallbackExceptionGroup("all", [http_error(401), http_error(404)]), 1),
        (exceptions.FallbackExceptionGroup("all", [http_error(401), http_error(503)]), 3),
    ],
    ids=str,
)
async def test_retries_do_not_repeat_what_would_fail_again(error: Exception, attempts: int) -> None:
    deploy(Agent(failing(error)))
    Scripted.retries = 2
    with pytest.raises(type(error)):
        await finish_or_fail()
    assert len(PROVIDER.calls) == attempts


async def test_retries_do_not_spend_an_exceeded_limit_again() -> None:
    deploy(Agent(TWO, tools=[pay]), usage_limits=UsageLimits(request_limit=1))
    Scripted.retries = 2
    async with ActorSystem() as system:  # a durable run would skip the calls anyway
        with pytest.raises(exceptions.UsageLimitExceeded):
            await system.run_free(main())
    assert PROVIDER.calls == ["model 0", "pay 1"]


async def test_the_error_of_a_provider_keeps_its_class_and_its_fields() -> None:
    kind = "application/json\r\nRetry-After: 7"
    async with served("{}", status="429 Too Many Requests", kind=kind) as endpoint:
        provider = OpenAIProvider(base_url=endpoint.url, api_key="none")
        provider.client.max_retries = 0
        deploy(Agent(OpenAIChatModel("small", provider=provider)))
        async with Scripted.theirs:
            with suppress(exceptions.ModelHTTPError):
                await finish_or_fail()
    with pytest.raises(exceptions.ModelRateLimitError) as stored:
        await finish()
    assert isinstance(stored.value, exceptions.ModelHTTPError)
    assert (stored.value.status_code, stored.value.retry_after) == (429, 7)
    assert len(endpoint.requests) == 1


async def test_a_skipped_request_has_no_second_span() -> None:
    spans = InMemorySpanExporter()
    tracers = TracerProvider()
    tracers.add_span_processor(SimpleSpanProcessor(spans))
    tracing = Instrumentation(InstrumentationSettings(tracer_provider=tracers))
    deploy(Agent(TWO, tools=[pay], capabilities=[tracing]))
    await suspend()
    spans.clear()
    await finish()
    assert [span.name.split()[0] for span in spans.get_finished_spans()] == ["chat", "invoke_agent"]


@pytest.mark.campaign
def test_the_sweep_crashes_around_each_call_of_an_agent() -> None:
    deploy(Agent(scripted([2]), tools=[pay]))

    def each_is_paid_once() -> bool:
        return list(PROVIDER.paid.values()) == [2] and len(PROVIDER.calls) <= 4

    quick: dict[str, Any] = {"setup": PROVIDER.reset, "max_downtime": 0, "cancel": False}
    assert crash_sweep(main(), each_is_paid_once, **quick).ok
    verdict = crash_sweep(main(), lambda: PROVIDER.calls.count("pay 2") < 2, **quick)
    assert not verdict.ok


@pytest.mark.parametrize(
    ("streams", "is_followed", "chunks"),
    [(None, False, 0), (None, True, 2), (True, False, 2), (False, True, 0)],
)
async def test_it_streams_for_a_subscriber_unless_it_is_told_otherwise(
    streams: bool | None, is_followed: bool, chunks: int
) -> None:
    deploy(Agent(scripted([1]), tools=[pay]))
    Scripted.streams = streams
    async with AgentSystem() as system:
        run = system.run(Scripted, "go")
        if is_followed:
            progress = [event.data async for event in run if event.type == "task_progress"]
            assert progress == [{"tool": "pay", "args": {"invoice": 1}}]
        else:
            await run
    assert len(PROVIDER.chunks) == chunks


@pytest.fixture
def _example_of_the_guide(_reset: None, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Let `clerk` be imported. Its name in the page is that of a module of billing, too."""
    page = (Path(__file__).parents[3] / "docs/llm-agents/durable-agents.md").read_text("utf-8")
    Path("clerk.py").write_text(page.split("```")[1].removeprefix("python"), "utf-8")
    monkeypatch.setattr(sys, "path", [str(Path.cwd()), *sys.path])
    yield
    sys.modules.pop("clerk", None)


@pytest.mark.usefixtures("_example_of_the_guide")
@pytest.mark.parametrize("second", [9000, 200])
async def test_in_the_example_of_the_guide_a_double_click_approves_one_call(
    second: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    signals: list[str] = []

    async def show_to_reviewer(_call: object, signal: str) -> None:
        signals.append(signal)

    async def with_one_id(messages: list[ModelMessage], _: object) -> ModelResponse:
        unpaid = [200, second][len(messages) // 2 :]
        if not unpaid:
            return ModelResponse([TextPart("Done.")])
        return ModelResponse([ToolCallPart("pay", {"euros": unpaid[0]}, "call_0")])

    monkeypatch.delenv("MODEL", raising=False)
    example = import_module("clerk")
    monkeypatch.setattr(example, "show_to_reviewer", show_to_reviewer)
    monkeypatch.setattr(example.Clerk.agent, "model", FunctionModel(with_one_id))
    async with process(example.settle) as durable:
        await durable.start(example.PAY_ALL, id="r")
        await until(lambda: len(signals) == 1)
        for _click in range(2):
            await durable.signal("r", signals[0], True)
        await until(lambda: len(signals) == 2)
        await durable.signal("r", signals[1], False)
        assert await durable.result("r") == "Done."
    assert list(example.bank.values()) == [200]


@pytest.mark.usefixtures("_example_of_the_guide")
def test_the_example_of_the_guide_can_be_explored(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("MODEL", raising=False)
    example = import_module("clerk")
    approval = example.approval_name(1, ToolCallPart("pay", {"euros": 900}))

    async def scenario() -> None:
        example.bank.clear()
        async with process(example.settle) as durable:
            await durable.start(example.PAY_ALL, id="r")
            await durable.signal("r", approval, True)
            await durable.result("r")
        assert list(example.bank.values()) == [30, 40, 900]

    assert explore(scenario, schedules=3).ok


@pytest.mark.usefixtures("_example_of_the_guide")
def test_in_the_example_of_the_guide_an_approval_fits_no_other_call() -> None:
    name = import_module("clerk").approval_name
    small, large = (ToolCallPart("pay", {"euros": euros}, "call_0") for euros in (200, 9000))
    assert len({name(1, small), name(2, small), name(1, large)}) == 3


@pytest.mark.usefixtures("_example_of_the_guide")
async def test_the_example_of_the_guide_takes_a_compatible_endpoint(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    choice = {"index": 0, "message": {"role": "assistant", "content": "Nothing is due."}}
    answer = {"id": "1", "object": "chat.completion", "created": 1, "model": "small"}
    answer_text = json.dumps({**answer, "choices": [{**choice, "finish_reason": "stop"}]})
    async with served(answer_text, kind="application/json") as endpoint:
        monkeypatch.setenv("MODEL", "openai-chat:small")
        monkeypatch.setenv("OPENAI_BASE_URL", endpoint.url)
        monkeypatch.setenv("OPENAI_API_KEY", "none")
        example = import_module("clerk")
        async with example.Clerk.agent, process(example.settle) as durable:
            assert await durable.run(example.PAY_ALL, id="r") == "Nothing is due."


def test_wrong_uses_are_refused_at_once() -> None:
    theirs: Any = Agent(TWO)
    with pytest.raises(TypeError, match=r"agent: .* got an agent of pydantic-ai; .*PydanticAgent"):
        agent(theirs)
    their_model: Any = TWO
    with pytest.raises(TypeError, match=r"got (?!an agent)"):
        agent(their_model)
    with pytest.raises(TypeError, match="streams must be True, False or None, got 'yes'"):
        type("Wrong", (PydanticAgent,), {"streams": "yes"})


class HostedPayer(PydanticAgent[str, str], dispatcher="process"):
    agent = Agent(scripted([1]), tools=[pay])


class HostedPoet(PydanticAgent[str, str], dispatcher="process"):
    agent = Agent(scripted())
    streams = True


class Delegator(AgentActor[bool, str]):
    @override
    async def execute(self, input: bool, /) -> str:
        return (await self.context.ask(HostedPayer if input else HostedPoet, Task("go"))).output


@simulated
async def test_a_tool_gets_no_key_if_the_responses_of_its_model_are_not_stored() -> None:
    main = as_main(agent(Delegator).to_program(True))
    async with process(main) as durable:
        with pytest.raises(RunStuck, match="cannot store this agent's responses"):
            await durable.run(main(), id="r")
    assert not PROVIDER.paid


@simulated
async def test_a_subtask_on_a_host_answers_and_streams_into_the_log() -> None:
    main = as_main(agent(Delegator).to_program(False))
    async with process(main) as durable:
        assert await durable.run(main(), id="r") == "[]"
        assert [entry.value["data"] async for entry in durable.read_progress("r")] == ["[]"]
