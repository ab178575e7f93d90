"""The parts of the Redis protocol (RESP2 and RESP3) that the simulator's proxy must parse.

Source: "Redis serialization protocol specification", in the documentation of Redis:
https://redis.io/topics/protocol/
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

PUSH: Final = b">"
ERRORS: Final = (b"-", b"!")

_END: Final = b"\r\n"
_WITH_LENGTH: Final = b"$=!"
_LISTS: Final = b"*~>"
_KEY_WIDTH: Final = 40

_WITHOUT_KEY: Final = frozenset(
    ("AUTH", "HELLO", "ECHO", "PING", "MIGRATE", "REPLICAOF", "EVAL", "EVAL_RO")
)
"""The commands whose first argument is hidden in traces, because it may be secret or very long."""

_LAST_IS_TIMEOUT: Final = frozenset(
    ("BLPOP", "BRPOP", "BLMOVE", "BRPOPLPUSH", "BZPOPMIN", "BZPOPMAX")
)
_RANDOM: Final = frozenset(("SPOP", "SRANDMEMBER", "RANDOMKEY", "HRANDFIELD", "ZRANDMEMBER"))


@dataclass(frozen=True, slots=True)
class RedisCommand:
    """A Redis command. `words` holds its name, followed by its arguments."""

    words: Sequence[bytes]

    @property
    def name(self) -> str:
        """The command's name, in upper case."""
        return self.words[0].decode(errors="replace").upper() if self.words else ""

    def encode(self) -> bytes:
        """Encode the command in the wire format."""
        parts = [b"$%d\r\n%b\r\n" % (len(word), word) for word in self.words]
        return b"*%d\r\n%b" % (len(parts), b"".join(parts))

    def short(self) -> str:
        """Return the command's name and key for the trace, omitting values, which may be secret."""
        key: Sequence[bytes]
        if self.name.startswith(("EVAL", "FCALL")):
            has_keys = self.words[2:3] != [b"0"]
            key = self.words[3:4] if has_keys else ()
        else:
            key = () if self.name in _WITHOUT_KEY else self.words[1:2]
        shown = [repr(word[:_KEY_WIDTH])[2:-1] for word in key]
        return " ".join([self.name, *shown])

    def timeout_index(self) -> int | None:
        """Return the index of a blocking command's timeout in `words`, or None if it has none."""
        if self.name in _LAST_IS_TIMEOUT:
            return len(self.words) - 1
        if self.name in {"BLMPOP", "BZMPOP"} and len(self.words) > 1:
            return 1
        if self.name in {"XREAD", "XREADGROUP"}:
            # Skip the arguments `GROUP group consumer`.
            start = 4 if self.name == "XREADGROUP" else 1
            for index in range(start, len(self.words) - 1):
                if self.words[index].upper() == b"STREAMS":
                    break
                if self.words[index].upper() == b"BLOCK":
                    return index + 1
        return None

    def is_random(self) -> bool:
        """Return whether the command has a random result, as SPOP does."""
        return self.name in _RANDOM


def commands_in(data: bytearray) -> Iterator[tuple[RedisCommand, int]]:
    """Yield each complete command at the start of *data*, with the offset of its end."""
    start = 0
    while (line_end := data.find(_END, start)) >= 0:
        line = bytes(data[start:line_end])
        start = line_end + len(_END)
        if not (line.startswith(b"*") and line[1:].isdigit()):
            yield RedisCommand(line.split()), start  # an inline command, as typed in telnet
            continue
        words: list[bytes] = []
        for _ in range(int(line[1:])):
            line_end = data.find(_END, start)
            if line_end < 0:
                return
            word_start = line_end + len(_END)
            word_end = word_start + int(data[start + 1 : line_end])
            start = word_end + len(_END)
            if start > len(data):
                return
            words.append(bytes(data[word_start:word_end]))
        yield RedisCommand(words), start


class ReplyReader:
    """Splits a byte stream into replies. It parses incrementally, so nothing is scanned twice."""

    def __init__(self) -> None:
        self._offset = 0
        self._missing = 1  # how many more values we need to complete the current reply

    def take(self, data: bytearray) -> bytes | None:
        """Remove and return the first reply in *data*, or return None if it is incomplete."""
        while self._missing:
            line_end = data.find(_END, self._offset)
            if line_end < 0:
                return None
            kind = bytes(data[self._offset : self._offset + 1])
            rest = data[self._offset + 1 : line_end]
            end = line_end + len(_END)
            if kind in _WITH_LENGTH and int(rest) >= 0:
                end += int(rest) + len(_END)
                if end > len(data):
                    return None
            elif kind in _LISTS:
                self._missing += max(0, int(rest))
            elif kind == b"%":
                self._missing += 2 * int(rest)
            elif kind == b"|":  # attributes, which precede the value that they describe
                self._missing += 2 * int(rest) + 1
            self._missing -= 1
            self._offset = end
        reply = bytes(data[: self._offset])
        del data[: self._offset]
        self._offset = 0
        self._missing = 1
        return reply
