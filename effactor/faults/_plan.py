"""Functions that plan a single fault, such as `crash` and `partition`: `Faults(plan=...)`.

The time of a fault can be an event, such as "before the third event of /payment". It stays valid if
unrelated messages change, but a time such as "after 0.5 seconds" may not.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor._arguments import check_choice
from effactor._quoting import quoted
from effactor.faults._fault import (
    LASTING,
    OUTCOMES,
    Fault,
    Kind,
    Outcome,
    Where,
    anchor_of,
    called,
    check_clock,
    lasting_of,
    path_of,
    sides_of,
)

if TYPE_CHECKING:
    from collections.abc import Callable


def crash(
    actor: Where,
    *,
    before_event: int | None = None,
    after_event: int | None = None,
    before_effect: int | None = None,
    after_effect: int | None = None,
    at: float | None = None,
) -> Fault:
    """Plan a crash: an actor stops without clean-up and does not return.

    Args:
        actor: A ref or path.
        before_event: Crash before the actor handles its n-th message, which is lost.
        after_event: Crash after the step in which the actor handles its n-th message.
        before_effect: Crash before the n-th effect of the programs that the actor runs.
        after_effect: Crash after the start of this effect, when its message is already sent.
        at: Crash at this virtual time, in seconds.

    Returns:
        The fault.
    """
    return _planned("crash", **locals())


def restart(
    actor: Where,
    *,
    before_event: int | None = None,
    after_event: int | None = None,
    before_effect: int | None = None,
    after_effect: int | None = None,
    at: float | None = None,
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
    return _planned("restart", **locals())


def pause(
    actor: Where,
    *,
    before_event: int | None = None,
    after_event: int | None = None,
    at: float | None = None,
    lasting: float | None = LASTING,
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
    return _planned("pause", **locals())


def slow(
    actor: Where,
    *,
    before_event: int | None = None,
    after_event: int | None = None,
    at: float | None = None,
    lasting: float | None = LASTING,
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
    return _planned("slow", **locals())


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


def delay(actor: Where, *, before_event: int, lasting: float | None = LASTING) -> Fault:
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
    at: float | None = None,
    one_way: bool = False,
    lasting: float | None = LASTING,
) -> Fault:
    """Plan a network partition: groups of actors cannot reach each other for some time.

    Messages between the groups arrive after the partition.

    Args:
        sides: At least two groups. A group is a list of refs or paths, or `"*"` for all others.
            Runs have paths too, such as `/checkout#1`.
        before_event: An actor and the number of its event, such as `("/payment", 3)`; see `crash`.
        after_event: An actor and the number of its event; see `crash`.
        at: See `crash`.
        one_way: Whether messages from later groups to earlier ones still arrive.
        lasting: The duration in seconds; None for no end.

    Returns:
        The fault.
    """
    detail = sides_of("partition", sides, one_way=one_way)
    event = before_event or after_event
    path, number = "", None
    if event is not None:
        if not isinstance(event, tuple) or len(event) != 2:  # noqa: PLR2004  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(
                "partition: expected actor and number, as in before_event=('/payment', 3), got "
                f"{quoted(event)}"
            )
        path, number = path_of("partition", event[0]), event[1]
    anchor = anchor_of(
        "partition",
        path,
        before_event=number if before_event is not None else None,
        after_event=number if after_event is not None else None,
        at=at,
    )
    return Fault("partition", path, anchor, detail, lasting_of("partition", lasting))


def clock(
    actor: Where,
    *,
    skew: float = 0.0,
    drift: float = 0.0,
    before_event: int | None = None,
    after_event: int | None = None,
    at: float | None = None,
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
    check_clock("clock", skew, drift)
    detail = f"{skew!r} {drift!r}"
    return _planned(
        "clock", actor, detail=detail, before_event=before_event, after_event=after_event, at=at
    )


def mailbox_full(actor: Where, *, call: int = 1) -> Fault:
    """Plan a full mailbox: the n-th message to an actor is rejected.

    Args:
        actor: A ref or path.
        call: The number of the message, from 1.

    Returns:
        The fault; the sender gets `MailboxFull`.
    """
    return _planned("mailbox_full", actor, call=call)


def external(function: Callable[..., Any] | str, outcome: Outcome, *, call: int = 1) -> Fault:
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
    name = function if isinstance(function, str) else called(function)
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
    detail: str = "",
    lasting: float | None = None,
    **when: float | None,
) -> Fault:
    path = path_of(kind, actor)
    return Fault(kind, path, anchor_of(kind, path, **when), detail, lasting_of(kind, lasting))
