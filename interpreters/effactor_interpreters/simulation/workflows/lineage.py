"""`Lineages`: for which program, task or thread each event of a run happens.

These form a tree, with the test as its root. A *lineage* is a path in this tree, such as
`("request#2", "fetch#1")` for the first task `fetch` of the second task `request`. The branches and
forks of a program are its children too, and so is each tell, because its sender does not wait for
it. Each parent numbers its own children, so a lineage is the same in each schedule.

Actors and the tasks of a server have no lineage of their own. They work for whoever has sent the
message or the packet. The tasks of the durable engine belong to their run.

A wrong attribution makes the search weaker, but never makes a run impossible: choosers only take
events that the world offers.
"""

from __future__ import annotations

from asyncio import Task
from bisect import bisect_left
from collections import Counter
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeAlias, cast

from effactor_interpreters.fibers.source_lines import frames_of
from effactor_interpreters.runtime.state.world import TASK_OF_RUN
from effactor_interpreters.simulation.choices.script import unnumbered
from effactor_interpreters.simulation.events.events import (
    SCENARIO,
    Arrival,
    Beginning,
    Firing,
    MessageArrival,
    Return,
    Returning,
    TakingFromInbox,
)
from effactor_interpreters.simulation.events.timers import is_timeout
from effactor_interpreters.simulation.events.turns import Turn
from effactor_interpreters.simulation.events.wake_ups import WakeUp
from effactor_interpreters.simulation.sandbox.sockets import Packet
from effactor_interpreters.simulation.stepping.simulated_world import current_world

if TYPE_CHECKING:
    from collections.abc import Iterable

    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.simulation.events.events import SimulatedEvent
    from effactor_interpreters.simulation.stepping.simulated_world import SimulatedWorld

Lineage: TypeAlias = tuple[str, ...]

TEST: Final[Lineage] = ()
"""The lineage of the test itself."""

_DEEPEST: Final = 6
"""Later generations keep the lineage of their parent. Actors may tell each other without end."""

_DURABLE_ENGINE: Final = "effactor_interpreters.durable."


class Origin(NamedTuple):
    """For whom an event happens.

    Attributes:
        is_in_server: Whether it handles a packet. A task that begins there is a part of a server.
        request: For a reply, the message that it answers.
    """

    lineage: Lineage
    is_in_server: bool = False
    request: object = None


class _OpenAsk(NamedTuple):
    """An ask without a reply. It keeps its *reply* object, so that no other gets the same `id`."""

    reply: object
    origin: Origin


def task_of(event: WakeUp) -> Task[Any] | None:
    """Return the task that an event resumes; None for a handler or a callback."""
    task = None if event.is_callback else getattr(event.callback.function, "__self__", None)
    return cast("Task[Any]", task) if issubclass(type(task), Task) else None


def _outlives_message(event: Firing) -> bool:
    """Tell whether a timer is an actor's own, as for idleness, and no wait of a handler."""
    return not (event.timer.is_sleep or is_timeout(event.timer.what))


