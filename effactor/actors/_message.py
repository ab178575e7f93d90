"""`Message`, the base class of typed messages; `Priority`; and the message `Terminated`.

`Message[R, E]` declares the type of the reply and the failures, for type checkers and for the
runtime. A declared failure is a reply and does not restart the actor. Any other object may be a
message, too; the type of its reply is `Any`.

`Terminated` follows the death watch of Akka and Pekko, and the monitors of Erlang.
"""

import sys
import types
import typing
from abc import abstractmethod
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Generic, Never, Protocol, Self, TypeVar, final

from effactor._internal.lazy import lazy_module
from effactor._internal.quoting import quoted
from effactor._internal.type_aliases import unaliased
from effactor.programs._errors import Failed, is_one_of
from effactor.programs._type_hints import arguments_of

if TYPE_CHECKING:
    from effactor import actors
else:
    actors = lazy_module("effactor.actors")

R = TypeVar("R")
E = TypeVar("E", default=Never)

PLAIN_REPLY_TYPES: Final[Any] = {type(None), bool, int, float, str, bytes, tuple, list, dict, set}
"""Reply types that are known to be final values, rather than awaitables or programs.

This is only a cache for the fast path of handlers. The runtime's `is_work` adds each further type.
"""


class Message(Generic[R, E]):
    """Base class of messages with a reply of type `R` and declared failures of type `E`.

    If a handler raises a declared `E`, the sender gets the failure and the actor continues without
    a restart. `Message` works with dataclasses, attrs and pydantic: `class Inc(BaseModel,
    Message[int])`.
    """

    __slots__ = ()

    def __message__(self) -> tuple[Self, R, E]:
        """Expose the message, reply and failure types to type checkers. This is never called."""
        raise NotImplementedError

    def __reply__(self, reply: R) -> None:
        """Make type checkers require exactly `R` as a handler's reply type. It is never called."""
        raise NotImplementedError


class TaskMessage:
    """Base class of `Task`, so that interpreters can recognize tasks without importing agents."""

    __slots__ = ()

    @abstractmethod
    def _reply_by(self, execute: Callable[[Any], Any]) -> Any:
        """Call *execute* with this task's input, and wrap the output in a `TaskResult`."""


# Python has no intersection type `M & Message[R, E]`, so these two protocols emulate it through the
# method `Message.__message__`. `Query` is for senders. It is covariant in the reply, so that an int
# reply fits a `Program[int | None, ...]`. `HandledMessage` is for handlers. It is invariant, so
# that a handler with a different reply type is a type error.


class Query[M, R, E](Protocol):
    """Lets type checkers infer the reply and failure types of a message that is sent."""

    def __message__(self) -> tuple[M, R, E]: ...


class HandledMessage[M, R, E](Protocol):
    """Lets type checkers require that a handler returns exactly its message's reply type."""

    def __message__(self) -> tuple[M, R, E]: ...

    def __reply__(self, reply: R) -> None: ...


class Declaration(typing.NamedTuple):
    """The `R` and `E` that a message class declares by inheriting from `Message[R, E]`.

    Attributes:
        reply: The reply's type, or `Any` if the class declares none.
        failures: Classes of the declared failures.
    """

    reply: Any
    failures: tuple[type[Any], ...]


def declaration_of(message_type: type[Any]) -> Declaration:
    """Return the reply type and the failure classes that a message class declares.

    A class that is not a `Message` has the reply type `Any` and no failures.
    """
    arguments = arguments_of(message_type, Message)
    if arguments is None:
        return Declaration(Any, ())
    failures = arguments[1] if len(arguments) > 1 else Never
    return Declaration(reply_type_of(message_type), _classes(message_type, failures))


def reply_type_of(message_type: type[Any]) -> Any:
    """Return the reply type that a message class declares, or `Any` if it declares none."""
    if hasattr(message_type, "__effactor_reply__"):  # the message of an `@actormethod`
        return message_type.__effactor_reply__()
    arguments = arguments_of(message_type, Message)
    return Any if arguments is None else _evaluate_annotation(message_type, arguments[0])


