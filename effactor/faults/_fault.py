"""`Fault`: one planned fault, and the functions that plan one, such as `crash` and `partition`.

The time of a fault can be an event, such as "before the third event of /payment". It stays valid if
unrelated messages change, but a time such as "after 0.5 seconds" may not.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from typing import Any, Final, Literal, TypeAlias, get_args

from effactor._internal.arguments import Duration, check_choice, count, in_seconds, to_seconds
from effactor._internal.quoting import quoted
from effactor.actors._ref import ActorRef

Kind: TypeAlias = Literal[  # noqa: UP040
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
    "kill_replica",
    "pause_replica",
]
type Recorded = Kind | Literal["heal"]
Where: TypeAlias = ActorRef[Any] | str  # noqa: UP040
Outcome: TypeAlias = Literal["error", "timeout", "maybe"]  # noqa: UP040
type AnchorPlace = Literal[
    "before event", "after event", "before effect", "after effect", "call", "time"
]

KINDS: Final[tuple[Kind, ...]] = get_args(Kind)
RECORDED_KINDS: Final[tuple[Recorded, ...]] = (*KINDS[:-4], "heal", *KINDS[-4:])
"""All fault kinds that a replay token can contain. A token stores each kind as its index in this
tuple, so add new kinds at the end.
"""
OUTCOMES: Final[tuple[Outcome, ...]] = get_args(Outcome)
DEFAULT_DURATION: Final = 10.0
"""The default duration of a temporary fault, in seconds of virtual time."""
SKEW: Final = 60.0
"""How many seconds a clock jumps in a clock fault that the simulator chooses by itself."""
DRIFT: Final = 0.5
"""The fraction by which a clock runs slow or fast, in a fault that the simulator chooses itself."""


@dataclass(frozen=True, slots=True)
class Anchor:
    """The point in a run at which a planned fault happens.

    Attributes:
        of: The path of the actor whose events or effects are counted. Empty for `call` and `time`.
        place: `before event`, `after event`, `before effect`, `after effect`, `call` or `time`.
        at: The number of the event, effect or call, from 1. For `time`, the time in nanoseconds.
    """

    of: str
    place: AnchorPlace
    at: int


@dataclass(frozen=True, slots=True)
class Fault:
    """One planned fault. Create it with `crash(...)`, `drop(...)` and the like.

    Attributes:
        kind: The kind of fault.
        target: Path of the affected actor; for `external` and `buggify` the name of the function or
            site.
        anchor: When the fault happens.
        detail: Other parameters: sides of a partition, or an outcome.
        lasting: The duration in seconds of virtual time; None for no end.
        skew: As in `clock`; 0 for other faults.
        drift: As in `clock`; 0 for other faults.
    """

    kind: Kind
    target: str
    anchor: Anchor
    detail: str = ""
    lasting: float | None = None
    skew: float = 0.0
    drift: float = 0.0


def path_of(where: str, actor: object) -> str:
    """Return the absolute path of an actor that is given as a ref or a path."""
    if isinstance(actor, ActorRef):
        return actor.path
    if not isinstance(actor, str):
        raise TypeError(
            f"{where}: an actor must be a ref or a path such as '/payment', got {quoted(actor)}"
        )
    if not actor.strip("/"):
        raise ValueError(f"{where}: the path of an actor must not be empty, got {quoted(actor)}")
    return actor if actor.startswith("/") else f"/{actor}"


def stable_name(function: object) -> str:
    """Return a name that identifies a `free_call` function in every process."""
    return str(getattr(function, "__qualname__", None) or type(function).__qualname__)


_PLACE_OF_ARGUMENT: Final[dict[str, AnchorPlace]] = {
    "before_event": "before event",
    "after_event": "after event",
    "before_effect": "before effect",
    "after_effect": "after effect",
}


def anchor_of(where: str, target: str, **when: Duration | None) -> Anchor:
    """Convert a keyword such as `before_event=3` or `at=0.5` to an `Anchor`.

    Exactly one value in *when* must be set.
    """
    given = [(name, value) for name, value in when.items() if value is not None]
    if len(given) != 1:
        names = ", ".join(f"{name}=" for name in when)
        raise ValueError(f"{where}: set exactly one of {names}, got {len(given) or 'none'}")
    [(name, value)] = given
    if name == "at":
        return Anchor("", "time", round(in_seconds(where, name, value) * 1e9))
    if name == "call":
        return Anchor("", "call", count(where, name, value))
    return Anchor(target, _PLACE_OF_ARGUMENT[name], count(where, name, value))


def checked_duration(where: str, lasting: Duration | None) -> float | None:
    """Validate a fault's duration and convert it to seconds. None means that it never ends."""
    if lasting is None:
        return None
    return float(in_seconds(where, "lasting", lasting, above=True))


