"""Classify context variables, and give handlers private copies of them.

Variables are classified by name, so nothing has to be registered. A test checks the names of all
variables in this project.

* An *internal* variable has a name that begins with `effactor_`, and a default. It says what the
  running code does: which step it performs, or which message it handles.
* A *task-bound* variable is valid only in the task or thread that has set it.
* All others belong to the *application*.

Invariants:

* Only variables of the application pass from a sender to a handler, or from the start of a system
  to its actors.
* Code in a `PrivateContext` shares the internal variables with its caller, and no others. So the
  runtime is not affected by the private context.
* Code in a `PrivateContext` always resumes in the same `Context`, so its tokens remain valid.

Rejected:

* Setting and resetting all variables in the context of the actor. Python cannot unset a variable
  without the token of its first `set`, so what a handler sets would remain for the next message.

The task-bound variables of other libraries are defined in these files. An entry can go when its
library drops the variable.
https://github.com/django/asgiref/blob/3.14.0/asgiref/sync.py
https://github.com/python-trio/sniffio/blob/v1.3.1/sniffio/_impl.py
"""

from collections.abc import Callable, Generator
from contextlib import suppress
from contextvars import Context, ContextVar, Token, copy_context
from typing import Any, Final, NamedTuple, Self, final

from effactor._internal.context_managers import contextmanager

type Carried = dict[ContextVar[Any], Any]
"""A snapshot that maps context variables to their values."""

INTERNAL_PREFIX: Final = "effactor_"

_TASK_BOUND: Final = frozenset(
    {
        "current_async_library_cvar",  # sniffio's variable, which anyio sets
        # asgiref uses these to choose the thread for blocking calls. That thread ends together with
        # its HTTP request, so other tasks must not inherit it.
        "async_single_thread_context",
        "deadlock_context",
        "thread_sensitive_context",
        "replaced_by_event",  # the name of the context variable `_REPLACED`, defined below
    }
)

UNSET: Final = object()


def application_values() -> Carried:
    """Return the current context variables, except effactor's own and the task-bound ones."""
    return {
        variable: value
        for variable, value in copy_context().items()
        if not (name := variable.name).startswith(INTERNAL_PREFIX) and name not in _TASK_BOUND
    }


def copy_application_values(source: Context, target: Context) -> None:
    """Set the application's variables of *source* in *target*."""
    target.run(_set_all, source.copy().run(application_values))


def _internal_values(context: Context) -> Carried:
    return {
        variable: value
        for variable, value in context.items()
        if variable.name.startswith(INTERNAL_PREFIX)
    }


def context_with(values: Carried) -> Context:
    """Return a new context that contains only *values*."""
    context = Context()
    context.run(_set_all, values)
    return context


def _set_all(values: Carried) -> None:
    for variable, value in values.items():
        variable.set(value)


def _change_variables(present: Carried, wanted: Carried) -> None:
    """Change the current context's variables from the values *present* to the values *wanted*.

    A variable that is missing from *wanted* is set to its default, if it has one.
    """
    for variable, value in wanted.items():
        if present.get(variable, UNSET) is not value:
            variable.set(value)
    for variable in present:
        if variable not in wanted:
            with suppress(LookupError):
                # In an empty context, `get` returns the default.
                variable.set(Context().run(variable.get))


@contextmanager
def using_values(values: Carried) -> Generator[None]:
    """Set variables within the `with` block."""
    tokens = [variable.set(value) for variable, value in values.items()]
    try:
        yield
    finally:
        for token in tokens:
            # `reset` fails if the coroutine is being closed from a different context.
            with suppress(ValueError):
                token.var.reset(token)


@final
class PrivateContext:
    """An isolated context for one handler.

    Other code does not see the application variables that the handler sets.
    """

    __slots__ = ("_context", "_internal")

    def __init__(self, context: Context) -> None:
        self._context = context
        # The values of effactor's own variables after the most recent call of `run`.
        self._internal = _internal_values(context)

    @classmethod
    def with_values(cls, values: Carried) -> Self:
        """Copy the current context, and set some variables in the copy."""
        context = copy_context()
        context.run(_set_all, values)
        return cls(context)

    def run[A](self, step: Callable[..., A], *arguments: object) -> A:
        """Call *step* in this context, sharing only effactor's own variables with the caller."""
        of_caller = _internal_values(copy_context())
        self._context.run(_change_variables, self._internal, of_caller)
        try:
            return self._context.run(step, *arguments)
        finally:
            self._internal = _internal_values(self._context)
            _change_variables(of_caller, self._internal)


