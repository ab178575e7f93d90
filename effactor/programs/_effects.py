"""`Effect` and `perform`, and the handlers of effects: `handle`, `on` and `Handling`.

An effect declares the type of its result: performing a `class Sql(Effect[list[str]])` returns a
list of strings. The third type parameter of `Program` lists the effects that still need a handler.
"""

import inspect
from collections.abc import Callable
from typing import Any, Generic, Never, Protocol, Self, TypeIs, TypeVar, overload, override

import effactor.programs._structure as structure
from effactor._internal.quoting import class_of, outlined, quoted
from effactor._internal.type_aliases import unaliased
from effactor._internal.typevars import E_co, F, R
from effactor.programs._operation import Operation
from effactor.programs._program import Handle, Program
from effactor.programs._spelling import Spelling, expression, spelled

F_co = TypeVar("F_co", covariant=True)
R_co = TypeVar("R_co", covariant=True)
F_contra = TypeVar("F_contra", contravariant=True)
G_co = TypeVar("G_co", covariant=True, default=Never)


class Effect(Generic[R]):  # noqa: UP046
    """Base class of user-defined effects. `R` is the type of the result."""

    __slots__ = ()

    def __effect__(self) -> tuple[Self, R]:
        """Expose the effect's own type and its result type to type checkers. Never called."""
        raise NotImplementedError

    def __answer__(self, answer: R) -> None:
        """Make type checkers require exactly `R` as a handler's result. It is never called."""
        raise NotImplementedError

    def __unhandled__(self) -> str:
        """Return the text of `UnhandledEffect` for this effect."""
        name = type(self).__name__
        return f"no handler for {outlined(self)}: wrap the program in handle({name})(function)"


class Performable[F, R](Protocol):
    """Lets type checkers infer an effect's class and result type in `perform`."""

    def __effect__(self) -> tuple[F, R]: ...


class Answerable[F, R](Protocol):
    """Lets type checkers require that a handler returns exactly its effect's result type."""

    def __effect__(self) -> tuple[F, R]: ...

    def __answer__(self, answer: R) -> None: ...


@structure.slotted
class Perform(Program[R_co, Never, F_co]):
    """Perform one of the user's effects."""

    effect: Any

    @override
    def __effactor_spelling__(self) -> Spelling:
        # Imported here to avoid a cycle: services are built from effects.
        from effactor.programs._services import Needs, service

        if class_of(self.effect) is Needs:
            return spelled(service, self.effect.service)
        return spelled(perform, self.effect)


@overload
def perform[R, E](effect: Operation[R, E]) -> Program[R, E]: ...  # type: ignore[overload-overlap]  # pyright: ignore[reportOverlappingOverload]
@overload
def perform[F, R](effect: Performable[F, R]) -> Program[R, Never, F]: ...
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
            f"{outlined(effect)}{hint}"
        )
    return Perform(effect)


Table = tuple[tuple[type[Any], Callable[[Any], Any]], ...]


class PartialHandler(structure.FunctionValue):
    """A handler function that handles only some instances of its effect class.

    For example, each `provide` handles the requests for one service. So a `handle` call may have
    several partial handlers for the same class, and combines them.
    """

    __slots__ = ()

    def __call__(self, effect: Any) -> Any:
        """Return the result of the effect."""
        raise NotImplementedError

    def combined_with(self, other: Any) -> PartialHandler:
        """Return a handler that tries this handler first, and then *other*."""
        raise NotImplementedError

    def spelled_entries(self) -> list[Spelling]:
        """Return the arguments of `handle` that build this handler."""
        raise NotImplementedError


class HandlerEntry[F, E = Never, G = Never](Protocol):
    """The parameter type of `handle` when it is called with six or more handlers.

    It is covariant in the effects, so that type checkers infer the union of all handled effects.
    """

    def __handling__(self) -> tuple[F, E, G]: ...


