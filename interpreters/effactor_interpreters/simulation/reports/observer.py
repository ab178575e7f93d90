"""`StepObserver`: trace a run, to learn the source line and the effects of each of its steps.

It is only used when a run is repeated for a report, so it does not slow down the search.

Invariants:

* A field that its class hides from `repr` is never copied, nor is anything inside of it.
* The work is bounded: after a limit the run continues without the tracer.
* The user's objects are not kept beyond the run, because a report can live until a later test.
"""

import ast
import asyncio
import re
import sys
import threading
import traceback
from collections import Counter, defaultdict
from collections.abc import Generator, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from inspect import CO_ASYNC_GENERATOR, CO_COROUTINE, CO_GENERATOR, getattr_static
from types import CodeType, FrameType
from typing import Any, Final, Literal, NamedTuple, Self

from effactor import actors, programs
from effactor._internal.context_managers import contextmanager
from effactor._internal.declared import declared_fields
from effactor._internal.quoting import class_of, repr_fields
from effactor.actors._actor import Actor
from effactor.traces._snapshot import (
    ABSENT,
    ValueChange,
    ValueSnapshot,
    changes_between,
    snapshot_of,
    snapshot_of_fields,
    snapshot_of_text,
)
from effactor.traces._steps import SourceLine
from effactor_interpreters.fibers.diagnosis.source_lines import frames_of, line_of
from effactor_interpreters.fibers.diagnosis.user_code import is_user_file
from effactor_interpreters.fibers.parallel import branch_in
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.simulation.events.events import Firing, MessageArrival, TakingFromInbox
from effactor_interpreters.simulation.events.replica_paths import unique_path
from effactor_interpreters.simulation.internals.unwinding import dropping_quietly
from effactor_interpreters.simulation.reports.accesses import MemoryPlace, instructions, places
from effactor_interpreters.simulation.reports.statement_lines import (
    is_written_by_user,
    source_line,
    statement_line,
)
from effactor_interpreters.simulation.servers.requests import DatabaseRequest
from effactor_interpreters.simulation.stepping.simulated_world import SimulatedWorld, current_world
from effactor_interpreters.simulation.stepping.stepper import Stepper
from effactor_interpreters.simulation.workflows.lineage import TEST
from effactor_interpreters.simulation.workflows.tracking import (
    Workflow,
    WorkflowTracker,
    YieldPoint,
    beginning_of,
)
from effactor_interpreters.simulation.world.record import RecordEntry

# The maximum number of values and nested values that we copy before we stop tracing. Copying this
# many takes about a second.
_MAX_WORK: Final = 100_000
_RECORDS: Final = RecordEntry.__init__.__code__
_STEPS: Final = Stepper.run.__code__
_BUILDERS: Final = {
    actors.free_ask.__code__: "message",
    actors.free_tell.__code__: "message",
    programs.free_call.__code__: "function",
}
"""Maps each function that builds a durable step to the parameter that identifies the step."""
_CREATES_LOCK: Final = asyncio.Lock.__init__.__code__
_ACQUIRES: Final = asyncio.Lock.acquire.__code__
_RELEASES: Final = asyncio.Lock.release.__code__
_SETS_UP: Final = frozenset(("__init__", "__post_init__", "load_state"))
_CAUSES_CHANGES: Final = frozenset(("ask", "tell", "unstashed", "timer"))
_ASSIGNED: Final = re.compile(r"(?:self\.)?(\w+)(?::[^=]+)? = ")


@dataclass(slots=True)
class VariableUse:
    """A read or write of a variable by a task or program. For a read, `new` is `old`.

    Attributes:
        client: In a reentrant actor, the sender of the message being handled. Otherwise empty.
        stack: The user's source lines on the call stack, outermost first.
        point: The yield point at which the workflow last resumed, if workflows are tracked.
    """

    path: str
    client: str
    place: MemoryPlace
    line: SourceLine
    stack: tuple[str, ...]
    old: ValueSnapshot
    new: ValueSnapshot
    point: YieldPoint | None = None


class LockUse(NamedTuple):
    """Records that a task or handler acquired or released an `asyncio.Lock`."""

    path: str
    verb: Literal["acquire", "release"]
    lock: str
    line: SourceLine | None


