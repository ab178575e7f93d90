"""Render a failure as HTML: its error, its cause, and the failing run beside a passing run."""

from collections.abc import Callable, Container, Iterator, Sequence
from dataclasses import replace
from itertools import islice
from platform import python_version
from typing import Final, NamedTuple

from effactor._internal.quoting import one_line, text_for_report, without_addresses
from effactor.programs._signals import with_named_inboxes
from effactor.traces._html import code, element, safe_html
from effactor.traces._sequence import (
    DrawnRun,
    badge,
    changes_of,
    comparison_html,
    duration,
    runs_html,
)
from effactor.traces._steps import DiagramStep, KeyedSteps, StepKey
from effactor.traces._tree import to_text
from effactor_interpreters.simulation.errors import Violation
from effactor_interpreters.simulation.reports import explain
from effactor_interpreters.simulation.reports.diagram import with_readable_names
from effactor_interpreters.simulation.reports.facts import (
    FailureFacts,
    WindowEdge,
    with_annotations,
)
from effactor_interpreters.simulation.reports.observed_steps import (
    ObservedRun,
    ProcessDeath,
    steps_of_runs,
)
from effactor_interpreters.simulation.reports.story import (
    FailureSentence,
    Mention,
    Participant,
    SentencePart,
    story_of,
    story_of_crash,
)
from effactor_interpreters.simulation.reports.ticks import FoldedTicks
from effactor_interpreters.simulation.sandbox.call_sites import raising_line

_MAX_TITLE_LENGTH: Final = 100  # the maximum length of the page title
_MAX_ERROR_LENGTH: Final = 4_000  # the maximum length of the error message on the page
# The maximum number of steps that the diagram numbers, if we could not identify a specific race.
_MAX_NUMBERED_STEPS: Final = 8
_MAX_RECORDS: Final = 2_000  # the maximum number of trace records that the page lists
_KEY: Final = {
    "<mark>": " <mark>Marked</mark> values differ between the runs.",
    'class="state"': ' <span class="state">Blue boxes</span> hold what a step has changed.',
}
"""The diagram's legend. Each entry is shown if its key occurs in the diagram's HTML."""


class ComparedRuns(NamedTuple):
    """The result of rerunning a failing run and a similar passing run with tracing.

    Attributes:
        failure: The failure, with messages from the rerun and with readable task names.
        passing: The steps of the passing run. Empty if no passing run is known.
        is_repeated: Whether the rerun failed in the same way as the original run.
        deaths: The crashes, if the failure comes from a crash sweep.
    """

    failure: FailureFacts
    failing: KeyedSteps
    passing: KeyedSteps
    is_repeated: bool
    story: FailureSentence | None
    deaths: Sequence[ProcessDeath]


def compare_runs(failure: FailureFacts, observe: Callable[[str], ObservedRun]) -> ComparedRuns:
    """Rerun the failing and the passing run, by passing their tokens to *observe*."""
    failure = with_annotations(failure)
    # The failing run comes last. Its error and its messages may refer to state that all runs share.
    runs = [observe(token) for token in (failure._details.passing_token, failure.token) if token]
    runs.reverse()
    # If the run that should pass has failed this time, don't show it as the passing run.
    if runs[-1].error is not None:
        del runs[1:]
    for each in runs:
        each.run.recorded.adopt_thread_names(failure._details.clients)
    again = runs[0]
    is_repeated = type(again.error) is type(failure.error)
    if again.error is not None and is_repeated:
        # Take the error and the deviations from the rerun. The original run's texts were truncated
        # without being redacted, so they might contain part of a secret.
        failure = replace(failure, error=again.error, deviations=tuple(again.deviations))
    if not again.is_swept:
        failure = replace(failure, trace=again.run.recorded.trace)
        failure = failure._with_details(died=again.run.died)
    failure = with_readable_names(failure)
    edges = (edge.record for edge in failure._details.window)
    steps = steps_of_runs(runs, {*explain.marks_of(failure), *edges})
    if not failure._details.draws_overtaken_messages:
        steps = [{key: step for key, step in each.items() if not step.is_late} for each in steps]
    failing, *others = steps
    passing = others[0] if others else {}
    if again.is_swept:
        story = story_of_crash(list(failing.values()), again.repeated)
    else:
        story = story_of(failure, failing, passing) if is_repeated else None
    return ComparedRuns(failure, failing, passing, is_repeated, story, again.deaths)