@structure.slotted
class Handling(structure.FunctionValue, Generic[F_contra, E_co, G_co]):  # noqa: UP046
    """A handler of the effects `F`. Call it with a program to install it.

    Programs of the handler may fail with `E` and perform effects `G`. `handle`, `on` and `provide`
    create handlers.
    """

    _table: Table

    def __handling__(self) -> tuple[F_contra, E_co, G_co]:
        """Carry the types for type checkers. It is never called."""
        raise NotImplementedError

    @overload
    def __call__[A, E](self, program: Program[A, E, F_contra]) -> Program[A, E | E_co, G_co]: ...
    @overload
    def __call__[A, E, F3](
        self, program: Program[A, E, F_contra | F3]
    ) -> Program[A, E | E_co, G_co | F3]: ...
    def __call__(self, program: Program[Any, Any, Any]) -> Program[Any, Any, Any]:
        """Install the handler around *program*.

        Args:
            program: Any program.

        Returns:
            The program with the handler installed.
        """
        return Handle(structure.require_program("handle", "program", program), self._table)

    @override
    def __repr__(self) -> str:
        return expression(self)

    def __effactor_spelling__(self) -> Spelling:
        """Return the call that builds these handlers."""
        entries: list[Spelling] = []
        for effect, function in self._table:
            if isinstance(function, PartialHandler):
                entries += function.spelled_entries()
            else:
                builder = handle if len(self._table) == 1 else on
                entries.append(spelled(builder, effect).called_with(function))
        return entries[0] if len(entries) == 1 else spelled(handle, *entries)


