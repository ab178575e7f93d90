"""`Model`: the correct behaviour of an object, without concurrency.

It is a sequential specification: an initial state, and a function from a state and an operation to
the next state and the result. States must be hashable and immutable.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable
from typing import Any, ClassVar, Final, Generic, Self, cast, final

from typing_extensions import TypeVar, override

from effactor._arguments import check_callable
from effactor._quoting import quoted

S = TypeVar("S", bound=Hashable, default=Any)

# Operations and results are `Any`, so that users can annotate their functions with their own types.
Apply = Callable[[S, Any], tuple[S, Any] | None]
Outcomes = Callable[[S, Any], Iterable[tuple[S, Any]]]
Partition = Callable[[Any], Hashable]
ReadOnly = Callable[[Any, Any], bool]


@final
class Model(Generic[S]):
    """A sequential specification.

    Attributes:
        name: The name in reports.
        initial: The state before the first operation.
        outcomes: A function from a state and an operation to all allowed next states, each with its
            result. If there are none, the operation cannot take place in that state.
        partition: A function from an operation to the key of its part, if the object consists of
            independent parts that all start in `initial`; else None.
        read_only: A function of an operation and its result. It returns True if the operation never
            changes the state, which makes the search faster. None if this is unknown.
    """

    __slots__ = ("initial", "name", "outcomes", "partition", "read_only")

    def __init__(
        self,
        initial: S,
        apply: Apply[S],
        *,
        name: str = "",
        partition: Partition | None = None,
        read_only: ReadOnly | None = None,
    ) -> None:
        """Create a model whose operations have exactly one allowed result.

        Args:
            initial: The state before the first operation, hashable.
            apply: Called with a state and an operation; returns the next state and the result, or
                None if the operation cannot take place in that state.
            name: The name in reports; empty for the name of *apply*.
            partition: See the attribute.
            read_only: See the attribute.

        Raises:
            TypeError: If *initial* is not hashable, or another argument is not a function.
        """
        check_hashable("Model", "initial", initial)
        check_callable("Model", "apply", apply, "a function of a state and an operation")
        check_callable("Model", "partition", partition, "a function of an operation", optional=True)
        expected = "a function of an operation and a result"
        check_callable("Model", "read_only", read_only, expected, optional=True)

        def outcomes(state: S, operation: object) -> Iterable[tuple[S, object]]:
            outcome = apply(state, operation)
            return () if outcome is None else (outcome,)

        self.initial: S = initial
        self.outcomes: Outcomes[S] = outcomes
        self.name: str = name or getattr(apply, "__name__", "model")
        self.partition: Partition | None = partition
        self.read_only: ReadOnly | None = read_only

    @classmethod
    def of_outcomes(
        cls,
        initial: S,
        outcomes: Outcomes[S],
        *,
        name: str = "",
        partition: Partition | None = None,
        read_only: ReadOnly | None = None,
    ) -> Self:
        """Create a model whose operations may have several allowed results.

        Args:
            initial: The state before the first operation, hashable.
            outcomes: Called with a state and an operation; returns all allowed next states, each
                with its result.
            name: The name in reports; empty for the name of *outcomes*.
            partition: See the attribute.
            read_only: See the attribute.

        Returns:
            The model.

        Raises:
            TypeError: If *initial* is not hashable, or another argument is not a function.
        """
        # The constructor only checks this function and reads its name. It is never called as
        # `apply`, because `model.outcomes` is replaced.
        apply = cast("Apply[S]", outcomes)
        model = cls(initial, apply, name=name, partition=partition, read_only=read_only)
        model.outcomes = outcomes
        return model

    @override
    def __repr__(self) -> str:
        return f"<model {self.name}, initially {quoted(self.initial)}>"


class _Anything:
    """A result that equals every other result, such as the result of a write."""

    __slots__ = ()

    @override
    def __eq__(self, other: object) -> bool:
        return True

    __hash__: ClassVar[None]  # type: ignore[assignment]  # pyright: ignore[reportIncompatibleMethodOverride]

    @override
    def __repr__(self) -> str:
        return "anything"


ANYTHING: Final = _Anything()
"""A result for operations whose result does not matter."""


class IfTold:
    """An optional result: equal to its value and to None.

    For example, some sets return whether they already contained the value, others return None.
    """

    __slots__ = ("value",)

    def __init__(self, value: object) -> None:
        self.value: object = value

    @override
    def __eq__(self, other: object) -> bool:
        return other is None or other == self.value

    __hash__: ClassVar[None]  # type: ignore[assignment]  # pyright: ignore[reportIncompatibleMethodOverride]

    @override
    def __repr__(self) -> str:
        return quoted(self.value)


def check_hashable(where: str, what: str, value: object) -> None:
    """Check that a value is hashable."""
    try:
        hash(value)
    except TypeError:
        raise TypeError(
            f"{where}: {what} must be hashable, got {quoted(value)}; "
            "use a tuple for a list, a frozenset for a set, a frozen dataclass for an object"
        ) from None