def _text_of(error: BaseException) -> str:
    return with_named_inboxes(without_addresses(text_for_report(error)))


def title_of(error: BaseException) -> str:
    """Return the error's first line as a title, or its class name if that is empty or too long."""
    text = _text_of(error).partition("\n")[0]
    return (
        one_line(text, _MAX_TITLE_LENGTH)
        if 0 < len(text) <= _MAX_TITLE_LENGTH
        else type(error).__name__
    )


def failure_element(runs: ComparedRuns) -> str:
    """Return an HTML fragment that explains a failure, for a page or a notebook."""
    failure = runs.failure
    edges = _steps_at_edges(failure, runs.failing) if runs.is_repeated else {}
    story = runs.story or _story_of_search(failure, runs.failing, has_edges=bool(edges))
    if edges:
        story = _with_window(story, edges, runs)
    twins = {step: runs.passing.get(key) for key, step in runs.failing.items()}
    for number, step in enumerate(story.steps, 1):
        step.number = number
        if (twin := twins[step]) is not None:
            twin.number = number
    _add_remarks(twins, runs.deaths)
    # The records of a crash sweep, or of a rerun that went otherwise, have other numbers.
    is_same_trace = runs.is_repeated and failure._details.strategy != explain.SWEEP
    ticks = explain.folded_ticks(failure) if is_same_trace else FoldedTicks()
    _mark_routine(runs, ticks)
    sentence = "".join(map(_part, _capitalized(story)))
    is_swept = failure._details.strategy == explain.SWEEP
    rows = "".join(_story_row(step, twins[step], is_swept=is_swept) for step in story.steps)
    trace = replace(failure.trace, records=failure.trace.records[:_MAX_RECORDS])
    count = "All" if len(failure.trace) <= _MAX_RECORDS else "The first"
    how = "\n".join([*explain.how_found(failure), f"Python {python_version()}"])
    diagram = runs_html(_runs_to_draw(runs))
    key = "".join(text for html, text in _KEY.items() if html in diagram)
    parts = [
        _heading(failure),
        f'<p class="cause">{sentence}.</p>',
        f'<ol class="story">{rows}</ol>' if rows else "",
        _labelled_list("The test passes", _conditions_to_pass(failure)),
        _labelled_list("Raised at", _places_with_library(failure)),
        diagram,
        f'<p class="key">{ticks.remark()} into the other steps.</p>' if ticks.ticks else "",
        _other_workflows(failure),
        f'<p class="key">Time runs downwards.{key}</p>' if runs.passing else "",
        f'<h2>Replay</h2><pre class="command">{safe_html(explain.command(failure))}</pre>',
        _details("How it was found", how),
        _details(f"{count} {len(trace):,} events", with_named_inboxes(to_text(trace.records))),
    ]
    return element("".join(parts))


def _conditions_to_pass(failure: FailureFacts) -> list[str]:
    """Return the lines of `passes:` for a run with faults. Otherwise the diagram says as much."""
    details = failure._details
    return [*details.passing, *(edge.text for edge in details.window)] if details.faults else []


def _places_with_library(failure: FailureFacts) -> list[str]:
    """Return the lines of `raised:`, unless the end of the diagram shows the only one."""
    places = explain.raising_places(failure)
    return places if len(places) > 1 else []


def _labelled_list(title: str, lines: Sequence[str]) -> str:
    items = "".join(f"<li>{safe_html(line)}</li>" for line in lines)
    return f"<h2>{title}</h2><ul>{items}</ul>" if items else ""


def _mark_routine(runs: ComparedRuns, ticks: FoldedTicks) -> None:
    """Mark the steps of the folded ticks, and the like steps of the passing run."""
    routine: set[StepKey] = set()
    for key, step in runs.failing.items():
        step.is_routine = not step.number and (step.record or step.follows) in ticks.records
        if step.is_routine:
            routine.add(key._replace(occurrence=0))
    for key, step in runs.passing.items():
        twin = runs.failing.get(key)
        step.is_routine = twin.is_routine if twin else key._replace(occurrence=0) in routine


