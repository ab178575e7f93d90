"""Tells a copy of a message from another request, and marks the drops that no retry can change."""

import hashlib
import pickle
from dataclasses import fields, is_dataclass
from io import BytesIO
from types import FunctionType
from typing import (
    Any,
    Final,
    Literal,
    NoReturn,
    Protocol,
    cast,
    final,
    is_protocol,
    override,
)

from effactor._internal.quoting import class_of
from effactor._internal.sizes import why_too_large
from effactor._internal.type_aliases import origin_of, unaliased
from effactor.actors._envelope import MiddlewareContext
from effactor.actors._errors import MessageDropped
from effactor.actors._message import reply_type_of
from effactor.programs._type_hints import fits

FinalDrop = Literal["was_handled", "bad_key"]

# `drop_for_good` sets this attribute. Consumer groups, Redis mailboxes and the outbox read it with
# `final_drop_of`. We use no subclass, because messages would show its private name.
_MARK: Final = "__effactor_final_drop__"


def drop_for_good(ctx: MiddlewareContext, kind: FinalDrop, reason: str) -> NoReturn:
    """Drop a message that would be dropped again in each further attempt."""
    try:
        ctx.drop(reason)
    except MessageDropped as error:
        vars(error)[_MARK] = kind
        raise


def final_drop_of(error: BaseException, message: object) -> FinalDrop | None:
    """Return why *message* itself was dropped for good, or None for any other error."""
    if not isinstance(error, MessageDropped) or error.message is not message:
        return None
    kind: FinalDrop | None = vars(error).get(_MARK)
    return kind


class _RuntimeContext(Protocol):
    """The private part of the runtime's `MiddlewareContext` that this module reads."""

    def annotated_replies(self, message: object) -> list[object]: ...


def needs_reply(ctx: MiddlewareContext, message: object) -> bool:
    """Return whether None does not fit the reply type of a message, or else of its handlers."""
    declared = reply_type_of(class_of(message))
    if declared is not Any:
        return _excludes_none(declared)
    annotated = cast("_RuntimeContext", ctx).annotated_replies(message)
    return bool(annotated) and all(map(_excludes_none, annotated))


def _excludes_none(annotation: object) -> bool:
    reply = unaliased(annotation)
    return is_protocol(origin_of(reply) or reply) or not fits(None, reply)


@final
class Request:
    """A message as it was on arrival.

    `==` alone would not do. A class may have no `__eq__`, a handler may change its message, and a
    sender may change one object and send it again. So we also keep digests of the content.
    """

    __slots__ = ("_digests", "_message")

    def __init__(self, message: object) -> None:
        self._message = message
        self._digests = _digests_of(message)

    def is_copied_by(self, later: Request) -> bool:
        """Return whether *later* has the content that this message had."""
        if None not in self._digests and self._digests == later._digests:
            return True
        if _digests_of(self._message) != self._digests:
            return False  # the message has changed since, so `==` says nothing about what it was
        try:
            return self._message is later._message or bool(self._message == later._message)
        except Exception:  # as with the arrays of NumPy
            return False


@final
class _ContentPickler(pickle.Pickler):
    """Writes bytes that are only compared within this process, and are never loaded."""

    @override
    def persistent_id(self, obj: object) -> int | None:
        # Classes and functions count by identity, so local ones work too.
        return id(obj) if isinstance(obj, type | FunctionType) else None


def _digests_of(message: object) -> list[bytes | None]:
    """Return a digest of each part of a message, so that one lock does not hide all other parts."""
    attributes: dict[str, object] = getattr(message, "__dict__", {})
    if is_dataclass(message) and not isinstance(message, type):
        declared = {it.name: getattr(message, it.name, None) for it in fields(message)}
        ignored = {it.name for it in fields(message) if not it.compare}
        parts = (attributes | declared).items()
        return [_digest_of(part) for part in parts if part[0] not in ignored]
    whole = _digest_of(message)
    if whole is not None:
        return [whole]
    items = cast("dict[object, object]", message) if isinstance(message, dict) else attributes
    return [None, *map(_digest_of, items.items())]


def _digest_of(value: object) -> bytes | None:
    """Return a digest of a value's content, or None if it cannot be pickled."""
    if why_too_large(value, attributes="all"):
        return None
    data = BytesIO()
    pickler = _ContentPickler(data)
    # Without its memo, pickle writes two equal strings like one string that occurs twice:
    # https://docs.python.org/3/library/pickle.html#pickle.Pickler.fast
    pickler.fast = True
    try:
        pickler.dump(value)
    except Exception:  # a user's `__reduce__` may raise anything
        return None
    return hashlib.sha256(data.getvalue()).digest()
