"""Event time: windows, and joins of the items of two streams with the same key and similar times.

The latest event time closes windows, not the system clock. So old events are in the same windows
when they are processed again.

A join keeps an item as long as a partner may arrive, by the latest event time of both streams. So
the memory is limited to the items of that time. A kept message counts as handled, because its lease
at the broker may be shorter than the wait for a partner.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right, insort
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from heapq import heappop, heappush
from itertools import count
from operator import attrgetter
from typing import (
    TYPE_CHECKING,
    Any,
    Final,
    Generic,
    Literal,
    Required,
    TypeAlias,
    TypedDict,
    Unpack,
    final,
    get_args,
    overload,
)

from typing_extensions import TypeVar, override

from effactor._arguments import check_choice, number
from effactor._quoting import quoted
from effactor.programs._do import Do, program
from effactor.programs._environment import free_now, free_sleep
from effactor.programs._operation import InternalOperation
from effactor.programs._structure import a_function, slotted
from effactor.programs._typevars import A_co, E_co, F_co
from effactor.streams._concurrent import Forks, Merge
from effactor.streams._stream import Running, Stream

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterator


Field: TypeAlias = Any
"""A part of an item: the name of a field, or a function of the item.

It is `Any` because type checkers take `Transfer.cents`, the name of a field, for its value.
"""

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MOST: Final = 1000
LONGEST: Final = 100 * 365 * 86400.0


def part_of(where: str, argument: str, given: Field) -> Callable[[Any], Any]:
    """Return the function that returns a part of an item."""
    part: Callable[[Any], Any] = partial(_field, given) if isinstance(given, str) else given
    a_function(where, argument, part, "a part of an item")
    return part


def _field(name: str, item: Any) -> Any:
    return item[name] if isinstance(item, Mapping) else getattr(item, name)  # pyright: ignore[reportUnknownVariableType]


def moment(where: str, value: Any) -> datetime:
    """Return an event's time: a `datetime` with a time zone, or the seconds since 1970 in UTC."""
    if isinstance(value, datetime) and value.tzinfo is not None:
        return value
    if isinstance(value, int | float) and not isinstance(value, bool):
        try:
            return _EPOCH + timedelta(seconds=value)
        except (OverflowError, ValueError):
            raise ValueError(
                f"{where}: an event's time must be in seconds since 1970, got {quoted(value)}"
            ) from None
    raise TypeError(
        f"{where}: an event's time must be a datetime with a time zone, or the seconds since 1970, "
        f"got {quoted(value)}"
    )


