"""How messages, replies and errors are stored: as JSON. Pickle is never used."""

import json
import traceback
from contextlib import suppress
from functools import cache
from importlib import import_module
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypedDict, cast

from effactor._internal.exception_parts import (
    ExceptionParts,
    is_private_connection,
    put_together,
    take_apart,
)
from effactor._internal.module_names import module_of
from effactor._internal.quoting import class_of, error_text, quoted, text_of
from effactor._internal.shown_errors import without_secrets
from effactor.actors._envelope import SendOptions
from effactor.actors._errors import AskFailed
from effactor.actors._message import declaration_of
from effactor.programs._errors import Failed
from effactor.topics._codecs import Codec, Encoded, encoded_from
from effactor.topics._errors import Undecodable, Unencodable
from effactor_interpreters.redis.server import Entry, Fields, StoredReply
from effactor_interpreters.storage.lazy_user_imports import load_lazy_imports

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope


_MAX_DEPTH: Final = 3
"""How many levels of exceptions nested inside other exceptions are encoded. The limit guards
against cycles.
"""


# We only rebuild an exception if its class comes from one of these modules, or is declared by the
# message.
_TRUSTED_MODULES: Final = frozenset({"builtins", "effactor", "effactor.errors"})


class _DescribedError(TypedDict):
    """The JSON representation of an exception."""

    types: list[str]  # the names of its class and base classes, in MRO order
    args: list[_ErrorPart]
    attributes: dict[str, _ErrorPart]
    members: list[_DescribedError]  # the sub-exceptions of an exception group
    text: str  # `str(error)`
    line: str  # "ClassName: message"


# An exception's argument or attribute. It is a nested exception, the list of `_write_part` for
# other values, or None as a placeholder for the message that failed.
type _ErrorPart = _DescribedError | list[str] | None


@cache
def codec_of(kinds: tuple[Any, ...], others: Codec) -> Codec:
    """Return a codec for the serializable types in *kinds*, plus all types that *others* knows."""
    codec = others
    for kind in kinds:
        with suppress(TypeError, ValueError):  # skip `Any`, protocols, type variables and the like
            codec = Codec(codec, kind)
    return codec


@cache
def reply_codec(kind: Any, others: Codec) -> Codec:
    """Return a codec for the reply and failure types that the message class *kind* declares."""
    declaration = declaration_of(kind)
    # mypy wrongly rejects classes as arguments of a cached function:
    # https://github.com/python/mypy/issues/11470
    return codec_of((declaration.reply, *declaration.failures), others)  # type: ignore[arg-type]


def write(value: object, codec: Codec) -> Encoded:
    """Encode a message or a reply.

    Raises:
        Unencodable: If decoding would not give back an equal value.
    """
    cls = class_of(value)
    if not codec._supports(cls):
        codec = codec_of((cls,), codec)
    return codec.encode(value)


def write_message(envelope: MessageEnvelope, codec: Codec, reply_to: str) -> Fields:
    """Encode a message as the fields of a stream entry. *reply_to* is empty for a tell.

    Raises:
        Unencodable: If the message or its headers would not decode to equal values.
    """
    encoded = write(envelope.message, codec)
    options: dict[str, object] = {}
    if envelope.correlation_id != envelope.id:
        options["correlation_id"] = envelope.correlation_id
    if envelope.time_to_live is not None:
        options["time_to_live"] = envelope.time_to_live
        options["sent_at"] = envelope.sent_at.timestamp()
    headers = envelope.outgoing_headers()
    if headers:
        options["headers"] = json.loads(write(headers, codec).data)
    fields = {
        b"id": envelope.id.encode(),
        b"type": encoded.type_name.encode(),
        b"data": encoded.data,
        b"options": json.dumps(options).encode() if options else b"",
        b"reply_to": reply_to.encode(),
    }
    if encoded.headers:
        fields[b"details"] = encoded._details
    return fields


class ReadMessage(NamedTuple):
    """A decoded mailbox entry.

    Attributes:
        sent_at: The sending time in seconds since 1970, or None if there is no time to live.
    """

    message: object
    options: SendOptions
    sent_at: float | None


