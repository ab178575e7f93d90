"""The wire format of requests, replies and errors between processes. Pickle is never used."""

from __future__ import annotations

import builtins
import traceback
from contextlib import suppress
from functools import cache
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, Self, TypeAlias, TypedDict, cast

from effactor import errors
from effactor._exception_parts import ExceptionParts, put_together, take_apart
from effactor._module_names import module_of
from effactor._quoting import class_of, error_text, quoted, text_of
from effactor.actors._message import declared
from effactor.errors import AskFailed, Undecodable, Unencodable
from effactor.topics._codecs import Codec, Encoded
from effactor_interpreters.brokers.redis.client import decode, encode, pack, unpack

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope

RequestKind = Literal["ask", "tell", "tell_nowait", "lookup"]

_MAX_DEPTH: Final = 3
"""Levels to which errors in the arguments of errors are sent as errors. They may form a cycle."""

_SENT_OPTIONS: Final = ("id", "correlation_id", "priority", "time_to_live")

# Besides those that a message declares, only the classes of these modules are made again.
_TRUSTED_MODULES: Final = {"builtins": builtins, "effactor": errors, errors.__name__: errors}


class RequestHeader(NamedTuple):
    """What is sent with a message. A lookup has only the first four attributes.

    Attributes:
        kind: What the sender wants.
        system: The name of the actor's system.
        path: The path of the actor in that system.
        may_move: Whether the actor is virtual, so that the sender can look for it elsewhere.
        type_name: The name of the message's type.
        options: What `write_options` has returned.
        seconds: How long the sender of an ask still waits; None for no limit.
    """

    kind: RequestKind
    system: str
    path: str
    may_move: bool
    type_name: str = ""
    options: dict[str, Any] | None = None
    seconds: float | None = None

    def dumps(self) -> bytes:
        """Encode it as JSON."""
        fields: dict[str, object] = {"what": self.kind}
        if self.kind != "lookup":
            fields["type"] = self.type_name
            fields["options"] = self.options
        if self.seconds is not None:
            fields["seconds"] = self.seconds
        fields["system"] = self.system
        fields["path"] = self.path
        fields["may_move"] = self.may_move
        return encode(fields)

    @classmethod
    def loads(cls, data: bytes) -> Self:
        """Decode what `dumps` has returned."""
        fields = decode(data)
        return cls(
            kind=fields["what"],
            system=fields["system"],
            path=fields["path"],
            may_move=fields["may_move"],
            type_name=fields.get("type", ""),
            options=fields.get("options"),
            seconds=fields.get("seconds"),
        )


class _DescribedError(TypedDict):
    """The JSON of an exception."""

    types: list[str]  # its class and the bases, the nearest first
    args: list[_ErrorPart]
    attributes: dict[str, _ErrorPart]
    members: list[_DescribedError]  # of a group
    text: str  # as `str` writes it
    line: str  # the text with the name of the class


# Another error; what `_write_part` returns; or None, which stands for the message itself.
_ErrorPart: TypeAlias = _DescribedError | list[str] | None


@cache
def codec_of(kinds: tuple[Any, ...], others: Codec) -> Codec:
    """Return a codec for some types, as far as they can travel, and those of another codec."""
    codec = others
    for kind in kinds:
        with suppress(TypeError, ValueError):  # such as Any, a protocol or a type variable
            codec = Codec(codec, kind)
    return codec


@cache
def reply_codec(kind: Any, others: Codec) -> Codec:
    """Return a codec for the replies and failures that a class of messages declares."""
    declaration = declared(kind)
    return codec_of((declaration.reply, *declaration.failures), others)


def write(value: object, codec: Codec) -> Encoded:
    """Encode a message or a reply.

    Raises:
        Unencodable: If it would not arrive as an equal one.
    """
    cls = class_of(value)
    if not codec.supports(cls):
        codec = codec_of((cls,), codec)
    return codec.encode(value)


def write_options(envelope: MessageEnvelope, codec: Codec) -> dict[str, Any]:
    """Return the options that are set, without the token, as keywords of `SendOptions`.

    Raises:
        Unencodable: If the headers would not arrive as equal ones.
    """
    options: dict[str, Any] = {}
    for name in _SENT_OPTIONS:
        value = getattr(envelope.options, name, None)
        if value is not None:
            options[name] = value
    headers = envelope.outgoing_headers()
    if headers:
        options["headers"] = decode(write(headers, codec).data)
    return options


def write_reply(message: object, reply: object, others: Codec) -> bytes:
    """Encode the reply to a message, or the value with which it fails.

    Raises:
        Unencodable: If it would not arrive as an equal one.
    """
    return pack(write(reply, reply_codec(class_of(message), others)))