@dataclass(slots=True)
class ObservedEntry:
    """What tracing has found out about one record in a run's trace.

    Attributes:
        names: The readable task names at that time. They vary between a crash sweep's processes.
        value: A snapshot of the record's subject, such as its message.
        line: The line of user code that caused the record.
        branch: The parallel branch of the sender that sent the message, or "".
        client: If a reentrant actor sent the message, the path of the sender whose own message that
            actor was handling. Otherwise empty.
        changes: How the receiving actor's state changed while it handled the message.
        uses: The accesses to variables and locks between this record and the next.
    """

    names: dict[str, str] | None = None
    value: ValueSnapshot | None = None
    line: SourceLine | None = None
    branch: str = ""
    client: str = ""
    changes: list[ValueChange] = field(default_factory=list[ValueChange])
    uses: list[VariableUse | LockUse] = field(default_factory=list[VariableUse | LockUse])


class Focus(NamedTuple):
    """Selects the workflows (programs, tasks or threads) that a failure report is about.

    `tracker` records which workflow is running at each step.
    """

    tracker: WorkflowTracker
    workflows: frozenset[Workflow] | None  # None for all

    def includes(self, point: YieldPoint) -> bool:
        return self.workflows is None or point.workflow in self.workflows

    @property
    def current_point(self) -> YieldPoint:
        """The yield point from which the running workflow last resumed."""
        steps = self.tracker.steps
        return steps[-1].point if steps else beginning_of(TEST)


class _CallSite(NamedTuple):
    """A line of user code that called a library. `events` is the run's event count at the time."""

    events: int
    line: SourceLine
    client: str


class _ActiveActor(NamedTuple):
    path: str
    actor: object
    before: ValueSnapshot


class _OpenWrite(NamedTuple):
    """A write whose instruction has not run yet, so that we don't know the new value."""

    use: VariableUse
    frame: FrameType


