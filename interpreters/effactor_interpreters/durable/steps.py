"""Steps: the operations whose outcomes are stored, and what a replay compares of each."""

from __future__ import annotations

import inspect
from functools import lru_cache, partial
from types import FunctionType, NoneType
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast

from effactor._internal.quoting import class_of, quoted
from effactor.actors._ref import Ask, Join, Stop, Tell
from effactor.actors._sending import AskEphemeral
from effactor.actors._spawn_stop_join import Lookup
from effactor.programs._call import Call, is_transaction
from effactor.programs._effects import Perform
from effactor.topics._operations import Publish, Subscribers

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.programs._operation import Operation
    from effactor.programs._program import Block
    from effactor_interpreters.storage.values import Values

_ARGUMENTS_WIDTH: Final = 2000  # characters that the arguments of a step have for readers
_SHOWN_ARGUMENTS: Final = 20
_ATOMS: Final = frozenset({str, bytes, int, float, bool, NoneType})


class DurableStep(NamedTuple):
    """A step that an engine is to perform.

    Attributes:
        position: Where it has begun; see `positions`.
        key: The idempotency key: run, seed and the position of its first attempt.
        operation: What to perform.
        text: For readers.
        trace: The headers of its trace; empty without tracing.
        attempt: What `step_attempt` returns.
        rejected_results: How many results of this call the program has rejected. After each, its
            checkpoints and transactions run again, or polling would never see a new answer.
    """

    position: str
    key: str
    operation: Operation[Any, Any]
    text: str
    trace: dict[str, str]
    attempt: int = 1
    rejected_results: int = 0

    def record_name(self, name: str) -> str:
        """Return the name under which it stores a checkpoint or a transaction of this *name*."""
        return f"{name}+{self.rejected_results}" if self.rejected_results else name


def is_call(operation: Any) -> bool:
    """Tell whether a step only passes its key on. Other steps are remembered by their key."""
    if class_of(operation) is Call:
        return not is_transaction(operation.function)
    return class_of(operation) is Perform


class StepOrigin(NamedTuple):
    """The parts of a step's key: its run, and the beginning of the seed that this run had."""

    run: str
    seed: str


def origin_of(key: str) -> StepOrigin:
    """Take the key of a step apart."""
    run, seed, _position = key.rsplit("/", 2)
    return StepOrigin(run, seed)


class JournalName(NamedTuple):
    """Tells the runs of one service from all others, for records in a database of the user.

    Attributes:
        identity: It is the same in all processes, and by every address.
        schema: For our tables in Postgres.
    """

    identity: str
    schema: str


class Identity(NamedTuple):
    """What makes two steps the same step.

    Attributes:
        name: Such as "call charge".
        arguments: The values of which the digest is made.
    """

    name: str
    arguments: object


class _Invocation(NamedTuple):
    """A function with all of its arguments, also those of a `partial`."""

    function: Callable[..., Any]
    args: tuple[Any, ...]
    kwargs: dict[str, Any]


