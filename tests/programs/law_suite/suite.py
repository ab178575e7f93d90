"""`program_laws`: all laws, for one interpreter."""

from typing import TYPE_CHECKING, Any

from hypothesis import strategies as st
from programs.law_suite.law import Law, Statement, about, strategies
from programs.law_suite.laws import (
    applicative,
    concurrency,
    errors,
    functor,
    handlers,
    monad,
    resources,
    schedules,
    values,
)
from programs.law_suite.laws import interpreter as of_interpreters

from effactor import Program

if TYPE_CHECKING:
    from programs.law_suite.interpreter import Interpreter


_MODULES = (
    of_interpreters,
    functor,
    monad,
    applicative,
    errors,
    values,
    handlers,
    schedules,
    resources,
    concurrency,
)


def statements() -> tuple[Statement, ...]:
    """List the laws, before they are about an interpreter.

    Returns:
        All of them, group by group.
    """
    members = [value for module in _MODULES for value in vars(module).values()]
    return tuple(value for value in members if isinstance(value, Statement))


def program_laws(
    interpreter: Interpreter,
    *,
    operations: st.SearchStrategy[Program[Any, Any, Any]] | None = None,
    waits: bool = True,
) -> tuple[Law, ...]:
    """Return the laws that every interpreter of programs must satisfy.

    Call a law to check it with random programs::

        @pytest.mark.parametrize("law", program_laws(my_interpreter), ids=str)
        def test_law(law):
            law()

    Args:
        interpreter: A function from a program to its exit. The random programs use no operation but
            `free_sleep`, and effects with their own handlers.
        operations: A strategy of programs with operations of the interpreter, as parts of the
            random programs. They must end within an hour of the interpreter's time. Each run must
            start in the same state, for example with new actors.
        waits: Whether the interpreter can perform `free_sleep`. If not, the laws about time are
            left out.

    Returns:
        The laws.

    Raises:
        TypeError: If *interpreter* cannot be called, or *operations* is not a strategy.
    """
    if not callable(interpreter):
        msg = (
            "program_laws: interpreter must be a function from a program to its Exit, got "
            f"{interpreter!r}"
        )
        raise TypeError(msg)
    if not isinstance(operations, st.SearchStrategy | None):  # pyright: ignore[reportUnnecessaryIsInstance]
        msg = (
            "program_laws: operations must be a Hypothesis strategy of programs, got "
            f"{operations!r}"
        )
        raise TypeError(msg)
    drawn = strategies(operations, waits=waits)
    return tuple(
        about(statement, drawn, interpreter)
        for statement in statements()
        if waits or not statement.needs_time
    )
