"""`FaultInjector`: decide when faults happen: those of a script, of a plan, and of a budget."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from effactor.errors import NonDeterminism
from effactor.faults._budget import Situation
from effactor.faults._fault import BOTH_WAYS, ONE_WAY, OUTCOMES, Fault, Kind, Recorded
from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.runtime.lifecycle.revival import can_revive
from effactor_interpreters.runtime.scheduling.states import STOPPED
from effactor_interpreters.simulation.choices.script import Mode, RecordedFault, identity
from effactor_interpreters.simulation.events.events import SCENARIO, Event, Firing
from effactor_interpreters.simulation.faults.actions import (
    capacity_of,
    has_room,
    is_message,
    next_in_line,
    perform,
)
from effactor_interpreters.simulation.faults.events import FEW, FaultEvent, Spared, in_words, splits
from effactor_interpreters.simulation.faults.state import Cut, FaultState

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.simulation.events.events import Key
    from effactor_interpreters.simulation.events.timers import VirtualTimer
    from effactor_interpreters.simulation.world.actor_clocks import LocalClock
    from effactor_interpreters.simulation.world.world import SimulatedWorld

_OF_ACTORS: Final[tuple[Kind, ...]] = ("crash", "restart", "pause", "slow")
_OF_MESSAGES: Final[tuple[Kind, ...]] = ("drop", "duplicate", "delay", "reorder")
_LASTING: Final[frozenset[Kind]] = frozenset(("pause", "slow", "delay", "partition"))


class FaultInjector:
    """Decides when faults happen, as the conditions of its world plan and permit them.

    Attributes:
        state: What is wrong at the moment.
        taken: The faults that happened.
        over: Whether no fault is chosen any more.
        misaligned: Faults of the script that did not fit.
        injected: How many faults of each kind have happened.
        planned: The kinds that are to happen in any case.
        drew: Whether some that might have happened were drawn, because there were too many.
    """

    def __init__(
        self, world: SimulatedWorld, script: Sequence[RecordedFault] = (), mode: Mode = "strict"
    ) -> None:
        conditions = world.conditions
        faults = conditions.faults
        self.state: FaultState = FaultState(in_order=conditions.delivery != "unordered")
        self.taken: list[RecordedFault] = []
        self.over: bool = False
        self.misaligned: list[RecordedFault] = []
        self.injected: dict[str, int] = {}
        self.drew: bool = False
        self._world = world
        self._faults = faults
        self._mode = mode
        self._free: set[Kind] = {"drop"} if conditions.lossy else set()
        if conditions.duplicating:
            self._free.add("duplicate")
        self._permitted: set[Kind] = {*self._free, *(() if faults is None else faults.most)}
        self._left = 0 if faults is None else faults.budget
        self._counts: dict[Kind, int] = {}
        self.events: dict[str, int] = {}
        self._effects: dict[str, int] = {}
        self._calls: dict[tuple[str, str], int] = {}
        self._last = ""
        self._next: Event | None = None
        self._offered: dict[Any, Any] = {}
        self.copies: set[Key] = set()  # the copies and their originals: none is copied again
        self._script = [fault for fault in script if fault.place == "step"]
        self._script_within: dict[tuple[Recorded, str, str, int], RecordedFault] = {
            (fault.kind, fault.target, fault.place, fault.at): fault
            for fault in script
            if fault.place not in {"step", "time", "after event"}
        }
        self._wrong_clocks: tuple[str, ...] = ()
        if faults is not None:
            skews = (f"{faults.skew!r} 0.0", f"{-faults.skew!r} 0.0")
            self._wrong_clocks = (*skews, f"0.0 {faults.drift!r}", f"0.0 {-faults.drift!r}")
        self._times = [fault for fault in script if fault.place == "time"]
        plan = () if faults is None else faults.plan
        self.planned: tuple[Kind, ...] = tuple(fault.kind for fault in plan)
        self._plan: list[Fault] = [fault for fault in plan if fault.anchor.place == "before event"]
        after = [
            _taken(f, "after event", f.anchor.at) for f in plan if f.anchor.place == "after event"
        ]
        self._after = [fault for fault in script if fault.place == "after event"] + after
        self._plan_within: dict[tuple[Kind, str, str, int], RecordedFault] = {
            (f.kind, f.target, f.anchor.place, f.anchor.at): _taken(f, f.anchor.place, f.anchor.at)
            for f in plan
            if f.anchor.place in {"before effect", "after effect", "call"}
        }
        self._times += [_taken(f, "time", f.anchor.at) for f in plan if f.anchor.place == "time"]
        self._heals: tuple[str, ...] | None = None
        self._healing: VirtualTimer | None = None
        if faults is not None and faults.heal is not None:
            # Noted at once: a token must know of it, whenever it comes.
            at = round(faults.heal_after * SECOND)
            paths = " ".join(faults.heal)
            self._times.append(RecordedFault("heal", "", "time", at, detail=paths, planned=True))
        self._within: frozenset[Recorded] = frozenset(
            kind for kind, *_ in (*self._script_within, *self._plan_within)
        )

    def begin(self) -> None:
        """Set the timers of faults that come at a time."""
        for fault in self._times:
            self.taken.append(fault)
            if fault.kind == "heal":
                self._heals = tuple(fault.detail.split())
                what = "end of the fault phase"
                self._healing = self._world.fault_timer(fault.at, self.heal_if_planned, what)
            else:
                self._world.fault_timer(fault.at, partial(self._at_time, fault), "")

    def _at_time(self, fault: RecordedFault) -> None:
        if perform(self, self._world, fault, None):
            self.count(fault.kind)
        else:
            self.misaligned.append(fault)

    def count(self, kind: Recorded) -> None:
        """Learn that a fault has happened."""
        # Those two write the footprints of all that they touch: see `crashes`.
        if kind not in {"crash", "restart"} and self._world.footprints is not None:
            self._world.footprints.is_partial = True
        self.injected[kind] = self.injected.get(kind, 0) + 1

    # ------------------------------------------------------------ between steps

    def happened(self, event: Event) -> None:
        """Count an event of its target."""
        target = event.target
        self.events[target] = self.events.get(target, 0) + 1
        self._last = target

    def over_with(self, event: Event) -> None:
        """Carry out the faults that are planned for the moment after an event."""
        if not self._after:
            return
        number = self.events.get(event.target, 0)
        for fault in [f for f in self._after if (f.target, f.at) == (event.target, number)]:
            self._after.remove(fault)
            if not self._take(fault, None):
                self.misaligned.append(fault)

    def due(self, options: list[Event]) -> bool:
        """Let a fault happen whose time has come, if there is one.

        Args:
            options: What may happen next; not empty.
        """
        self._next = options[0]
        if self._script and self._repeat(options):
            return True
        for number, fault in enumerate(self._plan):
            anchor = fault.anchor
            count = self.events.get(anchor.of, 0)
            if count != anchor.at - 1:
                continue
            coming = [event for event in options if event.target == anchor.of]
            if fault.kind in _OF_MESSAGES:
                coming = [event for event in coming if is_message(event)]
            if not coming:
                continue
            about = coming[0] if fault.kind in _OF_MESSAGES else None
            taken = replace(
                _taken(fault, "step", self._world.steps),
                events=self.events.get(fault.target, 0),
                message=0 if about is None else identity(about),
            )
            if self._take(taken, about):
                del self._plan[number]
                return True
        return False

    def _repeat(self, options: list[Event]) -> bool:
        """Repeat the script's next fault, if this is its place."""
        steps = self._world.steps
        if self._mode == "guided":
            return self._realign(options)
        while self._script and self._script[0].at <= steps:
            fault = self._script.pop(0)
            about = _find(fault.message, options) if fault.message else None
            fits = fault.at == steps and (about is not None or not fault.message)
            if self._mode == "strict" and fault.default:
                fits = fits and identity(options[0]) == fault.default
            if fits and self._take(fault, about):
                return True
            self.misaligned.append(fault)
            if self._mode == "strict":
                found = f"{steps} events, and then {options[0].describe()}"
                raise NonDeterminism(f"fault: {in_words(fault)} after {fault.at} events", found)
        return False

    def _realign(self, options: list[Event]) -> bool:
        # Once, and not for each fault: a lossy run has thousands.
        messages = {identity(e): e for e in reversed(options) if not isinstance(e, Firing)}
        for number, fault in enumerate(self._script):
            about = None
            if fault.message:
                about = messages.get(fault.message)
                if about is None:
                    continue
            elif not self._is_time_for(fault, options[0]):
                continue
            del self._script[number]
            if self._take(fault, about):
                return True
            self.misaligned.append(fault)
            return False
        return False

    def _is_time_for(self, fault: RecordedFault, coming: Event) -> bool:
        """Tell whether a fault is due by what its target has seen, wherever that is now.

        It waits for the step at which it happened, so that the same messages are under way, but
        not beyond the target's next event.
        """
        seen = self.events.get(fault.target, 0)
        if seen != fault.events:
            return seen > fault.events
        return self._world.steps >= fault.at or coming.target == fault.target

    def end(self) -> list[RecordedFault]:
        """List the faults of the script that never found their place."""
        after = [fault for fault in self._after if not fault.planned]
        return [*self.misaligned, *self._script, *self._script_within.values(), *after]

    def _take(self, fault: RecordedFault, about: Event | None) -> bool:
        noted = len(self._world.records) + 1
        if fault.place == "step":
            # A script may be of another run: the token of this one must find it where it is now.
            fault = replace(
                fault,
                at=self._world.steps,
                events=self.events.get(fault.target, 0),
                default=0 if fault.message or self._next is None else identity(self._next),
            )
        if not perform(self, self._world, fault, about):
            return False
        self._note(fault, noted, about)
        return True

    def _note(self, fault: RecordedFault, record: int, about: Event | None = None) -> None:
        """Note a fault that happens, with the number of its record in the trace."""
        self.taken.append(fault)
        self.count(fault.kind)
        if not fault.planned:
            self._world.faults_in_words.append((record, FaultEvent(fault, about)))

    def take(self, event: FaultEvent) -> None:
        """Let a fault happen that was chosen."""
        kind = event.fault.kind
        self._spend(kind)
        self._take(event.fault, event.about)

    def _spend(self, kind: Recorded) -> None:
        if kind != "heal" and kind not in self._free:
            self._left -= 1
            self._counts[kind] = self._counts.get(kind, 0) + 1

    # ------------------------------------------------------------ the budget

    def offers(self, options: list[Event]) -> list[FaultEvent]:
        """List the faults that could happen now, and would make a difference.

        Args:
            options: What may happen next; not empty.
        """
        if self.over or not self._permitted or (self._left <= 0 and not self._free):
            return []
        found: list[FaultEvent] = []
        self._offer_actors(options, found)
        messages = [event for event in options if is_message(event)]
        for kind in _OF_MESSAGES:
            if self._may(kind):
                for event in messages:
                    self._offer_message(kind, event, found)
        if self._may("partition"):
            self._offer_partitions(messages, found)
        return found

    def _may(self, kind: Kind) -> bool:
        if kind not in self._permitted or self.over:
            return False
        if kind in self._free:
            return True
        if self._left <= 0:
            return False
        most = None if self._faults is None else self._faults.most.get(kind)
        return most is None or self._counts.get(kind, 0) < most

    def _hits(self, kind: Kind, target: str) -> bool:
        return kind in self._free or (
            self._faults is not None and self._faults.permits(kind, target)
        )

    def _lasts(self, kind: Kind) -> int:
        if self._faults is None or kind not in _LASTING:
            return -1
        return round(self._faults.lasting * SECOND)

    def _offer_actors(self, options: list[Event], found: list[FaultEvent]) -> None:
        kinds: list[Kind] = [kind for kind in _OF_ACTORS if self._may(kind)]
        if not kinds:
            return
        for path in dict.fromkeys([*(event.target for event in options), self._last]):
            cell = self._world.cell_at(path)
            if cell is None or not can_revive(cell):
                continue
            mail = sum(event.target == path for event in options)
            for kind in kinds:
                if not self._hits(kind, path) or path in self._already_has(kind):
                    continue
                if kind in {"crash", "restart"} and self._world.crashes.is_starting(cell):
                    continue
                # The same again, as long as nothing happens to it, is no other fault.
                if self._is_new((kind, path), (self.events.get(path, 0), mail)):
                    self._offer(found, kind, path)

    def _already_has(self, kind: Kind) -> dict[str, None]:
        return {"pause": self.state.paused, "slow": self.state.slow}.get(kind, {})

    def _offer_message(self, kind: Kind, event: Event, found: list[FaultEvent]) -> None:
        if not (self._hits(kind, event.target) or self._hits(kind, event.source)):
            return
        if kind == "duplicate" and (event.key in self.copies or not has_room(event)):
            return
        if kind == "reorder" and next_in_line(event) is None:
            return
        if self._is_new((kind, event.key), True):  # noqa: FBT003 - a mark
            self._offer(found, kind, event.target, about=event)

    def _offer_partitions(self, messages: Sequence[Event], found: list[FaultEvent]) -> None:
        ends = dict.fromkeys(path for event in messages for path in (event.source, event.target))
        for path in ends:
            cell = self._world.cell_at(path)
            if cell is None or not self._hits("partition", path):
                continue
            if path in self.state.down():
                continue
            about = tuple(e.key for e in messages if path in (e.source, e.target))
            if not self._is_new(("partition", path), about):
                continue
            sides = [f"{path} {BOTH_WAYS} *"]
            if any(event.source == path for event in messages):
                sides.append(f"{path} {ONE_WAY} *")
            if any(event.target == path for event in messages):
                sides.append(f"* {ONE_WAY} {path}")
            for detail in sides:
                self._offer(found, "partition", path, detail=detail)
        actors = [path for path in self._world.roots() if self._hits("partition", path)]
        seed = f"{self._world.seed}:sides:{self._world.steps}"
        for detail, held in splits(actors, messages, seed):
            self.drew = self.drew or len(actors) > FEW
            if self._is_new(("partition", detail), held):
                target = min(Cut.read(detail).minority())
                self._offer(found, "partition", target, detail=detail)

    def _is_new(self, what: Any, situation: Any) -> bool:
        if self._offered.get(what) == situation:
            return False
        self._offered[what] = situation
        return True

    def _offer(
        self,
        found: list[FaultEvent],
        kind: Kind,
        target: str,
        about: Event | None = None,
        detail: str = "",
    ) -> None:
        lasting, message = self._lasts(kind), 0 if about is None else identity(about)
        hit = Cut.read(detail).minority() if kind == "partition" else frozenset((target,))
        if not self._recovers(kind, target, lasting, hit):
            return
        steps, events = self._world.steps, self.events.get(target, 0)
        taken = RecordedFault(kind, target, "step", steps, events, message, detail, lasting)
        found.append(FaultEvent(taken, about))

    def _recovers(
        self, kind: Kind, target: str, lasting: int, hit: frozenset[str] = frozenset()
    ) -> bool:
        recoverable = None if self._faults is None else self._faults.recoverable
        if recoverable is None:
            return True
        down = {*self._world.crashes.crashed, *self.state.down()}
        forgetful = {*self.state.forgetful, *self._world.crashes.crashed}
        if kind in {"crash", "pause", "partition"}:
            down |= hit or {target}
        if kind in {"crash", "restart"}:
            forgetful.add(target)
        seconds: float | None = 0.0
        if kind == "crash":
            seconds = None
        elif kind in _LASTING:
            seconds = None if lasting < 0 else lasting / SECOND
        situation = Situation(
            kind, target, seconds, frozenset(down), frozenset(forgetful), len(self.taken)
        )
        return bool(recoverable(situation))

    # ------------------------------------------------------------ within a step

    def counts(self, kind: Kind) -> bool:
        """Tell whether a kind of fault may happen within a step."""
        return kind in self._permitted or kind in self._within

    def call(self, kind: Kind, target: str, outcomes: Sequence[str]) -> str | None:
        """Decide what goes wrong with a call.

        Returns:
            One of *outcomes*, or what a plan or script says; None if all goes well.
        """
        number = self._calls[kind, target] = self._calls.get((kind, target), 0) + 1
        return self._within_step(kind, target, "call", number, outcomes)

    def _within_step(
        self, kind: Kind, target: str, place: Any, number: int, outcomes: Sequence[str]
    ) -> str | None:
        key = (kind, target, place, number)
        fault = self._script_within.pop(key, None) or self._plan_within.pop(key, None)
        if fault is None and self._may(kind) and self._hits(kind, target):
            fault = self._draw(kind, target, place, number, outcomes)
        if fault is None:
            return None
        self._note(fault, len(self._world.records) + 1)
        return fault.detail

    def _draw(
        self, kind: Kind, target: str, place: Any, number: int, outcomes: Sequence[str]
    ) -> RecordedFault | None:
        if not self._recovers(kind, target, -1):
            return None
        events = self.events.get(target, 0)
        faults = [
            FaultEvent(RecordedFault(kind, target, place, number, events, 0, outcome))
            for outcome in outcomes
        ]
        index = self._world.tape.fault(Spared(faults[0].fault), faults)
        if index is None:
            return None
        self._spend(kind)
        return faults[index].fault

    def outside(self, name: str) -> str | None:
        """Decide what goes wrong with a call of a function that `sim.answer` replaces."""
        return self.call("external", name, OUTCOMES) if self.counts("external") else None

    def effect(self, cell: Cell) -> Callable[[str], bool]:
        """Count an effect of an actor's program.

        Returns:
            A function to call before and after the effect: it crashes the actor if that fault
            happens there, and tells whether it has.
        """
        path = cell.ref.path
        number = self._effects[path] = self._effects.get(path, 0) + 1

        def strikes(place: str) -> bool:
            if cell.state == STOPPED or not can_revive(cell):
                return False
            for kind in ("crash", "restart"):
                if not self.counts(kind):
                    continue
                # Before the next effect is the same as after this one: its own memory is lost.
                key = (kind, path, place, number)
                said = key in self._script_within or key in self._plan_within
                if place == "before effect" and not said:
                    continue
                if self._within_step(kind, path, place, number, ("",)) is None:
                    continue
                if kind == "crash":
                    self._world.crashes.cut(cell)
                else:
                    self.state.forgetful[path] = None
                    self._world.crashes.restart(cell)
                return True
            return False

        return strikes

    def clock_of(self, path: str) -> LocalClock | None:
        """Return the clock of an actor that reads the time or sets a timer now.

        Returns:
            The clock; None if it has always been right.
        """
        if self.counts("clock") and path != SCENARIO:
            detail = self.call("clock", path, self._wrong_clocks)
            if detail is not None:
                perform(
                    self, self._world, RecordedFault("clock", path, "call", 0, detail=detail), None
                )
        return self.state.clocks.get(path)

    def finds_full(self, cell: Cell) -> bool:
        """Decide whether a message that is sent now finds its mailbox full."""
        path = cell.ref.path
        faults = self._faults
        anywhere = faults is not None and faults.actors.get("mailbox_full", ()) is None
        planned = ("mailbox_full", path) in {key[:2] for key in self._plan_within}
        if anywhere and not planned and capacity_of(cell) is None:
            return False  # it has room for all: no sender expects anything else
        return self.call("mailbox_full", path, ("full",)) is not None

    def revived(self, path: str) -> int:
        """Count how often an actor has come back."""
        number = self._calls["revived", path] = self._calls.get(("revived", path), 0) + 1
        return number

    # ------------------------------------------------------------ the end of the fault phase

    def heal_if_planned(self) -> bool:
        """Heal what `Faults(heal=...)` names, once."""
        if self._heals is None:
            return False
        paths, self._heals = self._heals, None
        if self._healing is not None:
            self._healing.cancel()  # the timer is not needed any more
        self._world.crashes.heal_core(paths)
        return True


def _find(message: int, options: list[Event]) -> Event | None:
    return next((e for e in options if not isinstance(e, Firing) and identity(e) == message), None)


def _taken(fault: Fault, place: Any, at: int) -> RecordedFault:
    lasting = -1 if fault.lasting is None else round(fault.lasting * SECOND)
    return RecordedFault(
        fault.kind, fault.target, place, at, 0, 0, fault.detail, lasting, planned=True
    )
