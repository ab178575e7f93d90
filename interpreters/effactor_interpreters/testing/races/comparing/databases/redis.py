"""Reads a Redis database as tables, and restores its keys."""

import json
import re
from operator import itemgetter
from typing import Any, Final, override

from effactor_interpreters.simulation.choices.servers import ServerUrl
from effactor_interpreters.simulation.sandbox.guard import outside_simulation
from effactor_interpreters.simulation.servers.redis import RedisWatcher
from effactor_interpreters.testing.races.comparing.blocked_sockets import real_sockets
from effactor_interpreters.testing.races.comparing.databases.snapshots import (
    MAX_ROWS,
    REDIS_ENCODING,
    DatabaseAccessError,
    Fetch,
    RedisKey,
    ServerDatabase,
    Snapshot,
)
from effactor_interpreters.testing.races.comparing.outcomes import Column, Row, Table, pattern_of

_READ_KEYS: Final = b"""
if redis.call('DBSIZE') > tonumber(ARGV[1]) then return 'null' end
local found = {}
for _, key in ipairs(redis.call('KEYS', '*')) do
    local kind = redis.call('TYPE', key).ok
    local dump = redis.call('DUMP', key)
    local command = ({
        string = {'GET', key}, list = {'LRANGE', key, 0, -1}, set = {'SMEMBERS', key},
        hash = {'HGETALL', key}, zset = {'ZRANGE', key, 0, -1, 'WITHSCORES'},
        stream = {'XRANGE', key, '-', '+'},
    })[kind]
    local value = command and redis.call(unpack(command)) or redis.sha1hex(dump)
    found[#found + 1] = {key, kind, value, redis.call('PTTL', key), dump}
end
return cjson.encode(found)
"""
_RESTORE_KEYS: Final = b"""
for _, key in ipairs(redis.call('KEYS', '*')) do redis.call('DEL', key) end
for n = 1, #ARGV, 3 do redis.call('RESTORE', ARGV[n], ARGV[n + 1], ARGV[n + 2]) end
"""
# Matches an integer in the format of a Redis counter: no leading zero, and at most 19 digits (64
# bits).
_WHOLE_NUMBER: Final = re.compile(r"0|-?[1-9]\d{0,18}")


def _with_numbers(value: Any) -> object:
    if isinstance(value, str):
        return int(value) if _WHOLE_NUMBER.fullmatch(value) else value
    parts: list[object] = value
    return [_with_numbers(part) for part in parts]


def _redis_value(kind: str, value: Any) -> object:
    """Normalize a Redis value, so that the order of set members and hash fields does not matter."""
    if kind == "string":
        return _with_numbers(value)
    if kind == "set":
        return json.dumps(dict.fromkeys(value, True), sort_keys=True)
    if kind in {"hash", "zset"}:
        values = map(_with_numbers, value[1::2])
        return json.dumps(dict(zip(value[::2], values, strict=True)), sort_keys=True)
    return json.dumps(_with_numbers(value))


class RedisDatabase(ServerDatabase):
    """A Redis database, presented as tables.

    Keys that differ only in an id, such as `cart:1` and `cart:2`, become rows of the same table.
    """

    def __init__(self, url: ServerUrl) -> None:
        super().__init__(url)
        self._url = url
        self._connection: RedisWatcher | None = None

    def _call(self, *words: bytes) -> bytes:
        with outside_simulation(), real_sockets():
            try:
                if self._connection is None:
                    self._connection = RedisWatcher(self._url)
                    self._connection.connect()
                return self._connection.call(*words)
            except OSError as error:
                self.close()
                raise DatabaseAccessError(f"{self.name} cannot be used: {error}") from None

    @override
    def read(self, through: Fetch | None = None) -> Snapshot:
        reply = self._call(b"EVAL", _READ_KEYS, b"0", b"%d" % MAX_ROWS)
        # The reply is a raw Redis bulk string. Skip its first line, which holds the length.
        text = reply.partition(b"\r\n")[2].decode(REDIS_ENCODING)
        found: list[list[Any]] | None = json.loads(text)  # None if there are too many keys
        self._check_size(MAX_ROWS + 1 if found is None else 0)
        rows: dict[str, list[Row]] = {}
        keys: list[RedisKey] = []
        for key, kind, value, milliseconds, dump in sorted(found or [], key=itemgetter(0)):
            row = key, _redis_value(kind, value), milliseconds >= 0
            rows.setdefault(f"redis:{pattern_of(key)}", []).append(row)
            # For a key that never expires, PTTL returns a negative number, but RESTORE expects 0.
            lives = max(int(milliseconds), 1) if milliseconds >= 0 else 0
            keys.append(RedisKey(key.encode(REDIS_ENCODING), lives, dump.encode(REDIS_ENCODING)))
        columns = Column("key"), Column("value"), Column("expires")
        tables = {name: Table(name, columns, tuple(each)) for name, each in rows.items()}
        return Snapshot(tables, keys=keys)

    @override
    def restore(self, snapshot: Snapshot) -> None:
        words = [w for key in snapshot.keys for w in (key.name, b"%d" % key.milliseconds, key.dump)]
        self._call(b"EVAL", _RESTORE_KEYS, b"0", *words)

    @override
    def check_rights(self) -> None:
        try:
            # Send an invalid payload on purpose. Redis checks permissions first, so an error about
            # the payload proves that we may use RESTORE.
            self._call(b"RESTORE", b"effactor", b"0", b"no valid dump", b"REPLACE")
        except DatabaseAccessError as error:
            if "payload" not in str(error):
                raise

    @override
    def close(self) -> None:
        if self._connection is not None:
            with outside_simulation():
                self._connection.close()
            self._connection = None