class StepObserver:
    """Traces the simulated run in its `with` block, suspending any other trace function.

    Attributes:
        focus: The workflows to observe, or None for all.
        is_complete: False if tracing stopped early because it became too expensive.
        entries: The observations by record number. Entry 0 covers the time before the first record.
        awaited_locks: The name of the lock that each task last waited for, by the task's path.
    """

    def __init__(self, focus: Focus | None = None, max_steps: int = sys.maxsize) -> None:
        self._max_steps = max_steps  # how many steps of the run are traced
        self.focus: Focus | None = focus
        self.is_complete: bool = True
        self.entries: dict[int, ObservedEntry] = {0: ObservedEntry()}
        self.awaited_locks: dict[str, str] = {}
        self._latest = self.entries[0]
        self._work = 0
        self._sites: dict[str, list[_CallSite]] = {}  # each task's calls into libraries, by path
        # The line that built each durable step, by the `id` of the step's message or function.
        self._built: dict[int, tuple[object, SourceLine]] = {}
        # The entry for the latest message that each actor received, by actor path.
        self._handled: dict[str, ObservedEntry] = {}
        # The sender of each actor's latest message, until the handler starts.
        self._senders: dict[str, str] = {}
        # For each concurrent handler, the sender of its message.
        self._clients: dict[Cell, str] = {}
        self._calls: Counter[CodeType] = Counter()
        self._scopes: dict[tuple[CodeType, str], CodeType] = {}
        self._active: _ActiveActor | None = None
        self._write: _OpenWrite | None = None
        # Objects found in fields that `repr` hides, keyed by `id`. We keep their contents out of
        # the report too.
        self._hidden: dict[int, object] = {}
        self._locks: dict[asyncio.Lock, str] = {}
        self._lock_names: Counter[str] = Counter()

    def __enter__(self) -> Self:
        self._before = sys.gettrace()
        self._before_in_threads = threading.gettrace()
        sys.settrace(self._on_call)
        if self.focus is not None:
            # Trace threads only if we know which workflows race. Tracing all threads would cost too
            # much, because a server runs whole web frameworks in its threads.
            threading.settrace(self._on_call)
        return self

    def __exit__(self, *_error: object) -> None:
        """Restore the previous trace function, and release the user's objects."""
        sys.settrace(self._before)
        threading.settrace(self._before_in_threads)
        with dropping_quietly():
            self._end_write()
            self._end_turn()
            self._release_objects()

    def _release_objects(self) -> None:
        """Drop the user's objects, which we have kept so that no other object gets their `id`.

        They may hold a coroutine that a task had yet to await when the run ended. Python would warn
        of it whenever it collects the report.
        """
        # A report only compares the owners of places, so a placeholder can replace each owner.
        # No `id` is reused meanwhile, because all the owners exist already.
        placeholders: defaultdict[int, object] = defaultdict(object)
        for entry in self.entries.values():
            for use in entry.uses:
                if isinstance(use, VariableUse):
                    use.place = use.place._replace(owner=placeholders[id(use.place.owner)])
        self._built.clear()
        self._clients.clear()
        self._hidden.clear()
        self._locks.clear()

    def _stop_if_too_expensive(self, world: SimulatedWorld) -> bool:
        """Stop tracing if it has become too expensive, and return whether it has stopped."""
        if self._work > _MAX_WORK or world.counters.steps > self._max_steps:
            self.is_complete = False
            sys.settrace(None)
        return not self.is_complete

    def _is_out_of_focus(self) -> bool:
        focus = self.focus
        return focus is not None and not focus.includes(focus.current_point)

    def last_line(self, path: str) -> SourceLine | None:
        """Return the line of user code at which the task at *path* last called a library."""
        site = self._last_site(path, sys.maxsize)
        return None if site is None else site.line

    def _last_site(self, path: str, events: int) -> _CallSite | None:
        """Return the last library call of the task at *path* before event number *events*."""
        sites = reversed(self._sites.get(unique_path(path), ()))
        return next((site for site in sites if site.events < events), None)

    # ------------------------------------------------------------ tracing function calls

    def _on_call(self, frame: FrameType, _event: str, _arg: object) -> Any:
        code = frame.f_code
        world = current_world.get()
        if world is None or world.participants.system is None or world.record.has_ended:
            return None
        if self._stop_if_too_expensive(world):
            return None
        if self._is_out_of_focus():
            self._end_write()
            self._end_turn()
            return None
        if is_written_by_user(code):
            self._note_client(world, frame)
            self._enter(world, frame)
            return self._trace_instructions(frame)
        caller = frame.f_back
        if (
            caller is not None
            and is_written_by_user(caller.f_code)
            and _belongs_to_sender(caller, world)
        ):
            self._note_site(world, frame, source_line(caller))
        # Detect calls to the simulator's own functions by comparing code objects. That way, those
        # functions do not have to notify the observer.
        if code is _RECORDS:
            self._note_entry(world, frame)
        elif code is _STEPS:
            self._end_write()
            self._end_turn()
        elif code is _CREATES_LOCK:
            self._name_lock(frame.f_locals["self"], self.last_line(world.participants.sender()))
        elif code is _RELEASES:
            self._note_lock(world, frame, "release")
        elif code is _ACQUIRES:
            frame.f_trace_lines = False
            return self._trace_acquire
        return None

    def _trace_instructions(self, frame: FrameType) -> Any:
        if frame.f_trace == self._executed:
            return frame.f_trace  # a coroutine is resuming, and we already trace its frame
        code = frame.f_code
        self._calls[code] += 1
        # Record an owner for each closure variable. Such a variable belongs to no object, so its
        # owner is the function that defines it, even when a nested function uses it.
        self._scopes.update(((code, name), code) for name in code.co_cellvars)
        for inner in code.co_consts:
            for name in getattr(inner, "co_freevars", ()):
                if (code, name) in self._scopes:
                    self._scopes[inner, name] = self._scopes[code, name]
        frame.f_trace_lines = False
        frame.f_trace = self._executed
        # If a profile hook was set when this code was last traced, as in a crash sweep, Python 3.14
        # and 3.15 send no more opcode events until they are switched off and on again.
        frame.f_trace_opcodes = False
        frame.f_trace_opcodes = True
        return frame.f_trace

    def _executed(self, frame: FrameType, event: str, _arg: object) -> Any:
        if event == "opcode":
            found = instructions(frame.f_code).get(frame.f_lasti)
            if found is not None:
                self._note_access(frame, *found)
        return self._executed

    def _note_site(self, world: SimulatedWorld, frame: FrameType, line: SourceLine) -> None:
        self._work += 1
        self._sites.setdefault(unique_path(world.participants.sender()), []).append(
            _CallSite(world.counters.events, line, self._client(world))
        )
        if frame.f_code in _BUILDERS:
            subject = frame.f_locals[_BUILDERS[frame.f_code]]
            self._built[id(subject)] = (subject, line)

    def _note_entry(self, world: SimulatedWorld, frame: FrameType) -> None:
        self._end_write()
        given = frame.f_locals
        subject: object = given["subject"]
        # If the caller is the `Stepper`, its local variable `event` holds the event being recorded.
        event = frame.f_back.f_locals.get("event") if frame.f_back else None
        # Look up the sender's line as of when the message was sent or the timer was set. The sender
        # may have moved on since.
        number = event.order[1] if isinstance(event, MessageArrival | Firing) else sys.maxsize
        if isinstance(event, TakingFromInbox):
            # A message in an inbox has no event number of its own. It carries the number of the
            # last event that was created before the message was sent, so add 1.
            number += 1
        site = self._last_site(given["source"], number)
        line = None if site is None else site.line
        if isinstance(subject, DatabaseRequest):
            line = statement_line(_stack_of(world, subject.sender)) or line
        if line is None or given["source"] in world.participants.clients.durable_steps:
            # Show the line at which the workflow created this step. A durable step runs in a
            # separate task, outside of the workflow's code.
            built = given["subject"].function if given["kind"] == "call" else subject
            _, line = self._built.get(id(built), (None, None))
        self._latest = ObservedEntry(world.participants.clients.names, self._copy(subject), line)
        if isinstance(event, MessageArrival):
            self._latest.branch = branch_in(event.key)
            self._latest.client = "" if site is None else site.client
            if given["kind"] in _CAUSES_CHANGES:
                self._senders[given["target"]] = given["source"]
        self.entries[len(world.record.entries) + 1] = self._latest
        if given["kind"] in _CAUSES_CHANGES:
            self._end_turn()
            self._handled[unique_path(given["target"])] = self._latest

    def _copy(self, value: object) -> ValueSnapshot:
        with _without_thread_switches():
            snapshot = snapshot_of(value)
        self._work += snapshot.size
        return snapshot

    # ------------------------------------------------------------ overlapping handlers

    def _note_client(self, world: SimulatedWorld, frame: FrameType) -> None:
        """If *frame* starts a handler of a reentrant actor, remember who sent its message."""
        handler = _overlapping_handler(world)
        if handler is None or handler.ref.path not in self._senders:
            return
        # Check that this frame is the start of the handler. A resumed frame would already have
        # `f_trace` set, and a helper function would have more user code above it on the stack.
        if frame.f_trace is None and len(_users_stack(frame)) == 1:
            self._clients[handler] = self._senders.pop(handler.ref.path)

    def _client(self, world: SimulatedWorld) -> str:
        """Return the sender of the message that a reentrant actor is handling now.

        Return "" if the running code is not a reentrant actor's handler.
        """
        handler = _overlapping_handler(world)
        return "" if handler is None else self._clients.get(handler, "")

    # ------------------------------------------------------------ the state of actors

    def _enter(self, world: SimulatedWorld, frame: FrameType) -> None:
        """Snapshot the current actor's state when its user code starts or resumes."""
        sender = world.participants.sender()
        path = unique_path(sender)
        is_loading = frame.f_code.co_name == "load_state"
        if self._active is not None and self._active.path == path and not is_loading:
            return
        self._end_turn()
        cell = world.participants.copy_at(sender)
        actor = getattr(cell, "actor", None)
        if actor is not None and not _is_setting_up(frame):
            self._active = _ActiveActor(path, actor, self._state_of(actor))

    def _end_turn(self) -> None:
        active = self._active
        self._active = None
        if active is not None and active.path in self._handled:
            after = self._state_of(active.actor)
            changes = changes_between(active.before, after, "" if after.tail else "state")
            _add_changes(self._handled[active.path].changes, changes)

    def _state_of(self, actor: object) -> ValueSnapshot:
        cls = class_of(actor)
        if repr_fields(actor) is not None or cls.__repr__ is not object.__repr__:
            return self._copy(actor)
        attributes: dict[str, object] = cls.__dict__
        defaults = {
            name: value
            for name, value in attributes.items()
            if not name.startswith("_") and not hasattr(value, "__get__") and not callable(value)
        }
        with _without_thread_switches():
            state = snapshot_of_fields((defaults | getattr(actor, "__dict__", {})).items())
        self._work += state.size
        return state

    # ------------------------------------------------------------ tracing variable accesses

    def _note_access(self, frame: FrameType, node: ast.expr, operation: str) -> None:
        self._end_write()
        world = current_world.get()
        if world is None or world.record.has_ended or self._is_out_of_focus():
            return
        path = world.participants.sender()
        if self._active is not None and self._active.path != unique_path(path):
            self._end_turn()
        self._work += 1
        if self._stop_if_too_expensive(world) or _is_setting_up(frame):
            return
        client = self._client(world)
        if world.participants.cell_at(path) is not None and not client:
            # Don't record the variable accesses of an actor that handles one message at a time. The
            # report shows its state changes beside each message instead.
            return
        found: list[MemoryPlace] = []
        with suppress(AttributeError, LookupError):  # we can't evaluate the expression
            found.extend(places(frame, node, operation, self._scopes))
        # One instruction may access two places. `if not items` reads both the variable and the
        # container's contents, and we record both. `d[key] = 1` changes one item and perhaps the
        # set of keys, and we record only the item.
        is_of_items = len(found) > 1 and isinstance(node, ast.Name | ast.Attribute)
        for place in found if is_of_items else found[:1]:
            self._note_use(path, client, place, frame)

    def _note_use(self, path: str, client: str, place: MemoryPlace, frame: FrameType) -> None:
        value = _value_at(place, frame)
        if id(place.owner) in self._hidden or _is_hidden(place):
            # This value belongs to a field that is hidden from `repr`. Remember its `id`, so that
            # we hide its contents too. Skip numbers and strings: they have no contents, and
            # unrelated fields may hold the same object.
            if class_of(value).__hash__ is None or hasattr(value, "__dict__"):
                self._hidden[id(value)] = value
            return
        is_code = callable(value) or class_of(value) is type(sys)
        # Ignore the closure variables of a function that was called more than once. Each call has
        # its own variables, and we can't distinguish them.
        is_private = isinstance(place.owner, CodeType) and self._calls[place.owner] > 1
        if is_code or is_private:
            return
        old = value if isinstance(value, ValueSnapshot) else self._copy(value)
        use = VariableUse(path, client, place, source_line(frame), _users_stack(frame), old, old)
        use.point = None if self.focus is None else self.focus.current_point
        self._latest.uses.append(use)
        if place.writes:
            self._write = _OpenWrite(use, frame)

    def _end_write(self) -> None:
        if self._write is not None:
            use, frame = self._write
            self._write = None
            value = _value_at(use.place, frame)
            use.new = value if isinstance(value, ValueSnapshot) else self._copy(value)

    # ------------------------------------------------------------ tracing the use of locks

    def _name_lock(self, lock: asyncio.Lock, line: SourceLine | None) -> None:
        assigned = _ASSIGNED.match(line.text) if line else None
        name = assigned[1] if assigned else "lock"
        self._lock_names[name] += 1
        count = self._lock_names[name]
        self._locks[lock] = name if count == 1 else f"{name}#{count}"

    def _trace_acquire(self, frame: FrameType, event: str, result: object) -> Any:
        world = current_world.get()
        if event == "return" and world is not None:
            if result is True:
                self._note_lock(world, frame, "acquire")
            elif result is not None:  # `acquire` has yielded a future, so the task is waiting
                self.awaited_locks[world.participants.sender()] = self._locks.get(
                    frame.f_locals["self"], ""
                )
        return self._trace_acquire

    def _note_lock(
        self, world: SimulatedWorld, frame: FrameType, verb: Literal["acquire", "release"]
    ) -> None:
        lock = frame.f_locals["self"]
        if lock not in self._locks:
            self._name_lock(lock, None)
        path = world.participants.sender()
        self.awaited_locks.pop(path, None)
        self._latest.uses.append(LockUse(path, verb, self._locks[lock], self.last_line(path)))


