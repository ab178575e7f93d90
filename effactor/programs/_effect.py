"""`Effect` and `perform`: effects that users define and handlers implement.

An effect declares the type of its result: performing a `class Sql(Effect[list[str]])` returns a
list of strings. The third type parameter of `Program` lists the effects that still need a handler.
"""

from __future__ import annotations

from typing import Any, Generic, Never, Protocol, Self, overload

from typing_extensions import TypeVar

from effactor._quoting import quoted
from effactor.programs._operation import Operation
from effactor.programs._program import Program

E = TypeVar("E")
F = TypeVar("F")
F_co = TypeVar("F_co", covariant=True)
R = TypeVar("R")
R_co = TypeVar("R_co", covariant=True)


class Effect(Generic[R]):
    """Base class of user-defined effects. `R` is the type of the result."""

    __slots__ = ()

    def __effect__(self) -> tuple[Self, R]:
        """Carry the types for type checkers. It is never called."""
        raise NotImplementedError

    def __answer__(self, answer: R) -> None:
        """Make `R` invariant for handlers; never called."""
        raise NotImplementedError

    def __unhandled__(self) -> str:
        """Return the text of `UnhandledEffect` for this effect."""
        name = type(self).__name__
        return f"no handler for {quoted(self)}: wrap the program in handle({name})(function)"


class Performable(Protocol[F_co, R_co]):
    """The type of an effect, as `perform` accepts it."""

    def __effect__(self) -> tuple[F_co, R_co]:
        """Carry the types for type checkers."""
        ...


class Answerable(Protocol[F_co, R]):
    """The type of an effect, as `handle` accepts it: with the exact type of the answer."""

    def __effect__(self) -> tuple[F_co, R]:
        """Carry the types for type checkers."""
        ...

    def __answer__(self, answer: R) -> None:
        """Carry the types for type checkers."""
        ...


class Perform(Program[R_co, Never, F_co]):
    """Perform one of the user's effects."""

    __slots__ = ("effect",)

    def __init__(self, effect: Any) -> None:
        self.effect: Any = effect


@overload
def perform(effect: Operation[R, E]) -> Program[R, E]: ...  # type: ignore[overload-overlap]  # pyright: ignore[reportOverlappingOverload]
@overload
def perform(effect: Performable[F, R]) -> Program[R, Never, F]: ...
def perform(effect: object) -> Program[Any, Any, Any]:
    """Perform one of your own effects, or an operation.

    Args:
        effect: An instance of a subclass of `Effect`; or an operation, such as an `Ask`.

    Returns:
        A program that returns the result of the effect's handler. An operation is a program
        already, and is returned as it is.
    """
    if not isinstance(effect, Effect):
        if isinstance(effect, Operation):
            return effect  # pyright: ignore[reportUnknownVariableType]
        hint = " (create an instance of it)" if isinstance(effect, type) else ""
        raise TypeError(
            "perform: effect must be an instance of an Effect or Operation, got "
            f"{quoted(effect)}{hint}"
        )
    return Perform(effect)
