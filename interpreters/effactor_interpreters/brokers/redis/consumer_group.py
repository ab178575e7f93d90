"""A consumer group whose members are in several processes.

The server keeps what `ConsumerGroup` knows. A member reads it, decides by the same rules as in
memory, and writes the outcome if no other process has written in the meantime; otherwise it decides
again.
"""

from __future__ import annotations

import asyncio
from collections import deque
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from effactor.topics._broker import Batch, Output
from effactor.topics._consumer_group import Assigned, ConsumerGroup
from effactor_interpreters.brokers.redis.client import (
    CONNECTING,
    decode,
    encode,
    pairs,
    wrong_partitions,
)
from effactor_interpreters.brokers.redis.dead_letters import read_entry

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from effactor.topics._topic import Topic
    from effactor_interpreters.brokers.redis.session import Session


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
        messages = [read_entry(fields) for _, fields in entries]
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

    def give_up(self, batch: Batch, number: int, reason: str) -> Output:
        """Return the output that stores a message as a dead letter."""
        entry = f"{batch.first + number + 1}-{batch.ids[number]}"
        about = encode(
            [batch.topic, batch.partition, self._group._name, batch.id_of(number), reason]
        )
        command = "give_up", batch.topic, batch.partition, entry, about
        return Output(Publication(self._group._topic, [command], len), lambda: None)

    def leave(self, *, ends: bool = False) -> None:
        """Leave the group, which may end with its last member."""
        self._group.leave(self, ends=ends)


class Publication(NamedTuple):
    """A message that is published when another one is acknowledged.

    Attributes:
        topic: Its topic.
        commands: What publishes it.
        read: Learns their results.
    """

    topic: Topic[Any]
    commands: list[tuple[Any, ...]]
    read: Callable[[list[Any]], object]


class _Look(NamedTuple):
    """What the server has told of a group.

    Attributes:
        time: The server's time, in seconds.
        counts: How many messages each partition has had, and other fields of the topic.
        state: What `ConsumerGroup` has dumped; empty if the group has ended.
        gone: Members whose processes are dead.
        sent: The time of the event loop before that time.
        received: The time of the event loop after it.
    """

    time: float
    counts: dict[bytes, int]
    state: bytes
    gone: list[str]
    sent: float
    received: float

    @classmethod
    def read(cls, found: list[Any], sent: float) -> _Look:
        """Read the server's reply, which has just come."""
        (seconds, microseconds), topic, state, gone = found
        return cls(
            int(seconds) + int(microseconds) / 1_000_000,
            {key: int(value) for key, value in pairs(topic)},
            state or b"",
            [name.decode() for name in gone],
            sent,
            asyncio.get_running_loop().time(),
        )

    def ends(self, partitions: int) -> list[int]:
        """Return how many messages each partition has had."""
        return [self.counts.get(b"%d" % number, 0) for number in range(partitions)]