def is_declared(message: object, error: BaseException) -> bool:
    """Return whether *error* is one of the failures that *message* declares in `Message[R, E]`."""
    failures = declaration_of(type(message)).failures
    return is_one_of(error.error if isinstance(error, Failed) else error, failures)


def _evaluate_annotation(cls: type[Any], annotation: Any) -> Any:
    """Evaluate a string annotation, trying the modules of *cls* and its bases in turn.

    Return the annotation unchanged if none of the modules defines its names.
    """
    if not isinstance(annotation, str | typing.ForwardRef):
        return annotation
    text = annotation if isinstance(annotation, str) else annotation.__forward_arg__
    for owner in cls.__mro__:
        module = sys.modules.get(owner.__module__)
        names = dict(vars(module)) if module else {}
        try:
            return eval(text, names)  # noqa: S307 - the class's own annotation
        except NameError:
            continue
    return annotation


def _classes(cls: type[Any], annotation: Any) -> tuple[type[Any], ...]:
    """List the classes in a failure annotation such as `NoStock | Declined`."""
    annotation = unaliased(_evaluate_annotation(cls, annotation))
    if isinstance(annotation, str | typing.ForwardRef):
        text = annotation if isinstance(annotation, str) else annotation.__forward_arg__
        raise TypeError(
            f"{cls.__qualname__}: cannot evaluate the failure {quoted(text)} that it declares; "
            "define its class at module level, or before the message and without quotes"
        )
    if annotation is None:
        return (type(None),)
    if annotation is Any:
        return (Exception,)
    if isinstance(annotation, typing.TypeVar):
        bound = annotation.__bound__
        return () if bound is None else _classes(cls, bound)
    origin: Any = typing.get_origin(annotation)
    if origin is typing.Union or origin is types.UnionType:
        members = typing.get_args(annotation)
        return tuple(failure for member in members for failure in _classes(cls, member))
    named = annotation if origin is None else origin
    # Ignore `Never` and `Literal[...]`, because `isinstance` cannot check for them.
    return (named,) if isinstance(named, type) else ()


@dataclass(frozen=True, slots=True)
class Priority:
    """The priority of a message type: `Annotated[Cancel, Priority(10)]`.

    Use it in the annotation of a handler's message, or in `Actor[...]`. A mailbox with
    `order="priority"` delivers the highest priority first, and equal priorities in order of
    arrival. Other mailboxes ignore it.

    Attributes:
        value: An integer. The default priority is 0.
    """

    value: int

    def __post_init__(self) -> None:
        """Check the field."""
        check_priority("Priority", "value", self.value)


_PRIORITY_BITS: Final = 63  # without the sign


def check_priority(where: str, name: str, value: object) -> None:
    if isinstance(value, bool) or not isinstance(value, int):
        raise TypeError(f"{where}: {name} must be an integer, got {quoted(value)}")
    if value.bit_length() > _PRIORITY_BITS:
        raise ValueError(
            f"{where}: {name} must fit into 64 bits, got {quoted(value)}; only the order of "
            "priorities matters, so use small numbers"
        )


@final
@dataclass(frozen=True, slots=True)
class Terminated(Message[None]):
    """The message that a watching actor receives when the watched actor has stopped.

    After `context.watch(ref)` or `free_watch(ref)` it arrives once, however the actor stopped. The
    watching actor needs a handler for it; `Actor[...]` need not list it.

    Attributes:
        ref: The ref of the stopped actor, as it was given to `watch`.
        reason: Why the actor stopped, such as `asked to stop by /shop`. It is text for logs; do not
            base decisions on it.
    """

    ref: "actors.ActorRef[Any]"  # noqa: UP037 - it must load late
    reason: str = ""
