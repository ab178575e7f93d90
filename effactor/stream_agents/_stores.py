"""`TableStore`: what a table has in this process; `Draft`: what an event has done with it.

Every process of an app has all its tables whole. A change goes to all of them through the table's
changelog, a compact topic, and a process that starts reads it first.

- An event changes its `Draft`. When it has been handled, its entries are in the store at once, so
  the next event sees them. They reach the broker with the acknowledgement: both, or neither.
- Until the broker has answered, the store remembers what the broker has of these keys, and goes
  back to that if the answer is no. An entry that it hears meanwhile is what the broker has: a
  broker delivers a process's own entries before it answers, or never.
- A key belongs to the partition that has changed it, while the app still reads that partition's
  origin. So another one takes it over when `group_by` or partitions are added, or a name changes.
- A broker keeps the order of acknowledgements only within an origin. So an event that builds on an
  entry of another origin is acknowledged when the broker has stored that entry.
- Nothing orders two origins in two workers. The worker whose entry is overwritten reports that.

Rejected: the offset of the last event in each entry, to ignore an event that comes again. An event
whose entries are stored never comes again, and a topic that was created anew would be ignored.

A broker gets a key that is a tuple or a model as its JSON text, also the key of an event.
"""

from __future__ import annotations

from copy import deepcopy
from dataclasses import dataclass, fields
from datetime import date, datetime, timedelta
from decimal import Decimal
from functools import cache
from inspect import isclass
from operator import ne
from typing import TYPE_CHECKING, Any, Final, Generic, final, get_origin
from uuid import uuid4

from effactor._arguments import imported
from effactor._fields import names_of
from effactor._quoting import class_of, quoted
from effactor.errors import Undecodable, Unencodable
from effactor.programs._typevars import V
from effactor.topics._codecs import Encoded

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from effactor.stream_agents._consumer import EventConsumer
    from effactor.stream_agents._handling import Changes
    from effactor.topics._topic import Key, Topic
    from effactor_interpreters.runtime.interface.services import Services

NONE: Final[Any] = object()
"""Stands for the value of a key that has none."""

_FIXED: Final = {int, str, float, bool, type(None), bytes, Decimal, datetime, date, timedelta}


class Outdated(RuntimeError):
    """An event has read an entry that the broker has refused, or the next worker has replaced."""


def can_change(value: Any) -> bool:
    """Tell whether a value may be changed in place: all but those of which we know better."""
    if type(value) in _FIXED:
        return False
    if isinstance(value, tuple | frozenset):
        return any(can_change(part) for part in value)  # pyright: ignore[reportUnknownVariableType]
    settings = getattr(value, "__dataclass_params__", None)
    if settings is None or not settings.frozen:
        return True
    return any(can_change(getattr(value, each.name)) for each in fields(value))


@final
@dataclass(slots=True)
class Entry(Generic[V]):
    """An entry of a changelog. The last two fields are only for windows and keys that expire.

    The name of this class is stored with each entry, so it must stay as it is.

    Attributes:
        value: Its value.
        partition: The partition whose events change it.
        origin: The consumer group and the topic of that partition, from `Changes.origin`.
        worker: The process that has changed it.
        group: The consumer group that has changed it.
        time: The time of the event that has changed it.
    """

    value: V
    partition: int
    origin: str = ""
    worker: str = ""
    group: str = ""
    time: datetime | None = None


@final
class Draft:
    """What an event has read and changed in one table."""

    left: Iterator[Any] = iter(())  # the keys that `popitem` has not come to

    def __init__(self) -> None:
        self.values: Final[dict[Key, Any]] = {}  # `NONE` removes a key
        self.lent: Final[dict[Key, tuple[Any, Any]]] = {}  # a value, and the copy that code has got
        self.missing: Final[dict[Key, None]] = {}  # those of them that are defaults
        self.read: Final[dict[Key, Any]] = {}  # the entries that it has seen first
        self.growth: int = 0  # of the number of keys, by `values`

    def changed(self) -> dict[Key, Any]:
        """Return the new values, with those that were changed in place."""
        if not self.lent:
            return self.values
        return self.values | {key: new for key, (old, new) in self.lent.items() if old != new}