@final
class GroupAtServer:
    """What the members of a consumer group in this process ask of the server, in turns."""

    def __init__(self, session: Session, topic: Topic[Any], name: str) -> None:
        self.topic: Final = topic.name
        self._session = session
        self._topic = topic
        self._name = name
        self._log_key = f"{session.prefix}topic:{topic.name}"
        self._members: dict[str, RedisMember] = {}
        self._left: dict[str, bool] = {}  # who is to leave, and whether the group may end
        self._checks: dict[str, tuple[Any, ...]] = {}  # of the topics of outputs
        self._count = 0  # of all members so far
        self._is_due = False
        self._known: _Look | None = None
        self._is_current = False  # whether the server has promised to say when that changes
        self._task: asyncio.Task[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self.begin()

    def begin(self) -> None:
        """Let the server keep for the group all that this process publishes from now on."""
        self._session.send(("begin", self._topic.name, self._topic.partitions, self._name))

    def join(self, lease: float, wake: Callable[[], None]) -> RedisMember:
        """Add a member."""
        self._count += 1
        name = f"{self._session.process}/{self._count}"
        member = self._members[name] = RedisMember(self, name, lease, wake)
        self.report()
        return member

    def leave(self, member: RedisMember, *, ends: bool) -> None:
        """Take a member out."""
        if member.name in self._members:
            member.wants = False
            self._left[member.name] = ends  # with the next turn, which tells what it has handled
            self.report()

    def look(self) -> None:
        """Ask the server whether there is something new, as soon as a member wants messages."""
        self._is_current = False
        if any(member.wants for member in self._members.values()):
            self.report()

    def expect(self) -> None:
        """Look after a message of this process, so that the server need not wake it."""
        if self._is_current:
            idle = f"{self._session.prefix}idle:{self.topic}"
            self._session.send(("SREM", idle, self._session.process))
            self.look()

    def report(self) -> None:
        """Tell the server soon what the members have handled, and what they want."""
        self._is_due = True
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._work(), name=f"consumer group {self._name}")

    async def idle(self) -> None:
        """Wait until the server has all that the members have said, if it is there."""
        if self._task is not None:
            await asyncio.wait([self._task], timeout=CONNECTING)

    def end(self) -> None:
        """Ask nothing more: no system here uses the server."""
        self._members.clear()
        if self._task is not None:
            self._task.cancel()  # its next call would connect again
        if self._timer is not None:
            self._timer.cancel()

    async def _work(self) -> None:
        while self._is_due and self._members:
            self._is_due = False
            try:
                await self._take_turn()
            except ConnectionError:
                return  # the session has ended
            except Exception as error:
                self._is_current = False
                for member in self._members.values():
                    member.fail(error)

    async def _take_turn(self) -> None:
        """Tell the server what was handled and who has left, and give messages to members.

        Nothing here is changed before the server has taken it: so another turn can do the same.
        """
        session, topic, members = self._session, self._topic, list(self._members.values())
        known, clock = await self._current(), asyncio.get_running_loop().time
        state, ends = known.state, known.ends(topic.partitions)
        if known.counts.get(b"partitions", topic.partitions) != topic.partitions:
            raise wrong_partitions(topic, known.counts[b"partitions"])
        age = clock() - known.received
        now = known.time + age
        began = known.sent + age  # not after `now`, so that no lease ends later here than there
        rules = ConsumerGroup[str].load(decode(state))

        left = dict(self._left)
        for name in known.gone:
            rules.leave(name)
        said = [(member, held, held.handled) for member in members for held in member.held]
        stopped = {held for _, held, _ in said if held.has_stopped}
        for member in members:
            rules.join(member.name, member.lease)
            rules.resume(
                member.name, {held.partition: (held.lease, held.end) for held in member.held}
            )
        outputs: list[tuple[Held, Output]] = []  # of messages that count as handled now
        goes_on: dict[Held, bool] = {}
        for member, held, handled in said:
            if held.is_due:
                since = rules.acknowledged(held.partition)
                if rules.holds(member.name, held.partition, held.lease):
                    outputs += (
                        (held, each) for end, each in held.outputs if since < end <= handled
                    )
                goes_on[held] = rules.acknowledge(
                    member.name, held.assigned, handled, now, goes_on=held not in stopped
                )
        for name in left:
            rules.leave(name)
        # Leases are numbered by the clock, so that a server that has lost data uses none again.
        take = partial(rules.take, ends=ends, now=now, least=int(now * 1_000_000))
        found = [
            (member, assigned)
            for member in members
            if member.wants and (assigned := take(member.name, ahead=member.ahead)) is not None
        ]

        kept, groups = encode(rules.dump()), f"{self._log_key}:groups"
        if kept != state:
            publications: list[Publication] = [output.publication for _, output in outputs]
            published = [command for each in publications for command in each.commands]
            reads = [("XRANGE", *self._range(assigned)) for _, assigned in found]
            writes: list[tuple[Any, ...]] = [("HSET", groups, self._name, kept)]
            if any(left.values()) and not rules.members:
                writes = [("HDEL", groups, self._name)]
            changed = {held.partition for _, held, _ in said if held.is_due}
            if any(left.values()):
                changed = set(range(topic.partitions))
            writes += [("forget", topic.name, number) for number in sorted(changed)]
            if rules.has_free(ends, now):
                writes.append(("wake", topic.name))
            sinks = {each.topic.name: each.topic for each in publications}
            before = [("when", groups, self._name, state)]
            before += [await self._check_partitions(sink) for sink in sinks.values()]
            look = "look", topic.name, self._name
            commands = *before, *reads, *published, *writes, look, ("last_entry",)
            sent, self._is_current = clock(), True
            results = await session.call(*commands)
            if len(results) < len(commands):
                self._is_current, self._is_due = False, True  # another process was faster
                self._checks.clear()
                return
            new = self._known = _Look.read(results[-2], sent)
            self._is_due |= bool(new.gone) or new.counts != known.counts
            if new.counts != known.counts and rules.has_free(new.ends(topic.partitions), now):
                session.send(("wake", topic.name))  # others have looked before this write
            at = len(before) + len(reads)
            for each in publications:
                each.read(results[at:])
                at += len(each.commands)
            # What came before must be here: tables have to know what others have changed.
            await session.inbox.heard(results[-1])
            for (member, assigned), entries in zip(found, results[len(before) :], strict=False):
                member.give(assigned, entries, began)
        for name in left:
            del self._left[name], self._members[name]
        for member, held, handled in said:
            if held.handled == handled and held.has_stopped == (held in stopped):
                held.is_due = False
            held.settle(handled)
            if not rules.holds(member.name, held.partition, held.lease):
                held.settle(held.end)
                member.held.remove(held)
            elif held in goes_on:
                held.until, held.stops = began + member.lease, not goes_on[held]
        self._set_timer(rules, ends, now)

    async def _current(self) -> _Look:
        """Return what the server knows: what it has told last, if that is still true."""
        session, topic, clock = self._session, self._topic, asyncio.get_running_loop().time
        known = self._known if self._is_current else None
        # Not for long: the server's clock may be set.
        if not known or not known.state or clock() - known.received > session.patience:
            begin = "begin", topic.name, topic.partitions, self._name  # if the server has lost it
            sent, self._is_current = clock(), True
            _, found = await session.call(begin, ("look", topic.name, self._name))
            known = self._known = _Look.read(found, sent)
        return known

    async def _check_partitions(self, topic: Topic[Any]) -> tuple[Any, ...]:
        """Make sure that outputs can be published; return the command that checks it again."""
        if topic.name not in self._checks:
            place = f"{self._session.prefix}topic:{topic.name}", "partitions"
            (known,) = await self._session.call(("HGET", *place))
            if known is not None and int(known) != topic.partitions:
                raise wrong_partitions(topic, int(known))
            self._checks[topic.name] = "when", *place, known or ""
        return self._checks[topic.name]

    def _range(self, assigned: Assigned) -> tuple[str, str, str]:
        """Say where the messages are: Redis counts from 1."""
        return (f"{self._log_key}:{assigned.partition}", str(assigned.first + 1), str(assigned.end))

    def _set_timer(self, rules: ConsumerGroup[str], ends: list[int], now: float) -> None:
        """Look again when time alone lets a member take a message."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        is_wanted = any(member.wants for member in self._members.values())
        if is_wanted and (change := rules.next_change(ends, now)) is not None:
            loop = asyncio.get_running_loop()
            # Or earlier, because the member that has the messages may be gone.
            delay = min(change - now + 0.001, self._session.patience)
            self._timer = loop.call_later(delay, self.look)
