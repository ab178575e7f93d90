"""Record the program's reaction to each event, and compare it with the stored journal.

The rule: **at each event, a replay must begin exactly what the journal records, at the same
positions. It must cancel the same things, give each signal to the same wait, and must not end.**
Otherwise the run is stuck. An unsettled reaction is a lower bound: code may add to it.

Invariant: what a version of the code adds to a journal never makes that version stuck. So the last
version that has continued a run can always replay it.

The journal has only steps and waits. So if a branch of a `race` computes for long without either,
and no step or timer has decided that race, any edit of the branch can change the winner.

Rejected:

* Deriving keys from a step's content. Two equal steps exchanged their outcomes when they were
  swapped. A step that was rewritten while in flight got a new key, and so had its effect twice.
* Comparing only outcomes. Old runs performed a step that was inserted before a wait, and an
  exception in new code ran their compensations.
* Comparing the journal as a whole, not event by event. If new code began a step only after the
  event with its outcome, the step would be performed again.
* Treating a branch as swapped whenever the journal has its call at another position. After a
  deployment had changed an argument, the next loop iteration stored the new call, and then neither
  the new code nor the old code matched.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import cached_property
from typing import Final, NamedTuple, final

from effactor._internal.quoting import is_hiding_text
from effactor_interpreters.durable.machine.positions import may_be_concurrent
from effactor_interpreters.durable.records.events import (
    JournalEntry,
    JournalEvent,
    Reaction,
    shown_text,
)
from effactor_interpreters.storage.values import is_same_digest

_NO_REACTION: Final = Reaction()
_NOTHING: Final = "nothing"
_AFTER_A_CHANGE: Final = "restore the code, and put the change behind free_patched"
_DURING_A_CLEANUP: Final = (
    "an operator has ended the run at an exception, and this code cleans up in another way than "
    "the code that raised it; let a worker with that code finish the cleanup, or terminate the run "
    "and undo its steps yourself"
)
_WITHOUT_A_CHANGE: Final = (
    "if the code is unchanged, it may read a clock, random numbers or a database outside of a "
    "step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a "
    "set, which differs between processes, so use sorted(...)"
)


class Difference(NamedTuple):
    """The first position at which the code's behavior differs from the journal."""

    position: str
    stored: str
    found: str

    def describe(self, place: str, *, is_cleaning_up: bool) -> str:
        """Describe the difference in a sentence, followed by advice.

        *is_cleaning_up* means that the run was stuck at an exception, and an operator has cancelled
        or failed it.
        """
        way_out = f"{_AFTER_A_CHANGE}; {_WITHOUT_A_CHANGE}"
        if is_cleaning_up:
            way_out = _DURING_A_CLEANUP
        return f"{place} its journal has {self.stored}, but this code {self.found}; {way_out}"


# A stuck run stores its `Difference` only as the two phrases, and the web UI has no code with which
# to replay the run. So the next two functions read the phrases that this module writes.


def entry_in_phrase(stored: str) -> str:
    """Return the entry's description if `Difference.stored` is just an entry; otherwise ""."""
    return stored.strip("`") if stored.startswith("`") else ""


def words_of_phrase(phrase: str) -> list[str]:
    """Split `Difference.stored` or `Difference.found` into words that can be compared."""
    return phrase.removeprefix("begins `").replace("`", "").split(" ")


class _BranchStart(NamedTuple):
    """The first journal entry of a branch, without its position."""

    name: str
    digest: str
    branch: str


@final
class _ChangedBranches:
    """Detects that new code has swapped two concurrent branches that start with the same step.

    Suppose that `gather(a(), b())` becomes `gather(b(), a())`, and both functions start with the
    same step. The steps still match the journal, but `b` would receive the outcomes of `a`.

    So we track each branch that now runs a different call than the journal says. A changed call is
    harmless, unless it has moved there from a concurrent branch. Branches that the current code has
    stored always match, so they are never tracked.
    """

    def __init__(self) -> None:
        self._forks: set[str] = set()
        # If the journal has call A at a position where the code now runs call B, then A has "left"
        # that position and B has "entered" it. We keep each call's latest position.
        self._left: dict[_BranchStart, str] = {}
        self._entered: dict[_BranchStart, str] = {}

    def has_moved(self, stored: JournalEntry, found: JournalEntry) -> bool:
        """Return whether new code has moved a call from one concurrent branch to another.

        *stored* is the journal's entry, and *found* is the entry that the replay has produced. We
        remember any difference between them, to compare it with later entries.
        """
        if stored.kind == "fork":
            self._forks.add(stored.position)
        if stored.branch == found.branch:
            return False
        position = stored.position
        others = [self._entered.get(_start_of(stored)), self._left.get(_start_of(found))]
        if stored.branch:
            self._left[_start_of(stored)] = position
        if found.branch:
            self._entered[_start_of(found)] = position
        return any(other and may_be_concurrent(other, position, self._forks) for other in others)