@contextmanager
def _without_thread_switches() -> Generator[None]:
    """Disable simulated thread switches, so that calling `repr` adds no events to the run.

    For example, `repr` of a thread calls `is_alive`, which could switch threads.
    """
    world = current_world.get()
    if world is None:
        yield
        return
    world.threads.may_switch = False
    try:
        yield
    finally:
        world.threads.may_switch = True


def _overlapping_handler(world: SimulatedWorld) -> Cell | None:
    """Return the running handler's cell if its actor handles messages concurrently, or None."""
    cell = world.participants.current_actor()
    return cell if cell is not None and cell.front is not cell else None


def _add_changes(known: list[ValueChange], more: Iterator[ValueChange]) -> None:
    """Merge *more* into *known*, keeping one change per field.

    If a field changed several times, keep its first old value and its last new value.
    """
    by_path = {change.path: change for change in known}
    for change in more:
        by_path[change.path] = by_path.get(change.path, change)._replace(new=change.new)
    known[:] = by_path.values()


def _stack_of(world: SimulatedWorld, path: str) -> list[FrameType]:
    """Return the stack of the thread or task that sent a SQL statement, innermost frame last."""
    for stack in _thread_stacks(world, path):
        if any(is_written_by_user(frame.f_code) for frame in stack):
            return stack
    return task_stack(world, path)


