"""`Packet` and `Datagram`: what arrives at a simulated socket, as the subject of an `Arrival`.

A packet's arrival is the work of the receiver's kernel, so a pause of the receiver does not hold
it. A partition holds a packet of TCP, and loses a datagram.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from typing_extensions import override

from effactor_interpreters.fibers.phrases import Phrase

if TYPE_CHECKING:
    from effactor_interpreters.simulation.events.events import SimulatedEvent

SHOWN_BYTES: Final = 200
"""How many bytes of a packet we keep for reports."""


@dataclass(unsafe_hash=True)
class Packet:
    """Describes the data or connection event that arrives at a socket, for the trace.

    Attributes:
        cut: Says which part of the data arrives, or is empty if all of it does.
        words: The sentence for the trace, in which `{size}` stands for the data.
        data: The first bytes, if the packet is remote.
        is_remote: Whether the packet is a datagram, or travels between two different owners. The
            source and the target of its event are then those owners.
    """

    cut: str
    words: str = field(compare=False)
    size: int = field(compare=False)
    data: bytes = field(default=b"", compare=False)
    is_remote: bool = field(default=False, compare=False)

    @property
    def content(self) -> str:
        """Describes the data."""
        return f"{self.size} byte{'s' * (self.size != 1)}"

    @override
    def __str__(self) -> str:
        if isinstance(self.words, Phrase):
            return self.words  # a real server's reply is never split, and its size is not shown
        return self.cut + self.words.replace("{size}", self.content)


@dataclass(slots=True)
class SentDatagram:
    """The content of a datagram that is under way.

    Attributes:
        is_lost: Whether a fault has taken it, so that its arrival delivers nothing.
        is_duplicated: Whether it has a copy, or is one.
    """

    data: bytes
    is_lost: bool = False
    is_duplicated: bool = False


@dataclass(eq=False)
class Datagram(Packet):
    """The arrival of the next datagram from one socket to one address.

    Attributes:
        line: The datagrams that are under way on that route, in order. Faults change this list.
        is_lost: Whether the datagram has turned out not to reach a socket.
    """

    line: list[SentDatagram] = field(default_factory=list[SentDatagram])
    is_lost: bool = False

    @override
    def __str__(self) -> str:
        text = super().__str__()
        return text.replace(" arrived at ", " did not reach ") if self.is_lost else text


def packet_of(event: SimulatedEvent) -> Packet | None:
    """Return the packet of an event, if it is remote, so that faults of the network affect it."""
    packet = event.subject
    return packet if isinstance(packet, Packet) and packet.is_remote else None


def datagram_of(event: SimulatedEvent) -> Datagram | None:
    return event.subject if type(event.subject) is Datagram else None
