"""`Packet` and `Datagram`: what arrives at a simulated socket, as the subject of an `Arrival`.

A packet's arrival is the work of the receiver's kernel, so a pause of the receiver does not hold
it. A partition holds a packet of TCP, and loses a datagram.
"""

import re
import zlib
from dataclasses import dataclass, field
from enum import Enum
from typing import Final, NamedTuple, cast, override

from effactor._internal.quoting import one_line, redacted, without_credentials
from effactor_interpreters.fibers.diagnosis.phrases import Phrase, phrase
from effactor_interpreters.simulation.events.events import SimulatedEvent, mention

SHOWN_BYTES: Final = 200
"""How many bytes of a packet we keep for reports."""

LOST: Final = "(lost)"
"""The start of the label of a packet that does not reach an open socket."""

PART_OF: Final = "(part of)"
"""The start of the label of a packet that the simulator has split."""

_TOPIC_BYTES: Final = 24
"""Enough bytes for the type of a message, even in JSON, and few enough to leave out most data."""

_NOT_LETTERS: Final = re.compile(rb"[^A-Za-z]+")


class News(Enum):
    """What a packet brings. Each value is the trace's sentence for sockets that are no nodes."""

    DATA = "{size} from {there} arrived at {here}"
    UNDELIVERED = "bytes arrived at {there}, which is closed"
    CONNECTION = "a connection from {there} arrived at {here}"
    CONNECTED = "{here} connected to {server}"
    REFUSED = "{here} could not connect to {server}"
    HANDSHAKE = "a packet of the handshake with {server} arrived"
    END = "the end of the stream from {there} arrived at {here}"
    RESET = "a reset from {there} arrived at {here}"

    def sentence(self, *, here: str = "", there: str = "", server: str = "") -> str:
        return self.value.format(size="{size}", here=here, there=there, server=server)


_NOUNS: Final = {
    News.CONNECTION: "a connection",
    News.CONNECTED: "the acceptance of its connection",
    News.HANDSHAKE: "a packet of the handshake",
    News.END: "the end of the stream",
    News.RESET: "a reset",
}
_LABELS: Final = {
    News.CONNECTION: "(connects)",
    News.CONNECTED: "(accepts)",
    News.REFUSED: "(cannot connect)",
    News.HANDSHAKE: "(handshake)",
    News.END: "(closes)",
    News.RESET: "(resets)",
}


class PacketLabel(str):
    """The words on the arrow of a packet. Their `repr` has no quotes."""

    __slots__ = ()

    @override
    def __repr__(self) -> str:
        return str(self)


class Transfer(NamedTuple):
    """How a packet travels between two nodes, or between a node and the test.

    Attributes:
        sender: The path of the owner of the sending socket.
        receiver: The path of the owner of the receiving socket.
        sent_in: The number of the step that has sent the packet, or its first part.
        is_routine: Whether the packet only confirms a connection, or ends one that has served.
    """

    news: News
    sender: str
    receiver: str
    sent_in: int
    is_routine: bool = False


@dataclass(unsafe_hash=True)
class Packet:
    """Describes the data or connection event that arrives at a socket, for the trace.

    Attributes:
        cut: Says which part of the data arrives, or is empty if all of it does.
        words: The sentence for the trace, in which `{size}` stands for the data.
        data: The first bytes, if the packet has a `transfer`.
        is_remote: Whether the packet is a datagram, or travels between two different owners. The
            source and the target of its event are then those owners.
        transfer: If a node is at one of its ends, the packet is described by this, not by `words`.
    """

    cut: str
    words: str = field(compare=False)
    size: int = field(compare=False)
    data: bytes = field(default=b"", compare=False, repr=False)
    is_remote: bool = field(default=False, compare=False)
    transfer: Transfer | None = field(default=None, compare=False)

    @property
    def content(self) -> str:
        """The first words of the data in angle brackets, or else its size."""
        words = readable_words(self.data)
        return f"<{words}>" if words else f"{self.size} byte{'s' * (self.size != 1)}"

    @property
    def label(self) -> str:
        """The text on the arrow of a packet that has a `transfer`."""
        assert self.transfer is not None
        if self.transfer.news in _LABELS:
            return _LABELS[self.transfer.news]
        words = readable_words(self.data) or self.content
        if self._misses_its_socket():
            return f"{LOST} {words}"
        return f"{PART_OF} {words}" if self.cut else words

    def _misses_its_socket(self) -> bool:
        return self.transfer is not None and self.transfer.news is News.UNDELIVERED

    def describe_arrival(self, *, past: bool = False) -> str:
        """Return a clause such as "ann receives <granted> from voter"."""
        assert self.transfer is not None
        receiver = mention(self.transfer.receiver)
        if self.transfer.news is News.REFUSED:
            verb = " could not connect" if past else " cannot connect"
            is_known = self.transfer.sender != self.transfer.receiver
            return (
                phrase(receiver, verb, " to ", mention(self.transfer.sender))
                if is_known
                else self.words
            )
        if self._misses_its_socket():
            verb = " did not reach " if past else " does not reach "
            return phrase(f"{self.content} from ", mention(self.transfer.sender), verb, receiver)
        what = _NOUNS.get(self.transfer.news) or self.cut + self.content
        verb = "received" if past else "receives"
        return phrase(receiver, f" {verb} {what} from ", mention(self.transfer.sender))

    def describe_sending(self) -> str:
        """Return a clause such as "voter sends <granted> to ann"."""
        assert self.transfer is not None
        sender = mention(self.transfer.sender)
        receiver = mention(self.transfer.receiver)
        match self.transfer.news:
            case News.DATA | News.UNDELIVERED:
                return phrase(sender, f" sends {self.content} to ", receiver)
            case News.CONNECTION | News.HANDSHAKE:
                return phrase(sender, " connects to ", receiver)
            case News.CONNECTED | News.REFUSED:
                return phrase(receiver, " tries to connect to ", sender)
            case News.END:
                return phrase(sender, " closes a connection to ", receiver)
            case News.RESET:
                return phrase(sender, " resets a connection to ", receiver)

    @property
    def topic(self) -> str:
        """The letters among the first bytes, which similar messages of a protocol mostly share."""
        return _NOT_LETTERS.sub(b"", self.data[:_TOPIC_BYTES]).decode()

    @override
    def __str__(self) -> str:
        if self.transfer is not None:
            return self.describe_arrival(past=True)
        if isinstance(self.words, Phrase):
            return self.words  # a real server's reply is never split, and its size is not shown
        return self.cut + self.words.replace("{size}", self.content)


