"""Replay a kept token with the present test, and say whether it still fits."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

from effactor_interpreters.simulation.choices.conditions import conditions_of
from effactor_interpreters.simulation.choices.token import decode
from effactor_interpreters.simulation.exploration.replay import replay
from effactor_interpreters.simulation.scenario.arguments import scenario_name
from effactor_interpreters.simulation.scenario.run import MAX_STEPS, Run

if TYPE_CHECKING:
    from effactor_interpreters.simulation.choices.token import Recording
    from effactor_interpreters.testing.scenarios import TestScenario


class Again(NamedTuple):
    """A token's schedule, run again.

    Attributes:
        run: The run.
        lost: How many of its deviations and faults found no place.
        of: How many it has.
        outdated: Why the test would not be run so any more; empty if it would.
    """

    run: Run[Any]
    lost: int
    of: int
    outdated: str


def guided(scenario: TestScenario, token: str, settings: dict[str, Any]) -> Again:
    """Run a scenario as a token says, with the default order where it does not fit.

    Raises:
        BadToken: If the token cannot be read, or belongs to another scenario.
    """
    recording = decode(token, scenario_name(scenario))
    run = replay(scenario, token, mode="guided", max_steps=settings.get("max_steps", MAX_STEPS))
    count = len(recording.script.deviations) + len(recording.script.faults)
    return Again(run, run.misaligned, count, _outdated(recording, settings))


def _outdated(recording: Recording, settings: dict[str, Any]) -> str:
    """Say what a token has that the test's present conditions exclude."""
    for name, had, usual in (
        ("time", recording.time, "bounded"),
        ("delivery", recording.delivery, "fifo"),
    ):
        asked = settings.get(name, usual)
        if had != asked:
            return f"was recorded with {name}={had!r}, but the test now uses {asked!r}"
    conditions = conditions_of(
        "explore",
        settings.get("faults"),
        "fifo",
        lossy=settings.get("lossy", False),
        duplicating=settings.get("duplicating", False),
    )
    for fault in recording.script.faults:
        if fault.kind != "heal" and fault.kind not in conditions.kinds:
            return f"contains the fault {fault.kind}, which the test does not allow any more"
    return ""