@final
class ReactionRecorder:
    """Records what one run's program does at each event, for comparison with the journal.

    Attributes:
        stored: The reaction that the journal has for the current event.
        found: What the program has actually done since that event.
    """

    def __init__(self, journal: Sequence[JournalEvent]) -> None:
        self._journal = journal
        self._event = journal[0]
        self._changed_branches = _ChangedBranches()
        self._swapped: JournalEntry | None = None
        self._patches: dict[str, bool] = {}
        self.stored: Reaction = Reaction()
        self.found: Reaction = Reaction()

    def start(self, event: JournalEvent) -> None:
        """Start recording the reaction to *event*.

        Raise `ValueError` if the event's stored reaction is damaged.
        """
        self._event = event
        self.stored = _NO_REACTION if event.reaction == "{}" else Reaction.loads(event.reaction)
        stored = self.stored
        # These fields record how the run got stuck at this event and was repaired. A replay cannot
        # recompute them, so we copy them.
        self.found = Reaction(
            raises=stored.raises,
            interrupts=stored.interrupts,
            unwindings=dict(stored.unwindings),
            was_held=stored.was_held,
            continued_at=stored.continued_at,
            renews_key=stored.renews_key,
            has_changed_arguments=stored.has_changed_arguments,
        )

    def forget_journal(self) -> None:
        """Drop the journal after the replay to save memory, because a run may wait for weeks."""
        # Remember the stored `free_patched` names, so that a later call does not store them again.
        for name in self._stored_patches:
            self._patches.setdefault(name, True)
        self._journal = ()
        self.stored = _NO_REACTION
        self.found = Reaction()
        self._changed_branches = _ChangedBranches()

    # ------------------------------------------------------------ recording the program's actions

    def begin(
        self, entry: JournalEntry, described: Callable[[JournalEntry], JournalEntry] | None = None
    ) -> JournalEntry:
        """Record that the program starts *entry*. Return the stored entry instead if it matches.

        Args:
            entry: Needs only the fields that a replay compares.
            described: Fills in the fields for display. It is not called if the stored entry
                matches.
        """
        stored = self.stored.begun.get(entry.position)
        if stored is not None and _is_same(stored, entry):
            if self._changed_branches.has_moved(stored, entry):
                self._swapped = stored
            entry = stored
        elif described is not None:
            entry = described(entry)
        self.found.begun[entry.position] = entry
        return entry

    def is_new(self, position: str) -> bool:
        """Return whether the entry at *position* was started in reaction to the current event.

        If so, the engine has not seen the entry yet.
        """
        return position in self.found.begun

    def cancel(self, position: str) -> None:
        """Record that the program no longer waits for the entry at *position*."""
        # An entry that is started and cancelled at the same event has no effect, so we drop it.
        entry = self.found.begun.pop(position, None)
        if entry is None:
            self.found.cancelled.append(position)
        elif entry.kind == "pause":
            # Keep a record that this retry pause existed. Otherwise, if a finalizer now starts a
            # step, the journal shows that step with no pause before it. A replay would then wrongly
            # skip the pause, as if it had been added to the code later.
            self.found.cancelled_pauses.append(position)

    def has_skipped(self, pause: str, next_position: str) -> bool:
        """Return whether the journal went straight to *next_position*, without *pause*.

        That happens if the pause was added to the code after the run had passed this place.
        """
        had_pause = pause in self.stored.begun or pause in self.stored.cancelled_pauses
        return not had_pause and next_position in self.stored.begun

    def patched(self, name: str) -> bool:
        """Return the result of `free_patched(name)` for this run."""
        if name not in self._patches:
            # Return True, so that the run uses the new code. The exception is a replayed event that
            # was first processed by older code, without this `free_patched(name)` call.
            # An event that comes after the journal has its patches only in its own reaction.
            is_stored = name in self._stored_patches or name in self.stored.patches
            is_patched = not self._event.is_settled or is_stored
            self._patches[name] = is_patched
            if is_patched:
                self.found.patches.append(name)
        return self._patches[name]

    @cached_property
    def _stored_patches(self) -> list[str]:
        return [name for reaction in self._reactions_with("patches") for name in reaction.patches]

    def _reactions_with(self, name: str) -> Iterator[Reaction]:
        """Yield the stored reactions whose JSON mentions the field *name*.

        For speed, the other reactions are not decoded.
        """
        marker = f'"{name}":'
        return (
            Reaction.loads(event.reaction) for event in self._journal if marker in event.reaction
        )

    # ------------------------------------------------------------ comparing with the stored journal

    def difference(
        self, texts: Callable[[str], str], behavior: Callable[[], str]
    ) -> Difference | None:
        """Compare what the program did at this event with the journal; None if they match.

        Args:
            texts: Returns the description of the entry at a position.
            behavior: Describes what the program does now, such as "waits for signal 'go'".
        """
        stored = self.stored
        found = self.found
        if self._swapped is not None:
            swapped = "has exchanged it with another branch that begins in the same way"
            return Difference(self._swapped.position, f"`{shown_text(self._swapped)}`", swapped)
        # A new event has no stored reaction, so there is nothing to compare.
        is_new = stored is _NO_REACTION and not self._event.is_settled
        if is_new or stored == found:
            return None
        return next(self._differences(texts, behavior), None)

    def has_other_arguments(self, position: str) -> bool:
        """Return whether the step at *position* has the stored name, but different arguments."""
        stored = self.stored.begun.get(position)
        found = self.found.begun.get(position)
        if stored is None or found is None:
            return False
        return stored.name == found.name and stored.digest != found.digest

    def place_of(self, position: str) -> str:
        """Describe *position* by an event number, as `effactor runs show` and the web page do.

        Return "at event N" if the entry at *position* ended at event N. If it has not ended, return
        "after event N" with the number of the current event.
        """
        current = self._event
        if current.kind == "timeout" and current.key == position:
            return f"at event {current.number}"
        for event in self._journal[current.number :]:
            if event.kind in {"step", "timer"} and event.key == position:
                return f"at event {event.number}"
        for reaction in self._reactions_with("received"):
            if position in reaction.received:
                return f"at event {reaction.received[position]}"
        return f"after event {current.number}"

    def _differences(
        self, texts: Callable[[str], str], behavior: Callable[[], str]
    ) -> Iterator[Difference]:
        stored = self.stored
        found = self.found
        event = self._event
        is_settled = event.is_settled
        if is_settled and found.was_ignored != stored.was_ignored:
            waits = "does not wait for that" if found.was_ignored else "still waits for that"
            yield Difference(event.key, f"the end of `{self._ended_by(event)}`", waits)
        for position, entry in found.begun.items():
            stored_entry = stored.begun.get(position)
            if stored_entry is None and is_settled:
                yield Difference(
                    position, self._instead_of(position), f"begins `{shown_text(entry)}`"
                )
            # An identity check is enough, because `begin` reuses the stored entry if it matches.
            elif stored_entry is not None and stored_entry is not entry:
                yield _changed(stored_entry, entry)
        for position, stored_entry in stored.begun.items():
            if position not in found.begun:
                yield Difference(position, f"`{shown_text(stored_entry)}`", behavior())
        for position in sorted(set(stored.cancelled) - set(found.cancelled)):
            yield Difference(position, f"cancelled `{texts(position)}`", "does not cancel it")
        for position, number in stored.received.items():
            if found.received.get(position) != number:
                given = f"given the signal of event {number} to this wait"
                yield Difference(position, given, "does not")
        for signal in sorted(stored.set_aside.keys() - found.set_aside.keys()):
            yield Difference("", f"set aside the signal of event {signal}", "does not wait for it")
        # The remaining checks report actions of the code that are missing from the journal. Skip
        # them if the stored reaction is incomplete, because extra actions are then allowed.
        if not is_settled:
            return
        for position in sorted(set(found.cancelled) - set(stored.cancelled)):
            yield Difference(position, f"`{texts(position)}`", f"cancels it, and {behavior()}")
        for position in sorted(found.received.keys() - stored.received.keys()):
            yield Difference(position, "a wait without a signal", "gives it one")
        if found.final_errors != stored.final_errors:
            stored_text = (
                "a cleanup that has failed" if stored.final_errors else "no failed cleanup"
            )
            yield Difference("", stored_text, behavior())
        if found.has_ended != stored.has_ended:
            yield Difference("", "an end" if stored.has_ended else "no end", behavior())

    def _ended_by(self, event: JournalEvent) -> str:
        """Describe the entry whose end *event* records."""
        if event.kind not in {"step", "stopped"} or not is_hiding_text():
            return event.what
        for reaction in self._reactions_with("begun"):
            if event.key in reaction.begun:
                return shown_text(reaction.begun[event.key])
        return "a step"

    def _instead_of(self, position: str) -> str:
        """Describe what the journal expected instead of the new entry at *position*.

        We look in the same branch for a stored entry, such as a pause, that the replay did not
        start.
        """
        path = position.rpartition(".")[0]
        for other, entry in self.stored.begun.items():
            if other.rpartition(".")[0] == path and other not in self.found.begun:
                return f"`{shown_text(entry)}`"
        return _NOTHING


def _changed(stored: JournalEntry, found: JournalEntry) -> Difference:
    stored_text = shown_text(stored)
    found_text = shown_text(found)
    if stored_text != found_text:
        return Difference(stored.position, f"`{stored_text}`", f"begins `{found_text}`")
    if stored.name != found.name:
        return Difference(stored.position, f"`{stored.name}`", f"begins `{found.name}`")
    # The texts and names are equal, so the arguments must differ. A text does not show every
    # difference, because it is shortened and omits hidden fields and message ids.
    return Difference(stored.position, f"`{stored_text}`", "begins it with other arguments")


def _is_same(stored: JournalEntry, found: JournalEntry) -> bool:
    has_same_name = stored.name == found.name and stored.kind == found.kind
    return has_same_name and is_same_digest(stored.digest, found.digest)


def _start_of(entry: JournalEntry) -> _BranchStart:
    return _BranchStart(entry.name, entry.digest, entry.branch)