_CLOCK_LIMIT: Final = 1e9
"""The maximum skew (in seconds, about 30 years) and the maximum drift of a faulty clock.

The limit keeps the clock's time within the range of `datetime`.
"""


def check_clock(where: str, skew: object, drift: object) -> None:
    """Check the skew and the drift of a clock."""
    for name, value in (("skew", skew), ("drift", drift)):
        if (
            isinstance(value, bool)
            or not isinstance(value, int | float)
            or not -_CLOCK_LIMIT <= value <= _CLOCK_LIMIT
        ):
            bounds = f"from {-_CLOCK_LIMIT:g} to {_CLOCK_LIMIT:g}"
            raise ValueError(f"{where}: {name} must be a number {bounds}, got {quoted(value)}")
    if isinstance(drift, int | float) and drift <= -1:
        raise ValueError(
            f"{where}: drift must be > -1, or time would run backwards, got {quoted(drift)}"
        )
    if not skew and not drift:
        raise ValueError(f"{where}: set skew= in seconds, or drift= as a fraction")


ONE_WAY: Final = ">"
BOTH_WAYS: Final = "|"


def sides_of(where: str, sides: Iterable[Iterable[Where]], *, one_way: bool) -> str:
    """Validate a network partition's groups of actors, and encode them like `/a /b | *`."""
    groups: list[str] = []
    for side in sides:
        if isinstance(side, ActorRef):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(f"{where}: each side is a list of actors, as in [ref], got one actor")
        if isinstance(side, str) and side != "*":
            raise TypeError(
                f"{where}: each side is a list of actors, as in [{quoted(side)}], "
                f"got {quoted(side)}"
            )
        paths = ["*" if actor == "*" else path_of(where, actor) for actor in side]
        if not paths:
            raise ValueError(f"{where}: a side must not be empty")
        groups.append(" ".join(paths))
    if len(groups) < 2:  # noqa: PLR2004
        raise ValueError(
            f"{where}: expected two or more sides, as in (['/a'], ['/b']), got {len(groups)}"
        )
    named = [path for group in groups for path in group.split(" ")]
    for path in named:
        if named.count(path) > 1:
            raise ValueError(f"{where}: {path} cannot be on two sides")
    separator = ONE_WAY if one_way else BOTH_WAYS
    return f" {separator} ".join(groups)


def crash(
    actor: Where,
    *,
    before_event: int | None = None,
    after_event: int | None = None,
    before_effect: int | None = None,
    after_effect: int | None = None,
    at: Duration | None = None,
) -> Fault:
    """Plan a crash: an actor stops without clean-up and does not return.

    Args:
        actor: A ref or path.
        before_event: Crash before the actor handles its n-th message, which is lost.
        after_event: Crash after the step in which the actor handles its n-th message.
        before_effect: Crash before the n-th effect of the programs that the actor runs.
        after_effect: Crash after the start of this effect, when its message is already sent.
        at: Crash at this virtual time, in seconds. If the actor has not started by then, crash as
            soon as its `on_started` has returned. The other faults of an actor wait in the same
            way, and their duration counts from then. A partition does not wait.

    Returns:
        The fault.
    """
    return _planned(
        "crash",
        actor,
        before_event=before_event,
        after_event=after_event,
        before_effect=before_effect,
        after_effect=after_effect,
        at=at,
    )


