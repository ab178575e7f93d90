"""`Handling`: the event that a task handles, and what waits for its success.

Each event has an object of its own in the context variable `HANDLED`. So a task that the event
starts knows this event, and not a later one, whose failure would discard what the task sends.
After a failed try, its tasks get an error when they send: the next try sends the same again.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from effactor.streams._stream import HANDLED
from effactor.topics._broker import Output
from effactor_interpreters.runtime.scheduling.scheduler import MANY_TOLD

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop, TimerHandle
    from collections.abc import Callable

    from effactor.stream_agents._intake import Intake
    from effactor.topics._topic import Key, Topic
    from effactor_interpreters.fibers.spans import Span
    from effactor_interpreters.runtime.system.system import System


class Handling:
    """One try of an event, or of a list of events. In an app with tables, it is a `Changes`."""

    intake: Intake
    number: int  # of its last event in the intake
    has_failed: bool = False
    span: Span | None = None  # of OpenTelemetry
    outer: Handling | None = None  # the event of an agent, inside which another stream has this one

    def __init__(self) -> None:
        """Begin. From now on, this task handles this event."""
        self.is_over: bool = False
        self.outputs: list[Output] = []  # what is published with its acknowledgement
        HANDLED.set(self)

    @property
    def is_suspect(self) -> bool:
        """Whether it has failed together with others, so that it must not be put in a list."""
        return self.number <= self.intake.singly

    def check(self) -> object:
        """Raise what `count` would raise now."""

    def count(self) -> None:
        """Let it take effect. If this raises, nothing has; if it is not over, `finish` it."""
        self.is_over = True

    async def finish(self) -> None:
        """Do what is left of it after the agent's function: report the windows that it closes."""

    def forget(self) -> None:
        """Let nothing of it take effect."""
        self.is_over = self.has_failed = True


@dataclass(eq=False, repr=False)
class Listed:
    """The list of events that an intake collects for `stream.batch`."""

    loop: AbstractEventLoop
    wake: Callable[[], None]
    items: list[Any] = field(default_factory=list[Any])
    size: int = 0  # of a full list; 0 if the loop over the events takes no lists
    last: Any = None  # the event of which the last item was made
    hurries: bool = False  # whether the list is due as it is
    _timer: TimerHandle | None = None

    def add(self, item: Any, within: float) -> bool:
        """Add an item; return whether the list is full. It is due *within* seconds of its first."""
        if not self.items:
            self._timer = self.loop.call_later(within, self._hurry)
        self.items.append(item)
        return len(self.items) == self.size

    def _hurry(self) -> None:
        self.hurries = True
        self.wake()

    def end(self, *, hurries: bool) -> list[Any]:
        """Return the list, and begin the next one."""
        if self._timer is not None:
            self._timer.cancel()
        made, self.items, self.hurries = self.items, [], hurries
        return made


def agents_event() -> Handling | None:
    """Return the event of an agent that this task handles; None if it handles none."""
    event: Handling | None = HANDLED.get()
    if event is not None and not event.intake.is_kept:
        event = event.outer
    return None if event is None or event.is_over else event


async def send(
    system: System, topic: Topic[Any], message: Any, key: Key | None, partition: int | None = None
) -> None:
    """Publish with the acknowledgement of the agent's event that this task handles, or else now."""
    broker, event, key = system.topics.broker, agents_event(), topic.key_of(message, key)
    if (last := HANDLED.get()) and last.has_failed and last.intake.is_kept:
        what = f"nothing is sent to {topic.name}: the event that started this task has failed"
        system.log.warning(text := f"{what}; start a lasting task with @app.task")
        raise RuntimeError(text)
    system.told += 1
    if event is not None and event.intake.system.topics.broker is broker:
        event.outputs.append(Output(broker.prepare(topic, message, key, partition)))
    elif (waits := broker.publish(topic, message, key, None, partition)) is not None:
        await waits
        return
    if system.told >= MANY_TOLD:
        await system.let_others_run()
