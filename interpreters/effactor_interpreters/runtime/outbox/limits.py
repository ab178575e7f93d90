"""`DeliveryLimits`: bounds the channels in a relay's memory, so that no receiver uses up all room.

Each receiver has a limit of its own. A channel that finds its receiver at that limit moves to the
receiver's *backlog*, which is a separate queue in the database: see `Need.backlog_of`. So a poll
finds the channels of other receivers without reading the backlog, however long that is.

The second limit is on how many receivers of one *group* we claim channels for. A group is a class
of virtual actors, or all other receivers of one kind. Timers form groups of their own, in which
the actor is the receiver. This limit keeps us from starting a million actors after a downtime. It
does not apply to our own commits, because their receivers are in memory already.

A claim takes a whole batch, so it can exceed a limit by that much. That keeps claims rare. It also
lets a backlog go first, because a new channel begins only below the limit.

Two kinds of channels do not count:

* A channel whose message the receiver has stashed. The message that ends the stashing might
  otherwise wait in the backlog for ever.
* A channel to a broker in memory. From a backlog, another process could claim it, and our
  subscribers would never get its messages.

Rejected: one limit for the whole relay, or for each `Need`. A slow receiver fills it, and then
holds up all others, or all others of its class.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor.topics._broker import BrokerBackend

if TYPE_CHECKING:
    from effactor_interpreters.storage.needs import Need
    from effactor_interpreters.storage.outbox import HeldChannel

CLAIMED_AT_ONCE: Final = 100
MAX_CHANNELS_OF_RECEIVER: Final = 100
MAX_RECEIVERS_OF_GROUP: Final = 1000


class _Group(NamedTuple):
    kind: str
    virtual_class: str
    is_of_timers: bool

    @classmethod
    def of(cls, need: Need) -> _Group:
        return cls(need.kind, need.name if need.kind == "virtual" else "", bool(need.timer))


def _receiver_of(need: Need, channel: HeldChannel) -> str:
    return channel.sender if need.timer else channel.receiver


def _key_of(channel: HeldChannel) -> str:
    """Identify a delivery. A channel can be claimed again before its last delivery has ended."""
    return f"{channel.holder} {channel.sender} {channel.receiver}"


@final
class DeliveryLimits:
    """Counts the channels that a relay is delivering, by group and by receiver."""

    def __init__(self) -> None:
        self._groups: dict[_Group, dict[str, set[str]]] = {}

    def _receivers(self, need: Need) -> dict[str, set[str]]:
        return self._groups.get(_Group.of(need), {})

    def _count(self, need: Need, receiver: str) -> int:
        return len(self._receivers(need).get(receiver, ()))

    def add(self, need: Need, channel: HeldChannel) -> None:
        """Count a channel whose delivery begins."""
        if need.kind == "topic" and need.name == BrokerBackend.messaging_system:
            return  # the broker is in memory
        receivers = self._groups.setdefault(_Group.of(need), {})
        receivers.setdefault(_receiver_of(need, channel), set()).add(_key_of(channel))

    def remove(self, need: Need, channel: HeldChannel) -> bool:
        """Stop counting a channel, if we do. Return whether that has made room for a claim."""
        receivers = self._receivers(need)
        receiver = _receiver_of(need, channel)
        channels = receivers.get(receiver, set())
        if _key_of(channel) not in channels:
            return False
        channels.remove(_key_of(channel))
        if channels:
            return len(channels) == MAX_CHANNELS_OF_RECEIVER
        del receivers[receiver]
        return len(receivers) == MAX_RECEIVERS_OF_GROUP - 1

    def may_begin(self, need: Need, channel: HeldChannel) -> bool:
        """Return whether we deliver a channel that we hold, or else move it to its backlog."""
        if need.backlog_of or need.timer:
            return True
        return self._count(need, channel.receiver) < MAX_CHANNELS_OF_RECEIVER

    def may_claim(self, need: Need) -> bool:
        """Return whether there is room for more channels with this *need*."""
        if need.backlog_of in self._receivers(need):
            return not self.is_receiver_full(need, need.backlog_of)
        return not self.is_group_full(need)

    def is_receiver_full(self, need: Need, receiver: str) -> bool:
        """Return whether a backlog of this receiver would have to wait."""
        return self._count(need, receiver) > MAX_CHANNELS_OF_RECEIVER

    def is_group_full(self, need: Need) -> bool:
        """Return whether a further receiver of this group would have to wait for a claim."""
        return len(self._receivers(need)) >= MAX_RECEIVERS_OF_GROUP
