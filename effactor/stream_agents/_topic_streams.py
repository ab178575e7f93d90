"""`TopicStream`: the result of `topic.stream()`, a plain `Stream` like that of `received`.

It differs only in knowing the envelopes and the `Serde` of its topic, and the broker of its app. It
has no attempts and no tables, and it leaves the replies to the agents of its topic.
"""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import TYPE_CHECKING, Any, final
from uuid import uuid4

from typing_extensions import override

from effactor._typevars import V
from effactor.programs._program import Pure
from effactor.programs._structure import slotted
from effactor.stream_agents._decoding import SKIPPED, EventDecoder
from effactor.streams._concurrent import merging
from effactor.streams._running import Running, unacknowledged
from effactor.streams._sources import AwaitSource
from effactor.streams._stream import Stream
from effactor.topics._topic import Subscription

if TYPE_CHECKING:
    from effactor.stream_agents._topics import AppTopic
    from effactor.streams._running import Acknowledge
    from effactor.streams._sources import Opened
    from effactor.topics._broker import Batch
    from effactor.topics._topic import Topic
    from effactor_interpreters.runtime.interface.consumer_groups import (
        ConsumerMember,
        OpenedMessages,
    )


@final
@slotted
class TopicStream(Stream[V]):
    """The events of a topic, for a consumer group; without one, each run has a group of its own."""

    topic: AppTopic[V]
    group: str | None

    @override
    def begin(self) -> Running:
        group = self._group_of_run()
        runs = [self._begin_part(part, group) for part in self.topic.parts]
        return runs[0] if len(runs) == 1 else merging(runs)

    def _group_of_run(self) -> str:
        return self.group or f"{self.topic.app.id}-{uuid4().hex}"

    def _begin_part(self, part: Topic[Any], group: str) -> Running:
        opened: Opened | None = None

        def pull() -> object:
            nonlocal opened
            if opened is None:
                opened = self._open(part, group)
            return opened.pull()

        def close(_: None) -> None:
            if opened is not None:
                opened.leave()

        def taken() -> Acknowledge:
            return unacknowledged() if opened is None else opened.taken()

        return Running(AwaitSource(self, pull), Pure(None).map(close), taken)

    def _open(self, part: Topic[Any], group: str) -> OpenedMessages:
        app = self.topic.app
        system = app.connected().system
        decoder = EventDecoder(self.topic, system, None)

        def decode(member: ConsumerMember, batch: Batch, index: int) -> tuple[object] | tuple[()]:
            value = decoder.decode(member, batch, index)
            return () if value is SKIPPED else (value,)

        subscription = Subscription(part, group, lease=app.lease)
        return system.groups.messages(subscription, decode, temporary=self.group is None)

    @override
    def __aiter__(self) -> AsyncIterator[V]:
        part, *others = self.topic.parts
        if others:
            return aiter(self.topic.app.connected().actor_system.items(self))
        # Without a program in between, it begins at once, and gets all events before a stop.
        return aiter(self._open(part, self._group_of_run()))

    @override
    def describe(self) -> str:
        return f"events of {' '.join(self.topic.topics)}"