def read_message(entry: Entry, codec: Codec) -> ReadMessage:
    """Decode an entry, ignoring unknown fields and options, which a newer version may add.

    Raises:
        Undecodable: If it is malformed, or the codec does not know its type.
    """
    try:
        details = entry.fields.get(b"details", b"")
        encoded = encoded_from(entry.text(b"type"), entry.fields[b"data"], details)
        stored_options = entry.fields.get(b"options")
        given: dict[str, Any] = json.loads(stored_options) if stored_options else {}
        options = SendOptions(
            id=entry.message_id,
            correlation_id=given.get("correlation_id"),
            headers=given.get("headers", {}),
            time_to_live=given.get("time_to_live"),
        )
        sent_at = float(given["sent_at"]) if "sent_at" in given else None
    except Exception as error:  # another program may have written anything into the entry
        reason = f"its entry is malformed: {error_text(error)}"
        raise Undecodable(entry.text(b"type"), entry.fields.get(b"data", b""), reason) from None
    load_lazy_imports()  # the message may be of a subclass
    try:
        return ReadMessage(codec.decode(encoded), options, sent_at)
    except Undecodable as error:
        hint = "declare the class in a handler of the actor, or in ActorSystem(codec=...)"
        raise Undecodable(encoded.type_name, encoded.data, f"{error.reason}; {hint}") from None


def write_result(entry: Entry, message: object, value: object, codec: Codec) -> StoredReply:
    """Encode a handler's return value. If that fails, encode the encoding error instead."""
    return _write_value(entry, "result", message, value, codec)


def write_raised(entry: Entry, message: object, error: BaseException, codec: Codec) -> StoredReply:
    """Encode the exception that a handler raised."""
    if type(error) is Failed:  # `Failed` wraps a failure value that is not an exception
        return _write_value(entry, "failure", message, error.error, codec)
    return _reply_to(entry, "raised", Encoded("", write_error(message, error, codec)))


def write_refusal(entry: Entry, message: object, error: BaseException, codec: Codec) -> StoredReply:
    """Encode *error* as a "refused" reply, which means that no handler completed the message."""
    return _reply_to(entry, "refused", Encoded("", write_error(message, error, codec)))


def _write_value(
    entry: Entry, kind: str, message: object, value: object, codec: Codec
) -> StoredReply:
    try:
        return _reply_to(entry, kind, write(value, reply_codec(class_of(message), codec)))
    except Unencodable as error:
        return write_raised(entry, message, error, codec)


def _reply_to(entry: Entry, kind: str, encoded: Encoded) -> StoredReply:
    reply_to = entry.text(b"reply_to")
    return StoredReply(reply_to, kind, encoded.type_name, encoded.data, details=encoded._details)


def read_value(message: object, reply: StoredReply, others: Codec) -> object:
    """Decode a handler's return value, or its failure value."""
    encoded = encoded_from(reply.type_name, reply.data, reply.details)
    try:
        return reply_codec(class_of(message), others).decode(encoded)
    except Undecodable as error:
        hint = "declare it in the message, as in Message[Reply], or in ActorSystem(codec=...)"
        raise Undecodable(reply.type_name, reply.data, f"{error.reason}; {hint}") from None


def write_error(message: object, error: BaseException, codec: Codec) -> bytes:
    """Encode an exception with its class names, arguments, attributes and traceback."""
    text = _escape_surrogates("".join(traceback.format_exception(without_secrets(error))))
    try:
        described = _described(message, error, codec)
    except Exception:  # inspecting a user-defined exception can raise anything
        described = _described(message, RuntimeError(error_text(error)), codec)
    return json.dumps([described, text]).encode()


