"""`KeyExpiry`: the keys of Redis expire on virtual time.

The server keeps its real clock. After a command, a script notes the virtual deadlines that the
command has given to its keys. Before a command, if virtual time has passed, another script sets the
time to live of each key to what is left until its deadline.

Invariants:

* The real time that a run takes does not shorten the life of a key. So the same poll finds a lock
  expired in each run.
* A key that a client watches is touched only to expire it, because each change aborts a
  transaction.

Not covered: the expiry of single fields of a hash, absolute times in a script, and `TIME`; a key
whose whole time to live passes in real time while virtual time stands still.
"""

import time
from collections.abc import Callable, Sequence
from typing import Final

from effactor_interpreters.simulation.servers.redis_messages import RedisCommand

_MILLISECOND: Final = 1_000_000

_LONGEST_KEY: Final = 1024
"""The maximum length of a command argument that we treat as a possible key.

We assume that longer arguments are values. If one is a key after all, we notice its expiry the next
time virtual time advances.
"""

# Lua code that both scripts share. `at` is a key's expiry on the server's clock, and `deadline` is
# its expiry on the virtual clock, both in milliseconds. ARGV[1] is the table of expiries from the
# previous script, and ARGV[2] is the virtual time of that table.
#
# Before Redis 7 there is no PEXPIRETIME, so we compute `at` from two rounded numbers, and it may be
# off by 2. This fallback can be removed when we require Redis 7:
# https://redis.io/commands/pexpiretime
_EXPIRY_OF: Final = b"""
local known = ARGV[1] == '' and {} or cmsgpack.unpack(ARGV[1])
local function expiry_of(key)
  local left = redis.call('PTTL', key)
  if left < 0 then return nil end
  local time = redis.call('TIME')
  local real = time[1] * 1000 + math.floor(time[2] / 1000)
  local at = redis.pcall('PEXPIRETIME', key)
  if type(at) ~= 'number' then at = real + left end
  if known[key] and math.abs(known[key].at - at) <= 2 then return known[key], real end
  return {at = at, deadline = ARGV[2] + at - real}, real
end
"""

# A Lua script that records the expiries that a command has just set. By the time that the script
# runs, each TTL has counted down a little. So the script guesses the original TTL by choosing the
# roundest possible number, such as 5000 ms for 4998 ms. ARGV[3] is the real time just before the
# command.
_RECORD_EXPIRIES: Final = (
    _EXPIRY_OF
    + b"""
for _, key in ipairs(KEYS) do
  local expiry, real = expiry_of(key)
  if expiry and expiry ~= known[key] then
    for _, unit in ipairs({1000, 100, 10, 5}) do
      local round = math.ceil((expiry.at - real) / unit) * unit
      if round <= expiry.at - ARGV[3] then
        expiry.deadline = ARGV[2] + round
        break
      end
    end
  end
  known[key] = expiry
end
return cmsgpack.pack(known)
"""
)

# Adjusts each key's TTL to the new virtual time in ARGV[3]. KEYS are the keys under WATCH.
_ADVANCE: Final = (
    _EXPIRY_OF
    + b"""
local now = tonumber(ARGV[3])
local watched, found = {}, {}
for _, key in ipairs(KEYS) do watched[key] = true end
for _, key in ipairs(redis.call('KEYS', '*')) do
  local expiry, real = expiry_of(key)
  if expiry and (expiry.deadline <= now or not watched[key]) then
    expiry.at = real + expiry.deadline - now
    redis.call('PEXPIREAT', key, string.format('%.0f', expiry.at))
  end
  found[key] = expiry
end
return cmsgpack.pack(found)
"""
)

_ABSOLUTE: Final = {
    b"EXPIREAT": (b"PEXPIREAT", 1000),
    b"PEXPIREAT": (b"PEXPIREAT", 1),
    b"EXAT": (b"PXAT", 1000),
    b"PXAT": (b"PXAT", 1),
}
"""Maps each command or option that takes a Unix time to its millisecond variant, and to the factor
that converts its argument to milliseconds.
"""


class KeyExpiry:
    """Keeps the TTLs in one Redis database in step with a run's virtual clock."""

    def __init__(self, call: Callable[..., bytes]) -> None:
        """*call* runs a command in the database, and returns the raw bytes of the reply."""
        self._call = call
        self._milliseconds = 0
        self._deadlines = b""  # each key's expiry, packed by our Lua scripts and opaque to Python
        self._has_spared_keys = False

    @property
    def has_deadlines(self) -> bool:
        """Whether some key has a TTL. MessagePack stores an empty table in a single byte."""
        return len(self._deadlines) > 1

    def advance_to(self, nanoseconds: int, watched: Sequence[bytes]) -> None:
        """Set each key's TTL to the time that remains at the virtual time *nanoseconds*."""
        now = nanoseconds // _MILLISECOND
        if now == self._milliseconds and not self._has_spared_keys:
            return
        self._run(_ADVANCE, watched, now)
        self._milliseconds = now
        self._has_spared_keys = bool(watched)

    def record_expiries(self, words: Sequence[bytes], sent_at: int) -> None:
        """Record the expiries that the latest commands have set.

        Args:
            words: The commands' arguments, any of which may be a key.
            sent_at: The value of the real `time.time_ns()` just before the commands were sent.
        """
        keys = [word for word in dict.fromkeys(words) if len(word) <= _LONGEST_KEY]
        if keys:
            self._run(_RECORD_EXPIRIES, keys, sent_at // _MILLISECOND)

    def _run(self, script: bytes, keys: Sequence[bytes], milliseconds: int) -> None:
        arguments = self._deadlines, b"%d" % self._milliseconds, b"%d" % milliseconds
        reply = self._call(b"EVAL", script, b"%d" % len(keys), *keys, *arguments)
        self._deadlines = reply.partition(b"\r\n")[2].removesuffix(b"\r\n")


def with_real_expiry_time(command: RedisCommand, time_of_day: int) -> RedisCommand:
    """Convert an absolute expiry time in *command* from virtual time to real time.

    Call this outside of the simulation, because it reads the real clock.

    Args:
        time_of_day: The current virtual time, in nanoseconds since 1970.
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
            # Use at least 1, because Redis rejects times before 1970. Any past time expires the
            # key.
            words[value] = b"%d" % max(1, int(words[value]) * unit - ahead)
            return RedisCommand(words)
    return command
