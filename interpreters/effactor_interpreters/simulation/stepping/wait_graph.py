"""Find deadlocks when nothing can happen any more, using the graph of who waits for whom.

A cycle in this graph is the deadlock, and all other waiters wait for the cycle's members (Holt,
"Some Deadlock Properties of Computer Systems", 1972). We record nothing for this while programs
run. The permits that a program holds can be read from the pending finalizers on its stack.

This module reads the private attribute `_owner_task` of anyio's locks. We don't check that it
exists: without it, a deadlock report only fails to say who holds the lock.

The access can go if anyio exposes the owning asyncio task. See `Lock` in:
https://github.com/agronholm/anyio/blob/4.17.0/src/anyio/_backends/_asyncio.py
"""

import asyncio
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from graphlib import CycleError, TopologicalSorter
from typing import TYPE_CHECKING, Any, Final

from effactor.actors._errors import Deadlock
from effactor.coordination._handle import CoordinationHandle
from effactor.coordination._queue import QueueDone, QueueJoin
from effactor.coordination._semaphore import SemaphoreAcquire, SemaphoreRelease
from effactor.programs._program import Always, FlatMap
from effactor_interpreters.fibers.coordination import WaitInLine
from effactor_interpreters.fibers.diagnosis.endless_waits import (
    EndlessWait,
    deadlock_of,
    waiter_name,
)
from effactor_interpreters.fibers.diagnosis.phrases import join_phrases, phrase
from effactor_interpreters.fibers.diagnosis.source_lines import frames_of, line_of
from effactor_interpreters.fibers.diagnosis.user_code import is_user_file
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.fork_and_join import ForkWait
from effactor_interpreters.fibers.frames import ENSURE, RELEASE, branches_of, finalizer_in
from effactor_interpreters.runtime.asking.deadlocks import awaited_reply
from effactor_interpreters.runtime.handling.task_fallback import TaskDriver
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.envelope import unpack_item
from effactor_interpreters.runtime.state.replies import ROOM_OF, FiberWait, ProgramWait, Wait
from effactor_interpreters.runtime.state.runs import ProgramRun
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.turns.turn import Driver
from effactor_interpreters.simulation.events.events import SCENARIO, mention
from effactor_interpreters.simulation.internals.asyncio_internals import (
    awaited_by,
    gathered_by,
    shielded_by,
    tasks_of_group,
)
from effactor_interpreters.simulation.sandbox.tasks import SimulatedTask
from effactor_interpreters.simulation.sandbox.threads.calls import ThreadCall, ThreadWait

if TYPE_CHECKING:
    from effactor_interpreters.simulation.sandbox.threads.scheduler import SimulatedThreads


_IN_WORDS: Final[tuple[tuple[type[Any], str], ...]] = (
    (asyncio.Lock, "a Lock"),
    (asyncio.Event, "an Event that is never set"),
    (asyncio.Condition, "a Condition that is never notified"),
    (asyncio.Semaphore, "a Semaphore without free permits"),
    (asyncio.Queue, "a Queue"),
    (asyncio.Barrier, "a Barrier that other tasks have not reached"),
)


class AsyncioWait:
    """Describes what a suspended task or handler is awaiting.

    Attributes:
        line: The line of user code that waits, or "".
        holder: If it waits for a lock, the path of the task or handler that holds it. Otherwise "".
        tasks: The tasks that it waits for.
        calls: The thread calls that it waits for.
    """

    def __init__(self, suspended: Any, future: Any) -> None:
        self.line: str = ""
        self._thing: str = ""
        self.holder: str = ""
        self.calls: list[ThreadCall] = []
        awaited = [future, gathered_by(future), shielded_by(future)]
        self.tasks: list[SimulatedTask[Any]] = _tasks_in(awaited)
        # asyncio does not record what a task waits for, so we inspect the local variables of the
        # library frames on its stack.
        for frame in frames_of(suspended):
            if is_user_file(frame.f_code.co_filename):
                self.line = line_of(frame)
                continue
            owner = frame.f_locals.get("self")
            self.tasks += _tasks_in([*frame.f_locals.values(), tasks_of_group(owner)])
            for kind, words in _IN_WORDS:
                # asyncio's primitives are nested: a barrier uses a condition, which uses a lock.
                # Normally we report the outermost object. But if the task is waiting for the lock,
                # report the lock, because then we can name its holder.
                if isinstance(owner, kind) and (kind is asyncio.Lock or not self._thing):
                    self._thing = words
                    self.holder = getattr(owner, "effactor_holder", "")
            holder = getattr(owner, "_owner_task", None)
            # If `_owner_task` holds a task, `owner` is an anyio lock.
            if isinstance(holder, SimulatedTask):
                self._thing = f"a {type(owner).__name__}"
                self.holder = holder.effactor_path
        # The frames may also refer to the waiting task itself, so filter that out.
        self.tasks = [task for task in self.tasks if task.get_coro() is not suspended]

    @property
    def is_for_plain_future(self) -> bool:
        """Whether the wait is for a bare future, and not for a task, lock, queue or the like."""
        return not (self._thing or self.tasks)

    @property
    def what(self) -> str:
        """A description of the awaited object, such as "a Lock"."""
        tasks = join_phrases(
            ", ", (mention(task.effactor_path) for task in dict.fromkeys(self.tasks))
        )
        calls = join_phrases(", ", (call.name for call in self.calls))
        return self._thing or tasks or calls or "a future that never completes"