@final
@dataclass(eq=False, slots=True)
class ChangelogWrite:
    """An entry on its way to the broker; None removes the key. It is the `done` of its `Output`."""

    store: TableStore
    key: Key
    entry: Any
    consumer: EventConsumer
    origin: str
    is_stored: bool | None = None  # until the broker has answered

    def __call__(self, is_stored: bool) -> None:  # noqa: FBT001 - as `Output.done`
        self.is_stored = is_stored
        self.store.settle(self, is_stored=is_stored)


@dataclass(eq=False, slots=True)
class _PendingWrite:
    stored: Any  # what the broker has
    last: ChangelogWrite
    is_heard: bool = False


@dataclass(eq=False, repr=False)
class TableStore:
    """What a table has in this process, by the keys of its changelog."""

    name: str
    changelog: Topic[Any]
    default: Callable[[], Any] | None
    value_type: Any
    key_type: Any

    def __post_init__(self) -> None:
        self.where: str = f"table {self.name!r}"
        self.system: Services | None = None  # once the table has been restored
        self._codec = self.changelog.codec  # from then on, with the system's renames
        self._early: list[tuple[Key, Any]] | None = None  # what comes while it is restored
        self.reset()

    def reset(self) -> None:
        """Forget all entries."""
        self.entries: dict[Key, Any] = {}
        self._pending: dict[Key, _PendingWrite] = {}
        self._worker = ""  # from the end of `restore` on
        self._rivals: set[str] = set()  # the origins in other workers that have been reported

    # ------------------------------------------------------------ the changelog

    async def restore(self, system: Services) -> None:
        """Read the changelog, as far as it has come; `receive` gets the rest."""
        self.reset()
        early = self._early = []
        latest = await system.groups.broker.latest(self.changelog)
        self._early = None
        self.system = system
        self._codec = self.changelog.codec.including(system.groups.codec)
        for key, entry in (*latest.items(), *early):
            self.receive(key, entry)
        self._worker = uuid4().hex[:12]

    def receive(self, key: Key, entry: Any) -> None:
        """Take an entry of the changelog, which may be `Encoded`."""
        if self._early is not None:
            self._early.append((key, entry))
            return
        if isinstance(entry, Encoded):
            name, data, _ = entry
            try:
                entry = self._codec.decode(entry)
                if not isinstance(entry, self.changelog.classes):
                    raise Undecodable(name, data, "another program has written its changelog")
            except Undecodable as error:
                hint = "let type= accept its stored values, or give the table a new name"
                raise Undecodable(name, data, f"{self.where}: {error.reason}; {hint}") from None
        old: Any = self.entries.get(key)
        if type(old) is type(entry) is Entry and "" != self._worker == old.worker != entry.worker:
            self._report(key, old.origin, entry.origin)
        if pending := self._pending.get(key):
            pending.stored, pending.is_heard = entry, True
        else:
            self.put(key, entry)

    def _report(self, key: Key, here: str, there: str) -> None:
        if here != there and there not in self._rivals:
            self._rivals.add(there)
            self.started().log.error(
                "%s: changes can be lost: %s changes the key %s in this worker, and %s in another; "
                "let one agent read all these topics, with stream.group_by(...), or run one worker",
                *(self.where, here, quoted(key), there),
            )

    def send(self, write: ChangelogWrite) -> ChangelogWrite:
        """Take an entry that the broker is to get, so that the next event sees it already.

        Returns:
            The write of its key before it that has no answer yet, or else itself.
        """
        if (pending := self._pending.get(write.key)) is None:
            pending = self._pending[write.key] = _PendingWrite(self.entries.get(write.key), write)
        before, pending.last = pending.last, write
        self.put(write.key, write.entry)
        return before

    def settle(self, write: ChangelogWrite, *, is_stored: bool) -> None:
        """Learn that the broker has an entry that was sent, or has refused it."""
        if pending := self._pending.get(write.key):
            if is_stored and not pending.is_heard:
                pending.stored = write.entry
            if pending.last is write and self._pending.pop(write.key).stored != write.entry:
                self.put(write.key, pending.stored)

    def put(self, key: Key, entry: Any) -> None:
        """Let a key have an entry, or none."""
        if entry is None:
            self.entries.pop(key, None)
        else:
            self.entries[key] = entry

    def started(self) -> Services:
        """Return the system of the app."""
        if self.system is None:
            raise RuntimeError(f"{self.where} has no values before its app has started")
        return self.system

    def visible(self) -> dict[Key, Any]:
        """Return the entries that code can read."""
        self.started()
        return self.entries

    # ------------------------------------------------------------ keys

    def text_of(self, key: Any) -> Key:
        """Return the changelog's key. A string that looks like JSON gets a space before it."""
        if isinstance(key, str):
            return f" {key}" if key[:1] in "[{ -0123456789" else key
        if isinstance(key, int):
            return int(key)  # also of `True`, and of an enum
        text = key_text(self.where, key)
        if text not in self.entries and not self._returns(text, key):
            what = f"the key {quoted(key)} would not be equal to itself after a restart"
            raise TypeError(f"{self.where}: {what}; give its type with app.Table(key_type=...)")
        return text

    def _returns(self, text: Key, key: Any) -> bool:
        try:
            return bool(self.key_of(text) == key)
        except ValueError:
            return False

    def key_of(self, text: Key) -> Any:
        """Do the reverse of `text_of`."""
        if isinstance(text, int):
            return text
        return key_from(text, self.key_type) if text[0] in "[{" else text.removeprefix(" ")

    # ------------------------------------------------------------ as an event, or none, sees it

    def get(self, changes: Changes | None, key: Key) -> Any:
        """Return the value of a key, which may be changed in place; the default; or `NONE`."""
        entry = self.visible().get(key)
        draft = Draft() if changes is None else changes.drafts[self]
        if key in draft.lent:
            return draft.lent[key][1]
        value = draft.values.get(key, NONE)
        if value is not NONE:
            return value
        draft.read.setdefault(key, self.entries.get(key))
        if entry is not None and key not in draft.values:
            value = entry.value
        elif self.default is None:
            return NONE
        else:
            value, entry = self.default(), None
        if not can_change(value):
            return value
        copy = deepcopy(value)
        if copy != value:
            what = "a change inside this value cannot be detected, because its copy is not equal"
            hint = "use a Record or a dataclass, or define __eq__"
            raise TypeError(f"{self.where}: {quoted(value)}: {what}; {hint}")
        draft.lent[key] = value, copy
        if entry is None:
            draft.missing[key] = None
        return copy

    def has(self, changes: Changes | None, key: Key) -> bool:
        """Tell whether a key has a value. To read a key does not add it."""
        if changes is not None:
            draft = changes.drafts[self]
            draft.read.setdefault(key, self.entries.get(key))
            if key in draft.lent and ne(*draft.lent[key]):
                return True
            if key in draft.values:
                return draft.values[key] is not NONE
        return key in self.visible()

    def size(self, changes: Changes | None) -> int:
        """Count the keys that have a value."""
        if changes is None:
            return len(self.visible())
        draft = changes.drafts[self]
        for key in [key for key in draft.missing if ne(*draft.lent[key])]:
            self.change(changes, key, draft.lent[key][1])  # so that it is not compared again
        return max(0, len(self.visible()) + draft.growth)

    def change(self, changes: Changes, key: Key, value: Any) -> None:
        """Let an event change the value of a key, or remove it with `NONE`."""
        self.check(changes, key)
        draft = changes.drafts[self]
        had = draft.values[key] is not NONE if key in draft.values else key in self.visible()
        draft.growth += (value is not NONE) - had
        draft.values[key] = value
        draft.lent.pop(key, None)
        draft.missing.pop(key, None)

    def check(self, changes: Changes, key: Key) -> None:
        """Make sure that an event may change a key."""
        if changes.consumer.concurrency > 1:
            raise RuntimeError(
                f"{self.where}: an agent with concurrency={changes.consumer.concurrency} can only "
                "read tables, because it handles events out of order; write concurrency=1, and "
                "start more workers"
            )
        if not changes.is_alone:
            raise RuntimeError(
                f"{self.where}: this code handles several events together, such as the events of a "
                "join; send the result to a topic, and change the table in an agent of that topic"
            )
        old = self.entries.get(key)
        if old is not None and old.partition != changes.partition and changes.reads(old.origin):
            # They are handled at the same time, and one would overwrite what the other has done.
            raise ValueError(
                f"{self.where}: events of partitions {old.partition} and {changes.partition} "
                f"change the key {quoted(key)}; use stream.group_by(...) first, so that all events "
                "of a key are in one partition"
            )

    def new_entries(self, changes: Changes) -> dict[Key, Any]:
        """Return the entries that an event makes. This changes nothing."""
        draft = changes.drafts[self]
        entries: dict[Key, Any] = {}
        for key, value in draft.changed().items():
            if key in draft.lent:
                self.check(changes, key)
            old: Any = self.entries.get(key)
            if (read := draft.read.get(key, old)) is not old and read != old:
                raise (Outdated if (old or read).origin == changes.origin else RuntimeError)(
                    f"{self.where}: another agent has changed {quoted(key)} while this event was "
                    "handled; change a key in only one agent, or try again"
                )
            entries[key] = None if value is NONE else self._entry(changes, value)
        return entries

    def _entry(self, changes: Changes, value: Any) -> Any:
        """Return the entry as a restart would read it. It shares no object with the agent."""
        entry: Any = Entry(value, changes.partition, changes.origin, self._worker)
        kind, codec = class_of(value), self.changelog.codec
        if kind in _FIXED and self.value_type in (kind, Any):
            return entry
        entry = codec.decode(codec.encode(entry))
        if kind not in _FIXED and type(entry.value) is not kind:
            what = f"a {kind.__name__} would be a {type(entry.value).__name__} after a restart"
            hint = "store that, or declare the type with app.Table(type=...)"
            raise Unencodable(value, f"{self.where}: {what}; {hint}")
        return entry


