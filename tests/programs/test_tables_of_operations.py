"""Each operation is in every table that needs it. See "Add an operation" in CONTRIBUTING.md."""

import re
from collections.abc import Iterable
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any, Final, get_args

import effactor
from effactor._internal.fields import names_of
from effactor.programs._operation import InternalOperation, Operation
from effactor.traces import _record
from effactor_interpreters.dry_run import operations as dry_operations
from effactor_interpreters.dry_run.answers import Answers
from effactor_interpreters.dry_run.interpreter import Recorder
from effactor_interpreters.durable import step_codec
from effactor_interpreters.durable.machine import requests
from effactor_interpreters.durable.records import steps
from effactor_interpreters.fibers.synchronous import ENGINE
from effactor_interpreters.runtime.system import operations as live_operations
from effactor_interpreters.runtime.system.retried_steps import _counted
from effactor_interpreters.simulation.scenario import recording

PACKAGE: Final = Path(effactor.__file__).parent

# The simulator records these as the events that they cause, or not at all.
WITHOUT_OWN_RECORD: Final = {
    *("Ask", "Tell", "Stop", "Self", "Patched", "Publish", "Subscribe", "Subscribers"),
    *("AskStream", "NextReply", "CloseReplies", "Open", "AwaitSource", "Late", "OpenInbox"),
}
# These need an actor or an object in memory, which a crash would lose.
REFUSED_IN_DURABLE_RUNS: Final = {
    *("Spawn", "Self", "Watch", "Unwatch", "Stash", "UnstashAll", "Become", "Unbecome"),
    *("ScheduleOnce", "CancelTimer", "CancelNamedTimer", "Subscribe", "Late"),
    *("AskStream", "NextReply", "CloseReplies"),
}


def names(classes: Iterable[type[Any]]) -> set[str]:
    return {cls.__name__ for cls in classes}


def operations_for_interpreters() -> set[str]:
    """Name the operations among the values, except those that the shared engine performs."""
    for file in PACKAGE.rglob("*.py"):
        if re.search(r"(?m)^class \w+\(.*Operation\b", file.read_text("utf-8")):
            import_module(".".join(file.relative_to(PACKAGE.parent).with_suffix("").parts))
    found: list[type[Any]] = [Operation]
    for cls in found:  # the loop also visits the subclasses that it appends
        found.extend(
            each for each in cls.__subclasses__() if each.__module__.startswith("effactor.")
        )
    return names(found) - names([Operation, InternalOperation, *ENGINE])


OPERATIONS: Final = operations_for_interpreters()
RECORDED: Final = names(
    cls
    for cls, perform in recording._RECORDED.items()
    if perform is not live_operations.OPERATIONS[cls]
)


def table(name: str, module: ModuleType) -> str:
    return f"`{name}` in {Path(str(module.__file__)).relative_to(PACKAGE.parent)}"


def assert_none_missing(missing: set[str], *tables: str) -> None:
    assert not missing, f"add {', '.join(sorted(missing))} to {', or to '.join(tables)}"


def test_an_actor_system_performs_each_operation() -> None:
    missing = OPERATIONS - names(live_operations.OPERATIONS)
    assert_none_missing(missing, table("OPERATIONS", live_operations))


def test_the_dry_run_answers_each_operation() -> None:
    answered = dry_operations.Operations(Recorder("/run", 1), Answers(None)).table()
    assert_none_missing(OPERATIONS - names(answered), table("Operations.table", dry_operations))


def test_the_simulator_records_each_operation() -> None:
    missing = OPERATIONS - RECORDED - WITHOUT_OWN_RECORD
    assert_none_missing(missing, table("_EFFECTS", recording), "`WITHOUT_OWN_RECORD` in this test")
    assert WITHOUT_OWN_RECORD <= OPERATIONS - RECORDED


def test_the_simulator_can_crash_an_actor_at_each_recorded_operation() -> None:
    assert_none_missing(RECORDED - names(recording._CRASHABLE), table("_CRASHABLE", recording))


def test_the_simulator_records_a_step_before_its_consequences() -> None:
    kinds: set[str] = {kind for cls, (kind, _) in recording._EFFECTS.items() if cls in steps.STEPS}
    assert_none_missing(kinds - recording._NOTED_FIRST, table("_NOTED_FIRST", recording))


def test_traces_know_the_kind_of_each_record() -> None:
    kinds: set[str] = {kind for kind, _ in recording._EFFECTS.values()}
    assert_none_missing(kinds - set(get_args(_record.Kind)), table("Kind", _record))


def test_a_durable_run_performs_each_operation_or_refuses_it_on_purpose() -> None:
    performed = names([*steps.STEPS, *requests._WAITS, *requests.Requests.ANSWERED_AT_ONCE])
    performed.add("StartIndependent")  # the run replaces it with a program of its own steps
    assert_none_missing(
        OPERATIONS - performed - REFUSED_IN_DURABLE_RUNS,
        table("STEPS", steps),
        table("ANSWERED_AT_ONCE", requests),
        "`REFUSED_IN_DURABLE_RUNS` in this test",
    )
    assert OPERATIONS - performed >= REFUSED_IN_DURABLE_RUNS


def test_temporal_checks_each_field_of_a_step() -> None:
    fields = {name for cls in step_codec._KINDS.values() for name in names_of(cls) or ()}
    not_plain_data = {"function", "actor", "topic", "effect", "message"}
    missing = fields - not_plain_data - set(step_codec._FIELD_CLASSES)
    assert_none_missing(missing, table("_FIELD_CLASSES", step_codec))


def test_a_live_retry_counts_each_step_that_a_durable_retry_counts() -> None:
    counted = names(
        cls
        for cls, perform in live_operations.OPERATIONS.items()
        if getattr(perform, "func", None) is _counted
    )
    counting_themselves = {"Ask", "AskEphemeral", "Tell", "Call", "Perform"}
    missing = names(steps.STEPS) - counted - counting_themselves
    assert_none_missing(missing, table("counted_in_retries", live_operations))