def _other_workflows(failure: FailureFacts) -> str:
    needs = explain.preconditions(failure)
    sentences = [
        needs and f"The failure needs {needs}",
        explain.describe_unrelated(failure).capitalize(),
    ]
    text = " ".join(f"{sentence}." for sentence in sentences if sentence)
    return text and f'<p class="key">{safe_html(text)} Only the workflows that race are drawn.</p>'


def _heading(failure: FailureFacts) -> str:
    error = failure.error
    title = title_of(error)
    where = (
        "a crash sweep" if failure._details.strategy == explain.SWEEP else failure._details.scenario
    )
    heading = f'<p class="about">{safe_html(f"{type(error).__name__} in {where}")}</p>'
    heading += f"<h1>{safe_html(title)}</h1>"
    rest = _text_of(error).removeprefix(title).strip()
    rest = "\n".join(filter(None, [rest[:_MAX_ERROR_LENGTH], *explain.caveats(failure)]))
    return f'{heading}<pre class="error">{safe_html(rest)}</pre>' if rest else heading


def _steps_at_edges(failure: FailureFacts, steps: KeyedSteps) -> dict[DiagramStep, WindowEdge]:
    """Return the steps of the failing run that the edges of the fault's window name."""
    return {
        step: edge
        for edge in failure._details.window
        for step in steps.values()
        if edge.record and edge.record in {step.record, step.reply_record}
    }


def _with_window(
    story: FailureSentence, edges: dict[DiagramStep, WindowEdge], runs: ComparedRuns
) -> FailureSentence:
    """Add the last fault and the steps at the edges of its window to the numbered steps."""
    fault = max(runs.failure._details.fault_steps)
    chosen = {*story.steps, *edges}
    ordered = [step for step in runs.failing.values() if step in chosen or step.record == fault]
    for step, edge in edges.items():
        if edge.is_earlier and step.record > fault:
            # A message is drawn where it arrives, but the window is about its sending.
            step.remark = step.remark or "was sent before the fault"
            step.line = None  # the sender's line at the arrival is not the one that has sent it
            ordered.remove(step)
            ordered.insert(sum((each.record or each.follows) < fault for each in ordered), step)
    return story._replace(steps=ordered)


def _story_of_search(
    failure: FailureFacts, steps: KeyedSteps, *, has_edges: bool
) -> FailureSentence:
    """Build a fallback explanation for a failure in which we recognized no specific race.

    It highlights the deviations, faults, crashes and deadlocked waits. Unless the page shows the
    edges of a window, it also guesses which steps near a fault matter.
    """
    details = failure._details
    marked = {*details.steps, *details.fault_steps}
    if details.breaking_step:
        marked.add(details.breaking_step)
    chosen: set[DiagramStep] = set()
    latest_writes: dict[str, DiagramStep] = {}
    for step in steps.values():
        # Detect the waits of a deadlock, which have no trace record.
        is_endless = step.kind == "wait" and not step.record
        if step.record in marked or step.kind == "crash" or is_endless:
            # Highlight this step and the same task's latest write, because a cancellation or fault
            # might have interrupted the task in the middle of an update.
            chosen |= {step, latest_writes.get(step.source, step)}
        if step.changes and not has_edges:
            latest_writes[step.source] = step
    if details.nodes and not has_edges:
        chosen.update(_packets_beside_faults(list(steps.values()), details.fault_steps))
    ordered = [step for step in steps.values() if step in chosen]
    breaking = [
        step for step in ordered[_MAX_NUMBERED_STEPS:] if step.record == details.breaking_step != 0
    ]
    return FailureSentence([explain.summary(failure)], [*ordered[:_MAX_NUMBERED_STEPS], *breaking])


def _packets_beside_faults(
    steps: Sequence[DiagramStep], faults: Container[int]
) -> Iterator[DiagramStep]:
    """Yield the last data that each fault's node has exchanged before it, and the next it gets."""
    for index, fault in enumerate(steps):
        if fault.record not in faults:
            continue
        earlier = (
            each for each in reversed(steps[:index]) if fault.source in {each.source, each.target}
        )
        later = (each for each in steps[index:] if each.target == fault.source)
        for side in (earlier, later):
            yield from islice((each for each in side if each.detail == "data"), 1)


