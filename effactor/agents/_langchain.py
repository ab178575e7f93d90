"""`LangChainModel`: use a Runnable of LangChain, such as a chat model, as a language model."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from effactor._arguments import imported
from effactor.agents._chat_completions import INCOMPLETE
from effactor.errors import ModelFailed
from effactor.programs._names import shown

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Sequence

    from langchain_core.messages import BaseMessage
    from langchain_core.runnables import Runnable

    from effactor.agents._models import ChatMessage


@dataclass(frozen=True)
class LangChainModel:
    """A language model from a LangChain Runnable: `LangChainModel(ChatOpenAI(...))`.

    It needs `effactor[langchain]`.

    Attributes:
        runnable: The Runnable. It gets a list of LangChain messages, and returns messages or
            strings.
        name: Name of the Runnable. Errors contain this name and not its repr, which may contain an
            API key.
    """

    runnable: Runnable[Any, Any] = field(repr=False)
    name: str = field(init=False)

    def __post_init__(self) -> None:
        """Check the runnable."""
        runnables = imported("LangChainModel", "langchain_core.runnables", "LangChain", "langchain")
        given: Any = self.runnable
        if not isinstance(given, runnables.Runnable):
            raise TypeError(
                "LangChainModel: runnable must be a Runnable of LangChain, got a "
                f"{type(given).__name__}; for a function, write RunnableLambda(function)"
            )
        object.__setattr__(self, "name", given.get_name())

    async def stream(self, messages: Sequence[ChatMessage], /) -> AsyncIterator[str]:
        """Send a conversation to the model, and stream its response.

        Args:
            messages: The conversation.

        Yields:
            The parts of the response.

        Raises:
            ModelFailed: If the response is incomplete or calls a tool.
            TypeError: If the runnable returns neither messages nor strings.
            Exception: Any exception of the runnable.
        """
        from langchain_core.messages import BaseMessage, convert_to_messages

        given = convert_to_messages([(each.role, each.content) for each in messages])
        async for part in self.runnable.astream(given):
            if isinstance(part, BaseMessage):
                self._check_whole(part)
            text = part.text if isinstance(part, BaseMessage) else part
            if not isinstance(text, str):
                raise TypeError(
                    "LangChainModel: the runnable must return messages or strings, got "
                    f"{shown(part)}; add StrOutputParser() to its end"
                )
            if text:
                yield str(text)

    def _check_whole(self, part: BaseMessage) -> None:
        # Each provider has another name for it: finish_reason, stop_reason, done_reason.
        said = [each for each in part.response_metadata.values() if isinstance(each, str)]
        if getattr(part, "tool_calls", None) or getattr(part, "invalid_tool_calls", None):
            said.append("tool_calls")
        for each in said:
            if each.lower() in INCOMPLETE:
                raise ModelFailed(self.name, *INCOMPLETE[each.lower()])