@final
class PrivateSteps[A]:
    """Wraps a generator so that it always runs in a `PrivateContext`.

    Use it with `yield from`. This is a class and not a generator function, so that `frames_of` can
    find the wrapped generator.
    """

    __slots__ = ("_context", "_steps")

    def __init__(self, context: PrivateContext, steps: Generator[Any, Any, A]) -> None:
        self._context = context
        self._steps = steps

    def __iter__(self) -> Generator[Any, Any, A]:
        return self

    def __next__(self) -> object:
        return self._context.run(self._steps.send, None)

    def send(self, value: object) -> object:
        return self._context.run(self._steps.send, value)

    def throw(self, *error: object) -> object:
        return self._context.run(self._steps.throw, *error)

    def close(self) -> None:
        self._context.run(self._steps.close)


@final
class ThreadVariables:
    """The context variables of an actor whose handlers run in threads, one after another.

    A thread cannot enter the actor's own context, because the event loop uses that meanwhile. So
    each call runs in a second context, and its changes are copied back. Once a call has changed a
    variable, later calls get the same second context, so that its tokens stay valid.
    """

    __slots__ = ("_context", "_first_tokens", "_has_changed")

    def __init__(self) -> None:
        self._context: Context | None = None  # None while a thread has it, or nothing has changed
        self._has_changed = False
        # For each variable that was unset before we copied it back, the token that unsets it again.
        self._first_tokens: dict[ContextVar[Any], Token[Any]] = {}

    def take(self) -> Context:
        """Return a context for one call, with the same values as the current context."""
        current = copy_context()
        context = self._context
        self._context = None
        # We cannot unset a variable, such as one that an earlier message has carried.
        if context is None or not set(context.run(application_values)) <= set(current):
            return current
        context.run(_change_variables, dict(context), dict(current))
        return context

    def give_back(self, context: Context, before: Context) -> None:
        """Copy the changes of a finished call, from *before* to *context*, into this context."""
        old = before.run(application_values)
        new = context.run(application_values)
        for variable, value in new.items():
            if old.get(variable, UNSET) is not value:
                token = variable.set(value)
                if variable not in old:
                    self._first_tokens[variable] = token
                self._has_changed = True
        for variable in old:
            if variable not in new and variable in self._first_tokens:
                with suppress(ValueError):  # the token is of the private context of one message
                    variable.reset(self._first_tokens.pop(variable))
        if self._has_changed:
            # Clear our own variables, or the context would keep the last message alive.
            context.run(_change_variables, _internal_values(context), {})
            self._context = context


class _Replaced(NamedTuple):
    """A task's context variables from before `enter_values`, and the tokens to restore them."""

    values: Carried
    tokens: list[Token[Any]]


_REPLACED: Final[ContextVar[_Replaced | None]] = ContextVar("replaced_by_event", default=None)
"""The previous values, which `enter_values` saves here so that `leave_values` can restore them."""


def enter_values(values: Carried) -> None:
    """Set context variables until this task next calls `leave_values` or `enter_values`.

    This is for a user's loop over events. The loop body runs in the user's own task, so we cannot
    run it in another `Context`.
    """
    leave_values()
    before = application_values()
    tokens = [variable.set(value) for variable, value in values.items()]
    _REPLACED.set(_Replaced(before, tokens))


def leave_values() -> None:
    """Restore the context variables to their values from before `enter_values`.

    This also undoes the task's own changes. However, we cannot unset a variable that the task set
    for the first time, because we lack its token. It gets its default value, if it has one.
    """
    replaced = _REPLACED.get()
    if replaced is None:
        return
    _REPLACED.set(None)
    for token in replaced.tokens:
        # `reset` fails if this task inherited the token from another task.
        with suppress(ValueError, RuntimeError):
            token.var.reset(token)
    _change_variables(application_values(), replaced.values)
