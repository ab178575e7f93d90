"""`StepCodec` writes a step as text, so that any worker of Temporal can perform it.

A step is a stored value, `{kind: fields}`, in which functions, methods, classes and topics are
their names in the `StepCatalog`. Whoever can write to the namespace can forge a step. So decoding
checks the type of each field, and accepts only functions that are in the catalog or in `shared=`.
"""

from functools import partial
from inspect import isroutine
from types import NoneType
from typing import TYPE_CHECKING, Any, Final, final, get_args

from effactor._internal.fields import fields, names_of
from effactor._internal.quoting import class_of, quoted
from effactor.actors._envelope import SendOptions
from effactor.actors._ref import ActorRef, HowToStop
from effactor.programs._effects import Effect
from effactor.topics._errors import Unencodable
from effactor.topics._topic import Topic
from effactor_interpreters.durable.performing.run_steps import ReturnPermit, TakePermit
from effactor_interpreters.durable.records.steps import STEPS
from effactor_interpreters.durable.step_catalog import StepCatalog
from effactor_interpreters.storage.values.refusal import (
    RefusedPart,
    expect,
    expect_dict,
    expect_list,
)
from effactor_interpreters.storage.values.values import undecodable

if TYPE_CHECKING:
    from effactor_interpreters.durable.records.programs import Programs

# The step classes that we can encode, by name. `StartRun` and `CancelRun` are never sent to a
# worker, because the Temporal workflow performs them itself.
_KINDS: Final[dict[str, Any]] = {kind.__name__: kind for kind in (*STEPS, TakePermit, ReturnPermit)}
_NOT_LISTED: Final = (
    "on Temporal it is sent by its name; define it at the top of a module of the programs and "
    "mention it in their code, or name it, or the object of a public method, in shared="
)
# The allowed types for each plain data field of a step or of `SendOptions`, by field name.
_FIELD_CLASSES: Final[dict[str, tuple[type[Any], ...]]] = {
    "args": (tuple,),
    "correlation_id": (str, NoneType),
    "headers": (dict,),
    "id": (str, NoneType),
    "in_thread": (bool,),
    "key": (str, int, NoneType),
    "kwargs": (dict,),
    "limit_name": (str,),
    "mode": (str,),
    "name": (str, NoneType),
    "options": (SendOptions, NoneType),
    "path": (str,),
    "per": (float,),
    "priority": (int, NoneType),
    "ref": (ActorRef,),
    "size": (int,),
    "ticket": (str,),
    "time_limit": (int, float, NoneType),
    "time_to_live": (int, float, NoneType),
    "was_used": (bool,),
}


