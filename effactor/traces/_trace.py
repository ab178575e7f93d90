"""`Trace`: the events of a run or dry run."""

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from types import WrapperDescriptorType
from typing import Any, Final, override

import effactor.traces._formats as formats
from effactor._internal.declared import declared_fields
from effactor._internal.output_encoding import encodable, encodable_html, encodable_mermaid
from effactor._internal.quoting import class_of, one_line, repr_fields, without_shared
from effactor._internal.shown_errors import notes_of
from effactor.actors._errors import HandlerFailed
from effactor.programs._exits import Died, Exit, FailedWith, Succeeded
from effactor.programs._names import format_value
from effactor.traces._folding import folded
from effactor.traces._record import TraceRecord, with_replicas_in_paths
from effactor.traces._sequence import trace_html
from effactor.traces._shape import Shape
from effactor.traces._tree import TEXT_WIDTH, to_text


@dataclass(frozen=True, slots=True, repr=False)
class Trace:
    """The events of a run or dry run, in order.

    `print(trace)` shows a tree; in a notebook it is a diagram. The trace of a dry run is false
    unless the program has succeeded.

    A dry run shows an error with its text, and with the attributes that this text leaves out, as in
    `Declined: no funds (card='visa')`. It omits the fields that the error's class hides from its
    repr. If a fork takes a step in the middle of another section, the tree repeats the heading of
    that section below the fork. Sections that are nested more than 32 deep have no heading, but
    their steps and their skipped cleanups still appear.

    Attributes:
        records: The events.
        outcome: The exit of the program; None if it is unknown, or if the trace contains several
            programs.
    """

    records: tuple[TraceRecord, ...]
    outcome: Exit[Any, Any] | None = None
    # The sections of a dry run, if it has any. It is no argument, so that `dataclasses.replace`
    # does not pass it on to a trace with other records.
    _shape: Shape = field(default=(), init=False, repr=False, compare=False)
    _is_dry_run: bool = field(default=False, init=False, repr=False, compare=False)

    def __bool__(self) -> bool:
        """Return whether the program has succeeded; without an outcome, whether it has records."""
        if self.outcome is None:
            return bool(self.records)
        return isinstance(self.outcome, Succeeded)

    def __len__(self) -> int:
        """Count the records."""
        return len(self.records)

    def __iter__(self) -> Iterator[TraceRecord]:
        """Iterate over the records in order."""
        return iter(self.records)

    def _of_dry_run(self, shape: Shape) -> Trace:
        trace = Trace(self.records, self.outcome)
        object.__setattr__(trace, "_shape", shape)
        object.__setattr__(trace, "_is_dry_run", True)
        return trace

    def _shown_records(self) -> list[TraceRecord]:
        shown = with_error_attributes if self._is_dry_run else with_replicas_in_paths
        return [shown(record) for record in self.records]

    def _to_text(self) -> str:
        """Write the trace as a tree.

        Returns:
            A line for each record. Characters that `sys.stdout` cannot encode are replaced.
        """
        ending = ""
        if self._is_dry_run and isinstance(self.outcome, Died):
            ending = f"raises {_with_advice(self.outcome.defect)}"
        return encodable(to_text(self._shown_records(), self._shape, ending=ending))

    def to_mermaid(self) -> str:
        """Draw the trace as a Mermaid sequence diagram.

        In the trace of a dry run, timeouts, retries, permits, cleanups, forks and concurrent
        branches are boxes. The trace of a simulation shows the one order that its run took.

        Returns:
            The diagram's source for Markdown, a notebook or the Mermaid editor. Long texts are
            shortened, a long dry run is folded as in `to_html`, and a diagram that is too large
            for Mermaid is cut. `to_json` is always complete.
        """
        records = self._shown_records()
        if not self._is_dry_run:
            return encodable_mermaid(formats.to_mermaid(records))
        shape = folded(records, self._shape)
        return encodable_mermaid(formats.to_mermaid(records, shape=shape, width=TEXT_WIDTH))

    def to_json(self) -> str:
        """Write the trace as JSON.

        Returns:
            An object with `records` and `outcome`. A message is an object with `type` and `fields`,
            without fields that its class excludes from its repr. Equal traces have equal `records`.
            A dry run with sections, such as timeouts or cleanups, also has `shape`: a list of step
            numbers and sections. A section has a `kind`, mostly a `label`, and such a list in
            `parts`. If it has taken no step, it also has a `status` and a `program`.
        """
        return formats.to_json(self)

    def to_html(self) -> str:
        """Draw the trace as a sequence diagram in HTML.

        Returns:
            An element for any page, which can also be saved as a page of its own. It needs no
            script and no network. Long values are shortened, and spelled out below the diagram.
            More than 200 rows are folded, except for the start, the outcome, and the first and the
            latest failures and compensations.
        """
        return encodable_html(trace_html(self._shown_records(), self._shape))

    def _repr_mimebundle_(self, **_options: object) -> dict[str, str]:
        """Show the diagram in a notebook."""
        return formats.for_notebooks(self._to_text(), self.to_html())

    @override
    def __str__(self) -> str:
        return self._to_text()

    @override
    def __repr__(self) -> str:
        return f"<Trace of {len(self.records)} records>"


# ------------------------------------------------------------ errors

_WIDTH: Final = 120  # of the text and the attributes together
_LEAST_TEXT: Final = 50  # how much of a long text stays, however many attributes follow
_VALUE_WIDTH: Final = 60
_ADVICE_WIDTH: Final = 2_000  # enough for any advice, but a user's message may hold a megabyte

# The starts of the notes that name the failed step or a `named` program. The tree shows both.
_LOCATION_NOTES: Final = ("in dry_run(program): ", "in '", 'in "')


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


def _with_advice(defect: BaseException) -> str:
    """Describe a defect in one line, with its whole message and the notes that may give advice."""
    text = format_value(_drawn(defect, _ADVICE_WIDTH), _ADVICE_WIDTH)
    notes = [
        one_line(without_shared(note), _ADVICE_WIDTH)
        for note in notes_of(defect)
        if not note.startswith(_LOCATION_NOTES)
    ]
    return "; ".join([text, *notes])


# `Any`, because the result takes the place of an exception.
def _drawn(error: object, width: int = _WIDTH) -> Any:
    raised = error.cause if isinstance(error, HandlerFailed) else error
    if not isinstance(raised, BaseException):
        return error
    values = [f"{name}={format_value(value, _VALUE_WIDTH)}" for name, value in _omitted(raised)]
    # The text of an error with a hidden field is its repr, which has the other fields.
    values = [value for value in values if value not in format_value(error, width)]
    if not values:
        return error
    attributes = f" ({', '.join(values)})"
    text = format_value(error, max(_LEAST_TEXT, width - len(attributes)))
    return _Drawn(one_line(text + attributes, width))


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
