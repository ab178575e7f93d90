"""`Handle`, the base class of queues, deferreds and semaphores, and their waiting programs."""

from __future__ import annotations

from collections import OrderedDict
from typing import TYPE_CHECKING, Any, ClassVar, Generic, Never, Self

from typing_extensions import TypeVar, override

from effactor._quoting import quoted

if TYPE_CHECKING:
    from collections.abc import Iterator

W = TypeVar("W")
X = TypeVar("X")


class Handle:
    """Base class of queues, deferreds and semaphores. Handles are compared by identity.

    Attributes:
        name: A name for errors and traces, or None.
    """

    __slots__ = ("__weakref__", "name")

    KIND: ClassVar[str]

    def __init__(self, name: str | None) -> None:
        if name is not None and (not isinstance(name, str) or not name):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise ValueError(
                f"{type(self).__name__}: name must be a non-empty string, got {quoted(name)}"
            )
        self.name: str | None = name

    def empty_contents(self) -> Any:
        """Create the contents that an interpreter keeps for this handle.

        Returns:
            An object of the rules that belong to its kind.
        """
        raise NotImplementedError

    def describe(self) -> str:
        """Describe the handle, for texts.

        Returns:
            Text such as `queue 'jobs'`, or `a queue` if it has no name.
        """
        return f"a {self.KIND}" if self.name is None else f"{self.KIND} {self.name!r}"

    def __copy__(self) -> Self:
        """Return the handle itself, because handles are compared by identity."""
        return self

    def __deepcopy__(self, memo: object) -> Self:
        """Return the handle itself, because handles are compared by identity."""
        return self

    @override
    def __reduce__(self) -> Never:
        """Raise TypeError, because the contents belong to one process."""
        raise TypeError(
            f"cannot pickle {self.describe()}: its contents belong to the system that runs "
            "the program; create it inside the program, or share the data through an actor"
        )


class WaitQueue(Generic[W, X]):
    """Waiters `W` in order of arrival, each with what it asks for, `X`.

    Joining, leaving and serving take constant time, whatever the length.
    """

    # An OrderedDict, because a plain dict that loses its first key again and again
    # looks through all the lost ones each time.
    __slots__ = ("_waiters",)

    def __init__(self) -> None:
        self._waiters: OrderedDict[W, X] = OrderedDict()

    def __len__(self) -> int:
        """Count the waiters."""
        return len(self._waiters)

    def __iter__(self) -> Iterator[W]:
        """Go through the waiters, the first first."""
        return iter(self._waiters)

    def append(self, waiter: W, wanted: X) -> None:
        """Join at the end.

        Args:
            waiter: Who waits; hashable.
        """
        self._waiters[waiter] = wanted

    def first_wanted(self) -> X:
        """Return what the first waiter asks for; there must be one."""
        return self._waiters[next(iter(self._waiters))]

    def pop(self) -> tuple[W, X]:
        """Take the first waiter out; there must be one."""
        return self._waiters.popitem(last=False)

    def leave(self, waiter: W) -> bool:
        """Take a waiter out, wherever it stands."""
        if waiter not in self._waiters:
            return False
        del self._waiters[waiter]
        return True
