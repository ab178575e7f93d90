"""When actors restart and stop: supervision strategies, stop policies and modes of shutdown.

As in Erlang and Akka, the parent's strategy decides what happens to a failed child. The strategy
maps the error to a `Directive`. It also limits the restarts, and selects the siblings that restart
together with the failed child.
"""

import inspect
import math
from collections.abc import Awaitable, Callable, Iterable, Mapping, Reversible
from dataclasses import dataclass
from enum import Enum
from typing import Any, ClassVar, Final, Literal, TypeIs, cast, final, override

from effactor._internal.arguments import (
    Duration,
    check_choice,
    check_not_async,
    check_type,
    count,
    in_seconds,
)
from effactor._internal.quoting import quoted
from effactor._internal.type_aliases import unaliased
from effactor.programs._errors import is_one_of
from effactor.schedules._schedule import Schedule

UNSUPERVISED_EXCEPTIONS: Final = (KeyboardInterrupt, SystemExit, GeneratorExit)
"""Exceptions that bypass supervision, because they mean that the process or coroutine is ending."""


class Directive(Enum):
    """The decision of a supervisor about a failed actor."""

    RESUME = "resume"
    """Continue with the same instance and its state. The message is lost."""

    RESTART = "restart"
    """Replace the instance by a new one. Ref, mailbox and name stay the same."""

    STOP = "stop"
    """Stop the actor."""

    ESCALATE = "escalate"
    """Stop the actor, and let its parent fail with the same error."""


def restart_or_escalate(error: BaseException) -> Directive:
    """The default decider: restart after each error except `MemoryError`.

    Returns:
        `Directive.ESCALATE` for a `MemoryError`, because a restart does not help;
        `Directive.RESTART` for all other exceptions.
    """
    return Directive.ESCALATE if isinstance(error, MemoryError) else Directive.RESTART


# Maps exception classes to directives. A mapping's key type is invariant, so `type[BaseException]`
# would make type checkers reject a `dict[type[OSError], Directive]`. We check the keys at run time
# instead.
Table = Mapping[type[Any], Directive]

