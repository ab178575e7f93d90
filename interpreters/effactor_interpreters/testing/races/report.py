"""A finding of `pytest --races` as text: the requests, what differs, why, and a test for it."""

from __future__ import annotations

import ast
import inspect
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from textwrap import dedent, indent
from typing import TYPE_CHECKING, Any

from effactor._quoting import text_of
from effactor.errors import RaceFound
from effactor_interpreters.simulation.exploration.explore import Failure, failure_of
from effactor_interpreters.simulation.exploration.trials import without_gc
from effactor_interpreters.simulation.exploration.watching import observe
from effactor_interpreters.simulation.reports.failure_page import compare_runs
from effactor_interpreters.simulation.reports.statement_order import statement_cause
from effactor_interpreters.simulation.sandbox.call_sites import place
from effactor_interpreters.simulation.servers.requests import RequestOutcome
from effactor_interpreters.testing.races.serial_outcomes import NAMES
from effactor_interpreters.testing.server_options import without_passwords

if TYPE_CHECKING:
    import pytest

    from effactor_interpreters.simulation.exploration.trials import Trials
    from effactor_interpreters.simulation.scenario.run import Run


def finding_in_words(
    requests: Sequence[str], trials: Trials, failing: Run[Any], page: Path, command: str
) -> str:
    """Explain a run that has failed, and write its page. That takes some more runs."""
    failure = replace(_explained(trials, failing), command=command)
    lines = [_labelled(name, text) for name, text in zip(NAMES, requests, strict=False)]
    lines.append("")
    error = failure.error
    if isinstance(error, RaceFound):
        lines += [_labelled("differs", text) for text in error.differences]
        results = f"{error.results} at once; {error.serial_results} one after the other"
        lines.append(_labelled("status", results))
        if error.kind == "error":
            lines += _errors(failing, error)
    else:
        lines.append(_labelled("error", text_of(error)))
    lines += _cause(failure)
    try:
        failure.html(page, redact=without_passwords)
    except OSError as trouble:
        lines.append(_labelled("page", f"not written: {trouble}"))
    else:
        shown = page.relative_to(Path.cwd()) if page.is_relative_to(Path.cwd()) else page
        lines.append(_labelled("page", str(shown)))
    return without_passwords("\n".join(lines))


def _labelled(label: str, text: str) -> str:
    return f"  {label + ':':9}{text}"


def _explained(trials: Trials, failing: Run[Any]) -> Failure:
    """Find the two statements. The schedule has the fewest switches, and so needs no shrinking."""
    observed = cache(partial(observe, trials.scenario, failing.servers, trials.max_steps))
    failure = replace(failure_of(failing, trials.scenario), observe=observed)
    with without_gc():
        cause = statement_cause(failing, partial(trials.once, draw=0))
    if cause is None:
        return failure
    return replace(
        failure,
        conflict=cause.sentence,
        cause_steps=cause.steps,
        passing_token=cause.passing_token,
        details=replace(failure.details, statements=cause.statements),
    )


def _errors(failing: Run[Any], race: RaceFound) -> Iterator[str]:
    for record in failing.trace:
        if isinstance(record.subject, RequestOutcome) and record.subject.kind == "failed":
            yield _labelled("failed", record.subject.text.removeprefix("failed: "))
    where = "" if race.__cause__ is None else place(race.__cause__)
    if where and not where.startswith("<"):  # a library has generated that code
        yield _labelled("raised", where)


def _cause(failure: Failure) -> Iterator[str]:
    assert failure.observe is not None
    story = compare_runs(failure, failure.observe).story
    if story is None:
        yield from [_labelled("cause", failure.conflict)] if failure.conflict else ()
        return
    yield _labelled("cause", story.sentence())
    for step in story.steps:
        if step.line is not None and step.kind == "statement":
            yield f"           {step.source:7} {step.line.place}: {step.line.text}"


def test_for(item: pytest.Item, routes: Sequence[str]) -> str:
    """Write a test that races these routes whatever other tests do; empty without the source."""
    try:
        definition = ast.parse(dedent(inspect.getsource(getattr(item, "function")))).body[0]  # noqa: B009
    except (AttributeError, OSError, SyntaxError, TypeError):
        return ""
    if not isinstance(definition, ast.FunctionDef | ast.AsyncFunctionDef):
        return ""
    lines = [f"@pytest.mark.effactor_races({', '.join(map(_literal, routes))})"]
    decorators = [f"@{ast.unparse(each)}" for each in definition.decorator_list]
    lines += [each for each in decorators if "mark." in each and "effactor_races" not in each]
    # Without the parameters that a decorator such as `mock.patch` fills.
    names: Sequence[str] = getattr(item, "_fixtureinfo").argnames  # noqa: B009
    is_method = getattr(item, "cls", None) is not None
    is_async = isinstance(definition, ast.AsyncFunctionDef)
    name = re.sub(r"[^a-z0-9]+", "_", re.sub(r"\{\w+\}", "", " and ".join(routes)).lower()).strip(
        "_"
    )
    parameters = ", ".join(["self", *names] if is_method else names)
    arguments = ", ".join(f"{each}={each}" for each in names)
    lines.append(f"{'async ' * is_async}def test_no_race_of_{name}({parameters}):")
    lines.append(f"    {'await ' * is_async}{'self.' * is_method}{definition.name}({arguments})")
    return indent("\n".join(lines), "    ")


def _literal(text: str) -> str:
    return '"{}"'.format(text.replace("\\", "\\\\").replace('"', '\\"'))