def read_error(message: object, data: bytes, where: str, codec: Codec) -> BaseException:
    """Rebuild an exception, and attach the remote traceback as a note.

    Only trusted classes are used: Python's, effactor's, and those that the message declares. We
    take the exception's own class or its nearest trusted base, and fall back to `RuntimeError`.
    Arguments and attributes that the codec cannot decode are replaced by their text.
    """
    described, text, *_of_later_releases = json.loads(data)
    error = _rebuild_error(message, described, codec)
    # Set the notes directly, because `add_note` fails on a frozen dataclass.
    vars(error)["__notes__"] = [f"in the actor of {where}:\n{text}".rstrip()]
    return error


def _described(
    message: object, error: BaseException, codec: Codec, depth: int = 0
) -> _DescribedError:
    def write_part(value: object) -> _ErrorPart:
        if isinstance(value, BaseException) and depth < _MAX_DEPTH:
            return _described(message, value, codec, depth + 1)
        if value is message and isinstance(error, AskFailed):
            # The error refers to the message that failed. Write None in its place, because the
            # sender still has the original message, and may be unable to decode a copy.
            return None
        return _write_part(value, codec)

    args = error.args
    members: list[_DescribedError] = []
    if issubclass(class_of(error), BaseExceptionGroup):
        group = cast("BaseExceptionGroup[BaseException]", error)
        args = group.args[:1]
        members = [_described(message, member, codec, depth) for member in group.exceptions]
    attributes = {
        name: value
        for name, value in take_apart(error).attributes.items()
        if not is_private_connection(name, value)
    }
    return {
        "types": [_name(kind) for kind in type(error).__mro__ if issubclass(kind, Exception)],
        "args": [write_part(argument) for argument in args],
        "attributes": {name: write_part(value) for name, value in attributes.items()},
        "members": members,
        "text": _escape_surrogates(text_of(error)),
        "line": error_text(error),
    }


def _rebuild_error(message: object, described: _DescribedError, codec: Codec) -> Exception:
    def read_part(part: _ErrorPart) -> object:
        if part is None:
            return message
        if isinstance(part, list):
            return _read_part(part, codec)
        return _rebuild_error(message, part, codec)

    args = [read_part(part) for part in described["args"]]
    attributes = {name: read_part(part) for name, part in described["attributes"].items()}
    if described["members"]:
        args.append([read_part(member) for member in described["members"]])
    # Skip the last type, `Exception`. The `RuntimeError` fallback is more useful, because its
    # message includes the original class name.
    for name in described["types"][:-1]:
        kind = _trusted_class(name, message)
        if kind is None:
            continue
        # Some built-in exceptions validate their arguments. If that fails, retry with just the
        # message.
        for arguments in (args, [described["text"]]):
            with suppress(TypeError, ValueError):
                return cast("Exception", put_together(ExceptionParts(kind, arguments, attributes)))
    return RuntimeError(described["line"])


def _trusted_class(name: str, message: object) -> type[Exception] | None:
    """Look up an exception class among Python's, effactor's, and those *message* declares."""
    failures = {_name(kind): kind for kind in declaration_of(class_of(message)).failures}
    module, _, qualname = name.partition(":")
    kind: object = failures.get(name)
    if kind is None and module in _TRUSTED_MODULES:
        kind = getattr(import_module(module), qualname, None)
    if isinstance(kind, type) and issubclass(kind, Exception):
        return kind
    return None


def _name(kind: type[Any]) -> str:
    return f"{module_of(kind)}:{kind.__qualname__}"


def _write_part(value: object, codec: Codec) -> list[str]:
    """Return `[type name, JSON, text, details]`, with only the text if *value* is unencodable."""
    text = _escape_surrogates(value) if isinstance(value, str) else quoted(value)
    try:
        encoded = codec.encode(value)
    except Unencodable:
        return ["", "", text]
    return [encoded.type_name, encoded.data.decode(), text, encoded._details.decode()]


def _read_part(part: list[str], codec: Codec) -> object:
    name, data, text, details, *_of_later_releases = [*part, ""]
    try:
        return codec.decode(encoded_from(name, data.encode(), details.encode()))
    except Undecodable:
        return text


def _escape_surrogates(text: str) -> str:
    """Escape characters that UTF-8 cannot encode, such as the surrogates in some file names."""
    return text.encode(errors="backslashreplace").decode()
