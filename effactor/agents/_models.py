"""Language models: their protocol, chat messages, and an agent that uses a model."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Literal, Protocol, TypeAlias, final

from typing_extensions import override

from effactor._arguments import check_choice, check_type
from effactor._quoting import quoted
from effactor.agents._agent import AgentActor

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Sequence

Role: TypeAlias = Literal["system", "user", "assistant"]

_ROLES: Final = ("system", "user", "assistant")


@final
@dataclass(frozen=True, slots=True)
class ChatMessage:
    """A part of a conversation with a language model.

    Attributes:
        role: `"system"` for instructions, `"user"`, or `"assistant"` for the model.
        content: The text.
    """

    role: Role
    content: str

    def __post_init__(self) -> None:
        """Check the fields."""
        check_choice("ChatMessage", "role", self.role, _ROLES)
        check_type("ChatMessage", "content", self.content, str, "a string")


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
    async def execute(self, input: str, /) -> str:
        """Return the model's reply to the input.

        Args:
            input: The message of the user.

        Returns:
            The whole reply.
        """
        model = self.model
        assert model is not None  # the constructor has seen to it
        messages = [ChatMessage("user", input)]
        if self.system_prompt:
            messages.insert(0, ChatMessage("system", self.system_prompt))
        answer: list[str] = []
        chunks = model.stream(messages)
        try:
            async for chunk in chunks:
                answer.append(chunk)
                await self.emit_chunk(chunk)
        finally:
            # Now, and not when the garbage is collected: it may hold a connection.
            close: Any = getattr(chunks, "aclose", None)
            if close is not None:
                await close()
        return "".join(answer)
