"""`Fault`: one planned fault, with its target, time and duration, and their checks."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Final, Literal, TypeAlias, get_args

from effactor._arguments import count, number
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
    "reset",
    "refuse",
]
Recorded: TypeAlias = Kind | Literal["heal"]
Where: TypeAlias = "ActorRef[Any] | str"
Outcome: TypeAlias = Literal["error", "timeout", "maybe"]

KINDS: Final[tuple[Kind, ...]] = get_args(Kind)
RECORDED: Final[tuple[Recorded, ...]] = (*KINDS[:-2], "heal", *KINDS[-2:])
"""Tokens have the index of a kind in here, so a new one comes last."""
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


def anchor_of(where: str, target: str, **when: float | None) -> Anchor:
    """Read when a fault happens, of which one argument must tell."""
    given = [(name, value) for name, value in when.items() if value is not None]
    if len(given) != 1:
        raise ValueError(
            f"{where}: set exactly one of {', '.join(f'{name}=' for name in when)}, "
            f"got {len(given) or 'none'}"
        )
    [(name, value)] = given
    if name == "at":
        return Anchor("", "time", round(number(where, name, value) * 1e9))
    place: Any = name.replace("_", " ")
    return Anchor("" if name == "call" else target, place, count(where, name, value))


def lasting_of(where: str, lasting: float | None) -> float | None:
    """Check how long a fault lasts; None is for ever."""
    return None if lasting is None else float(number(where, "lasting", lasting, above=True))


_MOST: Final = 1e9
"""Seconds, some 30 years; and how often as slow. No date is too late for Python then."""


def check_clock(where: str, skew: object, drift: object) -> None:
    """Check the skew and the drift of a clock."""
    for name, value in (("skew", skew), ("drift", drift)):
        if isinstance(value, bool) or not isinstance(value, int | float) or not abs(value) <= _MOST:
            bounds = f"from {-_MOST:g} to {_MOST:g}"
            raise ValueError(f"{where}: {name} must be a number {bounds}, got {quoted(value)}")
    if isinstance(drift, int | float) and drift <= -1:
        raise ValueError(
            f"{where}: drift must be > -1, or time would run backwards, got {quoted(drift)}"
        )
    if not skew and not drift:
        raise ValueError(f"{where}: set skew= in seconds, or drift= as a fraction")


ONE_WAY: Final = ">"
BOTH_WAYS: Final = "|"


def sides_of(where: str, sides: tuple[Any, ...], *, one_way: bool) -> str:
    """Write down who cannot reach whom."""
    groups: list[str] = []
    for side in sides:
        if isinstance(side, ActorRef) or (isinstance(side, str) and side != "*"):
            one, got = (quoted(side),) * 2 if isinstance(side, str) else ("ref", "one actor")
            raise TypeError(f"{where}: each side is a list of actors, as in [{one}], got {got}")
        paths = ["*" if actor == "*" else path_of(where, actor) for actor in side]
        if not paths:
            raise ValueError(f"{where}: a side must not be empty")
        groups.append(" ".join(paths))
    if len(groups) < 2:  # noqa: PLR2004
        raise ValueError(
            f"{where}: expected two or more sides, as in (['/a'], ['/b']), got {len(groups)}"
        )
    named = [path for group in groups for path in group.split(" ")]
    twice = next((path for path in named if named.count(path) > 1), None)
    if twice is not None:
        raise ValueError(f"{where}: {twice} cannot be on two sides")
    return f" {ONE_WAY if one_way else BOTH_WAYS} ".join(groups)
