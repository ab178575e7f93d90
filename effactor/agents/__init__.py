"""Agents: actors that run tasks and report their progress.

Belongs here: `AgentActor`, its tasks, events and card, and the agent that asks a language model.
Does not belong here: `AgentSystem` and clients of language models (see
`effactor_interpreters.agents`); workflows of several agents (see `effactor.flow`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from effactor.agents.agent import AgentActor
from effactor.agents.card import AgentCard
from effactor.agents.events import StreamEvent, StreamItem, StreamResult, TaskEvent
from effactor.agents.models import ChatMessage, LanguageModel, ModelAgent
from effactor.agents.task import Assignment, Task, TaskResult, TaskStatus
from effactor.public_names import public_names

if TYPE_CHECKING:
    from effactor_interpreters.agents.models.chat_completions import ChatCompletions
    from effactor_interpreters.agents.models.langchain import LangChainModel
    from effactor_interpreters.agents.run import AgentRun
    from effactor_interpreters.agents.system import AgentSystem

__all__ = [
    "AgentActor",
    "AgentCard",
    "AgentRun",
    "AgentSystem",
    "Assignment",
    "ChatCompletions",
    "ChatMessage",
    "LangChainModel",
    "LanguageModel",
    "ModelAgent",
    "StreamEvent",
    "StreamItem",
    "StreamResult",
    "Task",
    "TaskEvent",
    "TaskResult",
    "TaskStatus",
]

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(
        __name__,
        dict.fromkeys(
            ("AgentRun", "AgentSystem", "ChatCompletions", "LangChainModel"),
            "effactor.interpreters",
        ),
    )
