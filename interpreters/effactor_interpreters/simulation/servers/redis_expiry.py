"""`KeyExpiry`: the keys of Redis expire on virtual time.

The server keeps its real clock. Before a command, if virtual time has passed, one script shortens
the time to live of each key. It remembers the virtual deadline of a key until a client gives that
key another expiry.

Invariants:

* The real time that a run takes does not add up. A key loses only that between the command which
  sets its expiry and the next script. So the same poll finds a lock expired in each run.
* A key that a client watches is touched only to expire it, because each change aborts a
  transaction.

Not covered: the expiry of single fields of a hash, absolute times in a script, and `TIME`.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Final

from effactor_interpreters.simulation.servers.redis_messages import RedisCommand

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

_MILLISECOND: Final = 1_000_000

# Its arguments: the virtual times of its latest call and of this one, in milliseconds; what that
# call has returned; and the watched keys. `at` is the expiry on the server's clock, and `deadline`
# on the virtual one. TIME and PTTL round apart, so `at` may differ by 2.
_ADVANCE: Final = b"""
local before, now = tonumber(ARGV[1]), tonumber(ARGV[2])
local known = ARGV[3] == '' and {} or cmsgpack.unpack(ARGV[3])
local watched, found = {}, {}
for index = 4, #ARGV do watched[ARGV[index]] = true end
for _, key in ipairs(redis.call('KEYS', '*')) do
  local left = redis.call('PTTL', key)
  if left >= 0 then
    local time = redis.call('TIME')
    local real = time[1] * 1000 + math.floor(time[2] / 1000)
    local expiry = known[key]
    if not expiry or math.abs(expiry.at - (real + left)) > 2 then
      expiry = {at = real + left, deadline = before + left}
    end
    if expiry.deadline <= now or not watched[key] then
      expiry.at = real + expiry.deadline - now
      redis.call('PEXPIREAT', key, string.format('%.0f', expiry.at))
    end
    found[key] = expiry
  end
end
return cmsgpack.pack(found)
"""

_ABSOLUTE: Final = {
    b"EXPIREAT": (b"PEXPIREAT", 1000),
    b"PEXPIREAT": (b"PEXPIREAT", 1),
    b"EXAT": (b"PXAT", 1000),
    b"PXAT": (b"PXAT", 1),
}
"""For each word that takes a time of day: that for milliseconds, and the milliseconds of a unit."""


class KeyExpiry:
    """The expiry of the keys of one database, during one run."""

    def __init__(self, call: Callable[..., bytes]) -> None:
        """*call* runs a command in that database, and returns its reply as it was sent."""
        self._call = call
        self._milliseconds = 0
        self._deadlines = b""  # only the script reads them
        self._has_spared_keys = False

    def advance_to(self, nanoseconds: int, watched: Sequence[bytes]) -> None:
        """Let the keys live for as long as is left at a virtual time."""
        now = nanoseconds // _MILLISECOND
        if now == self._milliseconds and not self._has_spared_keys:
            return
        times = b"%d" % self._milliseconds, b"%d" % now
        reply = self._call(b"EVAL", _ADVANCE, b"0", *times, self._deadlines, *watched)
        self._deadlines = reply.partition(b"\r\n")[2].removesuffix(b"\r\n")
        self._milliseconds = now
        self._has_spared_keys = bool(watched)


def on_real_time(command: RedisCommand, time_of_day: int) -> RedisCommand:
    """Translate an absolute expiry to the server's clock; call it outside of the simulation.

    Args:
        time_of_day: The virtual time, as `time.time_ns` shows it.
    """
    words = list(command.words)
    if command.name in {"SET", "GETEX"}:
        first_option = 3 if command.name == "SET" else 2
        places = [(index, index + 1) for index in range(first_option, len(words))]
    else:
        places = [(0, 2)]
    for name, value in places:
        if value < len(words) and words[name].upper() in _ABSOLUTE and words[value].isdigit():
            words[name], unit = _ABSOLUTE[words[name].upper()]
            ahead = (time_of_day - time.time_ns()) // _MILLISECOND
            # Redis refuses a time before 1970, and takes any other past one as expired.
            words[value] = b"%d" % max(1, int(words[value]) * unit - ahead)
            return RedisCommand(words)
    return command
