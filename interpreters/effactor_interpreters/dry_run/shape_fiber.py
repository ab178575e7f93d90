"""`ShapeFiber`: a fiber that notes which timeouts, retries and cleanups enclose each record.

The engine knows nothing of sections, so other interpreters do not pay for them. This fiber has its
own functions to enter nodes. They push `SPAN` frames, which the engine calls when it pops them.

Invariant: a fiber evaluates exactly as many nodes as a plain fiber. Fibers take turns by that
number, so one more node could change the order of the records.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any, ClassVar, Final, final, override

from effactor._internal.quoting import class_of
from effactor.coordination._limit import WithinLimit
from effactor.coordination._semaphore import Semaphore, WithPermits
from effactor.programs._errors import is_one_of
from effactor.programs._exits import Exit, Interrupted, Succeeded
from effactor.programs._names import name_of
from effactor.programs._program import (
    AnyProgram,
    Catch,
    Ensure,
    FailWith,
    FlatMap,
    Fork,
    Lash,
    OnError,
    OnInterrupt,
    Program,
    Pure,
    Repeat,
    Retry,
    TimedOut,
)
from effactor.programs._resources import AcquireRelease, Bracket, Finalize
from effactor.programs._retries import RetryAttempt
from effactor.traces._record import seconds
from effactor.traces._shape import CONCURRENT, SectionKind
from effactor_interpreters.dry_run.outline import handler_of, label_of
from effactor_interpreters.dry_run.sections import MAX_KEPT, OpenSection, Sections
from effactor_interpreters.fibers.attempts import FINALIZER
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.fork_and_join import FORKS
from effactor_interpreters.fibers.frames import FLATMAP, SPAN, Entries, Frame, begin_part
from effactor_interpreters.fibers.in_place import IN_PLACE
from effactor_interpreters.fibers.outcomes import FAILURE, INTERRUPT, SUCCESS
from effactor_interpreters.fibers.owner import FiberOwner
from effactor_interpreters.fibers.parallel import BranchGroup, group_of, number_of
from effactor_interpreters.fibers.timeouts import TimeoutWait

type _Entered = tuple[Any, Frame]
"""The next node to evaluate, and the new stack of frames."""

type _Table = dict[type[Any], Callable[[Any, Any], Any]]

_SECOND_ATTEMPT: Final = 2
_EXPIRED: Final = " (expired)"


@final
class ShapeFiber(Fiber[Any]):
    """A fiber that knows the section to which its next record belongs."""

    entries: ClassVar[Entries]

    # These two attributes are set after construction, by `root` or `child`.
    sections: Sections
    section: OpenSection

    _has_started: bool = False
    _first_within: tuple[str, ...] = ()  # its last name is that of this branch or fork
    # For a branch, a fork or the program of a timeout, the section that ends with this fiber.
    _own_section: OpenSection | None = None
    # The latest group of branches for which this fiber has waited, and the group's section.
    _group: BranchGroup | None = None
    _section_of_group: OpenSection

    @classmethod
    def root(cls, table: _Table, owner: FiberOwner, sections: Sections) -> ShapeFiber:
        """Return the first fiber of a dry run, which performs the operations in *table*."""
        table = table | {TimedOut: _timeout, Fork: _fork}
        del table[WithinLimit]  # it needs a frame, so it is among the entries
        fiber = cls(table, owner)
        fiber.sections = sections
        fiber.section = sections.root
        return fiber

    @override
    def child(self, program: AnyProgram, *labels: str) -> Fiber[Any]:
        child = super().child(program, *labels)
        assert isinstance(child, ShapeFiber)
        child.sections = self.sections
        child.section = self.section
        return child

    @override
    def start(self, program: Any) -> Exit[Any, Any] | None:
        if not self._has_started:
            self._has_started = True
            self._first_within = self.within
            self._open_branch()
        return super().start(program)

    def _open_branch(self) -> None:
        """If this fiber is a concurrent branch, open its section. `child` lacks the group."""
        group = group_of(self)
        if group is None or group.limit == 1:
            return
        parent = self.parent
        assert isinstance(parent, ShapeFiber)
        if parent._group is not group:
            parent._group = group
            parent._section_of_group = parent.open("parallel", "")
        label = f"{group.name}, {number_of(self) + 1} of {group.size}"
        if group.limit < group.size:
            label += f", {group.limit} at a time"
        self.section = self.open("branch", label, parent._section_of_group)
        self._own_section = self.section

    @override
    def _end(self, outcome: Exit[Any, Any]) -> Exit[Any, Any]:
        section = self._own_section
        if section is not None:
            section.has_run = self._has_started
            self.sections.close(section)
            if section.kind in CONCURRENT and section.parts and not isinstance(outcome, Succeeded):
                section.ending = "interrupted" if isinstance(outcome, Interrupted) else "failed"
                section.within = self._first_within
        return super()._end(outcome)

    def open(self, kind: SectionKind, label: str, outer: OpenSection | None = None) -> OpenSection:
        """Start a section inside of *outer*, or else inside of the current section."""
        return self.sections.open(kind, label, outer or self.section, self.within)

    def run_in(self, section: OpenSection, program: AnyProgram) -> None:
        """Let this new fiber run its *program* in *section*."""
        section.program = program
        self.section = section
        self._own_section = section

    def enter(self, section: OpenSection, frames: Frame) -> Frame:
        """Make *section* current, and push a frame that returns to the section around it."""
        outer = self.section
        self.section = section

        def leave(_ending: int, _error: object) -> None:
            self.sections.close(self.section)
            self.section = outer

        return SPAN, _OnExit(leave), frames

    def begin_ask(self, time_limit: float | None) -> OpenSection | None:
        """If an ask has a timeout, start its section and return that. `end_ask` ends it."""
        if time_limit is None or time_limit == math.inf:
            return None
        self.section = self.open("timeout", f"timeout {seconds(time_limit)}")
        return self.section

    def end_ask(self, section: OpenSection | None, *, has_expired: bool = False) -> None:
        if section is not None and section.outer is not None:
            self.section = section.outer
            if has_expired:
                section.label += _EXPIRED

    def skip(self, kind: SectionKind, function: object, outer: OpenSection | None = None) -> None:
        """Add a section for a *function* that is not called."""
        section = self.open(kind, kind, outer)
        section.program = function
        section.has_run = False
        self.sections.close(section)


@dataclass(slots=True)
class _OnExit:
    """The payload of a `SPAN` frame. *function* gets the kind of the outcome, and the error."""

    function: Callable[[int, object], None]

    def end(self, kind: int = SUCCESS, error: object = None, outcome: str = "") -> None:
        if not outcome:  # otherwise the dry run was abandoned, and has no trace
            self.function(kind, error)


def _plain(fiber: ShapeFiber, node: Any, frames: Frame) -> _Entered:
    """Enter *node* as any other fiber does."""
    cls = class_of(node)
    if cls is WithinLimit:
        IN_PLACE[WithinLimit](node, fiber)
        return fiber._enter_replacement(frames)
    entry = Fiber.entries.get(cls)
    return (node.expand(), frames) if entry is None else entry(fiber, node, frames)


# ------------------------------------------------------------ modifiers


def _modifier(kind: SectionKind, fiber: ShapeFiber, node: Any, frames: Frame) -> _Entered:
    return _plain(fiber, node, fiber.enter(fiber.open(kind, label_of(node)), frames))


def _permits(fiber: ShapeFiber, node: WithPermits[Any], frames: Frame) -> _Entered:
    if type(node.semaphore) is not Semaphore:  # it belongs to a `Limit`, which has a section
        return _plain(fiber, node, frames)
    return _modifier("permit", fiber, node, frames)


def _attempt(fiber: ShapeFiber, node: RetryAttempt[Any], frames: Frame) -> _Entered:
    section = fiber.open("attempt", f"attempt {node.number}")
    # The first attempt gets its heading only when a second one starts.
    section.is_drawn = node.number > 1
    if node.number == _SECOND_ATTEMPT:
        for earlier in fiber.section.parts:
            if not isinstance(earlier, int):
                earlier.is_drawn = True
    # Our frame is above the engine's, so that the pause before a retry is outside of the attempt.
    source, frames = _plain(fiber, node, frames)
    return source, fiber.enter(section, frames)


def timeout_in_order(node: TimedOut[Any], fiber: Fiber[Any]) -> TimeoutWait:
    """Return the wait of a timeout that leaves the order of the branches as it is without it."""
    wait = TimeoutWait(fiber, node.source, node.seconds)
    wait.move_to_front = fiber.owner.move_to_front
    return wait


def _timeout(node: TimedOut[Any], fiber: ShapeFiber) -> Any:
    wait = timeout_in_order(node, fiber)
    child = wait.child
    assert isinstance(child, ShapeFiber)
    section = fiber.open("timeout", label_of(node))
    child.run_in(section, node.source)
    resume = child.on_end
    assert resume is not None

    def on_end(outcome: Exit[Any, Any]) -> None:
        if wait.error is not None:
            section.label += _EXPIRED
            if not section.is_attached:
                fiber.sections.describe(section, name_of(node.source))
        resume(outcome)

    child.on_end = on_end
    return wait.begin()


def _fork(node: Fork[Any], fiber: ShapeFiber) -> Any:
    handle = FORKS[Fork](node, fiber)
    child: ShapeFiber = handle._binding.fiber
    child.run_in(fiber.open("fork", f"fork {name_of(node.source)}"), node.source)
    return handle


# ------------------------------------------------------------ cleanups and handlers of failures


def _guarded(kind: SectionKind, fiber: ShapeFiber, node: Any, frames: Frame) -> _Entered:
    """Enter a program that has a finalizer or a handler of failures."""
    handler = handler_of(node)
    if type(handler) is FailWith:  # `map_error` recovers from nothing
        return _plain(fiber, node, frames)
    group = fiber.open("guarded", "")

    def after_program(ending: int, error: object) -> None:
        fiber.section = fiber.open(kind, label_of(node), group)
        fiber.section.program = handler
        fiber.section.has_run = _runs_handler(node, ending, error)

    # The engine's frame lies between our two frames. The upper one starts the handler's section,
    # and the lower one ends it.
    source, frames = _plain(fiber, node, fiber.enter(fiber.open("try", "try", group), frames))
    return source, (SPAN, _OnExit(after_program), frames)


def _runs_handler(node: object, ending: int, error: object) -> bool:
    """Return whether the engine runs the finalizer or handler of *node* after such an ending."""
    match node:
        case OnError():
            return ending != SUCCESS
        case OnInterrupt():
            return ending == INTERRUPT
        case Lash():
            return ending == FAILURE
        case Catch():
            return ending == FAILURE and is_one_of(error, node.classes)
        case _:
            return True


def _bracket(fiber: ShapeFiber, node: Bracket[Any], frames: Frame) -> _Entered:
    if node.is_permit or node.interruptible:  # it is the inside of a permit, or of a queue's item
        return _plain(fiber, node, frames)
    group = fiber.open("guarded", "")
    acquire = fiber.open("acquire", "acquire", group)

    def use(resource: object) -> AnyProgram:
        fiber.section = fiber.open("use", "use", group)
        return node.use(resource)

    def release(resource: object) -> AnyProgram:
        if fiber.section is acquire:  # an interrupt has come during the acquisition
            fiber.skip("use", node.use, group)
        fiber.section = fiber.open("release", "release", group)
        fiber.section.program = node.release
        return node.release(resource)

    def after_bracket(_ending: int, _error: object) -> None:
        if fiber.section is acquire:
            fiber.skip("use", node.use, group)
            fiber.skip("release", node.release, group)

    frames = (SPAN, _OnExit(after_bracket), fiber.enter(acquire, frames))
    return _plain(fiber, Bracket(node.acquire, use, release), frames)


@final
@dataclass(slots=True, eq=False, repr=False)
class _Release(Program[Any, Any, Any]):
    """Takes the place of the `FlatMap` that releases a resource at the end of its scope."""

    resource: object
    function: Callable[[Any], AnyProgram]


def _acquire_release(fiber: ShapeFiber, node: AcquireRelease[Any], frames: Frame) -> _Entered:
    is_acquired = False

    def register(resource: object) -> AnyProgram:
        nonlocal is_acquired
        is_acquired = True
        return Finalize(resource, _Release(resource, node.release))

    def after_acquisition(_ending: int, _error: object) -> None:
        if not is_acquired:
            fiber.skip("release", node.release)

    begin_part(fiber, FINALIZER)
    frames = (SPAN, _OnExit(after_acquisition), frames)
    frames = fiber.enter(fiber.open("acquire_release", "acquire_release"), frames)
    acquiring: AnyProgram = FlatMap(node.acquire, register)
    return acquiring.uninterruptible(), frames


def _release(fiber: ShapeFiber, node: _Release, frames: Frame) -> _Entered:
    section = fiber.open("release", "release at the end of the scope")
    section.program = node.function
    return Pure(node.resource), (FLATMAP, node.function, fiber.enter(section, frames))


def _unless_too_deep(
    entry: Callable[[Any, Any, Frame], _Entered], fiber: ShapeFiber, node: Any, frames: Frame
) -> _Entered:
    if fiber.section.depth >= MAX_KEPT:
        return _plain(fiber, node, frames)
    return entry(fiber, node, frames)


_WITH_SECTIONS: Final[Entries] = {
    Retry: partial(_modifier, "retry"),
    RetryAttempt: _attempt,
    Repeat: partial(_modifier, "repeat"),
    WithPermits: _permits,
    WithinLimit: partial(_modifier, "permit"),
    Ensure: partial(_guarded, "ensure"),
    OnError: partial(_guarded, "on_error"),
    OnInterrupt: partial(_guarded, "on_interrupt"),
    Catch: partial(_guarded, "catch"),
    Lash: partial(_guarded, "lash"),
    Bracket: _bracket,
    AcquireRelease: _acquire_release,
}

ShapeFiber.entries = {
    **Fiber.entries,
    **{cls: partial(_unless_too_deep, entry) for cls, entry in _WITH_SECTIONS.items()},
    _Release: _release,
}