@final
class StepCodec:
    """Encodes and decodes the operations of steps."""

    def __init__(self, programs: Programs) -> None:
        roots = [*programs.functions(), *(function for _, function in programs.handlers)]
        self._catalog = StepCatalog(roots, programs.modules(), programs.values.shared)
        self._values = programs.values.with_extension(self)

    def dumps(self, operation: object) -> str:
        """Encode a step, or raise `Unencodable`."""
        kind = type(operation).__name__
        content = dict(fields(operation) or ())
        try:
            text = self._values.dumps({kind: content}, labels={f"[{kind!r}]": ""})
            self._check(kind, content)
        except Unencodable as error:
            reason = error.reason
        except RefusedPart as refusal:
            reason = refusal.text()
        else:
            return text
        raise self._values.unencodable(operation, reason)

    def loads(self, text: str) -> Any:
        """Decode a step, or raise `Undecodable`."""
        decoded = self._values.loads(text)
        with self._values.naming_shared():
            try:
                step = expect_dict(decoded)
                [only_key] = expect_list(list(step), 1)
                kind = expect(only_key, str)
                content = _known_fields(kind, expect_dict(step[kind]))
                self._check(kind, content)
            except RefusedPart as refusal:
                raise undecodable("step", text, refusal.text()) from None
        return _KINDS[kind](**content)

    def to_parts(self, value: Any) -> list[object] | None:
        """Encode an object from the catalog as its name, and a `partial` as its three parts.

        Return None for ordinary data, which needs no special encoding.
        """
        name = self._catalog.name_of(value)
        if name is not None:
            return [name]
        cls = class_of(value)
        if cls is partial:
            return [value.func, value.args, value.keywords]
        if isroutine(value) or issubclass(cls, type) or cls is Topic:
            raise RefusedPart(_NOT_LISTED)
        return None

    def from_parts(self, parts: list[object]) -> object:
        """Rebuild the object that `to_parts` has encoded as *parts*."""
        if len(parts) == 1:
            name = expect(parts[0], str)
            listed = self._catalog.find(name)
            if listed is None:
                way_out = "keep it in their code until its steps have ended"
                raise RefusedPart(
                    f"the programs of this worker do not use {quoted(name)}; {way_out}"
                )
            return listed
        function: Any
        function, args, keywords = expect_list(parts, 3)
        self._check_function(function)
        positional: tuple[object, ...] = expect(args, tuple)  # pyright: ignore[reportUnknownVariableType]
        return partial(function, *positional, **expect_dict(keywords))

    def _check(self, kind: str, content: dict[str, object]) -> None:
        if kind not in _KINDS or content.keys() != set(names_of(_KINDS[kind]) or ()):
            raise RefusedPart(
                f"{quoted(kind)} with the fields {quoted(list(content))} is not a step"
            )
        for name, value in content.items():
            try:
                self._check_field(name, value)
            except RefusedPart as refusal:
                raise refusal.within(f".{name}") from None

    def _check_field(self, name: str, value: Any) -> None:
        cls = class_of(value)
        if name in {"function", "actor"}:
            self._check_function(value)
        elif name == "topic":
            if cls is not Topic or not self._is_known(value):
                raise RefusedPart(_NOT_LISTED)
        elif name == "effect":
            if not issubclass(cls, Effect):
                raise RefusedPart(f"expected an Effect, got {cls.__name__}")
        elif name != "message":
            _check_data(name, value)

    def _check_function(self, function: Any) -> None:
        while class_of(function) is partial and not self._is_known(function):
            function = function.func
        # A callable instance of a user's class, such as a dataclass, is allowed too. It is encoded
        # as data, not by name.
        is_allowed = self._is_known(function) or self._catalog.has_class(class_of(function))
        if not is_allowed or not callable(function):
            raise RefusedPart(_NOT_LISTED)

    def _is_known(self, value: object) -> bool:
        is_shared = self._values.shared_name(value) is not None
        return is_shared or self._catalog.name_of(value) is not None


def _known_fields(kind: str, content: dict[str, object]) -> dict[str, object]:
    """Drop the fields that a later release has added to a kind of step."""
    if kind not in _KINDS:
        return content
    known = names_of(_KINDS[kind]) or ()
    return {name: value for name, value in content.items() if name in known}


def _check_data(name: str, value: Any) -> None:
    cls = class_of(value)
    if name == "cancellation":  # `CancellationToken` is a protocol, so we check for its method
        if value is not None and not hasattr(cls, "on_cancel"):
            raise RefusedPart(f"expected a CancellationToken, got {cls.__name__}")
        return
    if not issubclass(cls, _FIELD_CLASSES[name]):
        raise RefusedPart(f"expected {_FIELD_CLASSES[name][0].__name__}, got {cls.__name__}")
    if name in {"kwargs", "headers"}:
        expect_dict(value)
    elif name == "mode" and expect(value, str) not in get_args(HowToStop):
        raise RefusedPart(f"expected one of {get_args(HowToStop)}")
    elif cls is SendOptions:
        # Decoding bypasses the constructor of `SendOptions`, so we validate the fields here.
        for option, content in fields(value) or ():
            _check_data(option, content)
