"""Starting, stepping, stopping, closing; building agents; their states."""

import asyncio
import functools
import warnings
from collections.abc import Mapping
from contextvars import ContextVar
from typing import Any, cast

import pytest
from compat.autogen.agents import ONE, Fail, Note, Recorder, Wait, engine_with, run
from worlds import World, in_one_of_each

from effactor.compat.autogen import (
    AgentEngine,
    AgentId,
    AgentInstantiationContext,
    AgentMetadata,
    AgentType,
    LocalAgentEngine,
    MessageChannel,
    MessageContext,
    RoutedAgent,
    message_handler,
)
from effactor.errors import ActorStopped

pytestmark = in_one_of_each

DIRECT = MessageChannel("one:", "default")


class Counter(RoutedAgent):
    """Has a state, and can be closed."""

    closed: list[AgentId]

    def __init__(self) -> None:
        super().__init__("counts")
        self.count = 0

    @message_handler
    async def add(self, message: int, ctx: MessageContext) -> int:
        self.count += message
        return self.count

    async def save_state(self) -> Mapping[str, Any]:
        return {"count": self.count}

    async def load_state(self, state: Mapping[str, Any]) -> None:
        self.count = state["count"]

    async def close(self) -> None:
        self.closed.append(self.id)
        if self.id.key == "bad":
            msg = "cannot close"
            raise OSError(msg)


async def counting(**options: Any) -> LocalAgentEngine:
    Counter.closed = []
    engine = LocalAgentEngine(**options)
    await Counter.register(engine, "one", Counter)
    return engine


async def test_agents_and_their_states_stay_when_the_engine_stops(world: World) -> None:
    engine = await counting()
    for total in (2, 4, 6):
        engine.start()
        assert await engine.send_message(2, ONE) == total
        await engine.stop()
    assert Counter.closed == []


async def test_starting_and_stopping_twice_is_refused(world: World) -> None:
    engine = await engine_with([], "one")
    with pytest.raises(RuntimeError, match="Engine is not started"):
        await engine.stop()
    engine.start()
    with pytest.raises(RuntimeError, match="Engine is already started"):
        engine.start()
    await engine.publish_message(Wait(1), DIRECT)
    await asyncio.gather(engine.stop(), engine.stop())  # both wait for the same end
    with pytest.raises(RuntimeError, match="Engine is not started"):
        await engine.stop_when_idle()


async def test_a_start_between_two_stops_counts(world: World) -> None:
    engine = await engine_with([], "one")

    async def restart() -> None:
        await engine.stop()
        engine.start()

    engine.start()
    await engine.publish_message(Wait(1), DIRECT)
    await asyncio.gather(restart(), engine.stop())
    assert await engine.send_message(Note("runs"), ONE) == "RUNS"
    await engine.stop()


def test_an_idle_engine_needs_no_stop(world: World) -> None:
    async def body() -> None:
        engine = await engine_with([], "one")
        engine.start()
        await engine.send_message(Note(), ONE)

    with warnings.catch_warnings(record=True) as told:
        warnings.simplefilter("always")
        run(world, body)
    assert told == []


async def test_process_next_makes_one_step(world: World) -> None:
    seen: list[Any] = []
    engine = await engine_with(seen, "one")
    sent = asyncio.create_task(engine.send_message(Note("a"), ONE))
    await engine.process_next()  # waits until it has been sent
    await engine.publish_message(Note("b"), DIRECT)
    while not sent.done():
        await engine.process_next()
    assert sent.result() == "A"
    while engine.unprocessed_messages_count:
        await engine.process_next()
    await asyncio.sleep(1)
    assert sorted(text for *_, text in seen) == ["a", "b"]
    waiting = asyncio.create_task(engine.process_next())
    await asyncio.sleep(1)
    engine.start()
    await waiting
    with pytest.raises(RuntimeError, match="the engine already handles"):
        await engine.process_next()
    await engine.stop()


async def test_stop_lets_handlers_end_and_refuses_what_waits(world: World) -> None:
    seen: list[Any] = []

    async def slowly_built() -> Recorder:
        await asyncio.sleep(9)
        return Recorder(seen)

    engine = await engine_with(seen, "one")
    await Recorder.register(engine, "slow", slowly_built)
    engine.start()
    running = asyncio.create_task(engine.send_message(Wait(5), ONE))
    waiting = asyncio.create_task(engine.send_message(Note("waits"), AgentId("slow", "k")))
    await asyncio.sleep(1)
    stopping = asyncio.create_task(engine.stop())
    await asyncio.sleep(1)
    late = asyncio.create_task(engine.send_message(Note("late"), ONE))
    for refused in (waiting, late):
        with pytest.raises(ActorStopped):
            await refused
    await asyncio.gather(running, stopping)
    assert seen == ["begin 5", "end 5"]