@final
@dataclass(frozen=True, slots=True)
class Windows:
    """Windows of event time, from `tumbling` or `hopping`. A window is identified by its start.

    A window includes its start, but not its end. It closes when the event time is at least
    *late* after its end. An event whose windows are all closed is a dead letter.

    Attributes:
        size: Length of a window.
        step: Time from one start to the next, counted from 1970-01-01 in UTC.
        late: How long a window stays open after its end.
        time: Returns the time of an event; None for the time when it was received.
        ahead: How far the time of an event may be after the present.
    """

    size: timedelta
    step: timedelta
    late: timedelta
    time: Callable[[Any], Any] | None
    ahead: timedelta

    def starts(self, time: datetime) -> list[datetime]:
        """List the windows that a time is in, the oldest first."""
        since = time - _EPOCH
        first, last = (since - self.size) // self.step + 1, since // self.step
        return [_EPOCH + number * self.step for number in range(first, last + 1)]

    def is_open(self, start: datetime, clock: datetime) -> bool:
        """Return whether events may still change a window when the latest event time is *clock*."""
        return clock < start + self.size + self.late

    def oldest_open(self, clock: datetime) -> datetime:
        """Return the start of the oldest window that is open at a time."""
        return _EPOCH + ((clock - _EPOCH - self.size - self.late) // self.step + 1) * self.step


def tumbling(
    size: float, *, time: Field | None = None, late: float = 0, ahead: float = 900
) -> Windows:
    """Create windows that do not overlap. The arguments are those of `hopping`."""
    return _windows("tumbling", size, size, time, late, ahead)


def hopping(
    size: float, step: float, *, time: Field | None = None, late: float = 0, ahead: float = 900
) -> Windows:
    """Create windows that overlap.

    Args:
        size: Length of a window, in seconds.
        step: Seconds from the start of one window to that of the next: *size* / 1000 to *size*.
        time: The time of an event: the name of a field, or a function of the event. It must be a
            `datetime` with a time zone, or the seconds since 1970. None for the time when the event
            was received.
        late: Seconds that a window stays open after its end, in event time.
        ahead: Seconds by which the time of an event may be after the present, or after the
            latest time in the table if that is later. An event with a later time is a dead letter,
            because it would close the windows of all others.

    Raises:
        ValueError: If a length is out of range.
    """
    return _windows("hopping", size, step, time, late, ahead)


def _windows(
    where: str, size: float, step: float, time: Field | None, late: float, ahead: float
) -> Windows:
    least = timedelta.resolution.total_seconds()
    number(where, "size", size, least=least, most=LONGEST)
    number(where, "step", step, least=max(least, size / _MOST), most=size)
    number(where, "late", late, most=LONGEST)
    number(where, "ahead", ahead, most=LONGEST)
    part = None if time is None else part_of(where, "time", time)
    span = partial(timedelta, 0)
    return Windows(span(size), span(step), span(late), part, span(ahead))


B_co = TypeVar("B_co", covariant=True)

How = Literal["inner", "left", "outer"]

_TIME: Final = "time"
_PATIENCE: Final = 0.1
"""Seconds that a join waits for the slower stream, whose next item may be older."""


@slotted
class _Kept:
    """An item that may still get a partner."""

    item: Any
    time: datetime
    has_partner: bool = False


_time_of: Final = attrgetter("time")


@final
class Pairs:
    """The rules of a join, from items in any order to pairs.

    The sides are 0, left, and 1, right.
    """

    def __init__(self, within: timedelta, late: timedelta, how: How) -> None:
        self.clock: datetime | None = None  # the latest event time
        self._within = within
        self._late = late
        self._alone = {"inner": (), "left": (0,), "outer": (0, 1)}[how]
        self._kept: tuple[dict[Any, list[_Kept]], dict[Any, list[_Kept]]] = ({}, {})
        self._queue: list[tuple[datetime, int, int, Any]] = []  # of all that is kept, by time
        self._numbers = count()

    def __len__(self) -> int:
        return len(self._queue)

    @property
    def expiry(self) -> datetime | None:
        """The time after which the next item is returned that has no partner, if there is one."""
        if not self._queue or not self._alone:
            return None
        return self._queue[0][0] + self._within + self._late

    def is_late(self, time: datetime) -> bool:
        """Return whether partners of an item of this time may have been forgotten."""
        return self.clock is not None and time < self.clock - self._late

    def add(self, side: int, key: Hashable, time: datetime, item: Any) -> list[tuple[Any, Any]]:
        """Take an item that is not late.

        Returns:
            Its pairs with the items of the other side; and before them, with None, the items that
            get no partner any more, if they are wanted. The key None has no partners.
        """
        self.clock = max(time, self.clock or time)
        pairs = self.forget(self.clock - self._late - self._within)
        new = _Kept(item, time)
        others = [] if key is None else self._kept[1 - side].get(key, [])
        first = bisect_left(others, time - self._within, key=_time_of)
        for other in others[first : bisect_right(others, time + self._within, key=_time_of)]:
            new.has_partner = other.has_partner = True
            pairs.append((other.item, item) if side else (item, other.item))
        insort(self._kept[side].setdefault(key, []), new, key=_time_of)
        heappush(self._queue, (time, next(self._numbers), side, key))
        return pairs

    def forget(self, before: datetime | None = None) -> list[tuple[Any, Any]]:
        """Forget all items, or those *before* a time; return those without a partner, with None."""
        pairs: list[tuple[Any, Any]] = []
        while self._queue and (before is None or self._queue[0][0] < before):
            _, _, side, key = heappop(self._queue)
            items = self._kept[side][key]
            old = items.pop(0)  # the same as in the queue: both are by time, then as they came
            if not items:
                del self._kept[side][key]
            if side in self._alone and not old.has_partner:
                pairs.append((None, old.item) if side else (old.item, None))
        return pairs


@final
@slotted
class Late(InternalOperation[None]):
    """Turn an item that is too late for a join into a dead letter."""

    item: Any
    time: datetime

    @override
    def describe(self) -> str:
        return f"{quoted(self.item)} is too late for a join: its time is {self.time}"


@final
@slotted
class Join(Stream[A_co, E_co, F_co]):
    """Return pairs of the items of two streams."""

    sources: tuple[Stream[Any, Any, Any], Stream[Any, Any, Any]]
    on: tuple[Callable[[Any], Any], Callable[[Any], Any]]  # a function for each stream
    within: timedelta
    how: How
    time: Callable[[Any], Any] | None
    late: timedelta

    @override
    def begin(self) -> Running:
        runs = [source.begin() for source in self.sources]
        forks, pairs = Forks(), Pairs(self.within, self.late, self.how)
        items: list[Iterator[Any] | None] = [iter(()), iter(())]  # None at the end of the stream
        heads: dict[int, tuple[datetime, Any]] = {}  # the next item of each stream, and its time
        before: dict[int, Callable[[], object]] = {}  # what acknowledges the items before these
        slow: set[int] = set()  # the streams that were waited for long enough
        late: list[Late] = []

        @program
        def pull() -> Do[Iterator[Any] | None, Any, Any]:
            while late:
                yield from late.pop(0)
            now = (yield from free_now()) if self.time is None else None
            alone = [] if now is None else pairs.forget(now - self.late - self.within)
            if alone:
                return iter(alone)
            for side, run in enumerate(runs):
                is_known = side in heads or side in forks.fibers or look(side, now)
                if not is_known and items[side] is not None:
                    yield from forks.pull(side, run)
            if forks.ended or (forks.fibers and not (heads and (now or slow))):
                yield from wait(now)
                return iter(())
            if heads:
                return joined()
            rest = pairs.forget()
            return iter(rest) if rest else None

        def look(side: int, now: Any) -> bool:
            """Take the next item of a stream, if it is there."""
            before[side] = runs[side].taken()
            for item in items[side] or ():
                time = now if self.time is None else moment("join", self.time(item))
                heads[side] = time, item
                return True
            return False

        def joined() -> Iterator[Any]:
            """Join items, the oldest first, until one has to be waited for."""
            while True:
                side = min(heads, key=lambda side: heads[side][0])
                time, item = heads.pop(side)
                if pairs.is_late(time):
                    late.append(Late(item, time))
                else:
                    yield from pairs.add(side, self.on[side](item), time, item)
                if self.time is None or forks.ended or not look(side, None):
                    return

        @program
        def wait(now: datetime | None) -> Do[None, Any, Any]:
            """Wait for the items of a stream, or until something can be returned without them."""
            if _TIME not in forks.fibers and not forks.ended:
                if heads:
                    yield from forks.start(_TIME, free_sleep(_PATIENCE))
                elif now is not None and pairs.expiry is not None:
                    # A little later, because a timer may fire early by the clock's resolution.
                    left = (pairs.expiry - now).total_seconds() + 0.001
                    yield from forks.start(_TIME, free_sleep(left))
            key, more = yield from forks.next()
            if key == _TIME:
                slow.update({0, 1} - heads.keys())
            else:
                items[key] = more
                slow.discard(key)
                yield from forks.stop(_TIME)

        def taken() -> Callable[[], object]:
            each = [
                before[side] if side in heads else forks.taken(side, run)
                for side, run in enumerate(runs)
            ]
            return lambda: [acknowledge() for acknowledge in each]

        return Running(pull(), forks.close(*runs), taken)

    @override
    def describe(self) -> str:
        left, right = (source.describe() for source in self.sources)
        return f"({left}) & ({right}), {self.step()}"

    def step(self) -> str:
        """Describe the join in a few words."""
        return f"{self.how} join within {self.within.total_seconds():g} s"


class Times(TypedDict, total=False):
    """Keywords of `join`, for its overloads."""

    within: Required[float]
    time: Field | None
    late: float


@slotted
class Both(Stream[A_co | B_co, E_co, F_co], Generic[A_co, B_co, E_co, F_co]):
    """Two streams, `a & b`, to merge or join."""

    left: Stream[A_co, E_co, F_co]
    right: Stream[B_co, E_co, F_co]

    @override
    def begin(self) -> Running:
        return Merge((self.left, self.right)).begin()

    @override
    def describe(self) -> str:
        return Merge((self.left, self.right)).describe()

    @overload
    def join(
        self, on: Field, *, how: Literal["inner"] = "inner", **times: Unpack[Times]
    ) -> Stream[tuple[A_co, B_co], E_co, F_co]: ...
    @overload
    def join(
        self, on: Field, *, how: Literal["left"], **times: Unpack[Times]
    ) -> Stream[tuple[A_co, B_co | None], E_co, F_co]: ...
    @overload
    def join(
        self, on: Field, *, how: Literal["outer"], **times: Unpack[Times]
    ) -> Stream[tuple[A_co | None, B_co | None], E_co, F_co]: ...
    def join(
        self,
        on: Field,
        *,
        within: float,
        how: How = "inner",
        time: Field | None = None,
        late: float = 0,
    ) -> Stream[tuple[Any, Any], E_co, F_co]:
        """Return pairs of items with the same key and similar times.

        Args:
            on: The key: the name of a field, or a function of the item. For different keys, a pair
                of them, for the left and the right stream. An item with the key None has no
                partner.
            within: The maximum difference between the times of a pair, in seconds.
            how: `"left"` also returns items of the left stream without a partner, as a pair with
                None. `"outer"` does this for both streams.
            time: The time of an item, as for `hopping`. None for the time when it was received.
            late: How many seconds an item may be behind the latest time of both streams. Later
                items are dead letters.
        """
        check_choice("join", "how", how, get_args(How))
        left, right = on if isinstance(on, tuple) else (on, on)  # pyright: ignore[reportUnknownVariableType]
        return Join(
            (self.left, self.right),
            (part_of("join", "on", left), part_of("join", "on", right)),
            timedelta(seconds=number("join", "within", within, most=LONGEST)),
            how,
            None if time is None else part_of("join", "time", time),
            timedelta(seconds=number("join", "late", late, most=LONGEST)),
        )
