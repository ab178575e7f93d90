"""`Queue`: a queue between programs, with an optional capacity.

After each change, `settle` gives items to the first waiting getters, and lets the first waiting
putters add their items. So a getter waits only if the queue is empty, and a putter waits only if
the queue is full.
"""

from bisect import bisect_left, insort
from collections import OrderedDict, deque
from collections.abc import Callable, Iterator
from heapq import heapify, heappop, heappush
from operator import attrgetter, not_
from typing import Any, ClassVar, Literal, NamedTuple, final, override

import effactor.programs._structure as structure
from effactor._internal.arguments import check_choice, count
from effactor._internal.quoting import quoted
from effactor._internal.typevars import A_co, E_co, F_co
from effactor.coordination._handle import CoordinationHandle
from effactor.programs._operation import InternalOperation
from effactor.programs._program import Always, AnyProgram, Composite, Map, Program
from effactor.programs._resources import Bracket
from effactor.programs._spelling import Spelling, spelled_method


class QueueEntry(NamedTuple):
    """A queued item with its sort key.

    `serial` is unique, so comparing two entries never compares their items.

    Attributes:
        priority: Smaller numbers are taken first. Always 0 in a FIFO queue.
        serial: A number that increases with each `put`, to keep equal priorities in FIFO order.
    """

    priority: float
    serial: int
    item: object


class QueueState[W]:
    """The items in one queue, and the programs that are blocked on it.

    Attributes:
        items: The queued items: a heap for a priority queue, otherwise a deque.
        getters: The programs that wait in `get`.
        putters: The programs that wait in `put`, each with its item and priority.
        joiners: The programs that wait in `join`.
        in_progress: How many items were taken but not yet marked as done.
    """

    __slots__ = ("_capacity", "_serial", "getters", "in_progress", "items", "joiners", "putters")

    def __init__(self, capacity: int | None, *, by_priority: bool) -> None:
        """Create an empty queue. If *capacity* is None, it is unbounded."""
        self._capacity: int | None = capacity
        self._serial: int = 0
        self.items: list[QueueEntry] | deque[QueueEntry] = [] if by_priority else deque()
        self.getters: OrderedDict[W, None] = OrderedDict()
        self.putters: OrderedDict[W, tuple[Any, float]] = OrderedDict()
        self.joiners: OrderedDict[W, None] = OrderedDict()
        self.in_progress: int = 0

    @property
    def has_room(self) -> bool:
        return self._capacity is None or len(self.items) < self._capacity

    @property
    def is_finished(self) -> bool:
        """Whether every item has been taken and marked as done."""
        return not self.items and not self.in_progress

    def put(self, item: object, priority: float) -> QueueEntry:
        """Add an item. The caller must check `has_room` first."""
        self._serial += 1
        entry = QueueEntry(priority, self._serial, item)
        if isinstance(self.items, list):
            heappush(self.items, entry)
        else:
            self.items.append(entry)
        return entry

    def take(self) -> QueueEntry:
        """Remove and return the next entry. The queue must not be empty."""
        self.in_progress += 1
        return heappop(self.items) if isinstance(self.items, list) else self.items.popleft()

    def done(self) -> bool:
        """Mark one taken item as done. Return False if no item is in progress."""
        if not self.in_progress:
            return False
        self.in_progress -= 1
        return True

    def give_back(self, entry: QueueEntry) -> None:
        """Undo `take` for a receiver that was interrupted, restoring the item's position.

        This may temporarily put the queue over its capacity.
        """
        self.in_progress -= 1
        if isinstance(self.items, list):
            heappush(self.items, entry)
        else:
            insort(self.items, entry, key=attrgetter("serial"))

    def revoke(self, entry: QueueEntry) -> bool:
        """Undo an interrupted `put`. Return False if the item has already been taken."""
        if isinstance(self.items, list):
            if entry not in self.items:
                return False
            self.items.remove(entry)
            heapify(self.items)
            return True
        # Without priorities, the entries are sorted by their serial numbers.
        position = bisect_left(self.items, entry.serial, key=attrgetter("serial"))
        if position == len(self.items) or self.items[position].serial != entry.serial:
            return False
        del self.items[position]
        return True

    def wait_queues(self) -> tuple[OrderedDict[W, Any], ...]:
        """Return the programs that are blocked in `get`, in `put` and in `join`."""
        return self.getters, self.putters, self.joiners

    def settle(self) -> Iterator[tuple[W, QueueEntry | None]]:
        """Complete every blocked `get`, `put` and `join` that can proceed now.

        Yield each unblocked program with the entry that it took or added, or with None for `join`.
        """
        while True:
            if self.getters and self.items:
                waiter, _ = self.getters.popitem(last=False)
                yield waiter, self.take()
            elif self.putters and self.has_room:
                waiter, (item, priority) = self.putters.popitem(last=False)
                yield waiter, self.put(item, priority)
            elif self.joiners and self.is_finished:
                waiter, _ = self.joiners.popitem(last=False)
                yield waiter, None
            else:
                return