def _thread_stacks(world: SimulatedWorld, path: str) -> Iterator[list[FrameType]]:
    # We need the private `sys._current_frames` until Python has a public way to read another
    # thread's stack:
    # https://docs.python.org/3/library/sys.html#sys._current_frames
    frames = sys._current_frames()
    for call in world.threads.calls:
        if call.path == path and call.thread is not None and call.thread.ident in frames:
            yield [frame for frame, _ in traceback.walk_stack(frames[call.thread.ident])][::-1]


def thread_stack(world: SimulatedWorld, path: str) -> list[FrameType]:
    """Return the frames of the threads that run calls for a task, innermost last."""
    return [frame for stack in _thread_stacks(world, path) for frame in stack]


def task_stack(world: SimulatedWorld, path: str) -> list[FrameType]:
    """Return the frames of a suspended task, innermost last."""
    for task in world.loop().unfinished_tasks():
        if task.effactor_path == path and task is not world.participants.current_task():
            return list(frames_of(task.get_coro()))
    return []


def _users_stack(frame: FrameType | None) -> tuple[str, ...]:
    lines: list[str] = []
    while frame is not None and is_user_file(frame.f_code.co_filename):
        lines.append(line_of(frame))
        frame = frame.f_back
    return tuple(reversed(lines))


