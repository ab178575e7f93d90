"""Write a failure as one HTML page: the failing run beside one that passes.

It runs no script and loads nothing, so that it can be sent and opened anywhere. Whatever comes from
the user (messages, errors, names) is text and nothing else: it is escaped, and a content security
policy forbids the page to load or run anything.
"""

from __future__ import annotations

from dataclasses import dataclass
from html import escape
from itertools import takewhile
from typing import TYPE_CHECKING, Final

from effactor._quoting import one_line
from effactor_interpreters.simulation.events.events import short
from effactor_interpreters.simulation.reports.diagram import (
    ARROWS,
    SHOWN,
    Folded,
    fold,
    label,
    note,
)

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

    from effactor.traces._record import TraceRecord

_TEXT: Final = 160  # characters of a step
_EQUAL: Final = 8  # steps before the first difference that are shown
_MOST: Final = 300  # steps that are shown from there on
_MANY: Final = 30  # from more steps than this on, those that come again are folded
_ATTRIBUTES: Final = 4
_BACK: Final = frozenset({"reply", "started", "failure"})

_STYLE: Final = """
:root { color-scheme: light dark; --text: #1c2430; --page: #fff; --quiet: #5a6472;
  --line: #d5dae2; --bad: #a3172d; --first: #fff0c2; --code: #f3f5f8; }
@media (prefers-color-scheme: dark) { :root { --text: #e6e9ef; --page: #14181f; --quiet: #a3adbb;
  --line: #3a4350; --bad: #ff9aa8; --first: #4d3f0e; --code: #222933; } }
body { font: 16px/1.5 system-ui, sans-serif; margin: 0 auto; padding: 1.5rem; max-width: 90rem;
  color: var(--text); background: var(--page); overflow-wrap: anywhere; }
h1 { font-size: 1.4rem; color: var(--bad); white-space: pre-wrap; }
h2 { font-size: 1.1rem; }
.quiet, .same { color: var(--quiet); }
.runs { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(100%, 30rem), 1fr));
  gap: 1.5rem; }
table { border-collapse: collapse; width: 100%; }
th { overflow-wrap: normal; }
th, td { text-align: left; vertical-align: top; padding: .35em .5em;
  border-bottom: 1px solid var(--line); }
td, pre { font: 13px/1.5 ui-monospace, monospace; }
td div + div, .mark { display: block; }
.first { background: var(--first); }
.mark { font-family: system-ui, sans-serif; font-weight: 600; }
pre { background: var(--code); padding: .8em; white-space: pre-wrap; }
"""


@dataclass(frozen=True, slots=True)
class Seen:
    """A run that is shown.

    Attributes:
        title: What is said of it.
        records: What happened in it.
        states: For each of these the state after that step, by attribute; empty if unknown.
        marks: Remarks by number of the record.
    """

    title: str
    records: Sequence[TraceRecord]
    states: Sequence[Mapping[str, str]] = ()
    marks: Mapping[int, str] | None = None


@dataclass(frozen=True, slots=True)
class _Row:
    text: str
    remark: str
    state: Mapping[str, str]


def page(
    about: str,
    finding: str,
    cause: str,
    runs: Sequence[Seen],
    paths: Collection[str],
    replay: str,
    details: Mapping[str, str],
) -> str:
    """Write the page.

    Args:
        paths: Actors and programs that have a part in it; other steps are left out.
    """
    rows = [list(_rows(run, paths)) for run in runs]
    pairs = zip(rows[0], rows[-1], strict=False)
    equal = sum(1 for _ in takewhile(lambda pair: pair[0].text == pair[1].text, pairs))
    attributes = _telling(rows)
    tables = [
        _table(number, run.title, its, equal if len(runs) > 1 else -1, attributes)
        for number, (run, its) in enumerate(zip(runs, rows, strict=True))
    ]
    more = "".join(
        f"<details><summary>{escape(title)}</summary><pre>{escape(text)}</pre></details>\n"
        for title, text in details.items()
        if text
    )
    return f"""<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy"
  content="default-src 'none'; style-src 'unsafe-inline'">
<title>{escape(one_line(finding, 80))}</title>
<style>{_STYLE}</style>
</head>
<body>
<header>
<p class="quiet">{escape(about)}</p>
<h1>{escape(finding)}</h1>
<p>{escape(cause)}</p>
</header>
<main>
<div class="runs">
{"".join(tables)}</div>
<h2>Replay</h2>
<pre>{escape(replay)}</pre>
{more}</main>
</body>
</html>
"""