Decider = Callable[[BaseException], Directive] | Table
"""Chooses the directive for an error: a function, or a mapping keyed by exception class."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SupervisorStrategy:
    """Base class of the supervision strategies.

    Use `OneForOneStrategy`, `AllForOneStrategy` or `RestForOneStrategy`. To write your own
    strategy, define `affected` in a frozen subclass.

    KeyboardInterrupt and SystemExit do not reach the strategy: they stop all actors of the system.
    If the strategy itself raises, or returns no directive, the error is logged and the actor stops.

    Attributes:
        max_restarts: The maximum number of restarts within the window, at least 0. After more
            failures the actor stops, together with the siblings that its failure affects. None, the
            default, means no limit.
        within_seconds: Length of the sliding window, in seconds, more than 0.
        decider: A function from an exception to a `Directive`, or a mapping from exception classes
            to directives. In a mapping, the most specific class counts. Use `Exception` as a key
            for all other errors. For errors without an entry, the actor restarts, and a MemoryError
            is escalated.
        backoff: A schedule with the delays before restarts; None restarts immediately. The schedule
            starts again after `within_seconds` without a restart. When the schedule ends, the actor
            stops. If the restart itself fails, in the constructor, `on_restart` or `on_started`,
            the strategy decides again. Without a back-off, a failed restart stops the actor if
            `max_restarts` is set. Otherwise, the next message starts the actor again.
    """

    # Whether restarts are counted per supervisor, not per child.
    _shares_limit: ClassVar[bool] = True

    max_restarts: int | None = None
    within_seconds: Duration = 60.0
    decider: Decider = restart_or_escalate
    backoff: Schedule[Any] | None = None

    def __post_init__(self) -> None:
        """Check the fields."""
        name = type(self).__name__
        if self.max_restarts is not None:
            count(name, "max_restarts", self.max_restarts, 0, hint="; None for no limit")
        if self.within_seconds != math.inf:
            window = in_seconds(name, "within_seconds", self.within_seconds, above=True)
            object.__setattr__(self, "within_seconds", window)
        decider = self.decider
        if _is_table(decider):
            # Copy the mapping, so that later changes to the caller's dict do not affect the
            # strategy.
            object.__setattr__(self, "decider", _checked_table(name, decider))
        expected = "a function of the exception, or a mapping such as {OSError: Directive.STOP}"
        check_type(name, "decider", self.decider, Mapping | Callable, expected)
        check_not_async(name, "decider", self.decider, "; it must return a Directive")
        expected = "a Schedule such as exponential(0.1)"
        check_type(name, "backoff", self.backoff, Schedule | None, expected)

    def affected(self, failed: str, children: Iterable[str]) -> Iterable[str]:
        """Return the children that restart or stop together with the failed child.

        Args:
            failed: Name of the child that failed.
            children: Names of the supervisor's running children, in the order of their start, with
                the failed child.

        Returns:
            Names of the affected children. The failed child is always affected.
        """
        raise NotImplementedError

    def decide(self, error: BaseException) -> Directive:
        """Return the directive for an exception.

        Args:
            error: The exception.

        Returns:
            The directive.

        Raises:
            TypeError: If the decider returns anything else.
        """
        decider = self.decider
        directive = _look_up(decider, error) if _is_table(decider) else decider(error)
        if not isinstance(directive, Directive):  # pyright: ignore[reportUnnecessaryIsInstance]
            if inspect.iscoroutine(directive):
                directive.close()
            raise TypeError(
                f"{type(self).__name__}: the decider must return a Directive such as "
                f"Directive.RESTART, returned {quoted(directive)} for {quoted(error)}"
            )
        return directive


class OneForOneStrategy(SupervisorStrategy):
    """Restart or stop only the failed child. Its siblings continue.

    Restarts are counted for each child. `SupervisorStrategy` explains the attributes.
    """

    __slots__ = ()

    _shares_limit: ClassVar[bool] = False

    @override
    def affected(self, failed: str, children: Iterable[str]) -> Iterable[str]:
        return (failed,)


class AllForOneStrategy(SupervisorStrategy):
    """Restart or stop all children when one of them fails.

    Use it for children that depend on each other's state. Each sibling first finishes its current
    message. A failure of any child counts as one restart. `SupervisorStrategy` explains the
    attributes.
    """

    __slots__ = ()

    @override
    def affected(self, failed: str, children: Iterable[str]) -> Iterable[str]:
        return children


class RestForOneStrategy(SupervisorStrategy):
    """Restart or stop the failed child and all children that started after it.

    Use it for children that depend on earlier children. It is Erlang's `rest_for_one`. Restarts are
    counted as in `AllForOneStrategy`.
    """

    __slots__ = ()

    @override
    def affected(self, failed: str, children: Iterable[str]) -> Iterable[str]:
        names = children if isinstance(children, Reversible) else list(children)
        # Collect the children backwards until we reach the failed child, so that we never visit the
        # older, unaffected children.
        affected: list[str] = []
        for name in reversed(names):
            affected.append(name)
            if name == failed:
                return affected[::-1]
        raise ValueError(f"affected: failed must be one of the children, got {quoted(failed)}")


def _is_table(decider: Decider) -> TypeIs[Table]:
    """Return whether *decider* is a mapping, even if it is also callable."""
    return isinstance(decider, Mapping)


def _look_up(table: Table, error: BaseException) -> Directive:
    """Return the entry in *table* for the error's most specific class, or the default directive."""
    for cls in type(error).__mro__:
        if cls in table and is_one_of(error, (cls,)):
            return table[cls]
    return restart_or_escalate(error)


