"""`RepeatableSteps`: since when a run has had steps that it may perform again.

A repeated step sends its messages again, and only the stored replies keep actors from handling them
twice. So `prune` must know about such steps. It has none of the user's code, and the journal alone
cannot tell it: a sleep after a failed step may be part of a `retry`, or may follow a `catch`.

A step is repeatable until it has ended, and the step of a `retry` until the outermost `retry` has
ended. That includes the pauses, and whatever else an attempt waits for, such as a permit.
"""

from collections import OrderedDict
from collections.abc import Callable
from typing import TYPE_CHECKING, Final, final

if TYPE_CHECKING:
    from effactor_interpreters.durable.machine.timers import RunTimer
    from effactor_interpreters.durable.records.events import JournalEntry
    from effactor_interpreters.fibers.attempts import Attempts

SINCE_START: Final = 0.0
"""Stands for the start of the journal, if we do not know when a repeatable step began."""


@final
class RepeatableSteps:
    """The repeatable steps of one run. A replay rebuilds them."""

    def __init__(self, is_in_flight: Callable[[str], bool]) -> None:
        """*is_in_flight* tells whether the step at a position has yet to end."""
        self._is_in_flight = is_in_flight
        # When each step began, the oldest first. The key is the step's position, or its outermost
        # `retry`. An entry that has ended stays until it is the oldest.
        self._began: OrderedDict[str | Attempts, float] = OrderedDict()
        self._latest_pauses: dict[Attempts, RunTimer] = {}
        self._latest_positions: dict[Attempts, str] = {}

    def on_step(self, entry: JournalEntry, retry: Attempts | None, now: float) -> None:
        """Record a step that begins. *retry* is the innermost `retry` that may repeat the step."""
        while retry is not None and retry.outer is not None:
            retry = retry.outer
        # A step can repeat the key of a first attempt that is unknown here, if a deployment has
        # replaced its `retry` with a loop.
        began = SINCE_START if entry.repeats else now
        key = entry.position if retry is None else retry
        if retry is not None:
            self._latest_positions[retry] = entry.position
        if key not in self._began:
            self._began[key] = began
            if entry.repeats:
                self._began.move_to_end(key, last=False)

    def on_pause(self, timer: RunTimer) -> None:
        """Record a pause of a schedule, which may be the backoff of a `retry`."""
        retry = None if timer.paused is None else timer.paused.last_retry
        if retry is not None and retry in self._began:
            self._latest_pauses[retry] = timer

    def oldest_start(self) -> float | None:
        """Return when the oldest repeatable step first began, or None if there is no such step.

        Call it only between two events, because a `retry` looks ended while it consults its
        schedule.
        """
        while self._began:
            key, began = next(iter(self._began.items()))
            if self._is_repeatable(key):
                return began
            del self._began[key]
            if not isinstance(key, str):
                self._latest_pauses.pop(key, None)
                del self._latest_positions[key]
        return None

    def positions(self) -> list[str]:
        """List where the latest attempt of each repeatable step is. Call it between two events."""
        keys = filter(self._is_repeatable, self._began)
        return [key if isinstance(key, str) else self._latest_positions[key] for key in keys]

    def _is_repeatable(self, key: str | Attempts) -> bool:
        if isinstance(key, str):
            return self._is_in_flight(key)
        if key.is_in_attempt:
            return True
        pause = self._latest_pauses.get(key)
        return pause is not None and pause.timers.is_open(pause) and pause.is_backoff
