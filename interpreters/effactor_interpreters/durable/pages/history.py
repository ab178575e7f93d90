"""`RunHistory`: a run as a text, and as a picture for notebooks."""

from importlib import import_module
from importlib.util import find_spec
from typing import Final, final, override

from effactor._internal.quoting import JOINERS, one_line
from effactor_interpreters.durable.pages.one_run import RunView
from effactor_interpreters.durable.pages.timeline import TimelineRow
from effactor_interpreters.durable.pages.times import duration_text

_LINE_WIDTH: Final = 160
_LONGEST_STATE: Final = 1_000  # the maximum length of the last line, which shows the run's state


@final
class RunHistory:
    """The timeline of a durable run, as `Durable.history` has read it.

    Printed, it has a line for each step and wait, with its duration and its outcome. A notebook
    shows it as `effactor ui` does, without a server. That needs Jinja2, which the `ui` extra
    installs.
    """

    def __init__(self, view: RunView) -> None:
        self._view = view

    @override
    def __repr__(self) -> str:
        record = self._view.record
        lines = [f"{record.id}: {self._view.start.what}"]
        if self._view.first:
            lines.append(f"{self._view.first:,} earlier events are not shown")
        lines += map(_line_of, self._view.rows)
        shortened = [one_line(line, _LINE_WIDTH, keep=JOINERS) for line in lines]
        reason = self._view.stuck_descendants or record.reason
        if record.request:
            reason = "; ".join(filter(None, [f"its {record.request} is stored", reason]))
        elif record.is_cancelling:
            reason = "; ".join(filter(None, ["it is being cancelled", reason]))
        state = f"{record.state}: {reason}" if reason else record.state
        # This line gets a higher length limit, because the advice for the operator comes at its
        # end.
        return "\n".join([*shortened, one_line(state, _LONGEST_STATE, keep=JOINERS)])

    def _repr_html_(self) -> str | None:
        """Return HTML for a notebook. Without Jinja2, return None, so that it shows the repr."""
        if find_spec("jinja2") is None:
            return None
        pages = import_module("effactor_interpreters.durable.pages.rendering")  # see `extra_types`
        view = self._view
        style = pages.style_sheet()
        return str(pages.render("notebook", has_server=False, view=view, now=view.now, style=style))


def _line_of(row: TimelineRow) -> str:
    number = "" if row.number is None else row.number
    duration = duration_text(row.ended - row.began) if row.has_duration else ""
    words = [row.name] if row.kind == "more" else [row.kind, row.name, row.receiver]
    if row.is_cleanup:
        words.append("(cleanup)")
    outcome = "waiting" if row.is_open else row.note
    if not outcome and row.value is not None:
        outcome = f"failed: {row.value.first_line}" if row.has_failed else row.value.first_line
    line = f"{number:>5} {duration:>10}  {' '.join(filter(None, words))}"
    return f"{line} -> {outcome}" if outcome else line
