"""`CoordinationHandle`, the base class of queues, semaphores and deferreds.

A handle has no mutable state. Each interpreter keeps its own state object for the handle, such as a
`QueueState`. That object keeps the waiting programs and their requests in an `OrderedDict`. A plain
dict would be slow, because finding its first key means skipping all previously removed keys.
"""

from typing import Any, ClassVar, Never, Self, override

from effactor._internal.quoting import quoted


class CoordinationHandle:
    """Base class of queues, deferreds and semaphores. Handles are compared by identity.

    Attributes:
        name: A name for errors and traces, or None.
    """

    __slots__ = ("__weakref__", "name")

    _KIND: ClassVar[str]

    def __init__(self, name: str | None) -> None:
        if name is not None and (not isinstance(name, str) or not name):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise ValueError(
                f"{type(self).__name__}: name must be a non-empty string, got {quoted(name)}"
            )
        self.name: str | None = name

    def _empty_contents(self) -> Any:
        """Create the initial state that an interpreter keeps for this handle."""
        raise NotImplementedError

    def _describe(self) -> str:
        """Return a description such as `queue 'jobs'`, or `a queue` if the handle has no name."""
        return f"a {self._KIND}" if self.name is None else f"{self._KIND} {self.name!r}"

    def __copy__(self) -> Self:
        """Return the handle itself, because handles are compared by identity."""
        return self

    def __deepcopy__(self, memo: object) -> Self:
        """Return the handle itself, because handles are compared by identity."""
        return self

    @override
    def __reduce__(self) -> Never:
        """Refuse pickling: the handle's state exists only in this process's interpreter."""
        raise TypeError(
            f"cannot pickle {self._describe()}: its contents belong to the system that runs "
            "the program; create it inside the program, or share the data through an actor"
        )
