"""Format the report for a race: the requests, the differences, the cause, a fix, and a test.

This module uses private names of pytest, which `private_names` checks.
"""

import ast
import inspect
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from textwrap import dedent, indent
from traceback import FrameSummary, extract_tb
from typing import TYPE_CHECKING, Final, NamedTuple
from zlib import crc32

import pytest

from effactor._internal.quoting import text_for_report
from effactor.traces._steps import SourceLine
from effactor_interpreters.fibers.diagnosis.user_code import is_user_file
from effactor_interpreters.simulation.choices.servers import RealServers
from effactor_interpreters.simulation.exploration.explore import (
    SimulationFailure,
    failure_of,
    with_cause,
)
from effactor_interpreters.simulation.exploration.watching import observe
from effactor_interpreters.simulation.reports.failure_page import compare_runs
from effactor_interpreters.simulation.reports.statement_order import StatementCause
from effactor_interpreters.simulation.scenario.run import MAX_STEPS
from effactor_interpreters.simulation.scenario.simulation import Simulation
from effactor_interpreters.testing.races.comparing.errors import RaceFound
from effactor_interpreters.testing.races.comparing.serial_outcomes import NAMES
from effactor_interpreters.testing.races.racing.findings import Finding
from effactor_interpreters.testing.races.racing.fixes import Evidence, fix_for
from effactor_interpreters.testing.server_options import without_passwords

if TYPE_CHECKING:
    from effactor_interpreters.testing.races.racing.pairs import PairName, Start

_TWO_PROCESSES: Final = (
    "two processes, such as two workers of a server; in one process, the blocking calls in an "
    "`async def` keep these statements apart"
)


class ReportOptions(NamedTuple):
    """The paths and the command that a report needs.

    Attributes:
        root: The directory relative to which paths are shown. We cannot use the working directory,
            because a test may change it.
        pages: Returns the folder for the HTML pages.
        command: The shell command that reproduces the finding.
    """

    root: Path
    pages: Callable[[], Path]
    command: str


class FoundRun(NamedTuple):
    """A run that shows a race. *cause* holds the two statements whose order matters, if known."""

    scenario: Callable[[Simulation], object]
    servers: RealServers
    token: str
    cause: StatementCause | None
    evidence: Evidence
    needs_two_processes: bool


def finding_in_words(
    finding: Finding,
    name: PairName,
    start: Start,
    found: FoundRun,
    options: ReportOptions,
) -> str:
    """Return the report for a race, and write its HTML page. This reruns the requests twice."""
    observed = cache(partial(observe, found.scenario, found.servers, MAX_STEPS))
    failing = observed(found.token).run
    lines = [
        _labelled(each, request.sent.shown) for each, request in zip(NAMES, start, strict=False)
    ]
    if name.has_two_users:
        lines[-1] += ", as another user"
    if found.needs_two_processes:
        lines.append(_labelled("needs", _TWO_PROCESSES))
    lines.append("")
    if failing.error is None:
        wrong = finding.detail or ", ".join(sorted(each.what for each in finding.reported))
        return "\n".join([*lines, _labelled("differs", f"{wrong}, in some runs")])
    # There is no need to shrink the schedule, because the search tries the simplest ones first.
    failure = with_cause(failure_of(failing, found.scenario), found.cause)
    failure = replace(failure, _observe=observed)._with_details(command=options.command)
    failed = found.evidence.errors if finding.kind == "error" else ()
    lines += _what_differs(failure.error, failed, options.root)
    lines += _cause(failure, options.root)
    fix = fix_for(found.evidence)
    if fix is not None:
        lines += [_labelled("fix", fix.text), _labelled("see", fix.link)]
    identity = repr((name.operations, sorted(finding.reported)))
    lines.append(_labelled("page", _written_page(failure, identity, name, options)))
    return without_passwords("\n".join(lines))


def _labelled(label: str, text: str) -> str:
    return f"  {label + ':':9}{text}"


def _what_differs(error: BaseException, failed: Sequence[str], root: Path) -> Iterator[str]:
    if not isinstance(error, RaceFound):
        yield _labelled("error", text_for_report(error))
        return
    yield from (_labelled("differs", text) for text in error.differences)
    yield _labelled("status", f"{error.results} concurrently; {error.serial_results} sequentially")
    yield from (_labelled("failed", text) for text in failed)
    raised = error.__cause__
    if error.kind == "error" and raised is not None:
        frame = next(iter(frames_from_user(raised)), None)
        where = ""
        if frame is not None and is_user_source(frame.filename):
            where = f" at {_shown_path(Path(frame.filename), root)}:{frame.lineno}: {frame.line}"
        yield _labelled("raised", f"{type(raised).__name__}{where}")


def is_user_source(file: str) -> bool:
    """Return whether a file contains user code, as opposed to library code or generated code."""
    return is_user_file(file) and not file.startswith("<")


def frames_from_user(error: BaseException) -> list[FrameSummary]:
    """Return the traceback from the innermost user frame onwards.

    If no frame is in user code, return the whole traceback.
    """
    frames = extract_tb(error.__traceback__)
    of_user = [index for index, frame in enumerate(frames) if is_user_source(frame.filename)]
    return frames[of_user[-1] if of_user else 0 :]


def _cause(failure: SimulationFailure, root: Path) -> Iterator[str]:
    assert failure._observe is not None
    story = compare_runs(failure, failure._observe).story
    if story is None:
        if failure._details.conflict:
            yield _labelled("cause", failure._details.conflict)
        return
    yield _labelled("cause", story.sentence())
    for step in story.steps:
        if step.line is not None and step.kind == "statement":
            yield f"           {step.source:7} {_place(step.line, root)}"
            if step.line.endpoint is not None:
                yield f"           {'':7}   from {_place(step.line.endpoint, root)}"


def _place(line: SourceLine, root: Path) -> str:
    return f"{_shown_path(Path(line.file), root)}:{line.number}: {line.text}"


def _shown_path(path: Path, root: Path) -> Path:
    return path.relative_to(root) if path.is_relative_to(root) else path


def _written_page(
    failure: SimulationFailure, identity: str, name: PairName, options: ReportOptions
) -> str:
    words = re.sub(r"\W+", "_", name.text, flags=re.ASCII)[:60].strip("_")
    try:
        page = options.pages() / f"{words}-{crc32(identity.encode(errors='replace')):08x}.html"
        failure.html(page, redact=without_passwords)
    except OSError as trouble:
        return f"not written: {trouble}"
    return str(_shown_path(page, options.root))


def test_for(item: pytest.Item, routes: Sequence[str]) -> str:
    """Return source code for a regression test that calls *item* and always races *routes*.

    Return "" if the source of *item* is not available.
    """
    try:
        definition = ast.parse(dedent(inspect.getsource(getattr(item, "function")))).body[0]  # noqa: B009
    except AttributeError, OSError, SyntaxError, TypeError:
        return ""
    if not isinstance(definition, ast.FunctionDef | ast.AsyncFunctionDef):
        return ""
    lines = [f"@pytest.mark.effactor_races({', '.join(map(_literal, routes))})"]
    decorators = [f"@{ast.unparse(each)}" for each in definition.decorator_list]
    lines += [each for each in decorators if "mark." in each and "effactor_races" not in each]
    # Unlike the signature, `argnames` omits the parameters that `@mock.patch` fills in.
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
