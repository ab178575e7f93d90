"""Agents: actors that run tasks and report their progress."""

# The modules:
#
# * `_agent`: `AgentActor`, which executes a task and reports progress and chunks; also `can_retry`
#   and `AgentCard`
# * `_system`: `AgentSystem`, which starts runs and flows, sets their defaults, and finds agents by
#   card
# * `_run`: `AgentRun`, which has the result, events and timeout of one run, and can `abort` it
# * `_events`: how the events of a task and its subtasks reach the task's subscribers
# * `_models`: `LanguageModel`, `ModelAgent`, and the adapter for LangChain
# * `_pydantic_ai`: `PydanticAgent`; which pydantic-ai errors are permanent, and so not retried
# * `_finish_reasons`: what each reason means with which a provider ends a response
# * `_langchain_endings`: finds the incomplete responses in a runnable of LangChain
# * `_pydantic_cut_off`: turns each kind of response that was cut off into an error
# * `_pydantic_durability`: which model and tool calls are checkpoints, and under which names
# * `_pydantic_tool_calls`: the idempotency key of a tool call, which survives an approval request
# * `_pydantic_usage`: counts the tokens of each response once, even if a step is repeated
# * `_pydantic_names`: the check that the installed pydantic-ai has what durable agents need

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

# These names are imported on first use, to keep `import effactor.agents` fast.
_LAZY_NAMES = {
    "AgentRun": "effactor.agents._run",
    "AgentSystem": "effactor.agents._system",
    "PydanticAgent": "effactor.agents._pydantic_ai",
}

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__, _LAZY_NAMES)
