"""`Recorder`: the records of a dry run, its clock, and the limits that end an endless program."""

from __future__ import annotations

from collections import Counter, deque
from copy import copy
from typing import TYPE_CHECKING, Any, Final, Never

from typing_extensions import override

from effactor.errors import Deadlock, Livelock, MissingAnswer
from effactor.traces._record import Kind, TraceRecord, sentence
from effactor_interpreters.fibers.signals import FUEL, Abandoned
from effactor_interpreters.fibers.synchronous import VirtualOwner

if TYPE_CHECKING:
    from effactor.programs._program import Program
    from effactor_interpreters.fibers.fiber import Fiber

IDLE: Final = 10_000_000
"""Nodes that a program may evaluate between two operations before it is given up."""

_CONTAINERS: Final = frozenset({list, dict, set, bytearray, deque})


class Recorder(VirtualOwner):
    """Owns the program's fiber and writes down what it does.

    Attributes:
        path: The program's own path.
        records: What it did so far.
        fiber: The fiber that runs, which knows the `named` programs it is inside of.
    """

    description = "dry_run(program)"

    def __init__(self, path: str, limit: int) -> None:
        super().__init__()
        self.path = path
        self.records: list[TraceRecord] = []
        self.fiber: Fiber | None = None
        self._limit = limit
        self._operations = 0
        self._idle = 0

    def begin(self, kind: Kind, target: str, subject: Any = None) -> None:
        """Record an operation.

        Raises:
            Abandoned: If it is one too many.
        """
        self._operations += 1
        self._idle = 0
        if self._operations > self._limit:
            others = (r.target for r in self.records[-200:] if r.target != self.path)
            busiest = Counter(others).most_common(3) or [(self.path, 0)]
            self.abandon(
                Livelock(self._limit, tuple(path for path, _ in busiest)),
                f"dry_run stopped after limit={self._limit} operations; use answers that end the "
                "loop, or a larger limit",
            )
        self.record(kind, self.path, target, subject)

    def outcome(self, kind: Kind, target: str, subject: Any) -> None:
        """Record how an operation ended: `reply` or `failure`."""
        self.record(kind, target, self.path, subject)

    def record(self, kind: Kind, source: str, target: str, subject: Any) -> None:
        """Append a record, with all that the recorder knows itself."""
        if type(subject) in _CONTAINERS:
            subject = copy(subject)  # the program may go on to change its own
        step = len(self.records) + 1
        time = self.clock()
        within = () if self.fiber is None else self.fiber.within
        self.records.append(TraceRecord(step, kind, source, target, subject, time, within))

    def abandon(self, error: Exception, *advice: str) -> Never:
        """End the dry run with an error, which the program cannot catch."""
        for note in advice:
            error.add_note(note)
        if self.records:
            last = [f"  {sentence(record)}" for record in self.records[-8:]]
            error.add_note("\n".join([f"the last of {len(self.records)} records:", *last]))
        raise Abandoned(error)

    # ------------------------------------------------------------ owner of the fibers

    @override
    def run_first(self, fiber: Fiber, program: Program[Any, Any, Any]) -> None:
        self.fiber = fiber
        super().run_first(fiber, program)

    @override
    def run_fiber(self, fiber: Fiber) -> None:
        self.fiber = fiber
        super().run_fiber(fiber)

    @override
    def stuck(self, deadlock: Deadlock) -> Never:
        for name in self.coordination.awaited_signals():
            self.abandon(MissingAnswer(f"signal {name!r}", f"write answers={{{name!r}: ...}}"))
        self.abandon(deadlock)

    @override
    def out_of_fuel(self, fiber: Fiber) -> bool:
        """Let other fibers run, unless the program has run too long without an operation."""
        self._idle += FUEL
        if self._idle >= IDLE:
            self.abandon(Livelock(self._idle, (self.path,)), "the program loops without operations")
        return super().out_of_fuel(fiber)
