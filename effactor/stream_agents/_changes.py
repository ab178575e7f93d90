"""`Changes`: what an event changes in tables."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any, Final, final

from typing_extensions import override

from effactor.stream_agents._handling import Handling
from effactor.stream_agents._stores import Draft, Store, Write
from effactor.streams._stream import HANDLED
from effactor.topics._broker import Output
from effactor_interpreters.runtime.messages.dead_letters import LATE

if TYPE_CHECKING:
    from datetime import datetime

    from effactor.stream_agents._timed_stores import TimedStore, Timing, Windowed
    from effactor.topics._broker import Batch


@final
class Changes(Handling):
    """What an event changes in tables. Nothing of it counts before `count`."""

    is_tick: bool = False  # then there is no event, and tables only remove what has ended
    is_reporting: bool = False  # from the first call of an `on_window_close` on
    late: Store | None = None  # for which all its windows have closed

    def __init__(
        self, event: Any, time: datetime, place: tuple[Any, Batch, int], source: str
    ) -> None:
        """Begin. From now on, this task changes tables for this event.

        Args:
            time: When it was received.
            place: The member that has taken it, its batch, and its number there.
            source: The way by which it has come. Events of one source are in order.
        """
        self.event: Final = event
        self.time: Final = time
        self._place = place
        self.partition: Final[int] = place[1].partition
        self.source: Final = source
        self.drafts: Final[defaultdict[Store, Draft]] = defaultdict(Draft)
        self.timings: Final[dict[Windowed, Timing]] = {}
        self.is_alone: Final[bool] = current() is None
        super().__init__()

    def tick(self, stores: list[TimedStore]) -> None:
        """Let it stand for the time that has passed in the tables of its group."""
        self.is_tick = True
        for store in stores:
            if store.groups.get(self.partition) == self.intake.group:
                self.drafts[store] = Draft()
                store.time_of(self)

    @override
    def check(self) -> list[Any]:
        """Do all that can fail, for all tables, and change nothing."""
        prepare = self.intake.system.topics.broker.prepare
        return [
            Output(prepare(store.changelog, entry, key), Write(store, key, entry))
            for store in self.drafts
            for key, entry in store.new_entries(self).items()
        ]

    @override
    def count(self) -> None:
        if self.is_over or (self.timings and not self.is_reporting and self._reporting()):
            return
        outputs = self.check()
        for _, write in outputs:
            write.store.send(write)
        self.outputs += outputs
        self.is_over = True
        for store, timing in self.timings.items():
            if self.drafts[store].changed():
                store.clocks[self.intake.group].learn(self, timing.time)
        if self.late is not None:
            member, batch, number = self._place
            reason = "it is late: its windows have closed"
            member.give_up(batch, number, self.event, f"table {self.late.name}", reason, LATE)

    def _reporting(self) -> list[Windowed]:
        return [store for store in self.timings if store.on_close and store.closes(self)]

    @override
    async def finish(self) -> None:
        HANDLED.set(self)
        self.is_reporting = True
        for store in self._reporting():
            await store.report(self)


def current() -> Changes | None:
    """Return what the event changes that this task handles; None if it handles none."""
    changes = HANDLED.get()
    return changes if type(changes) is Changes and not changes.is_over else None


def last_entries(outputs: list[Output]) -> list[Output]:
    """Leave out the entries of changelogs that later ones of the same acknowledgement replace."""
    kept: dict[object, Output] = {}
    for number, output in enumerate(outputs):
        write: Any = output.done
        kept[(write.store, write.key) if type(write) is Write else number] = output
    return list(kept.values())
