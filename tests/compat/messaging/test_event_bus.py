"""`EventBus`: every subscriber gets each message, and no error is lost."""

import asyncio
from typing import Any

import pytest
from worlds import World, in_one_of_each

from effactor import Actor
from effactor.compat.messaging import AgentMessage, AgentResponse, EventBus, NotFoundError
from effactor.interpreters import Simulation, explore

MESSAGE = AgentMessage("created", {"id": 7}, correlation_id="c")


class Archive:
    """Its methods subscribe."""

    def __init__(self) -> None:
        self.heard: list[str] = []

    async def hears(self, message: AgentMessage) -> None:
        await asyncio.sleep(0.1)
        self.heard.append(message.action)

    async def responds(self, message: AgentMessage) -> AgentResponse:
        return AgentResponse.ok(message.payload["id"])

    async def raises(self, message: AgentMessage) -> None:
        raise ValueError("no disk")

    async def finds_nothing(self, message: AgentMessage) -> None:
        raise NotFoundError("Seat", message.payload["id"])

    async def refuses(self, message: AgentMessage) -> AgentResponse:
        return AgentResponse.error("FULL", "no room")

    async def awaits_what_is_cancelled(self, message: AgentMessage) -> None:
        future = asyncio.get_running_loop().create_future()
        future.cancel()
        await future

    async def hangs(self, message: AgentMessage) -> None:
        try:
            await asyncio.Event().wait()
        finally:
            self.heard.append("cancelled")


def a_bus(*handlers: Any) -> EventBus:
    bus = EventBus()
    for handler in handlers:
        bus.subscribe("created", handler)
    return bus


FAILURES = ["raises", "finds_nothing", "refuses", "awaits_what_is_cancelled"]


@pytest.mark.parametrize("failing", FAILURES)
async def test_one_failing_subscriber_starves_no_other_and_is_logged(
    failing: str, caplog: pytest.LogCaptureFixture
) -> None:
    """The guide's bus drops the exception."""
    archive = Archive()
    await a_bus(archive.hears, getattr(archive, failing), archive.hears).publish("created", MESSAGE)
    assert archive.heard == ["created"] * 2
    (record,) = caplog.records
    assert f"Archive.{failing}" in record.message
    assert "'created'" in record.message
    assert record.exc_info is not None


@pytest.mark.search
def test_in_a_simulation_it_is_a_finding() -> None:
    class Publisher(Actor[str]):
        async def on_receive(self, message: str) -> None:
            await a_bus(Archive().raises).publish(message, MESSAGE)

    async def publishes(sim: Simulation) -> None:
        await (await sim.system.spawn(Publisher)).ask("created")

    async def allows(sim: Simulation) -> None:
        sim.allow(ValueError)
        await publishes(sim)

    failure = explore(publishes, 5).failure
    assert failure is not None
    assert isinstance(failure.error, ValueError)
    assert "Archive.raises" in failure.explain()
    assert explore(allows, 5).ok


@in_one_of_each
async def test_responses_come_in_the_order_of_subscription_and_failures_are_some(
    world: World,
) -> None:
    """The guide's bus drops failures, so that nobody knows whose response is which."""
    archive = Archive()
    bus = a_bus(archive.hears, *(getattr(archive, name) for name in FAILURES), archive.hangs)
    bus.subscribe("created", archive.responds)
    responses = await bus.publish_and_wait("created", MESSAGE, timeout=1)
    assert {response.correlation_id for response in responses} == {"c"}
    assert [response.error_code or response.data for response in responses] == [
        None,
        "HANDLER_FAILED",
        "NOT_FOUND",
        "FULL",
        "HANDLER_FAILED",
        "TIMEOUT",
        7,
    ]
    assert responses[1].error_message == "ValueError: no disk"
    assert isinstance(responses[1].cause, ValueError)
    assert archive.heard == ["created", "cancelled"]


async def test_one_may_subscribe_twice_and_unsubscribe_once() -> None:
    archive = Archive()
    bus = a_bus(archive.responds, archive.responds)
    for left in (1, 0, 0):
        bus.unsubscribe("created", archive.responds)
        assert len(await bus.publish_and_wait("created", MESSAGE)) == left


async def test_types_without_subscribers_take_no_memory() -> None:
    """The guide's bus keeps each type that it was ever asked about."""
    bus = a_bus(Archive().hears)
    bus.unsubscribe("another", print)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    await bus.publish("a third", MESSAGE)
    assert list(bus._subscribers) == ["created"]


async def test_a_subscriber_may_unsubscribe_while_it_is_called() -> None:
    archive = Archive()

    async def once(message: AgentMessage) -> None:
        bus.unsubscribe("created", once)
        raise ValueError

    bus = a_bus(once, archive.hears)
    failed, heard = await bus.publish_and_wait("created", MESSAGE)
    assert failed.error_code is not None
    assert heard.error_code is None
    await bus.publish("created", MESSAGE)
    assert len(archive.heard) == 2


@pytest.mark.search
def test_a_cancelled_publisher_leaves_no_subscriber_running() -> None:
    async def body() -> None:
        running: list[str] = []

        async def hangs(message: AgentMessage) -> None:
            running.append(message.id)
            try:
                await asyncio.sleep(1)
            finally:
                await asyncio.sleep(0.1)
                running.pop()

        publishing = asyncio.create_task(a_bus(hangs, hangs).publish("created", MESSAGE))
        await asyncio.sleep(0.5)
        publishing.cancel()
        with pytest.raises(asyncio.CancelledError):
            await publishing
        assert not running

    verdict = explore(body, 200)
    assert verdict.ok, str(verdict)


async def test_what_is_no_message_and_no_handler_is_refused() -> None:
    bus: Any = EventBus()
    with pytest.raises(TypeError, match=r"message must be an AgentMessage, got \{<str>: 7\}"):
        await bus.publish("created", {"id": 7})
    with pytest.raises(TypeError, match="handler must be a function, got"):
        bus.subscribe("created", Archive())
