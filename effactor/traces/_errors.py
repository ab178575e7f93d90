"""How a dry run draws an error: with its text, and with the attributes that the text leaves out."""

from dataclasses import dataclass, replace
from types import WrapperDescriptorType
from typing import Any, Final, override

from effactor._internal.declared import declared_fields
from effactor._internal.quoting import class_of, one_line, repr_fields
from effactor.actors._errors import HandlerFailed
from effactor.programs._exits import Died, FailedWith
from effactor.programs._names import format_value
from effactor.traces._record import TraceRecord

_WIDTH: Final = 120  # of the text and the attributes together
_LEAST_TEXT: Final = 50  # how much of a long text stays, however many attributes follow
_VALUE_WIDTH: Final = 60


@dataclass(repr=False)
class _Drawn:
    text: str

    @override
    def __repr__(self) -> str:
        return self.text


def with_error_attributes(record: TraceRecord) -> TraceRecord:
    """Return a record for display, in which an error also shows its attributes."""
    subject = record.subject
    if record.kind == "failure":
        return replace(record, subject=_drawn(subject))
    if record.kind == "end" and class_of(subject) is FailedWith:
        return replace(record, subject=FailedWith(_drawn(subject.error)))
    if record.kind == "end" and class_of(subject) is Died:
        return replace(record, subject=Died(_drawn(subject.defect)))
    return record


# `Any`, because the result takes the place of an exception.
def _drawn(error: object) -> Any:
    raised = error.cause if isinstance(error, HandlerFailed) else error
    if not isinstance(raised, BaseException):
        return error
    values = [f"{name}={format_value(value, _VALUE_WIDTH)}" for name, value in _omitted(raised)]
    # The text of an error with a hidden field is its repr, which has the other fields.
    values = [value for value in values if value not in format_value(error, _WIDTH)]
    if not values:
        return error
    attributes = f" ({', '.join(values)})"
    text = format_value(error, max(_LEAST_TEXT, _WIDTH - len(attributes)))
    return _Drawn(one_line(text + attributes, _WIDTH))


def _omitted(error: BaseException) -> list[tuple[str, object]]:
    """List the public attributes of *error* that its class does not hide, and `str` may omit."""
    cls = class_of(error)
    attributes = repr_fields(error)
    if attributes is None:
        # A hand-written repr, or a field without one, may hide a secret.
        may_hide = not isinstance(cls.__repr__, WrapperDescriptorType) or declared_fields(cls)
        attributes = [] if may_hide else list(vars(error).items())
    printed = error.args if isinstance(cls.__str__, WrapperDescriptorType) else ()
    return [
        (name, value)
        for name, value in attributes
        if not name.startswith("_") and not any(value is argument for argument in printed)
    ]
