"""`Spares`: decoded copies of recently used values, so that the next event need not decode them.

To check that a value can be stored, we decode its new JSON. That copy is just what the key's next
event needs, so we keep it as a *spare*. An event that replies is checked before its reply and again
at its commit, and the second check uses the spare too. A decoded list of records is thousands of
new objects, and their number decides how often Python collects garbage.

Invariants:

- A spare is handed out once, and only for the JSON from which it was decoded. So neither a failed
  event nor a restore has to remove spares.
- The memory of the spares does not grow with the number of keys.

Rejected: keeping the object that the agent has changed. The agent may still have a reference to it,
and could then change the table outside an event.
"""

from typing import Final, final

_CAPACITY: Final = 2**18  # in bytes of JSON; the newest spare may exceed it
_OVERHEAD: Final = 100  # added to each spare's size, because even a tiny value needs some objects


@final
class Spares:
    """The spare copies of one table partition.

    Attributes:
        by_key: The JSON of each spare, and the object that was decoded from it.
    """

    def __init__(self) -> None:
        self.by_key: Final[dict[str, tuple[bytes, object]]] = {}
        self._size = 0

    def keep(self, key: str, json: bytes, copy: object) -> None:
        """Keep *copy*, which was decoded from *json* and was never given to user code."""
        if key in self.by_key:
            self.take(key, json)
        if self._size > _CAPACITY:
            # We need not track which keys are busy: their next events make new spares.
            self.by_key.clear()
            self._size = 0
        self.by_key[key] = (json, copy)
        self._size += len(json) + _OVERHEAD

    def take(self, key: str, json: bytes) -> object | None:
        """Remove the spare of *key*, which must exist. Return it if it was decoded from *json*."""
        source, copy = self.by_key.pop(key)
        self._size -= len(source) + _OVERHEAD
        return copy if source == json else None