def _add_remarks(
    twins: dict[DiagramStep, DiagramStep | None], deaths: Sequence[ProcessDeath]
) -> None:
    crashes = [step for step in twins if step.kind == "crash"]
    for step, death in zip(crashes, deaths, strict=False):
        step.remark = with_named_inboxes(death.point.replace("`", ""))
        if death.downtime:
            step.remark += f", and was down for {death.downtime:,} s"
    # Mark each timer that fired later than its counterpart in the passing run. Stop at the first
    # timer without a counterpart, because the timers after it can't be paired up reliably.
    are_timers_alike = True
    for step, twin in twins.items():
        are_timers_alike &= step.kind != "timer" or twin is not None
        if step.kind == "timer" and are_timers_alike and twin and step.time > twin.time:
            step.remark = f"{duration(step.time - twin.time)} late"


def _capitalized(story: FailureSentence) -> list[SentencePart]:
    first, *rest = story.parts
    if isinstance(first, str) and first.startswith(("the ", "it ", "both ", "a ")):
        first = first[0].upper() + first[1:]
    return [first, *rest]


def _part(part: SentencePart) -> str:
    if isinstance(part, Mention):
        return f'<span class="whole">{badge(part.step)}{part.text and code(part.text)}</span>'
    if isinstance(part, Participant):
        return f"<b>{safe_html(part.name)}</b>"
    return safe_html(part)


def _story_row(step: DiagramStep, twin: DiagramStep | None, *, is_swept: bool) -> str:
    line = code(step.label.text(80))
    if step.line is not None:
        line = f"{code(step.line.text) if step.line.text else line}"
        line += f" <small>{safe_html(step.line.place)}</small>"
    who = "" if step.kind == "crash" and is_swept else safe_html(step.source)
    return f"<li>{badge(step)}<b>{who}</b><div>{line}</div><div>{_effect(step, twin)}</div></li>"


def _effect(step: DiagramStep, twin: DiagramStep | None) -> str:
    if step.changes:
        return changes_of(step, twin)
    if step.reply is not None and step.reply.head != "None":
        other = twin.reply if twin else None
        effect = f"gets {comparison_html(step.reply, other, 50, names=True)}"
        if other is not None and other != step.reply:
            text = other.text(40, names=True, unlike=[step.reply])
            effect += f" <i>where the passing run gets</i> {code(text)}"
        return effect
    if step.detail == "data":
        return f"arrives at <b>{safe_html(step.target)}</b>"
    if step.kind == "write" and step.resource:
        # We saw no change, but can only say "looks like": two different objects may have the same
        # repr, and we compare only a part of large values.
        return "<i>writes what looks like the old value</i>"
    remark = f" <em>{safe_html(step.remark)}</em>" if step.remark else ""
    return (
        comparison_html(step.label, twin.label if twin else None, 120) if step.line else ""
    ) + remark


def _runs_to_draw(runs: ComparedRuns) -> list[DrawnRun]:
    error = runs.failure.error
    has_crash = any(step.kind == "crash" for step in runs.failing.values())
    is_swept = runs.failure._details.strategy == explain.SWEEP and has_crash
    line = None if isinstance(error, Violation) else raising_line(error)
    # `line.text` is empty if the source code is not available.
    where = f"{line.place}: {line.text}" if line and line.text else ""
    title = "✗ With the crash" if is_swept else "✗ This run fails"
    end = f"✗ {one_line(where or title_of(error), 300)}"
    if not runs.is_repeated:
        title = "The failing schedule, run again"
        end = "This time it did not fail in the same way"
    drawn = [DrawnRun(runs.failing, title, end, has_failed=True)]
    if runs.passing:
        title = "✓ Without a crash" if is_swept else "✓ The nearest run that passes"
        drawn.append(DrawnRun(runs.passing, title, "✓ passes"))
    return drawn


def _details(title: str, text: str) -> str:
    summary = f"<summary>{safe_html(title)}</summary>"
    return f'<details class="more">{summary}<pre>{safe_html(text)}</pre></details>'