def is_key_type(kind: Any) -> bool:
    """Tell whether the values of a type can be keys."""
    cls: Any = get_origin(kind) or kind
    has_fields = isclass(kind) and names_of(cls) is not None
    return has_fields or (isclass(cls) and issubclass(cls, str | int | tuple))


def check_key_type(where: str, kind: Any) -> None:
    """Refuse an argument `key_type` that is given, and no type of keys."""
    if kind is not None and not is_key_type(kind):
        what = "str, int, a tuple type or a model"
        raise TypeError(f"{where}: key_type must be {what}, got {quoted(kind)}")


def key_text(where: str, key: Any) -> Key:
    """Return what a broker gets for a key. Equal keys have the same text."""
    if isinstance(key, str | int):
        return key
    if is_key_type(type(key)):
        return str(_json().encode(key, enc_hook=_plain, order="deterministic").decode())
    what = "a key must be a string, an integer, a tuple or a model"
    raise TypeError(f"{where}: {what}, got {quoted(key)}")


def _plain(model: Any) -> Any:
    return model.model_dump(mode="json", by_alias=True)  # pydantic's, which msgspec does not know


def _model(cls: Any, plain: Any) -> Any:
    return cls.model_validate(plain)


def key_from(text: str, key_type: Any) -> Any:
    """Return the tuple or model that has a text, or raise `ValueError`. Plain arrays are tuples."""
    key = _reader(key_type or Any).decode(text)
    return key if key_type else _tuples(key)


@cache
def _reader(key_type: Any) -> Any:
    return _json().Decoder(key_type, dec_hook=_model)


def _json() -> Any:
    return imported("a tuple or model as a key", "msgspec", "msgspec", "topics").json


def _tuples(value: Any) -> Any:
    parts: Any = value
    return tuple(map(_tuples, parts)) if isinstance(value, list) else value
