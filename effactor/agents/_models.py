"""Language models: their protocol, an agent that uses one, and the adapter for LangChain."""

from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, Literal, Protocol, final, override

from effactor._internal.arguments import check_choice, check_data, import_optional
from effactor._internal.context_managers import asynccontextmanager
from effactor._internal.lazy import lazy_module
from effactor._internal.quoting import outlined, quoted
from effactor.agents._agent import AgentActor
from effactor.agents._events import add_to_progress_log

if TYPE_CHECKING:
    from langchain_core import runnables
    from langchain_core.messages import BaseMessage
else:
    runnables = lazy_module("langchain_core.runnables")

_CLIENT_ERRORS: Final = range(400, 500)
# The HTTP 4xx statuses that indicate a temporary problem: Request Timeout, Conflict, Too Early and
# Too Many Requests.
_TEMPORARY_CLIENT_ERRORS: Final = (408, 409, 425, 429)


def is_rejection(status: object) -> bool:
    """Return whether an HTTP status says that the provider would reject the same request again."""
    return status in _CLIENT_ERRORS and status not in _TEMPORARY_CLIENT_ERRORS


@final
@dataclass(frozen=True, slots=True)
class ChatMessage:
    """A part of a conversation with a language model.

    Attributes:
        role: `"system"` for instructions, `"user"`, or `"assistant"` for the model.
        content: The text.
    """

    role: Literal["system", "user", "assistant"]
    content: str

    def __post_init__(self) -> None:
        check_choice("ChatMessage", "role", self.role, ("system", "user", "assistant"))
        check_data("ChatMessage", "content", self.content, str, "a string")


class LanguageModel(Protocol):
    """The protocol of language models."""

    def stream(self, messages: Sequence[ChatMessage], /) -> AsyncIterator[str]:
        """Return the model's reply to a conversation.

        Args:
            messages: The conversation.

        Returns:
            An async iterator over the parts of the reply.
        """
        ...


class ModelAgent(AgentActor[str, str]):
    """An agent that sends its input to a language model: `class Critic(ModelAgent)`.

    Subscribers of its task get each part of the reply as a chunk.
    """

    model: LanguageModel | None = None
    """The model, for all agents of the class."""

    system_prompt: str = ""
    """The system message before the input; may be empty."""

    def __init__(self, model: LanguageModel | None = None) -> None:
        """Create an agent.

        Args:
            model: The model of this agent; None for the model of its class.

        Raises:
            TypeError: If there is no model.
        """
        chosen: Any = self.model if model is None else model
        if isinstance(chosen, type) or not callable(getattr(chosen, "stream", None)):
            name = type(self).__name__
            raise TypeError(
                f"{name}: model must have a method stream(messages), got {quoted(chosen)}; "
                f"set it in the class, or create the agent with partial({name}, model)"
            )
        self.model = chosen

    @override
    def can_retry(self, error: Exception, /) -> bool:
        """Refuse to retry what would fail again, such as an answer at the limit of tokens.

        Args:
            error: The exception of `execute`.

        Returns:
            False for a `ModelFailed`, and for a request that the provider has rejected, as the
            error's `is_retryable` or `status_code` says. True for others, such as an outage.
        """
        # LangChain's `ModelError` has `is_retryable`:
        # https://github.com/langchain-ai/langchain/blob/langchain-core==1.9.7/libs/core/langchain_core/exceptions.py
        # The errors of OpenAI's and Anthropic's SDKs have `status_code`.
        if getattr(error, "is_retryable", None) is False:
            return False
        return super().can_retry(error) and not is_rejection(getattr(error, "status_code", None))

    @override
    async def execute(self, input: str, /) -> str:
        """Return the model's reply to the input.

        Args:
            input: The message of the user.

        Returns:
            The whole reply.
        """
        model = self.model
        assert model is not None  # checked in `__init__`
        messages = [ChatMessage("user", input)]
        if self.system_prompt:
            messages.insert(0, ChatMessage("system", self.system_prompt))
        answer: list[str] = []
        async with _closing(model.stream(messages)) as chunks:
            async for chunk in chunks:
                answer.append(chunk)
                await self.emit_chunk(chunk)
        # Log an empty chunk for an empty reply. Otherwise the progress log would keep showing the
        # partial text of an earlier, interrupted attempt.
        if not answer:
            add_to_progress_log(self, "task_chunk", "")
        return "".join(answer)


@dataclass(frozen=True)
class LangChainModel:
    """A language model from a LangChain Runnable: `LangChainModel(ChatOpenAI(...))`.

    It needs the extra `langchain`.

    Attributes:
        runnable: The Runnable. It gets a list of LangChain messages, and returns messages or
            strings.
        name: Name of the Runnable. Errors contain this name and not its repr, which may contain an
            API key.
    """

    runnable: "runnables.Runnable[Any, Any]" = field(repr=False)  # noqa: UP037 - it must load late
    name: str = field(init=False)

    def __post_init__(self) -> None:
        runnables = import_optional(
            "LangChainModel", "langchain_core.runnables", "LangChain", "langchain"
        )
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
            ModelFailed: If a limit or a filter has cut off the response of any model in the
                runnable, or if the reply calls a tool.
            ConnectionError: If a provider has ended a response with an error or an unknown reason,
                or its stream without a reason.
            TypeError: If the runnable returns neither messages nor strings.
            Exception: Any exception of the runnable.
        """
        from langchain_core.messages import BaseMessage, convert_to_messages
        from langchain_core.runnables.config import ensure_config, merge_configs

        from effactor.agents._langchain_endings import ResponseEndings

        given = convert_to_messages([(each.role, each.content) for each in messages])
        endings = ResponseEndings(self.name)
        # Merging keeps the callbacks of a runnable that has called us.
        config = merge_configs(ensure_config(), {"callbacks": [endings]})
        texts: list[str] = []
        try:
            async with _closing(self.runnable.astream(given, config)) as parts:
                async for part in parts:
                    text = part
                    if isinstance(part, BaseMessage):
                        endings.on_output(part)
                        text = _text_of(part)
                    endings.require_complete()
                    if not isinstance(text, str):
                        raise TypeError(
                            "LangChainModel: the runnable must return messages or strings, got "
                            f"{outlined(part)}; add StrOutputParser() to its end"
                        )
                    if text:
                        texts.append(text)
                        yield str(text)
        except Exception:
            endings.require_complete()  # half a response is the reason why a parser has failed
            raise
        endings.on_output_end("".join(texts))
        endings.require_complete()


@asynccontextmanager
async def _closing[T](stream: AsyncIterator[T]) -> AsyncGenerator[AsyncIterator[T]]:
    """Close a stream without waiting for garbage collection, because it may hold a connection."""
    try:
        yield stream
    finally:
        close = getattr(stream, "aclose", None)
        if close is not None:
            await close()


def _text_of(message: BaseMessage) -> str:
    # `text` was a method before langchain-core 1.0. This function can be removed once we require
    # 1.0:
    # https://github.com/langchain-ai/langchain/blob/langchain-core==1.9.7/libs/core/langchain_core/messages/base.py
    text: Any = message.text
    return text if isinstance(text, str) else str(text())
