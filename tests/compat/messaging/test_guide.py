"""The task manager and the usage of the async message passing guide run as they are there."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from pathlib import Path
from typing import Any
from uuid import uuid4

from foreign_code import blocks, run_awaiting
from pydantic import BaseModel
from worlds import World

import effactor.compat.messaging
from effactor.actors import Priority
from effactor.compat.messaging import (
    AgentMessage,
    AgentResponse,
    AsyncAgentProtocol,
    QueuedOrchestrator,
)

TASK_MANAGER, PUBLISH, CALL = blocks(Path(__file__).with_name("guide.txt"))


class Task(BaseModel):
    id: str
    title: str
    completed: bool


class Storage:
    def __init__(self) -> None:
        self.tasks: dict[str, Task] = {}

    async def save(self, task: Task) -> None:
        await asyncio.sleep(0.01)
        self.tasks[task.id] = task

    async def get(self, id_: str) -> Task | None:
        return self.tasks.get(id_)


class Listener:
    def __init__(self) -> None:
        self.heard: list[Any] = []

    async def on_task_created(self, message: AgentMessage) -> None:
        self.heard.append(message.payload["title"])


def presupposed() -> dict[str, Any]:
    """Return the names that the guide uses and does not define."""
    return {
        **{
            name: getattr(effactor.compat.messaging, name)
            for name in effactor.compat.messaging.__all__
        },
        "asyncio": asyncio,
        "uuid4": uuid4,
        "Callable": Callable,
        "Task": Task,
        "AsyncStorageProtocol": Storage,
    }


async def a_task_manager() -> AsyncAgentProtocol:
    names = await run_awaiting(TASK_MANAGER, presupposed())
    base: Any = names["AsyncTaskManagerAgent"]

    class Whole(base):  # type: ignore[misc]
        """With the two actions that the guide leaves out."""

        async def _list_tasks(self, payload: dict[str, Any]) -> AgentResponse:
            return AgentResponse.ok([task.title for task in self._storage.tasks.values()])

        async def _complete_task(self, payload: dict[str, Any]) -> AgentResponse:
            self._storage.tasks[payload["id"]].completed = True
            return AgentResponse.ok()

    manager: AsyncAgentProtocol = Whole(Storage())
    return manager


async def test_the_task_manager_works_behind_a_queue(world: World) -> None:
    orchestrator = QueuedOrchestrator()
    orchestrator.register(await a_task_manager())
    await orchestrator.start(num_workers=2)
    titles = ["buy tea", "drink it"]
    add = [AgentMessage("task_add", {"title": title}) for title in titles]
    added = await asyncio.gather(*map(orchestrator.send, add))
    assert [response.data["title"] for response in added] == titles
    tea = {"id": added[0].data["id"]}
    await orchestrator.send(AgentMessage("task_complete", tea, priority=Priority(1)))
    got = await orchestrator.send(AgentMessage("task_get", tea))
    assert got.data == {**tea, "title": "buy tea", "completed": True}
    listed = await orchestrator.send(AgentMessage("task_list"))
    assert sorted(listed.data) == titles
    missing = AgentMessage("task_get", {"id": "7"}, correlation_id="c")
    wrong = [await orchestrator.send(message) for message in (missing, AgentMessage("task_fly"))]
    assert [response.error_code for response in wrong] == ["NOT_FOUND", "UNKNOWN_ACTION"]
    assert wrong[0].correlation_id == "c"
    await orchestrator.shutdown()


async def test_the_usage_of_the_bus_and_of_an_agent_works(world: World) -> None:
    audit = Listener()
    notification = Listener()
    names = presupposed()
    await run_awaiting(PUBLISH, {**names, "audit_agent": audit, "notification_agent": notification})
    assert audit.heard == ["New task"]
    assert notification.heard == ["New task"]
    names |= {"agent": await a_task_manager(), "message": AgentMessage("task_list")}
    assert (await run_awaiting(CALL, names))["response"].data == []