class Lineages:
    """Follows the steps of one run.

    Attributes:
        engine_tasks: The paths of the tasks of the durable engine.
        owners: The lineage of each program, task and thread, by its path.
    """

    def __init__(self) -> None:
        self.engine_tasks: set[str] = set()
        self.owners: dict[str, Lineage] = {SCENARIO: TEST}
        self._servers: set[str] = set()  # the paths of the tasks of servers
        self._fibers: dict[Fiber, Lineage] = {}
        self._durable_runs: dict[str, Lineage] = {}
        self._asks: dict[int, _OpenAsk] = {}  # by the `id` of the reply object
        self._children: Counter[tuple[Lineage, str]] = Counter()
        self._created_in: dict[Lineage, int] = {}  # the number of a step
        # For each step: its origin, and how many events had been created before it.
        self._steps: list[Origin] = [Origin(TEST)]
        self._events_before: list[int] = [-1]

    @cached_property
    def world(self) -> SimulatedWorld:
        """The world of the run. A chooser is created before its world, so this is lazy."""
        world = current_world.latest()
        assert world is not None
        return world

    def origin_of(self, event: SimulatedEvent) -> Origin:
        """Attribute an event. Call this once for each event, because it numbers new children."""
        step = self.step_that_created(event)
        origin = self._attribute(event, self._steps[step])
        self._created_in.setdefault(origin.lineage, step)
        return origin

    def _attribute(self, event: SimulatedEvent, cause: Origin) -> Origin:
        if isinstance(event, MessageArrival):
            return self._of_message(event, cause)
        if type(event) is Return:
            ask = self._asks.pop(id(event.reply), None)
            return ask.origin if ask else Origin(self.owners.get(event.target, cause.lineage))
        if type(event) is WakeUp:
            return self._of_wake_up(event, cause)
        if type(event) is Turn:
            return Origin(self._of_turn(event, cause.lineage))
        if type(event) is Arrival:
            return self._of_arrival(event, cause)
        if type(event) is Beginning:
            self.owners[event.source] = self._new_child(TEST, event.source)
            return Origin(self.owners[event.source])
        if type(event) is Firing and event.source not in self.owners and _outlives_message(event):
            return Origin(TEST)
        return Origin(TEST) if event.source == SCENARIO and not cause.is_in_server else cause

    def on_step(self, event: SimulatedEvent, origin: Origin) -> None:
        """Attribute the events that are created from now on to the step of *event*."""
        self._steps.append(origin)
        self._events_before.append(self.world.counters.events)
        if isinstance(event, MessageArrival) and type(event.reply) is Returning:
            # An actor may reply later, while it handles the message of another workflow.
            reply = event.reply.asked
            self._asks[id(reply)] = _OpenAsk(reply, Origin(origin.lineage, request=event.subject))

    def rivals(self) -> Counter[int]:
        """Count, for each depth, how many siblings a lineage has had at one moment, at most.

        The depth with the most is where the test is concurrent. Depths without any are left out.
        """
        last_steps = {origin.lineage: step for step, origin in enumerate(self._steps)}
        for lineage, step in list(last_steps.items()):
            for depth in range(1, len(lineage)):  # a lineage lives on in its descendants
                last_steps[lineage[:depth]] = max(step, last_steps.get(lineage[:depth], 0))
        changes: list[tuple[int, int, Lineage]] = []
        for lineage, step in self._created_in.items():
            if lineage != TEST:
                end = last_steps.get(lineage, len(self._steps))
                changes += [(step, 1, lineage[:-1]), (end, -1, lineage[:-1])]
        children: Counter[Lineage] = Counter()
        rivals: Counter[int] = Counter()
        for _, change, parent in sorted(changes):
            children[parent] += change
            rivals[len(parent) + 1] = max(rivals[len(parent) + 1], children[parent] - 1)
        return +rivals

    def adopt_programs(self, paths: Iterable[str], lineage: Lineage) -> None:
        """Give a lineage to those *paths* that are new programs: `run_free` has no event."""
        for path in paths:
            if path not in self.owners and self._is_program(path):
                self.owners[path] = lineage

    def _is_program(self, path: str) -> bool:
        return self.world.participants.cell_at(path) is None and path not in self._servers

    def step_that_created(self, event: SimulatedEvent) -> int:
        """Return the number of the step in which an event was created; 0 for before the first."""
        # A message in an inbox has the number of the event before it.
        number = event.order[1] + (type(event) is TakingFromInbox)
        return bisect_left(self._events_before, number) - 1

    def _new_child(self, parent: Lineage, path: str) -> Lineage:
        if len(parent) == _DEEPEST:
            return parent
        name = unnumbered(path).rpartition("/")[2]
        self._children[parent, name] += 1
        return (*parent, f"{name}#{self._children[parent, name]}")

    def _of_message(self, event: MessageArrival, cause: Origin) -> Origin:
        # A test with `def` sends between two steps.
        sender = TEST if event.source == SCENARIO else cause.lineage
        if event.kind == "tell":
            return Origin(self._new_child(sender, event.target))
        if type(event.reply) is Returning and (stashed := self._asks.get(id(event.reply.asked))):
            return Origin(stashed.origin.lineage)
        return Origin(sender)

    def _of_wake_up(self, event: WakeUp, cause: Origin) -> Origin:
        task = task_of(event)
        if task is None:
            return cause
        path = event.source
        if event.begins and path != SCENARIO:
            if cause.is_in_server:
                self._servers.add(path)
            else:
                self.owners[path] = self._of_new_task(task, event, cause.lineage)
        if path in self._servers:
            return Origin(cause.lineage, is_in_server=True)
        return Origin(self.owners.get(path, cause.lineage))

    def _of_new_task(self, task: Task[Any], event: WakeUp, parent: Lineage) -> Lineage:
        frame = next(frames_of(task.get_coro()), None)
        if frame is None or not frame.f_globals.get("__name__", "").startswith(_DURABLE_ENGINE):
            return self._new_child(parent, event.source)
        self.engine_tasks.add(event.source)
        name = task.get_name()
        if not name.startswith(TASK_OF_RUN):
            # A public method is a task of the user's, as in `gather(durable.cancel(id), ...)`.
            is_internal = event.waker in self.engine_tasks or frame.f_code.co_name.startswith("_")
            return parent if is_internal else self._new_child(parent, event.source)
        # A run gets a new task each time that it is loaded, and stays the same workflow.
        if name not in self._durable_runs:
            self._durable_runs[name] = self._new_child(parent, "run")
        return self._durable_runs[name]

    def _of_turn(self, event: Turn, cause: Lineage) -> Lineage:
        fiber = event.fiber
        if fiber is None:
            return cause
        if fiber not in self._fibers:
            program = self.owners.get(event.source, cause)
            if fiber.parent is None:
                return program
            parent = self._fibers.setdefault(fiber.parent, program)
            self._fibers[fiber] = self._new_child(parent, "branch")
        return self._fibers[fiber]

    def _of_arrival(self, event: Arrival, cause: Origin) -> Origin:
        if type(event.subject) is Packet:
            return Origin(cause.lineage, is_in_server=True)
        path = event.source
        if path not in self.owners:
            calls = (call for call in self.world.threads.calls if call.path == path)
            call = next(calls, None)
            if call is None or call.caller == path:
                return cause
            self.owners[path] = self._new_child(self.owners.get(call.caller, cause.lineage), path)
        return Origin(self.owners[path])
