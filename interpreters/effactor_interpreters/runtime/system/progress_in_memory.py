"""The progress logs of runs in memory: what `free_progress` and `step_progress` write there.

A log keeps its values encoded, as a durable one does. So an entry does not change with the object
that was reported, each reader gets its own copy, and we know the size of the log.

Invariants:

* The entries count from 1 without gaps. Only the oldest ones are ever deleted.
* A log has at most `KEPT_BYTES`. The logs of a system's ended runs have at most
  `KEPT_BYTES_OF_ENDED` together, apart from one short entry for each run.
* A step writes nothing after its end, and a run writes nothing after its end.

Rejected: giving each step a `KeyScope`, through which durable steps write. Each ask would then
have an id, so persistent actors would store replies that nobody asks for again.
"""

from collections import OrderedDict
from collections.abc import Callable
from hashlib import blake2b
from threading import Lock
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor._steps.keys import StepKey
from effactor.topics._errors import Undecodable
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.state.replies import Reply
from effactor_interpreters.runtime.system.run_status import (
    KEPT_BYTES,
    ProgressEntry,
    deleted_entries_error,
    no_such_entry_error,
)

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System

KEPT_BYTES_OF_ENDED: Final = 64 << 20
_BYTES_PER_ENTRY: Final = 200  # what Python needs for an entry, besides the text of its value
_SHORT_ENTRY: Final = 1024 + _BYTES_PER_ENTRY


class _Entry(NamedTuple):
    body: str
    key: str
    is_first: bool

    @property
    def size(self) -> int:
        return len(self.body) + _BYTES_PER_ENTRY


@final
class ProgressLog:
    """The log of one run. Only the writers of its steps may be called in other threads.

    Attributes:
        last_number: The number of the latest entry, or 0.
        size: The bytes of the entries that are kept.
        readers: The waits for the next entry, or for the end of the run.
        last_step_at: When the run has last begun a call or an ask, by the world's clock.
    """

    __slots__ = (
        "_entries",
        "_is_closed",
        "_is_waking",
        "_lock",
        "_run",
        "_steps",
        "_system",
        "last_number",
        "last_step_at",
        "readers",
        "size",
    )

    def __init__(self, system: System, run: str) -> None:
        self.last_number: int = 0
        self.size: int = 0
        self.readers: Final[dict[Reply, None]] = {}
        self.last_step_at: float = system.world.clock()
        self._system = system
        self._run = run
        self._entries: dict[int, _Entry] = {}  # by their numbers
        self._steps = 0
        self._lock = Lock()
        self._is_closed = False
        self._is_waking = False  # whether a thread has asked the event loop to wake the readers

    # ------------------------------------------------------------ writing

    def writer(self, key: StepKey | None, has_ended: Callable[[], bool]) -> _StepWriter:
        """See `RunProgress`."""
        self._steps += 1
        self.last_step_at = self._system.world.clock()
        return _StepWriter(self, key or f"{self._run}/{self._steps}", has_ended)

    def encoded(self, value: object) -> str:
        return encoding_of(self._system).values.dumps(value)

    def add(self, value: object) -> None:
        """See `RunProgress`."""
        self.append(self.encoded(value), None)

    def append(self, body: str, step: _StepWriter | None) -> None:
        with self._lock:
            if self._is_closed:
                return
            entry = _Entry(body, "", is_first=False) if step is None else step.next_entry(body)
            self._entries[self.last_number + 1] = entry
            self.last_number += 1
            self.size += entry.size
            self._shrink_to(KEPT_BYTES)
        if not self.readers or self._is_waking:
            return
        world = self._system.world
        if world.is_on_loop():
            self._wake_readers()
        else:
            self._is_waking = True
            world.from_thread("step_progress", self._wake_readers)

    def _wake_readers(self) -> None:
        self._is_waking = False
        for reader in self.readers:
            if not reader.done():
                reader.set_result(None)

    def close(self) -> None:
        with self._lock:
            self._is_closed = True
        self._wake_readers()

    # ------------------------------------------------------------ deleting

    @property
    def _oldest_number(self) -> int:
        return self.last_number - len(self._entries) + 1

    def _shrink_to(self, size: int) -> None:
        while self.size > size:
            self.size -= self._entries.pop(self._oldest_number).size

    def drop_entries(self) -> None:
        """Delete the entries of a closed log. Keep the last one for the status, if it is short."""
        last = self._entries.get(self.last_number)
        self._entries = {}  # a new dict, because an emptied one keeps its memory
        self.size = 0
        if last is not None and last.size <= _SHORT_ENTRY:
            self._entries[self.last_number] = last
            self.size = last.size

    # ------------------------------------------------------------ reading

    def entry_after(self, after: int) -> ProgressEntry | None:
        """Return the entry that follows the number *after*, or None if there is none yet.

        Raises:
            LookupError: If the log has not reached *after*, or the entry was deleted. After 0 comes
                the oldest entry that is kept.
        """
        with self._lock:
            last_number = self.last_number
            oldest = self._oldest_number
            number = after + 1 if after else oldest
            entry = self._entries.get(number)
        if after > last_number:
            raise no_such_entry_error(self._run, after, last_number)
        if number < oldest:
            of_ended = f", and ended runs keep {KEPT_BYTES_OF_ENDED >> 20} MiB together"
            raise deleted_entries_error(self._run, after, oldest, of_ended)
        if entry is None:
            return None
        return ProgressEntry(number, self._decoded(entry.body), entry.key, entry.is_first)

    def latest_value(self) -> object:
        with self._lock:
            entry = self._entries.get(self.last_number)
        return None if entry is None else self._decoded(entry.body)

    def _decoded(self, body: str) -> object:
        try:
            return encoding_of(self._system).values.loads(body)
        except Undecodable:
            # That package is slow to import, so only a system with progress pays for it.
            from effactor_interpreters.storage.values import shown

            return shown(body)


@final
class _StepWriter:
    """Writes the entries of one attempt of a step. *key* is the same in each attempt."""

    __slots__ = ("_has_ended", "_key", "_key_of_entries", "_log")

    def __init__(self, log: ProgressLog, key: StepKey, has_ended: Callable[[], bool]) -> None:
        self._log = log
        self._key = key
        self._has_ended = has_ended
        self._key_of_entries = ""  # empty until the first entry

    def __call__(self, value: object) -> None:
        if not self._has_ended():
            self._log.append(self._log.encoded(value), self)

    def next_entry(self, body: str) -> _Entry:
        is_first = not self._key_of_entries
        if is_first:
            # Browsers read progress, so an entry must not show the step's idempotency key.
            self._key_of_entries = blake2b(str(self._key).encode(), digest_size=8).hexdigest()
        return _Entry(body, self._key_of_entries, is_first)


@final
class EndedLogs:
    """Limits the size of the logs of a system's ended runs. The oldest lose their entries first."""

    def __init__(self) -> None:
        self._logs: OrderedDict[ProgressLog, None] = OrderedDict()
        self._size = 0

    def add(self, log: ProgressLog) -> None:
        if log.size:
            self._logs[log] = None
            self._size += log.size
        while self._size > KEPT_BYTES_OF_ENDED:
            self.drop(next(iter(self._logs)))

    def drop(self, log: ProgressLog) -> None:
        if log in self._logs:
            del self._logs[log]
            self._size -= log.size
            log.drop_entries()