@structure.slotted
class HandlerBuilder(Generic[F, R]):  # noqa: UP046
    """The callable that `handle(Effect)` and `on(Effect)` return. It takes the handler function."""

    _where: str
    _effect: type[Any]

    # These overloads overlap, because the result type `R` could itself be a program. Type checkers
    # use the first match.
    @overload
    def __call__[E2, F2](  # type: ignore[overload-overlap]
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
        _check_function(self._where, self._effect, function)
        return Handling(((self._effect, function),))


def _check_function(where: str, effect: type[Any], function: Any) -> None:
    """Check that *function* can be a handler of *effect*."""
    name = effect.__name__
    if structure.is_program(function) or not callable(function):
        raise TypeError(
            f"{where}: function must take a {name} and return its result, got {quoted(function)}"
        )
    # A callable object is asynchronous if its method `__call__` is.
    called = function if inspect.isroutine(function) else function.__call__
    if inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(called):
        function_name = structure.function_name(function)
        raise TypeError(
            f"{where}: the function for {name} must be a plain function, got a coroutine "
            f"function: write lambda effect: free_call({function_name}, effect)"
        )
    if issubclass(effect, Operation) and inspect.isgeneratorfunction(function):
        function_name = structure.function_name(function)
        raise TypeError(
            f"{where}: the function for {name} must return a result or a Program, got the "
            f"generator function {function_name}: decorate it with @program"
        )


def is_effect_class(value: object) -> TypeIs[type[Effect[Any] | Operation[Any, Any]]]:
    """Return whether *value* is a subclass of `Effect` or `Operation`."""
    return isinstance(value, type) and issubclass(value, (Effect, Operation))


def effect_class(where: str, effect: object) -> type[Any]:
    """Check that *effect* is a subclass of `Effect` or `Operation`, and return it."""
    effect = unaliased(effect)
    if not is_effect_class(effect):
        hint = ""
        if inspect.isfunction(effect):
            hint = " (use a class, such as Ask for free_ask)"
        elif isinstance(effect, Effect | Operation):
            hint = " (use its class)"
        raise TypeError(
            f"{where}: effect must be a subclass of Effect or Operation, got {quoted(effect)}{hint}"
        )
    return effect


def on[F, R](effect: type[Answerable[F, R]]) -> HandlerBuilder[F, R]:
    """Create a handler for `handle`, as in `handle(on(Sql)(f), ...)(program)`.

    Args:
        effect: A subclass of `Effect`, or a class of operations such as `Ask`. The handler also
            handles its subclasses.

    Returns:
        A function that takes the handler function and returns the handler.

    Raises:
        TypeError: If *effect* is not a class of effects or operations.
    """
    return HandlerBuilder("on", effect_class("on", effect))


# For two to five handlers, `handle` has four overloads each: with and without failures, and with
# and without effects. Otherwise pyright would infer Unknown for `Never | Never`. We can merge the
# overloads once it infers `Never`:
# https://github.com/microsoft/pyright/blob/93a6550b2acc61d930edf54ad4621638cdc70777/packages/pyright-internal/src/analyzer/typeUtils.ts#L3607
#
# Six or more handlers are passed as `*entries`. pyright then infers the union of their effects.
# mypy infers a common base class instead, so it may think that every effect is handled. mypy also
# needs the last overload if the result is annotated with fewer effects. That overload can be
# removed once mypy infers unions:
# https://github.com/python/mypy/issues/12056
#
# The last two overloads take at least two handlers. Otherwise mypy would accept a single handler
# through them, even if the result is annotated with further effects.
# pyright: reportInvalidTypeVarUse=false
@overload
def handle[F, R](effect: type[Answerable[F, R]], /) -> HandlerBuilder[F, R]: ...
@overload
def handle[F1, E1, G1](entry: Handling[F1, E1, G1], /) -> Handling[F1, E1, G1]: ...
@overload
def handle[F1, F2, F3, F4, F5](
    a: Handling[F1],
    b: Handling[F2],
    c: Handling[F3] = ...,
    d: Handling[F4] = ...,
    e: Handling[F5] = ...,
    /,
) -> Handling[F1 | F2 | F3 | F4 | F5]: ...
@overload
def handle[F1, E1, F2, E2, F3, E3, F4, E4, F5, E5](  # type: ignore[overload-overlap]
    a: Handling[F1, E1],
    b: Handling[F2, E2],
    c: Handling[F3, E3] = ...,
    d: Handling[F4, E4] = ...,
    e: Handling[F5, E5] = ...,
    /,
) -> Handling[F1 | F2 | F3 | F4 | F5, E1 | E2 | E3 | E4 | E5]: ...
@overload
def handle[F1, G1, F2, G2, F3, G3, F4, G4, F5, G5](
    a: Handling[F1, Never, G1],
    b: Handling[F2, Never, G2],
    c: Handling[F3, Never, G3] = ...,
    d: Handling[F4, Never, G4] = ...,
    e: Handling[F5, Never, G5] = ...,
    /,
) -> Handling[F1 | F2 | F3 | F4 | F5, Never, G1 | G2 | G3 | G4 | G5]: ...
@overload
def handle[F1, E1, G1, F2, E2, G2, F3, E3, G3, F4, E4, G4, F5, E5, G5](
    a: Handling[F1, E1, G1],
    b: Handling[F2, E2, G2],
    c: Handling[F3, E3, G3] = ...,
    d: Handling[F4, E4, G4] = ...,
    e: Handling[F5, E5, G5] = ...,
    /,
) -> Handling[F1 | F2 | F3 | F4 | F5, E1 | E2 | E3 | E4 | E5, G1 | G2 | G3 | G4 | G5]: ...
@overload
def handle[F, E, G](
    a: HandlerEntry[F, E, G], b: HandlerEntry[F, E, G], /, *entries: HandlerEntry[F, E, G]
) -> Handling[F, E, G]: ...
@overload
def handle[E, G](
    a: Handling[Any, E, G], b: Handling[Any, E, G], /, *entries: Handling[Any, E, G]
) -> Handling[Any, E, G]: ...
def handle(*entries: Any) -> Any:
    """Install a handler for effects of a program: `handle(Sql)(function)(program)`.

    The handler function gets the effect and returns the result, or a program that returns the
    result. It cannot be `async def`; return `free_call(function, effect)` instead. An exception of
    the handler function is a defect of `perform`.

    `handle(on(Sql)(f), on(Llm)(g), ...)(program)` installs several handlers at one level. If a
    handler's program performs effects, only outer handlers handle them, not handlers of the same
    level. So a handler can pass on an effect with `perform(effect)`.

    `handle(Ask)(function)(program)` does the same for a built-in operation, and `handle(Operation)`
    for all those that `Operation` describes.

    An operation is a program, so the function can return it, or a program that contains it. The
    outer handlers then get the operation, and finally the interpreter. `scoped` ends its actors
    with the operations `Stop` and `Join`, so a handler that gets those must let them run.

    With six or more handlers, mypy may miss an unhandled effect. To avoid this, use groups, which
    are also one level: `handle(handle(a, b, c), handle(d, e, f))`.

    Args:
        entries: A subclass of `Effect` or `Operation`, which includes its own subclasses; or
            handlers from `on(Effect)(function)` or `provide(service)`.

    Returns:
        For a class, a function that takes the handler function and returns a handler. For several
        handlers, one combined handler. Call the handler with the program. If an effect is handled
        by its base class and two or more other effects remain, mypy infers their common base class.
        To keep the exact types, annotate the result: `rest: Program[int, Never, Llm | Log] = ...`.

    Raises:
        TypeError: If an entry has a wrong type, or an earlier entry handles all its effects.
    """
    if len(entries) == 1 and not (_is_handling(entries[0]) or _is_unfinished(entries[0])):
        builder: HandlerBuilder[Any, Any] = HandlerBuilder(
            "handle", effect_class("handle", entries[0])
        )
        return builder
    if not entries:
        raise TypeError(
            "handle: expected at least one effect, as in handle(Sql)(function)(program) or "
            "handle(on(Sql)(function), on(Llm)(function))(program)"
        )
    table: dict[type[Any], Callable[[Any], Any]] = {}
    for number, entry in enumerate(entries, start=1):
        for effect, function in _checked_entry(number, entry)._table:
            table[effect] = _function_to_store(table, effect, function)
    level: Handling[Any, Any, Any] = Handling(tuple(table.items()))
    return level


def _is_handling(value: object) -> TypeIs[Handling[Any, Any, Any]]:
    """Return whether *value* is a complete handler, such as `on(Sql)(function)`."""
    return isinstance(value, Handling)


def _is_unfinished(value: object) -> TypeIs[HandlerBuilder[Any, Any]]:
    """Return whether *value* is a bare `on(SomeEffect)` that still lacks its function."""
    return isinstance(value, HandlerBuilder)


def _checked_entry(number: int, entry: object) -> Handling[Any, Any, Any]:
    """Check that an argument of `handle` is a handler, and return it.

    *number* is the argument's position, for the error message.
    """
    if _is_handling(entry):
        return entry
    what = f"handle: entry {number}"
    if _is_unfinished(entry):
        name = entry._effect.__name__
        raise TypeError(f"{what}, for {name}, has no function: write on({name})(function)")
    if is_effect_class(entry):
        way_out = f"with several entries write handle(on({entry.__name__})(function), ...)(program)"
        raise TypeError(f"{what} is the class {entry.__name__}: {way_out}")
    if structure.is_program(entry):
        way_out = "write handle(on(Sql)(function), ...)(program)"
        raise TypeError(f"{what} is a program, but expected a handler: {way_out}")
    raise TypeError(f"{what} must be on(Effect)(function), got {quoted(entry)}")


def _function_to_store(
    table: dict[type[Any], Callable[[Any], Any]], effect: type[Any], function: Callable[[Any], Any]
) -> Callable[[Any], Any]:
    """Return the handler function to store for the class *effect* in *table*.

    Raise `TypeError` if *function* would never be called, because an earlier handler in *table*
    already covers that class.
    """
    for earlier_effect, earlier in table.items():
        if not issubclass(effect, earlier_effect):
            continue
        if isinstance(earlier, PartialHandler) and type(earlier) is type(function):
            return earlier.combined_with(function)
        name = effect.__name__
        if effect is earlier_effect:
            raise TypeError(f"handle: {name} has two handlers; remove one, or nest two handle(...)")
        raise TypeError(
            f"handle: on({name}) would never be called, because on({earlier_effect.__name__}) "
            f"before it handles all {name} effects: put on({name}) first"
        )
    return function
