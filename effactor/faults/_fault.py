"""`Fault`: one planned fault, with its target, time and duration."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Final, Literal, TypeAlias, get_args

from effactor._quoting import quoted
from effactor.actors._ref import ActorRef

Kind: TypeAlias = Literal[
    "crash",
    "restart",
    "pause",
    "slow",
    "drop",
    "duplicate",
    "delay",
    "reorder",
    "partition",
    "clock",
    "mailbox_full",
    "external",
    "buggify",
]
Recorded: TypeAlias = Kind | Literal["heal"]
Where: TypeAlias = "ActorRef[Any] | str"
Outcome: TypeAlias = Literal["error", "timeout", "maybe"]

KINDS: Final[tuple[Kind, ...]] = get_args(Kind)
RECORDED: Final[tuple[Recorded, ...]] = (*KINDS, "heal")
OUTCOMES: Final[tuple[Outcome, ...]] = get_args(Outcome)
LASTING: Final = 10.0
"""The default duration of a temporary fault, in seconds of virtual time."""


@dataclass(frozen=True, slots=True)
class Anchor:
    """When a planned fault happens.

    Attributes:
        of: Path of the actor whose events or effects count; "" for a time, or for calls.
        place: `before event`, `after event`, `before effect`, `after effect`, `call` or `time`.
        at: The number of the event, effect or call, from 1; for a time, nanoseconds.
    """

    of: str
    place: Literal["before event", "after event", "before effect", "after effect", "call", "time"]
    at: int


@dataclass(frozen=True, slots=True)
class Fault:
    """One planned fault. Create it with `crash(...)`, `drop(...)` and the like.

    Attributes:
        kind: The kind of fault.
        target: Path of the affected actor; for `external` and `buggify` the name of the function or
            site.
        anchor: The time.
        detail: Other parameters: sides of a partition, an outcome, numbers.
        lasting: The duration in seconds of virtual time; None for no end.
    """

    kind: Kind
    target: str
    anchor: Anchor
    detail: str = ""
    lasting: float | None = None


def path_of(where: str, actor: object) -> str:
    """Read a path."""
    if isinstance(actor, ActorRef):
        path: str = actor.path
        return path
    if not isinstance(actor, str):
        raise TypeError(
            f"{where}: an actor must be a ref or a path such as '/payment', got {quoted(actor)}"
        )
    if not actor.strip("/"):
        raise ValueError(f"{where}: the path of an actor must not be empty, got {quoted(actor)}")
    return actor if actor.startswith("/") else f"/{actor}"


def called(function: Any) -> str:
    """Name a function of `free_call`, equal in every process."""
    return str(getattr(function, "__qualname__", None) or type(function).__qualname__)