async def test_stop_when_idle_waits_for_what_is_sent_meanwhile(world: World) -> None:
    seen: list[Any] = []
    engine = await engine_with(seen, "one")
    engine.start()
    await engine.publish_message(Wait(5), DIRECT)
    stopping = asyncio.create_task(engine.stop_when_idle())
    await asyncio.sleep(1)
    assert await engine.send_message(Note("meanwhile"), ONE) == "MEANWHILE"
    await stopping
    assert seen == ["begin 5", ("one", "default", "meanwhile"), "end 5"]


async def test_stop_when_asks_its_condition_and_raises_what_it_raises(world: World) -> None:
    seen: list[Any] = []
    engine = await engine_with(seen, "one")
    engine.start()
    with pytest.raises(ZeroDivisionError):
        await engine.stop_when(lambda: bool(1 / 0))
    await engine.publish_message(Wait(5), DIRECT)  # the engine runs on
    await engine.stop_when(lambda: bool(seen))
    assert seen == ["begin 5", "end 5"]


async def test_close_closes_all_agents_though_one_fails(world: World) -> None:
    engine = await counting()
    engine.start()
    for key in ("a", "bad", "b"):
        await engine.send_message(1, AgentId("one", key))
    with pytest.raises(OSError, match="cannot close"):
        await engine.close()
    assert [agent.key for agent in Counter.closed] == ["a", "bad", "b"]
    await engine.close()
    assert len(Counter.closed) == 3