def restart(
    actor: Where,
    *,
    before_event: int | None = None,
    after_event: int | None = None,
    before_effect: int | None = None,
    after_effect: int | None = None,
    at: Duration | None = None,
) -> Fault:
    """Plan a restart: an actor loses its memory and messages, and starts again with the same ref.

    Args:
        actor: A ref or path.
        before_event: See `crash`.
        after_event: See `crash`.
        before_effect: See `crash`.
        after_effect: See `crash`.
        at: See `crash`.

    Returns:
        The fault.
    """
    return _planned(
        "restart",
        actor,
        before_event=before_event,
        after_event=after_event,
        before_effect=before_effect,
        after_effect=after_effect,
        at=at,
    )


def pause(
    actor: Where,
    *,
    before_event: int | None = None,
    after_event: int | None = None,
    at: Duration | None = None,
    lasting: Duration | None = DEFAULT_DURATION,
) -> Fault:
    """Plan a pause: an actor does nothing for some time, as in a long garbage collection.

    Args:
        actor: A ref or path.
        before_event: See `crash`.
        after_event: See `crash`.
        at: See `crash`.
        lasting: The duration in seconds; None for no end.

    Returns:
        The fault.
    """
    return _planned(
        "pause", actor, lasting=lasting, before_event=before_event, after_event=after_event, at=at
    )


def slow(
    actor: Where,
    *,
    before_event: int | None = None,
    after_event: int | None = None,
    at: Duration | None = None,
    lasting: Duration | None = DEFAULT_DURATION,
) -> Fault:
    """Plan a slow actor: for some time, messages to it arrive after all other messages.

    Args:
        actor: A ref or path.
        before_event: See `crash`.
        after_event: See `crash`.
        at: See `crash`.
        lasting: The duration in seconds; None for no end.

    Returns:
        The fault.
    """
    return _planned(
        "slow", actor, lasting=lasting, before_event=before_event, after_event=after_event, at=at
    )


def drop(actor: Where, *, before_event: int) -> Fault:
    """Plan a lost message: the n-th event of an actor or run.

    If the message or reply of an ask is lost, the ask ends with its timeout. Without a timeout it
    fails with `AskLost`.

    Args:
        actor: A ref or path; a run's path, such as `/checkout#1`, for replies.
        before_event: The number of the event, from 1.

    Returns:
        The fault.
    """
    return _planned("drop", actor, before_event=before_event)


def duplicate(actor: Where, *, before_event: int) -> Fault:
    """Plan a duplicate message: the n-th event of an actor arrives twice.

    Args:
        actor: A ref or path.
        before_event: The number of the event, from 1.

    Returns:
        The fault.
    """
    return _planned("duplicate", actor, before_event=before_event)


def delay(actor: Where, *, before_event: int, lasting: Duration | None = DEFAULT_DURATION) -> Fault:
    """Plan a late message: the n-th event of an actor arrives late.

    Args:
        actor: A ref or path.
        before_event: The number of the event, from 1.
        lasting: The duration in seconds; None for no end.

    Returns:
        The fault.
    """
    return _planned("delay", actor, lasting=lasting, before_event=before_event)


def reorder(actor: Where, *, before_event: int) -> Fault:
    """Plan a reordered message: the n-th event of an actor arrives after the next event.

    Both messages have the same sender. The order of messages from different senders is always free.

    Args:
        actor: A ref or path.
        before_event: The number of the event, from 1.

    Returns:
        The fault.
    """
    return _planned("reorder", actor, before_event=before_event)