@final
class Queue[A](CoordinationHandle):
    """A queue: some programs put items, others get them.

    Programs and actors can share it. It is empty at the start of each system, simulation and dry
    run. Waiting programs are served in order of arrival. If a waiting `get` is interrupted, its
    item stays in the queue. If a waiting `put` is interrupted, it adds no item, unless another
    program has already taken the item. An interrupt after `get` can lose the item. To always finish
    an item, use `process`.

    Attributes:
        capacity: The maximum number of items; None for no limit.
        order: `"fifo"`, or `"priority"` for the smallest priority first.
    """

    __slots__ = ("capacity", "order")

    _KIND: ClassVar[str] = "queue"

    def __init__(
        self,
        capacity: int | None = None,
        order: Literal["fifo", "priority"] = "fifo",
        *,
        name: str | None = None,
    ) -> None:
        """Create a queue.

        Args:
            capacity: The maximum number of items, at least 1; None for no limit.
            order: `"fifo"`, or `"priority"` for the smallest priority first, and FIFO for equal
                priorities. Programs that wait for a full queue are always served in order of
                arrival.
            name: A name for errors and traces.

        Raises:
            ValueError: If *capacity* is below 1, *order* is unknown, or *name* is empty.
        """
        super().__init__(name)
        if capacity is not None:
            count("Queue", "capacity", capacity)
        check_choice("Queue", "order", order, ("fifo", "priority"))
        self.capacity: int | None = capacity
        self.order: Literal["fifo", "priority"] = order

    def put(self, item: A, priority: float = 0) -> Program[None]:
        """Add an item. If the queue is full, wait.

        Args:
            item: The item.
            priority: The priority, for a queue with `order="priority"`. Smaller numbers come first.

        Returns:
            A program that returns None when the item is in the queue.

        Raises:
            ValueError: If *priority* is NaN, or the queue has no priorities.
        """
        if isinstance(priority, bool) or not isinstance(priority, int | float):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(f"put: priority must be a number, got {quoted(priority)}")
        if priority != priority:  # noqa: PLR0124 - NaN cannot be ordered
            raise ValueError("put: priority must not be nan")
        if priority and self.order != "priority":
            raise ValueError(
                f"put: {self._describe()} has no priorities, got {quoted(priority)}: "
                'create it with order="priority"'
            )
        return QueuePut(self, item, priority)

    def get(self) -> Program[A]:
        """Remove and return the next item. If the queue is empty, wait.

        Returns:
            A program that returns the item. If a program uses `join`, call `done` when the item is
            finished. `process` does both.
        """
        return QueueGet(self)

    def done(self) -> Program[None]:
        """Mark an item that `get` returned as finished.

        Returns:
            A program that returns None. It raises RuntimeError if there was no matching `get`.
        """
        return QueueDone(self)

    def join(self) -> Program[None]:
        """Wait until all items are finished.

        Returns:
            A program that returns None when the queue is empty and all taken items are finished.
        """
        return QueueJoin(self)

    def process[B, E, F](self, function: Callable[[A], Program[B, E, F]]) -> Program[B, E, F]:
        """Take one item, run a program for it, and always mark it as finished.

        Args:
            function: Called with the item; returns the program.

        Returns:
            A program that ends with the result, failure or defect of the program for the item.
        """
        structure.require_function("process", "function", function, "a program that does the job")
        return QueueProcess(self, function)

    def size(self) -> Program[int]:
        """Return the number of items in the queue.

        Returns:
            A program that returns the number.
        """
        return QueueSize(self)

    def empty(self) -> Program[bool]:
        """Return whether the queue is empty.

        Returns:
            A program that returns True or False.
        """
        return Map(QueueSize(self), not_)

    @override
    def _empty_contents(self) -> QueueState[Any]:
        """Create the state of an empty queue."""
        return QueueState(self.capacity, by_priority=self.order == "priority")

    @override
    def __repr__(self) -> str:
        order = None if self.order == "fifo" else self.order
        given = {"capacity": self.capacity, "order": order, "name": self.name}
        arguments = (f"{key}={value!r}" for key, value in given.items() if value is not None)
        return f"Queue({', '.join(arguments)})"


@structure.slotted
class QueuePut(InternalOperation[None]):
    """Add an item to a queue."""

    queue: Queue[Any]
    item: Any
    priority: float

    @override
    def describe(self) -> str:
        rank = f" with priority {self.priority:g}" if self.queue.order == "priority" else ""
        return f"put {quoted(self.item)} into {self.queue._describe()}{rank}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled_method(Queue, "put", self.queue, self.item, priority=self.priority)


@structure.slotted
class QueueGet(InternalOperation[A_co]):
    """Take the next item of a queue."""

    queue: Queue[Any]

    @override
    def describe(self) -> str:
        return f"get from {self.queue._describe()}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled_method(Queue, "get", self.queue)


@structure.slotted
class QueueDone(InternalOperation[None]):
    """Mark one taken item as finished."""

    queue: Queue[Any]

    @override
    def describe(self) -> str:
        return f"finish a job of {self.queue._describe()}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled_method(Queue, "done", self.queue)


@structure.slotted
class QueueJoin(InternalOperation[None]):
    """Wait until every item of a queue is finished."""

    queue: Queue[Any]

    @override
    def describe(self) -> str:
        return f"join {self.queue._describe()}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled_method(Queue, "join", self.queue)


@structure.slotted
class QueueSize(InternalOperation[int]):
    """Return the number of items in a queue."""

    queue: Queue[Any]

    @override
    def describe(self) -> str:
        return f"count the items of {self.queue._describe()}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled_method(Queue, "size", self.queue)


@structure.slotted
class QueueProcess(Composite[A_co, E_co, F_co]):
    """Take one item from *queue*, and run the program `function(item)`."""

    queue: Queue[Any]
    function: Callable[[Any], AnyProgram]

    @override
    def expand(self) -> Program[A_co, E_co, F_co]:
        """Return a program that takes an item, processes it, and always marks it as finished."""
        done = Always(QueueDone(self.queue))
        return Bracket(QueueGet(self.queue), self.function, done, interruptible=True)

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled_method(Queue, "process", self.queue, self.function)