def test_a_closed_engine_refuses_messages_until_it_starts(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    class Asking(RoutedAgent):
        @message_handler
        async def ask(self, message: str, ctx: MessageContext) -> Any:
            return await self.send_message(Note(message), ONE)

    async def body() -> None:
        engine = await engine_with([], "one")
        asking = AgentId("asking", "k")
        await Asking.register(engine, "asking", lambda: Asking("asks"))
        # One waits for its own turn, one for that of what its handler sends.
        sends = [asyncio.create_task(engine.send_message("a", asking))]
        await asyncio.sleep(1)
        await engine.process_next()
        sends.append(asyncio.create_task(engine.send_message(Note("b"), ONE)))
        await asyncio.sleep(1)
        await engine.publish_message(Note("c"), DIRECT)
        await engine.close()
        sends.append(asyncio.create_task(engine.send_message(Note("late"), ONE)))
        for send in sends:
            with pytest.raises(ActorStopped, match=r"belongs to a closed engine; call start\(\)"):
                await send
        assert engine.unprocessed_messages_count == 0
        with pytest.raises(RuntimeError, match="the engine was closed"):
            await engine.process_next()
        engine.start()
        assert await engine.send_message("a", asking) == "A"
        await engine.stop()

    run(world, body)
    assert "unhandled message Delivery(Note(text=<str>))" in caplog.text


async def test_close_leaves_nobody_waiting_for_a_step(world: World) -> None:
    seen: list[Any] = []
    engine = await engine_with(seen, "one")
    sent = asyncio.create_task(engine.send_message(Wait(5), ONE))
    await engine.process_next()
    step = asyncio.create_task(engine.process_next())
    await asyncio.sleep(1)
    await engine.close()
    await asyncio.gather(sent, step)
    assert seen == ["begin 5", "end 5"]


def test_a_forgotten_start_is_logged_once(world: World, caplog: pytest.LogCaptureFixture) -> None:
    async def body() -> None:
        engine = await engine_with([], "one")
        for seconds in (4, 4, 8):
            sends = [asyncio.create_task(engine.send_message(Note(), ONE)) for _ in range(3)]
            await asyncio.sleep(seconds)
            assert len(caplog.records) == (1 if seconds > 5 else 0)
            if seconds == 4:
                for send in sends:
                    send.cancel()
        engine.start()
        await asyncio.gather(*sends)
        await engine.stop()

    run(world, body)
    (record,) = caplog.records
    assert "check that engine.start() was called" in record.getMessage()


async def test_states_are_saved_and_loaded(world: World) -> None:
    engine = await counting()
    engine.start()
    await engine.send_message(3, AgentId("one", "a/b"))
    await engine.stop()
    saved = await engine.save_state()
    assert saved == {"one/a/b": {"count": 3}}
    other = await counting()
    await other.load_state(saved)
    assert await other.agent_save_state(AgentId("one", "a/b")) == {"count": 3}
    await other.agent_load_state(ONE, {"count": 7})
    assert await other.agent_metadata(ONE) == AgentMetadata(
        type="one", key="default", description="counts"
    )
    other.start()
    assert await other.send_message(1, ONE) == 8
    await other.stop()


async def test_builders_of_each_kind_make_agents(world: World) -> None:
    async def slowly() -> Recorder:
        await asyncio.sleep(1)
        assert AgentInstantiationContext.current_agent_id().type == "slow"
        return Recorder([])

    def with_arguments(engine: AgentEngine, agent: AgentId) -> Recorder:
        return Recorder([engine, agent])

    engine = LocalAgentEngine()
    slow = await engine.register_agent_builder(AgentType("slow"), slowly)
    with pytest.warns(DeprecationWarning, match="use a builder without parameters"):
        await engine.register_agent_builder("old", with_arguments)
    with pytest.raises(TypeError, match="must be a function without arguments"):
        await engine.register_agent_builder("wrong", cast("Any", Recorder))
    with pytest.raises(ValueError, match="'slow' is already registered"):
        await engine.register_agent_builder("slow", slowly)
    other: Any = lambda: Recorder([])  # noqa: E731 - of another type than it says
    await engine.register_agent_builder("other", other, expected_class=Counter)
    engine.start()
    await engine.register_agent_builder("default", lambda text="x": Recorder([text]))
    for type_ in (slow, "old", "default"):
        agent = await engine.get(type_, "k")
        assert await engine.send_message(Note("hey"), agent) == "HEY"
    await engine.register_agent_builder("none", cast("Any", lambda: None))
    for name, expected in (("other", "Counter"), ("none", "Agent")):
        with pytest.raises(ValueError, match=f"must return an agent of the class {expected}"):
            await engine.get(name, lazy=False)
    with pytest.raises(RuntimeError, match="an agent is made by its engine"):
        AgentInstantiationContext.current_agent_id()
    await engine.stop()


@pytest.mark.parametrize("several", [False, True])
async def test_errors_of_published_messages_come_out_of_the_stop(
    world: World, several: bool
) -> None:
    engine = await engine_with([], "one", ignore_unhandled_exceptions=False)
    engine.start()
    await engine.publish_message(Fail(KeyError), DIRECT)
    if several:
        await engine.publish_message(Fail(ValueError), DIRECT)
    with pytest.raises(ExceptionGroup if several else KeyError) as raised:
        await engine.stop_when_idle()
    if isinstance(raised.value, ExceptionGroup):
        assert [type(error) for error in raised.value.exceptions] == [KeyError, ValueError]
    engine.start()  # once is enough
    await engine.stop()


async def test_an_error_of_a_published_message_comes_out_of_the_next_step(world: World) -> None:
    seen: list[Any] = []
    engine = await engine_with(seen, "one", ignore_unhandled_exceptions=False)
    await engine.publish_message(Fail(), DIRECT)
    await engine.publish_message(Note("next"), DIRECT)
    await engine.process_next()
    await asyncio.sleep(1)
    with pytest.raises(ValueError, match="one/default"):
        await engine.process_next()
    await engine.process_next()
    await asyncio.sleep(1)
    assert seen == [("one", "default", "next")]


async def test_a_handler_may_send_to_its_own_agent_during_a_stop(world: World) -> None:
    class Selfish(RoutedAgent):
        @message_handler
        async def on(self, message: int, ctx: MessageContext) -> None:
            await asyncio.sleep(2)
            with pytest.raises(ActorStopped):
                await self.send_message("x", self.id)

    engine = LocalAgentEngine()
    await Selfish.register(engine, "one", lambda: Selfish("sends to itself"))
    engine.start()
    running = asyncio.create_task(engine.send_message(1, AgentId("one", "default")))
    await asyncio.sleep(1)
    await asyncio.wait_for(engine.stop(), 10)
    await running


async def test_a_decorator_above_a_handler_is_called(world: World) -> None:
    calls: list[str] = []

    def logged(method: Any) -> Any:
        @functools.wraps(method)
        async def call(*args: Any) -> Any:
            calls.append("logged")
            return await method(*args)

        return call

    class Wrapped(RoutedAgent):
        @logged
        @message_handler
        async def on(self, message: int, ctx: MessageContext) -> int:
            return message + 1

    engine = LocalAgentEngine()
    await Wrapped.register(engine, "one", lambda: Wrapped("has a decorator"))
    engine.start()
    assert await engine.send_message(1, AgentId("one", "default")) == 2
    assert calls == ["logged"]
    await engine.close()


def test_an_agent_does_not_keep_the_context_variables_of_its_first_sender(world: World) -> None:
    request = ContextVar("request", default="unset")

    class Witness(RoutedAgent):
        @message_handler
        async def note(self, message: str, ctx: MessageContext) -> str:
            return request.get()

    async def body(_: object) -> list[object]:
        engine = LocalAgentEngine()
        seen = list[object]()
        await Witness.register(engine, "witness", lambda: Witness("a witness"))
        engine.start()
        for name in ("first", "second"):
            request.set(name)
            seen.append(await engine.send_message("?", AgentId("witness", "default")))
        await engine.close()
        return seen

    assert world.run(body) == ["unset", "unset"]
