"""Commands and replies of Redis's protocol, versions 2 and 3, as far as a link has to read them.

Source: "Redis serialization protocol specification", in the documentation of Redis.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

PUSH: Final = b">"
ERRORS: Final = (b"-", b"!")

_END: Final = b"\r\n"
_WITH_LENGTH: Final = b"$=!"
_LISTS: Final = b"*~>"
_KEY_WIDTH: Final = 40

_WITHOUT_KEY: Final = frozenset(
    ("AUTH", "HELLO", "ECHO", "PING", "MIGRATE", "REPLICAOF", "EVAL", "EVAL_RO")
)
"""Commands whose first argument may be a secret, or is too long to say anything."""

_LAST_IS_TIMEOUT: Final = frozenset(
    ("BLPOP", "BRPOP", "BLMOVE", "BRPOPLPUSH", "BZPOPMIN", "BZPOPMAX")
)
_CHANCE: Final = frozenset(("SPOP", "SRANDMEMBER", "RANDOMKEY", "HRANDFIELD", "ZRANDMEMBER"))


@dataclass(frozen=True, slots=True)
class RedisCommand:
    """A command as its words."""

    words: Sequence[bytes]

    @property
    def name(self) -> str:
        """Its first word, in capitals."""
        return self.words[0].decode(errors="replace").upper() if self.words else ""

    def encode(self) -> bytes:
        """Write it for the server."""
        parts = [b"$%d\r\n%b\r\n" % (len(word), word) for word in self.words]
        return b"*%d\r\n%b" % (len(parts), b"".join(parts))

    def short(self) -> str:
        """Write its name and its key, and none of its values: they may be secrets."""
        key: Sequence[bytes]
        if self.name.startswith(("EVAL", "FCALL")):
            has_keys = self.words[2:3] != [b"0"]
            key = self.words[3:4] if has_keys else ()
        else:
            key = () if self.name in _WITHOUT_KEY else self.words[1:2]
        shown = [repr(word[:_KEY_WIDTH])[2:-1] for word in key]
        return " ".join([self.name, *shown])

    def timeout_index(self) -> int | None:
        """Tell which word is the timeout of a command that blocks; None for any other."""
        if self.name in _LAST_IS_TIMEOUT:
            return len(self.words) - 1
        if self.name in {"BLMPOP", "BZMPOP"} and len(self.words) > 1:
            return 1
        if self.name in {"XREAD", "XREADGROUP"}:
            start = 4 if self.name == "XREADGROUP" else 1  # after GROUP and its two names
            for index in range(start, len(self.words) - 1):
                if self.words[index].upper() == b"STREAMS":
                    break
                if self.words[index].upper() == b"BLOCK":
                    return index + 1
        return None

    def uses_chance(self) -> bool:
        """Tell whether the server draws its reply at random."""
        return self.name in _CHANCE


def commands_in(data: bytearray) -> Iterator[tuple[RedisCommand, int]]:
    """Read the whole commands at the beginning of some data, each with the offset of its end."""
    start = 0
    while (line_end := data.find(_END, start)) >= 0:
        line = bytes(data[start:line_end])
        start = line_end + len(_END)
        if not (line.startswith(b"*") and line[1:].isdigit()):
            yield RedisCommand(line.split()), start  # as typed by hand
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
    """Finds the ends of replies, without reading a long one again for each of its parts."""

    def __init__(self) -> None:
        self._offset = 0
        self._missing = 1  # values that the first reply still lacks

    def take(self, data: bytearray) -> bytes | None:
        """Take the first reply out of *data*; None if it is not whole yet."""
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