def read_reply(message: object, packed: bytes, others: Codec) -> object:
    """Decode what `write_reply` has returned."""
    encoded = unpack(packed)
    try:
        return reply_codec(class_of(message), others).decode(encoded)
    except Undecodable as error:
        hint = "declare it in the message, as in Message[Reply], or in ActorSystem(codec=...)"
        raise Undecodable(encoded.type_name, encoded.data, f"{error.reason}; {hint}") from None


def write_error(message: object, error: BaseException, codec: Codec) -> bytes:
    """Encode the error of a message: its types, its arguments and attributes, and its traceback."""
    text = _valid("".join(traceback.format_exception(error)))
    try:
        return encode([_described(message, error, codec), text])
    except Exception:  # the class of the error is the user's, and may do anything
        return encode([_described(message, RuntimeError(error_text(error)), codec), text])


def read_error(message: object, data: bytes, where: str, codec: Codec) -> BaseException:
    """Make an error again, with the remote traceback as a note.

    It is of its own class, or the nearest base class, that is one of Python's or effactor's own, or
    that the message declares; without one, a `RuntimeError` with the text. Arguments and attributes
    that the codec does not know are replaced by their text.
    """
    described, text = decode(data)
    error = _rebuilt(message, described, codec)
    # Not with `add_note`, which a frozen dataclass refuses.
    vars(error)["__notes__"] = [f"in {where}, another process:\n{text}".rstrip()]
    return error


def _described(
    message: object, error: BaseException, codec: Codec, depth: int = 0
) -> _DescribedError:
    def write_part(value: object) -> _ErrorPart:
        if isinstance(value, BaseException) and depth < _MAX_DEPTH:
            return _described(message, value, codec, depth + 1)
        if value is message and isinstance(error, AskFailed):
            return None  # the sender has the message, and need not be able to decode it
        return _write_part(value, codec)

    args = error.args
    members: list[_DescribedError] = []
    if issubclass(class_of(error), BaseExceptionGroup):
        group = cast("BaseExceptionGroup[BaseException]", error)  # checked above
        args = group.args[:1]
        members = [_described(message, member, codec, depth) for member in group.exceptions]
    attributes = take_apart(error).attributes
    return {
        "types": [_name(kind) for kind in type(error).__mro__ if issubclass(kind, Exception)],
        "args": [write_part(argument) for argument in args],
        "attributes": {name: write_part(value) for name, value in attributes.items()},
        "members": members,
        "text": _valid(text_of(error)),
        "line": error_text(error),
    }


def _rebuilt(message: object, described: _DescribedError, codec: Codec) -> Exception:
    def read_part(part: _ErrorPart) -> object:
        if part is None:
            return message
        if isinstance(part, list):
            return _read_part(part, codec)
        return _rebuilt(message, part, codec)

    args = [read_part(part) for part in described["args"]]
    attributes = {name: read_part(part) for name, part in described["attributes"].items()}
    if described["members"]:
        args.append([read_part(member) for member in described["members"]])
    # The last type is `Exception`, which says less than the line with the name of the class.
    for name in described["types"][:-1]:
        kind = _trusted_class(name, message)
        if kind is None:
            continue
        # Some built-in errors check their arguments. Then the text is the only argument.
        for arguments in (args, [described["text"]]):
            with suppress(TypeError, ValueError):
                return cast("Exception", put_together(ExceptionParts(kind, arguments, attributes)))
    return RuntimeError(described["line"])


def _trusted_class(name: str, message: object) -> type[Exception] | None:
    """Find a class of errors that the message declares, or that is Python's or effactor's."""
    failures = {_name(kind): kind for kind in declared(class_of(message)).failures}
    module, _, qualname = name.partition(":")
    kind: object = failures.get(name) or getattr(_TRUSTED_MODULES.get(module), qualname, None)
    if isinstance(kind, type) and issubclass(kind, Exception):
        return kind
    return None


def _name(kind: type[Any]) -> str:
    return f"{module_of(kind)}:{kind.__qualname__}"


def _write_part(value: object, codec: Codec) -> list[str]:
    """Return the type and the JSON of a value, if it can be encoded, and its text."""
    text = _valid(value) if isinstance(value, str) else quoted(value)
    try:
        encoded = codec.encode(value)
    except Unencodable:
        return ["", "", text]
    return [encoded.type_name, encoded.data.decode(), text]


def _read_part(part: list[str], codec: Codec) -> object:
    name, data, text = part
    try:
        return codec.decode(Encoded(name, data.encode()))
    except Undecodable:
        return text


def _valid(text: str) -> str:
    """Escape what UTF-8 does not have, such as the surrogates in some file names."""
    return text.encode(errors="backslashreplace").decode()
