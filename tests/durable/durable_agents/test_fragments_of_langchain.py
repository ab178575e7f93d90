"""The page's middleware for LangChain pays once after a crash, and a random argument is stuck."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
from durable.every_engine import on_engines
from format_6 import starting_in_format_6
from fragments import as_function, define, file_of
from langchain.agents import create_agent
from langchain.agents.middleware import AgentMiddleware
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage, HumanMessage
from langchain_core.outputs import ChatGeneration, ChatResult
from lives import DAY, Engine, as_main
from waiting import until

from effactor import Actor, free_ask, free_call
from effactor.errors import RunStuck
from effactor.programs import checkpoint, step_attempt, step_key

pytestmark = pytest.mark.process

Checkpoints = define(file_of("llm-agents/checkpoints.md", "langchain_clerk.py"))["Checkpoints"]
WITH_THE_REQUEST = 'await checkpoint("model", handler, request)'


@dataclass
class Outside:
    """What survives a process.

    Attributes:
        body: What the step does.
        requests: How often the model was asked.
        paid: The amount of each key.
        is_first: Whether the first process is running, in which a payment of 40 never returns.
    """

    body: Callable[[], Awaitable[object]] | None = None
    requests: int = 0
    paid: dict[str, int] = field(default_factory=dict[str, int])
    is_first: bool = True


OUTSIDE = Outside()


class Model(BaseChatModel):
    """Pays the amounts of the prompt, with random ids. `30+30 40` takes two responses."""

    _llm_type = "scripted"

    def bind_tools(self, *_tools: object, **_options: object) -> Model:
        return self

    def _generate(self, messages: list[Any], *_more: object, **_options: object) -> ChatResult:
        OUTSIDE.requests += 1
        answered = sum(isinstance(message, AIMessage) for message in messages)
        unpaid = messages[0].text.split()[answered:]
        amounts = unpaid[0].split("+") if unpaid else []
        calls = [{"name": "pay", "args": {"euros": each}, "id": uuid4().hex} for each in amounts]
        return ChatResult(
            generations=[ChatGeneration(message=AIMessage("Done.", tool_calls=calls))]
        )


async def pay(euros: int) -> str:
    """Pay an invoice."""
    OUTSIDE.paid[step_key()] = euros
    if euros == 40 and OUTSIDE.is_first:
        await asyncio.sleep(DAY)
    return "paid"


async def ask_clerk(prompt: str, middleware: Any = Checkpoints, stream_mode: Any = None) -> None:
    clerk = create_agent(Model(), [pay], middleware=[middleware()])
    given = {"messages": [("user", prompt)]}
    if stream_mode is None:
        await clerk.ainvoke(given)
    else:
        async for _ in clerk.astream(given, stream_mode=stream_mode):
            pass


def with_model_line(line: str) -> type[AgentMiddleware]:
    class Changed(Checkpoints):
        async def awrap_model_call(self, request: object, handler: object) -> object:
            return await as_function(
                line, checkpoint=checkpoint, handler=handler, request=request
            )()

    return Changed


class WholeToolRequest(Checkpoints):
    async def awrap_tool_call(self, request: Any, handler: Any) -> object:
        return await checkpoint("tool", lambda _: handler(request), request.state["messages"])


async def perform_body() -> None:
    assert OUTSIDE.body is not None
    await OUTSIDE.body()


class Clerk(Actor[str]):
    async def on_receive(self, message: str) -> None:
        await perform_body()


IN_FUNCTION = as_main(free_call(perform_body))
IN_HANDLER = as_main(free_ask(Clerk, "go", timeout=DAY))


async def in_two_lives(
    engine: Engine, body: Callable[[], Awaitable[object]], main: Any = IN_FUNCTION, hanging: int = 1
) -> None:
    """End the first process during so many payments of 40, and finish the run in a second."""
    vars(OUTSIDE).update(vars(Outside(body)))
    async with engine.process(main) as durable:
        await durable.start(main(), id=engine.id)
        await until(lambda: [*OUTSIDE.paid.values()].count(40) == hanging)
    OUTSIDE.is_first = False
    await engine.finish(main)


@pytest.fixture
def engine(tmp_path: Path) -> Engine:
    return Engine(tmp_path / "shop.db", {})


on_real_engines = on_engines("sqlite", "postgres", "temporal")


@on_real_engines
async def test_the_middleware_of_the_guide_repeats_only_the_call_in_flight(engine: Engine) -> None:
    await in_two_lives(engine, lambda: ask_clerk("30+30 40 50"))
    assert list(OUTSIDE.paid.values()) == [30, 30, 40, 50]
    assert OUTSIDE.requests == 4


async def test_a_retry_of_the_step_repeats_only_the_call_that_has_failed(engine: Engine) -> None:
    keys: list[str] = []

    async def pay(euros: int) -> str:
        """Pay an invoice."""
        keys.append(step_key())
        if euros == 40 and step_attempt() == 1:
            raise ConnectionError("the answer of the bank was lost")
        return "paid"

    async def body() -> None:
        clerk = create_agent(Model(), [pay], middleware=[Checkpoints()])
        await clerk.ainvoke({"messages": [("user", "30 40")]})

    vars(OUTSIDE).update(vars(Outside(body)))
    main = as_main(free_call(perform_body).refine(ConnectionError).retry(1))
    async with engine.process(main) as durable:
        await durable.run(main(), id=engine.id)
    first, failed, repeated = keys
    assert first != failed == repeated
    assert OUTSIDE.requests == 3


@pytest.mark.parametrize("stream_mode", [None, "messages"])
async def test_the_middleware_pays_once(engine: Engine, stream_mode: str | None) -> None:
    await in_two_lives(engine, lambda: ask_clerk("30 40", Checkpoints, stream_mode))
    assert list(OUTSIDE.paid.values()) == [30, 40]


@on_real_engines
async def test_a_request_as_an_argument_is_stuck_before_the_model_is_asked(engine: Engine) -> None:
    middleware = with_model_line(WITH_THE_REQUEST)
    with pytest.raises(RunStuck, match="begins a new checkpoint 'model'"):
        await in_two_lives(engine, lambda: ask_clerk("30 40", middleware))
    assert list(OUTSIDE.paid.values()) == [30, 40]
    assert OUTSIDE.requests == 2


async def test_a_message_that_keeps_its_id_in_a_process_stops_a_run_of_format_6(
    engine: Engine,
) -> None:
    prompts = {is_first: HumanMessage("30 40") for is_first in (True, False)}
    clerk = create_agent(Model(), [pay], middleware=[with_model_line(WITH_THE_REQUEST)()])
    with starting_in_format_6(), pytest.raises(RunStuck, match="LangGraph gives messages random"):
        await in_two_lives(engine, lambda: clerk.ainvoke({"messages": [prompts[OUTSIDE.is_first]]}))
    assert list(OUTSIDE.paid.values()) == [30, 40]


async def test_a_stuck_run_of_format_6_pays_again_only_with_another_name(
    engine: Engine, caplog: pytest.LogCaptureFixture
) -> None:
    wrong = with_model_line(WITH_THE_REQUEST)
    with starting_in_format_6(), pytest.raises(RunStuck):
        await in_two_lives(engine, lambda: ask_clerk("30 40", wrong))
    OUTSIDE.body = lambda: ask_clerk("30 40")
    caplog.clear()
    async with engine.process(IN_FUNCTION):
        await until(lambda: "another name" in caplog.text or len(OUTSIDE.paid) > 2)
    assert list(OUTSIDE.paid.values()) == [30, 40]

    renamed = with_model_line('await checkpoint("request", lambda: handler(request))')
    OUTSIDE.body = lambda: ask_clerk("30 40", renamed)
    async with engine.process(IN_FUNCTION):
        await until(lambda: len(OUTSIDE.paid) == 4)


async def test_messages_as_the_argument_of_a_tool_are_stuck_too(engine: Engine) -> None:
    with pytest.raises(RunStuck, match="begins a new checkpoint 'tool'"):
        await in_two_lives(engine, lambda: ask_clerk("30 40", WholeToolRequest), IN_HANDLER)
    assert list(OUTSIDE.paid.values()) == [30, 40]


async def test_a_request_as_an_argument_is_stuck_if_tokens_are_streamed(engine: Engine) -> None:
    middleware = with_model_line(WITH_THE_REQUEST)
    with pytest.raises(RunStuck, match="begins a new checkpoint 'model'"):
        await in_two_lives(engine, lambda: ask_clerk("30 40", middleware, "messages"))
    assert list(OUTSIDE.paid.values()) == [30, 40]


async def test_concurrent_conversations_in_their_own_checkpoints_pay_once(engine: Engine) -> None:
    async def body() -> None:
        prompts = ["10 40", "20 40"] if OUTSIDE.is_first else ["20 40", "10 40"]
        await asyncio.gather(*(checkpoint("clerk", ask_clerk, prompt) for prompt in prompts))

    await in_two_lives(engine, body, hanging=2)
    assert sorted(OUTSIDE.paid.values()) == [10, 20, 40, 40]