def _belongs_to_sender(frame: FrameType, world: SimulatedWorld) -> bool:
    """Return whether *frame* belongs to the task or actor that is currently running.

    This is not always the case. While one actor spawns another, the runtime calls methods of the
    new actor, such as `stop_policy`.
    """
    while frame.f_back is not None and is_user_file(frame.f_back.f_code.co_filename):
        frame = frame.f_back
    if frame.f_code.co_flags & (CO_COROUTINE | CO_GENERATOR | CO_ASYNC_GENERATOR):
        return True
    owner: object = frame.f_locals.get("self")
    sender = getattr(world.participants.copy_at(world.participants.sender()), "actor", None)
    return owner is sender or not issubclass(class_of(owner), Actor)


def _is_setting_up(frame: FrameType | None) -> bool:
    while frame is not None and is_user_file(frame.f_code.co_filename):
        if frame.f_code.co_name in _SETS_UP:
            return True
        frame = frame.f_back
    return False


def _is_hidden(place: MemoryPlace) -> bool:
    """Return whether *place* is a field that its object's `repr` may leave out."""
    cls = class_of(place.owner)
    if not isinstance(place.key, str) or cls.__module__ in {"builtins", "collections", "types"}:
        return False
    fields = repr_fields(place.owner)
    if fields is None:
        return cls.__repr__ is not object.__repr__
    is_declared = any(each.name == place.key for each in declared_fields(cls) or ())
    return is_declared and place.key not in dict(fields)


def _value_at(place: MemoryPlace, frame: FrameType) -> object:
    """Return the current value at *place*, without running user code.

    For a missing value or a set member, the result is a `ValueSnapshot` that describes it.
    """
    owner = place.owner
    match place.key:
        case "all items":
            return owner
        case (key,) if class_of(owner) is set:
            return snapshot_of_text("present") if key in owner else ABSENT
        case (key,):
            return owner.get(key, ABSENT)
        case name if isinstance(owner, CodeType):
            return frame.f_locals.get(name, ABSENT)
        case name if owner is frame.f_globals:
            # A name that is not in the globals must be a builtin. Use `len` as a placeholder for
            # any builtin.
            return owner.get(name, len)
        case name:
            found = getattr_static(owner, name, ABSENT)
            is_slot = class_of(found).__name__ == "member_descriptor"
            return getattr(owner, name, ABSENT) if is_slot else found
