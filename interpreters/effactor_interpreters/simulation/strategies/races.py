"""Find the races of a run: steps that conflict, and could have come in the other order."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple, TypeAlias

from effactor_interpreters.simulation.footprints.footprint import CLOCK, Footprint, Object, RunStep

if TYPE_CHECKING:
    from collections.abc import Iterator

    from effactor_interpreters.simulation.events.events import Key

Planned: TypeAlias = "tuple[Key, Footprint | None]"
"""An event, and what it would touch; None if that is not known, and may be anything."""

Wakeup: TypeAlias = tuple[Planned, ...]
"""What has to happen from some point on so that a race comes out the other way."""


class StepRace(NamedTuple):
    """A step that something later could have come before.

    Attributes:
        at: Its index.
        wakeup: What is to happen instead, so that the later one comes before it.
    """

    at: int
    wakeup: Wakeup


class HappensBefore:
    """The partial order of the steps of one run, grown step by step.

    Sets of steps are integers, one bit a step: that is fast, and short to write.
    """

    def __init__(self) -> None:
        self._steps: list[RunStep] = []
        self._before: list[int] = []  # by step: all that must come before it
        self._writers: dict[Object, int] = {}  # by object: all that wrote it
        self._readers: dict[Object, int] = {}
        self._settings = 0  # all that set the clock
        self._following: dict[int, RunStep] = {}  # by step: of the scenario that continues at once
        self._afterwards: dict[frozenset[Object], Footprint] = {}  # by whom the scenario waits for

    def keep(self, length: int) -> None:
        """Forget the steps from *length* on."""
        del self._steps[length:]
        del self._before[length:]
        mask = _up_to(length)
        self._writers = {each: kept for each, n in self._writers.items() if (kept := n & mask)}
        self._readers = {each: kept for each, n in self._readers.items() if (kept := n & mask)}
        self._settings &= mask
        # `_afterwards` is kept: `leaves_asleep` needs what the scenario has done in all runs.
        self._following = {n: kept for n, kept in self._following.items() if n < length}

    def __len__(self) -> int:
        """Count the steps."""
        return len(self._steps)

    def leaves_asleep(self, last: Footprint, ended: set[Object], asleep: Footprint) -> bool:
        """Tell whether an event of the sleep set stays in it after a step."""
        if asleep.conflicts(last):
            return False
        if not asleep.ends:
            return True
        # The scenario may continue after this one now. Before, it would have done so after another
        # end, and what that one led to has come after it in all runs so far.
        others = ended - last.ends
        return not any(
            others.issuperset(waited_for - asleep.ends) and after.conflicts(last)
            for waited_for, after in self._afterwards.items()
            if not waited_for.isdisjoint(asleep.ends)
        )

    def conflicting(self, footprint: Footprint) -> int:
        """Find the steps whose order with a footprint may matter."""
        found = 0
        writers, readers = self._writers, self._readers
        for touched in footprint.writes:
            found |= writers.get(touched, 0) | readers.get(touched, 0)
        for touched in footprint.reads:
            found |= writers.get(touched, 0)
        if footprint.sets_clock:
            found |= readers.get(CLOCK, 0)
        if CLOCK in footprint.reads:
            found |= self._settings
        return found

    def append(self, step: RunStep) -> None:
        """Add the next step."""
        bit = 1 << len(self._steps)
        self._before.append(self._closed(self.conflicting(step.footprint)) | self._cause(step))
        self._steps.append(step)
        for touched in step.footprint.writes:
            self._writers[touched] = self._writers.get(touched, 0) | bit
        for touched in step.footprint.reads:
            self._readers[touched] = self._readers.get(touched, 0) | bit
        if step.footprint.sets_clock:
            self._settings |= bit
        if not step.is_chosen:
            waited_for = frozenset(step.obstacles)
            known = self._afterwards.get(waited_for, Footprint())
            self._afterwards[waited_for] = known.joined(step.footprint)

    def expect(self, step: RunStep) -> None:
        """Learn that the scenario continues at once after the step that is next.

        An end after which it does so cannot come before what the scenario looks at then: another
        end would be the last, and the scenario would continue after that one.
        """
        self._following[len(self._steps)] = step

    def _cause(self, step: RunStep) -> int:
        """Find the steps that must come before a step in every order: its causes."""
        causes = 0 if step.cause < 0 else 1 << step.cause
        if not step.is_chosen:
            for ended in step.obstacles:
                causes |= self._writers.get(ended, 0)  # it waited for all of that
        return self._closed(causes)

    def _closed(self, steps: int) -> int:
        """Add what must come before these steps."""
        closed = 0
        while steps:
            latest = steps.bit_length() - 1
            closed |= self._before[latest] | 1 << latest
            # `_before` is transitive, so the steps that were just added need no look of their own.
            steps &= ~closed
        return closed

    # ------------------------------------------------------------ races

    def races(self, later: RunStep, length: int) -> Iterator[StepRace]:
        """Find the steps that raced with a later one.

        Args:
            later: The later step: the one at *length*, or one that never happened.

        Yields:
            The races, the latest first.
        """
        # Only another order of sending lets it pass those of its line, and the sends race for that.
        ahead_in_line = self._closed(self._writers.get(later.line, 0) & _up_to(length))
        fixed = self._cause(later) | ahead_in_line
        candidates = self.conflicting(later.footprint) & _up_to(length) & ~fixed
        while candidates:
            index = candidates.bit_length() - 1
            candidates ^= 1 << index
            races = self.races_with(later, index, length)
            if races and self._steps[index].is_chosen:
                # What comes before that one races with *later* in the run that reverses these. Not
                # so where the scenario continues: there the end of a program is reversed.
                candidates &= ~self._before[index]
            yield from races

    def races_with(self, later: RunStep, index: int, length: int) -> list[StepRace]:
        """Find out whether one step raced with a later one.

        Args:
            length: How many steps came before the later one. For an event that never happened
                because of the other these may be all: those that do not depend on that step
                could have come before it, and have let the event happen.

        Returns:
            Where another run has to depart from this one, so that the later step comes first; empty
            if it cannot.
        """
        step = self._steps[index]
        if step.is_chosen:
            if not self._could_come_first(later, index, length):
                return []
            return [StepRace(index, self._wakeup(later, 1 << index, length))]
        # The scenario continues as soon as the last of some programs has ended. It comes after
        # *later* if the end of one of them does, which may be another one than here.
        found: list[StepRace] = []
        cause = self._cause(later)
        for program in step.obstacles:
            # The last step that wrote a program counts as its end.
            end = (self._writers.get(program, 0) & _up_to(index)).bit_length() - 1
            if end < 0 or cause >> end & 1 or not self._could_come_first(later, end, length):
                continue
            found.append(StepRace(end, self._wakeup(later, 1 << end | 1 << index, length)))
        return found

    def _could_come_first(self, later: RunStep, index: int, length: int) -> bool:
        """Tell whether *later* could have happened in place of the step at *index*."""
        earlier = self._steps[index]
        if later.key in earlier.enabled:
            return True
        is_behind = bool(later.line) and later.line == earlier.line
        # No event passes a wait of the scenario for quiet, or another event of its own line. And no
        # time passes while a turn is due.
        if later.since > earlier.segment or is_behind or (later.passes_time and earlier.is_turn):
            return False
        if later.cause >= index:
            # It came about later. Then nothing is in its way but a target that was busy.
            return not (
                later.needs_idle and earlier.target == later.target and not earlier.was_idle
            )
        # Something stood in its way: did what does not depend on *earlier* remove it?
        obstacles = later.obstacles
        if later.is_timer:
            obstacles += earlier.ready_tasks  # virtual time stands still while a task is ready
        removers = 0
        for obstacle in obstacles:
            removers |= self._writers.get(obstacle, 0)
        removers &= _up_to(length) & ~_up_to(index)
        # For an event that never happened, `enabled` is empty.
        if later.enabled:  # the last of them let it happen, with all that this one depends on
            return bool(removers) and not self._closed(removers) >> index & 1
        # It never happened, so any of them may do.
        return any(
            removers >> n & 1 and not self._before[n] >> index & 1 for n in range(index + 1, length)
        )

    def _wakeup(self, later: RunStep, without: int, length: int) -> Wakeup:
        """List all that can come before *later* without some steps, and that one."""
        steps, before = self._steps, self._before
        # `n & -n` keeps only the lowest bit of `n`.
        first = (without & -without).bit_length()  # after the earliest of those
        without |= self._writers.get(("event", later.key), 0) & ~_up_to(first)  # took it back
        # A later segment begins only when all is quiet, so none of its steps can come earlier.
        segment = steps[first - 1].segment
        chosen = (n for n in range(first, length) if steps[n].is_chosen)
        free = [
            n for n in chosen if steps[n].segment == segment and not (before[n] | 1 << n) & without
        ]
        wakeup: list[Planned] = [(steps[n].key, self.footprint(n, without)) for n in free]
        if later.is_chosen:
            wakeup.append((later.key, None))  # what it will touch then is not known yet
        return tuple(wakeup)

    def footprint(self, index: int, without: int = 0) -> Footprint:
        """Return what a step touched, and the scenario if it continues then without some steps."""
        footprint, following = self._steps[index].footprint, self._following.get(index)
        if following is None:
            return footprint
        for program in following.obstacles:
            end = (self._writers.get(program, 0) & _up_to(index)).bit_length() - 1
            if end >= 0 and (self._before[end] | 1 << end) & without:
                return footprint  # that program has yet to end
        # With the scenario's reads of the programs, their ends would conflict with each other.
        return footprint.joined(following.footprint.without(following.obstacles))


def _up_to(length: int) -> int:
    """Return the set of the steps before *length*."""
    return (1 << length) - 1
