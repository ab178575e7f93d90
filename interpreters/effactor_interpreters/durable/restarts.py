"""Restarts: find where a run has failed, and cut its journal there.

A restart keeps the events before the cut, and adds a `restart` event with a new seed.

Invariants:

* A step that succeeded before the cut is never performed again, nor is one that had begun before
  the cut and succeeded after it: its outcome is delivered again, as later signals are.
* The failed step is forgotten, so mended code may change it, and it gets a new key. With its old
  key, a provider would repeat its old failure.
* A step whose effect is unknown keeps its key: one that was in flight at the cut, and an ask that
  has timed out or was lost.
* A cut never passes a step that began after the failure, unless the operator names the cut. After a
  refund, the run would ship an unpaid order.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor._quoting import quoted
from effactor.errors import Failed, HandlerFailed, Timeout
from effactor_interpreters.durable.events import (
    SUCCEEDED,
    UNANSWERED,
    Event,
    FailurePoint,
    Reaction,
)
from effactor_interpreters.fibers.signals import Interruption

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from effactor_interpreters.durable.events import Entry

_REMEMBERED: Final = 100  # errors; a run that retries for weeks must not keep them all
_LONGEST_CHAIN: Final = 50
_LISTED: Final = 5
_NUMBERED: Final = 20


@final
@dataclass(frozen=True, slots=True)
class _Origin:
    error: object  # kept, so that no other object gets its id
    point: FailurePoint


@final
class FailureOrigins:
    """Remembers where the latest errors of a run have come from."""

    def __init__(self) -> None:
        self._origins: dict[int, _Origin] = {}  # by the id of the error
        self._last_failed_event: int | None = None

    def step_failed(self, error: object, number: int) -> None:
        """Note the error of a step, with the number of its event."""
        self._last_failed_event = number
        for each in _chain(error):
            self._origins.pop(id(each), None)  # equal constants are one object
            self._remember(each, FailurePoint(number, is_in_body=False))

    def timeout_fired(self, number: int) -> None:
        """Note the number of the event of a timeout."""
        self._last_failed_event = number

    def body_raised(self, error: BaseException, number: int) -> bool:
        """Note an exception in the program's own code; return whether it is a new one."""
        if id(error) in self._origins:
            return False
        failed_event = self._last_failed_event
        if failed_event is not None and (failed_event == number or isinstance(error, Timeout)):
            self._remember(error, FailurePoint(failed_event, is_in_body=False))
        else:
            self._remember(error, FailurePoint(number, is_in_body=True))
        return not isinstance(error, Timeout | Interruption)

    def _remember(self, error: object, point: FailurePoint) -> None:
        self._origins[id(error)] = _Origin(error, point)
        if len(self._origins) > _REMEMBERED:
            del self._origins[next(iter(self._origins))]

    def point_of(self, error: object, last_event: int) -> FailurePoint:
        """Say where the error with which the run has ended has come from."""
        origins = [self._origins.get(id(each)) for each in _chain(error)]
        for origin in origins:
            if origin is not None and not origin.point.is_in_body:
                return origin.point
        if (first_raised := origins[-1]) is not None:
            return first_raised.point
        # A timeout, or a failure that the program has made, perhaps from that of a step.
        if self._last_failed_event is not None:
            return FailurePoint(self._last_failed_event, is_in_body=False)
        return FailurePoint(last_event, is_in_body=True)


def _chain(error: object) -> Iterator[object]:
    """Yield an error, and then each that has led to it."""
    for _ in range(_LONGEST_CHAIN):
        yield error
        if isinstance(error, Failed):
            error = error.error
        elif isinstance(error, HandlerFailed):
            error = error.cause
        elif isinstance(error, BaseExceptionGroup):
            error = error.exceptions[0]  # pyright: ignore[reportUnknownMemberType, reportUnknownVariableType]
        elif isinstance(error, BaseException) and (error.__cause__ or error.__context__):
            error = error.__cause__ or error.__context__
        else:
            return


class RestartPlan(NamedTuple):
    """How a restart changes a journal.

    Attributes:
        cut: The number of the first event that is removed.
        reopened: An earlier event that replaces the one of its number; or None.
        added: The events that take the place of those from the cut on.
    """

    cut: int
    reopened: Event | None
    added: list[Event]

    def applied_to(self, events: Sequence[Event]) -> list[Event]:
        """Return the new journal."""
        kept = list(events[: self.cut])
        if self.reopened is not None:
            kept[self.reopened.number] = self.reopened
        return kept + self.added


