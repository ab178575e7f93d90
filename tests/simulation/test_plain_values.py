"""Public values hold exact strings, because `yaml.safe_dump` and msgspec refuse subclasses."""

import asyncio
from dataclasses import replace

import msgspec
import pytest

from effactor.interpreters import explore, replay, simulate
from effactor.traces import Trace, TraceRecord
from effactor_interpreters.fibers.diagnosis.phrases import phrase
from effactor_interpreters.simulation.events.events import mention
from effactor_interpreters.simulation.scenario.run import plain_trace
from effactor_interpreters.simulation.servers.requests import RequestOutcome


def types_of_texts(trace: Trace) -> set[type[str]]:
    return {type(record.subject) for record in trace if isinstance(record.subject, str)}


async def two_threads(_sim: object) -> None:
    order: list[int] = []
    await asyncio.gather(*(asyncio.to_thread(order.append, number) for number in (1, 2)))
    assert order == [1, 2]


@pytest.mark.thorough
def test_a_report_shows_a_field_that_the_user_has_replaced() -> None:
    failure = explore(two_threads).failure
    assert failure is not None
    changed = replace(failure, deviations=("redacted",) * len(failure.deviations))
    assert "redacted" in changed.explain()


@pytest.mark.thorough
def test_a_failure_and_its_run_have_plain_strings() -> None:
    failure = explore(two_threads).failure
    assert failure is not None
    run = replay(two_threads, failure.token)
    assert not run.ok
    assert set(map(type, failure.deviations)) == {str}
    assert set(map(type, run.deviations)) == {str}
    assert types_of_texts(failure.trace) == {str}


def test_the_subjects_of_timers_and_lookups_are_plain_strings() -> None:
    async def scenario(_sim: object) -> None:
        await asyncio.sleep(1)
        await asyncio.get_running_loop().getaddrinfo("shop.example", 80)

    assert types_of_texts(simulate(scenario).trace) == {str}


def test_the_text_inside_a_subject_is_a_plain_string() -> None:
    outcome = RequestOutcome("waits", phrase("waits for ", mention("/pay#1")))
    trace = plain_trace(Trace((TraceRecord(1, "io", "/a", "/a", outcome),)))
    assert b"waits for pay#1" in msgspec.json.encode(trace.records)
