"""An exception travels as the parts that `take_apart` finds, each in a pickle of its own.

Invariants:

* Only a class that has a `__reduce__` of its own, or a `__del__`, is left to pickle as a whole.
* The class decides whether a failure is declared, so it arrives whenever the other end has it. A
  part that cannot travel is replaced by `Omitted`, and the text stays as it was.
* Without its class, an exception arrives as a `RuntimeError` with its text.
"""

from __future__ import annotations

import traceback
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from effactor._internal.exception_parts import ExceptionParts, fill_in, put_together, take_apart
from effactor._internal.quoting import class_of, error_text, quoted, text_of
from effactor_interpreters.fibers.exception_notes import note
from effactor_interpreters.storage.values.omitted import Omission, Omitted, OmittedError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor_interpreters.hosts.pickling import Copier
    from effactor_interpreters.runtime.state.hosts import LinkPacket


class _ErrorPart(NamedTuple):
    """An argument, an attribute or the cause."""

    packet: LinkPacket | None  # None if it cannot be pickled
    omission: Omission  # what replaces it then, or if it cannot be unpickled


class _ErrorState(NamedTuple):
    """What an error consists of. A value that it has twice travels once."""

    cls: LinkPacket
    arguments: list[_ErrorPart]
    attributes: dict[str, _ErrorPart]
    text: str


class CopiedError(NamedTuple):
    """An error on its way."""

    content: _ErrorState | LinkPacket | None  # a packet if it has pickled itself
    cause: _ErrorPart | None
    notes: Sequence[str]
    summary: str  # its class and its text
    traceback: str


def copy_error(error: BaseException, copier: Copier) -> CopiedError:
    """Pickle the parts of an error. Raise a TypeError if it is a part of itself."""
    if any(error is outer for outer in copier.open_errors):
        raise TypeError("an exception contains itself")
    parts = take_apart(error)
    writer = _PartWriter(error, copier)
    content: _ErrorState | LinkPacket | None = None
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
    report = traceback.TracebackException.from_exception(error)
    vars(report)["__notes__"] = None  # they travel as notes
    return "".join(report.format()).rstrip()


class _PartWriter:
    def __init__(self, error: BaseException, copier: Copier) -> None:
        self._error = error
        self._copier = copier
        self._parts: dict[int, _ErrorPart] = {}  # by the `id` of the value

    def content(self, parts: ExceptionParts) -> _ErrorState | LinkPacket:
        """Pickle the class, the arguments and the attributes, or raise a TypeError."""
        error = self._error
        cls = parts.cls
        reduces_itself = cls.__module__ != "builtins" and (
            "__reduce__" in vars(cls) or "__reduce_ex__" in vars(cls)
        )
        if reduces_itself or hasattr(cls, "__del__"):
            # With `args`, because a constructor that builds the text builds it a second time.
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
    """Make the error at the other end. This never fails."""
    reader = _PartReader(copier)
    notes = list(copied.notes)
    error: BaseException | None = None
    with suppress(Exception):  # its class is missing, or cannot be made in this way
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
        self._values: dict[int, object] = {}  # by the `id` of the part

    def error(self, content: _ErrorState | LinkPacket | None) -> BaseException | None:
        if content is None:
            return None
        if not isinstance(content, _ErrorState):
            whole: BaseException
            whole, arguments = self._copier.load(content)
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
