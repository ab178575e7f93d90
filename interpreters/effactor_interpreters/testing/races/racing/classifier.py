"""`OutcomeClassifier`: turns the outcome of two concurrent requests into a `Finding`.

`SerialOutcomes` compares statuses and rows. This module adds what only `--races` knows: the log,
the bodies of the responses, and which endpoint or middleware wrote each column.

A service such as GraphQL logs a crash and answers 200. An exception that is logged at `WARNING` or
above counts as a crash if:

* no serial run has logged it;
* its request has answered below 400, and has not been redirected to another page;
* no serial run has given that response, so it is neither a refusal nor a successful retry;
* the request's writes are missing.

We compare responses without their numbers, ids and long tokens. So we miss a crash whose body
differs from that of a serial run only in a number.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace
from http import HTTPStatus
from pathlib import Path
from typing import Final, NamedTuple

from effactor_interpreters.testing.races.comparing.errors import RaceFound
from effactor_interpreters.testing.races.comparing.outcomes import Outcome, SerialRun
from effactor_interpreters.testing.races.comparing.serial_outcomes import SerialOutcomes
from effactor_interpreters.testing.races.racing.findings import (
    ERROR,
    TWO_SUCCESSES,
    Finding,
    Symptom,
)
from effactor_interpreters.testing.races.racing.pairs import Start
from effactor_interpreters.testing.races.racing.report import frames_from_user, is_user_source
from effactor_interpreters.testing.races.racing.run_state import RunState

ONLY_BODIES_DIFFER: Final = (
    "both requests can get the first answer, while sequentially the second gets another body with "
    "the same status; if that body is a refusal, this is a race, which a status of 4xx would show"
)


class ClassifiedRace(NamedTuple):
    """A finding, with the `RaceFound` exception that is raised to produce a failure report."""

    finding: Finding
    race: RaceFound


def class_and_place(error: BaseException) -> str:
    """Return an exception's class and source location.

    Omit its message, which may hold a secret.
    """
    frames = frames_from_user(error)
    if not frames or not is_user_source(frames[0].filename):
        return type(error).__name__
    return f"{type(error).__name__} at {Path(frames[0].filename).name}:{frames[0].lineno}"


class OutcomeClassifier:
    """Compares the outcome of two concurrent requests with their sequential outcomes.

    Args:
        runs_by_order: For each serial order, all its runs.
        logged: The exceptions that the serial runs logged, as formatted by `class_and_place`.

    Raises:
        NotComparable: If two runs of one order differ in more than generated values, such as ids.
    """

    def __init__(
        self, start: Start, runs_by_order: Sequence[Sequence[SerialRun]], logged: Collection[str]
    ) -> None:
        self._start = start
        self._runs_by_order = runs_by_order
        self._logged = logged
        variants = [each for runs in runs_by_order for each in zip(*runs, strict=True)]
        self._serial = SerialOutcomes(variants, are_alike=start.own is start.other)
        outcomes = [run.after_both for runs in runs_by_order for run in runs]
        self._responses = {result.response for each in outcomes for result in each.results.values()}
        latest = [runs[-1] for runs in runs_by_order]
        # Whether a request writes to some table when it runs first, but not when it runs second.
        # That suggests that the service rejects whichever request comes second. We detect this by
        # comparing each serial order with its reverse.
        self._does_second_write_less = any(
            not mirror.tables_of_first() <= run.tables_of_second()
            for run, mirror in zip(latest, reversed(latest), strict=True)
        )

    def have_equal_effects(self) -> bool:
        """Return whether the two requests leave the same rows when each runs alone."""
        alone = [runs[0].after_first for runs in self._runs_by_order]
        return len({self._serial.generated.to_comparable(each).state for each in alone}) == 1

    def classify(
        self, outcome: Outcome, state: RunState, of_middleware: Collection[str]
    ) -> ClassifiedRace | None:
        """Return the race that a finished concurrent run shows, or None if there is no race."""
        race = self._serial.race_in(outcome, of_middleware)
        # Check whether the database has the same rows as after a sequential run. We need this
        # because a service may log an exception and still answer 200. That counts as a crash only
        # if the request's writes might be missing.
        has_serial_rows = race is None or race.kind == "response"
        if self._does_second_write_less or not has_serial_rows or _has_declined(outcome):
            with_crashes = self._with_logged_crashes(outcome, state)
            if with_crashes.results != outcome.results:
                outcome = with_crashes
                race = self._serial.race_in(outcome, of_middleware)
        # A "refusal" is not a bug: the service rejected one of the two requests, and that request
        # changed nothing.
        if race is None or race.kind == "refusal":
            return None
        if race.kind == "error":
            return ClassifiedRace(_crash(race, outcome, state), race)
        symptoms = {each for name in race.columns for each in _symptoms_of(name, outcome, state)}
        # It does no harm if two requests that delete one row both succeed.
        both_delete = all(each.sent.content.method == "DELETE" for each in self._start)
        if not both_delete and self._serial.has_two_successes(outcome):
            symptoms |= {Symptom(each, TWO_SUCCESSES) for each in state.owners.of_two_successes()}
        detail = "" if symptoms else f"{race.results}; sequentially {race.serial_results}"
        return ClassifiedRace(Finding(race.kind, frozenset(symptoms), detail), race)

    def _with_logged_crashes(self, outcome: Outcome, state: RunState) -> Outcome:
        results = dict(outcome.results)
        for index, error in state.errors:
            if index is None or class_and_place(error) in self._logged:
                continue
            result = outcome.results[index]
            if result.status is None or result.status >= HTTPStatus.BAD_REQUEST:
                continue
            if result.response in self._responses or self._serial.is_redirected(index, result):
                continue
            name = type(error).__name__
            text = f"{result.status} after a logged {name}"
            results[index] = replace(result, error=name, raised=error, text=text)
        return Outcome(results, outcome.before, outcome.after)

    def may_hide_two_successes(self, outcome: Outcome) -> bool:
        """Return whether both requests may have succeeded although only one should have.

        Some services answer 200 even when they reject a request, so the statuses do not show this.
        Suppose that in sequential runs, the second request writes less and gets a different body.
        That looks like a rejection. It is then suspicious if both concurrent requests get the body
        that they get when they run alone.
        """
        if not self._does_second_write_less:
            return False
        for runs in self._runs_by_order:
            index = runs[0].second
            alone = {each.response for each in self._serial.results_alone(index)}
            as_second = {run.after_both.results[index].response for run in runs}
            if len(alone) > 1 or not alone.isdisjoint(as_second):
                return False
        return all(
            result.is_success and result.response == self._serial.results_alone(index)[0].response
            for index, result in outcome.results.items()
        )


def _has_declined(outcome: Outcome) -> bool:
    return any(each.is_declined for each in outcome.results.values())


def _symptoms_of(name: str, outcome: Outcome, state: RunState) -> list[Symptom]:
    """Return a symptom for each endpoint or middleware that caused wrong data in *name*.

    *name* is "table.column", or just "table" if the row count is wrong. The table name may itself
    contain a dot.
    """
    table, _, column = name.rpartition(".")
    if not table or name in outcome.before or name in outcome.after:
        table = name
        column = ""
    what = name if column else f"count({table})"
    return [Symptom(each, "_".join(what.split())) for each in state.owners.of_column(table, column)]


def _crash(race: RaceFound, outcome: Outcome, state: RunState) -> Finding:
    index, result = next(each for each in outcome.results.items() if each[1].is_failure)
    logged = [each.error for each in state.errors if each.request == index]
    error = result.raised or next(reversed(logged), None)
    race.__cause__ = error
    owner = state.owners.of_error(index, error)
    if error is None:
        symptom = Symptom(owner, f"{ERROR}({result.status})")
        return Finding("error", frozenset([symptom]), f"one request gets {result.status}")
    symptom = Symptom(owner, f"{ERROR}({type(error).__name__})")
    return Finding("error", frozenset([symptom]), class_and_place(error))
