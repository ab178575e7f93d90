"""`Effect` and `perform`, and the handlers of effects as values: `on` and `Handling`.

An effect declares the type of its result: performing a `class Sql(Effect[list[str]])` returns a
list of strings. The third type parameter of `Program` lists the effects that still need a handler.
"""

from __future__ import annotations

import inspect
from typing import TYPE_CHECKING, Any, Generic, Never, Protocol, Self, overload

from typing_extensions import TypeIs, TypeVar

import effactor.programs._structure as structure
from effactor._quoting import quoted
from effactor.programs._operation import Operation
from effactor.programs._program import Handle, Program
from effactor.programs._typevars import E2, F2, F3, A, E, E_co, F, R

if TYPE_CHECKING:
    from collections.abc import Callable

F_co = TypeVar("F_co", covariant=True)
R_co = TypeVar("R_co", covariant=True)
F_contra = TypeVar("F_contra", contravariant=True)
G_co = TypeVar("G_co", covariant=True, default=Never)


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


@structure.slotted
class Perform(Program[R_co, Never, F_co]):
    """Perform one of the user's effects."""

    effect: Any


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


Table = tuple[tuple[type[Any], "Callable[[Any], Any]"], ...]


class Shared(structure.FunctionValue):
    """A handler function that handles only some effects of its class.

    So one `handle` may have several of them, which are combined.
    """

    __slots__ = ()

    def __call__(self, effect: Any) -> Any:
        """Return the result of the effect."""
        raise NotImplementedError

    def joined(self, other: Any) -> Shared:
        """Combine two functions."""
        raise NotImplementedError


class Entry(Protocol[F_co, E_co, G_co]):
    """The type by which `handle` takes each of six handlers or more.

    It is covariant in the effects, so that type checkers unite those of all handlers.
    """

    def __handling__(self) -> tuple[F_co, E_co, G_co]:
        """Carry the types for type checkers."""
        ...


@structure.slotted
class Handling(structure.FunctionValue, Generic[F_contra, E_co, G_co]):
    """A handler of the effects `F`. Call it with a program to install it.

    Programs of the handler may fail with `E` and perform effects `G`. `handle`, `on` and `provide`
    create handlers.
    """

    table: Table

    def __handling__(self) -> tuple[F_contra, E_co, G_co]:
        """Carry the types for type checkers. It is never called."""
        raise NotImplementedError

    @overload
    def __call__(self, program: Program[A, E, F_contra]) -> Program[A, E | E_co, G_co]: ...
    @overload
    def __call__(
        self, program: Program[A, E, F_contra | F3]
    ) -> Program[A, E | E_co, G_co | F3]: ...
    def __call__(self, program: Program[Any, Any, Any]) -> Program[Any, Any, Any]:
        """Install the handler around *program*.

        Args:
            program: Any program.

        Returns:
            The program with the handler installed.
        """
        return Handle(structure.a_program("handle", "program", program), self.table)


@structure.slotted
class Handler(Generic[F, R]):
    """The middle step of `handle(Effect)(function)(program)` and of `on(Effect)(function)`."""

    where: str
    effect: type[Any]

    # An answer might be a program too: the overloads overlap, and the first wins.
    @overload
    def __call__(  # type: ignore[overload-overlap]
        self, function: Callable[[F], Program[R, E2, F2]]
    ) -> Handling[F, E2, F2]: ...
    @overload
    def __call__(self, function: Callable[[F], R]) -> Handling[F]: ...
    def __call__(self, function: Callable[[Any], Any]) -> Handling[Any, Any, Any]:
        """Create the handler from its function.

        Args:
            function: Takes the effect; returns the result, or a program that returns the result.

        Returns:
            The handler.

        Raises:
            TypeError: If *function* cannot be called, or is asynchronous.
        """
        return Handling(((self.effect, _answering(self.where, self.effect, function)),))


def _answering(where: str, effect: type[Any], function: Any) -> Callable[[Any], Any]:
    """Return *function* if it can be a handler of *effect*."""
    name = effect.__name__
    if structure.is_program(function) or not callable(function):
        raise TypeError(
            f"{where}: function must take a {name} and return its result, got {quoted(function)}"
        )
    called = function if inspect.isroutine(function) else getattr(function, "__call__", None)  # noqa: B004 - its kind is asked for, not whether it is there
    if inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(called):
        own = structure.function_name(function)
        raise TypeError(
            f"{where}: the function for {name} must be a plain function, got a coroutine "
            f"function: write lambda effect: free_call({own}, effect)"
        )
    if issubclass(effect, Operation) and inspect.isgeneratorfunction(function):
        own = structure.function_name(function)
        raise TypeError(
            f"{where}: the function for {name} must return a result or a Program, got the "
            f"generator function {own}: decorate it with @program"
        )
    answering: Callable[[Any], Any] = function
    return answering


def is_effect_class(value: object) -> TypeIs[type[Effect[Any] | Operation[Any, Any]]]:
    """Return whether *value* is a class of effects or operations."""
    return isinstance(value, type) and issubclass(value, (Effect, Operation))


def effect_class(where: str, effect: Any) -> type[Any]:
    """Return *effect* if it is a class of effects."""
    if not is_effect_class(effect):
        hint = " (use a class, such as Ask for free_ask)" if inspect.isfunction(effect) else ""
        if isinstance(effect, Effect | Operation):
            hint = " (use its class)"
        raise TypeError(
            f"{where}: effect must be a subclass of Effect or Operation, got {quoted(effect)}{hint}"
        )
    return effect


def on(effect: type[Answerable[F, R]]) -> Handler[F, R]:
    """Create a handler for `handle`, as in `handle(on(Sql)(f), ...)(program)`.

    Args:
        effect: A subclass of `Effect`, or a class of operations such as `Ask`. The handler also
            handles its subclasses.

    Returns:
        A function that takes the handler function and returns the handler.

    Raises:
        TypeError: If *effect* is not a class of effects or operations.
    """
    return Handler("on", effect_class("on", effect))
