"""Draw the records of a failure for Mermaid, with a legend of the texts that are too long."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final

from effactor.programs._names import format_value
from effactor.traces._formats import ARROWS, escaped, label, to_mermaid
from effactor.traces._record import TraceRecord, describe_record
from effactor_interpreters.simulation.reports.legend import FULL_WIDTH, Legend
from effactor_interpreters.simulation.world.signal_log import Receipt, Words

_WIDTH: Final = 60  # `to_mermaid` cuts longer texts
_LEGEND_LINES: Final = 40
_MAX_SIZE: Final = 50_000  # in characters; Mermaid refuses a larger diagram
_OF_VALUES: Final = frozenset({"ask", "tell", "reply", "failure", "publish"})


def mermaid_with_legend(records: Sequence[TraceRecord], notes: Mapping[int, str]) -> str:
    """Like `to_mermaid`, but the last notes spell out each name and label that was cut."""
    legend = Legend()
    paths = dict.fromkeys(path for record in records for path in (record.source, record.target))
    names = {path: legend.shorten(path, path, _WIDTH, is_important=True) for path in paths}
    shortened: list[TraceRecord] = []
    for record in records:
        fitting = _with_short_text(record, legend)
        shortened.append(replace(fitting, source=names[record.source], target=names[record.target]))
    source = to_mermaid(shortened, notes)
    lines = legend.lines(_WIDTH, _LEGEND_LINES)
    last_notes = "".join(f"\n    Note over p1: {escaped(line)}" for line in lines)
    return source + last_notes if len(source + last_notes) <= _MAX_SIZE else source


def _with_short_text(record: TraceRecord, legend: Legend) -> TraceRecord:
    if record.kind in ARROWS and record.source != record.target:
        if record.kind not in _OF_VALUES or len(label(record)) <= _WIDTH:
            return record
        full = format_value(record.subject, FULL_WIDTH)
        return replace(record, subject=Words(legend.shorten(full, full, _WIDTH)))
    subject = record.subject
    full = subject.text(FULL_WIDTH) if isinstance(subject, Receipt) else describe_record(record)
    if len(full) <= _WIDTH:
        return record
    return replace(record, kind="io", subject=legend.shorten(full, full, _WIDTH))
