"""`AgentCard`: the name, description, skills and types of an agent."""

from __future__ import annotations

import typing
from dataclasses import dataclass, replace
from typing import Any, final

from effactor._quoting import quoted
from effactor._type_hints import arguments_of


@final
@dataclass(frozen=True, slots=True)
class AgentCard:
    """The description of an agent: `card = AgentCard("search", skills=("web",))` in its class.

    Attributes:
        name: The name; empty for the name of the class.
        description: What the agent does, for people and language models.
        skills: The skills.
        input_type: The type of the input, the first argument of `AgentActor[...]`.
        output_type: The type of the output, the second argument.
    """

    name: str = ""
    description: str = ""
    skills: tuple[str, ...] = ()
    input_type: Any = Any
    output_type: Any = Any

    def __post_init__(self) -> None:
        """Take any sequence of skills, but no text."""
        skills: Any = self.skills
        if isinstance(skills, str) or not all(isinstance(skill, str) for skill in skills):
            raise TypeError(f"AgentCard: skills must be a tuple of strings, got {quoted(skills)}")
        object.__setattr__(self, "skills", tuple(skills))


def check_card(agent: str, card: Any) -> None:
    """Check the card of an agent."""
    if not isinstance(card, AgentCard):
        hint = f"; write card = AgentCard({quoted(card)})" if isinstance(card, str) else ""
        raise TypeError(f"{agent}: card must be an AgentCard, got {quoted(card)}{hint}")


def completed(card: AgentCard, agent: type[Any], types: tuple[Any, Any]) -> AgentCard:
    """Fill in what the class says."""
    takes, answers = types
    return replace(
        card,
        name=card.name or agent.__name__,
        description=card.description or (agent.__doc__ or "").partition("\n")[0],
        input_type=takes if card.input_type is Any else card.input_type,
        output_type=answers if card.output_type is Any else card.output_type,
    )


def types_of(agent: type[Any], base: type[Any]) -> tuple[Any, Any]:
    """Find the types of the input and the output of an agent.

    Returns:
        Both; `Any` for what is not said, and for what is written as a text that names nothing.
    """
    unknown = (typing.TypeVar, typing.ForwardRef, str)
    found = arguments_of(agent, base) or (Any, Any)
    takes, answers = (Any if isinstance(each, unknown) else each for each in found)
    return takes, answers