def plan_restart(
    run: str, events: Sequence[Event], at: int | None, *, seed: str, now: float
) -> RestartPlan:
    """Plan the restart of a failed run, whose last event is its end.

    Args:
        run: Its id.
        events: Its journal.
        at: The number of the first event to remove; None for that of the failure.
        seed: The new seed.
        now: The time, in seconds since 1970.

    Raises:
        ValueError: If *at* is no event of the journal; or if it is None, and steps have begun since
            the failure.
    """
    end = events[-1]
    failure = FailurePoint(*json.loads(end.detail))
    failure_cut = failure.number + 1 if failure.is_in_body else failure.number
    cut = failure_cut if at is None else at
    if not 1 <= cut <= end.number:
        raise ValueError(
            f"restart: at must be the number of an event of the run {quoted(run)}, from 1 to "
            f"{end.number}, got {at}; its last steps are {_numbered(events)}"
        )
    # Only unread signals follow the event at which the program has ended.
    last = next(event for event in reversed(events) if Reaction.loads(event.reaction).has_ended)
    after_last = last.number + 1
    cut = min(cut, after_last)
    reopened: Event | None
    if cut == after_last or (cut == failure_cut and failure.is_in_body):
        reopened = events[cut - 1]._replace(reaction=Reaction().dumps(), is_settled=False)
        passed = _steps_begun(events[cut - 1 :])
    else:
        reopened = _without_the_step_of(events[cut], events[:cut])
        passed = _steps_begun(events[cut:])
    if passed and at is None:
        raise ValueError(_refusal(run, passed, events[:cut]))

    what = f"restart after {end.what}"
    if passed:
        what += f", and after {_listed(passed)}"
    restart = Event(cut, now, "restart", what=what, body=end.body, detail=seed)
    kept = RestartPlan(cut, reopened, []).applied_to(events)
    added = [restart]
    for event in _delivered_again(kept, events[cut:]):
        number = cut + len(added)
        added.append(
            Event(number, now, event.kind, event.key, event.what, event.body, event.detail)
        )
    return RestartPlan(cut, reopened, added)


def _steps_begun(events: Sequence[Event]) -> list[Entry]:
    reactions = (Reaction.loads(event.reaction) for event in events)
    entries = (entry for reaction in reactions for entry in reaction.begun.values())
    return [entry for entry in entries if entry.kind == "step"]


def _without_the_step_of(removed: Event, kept: Sequence[Event]) -> Event | None:
    """Return the event that began the step of this outcome, without it; None if it stays."""
    if removed.kind != "step" or removed.detail == UNANSWERED:
        return None
    for event in reversed(kept):
        reaction = Reaction.loads(event.reaction)
        if reaction.begun.pop(removed.key, None) is not None:
            return event._replace(reaction=reaction.dumps(), is_settled=False)
    return None


def _delivered_again(kept: Sequence[Event], removed: Sequence[Event]) -> Iterator[Event]:
    still_begun = {entry.position for entry in _steps_begun(kept)}
    for event in removed:
        has_succeeded = event.kind == "step" and event.detail == SUCCEEDED
        if event.kind == "signal" or (has_succeeded and event.key in still_begun):
            yield event


def _listed(steps: list[Entry]) -> str:
    texts = [f"`{entry.text}`" for entry in steps[:_LISTED]]
    if len(steps) > _LISTED:
        texts.append(f"{len(steps) - _LISTED} more")
    return ", ".join(texts)


def _numbered(events: Sequence[Event]) -> str:
    """List the last steps with their numbers: on Temporal, no command shows them."""
    steps = [event for event in events if event.kind == "step"][-_NUMBERED:]
    return ", ".join(f"`{event.what}` (at={event.number})" for event in steps) or "none"


def _refusal(run: str, passed: list[Entry], kept: Sequence[Event]) -> str:
    return (
        f"restart: after its failure, the run {quoted(run)} has performed {_listed(passed)}, which "
        "may have undone earlier steps; to perform those again, pass at= with the number of the "
        f"first of them; to continue all the same, pass at={len(kept)}; the last steps before "
        f"the failure are {_numbered(kept)}"
    )
