"""With `propagate=True`, the request context of structlog and of Sentry follows the work."""

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import sentry_sdk
from opentelemetry.sdk.trace import TracerProvider
from structlog.contextvars import bind_contextvars, get_contextvars, unbind_contextvars

from effactor import Actor, ActorSystem, Do, free_ask, free_call, program, virtual
from effactor.compat.autogen import (
    AgentId,
    LocalAgentEngine,
    MessageChannel,
    MessageContext,
    RoutedAgent,
    message_handler,
)
from effactor.durable import Durable
from effactor.interpreters import trace_messages
from effactor.programs import step_key


def as_user(user: str, work: Callable[[], Awaitable[Any]]) -> asyncio.Task[Any]:
    """Do work in a request, as the middleware of a web framework does."""

    async def serve() -> Any:
        bind_contextvars(user=user)
        with sentry_sdk.isolation_scope() as scope:
            scope.set_user({"id": user})
            return await work()

    return asyncio.create_task(serve())


@pytest.fixture
def reported_users() -> Iterator[list[str | None]]:
    """List the user of each event that Sentry would send."""
    users: list[str | None] = []

    def note(event: Any, _hint: object) -> None:
        users.append(event.get("user", {}).get("id"))

    before = sentry_sdk.get_global_scope().client
    client = sentry_sdk.Client(before_send=note, default_integrations=False)
    sentry_sdk.get_global_scope().set_client(client)
    yield users
    sentry_sdk.get_global_scope().set_client(before)
    client.close()


def report() -> dict[str, Any]:
    sentry_sdk.capture_message("something has happened")
    return get_contextvars()


class Cart(Actor[str]):
    def on_receive(self, message: str) -> dict[str, Any]:
        seen = report()
        bind_contextvars(item=message)
        return seen


async def charge() -> dict[str, Any]:
    return report()


@program
def checkout() -> Do[Any, Any]:
    bind_contextvars(stage="checkout")
    of_step = yield from free_call(charge)
    of_handler = yield from free_ask(virtual(Cart, "a"), "book")
    return [of_step, of_handler]


@pytest.mark.process
async def test_a_handler_has_the_request_of_its_sender(reported_users: list[str | None]) -> None:
    async with ActorSystem(propagate=True) as system:
        cart = await as_user("spawner", lambda: system.spawn(Cart))
        assert await as_user("ada", lambda: cart.ask("pen")) == {"user": "ada"}
        await as_user("bob", lambda: cart.tell("ink"))
        assert await cart.ask("book") == {}
    assert reported_users == ["ada", "bob", None]


@pytest.mark.process
async def test_without_propagate_a_handler_has_no_request(reported_users: list[str | None]) -> None:
    async with ActorSystem() as system:
        cart = await as_user("spawner", lambda: system.spawn(Cart))
        assert await as_user("ada", lambda: cart.ask("pen")) == {}
    assert reported_users == [None]


@pytest.mark.process
@pytest.mark.parametrize("is_traced", [False, True])
async def test_steps_have_the_request_that_started_their_run(
    reported_users: list[str | None], tmp_path: Path, is_traced: bool
) -> None:
    system = ActorSystem(propagate=True)
    if is_traced:
        trace_messages(system, TracerProvider())
    async with system, Durable(system, tmp_path / "runs.db", [checkout], actors=[Cart]) as durable:
        of_ada = await as_user("ada", lambda: durable.run(checkout(), id="1"))
        of_nobody = await durable.run(checkout(), id="2")
    assert of_ada == [{"user": "ada", "stage": "checkout"}] * 2
    assert of_nobody == [{"stage": "checkout"}] * 2
    assert reported_users == ["ada", "ada", None, None]


async def test_without_propagate_a_step_has_no_request(tmp_path: Path) -> None:
    system = ActorSystem()
    async with system, Durable(system, tmp_path / "runs.db", [checkout], actors=[Cart]) as durable:
        seen = await as_user("ada", lambda: durable.run(checkout(), id="1"))
    assert seen == [{"stage": "checkout"}, {}]


class Clerk(Actor[str]):
    def on_receive(self, message: str) -> str:
        return step_key()


async def consult() -> list[str]:
    of_clerk: str = await virtual(Clerk, "a").ask("which key?")
    return [step_key(), of_clerk]


@program
def consultation() -> Do[list[str]]:
    return (yield from free_call(consult))


async def test_a_handler_that_a_step_asks_is_no_part_of_that_step(tmp_path: Path) -> None:
    system = ActorSystem(propagate=True)
    async with system, Durable(system, tmp_path / "runs.db", [consultation]) as durable:
        of_step, of_clerk = await durable.run(consultation(), id="r")
    assert of_step.startswith("r/")
    assert not of_clerk.startswith("r/")


@pytest.mark.parametrize("propagate", [False, True])
@pytest.mark.parametrize("may_wait", [False, True])
async def test_an_agent_of_the_autogen_engine_has_the_request_only_with_propagate(
    propagate: bool, may_wait: bool
) -> None:
    users: list[object] = []

    class Quick(RoutedAgent):
        def __init__(self) -> None:
            super().__init__("notes users")
            users.append(get_contextvars().get("user"))

        @message_handler
        async def note(self, message: str, ctx: MessageContext) -> None:
            users.append(get_contextvars().get("user"))

    class Waiting(Quick):
        @message_handler
        async def wait(self, message: int, ctx: MessageContext) -> None:
            await asyncio.sleep(0)

    kind: Any = Waiting if may_wait else Quick
    engine = LocalAgentEngine(propagate=propagate)
    await kind.register(engine, "witness", kind)
    channel = MessageChannel("witness:", "default")
    await as_user("early", lambda: engine.publish_message("?", channel))
    bind_contextvars(user="starter")
    engine.start()
    unbind_contextvars("user")
    await as_user("ada", lambda: engine.send_message("?", AgentId("witness", "default")))
    await engine.send_message("?", AgentId("witness", "default"))
    await engine.close()
    assert users == (["starter", "early", "ada", None] if propagate else ["starter"] * 4)
