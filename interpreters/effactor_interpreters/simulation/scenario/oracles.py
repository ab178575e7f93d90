"""The test oracles of a scenario: `sim.always`, `sim.eventually`, `sim.linearizable` and others.

`always`, `eventually`, `leads_to` and `goal` are the usual properties of safety and
liveness (Manna, Pnueli, 1992); liveness is judged when everything has settled, or at a
virtual time. `sometimes`, `reachable` and `unreachable` are about the tests themselves:
a suite fails if it never reaches what it is meant to test.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any

from effactor._arguments import seconds
from effactor._quoting import quoted
from effactor.consistency._linearizability import linearizable
from effactor.errors import Violation
from effactor_interpreters.runtime.messages.dead_letters import DeadLetter
from effactor_interpreters.simulation.scenario.arguments import a_name, a_predicate, paths
from effactor_interpreters.simulation.scenario.properties import (
    Always,
    Eventually,
    Goal,
    LeadsTo,
    Property,
    Quiet,
    RecordedHistory,
    name_of,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from effactor.actors._ref import ActorRef
    from effactor.consistency._history import History
    from effactor.consistency._model import Model, Partition
    from effactor_interpreters.simulation.world.world import SimulatedWorld


class Oracles:
    """The checks of a simulated run: a part of `Simulation`.

    Attributes:
        hits: How often each `sometimes` was true and each `reachable` was reached, by name.
        unknown: Names of history checks that stopped at their limit, without a result.
    """

    _world: SimulatedWorld

    def __init__(self) -> None:
        self._watched: list[Property] = []  # after each step
        self._finally: list[Property] = []  # at the end
        self._histories: list[tuple[str, Callable[[], Any]]] = []
        self._history: RecordedHistory | None = None
        self._spawned: set[str] = set()
        self._judged: Property | None = None  # that is being looked at
        self.hits: dict[str, int] = {}
        self.unknown: list[str] = []

    # ------------------------------------------------------------ while it runs

    def always(
        self,
        predicate: Callable[[], Any],
        *,
        reads: Iterable[ActorRef[Any]] = (),
        name: str | None = None,
    ) -> None:
        """Check that a condition is true after every step from now on.

        Args:
            predicate: The condition, a function without arguments.
            reads: Refs of all actors whose state the function reads. Without them, the strategy
                `dpor` must try more schedules.
            name: The name of the condition in reports.

        Raises:
            Violation: If the condition is already false.
            ValueError: Now or later, if the function reads an actor that is not in *reads*.
        """
        a_predicate("sim.always", "predicate", predicate)
        found = Always(name or name_of(predicate), paths("sim.always", reads), predicate)
        self._watched.append(found)
        self._look_at(found)

    def eventually(
        self,
        predicate: Callable[[], Any],
        *,
        within: float | None = None,
        reads: Iterable[ActorRef[Any]] = (),
        name: str | None = None,
    ) -> None:
        """Check that a condition becomes true at least once from now on.

        Args:
            predicate: The condition, a function without arguments.
            within: Time limit in seconds of virtual time; None for the end of the run.
            reads: See `always`.
            name: The name of the condition in reports.
        """
        a_predicate("sim.eventually", "predicate", predicate)
        seconds("sim.eventually", "within", within)
        read, begun = paths("sim.eventually", reads), self._world.nanoseconds
        found = Eventually(name or name_of(predicate), read, predicate, begun, within)
        self._watched.append(found)
        self._finally.append(found)
        self._look_at(found)

    def leads_to(
        self,
        cause: Callable[[], Any],
        effect: Callable[[], Any],
        *,
        within: float | None = None,
        reads: Iterable[ActorRef[Any]] = (),
        name: str | None = None,
    ) -> None:
        """Check that whenever *cause* is true, *effect* is true then or later.

        Args:
            cause: The first condition, a function without arguments.
            effect: The second condition, a function without arguments.
            within: Time limit in seconds of virtual time; None for the end of the run.
            reads: See `always`; the actors of both functions.
            name: The name of the check in reports.
        """
        a_predicate("sim.leads_to", "cause", cause)
        a_predicate("sim.leads_to", "effect", effect)
        label = name or f"{name_of(cause)} leads to {name_of(effect)}"
        seconds("sim.leads_to", "within", within)
        found = LeadsTo(label, paths("sim.leads_to", reads), cause, effect, within)
        self._watched.append(found)
        self._finally.append(found)
        self._look_at(found)

    def unreachable(self, name: str) -> None:
        """Fail the run, because it has reached code that must never run.

        Args:
            name: The name of the place in reports.

        Raises:
            Violation: Always. The run also fails if a handler catches this error.
        """
        a_name("sim.unreachable", name)
        violation = Violation("unreachable", name, self._world.steps)
        self._world.broken = self._world.broken or violation
        raise violation

    # ------------------------------------------------------------ at the end

    def goal(self, predicate: Callable[[], Any], *, name: str | None = None) -> None:
        """Check that a condition is true at the end of the run.

        Args:
            predicate: The condition, a function without arguments.
            name: The name of the condition in reports.
        """
        a_predicate("sim.goal", "predicate", predicate)
        self._finally.append(Goal(name or name_of(predicate), (), predicate))

    def no_dead_letters(self) -> None:
        """Check that there are no dead letters at the end of the run."""

        def left() -> list[str]:
            # Not by this deque's own method, which records the read: all has settled.
            found = (deque[DeadLetter].__iter__(s.dead_letters) for s in self._world.systems)
            envelopes = [each for of_system in found for each in of_system]
            return [f"{quoted(each.message)} to {each.target}" for each in envelopes]

        self._finally.append(Quiet("no dead letters", (), "no_dead_letters", left))

    def no_leaks(self, *, besides: Iterable[ActorRef[Any]] = ()) -> None:
        """Check that all actors that programs and handlers have started are stopped at the end.

        Args:
            besides: Refs of actors that may still run. Actors that the scenario itself has spawned
                may always run, and so may the children of all these.
        """
        allowed = paths("sim.no_leaks", besides, "besides")

        def left() -> list[str]:
            kept = {*self._spawned, *allowed}
            cells = [cell for s in self._world.systems for cell in s.cells.values()]
            return [
                cell.full_path
                for cell in cells
                if not any(f"{cell.ref.path}/".startswith(f"{path}/") for path in kept)
            ]

        self._finally.append(Quiet("no leaked actors", (), "no_leaks", left))

    def no_failures(self) -> None:
        """Check that no handler raised an exception that no sender received.

        The exception of a handler goes to the actor or program that sent the ask. After a `tell`,
        there is none. This check also counts exceptions that `allow` or a supervisor strategy
        names.
        """
        self._finally.append(Quiet("no failures", (), "no_failures", lambda: self._world.failures))

    def allow(self, *errors: type[BaseException]) -> None:
        """Allow exceptions that no sender or task receives.

        By default, a run fails at its end if an exception was raised in a handler after a `tell`,
        or in a task that was never awaited. Exceptions that a supervisor strategy names are
        allowed, and so are exceptions after an injected fault. `Verdict.allowed` counts them.

        Args:
            errors: Classes of exceptions; subclasses are included. `Unhandled` allows messages
                without a handler that were sent with `tell`. `MessageChanged` allows messages that
                were changed after they were sent.
        """
        for each in errors or (None,):
            if not (isinstance(each, type) and issubclass(each, BaseException)):  # pyright: ignore[reportUnnecessaryIsInstance]
                raise TypeError(
                    "sim.allow takes classes of exceptions, as in sim.allow(ValueError), got "
                    f"{quoted(each)}"
                )
        self._world.unheard.permitted += errors

    # ------------------------------------------------------------ histories

    @property
    def history(self) -> History:
        """The history of this run, in which operations are recorded; `linearizable` checks it."""
        if self._history is None:
            self._history = RecordedHistory(self._world)
        return self._history

    def linearizable(
        self,
        model: Model[Any],
        *,
        history: History | None = None,
        partition: Partition | None = None,
        limit: int = 1_000_000,
        name: str | None = None,
    ) -> None:
        """Check at the end of the run that a history is linearizable.

        Args:
            model: The correct behaviour of the object when operations run one after another.
            history: The history; None for `history` of this simulation.
            partition: See `effactor.consistency.linearizable`.
            limit: Largest number of configurations to explore. At this limit the result is unknown:
                the run does not fail, and `Verdict.unknown` counts it.
            name: The name of the check in reports.
        """
        found = self.history if history is None else history
        linearizable((), model, partition=partition, limit=limit)  # wrong arguments: at once
        label = name or f"the history of a {model.name}"

        def judge() -> Any:
            return linearizable(found, model, partition=partition, limit=limit)

        self._histories.append((label, judge))

    # ------------------------------------------------------------ about the tests

    def sometimes(self, condition: object, name: str) -> None:
        """Note whether an important case happened in this run.

        `explore` fails if the case never happened in any run, because then the test does not cover
        it.

        Args:
            condition: The case has happened if this value is true.
            name: The name of the case in reports.
        """
        a_name("sim.sometimes", name)
        self.hits[name] = self.hits.get(name, 0) + bool(condition)

    def reachable(self, name: str) -> Callable[[], None]:
        """Declare code that at least one run must reach; otherwise `explore` fails.

        Args:
            name: The name of the place in reports.

        Returns:
            A function to call at this place.
        """
        a_name("sim.reachable", name)
        self.hits.setdefault(name, 0)

        def reached() -> None:
            self.hits[name] += 1

        return reached

    # ------------------------------------------------------------ judging

    def _look(self) -> None:
        """Check the properties that are checked after each step."""
        footprints = self._world.footprints
        for found in self._watched:
            if footprints is None:
                self._look_at(found)
                continue
            footprints.judge(found.name, found.reads)
            footprints.begin_judging()
            try:
                self._look_at(found)
            finally:
                footprints.end_judging()

    def _look_at(self, found: Property) -> None:
        self._judged = found
        try:
            found.look(self._world)
        finally:
            self._judged = None

    def _check_reads(self, path: str) -> None:
        """Refuse a property that looks at an actor which its `reads=` leaves out."""
        judged = self._judged
        if judged is not None and judged.reads and path not in judged.reads:
            raise ValueError(
                f"reads= of the property {judged.name!r} contains {', '.join(judged.reads)}, but "
                f"the property also reads {path}; add this ref to reads=, or leave out reads="
            )

    def _is_met(self) -> bool:
        """Tell whether the properties of the end hold by now; histories are judged only once."""
        footprints = self._world.footprints
        if footprints is not None:
            footprints.begin_judging()
        try:
            for found in self._finally:
                found.at_the_end(self._world)
        except Violation:
            return False
        finally:
            if footprints is not None:
                footprints.end_judging()
        return True

    def _judge(self) -> None:
        """Check the properties of the end, and the histories, when everything has settled."""
        for found in self._finally:
            found.at_the_end(self._world)
        for name, judge in self._histories:
            report = judge()
            if report.verdict == "unknown":
                self.unknown.append(name)
            elif not report.ok:
                raise Violation("linearizable", name, self._world.steps, str(report))

    @property
    def _judges_the_end(self) -> bool:
        """Whether something is demanded of the end."""
        return bool(self._finally or self._histories)
