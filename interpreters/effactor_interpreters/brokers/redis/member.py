"""`RedisMember`: a member of a consumer group at a Redis server, and the messages that it has."""

from __future__ import annotations

import asyncio
from collections import deque
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, final

from effactor.topics._broker import Batch, Output
from effactor_interpreters.brokers.redis.json import decode
from effactor_interpreters.brokers.redis.packing import unpack

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from effactor.topics._consumer_group import Assigned
    from effactor_interpreters.brokers.redis.consumer_group import GroupAtServer


@dataclass(eq=False, slots=True)
class Held:
    """Messages of a partition that a member has and has not handled all.

    Attributes:
        assigned: The last of them that came.
        handled: Offset behind those that are handled.
        until: When the lease ends, by the clock of the event loop.
        is_due: Whether the handled messages must be reported to the server.
        stops: Whether the next message goes to another member.
        has_stopped: Whether the member has given back what is left.
        outputs: What came of the messages before an offset, and is not published yet.
    """

    assigned: Assigned
    handled: int
    until: float
    is_due: bool = False
    stops: bool = False
    has_stopped: bool = False
    outputs: deque[tuple[int, Output]] = field(default_factory=deque[tuple[int, Output]])

    def settle(self, handled: int) -> None:
        """Learn that what came of the messages before an offset is published, or never will be."""
        while self.outputs and self.outputs[0][0] <= handled:
            self.outputs.popleft()[1].done()

    @property
    def partition(self) -> int:
        """Number of the partition."""
        return self.assigned.partition

    @property
    def lease(self) -> int:
        """Number of the lease."""
        return self.assigned.lease

    @property
    def end(self) -> int:
        """Offset behind the last message."""
        return self.assigned.end


@final
class RedisMember:
    """A member of a consumer group at a Redis server."""

    def __init__(
        self, group: GroupAtServer, name: str, lease: float, wake: Callable[[], None]
    ) -> None:
        self.name: Final = name
        self.lease: Final = lease
        self.held: Final[list[Held]] = []
        self.wants: bool = False  # whether it waits for messages
        self.ahead: bool = False
        self._group = group
        self._wake = wake
        self._ready: deque[Batch] = deque()
        self._error: Exception | None = None

    def take(self, *, ahead: bool = False) -> Batch | None:
        """Return the next messages that this member is to handle, or None."""
        if self._error is not None:
            error, self._error = self._error, None
            raise error
        while self._ready:
            batch = self._ready.popleft()
            held = self._held(batch.partition, batch.lease)
            if held is not None and self._has_time(held):
                return batch
            if held is not None:
                held.is_due = held.has_stopped = True
        self.wants, self.ahead = True, ahead
        self._group.report()
        return None

    def _has_time(self, held: Held) -> bool:
        """Tell whether another message may begin: so quick ones never overlap those of others."""
        return held.until - asyncio.get_running_loop().time() >= self.lease / 2

    def fail(self, error: Exception) -> None:
        """Raise an error when messages are taken next. After that, it tries again."""
        if self.wants:
            self.wants, self._error = False, error
            self._wake()

    def give(self, assigned: Assigned, entries: list[Any], now: float) -> None:
        """Learn which messages this member has got."""
        self.wants = False
        held = self._held(assigned.partition, assigned.lease)
        if held is None:
            held = Held(assigned, assigned.first, 0.0)
            self.held.append(held)
        held.assigned, held.until = assigned, now + self.lease
        messages = [(unpack(fields[1]), decode(fields[0])) for _, fields in entries]
        if not messages:  # there was no room for them any more
            held.handled, held.is_due, self.wants = assigned.end, True, True
            self._group.report()
            return
        places, ids = zip(*(map(int, entry.split(b"-")) for entry, _ in entries), strict=True)
        tries, lease = assigned.tries, assigned.lease
        first = places[0] - 1
        batch = Batch(self._group.topic, assigned.partition, first, messages, tries, lease, ids)
        self._ready.append(batch)
        self._wake()

    def _held(self, partition: int, lease: int) -> Held | None:
        for held in self.held:
            if held.partition == partition and held.lease == lease:
                return held
        return None

    def acknowledge(self, batch: Batch, handled: int, outputs: Sequence[Output] = ()) -> bool:
        """Say how many messages have been handled; return whether to go on with the others."""
        held = self._held(batch.partition, batch.lease)
        if held is None:
            for output in outputs:
                output.done()
            return False
        held.handled = max(held.handled, batch.first + handled)
        held.outputs += ((held.handled, output) for output in outputs)
        is_left = handled < len(batch.messages)
        held.is_due = True
        held.has_stopped = is_left and (held.stops or not self._has_time(held))
        self._group.report()
        return is_left and not held.has_stopped

    def leave(self, *, ends: bool = False) -> None:
        """Leave the group, which may end with its last member."""
        self._group.leave(self, ends=ends)
