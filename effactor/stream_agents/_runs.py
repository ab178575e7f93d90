"""`EventsRun`: one run of a stream of events, for the steps of `Stream` such as `traverse`.

Steps read in background programs, which are cancelled only a moment after their loop has ended. By
then the agent may have begun its next loop, and would acknowledge what they take. So a run takes
and acknowledges nothing once its consumer has ended the loop.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, final

from typing_extensions import override

from effactor.programs._program import Program, Pure
from effactor.streams._running import Acknowledge, AcknowledgeEvents, Chunk, Running
from effactor.streams._sources import AwaitSource
from effactor.streams._stream import Stream

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.stream_agents._consumer import EventConsumer
    from effactor.stream_agents._loops import Loop


@final
class EventsRun:
    """Reads a consumer.

    Args:
        stream: The stream, for descriptions.
        open_consumer: Returns the consumer.
        apply_steps: Turns events of the consumer into items.
    """

    def __init__(
        self,
        stream: Stream[Any, Any, Any],
        open_consumer: Callable[[], EventConsumer],
        apply_steps: Callable[[EventConsumer, Chunk], Chunk],
    ) -> None:
        self._stream = stream
        self._open_consumer = open_consumer
        self._apply_steps = apply_steps
        self._consumer: EventConsumer | None = None
        self._loop: Loop | None = None  # that of the consumer when it was opened
        self._is_over = False

    def open(self) -> EventConsumer:
        """Return the consumer. The first pull calls this, unless it was called before."""
        if self._consumer is None:
            self._consumer = self._open_consumer()
            self._loop = self._consumer.loop
        return self._consumer

    def running(self) -> Running:
        """Return the run as steps use it."""
        pull = Pure(None).bind(self._pull)
        return Running(pull, Pure(None).map(self._close), self._taken, self._event)

    def _pull(self, _: None) -> Program[Chunk | None, Any, Any]:
        return AwaitSource(self._stream, self._pull_events).map(self._items)

    def _pull_events(self) -> Any:
        consumer = self.open()
        if consumer.loop is not self._loop:
            raise RuntimeError(
                f"a loop over {self._stream.describe()} cannot continue after another one has begun"
            )
        return consumer.pull()

    def _items(self, events: Chunk | None) -> Chunk | None:
        self._is_over = events is None
        if events is None:
            return None
        consumer = self.open()
        return self._until_loop_ends(consumer, self._apply_steps(consumer, events))

    def _until_loop_ends(self, consumer: EventConsumer, items: Chunk) -> Chunk:
        if consumer.loop is not self._loop:
            return
        for item in items:
            yield item
            if consumer.loop is not self._loop:
                return

    def _close(self, _: None) -> None:
        if self._consumer is not None and not self._consumer.is_kept:
            self._consumer.leave()

    def _taken(self) -> Acknowledge:
        consumer = self._consumer
        if consumer is None:
            return TakenEvents(self, 0)
        return TakenEvents(self, consumer.before_list() if consumer.listed.items else consumer.read)

    @property
    def consumer(self) -> EventConsumer | None:
        """The consumer, from when it is opened until it ends this loop; else None."""
        consumer = self._consumer
        return consumer if consumer is not None and consumer.loop is self._loop else None

    def _event(self) -> object:
        consumer = self._consumer
        if consumer is None or not consumer.is_kept:
            return 0
        if self._is_over:
            return None
        return consumer.event or 0


@final
class TakenEvents(AcknowledgeEvents):
    """The first *count* events of the consumer of a run, and the pairs of a join taken so far."""

    __slots__ = ("count", "pairs", "run")

    def __init__(self, run: EventsRun, count: int) -> None:
        self.run: Final = run
        self.count: Final = count
        consumer = run.consumer
        self.pairs: Final = 0 if consumer is None else consumer.pairs_taken

    @override
    def __call__(self) -> None:
        consumer = self.run.consumer
        if consumer is not None and self.count:
            consumer.acknowledge(self.count)

    @override
    def including(self, event: object) -> TakenEvents:
        consumer = self.run.consumer
        if consumer is None:
            return self
        following = next((each for each in consumer.unfinished if each.number > self.count), None)
        if following is None or following is not event or following.is_batched:
            return self
        # The pairs of a join are made of other events too, so none may be dropped.
        if following.read_ahead and consumer.join is not None:
            return self
        return TakenEvents(self.run, min(following.number, consumer.read))

    @override
    def reach(self) -> None:
        consumer = self.run.consumer
        if consumer is not None:
            loop = consumer.loop
            loop.passed_on = max(self.count, loop.passed_on or 0)
            loop.pairs_passed_on = max(self.pairs, loop.pairs_passed_on)

    @override
    def read_on(self) -> None:
        consumer = self.run.consumer
        if consumer is not None:
            consumer.loop.passed_on = None

    @override
    def end_stream(self) -> None:
        self.reach()
        consumer = self.run.consumer
        if consumer is not None:
            consumer.loop.has_stream_ended = True

    @override
    def abandon_later(self) -> None:
        consumer = self.run.consumer
        if consumer is not None:
            consumer.abandon_after(self.count)
