"""Steps: the operations whose outcomes are stored, and how a replay recognizes the same step."""

import inspect
import sys
from collections.abc import Callable
from functools import partial
from types import FunctionType, NoneType
from typing import Any, Final, NamedTuple, cast, override

from effactor._internal.fields import fields
from effactor._internal.lazy_annotations import cached_signature
from effactor._internal.quoting import class_of, quoted
from effactor.actors._ask_tell_stop import Ask, AskEphemeral, Stop, Tell
from effactor.actors._methods import is_method_message
from effactor.actors._spawn_join_watch import Join, Lookup
from effactor.programs._call import Call, is_transaction
from effactor.programs._effects import Perform
from effactor.programs._operation import Operation
from effactor.programs._program import Block
from effactor.topics._operations import Publish, Subscribers
from effactor_interpreters.durable.records.formats import CURRENT_RULES, RunRules
from effactor_interpreters.fibers.fiber import describe_without_text
from effactor_interpreters.storage.values import Values

_ARGUMENTS_WIDTH: Final = 2000  # how many characters of a step's arguments we keep for display
_SHOWN_ARGUMENTS: Final = 20
_ATOMS: Final = frozenset({str, bytes, int, float, bool, NoneType})


class DurableStep(NamedTuple):
    """A step for the engine to perform.

    Attributes:
        position: The step's place in the program; see `positions`.
        key: The idempotency key: the run id, the secret's label and the first attempt's position.
        operation: What to perform.
        text: A description for reports, with the arguments.
        trace: The tracing headers; empty without tracing.
        attempt: The value that `step_attempt` returns.
        rejected_results: How often the program has retried this call after it had succeeded, for
            example to poll. Each such retry runs the call's checkpoints and transactions again, so
            that it can get a new answer.
        secret: The secret of the run, from which a child gets its own. It is empty in
            a Temporal activity, which starts no children.
        encoded: On Temporal, *operation* as it is sent to a worker. It is empty after a replay.
        rules: The rules of the run's format.
        has_other_digest: Whether the arguments had another digest when the step began, so that its
            checkpoints may get new keys. See `machine/former_arguments.py`.
    """

    position: str
    key: str
    operation: Operation[Any, Any]
    text: str
    trace: dict[str, str]
    attempt: int = 1
    rejected_results: int = 0
    secret: str = ""
    encoded: str = ""
    rules: RunRules = CURRENT_RULES
    has_other_digest: bool = False

    @override
    def __repr__(self) -> str:
        # Error trackers show the local variables of a traceback, so leave out the secrets.
        return f"<DurableStep {self.key}: {self.outline}>"

    @property
    def outline(self) -> str:
        """The description for logs and errors, without the text of the arguments."""
        return describe_without_text(self.operation)

    def record_name(self, name: str) -> str:
        """Return the name under which this step stores the checkpoint or transaction *name*."""
        return f"{name}+{self.rejected_results}" if self.rejected_results else name


def is_call(operation: Any) -> bool:
    """Return whether *operation* is a plain function call or an effect.

    These steps really run again if they are repeated with the same key. Other steps, such as asks
    and transactions, are deduplicated by their key.
    """
    if class_of(operation) is Call:
        return not is_transaction(operation.function)
    return class_of(operation) is Perform


class StepOrigin(NamedTuple):
    """The run id and the secret's label that a step's idempotency key contains."""

    run: str
    label: str


def origin_of(key: str) -> StepOrigin:
    """Parse a step's idempotency key."""
    run, label, _position = key.rsplit("/", 2)
    return StepOrigin(run, label)


class JournalName(NamedTuple):
    """Identifies a service's runs in the records that we write to the user's own database.

    Attributes:
        identity: The identifying text. It is the same in all processes, even if they connect to the
            runs' store through different addresses.
        schema: The Postgres schema for our tables.
    """

    identity: str
    schema: str


class Identity(NamedTuple):
    """What makes two steps the same step.

    Attributes:
        name: Such as "call charge".
        arguments: The values that we hash to compare two steps.
    """

    name: str
    arguments: object


class _Invocation(NamedTuple):
    """A function with all its arguments, including any that a `partial` had bound."""

    function: Callable[..., Any]
    args: tuple[Any, ...]
    kwargs: dict[str, Any]