def _rows(run: Seen, paths: Collection[str]) -> Iterator[_Row]:
    marks = run.marks or {}
    kinds, ends = SHOWN | {"begin"}, {*paths}
    drawn = [
        r
        for r in run.records
        if r.step in marks or (r.kind in kinds and {r.source, r.target} <= ends)
    ]
    folded = fold(drawn, marks) if len(drawn) > _MANY else Folded(drawn)
    remarks = folded.notes(marks)
    state: Mapping[str, str] = {}
    for record in folded.records:
        if run.states and record.step > 0:  # else it is none of the trace, and changes nothing
            state = run.states[record.step - 1]
        yield _Row(_happened(record), remarks.get(record.step, ""), state)


def _happened(record: TraceRecord) -> str:
    """Describe a record. The sender of an ask comes first, also if it receives a reply."""
    source, target = short(record.source), short(record.target)
    if record.kind not in ARROWS or source == target:
        text = f"{target} {note(record).removeprefix('* ')}"
    elif record.kind in _BACK:
        text = f"{target} ← {source} {label(record)}"
    else:
        text = f"{source} → {target} {label(record)}"
    return one_line(text, _TEXT)


def _telling(rows: Iterable[Sequence[_Row]]) -> list[str]:
    """Choose the attributes that change, those first that end differently."""
    values: dict[str, set[str]] = {}
    ends: dict[str, set[str]] = {}
    for its in rows:
        for row in its:
            for name, value in row.state.items():
                values.setdefault(name, set()).add(value)
        for name, value in its[-1].state.items() if its else ():
            ends.setdefault(name, set()).add(value)
    changing = [name for name in values if len(values[name]) > 1]
    return sorted(changing, key=lambda name: -len(ends.get(name, ())))[:_ATTRIBUTES]


def _table(
    number: int, title: str, rows: Sequence[_Row], equal: int, attributes: Sequence[str]
) -> str:
    """Write the steps of a run; *equal* of them are the same in both, -1 if there is one run."""
    skipped = max(0, equal - _EQUAL)
    lines: list[str] = []
    if skipped:
        lines.append(f'<tr class="same"><td></td><td>{skipped:,} steps, equal in both runs</td>')
        lines.append("<td></td></tr>\n" if attributes else "</tr>\n")
    before: Mapping[str, str] = rows[skipped - 1].state if skipped else {}
    for at, row in enumerate(rows[skipped : skipped + _MOST], skipped):
        how = ' class="same"' if at < equal else ' class="first"' if at == equal else ""
        marks = ["first difference"] if at == equal else []
        marks += [row.remark] if row.remark else []
        said = "".join(f'<span class="mark">{escape(mark)}</span>' for mark in marks)
        lines.append(f"<tr{how}><td>{at + 1}</td><td>{escape(row.text)}{said}</td>")
        if attributes:
            lines.append(f"<td>{_state(row.state, before, attributes)}</td>")
        lines.append("</tr>\n")
        before = row.state
    left = len(rows) - skipped - _MOST
    note = f"<p>{left:,} later steps are not shown.</p>\n" if left > 0 else ""
    state = '<th scope="col">State after the step</th>' if attributes else ""
    return f"""<section aria-labelledby="run{number}">
<h2 id="run{number}">{escape(title)}</h2>
<table aria-labelledby="run{number}">
<thead><tr><th scope="col">Step</th><th scope="col">What happens</th>{state}</tr></thead>
<tbody>
{"".join(lines)}</tbody>
</table>
{note}</section>
"""


def _state(state: Mapping[str, str], before: Mapping[str, str], attributes: Iterable[str]) -> str:
    """Write the state, what has changed in bold."""
    written: list[str] = []
    for name in attributes:
        text = escape(f"{name} = {state[name]}") if name in state else ""
        changed = before and state.get(name) != before.get(name)
        written.append(f"<div>{f'<strong>{text}</strong>' if changed else text}</div>")
    return "".join(written)
