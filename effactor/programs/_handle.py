"""`handle`: install handlers for the effects of a program."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Never, overload

from typing_extensions import TypeIs, TypeVar

import effactor.programs._structure as structure
from effactor._quoting import quoted
from effactor.programs._effects import Handler, Handling, Shared, effect_class, is_effect_class
from effactor.programs._typevars import E1, E2, E3, E4, E5, F1, F2, F3, F4, F5, E, F, R

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.programs._effects import Answerable, Entry

G = TypeVar("G")
G1 = TypeVar("G1")
G2 = TypeVar("G2")
G3 = TypeVar("G3")
G4 = TypeVar("G4")
G5 = TypeVar("G5")


# There are four overloads for two to five handlers, for the reasons that `race` gives. Six and
# more are an `Entry` each: pyright unites their effects, and mypy takes a common base, which may be
# all effects. mypy needs the last overload where the result is to handle fewer effects than these.
# pyright: reportInvalidTypeVarUse=false
@overload
def handle(effect: type[Answerable[F, R]], /) -> Handler[F, R]: ...
@overload
def handle(entry: Handling[F1, E1, G1], /) -> Handling[F1, E1, G1]: ...
@overload
def handle(
    a: Handling[F1],
    b: Handling[F2],
    c: Handling[F3] = ...,
    d: Handling[F4] = ...,
    e: Handling[F5] = ...,
    /,
) -> Handling[F1 | F2 | F3 | F4 | F5]: ...
@overload
def handle(  # type: ignore[overload-overlap]
    a: Handling[F1, E1],
    b: Handling[F2, E2],
    c: Handling[F3, E3] = ...,
    d: Handling[F4, E4] = ...,
    e: Handling[F5, E5] = ...,
    /,
) -> Handling[F1 | F2 | F3 | F4 | F5, E1 | E2 | E3 | E4 | E5]: ...
@overload
def handle(
    a: Handling[F1, Never, G1],
    b: Handling[F2, Never, G2],
    c: Handling[F3, Never, G3] = ...,
    d: Handling[F4, Never, G4] = ...,
    e: Handling[F5, Never, G5] = ...,
    /,
) -> Handling[F1 | F2 | F3 | F4 | F5, Never, G1 | G2 | G3 | G4 | G5]: ...
@overload
def handle(
    a: Handling[F1, E1, G1],
    b: Handling[F2, E2, G2],
    c: Handling[F3, E3, G3] = ...,
    d: Handling[F4, E4, G4] = ...,
    e: Handling[F5, E5, G5] = ...,
    /,
) -> Handling[F1 | F2 | F3 | F4 | F5, E1 | E2 | E3 | E4 | E5, G1 | G2 | G3 | G4 | G5]: ...
@overload
def handle(entry: Entry[F, E, G], /, *entries: Entry[F, E, G]) -> Handling[F, E, G]: ...
@overload
def handle(entry: Handling[Any, E, G], /, *entries: Handling[Any, E, G]) -> Handling[Any, E, G]: ...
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
    outer handlers then get the operation, and at last the interpreter.

    With six or more handlers, mypy may miss an unhandled effect. To avoid this, use groups, which
    are also one level: `handle(handle(a, b, c), handle(d, e, f))`.

    Args:
        entries: A subclass of `Effect` or `Operation`, which includes its own subclasses; or
            handlers from `on(Effect)(function)` or `provide(service)`.

    Returns:
        For a class, a function that takes the handler function and returns a handler. For several
        handlers, one combined handler. Call the handler with the program. If two or more other
        effects remain, mypy infers their common base class. To keep the exact types, annotate the
        result: `rest: Program[int, Never, Llm | Log] = ...`.

    Raises:
        TypeError: If an entry has a wrong type, or an earlier entry handles all its effects.
    """
    if len(entries) == 1 and not (_is_handling(entries[0]) or _is_unfinished(entries[0])):
        one: Handler[Any, Any] = Handler("handle", effect_class("handle", entries[0]))
        return one
    if not entries:
        raise TypeError(
            "handle: expected at least one effect, as in handle(Sql)(function)(program) or "
            "handle(on(Sql)(function), on(Llm)(function))(program)"
        )
    table: dict[type[Any], Callable[[Any], Any]] = {}
    for number, entry in enumerate(entries, start=1):
        for effect, function in _entry(number, entry).table:
            table[effect] = _function_beside(table, effect, function)
    level: Handling[Any, Any, Any] = Handling(tuple(table.items()))
    return level


def _is_handling(value: object) -> TypeIs[Handling[Any, Any, Any]]:
    """Return whether *value* is a handler, as `on(Sql)(function)` makes it."""
    return isinstance(value, Handling)


def _is_unfinished(value: object) -> TypeIs[Handler[Any, Any]]:
    """Return whether *value* is a handler that has no function yet: `on(Sql)`."""
    return isinstance(value, Handler)


def _entry(number: int, entry: Any) -> Handling[Any, Any, Any]:
    """Return an entry of `handle` that is a handler."""
    if _is_handling(entry):
        return entry
    if _is_unfinished(entry):
        name = entry.effect.__name__
        msg = f"handle: entry {number}, for {name}, has no function: write on({name})(function)"
    elif is_effect_class(entry):
        name = entry.__name__
        msg = (
            f"handle: entry {number} is the class {name}: with several entries write "
            f"handle(on({name})(function), ...)(program)"
        )
    elif structure.is_program(entry):
        msg = (
            f"handle: entry {number} is a program, but expected a handler: "
            "write handle(on(Sql)(function), ...)(program)"
        )
    else:
        msg = f"handle: entry {number} must be on(Effect)(function), got {quoted(entry)}"
    raise TypeError(msg)


def _function_beside(
    table: dict[type[Any], Callable[[Any], Any]], effect: type[Any], function: Callable[[Any], Any]
) -> Callable[[Any], Any]:
    """Return the function for *effect* in a level that has *table* already."""
    for known, other in table.items():
        if not issubclass(effect, known):
            continue
        if isinstance(other, Shared) and type(other) is type(function):
            return other.joined(function)
        name = effect.__name__
        if effect is known:
            raise TypeError(f"handle: {name} has two handlers; remove one, or nest two handle(...)")
        raise TypeError(
            f"handle: on({name}) would never be called, because on({known.__name__}) before it "
            f"handles all {name} effects: put on({name}) first"
        )
    return function