def _unwrapped(function: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> _Invocation:
    while class_of(function) is partial:
        args = (*function.args, *args)
        kwargs = function.keywords | kwargs
        function = function.func
    return _Invocation(function, args, kwargs)


def _bind_arguments(invocation: _Invocation) -> inspect.BoundArguments | None:
    """Bind the arguments to the function's parameters, or return None if that is impossible."""
    try:
        return cached_signature(invocation.function).bind(*invocation.args, **invocation.kwargs)
    except TypeError, ValueError:
        return None


def _identify_invocation(verb: str, invocation: _Invocation, values: Values) -> Identity:
    function, args, kwargs = invocation
    bound = _bind_arguments(invocation) if kwargs else None
    if bound is not None:
        # Convert keyword arguments to positional arguments. Then `f(1)` and `f(x=1)` are the same
        # step, and renaming a parameter is safe.
        args = bound.args
        kwargs = bound.kwargs
    arguments = [args, kwargs] if kwargs else args
    shared_as = values.shared_name(function)
    if shared_as is not None:
        return Identity(f"{verb} {shared_as}", arguments)
    name = getattr(function, "__name__", None)
    if not isinstance(name, str) or name == "<lambda>":
        # The callable has no useful name, so we hash the callable itself. Hashing will fail unless
        # it is a storable value.
        return Identity(f"{verb} {class_of(function).__name__}", [arguments, function])
    owner = values.shared_name(getattr(function, "__self__", function))
    if owner is not None:
        name = f"{owner}.{name}"
    return Identity(f"{verb} {name}", arguments)


def _identify_call(call: Call[Any], values: Values) -> Identity:
    return _identify_invocation("call", _unwrapped(call.function, call.args, call.kwargs), values)


def identify_program(verb: str, call: Block[Any, Any, Any], values: Values) -> Identity:
    """Return the name and the arguments that identify a call of a `@program` function."""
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
"""Maps each step class to a function that returns the name and arguments that a replay compares."""


def needs_owners(operation: Any, values: Values) -> bool:
    """Return whether the digest of a step must name the actors of its `@actormethod`s.

    The receiver of a message tells whose method it is, so that may move to a base class.
    """
    is_send = class_of(operation) in {Ask, Tell, AskEphemeral}
    if is_send and is_method_message(class_of(operation.message)):
        return values.has_methods(fields(operation.message))
    return True


def why_arguments_do_not_fit(call: Call[Any]) -> str:
    """Return why the call's arguments do not match its function's signature.

    Return "" if they match, or if we cannot tell.
    """
    function, args, kwargs = _unwrapped(call.function, call.args, call.kwargs)
    plain = getattr(function, "__func__", function)
    # Skip decorated functions: a wrapper may accept other arguments than its signature shows.
    if class_of(plain) is not FunctionType or vars(plain).keys() & {"__wrapped__", "__signature__"}:
        return ""
    try:
        cached_signature(function).bind(*args, **kwargs)
    except TypeError as error:
        return f"{plain.__name__}: {error}"
    return ""


def advice_for_unstorable(operation: Any, reason: str) -> str:
    """Say what to change in a step whose function or arguments cannot be stored for *reason*."""
    if class_of(operation) is not Call:
        return f"a durable step needs values that can be stored: {reason}"
    mocks = sys.modules.get("unittest.mock")
    function = _unwrapped(operation.function, (), {}).function
    is_mock = mocks is not None and issubclass(class_of(function), mocks.NonCallableMock)
    if is_mock and not hasattr(function, "__name__"):
        return "its function is a mock; patch it with autospec=True, which keeps its name"
    return f"a durable step needs a named function, and values as its arguments: {reason}"


def is_immutable(arguments: Any) -> bool:
    """Return whether *arguments* is a tuple of simple scalars, which a step cannot mutate."""
    return class_of(arguments) is tuple and all(
        class_of(argument) in _ATOMS for argument in arguments
    )


class _Hidden:
    """Stands for an argument that we do not display."""

    @override
    def __repr__(self) -> str:
        return "..."


_HIDDEN: Final = _Hidden()


def shown_arguments(operation: Any) -> dict[str, str]:
    """Format a step's arguments for display, by parameter name, in about 2 kB at most."""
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
    # The arguments of a `partial` are never displayed, so only their places remain.
    function, args, kwargs = _unwrapped(operation.function, (), {})
    invocation = _Invocation(
        function,
        (*[_HIDDEN] * len(args), *operation.args),
        dict.fromkeys(kwargs, _HIDDEN) | operation.kwargs,
    )
    if (bound := _bind_arguments(invocation)) is not None:
        return bound.arguments
    positional = {str(index): argument for index, argument in enumerate(invocation.args)}
    return positional | invocation.kwargs