def require_strategy(where: str, value: object) -> None:
    if not isinstance(value, SupervisorStrategy):
        if inspect.iscoroutine(value):
            value.close()
        hint = f"; write {value.__name__}()" if isinstance(value, type) else ""
        raise TypeError(
            f"{where} must be a strategy such as OneForOneStrategy(), got {quoted(value)}{hint}"
        )


def _checked_table(name: str, table: Table) -> dict[type[Any], Directive]:
    checked = {unaliased(key): value for key, value in cast("Mapping[Any, Any]", table).items()}
    for cls, directive in checked.items():
        if not (isinstance(cls, type) and issubclass(cls, BaseException)):
            raise TypeError(
                f"{name}: the keys of decider must be exception classes, got {quoted(cls)}"
            )
        if issubclass(cls, UNSUPERVISED_EXCEPTIONS):
            raise ValueError(  # noqa: TRY004 - the type is right, the value is not
                f"{name}: decider must not have {cls.__name__}, because it ends the process "
                "without supervision"
            )
        if not isinstance(directive, Directive):
            raise TypeError(
                f"{name}: decider must map {cls.__name__} to a Directive such as "
                f"Directive.RESTART, got {quoted(directive)}"
            )
    return checked


class StopMode(Enum):
    """The stop policies without parameters."""

    NEVER = "never"
    """The actor never stops by itself."""

    ONE_TIME = "one_time"
    """Stop after the first message."""


@dataclass(frozen=True, slots=True)
class AfterMessage:
    """Stop the actor after it has handled a message equal to this one.

    Attributes:
        message: The message.
    """

    message: Any


@dataclass(frozen=True, slots=True)
class AfterIdle:
    """Stop the actor after it has received no message for some time.

    The actor does not stop while messages wait in its stash, or wait for one of its descendants. A
    descendant's timers and its running handler do not count.

    Attributes:
        seconds: The time without a message, greater than 0.
    """

    seconds: Duration

    def __post_init__(self) -> None:
        """Check the field.

        Raises:
            ValueError: If `seconds` is not greater than 0, or not finite.
        """
        seconds = in_seconds("AfterIdle", "seconds", self.seconds, above=True)
        object.__setattr__(self, "seconds", seconds)


StopPolicy = StopMode | AfterMessage | AfterIdle

ShutdownMode = Literal["now", "after_current", "graceful"]
"""How a system shuts down. `system.shutdown` explains the modes."""

_SHUTDOWN_MODES: Final = ("now", "after_current", "graceful")


@final
@dataclass(frozen=True, slots=True)
class When:
    """A shutdown mode that waits until a condition is true: `system.shutdown(When(...))`.

    Attributes:
        condition: A function without arguments, `def` or `async def`. It is called immediately and
            then repeatedly. If it raises, `shutdown` raises the exception and the system continues.
        then: The shutdown mode to use when the condition is true.
        poll: Seconds between two calls of *condition*, greater than 0. Raise it if a call is
            expensive, such as a query of a database.
    """

    condition: Callable[[], bool | Awaitable[bool]]
    then: ShutdownMode = "graceful"
    poll: Duration = 0.05

    def __post_init__(self) -> None:
        """Check the fields.

        Raises:
            ValueError: If *then* is not a shutdown mode, or *poll* is not greater than 0.
        """
        expected = "a function without arguments"
        hint = "; write When(lambda: ...)"
        check_type("When", "condition", self.condition, Callable, expected, hint)
        check_choice("When", "then", self.then, _SHUTDOWN_MODES)
        object.__setattr__(self, "poll", in_seconds("When", "poll", self.poll, above=True))


def check_shutdown_mode(mode: object) -> None:
    if mode not in _SHUTDOWN_MODES and not isinstance(mode, When):
        hint = "; write When(condition)" if callable(mode) else ""
        raise ValueError(
            'shutdown: mode must be "graceful", "after_current", "now" or a When(condition), '
            f"got {quoted(mode)}{hint}"
        )