def partition(
    *sides: Any,
    before_event: tuple[Where, int] | None = None,
    after_event: tuple[Where, int] | None = None,
    at: Duration | None = None,
    one_way: bool = False,
    lasting: Duration | None = DEFAULT_DURATION,
) -> Fault:
    """Plan a network partition: groups of actors cannot reach each other for some time.

    Messages between the groups arrive after the partition.

    Args:
        sides: At least two groups. A group is a list of refs or paths, or `"*"` for all others.
            Runs have paths too, such as `/checkout#1`.
        before_event: An actor and the number of its event, such as `("/payment", 3)`; see `crash`.
        after_event: An actor and the number of its event; see `crash`.
        at: See `crash`.
        one_way: Whether messages from later groups to earlier ones still arrive. Use it to test a
            leader that still hears the others, but is no longer heard.
        lasting: The duration in seconds; None for no end.

    Returns:
        The fault.
    """
    detail = sides_of("partition", sides, one_way=one_way)
    event = before_event or after_event
    path = ""
    event_number = None
    if event is not None:
        if not isinstance(event, tuple) or len(event) != 2:  # noqa: PLR2004  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(
                "partition: expected actor and number, as in before_event=('/payment', 3), got "
                f"{quoted(event)}"
            )
        actor, event_number = event
        path = path_of("partition", actor)
    anchor = anchor_of(
        "partition",
        path,
        before_event=event_number if before_event is not None else None,
        after_event=event_number if after_event is not None else None,
        at=at,
    )
    return Fault("partition", path, anchor, detail, checked_duration("partition", lasting))


def clock(
    actor: Where,
    *,
    skew: Duration = 0.0,
    drift: float = 0.0,
    before_event: int | None = None,
    after_event: int | None = None,
    at: Duration | None = None,
) -> Fault:
    """Plan a wrong clock: it stays wrong until the end of the run.

    Args:
        actor: A ref or path.
        skew: Seconds that the clock is ahead; negative for behind.
        drift: The fraction by which the clock is too slow, greater than -1. With 0.5, timers take
            1.5 times as long.
        before_event: See `crash`.
        after_event: See `crash`.
        at: See `crash`.

    Returns:
        The fault.
    """
    skew = to_seconds(skew)
    check_clock("clock", skew, drift)
    fault = _planned("clock", actor, before_event=before_event, after_event=after_event, at=at)
    return replace(fault, skew=float(skew), drift=float(drift))


def mailbox_full(actor: Where, *, call: int = 1) -> Fault:
    """Plan a full mailbox: the n-th message to an actor is rejected.

    Args:
        actor: A ref or path.
        call: The number of the message, from 1.

    Returns:
        The fault; the sender gets `MailboxFull`.
    """
    return _planned("mailbox_full", actor, call=call)


def external(function: Callable[..., object] | str, outcome: Outcome, *, call: int = 1) -> Fault:
    """Plan the failure of the n-th `free_call` of a function that `sim.answer` stubs.

    Args:
        function: The function, or its name.
        outcome: `"error"` raises `ConnectionError` and `"timeout"` raises `TimeoutError`, both
            without the call. `"maybe"` calls the function and then raises `TimeoutError`.
        call: The number of the call, from 1.

    Returns:
        The fault.
    """
    check_choice("external", "outcome", outcome, OUTCOMES)
    if not callable(function) and not (isinstance(function, str) and function):  # pyright: ignore[reportUnnecessaryIsInstance]
        raise TypeError(
            "external: function must be a function of free_call, or its name, got "
            f"{quoted(function)}"
        )
    name = function if isinstance(function, str) else stable_name(function)
    return Fault("external", name, anchor_of("external", "", call=call), outcome)


def buggify(site: str, *, call: int = 1) -> Fault:
    """Plan that the n-th `effactor.programs.buggify(site)` returns True.

    Args:
        site: The site.
        call: The number of the call, from 1.

    Returns:
        The fault.
    """
    if not isinstance(site, str) or not site:  # pyright: ignore[reportUnnecessaryIsInstance]
        raise TypeError(
            f"buggify: site must be a non-empty string such as 'slow disk', got {quoted(site)}"
        )
    return Fault("buggify", site, anchor_of("buggify", "", call=call), "true")


def _planned(
    kind: Kind,
    actor: Where,
    *,
    lasting: Duration | None = None,
    **when: Duration | None,
) -> Fault:
    path = path_of(kind, actor)
    return Fault(kind, path, anchor_of(kind, path, **when), lasting=checked_duration(kind, lasting))