@dataclass(slots=True)
class SentDatagram:
    """The content of a datagram that is under way.

    Attributes:
        sent_in: The number of the step that has sent it.
        is_lost: Whether a fault has taken it, so that its arrival delivers nothing.
        is_duplicated: Whether it has a copy, or is one.
    """

    data: bytes
    sent_in: int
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
    def _misses_its_socket(self) -> bool:
        return self.is_lost

    @override
    def __str__(self) -> str:
        text = super().__str__()
        is_plain_loss = self.is_lost and self.transfer is None
        return text.replace(" arrived at ", " did not reach ") if is_plain_loss else text


def transfer_of(subject: object) -> Transfer | None:
    """Return the transfer of a record's subject, if that is a packet from or to a node."""
    return cast("Packet", subject).transfer if issubclass(type(subject), Packet) else None


def packet_of(event: SimulatedEvent) -> Packet | None:
    """Return the packet of an event, if it is remote, so that faults of the network affect it."""
    packet = event.subject
    return packet if isinstance(packet, Packet) and packet.is_remote else None


def datagram_of(event: SimulatedEvent) -> Datagram | None:
    return event.subject if type(event.subject) is Datagram else None


# ------------------------------------------------------------ packet words
#
# `readable_words`: the first words of a packet, whichever protocol it belongs to.
#
# We parse no protocol. Text and JSON lose their punctuation. Of a binary format, such as
# MessagePack or a pickle, the embedded names remain. A few printable bytes also occur by chance in
# ids and in compressed data, so a short run of them counts only if it looks like a word. Short
# compressed messages pass even that test, so we recognize them by their checksum.

_MAX_LENGTH: Final = 60
_PRINTABLE_RUN: Final = re.compile(r"[\t\r\n -~]+")
_MIN_LENGTH_OF_TEXT: Final = 10
"""A run of so many printable bytes is no accident."""
_MAX_BYTES_PER_LETTER: Final = 16
"""If data has fewer readable bytes than one in so many, they are an accident."""

_WORD_OF_TEXT: Final = re.compile(r"[\w/-](?:[\w./:@-]*[\w/])?")
_WORD_OF_BINARY: Final = re.compile(r"[A-Za-z][a-z_]{3,}[a-z_\d]*|[A-Z_]{4,}|\d+(?:\.\d+){3}")

_START_OF_COMPRESSED: Final = re.compile(rb"(?s).{0,8}?(x[\x01\x5e\x9c\xda]|\x1f\x8b\x08)")
"""The header of zlib or gzip, which may follow the length of the frame."""
_ZLIB_OR_GZIP: Final = zlib.MAX_WBITS | 32
_MAX_DECOMPRESSED_BYTES: Final = 65536

_TLS_RECORD: Final = re.compile(rb"[\x14-\x17]\x03[\x01-\x04]")
_FIRST_LINE_OF_HTTP: Final = re.compile(r"(\w+ \S+) HTTP/1\.\d\r\n|HTTP/1\.\d (.*?)\r\n")
_LENGTH_OF_RESP: Final = re.compile(r"^[*$]\d+\r$", re.MULTILINE)
_BEFORE_SECRET: Final = re.compile(r"passw|secret|authoriz|cookie|^auth$", re.IGNORECASE)


def readable_words(data: bytes) -> str:
    """Return the first words in *data*, or "" if it has none."""
    if _TLS_RECORD.match(data):
        return "encrypted data"
    if _is_compressed(data):
        return ""
    # Redact first, because the user's pattern may rely on the punctuation.
    text = without_credentials(redacted(data.decode(errors="replace")))
    if http := _FIRST_LINE_OF_HTTP.match(text):
        return one_line(http[1] or http[2], _MAX_LENGTH)
    words: list[str] = []
    for word in _words_in(_LENGTH_OF_RESP.sub("", text)):
        words.append(word)
        if _BEFORE_SECRET.search(word):
            words.append("...")
            break
    return one_line(" ".join(words), _MAX_LENGTH)


def _is_compressed(data: bytes) -> bool:
    header = _START_OF_COMPRESSED.match(data)
    if header is None:
        return False
    decompressor = zlib.decompressobj(_ZLIB_OR_GZIP)
    try:
        decompressor.decompress(data[header.start(1) :], _MAX_DECOMPRESSED_BYTES)
    except zlib.error:
        return False
    return decompressor.eof


def _words_in(text: str) -> list[str]:
    if "".join(text.split()).isprintable() and "\N{REPLACEMENT CHARACTER}" not in text[:-1]:
        return _WORD_OF_TEXT.findall(text)
    words: list[str] = []
    for run in _PRINTABLE_RUN.findall(text):
        pattern = _WORD_OF_TEXT if len(run) >= _MIN_LENGTH_OF_TEXT else _WORD_OF_BINARY
        words += pattern.findall(run)
    return words if sum(map(len, words)) * _MAX_BYTES_PER_LETTER >= len(text) else []