def _unwrapped(function: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> _Invocation:
    while class_of(function) is partial:
        args = (*function.args, *args)
        kwargs = function.keywords | kwargs
        function = function.func
    return _Invocation(function, args, kwargs)


@lru_cache(maxsize=1024)
def _signature_of_function(function: Callable[..., Any], *, is_method: bool) -> inspect.Signature:
    signature = inspect.signature(function)
    parameters = list(signature.parameters.values())
    # Without `self`, which a bound method has already. `*args` takes it, and stays.
    if is_method and parameters and parameters[0].kind is not inspect.Parameter.VAR_POSITIONAL:
        return signature.replace(parameters=parameters[1:])
    return signature


def _signature(function: Any) -> inspect.Signature:
    """Return the signature, which takes long to compute; never cache the object of a method."""
    if inspect.ismethod(function):
        return _signature_of_function(function.__func__, is_method=True)
    if class_of(function) in {FunctionType, type}:
        return _signature_of_function(function, is_method=False)
    return inspect.signature(function)


def _bound(invocation: _Invocation) -> inspect.BoundArguments | None:
    """Match arguments and parameters; None if the function has no signature, or they do not fit."""
    try:
        return _signature(invocation.function).bind(*invocation.args, **invocation.kwargs)
    except (TypeError, ValueError):
        return None


def _identify_invocation(verb: str, invocation: _Invocation, values: Values) -> Identity:
    function, args, kwargs = invocation
    bound = _bound(invocation) if kwargs else None
    if bound is not None:
        # As positions, so that neither the spelling nor the name of a parameter counts.
        args = bound.args
        kwargs = bound.kwargs
    arguments = [args, kwargs] if kwargs else args
    shared_as = values.shared_name(function)
    if shared_as is not None:
        return Identity(f"{verb} {shared_as}", arguments)
    name = getattr(function, "__name__", None)
    if not isinstance(name, str) or name == "<lambda>":
        # No name says what it does. So it must be a value, or the digest refuses it.
        return Identity(f"{verb} {class_of(function).__name__}", [arguments, function])
    owner = values.shared_name(getattr(function, "__self__", function))
    if owner is not None:
        name = f"{owner}.{name}"
    return Identity(f"{verb} {name}", arguments)


def _identify_call(call: Call[Any], values: Values) -> Identity:
    return _identify_invocation("call", _unwrapped(call.function, call.args, call.kwargs), values)


def identify_program(verb: str, call: Block[Any, Any, Any], values: Values) -> Identity:
    """Identify the call of a function with `@program`."""
    function = cast("Any", call.function).function  # the generator function
    return _identify_invocation(verb, _Invocation(function, call.args, call.kwargs), values)


def _message_and_id(send: Ask[Any, Any] | Tell | AskEphemeral[Any, Any]) -> object:
    return [send.message, None if send.options is None else send.options.id]


def _identify_send(send: Ask[Any, Any] | Tell, values: Values) -> Identity:
    verb = "tell" if isinstance(send, Tell) else "ask"
    name = f"{verb} {send.ref.path} {values.name(class_of(send.message))}"
    return Identity(name, _message_and_id(send))


def _identify_ephemeral_ask(ask: AskEphemeral[Any, Any], values: Values) -> Identity:
    actor = _identify_invocation("ask a new", _unwrapped(ask.actor, (), {}), values)
    return Identity(actor.name, [actor.arguments, _message_and_id(ask)])


def _identify_effect(perform: Perform[Any, Any], values: Values) -> Identity:
    return Identity(f"perform {values.name(class_of(perform.effect))}", perform.effect)


STEPS: Final[dict[type[Any], Callable[[Any, Values], Identity]]] = {
    Ask: _identify_send,
    Tell: _identify_send,
    AskEphemeral: _identify_ephemeral_ask,
    Call: _identify_call,
    Perform: _identify_effect,
    Publish: lambda step, _: Identity(f"publish {step.topic.name}", [step.message, step.key]),
    Subscribers: lambda step, _: Identity(f"subscribers of {step.topic.name}", None),
    Lookup: lambda step, _: Identity(f"look up {step.path}", None),
    Stop: lambda step, _: Identity(f"stop {step.ref.path}", step.mode),
    Join: lambda step, _: Identity(f"join {step.ref.path}", None),
}
"""For each class of operation that is a step, the function that identifies one."""


def why_arguments_do_not_fit(call: Call[Any]) -> str:
    """Say why a function of Python code cannot take the arguments of a call; or nothing."""
    function, args, kwargs = _unwrapped(call.function, call.args, call.kwargs)
    plain = getattr(function, "__func__", function)
    # The wrapper of a decorator may take other arguments than its signature says.
    if class_of(plain) is not FunctionType or vars(plain).keys() & {"__wrapped__", "__signature__"}:
        return ""
    try:
        _signature(function).bind(*args, **kwargs)
    except TypeError as error:
        return f"{plain.__name__}: {error}"
    return ""


def is_immutable(arguments: Any) -> bool:
    """Tell quickly whether arguments are of the commonest kinds that no step can change."""
    return class_of(arguments) is tuple and all(
        class_of(argument) in _ATOMS for argument in arguments
    )


def shown_arguments(operation: Any) -> dict[str, str]:
    """Return the texts of a step's arguments by parameter name; at most about 2 kB in all."""
    arguments = _named_arguments(operation)
    names = list(arguments)[:_SHOWN_ARGUMENTS]
    return {name: quoted(arguments[name], _ARGUMENTS_WIDTH // len(names)) for name in names}


def _named_arguments(operation: Any) -> dict[str, Any]:
    kind = class_of(operation)
    if kind is Perform:
        return {"effect": operation.effect}
    if kind in {Ask, Tell, AskEphemeral, Publish}:
        return {"message": operation.message}
    if kind is not Call:
        return {}
    invocation = _unwrapped(operation.function, operation.args, operation.kwargs)
    if (bound := _bound(invocation)) is not None:
        return bound.arguments
    positional = {str(index): argument for index, argument in enumerate(invocation.args)}
    return positional | invocation.kwargs
