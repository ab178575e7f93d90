"""A `MemoryBroker` whose commits a test can hold back and refuse, and a look into changelogs."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final, NamedTuple

from effactor.brokers import MemoryBroker
from effactor.stream_agents._records.keys import MARK
from effactor.topics import Subscription
from effactor.topics._broker import Batch, BrokerBackend, Output
from effactor.topics._changelog import Changelog, ChangelogPage


class _Commit(NamedTuple):
    send: Callable[[], object]
    outputs: Sequence[Output]


class HeldCommits:
    """Stands between a broker and the members of one group, as a slow network does.

    Attributes:
        broker: The broker to give to apps.
        is_holding: Whether commits wait for `deliver` or `refuse`.
    """

    def __init__(self, group: str, *, encode: bool = False) -> None:
        broker: Any = MemoryBroker(encode=encode)
        self.broker: Final[Any] = broker
        self.is_holding = False
        self._group = group
        self._members: list[_HeldMember] = []
        self._join = broker._backend.join
        broker._backend.join = self._join_held

    def _join_held(self, subscription: Subscription[Any], wake: Any, **options: Any) -> Any:
        member = self._join(subscription, wake, **options)
        if subscription.group != self._group:
            return member
        self._members.append(_HeldMember(self, member))
        return self._members[-1]

    def hold(self) -> None:
        """Let commits wait from now on. Their members believe that they will be stored."""
        self.is_holding = True

    def deliver(self) -> None:
        """Store the commits that wait, and later ones at once."""
        self.is_holding = False
        for member in self._members:
            member.deliver()

    def refuse(self, *, ends_epoch: bool = False) -> None:
        """Refuse the commits that wait, because their leases have ended. Store later ones."""
        self.is_holding = False
        for member in self._members:
            member.refuse(ends_epoch=ends_epoch)

    def move_partitions(self) -> None:
        """Give all partitions to the member that has joined last."""
        member = self._members[-1].member
        for partition in range(len(member._group.owners)):
            member._group.set_owner(partition, member)
        member.wake()


class _HeldMember:
    def __init__(self, network: HeldCommits, member: Any) -> None:
        self._network = network
        self.member = member
        self._waiting: list[_Commit] = []

    def __getattr__(self, name: str) -> Any:
        return getattr(self.member, name)

    def acknowledge(self, batch: Batch, handled: int, outputs: Sequence[Output] = ()) -> bool:
        send = partial(self.member.acknowledge, batch, handled, outputs)
        is_held = self.member._group.rules.holds(self.member, batch.partition, batch.lease)
        if not (self._network.is_holding and is_held):
            return bool(send())
        self._waiting.append(_Commit(send, outputs))
        return handled < len(batch.messages)

    def commit(self, partition: int, epoch: int, outputs: Sequence[Output]) -> None:
        send = partial(self.member.commit, partition, epoch, outputs)
        self._waiting.append(_Commit(send, outputs))
        if not self._network.is_holding:
            self.deliver()

    def deliver(self) -> None:
        while self._waiting:
            self._waiting.pop(0).send()

    def refuse(self, *, ends_epoch: bool) -> None:
        if not self._waiting:
            return
        self._refuse_waiting()
        member = self.member
        group = member._group
        lease = group.rules.members[member]
        group.rules.leave(member, is_tried=False)
        group.rules.join(member, lease)
        if ends_epoch:
            group.owners[:] = [owner._replace(member=None) for owner in group.owners]
        member.wake()

    def _refuse_waiting(self) -> None:
        while self._waiting:
            for output in self._waiting.pop(0).outputs:
                output.done(False)

    def leave(self, *, is_tried: bool = True) -> None:
        self._refuse_waiting()
        self.member.leave(is_tried=is_tried)


async def stored_entries(broker: BrokerBackend, changelog: str) -> dict[str, bytes]:
    """Return what a broker keeps of the values of a table, also those that have expired."""
    partitions = await broker.open_changelog(Changelog(changelog, 1), creates=False)
    entries: dict[str, bytes | None] = {}

    def receive(page: ChangelogPage) -> bool:
        entries.update(page.entries)
        return True

    await broker.restore(
        Changelog(changelog, partitions), dict.fromkeys(range(partitions)), receive
    )
    return {key: data for key, data in entries.items() if data and not key.startswith(MARK)}