def _tasks_in(values: Iterable[Any]) -> list[SimulatedTask[Any]]:
    """Return the unfinished tasks in *values*, also looking inside lists, sets and tuples."""
    found: list[SimulatedTask[Any]] = []
    for value in values:
        several: Any = value if type(value) in {set, list, tuple} else (value,)
        found += [each for each in several if isinstance(each, SimulatedTask)]
    return [task for task in found if hasattr(task, "effactor_path") and not task.done()]


@dataclass(slots=True, eq=False)
class WaitingNode:
    """A node in the wait-for graph: a waiting handler, task, thread, program or branch.

    Attributes:
        who: The full path of the actor or run that the waiter belongs to.
        where: The name of the branch, or "" if the waiter is not a branch.
        waited: What the waiter waits for.
        held: The resources, such as permits, that the waiter or its enclosing program holds.
    """

    who: str
    where: str
    waited: Any
    held: tuple[CoordinationHandle, ...]

    @property
    def name(self) -> str:
        """The waiter's name in reports."""
        return waiter_name(self.who, self.where)


class WaitForGraph:
    """The graph of all waiters, with an edge from each waiter to those it waits for."""

    def __init__(
        self,
        systems: Iterable[System],
        tasks: Iterable[SimulatedTask[Any]],
        threads: SimulatedThreads,
    ) -> None:
        self._locks = threads.locks
        self._of_call: dict[ThreadCall, WaitingNode] = {}
        self._waiters: list[WaitingNode] = []
        self._of_path: dict[str, WaitingNode] = {}  # the nodes of tasks and handlers, by path
        self._of_actor: dict[Cell, list[WaitingNode]] = {}
        self._of_fiber: dict[Fiber, WaitingNode] = {}
        self._holders: dict[CoordinationHandle, list[WaitingNode]] = {}
        for system in systems:
            for cell in system.cells.values():
                begun = len(self._waiters)
                for driver in cell.drivers():
                    waited: object = driver.waiting
                    if isinstance(waited, ProgramWait):
                        self._add(cell.full_path, waited.fiber)
                    else:
                        waiter = WaitingNode(cell.full_path, "", _awaited(driver), ())
                        self._waiters.append(waiter)
                        self._of_path[cell.ref.path] = waiter
                self._of_actor[cell] = self._waiters[begun:]
            for run in system.runs:
                self._add(_full_path(run), run.fiber)
        for task in tasks:
            waited = AsyncioWait(task.get_coro(), awaited_by(task))
            waiter = WaitingNode(mention(task.effactor_path), "", waited, ())
            self._of_path[task.effactor_path] = waiter
            self._waiters.append(waiter)
        for call in threads.blocked():
            self._add_call(call)
        for waiter in self._waiters:
            for handle in waiter.held:
                self._holders.setdefault(handle, []).append(waiter)

    def _add_call(self, call: ThreadCall) -> None:
        """Add a node for a blocked thread call.

        If the calling task awaits a bare future, we assume that it is waiting for this call.
        """
        waiter = WaitingNode(call.name, "", call.wait, ())
        self._of_call[call] = waiter
        self._waiters.append(waiter)
        caller = self._of_path.get(call.caller)
        if caller and isinstance(caller.waited, AsyncioWait) and caller.waited.is_for_plain_future:
            caller.waited.calls.append(call)

    def _add(self, who: str, root: Fiber) -> None:
        """Add a node for each waiting branch and fork of a program."""
        left: list[tuple[Fiber, tuple[CoordinationHandle, ...]]] = [(root, ())]
        while left:
            fiber, held = left.pop()
            pending = fiber.pending
            if fiber.outcome is not None or pending is None:
                continue
            own, forks = _held_resources_and_forks(fiber)
            held += own
            branches = branches_of(pending)
            left += [(fork, ()) for fork in reversed(forks) if fork not in branches]
            left += [(branch, held) for branch in reversed(branches)]
            if not branches:
                where = "" if fiber is root else ", ".join(fiber.within[-2:])
                waiter = self._of_fiber[fiber] = WaitingNode(who, where, pending, held)
                self._waiters.append(waiter)

    def holders(self, waiter: WaitingNode) -> list[WaitingNode]:
        """Return the holders of the lock, semaphore or queue items that *waiter* waits for."""
        if isinstance(waiter.waited, AsyncioWait):
            holder = self._of_path.get(waiter.waited.holder)
            return [] if holder is None else [holder]
        if isinstance(waiter.waited, ThreadWait):
            taker = self._locks.holder_of(waiter.waited.lock)
            if isinstance(taker, ThreadCall):
                # The holder has no node if its thread call ended without releasing the lock.
                return [self._of_call.get(taker) or WaitingNode(taker.name, "", None, ())]
            return [self._of_path[taker]] if taker in self._of_path else []
        operation = waiter.waited.operation if isinstance(waiter.waited, WaitInLine) else None
        if isinstance(operation, SemaphoreAcquire):
            return self._holders.get(operation.semaphore, [])
        if isinstance(operation, QueueJoin):
            return self._holders.get(operation.queue, [])
        return []

    def _awaited_nodes(self, waiter: WaitingNode) -> list[WaitingNode]:
        """Return the nodes that *waiter* is waiting for."""
        waited = waiter.waited
        if isinstance(waited, AsyncioWait):
            paths = [task.effactor_path for task in waited.tasks]
            tasks = [self._of_path[path] for path in paths if path in self._of_path]
            return self.holders(waiter) + tasks + [self._of_call[call] for call in waited.calls]
        if isinstance(waited, ForkWait):
            ends = _leaf_fibers(waited.forked.fiber)
            return [self._of_fiber[fiber] for fiber in ends if fiber in self._of_fiber]
        target = getattr(waited, "target", None)
        if target is None:
            return self.holders(waiter)
        # Use `getattr`, because only actors have a `front`. `target` may also be a plain task that
        # consumes a stream.
        return self._of_actor.get(getattr(target, "front", target), [])

    def cycle(self) -> list[WaitingNode]:
        """Return a cycle in the graph, or an empty list. Each waiter in it waits for the next."""
        graph = TopologicalSorter[WaitingNode](dict.fromkeys(self._waiters, ()))
        for waiter in self._waiters:
            for awaited in self._awaited_nodes(waiter):
                graph.add(awaited, waiter)
        try:
            graph.prepare()
        except CycleError as error:
            # `graphlib` repeats the first node of a cycle at its end.
            return list(error.args[1][:-1])
        return []

    def describe(self, waiter: WaitingNode) -> EndlessWait:
        """Describe what *waiter* waits for, and who holds that resource."""
        holders = tuple(dict.fromkeys(holder.name for holder in self.holders(waiter)))
        return _described(waiter.who, waiter.waited)._replace(branch=waiter.where, holders=holders)

    def chain(self, path: str) -> list[EndlessWait]:
        """Describe the wait of the task at *path*, and of everything it transitively waits for."""
        found = [self._of_path[path]]
        for waiter in found:
            found += [each for each in self._awaited_nodes(waiter) if each not in found]
        return [self.describe(waiter) for waiter in found if waiter.waited is not None]

    def describe_thread_waits(self) -> list[EndlessWait]:
        """Describe the wait of each blocked thread call."""
        return [self.describe(waiter) for waiter in self._of_call.values()]

    def describe_waits_of(self, who: str) -> list[EndlessWait]:
        """Describe what the actor or run *who* is waiting for.

        Include a wait only if we know who holds the awaited resource.
        """
        return [self.describe(w) for w in self._waiters if w.who == who and self.holders(w)]


