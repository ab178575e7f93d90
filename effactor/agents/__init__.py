"""Agents: actors that run tasks and report their progress."""

from typing import TYPE_CHECKING

from effactor._internal.lazy import public_names
from effactor.actors._task import Assignment, Task, TaskResult, TaskStatus
from effactor.actors._task_events import StreamEvent, StreamItem, StreamResult, TaskEvent
from effactor.agents._agent import AgentActor, AgentCard
from effactor.agents._models import ChatMessage, LangChainModel, LanguageModel, ModelAgent

if TYPE_CHECKING:
    from effactor.agents._pydantic_ai import PydanticAgent
    from effactor.agents._run import AgentRun
    from effactor.agents._system import AgentSystem


__all__ = [
    "AgentActor",
    "AgentCard",
    "AgentRun",
    "AgentSystem",
    "Assignment",
    "ChatMessage",
    "LangChainModel",
    "LanguageModel",
    "ModelAgent",
    "PydanticAgent",
    "StreamEvent",
    "StreamItem",
    "StreamResult",
    "Task",
    "TaskEvent",
    "TaskResult",
    "TaskStatus",
]

# These names load their module at their first use, so that the import is quick.
_HOMES = {
    "AgentRun": "effactor.agents._run",
    "AgentSystem": "effactor.agents._system",
    "PydanticAgent": "effactor.agents._pydantic_ai",
}

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__, _HOMES)
