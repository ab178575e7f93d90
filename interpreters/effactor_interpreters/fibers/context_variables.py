"""Which context variables belong to the application, and how code gets values of its own.

The name of a variable says what it is. So nothing has to be registered, and a test checks the name
of each variable of this project.

* An *internal* variable has a name that begins with `effactor_`, and a default. It says what the
  running code does: which step it performs, or which message it handles.
* A *task-bound* variable is one that is right only in the task or thread that has set it.
* All others belong to the *application*.

Invariants:

* Only variables of the application pass from a sender to a handler, or from the start of a system
  to its actors.
* Code in a `PrivateContext` shares the internal variables with its caller, and no others. So the
  runtime works as it does without one.
* All steps of such code have the same `Context`, so its tokens remain valid.

Rejected:

* Setting and resetting all variables in the context of the actor. Python cannot unset a variable
  without the token of its first `set`, so what a handler sets would remain for the next message.
"""

from __future__ import annotations

from contextlib import contextmanager, suppress
from contextvars import Context, ContextVar, Token, copy_context
from typing import TYPE_CHECKING, Any, Final, Generic, NamedTuple, Self, TypeAlias, TypeVar, final

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

A = TypeVar("A")
Carried: TypeAlias = dict[ContextVar[Any], Any]
"""Some variables that are set, with their values."""

INTERNAL_PREFIX: Final = "effactor_"

_TASK_BOUND: Final = frozenset(
    {
        "current_async_library_cvar",  # of sniffio, which anyio sets
        # Of asgiref: they choose the thread of its blocking calls, which ends with its request.
        "async_single_thread_context",
        "deadlock_context",
        "thread_sensitive_context",
        "replaced_by_event",  # of this module
    }
)

UNSET: Final = object()


def application_values() -> Carried:
    """Return the current values of the application's variables."""
    return {
        variable: value
        for variable, value in copy_context().items()
        if not (name := variable.name).startswith(INTERNAL_PREFIX) and name not in _TASK_BOUND
    }


def _internal_values(context: Context) -> Carried:
    return {
        variable: value
        for variable, value in context.items()
        if variable.name.startswith(INTERNAL_PREFIX)
    }


def context_with(values: Carried) -> Context:
    """Make a context in which only these variables are set."""
    context = Context()
    context.run(_set_all, values)
    return context


def _set_all(values: Carried) -> None:
    for variable, value in values.items():
        variable.set(value)


def _change(present: Carried, wanted: Carried) -> None:
    """Set the variables that differ. One that is not *wanted* gets its default, if it has one."""
    for variable, value in wanted.items():
        if present.get(variable, UNSET) is not value:
            variable.set(value)
    for variable in present:
        if variable not in wanted:
            with suppress(LookupError):
                # In an empty context, `get` returns the default.
                variable.set(Context().run(variable.get))


@contextmanager
def using(values: Carried) -> Generator[None, None, None]:
    """Set variables within the `with` block."""
    tokens = [variable.set(value) for variable, value in values.items()]
    try:
        yield
    finally:
        for token in tokens:
            with suppress(ValueError):  # a coroutine may be closed in any context
                token.var.reset(token)


@final
class PrivateContext:
    """The context of one handler or fiber. What that sets does not reach anybody else."""

    __slots__ = ("_context", "_internal")

    def __init__(self, context: Context) -> None:
        self._context = context
        self._internal = _internal_values(context)  # as the last step has left them

    @classmethod
    def with_values(cls, values: Carried) -> Self:
        """Copy the current context, and set some variables in the copy."""
        context = copy_context()
        context.run(_set_all, values)
        return cls(context)

    def for_child(self) -> PrivateContext:
        """Return a copy."""
        return PrivateContext(self._context.copy())

    def run(self, step: Callable[..., A], *arguments: object) -> A:
        """Take a step in this context, with the internal variables of the caller."""
        of_caller = _internal_values(copy_context())
        self._context.run(_change, self._internal, of_caller)
        try:
            return self._context.run(step, *arguments)
        finally:
            self._internal = _internal_values(self._context)
            _change(of_caller, self._internal)


@final
class PrivateSteps(Generic[A]):
    """A generator whose steps run in a `PrivateContext`, for `yield from`.

    It is no generator itself, so that `frames_of` finds the one inside.
    """

    __slots__ = ("_context", "_steps")

    def __init__(self, context: PrivateContext, steps: Generator[Any, Any, A]) -> None:
        self._context = context
        self._steps = steps

    def __iter__(self) -> Generator[Any, Any, A]:
        """Return itself, which has the methods of a generator."""
        return self

    def __next__(self) -> object:
        """Resume."""
        return self._context.run(self._steps.send, None)

    def send(self, value: object) -> object:
        """Resume with a value."""
        return self._context.run(self._steps.send, value)

    def throw(self, *error: object) -> object:
        """Resume with an exception."""
        return self._context.run(self._steps.throw, *error)

    def close(self) -> None:
        """End where it waits."""
        self._context.run(self._steps.close)


class _Replaced(NamedTuple):
    """What a task had before it got the values of an event."""

    values: Carried
    tokens: list[Token[Any]]


_REPLACED: Final[ContextVar[_Replaced | None]] = ContextVar("replaced_by_event", default=None)
"""What `enter_values` has replaced. That sets it, and `leave_values` reads and clears it."""


def enter_values(values: Carried) -> None:
    """Set variables until the next `leave_values` or `enter_values` of this task.

    It is for a loop over events, which runs in a task of the user's and cannot change its context.
    """
    leave_values()
    before = application_values()
    tokens = [variable.set(value) for variable, value in values.items()]
    _REPLACED.set(_Replaced(before, tokens))


def leave_values() -> None:
    """Undo `enter_values`, and what the task has set since then, as far as Python can."""
    replaced = _REPLACED.get()
    if replaced is None:
        return
    _REPLACED.set(None)
    for token in replaced.tokens:
        with suppress(ValueError, RuntimeError):  # this task has inherited it from another one
            token.var.reset(token)
    _change(application_values(), replaced.values)