def _full_path(run: ProgramRun) -> str:
    """Return `run.full_path`, marked up so that reports can substitute the run's readable name."""
    return phrase(f"/{run.system.name}/", mention(run.path))


def _described(who: str, waited: Any) -> EndlessWait:
    if isinstance(waited, AsyncioWait | ThreadWait):
        return EndlessWait(who, waited.what, line=waited.line)
    wait = EndlessWait(who, waited.describe())
    pending = waited.fiber.pending if isinstance(waited, ProgramWait) else waited
    if isinstance(pending, Wait | FiberWait) and pending.target is not None:
        return wait._replace(reply=awaited_reply(pending.target, pending.message))
    return wait


def _held_resources_and_forks(fiber: Fiber) -> tuple[tuple[CoordinationHandle, ...], list[Fiber]]:
    """Return the permits and queue items that a fiber holds, and the forks in its scopes."""
    held: list[CoordinationHandle] = []
    frames = fiber.frames
    while frames is not None:
        kind, payload, frames = frames
        # Look only at finalizer frames. If the fiber holds a permit, it has a pending finalizer
        # that will release the permit.
        if kind not in {ENSURE, RELEASE}:
            continue
        finalizer, _ = finalizer_in(kind, payload)
        if isinstance(finalizer, FlatMap):
            function: Any = finalizer.function
            release = function.program if isinstance(function, Always) else None
            if isinstance(release, SemaphoreRelease):
                held.append(release.semaphore)
            elif isinstance(release, QueueDone):
                held.append(release.queue)
    return tuple(held), [member.fiber for scope in fiber.scopes() for member in scope.members]


