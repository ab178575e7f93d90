"""Encode messages, replies and errors for other processes. Pickle is never used."""

from __future__ import annotations

import builtins
import traceback
from contextlib import suppress
from functools import cache
from typing import TYPE_CHECKING, Any, Final

from effactor import errors
from effactor._module_names import module_of
from effactor._quoting import class_of, error_text, quoted, text_of
from effactor.actors._message import declared
from effactor.errors import AskFailed, Undecodable, Unencodable
from effactor.topics._codecs import Codec, Encoded
from effactor.topics._json.errors import new_error
from effactor_interpreters.brokers.redis.client import decode, encode, pack, unpack

if TYPE_CHECKING:
    from effactor_interpreters.runtime.messages.envelope import MessageEnvelope

_DEEPEST: Final = 3
"""Levels of errors within the arguments of errors that travel as errors. They may form a cycle."""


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


def write(value: Any, codec: Codec) -> Encoded:
    """Encode a message or a reply.

    Raises:
        Unencodable: If it would not arrive as an equal one.
    """
    cls = class_of(value)
    return (codec if codec.supports(cls) else codec_of((cls,), codec)).encode(value)


def write_options(envelope: MessageEnvelope, codec: Codec) -> dict[str, Any]:
    """Return the options that are set, without the token, as keywords of `SendOptions`.

    Raises:
        Unencodable: If the headers would not arrive as equal ones.
    """
    options = envelope.options
    names = "id", "correlation_id", "priority", "time_to_live"
    chosen = {name: value for name in names if (value := getattr(options, name, None)) is not None}
    if headers := envelope.headers_to_go():
        chosen["headers"] = decode(write(headers, codec).data)
    return chosen


def write_reply(message: Any, reply: Any, others: Codec) -> bytes:
    """Encode the reply to a message, or the value with which it fails.

    Raises:
        Unencodable: If it would not arrive as an equal one.
    """
    return pack(write(reply, reply_codec(class_of(message), others)))


def read_reply(message: Any, packed: bytes, others: Codec) -> Any:
    """Decode what `write_reply` has returned."""
    encoded = unpack(packed)
    try:
        return reply_codec(class_of(message), others).decode(encoded)
    except Undecodable as error:
        hint = "declare it in the message, as in Message[Reply], or in ActorSystem(codec=...)"
        raise Undecodable(*encoded[:2], f"{error.reason}; {hint}") from None


def write_error(message: Any, error: BaseException, codec: Codec) -> bytes:
    """Encode the error of a message: its types, its arguments and attributes, and its traceback."""
    text = _valid("".join(traceback.format_exception(error)))
    try:
        return encode([_described(message, error, codec), text])
    except Exception:  # the class of the error is the user's, and may do anything
        return encode([_described(message, RuntimeError(error_text(error)), codec), text])


def read_error(message: Any, data: bytes, where: str, codec: Codec) -> BaseException:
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


def _described(message: Any, error: BaseException, codec: Codec, depth: int = 0) -> dict[str, Any]:
    def part(value: Any) -> Any:
        if isinstance(value, BaseException) and depth < _DEEPEST:
            return _described(message, value, codec, depth + 1)
        # The sender has the message, and need not be able to decode it.
        is_known = value is message and isinstance(error, AskFailed)
        return None if is_known else _write_part(value, codec)

    # With the names of the files, which an OSError leaves out of its arguments.
    args = OSError.__reduce__(error)[1] if isinstance(error, OSError) else error.args
    members: list[Any] = []
    if issubclass(class_of(error), BaseExceptionGroup):
        group: Any = error
        args = error.args[:1]
        members = [_described(message, each, codec, depth) for each in group.exceptions]
    return {
        "types": [_name(kind) for kind in type(error).__mro__ if issubclass(kind, Exception)],
        "args": [part(each) for each in args],
        "attributes": {name: part(each) for name, each in vars(error).items() if name[:2] != "__"},
        "members": members,
        "text": _valid(text_of(error)),
        "line": error_text(error),
    }


def _rebuilt(message: Any, described: dict[str, Any], codec: Codec) -> Exception:
    def part(written: Any) -> Any:
        if type(written) is list:
            return _read_part(written, codec)  # pyright: ignore[reportUnknownArgumentType]
        return message if written is None else _rebuilt(message, written, codec)

    known = {_name(kind): kind for kind in declared(class_of(message)).failures}
    args = [part(each) for each in described["args"]]
    attributes = {name: part(each) for name, each in described["attributes"].items()}
    if described["members"]:
        args.append([part(each) for each in described["members"]])
    for name in described["types"][:-1]:  # `Exception` says less than the text
        module, _, short = name.partition(":")
        home: Any = {"builtins": builtins, "effactor": errors, errors.__name__: errors}.get(module)
        kind: Any = known.get(name) or getattr(home, short, None)
        if not isinstance(kind, type) or not issubclass(kind, Exception):
            continue
        for each in (args, [described["text"]]):
            with suppress(TypeError, ValueError):  # some built-in errors check their arguments
                return new_error(kind, each, attributes)
    return RuntimeError(described["line"])


def _name(kind: type[Any]) -> str:
    return f"{module_of(kind)}:{kind.__qualname__}"


def _write_part(value: Any, codec: Codec) -> list[str]:
    """Return the type and the JSON of a value, if it can be encoded, and its text."""
    text = _valid(value) if isinstance(value, str) else quoted(value)
    try:
        name, data, _ = codec.encode(value)
    except Unencodable:
        return ["", "", text]
    return [name, data.decode(), text]


def _read_part(part: list[str], codec: Codec) -> Any:
    name, data, text = part
    try:
        return codec.decode(Encoded(name, data.encode()))
    except Undecodable:
        return text


def _valid(text: str) -> str:
    """Escape what UTF-8 does not have, such as the surrogates in some file names."""
    return text.encode(errors="backslashreplace").decode()
