"""`catch`: recover from failures of the given classes."""

from collections.abc import Callable
from typing import Any, Generic, overload

import effactor.programs._structure as structure
from effactor._internal.quoting import quoted
from effactor._internal.type_aliases import unaliased
from effactor._internal.typevars import E2, F2, B, E
from effactor.programs._program import Catch, Program


@structure.slotted
class Recovering(Generic[E, B, E2, F2]):  # noqa: UP046
    """The callable that `catch(Error)(handler)` returns. It takes the program."""

    classes: tuple[type[Any], ...]
    handler: Callable[[E], Program[B, E2, F2]]

    @overload
    def __call__[A, F](self, program: Program[A, E, F]) -> Program[A | B, E2, F | F2]: ...
    @overload
    def __call__[A, E3, F](
        self, program: Program[A, E | E3, F]
    ) -> Program[A | B, E2 | E3, F | F2]: ...
    def __call__(self, program: Program[Any, Any, Any]) -> Program[Any, Any, Any]:
        """Return *program* with the failure handler attached."""
        source = structure.require_program("catch", "program", program)
        return Catch(source, self.classes, self.handler)


@structure.slotted
class Catching[E]:
    """The callable that `catch(Error)` returns. It takes the handler."""

    _classes: tuple[type[E], ...]

    def __call__[B, E2, F2](
        self, handler: Callable[[E], Program[B, E2, F2]]
    ) -> Recovering[E, B, E2, F2]:
        """Return a function that wraps a program, so that *handler* recovers from its failures."""
        structure.require_function("catch", "handler", handler, "a program")
        return Recovering(self._classes, handler)


# Each class gets its own parameter, because with `*errors` mypy would infer a common base class
# instead of a union. If an argument is omitted, mypy and pyright drop its type variable from the
# union.
# We can use `*errors` once this mypy issue is fixed:
# https://github.com/python/mypy/issues/12056
# pyright: reportInvalidTypeVarUse=false
@overload
def catch[E, E2, E3, E4, E5, E6, E7, E8](
    a: type[E],
    b: type[E2] = ...,
    c: type[E3] = ...,
    d: type[E4] = ...,
    e: type[E5] = ...,
    f: type[E6] = ...,
    g: type[E7] = ...,
    h: type[E8] = ...,
    /,
) -> Catching[E | E2 | E3 | E4 | E5 | E6 | E7 | E8]: ...
@overload
def catch[E](*errors: type[E]) -> Catching[E]: ...
def catch(*errors: type[Any]) -> Catching[Any]:
    """Recover from failures of the given classes: `catch(E1, E2)(handler)(program)`.

    Type checkers remove these classes from the failure type of the program. Other failures, defects
    and interrupts are not caught. If a failure is caught by its base class and two or more other
    failures remain, mypy infers their common base class. To keep the exact types, annotate the
    result: `rest: Program[int, AskFailed | Declined] = catch(NoStock)(handler)(program)`.

    Args:
        errors: The failure classes to catch.

    Returns:
        A function that takes the handler, a function from a failure to a program. It returns a
        function that takes the program.
    """
    if not errors:
        raise TypeError(
            "catch: expected at least one failure class, as in catch(NotFound)(handler)(program)"
        )
    errors = tuple(map(unaliased, errors))
    for error in errors:
        if not isinstance(error, type):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(
                f"catch: {quoted(error)} is not a class; write catch(NotFound)(handler)(program)"
            )
    return Catching(errors)
