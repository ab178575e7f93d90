"""One agent is called directly, behind a queue, and by an event bus."""

import asyncio

from worlds import World

from effactor.actors import Priority
from effactor.compat.messaging import (
    AgentError,
    AgentMessage,
    AgentResponse,
    AsyncAgentProtocol,
    BaseAsyncAgent,
    EventBus,
    NotFoundError,
    QueuedOrchestrator,
)


class Cloakroom(BaseAsyncAgent):
    """Keeps a coat on each hook, and turns its own errors into responses."""

    def __init__(self) -> None:
        super().__init__("cloakroom")
        self.coats: dict[int, str] = {}

    async def handle_message(self, message: AgentMessage) -> AgentResponse:
        try:
            match message.action:
                case "leave":
                    await self.hang_up(message)
                    return AgentResponse.ok()
                case "fetch":
                    return AgentResponse.ok({"coat": self.take(message.payload["hook"])})
                case other:
                    return AgentResponse.error("UNKNOWN_ACTION", f"we do not {other}")
        except AgentError as error:
            return error.to_response(message.correlation_id)

    async def hang_up(self, message: AgentMessage) -> None:
        await asyncio.sleep(0.01)
        self.coats[message.payload["hook"]] = message.payload["coat"]

    def take(self, hook: int) -> str:
        if hook not in self.coats:
            raise NotFoundError("Coat", hook)
        return self.coats.pop(hook)


def leave(hook: int, coat: str) -> AgentMessage:
    return AgentMessage(action="leave", payload={"hook": hook, "coat": coat})


async def test_an_agent_is_called_directly_under_a_timeout(world: World) -> None:
    cloakroom: AsyncAgentProtocol = Cloakroom()
    async with asyncio.timeout(2):
        await cloakroom.handle_message(leave(1, "parka"))
        fetched = await cloakroom.handle_message(AgentMessage("fetch", {"hook": 1}))
    assert fetched.data == {"coat": "parka"}


async def test_a_queue_passes_on_the_data_and_the_errors_of_responses(world: World) -> None:
    queue = QueuedOrchestrator()
    queue.register(Cloakroom())
    await queue.start(num_workers=2)
    await asyncio.gather(queue.send(leave(1, "parka")), queue.send(leave(2, "cape")))
    fetched = await queue.send(AgentMessage("fetch", {"hook": 2}, priority=Priority(1)))
    missing = await queue.send(AgentMessage("fetch", {"hook": 2}, correlation_id="c"))
    unknown = await queue.send(AgentMessage("iron"))
    await queue.shutdown()
    assert fetched.data == {"coat": "cape"}
    assert (missing.error_code, missing.correlation_id) == ("NOT_FOUND", "c")
    assert unknown.error_code == "UNKNOWN_ACTION"


async def test_a_bus_calls_the_same_method_of_two_agents(world: World) -> None:
    rooms = Cloakroom(), Cloakroom()
    bus = EventBus()
    for room in rooms:
        bus.subscribe("arrived", room.hang_up)
    await bus.publish("arrived", leave(1, "parka"))
    assert [room.coats for room in rooms] == [{1: "parka"}] * 2
