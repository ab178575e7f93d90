"""An awaitable or a method's message is always true in Python, so a condition refuses it."""

import asyncio
from collections.abc import Callable, Generator
from typing import Any

import pytest
from every_interpreter import Interpreter, in_every_interpreter

from effactor import Actor, ActorSystem, Program, actormethod, fail, pure
from effactor.compat.autogen import (
    AgentId,
    MessageContext,
    RoutedAgent,
    SingleThreadedAgentRuntime,
    rpc,
)
from effactor.interpreters import Simulation, simulate
from effactor.schedules import recurs
from effactor.stream_agents import App, StreamT
from effactor.streams import stream_of
from effactor.topics import Subscription

REFUSAL = "must return True or False, but returned a"


async def is_allowed(_user: object) -> bool:
    return False


class Pending:
    def __await__(self) -> Generator[None, None, bool]:
        yield
        return False


class Seat(Actor):
    @actormethod
    def take(self, who: object) -> bool:
        return who is None


PREDICATES: dict[str, Callable[[Any], Any]] = {
    "coroutine": lambda user: is_allowed(user),  # noqa: PLW0108 - `async def` is refused earlier
    "awaitable": lambda _: Pending(),
    "program": lambda _: pure(False),
}
USES: dict[str, Callable[[Any], Program[Any, Any]]] = {
    "filter": lambda predicate: stream_of([1]).filter(predicate).to_list(),
    "take_while": lambda predicate: stream_of([1]).take_while(predicate).to_list(),
    "retry": lambda predicate: fail(KeyError()).retry(recurs(1).while_(predicate)),
    "repeat": lambda predicate: pure(1).repeat(recurs(1).while_(predicate)),
}


@in_every_interpreter
@pytest.mark.parametrize("use", USES)
@pytest.mark.parametrize("predicate", PREDICATES)
def test_a_predicate_may_not_return_an_awaitable(
    interpreter: Interpreter, use: str, predicate: str
) -> None:
    with pytest.raises(TypeError, match=REFUSAL):
        interpreter(USES[use](PREDICATES[predicate]))


@in_every_interpreter
def test_a_predicate_may_return_any_other_value(interpreter: Interpreter) -> None:
    items: list[Any] = [0, 1, "", "a", None]
    assert interpreter(stream_of(items).filter(lambda item: item).to_list()) == [1, "a"]


def test_the_filter_of_a_subscription_may_not_be_async() -> None:
    with pytest.raises(TypeError, match="topics must be a plain function"):
        Subscription(is_allowed)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    with pytest.raises(TypeError, match=REFUSAL):
        Subscription(PREDICATES["coroutine"])._matches("orders")


def test_the_filter_of_a_stream_agent_may_not_return_an_awaitable() -> None:
    async def scenario(_: Simulation) -> None:
        app = App("shop")

        @app.agent(name="admins", max_attempts=1)
        async def admins(users: StreamT[str]) -> None:
            async for _user in users.filter(PREDICATES["coroutine"]):
                raise AssertionError

        async with app:
            await app.agents["admins"].ask("eve")

    assert REFUSAL in str(simulate(scenario).error)


def test_the_match_of_a_routed_agent_may_not_return_an_awaitable() -> None:
    class Choosy(RoutedAgent):
        @rpc(match=lambda user, _: PREDICATES["coroutine"](user))
        async def greet(self, message: str, ctx: MessageContext) -> None: ...

    async def scenario(_: Simulation) -> None:
        runtime = SingleThreadedAgentRuntime()
        await Choosy.register(runtime, "choosy", lambda: Choosy("chooses"))
        runtime.start()
        try:
            await runtime.send_message("eve", AgentId("choosy", "1"))
        finally:
            await runtime.close()

    assert REFUSAL in str(simulate(scenario).error)


def test_a_condition_of_a_test_may_not_be_a_future() -> None:
    async def scenario(sim: Simulation) -> None:
        sim.sometimes(asyncio.get_running_loop().create_future(), "paid")

    assert "an awaitable, which is always true" in str(simulate(scenario).error)


@in_every_interpreter
def test_the_message_of_a_method_has_no_truth_value(interpreter: Interpreter) -> None:
    with pytest.raises(TypeError, match=r"Seat.take\(...\) is a message, not its reply"):
        interpreter(pure("ada").map(lambda who: "booked" if Seat.take(who) else "taken"))


async def test_such_a_message_can_be_sent_and_returned(system: ActorSystem) -> None:
    seat = await system.spawn(Seat)
    message = await system.run_free(pure(Seat.take(None)))
    assert await seat.ask(message)
