"""Sends an exception to another process, pickling each argument and attribute separately.

Invariants:

* An exception is pickled as a whole only if its class defines `__reduce__` or `__del__`.
* An exception keeps its class whenever the receiver has that class, because the class decides
  whether a failure is declared. A part that cannot be transferred is replaced by `Omitted`, and
  the exception's message stays the same.
* If the receiver lacks the class, the exception arrives as a `RuntimeError` with its message.
"""

import traceback
from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from effactor._internal.exception_parts import ExceptionParts, fill_in, put_together, take_apart
from effactor._internal.quoting import class_of, error_text, quoted, text_of
from effactor._internal.shown_errors import without_secrets
from effactor_interpreters.fibers.diagnosis.exception_notes import note
from effactor_interpreters.storage.values.omitted import Omission, Omitted, OmittedError

if TYPE_CHECKING:
    from effactor_interpreters.hosts.pickling import Copier
    from effactor_interpreters.runtime.state.hosts import HostPacket


class _ErrorPart(NamedTuple):
    """One separately pickled part of an exception: an argument, an attribute or the cause."""

    packet: HostPacket | None  # None if the value cannot be pickled
    omission: Omission  # the placeholder to use if pickling or unpickling fails


class _ErrorState(NamedTuple):
    """An exception's class and parts, each pickled separately.

    A value that occurs twice is pickled only once.
    """

    cls: HostPacket
    arguments: list[_ErrorPart]
    attributes: dict[str, _ErrorPart]
    text: str


class CopiedError(NamedTuple):
    """An exception in the form in which it is sent to another process."""

    content: _ErrorState | HostPacket | None  # a `HostPacket` if it was pickled as a whole
    cause: _ErrorPart | None
    notes: Sequence[str]
    summary: str  # "ClassName: message"
    traceback: str


def copy_error(error: BaseException, copier: Copier) -> CopiedError:
    """Pickle the parts of an exception. Raises `TypeError` if the exception contains itself."""
    if any(error is outer for outer in copier.open_errors):
        raise TypeError("an exception contains itself")
    parts = take_apart(error)
    writer = _PartWriter(error, copier)
    content: _ErrorState | HostPacket | None = None
    copier.open_errors.append(error)
    try:
        with suppress(TypeError):
            content = writer.content(parts)
        cause = None if parts.cause is None else writer.part(parts.cause, "__cause__")
    finally:
        copier.open_errors.pop()
    summary = f"{type(error).__name__}: {text_of(error)}"
    return CopiedError(content, cause, parts.notes, summary, _traceback_of(error))


def _traceback_of(error: BaseException) -> str:
    if error.__traceback__ is None:
        return ""
    report = traceback.TracebackException.from_exception(without_secrets(error))
    vars(report)["__notes__"] = None  # omit the notes here, because they are sent separately
    return "".join(report.format()).rstrip()


class _PartWriter:
    def __init__(self, error: BaseException, copier: Copier) -> None:
        self._error = error
        self._copier = copier
        # The exception's arguments, attributes and causes pickled so far, by `id(value)`.
        self._parts: dict[int, _ErrorPart] = {}

    def content(self, parts: ExceptionParts) -> _ErrorState | HostPacket:
        """Pickle the class, the arguments and the attributes, or raise a TypeError."""
        error = self._error
        cls = parts.cls
        reduces_itself = cls.__module__ != "builtins" and (
            "__reduce__" in vars(cls) or "__reduce_ex__" in vars(cls)
        )
        if reduces_itself or hasattr(cls, "__del__"):
            # Pickle `args` alongside the exception, so that the receiver can restore them.
            # Unpickling calls the exception's constructor, and a constructor that formats its
            # message would format it twice.
            return self._copier.dump((error, error.args), whole=error)
        return _ErrorState(
            cls=self._copier.dump(cls),
            arguments=[
                self.part(each, f"args[{index}]") for index, each in enumerate(parts.arguments)
            ],
            attributes={name: self.part(value, name) for name, value in parts.attributes.items()},
            text=text_of(self._error),
        )

    def part(self, value: object, name: str) -> _ErrorPart:
        if id(value) not in self._parts:
            packet = None
            with suppress(TypeError):
                packet = self._copier.dump(value)
            path = f"{type(self._error).__name__}.{name}"
            description = error_text(value) if value is self._error.__cause__ else quoted(value)
            omission = Omission(path, type(value).__name__, description)
            self._parts[id(value)] = _ErrorPart(packet, omission)
        return self._parts[id(value)]


def rebuild_error(copied: CopiedError, copier: Copier) -> BaseException:
    """Rebuild an exception in the receiving process. This never fails."""
    reader = _PartReader(copier)
    notes = list(copied.notes)
    error: BaseException | None = None
    with suppress(Exception):  # the class may be missing here, or impossible to instantiate
        error = reader.error(copied.content)
    if error is None:
        error = RuntimeError(copied.summary)
        notes.append(
            "its class cannot be rebuilt in this process; it must be installed on both ends, and "
            "its __reduce__ must work if it has one"
        )
    cause = None if copied.cause is None else reader.cause(copied.cause)
    fill_in(error, ExceptionParts(class_of(error), (), {}, cause, notes))
    if copied.traceback:
        note(error, f"raised in another process:\n{copied.traceback}")
    return error


class _PartReader:
    def __init__(self, copier: Copier) -> None:
        self._copier = copier
        # The values unpickled so far, by the `id` of their `_ErrorPart`.
        self._values: dict[int, object] = {}

    def error(self, content: _ErrorState | HostPacket | None) -> BaseException | None:
        if content is None:
            return None
        if not isinstance(content, _ErrorState):
            loaded: tuple[BaseException, tuple[object, ...]] = self._copier.load(content)
            whole, arguments = loaded
            BaseException.__init__(whole, *arguments)
            return whole
        parts = ExceptionParts(
            cls=self._copier.load(content.cls),
            arguments=[self.part(each) for each in content.arguments],
            attributes={name: self.part(each) for name, each in content.attributes.items()},
        )
        error = put_together(parts)
        has_omissions = any(type(value) is Omitted for value in self._values.values())
        if has_omissions and text_of(error) != content.text:
            return put_together(parts, text=content.text)
        return error

    def cause(self, part: _ErrorPart) -> BaseException:
        cause = self.part(part)
        if isinstance(cause, BaseException):
            return cause
        return OmittedError(part.omission.description)

    def part(self, part: _ErrorPart) -> object:
        if id(part) not in self._values:
            value: object = Omitted(part.omission)
            if part.packet is not None:
                with suppress(TypeError):
                    value = self._copier.load(part.packet)
            self._values[id(part)] = value
        return self._values[id(part)]
