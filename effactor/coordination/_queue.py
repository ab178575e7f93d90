"""`Queue`: a queue between programs, with an optional capacity."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, ClassVar, Generic, Literal, final

from typing_extensions import override

import effactor.programs._structure as structure
from effactor._arguments import check_choice, count
from effactor._quoting import quoted
from effactor.coordination._handle import Handle
from effactor.coordination._queue_rules import QueueRules
from effactor.programs._operation import InternalOperation
from effactor.programs._program import Always, Composite, Map, Program
from effactor.programs._resources import Bracket
from effactor.programs._typevars import A, A_co, B, E, E_co, F, F_co

if TYPE_CHECKING:
    from collections.abc import Callable


@final
class Queue(Handle, Generic[A]):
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

    KIND: ClassVar[str] = "queue"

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
            name: What errors and traces call it.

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
        if priority != priority:  # noqa: PLR0124 - NaN, which has no place in an order
            raise ValueError("put: priority must not be nan")
        if priority and self.order != "priority":
            raise ValueError(
                f"put: {self.describe()} has no priorities, got {quoted(priority)}: "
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
        """Mark an item of `get` as finished.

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

    def process(self, function: Callable[[A], Program[B, E, F]]) -> Program[B, E, F]:
        """Take one item, run a program for it, and always mark it as finished.

        Args:
            function: Called with the item; returns the program.

        Returns:
            A program that ends with the result, failure or defect of the program for the item.
        """
        structure.a_function("process", "function", function, "a program that does the job")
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
        return Map(QueueSize(self), _is_nothing)

    @override
    def empty_contents(self) -> QueueRules[Any]:
        """Create the contents of an empty queue."""
        return QueueRules(self.capacity, by_priority=self.order == "priority")

    @override
    def __repr__(self) -> str:
        order = None if self.order == "fifo" else self.order
        given = {"capacity": self.capacity, "order": order, "name": self.name}
        inside = (f"{key}={value!r}" for key, value in given.items() if value is not None)
        return f"Queue({', '.join(inside)})"


def _is_nothing(size: int) -> bool:
    return size == 0


@structure.slotted
class QueuePut(InternalOperation[None]):
    """Add an item to a queue."""

    queue: Queue[Any]
    item: Any
    priority: float

    @override
    def describe(self) -> str:
        rank = f" with priority {self.priority:g}" if self.queue.order == "priority" else ""
        return f"put {quoted(self.item)} into {self.queue.describe()}{rank}"


@structure.slotted
class QueueGet(InternalOperation[A_co]):
    """Take the next item of a queue."""

    queue: Queue[Any]

    @override
    def describe(self) -> str:
        return f"get from {self.queue.describe()}"


@structure.slotted
class QueueDone(InternalOperation[None]):
    """Mark one taken item as finished."""

    queue: Queue[Any]

    @override
    def describe(self) -> str:
        return f"finish a job of {self.queue.describe()}"


@structure.slotted
class QueueJoin(InternalOperation[None]):
    """Wait until every item of a queue is finished."""

    queue: Queue[Any]

    @override
    def describe(self) -> str:
        return f"join {self.queue.describe()}"


@structure.slotted
class QueueSize(InternalOperation[int]):
    """Return the number of items in a queue."""

    queue: Queue[Any]

    @override
    def describe(self) -> str:
        return f"count the items of {self.queue.describe()}"


@structure.slotted
class QueueProcess(Composite[A_co, E_co, F_co]):
    """Take one item of *queue* and run *function*'s program for it."""

    queue: Queue[Any]
    function: Callable[[Any], Program[Any, Any, Any]]

    @override
    def expand(self) -> Program[A_co, E_co, F_co]:
        """Get, work, done."""
        done = Always(QueueDone(self.queue))
        return Bracket(QueueGet(self.queue), self.function, done, interruptible=True)