def _leaf_fibers(fiber: Fiber) -> Iterator[Fiber]:
    """Yield the innermost branches of a fiber, or the fiber itself if it has no branches."""
    left = [fiber]
    while left:
        latest = left.pop()
        branches = branches_of(latest.pending)
        left += reversed(branches)
        if not branches:
            yield latest


def _awaited(driver: Driver) -> Any:
    """Return what a handler waits for, in a form that can be described."""
    waited = driver.waiting
    if hasattr(waited, "describe"):
        return waited
    task = driver.task if isinstance(driver, TaskDriver) else None
    return AsyncioWait(driver.steps if task is None else task.get_coro(), waited)


def waiting(systems: Iterable[System]) -> Iterator[tuple[str, Any, Any]]:
    """Yield the waiting actor handlers and then the waiting programs, in starting order.

    Yields:
        Tuples of the full path, the awaited object, and the handler's driver (None for a program).
    """
    found = list(systems)
    for cell in [cell for system in found for cell in system.cells.values()]:
        for driver in cell.drivers():
            yield cell.full_path, driver.waiting, driver
    for run in [run for system in found for run in system.runs]:
        if run.fiber.outcome is None and run.fiber.pending is not None:
            yield _full_path(run), run.fiber.pending, None


def deadlock(
    systems: Sequence[System], threads: SimulatedThreads, tasks: Sequence[SimulatedTask[Any]] = ()
) -> Deadlock | None:
    """Return a `Deadlock` that says who waits for whom, or None if nothing is blocked."""
    blocked = list(waiting(systems))
    is_task = any(task.effactor_path == SCENARIO for task in tasks)
    is_test_blocked = is_task or any(call.is_test for call in threads.blocked())
    # Only a waiting handler, program or test counts as blocked. A message in an actor's stash does
    # not, because by itself it holds up no program.
    is_any_waiting = bool(blocked) or is_test_blocked
    if not (is_any_waiting or threads.calls):
        return None
    graph = WaitForGraph(systems, tasks, threads)
    cycle = graph.cycle()
    if not (is_any_waiting or cycle):  # an idle thread that waits for more work is not deadlocked
        return None
    told: list[EndlessWait | str] = [*map(graph.describe, cycle)]
    told_of = {waiter.who for waiter in cycle}
    for who, waited, driver in blocked:
        if who not in told_of:
            what = waited if driver is None else _awaited(driver)
            told += graph.describe_waits_of(who) or [_described(who, what)]
    if is_task:
        told += graph.chain(SCENARIO)
    told += graph.describe_thread_waits()
    told += _stashes(systems)
    for name in [name for system in systems for name in system.coordination.awaited_signals()]:
        told.append(f"nobody sends the signal {name!r} (write sim.signal({name!r}, value))")
    distinct = list({str(each): each for each in told}.values())
    holding = any(map(graph.holders, cycle))
    full = any(getattr(waiter.waited, "message", None) is ROOM_OF for waiter in cycle)
    awaiting = all(isinstance(waiter.waited, AsyncioWait) for waiter in cycle)
    return deadlock_of(distinct, cycle=bool(cycle), holding=holding, full=full, awaiting=awaiting)


def cause_in(error: BaseException) -> Deadlock | None:
    """Return the `Deadlock` that caused a handler's *error*, or None.

    We only follow `__cause__` and exception groups. A handler that catches a deadlock and raises
    another error without `from` has dealt with the deadlock.
    """
    left: list[BaseException | None] = [error]
    seen: set[int] = set()
    while left:
        latest = left.pop()
        if isinstance(latest, Deadlock):
            return latest
        if latest is not None and id(latest) not in seen:
            seen.add(id(latest))
            left.append(latest.__cause__)
            if isinstance(latest, BaseExceptionGroup):
                left += latest.exceptions  # pyright: ignore[reportUnknownMemberType]
    return None


def _stashes(systems: Iterable[System]) -> Iterator[EndlessWait]:
    """Describe the actors that have stashed messages, since others may wait for those messages."""
    for cell in [cell for system in systems for cell in system.cells.values()]:
        if stashed := cell.extras_if_made and cell.extras_if_made.stashed:
            items = [unpack_item(item)[0] for item in stashed]
            names = ", ".join(dict.fromkeys(type(message).__name__ for message in items))
            yield EndlessWait(cell.full_path, f"its own unstash_all() ({names})")
