"""`CoordinationHandle`, the base class of queues, semaphores and deferreds.

A handle holds no contents. Each interpreter keeps these in an object of the handle's rules. The
rules keep the waiting programs in an `OrderedDict`, each with what it asks for. A plain dict would
be slow: to find its first key, it skips all the keys that were removed before.
"""

from __future__ import annotations

from typing import Any, ClassVar, Never, Self

from typing_extensions import TypeVar, override

from effactor._internal.quoting import quoted

W = TypeVar("W")  # what an interpreter puts into a waiting line


class CoordinationHandle:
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
